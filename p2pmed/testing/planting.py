"""How a defect gets into real code, for one seed, and out again; and what all nodes share.

Rule: production code has no switch. A defect is a subclass, an injected engine, or a *patch* of
real code, which is reachable through the simulator alone: ``sown`` puts patches in place while a
seed is played, in this process, and takes them out whatever happens.

One process plays all nodes of a mesh, so what each of them decodes and hashes would be worked out
as often as there are nodes. ``SHARED`` are functions of their arguments alone, whose results nobody
changes: while a seed is played they remember their last answers, and no result can differ.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from functools import lru_cache
from importlib import import_module
from typing import Any, Final, Literal

from p2pmed.consensus.interface import ConsensusEngine
from p2pmed.node.core.replica import Replica
from p2pmed.values import Value

ANSWERS_KEPT: Final = 2_048
"""Of each shared function: a second or two of a busy village, in a few megabytes."""


class Patch(Value):
    """One attribute of real code, replaced."""

    owner: str
    """``module``, or ``module:Class``."""
    name: str
    make: Callable[[Any], Any]
    """Given what stands there, what shall stand there."""


SHARED: Final = tuple(
    Patch(owner, name, lru_cache(ANSWERS_KEPT))
    for owner, name in (
        ("p2pmed.wire.codec:Tagged", "decode"),
        ("p2pmed.wire.codec", "decode"),
        ("p2pmed.ledger.intake", "open_entry"),
        ("p2pmed.ledger.logs", "open_entry"),
        ("p2pmed.ledger.lthash", "row_hash"),
    )
)


class Plant(Value, kw_only=True):
    """One defect; the default is none."""

    rule: str = ""
    """The rule that it breaks."""
    source: str = ""
    """Where the rule stands, or which system broke it."""
    promise: str = ""
    """Under which name it is reported (``checkers.py``), among others perhaps."""
    engine: Literal["bft", "raft"] = "bft"
    """Engine of the village in which it is looked for."""
    found_within: int = 1
    """Seeds, counted from 0, of which at least one must find it."""
    early_flush: bool = False
    """The disk says *durable* before the flush."""
    replica: Callable[..., Replica] = Replica
    engines: Mapping[str, Callable[..., ConsensusEngine]] | None = None
    patches: tuple[Patch, ...] = ()


@contextmanager
def sown(plant: Plant) -> Iterator[None]:
    """The patches of a defect are in place meanwhile, above what all nodes share."""
    with ExitStack() as undo:
        for patch in (*SHARED, *plant.patches):
            module, _, name = patch.owner.partition(":")
            owner: Any = import_module(module)
            owner = getattr(owner, name) if name else owner
            original = getattr(owner, patch.name)
            undo.callback(setattr, owner, patch.name, original)
            setattr(owner, patch.name, patch.make(original))
        yield
