"""``patient``, ``drugs``, ``trace`` and ``claim`` as typed: what is printed, and the status."""

from __future__ import annotations

import argparse
import json
import subprocess
import sys
import time
from collections.abc import Callable
from importlib import import_module
from pathlib import Path
from typing import Any

import pytest

from p2pmed.cli import FAMILIES, build_parser, main, progress
from p2pmed.errors import counted_noun
from p2pmed.functions.columns import (
    column_lines,
    day,
    device_text,
    local_iso_time,
    minute_text,
    money_text,
    oddities,
)
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.node.functions import functions
from p2pmed.node.home.setup import create_network, init_home, self_enrol
from p2pmed.storage.home import lock_home

PASSPHRASE = "for these tests only"
GTIN = "09506000134352"
Typed = Callable[..., str]


@pytest.fixture
def home(tmp_path: Path) -> Path:
    """An enrolled clinic."""
    create_network(tmp_path / "authority", "Shan", PASSPHRASE, cheap=True)
    folder = tmp_path / "clinic"
    init_home(
        folder, name="Mu clinic", roles=["clinic"], place="shan", passphrase=PASSPHRASE, cheap=True
    )
    self_enrol(tmp_path / "authority", PASSPHRASE, folder, PASSPHRASE)
    return folder


@pytest.fixture
def typed(home: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Typed:
    """Type a command about the home; what it prints."""
    monkeypatch.setenv("P2PMED_PASSPHRASE", PASSPHRASE)
    monkeypatch.setenv("P2PMED_HOME", str(home))

    def run(line: str, *more: Any, status: int = 0) -> str:
        assert main([*line.split(), *map(str, more)]) == status
        out, err = capsys.readouterr()
        assert "Traceback" not in err
        return out if status == 0 or out else err

    return run


def test_a_patients_day_at_the_counter(typed: Typed, tmp_path: Path) -> None:
    """Registered, seen, read back; the same as JSON; a slip is a sentence."""
    out = typed("patient register --family Wang --given Mei --birth-date 1985-03-12")
    patient = out.split()[1]
    visit = tmp_path / "visit.json"
    visit.write_text(
        '{"resourceType":"Encounter","status":"finished","class":{"code":"AMB"},"type":[{"text":"Fever"}]}'
    )
    told = typed(f"patient add {patient[:8]}", visit)
    assert told.startswith("stored")
    assert "saved in the category general" in told
    assert "Mei Wang" in typed("patient list")
    assert "Fever" in typed(f"patient timeline {patient[:8]}")
    assert "Fever" not in typed(f"patient timeline {patient[:8]} --as-of 2001-01-01")
    assert "Mu clinic (shan)" in typed(f"patient readers {patient[:8]}")
    assert len(json.loads(typed(f"patient timeline {patient} --json"))["records"]) == 2
    assert "no number of a patient begins so" in typed("patient timeline 0000", status=1)
    wang = tmp_path / "wang.json"
    wang.write_text('{"resourceType":"Patient","name":[{"text":"Old Wang"}]}')
    typed("patient register", wang)
    assert "Old Wang" in typed("patient list")
    wang.write_bytes(b"\xff")
    assert "no text in UTF-8" in typed("patient register", wang, status=1)
    assert "No such file" in typed("patient register", tmp_path / "gone", status=1)


def test_packs_on_the_shelf_and_over_the_counter(typed: Typed) -> None:
    """What was refused prints its reason and ends with status 1, but is kept."""
    patient = typed("patient register --family Wang").split()[1]
    assert "3 packs" in typed(f"drugs commission {GTIN} L1 2090-03-31 --count 3 --prefix A")
    assert "3 packs" in typed("drugs stock")
    assert "has not confirmed that it is genuine; held; last at Mu clinic" in typed(
        f"drugs verify {GTIN} A0001 L1 2090-03-31"
    )
    assert "No_match_GTIN_Serial_Lot" in typed(f"drugs verify {GTIN} A0001 L2 2090-03-31", status=1)
    assert "unknown here" in typed(f"drugs verify {GTIN} X L1 2090-03-31", status=1)
    typed(f"drugs dispense {GTIN} A0001 {patient}")
    refused = typed(f"drugs dispense {GTIN} A0001 {patient}", status=1)
    assert "refused: unit_dispensed. This pack has already been handed out." in refused
    assert "it contradicts" in refused
    told = typed("discrepancies")
    assert "This pack has already been handed out. (unit_dispensed)" in told
    assert "by Mu clinic" in told
    number = told.split()[0]
    assert "refused: role_missing" in typed(f"resolve {number} first scanned-twice", status=1)
    spent = typed(f"drugs verify {GTIN} A0001 L1 2090-03-31", status=1)
    assert f"to patient {patient[:12]}, and to nobody else" in spent
    assert "CAREFUL: past the expiry date" in typed(f"drugs commission {GTIN} L0 2020-01-31 OLD")
    traced = typed(f"trace {GTIN} A0001").splitlines()
    assert ["commissioned" in traced[0], "dispensed" in traced[1]] == [True, True]
    assert "dispensed" in typed(f"trace {GTIN} A0001 --backwards").splitlines()[0]
    holder, note = typed(f"trace {GTIN} --lot L1").splitlines()
    assert "2 held" in holder
    assert "sold without a scan still appear in stock" in note
    assert "this pack is unknown here" in typed(f"trace {GTIN} Z")
    refused = typed(f"drugs recall {GTIN} L1 mould", status=1)
    assert "refused: role_missing" in refused
    assert "Let one of these write it: authority, county, manufacturer, regulator." in refused
    assert "which pack?" in typed(f"trace {GTIN}", status=1)


def test_claims_are_named_when_they_cannot_be(typed: Typed) -> None:
    """No product is stored."""
    assert "no product, policy or claim" in typed("claim show")
    assert "0 products have a number that begins" in typed("claim approve 0000", status=1)


@pytest.mark.lengthy
def test_every_command_of_these_families_has_a_help_with_an_example(
    capsys: pytest.CaptureFixture[str],
) -> None:
    """And the example begins with the command itself."""
    verbs = {
        "patient": "register list timeline add grant revoke readers",
        "drugs": "commission ship receive dispense recall verify stock",
        "claim": "approve submit adjudicate show",
    }
    lines = [f"{group} {verb}" for group, names in verbs.items() for verb in names.split()]
    parser = build_parser()
    for line in [*lines, "trace"]:
        with pytest.raises(SystemExit):
            parser.parse_args([*line.split(), "--help"])
        assert f"  p2pmed {line} --home " in capsys.readouterr().out


def test_the_table_of_families_names_what_each_declares() -> None:
    """So a command finds its parser although no other family was loaded."""
    for family, names in FAMILIES.items():
        declared = argparse.ArgumentParser().add_subparsers()
        import_module(f"p2pmed.cli.{family}").add(declared)
        assert set(declared.choices) == set(names)


def test_every_function_has_its_commands() -> None:
    """Also one that has no module here: its acts are declared once."""
    for function in functions():
        typed = [each for each in function.acts() if each.typed]
        names = [each.command if each.alone else function.name for each in typed]
        for name in dict.fromkeys(names):
            (commands,) = (a for a in build_parser(name)._actions if a.choices)
            assert name in commands.choices


def test_asking_a_running_node_loads_nothing_heavy() -> None:
    """A command that only asks starts without network, crypto, database and wire packages."""
    script = (
        "import sys; from p2pmed.cli import build_parser; build_parser('status');"
        "import p2pmed.app.admin.control_client; print(*sorted(sys.modules))"
    )
    done = subprocess.run(
        [sys.executable, "-c", script], capture_output=True, text=True, check=True
    )
    loaded = {name.partition(".")[0] for name in done.stdout.split()}
    assert loaded.isdisjoint({"aiohttp", "cbor2", "cryptography", "msgspec", "nacl", "sqlite3"})


def test_columns_are_as_wide_as_their_widest() -> None:
    """Nothing is a dash; no row, the sentence."""
    assert column_lines([("a", None), ("long", 5)], empty="-") == ["a     -", "long  5"]
    assert column_lines([], empty="nothing") == ["nothing"]
    assert device_text(None) == "?"
    assert device_text({"device": "ab" * 32, "name": None, "place": None}) == "ab" * 6
    assert (minute_text(0), minute_text(None), minute_text(10**18)) == (
        "1970-01-01 00:00",
        "?",
        "?",
    )


def test_what_is_odd_about_a_record_is_said_in_words() -> None:
    """Each mark that a record can have; ``late`` by the day on which it was written down."""
    record = {"recorded": "2026-12-24T09:00:00Z", "refusal": "author_revoked"}
    odd = {mark: oddities({**record, "marks": [mark.value]}) for mark in TimelineMark}
    assert odd.pop(TimelineMark.PROVISIONAL) == ""  # the level says that
    assert odd[TimelineMark.LATE] == "written down 2026-12-24"
    assert odd[TimelineMark.REFUSED] == "refused: author revoked"
    assert all(odd.values())


def test_progress_goes_to_standard_error_only(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """Nothing with ``--json``, a line now and then in a pipe, a bar on a terminal."""
    step = {"done": 1, "of": 2, "what": "files", "resources_per_s": 900}
    monkeypatch.setattr(progress, "LINE_S", 0)
    printed = []
    for quiet, terminal in ((True, True), (False, False), (False, True)):
        monkeypatch.setattr(sys.stderr, "isatty", lambda terminal=terminal: terminal)
        with progress.progress_bar(quiet=quiet) as report:
            report(step)
        out, err = capsys.readouterr()
        assert out == ""
        printed.append(err)
    assert printed[0] == ""
    assert printed[1] == "1 of 2 files  900 resources/s\n"
    assert printed[2] != printed[1]


def test_a_pipe_gets_no_line_for_a_step_that_has_ended(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(progress, "LINE_S", 0)
    with progress.progress_bar(quiet=False) as report:
        report({"done": 975, "of": 975, "what": "bytes written"})
        report({"done": 0, "of": None, "what": "installing"})
    assert capsys.readouterr().err == "0 installing\n"


@pytest.mark.parametrize(
    ("terminal", "what", "of", "expected"),
    [
        (False, "bytes of this download", 41_260_000, "0.3 of 41.3 MB of this download"),
        (True, "bytes of this download", 41_260_000, "0.3/41.3"),
        (False, "bytes of this download", 900_000, "300000 of 900000 bytes"),
        (False, "entries", 41_260_000, "300000 of 41260000 entries"),
    ],
)
def test_progress_in_millions_of_bytes_is_shown_in_mb(
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    terminal: bool,
    what: str,
    of: int,
    expected: str,
) -> None:
    monkeypatch.setattr(progress, "LINE_S", 0)
    monkeypatch.setattr(sys.stderr, "isatty", lambda: terminal)
    with progress.progress_bar(quiet=False) as report:
        report({"done": 300_000, "of": of, "what": what})
    assert expected in capsys.readouterr().err


def test_times_are_those_of_the_clock_on_the_wall(monkeypatch: pytest.MonkeyPatch) -> None:
    """A nurse in Shan reads half past seven, not one at night."""
    with monkeypatch.context() as there:
        there.setenv("TZ", "MMT-6:30")
        time.tzset()
        shown = minute_text(1_000_000), day("2027-03-01T18:30:00Z"), day("99 ms")
        told = local_iso_time("2027-03-01T18:30:00Z"), local_iso_time("later")
    time.tzset()
    assert told == ("2027-03-02 01:00", "later")
    assert shown == ("1970-01-01 06:46", "2027-03-02", "99 ms")


def test_a_node_that_is_starting_is_waited_for(
    typed: Typed, home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Whoever asks at once after ``run &`` gets the answer, and not the advice to stop the node."""
    looks = iter([False, False, True])

    async def is_served(home: Path) -> bool:
        return next(looks, False)

    async def ask(*asked: Any) -> dict[str, Any]:
        return {"asked": asked[1]}

    monkeypatch.setattr("p2pmed.app.admin.control_client.is_served", is_served)
    monkeypatch.setattr("p2pmed.app.admin.control_client.call_running_node", ask)
    with lock_home(home):
        assert json.loads(typed("drugs stock --json")) == {"asked": "drugs.stock"}
        monkeypatch.setattr("p2pmed.cli.session.STARTING_S_MAX", 0)
        assert "in use by process" in typed("drugs stock", status=1)


def test_how_far_a_county_is_with_each_village(typed: Typed) -> None:
    """A node that carries none says so; one that lives in a village sees that none executed it."""
    assert "no village's ledger is known here" in typed("mesh villages")
    typed("mesh found --engine raft")
    assert "`p2pmed mesh join` asks for a seat" in typed("mesh found", status=1)
    assert "a county executed 0" in typed("mesh villages")
    assert " 'mesh'  height " in typed("mesh villages")


def test_a_table_stands_straight_whatever_the_names_are() -> None:
    """Chinese characters are two places wide, and an accent of its own none."""
    lines = column_lines([("王小明", "a"), ("Zoe\u0308", "b"), ("Wang", "c")], empty="")
    assert lines == ["王小明  a", "Zoe\u0308     b", "Wang    c"]


def test_money_is_shown_as_people_write_it() -> None:
    """A ceiling of ten thousand yuan does not read as a million."""
    shown = [
        money_text(1_000_000, "CNY"),
        money_text(5, "CNY"),
        money_text(1_500, "JPY"),
        money_text(1_500, "KWD"),
    ]
    assert shown == ["10,000.00 CNY", "0.05 CNY", "1500 JPY", "1.500 KWD"]


@pytest.mark.parametrize(
    ("count", "words", "said"),
    [
        (1, ("file",), "1 file"),
        (0, ("file",), "0 files"),
        (1, ("entry", "entries"), "1 entry"),
        (2, ("file was", "files were"), "2 files were"),
    ],
)
def test_one_thing_is_not_several(count: int, words: tuple[str, ...], said: str) -> None:
    """As people count."""
    assert counted_noun(count, *words) == said
