"""What the patient takes: a course ends after its days, a new dose replaces the old one, and a stop
or a later allergy ends a medicine. A lasting treatment outlives its supply. Records are joined by
their product codes.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import date, timedelta
from itertools import chain, filterfalse, starmap
from typing import Any, Final

from p2pmed.medical.catalogue.medicines import UNKNOWN, MedicineCodes, ProductCode, codes_of_system
from p2pmed.medical.earlier.stored_english import value_in_stored_text
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.absence import is_absence
from p2pmed.medical.fhir.display.codes import codings_of, concept_sentence, concept_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record_status import is_no_longer_current, is_only_planned
from p2pmed.medical.fhir.display.values import is_ingredient
from p2pmed.medical.fhir.dose_timing import is_once
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.fhir.repeats import cached_by_resource
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart.order_ends import (
    OrderEnd,
    first_day_of,
    guessed_end,
    may_have_expired,
    reported_end,
    valid_until,
)
from p2pmed.medical.patient.chart.sources import (
    ChartItem,
    ChartItems,
    EndReason,
    FactState,
    SourceRecord,
    could_mean,
    fhir_date_range,
    fhir_date_start,
    item_of,
    listed,
    named_by,
)
from p2pmed.medical.patient.chart.treatments import (
    is_in_doubt,
    is_part_fill,
    may_last,
    says_lasting,
    start_of,
    supply_days,
)
from p2pmed.medical.record.access.recall_contacts import MEDICINE as LIST
from p2pmed.medical.record.origins import is_dose_under_order
from p2pmed.values import replace

ORDERED: Final = "MedicationRequest"
HANDED_OUT: Final = "MedicationDispense"
STATED: Final = "MedicationStatement"
ADMINISTERED: Final = "MedicationAdministration"
MEDICATION_TYPES: Final = (ORDERED, STATED, HANDED_OUT)
UNSAID_DAYS: Final = 90
"""For how long something may be taken that was handed out, if nobody said how long it lasts."""
COMPLETED_DAYS: Final = 365
REFILL_DAYS: Final = 7
MEDICATION_FIELD: Final = "medicationCodeableConcept"
PRESCRIPTION: Final = "urn:p2pmed:prescription"
"""The system of the identifier of a prescription that p2pmed has issued."""
_value_in: Final = cached_by_resource(value_in_stored_text)


def product_of(item: ChartItem, codes: MedicineCodes) -> ProductCode:
    """Of a medicine, or of what must not be given."""
    is_medicine = item.resource.get("resourceType") in (*MEDICATION_TYPES, ADMINISTERED)
    concept = item.resource.get(MEDICATION_FIELD if is_medicine else "code")
    read = codes.medicine if is_medicine else codes.allergen
    return read({"coding": codings_of(concept), "text": item.name})


def medicine_item(record: bytes, members: Mapping[str, Any], codes: MedicineCodes) -> ChartItem:
    """A medicine's record with its name and its product."""
    item = item_of(record, members)
    item = item if (name := _without_pack(item)) == item.name else replace(item, name=name)
    return replace(item, product=product_of(item, codes))


def bars(barred: ProductCode, medicine: ProductCode) -> bool:
    """Whether something that must not be given bars a medicine. An order may be for one form."""
    is_meant = barred.form in ("", medicine.form) or barred.form.startswith(UNKNOWN)
    return is_meant and barred.bars(medicine)


def is_medicine_stop(members: Mapping[str, Any]) -> bool:
    """Whether a resource says that the patient no longer takes a medicine."""
    return members.get("resourceType") == STATED and resource_status(members) == "stopped"


def ends_treatment(members: Mapping[str, Any]) -> bool:
    """Whether a resource is a stop, or an order that its prescriber has stopped."""
    return (
        members.get("resourceType") in (STATED, ORDERED) and resource_status(members) == "stopped"
    )


def is_own_request(members: Mapping[str, Any]) -> bool:
    """Whether a MedicationRequest is a prescription that p2pmed has issued."""
    return any(
        each.get("system") == PRESCRIPTION for each in json_objects(members.get("identifier"))
    )


