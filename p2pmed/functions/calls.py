"""Wrap calls of service operations (``@act`` methods) in argument checks and hooks.

Its arguments are checked by their annotations. If no other operation is running, the call belongs
to the request itself: its way's rules apply, the node's ``OperationHost`` runs applications' hooks
and the flush, and the answer gets the notes. What an operation calls in turn is its own business.
"""

from __future__ import annotations

import inspect
import re
from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping, Sequence
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    contextmanager,
    nullcontext,
)
from functools import cached_property, partial, wraps
from typing import TYPE_CHECKING, Any, Final, Protocol
from weakref import WeakValueDictionary

from p2pmed.errors import (
    REQUEST_ERRORS,
    Invalid,
    InvalidArgument,
    NotFound,
    OutOfReach,
    P2pmedError,
)
from p2pmed.functions.completeness import PatientsAnswer, is_about_many, with_completeness
from p2pmed.functions.incomplete import Incomplete
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.notes import has_field, with_notes
from p2pmed.functions.parameters import Says
from p2pmed.functions.program_arguments import CheckedSignature, mark_checked
from p2pmed.functions.roles import CARE, StaffRoles
from p2pmed.ledger.partly import is_partial, skipping_unreachable
from p2pmed.request import (
    PYTHON,
    OperationCall,
    Shown,
    WayIn,
    calling,
    changed_request,
    current_request,
    open_request,
    running_call,
    way_in,
)
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.functions.function import DeclaredOperation, act
    from p2pmed.functions.parameters import Parameter

_OPTION: Final = re.compile(r"\(--([a-z-]+)(?:, [^)]*)?\)")


class OperationHost(Protocol):
    """Lets a node run its own code, such as plugins' hooks, around a service's operations."""

    def around(self, marked: act, call: OperationCall) -> AbstractContextManager[object]:
        """Return a context manager that runs the node's hooks around a synchronous operation."""

    def around_awaited(
        self, marked: act, call: OperationCall, roles: StaffRoles | None = None
    ) -> AbstractAsyncContextManager[object]:
        """Return a context manager that runs the node's hooks around an awaited operation.

        ``roles`` may call it in place of the operation's own.
        """

    def turn(
        self, marked: act, method: str, given: Mapping[str, Any], instead: TurnMode | None = None
    ) -> AbstractAsyncContextManager[object]:
        """Return a context manager that keeps other calls from between its checks and writes."""

    def must_flush(self, marked: act) -> bool:
        """Whether the disk must be flushed after the operation, to save its local writes.

        These are rows that no transaction makes durable.
        """

    def refuse_anothers(self, argument: str, record: bytes, patient: bytes) -> None:
        """Raise ``InvalidArgument`` if ``record`` belongs to a patient other than ``patient``."""

    def refuse_unknown(self, patient: bytes) -> None:
        """Raise ``NotFound`` if nobody has this pseudonym, as far as this device can tell."""

    async def awaited(self) -> Collection[Incomplete]:
        """Find what this device still waits for, which any list of patients may therefore lack."""

    def awaited_now(self) -> Collection[Incomplete]:
        """As ``awaited``, for a synchronous operation: it does not yield to other tasks."""

    def may_lack_patients(self) -> bool:
        """Whether this facility lost or restored a laptop, and nobody knows what is missing."""

    def has_role(self, roles: StaffRoles) -> bool:
        """Whether the person for whom this task works has one of these roles, or is not limited."""

    def adopt(self, part: object) -> None:
        """Run the same hooks around the operations of ``part``, a helper object of the service."""


HOSTS: Final[WeakValueDictionary[int, OperationHost]] = WeakValueDictionary()
"""Each service's host, by the service's ``id``. The host keeps its service alive."""


class _Admitted(Redacted):
    """A call's converted arguments, and the context manager that ``within`` makes for it."""

    by_place: tuple[Any, ...]
    named: dict[str, Any]
    within: AbstractContextManager[object]

    @property
    def host(self) -> OperationHost | None:
        return HOSTS.get(id(self.by_place[0])) if self.by_place else None


