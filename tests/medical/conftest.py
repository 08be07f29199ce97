"""Fixtures for every function: rules without a node, real homes, and served pages."""

# ruff: noqa: F401
from homes import ask, authority, care_authority, carry, make_home, meet, opened, opened_at
from served_pages import browser, clinic
from toy_hamlet import hamlet, new_hamlet
from toy_ward import entropy, ward