def medicines_of(
    records: Iterable[SourceRecord],
    today: date,
    *,
    closed: bool,
    stops: Iterable[SourceRecord] = (),
    barred: Sequence[ChartItem] = (),
    codes: MedicineCodes,
) -> ChartItems:
    """Build a chart's lists of current and past medicines, with one item for each record.

    A record that a later dose replaced is in neither list.
    Two strengths of one day both stand: together they may be the dose.
    """
    found = [
        medicine_item(record, members, codes) for record, members in records if _is_listed(members)
    ]
    ends, expired = _stops_until(today, stops, codes)
    found += expired
    barred = [replace(each, product=product_of(each, codes)) for each in barred if found]
    orders = {
        number: each
        for each in found
        if each.resource.get("resourceType") == ORDERED
        for number in orders_of(each.resource)
    }
    products = (each.product for each in (*ends, *found))
    coded = {each.words: each for each in products if not each.base.startswith(UNKNOWN)}
    ends = [_as_coded(each, coded) for each in ends]
    found = [_as_coded(_as_ordered(each, orders), coded) for each in found]
    found = _without_followed(
        [_on(each, today) for each in _with_supplied_days(found)], ends, today
    )
    same: dict[str, list[tuple[str, ChartItem]]] = {}
    for each in found:  # a refill is as old as its prescription
        begun = next((orders[n].day for n in orders_of(each.resource) if n in orders), each.day)
        same.setdefault(medicine_of(each), []).append((begun, each))
    kept, replaced, outdated = list[ChartItem](), list[ChartItem](), list[ChartItem]()
    for group in same.values():
        valid = _not_replaced(group, today)
        kept += _last_supply(valid)
        replaced += _replaced_supplies([each for _, each in group], valid, ends)
        outdated += _outdated([each for _, each in group], valid)
    kept = [_after_ends(each, ends, barred, found) for each in kept]
    kept, restated = _without_restated(kept, ends)
    current = (each for each in kept if each.state is not FactState.NONE)
    past = (each for each in kept if each.state is FactState.NONE)
    medicines = listed(current, past, closed=closed)
    return replace(medicines, replaced=tuple(replaced), outdated=tuple(outdated), restated=restated)


def _without_restated(
    items: Sequence[ChartItem], stops: Sequence[ChartItem]
) -> tuple[list[ChartItem], tuple[ChartItem, ...]]:
    """Set apart the statements that only repeat a current order: both are one treatment."""
    orders = {
        number: each for each in items if each.is_order for number in orders_of(each.resource)
    }
    kept, restated = list[ChartItem](), list[ChartItem]()
    for each in items:
        if (order := _repeated_order(each, orders)) is None:
            kept.append(each)
        elif order.state is each.state:
            restated.append(each)
        else:
            kept.append(_stopped_with(each, order, stops, items))
    return kept, tuple(restated)


def _repeated_order(item: ChartItem, orders: Mapping[str, ChartItem]) -> ChartItem | None:
    """The order that a current statement is ``basedOn``, unless its product or dose differs."""
    members = item.resource
    is_active = members.get("resourceType") == STATED and resource_status(members) == "active"
    if not is_active or item.state is FactState.NONE:
        return None
    named = (orders[each] for each in _orders_based_on(members) if each in orders)
    same = (each for each in named if each.product.code == item.product.code)
    return next((e for e in same if dosages_of(members) in ([], dosages_of(e.resource))), None)


def _orders_based_on(members: Mapping[str, Any]) -> Iterator[str]:
    """A plan or a ServiceRequest may have the same id as an order."""
    for each in json_objects(members.get("basedOn")):
        name = (
            text_or_empty(each.get("reference"))
            .partition("/_history/")[0]
            .removeprefix("urn:uuid:")
        )
        if "/" not in name or name.split("/")[-2] == ORDERED:
            yield from _numbers_in([{**each, "reference": name}])


def _stopped_with(
    item: ChartItem, order: ChartItem, stops: Sequence[ChartItem], among: Sequence[ChartItem]
) -> ChartItem:
    """A stop names only the order that its writer saw, and ends what repeated that before it."""
    own = (each for each in stops if not each.is_order and _is_stopped_by(order, each, among))
    days = [each.day for each in own if not each.is_before(item, if_unsure=False)]
    return (
        replace(item, state=FactState.NONE, ended=EndReason.RECORD, ended_on=min(days))
        if days
        else item
    )


