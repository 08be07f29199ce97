"""Medical functions: care."""
