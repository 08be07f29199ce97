"""A patient's no is one act for the whole clinic."""

import html
import re
from datetime import date

import pytest
from one_clinic import place_of
from served_pages import pages_of

from p2pmed.errors import Conflict, Denied, NotFound
from p2pmed.functions.answers import plain
from p2pmed.medical.record.access.recall_contacts import contacts

pytestmark = pytest.mark.parametrize("way", ["one place"])


async def register(node):
    person = {"given": ["Su"], "birth_date": "1985-04-05", "gender": "female"}
    return (await node.registration.receive(family="Khin", phones=["555 0101"], **person)).patient


async def listed(node):
    return [each.patient for each in (await node.prescriptions.listed()).prescriptions]


@pytest.mark.promise("privacy.md", "If a patient wants to end")
@pytest.mark.promise("privacy.md", "None of the clinic's laptops can then")
async def test_it_closes_letters_and_leaves_recalls_and_the_hospital(laptops, opened_at):
    a, b, late = [await laptops.open(each) for each in "ABL"]
    hospital = await opened_at("Town", "hospital", "shan/town")
    await laptops.admit(a, b, late, hospital)
    patient = await register(a)
    card = (await a.cards.make(patient)).text
    await a.consent.share(patient, hospital.keys.box_public)
    sent = await a.referrals.send(patient, "shan/town", reason="diagnosis", text="a lump")
    sheet = await a.prescriptions.issue(patient, "Amlodipine 5 mg", "1", times=1, days=30)
    await laptops.sync(a, b, hospital)
    async with pages_of(b) as pages:
        form = {"patient": patient.hex(), "own": "on"}
        *_, asked = await pages.post("/acts/patient.revoke", **form)
        form["agreed"] = asked.partition('name="agreed" value="')[2].partition('"')[0]
        status, _, text = await pages.post("/acts/patient.revoke", **form)
        assert status == 200, text
    await laptops.admit(a, late, b, hospital)
    for each in (a, b, late):
        assert not each.opener.grants(patient)
        assert (await each.referrals.show(sent.receipt.id)).text is None
        assert not any(await listed(each))
        assert (await contacts(each, [patient]))[patient].phone == "555 0101"
    assert "Khin" in str(b.prescriptions.show(sheet.code).patient)
    assert (await hospital.referrals.show(sent.receipt.id)).text == "a lump"
    rows = hospital.consent.overview(patient).readers
    assert [(e.basis, e.place) for e in rows] == [("grant", "shan/town"), ("referral", "shan/town")]
    await late.consent.withdraw(patient, own=True, no_recall_calls=True)
    await laptops.sync(a, b, late)
    assert [await contacts(each, [patient]) for each in (a, b, late)] == [{}] * 3
    await b.consent.treat(patient, card=await b.cards.open(card))
    await laptops.sync(a, b, late)
    assert (await a.referrals.show(sent.receipt.id)).text == "a lump"
    assert all([any(await listed(each)) for each in (a, b, late)])


@pytest.mark.promise("privacy.md", "This also applies to her linked")
@pytest.mark.promise("privacy.md", "p2pmed patient allow records")
async def test_without_a_card_staff_record_her_word_and_her_log_says_so(laptops):
    a = await laptops.open("A")
    patient, twin = await register(a), await register(a)
    await a.visits.record(twin, diagnoses=["HIV infection"])
    await a.linking.link(patient, twin, reason="same-person")
    with pytest.raises(Conflict):
        await a.consent.allow(patient)
    await a.consent.withdraw(patient, own=True)
    assert (await contacts(a, [twin]))[twin].phone == "555 0101"
    anew = await register(a)
    await a.linking.link(anew, patient, reason="same-person")
    assert [bool(a.opener.grants(each)) for each in (patient, twin, anew)] == [False, False, True]
    with pytest.raises(NotFound):
        await a.consent.allow(name="Khin Su", birth_date=date(1958, 4, 5))
    async with pages_of(a) as pages:
        form = {"name": "khin su", "birth_date": "1985-04-05", "categories": "general"}
        status, _, text = await pages.post("/acts/patient.allow", **form)
        assert status == 200, text
    assert all(a.opener.grants(each) for each in (patient, twin))
    assert "HIV" not in str(plain(await a.charts.show(patient)))
    assert (await a.consent.read_by(patient)).changes[-1].what == "granted_in_person"


