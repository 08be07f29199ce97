"""The single place where things are wired, and the facade that an embedder sees."""

from __future__ import annotations

from p2pmed import _moved  # noqa: F401 (earlier paths of modules)
