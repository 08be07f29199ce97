"""Which copies are this node's to make, and which it can do without.

Rule: a copy is for devices that hear what becomes of the file. A node may leave the logs of some
authors out (``replica/county_sync/scope.py``) and says so to its peers; their files it neither
takes nor counts for, and what it holds of them goes once others hold enough. Until it has said so,
it counts as following everything; then a copy is waited for that never comes, for a moment.

``placement.py`` ranks the nodes, ``shares.py`` says who has room for whom.
"""

from __future__ import annotations

import heapq
from collections.abc import Callable, Collection, Iterable, Iterator
from typing import Final

from p2pmed.engine import Instant
from p2pmed.mesh.files import may_be_encrypted
from p2pmed.replica.attachments.events import Wanted
from p2pmed.replica.attachments.name_tables import ByName, names_in
from p2pmed.replica.attachments.neighbours import Neighbours
from p2pmed.replica.attachments.placement import AttachmentPolicy, rank, takers
from p2pmed.replica.attachments.routes import Need, Routes, Sites
from p2pmed.replica.attachments.shares import Shares, Wish
from p2pmed.wire.chunks import stored_bytes
from p2pmed.wire.fragments import is_fragment
from p2pmed.world import Disk

HOUR_MS: Final = 3_600_000
NO_WISH: Final = Wish(0, 0)


