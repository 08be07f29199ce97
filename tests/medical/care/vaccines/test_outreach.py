"""An outreach day: three teams without any network, merged in the evening."""

from __future__ import annotations

from datetime import timedelta
from typing import Any

import pytest

from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.care.vaccines.answers import TeamLine
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.supply.stockbook import MovementReason

TEAMS = {
    # penta and measles-rubella: vials out; doses given; vials broken
    "A": {"penta": (8, 62, 0), "mr": (6, 41, 0)},
    "B": {"penta": (8, 55, 0), "mr": (6, 48, 0)},
    "C": {"penta": (8, 57, 1), "mr": (6, 37, 0)},
}


async def child(clinic: Any, number: int) -> bytes:
    who = Demographics(
        patient=clinic.patients.new_pseudonym(),
        names=(PatientName(family="Wang", given=(f"Mei{number}",)),),
        birth_date=(clinic_today(clinic) - timedelta(days=300)).isoformat(),
    )
    patient, _ = await clinic.patients.register(who)
    return patient


def told(line: TeamLine) -> tuple[int, ...]:
    """Out, opened, back, broken; given, wasted, left open."""
    vials = (line.out, line.opened, line.back, line.broken)
    return (*vials, line.given, line.wasted, line.left)


@pytest.mark.slow
async def test_300_vaccinations_by_three_teams(opened_at: Any, meet: Any) -> None:
    """Doses, stock and wastage add up, and the child who got a vaccine from two teams is named."""
    office = await opened_at("office", "county", "shan")
    clinic = await opened_at("clinic")
    teams = {name: await opened_at(f"team-{name}") for name in TEAMS}
    every = [clinic, *teams.values()]
    await office.vaccines.publish(since=0)
    await meet(office, *every)
    await clinic.consent.facility.publish([each.key for each in every])
    for code, name in (("penta", "Pentavalent"), ("mr", "Measles-rubella")):
        await clinic.stock.item(code, name, unit="dose", packs=("vial=10",))
        await clinic.stock.receive(code, "30 vials", lot=f"{code}1", expiry="2099-01-31")
        for team, out in TEAMS.items():
            await clinic.stock.move(code, f"{out[code][0]} vials", f"team {team}")
    children = [await child(clinic, number) for number in range(173)]
    await meet(*every)

    first = 0
    for team, node in teams.items():
        mine = children[first : first + TEAMS[team]["penta"][1]]
        if team == "B":
            mine = [children[0], *mine[:-1]]  # team A had seen this child in the morning
        first += TEAMS[team]["penta"][1] - (team == "B")
        for code, (_, given, broken) in TEAMS[team].items():
            seen = mine[1:] if (team, code) == ("B", "mr") else mine
            for number, patient in enumerate(seen[:given]):
                if number % 10 == 0:
                    await node.vaccines.open_vial(code, team=team)
                await node.vaccines.give(patient, code)
            if broken:
                await node.stock.move(
                    code, "1 vial", "waste", source=f"team {team}", reason=MovementReason.BROKEN
                )
        evening = await node.vaccines.evening(team=team)
        assert len(evening.sealed) == 2
    await meet(*every)
    day = await clinic.vaccines.day()
    lines = {(each.team, each.name): told(each) for each in day.teams}
    assert lines == {
        ("A", "Pentavalent"): (8, 7, 1, 0, 62, 0, 8),
        ("B", "Pentavalent"): (8, 6, 2, 0, 55, 0, 5),
        ("C", "Pentavalent"): (8, 6, 1, 1, 57, 0, 3),
        ("A", "Measles-rubella"): (6, 5, 1, 0, 41, 9, 0),
        ("B", "Measles-rubella"): (6, 5, 1, 0, 48, 2, 0),
        ("C", "Measles-rubella"): (6, 4, 2, 0, 37, 3, 0),
    }
    sums = {each.name: each for each in day.sums}
    assert told(sums["Pentavalent"]) == (24, 19, 4, 1, 174, 0, 16)
    assert told(sums["Measles-rubella"]) == (18, 14, 4, 0, 126, 14, 0)
    assert sums["Measles-rubella"].wastage == 10
    assert all(each.missing == 0 for each in day.teams)
    [twice] = day.twice
    assert (twice.patient, twice.vaccine) == (children[0], "Pentavalent")
    assert [each.split(",")[0] for each in twice.givers] == ["team-A", "team-B"]
    assert day.protected == {"Pentavalent": 173, "Measles-rubella": 126}
