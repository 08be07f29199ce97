"""A number is found, and a day is planned, in the form in which a program has it."""

from datetime import date, timedelta

import pytest
from served_pages import pages_of

from p2pmed.medical.patient.search import index_writer, service
from p2pmed.testing import local_network
from p2pmed.testing.homes import PASSPHRASE


async def test_a_number_is_found_as_it_was_registered_and_among_the_words():
    async with local_network("clinic") as network:
        [node] = network.nodes
        number = "urn:example:tb|TB-4471"
        patient, _ = await node.patients.register(
            family="Rai", identifiers=[number, "880912"], phones=["9841234567"]
        )
        await node.patients.register(family="Gurung", identifiers=["urn:example:tb|TB-5120"])
        asked = [{"words": e} for e in (number, "TB-4471", "880912", "9841234567", "Rai")]
        for each in (*asked, {"identifier": number}):
            found = await node.search.find_people(**each)
            assert [one.patient for one in found.patients] == [patient], each


async def test_the_page_and_a_program_read_one_box_alike():
    """A birth date is only listed: many share one."""
    async with local_network("clinic") as network:
        [node] = network.nodes
        patient, _ = await node.patients.register(
            family="Rai", birth_date="1949-12-31", identifiers=["MU703887"], phones=["9841234567"]
        )
        await node.patients.register(family="Gurung 2", birth_date="1980-02-03")
        async with pages_of(node, PASSPHRASE) as site:
            for text, opens in (("MU703887", True), ("9841234567", True), ("1949-12-31", False)):
                found = await node.search.find_people(text)
                assert [each.patient for each in found.patients] == [patient]
                _, path, page = await site.post("/find", who=text)
                assert (path != "/find", "Rai" in page, "Gurung" in page) == (opens, True, False)
                assert "only similar" not in page
            assert "Gurung" in (await site.post("/find", who="Gurung 2"))[2]
            assert "No patient has" in (await site.post("/find", who="19491231"))[2]


async def test_a_visit_is_planned_by_the_texts_of_its_hint():
    async with local_network("clinic") as network:
        [node] = network.nodes
        patient, _ = await node.patients.register(family="Rai")
        today = date(1970, 1, 1) + timedelta(node.desk.days.this_day())
        for text, days in ((str(today + timedelta(90)), 90), ("4w", 28)):
            await node.visits.plan(patient, text)
            assert (await node.visits.before(patient)).planned == str(today + timedelta(days))


async def clinic_with_new_patients(node, count):
    """Nobody has searched since they were registered; three have each telephone."""
    await node.search.find_people(name="Rai")
    for number in range(count):
        phones = [f"98412{number % (count // 3):05}"]
        await node.patients.register(family="Rai", phones=phones, another_person=True)


@pytest.fixture
def few_at_a_search(monkeypatch):
    for module in (service, index_writer):
        monkeypatch.setattr(module, "INDEX_BY_THE_WAY", 4)


@pytest.mark.usefixtures("few_at_a_search")
async def test_a_number_finds_all_who_were_registered_since_the_last_search():
    async with local_network("clinic") as network:
        [node] = network.nodes
        await clinic_with_new_patients(node, 30)
        found = [await node.search.find_people(phone=f"98412{each:05}") for each in range(10)]
        assert [(len(each.patients), each.unread) for each in found] == [(3, 0)] * 10


@pytest.mark.usefixtures("few_at_a_search")
async def test_a_search_says_how_many_it_has_not_reached_and_the_next_goes_on(monkeypatch):
    monkeypatch.setattr(service, "WAITING_MAX", 8)
    async with local_network("clinic") as network:
        [node] = network.nodes
        await clinic_with_new_patients(node, 30)
        found = [await node.search.find_people(phone="9841200001") for _ in range(3)]
        assert [each.unread for each in found] == [18, 6, 0]
        assert len(found[-1].patients) == 3


async def test_nobody_is_the_answer_only_when_nobody_waits_for_the_index(monkeypatch):
    """The registrations at which a search looks first may all be closed here."""
    monkeypatch.setattr(index_writer, "LOOKED_AT_ONCE", 1)
    async with local_network("clinic") as network:
        [node] = network.nodes
        await clinic_with_new_patients(node, 30)
        found = [await node.search.find_people(phone=f"98412{each:05}") for each in range(10)]
        assert all(each.patients for each in found)


async def test_a_look_up_for_another_operation_indexes_nobody():
    """Tokens would name patients beside what that operation writes."""
    async with local_network("clinic") as network:
        [node] = network.nodes
        await clinic_with_new_patients(node, 3)
        await node.search._patients(name="Rai", beginnings=False, indexing=False)
        assert (await node.search.index_all()).indexed == 3
