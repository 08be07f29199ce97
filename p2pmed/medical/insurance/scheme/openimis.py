"""Reads a scheme from the tables of openIMIS, and calculates its claims again.

Rule: pure. A table is a file of JSON lines with openIMIS's column names. A row with ``ValidityTo``
is an old version. A row that cannot be read is refused with its file and line.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Any, Final

from p2pmed.errors import Invalid, NotFound, P2pmedError
from p2pmed.functions.typed_lookups import day_number_of, validated_body
from p2pmed.functions.typed_numbers import minor_units
from p2pmed.medical.insurance.scheme.answers import Compared
from p2pmed.medical.insurance.scheme.claim_answers import Reason
from p2pmed.medical.insurance.scheme.claim_prices import Bill, Case, Cut, Line, Priced, Use, judge
from p2pmed.medical.insurance.scheme.policies import Cover, add_months
from p2pmed.medical.insurance.scheme.reasons import sentence
from p2pmed.medical.insurance.scheme.table_file import with_usual_parts
from p2pmed.medical.insurance.scheme.terms import (
    CoverTerms,
    Dues,
    Item,
    Limit,
    Place,
    Price,
    Rate,
    Terms,
)
from p2pmed.sentences import say, say_check
from p2pmed.values import replace

TABLES: Final = (
    *("Product", "Items", "Services", "ProductItems", "ProductServices", "HF", "PLItemsDetail"),
    *("PLServicesDetail", "Insuree", "Policy", "InsureePolicy", "Claim", "ClaimItems"),
    "ClaimServices",
)
FILE_BYTES_MAX: Final = 4 * 1024 * 1024
ROWS_MAX: Final = 30_000
"""Lines of a file."""
CELLS_MAX: Final = 300_000
"""Items, places and prices, counted again for each product."""
POLICIES_MAX: Final = 200
"""Of one person, with their old versions."""
CLAIMS_MAX: Final = 500
"""Of one family."""
_CARE: Final[Mapping[str, Any]] = {"I": "inpatient", "O": "outpatient", "B": "", "": ""}
_KINDS: Final = {"S": "surgery", "D": "delivery", "A": "antenatal", "H": "admission"} | {
    "C": "consultation",
    "O": "other",
}
_VISITS: Final[Mapping[str, Any]] = {"O": "ordinary", "R": "referral", "E": "emergency"}
_CLASSES: Final = {
    "consultation": ("MaxNoConsultation", "MaxAmountConsultation"),
    "surgery": ("MaxNoSurgery", "MaxAmountSurgery"),
    "delivery": ("MaxNoDelivery", "MaxAmountDelivery"),
    "admission": ("MaxNoHospitalizaion", "MaxAmountHospitalization"),  # spelled so in openIMIS
    "antenatal": ("MaxNoAntenatal", "MaxAmountAntenatal"),
    "visit": ("MaxNoVisits", ""),
}
_PER: Final[Mapping[str, Any]] = {"Treatment": "treatment", "Insuree": "person", "Policy": "family"}
_NOT_TAKEN: Final = ("RegistrationFee", "GeneralAssemblyFee", "EnrolmentDiscountPerc")
_ENTERED: Final = 2
_REFUSES_BELOW: Final = 22
_NO_PRODUCT: Final = Terms(code="none", currency="XXX", items=(), places=())


class _Row:
    """One row; what cannot be read names its file and line."""

    def __init__(self, where: str, cells: Mapping[str, Any], currency: str) -> None:
        self.where, self._currency = where, currency
        self._cells = {name.lower(): cell for name, cell in cells.items() if cell not in (None, "")}
        self.is_current = not self.has("ValidityTo")

    def fault(self, name: str) -> Invalid:
        return Invalid(say("{0}: {1} is missing, or cannot be read", self.where, name))

    def has(self, name: str) -> bool:
        return name.lower() in self._cells

    def text(self, name: str) -> str:
        return str(self._cells.get(name.lower(), "")).strip()

    def count(self, name: str, usual: int | None = 0) -> int:
        whole, _, rest = self.text(name).partition(".")
        if not self.has(name) and usual is not None:
            return usual
        if not whole.removeprefix("-").isdecimal() or len(whole) > 12 or rest.strip("0"):
            raise self.fault(name)
        return int(whole)

    def amount(self, name: str) -> int:
        text = self.text(name) or "0"
        plain = text.rstrip("0").rstrip(".") if "." in text else text
        return minor_units(plain or "0", self._currency, f"{self.where}: {name}", ".")

    def day(self, name: str) -> int:
        found = day_number_of(self.text(name))
        if found is None or not -50_000 < found < 100_000:
            raise self.fault(name)
        return found

    def of(self, name: str, known: Mapping[Any, Any], usual: str = "") -> Any:
        """What the cell names among ``known``."""
        if (key := self.text(name) or usual) not in known:
            raise self.fault(name)
        return known[key]

    def made(self, of: Any, **fields: Any) -> Any:
        try:
            return validated_body(lambda: of(**fields))
        except P2pmedError as error:
            raise Invalid(say("{0}: {1}", self.where, error)) from None


def _at_most(most: int, count: int, table: str, column: str = "") -> None:
    if count > most:
        raise Invalid(say("{0}: more than {1}", f"{table}.jsonl {column}".strip(), most))


def _rows(name: str, raw: bytes, currency: str) -> Iterator[_Row]:
    _at_most(ROWS_MAX, len(lines := raw.splitlines()), name)
    for number, line in enumerate(lines, 1):
        where = f"{name}.jsonl: line {number}"
        try:
            cells = json.loads(line) if line.strip() else None
        except ValueError, RecursionError:
            cells = []
        if isinstance(cells, dict):
            yield _Row(where, cells, currency)
        elif line.strip():
            raise Invalid(say("{0}: {1} is missing, or cannot be read", where, "JSON"))


class Export:
    """The tables of one openIMIS database. Building it raises ``Invalid`` or ``NotFound``."""

    def __init__(
        self, files: Mapping[str, bytes], currency: str, places: Mapping[str, str]
    ) -> None:
        self._all = {name: list(_rows(name, files[name], currency)) for name in TABLES}
        self._currency = currency
        self.notes: list[str] = []
        """What the products here do not take over."""
        self._items: dict[tuple[str, str], Item] = {}
        self._read_items()
        self._places = {e.text("HfID"): self._place(e, places) for e in self._current("HF")}
        for code in sorted(set(places) - {e.text("HFCode") for e in self._current("HF")}):
            raise NotFound(say("no place has the code {0}", repr(code)))
        prices, codes = tuple(self._prices()), self._by("Product", "ProdID")
        rows = sum(len(self._all[each]) for each in TABLES[3:5])
        most = max(1, CELLS_MAX // (1 + len(self._items) + len(self._places) + len(prices) + rows))
        _at_most(most, len(self._current("Product")), "Product")
        self.products = {
            each.text("ProdID"): CoverTerms(self._terms(each, prices, codes))
            for each in self._current("Product")
        }

    def _current(self, table: str) -> list[_Row]:
        return [each for each in self._all[table] if each.is_current]

    def _by(self, table: str, column: str) -> dict[str, _Row]:
        return {each.text(column): each for each in self._all[table]}

    def _grouped(self, table: str, column: str) -> dict[str, list[_Row]]:
        found: dict[str, list[_Row]] = {}
        for each in self._current(table):
            found.setdefault(each.text(column), []).append(each)
        return found

    # --- products --------------------------------------------------------------------------

    def _read_items(self) -> None:
        taken = set()
        for sort, table, short in (("Item", "Items", "Item"), ("Service", "Services", "Serv")):
            for row in self._current(table):
                code = row.text(f"{short}Code")
                code = f"{sort}-{row.text(f'{sort}ID')}-{code}" if code in taken else code
                taken.add(code)
                self._items[sort, row.text(f"{sort}ID")] = row.made(
                    Item,
                    code=code,
                    name=" ".join(row.text(f"{short}Name").split()),
                    price=row.amount(f"{short}Price"),
                    kind="medicine" if sort == "Item" else _KINDS.get(row.text("ServCategory"), ""),
                    care=row.of(f"{short}CareType", _CARE),
                    who=row.count(f"{short}PatCat", 15),
                    gap_days=row.count(f"{short}Frequency"),
                )

    def _place(self, row: _Row, places: Mapping[str, str]) -> Place:
        code = row.text("HFCode")
        made: Place = row.made(
            Place,
            path=places.get(code, code),
            level=row.text("HFLevel"),
            care=row.of("HFCareType", _CARE),
            list=f"{row.text('PLItemID')}/{row.text('PLServiceID')}",
        )
        return made

    def _prices(self) -> Iterator[Price]:
        details = [(e, self._grouped(f"PL{e}sDetail", f"PL{e}ID")) for e in ("Item", "Service")]
        names = dict.fromkeys(each.list for each in self._places.values())
        for at, (sort, rows) in enumerate(details):
            count = sum(len(rows.get(name.split("/")[at], ())) for name in names)
            _at_most(CELLS_MAX // 3, count, f"PL{sort}sDetail")
        for name in names:
            yield Price(list=name, item="*", amount=None)
            for (sort, rows), number in zip(details, name.split("/"), strict=False):
                for row in rows.get(number, ()):
                    if item := self._items.get((sort, row.text(f"{sort}ID"))):
                        own = row.amount("PriceOverule") if row.has("PriceOverule") else item.price
                        yield Price(list=name, item=item.code, amount=own)

    def _terms(self, row: _Row, prices: tuple[Price, ...], products: Mapping[str, _Row]) -> Terms:
        items, code = dict(self._items), row.text("ProductCode")
        for sort in ("Item", "Service"):
            for each in self._grouped(f"Product{sort}s", "ProdID").get(row.text("ProdID"), ()):
                if (key := (sort, each.text(f"{sort}ID"))) in items:
                    items[key] = replace(items[key], rates=self._rates(each))
        self.notes += [_not_taken(row, name) for name in _NOT_TAKEN if row.amount(name)]
        successor = products.get(row.text("ConversionProdID"))
        terms: Terms = row.made(
            Terms,
            code=code,
            name=row.text("ProductName"),
            currency=self._currency,
            valid_from=row.day("DateFrom"),
            valid_to=row.day("DateTo"),
            successor=successor.text("ProductCode") if successor else "",
            dues=_dues(row),
            items=tuple(items.values()),
            places=tuple(self._places.values()),
            prices=prices,
            limits=tuple(_limits(row)),
            inpatient_levels=("H",) * (row.text("CeilingInterpretation") == "H"),
        )
        return with_usual_parts(terms) if terms.places else terms

    def _rates(self, row: _Row) -> tuple[Rate, ...]:
        """For adult and child, and each kind of visit; without those that change nothing."""
        if row.text("PriceOrigin") not in ("P", ""):
            self.notes.append(_not_taken(row, "PriceOrigin"))
        rates = {}
        for who in ("Adult", "Child"):
            if (outside := row.text(f"CeilingExclusion{who}")) not in ("", "B"):
                self.notes.append(_not_taken(row, f"CeilingExclusion{who}"))
            for ending in ("", "R", "E"):
                own = ending if row.has(f"Limit{who}{ending}") else ""
                is_fixed = row.text(f"LimitationType{own}") == "F"
                rates[who == "Child", ending] = row.made(
                    Rate,
                    percent=100 if is_fixed else row.count(f"Limit{who}{own}", 100),
                    fixed=(row.amount(f"Limit{who}{own}") or None) if is_fixed else None,
                    waiting_months=row.count(f"WaitingPeriod{who}"),
                    units=row.count(f"LimitNo{who}") if row.has(f"LimitNo{who}") else None,
                    outside_ceiling=outside == "B",
                )
        usual = rates[False, ""]
        return usual, *(
            replace(rate, child=child, visit=_VISITS[ending or "O"])
            for (child, ending), rate in rates.items()
            if rate != usual
        )

    # --- claims ----------------------------------------------------------------------------

    def compared(self) -> tuple[list[Compared], int]:
        """Each line of each claim beside what openIMIS stored; and how many claims have no line."""
        lines = [(e, self._grouped(f"Claim{e}s", "ClaimID")) for e in ("Item", "Service")]
        people, policies = self._by("Insuree", "InsureeID"), self._by("Policy", "PolicyID")
        covers: dict[str, list[_Row]] = {}
        for each in sorted(self._all["InsureePolicy"], key=lambda each: not each.is_current):
            covers.setdefault(each.text("InsureeID"), []).append(each)
        _at_most(
            POLICIES_MAX, max(map(len, covers.values()), default=0), "InsureePolicy", "InsureeID"
        )
        sizes = {key: len(rows) for key, rows in self._grouped("InsureePolicy", "PolicyId").items()}
        found, empty, uses = list[Compared](), 0, dict[str, list[Use]]()
        for claim in sorted(
            self._all["Claim"], key=lambda e: (e.day("DateFrom"), e.count("ClaimID"))
        ):
            own = [(sort, e) for sort, rows in lines for e in rows.get(claim.text("ClaimID"), ())]
            if not own:
                empty += 1
                continue
            person: _Row = claim.of("InsureeID", people)
            bill, notes = self._bill(claim, person, own)
            case = self._case(claim, bill, covers.get(claim.text("InsureeID"), []), policies, sizes)
            cuts = [
                Cut(at, row.count("QtyApproved"), "")
                for at, (_, row) in enumerate(own)
                if row.has("QtyApproved") and row.count("RejectionReason") <= 0
            ]
            family = uses.setdefault(person.text("FamilyID"), [])
            _at_most(CLAIMS_MAX, len(family), "Claim", "FamilyID")
            verdict = judge(case, family, cuts)
            family += [verdict.use] if claim.count("ClaimStatus") != _ENTERED else []
            found += [
                self._line(claim, row, line, priced, notes)
                for (_, row), line, priced in zip(own, bill.lines, verdict.lines, strict=True)
            ]
        return sorted(found, key=lambda each: each.claim), empty

    def _bill(
        self, claim: _Row, person: _Row, own: list[tuple[str, _Row]]
    ) -> tuple[Bill, list[str]]:
        first, items = (
            claim.day("DateFrom"),
            [self._items.get((s, e.text(f"{s}ID"))) for s, e in own],
        )
        last, notes = claim.day("DateTo") if claim.has("DateTo") else first, []
        claimed = claim.day("DateClaimed")
        is_admitted = any(each and each.kind == "admission" for each in items)
        if claim.text("ClaimCategory") == "H" and last == first and not is_admitted:
            last, claimed = last + 1, claimed + 1
            notes.append(say("Its dates show no night, but its class does: one is assumed."))
        lines = tuple(
            row.made(
                Line,
                item=item.code if item else "unknown",
                units=row.count("QtyProvided", None),
                asked=row.amount("PriceAsked"),
            )
            for (_, row), item in zip(own, items, strict=True)
        )
        born = person.day("DOB") if person.has("DOB") else None
        bill = claim.made(
            Bill,
            member=claim.count("InsureeID").to_bytes(16, "big", signed=True),
            visit=claim.text("ClaimID").encode(),
            first_day=first,
            last_day=last,
            claimed_day=claimed,
            lines=lines,
            visit_kind=claim.of("VisitType", _VISITS, "O"),
            child=None if born is None else first < add_months(born, 18 * 12),
            woman={"F": True, "M": False}.get(person.text("Gender")),
        )
        return bill, notes

    def _case(
        self,
        claim: _Row,
        bill: Bill,
        covers: list[_Row],
        policies: Mapping[str, _Row],
        sizes: Mapping[str, int],
    ) -> Case:
        """Cover goes by the member's own dates, as openIMIS keeps them."""
        place: Place = claim.of("HFID", self._places)
        for each in covers:
            policy: _Row = each.of("PolicyId", policies)
            product = self.products.get(policy.text("ProdID"))
            if product is None or not each.has("EffectiveDate"):
                continue
            since = each.day("EffectiveDate")
            if since <= bill.first_day and bill.last_day <= each.day("ExpiryDate"):
                since = 0 if policy.text("PolicyStage") == "R" else since
                number = each.text("PolicyId")
                cover = Cover(since=since, members=sizes.get(number, 1))
                return Case(
                    product=product,
                    place=place.path,
                    bill=bill,
                    policy=number.encode(),
                    cover=cover,
                )
        product = next(iter(self.products.values()), CoverTerms(_NO_PRODUCT))
        cover = Cover(
            reason=Reason.NOT_IN_FORCE if covers else Reason.NOT_A_MEMBER, day=bill.first_day
        )
        return Case(product=product, place=place.path, bill=bill, policy=b"", cover=cover)

    def _line(
        self, claim: _Row, row: _Row, line: Line, priced: Priced, notes: list[str]
    ) -> Compared:
        refusals = (each.reason for each in priced.notes if 0 < each.reason < _REFUSES_BELOW)
        code, theirs = int(next(refusals, 0)), row.count("RejectionReason")
        paid = row.amount("RemuneratedAmount") if row.has("RemuneratedAmount") else None
        paid, reported = 0 if paid is None and theirs else paid, list(notes)
        is_judged = claim.count("ClaimStatus") != _ENTERED
        if paid is None:
            reported.append(say("openIMIS has not valued this line."))
        # openIMIS stores 7 where it reports 21, and marks an examiner's refusal with -1
        same_code = code == max(theirs, 0) or {code, theirs} == {7, 21} or (code, theirs) == (16, 0)
        return Compared(
            claim=claim.count("ClaimID"),
            item=line.item,
            reason=code,
            amount=priced.insurer,
            their_reason=theirs if is_judged else None,
            their_amount=paid,
            same=same_code and paid in (None, priced.insurer) if is_judged else None,
            why=(*(sentence(each, self._currency, "openIMIS") for each in priced.notes), *reported),
        )


