"""Keep a rewind from losing work whose entries have expired or were purged.

After a split, a device *rewinds*: it gives up its side's blocks and joins the other side's ledger,
the *successor*, where the calls of those blocks run again. A deleted entry cannot run again, so two
more steps are staged in the commit that deletes the device's state:

* The device signs a tombstone for each deleted entry of its own, so that the successor can order
  its log.

* It saves each state machine's *items*: log positions, ``once`` keys and rows. It sends those that
  its side changed to the successor before any call runs again (``mesh/machines/brought_rows.py``),
  and deletes each saved item once it is sent. The keys of shared maps are saved and sent in the
  same way (``mesh/maps/brought_keys.py``).

This is needed only where entries expire. Elsewhere other nodes still keep them, and they are
fetched back.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import islice
from typing import TYPE_CHECKING, Final

from p2pmed.errors import Conflict
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.genesis import FoundingProof, ledger_id
from p2pmed.ledger.inheritance import log_ends
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.state import Readable
from p2pmed.ledger.stored_blocks import block_time_ms
from p2pmed.ledger.tombstones import tombstone_for
from p2pmed.ledger.transaction import Entry, LogKey, sign_entry
from p2pmed.mesh.machine import kinds_for_edition
from p2pmed.mesh.machines import brought_rows, shadows
from p2pmed.mesh.machines.brought_rows import row_digest
from p2pmed.mesh.machines.history import History
from p2pmed.mesh.machines.rows import DELETED, latest_row_or_marker, time_of
from p2pmed.mesh.maps.brought_keys import pieces_of
from p2pmed.mesh.maps.rules import BroughtKeys
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.ordering.local_ledger import LocalLedger
from p2pmed.sentences import say
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, NonNegativeInt, OptionalId, TimeMs, Wire
from p2pmed.world import Disk, Space, rows_under

if TYPE_CHECKING:
    from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
    from p2pmed.replica.ordering.ledgers import Ledgers

TOMBSTONES_MAX: Final = 50_000
"""The most tombstones of one rewind: each takes a block, and stays on every node."""
PIECE_BYTES: Final = 24 * 1024
MAP_PIECE_BYTES_MAX: Final = 60 * 1024
COMPARED_MAX: Final = 8_192
"""The most saved items that one step compares with the successor's."""
_MACHINE: Final = b"saved machine "
"""Key prefix in ``Space.LOCAL``. A machine's name follows; the value is its ``_Saved``."""
_ITEM: Final = b"saved item "
"""Key prefix of a saved item. A machine's name, ``/``, a tag such as ``_ROW`` and a key follow."""
_MAP_PIECE, _MAP_END = b"saved map ", b"saved map!"
"""Key range of the ``BroughtKeys`` that are still to be sent, each under a 4-byte number."""
_LOG, _KEY, _ROW = b"0", b"1", b"2"
_GROUP: Final = ".calls.group"
_ALL: Final = 2**63
_WAY_OUT: Final = say(
    "nothing was deleted; rewind the devices of the other side instead, or save the rows with "
    "`read(local=True)`, join anew in an empty folder, and write them again"
)


class _Saved(Wire):
    """Where a machine's saved rows come from."""

    ledger: Bytes32
    height: NonNegativeInt
    split_ms: TimeMs
    """The time of the last block that both sides have."""
    heir: OptionalId
    """The ledger that begins with exactly that block, if the rewind leads there."""
    is_exact: bool | None = None
    """Whether the successor still had that block's rows when sending began; ``None`` before."""


