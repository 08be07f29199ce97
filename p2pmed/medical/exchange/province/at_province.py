"""The province's end: it checks a county's report, and answers.

Rule: a county's head moves only after all that its report brought is durable, and the county
reports from that head. So a letter that is lost, late or doubled changes nothing, and a province
that has lost its disk is told everything again.
"""

from __future__ import annotations

from contextlib import suppress
from itertools import islice
from typing import Final

from msgspec.structs import replace

from p2pmed.consensus.interface import header_digest
from p2pmed.errors import CredentialError, DecodeError
from p2pmed.functions.local import LocalTable
from p2pmed.identity.credentials import place_covers
from p2pmed.identity.revocation import Revocation, may_revoke
from p2pmed.kinds.registry import Member
from p2pmed.kinds.roles import OVERSEER_ROLES, SUPERVISOR_ROLES
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.light import LightChain
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.exchange.province.letters import (
    CONFLICTS_MAX,
    FULL_BYTES,
    Answer,
    Conflict,
    Control,
    Head,
    Mark,
    Report,
    Rows,
    logs_of_authorities,
    myself,
    opener_of,
    signed,
)
from p2pmed.medical.exchange.province.spends import Twice, spent_twice
from p2pmed.medical.record.cards import CardNotice, is_card_noticed
from p2pmed.medical.record.withdrawn_certificates import certificate_notices
from p2pmed.medical.supply.medicines import MedicineRecall
from p2pmed.mesh.membership import LogOpen, revocation_facts, revocation_of
from p2pmed.mesh.qualifications import (
    QualificationIssue,
    QualificationNotice,
    QualificationRevoke,
    QualificationSuspend,
)
from p2pmed.mesh.seats import validator_keys
from p2pmed.node.ports import OperatorPort
from p2pmed.wire.codec import Text, Wire

MARKS_A_ROUND: Final = 256
_PASSED: Final = LocalTable(b"province passed/", erased="never")
"""Row of ``Space.LOCAL``, before the id of a recall or revocation that was written again here."""
_AGAIN: Final = LocalTable(b"province again/", erased="never")
"""The same, before the id of the entry that repeats it."""


class Unchecked(Wire):
    """A revocation that the province could not check, and leaves to a person."""

    county: Text


class _LotNotice(Wire):
    """What a county last said of a loose lot."""

    hlc: int
    lifted: bool


