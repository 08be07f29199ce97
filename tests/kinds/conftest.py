"""Rules applied without a node."""

# ruff: noqa: F401
from toy_hamlet import hamlet, new_hamlet
from toy_ward import entropy, ward
