"""A county prepares its villages from a sheet, and laptops start from their kits without it."""

from __future__ import annotations

import json
import ssl
from collections import Counter
from contextlib import AsyncExitStack, suppress
from random import Random

import certifi
import pytest
from terminal import work_as

import p2pmed
from p2pmed import Config, ConfigError, Locked, MeshPolicy, open_node, start_from_kit
from p2pmed.aio.clock import SystemClock
from p2pmed.aio.threads import in_thread
from p2pmed.app.drives import exchange
from p2pmed.app.provisioning.kits import files, first_start, service
from p2pmed.cli import main
from p2pmed.errors import Conflict, DiskFull, Invalid, NotFound
from p2pmed.identity.keys import short_id
from p2pmed.identity.staff import open_staff
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.countries.adoption import country_at
from p2pmed.mesh.competence import flags
from p2pmed.mesh.membership import CredentialAdmit, is_revoked, member
from p2pmed.mesh.qualifications import holders
from p2pmed.node.home.config import read_config
from p2pmed.node.home.setup import load_keys, self_enrol
from p2pmed.node.operations import Arguments, operation_of
from p2pmed.storage import staff_files
from p2pmed.testing import until
from p2pmed.values import replace
from tests.node.test_laptops import CLERK, WORDS, new_home

HERE = Config(host="127.0.0.1", port=0, discovery=False, web=0, mesh=MeshPolicy(own_part=True))
NURSE = "what only the nurse knows"


@pytest.fixture
async def county(tmp_path):
    p2pmed.create_network(tmp_path / "authority", "Shan", WORDS, cheap=True)
    home = new_home(tmp_path / "county", "county", "shan")
    self_enrol(tmp_path / "authority", WORDS, home, WORDS)
    p2pmed.create_issuing_key(home, tmp_path / "authority", WORDS, CLERK, cheap=True)
    async with open_node(home, passphrase=WORDS) as node:
        await node.found_mesh()
        yield node


@pytest.fixture
async def laptop(tmp_path):
    """Starts a laptop from a slip and the folder ``drive``."""
    async with AsyncExitStack() as stack:

        async def started(slip, name="", **more):
            home = tmp_path / (name or slip.name)
            await start(home, tmp_path / "drive", slip.code, **more)
            node = await stack.enter_async_context(open_node(home, passphrase=NURSE))
            await work_as(node.sessions, NURSE)
            return node

        yield started


async def start(home, kit, code, **more):
    more = {"person": "Ma Aye", "passphrase": NURSE, "config": HERE, "cheap": True} | more
    return await start_from_kit(home, kit, code, **more)


async def prepared(county, sheet):
    await county.kits.plan(sheet)
    return (await county.kits.make(county.sessions.folder.with_name("drive"), CLERK)).slips


async def states(county):
    return {each.name: each.state for each in (await county.kits.overview()).kits}


async def ask(node, operation, **given):
    return await operation_of(node, operation)(node, Arguments(given), lambda told: None)


async def carry(sender, receiver, folder):
    file = folder / "carried.bundle"
    await sender.service("bundles").export(file, force=True)
    await receiver.service("bundles").take_in(file)


async def treated(node):
    """Registers, treats, prescribes and hands out; the ids of what was written."""
    who = Demographics(
        patient=node.patients.new_pseudonym(),
        names=(PatientName(text="Wang Mei"),),
        birth_date="1990-03-01",
    )
    made = await node.cards.enrol(who)
    await node.visits.record(who.patient, upper="128", lower="82")
    order = {"medicine": "Paracetamol 500 mg", "dose": "1", "times": 3, "days": 2}
    issued = await ask(node, "prescription.issue", patient=who.patient.hex(), because="x", **order)
    given = await ask(node, "prescription.give", prescription=issued["code"], because="x")
    assert (issued["verdict"], given["verdict"]) == ("applied", "applied")
    return [made.receipt.id, *(bytes.fromhex(e["id"]) for e in (issued, given))]


