"""Real homes, opened without a network."""

# ruff: noqa: F401
from homes import ask, authority, care_authority, carry, make_home, meet, opened, opened_at
