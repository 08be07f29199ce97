"""What a case file proves, to an expert with public keys and nothing else.

Theory of operation. Nothing in the file is taken on trust:

1. the ledgers are followed from their founders' signatures through every change of members; each
   block is certified by the seats of its epoch, and each entry stands in its block by a path;
2. each entry is signed by its device, whose credentials lead to the manifest;
3. nothing was left out. Entries about an operation are numbered by each device, without a gap; the
   case's opening states the last numbers, the records and the qualifications that belong to it.
   Between a device's first and last entry each place of its log is shown: in full, or as an id
   where it is about something else; ``prev`` ties each entry to the one before it;
4. people's words are checked, and the qualifications are executed again in the order of the
   ledger: what it called applied must come out so.

One thing that does not hold refuses the whole file. What holds and is odd (late, missing, in the
wrong order, unqualified) is told. Byte-exact: ``spec/case.md``.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping, Sequence
from typing import Any, Final

from p2pmed.errors import CredentialError
from p2pmed.identity.credentials import Credential
from p2pmed.identity.retired_roots import unwrap
from p2pmed.identity.roots import SignedRootStatement
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Registry
from p2pmed.ledger.genesis import ledger_id
from p2pmed.ledger.light import LightBlock, check_placed
from p2pmed.ledger.state import APPLIED, BlockContext, EmptyState, Layer, VerdictStatus
from p2pmed.ledger.transaction import Entry, LogKey, open_entry
from p2pmed.medical.care.surgery import (
    SCOPE_OF_ROLE,
    SURGERY_BODIES,
    OperationFindings,
    SurgeryChecklist,
    SurgeryClose,
    TeamRole,
    Written,
    assess,
    missing_steps,
    number_of,
    outcome_of,
    sequels_of,
    signers_fault,
)
from p2pmed.medical.care.surgery import rules as surgery
from p2pmed.medical.oversight.cases import rules as cases
from p2pmed.medical.oversight.cases.file import (
    CASE_BYTES_MAX,
    CaseEntry,
    CaseFile,
    CaseLedger,
    decode_case,
)
from p2pmed.medical.oversight.cases.rules import CaseOpen
from p2pmed.medical.record import disputes, records
from p2pmed.medical.record.referrals import ResultReturn
from p2pmed.medical.record.sealed_body import SealedContent, commitment
from p2pmed.medical.transaction_types import medical_registry
from p2pmed.mesh import qualifications
from p2pmed.mesh.ground import Ground
from p2pmed.mesh.membership import member_of
from p2pmed.mesh.qualifications import qualification_fault
from p2pmed.quorum.certificate import VerifySignature
from p2pmed.values import Redacted, Value, replace
from p2pmed.wire import cose
from p2pmed.wire.codec import Wire

__all__ = ["CheckedCase", "Line", "Signer", "check_case", "judge"]

# --- people in a case file: their words checked, their qualifications executed again ----------
# Rule of this file: the ledger's own rules judge, on what the file shows, at the times of the
# blocks. An entry that the ledger called applied must come out so: if it does not, a qualification
# was left out, or the ledger lied, and the file is refused. What no ledger has ordered is judged at
# the time its device gave. Implements `spec/case.md`, section 5.

_QUALIFICATIONS = Registry(qualifications.REPLAYED)


class Signer(Value, kw_only=True):
    """One person behind an entry."""

    person: bytes
    role: str
    """For what; empty for the acting person whom the device names."""
    proven: bool
    """Signed by the person's own key; else the device says so."""
    unfit: str
    """Why not qualified, by the name of the ``Rejection``; empty: qualified, or no register."""
    is_checked: bool = False
    """Whether its ledger had a register of qualifications by then, to check the person against."""


class Line(Redacted, kw_only=True):
    """One entry of a case, proven."""

    entry: Entry
    body: Wire
    author: Credential
    ledger: bytes = b""
    """Empty: no ledger in the file has ordered it."""
    ledger_name: str = ""
    height: int = 0
    index: int = 0
    """Place in the block."""
    time_ms: int = 0
    """Block time."""
    verdict: str = ""
    valid_then: bool | None = None
    """Whether block time lies in the validity of the device's credential."""
    signers: tuple[Signer, ...] = ()
    is_copy: bool = False
    """Whether it was written for another ledger, of whose verdict the file says nothing."""

    @property
    def status(self) -> VerdictStatus:
        """Whether the ledger applied or rejected the transaction; "applied" if it has no verdict.

        It has none if no ledger has ordered it.
        """
        return (
            VerdictStatus.ELSEWHERE if self.is_copy else VerdictStatus.of(self.verdict or APPLIED)
        )


