"""What the releases had: ``tests/vectors/rules.json``. As a program, it pins the next edition."""

from __future__ import annotations

import json
from pathlib import Path

from p2pmed.kinds.registry import Registry
from p2pmed.medical import kinds
from p2pmed.medical.functions import FOLDERS, functions
from p2pmed.replica.components import COMPONENTS
from p2pmed.replica.network.messages import RELEASED_TAGS, table_of
from p2pmed.transport.proof import VERSIONS
from p2pmed.values import replace
from p2pmed.wire.hashing import labelled_digest

FILE = Path(__file__).parents[1] / "vectors" / "rules.json"
RULES = json.loads(FILE.read_text())
SHARED = "shared"
"""Stands for the transaction types that no function declares."""
TAKEN_OUT = frozenset(RULES["functions"]) - {SHARED, *FOLDERS}
"""Folders of released functions that this program is built without: as a rule, none."""


def released_types() -> dict[str, str]:
    """By function: one hash of its transaction types in every released edition."""
    owners = {
        (kind.name, kind.version): folder
        for folder, function in zip(FOLDERS, functions(), strict=True)
        for kind in function.transaction_types()
    }
    hashes: dict[str, bytes] = {}
    for edition in sorted(each["edition"] for each in RULES["editions"]):
        types: dict[str, list] = {}
        for kind in kinds():
            if kind.since <= edition and not 0 < kind.until <= edition:
                owner = owners.get((kind.name, kind.version), SHARED)
                types.setdefault(owner, []).append(replace(kind, until=0))
        for owner, own in types.items():
            hashes[owner] = labelled_digest(
                "test", hashes.get(owner, b"") + Registry(own).rules_hash
            )
    return {owner: hashed.hex() for owner, hashed in hashes.items()}


def pin_newest_edition() -> None:
    """Add it to the file, unless it is there."""
    registry, edition = Registry(kinds()), max(kind.since for kind in kinds())
    if edition > RULES["editions"][0]["edition"]:
        row = {"edition": edition, "kinds": len(list(registry)), "hash": registry.rules_hash.hex()}
        RULES["editions"].insert(0, row)
        RULES["functions"] = dict(sorted(released_types().items()))
        FILE.write_text(json.dumps(RULES, indent=2) + "\n")


if __name__ == "__main__":
    pin_newest_edition()
    for version in {*VERSIONS} - RELEASED_TAGS.keys():
        new = (
            kind for kind, each in table_of(COMPONENTS).declared.items() if each.since == version
        )
        print(f"{version}: {tuple(sorted(kind.__struct_config__.tag for kind in new))},")
