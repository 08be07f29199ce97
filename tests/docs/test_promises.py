"""Each promise of the manual is tied to a test that could refute it.

A test states its tie with ``@pytest.mark.promise(page, opening words)``. A promise is a sentence,
or a row of a table. The pages and the tests' source are read as text: nothing is collected.
"""

from __future__ import annotations

import ast
import re
from functools import cache
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).parents[2]
PROMISED = r"^## (?:Promised|\d+\. What is promised)\n(.*?)(?=^## |\Z)"
NO_PROMISES = {
    "privacy.md": (
        # Limits and warnings
        "The lists are model-made",
        "Modified software can skip",
        "Timing can link",
        "Short reasons for corrections",
        # A link
        "See also",
    ),
    "topics.md": ("The exception is",),
    "threats.md": ("reading a clinic's own disk",),  # admits what the disk tells
}


class Tie(NamedTuple):
    page: str
    words: str
    test: str
    is_slow: bool


def read(path: str | Path) -> str:
    return (ROOT / path).read_text("utf-8")


def section(pattern: str, text: str) -> str:
    return "\n".join(re.findall(pattern, text, re.DOTALL | re.MULTILINE))


def plain(text: str) -> str:
    """Without links' addresses, emphasis and backticks."""
    return re.sub(r"[*`]", "", re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", text)).strip()


def rows(text: str) -> list[str]:
    """The rows of all tables, without their heads."""
    bodies = re.findall(r"^\|[-|]+\n((?:\|.*\n?)+)", text, re.MULTILINE)
    return [plain(line.strip("|")) for body in bodies for line in body.splitlines()]


def sentences(text: str) -> list[str]:
    lines = (line for line in text.splitlines() if not line.startswith(("#", "|")))
    prose = (plain(re.sub(r"^(?:-|\d+\.) ", "", line)) for line in lines)
    return [each for line in prose for each in re.split(r"(?<=\.) (?=[A-Z])", line) if each]


@cache
def statements() -> dict[str, list[str]]:
    """By file name, what the pages that make promises state."""
    pages = [*(ROOT / "docs").rglob("*.md"), *(ROOT / "spec").glob("*.md")]
    found: dict[str, list[str]] = {}
    for page in pages:
        if promised := section(PROMISED, read(page)):
            found.setdefault(page.name, []).extend(sentences(promised) + rows(promised))
    privacy = read("docs/start/privacy.md")
    defended = section(r"^## Defended\n(.*?)^## ", read("spec/threats.md"))
    return found | {
        "README.md": rows(section(r"^(\| level \|.*?)^$", read("README.md"))),
        "privacy.md": sentences(privacy) + rows(privacy),
        # test_raw_copy.py compares the table of parties, cell by cell, with what their keys open.
        "threats.md": rows(re.sub(r"(?ms)^\| after \|.*?^$", "", defended)),
    }


def quoted(page: str, words: str) -> list[str]:
    return [each for each in statements().get(page, ()) if each.startswith(words)]


@cache
def ties() -> list[Tie]:
    found = []
    for path in sorted((ROOT / "tests").rglob("test_*.py")):
        if "\n@pytest.mark.promise(" not in (source := read(path)):
            continue
        is_all_slow = bool(re.search(r"^pytestmark = .*mark\.(slow|lengthy)", source, re.MULTILINE))
        for test in ast.parse(source).body:
            marks = {ast.unparse(each): each for each in getattr(test, "decorator_list", ())}
            is_slow = not marks.keys().isdisjoint(("pytest.mark.slow", "pytest.mark.lengthy"))
            for text, mark in marks.items():
                if text.startswith("pytest.mark.promise(") and test.name.startswith("test_"):
                    page, words = map(ast.literal_eval, mark.args)
                    name = f"{path.relative_to(ROOT).as_posix()}::{test.name}"
                    found.append(Tie(page, words, name, is_all_slow or is_slow))
    return found


def test_each_promise_has_a_test_that_is_not_left_to_the_long_runs() -> None:
    assert all(statements().values())
    assert {"topics.md", "records.md", "machines.md", "near.md"} <= statements().keys()
    tied = {(e.page, each) for e in ties() if not e.is_slow for each in quoted(e.page, e.words)}
    untied = [
        f"{page}: {each}"
        for page, stated in statements().items()
        for each in stated
        if (page, each) not in tied and not each.startswith(NO_PROMISES.get(page, ()))
    ]
    assert untied == [], "mark the test that could refute it: @pytest.mark.promise(page, words)"


def test_each_tie_and_each_exception_quotes_one_statement() -> None:
    assert [each for each in ties() if len(quoted(each.page, each.words)) != 1] == []
    for page, openings in NO_PROMISES.items():
        assert [each for each in openings if len(quoted(page, each)) != 1] == []