def _after_ends(
    item: ChartItem,
    stops: Sequence[ChartItem],
    barred: Sequence[ChartItem],
    among: Sequence[ChartItem],
) -> ChartItem:
    """A medicine after its first stop, or else after what bars it."""
    if days := [each.day for each in stops if _is_stopped_by(item, each, among)]:
        return replace(item, state=FactState.NONE, ended=EndReason.RECORD, ended_on=min(days))
    return _after(item, (each for each in barred if bars(each.product, item.product)))


def _outdated(group: Sequence[ChartItem], current: Sequence[ChartItem]) -> Iterator[ChartItem]:
    """Yield the records of one medicine that another dose replaced, with the day of that dose."""
    if len(group) == len(current):  # the usual case
        return
    valid_ids, doses = {*map(id, current)}, {(begins_on(e), _dose_of(e)) for e in group}
    for each in (e for e in group if id(e) not in valid_ids):
        own = _dose_of(each)
        changes = (day for day, dose in doses if day > each.day and dose != own)
        yield replace(
            each, state=FactState.NONE, ended=EndReason.RECORD, ended_on=min(changes, default="")
        )


def _is_listed(members: Mapping[str, Any]) -> bool:
    """A dose under an order is listed as that order."""
    if members.get("resourceType") not in MEDICATION_TYPES or is_absence(members):
        return False
    return members.get("doNotPerform") is not True and not is_dose_under_order(members)


def _stops_until(
    today: date, stops: Iterable[SourceRecord], codes: MedicineCodes
) -> tuple[list[ChartItem], list[ChartItem]]:
    """The stops that hold by ``today``, and the orders among the records that have only expired."""
    ends, expired = list[ChartItem](), list[ChartItem]()
    for each in stops:
        if order := _expired(*each, today, codes):
            expired.append(order)
        elif "" < (end := _stop(*each, codes)).day <= str(today):
            ends.append(end)
    return ends, expired


def _expired(
    record: bytes, members: Mapping[str, Any], today: date, codes: MedicineCodes
) -> ChartItem | None:
    """The order of a lasting medicine that is called stopped only because its days have passed."""
    if members.get("resourceType") != ORDERED or not may_have_expired(members):
        return None
    item = medicine_item(record, members, codes)
    end, _ = _end_of_order(item, today)
    return item if end and end.day <= today and _is_listed(members) and _lasts(item) else None


def _lasts(item: ChartItem) -> bool:
    """Whether its record or its substance makes a medicine lasting, whatever its length."""
    return may_last(says_lasting(item.resource), None, item.product)


def is_single_dose(members: Mapping[str, Any]) -> bool:
    """Whether a record is of a medicine that is taken once only."""
    dosages = dosages_of(members)
    return len(dosages) == 1 and is_once(dosages[0])


def _is_extra(item: ChartItem) -> bool:
    """One dose, or those of one day, come on top of a treatment and never replace it."""
    members = item.resource
    is_one_day = (ordered_days(members) if item.is_order else supply_days(members)) == 1
    return (is_one_day and not (says_lasting(members) or is_part_fill(members))) or is_single_dose(
        members
    )


def without_extra_doses(medicines: ChartItems) -> list[ChartItem]:
    """The current and past medicines, but for single doses beside a treatment of the same name."""
    treated = {each.name for each in medicines.items if not _is_extra(each)}
    every = (*medicines.items, *medicines.past)
    return [each for each in every if not (each.name in treated and _is_extra(each))]


def treatments_by_day(medicines: ChartItems) -> list[ChartItem]:
    """List a chart's treatments, the oldest first; on one day a current one comes last."""
    return sorted(
        without_extra_doses(medicines), key=lambda e: (e.day, e.state is not FactState.NONE)
    )


def is_refill_late(item: ChartItem, today: date) -> bool:
    """Whether a supply ran out so long ago that a page asks if the medicine is still taken."""
    return item.ran_out and item.until < str(today - timedelta(REFILL_DAYS))


def given_on(records: Iterable[SourceRecord], day: date) -> tuple[ChartItem, ...]:
    """List the medicines dispensed or administered on a day, whether or not still taken."""
    given, text = (
        (e for e in records if e[1].get("resourceType") in (HANDED_OUT, ADMINISTERED)),
        str(day),
    )
    return tuple(
        item_of(record, members)
        for record, members in given
        if occurred_day(members) == text and resource_status(members) == "completed"
    )


