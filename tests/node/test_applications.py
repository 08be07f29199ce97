"""Mistakes in an application's function are named when the node opens, or logged and contained."""

from __future__ import annotations

import asyncio
from importlib.metadata import EntryPoint
from typing import Any

import pytest

from p2pmed import ConfigError, Wire
from p2pmed.functions import Function, TimelineSource, act
from p2pmed.medical import Demographics, Kind, PatientName
from p2pmed.node.applications import check_timeline_types, checked
from p2pmed.node.home.kinds import loaded
from p2pmed.testing import local_network


class Lent(Wire):
    """A crutch is lent."""

    item: str


KINDS = [Kind(name="loan.lent", body=Lent, check=lambda *_: None, apply=lambda *_: None, rules="-")]


class Loans:
    """A service whose hooks raise."""

    def __init__(self, desk: Any) -> None:
        self.desk = desk

    @act()
    def count(self) -> None:
        """Count them."""

    async def keep(self) -> None:
        """Fail with a patient's name."""
        raise RuntimeError("Wang")

    def heard(self, entries: Any) -> None:
        """Fail with a patient's name."""
        raise RuntimeError("Wang")


class Needy:
    """A service that takes another."""

    def __init__(self, desk: Any, loans: Any) -> None:
        self.loans = loans


async def fail(*_: Any) -> Any:
    raise RuntimeError("Wang")


TIMELINE = TimelineSource(kinds=frozenset({"loan.lent"}), open=fail)


def loans(**fields: Any) -> Function:
    usual = {"name": "loan", "help": "", "service": f"{__name__}:Loans", "attribute": "loans"}
    return Function(**usual | fields)


@pytest.mark.parametrize(
    ("fields", "said"),
    [
        ({"erase": f"{__name__}:erse"}, "erase: cannot load"),
        ({"erase": f"{__name__}.fail"}, "erase: expected text"),
        ({"erase": print}, "erase: expected text"),
        ({"erase": f"{__name__}:fail"}, "erase: .* without `async`"),
        ({"pages": ("no_such_module:add",)}, "pages: cannot load"),
        ({"timeline": f"{__name__}:fail"}, "timeline: .* not a TimelineSource"),
        ({"views": (f"{__name__}:fail",)}, "views: .* not a View"),
        ({"tasks": "keep"}, "tasks: expected a tuple"),
        ({"tasks": ("kep",)}, "tasks: .* no method 'kep'"),
        ({"tasks": ("heard",)}, "tasks: .* an `async` method"),
        ({"hears": ("keep",)}, "hears: .* without `async`"),
        ({"kinds": ("json",)}, "kinds: cannot load"),
        ({"context": "record"}, "context: expected"),
        ({"needs": ("visits",)}, "needs: .*'visits'"),
        ({"service": f"{__name__}:Needy"}, "needs: .*'loans'"),
        ({"service": f"{__name__}:Needy", "needs": ("loans",)}, "needs: they lead back"),
    ],
)
def test_a_wrong_declaration_is_refused_by_function_and_field(fields: Any, said: str) -> None:
    """An `async` erasure hook, for one, would never run, and the receipt would be signed."""
    with pytest.raises(ConfigError, match=f"Function 'loan', {said}"):
        checked([loans(**fields)], medicine=True)


def test_names_that_are_taken_or_unknown(caplog: Any) -> None:
    """The same function twice counts once; a built-in's name only warns."""
    assert checked([loans(), loans()], medicine=True) == (loans(),)
    for other in (loans(name="other"), loans(attribute="other")):
        with pytest.raises(ConfigError, match="has this name too"):
            checked([loans(), other], medicine=True)
    checked([loans(attribute="waste")], medicine=True)
    assert "p2pmed has the name 'waste' too" in caplog.text
    with pytest.raises(ConfigError, match="no transaction type is called"):
        check_timeline_types([loans(timeline=f"{__name__}:TIMELINE")], lambda _: False)
    with pytest.raises(ConfigError, match="no_such_module:X cannot be loaded"):
        loaded(EntryPoint("x", "no_such_module:X", "p2pmed.functions"))


async def test_hooks_that_raise_are_logged_and_the_node_goes_on(caplog: Any) -> None:
    """The record stays readable, and the log has no word of the error's message."""
    function = loans(
        kinds=(__name__,), tasks=("keep",), hears=("heard",), timeline=f"{__name__}:TIMELINE"
    )
    async with local_network("clinic", functions=[function]) as network:
        [node] = network.nodes
        who = Demographics(patient=node.patients.new_pseudonym(), names=(PatientName(text="Li"),))
        patient, _ = await node.patients.register(who)
        await node.service("loan").desk.submit(Lent("crutch"), patient=patient)
        await asyncio.sleep(0)
        assert len(await node.timelines.of(patient)) == 2
        assert node.service("refer") is node.referrals
    for what in ("background task", "`hears` hook", "timeline hook"):
        assert f"a {what} failed: RuntimeError at" in caplog.text
    assert "Wang" not in caplog.text
