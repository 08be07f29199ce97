"""Views of policies and claims, so that one patient's cover does not read everybody's."""

from __future__ import annotations

from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.views import View
from p2pmed.medical.insurance.claims.adjudication import CLAIM_TABLE, POLICIES, ClaimRow, PolicyRow

INSURED: Final = View(
    name="policies",
    tables={"policy_member": "member BLOB"},
    indexes=("policy_member (member)",),
    source=POLICIES,
    state=lambda desk, key, row: [("policy_member", member) for member in row.members],
)
CLAIMED: Final = View(
    name="claims",
    tables={"policy_claim": "policy BLOB, settled INT"},
    indexes=("policy_claim (policy)", "policy_claim (settled, key)"),
    source=CLAIM_TABLE,
    state=lambda desk, key, row: [("policy_claim", row.body.policy, bool(row.adjudicated))],
)


def policies_of(desk: Desk, member: bytes) -> list[tuple[bytes, PolicyRow]]:
    """The policies that name somebody, by their ids."""
    keys = desk.views.query(INSURED, "SELECT key FROM policy_member WHERE member = ?", (member,))
    return [(key, row) for (key,) in sorted(keys) if (row := POLICIES.get(desk.state(), key))]


def unsettled(desk: Desk, most: int) -> list[bytes]:
    """The ids of the first claims that nobody has settled."""
    sql = "SELECT key FROM policy_claim WHERE settled = 0 ORDER BY key LIMIT ?"
    return [key for (key,) in desk.views.query(CLAIMED, sql, (most,))]


def claims_under(desk: Desk, policy: bytes) -> list[tuple[bytes, ClaimRow]]:
    """The claims under a policy, by their ids."""
    keys = desk.views.query(CLAIMED, "SELECT key FROM policy_claim WHERE policy = ?", (policy,))
    return [(key, row) for (key,) in sorted(keys) if (row := CLAIM_TABLE.get(desk.state(), key))]