def supply_end(given: int, days: int, last_end: int, *, is_refill: bool) -> int:
    """The day on which a supply is used up; a refill begins when the last one ends."""
    return (max(given, last_end) if is_refill else given) + days


def orders_of(members: Mapping[str, Any]) -> list[str]:
    """The order that a medicine is, or was handed out by: its numbers."""
    kind = members.get("resourceType")
    if kind == ORDERED:
        reported = [
            text_or_empty(each.get("value")) for each in json_objects(members.get("identifier"))
        ]
        return list(filter(None, (text_or_empty(members.get("id")), *reported)))
    if kind != HANDED_OUT:
        return []
    return _numbers_in(json_objects(members.get("authorizingPrescription")))


def _numbers_in(by: Sequence[Mapping[str, Any]]) -> list[str]:
    """The ids and identifiers that FHIR references name."""
    named = [each["identifier"] for each in by if isinstance(each.get("identifier"), dict)]
    reported = [text_or_empty(each.get("value")) for each in named]
    return list(
        filter(
            None, (*(text_or_empty(e.get("reference")).rpartition("/")[2] for e in by), *reported)
        )
    )


def fills_order(members: Mapping[str, Any]) -> bool:
    """Whether a resource records that a prescribed medicine was handed out."""
    return members.get("resourceType") == HANDED_OUT and bool(orders_of(members))


def with_other_parts(item: ChartItem, same: Iterable[ChartItem]) -> ChartItem:
    """A part fill with the amount of all that its day has of that prescription."""

    def supply_of(each: ChartItem) -> object:
        return each.day, orders_of(each.resource)

    parts = [e for e in same if is_part_fill(e.resource) and _count_in(e)]
    if item not in parts:
        return item
    parts = [each for each in parts if supply_of(each) == supply_of(item)]
    largest = max(parts, key=_count_in).resource["quantity"]  # its unit is in the plural
    amount = parse_json(encode_json({**largest, "value": sum(map(_count_in, parts))}), "record")
    return replace(item, resource={**item.resource, "quantity": amount})


def _count_in(item: ChartItem) -> int:
    values = (str(each.get("value")) for each in json_objects([item.resource.get("quantity")]))
    return next((int(each[:9]) for each in values if each.isdecimal()), 0)


def _as_ordered(item: ChartItem, orders: Mapping[str, ChartItem]) -> ChartItem:
    """What a pharmacy handed out under the order's own words is the product that was ordered."""
    ordered = (orders[each] for each in orders_of(item.resource) if each in orders)
    same = next((each for each in ordered if item.name.startswith(f"{each.name}, ")), None)
    return replace(item, product=same.product) if same else item


def _as_coded(item: ChartItem, coded: Mapping[str, ProductCode]) -> ChartItem:
    """Words that got their code in one of a patient's records join the others, such as a stop."""
    own, same = item.product, coded.get(item.product.words)
    if same is None or not own.base.startswith(UNKNOWN):
        return item
    return replace(item, product=replace(own, base=same.base, form=same.form))


def _on(item: ChartItem, today: date) -> ChartItem:
    """With whether it is taken ``today``."""
    members = item.resource
    if members.get("resourceType") == HANDED_OUT:
        given = fhir_date_range(item.day)
        if given is None or not _was_dispensed(members):
            return replace(item, state=FactState.NONE)
        days = supply_days(members)
        is_dated = bool(item.until) and days is not None
        if item.until > str(today) and is_dated:
            return item
        if not is_dated and (today - given[1]).days < UNSAID_DAYS:
            return replace(
                item, state=FactState.KNOWN if says_lasting(members) else FactState.MAYBE
            )
        return _used_up(item, days, today)
    return _ordered_on(item, today)


def _used_up(item: ChartItem, days: int | None, today: date) -> ChartItem:
    """After a supply or an order for ``days``, a course is over, and any other has run out."""
    said = says_lasting(item.resource)
    is_recent = item.until > str(today - timedelta(UNSAID_DAYS))
    is_open = is_recent and is_in_doubt(said, days, item.product)
    # A formula ends with its last day.
    if may_last(said, days, item.product) or (is_open and not is_ingredient(item.resource)):
        return replace(item, state=FactState.MAYBE, ran_out=True)
    return replace(item, state=FactState.NONE)


