"""Which program each device runs, which releases are offered, and whose turn it is to update.

Theory of operation. An offer names a release that an authority signed (``identity/release.py``)
and the attachment that holds its files; any member may bring it. A device with a seat takes the
*turn* before it restarts with another program, and gives it back by saying which version it runs.
The ledger orders both, so two seats are never restarted at once. A turn ends by itself after
``SLICE_MS`` of the ledger's time: a device that broke while it was updated must not stop the
others.
"""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.errors import CredentialError, DecodeError
from p2pmed.identity.manifest import MANIFEST_BYTES_MAX, open_manifest
from p2pmed.identity.release import VERSION_CHARS_MAX, ReleaseSigned, check_release
from p2pmed.kinds.concerns import CONCERNS_INVOLVED
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.reasons import RefusalReason, Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import NotSealed, TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.mesh.retirements import roots_now
from p2pmed.mesh.seats import epoch_for
from p2pmed.wire.codec import Bytes32, NonNegativeInt, TimeMs, Wire
from p2pmed.wire.text import is_printable

PROGRAM: Final = b"files.program"
"""Key prefix in ``Space.LOCAL``, before a file of an update: the version, if it is offered here."""
SLICE_MS: Final = 30 * 60_000
"""A restart takes seconds, and on a slow disk with a large home some minutes."""
LINK_CHARS_MAX: Final = 900

Version = Annotated[str, msgspec.Meta(min_length=1, max_length=VERSION_CHARS_MAX)]
Link = Annotated[str, msgspec.Meta(max_length=LINK_CHARS_MAX)]


class SlotTaken(RefusalReason):
    """Why a device must wait before it restarts."""

    TURN_TAKEN = "turn_taken", "Another device with a seat is being updated."


class ProgramRelease(Wire):
    """``program.release``: a signed release can be had from the author."""

    manifest: Annotated[bytes, msgspec.Meta(max_length=MANIFEST_BYTES_MAX)]
    """The network's, which names the first roots."""
    release: ReleaseSigned
    link: Link
    """URL of the attachment that holds the files, with what opens it: a program is no secret."""


class ProgramRuns(Wire):
    """``program.runs``: the author runs this version, and its update is over."""

    version: Version

    @property
    def fault(self) -> str:
        """A version is one line of text."""
        return "" if is_printable(self.version) else "version: not one line of text"


class ProgramTurn(Wire):
    """``program.turn``: the author, which has a seat, is about to restart."""

    epoch: NonNegativeInt
    """The number of the epoch in force."""


class Offered(Wire):
    """State of a release as one device offers it."""

    release: ReleaseSigned
    link: Link


class _UpdateSlot(Wire):
    device: Bytes32
    until_ms: TimeMs


OFFERS: Final = Table("release", Offered, b"ya")
"""Key: hash of the files (32) + device that offers them (32)."""
_RUNS: Final = Table("program_runs", ProgramRuns, b"yb")
"""Key: device (32)."""
_UPDATE_SLOTS: Final = Table("program_turn", _UpdateSlot, b"yc")
"""Key: nothing: one row."""
_transaction: Final = Family(since=5, traits=(TransactionTrait.AUTOMATIC,))


def version_of(state: Readable, device: bytes) -> str:
    """The version that ``device`` said it runs; empty if it said nothing."""
    row = _RUNS.get(state, device)
    return row.version if row else ""


def note_version(view: View, device: bytes, version: str) -> None:
    """Remember that ``device`` runs ``version``."""
    _RUNS.put(view, ProgramRuns(version), device)


def turn_of(state: Readable, at_ms: int) -> bytes:
    """The device that is being updated at that time of the ledger; empty if none is."""
    row = _UPDATE_SLOTS.get(state)
    return row.device if row and at_ms < row.until_ms else b""


def _check_release(act: Act[ProgramRelease], view: View) -> Checked:
    body, network = act.body, act.context.network
    try:
        if open_manifest(body.manifest)[1] != network:
            return Rejection.MALFORMED
        roots = roots_now(view, body.manifest).voters
        check_release(body.release, network=network, roots=roots)
    except CredentialError, DecodeError:
        return Rejection.ISSUER_NOT_ABOVE
    return None


@_transaction(
    "program.release",
    ProgramRelease,
    _check_release,
    ordered=False,
    everywhere=True,
    traits=(NotSealed.PUBLIC,),
)
def _release(act: Act[ProgramRelease], view: View) -> None:
    """Refused `issuer_not_above` unless a root key of the network signed the release, `malformed`
    if the manifest is another network's.
    """
    row = Offered(release=act.body.release, link=act.body.link)
    OFFERS.put(view, row, row.release.says.files, act.entry.author)


@_transaction("program.runs", ProgramRuns, ordered=False, prunable=True, concerns=CONCERNS_INVOLVED)
def _runs(act: Act[ProgramRuns], view: View) -> None:
    """Never refused to a member. It ends the author's turn to update."""
    note_version(view, act.entry.author, act.body.version)
    slot = _UPDATE_SLOTS.get(view)
    if slot is not None and slot.device == act.entry.author:
        _UPDATE_SLOTS.delete(view)


def _check_slot(act: Act[ProgramTurn], view: View) -> Checked:
    epoch = epoch_for(act, view, act.body.epoch)
    if isinstance(epoch, Rejection):
        return epoch
    if epoch.index_of(act.entry.author) is None:
        return Rejection.SEAT_UNKNOWN
    holder = turn_of(view, act.context.time_ms)
    return SlotTaken.TURN_TAKEN if holder not in (b"", act.entry.author) else None


@_transaction("program.turn", ProgramTurn, _check_slot, local=True, refusals=SlotTaken)
def _take_slot(act: Act[ProgramTurn], view: View) -> None:
    """Refused `turn_taken` while another device is being updated, for half an hour at most;
    `seat_unknown` without a seat; `epoch_stale`, `change_pending`.
    """
    _UPDATE_SLOTS.put(
        view, _UpdateSlot(device=act.entry.author, until_ms=act.context.time_ms + SLICE_MS)
    )


KINDS: Final[tuple[Kind[Any], ...]] = (_release, _runs, _take_slot)
