"""Raft and BFT without I/O: the engines that nodes run, for your own transport and storage."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.exports import lazy_exports

if TYPE_CHECKING:
    from p2pmed.consensus.member import Member, Progress, Ready, Recovery, public_key

__all__ = ["Member", "Progress", "Ready", "Recovery", "public_key"]
if not TYPE_CHECKING:  # or type checkers would accept every misspelt name
    __getattr__ = lazy_exports(globals())


def __dir__() -> list[str]:
    return sorted(__all__)
