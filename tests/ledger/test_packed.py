"""Packed rows read as a plain map does, through checkpoints, forks, power cuts and snapshots."""

from __future__ import annotations

from random import Random

import pytest
from frequent_checkpoints import FREQUENT
from toy_ledger import ToyMachine, ToyNode, Writer, devices, genesis_of

from p2pmed.consensus.interface import BlockCheck
from p2pmed.errors import CorruptRow
from p2pmed.ledger import lthash
from p2pmed.ledger.packed import log, records, row_reader
from p2pmed.ledger.parts import HeldState, PartRef, open_part, pack, read_part
from p2pmed.ledger.state import APPLIED, Layer, Verdict, scan_from
from p2pmed.ledger.stored_blocks import DurableState
from p2pmed.storage.memory import MemoryDisk
from p2pmed.testing.defect_patches import patch_around, patch_to_skip, patched, set_to
from p2pmed.wire.hashing import hash_bytes

SEATS = devices(3)
GENESIS = genesis_of(SEATS, engine="raft")
KEYS = [b"x/%c/%02d" % (table, number) for table in b"ab" for number in range(30)]
PREFIXES = (b"x/", b"x/a/", b"x/b/1", b"x/b/29", b"x/c")


def run_call(number, view):
    """A call that a number decides: it counts itself, and writes what depends on what it reads."""
    dice = Random(number)
    view.put(b"x/calls", b"%d" % (int(view.get(b"x/calls") or 0) + 1))
    seen = hash_bytes(repr([view.get(dice.choice(KEYS)), *view.scan(b"x/b/1")]).encode())
    keys = dice.sample(KEYS, dice.choice((0, 1, 3, 12)))
    if dice.random() < 0.1:
        keys, seen = [key for key in KEYS if key.startswith(dice.choice(PREFIXES))], None
    changes = []
    for key in keys:
        is_deleted = seen is None or dice.random() < 0.2
        row = None if is_deleted else (seen * 20)[: dice.choice((0, 1, 60, 60, 150, 500))]
        view.delete(key) if row is None else view.put(key, b"stamp" + row)
        changes.append((number, key[2:], row))
    if dice.random() < 0.2:  # as a copied history, whose rows the block did not write
        changes.append((number, dice.choice(KEYS)[2:], b"not written" * 9))
    view.put(b"x/list/%d" % (number % 3), records.change_list(b"x/", b"stamp", changes))
    view.put(
        b"x/odd",
        dice.choice((b"", records.CHANGE_LIST, records.CHANGE_LIST + seen * 2 if seen else b"1")),
    )


class Calls(ToyMachine):
    edition = log.PACKED_SINCE

    def apply(self, entry, view, context):
        self.applied.append(entry.id)
        if entry.envelope.body:
            run_call(entry.envelope.body[0], view)
        return Verdict(code=APPLIED)


class Model(dict):
    """The same rows without log or pages."""

    put = dict.__setitem__

    def delete(self, key):
        self.pop(key, None)

    def scan(self, prefix):
        return sorted(row for row in self.items() if row[0].startswith(prefix))


def assert_same(state, model):
    for prefix in PREFIXES:
        assert list(state.scan(prefix)) == model.scan(prefix)
        for start in (prefix, KEYS[len(model) % len(KEYS)]):
            rows = [row for row in model.scan(prefix) if row[0] >= start]
            assert list(scan_from(state, prefix, start)) == rows
    assert [state.get(key) for key in KEYS] == [model.get(key) for key in KEYS]


def from_snapshot(held, root):
    """The state that a newcomer gets from these parts, whose sum must be the certified one."""
    state, total, at = DurableState(MemoryDisk(), bytes(32)), lthash.EMPTY, b""
    while at is not None:
        start, (rows, at) = at, read_part(held.read, at)
        raw = pack(rows)
        rows, share = open_part(raw, PartRef(start=start, hash=hash_bytes(raw)))
        state.stored.write_all(dict(rows))
        total = lthash.add(total, share)
    assert lthash.state_root(total) == root
    return state


class Mesh:
    """A leader that builds on undecided blocks, and a follower whose power is cut at each block."""

    def __init__(self, seed):
        self.dice, self.writer, self.model = Random(seed), Writer(SEATS[0]), Model()
        self.nodes = self.leader, self.follower = [
            ToyNode(GENESIS, machine_type=Calls) for _ in range(2)
        ]
        self.undecided = []
        self.held = None
        self.heads = []

    def propose(self):
        dice, parent = self.dice, self.undecided[-1][0].header if self.undecided else None
        numbers = [dice.getrandbits(32) for _ in range(dice.choice((0, 1, 1, 3)))]
        for body in [[], *([each] for each in numbers)]:
            entry = self.writer.write("toy.call", body)
            for node in self.nodes:
                node.hold(entry)
            if dice.random() < 0.3:  # a sibling that is executed, and never decided
                sibling = self.leader.propose(parent=parent, view=1_000 + entry.seq)
                assert self.leader.chain.check(sibling) is BlockCheck.VALID
        block = self.leader.propose(parent=parent)
        assert self.leader.chain.check(block) is BlockCheck.VALID
        self.undecided.append((block, numbers))

    def decide(self):
        (block, numbers), follower = self.undecided.pop(0), self.follower
        assert follower.chain.check(block) is BlockCheck.VALID
        follower.chain.decide(block, None)
        follower.disk._staged.forget()  # the power is cut before the commit
        follower.open()
        assert_same(follower.chain.state, self.model)
        for node in self.nodes:
            node.take(block)
        for number in numbers:
            run_call(number, self.model)
        follower.machine.applied.clear()
        follower.open()
        for node in self.nodes:
            assert_same(node.chain.state, self.model)
        assert not follower.machine.applied, "a restart runs no call"
        self.heads.append(log.read_head(follower.chain.state.stored))

    def snapshot(self):
        """Read the state that was held some blocks ago, and hold the present one."""
        chain = self.leader.chain
        if self.held:
            held, root, model = self.held
            assert_same(from_snapshot(held, root), model)
        chain.state.stored.held = [HeldState(chain.state.stored.rows, chain.height)]
        self.held = chain.state.stored.held[0], chain.state_root, Model(self.model)

    def play(self, blocks):
        for _ in range(blocks):
            self.propose()
            while self.undecided and self.dice.random() < 0.55:
                self.decide()
            if self.dice.random() < 0.15:
                self.snapshot()
        while self.undecided:
            self.decide()


