"""The rules that a running mesh was founded under keep their name, so that it goes on judging."""

from __future__ import annotations

import pytest
from released import RULES as RELEASED
from released import TAKEN_OUT, released_types

from p2pmed.kinds.registry import Registry
from p2pmed.medical import kinds
from p2pmed.mesh.machine import MedicalMachine, kind_in_edition


def test_each_function_keeps_its_released_types() -> None:
    """Also in a program without some function. A renamed folder does not pass for one taken out."""
    pinned = RELEASED["functions"]
    assert released_types() == {name: pinned[name] for name in pinned.keys() - TAKEN_OUT}


@pytest.mark.skipif(bool(TAKEN_OUT), reason="without a released function the rules are others")
def test_the_rules_of_released_meshes_are_known_by_their_hash() -> None:
    """A ledger names its rules by a hash: a type with a wrong ``since`` would rename them, and the
    seats of every running mesh could vote no more.
    """
    editions = Registry(kinds()).editions
    ours = {name.hex(): len(list(registry)) for name, registry in editions.items()}
    for edition in RELEASED["editions"]:
        assert ours.get(edition["hash"]) == edition["kinds"], f"edition {edition['edition']}"
    assert min(each.edition for each in editions.values()) == RELEASED["editions"][-1]["edition"]


def test_a_ledger_says_by_its_rules_which_types_it_has() -> None:
    """What it calls its rules is no hash of the registry: asked by that, an old mesh would pass for
    a new one, and refuse for ever what was written for it.
    """
    registry = Registry(kinds())
    machine = MedicalMachine(registry, lambda chain, device: None)
    newest, *older = machine.rules_known
    assert kind_in_edition(registry, newest, "drug.dispense", 2) is not None
    assert (
        kind_in_edition(registry, b"", "drug.dispense", 2) is not None
    )  # before there is a ledger
    assert len(machine.rules_known) >= len(RELEASED["editions"])
    for rules in older[-1:]:
        assert kind_in_edition(registry, rules, "drug.dispense", 2) is None
        assert kind_in_edition(registry, rules, "drug.dispense", 1) is not None
