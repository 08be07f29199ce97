"""The spreadsheet of what an insurer knows beside its claims."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Iterator, Mapping
from typing import Final

from p2pmed.errors import Invalid, NotFound
from p2pmed.functions.desk import Days, Desk
from p2pmed.functions.sheet_tables import Sheet, with_name
from p2pmed.functions.typed_lookups import own_place, parse_clinic_date
from p2pmed.functions.typed_numbers import whole_number
from p2pmed.medical.insurance.fraud.facts import NO_END, Fact, FraudFactKind
from p2pmed.medical.insurance.fraud.rules import FACTS_MAX
from p2pmed.medical.insurance.fraud.signs import PHONE_FAMILIES
from p2pmed.medical.insurance.scheme import NAMES, SchemeBook
from p2pmed.medical.offices import holds_office
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.sentences import say

CHARS_MAX: Final = 4_000_000
PHONE_DIGITS: Final = 9
"""The last ones are compared, so that a country's prefix makes no other number."""
OF_PLACE: Final = (
    FraudFactKind.BEDS,
    FraudFactKind.CLASS,
    FraudFactKind.OUTBREAK,
    FraudFactKind.STOCK_OUT,
)
OF_MEMBER: Final = (FraudFactKind.DIED, FraudFactKind.AWAY, FraudFactKind.PHONE)
UNDATED: Final = (FraudFactKind.PACKAGE, FraudFactKind.PHONE, FraudFactKind.COMMON_PHONE)
SPANS: Final = (FraudFactKind.OUTBREAK, FraudFactKind.STOCK_OUT, FraudFactKind.AWAY)


def digits_of(phone: str) -> str:
    """What two writings of one number share."""
    return "".join(str(int(each)) for each in phone if each.isdecimal())[-PHONE_DIGITS:]


def shared_phones(members: Mapping[str, str], common: set[str], prefix: str) -> Iterator[Fact]:
    """Who shares a phone, by their numbers' digits. The facts hold no number, only its group."""
    groups = defaultdict[str, list[str]](list)
    for member, digits in sorted(members.items()):
        groups[digits].append(member)
    for number, (digits, sharing) in enumerate(groups.items()):
        group = f"{prefix}{number}" if len(sharing) >= PHONE_FAMILIES else ""
        yield from (Fact(FraudFactKind.PHONE, member, group) for member in sharing)
        is_filler = len(set(digits)) <= 2 or digits in "01234567890" or digits in "09876543210"
        if group and (is_filler or digits in common):
            yield Fact(FraudFactKind.COMMON_PHONE, group)


def read_facts(desk: Desk, text: str) -> tuple[Fact, ...]:
    """The facts of a table, about what this insurer knows.

    Raises ``Invalid`` or ``NotFound`` with the line.
    """
    products = [
        each.terms for each in SchemeBook(desk).products() if holds_office(desk, each.insurer)
    ]
    places = {e.place.casefold(): e.place for _, e in MEMBER_TABLE.scan(desk.state()) if e.place}
    return facts_of(
        text,
        desk.days,
        places=places | {e.path.casefold(): e.path for terms in products for e in terms.places},
        items={e.code.casefold(): e.code for terms in products for e in terms.items},
        members={key[:16].hex() for key, _ in NAMES.scan(desk.state())},
    )


def facts_of(
    text: str,
    days: Days,
    *,
    places: Mapping[str, str],
    items: Mapping[str, str],
    members: Container[str],
) -> tuple[Fact, ...]:
    """The same, given places and items by their small letters, and the members' pseudonyms."""
    found, phones, common = [], {}, set()
    for row in SHEET.find(text).rows:
        where, about, value = row.where, row["about"], row["value"]
        if (fact := "-".join(row["fact"].casefold().split())) not in tuple(FraudFactKind):
            raise Invalid(say("{0}: a fact is one of {1}", where, ", ".join(FraudFactKind)))
        sort = FraudFactKind(fact)
        if sort in OF_PLACE or sort is FraudFactKind.PACKAGE:
            about = _known(places if sort in OF_PLACE else items, about, where)
        elif sort in OF_MEMBER and (about := about.lower()) not in members:
            raise NotFound(say("{0}: no member has this number", where))
        if sort in (FraudFactKind.PACKAGE, FraudFactKind.STOCK_OUT):
            value = _known(items, value, where)
        if sort is FraudFactKind.BEDS:
            if (
                beds := whole_number(value, say("{0}: {1}", where, "value"))
            ) is None or beds >= NO_END:
                raise Invalid(say("{0}: the value is the number of beds", where))
            value = str(beds)
        if sort is FraudFactKind.PHONE:
            phones[about] = digits_of(value)
        elif sort is FraudFactKind.COMMON_PHONE:
            common.add(digits_of(about))
        else:
            found.append(Fact(sort, about, value[:64], *_days(days, sort, row, where)))
    if common and not phones:
        raise Invalid.of("table", "village phones must stand in one table with the members' phones")
    return (*found, *shared_phones(phones, common, "table "))


def _known(names: Mapping[str, str], cell: str, where: str) -> str:
    if cell.casefold() not in names:
        raise Invalid(say("{0}: {1} is in none of your products", where, repr(cell[:64])))
    return names[cell.casefold()]


def _days(days: Days, sort: FraudFactKind, row: Mapping[str, str], where: str) -> tuple[int, int]:
    if sort in UNDATED:
        return 0, NO_END
    first = parse_clinic_date(days, row["from"], say("{0}: {1}", where, "from"))
    if first < 0:
        raise Invalid(say("{0}: not a date", say("{0}: {1}", where, "from")), code="not-a-date")
    if not row["until"]:
        return first, first if sort is FraudFactKind.AWAY else NO_END
    if (last := parse_clinic_date(days, row["until"], say("{0}: {1}", where, "until"))) < first:
        raise Invalid(say("{0}: the end is before the start", where))
    return first, last if sort in SPANS else NO_END


SHEET: Final[Sheet] = Sheet(
    vocabulary="fraud",
    columns=("fact", "about", "value", "from", "until"),
    needed=("fact", "about"),
    example="fact,about,value,from,until\nbeds,shan/mu,40,2027-01-01,\n"
    "outbreak,shan/mu,,2027-03-02,2027-03-30\n",
    example_at=lambda desk: with_name(SHEET.example, "shan/mu", [own_place(desk)]),
    lines_max=FACTS_MAX,
    dates=("from", "until"),
    loaded_by="fraud.load",
)