class _CheckedMethod:
    """The checks of one ``@act`` method; its declaration is evaluated at the first call."""

    def __init__(
        self, method: Callable[..., Any], marked: act, declare: Callable[[], DeclaredOperation]
    ) -> None:
        self._marked, self._declare = marked, declare
        self.is_built_in = method.__module__.startswith("p2pmed.")
        self._signature = CheckedSignature(method, is_built_in=self.is_built_in)
        self._checks = _checks(inspect.unwrap(method))

    @cached_property
    def _declared(self) -> DeclaredOperation:
        return self._declare()

    @cached_property
    def _limited(self) -> Sequence[Parameter]:
        """An application's method that is no command can still be called, and has no limits."""
        try:
            return self._declared.parameters
        except Exception:
            if self.is_built_in:
                raise
            return ()

    @cached_property
    def _goes_on(self) -> bool | None:
        """Whether it goes on without old records; ``None`` leaves that to its caller."""
        if self._marked.partly or not self.is_built_in:
            return self._marked.partly
        names_file = any(each.is_path for each in self._declared.parameters)
        return False if self._declared.changes or names_file else None

    @cached_property
    def _around_names(self) -> Sequence[str]:
        """The arguments that belong to its ``within`` block."""
        return [*inspect.signature(self._marked.within).parameters] if self._marked.within else ()

    def admitted(self, by_place: tuple[Any, ...], named: dict[str, Any]) -> _Admitted:
        """Check the caller's roles, and convert the arguments for the method."""
        request = open_request()
        is_asked = request is not None and request.way.checks_roles and running_call() is None
        # The default roles of a change depend on its function, and the page's button checks them.
        if request and is_asked and (self._marked.roles or not self._declared.changes):
            request.require(self._declared.roles)
        around = {name: named.pop(name) for name in self._around_names if name in named}
        if self.is_built_in:
            self._signature.check_names(named)
            if callable(report := named.get(self._marked.progress)):
                named[self._marked.progress] = _with_signature_hint(report)
        by_place, named = self._signature.converted(by_place, named)
        if around and self._marked.within:
            around = CheckedSignature(self._marked.within).converted((), around)[1]
            return _Admitted(by_place, named, self._marked.within(**around))
        return _Admitted(by_place, named, nullcontext())

    @contextmanager
    def running(self, requested: _Admitted, own: OperationCall | None) -> Iterator[None]:
        """Check a call's arguments, and return the context that marks its operation as running."""
        given, call = self._signature.by_name(requested.by_place, requested.named), running_call()
        for argument, check in self._checks:
            if (value := given.get(argument)) is not None:
                check(value)
        _note_patient(call, given)
        host = requested.host
        if own is not None:
            self._check_limits(given)
        if host and call and self.is_built_in and (own or not call.is_built_in):
            self._check_owner(given, host)
        if host and call and not own and not self.is_built_in:
            call.must_flush |= host.must_flush(self._marked)
        try:
            with _reaching(self._goes_on), self._showing(host), requested.within:
                with self._for_known_patients(given, host, own):
                    yield
                if own is not None and is_partial():
                    own.notes |= {"record_incomplete": True, "out_of_reach": True}
        except REQUEST_ERRORS as error:
            error.field = self._declared.argument_at_fault(error, given) or error.field
            error.field = _as_given(error.field, given)
            _name_keywords(error, self._declared.parameters, own)
            raise
        if own is not None and (request := open_request()) and self._counts_as_done(request.way):
            request.note_change()

    def run(self, method: Callable[..., Any], requested: _Admitted) -> Any:
        """Call a synchronous method."""
        answer = method(*requested.by_place, **requested.named)
        return _saying_if_complete_now(answer, requested.host if self.is_built_in else None)

    async def in_turn(self, method: Callable[..., Any], requested: _Admitted) -> Any:
        """Await the method; a built-in one waits for its turn first."""
        host, given = requested.host, self._signature.by_name(requested.by_place, requested.named)
        async with host.turn(self._marked, method.__name__, given) if host else nullcontext():
            if host and self._is_about_many:
                return await _saying_if_complete(
                    partial(method, *requested.by_place, **requested.named), host
                )
            return await method(*requested.by_place, **requested.named)

    @cached_property
    def _is_about_many(self) -> bool:
        return self.is_built_in and is_about_many(self._declared.answer)

    def _showing(self, host: OperationHost | None) -> AbstractContextManager[object]:
        """Limit what an application's operation decrypts; lift that for a built-in one's roles."""
        if self.is_built_in:
            is_lifted = current_request().shown and host and host.has_role(self._declared.roles)
            return changed_request(shown=None) if is_lifted else nullcontext()
        if host is None or not way_in().checks_roles or host.has_role(CARE):
            return nullcontext()
        # The roles of a change may be its function's, and were checked before.
        names_role = (
            host.has_role(self._marked.roles) if self._marked.roles else self._declared.changes
        )
        return changed_request(shown=Shown.ORDINARY if names_role else Shown.IDENTITY)

    def _counts_as_done(self, way: WayIn) -> bool:
        """Whether it is a change without a transaction. A built-in page keeps track itself."""
        is_change = self._declared.does and not self._declared.writes
        return bool(is_change) and (way.name == PYTHON.name or not self.is_built_in)

    def _check_limits(self, given: Mapping[str, Any]) -> None:
        for each in self._limited:
            try:
                each.check(given.get(each.argument))
            except Invalid as error:
                raise InvalidArgument(
                    error.sentence, code=error.code, field=each.argument
                ) from None

    @contextmanager
    def _for_known_patients(
        self, given: Mapping[str, Any], host: OperationHost | None, own: OperationCall | None
    ) -> Iterator[None]:
        """A change is refused before it begins; a reading may first fetch a visitor's record."""
        if host is None or own is None:
            yield
            return
        if not self._declared.changes:
            yield
        for each in self._declared.parameters:
            value = given.get(each.argument) if each.says.is_patient else None
            for patient in value if isinstance(value, tuple | list) else [value]:
                if patient and isinstance(patient, bytes):
                    host.refuse_unknown(patient)
        if self._declared.changes:
            yield

    def _check_owner(self, given: Mapping[str, Any], host: OperationHost) -> None:
        patient = given.get("patient")
        for each in self._declared.parameters if isinstance(patient, bytes) else ():
            if each.says.of == "patient" and isinstance(record := given.get(each.argument), bytes):
                host.refuse_anothers(each.argument, record, given["patient"])


