"""What cannot be taken back is said before anything is changed."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from p2pmed.app.updates.installer import Knows
from p2pmed.cli import main, progress, update


@pytest.fixture
def other(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Any:
    """Another version that is installed: what it knows is set by each test."""
    place = SimpleNamespace(versions=lambda: ["0.3.0"], earlier=lambda: "0.3.0")
    known = Knows(version="0.2.0", home=2, rules=("new", "old"))
    place.changed = []

    def change(parsed: Any, home: Path, where: Any, version: str) -> int:
        place.changed.append(version)
        return 0

    monkeypatch.setattr(update, "_ready", lambda parsed: (tmp_path, place))
    monkeypatch.setattr(update, "_known", lambda: known)
    monkeypatch.setattr(update, "_install", lambda *given: "0.3.0")
    monkeypatch.setattr(update, "_change", change)
    monkeypatch.setattr(update, "call_node", lambda *given, **more: {"rules": "new"})
    return place


def knows(home: int, *rules: str) -> Any:
    return lambda version: Knows(version=version, home=home, rules=rules)


def test_a_new_format_is_said_first(other: Any, capsys: pytest.CaptureFixture[str]) -> None:
    """Without a person to ask, only ``--yes`` goes on."""
    other.knows = knows(3, "new")
    assert main(["update", "take"]) == 1
    assert "changes the format of the home" in capsys.readouterr().err
    assert other.changed == []
    assert main(["update", "take", "--yes"]) == 0
    other.knows = knows(2, "new")
    assert main(["update", "take"]) == 0
    assert other.changed == ["0.3.0"] * 2


def test_no_way_back_is_said_too(other: Any, capsys: pytest.CaptureFixture[str]) -> None:
    """A home that the older one cannot read; and a mesh in which it would not vote."""
    other.knows = knows(1, "new")
    assert main(["update", "back", "--yes"]) == 1
    assert "cannot read this home" in capsys.readouterr().err
    other.knows = knows(2, "old")
    assert main(["update", "back"]) == 1
    assert "does not vote" in capsys.readouterr().err
    assert other.changed == []
    assert main(["update", "back", "--yes"]) == 0
    assert other.changed == ["0.3.0"]


def test_a_long_step_is_named_right_after_other_progress(
    capsys: pytest.CaptureFixture[str],
) -> None:
    with progress.progress_bar(quiet=False) as report:
        report({"what": update.COMPARING})
        report({"what": update.INSTALLING})
    assert capsys.readouterr().err.splitlines() == [update.COMPARING, update.INSTALLING]
