"""Index keys on a node: begun for a place, wrapped to devices that may search there, rotated.

Rule of this file: a key counts only if a member of that place, or of one above it, published
it; one that somebody else wrapped to this device would have this device write tokens that he
can read. A device that was put out gets no key of the next epoch. Implements ``spec/search.md``,
clauses 13 to 17.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterable
from typing import TYPE_CHECKING

from p2pmed.errors import Conflict, DecodeError, Denied, Invalid, InvalidTransaction, P2pmedError
from p2pmed.functions.upkeep import PAUSE_S, JobWaker
from p2pmed.identity.credentials import common_place
from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.patient.search.index_table import IndexTable
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.parties import devices_at
from p2pmed.medical.record.blind_index import (
    SCOPES,
    IndexKey,
    IndexUse,
    index_ring,
    may_begin,
    scope_id,
    scope_row,
)
from p2pmed.medical.record.keys.keyring import KeyRing, WrappedKeys
from p2pmed.medical.record.keys.wraps import INDEX_PURPOSE
from p2pmed.medical.record.patients import WRAPS_MAX
from p2pmed.medical.record.vault.face import KeptBox
from p2pmed.mesh.colleagues import facility_places, is_at_facility
from p2pmed.mesh.membership import MEMBER_TABLE, as_enrolled, member
from p2pmed.mesh.pharmacies import is_pharmacy_beside_clinic, pharmacies_beside_clinic
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.access_context import RecordAccess


class IndexKeys:
    """The index keys that a node holds, and what it may do with them."""

    def __init__(self, node: RecordAccess, table: IndexTable) -> None:
        self._node = node
        self._table = table
        self._rings: dict[bytes, KeyRing | None] = {}
        self._seen = -1
        self._beginning = asyncio.Lock()
        self.upkeep = JobWaker(node, "facility.key", "facility.join", "index.key")

    def own_place(self) -> str:
        """The place in this device's credential; empty if there is none."""
        own = member(self._node.state(), self._node.key)
        return own.place if own else ""

    def ring(self, use: IndexUse, place: str) -> KeyRing | None:
        """The keys of a place that this device holds, or ``None``."""
        if self._seen != self._table.keys_seen:
            self._rings.clear()
            self._seen = self._table.keys_seen
        scope = scope_id(use, place)
        if scope not in self._rings:
            self._rings[scope] = self._open(scope, place)
        return self._rings[scope]

    def current(self, use: IndexUse, place: str) -> KeyRing | None:
        """As ``ring``, but only with keys of the newest epoch: without them, one was put out."""
        ring = self.ring(use, place)
        row = scope_row(self._node.state(), scope_id(use, place))
        return ring if ring is not None and row is not None and ring.epoch >= row.epoch else None

    def held(self, use: IndexUse) -> list[tuple[str, KeyRing]]:
        """Places whose keys this device holds, the nearest (longest) first."""
        places = [row.place for _, row in SCOPES.scan(self._node.state()) if row.use is use]
        found = [(place, ring) for place in places if (ring := self.ring(use, place)) is not None]
        return sorted(found, key=lambda pair: (-len(pair[0]), pair[0]))

    def for_place(self, use: IndexUse, place: str) -> tuple[str, KeyRing] | None:
        """The index that serves ``place``, of those whose newest keys this device holds.

        A search wants the nearest at or above it. Duplicates are registered in other villages,
        so linkage wants the widest.
        """
        serving = [
            (held, ring)
            for held, ring in self.held(use)
            if may_begin(held, place) and self.current(use, held) is not None
        ]
        here = self.own_place()
        if not serving and place != here and is_at_facility(self._node.state(), here, place):
            return self.for_place(use, here)  # a laptop brought her along
        if not serving:
            own = self.current(use, self._private_place())
            return None if own is None else (self._private_place(), own)
        return serving[-1] if use is IndexUse.LINKAGE else serving[0]

    async def begin(
        self, use: IndexUse, place: str | None = None, *, readers: Iterable[bytes] | None = None
    ) -> Receipt:
        """Begin the index of a place (by default this device's own), for ``readers``.

        ``readers`` are X25519 keys; by default those of the facility's own devices.
        Raises ``Denied`` if the place is not this device's, or below it;
        ``Conflict`` if another device has begun it.
        """
        await self._table.refresh()
        where = self._default_place(use) if place is None else place
        if not may_begin(self.own_place(), where):
            raise Denied(
                "a search index can be set up only by its own facility, or by the county above it"
            )
        if use is IndexUse.SEARCH and (ring := self.current(use, where)):
            # A search may have begun it before the program that does so itself.
            return await self._publish(
                use, where, ring, [self._node.keys.box_public, *(readers or ())]
            )
        if scope_row(self._node.state(), scope_id(use, where)) is not None:
            raise Conflict(
                "that facility already has a search index",
                hint="a computer that already uses the index can give this one access",
            )
        keys = self._first_readers(where) if readers is None else list(readers)
        ring = self._made(use, where, 0)
        return await self._publish(use, where, ring, [self._node.keys.box_public, *keys])

    def _default_place(self, use: IndexUse) -> str:
        is_private = use is IndexUse.SEARCH and self._is_outsider()
        return self._private_place() if is_private else self.own_place()

    async def own_index(self, use: IndexUse) -> str:
        """The name of this device's index: its place's if it has those keys, else its own."""
        await self._table.refresh()
        place = self.own_place()
        return place if self.current(use, place) else self._default_place(use)

    async def ensure(self) -> None:
        """Begin a search index if this device has none, and no colleague has begun theirs."""
        use, state = IndexUse.SEARCH, self._node.state()
        if self.for_place(use, self.own_place()) or member(state, self._node.key) is None:
            return
        async with self._beginning:  # searches are readings, and run at once
            if scope_row(self._node.state(), scope_id(use, self._default_place(use))) is None:
                await self.begin(use)
                await self._node.catch_up()

    async def are_awaited(self) -> bool:
        """Whether this place has a search index whose keys have not reached this device."""
        await self._table.refresh()
        use = IndexUse.SEARCH
        begun = scope_row(self._node.state(), scope_id(use, self._default_place(use)))
        return begun is not None and not self.for_place(use, self.own_place())

    async def follow_facility(self) -> None:
        """Give the search keys to new holders of the facility's key, and take them from a
        pharmacy that has lost it. A device that was expelled from the search stays so.
        """
        # The table reads all logs, which a county without a search may have moved to its store.
        if not self._is_begun_here():
            return
        await self._table.refresh()
        use, place, state = IndexUse.SEARCH, self.own_place(), self._node.state()
        if not (holders := self._holders()):
            return
        for each in facility_places(state, place):
            await self._share(each, holders)
        for row in pharmacies_beside_clinic(state, place).values():
            if (
                row.box_key not in holders
                and public_key_id(row.box_key) in await self.unnamed_readers()
            ):
                await self.expel(use, place, row.box_key)
                await self._node.catch_up()
        await self._expel_leavers(place)

    async def _expel_leavers(self, place: str) -> None:
        use, clinic = IndexUse.SEARCH, clinic_of(self._node.desk)
        if clinic.rivals:  # each would answer the other's new keys with its own
            return
        for row in clinic.left.values():
            if self.current(use, place) and public_key_id(row.box_key) in self._grantees(
                use, place
            ):
                await self.expel(use, place, row.box_key)
                await self._node.catch_up()

    def _is_begun_here(self) -> bool:
        state = self._node.state()
        places = facility_places(state, self.own_place())
        return any(scope_row(state, scope_id(IndexUse.SEARCH, each)) for each in places)

    async def _share(self, place: str, holders: Iterable[bytes]) -> None:
        use = IndexUse.SEARCH
        if (ring := self.current(use, place)) is None:
            return
        bodies, present = self._bodies(scope_id(use, place)), set(self._grantees(use, place))
        expelled = {each.grantee for _, body in bodies for each in body.wraps} - present
        # Two laptops may have begun the index apart, so each hands on the keys that it published.
        own = (b for entry, b in bodies if (entry.author, b.epoch) == (self._node.key, ring.epoch))
        served = {each.grantee for body in own for each in body.wraps} or present
        if new := [key for key in holders if public_key_id(key) not in served | expelled]:
            await self._publish(use, place, ring, [self._node.keys.box_public, *new])

    async def unnamed_readers(self) -> set[bytes]:
        """The key ids of those who search this place's index without a ``find admit`` for them."""
        await self._table.refresh()
        use, place = IndexUse.SEARCH, self.own_place()
        if self.current(use, place) is None:
            return set()
        found = set(self._grantees(use, place))
        for entry, body in self._bodies(scope_id(use, place)):
            # Only an admission wraps to a single device that is not its author.
            author = member(self._node.state(), entry.author)
            if author and len(body.wraps) == 1:
                found -= {body.wraps[0].grantee} - {public_key_id(author.box_key)}
        return found

    async def keep(self) -> None:
        """Background task: share the search keys whenever the facility's key changes."""
        async for _ in self.upkeep.turns(PAUSE_S):
            try:
                await self.follow_facility()
            except P2pmedError:  # locked, or a full disk: the next news is another chance
                self.upkeep.stir()

    async def admit(self, use: IndexUse, place: str, reader: bytes) -> Receipt:
        """Let the holder of the X25519 key ``reader`` search.

        Raises ``Denied``, and ``Invalid`` if a device would never use the key: what it
        encodes for the index of a place beside its own, that place could read.
        """
        await self._table.refresh()
        if use is IndexUse.LINKAGE:
            self._refuse_neighbour(place, reader)
        ring = self.current(use, place)
        if ring is None:
            raise Denied("this computer has no access to that search index")
        return await self._publish(use, place, ring, [reader])

    async def expel(self, use: IndexUse, place: str, reader: bytes) -> Receipt:
        """Begin a new epoch, with keys for all readers but the holder of ``reader``.

        Tokens written from now on he cannot make; older ones he can, in a copy that he kept.
        Raises ``Denied``.
        """
        await self._table.refresh()
        ring = self.current(use, place)
        if ring is None:
            raise Denied("this computer has no access to that search index")
        known = {
            public_key_id(row.box_key): row.box_key
            for _, row in MEMBER_TABLE.scan(self._node.state())
        }
        survivors = [known[name] for name in self._grantees(use, place) if name in known]
        fresh = self._made(use, place, ring.epoch + 1)
        kept = [key for key in survivors if key != reader]
        return await self._publish(use, place, fresh, [self._node.keys.box_public, *kept])

    def forget(self) -> None:
        """Drop every key: the session is over."""
        self._rings.clear()

    # --- parts ------------------------------------------------------------------------------

    def _refuse_neighbour(self, place: str, reader: bytes) -> None:
        rows = (row for _, row in MEMBER_TABLE.scan(self._node.state()) if row.box_key == reader)
        theirs = next((row.place for row in rows), place)
        if not may_begin(place, theirs):
            both = common_place(place, theirs)
            above = f"at {both}, such as the county hospital's," if both else "above both places"
            raise Invalid(
                say(
                    "this index is for duplicates within {0}, and that device is of {1}",
                    place,
                    theirs or "no place",
                ),
                hint=say(
                    "a device {0} begins one for both: `p2pmed find begin --linkage` there, "
                    "then `find admit` for each village",
                    above,
                ),
            )

    def _made(self, use: IndexUse, place: str, epoch: int) -> KeyRing:
        vault = self._node.sessions._vault
        return index_ring(use, place, self._node.desk.entropy, epoch=epoch, keeper=vault)

    def _first_readers(self, place: str) -> list[bytes]:
        """The encryption keys of the facility at ``place``: they get an index that is begun."""
        if place != self.own_place():
            return [row.box_key for row in devices_at(self._node.desk, place).values()]
        state, found = self._node.state(), self._holders()
        for device, row in MEMBER_TABLE.scan(state):
            is_carer = row.place == place and not row.revoked and CARE_ROLES.intersection(row.roles)
            if is_carer and self._is_colleague(device):
                found.append(row.box_key)
        return found

    def _is_colleague(self, device: bytes) -> bool:
        """Whether a device of this place is of this facility, and no pharmacy beside it."""
        desk = self._node.desk
        if not self.own_place():  # a network without places has one index
            return not desk.is_invited(device)
        is_apart = is_pharmacy_beside_clinic(desk.state(), member(desk.state(), device))
        return not is_apart and clinic_of(desk).includes(device)

    def _holders(self) -> list[bytes]:
        """The encryption keys of the devices with which this one shares the facility's key."""
        clinic = clinic_of(self._node.desk)
        return [row.box_key for row in clinic.devices.values()] if clinic.has_key else []

    def _private_place(self) -> str:
        """The name of an index for this device alone; it lies below the device's place."""
        return f"{self.own_place()}/{self._node.key.hex()[:8]}".removeprefix("/")

    def _is_outsider(self) -> bool:
        """Whether the index of this device's place is not, or would not be, its facility's."""
        node = self._node
        if is_pharmacy_beside_clinic(node.state(), member(node.state(), node.key)):
            return True
        if clinic_of(node.desk).is_apart:
            return True
        if node.desk.is_invited(node.key):
            there = (
                key for key, row in MEMBER_TABLE.scan(node.state()) if row.place == self.own_place()
            )
            if not all(map(node.desk.is_invited, there)):
                return True
        scope = scope_id(IndexUse.SEARCH, self.own_place())
        return any(self._table.key_entries(scope)) and not self._bodies(scope)

    def _is_claimed(self, author: bytes, body: IndexKey) -> bool:
        """Whether an invited stranger made these keys of an index that serves this place."""
        desk = self._node.desk
        if not may_begin(body.place, self.own_place()) or clinic_of(desk).had(author):
            return False
        who = member(desk.state(), author)
        is_recovered = (
            who is not None and public_key_id(who.box_key) in self._node.sessions._boxes()
        )
        return desk.is_invited(author) and not is_recovered

    async def _publish(
        self, use: IndexUse, place: str, ring: KeyRing, keys: Iterable[bytes]
    ) -> Receipt:
        distinct = list(dict.fromkeys(keys))
        wraps = [
            ring.wrap(key, network=self._node.network, purpose=INDEX_PURPOSE) for key in distinct
        ]
        receipts = [
            await self._node.submit(
                IndexKey(
                    use=use,
                    place=place,
                    epoch=ring.epoch,
                    wraps=tuple(wraps[at : at + WRAPS_MAX]),
                )
            )
            for at in range(0, len(wraps), WRAPS_MAX)
        ]
        await self._table.refresh()
        return receipts[-1]

    def _bodies(self, scope: bytes) -> list[tuple[Entry, IndexKey]]:
        """Key transactions of those who may publish them."""
        state, found = self._node.state(), []
        for entry_id in self._table.key_entries(scope):
            entry = self._node.find(entry_id)
            body = self._node.body(entry) if entry else None
            author = member(state, entry.author) if entry else None
            if entry is None or author is None or not isinstance(body, IndexKey):
                continue
            places = (
                *facility_places(state, author.place),
                as_enrolled(state, entry.author, author).place,
            )
            if any(may_begin(at, body.place) for at in places) and not self._is_claimed(
                entry.author, body
            ):
                found.append((entry, body))
        return found

    def _grantees(self, use: IndexUse, place: str) -> list[bytes]:
        """Who has keys of the newest epoch, by name of their key."""
        bodies = [body for _, body in self._bodies(scope_id(use, place))]
        newest = max((body.epoch for body in bodies), default=0)
        names = [wrap.grantee for body in bodies if body.epoch == newest for wrap in body.wraps]
        return sorted(dict.fromkeys(names))

    def _open(self, scope: bytes, place: str) -> KeyRing | None:
        boxes = self._node.sessions._boxes()
        whole: KeyRing | None = None
        for _, body in self._bodies(scope):
            for wrap in body.wraps:
                if wrap.grantee in boxes and body.place == place:
                    ring = self._unwrap(boxes[wrap.grantee], wrap, scope)
                    if ring is not None:
                        whole = ring if whole is None else whole.joined(ring)
        return whole

    def _unwrap(self, box: KeptBox, wrap: WrappedKeys, scope: bytes) -> KeyRing | None:
        with contextlib.suppress(Denied, DecodeError, InvalidTransaction):
            return self._node.opener.open_ring(box, wrap.wrapped, scope, INDEX_PURPOSE)
        return None
