"""Keep the names, roles and removals of staff alike on a clinic's laptops, by encrypted notes."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import DecodeError, StorageError
from p2pmed.functions.local import LocalTable
from p2pmed.functions.staff_list import Account, Decision, Report, StaffList
from p2pmed.functions.typed_lookups import own_place
from p2pmed.ledger.transaction import LogKey
from p2pmed.medical.oversight.facility.staff_applicants import ApplicantAccounts
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.colleague_notes import new_notes, note_drafts
from p2pmed.medical.record.facility_notes import FACILITY_NOTE_TYPE
from p2pmed.mesh.colleagues import JOINED_FACILITY_TABLE, has_admission
from p2pmed.mesh.departures import is_beyond_point, points
from p2pmed.mesh.successors import acts_as_device, with_predecessors
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.context import Records

TOPIC: Final = "staff"
NOTE_BYTES_MAX: Final = 24 * 1024
PADDED_TO: Final = 1024
READ: Final = LocalTable(b"clinic staff read.", erased="never")
SENT: Final = LocalTable(b"clinic staff sent.", erased="never")
"""One row: a digest of the list that was sent last, and of its readers."""
OLDER: Final = LocalTable(b"clinic staff older.", erased="never")
"""By a laptop: the accounts in its notes of 0.8.0, until all notes that have come are read."""
MEMBERSHIP: Final = LocalTable(b"clinic staff member.", erased="never")
"""One row: ``_APART``, or ``_INSIDE`` and the id of this laptop's last join."""
_APART: Final = b"apart"
_INSIDE: Final = b"inside"


class _Listed(Wire, tag=3):
    account: Account


class _Note(Wire):
    version: int
    """2. It also keeps 0.8.0 from reading this as an ``_OlderNote``."""
    parts: tuple[Decision | Report | _Listed, ...]


class _OlderNote(Wire):
    """A note as 0.8.0 stored it."""

    accounts: tuple[Account, ...]


