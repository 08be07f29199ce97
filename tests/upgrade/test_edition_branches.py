"""Comparisons of editions that only a running node makes, so that no stored ledger shows them.

Each is asked on both sides of its edition. The tests take no arguments: ``plants.py`` calls them.
"""

from types import SimpleNamespace as Stub
from unittest.mock import AsyncMock, Mock, patch

import msgspec
import pytest
from frozen_application import Beds
from frozen_verdicts import registry_of

from p2pmed.errors import Conflict, Invalid
from p2pmed.kinds.registry import Registry
from p2pmed.ledger import execution
from p2pmed.ledger.chain import Chain
from p2pmed.ledger.packed import log
from p2pmed.ledger.state import EmptyState, Layer
from p2pmed.ledger.verdict_replay import Replay
from p2pmed.medical import kinds
from p2pmed.medical.supply.drugs.recall_calls import RecallCalls
from p2pmed.mesh import outlines
from p2pmed.mesh.machine import rules_name
from p2pmed.mesh.machines import groups
from p2pmed.mesh.machines.rows import UNREAD
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.mesh.posts import TOPICS
from p2pmed.mesh.reclaims import inherits
from p2pmed.node.machines.binding import _Caller
from p2pmed.node.status import old_programs
from p2pmed.replica.county_sync.copies import need_mode
from p2pmed.replica.membership.restart import Restart
from p2pmed.replica.ordering.rule_upgrades import RuleUpgrades
from p2pmed.replica.ordering.stored_outlines import StoredOutline
from tests.mesh.test_reclaiming import member

WITH_BEDS = Registry([*kinds(), *Beds.kinds()])


def name_of(edition, machine=""):
    return rules_name(registry_of(edition, machine).rules_hash)


def test_a_proposer_moves_block_time_up_from_edition_7():
    assert [execution._moved_up(1, 5, each) for each in (6, 7)] == [1, 5]


def test_bft_blocks_carry_effects_from_edition_8():
    executor = Stub(_genesis=Stub(engine="bft"))
    carries = [execution.Executor._carries_effects(executor, Stub(edition=e)) for e in (7, 8)]
    assert carries == [False, True]


def test_a_proposers_effects_may_name_unread_rows_from_edition_10():
    sent = msgspec.msgpack.encode([(b"", {}, 0, 0, {b"key": UNREAD})])
    assert [bool(groups._read_effects(sent, each)) for each in (9, 10)] == [False, True]


def test_a_proposer_keeps_another_ledgers_failure_from_edition_11():
    def failed(edition):
        chain = Stub(rules=b"", _machine_under=lambda _: Stub(edition=edition), has_failed=bool)
        done = Stub(entries=[Stub(id=b"entry")])
        return Chain._failed_elsewhere(chain, done, Replay(ran={b"entry": "van.refuel"}))

    assert (failed(10), failed(11)) == (set(), {b"entry"})


def test_a_row_can_demand_a_checkpoint_from_edition_10():
    def has_pages(edition):
        stored = Layer(EmptyState())
        log.pack({log.CHECKPOINT_NOW: b"1"}, stored, log.WriteLog.read(stored), edition)
        return bool(log.read_head(stored).pages.size_bytes)

    assert (has_pages(9), has_pages(10)) == (False, True)


async def test_a_closed_clinics_patient_is_called_from_edition_6():
    def hand_overs(edition):
        calls = AsyncMock(_given=Mock(return_value=[]))
        calls._node.desk.kind = registry_of(edition).find
        calls._given_by_closed.return_value = [("pack", b"entry", None, b"Wang")]
        return RecallCalls._hand_overs(calls, "gtin", "lot", "pack", "", b"")

    assert await hand_overs(6) == {b"entry": b"Wang"}
    with pytest.raises(Invalid, match="has closed"):
        await hand_overs(5)


def test_a_revoked_colleagues_spends_are_reclaimed_from_edition_8():
    state = Layer(EmptyState())
    MEMBER_TABLE.put(state, member("shan/mu"), heir := b"h" * 32)
    MEMBER_TABLE.put(state, member("shan/mu", revoked=True), gone := b"g" * 32)
    assert [inherits(registry_of(each), state, heir, gone) for each in (7, 8)] == [False, True]


