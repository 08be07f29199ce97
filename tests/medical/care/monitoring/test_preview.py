"""A preview makes few Observations, and finds what a load finds."""

from __future__ import annotations

import random
import time
from functools import partial
from types import SimpleNamespace

import pytest

from p2pmed.errors import Invalid
from p2pmed.functions.typed_lookups import parse_clinic_time
from p2pmed.medical.care.monitoring import service
from p2pmed.medical.care.monitoring.alarm_rules import History
from p2pmed.medical.care.monitoring.device_files import read_device_file
from p2pmed.medical.care.monitoring.facts import Born, Weighed
from p2pmed.medical.care.monitoring.lines import Line, Preview, WholeDay
from p2pmed.medical.care.monitoring.resources import Origin
from p2pmed.values import replace

DAY_MS = 86_400_000
TYPED = (
    *({"sugar": each} for each in ("5.4", "110 mg/dL", "Hi", "what")),
    {"upper": "150/95", "pulse": "130"},
    {"upper": "150"},
    *({"weight": each} for each in ("9", "30")),
)
SPANS = {
    "pulse": (20, 220),
    "lower": (40, 120),
    "upper": (80, 200),
    "sugar": (0, 36),
    "weight": (3, 20),
    "temperature": (33, 43),
}


def _numbers(dice):
    names = dice.sample(sorted(SPANS), dice.randint(1, len(SPANS)))
    return {e: f"{dice.uniform(*SPANS[e]):.{dice.choice((0, 0, 1, 4))}f}" for e in names}


@pytest.mark.parametrize("jin", [False, True])
async def test_each_line_has_the_readings_that_a_load_gives_it(opened_at, monkeypatch, jin):
    """Also before a birth, as a child grows, and with times that cannot be."""
    node, dice = await opened_at("clinic"), random.Random(1)
    monkeypatch.setattr(service, "country_of", lambda _: SimpleNamespace(weighs_in_jin=jin))
    now, today = node.desk.now_ms(), node.desk.days.this_day()
    born = node.monitoring._time(now - 400 * DAY_MS)[:10]
    history = History([Born(birth_date=born, gender="male", died=False), Weighed(today - 2, 9)])
    read = partial(node.monitoring._observations, bytes(16), history=history, origin=Origin())
    preview, made = Preview(read, history, now, jin=jin), 0
    for _ in range(400):
        at = now - dice.choice((-9, 2, 2, 2, 380, 420, 5_000)) * DAY_MS - dice.randrange(DAY_MS)
        at = WholeDay(node.desk.days.begins_ms(today - 2)) if dice.random() < 0.05 else at
        typed = dice.choice(TYPED) if dice.random() < 0.5 else _numbers(dice)
        line = Line(typed, at, dice.choice(("", "", "fasting", "my wife's")))
        short, long = preview.read(line), list(read(line))
        made += any(raw for raw, _ in short)
        # One that is misdated has the moment of its reading.
        one, other = ([replace(e, at=e.at * (not e.misdated)) for _, e in s] for s in (short, long))
        assert one == other
    assert made < 300


async def test_a_long_file_makes_one_observation_of_each_measure(opened_at):
    """Also where no line repeats another, and where equal numbers are in doubt."""
    node = await opened_at("clinic")
    history, now, made = History(()), node.desk.now_ms(), []

    def read(line):
        made.append(line.typed)
        return node.monitoring._observations(bytes(16), line, history, Origin())

    preview = Preview(read, history, now, jin=False)
    for more in range(30):
        typed = {"pulse": f"{60 + more}", "upper": f"{120 + more}", "lower": "80", "sugar": "?"}
        found = preview.read(Line(typed, now - DAY_MS - more * 60_000))
        assert found[0][1].text == f"{120 + more}/80 mmHg"
    assert made == [{"upper": "120", "lower": "80"}, {"pulse": "60"}, {"sugar": "?"}]


@pytest.fixture
def new_york(monkeypatch):
    if not hasattr(time, "tzset"):
        pytest.skip("the time zone cannot be set here")
    with monkeypatch.context() as patch:
        patch.setenv("TZ", "EST5EDT,M3.2.0,M11.1.0")
        time.tzset()
        yield
    time.tzset()


@pytest.mark.usefixtures("new_york")
async def test_a_line_has_the_moment_of_its_time_typed_by_hand(opened_at):
    """Also on days on which the clocks are changed, and on the last day that can be written."""
    node, known = await opened_at("clinic"), {}
    days = ("2021-03-13", "2021-03-14", "2021-11-07", "9999-12-31")
    times = [f"{day} {clock}" for day in days for clock in ("00:30", "02:30", "08:05:09")]
    lines, _ = read_device_file("Time,Pulse\n" + "".join(f"{each},70\n" for each in times))
    found = [node.monitoring._when(each, known) for each in lines]
    assert found == [parse_clinic_time(node.desk.days, each, "at") for each in times]


def test_lines_with_an_equal_value_keep_what_else_they_say():
    head, day = "Time,Glucose,Unit,Note,Timezone\n", "2021-03-13 08:00"
    rest = ("mmol/L,,", "mg/dL,,", "mmol/L,fasting,", "mmol/L,,+08:00")
    lines, _ = read_device_file(head + "".join(f"{day},30,{each}\n" for each in rest))
    assert [(e.typed["sugar"], e.note, e.stamp.zone_s) for e in lines] == [
        ("30 mmol/L", "", None),
        ("30 mg/dL", "", None),
        ("30 mmol/L", "fasting", None),
        ("30 mmol/L", "", 8 * 3_600),
    ]


def test_a_split_number_is_noticed_after_a_whole_one_that_begins_alike():
    text = "Time,Glucose (mmol/L),Device\n2021-03-13 08:00,3,A\n2021-03-13 09:00,3,9,\n"
    with pytest.raises(Invalid, match=r"line 3: .*comma may have split"):
        read_device_file(text)
