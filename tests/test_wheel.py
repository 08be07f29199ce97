"""The wheel holds every file of the package, and stubs for the earlier paths of public modules."""

from __future__ import annotations

import subprocess
import sys
from importlib.util import find_spec
from pathlib import Path
from zipfile import ZipFile

import pytest

from p2pmed._moved import new_name

ROOT = Path(__file__).parents[1]
WRITTEN_FOR_0_2 = """
from p2pmed import Node
from p2pmed.medical.answers import Written
from p2pmed.medical.asked import Categories, Patient
from p2pmed.medical.desk import Desk
from p2pmed.medical.function import Function, act
from p2pmed.medical.patients.answers import Added
from p2pmed.medical.visits.answers import Recorded
from p2pmed.medical.visits.service import Visits

def visits(node: Node) -> Visits:
    return node.visits

def wrong(added: Added) -> Recorded:
    return added
"""


@pytest.fixture(scope="module")
def installed(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The unpacked wheel."""
    folder = tmp_path_factory.mktemp("wheel")
    build = [sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", str(folder)]
    subprocess.run(build, cwd=ROOT, check=True, capture_output=True)
    with ZipFile(next(folder.glob("*.whl"))) as wheel:
        wheel.extractall(folder)
    return folder


def test_templates_and_scripts_of_functions_are_in_the_wheel(installed: Path) -> None:
    """They lie in many folders."""
    files = [path for end in ("html", "js", "css") for path in ROOT.glob(f"p2pmed/**/*.{end}")]
    assert files
    assert [path for path in files if not (installed / path.relative_to(ROOT)).exists()] == []


def test_a_stub_names_the_module_that_its_path_gives_at_run_time(installed: Path) -> None:
    """Type checkers and programs see the same."""
    stubs = {path.relative_to(installed) for path in installed.rglob("*.pyi")}
    assert {Path(f"p2pmed/medical/{each}.pyi") for each in ("desk", "patients/answers")} <= stubs
    for path in stubs:
        new = new_name(".".join(path.with_suffix("").parts).removesuffix(".__init__"))
        assert (installed / path).read_text("utf-8") == f"from {new} import *\n"
        assert find_spec(new)


@pytest.mark.slow
def test_a_program_with_earlier_paths_runs_and_is_type_checked(installed: Path) -> None:
    """Its one mistake is found, so the old names are not merely ``Any``."""
    pytest.importorskip("mypy")
    (installed / "program.py").write_text(WRITTEN_FOR_0_2, "utf-8")
    subprocess.run([sys.executable, "program.py"], cwd=installed, check=True)
    check = [sys.executable, "-m", "mypy", "--strict", "--follow-imports=silent", "program.py"]
    said = subprocess.run(check, cwd=installed, capture_output=True, text=True).stdout
    assert 'got "Added", expected "Recorded"' in said
    assert "Found 1 error" in said, said
