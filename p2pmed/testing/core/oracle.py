"""What every run of every engine must keep, judged from outside.

The oracle shares no code with the cores: it reads what members put on the wire and on the disk
with a plain CBOR reader, hashes headers itself, and asks the book of signatures who really
signed. It knows the protocols' promises, not their code.

Promises, by the names that reports use:

* *agreement*: one block per height, among all honest members, permanently, and a prefix each;
* *exactly once*: no counter is ordered twice in a chain;
* *validity*: what is ordered was submitted, and is what the header names;
* *certificates*: q distinct seats of the epoch really signed that very statement;
* *quorum of disks*: when a block is first decided, those who must hold it have it on the disk;
* *monotone*: floor, term and commit index never fall within a life;
* *evidence*: nobody is accused who neither lied nor forgot;
* *reads*: a linearizable read is at or above whatever was final anywhere before it was asked;
* *bounded*: rows kept, and messages said, stay within named limits.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from hashlib import blake2b
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import cbor2
import msgspec

from p2pmed.consensus.interface import Block, Evidence, Header, ReadAt, Record
from p2pmed.quorum.certificate import Certificate
from p2pmed.testing.core.world import Violation

if TYPE_CHECKING:
    from p2pmed.testing.core.member import Member
    from p2pmed.testing.core.world import CoreWorld


NOTARIZE, NULLIFY, FINALIZE = 1, 2, 3
"""Kinds of vote, as they are spelt on the wire (certificate page, clause 2)."""

ROWS_MAX: Final = 4_096
"""Rows of one engine's namespace on a disk."""


def name_of(header: Sequence[Any]) -> bytes:
    """A header's digest, from its fields: BLAKE2b-256 of its canonical CBOR."""
    return blake2b(cbor2.dumps(list(header), canonical=True), digest_size=32).digest()


def plain_header(header: Header) -> list[Any]:
    """The fields of a header in the order in which they are spelt."""
    return list(msgspec.structs.astuple(header))


def read_message(raw: bytes) -> list[Any] | None:
    """A message as plain lists, or ``None`` if it is not even that."""
    try:
        value = cbor2.loads(raw)
    except cbor2.CBORDecodeError, ValueError, TypeError, OverflowError, MemoryError:
        return None
    return value if isinstance(value, list) and value and type(value[0]) is int else None


