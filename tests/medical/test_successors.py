"""A replacement holds its predecessor's office: as an insurer, a council, a sponsor or a maker."""

from __future__ import annotations

from uuid import UUID

import aiohttp
import pytest
from homes import PASSPHRASE
from stored_policies import issue_policy, publish_product

from p2pmed.app.web.server import serve_http
from p2pmed.errors import ConfigError, Conflict, Denied, Invalid
from p2pmed.identity.sealing import public_key_id
from p2pmed.medical.insurance.arbitration.rules import CLAIM_SCOPE
from p2pmed.medical.insurance.payments.books import first_day, quarter_of, quarter_text
from p2pmed.medical.public_health.feedback.slips import Tick
from p2pmed.medical.public_health.sums import question_answers, steps
from p2pmed.medical.public_health.sums.rules import QUESTIONS, SumClose
from p2pmed.mesh.membership import member
from p2pmed.mesh.successors import with_successors
from p2pmed.node.home.recovery_words import show_recovery_words
from tests.medical.exchange.fhir_server.conftest import Served
from tests.medical.insurance.arbitration.court import (
    PLACES,
    PRODUCT,
    arbiter,
    court,
    insured,
    qualify,
)
from tests.medical.insurance.claims.test_operations_claims import TERMS, VISIT
from tests.medical.public_health.sums.test_sum_nodes import FORM
from tests.medical.public_health.trials import test_trials as trials

GTIN = "09506000134352"


@pytest.fixture
async def replaced(opened_at, meet, ask):
    """The authority revokes a device and names its successor, which has the recovery words."""
    by = await opened_at("Authority", "authority", "shan")

    async def replace(old, *others):
        was, words = (
            member(old.state(), old.key),
            show_recovery_words(old.sessions.folder, PASSPHRASE),
        )
        new = await opened_at(f"{was.name} 2", was.roles, was.place, words=words)
        await meet(new, by, *others)
        await ask(by, "general.revoke", device=old.key.hex())
        if "insurer" in was.roles:
            await meet(new, by)
            for too_early in (new.scheme.publish(PRODUCT), new.payments.owed()):
                with pytest.raises(Conflict, match="cannot yet do all"):
                    await too_early
        told = await ask(by, "general.replace", old=old.key.hex(), new=new.key.hex())
        assert told["verdict"] == "applied"
        await meet(new, by, *others)
        return new

    return replace


async def owed(node):
    return [(each.owed, each.in_transit) for each in (await node.payments.owed()).owed]


@pytest.mark.parametrize("has_paid", [True, False])
async def test_an_insurers_successor_settles_pays_and_seals(
    opened_at, meet, replaced, monkeypatch, has_paid
):
    it = await court({name: await opened_at(*where) for name, where in PLACES.items()}, meet, 0)
    old, clinic, office = it.insurer, it.clinic, it.office
    li = await insured(clinic, "Li")
    await clinic.visits.record(li.patient, diagnoses=("Broken wrist",))
    waiting = (await clinic.scheme.claim(li.patient, items=("xray",))).receipt.id
    if has_paid:
        await old.payments.pay()
    await it.meet()
    new = await replaced(old, office, clinic)

    await clinic.visits.record(it.patient, diagnoses=("Cough",))
    await insured(clinic, "Zhao")
    later = (await clinic.scheme.claim(it.patient)).receipt
    assert public_key_id(old.keys.box_public) not in {
        e.grantee for e in clinic.body(later.entry).told
    }
    await meet(new, office, clinic)
    assert len(new.scheme.policies().policies) == 3
    assert set((await new.scheme.settle()).claims) == {waiting, later.id}
    with pytest.raises(Conflict, match="orders may be missing"):
        await new.payments.pay()
    paid = (await new.payments.pay(alone=True)).payments
    with pytest.raises(Conflict, match="nothing is left"):
        await new.payments.pay()
    assert [each.amount for each in paid] == [5_400 if has_paid else 9_600]
    with pytest.raises(Invalid, match="version 1 of basic is published"):
        await new.scheme.publish(PRODUCT)
    await new.scheme.publish(PRODUCT + "version,,,2\n")
    quarter = quarter_of(new.desk.days.this_day())
    monkeypatch.setattr(type(new.desk.days), "this_day", lambda _: first_day(quarter + 1))
    await new.payments.seal(quarter_text(quarter), auditors=(office.key,))
    await meet(new, office, clinic)

    assert [each.insurer for each in clinic.scheme.book.products()] == [old.key] * 2
    assert (clinic.scheme.show(waiting).insurer_pays, clinic.scheme.book.to_do()) == (4_200, [])
    assert await owed(clinic) == await owed(new) == [(9_600, 9_600)]
    for checker in (clinic, office):
        assert (await checker.payments.attest(new.key, quarter_text(quarter))).agrees
    await meet(new, office, clinic)
    assert len(new.payments.seals().seals[0].attested) == 2


