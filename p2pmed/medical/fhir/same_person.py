"""Whether two FHIR Patients who share a number are one person, as far as their details tell.

Rule of this file: pure, and for one question only. A number with its system nearly always means one
person; but a family may have one insurance number, and a clerk may type another's. So the details
are held against it: nothing speaks against it, or clearly somebody else, or a person must say.
Finding people who share no number is ``record/names/duplicates.py``'s.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final, Literal

Agreement = Literal["same", "unclear", "other"]
BABIES: Final = frozenset(
    {
        *("baby", "bb", "boy", "child", "daughter", "girl", "infant", "neonate", "newborn", "son"),
        *("triplet", "twin", "bébé", "enfant", "fille", "fils", "nouveau-né", "bebe", "bebé"),
        *("hija", "hijo", "niña", "niño", "neugeborenes", "sohn", "säugling", "tochter"),
    }
)
"""What somebody is called who has no name yet."""
RELATIVES: Final = frozenset(
    {
        *("donor", "father", "fetus", "foetus", "husband", "mother", "wife", "donneur", "mère"),
        *("père", "donante", "madre", "padre", "mutter", "spender", "vater"),
    }
)
"""What others are called by whose they are."""
YOUNG_YEARS: Final = 2
_WHOSE: Final = re.compile(r"(?<!\w)(?:[bcdsw]/o|of)(?!\w)")
"""*Baby of*, *son of*: somebody else's name follows."""


def agreement(one: Mapping[str, Any], other: Mapping[str, Any]) -> Agreement:
    """Whether two Patients who share a number, or a server's name, agree in sex, birth and name."""
    sexes = {one.get("gender"), other.get("gender")}
    births = [birth for each in (one, other) if (birth := _text(each.get("birthDate")))]
    against = (
        sexes == {"male", "female"},
        # A year is no contradiction to a date in it.
        len(births) == 2 and not births[0].startswith(births[1]) | births[1].startswith(births[0]),
        _are_called_otherwise(one, other),
    )
    return ("same", "unclear", "other", "other")[sum(against)]


def is_another(one: Mapping[str, Any], other: Mapping[str, Any]) -> bool:
    """Whether two Patients differ in two of sex, birth and name, however the names are divided."""
    first, second = name_words(one), name_words(other)
    is_renamed = first and second and not any(a in b or b in a for a in first for b in second)
    differs = agreement({**one, "name": []}, other) != "same"
    return bool(is_renamed and differs) or agreement(one, other) == "other"


def are_namesakes(one: Mapping[str, Any], other: Mapping[str, Any]) -> bool:
    """Whether two Patients have the same names and day of birth, and their sexes do not differ."""
    names, birth = name_words(one), _text(one.get("birthDate"))
    is_same = (names, birth) == (name_words(other), other.get("birthDate"))
    return bool(names) and len(birth) == 10 and is_same and agreement(one, other) == "same"


def _are_called_otherwise(one: Mapping[str, Any], other: Mapping[str, Any]) -> bool:
    """By given names; where nobody says which these are, by more than a family's name."""
    first, second = (_name_parts(_names(each), ("given",)) for each in (one, other))
    if first and second:
        return first.isdisjoint(second)
    reported = [name for each in (one, other) for name in _names(each)]
    if any("family" in name for name in reported):  # it changes, and clerks put it right
        return False
    first, second = name_words(one), name_words(other)
    return bool(first - second) and bool(second - first)


def is_relative(said: str, patient: Mapping[str, Any], day: str) -> bool:
    """Whether ``said``, on ``day``, names somebody by ``patient``: "B/O Fatima Hassan" is her baby,
    and "Ravi S/O Mohan" is Ravi. Who was a baby then may be meant by that.
    """
    if not said:
        return False
    before, *after = _WHOSE.split(said.casefold(), maxsplit=1)
    words = set(re.findall(r"[\w-]+", before)) - name_words(patient)
    born, seen = _text(patient.get("birthDate"))[:4], day[:4]
    if born.isdecimal() and seen.isdecimal() and int(seen) - int(born) <= YOUNG_YEARS:
        return not words.isdisjoint(RELATIVES)
    return not words.isdisjoint(BABIES | RELATIVES) or (bool(after) and not before.strip())


def who(patient: Mapping[str, Any]) -> str:
    """Id, birth date and name together, or empty if one is missing: by these a hospital's export is
    recognised that has neither addresses nor numbers.
    """
    name, birth = sorted(name_words(patient)), _text(patient.get("birthDate"))
    id_ = _text(patient.get("id"))
    return f"who {id_} {birth} {' '.join(name)}" if id_ and name and len(birth) == 10 else ""


def name_words(patient: Mapping[str, Any]) -> frozenset[str]:
    """The words of a person's names."""
    return _name_parts(_names(patient), ("text", "family", "given"))


def _name_parts(names: list[dict[str, Any]], members: tuple[str, ...]) -> frozenset[str]:
    parts = [part for name in names for part in _parts(name, members)]
    return frozenset(word for part in parts for word in part.casefold().split())


def _names(patient: Mapping[str, Any]) -> list[dict[str, Any]]:
    names = patient.get("name")
    return [name for name in (names if isinstance(names, list) else ()) if isinstance(name, dict)]


def _parts(name: Mapping[str, Any], members: tuple[str, ...]) -> Iterator[str]:
    for member in members:
        value = name.get(member)
        yield from filter(None, map(_text, value if isinstance(value, list) else [value]))


def _text(value: Any) -> str:
    return value if isinstance(value, str) else ""