class DeletedCalls:
    """Saves the effects of deleted entries before a rewind, and sends them to the successor."""

    def __init__(
        self,
        *,
        disk: Disk,
        logs: AuthorLogs,
        ledgers: Ledgers,
        anchoring: AnchorRounds,
        write: Callable[[StepEffects, tuple[Draft, ...]], Sequence[Entry]],
    ) -> None:
        self._disk = disk
        self._logs = logs
        self._ledgers = ledgers
        self._anchoring = anchoring
        self._write = write
        self._last_piece: Entry | None = None

    # --- before the state is deleted ------------------------------------------------------------

    def prepare(self, home: LocalLedger, target: FoundingProof) -> None:
        """Stage what a rewind to ``target`` needs. Raises ``Conflict``, and then stages nothing."""
        common, height, heir = self._split(home, target)
        given_up = self._ordered_after(home, common, height)
        if not any(any(self._deleted(key, seqs)) for key, seqs in given_up.items()):
            return
        own = list(islice(self._own_deleted(given_up, target), TOMBSTONES_MAX + 1))
        machines = self._machines(home)
        map_pieces = [codec.encode(each) for each in pieces_of(home.chain.state, given_up)]
        _refuse_if_too_much(len(own), map_pieces)
        if machines or map_pieces:
            self._refuse_if_unable(target)
        for number, piece in enumerate(map_pieces):
            self._disk.stage(Space.LOCAL, _MAP_PIECE + number.to_bytes(4), piece)
        for log_key, seq in own:
            self._sign_tombstone(log_key, seq)
        saved = _Saved(home.ledger, home.chain.height, self._time_at(common, height), heir)
        for name in machines:
            self._disk.stage(Space.LOCAL, _MACHINE + name.encode(), codec.encode(saved))
            for key, value in _items(home.chain.state, name, given_up):
                self._disk.stage(Space.LOCAL, _item_prefix(name) + key, value)

    def _ordered_after(self, home: LocalLedger, ledger: bytes, height: int) -> dict[LogKey, range]:
        """Return each log's entries that the home ledger ordered after the block at ``height``."""
        shared = dict(log_ends(self._disk, ledger, height))
        keys = (log.key for log in self._logs)
        found = {key: range(shared.get(key, 0), home.chain.ordered_next(key)) for key in keys}
        return {key: seqs for key, seqs in found.items() if seqs}

    def _split(self, home: LocalLedger, target: FoundingProof) -> tuple[bytes, int, bytes]:
        """The ledger and height of the last block that both sides have, and ``_Saved.heir``."""
        elders, genesis = self._ledgers.succession.elders, target.genesis
        theirs = {ledger_id(genesis): _ALL} | dict(elders(target))
        for ledger, end in ((home.ledger, home.chain.height), *elders(home.founding)):
            if ledger in theirs:
                height = min(end, theirs[ledger])
                is_heir = (ledger, height) == (genesis.predecessor, genesis.predecessor_height)
                return ledger, height, ledger_id(genesis) if is_heir else b""
        raise Conflict("this node lives in a ledger already")

    def _time_at(self, ledger: bytes, height: int) -> int:
        chains = self._ledgers.chains
        if height and (block := chains.block_at(ledger, height)):
            return block_time_ms(block)
        founding = chains.founding(ledger)
        return founding.genesis.created if founding else 0

    def _deleted(self, log_key: LogKey, seqs: range) -> Iterator[int]:
        """Yield the numbers in ``seqs`` whose entry is deleted; a log's first entry never is."""
        return (seq for seq in seqs if seq and self._logs.entry(log_key, seq) is None)

    def _own_deleted(
        self, given_up: dict[LogKey, range], target: FoundingProof
    ) -> Iterator[tuple[LogKey, int]]:
        """This device's deleted entries that ``target`` is not known to have ordered."""
        for log in self._logs.of_author(self._ledgers.identity.keys.node_id):
            ordered = self._anchoring.village_blocks.ordered_next(
                ledger_id(target.genesis), log.key
            )
            for seq in self._deleted(log.key, given_up.get(log.key, range(0))):
                if seq >= ordered and self._logs.tombstone(log.key, seq) is None:
                    yield log.key, seq

    def _machines(self, home: LocalLedger) -> list[str]:
        """The machines that have ever run in the home, also those whose class is missing here."""
        rules = kinds_for_edition(self._anchoring.registry, home.chain.rules)
        kinds = (rules or self._anchoring.registry).skippable
        names = sorted(each.removesuffix(_GROUP) for each in kinds if each.endswith(_GROUP))
        return [name for name in names if History(home.chain.state, _prefix(name)).exists]

    def _refuse_if_unable(self, target: FoundingProof) -> None:
        if any(self._waiting()) or self._next_map_piece():
            raise Conflict("the rows of an earlier rewind are still on their way", hint=_WAY_OUT)
        if not target.genesis.predecessor:
            raise Conflict("only a recovered mesh takes rows without their calls", hint=_WAY_OUT)
        editions = self._anchoring.village_blocks.editions(ledger_id(target.genesis))
        newest = editions[-1][1] if editions else target.genesis.rules
        rules = kinds_for_edition(self._anchoring.registry, newest)
        if rules is not None and rules.edition < brought_rows.SINCE:
            raise Conflict(
                "later calls of this device are deleted, and the other side is too old to take "
                "their rows",
                hint="nothing was deleted; update the program on the other side, and try again",
            )

    def _sign_tombstone(self, log_key: LogKey, seq: int) -> None:
        identity = self._ledgers.identity
        prev, lost = (self._logs.id_at(log_key, each) or b"" for each in (seq - 1, seq))
        envelope = tombstone_for(log_key, seq, prev=prev, lost=lost, subject=b"")
        seed, network = identity.keys.signing_seed, identity.network
        signed = sign_entry(envelope, seed=seed, author=log_key.author, network=network)
        self._logs.keep_branch(signed)

    # --- in the successor -----------------------------------------------------------------------

    def _waiting(self) -> Iterator[tuple[str, _Saved]]:
        for name, raw in rows_under(self._disk, Space.LOCAL, _MACHINE):
            yield name.decode(), codec.decode(raw, _Saved)

    def _next_map_piece(self) -> tuple[bytes, bytes] | None:
        return next(iter(self._disk.scan(Space.LOCAL, _MAP_PIECE, _MAP_END, limit=1)), None)

    def _due_machine(self, rules: Registry) -> tuple[str, _Saved] | None:
        """Return a machine with saved rows for which ``rules`` have a ``brought`` transaction."""
        waiting = self._waiting()
        return next((each for each in waiting if rules.find(_kind_name(each[0]), 1)), None)

    def _is_under_way(self, home: LocalLedger) -> bool:
        last = self._last_piece
        return last is not None and last.seq >= home.chain.ordered_next(last.log_key)

    def is_busy(self, home: LocalLedger, rules: Registry) -> bool:
        """Whether saved rows have yet to reach the home ledger, so that calls must wait."""
        is_successor = home.proven.end is None and bool(home.founding.genesis.predecessor)
        if not is_successor or rules.edition < brought_rows.SINCE:
            return False
        return self._is_under_way(home) or bool(self._due_machine(rules) or self._next_map_piece())

    def send_next(self, effects: StepEffects, home: LocalLedger, rules: Registry) -> None:
        """Send the next transaction of saved rows or map keys, once the last one is ordered.

        Call it only while ``is_busy``.
        """
        if self._is_under_way(home):
            return
        if due := self._due_machine(rules):
            self._send_rows(effects, home, rules, due)
        elif piece := self._next_map_piece():
            draft = Draft(body=codec.decode(piece[1], BroughtKeys))
            self._last_piece = self._write(effects, (draft,))[-1]
            self._disk.stage(Space.LOCAL, piece[0], None)

    def _send_rows(
        self, effects: StepEffects, home: LocalLedger, rules: Registry, due: tuple[str, _Saved]
    ) -> None:
        name, saved = due
        if saved.is_exact is None:
            saved = self._begin(home, name, saved)
        piece = _Piece(home.chain.state, _prefix(name), saved, home.ledger)
        taken = piece.fill(rows_under(self._disk, Space.LOCAL, _item_prefix(name)))
        kind = rules.find(_kind_name(name), 1)
        assert kind is not None
        body = kind.body(saved.ledger, saved.height, *piece.lists(), piece.is_last)
        self._last_piece = self._write(effects, (Draft(body=body),))[-1]
        for key in taken:
            self._disk.stage(Space.LOCAL, _item_prefix(name) + key, None)
        if piece.is_last:
            self._disk.stage(Space.LOCAL, _MACHINE + name.encode(), None)

    def _begin(self, home: LocalLedger, name: str, saved: _Saved) -> _Saved:
        """Prepare a machine's saved rows for sending, and return ``saved`` with ``is_exact`` set.

        A row that the successor recovered and this side lacks is saved as deleted, because a purge
        also removes the markers of deletions.
        """
        state, start = home.chain.state, _item_prefix(name) + _ROW
        earlier, is_untouched = shadows.recovered_rows(state, _prefix(name), home.ledger)
        for stored_key, _ in state.scan(earlier + b"r/"):
            key = start + stored_key.removeprefix(earlier + b"r/")
            if self._disk.get(Space.LOCAL, key) is None:
                self._disk.stage(Space.LOCAL, key, b"")
        saved = replace(saved, is_exact=is_untouched and saved.heir == home.ledger)
        self._disk.stage(Space.LOCAL, _MACHINE + name.encode(), codec.encode(saved))
        return saved


