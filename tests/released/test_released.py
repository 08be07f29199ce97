"""Programs written for a release get the same answers from this version (``tox -e released``)."""

from __future__ import annotations

import asyncio
import json
import random
import re
import shutil
import subprocess
import sys
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial

import pytest
from frequent_checkpoints import checkpoint_pages

from p2pmed import Config, medical, open_node
from p2pmed.testing.homes import PASSPHRASE, until
from p2pmed.values import replace
from tests.medical.record.test_typed_model import first
from tests.released.processes import PROGRAMS, Member

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

WRITTEN_FOR = {
    "0.1.0": ["packs"],
    "0.2.0": ["stock"],
    "0.3.0": ["counting", "application"],
    "0.4.0": ["packs", "stock", "tables", "directions"],
    "0.5.0": ["cashier"],
}
CORRECTED = {"tables": [("[0][1].summary.rows[1][5]", "31/03/2040", "2040-03-31")]}
"""By program, the old and new values that Upgrading announces."""
_OF_ONE_RUN = re.compile(r"[0-9a-f]{8,}|\d{4}-\d\d-\d\dT[\d:.+Z-]+")
"""Ids and times."""


def differences(old, new, path=""):
    """Where ``new`` lacks something of ``old``, or has another value. It may have more fields."""
    if isinstance(old, dict) and isinstance(new, dict):
        for name, value in old.items():
            yield from differences(value, new.get(name, "(missing)"), f"{path}.{name}")
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for at, pair in enumerate(zip(old, new, strict=True)):
            yield from differences(*pair, f"{path}[{at}]")
    elif _OF_ONE_RUN.sub("", json.dumps(old)) != _OF_ONE_RUN.sub("", json.dumps(new)):
        yield path, old, new


@pytest.mark.parametrize(
    ("release", "program"), [(e, program) for e, some in WRITTEN_FOR.items() for program in some]
)
def test_a_releases_program_gets_the_same_answers(environment, tmp_path, release, program):
    answers = []
    for version in (release, ""):
        (folder := tmp_path / (version or "now")).mkdir()
        command = [sys.executable, PROGRAMS / f"{program}.py"]
        subprocess.run(command, cwd=folder, env=environment(version), check=True)
        answers.append(json.loads((folder / "answers.json").read_text()))
    assert list(differences(*answers)) == CORRECTED.get(program, [])


@pytest.mark.parametrize("release", ["0.2.0", "0.3.0", "0.4.0"])
async def test_a_releases_records_are_followed_typed(environment, tmp_path, release):
    """The frozen home stands for 0.1.0, which had no visits or prescriptions."""
    command = [sys.executable, PROGRAMS / "chart.py"]
    run = partial(subprocess.run, command, cwd=tmp_path, env=environment(release), check=True)
    await asyncio.to_thread(run)
    async with open_node(tmp_path / "mu", passphrase=PASSPHRASE, network=False) as node:

        async def typed(wanted):
            return (await first(node.patients.follow(wanted))).typed

        assert (await typed(medical.Demographics)).birth_date == "1985-03-12"
        assert (await typed(medical.Encounter)).period_start
        assert [e.value.value for e in (await typed(medical.Observation)).components] == [138, 84]
        assert (await typed(medical.MedicationRequest)).quantity.value == 20
        assert (await typed(medical.MedicationDispense)).quantity.value == 14


async def test_a_releases_visit_is_read_back_and_corrected(environment, tmp_path):
    command = [sys.executable, PROGRAMS / "infusion.py"]
    run = partial(subprocess.run, command, cwd=tmp_path, env=environment("0.5.0"), check=True)
    await asyncio.to_thread(run)
    async with open_node(tmp_path / "mu", passphrase=PASSPHRASE, network=False) as node:

        def stock():
            return sorted(each.stock for each in node.medicines.find().medicines if each.stock)

        stored = await node.visits.read(bytes.fromhex((tmp_path / "visit").read_text()))
        (drip, line), visit = stored.visit.orders, stored.visit
        assert (drip.dose, drip.days, [each.dose for each in drip.additives]) == (500, 3, [2])
        assert (visit.measurements.systolic.value, visit.diagnoses[0].name) == (138, "Pneumonia")
        assert (visit.note, stored.others, stock()) == ("Crackles", (), [14, 17])
        same = await node.visits.amend(stored.record, visit)
        assert (same.removed, same.given, same.to_do) == ((), (), ())
        shorter = replace(visit, orders=(replace(drip, days=2), line))
        amended = await node.visits.amend(same.receipt.id, shorter)
        assert (len(amended.removed), stock()) == (2, [16, 18])
        assert {*(await node.visits.read(stored.record)).visit.orders} == {*shorter.orders}


