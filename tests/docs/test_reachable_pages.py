"""Each page can be found."""

import re
from pathlib import Path

DOCS = Path(__file__).parents[2] / "docs"
GENERATED = {"library.md", "command-line.md", "python-names.md", "transactions.md"}
WRITTEN = [
    page
    for page in sorted(DOCS.rglob("*.md"))
    if page.name not in GENERATED and page.parent.name != "functions"
]


def linked(page: Path) -> set[Path]:
    """The pages that ``page`` links to."""
    names = re.findall(r"\]\(([\w./-]+\.md)", page.read_text("utf-8"))
    return {(page.parent / name).resolve() for name in names}


def test_every_written_page_is_within_two_links_of_the_readme() -> None:
    """The contents, or the reference's, name it."""
    first = linked(DOCS.parent / "README.md")
    assert {page.resolve() for page in WRITTEN} - first.union(*map(linked, first)) == set()
