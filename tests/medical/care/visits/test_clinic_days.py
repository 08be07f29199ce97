"""Days begin at the village's midnight, wherever the village is."""

from __future__ import annotations

import time
from collections.abc import Iterator
from typing import Any

import pytest

from p2pmed.errors import Invalid
from p2pmed.functions.typed_lookups import day_text, parse_clinic_time
from p2pmed.medical.care.visits.argument_types import _later
from p2pmed.node.operations import Arguments, operations

HOUR_MS = 3_600_000


@pytest.fixture(params=["UTC0", "AAA-14", "BBB+10", "CCC-5:45"])
def hours_ahead(request: Any, monkeypatch: pytest.MonkeyPatch) -> Iterator[float]:
    """A zone from one end of the world to the other; east of Greenwich the signs are turned."""
    monkeypatch.setenv("TZ", request.param)
    time.tzset()
    yield {"UTC0": 0, "AAA-14": 14, "BBB+10": -10, "CCC-5:45": 5.75}[request.param]
    monkeypatch.undo()
    time.tzset()


async def test_a_day_is_the_village_s(opened_at: Any, hours_ahead: float) -> None:
    """Its beginning, its end, and which one it is now; a child born today can be registered."""
    clinic = await opened_at("clinic")
    days = clinic.desk.days
    shift_ms = round(hours_ahead * HOUR_MS)
    now_ms = clinic.inner.world.clock.wall_ms()
    today = days.this_day()
    assert today in {
        (now_ms + shift_ms) // (24 * HOUR_MS),
        (now_ms + shift_ms + 60_000) // (24 * HOUR_MS),
    }
    assert days.begins_ms(today) == today * 24 * HOUR_MS - shift_ms
    assert days.begun(days.begins_ms(today)) == days.begun(today * 24 * HOUR_MS) == today
    began = days.begins_ms(today)
    for text in ("08:30", f"{day_text(today)} 08:30", f"{day_text(today)}T8:30"):
        assert parse_clinic_time(days, text, "at") == began + 8.5 * HOUR_MS
    with pytest.raises(Invalid, match="not a date"):
        parse_clinic_time(days, "24:00", "at")
    with pytest.raises(Invalid, match="not a date"):
        _later(clinic.desk, "9999-12-31")
    ends = parse_clinic_time(days, day_text(today), "until", end_of_day=True)
    assert ends == days.begins_ms(today + 1) - 1
    values = {"family": "Li", "birth_date": day_text(today)}
    answer = await operations()["patient.register"](clinic, Arguments(values), lambda _: None)
    assert answer["birth_date"] == day_text(today)
