"""A laptop that has left decrypts nothing new and changes nothing; nobody else is shut out."""

import pytest
from leaver_judge import HOSPITAL, LeaverWorld
from leaver_operations import Meddler
from own_keys import decrypted
from reader_histories import History

from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.medical.patient.consent.fresh_secrets import SecretSharing
from p2pmed.medical.patient.consent.reader_list import _ReaderList
from p2pmed.medical.record.access import ended_access
from p2pmed.medical.record.access.exposed_keys import ExposedKeys
from p2pmed.medical.transaction_types import medical_registry
from p2pmed.mesh.machine import MedicalMachine, _execute
from tests.medical.record.test_markers import only_here  # noqa: F401

pytestmark = pytest.mark.parametrize("way", ["one place"])
NEW_FACTS = """
    access.decline access.request access.secret arbitration.close arbitration.offer
    arbitration.seat arbitration.vote archive.seal attachment.add cashier.receipt cashier.settle
    claim.submit cold.hold cold.outside consult.reply consult.teach device.event device.register
    drug.commission drug.contents drug.dispense drug.pack drug.part drug.receive drug.return
    drug.seen drug.ship drug.unpack epcis.capture epcis.location feedback.bag fraud.note
    gift.pledge gift.request index.entry index.key match.entry patient.register patient.visitor
    payments.attest payments.extract prescription.give prescription.hold prescription.issue
    prescription.release price.paid rebates.note rebates.offer record.add record.dispute
    record.note record.part record.reseal referral.accept result.return scheme.claim
    scheme.extract scheme.policy scheme.premium scheme.report shred.receipt slot.book slot.offer
    surgery.checklist surgery.close surgery.event surgery.note surgery.plan teaching.consent
    vaccine.event vaccine.open waste.give waste.seal waste.take waste.treat
"""
"""They count beyond the point. Whoever reads a decline or a note asks for the point itself."""
NOT_THE_CLINICS = (
    *("audit.", "county.", "credential.", "device.health", "device.succeed", "entry.", "evidence."),
    *("facility.", "log.", "mesh.", "place.", "program.", "roots.", "sum.", "time.", "trial."),
    "map.",
)
"""Types about a device, its ledger, its membership or the maps of the whole mesh, and those that
their own readers judge."""


@pytest.fixture
async def world(laptops, opened_at):
    made = LeaverWorld(laptops, await opened_at("Shan", "county", "shan"), seed=0)
    made.hospital = await opened_at("Town", "hospital", HOSPITAL)
    return made


async def play(world, names, *steps):
    await world.begin_with(world.hospital, names)
    for step in steps:
        await world.take(*step.split())
    return await world.judge()


async def test_a_leaver_has_no_key_of_a_patient_without_a_card(world):
    steps = ("cardless B", "cardless A", "put_out A B", "note A", "first_card A", "first_card A")
    assert await play(world, "AB", *steps, "note A") == []


@pytest.mark.parametrize("leaving", ["put_out A B", "steal B"])
async def test_an_open_referral_is_answered_under_a_fresh_key(world, leaving):
    steps = ("cardless B", "refer B", "answer", leaving, "answer", "first_card A")
    assert await play(world, "AB", *steps) == []


@pytest.mark.parametrize("leaving", ["put_out A B", "steal B"])
async def test_so_is_a_referral_from_before_the_leavers_admission(world, leaving):
    await world.begin_with(world.hospital, "A", waiting="B")
    for step in ("cardless A", "refer A", "admit B", "settle B", "settle A", "answer"):
        await world.take(*step.split())
    (case,) = world.cases
    assert next(iter(case.words)) in decrypted(world.kept_keys["B"], [world.nodes["B"]], case.id)
    for step in (leaving, "answer"):
        await world.take(*step.split())
    assert await world.judge() == []


async def test_a_visitors_entries_are_closed_before_her_home_has_heard(world):
    steps = ("visitor B", "note A", "put_out_and_note A B", "note A")
    assert await play(world, "ABC", *steps) == []


