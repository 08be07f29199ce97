"""Pass on what became of an entry that came here in one letter and went on in another.

This place cannot read such an entry, so it repeats its sender's word. Implements ``spec/care.md``,
section 3c.
"""

from __future__ import annotations

from collections.abc import Container, Sequence
from typing import TYPE_CHECKING

from p2pmed.medical.care.referrals.lent_keys import quoted
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.patient.timelines import describe_together
from p2pmed.medical.record.access.addenda import (
    LINES_CHARS_MAX,
    EntryOutcome,
    QuotedEntry,
    QuoteUpdate,
    fate_of_quote,
    letter_line_id,
)
from p2pmed.medical.record.access.quoted_copies import EntryCopy, copies_under, current_copies
from p2pmed.medical.record.referrals import REFERRAL_TABLE
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.context import Records


class ReceivedQuote(Redacted):
    """An entry that a letter to this place has copied, as its sender last told of it."""

    outcome: EntryOutcome
    standing: Sequence[EntryCopy]
    """The copies that stand for it now."""

    def copies(self, records: Container[bytes]) -> list[EntryCopy]:
        """These versions, for the next receiver's chart."""
        return [each for each in self.standing if each.record in records]

    def update_of(self, quote: QuotedEntry) -> QuoteUpdate:
        """What is to be said of it to the receiver of a letter that has ``quote``."""
        if not self.standing:
            is_told = self.outcome in (EntryOutcome.WITHDRAWN, EntryOutcome.AWAITED)
            return QuoteUpdate(self.outcome if is_told else EntryOutcome.WITHHELD, (), "")
        said = describe_together([each.resource for each in self.standing])
        now, text = tuple(e.record for e in self.standing), "\n".join(quoted(*e) for e in said)
        is_stopped = any(resource_status(members) == "stopped" for _, members in said)
        if letter_line_id(text) == quote.line or (now == (quote.record,) and not is_stopped):
            return QuoteUpdate(EntryOutcome.UNCHANGED, now, "")
        return QuoteUpdate(EntryOutcome.CORRECTED, now, text[:LINES_CHARS_MAX])


def received_quotes(node: Records, patient: bytes) -> dict[bytes, ReceivedQuote]:
    """What a person's open referrals to this place have copied, by the id of each version."""
    lent, found = node.opener.lent_records, dict[bytes, ReceivedQuote]()
    for registration, referral in lent.of_person(patient):
        key = lent.case_key(registration, referral)
        row = REFERRAL_TABLE.get(node.state(), registration, referral)
        if key is None or row is None:
            continue
        for record, now in current_copies(node, registration, key, row.place, ()):
            quote = QuotedEntry(record, b"", False)  # its fate depends on the id alone
            reported = ReceivedQuote(fate_of_quote(node, quote, key, row.place).outcome, now)
            later = copies_under(node, quote.subject(key), key, row.place)
            found |= dict.fromkeys((record, *later), reported)
    return found
