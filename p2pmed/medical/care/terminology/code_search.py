"""Codes by the words that somebody types: in any order, begun, misspelt, in any language there is.

Rule: all words must fit one name. Only if no name has them all are misspelt words replaced by those
that they are like, and then a word left out; the answer says so. What is retired, or only groups
other codes, is not offered.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple, TypeAlias

from p2pmed.functions.desk import Rows
from p2pmed.medical.care.terminology.answers import Found, FoundCodes
from p2pmed.medical.care.terminology.rows import TerminologyRow
from p2pmed.medical.care.terminology.sets import Query, members
from p2pmed.medical.catalogue.name_spelling import (
    KEYED_MIN,
    distance,
    keys,
    may_be,
    searchable,
    typed_words,
)

WORDS_MAX: Final = 8
LIKE_MAX: Final = 8
"""Words that a misspelt one may be."""
LOOKED_AT: Final = 256
"""Names that fit, the shortest first, of which the best are told."""
SCANNED_MAX: Final = 8_192
"""Names looked at for those few that are in a value set."""
SMALL: Final = 1_000
"""Members of a value set that is read through: it may have names of its own."""

_NAMES: Final = (
    "SELECT work.url, work.adds_to, concept.code, concept.display, name.text, name.language,"
    " name.folded, coalesce(nullif(work.title, ''), work.name)"
)
_MATCHING: Final = (
    f"{_NAMES} FROM words CROSS JOIN name ON name.id = words.rowid"
    " CROSS JOIN concept ON concept.id = name.concept CROSS JOIN work ON work.id = concept.work"
    " WHERE words MATCH ? AND NOT inactive AND NOT abstract"
)

Reading: TypeAlias = Sequence[tuple[str, ...]]
"""What may have been meant: for each word, those that would do."""


class _Name(NamedTuple):
    """A name that may fit, and whose it is."""

    url: str
    adds_to: str
    code: str
    display: str
    text: str
    language: str
    folded: str
    source: str

    @property
    def system(self) -> str:
        return self.adds_to or self.url


def find_codes(rows: Rows, text: str, within: TerminologyRow | None, count: int) -> FoundCodes:
    """The ``count`` likeliest codes, of a code system or value set if ``within`` is one."""
    typed = typed_words(text)[:WORDS_MAX]
    if not typed:
        return FoundCodes(codes=(), corrected=False)
    if within is not None and within.type == "ValueSet":
        query = members(rows, within)
        few = rows.execute(f"SELECT count(*) FROM ({query.text} LIMIT {SMALL + 1})", query.values)
        if few.fetchone()[0] <= SMALL:
            return _among(rows, query, typed, count)
    for number, reading in enumerate(_readings(rows, typed)):
        names = list(_matching(rows, reading, within))
        if names:
            found = _best(rows, names, " ".join(typed), reading, count)
            return FoundCodes(codes=found, corrected=number > 0)
    return FoundCodes(codes=(), corrected=False)


# --- by the index ----------------------------------------------------------------------------


def _readings(rows: Rows, typed: Sequence[str]) -> Iterator[Reading]:
    plain = [(word,) for word in typed]
    yield plain
    known = [(word,) if _is_known(rows, word) else _like(rows, word) for word in typed]
    known = [words for words in known if words]
    if known and known != plain:
        yield known
    for left_out in reversed(range(len(known) if len(known) > 1 else 0)):
        yield known[:left_out] + known[left_out + 1 :]


def _is_known(rows: Rows, word: str) -> bool:
    found = rows.execute(
        "SELECT 1 FROM words WHERE words MATCH ? LIMIT 1", (_expression([(word,)]),)
    )
    return found.fetchone() is not None


def _like(rows: Rows, word: str) -> tuple[str, ...]:
    """Words of the library that ``word`` may be: those with the fewest errors between."""
    near: dict[str, int] = {}
    for key in keys(word):
        for (other,) in rows.execute("SELECT word FROM spelling WHERE key = ?", (key,)):
            if other not in near and may_be(word, other):
                near[other] = distance(word, other)
    fewest = min(near.values(), default=0)
    return tuple(sorted(other for other in near if near[other] == fewest)[:LIKE_MAX])


def _expression(reading: Reading) -> str:
    """For FTS5: each word begun, a run of an unspaced script as it stands."""
    begun = ([f'"{each}" *' for each in words] for words in reading)
    return " AND ".join(f"({' OR '.join(words)})" for words in begun)


def _matching(rows: Rows, reading: Reading, within: TerminologyRow | None) -> Iterator[_Name]:
    """Names that have all words, the shortest first."""
    expression = _expression(reading)
    if within is None:
        found = rows.execute(f"{_MATCHING} AND newest LIMIT ?", (expression, LOOKED_AT))
        yield from map(_Name._make, found)
    elif within.type == "CodeSystem":
        found = rows.execute(
            f"{_MATCHING} AND (work.id = ? OR adds_to = ? AND newest) LIMIT ?",
            (expression, within.id, within.url, LOOKED_AT),
        )
        yield from map(_Name._make, found)
    else:
        found = rows.execute(f"{_MATCHING} AND newest LIMIT ?", (expression, SCANNED_MAX))
        left = LOOKED_AT
        while left > 0 and (batch := [_Name._make(row) for row in found.fetchmany(LOOKED_AT)]):
            query = members(rows, within, only=[each.code for each in batch])
            inside = {(row[0], row[1]) for row in rows.execute(query.text, query.values)}
            fitting = [each for each in batch if (each.system, each.code) in inside]
            left -= len(fitting)
            yield from fitting


# --- in a short value set --------------------------------------------------------------------


def _among(rows: Rows, listed: Query, typed: Sequence[str], count: int) -> FoundCodes:
    """Members whose names fit: those in the value set, and those of their code systems."""
    names = list(_members(rows, listed))
    known = sorted({word for each in names for word in each.folded.split()})
    for is_alike in (str.startswith, _may_be):
        reading = [tuple(its for its in known if is_alike(its, word)) for word in typed]
        fitting = [
            each
            for each in names
            if all(
                word in each.folded if " " in word else not its.isdisjoint(each.folded.split())
                for word, its in zip(typed, map(frozenset, reading), strict=True)
            )
        ]
        if fitting:
            found = _best(rows, fitting, " ".join(typed), [(word,) for word in typed], count)
            return FoundCodes(codes=found, corrected=is_alike is _may_be)
    return FoundCodes(codes=(), corrected=False)


def _members(rows: Rows, listed: Query) -> Iterator[_Name]:
    found = rows.execute(
        f"{_NAMES}, inactive OR abstract, member.system, member.code, member.display"
        f" FROM ({listed.text}) AS member LEFT JOIN work ON type = 'CodeSystem' AND newest"
        " AND (url = member.system OR adds_to = member.system)"
        " LEFT JOIN concept ON concept.work = work.id AND concept.code = member.code"
        " LEFT JOIN name ON name.concept = concept.id",
        listed.values,
    )
    for *known, is_closed, system, code, display in found:
        if is_closed:
            continue
        name = _Name._make(known) if known[2] else None
        if name is not None:
            yield name._replace(display=display or name.display)
        if display:
            folded = f"{searchable(display)} {searchable(code)}"
            source = name.source if name else system
            yield _Name(system, "", code, display, display, "", folded, source)


def _may_be(its: str, typed: str) -> bool:
    return len(typed) >= KEYED_MIN and may_be(typed, its)


# --- the likeliest ---------------------------------------------------------------------------


def _best(
    rows: Rows, names: Iterable[_Name], text: str, reading: Reading, count: int
) -> tuple[Found, ...]:
    """One for each code."""
    found: dict[tuple[str, str], Found] = {}
    for each in sorted(names, key=lambda each: _rank(each, text, reading)):
        if (each.system, each.code) in found:
            continue
        if len(found) == count:
            break
        display, source = each.display, each.source
        if each.adds_to:
            display, source = _in_its_system(rows, each)
        found[each.system, each.code] = Found(
            system=each.system,
            code=each.code,
            display=display or each.text,
            name=each.text if each.text != display else "",
            language=each.language,
            source=source,
        )
    return tuple(found.values())


def _rank(name: _Name, text: str, reading: Reading) -> tuple[object, ...]:
    """The code itself first, then names that begin so, those with whole words, the shortest."""
    words = name.folded.split()
    begun = sum(not any(each in words for each in alternatives) for alternatives in reading)
    is_code = searchable(name.code) == text
    return not is_code, not name.folded.startswith(text), begun, len(name.text), name.code


def _in_its_system(rows: Rows, name: _Name) -> tuple[str, str]:
    """Display and source of a concept that a supplement gives further names."""
    row = rows.execute(
        "SELECT display, coalesce(nullif(title, ''), name) FROM work"
        " CROSS JOIN concept ON concept.work = work.id"
        " WHERE type = 'CodeSystem' AND url = ? AND newest AND code = ?",
        (name.system, name.code),
    ).fetchone()
    return row or ("", name.source)
