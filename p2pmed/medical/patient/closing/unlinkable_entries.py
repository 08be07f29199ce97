"""Closing and opening nameless entries, such as a prescription, a booking or a pack."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.errors import Denied, Invalid
from p2pmed.functions.receipts import Receipt
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.labels import NARROWEST_CATEGORY
from p2pmed.medical.record.access.medicine_names import open_category_keys, restricted_category_keys
from p2pmed.medical.record.access.refiled_categories import filing_of, first_of, key_of_name
from p2pmed.medical.record.category_changes import Filing, seal_filing
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES

if TYPE_CHECKING:
    from p2pmed.medical.patient.closing.context import ClosingContext


class NamelessEntries:
    """The part of ``node.closing`` for entries without versions."""

    def __init__(self, node: ClosingContext) -> None:
        self._node = node

    def entry(self, record: bytes) -> Entry | None:
        """The nameless entry that ``record`` is, or was given for; else ``None``."""
        node, entry = self._node, self._node.find(record)
        if entry is None or entry.kind not in node.timelines.apart.nameless:
            return None
        return None if node.patients.is_known(entry.envelope.subject) else first_of(node, entry)

    def left_open(self, patient: bytes) -> set[bytes]:
        """Those in an open category that nobody has closed or opened by hand."""
        return {
            entry.id
            for entry in self._node.timelines.apart.entries(patient)
            if self.entry(entry.id) and filing_of(self._node, patient, entry) is None
            if self.category(patient, first_of(self._node, entry))
            not in (None, *RESTRICTED_CATEGORIES)
        }

    def category(self, patient: bytes, entry: Entry) -> Category | None:
        """Where it is filed now; ``None`` if it is not this patient's."""
        filing = filing_of(self._node, patient, entry)
        return filing.category if filing else self._as_written(patient, entry)[0]

    def _as_written(self, patient: bytes, entry: Entry) -> tuple[Category | None, bytes | None]:
        """The category whose key sealed it, and its own key if that is a secret's; ``None`` for
        the key if this device lacks it.
        """
        own_key = self._node.timelines.apart.own_key
        found = key_of_name(self._node, patient, entry.envelope.subject)
        if found is None:
            return None, b""
        usual = (
            found[1],
            *open_category_keys(self._node, patient, found[0]),
        )  # a name may outlast its key
        if any(own_key(entry, key) != b"" for key in usual):
            return found[0], b""
        for key in restricted_category_keys(self._node, patient):
            if own := own_key(entry, key):
                return key.category, own
        return NARROWEST_CATEGORY, None

    async def refile(
        self, patient: bytes, entry: Entry, to: Category, *, beside_others: bool = False
    ) -> tuple[Receipt, bytes, Category]:
        """The receipt, the registration whose entry it is, and its category from now on.

        ``beside_others`` of the patient's entries it is written under the pseudonym, and names no
        entry. Raises ``Invalid`` under older rules, and ``Denied`` without the secret's key.
        """
        node, name = self._node, entry.envelope.subject
        owners = (
            (each, key_of_name(node, each, name))
            for each in linked_pseudonyms(node.state(), patient)
        )
        owner, found = next((each for each in owners if each[1]), (patient, None))
        if found is None:
            raise Invalid("you cannot change who reads this kind of entry")
        to = to if to in RESTRICTED_CATEGORIES else found[0]
        now, own = self.category(owner, entry), self._as_written(owner, entry)[1]
        secrets = RESTRICTED_CATEGORIES & {to, now}
        if own is None or not all(any(open_category_keys(node, owner, each)) for each in secrets):
            raise Denied(
                "this computer has no access to this entry", hint="ask the patient for access"
            )
        filing = Filing(to, b"" if to in RESTRICTED_CATEGORIES else own)
        bound = name + entry.id if beside_others else name
        body = seal_filing(filing, found[1], bound, node.desk.entropy)
        draft = Draft(body=body, subject=name, refs=(entry.id,))
        if beside_others:
            draft = Draft(body=body, subject=owner, refs=node.patients._refs(owner))
        return (await node.submit_drafts([draft]))[0], owner, to
