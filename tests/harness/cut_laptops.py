"""A clinic's laptops with clocks that differ, which can be cut off, backed up and restored."""

from contextlib import AsyncExitStack, asynccontextmanager
from datetime import datetime, timedelta

from p2pmed import open_node
from p2pmed.aio.clock import SystemClock
from p2pmed.app.backup.backup_file import back_up_stopped, restore_home
from p2pmed.medical.record.access.shared_rows import send_rows
from p2pmed.medical.supply.stockbook import MovementEnd, MovementEndKind, balance
from p2pmed.testing import PASSPHRASE, local_network

ZINC, CODE, PLACE = "Zinc 20 mg tablet", "zinc-20-mg-tablet", "shan/mu"
MINUTE = 60_000


class Clinic:
    """Laptops that hear of each other only when they meet."""

    def __init__(self, network, meet):
        self.network, self._meet = network, meet
        self.nodes, self.homes, self.stacks, self.skews = {}, {}, {}, {}
        morning = (datetime.now() + timedelta(1)).replace(hour=8, minute=0)
        self.ahead = int((morning - datetime.now()).total_seconds() * 1_000)

    async def open(self, at, home=None):
        self.homes[at] = home or self.network.home(
            "clinic", name=("East", "West", "North")[at], place=PLACE
        )
        self.stacks[at] = AsyncExitStack()
        opening = open_node(self.homes[at], passphrase=PASSPHRASE, network=False)
        self.nodes[at] = await self.stacks[at].enter_async_context(opening)
        self.skews[id(self.nodes[at].desk.clock)] = (0, -4, 3)[at] * MINUTE

    async def begin(self, laptops, **lots):
        for at in range(laptops):
            await self.open(at)
        await self.meet()
        first = self.nodes[0]
        await first.consent.renew()
        await first.medicines.adopt()
        for year, (lot, quantity) in enumerate(lots.items(), 2090):
            await first.stock.receive(ZINC, str(quantity), lot=lot, expiry=f"{year}-01")
        await self.meet()
        return self.nodes.values()

    async def meet(self, *nodes):
        """Let them sync, and answer each other's notes as their background tasks would."""
        await self._meet(*(nodes := nodes or [*self.nodes.values()]))
        for each in nodes:
            await each.medicines.loose.refresh()
            await each.medicines.loose.notify_new_readers()
            await send_rows(each)
        await self._meet(*nodes)
        for each in nodes:
            await each.medicines.loose.refresh()

    async def back_up(self, at):
        await self.stacks[at].aclose()
        back_up_stopped(self.homes[at], path := self.homes[at].with_name(f"{self.ahead}.backup"))
        await self.open(at, self.homes[at])
        return path

    async def restore(self, at, path):
        await self.stacks[at].aclose()
        restore_home(path, home := path.with_suffix(".home"))
        await self.open(at, home)

    async def book(self):
        for _ in range(2):
            for each in self.nodes.values():
                await each.medicines.book()
            await self.meet()

    def shelves(self):
        return {sum(e.quantity for e in each.stock.show().lying) for each in self.nodes.values()}

    def books(self, kind=MovementEndKind.STORE):
        return {
            balance(each.state(), MovementEnd(PLACE, kind), CODE) for each in self.nodes.values()
        }


@asynccontextmanager
async def clinic_of(meet, monkeypatch):
    async with local_network() as network:
        made, real = Clinic(network, meet), SystemClock.wall_ms
        monkeypatch.setattr(
            SystemClock, "wall_ms", lambda e: real(e) + made.ahead + made.skews.get(id(e), 0)
        )
        yield made
        for each in made.stacks.values():
            await each.aclose()
