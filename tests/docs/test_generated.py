"""The committed reference pages are those of today's code."""

import sys
from pathlib import Path

sys.path.append(str(Path(__file__).parents[2] / "docs" / "_ext"))

import generated


def test_the_generated_pages_are_current():
    pages = generated.pages()
    kept = {*(generated.REFERENCE / "functions").glob("*.md"), generated.REFERENCE / "library.md"}
    assert kept == set(pages), "run `make reference`"
    assert [path.name for path in pages if path.read_text("utf-8") != pages[path]] == []