class _Piece:
    """Collects for one transaction the saved items that the successor lacks."""

    def __init__(self, state: Readable, prefix: bytes, saved: _Saved, ledger: bytes) -> None:
        self._state, self._prefix, self._saved = state, prefix, saved
        self._earlier, _ = shadows.recovered_rows(state, prefix, ledger)
        self._logs: list[tuple[bytes, int]] = []
        self._keys: list[tuple[bytes, bytes]] = []
        self._rows: list[tuple[bytes, bytes, bytes]] = []
        self.is_last = True

    def lists(self) -> tuple[tuple[object, ...], ...]:
        """The three lists of a ``BroughtRows``."""
        return tuple(self._logs), tuple(self._keys), tuple(self._rows)

    def fill(self, items: Iterable[tuple[bytes, bytes]]) -> list[bytes]:
        """Fill this transaction with the abandoned ledger's data; return the keys that are done."""
        saved, taken, size, count = self._saved, list[bytes](), 0, 0
        complete = brought_rows.complete_height(self._state, self._prefix, saved.ledger)
        for key, value in items:
            is_full = count == brought_rows.ITEMS_MAX or len(taken) == COMPARED_MAX
            if is_full or (count and size + len(value) > PIECE_BYTES):
                self.is_last = False
                break
            taken.append(key)
            if complete < saved.height and self._add(key[:1], key[1:], value):
                size, count = size + len(key) + len(value) + 40, count + 1
        return taken

    def _add(self, tag: bytes, key: bytes, value: bytes) -> bool:
        if tag == _LOG:
            self._logs.append((key, int.from_bytes(value)))
        elif tag == _KEY and self._state.get(self._prefix + b"k/" + key) is None:
            self._keys.append((key, value))
        elif tag == _ROW and (replaces := self._replaced_by(key, value)) is not None:
            self._rows.append((key, value, replaces))
        else:
            return False
        return True

    def _replaced_by(self, key: bytes, own: bytes) -> bytes | None:
        """The digest of the row that ``own`` replaced here, or empty if that is not known.

        ``None`` if this side has not changed the row.
        """
        earlier = latest_row_or_marker(self._state, self._earlier, key)
        if row_digest(earlier) == row_digest(own):
            return None
        if self._saved.is_exact:
            return row_digest(earlier)
        # Others have written there since the split, so times must tell who changed the row.
        is_own_new, is_theirs_new = map(self._is_after_split, (own, earlier))
        if is_theirs_new:
            return b"" if is_own_new else None
        is_absent = not own
        return row_digest(earlier) if is_own_new or is_absent else b""

    def _is_after_split(self, stored: bytes) -> bool:
        return (time_of(stored) or 0) > self._saved.split_ms


