"""The control socket blames whose fault it is, and its log tells nobody's secrets."""

from __future__ import annotations

import logging
import stat
from pathlib import Path
from typing import Any

import pytest

from p2pmed.app.admin import control_client
from p2pmed.app.admin.control_client import call_running_node, is_served, runs_another_program
from p2pmed.errors import Failed, Invalid, NotFound
from p2pmed.functions.arguments import read_values
from p2pmed.node import operations as node_operations
from p2pmed.node.control import control_server, program_mark
from p2pmed.node.control.control_server import serve_control
from p2pmed.node.control.socket_file import SOCKET
from p2pmed.testing.homes import local_network


def ignore(progress: dict[str, Any]) -> None:
    """No progress is looked at here."""


async def test_an_error_of_the_program_behind_is_not_the_socket_s() -> None:
    """What an embedding program raises in the block comes out as it is."""
    async with local_network() as network:
        home = network.home("clinic")
        node = await network.open(home)
        with pytest.raises(FileNotFoundError, match="mine"):
            async with serve_control(node, home):
                raise FileNotFoundError("mine")


async def test_a_wrong_argument_is_named() -> None:
    """Not every value that cannot be read is bad JSON."""
    async with local_network() as network:
        home = network.home("clinic")
        node = await network.open(home)
        async with serve_control(node, home):
            fields = {"first": "hex:" + "11" * 32, "second": "hex:" + "22" * 32, "reason": "x"}
            values = {"kind": "discrepancy.report", "fields": fields, "refs": ["zz"]}
            with pytest.raises(Invalid, match="refs"):
                await call_running_node(home, "general.submit", values, ignore)
        with pytest.raises(Invalid, match="JSON"):
            read_values(b"[" * 100_000)


async def test_a_long_table_arrives_and_a_longer_one_is_told_the_limit() -> None:
    """A register in Burmese has megabytes well within its limit of lines."""
    table = "name,sex,age,address\n" + f"မြမြ,f,30,{'မူကျေးရွာ' * 20}\n" * 1_000
    async with local_network() as network:
        home = network.home("clinic")
        async with serve_control(await network.open(home), home):
            answer = await call_running_node(home, "roster.preview", {"table": table}, ignore)
            assert len(answer["lines"]) == 1_000
            for longer, limit in ((table * 20, "16777216 bytes"), ("," * 2**20, "1048576 values")):
                with pytest.raises(Invalid, match=limit):
                    await call_running_node(home, "roster.preview", {"table": longer}, ignore)


async def test_a_file_that_is_not_there_is_named() -> None:
    """A key file mistyped while the node runs is told as it is when none runs."""
    async with local_network() as network:
        home = network.home("clinic")
        node = await network.open(home)
        async with serve_control(node, home):
            values = {"person_files": ["/no.keys"] * 2, "person_passphrases": ["x"] * 2}
            with pytest.raises(NotFound, match=r"No such file or directory: /no\.keys"):
                await call_running_node(home, "emergency.key", values, ignore)


async def test_a_failing_operation_leaves_no_words_in_the_log(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    """An exception may carry a patient's name; the log names its type."""

    async def fails(*_: object) -> dict[str, Any]:
        raise ZeroDivisionError("Wang Fang")

    monkeypatch.setattr(control_server, "operation_of", lambda node, name: fails)
    assert node_operations.operations()["general.status"] is not fails
    async with local_network() as network:
        home = network.home("clinic")
        node = await network.open(home)
        async with serve_control(node, home):
            with caplog.at_level(logging.INFO), pytest.raises(Failed) as told:
                await call_running_node(home, "general.status", {}, ignore)
    assert "ZeroDivisionError" in str(told.value)
    assert "ZeroDivisionError" in caplog.text
    assert "Wang" not in caplog.text + str(told.value)


@pytest.mark.promise("threats.md", "a web page that opens a WebSocket")
async def test_a_home_may_lie_deep_in_folders(tmp_path: Path) -> None:
    """The kernel takes some hundred bytes of a socket's path: nine Chinese folders are longer."""
    home = tmp_path.joinpath(*["诊所的记录文件夹"] * 9)
    home.mkdir(parents=True)
    async with local_network("clinic") as network:
        async with serve_control(network.nodes[0], home):
            assert await is_served(home)
            assert (await call_running_node(home, "general.status", {}, ignore))["running"]
            mode = (home / SOCKET).stat().st_mode
            assert (stat.S_ISSOCK(mode), stat.S_IMODE(mode)) == (True, 0o600)
        assert not (home / SOCKET).exists()
        assert not await is_served(home)


async def test_a_node_whose_program_was_changed_says_so(monkeypatch: pytest.MonkeyPatch) -> None:
    """It loads what it needs when it needs it, and would find the new program's files."""

    async def gone(*_: object) -> dict[str, Any]:
        raise ImportError("cannot import name")

    async with local_network() as network:
        home = network.home("clinic")
        node = await network.open(home)
        async with serve_control(node, home):
            assert not await runs_another_program(home)
            monkeypatch.setattr(control_server, "operation_of", lambda *_: gone)
            with pytest.raises(Failed, match="failed to answer"):
                await call_running_node(home, "general.status", {}, ignore)
            for module in (control_server, control_client):
                monkeypatch.setattr(module, "program_mark", lambda: "another one")
            with pytest.raises(Failed, match=r"^the program was changed .*restart it"):
                await call_running_node(home, "general.status", {}, ignore)
            assert await runs_another_program(home)


def test_every_change_of_the_program_is_noticed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A file that is written again, as pip does it, is another file, also with the same words."""
    (folder := tmp_path / "node" / "control").mkdir(parents=True)
    monkeypatch.setattr(program_mark, "__file__", str(folder / "program_mark.py"))
    (tmp_path / "one.py").write_text("1")
    marks = [program_mark.program_mark(), program_mark.program_mark()]
    (tmp_path / "new").write_text("1")
    (tmp_path / "new").rename(tmp_path / "one.py")
    marks.append(program_mark.program_mark())
    assert marks[0] == marks[1] != marks[2]
