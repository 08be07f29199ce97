"""A program that commits again, on a real disk, what a node committed in the simulator.

``python replay_script.py DATABASE LOG``: the log is as ``testing/disk.py`` writes it. After each
commit it writes ``ack n`` to standard output, unbuffered.
"""

from __future__ import annotations

import asyncio
import os
import sys
from pathlib import Path

from p2pmed.storage.journal import JournalLimits
from p2pmed.storage.sqlite import open_disk
from p2pmed.testing.disk import decode_log

CHECKPOINT_PAGES = 100
SMALL = JournalLimits(rows=96, run_rows=16, small_file=0, slice_rows=48)


async def main(path: Path, log: Path) -> None:
    batches, _ = decode_log(log.read_bytes())
    async with open_disk(
        path, create=True, checkpoint_pages=CHECKPOINT_PAGES, limits=SMALL
    ) as disk:
        for batch in batches:
            for space, key, value in batch.ordered():
                disk.stage(space, key, value)
            await disk.commit()
            os.write(1, b"ack %d\n" % batch.number)


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1]), Path(sys.argv[2])))
