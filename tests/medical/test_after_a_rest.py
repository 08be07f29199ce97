"""Packs, prescriptions and claims are judged by today, however old the ledger's last block is."""

from datetime import date, timedelta

import pytest

import p2pmed
from p2pmed import medical
from p2pmed.aio.clock import SystemClock
from p2pmed.testing import local_network, until

DAY_MS = 86_400_000
GTIN = "09506000134352"


@pytest.mark.slow
@pytest.mark.parametrize("engine", ["bft", "raft"])
async def test_what_ended_during_a_rest_is_refused(engine, monkeypatch):
    """Each is the first thing that four seats hear of after idle days."""
    days, wall_ms = [0], SystemClock.wall_ms
    monkeypatch.setattr(SystemClock, "wall_ms", lambda self: wall_ms(self) + days[0] * DAY_MS)
    async with local_network("clinic", "insurer", "clinic", "pharmacy") as network:
        await network.found_mesh(engine=engine)
        clinic, insurer, *_ = nodes = network.nodes

        async def code_of(receipt):
            await until(lambda: all(n.final_place(receipt.entry) for n in nodes), "it", seconds=90)
            return receipt.verdict.code

        async def written(node, body, **more):
            receipt = await node.submit(body, **more)
            assert await code_of(receipt) == "applied"
            return receipt.id

        async def rest(count=5):
            days[0] += count
            now, read = (
                clinic.desk.clock.wall_ms(),
                [n.inner.replica.ledgers._clock_of for n in nodes],
            )
            await until(
                lambda: all(r(n.key) >= now - 60_000 for r in read for n in nodes),
                "pings",
                seconds=90,
            )

        name = medical.PatientName(text="Wang")
        who = medical.Demographics(patient=clinic.patients.new_pseudonym(), names=(name,))
        patient, _ = await clinic.patients.register(who)
        visit = (await clinic.visits.record(patient, reasons=["cough"])).receipt.id
        now = clinic.desk.clock.wall_ms()
        expiry = date(1970, 1, 1) + timedelta(now // DAY_MS + 2)
        await clinic.drugs.commission(GTIN, "L", expiry.isoformat(), ("1",))
        issued = await clinic.prescriptions.issue(patient, "Zinc", "1", days=3, because="Needed")
        terms = medical.ProductPublish(
            product="basic", version=1, insurer=insurer.key, hospital=clinic.key, conditions=(),
            allowed=0, ceiling=1, currency="CNY", waiting_days=0,
        )  # fmt: skip
        product = await written(insurer, terms)
        await written(clinic, medical.ProductApprove(product=product))
        cover = medical.PolicyIssue(
            product=product, members=(patient,), start=now, end=now + 8 * DAY_MS
        )
        policy = await written(insurer, cover)

        await rest()
        pack = await clinic.submit(medical.Dispense(gtin=GTIN, serial="1"), patient=patient)
        assert pack.verdict.code == await code_of(pack) == "lot_expired", "provisional, then final"
        await rest()
        line = medical.ClaimLine(item="consult", quantity=1, amount=1)
        claim = medical.ClaimSubmit(policy=policy, encounters=(visit,), lines=(line,))
        claimed = await clinic.submit(claim, patient=patient)
        assert claimed.verdict.code == await code_of(claimed) == "policy_not_in_force"
        await rest(90)
        with pytest.raises(p2pmed.P2pmedError, match="Valid until"):
            await clinic.prescriptions.give(issued.receipt.id.hex())
