"""Drafts a provider's claim from a patient's record."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import timedelta
from difflib import get_close_matches
from fractions import Fraction
from functools import partial
from math import ceil
from typing import Any, Final

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import INPUT_ERRORS, Conflict, Denied, Invalid, NotFound
from p2pmed.functions.columns import money_text
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.typed_lookups import day_text, own_place
from p2pmed.medical.care.visits import (
    ChargedVisit,
    ChargeKind,
    charged_visits,
    charges_of,
    day_of_care,
)
from p2pmed.medical.catalogue.uncoded_words import waiting_in
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.insurance.scheme import views
from p2pmed.medical.insurance.scheme.answers import Quote, Unclaimed
from p2pmed.medical.insurance.scheme.argument_types import counted
from p2pmed.medical.insurance.scheme.book import SchemeBook, charged_ms
from p2pmed.medical.insurance.scheme.charge_items import (
    ListedCharge,
    VisitClaim,
    in_product,
    is_excluded,
)
from p2pmed.medical.insurance.scheme.claim_answers import JudgedClaim, Reason, cost_of
from p2pmed.medical.insurance.scheme.claim_prices import (
    LINES_MAX,
    Bill,
    Case,
    Line,
    Note,
    Verdict,
    asks_age,
    asks_sex,
)
from p2pmed.medical.insurance.scheme.context import SchemeContext
from p2pmed.medical.insurance.scheme.family import Family, reported_lines
from p2pmed.medical.insurance.scheme.family_claims import promise
from p2pmed.medical.insurance.scheme.policies import EPOCH, Policy, cover_of, policy_on
from p2pmed.medical.insurance.scheme.policy_lookup import Insuring, is_child
from p2pmed.medical.insurance.scheme.reasons import sentence
from p2pmed.medical.insurance.scheme.rules import ORDERS
from p2pmed.medical.insurance.scheme.scheme_keys import MemberKeys
from p2pmed.medical.insurance.scheme.terms import CoverTerms, Place
from p2pmed.medical.patient.chart import (
    OpenedChart,
    SourceRecord,
    age_of,
    chart_origins,
    diagnoses_in,
    fhir_date_range,
)
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.refiled_categories import written_ms
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.records import first_record_version
from p2pmed.medical.supply.drugs import HANDED, KIND, PACK_SYSTEM, ReturnPack, pedigree
from p2pmed.medical.supply.medicines import donated_in, units_in_pack
from p2pmed.mesh.colleagues import facility_places, place_when
from p2pmed.sentences import say, say_check
from p2pmed.values import Redacted, replace

CHANGED_DAYS: Final = 31
"""So far back corrections are compared with the claims of their visits."""


class Draft(Redacted, kw_only=True):
    """A claim before it is written."""

    family: Family
    keys: MemberKeys
    case: Case
    verdict: Verdict
    quote: Quote
    closed: bool


class Claiming:
    """Visits, and the claims that they make."""

    def __init__(self, node: SchemeContext, insuring: Insuring, book: SchemeBook) -> None:
        self._node, self._desk, self._insuring, self._book = node, node.desk, insuring, book

    async def open(self, patient: bytes) -> OpenedChart:
        """A patient's record; the reading is audited without the pseudonym."""
        reader = self._node.reader
        with reader.nameless():  # a claim stands beside this reading in the log
            if self._desk.reads_records():
                return await self._node.charts._open(patient)
            with reads_to("select"):  # a clerk is shown the items to claim, and no entry
                opened = await self._node.charts._open(patient)
        await reader.reading(
            lines=((patient, each) for each in (Category.GENERAL, Category.INSURANCE))
        )
        return opened

    async def open_insured(self, patient: bytes) -> OpenedChart:
        """As ``open``; without a policy it raises ``NotFound``, and opens nothing."""
        await self._insuring.fetch_policies(patient)
        if not self._insuring.families(patient):
            raise NotFound(say("No policy of this person is known here."))
        return await self.open(patient)

    def _counter(self, day: int, record: bytes) -> bytes:
        """Name a day without a visit by where ``record`` was written, also after an admission."""
        state = self._desk.state()
        entry = self._desk.find(first_record_version(state, record))
        place = place_when(state, entry.author, entry.envelope.hlc) if entry else ""
        return _counter_name(
            day, place if clinic_of(self._desk).has_place(place) else own_place(self._desk)
        )

    def _first(self, visit: ChargedVisit) -> bytes:
        """What a visit's name is made of; it stays the same when its records are amended."""
        if visit.at_counter:
            return self._counter(visit.first_day, visit.record)
        return first_record_version(self._desk.state(), visit.record)

    def _claims(self, families: Sequence[tuple[Family, MemberKeys]]) -> dict[bytes, bytes]:
        """The claims that stand, by their insurer's name for the visit."""
        return {
            use.visit: claim
            for family, _ in families
            for claim, use in (family.open | family.standing).items()
            if use.counts or claim in family.open
        }

    def _claimed(self, families: Sequence[tuple[Family, MemberKeys]]) -> set[bytes]:
        """The insurers' names of the visits that cannot be claimed again."""
        arbitrated = (each.visit for family, _ in families for each in family.arbitrated)
        return {*self._claims(families), *arbitrated}

    def _is_claimed(self, families: Sequence[tuple[Family, MemberKeys]], first: bytes) -> bool:
        return not self._claimed(families).isdisjoint(keys.visit(first) for _, keys in families)

    def _families(self, patient: bytes) -> list[tuple[Family, MemberKeys]]:
        """A device without the patient's key for insurance bills as if there were none."""
        with suppress(Denied, NotFound):
            return self._insuring.families(patient)
        return []

    def visits(self, patient: bytes, opened: OpenedChart) -> list[ChargedVisit]:
        """This facility's visits of a patient, insured or not, the newest first."""
        return self._own_visits(self._families(patient), opened)

    def claim_of(self, patient: bytes, visit: ChargedVisit) -> VisitClaim:
        """Collect a visit's charges, the patient's insurance cover and the current claim."""
        families, day, place = self._families(patient), visit.first_day, own_place(self._desk)
        names = tuple(keys.visit(self._first(visit)) for _, keys in families)
        claims = self._claims(families)
        current = (self._book.claim(claims[each]) for each in names if each in claims)
        claim = next(filter(None, current), None)
        covering = (
            self._terms(family, policy, day)
            for family, keys in families
            if (policy := policy_on(family.policies, keys.name, day))
            if not cover_of(family.policies, keys.name, day, day).reason
        )
        product = self._book.product(claim.product) if claim else next(covering, None)
        found = self._found(product, replace(visit, last_day=claim.last_day) if claim else visit)
        here = product.places.get(place) if product else None
        return VisitClaim(
            charges=tuple(found),
            names=names,
            is_covered=here is not None,
            currency=product.currency if product else "",
            prices={
                each.item: Fraction(
                    self._claimed_price(product, each.item, here, visit), product.per(each.item)
                )
                for each in found
                if product and here and each.item
            },
            claim=claim,
            differs=claim is not None and self._differs(claim, visit, found),
        )

    def _differs(
        self, claim: JudgedClaim, visit: ChargedVisit, found: Sequence[ListedCharge]
    ) -> bool:
        """A clerk may have claimed fewer units on purpose, so more count only if they are newer."""
        claimed_ms, lines = written_ms(self._node, claim.claim), {e.item: e for e in claim.lines}
        units, newer = Counter[str](), list[str]()
        for each in (each for each in found if each.item and each.units):
            units[each.item] += each.units or 0
            is_open = each.charge.concept is not None and not each.charge.is_restricted
            if is_open and written_ms(self._node, each.charge.record) > claimed_ms:
                newer.append(each.item)
        return (
            claim.first_day != visit.first_day
            or any(each.recorded and each.units > units[each.item] for each in claim.lines)
            or any(item not in lines or units[item] > lines[item].units for item in newer)
        )

    def refiled_since(self, hlc: int) -> list[bytes]:
        """List the patients with a record whose confidentiality a user changed since a time."""
        return views.refiled_since(self._desk, hlc)

    def claimed_since(self, since_ms: int) -> list[bytes]:
        """List the ids of the claims that this facility has made since a given time."""
        return views.sent_since(self._desk, own_place(self._desk), since_ms << 16)

    def decided(self) -> list[bytes]:
        """A claim's id for each decision about this facility's claims, and each order about any."""
        orders = (key[16:48] for key, _ in ORDERS.scan(self._desk.state()))
        return [*(row[3] for row in self._book.decisions()), *orders]

    def with_retractions(self, since_ms: int) -> list[bytes]:
        """Find the patients with a recent record that this facility wrote and then withdrew."""
        return [
            patient
            for patient, records in views.retracted(self._desk, own_place(self._desk)).items()
            if any(written_ms(self._node, each) >= since_ms for each in records)
        ]

    def _own_visits(
        self,
        families: Sequence[tuple[Family, MemberKeys]],
        opened: OpenedChart,
        stay: ChargedVisit | None = None,
    ) -> list[ChargedVisit]:
        """This facility's visits; ``stay`` is one of them, with the nights that a clerk typed."""
        place = own_place(self._desk)
        own = {e.id for e in opened.items if self._desk.describe(e.author).place == place}
        state = self._desk.state()
        records = [each for each in opened.records if first_record_version(state, each[0]) in own]
        stays = self._stays(families, records) | ({stay.record: stay.last_day} if stay else {})
        records = [each for each in records if not self._is_back(each)]
        names, firsts = self._claimed(families), dict[bytes | int, bytes]()
        for record, members in records if names else ():
            if members.get("resourceType") == "Encounter":
                firsts[record] = first_record_version(state, record)
            elif (day := day_of_care(members)) is not None:
                firsts.setdefault(day, self._counter(day, record))
        claimed = [
            key
            for key, first in firsts.items()
            if any(keys.visit(first) in names for _, keys in families)
        ]
        return charged_visits(opened, records, claimed=claimed, stays=stays)

    def _stays(
        self, families: Sequence[tuple[Family, MemberKeys]], records: Sequence[SourceRecord]
    ) -> dict[bytes, int]:
        """The last day of each encounter that has a standing claim as an inpatient's."""
        state = self._desk.state()
        return {
            record: judged.last_day
            for family, keys in families
            for claim, use in (family.open | family.standing).items()
            if use.inpatient and use.member == keys.name
            if use.counts or claim in family.open
            for record, members in records
            if members.get("resourceType") == "Encounter"
            if use.visit == keys.visit(first_record_version(state, record))
            if (judged := self._book.claim(claim))
        }

    def _is_back(self, source: SourceRecord) -> bool:
        """Whether it is a pack that never left the counter."""
        record, members = source
        entry = self._desk.find(record) if members.get("resourceType") == KIND else None
        if entry is None:
            return False
        body = self._desk.body(entry) if entry.kind in HANDED else None
        packs = [
            text_or_empty(each.get("value")).partition("/")[::2]
            for each in json_objects(members.get("identifier"))
            if each.get("system") == PACK_SYSTEM
        ]
        packs += [(getattr(body, "gtin", ""), getattr(body, "serial", ""))] if body else []
        steps = (
            self._desk.find(step)
            for pack in packs
            if "".join(pack).isascii()
            for step in pedigree(self._desk.state(), *pack)
        )
        later = (self._desk.body(e) for e in steps if e and e.envelope.hlc > entry.envelope.hlc)
        part = record if members.get("quantity") else b""
        return any(_takes_back(each, part, is_record=body is None) for each in later)

    def _found(self, product: CoverTerms | None, visit: ChargedVisit) -> list[ListedCharge]:
        in_pack = partial(units_in_pack, self._desk)
        catalogue = self._node.codes.catalogue()
        charges = charges_of(visit, catalogue, visit.restricted)
        parts, found = dict(visit.parts), in_product(product, charges, in_pack, catalogue)
        return [each.less(donated_in(parts.get(each.charge.record, {}))) for each in found]

    def _has_lines(self, patient: bytes, visit: ChargedVisit) -> bool:
        """Whether a product of the patient lists something open of it."""
        return any(
            each.item and each.units and not each.charge.is_restricted
            for family, keys in self._insuring.families(patient)
            if (policy := policy_on(family.policies, keys.name, visit.first_day))
            for each in self._found(self._terms(family, policy, visit.first_day), visit)
        )

    def _terms(self, family: Family, policy: Policy, day: int) -> CoverTerms:
        with suppress(*INPUT_ERRORS):
            return self._insuring.in_force(family.insurer, policy.product.code, day)
        return policy.product

    def unclaimed(self, patient: bytes, opened: OpenedChart) -> list[ChargedVisit]:
        """This facility's visits since the first policy that have no standing claim."""
        families = self._insuring.families(patient)
        since = min(
            (each.start for family, _ in families for each in family.policies), default=None
        )
        return [
            each
            for each in self._own_visits(families, opened)
            if since is not None and each.first_day >= since
            if not self._is_claimed(families, self._first(each))
            if not each.at_counter or self._has_lines(patient, each)
        ]

    def names_of(self, patient: bytes, record: bytes) -> list[bytes]:
        """The pseudonyms under which the patient's insurers know a visit."""
        first = first_record_version(self._desk.state(), record)
        return [keys.visit(first) for _, keys in self._families(patient)]

    def counter_names(self, patient: bytes, day: int) -> list[bytes]:
        """The insurers' pseudonyms for a day without a visit, unless that day is claimed."""
        families, places = (
            self._families(patient),
            facility_places(self._desk.state(), own_place(self._desk)),
        )
        names = (_counter_name(day, place) for place in places)
        unclaimed = (name for name in names if not self._is_claimed(families, name))
        return [keys.visit(name) for name in unclaimed for _, keys in families]

    def is_claimed(self, patient: bytes, record: bytes) -> bool:
        """Whether a visit already has an insurance claim that prevents another one.

        ``record`` may be the id of any version of the visit's record.
        """
        return self._is_claimed(
            self._families(patient), first_record_version(self._desk.state(), record)
        )

    def changed(self, patient: bytes, opened: OpenedChart) -> set[bytes]:
        """Find this facility's insurance claims for a patient that no longer match their visit."""
        charged = self.visits(patient, opened)
        differing = (each for each in charged if self.claim_of(patient, each).differs)
        return self._valid_claims(patient, set(map(self._first, differing)))

    async def all_changed(self, only: bytes | None = None) -> set[bytes]:
        """Find the insurance claims that no longer match a recently corrected medical record.

        ``only`` narrows the search to one patient.
        """
        desk, found = self._desk, set[bytes]()
        since_ms = desk.days.begins_ms(desk.days.this_day() - CHANGED_DAYS)
        lately = (*self.with_retractions(since_ms), *views.corrected_since(desk, since_ms << 16))
        for patient in (each for each in dict.fromkeys(lately) if only in (None, each)):
            await yield_to_loop()
            claims = (family.open | family.standing for family, _ in self._families(patient))
            if any(
                clinic_of(desk).has_place(use.place) for some in claims for use in some.values()
            ):
                with suppress(Denied, NotFound), reads_to("select"):
                    found |= self.changed(patient, await self.open(patient))
        return found

    def undone(self, patient: bytes, opened: OpenedChart) -> set[bytes]:
        """The patient's claims from here that stand although their visit was withdrawn."""
        state = self._desk.state()
        current = {first_record_version(state, record) for record, _ in opened.records}
        every = {first_record_version(state, e.id) for e in opened.items if e.kind == "Encounter"}
        return self._valid_claims(patient, every - current)

    def all_undone(self) -> set[bytes]:
        """The same for all patients. It opens no record, so it writes no audit entry."""
        found = set[bytes]()
        for patient, records in views.retracted(self._desk, own_place(self._desk)).items():
            with suppress(Denied, NotFound):
                found |= self._valid_claims(patient, records)
        return found

    def _valid_claims(self, patient: bytes, visits: set[bytes]) -> set[bytes]:
        """The claims from here for these visits that nobody has taken back."""
        return {
            claim
            for family, keys in self._insuring.families(patient)
            for claim, use in (family.open | family.standing).items()
            if clinic_of(self._desk).has_place(use.place) and use.visit in map(keys.visit, visits)
            if claim not in family.orders or family.orders[claim][1].place is None
        }

    def _insured_on(
        self, patient: bytes, day: int, code: str
    ) -> tuple[Family, MemberKeys, CoverTerms]:
        found = [
            (bool(cover_of(family.policies, keys.name, day, day).reason), family, keys, policy)
            for family, keys in self._insuring.families(patient)
            if (policy := policy_on(family.policies, keys.name, day))
            if code.casefold() in ("", policy.product.code.casefold())
        ]
        if not found:
            raise NotFound(say("No policy of this person is known here."))
        covering = [each for each in found if not each[0]]
        if len(codes := dict.fromkeys(each[3].product.code for each in covering)) > 1:
            raise Invalid(say("which insurance product: {0}?", ", ".join(codes)))
        _, family, keys, policy = min(covering or found, key=lambda e: (-e[3].start, e[3].id))
        return family, keys, self._insuring.in_force(family.insurer, policy.product.code, day)

    def _stay(
        self,
        patient: bytes,
        opened: OpenedChart,
        visit: ChargedVisit | None,
        nights: int | None,
        today: int,
    ) -> ChargedVisit:
        """A visit, or care that is planned today; with typed nights, and what was given in them."""
        stay = visit or ChargedVisit(
            record=b"", first_day=today, last_day=today, emergency=False, parts=()
        )
        if nights is not None:
            stay = replace(stay, last_day=stay.first_day + nights)
        if visit and stay.last_day > today:
            raise Invalid.of("date", "{0} is in the future", day_text(stay.last_day))
        if not visit or stay.last_day <= visit.last_day or visit.at_counter:
            return stay
        regrouped = self._own_visits(self._insuring.families(patient), opened, stay)
        return replace(stay, parts=next(e for e in regrouped if e.record == stay.record).parts)

    def draft(
        self,
        patient: bytes,
        opened: OpenedChart,
        visit: ChargedVisit | None,
        items: Sequence[str] = (),
        *,
        kind: str = "",
        nights: int | None = None,
        product: str = "",
        replaces: JudgedClaim | None = None,
    ) -> Draft:
        """The claim for a visit, or for care that is planned today.

        Raises ``Invalid`` or ``NotFound``.
        """
        today, place = self._insuring.day(None), own_place(self._desk)
        seen = self._stay(patient, opened, visit, nights, today)
        _must_have_lived(patient, opened.died, seen.first_day)
        family, keys, terms = self._insured_on(patient, seen.first_day, product)
        terms = self._as_agreed_then(terms, seen, items)
        found, catalogue = self._found(terms, seen), self._node.codes.catalogue()
        items = self._kept_items(replaces, terms, found, items)
        lines, unclaimed, closed = self._lines(terms, seen, found, items)
        named = [terms.items[each.item] for each in lines]
        person = parse_json(opened.registration, "Patient")
        age = age_of(text_or_empty(person.get("birthDate")), EPOCH + timedelta(days=seen.first_day))
        is_woman = {"female": True, "male": False}.get(text_or_empty(person.get("gender")))
        has_kinds = any(rate.visit for each in named for rate in each.rates)
        visit_kind: Any = kind or ("emergency" if seen.emergency else "ordinary")
        waiting = [kind for _, each in seen.parts for kind, _ in waiting_in(catalogue, each)]
        if diagnoses_in(seen.parts, catalogue):
            waiting = [each for each in waiting if each != "reason"]
        excluded = is_excluded(terms, seen, catalogue)
        is_open = bool(terms.terms.excluded) and "diagnosis" in waiting and not excluded
        bill = Bill(
            member=keys.name,
            visit=keys.visit(self._first(seen) if visit else b""),
            first_day=seen.first_day,
            last_day=seen.last_day,
            claimed_day=max(today, seen.last_day),
            lines=tuple(lines),
            # A referral is told, since it explains what would look like fraud.
            visit_kind=visit_kind if has_kinds or kind == "referral" else "ordinary",
            child=is_child(age, terms.terms) if any(map(asks_age, named)) else None,
            woman=is_woman if any(map(asks_sex, named)) else None,
            # Programs from before the catalogue cannot read ``None``.
            excluded=None if is_open and self._desk.knows("catalogue.define", 1) else excluded,
        )
        case = family.case(terms, place, bill, keys.tag_key)
        verdict, is_sure = promise(case, family.known(but=replaces))
        quote = Quote(
            product=terms.id,
            day=day_text(seen.first_day),
            currency=terms.currency,
            lines=reported_lines(case, verdict.lines),
            insurer_pays=verdict.use.total,
            patient_pays=sum(each.patient for each in verdict.lines),
            certain=is_sure and not is_open,
            unclaimed=tuple(unclaimed),
            uncoded=len(waiting),
            doubts=tuple(self._above_own_prices(terms, seen, found, lines)),
        )
        return Draft(
            family=family, keys=keys, case=case, verdict=verdict, quote=quote, closed=closed
        )

    def _as_agreed_then(
        self, newest: CoverTerms, visit: ChargedVisit, items: Sequence[str]
    ) -> CoverTerms:
        """The version under which a visit is claimed: none pays more than its own price.

        So if a later one has lowered a price of the visit, the earlier one is taken, unless its
        price is above this facility's own and was probably a mistake.
        """
        place, found = own_place(self._desk), self._found(newest, visit)
        codes = [e.item for e in found if e.item] + [
            item_code(newest, counted(e)[0]) for e in items
        ]
        at_ms = charged_ms(self._desk, visit.record, visit.first_day)
        then = self._book.version_at(newest, codes, place, at_ms)
        prices = (
            [e.of_one(code, place, visit.first_day) or 0 for e in (then, newest)] for code in codes
        )
        if all(old <= new for old, new in prices) or self._found(then, visit) != found:
            return newest
        lines = [
            Line(code, 1, self._claimed_price(then, code, then.places[place], visit))
            for code in codes
        ]
        return newest if any(self._above_own_prices(then, visit, found, lines)) else then

    def replacement(
        self,
        patient: bytes,
        opened: OpenedChart,
        claim: JudgedClaim,
        items: Sequence[str] = (),
        *,
        kind: str = "",
        nights: int | None = None,
    ) -> Draft:
        """The claim that would take the place of an earlier one.

        Raises ``NotFound`` or ``Conflict``.
        """
        families = self._insuring.families(patient)
        if self._claims(families).get(claim.visit, claim.claim) != claim.claim:
            raise Conflict(
                "a newer insurance claim was made for this visit", hint="use the newer claim"
            )
        charged = self._own_visits(families, opened)
        visit = {keys.visit(self._first(e)): e for e in charged for _, keys in families}.get(
            claim.visit
        )
        if visit is None or (product := self._book.product(claim.product)) is None:
            raise NotFound(
                say("this visit is not this patient's at this facility, or it was withdrawn")
            )
        if nights is None and visit.last_day == visit.first_day:  # a clerk may have typed them
            nights = claim.last_day - claim.first_day
        kind = kind or claim.visit_kind.removeprefix("ordinary")
        return self.draft(
            patient,
            opened,
            visit,
            items,
            kind=kind,
            nights=nights,
            product=product.code,
            replaces=claim,
        )

    def _kept_items(
        self,
        claim: JudgedClaim | None,
        product: CoverTerms,
        found: Sequence[ListedCharge],
        items: Sequence[str],
    ) -> Sequence[str]:
        """Add to ``items`` what a clerk chose for a claim, unless the record has changed there."""
        if claim is None:
            return items
        claimed_ms, kept = written_ms(self._node, claim.claim), [*items]
        untyped = product.items.keys() - {item_code(product, counted(each)[0]) for each in items}
        for line in (each for each in claim.lines if each.item in untyped):
            given = {e.charge.record: e.units for e in found if e.item == line.item and e.units}
            units, is_newer = (
                sum(given.values()),
                any(written_ms(self._node, e) > claimed_ms for e in given),
            )
            is_changed = is_newer or (line.recorded and units < line.units)
            kept.append(f"{line.item}={units if is_changed else line.units}")
        return kept

    def _above_own_prices(
        self,
        product: CoverTerms,
        visit: ChargedVisit,
        found: Sequence[ListedCharge],
        lines: Sequence[Line],
    ) -> Iterator[str]:
        """Warn of each medicine that costs more once it is claimed, as at the price of its pack."""
        requested, own, claimed = {e.item: e.asked for e in lines}, Counter[str](), Counter[str]()
        given = [e for e in found if e.item in requested and e.charge.kind is ChargeKind.MEDICINE]
        prices = self._node.hooks.own_prices(visit, given, product.currency) if given else ()
        for each, price in zip(given, prices, strict=True):
            if price and each.units:
                own[each.item] += price
                claimed[each.item] += cost_of(
                    each.units, requested[each.item], product.per(each.item)
                )
        for code in sorted(claimed - own):
            sums = (money_text(each[code], product.currency) for each in (claimed, own))
            yield say_check(
                "CAREFUL: {0} costs {1} in the claim, and {2} at your own price.",
                product.items[code].name,
                *sums,
            )

    def _claimed_price(
        self, product: CoverTerms, code: str, place: Place, visit: ChargedVisit
    ) -> int:
        at_ms = charged_ms(self._desk, visit.record, visit.first_day)
        listed = self._book.price_at(product, code, place.path, at_ms)
        if listed is None:
            return product.items[code].price
        return ceil(
            min(listed, product.of_one(code, place.path, visit.first_day) or 0) * product.per(code)
        )

    def _lines(
        self,
        product: CoverTerms,
        visit: ChargedVisit,
        found: Sequence[ListedCharge],
        items: Sequence[str],
    ) -> tuple[list[Line], list[Unclaimed], bool]:
        """What the record says, as the clerk changed it; what is left out; if a line is closed."""
        recorded, units, unclaimed = dict[str, int](), dict[str, int](), []
        typed = Counter[str]()
        for name, count in map(counted, items):
            typed[item_code(product, name)] += count
        for code, count in typed.items():
            counted(f"{code}={count}")  # the sum has the same limit
        for each in found:
            if each.item and each.units:
                recorded[each.item] = recorded.get(each.item, 0) + each.units
                units |= {} if each.charge.is_restricted else {each.item: recorded[each.item]}
            is_hidden = not self._may_name(each)
            is_typed = any(code in typed for code in (each.item, *each.alike))
            is_part = each.charge.concept is not None  # a product may have no fee
            if (why := _left_out(each)) and is_part and not is_typed and not is_hidden:
                reported = Unclaimed(
                    name=each.name, item=each.item, why=why, amount=each.charge.amount
                )
                unclaimed.append(replace(reported, product=each.charge.name))
        place = product.places[own_place(self._desk)]
        lines = [
            Line(
                code,
                count,
                self._claimed_price(product, code, place, visit),
                count <= recorded.get(code, 0),
            )
            for code, count in (units | dict(typed)).items()
            if count
        ]
        if len(lines) > LINES_MAX:
            raise Invalid(say("a claim must have 1 to {0} lines", LINES_MAX))
        secret = {
            code for each in found if each.charge.is_restricted for code in (each.item, *each.alike)
        }
        named = (product.items[each.item] for each in lines)
        # The insurer's name for an item is in no record: the claim first ties it to the patient.
        closed = any(e.code in secret or hinted_restriction(e.name) for e in named)
        return lines, unclaimed, closed

    def _may_name(self, found: ListedCharge) -> bool:
        """Staff who read no records see the product's items, and the medicines that they handle."""
        is_handled = found.charge.kind is ChargeKind.MEDICINE and self._desk.handles_medicines()
        is_known = bool(found.item or is_handled) and not found.charge.is_restricted
        return is_known or self._desk.reads_records()

    def _must_not_wait(
        self, families: Sequence[tuple[Family, MemberKeys]], first: bytes = b""
    ) -> None:
        """Raises ``Conflict`` while the insurer has yet to reverse a claim taken back here."""
        if any(
            claim in family.orders
            and clinic_of(self._desk).has_place(family.orders[claim][1].place)
            for family, keys in families
            for claim, use in family.standing.items()
            if use.counts and use.member == keys.name
            if not first or use.visit == keys.visit(first)
        ):
            raise Conflict(
                say("the arbiters' decision about this claim must be carried out first"),
                hint=say("The insurer settles this claim on its own computer."),
            )

    def visit(
        self, patient: bytes, opened: OpenedChart, record: bytes | None, code: str = ""
    ) -> ChargedVisit:
        """The visit to claim: this one, or the last without a claim.

        Raises ``Invalid`` or ``NotFound``.
        """
        if record is None:
            waiting = self.unclaimed(patient, opened)
            if not waiting:
                today = self._insuring.day(None)
                family, _, terms = self._insured_on(patient, today, code)
                if all(today < each.start for each in family.policies):
                    raise Conflict(sentence(Note(Reason.NOT_IN_FORCE, today), terms.currency))
                self._must_not_wait(self._insuring.families(patient))
                raise NotFound(say("No visit here is waiting for an insurance claim."))
            return waiting[0]
        state, families = self._desk.state(), self._insuring.families(patient)
        record = chart_origins(opened).visit.get(record, record)
        for each in self._own_visits(families, opened):
            if first_record_version(state, each.record) == first_record_version(state, record):
                if self._is_claimed(families, self._first(each)):
                    self._must_not_wait(families, self._first(each))
                    raise Conflict(
                        say("this visit already has an insurance claim"),
                        hint="withdraw that claim first",
                    )
                return each
        raise NotFound(
            say("this visit is not this patient's at this facility, or it was withdrawn")
        )