@pytest.mark.holds_all
async def test_an_insurer_that_recovers_at_another_place_waits_for_no_succession(
    opened_at, meet, ask
):
    """``replace`` would refuse it, so it begins products of its own."""
    by = await opened_at("Authority", "authority", "shan")
    old = await opened_at("Insurer", "insurer", "shan/town")
    words = show_recovery_words(old.sessions.folder, PASSPHRASE)
    new = await opened_at("Insurer 2", "insurer", "shan/city", words=words)
    await meet(by, old, new)
    await ask(by, "general.revoke", device=old.key.hex())
    await meet(by, new)
    await new.scheme.publish(PRODUCT)
    assert [each.insurer for each in new.scheme.book.products()] == [new.key]


async def test_a_dispute_goes_on_when_its_office_and_its_insurer_are_replaced(
    opened_at, meet, replaced
):
    it = await court({name: await opened_at(*where) for name, where in PLACES.items()}, meet, 1)
    desk = await opened_at("Disputes", "regulator", "shan/law")
    await qualify(it, CLAIM_SCOPE)
    await meet(desk, it.office, it.clinic, it.insurer, it.north)
    asked = {"claim": it.claim, "office": desk.key, "words": "Urgent", "amount": "72.00"}
    dispute = (await it.clinic.arbitration.open(**asked)).id
    await meet(desk, it.office, it.clinic, it.insurer, it.north)
    insurer = await replaced(it.insurer, it.office, it.clinic, it.north)
    desk = await replaced(desk, it.office, it.clinic, it.north)
    everybody = desk, insurer, it.office, it.clinic, it.north

    await insurer.arbitration.evidence(dispute, words="Half is the rule")
    await meet(*everybody)
    await desk.arbitration.seat(dispute, arbiters=tuple(it.people.values()))
    await meet(*everybody)
    async with arbiter(it, "Dr Hla") as acts:
        await acts.vote(dispute, reasons="It was", amount="72.00")
    await meet(*everybody)
    await insurer.arbitration.accept(dispute)
    await meet(*everybody)
    await desk.arbitration.close(dispute)
    await meet(*everybody)
    await insurer.scheme.settle()
    await meet(*everybody)
    assert it.clinic.scheme.show(it.claim).insurer_pays == 7_200


@pytest.mark.holds_all
async def test_successors_approve_issue_and_settle_a_product_of_two(opened_at, meet, replaced, ask):
    office = await opened_at("Office", "county", "shan")
    old = await opened_at("Insurer", "insurer", "shan/town")
    hospital = await opened_at("County hospital", "hospital", "shan/county")
    await meet(office, old, hospital)
    product = (await publish_product(old, TERMS)).id.hex()
    await meet(office, old, hospital)
    insurer = await replaced(old, office, hospital)
    hospital = await replaced(hospital, office, insurer)
    patient = (await ask(hospital, "patient.register", family="Wang"))["patient"]
    visit = (await ask(hospital, "patient.add", patient=patient, fhir=VISIT))["id"]
    assert (await ask(hospital, "claim.approve", product=product))["verdict"] == "applied"
    await meet(office, insurer, hospital)
    term = {"start": "2020-01-01", "end": "2099-12-31", "members": [patient]}
    policy = (await issue_policy(insurer, product, **term)).id.hex()
    await meet(office, insurer, hospital)
    care = {"patient": patient, "policy": policy, "encounters": [visit]}
    claim = (await ask(hospital, "claim.submit", **care, lines=["consult:1:1000"]))["claim"]
    await meet(office, insurer, hospital)
    settled = await ask(insurer, "claim.adjudicate", claim=claim)
    assert (settled["verdict"], settled["allowed"]) == ("applied", 800)


async def test_a_councils_successor_counts_the_slips_of_its_boxes(opened_at, meet, replaced):
    office, mu = (
        await opened_at("Office", "county", "shan"),
        await opened_at("Mu", place="shan/t/mu"),
    )
    old = await opened_at("Council", "regulator", "shan/t")
    pharmacy = await opened_at("Pharmacy", "pharmacy", "shan/town")
    await meet(office, old, mu, pharmacy)
    await pharmacy.feedback.collect()
    printed = await old.feedback.print("shan/t/mu", 50)
    box, codes = printed.receipt.id, printed.codes
    await meet(office, old, mu, pharmacy)
    for code in codes[:5]:
        await pharmacy.feedback.answer(code, respect=Tick.NO)
    new = await replaced(old, office, mu, pharmacy)
    for node, code in zip([pharmacy] * 4 + [new], codes[5:], strict=False):
        await node.feedback.answer(code, respect=Tick.YES)
    await pharmacy.feedback.send()
    await mu.feedback.account(box, 40, 2, 30)
    await meet(office, new, mu, pharmacy)
    with pytest.raises(Denied):
        await office.feedback.publish(box, 5)
    await new.feedback.publish(box, 5)
    await meet(office, new, mu)
    [seen] = (await mu.feedback.boxes()).boxes
    assert (seen.answers, seen.questions[0].yes) == (10, 5)


