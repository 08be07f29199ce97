"""The inbox's items about entries that have followed a referral, or have changed since it.

A record that opens here is an item like any other. Of the rest there is a *notice*: the letter
only quotes the entry, its new version has not come, or no version may be shown. Implements
``spec/care.md``, section 3c.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import DecodeError, Denied, NotFound
from p2pmed.functions.purposes import reads_to
from p2pmed.medical.care.inbox.answers import Change, InboxItem, InboxUrgency
from p2pmed.medical.care.inbox.changes import Found, Versions, changes_in
from p2pmed.medical.care.inbox.views import CHANGES
from p2pmed.medical.earlier.stored_english import read_stored_sentence
from p2pmed.medical.fhir.display import resource_description
from p2pmed.medical.fhir.json import json_members_of
from p2pmed.medical.patient.chart import fills_order
from p2pmed.medical.record.access.addenda import EntryOutcome, Fate, letter_line_id, seen_subject
from p2pmed.medical.record.access.ended_access import is_stopped
from p2pmed.medical.record.access.quoted_copies import EntryCopy
from p2pmed.medical.record.records import later_record_versions
from p2pmed.sentences import join_sentences, say
from p2pmed.values import Moment, replace
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.care.inbox.context import InboxContext

_UNSHOWN: Final = {
    EntryOutcome.AWAITED: say(
        "The sender has corrected an entry. The new version has not arrived."
    ),
    EntryOutcome.WITHHELD: say("An entry that came with the referral is no longer shared."),
}
_CHANGES: Final = {
    EntryOutcome.UNCHANGED: Change.NEW,
    EntryOutcome.WITHDRAWN: Change.WITHDRAWN,
    EntryOutcome.WITHHELD: Change.WITHHELD,
}


def changing_entries(node: InboxContext, patient: bytes) -> list[bytes]:
    """What the items of a patient's referrals to this place depend on; empty if they have none.

    This opens no record. Refresh ``CHANGES`` first.
    """
    lent, subjects = node.opener.lent_records, list[bytes]()
    for referral in lent.received(patient):
        if key := lent.case_key(patient, referral):
            subjects += (patient, seen_subject(key), *lent.quote_names(patient, referral))
    sql = "SELECT key FROM inbox_change WHERE subject = ?"
    found = [name for each in subjects for (name,) in node.views.query(CHANGES, sql, (each,))]
    changes = (SentChanges(node, patient, each) for each in lent.received(patient))
    return found if found and any(changes) else []


class SentChanges:
    """What has changed among the entries of one referral, as far as no record must be opened."""

    def __init__(self, node: InboxContext, patient: bytes, referral: bytes) -> None:
        self._node, self._referral, lent = node, referral, node.opener.lent_records
        self.versions: dict[bytes, bytes] = {}
        """By version of a changed record, from the one that went along on: that one."""
        self.notices = lent.quote_fates(patient, referral)
        self._rewritten: dict[bytes, bytes] = {}
        self._added: Container[bytes] = ()
        if sent := lent.sent(patient, referral):
            self._rewritten, self._added = sent.replaced, {*sent.added}
            self.versions = dict.fromkeys(sent.later_details(), b"")
            for record, fate in sent.fates().items():
                self._add(fate, [e for e in sent.versions(record) if not self._precedes(e, record)])
        self.notices = [*_news_among(self.notices, lent.later_copies(patient, referral))]

    def __bool__(self) -> bool:
        return bool(self.versions or self.notices)

    def _precedes(self, version: bytes, record: bytes) -> bool:
        return record in later_record_versions(self._node.state(), version)[1:]

    def _add(self, fate: Fate, versions: list[bytes]) -> None:
        if fate.outcome in _UNSHOWN:
            self.notices.append(fate)
        is_changed = len(versions) > 1 or fate.outcome is not EntryOutcome.UNCHANGED
        is_changed |= fate.record in self._added
        if is_changed and fate.outcome is not EntryOutcome.WITHHELD:
            self.versions |= dict.fromkeys(versions, fate.record)

    def _part_of(self, timeline: Versions) -> Versions:
        """Only ``versions``, with a rewritten record as a correction of what it replaces."""
        items = {name: e for name, e in timeline.items.items() if name in self.versions}
        pairs = {**timeline.replaces, **self._rewritten}.items()
        return replace(
            timeline,
            items=items,
            members={name: e for name, e in timeline.members.items() if name in items},
            replaces={new: old for new, old in pairs if new in items and old in items},
        )

    def found(self, timeline: Versions, seen: Container[str]) -> Iterator[Found]:
        """The items, given a timeline that has ``versions``."""
        own = self._part_of(timeline)
        for each in changes_in(own, is_own=lambda _: False, seen=seen, since_ms=0):
            sent = self.versions[each.record]
            if sent in self._added or not _says_what_was_sent(each, sent, own):
                # After two corrections, the earlier value that matters is the letter's.
                before = sent if each.before and sent in own.members else each.before
                yield replace(each, before=before, was_sent=True)
        for fate in self.notices:
            if fate.outcome is not EntryOutcome.AWAITED or fate.cause not in own.members:
                yield self._notice(fate, seen, self._newest(fate.record, own))

    def _newest(self, sent: bytes, held: Versions) -> bytes:
        """The last version of a record that has come here."""
        replaced = {old for new, old in held.replaces.items() if new in held.members}
        versions = (name for name in held.members if self.versions[name] == sent)
        return next((name for name in versions if name not in replaced), sent)

    def _notice(self, fate: Fate, seen: Container[str], newest: bytes) -> Found:
        # Its cause may be an item too, before or later, and that is seen by itself.
        mark = labelled_digest("inbox notice", fate.record + fate.cause + fate.outcome.encode())
        is_awaited, cause = fate.outcome is EntryOutcome.AWAITED, self._node.find(fate.cause)
        return Found(
            id=cause.id if cause and not is_awaited else self._referral,
            change=_CHANGES.get(fate.outcome, Change.CORRECTED),
            gravity=InboxUrgency.TREATMENT,
            record=self._referral,
            before=newest if is_awaited and not fate.line else b"",
            written_ms=cause.envelope.hlc >> 16 if cause else self._node.desk.now_ms(),
            covers=(mark,),
            seen=mark.hex() in seen,
            was_sent=True,
            fate=fate,
        )


def _news_among(
    fates: Iterable[Fate], later: Mapping[bytes, tuple[bytes, EntryCopy]]
) -> Iterator[Fate]:
    """The entries that have changed, or have followed the letter as ``later`` copies."""
    told = set[tuple[bytes, ...]]()
    for fate in fates:
        is_corrected = fate.outcome is EntryOutcome.CORRECTED
        if is_corrected and fate.record in later and fate.standing_for in told:
            continue  # one stop ends a prescription and what was handed out by it
        if is_corrected:
            told.add(fate.standing_for)
        if fate.outcome is not EntryOutcome.UNCHANGED:
            yield fate
        elif fate.record in later:
            note, copy = later[fate.record]
            if not fills_order(json_members_of(copy.resource)):  # its prescription was the news
                yield replace(fate, cause=note)


def _says_what_was_sent(found: Found, sent: bytes, versions: Versions) -> bool:
    if found.change is Change.NEW:
        return sent in (found.id, *found.covers)
    old, new = (versions.members.get(each, {}) for each in (sent, found.record))
    # A visit gets a new version whenever one of its entries does.
    is_visit = found.change is Change.CORRECTED and new.get("resourceType") == "Encounter"
    return is_visit and all(old.get(each) == new.get(each) for each in ("period", "reasonCode"))


async def notice_line(node: InboxContext, found: Found, before: str) -> str:
    """A notice as a line for a screen that others may see; empty if its entry is restricted.

    ``before`` is as for ``notice_in_full``. Whoever shows the line audits that.
    """
    if _is_restricted(node, found):
        return ""
    # A letter that cannot be read must not cost the whole day's list.
    with reads_to("select"), suppress(DecodeError):
        item = await notice_in_full(node, found, before)
        if item.text and found.change is Change.WITHDRAWN:
            return say("Withdrawn: {0}", item.text)
        if item.text:
            return say("{0} (before: {1})", item.text, item.before) if item.before else item.text
    return say("Changes to the record since the letter was sent")


def _is_restricted(node: InboxContext, found: Found) -> bool:
    """Whether a notice would name an entry that was restricted when the letter quoted it."""
    fate, letter = found.fate, node.find(found.record)
    if fate is None or letter is None or fate.outcome is EntryOutcome.WITHHELD:
        return False
    quotes = node.opener.lent_records.quotes(letter.envelope.subject, letter.id)
    return any(each.was_restricted for each in quotes if each.record == fate.record)


def _unshown(node: InboxContext, letter: Entry, outcome: EntryOutcome) -> str:
    is_awaited = outcome is EntryOutcome.AWAITED
    if is_awaited and is_stopped(node.desk, letter.envelope.subject, letter.id):
        return say(
            "The sender has corrected an entry, but the patient has stopped sharing the record. "
            "Ask the patient."
        )
    return _UNSHOWN.get(outcome, "")


async def notice_in_full(node: InboxContext, found: Found, before: str) -> InboxItem:
    """A notice in words. ``before`` is the line of the record that went along, if one did."""
    fate, letter = found.fate, node.find(found.record)
    assert fate is not None
    assert letter is not None
    text = _unshown(node, letter, fate.outcome)
    if fate.line and fate.outcome is not EntryOutcome.WITHHELD:
        with suppress(Denied, NotFound):  # the new line is as closed as the letter
            lines = (await node.hooks.referral_text(letter.id)).split("\n")
            before = _letter_lines(
                [each for each in lines if letter_line_id(each) == fate.line][:1]
            )
            before = before or _later_line(node, letter, fate.record)
            text = text or _letter_lines(fate.text.splitlines())
    if found.change in (Change.WITHDRAWN, Change.NEW):
        text, before = before, ""
    return InboxItem(
        id=found.id,
        record=letter.id,
        change=found.change,
        gravity=found.gravity,
        seen=found.seen,
        type="",
        place=node.desk.describe(letter.author).place or "",
        on_paper=False,
        written=Moment(found.written_ms),
        day="",
        text=text,
        before=before,
        reason="",
        marks=(),
        details=(),
        texts=(),
        has_files=False,
        was_sent=True,
    )


def _later_line(node: InboxContext, letter: Entry, record: bytes) -> str:
    """What an entry says whose copy has followed the letter; empty for any other."""
    found = node.opener.lent_records.later_copies(letter.envelope.subject, letter.id).get(record)
    return resource_description(json_members_of(found[1].resource)).sentence() if found else ""


def _letter_lines(lines: list[str]) -> str:
    """Lines of a letter without their headings."""
    return join_sentences(
        "; ", (read_stored_sentence(each.partition(": ")[2], "quoted") for each in lines)
    )
