"""An application's commands, flags, operations and addresses come before p2pmed's own."""

from __future__ import annotations

import aiohttp
import pytest
from aiohttp import web

from p2pmed import cli
from p2pmed.app.web.server import serve_http
from p2pmed.cli.derived_commands import values_of
from p2pmed.cli.table import read_names, row_of
from p2pmed.errors import ConfigError
from p2pmed.functions import Function, Value, act
from p2pmed.functions.arguments import Arguments
from p2pmed.functions.roles import ALL_STAFF
from p2pmed.node.operations import operation_of
from p2pmed.testing import PASSPHRASE, local_network

TAKEN = ("once", "wait", "home", "json", "yes", "help", "run", "act", "operation", "once_key")


class Fuel(Value):
    litres: int


class Drives:
    """The ambulance's drives."""

    def __init__(self, desk) -> None:
        pass

    @act(does="Save")
    def add(self, *, once: int = 0) -> Fuel:
        """Note a drive."""
        return Fuel(once)


def add_pages(site):
    async def own(request):
        return web.Response(text="the ambulance's")

    site.add("/staff", own, readers=ALL_STAFF)


DRIVES = Function(
    name="drives",
    help="drives",
    service=f"{__name__}:Drives",
    attribute="drives",
    pages=(f"{__name__}:add_pages",),
)


def parsed(monkeypatch, row, *words):
    monkeypatch.setattr(cli, "installed_rows", lambda: [row])
    return cli.build_parser(*words[:2]).parse_args(words)


def row_with(*parameters, name="drives"):
    row = row_of(DRIVES)
    fuel = row["acts"][0] | {"name": "fuel", "writes": True, "parameters": parameters}
    return row | {"name": name, "acts": [fuel, *row["acts"]]}


def test_each_command_of_ours_yields_its_name(monkeypatch):
    for name in read_names():
        assert parsed(monkeypatch, row_with(name=name), name, "fuel").act["is_installed"]
    assert not parsed(monkeypatch, row_with(), "drives", "exchange", "x").act["is_installed"]


@pytest.mark.parametrize("name", TAKEN)
def test_each_flag_of_ours_yields_its_name(monkeypatch, name):
    flag = name.replace("_", "-")
    for parameter, words in (({"option": flag}, [f"--{flag}"]), ({}, [])):
        row = row_with({"name": name, **parameter})
        found = parsed(monkeypatch, row, "drives", "fuel", *words, "own")
        assert values_of(found) == {name: "own", "wait_s": 0}
        assert (found.json, found.once, callable(found.run)) == (False, None, True)


def test_a_flag_that_has_yielded_has_another_name(monkeypatch):
    found = parsed(
        monkeypatch, row_of(DRIVES), "drives", "add", "--once", "3", "--p2pmed-once", "k"
    )
    assert values_of(found) == {"once": 3, "once_key": "k"}


def test_a_faulty_operation_takes_no_other_along(monkeypatch, capsys):
    row = row_with({"name": "a", "option": "same"}, {"name": "b", "option": "same"})
    assert parsed(monkeypatch, row, "drives", "add").operation == "drives.add"
    assert cli.main(["drives", "fuel"]) == 1
    assert "is no command" in capsys.readouterr().err


async def test_operations_and_pages_yield_and_ours_stay_in_reach():
    async with local_network("clinic", functions=[DRIVES]) as network:
        [node] = network.nodes
        answer = await operation_of(node, "drives.add")(node, Arguments({"once": 5}), print)
        assert answer == {"litres": 5}
        async with serve_http(node, 0) as port:
            origin, jar = f"http://127.0.0.1:{port}", aiohttp.CookieJar(unsafe=True)
            async with aiohttp.ClientSession(origin, cookie_jar=jar) as client:
                form = {"person": "keeper", "words": PASSPHRASE, "to": "/staff"}
                async with client.post("/signin", data=form, headers={"Origin": origin}) as page:
                    assert await page.text() == "the ambulance's"
                for path in ("/p2pmed/staff", "/backups"):
                    async with client.get(path) as page:
                        assert (page.status, 'action="/staff' in await page.text()) == (200, False)
                        assert 'href="/staff"' not in await page.text()
                        assert 'href="/p2pmed/staff"' in await page.text()


class Ward(Drives):
    """Three of its operations cannot be declared."""

    @act()
    def untyped(self, bed):
        """Its argument has no type."""

    @act()
    def unknown(self, bed: Missing) -> Fuel:  # noqa: F821
        """Its type is not imported."""

    @act(confirm="unknown")
    def asking(self) -> Fuel:
        """It needs the one above."""


WARD = Function(name="ward", help="ward", service=f"{__name__}:Ward", attribute="ward")


async def test_operations_that_cannot_be_declared_are_named_and_stop_nothing(caplog):
    async with local_network("clinic", functions=(WARD,)) as network:
        [node] = network.nodes
        answer = await operation_of(node, "ward.add")(node, Arguments({"once": 2}), print)
        assert answer["litres"] == 2
        for name in ("ward.untyped", "ward.unknown", "ward.asking"):
            assert name in caplog.text
            with pytest.raises(ConfigError, match=name):
                operation_of(node, name)


def test_the_command_of_such_an_operation_tells_its_fault(monkeypatch, capsys):
    assert parsed(monkeypatch, row_of(WARD), "ward", "add").operation == "ward.add"
    assert cli.main(["ward", "unknown", "1", "--home", "mu"]) == 1
    assert "ward.unknown is no command: NameError" in capsys.readouterr().err
