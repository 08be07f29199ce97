"""A state in parts: cut alike by everybody, and held still while blocks go on."""

from __future__ import annotations

import json
from pathlib import Path
from random import Random

import pytest

from p2pmed.errors import CredentialError, DecodeError
from p2pmed.ledger import lthash
from p2pmed.ledger.block import BlockBody, Summary, Tip, tips_root, verdict_leaf
from p2pmed.ledger.block_order import Ordering, Refused, check_ordering
from p2pmed.ledger.merkle import merkle_root
from p2pmed.ledger.parts import HeldState, PartRef, open_part, pack, read_part
from p2pmed.ledger.state import Verdict
from p2pmed.ledger.stored_blocks import StoredRows
from p2pmed.ledger.stubs import StubReason, make_stub, stub_id, stub_why
from p2pmed.storage.memory import MemoryDisk
from p2pmed.wire import codec
from p2pmed.wire.hashing import hash_bytes

FROZEN = json.loads((Path(__file__).parents[1] / "vectors" / "snapshot.json").read_text("utf-8"))
LEDGER = bytes(32)


def _state(rows: int) -> StoredRows:
    state = StoredRows(MemoryDisk(), LEDGER)
    for number in range(rows):
        state.write(hash_bytes(number.to_bytes(4, "big")), number.to_bytes(40, "big"))
    return state


def _parts(state: StoredRows | HeldState) -> list[tuple[PartRef, bytes]]:
    read = state.rows if isinstance(state, StoredRows) else state.read
    found, start = [], b""
    while True:
        rows, following = read_part(read, start)
        raw = pack(rows)
        found.append((PartRef(start=start, hash=hash_bytes(raw)), raw))
        if following is None:
            return found
        start = following


def test_the_parts_sum_up_to_the_state_and_leave_nothing_out() -> None:
    """Their sums give the commitment that a block carries."""
    state = _state(5_000)
    parts = _parts(state)
    assert len(parts) > 3
    total, rows = lthash.EMPTY, []
    for ref, raw in parts:
        found, share = open_part(raw, ref)
        total, rows = lthash.add(total, share), rows + found
    assert rows == list(state.scan(b""))
    assert total == lthash.changed(lthash.EMPTY, [(key, None, value) for key, value in rows])


def test_one_changed_row_changes_one_part() -> None:
    """Who has an older state fetches only what differs."""
    state = _state(5_000)
    before = {ref.hash for ref, _ in _parts(state)}
    key, _ = next(iter(state.scan(b"\x80")))
    state.write(key, b"another")
    assert len(before - {ref.hash for ref, _ in _parts(state)}) == 1


def test_a_state_that_is_held_stands_still() -> None:
    """Rows that change, come and go meanwhile are read as they were."""
    state, dice = _state(3_000), Random(1)
    before = _parts(state)
    state.held.append(held := HeldState(state.rows, 1))
    keys = [key for key, _ in state.scan(b"")]
    for number in range(1_500):
        state.write(dice.choice(keys), dice.choice([None, bytes([number % 256])]))
        state.write(hash_bytes(number.to_bytes(5, "big")), b"new")
    assert _parts(state) != before
    assert _parts(held) == before


def test_a_state_that_changed_too_much_is_let_go(monkeypatch: pytest.MonkeyPatch) -> None:
    """Memory has a limit, whatever a slow peer takes."""
    monkeypatch.setattr("p2pmed.ledger.parts.HELD_BYTES_MAX", 1_000)
    state = _state(100)
    state.held.append(HeldState(state.rows, 1))
    for key, _ in list(state.scan(b"")):
        state.write(key, b"another")
    assert state.held == []


def test_a_part_has_its_frozen_bytes() -> None:
    """``snapshot.md``, section 2."""
    frozen = FROZEN["part"]
    rows = [(bytes.fromhex(key), bytes.fromhex(value)) for key, value in frozen["rows"]]
    assert pack(rows).hex() == frozen["raw"]
    ref = PartRef(start=b"", hash=bytes.fromhex(frozen["hash"]))
    found, share = open_part(bytes.fromhex(frozen["raw"]), ref)
    assert found == rows
    assert lthash.state_root(share).hex() == frozen["root"]


def test_rows_out_of_order_are_no_part() -> None:
    """One spelling: a row told twice would count twice."""
    raw = pack([(b"b", b"1"), (b"b", b"1")])
    with pytest.raises(DecodeError):
        open_part(raw, PartRef(start=b"", hash=hash_bytes(raw)))


def test_a_stub_has_its_frozen_bytes() -> None:
    """``snapshot.md``, section 6."""
    for why, frozen in zip(StubReason, FROZEN["stubs"], strict=True):
        raw = bytes.fromhex(frozen)
        assert make_stub(bytes(range(32)), why) == raw
        assert (stub_id(raw), stub_why(raw)) == (bytes(range(32)), why)


def _story() -> tuple[Ordering, BlockBody]:
    """Three entries of two logs, one of them refused."""
    ids = [hash_bytes(bytes([number])) for number in range(3)]
    tips = (
        Tip(author=bytes(32), incarnation=bytes(16), seq=5, id=ids[2]),
        Tip(author=bytes([1]) * 32, incarnation=bytes(16), seq=0, id=ids[1]),
    )
    verdicts = [Verdict(code="applied"), Verdict(code="role_missing"), Verdict(code="applied")]
    summary = Summary(
        version=1, clock=1, time=2, tips=tips_root(tips), entries=merkle_root(ids), count=3,
        verdicts=merkle_root([verdict_leaf(*each) for each in zip(ids, verdicts, strict=True)]),
        state=bytes(32),
    )  # fmt: skip
    refused = (Refused(index=1, code="role_missing", other=b""),)
    ordering = Ordering(
        height=9, ids=b"".join(ids), owners=bytes([0, 0, 0, 1, 0, 0]), refused=refused
    )
    return ordering, BlockBody(summary=summary, tips=tips)


def test_an_ordering_says_where_each_entry_stands() -> None:
    """By its frozen bytes, the two roots and the tips."""
    ordering, body = _story()
    assert codec.encode(ordering).hex() == FROZEN["ordering"]
    placed = [(tip.seq, seq) for tip, seq, _ in check_ordering(ordering, body, [4, 0])]
    assert placed == [(5, 4), (0, 0), (5, 5)]


@pytest.mark.parametrize(
    "change",
    [
        {"ids": bytes(96)},
        {"owners": bytes(6)},
        {"owners": bytes([0, 0, 0, 9, 0, 0])},
        {"refused": ()},
        {"refused": (Refused(index=7, code="role_missing", other=b""),)},
        {"ids": b""},
    ],
)
@pytest.mark.promise("threats.md", "false heights, bad blocks")
def test_an_ordering_that_the_block_does_not_prove_is_refused(change: dict[str, object]) -> None:
    """Other ids, other verdicts, other logs."""
    import msgspec

    ordering, body = _story()
    with pytest.raises(CredentialError):
        list(check_ordering(msgspec.structs.replace(ordering, **change), body, [4, 0]))