class Copies:
    """``held`` are the whole files here; ``wanted`` what was wanted when the node was stopped."""

    def __init__(
        self,
        *,
        me: bytes,
        held: ByName[int],
        wanted: Iterable[tuple[bytes, Wish]],
        disk: Disk,
        scratch: Disk,
        wall_ms: Callable[[], int],
        policy: AttachmentPolicy,
        is_far: Callable[[bytes], bool],
        sites: Sites,
        reported_of: Callable[[bytes], Collection[bytes] | None],
        gets_plain_of: Callable[[bytes, bytes], bool],
        is_behind_line: Callable[[bytes], bool],
    ) -> None:
        self._me, self._held, self._scratch = me, held, scratch
        self.wanted = ByName(scratch, b"w", Wish.packed, Wish.unpacked)
        self.shares = Shares(self.wanted)
        for file, wish in wanted:
            self.wanted[file] = wish
            self.shares.want(file)
        patience_ms = policy.patience_h * HOUR_MS
        self.neighbours = Neighbours(
            disk, wall_ms, patience_ms, self.shares, scratch=scratch, wanted=self.wanted
        )
        self.routes = Routes(me, self.neighbours, self.wanted, is_far, sites)
        self._by_author: dict[bytes, ByName[None]] = {}
        """The files here that are wanted."""
        self._plain: dict[bytes, ByName[None]] = {}
        """Those of them that are no patient's."""
        self.gets_plain_of = gets_plain_of
        """Whether a node hears of an author's plain files, though not of all."""
        self.leaves_out: frozenset[bytes] = frozenset()
        """Authors whose logs this node does not follow."""
        self.reported_of = reported_of
        """The only authors that a peer is told of, or ``None``."""
        self.is_behind_line = is_behind_line
        """Whether this node's other peers may have no way to a peer."""
        self._moved = False
        for file in held:
            self.came(me, file)

    def came(self, node: bytes, file: bytes, count: int = 1) -> None:
        """``node`` holds ``file``; with -1, no more."""
        self.shares.came(node, file, count)
        if node != self._me or not (author := self.author_of(file)):
            return
        tables = [(self._by_author, b"a"), *[(self._plain, b"p")] * self._is_plain(file)]
        for by_author, prefix in tables:
            if author not in by_author:
                by_author[author] = names_in(self._scratch, prefix + author)
            if count > 0:
                by_author[author][file] = None
            else:
                by_author[author].pop(file, None)

    def _is_plain(self, file: bytes) -> bool:
        return not may_be_encrypted(self.wanted.get(file, NO_WISH).size)

    # --- what is wanted -----------------------------------------------------------------------

    def want(self, event: Wanted) -> None:
        """Somebody wants a file; of two words the one that asks for more copies counts."""
        file, before = event.file, self.wanted.get(event.file)
        wish = Wish(event.size, event.copies, event.author)
        if before is not None:
            author = before.author or event.author
            wish = Wish(before.size, max(event.copies, before.copies), author)
            self.unwant(file)
        self.wanted[file] = wish
        self.shares.want(file)
        for node in self._having(file):
            self.came(node, file)

    def unwant(self, file: bytes) -> None:
        """Nobody does any more."""
        if file in self.wanted:
            for node in self._having(file):
                self.came(node, file, -1)
            self.shares.want(file, -1)
            del self.wanted[file]

    def _having(self, file: bytes) -> list[bytes]:
        return [*self.neighbours.having(file), *([self._me] if file in self._held else ())]

    def leave_out(self, node: bytes, authors: frozenset[bytes]) -> None:
        """``node``, a peer or this one, does not follow the logs of ``authors``."""
        self._moved = True
        if node == self._me:
            self.leaves_out = authors
        else:
            self.neighbours[node].leaves_out = authors

    def moved(self) -> bool:
        """Whether a scope changed since this was asked: then all files are to be looked at.

        Asked once a minute, since a peer may change its mind as often as it likes.
        """
        moved, self._moved = self._moved, False
        return moved

    # --- what follows -------------------------------------------------------------------------

    def may_take(self, file: bytes, space: int) -> bool:
        """Whether a copy could be made here, with ``space`` bytes left."""
        return self.has_space(file, space) and any(self.routes.choices(file, Need.COPY))

    def has_space(self, file: bytes, space: int) -> bool:
        """Whether a wanted file is missing here, and fits its author's share of ``space``."""
        wish = self.wanted.get(file, NO_WISH)
        return bool(wish.size) and file not in self._held and self._takes(self._me, wish, space)

    def is_only_here(self, file: bytes, now: Instant) -> bool:
        """Whether this node has the one known copy of a file that should have more."""
        if file not in self._held or self.neighbours.holders(file, now):
            return False
        wish = self.wanted.get(file, NO_WISH)
        return wish.copies > 1 or is_fragment(wish.size)

    def _with_space(self, wish: Wish, holders: Collection[bytes]) -> list[bytes]:
        others = (peer for peer in self.neighbours.linked() if peer not in holders)
        return [peer for peer in others if self._takes(peer, wish, self.neighbours[peer].room)]

    def lacks(self, file: bytes, now: Instant) -> bool:
        """Whether a copy is missing and this is the node that should make it."""
        wish, neighbours = self.wanted[file], self.neighbours
        known = neighbours.holders(file, now)
        holders = [peer for peer in known if self._follows(peer, wish)]
        # However many copies a village has, they are all in one house.
        if wish.copies > 1 and self.routes.leads_to_county(holders):
            return True
        return self._is_next(file, known, holders)

    def _is_next(self, file: bytes, known: list[bytes], holders: list[bytes]) -> bool:
        wish, neighbours = self.wanted[file], self.neighbours
        # The maker of fragments has them all: each is for the device that ranks first.
        maker = wish.author if is_fragment(wish.size) else None
        free = self._with_space(wish, known)
        if maker is None:
            free = self._able(free, holders)
        pressed = frozenset(p for p in holders if neighbours[p].pressed or p == maker)
        return self._me in takers(
            file, copies=wish.copies, holders=holders, pressed=pressed, free=[self._me, *free]
        )

    def _able(self, free: list[bytes], holders: list[bytes]) -> list[bytes]:
        """Those that surely reach a holder: if this node left a copy to others, none may come."""
        if holders and all(map(self.is_behind_line, holders)):
            return []
        # A village dials the county, and may have no way to its hospital.
        return [peer for peer in free if not self.is_behind_line(peer)]

    def nodes_for(self, size: int) -> list[bytes]:
        """This node, and those connected that would take a file of ``size`` bytes from it."""
        wish, neighbours = Wish(size, 1, self._me), self.neighbours
        linked = neighbours.linked()
        return [self._me, *(p for p in linked if self._takes(p, wish, neighbours[p].room))]

    def spared(self, file: bytes, space: int, *, pressed: bool) -> tuple[int, list[bytes]]:
        """How many others must keep ``file`` so that it can go from here, and whom to ask; or 0.

        Below the wanted number goes only what another member has over its share.
        """
        wish = self.wanted.get(file, NO_WISH)
        sources = self.neighbours.sources(file)
        others = [peer for peer in sources if self._follows(peer, wish)]
        if not wish.copies or not others:
            return 0, []
        if len(others) < wish.copies:
            over = wish.author != self._me and self.shares.is_over(self._me, wish.author, space)
            return (1 if pressed and over else 0), others
        surplus = rank(file, [self._me, *others])[wish.copies :]
        first = self._me in surplus or not any(self.neighbours[peer].pressed for peer in surplus)
        goes = (pressed and first) or not self._follows(self._me, wish)
        return (wish.copies if goes else 0), others

    def _follows(self, node: bytes, wish: Wish) -> bool:
        """Whether ``node`` hears what becomes of a file."""
        author = wish.author
        if not may_be_encrypted(wish.size) and self.gets_plain_of(node, author):
            return True
        if node == self._me:
            return author not in self.leaves_out
        only = self.reported_of(node)
        return author not in self.neighbours[node].leaves_out and (only is None or author in only)

    def for_peer(self, peer: bytes, files: Iterable[bytes]) -> Iterable[bytes]:
        """Those of ``files`` that ``peer`` is told of."""
        only = self.reported_of(peer)

        def is_told(file: bytes) -> bool:
            if only is None or (author := self.author_of(file)) in only:
                return True
            return bool(author) and self._is_plain(file) and self.gets_plain_of(peer, author)

        return filter(is_told, files)

    def shown_to(self, peer: bytes) -> list[ByName[None]] | list[ByName[int]]:
        """The files here that ``peer`` is told of, in tables that share none."""
        if (only := self.reported_of(peer)) is None:
            return [self._held]
        others = (e for e in self._plain if e not in only and self.gets_plain_of(peer, e))
        return [*self.held_of(only), *(self._plain[each] for each in others)]

    def held_of(self, devices: Iterable[bytes]) -> list[ByName[None]]:
        """The files here that these devices added, in a table for each."""
        return [self._by_author[each] for each in devices if each in self._by_author]

    def listed_to(self, peer: bytes, after: bytes) -> Iterator[bytes]:
        """The names of those that come after ``after``, ascending."""
        return iter(heapq.merge(*(each.after(after) for each in self.shown_to(peer))))

    def author_of(self, file: bytes) -> bytes:
        """The device that added a file; empty if that is not known."""
        return self.wanted.get(file, NO_WISH).author

    def _takes(self, node: bytes, wish: Wish, space: int) -> bool:
        """Whether a copy of such a file is for ``node``, which has ``space`` bytes left."""
        if self.routes.is_far(node) and self.routes.sites.is_foreign(node, wish):
            return False
        size = stored_bytes(wish.size)
        return self._follows(node, wish) and self.shares.takes(node, wish.author, size, space)
