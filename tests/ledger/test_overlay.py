"""The provisional state: what is stored applied on top, whatever the order of arrival."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from toy_ledger import CREATED_MS, NETWORK, ToyNode, Writer, devices, genesis_of

from p2pmed.engine import Instant
from p2pmed.ledger import overlay as module
from p2pmed.ledger.overlay import Overlay
from p2pmed.ledger.state import BlockContext, Verdict
from p2pmed.ledger.transaction import Entry
from p2pmed.limits import REFS_MAX

SEATS = devices(4)
GENESIS = genesis_of(SEATS)


def overlay_of(node: ToyNode, now: Callable[[], int] = lambda: 0, present_ms: int = 0) -> Overlay:
    return Overlay(
        base=node.chain.state,
        logs=node.logs,
        machine=node.machine,
        ordered_next=node.chain.ordered_next,
        context=lambda: BlockContext(
            network=NETWORK,
            ledger=node.chain.ledger,
            height=node.chain.height + 1,
            time_ms=CREATED_MS,
            provisional=True,
        ),
        now=lambda: Instant(now()),
        present_ms=lambda: present_ms,
        weight=node.weight,
    )


def test_what_is_stored_is_seen_at_once_and_the_durable_state_is_not_touched() -> None:
    """A provisional row shows in the overlay only; once ordered it shows in both."""
    node, writer = ToyNode(GENESIS), Writer(SEATS[0])
    overlay = overlay_of(node)
    assert overlay.state().get(b"toyk") is None
    node.hold(writer.write("toy.put", [b"k", b"v"]))
    assert overlay.state().get(b"toyk") == b"v"
    assert node.chain.state.get(b"toyk") is None
    node.order()
    overlay.restart()
    assert overlay.state().get(b"toyk") == b"v"
    assert node.chain.state.get(b"toyk") == b"v"


def test_a_step_towards_the_state_takes_fewer_heavy_entries() -> None:
    """Twenty are a step of ordinary entries; of these, two are."""
    node = ToyNode(GENESIS, weight=lambda entry, state: 10)
    node.hold(*Writer(SEATS[0]).many(5))
    overlay = overlay_of(node)
    assert [overlay.approach(20) for _ in range(3)] == [True, True, False]
    assert overlay.is_current


def test_logs_are_gone_through_only_when_something_came(monkeypatch: pytest.MonkeyPatch) -> None:
    """A page asks for the state hundreds of times."""
    node, writer = ToyNode(GENESIS), Writer(SEATS[0])
    overlay, looked, entries = overlay_of(node), [], node.logs.entries

    def counted(*asked: Any) -> Any:
        looked.append(asked)
        return entries(*asked)

    monkeypatch.setattr(node.logs, "entries", counted)
    node.hold(writer.write("toy.put", [b"k", b"v"]))
    assert overlay.state().get(b"toyk") == b"v"
    count = len(looked)
    assert count
    assert overlay.state() is overlay.state()
    assert len(looked) == count
    node.hold(writer.write("toy.put", [b"k", b"w"]))
    assert overlay.state().get(b"toyk") == b"w"


def test_a_provisional_verdict_is_what_ordering_it_now_would_give() -> None:
    """Applied, refused with what it contradicts, or waiting for what it refers to."""
    node, one, two = ToyNode(GENESIS), Writer(SEATS[0]), Writer(SEATS[1])
    first = one.write("toy.once", [b"pack", b""])
    node.hold(first)
    node.order()
    overlay = overlay_of(node)
    second = two.write("toy.once", [b"pack", b""], refs=(first.id,))
    lost = one.write(refs=(bytes([9]) * 32,))
    node.hold(second, lost)
    assert overlay.verdict_of(second) == Verdict(code="taken", other=first.id)
    assert overlay.verdict_of(lost) == Verdict(code="reference_missing")
    assert overlay.refused() == {
        second.id: Verdict(code="taken", other=first.id),
        lost.id: Verdict(code="reference_missing"),
    }


def test_a_reference_that_comes_late_heals_what_waited_for_it() -> None:
    """What was refused for want of a reference is judged again when the reference is there."""
    node, one, two = ToyNode(GENESIS), Writer(SEATS[0]), Writer(SEATS[1])
    overlay = overlay_of(node)
    base = one.write()
    follower = two.write("toy.put", [b"f", b"v"], refs=(base.id,))
    node.hold(follower)
    assert overlay.verdict_of(follower).code == "reference_missing"
    node.hold(base)
    assert overlay.verdict_of(follower).applied
    assert overlay.state().get(b"toyf") == b"v"


def test_what_lacks_for_good_holds_up_nothing_behind_it_in_its_log() -> None:
    """A revocation counts that refers to its own log's grant, behind an entry that waits."""
    node, writer = ToyNode(GENESIS), Writer(SEATS[0])
    overlay = overlay_of(node)
    lost = writer.write(refs=(bytes([9]) * 32,))
    grant = writer.write("toy.put", [b"leave", b"given"])
    end = writer.write("toy.put", [b"leave", b"ended"], refs=(grant.id,))
    node.hold(lost, grant, end)
    assert overlay.state().get(b"toyleave") == b"ended"
    assert list(overlay.refused()) == [lost.id]


