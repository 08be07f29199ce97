"""Find the attached files whose entries came back after a loss, though the files did not."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import CorruptRow, OutOfReach
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.author_log import AuthorLog
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh.files import AttachmentAdd
from p2pmed.replica.county_sync.device_news import DeviceGap, DeviceNews
from p2pmed.replica.maintenance.findings import NodeFinding
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort

WARNED_MS: Final = 14 * DAY_MS
"""After that, only each file's entry says that it is missing."""
SEARCHED_MAX: Final = 10_000
"""Entries at the end of a log among which the files' records are looked for."""


def lost_file_findings(node: NodePort) -> Iterator[NodeFinding]:
    """Warn for two weeks after this place's restore or replacement, while files are missing."""
    desk = node.desk
    if not desk.files.wanted:
        return
    gaps = node.inner.core.component(DeviceNews).gaps([desk.scope.own_place], ended=True)
    if files := {record.id for each in gaps for record in desk.asking.lost_files.records(each)}:
        says = say("attached files that have not come back: {0}", len(files))
        do = say("see whose they are, and attach them again: `p2pmed gaps show`")
        yield NodeFinding("backup", "files_lost", "warn", says, do)


def _lost_in(node: NodePort, gap: DeviceGap) -> set[bytes]:
    engine, is_own = node.desk.files, gap.period.place == node.desk.scope.own_place
    if not is_own or node.desk.now_ms() - gap.period.until > WARNED_MS:
        return set()
    # An update's files have one copy, and no backup has them.
    own = (e for e, wish in engine.wanted.pairs() if wish.author == gap.device and wish.copies > 1)
    return {each for each in own if each not in engine.held and not engine.neighbours.having(each)}


class LostFiles:
    """The records of lost files. None is opened: a file's record follows it in the same log."""

    def __init__(self, node: NodePort) -> None:
        self._node = node
        self._searched: dict[LogKey, tuple[int, dict[bytes, bytes]]] = {}
        """By log: its length then, and each file's record. Every page asks for the findings."""

    def records(self, gap: DeviceGap) -> list[Entry]:
        """List the records of a gap's lost files, except those that were withdrawn."""
        desk, files, found = self._node.desk, _lost_in(self._node, gap), list[bytes]()
        with suppress(OutOfReach, CorruptRow):
            for log in desk.logs.of_author(gap.device) if files else ():
                if log.key != desk.own_log:
                    found += (record for e, record in self._records_in(log).items() if e in files)
            return [e for e in map(desk.find, dict.fromkeys(found)) if e and self._stands(e)]
        return []

    def _stands(self, record: Entry) -> bool:
        desk = self._node.desk
        undoing = (e for e in desk.about(record.envelope.subject) if e.kind == "record.retract")
        return all(getattr(desk.body(each), "record", b"") != record.id for each in undoing)

    def _records_in(self, log: AuthorLog) -> dict[bytes, bytes]:
        desk, end = self._node.desk, log.next_seq
        if log.key not in self._searched or self._searched[log.key][0] != end:
            found, waiting = dict[bytes, bytes](), list[bytes]()
            kinds = "attachment.add", "record.add"
            for entry in desk.logs.of_kinds(log.key, max(0, end - SEARCHED_MAX), end, kinds):
                if isinstance(body := desk.body(entry), AttachmentAdd):
                    waiting.append(body.file)
                elif waiting:
                    found |= dict.fromkeys(waiting, entry.id)
                    waiting.clear()
            self._searched[log.key] = end, found
        return self._searched[log.key][1]