async def test_it_holds_where_a_laptop_may_not_end_its_colleagues_grant(laptops):
    """As where an earlier version gave the key, without an admission."""
    a, b = await laptops.open("A"), await laptops.open("B")
    patient = await register(a)
    await a.prescriptions.issue(patient, "Amlodipine 5 mg", "1", times=1, days=30)
    await laptops.sync(a, b)
    await a.consent.renew()
    await laptops.sync(a, b)
    [grant] = b.opener.grants(patient)
    for _ in range(2):  # a program may go on, grant by grant
        await b.consent.withdraw(patient, grant.id, own=True)
    await a.consent.share(patient, a.desk.reader(f"place:{place_of(a)}"))  # it has not heard yet
    await laptops.sync(a, b)
    for each in (a, b):
        with pytest.raises(Denied):
            each.opener.ring(patient)
        assert (each.consent.readers(patient), any(await listed(each))) == ([], False)


async def test_ending_one_named_grant_leaves_the_others(laptops):
    a, b = await laptops.open("A"), await laptops.open("B")
    await laptops.admit(a, b)
    patient = await register(a)
    [own] = [each for each in a.consent.overview(patient).readers if each.device]
    await a.consent.withdraw(patient, own.grant)
    await laptops.sync(a, b)
    assert all(each.opener.grants(patient) for each in (a, b))


async def test_a_later_grant_counts_on_one_side_of_a_put_out_only(laptops):
    a, b = await laptops.open("A"), await laptops.open("B")
    await laptops.admit(a, b)
    patient = await register(a)
    card = (await a.cards.make(patient)).text
    await a.prescriptions.issue(patient, "Amlodipine 5 mg", "1", times=1, days=30)
    await a.consent.withdraw(patient, own=True)
    await a.facility.put_out(b.key)
    await laptops.sync(a, b)
    await a.consent.treat(patient, card=await a.cards.open(card))
    await laptops.sync(a, b)
    assert [any(await listed(each)) for each in (a, b)] == [True, False]
    await a.consent.withdraw(patient, own=True)
    await laptops.sync(a, b)
    await b.consent.treat(patient, card=await b.cards.open(card))
    await laptops.sync(a, b)
    await a.consent.turning.run()
    await laptops.sync(a, b)
    assert [any(await listed(each)) for each in (a, b)] == [False, True]
    assert [bool(each.opener.grants(patient)) for each in (a, b)] == [False, True]


async def test_the_stock_and_a_part_payments_rest_keep_their_amounts(laptops):
    a, item = await laptops.open("A"), "Paracetamol 500 mg tablet"
    await a.medicines.adopt()
    await a.stockbook.receive(item, "100", lot="L1")
    patient = await register(a)
    await a.visits.record(patient, diagnoses=["Headache"])
    await a.medicines.give(patient, item, "1", times=3, days=3, because="known")
    await a.cashier.take(patient, currency="MMK", prices=[f"{item}:900"], amount="400")
    await a.cashier.take(patient, amount="200")
    before = await a.cashier.unpaid()
    assert ([each.left for each in before.bills], before.closed, before.to_do) == ([30000], 0, ())
    await a.consent.withdraw(patient, own=True)
    after = await a.cashier.unpaid()
    assert ([each.left for each in after.bills], after.to_do) == ([30000], ())
    assert [each.quantity for each in a.stockbook.show().lying] == [91]
    await a.cashier.take(patient, prices=["#owed:0"])
    assert (await a.cashier.unpaid()).bills == ()


