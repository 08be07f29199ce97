"""Another version runs the node, or the one before does; programs here are short scripts."""

from __future__ import annotations

import os
import signal
import sys
import threading
import time
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest

import p2pmed
from p2pmed.app.updates import installer, trial
from p2pmed.app.updates.installer import COMPLETE, Installation
from p2pmed.app.updates.trial import (
    Trial,
    TrialStatus,
    begin_trial,
    note,
    read_trial,
    run_trial,
)
from p2pmed.cli import run, update
from p2pmed.cli.run_options import RunOptions
from p2pmed.errors import ConfigError, DiskFull

RUNS = """
import signal, sys
from pathlib import Path
from p2pmed.app.updates.trial import TrialStatus, note
home, secret = Path(sys.argv[sys.argv.index("--home") + 1]), sys.argv[-1]
signal.signal(signal.SIGTERM, lambda *told: sys.exit(7))
(home / "secret").write_text(Path(secret).read_text())
note(home, TrialStatus.RUNS, version="0.3.0")
signal.pause()
"""
ENDS = "raise SystemExit(3)"
IS_SILENT = "import time; time.sleep(60)"


@pytest.fixture(autouse=True)
def release(monkeypatch: pytest.MonkeyPatch) -> None:
    """This checkout passes for a release."""
    monkeypatch.setattr(p2pmed, "__version__", "0.2.0")


def script(path: Path, text: str) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!{sys.executable}\n{text}")
    path.chmod(0o755)
    return path


def stop_once_it_runs(home: Path) -> None:
    while read_trial(home) == Trial("0.3.0", TrialStatus.TRIED):
        time.sleep(0.05)
    os.kill(os.getpid(), signal.SIGTERM)


@pytest.mark.linux("scripts as programs")
def test_a_program_that_runs_the_node_is_kept(tmp_path: Path) -> None:
    """It has the passphrase, ends when this process is told to, and its status is passed on."""
    begin_trial(tmp_path, "0.3.0")
    telling = threading.Thread(target=stop_once_it_runs, args=(tmp_path,))
    telling.start()
    status = run_trial(tmp_path, script(tmp_path / "new", RUNS), ["--home", str(tmp_path)], "öffne")
    telling.join()
    assert status == 7
    assert read_trial(tmp_path) == Trial("0.3.0", TrialStatus.RUNS)
    assert (tmp_path / "secret").read_text() == "öffne"


