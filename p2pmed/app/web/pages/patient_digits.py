"""Puts a patient's name where a sentence for commands has the first digits of her number."""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import partial
from itertools import islice
from typing import Final

from p2pmed.app.web.pages.site import Site
from p2pmed.sentences import Sentence, with_values

DIGITS: Final = re.compile(r"`[^`]*`|(?<![\w:/.=-])([0-9a-f]{8}(?:[0-9a-f]{4})?)(?![\w/-]|\.\w)")
"""As errors shorten her number; or a command, in which it stays."""
PEOPLE_MAX: Final = 50


async def with_patient_names(site: Site, texts: Sequence[str]) -> list[str]:
    """The texts, with each such patient by name. Digits stay where no name can be read here."""
    shown = dict.fromkeys(each for text in texts for each in DIGITS.findall(text) if each)
    meant = {each: site.frame.subject_of(each) for each in islice(shown, PEOPLE_MAX)}
    known = [each for each in meant.values() if each]
    people = await site.frame.people(known) if known else {}
    names = {digits: people[each].name for digits, each in meant.items() if each in people}
    named = partial(DIGITS.sub, lambda found: names.get(found[1]) or found[0])
    return [with_values(e, named) if isinstance(e, Sentence) else named(e) for e in texts]
