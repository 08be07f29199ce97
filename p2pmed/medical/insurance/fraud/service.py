"""``node.fraud``: search an insurer's claims, review the signs, and report to an auditor."""

from __future__ import annotations

import asyncio
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import pairwise
from typing import TYPE_CHECKING, Annotated, Final

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.threads import in_thread
from p2pmed.errors import Denied, Invalid, NotFound
from p2pmed.functions.argument_types import Day, DeviceKey
from p2pmed.functions.function import Says, act
from p2pmed.functions.importing.loads import Load, begin, loads_at
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES
from p2pmed.functions.typed_lookups import (
    day_number_of,
    day_text,
    find_by_id_prefix,
    validated_body,
)
from p2pmed.kinds.roles import OVERSEER_ROLES, Role
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.insurance.fraud import formatters, notes
from p2pmed.medical.insurance.fraud.answers import Finding, Findings, PlaceTotal, Summaries, Summary
from p2pmed.medical.insurance.fraud.facts import Care, Fact, Facts, FraudFactKind, Line
from p2pmed.medical.insurance.fraud.patterns import patterns, peers_of
from p2pmed.medical.insurance.fraud.rules import Note, Report, Review, Total
from p2pmed.medical.insurance.fraud.signs import Rule, Sign, grouped, signs, unchecked
from p2pmed.medical.insurance.fraud.table_file import (
    CHARS_MAX,
    SHEET,
    digits_of,
    read_facts,
    shared_phones,
)
from p2pmed.medical.insurance.scheme import HEADS, JudgedClaim, by_family, is_taken_back
from p2pmed.medical.offices import holds_office
from p2pmed.medical.record.names.search_terms import person_of_resource
from p2pmed.mesh.membership import member
from p2pmed.mesh.successors import acts_as_device
from p2pmed.sentences import say
from p2pmed.values import Moment, asdict, replace
from p2pmed.wire import cbor
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.medical.insurance.fraud.context import FraudContext

YEAR_DAYS: Final = 365
CLAIMS_SHOWN: Final = 20
PEOPLE_AT_ONCE: Final = 64
OF_MANY: Final = (Rule.UNUSUAL, Rule.ONE_PHONE)
"""Rules whose signs grow with every claim; a review of one holds for a quarter."""


