"""Medical functions: patient."""