def _ordered_on(item: ChartItem, today: date) -> ChartItem:
    """An order or a statement, with whether it is taken ``today``."""
    members = item.resource
    if is_no_longer_current(members) and not _may_go_on(item):
        # Without a date, a completed order may have ended on any day.
        is_undated = _is_supplied_in_full(item) and not reported_end(members, dosages_of(members))
        return replace(item, state=FactState.NONE, guessed_end=str(today) if is_undated else "")
    end, days = _end_of_order(item, today)
    if end is None or today < end.day:
        return replace(item, state=FactState.MAYBE) if _is_unsure(members, today) else item
    # A plan was never taken, and a supply that still lasts stands for its order.
    if is_only_planned(members) or item.until > str(today):
        return replace(item, state=FactState.NONE)
    return _after_end(item, end, days, today)


def _after_end(item: ChartItem, end: OrderEnd, days: int | None, today: date) -> ChartItem:
    """An order whose days have passed has run out, is over, or is only assumed to be over."""
    over = _used_up(replace(item, until=max(item.until, str(end.day))), days, today)
    if over.ran_out and not (_is_supplied_in_full(item) and _is_history(over, today)):
        return over
    return replace(item, state=FactState.NONE, guessed_end="" if end.is_told else str(end.latest))


def _is_unsure(members: Mapping[str, Any], today: date) -> bool:
    is_expired = (valid_until(members) or today) < today
    return is_expired or is_only_planned(members) or is_no_longer_current(members)


def _may_go_on(item: ChartItem) -> bool:
    """An order that is on hold is not stopped either."""
    members = item.resource
    if _is_supplied_in_full(item):
        is_dated = first_day_of(members, dosages_of(members), item.day) is not None
        return is_dated or bool(says_lasting(members))
    return item.is_order and resource_status(members) == "on-hold"


def _is_history(item: ChartItem, today: date) -> bool:
    """A completed order that nobody has called lasting is asked about only for a year, and only if
    its medicine usually lasts. Else every old order of a hospital's record would be.
    """
    is_recent = item.until > str(today - timedelta(COMPLETED_DAYS))
    return not says_lasting(item.resource) and not (is_recent and may_last(None, 0, item.product))


def _is_supplied_in_full(item: ChartItem) -> bool:
    """Another program may complete an order once it is dispensed, and that stops nothing."""
    members = item.resource
    is_completed = resource_status(members) == "completed" or may_have_expired(members)
    return item.is_order and is_completed and not is_own_request(members)


def _end_of_order(item: ChartItem, today: date) -> tuple[OrderEnd | None, int | None]:
    """When an order ends, and for how many days it is, as far as it says."""
    members, dosages = item.resource, dosages_of(item.resource)
    first, paper = first_day_of(members, dosages, item.day), valid_until(members)
    if end := reported_end(members, dosages):
        begun = fhir_date_range(start_of(members) or item.day)
        return end, (end.day - begun[1]).days if begun else None
    # The ledger would know if our own prescription was filled: its days have not begun.
    if is_own_request(members) and (paper or today) >= today:
        return None, None
    if first and (end := guessed_end(members, dosages, first, lasts=_lasts(item))):
        return end, (end.day - first).days
    return _end_without_length(item, first, today), None


def _end_without_length(item: ChartItem, first: date | None, today: date) -> OrderEnd | None:
    """An order of unknown length goes on, unless its validity has expired or it is completed."""
    paper = valid_until(item.resource)
    if paper and paper < today:
        day = max(paper + timedelta(1), first or paper)
    elif first and _is_supplied_in_full(item):
        day = first
    else:
        return None
    return OrderEnd(day=day, latest=max(day, paper or day))


def _without_followed(
    items: Sequence[ChartItem], stops: Sequence[ChartItem], today: date
) -> list[ChartItem]:
    """End each spent order for which a dispensing or a later order stands."""
    supplies = (each for each in items if each.is_supply and each.state is not FactState.NONE)
    followed = {number for each in supplies for number in orders_of(each.resource)}
    begun = (each for each in (*items, *stops) if _has_begun(each, today))
    prior = json_objects([each.resource.get("priorPrescription") for each in begun])
    followed.update(_numbers_in(prior))
    return [
        replace(each, state=FactState.NONE, ran_out=False, guessed_end="")
        if _is_spent_order(each) and followed.intersection(orders_of(each.resource))
        else each
        for each in items
    ]