def _refuse_if_too_much(deleted: int, map_pieces: list[bytes]) -> None:
    if deleted > TOMBSTONES_MAX:
        text = say("this device has deleted more than {0} of its later entries", TOMBSTONES_MAX)
        raise Conflict(text, hint=_WAY_OUT)
    if any(len(each) > MAP_PIECE_BYTES_MAX for each in map_pieces):
        raise Conflict(
            "a key of a shared map has too many conflicts to be brought along",
            hint="nothing was deleted; write that key once more, and try again",
        )


def _prefix(name: str) -> bytes:
    return f"x/{name}/".encode()


def _kind_name(name: str) -> str:
    return f"{name}.calls.brought"


def _item_prefix(name: str) -> bytes:
    return _ITEM + name.encode() + b"/"


def _items(state: Readable, name: str, logs: dict[LogKey, range]) -> Iterator[tuple[bytes, bytes]]:
    """Yield a machine's items to save: log positions, ``once`` keys, deletions and rows.

    Rows come last, so that a row replaces an earlier deletion of its key.
    """
    for log_key, seqs in logs.items():
        yield _LOG + log_key.to_bytes(), seqs.stop.to_bytes(8)
    for tag, part in ((_KEY, b"k/"), (_ROW, DELETED), (_ROW, b"r/")):
        start = _prefix(name) + part
        for key, value in state.scan(start):
            yield tag + key[len(start) :], value
