"""Text at a terminal: columns as wide as their longest cell, and lines that are written over."""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from typing import TextIO


def columns(rows: Sequence[Sequence[str]], right: Sequence[int] = ()) -> list[str]:
    """A line for each row; the columns that ``right`` names are figures."""
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return [
        "  ".join(
            cell.rjust(width) if place in right else cell.ljust(width)
            for place, (cell, width) in enumerate(zip(row, widths, strict=True))
        ).rstrip()
        for row in rows
    ]


class Lines:
    """The last lines of a terminal, which change; other text is written above them."""

    def __init__(self, out: TextIO) -> None:
        self._out = out
        self._shown: list[str] = []

    def show(self, lines: Sequence[str]) -> None:
        """These in place of the former ones."""
        space = shutil.get_terminal_size().columns - 1  # a line that wraps would count twice
        self._clear()
        self._shown = [line[:space] for line in lines]
        self._draw()

    def say(self, line: str) -> None:
        """A line that stays."""
        self._clear()
        self._out.write(f"{line}\n")
        self._draw()

    def _clear(self) -> None:
        if self._shown:
            self._out.write(f"\x1b[{len(self._shown)}F\x1b[J")

    def _draw(self) -> None:
        self._out.writelines(f"{line}\n" for line in self._shown)
        self._out.flush()
