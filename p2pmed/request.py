"""Task-local context of the current request: its interface (web, CLI), user and progress.

One context variable holds one immutable value. A block changes fields of it with
``changed_request``, and a task inherits them from the block that started it.
``docs/develop/requests.md`` shows the way of a request; ``WAYS`` lists the interfaces.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from enum import Enum, auto
from typing import Any, Final

from p2pmed.values import MutableStruct, Redacted, Value, field, replace


class WayIn(Value, kw_only=True):
    """An interface through which requests arrive, such as the web pages.

    It says who asks and how an answer is worded. No safety check depends on it.
    """

    name: str
    checks_roles: bool = False
    """The staff roles of each operation are required."""
    finds_names: bool = False
    """A name or first digits may stand for an id."""
    is_page: bool = False
    """Its answers are shown on a page, which words them in its own way."""
    without_hooks: tuple[str, ...] = ()
    """What enters no ``Application.operation``; its writes still pass ``before_write``."""


_SYNCHRONOUS: Final = ("synchronous calls",)
PYTHON: Final = WayIn(
    name="Python",
    without_hooks=(*_SYNCHRONOUS, "node.submit of a transaction", "consent.rotate", "cards.renew"),
)
COMMAND: Final = WayIn(name="command, HTTP", checks_roles=True, finds_names=True)
PAGE: Final = replace(COMMAND, name="page", is_page=True, without_hooks=_SYNCHRONOUS)
PATIENTS_PAGE: Final = WayIn(name="patient's page", is_page=True, without_hooks=_SYNCHRONOUS)
FHIR: Final = WayIn(name="FHIR, EPCIS", without_hooks=("reads", "queries", "subscriptions"))
BACKGROUND: Final = WayIn(name="HL7 port, folder", without_hooks=("everything",))
"""Messages are filed unattended, outside any request: no sender waits for a hook's refusal."""
WAYS: Final = (PYTHON, COMMAND, PAGE, PATIENTS_PAGE, FHIR, BACKGROUND)


class Shown(Enum):
    """How much of a record an application's code opens for a role that reads no records.

    Built-in pages and operations choose for themselves what each role sees.
    """

    IDENTITY = auto()
    """It names no roles: only who the patient is."""
    ORDINARY = auto()
    """It names this role: everything but restricted entries."""


class OpenRequest(MutableStruct, kw_only=True, eq=False):
    """A request in progress, such as one command or one page load, with all its operations."""

    way: WayIn
    require: Callable[[Any], None] = lambda roles: None
    """Raises for a person who has none of these ``StaffRoles``."""
    note_change: Callable[[], None] = lambda: None
    """Counts the request as done, though it has written no transaction."""
    notes: Any = None
    """The ``RequestNotes`` of its operations, for a program that wants them."""
    is_over: bool = False


class OperationCall(MutableStruct, kw_only=True, eq=False):
    """The state of one top-level operation of a request, shared with the operations it calls."""

    is_built_in: bool
    notes: dict[str, Any] = field(default_factory=dict)
    """JSON values that are added to its answer."""
    as_of: Any = None
    """The note ``as_of`` as an ``AsOf``."""
    patient: bytes = b""
    """The first patient that it, or an operation that it calls, was given."""
    must_flush: bool = False
    only_reads: str = ""
    """The name of an application's operation that all staff may call because it only reads."""
    is_over: bool = False

    def __repr__(self) -> str:
        return "<OperationCall>"


class RequestContext(Redacted, kw_only=True):
    """The task-local state of the running request, such as the user and the current operation.

    The values of higher layers are opaque at this level.
    """

    opened: OpenRequest | None = None
    call: OperationCall | None = None
    turn: Any = None
    """The ``WriteLock`` of the built-in operation that is changing something."""

    # --- who asks ---
    origin: str = ""
    """The network address, for the security log."""
    served: Any = None
    """The ``SignedIn`` person."""
    needs_sign_in: bool = False
    """It is a command or a page, which never works as the device."""
    acting: bytes | None = None
    """The person in whose name a program works; empty for the device."""
    token: Any = None
    """The ``Token`` by which a program asks over HTTP."""
    shown: Shown | None = None
    """What an application's page or operation may decrypt for a person who treats nobody."""
    limit: Any = None
    """The one patient whose resources a FHIR client may read."""

    # --- what it has done and chosen ---
    attempt: Any = None
    """The ``Attempt`` that recognises the request if it is repeated."""
    saved: Any = None
    """Its ``SavedEntries``, which an error must name."""
    reading: Any = None
    """How its readings are audited, and which cards were presented."""
    written: Any = None
    """The types that it has written, for the guard against linking a patient."""
    choices: Any = None
    """The texts that its writer restricts or leaves open."""
    positions: Any = None
    """While it makes a chart: the order in which the records were written."""
    load: Any = None
    """The ``Run`` of the table that it previews or loads."""

    # --- what its caller is told; each is None while nobody collects it ---
    watchers: Sequence[Callable[[bytes], None]] = ()
    """They hear whose records this request opens."""
    found: list[dict[str, str]] | None = None
    """Patients that were found by part of a name."""
    still_read: list[Any] | None = None
    """Entries that should have been restricted with a new one, and stay open."""
    ended_tokens: list[Any] | None = None


_CURRENT: Final = ContextVar("request", default=RequestContext())  # noqa: B039 (it is immutable)
current_request: Final = _CURRENT.get
"""The ``RequestContext`` of the running task."""


def change(**fields: Any) -> None:
    """Set fields of the request for the rest of the running task."""
    _CURRENT.set(replace(current_request(), **fields))


class changed_request:  # noqa: N801 (used as a function; a generator would slow every call)
    """Override fields of the current request context for the length of a ``with`` block.

    Blocks that set different fields need not nest.
    """

    __slots__ = ("_before", "_fields")

    def __init__(self, **fields: Any) -> None:
        self._fields = fields

    def __enter__(self) -> None:
        now = current_request()
        self._before = {name: getattr(now, name) for name in self._fields}
        _CURRENT.set(replace(now, **self._fields))

    def __exit__(self, *_: object) -> None:
        change(**self._before)


@contextmanager
def opening(request: OpenRequest) -> Iterator[OpenRequest]:
    """Make ``request`` the current request for the length of a ``with`` block.

    Tasks that outlive the block no longer belong to any request.
    """
    with changed_request(opened=request, call=None):
        try:
            yield request
        finally:
            request.is_over = True


@contextmanager
def calling(*, is_built_in: bool) -> Iterator[OperationCall]:
    """Set a new ``OperationCall`` as the request's current operation for a ``with`` block."""
    with changed_request(call=(call := OperationCall(is_built_in=is_built_in))):
        try:
            yield call
        finally:
            call.is_over = True


def open_request() -> OpenRequest | None:
    """Return the request being handled; ``None`` in direct Python calls and background tasks."""
    found = current_request().opened
    return None if found is None or found.is_over else found


def running_call() -> OperationCall | None:
    """The operation within which this task runs, if any."""
    found = current_request().call
    return None if found is None or found.is_over else found


def way_in() -> WayIn:
    """The interface by which the running request arrived; ``PYTHON`` if there is none."""
    return found.way if (found := open_request()) else PYTHON
