"""``node.trials``: for the sponsor, the ethics board, the holders of the escrow, and the sites."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeAlias

from p2pmed.errors import Conflict, Denied, Invalid, NotFound, Unavailable
from p2pmed.functions.argument_types import Day, DeviceKey, NamedFacility, Patient
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF, CARE, PRESCRIBER_ROLES
from p2pmed.functions.typed_lookups import (
    day_text,
    find_by_digits,
    find_by_id_prefix,
    own_place,
    validated_body,
)
from p2pmed.functions.wide_parameters import IdOrHex, OneOrMore
from p2pmed.kinds.registry import Member
from p2pmed.kinds.roles import OVERSEER_ROLES
from p2pmed.medical.care.forms import Filled, Questionnaire, checked_form
from p2pmed.medical.offices import holds_office, office_holder
from p2pmed.medical.public_health.trials import formatters, packets, rules, trial_answers
from p2pmed.medical.public_health.trials.answers import (
    SafetyReports,
    Trial,
    TrialChecked,
    TrialList,
    TrialParticipant,
    TrialParticipants,
    TrialProtocol,
    TrialRevealed,
)
from p2pmed.medical.public_health.trials.outline import outline
from p2pmed.medical.public_health.trials.packets import HOLDERS, THRESHOLD, Item, Packet
from p2pmed.medical.public_health.trials.rules import STEPS, TRIALS, TrialRow
from p2pmed.medical.public_health.trials.site import ConsentBy, SafetyGrade, TrialSite
from p2pmed.medical.public_health.trials.tally import ESCROW_DAYS, Board
from p2pmed.medical.record.envelope import Secret
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.mesh.successors import with_predecessors
from p2pmed.sentences import error_text, join_sentences, say
from p2pmed.storage.named_files import local_path
from p2pmed.storage.new_file import write_new_file
from p2pmed.wire.hashing import hash_bytes

if TYPE_CHECKING:
    from p2pmed.medical.public_health.trials.context import TrialsContext

PROMISED_YEARS_MAX: Final = 20
OPENED_AT_ONCE: Final = 500
STEP_BYTES: Final = 20
"""Sorting one step into its board is about as much work as reading so many bytes."""


_trial = find_by_digits(TRIALS, "trial", "see `p2pmed trials list`")


def _report(desk: Desk, text: str) -> bytes:
    known = (e.id for _, e in rules.STEPS.scan(desk.state()) if e.what == rules.What.SAFETY)
    return find_by_id_prefix(known, text, "report", "see `p2pmed trials reports`")


TrialId: TypeAlias = Annotated[IdOrHex, Says(help="its reference number", find=_trial)]
ReportId: TypeAlias = Annotated[IdOrHex, Says(help="its reference number", find=_report)]
Public: TypeAlias = Annotated[str, Says(limit=160, seen_by="members")]
Protocol: TypeAlias = Annotated[
    str, Says(help="with the main outcome and the plan of analysis", form="text", limit=30_000)
]
CaseForm: TypeAlias = Annotated[
    str, Says(help="a FHIR Questionnaire", form="text", limit=32_000, seen_by="members")
]
ConsentText: TypeAlias = Annotated[
    str, Says(help="what a participant agrees to", form="text", limit=16_000, seen_by="members")
]
Reason: TypeAlias = Annotated[str, Says(help="the sponsor reads it: write no name", limit=2_000)]


class Trials:
    """Clinical trials whose data are committed at once and revealed later."""

    def __init__(self, node: TrialsContext) -> None:
        self._node, self._desk = node, node.desk

    # --- for everybody ------------------------------------------------------------------------

    @act(ALL_STAFF, name="list", words=formatters.listed)
    async def all(self) -> TrialList:
        """List all trials that were ever registered."""
        return TrialList(trials=tuple([await self._shown(e) for e in await self.boards()]))

    @act(ALL_STAFF, example="3f2a", words=formatters.shown)
    async def show(self, trial: TrialId) -> Trial:
        """Show how many forms of a trial are due, committed, silent and withheld."""
        return await self._shown(await self.board(trial))

    @act(ALL_STAFF, example="results.json", words=formatters.checked, good="good")
    async def check(
        self, file: Annotated[str, Says(help="what the sponsor revealed", form="path")]
    ) -> TrialChecked:
        """Compare a revealed file with what is on record; that needs no secret key."""
        return await self.checked(await self._desk.file(file, packets.FILE_BYTES_MAX))

    async def checked(self, raw: bytes) -> TrialChecked:
        """As ``check``, for the file's bytes."""
        file = await asyncio.to_thread(packets.read_file, raw)
        if not self._desk.asking.holds_all():  # it would call the sites' entries added
            raise Unavailable(
                "this computer lacks the sites' entries, so it cannot check the file",
                hint="check it at the county, or run `p2pmed mesh hold all` and restart",
                code="not-held",
            )
        board = await self.board(bytes.fromhex(file.trial))
        shown, changed, added = await asyncio.to_thread(board.compared, file)
        counts, gaps = await asyncio.to_thread(board.counts, self._desk.days.this_day(), shown)
        made = await self._desk.by_size(len(raw), hash_bytes, raw)
        announced = [each.hlc for each in board.reveals if each.about == made]
        later = (e for e in board.committed if announced and e.hlc > announced[0])
        return TrialChecked(
            title=board.terms.title,
            good=not (changed or added or counts.withheld or counts.other_withheld),
            is_announced=bool(announced),
            newer=sum(each.id not in shown for each in later),
            changed=changed,
            added=added,
            counts=counts,
            gaps=tuple(gaps),
        )

    @act(CARE | ADMIN_ROLES, example="3f2a")
    def protocol(
        self,
        trial: TrialId,
        *,
        version: Annotated[int, Says(help="the version's number; 0 is the newest")] = 0,
    ) -> TrialProtocol:
        """Read the newest version's text of consent; the sponsor and the board get the protocol."""
        board = self._outline(trial)
        step = self._numbered(board, version or len(board.versions))
        found, secrets = self._version(step.id), list(self._desk.secrets().values())
        item = _opened(step.id, found.protocol, secrets)
        return TrialProtocol(
            version=board.number_of(step.id),
            protocol=item.content if item else "",
            consent=found.consent.decode(errors="replace"),
        )

    # --- at the sponsor -----------------------------------------------------------------------

    @act(
        PRESCRIBER_ROLES | ADMIN_ROLES,
        example="'Zinc for wounds' protocol.txt form.json consent.txt 2028-06-30 --day 0 --day 30 "
        "--site shan/mu --board Ethics --holder A --holder B --holder C --holder D --holder E",
        wrote="trial",
        reads_to="decide",
    )
    async def register(
        self,
        title: Annotated[Public, Says(help="the trial's public title")],
        protocol: Protocol,
        form: CaseForm,
        consent: ConsentText,
        promised: Annotated[Day, Says(help="the deadline for revealing all data")],
        *,
        days: Annotated[OneOrMore[int], Says(help="after enrolment, for each form")],
        sites: OneOrMore[NamedFacility],
        board: DeviceKey,
        holders: OneOrMore[DeviceKey],
    ) -> Receipt:
        """Register a trial, with the day by which all its data will be revealed."""
        desk, today, own = self._desk, self._desk.days.this_day(), own_place(self._desk)
        if not days or promised <= today + max(days):
            raise Invalid("the promised day must lie after the last visit")
        if promised > today + max(days) + PROMISED_YEARS_MAX * 365:
            raise Invalid(
                say("the promised day is over {0} years after the last visit", PROMISED_YEARS_MAX),
                hint="check the year: it can never be changed, and the escrow waits for it",
            )
        if len({self._member(each).place for each in holders} - {own}) != HOLDERS:
            raise Invalid("five holders are needed, each at another place than all others")
        if OVERSEER_ROLES.isdisjoint(self._member(board).roles) or self._member(board).place == own:
            raise Invalid("the board is a county, an authority or a regulator at another place")
        points, parts = packets.new_escrow(desk.entropy)
        keys = (self._member(each).box_key for each in holders)
        terms = rules.Terms(
            title=title.strip(),
            day=today,
            visits=tuple(sorted(set(days))),
            promised=promised,
            board=board,
            holders=tuple(holders),
            points=points,
            shares=tuple(
                packets.wrapped(a, b, points[0]) for a, b in zip(keys, parts, strict=False)
            ),
        )
        version = self._made(terms, "first version", protocol, form, consent, sites)
        return await desk.submit(validated_body(lambda: rules.TrialRegister(terms, version)))

    @act(
        PRESCRIBER_ROLES | ADMIN_ROLES,
        example="3f2a 'a further site' --site shan/north",
        reads_to="decide",
    )
    async def amend(
        self,
        trial: TrialId,
        reason: Annotated[Public, Says(help="why the trial is changed")],
        *,
        protocol: Protocol = "",
        form: CaseForm = "",
        consent: ConsentText = "",
        sites: OneOrMore[NamedFacility] = (),
    ) -> Receipt:
        """Write a new version, or add sites; what is left out stays as it is."""
        board = await self._mine(trial, "amend")
        last, texts = self._version(board.versions[-1].id), self.protocol(trial)
        version = self._made(
            *(board.terms, reason.strip(), protocol or texts.protocol),
            *(form or last.form.decode(), consent or texts.consent, (*last.sites, *sites)),
        )
        return await self._desk.submit(validated_body(lambda: rules.TrialAmend(trial, version)))

    @act(CARE | ADMIN_ROLES, words=formatters.reports)
    def reports(self) -> SafetyReports:
        """Read the safety reports of the trials whose sponsor or board this device is."""
        rows = (row for _, row in TRIALS.scan(self._desk.state()))
        mine = with_predecessors(self._desk.state(), self._desk.key)
        ours = [self._outline(e.id) for e in rows if e.sponsor in mine or e.terms.board in mine]
        found = [report for each in ours for report in trial_answers.safety(self._node, each)]
        found.sort(key=lambda each: (each.forwarded, not each.until, each.until, each.day))
        return SafetyReports(reports=tuple(found))

    @act(PRESCRIBER_ROLES | ADMIN_ROLES, example="77c0", reads_to="decide")
    async def forward(self, report: ReportId) -> Receipt:
        """Say that a safety report was passed on to the regulator."""
        for each in self.reports().reports:
            if each.report == report and each.may_forward:
                return await self._desk.submit(rules.TrialForward(each.trial, report))
        raise (Denied if self._desk.find(report) else NotFound)(
            "in this trial, this device cannot do that now"
        )

    @act(PRESCRIBER_ROLES | ADMIN_ROLES, example="3f2a results.json")
    async def reveal(
        self,
        trial: TrialId,
        file: Annotated[
            Path, Says(help="a new JSON file for the data", form="new", find=local_path)
        ],
    ) -> TrialRevealed:
        """Write all data of a trial to a file and announce it: as sponsor, or with three shares."""
        raw = await self.file(trial)
        await asyncio.to_thread(write_new_file, file, raw)
        return await self.announce(raw)

    async def file(self, trial: bytes) -> bytes:
        """The file with all that opens here."""
        board, desk = await self._mine(trial, "reveal"), self._desk
        secrets = (
            list(desk.secrets().values())
            if holds_office(desk, board.sponsor)
            else self._escrow(board)
        )
        items, steps = list[Item](), board.committed
        # In parts: the garbage collector stops the loop to look through all that is kept at once.
        for at in range(0, len(steps), OPENED_AT_ONCE):
            sealed = [each async for each in self._packets(steps[at : at + OPENED_AT_ONCE])]
            opened = filter(None, (_opened(*each, secrets) for each in sealed))
            await asyncio.to_thread(items.extend, opened)
        return await asyncio.to_thread(packets.file_of, trial, items)

    async def announce(self, raw: bytes) -> TrialRevealed:
        """Write a file's hash into the ledger, with the entries that it lists."""
        file = await asyncio.to_thread(packets.read_file, raw)
        board = await self._mine(bytes.fromhex(file.trial), "reveal")
        ids = tuple(bytes.fromhex(each.id) for each in file.items)
        made = await self._desk.by_size(len(raw), hash_bytes, raw)
        parts = (
            ids[at : at + rules.LISTED_MAX] for at in range(0, len(ids) or 1, rules.LISTED_MAX)
        )
        *_, last = await self._desk.submit_all(
            [rules.TrialReveal(board.id, made, e) for e in parts]
        )
        return TrialRevealed(receipt=last, items=len(ids), unopened=len(board.committed) - len(ids))

    # --- at the board, and at a holder --------------------------------------------------------

    @act(PRESCRIBER_ROLES | ADMIN_ROLES, example="3f2a 1", reads_to="decide")
    async def approve(
        self, trial: TrialId, version: Annotated[int, Says(help="the version's number, from 1")]
    ) -> Receipt:
        """Approve a version as the ethics board; participants must then consent to it."""
        step = self._numbered(await self._mine(trial, "approve"), version)
        if not self.protocol(trial, version=version).protocol:
            raise Invalid("this protocol does not open, or is not what was committed")
        return await self._desk.submit(rules.TrialApprove(trial, step.id))

    @act(PRESCRIBER_ROLES | ADMIN_ROLES, example="3f2a", reads_to="decide")
    async def hold(self, trial: TrialId) -> Receipt:
        """Check this device's share of the escrow key, and say that it is true."""
        self._share(self._outline(trial))
        return await self._desk.submit(rules.TrialHold(trial))

    @act(PRESCRIBER_ROLES | ADMIN_ROLES, example="3f2a", reads_to="decide")
    async def release(self, trial: TrialId, *, to: DeviceKey | None = None) -> Receipt:
        """Give this device's share to the board, from 30 days after the promised day."""
        board, days = self._outline(trial), self._desk.days
        share, reader = self._share(board), to or board.terms.board
        days.must_be_sure()
        if days.this_day() < (first := board.terms.promised + ESCROW_DAYS):
            raise Conflict(say("shares are not released before {0}", day_text(first)))
        reported = packets.wrapped(self._member(reader).box_key, share, trial)
        return await self._desk.submit(rules.TrialRelease(trial, reader, reported))

    # --- at a site ----------------------------------------------------------------------------

    @act(CARE, example="3f2a", words=formatters.participants, reads_to="list")
    async def participants(self, trial: TrialId) -> TrialParticipants:
        """List this site's participants and their visits."""
        return TrialParticipants(participants=tuple(await (await self.site(trial)).participants()))

    async def owed(self) -> list[TrialParticipant]:
        """This site's participants who need a safety report, the oldest event first."""
        return [each for each in await self.flagged() if each.must_report]

    async def flagged(self) -> list[TrialParticipant]:
        """Those who need a safety report, or have a linked registration that may hide an event."""
        ids = [e.id for e in self._rows() if own_place(self._desk) in self._outline(e.id).sites]
        ours = [await self.board(each) for each in ids]
        every = [one for each in ours for one in await TrialSite(self._node, each).participants()]
        found = (each for each in every if each.must_report or each.has_closed_link)
        return sorted(found, key=lambda each: each.report_since)

    @act(CARE, example="9c1e 3f2a 1 patient", reads_to="decide")
    async def consent(
        self,
        patient: Patient,
        trial: TrialId,
        version: Annotated[int, Says(help="the version's number, from 1")],
        by: Annotated[ConsentBy, Says(help="who signed the consent")],
        *,
        day: Annotated[Day | None, Says(help="the day of consent; else today")] = None,
    ) -> Receipt:
        """Record a patient's consent to a version of a trial; the first one enrols."""
        return await (await self.site(trial)).consent(patient, version, ConsentBy(by), day)

    @act(CARE, example="9c1e 3f2a 1 answers.json", reads_to="decide")
    async def fill(
        self,
        patient: Patient,
        trial: TrialId,
        visit: Annotated[int, Says(help="the visit's number, from 1")],
        answers: Annotated[Mapping[str, Any], Says(help="by linkId", form="json")],
        *,
        reason: Reason = "",
    ) -> Receipt:
        """Commit the case form of a visit; to correct one, give a reason."""
        filled = await self.filled(patient, trial, answers, visit=visit)
        faults = [say("{0}: {1}", e.item.link_id, error_text(e.fault)) for e in filled.faults()]
        if reported := [*faults, *filled.not_kept()]:  # a commitment must not differ from the paper
            raise Invalid(
                join_sentences("; ", reported[:20]), hint="nothing was saved: correct these answers"
            )
        return await self.commit(patient, trial, visit, filled, reason)

    async def filled(
        self,
        patient: bytes,
        trial: bytes,
        answers: Mapping[str, Any],
        seen: Any = None,
        *,
        visit: int = 0,
    ) -> Filled:
        """Validate answers to the case form of a ``visit``, or the one in force; save nothing."""
        site = await self.site(trial)
        version = site.version_for(site.may_fill(patient, visit)[1], visit) if visit else None
        form = _form(self._version((version or site.in_force()).id).form)
        with self._node.reader.nameless():
            return await self._node.forms.filled(form, answers, patient, seen=seen)

    async def commit(
        self, patient: bytes, trial: bytes, visit: int, filled: Filled, reason: str
    ) -> Receipt:
        """Commit validated answers."""
        if not (response := filled.response())["item"]:
            raise Invalid("nothing was answered")
        async with self._desk.turns.turn():
            return await (await self.site(trial)).form(patient, visit, response, reason)

    @act(CARE, example="9c1e 3f2a 2 'did not come'", reads_to="decide")
    async def missing(
        self,
        patient: Patient,
        trial: TrialId,
        visit: Annotated[int, Says(help="the visit's number, from 1")],
        reason: Reason,
    ) -> Receipt:
        """Declare that a visit has no form, and why."""
        return await (await self.site(trial)).missing(patient, visit, reason)

    @act(CARE, example="9c1e 3f2a", reads_to="decide")
    async def withdraw(
        self,
        patient: Patient,
        trial: TrialId,
        reason: Reason = "",
        *,
        day: Annotated[
            Day | None, Says(help="the day of leaving; else today, or the day of death")
        ] = None,
    ) -> Receipt:
        """Record that a participant leaves a trial; what was committed stays counted."""
        return await (await self.site(trial)).withdraw(patient, reason, day)

    @act(CARE, example="9c1e 3f2a 77c0 'wrong participant'", does="Take back", reads_to="decide")
    async def retract(
        self,
        patient: Patient,
        trial: TrialId,
        entry: Annotated[str, Says(help="its reference number", limit=64)],
        reason: Reason,
    ) -> Receipt:
        """Take back an entry, such as one under the wrong participant; it is still revealed."""
        return await (await self.site(trial)).retract(patient, entry, reason)

    @act(CARE, example="9c1e 3f2a serious 'in hospital with jaundice'", reads_to="decide")
    async def safety(
        self,
        patient: Patient,
        trial: TrialId,
        grade: Annotated[SafetyGrade, Says(help="how serious the event is")],
        text: Reason,
        *,
        expected: Annotated[bool, Says(help="the protocol names it as a known effect")] = False,
        day: Annotated[Day | None, Says(help="when it began")] = None,
    ) -> Receipt:
        """Report an adverse event to the sponsor and the board, ahead of all other traffic."""
        return await (await self.site(trial)).safety(
            patient, text, SafetyGrade(grade), expected=expected, day=day
        )

    # --- how ----------------------------------------------------------------------------------

    async def boards(self) -> list[Board]:
        """All trials with their steps, the newest first."""
        return [await self.board(row.id) for row in self._rows()]

    async def board(self, trial: bytes) -> Board:
        """One trial with its steps; other tasks run while a large one is read."""
        desk, row = self._desk, self._row(trial)
        steps = [each async for _, each in desk.rows(STEPS, trial)]
        names = desk.paced(dict.fromkeys(each.name for each in steps if each.name))
        erased = {name async for name in names if is_erased(desk.state(), name)}
        replaced = rules.replaced_parties(desk.state(), row)
        return await desk.by_size(len(steps) * STEP_BYTES, Board, row, steps, erased, replaced)

    async def site(self, trial: bytes) -> TrialSite:
        """A trial as this facility's devices work with it."""
        return TrialSite(self._node, await self.board(trial))

    async def _shown(self, board: Board) -> Trial:
        desk, listed = self._desk, board.listed if board.reveals else None
        size = len(board.entries) * STEP_BYTES
        counted = await desk.by_size(size, board.counts, desk.days.this_day(), listed)
        return trial_answers.trial(desk, board, *counted, is_whole=desk.asking.holds_all())

    def _rows(self) -> list[TrialRow]:
        return sorted((row for _, row in TRIALS.scan(self._desk.state())), key=lambda e: -e.hlc)

    def _row(self, trial: bytes) -> TrialRow:
        if (row := TRIALS.get(self._desk.state(), trial)) is None:
            raise NotFound("this trial is not known here")
        return row

    def _outline(self, trial: bytes) -> Board:
        """A trial without its forms, and with only the participants who have a safety report."""
        state, row = self._desk.state(), self._row(trial)
        steps = list(outline(state, trial))
        names = dict.fromkeys(each.name for each in steps if each.name)
        erased = {name for name in names if is_erased(state, name)}
        return Board(row, steps, erased, rules.replaced_parties(state, row))

    async def _mine(self, trial: bytes, action: str) -> Board:
        if action not in trial_answers.may(self._desk, board := await self.board(trial)):
            raise Denied("in this trial, this device cannot do that now")
        return board

    def _member(self, device: bytes) -> Member:
        if (known := office_holder(self._desk.state(), device)) is None or known.revoked:
            raise NotFound(say("{0}: no member here has this device", device.hex()[:8]))
        return known

    def _numbered(self, board: Board, number: int) -> rules.Step:
        if not 1 <= number <= len(board.versions):
            raise Invalid(say("this trial has the versions 1 to {0}", len(board.versions)))
        return board.versions[number - 1]

    def _version(self, name: bytes) -> rules.Version:
        if not isinstance(found := trial_answers.version_in(self._desk, name), rules.Version):
            raise NotFound("this trial is not known here")
        return found

    def _made(
        self,
        terms: rules.Terms,
        reason: str,
        protocol: str,
        form: str,
        consent: str,
        sites: Sequence[str],
    ) -> rules.Version:
        desk = self._desk
        if not protocol.strip() or not consent.strip():
            raise Invalid("a trial needs a protocol and a text of consent")
        _form(form.encode())
        readers = [self._member(each).box_key for each in (desk.key, terms.board)]
        escrow = packets.escrow_key(terms.points)
        return rules.Version(
            reason=reason,
            sites=tuple(dict.fromkeys(sites)),
            form=form.encode(),
            consent=consent.encode(),
            protocol=packets.packed_protocol(protocol, desk.entropy, [escrow, *readers]),
        )

    def _share(self, board: Board) -> bytes:
        terms, secrets = board.terms, list(self._desk.secrets().values())
        if (me := board.party(self._desk.key)) not in terms.holders:
            raise Denied("in this trial, this device cannot do that now")
        at = terms.holders.index(me)
        for share in packets.unwrapped([terms.shares[at]], secrets, terms.points[0]):
            if packets.is_share(share, at + 1, terms.points):
                return share
        raise Invalid("the sponsor gave this device a false share", hint="tell the board")

    def _escrow(self, board: Board) -> list[Secret]:
        """The escrow key, from the true shares that were released to this device."""
        desk, terms, parts = self._desk, board.terms, dict[int, bytes]()
        for step in board.releases:
            body = desk.body(entry) if (entry := desk.find(step.id)) else None
            reported, number = getattr(body, "share", b""), terms.holders.index(step.device) + 1
            for share in packets.unwrapped([reported], list(desk.secrets().values()), board.id):
                parts |= {number: share} if packets.is_share(share, number, terms.points) else {}
        if len(parts) < THRESHOLD:
            names = ", ".join(desk.describe(terms.holders[n - 1]).name or "?" for n in parts)
            raise Invalid(say("three true shares are needed, and only these are here: {0}", names))
        return [packets.escrow_secret(parts)]

    async def _packets(self, steps: Sequence[rules.Step]) -> AsyncIterator[tuple[bytes, Packet]]:
        entries = filter(None, (self._desk.find(each.id) for each in steps))
        async for entry in self._desk.paced(entries, 50):
            match None if entry.is_blank else self._desk.body(entry):
                case rules.TrialEntry(packet=packet):
                    yield entry.id, packet
                case rules.TrialRegister(version=version) | rules.TrialAmend(version=version):
                    yield entry.id, version.protocol


def _opened(entry: bytes, packet: Packet, secrets: Sequence[Secret]) -> Item | None:
    return packets.opened(entry, packet, packets.unwrapped(packet.keys, secrets, packet.commitment))


def _form(raw: bytes) -> Questionnaire:
    return checked_form(raw, "form")
