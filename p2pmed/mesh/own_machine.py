"""An application's replicated state machine: a class with commands, as transaction types.

Each command is an ordered type. It runs on a layer above the state, which is kept only if the
command returns, so one that raises changes nothing. Its outcome is a row, from which the caller
reads it once the transaction is final. Arguments, rows and results are JSON with sorted keys,
checked against the class's annotations.

==========================================  ==========================================
``x/<machine>/r/`` + key                    a row
``x/<machine>/n``                           how many rows there are
``x/<machine>/o/`` + device (32) + slot     transaction id (32) + outcome (1) + JSON
==========================================  ==========================================
"""

from __future__ import annotations

import dataclasses
import inspect
import math
import re
from collections.abc import (
    Callable,
    Coroutine,
    Iterable,
    Iterator,
    Mapping,
    MutableMapping,
    Sequence,
)
from functools import cached_property, partial
from itertools import accumulate, pairwise
from typing import (
    Annotated,
    Any,
    ClassVar,
    Concatenate,
    Final,
    Generic,
    ParamSpec,
    Protocol,
    Self,
    TypeVar,
    get_args,
    get_origin,
    get_type_hints,
    overload,
)

import msgspec

from p2pmed.errors import (
    CommandFailed,
    ConfigError,
    InvalidTransaction,
    LocalProtocolError,
    StorageError,
)
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.ledger.state import Layer, Readable, View
from p2pmed.ledger.transaction import Entry
from p2pmed.sentences import say
from p2pmed.wire.codec import Wire

P = ParamSpec("P")
R = TypeVar("R")
V = TypeVar("V")
M = TypeVar("M", bound="Machine[Any]")

NAME_CHARS_MAX: Final = 30
"""Of a machine and of a command; together they name a transaction type."""
KEY_BYTES_MAX: Final = 128
VALUE_BYTES_MAX: Final = 16 * 1024
"""Of a row, of a result, and of the arguments of one call."""
WRITES_MAX: Final = 256
"""Rows that one command may change."""
DEPTH_MAX: Final = 32
"""Of nested values: where Python's own limit lies differs between versions."""
SLOTS: Final = 64
"""Commands that one device may have under way; each has one row for its outcome."""
REASON_CHARS_MAX: Final = 1_024

_RETURNED, _REFUSED, _RAISED = b"=", b"-", b"!"
_ENCODER: Final = msgspec.json.Encoder(order="deterministic")
_BINARY: Final = (bytes, bytearray, memoryview)
_STRINGS: Final = re.compile(rb'"(?:[^"\\]++|\\.)*+"?', re.DOTALL)
_BRACKETS: Final = re.compile(rb"[\[\]{}]")


class Call(Wire):
    """The body of a command."""

    slot: Annotated[int, msgspec.Meta(ge=0, lt=SLOTS)]
    arguments: Annotated[bytes, msgspec.Meta(max_length=VALUE_BYTES_MAX)]


class Caller(Protocol):
    """Orders the commands of one machine through a running node."""

    async def call(self, name: str, /, *args: Any, **kwargs: Any) -> Any: ...
    async def current(self) -> Readable: ...


class Machine(Generic[V]):
    """Base of a replicated state machine: ``rows`` with values of type ``V``, and commands.

    Every node runs every command, so a command may depend only on its arguments, ``rows``,
    ``sender`` and ``time_ms``. ``node.machine(cls)`` gives the object whose commands are awaited.
    """

    rows_max: ClassVar[int] = 100_000
    """A command that would make more rows fails."""

    rows: MutableMapping[str, V]
    """Inside a command: the state, in the order of its keys. Values are copies: assign them."""
    sender: bytes
    """Inside a command: the key of the device that called it."""
    time_ms: int
    """Inside a command: the block's time, in milliseconds since 1970."""

    _caller: Caller | None = None
    _rules: ClassVar[Rules]

    @classmethod
    def kinds(cls) -> tuple[Kind[Any], ...]:
        """Its transaction types, for ``open_node(kinds=...)``; ``join`` registers them itself."""
        return rules_of(cls).kinds

    async def read(self, prefix: str = "") -> dict[str, V]:
        """The rows whose keys begin with ``prefix``. Linearizable, so it waits for a quorum."""
        return dict(rules_of(type(self)).rows(await self._calling().current(), prefix))

    def _calling(self) -> Caller:
        if self._caller is None:
            raise LocalProtocolError(
                "commands and `read` are for the object that node.machine() gives",
                hint="inside a command, use self.rows and plain methods",
            )
        return self._caller