def _must_have_lived(patient: bytes, died: str, day: int) -> None:
    if (days := fhir_date_range(died)) and (days[1] - EPOCH).days < day:
        reported = say("patient {0} has died", patient.hex()[:8])
        raise Invalid(reported, hint="correct the day of the visit, or of the death")


def item_code(product: CoverTerms, name: str) -> str:
    """The code of the item that a clerk names. Raises ``NotFound``."""
    item = product.items.get(name) or product.by_word.get(name.casefold())
    if item is None:
        near = get_close_matches(name.casefold(), product.by_word, n=3)
        hint = say("did you mean {0}?", ", ".join(near)) if near else ""
        raise NotFound(say("the insurance product has no item {0}", repr(name[:60])), hint=hint)
    return item.code


def _counter_name(day: int, place: str) -> bytes:
    return f"counter {day} {place}".encode()


def _left_out(found: ListedCharge) -> str:
    if found.units == 0:  # it was donated, and nobody pays for it
        return ""
    if found.waits and not found.charge.is_restricted:
        return say("This item was not done, has no result yet, or still needs a code.")
    if found.alike and not found.charge.is_restricted:
        return say("did you mean {0}?", ", ".join(found.alike))
    if not found.item and not found.alike:
        return say("This is not on the insurer's list.")
    if found.charge.is_restricted:
        return say(
            "This item is confidential in the record. Ask the patient before you add it to the "
            "claim."
        )
    return (
        ""
        if found.units
        else say("The record does not give a quantity. Add the item with its quantity.")
    )


def _takes_back(step: object, part: bytes, *, is_record: bool) -> bool:
    """Whether a later step of a pack says that its hand-over did not take place."""
    if not (isinstance(step, ReturnPack) and step.on_counter and step.part == part):
        return False
    # A withdrawn visit's return is written late, when the next patient may have the pack already.
    return not (is_record and step.reason == "undone")
