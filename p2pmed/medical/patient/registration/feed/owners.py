"""Finds whose a prescription, pack or booking is: only a patient's own keys lead to these."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Any, Final

from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.medical.record.patients import PATIENT_TABLE, patient_row
from p2pmed.medical.record.records import RecordRetract
from p2pmed.medical.record.unlinkable_notes import RECORD_NOTE_TYPE

if TYPE_CHECKING:
    from p2pmed.medical.patient.registration.context import RegistrationContext

RECENT_MAX: Final = 32


class Owners:
    """The patients of the entries that name none, as far as one reader has found them."""

    def __init__(self, node: RegistrationContext) -> None:
        self._node = node
        self._found: dict[bytes, bytes] = {}
        self._searched: dict[LogKey, int] = {}
        """How far each log reached when the last search of all patients began."""
        self._unsearched: Iterator[bytes] = iter(())
        """The patients that this search has not come to."""
        self.recent: deque[bytes] = deque(maxlen=RECENT_MAX)
        """The subjects of the last records, which are tried first."""

    def look_at(self, patient: bytes) -> list[Entry]:
        """Remember the nameless entries of a patient, and return them."""
        if patient_row(self._node.state(), patient) is None:
            return []
        entries = self._node.timelines.apart.entries(patient)
        self._found |= {entry.id: patient for entry in entries}
        return entries

    async def of(self, entry: Entry) -> bytes:
        """The patient's pseudonym; empty if no keys here lead to the entry."""
        node = self._node
        if entry.kind == RECORD_NOTE_TYPE and not entry.envelope.refs:
            return b""  # a note aside is in no timeline, so all patients would be searched in vain
        log_key, seq = node.desk.logs.position(entry.id) or (entry.log_key, entry.seq)
        is_searched = seq < self._searched.get(log_key, 0)
        if entry.id not in self._found and not (is_searched and node.desk.is_in_logs(entry.id)):
            reached = dict(node.desk.logs.readable_ends())
            await node.catch_up()
            self._searched, self._unsearched = reached, self._candidates(entry)
        while entry.id not in self._found and (patient := next(self._unsearched, None)):
            self.look_at(patient)
            await node.desk.give_way()
        return self._found.get(entry.id, b"")

    def _candidates(self, entry: Entry) -> Iterator[bytes]:
        likely = dict.fromkeys((entry.envelope.subject, *reversed(self.recent)))
        yield from filter(None, likely)
        yield from patients_after(self._node, b"")


def patients_after(node: RegistrationContext, last: bytes) -> Iterator[bytes]:
    """The registered pseudonyms above ``last``, in order; the state may change between two."""
    for number in range(last[0] if last else 0, 256):
        rows = node.state().scan(PATIENT_TABLE.key(bytes([number])))
        some = [key[len(PATIENT_TABLE.prefix) :] for key, _ in rows]
        yield from (patient for patient in some if patient > last)


def undone_by(entry: Entry, body: Any) -> Iterable[bytes]:
    """The entries of which ``entry`` says that they did not happen."""
    if isinstance(body, RecordRetract):
        return (body.record,)
    if body is not None and entry.kind == "prescription.undo":
        return (body.given,)
    if body is not None and entry.kind == "drug.return" and getattr(body, "on_counter", False):
        return (body.part,) if body.part else entry.envelope.refs
    return ()
