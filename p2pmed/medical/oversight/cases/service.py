"""Opening a case for review, and handing it over as one sealed file. ``node.cases``.

Rule of this file: what is handed out was checked as its reader will check it. The file is made from
what this node keeps; a piece that is not here is named, never left out in silence. Implements
``spec/case.md``.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import REQUEST_ERRORS, DecodeError, Invalid, NotFound
from p2pmed.functions.argument_types import Patient
from p2pmed.functions.arguments import Arguments
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES
from p2pmed.functions.typed_lookups import find_by_digits, find_by_id_prefix
from p2pmed.functions.wide_parameters import IdOrHex, OneOrMore
from p2pmed.identity.retired_roots import wrap
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.genesis import FoundingProof
from p2pmed.ledger.light import Handover, LightBlock
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.medical.care.surgery import (
    SURGERY_BODIES,
    OperationId,
    SurgeryChecklist,
    SurgeryClose,
    number_of,
)
from p2pmed.medical.oversight.cases.answers import WrittenCase
from p2pmed.medical.oversight.cases.check import check_case
from p2pmed.medical.oversight.cases.file import (
    CaseEntry,
    CaseFile,
    CaseLedger,
    CaseLog,
    CaseOpened,
    CasePlace,
    seal_case,
)
from p2pmed.medical.oversight.cases.formatters import exported
from p2pmed.medical.oversight.cases.proof import Ordered
from p2pmed.medical.oversight.cases.rules import CASES, REVIEWERS_MAX, CaseOpen
from p2pmed.medical.record.public_reasons import CareReason
from p2pmed.medical.record.records import record_row
from p2pmed.medical.record.sealed_body import OpenedBody, SealedContent
from p2pmed.mesh.qualifications import (
    QualificationIssue,
    QualificationNotice,
    QualificationRevoke,
    QualificationSuspend,
    first_issued,
    is_for_arbiter,
)
from p2pmed.storage.named_files import local_path
from p2pmed.storage.new_file import write_new_file
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.oversight.cases.context import CasesContext

QUALIFYING: Final = ("qual.issue", "qual.suspend", "qual.revoke", "qual.notice")
ENTRIES_A_SLICE: Final = 256
RECORDS_MAX: Final = 48


_case = find_by_digits(CASES, "case", "give the number that `case open` told")


def _reviewer(desk: Desk, text: str) -> bytes:
    return Arguments({"reviewers": text}).key("reviewers")


class Cases:
    """``node.cases``: hand a patient's case to reviewers as one encrypted file."""

    def __init__(self, node: CasesContext) -> None:
        self._node = node

    # --- opening ------------------------------------------------------------------------------

    @act(
        ADMIN_ROLES,
        name="open",
        example="--surgery 77c0 --reviewer 5d1e... --reason complication",
        wrote="case",
        reads_to="decide",
    )
    async def open_about(
        self,
        *,
        surgery: Annotated[
            OperationId, Says(help="the first digits of the operation's number")
        ] = b"",
        patient: Annotated[Patient, Says(help="whose records, by the first digits")] = b"",
        records: Annotated[OneOrMore[str], Says(help="a record", items=RECORDS_MAX)] = (),
        reviewers: Annotated[
            OneOrMore[bytes],
            Says(help="a reviewer’s public key", items=REVIEWERS_MAX, find=_reviewer),
        ] = (),
        reason: CareReason,
    ) -> Receipt:
        """Open a review of an operation, or of records.

        ``records`` are named by the first digits of their numbers, among those of ``patient``.
        """
        if records and not patient:
            raise Invalid("patient is needed", hint="whose records are they?")
        here = {entry.id for entry in self._node.patients.about(patient)} if records else ()
        named = [
            find_by_id_prefix(here, each, "record", "see `p2pmed patient timeline`")
            for each in records
        ]
        return await self.open(reviewers=reviewers, reason=reason, surgery=surgery, records=named)

    async def open(
        self,
        *,
        reviewers: Iterable[bytes],
        reason: str,
        surgery: bytes = b"",
        records: Iterable[bytes] = (),
        actor: bytes = b"",
    ) -> Receipt:
        """Open a case about an operation, or about ``records``, for ``reviewers`` (X25519 keys).

        The receipt's id is the case. Raises ``NotFound`` if it is about nothing, or
        about what is not known here.
        """
        await self._node.catch_up()
        named = tuple(dict.fromkeys(records))
        patient = self._patient(surgery, named)
        entries = self._node.surgery.entries(surgery) if surgery else []
        counts: dict[bytes, int] = {}
        for entry, body in entries:
            counts[entry.author] = max(counts.get(entry.author, 0), number_of(body))
        people = _people(entries, [self._entry(name) for name in named])
        body = CaseOpen(
            reviewers=tuple(dict.fromkeys(reviewers)),
            reason=reason,
            surgery=surgery,
            records=named,
            counts=tuple(sorted(counts.items())),
            qualifications=tuple(sorted(each.id for each in await self._qualifying(people))),
        )
        refs = self._node.consent.refs(patient, surgery, *named)
        draft = Draft(body=body, subject=patient, refs=refs, actor=actor)
        return (await self._node.submit_drafts([draft]))[-1]

    def _patient(self, surgery: bytes, records: Sequence[bytes]) -> bytes:
        if surgery:
            entry = self._entry(surgery)
            return entry.envelope.subject
        row = record_row(self._node.state(), records[0]) if records else None
        if row is None:
            raise (NotFound if bool(records) else Invalid)(
                "a case is about an operation, or about records known here"
            )
        return row.subject

    def _entry(self, name: bytes) -> Entry:
        entry = self._node.find(name)
        if entry is None:
            raise NotFound("something that the case is about is not here")
        return entry

    async def _qualifying(self, people: frozenset[bytes]) -> list[Entry]:
        """Every transaction here that gives or takes the qualifications of ``people``, and the
        first of the register: without it nobody could tell that they lacked one.
        """
        logs = self._node.desk.logs
        began = self._node.find(first_issued(self._node.state()))
        issued, changes = [began] if began else [], []
        for log_key, next_seq in logs.readable_ends():
            for number, entry in enumerate(logs.entries(log_key, 0, next_seq)):
                if number % ENTRIES_A_SLICE == 0:
                    await yield_to_loop()
                if entry.kind not in QUALIFYING:
                    continue
                body = self._node.body(entry)
                if _qualifies_for_care(body, people):
                    issued += [entry] if entry != began else []
                elif isinstance(
                    body, QualificationSuspend | QualificationRevoke | QualificationNotice
                ):
                    changes.append((entry, body.qualification))
        named = {entry.id for entry in issued}
        return [*issued, *(entry for entry, of in changes if of in named)]

    # --- handing over -------------------------------------------------------------------------

    async def export(self, case: bytes, *, reveal: bool = False) -> bytes:
        """Export a review case as one file, encrypted for its reviewers.

        ``reveal`` adds the contents that this device may open, with the usual audit entry. Raises
        ``NotFound`` if the case is unknown or a part of it has not arrived;
        ``CredentialError`` if its parts fail verification.
        """
        return (await self._sealed_file(case, reveal))[0]

    async def _sealed_file(self, case: bytes, reveal: bool) -> tuple[bytes, bool]:
        """The file, and whether it has any entry's contents."""
        entry = self._entry(case)
        body = self._node.body(entry)
        if not isinstance(body, CaseOpen):
            raise Invalid("that transaction opens no case")
        raw = await self._file(entry, body, reveal)
        checked = await asyncio.to_thread(check_case, raw, network=self._node.network)
        sealed = seal_case(
            raw,
            network=self._node.network,
            case=case,
            reviewers=body.reviewers,
            entropy=self._node.desk.entropy,
        )
        return sealed, bool(checked.contents)

    @act(ADMIN_ROLES, name="export", example="77c0 surgery.case", words=exported, reads_to="show")
    async def write(
        self,
        case: Annotated[IdOrHex, Says(help="its reference number", find=_case)],
        file: Annotated[Path, Says(help="the name of the new file", form="new", find=local_path)],
        *,
        reveal: Annotated[
            bool, Says(name="open", help="with the contents this device opens")
        ] = False,
        force: Annotated[bool, Says(help="replace the file if it already exists")] = False,
    ) -> WrittenCase:
        """Export the case's file, encrypted for its reviewers.

        Raises as ``export``, and ``Invalid`` for a file that is there.
        """
        raw, has_contents = await self._sealed_file(case, reveal)
        await asyncio.to_thread(write_new_file, file, raw, force=force)
        network = self._node.network.hex()
        return WrittenCase(
            file=str(file), bytes=len(raw), network=network, with_contents=has_contents
        )

    async def _file(self, case: Entry, body: CaseOpen, reveal: bool) -> bytes:
        about = self._node.surgery.entries(body.surgery) if body.surgery else []
        found = {entry.id: entry for entry, _ in about}
        found[case.id] = case
        for name in (*body.records, *body.qualifications):
            found[name] = self._entry(name)
        sequels = (
            await self._node.surgery.sequels(body.surgery, with_contents=reveal)
            if body.surgery
            else []
        )
        found |= {each.entry.id: each.entry for each in sequels}
        for name in [part for entry in found.values() for part in self._parts(entry)]:
            found[name] = self._entry(name)
        entries = sorted(found.values(), key=lambda each: (each.envelope.hlc, each.id))
        packing = _Packing(self._node)
        packed = packing.pack(entries)
        opened = (
            await self._opened(entries, {e.entry.id: e.opened for e in sequels}) if reveal else ()
        )
        raw = codec.encode(
            CaseFile(
                format="p2pmed/1 case",
                manifest=self._node.desk.manifest,
                case=entries.index(case),
                ledgers=packing.ledgers(),
                chains=packing.chains,
                entries=packed,
                logs=self._logs([entry for entry, _ in about], found),
                opened=opened,
            )
        )
        return wrap(raw, await self._node.desk.retirements())

    def _parts(self, entry: Entry) -> tuple[bytes, ...]:
        sealed = getattr(self._node.body(entry), "sealed", None)
        return sealed.parts if isinstance(sealed, SealedContent) else ()

    def _logs(self, about: Sequence[Entry], shown: dict[bytes, Entry]) -> tuple[CaseLog, ...]:
        """Between each device's first and last entry of the operation: ids of what is not shown."""
        bounds: dict[LogKey, list[int]] = {}
        logs = self._node.desk.logs
        in_part = {entry.log_key for entry in about if logs.place(entry.id) is None}
        for entry in (each for each in about if each.log_key not in in_part):
            bounds.setdefault(entry.log_key, []).append(entry.seq)
        return tuple(
            CaseLog(
                author=log_key.author,
                incarnation=log_key.incarnation,
                skipped=tuple(
                    (seq, name)
                    for seq in range(min(bounds[log_key]), max(bounds[log_key]) + 1)
                    if (name := logs.id_at(log_key, seq)) and name not in shown  # deleted ones, too
                ),
            )
            for log_key in sorted(bounds)
        )

    async def _opened(
        self, entries: Sequence[Entry], sequels: Mapping[bytes, OpenedBody | None]
    ) -> tuple[CaseOpened, ...]:
        found = []
        for index, entry in enumerate(entries):
            try:
                opened = sequels[entry.id] if entry.id in sequels else await self._read(entry)
            except (*REQUEST_ERRORS, DecodeError):
                continue  # what cannot be opened here stays sealed, and the file says so
            if opened is not None:
                found.append(CaseOpened(entry=index, salt=opened.salt, resource=opened.resource))
        return tuple(found)

    async def _read(self, entry: Entry) -> OpenedBody | None:
        if isinstance(self._node.body(entry), SURGERY_BODIES):
            return await self._node.surgery.read(entry)
        async with self._node.reader.reading([entry]):
            return await self._node.reader.must_open(entry)