def judge(lines: Sequence[Line], network: bytes) -> list[Line]:
    """The lines in the order given, with the people behind each.

    Raises ``CredentialError`` if a word does not hold or is missing in an entry that was called
    applied, or an applied entry's signer comes out unqualified.
    """
    views: dict[bytes, Layer] = {}
    judged: dict[bytes, Line] = {}
    for line in sorted(lines, key=_order):
        view = views.setdefault(line.ledger, Layer(EmptyState()))
        kind = _QUALIFICATIONS.find(line.entry.kind, line.entry.envelope.kind_version)
        if kind is not None:
            if line.verdict == APPLIED:
                act = _transaction_context(line, network)
                if kind.check(act, view) is not None:
                    raise CredentialError("a qualification that does not follow from the others")
                kind.apply(act, view)
            judged[line.entry.id] = line
        else:
            judged[line.entry.id] = replace(line, signers=_signers(line, view, network))
    return [judged[line.entry.id] for line in lines]


def _order(line: Line) -> tuple[bool, bytes, int, int, int, bytes]:
    """By ledger and place in it; what is not ordered comes last, by its clock."""
    return (
        not line.ledger,
        line.ledger,
        line.height,
        line.index,
        line.entry.envelope.hlc,
        line.entry.id,
    )


def _transaction_context(line: Line, network: bytes) -> Act[Any]:
    context = BlockContext(
        network=network,
        ledger=line.ledger,
        height=line.height,
        time_ms=line.time_ms,
        provisional=not line.ledger,
    )
    return Act(body=line.body, entry=line.entry, member=member_of(line.author), context=context)


def _signers(line: Line, view: Layer, network: bytes) -> tuple[Signer, ...]:
    body, found = line.body, []
    time_ms = line.time_ms if line.ledger else line.entry.envelope.wall
    place = line.author.place
    if isinstance(body, SurgeryChecklist | SurgeryClose):
        fault = signers_fault(body, network)
        if fault is not None and line.status is VerdictStatus.APPLIED:
            raise CredentialError("a person's signature that does not hold, or was given twice")
        if missing_steps(body) is not None and line.status is VerdictStatus.APPLIED:
            raise CredentialError("a checklist or close without an answer or signer that it needs")
        for signed in body.signers:
            unfit = qualification_fault(
                view, signed.word.signer, SCOPE_OF_ROLE[signed.role], time_ms, place=place
            )
            if unfit is not None and line.verdict == APPLIED:
                raise CredentialError(
                    "somebody signed whom the file does not show to be qualified, and the mesh "
                    "found qualified: a qualification was left out"
                )
            found.append(_signer(signed.word.signer, signed.role, unfit, proven=fault is None))
    actor, scope = line.entry.envelope.actor, medical_registry().scopes.get(line.entry.kind)
    if actor and scope is not None:
        unfit = qualification_fault(view, actor, scope, time_ms, place=place)
        found.append(_signer(actor, None, unfit, proven=False))
    return tuple(replace(each, is_checked=qualifications.is_registered(view)) for each in found)


def _signer(
    person: bytes, role: TeamRole | None, unfit: Rejection | None, *, proven: bool
) -> Signer:
    return Signer(
        person=person,
        role=role.name.lower() if role is not None else "",
        proven=proven,
        unfit="" if unfit is None else unfit.value,
    )


# --- check ------------------------------------------------------------------------------------

REGISTRY: Final = Registry(
    [
        *(*records.KINDS, *qualifications.KINDS, *surgery.KINDS, *cases.KINDS, *disputes.KINDS),
        *(each for each in medical_registry() if each.body is ResultReturn),
    ],
)
"""Every kind that a case file may hold."""
QUALIFICATION_BODIES: Final = (
    qualifications.QualificationIssue,
    qualifications.QualificationSuspend,
    qualifications.QualificationRevoke,
    qualifications.QualificationNotice,
)


class CheckedCase(Redacted, kw_only=True):
    """What was proven, and what is odd."""

    network: bytes
    network_name: str
    pinned: bool
    """Whether the caller knew the network's id from elsewhere."""
    case: Line
    reason: str
    reviewers: tuple[bytes, ...]
    surgery: bytes
    lines: tuple[Line, ...]
    """Every entry, by hybrid clock."""
    told: OperationFindings | None
    """Of the operation; ``None`` if the case is about records only."""
    skipped: int
    """Entries of the operation's devices, in between, that are about something else."""
    retired: tuple[bytes, ...]
    """Root keys that were judged to no longer count."""
    limits: tuple[str, ...]
    """Sentences: what nobody should read into it."""
    contents: Mapping[bytes, bytes]
    """What the file shows in clear, by the transaction that commits to it."""
    outcome: str = ""
    """The outcome with which the operation was closed."""
    sequels: frozenset[bytes] = frozenset()
    """The ids of its later versions, withdrawals, disputes and implants."""


