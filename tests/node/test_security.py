"""The security log, the rule for chosen secrets, the envelope and sessions, on a home's pages."""

from __future__ import annotations

import json
import re

import aiohttp
import pytest
from homes import authority, carry, make_home, meet, opened  # noqa: F401
from served_pages import PASSPHRASE, Clinic, clinic  # noqa: F401
from terminal import work_as

from p2pmed.app.staff import security_log
from p2pmed.app.staff.security_log import FILE, SecurityEvent, SecurityLog
from p2pmed.app.web.pages import visitors
from p2pmed.errors import Denied, Invalid, Locked, NotFound
from p2pmed.functions.roles import EVERY_ROLE
from p2pmed.identity import chosen_secrets
from p2pmed.identity.key_stretching import CHEAP
from p2pmed.medical import Category, Demographics, PatientName
from p2pmed.node.home.setup import create_network, load_keys
from p2pmed.node.operations import Arguments, operations
from p2pmed.values import replace

WORDS, OTHER = "plum kettle river moss", "otter lantern gravel song"


async def ask(node, operation, /, **values):
    return await operations()[operation](node, Arguments(values), lambda _: None)


def codes(node):
    return {each.code for each in node.findings.now() if each.check == "security"}


@pytest.fixture
async def mu(clinic):  # noqa: F811
    clinic.node.sessions._cost = CHEAP
    return clinic


@pytest.fixture
async def second(mu):
    """Another browser."""
    async with aiohttp.ClientSession(
        mu.origin, cookie_jar=aiohttp.CookieJar(unsafe=True)
    ) as client:
        yield Clinic(mu.node, client, mu.origin)


async def hire(mu, name="Nora", **more):
    form = {"act": "add", "name": name, "words": WORDS, "words_again": WORDS, "nurse": "1"}
    status, _, text = await mu.post("/staff", **form | more)
    return status, text


WEAK_PINS = (
    *("1", "4711", "123456", "١١١١١١", "198503", "031985", "120385", "19850312"),
    *("5201314", "1314520", "666888", "168168"),
)
WEAK_WORDS = (
    *("woaini1314", "short", "Password1", "a" * 24, "p2pmed123", "khinthanda1", "Password2026!"),
    *("nurse2026!", "Khin Thanda 2026", "Khin#2026#Thanda", "moss moss moss moss"),
)


@pytest.mark.parametrize("secret", [*WEAK_PINS, *WEAK_WORDS])
@pytest.mark.promise("threats.md", "guessed secrets, a reused envelope")
def test_a_weak_secret_is_refused(secret):
    with pytest.raises(Invalid) as raised:
        chosen_secrets.check_chosen_secret(
            secret, is_pin=secret in WEAK_PINS, names=["Khin Thanda"]
        )
    assert raised.value.code == "weak-secret"


@pytest.mark.parametrize(
    "secret", ["482913", "520947", "otter lantern gravel 2026", "山高水长月亮很圆", WORDS * 10]
)
def test_a_good_secret_has_no_weakness(secret):
    assert chosen_secrets.weakness(secret, is_pin=secret.isdecimal(), names=["Khin Thanda"]) == ""


async def test_a_weak_secret_of_an_earlier_version_works_and_is_a_finding(mu, monkeypatch):
    assert (await hire(mu, words="password", words_again="password"))[0] == 400
    assert codes(mu.node) == set()
    with monkeypatch.context() as earlier:
        earlier.setattr(chosen_secrets, "check_chosen_secret", lambda secret, **how: None)
        await ask(mu.node, "staff.pin", words="4711")
    await work_as(mu.node.sessions, "4711", by_pin=True)
    assert codes(mu.node) == {"weak_secret"}
    await ask(mu.node, "staff.pin", words="482913")
    assert codes(mu.node) == set()


def test_a_new_network_needs_a_good_passphrase(tmp_path):
    with pytest.raises(Invalid, match="too easy to guess"):
        create_network(tmp_path / "network", "Shan", "clinic2027", cheap=True)
    assert not (tmp_path / "network").exists()


