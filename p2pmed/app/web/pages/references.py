"""Moves the ids out of an answer's lines, into footnotes that stay folded.

Nobody reads an id, but other forms ask for its first digits, so it cannot be left out. That of a
patient can: forms find her by name.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

from p2pmed.sentences import Row, Sentence, with_values
from p2pmed.wire.typed_codes import spell_number

DIGITS: Final = re.compile(r"(?<![A-Za-z0-9:/.=-])[0-9a-f]{8,}(?![A-Za-z0-9/-])")
"""What may be an id or its beginning, and is no part of a scanned code or of a file's name."""


class References:
    """The footnotes of one answer."""

    def __init__(self, ids: Iterable[str], patients: Iterable[str], kept: Iterable[str]) -> None:
        """``kept`` are numbers that stand on papers, though they are the beginning of an id."""
        self._ids: dict[str, list[str]] = {}
        for each in ids:
            self._ids.setdefault(each[:8], []).append(each)
        self._patients, self._kept = frozenset(patients), frozenset(kept)
        self.notes: dict[str, str] = {}
        """By the digits that a line had, the mark that it has now."""

    def marked(self, line: str) -> str:
        """The line with a mark, such as ``[1]``, for each id."""
        if isinstance(line, Sentence):
            return with_values(line, self._cell if isinstance(line, Row) else self._text)
        return self._text(line)

    def _cell(self, value: str) -> str:
        return "" if self._id_of(value.strip()) in self._patients else self._text(value)

    def _text(self, text: str) -> str:
        return DIGITS.sub(self._mark, text)

    def _mark(self, found: re.Match[str]) -> str:
        if not self._id_of(found[0]):
            return found[0]
        if found[0] in self._kept:
            return spell_number(found[0])
        return self.notes.setdefault(found[0], f"[{len(self.notes) + 1}]")

    def _id_of(self, digits: str) -> str:
        return next((e for e in self._ids.get(digits[:8], ()) if e.startswith(digits)), "")
