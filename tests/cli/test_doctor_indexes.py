"""``doctor`` says what a node lacks without SQLCipher, as on Python 3.15."""

import json
import sys
from importlib.util import find_spec

import pytest

import p2pmed
from p2pmed.cli import doctor, main

PASSPHRASE = "six random words are best"


def index_lines(tmp_path, capsys, role):
    home = tmp_path / "node"
    p2pmed.invite(home, passphrase=PASSPHRASE, **role)
    main(["doctor", "--home", str(home), "--json"])
    checks = json.loads(capsys.readouterr().out)["checks"]
    assert "sqlite" in [each["check"] for each in checks]
    return [each for each in checks if each["check"] == "indexes"]


COUNTY = {"role": "county", "place": "shan"}


@pytest.fixture(autouse=True)
def _only_the_machine(monkeypatch):
    """Leave out the checks that look at the network."""
    checks = doctor.CHECKS[: doctor.CHECKS.index(doctor._addresses)]
    monkeypatch.setattr(doctor, "CHECKS", checks)


def test_this_python_is_warned_exactly_if_it_lacks_sqlcipher(tmp_path, capsys):
    lines = index_lines(tmp_path, capsys, COUNTY)
    assert len(lines) == (find_spec("sqlcipher3") is None)


@pytest.mark.parametrize(("has_build", "remedy"), [(True, "p2pmed[index]"), (False, "Python 3.14")])
def test_the_remedy_fits_the_python(tmp_path, capsys, monkeypatch, has_build, remedy):
    monkeypatch.setattr(doctor, "find_spec", lambda name: None)
    first_without = (99, 0) if has_build else sys.version_info[:2]
    monkeypatch.setattr(doctor, "PYTHON_WITHOUT_SQLCIPHER", first_without)
    [line] = index_lines(tmp_path, capsys, COUNTY)
    assert line["level"] == "warn"
    assert remedy in line["do"]


def test_a_node_without_medicine_lacks_nothing(tmp_path, capsys, monkeypatch):
    monkeypatch.setattr(doctor, "find_spec", lambda name: None)
    assert index_lines(tmp_path, capsys, {}) == []
