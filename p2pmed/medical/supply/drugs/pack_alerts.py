"""Packs at impossible places, as people see and settle them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from enum import Enum
from typing import Annotated, Any

from p2pmed.functions.answers import Written
from p2pmed.functions.columns import column_lines, device_text, local_iso_time
from p2pmed.functions.desk import Desk, Device
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ALL_STAFF, STOCK_ROLES
from p2pmed.functions.typed_lookups import find_by_id_prefix
from p2pmed.functions.wide_parameters import IdOrHex
from p2pmed.medical.supply.drugs.alerts import Move, Seen, SettleSeen, impossible
from p2pmed.medical.supply.products import product_of
from p2pmed.mesh.membership import member
from p2pmed.sentences import say
from p2pmed.values import Moment, Value

__all__ = ["Alerts", "CopyFinding", "SeenElsewhere", "SeenPacks"]


class CopyFinding(Enum):
    """The result of investigating a pack whose code was also scanned elsewhere."""

    COPY = "copy"
    """There are two packs of this number: one is a forgery."""
    WRONG_SCAN = "wrong-scan"
    MOVED = "moved"
    """It was sent on, and nobody wrote that."""
    PATIENT = "patient"
    """The patient who has it brought it along."""


class SeenElsewhere(Value, kw_only=True):
    """A pack that was scanned where it cannot be."""

    id: bytes
    gtin: str
    name: str
    """The product's name."""
    serial: str
    seen: str
    """The place."""
    at: Moment
    """When it was scanned."""
    holder: Device
    """Who has it by the ledger, or gave it to a patient."""
    given: bool
    """Whether the ledger has it as handed to a patient."""


class SeenPacks(Value):
    """All that nobody has settled."""

    packs: tuple[SeenElsewhere, ...]


def _listed(answer: Mapping[str, Any]) -> list[str]:
    rows = [
        (
            row["id"][:12],
            row["name"] or row["gtin"],
            say("pack {0}", row["serial"]),
            say("scanned at {0} on {1}", row["seen"], local_iso_time(row["at"])),
            say(
                "{0} {1}",
                say("given to a patient by") if row["given"] else say("should be at"),
                device_text(row["holder"]),
            ),
        )
        for row in answer["packs"]
    ]
    lines = column_lines(rows, empty=say("no pack was scanned at an unexpected place"))
    request = say(
        "each facility should check its pack, or call the patient; if there are two packs, keep "
        "them and tell the county"
    )
    return [*lines, *([request] if rows else [])]


def _impossible(desk: Desk) -> Iterator[Seen]:
    def moved(step: bytes) -> Move | None:
        entry = desk.find(step)
        by = member(desk.state(), entry.author) if entry is not None else None
        return Move(at=entry.envelope.wall, place=by.place) if entry and by else None

    return impossible(desk.state(), moved)


def _alert(desk: Desk, text: str) -> bytes:
    known = (each.id for each in _impossible(desk))
    return find_by_id_prefix(known, text, "alert", "see `p2pmed drugs alerts`")


class Alerts:
    """What ``node.drugs`` knows of copies."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk

    @act(ALL_STAFF, words=_listed)
    def alerts(self) -> SeenPacks:
        """List packs that were scanned at one place, but are on record at another.

        Such a pack may be a counterfeit with a copied code.
        """
        state = self._desk.state()
        found = []
        for each in _impossible(self._desk):
            product = product_of(state, each.gtin)
            found.append(
                SeenElsewhere(
                    id=each.id,
                    gtin=each.gtin,
                    name=product.name if product else "",
                    serial=each.serial,
                    seen=each.place,
                    at=Moment(each.at),
                    holder=self._desk.describe(each.holder),
                    given=each.given,
                )
            )
        return SeenPacks(tuple(found))

    @act(STOCK_ROLES, example="3f2a copy")
    async def settle(
        self,
        alert: Annotated[
            IdOrHex, Says(help="the alert's reference number, from `drugs alerts`", find=_alert)
        ],
        finding: Annotated[CopyFinding, Says(help="what the cause was")],
    ) -> Written:
        """Record the outcome of a duplicate-pack alert, after both facilities have checked."""
        body = SettleSeen(seen=alert, finding=finding.value)
        return Written(receipt=await self._desk.submit(body))
