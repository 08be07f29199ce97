"""Several people at one device: for whom a task works, and what ends when one of them leaves."""

from __future__ import annotations

import asyncio

import pytest
from homes import PASSPHRASE
from terminal import work_as

from p2pmed.app.staff import device_staff, endings, formatters
from p2pmed.app.staff.findings import access_findings
from p2pmed.app.staff.reset_envelope import make_envelope
from p2pmed.app.staff.security_log import SecurityEvent, SecurityLog
from p2pmed.app.staff.staff_roles import keep_roles
from p2pmed.errors import Closed, ConfigError, Conflict, Denied, Invalid, Locked, NotFound
from p2pmed.functions.roles import EVERY_ROLE, StaffRole
from p2pmed.mesh.ended_rights import ENDINGS
from p2pmed.node import sessions as module
from p2pmed.node.sessions import Sessions
from p2pmed.storage import staff_files
from p2pmed.testing import until
from tests.node.access.staffed import NEW_WORDS, PIN, WORDS, is_durable, key_of, logged


async def test_a_request_does_not_go_on_in_a_colleagues_name(node):
    sessions = node.sessions
    aye = await sessions.sign_in(WORDS, "Aye")
    with sessions._serving(aye):
        assert (sessions.name, sessions._actor) == ("Aye", key_of(node, "Aye"))
        sessions.sign_out(aye)
        for use in ("_actor", "_vault"):
            with pytest.raises(Locked, match="has signed out"):
                getattr(sessions, use)
        with sessions.unattended():
            assert sessions._actor == b""
    assert sessions.name == "keeper"


async def test_leaving_ends_ones_own_keys_and_tells_those_who_keep_something(node):
    sessions, heard = node.sessions, []
    sessions._at_sign_in.append(lambda: heard.append("in"))
    sessions._at_sign_out.append(heard.append)
    sessions._at_lock.append(lambda: heard.append("locked"))
    keeper, aye = sessions._current, await sessions.sign_in(WORDS, "Aye")
    for _ in range(2):
        sessions.sign_out(aye, "done")
    assert (heard, aye.vault.ended) == (["in", key_of(node, "Aye")], True)
    assert (logged(node, "signed_out"), sessions.signed_in()) == (["done"], ["keeper"])
    sessions.sign_out(keeper)
    assert (heard[2:], keeper.vault.ended, sessions.unlocked) == (["locked"], True, False)


async def test_the_first_persons_vault_stays_for_the_others_without_her_own_keys(node):
    sessions = node.sessions
    keeper, aye = sessions._current, await sessions.sign_in(WORDS, "Aye")
    sessions.sign_out(keeper, "gone home")
    with pytest.raises(Locked):
        keeper.vault.countersign(node.network, "test", bytes(32))
    with sessions._serving(), pytest.raises(Locked, match="gone home"):
        sessions.must_be_open()
    with sessions._serving(), sessions.unattended(), pytest.raises(Locked, match="gone home"):
        sessions._countersign("test", bytes(32))
    with sessions._serving(aye):
        assert sessions._boxes()
        assert sessions._countersign("test", bytes(32))


async def test_signing_in_twice_is_one_stay_and_one_vault(node):
    sessions, made = node.sessions, []
    make = sessions._vault_of
    sessions._vault_of = lambda: made.append(make()) or made[-1]
    assert await sessions.sign_in(WORDS, "Aye") is await sessions.sign_in(WORDS, "Aye")
    assert [vault.ended for vault in made] == [False, True]


async def test_unlocking_replaces_the_terminals_person_unless_she_uses_the_pages(node):
    sessions = node.sessions
    await work_as(sessions, WORDS, name="Aye")
    assert sessions.signed_in() == ["Aye"]
    await sessions.sign_in(WORDS, "Aye")
    await work_as(sessions, PASSPHRASE, name="keeper")
    assert (sessions.signed_in(), sessions.name) == (["Aye", "keeper"], "keeper")


async def test_a_colleague_visits_an_open_screen_only_and_leaves_after_it(node):
    sessions = node.sessions
    async with sessions._device_staff.visiting(WORDS, "Aye"):
        assert sessions.name == "Aye"
    assert sessions.signed_in() == ["keeper"]
    sessions.lock()
    with pytest.raises(Locked):
        async with sessions._device_staff.visiting(WORDS, "Aye"):
            pass


async def test_a_program_writes_for_its_person_but_never_signs_with_anothers_keys(node):
    sessions, aye = node.sessions, key_of(node, "Aye")
    with sessions._acting(aye):
        assert (sessions._actor, sessions.person, sessions.name) == (aye, aye, "Aye")
        with pytest.raises(Locked, match="has not signed in"):
            sessions._countersign("test", bytes(32))
    await work_as(sessions, WORDS, name="Aye")
    with pytest.raises(Locked, match="has not signed in"), sessions._acting(b"s" * 32):
        pass


