"""The receiver is told of a referral that its sender has closed (``spec/care.md``, section 3)."""

import pytest
from one_clinic import laptops_of

from p2pmed.errors import Invalid
from p2pmed.functions.answers import plain
from p2pmed.medical.care.referrals import endings
from p2pmed.medical.care.referrals.formatters import listed
from p2pmed.medical.care.visits import formatters
from p2pmed.medical.care.visits.argument_types import Then
from tests.medical.record.access.patients import register


async def told(node):
    return [each.record for each in (await node.visits.today()).cancelled]


async def test_one_laptop_of_the_receiver_marks_it_as_seen_for_both(
    opened_at, meet, care_authority, tmp_path
):
    sender = await opened_at("tam", "clinic", "shan/tam")
    async with laptops_of("invited", opened_at, meet, care_authority, tmp_path) as laptops:
        first, second = await laptops.open("A"), await laptops.open("B")
        await laptops.admit(first, second, sender)
        patient, place = await register(sender), first.desk.describe(first.key).place
        referral = (await sender.referrals.send(patient, place, reason="Pale")).receipt.id
        await laptops.sync(sender, first, second)
        await first.referrals.accept(referral)
        await sender.referrals.close(referral, reason="cancelled")
        await laptops.sync(sender, first, second)
        assert [await told(each) for each in (first, second)] == [[referral]] * 2
        assert "closed, cancelled" in listed(plain(await second.referrals.overview()))[0]
        assert (await first.referrals.show(referral)).closed_as == "cancelled"
        printed = " ".join(formatters.today(plain(await second.visits.today())))
        assert all(each in printed for each in ("shan/tam", referral.hex()[:8]))
        with pytest.raises(Invalid, match="own clinic"):
            await second.visits.seen(referral, then=Then.CALL)
        await second.visits.seen(referral)
        await laptops.sync(sender, first, second)
        assert [await told(each) for each in (first, second)] == [[], []]
        assert not (await sender.inbox.of(patient)).items


async def test_only_a_routine_one_that_nobody_accepted_goes_by_itself(opened_at, meet, monkeypatch):
    mu, hospital = await opened_at("mu"), await opened_at("h", "hospital", "shan/h")
    await meet(mu, hospital)
    sent = [
        (await mu.referrals.send(await register(mu), "shan/h", reason="Pale", urgency=e)).receipt.id
        for e in ("urgent", "routine", "routine")
    ]
    await meet(mu, hospital)
    await hospital.referrals.accept(sent[1])
    for each in sent:
        await mu.referrals.close(each)
    await meet(mu, hospital)
    assert {*await told(hospital)} == {*sent}
    monkeypatch.setattr(endings, "LATELY_MS", -60_000)
    assert await told(hospital) == sent[:2]
