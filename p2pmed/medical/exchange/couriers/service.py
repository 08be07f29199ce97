"""``node.service("couriers")``: pack a parcel, take one in, and see what is on the road."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final

from msgspec.structs import replace

from p2pmed.aio.threads import in_thread
from p2pmed.app.drives.bundle_export import export_bundle, missing_files, space_for
from p2pmed.app.drives.bundle_import import import_bundle
from p2pmed.app.drives.carried_files import missing_by_record, shared_files
from p2pmed.app.drives.contents import NOTHING, Known, known_here
from p2pmed.app.drives.county_blocks import note_county_blocks
from p2pmed.app.drives.formatters import imported
from p2pmed.app.drives.notes import is_county
from p2pmed.app.drives.parcel import READERS_MAX, NotOurs, Packer, Parcel
from p2pmed.app.drives.signed_file import signed
from p2pmed.app.drives.space import SHARE_MAX, SPARE
from p2pmed.errors import INPUT_ERRORS, Conflict, CredentialError, Invalid, NotFound
from p2pmed.functions.argument_types import Facility
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF, FRONT_DESK_ROLES
from p2pmed.identity.credentials import place_covers
from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.registry import Member
from p2pmed.ledger.author_log import is_anchor_log, is_side_log
from p2pmed.ledger.transaction import LogKey
from p2pmed.medical.exchange.couriers import formatters
from p2pmed.medical.exchange.couriers.answers import (
    OnTheRoad,
    PackedParcel,
    Road,
    Roads,
    TakenParcel,
    TakenParcels,
)
from p2pmed.medical.exchange.couriers.labels import (
    FILES_MAX,
    LISTINGS,
    PARCELS_MAX,
    Label,
    Packed,
    Reach,
    Route,
    keep,
    note_confirmed,
    note_sent,
    read_ahead,
    route_to,
    routes,
)
from p2pmed.medical.exchange.couriers.own_parts import (
    ANNEX,
    Annex,
    OwnPartParcel,
    ask_about_listings,
    first_annex,
    own_part_for,
    part_beside_logs,
    read_annex,
    reader_at,
    take_own_part,
)
from p2pmed.medical.record.access.case_texts import facility_parties
from p2pmed.medical.record.erasure_rules import shreds
from p2pmed.medical.record.facilities import facility_of_key
from p2pmed.medical.record.referrals import REFERRAL_TABLE
from p2pmed.mesh.files import FILE_TABLE
from p2pmed.mesh.membership import MEMBER_TABLE, is_revoked, member
from p2pmed.mesh.seats import validator_keys
from p2pmed.replica.county_sync.anchors.anchor_tracker import COUNTY_ROLES
from p2pmed.replica.county_sync.scope import EVERYWHERE, is_for_all
from p2pmed.replica.transfer.bundle_frames import FileFrame
from p2pmed.sentences import say
from p2pmed.storage.named_files import local_path
from p2pmed.system.files import free_disk_bytes

if TYPE_CHECKING:
    from p2pmed.node.ports import FilesOperatorPort, OperatorPort


SUFFIX: Final = ".parcel"
IN_A_FOLDER_MAX: Final = 256
FOLDERS_MAX: Final = 1_024
"""Of a stick, so many folders are looked into, two levels deep."""
END_BYTES: Final = 4_096
"""Kept for what follows a parcel's last attachment."""
ANCHOR_S: Final = 10.0
"""How long a county waits for its own anchor before it packs without it."""


def _number(name: bytes) -> str:
    return name[:3].hex()


def takes_parcels(device: Member) -> bool:
    """Whether parcels are sealed for a device: a province's holds none of a county's records."""
    return not device.revoked and {*device.roles} != {"authority"}


