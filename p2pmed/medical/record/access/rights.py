"""Which transactions change who can read a patient: the one list behind both logs.

Every submission passes ``log_changes``, whatever operation made it, and a patient's own log
(``patient/audit/changes.py``) reads the same list.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

from p2pmed.kinds.reasons import Rejection
from p2pmed.medical.record.access.opening import REFILED
from p2pmed.medical.record.consent import grant_row

if TYPE_CHECKING:
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.context import Records

_TYPES: Final = {
    "granted": ("access.grant", "access.delegate"),
    "revoked": ("access.revoke", "access.decline"),
    "rekeyed": ("access.rotate", "patient.rekey"),
    "linked": ("patient.link",),
    "unlinked": ("patient.unlink",),
    "card": ("card.issue",),
    "card_blocked": ("card.revoke",),
    "card_recovery": ("card.request", "card.release"),
    "emergency": ("emergency.open", "emergency.second"),
    "shared": (
        *("referral.send", "consult.request", "consult.invite"),
        *("teaching.consent", "teaching.case", "scheme.show"),
    ),
    "unshared": ("referral.close", "consult.close", "teaching.end", "emergency.close"),
    "refiled": ("record.refile", "record.amend"),
    "erased": ("record.shred", "name.shred"),
}
CHANGES: Final = {kind: what for what, kinds in _TYPES.items() for kind in kinds}
"""What each transaction type does to a patient's readers."""
PASSPHRASE: Final = "passphrase"  # noqa: S105
STAFF_CHANGED: Final = "staff-changed"
"""The two reasons of an ``access.rotate`` that the logs tell apart."""
_BEYOND_SOURCE: Final = (
    *(Rejection.DELEGATION_EXCEEDED, Rejection.REFERENCE_MISSING),
    *(Rejection.NOT_THE_PARTY, Rejection.PROOF_INVALID),
)


def change_in(node: Records, entry: Entry) -> str:
    """What ``entry`` does to a patient's readers; empty if nothing."""
    if entry.kind == "record.amend" and _reason(node, entry) != REFILED:
        return ""
    if entry.kind == "access.rotate" and _reason(node, entry) == PASSPHRASE:
        return PASSPHRASE
    return CHANGES.get(entry.kind, "")


def is_void_grant(node: Records, entry: Entry) -> bool:
    """Whether ``entry`` is a grant that the rules refuse or shorten for its source.

    An earlier version may have shown it as valid: until a ledger orders a transaction, it is judged
    by the newest rules. So one from before the update counts too if it has ended with its source.
    """
    if CHANGES.get(entry.kind) != "granted":
        return False
    patient = entry.envelope.subject
    if (row := grant_row(node.state(), patient, entry.id)) is None:
        return node.desk.verdict_of(entry).code in _BEYOND_SOURCE
    until = getattr(node.body(entry), "until", row.until)
    if not row.revoked and row.until == until:
        return False
    if row.revoked and entry.envelope.wall >= node.sessions.people.updated_ms():
        return False
    revocations = (e for e in node.desk.about(patient) if e.kind == "access.revoke")
    is_taken_back = any({entry.id, row.under} & {*each.envelope.refs} for each in revocations)
    return not (is_taken_back or 0 < until <= node.desk.now_ms())


def log_changes(node: Records, entries: Iterable[Entry]) -> None:
    """Write a line for each type of a submission into the security log; it names no patient."""
    found: dict[tuple[str, bytes], list[Entry]] = {}
    for entry in entries:
        # A new facility key turns every patient's keys, and has a line of its own.
        is_bulk = entry.kind == "access.rotate" and _reason(node, entry) == STAFF_CHANGED
        if change_in(node, entry) and not is_bulk:
            found.setdefault((entry.kind, entry.envelope.actor), []).append(entry)
    for (kind, actor), (first, *more) in found.items():
        about = f"{kind} {first.id.hex()[:12]}" + (f" +{len(more)}" if more else "")
        node.sessions.note("access_changed", about, who=node.sessions.names().get(actor, ""))


def _reason(node: Records, entry: Entry) -> str:
    return getattr(node.body(entry), "reason", "")
