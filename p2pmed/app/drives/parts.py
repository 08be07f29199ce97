"""What a village that holds its own part takes from a drive: all that a line would have brought.

Beside its bundle a device leaves a signed list of *parts*. For each place on the drive it names the
logs and ledgers that concern it, and has the anchors' proofs and the single entries that it
lacks (``copies.py``). So one bundle serves all these villages, in any order of visits.

Each part is encrypted for its place. Only recalls and revocations are clear, for any device.

Rule: a bundle without such a list is taken whole. Byte-exact: ``spec/drives.md``.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

from p2pmed.aio.threads import in_thread
from p2pmed.app.drives import copies, signed_file
from p2pmed.app.drives.addressees import Addressees, is_outdated
from p2pmed.app.drives.encrypted_files import decrypt, encrypt_for
from p2pmed.app.drives.notes import Note, Visitor, part_wanted
from p2pmed.app.drives.quota import Quota
from p2pmed.errors import CredentialError
from p2pmed.gossip.messages import Mark, mark
from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.registry import Member
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.genesis import FoundingProof, ledger_id
from p2pmed.ledger.transaction import LogKey, open_entry
from p2pmed.mesh.extracts import EXTRACTED_BYTES_MAX, Extract
from p2pmed.replica import events
from p2pmed.replica.county_sync.anchors.anchor_tracker import COUNTY_ROLES
from p2pmed.replica.county_sync.anchors.proofs import (
    AnchorProofClient,
    AnchorProofs,
    AnchorProofServer,
    AnchorRequest,
)
from p2pmed.replica.county_sync.copies.copy_server import CopyServer
from p2pmed.replica.county_sync.sync_times import SyncTimes
from p2pmed.replica.county_sync.urgent_entries import UrgentEntries, UrgentEntry
from p2pmed.replica.county_sync.whole_logs.extracts import ExtractClient, ExtractServer
from p2pmed.replica.county_sync.whole_logs.filters import FilterClient, FilterServer
from p2pmed.replica.county_sync.whole_logs.shared_logs import Concerns, SharedLogs
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.transfer.bundle import AuthorLogFrame, BlockFrame, BundleFrame, LedgerFrame
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, Text, Wire

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

SUFFIX: Final = ".parts"
DOMAIN: Final = "parts"
CARRY_AFTER_MS: Final = 14 * DAY_MS
"""By so much a neighbour's news of the county is newer before it gets whole logs to pass on."""
_ENCRYPTED: Final = b"encrypted".ljust(16, b"\0")


class _Part(Wire):
    place: Text
    marks: tuple[Mark, ...]
    """Its own logs, and those that concern it."""
    ledgers: tuple[Bytes32, ...]
    anchors: tuple[AnchorProofs, ...]
    extracts: tuple[Extract, ...]


class _Parts(Wire):
    counties: tuple[Bytes32, ...]
    for_all: tuple[Mark, ...]
    urgent: tuple[UrgentEntry, ...]
    """Those that count everywhere, such as recalls and outbreak warnings."""
    parts: tuple[_Part, ...]


def _hidden(node: OperatorPort, devices: Iterable[bytes], listed: _Parts) -> _Part:
    """A further list, encrypted, as a part for no place: older programs pass over that."""
    raw = encrypt_for(node, devices, codec.encode(listed))
    pieces = (raw[at : at + EXTRACTED_BYTES_MAX] for at in range(0, len(raw), EXTRACTED_BYTES_MAX))
    return _Part("", (), (), (), tuple(Extract("", _ENCRYPTED, 0, b"", each) for each in pieces))


def _is_hidden(part: _Part) -> bool:
    return bool(part.extracts) and part.extracts[0].incarnation == _ENCRYPTED


