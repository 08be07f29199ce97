"""What was read to find somebody: known to each who was read, and no link between them."""

from __future__ import annotations

import random
from collections import Counter

import pytest

from p2pmed.bench.people import Villager, villagers
from p2pmed.medical.record.keys.keyring import Category, CategoryKey
from p2pmed.medical.record.names.name_spelling import name_words, sounds
from p2pmed.medical.record.names.search_terms import person_terms
from p2pmed.medical.record.searches import AuditSearch, are_reported, day_key, is_told, make_search
from p2pmed.testing.clock import SimEntropy
from p2pmed.values import replace

DAY_MS = 86_400_000
PEOPLE, SEARCHED, KNOWN = 2_000, 400, 0.05


def key(number: int) -> CategoryKey:
    return CategoryKey(
        category=Category.DEMOGRAPHICS,
        epoch=0,
        key_id=number.to_bytes(16, "big"),
        key=number.to_bytes(32, "big"),
    )


def search(numbers: list[int], entropy: SimEntropy) -> AuditSearch:
    keys = [key(number) for number in numbers]
    return make_search(keys, purpose="TREAT", now_ms=3 * DAY_MS + 5, entropy=entropy)


def test_each_patient_finds_it_and_nobody_else_does() -> None:
    """By the key of that day; another day's, or another patient's, finds nothing."""
    told = search(list(range(1, 100)), SimEntropy(b"one"))
    assert told.day == 3
    assert all(is_told(told, day_key(key(number), 3)) for number in range(1, 100))
    assert not any(is_told(told, day_key(key(number), 3)) for number in range(100, 400))
    assert not any(is_told(told, day_key(key(number), 4)) for number in range(1, 100))
    other = search([100], SimEntropy(b"two"))
    assert are_reported([other, told, other], day_key(key(1), 3)) == [False, True, False]


@pytest.mark.promise("threats.md", "seeing who is read together")
def test_two_searches_for_the_same_people_look_like_any_two() -> None:
    """No tag comes twice, tags stand in order, and their number tells no more than steps of 64."""
    entropy = SimEntropy(b"two")
    one, other, few = (search(each, entropy) for each in ([1, 2, 2, 3], [1, 2, 2, 3], [9]))
    tags = [[each.tags[at : at + 8] for at in range(0, len(each.tags), 8)] for each in (one, other)]
    assert set(tags[0]).isdisjoint(tags[1])
    assert tags[0] == sorted(set(tags[0]))
    assert len(one.tags) == len(other.tags) == len(few.tags) == 64 * 8


@pytest.mark.promise("threats.md", "seeing who is read together")
def test_the_id_of_a_key_does_not_find_its_tag() -> None:
    """Every member sees the id in the patient's records."""
    told = search([1], SimEntropy(b"id"))
    assert is_told(told, day_key(key(1), told.day))
    assert not is_told(told, day_key(replace(key(1), key=bytes(32)), told.day))


def family_code(person: Villager) -> str:
    return sounds(name_words(person.family)[0])[-1]


def test_an_entry_for_each_would_tell_family_names() -> None:
    """The attack that this is for: who knows the names of one person in twenty, and sees who is
    read together, tells more than twice as many family names as guessing does.
    """
    people, dice = villagers(PEOPLE, seed=11), random.Random(3)
    truth = [family_code(person) for person in people]
    bearers: dict[object, list[int]] = {}
    terms = [dict.fromkeys(term for term in person_terms(p.to_fhir()) if term[1]) for p in people]
    for number, own in enumerate(terms):
        for term in own:
            bearers.setdefault(term, []).append(number)
    known = {number for number in range(PEOPLE) if dice.random() < KNOWN}
    seen: list[Counter[str]] = [Counter() for _ in people]
    for number in dice.sample(range(PEOPLE), SEARCHED):
        votes = Counter(one for term in terms[number] for one in bearers[term])
        together = [one for one, _ in votes.most_common(48)]
        names = Counter(truth[one] for one in together if one in known)
        for one in together:
            seen[one].update(names)
    commonest, often = Counter(truth).most_common(1)[0]
    strangers = [number for number in range(PEOPLE) if number not in known]
    right = sum(
        (max(seen[one], key=lambda name: (seen[one][name], name)) if seen[one] else commonest)
        == truth[one]
        for one in strangers
    )
    assert right / len(strangers) > 2 * often / PEOPLE, (right / len(strangers), often / PEOPLE)


@pytest.mark.parametrize("count", [1, 64, 65, 1_024])
def test_sizes(count: int) -> None:
    """Up to 1,024 records in one entry."""
    told = search(list(range(1, count + 1)), SimEntropy(b"sizes"))
    assert len(told.tags) == 8 * 64 * -(-count // 64)