class Couriers:
    """``node.service("couriers")``: records go between two places with whoever travels there."""

    def __init__(self, node: FilesOperatorPort) -> None:
        self._node = node

    # --- packing ------------------------------------------------------------------------------

    @act(
        FRONT_DESK_ROLES | ADMIN_ROLES,
        example="shan/county /media/stick",
        words=formatters.packed,
        does="Make the records file",
    )
    async def pack(
        self,
        to: Facility,
        file: Annotated[
            Path, Says(help="a folder, or a new file NAME.parcel", form="new", find=local_path)
        ],
    ) -> PackedParcel:
        """Put the records that a facility has not received into a file that only it can open.

        Attachments follow the entries as far as there is room, a referral's first.
        """
        return await self.pack_at_most(to, file)

    async def pack_at_most(self, to: str, file: Path, *, size: int | None = None) -> PackedParcel:
        """As ``pack``.

        Raises ``Invalid`` or ``NotFound`` beyond ``size`` bytes, and forgets the parcel.
        """
        await read_ahead(self._node.desk.disk, to)
        node, readers = self._node, self._readers(to)
        theirs = route_to(node.desk.disk, to).last
        await node.desk.give_way()  # a label may be megabytes
        if theirs is not None and not self._missing_logs(theirs):
            await self._anchored(theirs.ledger)
        await node.desk.give_way()
        path = await in_thread(_new_path, file, _number(name := node.desk.entropy.token(16)))
        free = await in_thread(free_disk_bytes, path.parent)
        size_max = min(size or SHARE_MAX, free - free // SPARE) - END_BYTES
        is_abroad = self._is_in_another_county(to)  # it would execute and anchor our blocks
        written = self._written_here()  # what is written from now on may miss the parcel
        part = None if is_abroad else await self._own_part(to, theirs, size_max)
        known, first_only, files = await self._left_behind(to, theirs, part, is_abroad=is_abroad)
        label = self._label(name, to, known, first_only, files)
        label = _with_listings(label) if part else label
        known = Known(known.author_logs, known.ledgers, known.files | files)
        own = tuple(each for each in label.logs if each.author == node.key)
        due = await self._due_files(to, known, part, is_abroad=is_abroad)
        annex = await self._annex(to, part, 0 if is_abroad else size_max)
        packer = await in_thread(Packer, node, readers, label)
        reported = await export_bundle(
            node,
            path,
            known=known,
            spans=part.spans if part else None,
            first_only=first_only,
            files=due.items(),
            size_max=size_max - space_for(len(annex)),
            seal=packer.seal,
            tail=partial(packer.annex, annex),
        )
        reported["entries"] += part.listed_count if part else 0
        if size is not None and reported["bytes"] > size:
            await in_thread(path.unlink)
            raise Invalid("the file is too large", hint="use `p2pmed courier pack`")
        route = replace(route_to(node.desk.disk, to), sent=label.logs if is_abroad else ())
        out = (*route.out, Packed(label.id, label.made_ms, reported["entries"], own))
        note_sent(node.desk.disk, to, label, written)
        await self._keep(to, replace(route, out=out[-PARCELS_MAX:], is_answered=True))
        return PackedParcel(
            file=str(path),
            number=_number(label.id),
            to=to,
            entries=reported["entries"],
            size=reported["bytes"],
            left_behind=len(due) - reported["attachments"],
        )

    def _written_here(self) -> dict[LogKey, int]:
        """The ends of this place's logs; a colleague's entry may wait for what it names."""
        node, desk = self._node, self._node.desk
        home, ends = desk.local_ledger, dict[LogKey, int]()
        for log in (each for each in desk.logs if not is_side_log(each.key)):
            if log.key.author == node.key:
                ends[log.key] = log.durable_next
            elif home and desk.describe(log.key.author).place == desk.scope.own_place:
                ends[log.key] = min(log.durable_next, home.chain.ordered_next(log.key))
        return ends

    async def _own_part(self, to: str, theirs: Label | None, size: int) -> OwnPartParcel | None:
        """What is packed for ``to``, if it syncs by need."""
        node = self._node
        known = NOTHING if theirs is None or self._has_newcomer(to, theirs) else theirs.known
        await ask_about_listings(node, to, route := route_to(node.desk.disk, to))
        reader = reader_at(node, to, route, known)
        return await own_part_for(node, reader, size, route.lacking) if reader else None

    async def _annex(self, to: str, part: OwnPartParcel | None, space: int) -> bytes:
        """``space`` is for listings beside whole logs; another county gets none, and no request."""
        node, route = self._node, route_to(self._node.desk.disk, to)
        annex = part.annex if part else await first_annex(node, to, route, space)
        missing = await missing_by_record(node) if space and node.desk.syncs_by_need else ()
        return signed(node, ANNEX, replace(annex, lacking=missing))

    async def _left_behind(
        self, to: str, theirs: Label | None, part: OwnPartParcel | None, *, is_abroad: bool
    ) -> tuple[Known, frozenset[LogKey], frozenset[bytes]]:
        """What ``to`` has; the logs that do not go to their ends; and the files that stay."""
        node, files = self._node, frozenset[bytes]()
        is_new = theirs is not None and self._has_newcomer(to, theirs)
        if part is not None:
            return theirs.known if theirs and not is_new else NOTHING, part.left_out, files
        if theirs is not None and theirs.hold:
            for _ in node.desk.shared_logs.look_at_all():
                await node.desk.give_way()
        known, first_only = self._wanted(theirs)
        if theirs is not None and is_new:
            known = _of_other_ledgers(known, theirs)
        await node.desk.give_way()
        if not is_abroad:
            return known, first_only, files
        logs, files = await staying(node, to, known.author_logs)
        known = Known(known.author_logs, dict(node.desk.chains.heads()), known.files)
        return known, first_only | logs, files

    async def _due_files(
        self, to: str, known: Known, part: OwnPartParcel | None, *, is_abroad: bool
    ) -> dict[bytes, int]:
        """By name, the sizes of the attachments for ``to``: those that are listed for it.

        Whole logs take their files along; but a county keeps other villages'.
        """
        node, held = self._node, self._node.desk.files.held
        first = part.files if part else await shared_files(node, to)
        due = {each: held[each] for each in first if each in held and each not in known.files}
        is_to_village = part is not None or (is_county(node) and not is_abroad)
        return due if is_to_village else due | dict(missing_files(node, known))

    def _readers(self, place: str) -> list[bytes]:
        """The keys of a place's devices; of many, those whose credentials last longest."""
        node = self._node
        known = [
            row
            for key, row in MEMBER_TABLE.scan(node.state())
            if row.place == place and not row.revoked and key != node.key
        ]
        there = [row for row in known if takes_parcels(row)]
        if known and not there:
            raise Invalid(
                say("{0} is a health authority, which does not receive patients' records", place),
                hint="choose the hospital instead",
            )
        keys = [row.box_key for row in sorted(there, key=lambda row: -row.not_after)]
        sender = route_to(node.desk.disk, place).sender
        if sender is not None and not is_revoked(node.state(), sender[0]):
            keys.insert(0, sender[1])  # after a restore, only its parcel may be known here
        return list(dict.fromkeys(keys or self._listed_keys(place)))[:READERS_MAX]

    def _listed_keys(self, place: str) -> list[bytes]:
        """Those of a referral's letter: a village that syncs by need knows few other devices."""
        if place not in self._node.desk.listed_places():
            raise NotFound(
                say("no computer of {0} is known here yet", place),
                hint="that facility must first exchange records with us once, over the "
                "network or by USB drive",
            )
        return facility_parties(self._node.desk, place)

    def _is_in_another_county(self, place: str) -> bool:
        """Whether a county's device stands over ``place``, and no seat of our own county does."""
        node, desk = self._node, self._node.desk
        here = desk.describe(node.key).place or ""
        epochs = filter(None, map(desk.chains.epoch, desk.counties))
        validators = (
            [desk.describe(validator).place for validator in validator_keys(each)]
            for each in epochs
        )
        counties = [[at for at in voters if at is not None] for voters in validators]
        ours = [
            at for voters in counties if any(place_covers(e, here) for e in voters) for at in voters
        ]
        if not ours or any(place_covers(each, place) for each in ours):
            return False
        offices = (row.place for _, row in MEMBER_TABLE.scan(node.state()) if "county" in row.roles)
        return any(place_covers(each, place) and not place_covers(each, here) for each in offices)

    async def _anchored(self, ledger: bytes) -> None:
        """At a county: give the anchor for what came a moment ago the time to be written."""
        node = self._node
        with suppress(TimeoutError):
            async with asyncio.timeout(ANCHOR_S):
                while self._is_due(ledger):
                    if not await node.news(node.heard):
                        return

    def _is_due(self, ledger: bytes) -> bool:
        desk = self._node.desk
        home, height = desk.local_ledger, desk.chains.height(ledger)
        if home is None or home.ledger not in desk.counties or ledger in desk.counties:
            return False
        is_behind = desk.chains.height(home.ledger) < home.chain.height
        return is_behind or desk.anchoring.machine.is_due(home.chain.state, ledger, height)

    def _wanted(self, theirs: Label | None) -> tuple[Known, frozenset[LogKey]]:
        """What to leave out, and the logs of which only the first entry goes along."""
        if theirs is None or not theirs.hold:
            return theirs.known if theirs else NOTHING, frozenset()
        desk, known = self._node.desk, theirs.known
        shared = desk.shared_logs
        state = self._node.state()
        named = shared.marks(
            shared.concerns(), theirs.hold, lambda at: known.author_logs.get(at, 0)
        )

        def is_wanted(log_key: LogKey) -> bool:
            by = member(state, log_key.author)
            if log_key in named or (by is not None and is_for_all(by.roles)):
                return True
            if (
                by is None
                or known.author_logs.get(log_key, 0) > 1
                or log_key.author == self._node.key
            ):
                return True
            return place_covers(theirs.hold, by.place) or not COUNTY_ROLES.isdisjoint(by.roles)

        others = {at: top for at, top in desk.chains.heads() if at not in desk.counties}
        return (
            Known(known.author_logs, {**others, **known.ledgers}, known.files),
            frozenset(log_key for log_key, _ in desk.logs.frontier() if not is_wanted(log_key)),
        )

    def _has_newcomer(self, place: str, theirs: Label) -> bool:
        """Whether the place has a device that its last parcel's sender had never heard of."""
        received = {self._node.key, *(each.author for each in theirs.logs)}
        return any(
            row.place == place and takes_parcels(row) and key not in received
            for key, row in MEMBER_TABLE.scan(self._node.state())
        )

    def _label(
        self,
        name: bytes,
        to: str,
        known: Known,
        first_only: frozenset[LogKey],
        unnamed: frozenset[bytes],
    ) -> Label:
        node, here = self._node, known_here(self._node)
        logs = tuple(Reach(*log_key, end) for log_key, end in here.author_logs.items())
        held, route = node.desk.files.held, route_to(node.desk.disk, to)
        files: Iterable[bytes] = (e for e, _ in node.desk.files.each_needed() if e not in unnamed)
        if node.ledger in node.desk.counties:
            files = (name for name in sorted(known.files) if name in held)
        return Label(
            id=name,
            made_ms=node.desk.clock.wall_ms(),
            hold=node.desk.scope.held,
            ledger=node.ledger or b"",
            logs=logs,
            ledgers=tuple(here.ledgers.items()),
            files=tuple(islice(files, FILES_MAX)),
            carried=tuple(at for at, each in enumerate(logs) if each.log_key not in first_only),
            took=route.took,
            no_room=len(self._missing(route.unfit)),
        )

    # --- taking in ----------------------------------------------------------------------------

    @act(
        FRONT_DESK_ROLES | ADMIN_ROLES,
        example="/media/stick",
        words=formatters.taken,
        good="whole",
        does="Take it in",
    )
    async def take(
        self,
        file: Annotated[
            Path,
            Says(
                help="a records file (.parcel), or a folder with such files",
                form="path",
                find=local_path,
            ),
        ],
    ) -> TakenParcels:
        """Import a records file that somebody carried here; importing it twice changes nothing."""
        if not await in_thread(file.is_dir):
            one = await self._take(file)
            return TakenParcels(parcels=(one,), left=(), whole=one.whole and not one.no_room)
        paths = await in_thread(_parcels_in, file)
        parcels, left, whole = [], [], True
        if len(paths) > IN_A_FOLDER_MAX:
            count, whole = len(paths) - IN_A_FOLDER_MAX, False
            left.append(
                say(
                    "older records files that were not imported: {0}; import each one separately",
                    count,
                )
            )
        for path in paths[-IN_A_FOLDER_MAX:]:
            try:
                parcels.append(await self._take(path))
            except (*INPUT_ERRORS, CredentialError) as error:
                left.append(say("{0}: {1}", path.name, error.sentence))
                whole &= isinstance(error, NotOurs)
        whole &= bool(parcels) and all(each.whole and not each.no_room for each in parcels)
        return TakenParcels(parcels=tuple(parcels), left=tuple(left), whole=whole)

    async def _take(self, path: Path) -> TakenParcel:
        node = self._node
        try:
            with path.open("rb") as file:
                label, device, sender = await (parcel := Parcel(node, file)).label(Label)
                tail = await in_thread(parcel.annex)
        except OSError as error:
            raise Invalid(say("{0} cannot be read: {1}", path, error.strerror)) from None
        unfit: list[bytes] = []
        annex = await read_annex(node, tail, device)
        label, reported = await self._import(path, label, annex, unfit)
        reported["complete"] &= (tail is None) == (annex is None)
        await note_county_blocks(node, _left_out(node, label, sender))
        label = await self._take_listed(path, label, annex, reported, unfit)
        await read_ahead(node.desk.disk, sender.place)
        absent = self._missing_logs(label)
        whole = reported["complete"] and not reported["refusals"] and not absent
        route = route_to(node.desk.disk, sender.place)
        arrived = [at for at, each in enumerate(route.out, 1) if each.id in label.took]
        is_new = label.id not in route.took and not self._is_late(label, device, route)
        if is_new:
            route = _updated_route(route, label, annex, node.desk.clock.wall_ms())
            route = replace(route, sender=(device, sender.box_key))
            route = replace(route, is_answered=whole and not self._is_answered_here())
        took = (*route.took, label.id) if whole and label.id not in route.took else route.took
        route = replace(route, out=route.out[max(arrived, default=0) :], took=took[-PARCELS_MAX:])
        if missing := self._missing((*unfit, *route.unfit)):
            route = replace(route, is_answered=route.is_answered and not (is_new and unfit))
        note_confirmed(node.desk.disk, sender.place, label.took)
        await self._keep(sender.place, replace(route, unfit=missing))
        return TakenParcel(
            number=_number(label.id),
            sender=sender.place,
            whole=whole,
            entries_new=reported["entries_new"],
            lacking=absent,
            details=tuple(imported(reported)[1:]),
            no_room=len(unfit),
            needs_answer=_needs_answer(label, annex, reported),
        )

    async def _import(
        self, path: Path, label: Label, annex: Annex | None, unfit: list[bytes]
    ) -> tuple[Label, dict[str, Any]]:
        """Take in the bundle. Where listings stand in for its logs, the label then names those."""
        node, only = self._node, None
        if part := await part_beside_logs(node, label, annex):
            label, only = _with_listings(replace(label, carried=())), part.has
        unseal = partial(Parcel, node)
        return label, await import_bundle(node, path, unseal=unseal, unfit=unfit, only=only)

    async def _take_listed(
        self,
        path: Path,
        label: Label,
        annex: Annex | None,
        result: dict[str, Any],
        unfit: list[bytes],
    ) -> Label:
        """Add to ``result`` what the annex brings; the label, without ``LISTINGS`` if all came."""
        if annex is None or LISTINGS not in label.logs or not result["complete"]:
            return label
        node, copies = self._node, self._node.desk.logs.copies.log_key
        before = copies.next_seq
        if await take_own_part(node, label, annex):
            label = replace(label, logs=label.logs[:-1], carried=label.carried[:-1])
        result["entries_new"] += copies.next_seq - before
        await node.catch_up()  # only the listed entries say which files are wanted
        unfit.clear()
        files = await import_bundle(
            node,
            path,
            unseal=partial(Parcel, node),
            unfit=unfit,
            only=lambda e: isinstance(e, FileFrame),
        )
        result["attachments_new"] += files["attachments_new"]
        return label

    def _is_late(self, label: Label, device: bytes, route: Route) -> bool:
        """Whether the same device packed the last parcel after this one, and had no less then."""
        last = route.last
        if last is None or route.sender is None or route.sender[0] != device:
            return False
        if not label.made_ms < last.made_ms < self._node.desk.clock.wall_ms() + DAY_MS:
            return False
        ends = last.known.author_logs
        return all(each.end <= ends.get(each.log_key, 0) for each in label.logs)

    def _missing(self, names: Iterable[bytes]) -> tuple[bytes, ...]:
        """Those of some attachments that are neither here nor deleted."""
        files = self._node.desk.files
        missing = (e for e in dict.fromkeys(names) if e in files.wanted and e not in files.held)
        return tuple(islice(missing, FILES_MAX))

    def _is_answered_here(self) -> bool:
        """Whether this is a county's or a hospital's device, of which villages await news."""
        me = member(self._node.state(), self._node.key)
        return me is not None and not COUNTY_ROLES.isdisjoint(me.roles)

    def _missing_logs(self, label: Label) -> int:
        """A log that forked goes no further, whatever is carried."""
        logs = self._node.desk.logs
        carried = (label.logs[at] for at in label.carried if at < len(label.logs))
        return sum(
            max(0, each.end - logs.next_seq(each.log_key))
            for each in carried
            if not ((log := logs.author_log(each.log_key)) and log.frozen)
        )

    async def _keep(self, place: str, route: Route) -> None:
        keep(self._node.desk.disk, place, route)
        await self._node.desk.flush()

    # --- the road -----------------------------------------------------------------------------

    @act(ALL_STAFF, words=formatters.roads)
    def road(self) -> Roads:
        """List the records files that are still on their way, from here and to here."""
        return Roads(tuple(self._roads()))

    def _roads(self) -> Iterator[Road]:
        for place, route in routes(self._node.desk.disk):
            yield Road(
                place=place,
                out=tuple(
                    OnTheRoad(number=_number(each.id), made_ms=each.made_ms, entries=each.entries)
                    for each in route.out
                    if not self._is_anchored(place, each)
                ),
                heard_ms=route.heard_ms or None,
                lacking=self._missing_logs(route.last) if route.last else 0,
                awaits_answer=not route.is_answered,
                no_room_here=len(self._missing(route.unfit)),
                no_room_there=route.last.no_room if route.last else 0,
                untold=self._undelivered_endings(place, route),
            )

    def _undelivered_endings(self, place: str, route: Route) -> int:
        """Across a border only a parcel ends what a referral opened: a province names nobody."""
        if not route.sent:
            return 0
        desk, sent = self._node.desk, {each.log_key: each.end for each in route.sent}
        patients = {
            entry.envelope.subject: None
            for log_key, end in desk.logs.frontier()
            if end > sent.get(log_key, 0) and desk.describe(log_key.author).place != place
            for entry in desk.logs.of_kinds(log_key, sent.get(log_key, 0), end, desk.types.ending)
            if entry.envelope.subject
        }
        state = desk.state()
        return sum(any(r.to == place for _, r in REFERRAL_TABLE.scan(state, e)) for e in patients)

    def _is_anchored(self, place: str, parcel: Packed) -> bool:
        """Whether a county that sits there has anchored what was written here, by whatever way."""
        node, desk = self._node, self._node.desk
        epochs = (desk.chains.epoch(each) for each in desk.counties if each != node.ledger)
        validators = (
            desk.describe(validator).place
            for each in epochs
            if each
            for validator in validator_keys(each)
        )
        last = (desk.logs.entry(each.log_key, each.end - 1) for each in parcel.own)
        return place in validators and all(each and node.is_anchored(each) for each in last)


def _with_listings(label: Label) -> Label:
    return replace(label, logs=(*label.logs, LISTINGS), carried=(*label.carried, len(label.logs)))


def _needs_answer(label: Label, annex: Annex | None, reported: Mapping[str, Any]) -> bool:
    """Whether all of the file could be read, and its listings were still not all taken."""
    return annex is not None and reported["complete"] and LISTINGS in label.logs


def _of_other_ledgers(known: Known, theirs: Label) -> Known:
    """For a place with a new device: only the ledgers that it does not hold are left out."""
    held = theirs.known.ledgers
    return Known(ledgers={at: top for at, top in known.ledgers.items() if at not in held})


def _updated_route(route: Route, label: Label, annex: Annex | None, now_ms: int) -> Route:
    route = replace(route, last=label, heard_ms=now_ms)
    return replace(route, note=annex.note, lacking=annex.lacking) if annex else route


def _left_out(node: OperatorPort, label: Label, sender: Member) -> dict[LogKey, int]:
    """The ends of the logs that a parcel leaves out, if a device of this place's county chose."""
    counties = node.desk.sync_times.counties()
    is_countys = not COUNTY_ROLES.isdisjoint(sender.roles) and label.ledger in counties
    if not is_countys or LISTINGS in label.logs:  # that parcel's annex has the time
        return {}
    carried = set(label.carried)
    return {each.log_key: each.end for at, each in enumerate(label.logs) if at not in carried}


def _new_path(named: Path, number: str) -> Path:
    """A name without the suffix means a folder, such as a stick that is not plugged in."""
    if named.is_dir():
        return named / (number + SUFFIX)
    if SUFFIX not in named.name.lower():
        raise NotFound(
            say("no folder {0}", named),
            hint="plug in the USB drive, or choose a file whose name ends in .parcel",
        )
    if named.exists():
        raise Conflict(
            say("{0} is there already", named), hint="enter only the folder, without a file name"
        )
    return named


def _files_in(top: Path) -> Iterator[Path]:
    """Phones save into folders, and add to a name or change its case."""
    for folder, below, names in islice(os.walk(top), FOLDERS_MAX):
        is_deep = len(Path(folder).relative_to(top).parts) >= 2
        below[:] = [] if is_deep else sorted(e for e in below if not e.startswith((".", "$")))
        named = (e for e in names if SUFFIX in e.lower() and not e.startswith("."))
        yield from filter(Path.is_file, (Path(folder, each) for each in named))


def _parcels_in(folder: Path) -> list[Path]:
    """The oldest first."""
    found = sorted(_files_in(folder), key=lambda path: path.stat().st_mtime)
    if not found:
        raise NotFound(say("there is no records file in {0}", folder))
    return found


# --- which logs and attachments a parcel takes into another county ----------------------------
# Rule: logs are gapless, so whole logs go or stay. Those go that the other place needs for the
# records opened to it: as in `core/shared_logs.py`, of all places that wrote about such a patient.


async def staying(
    node: FilesOperatorPort, to: str, there: Mapping[LogKey, int]
) -> tuple[frozenset[LogKey], frozenset[bytes]]:
    """The logs and attachments that do not go to ``to``, whose logs reach as far as ``there``."""
    members = dict(MEMBER_TABLE.scan(node.state()))
    homes = {key: row.place for key, row in members.items()}
    homes |= {public_key_id(row.box_key): row.place for row in members.values()}
    places, ending = await _concerned(node, to, there, homes)
    places |= {
        homes.get(node.key, ""),
        *(each for each in homes.values() if place_covers(to, each)),
    }

    def goes(log_key: LogKey) -> bool:
        by = members.get(log_key.author)
        if log_key.author == node.key or log_key in ending:
            return True
        return by is not None and (by.place in places or not EVERYWHERE.isdisjoint(by.roles))

    author_logs = (log_key for log_key, _ in node.desk.logs.frontier())
    state, files = node.state(), (name for name, _ in node.desk.files.each_needed())
    return (
        frozenset(
            log_key for log_key in author_logs if is_anchor_log(log_key) or not goes(log_key)
        ),
        frozenset(
            e for e in files if all(r.place not in places for _, r in FILE_TABLE.scan(state, e))
        ),
    )


async def _concerned(
    node: OperatorPort, to: str, there: Mapping[LogKey, int], homes: Mapping[bytes, str]
) -> tuple[set[str], set[LogKey]]:
    """Places that wrote what ``to`` may read, and logs with an end of access that it lacks."""
    types, now = node.desk.types, node.desk.clock.wall_ms()
    places: set[str] = set()
    ending: set[LogKey] = set()
    for first in range(256):
        await node.desk.give_way()
        state, holds = node.state(), dict[bytes, bool]()
        for each in types.openings(state, bytes([first]), now):
            place = each.to
            if isinstance(place, bytes):
                place = homes.get(place) or facility_of_key(state, place) or ""
            if place and place_covers(to, place):
                holds[each.patient] = each.holds or holds.get(each.patient, False)
        for patient, may_read in holds.items():
            await node.desk.find_parts(patient)
            erasures = shreds(node.state(), patient).values()
            is_open = may_read and all(each.records for each in erasures)
            for entry in node.desk.about(patient):
                if is_open and entry.author in homes:
                    places.add(homes[entry.author])
                if entry.kind in types.ending and entry.seq >= there.get(entry.log_key, 0):
                    ending.add(entry.log_key)
    return places, ending
