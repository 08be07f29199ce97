"""How a defect gets into real code, for one seed, and out again; and what all nodes share.

Rule: production code has no switch. A defect is a subclass, an injected engine, or a *patch* of
real code, which is reachable through the simulator alone: ``sown`` puts patches in place while a
seed is played, in this process, and takes them out whatever happens.

One process plays all nodes of a mesh, so what each of them decodes and hashes would be worked out
as often as there are nodes. ``SHARED`` are functions of their arguments alone, whose results nobody
changes: while a seed is played they remember their last answers, and no result can differ.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import AbstractContextManager, ExitStack, contextmanager
from functools import lru_cache, partial
from importlib import import_module
from typing import Any, Final, Literal

from p2pmed.consensus.interface import ConsensusEngine
from p2pmed.errors import InvariantError
from p2pmed.replica.replica import Replica
from p2pmed.values import Value, replace

ANSWERS_KEPT: Final = 2_048
"""Of each shared function: a second or two of a busy village, in a few megabytes."""


class Patch(Value):
    """One attribute of real code, replaced."""

    owner: Any
    """A module or class, or its name: ``module`` or ``module:Class``."""
    name: str
    make: Callable[[Any], Any]
    """Given what stands there, what shall stand there."""


def set_to(owner: Any, name: str, value: Any) -> Patch:
    """``value`` stands there."""
    return Patch(owner, name, lambda _: value)


def patch_instead(owner: Any, name: str) -> Callable[[Any], Patch]:
    """The decorated function stands there."""
    return partial(set_to, owner, name)


def patch_around(owner: Any, name: str) -> Callable[[Any], Patch]:
    """The decorated function is called instead, with the real one before its arguments."""
    return lambda outer: Patch(owner, name, lambda real: lambda *a, **k: outer(real, *a, **k))


def patch_to_skip(owner: Any, name: str, answer: Any = None) -> Patch:
    """The function does nothing, and gives this answer."""
    return set_to(owner, name, lambda *_given, **_named: answer)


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


class InjectedDefect(Value, kw_only=True):
    """One defect; the default is none."""

    rule: str = ""
    """The rule that it breaks."""
    source: str = ""
    """Where the rule stands, or which system broke it."""
    promise: str = ""
    """Under which name it is reported (``checkers.py``), among others perhaps."""
    engine: Literal["bft", "raft"] = "bft"
    """Engine of the mesh in which it is looked for."""
    found_within: int = 1
    """Seeds, counted from 0, of which at least one must find it."""
    early_flush: bool = False
    """The disk says *durable* before the flush."""
    replica: Callable[..., Replica] = Replica
    engines: Mapping[str, Callable[..., ConsensusEngine]] | None = None
    patches: tuple[Patch, ...] = ()


class Defects(dict[str, InjectedDefect]):
    """Defects by name; ``usual`` are fields of ``InjectedDefect`` that most of them share."""

    def __init__(self, **usual: Any) -> None:
        self._usual = usual

    def add(
        self, name: str, rule: str, source: str, promise: str, *patches: Patch, **own: Any
    ) -> Callable[[Patch], None]:
        """Declare a defect. Used as a decorator, it takes the patch below it too."""
        more = self._usual | own
        self[name] = InjectedDefect(
            rule=rule, source=source, promise=promise, patches=patches, **more
        )
        return lambda last: self.update({name: replace(self[name], patches=(*patches, last))})


@contextmanager
def patched(patches: Iterable[Patch]) -> Iterator[None]:
    """These are in place meanwhile. Raises ``InvariantError`` for a name that is not there."""
    with ExitStack() as undo:
        for patch in patches:
            owner = patch.owner
            if isinstance(owner, str):
                module, _, name = owner.partition(":")
                owner = getattr(import_module(module), name) if name else import_module(module)
            if patch.name not in vars(owner):
                raise InvariantError(f"{owner!r} has no {patch.name} to be replaced")
            original = vars(owner)[patch.name]
            undo.callback(setattr, owner, patch.name, original)
            setattr(owner, patch.name, patch.make(original))
        yield


def sown(plant: InjectedDefect) -> AbstractContextManager[None]:
    """The patches of a defect are in place meanwhile, above what all nodes share."""
    return patched((*SHARED, *plant.patches))
