"""The search on an insurer's own node, with facts from a clinic and a report to the county."""

from __future__ import annotations

import pytest

from p2pmed.errors import Denied, Invalid, NotFound
from p2pmed.functions.answers import plain
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.insurance.fraud import formatters, notes
from p2pmed.medical.insurance.fraud.facts import Fact, FraudFactKind
from p2pmed.medical.insurance.fraud.rules import Note
from p2pmed.medical.insurance.fraud.signs import Rule
from p2pmed.medical.insurance.fraud.table_file import shared_phones
from tests.medical.insurance.arbitration.court import PLACES, PRODUCT, court, insured


async def test_signs_advise_and_the_auditor_sees_no_claim(opened_at, meet):
    """Deaths and phones come from the clinic, beds from a table; no payment changes."""
    nodes = {name: await opened_at(*where) for name, where in PLACES.items() if name != "north"}
    it = await court(nodes, meet, arbiters=0)
    clinic, fraud, days = it.clinic, it.insurer.fraud, it.clinic.desk.days
    today, claims = days.this_day(), []
    for name in ("Li", "Zaw", "Htun", "Kham"):
        patient = (await insured(clinic, name, phone="0991555111")).patient
        await clinic.visits.record(
            patient, reasons=("Cough",), at=days.begins_ms(today - 5) + 10**7
        )
        sent = await clinic.scheme.claim(patient, items=("pill",) * (name == "Li"), nights=2)
        claims.append(sent.receipt.id)
    await clinic.certificates.died(patient, today - 5, "at home")
    await it.meet()
    assert {each.rule for each in (await fraud.search()).signs} == {"other-drug"}
    assert (await fraud.search()).unchecked["beds"] == 4

    head = "fact,about,value,from\n"
    for bad, why in (
        ("beds,shan/nowhere,3,2026-01-01", "none of your products"),
        ("beds,shan/mu,3,", "from"),
        ("died,abcd,,2026-01-01", "no member"),
    ):
        with pytest.raises((Invalid, NotFound), match=f"line 3.*{why}"):
            await fraud.load(f"{head}outbreak,shan/mu,,2020-01-01\n{bad}\n")
    await fraud.load(f"{head}Beds,Shan/Mu,3,{day_text(today - 20)}\n")
    await clinic.fraud.tell(it.insurer.key)
    excuse = Note(
        replaces=(FraudFactKind.OUTBREAK,), facts=(Fact(FraudFactKind.OUTBREAK, "shan/mu"),)
    )
    await notes.write(clinic, it.insurer.key, excuse)  # a provider cannot excuse itself
    await it.meet()
    found = await fraud.search()
    assert [each.rule for each in found.signs if not each.excuse] == [
        "after-death",
        "beds",
        "other-drug",
        "one-phone",
    ]
    assert found.signs[0].claims == (claims[-1],)
    assert "4 patients in 3 beds" in "\n".join(formatters.found(plain(found)))
    assert not any(
        "0991555111" in fact.value + fact.about
        for _, e in await notes.read(it.insurer)
        for fact in e.facts
    )

    await clinic.cashier.pay(it.claim, amount="30.00")
    more = await clinic.cashier.pay(it.claim, amount="10.00", over=True)
    await it.meet()
    [over] = (await fraud.search(rule=Rule.OVERCHARGED)).signs
    assert over.why == "The patient paid 40.00 CNY, and owed 33.00 CNY."
    await clinic.cashier.cancel(more.receipt.id, "typing-error")
    await it.meet()

    paid = it.insurer.scheme.show(claims[-1]).insurer_pays
    await fraud.review(found.signs[0].sign.hex()[:8], confirmed=True, words="No such stay")
    again = await fraud.search()
    assert (again.signs[-1].review, it.insurer.scheme.show(claims[-1]).insurer_pays) == (
        "No such stay",
        paid,
    )
    await it.insurer.scheme.reverse(claims[0], "no pill was given")
    await it.insurer.scheme.reverse(claims[-1], "no such stay")  # it stays in the report
    with pytest.raises(Invalid, match="none of your products"):
        await fraud.search(place="shan/muu")
    await fraud.send(it.office.key)
    await it.meet()
    [report] = (await it.office.fraud.reports()).reports
    assert [(each.rule, each.open, each.confirmed) for each in report.totals] == [
        ("after-death", 0, 1)
    ]
    assert not any(each.hex() in str(plain(report)) for each in claims)
    assert (await clinic.fraud.reports()).reports == ()
    [late] = (await fraud.search(rule=Rule("other-drug"))).signs  # its claim is reversed
    await fraud.review(late.sign.hex(), confirmed=True)
    assert [each.confirmed for each in (await fraud.search()).totals] == [1, 1]
    with pytest.raises(Denied):
        await it.office.fraud.search()
    it.insurer.sessions.lock()
    assert fraud.last() is None


async def test_two_stays_are_found_from_either_place(opened_at, meet):
    """The first place may be the one that discharged late on paper."""
    nodes = {name: await opened_at(*where) for name, where in PLACES.items()}
    it = await court(nodes, meet, arbiters=0)
    await it.insurer.scheme.publish(PRODUCT.replace("basic", "wide") + "place,shan/north\n")
    await it.meet()
    for place in (it.clinic, it.north):
        await place.scheme.sign("wide")
    made, days = await insured(it.clinic, "Li", "wide"), it.clinic.desk.days
    async with it.clinic.cards.present(made.card.text) as hand:
        await it.clinic.consent.grant(made.patient, it.north.keys.box_public, by=hand)
    for place, ago in ((it.clinic, 9), (it.north, 7)):
        await it.meet()
        at = days.begins_ms(days.this_day() - ago) + 10**7
        await place.visits.record(made.patient, reasons=("Cough",), at=at)
        await place.scheme.claim(made.patient, nights=4)
    await it.meet()
    for path in ("shan/mu", "shan/north"):
        found = await it.insurer.fraud.search(place=path)
        assert [each.rule for each in found.signs] == ["two-places"]
    assert it.insurer.fraud.last(place="shan/other").signs == ()


@pytest.mark.parametrize(
    ("digits", "is_common"), [("999999999", True), ("123456789", True), ("991555111", False)]
)
def test_a_filler_is_nobody_s_phone(digits, is_common):
    """Four members share a number; a fifth has one alone."""
    facts = list(shared_phones(dict.fromkeys("abcd", digits) | {"e": "5"}, set(), ""))
    assert (Fact(FraudFactKind.COMMON_PHONE, "0") in facts) == is_common
    assert Fact(FraudFactKind.PHONE, "e", "") in facts