async def test_the_page_links_the_patient_of_a_grant_that_was_cut(mu):
    node, own = mu.node, mu.node.keys.box_public
    who = Demographics(patient=node.patients.new_pseudonym(), names=(PatientName(text="Htun"),))
    made = await node.cards.enrol(who)
    day = await node.consent.treat(made.patient, card=await node.cards.open(made.card.text))
    await node.catch_up()
    draft = node.consent.grant_draft(made.patient, own, categories=[Category.GENERAL])
    await node.submit_drafts([replace(draft, refs=(day.id,))])
    await node.catch_up()
    page = await mu.get("/security")
    assert re.search(r"to give: 1\.[^<]*</p>\s*<p><a href=./p/", page)
    assert made.patient.hex()[:12] not in page


async def test_a_given_passphrase_opens_only_the_page_that_changes_it(mu, second):
    await hire(mu, given="1")
    assert (await second.post("/signin", person="Nora", words=WORDS, to="/find"))[1] == "/me"
    assert (await second.post("/find", who="Wang"))[1] == "/me"
    change = {"act": "passwd", "words_now": WORDS}
    assert (await second.post("/me", **change, words=WORDS, words_again=WORDS))[0] == 400
    await second.post("/me", **change, words=OTHER, words_again=OTHER)
    assert (await second.post("/signin", person="Nora", words=OTHER, to="/find"))[1] == "/find"
    await ask(mu.node, "staff.reset", name="Nora", words=WORDS)
    assert (await second.post("/signin", person="Nora", words=WORDS, to="/find"))[1] == "/me"


async def test_a_given_passphrase_only_changes_itself_by_command(mu):
    node = mu.node
    await hire(mu, given="1")
    with pytest.raises(Denied, match="change"):
        async with node.sessions._device_staff.signing(WORDS, "Nora"):
            pass
    await work_as(node.sessions, WORDS, name="Nora")
    for operation in ("patient.list", "reports.uncoded", "staff.pin"):
        with pytest.raises(Denied, match="change"):
            await ask(node, operation)
    await ask(node, "staff.passwd", words=OTHER)
    assert (await ask(node, "reports.uncoded"))["entries"] == 0


async def test_a_given_passphrase_binds_a_programs_own_calls(mu):
    node, sessions = mu.node, mu.node.sessions
    who = Demographics(patient=node.patients.new_pseudonym(), names=(PatientName(text="Htun"),))
    patient, _ = await node.patients.register(who)
    await hire(mu, given="1")
    await work_as(sessions, WORDS, name="Nora")
    for call in (
        lambda: node.timelines.of(patient),
        lambda: node.consent.rotate(patient),
        lambda: sessions._device_staff.add("Friend", OTHER, roles=EVERY_ROLE),
        lambda: sessions._device_staff.reset("keeper", OTHER),
        lambda: sessions._device_staff.remove("keeper"),
        lambda: sessions._device_staff.change_pin("482913"),
        lambda: node.tokens.create("later", may=("*",)),
    ):
        with pytest.raises(Denied, match="change it first"):
            await call()
    await sessions._device_staff.change_passphrase(OTHER)
    assert await node.timelines.of(patient)


async def test_a_reset_ends_that_persons_sessions(mu, second):
    node = mu.node
    await hire(mu)
    await second.post("/signin", person="Nora", words=WORDS)
    await ask(node, "staff.reset", name="Nora", words=OTHER)
    assert [e.about for e in node.sessions._device_staff.log.recent if e.event == "signed_out"] == [
        "that person got new keys"
    ]


