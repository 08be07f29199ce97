"""The library with Windows' Python; ``.ci/run`` runs all but the ``whole`` folders."""

from __future__ import annotations

import asyncio
import shutil
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from p2pmed.app.backup.backup_file import back_up_stopped, restore_home
from p2pmed.storage.sqlite import open_disk
from p2pmed.testing.namespaces import Loopback
from p2pmed.testing.processes import NotKnown, NotRequested, real_mesh, until
from p2pmed.world import Space

ROOT = Path(__file__).parents[2]
pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]


def run_tests(laptop, folder: str) -> None:
    words = (
        "-m",
        "pytest",
        "-q",
        "--tb=short",
        "-p",
        "no:cacheprovider",
        "-m",
        "not slow",
        f"tests/{folder}",
    )
    print(laptop.run(laptop.python, *words, secret=False))


def test_what_differs_between_systems(laptop) -> None:
    run_tests(laptop, "system")


@pytest.mark.timeout(7_200)
@pytest.mark.parametrize("folder", ["storage", "transport", "node"])
def test_a_whole_folder(laptop, folder: str) -> None:
    run_tests(laptop, folder)


def test_the_program_of_the_readme(laptop, tmp_path: Path) -> None:
    (folder := tmp_path / "木 村").mkdir()
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    program = folder / "program.py"
    program.write_text(readme.partition("```python\n")[2].partition("```")[0], encoding="utf-8")
    said = laptop.run(laptop.python, program, cwd=folder)
    rest, label, words = said.partition("Write down: ")  # the recovery words differ in each run
    assert words
    assert f"```text\n{rest}{label}" in readme


async def lacking(home: Path, wanted: list[bytes]) -> list[bytes]:
    async with open_disk(home / "node.db", create=False) as disk:
        return [each for each in wanted if not disk.get(Space.ENTRY_ID, each)]


async def test_a_node_among_linux_nodes_is_killed_and_loses_nothing(laptop, tmp_path: Path) -> None:
    """It votes again afterwards, and backups go from each system to the other."""
    more = {"PYTHONPATH": str(ROOT / "tests" / "processes" / "application")}
    pythons, stored = (laptop.python, sys.executable, sys.executable), []
    async with real_mesh(tmp_path, Loopback(3), "raft", environment=more, pythons=pythons) as mesh:
        windows, linux, third = mesh.nodes
        enough = asyncio.Event()

        async def write() -> None:
            fields = {"key": "木", "old": "", "new": str(len(stored))}
            told = await windows.ask("general.submit", 60, kind="register.set", fields=fields)
            stored.append(bytes.fromhex(told["id"]))

        async def keep_writing() -> None:
            with suppress(NotRequested, NotKnown):
                while True:
                    await write()
                    if len(stored) >= 50:
                        enough.set()
            enough.set()

        async def is_decided() -> bool:
            return (await mesh.status(windows)).get("pending") == 0

        async with asyncio.TaskGroup() as writers:
            for _ in range(4):
                writers.create_task(keep_writing())
            await enough.wait()
            await windows.kill()
        assert len(stored) >= 50, windows.last_output()
        assert not await lacking(shutil.copytree(windows.home, tmp_path / "as it was left"), stored)
        await mesh.settle()
        await third.stop()
        await write()
        await until(is_decided, "a block that needs the Windows node's vote", 120)
        words = ("backup", "--home", windows.home, "--same-disk", "from windows")
        laptop.run(laptop.python, "-m", "p2pmed", *words, cwd=tmp_path)
    restore_home(tmp_path / "from windows", tmp_path / "on linux")
    back_up_stopped(linux.home, tmp_path / "from linux")
    laptop.run(laptop.python, "-m", "p2pmed", "restore", "from linux", "木 村", cwd=tmp_path)
    for restored in ("on linux", "木 村"):
        assert not await lacking(tmp_path / restored, stored)