async def test_a_village_of_0_6_goes_on_beside_an_updated_county(environment, tmp_path):
    """It gets a recall and each price that is whole for one tablet; the county gets its use."""
    command, how = (
        [sys.executable, PROGRAMS / "goods.py"],
        {"cwd": tmp_path, "env": environment("0.6.0")},
    )
    await asyncio.to_thread(partial(subprocess.run, [*command, "begin"], check=True, **how))
    config = Config(host="127.0.0.1", port=0, discovery=False)
    async with open_node(tmp_path / "county", passphrase=PASSPHRASE, config=config) as county:

        def lots(place):
            return {e.lot: e for e in county.stock.show(place).lying if e.place == place}

        amlodipine = "Amlodipine 5 mg tablet"
        assert json.loads((tmp_path / "answers.json").read_text()) == [
            {lot: each.amount for lot, each in lots("shan").items()},
            county.prices.check(amlodipine, "0.10").listed,
        ]
        await until(lambda: county.desk.knows("price.loose", 1), "the new rules", seconds=120)
        prices = "吲达帕胺片,2.5mg*30片,盒,4.50,CNY\n卡托普利片,25mg*100片,瓶,3.50,CNY\n"
        await county.tables.load("price.publish", f"name,规格,单位,amount,currency\n{prices}")
        note = "name,规格,unit,quantity,lot\n苯磺酸氨氯地平片,5mg,盒,10,A9\n"
        await county.tables.load(
            "stock.delivery", note, choose=("pack:苯磺酸氨氯地平片 5mg · 盒=28",)
        )
        await until(lambda: "M1" in lots("shan/mu"), "the village's stock")
        await county.medicines.recall(lots("shan/mu")["M1"].code, "M1", "contamination")
        await county.medicines.recall(amlodipine, "A1", "contamination")
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        mu = await asyncio.create_subprocess_exec(
            *command, "village", str(county.port), **pipes, **how
        )
        try:
            stopped, bills = json.loads(await asyncio.wait_for(mu.stdout.readline(), 180))
            assert (stopped, bills) == (["A1", "M1"], {"A2": 600, "I1": 450, "C1": None})
            left = {"M1": 300, "A1": 200, "A2": 170, "C1": 170, "I1": 20}
            await until(
                lambda: {lot: each.quantity for lot, each in lots("shan/mu").items()} == left,
                "the village's doses",
                seconds=120,
            )
        finally:
            mu.stdin.close()
            await asyncio.wait_for(mu.wait(), 150)


def test_homes_without_a_ledger_keep_what_was_honest_and_name_the_rest(environment, tmp_path):
    """The newest rules judge all their transactions again."""

    def run(release, what, folder):
        command = [sys.executable, "-P", PROGRAMS / "rights.py", what]
        subprocess.run(command, cwd=folder, env=environment(release), check=True)
        return json.loads((folder / f"{what}.json").read_text())

    (old := tmp_path / "old").mkdir()
    named = run("0.4.0", "write", old)
    new = shutil.copytree(old, tmp_path / "new")
    before, after = run("0.4.0", "look", old), run("", "look", new)
    changed = {name for e in before for name in before[e] if before[e][name] != after[e].get(name)}
    # Of the record whose card was replaced, Tam no longer reads the one entry.
    assert len(changed - named.keys()) == 1
    assert changed >= named.keys()
    for name in changed - named.keys():
        assert [each for each in before if before[each][name] != after[each][name]] == ["Tam"]
    assert run("", "report", new) == sorted(named)


