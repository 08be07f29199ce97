"""Certified chains from anybody to anybody: catch-up, carrying, following.

Every node keeps every ledger it hears of, because a chain verifies itself: the founding by the
founders' credentials, each block by its parent's digest and a certificate. So a node that was
away for weeks catches up from whoever is near, and a van carries a village to the county.

States of one ledger here: unknown -> founding checked -> verified up to a height. Messages:
``Ping`` heads (gossip) tell heights; ``ChainRequest`` asks upward from this node's height;
``ChainBlocks`` answers, with the founding if asked from 0, always ending in a certificate.

The *home* ledger's blocks are handed out as ``Verified`` and stored by whoever applies them;
those of other ledgers are stored here, as bytes, and handed out as well.

Whom to ask, and how an answer is paged, is decided by ``consensus/catch_up.py``.

Failure table: a lying height costs one ask; a bad block or certificate drops the peer; an answer
that nobody asked for is checked as any, and makes nobody ask; founders of many ledgers, and
ledgers beyond the limit, are not carried, and ``Refused`` says so; a second, certified block at a
stored height is a fork: nothing is overwritten, ``Forked`` says so.
"""

from __future__ import annotations

from bisect import insort
from collections.abc import Callable, Iterator, Sequence
from itertools import islice
from typing import Annotated, Final, TypeAlias

import msgspec

from p2pmed.consensus.catch_up import (
    PAGE_BLOCKS_MAX,
    AnswerTimeouts,
    BlockFetcher,
    LooseLimits,
    block_page,
)
from p2pmed.consensus.interface import Block, Header, header_digest
from p2pmed.consensus.proofs import ChainWalk, check_block
from p2pmed.engine import Deadline, DeadlineReached, Instant, earliest_deadline
from p2pmed.errors import CredentialError, DecodeError, OutOfReach
from p2pmed.ledger.block import BlockBody, content_hash, decode_block_body, tips_root
from p2pmed.ledger.epochs import Epochs
from p2pmed.ledger.genesis import FoundingProof, check_founding, ledger_id
from p2pmed.ledger.stored_blocks import STORED_BYTES_MAX, StoredBlock, is_tail, next_epoch
from p2pmed.limits import BLOCK_CONTENT_BYTES_MAX, FAR_BULK_MS, FRAME_BYTES_MAX, VILLAGES_MAX
from p2pmed.mesh.county import absorbing_ledger
from p2pmed.quorum.certificate import Epoch, VerifySignature
from p2pmed.sentences import say
from p2pmed.values import MutableStruct, Value
from p2pmed.wire import codec, cose
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Wire
from p2pmed.world import Disk, Space

UNKNOWN_MAX: Final = 256
"""Ledgers that are asked for at once, and refused ones that are remembered."""
LEDGERS_PER_FOUNDER_MAX: Final = 8
"""Ledgers kept that one device founded: not a flood of ledgers of one."""
SUCCESSORS_PER_FOUNDER_MAX: Final = 64
"""The same for successors: each restore of a lone seat founds one, and opens one of 64 logs."""
FORKED: Final = b"ledger fork"
"""Row of ``Space.LOCAL``, before a ledger's id: it has two certified blocks at one height."""
BLOCKS_PER_ANSWER_MAX: Final = PAGE_BLOCKS_MAX
ANSWER_BYTES_MAX: Final = 32 * 1024
"""Blocks are added to an answer while it is smaller than this; a frame holds the last one."""
REQUEST_MS: Final = 3_000
"""After which a silent peer is passed over."""
REQUEST_MS_MAX: Final = 60_000
"""Twice as long as its last answer took, a peer gets; the longest takes this at 30 kbit/s."""
APPLY_MS: Final = 30_000
"""For how long blocks of the home ledger, handed out, are not asked for again."""
LOOSE_BLOCKS_MAX: Final = 256
LOOSE_BYTES_MAX: Final = 4 * 1024 * 1024
"""Blocks of one ledger that wait for a descendant with a certificate."""
OFFER_BYTES_MAX: Final = 32 * 1024
"""A seal that is handed to a peer unasked; a larger one it asks for."""

