"""Copies of attachments under faults, on engines alone."""

from __future__ import annotations

from itertools import combinations
from random import Random

import pytest

from p2pmed.replica.attachments.engine import AttachmentEngine
from p2pmed.replica.attachments.events import Received
from p2pmed.replica.attachments.messages import FileBytes, Keep, RequestKeep
from p2pmed.replica.attachments.placement import rank
from p2pmed.replica.attachments.shares import Wish
from p2pmed.replica.attachments.step import Step
from p2pmed.testing.bounds import tables
from p2pmed.wire.chunks import CHUNK_BYTES, chunk_hash
from p2pmed.wire.fragments import NUMBER_BYTES

from .shelves import Shelves


def test_three_copies_come_and_no_fourth() -> None:
    """A new file is held by as many nodes as were asked for, whoever added it."""
    world = Shelves(1, 6)
    files = [world.put(world.nodes[i % 6], 70_000) for i in range(12)]
    world.run(10_000)
    assert [world.copies(file) for file in files] == [3] * 12
    assert not world.faults


@pytest.mark.promise("attachments.md", "Each minute")
@pytest.mark.parametrize(("files", "size", "minutes"), [(120, 100, 60), (1, 8_000_000, 2)])
@pytest.mark.promise("threats.md", "flipped bits, damaged files")
def test_rot_is_found_in_time_and_mended(files: int, size: int, minutes: int) -> None:
    """Many small files take an hour, not a minute each; a long one four mebibytes a minute."""
    world = Shelves(1, 2)
    names = [world.put(world.nodes[0], size, copies=2) for _ in range(files)]
    world.run(50_000)
    held = world.nodes[1].files.whole
    sound = {name: bytes(held[name][1]) for name in names}
    for name in names:
        held[name][1][size - 1] ^= 1
    world.run(minutes * 60_000 + 30_000)
    assert [name for name in names if held[name][1] != sound[name]] == []