class ClinicStaff:
    """Applies colleagues' decisions about staff on this laptop, and sends its own."""

    def __init__(self, node: Records) -> None:
        self._node, self._desk, self._accounts = (
            node,
            node.desk,
            node.sessions._device_staff.accounts,
        )
        self.applicants = ApplicantAccounts(node)
        node.sessions._before_work.append(self.read)
        self._accounts.colleagues = self._colleagues
        self._accounts.applicants = self.applicants.waiting

    async def exchange(self) -> None:
        """Read the colleagues' notes on staff, and send this laptop's news. Raises ``Locked``."""
        try:
            await self.read()
        finally:  # also if a removal has just locked this laptop: the clinic must learn of it
            await self.send()

    async def read(self) -> None:
        """Apply the notes that have come. Raises ``Locked``."""
        if self._node.sessions._home is None:
            return
        # A full disk or a damaged file of roles must not keep the staff out, or keys unshared.
        with suppress(StorageError):
            await self._node.catch_up()
            self.notice_joining()
            self._accounts.update()
            if self._is_shared():
                await self._read_notes()
            self.applicants.read()

    def notice_joining(self) -> None:
        """Begin the list again if this laptop has come into a clinic since the last call."""
        desk, before = self._desk, MEMBERSHIP.get(self._desk.disk)
        join = self._last_join(desk.key)[1]
        now = _APART if clinic_of(desk).is_apart else _INSIDE + join
        if now == before or self._node.sessions._home is None:
            return
        has_others = join or self._colleagues() or with_predecessors(desk.state(), desk.key)[1:]
        with suppress(StorageError):
            if before is not None and now != _APART and has_others:
                self._accounts.begin_again(desk.entropy.token(16), left_ms=self._left_ms())
            MEMBERSHIP.put(desk.disk, b"", now)

    def _left_ms(self) -> int | None:
        """If this laptop was put out: when it wrote the last entry that its clinic then held."""
        desk, found = self._desk, list[int]()
        for _, ends in points(desk.state(), desk.key):
            logs = ((LogKey(desk.key, name), end) for name, end in ends.items() if end)
            held = (
                e
                for log, end in logs
                if log == desk.own_log
                for e in desk.logs.entries(log, end - 1, end)
            )
            found.append(max((each.envelope.wall for each in held), default=0))
        return max(found, default=None)

    async def _read_notes(self) -> None:
        has_news = False
        for batch in new_notes(self._node, TOPIC, READ):
            if notes := [(entry, text) for entry, text in batch if self._counts(entry)]:
                # A later note may take back what this one says, and an ended account stays so.
                with self._accounts.changing(applies=False) as staff:
                    self._take(staff, notes)
                has_news = True
            await self._desk.give_way()
        if self._take_older() or has_news:
            self._accounts.update()

    def _take_older(self) -> bool:
        """Take in each list of 0.8.0 last and as a whole, or its history would be decided again."""
        disk = self._desk.disk
        rows = list(OLDER.rows(disk))
        for device, raw in rows:
            with self._accounts.changing(applies=False) as staff:
                staff.merge_older(codec.decode(raw, _OlderNote).accounts, device)
            OLDER.put(disk, device, None)
        return bool(rows)

    def _keep_older(self, device: bytes, accounts: Iterable[Account]) -> None:
        """In 0.8.0, a laptop that got the key without an admission decided only for itself."""
        desk, state = self._desk, self._desk.state()
        is_admitted = all(has_admission(state, each) for each in (desk.key, device))
        if is_admitted or acts_as_device(state, desk.key, device):
            raw = OLDER.get(desk.disk, device)
            theirs = StaffList(codec.decode(raw, _OlderNote).accounts if raw else ())
            theirs.merge(accounts)
            OLDER.put(desk.disk, device, codec.encode(_OlderNote((*theirs.accounts.values(),))))

    def _counts(self, entry: Entry) -> bool:
        """What a laptop decided before it joined was not the clinic's."""
        is_known = entry.log_key == self._desk.own_log
        return not is_known and entry.envelope.hlc > self._last_join(entry.author)[0]

    def _last_join(self, device: bytes) -> tuple[int, bytes]:
        rows = JOINED_FACILITY_TABLE.scan(self._desk.state(), device)
        return max(((row.hlc, row.id) for _, row in rows), default=(0, b""))

    def _take(self, staff: StaffList, notes: Sequence[tuple[Entry, bytes]]) -> None:
        for entry, text in notes:
            with suppress(DecodeError):  # a damaged note takes nothing from the others
                take = self._take_silent if self._is_silent(entry) else self._take_parts
                take(staff, entry, codec.decode(text, _Note))
            with suppress(DecodeError):
                if not self._is_silent(entry):
                    self._keep_older(entry.author, codec.decode(text, _OlderNote).accounts)

    def _is_silent(self, entry: Entry) -> bool:
        """Whether a note is beyond its author's point; without one, whether that has left."""
        state = self._desk.state()
        if any(points(state, entry.author)):
            return is_beyond_point(state, entry)
        return entry.author in clinic_of(self._desk).left

    def _take_silent(self, staff: StaffList, entry: Entry, note: _Note) -> None:
        for part in note.parts:
            if isinstance(part, Decision):
                self._accounts.note_proposed(staff, part)

    def _take_parts(self, staff: StaffList, entry: Entry, note: _Note) -> None:
        for part in note.parts:
            if isinstance(part, Decision):
                staff.note([part])
            elif isinstance(part, _Listed):
                staff.merge([part.account])
            elif entry.author != self._node.key:
                self._accounts.keep_report(entry.author, part, entry.envelope.hlc)

    async def send(self) -> None:
        """Send the whole list and this laptop's report, if they are new or have new readers."""
        if self._node.sessions._home is None or not self._desk.knows(FACILITY_NOTE_TYPE, 1):
            return
        await self.applicants.send_own()
        staff, colleagues = self._accounts.stored(), self._colleagues()
        if colleagues or (staff.accounts and self._is_shared()):
            await self._send_list(staff, colleagues)

    async def _send_list(self, staff: StaffList, colleagues: Sequence[bytes]) -> None:
        desk = self._desk
        reports = [self._accounts.report_of(each) for each in colleagues]
        texts = [*self._texts(staff)]
        place = own_place(desk)
        joins = tuple(
            row.id for _, row in JOINED_FACILITY_TABLE.scan(desk.state()) if row.place == place
        )
        # A colleague that was updated, or began again, could not keep what was sent before.
        readers = (desk.readers_at(place), joins, [each and each.since for each in reports])
        if SENT.get(desk.disk) == (mark := labelled_digest("name", codec.encode((texts, readers)))):
            return
        # A reader trusts the note only once it knows of the admissions.
        if drafts := note_drafts(desk, TOPIC, texts, PADDED_TO):
            await self._node.submit_drafts([replace(each, refs=joins[:32]) for each in drafts])
        SENT.put(desk.disk, b"", mark)

    def _texts(self, staff: StaffList) -> Iterator[bytes]:
        """The newest decisions first, so that a part of the list brings back no replaced one."""
        decisions = sorted(staff.decisions.values(), key=lambda each: (-each.at, each.id))
        listed = map(_Listed, staff.accounts.values())
        for parts in _filling_notes([self._accounts.own_report(), *decisions, *listed]):
            yield codec.encode(_Note(2, parts))

    def _colleagues(self) -> list[bytes]:
        return [each for each in clinic_of(self._desk).devices if each != self._node.key]

    def _is_shared(self) -> bool:
        """Whether a colleague or a replacement could ever read this laptop's list."""
        desk = self._desk
        # A kit's laptop has a county before it hears of it, and its first drive may be its last.
        is_replaceable = desk.scope.is_village and (
            desk.scope.has_county or desk.is_invited(desk.key)
        )
        return is_replaceable or clinic_of(desk).has_key


def _filling_notes(
    parts: Iterable[Decision | Report | _Listed],
) -> Iterator[tuple[Decision | Report | _Listed, ...]]:
    note: list[Decision | Report | _Listed] = []
    size = 0
    for each in parts:
        if note and size + len(codec.encode(each)) > NOTE_BYTES_MAX:
            yield tuple(note)
            note, size = [], 0
        note.append(each)
        size += len(codec.encode(each))
    yield tuple(note)
