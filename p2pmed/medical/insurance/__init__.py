"""Medical functions: insurance."""
