"""Decide who can open each frame of a bundle: the readers that a line would bring it to."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from itertools import pairwise
from typing import TYPE_CHECKING, Final

from p2pmed.replica.transfer.bundle_encryption import ADDRESSEE_BYTES, Audience

if TYPE_CHECKING:
    from p2pmed.app.drives.holdings import Holdings

NO_END: Final = 2**53
KEY_BYTES_A_PARTY: Final = 80
"""What the keys of a party's audiences add to a bundle, about."""


class _Share:
    """The series and attachments that one reader gets."""

    def __init__(
        self, series: Iterable[bytes], up_to: Mapping[bytes, int], files: Iterable[bytes]
    ) -> None:
        self.ends = {each: up_to.get(each, NO_END) for each in series}
        self.files = frozenset(files)


class DriveAudiences:
    """The addressees of one bundle. Its methods give a frame's audience, or ``None`` for clear."""

    def __init__(self, reading_all: Iterable[bytes] = ()) -> None:
        self.reading_all = dict.fromkeys(reading_all)
        """The devices that can open every frame."""
        self.public: set[bytes] = set()
        """The ledgers whose foundings stay clear: they are a county's credentials."""
        self.is_snapshot_clear = False
        """Whether an older program needs the state, and so all that goes with it."""
        self._parties: list[tuple[Collection[bytes], _Share]] = []
        self._outdated: list[tuple[Holdings, _Share]] = []

    def add_party(
        self,
        devices: Collection[bytes],
        series: Iterable[bytes],
        up_to: Mapping[bytes, int],
        files: Iterable[bytes],
    ) -> None:
        """Let some devices open these series, some only ``up_to`` a position, and these files."""
        self._parties.append((devices, _Share(series, up_to, files)))

    def add_outdated(
        self,
        held: Holdings,
        series: Iterable[bytes],
        up_to: Mapping[bytes, int],
        files: Iterable[bytes],
    ) -> None:
        """Leave clear what a reader with an older program lacks of them."""
        self._outdated.append((held, _Share(series, up_to, files)))

    @property
    def parties(self) -> list[Collection[bytes]]:
        """The devices of each party, after those that read all."""
        return [self.reading_all, *(devices for devices, _ in self._parties)]

    @property
    def size(self) -> int:
        """The bytes that the keys take in the bundle, about."""
        return sum(len(each) * ADDRESSEE_BYTES + KEY_BYTES_A_PARTY for each in self.parties)

    def ranges(self, series: bytes, start: int, end: int) -> list[tuple[int, int]]:
        """Divide the positions from ``start`` to ``end`` wherever their audience changes."""
        shares = (share for _, share in (*self._parties, *self._outdated))
        cuts = {share.ends.get(series, 0) for share in shares}
        cuts |= {held.get(series, 0) - 1 for held, _ in self._outdated}
        return list(pairwise((start, *sorted(e for e in cuts if start < e < end), end)))

    def of_position(self, series: bytes, position: int) -> Audience | None:
        """Of an entry or a block. A reader gets the last one that it holds too, to see a fork."""
        for held, share in self._outdated:
            if held.get(series, 0) - 1 <= position < share.ends.get(series, 0):
                return None
        shares = enumerate((share for _, share in self._parties), 1)
        return self._of(party for party, share in shares if position < share.ends.get(series, 0))

    def of_series(self, series: bytes) -> Audience | None:
        """Of what goes with any part of a series: a founding, a tombstone, a fork's evidence."""
        if series in self.public or any(series in share.ends for _, share in self._outdated):
            return None
        shares = enumerate((share for _, share in self._parties), 1)
        return self._of(party for party, share in shares if series in share.ends)

    def of_file(self, file: bytes) -> Audience | None:
        """Of an attachment."""
        if any(file in share.files for _, share in self._outdated):
            return None
        shares = enumerate((share for _, share in self._parties), 1)
        return self._of(party for party, share in shares if file in share.files)

    def of_state(self) -> Audience | None:
        """Of a ledger's state, which only those get who read all."""
        return self._of(())

    def _of(self, parties: Iterable[int]) -> Audience | None:
        return None if self.is_snapshot_clear else frozenset(parties)
