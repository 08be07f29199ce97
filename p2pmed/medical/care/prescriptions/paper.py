"""Several medicines on one printed prescription, by the rules of the clinic's country.

In the ledger each medicine stays a prescription of its own, with its own code and number.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.medical.care.prescriptions.answers import Line, OnPaper
from p2pmed.medical.care.prescriptions.prescription_answer import CLOSED, OVER
from p2pmed.medical.catalogue.medicines import OTHER_MEDICINE_CODE
from p2pmed.medical.countries import country_of
from p2pmed.medical.earlier.stored_english import value_in_stored_text
from p2pmed.medical.fhir.display.parts import join_parts
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.supply.medicines import (
    INFUSION,
    DoseUnit,
    Medicine,
    MedicineOrder,
    MedicineProduct,
    Route,
    Unit,
)
from p2pmed.sentences import say
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.care.prescriptions.context import PrescriptionsContext
    from p2pmed.medical.care.prescriptions.ordering_context import OrderingContext
    from p2pmed.medical.context import Records

NOT_ALWAYS_SWALLOWED: Final = frozenset(
    {
        *("glyceryl-trinitrate", "isosorbide-dinitrate", "buprenorphine", "misoprostol"),
        *("clotrimazole", "miconazole", "nystatin"),
    }
)
"""Substances whose tablets may go under the tongue or into the vagina; model-made."""
SWALLOWED_MIXTURES: Final = frozenset(
    {
        *("Ganmaoling granules", "Banlangen granules", "Lianhua Qingwen capsule"),
        *("Shuanghuanglian mixture", "Compound liquorice tablet", "Niuhuang Jiedu tablet"),
        *("Compound danshen tablet", "Jianwei Xiaoshi tablet", "Sanjin tablet"),
        *(
            "Yunnan Baiyao capsule",
            "Liuwei Dihuang pill",
            "Xiaoke pill",
            "Huoxiang Zhengqi tincture",
        ),
    }
)
"""The starter set's patent medicines that are taken by mouth; model-made, from memory.

Suxiao Jiuxin and danshen dripping pills are left out: they may go under the tongue.
"""


class PaperLine(Redacted, kw_only=True):
    """One medicine, as it is printed."""

    medicine: str
    amount: str
    directions: str
    route: str | None
    """In words; empty if ``directions`` say it, and ``None`` if it must be written by hand."""
    days: int
    is_additive: bool = False
    skin_test: str = ""
    """Its result in words; empty if none was done."""
    formula: str = ""
    """The traditional formula of which it is an ingredient."""
    is_daily: bool = False
    """Whether ``directions`` are an ingredient's amount for one day, which is printed first."""
    remarks: tuple[str, ...] = ()
    """The prescriber's own reasons."""
    preparation: str = ""
    """What the patient must do before taking it."""
    issued: OnPaper | None = None
    """``None`` for a medicine that the clinic has handed out itself."""


class Paper(Redacted, kw_only=True):
    """One printed prescription."""

    day: str
    prescriber: str
    lines: tuple[PaperLine, ...]
    is_restricted: bool = False
    """Its medicines are for a restricted illness: the visit's open diagnoses are not theirs."""


def line_of(node: OrderingContext, medicine: str, order: MedicineOrder, amount: str) -> PaperLine:
    """A medicine that was handed out; an additive stands under its infusion, and needs no more."""
    said = join_parts(
        ", ", (join_parts("; ", order.schedule()), *order.unread, order.tested, order.instruction)
    )
    said = said if order.added_to else order.directions()
    return PaperLine(
        medicine=medicine,
        amount=amount,
        directions=said,
        route="" if order.added_to else _route(node, medicine, order),
        days=0 if order.days <= order.every or order.steps else order.days,
        preparation=_preparation(node, medicine, order),
        is_additive=bool(order.added_to),
        skin_test=order.tested,
    )


def _preparation(node: OrderingContext, medicine: str, order: MedicineOrder) -> str:
    """Rehydration salts do harm in too little water. Only the product says how much is right."""
    if order.product.unit is not Unit.SACHET or "ors" not in node.medicines.ingredients(medicine):
        return ""
    water = order.product.holds
    # The prescriber's own line may name another dilution, as for a malnourished child.
    if any(map(str.isdecimal, order.instruction)):
        return say("Dissolve it in clean water first.")
    if water is None or water.unit is not DoseUnit.ML:
        return say("Dissolve each sachet in as much clean water as its label says.")
    return say("Dissolve each sachet in {0} of clean water.", water.words())


