"""What a patient is insured for: policies, what is left of them, and the claims."""

from __future__ import annotations

from contextlib import suppress

from p2pmed.errors import Denied
from p2pmed.functions.desk import Desk
from p2pmed.medical.insurance.claims.adjudication import (
    CLAIMS,
    POLICIES,
    ClaimRow,
    PolicyRow,
    product_row,
)
from p2pmed.medical.insurance.claims.nameless import insured_name


def cover_of(
    desk: Desk, patient: bytes
) -> tuple[list[tuple[bytes, PolicyRow]], list[tuple[bytes, ClaimRow]]]:
    """The policies and claims of ``patient`` by their ids, also under the insurer's own name."""
    state, names = desk.state(), {patient}
    by_insurer: dict[bytes, set[bytes]] = {}
    policies = []
    for policy, row in POLICIES.scan(state):
        product = product_row(state, row.product)
        insurer = product.terms.insurer if product else b""
        if insurer not in by_insurer:  # there are few of them, and a policy for each family
            by_insurer[insurer] = {patient}
            with suppress(Denied):
                by_insurer[insurer].add(insured_name(desk.ring(patient), insurer))
        own = by_insurer[insurer]
        if not own.isdisjoint(row.members):
            policies.append((policy, row))
            names |= own
    held = {policy for policy, _ in policies}
    claims = [
        (claim, row)
        for claim, row in CLAIMS.scan(state)
        if row.subject in names and row.body.policy in held
    ]
    return policies, claims
