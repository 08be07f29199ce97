"""Raft: crash-only order for a mesh with one administrative owner (``engine.py`` first)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.exports import lazy_exports

if TYPE_CHECKING:
    from p2pmed.consensus.raft.engine import RaftEngine

__all__ = ["RaftEngine"]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())


def __dir__() -> list[str]:
    return sorted(__all__)
