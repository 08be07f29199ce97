"""The arguments by which a writer closes or opens a text: ``@act(within=by_hand)``."""

from __future__ import annotations

from contextlib import AbstractContextManager
from typing import Annotated

from p2pmed.functions.function import Says
from p2pmed.medical.fhir.secrecy import choosing


def by_hand(
    *,
    close: Annotated[
        tuple[str, ...],
        Says(
            option="close",
            metavar="TEXT",
            help="restrict access to the new entries that contain this text",
        ),
    ] = (),
    leave_open: Annotated[
        tuple[str, ...],
        Says(
            option="leave-open",
            metavar="TEXT",
            help="leave this whole text unrestricted, though it names something sensitive",
        ),
    ] = (),
) -> AbstractContextManager[None]:
    """While the block runs, what is written is filed as the writer chose."""
    return choosing(close=close, leave_open=leave_open)
