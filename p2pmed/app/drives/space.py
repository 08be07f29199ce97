"""Divide a drive's room between the devices of a round.

Rule: room goes to those who have something to send. A village shares it only with villages that
are still to come and had to leave something out. Files are counted in the drive's whole blocks.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Final

from p2pmed.app.drives import parts
from p2pmed.app.drives.questions import ANSWERS, QUESTIONS
from p2pmed.errors import DiskFull
from p2pmed.storage.files import raising_disk_errors
from p2pmed.system.files import block_size, free_disk_bytes, temporary_name
from p2pmed.values import Value

FREE_SPACE_MIN: Final = 8 * 1024
SHARE_MAX: Final = 3 * 1024**3
"""Below the 4 GiB that a file may have on FAT."""
TIGHT: Final = 1024**2
"""With less free room, a device deletes what it has taken in."""
SPARE: Final = 8
"""One part in so many stays free for a device that nobody expects."""


class DriveAllowance(Value):
    """What one device may write, beside its note."""

    share: int
    most: int
    """The limit where the share would bring nobody forward."""
    block: int

    def taken_by(self, sizes: Iterable[int]) -> int:
        """The room that files of these sizes take."""
        return _in_blocks(sizes, self.block)

    def smaller(self) -> DriveAllowance:
        """For another attempt, after the drive has filled up."""
        most = self.most // 2 if self.most > FREE_SPACE_MIN // 4 else 0
        return DriveAllowance(min(self.share, most), most, self.block)


def files_of(bundle: Path) -> list[Path]:
    """A bundle and the files that are replaced with it, apart from the note."""
    return [bundle, bundle.with_suffix(parts.SUFFIX), bundle.with_suffix(QUESTIONS)]


def make_space(
    own: Path, spent: Sequence[Path], to_come: Mapping[Path, bool] | None, *, is_short: bool
) -> DriveAllowance:
    """Delete the ``spent`` bundles and own old files if room is short, and take a share; blocking.

    ``to_come`` has the bundles that will be written before a county empties the drive, and whether
    each had too little room last time. If they are not known, the share is a half.
    ``is_short`` says that some writer had too little room.
    Raises ``DiskFull``, before it deletes a file of its own.
    """
    drive = own.parent
    with raising_disk_errors(own):
        block = block_size(drive)
        temporary_name(own).unlink(missing_ok=True)
        if is_short or free_disk_bytes(drive) < max(
            TIGHT, sum(each.stat().st_size for each in spent)
        ):
            for file in (file for each in spent for file in files_of(each)):
                file.unlink(missing_ok=True)
        old = [each for each in (*files_of(own), own.with_suffix(ANSWERS)) if each.is_file()]
        free = free_disk_bytes(drive)
        usable = free + _in_blocks((each.stat().st_size for each in old), block)
        if free + (own.stat().st_size if own in old else 0) < FREE_SPACE_MIN:
            raise DiskFull(
                "the drive is full", hint="free some space on the drive, or use another one"
            )
        if free < TIGHT or usable - free > free // SPARE:
            for file in old:
                file.unlink()
        share = usable // 2 if to_come is None else _share(usable, to_come, block)
    share, most = (min(each, SHARE_MAX) // block * block for each in (share, usable // 2))
    return DriveAllowance(share, max(share, most), block)


def _share(usable: int, to_come: Mapping[Path, bool], block: int) -> int:
    """Each village with little news is left a block for each file; the others divide the rest."""
    answers = (each.with_suffix(ANSWERS) for each in to_come)
    freed = _in_blocks((each.stat().st_size for each in answers if each.is_file()), block)
    least = sum(block * len(files_of(each)) for each, is_busy in to_come.items() if not is_busy)
    rest = usable - max(FREE_SPACE_MIN, usable // SPARE)
    equal = (rest + freed - least) // (1 + sum(to_come.values()))
    return max(0, min(rest, _in_blocks([equal], block)))


def _in_blocks(sizes: Iterable[int], block: int) -> int:
    return sum(-(-size // block) * block for size in sizes)