class _Packing:
    """Entries with shared credentials, blocks and handovers: each once."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self._prover = node.desk.prover()
        self._founding: FoundingProof | None = None
        self._handovers: tuple[Handover, ...] = ()
        self._blocks: dict[int, LightBlock] = {}
        self.chains: tuple[tuple[bytes, ...], ...] = ()

    def pack(self, entries: Sequence[Entry]) -> tuple[CaseEntry, ...]:
        """Each entry, with the numbers of its credentials and of its block."""
        ordered = {entry.id: self._ordered(entry) for entry in entries}
        credentials = {entry.id: self._chain(entry, ordered[entry.id]) for entry in entries}
        self.chains = tuple(sorted(set(credentials.values())))
        heights = sorted(self._blocks)
        return tuple(
            CaseEntry(
                raw=entry.blanked().raw,
                chain=self.chains.index(credentials[entry.id]),
                place=None
                if (found := ordered[entry.id]) is None
                else CasePlace(
                    ledger=0,
                    block=heights.index(found.block.header.height),
                    placed=found.placed,
                ),
            )
            for entry in entries
        )

    def ledgers(self) -> tuple[CaseLedger, ...]:
        """The home ledger, if it ordered any of the entries."""
        if self._founding is None:
            return ()
        blocks = tuple(self._blocks[height] for height in sorted(self._blocks))
        ledger = CaseLedger(founding=self._founding, handovers=self._handovers, blocks=blocks)
        return (ledger,)

    def _ordered(self, entry: Entry) -> Ordered | None:
        place = self._node.final_place(entry)
        if place is None or entry.id in self._node.desk.logs.copies:  # no block names a copy
            return None
        found = self._prover.ordered(place.ledger, place.height, entry)
        self._founding = found.founding
        self._blocks[place.height] = found.block
        if len(found.handovers) > len(self._handovers):
            self._handovers = found.handovers
        return found

    def _chain(self, entry: Entry, ordered: Ordered | None) -> tuple[bytes, ...]:
        if ordered is not None:
            return ordered.chain
        return self._prover.chain_of(entry)


def _people(entries: Sequence[tuple[Entry, Wire]], records: Sequence[Entry]) -> frozenset[bytes]:
    """Who signed or acted, people and devices."""
    found = set()
    for entry, body in entries:
        found |= {entry.author, entry.envelope.actor}
        if isinstance(body, SurgeryChecklist | SurgeryClose):
            found |= {signed.word.signer for signed in body.signers}
    for entry in records:
        found |= {entry.author, entry.envelope.actor}
    return frozenset(found - {b""})


def _qualifies_for_care(body: object, people: frozenset[bytes]) -> bool:
    """An arbiter's qualification stays out of a case file, where it would imply a register."""
    if not isinstance(body, QualificationIssue):
        return False
    return body.holder in people and not is_for_arbiter(body.scope)
