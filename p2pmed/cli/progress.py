"""Progress of a long operation on standard error: a bar on a terminal, else a line now and then.

``show`` prints the answer on standard output, so that a pipe gets the answer alone.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, Final

from p2pmed.cli.columns import Lines

LINE_S: Final = 5.0
"""Between two lines where there is no terminal."""
DRAWN_S: Final = 0.1
"""Between two pictures of the bar."""
BAR: Final = 30
"""Its characters."""
MB: Final = 1_000_000

Report = Callable[[dict[str, Any]], None]


@contextmanager
def progress_bar(*, quiet: bool) -> Iterator[Report]:
    """What takes progress: ``done``, ``of``, ``what`` and any other figures."""
    if quiet:
        yield lambda progress: None
    elif sys.stderr.isatty():
        with _bar() as report:
            yield report
    else:
        yield _Lines()


@contextmanager
def _bar() -> Iterator[Report]:
    lines, last = Lines(sys.stderr), 0.0

    def report(progress: dict[str, Any]) -> None:
        nonlocal last
        now = time.monotonic()
        if now - last < DRAWN_S and not _is_step(progress):
            return
        last = now
        done, of = progress.get("done", 0), progress.get("of")
        full = round(BAR * min(done / of, 1)) if of else 0
        result = _in_megabytes(progress)
        amount = f"{result.get('done', 0)}/{result.get('of')}"
        bar = f"[{'=' * full}{' ' * (BAR - full)}]  {amount}" if of else str(done)
        lines.show([f"{result.get('what', '')}  {bar}  {_figures(progress)}".strip()])

    try:
        yield report
    finally:
        lines.show([])


class _Lines:
    def __init__(self) -> None:
        self._last = time.monotonic()

    def __call__(self, progress: dict[str, Any]) -> None:
        now = time.monotonic()
        # A step that has ended says nothing of what the command still waits for.
        has_ended = 0 < (progress.get("of") or 0) <= progress.get("done", 0)
        if has_ended or (now - self._last < LINE_S and not _is_step(progress)):
            return
        self._last, progress = now, _in_megabytes(progress)
        of = f" of {progress['of']}" if progress.get("of") else ""
        result = f"{progress.get('done', '')}{of} {progress.get('what', '')}  {_figures(progress)}"
        print(result.strip(), file=sys.stderr, flush=True)


def _is_step(progress: dict[str, Any]) -> bool:
    """Whether a progress report only names a step; that comes once, so it is never skipped."""
    return progress.keys() == {"what"}


def _in_megabytes(progress: dict[str, Any]) -> dict[str, Any]:
    """The same progress in MB, if it counts a megabyte of bytes or more."""
    what, of = progress.get("what", ""), progress.get("of") or 0
    if of < MB or not what.startswith("bytes"):
        return progress
    amounts = {name: f"{progress.get(name, 0) / MB:.1f}" for name in ("done", "of")}
    return progress | amounts | {"what": what.replace("bytes", "MB", 1)}


def _figures(progress: dict[str, Any]) -> str:
    rest = {name: value for name, value in progress.items() if name not in ("done", "of", "what")}
    return "  ".join(f"{value} {_UNITS.get(name, name)}" for name, value in rest.items())


_UNITS: Final = {
    "bytes_per_resource": "bytes each",
    "resources_per_s": "resources/s",
    "seconds": "s",
}
