"""What the books take from the insurance functions: settled claims, reversals and premiums.

A posting names its claim by a tag, under a key that the insurer and the provider have and an
auditor has not. The tag tells what is booked, so only claims with a new decision are opened.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Container
from functools import cache
from typing import TYPE_CHECKING

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import clinic_day_at, own_place
from p2pmed.medical.insurance.claims import CLAIM_TABLE, policy_row, product_row
from p2pmed.medical.insurance.payments.bookkeeping import Due, Received
from p2pmed.medical.insurance.payments.rules import books_for, books_of
from p2pmed.medical.offices import holds_office
from p2pmed.mesh.colleagues import facility_places, place_when
from p2pmed.mesh.membership import member
from p2pmed.values import Redacted, replace
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.medical.insurance.scheme import SchemeBook


class Found(Redacted, kw_only=True):
    """What one insurer has decided about the claims that concern this device."""

    dues: list[Due]
    """Those that are not booked."""
    claims: dict[bytes, bytes]
    """The ids of all the claims, by their tags."""
    closed: int
    """Claims with a decision that is not booked, which do not open here."""


def _tag(key: bytes, *parts: bytes) -> bytes:
    return labelled_digest("booked", key + b"".join(parts))[:16]


def _as_totals(dues: list[Due]) -> list[Due]:
    """A claim's dues if one may have been booked before an earlier one was known.

    Their amounts then no longer say what was booked, so only the difference to their sum is.
    """
    total, day = sum(each.amount for each in dues), max((each.day for each in dues), default=0)
    return [replace(each, amount=total, reserve=0, day=day, is_total=True) for each in dues]


class Dues:
    """Finds the decisions to book: all of them for their insurer, a provider's own for it."""

    def __init__(self, desk: Desk, book: SchemeBook) -> None:
        self._desk, self._book = desk, book
        self._free: set[bytes] = set()
        """Decisions that were opened, and move no money."""

    async def insurers(self) -> set[bytes]:
        """Those who have decided a claim of this facility."""
        decided = {insurer async for insurer, *_ in self._desk.paced(self._book.decisions())}
        decided |= {insurer async for insurer, _ in self._flat()}
        return set(map(self._books(), decided))

    def _books(self) -> Callable[[bytes], bytes]:
        """From an insurer's key to its journal's, for one reading."""
        return cache(lambda insurer: books_for(self._desk.state(), insurer))

    async def of(
        self, insurer: bytes, key_of: Callable[[str], bytes], booked: Container[bytes]
    ) -> Found:
        """``key_of`` gives the key of a provider's tags; ``booked`` are sources to leave out."""
        places, books = facility_places(self._desk.state(), own_place(self._desk)), self._books()
        is_own = insurer == books_of(self._desk.state(), self._desk.key)
        claims, new, dues = dict[bytes, bytes](), dict[tuple[bytes, bytes], set[bytes]](), []
        parties, insurers, closed = dict[bytes, str](), dict[bytes, bytes](), 0
        async for by, party, family, claim, decision in self._desk.paced(self._book.decisions()):
            if books(by) == insurer and (is_own or party in places):
                claims[_tag(key_of(party), claim)] = claim
                if decision not in self._free and _tag(key_of(party), decision) not in booked:
                    new.setdefault((family, claim), set()).add(decision)
                    parties[claim], insurers[claim] = party, by
        families: dict[bytes, list[tuple[bytes, bytes]]] = {}
        for named in new:
            families.setdefault(named[0], []).append(named)
        opened = {
            each.claim: each
            async for some in self._desk.paced(families.values(), 1)
            for each in self._book.judged(some)
        }
        async for (family, claim), decisions in self._desk.paced(new.items()):
            if judged := opened.get(claim):
                currency, rule, movements = judged.currency, judged.rule, list(judged.movements)
            elif sums := self._book.owed(family, claim):  # its patient was erased
                product, calculation, movements = sums
                currency = product.currency
                rule = f"{product.code} {product.terms.version}/{calculation}"
            else:
                closed += 1
                continue
            key, moving = key_of(parties[claim]), [e for e in movements if e.amount or e.reserve]
            self._free |= decisions - {each.id for each in moving}
            own = [
                Due(
                    source=_tag(key, each.id),
                    claim=_tag(key, claim),
                    party=parties[claim],
                    currency=currency,
                    day=each.day,
                    amount=each.amount,
                    reserve=each.reserve,
                    rule=rule,
                )
                for each in moving
            ]
            is_twice = len(movements) > 1 and self._book.was_decided_twice(family, insurers[claim])
            dues += _as_totals(own) if is_twice else own
        async for by, due in self._flat():
            if books(by) == insurer:
                key = key_of(due.party)
                claims[_tag(key, due.claim)] = due.claim
                dues.append(replace(due, source=_tag(key, due.source), claim=_tag(key, due.claim)))
        dues.sort(key=lambda each: each.day)
        return Found(dues=dues, claims=claims, closed=closed)

    def _provider_of(self, claim: bytes, author: bytes, time_ms: int) -> str:
        """The place that sent a claim: under a moved laptop's new one it would be booked again."""
        hlc = sent.envelope.hlc if (sent := self._desk.find(claim)) else time_ms << 16
        return place_when(self._desk.state(), author, hlc) or author.hex()[:12]

    async def _flat(self) -> AsyncIterator[tuple[bytes, Due]]:
        """Claims of ``node.claims``, untagged. They count when final, as their ceiling does."""
        desk, place = self._desk, own_place(self._desk)
        number = 0
        async for claim, row in desk.rows(CLAIM_TABLE):
            if not (number := number + 1) % 50:
                await desk.give_way()
            state = desk.state()
            policy = policy_row(state, row.body.policy) if row.adjudicated else None
            product = product_row(state, policy.product) if policy else None
            author = member(state, row.author)
            if not product or not author:
                continue
            if author.place != place and not holds_office(desk, product.terms.insurer):
                continue
            entry = desk.find(row.adjudicated)
            if entry and desk.news_ms() is not None and not desk.receipt(entry.id).final_place:
                continue
            day = clinic_day_at(desk.days, entry.envelope.wall if entry else row.time)
            due = Due(
                source=row.adjudicated,
                claim=claim,
                party=self._provider_of(claim, row.author, row.time),
                currency=product.terms.currency,
                day=max(0, min(day, desk.days.this_day())),
                amount=row.allowed,
                is_total=True,
                rule=f"{product.terms.product} {product.terms.version}",
            )
            yield product.terms.insurer, due

    async def premiums(self, key: bytes) -> AsyncIterator[Received]:
        """The premiums that were received for this device, an insurer, tagged under ``key``."""
        books, own = self._books(), books_of(self._desk.state(), self._desk.key)
        async for each in self._desk.paced(await self._book.premiums()):
            if books(each.insurer) == own:
                yield Received(
                    source=_tag(key, each.id),
                    currency=each.currency,
                    day=each.day,
                    amount=each.amount,
                    receipt=each.receipt,
                    period=(each.first_day, each.last_day),
                )