def check_case(
    raw: bytes,
    *,
    network: bytes | None = None,
    retired: Sequence[SignedRootStatement] = (),
    verify: VerifySignature = cose.verify,
) -> CheckedCase:
    """What the opened file ``raw`` proves; ``network`` is the id known from elsewhere, and
    ``retired`` are the retirements of root keys that are.

    Raises ``DecodeError`` or ``CredentialError`` with one sentence if any part does not hold.
    """
    reported_roots, content = unwrap(raw, limit=CASE_BYTES_MAX)
    file = decode_case(content)
    ground = Ground(
        file.manifest, network=network, told=reported_roots, known=retired, verify=verify
    )
    lines = _Desk(file, ground).lines()
    if file.case >= len(lines):
        raise CredentialError("the file names no opening of a case")
    case = lines[file.case]
    if not isinstance(case.body, CaseOpen):
        raise CredentialError("what should be the opening of the case is none")
    contents = {lines[each.entry].entry.id: each.resource for each in file.opened}
    sequels = _sequels(lines, case.body, contents)
    _check_scope(lines, case, case.body, sequels)
    _check_complete(lines, case.body)
    skipped, has_all_logs = _check_logs(file, lines, case.body)
    own = b"", case.entry.envelope.ledger
    lines = [
        replace(e, is_copy=not e.verdict and e.entry.envelope.ledger not in own) for e in lines
    ]
    judged = _without_verdict_on(judge(lines, ground.network), sequels - {*case.body.records})
    steps = [
        Written(entry=line.entry, body=line.body, status=_status_by_file(line, ground.network))
        for line in judged
        if isinstance(line.body, SURGERY_BODIES)
    ]
    reported = assess(steps) if case.body.surgery else None
    return CheckedCase(
        network=ground.network,
        network_name=ground.manifest.name,
        pinned=network is not None,
        case=judged[file.case],
        reason=case.body.reason,
        reviewers=case.body.reviewers,
        surgery=case.body.surgery,
        lines=tuple(judged),
        told=reported,
        skipped=skipped,
        retired=ground.roots.retired,
        limits=_limits(judged, ground, pinned=network is not None, has_all_logs=has_all_logs),
        contents=contents,
        outcome=outcome_of(steps),
        sequels=sequels,
    )


def _sequels(
    lines: Sequence[Line], case: CaseOpen, contents: Mapping[bytes, bytes]
) -> frozenset[bytes]:
    entries = ((each.entry, each.body) for each in lines)
    return frozenset(sequels_of(case.surgery, entries, contents) if case.surgery else ())


def _without_verdict_on(lines: Iterable[Line], sequels: Container[bytes]) -> list[Line]:
    """The file lacks the qualifications of those who wrote sequels, so it calls none unfit."""
    return [
        replace(line, signers=tuple(replace(e, unfit="", is_checked=False) for e in line.signers))
        if line.entry.id in sequels
        else line
        for line in lines
    ]


def _status_by_file(line: Line, network: bytes) -> VerdictStatus:
    """A line's status, counting it as refused if the file shows a false or missing signature."""
    body = line.body
    if line.status is VerdictStatus.ELSEWHERE and isinstance(body, SurgeryChecklist | SurgeryClose):
        return (
            VerdictStatus.REFUSED
            if missing_steps(body) or signers_fault(body, network)
            else line.status
        )
    return line.status


