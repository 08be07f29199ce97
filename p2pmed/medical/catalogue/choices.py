"""What to offer for words that wait, and what a person's choice makes of them."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterator, Sequence
from decimal import Decimal
from functools import partial
from typing import Final

from p2pmed.errors import Invalid, NotFound
from p2pmed.medical.catalogue.diagnoses import Certainty, Diagnosis, typed_diagnosis
from p2pmed.medical.catalogue.lab_lines import read_lab_line
from p2pmed.medical.catalogue.lookup import ConceptCatalogue
from p2pmed.medical.catalogue.name_spelling import normalised_name
from p2pmed.medical.catalogue.proposals import proposed_problems, proposed_test
from p2pmed.medical.catalogue.results import (
    TEST_KINDS,
    GivenNumber,
    LabResult,
    lab_result_of,
    unit_of,
)
from p2pmed.medical.catalogue.rows import PROBLEM_KINDS, ConceptRow
from p2pmed.medical.catalogue.suitability import ANYONE, SexAndAge
from p2pmed.sentences import say
from p2pmed.values import Redacted, replace

OFFERED: Final = 6
SUBSTANCES: Final = ("allergy", "medicine")
"""The kinds of words that are coded as substances."""
_BOUNDS: Final = str.maketrans({"≤": "<=", "≥": ">="})
_CHOICE: Final = re.compile(rf" \((?:#[a-z0-9._-]+|[#\w.-]+, (?:{'|'.join(Certainty)}))\)")


class Option(Redacted):
    """Something that words may count as."""

    pick: str
    """Names it to ``chosen``."""
    label: str


class Meaning(Redacted, kw_only=True):
    """A reason, diagnosis or test, and what it counts as."""

    kind: str
    """``reason``, ``diagnosis``, ``test``, or ``allergy`` or ``medicine`` while it waits."""
    words: str
    """The words as they were written."""
    counts_as: str = ""
    """Empty while it waits to be coded."""
    options: tuple[Option, ...] = ()
    proposed: str = ""
    """What reports and outbreaks count it as while it waits."""


def without_choice(text: str) -> str:
    """A text as its writer typed it."""
    return _CHOICE.sub("", text)


def typed(catalogue: ConceptCatalogue, kind: str, text: str) -> Diagnosis | LabResult:
    """What the text of a ``test``, a ``reason`` or a ``diagnosis`` means."""
    return read_lab_line(catalogue, text) if kind == "test" else typed_diagnosis(catalogue, text)


def meaning_of(
    catalogue: ConceptCatalogue,
    kind: str,
    text: str,
    language: str = "en",
    *,
    who: SexAndAge = ANYONE,
) -> Meaning:
    """What a text counts as, or else what it may for a patient like ``who``."""
    if kind in SUBSTANCES:
        near = catalogue.suggest(text, ["allergen"], OFFERED)
        near += [e for e in [catalogue.rows.get("other-medicine")] if e and e not in near]
        return Meaning(
            kind=kind, words=text, options=tuple(Option(e.id, e.name(language)) for e in near)
        )
    found = typed(catalogue, kind, text)
    return meaning_in(catalogue, kind, found, language, who=who, words=without_choice(text))


def as_written(found: Diagnosis | LabResult) -> str:
    """A diagnosis, or a test with its result, in its writer's words."""
    return found.line if isinstance(found, LabResult) else found.words or " ".join(found.codes)


def meaning_in(
    catalogue: ConceptCatalogue,
    kind: str,
    found: Diagnosis | LabResult,
    language: str = "en",
    *,
    who: SexAndAge = ANYONE,
    words: str = "",
) -> Meaning:
    """The same for a diagnosis or a test that was read already."""
    words = words or as_written(found)
    if not found.waits:
        return Meaning(kind=kind, words=words, counts_as=found.counts_as(language))
    if isinstance(found, LabResult):
        held, options = _test_options(catalogue, found, language, who)
    else:
        named = partial(proposed_problems, catalogue, found.words, is_reason=kind == "reason")
        held = [*named()]
        rows = [row for row in (*named(), *named(in_any_sense=True)) if who.may_have(row.code)]
        rows += [
            *catalogue.suggest(found.words, PROBLEM_KINDS, OFFERED, who),
            catalogue.rows["other"],
        ]
        options = [Option(row.id, row.name(language)) for row in rows]
    proposed = "; ".join(row.name(language) for row in held)
    return Meaning(kind=kind, words=words, options=tuple(dict.fromkeys(options)), proposed=proposed)


