"""Files pass through the home where the node, as a service, does not reach them."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from p2pmed.cli import passed_files
from p2pmed.cli.passed_files import call_with_files
from p2pmed.errors import Conflict
from p2pmed.node.control.socket_file import PASSING, view_of

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="services are systemd's")


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Its node has another folder as ``temporary``, and ``owner`` is read-only to it."""

    async def is_served(home: Path) -> bool:
        return True

    async def ask(home: Path, name: str, values: dict[str, Any], report: Any) -> dict[str, Any]:
        views = []
        for path in map(Path, values["paths"]):
            device, inode, _ = view_of(path)
            hidden, locked = (path.is_relative_to(tmp_path / x) for x in ("temporary", "owner"))
            views.append([device, inode + hidden, int(locked)])
        return {"views": views}

    monkeypatch.setattr(passed_files, "is_served", is_served)
    monkeypatch.setattr(passed_files, "call_running_node", ask)
    for name in ("home", "owner", "temporary", "stick"):
        (tmp_path / name).mkdir()
    return tmp_path / "home"


def test_only_what_the_node_cannot_read_is_copied(home: Path) -> None:
    """It keeps its name, and the copy is gone afterwards."""
    hidden, seen = home.parent / "temporary/a.json", home.parent / "owner/b.json"
    hidden.write_text("a")
    seen.write_text("b")

    def node(values: Mapping[str, Any]) -> dict[str, Any]:
        first, second = map(Path, values["paths"])
        assert first.is_relative_to(home)
        assert (first.name, first.read_text(), second) == ("a.json", "a", seen)
        return {"read": values["paths"]}

    paths = [str(hidden), str(seen)]
    assert call_with_files(home, {"paths": "path"}, {"paths": paths}, node) == {"read": paths}
    assert not list((home / PASSING).iterdir())


@pytest.mark.parametrize("place", ["owner", "temporary", "stick"])
def test_what_the_node_writes_arrives_where_it_was_named(home: Path, place: str) -> None:
    """What lay there stays as it was; a stick is written by the node itself."""
    folder = home.parent / place
    (folder / "old").write_text("old")

    def node(values: Mapping[str, Any]) -> dict[str, Any]:
        into = Path(values["into"])
        assert into.is_relative_to(home) == (place != "stick")
        assert (into / "old").exists()
        (into / "more").mkdir()
        (into / "more/new").write_text("new")
        return {"file": str(into / "more/new")}

    answer = call_with_files(home, {"into": "new"}, {"into": str(folder)}, node)
    assert answer == {"file": str(folder / "more/new")}
    assert [(folder / name).read_text() for name in ("old", "more/new")] == ["old", "new"]


def test_a_refusal_names_the_file_that_was_typed(home: Path) -> None:
    """The node sees that it is there already; it is not replaced."""
    file = home.parent / "owner/kept"
    file.write_text("kept")

    def node(values: Mapping[str, Any]) -> dict[str, Any]:
        assert Path(values["file"]).exists()
        raise Conflict(f"{values['file']} is there")

    with pytest.raises(Conflict) as caught:
        call_with_files(home, {"file": "new"}, {"file": str(file)}, node)
    assert (str(caught.value), file.read_text()) == (f"{file} is there", "kept")
    assert not list((home / PASSING).iterdir())