class _Desk:
    """Checks ledgers, signatures and places; what it gives out is proven."""

    def __init__(self, file: CaseFile, ground: Ground) -> None:
        self._file = file
        self._ground = ground
        self._chains: dict[int, Credential] = {}

    def lines(self) -> list[Line]:
        """Every entry, checked. Raises ``CredentialError`` or ``DecodeError``."""
        file = self._file
        if list(file.chains) != sorted(file.chains) or len(set(file.chains)) < len(file.chains):
            raise CredentialError("credentials that do not stand in their order")
        blocks = [self._follow(ledger) for ledger in file.ledgers]
        lines = [self._line(each, blocks) for each in file.entries]
        ranks = [(line.entry.envelope.hlc, line.entry.id) for line in lines]
        if any(ranks[i] >= ranks[i + 1] for i in range(len(ranks) - 1)):
            raise CredentialError("entries that do not stand in their order")
        self._refuse_unused(blocks)
        self._check_opened(lines)
        return lines

    def _refuse_unused(self, blocks: Sequence[Sequence[LightBlock]]) -> None:
        places = [each.place for each in self._file.entries if each.place is not None]
        named = {(place.ledger, place.block) for place in places}
        there = {(i, j) for i, ledger in enumerate(blocks) for j in range(len(ledger))}
        if named != there or {each.chain for each in self._file.entries} != set(
            range(len(self._file.chains))
        ):
            raise CredentialError("a block or credentials that belong to nothing in the file")

    def _follow(self, ledger: CaseLedger) -> Sequence[LightBlock]:
        """The ledger's blocks, each certified by the epoch that the handovers lead to."""
        chain = self._ground.follow(ledger.founding)
        waiting = list(ledger.handovers)
        heights = [block.header.height for block in ledger.blocks]
        if any(heights[i] >= heights[i + 1] for i in range(len(heights) - 1)):
            raise CredentialError("blocks that do not stand in their order")
        for block in ledger.blocks:
            while waiting and chain.epoch.number < block.header.epoch:
                chain.hand_over(waiting.pop(0))
            chain.check(block)
        if waiting:
            raise CredentialError("a handover that no block of the case needs")
        return ledger.blocks

    def _line(self, each: CaseEntry, blocks: Sequence[Sequence[LightBlock]]) -> Line:
        entry = open_entry(each.raw, network=self._ground.network)
        if not self._ground.verify(entry.author, entry.signature, entry.to_be_signed):
            raise CredentialError("an entry that its author did not sign")
        author = self._credential(each.chain)
        if author.subject != entry.author:
            raise CredentialError("credentials that speak of another device than signed")
        body = REGISTRY.body(entry)
        if body is None:
            raise CredentialError("an entry that belongs to no case")
        place = each.place
        if place is None:
            return Line(entry=entry, body=body, author=author)
        if place.ledger >= len(blocks) or place.block >= len(blocks[place.ledger]):
            raise CredentialError("an entry in a block that is not in the file")
        block = blocks[place.ledger][place.block]
        check_placed(place.placed, entry.id, block.summary)
        founding = self._file.ledgers[place.ledger].founding
        return Line(
            entry=entry,
            body=body,
            author=author,
            ledger=ledger_id(founding.genesis),
            ledger_name=founding.genesis.name,
            height=block.header.height,
            index=place.placed.index,
            time_ms=block.summary.time,
            verdict=place.placed.code,
            valid_then=author.not_before <= block.summary.time < author.not_after,
        )

    def _check_opened(self, lines: Sequence[Line]) -> None:
        """What is shown in clear is what its entry commits to."""
        shown = [each.entry for each in self._file.opened]
        if any(shown[i] >= shown[i + 1] for i in range(len(shown) - 1)):
            raise CredentialError("contents that do not stand in their order")
        for each in self._file.opened:
            sealed = _sealed(lines[each.entry].body) if each.entry < len(lines) else None
            if sealed is None:
                raise CredentialError("content beside an entry that commits to none")
            if commitment(each.salt, each.resource) != sealed.commitment:
                raise CredentialError("content that is not what its entry commits to")

    def _credential(self, index: int) -> Credential:
        if index >= len(self._file.chains):
            raise CredentialError("an entry without credentials")
        if index not in self._chains:
            self._chains[index] = self._ground.author(self._file.chains[index])
        return self._chains[index]


def _sealed(body: Wire) -> SealedContent | None:
    found = getattr(body, "sealed", None)
    return found if isinstance(found, SealedContent) else None


def _of_surgery(line: Line, name: bytes) -> bool:
    """Whether an entry is about the operation ``name``."""
    if isinstance(line.body, surgery.SurgeryPlan):
        return line.entry.id == name
    return isinstance(line.body, SURGERY_BODIES) and getattr(line.body, "surgery", b"") == name


def _check_scope(
    lines: Sequence[Line], case: Line, body: CaseOpen, sequels: frozenset[bytes]
) -> None:
    """Everything in the file belongs to the case, and to its patient."""
    parts = {
        name
        for line in lines
        if (sealed := _sealed(line.body)) is not None
        for name in sealed.parts
    }
    named = {*body.records, *body.qualifications, *sequels}
    for line in lines:
        entry = line.entry
        belongs = (
            line is case
            or (body.surgery and _of_surgery(line, body.surgery))
            or entry.id in named
            or (isinstance(line.body, records.Part) and entry.id in parts)
        )
        if not belongs:
            raise CredentialError("an entry that does not belong to the case")
        of_patient = entry.envelope.subject == case.entry.envelope.subject
        if not of_patient and not isinstance(line.body, QUALIFICATION_BODIES):
            raise CredentialError("an entry about another patient")


