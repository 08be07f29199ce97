"""A clinic whose pages are served, and a browser."""

# ruff: noqa: F401
from served_pages import browser, clinic
