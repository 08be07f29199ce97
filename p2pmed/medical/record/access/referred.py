"""Reading what a referral brought: its letter, the records that came along, the results.

Rule of this file: each reading is announced first, and leave is asked for again after that.
Implements ``spec/care.md``, section 3.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, cast

from p2pmed.errors import DecodeError, Denied, InvalidTransaction, LocalProtocolError
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.referrals.rules import (
    REFERRAL_PURPOSE,
    REFERRALS,
    RESULTS,
    Letter,
    ReferralRow,
    ReferralSend,
    ResultReturn,
    referral_row,
)
from p2pmed.medical.fhir.resources import reread_resource
from p2pmed.medical.hooks import Result
from p2pmed.medical.record.access.case_texts import Islands, is_of_this_place, refuse_closed
from p2pmed.medical.record.case_keys import CaseKeys, RecordKey, open_lent
from p2pmed.medical.record.patients import PatientRegister
from p2pmed.medical.record.records import RecordAdd, RecordAmend
from p2pmed.values import Discreet
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.medical.ports import Clinic

__all__ = ["Referral", "Referred", "Result"]

LETTER_BYTES_MAX = 256 * 1024


class Referral(Discreet, kw_only=True):
    """One referral, as the ledger shows it to everybody."""

    id: bytes
    patient: bytes
    row: ReferralRow
    results: tuple[bytes, ...]


class Referred:
    """The half of ``node.referrals`` that reads."""

    def __init__(self, node: Clinic) -> None:
        self._node = node
        self._island = Islands(node, REFERRAL_PURPOSE)

    def all(self, *, patient: bytes = b"", place: str | None = None) -> list[Referral]:
        """Referrals known here: of one patient, or to one ``place``; the urgent ones first."""
        found = []
        for key, row in REFERRALS.scan(self._node.state(), patient):
            whole = patient + key
            if place is None or row.to == place:
                results = [name for name, _ in RESULTS.scan(self._node.state(), whole[16:])]
                found.append(
                    Referral(id=whole[16:], patient=whole[:16], row=row, results=tuple(results))
                )
        return sorted(found, key=lambda each: (bool(each.row.closed), -each.row.urgency, each.id))

    async def letter(self, referral: bytes) -> Letter:
        """Decrypt a referral's letter. Raises ``Denied`` if it is not addressed to this device."""
        entry, body = self._sent(referral)
        patient = entry.envelope.subject
        case = self._island.keys(patient, body.wraps)
        await self._announce_open(patient, referral, [entry])
        return self._letter(entry, body, case)

    def _letter(self, entry: Entry, body: ReferralSend, case: CaseKeys) -> Letter:
        opened = self._island.open(entry, body.sealed, case.key)
        return codec.decode(opened.resource, Letter, limit=LETTER_BYTES_MAX)

    async def records(self, referral: bytes) -> list[Result]:
        """The single records that were chosen to come along, opened; those not here yet are left
        out. Who comes is told by ``node.people``.
        """
        entry, body = self._sent(referral)
        patient = entry.envelope.subject
        case = self._island.keys(patient, body.wraps)
        here = [
            (key, found)
            for key in case.records
            if (found := self._node.find(key.record)) is not None
            and found.envelope.subject == patient
        ]
        await self._announce_open(patient, referral, [entry, *(found for _, found in here)])
        chosen = frozenset(self._letter(entry, body, case).records)
        return [
            opened
            for key, found in here
            if key.record in chosen and (opened := self._lent(key, found)) is not None
        ]

    async def _announce_open(
        self, patient: bytes, referral: bytes, entries: Sequence[Entry]
    ) -> None:
        """Tell of it, then ask again: leave may have ended while the disk was written."""
        await self._island.announce(patient, entries, under=(referral,))
        row = referral_row(self._node.state(), patient, referral)
        if row is None:
            raise Denied("no such referral counts here")
        refuse_closed(row.closed, row.until, self._node.opener.now_ms())

    def _lent(self, key: RecordKey, entry: Entry) -> Result | None:
        body = self._node.body(entry)
        if not isinstance(body, PatientRegister | RecordAdd | RecordAmend):
            return None
        place = self._node.opener.place(entry.envelope.subject, entry.author)
        try:
            parts = self._node.opener.parts(body.sealed.parts)
            opened = open_lent(body.sealed, key=key, place=place, parts=parts)
        except (DecodeError, LocalProtocolError):
            return None
        return Result(
            id=entry.id,
            author=entry.author,
            resource=opened.resource,
            kind=opened.type,
            occurred_ms=opened.occurred_ms,
        )

    async def results(self, patient: bytes, referral: bytes = b"") -> list[Result]:
        """The readable results that came back from one referral, or from all of a patient's.

        A closed referral's results stay readable to the sender, to the patient, whose they are,
        and to the place that wrote them.
        """
        found = []
        for each in self.all(patient=patient):
            if (referral and each.id != referral) or not each.results:
                continue
            body = self._sent(each.id)[1]
            try:
                case = self._island.keys(patient, body.wraps)
            except (Denied, DecodeError):
                continue
            here = [at for name in each.results if (at := self._node.find(name)) is not None]
            if self._has_ended(each):
                here = [at for at in here if is_of_this_place(self._node.desk, at.author)]
            await self._island.announce(patient, here, under=(each.id,))
            found += [opened for at in here if (opened := self._returned(at, case)) is not None]
        return found

    def _has_ended(self, referral: Referral) -> bool:
        """Whether this device is of the receiver's side, and its leave has ended."""
        row = referral.row
        if row.author == self._node.key or is_of_this_place(self._node.desk, row.author):
            return False
        return bool(row.closed or (row.until and self._node.opener.now_ms() >= row.until))

    def _returned(self, entry: Entry, case: CaseKeys) -> Result | None:
        body = self._node.body(entry)
        if not isinstance(body, ResultReturn):
            return None
        try:
            opened = self._island.open(entry, body.sealed, case.key)
            resource = reread_resource(opened.resource)
        except (Denied, DecodeError, LocalProtocolError, InvalidTransaction):
            return None
        return Result(
            id=entry.id,
            author=entry.author,
            resource=opened.resource,
            kind=resource.type,
            occurred_ms=resource.occurred_ms,
        )

    def _sent(self, referral: bytes) -> tuple[Entry, ReferralSend]:
        entry, body = self._island.entry(referral, ReferralSend)
        return entry, cast(ReferralSend, body)
