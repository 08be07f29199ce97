"""Insurance at a village with ``mesh.own_part``, which does not hold the insurer's accounts log."""

from __future__ import annotations

from contextlib import AsyncExitStack
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from homes import PASSPHRASE

from p2pmed import Config, MeshPolicy, open_node
from p2pmed.errors import REQUEST_ERRORS
from p2pmed.functions.roles import EVERY_ROLE
from p2pmed.ledger.author_log import is_accounts_log
from p2pmed.medical import ShredReason
from p2pmed.medical.insurance.arbitration.rules import CLAIM_SCOPE
from p2pmed.medical.insurance.payments.books import first_day, quarter_of, quarter_text
from p2pmed.medical.insurance.payments.rules import EXTRACTS
from p2pmed.medical.insurance.scheme.rules import SETTLEMENT_TABLE
from p2pmed.medical.pages.find import by_card
from p2pmed.medical.public_health.outbreaks.rules import steps
from p2pmed.node.admin.lookup import find_entry_id
from p2pmed.testing import PASSPHRASE as OPENS
from p2pmed.testing import local_network, until
from tests.medical.insurance.arbitration.court import PRODUCT, arbiter, insured, qualify

MU = "shan/mu"
OWN_PART = {"hold": MU, "own_part": True}


async def claimed(clinic: Any, name: str) -> tuple[Any, bytes]:
    """An insured patient, and her claim of 75.00, of which the insurer pays 42.00."""
    await until(clinic.scheme.book.products, "the product")
    await clinic.scheme.sign("basic")
    made = await insured(clinic, name)
    await clinic.visits.record(made.patient, diagnoses=("Broken wrist",))
    return made, (await clinic.scheme.claim(made.patient, items=("xray",))).receipt.id


async def has(node: Any, receipt: Any) -> None:
    await until(lambda: node.find(receipt.id), "an entry")
    await node.catch_up()


async def owed(clinic: Any) -> tuple[int, int, bool]:
    await clinic.catch_up()
    [row] = (await clinic.payments.owed()).owed
    return row.owed, row.in_transit, row.complete


async def win_dispute(it: Any, claim: bytes) -> None:
    """An arbiter awards the clinic 72.00."""
    it.people["Dr Hla"] = await it.north.sessions._device_staff.add(
        "Dr Hla", PASSPHRASE, roles=EVERY_ROLE
    )
    async with arbiter(it, "Dr Hla") as acts:
        await has(it.office, await acts.offer("Dr Hla"))
    await qualify(it, CLAIM_SCOPE)
    asked = {"claim": claim, "office": it.office.key, "words": "Urgent", "amount": "72.00"}
    opened = await it.clinic.arbitration.open(**asked)
    await has(it.insurer, opened)
    await has(it.office, await it.insurer.arbitration.evidence(opened.id, words="Half is the rule"))
    seated = await it.office.arbitration.seat(opened.id, arbiters=tuple(it.people.values()))
    await has(it.north, seated)
    async with arbiter(it, "Dr Hla") as acts:
        voted = await acts.vote(opened.id, reasons="It was", amount="72.00")
    await has(it.insurer, voted)
    await has(it.office, await it.insurer.arbitration.accept(opened.id))
    await has(it.insurer, await it.office.arbitration.close(opened.id))


@pytest.mark.slow
async def test_decisions_payments_a_dispute_a_seal_an_erasure_and_a_parcel(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    """Nothing of the other village comes, until a courier brings the whole log."""
    async with local_network() as network, AsyncExitStack() as stack:
        county: list[str] = []

        async def opened(role: str, place: str, **more: Any) -> Any:
            policy = MeshPolicy(auto=False, follow=False, **more)
            config = Config(
                host="127.0.0.1", port=0, discovery=False, mesh=policy, peers=tuple(county[:1])
            )
            opening = open_node(network.home(role, place=place), passphrase=OPENS, config=config)
            node = await stack.enter_async_context(opening)
            county.append(f"127.0.0.1:{node.port}")
            await node.found_mesh()
            return node

        office, insurer = await opened("county", "shan"), await opened("insurer", "shan/town")
        north, clinic = await opened("clinic", "shan/lo"), await opened("clinic", MU, **OWN_PART)
        await insurer.scheme.publish(PRODUCT + "place,shan/lo\n")
        (made, claim), (li, _) = await claimed(clinic, "Wang"), await claimed(north, "Li")
        await until(lambda: len(insurer.scheme.book.waiting()) == 2, "the claims")
        await insurer.scheme.settle()
        await insurer.payments.pay()
        await until(lambda: any(EXTRACTS.scan(clinic.state())), "the payment")
        assert await owed(clinic) == (4_200, 4_200, True)
        assert clinic.scheme.show(claim).checked
        with pytest.raises(REQUEST_ERRORS, match="no such") as absent:
            find_entry_id(clinic, clinic.scheme.show(claim).movements[0].id.hex())
        assert "the county can show and prove" in absent.value.hint
        assert [clinic.cards.read(e.card.text).elsewhere for e in (made, li)] == [False, True]
        with pytest.raises(REQUEST_ERRORS, match="from another facility"):
            by_card(clinic, li.card.text)

        note = await clinic.certificates.sick(made.patient, clinic.desk.days.this_day())
        assert not (await clinic.certificates.check(note.code)).elsewhere

        await north.outbreaks.alert("measles", village="shan/lo", warn=True)
        await until(lambda: any(steps(clinic.state())), "the other village's warning")

        it = SimpleNamespace(office=office, insurer=insurer, north=north, clinic=clinic, people={})
        await win_dispute(it, claim)
        await insurer.scheme.settle()
        await until(lambda: clinic.scheme.show(claim).insurer_pays == 7_200, "the award")
        by = await clinic.cards.open(made.card.text)
        await clinic.erasure.shred(made.patient, reason=ShredReason.PATIENT_WISH, by=by)
        assert clinic.scheme.book.claim(claim) is None

        quarter = quarter_of(insurer.desk.days.this_day())
        monkeypatch.setattr(type(insurer.desk.days), "this_day", lambda _: first_day(quarter + 1))
        await insurer.payments.seal(quarter_text(quarter))
        await until(lambda: clinic.payments.seals().seals, "the seal")
        attested = await clinic.payments.attest(insurer.key, quarter_text(quarter))
        await has(insurer, attested.receipt)
        assert [each.agrees for each in insurer.payments.seals().seals[0].attested] == [True]
        assert await owed(clinic) == (7_200, 4_200, True)
        assert {row.body.claim for _, row in SETTLEMENT_TABLE.scan(clinic.state())} == {claim}
        assert {part.to for _, row in EXTRACTS.scan(clinic.state()) for part in row.parts} == {MU}
        assert not any(is_accounts_log(log.key) for log in clinic.desk.logs)

        parcel = await office.service("couriers").pack(MU, tmp_path)
        await clinic.service("couriers").take(Path(parcel.file))
        assert await owed(clinic) == (7_200, 4_200, True)
        await has(clinic, (await insurer.payments.pay()).receipt)
        assert await owed(clinic) == (7_200, 7_200, True)
