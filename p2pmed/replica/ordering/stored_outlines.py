"""The outline of all rules with an application's types that a folder has known.

``mesh/outlines.py`` rebuilds rules from it. Types that are no machine's can only be named.
"""

from __future__ import annotations

from typing import Final

from p2pmed.kinds.registry import Registry
from p2pmed.mesh import outlines
from p2pmed.mesh.machine import rules_name
from p2pmed.mesh.outlines import Outline
from p2pmed.wire import codec
from p2pmed.wire.codec import NonNegativeInt, Wire
from p2pmed.world import Disk, Space

_ROWS: Final = b"outline."
"""In ``Space.LOCAL``, before the name of the rules."""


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
    key = _ROWS + rules_name(rules.rules_hash)
    if disk.get(Space.LOCAL, key):
        return
    commands = outlines.outline_of(rules)[: outlines.COMMANDS_MAX]
    row = StoredOutline(rules.edition, commands, outlines.application_types(rules))
    if row.commands or row.types:
        disk.stage(Space.LOCAL, key, codec.encode(row))


def stored_outline(disk: Disk, rules: bytes) -> StoredOutline:
    """The outline of the rules with this name; an empty one if none is stored."""
    raw = disk.get(Space.LOCAL, _ROWS + rules)
    return codec.decode(raw, StoredOutline) if raw else StoredOutline()