@pytest.mark.parametrize("seed", range(2))
async def test_each_village_has_one_kit_whatever_is_loaded_revoked_or_interrupted(
    county, tmp_path, monkeypatch, seed
):
    """A code opens its own kit only and never changes, and every kit that left can be revoked."""
    dice, drive, write = Random(seed), tmp_path / "drive", service.write_new_file
    await county.qualifications.issue(bytes(range(32)), role="doctor", scopes=["record"])
    sheet, codes, revoked, left = [], {}, set(), set()

    def pulled(*given, **more):
        if dice.random() < 0.4:
            raise DiskFull("the drive was pulled")
        write(*given, **more)

    for step in range(8):
        if not step or dice.random() < 0.5:
            sheet = dice.sample(["Mu", "Tam", "Loi", "河东村", "Ban Na", "A:B", "A?B"], 4)
            spelled = (dice.choice([each, each.upper(), f" {each} "]) for each in sheet)
            await county.kits.plan("\n".join(["village", *spelled]))
        if codes and dice.random() < 0.5:
            revoked.add(codes.pop(name := dice.choice(sorted(codes))))
            await county.kits.revoke(name)
        with monkeypatch.context() as patch, suppress(DiskFull):
            patch.setattr(service, "write_new_file", pulled)
            await county.kits.make(drive, CLERK)
        left |= {files.read_kit(each).label.key for each in files.kits_in(drive)}
        slips = (await county.kits.make(drive, CLERK)).slips
        now = {each.name.casefold(): each.code for each in slips}
        assert len(now) == len(slips) == len(files.kits_in(drive))
        assert now.keys() == {*codes, *map(str.casefold, sheet)}
        assert now.items() >= codes.items()
        assert revoked.isdisjoint(now.values())
        codes, kits = now, {each.name: files.read_kit(each) for each in files.kits_in(drive)}
        for slip in slips:
            opened = [name for name, kit in kits.items() if kit.open(files.read_code(slip.code))]
            assert opened == [slip.file]
        live = [item for _, item in holders(county.state()) if item.facility and not item.revoked]
        assert Counter(e.facility.casefold() for e in live) == {f"shan/{e}": 1 for e in codes}
        noted = {e.name.casefold() for e in (await county.kits.overview()).kits if e.notes}
        assert noted >= codes.keys() - set(map(str.casefold, sheet))
    assert len(left) <= len(codes) + len(revoked)


async def test_a_village_works_alone_and_the_county_accepts_all_of_it(county, laptop, tmp_path):
    """In a network with qualifications. Neither the kit nor the county has a key of the laptop."""
    await county.qualifications.issue(bytes(range(32)), role="doctor", scopes=["record"])
    [slip] = await prepared(county, "Village;Country\nMu;China\n")
    assert (slip.language, slip.county) == ("zh", "shan")
    mu = await laptop(slip)
    assert member(mu.state(), mu.key).place == "shan/Mu"
    assert country_at(mu.state(), "shan/Mu").code == "cn"
    written = await treated(mu)
    await carry(mu, county, tmp_path)
    await until(lambda: all(county.receipt(e).level == "anchored" for e in written), "anchors")
    assert {county.receipt(each).verdict.code for each in written} == {"applied"}
    await carry(county, mu, tmp_path)
    await treated(mu)
    assert not [*flags(county.state()), *flags(mu.state())]
    assert await states(county) == {"Mu": "in-use"}
    assert await prepared(county, "village\nMu\n") == ()
    assert not await reads(county, written[0])
    assert await reads(mu, written[0])

    home = mu.sessions.folder
    _, raw = staff_files.file_of(home, "Ma Aye")
    staff = open_staff(raw, NURSE, device=mu.key, pepper=staff_files.pepper_of(home))
    secrets = load_keys(home, NURSE).signing_seed, staff.boxes[0], staff.keys.box_secret
    kit = first_start.open_kit(files.kits_in(tmp_path / "drive"), slip.code, again=True)
    held = [e.read_bytes() for e in county.sessions.folder.rglob("*") if e.is_file()]
    held += [kit.contents.issuer, kit.contents.person]
    assert not any(secret in each for secret in secrets for each in held)
    assert not any(slip.code.encode() in each for each in held)


async def reads(node, entry):
    """Whether ``node`` has that entry, and shows anything of its patient's record."""
    patient = node.find(entry).envelope.subject.hex()
    shown = [await ask(node, "patient.list"), await ask(node, "patient.timeline", patient=patient)]
    return any(each in json.dumps(shown) for each in ("Wang Mei", "Paracetamol"))