def test_a_village_is_too_old_before_edition_12():
    core = Stub(registry=WITH_BEDS)
    assert [
        old_programs._is_before(core, name_of(e), old_programs.OLDEST_EDITION) for e in (11, 12)
    ] == [True, False]


def test_a_successor_runs_lost_calls_from_edition_8():
    def keeps(edition):
        genesis = Stub(predecessor=b"ledger", rules=name_of(edition, "beds"))
        restart = Stub(_anchoring=Stub(registry=WITH_BEDS))
        return Restart._keeps_calls(restart, Stub(founding=Stub(genesis=genesis)))

    assert (keeps(7), keeps(8)) == (False, True)


def test_rules_are_made_for_a_ledgers_machines_from_edition_7():
    def are_made(edition):
        upgrades = Stub(_registry=Registry([*kinds(), *Beds.kinds()]), _disk=Mock())
        list(RuleUpgrades._newer_than(upgrades, registry_of(edition, "beds")))
        return bool(upgrades._registry.adopted)

    assert (are_made(6), are_made(7)) == (False, True)


def test_followers_need_not_have_a_new_machine_from_edition_8():
    def only_adds(edition):
        home, upgrades = Stub(chain=Stub(rules=name_of(edition))), Stub(_registry=WITH_BEDS)
        return RuleUpgrades._only_adds(upgrades, home, name_of(edition, "beds"))

    assert (only_adds(7), only_adds(8)) == (False, True)


def test_rules_of_a_later_edition_name_no_lacking_type():
    stored = StoredOutline(edition=9, types=("van.refuel",))
    assert [stored.missing_types(registry_of(each)) for each in (8, 9)] == [[], ["van.refuel"]]


async def test_a_purge_needs_edition_10():
    def purge(edition):
        caller = AsyncMock(
            _place=None, _barrier=Mock(), _state=AsyncMock(return_value=EmptyState())
        )
        caller.queue.put, caller._rules.prefix, caller._node.inner.refuse_if_halted = (
            Mock(),
            b"",
            Mock(),
        )
        caller._node.desk.kind = registry_of(edition).find
        return _Caller.purge(caller)

    await purge(10)
    with pytest.raises(Conflict, match="too old"):
        await purge(9)


def test_a_lacking_machine_gets_a_stand_in_from_edition_7():
    def is_rebuilt(edition):
        outline = outlines.outline_of(registry_of(edition, "beds"))
        return outlines.rebuilt(Registry(kinds()), name_of(edition, "beds"), [outline]) is not None

    assert (is_rebuilt(6), is_rebuilt(7)) == (False, True)


def test_rebuilt_rules_have_the_topics_of_their_edition():
    own = Registry(kinds())
    for edition, count in ((6, 1), (7, 2)):
        rules = Registry([*registry_of(edition), *TOPICS[:count]])
        assert outlines.rebuilt(own, rules_name(rules.rules_hash), [()]) is not None


def test_assumed_rules_are_those_of_edition_7():
    assumed = outlines.assumed(Registry([*kinds(), *TOPICS]), EmptyState())
    assert assumed.rules_hash == Registry([*registry_of(7), *TOPICS[:2]]).rules_hash


def test_a_villages_parcel_lists_single_entries_from_edition_13():
    def form(edition):
        mode = Mock(_registry=Registry(kinds()))
        mode.places.return_value = {"shan/mu"}
        mode._chains.heads.return_value = [(b"ledger", 1)]
        mode._village_blocks.editions.return_value = [(0, name_of(edition))]
        mode._shared_logs.home.return_value = "shan/mu"
        with patch.object(need_mode, "validator_keys", return_value=[b"laptop"]):
            return need_mode.SyncByNeed.parcel_forms(mode)["shan/mu"]

    assert (form(12), form(13)) == (need_mode.NEEDS_LOGS, need_mode.TAKES_LISTINGS)