def _has_begun(item: ChartItem, today: date) -> bool:
    """An order replaces nothing while it is only proposed, is on hold, or starts later."""
    members = item.resource
    is_ordered = not is_only_planned(members) and resource_status(members) != "on-hold"
    return not item.is_order or (is_ordered and begins_on(item) <= str(today))


def begins_on(item: ChartItem) -> str:
    """The day of a medicine's record, or the later one on which an order is to begin."""
    members = item.resource
    first = first_day_of(members, dosages_of(members), "") if item.is_order else None
    return max(item.day, str(first or ""))


def _is_spent_supply(item: ChartItem) -> bool:
    return item.is_supply and item.ran_out


def _is_spent_order(item: ChartItem) -> bool:
    return item.is_order and (item.ran_out or bool(item.guessed_end) or _is_supplied_in_full(item))


def ordered_days(members: Mapping[str, Any]) -> int | None:
    """For how many days one supply of a MedicationRequest is, if it says so."""
    request = next(iter(json_objects([members.get("dispenseRequest")])), {})
    return supply_days({"daysSupply": request.get("expectedSupplyDuration")})


def assumed_over(medicines: ChartItems, since: str) -> list[ChartItem]:
    """The orders and supplies that are only assumed to have ended, on a day or later."""
    return [*_guessed_orders(medicines, since), *_unsaid_supplies(medicines, since)]


def may_still_be_taken(medicines: ChartItems) -> list[ChartItem]:
    """The orders that left the chart at a guessed end; a stop tells that they are over."""
    return _guessed_orders(medicines, str(date.min))


def _guessed_orders(medicines: ChartItems, since: str) -> list[ChartItem]:
    """Each medicine's last order whose end is a guess, unless a dispensing has filled it."""
    given = filter(_is_given, (*medicines.past, *medicines.replaced))
    filled = {number for each in given for number in orders_of(each.resource)}
    guessed = (each for each in medicines.past if each.guessed_end >= since and not each.ended)
    unfilled = (each for each in guessed if filled.isdisjoint(orders_of(each.resource)))
    last = {medicine_of(each): each for each in sorted(unfilled, key=lambda e: e.guessed_end)}
    for each in medicines.items:
        last.pop(medicine_of(each), None)
    return sorted(last.values(), key=lambda each: each.guessed_end, reverse=True)


def _unsaid_supplies(medicines: ChartItems, since: str) -> list[ChartItem]:
    """The last supplies that ended since a day, and of which nobody said that they were courses."""
    given = (
        each
        for each in medicines.past
        if _is_given(each)
        if (each.until or each.day) >= since and supply_days(each.resource) != 1
    )
    last = {medicine_of(each): each for each in sorted(given, key=lambda each: each.day)}
    for each in medicines.items:
        last.pop(medicine_of(each), None)
    unsaid = (each for each in last.values() if says_lasting(each.resource) is None)
    found = (each for each in unsaid if not (each.ended or is_ingredient(each.resource)))
    return sorted(found, key=lambda each: each.day, reverse=True)


def _stop(record: bytes, members: Mapping[str, Any], codes: MedicineCodes) -> ChartItem:
    """Dated by the day on which the medicine ended."""
    item = item_of(record, members)
    ends = (
        text_or_empty(each.get("end"))[:10]
        for each in json_objects([members.get("effectivePeriod")])
    )
    return replace(item, day=next(ends, "") or item.day, product=product_of(item, codes))


def _after(item: ChartItem, barring: Iterable[ChartItem]) -> ChartItem:
    """A medicine after what bars it. One that was given although the allergy was known is taken,
    and in conflict; so is a line that only mentions what is barred.
    """
    if item.state is FactState.NONE or not (barred := list(barring)):
        return item
    sure = (each for each in barred if not item.product.only_mentions(each.product.suspects))
    if days := [each.day for each in sure if each.day and item.is_before(each, if_unsure=True)]:
        return replace(item, state=FactState.NONE, ended=EndReason.ALLERGY, ended_on=min(days))
    return replace(item, state=FactState.CONFLICT)


