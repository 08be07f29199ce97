"""The rules that a running mesh was founded under keep their name, so that it goes on judging."""

from __future__ import annotations

import pytest
from released import RULES as RELEASED
from released import SHARED, TAKEN_OUT

from p2pmed.kinds.registry import Registry
from p2pmed.medical import kinds
from p2pmed.medical.functions import FOLDERS, functions
from p2pmed.mesh.machine import MedicalMachine, kind_under
from p2pmed.values import replace
from p2pmed.wire.hashing import digest


def released_types() -> dict[str, str]:
    """By function: one hash of its transaction types in every released edition."""
    owners = {
        (kind.name, kind.version): folder
        for folder, function in zip(FOLDERS, functions(), strict=True)
        for kind in function.transaction_types()
    }
    hashes: dict[str, bytes] = {}
    for edition in sorted(each["edition"] for each in RELEASED["editions"]):
        types: dict[str, list] = {}
        for kind in kinds():
            if kind.since <= edition and not 0 < kind.until <= edition:
                owner = owners.get((kind.name, kind.version), SHARED)
                types.setdefault(owner, []).append(replace(kind, until=0))
        for owner, own in types.items():
            hashes[owner] = digest("test", hashes.get(owner, b"") + Registry(own).rules_hash)
    return {owner: hashed.hex() for owner, hashed in hashes.items()}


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


def test_a_ledger_says_by_its_rules_which_types_it_has() -> None:
    """What it calls its rules is no hash of the registry: asked by that, an old mesh would pass for
    a new one, and refuse for ever what was written for it.
    """
    registry = Registry(kinds())
    machine = MedicalMachine(registry, lambda chain, device: None)
    newest, *older = machine.rules_known
    assert kind_under(registry, newest, "drug.dispense", 2) is not None
    assert kind_under(registry, b"", "drug.dispense", 2) is not None  # before there is a ledger
    assert len(machine.rules_known) >= len(RELEASED["editions"])
    for rules in older[-4:]:
        assert kind_under(registry, rules, "drug.dispense", 2) is None
        assert kind_under(registry, rules, "drug.dispense", 1) is not None
