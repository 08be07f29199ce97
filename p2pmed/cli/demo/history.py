"""Writes the made-up year into a running clinic, while its pages are in use already.

A small file in the home says how far it has come, so that the next start goes on from there.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager
from datetime import date
from pathlib import Path
from typing import Any, Final, TypeAlias

import msgspec

from p2pmed.cli.demo.morning import OperationCaller
from p2pmed.cli.demo.offices import Offices, work_with
from p2pmed.cli.demo.village import Village, village_in
from p2pmed.cli.demo.year import Year
from p2pmed.errors import Locked, P2pmedError
from p2pmed.values import Value, replace

FILE: Final = "year.json"
LOCKED_S: Final = 2.0
"""Between attempts while somebody has locked the screen."""
Above: TypeAlias = Callable[[], AbstractAsyncContextManager[Offices]]
"""Opens a county's office and an insurer."""


class Progress(Value, kw_only=True):
    """What the file holds until the year is written."""

    country: str
    today: date
    patients: tuple[str, ...]
    done: int = 0
    visit: str = ""
    """The last visit that was recorded: its medicines follow it."""


async def register(request: OperationCaller, home: Path, village: Village, count: int) -> None:
    """Register the village's people, and note that their year is still to be written."""
    year = Year(village, count, today := date.today())
    patients = [(await request("patient.register", **each))["patient"] for each in year.people]
    _keep(home, Progress(country=village.country, today=today, patients=tuple(patients)))


def is_unwritten(home: Path) -> bool:
    """Whether some of the year is still to be written."""
    return (home / FILE).exists()


def _keep(home: Path, progress: Progress) -> None:
    (new := home / f"{FILE}.new").write_bytes(msgspec.json.encode(progress))
    new.replace(home / FILE)


async def write_year(
    request: OperationCaller,
    home: Path,
    skipped: Callable[[str, Exception], None],
    offices: Above | None = None,
    is_stopping: Callable[[], bool] = lambda: False,
) -> None:
    """Carry out the steps that are left, until it ``is_stopping``: that loses none.

    An interruption in the middle of a step repeats none, and may lose that one.
    An operation that is refused, as after a learner has erased its patient, is ``skipped``. The
    work with the ``offices`` is the last step.
    """

    async def clinic(operation: str, /, **values: Any) -> dict[str, Any]:
        while True:
            try:
                return await request(operation, **values)
            except P2pmedError as error:
                if not isinstance(error, Locked):
                    skipped(operation, error)
                    return {}
                if is_stopping():
                    raise
            await asyncio.sleep(LOCKED_S)

    progress = msgspec.json.decode((home / FILE).read_bytes(), type=Progress)
    village = village_in(progress.country)
    steps = Year(village, len(progress.patients), progress.today).steps()
    for done, step in enumerate(steps[progress.done :], progress.done + 1):
        if is_stopping():
            return
        # If a visit is cut short, its medicines must not name the previous patient's visit.
        visit = "" if step.operation == "visits.record" else progress.visit
        _keep(home, replace(progress, done=done, visit=visit))
        try:
            result = await clinic(
                step.operation, **step.values_for(progress.patients, progress.visit)
            )
        except P2pmedError:  # stopped while locked: the step is still to do
            _keep(home, replace(progress, done=done - 1))
            return
        if step.operation == "visits.record":
            _keep(home, progress := replace(progress, done=done, visit=result.get("encounter", "")))
    if is_stopping():
        return
    (home / FILE).unlink()
    if offices is None:
        return
    try:
        async with offices() as above:
            await work_with(clinic, above, village, progress.patients)
    except P2pmedError as error:
        skipped("prices, feedback and claims", error)
