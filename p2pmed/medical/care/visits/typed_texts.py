"""A visit's texts: how many it takes, and the choices that they carry."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from p2pmed.errors import Invalid
from p2pmed.medical.catalogue import Certainty, ConceptCatalogue, shipped_catalogue, typed_diagnosis
from p2pmed.sentences import say

TEXTS_MAX: Final = 64
CHARS_MAX: Final = 12_000
"""Of one visit, besides its note: all of them are judged and sealed at once."""
GIVES_CHARS_MAX: Final = 4_096
"""Of the medicines that one visit gives: they are checked without a pause."""


def must_be_few(*lists: tuple[str, ...], gives: tuple[str, ...] = ()) -> None:
    """Raises ``Invalid`` for more texts than one visit takes."""
    texts = [text for each in (*lists, gives) for text in each if text]
    if len(texts) > TEXTS_MAX or sum(map(len, texts)) > CHARS_MAX:
        raise Invalid(
            say("a visit can have at most {0} items and {1} characters", TEXTS_MAX, CHARS_MAX)
        )
    if sum(map(len, gives)) > GIVES_CHARS_MAX:
        raise Invalid(
            say(
                "the medicines of a visit can have at most {0} characters in total", GIVES_CHARS_MAX
            )
        )


def each_reason(catalogue: ConceptCatalogue, reasons: Iterable[str]) -> list[str]:
    """The day's lists join reasons by commas: exact names are parted again."""
    found = []
    for text in reasons:
        parts = text.split(", ")
        is_list = not any(typed_diagnosis(catalogue, each).waits for each in parts)
        found += parts if is_list else [text]
    return found


def is_suspected(text: str) -> bool:
    """Whether a diagnosis is written as a question: "?malaria"."""
    return typed_diagnosis(shipped_catalogue(), text).certainty is Certainty.SUSPECTED


def without_doubt(text: str) -> str:
    """The name of the illness that is suspected, if the starter catalogue has it."""
    row = typed_diagnosis(shipped_catalogue(), text).row
    return row.name() if row and is_suspected(text) else text