@pytest.mark.promise("attachments.md", "Each minute")
def test_a_minute_checks_at_most_four_mebibytes_and_one_file_in_sixty(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    world = Shelves(1, 1)
    (node,) = world.nodes
    for size in [100] * 119 + [8 << 20]:
        world.put(node, size, copies=1)
    checked: dict[int, list[int]] = {}

    def check(file: bytes, size: int, first: int, count: int) -> bool:
        length = min(size - first * CHUNK_BYTES, count * CHUNK_BYTES)
        checked.setdefault(world.agenda.now // 60_000, []).append(length)
        return True

    monkeypatch.setattr(node.files, "check", check)
    world.run(130 * 60_000)  # two rounds: in one, the large file begins after a small one
    assert max(map(sum, checked.values())) == 4 << 20
    assert max(map(len, checked.values())) == 2


@pytest.mark.promise("attachments.md", "A node takes no copy")
def test_no_copy_is_taken_beyond_the_cap() -> None:
    world = Shelves(1, 1, store_mb=8)
    small = world.add(store_mb=1)
    for _ in range(20):
        world.put(world.nodes[0], 100_000, copies=2)
    world.run(120_000)
    assert 2**19 < sum(len(raw) for _, raw in small.files.whole.values()) <= 2**20


@pytest.mark.promise("attachments.md", "Every byte that is read")
@pytest.mark.parametrize("damage", ["first", "middle", "last", "tail fits", "misplaced"])
@pytest.mark.promise("threats.md", "flipped bits, damaged files")
def test_a_rotten_copy_is_not_stored_by_another(damage: str) -> None:
    world = Shelves(1, 1)
    file = world.put(world.nodes[0], 200_000, copies=2)
    world.run(1_000)
    held = world.nodes[0].files.whole[file][1]
    sound = bytes(held)
    leaf = chunk_hash(held[CHUNK_BYTES : 2 * CHUNK_BYTES])
    if damage == "misplaced":
        held[:CHUNK_BYTES] = sound[CHUNK_BYTES : 2 * CHUNK_BYTES]
    else:
        held[{"first": 0, "last": 199_999}.get(damage, 100_000)] ^= 1
    if damage == "tail fits":  # then only the file's name tells
        held[:] = held.replace(leaf, chunk_hash(held[CHUNK_BYTES : 2 * CHUNK_BYTES]))
    other = world.add()
    world.run(30_000)
    assert any(isinstance(said, FileBytes) and said.data for _, _, said in world.sent)
    assert file not in other.files.whole
    _, part = other.files.parts[file]
    assert all(byte in (0, right) for byte, right in zip(part, sound, strict=True))


@pytest.mark.promise("attachments.md", "A node takes no copy")
def test_one_attempt_gets_one_proof() -> None:
    """A question that comes by two gateways would make one copy count as two."""
    world = Shelves(1, 2)
    keeper, asker = world.nodes
    file = world.put(keeper, 70_000, copies=1)
    for attempt in (b"a" * 16, b"a" * 16, b"b" * 16):
        world.step(keeper, Received(asker.key, RequestKeep(file, attempt, 0)))
        world.run(100)
    proofs = [said.attempt for _, _, said in world.sent if isinstance(said, Keep) and said.proof]
    assert proofs == [b"a" * 16, b"b" * 16]


def test_who_is_gone_for_good_is_replaced_after_the_patience() -> None:
    """A night off moves nothing; after the patience another node takes over each copy."""
    world = Shelves(2, 5, patience_h=24)
    files = [world.put(world.nodes[0], 70_000) for _ in range(10)]
    world.run(10_000)
    gone = world.nodes[1]
    world.stop(gone)
    lost = [file for file in files if file in gone.files.whole]
    assert lost
    world.run(12 * 3_600_000)
    assert [world.copies(file) for file in files] == [3] * 10
    world.run(13 * 3_600_000)
    assert [world.copies(file) for file in files] == [3 + (file in lost) for file in files]


def test_a_new_node_adds_room() -> None:
    """Three full nodes hold all there is; a fourth and a fifth take over, and there is room."""
    world = Shelves(3, 3, store_mb=2)
    for _ in range(18):
        world.put(world.nodes[0], 100_000)
    world.run(60_000)
    first = world.nodes[0]
    assert first.engine is not None
    request = world.add_file(first, 600_000)
    world.run(40_000)
    assert "no room" in str(first.answers[request])
    world.add(store_mb=2)
    world.add(store_mb=2)
    world.run(700_000)
    request = world.add_file(first, 600_000)
    world.run(40_000)
    assert first.answers[request] is None
    assert min(world.copies(file) for file in world.wanted) == 3
    assert not world.faults


def test_copies_are_for_those_who_follow_the_author() -> None:
    """A node that leaves the author's log out gets no copy, and nobody waits for it to take one."""
    world = Shelves(4, 7)
    world.members = True
    author, *others = world.nodes
    strangers = others[:3]
    for each in strangers:
        world.leave_out(each, [author])
    files = [world.put(author, 70_000) for _ in range(12)]
    world.run(10_000)
    assert [world.copies(file) for file in files] == [3] * 12
    assert not any(each.files.whole for each in strangers)
    own = world.put(strangers[0], 70_000)
    world.run(10_000)
    assert world.copies(own) == 3


@pytest.mark.promise("attachments.md", "A node takes no copy")
def test_who_follows_an_author_no_more_hands_its_copies_on() -> None:
    """They go once three others hold them, not before; with too few others they stay."""
    world = Shelves(5, 5)
    world.members = True
    author, leaver, *others = world.nodes
    files = [world.put(author, 70_000) for _ in range(12)]
    world.run(10_000)
    held = set(leaver.files.whole)
    assert held
    for each in others[:2]:
        world.part(author, each, apart=True)
        world.part(leaver, each, apart=True)
        world.part(others[2], each, apart=True)
    world.members = False  # from here on each copy below the wanted number is a fault
    world.leave_out(leaver, [author])
    world.run(200_000)
    assert set(leaver.files.whole) >= held, "only two others are in reach"
    for each in others[:2]:
        for other in (author, leaver, others[2]):
            world.part(other, each, apart=False)
    world.leave_out(leaver, [author])
    world.run(800_000)
    assert not leaver.files.whole
    assert min(world.copies(file) for file in files) == 3
    assert not world.faults


def test_who_floods_the_mesh_displaces_its_own_files() -> None:
    """A member fills all disks with pictures; another's get their copies all the same, and keep
    them when the flood goes on.
    """
    world = Shelves(6, 5, store_mb=2)
    world.members = True
    flooder, quiet, *_ = world.nodes
    flood = []
    for _ in range(3):
        for _ in range(18):
            request = world.add_file(flooder, 100_000)
        world.run(60_000)
    assert "added here" in str(flooder.answers[request]), "its own disk is full"
    flood = list(world.wanted)
    files = []
    for _ in range(8):
        files.append(world.put(quiet, 60_000))
        world.run(30_000)
    world.run(300_000)
    assert [world.copies(file) for file in files] == [3] * 8
    assert min(world.copies(file) for file in flood) >= 1
    for _ in range(18):
        world.add_file(flooder, 100_000)
    world.run(300_000)
    assert [world.copies(file) for file in files] == [3] * 8
    assert not world.faults


def storm(seed: int, *, members: bool = False) -> int:
    """Small disks, new files, cuts, power cuts, rot and lost messages; then peace."""
    dice = Random(seed)
    world = Shelves(seed, dice.randint(3, 6), store_mb=1)
    world.members = members
    world.loss = dice.choice((0, 5, 20))
    for _ in range(dice.randint(30, 80)):
        one, other = dice.sample(world.nodes, 2)
        match dice.randint(0, 9):
            case 0 | 1 | 2 | 3 | 4 if one.engine is not None:
                world.add_file(one, dice.randint(1, 250_000), dice.randint(1, 3))
            case 5:
                world.part(one, other, apart=True)
            case 6:
                world.part(one, other, apart=False)
            case 7 if sum(node.engine is not None for node in world.nodes) > 1:
                world.stop(one)
            case 8 if one.engine is None:
                world.start(one)
            case 9 if len(world.nodes) < 9:
                world.add(store_mb=1)
        world.run(dice.choice((10, 300, 3_000, 40_000)))
    world.loss = 0
    for node in world.nodes:
        for other in world.nodes:
            if node is not other:
                world.part(node, other, apart=False)
        if node.engine is None:
            world.start(node)
    while len(world.nodes) < 12:  # room enough for all
        world.add(store_mb=4)
    world.run(600_000)
    assert not world.faults, (seed, world.faults)
    lacking = [(world.copies(file), wanted) for file, wanted in world.wanted.items()]
    assert all(here >= wanted for here, wanted in lacking), (seed, lacking)
    return world.drops


@pytest.mark.parametrize("seed", range(12))
@pytest.mark.promise("threats.md", "two nodes that delete the last copies")
@pytest.mark.promise("attachments.md", "A node takes no copy")
def test_copies_outlive_faults(seed: int) -> None:
    """No copy is dropped below the wanted number, and all copies return once faults cease."""
    storm(seed)


@pytest.mark.parametrize("seed", range(100, 106))
@pytest.mark.promise("threats.md", "two nodes that delete the last copies")
@pytest.mark.promise("attachments.md", "A node takes no copy")
def test_the_last_copy_outlives_faults_where_members_crowd_each_other(seed: int) -> None:
    """Shares let go of copies below the wanted number, never of the last; all return with room."""
    storm(seed, members=True)


def test_fragments_leave_who_made_them() -> None:
    """Each goes to the node that ranks first, and to no other; their maker lets go of those that
    are elsewhere when its room runs short, and of no last one.
    """
    world = Shelves(7, 6, store_mb=2)
    world.members = True
    maker = world.nodes[0]
    keys = [node.key for node in world.nodes]
    files = [world.put(maker, 65_536 + NUMBER_BYTES, copies=1) for _ in range(20)]
    world.run(10_000)
    for file in files:
        holders = [node.key for node in world.nodes if file in node.files.whole]
        assert sorted(holders) == sorted({maker.key, rank(file, keys)[0]})
    for _ in range(9):
        world.put(maker, 65_536 + NUMBER_BYTES, copies=1)
    world.run(300_000)
    assert maker.engine is not None
    assert not maker.engine.pressed
    assert len(maker.files.whole) < 29
    assert all(world.copies(file) for file in world.wanted)
    assert not world.faults


def test_one_copy_of_another_file_stays_where_it_is() -> None:
    """Only fragments are passed on: who asks for a single copy keeps it."""
    world = Shelves(8, 6)
    world.members = True
    for _ in range(10):
        world.put(world.nodes[0], 69_632, copies=1)
    world.run(10_000)
    assert len(world.nodes[0].files.whole) == 10
    assert not any(node.files.whole for node in world.nodes[1:])


def test_a_long_list_is_mended_page_by_page(monkeypatch: pytest.MonkeyPatch) -> None:
    """More files than a peer is believed unknown ones get copies; losses while apart are seen."""
    for name in ("file_server.PAGE_FILES_MAX", "neighbours.COMPARED_MAX", "engine.LOOK_FILES"):
        monkeypatch.setattr(f"p2pmed.replica.attachments.{name}", 7)
    for name in ("neighbours.UNKNOWN_MAX", "engine.LOOK_MAX"):
        monkeypatch.setattr(f"p2pmed.replica.attachments.{name}", 10)
    world = Shelves(9, 2)
    one, other = world.nodes
    world.part(one, other, apart=True)
    files = sorted(world.put(one, 100, copies=2) for _ in range(60))
    world.part(one, other, apart=False)
    world.run(30_000)
    assert sorted(other.files.whole) == files
    world.stop(one)
    world.wanted.clear()
    for file in files[5:45]:
        del one.files.whole[file]
    world.start(one)
    world.run(30_000)
    assert other.engine is not None
    assert list(other.engine.neighbours[one.key].files) == files[:5] + files[45:]


def test_no_file_is_forgotten_however_many_there_are() -> None:
    """Beyond 65,536 files a further one is known and held too, and no table in memory has them."""
    world = Shelves(10, 1)
    [node] = world.nodes
    names = [world.dice.randbytes(32) for _ in range(65_536)]
    node.engine = engine = AttachmentEngine(
        me=node.key,
        disk=node.disk,
        wall_ms=lambda: 0,
        entropy=world.entropy,
        policy=node.policy,
        scratch=node.files.scratch(),
        held=((name, 4_096) for name in names[:2_000]),
        wanted=((name, Wish(4_096, 1, node.key)) for name in names),
        disk_space=0,
        sites=world,
    )
    file = world.put(node, 4_096)
    assert file in engine.wanted
    assert (len(engine.wanted), len(engine.held)) == (65_537, 2_001)
    assert max(size for _, size in tables(engine)) < 100


@pytest.mark.promise("threats.md", "two nodes that delete the last copies")
@pytest.mark.parametrize("is_asked_first", [False, True])
@pytest.mark.promise("attachments.md", "A node takes no copy")
def test_who_is_deleting_a_file_keeps_it_for_nobody(is_asked_first: bool) -> None:
    """Also if its own attempt begins while it reads the chunk for the proof."""
    world = Shelves(1, 2)
    file = world.put(world.nodes[0], 70_000, copies=2)
    world.run(10_000)
    assert world.copies(file) == 2
    by_key = {node.key: node for node in world.nodes}
    asker, deleter = (by_key[key] for key in rank(file, tuple(by_key)))
    question = Received(asker.key, RequestKeep(file, b"a" * 16, 0))
    if is_asked_first:
        world.step(deleter, question)
    deleter.engine.releasing.start(Step(world.agenda.now), file, 1, [asker.key])
    if not is_asked_first:
        world.step(deleter, question)
    world.run(100)
    assert [said.proof for _, _, said in world.sent if isinstance(said, Keep)] == [b""]


@pytest.mark.promise("threats.md", "two nodes that delete")
def test_a_file_that_went_while_its_proof_was_read_is_kept_for_nobody() -> None:
    world = Shelves(1, 2)
    asker, deleter = world.nodes
    file = world.put(asker, 70_000, copies=2)
    world.run(10_000)
    world.step(deleter, Received(asker.key, RequestKeep(file, b"a" * 16, 0)))
    deleter.engine._let_go(Step(world.agenda.now), file)
    world.run(100)
    assert [said.proof for _, _, said in world.sent if isinstance(said, Keep)] == [b""]


@pytest.mark.promise("attachments.md", "A node takes no copy")
def test_a_copy_stays_unless_another_proves_its_own() -> None:
    world = Shelves(1, 2)
    deleter, other = world.nodes
    file = world.put(deleter, 1_000, copies=2)
    world.run(10_000)
    releasing, step = deleter.engine.releasing, Step(world.agenda.now)
    releasing.start(step, file, 1, [other.key])
    attempt = releasing._attempts[file]
    attempt.proof = b"p" * 32
    for nonce, proof in ((attempt.nonce, b"x" * 32), (bytes(16), attempt.proof)):
        releasing.on_keep(step, other.key, Keep(file, nonce, proof))
        assert file in deleter.engine.held
    releasing.on_keep(step, other.key, Keep(file, attempt.nonce, attempt.proof))
    assert file not in deleter.engine.held


@pytest.mark.parametrize("is_county", [True, False])
def test_a_county_leaves_no_copy_to_villages_that_cannot_reach_its_holder(is_county) -> None:
    world = Shelves(1, 7)
    county, *villages = world.nodes
    for one, other in combinations(villages, 2):
        world.part(one, other, apart=True)
    county.engine.copies.is_behind_line = lambda peer: is_county
    files = [world.put(villages[0], 100) for _ in range(12)]
    world.run(10_000)
    assert all(world.copies(file) >= 3 for file in files) == is_county


def test_a_county_leaves_no_copy_to_near_villages_that_cannot_reach_its_hospital() -> None:
    world = Shelves(1, 5)
    county, hospital, *_ = world.nodes
    for one, other in combinations(world.nodes[1:], 2):
        world.part(one, other, apart=True)
    county.engine.copies.is_behind_line = lambda peer: peer != hospital.key
    files = {world.put(hospital, 100) for _ in range(12)}
    world.run(10_000)
    assert set(county.files.whole) == files
