"""The date of each device's news, its row in the county's ledger, and what that row costs."""

from __future__ import annotations

from pathlib import Path

import pytest

from p2pmed import MeshPolicy
from p2pmed.app.web.pages.site import templates_in
from p2pmed.functions.answers import plain
from p2pmed.functions.as_of import AbsentDevice, AsOf, NewsGap
from p2pmed.functions.calendars import Calendar
from p2pmed.functions.columns import answer_lines, as_of_lines, gap_lines
from p2pmed.gossip.messages import mark
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical import pages
from p2pmed.mesh.news import DEVICE_NEWS, NEWS, CountyNews, DeviceLastSeen, NewsRow
from p2pmed.mesh.questions import ROWS
from p2pmed.replica.county_sync.device_news import LINE_MS, RENEW_MS, LostPeriod
from p2pmed.replica.county_sync.log_ends import LOG_ENDS, REPEAT_MS, LogEnds
from p2pmed.replica.county_sync.questions import signed_answers
from p2pmed.replica.county_sync.questions.signed_answers import News, Question
from p2pmed.testing.simulation import Simulation
from p2pmed.values import Moment, replace
from tests.node.partial.simulated_county import PATIENT


def later(county, ms):
    for node in county.simulation.nodes:
        node.clock.offset_ms += ms
    county.run(8_000)


def row_of(county, node):
    return DEVICE_NEWS.get(county.office.home.chain.state, node.key)


def renewals(county):
    logs = county.office.core.logs
    return [e for log, end in logs.frontier() for e in logs.of_kinds(log, 0, end, [NEWS])]


def test_a_place_is_as_recent_as_its_oldest_device(county):
    news, laptop = county.office.core.questions.answering.news, county.add("clinic", "shan/tam")
    last = county.publish(laptop)
    county.simulation.crash(laptop)
    county.run(1_000)
    later(county, DAY_MS)
    now = county.office.clock.wall_ms()
    assert news({"shan": 0, "shan/mu": 0, "shan/tam": 0, "shan/none": 0}) == (
        News("shan", now, True),
        News("shan/mu", now - LINE_MS, True),
        News("shan/tam", last.envelope.wall, True),
    )
    assert news({"shan/tam": last.envelope.wall}) == (), "heard since its part ended"
    assert news({"shan/tam": last.envelope.wall + 1}) != ()


