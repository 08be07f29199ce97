"""Adds an attachment to the home named first, and is killed ``before`` or ``after`` its entries.

Run by ``test_attachment_kill.py``; further words are the numbers of ``spread``.
"""

from __future__ import annotations

import asyncio
import os
import sys
from collections.abc import AsyncIterator, Sequence
from typing import Any

from p2pmed.ledger.drafts import Draft
from p2pmed.node.home.config import Config
from p2pmed.node.node import open_node
from p2pmed.testing.homes import PASSPHRASE


async def picture() -> AsyncIterator[bytes]:
    yield bytes(100_000)


async def main(home: str, moment: str, *spread: str) -> None:
    config = Config(host="127.0.0.1", port=0, discovery=False)
    async with open_node(home, passphrase=PASSPHRASE, config=config) as node:
        submit = node.submit_drafts

        async def killed(drafts: Sequence[Draft]) -> Any:
            if moment == "after":
                await submit(drafts)
            os.kill(os.getpid(), 9)  # SIGKILL; Windows ends it with this status

        node.submit_drafts = killed  # type: ignore[method-assign,assignment]
        needed, count = map(int, spread or (0, 0))
        await node.attachments.add(picture(), spread=(needed, count) if spread else None)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
