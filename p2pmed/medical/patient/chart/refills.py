"""Find the earlier order that a medicine repeats, changes or stops. Pure.

A refill has the restriction of that order, whatever its visit is for (``inheritance.py``).
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final, NamedTuple

from p2pmed.medical.catalogue.medicines import OTHER_MEDICINE_CODE, UNKNOWN, MedicineCodes
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.repeats import cached_by_resource, caching_by_resource
from p2pmed.medical.fhir.secrecy import hinted_restriction, with_restriction_choices
from p2pmed.medical.patient.chart.medicines import (
    ADMINISTERED,
    MEDICATION_TYPES,
    UNSAID_DAYS,
    is_medicine_stop,
    medicine_item,
    ordered_days,
)
from p2pmed.medical.patient.chart.sources import ChartItem, fhir_date_start
from p2pmed.medical.patient.chart.treatments import (
    is_usually_a_course,
    may_last,
    says_lasting,
    supply_days,
)
from p2pmed.medical.record.origins import origin_event_in, resource_origin
from p2pmed.values import Redacted

ORDERS: Final = frozenset({*MEDICATION_TYPES, ADMINISTERED})
NAME_BYTES_MIN: Final = 7
"""Seven letters, or three Chinese characters: shorter names stand in unrelated ones."""
COURSE_DAYS_MAX: Final = 14
"""After a supply for longer than this, a refill may come late and still be one."""


class Heir(Redacted, kw_only=True):
    """The newest version of an entry, or one that is about to be written."""

    names: tuple[bytes, ...]
    """Its id, and then those of its earlier versions."""
    members: Mapping[str, Any]
    restriction: Category | None = None
    """What it has by itself."""
    referral: Category | None = None
    """The restriction of the referral that it answers."""
    is_settled: bool = False
    """It inherits nothing, as when somebody opened it by hand."""
    is_withdrawn: bool = False
    """Then no later medicine continues it."""
    is_foreign: bool = False
    """Another facility wrote it."""


class OrderLink(NamedTuple):
    """A medicine with the ids of the orders that it follows; each is empty if there is none."""

    order: Heir
    named: bytes
    """The one that it stores as its origin, which may be of another substance."""
    continued: tuple[bytes, ...]
    """The last ones that may be of the same treatment, also under another name."""
    refilled: bytes
    """One of these, if this is surely a treatment that began before its visit."""


class OrderHistory:
    """A patient's medicines, by their day and then in the order of writing."""

    def __init__(self, entries: Iterable[Heir], codes: MedicineCodes) -> None:
        self._codes = codes
        orders = [each for each in entries if each.members.get("resourceType") in ORDERS]
        self._orders = [(medicine_item(e.names[0], e.members, codes), e) for e in orders]
        self._items = {name: item for item, each in self._orders for name in each.names}
        for item, each in self._orders:
            if first := resource_origin(each.members).corrects:
                self._items[first] = item

    @caching_by_resource()
    def links(self) -> list[OrderLink]:
        """List each medicine with the orders that it follows, the oldest first."""
        return [*self._linked(self._orders)]

    @caching_by_resource()
    def refilled_by(self, members: Mapping[str, Any]) -> Heir | None:
        """The order of which an unwritten medicine is a refill, a changed dose or the stop."""
        if members.get("resourceType") not in ORDERS:
            return None
        item, new = (
            medicine_item(b"new", members, self._codes),
            Heir(names=(b"new",), members=members),
        )
        same = [each for each in self._orders if _substance(each[0]) == _substance(item)]
        source = next(e.refilled for e in self._linked([*same, (item, new)]) if e.order is new)
        return next((each for _, each in same if each.names[0] == source), None)

    def _linked(self, orders: Iterable[tuple[ChartItem, Heir]]) -> Iterator[OrderLink]:
        last, stopped, refilled = dict[str, ChartItem](), dict[str, str](), dict[bytes, bytes]()
        for item, each in sorted(orders, key=lambda pair: pair[0].day):
            base = _substance(item)
            named, before = self._items.get(resource_origin(each.members).order), last.get(base)
            source = _refilled(item, named, before, stopped.get(base, ""))
            if source and _is_same_event(item, self._items[source]):
                source = refilled.get(source, b"")  # a second row, or the version that it corrects
            refilled[item.record] = source
            earlier = _alike(item, last.values()) if not source else filter(None, [before])
            continued = tuple(e.record for e in earlier if _may_continue(item, e))
            yield OrderLink(each, named.record if named else b"", continued, source)
            if each.is_withdrawn:
                continue
            if is_medicine_stop(each.members):
                stopped[base] = item.day
            else:
                last[base] = item


