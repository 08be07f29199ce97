"""What the demonstration shows: a live table where there is a terminal, plain lines where not."""

from __future__ import annotations

import sys
import time
from collections.abc import Mapping, Sequence
from typing import Any, Final

from p2pmed.cli.columns import Lines, columns
from p2pmed.cli.demo.stage import Actor
from p2pmed.kinds.reasons import meaning_of

TITLES: Final = ("", "peers", "transactions", "not final", "height", "contradictions", "")
FIGURES: Final = ("peers", "entries", "pending", "height", "discrepancies")


class Screen:
    """Tells the story as it happens; silent with ``quiet``."""

    def __init__(self, *, quiet: bool) -> None:
        self._quiet = quiet
        self._began = time.monotonic()
        self._lines = Lines(sys.stdout)

    @property
    def is_watched(self) -> bool:
        """Whether somebody sits at a terminal."""
        return not self._quiet and sys.stdout.isatty()

    @property
    def seconds(self) -> float:
        """Since the beginning."""
        return time.monotonic() - self._began

    def say(self, text: str) -> None:
        """One line of the story."""
        if not self._quiet:
            self._lines.say(f"{self.seconds:5.1f} s  {text}")

    def begin(self, step: str) -> None:
        """The name of the next part of the story."""
        self.say(f"\x1b[1m{step}\x1b[0m" if self.is_watched else step)

    def close(self) -> None:
        """Take the live table away."""
        if self.is_watched:
            self._lines.show(())

    def show(self, actors: Sequence[Actor]) -> None:
        """Bring the live table up to date, on a terminal."""
        if self.is_watched:
            rows = [
                (actor.name, *(str(actor.status.get(name, "-")) for name in FIGURES), actor.note)
                for actor in actors
            ]
            self._lines.show(columns([TITLES, *rows], right=range(1, 6)))

    def finish(self, report: Mapping[str, Any], steps: Sequence[tuple[str, float]]) -> None:
        """The table a nurse would understand."""
        if self._quiet:
            return
        ways = [
            ("written at a clinic", str(report["records_submitted"])),
            ("on the county's disk", str(report["records_stored"])),
            ("final in the village's ledger", str(report["records_final"])),
            ("anchored in the county's ledger", str(report["records_anchored"])),
            ("lost", _nothing(report["lost"])),
            ("nodes that disagree", _nothing(report["diverged"])),
        ]
        _print("what became of the records", columns(ways, right=(1,)))
        for found in report["contradictions"]:
            print(
                f"  contradiction: {_meaning(found['reason'])}: {found['first'][:12]} and "
                f"{found['second'][:12]} cannot both be right; people decide"
            )
        times = [(name, f"{seconds:.1f} s") for name, seconds in steps]
        _print("how long it took", columns(times, right=(1,)))
        if report["failure"]:
            _print("the demonstration failed", [report["failure"]])
        _print("to look further", [report["look_further"]])

    def invite(self, pages: Mapping[str, str], passphrase: str) -> None:
        """Say who opens which page, and how."""
        rows = [("as", "open in a browser"), *pages.items()]
        _print("the village stays open", columns(rows))
        print(f"sign in as keeper: {passphrase}\nCtrl-C ends it", flush=True)

    def invite_others(self, pages: Mapping[str, str]) -> None:
        """Say who opens the pages of the nodes that started later."""
        _print("also open now, with the same passphrase", columns([*pages.items()]))


def _print(title: str, lines: Sequence[str]) -> None:
    print(f"\n{title}", *(f"  {line}" for line in lines), sep="\n", flush=True)


def _meaning(reason: str) -> str:
    """A rejection in words."""
    return meaning_of(reason).rstrip(".").lower() or reason


def _nothing(count: int) -> str:
    return "nothing" if count == 0 else str(count)
