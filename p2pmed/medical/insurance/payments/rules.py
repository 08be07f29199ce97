"""The insurer's journal in the ledger: chained entries, sealed quarters, and who attests them.

Postings are encrypted, since an amount beside a price list tells the item. The rules keep what
needs no key: one insurer's entries form one chain, each quarter has a running hash, and
nothing enters a quarter after its seal. Only the insurer writes its journal, so every ledger has
the same one, with or without a quorum.
"""

from __future__ import annotations

from collections.abc import Hashable
from functools import partial
from typing import Annotated, Any, Final, TypeAlias

import msgspec

from p2pmed.kinds.concerns import CONCERNS_INVOLVED, Concerns
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.reasons import RefusalReason, Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import CARE_ROLES, OVERSEER_ROLES, Role, role_texts
from p2pmed.kinds.tables import NewestWinsRow, Table, put_newest
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.insurance.parties import Readers
from p2pmed.medical.record.traits import SealedFor
from p2pmed.mesh.extracts import (
    EXTRACTED_BYTES_MAX,
    Applies,
    Extract,
    address,
    address_all,
    extract_kind,
)
from p2pmed.mesh.successors import continued, in_office
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes16, Bytes32, OptionalId, Text, Wire
from p2pmed.wire.hashing import labelled_digest

PARTS_MAX: Final = 64
Quarter: TypeAlias = Annotated[int, msgspec.Meta(ge=1970 * 4, le=4000 * 4)]
Number: TypeAlias = Annotated[int, msgspec.Meta(ge=0, lt=2**32)]


class PaymentRefusal(RefusalReason):
    """Why an entry or a seal is refused; the names are part of the protocol."""

    BOOKS_CHANGED = "books_changed", "The books have changed meanwhile. Look again, then repeat it."
    QUARTER_SEALED = "quarter_sealed", "This quarter is sealed."


class JournalPart(Wire):
    """Encrypted postings of one quarter that concern one provider, or none."""

    quarter: Quarter
    to: Text
    salt: Bytes16
    """With the quarter's key it gives the part's key."""
    readers: Readers
    """For the provider: the part's key, and the key of its claims' tags."""
    sealed: bytes


class JournalEntry(Wire):
    """``payments.post``: the next entry of the author's journal."""

    after: OptionalId
    """The hash of the entry before it; empty in the first."""
    root: Readers
    """In the first entry: the key from which all others are derived, for the insurer."""
    parts: Annotated[tuple[JournalPart, ...], msgspec.Meta(max_length=PARTS_MAX)]


class QuarterSeal(Wire):
    """``payments.seal``: closes the author's books up to the end of a quarter."""

    quarter: Quarter
    after: OptionalId
    """The hash of the journal's last entry."""
    sealed: bytes
    """The balances, and the keys of this and all earlier quarters."""


class SealShare(Wire):
    """``payments.share``: lets an auditor read a sealed quarter and those before it."""

    quarter: Quarter
    auditor: Bytes32
    readers: Readers


class Attestation(Wire):
    """``payments.attest``: an auditor or a provider has checked a seal, and agrees or does not."""

    insurer: Bytes32
    quarter: Quarter
    seal: EntryId
    agrees: bool


class PayTo(Wire):
    """``payments.account``: the account into which the author's facility is paid."""

    account: Annotated[str, msgspec.Meta(min_length=1, max_length=64)]


class JournalExtract(Extract):
    """``payments.extract``: a village's copy of a seal, or of an entry with its own postings."""


class JournalRow(Wire):
    """How far an insurer's journal has come."""

    entries: Number = 0
    last: OptionalId = b""
    sealed: int = 0
    """The last sealed quarter."""


class EntryRow(Wire):
    """An entry with its hash."""

    hash: Bytes32
    entry: JournalEntry


class HashRow(Wire):
    """The running hash of a quarter's parts."""

    hash: Bytes32


class SealRow(Wire):
    """A seal; ``hash`` covers its balances, and all parts and seals up to it."""

    id: Bytes32
    hash: Bytes32
    seal: QuarterSeal


class AttestedRow(NewestWinsRow):
    """What somebody last said of a seal."""

    attestation: Attestation
    place: Text
    is_auditor: bool


class PayToRow(NewestWinsRow):
    """A facility's account, and the device that named it."""

    account: Text
    by: Bytes32


