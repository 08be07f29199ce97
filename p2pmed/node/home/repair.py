"""Rows that rotted and that no peer fetches while the node runs: made again when the home opens.

``storage/row_repair.py`` has corrected small damage by then, ``repair_logs.py`` sees to author
logs, and ``replica/maintenance/scrubber.py`` gets entries and old blocks back. Of the home ledger
these are left:

======================  =====================================================================
what rotted             what is forgotten, and comes again
======================  =====================================================================
state, verdict, tip     all that follows from the blocks: they are executed again, or a snapshot
                        is fetched where their entries are not here any more
the last block          the same, and the block itself is asked for like any new one
an older block          it waits for a copy. If the backups have none, or the state is made again,
                        it and what is above it are forgotten
the founding            the state; the node lives in the ledger again when a copy has come
a vote                  all rows of the engine
======================  =====================================================================

Rule: who forgets a vote could cast it twice, and an engine knows what it decided from the state. So
each of these is a loss of memory like a restored backup (``vote_keys.forget_votes``), in the very
commit that forgets: the home is muted, and gets its voice back as such a home does. With BFT ``q``
others say up to where it may have voted (R12); with Raft it is silent until an epoch with a vote
key that is made from now on.

A successor's first state is in no block. So the home goes back to the ledger before it, or to the
last one of several whose own state is whole, and comes to the successor as a newcomer does: it
executes the old blocks up to there, or fetches the successor's state. On the way it has no seat.

A damaged row whose key names no ledger is taken for one of the home ledger.

The only seat of a ledger executes its own blocks again, and then restarts the ledger as after a
restore. If entries are gone for good it cannot: the row stays, the node stops where it reads it,
and a backup is restored.

Of a ledger that is only carried nothing is executed and nobody votes here, so it costs less:

======================  =====================================================================
the founding            it is forgotten, and asked for like that of a new ledger
the last blocks         they are forgotten, and asked for like any new ones
a tip, or who decided   both are worked out again from the blocks, as far as these can be read
======================  =====================================================================

A power cut in between: the ledger's sum is gone with the first commit, and a state without its sum
is forgotten at the next opening; the home keeps its mark until the end. It goes back to another
ledger last, when nothing is left of the states that are to be made again.
"""

from __future__ import annotations

from collections.abc import Generator, Iterable, Iterator
from typing import Final

from p2pmed.errors import CorruptRow
from p2pmed.ledger.epochs import EPOCH_ROW, Epochs
from p2pmed.ledger.genesis import FoundingProof, Genesis
from p2pmed.ledger.stored_blocks import (
    STATE_SUM,
    STORED_BYTES_MAX,
    StoredBlock,
    carried_height,
    newest_time_ms,
    next_epoch,
)
from p2pmed.ledger.stubs import StubReason, stub_id, stub_why
from p2pmed.node.lifecycle.kept_state import KEY, NAME
from p2pmed.replica.county_sync.anchors.anchor_tracker import index_tips
from p2pmed.replica.maintenance.damage import (
    NOTE,
    SIGNED,
    TRIED,
    note_damage,
    open_notes,
    sound_row,
)
from p2pmed.replica.membership.succession import CHOSEN
from p2pmed.replica.membership.vote_keys import forget_votes
from p2pmed.replica.ordering.ledgers import HOME
from p2pmed.replica.transfer.state_installer import forget_placing
from p2pmed.replica.transfer.state_parts import forget_orderings
from p2pmed.wire import codec
from p2pmed.world import Disk, Space

DERIVED: Final = (Space.STATE, Space.VERDICT, Space.TIP)
PAGE: Final = 4_096
BLOCKS: Final = 16
"""Read in one go: they may be long."""
END: Final = b"\xff" * 257


