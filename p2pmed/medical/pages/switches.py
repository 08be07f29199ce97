"""Which functions the pages show at this device. Commands, routes and addresses do not ask.

Rule: the administrator's choice counts. Without one an optional function is on where its kind of
place or its country needs it, where the settings name it, and once it is used.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Mapping
from typing import Final

from p2pmed.kinds.tables import Table
from p2pmed.medical.countries import country_of
from p2pmed.medical.node_types import Node
from p2pmed.medical.pages.desks import roles_of
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.record.patients import PATIENT_TABLE
from p2pmed.node.functions import CHOICES
from p2pmed.wire.codec import Wire

EARLIER_INSURANCE: Final = "claim"
"""Has no switch: it is shown only where a contract of it exists."""
AGAIN_S: Final = 60
"""What is used is looked up so seldom."""


def begin(node: Node) -> None:
    """Mark a home as one of this version, before it has patients: it shows the basic functions."""
    CHOICES.put(node.desk.disk, b"", b"1")


class Switches:
    """``site.shared(Switches)``."""

    def __init__(self, site: Site) -> None:
        self._node, self._disk = site.node, site.node.desk.disk
        self._options = {each.name: each.switch for each in site.functions if each.switch}
        self._shown, self._until = frozenset[str](), 0.0
        # A practice clinic offers every function, and shows at first what a new clinic shows.
        self._named = () if site.node.is_practice else site.node.desk.settings.functions
        if CHOICES.get(self._disk) is None:
            begin(self._node)
            if next(PATIENT_TABLE.scan(self._node.state()), None):
                # An earlier version's home keeps those whose use only sealed records would tell.
                self._put({name: True for name, each in self._options.items() if not each.used})

    def shown(self) -> frozenset[str]:
        """The names of the functions that are offered here, and switched on."""
        if time.monotonic() >= self._until:
            self._shown = frozenset(filter(self._is_on, (e.name for e in self._node.offered())))
            self._until = time.monotonic() + AGAIN_S
        return self._shown

    async def choose(self, wanted: Collection[str]) -> None:
        """Switch these optional functions on, and the others off."""
        shown = self.shown()
        changed = (name for name in self._options if (name in wanted) != (name in shown))
        self._put({name: name in wanted for name in changed})
        await self._node.desk.flush()

    def _put(self, choices: Mapping[str, bool]) -> None:
        for name, is_on in choices.items():
            CHOICES.put(self._disk, name.encode(), b"1" if is_on else b"0")
        self._until = 0

    def _is_on(self, name: str) -> bool:
        if name == EARLIER_INSURANCE:
            return self._has_rows("product_name")
        if (switch := self._options.get(name)) is None:
            return True
        if chosen := CHOICES.get(self._disk, name.encode()):
            return chosen == b"1"
        return (
            not {name, "all"}.isdisjoint(self._named)
            or name in country_of(self._node.desk).functions
            or not roles_of(self._node).isdisjoint(switch.places)
            or (bool(switch.used) and self._has_rows(switch.used))
        )

    def _has_rows(self, table: str) -> bool:
        return next(iter(self._node.state().scan(Table(table, Wire).prefix)), None) is not None