def test_a_folder_goes_on_without_a_class_that_it_never_called(environment, tmp_path):
    def run(release, *words):
        command = [sys.executable, "-P", PROGRAMS / "uncalled.py", tmp_path / "mu", *words]
        return json.loads(subprocess.check_output(command, env=environment(release)))

    assert run("0.4.0", "Li") == run("", "He", "less") == [True, "Li"]


def without_passphrase(environment):
    return {name: value for name, value in environment.items() if name != "P2PMED_PASSPHRASE"}


@asynccontextmanager
async def mesh_of(environment, folder):
    """Two seats and a follower, each of which has called once."""
    invite = [sys.executable, "-P", "-m", "p2pmed", "invite", folder / "0"]
    text = await asyncio.to_thread(subprocess.check_output, invite, env=environment, text=True)
    members = [Member(folder / str(number), text.strip()) for number in range(3)]
    async with AsyncExitStack() as stack:
        for number, each in enumerate(members):
            stack.push_async_callback(each.stop)
            await each.start(environment, members)
            assert await each.ask("add") == number + 1
            await each.until(lambda _, seats, __, wanted=min(number + 1, 2): seats == wanted)
        yield members


async def test_a_mesh_goes_on_when_its_update_drops_a_class_that_it_never_called(
    environment, tmp_path
):
    old = without_passphrase(environment("0.4.0")) | {"WITH_UNCALLED": "1"}
    async with mesh_of(old, tmp_path) as members:
        before, *_ = await members[0].ask("show")
        await members[2].start(without_passphrase(environment()), members)
        assert [await each.ask("add") for each in members] == [4, 5, 6], "the follower goes on"
        for each in members[:2]:
            await each.start(without_passphrase(environment()), members)
        for each in members:
            await each.until(lambda rules, seats, _: rules != before and seats == 2)
        assert [await each.ask("add") for each in members] == [7, 8, 9]


@pytest.mark.parametrize("order", [(0, 1, 2), (2, 0, 1)], ids=["seats first", "follower first"])
@pytest.mark.parametrize("release", ["0.3.0", "0.4.0"])
async def test_a_mesh_is_updated_in_any_order(environment, tmp_path, release, order):
    """All go on calling, and the new rules come after the last update."""
    new = without_passphrase(environment())
    async with mesh_of(without_passphrase(environment(release)), tmp_path) as members:
        (before, *_), count = await members[0].ask("show"), 3
        for number in order:
            assert (await members[0].ask("show"))[0] == before
            await members[number].start(new, members)
            await asyncio.sleep(5)  # in which rules that did not wait would come
            assert [await each.ask("add") for each in members] == [count + 1, count + 2, count + 3]
            count += 3
        for each in members:
            await each.until(lambda _, __, knows_newer: not knows_newer)
        # The types of a mesh without medicine need not change with each release.
        assert release != "0.3.0" or (await members[2].ask("show"))[0] != before
        assert await members[2].ask("add") == count + 1


@pytest.mark.parametrize("order", [(0, 1, 2), (2, 0, 1)], ids=["seats first", "follower first"])
async def test_a_mixed_mesh_keeps_its_rows_until_and_after_they_are_packed(
    environment, tmp_path, order
):
    """Each burst is longer than a group of 0.5.0, and the later ones cause checkpoints."""
    old, new = (without_passphrase(environment(e)) | {"WITH_TABLE": "1"} for e in ("0.5.0", ""))
    dice, rows = random.Random(1), {}

    async def burst_at_each():
        for each in members:
            keys = map(str, dice.sample(range(900), 300))
            texts = {key: dice.randbytes(dice.choice([0, 200, 200])).hex() for key in keys}
            rows.update({key: text and rows.get(key, "") + text for key, text in texts.items()})
            assert await each.ask(json.dumps(texts)) == {k: e for k, e in rows.items() if e}

    async with mesh_of(old, tmp_path) as members:
        for number in order:
            await burst_at_each()
            await members[number].start(new, members)
        for each in members:
            await each.until(lambda _, __, knows_newer: not knows_newer)
        for each in members:
            await burst_at_each()
            await each.start(new, members)
        await burst_at_each()
    for number in order:
        assert await checkpoint_pages(tmp_path / str(number))
