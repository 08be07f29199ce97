"""Prescriptions at the counter: read the sheet, give all or part, print the label: ``/dispense``.

Rule: what is not to be given has no button to go on, and says what to do instead. The code of a
sheet opens the prescription, so it travels in forms and stands in no address.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from aiohttp import web

from p2pmed.errors import Conflict, P2pmedError
from p2pmed.functions.answers import Written
from p2pmed.functions.typed_numbers import count_or_all
from p2pmed.medical.care.prescriptions.answers import Gave, Shown
from p2pmed.medical.care.prescriptions.questions import BoxUnseen
from p2pmed.medical.pages.photos import posted
from p2pmed.medical.supply.medicines.gate import Against
from p2pmed.values import Discreet
from p2pmed.web.pages.site import Site

FIELDS: Final = ("code", "quantity", "packs", "medicine", "reason", "because")


class Done(Discreet, kw_only=True):
    """What came of the last press of a button."""

    what: str = ""
    """As a code of the template."""
    gave: Gave | None = None
    fault: P2pmedError | None = None

    @property
    def asks_for_box(self) -> bool:
        """Whether somebody has to look at the sheet first."""
        return isinstance(self.fault, BoxUnseen)

    @property
    def against(self) -> Against | None:
        """An allergy that the prescriber has not answered for."""
        return self.fault if isinstance(self.fault, Against) else None


def add_dispensing(site: Site) -> None:
    """The page and its forms."""

    async def shown(request: web.Request) -> web.StreamResponse:
        return await _page(site, request, {}, Done())

    async def pressed(request: web.Request) -> web.StreamResponse:
        typed = dict.fromkeys(FIELDS, "")
        try:
            typed |= await posted(request, "code")
            done = await _do(site, typed.get("act", ""), typed, box_empty="empty" in typed)
        except P2pmedError as error:
            done = Done(fault=error)
        return await _page(site, request, typed, done)

    site.add("/dispense", shown, changes=pressed, of="prescription", does="prescription.give")


async def _do(site: Site, act: str, typed: Mapping[str, str], *, box_empty: bool) -> Done:
    prescriptions, code = site.node.prescriptions, typed["code"]
    if act == "give":
        gave = await prescriptions.give(
            code,
            count_or_all(typed["quantity"]),
            medicine=typed["medicine"],
            reason=typed["reason"],
            because=typed["because"],
            box_empty=box_empty,
            scan=tuple(filter(None, map(str.strip, typed["packs"].splitlines()))),
        )
        return _outcome("given", gave)
    if act == "hold":
        return _outcome("held", await prescriptions.hold(code))
    if act == "close":
        return _outcome("closed", await prescriptions.close(code, "not-wanted"))
    if act in ("release", "undo"):
        written = prescriptions.release if act == "release" else prescriptions.undo
        return _outcome(act, Written(receipt=await written(code)))
    return Done()


def _outcome(what: str, answer: Written) -> Done:
    """Raises ``ConfigError`` with the ledger's words where it refuses."""
    if not answer.receipt.verdict.applied:
        raise Conflict(answer.receipt.meaning, code="refused")
    return Done(what=what, gave=answer if isinstance(answer, Gave) else None)


async def _page(
    site: Site, request: web.Request, typed: Mapping[str, str], done: Done
) -> web.StreamResponse:
    found: Shown | None = None
    if typed.get("code"):
        try:
            found = await site.node.prescriptions.look_up(typed["code"])
        except P2pmedError as error:
            done = Done(fault=done.fault or error)
    return site.show(
        request,
        "dispense.html",
        400 if done.fault else 200,
        typed=dict.fromkeys(FIELDS, "") | dict(typed),
        done=done,
        rx=found,
        here=site.node.desk.describe(site.node.key).place,
        waiting=None if found else await site.node.prescriptions.listed(),
    )