class Command(Generic[P, R]):
    """A method marked by ``command``; on the object of ``node.machine`` it is a coroutine."""

    def __init__(self, method: Callable[..., R], since: int) -> None:
        self.method = method
        self.since = since
        self.__doc__ = method.__doc__

    def __set_name__(self, owner: type, name: str) -> None:
        self.name = name

    @overload
    def __get__(self, machine: None, owner: type) -> Self: ...
    @overload
    def __get__(
        self, machine: Machine[Any], owner: type
    ) -> Callable[P, Coroutine[Any, Any, R]]: ...
    def __get__(self, machine: Machine[Any] | None, owner: type) -> Any:
        return self if machine is None else partial(machine._calling().call, self.name)

    @cached_property
    def signature(self) -> inspect.Signature:
        """Without ``self``."""
        return inspect.signature(partial(self.method, None))

    @cached_property
    def takes(self) -> Any:
        """The type of its arguments, as one tuple."""
        hints = get_type_hints(self.method, include_extras=True)
        return tuple[tuple(hints.get(name, Any) for name in self.signature.parameters)]  # type: ignore[misc]

    @cached_property
    def gives(self) -> Any:
        """The type of its result."""
        return get_type_hints(self.method, include_extras=True).get("return", Any)

    def run(self, machine: Machine[Any], arguments: bytes) -> bytes:
        """Run the method; its encoded result."""
        values = zip(self.signature.parameters, _decode(arguments, self.takes), strict=True)
        bound = inspect.BoundArguments(self.signature, dict(values))
        return _encode(self.method(machine, *bound.args, **bound.kwargs), self.gives)


class _Marks(Protocol):
    def __call__(self, method: Callable[Concatenate[M, P], R], /) -> Command[P, R]: ...


@overload
def command(method: Callable[Concatenate[M, P], R], /) -> Command[P, R]: ...
@overload
def command(*, since: int) -> _Marks: ...
def command(method: Callable[..., Any] | None = None, /, *, since: int = 1) -> Any:
    """Mark a method of a ``Machine`` as a command, which every node runs in the same order.

    A command that is added to a running network gets a ``since`` above all earlier ones.
    """
    return partial(Command, since=since) if method is None else Command(method, since)