class Oracle:
    """Books on everything that was said, kept and decided; raises ``Violation``."""

    def __init__(self) -> None:
        self.world: CoreWorld
        self.agreed: dict[int, bytes] = {}
        """Height -> digest of the block that an honest member decided first."""
        self.accused: dict[int, str] = {}
        """Seat -> kind of the first evidence against it."""
        self.reads: dict[int, int] = {}
        """Token of a read that is out -> height that was final before."""
        self.answered = 0
        self.guilty: tuple[int, ...] = ()
        """Seats that lie."""
        self._floors: dict[int, tuple[int, int]] = {}

    @property
    def quorum(self) -> int:
        """Votes that make a certificate, by the formula of the page and not of the code."""
        epoch = self.world.epoch
        members: int = len(epoch.validators)
        return (members + int(epoch.liars)) // 2 + 1

    @property
    def commits(self) -> int:
        """Blocks that became final."""
        return len(self.agreed)

    # --- what members do ------------------------------------------------------------------

    def on_send(self, member: Member, validator_index: int | None, message: bytes) -> None:
        """A message leaves ``member``; ``validator_index`` is ``None`` for everybody else."""

    def on_store(self, member: Member, records: Sequence[Record]) -> None:
        """Rows are staged."""

    def on_landed(self, member: Member) -> None:
        """A flush landed."""
        if member.honest and len(member.disk.rows) > ROWS_MAX:
            raise Violation(f"bounded: {len(member.disk.rows)} rows at seat {member.seat}")

    def on_step(self, member: Member) -> None:
        """A step is over."""
        # A floor that fell stays low for many steps: one look in eight is enough to see it.
        if self.world.steps & 7 or not member.honest or member.engine is None:
            return
        run, before = self._floors.get(member.place, (0, 0))
        floor = int(member.status["floor"])
        if run == member.life and floor < before:
            raise Violation(f"monotone: the floor of seat {member.seat} fell")
        self._floors[member.place] = (member.life, floor)

    def on_decide(self, member: Member, block: Block, certificate: Certificate | None) -> None:
        """The engine says that ``block`` is final."""
        if not member.honest:
            return
        digest = self._follows(member, block)
        if certificate is not None:
            self.check_certificate(certificate)
            if bytes(certificate.digest) != digest or certificate.kind != FINALIZE:
                raise Violation("certificates: one of something else")
            if certificate.view != block.header.view:
                raise Violation("certificates: the view is not the header's")
        if block.header.height not in self.agreed:
            self.first_decision(member, block, digest)
        self._agree(block.header.height, digest)

    def on_fetch(self, member: Member, block: Block) -> None:
        """``member`` takes a decided block from an honest peer."""
        self._agree(block.header.height, self._follows(member, block))

    def on_evidence(self, member: Member, evidence: Evidence) -> None:
        """``member`` accuses a seat."""
        if not member.honest:
            return
        self.accused.setdefault(evidence.seat, evidence.kind)
        if evidence.seat in self.guilty:
            return
        if not any(m.forgot for m in self.world.places.get(evidence.seat, ())):
            raise Violation(f"evidence: against honest seat {evidence.seat}: {evidence.kind}")

    def on_read(self, member: Member, answer: ReadAt) -> None:
        """A linearizable read is answered."""
        before = self.reads.pop(answer.token, None)
        if before is None or not member.honest:
            return
        self.answered += 1
        if answer.height < before:
            raise Violation(f"reads: height {answer.height} where {before} was final before")

    def request_read(self, token: int) -> None:
        """A read with ``token`` is asked now."""
        self.reads[token] = max((len(m.disk.chain) for m in self.world.honest), default=0)

    def has_said(self, validator_index: int, view: int, kind: int) -> bool:
        """Whether that seat ever cast a vote of ``kind`` in ``view``; for aimed faults."""
        return False

    # --- certificates ---------------------------------------------------------------------

    def check_certificate(self, certificate: Certificate | Sequence[Any]) -> tuple[int, ...]:
        """The seats that stand behind it; raises ``Violation`` if it proves nothing."""
        fields = (
            msgspec.structs.astuple(certificate)
            if isinstance(certificate, Certificate)
            else tuple(certificate)
        )
        ledger, epoch, kind, view, digest, bitmap, signatures = fields[:7]
        statement = cbor2.dumps(
            ["p2pmed/1", "vote", ledger, epoch, int(kind), view, digest], canonical=True
        )
        validators = tuple(i for i in range(len(self.world.epoch.validators)) if bitmap >> i & 1)
        if bitmap.bit_count() != len(validators) or len(validators) != len(signatures):
            raise Violation("certificates: signers and signatures differ")
        if len(validators) < self.quorum:
            raise Violation(
                f"certificates: {len(validators)} signers where {self.quorum} are needed"
            )
        for validator_index in validators:
            if not self.world.book.has_signed(validator_index, statement):
                raise Violation(f"certificates: seat {validator_index} never signed")
        return validators

    # --- blocks ---------------------------------------------------------------------------

    def first_decision(self, member: Member, block: Block, digest: bytes) -> None:
        """A height is decided for the first time."""

    def _follows(self, member: Member, block: Block) -> bytes:
        header = block.header
        digest = name_of(plain_header(header))
        tip = self._tip(member)
        if header.height != len(member.chain) + 1:
            raise Violation(f"agreement: height {header.height} after {len(member.chain)}")
        if header.parent != tip:
            raise Violation(f"agreement: height {header.height} does not follow its parent")
        items = tuple(cbor2.loads(block.content))
        twice = [item for item in items if item in member.application.decided]
        if twice:
            raise Violation(f"exactly once: counter {twice[0]} was ordered twice")
        strange = [item for item in items if not 1 <= item <= self.world.items]
        if strange:
            raise Violation(f"validity: counter {strange[0]} was never submitted")
        if blake2b(block.content, digest_size=32).digest() != header.content:
            raise Violation("validity: the content is not what the header names")
        return digest

    def _tip(self, member: Member) -> bytes:
        if not member.chain:
            return bytes(self.world.epoch.ledger)
        return self.agreed[member.chain[-1][0].header.height]

    def _agree(self, height: int, digest: bytes) -> None:
        if self.agreed.setdefault(height, digest) != digest:
            raise Violation(f"agreement: two blocks at height {height}")


# --- what Raft must keep besides, read off the wire and the disks (Raft, figure 3) ------------
# * *one vote*: one candidate per seat and term, in all lives; durable when it is said;
# * *election safety* (5.2): one leader per term;
# * *log matching* (5.3): one entry, and one entry before it, for each (index, term);
# * *leader completeness* (5.4): who leads a new term holds all that was committed;
# * *state machine safety* (5.4.3): one committed entry per index, among all members, permanently;
# * *disk before wire*: what is acknowledged is on the disk;
# * *quorum of disks*: a block is decided first when a majority has it on the disk.
#
# The oracle keeps its own copy of each member's log, from the rows that were stored.