@pytest.mark.parametrize("text", [ENDS, IS_SILENT])
@pytest.mark.linux("scripts as programs")
@pytest.mark.promise("threats.md", "an update that is cut off")
def test_one_that_does_not_is_given_up(
    text: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Whether it ends or hangs: the caller is told to run the node itself."""
    monkeypatch.setattr(trial, "TRIAL_S_MAX", 1.0)
    begin_trial(tmp_path, "0.3.0")
    assert run_trial(tmp_path, script(tmp_path / "new", text), [], "secret") is None
    assert read_trial(tmp_path) == Trial("0.3.0", TrialStatus.FAILED)


@pytest.mark.promise("threats.md", "an update that is cut off")
def test_only_the_version_that_is_tried_ends_its_trial(tmp_path: Path) -> None:
    """A node that runs with the old program says nothing about the new one."""
    begin_trial(tmp_path, "0.3.0")
    note(tmp_path, TrialStatus.RUNS, version="0.2.0")
    assert read_trial(tmp_path) == Trial("0.3.0", TrialStatus.TRIED)
    (tmp_path / "update").write_bytes(b"torn")
    assert read_trial(tmp_path) is None


def installed(base: Path, version: str) -> Installation:
    script(base / "versions" / version / "bin" / "p2pmed", f"print({version!r})")
    (base / "versions" / version / COMPLETE).touch()
    return Installation(base)


@pytest.mark.linux("scripts as programs")
@pytest.mark.promise("threats.md", "an update that is cut off")
def test_the_link_names_a_whole_program_at_any_moment(tmp_path: Path) -> None:
    """The first program is kept under its version, and is there to go back to."""
    first = script(tmp_path / "bin" / "p2pmed", "print('first')").read_bytes()
    place = installed(tmp_path, "0.3.0")
    script(tmp_path / "versions" / "0.4.0" / "bin" / "p2pmed", "half")  # power was cut
    assert place.versions() == ["0.3.0"]
    assert place.earlier() == ""
    place.switch("0.3.0")
    assert (place.starts("0.3.0"), place.starts("0.2.0")) == (True, False)
    assert place.program("0.2.0").read_bytes() == first
    place.switch("0.2.0")
    assert place.launcher.read_bytes() == first
    place.forget({"0.2.0", "0.3.0"})
    assert place.versions() == ["0.3.0", "0.2.0"]
    assert not (tmp_path / "versions" / "0.4.0").exists()


@pytest.mark.parametrize("name", ["..", "0.3.0/../../evil", "", "latest"])
def test_a_home_cannot_name_another_program(name: str, tmp_path: Path) -> None:
    """What its file says is a version, never a path."""
    (tmp_path / COMPLETE).touch()
    (tmp_path / "versions").mkdir()
    assert not Installation(tmp_path).has(name)


@pytest.mark.promise("threats.md", "an update that is cut off")
def test_what_cannot_be_installed_leaves_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A full disk is noticed before; packages that pip refuses, after."""
    packages = tmp_path / "packages"
    packages.mkdir()
    (packages / "pip-26.0-py3-none-any.whl").write_bytes(b"no wheel")
    place = Installation(tmp_path)
    monkeypatch.setattr(installer, "find_spec", lambda package: None)
    with pytest.raises(ConfigError, match="cannot be installed"):
        place.install(packages, "0.3.0")
    assert list((tmp_path / "versions").iterdir()) == []
    monkeypatch.setattr(installer, "free_disk_bytes", lambda folder: 0)
    with pytest.raises(DiskFull, match="needs"):
        place.install(packages, "0.3.0")
    assert list((tmp_path / "versions").iterdir()) == []


def test_an_update_keeps_the_extras(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """pip is asked for those in use; a release that lacks one is refused by name."""
    packages, asked = tmp_path / "packages", []
    packages.mkdir()
    (packages / "pip-26.0-py3-none-any.whl").touch()
    monkeypatch.setattr(installer, "find_spec", lambda package: package == "zfec")
    monkeypatch.setattr(installer, "_run", lambda words, **_: asked.append(words[-1]) or "")
    with pytest.raises(ConfigError, match="has the extra erasure"):
        Installation(tmp_path).install(packages, "0.3.0")
    (packages / "zfec-1.6-py3-none-any.whl").touch()
    with pytest.raises(ConfigError, match="does not answer"):
        Installation(tmp_path).install(packages, "0.3.0")
    assert "p2pmed[clinic,erasure]==0.3.0" in asked


@pytest.mark.promise("threats.md", "an update that is cut off")
@pytest.mark.linux("scripts as programs")
def test_the_command_tries_a_version_once_and_then_runs_the_node_itself(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A version that is half installed is not started at all."""
    place, starts = installed(tmp_path, "0.3.0"), tmp_path / "starts"
    monkeypatch.setattr(installer, "installation", lambda: place)
    monkeypatch.setattr(run, "start_passphrase", AsyncMock(return_value="secret"))
    options = RunOptions(tmp_path)
    for version in ("0.4.0", "0.3.0"):
        script(place.program(version), f"open({str(starts)!r}, 'a').write({version!r}); {ENDS}")
        begin_trial(tmp_path, version)
        assert [run.run_other_program(options).status for _ in range(2)] == [None, None]
    assert starts.read_text() == "0.3.0"


@pytest.mark.promise("threats.md", "an update that is cut off")
async def test_a_version_whose_node_does_not_open_is_not_made_the_installed_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Neither by its own start, nor by the next ``update`` command."""
    for name in ("gc.freeze", "p2pmed.system.memory.shield", "p2pmed.system.processes.on_stop"):
        monkeypatch.setattr(name, Mock())  # they would change this process
    monkeypatch.setattr(run, "start_passphrase", AsyncMock(return_value="secret"))
    version = note.__kwdefaults__["version"]
    begin_trial(tmp_path, version)
    with pytest.raises(ConfigError):
        await run.serve(RunOptions(tmp_path))
    assert read_trial(tmp_path) == Trial(version, TrialStatus.TRIED)
    update._completed(tmp_path, place := Mock())
    place.switch.assert_not_called()
