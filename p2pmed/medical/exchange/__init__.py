"""Medical functions: exchange."""
