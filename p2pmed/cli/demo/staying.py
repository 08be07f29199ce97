"""The village after its story: the nodes run on, and the screen says whose pages are where."""

from __future__ import annotations

import asyncio
from typing import Final

from p2pmed.cli.demo.story import Story

PAGES: Final = (
    ("nurse", "clinic-a", "today"),
    ("pharmacist", "pharmacy", "medicines"),
    ("insurer", "insurer", "county"),
    ("county officer", "county", "county"),
)


async def stay(story: Story) -> None:
    """Run until somebody presses Ctrl-C."""
    actors = story.actors.values()
    try:
        await asyncio.gather(*(actor.start() for actor in actors))
        pages = {
            role: f"http://127.0.0.1:{story[name].web}/{page}"
            for role, name, page in PAGES
            if name in story.actors
        }
        story.screen.invite(pages, story.passphrase)
        await asyncio.Event().wait()
    except asyncio.CancelledError:
        pass  # the way in which it ends
    finally:
        await asyncio.gather(*(actor.stop() for actor in actors))
