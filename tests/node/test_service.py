"""A node as a system service: a unit that systemd accepts, and a start that waits for a person."""

from __future__ import annotations

import asyncio
import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from served_pages import pages_of

from p2pmed import invite, open_node
from p2pmed.app.admin.control_client import call_running_node, is_served
from p2pmed.app.provisioning import system_service
from p2pmed.app.provisioning.system_service import unit_text
from p2pmed.app.web.passphrase_wait import wait_for_passphrase
from p2pmed.cli import run
from p2pmed.discovery import beacon
from p2pmed.errors import ConfigError, Conflict, Locked, NotFound
from p2pmed.node.home.setup import create_network, init_home, load_keys, self_enrol
from p2pmed.system.firewall import open_firewall
from p2pmed.testing import until

PASSPHRASE, NEW_PASSPHRASE = "for these tests only", "seven quiet river stones"


@pytest.mark.parametrize("secret", [None, Path("/etc/p2pmed/p2pmed-mu.passphrase")])
@pytest.mark.parametrize("home", ["clinic-a", "clinic 50% of 诊所"])
@pytest.mark.linux("systemd")
def test_systemd_accepts_the_unit(home: str, secret: Path | None, tmp_path: Path) -> None:
    """Whatever the folder is called; nothing is left out that systemd would warn of."""
    if shutil.which("systemd-analyze") is None:
        pytest.skip("no systemd-analyze here")
    folder = tmp_path / home
    folder.mkdir()
    text = unit_text(folder, program=sys.executable, user="root", secret=secret)
    unit = tmp_path / "p2pmed-test.service"
    unit.write_text(text, encoding="utf-8")
    done = subprocess.run(
        ["systemd-analyze", "verify", str(unit)], capture_output=True, text=True, check=False
    )
    told = [line for line in done.stderr.splitlines() if "p2pmed-test" in line]
    assert (done.returncode, told) == (0, []), done.stderr


@pytest.fixture
def units(tmp_path, monkeypatch):
    """A machine with a TPM; its ``systemctl`` and ``systemd-creds`` only note their words."""
    for name in ("units", "bin"):
        (tmp_path / name).mkdir()
    for name in ("systemctl", "systemd-creds"):
        script = f'#!/bin/sh\necho {name} "$@" >> {tmp_path}/told\n'
        script += f'[ "$1" != encrypt ] || cat > {tmp_path}/kept\n'
        (tmp_path / "bin" / name).write_text(script)
        (tmp_path / "bin" / name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path / 'bin'}:{os.environ['PATH']}")
    monkeypatch.setattr(system_service, "UNITS", tmp_path / "units")
    monkeypatch.setattr(system_service, "SECRETS", tmp_path / "secrets")
    monkeypatch.setattr(system_service, "is_root", lambda: True)
    monkeypatch.setattr(system_service, "open_firewall", lambda port: ("", []))
    return tmp_path / "units"


def bare_home(folder):
    folder.mkdir(parents=True)
    (folder / "p2pmed.toml").write_text("")
    return folder


def enrolled_home(home):
    authority = home.with_suffix(".authority")
    create_network(authority, "Shan", PASSPHRASE, cheap=True)
    init_home(home, name="a", roles=["clinic"], place="a", passphrase=PASSPHRASE, cheap=True)
    self_enrol(authority, PASSPHRASE, home, PASSPHRASE)
    return home


