"""What a function declares about its table, usually in a TOML file beside it.

Names and words are regular expressions for a whole cell, without regard to case. They only
propose: what they do not match becomes a question.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import lru_cache
from importlib.resources import files
from typing import Final, Literal
from unicodedata import normalize

import msgspec

from p2pmed.values import Value

SKIP_COLUMN: Final = "skip"
"""The meaning of a column that is not read, and of a word whose lines are left out."""
NAME_MAX: Final = 100


def folded_name(text: str) -> str:
    """A column's name or a word, as it is compared."""
    return " ".join(normalize("NFKC", text[: 2 * NAME_MAX]).casefold().replace("_", " ").split())


@lru_cache(maxsize=2_048)  # each cell near a head meets each name
def _compiled(pattern: str) -> re.Pattern[str]:
    return re.compile(pattern, re.IGNORECASE)


def fits(pattern: str, text: str) -> bool:
    """Whether a declared pattern matches all of ``text``."""
    return bool(pattern and _compiled(pattern).fullmatch(text))


class Field(Value, kw_only=True):
    """One meaning that a column can have."""

    names: tuple[str, ...] = ()
    """What such a column is called, the better name first."""
    holds: Literal["text", "number", "date", "time"] = "text"
    many: bool = False
    is_count: bool = False
    """Whether it has quantities, which may be written with a unit."""
    words: Mapping[str, str] = {}
    """Each meaning that its cells can have, with the usual words for it."""
    sign: str = ""
    """A cell that gives such a column away, whatever it is called."""
    if_unread: str = ""
    """What stands for a cell that cannot be read, where an empty one would say the opposite."""

    def meaning(self, word: str) -> str:
        """What a word usually means; empty if it is unknown."""
        return next(
            (name for name, words in self.words.items() if fits(words, folded_name(word))), ""
        )


class Layout(Value):
    """The answers for one maker's files, which are recognised by these columns."""

    name: str
    head: tuple[str, ...]
    answers: dict[str, str]


class ImportFields(Value, kw_only=True):
    """One kind of table."""

    kind: str
    fields: dict[str, Field]
    needs: tuple[tuple[str, ...], ...]
    """Of each group, one field must have a column."""
    lines_max: int
    rows_max: int = 2**62
    """A lower limit for the one sheet that is read, if there is one."""
    rest: str = SKIP_COLUMN
    """The field of columns that nothing is known about."""
    sole: str = ""
    """The field of a file's only column of numbers."""
    units: str = ""
    """What may follow a column's name. Without any, brackets are part of the name."""
    is_report: bool = False
    """An instrument wrote it: a cell ends with its line, and summaries surround the table."""
    layouts: tuple[Layout, ...] = ()
    labels: Mapping[str, str] = {}
    """What pages call fields and meanings."""
    patterns: Mapping[str, str] = {}
    """Further vocabulary, for the function's own use."""

    @classmethod
    def beside(cls, module: str, name: str) -> ImportFields:
        """Read the TOML file ``name`` in the package of ``module``."""
        return msgspec.toml.decode((files(module.rpartition(".")[0]) / name).read_bytes(), type=cls)

    @property
    def is_dated(self) -> bool:
        """Whether each line has a date, by which the table is found without a known head."""
        return "date" in self.fields and self.fields["date"].holds == "date"

    def parted(self, cell: str) -> tuple[str, str]:
        """``Glucose (mg/dL)`` as its name and its unit."""
        text = normalize("NFKC", cell[:NAME_MAX])
        found = re.fullmatch(rf"(?is)(.+?)[ _]*(?:[(\[](.*)[)\]]|({self.units}))", text)
        return (found[1], found[2] or found[3] or "") if found and self.units else (text, "")

    def named(self, cell: str) -> tuple[int, str] | None:
        """How good a name it is, 0 being the best, and of which field. Brackets count first."""
        for name in map(folded_name, dict.fromkeys((cell, self.parted(cell)[0]))):
            spellings = {name, " ".join(re.findall(r"\w+", name))}
            for field, declared in self.fields.items():
                for rank, pattern in enumerate(declared.names):
                    if pattern and any(map(_compiled(pattern).fullmatch, spellings)):
                        return rank, field
        return None

    def finds(self, pattern: str, text: str) -> bool:
        """Whether one of ``patterns`` is somewhere in ``text``."""
        return bool(_compiled(self.patterns[pattern]).search(text))
