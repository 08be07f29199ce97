"""What a county and its province tell each other, and what each keeps of it."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Final

import msgspec

from p2pmed.app.drives.parcel import LABEL_BYTES_MAX
from p2pmed.errors import DecodeError, Invalid
from p2pmed.gossip.messages import RawEntry
from p2pmed.kinds.fields import CodeText, Day
from p2pmed.kinds.registry import Member
from p2pmed.ledger.genesis import FoundingProof
from p2pmed.ledger.light import Handover, LightBlock
from p2pmed.ledger.transaction import Entry, LogKey, open_entry
from p2pmed.medical.exchange.couriers import Reaches
from p2pmed.medical.exchange.province.upkeep import LOCAL
from p2pmed.medical.record.withdrawn_certificates import CertificateNotice
from p2pmed.mesh.discrepancies import Ruling, discrepancy_id
from p2pmed.mesh.membership import member
from p2pmed.node.ports import NodePort
from p2pmed.wire import codec, cose
from p2pmed.wire.codec import (
    Bytes16,
    Bytes32,
    Labelled,
    NonNegativeInt,
    OptionalId,
    Text,
    TimeMs,
    Wire,
)
from p2pmed.world import Disk

FULL_BYTES: Final = 3 * 1024 * 1024
"""A letter takes no further block, or entry, from this size on."""
LETTER_BYTES_MAX: Final = LABEL_BYTES_MAX + 1024
CONFLICTS_MAX: Final = 4_096
Units = Annotated[int, msgspec.Meta(ge=1, le=1_000_000)]


class Use(Wire):
    """A transaction that spent something; of a prescription also how much, and when."""

    id: Bytes32
    day: Day
    quantity: Units


class Mark(Wire):
    """All that one county knows to be spent of a pack or a prescription."""

    thing: Bytes16
    """A hash of its name."""
    is_pack: bool
    uses: Annotated[tuple[Use, ...], msgspec.Meta(max_length=1_024)]
    supply: tuple[Units, Units, NonNegativeInt] | None
    """Of a prescription whose issue is known there: quantity, supplies, days."""
    ended: OptionalId = b""
    """Of a prescription: a transaction that cancelled or closed it there."""


class Control(Wire):
    """A recall or a revocation as its author signed it."""

    entry: RawEntry
    opening: RawEntry
    """The first entry of its log."""
    target: RawEntry | None
    """The first entry of the revoked device's log, or a qualification's issue, if it is there."""


class Report(Labelled):
    """From a county: what its blocks above ``start`` brought, up to ``head``."""

    label = "report"

    founding: FoundingProof
    handovers: tuple[Handover, ...]
    head: LightBlock
    start: NonNegativeInt
    start_digest: OptionalId
    controls: tuple[Control, ...]
    marks: tuple[Mark, ...]
    decided: Annotated[tuple[tuple[Bytes32, Ruling], ...], msgspec.Meta(max_length=CONFLICTS_MAX)]
    logs: Reaches
    """How far it has the logs of authorities."""
    number: NonNegativeInt = 0
    """One more than that of the last answer that it took."""
    cards: tuple[Bytes16, ...] = ()
    """That were revoked. The entries themselves name patients, and stay in the county."""
    certificates: tuple[CertificateNotice, ...] = ()
    """That were withdrawn."""
    compared: tuple[NonNegativeInt, OptionalId] = (0, b"")
    """Its own block at the height which the province last named for it, if it has one."""


class Head(Wire):
    """How far the province has a county's ledger."""

    ledger: Bytes32
    name: Text
    place: Text
    height: NonNegativeInt
    digest: OptionalId
    heard_ms: TimeMs
    forked: bool = False
    """It has shown two different blocks at one height."""
    device: OptionalId = b""
    """That reported last."""
    revoked: bool = False
    """The province knows that device to be revoked."""
    replaced: bool = False
    """A new ledger has reported for its place since."""


class Conflict(Wire):
    """Two spends in two counties that cannot both be right, as one of them is told."""

    first: Bytes32
    second: Bytes32
    reason: CodeText
    other: Bytes32
    """The other county's ledger."""
    ruling: Ruling | None = None

    @property
    def id(self) -> bytes:
        """That of its discrepancy, in both counties."""
        return discrepancy_id(self.first, self.second)


class Answer(Labelled):
    """From the province to one county."""

    label = "answer"

    heads: tuple[Head, ...]
    conflicts: Annotated[tuple[Conflict, ...], msgspec.Meta(max_length=CONFLICTS_MAX)]
    """Those of which that county has reported no decision."""
    entries: tuple[RawEntry, ...]
    """What it lacks of the logs of authorities."""
    number: NonNegativeInt = 0
    """That of the report."""
    more: bool = False
    """Further entries did not fit."""
    differing: Annotated[tuple[Conflict, ...], msgspec.Meta(max_length=CONFLICTS_MAX)] = ()
    """Those that the other county has decided otherwise, each with that county's ruling."""


class Rows[RowT: Wire]:
    """Rows of one type in ``LOCAL``."""

    def __init__(self, disk: Disk, name: str, row: type[RowT]) -> None:
        self._disk, self._prefix, self._row = disk, f"{name}/".encode(), row

    def get(self, key: bytes = b"") -> RowT | None:
        """One of them."""
        raw = LOCAL.get(self._disk, self._prefix + key)
        return None if raw is None else self._read(raw)

    def under(self, key: bytes = b"") -> Iterator[tuple[bytes, RowT]]:
        """Those whose keys begin so, with the rest of each key."""
        for rest, raw in LOCAL.rows(self._disk, self._prefix + key):
            yield rest, self._read(raw)

    def put(self, row: RowT | None, key: bytes = b"") -> None:
        """Stage a row, or its deletion."""
        raw = None if row is None else codec.encode(row)
        LOCAL.put(self._disk, self._prefix + key, raw)

    def _read(self, raw: bytes) -> RowT:
        return codec.decode(raw, self._row, limit=LABEL_BYTES_MAX)


def signed(node: NodePort, raw: bytes) -> Entry:
    """An entry from outside its log. Raises ``DecodeError`` unless its signature holds."""
    entry = open_entry(raw, network=node.network)
    if not cose.verify(entry.author, entry.signature, entry.to_be_signed):
        raise DecodeError("a signature that does not hold")
    return entry


def opener_of(node: NodePort, opening: Entry) -> Member:
    """Whose log an entry opens. Raises ``DecodeError`` if it opens none."""
    found = node.desk.trust.opened_by(opening)
    if found is None:
        raise DecodeError("an entry that opens no log of this network")
    return found


def myself(node: NodePort) -> Member:
    """This device's credential."""
    found = node.desk.trust.own_credential()
    assert found is not None  # a node opens only with one
    return found


def must_be_province(node: NodePort) -> None:
    """Raises ``Invalid`` unless this device can be a province's."""
    if "authority" not in myself(node).roles:
        raise Invalid(
            "this device is no province's",
            hint="a province's has the role `authority`; a county does `p2pmed province join`",
        )


def logs_of_authorities(node: NodePort) -> Iterator[tuple[LogKey, int]]:
    """The logs that go down from a province, and their ends here."""
    state = node.state()
    for log_key, end in node.desk.logs.frontier():
        if (by := member(state, log_key.author)) is not None and "authority" in by.roles:
            yield log_key, end
