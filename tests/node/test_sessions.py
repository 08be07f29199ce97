"""Sessions: records open between ``unlock`` and ``lock``, and every way back is tried."""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
from terminal import work_as

from p2pmed.app.backup.backup_file import back_up_stopped, restore_home
from p2pmed.app.staff.reset_envelope import change_start, make_envelope, open_envelope
from p2pmed.errors import ConfigError, Conflict, Denied, DiskFull, Invalid, Locked, NotFound
from p2pmed.functions.roles import EVERY_ROLE
from p2pmed.identity.key_stretching import CHEAP
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.node import sessions as sessions_module
from p2pmed.node.home.setup import create_network, init_home, load_keys, self_enrol
from p2pmed.node.node import Node, open_node
from p2pmed.storage import staff_files
from p2pmed.storage.staff_files import PIN_TRIES_MAX, every_staff, file_of, forget_tries, next_try
from p2pmed.testing.homes import until

PASSPHRASE = "for these tests only"
WORDS = "seven other words"
PIN = "471147"

Open = Callable[..., Awaitable[Node]]


@pytest.fixture(scope="module")
def authority(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("authority") / "authority"
    create_network(folder, "Shan", PASSPHRASE, cheap=True)
    return folder


@pytest.fixture
def new_home(authority: Path, tmp_path: Path) -> Callable[..., Path]:
    def make(name: str = "clinic", place: str = "shan/mu", role: str = "clinic") -> Path:
        home = tmp_path / name
        init_home(home, name=name, roles=[role], place=place, passphrase=PASSPHRASE, cheap=True)
        self_enrol(authority, PASSPHRASE, home, PASSPHRASE)
        return home

    return make


@pytest.fixture
async def opened(new_home: Any) -> AsyncIterator[Open]:
    async with AsyncExitStack() as stack:

        async def start(home: Path | None = None, **options: Any) -> Node:
            node = await stack.enter_async_context(
                open_node(home or new_home(), passphrase=PASSPHRASE, network=False, **options)
            )
            node.sessions._cost = CHEAP
            return node

        yield start


def person(name: str) -> bytes:
    return json.dumps({"resourceType": "Patient", "name": [{"family": name}]}).encode()


def note(text: str) -> bytes:
    observation = {"resourceType": "Observation", "status": "final", "code": {"text": text}}
    return json.dumps(observation).encode()


async def carry(source: Node, target: Node) -> None:
    """All that ``source`` holds and ``target`` lacks, brought by hand."""
    await until(lambda: source.status()["own_next"] > 0, "the log is open")
    for log_key, next_seq in source.inner.replica.logs.frontier():
        have = target.inner.replica.logs.next_seq(log_key)
        raws = source.inner.replica.logs.read(log_key, have, next_seq, bytes_max=2**30)
        if raws:
            await target.import_entries(raws)
    await target.catch_up()


# --- locked and unlocked ----------------------------------------------------------------------


@pytest.mark.promise("privacy.md", "A reader's device keeps")
async def test_a_locked_node_writes_and_reads_nothing_sealed(opened: Open) -> None:
    """Registering, adding, reading, granting and searching say ``Locked``, and how to unlock."""
    node = await opened(unlock=False)
    patient, _ = b"", await work_as(node.sessions, PASSPHRASE)
    patient, receipt = await node.patients.register(person("Wang"))
    node.sessions.lock()
    device = node.keys.box_public
    for work in (
        lambda: node.patients.register(person("Li")),
        lambda: node.patients.add(note("x"), patient=patient),
        lambda: node.consent.grant(patient, device),
        lambda: node.consent.rotate(patient),
        lambda: node.timelines.of(patient),
        lambda: node.consent.facility.publish(),
        lambda: node.search._patients(name="Wang"),
        lambda: node.cards.enrol(person("Zhao"), cost=CHEAP),
    ):
        with pytest.raises(Locked, match="locked") as caught:
            await work()
        assert "unlock" in caught.value.hint
    assert node.find(receipt.id) is not None  # what is sealed stays known, and travels
    await work_as(node.sessions, PASSPHRASE)
    assert [item.kind for item in await node.timelines.of(patient)] == ["Patient"]


@pytest.mark.promise("threats.md", "a copy of every disk")
@pytest.mark.promise("privacy.md", "A reader's device keeps")
async def test_the_device_s_own_keys_open_nothing(opened: Open, new_home: Any) -> None:
    """What ``run`` opens with the home's passphrase has no box secret in it."""
    home = new_home()
    keys = load_keys(home, PASSPHRASE)
    assert keys.box_secret == b""
    node = await opened(home)
    assert node.keys.box_secret == b""
    assert node.keys.box_public == keys.box_public
    assert node.status()["session"]["staff"] == "keeper"


async def test_after_lock_what_was_held_is_worth_nothing(opened: Open) -> None:
    """A ring that a caller kept from before the lock opens nothing after it."""
    node = await opened()
    patient, _ = await node.patients.register(person("Wang"))
    ring = node.patients._ring(patient)
    node.sessions.lock()
    with pytest.raises(Locked):
        ring.current(Category.GENERAL).derive(salt=b"", info=b"")
    assert not len(node.opener._held)


async def test_a_wrong_passphrase_leaves_the_session_as_it_was(opened: Open) -> None:
    """Who mistypes while a colleague is at work takes nothing away."""
    node = await opened()
    await node.sessions._device_staff.add("Ma Aye", WORDS, roles=EVERY_ROLE)
    with pytest.raises(Locked):
        await work_as(node.sessions, "not her words", name="Ma Aye")
    with pytest.raises(NotFound, match="no such staff"):
        await work_as(node.sessions, WORDS, name="U Ba")
    with pytest.raises(ConfigError, match="which staff"):
        await work_as(node.sessions, WORDS)
    assert node.sessions._status()["staff"] == "keeper"


async def test_acts_carry_who_is_at_the_device(opened: Open) -> None:
    """Two people on one device switch; each writes under their own key, the node under none."""
    node = await opened()
    patient, first = await node.patients.register(person("Wang"))
    assert first.entry.envelope.actor == b""  # the home's passphrase names nobody
    one, two = [
        await node.sessions._device_staff.add(name, WORDS, roles=EVERY_ROLE)
        for name in ("Ma Aye", "U Ba")
    ]
    for name, key in (("Ma Aye", one), ("U Ba", two), ("Ma Aye", one)):
        await work_as(node.sessions, WORDS, name=name)
        receipt = await node.patients.add(note(name), patient=patient)
        assert receipt.entry.envelope.actor == key
        assert node.sessions._status()["person"] == key.hex()
    with node.sessions.unattended():
        receipt = await node.patients.add(note("by itself"), patient=patient)
    assert receipt.entry.envelope.actor == b""


async def test_a_vault_of_its_own_does_the_same_work(opened: Open) -> None:
    """With ``apart`` the keys are in another process; its end is the session's end."""
    node = await opened(apart=True)
    patient, _ = await node.patients.register(person("Wang"))
    await node.patients.add(note("one"), patient=patient)
    assert len(await node.timelines.of(patient)) == 2
    child = node.sessions._vault._call_vault.__self__  # type: ignore[attr-defined]
    assert child.process.poll() is None
    node.sessions.lock()
    assert child.process.returncode is not None
    with pytest.raises(Locked):
        await node.timelines.of(patient)


# --- ends by itself ---------------------------------------------------------------------------


async def test_nobody_there_locks(opened: Open) -> None:
    """Without a request for ``idle_s`` seconds the session ends; a request prolongs it."""
    node = await opened(idle_s=0.4)
    watching = asyncio.create_task(node.sessions._watch(look_s=0.02))
    for _ in range(4):
        await asyncio.sleep(0.15)
        node.sessions.touch()
    assert node.sessions.unlocked
    await asyncio.sleep(0.7)
    assert not node.sessions.unlocked
    assert "while" in node.sessions._status()["why"]
    watching.cancel()


async def test_sleep_locks(opened: Open, monkeypatch: pytest.MonkeyPatch) -> None:
    """A lid that was closed: the boot clock ran on, the other did not."""
    slept = [7.0]
    monkeypatch.setattr(sessions_module, "slept_s", lambda: slept[0])
    node = await opened()
    watching = asyncio.create_task(node.sessions._watch(look_s=0.01))
    await asyncio.sleep(0.05)
    assert node.sessions.unlocked
    slept[0] += 60
    await asyncio.sleep(0.1)
    assert not node.sessions.unlocked
    assert "asleep" in node.sessions._status()["why"]
    watching.cancel()


# --- PINs -------------------------------------------------------------------------------------


@pytest.mark.promise("threats.md", "guessed secrets")
async def test_a_pin_works_after_the_passphrase_and_not_before(opened: Open, new_home: Any) -> None:
    """On a machine that was just started a PIN opens nothing: nothing on the disk would let it."""
    home = new_home()
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        node.sessions._cost = CHEAP
        await node.sessions._device_staff.change_pin(PIN)
        node.sessions.lock()
        await work_as(node.sessions, PIN, by_pin=True)
        assert node.sessions.unlocked
    node = await opened(home, unlock=False)
    with pytest.raises(Locked, match="passphrase once"):
        await work_as(node.sessions, PIN, by_pin=True)


@pytest.mark.promise("threats.md", "guessed secrets, a reused envelope")
async def test_ten_wrong_pins_shut_it_and_the_passphrase_opens(opened: Open) -> None:
    """Tries are counted on the disk before they are made; the right passphrase starts anew."""
    node = await opened()
    await node.sessions._device_staff.change_pin(PIN)
    node.sessions.lock()
    home, file = node.sessions.folder, next(file for file, _ in every_staff(node.sessions.folder))
    for left in reversed(range(10)):
        with pytest.raises(Locked) as caught:
            await work_as(node.sessions, "999999", by_pin=True)
        assert str(left) in caught.value.hint
    with pytest.raises(Locked, match="no longer works"):
        await work_as(node.sessions, PIN, by_pin=True)
    await work_as(node.sessions, PASSPHRASE)
    node.sessions.lock()
    await work_as(node.sessions, PIN, by_pin=True)
    forget_tries(home, file.person)


@pytest.mark.promise("threats.md", "guessed secrets")
def test_a_try_is_on_the_disk_before_it_is_made(new_home: Any) -> None:
    """Pulling the plug in the middle of a try does not give it back."""
    home = new_home()
    person_key = file_of(home, "")[0].person
    assert next_try(home, person_key) == PIN_TRIES_MAX - 1
    (tries,) = (home / "staff").glob("*.tries")
    assert tries.read_bytes() == b"\x01"


# --- the ways back ----------------------------------------------------------------------------


async def test_a_forgotten_passphrase_is_made_good_by_a_colleague(
    opened: Open, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A colleague gives new keys; the old words open nothing, records open, the name is new. On a
    full disk the person stays.
    """
    node = await opened()
    patient, _ = await node.patients.register(person("Wang"))
    old = await node.sessions._device_staff.add("Ma Aye", WORDS, roles=EVERY_ROLE)
    with pytest.raises(Conflict, match="who is signed in"):
        await node.sessions._device_staff.reset("keeper", WORDS)
    with monkeypatch.context() as patch:
        patch.setattr(staff_files, "replace_file", Mock(side_effect=DiskFull("no space left")))
        with pytest.raises(DiskFull):
            await node.sessions._device_staff.reset("Ma Aye", "ten quite new words")
    assert old in {file.person for file in node.sessions._staff()}
    new = await node.sessions._device_staff.reset("Ma Aye", "ten quite new words")
    assert new != old
    with pytest.raises(Locked):
        await work_as(node.sessions, WORDS, name="Ma Aye")
    await work_as(node.sessions, "ten quite new words", name="Ma Aye")
    assert len(await node.timelines.of(patient)) == 1
    assert node.sessions._actor == new


async def test_the_envelope_opens_a_home_that_nobody_remembers(new_home: Any) -> None:
    """Words kept at the county give the only staff member a new passphrase, once; the home's own
    passphrase is the new one too, records open, and wrong words change nothing.
    """
    home = new_home()
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        patient, _ = await node.patients.register(person("Wang"))
        await make_envelope(node)
        words = await make_envelope(node)
        assert file_of(home, "")[0].name == "keeper", "who names nobody does not mean the paper"
        with pytest.raises(Conflict, match="in use"):
            open_envelope(home, words, WORDS, cost=CHEAP)
    with pytest.raises(Locked):
        open_envelope(home, words[::-1], WORDS, cost=CHEAP)
    assert (
        open_envelope(home, f" {words.lower().replace('-', ' ')}.", WORDS, cost=CHEAP) == "keeper"
    )
    with pytest.raises(Locked):
        async with open_node(home, passphrase=PASSPHRASE, network=False):
            pass
    async with open_node(home, passphrase=WORDS, network=False) as node:
        assert len(await node.timelines.of(patient)) == 1
        assert [file.name for file in node.sessions._staff()] == ["keeper"]
    with pytest.raises(ConfigError, match="no envelope"):
        open_envelope(home, words, WORDS, cost=CHEAP)


@pytest.mark.promise("threats.md", "guessed secrets, a reused envelope")
async def test_who_was_removed_is_out_and_the_last_stays(opened: Open) -> None:
    """A removed person's words open nothing; the last file cannot be taken away."""
    node = await opened()
    await node.sessions._device_staff.add("Ma Aye", WORDS, roles=EVERY_ROLE)
    node.sessions._device_staff.remove("Ma Aye")
    await make_envelope(node)  # a paper is nobody
    with pytest.raises(NotFound):
        await work_as(node.sessions, WORDS, name="Ma Aye")
    with pytest.raises(Conflict, match="last staff member"):
        node.sessions._device_staff.remove("keeper")
    with pytest.raises(Conflict, match="with that name"):
        await node.sessions._device_staff.add("keeper", WORDS, roles=EVERY_ROLE)


@pytest.mark.promise("privacy.md", "A reader's device keeps")
async def test_a_home_with_its_own_staff_starts_locked(new_home: Any) -> None:
    """Once the first person has words of their own, the home's passphrase opens no record."""
    home = new_home()
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        node.sessions._cost = CHEAP
        await node.sessions._device_staff.change_passphrase("the keeper's own words")
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        assert not node.sessions.unlocked
        await work_as(node.sessions, "the keeper's own words")


async def test_the_passphrase_that_starts_a_home_is_changed(new_home: Any) -> None:
    """By somebody who is unlocked, and for the default account too; a short one is refused."""
    home = new_home()
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        with pytest.raises(Invalid, match="must have at least"):
            await change_start(node, "short")
        await change_start(node, WORDS)
        node.sessions.lock()
        with pytest.raises(Locked):
            await change_start(node, PASSPHRASE)
    with pytest.raises(Locked):
        load_keys(home, PASSPHRASE)
    async with open_node(home, passphrase=WORDS, network=False) as node:
        assert node.sessions.unlocked
        with pytest.raises(Locked):
            await work_as(node.sessions, PASSPHRASE)


async def test_a_lost_device_key_is_replaced_and_the_facility_s_key_reads_on(
    opened: Open, new_home: Any
) -> None:
    """A new home of the same place reads old records once a colleague's device admits it."""
    first, second = [await opened(new_home(name)) for name in ("desk", "ward")]
    await carry(second, first)
    await first.consent.facility.publish()
    patient, _ = await first.patients.register(person("Wang"))
    await carry(first, second)
    assert [item.kind for item in await second.timelines.of(patient)] == ["Patient"]
    # The desk's laptop is gone. A new one is enrolled for the same place.
    late = await opened(new_home("desk-again"))
    await carry(second, late)
    with pytest.raises(Denied):
        late.patients._ring(patient)
    await carry(late, second)
    await second.consent.facility.publish([second.key, late.key])
    await carry(second, late)
    assert [item.kind for item in await late.timelines.of(patient)] == ["Patient"]


async def test_a_destroyed_home_comes_back_from_backup_and_peers(
    new_home: Any, tmp_path: Path
) -> None:
    """Backup for keys and what it had, peers for what they got later; the rest is counted."""
    home, peer_home = new_home("desk"), new_home("ward")
    async with (
        open_node(home, passphrase=PASSPHRASE, network=False) as node,
        open_node(peer_home, passphrase=PASSPHRASE, network=False) as peer,
    ):
        patient, _ = await node.patients.register(person("Wang"), readers=[peer.keys.box_public])
    back_up_stopped(home, tmp_path / "backup")
    async with (
        open_node(home, passphrase=PASSPHRASE, network=False) as node,
        open_node(peer_home, passphrase=PASSPHRASE, network=False) as peer,
    ):
        shared = await node.patients.add(note("seen by a peer"), patient=patient)
        await carry(node, peer)
        lost = await node.patients.add(note("seen by nobody"), patient=patient)
    for path in sorted(home.rglob("*"), reverse=True):
        path.unlink() if path.is_file() else path.rmdir()
    restore_home(tmp_path / "backup", tmp_path / "again")
    async with (
        open_node(tmp_path / "again", passphrase=PASSPHRASE, network=False) as node,
        open_node(peer_home, passphrase=PASSPHRASE, network=False) as peer,
    ):
        assert node.sessions.unlocked  # staff came back with the home
        await carry(peer, node)
        texts = [item.id for item in await node.timelines.of(patient)]
        assert shared.id in texts
        assert lost.id not in texts
        assert node.find(lost.id) is None


async def test_without_the_pepper_the_node_runs_and_nobody_unlocks(
    opened: Open, new_home: Any
) -> None:
    """A staff folder that was damaged stops nobody's gossip, and says what is missing."""
    home = new_home()
    (home / "staff" / "pepper").unlink()
    node = await opened(home)
    assert not node.sessions.unlocked
    with pytest.raises(NotFound, match="no pepper"):
        await work_as(node.sessions, PASSPHRASE)
    with pytest.raises(Locked):
        await node.patients.register(person("Wang"))


async def test_background_work_can_wait_for_the_end_of_the_next_click(
    opened, new_home, monkeypatch
):
    """As the views and the disk do, to write between two clicks; a redirect ends none."""
    monkeypatch.setattr("p2pmed.node.sessions.REDIRECT_S", 60)
    monkeypatch.setattr("p2pmed.node.sessions.CLICK_S", 60)
    node = await opened(new_home())
    sessions = node.sessions
    waiting = asyncio.create_task(sessions._next_click(60))
    await asyncio.sleep(0)
    with pytest.raises(LookupError), sessions._hurrying():
        raise LookupError("a redirect")
    await asyncio.sleep(0.01)
    assert node.desk.disk.is_awaited()
    with sessions._hurrying():
        await asyncio.sleep(0.01)
        assert not waiting.done()
    assert await waiting
    assert not node.desk.disk.is_awaited()
    assert not await sessions._next_click(0.001)
