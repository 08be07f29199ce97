"""``node.feedback``: print slips, take answers, and publish them without names.

Rule: nothing enters a log because somebody answered. A device that collects writes a bag each week,
full or empty, and a box is published only when nobody can draw from it any longer.

Rows of ``Space.LOCAL``: ``feedback.week`` is the week of the last bag, while this device collects;
``feedback.out.`` are sealed answers for the next bag, ``feedback.own.`` those for this council.
Their keys end in the slip's mark under this device's key, by which a second typing is noticed.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias

from p2pmed.errors import Conflict, Denied, Invalid, NotFound, P2pmedError
from p2pmed.functions.argument_types import NamedFacility
from p2pmed.functions.function import Says, act
from p2pmed.functions.local import LocalTable
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF, BILL_ROLES
from p2pmed.functions.typed_lookups import day_text, find_by_digits, own_place, validated_body
from p2pmed.functions.wide_parameters import IdOrHex
from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.roles import OVERSEER_ROLES
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.offices import holds_office, office_holder
from p2pmed.medical.public_health.feedback import formatters, rules, slips
from p2pmed.medical.public_health.feedback.answers import (
    SlipBox,
    SlipBoxes,
    SlipComments,
    SlipsPrinted,
    SlipTaken,
    Ticked,
)
from p2pmed.medical.public_health.feedback.rows import WEEK
from p2pmed.medical.public_health.feedback.rules import BAG_SLOTS, BOXES, SLIPS, BoxRow
from p2pmed.medical.public_health.feedback.slips import QUESTIONS, Slip, Tick
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.mesh.successors import with_predecessors
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.node.desk import NodeDesk

OPEN_DAYS: Final = 92
"""After so long a box is published though its facility has not given it back."""
LATE_DAYS: Final = 365
"""After so long its slips are no longer taken."""
LOOK_S: Final = 600.0
_OUT: Final = LocalTable(b"feedback.out.", erased="never")
_OWN: Final = LocalTable(b"feedback.own.", erased="never")


_box = find_by_digits(BOXES, "entry", "see `p2pmed feedback list`")
Box: TypeAlias = Annotated[IdOrHex, Says(help="its reference number", find=_box)]


class Feedback:
    """What patients think of a facility, by folded slips that a council prints."""

    def __init__(self, node: Records) -> None:
        self._node, self._desk = node, node.desk
        self._opened: dict[bytes, list[Slip]] = {}
        """By bag: its answers for this council."""

    @property
    def is_council(self) -> bool:
        """Whether this device may print slips for the facilities below its place."""
        me = member(self._desk.state(), self._desk.key)
        return me is not None and not OVERSEER_ROLES.isdisjoint(me.roles)

    @act(ALL_STAFF, name="list", words=formatters.listed)
    async def boxes(self) -> SlipBoxes:
        """List the feedback boxes of the last two years, with results and response rates."""
        desk, place = self._desk, own_place(self._desk)
        since = desk.days.this_day() - 2 * LATE_DAYS
        rows = [
            e for _, e in BOXES.scan(desk.state()) if place_covers(place, e.place) and e.day > since
        ]
        rows.sort(key=lambda each: each.hlc, reverse=True)
        come = await self._answers([each for each in rows if holds_office(desk, each.council)])
        return SlipBoxes(
            collects=self._week() is not None,
            waiting=len(self._waiting(_OUT)),
            boxes=tuple(self._shown(row, come.get(row.id)) for row in rows),
        )

    # --- at the council -----------------------------------------------------------------------

    @act(ADMIN_ROLES, example="shan/mu 200", words=formatters.printed)
    async def print(
        self, place: NamedFacility, count: Annotated[int, Says(help="how many slips, 50 to 500")]
    ) -> SlipsPrinted:
        """Make a box of slips for a facility; the codes are told only this once."""
        desk, own = self._desk, own_place(self._desk)
        if not self.is_council or own == place or not place_covers(own, place):
            raise Denied(say("only an office above a facility prints its slips"))
        if all(each.place != place for _, each in MEMBER_TABLE.scan(desk.state())):
            raise NotFound("no device of that facility is known here")
        if not rules.SLIPS_MIN <= count <= rules.SLIPS_MAX:
            raise Invalid(say("a box has {0} to {1} slips", rules.SLIPS_MIN, rules.SLIPS_MAX))
        secrets = [desk.entropy.token(slips.SECRET_BYTES) for _ in range(count)]
        marks = tuple(sorted(slips.mark_of(desk.key, each) for each in secrets))
        receipt = await desk.submit(rules.FeedbackBox(place, desk.days.this_day(), marks))
        return SlipsPrinted(receipt=receipt, place=place, codes=tuple(map(slips.code_of, secrets)))

    @act(ADMIN_ROLES, example="3f2a 20", reads_to="decide")
    async def publish(
        self, box: Box, returned: Annotated[int, Says(help="unused slips that came back")]
    ) -> Receipt:
        """Publish the answers of a box that was given back, if there are ten or more new ones."""
        async with self._desk.turns.turn():
            row = self._own(box)
            if not self._is_over(row):
                raise Conflict(
                    "patients still draw from this box",
                    hint="early results would tell the facility who answered",
                )
            self._desk.days.must_be_sure()
            new = sorted(self._new((await self._answers([row]))[box]), key=lambda e: e.secret)
            new = new if len(new) >= rules.BATCH_MIN else []
            columns = [[each.ticks[at] for each in new] for at in range(len(QUESTIONS))]
            tally = tuple(
                (e.count(Tick.YES), e.count(Tick.PARTLY), e.count(Tick.NO)) for e in columns
            )
            secrets = tuple(each.secret for each in new)
            body = rules.FeedbackResult(box=box, returned=returned, secrets=secrets, tally=tally)
            return await self._desk.submit(validated_body(lambda: body))

    @act(ADMIN_ROLES, example="3f2a")
    async def comments(self, box: Box) -> SlipComments:
        """Read what patients wrote on the slips of a box; only its council can."""
        every = (await self._answers([self._own(box)]))[box]
        first = _first(every)
        texts = sorted(each.text for each in first if each.text)
        return SlipComments(texts=tuple(texts), twice=len(every) - len(first))

    # --- at the facility ----------------------------------------------------------------------

    @act(BILL_ROLES, example="3f2a 175 5 190", reads_to="decide")
    async def account(
        self,
        box: Box,
        drawn: Annotated[int, Says(help="how many slips patients took")],
        void: Annotated[int, Says(help="how many slips were spoilt")],
        visits: Annotated[
            int, Says(help="how many visits there were while the box was in use", limit=10**6)
        ],
    ) -> Receipt:
        """Return a feedback box to the council, and enter how many slips were used."""
        row = BOXES.get(self._desk.state(), box)
        if row is None or row.place != clinic_of(self._desk).place:
            raise (NotFound if row is None else Denied)(say("this box is another facility's"))
        if row.answers and self._account(row):
            raise Conflict("this box has results, so its numbers can no longer be changed")
        if drawn + void > row.slips:
            raise Invalid(say("this box has only {0} slips", row.slips))
        body = rules.FeedbackAccount(box=box, drawn=drawn, void=void, visits=visits)
        return await self._desk.submit(validated_body(lambda: body))

    # --- anywhere else ------------------------------------------------------------------------

    @act(BILL_ROLES, does="Save")
    async def collect(
        self, *, stop: Annotated[bool, Says(help="take part no longer")] = False
    ) -> SlipTaken:
        """Collect feedback slips about other facilities here; the answers are sent weekly."""
        if not stop or self._week() is not None:
            await self._send(last=stop)
        return SlipTaken(waiting=0)

    @act(BILL_ROLES, example="ABCD-EFGH-IJKL-MNOP --respect yes --waiting no", does="Save")
    async def answer(
        self,
        slip: Annotated[str, Says(help="the code inside the slip", limit=64)],
        *,
        respect: Annotated[Tick, Says(help="were you treated with respect?")] = Tick.BLANK,
        explained: Annotated[
            Tick, Says(help="did you understand what you were told?")
        ] = Tick.BLANK,
        waiting: Annotated[Tick, Says(help="were you seen soon enough?")] = Tick.BLANK,
        medicines: Annotated[
            Tick, Says(help="did you get the medicines that you needed?")
        ] = Tick.BLANK,
        harm: Annotated[Tick, Says(help="did a medicine make you feel ill?")] = Tick.BLANK,
        text: Annotated[
            str, Says(help="only the council reads it", limit=900, seen_by="county")
        ] = "",
        correct: Annotated[
            bool, Says(help="replace answers that were typed in wrongly here")
        ] = False,
    ) -> SlipTaken:
        """Enter a patient's feedback slip about another facility."""
        desk, ticks = self._desk, (respect, explained, waiting, medicines, harm)
        secret, box = self._slip(slip)
        is_own, council = (
            holds_office(desk, box.council),
            office_holder(desk.state(), box.council),
        )
        if not any(ticks) and not text.strip():
            raise Invalid("nothing was answered")
        if council is None or council.revoked:
            raise Invalid("the council of this slip can read no answers any longer")
        if not is_own and self._week() is None:
            raise Invalid("this device takes no slips", hint="`p2pmed feedback collect`")
        sealed = slips.sealed(
            validated_body(lambda: Slip(secret, ticks, text.strip())), council.box_key
        )
        table = _OWN if is_own else _OUT
        held, mark = self._waiting(table), slips.mark_of(desk.key, secret)
        before = next((key for key in held if key.endswith(mark)), None)
        if before and not correct:
            hint = "if that was a typing error, say so (--correct)"
            raise Conflict("this slip was typed in here already", hint=hint)
        if correct and not before:
            hint = "the council can type it in, and that counts"
            raise NotFound("no answer of this slip waits here", hint=hint)
        key = before or len(held).to_bytes(4, "big") + mark
        table.put(desk.disk, key, sealed)
        await desk.flush()
        return SlipTaken(waiting=len(self._waiting(_OUT)))

    @act(BILL_ROLES, reads_to="decide")
    async def send(self) -> Receipt:
        """Send this week's bag early; doing so after each answer would tell when it was given."""
        if self._week() is None:
            raise Invalid("this device takes no slips", hint="`p2pmed feedback collect`")
        return await self._send()

    async def keep(self) -> None:
        """Background task: a bag in each week, whether or not anybody answered."""
        while True:
            await asyncio.sleep(LOOK_S)
            with suppress(P2pmedError), self._node.sessions.unattended():  # at the next look, then
                await self.send_if_due()

    async def send_if_due(self) -> None:
        """Send a bag if this device collects, and has sent none this week."""
        if self._week() not in (None, self._desk.days.this_day() // 7):
            await self._send()

    # --- how ----------------------------------------------------------------------------------

    async def _send(self, *, last: bool = False) -> Receipt:
        async with self._desk.turns.turn():
            desk, waiting = self._desk, self._waiting(_OUT)
            slots = list(waiting.values())
            while not slots or len(slots) % BAG_SLOTS:
                slots.append(slips.blank(desk.entropy))
            starts = range(0, len(slots), BAG_SLOTS)
            bags = [rules.FeedbackBag(tuple(slots[at : at + BAG_SLOTS])) for at in starts]
            desk.must_know(bags)
            week = None if last else (desk.days.this_day() // 7).to_bytes(4, "big")
            rows = [WEEK.row(b"", week), *(_OUT.row(key, None) for key in waiting)]
            drafts = [Draft(body=each) for each in bags]
            return (await self._node.submit_drafts(drafts, local=lambda _: rows))[-1]

    def _week(self) -> int | None:
        raw = WEEK.get(self._desk.disk)
        return None if raw is None else int.from_bytes(raw, "big")

    def _waiting(self, table: LocalTable) -> dict[bytes, bytes]:
        return dict(table.rows(self._desk.disk))

    def _slip(self, code: str) -> tuple[bytes, BoxRow]:
        """Raises ``NotFound`` or ``Conflict`` or ``Denied`` with the reason why it is not taken."""
        desk, state = self._desk, self._desk.state()
        councils = dict.fromkeys(row.council for _, row in BOXES.scan(state))
        for secret in slips.secrets_in(code):
            for council in councils:
                row = SLIPS.get(state, council, slips.mark_of(council, secret))
                if row is None or (box := BOXES.get(state, row.box)) is None:
                    continue
                if self._is_at(box.place):
                    raise Denied(
                        "a slip is not taken at the facility that it is about",
                        hint="hand it in at another clinic, a pharmacy or the council",
                    )
                if row.is_spent or desk.days.this_day() > box.day + LATE_DAYS:
                    raise Conflict("this slip has been counted, or is older than a year")
                return secret, box
        raise NotFound(
            "no slip with this code is known here",
            hint="compare the code; if it is right, keep the slip until the council's log has come",
            field="slip",
        )

    def _is_at(self, facility: str) -> bool:
        """Whether this device is at a facility, in a part of it, or in the one it is a part of."""
        own = own_place(self._desk)
        is_above = bool(own) and place_covers(own, facility) and not self.is_council
        return place_covers(facility, own) or is_above

    def _own(self, box: bytes) -> BoxRow:
        row = BOXES.get(self._desk.state(), box)
        if row is None or not holds_office(self._desk, row.council):
            raise (NotFound if row is None else Denied)(
                say("only the council that printed this box can do that")
            )
        return row

    def _account(self, row: BoxRow) -> rules.FeedbackAccount | None:
        found = rules.ACCOUNTS.get(self._desk.state(), row.id, row.place.encode())
        return found.account if found else None

    def _is_over(self, row: BoxRow) -> bool:
        return self._account(row) is not None or self._desk.days.this_day() > row.day + OPEN_DAYS

    def _row(self, slip: Slip) -> rules.SlipRow | None:
        state = self._desk.state()
        councils = with_predecessors(state, self._desk.key)
        rows = (SLIPS.get(state, each, slips.mark_of(each, slip.secret)) for each in councils)
        return next(filter(None, rows), None)

    def _new(self, every: list[Slip]) -> list[Slip]:
        return [e for e in _first(every) if (row := self._row(e)) and not row.is_spent]

    async def _answers(self, boxes: list[BoxRow]) -> dict[bytes, list[Slip]]:
        """By box of this council: all that has come, in the order in which it counts."""
        desk, found = self._desk, {each.id: list[Slip]() for each in boxes}
        if not boxes:
            return found
        since, keys = min(each.hlc for each in boxes), list(desk.secrets().values())
        every = await asyncio.to_thread(slips.opened, self._waiting(_OWN).values(), keys)
        bags = (e for _, e in rules.BAGS.scan(desk.state()) if e.hlc > since - (DAY_MS << 16))
        for bag in sorted(bags, key=lambda each: (each.hlc, each.id)):
            if bag.id not in self._opened and (entry := desk.find(bag.id)):
                body = desk.body(entry)
                assert isinstance(body, rules.FeedbackBag)  # it was filed as one
                self._opened[bag.id] = await asyncio.to_thread(slips.opened, body.slots, keys)
            every += self._opened.get(bag.id, ())
        for slip in every:
            if (row := self._row(slip)) and row.box in found:
                found[row.box].append(slip)
        return found

    def _shown(self, row: BoxRow, come: list[Slip] | None) -> SlipBox:
        said, ticks = self._account(row), zip(QUESTIONS.values(), row.tally, strict=True)
        questions = (
            Ticked(question=text, yes=a, partly=b, no=c, blank=row.answers - a - b - c)
            for text, (a, b, c) in ticks
        )
        return SlipBox(
            box=row.id,
            place=row.place,
            council=self._desk.describe(row.council).name or "",
            day=day_text(row.day),
            slips=row.slips,
            drawn=said.drawn if said else None,
            void=said.void if said else None,
            visits=said.visits if said else None,
            returned=row.returned,
            answers=row.answers,
            percent=round(100 * row.answers / said.drawn) if said and said.drawn else None,
            questions=tuple(questions) if row.answers else (),
            doubts=tuple(_doubts(row, said, self._is_over(row))),
            unpublished=None if come is None else len(self._new(come)),
            may_account=row.place == clinic_of(self._desk).place and row.returned is None,
            may_publish=come is not None and self._is_over(row),
        )


def unfinished(desk: NodeDesk) -> Iterator[str]:
    """Answers that would be lost if this place closed now."""
    if next(iter(_OUT.rows(desk.disk)), None):
        yield say("Slips of feedback wait here: p2pmed feedback send")


def _first(every: list[Slip]) -> list[Slip]:
    """The first use of each slip."""
    return list({each.secret: each for each in reversed(every)}.values())


def _doubts(row: BoxRow, said: rules.FeedbackAccount | None, is_over: bool) -> Iterator[str]:
    if said is None:
        if is_over:
            yield say("The facility has not said what became of its slips.")
        return
    if row.returned is not None and (known := said.drawn + said.void + row.returned) != row.slips:
        yield say("{0} slips were sent, and {1} are accounted for.", row.slips, known)
    if said.drawn > said.visits:
        yield say("More slips were drawn than there were visits.")
    if row.answers > said.drawn:
        yield say("More slips were answered than were drawn.")
