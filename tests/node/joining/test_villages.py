"""Villages and their county by ``invite`` and ``join``: founding, merging, recovery, adoption."""

from __future__ import annotations

import asyncio
import dataclasses
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from datetime import datetime, time
from pathlib import Path
from typing import Any

import pytest

import p2pmed
from p2pmed.app.admin.control_client import is_served
from p2pmed.app.backup import daily_backup
from p2pmed.app.drives import exchange
from p2pmed.app.staff.reset_envelope import open_envelope
from p2pmed.app.staff.staff_roles import roles_at
from p2pmed.cli import main
from p2pmed.errors import REQUEST_ERRORS
from p2pmed.functions.roles import StaffRole
from p2pmed.kinds import Table, Wire, transaction
from p2pmed.medical import Commission, Demographics, Dispense, PatientName, Recall
from p2pmed.medical.exchange.province import upkeep as province
from p2pmed.medical.oversight.reports import definitions
from p2pmed.medical.public_health.outbreaks import thresholds
from p2pmed.medical.supply.drugs import shipped_again
from p2pmed.medical.supply.stockbook import MovementEnd, MovementEndKind, balance, own_place
from p2pmed.mesh.maps.rules import KeyWrite, MapWrites, Owner, Scope
from p2pmed.node.admin import meshes
from p2pmed.node.application import Application
from p2pmed.node.home import setup
from p2pmed.node.home.config import read_config
from p2pmed.node.joining import adoption, invitations, join
from p2pmed.storage.home import lock_home
from p2pmed.testing import PASSPHRASE, until

GTIN = "09506000134352"
EXPIRY_DAY = 40_000
MU = "shan/adopted/mu"


class Beds(p2pmed.Machine[str]):
    @p2pmed.command
    def take(self, bed: str, who: str) -> str:
        return self.rows.setdefault(bed, who)


