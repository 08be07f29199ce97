"""Patients who were referred to this facility, as its own systems' Patients may mean them.

A likeness only raises a question; the answer is a tie (``ties.py``).
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from p2pmed.functions.local import put_rows
from p2pmed.functions.purposes import reads_to
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.medical.fhir.resources import without_files
from p2pmed.medical.patient.importing.journal import ImportJournal, journal_key
from p2pmed.medical.record.access.people import entries_of_histories
from p2pmed.medical.record.names.duplicates import CANDIDATE_SCORE_MIN, Compared
from p2pmed.medical.record.names.search_terms import person_of_resource
from p2pmed.medical.record.referrals import REFERRAL_TABLE

if TYPE_CHECKING:
    from p2pmed.medical.context import Records


class Tail:
    """The entries that were added to the logs since the last call."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self._ends: dict[LogKey, int] | None = None

    def new(self) -> Iterator[Entry] | None:
        """``None`` at the first call, when the caller must read the state."""
        logs, before = self._node.desk.logs, self._ends
        self._ends = ends = dict(logs.readable_ends())
        if before is None:
            return None
        grown = ((log_key, before.get(log_key, 0), end) for log_key, end in ends.items())
        return (
            e
            for log_key, start, end in grown
            if start < end
            for e in logs.entries(log_key, start, end)
        )


class Referred:
    """Compares incoming Patients with those who were referred here. It holds decrypted names."""

    def __init__(self, node: Records) -> None:
        self._node, self._tail = node, Tail(node)
        self._journal = ImportJournal(node.desk.disk, journal_key(node.keys.signing_seed))
        self._people: dict[bytes, Compared | None] = {}
        self._is_behind = False
        """Whether the details of somebody with an open referral have not come yet."""
        self._by_name: dict[str, dict[bytes, None]] = {}
        self.changes = 0
        """How often somebody's details were read: after a referral, or a correction."""

    async def follow(self) -> None:
        """Read who was referred or corrected since, and remember them for after the referral."""
        node, lent = self._node, self._node.opener.lent_records
        if (entries := self._tail.new()) is None:
            rows = node.desk.paced(REFERRAL_TABLE.scan(node.state()))
            changed = {key[:16] async for key, row in rows if lent.takes_answers(row)}
        else:
            changed = {
                each.envelope.subject
                async for each in node.desk.paced(entries)
                if each.kind == "referral.send"
                or (
                    each.kind in ("patient.register", "record.amend") and node.people.is_about(each)
                )
            }
        referred = dict.fromkeys(each for each in sorted(changed) if lent.way_back(each))
        if not (referred or self._is_behind):
            return
        self._people |= referred
        unread = [each for each, known in self._people.items() if not known and lent.received(each)]
        histories = node.people.lives(unread)
        with reads_to("select"):
            async with node.reader.reading(entries_of_histories(histories)):
                async for patient, history in node.desk.paced(histories.items(), 16):
                    if raw := await node.people.brief(history):
                        self._people[patient] = Compared(person_of_resource(raw))
                        remember(node, patient, raw)
                        for name in _letters(raw):
                            self._by_name.setdefault(name, {})[patient] = None
                        self.changes += 1
        self._is_behind = not all(map(self._people.get, unread))

    async def named(self, raw: bytes) -> list[tuple[bytes, bool]]:
        """Look up the referred patients who have exactly the name of the FHIR Patient ``raw``.

        A birth date may be estimated. Each comes with whether the details are equal.
        """
        await self.follow()
        if not self._people:
            return []
        lent = self._node.opener.lent_records
        called = dict.fromkeys(e for name in _letters(raw) for e in self._by_name.get(name, ()))
        known = {e: found for e in called if (found := self._people[e]) and lent.received(e)}
        person = Compared(person_of_resource(raw)) if known else None
        still_open = [
            (e, person.is_equal(known[e])) for e in known if person and person.may_be(known[e])
        ]
        ended = (each for name in referred_names(raw) for each in self._journal.referred(name))
        late = [
            (e, True) for e in dict.fromkeys(ended) if lent.way_back(e) and not lent.received(e)
        ]
        return sorted(still_open, key=lambda each: not each[1]) + late

    async def like(self, raw: bytes) -> list[bytes]:
        """Who may be the FHIR Patient ``raw``, the likeliest first."""
        await self.follow()
        node, lent = self._node, self._node.opener.lent_records
        if not self._people:
            return []
        raw = await node.desk.by_size(len(raw), without_files, raw)
        person = Compared(person_of_resource(raw))
        scores = [
            (person.likeness(known)[0], patient)
            async for patient, known in node.desk.paced(list(self._people.items()), 64)
            if known
        ]
        alike = [
            e for n, e in sorted(scores)[::-1] if n >= CANDIDATE_SCORE_MIN and lent.received(e)
        ]
        alike += (each for name in referred_names(raw) for each in self._journal.referred(name))
        return [each for each in dict.fromkeys(alike) if lent.way_back(each)]


def _letters(raw: bytes) -> list[str]:
    """The letters of each name of a FHIR Patient, however its words are ordered and divided."""
    return ["".join(sorted("".join(name))) for name in person_of_resource(raw).names]


def referred_names(raw: bytes) -> list[str]:
    """Build the import journal's lookup keys for a referred patient, from birth year and name."""
    return [f"referred {person_of_resource(raw).birth[:4]} {each}" for each in _letters(raw)]


def remember(node: Records, patient: bytes, raw: bytes) -> None:
    """Keep keyed hashes of a referred patient's details, which close with the referral."""
    journal = ImportJournal(node.desk.disk, journal_key(node.keys.signing_seed))
    names = [name for name in referred_names(raw) if patient not in journal.referred(name)]
    put_rows(node.desk.disk, journal.added(journal.leads(names, patient)).items())
