"""``node.scheme``: publish and sign products, insure families, claim, and settle."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Annotated, Final

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import Conflict, Denied, Invalid, NotFound
from p2pmed.functions.answers import Written
from p2pmed.functions.argument_types import Day, Facility, Patient, PatientRecord
from p2pmed.functions.completeness import reasons_from
from p2pmed.functions.function import Says, act, counts_as_operation
from p2pmed.functions.importing.published_loads import write_table
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF, BILL_ROLES
from p2pmed.functions.typed_lookups import day_text, own_place, validated_body
from p2pmed.functions.typed_numbers import minor_units
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.identity.roles import Role
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.catalogue.results import TEST_KINDS
from p2pmed.medical.insurance.scheme import formatters, rules, scheme_drafts, ties, views
from p2pmed.medical.insurance.scheme.answers import (
    Changed,
    Covered,
    Decided,
    Enrolled,
    Listed,
    Loaded,
    Offer,
    Offered,
    Offers,
    Policies,
    PolicyLine,
    Quote,
    ReviewedClaim,
    Sent,
    Shares,
    SignedProduct,
    Tried,
)
from p2pmed.medical.insurance.scheme.argument_types import (
    ClaimId,
    Items,
    Nights,
    PolicyName,
    ProductName,
    TermsTable,
    VisitKind,
    WhichProduct,
    Why,
)
from p2pmed.medical.insurance.scheme.book import KEY, SchemeBook, by_family
from p2pmed.medical.insurance.scheme.claim_answers import JudgedClaim, Order, Status, is_taken_back
from p2pmed.medical.insurance.scheme.claim_draft import Claiming, item_code
from p2pmed.medical.insurance.scheme.claim_prices import LINES_MAX, Cut, apportion
from p2pmed.medical.insurance.scheme.context import SchemeContext
from p2pmed.medical.insurance.scheme.family import Family, Opened, has_signed
from p2pmed.medical.insurance.scheme.family_claims import Waiting, steps
from p2pmed.medical.insurance.scheme.openimis import FILE_BYTES_MAX, TABLES, Export
from p2pmed.medical.insurance.scheme.policies import add_months, start_of
from p2pmed.medical.insurance.scheme.policy_lookup import Insuring, insurance, present
from p2pmed.medical.insurance.scheme.product_comparison import tried_on
from p2pmed.medical.insurance.scheme.rules import (
    MEMBERS_MAX,
    SchemeAgree,
    SchemeMember,
    SchemeProduct,
    SchemeReport,
    SchemeSettle,
    SchemeStanding,
    SchemeWithdraw,
)
from p2pmed.medical.insurance.scheme.scheme_keys import as_lent
from p2pmed.medical.insurance.scheme.table_file import SHEET, terms_at
from p2pmed.medical.insurance.scheme.terms import CoverTerms, Terms, packed
from p2pmed.medical.offices import holds_office
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.refiled_categories import closed_since
from p2pmed.medical.record.keys.case_keys import RecordKey
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.supply.medicines import spellings_of
from p2pmed.mesh.membership import member
from p2pmed.sentences import say
from p2pmed.storage.named_files import local_path
from p2pmed.values import asdict, replace

LISTED_MAX: Final = 200
AT_ONCE: Final = 128
"""Decisions that are calculated before other work gets its turn."""


class Scheme:
    """``node.scheme``: insurance products, families' policies, and claims."""

    def __init__(self, node: SchemeContext) -> None:
        self._node, self._desk = node, node.desk
        self.book = SchemeBook(node.desk, node.opener.lent_records.for_claims)
        self._insuring = Insuring(node, self.book)
        self.drafts = Claiming(node, self._insuring, self.book)
        self._new_product = asyncio.Event()

    def heard(self, entries: Sequence[Entry]) -> None:
        """Wake ``keep`` when a product has come."""
        if any(each.kind == "scheme.product" for each in entries):
            self._new_product.set()

    async def keep(self) -> None:
        """Background task: decode products as they come."""
        while True:
            await self._node.catch_up()
            await self.book.read_products()
            await self._new_product.wait()
            self._new_product.clear()

    # --- products and policies -------------------------------------------------------------

    @act(ADMIN_ROLES, example="basic.xlsx", words=formatters.offered)
    async def publish(self, table: TermsTable) -> Offered:
        """Publish an insurance product, as the insurer.

        A changed product needs a higher version. It counts at a place once that place signs it.
        """
        terms, left_out = await self._desk.reading(table, lambda desk: terms_at(desk, table))
        receipt = await write_table(self._desk, SHEET, [await self._packed(terms)], left_out.taken)
        return Offered(receipt=receipt, items=len(terms.items), left_out=left_out)

    async def offer(self, terms: Terms) -> Receipt:
        """Publish terms that a program has made. Raises ``Invalid`` or ``Conflict``."""
        return await self._insuring.write(await self._packed(terms))

    async def _packed(self, terms: Terms) -> SchemeProduct:
        self._insuring.must_be_known()
        insurer = self._insuring.publisher()
        for each in self.book.products():
            if (each.insurer, each.code) != (insurer, terms.code):
                continue
            if each.terms.version >= terms.version:
                reported = say("version {0} of {1} is published", each.terms.version, terms.code)
                raise Invalid(reported, hint="give the new product a higher version number")
            if each.currency != terms.currency:
                raise Conflict(
                    say("a product's currency cannot be changed from {0}", each.currency)
                )
        size = 100 * (len(terms.items) + len(terms.prices))
        raw = await self._desk.by_size(size, lambda: packed(validated_body(lambda: terms)))
        return validated_body(lambda: SchemeProduct(terms=raw))

    @act(ADMIN_ROLES, example="basic", words=formatters.signed)
    async def sign(self, product: ProductName) -> SignedProduct:
        """Sign up to an insurance product, and list its items that match none of ours."""
        found, place = self._insuring.product(product), own_place(self._desk)
        if place not in found.places:
            raise Invalid(
                say("this insurance product does not list {0} among its facilities", place),
                hint="ask the insurer",
            )
        rules.PRODUCTS.must_be_open(self._desk.state(), found.id)
        same = (e for e in self.book.products() if e.insurer == found.insurer)
        first = next(each for each in same if each.code == found.code)
        if first.currency != found.currency:  # it was withdrawn, but signed meanwhile
            raise Conflict(say("a product's currency cannot be changed from {0}", first.currency))
        receipt = await self._insuring.write(SchemeAgree(product=found.id), found.id)
        catalogue, listed = await self._node.codes.current(), self._listed()
        rows = [
            ties.tie(found, item, *named.pop())
            for item in found.terms.items
            if ties.tie(found, item).id not in catalogue.rows
            if len(
                named := {
                    *map(listed.__getitem__, listed.keys() & ties.keys_of(found, item, catalogue))
                }
            )
            == 1
        ]
        with suppress(Conflict):  # older rules know no ties: there the exact names serve
            for at in range(0, len(rows), 100):
                await self._node.codes.define(rows[at : at + 100])
        return SignedProduct(receipt=receipt, untied=self._untied(found))

    @act(ADMIN_ROLES, example="basic t1 'Malaria test'", words=formatters.signed, does="Save")
    async def tie(
        self,
        product: ProductName,
        item: Annotated[str, Says(help="the item's code or name", limit=256, seen_by="members")],
        to: Annotated[
            str,
            Says(
                help="a test or service in the catalogue, or a medicine on the list",
                limit=160,
                seen_by="members",
            ),
        ],
    ) -> SignedProduct:
        """Link an insurance product's item to one of our tests, services or medicines."""
        found, catalogue = self._insuring.product(product), await self._node.codes.current()
        row = catalogue.rows.get(to) or catalogue.named(to, TEST_KINDS)
        rows = self._node.medicines.rows().values()
        to = next((e.name for e in rows if to in spellings_of(e)), to)
        key = row.id if row else ties.medicine_key(to)
        if key not in self.claimable():
            raise NotFound(
                say("the catalogue has no such entry"),
                hint="`p2pmed codes rows`, `p2pmed medicines list`",
            )
        tied = ties.tie(found, found.items[item_code(found, item)], *self._listed().get(key, [key]))
        return SignedProduct(
            receipt=await self._node.codes.define([tied]), untied=self._untied(found)
        )

    def _listed(self) -> dict[str, tuple[str, str]]:
        """By a listed medicine's exact names, the keys to which an item is tied."""
        return ties.keys_by_name(self._node.medicines.rows().values())

    def claimable(self) -> dict[str, str]:
        """The names of this place's tests, services and medicines, by the keys of ``ties``."""
        rows = {row.id: row.name() for row in self._node.codes.catalogue().of(*TEST_KINDS)}
        return rows | {
            ties.medicine_key(e.name): e.name for e in self._node.medicines.rows().values()
        }

    def tied(self, product: CoverTerms) -> dict[str, str]:
        """By item, the name of what it is claimed for; empty if it is tied to nothing."""
        names, by_key = self.claimable(), ties.items_by_key(product, self._node.codes.catalogue())
        names |= {code: names[name] for code, name in self._listed().values()}
        found = {code: names[key] for key in by_key if key in names for code in by_key[key]}
        items = (e for e in product.terms.items if e.kind not in ("consultation", "admission"))
        return {each.code: found.get(each.code, "") for each in items}

    def _untied(self, product: CoverTerms) -> tuple[tuple[str, str], ...]:
        return tuple(
            (e, product.items[e].name) for e, name in self.tied(product).items() if not name
        )

    @act(ALL_STAFF, words=formatters.offers)
    def products(self) -> Offers:
        """List the insurance products, and which facilities have signed them."""
        state, found = self._desk.state(), []
        for each in self.book.products():
            signed = [place for place in each.places if has_signed(state, each, place)]
            offer = Offer(
                product=each.id,
                code=each.code,
                name=each.terms.name or each.code,
                version=each.terms.version,
                insurer=self._insuring.insurer_name(each),
                currency=each.currency,
                items=len(each.items),
                signed=tuple(signed),
                unsigned=tuple(place for place in each.places if place not in signed),
            )
            found.append(offer)
        return Offers(products=tuple(found))

    @act(
        BILL_ROLES,
        example="basic --member 3f2a --member 77c0",
        words=formatters.enrolled,
        reads_to="show",
    )
    async def enrol(
        self,
        product: ProductName,
        *,
        members: Annotated[OneOrMore[Patient], Says(items=MEMBERS_MAX)],
        date: Annotated[Day | None, Says(help="the day of enrolment, if before today")] = None,
    ) -> Enrolled:
        """Insure a family, at a facility that has signed the product.

        Cover begins when the premium is paid. The insurer learns a pseudonym for each member.
        """
        day, named = self._insuring.day(date), self._insuring.product(product)
        start = start_of(named.terms.dues, day)
        found = self._insuring.in_force(named.insurer, named.code, start)
        start, key = start_of(found.terms.dues, day), self._desk.entropy.token(KEY)
        people = {min((e, *self._node.linking.person(e))): e for e in members}.values()
        self._insuring.must_take(found, len(people), start)
        entries = [await self._insuring.entry(found, key, each, start) for each in people]
        receipt = await self._insuring.begin(found, key, day, start, entries)
        return self._insuring.enrolled(receipt, self.book.family(found.insurer, key), receipt.id)

    @act(BILL_ROLES, example="3f2a", words=formatters.enrolled, reads_to="show")
    async def renew(
        self,
        patient: Patient,
        *,
        product: WhichProduct = "",
        members: Annotated[
            OneOrMore[Patient], Says(items=MEMBERS_MAX, help="who else stays on the policy")
        ] = (),
    ) -> Enrolled:
        """Renew the policy of a patient's family.

        Within the product's grace, the new period follows without a gap and nobody waits again.
        Members whose death is recorded are left out.
        """
        (family, _, _), day = self._insuring.policy(patient, product), self._insuring.day(None)
        last = family.policies[-1]
        if last.start > day or (
            last.paid < last.due() and last.accepted is None and day <= last.last_day
        ):
            raise Conflict(say("settle the earlier policy, from {0}, first", day_text(last.start)))
        code = last.product.terms.successor or last.product.code
        found = self._insuring.in_force(family.insurer, code, max(day, last.last_day + 1))
        start, written = start_of(found.terms.dues, day, last), family.insured()
        staying = [each for each in last.members if each.left is None]
        if members:  # the only way to leave out somebody whose record was erased
            staying = self._insuring.among(family, staying, (patient, *members))
        living = await self._insuring.living(family, staying, patient)
        self._insuring.must_take(found, len(living), start)
        entries = [written[each.name] for each in living]
        receipt = await self._insuring.begin(found, family.key, day, start, entries)
        renewed = self._insuring.enrolled(receipt, family, receipt.id)
        return replace(renewed, died=len(staying) - len(living))

    @act(BILL_ROLES, example="3f2a 91ab", words=formatters.enrolled, reads_to="show")
    async def join(
        self,
        patient: Patient,
        newcomer: Patient,
        *,
        date: Annotated[Day | None, Says(help="the day of joining, if before today")] = None,
        product: WhichProduct = "",
    ) -> Enrolled:
        """Add somebody to a patient's policy, such as a newborn. Waiting periods begin that day."""
        (family, _, keys), day = self._insuring.policy(patient, product), self._insuring.day(date)
        policies = [each for each in present(family, keys.name, day) if each.last_day >= day]
        if not policies:
            raise Conflict(say("this policy has ended"), hint="renew it first")
        self._insuring.in_force(
            family.insurer, policies[0].product.code, max(day, policies[0].start)
        )
        for each in policies:
            self._insuring.must_take(each.product, 1 + sum(e.left is None for e in each.members), 0)
        entry = await self._insuring.entry(policies[0].product, family.key, newcomer, day)
        bodies = [SchemeMember(family.id, each.id, day, joins=(entry,)) for each in policies]
        receipts = [await self._insuring.write(each, each.policy) for each in bodies]
        return self._insuring.enrolled(receipts[0], family, policies[0].id)

    @act(BILL_ROLES, example="3f2a", words=formatters.enrolled)
    async def leave(
        self,
        patient: Patient,
        *,
        date: Annotated[Day | None, Says(help="the last day of cover, if before today")] = None,
        product: WhichProduct = "",
    ) -> Enrolled:
        """Remove a patient from the family's policy."""
        found, day = self._insuring.policies(patient, product), self._insuring.day(date)
        family, _, keys = found[0]
        policies = present(family, keys.name, day)
        self._insuring.in_force(
            family.insurer, policies[0].product.code, max(day, policies[0].start)
        )
        note_saved_so_far(
            say("the end of one policy's cover"),
            say("remove the patient again, so that the other policies are ended too"),
        )
        bodies = [
            SchemeMember(one.id, each.id, day, leaves=(own.name,))
            for one, _, own in found
            for each in present(one, own.name, day)
        ]
        receipts = [await self._insuring.write(each, each.policy) for each in bodies]
        return self._insuring.enrolled(receipts[0], family, policies[0].id)

    @act(BILL_ROLES, example="3f2a", words=formatters.enrolled)
    async def cancel(self, patient: Patient, *, product: WhichProduct = "") -> Enrolled:
        """Take back a family's policy that was made by mistake: it has never covered anybody."""
        family, policy, _ = self._insuring.policy(patient, product)
        if len(family.policies) > 1:
            raise Conflict(say("a renewal cannot be cancelled: it ends if it is not paid"))
        if policy.paid:
            raise Conflict(say("refund the premium first"))
        if family.known():
            raise Conflict(say("withdraw the family's claims first"))
        self._insuring.in_force(family.insurer, policy.product.code, policy.start)
        everybody = tuple(each.name for each in policy.members)
        body = SchemeMember(family.id, policy.id, policy.start - 1, leaves=everybody)
        receipt = await self._insuring.write(body, policy.id)
        return self._insuring.enrolled(receipt, family, policy.id)

    @act(BILL_ROLES, example="3f2a 100.00 R-2041", words=formatters.enrolled)
    async def pay(
        self,
        patient: Patient,
        amount: Annotated[str, Says(help="such as 25.00, not in cents", seen_by="members")],
        receipt: Annotated[str, Says(help="the number on the receipt", seen_by="members")],
        *,
        date: Annotated[Day | None, Says(help="the day of payment, if before today")] = None,
        back: Annotated[bool, Says(help="it was refunded, or entered by mistake")] = False,
        product: WhichProduct = "",
    ) -> Enrolled:
        """Collect all or part of the premium for a patient's family."""
        (family, policy, keys), day = (
            self._insuring.policy(patient, product),
            self._insuring.day(date),
        )
        unpaid = [e for e in present(family, keys.name, day) if e.paid < e.due()]
        policy = unpaid[0] if unpaid and not back else policy
        self._insuring.in_force(family.insurer, policy.product.code, max(day, policy.start))
        return await self._insuring.take_premium(family, policy, amount, receipt, day, back=back)

    @act(BILL_ROLES, example="3f2a", reads=True, words=formatters.covered, reads_to="show")
    def cover(self, patient: Patient) -> Covered:
        """Show what a patient is insured for, what is left, and the claims."""
        day, place, found = self._desk.days.this_day(), own_place(self._desk), []
        for family, keys in self._insuring.families(patient):
            for policy in present(family, keys.name, day):
                code, on = policy.product.code, max(day, policy.start)
                product = self.book.in_force(family.insurer, code, place, on) or policy.product
                by = self._insuring.insurer_name(product)
                found.append(insurance(family, policy, product, keys.name, place, day, by))
        people = dict.fromkeys((patient, *self._node.linking.person(patient)))
        claims = [self.veiled(e, one) for one in people for e in self.book.of_patient(one)]
        self._node.reader.reading_soon([(patient, Category.INSURANCE)] if found or claims else [])
        is_whole = not self._insuring.may_miss_policies(patient)
        return Covered(policies=tuple(found), claims=tuple(claims), is_whole=is_whole)

    def veiled(self, claim: JudgedClaim, patient: bytes | None = None) -> JudgedClaim:
        """A claim that tells a secret has no lines for a provider's staff who read no records."""
        if holds_office(self._desk, claim.insurer):
            return claim
        later = self.closed_later(claim.claim, patient, claim.first_day)
        claim = replace(claim, closed=True) if later else claim
        is_open = not claim.closed or (self._desk.reads_records() and all(later))
        return claim if is_open else replace(claim, lines=())

    def closed_later(self, claim: bytes, patient: bytes | None = None, day: int = 0) -> list[bool]:
        """For each entry of a claim's days that was closed since: whether this device reads it.

        The claim's ``patient`` and first ``day`` are looked up unless they are given.
        """
        entry = self._desk.find(claim)
        if entry is None or not views.has_refiled(self._desk, entry.envelope.hlc):
            return []
        patient = patient or self.book.patient_of(claim)
        if not patient or not closed_since(self._node, patient, entry, 0):
            return []
        day = day or (judged.first_day if (judged := self.book.claim(claim)) else 1)
        return closed_since(self._node, patient, entry, self._desk.days.begins_ms(day))

    @act(ADMIN_ROLES, words=formatters.policies)
    def policies(
        self, *, unpaid: Annotated[bool, Says(help="only policies not paid in full")] = False
    ) -> Policies:
        """List this insurer's policies that have not ended."""
        state, today, found = self._desk.state(), self._desk.days.this_day(), []
        due = {
            key[:16]: None
            for key, row in rules.POLICIES.scan(state)
            if (product := self.book.product(row.body.product))
            if add_months(row.body.start, product.terms.dues.months) > today
        }
        for family in filter(None, map(self.book.insured_here, due)):
            found += [
                PolicyLine(
                    policy=each.id,
                    code=each.product.code,
                    home=each.home,
                    start=day_text(each.start),
                    end=day_text(each.last_day),
                    members=sum(member.left is None for member in each.members),
                    premium=each.due(),
                    paid=each.paid,
                    currency=each.product.currency,
                    accepted=each.accepted is not None,
                )
                for each in family.policies
                if each.last_day >= today
                if not unpaid or (each.paid < each.due() and not each.is_cancelled)
            ]
        return Policies(policies=tuple(sorted(found, key=lambda each: (each.start, each.policy))))

    @act(ADMIN_ROLES, example="5d01", words=formatters.enrolled)
    async def accept(self, policy: PolicyName) -> Enrolled:
        """Start a policy's cover today, although its premium is not paid in full."""
        family, found = self._insuring.insured_here(policy)
        body = SchemeStanding(family.id, found.id, self._insuring.day(None), ends=False)
        return self._insuring.enrolled(await self._insuring.write(body, found.id), family, found.id)

    @act(ADMIN_ROLES, example="5d01", words=formatters.enrolled)
    async def end(self, policy: PolicyName) -> Enrolled:
        """End a policy after today."""
        family, found = self._insuring.insured_here(policy)
        body = SchemeStanding(family.id, found.id, self._insuring.day(None), ends=True)
        return self._insuring.enrolled(await self._insuring.write(body, found.id), family, found.id)

    @act(ADMIN_ROLES, example="5d01 100.00 QK71X2", words=formatters.enrolled)
    async def receive(
        self,
        policy: PolicyName,
        amount: Annotated[str, Says(help="such as 25.00, not in cents", seen_by="members")],
        receipt: Annotated[str, Says(help="the number on the receipt", seen_by="members")],
        *,
        date: Annotated[Day | None, Says(help="the day of payment, if before today")] = None,
    ) -> Enrolled:
        """Enter a premium that was paid to the insurer itself."""
        family, found = self._insuring.insured_here(policy)
        return await self._insuring.take_premium(
            family, found, amount, receipt, self._insuring.day(date), back=False
        )

    # --- claiming --------------------------------------------------------------------------

    @act(
        BILL_ROLES, example="3f2a --item xray", reads=True, words=formatters.quote, reads_to="show"
    )
    async def quote(
        self,
        patient: Patient,
        *,
        items: Items = (),
        visit: PatientRecord | None = None,
        kind: VisitKind = "",
        nights: Nights = None,
        product: WhichProduct = "",
    ) -> Quote:
        """Show who would pay what, for care that is planned today or for a visit."""
        opened = await self.drafts.open_insured(patient)
        seen = self.drafts.visit(patient, opened, visit) if visit else None
        made = self.drafts.draft(
            patient, opened, seen, items, kind=kind, nights=nights, product=product
        )
        return made.quote

    @act(BILL_ROLES, example="3f2a", words=formatters.sent, reads_to="show")
    async def claim(
        self,
        patient: Patient,
        *,
        items: Items = (),
        visit: PatientRecord | None = None,
        kind: VisitKind = "",
        nights: Nights = None,
        product: WhichProduct = "",
        sure: Annotated[bool, Says(help="claim even if a price is higher than yours")] = False,
        replaces: ClaimId | None = None,
    ) -> Sent:
        """Claim a visit: the one named, or the last that has no claim.

        A day on which medicine was given without a visit counts as one, without a consultation.
        The lines are taken from the record and priced by the list. What is closed in the record is
        claimed only if it is named as an item. A medicine that costs more in the claim than at this
        facility's price is refused unless the caller is ``sure``, it raises ``Invalid`` or
        ``NotFound``.

        ``replaces`` takes that claim back, and claims its visit again as the record has it now.
        """
        opened, back = await self.drafts.open_insured(patient), []
        if replaces:
            withdrawal = self._withdrawal(replaces)
            if (old := self.book.claim(replaces)) is None:
                raise Invalid("this computer has no access to this claim")
            if not self.veiled(old, patient).lines:  # the new one would show them
                raise Denied("this computer has no access to this claim")
            back = [] if is_taken_back(old) else [Draft(body=withdrawal, refs=(replaces,))]
            made = self.drafts.replacement(patient, opened, old, items, kind=kind, nights=nights)
        else:
            seen = self.drafts.visit(patient, opened, visit, product)
            made = self.drafts.draft(
                patient, opened, seen, items, kind=kind, nights=nights, product=product
            )
        if not made.case.bill.lines:
            raise Invalid(say("a claim must have 1 to {0} lines", LINES_MAX))
        if made.quote.doubts and not sure:
            raise Conflict(
                say(
                    "a price in the claim is higher than your own price: confirm it, "
                    "or leave that item out"
                ),
                field="sure",
            )
        body = scheme_drafts.claim(
            *(self._desk, self.book, made.family, made.keys, made.case, made.verdict),
            patient=patient,
            closed=made.closed,
        )
        refs = filter(None, (made.case.product.id, made.case.policy))
        name = scheme_drafts.claim_name(self._node, patient)
        receipt = await self._insuring.write(body, *refs, name=name, after=back)
        return Sent(receipt=receipt, quote=made.quote)

    @act(BILL_ROLES, example="c4c4", does="Withdraw")
    async def withdraw(self, claim: ClaimId) -> Written:
        """Withdraw a claim of this facility. If it was settled, the insurer reverses that."""
        return Written(receipt=await self._insuring.write(self._withdrawal(claim), claim))

    def _withdrawal(self, claim: bytes) -> SchemeWithdraw:
        head, found = rules.claim_head(self._desk.state(), claim), self.book.claim(claim)
        if head is None or not clinic_of(self._desk).has_place(head.provider):
            raise (NotFound if head is None else Invalid)(
                say("only the facility that made a claim can withdraw it")
            )
        if found and found.status in (Status.WITHDRAWN, Status.REVERSED):
            raise Conflict("this claim was already withdrawn")
        self._must_not_be_arbitrated(head.family, claim)
        if rules.is_disputed(self._desk.state(), claim):  # a new claim would escape the decision
            raise Conflict(
                "there is already a dispute about this", hint="see `p2pmed arbitration list`"
            )
        return SchemeWithdraw(head.family, claim)

    @act(BILL_ROLES, example="")
    async def report(
        self, *, date: Annotated[Day | None, Says(help="yesterday if empty")] = None
    ) -> Written:
        """Confirm that this facility has sent claims for all its care up to a day.

        Other places' claims that are not certain yet wait for this.
        """
        day = self._insuring.day(date) - (date is None)
        return Written(receipt=await self._insuring.write(SchemeReport(own_place(self._desk), day)))

    # --- settling --------------------------------------------------------------------------

    @act(ADMIN_ROLES, example="", words=formatters.decided, does="Settle")
    async def settle(self, *, claims: OneOrMore[ClaimId] = ()) -> Decided:
        """Settle all claims whose amount is final, or only those that you name; for the insurer.

        A family's earlier claims are settled with a named one, since they come first. Withdrawals
        and arbiters' orders are carried out too. A diagnosis that waits to be coded excludes
        nothing; the answer names those claims.
        """
        today, named, state = self._insuring.day(None), set(claims), self._desk.state()
        heads = ((f, c, rules.claim_head(state, c)) for f, c in self.book.to_do())
        to_do = by_family((f, c) for f, c, h in heads if h and holds_office(self._desk, h.insurer))
        if not to_do or not named <= {claim for some in to_do.values() for claim in some}:
            self._must_be_insurer(named)
        bodies, unjudged = list[SchemeSettle](), set[bytes]()
        decided, owed, waits, closed = list[bytes](), Counter[str](), 0, 0
        for number, some in to_do.items():
            if named and named.isdisjoint(some):
                continue
            family, opened = self.book.open(number, some)
            waiting = list(filter(None, map(family.waiting, opened))) if family else []
            closed += len(some) - len(waiting)
            if family is None:
                continue
            waiting = _up_to(waiting, named, family.replaced)
            done = list(steps(waiting, family.settled(), today, family.is_final))
            unjudged |= {e.claim for e in waiting if e.case.bill.excluded is None and not e.order}
            currencies = {each.claim: each.case.product.currency for each in waiting}
            for each in done:
                decided.append(each.claim)
                owed[currencies[each.claim]] += each.decision.owed
            waits += len(waiting) - len(done)
            bodies += scheme_drafts.settlements(self._desk, family, opened, done)
            if len(bodies) >= AT_ONCE:
                await self._desk.submit_all(bodies)
                bodies = []
        await self._desk.submit_all(bodies)
        uncoded = tuple(each for each in decided if each in unjudged)
        return Decided(
            claims=tuple(decided), owed=dict(owed), waiting=waits, closed=closed, uncoded=uncoded
        )

    def _must_be_insurer(self, claims: set[bytes]) -> None:
        for claim in claims:
            self._ours(claim)
        if not any(holds_office(self._desk, each.insurer) for each in self.book.products()):
            raise Invalid(say("The insurer settles this claim on its own computer."))

    def _must_not_be_arbitrated(self, family: bytes, claim: bytes) -> None:
        if rules.is_arbitrated(self._desk.state(), family, claim):
            raise Conflict(
                "arbiters have decided what is paid for this claim",
                hint="only a new dispute can change that decision: `p2pmed arbitration open`",
            )

    def _ours(self, claim: bytes) -> tuple[Family, Opened, Waiting]:
        head = rules.claim_head(self._desk.state(), claim)
        if head is None or not holds_office(self._desk, head.insurer):
            raise (NotFound if head is None else Invalid)(
                say("The insurer settles this claim on its own computer.")
            )
        family, opened = self.book.open(head.family, [claim])
        waiting = family.waiting(opened[0]) if family else None
        if family is None or waiting is None:
            raise Invalid("this computer has no access to this claim")
        _, last = rules.last_orders(self._desk.state(), head.family).get(claim, (b"", None))
        was_reversed = last is not None and last.place is not None and claim not in family.orders
        if family.is_withdrawn(claim) or was_reversed:
            raise Conflict("this claim was already withdrawn")
        return family, opened[0], waiting

    async def _decide(
        self, claim: bytes, order: Order, cuts: Sequence[Cut] = (), why: str = ""
    ) -> JudgedClaim:
        """Sign one decision now."""
        family, opened, waiting = self._ours(claim)
        if waiting.order or claim in family.replaced:
            raise Conflict(
                say("the arbiters' decision about this claim must be carried out first"),
                hint="settle the claim",
            )
        self._must_not_be_arbitrated(family.id, claim)
        by_claim: Mapping[bytes, Sequence[Cut]] = {claim: cuts}
        is_open = claim not in family.decided and order is not Order.REVERSE
        wanted = waiting if is_open else replace(waiting, order=(b"", order, 0))
        done = list(
            steps([wanted], family.settled(), self._insuring.day(None), family.is_final, by_claim)
        )
        if not done:
            silent = ", ".join(family.silent(waiting.case))
            raise Conflict(say("Not final yet: waiting for {0}.", silent))
        step = replace(done[0], decision=replace(done[0].decision, why=why))
        [body] = scheme_drafts.settlements(self._desk, family, [opened], [step])
        await self._insuring.write(body, claim)
        return self._shown(claim)

    @act(
        ADMIN_ROLES,
        example='c4c4 2 0 "not in the record"',
        words=formatters.shown,
        does="Settle",
        reads_to="show",
    )
    async def cut(
        self,
        claim: ClaimId,
        line: Annotated[int, Says(help="the line's number in the claim, starting at 1")],
        units: Annotated[int, Says(help="the quantity that you approve")],
        reason: Why,
    ) -> JudgedClaim:
        """Settle a claim with a smaller quantity of one item. Earlier reductions stay."""
        family, opened, waiting = self._ours(claim)
        if self._shown(claim).status is Status.REVERSED:
            raise Conflict("this claim was already withdrawn", hint="reopen the claim first")
        lines = waiting.case.bill.lines
        if not 0 < line <= len(lines) or not 0 <= units < lines[line - 1].units:
            raise Invalid(say("the quantity must be less than was claimed on that line"))
        if not reason.strip():
            raise Invalid(say("{0} is needed", "reason"), code="required")
        cuts = [each for each in family.cuts(opened) if each.line != line - 1]
        return await self._decide(claim, Order.REOPEN, [*cuts, Cut(line - 1, units, reason)])

    @act(
        ADMIN_ROLES,
        example='c4c4 "the patient was not there"',
        words=formatters.shown,
        does="Reverse",
        reads_to="show",
    )
    async def reverse(self, claim: ClaimId, reason: Why) -> JudgedClaim:
        """Reverse a claim: nothing is owed, and ceiling, deductible and units are given back."""
        if self._shown(claim).status is Status.REVERSED:
            raise Conflict("this claim was already withdrawn")
        if not reason.strip():
            raise Invalid(say("{0} is needed", "reason"), code="required")
        return await self._decide(claim, Order.REVERSE, why=reason)

    @act(ADMIN_ROLES, example="c4c4", words=formatters.shown, does="Settle", reads_to="show")
    async def reopen(self, claim: ClaimId) -> JudgedClaim:
        """Recalculate a settled claim without reductions; the difference is paid or taken back."""
        return await self._decide(claim, Order.REOPEN)

    @act(ADMIN_ROLES, example="shan/mu")
    async def waive(
        self,
        place: Facility,
        *,
        date: Annotated[Day | None, Says(help="yesterday if empty")] = None,
    ) -> Written:
        """Stop waiting for claims up to a day from a facility that sends none; for the insurer.

        Its later claims get what is left, and the reserve pays what it promised within its part.
        """
        self._must_be_insurer(set())
        if not any(place in each.places for each in self.book.products()):  # every member reads it
            raise NotFound(say("no such place: {0}", repr(place)))
        day = self._insuring.day(None) - 1 if date is None else date
        return Written(receipt=await self._insuring.write(SchemeReport(place, day)))

    def _shown(self, claim: bytes) -> JudgedClaim:
        found = self.book.claim(claim)
        if found is None:
            is_unknown = rules.claim_head(self._desk.state(), claim) is None
            raise (NotFound if is_unknown else Invalid)("this computer has no access to this claim")
        if not holds_office(self._desk, found.insurer):
            self.audit([claim])
        return self.veiled(found)

    def audit(self, claims: Iterable[bytes]) -> None:
        """Audit that these claims, or their bills, are shown; the entry names no patient.

        Only the facility that made a claim knows whose it is. The entry is durable after
        ``node.reader.settled()``.
        """
        reader, shown = self._node.reader, list(dict.fromkeys(claims))
        if reader.viewer() is None or not self._node.sessions.unlocked:
            return

        async def several() -> None:
            await reader.reading(lines=await self.audit_lines(shown))

        if len(shown) > 1:
            reader.soon(several, service="scheme", shown=shown)
        elif shown and (patient := self.book.patient_of(shown[0])):
            reader.reading_soon([(patient, Category.INSURANCE)])

    async def audit_lines(self, shown: Sequence[bytes]) -> list[tuple[bytes, Category]]:
        """Internal: patient and category that showing these claims tells of."""
        found = [self.book.patient_of(each) async for each in self._desk.paced(shown, 16)]
        return [(each, Category.INSURANCE) for each in found if each]

    def insurance_topics(self, patient: bytes) -> tuple[list[bytes], list[bytes]]:
        """Hook: a patient's names as a member, and the families that they lead to here."""
        return self.book.topics_of(patient)

    def insurance_keys(self, patient: bytes) -> list[RecordKey]:
        """Return the encryption keys that a referral's receiver needs to file insurance claims.

        Other services call this as a hook.
        """
        with suppress(Denied, NotFound):
            by_insurer = {family.insurer: keys for family, keys in self.book.families_of(patient)}
            return [as_lent(keys, insurer) for insurer, keys in by_insurer.items()]
        return []

    def claimed_items(self, claim: bytes) -> tuple[bytes, str, list[tuple[str, int, int]], bool]:
        """Hook: a claim's patient, currency and lines, none if closed; and whether it is void."""
        if not (patient := self.book.patient_of(claim)):
            return b"", "", [], False
        shown = self._shown(claim)
        lines = [(e.item, e.units, e.total_asked) for e in shown.lines]
        return patient, shown.currency, lines, shown.status in (Status.WITHDRAWN, Status.REVERSED)

    @act(BILL_ROLES, name="show", example="c4c4", words=formatters.shown, reads_to="list")
    async def review(self, claim: ClaimId | None = None) -> ReviewedClaim | Listed:
        """Show one claim line by line, or list those that wait and the last ones.

        A claim whose visit was corrected or undone since is marked: take it back.
        """
        if claim is None:
            changed = filter(None, map(self.book.claim, await self.drafts.all_changed()))
            return self._claims(sorted(changed, key=lambda each: (each.first_day, each.claim)))
        shown = self._shown(claim)
        is_own = clinic_of(self._desk).has_place(shown.provider)
        differing = await self.drafts.all_changed(self.book.patient_of(claim)) if is_own else ()
        is_undone = is_own and claim in self.drafts.all_undone()
        return ReviewedClaim(**asdict(shown), is_undone=is_undone, is_changed=claim in differing)

    @counts_as_operation("review")
    @reads_to("list")
    def show(self, claim: ClaimId | None = None) -> JudgedClaim | Listed:
        """Show one claim or list the claims, without checking them against patients' records.

        Unlike ``review`` it does not find corrected visits.
        """
        return self._claims(None) if claim is None else self._shown(claim)

    def _claims(self, changed: Sequence[JudgedClaim] | None) -> Listed:
        undone = self.undone()
        newest = self.book.newest(LISTED_MAX + 1)
        found = (*undone, *(changed or ()), *self.book.waiting(LISTED_MAX), *newest[:LISTED_MAX])
        self.audit(each.claim for each in found if not holds_office(self._desk, each.insurer))
        return Listed(
            claims=tuple({each.claim: self.veiled(each) for each in found}.values()),
            undone=tuple(each.claim for each in undone),
            changed=None if changed is None else tuple(each.claim for each in changed),
            incomplete_because=reasons_from(more=len(newest) > LISTED_MAX),
        )

    def undone(self) -> list[JudgedClaim]:
        """This facility's claims that stand although their visit was undone, oldest first."""
        found = filter(None, map(self.book.claim, self.drafts.all_undone()))
        return sorted(map(self.veiled, found), key=lambda each: (each.first_day, each.claim))

    @act(ADMIN_ROLES, example="basic-2.xlsx", words=formatters.tried)
    async def trial(self, table: TermsTable) -> Tried:
        """Test an insurance product on past claims; nothing is saved.

        Each family's claims are calculated in the order of their days, under the cover they had.
        """
        terms, _ = await self._desk.reading(table, lambda desk: terms_at(desk, table))
        product, heads = CoverTerms(terms), rules.HEADS.scan(self._desk.state())
        found: list[tuple[Changed, bool]] = []
        known = self.book.products()
        # A product that follows no other has no claims of its own, and is tried on all.
        before = {e.id for e in known if product.code in (e.code, e.terms.successor)}
        codes = {(e.insurer, e.code) for e in known if e.id in before or not before}
        meant = {e.id for e in known if (e.insurer, e.code) in codes}
        for number, some in by_family((row.family, key) for key, row in heads).items():
            family, opened = self.book.open(number, some)
            found += tried_on(product, family, opened, meant) if family else []
            await yield_to_loop()
        return Tried(
            claims=len(found),
            currency=product.currency,
            paid=sum(each.paid for each, _ in found),
            would_pay=sum(each.would_pay for each, _ in found),
            unknown=sum(is_unknown for _, is_unknown in found),
            changed=tuple(each for each, _ in found if each.paid != each.would_pay),
        )

    @act(
        ADMIN_ROLES,
        example="export/ TZS --place JMHOS001=shan/county",
        words=formatters.loaded,
        does="Load",
    )
    async def load(
        self,
        folder: Annotated[Path, Says(help="the exported files", form="path", find=local_path)],
        currency: Annotated[str, Says(help="a currency code, such as CNY", seen_by="members")],
        *,
        places: Annotated[
            OneOrMore[str],
            Says(help="each facility's code", metavar="CODE=PLACE", seen_by="members"),
        ] = (),
        dry_run: Annotated[bool, Says(help="only compare; publish nothing")] = False,
    ) -> Loaded:
        """Publish the products of an openIMIS export, and calculate its claims again.

        Its families and claims are compared and not written: they belong to no record here.
        """
        desk, currency = self._desk, currency.upper()
        if not dry_run and Role.INSURER not in getattr(member(desk.state(), desk.key), "roles", ()):
            raise Invalid(
                say("only an insurer can publish an insurance product"), hint="add --dry-run"
            )
        pairs = (each.partition("=") for each in places)
        paths = {code: desk.facility(place) for code, _, place in pairs}
        files = {e: await desk.file(str(folder / f"{e}.jsonl"), FILE_BYTES_MAX) for e in TABLES}
        size = sum(map(len, files.values()))
        export = await desk.by_size(size, Export, files, currency, paths)
        lines, empty = await desk.by_size(size, export.compared)
        insurer = self._insuring.publisher()
        own = {each.code: each.terms for each in self.book.products() if each.insurer == insurer}
        new = []
        for each in export.products.values():
            before = own.get(each.code)
            if before and before.currency != currency:
                raise Conflict(
                    say("a product's currency cannot be changed from {0}", before.currency)
                )
            if not dry_run and (not before or replace(before, version=1) != each.terms):
                new.append(replace(each.terms, version=before.version + 1 if before else 1))
        bodies = [SchemeProduct(terms=await desk.by_size(size, packed, each)) for each in new]
        if bodies:
            self._insuring.must_be_known()
            await desk.submit_all(bodies)
        return Loaded(
            currency=currency,
            products=tuple(each.code for each in export.products.values()),
            published=tuple(each.code for each in new),
            lines=tuple(lines),
            without_lines=empty,
            notes=tuple(export.notes),
        )

    @act(
        ADMIN_ROLES,
        example="basic 7000.00 --first 2026-01-01 --last 2026-03-31",
        words=formatters.shares,
    )
    def divide(
        self,
        product: ProductName,
        fund: Annotated[str, Says(help="such as 25.00, not in cents")],
        *,
        first: Annotated[Day, Says(help="the first day")],
        last: Annotated[Day, Says(help="the last day")],
    ) -> Shares:
        """Preview how a fixed fund is shared among providers, by their settled claims."""
        found, weights = self._insuring.product(product), Counter[str]()
        if not holds_office(self._desk, found.insurer):
            raise Invalid(say("The insurer settles this claim on its own computer."))
        versions = {
            e.id for e in self.book.products() if (e.insurer, e.code) == (found.insurer, found.code)
        }
        for each in self.book.claims():
            if each.product in versions and each.movements and first <= each.first_day <= last:
                weights[each.provider] += each.insurer_pays
        shares = apportion(minor_units(fund, found.currency), weights)
        return Shares(currency=found.currency, shares=dict(sorted(shares.items())))


def _up_to(
    waiting: list[Waiting], named: set[bytes], replaced: Mapping[bytes, bytes]
) -> list[Waiting]:
    """A family's claims up to the last one that is named; all if none is."""
    ranks = {each.claim: each.rank for each in waiting}
    last = max((ranks[claim] for claim in named if claim in ranks), default=None)
    due = {claim for claim in ranks if not named or (last and ranks[claim] <= last)}
    due |= {old for new, old in replaced.items() if new in due}
    return [each for each in waiting if each.claim in due]