def _test_options(
    catalogue: ConceptCatalogue, found: LabResult, language: str, who: SexAndAge
) -> tuple[list[ConceptRow], list[Option]]:
    """What a test counts as while it waits, and what may be chosen for it."""
    proposed = None if found.row or found.codes else proposed_test(catalogue, found).row
    held = [proposed] if proposed else []
    rows = (
        [found.row] if found.row else catalogue.suggest(found.words, TEST_KINDS, OFFERED // 2, who)
    )
    rows = [*(row for row in held if who.may_have(row.code)), *rows]
    rows += [] if found.row else [catalogue.rows["other-test"]]
    return held, [each for row in rows for each in _results(catalogue, row, found, language)]


def _results(
    catalogue: ConceptCatalogue, row: ConceptRow, test: LabResult, language: str
) -> Iterator[Option]:
    """The test with the typed result; or else with each of its results, or in each of its units."""
    if label := lab_result_of(catalogue, row, test.given or test.said).counts_as(language):
        yield Option(row.id, label)
        if test.said:
            return
    answers = [catalogue.rows[each].name() for each in row.results if each in catalogue.rows]
    undone = ["not done"] * bool(test.said)
    results: list[str | GivenNumber] = [*answers, *_amounts(row, test), *undone]
    for result in results:
        if label := lab_result_of(catalogue, row, result).counts_as(language):
            text = result if isinstance(result, str) else result.text
            shown = label if isinstance(result, str) else f"{row.name(language)}: {text}"
            yield Option(f"{row.id}: {text}", shown)


def _amounts(row: ConceptRow, test: LabResult) -> list[GivenNumber]:
    """A result's number in each unit of a row. Three decimals in words may also be thousands."""
    units = [unit_of(row), *(each.partition("=")[0] for each in row.units if "=" in each)]
    numbers = [test.given] if test.given else []
    text = unicodedata.normalize("NFKC", test.said[:80]).translate(_BOUNDS)
    if not numbers and (said := re.search(r"(?:([<>]=?) ?)?(\d+)(?:[.,](\d+))?", text)):
        sign, whole, part = said.groups("")
        digits = [whole + part] * (len(part) == 3) + [f"{whole}.{part}"]
        numbers = [GivenNumber(Decimal(each), "", sign) for each in digits]
    return [replace(each, unit=unit) for each in numbers for unit in units] if row.units else []


def picked(catalogue: ConceptCatalogue, kind: str, pick: str) -> Diagnosis | LabResult:
    """What a row's id, name or code means. Raises ``NotFound``."""
    name, colon, rest = pick.strip().partition(":")
    found = typed(catalogue, kind, f"(#{name}){colon}{rest}" if name in catalogue.rows else pick)
    if found.waits:
        near = ", ".join(each.pick for each in meaning_of(catalogue, kind, pick).options)
        raise NotFound(say("the catalogue has no such entry"), hint=say("did you mean {0}?", near))
    return found


def chosen(
    catalogue: ConceptCatalogue, kind: str, text: str, picks: Sequence[str], certainty: str = ""
) -> list[str]:
    """``text`` with the choice of each pick, as a visit takes it.

    Raises ``Invalid`` or ``NotFound``.
    """
    own = typed(catalogue, kind, text)
    if isinstance(own, LabResult):
        return [": ".join(filter(None, chosen_test(catalogue, own, picks))) if picks else text]
    meant = [picked(catalogue, kind, each) for each in picks]
    if not meant:
        is_same = certainty in ("", own.certainty)
        return [text if is_same else replace(own, certainty=Certainty(certainty)).choice]
    found, has_secret = [], any(each.row and each.row.secret for each in meant)
    for each in (each for each in meant if isinstance(each, Diagnosis)):
        words, name = _completed(own.words, each.row), each.words or each.counts_as()
        if len(meant) > 1:  # each can then end by itself, and an open one repeats no secret
            is_open = has_secret and not (each.row and each.row.secret)
            words = name if is_open else f"{name} ({own.words})"
        sure = certainty or (own if each.certainty is Certainty.DIAGNOSED else each).certainty
        found.append(replace(each, words=words, certainty=Certainty(sure)).choice)
    return found


def chosen_test(
    catalogue: ConceptCatalogue, test: LabResult, picks: Sequence[str]
) -> tuple[str, str]:
    """Return the name and the result of a test that was read already, with the pick applied."""
    meant = [picked(catalogue, "test", each) for each in picks]
    if len(meant) != 1 or not isinstance(meant[0], LabResult):
        raise Invalid(say("a test counts as one row"))
    return _parts(test, meant[0])


def _parts(own: LabResult, meant: LabResult) -> tuple[str, str]:
    assert meant.row  # or it would wait
    said = f"{own.said} (#{meant.answer.id})" if meant.answer else meant.said or own.said
    return f"{_completed(own.words, meant.row)} (#{meant.row.id})", said.strip()


def _completed(text: str, row: ConceptRow | None) -> str:
    """Whoever types ``chol`` and picks the row has written ``Cholera``."""
    begun = (
        e
        for e in (row.every_name if row else ())
        if normalised_name(e).startswith(normalised_name(text))
    )
    return next((each for each in begun if "#" not in each), text)
