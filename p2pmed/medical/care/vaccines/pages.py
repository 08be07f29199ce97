"""Vaccinations: who is due, open vials and the day's sums at ``/vaccines``; one child at
``/p/{handle}/vaccines``.

Rule: a dose is one press. Its lot is that of the open vial; only what speaks against it is asked.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from contextlib import AsyncExitStack
from itertools import islice
from typing import Final

from aiohttp import web

from p2pmed.app.web.pages.square_codes import draw_square_code
from p2pmed.errors import Invalid, P2pmedError
from p2pmed.functions.roles import PRESCRIBER_ROLES
from p2pmed.medical.care.certificates import Issued
from p2pmed.medical.care.vaccines.answers import (
    Evening,
    OpenedVial,
    OpenVial,
    Reported,
    Stand,
    Vaccinated,
    VaccineLine,
)
from p2pmed.medical.care.vaccines.doses import TD, NotVaccinated, VaccineSite
from p2pmed.medical.care.vaccines.doubts import CheckFirst
from p2pmed.medical.care.vaccines.events import SeriousReaction
from p2pmed.medical.care.vaccines.printed_card import ADULT_YEARS, given_doses, next_doses
from p2pmed.medical.care.vaccines.products import named, others_of
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.node_types import Node
from p2pmed.medical.pages.form_page import FormPage, TypedFormFields, add_form
from p2pmed.medical.pages.person import OpenedPatient
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import second_person, staff_of
from p2pmed.medical.pages.today import parse_form_choice, picked_day
from p2pmed.medical.patient.chart import age_of
from p2pmed.medical.record.patients import PATIENT_TABLE
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook import (
    MovementEndKind,
    shelves_now,
    stock_item_of,
    warm_percent,
)
from p2pmed.values import Redacted, Value

NOW: Final = frozenset({Stand.POSSIBLE, Stand.DUE, Stand.LATE})
LISTED: Final = 50
WAITED_FOR: Final = 1_000
"""People whose reading takes a moment; of more the lists appear later."""
Form = Mapping[str, str]


class VaccineButtonResult(Redacted, kw_only=True):
    """What came of the last press of a button."""

    done: str = ""
    """What was done, as a code of the template."""
    gave: Vaccinated | None = None
    opened: OpenedVial | None = None
    opened_at: str = ""
    evening: Evening | None = None
    reported: Reported | None = None
    paper: Issued | None = None
    fault: P2pmedError | None = None

    @property
    def doubts(self) -> tuple[str, ...]:
        """What speaks against a dose or a vial, before anybody has answered."""
        return self.fault.doubts if isinstance(self.fault, CheckFirst) else ()

    @property
    def grave(self) -> bool:
        """Whether that takes a second person."""
        return isinstance(self.fault, CheckFirst) and self.fault.grave


class Sealed(Value, kw_only=True):
    """A lot of which a vial can be opened."""

    item: str
    name: str
    lot: str
    team: str
    warm: int
    """As ``Lying.warm``."""


def add_vaccines(site: Site) -> None:
    """The pages and their forms."""
    add_form(site, "/vaccines", _session, _press, of="vaccines", does="vaccines.open")
    add_form(site, "/p/{handle}/vaccines", _child, _press, of="vaccines", does="vaccines.give")


async def _press(page: FormPage) -> web.StreamResponse | None:
    if (action := BUTTONS.get(page.typed["act"])) is None:
        raise Invalid("nothing was chosen", hint="choose one of the answers")
    patient = page.named() if "handle" in page.request.match_info else b""
    page.results["told"] = result = await action(page.node, patient, page.typed)
    return await _card(page, result.paper) if result.paper else None


async def _card(page: FormPage, paper: Issued) -> web.StreamResponse:
    """The card to print. Its code holds the signed doses; their numbers and lots are for people."""
    person = await page.site.person(page.request, strip=True)
    card = await page.node.vaccines.show(person.patient)
    return page.show(
        "vaccine-card.html",
        person=person,
        paper=paper,
        code=draw_square_code(paper.code),
        today=clinic_today(page.node),
        doses=given_doses(card),
        coming=next_doses(card, is_adult=_is_adult(page.node, person)),
    )


def _is_adult(node: Node, person: OpenedPatient) -> bool:
    return age_of(person.birth_date, clinic_today(node)).youngest >= 12 * ADULT_YEARS


async def _session(page: FormPage) -> web.StreamResponse:
    page.typed = page.typed or TypedFormFields(page.request.query)
    vaccines, late = page.node.vaccines, bool(page.typed["late"])
    always = {
        "told": VaccineButtonResult(fault=page.fault),
        "held": [each for each in vaccines.event_facts().events if each.held],
        "schedule": vaccines.schedule,
    }
    if not vaccines.is_read() and _are_many(page.node):
        return page.show("vaccines.html", reading=True, **always)
    return page.show(
        "vaccines.html",
        **always,
        reading=False,
        vials=(await vaccines.vials()).vials,
        sealed=_sealed(page.node),
        due=await vaccines.due(village=page.typed["village"], late=late, limit=LISTED),
        day=await vaccines.day(),
    )


def _are_many(node: Node) -> bool:
    """Whether reading everybody takes longer than a page may."""
    return any(islice(PATIENT_TABLE.scan(node.state()), WAITED_FOR, None))


async def _child(page: FormPage) -> web.StreamResponse:
    vaccines, person = page.node.vaccines, await page.site.person(page.request, strip=True)
    card = await vaccines.show(person.patient)
    vials = (await vaccines.vials()).vials
    offered = vaccines.schedule or vaccines.shipped
    is_grown = _is_adult(page.node, person)
    today_lines, unchecked = [each for each in card.lines if each.stand in NOW], card.unchecked
    if is_grown:
        today_lines, unchecked = await _for_adult(page.node, person, today_lines)
    return page.show(
        "vaccinate.html",
        person=person,
        told=VaccineButtonResult(fault=page.fault),
        card=card,
        today=today_lines,
        unchecked=unchecked,
        is_grown=is_grown,
        later=[each for each in card.lines if each not in today_lines],
        lots=await vaccines.lots_today(),
        vial=lambda vaccine: _vial(page.node, vials, vaccine),
        sites=tuple(VaccineSite),
        signers=staff_of(page.site, PRESCRIBER_ROLES),
        schedule=vaccines.schedule,
        offered=offered,
        products={one.word: one.name for line in offered for one in others_of(line)},
        given=given_doses(card),
        last_day=clinic_today(page.node).isoformat(),
    )


async def _for_adult(
    node: Node, person: OpenedPatient, possible: list[VaccineLine]
) -> tuple[list[VaccineLine], tuple[str, ...]]:
    """The series that an adult has begun, and Td in a pregnancy; then what to ask about those."""
    wanted = TD if person.chart.pregnancy.is_likely else ()
    lines = [each for each in possible if each.doses or (each.product or each.vaccine) in wanted]
    words = {each.vaccine: each.product or each.vaccine for each in lines}
    orders = [named(e, words[e.code]).order for e in node.vaccines.schedule if e.code in words]
    found = await node.medicines.survey(person.patient, orders, day=clinic_today(node))
    return lines, tuple(dict.fromkeys(gap for each in found for gap in each.to_check))


def _vial(node: Node, vials: tuple[OpenVial, ...], vaccine: str) -> OpenVial | None:
    """The open vial that a dose would come out of."""
    for each in vials:
        known = node.vaccines.vaccine_in(each.item)
        if known is not None and known.code == vaccine and each.left and not each.over:
            return each
    return None


def _sealed(node: Node) -> list[Sealed]:
    """Lots in the store and with teams, of which a vial can be opened."""
    state, found = node.state(), []
    for each in shelves_now(node.desk, store_place(node.desk)):
        item = stock_item_of(state, each.item)
        here = each.end.kind in (MovementEndKind.STORE, MovementEndKind.TEAM) and each.quantity > 0
        if item is not None and here and node.vaccines.vaccine_in(each.item):
            found.append(
                Sealed(
                    item=each.item,
                    name=item.name,
                    lot=each.lot,
                    team=each.end.name,
                    warm=warm_percent(node.desk, each.item, each.lot, each.end.place),
                )
            )
    return sorted(found, key=lambda each: -each.warm)


async def _give(node: Node, patient: bytes, typed: Form) -> VaccineButtonResult:
    async with AsyncExitStack() as stack:
        gave = await node.vaccines.give(
            patient,
            typed["vaccine"],
            vial=typed["vial"] if not typed["lot"] else "",
            lot=typed["lot"],
            site=parse_form_choice(VaccineSite, typed["site"]) if typed["site"] else None,
            on=picked_day(typed["on"]),
            because=typed["because"],
            second=await second_person(node, typed, stack),
            happened=bool(typed["happened"]),
        )
    return VaccineButtonResult(done="given", gave=gave)


async def _elsewhere(node: Node, patient: bytes, typed: Form) -> VaccineButtonResult:
    day = picked_day(typed["on"])
    if day is None:
        raise Invalid(
            "on which day was the vaccine given?", hint="enter it as shown on the vaccination card"
        )
    source = typed["source"] or "card seen"
    gave = await node.vaccines.elsewhere(patient, typed["vaccine"], day, source=source)
    return VaccineButtonResult(done="elsewhere", gave=gave)


async def _skip(node: Node, patient: bytes, typed: Form) -> VaccineButtonResult:
    await node.vaccines.skip(
        patient, typed["vaccine"], parse_form_choice(NotVaccinated, typed["reason"])
    )
    return VaccineButtonResult(done="skipped")


async def _ill(node: Node, patient: bytes, typed: Form) -> VaccineButtonResult:
    reported = await node.vaccines.reaction(
        node.desk.record(typed["record"], patient),
        typed["symptoms"],
        serious=parse_form_choice(SeriousReaction, typed["serious"]) if typed["serious"] else None,
        began=typed["began"],
    )
    return VaccineButtonResult(done="ill", reported=reported)


async def _paper(node: Node, patient: bytes, typed: Form) -> VaccineButtonResult:
    return VaccineButtonResult(done="paper", paper=await node.vaccines.paper(patient))


async def _undo(node: Node, patient: bytes, typed: Form) -> VaccineButtonResult:
    await node.vaccines.undo(node.desk.record(typed["record"], patient))
    return VaccineButtonResult(done="undone")


async def _open(node: Node, patient: bytes, typed: Form) -> VaccineButtonResult:
    item, _, lot = typed["item"].partition("\n")
    opened = await node.vaccines.open_vial(
        item, lot=lot.strip(), team=typed["team"], because=typed["because"]
    )
    vials = (await node.vaccines.vials()).vials
    at = next((each.opened for each in vials if each.vial == opened.vial), "")
    return VaccineButtonResult(done="opened", opened=opened, opened_at=at)


async def _close(node: Node, patient: bytes, typed: Form) -> VaccineButtonResult:
    return VaccineButtonResult(
        done="counted", evening=await node.vaccines.close_vial(typed["vial"])
    )


async def _evening(node: Node, patient: bytes, typed: Form) -> VaccineButtonResult:
    return VaccineButtonResult(
        done="counted", evening=await node.vaccines.evening(team=typed["team"])
    )


async def _list(node: Node, patient: bytes, typed: Form) -> VaccineButtonResult:
    return VaccineButtonResult()


BUTTONS: Final[Mapping[str, Callable[[Node, bytes, Form], Awaitable[VaccineButtonResult]]]] = {
    "give": _give,
    "elsewhere": _elsewhere,
    "skip": _skip,
    "undo": _undo,
    "ill": _ill,
    "paper": _paper,
    "open": _open,
    "close": _close,
    "evening": _evening,
    "list": _list,
}
