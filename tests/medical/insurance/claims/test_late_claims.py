"""Claims of earlier days, claims taken back, and one visit that is paid once."""

from __future__ import annotations

from typing import Any

import pytest

from p2pmed.identity.sealing import SUITE, WRAP_BYTES
from p2pmed.medical.insurance.claims.adjudication import (
    ClaimAdjudicate,
    ClaimLine,
    ClaimSubmit,
    PolicyIssue,
    ProductApprove,
    ProductPublish,
    adjudicate,
    claim_row,
    policy_row,
)
from p2pmed.medical.insurance.claims.late_claims import ClaimWithdraw, DatedClaim
from p2pmed.medical.insurance.claims.unlinkable_claims import NamelessClaim
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.record.patients import PATIENT_TABLE, PatientRow
from p2pmed.medical.record.records import RecordAmend, SealedContent

WANG = bytes([1] * 16)


def publish(hamlet: Any, *, version: int, waiting_days: int) -> bytes:
    """A product that both sides signed; its id."""
    body = ProductPublish(
        product="basic",
        version=version,
        insurer=hamlet.key("insurer"),
        hospital=hamlet.key("hospital"),
        conditions=(),
        allowed=["var", "amount"],
        ceiling=1_000,
        currency="CNY",
        waiting_days=waiting_days,
    )
    product: bytes = hamlet.write("insurer", body).id
    hamlet.write("hospital", ProductApprove(product=product))
    return product


@pytest.fixture
def h(hamlet: Any) -> Any:
    """A policy for last year and one for this; today is the third day of the year."""
    hamlet.join("insurer", "insurer")
    hamlet.join("hospital", "hospital")
    hamlet.join("clinic", "clinic", place="county/west")
    hamlet.join("other", "clinic", place="county/east")
    hamlet.today = hamlet.time_ms // hamlet.DAY_MS
    product = publish(hamlet, version=1, waiting_days=0)
    turn = (hamlet.today - 2) * hamlet.DAY_MS
    year = 365 * hamlet.DAY_MS
    hamlet.old, hamlet.new = (
        hamlet.write(
            "insurer", PolicyIssue(product=product, members=(WANG,), start=start, end=start + year)
        ).id
        for start in (turn - year, turn)
    )
    return hamlet


@pytest.fixture
def registered(h: Any) -> None:
    """Wang is the clinic's patient."""
    row = PatientRow(author=h.key("clinic"), entry=bytes(32), patient_key=bytes(32), catchment="")
    PATIENT_TABLE.put(h.view, row, WANG)


def claim(h: Any, policy: bytes, *encounters: bytes, day: int = -1, who: str = "clinic") -> Any:
    lines = (ClaimLine(item="xray", quantity=1, amount=300),)
    named = encounters or (h.encounter("clinic", WANG),)
    body: Any = ClaimSubmit(policy=policy, encounters=named, lines=lines)
    if day >= 0:
        body = DatedClaim(policy=policy, encounters=named, lines=lines, day=day)
    return h.write(who, body, subject=WANG, kind_version=2 if day >= 0 else 1)


def settle(h: Any, of: bytes) -> str:
    right = adjudicate(h.view, of)
    assert right is not None
    code: str = h.write("insurer", ClaimAdjudicate(claim=of, lines=right.lines)).code
    return code


def left(h: Any, policy: bytes) -> int:
    row = policy_row(h.view, policy)
    assert row is not None
    return row.remaining


def test_last_years_care_is_paid_by_last_years_policy(h: Any) -> None:
    """December's visit, claimed in January, counts against December's ceiling and no other."""
    assert claim(h, h.old).code == "policy_not_in_force"
    late = claim(h, h.old, day=h.today - 10)
    assert (late.code, settle(h, late.id)) == ("applied", "applied")
    assert (left(h, h.old), left(h, h.new)) == (700, 1_000)
    assert claim(h, h.new, day=h.today - 10).code == "policy_not_in_force"
    assert claim(h, h.new, day=h.today).code == "applied"
    assert claim(h, h.new, day=h.today + 1).code == "care_to_come"


def amended(h: Any, record: bytes) -> bytes:
    """The record's next version, written as its clinic does."""
    sealed = SealedContent(
        suite=SUITE, key_id=bytes(16), nonce=bytes(16), commitment=bytes(32), data=b"x", parts=()
    )
    body = RecordAmend(supersedes=record, reason="typing-error", sealed=sealed)
    done = h.write("clinic", body, subject=WANG, refs=(record,))
    assert done.code == "applied"
    return bytes(done.id)


def test_a_corrected_visit_is_not_paid_twice(h: Any, registered: None) -> None:
    """Amending the encounter makes no new one: a claim of any version contradicts the first."""
    visit = h.encounter("clinic", WANG)
    second = amended(h, visit)
    third = amended(h, second)
    first = claim(h, h.new, second)
    assert (first.code, settle(h, first.id)) == ("applied", "applied")
    for version in (visit, second, third):
        again = claim(h, h.new, version)
        assert (again.code, again.other) == ("claim_exists", first.id)
    assert claim(h, h.new, h.encounter("clinic", WANG), visit).code == "claim_exists"