def _check_complete(lines: Sequence[Line], body: CaseOpen) -> None:
    """Nothing that the opening, a close or the numbers speak of is missing."""
    here = {line.entry.id for line in lines}
    needed: list[bytes] = [*body.records, *body.qualifications]
    for line in lines:
        sealed = _sealed(line.body)
        needed += sealed.parts if sealed is not None else ()
    if any(name not in here for name in needed):
        raise CredentialError("something that belongs to the case was left out of the file")
    if not body.surgery:
        return
    numbers: dict[bytes, list[int]] = {}
    stated: list[tuple[bytes, int]] = list(body.counts)
    for line in lines:
        if _of_surgery(line, body.surgery):
            numbers.setdefault(line.entry.author, []).append(number_of(line.body))
        if isinstance(line.body, surgery.SurgeryClose):
            stated += line.body.counts
    for device in sorted(numbers):
        found = sorted(set(numbers[device]))
        if found != list(range(1, len(found) + 1)):
            raise CredentialError("an entry of the operation was left out: its number is missing")
    for device, number in stated:
        if max(numbers.get(device, [0])) < number:
            raise CredentialError("an entry of the operation was left out at the end")


def _check_logs(file: CaseFile, lines: Sequence[Line], body: CaseOpen) -> tuple[int, bool]:
    """Check that each log is shown between its first and last entry about the operation.

    Returns how many entries are given as ids only, and whether all devices' logs are shown.
    """
    author_logs: dict[LogKey, dict[int, Entry]] = {}
    bounds: dict[LogKey, list[int]] = {}
    for line in lines:
        entry = line.entry
        if entry.seq in author_logs.setdefault(entry.log_key, {}):
            raise CredentialError("two entries at one place of a log: it was forked")
        author_logs[entry.log_key][entry.seq] = entry
        if body.surgery and _of_surgery(line, body.surgery):
            bounds.setdefault(entry.log_key, []).append(entry.seq)
    logs = {LogKey(log.author, log.incarnation): log.skipped for log in file.logs}
    names = [LogKey(log.author, log.incarnation) for log in file.logs]
    excused = _of_others(bounds, lines[file.case].entry.author) - {*names}
    if names != sorted(bounds.keys() - excused):
        raise CredentialError("logs that are not those of the operation's devices, in their order")
    for log_key in names:
        seqs = [seq for seq, _ in logs[log_key]]
        if seqs != sorted(set(seqs)):
            raise CredentialError("skipped entries that do not stand in their order")
        _check_log(
            author_logs[log_key], dict(logs[log_key]), min(bounds[log_key]), max(bounds[log_key])
        )
    return sum(len(log.skipped) for log in file.logs), not excused


def _of_others(author_logs: Iterable[LogKey], author: bytes) -> set[LogKey]:
    """The logs that a file may leave out: its author may hold only single entries of them."""
    return {each for each in author_logs if each.author != author}


def _check_log(shown: dict[int, Entry], skipped: dict[int, bytes], first: int, last: int) -> None:
    inside = {seq: entry for seq, entry in shown.items() if first <= seq <= last}
    if sorted([*inside, *skipped]) != list(range(first, last + 1)):
        raise CredentialError("places of a device's log that the file does not show")
    for seq, entry in inside.items():
        if seq == first:
            continue
        before = inside[seq - 1].id if seq - 1 in inside else skipped[seq - 1]
        if entry.envelope.prev != before:
            raise CredentialError("a device's log whose entries do not hang together")


def _limits(
    lines: Sequence[Line], ground: Ground, *, pinned: bool, has_all_logs: bool
) -> tuple[str, ...]:
    """What is not proven, in sentences, the weightiest first."""
    reported = [
        "that what was recorded is true: a signature says who wrote it, not that it happened",
        "that the named devices and people's keys were in their owners' hands",
        "what nobody recorded, or came after the numbers that the opening and the close state",
        "that there is no further version, withdrawal, dispute or implant: nothing numbers them",
        "what the entries say that are given as ids only: ask for them by their place in the log",
        "that a suspension unknown where the case was opened did not exist",
        ground.limit(),
    ]
    if any(line.status is VerdictStatus.ELSEWHERE for line in lines):
        reported.insert(
            0, "that the entries which another mesh decides count: ask for its case file"
        )
    if not has_all_logs:
        reported.insert(
            0, "what other devices wrote between their entries: ask for their case file"
        )
    if not pinned:
        reported.insert(0, "that this is your network: compare its id with one you trust")
    if any(not line.verdict for line in lines):
        reported.append("when the entries without a block were written: their clocks alone say so")
    return tuple(reported)