JOURNALS: Final = Table("journal", JournalRow, b"Mj")
"""Key: insurer (32)."""
ENTRIES: Final = Table("journal_entry", EntryRow, b"Me")
"""Key: insurer (32) + number (4)."""
EXTRACTS: Final = Table("journal_extract", JournalEntry, b"Xj")
"""Entries that are known without the journal. Key: insurer (32) + hybrid clock (8) + hash (32)."""
HASHES: Final = Table("quarter_hash", HashRow, b"Mh")
"""Key: insurer (32) + quarter (4)."""
QUARTER_SEAL_TABLE: Final = Table("quarter_seal", SealRow, b"Ms")
"""Key: insurer (32) + quarter (4)."""
SHARES: Final = Table("seal_share", SealShare, b"Mk")
"""Key: insurer (32) + quarter (4) + auditor (32)."""
ATTESTED: Final = Table("seal_attested", AttestedRow, b"Ma")
"""Key: insurer (32) + quarter (4) + author (32)."""
PAY_TO: Final = Table("pay_to", PayToRow, b"Mp")
"""Key: the facility's place."""


def at(number: int) -> bytes:
    """A number or a quarter in a key."""
    return number.to_bytes(4, "big")


def journal_row(state: Readable, insurer: bytes) -> JournalRow:
    """How far an insurer's journal has come; all zero before its first entry."""
    return JOURNALS.get(state, insurer) or JournalRow()


def last_sealed(state: Readable, insurer: bytes) -> int:
    """The last quarter whose seal is known here, with or without the journal; or 0."""
    keys = (key for key, _ in state.scan(QUARTER_SEAL_TABLE.key(insurer)))
    return int.from_bytes(max(keys, default=b"")[-4:], "big")


def entry_hash(entry: JournalEntry) -> bytes:
    """What the next entry or seal names."""
    return labelled_digest("journal entry", codec.encode(entry))


def books_of(state: Readable, device: bytes) -> bytes:
    """The key under which the journal stands that a device writes: a successor goes on with it."""
    return continued(state, device, partial(_has_books, state))


def books_for(state: Readable, insurer: bytes) -> bytes:
    """The key of the journal for an insurer's claims; a successor may have begun it."""
    return insurer if _has_books(state, insurer) else books_of(state, in_office(state, insurer))


def _has_books(state: Readable, device: bytes) -> bool:
    """A village may know a journal only by its extracts or seals."""
    return any(
        any(state.scan(table.key(device))) for table in (JOURNALS, QUARTER_SEAL_TABLE, EXTRACTS)
    )


def _books(act: Act[Any], view: Readable) -> bytes:
    return books_of(view, act.entry.author)


def _check_post(act: Act[JournalEntry], view: View) -> Checked:
    journal = journal_row(view, _books(act, view))
    if len(act.entry.raw) > EXTRACTED_BYTES_MAX:
        return Rejection.MALFORMED
    if act.body.after != journal.last:
        return PaymentRefusal.BOOKS_CHANGED
    is_late = any(part.quarter <= journal.sealed for part in act.body.parts)
    return PaymentRefusal.QUARTER_SEALED if is_late else None


def _apply_post(act: Act[JournalEntry], view: View) -> None:
    insurer, body = _books(act, view), act.body
    journal, own = journal_row(view, insurer), entry_hash(body)
    ENTRIES.put(view, EntryRow(hash=own, entry=body), insurer, at(journal.entries))
    for part in body.parts:
        before = HASHES.get(view, insurer, at(part.quarter))
        after = labelled_digest(
            "quarter", (before.hash if before else bytes(32)) + codec.encode(part)
        )
        HASHES.put(view, HashRow(hash=after), insurer, at(part.quarter))
    JOURNALS.put(view, JournalRow(journal.entries + 1, own, journal.sealed), insurer)
    address(view, act.entry, (part.to for part in body.parts))


def _keep_post(act: Act[JournalEntry], view: View, note: bytes) -> None:
    clock = act.entry.envelope.hlc.to_bytes(8, "big")
    EXTRACTS.put(view, act.body, _books(act, view), clock, entry_hash(act.body))


def _check_seal(act: Act[QuarterSeal], view: View) -> Checked:
    journal = journal_row(view, _books(act, view))
    if len(act.entry.raw) > EXTRACTED_BYTES_MAX:
        return Rejection.MALFORMED
    if act.body.quarter <= journal.sealed:
        return PaymentRefusal.QUARTER_SEALED
    return PaymentRefusal.BOOKS_CHANGED if act.body.after != journal.last else None


