"""Ids of events: short enough for a header, and of this node only."""

from __future__ import annotations

import os

import pytest

from p2pmed.app.web.event_ids import event_id, read_event_id
from p2pmed.errors import Invalid
from p2pmed.wire import cbor


def test_the_logs_of_a_county_fit_into_a_header() -> None:
    """What came back is the cursor that it was; without one of its logs it is none."""
    logs = sorted(os.urandom(48) for _ in range(250))
    cursor = cbor.encode([[log_key, 70_000 + number] for number, log_key in enumerate(logs)])
    text = event_id(cursor)
    assert 0 < len(text) <= 6_000
    assert read_event_id(text, logs) == cursor
    for wrong, here in ((text, logs[1:]), (text, [*logs, logs[0]]), (text[:-8], logs), ("é", logs)):
        with pytest.raises(Invalid, match="no id of an event"):
            read_event_id(wrong, here)


def test_an_event_without_a_cursor_has_no_id() -> None:
    """Nor has one of more logs than any client would send back."""
    assert event_id(b"") == ""
    assert event_id(cbor.encode([[os.urandom(48), 1] for _ in range(2_000)])) == ""
