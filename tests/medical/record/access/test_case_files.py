"""Files that go into a consultation, and out of it into a folder."""

from __future__ import annotations

import pytest

from p2pmed.errors import Invalid
from p2pmed.medical.patient.attachments import case_files
from p2pmed.medical.patient.attachments.case_files import FHIR_TYPE, attached, write_attached
from p2pmed.medical.record.keys.case_keys import Attachment


async def test_short_files_go_inside_and_long_ones_beside_the_case(shared, tmp_path, monkeypatch):
    """Whoever lacks a long one is told its name. No name leaves the folder."""
    clinic, hospital, patient, _ = shared
    monkeypatch.setattr(case_files, "SHORT_BYTES_MAX", 4)
    short, long, here, there = (tmp_path / each for each in ("a.txt", "b.txt", "here", "there"))
    short.write_bytes(b"four")
    long.write_bytes(b"five.")
    given = Attachment(name="../c", type="text/plain", content=b"c")
    found = await attached(clinic, patient, [short, long, given])
    assert [each.type for each in found] == ["text/plain", FHIR_TYPE, "text/plain"]
    with pytest.raises(Invalid, match="Attachment or a Path"):
        await attached(clinic, patient, ["a.txt"])
    with pytest.raises(Invalid, match="existing folder"):
        await write_attached(clinic, here, found)

    here.mkdir()
    there.mkdir()
    assert await write_attached(clinic, here, found) == []
    written = {each.name: each.read_bytes() for each in here.iterdir()}
    assert written.pop("02-b.txt.json") == found[1].content
    assert written == {"01-a.txt": b"four", "02-b.txt": b"five.", "03-.._c": b"c"}
    assert await write_attached(hospital, there, found) == ["b.txt"]
