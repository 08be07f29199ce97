"""``node.waste``: bags from the room to the plant, with two signatures at each hand-over."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Final

from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.functions.argument_types import When
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ALL_STAFF, STOCK_ROLES
from p2pmed.functions.typed_lookups import find_by_id_prefix, moment_text, validated_body
from p2pmed.functions.wide_parameters import IdOrHex, OneOrMore
from p2pmed.kinds.roles import SUPERVISOR_ROLES
from p2pmed.medical.supply.stockbook import Second, own_place, second_signed, submit_stock_body
from p2pmed.medical.supply.typed_lots import typed_lot_or_serial
from p2pmed.medical.supply.waste import formatters
from p2pmed.medical.supply.waste.answers import Bags, HandedOver, Sealed, Treated
from p2pmed.medical.supply.waste.rules import (
    BAGS,
    BAGS_MAX,
    GIVEN,
    BagRow,
    GivenRow,
    WasteGive,
    WasteSeal,
    WasteSettle,
    WasteTake,
    WasteTreat,
    Weighed,
)
from p2pmed.medical.supply.waste.waste_answers import bags_at, classes, open_bags
from p2pmed.medical.supply.waste.ways import HOUR_MS, Missing, kilograms, read_weight
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.sentences import say

DIGITS = 8

Numbers = Annotated[
    tuple[str, ...],
    Says(metavar="bag", help="the bag's number; if empty, ALL bags that are here", items=BAGS_MAX),
]
Weight = Annotated[str, Says(label="weight in kg", help="in kilograms, such as 2.1", limit=20)]
TREATMENTS: Final = {"焚烧": "burnt", "蒸汽消毒": "steam", "掩埋": "buried"}
"""The codes of what a Chinese form suggests."""


def _given(desk: Desk, text: str) -> bytes:
    return find_by_id_prefix(
        (key for key, _ in GIVEN.scan(desk.state())), text, "hand-over", "`waste list`"
    )


class Waste:
    """``node.waste``: seal, hand over and treat bags of medical waste."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk

    @act(ALL_STAFF, name="list", words=formatters.listed)
    def bags(
        self, place: Annotated[str, Says(help="another facility; this one if empty")] = ""
    ) -> Bags:
        """List the bags of medical waste whose disposal is not fully documented.

        A county sees those of all places below it.
        """
        desk = self._desk
        own = member(desk.state(), desk.key)
        oversees = own is not None and not SUPERVISOR_ROLES.isdisjoint(own.roles)
        return bags_at(desk, desk.facility(place) if place else own_place(desk), below=oversees)

    @act(STOCK_ROLES, example='0012 sharps 2.1 --room "ward 2"', words=formatters.sealed)
    async def seal(
        self,
        number: Annotated[str, Says(help="the number on the bag's seal or label", limit=40)],
        kind: Annotated[str, Says(help="the type of waste, as shown by `waste list`", limit=64)],
        weight: Weight,
        *,
        room: Annotated[str, Says(help="the room where the bag was filled", limit=160)] = "",
        instead_of: Annotated[
            str,
            Says(
                help="the earlier bag that this replaces, if its number, waste type or "
                "weight was wrong",
                limit=40,
            ),
        ] = "",
        at: When = None,
    ) -> Sealed:
        """Close a bag or box, three quarters full, and weigh it."""
        desk, typed = self._desk, typed_lot_or_serial(number)
        known = {each.name: each for each in classes(desk)[0]}
        waste = known.get(kind.strip().casefold().replace(" ", "-"))
        if waste is None:
            raise Invalid.of(
                "kind",
                "{0} is not a type of waste",
                repr(kind[:40]),
                hint=say("one of {0}", ", ".join(known)),
            )
        here = open_bags(desk, own_place(desk))
        replaced = self._one(instead_of, [each[:2] for each in here]) if instead_of else b""
        sealed_at = self._moment(at)
        body = validated_body(
            lambda: WasteSeal(
                number=typed,
                waste=waste.name,
                grams=read_weight(weight),
                room=room,
                at=sealed_at,
                replaces=replaced,
            )
        )
        until = moment_text(sealed_at + waste.hours * HOUR_MS) if waste.hours else None
        return Sealed(
            receipt=await submit_stock_body(desk, body),
            number=typed,
            weight=kilograms(body.grams),
            colour=waste.colour,
            until=until,
            twice=any(row.seal.number == typed and bag != replaced for bag, row, _ in here),
        )

    @act(STOCK_ROLES, example='"Truck 7" 0012 0013', words=formatters.handed_over)
    async def give(
        self,
        to: Annotated[str, Says(help="the treatment plant, or the carrier's name or number plate")],
        bags: Numbers = (),
        *,
        at: When = None,
    ) -> HandedOver:
        """Hand over bags of waste; the person who takes them signs too."""
        desk, chosen = self._desk, self._chosen(bags)
        if not chosen:
            raise Conflict.of("bags", "there are no bags here to hand over")
        body = validated_body(
            lambda: WasteGive(
                bags=tuple(dict.fromkeys(chosen)),
                to=desk.facility(to).strip(),
                at=self._moment(at),
            )
        )
        return HandedOver(
            receipt=await submit_stock_body(desk, body),
            bags=len(body.bags),
            weight=self._weight(body.bags),
            to=say("given to {0}", body.to),
            left=(),
            missing=(Missing.TAKER.value,),
        )

    @act(STOCK_ROLES, example="77c0 --weight 60.9 --missing 0013", words=formatters.handed_over)
    async def take(
        self,
        hand_over: Annotated[IdOrHex, Says(help="its reference number", find=_given)],
        *,
        missing: Annotated[
            OneOrMore[str], Says(help="the number of a bag that did not arrive", items=BAGS_MAX)
        ] = (),
        weight: Annotated[
            str, Says(label="weight in kg", help="the weight of all bags together", limit=20)
        ] = "",
        weighed: Annotated[
            OneOrMore[str],
            Says(
                option="bag",
                help="the weight of each bag, such as 0012=2.05 for bag 0012",
                items=BAGS_MAX,
            ),
        ] = (),
        at: When = None,
        second: Second = (),
    ) -> HandedOver:
        """Receive bags; the second signature must be another person's."""
        desk, row = self._desk, self._given(hand_over)
        rows = [(bag, found) for bag in row.give.bags if (found := BAGS.get(desk.state(), bag))]
        absent = {self._one(each, rows) for each in missing}
        grams = {}
        for each in weighed:
            name, _, typed = each.partition("=")
            grams[self._one(name, rows)] = read_weight(typed)
        came = [bag for bag in row.give.bags if bag not in absent]
        if not came:
            raise Invalid.of("missing", "all packs are marked as missing")
        body = validated_body(
            lambda: WasteTake(
                give=hand_over,
                bags=tuple(Weighed(bag=bag, grams=grams.get(bag, 0)) for bag in came),
                grams=read_weight(weight) if weight else 0,
                at=self._moment(at),
                signed=(),
            )
        )
        receipt = await submit_stock_body(desk, second_signed(desk, body, second))
        ways = {bag: way for bag, _, way in open_bags(desk, row.place) if bag in came}
        sealed = {bag: found.seal.grams for bag, found in rows}
        open_still = dict.fromkeys(each.value for way in ways.values() for each in way.missing)
        return HandedOver(
            receipt=receipt,
            bags=len(came),
            weight=kilograms(body.grams or sum(grams.get(bag) or sealed[bag] for bag in came)),
            to=say("taken from {0}", row.place),
            left=tuple(seal.seal.number for bag, seal in rows if bag in absent),
            missing=tuple(open_still),
        )

    @act(STOCK_ROLES, example="burnt 0012 0013")
    async def treat(
        self,
        how: Annotated[
            str, Says(help="how the waste was treated: burnt, steam or buried", limit=64)
        ],
        bags: Numbers = (),
        *,
        at: When = None,
    ) -> Treated:
        """Record that bags of waste were treated, and are no longer dangerous."""
        desk, chosen = self._desk, self._chosen(bags)
        if not chosen:
            raise Conflict.of("bags", "there are no bags here to treat")
        body = validated_body(
            lambda: WasteTreat(
                bags=tuple(dict.fromkeys(chosen)),
                how=TREATMENTS.get(how.strip()) or how.strip().casefold().replace(" ", "-"),
                at=self._moment(at),
            )
        )
        return Treated(receipt=await submit_stock_body(desk, body), bags=len(body.bags))

    @act(STOCK_ROLES, example='0011 "the ward scale was wrong by 0.7 kg"')
    async def settle(
        self,
        bag: Annotated[str, Says(help="the bag's number", limit=64)],
        reason: Annotated[
            str, Says(help="what happened to the bag; do not name any patient", limit=160)
        ],
    ) -> Receipt:
        """Explain a bag that was lost, or whose weight or signature is missing."""
        desk = self._desk
        here = [each[:2] for each in open_bags(desk, own_place(desk))]
        body = WasteSettle(bag=self._one(bag, here), reason=reason.strip(), at=desk.now_ms())
        return await submit_stock_body(desk, validated_body(lambda: body))

    # --- how ------------------------------------------------------------------------------

    def _moment(self, at: int | None) -> int:
        now = self._desk.now_ms()
        if at is not None and at > now:
            raise Invalid.of("at", "that time is in the future")
        return now if at is None else at

    def _chosen(self, numbers: Sequence[str]) -> list[bytes]:
        """The bags of these numbers that are in hand; without numbers, all of this place.

        A carrier without a device of its own signs on that of a place, also for what it brings.
        """
        place, state = own_place(self._desk), self._desk.state()
        places = {row.place for _, row in MEMBER_TABLE.scan(state)}
        held = [
            each[:2]
            for each in open_bags(self._desk, "" if numbers else place)
            if each[2].state in ("sealed", "collected")
            and (each[2].holder == place or (numbers and each[2].holder not in places))
        ]
        return [self._one(each, held) for each in numbers] or [bag for bag, _ in held]

    def _given(self, hand_over: bytes) -> GivenRow:
        if (row := GIVEN.get(self._desk.state(), hand_over)) is None:
            raise NotFound("no such transaction is here")
        return row

    def _one(self, text: str, among: Sequence[tuple[bytes, BagRow]]) -> bytes:
        """The bag of that number, or with these first digits.

        Raises ``Invalid`` or ``NotFound``.
        """
        typed = text.strip().casefold()
        same = [bag for bag, row in among if row.seal.number.casefold() == typed]
        same = same or [
            bag for bag, _ in among if len(typed) >= DIGITS and bag.hex().startswith(typed)
        ]
        if len(same) > 1:
            digits = " or ".join(bag.hex()[:DIGITS] for bag in same)
            raise Invalid.of(
                "bag", "two bags have the number {0}", text[:40], hint=say("type {0}", digits)
            )
        if not same:
            raise NotFound.of("bag", "no bag here has the number {0}", repr(text[:40]))
        return same[0]

    def _weight(self, bags: Sequence[bytes]) -> str:
        rows = (BAGS.get(self._desk.state(), bag) for bag in bags)
        return kilograms(sum(row.seal.grams for row in rows if row))


def unfinished(desk: Desk) -> list[str]:
    """What a place that closes must still do about its bags."""
    here = [bag.number for bag in bags_at(desk, own_place(desk)).bags if bag.state == "sealed"]
    return [say("hand over the bags of waste: {0}", ", ".join(here))] if here else []
