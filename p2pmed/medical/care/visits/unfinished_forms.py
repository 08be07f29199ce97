"""Forms that somebody began and could not finish: kept sealed until they are.

Rule of this file: a form is sealed to this device's own key, which works while it is locked too;
it opens for whoever unlocks the device next. Rows of ``Space.LOCAL``: ``form.`` + patient (16), and
which form (8 or more) if it is no visit's -> when it was kept, in milliseconds since 1970 (8), and
the sealed fields. ``node.visits._unfinished``.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.functions.form_rows import NOBODY, PREFIX
from p2pmed.functions.local import LocalTable, put_rows
from p2pmed.ledger.hlc import hlc_ms
from p2pmed.medical.record.access.ended_access import last_access_decline
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.patients import patient_row

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

Fields = Mapping[str, Sequence[str]]
WITHHELD: Final = b"withheld"
"""How the forms of ``withheld_findings.py`` begin; random bytes follow."""
UNSIGNED: Final = b"unsigned"
"""The form of ``unsigned_orders.py``. Like a withheld finding, it is saved and no draft."""
DOMAIN: Final = "unfinished form"
PATIENT_BYTES: Final = len(NOBODY)
FORMS: Final = LocalTable(PREFIX, erased="entry", spared=WITHHELD)
UNNAMED: Final = LocalTable(FORMS.prefix + NOBODY, erased="all")
"""Those of ``FORMS`` that may be about anybody."""


class Unfinished:
    """Begun forms: a visit for each patient, and one of each ``form`` (8 bytes) besides."""

    def __init__(self, node: Records) -> None:
        self._node = node

    def is_patient(self, subject: bytes) -> bool:
        return len(subject) == PATIENT_BYTES and bool(patient_row(self._node.state(), subject))

    def is_erased(self, patient: bytes) -> bool:
        return is_erased(self._node.state(), patient)

    async def keep(self, patient: bytes, fields: Fields, form: bytes = b"") -> None:
        """Keep what was typed; durable on return. The device may be locked."""
        put_rows(self._node.desk.disk, [self.row(patient, fields, form)])
        await self._node.desk.flush()

    def row(self, patient: bytes, fields: Fields, form: bytes = b"") -> tuple[bytes, bytes]:
        """Build the encrypted local database row that stores a partly filled form as a draft."""
        typed = {name: [*values] for name, values in fields.items() if any(values)}
        envelope = ReaderEnvelope(DOMAIN, (self._node.network, patient + form))
        sealed = envelope.wrap(self._node.keys.box_public, msgspec.json.encode(typed))
        now = self._node.desk.clock.wall_ms().to_bytes(8, "big")
        return FORMS.prefix + patient + form, now + sealed

    async def drop(self, patient: bytes, form: bytes = b"") -> None:
        """It is finished, or not wanted any more."""
        if FORMS.get(self._node.desk.disk, patient + form) is not None:
            FORMS.put(self._node.desk.disk, patient + form, None)
            await self._node.desk.flush()

    def forget(self, begins: bytes, *, older_ms: int = 0) -> None:
        """Drop the forms with the prefix ``begins``, or only those of this age; durable with the
        next write.
        """
        disk, now = self._node.desk.disk, self._node.desk.clock.wall_ms()
        for key, raw in list(FORMS.rows(disk)):
            is_old = abs(now - int.from_bytes(raw[:8], "big")) >= older_ms
            if is_old and key[PATIENT_BYTES:].startswith(begins):
                FORMS.put(disk, key, None)

    def _rows(self, patient: bytes = b"") -> list[tuple[bytes, bytes]]:
        rows = list(FORMS.rows(self._node.desk.disk, patient))
        return [(rest, raw) for rest, raw in rows if not self._has_ended(patient + rest, raw)]

    def _has_ended(self, key: bytes, raw: bytes) -> bool:
        """Delete a draft that is older than its patient's end of the clinic's access.

        She may have told another laptop, so this is asked whenever a draft is met.
        """
        patient, form = key[:PATIENT_BYTES], key[PATIENT_BYTES:]
        if patient == NOBODY or form.startswith((WITHHELD, UNSIGNED)):
            return False
        decline = last_access_decline(self._node.desk, patient)
        if decline is None or hlc_ms(decline.hlc) < int.from_bytes(raw[:8], "big"):
            return False
        FORMS.put(self._node.desk.disk, key, None)
        return True

    def all(self, form: bytes = b"") -> dict[bytes, int]:
        """Map patients to the time of their draft visit (or draft ``form``), newest first."""
        rows = self._rows()
        found = {patient: int.from_bytes(raw[:8], "big") for patient, raw in rows}
        ordered = sorted(found.items(), key=lambda pair: (-pair[1], pair[0]))
        return {key[:PATIENT_BYTES]: kept for key, kept in ordered if key[PATIENT_BYTES:] == form}

    def forms(self, begins: bytes, patient: bytes = b"") -> list[tuple[bytes, bytes]]:
        """Patient and name of each form with the prefix ``begins``, oldest first, of any age."""
        rows = self._rows(patient)
        keys = [key for _, key in sorted((raw[:8], patient + rest) for rest, raw in rows)]
        named = [(key[:PATIENT_BYTES], key[PATIENT_BYTES:]) for key in keys]
        return [(one, form) for one, form in named if form.startswith(begins)]

    def fields(self, patient: bytes, form: bytes = b"") -> Fields:
        """What was typed; empty if nothing was, or another device's key is needed."""
        raw = FORMS.get(self._node.desk.disk, patient + form)
        if raw is None or self._has_ended(patient + form, raw):
            return {}
        envelope = ReaderEnvelope(DOMAIN, (self._node.network, patient + form))
        typed = envelope.unwrap(raw[8:], self._node.sessions._boxes().values())
        return msgspec.json.decode(typed, type=dict[str, list[str]]) if typed else {}
