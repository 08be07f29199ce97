"""What this device can read of a scheme: products, families, claims and premiums.

Rule: nothing that was opened is kept, so a claim closes with the key that opened it.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from fractions import Fraction
from typing import Final

from p2pmed.errors import Denied, Invalid, NotFound
from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import clinic_day_at, own_place
from p2pmed.identity import sealing
from p2pmed.kinds.shown_things import Thing
from p2pmed.medical.insurance.scheme import rules, views
from p2pmed.medical.insurance.scheme.claim_answers import JudgedClaim, Movement, Premium, Status
from p2pmed.medical.insurance.scheme.family import Family, Opened, facts, has_signed, premiums
from p2pmed.medical.insurance.scheme.rules import (
    Award,
    Claimed,
    Insured,
    Kept,
    SchemeClaim,
    SchemeShow,
    Sums,
)
from p2pmed.medical.insurance.scheme.scheme_keys import (
    DOMAIN,
    SHORT_BYTES,
    Key,
    MemberKeys,
    family_of,
    from_lent,
    lent_name,
    lock,
    member_keys,
    unlock,
)
from p2pmed.medical.insurance.scheme.terms import CoverTerms, unpacked
from p2pmed.medical.offices import holds_office
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.record.records import first_record_version
from p2pmed.medical.supply.shops import is_in_drawer
from p2pmed.mesh.colleagues import facility_places
from p2pmed.mesh.successors import acts_as_device, with_predecessors
from p2pmed.wire.compressed_tables import PLAIN_BYTES_MAX

KEY: Final = sealing.KEY_BYTES
NOBODY: Final = bytes(16)
"""Follows a claim's key for the insurer; for its own facility the record's pseudonym does."""

_OF_A_FAMILY: Final = (
    *(rules.POLICIES, rules.MEMBERS, rules.PREMIUMS, rules.STATUS_ROWS),
    *(rules.CLAIMS, rules.SETTLEMENT_TABLE, rules.ORDERS),
)


class SchemeBook:
    """``node.scheme.book``: the read side of a scheme."""

    def __init__(self, desk: Desk, lent: Callable[[bytes, bytes], bytes] = lambda *_: b"") -> None:
        self._desk = desk
        self._lent = lent
        """Looks up a key that came with an accepted referral, by patient and name; else empty."""
        self._products: dict[bytes, CoverTerms | None] = {}

    # --- products --------------------------------------------------------------------------

    def product(self, product: bytes) -> CoverTerms | None:
        """A product by its transaction's id."""
        if product not in self._products:
            row = rules.PRODUCTS.get(self._desk.state(), product)
            if row is None:
                return None
            terms = unpacked(row.body.terms)
            self._products[product] = CoverTerms(terms, row.by.author, product) if terms else None
        return self._products[product]

    def products(self) -> list[CoverTerms]:
        """All of them, by code and version; one that was withdrawn too late precedes the rest."""
        state, table = self._desk.state(), rules.PRODUCTS
        ids = (key[len(table.prefix) :] for key, _ in state.scan(table.prefix))
        return sorted(
            filter(None, (self.product(each) for each in ids if table.is_listed(state, each))),
            key=lambda e: (e.code, not table.is_withdrawn(state, e.id), e.terms.version, e.id),
        )

    async def read_products(self) -> None:
        """Decode new products in a thread, so that no request has to."""
        for name, row in list(rules.PRODUCTS.scan(self._desk.state())):
            if name not in self._products:
                await self._desk.by_size(PLAIN_BYTES_MAX, unpacked, row.body.terms)
                self.product(name)

    def in_force(self, insurer: bytes, code: str, place: str, day: int) -> CoverTerms | None:
        """The newest version of a product that is valid on a day, and that ``place`` has signed."""
        found = [
            each
            for each in self.products()
            if (each.insurer, each.code) == (insurer, code) and each.terms.valid_from <= day
            if has_signed(self._desk.state(), each, place)
        ]
        return found[-1] if found else None

    def price_at(self, product: CoverTerms, item: str, place: str, at_ms: int) -> Fraction | None:
        """The price of one unit of a product's item, for care at a moment."""
        day = clinic_day_at(self._desk.days, at_ms)
        newest = product.of_one(item, place, day)
        price = self.version_at(product, [item], place, at_ms).of_one(item, place, day)
        return newest if newest is None or price is None else price

    def version_at(
        self, product: CoverTerms, items: Sequence[str], place: str, at_ms: int
    ) -> CoverTerms:
        """Find the version with these items that held at a moment, or else the first since.

        One that was published later holds for earlier care only if it is dated back.
        """
        day, state = clinic_day_at(self._desk.days, at_ms), self._desk.state()
        same = (
            e for e in self.products() if (e.insurer, e.code) == (product.insurer, product.code)
        )
        older = [
            e
            for e in same
            if e.terms.version < product.terms.version and {*items} <= e.items.keys()
        ]
        for each in reversed(older):
            if each.terms.valid_from <= day and has_signed(state, each, place):
                if not self._is_later(product, each, at_ms):
                    break
                product = each
        return product

    def _is_later(self, product: CoverTerms, before: CoverTerms, at_ms: int) -> bool:
        entry = self._desk.find(product.id)
        if entry is None or (published := entry.envelope.hlc >> 16) <= at_ms:
            return False
        if product.terms.valid_from == before.terms.valid_from:
            return True  # the date was left in an edited sheet, and nobody dated it back
        its_day = clinic_day_at(self._desk.days, published)
        return not 0 < product.terms.valid_from < its_day

    async def premiums(self) -> list[Premium]:
        """All premiums of all insurers, by day. Every member can read them."""
        desk, found = self._desk, list[Premium]()
        families = {key[:16]: None async for key, _ in desk.rows(rules.PREMIUMS)}
        async for family in desk.paced(families, 20):
            found += premiums(desk.state(), self.product, family)
        await desk.by_size(len(found), lambda: found.sort(key=lambda each: (each.day, each.id)))
        return found

    def premiums_here(self, first: int, last: int) -> dict[str, int]:
        """Sum the premiums that this facility took on these days, less refunds, by currency."""
        desk, sums = self._desk, Counter[str]()
        sql = "SELECT key FROM scheme_premium WHERE place = ? AND day BETWEEN ? AND ?"
        keys = {
            key for (key,) in desk.views.query(views.TAKEN, sql, (own_place(desk), first, last))
        }
        entries = ((key, desk.find(key[16:])) for key in sorted(keys))
        keys -= {
            key for key, e in entries if e and not is_in_drawer(desk, e.author, e.envelope.wall)
        }
        for family in sorted({key[:16] for key in keys}):
            for each in premiums(desk.state(), self.product, family):
                sums[each.currency] += each.amount if family + each.id in keys else 0
        return dict(sums)

    # --- keys ------------------------------------------------------------------------------

    def wrap(self, box: bytes, secret: bytes, family: bytes) -> WrappedKeys:
        """A key of this family or of one of its claims, for one reader."""
        return ReaderEnvelope(DOMAIN, (self._desk.network, family)).wrap_for([box], secret)[0]

    def _unwrap(self, reader_keys: Iterable[WrappedKeys | Kept], family: bytes) -> Iterator[bytes]:
        return ReaderEnvelope(DOMAIN, (self._desk.network, family)).all_for(
            reader_keys, self._desk.secrets()
        )

    def _entries(self, family: bytes) -> list[Insured]:
        state = self._desk.state()
        found = [e for _, row in facts(state, rules.POLICIES, family) for e in row.body.members]
        return found + [e for _, row in facts(state, rules.MEMBERS, family) for e in row.body.joins]

    def family(self, insurer: bytes, key: bytes) -> Family:
        """The family with this key, as the ledger has it now."""
        return Family(self._desk.state(), self.product, family_of(key, insurer), insurer, key)

    def _family(self, family: bytes, insurer: bytes, key: bytes) -> Family | None:
        return self.family(insurer, key) if family_of(key, insurer) == family else None

    def insured_here(self, family: bytes) -> Family | None:
        """A family of which this device is the insurer."""
        unwrapped = self._unwrap((each.told for each in self._entries(family)), family)
        insurers = with_predecessors(self._desk.state(), self._desk.key)
        found = (self._family(family, each, key[:KEY]) for key in unwrapped for each in insurers)
        return next(filter(None, found), None)

    def families_of(self, patient: bytes) -> list[tuple[Family, MemberKeys]]:
        """The families in which a patient is or was insured.

        Raises ``Denied`` if this device lacks the patient's key for insurance, and no accepted
        referral brought a member's keys: nothing is known.
        """
        state, found = self._desk.state(), []
        for insurer, keys in self._member_keys(patient).items():
            for number in rules.families_named(state, keys.name):
                doors = (e.door for e in self._entries(number) if e.name == keys.name)
                opened = filter(None, (unlock(keys.key, door, Key) for door in doors))
                family = next(
                    filter(None, (self._family(number, insurer, e.key) for e in opened)), None
                )
                if family and any(each.member(keys.name) for each in family.policies):
                    found.append((family, keys))
        return found

    def topics_of(self, patient: bytes) -> tuple[list[bytes], list[bytes]]:
        """A patient's names as a member, and the families that they lead to here."""
        with suppress(Denied, NotFound):
            names, state = [e.name for e in self._member_keys(patient).values()], self._desk.state()
            return names, [each for name in names for each in rules.families_named(state, name)]
        return [], []

    def _member_keys(self, patient: bytes) -> dict[bytes, MemberKeys]:
        """A patient's member keys, by insurer."""
        insurers = dict.fromkeys(each.insurer for each in self.products())
        try:
            ring = self._desk.ring(patient)
            return {insurer: member_keys(ring, insurer) for insurer in insurers}
        except Denied, NotFound:
            lent = {insurer: self._lent(patient, lent_name(insurer)) for insurer in insurers}
            if not any(lent.values()):
                raise
            return {insurer: from_lent(key) for insurer, key in lent.items() if key}

    def open(
        self, family: bytes, claims: Iterable[bytes], member: MemberKeys | None = None
    ) -> tuple[Family | None, list[Opened]]:
        """Those of a family's claims that open here, or with a member's keys."""
        state, opened, found = self._desk.state(), None, []
        tag_keys: dict[bytes, bytes] = {}
        for claim in claims:
            row = rules.CLAIMS.get(state, family, claim)
            if row is None:
                continue
            for key in self._keys(claim, row, member):
                claimed = unlock(key, row.body.claimed, Claimed) if len(key) == KEY else None
                if claimed is None or family_of(claimed.family_key, row.body.insurer) != family:
                    continue
                opened = opened or self._family(family, row.body.insurer, claimed.family_key)
                name = claimed.bill.member
                if holds_office(self._desk, row.body.insurer) and name not in tag_keys:
                    reported = (each.told for each in self._entries(family) if each.name == name)
                    own = (
                        k for k in self._unwrap(reported, family) if k[:KEY] == claimed.family_key
                    )
                    tag_keys[name] = next(own, b"")[KEY:]
                tag_key = tag_keys.get(name) or claimed.tag_key
                found.append(Opened(id=claim, row=row, key=key, claimed=claimed, tag_key=tag_key))
                break
        return opened, found

    def _keys(
        self, claim: bytes, row: rules.ClaimRow, member: MemberKeys | None
    ) -> Iterator[bytes]:
        if member and (door := unlock(member.key, row.body.door, Key)):
            yield door.key
        if holds_office(self._desk, row.body.insurer):
            yield from (each[:KEY] for each in self._unwrap(row.body.told, row.body.family))
        yield from (key for key, _ in self._kept(claim))
        for _, shown in rules.SHOWN.scan(self._desk.state(), claim):
            yield from self._unwrap(shown.body.told, row.body.family)

    def _kept(self, claim: bytes) -> Iterator[tuple[bytes, bytes]]:
        """A claim's key and patient, at its facility, until the patient is erased."""
        entry = self._desk.find(claim)
        body = self._desk.body(entry) if entry and not entry.is_blank else None
        if isinstance(body, SchemeClaim):
            for each in self._unwrap(body.kept, body.family):
                if not is_erased(self._desk.state(), each[KEY:]):
                    yield each[:KEY], each[KEY:]

    def owed(self, family: bytes, claim: bytes) -> tuple[CoverTerms, int, list[Movement]] | None:
        """Product, calculation and movements of a decided claim of this facility.

        They open after the patient's erasure too, when nothing else of the claim does.
        """
        state = self._desk.state()
        row = rules.CLAIMS.get(state, family, claim)
        if row is None:
            return None
        own = [e for e in facts(state, rules.SETTLEMENT_TABLE, family) if e[1].body.claim == claim]
        own = [each for each in own if acts_as_device(state, each[1].by.author, row.body.insurer)]
        own.sort(key=lambda each: each[1].body.turn)
        for key in self._unwrap(row.body.told, family):
            movements, owed, reserve, sums = [], 0, 0, None
            for number, each in own:
                if (sums := unlock(key[:KEY], each.body.sums, Sums)) is None:
                    break
                change = {"amount": sums.owed - owed, "reserve": sums.reserve - reserve}
                movements.append(
                    Movement(id=number, day=sums.day, because=each.body.because, **change)
                )
                owed, reserve = sums.owed, sums.reserve
            if sums and (product := self.product(sums.product)):
                return product, sums.calculation, movements
        return None

    def was_decided_twice(self, family: bytes, insurer: bytes) -> bool:
        """Whether an insurer used a turn of this family twice, as a restored device does."""
        state = self._desk.state()
        rows = (row for _, row in rules.SETTLEMENT_TABLE.scan(state, family))
        positions = [row.body.turn for row in rows if acts_as_device(state, row.by.author, insurer)]
        return len(set(positions)) < len(positions)

    def key(self, claim: bytes) -> bytes | None:
        """A claim's own key, or ``None`` if the claim is closed to this device."""
        head = rules.claim_head(self._desk.state(), claim)
        opened = self.open(head.family, [claim])[1] if head else []
        return opened[0].key if opened else None

    def share(self, claim: bytes, boxes: Sequence[bytes]) -> SchemeShow:
        """A transaction that opens a claim to further readers. Raises ``Invalid``."""
        head, key = rules.claim_head(self._desk.state(), claim), self.key(claim)
        if head is None or key is None:
            raise Invalid("this computer has no access to this claim")
        reported = tuple(self.wrap(box, key, head.family) for box in dict.fromkeys(boxes))
        return SchemeShow(claim=claim, told=reported)

    def lock_award(self, claim: bytes, amount: int) -> bytes:
        """An award's amount for ``rules.order``, in 104 bytes. Raises ``Invalid``."""
        key = self.key(claim)
        if key is None:
            raise Invalid("this computer has no access to this claim")
        return lock(key, Award(amount), self._desk.entropy, SHORT_BYTES)

    def patient_of(self, claim: bytes) -> bytes | None:
        """Whose claim it is, at the facility that made it; nobody else is told."""
        patient = next((patient for _, patient in self._kept(claim)), None)
        with suppress(Denied, NotFound):  # the right has ended, or the record is erased
            return patient if patient and self._desk.ring(patient) else None
        return None

    # --- claims ----------------------------------------------------------------------------

    def judged(
        self, claims: Iterable[tuple[bytes, bytes]], member: MemberKeys | None = None
    ) -> Iterator[JudgedClaim]:
        """Those of these claims, each given with its family, that open; family by family."""
        for number, some in by_family(claims).items():
            family, opened = self.open(number, some, member)
            if family:
                yield from filter(None, map(family.judged, opened))

    def claim(self, claim: bytes) -> JudgedClaim | None:
        """One claim; ``None`` if it is not here, or closed to this device."""
        head = rules.claim_head(self._desk.state(), claim)
        return next(self.judged([(head.family, claim)]), None) if head else None

    def claim_thing(self, claim: bytes) -> Thing | None:
        """What the county is asked about another place's claim: all that its figures rest on."""
        if (head := rules.claim_head(self._desk.state(), claim)) is None:
            return None
        keys = tuple(table.prefix + head.family for table in _OF_A_FAMILY)
        return Thing(signer=head.author, keys=keys, kept_at=head.provider)

    def claims(self) -> Iterator[JudgedClaim]:
        """Every claim that opens here. This reads all history."""
        return self.judged((row.family, key) for key, row in rules.HEADS.scan(self._desk.state()))

    def newest(self, most: int) -> list[JudgedClaim]:
        """The last claims of this insurer or this place, the newest first."""
        listed = views.newest(self._desk, own_place(self._desk), most)
        found = {each.claim: each for each in self.judged(listed)}
        return [found[claim] for _, claim in listed if claim in found]

    def decisions(self) -> Iterator[tuple[bytes, str, bytes, bytes, bytes]]:
        """Insurer, provider, family, claim and id of each decision that concerns this device."""
        return views.decisions(self._desk, own_place(self._desk))

    def to_do(self) -> list[tuple[bytes, bytes]]:
        """Family and id of this insurer's or this place's claims that wait for the insurer."""
        state, places = (
            self._desk.state(),
            facility_places(self._desk.state(), own_place(self._desk)),
        )
        heads = sorted(rules.OPEN.scan(state), key=lambda each: each[1].hlc)
        insurers = with_predecessors(state, self._desk.key)
        own = (e for e in heads if e[1].insurer in insurers or e[1].provider in places)
        found = dict.fromkeys((row.family, claim) for claim, row in own)
        for claim, (because, row) in rules.last_orders(state).items():
            head = rules.claim_head(state, claim)
            assert head is not None  # an order without one is left out
            if row.place is not None and (head.family, claim) in found:
                del found[head.family, claim]
            elif (head.insurer in insurers or head.provider in places) and not views.is_carried_out(
                self._desk, because, head.insurer
            ):
                found[head.family, claim] = None
        return list(found)

    def waiting(self, most: int | None = None) -> list[JudgedClaim]:
        """The claims of ``to_do`` that open here, by day of care."""
        found = [e for e in self.judged(self.to_do()[:most]) if e.status is not Status.WITHDRAWN]
        return sorted(found, key=lambda each: (each.first_day, each.claim))

    def of_patient(self, patient: bytes) -> list[JudgedClaim]:
        """A patient's own claims, the newest first; none without the patient's key."""
        found: list[JudgedClaim] = []
        with suppress(Denied, NotFound):
            for family, keys in self.families_of(patient):
                uses = ((claim, family.promise(claim)) for claim in family.claims)
                own = [(family.id, c) for c, use in uses if use and use.member == keys.name]
                found += self.judged(own, keys)
        return sorted(found, key=lambda each: (each.first_day, each.claim), reverse=True)


def charged_ms(desk: Desk, record: bytes, day: int) -> int:
    """The moment whose prices a record is billed at: when it was first written, within its day."""
    last, entry = (
        desk.days.begins_ms(day + 1) - 1,
        record and desk.find(first_record_version(desk.state(), record)),
    )
    return max(desk.days.begins_ms(day), min(entry.envelope.hlc >> 16, last)) if entry else last


def by_family(claims: Iterable[tuple[bytes, bytes]]) -> dict[bytes, list[bytes]]:
    """Claims' ids by their family."""
    found: dict[bytes, list[bytes]] = {}
    for family, claim in claims:
        found.setdefault(family, []).append(claim)
    return found
