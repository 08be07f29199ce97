"""Card and PIN at another clinic: "treat me here today"."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator
from types import SimpleNamespace
from typing import Any

import pytest

from p2pmed.aio.clock import SystemClock
from p2pmed.errors import Denied
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.record.consent import patient_grants
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.testing.homes import PASSPHRASE, local_network, until
from tests.web.pages.test_two_places import signed_in

PIN = "582947"
SECRETS = ("HIV infection", "Efavirenz", "hears voices", "Schizophrenia")


async def enrolled(node: Any, name: str) -> Any:
    who = Demographics(
        patient=node.patients.new_pseudonym(), names=(PatientName(text=name),), birth_date="1980"
    )
    return await node.cards.enrol(who, pin=PIN)


@pytest.fixture
async def guest() -> AsyncIterator[Any]:
    """A patient of Mu who has scanned her card at Tam."""
    async with local_network() as network:
        mu, tam = [
            await network.open(network.home("clinic", name=name, place=f"shan/{name.lower()}"))
            for name in ("Mu", "Tam")
        ]
        await network.in_sight()
        made = await enrolled(mu, "Wang Mei")
        await mu.visits.record(made.patient, diagnoses=("Hypertension",))
        await mu.visits.record(made.patient, diagnoses=SECRETS[:1], takes=("Efavirenz 600 mg",))
        last = await mu.visits.record(made.patient, diagnoses=SECRETS[3:], note=SECRETS[2])
        await until(lambda: tam.find(last.receipt.id), "the record")
        async with signed_in(tam) as pages:
            _, _, form = await pages.post("/find", who=made.card.text)
            path = re.findall(r'action="(/p/[^/]+)/treat"', form)[0]
            assert 'type="hidden" name="card"' in form  # no second scan
            card = {"card": made.card.text, "pin": PIN}
            yield SimpleNamespace(
                mu=mu,
                tam=tam,
                patient=made.patient,
                pages=pages,
                path=path,
                card=card,
                number=made.card.number,
            )


@pytest.fixture
def later(monkeypatch: Any) -> Any:
    """Lets a day pass, which cannot be waited for."""
    wall_ms = SystemClock.wall_ms
    return lambda: monkeypatch.setattr(SystemClock, "wall_ms", lambda self: wall_ms(self) + DAY_MS)


def shown(page: str) -> list[str]:
    return [each for each in ("Wang Mei", "Hypertension", *SECRETS) if each in page]


async def test_the_ordinary_record_opens_for_a_day(guest: Any) -> None:
    """The visit is recorded at once, and both clinics have it."""
    pages, path = guest.pages, guest.path
    assert f'action="{path}/treat"' in await pages.get(f"{path}/visit")
    _, where, page = await pages.post(f"{path}/treat", **guest.card)
    assert (where, shown(page)) == (path, ["Wang Mei", "Hypertension"])
    assert RESTRICTED_CATEGORIES.isdisjoint(
        key.category for key in guest.tam.opener.ring(guest.patient)
    )
    _, where, _ = await pages.post(f"{path}/visit", diagnosis="Malaria", temperature="37.9")
    assert where == "/today"
    last = (await guest.tam.timelines.of(guest.patient))[-1].id
    await until(lambda: guest.mu.find(last), "the visit")
    assert "Malaria" in (await guest.mu.visits.before(guest.patient)).problems
    (given,) = (each for each in guest.mu.consent.readers(guest.patient) if each.until_ms)
    assert given.proven


async def test_after_the_day_only_its_own_ordinary_entries_stay(guest: Any, later: Any) -> None:
    """They are counted in its report; what the patient's clinic wrote, or writes, is closed."""
    tam, patient, pages, path = guest.tam, guest.patient, guest.pages, guest.path
    await pages.post(f"{path}/treat", **guest.card, **{"part hiv_sti": "on"})
    month = clinic_today(tam).isoformat()[:7]
    empty = (await tam.reports.show(month)).rows
    await tam.visits.record(patient, diagnoses=("Malaria",), tests=("HIV test: positive",))
    counted = (await tam.reports.show(month)).rows
    later()
    last = await guest.mu.visits.record(patient, diagnoses=("Asthma",))
    await until(lambda: tam.find(last.receipt.id), "a later visit")
    await pages.post("/signin", person="keeper", words=PASSPHRASE, to="/find")
    page = await pages.get(path := await pages.find(guest.number))
    assert (shown(page), "Malaria" in page) == (["Wang Mei"], True)
    assert "HIV test" not in page
    assert "Asthma" not in page
    assert f'action="{path}/treat"' in await pages.get(f"{path}/visit")
    with pytest.raises(Denied):
        await tam.visits.record(patient, temperature="37")
    report = await tam.reports.show(month)
    assert (report.rows == counted != empty, report.not_counted.closed) == (True, 1)
    (given,) = (each for each in patient_grants(tam.state(), patient) if each.row.until)
    ended = await guest.mu.consent.revoke(patient, given.id)
    await until(lambda: tam.find(ended.id), "the revocation")
    assert "Malaria" not in await pages.get(path)


async def test_a_tick_opens_that_category_and_no_other(guest: Any) -> None:
    ticked = {"part hiv_sti": "on", **guest.card}
    _, _, page = await guest.pages.post(f"{guest.path}/treat", **ticked)
    assert shown(page) == ["Wang Mei", "Hypertension", *SECRETS[:2]]
    offered = re.findall(r'name="part (\w+)"', await guest.pages.get(f"{guest.path}/treat"))
    assert {*offered} == RESTRICTED_CATEGORIES - {
        "hiv_sti"
    }  # what is open is not said to stay closed


@pytest.mark.lengthy
async def test_a_wrong_pin_or_another_card_grants_nothing(guest: Any) -> None:
    other = await enrolled(guest.tam, "Li Na")
    for wrong in ({"pin": "1"}, {"pin": ""}, {"card": "x"}, {"card": other.card.text}):
        status, _, page = await guest.pages.post(f"{guest.path}/treat", **guest.card | wrong)
        assert (status, shown(page)) == (400, [])
        assert f'action="{guest.path}/treat"' in page
    assert guest.tam.opener.grants(guest.patient) == []