@pytest.fixture(autouse=True)
def quick(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Folders are named relative to ``tmp_path``, and keys are sealed at the lowest cost."""
    seal = setup.seal_secret
    for module in (setup, invitations):
        monkeypatch.setattr(module, "seal_secret", lambda *given, **_: seal(*given[:2], True))
    monkeypatch.setattr(setup, "USUAL_STRETCH_COST", setup.CHEAP)
    monkeypatch.setattr(meshes, "LISTEN_S", 0)
    monkeypatch.setattr(province, "COMPARE_S", 0.1)
    monkeypatch.setattr(adoption, "LOOK_S", 0.1)
    monkeypatch.setenv("P2PMED_PASSPHRASE", PASSPHRASE)
    monkeypatch.chdir(tmp_path)


def invite(folder: str, role: str, place: str = "") -> str:
    return p2pmed.invite(folder, role=role, place=place, passphrase=PASSPHRASE)


def joined(
    folder: str, text: str | None = None, *machines: Any, near: Any = (), **more: Any
) -> Any:
    """Without peers it founds at once; with them it listens for as long as a test may last."""
    mesh = p2pmed.MeshPolicy(quiet_ms=600_000 if near else 0)
    config = p2pmed.Config(host="127.0.0.1", port=0, discovery=False, mesh=mesh)
    peers = [f"127.0.0.1:{node.port}" for node in near]
    more.setdefault("passphrase", PASSPHRASE)
    return p2pmed.join(folder, text, *machines, config=config, peers=peers, **more)


def meet(node: p2pmed.Node, *others: p2pmed.Node) -> None:
    for other in others:
        node.dial(f"127.0.0.1:{other.port}")


async def visit(node: p2pmed.Node) -> tuple[bytes, p2pmed.Receipt]:
    who = Demographics(patient=node.patients.new_pseudonym(), names=(PatientName(text="Wang"),))
    patient, _ = await node.patients.register(who)
    receipt = (await node.visits.record(patient, upper="128", lower="82")).receipt
    await receipt.final(timeout=90)
    return patient, receipt


async def texts(node: p2pmed.Node, patient: bytes) -> str:
    return " ".join(each.text for each in (await node.timelines.by_date(patient)).records)


async def command(*words: str) -> int:
    return await asyncio.to_thread(main, list(words))


def seats(node: p2pmed.Node) -> int:
    return len(node.mesh.status()["seats"])


@pytest.mark.lengthy
async def test_laptops_that_founded_apart_form_one_mesh_for_each_village() -> None:
    """Three of one village merge, also with another role; a second village stays apart, and the
    county anchors what each wrote alone. Machines and topics there are unknown to the county.
    """
    invite("shan", "county", "shan")
    mu, tam = invite("shan", "clinic", "shan/mu"), invite("shan", "clinic", "shan/tam")
    homes = {"a": mu, "b": mu, "c": invite("shan", "pharmacy", "shan/mu"), "t": tam}
    async with AsyncExitStack() as stack:
        a, b, c, t = [
            await stack.enter_async_context(joined(name, text, Beds, topics=True, seats=3))
            for name, text in homes.items()
        ]
        assert len({node.ledger for node in (a, b, c, t)}) == 4
        first, apart = a.ledger, t.ledger
        assert await b.machine(Beds).take("B1", "Wang") == "Wang"
        await t.topic("news").publish(b"")
        written = [(await visit(node))[1] for node in (b, t)]
        meet(c, a, b, t), meet(b, a)
        await until(
            lambda: all(n.ledger == first and seats(n) == 3 for n in (a, b, c)),
            "one mesh",
            seconds=120,
        )
        assert t.ledger == apart
        assert await c.machine(Beds).take("B1", "Li") == "Wang"
        written.append((await visit(a))[1])
        async with joined("d", mu, Beds, topics=True, near=[t, c]) as late:
            assert late.ledger == first
        county = await stack.enter_async_context(joined("shan"))
        meet(county, a, t)
        for receipt in written:
            await receipt.anchored(timeout=120)


async def test_a_county_anchors_a_village_by_bundles() -> None:
    """They never meet. An authority's folder invites both."""
    p2pmed.create_network("authority", "Shan", PASSPHRASE)
    async with (
        joined("mu", invite("authority", "clinic", "shan/mu")) as mu,
        joined("shan", invite("authority", "county", "shan")) as county,
    ):
        _, receipt = await visit(mu)
        await carry(mu, county)
        await until(
            lambda: county.mesh.villages().villages[0]["executed"], "the anchor", seconds=90
        )
        await carry(county, mu)
        await receipt.anchored(timeout=90)


async def carry(source: p2pmed.Node, target: p2pmed.Node) -> None:
    stick = Path(source.key.hex())
    await source.service("bundles").export(stick)
    await target.service("bundles").take_in(stick)
    stick.unlink()


async def test_a_county_closes_one_villages_invitation(monkeypatch: pytest.MonkeyPatch) -> None:
    """A refused laptop founds nothing; the other village's invitation goes on."""
    monkeypatch.setattr(join, "REFUSED_S", 0)
    invite("shan", "county", "shan")
    mu, tam = invite("shan", "clinic", "shan/mu"), invite("shan", "clinic", "shan/tam")
    for place in ("", "shan", "elsewhere/mu"):
        with pytest.raises(p2pmed.ConfigError, match="needs a place within 'shan'"):
            invite("shan", "clinic", place)
    async with joined("shan") as county:
        await (await county.close_invitation(place="shan/mu")).final(timeout=90)
        with pytest.raises(p2pmed.CredentialError, match="closed"):
            await joined("mu", mu, near=[county]).__aenter__()
    assert not Path("mu").exists()
    assert invite("shan", "clinic", "shan/tam") == tam
    assert invite("shan", "clinic", "shan/mu") != mu


@pytest.mark.lengthy
@pytest.mark.parametrize(("engine", "wanted"), [("raft", 3), ("bft", 1)])
async def test_one_call_recovers_a_lost_quorum(engine: str, wanted: int) -> None:
    """Two of three seats are lost, or the only one. A follower and a newcomer come along, and so
    does a lost seat that returns after all.
    """
    text, options = p2pmed.invite("a"), {"engine": engine, "seats": wanted, "passphrase": None}
    async with AsyncExitStack() as stack:
        lost = await stack.enter_async_context(AsyncExitStack())
        nodes: list[p2pmed.Node] = []
        for name, life in zip("abcd", (lost, lost, stack, stack), strict=True):
            nodes.append(
                await life.enter_async_context(joined(name, text, Beds, near=nodes, **options))
            )
            due = wanted if len(nodes) >= wanted else 1
            await until(lambda due=due: seats(nodes[-1]) == due, "a seat", seconds=90)
        a, _, c, d = nodes
        with pytest.raises(REQUEST_ERRORS, match="has its quorum"):
            await a.mesh.recover()
        await c.machine(Beds).take("B1", "Wang")
        await lost.aclose()
        await until(lambda: len(c.neighbours.now()) == len(d.neighbours.now()) == 1, "the loss")
        recovered = await c.mesh.recover()
        assert (recovered.founded, recovered.others) == (True, ())
        await until(lambda: d.ledger == recovered.ledger, "the follower", seconds=90)
        assert not (await d.mesh.recover()).founded
        for node in (c, d):
            assert await node.machine(Beds).take("B1", "Li") == "Wang"
        for name in "eb":
            async with joined(name, text, Beds, near=[c, d], **options) as node:
                await until(
                    lambda node=node: name == "e" or node.ledger == c.ledger, "b", seconds=90
                )
                assert node.ledger == recovered.ledger
                assert await node.machine(Beds).take(name, name) == name


@pytest.mark.parametrize("place", [pytest.param("", marks=pytest.mark.slow), "shan"])
async def test_a_county_adopts_a_village_that_began_alone(place: str) -> None:
    """Its past is anchored and verifies, its patients and stock stay, the hospital reads what it
    is granted, and the county's recall reaches it, once. Its authority has no say in the county.
    """
    invite("mu", "clinic", place), invite("shan", "county", "shan")
    async with joined("mu") as mu:
        patient, past = await visit(mu)
        packs = Commission(gtin=GTIN, lot="L", expiry=EXPIRY_DAY, serials=("1", "2"), maker=mu.key)
        await mu.submit(packs)
        spent = await mu.submit(Dispense(gtin=GTIN, serial="1"), patient=patient)
        assert (await spent.final(timeout=90)).verdict.applied
        async with joined("shan") as county:
            with pytest.raises(p2pmed.Invalid, match="not for a county"):
                await county.mesh.adopt(invite("mu", "clinic", place))
            adopted = await county.mesh.adopt(invite("mu", "county"))
            assert await county.mesh.adopt(invite("mu", "county")) == adopted
            hospital = county.mesh.adopted["mu"]
            stored = read_config(Path(adopted.home, "p2pmed.toml").read_bytes())
            assert (stored.host, stored.discovery) == ("127.0.0.1", False)
            meet(mu, hospital)
            await past.anchored(timeout=90), await spent.anchored(timeout=90)
            assert "128" not in await texts(hospital, patient)
            await (await mu.consent.grant(patient, hospital.box_key)).anchored(timeout=90)
            assert "upper 128 mmHg" in await texts(hospital, patient)
            assert [row["adopted"] for row in county.mesh.villages().villages] == ["mu"]
            assert county.find(past.id) is None
            await mu.close_invitation(role="county")
            await county.submit(Recall(gtin=GTIN, lot="L", reason="contaminated"))
            await until(
                lambda: [each for each in mu.alarms if each.kind == "recall"], "it", seconds=90
            )
            refused = await mu.submit(Dispense(gtin=GTIN, serial="2"), patient=patient)
            assert (await refused.decided(timeout=90)).verdict.code == "lot_recalled"
            written = hospital.status()["own_next"]
        async with joined("shan") as county:
            meet(mu, county.mesh.adopted["mu"])
            await (await visit(mu))[1].anchored(timeout=90)
            logs, hospital = mu.desk.logs, county.mesh.adopted["mu"]
            own = hospital.inner.replica.local_log.key
            assert not list(logs.of_kinds(own, written, logs.next_seq(own), ["drug.recall"]))
    for home in ("mu", adopted.home):
        assert await command("verify", "--home", home) == 0


async def test_one_stick_serves_an_adopted_village_and_a_pack_given_twice_is_found(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The county's own node takes the stick; its report definition travels back on it too."""
    monkeypatch.setattr(exchange, "QUIET_S", 0)
    invite("mu", "clinic", "hill"), invite("shan", "county", "shan")
    (stick := Path("stick")).mkdir()
    async with joined("mu") as mu, joined("shan") as county:
        for node in (county, mu):
            patient, _ = await visit(node)
            await node.submit(
                Commission(gtin=GTIN, lot="L", expiry=EXPIRY_DAY, serials=("1",), maker=node.key)
            )
            spent = await node.submit(Dispense(gtin=GTIN, serial="1"), patient=patient)
            assert (await spent.final(timeout=90)).verdict.applied
        await (await county.submit(definitions.starter(weekly=True))).final()
        await county.mesh.adopt(invite("mu/root", "county"))
        second = county.mesh.adopted["mu"]
        await exchange.exchange(mu, stick)
        assert (await exchange.exchange(county, stick))["imported"][0]["whole"]
        await until(lambda: county.discrepancies() and second.discrepancies(), "it", seconds=90)
        own, logs = second.inner.replica.local_log.key, second.desk.logs
        await until(
            lambda: list(logs.of_kinds(own, 0, logs.next_seq(own), ["report.define"])), "the table"
        )
        await soon(lambda: second.desk.readers_at("county/shan"))
        await exchange.exchange(county, stick)
        assert all(row["whole"] for row in (await exchange.exchange(mu, stick))["imported"])
        await spent.anchored(timeout=90)
        await until(mu.discrepancies, "the discrepancy in the village", seconds=90)
        await mu.referrals.send(patient, "county/shan", reason="fits")
        await mu.reports.sign()
        await exchange.exchange(mu, stick), await exchange.exchange(county, stick)
        await soon(lambda: "adopted_referrals" in codes(county))
        await soon(lambda: "signed" in [each.state for each in county.reports.totals().places])
        monkeypatch.setattr(daily_backup, "mounted_drives", lambda: [stick])
        monkeypatch.setattr(daily_backup, "mount_of", lambda _: stick)
        monkeypatch.setattr(daily_backup, "share_a_disk", lambda *_: False)
        assert "mu" in (await county.service("drives").add()).adopted


@pytest.fixture
async def adopted(request: Any, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Any]:
    """A village at the place of the parameter, and the county that has adopted it."""
    invite("mu", "clinic", getattr(request, "param", "shan")), invite("shan", "county", "shan")
    async with joined("mu") as mu, joined("shan") as county:
        await county.mesh.adopt(invite("mu", "county"))
        office, hospital = county.mesh.adopted.values()
        await soon(lambda: office.desk.describe(hospital.key).place)
        meet(mu, office)
        await soon(lambda: mu.desk.describe(hospital.key).place and hospital.ledger)
        await soon(lambda: county.desk.adopted()[MU].device)
        yield mu, county


async def soon(holds: Any) -> None:
    await until(holds, "the other side", seconds=90)


def codes(node: p2pmed.Node) -> list[str]:
    return [each.code for each in node.findings.now()]


@pytest.mark.parametrize(
    "adopted", ["shan", pytest.param("", marks=pytest.mark.slow)], indirect=True
)
async def test_an_adopted_village_refers_and_is_counted(adopted: Any) -> None:
    """The hospital reads only what was referred. The village's place may be the county's too."""
    mu, county = adopted
    hospital, (patient, _) = county.mesh.adopted["mu.hospital"], await visit(mu)
    sent = (
        await mu.referrals.send(
            patient, "shan/shan" if own_place(mu.desk) else "county/shan", reason="fits"
        )
    ).receipt
    await soon(lambda: "adopted_referrals" in codes(county))
    assert (await hospital.referrals._letter(sent.id)).reason == "fits"
    assert "128" not in await texts(hospital, patient)
    await hospital.referrals.accept(sent.id)
    await soon(lambda: mu.referrals._by_id(sent.id).row.accepted)
    await soon(lambda: "adopted_referrals" not in codes(county))

    def standing() -> dict[str, str]:
        with county.sessions._serving():
            return {each.place: each.state for each in county.reports.totals().places}

    assert standing() == {"shan": "missing", MU: "missing"}
    last_month = datetime.combine(mu.reports.period()[0].first, time(12)).timestamp()
    await mu.visits.record(patient, reasons=["cough"], at=int(last_month * 1000), sure=True)
    await mu.visits.record(patient, confirmed=["measles"])
    await mu.outbreaks.send()
    await mu.reports.sign()
    await soon(lambda: standing() == {"shan": "missing", MU: "signed"})
    assert any(county.reports.totals().places[1].cells.values())
    assert county.reports.totals().rows == (await mu.reports.show()).rows
    villages = (await county.outbreaks.course("measles")).villages
    assert {each.village: each.weeks[-1].cases for each in villages} == {"shan": 0, MU: 1}
    await county.outbreaks.publish(thresholds.SHEET.example, villages=("Nawng",))
    await soon(lambda: mu.outbreaks.table().villages)
    await county.service("tables").undo(county.service("tables").loads().loads[0].load)
    await soon(lambda: not mu.outbreaks.table().villages)
    county.sessions.lock()
    await soon(lambda: not county.mesh.adopted["mu"].sessions.unlocked)
    await county.sessions._unlock_default(PASSPHRASE)
    await soon(lambda: standing()[MU] == "signed")


async def test_an_adopted_village_gets_stock(adopted: Any) -> None:
    """What the village knows otherwise waits as a finding, until the county takes it back."""
    mu, county = adopted
    await mu.stock.item("mask", "Masks", unit="box")
    await mu.drugs.commission(GTIN, "L", "2079-01-31", ("own",))
    await (await mu.drugs.commission(GTIN, "M", "2078-01-31", ("old",))).receipt.anchored(
        timeout=90
    )
    for lot, serial in ("M3", "L1"):
        await county.drugs.commission(GTIN, lot, "2079-01-31", (serial,))
        assert await command("drugs", "ship", "--home", "shan", MU, GTIN, serial) == 0
    moved = {}
    for code in ("mask", "glove", "swab"):
        await county.stock.item(code, f"{code.title()}s")
        await county.stock.receive(code, "50", lot="A", expiry="2079-01-31")
        moved[code] = (await county.stock.move(code, "20", MU)).receipt.id

    def coming() -> list[int]:
        return [
            balance(mu.state(), MovementEnd("shan", MovementEndKind.WAY), code) for code in moved
        ]

    await soon(lambda: coming() == [0, 20, 20] and mu.drugs.stock().coming)
    assert ("adopted_waits" in codes(county), county.drugs.stock().lots) == (True, ())
    assert county.drugs.trace(GTIN, "1").steps[-1].to.name == MU
    (shipment,) = mu.drugs.stock().coming
    await mu.drugs.receive(shipment.shipment)
    given = await mu.drugs.dispense(GTIN, "1", (await visit(mu))[0])
    assert (await given.receipt.final(timeout=90)).verdict.applied
    sent, office = (
        county.find(county.drugs.trace(GTIN, "1").steps[-1].id),
        county.mesh.adopted["mu"],
    )
    assert not [*shipped_again(sent.id, county.body(sent), county.state(), office.desk)]
    assert not (await mu.stock.receive("glove", "20", sent=True)).warnings
    await county.stock.undo(moved["mask"]), await county.stock.undo(moved["swab"])
    await county.drugs.ship(county.key, GTIN, ("3",))
    await soon(lambda: coming() == [0, 0, 0] and "adopted_waits" not in codes(county))
    assert [each.serials for each in county.drugs.stock().lots] == [("3",)]
    assert not county.discrepancies() + mu.discrepancies()


async def test_a_merge_waits_for_new_fields_and_keeps_fenced_calls(caplog: Any) -> None:
    """The younger ledger has the newer class. Of its calls only the one that conflicts fails."""

    def ward(*more: Any) -> Any:
        row = dataclasses.make_dataclass("Bed", [("who", str), *more])

        class Ward(p2pmed.Machine[row]):
            @p2pmed.command
            def put(self, key: str, token: int, fields: list[str]) -> None:
                if key in self.rows or self.leases.get("pen", 0) != token:
                    raise p2pmed.CommandFailed("no")
                self.rows[key] = row(*fields)

        return Ward

    invite("shan", "county", "shan")
    text, old, new = invite("shan", "clinic", "shan/mu"), ward(), ward(("allergy", str, ""))
    async with AsyncExitStack() as first:
        east = await first.enter_async_context(joined("east", text, old))
        await east.machine(old).put("1", 0, ["Wang"])
        async with joined("west", text, new) as west:
            async with west.machine(new).lease("pen", 60) as lease:
                for key in "12":
                    await west.machine(new).put(key, lease.token, ["Li", "penicillin"])
            meet(west, east)
            await until(lambda: "waits to merge" in caplog.text, "the finding", seconds=90)
            await first.aclose()
            async with joined("east", text, new, near=[west]) as east:
                await until(lambda: west.ledger == east.ledger, "the merge", seconds=90)
                rows = await east.machine(new).read()
                assert (rows["1"].who, rows["2"].allergy) == ("Wang", "penicillin")
                await until(lambda: "1 calls of Ward failed" in caplog.text, "the warning")


async def test_an_adopted_home_that_cannot_run_does_not_stop_the_county() -> None:
    """A port that is taken leaves no home. Two villages of one name get a folder each, and one
    that is in use at the county's start is passed over.
    """
    invite("shan", "county", "shan")
    for folder in ("one/mu", "two/mu"):
        invite(folder, "clinic", "shan")
    async with joined("shan") as county:
        with pytest.raises(p2pmed.ConfigError, match=str(county.port)):
            await county.mesh.adopt(invite("one/mu", "county"), port=county.port)
        assert not [*Path("shan/adopted").iterdir()]
        one, two = [await county.mesh.adopt(invite(f"{n}/mu", "county")) for n in ("one", "two")]
    with lock_home(Path(one.home)):
        async with joined("shan") as county:
            assert {*county.mesh.adopted} == {two.name, f"{two.name}.hospital", "mu.hospital"}
            assert "shan/adopted/mu" in county.reports.places()
            assert "adopted_stopped" in [each.code for each in county.findings.now()]


async def test_an_invitation_that_version_0_3_kept_stays_open_beside_a_new_one() -> None:
    """It had one file for its one invitation, and no file that names the village."""
    text = invite("mu", "clinic", "shan")
    (kept,) = invitations._open_ones(Path("mu"))
    Path("mu/invitation").write_bytes(kept.key + kept.sealed)
    Path("mu/invitations").unlink(), Path("mu/village").unlink()
    assert invite("mu", "county") != text == invite("mu", "clinic", "shan")
    async with joined("mu", text) as mu:
        await mu.close_invitation(role="clinic")
    assert [each.credential.roles for each in invitations._open_ones(Path("mu"))] == [("county",)]


@pytest.mark.parametrize("by", ["delegation", "issuing key"])
async def test_a_county_that_was_enrolled_invites(by: str) -> None:
    """With its own key if that may issue, or with the key and passphrase for adding laptops."""
    clerk = PASSPHRASE if by == "delegation" else "the clerk's own words"
    p2pmed.create_network("authority", "Shan", PASSPHRASE)
    p2pmed.init_home("shan", name="Shan", roles=["county"], place="shan", passphrase=PASSPHRASE)
    delegate = ["clinic"] if by == "delegation" else []
    setup.self_enrol(Path("authority"), PASSPHRASE, Path("shan"), PASSPHRASE, delegate=delegate)
    if not delegate:
        p2pmed.create_issuing_key("shan", "authority", PASSPHRASE, clerk)
    text = p2pmed.invite("shan", role="clinic", place="shan/mu", passphrase=clerk)
    async with joined("mu", text) as mu, joined("shan") as county:
        meet(mu, county)
        await (await visit(mu))[1].anchored(timeout=90)
        assert (await (await county.close_invitation()).final(timeout=90)).verdict.applied


@pytest.mark.lengthy
async def test_adopted_homes_have_the_countys_people_and_passphrase() -> None:
    """Also where the county's passphrase changed while they did not run, as by its envelope."""
    words, new = "plum kettle river moss", "otter lantern gravel song"
    invite("mu", "clinic"), invite("shan", "county", "shan")
    async with joined("shan") as county:
        await county.mesh.adopt(invite("mu", "county"))
        there, staff = county.mesh.adopted["mu"].sessions, county.service("staff")
        await staff.add("Nora", words=words, roles=(StaffRole.NURSE,))
        with pytest.raises(p2pmed.Locked):
            await there.sign_in(new, "Nora")
        nora = await there.sign_in(words, "Nora")
        assert roles_at(there.folder)["Nora"] == (StaffRole.NURSE,)
        staff.remove("Nora")
        assert not there._is_here(nora)
        with pytest.raises(p2pmed.Locked, match="wrong name or passphrase"):
            await there.sign_in(words, "Nora")
        await staff.passwd(words=new, start=True)
        with pytest.raises(p2pmed.Locked):
            await there.sign_in(PASSPHRASE, "keeper")
        await there.sign_in(new, "keeper")
        paper = (await staff.envelope()).words
    open_envelope(Path("shan"), paper, words)
    async with joined("shan", passphrase=words) as county:
        assert county.mesh.adopted["mu"].sessions.unlocked


class Sample(Wire):
    number: str


SAMPLES = Table("depot.samples", Sample)


@transaction("depot.collected", Sample)
def collected(act, view):
    SAMPLES.put(view, act.body, act.body.number.encode())


class Depot(Application):
    def kinds(self):
        return [collected]


@pytest.mark.parametrize("way", ["kinds", "applications"])
async def test_adopted_homes_have_the_programs_classes(way: str) -> None:
    def own() -> dict[str, Any]:
        return {way: iter([collected if way == "kinds" else Depot()])}

    invite("shan", "county", "shan")
    async with (
        joined("mu", invite("mu", "clinic"), Beds, **own()) as mu,
        joined("shan", None, Beds, **own()) as county,
    ):
        receipt = await mu.submit(Sample(number="S-1"))
        answer = await mu.machine(Beds).take.with_receipt("B3", "Wang")
        await county.mesh.adopt(invite("mu", "county"))
        meet(mu, there := county.mesh.adopted["mu"])
        for each in receipt, answer.receipt:
            await each.anchored(timeout=90)
        assert [row.number for _, row in SAMPLES.scan(there.state())] == ["S-1"]
        [place] = there.machine(Beds).places()
        assert await there.machine(Beds, place=place).read(local=True) == {"B3": "Wang"}


async def test_commands_reach_an_adopted_home_whoever_serves_the_countys() -> None:
    """``p2pmed run`` opens its node with ``commands=False``, and serves that socket itself."""
    invite("shan", "county", "shan")
    async with joined("shan", commands=False) as county:
        await county.mesh.adopt(invite("mu", "county"))
        assert not await is_served(Path("shan"))
        assert await is_served(Path(MU))


@pytest.mark.promise("maps.md", "A county reads")
async def test_a_villages_map_outlasts_a_merge_and_reaches_only_the_county() -> None:
    invite("shan", "county", "shan")
    mu, tam = invite("shan", "clinic", "shan/mu"), invite("shan", "clinic", "shan/tam")
    async with (
        joined("a", mu) as a,
        joined("b", mu) as b,
        joined("t", tam) as t,
        joined("shan") as county,
    ):
        written = [await node.map("beds").set("B1", {n: n}) for node, n in zip((a, b, t), "abt")]
        await county.map("beds").set("B1", "the county's own")
        forged = KeyWrite("B2", b"1", Scope.VALUE, (), ())
        others = Owner("shan/mu", False), Owner("shan", True)
        written += [await t.submit(MapWrites(owner, "beds", (forged,))) for owner in others]
        meet(b, a)
        await until(lambda: a.ledger == b.ledger, "one mesh", seconds=90)
        meet(county, a, t)
        await until(lambda: all(county.find(each.id) for each in written), "all", seconds=90)
        assert (
            await a.map("beds").get("B1") == await b.map("beds").get("B1") == {"a": "a", "b": "b"}
        )
        assert await county.map("beds", place="shan/mu").read() == {"B1": {"a": "a", "b": "b"}}
        assert await county.map("beds", place="shan/tam").read() == {"B1": {"t": "t"}}
        assert await county.map("beds").read() == {"B1": "the county's own"}
        assert county.map("beds").places() == ["shan/mu", "shan/tam"]
        with pytest.raises(p2pmed.NotFound):
            await county.map("beds", place="shan/lu").get("B1")
        with pytest.raises(p2pmed.Denied):
            await county.map("beds", place="shan/mu").delete("B1")
        meet(t, a)
        await written[0].anchored(timeout=90)
        assert (await t.map("beds").get("B1"), t.map("beds").places()) == ({"t": "t"}, [])