@pytest.mark.parametrize("leaving", [("put_out A B", "meddle B"), ("meddle_unheard A B",)])
async def test_a_leaver_changes_nothing(world, leaving):
    steps = ("cardless B", "cardless B", "visitor A", "refer A", "link A", *leaving, "note A")
    assert await play(world, "AB", *steps) == []


@pytest.mark.lengthy
@pytest.mark.parametrize("seed", range(4))
async def test_generated_histories(world, seed):
    await world.begin_with(world.hospital, "ABC")
    assert await world.generated_faults(seed) == [], "; ".join(map(" ".join, world.log))


def test_each_type_is_a_change_with_a_title_or_a_new_fact(way):
    """A new type fails here until somebody has decided whether it waits."""
    types = medical_registry()
    written = {each.name for each in types if not each.roles or each.roles & CARE_ROLES}
    counting = {e for e in written - types.clinic_changes if not e.startswith(NOT_THE_CLINICS)}
    assert counting == {*NEW_FACTS.split()}
    assert types.clinic_changes <= {each.name for each in types if each.title}


@pytest.mark.slow
@pytest.mark.timeout(900)
@pytest.mark.usefixtures("only_here")
async def test_a_leaver_tries_every_operation_and_the_clinic_loses_nothing(world, tmp_path):
    await play(world, "AB", "cardless B", "refer A", "link A")
    (folder := tmp_path / "files").mkdir()
    a, b = world.nodes.values()
    meddler = Meddler.about(world.cases[0].id, folder, world.hospital, b)
    await meddler.furnish(a)
    await world.sync()
    before = await meddler.steady_at(a)
    done = await meddler.try_everything(b)
    await world.take("put_out", "A", "B")
    assert await meddler.lost_at(a, before) == []
    assert min(len(done), 2 * len(before)) > 150
    assert {"patient.retract", "erase.patient", "attach.drop", "stock.count"} <= done


def no_keys(*_):
    return frozenset()


def counts_at_once(machine, kind, act, view):
    return _execute(kind, act, view)


PLANTED = {
    "a cardless patient's key stays with the leaver": (
        (ExposedKeys, "holds_patient_key", no_keys),
        ("cardless B", "put_out A B", "note A"),
        "B decrypts",
    ),
    "the list takes a grant for a key": (
        (_ReaderList, "is_shut_out", no_keys),
        ("cardless B", "put_out A B"),
        "B is listed",
    ),
    "an answer goes under the question's key": (
        (SecretSharing, "_case_keys", lambda *_: ()),
        ("cardless A", "refer A", "put_out A B", "answer"),
        "B decrypts",
    ),
    "the ledger takes a leaver for the clinic": (
        (MedicalMachine, "_execute", counts_at_once),
        ("cardless B", "meddle_unheard A B"),
        "the allergy is gone",
    ),
}


@pytest.mark.lengthy
@pytest.mark.parametrize("fault", PLANTED)
async def test_the_judge_finds_it(world, monkeypatch, fault):
    planted, steps, finding = PLANTED[fault]
    monkeypatch.setattr(*planted)
    assert finding in str(await play(world, "AB", *steps))


def every_grant(desk, clinic, patient, no):
    later = (e for e in ended_access._grants_to(desk, clinic, patient))
    return {each.id for each in later if ended_access._given_at(desk, each) > no.hlc}


OF_A_NO = {
    "a no ends one registration": (
        ("linked_pseudonyms", lambda state, patient: (patient,)),
        [("link_or_undo", "second"), ("say_no", "first")],
    ),
    "any facility's grant lifts a no": (
        ("_given_since", every_grant),
        [("say_no", "first"), ("link_or_undo", "theirs"), ("hospital_writes",)],
    ),
}


@pytest.mark.lengthy
@pytest.mark.parametrize("fault", OF_A_NO)
async def test_the_judge_of_readers_finds_it(laptops, opened_at, monkeypatch, fault):
    planted, steps = OF_A_NO[fault]
    monkeypatch.setattr(ended_access, *planted)
    await (history := History(laptops, opened_at)).begin(has_card=False)
    with pytest.raises(AssertionError, match="the clinic reads"):
        await history.play(steps)