_NULL: Final = b"\xf6"
"""CBOR's null, which ends the encoding of a block without a certificate."""

assert ANSWER_BYTES_MAX + STORED_BYTES_MAX < FRAME_BYTES_MAX


class ChainRequest(Wire, tag=20):
    """Blocks above ``height``, please."""

    ledger: Bytes32
    height: NonNegativeInt


class ChainBlocks(Wire, tag=21):
    """Blocks in order of height; the founding first if the asker had none."""

    ledger: Bytes32
    founding: bytes
    blocks: Annotated[tuple[bytes, ...], msgspec.Meta(max_length=BLOCKS_PER_ANSWER_MAX)]


ChainMessage: TypeAlias = ChainRequest | ChainBlocks


class HeadsSeen(Value):
    """A peer's ping named its ledgers and their heights: hints."""

    peer: bytes
    heads: tuple[tuple[bytes, int], ...]


class FromPeer(Value):
    """A message of this protocol."""

    peer: bytes
    message: ChainMessage


class PeerGone(Value):
    """No channel to this peer any more."""

    peer: bytes


ChainEvent: TypeAlias = HeadsSeen | FromPeer | PeerGone | DeadlineReached


class SendChain(Value):
    """To one peer."""

    peer: bytes
    message: ChainMessage


class Founded(Value):
    """A ledger became known here; its founding is checked and staged."""

    founding: FoundingProof


class Verified(Value):
    """Blocks of ``ledger`` whose certificates hold, next above what was known."""

    ledger: bytes
    blocks: tuple[StoredBlock, ...]


class Forked(Value):
    """Two certified chains of one ledger: more faulty seats than it tolerates.

    ``second`` stands at the height of ``first``, or follows another block at that height.
    """

    ledger: bytes
    first: StoredBlock
    second: StoredBlock


class Faulty(Value):
    """The peer sent what cannot be: drop it."""

    peer: bytes
    reason: str


class Refused(Value):
    """A ledger whose founding holds is not carried here, for want of room."""

    ledger: bytes
    reason: str


ChainEffect: TypeAlias = SendChain | Founded | Verified | Forked | Faulty | Refused


class NoSpace(CredentialError):
    """A founding that holds, and is not carried here."""


_LONG_AGO: Final = Instant(-(2**62))


class _Timeouts(AnswerTimeouts[bytes]):
    """A peer on a far line has its time from the first question on."""

    def __init__(self, is_far: Callable[[bytes], bool]) -> None:
        super().__init__(REQUEST_MS, REQUEST_MS_MAX)
        self._is_far = is_far

    def earliest(self, peer: bytes, now: Instant) -> Instant:
        return Instant(now + (FAR_BULK_MS if self._is_far(peer) else REQUEST_MS))

    def begin(self, peer: bytes, now: Instant) -> Instant:
        return max(super().begin(peer, now), self.earliest(peer, now))


class _Known(MutableStruct):
    founding: FoundingProof
    epochs: Epochs
    epoch: Epoch
    """Who decides above ``height``."""
    height: int
    digest: bytes
    fetcher: BlockFetcher[bytes, bytes]
    handed: int = 0
    """Height up to which the home ledger was handed its blocks, which may wait for bodies."""
    handed_at: Instant = _LONG_AGO


