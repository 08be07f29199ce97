"""Finds the product and the policy that people mean, and checks what they want to change."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import timedelta
from itertools import chain

from p2pmed.errors import Conflict, Denied, Invalid, NotFound, Unavailable
from p2pmed.functions.columns import money_text
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.typed_lookups import (
    day_text,
    find_by_id_prefix,
    find_row,
    own_place,
    validated_body,
)
from p2pmed.functions.typed_numbers import minor_units
from p2pmed.identity.keys import unknown_device
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.insurance.scheme import rules, scheme_drafts, views
from p2pmed.medical.insurance.scheme.answers import Enrolled, Insurance, Left
from p2pmed.medical.insurance.scheme.book import SchemeBook
from p2pmed.medical.insurance.scheme.claim_prices import Note, used
from p2pmed.medical.insurance.scheme.context import SchemeContext
from p2pmed.medical.insurance.scheme.family import Family, premiums
from p2pmed.medical.insurance.scheme.formatters import NOT_COME
from p2pmed.medical.insurance.scheme.policies import (
    EPOCH,
    Member,
    Policy,
    add_months,
    ceiling_of,
    cover_of,
)
from p2pmed.medical.insurance.scheme.reasons import sentence
from p2pmed.medical.insurance.scheme.rules import MEMBERS_MAX, Insured, SchemePolicy, SchemePremium
from p2pmed.medical.insurance.scheme.scheme_keys import MemberKeys, family_of, member_keys
from p2pmed.medical.insurance.scheme.terms import CoverTerms, Terms
from p2pmed.medical.offices import must_have_succeeded
from p2pmed.medical.patient.chart import Age
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.patients import patient_row
from p2pmed.sentences import say
from p2pmed.wire.codec import Wire


def is_child(age: Age, terms: Terms) -> bool | None:
    """``None`` if the birth date does not decide it."""
    months = terms.adult_age * 12
    return True if age.oldest < months else False if age.youngest >= months else None


class Insuring:
    """Products, families and premiums at one node."""

    def __init__(self, node: SchemeContext, book: SchemeBook) -> None:
        self._node, self._desk, self._book = node, node.desk, book

    def insurer_name(self, product: CoverTerms) -> str:
        """What people call its insurer."""
        return self._desk.describe(product.insurer).name or unknown_device(product.insurer)

    def product(self, text: str) -> CoverTerms:
        """The newest version with this code, or the one with these digits."""
        hint, found = "see `p2pmed scheme products`", self._book.products()
        named = [each for each in found if each.code.casefold() == text.strip().casefold()]
        if len({each.insurer for each in named}) > 1:
            raise Invalid(
                say("several insurers have an insurance product called {0}", text), hint=hint
            )
        if not named and any(each.id.hex().startswith(text) for each in found):
            key = find_row(self._desk.state(), rules.PRODUCTS, text, "product", hint)
            named = [each for each in found if each.id == key]
        if not named:
            raise NotFound(say("no insurance product is called {0}", repr(text[:40])), hint=hint)
        return named[-1]

    def in_force(self, insurer: bytes, code: str, day: int) -> CoverTerms:
        """The version that this facility has signed for a day. Raises ``Conflict``."""
        found = self._book.in_force(insurer, code, own_place(self._desk), day)
        if found is None:
            raise Conflict(
                say("this facility had not signed up to {0} on {1}", code, day_text(day)),
                hint="see `p2pmed scheme products`",
            )
        return found

    def publisher(self) -> bytes:
        """The device key under which this insurer publishes: that of its first laptop."""
        insurer = rules.insurer_of(self._desk.state(), self._desk.key)
        if all(each.insurer != insurer for each in self._book.products()):
            must_have_succeeded(self._desk)
        return insurer

    def must_be_known(self) -> None:
        """Raises ``Conflict`` while the mesh's rules have no scheme."""
        if not self._desk.knows("scheme.product", 1):
            raise Conflict(
                "this insurance is not available until all computers are updated",
                hint=(
                    "update the program on every computer: `p2pmed mesh status` shows which need it"
                ),
                code="older-rules",
            )

    async def write(
        self, body: Wire, *refs: bytes, name: bytes = b"", after: Sequence[Draft] = ()
    ) -> Receipt:
        """Write a transaction that follows ``refs``, perhaps under a ``name``.

        It is stored ``after`` these drafts, all or none.
        """
        self.must_be_known()
        if after:
            draft = Draft(body=validated_body(lambda: body), subject=name, refs=refs)
            return (await self._node.submit_drafts([*after, draft]))[-1]
        return await self._desk.submit(validated_body(lambda: body), patient=name, refs=refs)

    def families(self, patient: bytes) -> list[tuple[Family, MemberKeys]]:
        """A person's families, under all linked registrations. Raises ``Denied``."""
        found = self._book.families_of(patient)
        for other in self._node.linking.person(patient):
            with suppress(Denied, NotFound):
                found += self._book.families_of(other) if other != patient else []
        return found

    def _topics(self, patient: bytes) -> list[bytes]:
        """Under which a person's policies stand, if another place has registered her."""
        desk, found = self._desk, list[bytes]()
        for each in self._node.linking.person(patient) if not desk.asking.holds_all() else ():
            row = patient_row(desk.state(), each)
            if row and desk.asking.is_foreign(desk.describe(row.author).place):
                found += chain(*self._book.topics_of(each))
        return found

    def may_miss_policies(self, patient: bytes) -> bool:
        """Whether the county may have policies or premiums of a person that have not come."""
        if not (topics := self._topics(patient)) or self._desk.asking.holds_all(*topics):
            return False
        # Under older rules whole logs come, and no want is ever answered.
        return self._node.desk.syncs_by_need or not self.families(patient)

    def _must_have_come(self, patient: bytes) -> None:
        if self.may_miss_policies(patient):
            raise Unavailable(NOT_COME, code="policy-awaited")

    async def fetch_policies(self, patient: bytes) -> None:
        """Ask for a visitor's policies. Raises ``Unavailable`` if none is here, and may come."""
        await self._desk.asking.fetch_all(*self._topics(patient))
        if not self.families(patient):
            self._must_have_come(patient)
        if self._node.desk.scope.counties():  # her names have led to her families
            await self._desk.asking.fetch_all(*self._topics(patient))

    def policy(self, patient: bytes, code: str) -> tuple[Family, Policy, MemberKeys]:
        """A patient's newest policy; of several in one product, that which is paid best."""
        return self.policies(patient, code)[0]

    def policies(self, patient: bytes, code: str) -> list[tuple[Family, Policy, MemberKeys]]:
        """A patient's newest policy in one product, and any that a cut-off place wrote beside it.

        Most paid comes first, then an unpaid one from here, then the one that claims go to.
        """
        today = self._desk.days.this_day()
        found = [
            (family, present(family, keys.name, today)[-1], keys)
            for family, keys in self.families(patient)
        ]
        found = [e for e in found if code.casefold() in ("", e[1].product.code.casefold())]
        found.sort(key=lambda each: each[1].last_day)
        found = [each for each in found if _stays(each[1], each[2].name, today)] or found[-1:]
        if not found:
            self._must_have_come(patient)
            raise NotFound(say("No policy of this person is known here."))
        if len({(family.insurer, policy.product.code) for family, policy, _ in found}) > 1:
            codes = ", ".join(policy.product.code for _, policy, _ in found)
            raise Invalid(say("which insurance product: {0}?", codes))

        def rank(each: tuple[Family, Policy, MemberKeys]) -> tuple[int, bool, int, bytes]:
            own = present(each[0], each[2].name, today)
            paid, is_away = (
                sum(e.paid for e in own),
                not clinic_of(self._desk).has_place(own[0].home),
            )
            return -paid, is_away and not paid, -own[0].start, own[0].id

        return sorted(found, key=rank)

    async def entry(self, product: CoverTerms, key: bytes, patient: bytes, day: int) -> Insured:
        """Somebody's entry in a policy that covers from ``day``."""
        with self._node.reader.nameless(), reads_to("select"):
            chart = await self._node.charts.read(patient, day=EPOCH + timedelta(days=day))
        await self._node.reader.reading(lines=[(patient, Category.DEMOGRAPHICS)])  # age and death
        number, dues = patient.hex()[:8], product.terms.dues
        if chart.died:
            raise Conflict(say("patient {0} has died", number), code="patient-died")
        child = dues.per_adult != dues.per_child and is_child(chart.age, product.terms)
        if child is None:
            reported = say("the premium depends on the age of patient {0}", number)
            raise Invalid(reported, hint="record the birth date first")
        await self._desk.asking.fetch_all(*self._topics(patient))
        for family, keys in self.families(patient):
            if family.insurer == product.insurer:
                for each in family.policies:
                    if _stays(each, keys.name, day):
                        until = day_text(each.last_day)
                        raise Conflict(say("patient {0} is insured until {1}", number, until))
        keys = member_keys(self._desk.ring(patient), product.insurer)
        years = product.terms.adult_age - chart.age.oldest // 12
        adult_from = add_months(day, 12 * years) if child else 0
        return scheme_drafts.insured(self._desk, self._book, product.insurer, key, keys, adult_from)

    def among(
        self, family: Family, members: Sequence[Member], people: Sequence[bytes]
    ) -> list[Member]:
        """Those ``members`` who are these people. Raises ``NotFound`` for anybody else."""
        wanted, names = set[bytes](), {each.name for each in members}
        for patient in people:
            known_as = {keys.name for each, keys in self.families(patient) if each.id == family.id}
            if not known_as & names:
                raise NotFound(say("patient {0} is not on this policy", patient.hex()[:8]))
            wanted |= known_as
        return [each for each in members if each.name in wanted]

    async def living(
        self, family: Family, members: Sequence[Member], requests: bytes
    ) -> list[Member]:
        """Those ``members`` whose death no record here knows.

        Raises ``Invalid`` or ``NotFound`` if ``requests`` has died, since the premium is taken on
        that page.
        """
        names, gone = {each.name for each in members}, set[bytes]()
        async for patient in self._desk.paced(await views.dead(self._desk), 50):
            person, known_as = {patient, *self._node.linking.person(patient)}, set[bytes]()
            for one in person:
                with suppress(Denied, NotFound):
                    known_as.add(member_keys(self._desk.ring(one), family.insurer).name)
            with reads_to("select"):
                has_died = known_as & names and await self._node.people.died(patient, unnamed=True)
            if has_died:
                gone |= known_as
                if requests in person:
                    reported = say("patient {0} has died", requests.hex()[:8])
                    raise Invalid(
                        reported, hint="choose a living member of the family to renew the policy"
                    )
        return [each for each in members if each.name not in gone]

    def must_take(self, product: CoverTerms, members: int, start: int) -> None:
        """Raises ``Invalid`` unless the product takes such a policy."""
        most, last = product.terms.dues.most_members or MEMBERS_MAX, product.terms.valid_to
        if not 0 < members <= min(most, MEMBERS_MAX):
            raise Invalid(say("a policy must have 1 to {0} members", min(most, MEMBERS_MAX)))
        if last and start > last:
            raise Invalid(say("a policy of this product cannot begin after {0}", day_text(last)))

    def day(self, day: int | None) -> int:
        """That day, or today. Raises ``Invalid`` for one that is still to come."""
        self._desk.days.must_be_sure()
        if day is not None and day > self._desk.days.this_day():
            raise Invalid.of("date", "{0} is in the future", day_text(day))
        return self._desk.days.this_day() if day is None else day

    def enrolled(self, receipt: Receipt, family: Family, policy: bytes) -> Enrolled:
        """A policy as it is after a change."""
        now = self._book.family(family.insurer, family.key)
        found = next((each for each in now.policies if each.id == policy), None)
        if found is None:
            raise NotFound(receipt.meaning or say("No policy of this person is known here."))
        return Enrolled(
            receipt=receipt,
            start=day_text(found.start),
            end=day_text(found.last_day),
            members=sum(each.left is None for each in found.members),
            premium=found.due(),
            paid=found.paid,
            currency=found.product.currency,
        )

    async def begin(
        self, product: CoverTerms, key: bytes, day: int, start: int, entries: Sequence[Insured]
    ) -> Receipt:
        """Write a new period of a family."""
        members = tuple(sorted(entries, key=lambda each: each.name))
        body = SchemePolicy(family_of(key, product.insurer), product.id, day, start, members)
        return await self.write(body, product.id)

    async def take_premium(
        self, family: Family, policy: Policy, amount: str, number: str, day: int, *, back: bool
    ) -> Enrolled:
        """Write a payment.

        Raises ``Invalid`` or ``NotFound`` for too much, or a receipt that is known.
        """
        if policy.is_cancelled and not back:
            raise Conflict(say("this policy was cancelled"))
        currency, state = policy.product.currency, self._desk.state()
        minor, most = (
            minor_units(amount, currency),
            policy.paid if back else policy.due() - policy.paid,
        )
        if not 0 < minor <= most:
            raise Invalid(
                say("the amount must be above 0, and at most {0}", money_text(most, currency))
            )
        number = "-".join(number.split())
        if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_./:-]{0,63}", number):
            raise Invalid(say("a receipt's number may have only Latin letters and digits"))
        number = number.replace("/", "-")
        paid = premiums(state, self._book.product, family.id)
        is_known = any(
            e.receipt.casefold() == number.casefold() and (e.amount < 0) == back for e in paid
        )
        used = rules.RECEIPTS.scan(state, rules.receipt_key(own_place(self._desk), number))
        if is_known or any(other != family.id for other, _ in used):
            raise Conflict(say("receipt {0} has already been entered", number))
        body = SchemePremium(family.id, policy.id, day, -minor if back else minor, number)
        return self.enrolled(await self.write(body, policy.id), family, policy.id)

    def insured_here(self, text: str) -> tuple[Family, Policy]:
        """A policy of this insurer, by its first digits. Raises ``Invalid`` or ``NotFound``."""
        state = self._desk.state()
        families = {key[16:]: key[:16] for key, _ in rules.POLICIES.scan(state)}
        key = find_by_id_prefix(families, text, "policy", "see `p2pmed scheme policies`")
        family = self._book.insured_here(families[key])
        policy = (
            next((each for each in family.policies if each.id == key), None) if family else None
        )
        if family is None or policy is None:
            raise Invalid(say("only the policy's insurer can decide this"))
        return family, policy