class ProvinceBooks:
    """What a province keeps: heads, marks and conflicts, on this device alone."""

    def __init__(self, node: OperatorPort) -> None:
        self._node, disk = node, node.desk.disk
        self.heads = Rows(disk, "head", Head)
        self.unchecked = Rows(disk, "unchecked", Unchecked)
        """By the revoked key."""
        self.open = Rows(disk, "open", Conflict)
        """By county and id, until that county reports a decision."""
        self._differing = Rows(disk, "differing", Conflict)
        """By county, id and other county, with the other's ruling, while that is not its own."""
        self._found = Rows(disk, "found", Conflict)
        """By id and county, with that county's ruling once it has reported one."""
        self._marks = Rows(disk, "mark", Mark)
        """By thing and county."""
        self._lots = Rows(disk, "lot", _LotNotice)
        """By medicine, lot and county's place."""

    def all_heads(self) -> tuple[Head, ...]:
        """Each county's, with whether its device may still report."""
        state = self._node.state()
        heads = (head for _, head in self.heads.under())
        return tuple(
            replace(each, revoked=bool(revocation_of(state, each.device))) for each in heads
        )

    def counties(self) -> list[bytes]:
        """The ledgers that no newer one has replaced."""
        return [ledger for ledger, head in self.heads.under() if not head.replaced]

    def differing(self, county: bytes) -> list[Conflict]:
        """What another county has decided otherwise than this one, with that county's ruling."""
        current = self.counties()
        return [each for _, each in self._differing.under(county) if each.other in current]

    def _head_of(self, report: Report, place: str) -> Head:
        """A county that lost its only device founds a new ledger, which replaces the old one."""
        county = report.head.header.ledger
        if (known := self.heads.get(county)) is not None:
            return replace(known, replaced=False)
        for ledger, head in list(self.heads.under()):
            if head.place == place:
                self.heads.put(replace(head, replaced=True), ledger)
        return Head(county, report.founding.genesis.name, place, 0, b"", 0)

    async def answer(self, report: Report, device: bytes, sender: Member) -> Answer:
        """Take a report in, durably. Raises ``CredentialError`` if it does not hold."""
        self._check(report, device, sender)
        header, known = report.head.header, self._head_of(report, sender.place)
        county, digest = header.ledger, header_digest(header)
        for control in report.controls:
            await self._pass_on(control, known)
        await self._pass_on_papers(report, sender)
        shown = dict(
            (report.compared, (report.start, report.start_digest), (header.height, digest))
        )
        if (shown.get(known.height) or known.digest) != known.digest:  # go on in its new history
            known = replace(known, forked=True, height=report.start, digest=report.start_digest)
        known = replace(known, heard_ms=self._node.desk.clock.wall_ms(), device=device)
        self._settle(county, report, is_late=header.height < known.height)
        if report.start <= known.height < header.height:
            for number, mark in enumerate(report.marks, 1):
                self._compare(county, mark)
                if not number % MARKS_A_ROUND:  # one commit of all would hold the loop
                    await self._node.desk.flush()
            known = replace(known, height=header.height, digest=digest)
        self.heads.put(known, county)
        await self._node.desk.flush()
        entries, more = self._entries(report)
        return Answer(
            heads=self.all_heads(),
            conflicts=tuple(each for _, each in islice(self.open.under(county), CONFLICTS_MAX)),
            entries=tuple(entries),
            number=report.number,
            more=more,
            differing=tuple(self.differing(county)[:CONFLICTS_MAX]),
        )

    def _check(self, report: Report, device: bytes, sender: Member) -> None:
        node, founding = self._node, report.founding
        trust = node.desk.trust
        if "county" not in sender.roles or not place_covers(myself(node).place, sender.place):
            raise CredentialError("this report is from no county of this province")
        chain = LightChain.founded(founding, network=node.network, open_chain=trust.open_chain)
        chain.verify(report.handovers, report.head)
        founders = (trust.opener(each, trust.open_chain(each)) for each in founding.chains)
        is_over = all(each and place_covers(sender.place, each.place) for each in founders)
        is_county = node.desk.anchoring.is_county(founding)
        if not is_county or not (is_over or device in validator_keys(chain.epoch)):
            raise CredentialError("this report is about a mesh that is not its sender's county")

    # --- recalls and revocations --------------------------------------------------------------

    async def _pass_on(self, control: Control, county: Head) -> None:
        """Write it again in the province's log, once, if its author had the right to."""
        node = self._node
        try:
            entry, opening = signed(node, control.entry), signed(node, control.opening)
            author, body = opener_of(node, opening), node.body(entry)
        except DecodeError:
            raise CredentialError("a report with a recall or revocation that is false") from None
        is_passed_on = entry.kind in node.desk.types.having(TransactionTrait.PROVINCE_WIDE)
        if not is_passed_on or body is None or opening.log_key != entry.log_key:
            raise CredentialError("a report with a recall or revocation that is false")
        if node.desk.logs.place(entry.id) or _PASSED.get(node.desk.disk, entry.id) is not None:
            return
        if isinstance(body, Revocation):
            if not self._may_revoke(opening, body, control.target):
                self.unchecked.put(Unchecked(county.name), body.subject)
                return
        elif node.desk.kind_of(body).roles.isdisjoint(author.roles):
            return
        elif isinstance(body, QualificationSuspend | QualificationRevoke):
            body = self._notice(entry, author, body, control.target)
        elif isinstance(body, MedicineRecall):
            if OVERSEER_ROLES.isdisjoint(author.roles):
                return  # it holds at its author's place alone
            if not self._counts(body, entry, county.place.encode()):
                _PASSED.put(node.desk.disk, entry.id, b"")
                return
        draft = Draft(body=body, is_repeated=True)
        await node.submit_drafts(
            [draft], local=lambda ids: [_PASSED.row(entry.id, b""), _AGAIN.row(ids[0], b"")]
        )

    async def _pass_on_papers(self, report: Report, sender: Member) -> None:
        """Repeat lost cards and withdrawn certificates once; the latter not of another county."""
        state = self._node.state()
        others = [head.place for _, head in self.heads.under()]

        def is_theirs(place: str) -> bool:
            return place_covers(sender.place, place) or not any(
                place_covers(each, place) for each in others
            )

        cards = dict.fromkeys(report.cards)
        bodies: list[Wire] = [CardNotice(e) for e in cards if not is_card_noticed(state, e)]
        bodies += [
            each
            for each in dict.fromkeys(report.certificates)
            if is_theirs(each.place) and each not in certificate_notices(state, each.number)
        ]
        await self._node.desk.submit_all(bodies)

    def _notice(
        self,
        entry: Entry,
        author: Member,
        change: QualificationSuspend | QualificationRevoke,
        raw: bytes | None,
    ) -> QualificationNotice:
        """The change itself would wait for its issue, which other counties may never get."""
        holder = b""
        with suppress(DecodeError):
            issue = signed(self._node, raw or b"")
            body = self._node.body(issue)
            if issue.id == change.qualification and isinstance(body, QualificationIssue):
                holder = body.holder
        return QualificationNotice(
            qualification=change.qualification,
            holder=holder,
            until=change.until if isinstance(change, QualificationSuspend) else None,
            reason=change.reason,
            author=entry.author,
            incarnation=entry.log_key.incarnation,
            seq=entry.seq,
            written=entry.envelope.wall,
            place=author.place,
            supervises=not SUPERVISOR_ROLES.isdisjoint(author.roles),
        )

    def _counts(self, body: MedicineRecall, entry: Entry, county: bytes) -> bool:
        """Note a county's word on a loose lot. It is lifted when all who recalled it have."""
        lot, hlc = f"{body.medicine}\0{body.lot}\0".encode(), entry.envelope.hlc
        before = self._lots.get(lot + county)
        if before is not None and before.hlc > hlc:
            return False
        self._lots.put(_LotNotice(hlc, body.lifted), lot + county)
        if not body.lifted:
            return True
        are_lifted = all(each.lifted for _, each in self._lots.under(lot))
        return before is not None and are_lifted and not self._is_recalled_here(body)

    def _is_recalled_here(self, body: MedicineRecall) -> bool:
        """Whether an authority's own last word on that lot, not a county's repeated, recalls it."""
        desk = self._node.desk
        words = [
            (entry.envelope.hlc, said.lifted)
            for log_key, end in logs_of_authorities(self._node)
            for entry in desk.logs.of_kinds(log_key, 0, end, ("medicine.recall",))
            if isinstance(said := desk.body(entry), MedicineRecall)
            and (said.medicine, said.lot) == (body.medicine, body.lot)
            and _AGAIN.get(desk.disk, entry.id) is None
        ]
        return bool(words) and not max(words)[1]

    def _may_revoke(self, opening: Entry, body: Revocation, raw: bytes | None) -> bool:
        """Whether its author could, and this device can; else one county could revoke another."""
        node, shown = self._node, self._node.body(opening)
        assert isinstance(shown, LogOpen)  # it has an opener
        try:
            target = signed(node, raw or b"")
            revoked = revocation_facts(target.author, opener_of(node, target))
            if opening.author != body.subject:
                node.desk.trust.authenticate(opening.author, shown.chain)
        except CredentialError, DecodeError:
            return False
        both = (
            revocation_facts(opening.author, opener_of(node, opening)),
            revocation_facts(node.key, myself(node)),
        )
        return target.author == body.subject and all(may_revoke(by, revoked) for by in both)

    def _entries(self, report: Report) -> tuple[list[bytes], bool]:
        """What the county lacks, as far as one letter takes it; whether there is more."""
        has, space = {each.log_key: each.end for each in report.logs}, FULL_BYTES
        found: list[bytes] = []
        for log_key, end in logs_of_authorities(self._node):
            for entry in self._node.desk.logs.entries(log_key, has.get(log_key, 0), end):
                if (space := space - len(entry.raw)) < 0:
                    return found, True
                found.append(entry.raw)
        return found, False

    # --- what was spent twice -----------------------------------------------------------------

    def _compare(self, county: bytes, mark: Mark) -> None:
        self._marks.put(
            mark if mark.uses or mark.supply or mark.ended else None, mark.thing + county
        )
        marks = dict(self._marks.under(mark.thing)) | {county: mark}
        if len(marks) > 1:
            old = [at for at in marks if (head := self.heads.get(at)) and head.replaced]
            current = {at: each for at, each in marks.items() if at == county or at not in old}
            for twice in spent_twice(current) or spent_twice(marks):
                self._open(twice)

    def _open(self, twice: Twice) -> None:
        (one, first), (other, second) = twice.first, twice.second
        for county, across in ((one, other), (other, one)):
            conflict = Conflict(first, second, twice.reason, across)
            reported = dict(self._found.under(conflict.id))
            if county not in reported:
                ruling = next((each.ruling for each in reported.values() if each.ruling), None)
                self._found.put(conflict, conflict.id + county)
                self.open.put(replace(conflict, ruling=ruling), county + conflict.id)

    def _settle(self, county: bytes, report: Report, *, is_late: bool) -> None:
        """The county that decides first decides for both; two decisions that differ are told."""
        for name, ruling in report.decided:
            reported = dict(self._found.under(name))
            own = reported.pop(county, None)
            if own is None or (own.ruling and is_late):
                continue
            self.open.put(None, county + name)
            self._found.put(replace(own, ruling=ruling), name + county)
            for at, other in reported.items():
                if other.ruling is None:
                    self.open.put(replace(other, ruling=ruling), at + name)
                    continue
                here = replace(own, other=at, ruling=other.ruling)
                there = replace(other, other=county, ruling=ruling)
                agree = other.ruling == ruling
                self._differing.put(None if agree else here, county + name + at)
                self._differing.put(None if agree else there, at + name + county)