async def test_a_lost_kit_opens_no_record_and_ends_with_its_revocation(county, laptop, tmp_path):
    """Also with its code. Whoever finds Mu's gets every byte of Mu, and reads none."""
    mu_slip, tam_slip = await prepared(county, "village\nMu\nTam\n")
    mu = await laptop(mu_slip)
    with pytest.raises(Conflict, match="already been used to set up"):
        await laptop(mu_slip, "second")
    finder = await laptop(mu_slip, "second", again=True)
    for sender, receiver in ((finder, mu), (finder, county), (mu, finder)):
        await carry(sender, receiver, tmp_path)
    written = await treated(mu)
    for receiver in (finder, county):
        await carry(mu, receiver, tmp_path)
    assert not await reads(finder, written[0])
    assert await states(county) == {"Mu": "used-twice", "Tam": "ready"}
    worst = county.findings.places()[0]
    assert (worst.name, worst.state, worst.problems[0].code) == ("Mu", "fail", "kit_used_twice")
    assert sorted(each.name for each in worst.devices) == ["Mu", "Mu 2"]
    await county.service("itself").revoke(finder.key)
    await county.kits.revoke("mu")
    assert not is_revoked(county.state(), mu.key)

    await county.kits.revoke("Tam")
    late = await laptop(tam_slip)
    await carry(late, county, tmp_path)
    assert is_revoked(county.state(), late.key)
    assert await states(county) == {"Mu": "in-use", "Tam": "planned"}
    assert "was refused" in (await county.kits.show("Tam")).notes[0]
    [new] = await prepared(county, "village\nMu\nTam\n")
    assert (new.name, new.is_new, new.code == tam_slip.code) == ("Tam", True, False)


async def test_an_honest_laptop_from_a_revoked_kit_is_told_and_admitted(
    county, laptop, tmp_path, monkeypatch
):
    """With all that it had recorded, also at another village; a finder's laptop stays out."""
    monkeypatch.setattr(exchange, "QUIET_S", 0.05)
    await county.qualifications.issue(bytes(range(32)), role="doctor", scopes=["record"])
    slip, other = await prepared(county, "village\nMu\nTam\n")
    mu, finder = await laptop(slip), await laptop(slip, "finder", again=True)
    tam, written = await laptop(other), await treated(mu)
    revocation = await county.kits.revoke("Mu")
    await carry(county, tam, tmp_path)
    await tam.receipt(revocation.id).final()
    (stick := tmp_path / "stick").mkdir()

    def codes(node):
        return {each.code: each for each in node.findings.now()}

    await carry(finder, county, tmp_path)
    for node in (mu, county, mu):
        told = await exchange.exchange(node, stick)
    said = "\n".join(exchange.exchanged(told))
    assert ("next exchange" in said, short_id(mu.key) in said) == (False, True)
    assert short_id(mu.key) in codes(mu)["kit_revoked"].do
    assert county.findings.places()[0].problems[0].code == "laptop_refused"
    await until(lambda: all(county.receipt(e).level == "anchored" for e in written), "anchors")
    assert "applied" not in {county.receipt(each).verdict.code for each in written}

    for name, letters in (("Mu", short_id(mu.key)[:9]), ("Tam", short_id(mu.key))):
        with pytest.raises(NotFound):
            await county.kits.admit(name, letters)
    await (await county.kits.admit("Mu", short_id(mu.key).lower())).final()
    await until(lambda: all(county.receipt(e).verdict.applied for e in written), "its records")
    assert (await states(county))["Mu"] == "in-use"
    await exchange.exchange(county, stick)
    assert "refusal" not in await exchange.exchange(mu, stick)
    assert not {"kit_revoked", "county_refused"} & codes(mu).keys()
    written += await treated(mu)
    await carry(mu, county, tmp_path)
    await until(lambda: all(county.receipt(e).level == "anchored" for e in written), "anchors")
    assert {node.receipt(e).verdict.code for e in written for node in (mu, county)} == {"applied"}
    assert not [*flags(county.state())]
    await carry(county, tam, tmp_path)
    for node in (county, tam):
        assert [member(node.state(), each.key).revoked for each in (mu, finder)] == [False, True]

    await county.service("itself").revoke(finder.key)
    await county.submit(CredentialAdmit(finder.key, member(county.state(), finder.key).serial))
    assert is_revoked(county.state(), finder.key)


