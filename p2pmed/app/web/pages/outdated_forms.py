"""What a page says when the thing that a form names in a hidden field is gone.

Rule: an error may repeat digits that somebody typed, but never an id that nobody saw.
"""

from __future__ import annotations

from copy import copy
from typing import Final

from p2pmed.sentences import Sentence, say

TYPED_DIGITS_MAX: Final = 10
"""Papers and lists show no longer number."""
_BY_DIGITS: Final = "have a number that begins with {1}"
"""How the templates of ``find_by_id_prefix`` end."""


def without_hidden_id(text: str) -> str:
    """Reword an error of ``find_by_id_prefix`` about a hidden id, at any depth; leave the rest."""
    if not isinstance(text, Sentence) or "have a number that" not in text:
        return text
    if text.english.endswith(_BY_DIGITS) and len(text.values[1]) > TYPED_DIGITS_MAX:
        return say("what you chose was not found: it may have changed since the page was opened")
    made = copy(text)
    made.values = tuple(map(without_hidden_id, text.values))
    return made