async def test_a_closed_node_says_so(node):
    sessions = node.sessions
    sessions._closed = True
    with pytest.raises(Closed, match="closed"):
        sessions.must_be_open()
    with pytest.raises(Closed, match="closed"):
        await work_as(sessions, WORDS, name="Aye")
    sessions._closed = False


async def test_the_envelope_signs_nobody_in_and_is_nobodys_colleague(node, ask):
    sessions, words = node.sessions, await make_envelope(node)
    with pytest.raises(Locked, match="cannot be used to sign in"):
        await work_as(sessions, words, name="envelope")
    assert logged(node, "staff_added") == ["Aye"]
    assert [each.name for each in sessions._device_staff.colleagues([StaffRole.NURSE])] == ["Aye"]
    with pytest.raises(Denied, match="cannot be used to sign in"):
        node.tokens.create("lab", staff="envelope", may=("*",))
    with pytest.raises(Conflict, match="already exists"):
        await ask(node, "staff.add", name="envelope", words=WORDS, roles=["nurse", "administrator"])
    for name in ("envelope", "keeper"):
        with pytest.raises(ConfigError, match="their own named account"):
            await ask(node, "staff.role", name=name, roles=["nurse"])


async def test_roles_decide_who_may_act_and_who_may_sign_beside(node):
    sessions, aye = node.sessions, key_of(node, "Aye")
    assert (
        sessions._device_staff.may(aye, "staff.add"),
        sessions._device_staff.may(b"s" * 32, "staff.add"),
    ) == (True, False)
    keep_roles(sessions.folder, "Aye", [StaffRole.NURSE])
    assert not sessions._device_staff.may(aye, "staff.add")
    assert sessions._device_staff.colleagues([StaffRole.ADMINISTRATOR]) == []
    assert [each.name for each in sessions._device_staff.colleagues([StaffRole.NURSE])] == ["Aye"]


async def test_each_try_is_logged_and_the_database_counts_the_events(node):
    sessions = node.sessions
    with pytest.raises(Locked):
        await sessions.sign_in(NEW_WORDS, "Aye")
    with sessions._serving(await sessions.sign_in(WORDS, "Aye")):
        async with sessions._device_staff.signing(
            WORDS, "Aye"
        ):  # as before she changes her passphrase
            pass
    assert logged(node, "sign_in_failed") == logged(node, "signed_in") == ["passphrase"]
    assert sessions._device_staff._logged() == sessions._device_staff.log.recent[-1].number


async def test_long_work_waits_for_a_page_but_the_page_never_for_itself(node, monkeypatch):
    monkeypatch.setattr(module, "HURRY_S", 600)
    sessions, steps = node.sessions, []

    async def work():
        await sessions._give_way()
        steps.append(("work", sessions._patience(5)))

    with sessions._hurrying():
        task = asyncio.create_task(work())
        for _ in range(5):
            await asyncio.wait_for(asyncio.sleep(0.001), 5)
            async with asyncio.timeout(5):
                await sessions._give_way()
        steps.append(("page", sessions._patience(5)))
    await asyncio.wait_for(task, 5)
    assert steps == [("page", 0), ("work", 5)]


async def test_giving_way_lets_other_tasks_run_and_locking_returns_memory(node, monkeypatch):
    done = []
    asyncio.get_running_loop().call_soon(done.append, "other")
    await node.sessions._give_way()
    monkeypatch.setattr(module.gc, "collect", lambda: done.append("collected"))
    monkeypatch.setattr(module, "trim", lambda: done.append("trimmed"))
    node.sessions.lock()
    assert done == ["other", "collected", "trimmed"]


async def test_a_node_without_a_home_has_no_staff(node):
    sessions = Sessions(node)
    with pytest.raises(ConfigError, match="no home"):
        sessions._staff()
    sessions._device_staff.people.admit(b"k" * 32)


# --- secrets ----------------------------------------------------------------------------------


async def test_every_new_secret_is_judged_and_logged(node, monkeypatch):
    sessions, judged = node.sessions, []
    monkeypatch.setattr(
        device_staff.chosen_secrets,
        "check_chosen_secret",
        lambda secret, **how: judged.append(secret),
    )
    await sessions._device_staff.add("Hla", WORDS, roles=EVERY_ROLE)
    await sessions._device_staff.reset("Hla", NEW_WORDS)
    await sessions._device_staff.change_passphrase(NEW_WORDS)
    await sessions._device_staff.change_pin(PIN)
    assert judged == [WORDS, NEW_WORDS, NEW_WORDS, PIN]
    assert logged(node, "staff_reset") == ["Hla"]
    assert logged(node, "secret_changed") == ["keeper: passphrase", "keeper: PIN"]


