"""Rows for loose words: begun, misspelt, in any order, and among words that no name has."""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from itertools import islice
from math import log
from typing import Final

from p2pmed.medical.catalogue.rows import Row
from p2pmed.medical.catalogue.spelling import KEYED_MIN, keys, may_be, words_in

WORDS_MAX: Final = 16
NAMES_MAX: Final = 400
"""Looked at for one typed word, the shortest first: this bounds the time of a search."""
BEGUN: Final = 0.8
MISSPELT: Final = 0.6
"""What such a word counts for, beside a whole one."""
WEAKEST: Final = 0.2
"""A row is offered if it has this share of the best one's score."""


class Index:
    """The names of rows, by their words."""

    def __init__(self, rows: Iterable[Row]) -> None:
        self._names = [
            (words_in(name), row)
            for row in rows
            for name in (*row.every_name, row.code.replace(".", ""))
        ]
        self._names.sort(key=lambda each: len(each[0]))
        self._having: dict[str, list[int]] = defaultdict(list)
        for number, (words, _) in enumerate(self._names):
            for word in words:
                self._having[word].append(number)
        self._words = sorted(self._having)
        self._weights = {w: log(1 + len(self._names) / len(e)) for w, e in self._having.items()}
        for word in self._words:  # "of" and "de" say little, but "TB" is a name
            if word.isascii() and len(word) < 3 and len(self._names[self._having[word][0]][0]) > 1:
                self._weights[word] /= 4
        self._alike: dict[str, list[str]] = defaultdict(list)
        for word in self._words:
            for key in keys(word):
                self._alike[key].append(word)

    def find(self, text: str, kinds: Collection[str], count: int) -> list[Row]:
        """A name scores by how rare its typed words are, and by how much of it they make up."""
        typed = words_in(text)[:WORDS_MAX]
        fits: dict[str, float] = {}
        numbers: set[int] = set()
        for word in typed:
            meant = dict(self._meant(word, may_go_on=word == typed[-1] or len(word) > 2))
            fits |= {each: max(fit, fits.get(each, 0)) for each, fit in meant.items()}
            having = (n for e in meant for n in self._having[e] if self._names[n][1].kind in kinds)
            numbers.update(islice(having, NAMES_MAX))
        scored = []
        for number in sorted(numbers):
            words = self._names[number][0]
            met = sum(self._weights[each] * fits[each] for each in words if each in fits)
            scored.append((-met * met / sum(map(self._weights.__getitem__, words)), number))
        scored.sort()
        rows = (self._names[n][1] for score, n in scored if score <= WEAKEST * scored[0][0])
        return list({row.id: row for row in rows}.values())[:count]

    def _meant(self, word: str, *, may_go_on: bool) -> Iterator[tuple[str, float]]:
        at = bisect_left(self._words, word)
        begun = [each for each in self._words[at : at + NAMES_MAX] if each.startswith(word)]
        yield from ((e, 1 if e == word else BEGUN) for e in begun if may_go_on or e == word)
        if not begun and len(word) > KEYED_MIN:
            near = dict.fromkeys(each for key in keys(word) for each in self._alike.get(key, ()))
            yield from ((e, MISSPELT) for e in islice(near, WORDS_MAX) if may_be(word, e))