async def test_a_kit_carries_a_web_address_and_a_proxy(county, tmp_path, monkeypatch):
    """And the county's own certificate authority."""
    pem = next(iter(ssl.create_default_context(cafile=certifi.where()).get_ca_certs(True)))
    settings = replace(county.desk.settings, ca_certificate=ssl.DER_cert_to_PEM_cert(pem))
    monkeypatch.setattr(type(county.desk), "settings", settings)
    sheet = "village,address,proxy\nMu,HTTPS://localhost:443/villages/,127.0.0.1:3128\n"
    [slip] = await prepared(county, sheet)
    kit = first_start.open_kit(files.kits_in(tmp_path / "drive"), slip.code)
    await in_thread(
        lambda: first_start._enrol(tmp_path / "mu", kit, "Aye", NURSE, HERE, cheap=True)
    )
    config = read_config((tmp_path / "mu" / "p2pmed.toml").read_bytes())
    assert (config.peers, config.proxy) == (("https://localhost/villages",), "127.0.0.1:3128")
    assert config.ca_certificate == settings.ca_certificate


async def test_a_sheet_in_the_countys_own_language(county):
    await county.kits.plan("村名,类型,国家\n木　村,卫生室,中国\n木村,药房,中国\n")
    assert await states(county) == {"木村": "planned", "木村 pharmacy": "planned"}
    with pytest.raises(Invalid, match="the same as in line 2"):
        await county.kits.plan("village\n木　村\n木村\n")


async def test_a_villages_clinic_and_pharmacy_end_in_one_mesh(county, laptop):
    """Though the sheet spells the village in two ways."""
    slips = await prepared(county, "village,role\nMu,\nMU,Pharmacy\n")
    clinic, pharmacy = [await laptop(each) for each in slips]
    pharmacy.dial(f"127.0.0.1:{clinic.port}")
    await until(lambda: pharmacy.ledger == clinic.ledger, "one ledger", seconds=30)
    assert pharmacy.desk.describe(pharmacy.key).place == "shan/Mu/pharmacy"


async def test_a_start_that_is_refused_or_interrupted_can_be_repeated(
    county, tmp_path, monkeypatch
):
    """Another kit's code, a damaged file, wrong clocks, a full disk; then the right code works."""
    mu, tam = await prepared(county, "village\nMu\nTam\n")
    home, drive, now = tmp_path / "home", tmp_path / "drive", SystemClock().wall_ms()
    with pytest.raises(Locked, match="does not match any kit"):
        await start(home, drive / mu.file, tam.code)
    with pytest.raises(Invalid, match="six groups"):
        await start(home, drive, mu.code[:-1])
    (drive / tam.file).write_bytes((drive / tam.file).read_bytes()[:-1] + b"?")
    with pytest.raises(ConfigError, match=r"Tam-.* is damaged"):
        await start(home, drive, tam.code)
    for days, said in ((-2, "the kit was made on"), (367, "the kit expired on")):
        with monkeypatch.context() as patch:
            patch.setattr(SystemClock, "wall_ms", lambda _, days=days: now + days * DAY_MS)
            with pytest.raises(ConfigError, match=said):
                await start(home, drive, mu.code)

    assert not home.exists()

    def full(*given, **more):
        raise DiskFull("no room")

    with monkeypatch.context() as patch:
        patch.setattr(first_start, "open_node", full)
        with pytest.raises(DiskFull):
            await start(home, drive, mu.code)
    typed = mu.code.lower().replace("-", " ").replace("0", "o").replace("1", "l")
    assert (await start(home, drive, typed)).name == "Mu"
    async with open_node(home, passphrase=NURSE) as node:
        assert all(part.adopted for part in node.medicines.starter().parts)
        assert "this computer was never backed up" in [each.says for each in node.findings.now()]