_HEAD = 14
"""Of a key: ``raft/``, the epoch (8), the kind (1); an entry's index follows (8)."""
BALLOT, FLOOR, ENTRY = 1, 2, 3
"""Kinds of row (``spec/raft.md``, part 3)."""


class Kept(NamedTuple):
    """An entry as it is stored."""

    term: int
    raw: bytes
    block: bytes
    """Digest of its block's header; empty without a block."""


class RaftOracle(Oracle):
    """Books on votes, leaders, logs and commit indexes."""

    def __init__(self) -> None:
        super().__init__()
        self.leaders: dict[int, int] = {}
        """Term -> seat, ever."""
        self.committed: dict[int, Kept] = {}
        """Index -> entry, as the first member that knew it committed held it."""
        self._committed_in: dict[int, int] = {}
        """Index -> term of the member that first knew it committed."""
        self._ballots: dict[tuple[int, int], int] = {}
        self._entries: dict[tuple[int, int], bytes] = {}
        self._before: dict[tuple[int, int], int] = {}
        self._read: dict[bytes, Kept] = {}
        self._logs: dict[int, dict[int, Kept]] = {}
        self._runs: dict[int, int] = {}
        self._marks: dict[int, tuple[int, int, int]] = {}
        """Place -> life, term and commit index."""

    # --- the wire -------------------------------------------------------------------------

    def on_send(self, member: Member, validator_index: int | None, message: bytes) -> None:
        """Votes, leaders and logs, as they are said."""
        said = read_message(message)
        if said is None or member.forgot:
            return
        match said[0]:
            case 3:
                self._vote(member, said[2], member.seat)
            case 4 if said[3] and validator_index is not None:
                self._vote(member, said[2], validator_index)
            case 5 | 17:
                self._leads(member, said[2])
                entries = next((part for part in said if isinstance(part, list)), [])
                self._log_matches(said[3], said[4], entries)
            case 6:
                self._is_kept(member, said[3])
            case 11:
                self._leads(member, said[2])

    def _vote(self, member: Member, term: int, candidate: int) -> None:
        if self._ballots.setdefault((member.seat, term), candidate) != candidate:
            raise Violation(f"one vote: seat {member.seat} voted twice in term {term}")
        row = next((v for k, v in member.disk.rows.items() if k[_HEAD - 1 :] == b"\x01"), None)
        kept_term, kept_vote = cbor2.loads(row)[1:3] if row is not None else (0, None)
        if kept_term < term or (kept_term == term and kept_vote != candidate):
            raise Violation(f"disk before wire: a vote of seat {member.seat} in term {term}")

    def _leads(self, member: Member, term: int) -> None:
        known = self.leaders.get(term)
        if known == member.seat:
            return
        if known is not None:
            raise Violation(f"election safety: seats {known} and {member.seat} lead term {term}")
        self.leaders[term] = member.seat
        log = self._log(member)
        first = min(log, default=0)
        for index, entry in self.committed.items():
            held = log.get(index)
            if self._committed_in[index] >= term:
                continue  # it leads late: others were elected, and committed, since
            if held is None and (index < first or not log) and index <= self._floor(member):
                continue
            if held is None or held.raw != entry.raw:
                raise Violation(f"leader completeness: term {term} lacks committed entry {index}")

    def _log_matches(self, prev_index: int, prev_term: int, entries: Sequence[bytes]) -> None:
        for offset, raw in enumerate(entries):
            index, term = prev_index + 1 + offset, self._entry(raw).term
            if self._entries.setdefault((index, term), raw) != raw:
                raise Violation(f"log matching: two entries at index {index} of term {term}")
            if self._before.setdefault((index, term), prev_term) != prev_term:
                raise Violation(f"log matching: two logs below index {index} of term {term}")
            prev_term = term

    def _is_kept(self, member: Member, match: int) -> None:
        if not match:
            return
        end = match.to_bytes(8, "big")
        if any(k[-8:] == end and k[_HEAD - 1] == ENTRY for k in member.disk.rows):
            return
        if match > self._floor(member):
            raise Violation(f"disk before wire: seat {member.seat} acknowledged index {match}")

    # --- the disk -------------------------------------------------------------------------

    def on_store(self, member: Member, records: Sequence[Record]) -> None:
        """Keep our copy of its log."""
        self._apply(self._log(member), records)

    def _apply(self, log: dict[int, Kept], records: Sequence[Record]) -> None:
        for record in records:
            if len(record.key) != _HEAD + 8 or record.key[_HEAD - 1] != ENTRY:
                continue
            index = int.from_bytes(record.key[-8:], "big")
            if record.value is None:
                log.pop(index, None)
            else:
                log[index] = self._entry(record.value)

    def _log(self, member: Member) -> dict[int, Kept]:
        if self._runs.get(member.place) != member.life:
            self._runs[member.place] = member.life
            log = self._logs[member.place] = {}
            self._apply(log, [Record(k, v) for k, v in member.disk.rows.items()])
        return self._logs[member.place]

    def _floor(self, member: Member) -> int:
        row = next((v for k, v in member.disk.rows.items() if k[_HEAD - 1 :] == b"\x02"), None)
        staged = [
            r.value
            for r in member.disk.staged
            if isinstance(r, Record) and r.key[_HEAD - 1 :] == b"\x02" and r.value is not None
        ]
        found = [*staged[-1:], *([] if row is None else [row])]
        return max((int(cbor2.loads(raw)[1]) for raw in found), default=0)

    def _entry(self, raw: bytes) -> Kept:
        known = self._read.get(raw)
        if known is None:
            fields: list[Any] = cbor2.loads(raw)
            block = b"" if fields[2] is None else name_of(fields[2][0])
            known = self._read[raw] = Kept(fields[1], raw, block)
        return known

    # --- every step -----------------------------------------------------------------------

    def on_step(self, member: Member) -> None:
        """Terms and commit indexes rise; what is committed is one entry per index."""
        if member.engine is None or not member.honest:
            return
        super().on_step(member)
        status = member.status
        term, commit = int(status["term"]), int(status["commit"])
        run, last_term, last_commit = self._marks.get(member.place, (0, 0, 0))
        if run != member.life:
            last_term = last_commit = 0
        log = self._log(member)
        if term < last_term or commit < last_commit:
            raise Violation(f"monotone: seat {member.seat} went back in term or commit")
        self._marks[member.place] = (member.life, term, commit)
        for index in range(last_commit + 1, commit + 1):
            entry = log.get(index)
            if entry is not None:
                self._committed_in.setdefault(index, term)
            if entry is not None and self.committed.setdefault(index, entry).raw != entry.raw:
                raise Violation(f"state machine safety: two entries committed at {index}")

    def first_decision(self, member: Member, block: Block, digest: bytes) -> None:
        """A majority has it on the disk, in the log or in the chain."""
        holders = sum(self._holds(m, block.header.height, digest) for m in self.world.honest)
        if holders < self.quorum:
            height = block.header.height
            raise Violation(f"quorum of disks: height {height} is on {holders} disks")

    def _holds(self, member: Member, height: int, digest: bytes) -> bool:
        chain, rows = member.disk.chain, member.disk.rows
        if len(chain) >= height:
            return True
        kept = (v for k, v in rows.items() if len(k) == _HEAD + 8 and k[_HEAD - 1] == ENTRY)
        return any(self._entry(raw).block == digest for raw in kept)


