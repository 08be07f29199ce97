"""How far a long work is: in a sentence for people, and told while it goes on."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Annotated, Any, TypeAlias

from p2pmed.functions.function import Says
from p2pmed.gossip.progress import CatchingUp

Report: TypeAlias = Annotated[Callable[..., None], Says(hidden=True)]
"""Takes what is done, of how many, and further figures by name."""


def silent(*reported: Any, **more: Any) -> None:
    """A ``Report`` that tells nobody."""


def report_figures(report: Report, result: Mapping[str, Any]) -> None:
    """Report figures that have names: ``done``, perhaps ``of``, and others."""
    figures = dict(result)
    report(figures.pop("done"), figures.pop("of", 0), **figures)


def progress_text(progress: CatchingUp) -> str:
    """As in *312 of 5,000 transactions, about 4 minutes*."""
    said = f"{progress.done:,} of {progress.total:,} transactions"
    if progress.left_ms == 0:
        return f"{said}, done"
    return f"{said}, {duration_text(progress.left_ms)}" if progress.left_ms else said


def duration_text(ms: int) -> str:
    """Rounded as people do who wait."""
    seconds = ms / 1_000
    if seconds < 50:
        return "less than a minute"
    for size, name in ((60, "minute"), (3_600, "hour"), (86_400, "day")):
        count = round(seconds / size)
        if count < {"minute": 55, "hour": 36}.get(name, 1 << 60):
            return f"about {max(1, count)} {name}{'s' if count > 1 else ''}"
    raise AssertionError("days have no end")