class Fraud:
    """``node.fraud``: signs of fraud and waste. They advise, and change no verdict."""

    def __init__(self, node: FraudContext) -> None:
        self._node, self._desk = node, node.desk
        self._last: list[Findings] = []
        """The last search, until the node is locked."""
        self._searching = asyncio.Lock()

    def _has(self, device: bytes, *roles: str) -> bool:
        known = member(self._desk.state(), device)
        return known is not None and not set(roles).isdisjoint(known.roles)

    def _must_insure(self) -> None:
        if not self._has(self._desk.key, Role.INSURER):
            raise Denied("only an insurer reads its claims", hint="see `p2pmed fraud reports`")

    @act(ADMIN_ROLES, example="facts.csv", reads_to="decide")
    async def load(
        self,
        table: Annotated[
            str,
            Says(
                form="table",
                sheet=SHEET,
                limit=CHARS_MAX,
                help="a table with the columns fact, about, value, from, until",
            ),
        ],
    ) -> Receipt:
        """Load beds, outbreaks, packages and other facts for the search for fraud.

        They replace the earlier facts of the sorts that the table has.
        """
        self._must_insure()
        facts = await self._desk.reading(table, lambda desk: read_facts(desk, table))
        sorts = {each.sort for each in facts}
        sorts |= {FraudFactKind.COMMON_PHONE} if FraudFactKind.PHONE in sorts else set()
        note = Note(replaces=tuple(sorted(sorts)), facts=facts)
        await self._desk.by_size(len(table), validated_body, lambda: note)
        run = begin(self._desk, SHEET.loaded_by, table, ())
        async with run.writing(lines=len(facts)):
            return await notes.write(self._node, self._desk.key, note, run.id)

    async def take_back(self, load: Load) -> list[str]:
        """For ``node.tables``: the facts that a table replaced count again."""
        node, every = self._node, await notes.read(self._node)
        gone = {load.id, *(e.id for e in loads_at(node.desk) if e.state == "taken-back")}
        own = (note for entry, note in every if entry.envelope.subject.hex() == load.id)
        current = (each for each in every if each[0].envelope.subject.hex() not in gone)
        facts = notes.facts_in(node, current, set())
        for sort in sorted({each for note in own for each in note.replaces}):
            before = Note(replaces=(sort,), facts=tuple(e for e in facts if e.sort is sort))
            await notes.write(node, node.key, before, load.id)
        return [say("Lines undone: {0}", load.summary.lines)]

    @act(ADMIN_ROLES, example='"Shan mutual"', does="Send", reads_to="decide")
    async def tell(self, insurer: DeviceKey) -> Receipt:
        """Tell an insurer which of its members have died, and which share a phone.

        It learns no name and no phone number.
        """
        node, names = self._node, dict[bytes, str]()
        for patient in node.patients.known():
            await yield_to_loop()
            with suppress(Denied, NotFound):
                for family, keys in node.scheme.book.families_of(patient):
                    if acts_as_device(node.state(), insurer, family.insurer):
                        names[patient] = keys.name.hex()
        if not names:
            raise NotFound("no patient of this place is insured there")
        facts, phones, patients = [], {}, list(names)
        for at in range(0, len(patients), PEOPLE_AT_ONCE):
            histories = node.people.lives(patients[at : at + PEOPLE_AT_ONCE])
            with reads_to("select"):
                deaths = await node.people.deaths(histories)
                people = await node.people.listed(histories)
            read = {names[e]: raw for e, raw in people.items() if raw}
            for patient, died in deaths.items():
                if (day := day_number_of(died)) is not None:
                    facts.append(Fact(FraudFactKind.DIED, names[patient], "", day))
            for name, raw in read.items():
                for number in person_of_resource(raw).phones[:1]:
                    phones[name] = digits_of(number)
        facts += shared_phones(phones, set(), f"{self._desk.key.hex()[:16]} ")
        note = Note(replaces=notes.OF_CLINICS, facts=tuple(facts))
        return await notes.write(node, insurer, validated_body(lambda: note))

    @act(ADMIN_ROLES, example="--since 2027-01-01", words=formatters.found, reads_to="list")
    async def search(
        self,
        *,
        since: Annotated[Day | None, Says(help="the first day of care; else a year ago")] = None,
        until: Annotated[Day | None, Says(help="the last day of care")] = None,
        rule: Annotated[Rule | None, Says(help="only the signs that this rule finds")] = None,
        place: Annotated[str, Says(help="only this provider's", limit=256)] = "",
        most: Annotated[
            int, Says(help="the maximum number of results to list", limit=100_000)
        ] = 100,
    ) -> Findings:
        """Search this insurer's claims for signs of fraud and waste."""
        self._must_insure()
        last = self._desk.days.this_day() if until is None else until
        first = last - YEAR_DAYS + 1 if since is None else since
        if first > last:
            raise Invalid.of("until", "it ends before it begins")
        async with self._searching:
            await self._node.catch_up()
            products = (
                e for e in self._node.scheme.book.products() if holds_office(self._desk, e.insurer)
            )
            if place and all(place not in each.places for each in products):
                raise Invalid(say("{0}: {1} is in none of your products", "place", repr(place)))
            cares, struck, closed = await self._cares(first, last)
            facts = await in_thread(Facts, [*self._facts(await notes.read(self._node))])
            found, missing = await in_thread(_found, cares, facts)
            found += await in_thread(_of_reversed, cares, struck, facts, found)
            if self._last.clear not in self._node.sessions._at_lock:
                self._node.sessions._at_lock.append(self._last.clear)
            self._last[:] = [
                Findings(
                    by=self._desk.describe(self._desk.key),
                    at=Moment(self._desk.now_ms()),
                    since=day_text(first),
                    until=day_text(last),
                    claims=len(cares),
                    totals=(),
                    unchecked=dict(missing + Counter(all=closed)),
                    signs=tuple(found),
                )
            ]
        shown = self.last(rule=rule, place=place, most=most)
        assert shown is not None  # it was just made
        return shown

    def last(
        self, *, rule: Rule | None = None, place: str = "", most: int = 100
    ) -> Findings | None:
        """The last search with today's reviews; ``None`` if there was none since signing in."""
        if not self._last:
            return None
        reviews = {each.sign: each for each in notes.reviews(self._node)}
        every = [
            replace(each, confirmed=seen.confirmed, review=seen.words)
            if (seen := reviews.get(each.sign))
            else each
            for each in self._last[0].signs
        ]
        every.sort(key=lambda e: (e.confirmed is not None, -e.score, -e.amount, e.sign))
        fit = [each for each in every if rule in (None, each.rule) and self._is_at(each, place)]
        more = max(0, len(fit) - most)
        last, current = self._last[0], {each.sign for each in every}
        gone = [
            each.counts
            for each in reviews.values()
            if each.counts and each.sign not in current and last.since <= each.day <= last.until
        ]
        return replace(last, totals=_totals(every, gone), signs=tuple(fit[:most]), more=more)

    def _is_at(self, found: Finding, place: str) -> bool:
        """Whether a claim of the sign is that place's: either of two stays may be the false one."""
        if place in ("", found.place):
            return True
        heads = (HEADS.get(self._desk.state(), each) for each in found.claims)
        return any(each is not None and each.provider == place for each in heads)

    async def _cares(self, first: int, last: int) -> tuple[list[Care], list[Care], int]:
        """Of these days: the claims that stand, those that were reversed, how many are closed."""
        since_ms, cares, closed = self._desk.days.begins_ms(first - 1), [], 0
        struck = list[Care]()
        heads = HEADS.scan(self._desk.state())
        own = [
            (e.family, key)
            for key, e in heads
            if holds_office(self._desk, e.insurer) and e.hlc >> 16 >= since_ms
        ]
        for family, claims in by_family(own).items():
            await yield_to_loop()
            opened = list(self._node.scheme.book.judged((family, each) for each in claims))
            closed += len(claims) - len(opened)
            opened = [e for e in opened if e.first_day <= last and first <= e.last_day]
            cares += [
                _care(e, family, self._charged(e.claim)) for e in opened if not is_taken_back(e)
            ]
            struck += [_care(each, family, None) for each in _reversed(opened)]
        return cares, struck, closed

    def _charged(self, claim: bytes) -> int | None:
        """What the patient paid for a claim's visit; ``None`` without a receipt."""
        with reads_to("select"):
            receipts = [each for each in self._node.cashier.receipts(claim) if not each.cancelled]
        return receipts[-1].before + receipts[-1].total if receipts else None

    def _facts(self, reported: Sequence[tuple[Entry, Note]]) -> Iterator[Fact]:
        """Those that were loaded or told, and the changes of class that the products show."""
        products = [
            e for e in self._node.scheme.book.products() if holds_office(self._desk, e.insurer)
        ]
        places = {path for each in products for path in each.places}
        yield from notes.facts_in(self._node, reported, places)
        for old, new in pairwise(products):
            for path, place in new.places.items() if old.code == new.code else ():
                before = old.places.get(path, place)
                if (before.level, before.list) != (place.level, place.list):
                    yield Fact(FraudFactKind.CLASS, path, "", new.terms.valid_from)

    @act(
        ADMIN_ROLES,
        example='5a1e --confirmed --words "The ward book has no such stay"',
        reads_to="decide",
    )
    async def review(
        self,
        sign: Annotated[str, Says(help="its first digits: `fraud search`", limit=32)],
        *,
        confirmed: Annotated[bool, Says(help="it was fraud or waste; else it is cleared")] = False,
        words: Annotated[
            str, Says(help="what you found; only this device reads it", limit=1_000, seen_by="here")
        ] = "",
    ) -> Receipt:
        """Note what came of looking into a sign. No claim changes by it."""
        known = self._last[0] if self._last else await self.search(most=100_000)
        found = {each.sign: each for each in known.signs}
        one = found[find_by_id_prefix(found, sign, "sign", "see `p2pmed fraud search`")]
        counts = Total(**asdict(_totals([replace(one, confirmed=True)])[0])) if confirmed else None
        note = Note(review=Review(one.sign, confirmed, words.strip(), one.day, counts))
        return await notes.write(self._node, self._desk.key, validated_body(lambda: note))

    @act(ADMIN_ROLES, example="county", does="Send", reads_to="decide")
    async def send(
        self,
        auditor: DeviceKey,
        *,
        since: Annotated[Day | None, Says(help="the first day of care; else a year ago")] = None,
        until: Annotated[Day | None, Says(help="the last day of care")] = None,
    ) -> Receipt:
        """Send a county or a regulator the counts by place and rule, without claims or members."""
        if not self._has(auditor, *OVERSEER_ROLES):
            raise (Invalid if member(self._desk.state(), auditor) else NotFound)(
                "an auditor's device is a county's, a regulator's or the authority's"
            )
        found = await self.search(since=since, until=until, most=0)
        totals = tuple(Total(**asdict(each)) for each in found.totals)
        missing = tuple(sorted((str(rule), count) for rule, count in found.unchecked.items()))
        note = Note(report=Report(found.since, found.until, found.claims, totals, missing))
        return await notes.write(self._node, auditor, validated_body(lambda: note))

    @act(ADMIN_ROLES, words=formatters.reported)
    async def reports(self) -> Summaries:
        """Show the newest report that each insurer has sent to this device."""
        newest = {
            entry.author: Summary(
                by=self._desk.describe(entry.author),
                at=Moment(entry.envelope.hlc >> 16),
                since=report.since,
                until=report.until,
                claims=report.claims,
                totals=tuple(PlaceTotal(**asdict(each)) for each in report.totals),
                unchecked=dict(report.unchecked),
            ).with_reasons(())
            for entry, note in await notes.read(self._node)
            if (report := note.report) and self._has(entry.author, Role.INSURER)
        }
        return Summaries(tuple(newest.values()))


