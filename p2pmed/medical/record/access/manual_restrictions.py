"""The arguments by which a writer closes or opens a text: ``@act(within=by_hand)``."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Annotated

from p2pmed.functions.function import Says
from p2pmed.medical.fhir.secrecy import has_matched, with_restriction_choices
from p2pmed.request import running_call
from p2pmed.sentences import say


@contextmanager
def filing_as_chosen(
    *,
    close: Annotated[
        tuple[str, ...],
        Says(
            option="close",
            metavar="TEXT",
            help="make the new entries that contain this text confidential",
        ),
    ] = (),
    leave_open: Annotated[
        tuple[str, ...],
        Says(
            option="leave-open",
            metavar="TEXT",
            help="do not make this text confidential, though it mentions something sensitive",
        ),
    ] = (),
) -> Iterator[None]:
    """While the block runs, what is written is filed as the writer chose.

    The answer warns of a text to close that no entry has: a misspelt one would leave it open.
    """
    with with_restriction_choices(close=close, leave_open=leave_open):
        yield
        unmatched = [each for each in close if each.strip() and not has_matched(each)]
    if unmatched and (call := running_call()):
        call.notes["no_match"] = say(
            "no entry contains the text {0}, so nothing was made confidential: open the record "
            "and do it there",
            ", ".join(unmatched),
        )
