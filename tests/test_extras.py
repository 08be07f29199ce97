"""The base embeds without what is heavy, and says in a sentence how to get it."""

from __future__ import annotations

import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from p2pmed.errors import INPUT_ERRORS
from p2pmed.extras import OptionalExtra

ROOT = Path(__file__).parents[1]
HEAVY = [module for extra in OptionalExtra for module in extra.value[0]]

WITHOUT = f"""
import sys
sys.modules.update(dict.fromkeys({[*HEAVY, "markupsafe", "sqlcipher3", "uvloop"]!r}))
"""
"""Python takes a module that is ``None`` for one that is not installed."""

NODE = """
import asyncio, os
from pathlib import Path
import aiohttp, p2pmed
from p2pmed.cli import main
from p2pmed.app.provisioning.practice_network import enrol_to_practise
from p2pmed.app.web.server import serve_http

async def run():
    opening = p2pmed.open_node("clinic", passphrase="made-up words")
    async with opening as node, serve_http(node, 7480) as port:
        async with aiohttp.ClientSession() as session:
            for accepted in ("text/html", "application/json"):
                headers = {"Accept": accepted}
                async with session.get(f"http://127.0.0.1:{port}/", headers=headers) as answer:
                    print(answer.status, await answer.text())

os.environ["P2PMED_PASSPHRASE"] = "made-up words"
make = ["--name", "Mu", "--role", "clinic", "--place", "shan/mu", "--port", "0"]
assert main(["init", "clinic", *make]) == 0
enrol_to_practise(Path("clinic"), "made up", "made-up words")
os.environ["LANG"] = "ar"
assert main(["status", "--home", "clinic"]) == 0
os.environ["LANG"] = "C"
asyncio.run(run())
"""


def without(program: str, folder: Path) -> str:
    """What ``program`` prints where no extra is installed."""
    done = subprocess.run(
        [sys.executable, "-W", "error", "-c", WITHOUT + program],
        cwd=folder,
        env={"P2PMED_CHEAP_KEYSTORE": "1"},
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_a_node_runs_without_extras(tmp_path: Path) -> None:
    """It serves programs, and tells a browser how to get pages."""
    said = without(NODE, tmp_path)
    assert "pages need the packages Jinja2 and Babel: pip install 'p2pmed[pages]'" in said


def test_commands_speak_other_languages_without_extras(tmp_path: Path) -> None:
    """The catalogues need nothing but Python."""
    program = "from p2pmed.app.web.catalogues import catalogue; print(catalogue('fr').told('Save'))"
    assert without(program, tmp_path) == "Enregistrer\n"


@pytest.mark.parametrize("extra", OptionalExtra)
def test_what_is_missing_is_an_extra(extra: OptionalExtra, monkeypatch: pytest.MonkeyPatch) -> None:
    """The error names one that ``pyproject.toml`` has."""
    monkeypatch.setitem(sys.modules, extra.value[0][0], None)
    assert not extra.is_installed
    error = extra.missing()
    assert isinstance(error, INPUT_ERRORS)
    known = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    (name,) = (each for each in known["optional-dependencies"] if f"p2pmed[{each}]" in error.hint)
    assert name == extra.name.lower()
