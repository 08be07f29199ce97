"""What a gap means for packs, prescriptions and the stock, and who is asked about it."""

from p2pmed.aio.clock import SystemClock
from p2pmed.ledger.backlog import Backlog
from p2pmed.medical.patient.gaps import service
from tests.medical.patient.gaps.test_gap_answers import people, places  # noqa: F401
from tests.node.test_losses import ask, findings, printed
from tests.web.pages.test_two_places import signed_in

# ruff: noqa: F811
GTIN, ZINC = "09506000134352", "Zinc 20 mg tablet"
PACK = {"gtin": GTIN, "serial": "A1", "lot": "L1", "expiry": "2099-05"}
ORDER = {"medicine": "Paracetamol 500 mg", "dose": "1", "times": 3, "days": 5, "because": "x"}


async def prescribed(node, patient):
    return (await ask(node, "prescription.issue", patient=patient.hex(), **ORDER))["code"]


async def county_and_village(places):
    office, mu = await places.start("county", "shan"), await places.start("clinic", "shan/mu")
    for each in (office, mu):
        await each.found_mesh()
    await places.sync(office, mu)
    return office, mu


async def anchored(places, mu, office, written):
    receipt = mu.receipt(bytes.fromhex(written["id"]))
    await receipt.final()
    await places.sync(mu, office)
    await office.receipt(receipt.id).anchored()


async def test_only_the_named_patients_prescriptions_keep_the_gap(places, monkeypatch):
    every = await people(mu := await places.start("clinic", "shan/mu"), "Lu", "Sai")
    sheets = [await prescribed(mu, each) for each in every]
    mu = await places.restore(mu)

    async def cautioned():
        shown = [await ask(mu, "prescription.show", prescription=each) for each in sheets]
        assert all(each["as_of"]["old"] == bool(each["as_of"]["gaps"]) for each in shown)
        return [each["as_of"]["old"] for each in shown]

    assert await cautioned() == [True, True]
    await mu.gaps.answer("patients", patients=every[:1])
    assert await cautioned() == [True, False]
    await mu.gaps.withdraw()
    monkeypatch.setattr(service, "MARKS_MAX", 2)
    await mu.gaps.answer("patients", patients=every[:1])
    assert await cautioned() == [True, True], "hers could not be marked"


async def test_after_naming_patients_only_a_pack_on_that_shelf_is_in_doubt(places):
    office, mu = await county_and_village(places)
    every = await people(mu, "Lu", "Sai")
    sheets = [await prescribed(mu, each) for each in every]
    await mu.drugs.commission(GTIN, "L1", "2099-05", ("HELD", "SENT"))
    sent = await ask(mu, "drugs.ship", to=office.key.hex(), gtin=GTIN, serials=["SENT"])
    await anchored(places, mu, office, sent)
    mu = await places.restore(mu)

    async def doubted():
        await places.sync(mu, office)
        found = [await ask(office, "drugs.verify", gtin=GTIN, serial=e) for e in ("HELD", "SENT")]
        found += [await ask(office, "prescription.show", prescription=each) for each in sheets]
        return [each["as_of"]["old"] for each in found]

    assert await doubted() == [True] * 4
    assert "gap_unanswered" not in findings(office), "the village has a computer to ask"
    await mu.gaps.answer("patients", patients=every[:1])
    assert await doubted() == [True, False, True, False]


async def test_a_superseded_laptops_pack_is_not_verified_until_somebody_answers(
    places, monkeypatch
):
    office, mu = await county_and_village(places)
    await places.sync(mu, office)
    await office.drugs.commission(GTIN, "L1", "2099-05", ("A1",))
    sent = await ask(office, "drugs.ship", to=mu.key.hex(), gtin=GTIN, serials=["A1"])
    await places.sync(office, mu)
    made = await ask(mu, "drugs.receive", shipment=sent["id"])
    await anchored(places, mu, office, made)
    now = SystemClock.wall_ms
    monkeypatch.setattr(SystemClock, "wall_ms", lambda clock: now(clock) + 30 * 3_600_000)
    await ask(office, "general.revoke", device="mu", reason="superseded")
    assert not (await ask(office, "drugs.verify", **PACK))["verified"]
    async with signed_in(office) as pages:
        assert 'href="/gaps"' in await pages.get("/county")
        await office.gaps.answer("unknown")
        assert "gap_unanswered" not in findings(office)
    await office.gaps.answer("nothing", gap=(await office.gaps.show()).gaps[0].gap)
    assert (await ask(office, "drugs.verify", **PACK))["verified"]


async def test_a_place_is_still_asked_what_its_county_does_not_know(places, monkeypatch):
    office, mu = await places.start("county", "shan"), await places.start("clinic", "shan/mu")
    await places.sync(mu := await places.restore(mu), office)
    await office.gaps.answer("unknown", gap=(await office.gaps.show()).gaps[0].gap)
    await places.sync(office, mu)
    monkeypatch.setattr(mu.desk.asking, "_has_synced", lambda lost: True)
    assert "gaps answer nothing" in await printed(mu, "gaps.show")
    await mu.gaps.answer("unknown")
    assert "gap_unanswered" not in findings(mu)


async def test_work_after_a_restore_counts_whichever_log_is_executed_first(places, monkeypatch):
    [patient] = await people(mu := await places.start("clinic", "shan/mu"), "Lu")
    readers = [await places.start("hospital", f"shan/h{each}") for each in range(2)]
    await places.sync(readers[0], mu)
    await mu.medicines.adopt()
    await mu.drugs.commission(GTIN, "L1", "2099-05", ("A1", "A2"))
    await mu.stock.receive(ZINC, "100", lot="Z1", expiry="2099-01")
    wrong = await ask(mu, "stock.receive", item=ZINC, quantity="7", lot="Z2", expiry="2099-01")
    sheet, who = await prescribed(mu, patient), {"patient": patient.hex(), "because": "x"}
    steps = {
        "stock.count": {"item": ZINC, "quantity": "90", "lot": "Z1"},
        "stock.undo": {"entry": wrong["id"]},
        "drugs.ship": {"to": readers[0].key.hex(), "gtin": GTIN, "serials": ["A1"]},
        "drugs.dispense": {"gtin": GTIN, "serial": "A2", "drug": "Zinc 20 mg", **who},
        "prescription.cancel": {"prescription": sheet, "reason": "not-needed"},
    }
    for operation, given in steps.items():  # a log for each, or the first would order the rest
        await ask(mu := await places.restore(mu), operation, **given)
    author_logs = Backlog.author_logs
    for reader, step in zip(readers, (1, -1), strict=True):
        monkeypatch.setattr(
            Backlog, "author_logs", lambda self, step=step: [*author_logs(self)][::step]
        )
        await places.sync(mu, reader)
        reader.inner.core.overlay.restart()
        assert not reader.inner.core.overlay.refused()
        lying = (await ask(reader, "stock.show", place="shan/mu"))["lying"]
        assert [(each["lot"], each["quantity"]) for each in lying] == [("Z1", 90)]