def _care(claim: JudgedClaim, family: bytes, charged: int | None) -> Care:
    lines = (
        Line(
            item=e.item,
            kind=e.kind,
            units=e.units,
            asked=e.asked,
            listed=e.listed,
            per=e.per,
            recorded=e.recorded,
        )
        for e in claim.lines
    )
    return Care(
        claim=claim.claim,
        member=claim.member,
        family=family,
        place=claim.provider,
        level=claim.level,
        currency=claim.currency,
        first=claim.first_day,
        last=claim.last_day,
        lines=tuple(lines),
        referred=claim.visit_kind == "referral",
        due=claim.patient_pays + claim.refund,
        charged=charged,
    )


def _found(cares: Sequence[Care], facts: Facts) -> tuple[list[Finding], Counter[str]]:
    found, missing = (
        list[Sign](),
        Counter[str]({str(e): n for e, n in unchecked(cares, facts).items()}),
    )
    for some in grouped(cares, lambda each: each.currency).values():
        found += [*signs(some, facts), *patterns(some, facts)]
        compared = peers_of(grouped(some, lambda each: each.place))
        missing[Rule.UNUSUAL.value] += sum(each.place not in compared for each in some)
    return [_finding(each) for each in found], missing


def _reversed(claims: Sequence[JudgedClaim]) -> list[JudgedClaim]:
    """Those that the insurer or arbiters reversed, and whose visit was not claimed again."""
    current = {each.visit for each in claims if not is_taken_back(each)}
    return [e for e in claims if e.visit not in current and (e.why or e.arbitrated)]


