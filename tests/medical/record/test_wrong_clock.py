"""A clock that is two years ahead: what it dated does not count, and its node says so."""

from __future__ import annotations

import time
from datetime import date, timedelta
from typing import Any

import pytest

from p2pmed.errors import ConfigError, Invalid
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.clinic_days import doubts_of_today
from p2pmed.functions.columns import death
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.care.vaccines.doubts import CheckFirst
from p2pmed.medical.care.vaccines.engine import Verdict
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.pages.dose_wording import reworded
from p2pmed.medical.patient.chart import age_of, spoken_age
from p2pmed.medical.patient.registration.typed_person import correction
from p2pmed.medical.record.timeline import TimelineMark
from tests.node.test_kits import ask

AHEAD_MS = 730 * DAY_MS


async def born(clinic: Any) -> bytes:
    await clinic.vaccines.publish(since=0)
    who = Demographics(
        patient=clinic.patients.new_pseudonym(),
        names=(PatientName(family="Li", given=("Bao",)),),
        birth_date=(clinic_today(clinic) - timedelta(days=120)).isoformat(),
        gender="male",
    )
    patient: bytes = (await clinic.patients.register(who))[0]
    return patient


async def test_a_day_that_has_not_come_is_marked_and_does_not_count(
    opened_at: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """No last weight and no valid dose, until the day is put right; later records have no mark."""
    clinic = await opened_at("clinic", "county")
    child, clock = await born(clinic), type(clinic.desk.clock)
    await clinic.vaccines.give(child, "penta", lot="P1")
    with monkeypatch.context() as wrong:
        later = clinic.desk.now_ms() + AHEAD_MS
        wrong.setattr(clock, "wall_ms", lambda _: later)
        await clinic.clock.confirm(clinic.desk.days.this_day())
        second = await clinic.vaccines.give(child, "penta", lot="P2", because="asked")
        await clinic.visits.record(child, weight="6.0", sure=True)
    await clinic.visits.record(child, weight="6.4", sure=True)
    assert [each.text for each in (await clinic.visits.before(child)).measured] == ["6.4 kg"]
    marked = [i.kind for i in await clinic.timelines.of(child) if TimelineMark.AHEAD in i.marks]
    assert (marked.count("Immunization"), marked.count("Observation")) == (1, 1)

    async def penta() -> tuple[int, set[Verdict]]:
        (line,) = [x for x in (await clinic.vaccines.show(child)).lines if x.vaccine == "penta"]
        return line.dose, {each.verdict for each in line.doses}

    assert await penta() == (2, {Verdict.VALID, Verdict.AHEAD})
    with pytest.raises(CheckFirst, match="ask when it was given"):
        await clinic.vaccines.give(child, "penta", lot="P3")
    await clinic.vaccines.correct(second.receipt.id, on=clinic.desk.days.this_day() - 30)
    assert await penta() == (3, {Verdict.VALID})


@pytest.mark.parametrize(
    ("apart", "doubted"),
    [([-730], False), ([-730, -730], True), ([-730, -730, 0, 0], False), ([-730, 9], False)],
)
async def test_most_neighbours_stop_a_visit_and_a_dose_until_the_day_is_typed(
    opened_at: Any, apart: list[int], doubted: bool
) -> None:
    """One neighbour, half of them, or two who differ from each other prove nothing."""
    clinic = await opened_at("clinic", "county")
    child, gossip_driver, clock = (
        await born(clinic),
        clinic.inner.replica.gossip_driver,
        clinic.desk.clock,
    )
    for number, days in enumerate(apart):
        peer = bytes([number]) * 32
        gossip_driver._walls[peer] = clock.wall_ms() + days * DAY_MS - clock.now()
        gossip_driver._apart |= {peer} if days else set()
    if doubted:
        with pytest.raises(Invalid, match="its neighbours say"):
            await clinic.visits.record(child, pulse="120")
        with pytest.raises(CheckFirst, match="its neighbours say"):
            await clinic.vaccines.give(child, "penta", lot="P1")
    typed = clinic.desk.now_ms() if doubted else None
    await clinic.visits.record(child, pulse="120", at=typed)
    await clinic.vaccines.give(child, "penta", lot="P1", because="the day is right" * doubted)


def set_clock(monkeypatch: pytest.MonkeyPatch, node: Any, days: int) -> None:
    monkeypatch.setattr(
        type(node.desk.clock), "wall_ms", lambda _: time.time_ns() // 1_000_000 + days * DAY_MS
    )


async def test_a_lone_clock_that_leaps_does_not_move_the_ledger(
    opened_at: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Care asks for the date, and once the clock is right again nothing is left of the leap."""
    clinic = await opened_at("clinic", "county")
    await clinic.found_mesh()
    child, day = await born(clinic), clinic_today(clinic)
    await (await clinic.mesh.ballot()).final(timeout=30)
    set_clock(monkeypatch, clinic, 730)
    with pytest.raises(Invalid, match="was last in use on"):
        await clinic.visits.record(child, pulse="120")
    with pytest.raises(ConfigError, match="says that today is"):
        await clinic.clock.confirm((day - DAY_ZERO).days)
    assert (await (await clinic.mesh.ballot()).final(timeout=30)).verdict.applied
    set_clock(monkeypatch, clinic, 0)
    assert clinic_today(clinic) - day <= timedelta(days=1)
    assert clinic.clock.show().unconfirmed_since is None
    written = (await clinic.mesh.ballot()).entry.envelope
    assert (written.hlc >> 16) - written.wall < DAY_MS


@pytest.mark.parametrize("engine", ["bft", "raft"])
async def test_a_ledger_that_was_pushed_ahead_comes_back_by_one_command(
    opened_at: Any, monkeypatch: pytest.MonkeyPatch, engine: str
) -> None:
    """Somebody confirmed a wrong date, so late that the device's credential had expired."""
    clinic = await opened_at("clinic", "county")
    await clinic.found_mesh(engine=engine)
    await (await clinic.mesh.ballot()).final(timeout=30)
    set_clock(monkeypatch, clinic, 20 * 365)
    await clinic.clock.confirm(clinic.desk.days.this_day())
    assert (await (await clinic.mesh.ballot()).decided(timeout=30)).verdict.code == "author_expired"
    set_clock(monkeypatch, clinic, 0)
    shown = clinic.clock.show()
    assert shown.ledger_ahead is not None
    back = await clinic.clock.confirm((date.fromisoformat(shown.today) - DAY_ZERO).days)
    assert (back.ledger_ahead, clinic_today(clinic).isoformat()) == (None, back.today)
    assert (await (await clinic.mesh.ballot()).final(timeout=30)).verdict.applied


@pytest.mark.parametrize("says", ["was last in use on", "its records say"])
async def test_nothing_keeps_a_day_that_is_in_doubt(
    opened_at: Any, monkeypatch: pytest.MonkeyPatch, says: str
) -> None:
    """Whether the clock or the ledger is ahead: no visit, age, certificate or table takes it."""
    clinic = await opened_at("clinic", "county")
    await clinic.found_mesh()
    child = await born(clinic)
    await (await clinic.mesh.ballot()).final(timeout=30)
    set_clock(monkeypatch, clinic, 730)
    if "records" in says:
        await clinic.clock.confirm(clinic.desk.days.this_day())
        await (await clinic.mesh.ballot()).final(timeout=30)
        set_clock(monkeypatch, clinic, 0)
    [doubt] = doubts_of_today(clinic)
    assert "Type today’s date" in reworded(doubt, is_translated=False), "a page names no command"
    with pytest.raises(Invalid, match=says):
        correction({"age": "2m"}, clinic.desk.days, ahead=False, renamed=False)
    for act in (
        lambda: clinic.visits.record(child, pulse="120"),
        lambda: clinic.certificates.fit(child, "school"),
        clinic.vaccines.publish,
    ):
        with pytest.raises(Invalid, match=says):
            await act()


async def test_a_day_before_the_network_is_not_confirmed(
    opened_at: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A clock without its battery is surely wrong, so care goes on by the ledger's day."""
    clinic = await opened_at("clinic", "county")
    await clinic.found_mesh()
    child, day = await born(clinic), clinic.desk.days.this_day()
    await (await clinic.mesh.ballot()).final(timeout=30)
    set_clock(monkeypatch, clinic, -3_650)
    with pytest.raises(ConfigError, match="network was made"):
        await clinic.clock.confirm((date.fromisoformat(clinic.clock.show().today) - DAY_ZERO).days)
    await clinic.visits.record(child, pulse="120")
    assert clinic.desk.days.this_day() >= day


def test_a_birth_that_is_still_to_come_gives_no_age() -> None:
    """A wrong clock does not make a newborn of somebody; this month and tomorrow do."""
    day = date(2026, 12, 26)
    assert (age_of("2027-02", day).is_known, spoken_age("2027-02", day)) == (False, None)
    assert age_of("2026-12", day).oldest == age_of("2026-12-27", day).oldest == 0


async def test_a_death_that_is_still_to_come_is_marked(
    clinic: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """In lines and on the page, where a wrong clock let it in; today and an unknown day are not."""
    node, now = clinic.node, clinic_today(clinic.node)
    for died, family in ((now, "Wang"), (now + timedelta(days=400), "Zhao")):
        with monkeypatch.context() as wrong:
            set_clock(wrong, node, (died - now).days)
            who = Demographics(
                patient=node.patients.new_pseudonym(),
                names=(PatientName(family=family),),
                birth_date="1950",
                died=died.isoformat(),
            )
            await node.patients.register(who)
        page = await clinic.get(await clinic.find(family))
        assert ("is in the future" in page) == (died > now)
        assert ("in the future" in death({"died": who.died})) == (died > now)
    assert death({"died": "yes"}) == "has died"


async def test_a_pack_given_under_an_expired_credential_is_named_in_stock_and_recall(
    opened_at: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    clinic, gtin = await opened_at("clinic"), "09506000134352"
    await clinic.found_mesh()
    await clinic.drugs.commission(gtin, "L1", "2099-05", ("A1", "A2"))
    patient, registered = await clinic.patients.register(family="Lu", birth_date="1975-03-04")
    await registered.final(timeout=30)
    set_clock(monkeypatch, clinic, 20 * 365)
    await clinic.clock.confirm(clinic.desk.days.this_day())
    pack = {"gtin": gtin, "serial": "A1", "drug": "Zinc 20 mg", "because": "needed"}
    given = await ask(clinic, "drugs.dispense", patient=patient.hex(), **pack)
    assert given["verdict"] == "author_expired"
    await clinic.catch_up()
    assert [*(await ask(clinic, "drugs.stock"))["perhaps_given"]] == ["A1"]
    assert patient.hex() in str(await ask(clinic, "drugs.patients", gtin=gtin, lot="L1"))
    assert "had expired" in str(await ask(clinic, "drugs.verify", gtin=gtin, serial="A1"))