@pytest.mark.parametrize(("one", "two"), [(0, 1), (1, 0)])
def test_what_lacks_for_good_holds_up_nothing_that_refers_behind_it(one: int, two: int) -> None:
    """An answer counts to a request behind an entry that waits, whichever log is read first."""
    node, asking, answering = ToyNode(GENESIS), Writer(SEATS[one]), Writer(SEATS[two])
    overlay = overlay_of(node)
    lost = asking.write(refs=(bytes([9]) * 32,))
    request = asking.write()
    answer = answering.write("toy.put", [b"answer", b"v"], refs=(request.id,))
    node.hold(lost, request, answer)
    assert overlay.state().get(b"toyanswer") == b"v"
    assert list(overlay.refused()) == [lost.id]


def test_what_lacks_for_good_costs_its_log_once_and_not_at_every_look() -> None:
    """A clinic alone for weeks, and one referral whose cause is elsewhere: each is applied once."""
    node, writer = ToyNode(GENESIS), Writer(SEATS[0])
    overlay = overlay_of(node)
    node.hold(writer.write(refs=(bytes([9]) * 32,)))
    for _ in range(10):
        node.hold(writer.write())
        overlay.state()
    assert len(node.machine.applied) == 10


def test_references_to_nothing_make_no_later_look_dearer(monkeypatch: pytest.MonkeyPatch) -> None:
    """However much a liar refers to that nobody has, what others write costs one look at itself,
    and what lacks takes a bounded place.
    """
    monkeypatch.setattr(module, "LACKING_MAX", 600)
    node, liar, honest = ToyNode(GENESIS), Writer(SEATS[0]), Writer(SEATS[1])
    overlay = overlay_of(node)
    nothings = iter(range(1, 10_000))
    for _ in range(20):
        node.hold(
            liar.write(refs=tuple(next(nothings).to_bytes(32, "big") for _ in range(REFS_MAX)))
        )
    overlay.state()
    assert len(overlay._missing) <= 600 + REFS_MAX
    asked: list[bytes] = []
    place = node.logs.place
    monkeypatch.setattr(node.logs, "place", lambda name: asked.append(name) or place(name))
    first = honest.write()
    node.hold(first, honest.write("toy.put", [b"k", b"v"], refs=(first.id,)))
    assert overlay.state().get(b"toyk") == b"v"
    assert set(asked) == {first.id}