@pytest.mark.linux("systemd")
async def test_the_kept_secret_starts_the_node_and_opens_no_record(units, tmp_path):
    home, other = enrolled_home(tmp_path / "mu"), enrolled_home(tmp_path / "tam")
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        patient, _ = await node.patients.register(family="Wang")
    system_service.install(home, passphrase=PASSPHRASE)
    kept = (tmp_path / "kept").read_text()
    assert PASSPHRASE not in kept
    assert not load_keys(home, kept).box_secret
    with pytest.raises(Locked, match="not this home's"):
        load_keys(other, kept)
    for passphrase, next_one in ((PASSPHRASE, NEW_PASSPHRASE), (NEW_PASSPHRASE, "")):
        async with open_node(home, passphrase=kept, loopback=True, port=0) as node:
            if node.ledger is None:
                await node.found_mesh([node.key], name="Mu")
            await node.inner.until(lambda: node.status()["height"])  # it has voted
            with pytest.raises(Locked):
                await node.charts.show(patient)
            with pytest.raises(Locked, match="wrong passphrase"):
                await node.sessions.unlock(kept)
            assert not node.recovery_words
            await node.sessions.unlock(passphrase)
            assert (await node.charts.show(patient)).name == "Wang"
            if next_one:  # the service outlasts a new passphrase, and the keeper gets it
                await node.service("staff").passwd(words=next_one, start=True)


@pytest.mark.linux("systemd")
async def test_only_a_service_of_an_earlier_version_is_offered_the_change(units, tmp_path):
    home, found = enrolled_home(tmp_path / "mu"), []

    def look(node):
        node.findings.report("passphrase_stored", None)
        run._offer_device_secret(node)
        found.append("passphrase_stored" in [each["code"] for each in node.status()["findings"]])

    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        look(node)
        system_service.install(home, passphrase=PASSPHRASE)
        look(node)
        assert system_service.install(home, passphrase=PASSPHRASE, unattended=True).unattended
        assert (tmp_path / "kept").read_text() == PASSPHRASE
        look(node)
        unit = units / "p2pmed-mu.service"
        unit.write_text(unit.read_text().replace(" --unattended", ""))  # as 0.9.0 wrote it
        look(node)
        async with pages_of(node, PASSPHRASE) as pages:
            assert "p2pmed service install --home" in await pages.get("/today")
    assert found == [False, False, False, True]


@pytest.mark.linux("systemd")
async def test_a_countys_secret_would_open_its_adopted_villages(units, tmp_path, monkeypatch):
    monkeypatch.setenv("P2PMED_CHEAP_KEYSTORE", "1")
    county, village = tmp_path / "shan", tmp_path / "mu"
    invite(county, role="county", place="shan", passphrase=PASSPHRASE)
    invite(village, role="clinic", place="mu", passphrase=PASSPHRASE)
    invitation = invite(village, role="county", passphrase=PASSPHRASE)
    system_service.install(county, passphrase=PASSPHRASE)
    async with open_node(county, passphrase=PASSPHRASE, network=False) as node:
        with pytest.raises(Conflict, match="adopted villages"):
            await node.inner.adoptions.adopt(invitation, "", 0)
        system_service.install(county)
        await node.inner.adoptions.adopt(invitation, "", 0)
    with pytest.raises(Conflict, match="adopted villages"):
        system_service.install(county, passphrase=PASSPHRASE)


async def test_unattended_reading_outlasts_idle_time(tmp_path):
    home = enrolled_home(tmp_path / "mu")
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        sessions = node.sessions
        await node.service("staff").add("Aye", words=NEW_PASSPHRASE, roles=["nurse"])
        await sessions.sign_in(NEW_PASSPHRASE, "Aye")
        sessions._is_keeper_lasting, sessions._idle_s = True, 0
        await until(lambda: "Aye" not in sessions.signed_in(), "the nurse is signed out")
        assert sessions.signed_in() == ["keeper"]


@pytest.mark.parametrize("names", [("木村", "县医院"), ("a/p2pmed-home", "b/p2pmed-home")])
@pytest.mark.linux("systemd")
def test_two_homes_are_two_services(names, units, tmp_path):
    """The first keeps the name that released versions gave it."""
    first, second = (bare_home(tmp_path / each) for each in names)
    one = system_service.install(first).service
    with pytest.raises(NotFound):
        system_service.remove(second)
    other = system_service.install(second).service
    assert one in ("p2pmed", "p2pmed-p2pmed-home")
    assert system_service.install(first).service == one != other
    assert system_service.remove(first) == one
    assert system_service.install(second).service == other
    assert [each.stem for each in units.iterdir()] == [other]


