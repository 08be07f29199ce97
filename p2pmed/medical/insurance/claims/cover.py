"""What a patient is insured for: policies, what is left of them, and the claims."""

from __future__ import annotations

from contextlib import suppress

from p2pmed.errors import Denied
from p2pmed.functions.desk import Desk
from p2pmed.medical.insurance.claims.adjudication import (
    PRODUCTS,
    ClaimRow,
    PolicyRow,
)
from p2pmed.medical.insurance.claims.nameless import insured_name
from p2pmed.medical.insurance.claims.views import claims_under, policies_of


def cover_of(
    desk: Desk, patient: bytes
) -> tuple[list[tuple[bytes, PolicyRow]], list[tuple[bytes, ClaimRow]]]:
    """The policies and claims of ``patient`` by their ids, also under the insurer's own name."""
    state, names, policies = desk.state(), {patient}, dict[bytes, PolicyRow]()
    insurers = {product: row.terms.insurer for product, row in PRODUCTS.scan(state)}
    called = {patient: b""}
    with suppress(Denied):
        ring = desk.ring(patient)
        called |= {insured_name(ring, each): each for each in dict.fromkeys(insurers.values())}
    for name, insurer in called.items():
        for policy, row in policies_of(desk, name):
            if name == patient or insurers.get(row.product) == insurer:
                policies[policy] = row
                names |= {each for each, by in called.items() if by == insurers.get(row.product)}
    claims = [pair for policy in policies for pair in claims_under(desk, policy)]
    own = {claim: row for claim, row in claims if row.subject in names}
    return sorted(policies.items()), sorted(own.items())
