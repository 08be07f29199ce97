"""``node.sums``: ask, contribute, count and check.

Rows of ``Space.LOCAL``, each durable together with its transaction: ``sums.key.`` + an offer's id
has that offer's secret, wrapped to this device; ``sums.`` + a type + a question's id says that this
device has taken that step, which it never takes twice.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from contextlib import suppress
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias

from p2pmed.aio.write_locks import WorkLock
from p2pmed.errors import INPUT_ERRORS, Conflict, Denied, Invalid, NotFound
from p2pmed.functions.function import Says, act
from p2pmed.functions.importing.published_loads import write_table
from p2pmed.functions.local import LocalTable
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF, CARE
from p2pmed.functions.sheet_tables import Sheet
from p2pmed.functions.typed_lookups import find_by_digits, own_place, validated_body
from p2pmed.functions.upkeep import PAUSE_S, JobWaker
from p2pmed.functions.wide_parameters import IdOrHex
from p2pmed.identity import sealing
from p2pmed.identity.credentials import place_covers
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.offices import holds_office
from p2pmed.medical.oversight.reports import SHEET, ReportDefine, read_lines
from p2pmed.medical.public_health.shares import COUNTERS
from p2pmed.medical.public_health.sums import cells, formatters, question_answers, steps
from p2pmed.medical.public_health.sums.answers import Sum, SumAsked, SumGiven, SumList, SumWork
from p2pmed.medical.public_health.sums.rules import (
    DESKS,
    OFFERS,
    QUESTIONS,
    ROLL_MAX,
    STEPS,
    OfferRow,
    QuestionRow,
    Step,
    SumOffer,
    SumOpen,
    is_clinic,
)
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.mesh.membership import member
from p2pmed.mesh.successors import SUCCEED, with_predecessors
from p2pmed.sentences import say
from p2pmed.values import replace
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.medical.public_health.sums.context import SumsContext

RENEW_DAYS: Final = 30
OFFER_DAYS: Final = 60
"""A clinic whose newest offer is older is not asked."""
KEY_DAYS: Final = OFFER_DAYS + steps.OPEN_DAYS
LISTED_MAX: Final = 12
_WRITTEN: Final = LocalTable(b"sums.", erased="never")
_KEY: Final = LocalTable(b"sums.key.", erased="never")

QUESTION_SHEET: Final = Sheet(
    vocabulary="report",
    columns=SHEET.columns,
    needed=SHEET.needed,
    example="row,label,count,codes,only,ages,sex,days,of\nhiv,HIV,cases,B20-B24,,,,,\n",
    check=lambda desk, text: read_lines(text),
    loaded_by="sums.ask",
    too_late=say("leave it open until it expires, and ask about another month"),
)


_question = find_by_digits(QUESTIONS, "sum", "`sums list`")
Question: TypeAlias = Annotated[IdOrHex, Says(help="its reference number", find=_question)]


def _mark(kind: str, question: bytes = b"") -> bytes:
    return f"{kind}.".encode() + question


class Sums:
    """Totals over a county's clinics, from which no clinic's own figure can be read."""

    def __init__(self, node: SumsContext) -> None:
        self._node = node
        self._writing = WorkLock()
        self._checked: set[bytes] = set()
        self.upkeep = JobWaker(node, "sum.", SUCCEED)

    # --- for everybody ------------------------------------------------------------------------

    @act(ALL_STAFF, name="list", words=formatters.listed)
    async def questions(self) -> SumList:
        """The newest questions, and what each waits for."""
        desk, place = self._node.desk, own_place(self._node.desk)
        rows = (row for _, row in QUESTIONS.scan(desk.state()))
        near = [e for e in rows if place_covers(e.place, place) or place_covers(place, e.place)]
        near.sort(key=lambda each: each.hlc, reverse=True)
        mine = self._own_offer()
        return SumList(
            takes_part=bool(mine and mine.offer.key and mine.device == desk.key),
            clinics=len(self._offers(place if self._node.reports.oversees else "")),
            sums=tuple([await self.show(each.id) for each in near[:LISTED_MAX]]),
        )

    @act(ALL_STAFF, example="3f2a", words=formatters.shown)
    async def show(self, question: Question) -> Sum:
        """A question's totals, checked on this device, and who took part."""
        desk, requested = self._node.desk, self._question_row(question)
        try:
            board = question_answers.board_of(desk, requested)
        except INPUT_ERRORS as error:
            return question_answers.refused(requested, error.sentence)
        found = await asyncio.to_thread(
            question_answers.question_status, requested, board, desk.days.this_day()
        )
        if found.state != "open":
            return found
        if desk.key not in board.numbers or self._has("sum.give", question):
            is_enough = len(found.gave) >= steps.GIVERS_MIN
            return replace(found, may_close=holds_office(desk, requested.device) and is_enough)
        try:
            self._spend(requested, board)
        except INPUT_ERRORS as error:
            return replace(found, state="refused", note=error.sentence)
        return replace(found, may_give=True)

    # --- at the county ------------------------------------------------------------------------

    @act(
        CARE | ADMIN_ROLES,
        example='hiv.csv 2027-03 "planning of tests"',
        words=formatters.question_receipt,
    )
    async def ask(
        self,
        table: Annotated[
            str,
            Says(
                help="a row for each number",
                form="table",
                sheet=QUESTION_SHEET,
                limit=20_000,
                seen_by="members",
            ),
        ],
        period: Annotated[str, Says(help="a month as 2027-03", limit=10, seen_by="members")],
        purpose: Annotated[str, Says(help="what the totals are for", limit=160, seen_by="members")],
        *,
        area: Annotated[
            str, Says(help="only the clinics under this place", limit=160, seen_by="members")
        ] = "",
        x: Annotated[
            str, Says(help="a regression's x: a row, or age", limit=24, seen_by="members")
        ] = "",
        y: Annotated[str, Says(help="a regression's y: a row", limit=24, seen_by="members")] = "",
    ) -> SumAsked:
        """Ask the clinics for totals of a month; each month can be asked about once."""
        desk, reports = self._node.desk, self._node.reports
        if not reports.oversees:
            raise Denied(say("this needs one of these roles: {0}", "county"))
        (span, _), (lines, left_out) = reports.period(period), await reports.lines_of(table)
        async with self._writing:
            roll = [e for e in self._offers(own_place(desk)) if place_covers(area, e.place)]
            steps.must_be_enough(len(roll), COUNTERS)
            if len(roll) > ROLL_MAX:
                raise Invalid(say("a sum asks at most {0} clinics: name an area", ROLL_MAX))
            body = SumOpen(
                purpose=purpose.strip(),
                period=span.name,
                definition=ReportDefine(
                    weekly=False, calendar=span.calendar.value, since=0, lines=lines
                ),
                regression=tuple(filter(None, (x, y))),
                day=desk.days.this_day(),
                roll=tuple(each.id for each in roll),
            )
            validated_body(lambda: body)
            for each in roll:
                steps.spend(body, self._spent_by(each.place).values(), body.day)
            self._must_be_first(body, {each.place for each in roll})
            receipt = await write_table(desk, QUESTION_SHEET, [body], len(lines))
            return SumAsked(receipt=receipt, clinics=len(roll), left_out=left_out)

    @act(CARE | ADMIN_ROLES, example="3f2a", reads_to="decide")
    async def close(self, question: Question) -> Receipt:
        """Fix the list of contributions; clinics that give later are left out."""
        async with self._writing:
            desk, requested = self._node.desk, self._question_row(question)
            if not holds_office(desk, requested.device):
                raise Denied(say("only the device that asked can close a sum"))
            if self._has("sum.close", question) or not question_answers.is_open(
                requested, desk.days.this_day()
            ):
                raise Conflict(say("this sum is closed"))
            body = await asyncio.to_thread(steps.close, question_answers.board_of(desk, requested))
            return await self._write_once(body)

    # --- at a clinic --------------------------------------------------------------------------

    @act(CARE | ADMIN_ROLES, reads_to="decide")
    async def join(
        self, *, stop: Annotated[bool, Says(help="take part no longer")] = False
    ) -> Receipt:
        """Let this device take part in sums for its clinic."""
        desk = self._node.desk
        me = member(desk.state(), desk.key)
        if me is None or me.revoked or not is_clinic(me.roles):
            raise Denied(say("only clinics take part in sums: no office and no hospital"))
        if not (stop or desk.asking.holds_all()):
            raise Invalid(
                say("sums need the logs of all clinics: run `p2pmed mesh hold all`, and restart")
            )
        if stop:
            return await desk.submit(SumOffer(b"", desk.days.this_day()))
        secret = desk.entropy.token(sealing.KEY_BYTES)
        kept = ReaderEnvelope("sum.offer").wrap(me.box_key, secret)
        draft = Draft(body=SumOffer(sealing.box_public(secret), desk.days.this_day()))
        [receipt] = await self._node.submit_drafts(
            [draft], local=lambda ids: [_KEY.row(ids[0], kept)]
        )
        return receipt

    @act(CARE, example="3f2a", words=formatters.given, turn=TurnMode.NONE)
    async def give(self, question: Question) -> SumGiven:
        """Count this clinic's figures, and contribute them as shares that nobody can read."""
        async with self._writing:
            desk, requested = self._node.desk, self._question_row(question)
            board = question_answers.board_of(desk, requested)
            spent = self._spend(requested, board)
            figures, pair = Counter[str](), requested.question.regression
            gaps, people = await self._node.reports.by_person(
                board.period, requested.question.definition
            )
            for counts, years in people:
                figures.update(counts)
                x = None if not pair else years if pair[0] == cells.AGE else counts[pair[0]]
                if x is not None:
                    figures.update(cells.moments(x, counts[pair[1]]))
            body = await asyncio.to_thread(
                steps.give,
                *(board, board.numbers[desk.key], figures, desk.entropy),
                is_whole=gaps.is_whole,
            )
            receipt = await self._write_once(body, codec.encode(spent))
            return SumGiven(receipt=receipt, not_counted=gaps)

    @act(CARE | ADMIN_ROLES, does="Send", turn=TurnMode.NONE)
    async def work(self) -> SumWork:
        """Take the steps that are due; on the network this happens by itself."""
        desk, written = self._node.desk, list[str]()
        async with self._writing:
            today = desk.days.this_day()
            await self._forget_keys(today)
            if (mine := self._own_offer()) is None:
                return SumWork(written=())
            note_saved_so_far(
                say("some steps of the sums"),
                say("repeat the action: nothing will be saved twice"),
            )
            # The secret of a predecessor's offer was lost with its disk.
            is_due = mine.device != desk.key or abs(today - mine.offer.day) >= RENEW_DAYS
            if mine.offer.key and is_due:
                with suppress(*INPUT_ERRORS, Denied):  # it can take part no longer
                    await self.join()
                    written.append("sum.offer")
            for requested in [row for _, row in QUESTIONS.scan(desk.state())]:
                while question_answers.is_open(requested, today) and (
                    body := await self._next(requested)
                ):
                    await self._write_once(body)
                    written.append(desk.kind_of(body).name)
        return SumWork(written=tuple(written))

    async def keep(self) -> None:
        """Take each step when what it waits for has come."""
        async for _ in self.upkeep.turns(PAUSE_S):
            await self.work()

    # --- how ----------------------------------------------------------------------------------

    async def _next(self, question: QuestionRow) -> Step | None:
        desk = self._node.desk
        try:
            board = question_answers.board_of(desk, question)
        except INPUT_ERRORS:  # ``show`` tells why
            return None
        if not (me := board.numbers.get(desk.key)):
            return None
        body: Step | None = None if self._has("sum.agree", question.id) else steps.agree(board)
        if body or me > COUNTERS or not (secret := self._secret(board.roll[me - 1].id)):
            return body
        if not self._has("sum.part", question.id):
            body = await asyncio.to_thread(steps.complain, board, me, secret, self._checked)
            body = body or await asyncio.to_thread(steps.part, board, me, secret)
        if not body and me <= DESKS and not self._has("sum.table", question.id):
            body = await asyncio.to_thread(steps.table, board, me, secret)
        return body

    async def _write_once(self, body: Step, note: bytes = b"\x01") -> Receipt:
        """Write a step together with its mark: after a power cut there are both, or neither."""
        row = _WRITTEN.row(_mark(self._node.desk.kind_of(body).name, body.question), note)
        [receipt] = await self._node.submit_drafts([Draft(body=body)], local=lambda _: [row])
        return receipt

    def _has(self, kind: str, question: bytes) -> bool:
        """Whether this device took a step: by its mark, or, after a restore, by its old log."""
        desk = self._node.desk
        if _WRITTEN.get(desk.disk, _mark(kind, question)) is not None:
            return True
        filed = STEPS.scan(desk.state(), question, f"{kind}\0".encode())
        return any(row.device == desk.key for _, row in filed)

    def _question_row(self, question: bytes) -> QuestionRow:
        if (row := QUESTIONS.get(self._node.state(), question)) is None:
            raise NotFound(say("not all that the other clinics wrote has come here yet"))
        return row

    def _spend(self, query: QuestionRow, board: steps.Board) -> steps.Spent:
        """Raises ``Invalid`` or ``Conflict`` with the reason why this clinic does not give."""
        desk, today = self._node.desk, self._node.desk.days.this_day()
        if desk.key not in board.numbers:
            raise Invalid(say("this device is not asked"), hint="`p2pmed sums join`")
        if board.lists() or not question_answers.is_open(query, today):
            raise Conflict(say("this sum is closed"))
        marks = _WRITTEN.rows(desk.disk, _mark("sum.give"))
        own = {question: codec.decode(raw, steps.Spent) for question, raw in marks}
        return steps.spend(query.question, (self._spent_by(own_place(desk)) | own).values(), today)

    def _must_be_first(self, question: SumOpen, places: set[str]) -> None:
        """A clinic answers once for a month: two open questions would split them, and both fail."""
        state = self._node.state()
        for _, row in list(QUESTIONS.scan(state)):
            offers = (OFFERS.get(state, each) for each in row.question.roll)
            if question_answers.is_open(row, question.day) and any(
                e and e.place in places for e in offers
            ):
                try:
                    earlier = steps.spend(row.question, (), row.question.day)
                except INPUT_ERRORS:  # no clinic gives to that
                    continue
                steps.spend(question, [replace(earlier, cells=0)], question.day)

    def _spent_by(self, place: str) -> dict[bytes, steps.Spent]:
        """The questions to which any device of a place has given."""
        state, found = self._node.state(), {}
        for at, row in list(QUESTIONS.scan(state)):
            if any(each.place == place for _, each in STEPS.scan(state, at, b"sum.give\0")):
                with suppress(*INPUT_ERRORS):  # no honest device gave to that
                    found[at] = steps.spend(row.question, (), row.question.day)
        return found

    def _offers(self, office: str) -> list[OfferRow]:
        """Of each clinic that can be asked, its newest offer; the newest first."""
        state, today = self._node.state(), self._node.desk.days.this_day()
        rows = sorted((row for _, row in OFFERS.scan(state)), key=lambda e: (e.hlc, e.id))
        by_place: dict[str, OfferRow] = {}
        for row in reversed(rows):
            if (
                place_covers(office, row.place)
                and (who := member(state, row.device))
                and not who.revoked
            ):
                by_place.setdefault(row.place, row)
        return [e for e in by_place.values() if e.offer.key and today - e.offer.day <= OFFER_DAYS]

    def _own_offer(self) -> OfferRow | None:
        """The newest offer of this device, or else of one that it succeeds."""
        state, own = self._node.state(), self._node.key
        devices = with_predecessors(state, own)
        rows = (row for _, row in OFFERS.scan(state) if row.device in devices)
        return max(rows, key=lambda each: (each.device == own, each.hlc), default=None)

    def _secret(self, offer: bytes) -> bytes:
        desk = self._node.desk
        kept = _KEY.get(desk.disk, offer)
        return (kept and ReaderEnvelope("sum.offer").unwrap(kept, desk.secrets().values())) or b""

    async def _forget_keys(self, today: int) -> None:
        """Delete the keys that no open question can name, so that old shares open for nobody."""
        desk = self._node.desk
        for offer, _ in list(_KEY.rows(desk.disk)):
            if (row := OFFERS.get(desk.state(), offer)) and today - row.offer.day > KEY_DAYS:
                _KEY.put(desk.disk, offer, None)
                desk.disk.scrub()
                await desk.flush()
