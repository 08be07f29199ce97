"""Whose spends a device may reclaim."""

import pytest

from p2pmed.kinds.registry import Member, Registry
from p2pmed.ledger.state import EmptyState, Layer
from p2pmed.medical import kinds
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.mesh.reclaims import inherits

HEIR, AUTHOR = b"h" * 32, b"a" * 32


def member(place, *, revoked=False):
    keys = {"box_key": bytes(32), "issuer": bytes(32), "serial": bytes(16)}
    return Member(name="x", roles=("clinic",), place=place, not_after=1, revoked=revoked, **keys)


@pytest.mark.parametrize(
    ("edition", "own", "place", "revoked", "may"),
    [
        (8, "shan/mu", "shan/mu", True, True),
        (7, "shan/mu", "shan/mu", True, False),
        (8, "shan/mu", "shan/mu", False, False),
        (8, "shan/mu", "shan/loi", True, False),
        (8, "", "", True, False),
    ],
)
def test_only_those_of_a_revoked_device_of_its_own_place(edition, own, place, revoked, may):
    rules = next(each for each in Registry(kinds()).editions.values() if each.edition == edition)
    state = Layer(EmptyState())
    MEMBER_TABLE.put(state, member(own), HEIR)
    MEMBER_TABLE.put(state, member(place, revoked=revoked), AUTHOR)
    assert inherits(rules, state, HEIR, AUTHOR) is may
