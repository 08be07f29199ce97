"""A clinic's records after its only laptop is lost, and at its second computer."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from raw_copy import PASSPHRASE

from p2pmed.errors import ConfigError, Denied
from p2pmed.medical.record.keys.keyring import EVERY_CATEGORY
from p2pmed.medical.record.typed.resources import Demographics, Encounter, PatientName
from p2pmed.node.home.recovery_words import (
    encode_recovery_words,
    read_words,
    show_recovery_words,
    take_over,
)
from p2pmed.node.home.setup import init_home, self_enrol
from p2pmed.node.node import open_node
from p2pmed.node.operations import Arguments, operations

HIV_TEST = json.dumps(
    {
        "resourceType": "Observation",
        "status": "final",
        "code": {"text": "HIV test"},
        "meta": {"security": [{"code": "HIV"}]},
    }
).encode()


async def register(node: Any, name: str = "Mei") -> bytes:
    patient: bytes = node.patients.new_pseudonym()
    await node.patients.register(Demographics(patient=patient, names=(PatientName(family=name),)))
    await node.submit(visit(patient))
    return patient


def visit(patient: bytes) -> Encounter:
    return Encounter(patient=patient, period_start="2026-05-01T08:00:00Z")


async def read(node: Any, patient: bytes) -> list[str]:
    items = await node.patients.timeline(patient)
    return [item.kind if item.resource else "closed" for item in items]


async def ask(node: Any, operation: str, **values: Any) -> dict[str, Any]:
    return await operations()[operation](node, Arguments(values), lambda progress: None)


async def test_a_new_laptop_reads_what_the_lost_one_wrote(
    opened_at: Any, meet: Any, care_authority: Path, tmp_path: Path
) -> None:
    """One laptop, no card, no backup: its peer holds sealed records, and a paper opens them. The
    new laptop reads all categories, writes, and lets others read; the peer still reads nothing.
    """
    lost, peer = await opened_at("lost"), await opened_at("peer", place="shan/li")
    words = show_recovery_words(tmp_path / "lost", PASSPHRASE)
    patient = await register(lost)
    await lost.patients.add(HIV_TEST, patient=patient)
    await meet(lost, peer)
    home = tmp_path / "new"
    init_home(
        home, name="new", roles=["clinic"], place="shan/mu", passphrase=PASSPHRASE, cheap=True
    )
    self_enrol(care_authority, PASSPHRASE, home, PASSPHRASE)
    async with open_node(home, passphrase=PASSPHRASE, network=False) as new:
        await meet(new, peer)
        assert await read(new, patient) == ["closed", "closed", "closed"]
    assert take_over(home, words.lower().replace("-", " "), PASSPHRASE) == lost.keys.box_public
    async with open_node(home, passphrase=PASSPHRASE, network=False) as new:
        assert await read(new, patient) == ["Patient", "Encounter", "Observation"]
        assert await new.consent.own_place.run() == 1
        await new.submit(visit(patient))
        assert await new.consent.own_place.run() == 0
        await meet(new, peer)
        assert len(await read(new, patient)) == 4
        assert await read(peer, patient) == ["closed"] * 4
        granted = await new.consent.grant(patient, peer.keys.box_public, categories=EVERY_CATEGORY)
        await meet(new, peer)
        assert await read(peer, patient) == ["Patient", "Encounter", "Observation", "Encounter"]
        await new.consent.revoke(patient, granted.id)
        await new.submit(visit(patient))
        await meet(new, peer)
        assert await read(peer, patient) == ["closed"] * 5


async def test_a_second_computer_reads_who_was_registered_before_it_came(
    opened_at: Any, meet: Any
) -> None:
    """The place's first key comes late: earlier patients are granted to it with everything that a
    registration gives a facility, and nothing that it does not.
    """
    first = await opened_at("first")
    patient = await register(first)
    await first.patients.add(HIV_TEST, patient=patient)
    second, other = await opened_at("second"), await opened_at("other", place="shan/li")
    theirs = await register(other, "Wang")
    await meet(first, second, other)
    assert first.consent.facility.due() == []
    told = await ask(first, "patient.facility")
    assert (told["patients"], told["verdict"]) == (1, "applied")
    assert first.consent.facility.due() == []
    await meet(first, second, other)
    assert await read(second, patient) == ["Patient", "Encounter", "Observation"]
    assert await read(second, theirs) == ["closed", "closed"]
    assert await read(other, patient) == ["closed"] * 3
    await second.submit(visit(patient))
    await meet(first, second)
    assert len(await read(first, patient)) == 4


async def test_a_facility_that_lost_its_leave_gets_none_by_itself(
    opened_at: Any, meet: Any
) -> None:
    """The patient took it back: no upkeep gives it again."""
    first, second = await opened_at("first"), await opened_at("second")
    await meet(first, second)
    patient = await register(first)
    await ask(first, "patient.facility")
    shared = first.consent.own_key()
    (grant,) = [each for each in first.consent.readers(patient) if each.key == shared]
    await first.consent.revoke(patient, grant.grant)
    await ask(first, "patient.facility")
    await first.submit(visit(patient))
    await meet(first, second)
    with pytest.raises(Denied):
        second.patients._ring(patient)


async def test_a_key_that_another_device_made_is_given_nothing_by_itself(
    opened_at: Any, meet: Any
) -> None:
    """Whoever has a credential for the place could make one: the staff at the desk say yes."""
    desk, late = await opened_at("desk"), await opened_at("late")
    patient = await register(desk)
    await meet(desk, late)
    await late.consent.facility.publish([desk.key, late.key])
    await meet(desk, late)
    assert await desk.consent.own_place.run() == 0
    await meet(desk, late)
    assert await read(late, patient) == ["closed", "closed"]
    told = await ask(desk, "patient.facility")
    assert {each["name"] for each in told["devices"]} == {"desk", "late"}
    await meet(desk, late)
    assert await read(late, patient) == ["Patient", "Encounter"]


async def test_a_device_whose_words_nobody_wrote_down_says_so(
    opened_at: Any, tmp_path: Path
) -> None:
    """When a patient is registered, and in its status; until the words are told."""
    node = await opened_at("clinic")
    name = {"family": "Li", "given": ["Na"]}
    assert not (await ask(node, "patient.register", **name))["recoverable"]
    assert not node.status()["recoverable"]
    show_recovery_words(tmp_path / "clinic", PASSPHRASE)
    assert (await ask(node, "patient.register", **name))["recoverable"]
    assert node.status()["recoverable"]


@given(st.binary(min_size=32, max_size=32))
def test_words_are_read_as_people_type_them(secret: bytes) -> None:
    """Small letters, no hyphens, a full stop, letters for the digits that they look like."""
    words = encode_recovery_words(secret)
    assert read_words(words) == secret
    assert read_words(words.lower().replace("-", " ") + ".") == secret
    assert read_words(words.replace("0", "O").replace("1", "l").replace("-", "\n")) == secret


@pytest.mark.parametrize(
    "wrong", ["", "QK4T-77XA", encode_recovery_words(bytes(32))[:-1] + "Z", "é" * 56]
)
def test_a_slip_of_the_pen_is_told(wrong: str) -> None:
    """No other device's words come of it."""
    with pytest.raises(ConfigError, match="not valid recovery words"):
        read_words(wrong)