@pytest.mark.promise("threats.md", "reception that opens restricted entries")
async def test_a_card_of_the_default_cost_is_no_earlier_one_and_grants_are_logged(mu):
    node = mu.node
    patient = bytes.fromhex((await ask(node, "patient.register", family="Cho"))["patient"])
    await node.cards.first(patient, pin="482913")
    assert (await node.consent.earlier()).cards == 0
    await hire(mu)
    with node.sessions._serving(await node.sessions.sign_in(WORDS, "Nora")):
        await node.consent.share(patient, node.keys.box_public)
        await node.consent.lock(patient, category=Category.MENTAL_HEALTH, words=OTHER)
    await node.catch_up()
    lines = (e for e in node.sessions._device_staff.log.recent if e.event == "access_changed")
    assert [e.about.split()[0] for e in lines if e.who == "Nora"] == [
        "access.grant",
        "access.rotate",
    ]
    changes = (await node.consent.read_by(patient)).changes
    assert [e.what for e in changes if e.name == "Nora"] == ["granted", "passphrase"]


@pytest.mark.promise("threats.md", "guessed secrets, a reused envelope")
async def test_the_envelope_sets_one_passphrase_and_is_no_account(mu, second):
    await hire(mu)
    paper = (await ask(mu.node, "staff.envelope"))["words"]
    assert (await second.post("/signin", person="envelope", words=paper))[0] == 403
    with pytest.raises(Locked, match="cannot be used to sign in"):
        await work_as(mu.node.sessions, paper, name="envelope")
    with pytest.raises(Denied, match="cannot be used to sign in"):
        mu.node.tokens.create("lab", staff="envelope", may=("*",))
    form = {"person": "Nora", "envelope": paper.lower(), "words": OTHER, "words_again": OTHER}
    assert (await second.post("/envelope", **form | {"envelope": "A" * 24}))[0] == 403
    assert (await second.post("/envelope", **form))[:2] == (200, "/signin")
    assert (await second.post("/envelope", **form))[0] == 403
    assert (await second.post("/signin", person="Nora", words=WORDS))[0] == 403
    assert (await second.post("/signin", person="Nora", words=OTHER, to="/find"))[1] == "/find"


@pytest.mark.parametrize(("start", "starts_it"), [("new", OTHER), ("kept", PASSPHRASE)])
async def test_the_envelope_locks_nobody_out_at_the_next_start(mu, second, start, starts_it):
    await hire(mu)
    paper = (await ask(mu.node, "staff.envelope"))["words"]
    form = {"person": "Nora", "envelope": paper, "words": OTHER, "words_again": OTHER}
    mu.node.sessions.lock()
    assert (await second.post("/envelope", **form, start=start))[1] == "/signin"
    assert load_keys(mu.node.sessions.folder, starts_it).node_id == mu.node.key
    await second.post("/signin", person="keeper", words=starts_it)
    assert '<a href="/staff">Make a new envelope' in await second.get("/today")
    await second.post("/staff", act="envelope")
    assert "envelope_used" not in await second.get("/today")
    assert "start-up" not in await second.get("/security")


@pytest.mark.promise("threats.md", "guessed secrets, a reused envelope")
async def test_the_default_account_loses_the_old_start_up_passphrase(mu):
    await ask(mu.node, "staff.passwd", words=OTHER, start=True)
    with pytest.raises(Locked):
        await work_as(mu.node.sessions, PASSPHRASE, name="keeper")
    assert (await work_as(mu.node.sessions, OTHER, name="keeper"))["staff"] == "keeper"


