"""A template's headings and fixed words in other languages, which are read back like the English.

They stand in ``vocabulary.csv`` and not in the pages' catalogues: a file that was saved once must
load whatever a translator improves later. A row gives a heading (``head``), a word of one column,
or a whole cell that is only written: of the template (``example COLUMN``), or of the ``shipped``
rules. Those of the table ``*`` hold for every table that has no other, and ``files`` has the names
of files. A word that ends in a colon is a prefix. Pure.
"""

from __future__ import annotations

import csv
import re
from collections.abc import Iterable, Mapping, Sequence
from functools import cache
from importlib.resources import files
from typing import Final

from p2pmed.sentences import with_values

LANGUAGES: Final = ("zh",)
_WORD: Final = r"(?<![^\s,;，；、])(?:{})(?:(?<=[:：])|(?![^\s,;，；、]))"
_CELL: Final = r'(?:^|[,;\t])[" ]*(?:({})|{})[" ]*(?:[,;\t\r]|$)'


class Vocabulary:
    """One kind of table in one language; it leaves what it has no word for as it is."""

    def __init__(self, rows: Iterable[tuple[str, str, str]] = ()) -> None:
        self._terms: dict[str, dict[str, str]] = {}
        for column, english, said in rows:
            self._terms.setdefault(column, {})[english] = said
        self.headings = self._terms.pop("head", {})
        examples = [each for each in self._terms if each.startswith("example ")]
        self._examples = {e.removeprefix("example "): self._terms.pop(e) for e in examples}
        self.shipped = self._terms.pop("shipped", {})

    def heading(self, column: str) -> str:
        """What a column is called."""
        return self.headings.get(column, column)

    def cell(self, column: str, text: str) -> str:
        """A cell with its fixed words in this language."""
        return _replaced(text, self._terms.get(column, {}))

    def example(self, column: str, text: str) -> str:
        """A cell of the template's example."""
        return self._examples.get(column, {}).get(text, self.cell(column, text))

    def table(self, lines: Sequence[Sequence[str]]) -> list[list[str]]:
        """A head and the lines under it."""
        cells = ([*map(self.cell, lines[0], line, strict=False)] for line in lines[1:])
        return [[*map(self.heading, lines[0])], *cells] if lines else []

    def in_english(self, column: str, cells: Iterable[str]) -> dict[str, str]:
        """Those of a column's cells that have fixed words, each as the table's reader knows it."""
        english = {said: word for word, said in self._terms.get(column, {}).items()}
        english |= {said.replace(":", "："): word for said, word in english.items()}
        return {cell: read for cell in cells if (read := _replaced(cell, english)) != cell}

    def heads(self, text: str, columns: Sequence[str]) -> bool:
        """Whether the first cell of a file that names one of ``columns`` is in this language."""
        own = [re.escape(self.headings[each]) for each in columns if each in self.headings]
        if not own or text.isascii():
            return False
        pattern = _CELL.format("|".join(own), "|".join(columns))
        found = re.search(pattern, text, re.IGNORECASE | re.MULTILINE)
        return bool(found and found[1])

    def reworded(self, sentence: str, kept: Sequence[str] = ()) -> str:
        """A sentence whose values name columns and words in this language, unless they are among
        ``kept``: the file's own headings.
        """

        def value(text: str) -> str:
            if text[:1] == text[-1:] == "'" and len(text) > 1:
                return text if text[1:-1] in kept else f"'{value(text[1:-1])}'"
            return self._listed(text)

        return with_values(sentence, value) if self.headings else sentence

    def line(self, text: str) -> str:
        """The cells of a line that was left out, which were read as English already."""
        return " · ".join(map(self._listed, text.split(" · ")))

    def _listed(self, text: str) -> str:
        """One or several headings, or words of one column; any other text stays."""
        names = re.split(r", ?| / ", text)
        lists = (self.headings, *self._terms.values())
        known = max(lists, key=lambda words: sum(each in words for each in names))
        is_ours = 2 * sum(each in known for each in names) > len(names)
        return "、".join(known.get(each, each) for each in names) if is_ours else text


def _replaced(text: str, words: Mapping[str, str]) -> str:
    if not (words and text):
        return text
    pattern = _WORD.format("|".join(map(re.escape, words)))
    return re.sub(pattern, lambda found: words[found[0]], text)


@cache
def vocabulary(table: str, language: str) -> Vocabulary:
    """An empty one for a table or a language that the file lacks."""
    if not table or language not in LANGUAGES:
        return Vocabulary()
    text = files(__package__).joinpath("vocabulary.csv").read_text("utf-8")
    rows = [row for row in csv.DictReader(text.splitlines()) if row["table"] in ("*", table)]
    return Vocabulary((row["column"], row["en"], row[language]) for row in rows)


def file_name(english: str, language: str) -> str:
    """What a file that the pages hand out is called, without its ending."""
    return vocabulary("files", language).cell("file", english)
