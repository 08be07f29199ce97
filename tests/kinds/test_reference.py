"""The reference of transaction types is complete and true."""

from __future__ import annotations

import sys
from functools import cache
from pathlib import Path

import msgspec
import pytest

from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Registry
from p2pmed.medical import kinds

sys.path.append(str(Path(__file__).parents[2] / "docs" / "_ext"))

from transaction_types import page

REGISTRY = Registry(kinds())


@cache
def sections() -> dict[str, str]:
    parts = page().split("\n## ")[1:]
    return {part.splitlines()[0].strip("`"): part for part in parts}


@pytest.mark.parametrize("kind", list(REGISTRY), ids=lambda kind: kind.name)
def test_every_kind_is_documented(kind: object) -> None:
    """A section has its rules, and names each field of its body."""
    (section,) = [
        each
        for each in sections().values()
        if f"Body `{kind.body.__name__}`, version {kind.version};" in each and kind.rules in each
    ]
    for field in msgspec.structs.fields(kind.body):
        assert f"`{field.encode_name}`" in section, field.name


OWN = [
    reason
    for family in dict.fromkeys(kind.refusals for kind in REGISTRY)
    if family is not Rejection
    for reason in family
]
"""Refusals that a function names itself."""


def test_no_kind_is_documented_that_does_not_exist() -> None:
    """The page and the registry name the same kinds."""
    named = {title.partition("`")[0] for title in sections()}
    assert named == {kind.name for kind in REGISTRY} | {"Verdicts"}


def test_every_rejection_is_documented_in_its_rank() -> None:
    """The table of verdicts holds every name once, with a sentence: the general ones in the order
    of rank, then those of each family.
    """
    reasons = [*Rejection, *OWN]
    assert all(reason.meaning for reason in reasons)
    rows = [line for line in sections()["Verdicts"].splitlines() if line.startswith("| `")]
    assert [row.split("`")[1] for row in rows] == [reason.value for reason in reasons]


def test_every_rejection_named_by_a_rule_exists() -> None:
    """A kind's sentence names no refusal that the protocol does not know."""
    words = {reason.value for reason in (*Rejection, *OWN)} | {"dispense", "claim"}
    for kind in REGISTRY:
        assert set(kind.rules.split("`")[1::2]) <= words, kind.name


def test_every_kind_says_what_it_refuses() -> None:
    """No kind without its rule."""
    assert all(kind.rules for kind in REGISTRY)
