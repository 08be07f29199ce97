"""Editions of the rules: what a newer program still knows of the older ones.

A ledger runs under the rules that it names, not under those of the newest program in its mesh.
So a program that brings new kinds, or another meaning of an old one, keeps the old beside them:
``Kind.since`` is the first edition that has a kind, ``Kind.until`` the first that no longer has it.
Whoever updates goes on judging as its neighbours do, until the ledger itself takes the newer
edition (``rule_changes.py``).

Each package that registers kinds numbers its own editions from 1: p2pmed and an embedding
application change at different times. A ledger may have been founded without an application's
kinds altogether; that is the application's edition 0.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from itertools import islice, product
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from p2pmed.kinds.registry import Kind

EDITIONS_MAX: Final = 64
"""Sets of kinds that one program can judge by; older ones are forgotten first."""
FIRST_EDITION: Final = 4
"""Of p2pmed's own rules: that of 0.1.0. A lower ``since`` stays, as it is in the rules' hash."""
OLDEST_EDITION: Final = 12
"""That of the release before this one, the oldest that a node talks to."""
_OURS: Final = __name__.partition(".")[0]


def release_of(edition: int) -> str:
    """The first version of p2pmed that has an edition of its rules."""
    return f"0.{edition - FIRST_EDITION + 1}.0"  # each release has added one


def editions_of(kinds: Sequence[Kind[Any]]) -> Iterator[tuple[Kind[Any], ...]]:
    """Every set of kinds that a ledger of today or before may name, the newest first."""
    made = [(kind, _maker(kind)) for kind in kinds]
    makers = sorted({maker for _, maker in made})
    steps = [_editions(maker, [kind for kind, by in made if by == maker]) for maker in makers]
    for choice in islice(product(*steps), EDITIONS_MAX):
        edition = dict(zip(makers, choice, strict=True))
        ours = edition.get(_OURS, math.inf)
        current = tuple(
            kind for kind, maker in made if kind.needs <= ours and _stands(kind, edition[maker])
        )
        yield current
        if any(kind.optional for kind in current):
            yield tuple(kind for kind in current if not kind.optional)


def own_edition(kinds: Sequence[Kind[Any]]) -> int:
    """The newest edition of p2pmed's own rules among ``kinds``; 0 if there are none."""
    return max(_editions(_OURS, [kind for kind in kinds if _maker(kind) == _OURS]), default=0)


def is_applications(kind: Kind[Any]) -> bool:
    """Whether an application defines the kind, and not p2pmed."""
    return _maker(kind) != _OURS


def _maker(kind: Kind[Any]) -> str:
    """The top-level package that defines the kind."""
    return kind.body.__module__.partition(".")[0]


def _editions(maker: str, own: Sequence[Kind[Any]]) -> list[int]:
    """The editions of the package that defines the kinds ``own``, newest first."""
    changes = {kind.since for kind in own} | {kind.until for kind in own if kind.until}
    if maker == _OURS:
        return sorted({max(each, FIRST_EDITION) for each in changes}, reverse=True)
    return sorted({0, *changes}, reverse=True)


def _stands(kind: Kind[Any], edition: int) -> bool:
    return kind.since <= edition and (kind.until == 0 or edition < kind.until)