def _is_stopped_by(item: ChartItem, stop: ChartItem, among: Sequence[ChartItem]) -> bool:
    """A stop ends no other route, and of its own moment only the dose that it names.

    One that was written for another entry ends no brand, which may be another form.
    """
    if stop.is_order and not _is_spent_order(item):  # it ends only the orders that it renewed
        return False
    is_same = stop.product.stops(item.product) and _routes(item) == _routes(stop)
    is_same &= stop.product.form == item.product.form or not named_by(stop)
    if not (is_same or _is_same_row(item, stop)):
        return False
    is_named = (item.name, _dose_of(item)) == (stop.name, _dose_of(stop))
    return item.is_before(stop, if_unsure=is_named and could_mean(stop, item, among))


def _is_same_row(one: ChartItem, other: ChartItem) -> bool:
    """A row's code alone may mean another medicine at another place."""
    rows = [
        (codes_of_system(e.resource.get(MEDICATION_FIELD), LIST), e.product.substances)
        for e in (one, other)
    ]
    return rows[0] == rows[1] and all(rows[0])


def _is_given(item: ChartItem) -> bool:
    return item.is_supply and _was_dispensed(item.resource)


def _was_dispensed(members: Mapping[str, Any]) -> bool:
    return members.get("status", "completed") == "completed" or "whenHandedOver" in members


def _newest_doses(
    doses: Iterable[tuple[str, ChartItem, tuple[str, str]]], today: date
) -> dict[tuple[str, str, bool], str]:
    """By dose, and whether it is taken, the last day on which it began."""
    newest: dict[tuple[str, str, bool], str] = {}
    for begun, each, own in sorted(doses, key=lambda e: e[0], reverse=True):
        dose = *own, each.state is not FactState.NONE and not _is_spent_supply(each)
        if dose not in newest and _sets_dose(each) and _first_taken(begun, each) <= str(today):
            newest[dose] = begun
    return newest


def _not_replaced(group: Sequence[tuple[str, ChartItem]], today: date) -> list[ChartItem]:
    """Of one medicine's records, each with the day on which its dose began.

    A supply that is used up replaces nothing that goes on.
    """
    doses = [(begun, each, _dose_of(each)) for begun, each in group]
    newest = _newest_doses(doses, today)

    def stands(begun: str, item: ChartItem, own: tuple[str, str]) -> bool:
        days = fhir_date_range(_first_taken(begun, item))
        return days is None or not any(
            day > str(days[1])
            and (is_taken or item.state is FactState.NONE or item.ran_out)
            and (not (much and own[0]) or ("%" in much) == ("%" in own[0]))  # a cream is no tablet
            and any(old and new and old != new for old, new in zip(own, (much, how), strict=True))
            for (much, how, is_taken), day in newest.items()
        )

    return [each for begun, each, own in doses if stands(begun, each, own)]


def _first_taken(begun: str, item: ChartItem) -> str:
    """An order that starts later neither replaces a dose, nor is replaced, before that day."""
    return begins_on(item) if item.is_order and not is_own_request(item.resource) else begun


def _sets_dose(item: ChartItem) -> bool:
    members = item.resource
    return not (
        is_only_planned(members) or resource_status(members) == "intended" or _is_extra(item)
    )


def _replaced_supplies(
    group: Sequence[ChartItem], current: Sequence[ChartItem], stops: Sequence[ChartItem]
) -> Iterator[ChartItem]:
    """Yield the supplies that another dose replaced, and mark those that were cut short."""
    valid_ids = {*map(id, current)}
    for each in (e for e in group if e.is_supply and id(e) not in valid_ids):
        end, dose = str(each.covers[1]) if each.covers else "", _dose_of(each)
        changes = (e for e in group if each.day < e.day < end and _dose_of(e) != dose)
        own_stops = (e for e in stops if e.day < end and _is_stopped_by(each, e, group))
        is_cut_short = next(chain(filterfalse(_is_extra, changes), own_stops), None) is not None
        yield replace(each, state=FactState.NONE, ended=EndReason.RECORD if is_cut_short else None)


