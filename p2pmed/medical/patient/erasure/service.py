"""Erasing a patient's record, and who has done it: ``node.erasure``.

Rule of this file: what is asked for here is carried out by ``runtime/erasure.py`` on every
replica, this one included; here it is signed for, and counted who has answered. A record goes
with all its versions: an amendment mostly repeats what it amends. A correction of a patient's
details goes with the later ones, and what those changed is written again. Implements
``spec/erasure.md``.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Collection, Container, Iterable, Sequence
from functools import cache
from typing import TYPE_CHECKING, Annotated, Final, Protocol, TypeAlias

import msgspec

from p2pmed.errors import REQUEST_ERRORS, Denied, Invalid, InvalidTransaction, NotFound
from p2pmed.functions.argument_types import Patient, People
from p2pmed.functions.function import Says, act, counts_as_operation
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF
from p2pmed.functions.typed_lookups import find_by_digits, moment_text
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.identity.persons import Countersignature
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.json import canonical_json
from p2pmed.medical.patient.erasure.answers import AllErasures, ErasureRow, ReplicaRow
from p2pmed.medical.patient.erasure.formatters import erased, listed
from p2pmed.medical.patient.erasure.reports import quoting_reports
from p2pmed.medical.record.access.medicine_names import secrets_used, with_card
from p2pmed.medical.record.access.patient_keys import UnlockedKeys, speaking_for
from p2pmed.medical.record.access.rewritten import first_writings
from p2pmed.medical.record.erasure_rules import (
    RECORDS_MAX,
    SHRED_PURPOSE,
    SIGNERS,
    ReceiptRow,
    RecordShred,
    ShredReason,
    ShredRow,
    is_erased,
    receipts,
    shred_digest,
    shreds,
)
from p2pmed.medical.record.links import linked_pseudonyms, links_of
from p2pmed.medical.record.name_erasure import NAMES
from p2pmed.medical.record.proofs import signed_message
from p2pmed.medical.record.records import RECORDS, RecordAmend, amendments, record_row
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.request import way_in
from p2pmed.sentences import say, say_instead
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.patient.erasure.context import ErasureContext


WRITTEN: Final = frozenset({"record.add", "record.amend"})
"""Kinds of which one is a record, even if it was refused."""
WHICH: Final = say(
    "see `p2pmed patient timeline`; the registration can be erased only with `p2pmed erase patient`"
)
WAIT_S: Final = 60
"""A backup that reads the file holds up the last flush; it is finished without the caller."""


def _refusal(receipt: Receipt) -> NotFound | Denied:
    why = say_instead(receipt.verdict.code, say(receipt.meaning))
    error = NotFound if receipt.verdict.code == "patient_unknown" else Denied
    return error(say("refused: {0}", why), hint="nothing was erased")


class Speaker(Protocol):
    """Who can say it: a person's keys, or the vault of the open session."""

    def countersign(self, network: bytes, purpose: str, digest: bytes) -> Countersignature:
        """The person's word for ``digest`` (32 bytes)."""


class Replica(Redacted, kw_only=True):
    """A device that has, or may have, a copy."""

    device: bytes
    name: str
    place: str
    revoked: bool
    """It is no member any more: what it kept it keeps, unless it comes back."""
    receipt: ReceiptRow | None
    """What it signed; ``None``: not yet heard from."""


class Erasing(Redacted, kw_only=True):
    """One erasure, as the ledger knows it."""

    shred: bytes
    patient: bytes
    row: ShredRow
    replicas: tuple[Replica, ...]
    others_unknown: bool = False

    @property
    def waiting(self) -> list[Replica]:
        """Devices that have not answered yet, members first."""
        silent = [replica for replica in self.replicas if replica.receipt is None]
        return sorted(silent, key=lambda replica: replica.revoked)


_record = find_by_digits(RECORDS, "record", WHICH)
ErasureReason: TypeAlias = Annotated[ShredReason, Says(help="why the data is being erased")]
ForGood: TypeAlias = Annotated[bool, Says(help="I know that this cannot be undone")]
KeepNameless: TypeAlias = Annotated[
    bool,
    Says(
        help=(
            "keep prescriptions, bookings, packs and claims; if they are erased, "
            "every facility can see whose they were"
        )
    ),
]
Spoken: TypeAlias = Annotated[
    UnlockedKeys | None,
    Says(name="card", form="card", help="scan the patient’s card"),
]
Two: TypeAlias = Annotated[
    People, Says(help="two staff members who confirm it, if the patient does not")
]


