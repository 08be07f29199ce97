"""Make a failed request say what it has saved, so that no error means "nothing" wrongly.

Each submission is noted in the ``SavedEntries`` of its operation and of its page. An error that
leaves an operation after a submission is reworded, and lists the entries. Prefer one submission;
an operation that needs several calls ``note_saved_so_far`` between them, so that the error names
both sides.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING

from p2pmed.errors import P2pmedError
from p2pmed.request import changed_request, current_request
from p2pmed.sentences import join_sentences, say

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt


class SavedEntries:
    """The transactions that one operation or page has stored so far."""

    def __init__(self, outer: SavedEntries | None) -> None:
        self.outer = outer
        self.receipts: list[Receipt] = []
        self.step: tuple[str, str] | None = None
        """In words: what is saved, and what is still to do."""
        self.has_failed = False
        """Whether an operation that writes has raised within it."""
        self.is_over = False

    @property
    def ids(self) -> tuple[bytes, ...]:
        """The ids of the entries that count. One that the rules refuse has changed nothing."""
        return tuple(each.id for each in self.receipts if not each.verdict.is_refused)

    @property
    def parts(self) -> str:
        """What is saved, in words: as its writer has named it, or else by the entries' types."""
        if self.step:
            return self.step[0]
        titles = (each.title for each in self.receipts if not each.verdict.is_refused)
        return join_sentences(", ", dict.fromkeys(titles))

    def open_blocks(self) -> Iterator[SavedEntries]:
        """This one and those around it; a task may have outlived some."""
        block: SavedEntries | None = self
        while block is not None:
            if not block.is_over:
                yield block
            block = block.outer


@contextmanager
def saving() -> Iterator[SavedEntries]:
    """Collect the entries that a ``with`` block stores, with the tasks that it starts."""
    with changed_request(saved=(saved := SavedEntries(current_request().saved))):
        try:
            yield saved
        finally:
            saved.is_over = True


@contextmanager
def naming_what_is_saved() -> Iterator[None]:
    """Reword an error that leaves a ``with`` block after the block has stored something."""
    with saving() as saved:
        try:
            yield
        except P2pmedError as error:
            for each in saved.open_blocks():
                each.has_failed = True
            if saved.ids and not error.written:
                raise _reworded(error, saved) from error
            raise


def note_saved(receipts: Sequence[Receipt]) -> None:
    """Note a submission that the running request has stored."""
    saved = current_request().saved
    for each in saved.open_blocks() if saved else ():
        each.receipts += receipts


def note_saved_so_far(saved: str, to_do: str) -> None:
    """Say what the running operation has saved by now, and what is left if the rest fails."""
    if block := current_request().saved:
        block.step = saved, to_do


def recovered() -> None:
    """Say that the request goes another way after an operation that failed and saved nothing."""
    saved = current_request().saved
    for block in saved.open_blocks() if saved else ():
        block.has_failed = False


def undone() -> None:
    """Say that the running operation has reversed all that it saved, such as a reservation."""
    if saved := current_request().saved:
        own = {each.id for each in saved.receipts}
        for block in saved.open_blocks():
            block.receipts = [each for each in block.receipts if each.id not in own]


def _reworded(error: P2pmedError, saved: SavedEntries) -> P2pmedError:
    to_do = (
        saved.step[1] if saved.step else say("check what was saved, and enter only what is missing")
    )
    message = say(
        "only part of this was saved ({0}); the rest failed: {1}", saved.parts, error.sentence
    )
    hint = say("still to do: {0}", to_do)
    hint = say("{0}; {1}", hint, error.hint) if error.hint else hint
    return error.after_saving(saved.ids, message, hint)
