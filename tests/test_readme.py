"""The README is true: its program runs as it stands, and what it names exists."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[1]
README = (ROOT / "README.md").read_text(encoding="utf-8")


def blocks(language: str) -> list[str]:
    """Fenced blocks of one language."""
    return re.findall(rf"^```{language}\n(.*?)^```$", README, re.DOTALL | re.MULTILINE)


def test_the_program_prints_what_the_readme_says(tmp_path: Path) -> None:
    """It runs as it stands, in an empty folder."""
    (program,), (printed,) = blocks("python"), blocks("text")
    done = subprocess.run(
        [sys.executable, "-W", "error", "-c", program],
        cwd=tmp_path,
        env={**os.environ, "P2PMED_CHEAP_KEYSTORE": "1"},
        capture_output=True,
        text=True,
        timeout=110,
        check=False,
    )
    words = re.compile(r"(?:[0-9A-Z]{4}-){3,}\S+")  # they differ each time
    said = words.subn("", done.stdout)
    assert (done.returncode, said) == (0, (words.sub("", printed), 1)), done.stderr


def test_the_two_commands_are_targets_of_the_makefile() -> None:
    """Whatever the README tells people to ``make`` can be made."""
    targets = set(re.findall(r"^([a-z]+):", (ROOT / "Makefile").read_text("utf-8"), re.MULTILINE))
    told = set(re.findall(r"make ([a-z]+)`", README)) | set(
        re.findall(r"^\$ make ([a-z]+)$", README, re.MULTILINE)
    )
    assert {"demo", "test"} <= told <= targets


def test_every_page_it_points_to_is_there() -> None:
    """Links lead to files of this repository, and to no other host."""
    links = re.findall(r"\]\(([^)]+)\)", README)
    assert links
    for link in links:
        assert not link.startswith("http")
        assert (ROOT / link).exists(), link


def test_one_sentence_stands_on_a_line() -> None:
    """Prose is kept one sentence per line, so that a change shows as one."""
    prose = re.sub(r"^```.*?^```$", "", README, flags=re.DOTALL | re.MULTILINE)
    for line in prose.splitlines():
        if not line.startswith(("|", "!", "#")):
            assert not re.search(r"[a-z)`][.?!] [A-Z`]", line), line
