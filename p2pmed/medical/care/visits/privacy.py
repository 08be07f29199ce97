"""What of a visit other places read, what its author is told, and what shared lists show.

Rule: pure. ``fhir/secrecy.py`` says what is a secret. Three things stay open whatever they tell,
because the next clinic could do harm without them: a medicine, a pregnancy, a usual danger sign.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import compress
from typing import Final

from p2pmed.medical.care.visits.measurements.danger_signs import THIN, Danger
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.catalogue import ConceptCatalogue, Diagnosis, LabResult
from p2pmed.medical.catalogue.choices import as_written, without_choice
from p2pmed.medical.earlier.stored_english import read_stored_sentence
from p2pmed.medical.fhir.display.parts import join_parts
from p2pmed.medical.fhir.secrecy import (
    RestrictedWords,
    hinted_restriction,
    is_of_pregnancy,
    names_any,
)
from p2pmed.sentences import Sentence, first_term, say_as, terms_of

IN_THE_RECORD: Final = "Read it in the record"
_NO_WORDS: Final = RestrictedWords()


def is_secret_sign(text: str, restricted: RestrictedWords = _NO_WORDS) -> bool:
    """Whether a sign is closed: one that somebody typed, and that names a secret."""
    is_usual = any(text in each.words for each in usual_clinic_values().signs)
    with restricted.in_force():
        return not is_usual and bool(usual_clinic_values().secret_of(text))


def flag_text(danger: Danger, restricted: RestrictedWords = _NO_WORDS) -> str:
    """The words of the mark that every reader sees; a secret sign is an entry of its own."""
    shown = (IN_THE_RECORD if is_secret_sign(e, restricted) else e for e in danger.words)
    return _together(shown)


def _together(signs: Iterable[str]) -> str:
    said = (e if isinstance(e, Sentence) else say_as("sign", e) for e in dict.fromkeys(signs))
    return join_parts(", ", (e if first_term(e, "danger") else say_as("danger", e) for e in said))


def closed_and_open(
    entries: Sequence[str | Diagnosis | LabResult],
    signs: Sequence[str],
    medicines: Sequence[str],
    by_hand: Sequence[str],
    catalogue: ConceptCatalogue | None = None,
    restricted: RestrictedWords = _NO_WORDS,
) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """The texts of a visit that are closed, and those that are delicate and stay open."""
    texts = [each if isinstance(each, str) else as_written(each) for each in entries]
    with restricted.in_force():
        named = [
            *compress(texts, (usual_clinic_values().secret_of(each, catalogue) for each in entries))
        ]
    secret_signs = filter(lambda each: is_secret_sign(each, restricted), signs)
    closed = _each_once((*named, *by_hand, *secret_signs, *filter(restricted.secret_of, medicines)))
    others = (each for each in _each_once((*texts, *signs, *medicines)) if each not in closed)
    return closed, tuple(
        each for each in others if hinted_restriction(each) or is_of_pregnancy(each)
    )


def is_private(text: str) -> bool:
    """Whether words tell what stands on no list that others may see."""
    private = ",".join(usual_clinic_values().private_words)
    return bool(hinted_restriction(text)) or is_of_pregnancy(text) or names_any(text, private)


def is_usual_reason(text: str) -> bool:
    """Whether a list may show why somebody comes: usual complaints only, none of them private.

    What somebody typed can be anything, in any language.
    """
    checks = {
        "",
        *(each.words.casefold() for each in usual_clinic_values().plans),
    }  # such as "Blood pressure"
    codes = [
        usual_clinic_values().codes_of(each)
        for each in text.split(", ")
        if each.casefold() not in checks
    ]
    return all(each and not each[0].startswith(usual_clinic_values().private) for each in codes)


def shown_danger(text: str) -> str:
    """The words of a mark that a list may show: usual signs and measured values."""
    every = [*terms_of(read_stored_sentence(text, "flag"), "danger")]
    signs = {THIN, *(w for e in usual_clinic_values().signs for w in e.words)}
    shown = [e for e in every if (e in signs or first_term(e, "measured")) and not is_private(e)]
    return _together(shown if shown == every and every else (*shown, IN_THE_RECORD))


def _each_once(texts: Iterable[str]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(filter(None, (without_choice(each).strip() for each in texts))))
