"""What one ledger executes and another only carries: both say the same, or one says where it is
decided. Each place has a ledger of its own, and all logs have arrived.
"""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest
from theatre_story import NURSE, REVIEWER, Theatre

from p2pmed.functions.answers import plain
from p2pmed.functions.columns import verdict_lines
from p2pmed.identity.persons import PersonKeys
from p2pmed.kinds.reasons import Rejection
from p2pmed.ledger.state import VerdictStatus
from p2pmed.medical.care.surgery import formatters as surgery_words
from p2pmed.medical.care.surgery.checklist import Phase, TeamRole
from p2pmed.medical.oversight.cases.check import check_case, medical_registry
from p2pmed.medical.oversight.cases.file import open_sealed_case
from p2pmed.mesh.outcomes import is_spend
from p2pmed.testing.clock import SimEntropy

GTIN = "09506000134352"
PLAYED = {"surgery.checklist", "surgery.close", "gift.allocate", "drug.dispense", "drug.part"}
NOT_SHOWN_ELSEWHERE = {
    *("vaccine.open", "vaccine.count"),  # a place lists only its own vials
    *("policy.issue", "claim.submit", "claim.adjudicate", "claim.withdraw"),  # "not known here"
    "county.anchor",
    "map.brought",  # a county reads each village's maps by themselves
}


@pytest.fixture
async def places(opened_at: Any, meet: Any) -> tuple[Theatre, Any, Any]:
    """A hospital with its theatre, a village, and what makes all that both wrote final at both."""
    theatre = Theatre(await opened_at("hospital", ("hospital", "county"), "shan"))
    village = await opened_at("village", "clinic", "shan/mu")
    await theatre.prepare()
    await village.found_mesh()

    async def settle() -> None:
        await meet(theatre.node, village)
        for node in (theatre.node, village):
            logs = node.desk.logs
            for log_key, end in list(logs.frontier()):
                await node.receipt(logs.id_at(log_key, end - 1)).decided(timeout=30)

    await settle()
    await theatre.node.patients._grant(theatre.patient, village.keys.box_public)
    return theatre, village, settle


def test_every_type_that_one_ledger_decides_is_accounted_for() -> None:
    """A new one needs a story here."""
    assert {k.name for k in medical_registry() if is_spend(k)} == PLAYED | NOT_SHOWN_ELSEWHERE


def test_their_functions_ask_for_the_status_of_stored_transactions() -> None:
    """``applied`` has two values, and suits only the receipt of what was just written."""
    medical = Path(__file__).parents[2] / "p2pmed" / "medical"
    folders = "care/surgery care/vaccines insurance/claims oversight/cases supply exchange/epcis"
    boolean = re.compile(
        r"(\.receipt\([^()]*\)\.verdict|verdict_of\([^()]*\)|place\.verdict)\.applied"
    )
    files = (path for folder in folders.split() for path in (medical / folder).rglob("*.py"))
    assert [path.name for path in files if boolean.search(path.read_text("utf-8"))] == []


async def test_a_signed_operation_is_not_called_unsigned(places: Any) -> None:
    """Neither in the village's record and lists, nor in the file that it gives an expert."""
    theatre, village, settle = places
    await theatre.operate()
    await settle()
    there, here = [await e.surgery.show(theatre.surgery) for e in (theatre.node, village)]
    assert (there.closed, there.decided_at, there.missing) == (True, "", ())
    assert (here.closed, here.closed_elsewhere, here.decided_at) == (False, True, "shan")
    assert (here.missing, here.late) == ((), ())
    assert {each.status for each in here.entries} == {"applied", "elsewhere"}
    assert "REFUSED" not in "".join(surgery_words.shown(plain(here)))
    assert (
        "closed (decided at shan)"
        in surgery_words.listed(plain(await village.surgery.overview()))[0]
    )
    assert village.surgery.waiting() == []
    case = await village.cases.open(
        reviewers=[REVIEWER.box_public], reason="complication", surgery=theatre.surgery
    )
    await case.final(timeout=30)
    checked = check_case(open_sealed_case(await village.cases.export(case.id), REVIEWER.box_secret))
    assert checked.told.missing == ()
    assert any("another mesh decides" in each for each in checked.limits)


