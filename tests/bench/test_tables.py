"""The manual's figures are those of one saved run, which can be made in parts."""

from pathlib import Path

import pytest

from p2pmed.bench import pairs, parts, tables
from p2pmed.bench.pairs import Pair, new_run, read_run
from p2pmed.bench.size import OF_TABLES
from p2pmed.cli import main

ROOT = Path(__file__).parents[2]


@pytest.mark.parametrize("page", tables.PAGES, ids=str)
def test_a_page_shows_the_saved_run(page):
    run, text = (each.read_text("utf-8") for each in (ROOT / tables.RESULTS, ROOT / page))
    assert "<!-- bench: " in text
    assert tables.filled(text, read_run(run)) == text


def machine_table(*rounds):
    run = new_run(OF_TABLES, None)
    run.parts["machine"] = list(rounds)
    page = "<!-- bench: machine -->\n<!-- /bench -->\n<!-- bench: run -->\nold\n<!-- /bench -->"
    return tables.filled(page, run)


def test_a_ratio_is_the_median_of_the_pairs_and_a_wait_the_worst_of_them():
    rounds = [(10, 10, 100), (90, 45, 1_200), (20, 5, 300)]
    text = machine_table(
        *(
            Pair({"count": a, "store": b, "longest": ms}, {"count": b, "store": a}, 0)
            for a, b, ms in rounds
        )
    )
    assert "| 20 /s | 10 /s | 2.00 (1.00 to 4.00) | 1.2 times |" in text
    assert "| 10 /s | 20 /s | 0.50 (0.25 to 1.00) | **1.2 times** |" in text
    assert "| 1,200 ms | | | **1,000 ms** |" in text
    assert "keys | not measured |" in text
    assert "old" not in text


@pytest.mark.parametrize(
    ("rounds", "busy", "is_trial"), [(5, 0, False), (4, 0, True), (5, 1, True)]
)
def test_a_small_run_or_a_busy_machine_is_marked(rounds, busy, is_trial):
    assert ("trial run" in machine_table(*[Pair({}, {}, busy)] * rounds)) == is_trial


@pytest.mark.linux("the bench reads /proc")
def test_a_run_alternates_outlasts_a_failure_and_is_resumed(tmp_path, monkeypatch, capsys):
    for page in tables.PAGES:
        (tmp_path / page).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / page).write_text("<!-- bench: member -->\n<!-- /bench -->\n")
    (tmp_path / "p2pmed").mkdir()
    (tmp_path / "p2pmed" / "__init__.py").touch()
    order = []

    async def measure(side):
        order.append(side.package == tmp_path)
        if len(order) == 3:
            raise OSError("the disk is full")
        return {"leader time": 8 if side.is_other else 2}

    for name in ("member", "follow"):
        monkeypatch.setitem(parts.PARTS, name, parts.Part(measure=measure))
    monkeypatch.setattr(pairs.compileall, "compile_dir", lambda *_, **__: True)
    words = ["--pairs", "2", "--write", str(tmp_path), "--against", str(tmp_path)]
    assert main(["bench", "tables", "member", "follow", *words]) == 1
    assert order == [False, True, True, False, True, True, False]
    assert "member: failed" in capsys.readouterr().err
    assert main(["bench", "tables", "member", "follow", "--resume", *words]) == 0
    assert order[7:] == [True, False]
    assert "| 2 µs | 8 µs | 0.25 (0.25 to 0.25) | 0.45 times |" in capsys.readouterr().out
    assert "at the leader | 2 µs |\n" in (tmp_path / "README.md").read_text("utf-8")
    assert main(["bench", "tables", "member", "--resume", "--calls", "99", *words]) == 1
    assert "other sizes" in capsys.readouterr().err
    monkeypatch.setitem(parts.PARTS, "program", parts.Part(measure=measure))
    assert main(["bench", "tables", "program", "--resume", "--calls", "99", *words]) == 0
    assert "with 99 calls instead" in capsys.readouterr().out
    assert main(["bench", "tables", "program", "--resume", *words]) == 1
    assert main(["bench", "tables", "program", *words]) == 0
    assert len(order) == 17  # a named part is measured again, and the others stay
    kept = read_run((tmp_path / tables.RESULTS).read_text("utf-8"))
    assert {name: len(each) for name, each in kept.parts.items()} == {
        "member": 2,
        "follow": 2,
        "program": 2,
    }
    assert not kept.later


@pytest.mark.slow
def test_one_run_fills_every_row(capsys):
    pytest.importorskip("pysyncobj", reason="PySyncObj is not installed")
    pytest.importorskip("zenoh", reason="zenoh is not installed")
    small = ["--pairs", "1", "--calls", "900", "--seconds", "0.5", "--patients", "30"]
    assert main(["bench", "tables", *small, "--entries", "200", "--each", "20"]) == 0
    assert tables.MISSING not in capsys.readouterr().out
