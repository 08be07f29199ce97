"""What a function's hooks are given and return: its menu links, timeline entries and erasure.

``Function`` names the hooks. Nothing here loads a node.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from typing import Any

from p2pmed.exports import imported
from p2pmed.ledger.transaction import Entry
from p2pmed.values import Redacted, Value
from p2pmed.wire.codec import Wire
from p2pmed.world import Disk


class Link(Value):
    """A menu entry that leads to one of a function's pages."""

    path: str
    """The page's URL path."""
    label: str
    """In English; shown translated if the catalogue of the reader's language has it."""
    menu: str = "footer"
    """The destination whose tab it is: ``storeroom``, ``office``, ``settings``, or else the first;
    ``patient`` or ``living patient`` for a path with ``{handle}``."""
    act: str = ""
    """Ignored: ``Site.add(does=...)`` names the operation of a page's form."""


class Switch(Value, kw_only=True):
    """Makes a function optional: pages show it only where it is switched on."""

    places: tuple[str, ...] = ()
    """Roles of the facilities at which it is on from the start."""
    used: str = ""
    """The name of a table of the ledger: once it has a row, the function is on."""


class Withdrawal(Redacted, kw_only=True):
    """That an entry of a timeline should not have been written."""

    id: bytes
    """The id of the transaction that says so."""
    reason: str
    """Why the record was withdrawn."""


class Result(Redacted, kw_only=True):
    """A FHIR resource that represents one transaction in a patient's timeline."""

    id: bytes
    """The transaction's id."""
    author: bytes
    """The key of the device that wrote it."""
    resource: bytes
    """FHIR R4 JSON."""
    kind: str
    """The FHIR resource type."""
    occurred_ms: int | None
    """When it happened, in milliseconds since 1970, if that is known."""
    withdrawal: Withdrawal | None = None
    """The statement that the entry should not have been written, if there is one."""
    is_redacted: bool = False
    """The entry is closed to this device, and ``resource`` holds only what is no secret."""
    open_part: bytes = b""
    """What stands for the entry where closed entries are left out, if anything does."""


class TimelineSource(Value, kw_only=True):
    """Shows a function's own transactions in patients' timelines, and in their exports.

    Both callables first get what the function's service gets: the ``Desk``, or the node.
    """

    kinds: frozenset[str]
    """Names of the transaction types."""
    open: Callable[[Any, bytes, Sequence[Entry]], Awaitable[Sequence[Result]]]
    """Turns a patient's transactions into FHIR. One that it leaves out is shown as closed."""
    find: Callable[[Any, bytes], Sequence[Entry]] | None = None
    """Only for types whose envelope names no patient: finds those of one patient."""
    own_key: Callable[[Any, Entry, Any], bytes] | None = None
    """Only for such types that may be sealed as a secret: the key of one entry, if it was made
    from the given key of the patient; else empty."""
    matter: Callable[[Any, Entry], bytes] | None = None
    """Only for such types: what an entry shares with its corrections, which are closed with it;
    empty if it can have none."""
    recipients: Callable[[Any, Entry], Sequence[str]] | None = None
    """Only for such types: who else reads an entry, also when it is closed."""
    redacts: bool = False
    """``open`` also gets entries that were closed to this device; of its results for them, only
    redacted ones are shown."""
    changed_by: Callable[[Any, Entry], Sequence[bytes]] | None = None
    """For the feed of changes: given any transaction that names no patient, the ids of this
    source's entries whose FHIR it may change, as a cancellation does."""


class Erased(Redacted, kw_only=True):
    """Passed to a function's erasure hook: the patient's data of which it must delete its copies.

    The device signs its receipt only after every hook has returned. A hook may be called again for
    the same erasure: if it raised, and an application's hook at every start of the node. It runs on
    the node's loop, so it must be quick.
    """

    patient: bytes
    """The pseudonym."""
    wholly: bool
    """Whether the whole record goes, and not only single entries."""
    records: frozenset[bytes]
    """Ids of the patient's transactions that are erased, without the parts of long records."""
    losing_keys: tuple[tuple[Entry, Wire | None], ...]
    """Those whose keys are deleted in this step, with their bodies."""
    registration: bytes
    """The id of the patient's registration; empty if it is not here."""
    disk: Disk
    """The node's database: what a hook stages is committed together with the erasure."""


def load(name: str) -> Any:
    """The object that ``package.module:name`` names."""
    module, _, attribute = name.partition(":")
    return getattr(imported(module), attribute)
