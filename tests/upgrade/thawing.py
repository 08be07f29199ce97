"""Unpacks a frozen county, and compares what it answers with what its release answered."""

import json
import time

from frozen_county import answers
from samples import unpack

from p2pmed.app.verify import audit_home
from p2pmed.values import replace


def thaw(archive, folder, monkeypatch):
    """Unpack a county into ``folder``, go there, and return its release's answers.

    The clock stands an hour later than then, since kits and credentials expire.
    """
    found = json.loads((unpack(archive, folder) / "expected.json").read_text())
    for inner in filter(lambda each: each.is_dir(), folder.rglob("*")):
        inner.chmod(0o700)
    now_ns, back_ns = time.time_ns, time.time_ns() - (found["time_ms"] + 3_600_000) * 1_000_000
    monkeypatch.setattr(time, "time_ns", lambda: now_ns() - back_ns)
    monkeypatch.setattr("p2pmed.replica.membership.restart.LISTEN_MS", 0)
    monkeypatch.setattr("p2pmed.replica.county_sync.anchors.rounds.ANCHOR_MS", 5)
    monkeypatch.chdir(folder)
    return found


def store_from(folder, access, key):
    """A store that has the files below ``folder`` as its objects."""
    from p2pmed.county.store import Store  # it needs the extra `s3`

    store = Store(replace(access, key=key))
    for file in filter(lambda each: each.is_file(), folder.rglob("*")):
        store.put(file.relative_to(folder).as_posix(), [file.read_bytes()], file.stat().st_size)
    return store


def facts(answered):
    """A prescription's resources are not stored: each version makes them from its terms."""
    return {
        (patient, name, kind, bool(hashed) if kind.startswith("Medication") else hashed)
        for patient, entries in answered.items()
        for name, (kind, hashed) in entries.items()
    }


async def assert_answers(node, expected):
    """A later version may write more about a patient, such as who has read her record."""
    then, now = facts(expected), facts(await answers(node))
    assert any(hashed for *_, hashed in then)
    assert then - now == set()


def assert_verified(home):
    findings = audit_home(home)
    assert not findings.found
    assert findings.counts["executed"], findings.notes