def _last_supply(group: Sequence[ChartItem]) -> list[ChartItem]:
    """Of one medicine's records, only the newest asks whether it is still taken.

    A later supply, prescription or statement answers that; a single dose does not.
    """
    later = (e for e in group if e.state is not FactState.NONE and not is_only_planned(e.resource))
    dated = sorted(((_first_taken(e.day, e), e) for e in later), key=lambda e: e[0], reverse=True)
    lasting = (day for day, e in dated if supply_days(e.resource) != 1 and not _is_extra(e))
    newest = next(lasting, "")
    return [
        replace(each, state=FactState.NONE, ran_out=False)
        if each.ran_out and _first_taken(each.day, each) < newest
        else each
        for each in group
    ]


def medicine_of(item: ChartItem) -> str:
    """Its product code without the strength, and its route."""
    return "|".join((item.product.base, item.product.form, *_routes(item)))


def _routes(item: ChartItem) -> list[str]:
    """Those that somebody chose: one that the form implies tells no two records apart."""
    if not (routes := [each["route"] for each in dosages_of(item.resource) if "route" in each]):
        return []
    chosen = (e for e in routes if all(c.get("userSelected") is not False for c in codings_of(e)))
    return [*dict.fromkeys(filter(None, map(concept_text, chosen)))]


def _dose_of(item: ChartItem) -> tuple[str, str]:
    return item.product.strength, dose_text(item.resource)


def dosages_of(members: Mapping[str, Any]) -> list[dict[str, Any]]:
    """The dosages of an order, a statement or what was handed out."""
    ordered = json_objects(members.get("dosageInstruction"))
    return [*ordered, *json_objects(members["dosage"])] if "dosage" in members else [*ordered]


def _without_pack(item: ChartItem) -> str:
    """A dispensed medicine without the numbers by which its pack is found again."""
    said = concept_sentence(item.resource.get("medicationCodeableConcept"))
    return _value_in(said, "given", "product") or item.name


def dose_text(members: Mapping[str, Any]) -> str:
    """How it is to be taken, as it was written."""
    return "; ".join([text_or_empty(each.get("text")) for each in dosages_of(members)])


def _supply_order(item: ChartItem) -> tuple[str, str, int, str]:
    """By time; of supplies of one moment, such as two bags, the longest counts last."""
    members = item.resource
    dispensed = text_or_empty(members.get("whenHandedOver"))
    return item.day, dispensed, supply_days(members) or 0, dose_text(members)


def _is_refill(supply: tuple[str, str], last: tuple[str, str], days: int, left: int) -> bool:
    """By dose and name. A second dose of one day, such as an injection, is no day more."""
    is_same = supply[0] == last[0] and bool(supply[0] or supply[1] == last[1])
    return is_same and max(days, left) > 1


def _shared_supply(at: int, item: ChartItem) -> str:
    """A key for the records that use up one supply; an extra dose has its own."""
    return f"#{at}" if _is_extra(item) else item.product.code


def _with_supplied_days(items: Sequence[ChartItem]) -> list[ChartItem]:
    """Add the days that each supply covers, and the day on which its product is used up.

    A supply begins when the one before it is used up; at another dose, on the day it was given.
    Typed lines that differ may be other doses or not, so the longer counts.
    """
    ends, covered = dict[str, tuple[date, str, str]](), dict[int, tuple[date, date]]()
    keys = [*starmap(_shared_supply, enumerate(items))]
    for (*_, dose), at in sorted((_supply_order(each), at) for at, each in enumerate(items)):
        item = items[at]
        days, given = (
            supply_days(item.resource),
            fhir_date_start(max(item.day, start_of(item.resource))),
        )
        if days is None or given is None or not _was_dispensed(item.resource):
            continue
        end, last_dose, last_name = ends.get(keys[at], (given, dose, item.name))
        is_refill = _is_refill((dose, item.name), (last_dose, last_name), days, (end - given).days)
        is_refill |= is_part_fill(item.resource) and dose == last_dose
        with contextlib.suppress(OverflowError):
            last = supply_end(given.toordinal(), days, end.toordinal(), is_refill=is_refill)
            until = date.min + timedelta(last - 1)
            covered[at], is_told = (until - timedelta(days), until), dose and last_dose
            ends[keys[at]] = until if is_told else max(until, end), dose, item.name
    lasts = {code: end.isoformat() for code, (end, *_) in ends.items()}
    return [
        replace(each, until=lasts.get(keys[at], ""), covers=covered.get(at))
        for at, each in enumerate(items)
    ]
