"""What happens to a whole node, and what it asks of its world: two closed sets.

``NodeEvent`` goes into the replica's ``step``; ``NodeEffect`` comes out. The asyncio shell
(``node/lifecycle/shell.py``) and the simulator (``p2pmed.testing``) are the only two drivers.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, TypeAlias

from p2pmed.engine import DeadlineReached, Persist, Persisted
from p2pmed.gossip.progress import CatchingUp
from p2pmed.kinds.shown_things import Thing
from p2pmed.ledger.drafts import Draft, LocalRows
from p2pmed.ledger.intake import SignatureCheck
from p2pmed.ledger.state import Verdict
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.replica.attachments.events import AttachmentEvent, Work
from p2pmed.replica.membership.mesh_founding import Propose
from p2pmed.replica.transfer.bundle import OrderFrame, StateFrame
from p2pmed.transport.proof import VERSIONS
from p2pmed.values import Redacted, Value

if TYPE_CHECKING:
    from p2pmed.replica.effects import StepEffects

__all__ = [
    "AboutFiles",
    "Alarm",
    "AnchorsMoved",
    "BlockFinalized",
    "CallsDecided",
    "CameAhead",
    "CheckSignatures",
    "Command",
    "DialPeer",
    "Draft",
    "DropLink",
    "EntriesStored",
    "EpochBegun",
    "FileGrown",
    "FileWork",
    "Frame",
    "Halted",
    "ImportChain",
    "ImportEntries",
    "Leave",
    "LedgerFounded",
    "LinkDown",
    "LinkUp",
    "LocalRows",
    "NodeEffect",
    "NodeEvent",
    "Notice",
    "Notify",
    "PeerHolds",
    "PeerSaid",
    "Prune",
    "ReadBarrier",
    "Reply",
    "ResumeVoting",
    "RevocationShown",
    "SendFrame",
    "SignaturesChecked",
    "SnapshotPlaced",
    "Submit",
    "Submits",
    "joined",
]

# --- events in ------------------------------------------------------------------------------


class LinkUp(Value):
    """An authenticated channel to ``peer`` opened; its credential chain was checked."""

    peer: bytes
    chain: tuple[bytes, ...]
    address: str = ""
    """``host:port`` where it was dialled, ``host:`` where it came from, or unknown."""
    near: bool = True
    """Whether it is on the same network segment."""
    version: int = VERSIONS[-1]
    """Of the channel, as both ends agreed."""
    is_far: bool = False
    """Whether both ends have agreed on a far line's timers (``spec/channel.md``, 5.4)."""


class LinkDown(Value):
    """The channel is gone."""

    peer: bytes


class Frame(Value):
    """One message from a peer."""

    peer: bytes
    message: bytes


class RevocationShown(Value):
    """Somebody refused a channel, and says that this ``UrgentEntry`` revokes this device."""

    revocation: bytes


class SignaturesChecked(Value):
    """Answer to ``CheckSignatures``, in its order."""

    token: int
    good: tuple[bool, ...]


class Submit(Value):
    """Write ``drafts`` to the own log, all or none; answered when they are durable."""

    request: int
    drafts: tuple[Draft, ...]
    local: LocalRows | None = None
    """What only this node notes, given the new ids: durable together with the entries."""
    signed: tuple[Entry, ...] = ()
    """The drafts, signed beforehand; they are taken if the log has not grown since."""


class Submits(Value):
    """Submissions that waited together: one step writes them, and each has its own answer."""

    each: tuple[Submit, ...]
    drafts: int


class FoundMesh(Value):
    """The operator's word; answered when the ledger exists or cannot."""

    request: int
    propose: Propose


class AcceptOffer(Value):
    """The operator's word to an offer; answered when the ledger exists or cannot."""

    request: int
    proposer: bytes


class ConfirmClock(Value):
    """A person has confirmed the date that the machine's clock shows."""

    request: int


class MoveToLedger(Value):
    """Take this device, which has no seat, into another ledger
    (``replica/membership/migration.py``)."""

    request: int
    ledger: bytes