def _decode(node: OperatorPort, raw: bytes) -> _Parts:
    """A list, with what this device can decrypt of it; blocking. Raises ``DecodeError``."""
    listed = codec.decode(raw, _Parts, limit=signed_file.BYTES_MAX)
    urgent, parts = [*listed.urgent], [each for each in listed.parts if not _is_hidden(each)]
    for part in filter(_is_hidden, listed.parts):
        if plain := decrypt(node, b"".join(each.entry for each in part.extracts)):
            further = codec.decode(plain, _Parts, limit=signed_file.BYTES_MAX)
            urgent += further.urgent
            parts += further.parts
    return replace(listed, urgent=tuple(urgent), parts=tuple(parts))


def can_list_for(node: OperatorPort, reader: Visitor) -> bool:
    """Whether this device gives a reader single entries, and not whole logs."""
    core = node.inner.core
    if core.scope.is_county:
        return reader.takes_listings and core.component(CopyServer).can_serve
    is_colleague = place_covers(reader.part, core.scope.own_place)
    return reader.received_ms is not None and not is_colleague


def _is_carrier(node: OperatorPort, reader: Visitor) -> bool:
    """Whether the drive has been to a neighbour and back that reaches the county, and we do not."""
    ahead_ms = (reader.received_ms or 0) - node.inner.core.component(SyncTimes).received_ms
    is_only_road = node.key in reader.note.readers and not node.inner.core.scope.is_county
    return is_only_road and ahead_ms >= CARRY_AFTER_MS


