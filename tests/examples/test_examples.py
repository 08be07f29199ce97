"""Every example is code to copy: it runs, shows what it says, and explains its arguments."""

from __future__ import annotations

import ast
import os
import runpy
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from tests.test_extras import WITHOUT

EXAMPLES = Path(__file__).parents[2] / "examples"
AS_MAIN = "import runpy; del sys.argv[0]; runpy.run_path(sys.argv[0], run_name='__main__')"
DEFINITIONS = (
    *(ast.Import, ast.ImportFrom, ast.Assign, ast.AnnAssign),
    *(ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef),
)
PUBLIC = {
    "p2pmed",
    "p2pmed.consensus",
    "p2pmed.functions",
    "p2pmed.kinds",
    "p2pmed.medical",
    "p2pmed.testing",
}

RUN_BY = {
    "villages_and_county.py": "docs/test_newcomer.py",
    "join/rural_clinic.py": "docs/test_newcomer.py",
    "web/clinic.py": "docs/test_newcomer.py",
    "web/with_fastapi.py": "examples/test_web_examples.py",
    "web/with_flask.py": "examples/test_web_examples.py",
    "later_county.py": "examples/test_join_programs.py",
    "join/clinics.py": "examples/test_join_programs.py",
    "join/county.py": "examples/test_join_programs.py",
    "join/machine.py": "examples/test_join_programs.py",
    "join/near.py": "examples/test_join_programs.py",
    "join/topic.py": "examples/test_join_programs.py",
    "join/village.py": "examples/test_join_programs.py",
}
"""The examples that need other nodes or leave folders, and the tests that run them."""
SHOWN = {
    "pharmacy.py": [
        "the pack is genuine, held",
        "dispensed: applied",
        "the pack is do not use, dispensed",
        "a clone of it elsewhere: unit_dispensed; 1 discrepancy",
    ],
    "hospital_system.py": [
        "asked: ['Referral', 'Potassium'] No better.",
        "the nurse reads:\n  ('new', 'Potassium: 7.1",
        "nothing doubled: True",
    ],
    "own_consensus.py": ["raft [b'admit', b'discharge'] on all: True"],
    "replicated_store.py": [
        "bed 9: stay 249",
        "the newcomer reads bed 8: stay 248",
        "members: [1, 2, 3] compacted: 200",
        "after a restart, bed 9: free",
    ],
    "function/ward.py": ["Bed(bed=3)\nCounted(people=1, closed=0)\nPatient Encounter\n"],
    "web/beds.py": ["Wang asks for B3, and Wang has it", "Li asks for B3, and Wang has it"],
    "dispatch_board.py": [
        "north, cut off: Ambulance(status='in repair', driver='Li', fuel_litres=20)",
        "together again: Ambulance(status='on a call', driver='Li', fuel_litres=20)",
        "another station says: in repair",
        "conflicts left: 0",
    ],
    "add_a_laptop.py": ["the laptop's place: shan/Mu"],
    "embed_in_aiohttp.py": ["201 {", "'level': 'stored'", "the neighbour has it: "],
    "custom_transaction.py": [
        "reading 1: applied",
        "reading 2: applied",
        "reading 7: reference_mismatch",
    ],
}
"""What each prints, in this order."""

found = sorted(path.relative_to(EXAMPLES).as_posix() for path in EXAMPLES.rglob("*.py"))


def test_every_example_is_run() -> None:
    """An example that no test runs does not exist."""
    assert found == sorted([*SHOWN, *RUN_BY])
    assert all((EXAMPLES.parent / "tests" / test).is_file() for test in RUN_BY.values())


