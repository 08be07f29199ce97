"""The village after its story: the nodes run on, and the screen says whose pages are where."""

from __future__ import annotations

import asyncio
from contextlib import nullcontext
from functools import partial
from typing import Final

from p2pmed.cli.demo.history import register, write_year
from p2pmed.cli.demo.offices import Offices
from p2pmed.cli.demo.story import Story
from p2pmed.cli.demo.village import Village
from p2pmed.cli.demo.year import ROLES

OTHER_PAGES: Final = (
    ("pharmacist", "pharmacy", "medicines"),
    ("insurer", "insurer", "county"),
    ("county officer", "county", "county"),
)


def _offices(story: Story, village: Village) -> nullcontext[Offices]:
    place = village.called("shan/mu/clinic-a")
    return nullcontext(Offices(place, story["county"].ask, story["insurer"].ask))


async def stay(story: Story, village: Village, *, until_interrupted: bool) -> None:
    """Run the nodes again, and give the nurse's clinic a made-up year behind its pages."""
    actors, clinic, notify = story.actors.values(), story["clinic-a"], partial(print, flush=True)
    try:
        await clinic.start()  # alone, so that the first page waits for no other node
        if until_interrupted:
            story.screen.invite({"nurse": f"http://127.0.0.1:{clinic.web}/today"}, story.passphrase)
        await asyncio.gather(*(actor.start() for actor in actors if actor is not clinic))
        pages = {
            role: f"http://127.0.0.1:{story[name].web}/{page}"
            for role, name, page in OTHER_PAGES
            if name in story.actors
        }
        if until_interrupted:
            story.screen.invite_others(pages)
        notify("A made-up year is being written at clinic-a.")
        await register(clinic.ask, clinic.home, village, len(ROLES))
        offices = partial(_offices, story, village) if "county" in story.actors else None
        await write_year(
            clinic.ask, clinic.home, lambda what, _: notify(f"Left out: {what}"), offices
        )
        notify("The year is complete.")
        if until_interrupted:
            await asyncio.Event().wait()
    except asyncio.CancelledError:
        pass  # the way in which it ends
    finally:
        await asyncio.gather(*(actor.stop() for actor in actors))
