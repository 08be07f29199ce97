"""Each role comes back from one backup alone, after all other machines are gone."""

import asyncio
import os
import re
import shutil
from contextlib import AsyncExitStack

import pytest

import p2pmed
from p2pmed.app.admin.formatters import backed_up
from p2pmed.app.backup.backup_file import back_up_stopped, restore_home
from p2pmed.errors import ConfigError, P2pmedError
from p2pmed.identity.roles import Role
from p2pmed.medical import ClinicVisit, VisitDiagnosis
from p2pmed.node.functions import all_functions
from p2pmed.node.joining.invitations import read_invitation
from p2pmed.testing import until
from tests.harness import skipping_time
from tests.harness.ways_in import by_python
from tests.node.joining.test_villages import Beds, invite, joined, quick  # noqa: F401

ROLES = [each.value for each in Role if each is not Role.AUTHORITY]
EVERY_RUN = ("device", "clinic")
PICTURE = os.urandom(50_000)
OF_THE_MACHINE = re.compile(
    r"general\.(status|logs|peers|metrics)|(mesh|storage|bundle|update)\..*"
    r"|attach\.status|security\.log|patient\.reads"
)
"""Operations about this computer's disk, connections and ledger, or about the readings before."""
OF_THE_MOMENT = {"news", "at"}
"""Fields with the time of the last block, or of the call."""


async def readings(node, patient):
    """The answer or refusal of each reading operation that needs at most a patient."""
    found = {}
    for function in all_functions() if node.has_medicine else ():
        for act in function.acts():
            needed = {each.name for each in act.parameters if each.needed}
            if act.changes or OF_THE_MACHINE.fullmatch(act.operation) or not needed <= {"patient"}:
                continue
            try:
                values = dict.fromkeys(needed, patient.hex())
                answer = await by_python(node, function, act, values)
                found[act.operation] = {k: v for k, v in answer.items() if k not in OF_THE_MOMENT}
            except P2pmedError as error:
                found[act.operation] = type(error).__name__
    return found | {"rows": dict(await node.machine(Beds).read())}


async def admit(node, other):
    await other.facility.join(node.desk.describe(node.key).place)
    await asyncio.sleep(5)
    await node.facility.admit(other.key)


async def work(node, other, role):
    """The other laptop takes a file. Returns a patient, and how to read that file."""
    await other.machine(Beds).take("A1", "Wang")
    if role not in ("clinic", "hospital", "county"):
        name = await other.files.put(PICTURE)
        return bytes(16), lambda at: at.files.get(name)
    patient, _ = await node.patients.register(family="Wang", birth_date="1980-01-02")
    await node.visits.save(patient, ClinicVisit(diagnoses=(VisitDiagnosis("Gout"),)))
    added = await other.attachments.add(PICTURE, copies=1)

    async def read(at):
        async with at.attachments.open(added.link) as reader:
            return await reader.read(0, len(PICTURE))

    return patient, read


@pytest.mark.parametrize(
    "role", [e if e in EVERY_RUN else pytest.param(e, marks=pytest.mark.lengthy) for e in ROLES]
)
def test_a_role_reads_and_invites_as_before(tmp_path, role):
    async def main(_):
        async with AsyncExitStack() as stack:
            text = invite("old/first", role, "shan")
            node = await stack.enter_async_context(joined("old/first", None, Beds))
            other = await stack.enter_async_context(joined("old/other", text, Beds, near=[node]))
            if role == "clinic":
                await admit(node, other)
            patient, read = await work(node, other, role)
            await asyncio.sleep(10)
            before, network = await readings(node, patient), node.network
            made = await node.service("backups").make(tmp_path / "backup")
        assert (made.attachments, made.attachments_missing, made.root_left_out) == (1, 0, False)
        shutil.rmtree("old")
        restore_home(tmp_path / "backup", tmp_path / "first", moved=True)
        assert invite("first", role, "shan") == text, "the open invitation"
        for_county = read_invitation(invite("first", "county", "shan/north"))
        assert for_county.issuer.network_id == network
        async with joined("first", None, Beds) as node:
            await node.machine(Beds).take("A1", "Li")
            assert await read(node) == PICTURE
            after = await readings(node, patient)
        assert len(before) > (100 if role != "device" else 0)
        assert [(before[e], after[e]) for e in before if after[e] != before[e]] == []

    (tmp_path / "old").mkdir()
    skipping_time.run(main, 1)


async def test_a_root_key_without_a_passphrase_is_left_out_and_named(tmp_path):
    async with joined("depot", p2pmed.invite("depot"), Beds, passphrase=None):
        pass
    made = back_up_stopped(tmp_path / "depot", tmp_path / "backup")
    assert made["root_left_out"]
    assert any(str(tmp_path / "depot" / "root") in line for line in backed_up(made))
    restore_home(tmp_path / "backup", tmp_path / "new")
    with pytest.raises(ConfigError):
        p2pmed.invite("new")
    shutil.copytree("depot/root", "new/root")
    assert p2pmed.invite("new")


def test_a_countys_backup_has_its_adopted_villages(tmp_path):
    async def main(_):
        invite("shan", "county", "shan")
        async with joined("depot", p2pmed.invite("depot"), Beds, passphrase=None) as depot:
            await depot.machine(Beds).take("A1", "Wang")
            async with joined("shan", None, Beds) as county:
                await county.mesh.adopt(p2pmed.invite("depot", role="county"))
                office = county.mesh.adopted["depot"]
                office.dial(f"127.0.0.1:{depot.port}")
                await until(office.machine(Beds).places, "the rows")
                await asyncio.sleep(5)
                made = await county.service("backups").make(tmp_path / "backup")
        assert (made.adopted, made.adopted_left_out) == (["depot"], [])
        (tmp_path / "shan/adopted/depot/node.db").write_bytes(b"spoilt" * 1_000)
        spoilt = back_up_stopped(tmp_path / "shan", tmp_path / "second")
        assert (spoilt["adopted"], spoilt["adopted_left_out"]) == ([], ["depot"])
        shutil.rmtree("shan"), shutil.rmtree("depot")
        assert restore_home(tmp_path / "backup", tmp_path / "new")["adopted"] == ["depot"]
        async with joined("new", None, Beds) as county:
            assert await county.mesh.adopted["depot"].machine(Beds).get("A1") == "Wang"

    skipping_time.run(main, 1)
