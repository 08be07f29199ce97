"""Typed bodies of what is being read, and the keys of many at once.

Rule of this file: bodies are decoded once, stay sealed, and stay no longer than the reading that
was announced. A vault in a process of its own is a trip away, so keys are asked for together, and
only where ``Opener.admit`` lets a body be opened now; ``Opener.read`` looks again at each.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Any

from p2pmed.errors import Denied, NotFound
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.disputes import DisputeAnswer, RecordDispute
from p2pmed.medical.record.keys.keyring import Category, CategoryKey, KeyRing
from p2pmed.medical.record.patients import PatientRegister
from p2pmed.medical.record.records import RecordAdd, RecordAmend, SealedContent
from p2pmed.medical.record.sealed_body import body_keys

if TYPE_CHECKING:
    from p2pmed.medical.record.access.opener import Opener


RECORDS = (PatientRegister, RecordAdd, RecordAmend, RecordDispute, DisputeAnswer)
"""Kinds with a body that is sealed for the patient's readers: records, and words beside them."""


class Bodies:
    """``node.opener.bodies``; ``decode`` gives the typed body of a transaction."""

    def __init__(self, decode: Callable[[Entry], Any]) -> None:
        self._decode = decode
        self._kept: dict[bytes, Any] = {}

    def __repr__(self) -> str:
        return f"<Bodies {len(self._kept)} kept>"

    def of(self, entry: Entry) -> Any:
        """The typed body of ``entry``; ``None`` if its type is not known here."""
        return self._kept.get(entry.id) or self._decode(entry)

    def keep(self, entry: Entry) -> None:
        """Decode ``entry`` no second time until ``drop``."""
        self._kept[entry.id] = self.of(entry)

    @contextlib.contextmanager
    def decoded_once(self, entries: Iterable[Entry]) -> Iterator[None]:
        """``keep`` those of ``entries`` that are not kept yet, for the block."""
        new = [entry for entry in entries if entry.id not in self._kept]
        try:
            for entry in new:
                self.keep(entry)
            yield
        finally:
            self.drop(entry.id for entry in new)

    def drop(self, entries: Iterable[bytes]) -> None:
        """These transactions were read."""
        for name in entries:
            self._kept.pop(name, None)


def keys_of(opener: Opener, entries: Iterable[Entry], ring: KeyRing) -> dict[bytes, bytes]:
    """For ``Opener.read``: keys of the bodies of one patient's ``entries``, by transaction.

    There is none of what does not open now; ``Opener.read`` says why.
    """
    keys: dict[tuple[bytes, bytes], CategoryKey] = {}
    requested: dict[tuple[bytes, bytes], dict[bytes, SealedContent]] = {}
    for entry in entries if len(ring) else ():
        body = opener.bodies.of(entry)
        if not isinstance(body, RECORDS) or entry.is_blank:
            continue
        patient, key_id = name = entry.envelope.subject, body.sealed.key_id
        # Nothing is awaited here, so the permission that gave a key holds for all its records.
        if name not in keys or not opener.gate.may(entry.id):
            try:
                keys[name] = opener.admit(entry, patient, ring).find(key_id)
            except Denied, NotFound:
                continue
        requested.setdefault(name, {})[entry.id] = body.sealed
    found: dict[bytes, bytes] = {}
    for name, bodies in requested.items():
        found.update(zip(bodies, body_keys([*bodies.values()], keys[name]), strict=True))
    return found


async def open_all(
    opener: Opener, patient: bytes, entries: Sequence[Entry]
) -> dict[bytes, tuple[str, bytes, Category]]:
    """Type, bytes and category of those of a patient's records that this device can read now, by
    transaction. Within ``node.reader.reading`` only.
    """
    with opener.bodies.decoded_once(entries):
        async with opener.ahead(entries):
            found = opener.read_all(patient, entries)
        opened, ring = [entry for entry in entries if entry.id in found], KeyRing(patient)
        with contextlib.suppress(Denied, NotFound):
            ring = opener.ring(patient)
        return {
            entry.id: (found[entry.id].type, found[entry.id].resource, category or Category.GENERAL)
            for entry, category in zip(opened, opener.categories(opened, ring), strict=True)
        }