def _as_given(field: str, given: Mapping[str, Any]) -> str:
    """The name that a field of a form has in the value which a program gave."""
    if way_in().name != PYTHON.name or field in given:
        return field
    names = (getattr(type(each), "FORM_NAMES", {}) for each in given.values())
    return next((each[field] for each in names if field in each), field)


def _name_keywords(
    error: P2pmedError, parameters: Sequence[Parameter], own: OperationCall | None
) -> None:
    """Tell a program the method's own keywords, where an error names a command's options."""
    if own is None or way_in().name != PYTHON.name:
        return
    keywords = {each.option: each.argument for each in parameters if each.option}
    if people := next((each for each in parameters if each.says.form == "people"), None):
        keywords["person"] = people.argument
        error.field = people.argument if error.field == people.name else error.field

    def keyword(option: re.Match[str]) -> str:
        return f"(`{keywords[option[1]]}=`)" if option[1] in keywords else option[0]

    if (hint := _OPTION.sub(keyword, error.hint)) != error.hint:
        error.reword_hint(hint)


def _with_signature_hint(report: Callable[..., object]) -> Callable[..., object]:
    """Give a progress callback only the amount done and the total, unless it takes all figures.

    Operations differ in what else they tell, and a ``TypeError`` would end their work half-way.
    """

    def tell(*figures: object, **more: object) -> object:
        try:
            inspect.signature(report).bind(*figures, **more)
        except TypeError, ValueError:  # the latter if it has no signature, as ``print``
            return report(*figures[:2])
        return report(*figures, **more)

    return tell


def checking(
    method: Callable[..., Any], marked: act, declare: Callable[[], DeclaredOperation]
) -> Callable[..., Any]:
    """Wrap ``method`` in the argument checks, role checks and hooks of an operation."""
    checked = _CheckedMethod(method, marked, declare)

    @wraps(method)
    def called(*by_place: Any, **named: Any) -> Any:
        requested = checked.admitted(by_place, named)
        if running_call():
            with checked.running(requested, None):
                return _noting_partial_save(checked.run(method, requested))
        host = requested.host
        with (
            calling(is_built_in=checked.is_built_in) as call,
            host.around(marked, call) if host else nullcontext(),
            checked.running(requested, call),
        ):
            answer = checked.run(method, requested)
        return _finished(answer, call)

    @wraps(method)
    async def awaited(*by_place: Any, **named: Any) -> Any:
        requested = checked.admitted(by_place, named)
        if running_call():
            with checked.running(requested, None):
                return _noting_partial_save(await checked.in_turn(method, requested))
        host = requested.host
        with calling(is_built_in=checked.is_built_in) as call:
            async with host.around_awaited(marked, call) if host else nullcontext():
                with checked.running(requested, call):
                    answer = await checked.in_turn(method, requested)
        return _finished(answer, call)

    wrapper = awaited if inspect.iscoroutinefunction(method) else called
    mark_checked(wrapper)
    return wrapper


type RolesOfCall = Callable[[Mapping[str, Any]], StaffRoles | None]
"""From a call's arguments by name, the roles that may make it; ``None`` for its operation's."""


