"""Encrypts and opens what is said about a record that was written under a referral's key.

The hospital has no other key of the patient, so the words go under that one too. Those that name a
secret which the referral does not share go under her key of that category.
"""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from typing import TYPE_CHECKING

from p2pmed.errors import REQUEST_ERRORS, Conflict, DecodeError, Denied
from p2pmed.functions.purposes import reads_to
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.access.case_texts import Islands, category_in
from p2pmed.medical.record.decided_entries import DecidedEntry, categorised_contents
from p2pmed.medical.record.disputes import (
    RESULTS_SINCE,
    WORDS_TYPE,
    DisputeAnswer,
    RecordDispute,
    check_passphrase,
    read_words,
)
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.referrals import REFERRAL_PURPOSE, results_of
from p2pmed.medical.record.sealed_body import SealedContent, seal_body
from p2pmed.mesh.machine import kinds_for_edition

if TYPE_CHECKING:
    from p2pmed.functions.hooks import Result
    from p2pmed.medical.access_context import RecordAccess


def is_disputable_result(node: RecordAccess, patient: bytes, record: bytes) -> bool:
    """Whether ``record`` answers a referral of hers. Raises ``Conflict`` under older rules."""
    if record not in results_of(node.state(), patient):
        return False
    newest, ledger = node.desk.machine.registry, node.desk.local_ledger
    rules = kinds_for_edition(newest, ledger.chain.rules) if ledger else None
    if (rules or newest).edition < RESULTS_SINCE:
        raise Conflict(
            "a hospital's entry can be disputed once all computers here are updated",
            hint="until then, write her objection in a visit's note",
        )
    return True


async def _readable(node: RecordAccess, patient: bytes, record: bytes) -> Result | None:
    with reads_to("select"), node.sessions.unattended():  # nothing of it is shown
        return next((e for e in await node.hooks.returned(patient) if e.id == record), None)


async def seal_words(
    node: RecordAccess, result: Entry, decided: DecidedEntry[str]
) -> SealedContent:
    """Encrypt an objection to a result, or its answer. Raises ``Denied`` without the key."""
    patient = result.envelope.subject
    referral = results_of(node.state(), patient).get(result.id, b"")
    case = node.opener.lent_records.case_key(patient, referral)
    if case is None:
        raise Denied("this computer has no access to this entry")
    key, secret = case.for_writing, decided.category
    if secret in RESTRICTED_CATEGORIES and secret != node.hooks.referral_restriction(
        patient, referral
    ):
        opened = await _readable(node, patient, result.id)
        if opened is None or category_in(opened.resource) != secret:
            key = node.opener.ring(patient).current(secret)
    return seal_body(
        check_passphrase(categorised_contents(decided)),
        kind=WORDS_TYPE,
        key=key,
        place=node.opener.place(patient),
        entropy=node.desk.entropy,
    ).named()


async def open_words(
    node: RecordAccess, patient: bytes, record: bytes, names: Iterable[bytes]
) -> dict[bytes, str]:
    """Audit and decrypt those of ``names`` that are under the key of the result ``record``.

    They are as closed as that result is.
    """
    referral = results_of(node.state(), patient).get(record, b"")
    key = node.opener.lent_records.case_key(patient, referral)
    if key is None or await _readable(node, patient, record) is None:
        return {}
    entries = [*filter(None, map(node.find, filter(None, names)))]
    await node.reader.reading(entries, about=patient, under=referral)
    found = dict[bytes, str]()
    for entry in entries:
        if isinstance(body := node.body(entry), RecordDispute | DisputeAnswer):
            with suppress(*REQUEST_ERRORS, DecodeError):  # under a category's key, or erased
                opened = Islands(node, REFERRAL_PURPOSE).open(entry, body.sealed, key)
                found[entry.id] = read_words(opened.resource)
    return found