def _apply_seal(act: Act[QuarterSeal], view: View) -> None:
    insurer, body = _books(act, view), act.body
    journal = journal_row(view, insurer)
    before = QUARTER_SEAL_TABLE.get(view, insurer, at(journal.sealed))
    covered = [before.hash if before else bytes(32)]
    covered += [row.hash for key, row in HASHES.scan(view, insurer) if key <= at(body.quarter)]
    whole = labelled_digest("quarter seal", b"".join(covered) + codec.encode(body))
    QUARTER_SEAL_TABLE.put(
        view, SealRow(id=act.entry.id, hash=whole, seal=body), insurer, at(body.quarter)
    )
    JOURNALS.put(view, msgspec.structs.replace(journal, sealed=body.quarter), insurer)
    address_all(view, act.entry, whole)


def _keep_seal(act: Act[QuarterSeal], view: View, whole: bytes) -> None:
    key = _books(act, view), at(act.body.quarter)
    if whole and QUARTER_SEAL_TABLE.get(view, *key) is None:
        QUARTER_SEAL_TABLE.put(view, SealRow(id=act.entry.id, hash=whole, seal=act.body), *key)


def _check_share(act: Act[SealShare], view: View) -> Checked:
    is_sealed = QUARTER_SEAL_TABLE.get(view, _books(act, view), at(act.body.quarter)) is not None
    return None if is_sealed else Rejection.REFERENCE_MISMATCH


def _apply_share(act: Act[SealShare], view: View) -> None:
    SHARES.put(view, act.body, _books(act, view), at(act.body.quarter), act.body.auditor)


def _apply_attest(act: Act[Attestation], view: View) -> None:
    row = AttestedRow(
        hlc=act.entry.envelope.hlc,
        id=act.entry.id,
        attestation=act.body,
        place=act.member.place,
        is_auditor=not OVERSEER_ROLES.isdisjoint(act.member.roles),
    )
    insurer = books_of(view, act.body.insurer)
    put_newest(ATTESTED, view, row, insurer, at(act.body.quarter), act.entry.author)


def _apply_account(act: Act[PayTo], view: View) -> None:
    entry = act.entry
    row = PayToRow(hlc=entry.envelope.hlc, id=entry.id, account=act.body.account, by=entry.author)
    put_newest(PAY_TO, view, row, act.member.place.encode())


_ALONE: Final[dict[str, Applies]] = {"post": _keep_post, "seal": _keep_seal}


def _in_accounts(apply_alone: Applies | None) -> Concerns:
    return Concerns(extract=JournalExtract, apply_alone=apply_alone)


def _kind(
    name: str,
    body: Any,
    check: Any,
    apply: Any,
    who: frozenset[str],
    rules: str,
    traits: tuple[Hashable, ...] = (),
) -> Kind[Any]:
    return Kind(
        name=f"payments.{name}",
        body=body,
        check=check or (lambda action, view: None),
        apply=apply,
        ordered=False,
        everywhere=True,
        roles=who,
        refusals=PaymentRefusal,
        concerns=_in_accounts(_ALONE.get(name)) if who == _INSURER else CONCERNS_INVOLVED,
        since=6,
        rules=rules,
        traits=traits,
    )


_INSURER: Final = role_texts(Role.INSURER)
_POST, _SEAL, *_OTHERS = (
    _kind(
        "post",
        JournalEntry,
        _check_post,
        _apply_post,
        _INSURER,
        "Refused `books_changed` unless it is the next of the author's journal, `quarter_sealed`.",
        traits=(SealedFor.FACILITY, TransactionTrait.READ_TO_LOOK_BACK),
    ),
    _kind(
        "seal",
        QuarterSeal,
        _check_seal,
        _apply_seal,
        _INSURER,
        "Refused `quarter_sealed`, `books_changed` unless it follows the journal's last entry.",
        traits=(SealedFor.NAMED,),
    ),
    _kind(
        "share",
        SealShare,
        _check_share,
        _apply_share,
        _INSURER,
        "Refused `reference_mismatch` unless the author has sealed that quarter.",
        traits=(SealedFor.FACILITY,),
    ),
    _kind(
        "attest",
        Attestation,
        None,
        _apply_attest,
        CARE_ROLES | OVERSEER_ROLES,
        "The newest of each author counts, for the seal that it names.",
    ),
    _kind(
        "account",
        PayTo,
        None,
        _apply_account,
        CARE_ROLES | role_texts(Role.COUNTY),
        "The newest of each place counts.",
    ),
)
KINDS: Final[tuple[Kind[Any], ...]] = (
    _POST,
    _SEAL,
    *_OTHERS,
    extract_kind("payments.extract", JournalExtract, [_POST, _SEAL], SealedFor.FACILITY),
)