class FollowLedger(Value):
    """Take a known ledger as the home ledger, without a seat."""

    request: int
    ledger: bytes
    rewind: bool = False
    """Also a successor that begins below this node's last block, or a rival of its own."""
    with_predecessors: bool = False
    """Whether to live first in the ledgers that it continues."""


class ImportEntries(Value):
    """Entries from a file; answered with how many were new once they are durable."""

    request: int
    entries: tuple[bytes, ...]


class ImportChain(Value):
    """A founding and blocks from a file."""

    request: int
    ledger: bytes
    founding: bytes
    blocks: tuple[bytes, ...]


class ImportState(Value):
    """Parts of a ledger's state, and what its blocks order, from a file; no frames at its end."""

    request: int
    frames: tuple[StateFrame | OrderFrame, ...]
    needed: bool
    """The file did not bring what the blocks order that lack here."""


class SendQuestion(Value):
    """Ask the county about a thing; answered once the question is durable."""

    request: int
    thing: Thing


class RunDriveStep(Value):
    """Run ``take`` in a step, such as for what a drive brings beside its bundles."""

    request: int
    take: Callable[[StepEffects], None]


class ResumeVoting(Value):
    """The operator's word that a restored home may vote again; answered when durable."""

    request: int


class ReadBarrier(Value):
    """What is read from now on shall be linearizable; answered with the height reached."""

    request: int


class AboutFiles(Value):
    """Something happened to attachments' files, or is asked of them."""

    event: AttachmentEvent


class Leave(Value):
    """This node is about to stop: if it leads its mesh, somebody else shall. No answer."""

    stays: bool = False
    """It is not stopping, but cannot do a leader's work."""
    to: bytes = b""
    """The validator that shall lead; empty for the one whose log is longest."""


class RequestRules(Value):
    """Learn from another ledger's validators which rules it was founded with. No answer."""

    ledger: bytes


class Prune(Value):
    """Delete old entries by these rules; answered with how many, and their bytes."""

    request: int
    keep: Mapping[str, int]
    """Days by type; what is not named is kept."""
    copies: int
    """How many other devices must have an entry."""
    dry: bool
    """Only say what the rules allow; nobody is asked."""
    purged_ms: int = 0
    """The time of a machine's purge; ages then count from it."""


Command: TypeAlias = (
    Submit
    | Submits
    | FoundMesh
    | AcceptOffer
    | FollowLedger
    | MoveToLedger
    | ConfirmClock
    | ImportEntries
    | ImportChain
    | ImportState
    | SendQuestion
    | RequestRules
    | RunDriveStep
    | ResumeVoting
    | ReadBarrier
    | AboutFiles
    | Prune
)
NodeEvent: TypeAlias = (
    LinkUp
    | LinkDown
    | Frame
    | RevocationShown
    | Persisted
    | SignaturesChecked
    | DeadlineReached
    | Command
    | Leave
)

JOINED_DRAFTS_MAX = 64
"""Signed in one step: about 10 ms."""


def joined(last: NodeEvent, event: NodeEvent) -> NodeEvent | None:
    """One event in place of two that wait behind each other; ``None`` if they stay two."""
    if type(event) is not Submit:
        return None
    if type(last) is Submit:
        last = Submits((last,), len(last.drafts))
    if type(last) is not Submits or (drafts := last.drafts + len(event.drafts)) > JOINED_DRAFTS_MAX:
        return None
    return Submits((*last.each, event), drafts)


# --- effects out ----------------------------------------------------------------------------


class SendFrame(Value):
    """Queue a message to ``peer``; control messages overtake."""

    peer: bytes
    message: bytes
    control: bool
    idle: bool = False
    """It waits until nothing else is to be sent, and may be lost."""


class DialPeer(Value):
    """Try to open a channel to ``peer`` at ``address``, and to nobody else."""

    peer: bytes
    address: str


class DropLink(Value):
    """Close the channel: the peer broke the protocol, or is not needed (``overlay.ENOUGH``)."""

    peer: bytes
    reason: str


class CheckSignatures(Redacted):
    """Check these off the loop, then say ``SignaturesChecked``."""

    token: int
    checks: tuple[SignatureCheck, ...]


