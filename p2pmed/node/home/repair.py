"""Rows that rotted and that no peer fetches while the node runs: made again when the home opens.

``storage/mending.py`` has corrected small damage by then, ``repair_logs.py`` sees to author logs,
and ``scrubbing.py`` gets entries and old blocks back. Of the home ledger these are left:

======================  =====================================================================
what rotted             what is forgotten, and comes again
======================  =====================================================================
state, verdict, tip     all that follows from the blocks: they are executed again, or a snapshot
                        is fetched where their entries are not here any more
the last block          the same, and the block itself is asked for like any new one
an older block          it stays until the state is made again; then it and what is above it are
                        asked for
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
restore. If it lacks entries it cannot: the row stays, the node stops where it reads it, and a
backup is restored. So does any other row that stays damaged; each is noted for the findings.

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

from collections.abc import Generator, Iterator
from typing import Final

from p2pmed.errors import InvariantError, RottenRow
from p2pmed.ledger.epochs import EPOCH_ROW, Epochs
from p2pmed.ledger.genesis import Founding, Genesis
from p2pmed.ledger.stored import STATE_SUM, STORED_BYTES_MAX, StoredBlock, next_epoch
from p2pmed.ledger.stubs import stub_id
from p2pmed.node.core.county import index_tips
from p2pmed.node.core.damage import NOTE, note_damage
from p2pmed.node.core.ledgers import HOME
from p2pmed.node.core.succession import CHOSEN
from p2pmed.node.core.vote_keys import forget_votes
from p2pmed.node.kept_state import KEY, NAME
from p2pmed.sync.gathering import forget_orderings
from p2pmed.sync.placing import forget_placing
from p2pmed.wire import codec
from p2pmed.world import Disk, Space

DERIVED: Final = (Space.STATE, Space.VERDICT, Space.TIP)
PAGE: Final = 4_096
BLOCKS: Final = 16
"""Read in one go: they may be long."""
END: Final = b"\xff" * 257


def repair(disk: Disk) -> Iterator[None]:
    """Forget what rotted of any ledger; the caller commits at each step.

    Raises ``RottenRow`` if the row that names the home ledger is rotten itself, or the founding of
    one that it follows, and ``InvariantError`` if such a founding is missing.
    """
    disk.stage(Space.META, KEY, None)  # what is kept without a ledger is worked out again
    yield
    home = disk.get(Space.META, HOME)
    ledgers = dict(keys_in(disk, Space.LEDGER))
    strays = [
        (space, key)
        for space in (*DERIVED, Space.CONSENSUS)
        for key, rotten in keys_in(disk, space)
        if rotten and key[:32] not in ledgers
    ]
    suspect = {space for space, key in strays if not key.startswith(NAME)}
    if home is None or (yield from _repair_home(disk, home, suspect)):
        for space, key in strays:
            disk.stage(space, key, None)
    for ledger, rotten in ledgers.items():
        if ledger != home and rotten:
            disk.stage(Space.LEDGER, ledger, None)
            yield
        elif ledger != home:
            yield from _repair_carried(disk, ledger)
    _note_what_is_left(disk)
    yield


def _note_what_is_left(disk: Disk) -> None:
    for space in Space:
        for key in [key for key, rotten in keys_in(disk, space) if rotten]:
            if space is Space.PEER or (space is Space.LOCAL and key.startswith(NOTE)):
                disk.stage(space, key, None)  # an address is learnt again
            else:
                note_damage(disk, space, key, tried=True)


def _repair_carried(disk: Disk, ledger: bytes) -> Iterator[None]:
    blocks = list(keys_in(disk, Space.BLOCK, ledger))
    while blocks and blocks[-1][1]:
        disk.stage(Space.BLOCK, blocks.pop()[0], None)
    rows = [(Space.META, key, bad) for key, bad in keys_in(disk, Space.META, EPOCH_ROW + ledger)]
    rows += [(Space.TIP, key, bad) for key, bad in keys_in(disk, Space.TIP, ledger)]
    yield
    if not any(bad for *_, bad in rows):
        return
    for space, key, bad in rows:
        if bad:
            disk.stage(space, key, None)
    raw = disk.get(Space.LEDGER, ledger)
    assert raw is not None  # it was read, and is not rotten
    epochs = Epochs(disk, codec.decode(raw, Founding).genesis.epoch())
    for number, (key, rotten) in enumerate(blocks, start=1):
        if not rotten:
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
    torn, whole = _torn_line(disk, home, is_torn=not suspect.isdisjoint(DERIVED))
    is_repaired = not torn or _comes_again(disk, home)
    if not is_repaired:
        torn, whole = [], home
    votes = list(keys_in(disk, Space.CONSENSUS, home))
    if not (torn or Space.CONSENSUS in suspect or any(rotten for _, rotten in votes)):
        return is_repaired
    for key, _ in votes:
        disk.stage(Space.CONSENSUS, key, None)
    forget_votes(disk)
    if torn:
        forget_placing(disk)
    for ledger in torn:
        disk.stage(Space.META, STATE_SUM + ledger, None)
        forget_orderings(disk, ledger)  # the verdicts that came with them go as well
        blocks = list(keys_in(disk, Space.BLOCK, ledger))
        hole = next((place for place, (_, rotten) in enumerate(blocks) if rotten), len(blocks))
        for key, _ in blocks[hole:]:
            disk.stage(Space.BLOCK, key, None)
    yield
    for ledger in torn:
        for space in DERIVED:
            yield from _forget(disk, space, ledger)
    if whole != home:
        disk.stage(Space.META, HOME, whole)
        disk.stage(Space.LOCAL, CHOSEN, home)
        yield
    return is_repaired


def _torn_line(disk: Disk, home: bytes, *, is_torn: bool) -> tuple[list[bytes], bytes]:
    """The ledgers whose state is to be made again, from ``home`` back, and the one to begin in."""
    torn, ledger = list[bytes](), home
    while (is_torn and ledger == home) or _is_torn(disk, ledger):
        torn.append(ledger)
        elder = _genesis(disk, ledger).predecessor
        if not elder:
            break
        ledger = elder
    return torn, ledger


def _genesis(disk: Disk, ledger: bytes) -> Genesis:
    raw = disk.get(Space.LEDGER, ledger)
    if raw is None:
        raise InvariantError("the founding of a ledger is missing from the disk")
    return codec.decode(raw, Founding).genesis


def _is_torn(disk: Disk, ledger: bytes) -> bool:
    """Whether the state cannot be read as a whole, or a power cut ended an earlier repair of it."""
    sums = list(keys_in(disk, Space.META, STATE_SUM + ledger))
    rows = [rotten for space in DERIVED for _, rotten in keys_in(disk, space, ledger)]
    blocks = [rotten for _, rotten in keys_in(disk, Space.BLOCK, ledger)]
    return (
        any(rows)
        or any(rotten for _, rotten in sums)
        or blocks[-1:] == [True]
        or ((bool(rows) or _genesis(disk, ledger).predecessor_height > 0) and not sums)
    )


def keys_in(disk: Disk, space: Space, prefix: bytes = b"") -> Iterator[tuple[bytes, bool]]:
    """Every key under ``prefix``, and whether its row is rotten."""
    start, end, limit = prefix, prefix + END, BLOCKS if space is Space.BLOCK else PAGE
    while True:
        rotten = b""
        try:
            rows = disk.scan(space, start, end, limit=limit)
        except RottenRow as found:
            rotten = found.key
            rows = disk.scan(space, start, rotten, limit=limit)
        for key, _ in rows:
            yield key, False
        if rotten:
            yield rotten, True
            start = rotten + b"\x00"
        elif len(rows) < limit:
            return
        else:
            start = rows[-1][0] + b"\x00"


def _comes_again(disk: Disk, ledger: bytes) -> bool:
    """Whether other seats, or else this disk, have what the state is made of."""
    if len(_genesis(disk, ledger).validators) > 1:
        return True
    return not any(
        rotten or stub_id(disk.get(Space.ENTRY, key) or b"")
        for key, rotten in keys_in(disk, Space.ENTRY)
    )


def _forget(disk: Disk, space: Space, ledger: bytes) -> Iterator[None]:
    """Delete every row of ``ledger``, some thousands a commit."""
    for number, (key, _) in enumerate(keys_in(disk, space, ledger), start=1):
        disk.stage(space, key, None)
        if number % PAGE == 0:
            yield
    yield