def drop_own_rows(disk: Disk, now_ms: int) -> Iterator[None]:
    """Delete damaged rows that nothing makes again. The node goes on as after a restore."""
    for space in (Space.LOCAL, Space.PEER, Space.FORK, Space.PART, Space.ORDER, Space.HISTORY):
        damaged = [key for key, corrupt in keys_in(disk, space) if corrupt]
        for key in damaged:
            disk.stage(space, key, None)
        reported = [key for key in damaged if space is Space.LOCAL and not key.startswith(NOTE)]
        for key in reported:
            note_damage(disk, space, key, max(0, now_ms).to_bytes(8))
        yield  # a scan fails at a rotten row until its deletion is committed
        if reported:
            forget_votes(disk)


def repair(disk: Disk) -> Iterator[None]:
    """Forget what rotted of any ledger; the caller commits at each step."""
    disk.stage(Space.META, KEY, None)  # what is kept without a ledger is worked out again
    yield
    ledgers = dict(keys_in(disk, Space.LEDGER))
    strays = [
        (space, key)
        for space in (*DERIVED, Space.CONSENSUS, Space.META, Space.LEDGER, Space.BLOCK)
        for key, corrupt in keys_in(disk, space)
        if corrupt and ledgers.get(key[:32], True)
    ]
    suspect = {space for space, key in strays if not key.startswith(NAME)}
    home = sound_row(disk, Space.META, HOME) or _last_lived_in(disk, ledgers)
    is_repaired = home is None or (yield from _repair_home(disk, home, suspect))
    for space, key in strays:
        if space is Space.META and key.startswith(EPOCH_ROW):
            continue
        if (is_repaired or space not in DERIVED) and sound_row(disk, space, key) is None:
            disk.stage(space, key, None)
    yield
    home = disk.get(Space.META, HOME)
    for ledger in (each for each, corrupt in ledgers.items() if not corrupt):
        yield from _repair_blocks(disk, ledger, home)
        yield from _index_blocks(
            disk, ledger, always=not suspect.isdisjoint((Space.TIP, Space.META))
        )
    for space in Space:
        for key in [key for key, corrupt in keys_in(disk, space) if corrupt]:
            note_damage(disk, space, key, b"" if space in SIGNED else TRIED)
    yield


def _last_lived_in(disk: Disk, ledgers: Iterable[bytes]) -> bytes | None:
    """The home, if the row that names it is gone: the latest ledger that has a state here."""
    lived = {
        e: found
        for e in ledgers
        if any(keys_in(disk, Space.STATE, e)) and (found := _genesis(disk, e))
    }
    left = {genesis.predecessor for genesis in lived.values()}
    return max(
        (each for each in lived if each not in left),
        key=lambda each: max(newest_time_ms(disk, each), lived[each].created),
        default=None,
    )


def _holes(disk: Disk, ledger: bytes) -> list[bytes]:
    """The keys of a ledger's blocks that are damaged, or missing below a sound one."""
    blocks = dict(keys_in(disk, Space.BLOCK, ledger))
    top = max((int.from_bytes(key[32:]) for key, bad in blocks.items() if not bad), default=0)
    keys = (ledger + height.to_bytes(8) for height in range(1, max(top, len(blocks)) + 1))
    return [key for key in keys if blocks.get(key, True)]


def _given_up(disk: Disk, space: Space, prefix: bytes = b"") -> list[bytes]:
    notes = open_notes(disk)
    return [
        key for at, key, note in notes if (at, note) == (space, TRIED) and key.startswith(prefix)
    ]


def _cut_blocks(disk: Disk, first: bytes) -> None:
    """Forget a ledger's blocks from the key ``first`` on, and the notes about them."""
    for space, prefix in ((Space.BLOCK, b""), (Space.LOCAL, NOTE + bytes([Space.BLOCK]))):
        for key, _ in list(keys_in(disk, space, prefix + first[:32])):
            if key >= prefix + first:
                disk.stage(space, key, None)