class FileWork(Value):
    """Do this with the attachments' files off the loop, then say ``AboutFiles(Done)``."""

    work: Work


class Reply(Redacted):
    """The answer to a command: what came of it, or why not."""

    request: int
    entries: tuple[Entry, ...] = ()
    count: int = 0
    size: int = 0
    """In bytes, of what ``count`` tells."""
    ledger: bytes = b""
    error: Exception | None = None


# --- notices: for the embedding application -------------------------------------------------


class EntriesStored(Value):
    """Entries became durable here, own ones or from ``source``."""

    entries: tuple[Entry, ...]
    source: bytes | None


class CameAhead(Value):
    """An urgent entry came before its log: to be shown, as not connected yet."""

    entry: Entry


class PeerHolds(Value):
    """``peer`` holds the log durably below ``next_seq``."""

    peer: bytes
    log_key: LogKey
    next_seq: int


class CallsDecided(Redacted):
    """Machine calls may be answered: a quorum stored their block. ``BlockFinalized`` follows."""

    entries: tuple[Entry, ...]


class BlockFinalized(Value):
    """A block of the home ledger is certified and durable here."""

    ledger: bytes
    height: int
    entries: tuple[Entry, ...]
    verdicts: tuple[Verdict, ...]
    resumed: tuple[tuple[Entry, Verdict], ...] = ()
    """Entries of earlier blocks that had waited and are executed now, with their new verdicts."""

    @property
    def judged(self) -> list[tuple[Entry, Verdict]]:
        """All entries that got a verdict with this block."""
        return [*zip(self.entries, self.verdicts, strict=True), *self.resumed]


class AnchorsMoved(Value):
    """The county's ledger, as far as this node has it, covers more than before."""

    ledger: bytes
    height: int


class Alarm(Value):
    """A problem that the node reports for people to look at; it holds ids, never content."""

    kind: str
    """``discrepancy``, ``fork``, ``equivocation``, ``halted``, ``clock``, ``recall``, ``twin`` (one
    identity on two machines), ``address`` (shared), ``vote_key_lost``, ``quarantine`` (of a device
    that does not vote until people decide), ``failure`` (of a step), ``other_result`` (of a
    state machine's command), ``overturned`` (the answer to one), ``gave_way`` (a leader that cannot
    work), ``machine_missing`` (this program lacks a class of its network), ``type_unfit`` (a
    transaction type's class differs from the ledger's), ``out_of_step`` (a
    county has missed a village's calls), ``villages`` (little or no room for further
    ledgers), ``time_behind`` (blocks have a time that is days behind the clock)."""
    ids: tuple[bytes, ...]
    """The ids of what it concerns, such as transactions or devices."""
    text: str = ""
    """Details for people; may be empty."""


class PeerSaid(Value):
    """A peer's application has asked or answered a question."""

    peer: bytes
    message: object


class FileGrown(Value):
    """More of an attachment is here, or it came, or went."""

    file: bytes


class LedgerFounded(Value):
    """A ledger became the home ledger."""

    ledger: bytes
    seat: int | None


class EpochBegun(Value):
    """The home ledger's seats changed: who decides from now on, and this node's seat in it."""

    ledger: bytes
    number: int
    seat: int | None


class Halted(Value):
    """The home ledger stopped: a certified block is invalid, or the chain forked."""

    ledger: bytes
    reason: str


class SnapshotPlaced(Value):
    """The home ledger's state was taken over as of ``height``: no block up to it is told."""

    ledger: bytes
    height: int


Notice: TypeAlias = (
    EntriesStored
    | CameAhead
    | CatchingUp
    | PeerHolds
    | CallsDecided
    | BlockFinalized
    | AnchorsMoved
    | Alarm
    | FileGrown
    | PeerSaid
    | LedgerFounded
    | EpochBegun
    | Halted
    | SnapshotPlaced
)


class Notify(Value):
    """Tell the embedding application."""

    notice: Notice


NodeEffect: TypeAlias = (
    Persist | SendFrame | DialPeer | DropLink | CheckSignatures | FileWork | Reply | Notify
)