async def test_a_new_secret_is_no_longer_called_weak_and_a_new_pin_has_all_its_tries(node):
    sessions, aye = node.sessions, key_of(node, "Aye")
    await work_as(sessions, WORDS, name="Aye")
    await sessions._device_staff.change_pin(PIN)
    assert sessions._current.changes == 0
    sessions._device_staff.weak = {(aye, True): "Aye", (aye, False): "Aye"}
    staff_files.next_try(sessions.folder, aye)
    await sessions._device_staff.change_pin(PIN[::-1])
    assert ([*sessions._device_staff.weak], sessions._current.changes) == ([(aye, False)], 1)
    assert staff_files.next_try(sessions.folder, aye) == staff_files.PIN_TRIES_MAX - 1
    await sessions._device_staff.change_passphrase(NEW_WORDS)
    assert sessions._device_staff.weak == {}
    await work_as(sessions, NEW_WORDS, name="Aye")


async def test_a_passphrase_that_somebody_else_chose_can_only_change_itself(node, ask):
    sessions = node.sessions
    await ask(
        node, "staff.add", name="Hla", words=WORDS, roles=["nurse", "administrator"], given=True
    )
    with pytest.raises(Denied, match="change it first"):
        async with sessions._device_staff.signing(WORDS, "Hla"):
            pass
    await work_as(sessions, WORDS, name="Hla")
    for refused in (
        sessions._device_staff.add("Min", WORDS, roles=EVERY_ROLE),
        sessions._device_staff.reset("Aye", NEW_WORDS),
        sessions._device_staff.change_pin(PIN),
        asyncio.to_thread(sessions._device_staff.remove, "Aye"),
        asyncio.to_thread(node.tokens.create, "lab"),
    ):
        with pytest.raises(Denied, match="change it first"):
            await refused
    assert logged(node, "refused") == ["given passphrase"] * 6
    await sessions._device_staff.change_passphrase(NEW_WORDS)
    await sessions._device_staff.change_pin(PIN)


# --- staff ------------------------------------------------------------------------------------


@pytest.mark.parametrize("operation", ["staff.remove", "staff.reset"])
async def test_a_persons_stay_and_tokens_end_with_her_keys(node, ask, operation):
    sessions, aye, noted = node.sessions, key_of(node, "Aye"), []
    await sessions.sign_in(WORDS, "Aye")
    token = node.tokens.create("lab", staff="Aye", may=("*",)).token
    keep_roles(sessions.folder, "Aye", [StaffRole.NURSE])
    sessions._device_staff.weak = {(aye, False): "Aye", (b"o" * 32, False): "Other"}
    sessions._device_staff.people.set_given(aye, is_given=True)
    sessions._device_staff.endings.note = lambda *rights: noted.extend(rights)
    words = {"words": NEW_WORDS} if operation == "staff.reset" else {}
    assert [*(await ask(node, operation, name="Aye", **words))["tokens"]] == ["lab"]
    assert (sessions.signed_in(), node.tokens.holds(token.id)) == (["keeper"], False)
    assert (
        [*sessions._device_staff.weak.values()],
        sessions._device_staff.people.must_change(aye),
    ) == (["Other"], False)
    assert (sessions._device_staff.names()[aye], aye in sessions._device_staff._pin_peppers) == (
        "Aye",
        False,
    )
    assert noted == [bytes.fromhex(token.id) if words else aye]
    if words:
        assert sessions._device_staff.people.must_change(key_of(node, "Aye"))
        assert is_durable(node, device_staff.FORMER + aye)
    else:
        assert logged(node, "staff_removed") == ["Aye"]
        assert [*device_staff.roles_at(sessions.folder)] == ["keeper"]


async def test_nobody_resets_herself_and_the_last_person_and_administrator_stay(node, ask):
    sessions = node.sessions
    await work_as(sessions, WORDS, name="Aye")
    with pytest.raises(Conflict, match="who is signed in"):
        await sessions._device_staff.reset("Aye", NEW_WORDS)
    sessions._device_staff.remove("keeper")
    await make_envelope(node)
    with pytest.raises(Conflict, match="last staff member"):
        sessions._device_staff.remove("Aye")
    await ask(
        node,
        "staff.add",
        name="Hla",
        words=WORDS,
        roles=["nurse"],
    )
    for operation, roles in (("staff.role", {"roles": ["nurse"]}), ("staff.remove", {})):
        with pytest.raises(Conflict, match="no administrator"):
            await ask(node, operation, name="Aye", **roles)
    told = await ask(node, "staff.role", name="Aye", roles=["nurse", "administrator"])
    rows = {each["name"]: ({*each["roles"]}, each["unlocked"]) for each in told["staff"]}
    assert (rows["Aye"], rows["Hla"]) == (({"nurse", "administrator"}, True), ({"nurse"}, False))
    assert logged(node, "roles_changed") == ["Hla: nurse", "Aye: nurse, administrator"]