def _repair_blocks(disk: Disk, ledger: bytes, home: bytes | None) -> Iterator[None]:
    """Note the blocks that wait for a copy, and drop a former home's damaged state."""
    if ledger != home and (lost := _given_up(disk, Space.BLOCK, ledger)):
        _cut_blocks(disk, lost[0])
        yield
    for key in _holes(disk, ledger):
        note_damage(disk, Space.BLOCK, key)
    for key in [key for key, corrupt in keys_in(disk, Space.BLOCK, ledger) if corrupt]:
        disk.stage(Space.BLOCK, key, None)
    for space in (Space.STATE, Space.VERDICT, Space.CONSENSUS) if ledger != home else ():
        for key in [key for key, corrupt in keys_in(disk, space, ledger) if corrupt]:
            inherited = sound_row(disk, space, home + key[32:]) if home else None
            disk.stage(space, key, inherited if space is Space.VERDICT else None)
            disk.stage(Space.META, STATE_SUM + ledger, None)
    yield


def _index_blocks(disk: Disk, ledger: bytes, *, always: bool) -> Iterator[None]:
    """Work a ledger's tips and epochs out again, if one is damaged."""
    rows = [(Space.META, key, bad) for key, bad in keys_in(disk, Space.META, EPOCH_ROW + ledger)]
    rows += [(Space.TIP, key, bad) for key, bad in keys_in(disk, Space.TIP, ledger)]
    if not (always or any(bad for *_, bad in rows)):
        return
    for space, key, bad in rows:
        if bad:
            disk.stage(space, key, None)
            if space is Space.TIP and ledger != disk.get(Space.META, HOME):
                disk.stage(Space.META, STATE_SUM + ledger, None)  # it may have been inherited
    raw = disk.get(Space.LEDGER, ledger)
    assert raw is not None  # it was read, and is not rotten
    epochs = Epochs(disk, codec.decode(raw, FoundingProof).genesis.epoch())
    for number, (key, _) in enumerate(keys_in(disk, Space.BLOCK, ledger), start=1):
        stored = codec.decode(
            disk.get(Space.BLOCK, key) or b"", StoredBlock, limit=STORED_BYTES_MAX
        )
        index_tips(disk, stored)
        if (following := next_epoch(stored)) is not None:
            epochs.stage(following, stored.block.header.height + 1)
        if number % PAGE == 0:
            yield
    yield


def _repair_home(disk: Disk, home: bytes, suspect: set[Space]) -> Generator[None, None, bool]:
    """Whether all was repaired; a row is missing from each of the ``suspect`` spaces."""
    line = _line(disk, home)
    torn = _torn(disk, line, is_suspect=not suspect.isdisjoint(DERIVED))
    is_repaired = not torn or _comes_again(disk, home)
    torn = torn if is_repaired else []
    if _genesis(disk, oldest := [*line][-1]) is None:
        note_damage(disk, Space.LEDGER, oldest)
        if oldest in torn:  # which ledgers came before it is not known
            others = (each for each, _ in keys_in(disk, Space.LEDGER) if each not in torn)
            torn += [each for each in others if any(keys_in(disk, Space.STATE, each))]
    votes = list(keys_in(disk, Space.CONSENSUS, home))
    if not (torn or suspect & {Space.CONSENSUS, Space.META} or any(bad for _, bad in votes)):
        return is_repaired
    for key, _ in votes:
        disk.stage(Space.CONSENSUS, key, None)
    forget_votes(disk)
    disk.stage(Space.META, HOME, home)
    if torn:
        forget_placing(disk)
    for ledger in torn:
        disk.stage(Space.META, STATE_SUM + ledger, None)
        forget_orderings(disk, ledger)  # the verdicts that came with them go as well
    yield
    for ledger in torn:
        for space in DERIVED:
            yield from _forget(disk, space, ledger)
    goal = home
    for ledger in torn:
        corrupt = (key for key, bad in keys_in(disk, Space.BLOCK, ledger) if bad)
        if holes := [*corrupt, *_holes(disk, ledger), *_given_up(disk, Space.BLOCK, ledger)]:
            _cut_blocks(disk, min(holes))
            yield
        if _is_lone(disk, home) and carried_height(disk, ledger) < line.get(ledger, 0):
            goal = ledger  # nobody may have the blocks that lead further
    start = next((each for each in line if each not in torn), oldest)
    disk.stage(Space.META, HOME, start if _genesis(disk, start) else None)
    if torn:
        disk.stage(Space.LOCAL, CHOSEN, goal)
    yield
    return is_repaired


