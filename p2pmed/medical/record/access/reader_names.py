"""Tell a patient's own clinic the name of the person who reads her record at another place.

An audit entry has only that person's key. The name is a note among the tags of an ``audit.search``,
which only that clinic finds. Implements ``spec/reads.md``, clause 14.
"""

from __future__ import annotations

import hmac
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import Denied, Locked, NotFound
from p2pmed.functions.typed_lookups import own_place
from p2pmed.identity.sealing import public_key_id
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.patients import patient_row
from p2pmed.medical.record.searches import NOTE_STEP, AuditSearch, Note, note_for
from p2pmed.mesh.membership import member
from p2pmed.wire.text import printable

if TYPE_CHECKING:
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.access_context import RecordAccess

NAME_BYTES_MAX: Final = 96
"""Enough for 32 Burmese or Chinese characters."""
_PURPOSE: Final = b"reader's name"


class ReaderNames:
    """``node.reader.names``: writes the notes, and remembers the names that others' notes tell."""

    def __init__(self, node: RecordAccess) -> None:
        self._node = node
        self._agreed: dict[tuple[bytes, bytes], bytes] = {}
        """By the id of an own key and another's X25519 key."""
        self._names_shown: dict[tuple[bytes, bytes], str] = {}
        """By device and person."""
        self._places: dict[str, list[bytes]] = {}
        self._minute = 0
        node.sessions._at_lock.extend((self._agreed.clear, self._names_shown.clear))

    def notes(self, patients: Iterable[bytes], actor: bytes, space: int) -> list[Note]:
        """A note for each other place that registered one of ``patients``, in ``space`` tags."""
        if not actor or not (places := self._other_homes(patients)):
            return []
        if not (name := self._node.sessions._device_staff.names().get(actor)):
            return []
        raw = name.encode()[:NAME_BYTES_MAX]
        raw += bytes(-len(raw) % NOTE_STEP)
        own = public_key_id(self._node.keys.box_public)
        keys = filter(None, (self._key(own, each, actor) for each in self._keys_at(places)))
        return [(key, raw) for key in keys][: max(0, space) * NOTE_STEP // len(raw)]

    def take(self, entry: Entry, body: AuditSearch) -> None:
        """Remember the name in another place's audit entry, if it is told to this clinic."""
        node, actor = self._node, entry.envelope.actor
        if not actor or (entry.author, actor) in self._names_shown:
            return
        reader = member(node.state(), entry.author)
        if reader is None or clinic_of(node.desk).has_place(reader.place):
            return
        keys = filter(None, (self._key(e, reader.box_key, actor) for e in node.opener.secrets()))
        if raw := next(filter(None, (note_for(body, key) for key in keys)), b""):
            name = raw[:NAME_BYTES_MAX].rstrip(b"\0").decode(errors="ignore")
            self._names_shown[entry.author, actor] = printable(name)

    def told(self, device: bytes, person: bytes) -> str:
        """The name that another place's device has given for a person; empty if none was taken."""
        return self._names_shown.get((device, person), "")

    def _other_homes(self, patients: Iterable[bytes]) -> list[str]:
        node, state = self._node, self._node.state()
        authors = {row.author for each in patients if (row := patient_row(state, each))}
        places = {
            who.place for each in sorted(authors - {node.key}) if (who := member(state, each))
        }
        return sorted(places - {own_place(node.desk)}) if places else []

    def _keys_at(self, homes: Iterable[str]) -> Iterator[bytes]:
        """Finding a place's keys reads all members, so they are kept for a minute."""
        desk = self._node.desk
        if (minute := desk.clock.wall_ms() // 60_000) != self._minute:
            self._minute, self._places = minute, {}
        for place in homes:
            if place not in self._places:
                with suppress(NotFound):  # that clinic has closed
                    self._places[place] = desk.readers_at(place)
            yield from self._places.get(place, ())

    def _key(self, own: bytes, other: bytes, actor: bytes) -> bytes:
        """It depends on the person: an entry may be prepared by one, and written by another."""
        if (own, other) not in self._agreed:
            with suppress(Denied, Locked):
                vault = self._node.opener.secrets()[own].vault
                self._agreed[own, other] = vault.agree(own, other, _PURPOSE)
        agreed = self._agreed.get((own, other))
        return hmac.digest(agreed, actor, "sha256") if agreed else b""