def test_one_claim_does_not_name_two_versions_of_a_visit(h: Any, registered: None) -> None:
    """A rule that pays by the number of encounters is not fooled."""
    visit = h.encounter("clinic", WANG)
    assert claim(h, h.new, visit, amended(h, visit)).code == "malformed"


def test_a_wrong_claim_is_taken_back_and_made_again(h: Any) -> None:
    """By its house while it is open; by a party once paid: the ceiling is whole again."""
    visit = h.encounter("clinic", WANG)
    wrong = claim(h, h.new, visit)
    back = ClaimWithdraw(claim=wrong.id, reason="typing-error")
    assert h.write("other", back).code == "not_the_party"
    assert h.write("clinic", back).code == "applied"
    assert h.write("clinic", back).code == "not_the_party"
    assert settle(h, wrong.id) == "claim_adjudicated"
    second = claim(h, h.new, visit)
    assert (settle(h, second.id), left(h, h.new)) == ("applied", 700)
    undone = ClaimWithdraw(claim=second.id, reason="wrong-patient")
    assert h.write("clinic", undone).code == "not_the_party"
    assert h.write("hospital", undone).code == "applied"
    assert h.write("insurer", undone).code == "claim_adjudicated"
    assert left(h, h.new) == 1_000
    row = claim_row(h.view, second.id)
    assert row is not None
    assert [(line.reason, line.allowed) for line in row.results] == [("withdrawn", 0)]
    assert claim(h, h.new, visit).code == "applied"


def test_who_renews_does_not_wait_again(h: Any) -> None:
    """Insured without a gap, by a newer version too, one is covered on the first day of the year;
    after a gap one waits.
    """
    product = publish(h, version=2, waiting_days=30)
    row = policy_row(h.view, h.new)
    assert row is not None
    reasons = []
    for start in (row.end, row.end + 400 * h.DAY_MS):
        term = {"start": start, "end": start + 365 * h.DAY_MS}
        policy = h.write("insurer", PolicyIssue(product=product, members=(WANG,), **term)).id
        h.time_ms = start + 5 * h.DAY_MS
        right = adjudicate(h.view, claim(h, policy).id)
        assert right is not None
        reasons.append(right.lines[0].reason)
    assert reasons == ["", "waiting_period"]


@pytest.mark.parametrize("hours_ahead", [13, 8, 0, -9.5])
def test_a_day_is_that_of_the_village_which_signed_the_policy(h: Any, hours_ahead: float) -> None:
    """Its policy begins at its own midnight, and pays for that day, not for the one before; a day
    has begun once it has in the east. A ledger of an older edition judges by UTC as it did.
    """
    product = publish(h, version=2, waiting_days=0)
    day, shift = h.today - 1, int(hours_ahead * 3_600_000)
    start, end = (each * h.DAY_MS - shift for each in (day, day + 1))
    body = PolicyIssue(product=product, members=(WANG,), start=start, end=end)
    policy = h.write("insurer", body).id
    codes = [claim(h, policy, day=each).code for each in (day - 1, day, day + 1)]
    assert codes == ["policy_not_in_force", "applied", "policy_not_in_force"]
    if hours_ahead > 0:
        h.registry = next(each for each in h.registry.editions.values() if _judges_by_utc(each))
        h.machine = h.new_machine()
        assert claim(h, policy, day=day + 1).code == "policy_not_in_force"
        before = PolicyIssue(product=product, members=(WANG,), start=end, end=end + h.DAY_MS)
        assert claim(h, h.write("insurer", before).id, day=day).code == "applied"


def _judges_by_utc(registry: Any) -> bool:
    kind = registry.find("claim.submit", 2)
    return kind is not None and kind.since < 5


def test_a_claim_that_names_no_visit_is_counted_all_the_same(h: Any) -> None:
    """The ledger sees a name for each visit: paid once, under a policy of that day, and again
    after it was taken back.
    """
    told = WrappedKeys(grantee=bytes(16), wrapped=bytes(WRAP_BYTES))
    lines = (ClaimLine(item="xray", quantity=1, amount=300),)

    def submit(*visits: bytes, day: int = h.today, subject: bytes = WANG) -> Any:
        body = NamelessClaim(policy=h.new, visits=visits, lines=lines, day=day, told=(told,))
        return h.write("clinic", body, subject=subject, kind_version=3)

    one, two = bytes([1] * 32), bytes([2] * 32)
    first = submit(one)
    assert (first.code, settle(h, first.id), left(h, h.new)) == ("applied", "applied", 700)
    assert (submit(one).code, submit(two, one).other) == ("claim_exists", first.id)
    assert submit(two, two).code == "malformed"
    assert submit(two, subject=bytes(16)).code == "not_insured"
    assert submit(two, day=h.today - 10).code == "policy_not_in_force"
    assert submit(two, day=h.today + 3).code == "care_to_come"
    back = ClaimWithdraw(claim=first.id, reason="wrong-item")
    assert h.write("insurer", back).code == "applied"
    assert (left(h, h.new), submit(one).code) == (1_000, "applied")
    assert h.replay()[1] == h.rows()
