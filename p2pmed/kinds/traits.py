"""What holds for a transaction type outside the ledger's rules, said by ``traits=(...)``.

A trait is any hashable value, so a package declares words of its own beside these, as
``medical/record/traits.py`` does. No verdict depends on one. ``Registry.having`` finds the types.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable
from enum import Enum, auto
from typing import Final

from p2pmed.wire.codec import Wire

_SEALED_WORDS: Final = ("sealed", "wrap")
"""Found in the name or type of a built-in field with sealed content; a test looks deeper."""


class Trait(Enum):
    """The traits that every node knows."""

    AUTOMATIC = auto()
    """A node writes it without being told, so pages do not count it as a person's work."""
    UPKEEP = auto()
    """It keeps cards, logs, clocks or settings in order, and is no work on patients or goods.
    A spare laptop that wrote only such entries was never in use (``Registry.is_work``)."""
    TOLD_IF_REFUSED = auto()
    """If the county refuses it for its author's qualification, other places are still told that
    the goods may have been handed over. So nobody is asked to write it again."""
    READ_TO_LOOK_BACK = auto()
    """It comes with daily work, and no later work reads it. It is never deleted, but a county may
    move old entries into its store (``county/history_keeping.py``)."""
    PROVINCE_WIDE = auto()
    """A county passes it on to its province, and that to its other counties."""


class EffectOnReads(Enum):
    """What an entry does to what was read before. Without this, it may change any of that."""

    NONE = auto()
    """It changes no record and no permission."""
    ADDS = auto()
    """It may add to a patient's timeline, but changes no record in it, and no permission."""


class Readership(Enum):
    """Base class of the enums that name the readers of a type's sealed content."""


def require_readership(name: str, body: type[Wire], traits: Iterable[Hashable]) -> None:
    """Raise ``TypeError`` if a built-in type has sealed content, and does not say who gets it."""
    if any(isinstance(each, Readership) for each in traits):
        return
    # Annotations are read as text: evaluating those of all types would slow each start.
    fields = f"{body.__struct_fields__} {body.__annotations__}".lower()
    if any(word in fields for word in _SEALED_WORDS):
        raise TypeError(f"{name} has sealed content: say who gets it, by traits=(SealedFor...,)")
