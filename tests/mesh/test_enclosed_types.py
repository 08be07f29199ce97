"""The types of edition 12 are signed inside one that earlier releases refuse without a warning."""

import pytest

from p2pmed.ledger.enclosed_types import ENCLOSED, SINCE
from p2pmed.ledger.transaction import open_entry
from p2pmed.medical.supply.shops import StockShop
from p2pmed.medical.transaction_types import kinds
from p2pmed.mesh.machine import MedicalMachine
from p2pmed.mesh.outcomes import missing_type
from p2pmed.wire import cbor, cose
from tests.harness.toy_hamlet import NETWORK


@pytest.fixture
def h(hamlet):
    hamlet.join("pharmacy", "pharmacy")
    return hamlet


def signed_as(entry):
    """Type, version and body, as a release before 0.9.0 reads them."""
    external = cose.external_data("transaction", NETWORK)
    fields = cbor.decode(cose.open_signed(entry.raw, external=external).payload)
    return fields[8], fields[9], fields[13]


def verdict_in(h, edition, entry):
    rules = next(each for each in h.registry.editions.values() if each.edition == edition)
    return MedicalMachine(rules, h.open_credential).apply(entry, h.view, h.context()).code


def test_exactly_the_new_types_are_enclosed():
    released = {(each.name, each.version) for each in kinds() if each.since < SINCE}
    added = {(each.name, each.version) for each in kinds() if each.since == SINCE} - released
    assert added == {(name, 1) for name in ENCLOSED}


def test_an_enclosed_entry_is_read_as_its_own_type(h):
    entry = h.sign("pharmacy", StockShop(is_shop=True))
    assert signed_as(entry) == ("attachment.drop", 1, ["stock.shop", True])
    for each in entry, open_entry(entry.raw, network=NETWORK):
        assert (each.id, each.kind, each.envelope.body) == (entry.id, "stock.shop", [True])
    assert h.apply(entry).applied


@pytest.mark.parametrize("edition", [4, 6, 11])
def test_older_rules_refuse_it_as_their_releases_do(h, edition):
    entry = h.sign("pharmacy", StockShop(is_shop=True))
    misfit = h.sign("pharmacy", ["no.such_type", True], "attachment.drop")
    assert [verdict_in(h, edition, each) for each in (entry, misfit)] == ["malformed"] * 2
    assert [missing_type(each, "malformed") for each in (entry, misfit)] == [True, False]


@pytest.mark.parametrize("body", [["mesh.leave", 1], [["stock.shop"], True], []])
def test_no_other_type_is_unpacked(h, body):
    done = h.write("pharmacy", body, "attachment.drop")
    assert (done.entry.kind, done.code) == ("attachment.drop", "malformed")


def test_another_version_is_not_enclosed(h):
    entry = h.sign("pharmacy", [True], "stock.shop", kind_version=2)
    assert signed_as(entry) == ("stock.shop", 2, [True])
    assert verdict_in(h, 11, entry) == "unknown_type"
