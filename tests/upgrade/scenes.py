"""What the releases' own tests put into no ledger. ``freeze.py`` runs these under a release.

They assert nothing, since whatever the release does is right. One that needs a later release fails.
"""

import asyncio
import time
from contextlib import AsyncExitStack, suppress

import msgspec.inspect as types
import pytest

import p2pmed
from p2pmed.medical import kinds
from p2pmed.testing import Simulation
from p2pmed.testing.homes import PASSPHRASE, local_network, until

ALONE = p2pmed.MeshPolicy(auto=False, follow=False)
GTIN, PATIENT, DAY_MS = "09506000134352", b"a patient's name", 86_400_000


def _least(wanted):
    length = getattr(wanted, "min_length", None) or 0
    match wanted:
        case types.StructType():
            return wanted.cls(**{e.name: _least(e.type) for e in wanted.fields if e.required})
        case types.VarTupleType():
            return (_least(wanted.item_type),) * length
        case types.BytesType():
            return b"x" * length
        case types.StrType():
            return "x" * length
        case types.IntType():
            return max(wanted.ge or 0, 0)
        case types.EnumType():
            return next(iter(wanted.cls))
    return False


def body(name, version=1, /, **given):
    """A type's body; the fields that are not given have their least values."""
    kind = next(each for each in kinds() if (each.name, each.version) == (name, version))
    wanted = types.type_info(kind.body)
    needed = (each for each in wanted.fields if each.required and each.name not in given)
    return wanted.cls(**{each.name: _least(each.type) for each in needed}, **given)


class World(Simulation):
    def mesh(self, place, *roles, seats=1):
        """Validators with a ledger of their own."""
        accepts = p2pmed.MeshPolicy(auto=True, size=20, roles=(), follow=False)
        named = {"roles": roles, "place": place, "policy": accepts if seats > 1 else ALONE}
        nodes = [self.add_node(f"{place}-{each}", **named) for each in range(seats)]
        self.run_for(3_000)
        self.found(nodes[0], nodes, name=place.replace("/", " "))
        self.run_for(3_000)
        return nodes

    def write(self, node, written, **more):
        self.submit(node, p2pmed.Draft(body=written, **more))
        self.run_for(3_000)


@pytest.fixture
def world():
    return World(1)


def test_a_sum(world):
    from p2pmed.medical.oversight.reports.rules import Line

    (clinic,), (county,) = world.mesh("shan/mu", "clinic"), world.mesh("shan", "county")
    for step in ("give", "bad", "agree", "part", "table"):
        world.write(clinic, body(f"sum.{step}"))
    world.write(county, body("sum.close"))
    line = Line(row="seen", label="Seen", count="visits")
    definition = body("report.define", calendar="gregorian", lines=(line,))
    world.write(county, body("sum.open", period="2026-03", definition=definition))
    world.write(county, body("county.news"))


def test_rare_entries(world):
    (mu,), (insurer,) = world.mesh("shan/mu", "clinic"), world.mesh("shan/town", "insurer")
    world.write(mu, body("exam.windows"))
    world.write(mu, body("epcis.location", gln="9506000134352"))
    world.write(insurer, body("scheme.standing"))
    world.write(mu, body("county.ask"), subject=PATIENT)
    world.write(mu, body("log.witness"), refs=(mu.core.logs.author_log(mu.core.own_log).head,))


def test_detailed_rules(world):
    (county,) = world.mesh("shan", "county")
    world.write(county, body("medicine.rules", 2))


def test_a_card_is_noticed(world):
    (province,) = world.mesh("province", "authority")
    world.write(province, body("card.notice"))


def test_the_time_is_set(world):
    """One of four validators is not enough, a stranger is refused, and tomorrow does nothing."""
    seats, (stranger,) = world.mesh("shan/mu", "clinic", seats=4), world.mesh("shan/lo", "clinic")
    today = seats[0].home.chain.time_ms // DAY_MS
    follower = world.add_node("follower", roles=("clinic",), place="shan/mu")
    world.run_for(10_000)
    for node, day in ((follower, 0), (seats[0], 9), (seats[1], 9), (seats[0], -1), (seats[1], -1)):
        world.write(node, body("time.set", day=today + day))
    world.write(stranger, body("time.set", day=today))
    world.write(world.add_node("new", place="shan/ban", policy=ALONE), body("time.set", day=today))


def test_an_election(world):
    seats = world.mesh("shan/mu", "clinic", seats=2)
    for node in seats:
        world.write(node, body("mesh.ballot", approve=(seats[0].key,)))
    for node in seats:
        world.write(node, body("mesh.elect", seats=1))


def test_a_discrepancy_is_resolved(world):
    from p2pmed.wire.hashing import labelled_digest

    (county,), first, second = world.mesh("shan", "county"), b"1" * 32, b"2" * 32
    name = labelled_digest("discrepancy", first + second)
    resolution = body("discrepancy.resolve", discrepancy=name, reason="seen")
    world.write(county, resolution)
    world.write(county, body("discrepancy.report", first=first, second=second, reason="twice"))
    world.write(county, resolution)
    world.write(county, resolution)