def play(seed):
    """Half the meshes begin at edition 8, whose rows are stored by themselves."""
    mesh = Mesh(seed)
    with patched(FREQUENT):
        with patched([set_to(Calls, "edition", 8)]):
            mesh.play(seed % 2 * 6)
        assert not any(mesh.heads)
        mesh.play(50)
        with patched([set_to(Calls, "edition", 8)]):  # once packed, rows stay so
            mesh.play(3)
    return [head for head in mesh.heads if head]


@pytest.mark.parametrize("seed", range(2))
def test_packed_rows_are_those_of_a_plain_map(seed):
    heads = play(seed)
    assert len({head.first for head in heads}) >= 3, "several checkpoints"
    assert any(head.merged for head in heads), "one was cut between two slices"
    assert heads[-1].oldest > 0, "old records are deleted"


def skip_one_key(real, view, index, counts, keys, writes):
    return real(view, index, counts, keys[1:], writes)


def forget_checkpoint(view, real=log.WriteLog.read):
    read = real(view)
    return log.WriteLog(read.recent, None, read.index)


def keep_plain_rows(real, view):
    if head := real(view):
        head.has_plain = False
    return head


def trust_lists(real, record):
    lists, rest = records._RECORD.decode(record)
    stated = [records._stated_rows(raw) for raw in lists.values()]
    return real(record) | {key: row for rows in stated for key, row in rows.items() if key in rest}


FAULTS = {
    "a slice skips a key": patch_around(log, "merge")(skip_one_key),
    "a restart forgets the checkpoint": set_to(log.WriteLog, "read", forget_checkpoint),
    "a checkpoint misses undecided blocks": set_to(
        log.WriteLog, "all_recent", lambda self: self.below.recent | self.recent
    ),
    "a decided block's log hides the older writes": patch_to_skip(log.WriteLog, "settle"),
    "a rewritten page stays cached": patch_around(row_reader.PackedRows, "advance")(
        lambda real, self, after, written: real(self, after, {})
    ),
    "a deleted row of edition 8 comes back": patch_around(log, "read_head")(keep_plain_rows),
    "a list overrides a later write": patch_around(log, "decode_record")(trust_lists),
}


@pytest.mark.parametrize("fault", FAULTS)
def test_a_planted_fault_is_found(fault):
    with patched([FAULTS[fault]]), pytest.raises((AssertionError, CorruptRow)):
        list(map(play, (1, 3)))


def blocks_of(state, writes_of_blocks):
    """Pack each block's writes with the real limits; the stored rows that each block changes."""
    for writes in writes_of_blocks:
        layer = Layer(state.stored)
        state.advance(layer.writes, log.pack(writes, layer, state.packed.log))
        yield layer.writes


def random_rows(blocks):
    for block in range(blocks):
        keys = [hash_bytes(b"%d %d" % (block, row)) for row in range(100)]
        yield {b"x/" + key[:2]: key * 16 for key in keys}


def test_a_block_does_work_in_proportion_to_its_own_writes():
    """A table grows to 5 MB. No block stores a tenth of it, and the stored bytes are pinned."""
    state = DurableState(MemoryDisk(), bytes(32))
    sizes = [
        sum(len(row or b"") for row in each.values()) for each in blocks_of(state, random_rows(100))
    ]
    assert max(sizes) < 10 * 100 * 512
    assert sum(sizes) < 2.5 * 100 * 100 * 512
    rows = [(key, None, value) for key, value in state.stored.scan(b"")]
    root = lthash.state_root(lthash.changed(lthash.EMPTY, rows))
    assert root.hex() == "4abd67bd59b500588365ccfa3aba2306fa76a33d48df54d8c9ba86ca8379214e"


def test_a_scan_misses_no_row_while_checkpoints_move_them():
    state = DurableState(MemoryDisk(), bytes(32))
    blocks, written = blocks_of(state, random_rows(40)), {}
    for writes, _ in zip(random_rows(4), blocks, strict=False):
        written |= writes
    keys = []
    for key, _ in state.scan(b"x/"):
        keys.append(key)
        if len(keys) % 20 == 0:
            next(blocks, None)
    assert keys == sorted(set(keys))
    assert written.keys() <= set(keys)


def test_a_record_holds_a_value_once_if_a_change_list_states_it():
    row = bytes(500)
    writes = {
        b"x/r/k": b"stamp" + row,
        b"x/c": records.change_list(b"x/r/", b"stamp", [(1, b"k", row)]),
    }
    assert len(records.encode_record(writes)) < 550


def test_a_missing_piece_is_damage_and_no_absent_row():
    disk = MemoryDisk()
    state = DurableState(disk, bytes(32))
    [written] = blocks_of(state, [{b"x/a": b"1"}])
    state.stored.write(next(key for key in written if key != log.HEAD), None)
    with pytest.raises(CorruptRow):
        DurableState(disk, bytes(32)).get(b"x/a")
