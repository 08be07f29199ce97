"""The outline of all rules with an application's types that a folder has known.

``mesh/outlines.py`` rebuilds rules from it.
The other types have shapes (``mesh/machines/type_shapes.py``).
"""

from __future__ import annotations

from functools import lru_cache
from typing import Final

from p2pmed.kinds.registry import Registry
from p2pmed.mesh import outlines
from p2pmed.mesh.machine import rules_name
from p2pmed.mesh.machines.type_shapes import TYPES_MAX, Shapes, TypeShape, shapes_of
from p2pmed.mesh.outlines import Outline
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.wire.codec import NonNegativeInt, Wire
from p2pmed.wire.hashing import labelled_digest
from p2pmed.world import Disk, Space

_ROWS: Final = b"outline."
"""In ``Space.LOCAL``, before the name of the rules."""


_SHAPES: Final = b"shapes."
"""Likewise."""
_FIELD_TYPES: Final = b"shape."
"""Before the hash of what the rules' hash has of one type."""
_CONFIRMED_IN: Final = b"confirmed shape."
"""Likewise. The row names the ledger that is known to have the stored field types."""


class StoredOutline(Wire):
    """What an application has added to p2pmed's rules of one edition."""

    edition: NonNegativeInt = 0
    commands: Outline = ()
    types: tuple[str, ...] = ()
    """The names of its other transaction types."""

    def missing_types(self, own: Registry) -> list[str]:
        """Those of ``types`` that ``own`` lacks; none if the rules are of a later p2pmed."""
        has = outlines.application_types(own)
        return [name for name in self.types if name not in has and self.edition <= own.edition]


def store_outline(disk: Disk, rules: Registry) -> None:
    """Stage the outline of ``rules``, unless it is stored or empty."""
    _store_shapes(disk, rules)
    key = _ROWS + rules_name(rules.rules_hash)
    if disk.get(Space.LOCAL, key):
        return
    commands = outlines.outline_of(rules)[: outlines.COMMANDS_MAX]
    row = StoredOutline(rules.edition, commands, outlines.application_types(rules))
    if row.commands or row.types:
        disk.stage(Space.LOCAL, key, codec.encode(row))


def _store_shapes(disk: Disk, rules: Registry) -> None:
    key = _SHAPES + rules_name(rules.rules_hash)
    if not disk.get(Space.LOCAL, key) and (shapes := shapes_of(rules)):
        disk.stage(Space.LOCAL, key, codec.encode([each.hashed for each in shapes]))
        for shape in shapes:
            # The first stays, since a field that is retyped leaves the rules' hash alone.
            if not disk.get(Space.LOCAL, _FIELD_TYPES + _digest(shape)):
                disk.stage(Space.LOCAL, _FIELD_TYPES + _digest(shape), shape.body)


@lru_cache(maxsize=TYPES_MAX)  # each submission reads the shapes
def _digest(shape: TypeShape) -> bytes:
    return labelled_digest("type shape", codec.encode(shape.hashed))


def is_confirmed(disk: Disk, ledger: bytes, shapes: Shapes) -> bool:
    """Whether the stored field types of all these shapes are known to be those of ``ledger``."""
    return all(disk.get(Space.LOCAL, _CONFIRMED_IN + _digest(each)) == ledger for each in shapes)


def confirm_shapes(disk: Disk, ledger: bytes, shapes: Shapes) -> None:
    """Stage these field types as those of ``ledger``. A shape that is confirmed already stays."""
    for shape in shapes:
        if not is_confirmed(disk, ledger, (shape,)):
            disk.stage(Space.LOCAL, _FIELD_TYPES + _digest(shape), shape.body)
            disk.stage(Space.LOCAL, _CONFIRMED_IN + _digest(shape), ledger)


def stored_shapes(disk: Disk, rules: bytes) -> Shapes:
    """The application's types in the rules with this name; none if they are not stored."""
    raw = disk.get(Space.LOCAL, _SHAPES + rules)
    shapes = codec.decode(raw, tuple[TypeShape, ...]) if raw else ()
    return tuple(
        replace(each, body=disk.get(Space.LOCAL, _FIELD_TYPES + _digest(each)) or b"")
        for each in shapes
    )


def stored_outline(disk: Disk, rules: bytes) -> StoredOutline:
    """The outline of the rules with this name; an empty one if none is stored."""
    raw = disk.get(Space.LOCAL, _ROWS + rules)
    return codec.decode(raw, StoredOutline) if raw else StoredOutline()