def checking_as(
    method: Callable[..., Any],
    mark: Callable[[object], act],
    own_lock_mode: TurnMode | None = None,
    roles: RolesOfCall | None = None,
) -> Callable[..., Any]:
    """Wrap a method so that plugins treat each call of it as a given API operation.

    ``mark`` finds that operation.
    Its result also gets that operation's warnings.
    """
    signature = CheckedSignature(method)
    returns_many = _returns_many_patients(method)

    @wraps(method)
    def called(service: object, /, *by_place: Any, **named: Any) -> Any:
        host = HOSTS.get(id(service))
        if host is None or running_call():
            return _saying_if_complete_now(method(service, *by_place, **named), host)
        with calling(is_built_in=True) as call, host.around(mark(service), call):
            answer = _saying_if_complete_now(method(service, *by_place, **named), host)
        return _finished(answer, call)

    @wraps(method)
    async def awaited(service: object, /, *by_place: Any, **named: Any) -> Any:
        host = HOSTS.get(id(service))
        if host is None:
            return await method(service, *by_place, **named)
        given = signature.by_name((service, *by_place), named)
        write_lock = host.turn(mark(service), method.__name__, given, own_lock_mode)
        ask = partial(method, service, *by_place, **named)
        if returns_many:
            ask = partial(_saying_if_complete, ask, host)
        if running_call():
            async with write_lock:
                return await ask()
        needed = roles(given) if roles else None
        with calling(is_built_in=True) as call:
            async with host.around_awaited(mark(service), call, needed), write_lock:
                answer = await ask()
        return _finished(answer, call)

    return awaited if inspect.iscoroutinefunction(method) else called


def _returns_many_patients(method: Callable[..., Any]) -> bool:
    """Only the name is looked up: evaluating all annotations would slow each import."""
    name = str(inspect.get_annotations(method).get("return")).partition("[")[0]
    answer = getattr(method, "__globals__", {}).get(name)
    return is_about_many(answer)


async def _saying_if_complete(ask: Callable[[], Awaitable[Any]], host: OperationHost) -> Any:
    # Asked first: what arrives while the method reads may be too late for its answer.
    awaited = await host.awaited()
    return _with_devices_reasons(await ask(), host, awaited)


def _saying_if_complete_now(answer: Any, host: OperationHost | None) -> Any:
    if host is None or not isinstance(answer, PatientsAnswer):
        return answer
    return _with_devices_reasons(answer, host, host.awaited_now())


def _with_devices_reasons(answer: Any, host: OperationHost, awaited: Collection[Incomplete]) -> Any:
    """Add to a ``PatientsAnswer`` the reasons that hold for every list on this device."""
    if not isinstance(answer, PatientsAnswer):  # the operation was asked for one of the many
        return answer
    reasons = {*awaited}
    notes = call.notes if (call := running_call()) else {}
    if reasons:
        notes["record_incomplete"] = True
    # A loss sets no note here: those of the records that it concerns have one already.
    if is_partial() or host.may_lack_patients():
        reasons.add(Incomplete.RECORDS_AWAITED)
    return with_completeness(answer, notes, reasons)


def _finished(answer: Any, call: OperationCall) -> Any:
    if (request := open_request()) and request.notes is not None:
        request.notes.add(call)
    return with_notes(with_completeness(answer, call.notes), call)


def _checks(method: Callable[..., Any]) -> list[tuple[str, Callable[[Any], object]]]:
    """By argument. Only names are looked up: evaluating all annotations would slow each import."""
    known = getattr(method, "__globals__", {})
    return [
        (argument, note.check)
        for argument, hint in inspect.get_annotations(method).items()
        for each in (map(known.get, re.findall(r"\w+", hint)) if isinstance(hint, str) else [hint])
        for note in getattr(each, "__metadata__", ())
        if isinstance(note, Says) and note.check
    ]


@contextmanager
def _reaching(goes_on: bool | None) -> Iterator[None]:
    with nullcontext() if goes_on is None else skipping_unreachable(goes_on, binds=True):
        try:
            yield
        except NotFound as error:
            if is_partial():  # it may well be there
                raise OutOfReach from error
            raise


def _noting_partial_save(answer: Any) -> Any:
    can_report = is_partial() and has_field(answer, "record_incomplete")
    return replace(answer, record_incomplete=True) if can_report else answer


def _note_patient(call: OperationCall | None, given: Mapping[str, Any]) -> None:
    if call and not call.patient and isinstance(patient := given.get("patient"), bytes):
        call.patient = patient