class Rules:
    """The transaction types of one ``Machine``. Raises ``ConfigError`` if it cannot have any."""

    def __init__(self, machine: type[Machine[Any]]) -> None:
        self._machine = machine
        self.name = machine.__name__.lower()
        self._prefix = f"x/{self.name}/".encode()
        self._value = _value_type(machine)
        self._commands: dict[str, Command[Any, Any]] = dict(
            inspect.getmembers(machine, lambda member: isinstance(member, Command))
        )
        if not self._commands or not all(map(self._is_sound, self._commands.values())):
            raise ConfigError(
                say("{0} is no state machine", machine.__name__),
                hint="it needs commands: plain methods without *args, not called `read` or "
                "`kinds`, with names of up to 30 ASCII letters",
            )
        first = min(each.since for each in self._commands.values())
        self._kinds = {name: self._kind(name, each.since) for name, each in self._commands.items()}
        self._kinds["read"] = self._kind("read", first)
        self.kinds = tuple(self._kinds.values())

    def _is_sound(self, each: Command[Any, Any]) -> bool:
        parameters = each.signature.parameters.values()
        return (
            all(name.isascii() and len(name) <= NAME_CHARS_MAX for name in (self.name, each.name))
            and not hasattr(Machine, each.name)
            and not inspect.iscoroutinefunction(each.method)
            and all(one.kind not in (one.VAR_POSITIONAL, one.VAR_KEYWORD) for one in parameters)
        )

    def _kind(self, name: str, since: int) -> Kind[Any]:
        each = self._commands.get(name)
        return Kind(
            name=f"{self.name}.{name}",
            # The body's module says whose editions ``since`` counts: the application's.
            body=msgspec.defstruct(name, [], bases=(Call,), module=self._machine.__module__),
            check=partial(_check, each.takes if each else tuple[()]),
            apply=partial(self._apply, each) if each else lambda act, view: None,
            since=since,
            prunable=True,
        )

    def kind(self, name: str) -> Kind[Any]:
        """The type of a command, or that of ``read``."""
        return self._kinds[name]

    def arguments(self, name: str, args: Sequence[Any], kwargs: Mapping[str, Any]) -> bytes:
        """The arguments of a call, encoded. Raises ``TypeError`` or ``InvalidTransaction``."""
        each = self._commands[name]
        bound = each.signature.bind(*args, **kwargs)
        bound.apply_defaults()
        try:
            return _encode(tuple(bound.arguments.values()), each.takes)
        except (TypeError, ValueError, msgspec.MsgspecError) as error:
            raise InvalidTransaction(say("{0}: {1}", name, str(error))) from None

    def _apply(self, each: Command[Any, Any], act: Act[Call], view: View) -> None:
        if act.context.provisional:
            return  # nobody reads a machine's rows before they are final
        try:
            outcome, layer = self._run(each, act, view, Exception)
        except Exception:
            raise  # the clause below is only for what is no ordinary error
        except BaseException as stop:
            # SystemExit or the like. If the command raises it, it does so again, on every node
            # and after every restart. If a signal handler did, it must not get into the state.
            outcome, layer = self._run(each, act, view, BaseException)
            if outcome != _raised(stop):
                raise
        if outcome.startswith(_RETURNED):
            for key, value in layer.writes.items():
                if value is None:
                    view.delete(key)
                else:
                    view.put(key, value)
        view.put(self._outcome_key(act.entry, act.body.slot), act.entry.id + outcome)

    def _run(
        self, each: Command[Any, Any], act: Act[Call], view: View, caught: type[BaseException]
    ) -> tuple[bytes, Layer]:
        """The outcome of a command, and what it would write."""
        layer = Layer(view)
        machine = object.__new__(self._machine)
        machine.rows = _Rows(layer, self._prefix, self._value, self._machine.rows_max)
        machine.sender, machine.time_ms = act.entry.author, act.context.time_ms
        try:
            outcome = _RETURNED + each.run(machine, act.body.arguments)
        except (StorageError, MemoryError):
            raise  # this node's trouble, which the others do not share
        except CommandFailed as error:
            outcome = _REFUSED + str(error)[:REASON_CHARS_MAX].encode(errors="replace")
        except caught as error:
            outcome = _raised(error)
        return outcome, layer

    def _outcome_key(self, entry: Entry, slot: int) -> bytes:
        return self._prefix + b"o/" + entry.author + bytes([slot])

    def result(self, name: str, state: Readable, entry: Entry, slot: int) -> Any:
        """What a final command returned. Raises ``CommandFailed`` if it raised."""
        row = state.get(self._outcome_key(entry, slot)) or b""
        if row[:32] != entry.id:  # only a copy of this home can have used the slot meanwhile
            raise LocalProtocolError(say("{0} was run, but its result is gone", name))
        outcome, rest = row[32:33], row[33:]
        if outcome == _REFUSED:
            raise CommandFailed(rest.decode())
        if outcome == _RAISED:
            raise CommandFailed(say("{0} raised {1}, and changed nothing", name, rest.decode()))
        return _decode(rest, self._commands[name].gives)

    def rows(self, state: Readable, prefix: str = "") -> Iterator[tuple[str, Any]]:
        """The rows in ``state`` whose keys begin with ``prefix``."""
        start = self._prefix + b"r/"
        for key, raw in state.scan(start + prefix.encode()):
            yield key[len(start) :].decode(), msgspec.json.decode(raw, type=self._value)


def rules_of(machine: type[Machine[Any]]) -> Rules:
    """The rules of a class, made once: a registry knows a type by its body's class."""
    if "_rules" not in vars(machine):
        machine._rules = Rules(machine)
    return machine._rules