@pytest.mark.linux("systemd")
def test_a_passphrase_that_no_longer_opens_leads_to_waiting(units, tmp_path, monkeypatch):
    """systemd accepts both units, also for a program below a folder with a space."""
    (program := tmp_path / "My Programs").symlink_to(sys.executable)
    monkeypatch.setattr(system_service, "_program", lambda: [str(program), "-m", "p2pmed"])
    home = enrolled_home(tmp_path / "mu")
    assert system_service.install(home, passphrase=PASSPHRASE).tpm
    told = (tmp_path / "told").read_text()
    assert "--with-key=host+tpm2 --tpm2-pcrs= " in told
    assert "systemctl restart --no-block p2pmed-mu" in told
    main, waiting = units / "p2pmed-mu.service", units / "p2pmed-mu.waiting.service"
    wanted = {"OnFailure=%N.waiting.service", "RestartPreventExitStatus=243"}
    assert wanted <= set(main.read_text().splitlines())
    assert "--wait\n" in waiting.read_text()
    assert "Credential" not in waiting.read_text()
    if shutil.which("systemd-analyze"):
        done = subprocess.run(["systemd-analyze", "verify", main, waiting], capture_output=True)
        assert (done.returncode, b"p2pmed-mu" in done.stderr) == (0, False), done.stderr
    system_service.install(home)
    assert list(units.iterdir()) == [main]


@pytest.mark.linux("systemd")
def test_a_service_writes_to_its_home_and_to_sticks_only(tmp_path: Path) -> None:
    """Other files are brought to it by the command that names them."""
    lines = unit_text(tmp_path, program="p2pmed", user="1000", secret=None).splitlines()
    assert {"ProtectSystem=strict", "PrivateTmp=yes", f'ReadWritePaths="{tmp_path}"'} <= set(lines)


@pytest.mark.linux("systemd")
def test_a_home_that_no_service_could_name_is_refused(tmp_path: Path) -> None:
    """A quotation mark would end the path in the unit file."""
    with pytest.raises(ConfigError, match="path"):
        unit_text(tmp_path / 'a"b', program="p2pmed", user="root", secret=None)


@pytest.mark.skipif(sys.platform == "win32", reason="ufw is Linux's")
def test_ufw_is_found_in_any_language(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """It answers in the language of its environment, so it is asked in none."""
    ufw = tmp_path / "ufw"
    ufw.write_text(
        '#!/bin/sh\n[ "${LANGUAGE:-$LC_ALL}" = C ] && echo Status: active || echo Estado: activo\n'
        'echo "$*" >> "$0.log"\n'
    )
    ufw.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("LANGUAGE", "es")
    assert open_firewall(7421) == ("ufw", [])
    asked = (tmp_path / "ufw.log").read_text().splitlines()
    assert asked[1:] == ["allow 7421/tcp", f"allow {beacon.PORT}/udp", "allow 5353/udp"]


async def test_a_start_without_passphrase_waits_for_a_person(tmp_path: Path) -> None:
    """It says what to do, refuses another passphrase, and goes on with the right one."""
    create_network(tmp_path / "authority", "Shan", PASSPHRASE, cheap=True)
    home = tmp_path / "home"
    init_home(home, name="a", roles=["clinic"], place="a", passphrase=PASSPHRASE, cheap=True)
    self_enrol(tmp_path / "authority", PASSPHRASE, home, PASSPHRASE)

    async def say(operation: str, **values: Any) -> dict[str, Any]:
        return await call_running_node(home, operation, values, lambda told: None)

    waiting = asyncio.ensure_future(wait_for_passphrase(home))
    while not await is_served(home):
        await asyncio.sleep(0.01)
    with pytest.raises(Locked, match="waits for its passphrase") as caught:
        await say("general.status")
    assert "p2pmed unlock" in caught.value.hint
    with pytest.raises(Locked, match="passphrase"):
        await say("session.unlock", words="another passphrase")
    assert not waiting.done()
    assert (await say("session.unlock", words=PASSPHRASE))["why"] == "the node starts now"
    assert await waiting == PASSPHRASE
    assert not await is_served(home)