class Erasure:
    """``node.erasure``: erase records on every computer by destroying their keys."""

    def __init__(self, node: ErasureContext) -> None:
        self._node = node
        self.at_erasure: list[Callable[[], None]] = []
        """What else is destroyed then: copies of what records say, however sealed."""

    @act(
        ADMIN_ROLES,
        name="patient",
        example="3f2a --reason patient-wish --card wang.txt --for-good",
        words=erased,
        deletes=True,
        reads_to="show",
    )
    async def erase_patient(
        self,
        patient: Patient,
        *,
        reason: ErasureReason,
        for_good: ForGood = False,
        by: Spoken = None,
        people: Two = (),
        keep_nameless: KeepNameless = False,
    ) -> ErasureRow:
        """Permanently delete everything about a patient.

        It needs the card of the patient or a guardian, or two enrolled people, of whom one may be
        the person who is signed in. Raises as ``shred``, and ``Invalid`` without ``for_good``.
        """
        if not for_good and not keep_nameless:
            raise Invalid(
                "erasing cannot be undone; it also lets every facility see which "
                "prescriptions, bookings, packs and insurance claims belonged to this "
                "patient",
                hint=(
                    "confirm that you understand this (--for-good), or choose to keep those "
                    "entries (--keep-nameless)"
                ),
            )
        # A link can be wrong, so the other registrations are named and not erased.
        names = linked_pseudonyms(self._node.state(), patient)
        done = await self._erase(patient, (), reason, for_good, by, people, keep_nameless)
        left = (e for e in names if e != patient and not is_erased(self._node.state(), e))
        return replace(done, linked=tuple(left))

    @act(
        ADMIN_ROLES,
        name="records",
        command="record",
        example="77c0 --reason unlawful --person nurse.keys --person doctor.keys --for-good",
        words=erased,
        deletes=True,
        reads_to="show",
    )
    async def erase_records(
        self,
        records: Annotated[
            OneOrMore[bytes],
            Says(
                help="the record's reference number, or its first digits",
                items=RECORDS_MAX,
                find=_record,
            ),
        ],
        *,
        reason: ErasureReason,
        for_good: ForGood = False,
        by: Spoken = None,
        people: Two = (),
    ) -> ErasureRow:
        """Permanently delete single records with all their versions.

        A correction of the patient's details is a record too; the registration is not. As
        ``erase_patient``.
        """
        rows = [record_row(self._node.state(), record) for record in records]
        patients = {row.subject for row in rows if row is not None}
        if len(patients) != 1:
            is_unknown = not all(map(self._node.find, records))
            raise (NotFound if is_unknown else Invalid)(
                "choose records that all belong to one patient", hint=WHICH
            )
        return await self._erase(patients.pop(), records, reason, for_good, by, people)

    async def _erase(
        self,
        patient: bytes,
        records: Sequence[bytes],
        reason: ShredReason,
        for_good: bool,
        by: UnlockedKeys | None,
        people: Sequence[Speaker],
        keep_nameless: bool = False,
    ) -> ErasureRow:
        if not for_good:
            raise Invalid(
                "erasing cannot be undone", hint="confirm that you understand this (--for-good)"
            )
        node, staff = self._node, list(people)
        if by is not None:
            by, staff = speaking_for(by, patient, node.state(), node.desk.now_ms()), []
        elif len(staff) < SIGNERS and node.sessions._status()["person"]:
            staff.append(node.sessions._own_vault)
        if by is None and len(staff) != SIGNERS:
            raise Invalid(
                "the patient must confirm this, or two staff members must",
                hint=(
                    "scan the card (--card), or give the key file of each person who is not "
                    "signed in here (--person)"
                ),
            )
        if by is None:
            keys = [getattr(each, "person", b"") for each in people]
            node.sessions._device_staff.people.must_be_different(
                [*keys, node.sessions.person][:SIGNERS]
            )
        # Raises `OutOfReach` where this seat could not erase now, which the answer would not show.
        list(self._node.desk.about(patient))
        receipt = await self.shred(
            patient, records, reason=reason, by=by, staff=staff, keep_nameless=keep_nameless
        )
        return _row(next(each for each in self.known(patient) if each.shred == receipt.id))

    @act(ALL_STAFF, name="list", words=listed)
    def overview(
        self,
        patient: Annotated[
            Patient, Says(help="list only the erasures of this patient's record")
        ] = b"",
    ) -> AllErasures:
        """List erasures, and the devices that have not confirmed them."""
        return AllErasures(tuple(_row(each) for each in self.known(patient)))

    @counts_as_operation("erase_patient", turn=TurnMode.NONE)
    async def shred(
        self,
        patient: bytes,
        records: Iterable[bytes] = (),
        *,
        reason: ShredReason,
        by: UnlockedKeys | None = None,
        staff: Sequence[Speaker] = (),
        keep_nameless: bool = False,
    ) -> Receipt:
        """Erase ``records`` of ``patient`` on every node; the whole record if none are given.

        It is authorized by the patient or a guardian (``by``, a presented card), or by two of
        ``staff``, on a device that manages the patient's consent. On return it is done on this
        node; the others erase when the transaction reaches them, and ``known`` tells which have. A
        cancelled call may still erase. It cannot be undone. Raises ``InvalidTransaction`` without
        enough authorization, ``NotFound`` for what is no record of the patient,
        ``Denied`` if a rule says no.

        Erasing the whole record shows members which nameless entries (prescriptions, bookings,
        packs, claims) were the patient's. With ``keep_nameless`` these stay for good.
        """
        await self._node.catch_up()
        spoken, chosen = by is not None and by.patient == patient, frozenset(records)
        if not spoken and len(staff) != SIGNERS:
            raise InvalidTransaction(
                "the patient must confirm this, or two staff members must",
                hint="scan the patient's card, or give the key files of two staff members",
                field="by",
            )
        quoting = await quoting_reports(self._node, patient, self._versions(patient, chosen))
        named = tuple(sorted(self._versions(patient, (*chosen, *quoting.records))))
        body = RecordShred(reason=reason, records=named, words=(), proof=b"")
        if by is not None and spoken:
            message = signed_message("shred", self._node.network, patient, body.said_words)
            body = msgspec.structs.replace(body, proof=by.secrets.sign(message))
            key = by.custody  # named, or a block could put the proof before its key
        else:
            key = b""
            reported = shred_digest(patient, self._node.key, reason, named)
            words = tuple(e.countersign(self._node.network, SHRED_PURPOSE, reported) for e in staff)
            body = msgspec.structs.replace(body, words=words)
            self._check_signers([word.signer for word in words])
        await self._keep_later_changes(patient, chosen, named)
        await quoting.keep_remainders(self._node, patient)
        files = await self._node.attachments.of(patient)
        rights = (by.under,) if by and by.under else self._node.consent.standing(patient)
        refs = self._node.consent.refs(patient, *rights, key)
        draft = Draft(body=body, subject=patient, refs=refs)
        with with_card(self._node, by if spoken else None):
            secrets = b"" if named or keep_nameless else b"".join(secrets_used(self._node, patient))
        rows = [(NAMES, secrets)] if secrets else []
        (receipt,) = await self._node.submit_drafts(
            [draft], local=lambda ids: [(key + ids[-1], value) for key, value in rows]
        )
        if not receipt.verdict.applied:
            raise _refusal(receipt)
        for link in (each.link for record, each in files if not named or record in named):
            with contextlib.suppress(*REQUEST_ERRORS):  # another's: closed, if not deleted
                await self._node.attachments.drop(link)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(WAIT_S):
                await self._done_here(receipt.id)
        await self.release_erased()
        return receipt

    def _check_signers(self, keys: list[bytes]) -> None:
        """Raise ``Denied`` if a person's request brings keys that are not two enrolled people's.

        The device itself could enrol any key, so its calls are only logged.
        """
        people = self._node.sessions._device_staff.people
        if way_in().checks_roles:
            people.must_be_different(keys)
        people.note_unknown(keys)

    async def release_erased(self) -> None:
        """Internal: write what is held back under an erased name, which destroys its key."""

        def is_due(entry: Entry) -> bool:
            name = entry.envelope.subject
            return bool(name) and is_erased(self._node.state(), name)

        await self._node.desk.held_back.release(is_due)

    async def _done_here(self, shred: bytes) -> None:
        """Wait until this node has answered for it."""
        while True:
            change_event = self._node.heard
            if self._node.key in receipts(self._node.state(), shred):
                return
            if not await self._node.news(change_event):
                return

    def _versions(self, patient: bytes, records: Iterable[bytes]) -> set[bytes]:
        """``records`` and whatever amends them, or is amended by them; refused ones, too.

        Of a correction of the patient's details, the earlier versions stay.
        """
        state, found = self._node.state(), set[bytes]()
        waiting = list(records)
        while waiting:
            name = waiting.pop()
            row, entry = record_row(state, name), self._node.find(name)
            subject, is_detail = row.subject if row else b"", self._node.people.is_about(entry)
            if is_detail and row is None:
                raise Invalid(
                    "the registration can be erased only by erasing the whole record", hint=WHICH
                )
            is_copy = entry is not None and getattr(self._node.body(entry), "COPIES", False)
            if row is None and entry is not None and (is_copy or entry.kind in WRITTEN):
                subject = entry.envelope.subject
            if subject != patient:
                raise Invalid("that record is not this patient's")
            if name not in found:
                found.add(name)
                waiting += first_writings(self._node, entry) if entry else []
                body = self._node.body(entry) if entry else None
                if isinstance(body, RecordAmend) and not is_detail:
                    waiting.append(body.supersedes)
                waiting += amendments(state, name)
        return found

    @reads_to("select")
    async def _keep_later_changes(
        self, patient: bytes, chosen: Container[bytes], named: Collection[bytes]
    ) -> None:
        """Write again what corrections changed that are erased only for repeating ``chosen`` ones.

        It comes first and changes nothing by itself, so a power cut or a refusal loses nothing.
        """
        node, people = self._node, self._node.people
        going = {e.id for e in map(node.find, named) if e and not e.is_blank and people.is_about(e)}
        if all(each in chosen for each in going):
            return
        history = people.versions(patient)
        if not going <= {each.id for each, _ in history}:
            raise Denied(
                "later corrections contain the same information, and this computer "
                "cannot read them all",
                hint=(
                    "open the patient's details first; or erase those corrections too, and lose "
                    "what they changed"
                ),
            )
        undone = [(replace(v, retracted=v.retracted or v.id in chosen), e) for v, e in history]
        staying = [(each, entry) for each, entry in history if each.id not in going]
        async with node.reader.reading(entry for _, entry in history):
            wanted, left = await people.as_written(undone), await people.as_written(staying)
        if wanted and left and canonical_json(wanted) != canonical_json(left):
            last = [each.id for each, _ in staying if not each.retracted][-1]
            verdict = (await node.patients.amend(last, wanted, reason="corrected")).verdict
            if not verdict.applied:
                raise Denied(say("refused: {0}", verdict.code), hint="nothing was erased")

    def known(self, patient: bytes = b"") -> list[Erasing]:
        """List erasures, of all patients or of one, newest first, with their confirmations."""
        state, found = self._node.state(), []
        members = list(MEMBER_TABLE.scan(state))
        holds_whole_logs = cache(self._node.desk.scope.holds_whole_logs)
        for shred, row in shreds(state, patient).items():
            entry = self._node.find(shred)
            if entry is None or entry.kind != SHRED_PURPOSE:
                continue
            answered, desk = receipts(state, shred), self._node.desk
            # Receipts go to whoever erased, so a village with a copy hears only its own devices.
            received = desk.scope.own_place if shred in desk.logs.copies else None
            patient = entry.envelope.subject
            # A link brings her registration to the readers of the other one.
            linked = (end for e in links_of(state, patient) for end in (e.row.one, e.row.other))
            spared = desk.scope.without_entries_of({patient, *linked})
            replicas = tuple(
                Replica(
                    device=device,
                    name=who.name,
                    place=who.place,
                    revoked=who.revoked,
                    receipt=answered.get(device),
                )
                for device, who in members
                if device in answered
                or (
                    received in (None, who.place)
                    and (who.place not in spared or holds_whole_logs(device))
                )
            )
            found.append(
                Erasing(
                    shred=shred,
                    patient=patient,
                    row=row,
                    replicas=replicas,
                    others_unknown=bool(self._node.desk.scope.held),
                )
            )
        return sorted(found, key=lambda erasing: (-erasing.row.at, erasing.shred))

    def heard(self, entries: Sequence[Entry]) -> None:
        """Drop the cached keys of patients whom newly stored transactions erase."""
        for look in self._node.opener.at_storing:
            look()
        for note in self._node.opener.at_new_entries:
            note(entries)
        for entry in entries:
            if entry.kind == SHRED_PURPOSE:
                self._node.opener.forget(entry.envelope.subject)
                for drop in self.at_erasure:
                    drop()


def _row(erasing: Erasing) -> ErasureRow:
    row = erasing.row
    return ErasureRow(
        erasure=erasing.shred,
        patient=erasing.patient,
        time=moment_text(row.at),
        reason=row.reason,
        records=row.records or None,
        people=row.people,
        by_patient=not row.people,
        answered=tuple(_replica(each) for each in erasing.replicas if each.receipt is not None),
        waiting=tuple(map(_replica, erasing.waiting)),
        others_unknown=erasing.others_unknown,
    )


def _replica(replica: Replica) -> ReplicaRow:
    receipt = replica.receipt
    return ReplicaRow(
        device=replica.device,
        name=replica.name,
        place=replica.place,
        revoked=replica.revoked,
        time=moment_text(receipt.at) if receipt else None,
        erased=receipt.erased if receipt else None,
        left=receipt.left if receipt else None,
    )