def test_an_idle_village_costs_a_renewal_an_hour_and_a_silent_one_nothing(county):
    assert renewals(county) == []
    later(county, RENEW_MS + 2 * LINE_MS)
    [both] = renewals(county)
    assert len(county.office.core.registry.body(both).devices) == 2
    assert row_of(county, county.tam).linked_to == county.office.key
    later(county, RENEW_MS // 2)
    assert renewals(county) == [both]

    county.simulation.crash(county.tam)
    county.until(lambda: not row_of(county, county.tam).linked_to)
    silent = row_of(county, county.tam)
    assert abs(county.office.clock.wall_ms() - LINE_MS - silent.time) < LINE_MS
    later(county, 2 * RENEW_MS)
    named = county.office.core.registry.body(renewals(county)[-1]).devices
    assert ([each.device for each in named], row_of(county, county.tam)) == (
        [county.mu.key],
        silent,
    )


@pytest.mark.parametrize("place", ["shan/tam", "shan/loi"])
def test_an_idle_laptop_behind_a_neighbour_has_a_row_until_it_is_gone(county, place):
    laptop = county.add("clinic", place)
    county.publish(laptop)
    county.keep_apart(laptop, county.office, county.mu)
    county.until(lambda: list(laptop.core.links) == [county.tam.key])
    later(county, 2 * RENEW_MS)
    now, row = county.office.clock.wall_ms(), row_of(county, laptop)
    assert now - REPEAT_MS < row.time <= now
    assert county.tam.core.device_news.absent_colleagues() == []

    county.simulation.crash(laptop)
    county.until(lambda: laptop.key not in county.tam.core.links)
    later(county, 2 * RENEW_MS)
    assert row_of(county, laptop) == row
    absent = [(row.time, f"{place}-3")] if place == "shan/tam" else []
    assert county.tam.core.device_news.absent_colleagues() == absent


@pytest.mark.parametrize("flaw", ["", "entry missing", "clock ahead", "forged", "revoked", "cut"])
def test_only_a_members_own_statement_whose_entries_are_here_is_news(county, flaw):
    office, tam, turn = county.office.core, county.tam, county.turn()
    last, identity = county.publish(tam), tam.core.identity
    county.simulation.crash(tam)
    county.run(1_000)
    if flaw == "revoked":
        county.revoke(tam)
    county.office.clock.offset_ms += DAY_MS
    before, now = office.device_news.time_of(tam.key), county.office.clock.wall_ms()
    ends = (mark(last.log_key, last.seq + 1 + (flaw == "entry missing")),)
    signed = signed_answers.sign(
        identity, LOG_ENDS, LogEnds(now + DAY_MS * (flaw == "clock ahead"), ends)
    )
    signed = {"forged": signed[:-1] + bytes([signed[-1] ^ 1]), "cut": signed[:-1]}.get(flaw, signed)
    office.questions.log_ends.take(Question(LOG_ENDS, (), 0, b"", signed), county.mu.key)
    office.questions.log_ends.note_arrived(turn)
    assert office.device_news.time_of(tam.key) == (before if flaw else now)


def test_renewals_for_200_connected_villages_take_under_240_kb_a_day(county):
    now = county.office.clock.wall_ms()
    body = CountyNews(tuple(DeviceLastSeen(bytes([each]) * 32, now, True) for each in range(200)))
    assert 200_000 < len(county.write(county.office, body).raw) * DAY_MS // RENEW_MS < 240_000


def test_a_row_never_goes_back_never_lies_ahead_and_only_a_county_writes_it(county):
    office, tam, now = county.office, county.tam, county.office.clock.wall_ms()

    def written(author, time):
        county.publish(author, CountyNews((DeviceLastSeen(tam.key, time, False),)))
        return row_of(county, tam)

    assert written(county.mu, now) is None
    assert written(office, now - 5) == written(office, now - 9) == NewsRow(now - 5)
    assert now <= written(office, now + DAY_MS).time <= office.clock.wall_ms()


@pytest.mark.parametrize("days", [1, 3])
def test_a_date_from_a_clock_that_was_ahead_is_no_news_also_once_that_day_has_come(county, days):
    tam, began = county.tam, county.office.clock.wall_ms()
    tam.clock.offset_ms += 2 * DAY_MS
    county.publish(tam)
    county.office.core.device_news.note_stated(county.turn(), tam.key, tam.clock.wall_ms())
    county.simulation.crash(tam)
    county.run(1_000)
    for _ in range(days):
        later(county, DAY_MS)
    assert abs(county.office.core.device_news.time_of(tam.key) - began) < 2 * LINE_MS


def test_a_lost_device_dates_what_it_may_have_changed_until_its_place_takes_that_up(county):
    answering, tam = county.office.core.questions.answering, county.tam
    last = county.publish(tam, subject=PATIENT).envelope.wall
    county.simulation.crash(tam)
    county.run(1_000)
    later(county, DAY_MS)
    county.revoke(tam)
    [lost] = county.office.core.device_news.lost_periods(["shan/tam"])
    assert lost == LostPeriod("shan/tam", last, lost.until)
    assert lost.until - last >= DAY_MS

    def date():
        lookup = answering.look_up(ROWS, (PATIENT, b""))
        [news] = answering.news(lookup.places, lookup.lost)
        return news.time

    successor = county.add("clinic", "shan/tam")
    successor.clock.offset_ms += DAY_MS
    county.publish(successor)
    assert date() == last
    county.publish(successor, subject=PATIENT)
    assert date() > lost.until


def test_a_device_that_is_revoked_while_it_is_connected_leaves_no_gap(county):
    later(county, DAY_MS)
    county.revoke(county.tam)
    county.run(1_000)
    assert list(county.office.core.device_news.lost_periods(["shan/tam"])) == []
    assert county.office.core.questions.answering.news({"shan/tam": 0}) == ()


def test_news_of_an_unknown_date_is_a_caution_on_pages_and_in_commands():
    """The page said nothing, and a command named a day in 1970."""
    gap = NewsGap(place="shan/mu", since=Moment(0), until=Moment(1_800_000_000_000))
    dated = AsOf(source="county", time=Moment(0), place="shan/mu", old=True, gaps=(gap,))
    dated = replace(dated, absent=(AbsentDevice(name="bag", since=Moment(0), old=True),))
    templates = templates_in("en", Calendar.GREGORIAN, (Path(pages.__file__).parent / "templates",))
    page = templates.get_template("as-of.html").module.as_of(dated)
    for text in (page, " ".join(as_of_lines(plain(dated)))):
        assert "how recent our information" in text or "reliably dated update" in text
        assert "computer bag since an unknown date" in text
        assert "1970" not in text
    report = answer_lines({"as_of": plain(dated)}, lambda e: gap_lines(e["as_of"]["gaps"]))
    assert sorted(report) == sorted(as_of_lines(plain(dated))), "a gap is printed once"


def test_a_village_that_connected_before_the_founding_is_soon_known_to_both_validators():
    sim, policy = Simulation(1), MeshPolicy(auto=True, size=16, roles=(), follow=False)
    offices = [sim.add_node(e, roles=("county",), place="county", policy=policy) for e in "ab"]
    village = sim.add_node("village", policy=MeshPolicy(follow=False))
    sim.run_for(3_000)
    sim.found(offices[0], offices)
    sim.run_for(10_000)
    rows = [DEVICE_NEWS.get(each.home.chain.state, village.key) or NewsRow() for each in offices]
    assert {row.linked_to for row in rows} < {each.key for each in offices}