@pytest.mark.holds_all
async def test_a_trial_and_a_recall_go_on_when_the_maker_is_replaced(
    opened_at, meet, replaced, ask
):
    old = await opened_at("Maker", "manufacturer", "shan/maker")
    holders = [await opened_at(name, role, f"shan/{name}") for name, role, _ in trials.PLACES[1:5]]
    holders.append(office := await opened_at("Office", "county", "shan"))
    board, site, *_ = holders
    await meet(old, *holders)
    said = "Zinc", trials.PROTOCOL, trials.FORM, "I agree.", old.desk.days.this_day() + 200
    parties = {"board": board.key, "holders": tuple(each.key for each in holders)}
    trial = (await old.trials.register(*said, days=(0,), sites=("shan/Mu",), **parties)).id
    lot = {"gtin": GTIN, "lot": "L1"}
    await ask(old, "drugs.commission", serials=["S1"], expiry="2090-03-31", **lot)
    await meet(old, *holders)
    sponsor = await replaced(old, office, *holders[:-1])
    holders[0] = board = await replaced(board, office, sponsor, *holders[1:-1])

    await board.trials.approve(trial, 1)
    for each in holders:
        await each.trials.hold(trial)
    await meet(sponsor, *holders)
    patient = await trials.person(site)
    await site.trials.consent(patient, trial, 1, trials.ConsentBy.PATIENT)
    await site.trials.fill(patient, trial, 1, {"healed": "no"})
    await meet(sponsor, site)
    await sponsor.trials.announce(whole := await sponsor.trials.file(trial))
    await ask(sponsor, "drugs.recall", reason="contamination", **lot)
    await meet(sponsor, site)
    checked = await site.trials.checked(whole)
    assert (checked.good, checked.counts.revealed) == (True, 1)
    assert (await site.trials.show(trial)).state == "revealed"
    assert (await ask(site, "drugs.verify", gtin=GTIN, serial="S1"))["status"] == "recalled"


@pytest.mark.holds_all
@pytest.mark.parametrize("role", ["clinic", "manufacturer"])
async def test_only_a_successor_corrects_a_lots_date_and_price(
    opened_at, meet, replaced, ask, role
):
    old, colleague = await opened_at("Mu", role), await opened_at("Mu too", role)
    lot, pack = {"gtin": GTIN, "lot": "L1"}, {"gtin": GTIN, "serial": "S1", "currency": "CNY"}
    await ask(old, "drugs.commission", serials=["S1"], expiry="2090-03-31", **lot)
    await ask(old, "price.paid", amount="90", **pack)
    await meet(old, colleague)
    new = await replaced(old, colleague)

    async def corrects(node):
        dated = await ask(node, "drugs.redate", expiry="2091-03-31", **lot)
        return dated["verdict"], (await ask(node, "price.paid", amount="9", **pack))["verdict"]

    assert await corrects(colleague) == ("unit_not_held", "not_the_party")
    assert await corrects(new) == ("applied", "applied")
    more = await ask(new, "drugs.commission", serials=["S2"], expiry="2091-03-31", **lot)
    assert more["verdict"] == "applied"
    chain = await ask(new, "price.chain", gtin=GTIN, serial="S1")
    assert [link["amount"] for link in chain["links"]] == [900]


@pytest.mark.parametrize(
    ("name", "elsewhere"), [("ward-7", 201), (str(UUID(int=7, version=4)), 200)]
)
async def test_a_successor_answers_to_the_fhir_ids_that_a_client_chose(
    opened_at, meet, replaced, name, elsewhere
):
    """To a colleague's laptop, only a UUID means the same patient."""
    old, colleague = await opened_at("Mu"), await opened_at("Mu too")

    async def put(node, status, family):
        headers = {"Authorization": f"Bearer {node.tokens.create('laboratory', may=('*',)).secret}"}
        patient = {"resourceType": "Patient", "id": name, "name": [{"family": family}]}
        async with serve_http(node, 0) as port, aiohttp.ClientSession(headers=headers) as client:
            fhir = Served(node, f"http://127.0.0.1:{port}/fhir/", "", client)
            await fhir.ask("PUT", f"Patient/{name}", status, json=patient)
            return await fhir.found(f"Patient?family={family}")

    assert await put(old, 201, "Htun") == [name]
    await old.consent.grant(next(iter(old.patients.known())), colleague.keys.box_public)
    await meet(old, colleague)
    new = await replaced(old, colleague)
    assert await put(new, 200, "Tun") == [name]
    assert len(new.patients.known()) == 1
    assert await put(colleague, elsewhere, "Wang") == [name]


