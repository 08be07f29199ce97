"""What the acts of an operation answer."""

from __future__ import annotations

from p2pmed.functions.answers import Written
from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.desk import Device
from p2pmed.functions.notes import NotedAnswer
from p2pmed.ledger.state import VerdictStatus
from p2pmed.values import Value

__all__ = [
    "AllOperations",
    "ClosedOperation",
    "Implanted",
    "LateEntry",
    "OperationEntry",
    "OperationRecord",
    "OperationRow",
    "OperationSigner",
    "SignedEntry",
    "UnfitSigner",
]


class UnfitSigner(Value, kw_only=True):
    """A person who signed and is not qualified for it now."""

    person: bytes
    role: str
    """The role in which the person signed."""
    scope: str
    """The qualification that is needed."""
    reason: str
    """Why the person is not qualified."""


class SignedEntry(Written, kw_only=True):
    """What people signed; a refusal was about those who are ``unfit``."""

    unfit: tuple[UnfitSigner, ...]


class Implanted(Written, kw_only=True):
    """The result of recording a surgical implant: its description and any safety warnings."""

    implant: str
    """The implant's name, lot and serial number."""
    warnings: tuple[str, ...]
    """What speaks against the implant."""


class OperationSigner(Value, kw_only=True):
    """A person who signed an entry in the record of a surgical operation."""

    role: str
    """The role in which the person signed."""
    person: bytes
    """The key by which a case file names the person."""
    name: str
    """Empty unless the person is on this device's staff."""


class OperationRow(Value, kw_only=True):
    """One operation."""

    surgery: bytes
    patient: bytes
    entries: int
    """How many entries it has."""
    closed: bool
    """Whether its record was closed."""
    odd: int
    """So much is missing, came late, or was answered with *no*."""
    decided_at: str = ""
    """The place whose ledger decides whether its signatures count, if that is not known here."""
    closed_elsewhere: bool = False
    """Whether it was closed at ``decided_at``. ``closed`` covers only this ledger's closes."""
    withdrawn: bool = False
    """Whether the operation was withdrawn, such as a plan for the wrong patient."""


class ClosedOperation(Value, kw_only=True):
    """An operation that was closed, as every member sees it."""

    surgery: bytes
    patient: bytes
    author: bytes
    occurred_ms: int
    outcome: str
    has_died: bool = False
    """The outcome says so; whether the patient is dead, the chart says."""


class AllOperations(PatientsAnswer):
    """List the operations known here."""

    operations: tuple[OperationRow, ...]


class OperationEntry(Value, kw_only=True):
    """One entry of an operation."""

    id: bytes
    kind: str
    """Its transaction type."""
    number: int
    """Its number in the operation's record; 0 for a ``later`` entry."""
    step: str
    """The step or phase that it records."""
    occurred: str
    """When it happened."""
    recorded: str
    """When it was recorded."""
    words: str
    """What it says."""
    sealed: bool
    """Whether it holds words that are closed to this device."""
    applied: bool
    """Whether this ledger applied it. ``False`` is no refusal: see ``status``."""
    by: Device
    status: VerdictStatus = VerdictStatus.APPLIED
    """What the ledger made of it."""
    signers: tuple[OperationSigner, ...] = ()
    about: bytes | None = None
    """The entry that it replaces, withdraws, disputes or answers."""
    reason: str = ""
    """Of a correction or a withdrawal: why it was made."""


class LateEntry(Value):
    """An entry that was recorded long after it happened."""

    id: bytes
    why: str
    """Why it counts as late."""


class OperationRecord(NotedAnswer, kw_only=True):
    """An operation's record, with the steps that are missing, late or answered no."""

    surgery: bytes
    patient: bytes
    closed: bool
    """Whether the operation's record was closed."""
    entries: tuple[OperationEntry, ...]
    missing: tuple[str, ...]
    """The steps that are not recorded."""
    late: tuple[LateEntry, ...]
    answered_no: tuple[str, ...]
    """The checks that were answered with no."""
    decided_at: str = ""
    """The place whose ledger decides whether its signatures count, if that is not known here."""
    closed_elsewhere: bool = False
    """Whether it was closed at ``decided_at``. ``closed`` covers only this ledger's closes."""
    withdrawn: bool = False
    """Whether the operation was withdrawn, such as a plan for the wrong patient."""
    corrected: str = ""
    """What the record says now, if the plan was amended."""
    outcome: str = ""
    """The outcome with which it was closed, such as ``done`` or ``died``."""
    later: tuple[OperationEntry, ...] = ()
    """Its later versions, withdrawals, disputes and implants, the oldest first."""