async def test_a_refused_signature_is_not_called_applied(places: Any) -> None:
    """The village cannot know, and says so; what nobody signed is missing there too."""
    theatre, village, settle = places
    await theatre.plan()
    stranger = PersonKeys.generate(SimEntropy(b"a stranger"))
    team = {TeamRole.ANAESTHETIST: stranger, TeamRole.NURSE: NURSE}
    await theatre.phase(Phase.SIGN_IN, people=team)
    await settle()
    there, here = [await e.surgery.show(theatre.surgery) for e in (theatre.node, village)]
    assert there.entries[-1].status is VerdictStatus.REFUSED
    assert (here.entries[-1].status, here.entries[-1].applied) == (VerdictStatus.ELSEWHERE, False)
    assert set(there.missing) - set(here.missing) == {"no sign-in was signed"}
    assert village.surgery.waiting() == [theatre.surgery]


async def test_an_approved_gift_is_not_asked_for(places: Any, ask: Any) -> None:
    """And the village may hand out its quota."""
    theatre, village, settle = places
    county = theatre.node
    await county.stock.item("net", "Bed net")
    gift = (await ask(county, "supplies.pledge", giver="Rotary", items=["net=100"]))["gift"]
    await ask(county, "supplies.accept", gift=gift, reason="needed")
    await county.stock.receive("net", "100", gift=bytes.fromhex(gift))
    await county.qualifications.issue(county.key, role="staff", scopes=("allocate",))
    await settle()
    request = await ask(
        village, "supplies.request", gift=gift, item="net", quantity="50", to="store"
    )
    await settle()
    assert (await ask(county, "supplies.approve", request=request["id"]))["verdict"] == "applied"
    await county.supplies.hand_out(bytes.fromhex(gift), "net", "50", "shan/mu")
    await settle()
    await village.stock.receive("net", "50", sent=True)
    [there], [here] = county.supplies.gifts().gifts, village.supplies.gifts().gifts
    assert here.asking == there.asking == ()
    assert here.items[0].allocated == f"{there.items[0].allocated} (decided at shan)"
    moved = await village.supplies.hand_out(here.id, "net", "50", "ward 2")
    assert moved.warnings == ("The quota is valid only once shan has confirmed it.",)


@pytest.mark.holds_all("it judges by its own replay, which it does only without a county")
async def test_packs_that_were_handed_out_are_not_denied(places: Any) -> None:
    """The village has each in the patient's record, and never says that nobody got it."""
    theatre, village, settle = places
    county, patient = theatre.node, theatre.patient
    await theatre.node.qualifications.issue(county.key, role="staff", scopes=("dispense",))
    await county.drugs.commission(GTIN, "L1", "2090-06-30", ("1", "2", "3"))
    for serial, part in (("1", {}), *[("2", {"quantity": 5, "full": 20})] * 2):
        given = await county.drugs.dispense(GTIN, serial, patient, drug="Zinc", **part)
        assert given.receipt.verdict.applied
    await settle()
    there, here = [
        [each.id for each in await node.timelines.of(patient) if each.kind == "MedicationDispense"]
        for node in (county, village)
    ]
    assert len(there) == 3
    assert here == there
    there, here = [
        e.drugs.verify(GTIN, "1", "L1", "2090-06-30", patient=patient) for e in (county, village)
    ]
    assert here.advice == there.advice == "yours"
    anybody = village.drugs.verify(GTIN, "1", "L1", "2090-06-30")
    assert (anybody.verified, anybody.record_incomplete) == (False, True)
    assert [village.drugs.trace(GTIN, each).record_incomplete for each in "123"] == [
        True,
        True,
        False,
    ]


def test_a_command_does_not_call_a_carried_entry_refused():
    def first_line(verdict):
        answer = {"verdict": verdict.value, "meaning": verdict.meaning, "id": "3f2a"}
        return str(verdict_lines(answer)[0])

    assert first_line(Rejection.CARRIED).startswith(
        "This record is for another facility; this computer only passes"
    )
    assert first_line(Rejection.MALFORMED).startswith("refused")
