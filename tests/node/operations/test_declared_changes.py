"""An application's operation says whether it changes something, and how it waits for others."""

import asyncio

import pytest

from p2pmed.errors import Denied
from p2pmed.functions import Desk, Function, TurnMode, Written, act
from p2pmed.functions.roles import ADMIN_ROLES
from p2pmed.kinds import Wire, transaction
from p2pmed.testing import local_network
from p2pmed.values import replace


class Lent(Wire):
    thing: str


@transaction("loans.lent", Lent, ordered=False)
def lend(act, view):
    """Never refused."""


KINDS = (lend,)


class Loans:
    def __init__(self, desk: Desk) -> None:
        self._desk, self.lent = desk, []

    async def _lend_if_free(self, thing):
        if thing not in self.lent:
            await self._desk.submit(Lent(thing))
            self.lent.append(thing)

    @act(turn=TurnMode.ALONE)
    async def alone(self, thing: str) -> None:
        """Lend a thing."""
        await self._lend_if_free(thing)

    @act(does="Lend", turn=TurnMode.NONE)
    async def never(self, thing: str) -> None:
        """Lend a thing."""
        await self._lend_if_free(thing)

    @act(does="Lend")
    async def beside(self, thing: str) -> None:
        """Lend a thing."""
        await self._lend_if_free(thing)

    @act()
    async def unmarked(self, thing: str) -> None:
        """Lend a thing."""
        await self._lend_if_free(thing)

    @act()
    async def receipted(self, thing: str) -> Written:
        """Lend a thing."""
        return Written(receipt=await self._desk.submit(Lent(thing)))


LOANS = Function(
    name="loans", help="", service=f"{__name__}:Loans", attribute="loans", kinds=(__name__,)
)


@pytest.fixture
async def service():
    async with local_network("clinic", functions=[LOANS]) as network:
        yield network.nodes[0].service("loans")


@pytest.mark.parametrize(
    ("name", "usual", "times"),
    [
        ("alone", None, 1),
        ("beside", None, 2),
        ("beside", TurnMode.ALONE, 1),
        ("never", TurnMode.ALONE, 2),
    ],
)
async def test_it_takes_a_turn_only_if_it_or_its_function_says_so(name, usual, times):
    async with local_network("clinic", functions=[replace(LOANS, turn=usual)]) as network:
        service = network.nodes[0].service("loans")
        await asyncio.gather(*(getattr(service, name)("crutch") for _ in range(2)))
    assert service.lent == ["crutch"] * times


def test_one_that_declares_a_turn_has_a_changes_roles():
    roles = {each.name: each.roles for each in LOANS.acts()}
    assert roles["alone"] == roles["receipted"] == ADMIN_ROLES


def test_its_own_button_stays_beside_a_turn():
    assert [each.does for each in LOANS.acts() if each.turn] == ["Save", "Lend"]


async def test_a_reading_that_all_staff_may_call_does_not_write(service):
    await service.receipted("cane")
    await service.beside("crutch")
    await service.unmarked("crutch")  # it is lent, so nothing is written
    with pytest.raises(Denied, match=r"loans\.unmarked counts as a reading, and may not write"):
        await service.unmarked("bed")


def test_a_built_in_operation_without_an_answer_must_be_marked_as_a_change():
    async def forget(self) -> None:
        """Forget all."""

    forget.__module__ = "p2pmed.ward"
    with pytest.raises(TypeError, match="forget counts as a reading"):
        asyncio.run(act()(forget)(None))
