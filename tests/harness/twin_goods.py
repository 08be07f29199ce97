"""Deliveries from the hospital to a village, with what the hospital notes before and after."""

from county_continuity import GTIN

from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.supply.drugs.boxes import packs_in
from p2pmed.medical.supply.drugs.rows import OPENED_PACK_TABLE, PACK_TABLE, pack_key

CARTON = "106141412345678908"
DELIVERIES = (
    "a_new_date",
    "two_box_sizes",
    "a_shipment_undone",
    "a_carton",
    "packs_taken_back",
    "a_fridge",
)


class Deliveries:
    """Steps of ``TwinStory``. Some add to what the judge asks the village."""

    async def deliver(self, name, site):
        self.told.append(f"{name} to {site.name}")
        await getattr(self, name)(site)
        await self.world.spread()

    async def _loose(self, item, lot, **more):
        await self.at_hospital("stock.item", code=item, name=item, unit="roll")
        goods = {"item": item, "lot": lot}
        await self.at_hospital("stock.receive", quantity="40", expiry="2090-03", **goods, **more)
        return goods | {"quantity": "20"}

    async def _send(self, goods, site):
        await self.at_hospital("stock.move", to=site.place, **goods)
        await self.world.spread()
        await self.world.do(site.first, "stock.receive", sent=True, **goods)

    async def a_new_date(self, site):
        await self._send(goods := await self._loose("Gauze", "G1"), site)
        await self.at_hospital("stock.receive", expiry="2089-03", sure=True, **goods)

    async def two_box_sizes(self, site):
        await self.at_hospital("stock.item", code="Tape", name="Tape", unit="roll")
        for lot, size in ("T1", 10), ("T2", 20), ("T3", 5):
            boxes = {"item": "Tape", "quantity": "4 boxes", "lot": lot, "pack": size}
            await self.at_hospital("stock.receive", expiry="2090-03", **boxes)
        await self._send({"item": "Tape", "quantity": "20", "lot": "T2"}, site)

    async def a_shipment_undone(self, site):
        goods = await self._loose("Lint", "N1")
        sent = await self.at_hospital("stock.move", to=site.place, **goods)
        await self.world.spread()
        await self.at_hospital("stock.undo", entry=sent["id"])

    async def a_carton(self, site):
        """Its lot's date was mistyped, and one of its packs is open."""
        lot, serials = {"gtin": GTIN, "lot": "K1"}, ["K1A", "K1B"]
        await self.at_hospital("drugs.commission", expiry="2090-03", serials=serials, **lot)
        await self.at_hospital("drugs.redate", expiry="2089-03", **lot)
        opened = {"gtin": GTIN, "serial": "K1A", "left": 7, "full": 10, "reason": "spilled"}
        await self.at_hospital("drugs.left", **opened)
        codes = [f"(01){GTIN}(21){each}" for each in serials]
        await self.at_hospital("drugs.pack", box=CARTON, scans=codes)
        sent = await self.at_hospital("drugs.ship", to=site.first.key, gtin=CARTON)
        await self.world.spread()
        await self.world.do(site.first, "drugs.receive", shipment=sent["id"])
        # A twin is no judge here: it would execute the hospital's entries after the receipt.
        state, require = site.first.node.state(), self.truth.require
        key = pack_key(GTIN, "K1A")
        require(
            day_text(PACK_TABLE.get(state, key).expiry) == "2089-03-31",
            "K1",
            site.first,
            "old date",
        )
        require(
            (e := OPENED_PACK_TABLE.get(state, key)) and e.left == 7,
            "K1A",
            site.first,
            "is not open",
        )
        require(len([*packs_in(state, f"00{CARTON}")]) == 2, "carton", site.first, "is unknown")

    async def packs_taken_back(self, site):
        packs = {"gtin": GTIN, "serials": ["B1A"]}
        await self.at_hospital("drugs.commission", lot="B1", expiry="2090-03", **packs)
        sent = await self.at_hospital("drugs.ship", to=site.first.key, **packs)
        await self.world.spread()
        await self.at_hospital("drugs.receive", shipment=sent["id"])
        await self.world.spread()
        coming = (await site.first.ask("drugs.stock"))["coming"]
        self.truth.require(not coming, "B1A", site.first, "is still awaited")

    async def a_fridge(self, site):
        """It was broken and repaired at the hospital."""
        made = await self.at_hospital("equipment.register", name="Fridge", kind="refrigerator")
        fridge = {"device": made["number"]}
        await self.at_hospital("equipment.fault", what="no power", **fridge)
        await self.at_hospital("equipment.repair", what="new cable", **fridge)
        await self.at_hospital("equipment.send", to=site.place, **fridge)
        await self.world.spread()
        await self.world.do(site.first, "equipment.take", **fridge)
        self.judge.ask_also(site, "equipment.show", **fridge)