class PartList:
    """The list that a device leaves for the ``readers`` of its bundle."""

    def __init__(
        self,
        node: OperatorPort,
        readers: Sequence[Visitor],
        quota: Quota,
        *,
        goes_to_county: bool = True,
    ) -> None:
        self._node, self._core, self._readers, self._quota = node, node.inner.core, readers, quota
        self._filters = self._core.component(FilterServer)
        self._for_all = list(dict.fromkeys(self._filters.of_counties()))
        self._parts: list[_Part] = []
        direct = (each for each in readers if goes_to_county or not _is_carrier(node, each))
        self._listed = {each.part for each in direct if can_list_for(node, each)}
        """The parts that get single entries in place of other places' logs."""
        self._are_lists_whole = False
        self.entries_listed = 0
        self.anchors_from: dict[tuple[bytes, bytes], AnchorRequest] = {}
        """By county and village: where the list's anchors begin."""

    async def make(self, addressees: Addressees | None = None) -> bytes:
        """The bytes of the file. Make it before the bundle, so that this has all that it names.

        It is encrypted for ``addressees``; a parcel gives none, since it is encrypted as a whole.
        """
        node, openings = self._node, self._core.component(SharedLogs)
        wanted = {each.part for each in self._readers if each.part}
        if self._listed:
            self._are_lists_whole = await copies.update_lists(node)
        async for _ in node.desk.paced(openings.look_for(wanted - self._listed), 1):
            pass
        urgent = tuple(self._quota.take(self._urgent()))
        concerns = openings.concerns(wanted - self._listed)
        absent = wanted - {each.part for each in self._readers if not each.is_absent}
        places = {*self._filters.places(), *concerns.written_at, *wanted}
        for place in sorted(places, key=lambda each: (each in absent, each)):
            if readers := self._readers_of(place):
                self._parts.append(self._part(concerns, place, readers))
                await node.desk.give_way()
        counties, for_all = tuple(sorted(self._core.watches)), (mark(e, 1) for e in self._for_all)
        listed = _Parts(counties, tuple(for_all), urgent, tuple(self._parts))
        if addressees is not None:
            listed = await self._encrypted(listed, addressees)
        return signed_file.signed(node, DOMAIN, listed)

    def _readers_of(self, place: str) -> list[Visitor]:
        return [each for each in self._readers if each.part and place_covers(each.part, place)]

    def _has_outdated(self, readers: Iterable[Visitor]) -> bool:
        return any(is_outdated(self._node, each.device) for each in readers)

    async def _encrypted(self, listed: _Parts, addressees: Addressees) -> _Parts:
        node, parts = self._node, list[_Part]()
        for part in listed.parts:
            readers = self._readers_of(part.place)
            devices = (device for each in readers for device in addressees.of(each))
            is_clear = self._has_outdated(readers)
            parts.append(part if is_clear else _hidden(node, devices, _Parts((), (), (), (part,))))
            await node.desk.give_way()
        clear = listed.urgent
        if not self._has_outdated(self._readers):
            clear = tuple(filter(self._is_recall_or_revocation, clear))
        if others := tuple(each for each in listed.urgent if each not in clear):
            everyone = (*addressees.everyone(), *(each.device for each in self._readers))
            parts.append(_hidden(node, everyone, _Parts((), (), others, ())))
        return replace(listed, urgent=clear, parts=tuple(parts))

    def _is_recall_or_revocation(self, urgent: UrgentEntry) -> bool:
        entry = open_entry(urgent.entry, network=self._node.network)
        return entry.kind in self._node.desk.types.having(TransactionTrait.PROVINCE_WIDE)

    def series_for(self, reader: Visitor) -> list[bytes]:
        """The logs and ledgers of a reader's own part; those that go everywhere come first."""
        parts = [e for e in self._parts if reader.part and place_covers(reader.part, e.place)]
        own = (log.key for log in self._core.logs.of_author(reader.device))
        for_all = () if reader.part in self._listed else self._for_all
        author_logs = (*for_all, *own, *(each.log_key for part in parts for each in part.marks))
        ledgers = (*self._core.watches, *(ledger for part in parts for ledger in part.ledgers))
        return list(dict.fromkeys((*(log_key.to_bytes() for log_key in author_logs), *ledgers)))

    def ends_for(self, reader: Visitor) -> dict[bytes, int]:
        """Of other places' logs a reader that syncs by need gets only what its ledgers order."""
        parts = (e for e in self._parts if reader.part in self._listed and e.place == reader.part)
        return {each.log_key.to_bytes(): each.next_seq for part in parts for each in part.marks}

    def _urgent(self) -> Iterator[UrgentEntry]:
        """The newest first; but for those that every reader has in its logs."""
        for entry, message in reversed(list(self._core.component(UrgentEntries).for_all())):
            held = [each.held.get(entry.log_key.to_bytes(), 0) for each in self._readers]
            if min(held, default=0) <= entry.seq:
                yield message

    def _part(self, concerns: Concerns, place: str, readers: Sequence[Visitor]) -> _Part:
        ledgers = self._ledgers(place, readers)
        marks: dict[LogKey, int] = {}
        for reader in readers:
            marks |= self._marks(concerns, place, ledgers, reader)
        named = tuple(mark(*each) for each in marks.items())
        anchors = tuple(self._quota.take(self._anchors(ledgers)))
        return _Part(place, named, ledgers, anchors, tuple(self._extracts(place, readers)))

    def _extracts(self, place: str, readers: Sequence[Visitor]) -> Iterator[Extract]:
        """From where the reader that lacks most of them left off."""
        # A colleague's note from before the update must not hold a village back.
        readers = [e for e in readers if e.takes_listings and e.part in self._listed] or readers
        known = [{(e.author, e.incarnation): e.number for e in r.note.extracts} for r in readers]
        least = {LogKey(*log): min(each.get(log, 0) for each in known) for log in known[0]}
        if readers[0].part not in self._listed:
            return self._quota.take(self._core.component(ExtractServer).since(place, least))
        if place not in self._listed:  # the listings of a wider part have this place's too
            return iter(())
        is_whole = self._are_lists_whole
        found, count = copies.listed_for(self._node, place, least, self._quota, is_whole=is_whole)
        self.entries_listed += count
        return iter(found)

    def _ledgers(self, place: str, readers: Sequence[Visitor]) -> tuple[bytes, ...]:
        """Those that the place's devices founded or name, and what follows these."""
        chains = self._core.chains
        authors = dict.fromkeys(log_key.author for log_key in self._filters.logs_at([place]))
        founded = (ledger for device in authors for ledger in chains.founded_by(device))
        named = [ledger for each in readers for ledger in each.note.ledgers]
        heirs = (heir for ledger in named for heir in chains.successors(ledger))
        every = dict.fromkeys((*founded, *named, *heirs))
        return tuple(e for e in every if chains.founding(e) and e not in self._core.watches)

    def _marks(
        self, concerns: Concerns, place: str, ledgers: Iterable[bytes], reader: Visitor
    ) -> dict[LogKey, int]:
        """The logs that concern the place, and those that its ledgers order beyond the reader's."""

        def has(log_key: LogKey) -> int:
            return reader.held.get(log_key.to_bytes(), 0)

        core, ordered = self._core, dict[LogKey, int]()
        for ledger in ledgers:
            for log_key in self._filters.ordered_by(ledger):
                if has(log_key) < (end := core.village_blocks.ordered_next(ledger, log_key)):
                    ordered[log_key] = max(end, ordered.get(log_key, 0))
        if reader.part in self._listed:
            own = self._filters.logs_at([place])
            return ordered | {log_key: core.logs.next_seq(log_key) for log_key in own}
        is_new = reader.takes_listings and not core.scope.is_county
        shared = core.component(SharedLogs).marks(
            concerns, place, has, place, with_copy_logs=is_new
        )
        return dict.fromkeys(ordered, 1) | shared

    def _anchors(self, ledgers: Iterable[bytes]) -> Iterator[AnchorProofs]:
        """From where the reader that lacks most of them left off."""
        for village in ledgers:
            for county in sorted(self._core.watches):
                requests = [
                    _ask_in(each.note.anchors, county, village)
                    for each in self._readers
                    if village in each.held and each.part
                ] or [_ask_in((), county, village)]
                first = AnchorRequest(
                    county, village, min(e.after for e in requests), min(e.epoch for e in requests)
                )
                self.anchors_from[county, village] = first
                yield from self._core.component(AnchorProofServer).since(first)