async def test_the_log_names_who_did_what_and_failures_become_a_finding(mu, second):
    await hire(mu)
    for _ in range(8):
        await second.post("/signin", person="Nora", words="not her words")
    await second.post("/signin", person="Nora", words=WORDS)
    assert (await second.post("/staff", act="envelope"))[0] == 400
    assert codes(mu.node) == set()
    await second.client.post("/v1/patient.list", headers={"Authorization": "Bearer none"})
    assert codes(mu.node) == {"repeated_failures"}
    log = await ask(mu.node, "security.log")
    assert log["broken_at"] is None
    assert list(dict.fromkeys((e["event"], e["who"], e["about"]) for e in log["events"][::-1])) == [
        ("signed_in", "keeper", "passphrase"),
        ("staff_added", "keeper", "Nora"),
        ("roles_changed", "keeper", "Nora: nurse"),
        ("sign_in_failed", "Nora", "passphrase"),
        ("signed_in", "Nora", "passphrase"),
        ("refused", "Nora", "administrator"),
        ("refused", "", "401 /v1/{operation}"),
    ]
    assert {each["origin"] for each in log["events"]} == {"127.0.0.1"}
    with pytest.raises(Locked, match="wrong name"):
        await mu.node.sessions.sign_in(WORDS, "not her words")
    assert mu.node.sessions._device_staff.log.recent[-1].about == "unknown name"
    assert "not her words" not in (mu.node.sessions.folder / FILE).read_text()
    assert "Sign-in failed" in await mu.get("/security")


async def test_a_revocation_is_logged(opened, carry):  # noqa: F811
    county, mu = await opened("County", "county", "shan"), await opened()
    await carry(county, mu)
    await ask(county, "general.revoke", device="Mu clinic", reason="key_compromised")
    await county.catch_up()
    assert [(e.event, e.about) for e in county.sessions._device_staff.log.recent] == [
        ("device_revoked", "Mu clinic")
    ]


async def test_an_administrator_ends_a_session(mu, second):
    await hire(mu)
    await second.post("/signin", person="Nora", words=WORDS)
    assert 'value="Nora"' in await mu.get("/security")
    assert (await mu.post("/security", act="end", name="Nora"))[:2] == (200, "/security")
    assert (await second.post("/find", who="Wang"))[1] == "/signin"
    with pytest.raises(NotFound, match="nobody of that name"):
        await ask(mu.node, "security.end", name="Nora")


async def test_an_old_sign_in_changes_no_staff_and_ends_after_twelve_hours(mu, monkeypatch):
    monkeypatch.setattr(visitors, "FRESH_S", 0)
    assert (await mu.post("/staff", act="envelope"))[1] == "/signin"
    assert (await mu.post("/find", who="Wang"))[1] == "/find"
    monkeypatch.setattr(visitors, "LONGEST_S", 0)
    assert (await mu.post("/find", who="Wang"))[1] == "/signin"


def log_in(home, events=0):
    log = SecurityLog(home, lambda: bytes(32), lambda: 1_800_000_000_000)
    for number in range(events):
        log.note(SecurityEvent.SIGNED_IN, f"nurse {number}")
    return log


def renamed(line):
    return json.dumps(json.loads(line) | {"who": "another"}).encode() + b"\n"


@pytest.mark.parametrize(
    ("edit", "broken_at"),
    [
        (lambda lines: lines, None),
        (lambda lines: lines[1:], 1),
        (lambda lines: lines[:1] + lines[2:], 2),
        (lambda lines: [*lines[:2], renamed(lines[2]), lines[3]], 3),
        (lambda lines: [lines[0], lines[2], lines[1], lines[3]], 2),
        (lambda lines: lines[:3], 4),
        (lambda lines: [], 1),
    ],
)
def test_a_change_to_the_log_shows(tmp_path, edit, broken_at):
    log, file = log_in(tmp_path, 4), tmp_path / FILE
    file.write_bytes(b"".join(edit(file.read_bytes().splitlines(keepends=True))))
    assert log.checked(4)[1] == broken_at


def test_the_log_outlasts_a_torn_line_a_flood_and_its_size(tmp_path, monkeypatch):
    log_in(tmp_path, 2)
    with (tmp_path / FILE).open("ab") as file:
        file.write(b'{"number":3,"ti')
    monkeypatch.setattr(security_log, "BYTES_MAX", 5_000)
    log = log_in(tmp_path)
    for _ in range(100):
        log.note(SecurityEvent.SIGN_IN_FAILED, "Nora")
    lines, broken_at = log.checked(22)
    assert ([each.number for each in lines], broken_at) == (list(range(1, 23)), None)
    assert (tmp_path / security_log.OLDER).exists()