class _Rows(MutableMapping[str, Any]):
    """``Machine.rows``; what exceeds a limit raises ``CommandFailed``."""

    def __init__(self, layer: Layer, prefix: bytes, value: Any, rows_max: int) -> None:
        self._layer = layer
        self._start = prefix + b"r/"
        self._count = prefix + b"n"
        self._value = value
        self._rows_max = rows_max

    def __getitem__(self, key: str) -> Any:
        raw = self._layer.get(self._start + key.encode())
        if raw is None:
            raise KeyError(key)
        return msgspec.json.decode(raw, type=self._value)

    def __setitem__(self, key: str, value: Any) -> None:
        if len(key.encode()) > KEY_BYTES_MAX:
            raise _TooLarge("a key of more than {0} bytes", KEY_BYTES_MAX)
        self._write(key, _encode(value, self._value))

    def __delitem__(self, key: str) -> None:
        if key not in self:
            raise KeyError(key)
        self._write(key, None)

    def _write(self, key: str, raw: bytes | None) -> None:
        layer, place = self._layer, self._start + key.encode()
        count = len(self) + (raw is not None) - (layer.get(place) is not None)
        if count > self._rows_max:
            raise _TooLarge("more than {0} rows", self._rows_max)
        if place not in layer.writes and len(layer.writes) > WRITES_MAX:  # one is the count
            raise _TooLarge("more than {0} rows changed by one command", WRITES_MAX)
        layer.put(self._count, count.to_bytes(8, "big"))
        layer.writes[place] = raw

    def __iter__(self) -> Iterator[str]:
        return (key[len(self._start) :].decode() for key, _ in self._layer.scan(self._start))

    def __len__(self) -> int:
        return int.from_bytes(self._layer.get(self._count) or b"", "big")


def _raised(error: BaseException) -> bytes:
    """Only its class: the text may differ between Pythons, and the state must not."""
    return _RAISED + type(error).__name__[:REASON_CHARS_MAX].encode()


def _value_type(machine: type) -> Any:
    """The ``V`` that a class gave its ``Machine[V]``."""
    bases = (base for each in machine.__mro__ for base in vars(each).get("__orig_bases__", ()))
    given = next((get_args(base)[0] for base in bases if get_origin(base) is Machine), Any)
    return Any if isinstance(given, TypeVar) else given


def _check(takes: Any, act: Act[Call], view: View) -> Checked:
    try:
        _decode(act.body.arguments, takes)
    except (ValueError, msgspec.MsgspecError):
        return Rejection.MALFORMED
    return None


def _encode(value: Any, kind: Any) -> bytes:
    """JSON that reads back as ``kind``."""
    raw = _ENCODER.encode(value)
    _decode(raw, kind)
    _check_writable(value)
    # JSON alone takes bytes and their Base64 text for each other.
    msgspec.convert(msgspec.to_builtins(value, builtin_types=_BINARY), kind, builtin_types=_BINARY)
    return raw


def _check_writable(value: Any) -> None:
    """Refuse NaN, which would become None, and sets of sets, whose order differs between nodes."""
    if isinstance(value, float) and not math.isfinite(value):
        raise msgspec.ValidationError("Expected a finite `float`")
    if isinstance(value, set | frozenset) and not all(a < b for a, b in pairwise(sorted(value))):
        raise msgspec.ValidationError("Expected a `set` that can be sorted")
    for part in _parts(value):
        _check_writable(part)


def _parts(value: Any) -> Iterable[Any]:
    if isinstance(value, dict):
        return value.values()
    if isinstance(value, list | tuple | set | frozenset):
        return value
    if isinstance(value, msgspec.Struct):
        return msgspec.structs.astuple(value)
    fields = (
        dataclasses.fields(value)
        if dataclasses.is_dataclass(value)
        else getattr(value, "__attrs_attrs__", ())
    )
    return [getattr(value, field.name, None) for field in fields]


def _decode(raw: bytes, kind: Any) -> Any:
    if len(raw) > VALUE_BYTES_MAX:
        raise _TooLarge("a value of more than {0} bytes", VALUE_BYTES_MAX)
    brackets = _BRACKETS.findall(_STRINGS.sub(b"", raw))
    if max(accumulate(1 if each in b"[{" else -1 for each in brackets), default=0) > DEPTH_MAX:
        raise _TooLarge("a value nested more than {0} deep", DEPTH_MAX)
    return msgspec.json.decode(raw, type=kind)


class _TooLarge(CommandFailed, ValueError):
    """A limit was exceeded. The text is part of the state, so it must never be reworded."""

    def __init__(self, text: str, limit: int) -> None:
        super().__init__(text.format(limit))