async def test_a_wrong_line_is_named_and_changes_nothing(county):
    await county.kits.plan("Villages of Shan\n\nVillage\tRole\nLoi\tClinic\n")
    for sheet, said in [
        ("village\nMu\nTam\nmu\n", "line 4.*the same as in line 2"),
        ("village,name\nMu,Clinic\nTam,Clinic\n", "line 3.*name: the same"),
        ("village,country\nMu,Atlantis\n", "line 2.*country cannot be"),
        ("village,scope\nMu,record surgry\n", "line 2.*scope cannot be 'surgry'"),
        ("village,role\nMu,hospital\n", "line 2.*role is one of"),
        ("village,proxy\nMu,http://a:b@c:1\n", "line 2.*password is no setting"),
        ("village\nMu/Tam\n", "line 2.*without /"),
    ]:
        with pytest.raises(Invalid, match=said):
            await county.kits.plan(sheet)
    assert await states(county) == {"Loi": "planned"}


async def test_by_commands(tmp_path, monkeypatch, capsys):
    """The slips are written apart from the kits, each in its village's language."""
    home = tmp_path / "stopped"
    p2pmed.create_network(tmp_path / "root", "Kachin", WORDS, cheap=True)
    self_enrol(tmp_path / "root", WORDS, new_home(home, "county", "kachin"), WORDS)
    p2pmed.create_issuing_key(home, tmp_path / "root", WORDS, CLERK, cheap=True)
    monkeypatch.chdir(tmp_path)
    for name, value in (("HOME", home), ("PASSPHRASE", WORDS), ("CHEAP_KEYSTORE", 1)):
        monkeypatch.setenv(f"P2PMED_{name}", str(value))
    (tmp_path / "villages.csv").write_text("village,language\nMu,Français\nTam,\n", "utf-16")
    (tmp_path / "clerk").write_text(CLERK)

    async def run(line):
        return await in_thread(main, line.split()), capsys.readouterr().out

    _, out = await run("kits plan villages.csv")
    assert "no kit yet: 2" in out
    assert "read as UTF-16: Français" in out
    assert (await run("kits make drive --clerk-file clerk --slips drive/slips.html"))[0] == 1
    _, out = await run("kits make drive --clerk-file clerk --slips slips.html --only Mu --json")
    [slip] = json.loads(out)["slips"]
    printed = (tmp_path / "slips.html").read_text("utf-8")
    assert slip["code"].replace("-", " ") in printed
    assert 'lang="fr"' in printed
    (tmp_path / "code").write_text(slip["code"])
    status, out = await run("kits start mu drive --person Aye --code-file code")
    assert (status, "kachin/Mu" in out, "Before the first patient" in out) == (0, True, True)
    assert (await run("kits revoke Tam --yes"))[0] == 0
    assert "no kit yet" in (await run("kits list"))[1].splitlines()[0]

    assert (await run("bundle export mu.bundle --same-disk --home mu"))[0] == 0
    assert (await run("bundle import mu.bundle"))[0] == 0
    status, out = await run("kits replace Mu drive --clerk-file clerk --slips slips.html")
    assert (status, "are blocked" in out) == (0, True)
    (tmp_path / "code").write_text(out.splitlines()[1].split()[1])
    assert "recovery use" in (await run("kits start new drive --person Aye --code-file code"))[1]


async def test_a_prepared_place_is_listed_until_it_reports(county, laptop, tmp_path):
    """A revoked kit prepares nothing."""
    slips = await prepared(county, "village\nMu\nTam\nLoi\n")
    await county.kits.revoke(slips[2].name)
    assert [row.state for row in county.findings.places()] == ["prepared", "prepared"]
    await carry(await laptop(slips[0]), county, tmp_path)
    started, waiting = county.findings.places()
    assert (started.name, waiting.name, waiting.state) == (slips[0].name, slips[1].name, "prepared")
    assert "backup_none" in [each.code for each in started.problems]
    [logged] = (
        each.about for each in county.sessions._device_staff.log.recent if each.event == "kits_made"
    )
    assert logged.startswith("3: ")
    await county.qualifications.issue(bytes(range(32)), role="doctor", scopes=["record"])
    await prepared(county, "village\nNew\n")  # the village at work is not on this sheet
    qualified = {item.facility for _, item in holders(county.state()) if item.facility}
    assert qualified == {"shan/New", started.place}
