"""Medical functions: oversight."""