# --- what Simplex must keep besides, read off the wire (`spec/bft.md`, clause 8) --------------
# * *one vote*: an honest seat notarizes one block per view, in all its lives;
# * *not both*: it never nullifies and finalizes one view;
# * *admitted*: it notarizes only on a parent that a quorum certified, and only if a quorum
#   nullified every view between;
# * *disk before wire*: a vote that leaves stands on the disk at that moment;
# * *spelling*: whatever an honest seat says can be read;
# * *one certificate*: no view has two notarizations, or is both nullified and finalized.

PROPOSAL = 1
"""Tags on the wire are those of clause 2: 2 vote, 3 certificates, 4 decided, 6 body,
7 votes, 9 standing."""


class BftOracle(Oracle):
    """Books on votes and certificates of every view."""

    def __init__(self) -> None:
        super().__init__()
        self.votes = 0
        self._seen: dict[tuple[int, bytes], None] = {}
        self._said: dict[tuple[int, int, int], dict[bytes, None]] = defaultdict(dict)
        self._who: dict[tuple[int, int, bytes], dict[int, None]] = defaultdict(dict)
        self._headers: dict[bytes, Sequence[Any]] = {}
        self._proved: dict[tuple[int, int], bytes] = {}
        self._certificates: dict[bytes, None] = {}

    def on_send(self, member: Member, validator_index: int | None, message: bytes) -> None:
        """Read each distinct message of each seat once."""
        key = (member.place, message)
        if key in self._seen:
            return
        self._seen[key] = None
        said = read_message(message)
        if said is None:
            return
        try:
            self._read(member, said)
        except TypeError, ValueError, IndexError, AttributeError, KeyError:
            if member.honest:
                raise Violation(f"spelling: seat {member.seat} said what none can read") from None

    def _read(self, member: Member, said: list[Any]) -> None:
        match said[0]:
            case 2:
                self._vote(member, *said[1:5])
            case 1 | 6:
                header = said[1][0]
                self._headers[name_of(header)] = header
                if member.honest and said[0] == PROPOSAL:
                    self._take(said[2])
            case 3 if member.honest:
                self._take(said[1])
            case 4 if member.honest:
                self._take([said[2]])
            case 7:
                for vote in said[1]:
                    self._vote(member, *vote[-4:])
            case 9 if member.honest:
                self._take(said[3])
                self._take([decided[-1] for decided in said[4]])

    def has_said(self, validator_index: int, view: int, kind: int) -> bool:
        """See ``Oracle.has_said``."""
        return bool(self._said.get((validator_index, view, kind)))

    # --- votes ----------------------------------------------------------------------------

    def _vote(self, member: Member, kind: int, view: int, digest: bytes, signature: bytes) -> None:
        statement = self._statement(kind, view, digest)
        if not self.world.book.has_signed(member.seat, statement):
            if member.honest:
                raise Violation(f"one vote: seat {member.seat} sent a vote it did not sign")
            return
        self._signed(member.seat, kind, view, digest)
        if not member.honest:
            return
        self.votes += 1
        self._is_durable(member, view, signature)
        if kind == NOTARIZE:
            self._admitted(digest)

    def _is_durable(self, member: Member, view: int, signature: bytes) -> None:
        chain = member.disk.chain
        if chain and chain[-1][0].header.view >= view:
            return  # decided meanwhile, and its rows deleted
        if not any(signature in row for row in member.disk.rows.values()):
            raise Violation(f"disk before wire: a vote of seat {member.seat} in view {view}")

    def _signed(self, validator_index: int, kind: int, view: int, digest: bytes) -> None:
        said = self._said[validator_index, view, kind]
        said[digest] = None
        self._who[view, kind, digest][validator_index] = None
        if validator_index in self.guilty or any(
            m.forgot for m in self.world.places[validator_index]
        ):
            return
        if len(said) > 1:
            raise Violation(f"one vote: seat {validator_index} said two things in view {view}")
        nullified = self._said.get((validator_index, view, NULLIFY))
        if nullified and self._said.get((validator_index, view, FINALIZE)):
            raise Violation(f"not both: seat {validator_index} nullified and finalized view {view}")

    def _admitted(self, digest: bytes) -> None:
        header = self._headers.get(digest)
        if header is None:
            raise Violation("admitted: a vote for a block that nobody sent")
        view, height, parent, parent_view = header[3], header[4], header[5], header[6]
        if parent_view == 0:
            certified = parent == self.world.epoch.ledger and height == 1
        else:
            kinds = (NOTARIZE, FINALIZE)
            certified = any(self._is_proved(parent_view, kind, parent) for kind in kinds)
            certified = certified and self._headers[parent][4] + 1 == height
        if not certified:
            raise Violation(f"admitted: view {view} on a parent that nobody certified")
        for skipped in range(parent_view + 1, view):
            if not self._is_proved(skipped, NULLIFY, b""):
                raise Violation(f"admitted: view {view} over undecided view {skipped}")

    def _is_proved(self, view: int, kind: int, digest: bytes) -> bool:
        """Whether a quorum said so; a liar may have signed and shown only the certificate."""
        said = self._who.get((view, kind, digest), {})
        if len(said) >= self.quorum:
            return True
        statement = self._statement(kind, view, digest)
        silent = [s for s in self.guilty if s not in said]
        signed = sum(
            self.world.book.has_signed(validator_index, statement) for validator_index in silent
        )
        return len(said) + signed >= self.quorum

    # --- certificates ---------------------------------------------------------------------

    def _take(self, certificates: Sequence[Sequence[Any]]) -> None:
        for certificate in certificates:
            key = name_of(certificate)
            if key in self._certificates:
                continue
            self._certificates[key] = None
            _, _, kind, view, digest = certificate[:5]
            for validator_index in self.check_certificate(certificate):
                self._signed(validator_index, kind, view, digest)
            if self._proved.setdefault((view, kind), digest) != digest:
                raise Violation(f"one certificate: two of one kind in view {view}")
            if (view, NULLIFY) in self._proved and (view, FINALIZE) in self._proved:
                raise Violation(f"one certificate: view {view} nullified and finalized")

    def _statement(self, kind: int, view: int, digest: bytes) -> bytes:
        epoch = self.world.epoch
        return cbor2.dumps(
            ["p2pmed/1", "vote", epoch.ledger, epoch.number, kind, view, digest], canonical=True
        )