class LedgerChains:
    """All ledgers of one node."""

    def __init__(
        self,
        *,
        disk: Disk,
        network: bytes,
        open_chain: Callable[[Sequence[bytes]], bytes],
        verify: VerifySignature = cose.verify,
        me: bytes = b"",
        villages_max: int = VILLAGES_MAX,
        is_far: Callable[[bytes], bool] = lambda _: False,
    ) -> None:
        self.villages_max = villages_max
        self._taking_space: dict[bytes, None] = {}
        self.ledgers: list[bytes] = []
        """The known ones, in order; to be read."""
        self._moved: dict[bytes, None] = {}
        """Ledgers that grew since the start, the latest last."""
        self._requesting: dict[bytes, _Known] = {}
        self._founded: dict[bytes, list[bytes]] = {}
        """By device, the known ledgers that it founded."""
        self._successors: dict[bytes, list[bytes]] = {}
        self._disk = disk
        self._me = me
        self._network = network
        self._open_chain = open_chain
        self._verify = verify
        self._known: dict[bytes, _Known] = {}
        self._unknown: dict[bytes, tuple[bytes, Instant]] = {}
        """Ledgers heard of and asked for: whom, and until when."""
        self.refused: dict[bytes, None] = {}
        """The latest ledgers for which there was no room: not asked for again."""
        self._timeouts = _Timeouts(is_far)
        self.home: bytes | None = None
        self._deadline = Deadline(self._earliest)
        start = b""
        while rows := disk.scan(Space.LEDGER, start, b"\xff" * 33, limit=UNKNOWN_MAX):
            for key, raw in rows:
                self._add(codec.decode(raw, FoundingProof), key)
            start = rows[-1][0] + b"\x00"

    def _add(self, founding: FoundingProof, ledger: bytes) -> None:
        height, digest = 0, ledger
        rows = self._disk.scan(Space.BLOCK, ledger, ledger + b"\xff" * 9, limit=1, reverse=True)
        if rows:
            header = codec.decode(rows[0][1], StoredBlock, limit=STORED_BYTES_MAX).block.header
            height, digest = header.height, header_digest(header)
        epochs = Epochs(self._disk, founding.genesis.epoch())
        fetcher = BlockFetcher[bytes, bytes](
            self._timeouts, LooseLimits(LOOSE_BLOCKS_MAX, LOOSE_BYTES_MAX), len
        )
        epoch = epochs.at(height + 1)
        self._known[ledger] = _Known(founding, epochs, epoch, height, digest, fetcher)
        insort(self.ledgers, ledger)
        founders = [validator.node for validator in founding.genesis.validators]
        for founder in founders:
            insort(self._founded.setdefault(founder, []), ledger)
        if self._me not in founders and ledger not in self._successors:
            self._taking_space[ledger] = None
            self._free_if_merged(ledger)
        if predecessor := founding.genesis.predecessor:
            insort(self._successors.setdefault(predecessor, []), ledger)
            self._taking_space.pop(predecessor, None)

    def _free_if_merged(self, ledger: bytes) -> None:
        if absorbing_ledger(self._known[ledger].epoch):
            self._taking_space.pop(ledger, None)

    # --- questions ------------------------------------------------------------------------

    def heads(self) -> tuple[tuple[bytes, int], ...]:
        """Every known ledger and how far it is verified here."""
        return tuple((ledger, self._known[ledger].height) for ledger in self.ledgers)

    @property
    def villages(self) -> int:
        """How many ledgers take room: founded without this node, neither merged nor succeeded."""
        return len(self._taking_space)

    @property
    def is_nearly_full(self) -> bool:
        """Whether nine tenths of the room for villages are taken."""
        return 10 * self.villages >= 9 * self.villages_max

    @property
    def awaits_foundings(self) -> bool:
        """Whether a peer has told of a ledger whose founding has not arrived yet."""
        return bool(self._unknown)

    def latest(self, count: int) -> list[bytes]:
        """The ``count`` ledgers that grew last."""
        return list(islice(reversed(self._moved), count))

    def successors(self, predecessor: bytes) -> dict[bytes, FoundingProof]:
        """The known ledgers that follow ``predecessor``, in order, with their foundings."""
        return {
            ledger: self._known[ledger].founding for ledger in self._successors.get(predecessor, ())
        }

    def is_restart(self, ledger: bytes) -> bool:
        """Whether a ledger was founded by the only seat of its predecessor, as after a restore."""
        founding = self.founding(ledger)
        if founding is None or len(founding.genesis.validators) > 1:
            return False
        genesis, epochs = founding.genesis, self.epochs(founding.genesis.predecessor)
        validators = epochs.at(genesis.predecessor_height + 1).validators if epochs else ()
        return [validator.node for validator in validators] == [genesis.validators[0].node]

    def restarted_from(self, ledger: bytes) -> dict[bytes, int]:
        """The ledgers that ``ledger`` continues by restarts, oldest first, and where each ends."""
        line: dict[bytes, int] = {}
        while self.is_restart(ledger):
            genesis = self._known[ledger].founding.genesis
            ledger = genesis.predecessor
            line = {ledger: genesis.predecessor_height} | line
        return line

    def relatives(self, ledger: bytes) -> list[bytes]:
        """All ledgers that restarts connect with ``ledger``, by generation: they are one mesh's."""
        found = [next(iter(self.restarted_from(ledger)), ledger)]
        for each in found:
            found += filter(self.is_restart, self._successors.get(each, ()))
        return found

    def is_forked(self, ledger: bytes) -> bool:
        """Whether two certified blocks at one height of a ledger have been seen."""
        return self._disk.get(Space.LOCAL, FORKED + ledger) is not None

    def founded_by(self, device: bytes) -> Sequence[bytes]:
        """The known ledgers in whose first epoch ``device`` had a seat, in order."""
        return self._founded.get(device, ())

    def founding(self, ledger: bytes) -> FoundingProof | None:
        """The founding of a known ledger."""
        known = self._known.get(ledger)
        return known.founding if known else None

    def height(self, ledger: bytes) -> int:
        """Height up to which ``ledger`` is verified here."""
        known = self._known.get(ledger)
        return known.height if known else 0

    def claimed(self, ledger: bytes) -> int:
        """The greatest height that a connected peer claims; 0 if none does."""
        known = self._known.get(ledger)
        return max(known.fetcher.claims.values(), default=0) if known else 0

    def epoch(self, ledger: bytes) -> Epoch | None:
        """Who decides the next block of a known ledger."""
        known = self._known.get(ledger)
        return known.epoch if known else None

    def epochs(self, ledger: bytes) -> Epochs | None:
        """At which height each epoch of a known ledger began."""
        known = self._known.get(ledger)
        return known.epochs if known else None

    def block_at(self, ledger: bytes, height: int) -> StoredBlock | None:
        """A stored block."""
        raw = self._disk.get(Space.BLOCK, ledger + height.to_bytes(8, "big"))
        return codec.decode_cached(raw, StoredBlock, limit=STORED_BYTES_MAX) if raw else None

    def seals(self, ledger: bytes, height: int) -> Iterator[StoredBlock]:
        """The blocks up to ``height`` that ended an epoch: who checks later blocks needs them."""
        known = self._known.get(ledger)
        for begun in known.epochs.beginnings() if known else ():
            stored = self.block_at(ledger, begun - 1) if begun - 1 <= height else None
            if stored is not None:
                yield stored

    # --- changes from within --------------------------------------------------------------

    def found(self, founding: FoundingProof) -> bool:
        """Take in a founding made or received elsewhere; whether it was new.

        Raises ``CredentialError`` if it does not hold, and ``NoSpace``.
        """
        ledger = ledger_id(founding.genesis)
        if ledger in self._known:
            return False
        check_founding(founding, network=self._network, open_chain=self._open_chain)
        if founding.genesis.epoch().index_of(self._me) is None:
            self._free_up_space(ledger, founding)
        self._disk.stage(Space.LEDGER, ledger, codec.encode(founding))
        self._add(founding, ledger)
        self._unknown.pop(ledger, None)
        return True

    def _free_up_space(self, ledger: bytes, founding: FoundingProof) -> None:
        """Raises ``NoSpace`` if this ledger is one too many to be carried."""
        founded = max(
            len(self.founded_by(validator.node)) for validator in founding.genesis.validators
        )
        others = self.villages - (founding.genesis.predecessor in self._taking_space)
        is_heir = founding.genesis.predecessor
        most = SUCCESSORS_PER_FOUNDER_MAX if is_heir else LEDGERS_PER_FOUNDER_MAX
        if others < self.villages_max and founded < most:
            return
        self.refused[ledger] = None
        if len(self.refused) > UNKNOWN_MAX:
            del self.refused[next(iter(self.refused))]
        if founded >= most:
            raise NoSpace(f"a founder of more than {most} ledgers")
        raise NoSpace(
            say("more than {0} villages: raise mesh.villages_max and restart", self.villages_max)
        )

    def advance(self, header: Header, following: Epoch | None = None) -> None:
        """The home ledger's next block was decided and staged by its own chain.

        ``following``: who decides above it, if it is a seal.
        """
        known = self._known[header.ledger]
        if header.height > known.height:  # else it was carried before it was executed here
            known.height, known.digest = header.height, header_digest(header)
            known.epoch = following or known.epoch
            self._free_if_merged(header.ledger)
            known.fetcher.drop_loose()
            self._moved.pop(header.ledger, None)
            self._moved[header.ledger] = None

    def take(self, ledger: bytes, raws: Sequence[bytes]) -> Verified | Forked | None:
        """Check stored blocks from a peer or a file, and keep those that are new.

        Raises ``DecodeError`` or ``CredentialError`` at the first that does not hold.
        ``None``: nothing new, or nothing that connects, or nothing that is proven yet.
        """
        known = self._known.get(ledger)
        return None if known is None else self._take(ledger, known, raws)[0]

    def _take(
        self, ledger: bytes, known: _Known, raws: Sequence[bytes]
    ) -> tuple[Verified | Forked | None, list[bytes]]:
        """What ``take`` gives, and blocks that connect and that nothing proves yet."""
        walk = ChainWalk(known.height, known.digest, known.epoch, _read_seal, self._verify)
        loose: list[bytes] = []
        for raw in raws:
            stored = codec.decode_cached(raw, StoredBlock, limit=STORED_BYTES_MAX)
            height, fork = stored.block.header.height, None
            if height <= walk.height:
                fork = self._fork(ledger, stored, known)
            elif height == known.height + 1:
                fork = self._other_parent(ledger, stored, known)
            if fork:
                return fork, []
            if not walk.add(stored):
                break
            if len(walk.unproven) > len(loose):
                loose.append(raw)
        if not walk.proven:
            return None, loose
        if ledger != self.home:
            self._keep(ledger, walk.proven)
        return Verified(ledger, tuple(walk.proven)), []

    def _keep(self, ledger: bytes, blocks: Sequence[StoredBlock]) -> None:
        known = self._known[ledger]
        for stored in blocks:
            height = stored.block.header.height
            key = ledger + height.to_bytes(8, "big")
            self._disk.stage(Space.BLOCK, key, codec.encode(stored))
            following = next_epoch(stored)
            if following is not None:
                known.epochs.stage(following, height + 1)
            self.advance(stored.block.header, following)

    def put_back(self, ledger: bytes, stored: StoredBlock) -> bool:
        """Stage a block whose row rotted, if it is the one that the block above it names.

        The last one is known by its digest. Raises ``CredentialError`` or ``DecodeError`` if what
        comes with it does not hold.
        """
        header, known = stored.block.header, self._known.get(ledger)
        epoch = known.epochs.numbered(header.epoch) if known else None
        if known is None or epoch is None:
            return False
        above = self.block_at(ledger, header.height + 1)
        digest = above.block.header.parent if above is not None else known.digest
        if header.height > known.height or digest != header_digest(header):
            return False
        check_block(stored, epoch, header.parent, _read_seal, self._verify)
        key = ledger + header.height.to_bytes(8, "big")
        self._disk.stage(Space.BLOCK, key, codec.encode(stored))
        return True

    def _fork(self, ledger: bytes, stored: StoredBlock, known: _Known) -> Forked | None:
        """Whether a genuine certified block stands against the one stored at its height."""
        header = stored.block.header
        try:
            mine = self.block_at(ledger, header.height)
        except OutOfReach:  # it is not stored either way; the blocks above it must not wait
            return None
        if mine is None or stored.certificate is None or mine.block.header == header:
            return None
        return self._forked(ledger, mine, stored, known)

    def _other_parent(self, ledger: bytes, stored: StoredBlock, known: _Known) -> Forked | None:
        """Whether a genuine certified block follows another block than the last one here.

        Finality of a block is finality of its parent: whoever asks upward from its own head
        meets the other branch of a fork here first, and the messenger is not at fault.
        """
        mine = self.block_at(ledger, known.height)
        if mine is None or stored.certificate is None or stored.block.header.parent == known.digest:
            return None
        return self._forked(ledger, mine, stored, known)

    def _forked(
        self, ledger: bytes, mine: StoredBlock, stored: StoredBlock, known: _Known
    ) -> Forked | None:
        """The fork that a certified block proves, each by the epoch that it names.

        A tail above a seal stands at heights of the next epoch and contradicts nothing.
        """
        header = stored.block.header
        epoch = known.epochs.numbered(header.epoch)
        if epoch is None:
            raise CredentialError("a block of an epoch that is not known")
        following = check_block(stored, epoch, header.parent, _read_seal, self._verify)
        if is_tail(stored) and known.epochs.numbered(following.number) == following:
            return None
        return Forked(ledger, mine, stored)

    def offer(self, ledger: bytes, height: int) -> ChainBlocks | None:
        """The block at ``height`` with what stands unproven below it, for a peer that lacks it."""
        raws: list[bytes] = []
        while len(raws) < BLOCKS_PER_ANSWER_MAX:
            raw = self._disk.get(Space.BLOCK, ledger + height.to_bytes(8, "big"))
            if raw is None or (raws and _is_certified(raw)):
                break
            raws.insert(0, raw)
            height -= 1
        if not raws or sum(map(len, raws)) > OFFER_BYTES_MAX:
            return None
        return ChainBlocks(ledger=ledger, founding=b"", blocks=tuple(raws))

    # --- the core -------------------------------------------------------------------------

    @property
    def deadline(self) -> Instant | None:
        """When an ask runs out."""
        return self._deadline.get()

    def _earliest(self) -> Instant | None:
        waiting = [known.fetcher.deadline for known in self._requesting.values()]
        return earliest_deadline(*waiting, *(until for _, until in self._unknown.values()))

    def step(self, event: ChainEvent, now: Instant) -> list[ChainEffect]:
        """Take one event."""
        self._deadline.move()
        match event:
            case HeadsSeen():
                return self._on_heads(event, now)
            case FromPeer(peer, ChainRequest() as ask):
                return self._answer(peer, ask) + self._request_back(peer, ask, now)
            case FromPeer(peer, ChainBlocks() as blocks):
                return self._on_blocks(peer, blocks, now)
            case PeerGone(peer):
                return self._on_gone(peer, now)
        return self._on_deadline(now)

    def _on_heads(self, event: HeadsSeen, now: Instant) -> list[ChainEffect]:
        effects: list[ChainEffect] = []
        for ledger, height in event.heads:
            known = self._known.get(ledger)
            if known is not None:
                known.fetcher.claims[event.peer] = height
                effects += self._send_request(ledger, known, now)
            elif ledger in self._unknown or ledger in self.refused:
                continue
            elif len(self._unknown) < UNKNOWN_MAX:
                self._unknown[ledger] = (event.peer, self._timeouts.earliest(event.peer, now))
                effects.append(SendChain(event.peer, ChainRequest(ledger=ledger, height=0)))
        return effects

    def _send_request(self, ledger: bytes, known: _Known, now: Instant) -> list[ChainEffect]:
        """Ask one peer that claims more, unless one is being asked."""
        is_handed = ledger == self.home and known.height < known.handed
        if is_handed and now < known.handed_at + APPLY_MS:
            return []
        if (request := known.fetcher.ask(known.height, now)) is None:
            return []
        self._requesting[ledger] = known
        peer, height = request
        return [SendChain(peer, ChainRequest(ledger=ledger, height=height))]

    def _answer(self, peer: bytes, request: ChainRequest) -> list[ChainEffect]:
        known = self._known.get(request.ledger)
        if known is None:
            return []
        rows = self._rows_above(request.ledger, request.height)
        blocks = block_page(rows, ANSWER_BYTES_MAX, len, _is_certified)
        founding = codec.encode(known.founding) if request.height == 0 else b""
        return [
            SendChain(peer, ChainBlocks(ledger=request.ledger, founding=founding, blocks=blocks))
        ]

    def _request_back(self, peer: bytes, request: ChainRequest, now: Instant) -> list[ChainEffect]:
        """Treat a request from above the home ledger's height as the peer's claim to have more."""
        if request.ledger != self.home or request.height <= self.height(request.ledger):
            return []
        return self._on_heads(HeadsSeen(peer, ((request.ledger, request.height),)), now)

    def _rows_above(self, ledger: bytes, height: int) -> Iterator[bytes]:
        while raw := self._disk.get(Space.BLOCK, ledger + (height + 1).to_bytes(8, "big")):
            height += 1
            yield raw

    def _on_blocks(self, peer: bytes, answer: ChainBlocks, now: Instant) -> list[ChainEffect]:
        effects: list[ChainEffect] = []
        taken: Verified | Forked | None = None

        def take(raws: list[bytes]) -> tuple[bool, list[bytes]]:
            nonlocal taken
            taken, loose = self._take(answer.ledger, known, raws)
            return isinstance(taken, Verified), loose

        try:
            if answer.ledger not in self._known:
                if answer.ledger not in self._unknown or not answer.founding:
                    return []
                founding = codec.decode(answer.founding, FoundingProof)
                if ledger_id(founding.genesis) != answer.ledger:
                    raise DecodeError("the founding of another ledger")
                self.found(founding)
                effects.append(Founded(founding))
            known = self._known[answer.ledger]
            was_asked = known.fetcher.receive(peer, answer.blocks, now, take)
        except NoSpace as error:
            del self._unknown[answer.ledger]
            return [Refused(answer.ledger, error.args[0])]
        except (DecodeError, CredentialError) as error:
            return [*effects, Faulty(peer, str(error))]
        if taken is not None:
            effects.append(taken)
        if was_asked:
            del self._requesting[answer.ledger]
        if answer.ledger == self.home and isinstance(taken, Verified):
            known.handed, known.handed_at = taken.blocks[-1].block.header.height, now
            return effects  # asked on by ``settle``, when they have been applied
        return (
            effects + self._send_request(answer.ledger, known, now)
            if was_asked or taken
            else effects
        )

    def settle(self, ledger: bytes, now: Instant) -> list[ChainEffect]:
        """The home ledger has applied what it was given: ask on if somebody claims more."""
        known = self._known.get(ledger)
        return self._send_request(ledger, known, now) if known else []

    def _on_gone(self, peer: bytes, now: Instant) -> list[ChainEffect]:
        effects: list[ChainEffect] = []
        self._timeouts.forget(peer)
        for ledger, known in self._known.items():
            if known.fetcher.forget(peer):
                del self._requesting[ledger]
                effects += self._send_request(ledger, known, now)
        for ledger in [name for name, (requested, _) in self._unknown.items() if requested == peer]:
            del self._unknown[ledger]
        return effects

    def _on_deadline(self, now: Instant) -> list[ChainEffect]:
        effects: list[ChainEffect] = []
        for ledger, known in list(self._requesting.items()):
            if known.fetcher.expire(now):
                del self._requesting[ledger]
                effects += self._send_request(ledger, known, now)
        for ledger in [name for name, (_, until) in self._unknown.items() if until <= now]:
            del self._unknown[ledger]
        return effects


def _read_seal(stored: StoredBlock) -> Epoch | None:
    return _check_content(stored.block).next_epoch


def _check_content(block: Block) -> BlockBody:
    """The content. Raises unless it is what the header commits to."""
    body = decode_block_body(block.content, limit=BLOCK_CONTENT_BYTES_MAX)
    if content_hash(body.summary) != block.header.content:
        raise CredentialError("a block whose content is not what its header says")
    if tips_root(body.tips) != body.summary.tips:
        raise CredentialError("a block whose tips are not what its summary says")
    return body


def _is_certified(raw: bytes) -> bool:
    """Whether a stored block carries a certificate; decoded only if its last byte leaves it open.

    An ask is small and anybody's: what it costs to answer must not be much more.
    """
    if not raw.endswith(_NULL):
        return True
    return codec.decode_cached(raw, StoredBlock, limit=STORED_BYTES_MAX).certificate is not None