def _line(disk: Disk, home: bytes) -> dict[bytes, int]:
    """The home and the ledgers before it, each with the height at which it was left."""
    line, ledger = {home: 0}, home
    while (genesis := _genesis(disk, ledger)) and (ledger := genesis.predecessor):
        line[ledger] = genesis.predecessor_height
    return line


def _torn(disk: Disk, line: dict[bytes, int], *, is_suspect: bool) -> list[bytes]:
    """The ledgers of ``line`` whose state is to be made again, from the home back."""
    ledgers = list(line)
    lost = [at for at, each in enumerate(ledgers, 1) if _given_up(disk, Space.BLOCK, each)]
    count = len(ledgers) if is_suspect else max(lost, default=0)
    while count < len(ledgers) and _is_torn(disk, ledgers[count]):
        count += 1
    return ledgers[:count]


def _genesis(disk: Disk, ledger: bytes) -> Genesis | None:
    raw = sound_row(disk, Space.LEDGER, ledger)
    return codec.decode(raw, FoundingProof).genesis if raw else None


def _is_lone(disk: Disk, ledger: bytes) -> bool:
    return (genesis := _genesis(disk, ledger)) is not None and len(genesis.validators) == 1


def _is_torn(disk: Disk, ledger: bytes) -> bool:
    """Whether the state cannot be read as a whole, or a power cut ended an earlier repair of it."""
    genesis, total = _genesis(disk, ledger), sound_row(disk, Space.META, STATE_SUM + ledger)
    rows = [corrupt for space in DERIVED for _, corrupt in keys_in(disk, space, ledger)]
    if genesis is None or any(rows):
        return True
    if total is None:
        return bool(rows or genesis.predecessor)
    return any(total[-8:]) and sound_row(disk, Space.BLOCK, ledger + total[-8:]) is None


def keys_in(disk: Disk, space: Space, prefix: bytes = b"") -> Iterator[tuple[bytes, bool]]:
    """Every key under ``prefix``, and whether its row is rotten."""
    start, end, limit = prefix, prefix + END, BLOCKS if space is Space.BLOCK else PAGE
    while True:
        corrupt = b""
        try:
            rows = disk.scan(space, start, end, limit=limit)
        except CorruptRow as found:
            corrupt = found.key
            rows = disk.scan(space, start, corrupt, limit=limit)
        for key, _ in rows:
            yield key, False
        if corrupt:
            yield corrupt, True
            start = corrupt + b"\x00"
        elif len(rows) < limit:
            return
        else:
            start = rows[-1][0] + b"\x00"


def _comes_again(disk: Disk, ledger: bytes) -> bool:
    """Whether other seats have what the state is made of, or this disk has or still awaits it."""
    raws = (sound_row(disk, Space.ENTRY, key) or b"" for key, _ in keys_in(disk, Space.ENTRY))
    pruned = (stub_id(raw) and stub_why(raw) is StubReason.PRUNED for raw in raws)
    return not (_is_lone(disk, ledger) and (_given_up(disk, Space.ENTRY) or any(pruned)))


def _forget(disk: Disk, space: Space, ledger: bytes) -> Iterator[None]:
    """Delete every row of ``ledger``, some thousands a commit."""
    for number, (key, _) in enumerate(keys_in(disk, space, ledger), start=1):
        disk.stage(space, key, None)
        if number % PAGE == 0:
            yield
    yield