def _of_reversed(
    cares: Sequence[Care], struck: Sequence[Care], facts: Facts, found: Sequence[Finding]
) -> list[Finding]:
    """The signs that went with reversed claims, so that they can still be confirmed."""
    known, claims = {each.sign for each in found}, {each.claim for each in struck}
    every = _found([*cares, *struck], facts)[0] if struck else ()
    return [
        replace(e, is_reversed=True) for e in every if e.sign not in known and claims & {*e.claims}
    ]


def _finding(sign: Sign) -> Finding:
    care, claims = sign.cares[-1], [each.claim for each in sign.cares]
    named = [care.currency, care.first // (YEAR_DAYS // 4)] if sign.rule in OF_MANY else claims
    place = "" if sign.rule is Rule.ONE_PHONE else care.place
    return Finding(
        sign=labelled_digest("fraud", cbor.encode([sign.rule.value, sign.about, place, named]))[
            :16
        ],
        rule=sign.rule,
        place=care.place,
        day=day_text(care.first),
        score=sign.score,
        amount=sign.amount,
        currency=care.currency,
        why=sign.why,
        excuse=sign.excuse,
        claims=() if sign.rule is Rule.UNUSUAL else tuple(claims[-CLAIMS_SHOWN:]),
        member=care.member if len({each.member for each in sign.cares}) == 1 else None,
    )


def _totals(found: Sequence[Finding], gone: Sequence[Total] = ()) -> tuple[PlaceTotal, ...]:
    """The largest amount first. ``gone`` are confirmed signs whose claims no longer stand."""
    counts = defaultdict[tuple[str, str, str], Counter[str]](Counter)
    for one in gone:
        counts[one.place, one.rule, one.currency].update(confirmed=1, amount=one.amount)
    for each in (each for each in found if each.confirmed or not each.is_reversed):
        unseen = "explained" if each.excuse else "open"
        state = {None: unseen, True: "confirmed", False: "cleared"}[each.confirmed]
        at_stake = each.amount if state in ("open", "confirmed") else 0
        counts[each.place, each.rule.value, each.currency].update({state: 1, "amount": at_stake})
    names = ("open", "explained", "confirmed", "cleared", "amount")
    rows = (
        PlaceTotal(
            place=place, rule=rule, currency=currency, **{name: sums[name] for name in names}
        )
        for (place, rule, currency), sums in counts.items()
    )
    return tuple(sorted(rows, key=lambda each: (-each.amount, each.place, each.rule)))
