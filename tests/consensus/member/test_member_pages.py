"""The code on the module's pages runs, and their example survives bad input."""

import re
import runpy
import sqlite3
import textwrap
from pathlib import Path
from types import SimpleNamespace

import pytest

PAGES = Path(__file__).parents[3] / "docs" / "library"


def fragments(name):
    found = re.findall(r"(?ms)^ *```py\n(.*?)^ *```$", (PAGES / name).read_text("utf-8"))
    return map(textwrap.dedent, found)


def test_a_lone_member_commits_reads_compacts_asks_for_its_successor_and_recovers():
    make, carry_out = fragments("consensus.md")
    compact, join, teach, promote = fragments("consensus-members.md")
    applied, answers, sent = [], [], []
    names = {
        "secrets": [bytes(32)],
        "secret": b"new".ljust(32),
        "rows": {},
        "now": 0,
        "Ready": object,
        "state": SimpleNamespace(apply=applied.append, value=applied, to_bytes=lambda: b"state"),
        "transport": SimpleNamespace(send=lambda *each: sent.append(each)),
    }
    exec(make + carry_out + join, names)
    member, do = names["member"], names["carry_out"]
    do(member.tick(0))
    do(member.propose(b"admit", 0))
    do(member.read(SimpleNamespace(set_result=answers.append), 0))
    assert answers == [[b"admit"]]

    exec(compact.replace("10_000", "2"), names | {"ready": member.propose(b"move", 0)})
    exec(teach + promote, names)
    assert (member.compacted, list(member.learners), sent[-1][0]) == (2, [3], 3)
    assert list(member.members) == [0], "the newcomer has not caught up"

    exec("".join(fragments("consensus-recovery.md")), names := names | {"secret": bytes(32)})
    assert names["member"].tick(0).index == 2


async def test_the_example_skips_unreadable_commands_and_stops_when_its_disk_fails(tmp_path):
    example = runpy.run_path(str(PAGES.parents[1] / "examples" / "replicated_store.py"))
    given = ("raft", tmp_path, 0, bytes(32), [example["public_key"](bytes(32))])
    store = await example["Store"](*given).start()
    for command in (b"[" * 2_000, b'["a", "b", "\\ud800"]', b'["a", "b", "\xff"]', b""):
        store.carry_out(store.member.propose(command, example["now"]()))
    await store.put("bed", "taken")
    store.db.execute("PRAGMA query_only = ON")
    with pytest.raises(sqlite3.OperationalError):
        await store.put("bed", "lost")
    store.db.execute("PRAGMA query_only = OFF")
    with pytest.raises(AttributeError):
        await store.put("bed", "after the hole")
    await store.stop()
    store = await example["Store"](*given).start()
    assert await store.get("bed") == "taken"
    await store.stop()
