"""Medical functions: supply."""