async def test_a_nurse_changes_no_staff_and_not_the_start_up_passphrase(node, ask):
    keep_roles(node.sessions.folder, "Aye", [StaffRole.NURSE])
    await work_as(node.sessions, WORDS, name="Aye")
    with pytest.raises(Denied, match="roles: administrator"):
        await node.service("staff").passwd(words=NEW_WORDS, start=True)
    assert logged(node, "refused") == ["administrator"]
    await ask(node, "staff.passwd", words=NEW_WORDS)
    await ask(node, "staff.pin", words=PIN)
    assert logged(node, "secret_changed") == ["Aye: passphrase", "Aye: PIN"]


async def test_the_start_up_passphrase_is_changed_by_its_operation(node):
    await node.service("staff").passwd(words=NEW_WORDS, start=True)
    await work_as(node.sessions, NEW_WORDS, name="keeper")


async def test_locking_is_no_way_around_ones_roles(node):
    sessions, staff, security = node.sessions, node.service("staff"), node.service("security")
    keep_roles(sessions.folder, "Aye", [StaffRole.NURSE])
    sessions._device_staff.people.enrol("Hla", b"h" * 32)
    assert [each["default"] for each in staff.list().staff] == [False, True]
    assert formatters.session(sessions._status())[0].startswith("unlocked by keeper")
    assert formatters.session(node.service("session").lock()) == ["locked"]
    for change in (
        lambda: staff.role("Aye"),
        lambda: staff.enrol("Min", people=()),
        lambda: staff.remove("Hla"),
        lambda: sessions._device_staff.remove("Aye"),
        lambda: security.end("Aye"),
    ):
        with pytest.raises(Locked):
            change()
    for call in (security.log(), node.tokens.make("lab", may=("*",))):
        with pytest.raises(Locked):
            await call


async def test_an_administrator_signs_a_person_out(node):
    security, changed = node.service("security"), []
    node.sessions._device_staff.at_change.append(changed.append)
    with pytest.raises(NotFound):
        security.end("Aye")
    await node.sessions.sign_in(WORDS, "Aye")
    assert [each.name for each in security.end("Aye").sessions] == ["keeper"]
    assert logged(node, "session_ended") == changed == ["Aye"]
    with pytest.raises(Invalid, match="which personal key file"):
        node.service("staff").enrol("Hla", people=())


async def test_a_block_for_a_program_leaves_nothing_behind(node):
    with node.sessions._acting(key_of(node, "Aye")):
        pass
    assert node.sessions.name == "keeper"


async def test_an_ending_reaches_the_log_while_the_node_runs_and_when_it_stops(node, monkeypatch):
    def marks():
        return len([*node.desk.about(ENDINGS)])

    monkeypatch.setattr(endings, "LOOK_S", 0.01)
    own, before = endings.Endings(node), asyncio.all_tasks()
    async with own.running():
        [watching] = asyncio.all_tasks() - before
        own.note(b"1" * 32)
        await until(marks, "the first mark")
        monkeypatch.setattr(endings, "LOOK_S", 600)
        await asyncio.sleep(0.05)
        own.note(b"2" * 32)
    assert (marks(), watching.done()) == (2, True)
    assert len((node.sessions.folder / endings.FILE).read_bytes()) == 2 * endings.MARK_BYTES


async def test_two_devices_under_one_invited_name_are_a_finding(node, opened, carry, monkeypatch):
    monkeypatch.setattr(node.desk, "is_invited", lambda device: True)
    found = []
    for name, place in (("other", "shan/tam"), ("twin", "shan/mu")):
        await carry(node, await opened(name, place=place))
        await node.catch_up()
        found.append([each.code for each in access_findings(node)])
    assert found == [[], ["same_name"]]


async def test_a_home_without_a_list_of_people_notes_when_it_was_updated(node):
    (node.sessions.folder / "people.json").unlink()
    assert Sessions(node, home=node.sessions.folder)._device_staff.people.updated_ms() > 0


def test_a_changed_last_line_of_the_security_log_shows(tmp_path):
    log = SecurityLog(tmp_path, lambda: bytes(32), lambda: 0)
    for name in ("Aye", "Hla"):
        log.note(SecurityEvent.SIGNED_IN, name)
    (path := tmp_path / "security.log").write_bytes(path.read_bytes().replace(b"Hla", b"Min"))
    assert log.checked(0)[1] == 2
