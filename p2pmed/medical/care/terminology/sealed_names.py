"""A facility's own names for restricted rows, such as its word for HIV, sealed to its devices.

In public, such a name would tell every member that somebody here has just got that diagnosis.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import DecodeError, Locked
from p2pmed.functions.typed_lookups import own_place
from p2pmed.medical.care.terminology import rules
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.mesh.membership import member
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk
    from p2pmed.medical.catalogue import ConceptRow

PADDING: Final = 512


class SealedNames:
    """Seals names, and keeps those open that it has opened once: they name no patient."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk
        self._opened: dict[bytes, rules.CatalogueDefine] = {}

    @property
    def _envelope(self) -> ReaderEnvelope:
        return ReaderEnvelope("catalogue", (self._desk.network,), padding=PADDING)

    @property
    def is_possible(self) -> bool:
        """Whether the mesh's rules know sealed names."""
        return self._desk.knows("catalogue.seal", 1)

    def seal(self, body: rules.CatalogueDefine) -> rules.CatalogueSeal:
        """``body`` for this device and its facility."""
        desk = self._desk
        readers = [me.box_key] if (me := member(desk.state(), desk.key)) else []
        readers += desk.readers_at(own_place(desk))
        return rules.CatalogueSeal(self._envelope.wrap_for(readers, codec.encode(body)))

    def rows(self) -> tuple[ConceptRow, ...]:
        """The newest row for each wording; none until somebody has unlocked the device."""
        desk, found = self._desk, {}
        for each in rules.sealed_at(desk.state(), own_place(desk)):
            if each.id not in self._opened and clinic_of(desk).had(each.author):
                with suppress(Locked, DecodeError):
                    if raw := self._envelope.one_for(each.wraps, desk.secrets()):
                        self._opened[each.id] = codec.decode(raw, rules.CatalogueDefine)
            if body := self._opened.get(each.id):
                found[body.wording] = body.rows[0]
        return tuple(found.values())