def test_references_before_their_targets_make_nobody_else_pay(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A liar refers to 64 entries and tells them one by one, at a clinic that was alone for weeks.

    All is executed anew twice and not 64 times. What others write is seen at once; what the liar
    wrote too early is judged again when time has made up for it.
    """
    monkeypatch.setattr(module, "ANEW_MAX", 1_000)
    clock = [0]
    node, honest, liar, beside = ToyNode(GENESIS), *map(Writer, SEATS[:3])
    overlay = overlay_of(node, lambda: clock[0])
    late = beside.many(REFS_MAX)
    early = liar.write("toy.put", [b"early", b"v"], refs=tuple(entry.id for entry in late))
    node.hold(*honest.many(500), early)
    overlay.state()
    for number, entry in enumerate(late):
        node.hold(entry, honest.write("toy.put", [b"k", bytes([number])]))
        assert overlay.state().get(b"toyk") == bytes([number])
    assert len(node.machine.applied) < 3 * 500 + 4 * REFS_MAX
    clock[0] = 1_000 * 1_000 // module.ANEW_PER_S
    assert overlay.verdict_of(early).applied
    assert overlay.state().get(b"toyearly") == b"v"


def test_urgent_entries_before_their_log_make_nobody_else_pay(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Whoever has each of 64 revocations overtake its log has all executed anew twice, too."""
    monkeypatch.setattr(module, "ANEW_MAX", 1_000)
    node, honest, liar = ToyNode(GENESIS), Writer(SEATS[0]), Writer(SEATS[1])
    overlay = overlay_of(node)
    node.hold(*honest.many(500))
    for entry in liar.many(64):
        node.logs.ahead[entry.id] = entry
        overlay.state()
        del node.logs.ahead[entry.id]
        node.hold(entry)
        assert overlay.verdict_of(entry).applied
        assert not overlay._early
    assert len(node.machine.applied) < 3 * 500 + 4 * 64


def test_who_spends_the_allowance_has_no_urgent_entry_executed_twice(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A recall that overtook its log and acts already would contradict itself when that comes."""
    monkeypatch.setattr(module, "ANEW_MAX", 0)
    node, writer = ToyNode(GENESIS), Writer(SEATS[0])
    overlay = overlay_of(node)
    recall = writer.write("toy.once", [b"lot", b""])
    node.logs.ahead[recall.id] = recall
    assert overlay.state().get(b"toylot") == recall.id
    del node.logs.ahead[recall.id]
    node.hold(recall)
    assert overlay.refused() == {}
    assert overlay.verdict_of(recall).applied
    assert node.machine.applied == [recall.id]


def test_work_is_done_when_somebody_looks_and_once() -> None:
    """Nothing is executed before a question, and nothing twice by asking again."""
    node, writer = ToyNode(GENESIS), Writer(SEATS[0])
    overlay = overlay_of(node)
    node.hold(*writer.many(10))
    assert node.machine.applied == []
    for _ in range(3):
        overlay.state()
    assert len(node.machine.applied) == 10


@settings(max_examples=40, deadline=None)
@given(data=st.data())
def test_worked_out_afresh_it_depends_on_the_set_and_not_on_the_arrival(
    data: st.DataObject,
) -> None:
    """Two nodes get the same logs in different orders, one of them looking all the time.

    Looking applies what is there, so contradictions may read differently until the overlay is
    worked out again, as after every block.
    """
    writers = [Writer(device) for device in SEATS]
    entries: list[Entry] = []
    for number in range(data.draw(st.integers(1, 12))):
        refs = data.draw(st.lists(st.sampled_from(entries), max_size=2)) if entries else []
        kind = data.draw(st.sampled_from(["toy.put", "toy.once"]))
        entries.append(
            writers[data.draw(st.integers(0, 3))].write(
                kind,
                [bytes([data.draw(st.integers(0, 2))]), bytes([number])],
                refs=tuple(dict.fromkeys(entry.id for entry in refs)),
            )
        )
    kept = data.draw(st.integers(0, len(entries)))
    one, two = ToyNode(GENESIS), ToyNode(GENESIS)
    looking, quiet = overlay_of(one), overlay_of(two)
    for entry in entries[:kept]:
        two.hold(entry)
    author_logs = {
        writer.log_key: [e for e in entries[:kept] if e.log_key == writer.log_key]
        for writer in writers
    }
    while any(author_logs.values()):
        log_key = data.draw(
            st.sampled_from([log_key for log_key in author_logs if author_logs[log_key]])
        )
        one.hold(author_logs[log_key].pop(0))
        looking.state()
    looking.restart()
    rows = [list(overlay.state().scan(b"toy")) for overlay in (looking, quiet)]
    assert rows[0] == rows[1]
    assert looking.refused() == quiet.refused()


@pytest.mark.parametrize(("written", "judged"), [(-5, 0), (5, 5), (500, 100)])
def test_an_entry_is_judged_as_of_its_writing_between_the_last_block_and_now(
    written, judged, monkeypatch
):
    node, times = ToyNode(GENESIS), []

    def apply(entry, view, context):
        times.append(context.time_ms - CREATED_MS)
        return Verdict(code="applied")

    monkeypatch.setattr(node.machine, "apply", apply)
    node.hold(Writer(SEATS[0]).write(wall=CREATED_MS + written))
    overlay_of(node, present_ms=CREATED_MS + 100).state()
    assert times == [judged]
