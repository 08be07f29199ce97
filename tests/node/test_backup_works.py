"""What a clinic loaded comes back with its backup, or ``restore`` names it."""

from __future__ import annotations

import json
import sqlite3
from contextlib import AsyncExitStack, closing
from pathlib import Path

from p2pmed.cli.backup import _restore_lines
from p2pmed.node.home.backup import back_up_stopped, copy_home, restore_home
from p2pmed.node.library import FILE
from p2pmed.node.node import open_node
from p2pmed.testing.homes import PASSPHRASE, LocalNetwork

ITEM = {"linkId": "a", "text": "Cough?", "type": "boolean"}
ACTION = {"id": "a", "title": "HbA1c", "code": [{"coding": [{"system": "urn:x", "code": "1"}]}]}
WORKS = {
    "forms": {"resourceType": "Questionnaire", "title": "Cough", "item": [ITEM]},
    "pathways": {"resourceType": "PlanDefinition", "title": "Diabetes", "action": [ACTION]},
    "codes": {"resourceType": "CodeSystem", "content": "complete", "concept": [{"code": "1"}]},
}


async def test_forms_and_pathways_come_back_and_codes_are_named(tmp_path: Path) -> None:
    """Of a library that is damaged, and of an older backup, it is said that they are lacking."""
    async with AsyncExitStack() as stack:
        home = LocalNetwork(tmp_path, stack).home("clinic")
        async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
            for name, work in WORKS.items():
                file = tmp_path / f"{name}.json"
                file.write_text(json.dumps({"url": f"urn:{name}", "status": "active", **work}))
                await node.service(name).load(str(file))
            before = [await node.service(name).all() for name in ("forms", "pathways")]
            copy_home(home, tmp_path / "kept")
    answer = restore_home(tmp_path / "kept", tmp_path / "new")
    assert answer["loaded"] == 2
    (lacking,) = answer["load_again"]
    assert "codes" in lacking
    assert lacking in _restore_lines(answer)[1]
    async with open_node(tmp_path / "new", passphrase=PASSPHRASE, network=False) as node:
        assert [await node.service(name).all() for name in ("forms", "pathways")] == before

    (home / FILE).write_bytes(b"damaged" * 1_000)
    back_up_stopped(home, tmp_path / "damaged")
    assert restore_home(tmp_path / "damaged", tmp_path / "second")["load_again"] == [FILE]

    with closing(sqlite3.connect(tmp_path / "kept", isolation_level=None)) as older:
        older.execute("DELETE FROM home_file WHERE name = 'library'")
    assert "older backup" in _restore_lines(restore_home(tmp_path / "kept", tmp_path / "third"))[1]
