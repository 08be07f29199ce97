"""The outline of all rules with an application's types that a folder has known.

``mesh/outlines.py`` rebuilds rules from it.
The other types have shapes (``mesh/machines/type_shapes.py``).
"""

from __future__ import annotations

from typing import Final

from p2pmed.kinds.registry import Registry
from p2pmed.mesh import outlines
from p2pmed.mesh.machine import rules_name
from p2pmed.mesh.machines.type_shapes import Shapes, TypeShape, shapes_of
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
_FIRST_SHAPE: Final = b"shape."
"""Before the hash of what the rules' hash has of one type."""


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
        disk.stage(Space.LOCAL, key, codec.encode([first_shape(disk, each) for each in shapes]))


def first_shape(disk: Disk, shape: TypeShape) -> TypeShape:
    """A type as this folder first knew it. A field that is retyped leaves the rules' hash alone."""
    key = _FIRST_SHAPE + labelled_digest("type shape", codec.encode(shape.hashed))
    if body := disk.get(Space.LOCAL, key):
        return replace(shape, body=body)
    disk.stage(Space.LOCAL, key, shape.body)
    return shape


def stored_shapes(disk: Disk, rules: bytes) -> Shapes:
    """The application's types in the rules with this name; none if they are not stored."""
    raw = disk.get(Space.LOCAL, _SHAPES + rules)
    return codec.decode(raw, tuple[TypeShape, ...]) if raw else ()


def stored_outline(disk: Disk, rules: bytes) -> StoredOutline:
    """The outline of the rules with this name; an empty one if none is stored."""
    raw = disk.get(Space.LOCAL, _ROWS + rules)
    return codec.decode(raw, StoredOutline) if raw else StoredOutline()
