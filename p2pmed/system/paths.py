"""Paths as text, for code that may touch no file."""

from __future__ import annotations

from os.path import basename, isabs

__all__ = ["basename", "isabs"]
