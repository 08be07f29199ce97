"""Rows for loose words: begun, misspelt, in any order, and among words that no name has.

A name is offered if it has all the typed words, or if they make up most of it. One typing error in
a word is forgiven, and a likeness of sound is not enough.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from math import log
from typing import Final

from p2pmed.medical.catalogue.name_spelling import KEYED_MIN, distance, keys, terms_in, words_in
from p2pmed.medical.catalogue.rows import ConceptRow

WORDS_MAX: Final = 16
NAMES_MAX: Final = 400
"""Looked at for one typed word, the shortest first: this bounds the time of a search."""
BEGUN: Final = 0.8
MISSPELT: Final = 0.6
"""What such a word counts for, beside a whole one."""
MOST: Final = 0.6
"""Of the weight of a name's words, the share that is enough among other typed words."""
WEAKEST: Final = 0.2
"""A row is offered if it has this share of the best one's score."""


def has_every_word(name: str, text: str) -> bool:
    """Whether each typed word begins a word of ``name``, or is one with a typing error."""
    words = terms_in(name)
    return all(
        any(word.startswith(typed) or _is_mistyped(typed, word) for word in words)
        for typed in terms_in(text)[:WORDS_MAX]
    )


def _is_mistyped(typed: str, word: str) -> bool:
    return len(typed) > KEYED_MIN and distance(typed, word) == 1


class Index:
    """The names of rows, by their words."""

    def __init__(self, rows: Iterable[ConceptRow]) -> None:
        self._names = [
            (terms_in(name), row)
            for row in rows
            for name in (*row.every_name, row.code.replace(".", ""))
        ]
        self._names.sort(key=lambda each: len(each[0]))
        self._having: dict[str, list[int]] = defaultdict(list)
        for number, (words, _) in enumerate(self._names):
            for word in words:
                self._having[word].append(number)
        self._sorted_terms = sorted(self._having)
        self._weights = {w: log(1 + len(self._names) / len(e)) for w, e in self._having.items()}
        for word in self._sorted_terms:  # "of" and "de" say little, but "TB" is a name
            if word.isascii() and len(word) < 3 and len(self._names[self._having[word][0]][0]) > 1:
                self._weights[word] /= 4
        self._alike: dict[str, list[str]] = defaultdict(list)
        for word in self._sorted_terms:
            for key in keys(word):
                self._alike[key].append(word)

    def find(
        self, text: str, is_wanted: Callable[[ConceptRow], bool], count: int
    ) -> list[ConceptRow]:
        """A name scores by how rare its typed words are, and by how much of it they make up."""
        typed = terms_in(text)[:WORDS_MAX]
        meant = [dict(self._meant(e, may_go_on=e == typed[-1] or len(e) > 2)) for e in typed]
        # A name of one character stands in no pair of characters.
        single = {each: 1.0 for each in words_in(text) if len(each) == 1 and not each.isascii()}
        fits, sure, numbers = dict(single), dict(single), set[int]()
        for word, some in zip(typed, meant, strict=True):
            fits |= {each: max(fit, fits.get(each, 0)) for each, fit in some.items()}
            is_being_typed = word == typed[-1] and len(word) >= KEYED_MIN
            sure |= {each: fit for each, fit in some.items() if fit != BEGUN or is_being_typed}
        for some in (*meant, single):
            having = (n for each in some for n in self._having.get(each, ()))
            numbers.update(islice((n for n in having if is_wanted(self._names[n][1])), NAMES_MAX))
        scored = []
        for number in sorted(numbers):
            weights = {each: self._weights[each] for each in self._names[number][0]}
            whole = sum(weights.values())
            is_most = sum(weights[each] for each in weights if each in sure) > MOST * whole
            if is_most or all(not weights.keys().isdisjoint(some) for some in meant):
                met = sum(weights[each] * fits[each] for each in weights if each in fits)
                scored.append((-met * met / whole, number))
        scored.sort()
        rows = (self._names[n][1] for score, n in scored if score <= WEAKEST * scored[0][0])
        return list({row.id: row for row in rows}.values())[:count]

    def _meant(self, word: str, *, may_go_on: bool) -> Iterator[tuple[str, float]]:
        at = bisect_left(self._sorted_terms, word)
        begun = [each for each in self._sorted_terms[at : at + NAMES_MAX] if each.startswith(word)]
        yield from ((e, 1 if e == word else BEGUN) for e in begun if may_go_on or e == word)
        if not begun and len(word) > KEYED_MIN:
            near = dict.fromkeys(each for key in keys(word) for each in self._alike.get(key, ()))
            yield from ((e, MISSPELT) for e in islice(near, WORDS_MAX) if _is_mistyped(word, e))