@pytest.mark.promise("privacy.md", "The sums of her open bills")
async def test_a_bill_without_a_receipt_keeps_its_sum_on_every_laptop(laptops):
    a, b, item = await laptops.open("A"), await laptops.open("B"), "Paracetamol 500 mg tablet"
    await a.medicines.adopt()
    await a.stockbook.receive(item, "100", lot="L1")
    payer, patient = await register(a), await register(a)
    for each in (payer, patient):
        await a.visits.record(each, diagnoses=["Headache"])
        await a.medicines.give(each, item, "1", times=3, days=3, because="known")
    await a.cashier.take(payer, currency="MMK", prices=[f"{item}:900"])
    assert [each.left for each in (await a.cashier.unpaid()).bills] == [90000]
    await a.consent.withdraw(patient, own=True)
    await a.consent.withdraw(patient, own=True, no_recall_calls=True)
    await laptops.admit(a, b)
    for node in (a, b):
        [bill] = (await node.cashier.unpaid()).bills
        assert (bill.left, bill.patient_name) == (90000, "")
        assert [each.name for each in bill.lines] == ["Not paid yet"]
    async with pages_of(b) as pages:
        [link] = re.findall(r'href="(/cashier\?payer=[^"]+)"', await pages.get("/cashier?unpaid="))
        assert 'value="900.00"' in await pages.get(html.unescape(link))
    await b.cashier.take(patient, amount="400")
    await laptops.sync(a, b)
    assert [each.left for each in (await a.cashier.unpaid()).bills] == [50000]
    await a.cashier.take(patient)
    assert (await a.cashier.unpaid()).bills == ()


async def test_a_no_to_a_laptop_before_its_admission_is_none_to_the_clinic(laptops):
    a, b = await laptops.open("A"), await laptops.open("B")
    await a.consent.grant(patient := await register(a), b.keys.box_public)
    await laptops.sync(a, b)
    await b.consent.withdraw(patient, own=True)
    await laptops.sync(a, b)
    await a.facility.admit(b.key)
    assert a.opener.grants(patient)
    await laptops.sync(a, b)
    assert [bool(each.opener.grants(patient)) for each in (a, b)] == [True, True]


async def test_an_unknown_patient_is_told_from_one_of_another_clinic(laptops, opened_at):
    a, far = await opened_at("A", holds_all=True), await laptops.open("Far", "shan/tam")
    patient = await register(far)
    await laptops.sync(a, far)
    with pytest.raises(NotFound):
        await a.consent.withdraw(bytes(range(16)), own=True)
    with pytest.raises(Denied, match="has no access") as refused:
        await a.consent.withdraw(patient, own=True)
    assert not isinstance(refused.value, NotFound)


@pytest.mark.parametrize("is_visitor", [False, True])
async def test_her_card_opens_again_what_a_stolen_laptop_had_passed_on(
    laptops, opened_at, is_visitor
):
    a, b, far = (
        await laptops.open("A"),
        await laptops.open("B"),
        await laptops.open("F", "shan/tam"),
    )
    county = await opened_at("Shan", "county", "shan")
    patient = await register(home := far if is_visitor else a)
    card = (await home.cards.make(patient)).text
    own = (await a.registration.receive(family="Soe", birth_date="1960-01-02")).patient
    await home.visits.record(patient, diagnoses=["Asthma"])
    if not is_visitor:
        await a.consent.withdraw(patient, own=True)
    await laptops.sync(a, b, far, county)
    await a.consent.treat(patient, card=await a.cards.open(card))
    await laptops.admit(a, b, far, county)
    assert b.opener.grants(patient)
    await county.service("itself").revoke(a.key, keep=(b.key,))
    await laptops.sync(b, far, county)
    assert (bool(b.opener.grants(own)), b.opener.grants(patient)) == (True, [])
    await b.consent.treat(patient, card=await b.cards.open(card))
    await b.visits.record(patient, diagnoses=["Gout"])
    record = b"".join(each.resource or b"" for each in await b.patients.timeline(patient))
    assert (b"Asthma" in record, b"Gout" in record) == (True, True)