def _not_taken(row: _Row, name: str) -> str:
    return say_check("CAREFUL: {0}: {1} is not taken over", row.where, name)


def _dues(row: _Row) -> Dues:
    cycles = (row.text(f"StartCycle{number}") for number in range(1, 5))
    months, most = row.count("InsurancePeriod", 12), row.count("MemberCount")
    made: Dues = row.made(
        Dues,
        lump_sum=row.amount("LumpSum"),
        lump_members=row.count("Threshold"),
        per_adult=row.amount("PremiumAdult"),
        per_child=row.amount("PremiumChild"),
        registration=row.amount("RegistrationLumpSum"),
        yearly_fee=row.amount("GeneralAssemblyLumpSum"),
        most_members=most,
        discount_percent=row.count("RenewalDiscountPerc"),
        discount_months=row.count("RenewalDiscountPeriod"),
        months=months,
        start_days=tuple(f"{each[3:]}-{each[:2]}" for each in cycles if each),
        administration_months=row.count("AdministrationPeriod"),
        enrolment_grace_months=row.count("GracePeriod"),
        renewal_grace_days=30 * row.count("GracePeriodRenewal"),
    )
    return made


def _limits(row: _Row) -> Iterator[Limit]:
    """openIMIS heeds one deductible and one ceiling: general before in- and outpatient, and for a
    treatment before a person before a policy.
    """
    for short in ("Ded", "Max"):
        for cares in ({"": ""}, {"IP": "inpatient", "OP": "outpatient"}):
            named = [
                (side, next((per for per in _PER if row.amount(f"{short}{side}{per}")), ""))
                for side in cares
            ]
            for side, per in [each for each in named if each[1]]:
                once = "copayment" if per == "Treatment" else "deductible"
                grows = (short, per) == ("Max", "Policy")
                yield row.made(
                    Limit,
                    what="ceiling" if short == "Max" else once,
                    amount=row.amount(f"{short}{side}{per}"),
                    per=_PER[per],
                    care=cares[side],
                    members=grows * row.count("Threshold"),
                    extra=grows * row.amount(f"MaxPolicyExtraMember{side}"),
                    most=grows * row.amount(f"MaxCeilingPolicy{side}"),
                )
            if any(per for _, per in named):
                break
    for kind, (count, amount) in _CLASSES.items():
        if row.has(count):
            yield row.made(Limit, what="cap", amount=row.count(count), per="person", kind=kind)
        if row.amount(amount):
            yield Limit(what="ceiling", amount=row.amount(amount), per="family", kind=kind)