def _ask_in(requests: Iterable[AnchorRequest], county: bytes, village: bytes) -> AnchorRequest:
    """The one for this county and village; or one from the beginning."""
    found = (each for each in requests if (each.county, each.village) == (county, village))
    return next(found, AnchorRequest(county, village, b"", 0))


class OwnPart:
    """A village's part of one bundle."""

    def __init__(self, node: OperatorPort, by: Member, listed: _Parts, note: Note | None) -> None:
        self._node, self._by, self._listed = node, by, listed
        self._anchors_from = note.anchors_from if note else ()
        self._parts = [e for e in listed.parts if place_covers(node.desk.scope.place, e.place)]
        self._marks = {each.log_key: each.next_seq for part in self._parts for each in part.marks}
        self._listings = [e.extracts for e in self._parts if copies.is_listed(e.extracts)]
        self._for_all = set() if self._is_by_need else {each.log_key for each in listed.for_all}
        self.is_whole = True
        """Whether all has come that the county has listed for this place."""
        own = node.inner.core.component(FilterClient).ledgers()
        self._ledgers = {*own, *(ledger for part in self._parts for ledger in part.ledgers)}

    @property
    def _is_by_need(self) -> bool:
        """Whether this village takes listings, and not the logs that are for all."""
        has_whole_logs = self._parts and not self._listings and self.is_countys
        return bool(self._listings) or (self._node.desk.syncs_by_need and not has_whole_logs)

    @property
    def is_countys(self) -> bool:
        """Whether a county's or a hospital's device has written it."""
        return not COUNTY_ROLES.isdisjoint(self._by.roles)

    @property
    def is_vouched(self) -> bool:
        """Whether its listings are a county's word here. Who holds all awaits the logs for that."""
        return self.is_countys and self._node.inner.core.by_need.is_wanted

    @property
    def author_logs(self) -> set[LogKey]:
        """The logs that concern this device's place."""
        return {*self._marks, *self._for_all}

    def has(self, frame: BundleFrame) -> bool:
        """Whether ``frame`` is to be imported."""
        if isinstance(frame, AuthorLogFrame):
            is_named = frame.log_key in self._marks or frame.log_key in self._for_all
            if self._listings:  # the bundle may have more of a log, for other villages
                is_named = frame.start < self._marks.get(frame.log_key, 0)
            return is_named or self._node.desk.scope.is_needed(frame.log_key)
        if isinstance(frame, LedgerFrame):
            ledger = ledger_id(codec.decode(frame.genesis, FoundingProof).genesis)
            return ledger in self._ledgers or ledger in self._listed.counties
        return not isinstance(frame, BlockFrame) or frame.ledger in self._ledgers

    async def finish(self) -> None:
        """The bundle is imported: take what stands beside it. Raises what a false proof raises."""
        await self._node.inner.ask(lambda request: events.RunDriveStep(request, self._take))
        for extracts in self._listings:
            self.is_whole &= await copies.take_listed(
                self._node, extracts, is_county=self.is_vouched
            )

    def _take(self, effects: StepEffects) -> None:
        core, is_county = self._node.inner.core, self.is_countys
        for each in self._listed.urgent:
            core.component(UrgentEntries).take(effects, each)
        proofs = core.component(AnchorProofClient)
        missing = list(proofs.lacking())
        for part in self._parts if core.scope.limited else ():  # else it holds the anchor logs
            for answer in (each for each in part.anchors if each.county in core.watches):
                begin = _ask_in(self._anchors_from, answer.county, answer.village)
                here = _ask_in(missing, answer.county, answer.village)
                if begin.after <= here.after and begin.epoch <= here.epoch:  # else some are missing
                    proofs.take(effects, answer, is_county=is_county)
            if is_county and not self._listings:
                core.component(ExtractClient).take_all(effects, part.place, part.extracts)
        if not self._listings:
            core.scope.settle(effects, self._by, self._marks)