def _stays(policy: Policy, name: bytes, day: int) -> bool:
    """Whether somebody is on a policy on a day or later; an unpaid one is left at once."""
    member = policy.member(name)
    has_begun = policy.paid > 0 or policy.accepted is not None or policy.before or not policy.due()
    return (
        member is not None
        and not policy.is_cancelled
        and policy.last_day >= day
        and (member.left is None or (member.left >= day and bool(has_begun)))
    )


# --- what a member is insured for today, and what is left of each limit. Pure -----------------


def present(family: Family, name: bytes, day: int) -> list[Policy]:
    """A member's policies that have not ended, or else the last."""
    own = [each for each in family.policies if each.member(name)]
    return [each for each in own if each.last_day >= day] or own[-1:]


def insurance(
    family: Family, policy: Policy, product: CoverTerms, name: bytes, place: str, day: int, by: str
) -> Insurance:
    """One policy on a day, as ``place`` can promise it under this version of its product."""
    cover = cover_of([policy], name, day, day)
    why = Note(cover.reason, cover.day, cover.ended)
    member = policy.member(name)
    return Insurance(
        policy=policy.id,
        product=product.id,
        name=product.terms.name or product.code,
        insurer=by,
        currency=product.currency,
        start=day_text(policy.start),
        end=day_text(policy.last_day),
        members=sum(each.left is None for each in policy.members),
        covered=not cover.reason,
        why=sentence(why, product.currency) if cover.reason else "",
        premium=policy.due(),
        paid=policy.paid,
        left=tuple(_left(family, policy, product, name, place)),
        has_left=bool(member and member.left is not None and not _stays(policy, name, day)),
    )


def _left(
    family: Family, policy: Policy, product: CoverTerms, name: bytes, place: str
) -> Iterator[Left]:
    known, here = family.known(), product.places.get(place)
    own = [each for each in known if each.place == place]
    part = (here.part if here else 0) + (product.terms.home_part if place == policy.home else 0)
    part = 100 if here and len(product.places) == 1 else part
    for limit in product.terms.limits:
        whole = ceiling_of(limit, len(policy.members))
        left = max(0, whole - used(product, limit, name, policy.id, known))
        free = max(0, whole * part // 100 - used(product, limit, name, policy.id, own))
        is_shared = limit.what == "ceiling" and limit.per != "treatment"
        yield Left(
            what=limit.what,
            per=limit.per,
            about=" ".join(filter(None, (limit.care, limit.kind, limit.level))),
            whole=whole,
            left=left,
            certain=min(left, free) if is_shared else None,
        )