def _route(node: OrderingContext, medicine: str, order: MedicineOrder) -> str | None:
    """The usual route of a form is printed, but "by mouth" only for what is always swallowed."""
    route = None if order.unread else order.likely_route  # such words may be another route
    if order.is_route_picked:
        return ""
    if route is Route.IV and order.product.form == INFUSION:
        return say("by intravenous drip")
    if route is Route.ORAL and not order.route:
        row = node.medicines.row_of(medicine)
        substances = {*node.medicines.ingredients(medicine), *_known_in(row)}
        is_sure = substances and NOT_ALWAYS_SWALLOWED.isdisjoint(substances)
        if not is_sure or _may_be_other_form(order.product):
            route = route if row and row.name in SWALLOWED_MIXTURES else None
    return route.words() if route else None


def _known_in(row: Medicine | None) -> set[str]:
    """The name of a combination, such as 异福片, does not tell its substances."""
    return {*row.ingredients} - {OTHER_MEDICINE_CODE} if row else set()


def _may_be_other_form(product: MedicineProduct) -> bool:
    """Millilitres alone say no form: it may be an injection."""
    return product.unit is Unit.PIECE or (product.unit is Unit.ML and not product.routes)


def papers_of(
    node: Records,
    lines: Sequence[PaperLine],
    day: str,
    prescriber: str,
    *,
    restricted: bool = False,
) -> list[Paper]:
    """Group medicines onto as few printed prescriptions as the country allows."""
    most, pages = country_of(node.desk).papers.medicines or len(lines), list[list[PaperLine]]()
    for group in _groups(lines):
        if not pages or len(pages[-1]) + len(group) > most:
            pages.append([])
        pages[-1] += group
    return [
        Paper(day=day, prescriber=prescriber, lines=tuple(each), is_restricted=restricted)
        for each in pages
    ]


def _groups(lines: Sequence[PaperLine]) -> Iterator[Sequence[PaperLine]]:
    def goes_on(at: int) -> bool:
        return lines[at].is_additive or "" != lines[at].formula == lines[at - 1].formula

    starts = [at for at in range(len(lines)) if not (at and goes_on(at))]
    for start, end in zip(starts, (*starts[1:], len(lines)), strict=False):
        yield lines[start:end]


async def open_papers(
    node: PrescriptionsContext, patient: bytes, wanted: Callable[[Line], bool]
) -> list[Paper]:
    """The ``wanted`` ones of a patient's prescriptions that can still be filled.

    They share a paper if all of its heading is the same. A controlled or restricted medicine
    shares none with an ordinary one.
    """
    groups: dict[tuple[str, str, bool, tuple[object, ...]], list[PaperLine]] = {}
    for line in node.prescriptions.unfinished(patient=patient).prescriptions:
        if line.medicine != CLOSED.medicine and line.state not in OVER and wanted(line):
            issued, order = await node.prescriptions.paper_for(patient, line.prescription)
            rx, is_closed = issued.shown, node.closing.is_closed(line.prescription, patient)
            is_secret = is_closed and bool(hinted_restriction(rx.medicine))
            rest = rx.clinic, rx.until, rx.pharmacy, rx.controlled, is_closed
            groups.setdefault((rx.written, rx.prescriber, is_secret, rest), []).append(
                _prescribed(node, issued, order)
            )
    return [
        paper
        for (day, prescriber, is_secret, _), lines in groups.items()
        for paper in papers_of(node, lines, day, prescriber, restricted=is_secret)
    ]


async def prescribed_line(node: PrescriptionsContext, patient: bytes, record: bytes) -> PaperLine:
    """A prescription's medicine and directions, also when it can no longer be filled."""
    return _prescribed(node, *await node.prescriptions.paper_for(patient, record))


def _prescribed(node: PrescriptionsContext, issued: OnPaper, order: MedicineOrder) -> PaperLine:
    rx = issued.shown
    assert rx.unit is not None  # it opened
    reasons = (value_in_stored_text(str(each), "warned", "reason") for each in rx.accepted)
    return PaperLine(
        medicine=rx.medicine,
        amount=rx.unit.many(rx.quantity),
        directions=join_parts(", ", (rx.dose, rx.directions)),
        route=_route(node, rx.medicine, order),
        days=rx.days if rx.days > order.every else 0,
        preparation=_preparation(node, rx.medicine, order),
        remarks=tuple(dict.fromkeys(filter(None, reasons))),
        skin_test=order.tested,
        issued=issued,
    )