async def own_part(node: OperatorPort, bundle: Path, note: Note | None) -> OwnPart | None:
    """What this device takes of ``bundle``, beside which ``note`` lies; ``None``: all of it.

    Raises ``ConfigError``, ``DecodeError`` or ``CredentialError`` if the list does not hold.
    """
    raw = await signed_file.read_file(bundle.with_suffix(SUFFIX)) if part_wanted(node) else None
    return None if raw is None else await own_part_in(node, raw, note)


def _is_colleague(node: OperatorPort, by: Member) -> bool:
    """A village that holds all has a part too: a parcel may bring it nothing else."""
    scope = node.desk.scope
    place = scope.own_place if scope.is_village and not scope.limited else scope.place
    return place_covers(place, by.place)


async def own_part_in(node: OperatorPort, raw: bytes, note: Note | None) -> OwnPart | None:
    """As ``own_part``, from the bytes of the list."""
    core, signed = node.inner.core, signed_file.opened(node, DOMAIN, raw)
    by, contents = signed.by, signed.contents
    if by is not None and _is_colleague(node, by):
        return None
    # Only a county's list is believed. A neighbour's last drive still brings what it wrote in time.
    is_county = by is not None and not COUNTY_ROLES.isdisjoint(by.roles)
    if by is None or core.trust.is_revoked(signed.signer) or (is_county and signed.is_revoked):
        raise CredentialError("this computer has been blocked from the network")
    listed = await in_thread(_decode, node, contents)
    # Villages share all if there is no county. That is known once a drive has been there and back.
    is_alone = not (listed.counties or core.scope.held)
    if is_alone and (note is None or node.key in note.readers):
        return None
    return OwnPart(node, by, listed, note)