@pytest.mark.parametrize("name", SHOWN)
def test_an_example_runs_and_shows_what_it_promises(name: str, tmp_path: Path) -> None:
    """Without any extra it exits with 0 within a minute, warns of nothing, prints its lines in
    order, and leaves no file behind.
    """
    done = subprocess.run(
        [sys.executable, "-W", "error", "-c", WITHOUT + AS_MAIN, str(EXAMPLES / name)],
        capture_output=True,
        text=True,
        timeout=60,
        cwd=tmp_path,
        env={**os.environ, "TMPDIR": str(tmp_path)},
        check=False,
    )
    assert done.returncode == 0, done.stderr
    is_mounted = name == "hospital_system.py"  # `mount` says that it serves no pages
    assert ["p2pmed[pages]" in line for line in done.stderr.splitlines()] == [True] * is_mounted
    at = 0
    for line in SHOWN[name]:
        at = done.stdout.find(line, at)
        assert at >= 0, f"{line!r} is missing or out of order in:\n{done.stdout}"
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize("name", found)
def test_an_example_uses_public_names_only(name: str) -> None:
    """Whoever copies it gets nothing that they may not rely on."""
    source = (EXAMPLES / name).read_text(encoding="utf-8")
    tree = ast.parse(source)
    for node in ast.walk(tree):
        if isinstance(node, ast.ImportFrom) and (node.module or "").startswith("p2pmed"):
            assert node.module in PUBLIC
            assert not any(alias.name.startswith("_") for alias in node.names)


@pytest.mark.parametrize("name", found)
def test_an_example_has_a_docstring_a_main_guard_and_annotations(name: str) -> None:
    """Outside the guard it only imports and defines."""
    tree = ast.parse((EXAMPLES / name).read_text(encoding="utf-8"))
    assert ast.get_docstring(tree)
    _, *definitions, guard = tree.body
    assert ast.unparse(guard).startswith("if __name__ == '__main__':")
    assert [ast.unparse(node) for node in definitions if not isinstance(node, DEFINITIONS)] == []
    for node in ast.walk(tree):
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            assert node.returns, node.name
            arguments = (*node.args.args, *node.args.kwonlyargs)
            assert {each.arg for each in arguments if not each.annotation} <= {"self"}, node.name


@pytest.mark.parametrize("name", found)
@pytest.mark.parametrize(("argument", "status"), [("--help", 0), ("--no-such-option", 2)])
def test_an_example_explains_its_usage(
    name: str,
    argument: str,
    status: int,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    """It does so before it starts a node or writes a file."""
    program = EXAMPLES / name
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(program.parent)
    monkeypatch.setattr(sys, "argv", [program.name, argument])
    try:
        with pytest.raises(SystemExit) as ended:
            runpy.run_path(str(program), run_name="__main__")
    finally:
        sys.modules.pop("beds", None)  # the web examples import it
    printed = capsys.readouterr()
    assert ended.value.code == status
    assert "usage: " in (printed.err if status else printed.out)
    assert list(tmp_path.iterdir()) == []


def test_the_examples_are_formatted_and_linted_like_the_source() -> None:
    """Their only exception is that they may print."""
    project = tomllib.loads((EXAMPLES.parent / "pyproject.toml").read_text("utf-8"))
    ruff = project["tool"]["ruff"]
    ignored = ruff["lint"].pop("per-file-ignores")
    assert {files: ignored[files] for files in ignored if "examples" in files} == {
        "examples/**": ["T20"]
    }
    assert "examples" not in str(ruff)


def test_the_readme_names_every_example() -> None:
    """``web/beds.py`` is a part of the two that import it."""
    readme = (EXAMPLES / "README.md").read_text("utf-8")
    assert [name for name in found if name not in readme] == ["web/beds.py"]


def test_the_readme_marks_the_examples_that_run_on_test_nodes() -> None:
    """A reader must not take ``local_network`` for the way to open a node."""
    readme = (EXAMPLES / "README.md").read_text("utf-8")
    for path in EXAMPLES.rglob("*.py"):
        is_marked = f"`{path.relative_to(EXAMPLES).as_posix()}`†" in readme
        assert is_marked == ("p2pmed.testing" in path.read_text("utf-8")), path.name