def test_two_villages_hand_out_one_pack(world):
    (county,) = world.mesh("shan", "county")
    villages = [world.mesh(f"shan/{e}", "clinic", "manufacturer")[0] for e in ("mu", "tam")]
    pack = {"gtin": GTIN, "lot": "A1", "expiry": 50_000, "maker": villages[0].key}
    world.write(villages[0], body("drug.commission", serials=("1",), **pack))
    world.run_for(20_000)
    world.cut(*([each] for each in (county, *villages)))
    for node in villages:
        world.write(node, body("drug.dispense", gtin=GTIN, serial="1"), subject=PATIENT)
    world.mend()
    world.run_for(60_000)


def test_a_county_with_mended_code():
    from frozen_application import Refuelled, van

    has_bug = [True]
    world = World(1, extra_kinds=van(lambda act, view: 1 // 0 if has_bug else None))
    (county,), (mu,) = world.mesh("shan", "county"), world.mesh("shan/mu", "clinic")
    world.cut([county], [mu])
    world.write(mu, Refuelled(5))
    has_bug.clear()
    world.write(mu, Refuelled(7))
    world.mend()
    world.run_for(60_000)


def test_a_joint_step_comes_before_the_one_that_it_names(world):
    (mu,), (insurer,) = world.mesh("shan/mu", "clinic"), world.mesh("shan/town", "insurer")
    world.write(insurer, body("arbitration.close"), refs=(b"?" * 32,))
    world.run_for(120_000)
    world.write(mu, body("sum.bad"))


def test_a_village_copies_an_insurers_postings(world, monkeypatch):
    from p2pmed.medical.insurance.payments.rules import JournalPart
    from p2pmed.testing.own_part import Parts

    monkeypatch.setattr("p2pmed.replica.county_sync.copies.copy_server.CopyServer.can_serve", False)
    story = Parts(world, seats=1, insurers=1)
    story.form()
    part = JournalPart(quarter=8_100, to="shan/a", salt=bytes(16), readers=(), sealed=b"x")
    world.write(story.insurers[0], body("payments.post", parts=(part,)))
    world.run_for(20_000)


def test_an_update_resumes_an_entry_of_a_new_type(world):
    """The county has the edition before, when its village writes a type that only theirs has."""
    from p2pmed.kinds.registry import Registry

    newest, before, *_ = Registry(kinds()).editions.values()
    county = world.add_node("county", roles=("county",), place="shan", policy=ALONE)

    def restart(registry):
        world.crash(county)
        county.registry = registry
        world.start(county)
        world.run_for(60_000)

    restart(before)
    world.found(county, [county], name="county")
    (mu,) = world.mesh("shan/mu", "clinic", "county")
    for kind in (e for e in newest if not before.find(e.name, e.version) and not e.local):
        with suppress(TypeError, ValueError, p2pmed.P2pmedError):
            world.write(mu, body(kind.name, kind.version))
    restart(newest)


def test_a_mesh_closes(world):
    (mu,), (tam,) = world.mesh("shan/mu", "clinic"), world.mesh("shan/tam", "clinic")
    world.write(mu, body("mesh.close", into=tam.home.ledger))


def test_two_places_publish_one_key(world):
    for place in ("shan/mu", "shan/tam"):
        world.write(world.mesh(place, "clinic")[0], body("facility.key"))
    world.run_for(20_000)


def test_a_person_has_too_many_qualifications(world):
    """Those that have expired make room from edition 11 on."""
    (county,) = world.mesh("shan", "county")
    for holder, days in ((b"a" * 32, -1), (b"b" * 32, 100)):
        until_ms = county.home.chain.time_ms + days * DAY_MS
        issue = body(
            "qual.issue", holder=holder, valid_until=until_ms, role="doctor", scope=("record",)
        )
        world.submit(county, *[p2pmed.Draft(body=issue)] * 40)
        world.run_for(5_000)


def test_a_patient_of_a_closed_clinic_is_called(world):
    from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason

    (county,), (mu,) = world.mesh("shan", "county", "clinic"), world.mesh("shan/mu", "manufacturer")
    pack = {"gtin": GTIN, "lot": "A1", "expiry": 50_000, "maker": mu.key}
    world.write(mu, body("drug.commission", serials=("1",), **pack))
    world.run_for(20_000)
    world.write(county, Revocation(mu.key, EVERY_SERIAL, next(iter(RevocationReason)), "closed"))
    world.write(county, body("recall.called", gtin=GTIN, serial="1"))


async def test_guardians():
    """A guardian delegates and grants, and then loses her right; a card is another patient's."""
    from p2pmed.medical import Demographics, PatientName

    async with local_network("clinic", "clinic") as network:
        await network.found_mesh()
        (node, other), names = network.nodes, (PatientName(text="Wang"),)
        people = (Demographics(patient=node.patients.new_pseudonym(), names=names) for _ in "abc")
        child, mother, aunt = [await node.cards.enrol(each) for each in people]
        own, first, second = [await node.cards.open(e.card.text) for e in (child, mother, aunt)]

        now_ms = int(time.time() * 1_000)
        period = {"since_ms": now_ms - DAY_MS, "until_ms": now_ms + 100 * DAY_MS}

        def delegate(to, by, depth):
            keys = to.secrets.patient_key, to.secrets.sign_key
            return node.consent.delegate(child.patient, *keys, by=by, depth=depth, **period)

        given = await delegate(first, own, 1)
        acting = first.as_substitute(child.patient, given.id)
        await delegate(second, acting, 0)
        await node.consent.grant(child.patient, other.keys.box_public, by=acting, **period)
        await node.consent.revoke(child.patient, given.id)
        revocation = body("card.revoke", card=own.card, reason="lost")
        receipt = await node.submit(revocation, patient=mother.patient)
        with suppress(p2pmed.P2pmedError):  # since 0.10.0, final() raises the refusal
            await receipt.final(timeout=20)


@pytest.fixture
async def laptop(tmp_path, monkeypatch):
    """Opens a laptop of one village, or its county, with the machine ``Log``."""
    from frozen_application import Log

    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("P2PMED_CHEAP_KEYSTORE", "1")
    p2pmed.invite("shan", role="county", place="shan", passphrase=PASSPHRASE)
    text = p2pmed.invite("shan", role="clinic", place="shan/mu", passphrase=PASSPHRASE)
    async with AsyncExitStack() as every:

        def start(name, *near, stack=every, **more):
            mesh = p2pmed.MeshPolicy(quiet_ms=600_000 if near else 0)
            config = p2pmed.Config(host="127.0.0.1", port=0, discovery=False, mesh=mesh)
            named = {"config": config, "passphrase": PASSPHRASE, "seats": 1, **more}
            peers = [f"127.0.0.1:{each.port}" for each in near]
            joining = p2pmed.join(name, None if name == "shan" else text, Log, peers=peers, **named)
            return stack.enter_async_context(joining)

        start.log = lambda node: node.machine(Log)
        yield start


async def merge(guest, host):
    guest.dial(f"127.0.0.1:{host.port}")
    await until(lambda: guest.ledger == host.ledger, "the merge", seconds=60)


async def anchor(node, county):
    from p2pmed.mesh.county import anchored_height

    height = node.status()["height"]
    node.dial(f"127.0.0.1:{county.port}")
    await until(
        lambda: anchored_height(county.state(), node.ledger) >= height, "the anchor", seconds=30
    )
    await asyncio.sleep(3)  # until it is final, and the village has answered


async def test_a_row_repeats_its_argument(laptop):
    await laptop.log(await laptop("a", engine="raft")).put("quoted", "a long text " * 9)


async def test_a_command_deletes_over_256_rows(laptop):
    log = laptop.log(await laptop("a"))
    for prefix in "ab":
        await log.fill(prefix * 100, 200, 1)
    with suppress(p2pmed.P2pmedError):
        await log.clear()


async def test_a_history_overflows_after_a_deletion(laptop):
    log = laptop.log(await laptop("a"))
    await log.fill("k" * 100, 250, 1)
    await log.clear()
    for _ in range(24):
        await log.fill("", 3, 16_000)


async def test_a_purge(tmp_path):
    from frozen_application import Log

    config = p2pmed.Config(host="127.0.0.1", port=0, discovery=False)
    async with p2pmed.join(tmp_path, p2pmed.invite(tmp_path), Log, config=config) as node:
        await (log := node.machine(Log)).put("secret", "text")
        await log.clear()
        await log.purge()


async def test_two_laptops_meet_only_their_county(laptop):
    county = await laptop("shan")
    for name in "ab":
        async with AsyncExitStack() as stack:
            log = laptop.log(node := await laptop(name, stack=stack))
            await log.put("key", name)
            await anchor(node, county)


async def test_merges_in_a_row_and_their_county(laptop):
    """A call waits through the first merge, since its laptop is off."""
    county, (a, b, c) = await laptop("shan"), [await laptop(each) for each in "abc"]
    for node in (a, b, c):
        await laptop.log(node).put("key", node.key.hex())
    async with AsyncExitStack() as stack:
        await laptop.log(await laptop("bag", c, stack=stack)).put("bag", "")
    await merge(c, b)
    bag = await laptop("bag")
    late = asyncio.ensure_future(laptop.log(bag).put("key", "late"))
    await merge(bag, b)
    await asyncio.wait_for(late, 60)
    await merge(b, a)
    await anchor(a, county)