def _substance(order: ChartItem) -> str:
    """What a treatment is of. With a salt or a form in it, a name may only mention that."""
    product = order.product
    mentioned = sorted(product.suspects - {OTHER_MEDICINE_CODE})
    if not product.base.startswith(UNKNOWN) or len(mentioned) != 1:
        return product.base
    # An antibiotic's name may mention only its class, and a combination's only its open part.
    return (
        product.base if is_usually_a_course(product) or _mentions_illness(order) else mentioned[0]
    )


def _alike(order: ChartItem, others: Iterable[ChartItem]) -> Iterator[ChartItem]:
    """Those of the same substance; and where no list knows a name, those that may be."""
    own = order.product
    for each in others:
        is_unlisted = own.base.startswith(UNKNOWN) or each.product.base.startswith(UNKNOWN)
        if own.base == each.product.base or (is_unlisted and _may_be_same(order, each)):
            yield each


def _may_be_same(one: ChartItem, other: ChartItem) -> bool:
    """A salt or a form adds to a name. In another language, it still tells the same illness."""
    short, long = sorted((e.product.base.removeprefix(UNKNOWN) for e in (one, other)), key=len)
    if len(short.encode()) >= NAME_BYTES_MIN and short in long:
        return True
    if (
        one.product.suspects - {OTHER_MEDICINE_CODE}
        and one.product.suspects == other.product.suspects
    ):
        return True
    return _illness_of(one.name) is not None and _illness_of(one.name) is _illness_of(other.name)


def _is_same_event(one: ChartItem, other: ChartItem) -> bool:
    return origin_event_in(one.resource) == origin_event_in(other.resource) != ""


def _refilled(
    order: ChartItem, named: ChartItem | None, before: ChartItem | None, stopped: str
) -> bytes:
    """The order whose treatment goes on. One that was over may begin again for another illness."""
    if named and _substance(named) == _substance(order):
        return named.record if _goes_on(order, named, is_named=True) else b""
    if before is None:
        return b""
    if is_medicine_stop(order.resource):
        return before.record
    if before.day < stopped < order.day or before.product.form != order.product.form:
        return b""
    return before.record if _goes_on(order, before, is_named=False) else b""


def _goes_on(order: ChartItem, before: ChartItem, *, is_named: bool) -> bool:
    """Whether a supply still lasts, or its treatment is one of which a refill may come late."""
    elapsed, days, said = (
        _days_between(before, order),
        _days_of(before),
        says_lasting(before.resource),
    )
    if elapsed is None:
        return is_named
    if elapsed <= days:
        return True
    if is_usually_a_course(before.product) and not said:
        return False
    if is_named:
        return True
    if _mentions_illness(before):
        return False  # the antiretroviral of an open prophylaxis may now be the treatment
    if may_last(said, None, before.product):
        return True  # until it is stopped
    return (not days or may_last(said, days, before.product)) and elapsed <= days + UNSAID_DAYS


def _may_continue(order: ChartItem, before: ChartItem) -> bool:
    """Whether an order of the same substance, typed again, may belong to the same treatment.

    A course of paracetamol is over after its days; a medicine that is given for little else than
    one illness always tells that illness.
    """
    elapsed, days = _days_between(before, order), _days_of(before)
    if not days and is_usually_a_course(before.product) and not says_lasting(before.resource):
        days = COURSE_DAYS_MAX
    lasts = days if 0 < days <= COURSE_DAYS_MAX else days + UNSAID_DAYS
    return elapsed is None or elapsed <= lasts or _mentions_illness(before)


def _days_of(order: ChartItem) -> int:
    return supply_days(order.resource) or ordered_days(order.resource) or 0


def _days_between(earlier: ChartItem, later: ChartItem) -> int | None:
    begun, day = fhir_date_start(earlier.day), fhir_date_start(later.day)
    return (day - begun).days if begun and day else None


def _mentions_illness(order: ChartItem) -> bool:
    return _illness_of(order.name) is not None


@cached_by_resource
def _illness_of(name: str) -> Category | None:
    with with_restriction_choices():  # by the name alone, whatever a writer is choosing
        return hinted_restriction(name)
