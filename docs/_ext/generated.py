"""Write the reference pages that are committed: the interface, the types, and each function.

Run ``make reference`` after changing an operation or a public docstring; a test compares the pages.
"""

from __future__ import annotations

from pathlib import Path

import function_pages
import library_page
import transaction_types

REFERENCE = Path(__file__).parents[1] / "reference"
NOTE = "<!-- Generated from the code by `make reference`. Do not edit. -->\n\n"


def pages() -> dict[Path, str]:
    """Each page's path and text."""
    made = {REFERENCE / "library.md": library_page.page()}
    made[REFERENCE / "transaction-types.md"] = transaction_types.overview()
    made |= {REFERENCE / "functions" / name: text for name, text in function_pages.pages().items()}
    return {path: NOTE + text for path, text in made.items()}


if __name__ == "__main__":
    made = pages()  # first, so that a failure deletes nothing
    for old in (REFERENCE / "functions").glob("*.md"):
        old.unlink()
    for path, text in made.items():
        path.parent.mkdir(exist_ok=True)
        path.write_text(text, encoding="utf-8")