@pytest.mark.holds_all
@pytest.mark.parametrize("has_stopped", [False, True])
async def test_a_successor_takes_part_in_sums_if_its_predecessor_did(
    opened_at, meet, replaced, has_stopped
):
    county, old = await opened_at("Office", "county", "shan"), await opened_at("Mu")
    await old.sums.join()
    if has_stopped:
        await old.sums.join(stop=True)
    await meet(old, county)
    new = await replaced(old, county)
    assert not (await new.sums.questions()).takes_part
    written = [(await new.sums.work()).written for _ in range(2)]
    assert written == [() if has_stopped else ("sum.offer",), ()]
    await meet(new, county)
    assert (await new.sums.questions()).takes_part != has_stopped
    assert (await county.sums.questions()).clinics == (0 if has_stopped else 1)


@pytest.mark.holds_all
async def test_only_a_successor_closes_the_sum_that_a_county_asked_for(
    opened_at, meet, replaced, monkeypatch
):
    """One clinic is asked: ``test_sum_nodes.py`` has a county of the real size."""
    monkeypatch.setattr(steps, "must_be_enough", lambda *counts: None)
    monkeypatch.setattr(steps, "GIVERS_MIN", 0)
    old, other = [await opened_at(name, "county", "shan") for name in ("Office", "Other")]
    await (clinic := await opened_at("Mu")).sums.join()
    await meet(old, other, clinic)
    asked = (await old.sums.ask(FORM, "2025-03", "planning")).receipt.id
    await meet(old, other, clinic)
    new = await replaced(old, other, clinic)
    with pytest.raises(Denied, match="only the device that asked"):
        await other.sums.close(asked)

    async def lists_after(closing):
        await closing
        await meet(new, other, clinic)
        return len(
            question_answers.board_of(clinic.desk, QUESTIONS.get(clinic.state(), asked)).lists()
        )

    assert await lists_after(other.submit(SumClose(asked, ()))) == 0
    assert await lists_after(new.sums.close(asked)) == 1


@pytest.mark.holds_all
async def test_a_second_successor_has_the_first_laptops_patients(opened_at, meet, replaced, ask):
    hospital, first = await opened_at("Hospital", "hospital", "shan/town"), await opened_at("Mu")
    await meet(first, hospital)
    patient = (await ask(first, "patient.register", family="Wang"))["patient"]
    await ask(first, "card.issue", patient=patient)
    await ask(first, "patient.add", patient=patient, fhir=VISIT)
    await meet(first, hospital)
    third = await replaced(await replaced(first, hospital), hospital)
    given = await ask(third, "patient.grant", patient=patient, reader=hospital.key.hex())
    await meet(third, hospital)
    assert given["verdict"] == "applied"
    assert len(await hospital.timelines.of(bytes.fromhex(patient))) == 2


async def test_a_name_of_two_devices_is_answered_with_their_keys(opened_at, meet, ask):
    office, old = await opened_at("Office", "county", "shan"), await opened_at("Mu")
    new = await opened_at("MU", place="shan/mu")
    await meet(office, old, new)
    await ask(office, "general.revoke", device=old.key.hex())
    with pytest.raises(ConfigError, match="2 devices") as refused:
        await ask(office, "general.revoke", device="Mu")
    assert f"{old.key.hex()[:8]} (revoked)" in refused.value.hint
    assert new.key.hex()[:8] in refused.value.hint
    assert refused.value.hint.count("revoked") == 1


async def test_a_second_replacement_is_named_like_the_first(opened_at, meet, ask):
    """``revoke`` takes no such name: said twice, it would revoke the replacement."""
    office, laptops = await opened_at("Office", "county", "shan"), [await opened_at("Mu")]
    for name in ("MU", "mu"):
        laptops.append(await opened_at(name))
        await meet(office, *laptops[-2:])
        await ask(office, "general.revoke", device=laptops[-2].key.hex())
        await ask(office, "general.replace", old="Mu", new="Mu")
    assert with_successors(office.state(), laptops[0].key) == [each.key for each in laptops]
