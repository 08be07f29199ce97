"""Where a backup or a bundle lands: never on the home's own disk unasked."""

from __future__ import annotations

from pathlib import Path

import pytest

from p2pmed.cli import build_parser
from p2pmed.cli import destination as module
from p2pmed.cli.destination import destination
from p2pmed.errors import ConfigError


@pytest.fixture
def media(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """``/media`` of a laptop without a stick; a home lies elsewhere on its disk."""
    for folder in ("media", "people/clinic-a", "people/other"):
        (tmp_path / folder).mkdir(parents=True)
    monkeypatch.setattr(module, "DRIVE_FOLDERS", (tmp_path / "media",))
    monkeypatch.chdir(tmp_path / "people")
    return tmp_path / "media"


def asked(*words: object) -> tuple[Path, bool]:
    parsed = build_parser("backup").parse_args(["backup", "--home", "clinic-a", *map(str, words)])
    return destination(parsed, ".p2pmed-backup")


@pytest.mark.parametrize("name", ["stick", "stick/", "stick/mu.bundle", "mu.p2pmed-backup"])
def test_a_stick_that_is_not_plugged_in(media: Path, name: str) -> None:
    """Its folder is not there, or an ordinary place on the laptop: refused, with what to do."""
    with pytest.raises(ConfigError) as caught:
        asked(f"{media}/{name}")
    assert "plug the stick in" in caught.value.hint
    assert list(media.iterdir()) == []


def test_an_empty_folder_left_by_a_stick(media: Path) -> None:
    """A mount point stays when the stick is gone."""
    (media / "stick").mkdir()
    with pytest.raises(ConfigError, match="no stick or disk is mounted at"):
        asked(media / "stick")
    path, same = asked(media / "stick", "--same-disk")
    assert same
    assert path.parent == media / "stick"
    assert path.name.startswith("clinic-a-")


@pytest.mark.parametrize("name", ["other", "../people/other", "other/stick"])
def test_a_place_on_the_same_disk(media: Path, name: str) -> None:
    """A folder, or a name that may be meant as one, is not asked for."""
    with pytest.raises(ConfigError, match="same disk as this computer's records"):
        asked(name)
    assert asked(name, "--same-disk")[1]


@pytest.mark.parametrize("name", ["kept", ".", "other/kept.p2pmed-backup"])
def test_a_place_that_is_asked_for(media: Path, name: str) -> None:
    """Beside the home, or a whole file name; the answer says that it is the same disk."""
    assert asked(name)[1]


def test_a_slash_without_a_folder(media: Path) -> None:
    """It would have become a file of that name."""
    with pytest.raises(ConfigError, match="no folder"):
        asked("kept/", "--same-disk")
