"""An application's replicated state machine: a class with commands, as transaction types.

A command collects its writes, which are kept only if it returns, so one that raises changes
nothing. Its outcome is a row, from which the caller reads it once the transaction is final.

From edition 7 calls travel in groups (``machines/groups.py``). Before it, each command is a
transaction type of its own, with a row ``o/`` + device + slot for its outcome; those types stay,
for they name the application's rules. All rows: ``spec/machines.md``.
"""

from __future__ import annotations

import copy
import inspect
import traceback
from collections.abc import (
    AsyncGenerator,
    Callable,
    Coroutine,
    Iterable,
    Iterator,
    Mapping,
    MutableMapping,
    Sequence,
)
from contextlib import AbstractAsyncContextManager
from functools import cached_property, lru_cache, partial
from itertools import islice, takewhile
from typing import (
    TYPE_CHECKING,
    Annotated,
    Any,
    ClassVar,
    Concatenate,
    Final,
    NoReturn,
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
    Conflict,
    InvalidTransaction,
    LocalProtocolError,
    StorageError,
)
from p2pmed.functions.checked_values import require_text
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.traits import NotSealed
from p2pmed.ledger.state import EmptyState, Layer, Readable, View
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.machines import (
    answers,
    brought_rows,
    conflicts,
    groups,
    origins,
    restatement,
    villages,
)
from p2pmed.mesh.machines.failures import RAISED, REFUSED, raised, refused
from p2pmed.mesh.machines.groups import RETURNED, Effect
from p2pmed.mesh.machines.history import History
from p2pmed.mesh.machines.leases import Tokens
from p2pmed.mesh.machines.results import Answer, Overturned
from p2pmed.mesh.machines.rows import (
    DELETES_MAX,
    KEY_BYTES_MAX,
    ChangeDropped,
    CommandRows,
    FieldDropped,
    RowStore,
    WatchedRows,
)
from p2pmed.mesh.machines.schema import (
    VERSION_MAX,
    Part,
    Schema,
    Type,
    can_follow,
    fits,
    narrow,
    read_schema,
    type_of,
)
from p2pmed.mesh.machines.values import (
    ENCODER,
    VALUE_BYTES_MAX,
    Json,
    contains_itself,
    require_known_fields,
    without_defaults,
)
from p2pmed.sentences import say
from p2pmed.values import Redacted, Value, replace
from p2pmed.wire.codec import Wire
from p2pmed.wire.hashing import labelled_digest

P = ParamSpec("P")
R = TypeVar("R")
V = TypeVar("V")
M = TypeVar("M", bound="Machine[Any]")

NAME_CHARS_MAX: Final = 30
"""Of a machine and of a command; together they name a transaction type."""
RESERVED: Final = frozenset({"read", "kinds", "rows_max", "_caller", "_calling"})
"""No command has such a name. One may hide any other method of ``Machine``."""
SLOTS: Final = 64
"""Before edition 7: commands that one device may have under way, each with a row."""
FAILURES_MAX: Final = 1_024
"""The most exceptions of commands, and traces of groups, that are kept for their callers."""

Executor = Callable[[str, bytes, int, Schema | None, int | None], Effect]
"""Runs a command, given its name, its arguments and its place in the transaction; the older types
by which it must act, if any; and the number of rows, if the state does not have that yet."""


class Call(Wire):
    """The body of a command before edition 7."""

    slot: Annotated[int, msgspec.Meta(ge=0, lt=SLOTS)]
    arguments: Annotated[bytes, msgspec.Meta(max_length=VALUE_BYTES_MAX)]


class Rows(dict[str, V]):
    """The result of ``Machine.read``: a ``dict`` of rows that also has their ``revision``."""

    def __init__(
        self,
        rows: Iterable[tuple[str, V]],
        revision: int,
        *,
        may_be_stale: bool,
        next_key: str | None = None,
    ) -> None:
        super().__init__(rows)
        self.next_key = next_key
        """The ``start`` of the next page; ``None`` if ``limit`` left no row out."""
        self.revision = revision
        """Of the last change that they include; pass it to ``Machine.watch``."""
        self.may_be_stale = may_be_stale
        """Whether they were read without asking a quorum."""


class Change[V](Redacted, kw_only=True):
    """One changed row, from ``Machine.watch``."""

    key: str
    """The row's key."""
    value: V | None
    """``None`` if the row was deleted."""
    deleted: bool
    """Whether the row was deleted."""
    revision: int
    """The same for all rows that one command changed."""


class Lease(Value, kw_only=True):
    """A lease that this program holds, from ``Machine.lease``."""

    name: str
    """The name under which the lease was requested."""
    token: int
    """The fencing token: greater than that of every earlier holder."""


class LeaseLost(Conflict):
    """A lease could not be renewed in time, so its block was cancelled."""


class Span(Value):
    """Which rows a read wants: see ``Machine.read``."""

    prefix: str = ""
    start: str = ""
    end: str | None = None
    limit: int | None = None


class Caller(Protocol):
    """Carries out what a program asks of one machine."""

    async def call(
        self, name: str, args: Sequence[Any], kwargs: Mapping[str, Any], key: bytes
    ) -> Any: ...
    async def answer(
        self, name: str, args: Sequence[Any], kwargs: Mapping[str, Any], key: bytes
    ) -> Answer[Any]: ...
    async def read(self, span: Span, *, local: bool) -> Rows[Any]: ...
    def overturned(self) -> AsyncGenerator[Overturned]: ...
    async def purge(self) -> None: ...
    def places(self) -> list[str]: ...
    def watch(self, prefix: str, after: int | None) -> AsyncGenerator[Change[Any]]: ...
    def lease(self, name: str, seconds: float) -> AbstractAsyncContextManager[Lease]: ...
    def waiting_for(self) -> str: ...


class Machine[V]:
    """Base of a replicated state machine: ``rows`` with values of type ``V``, and commands.

    A command may depend only on its arguments, ``rows``, ``leases``, ``sender`` and ``time_ms``.
    ``node.machine(cls)`` gives the object whose commands are awaited. An object that you make
    yourself runs them on its own ``rows``, without a node: use that in unit tests.

    ``class Beds(Machine[Bed], version=2)`` declares a change that needs ``migrate_row``. The
    ledger knows a machine by its class's name; a renamed class says ``stored_as="Beds"``.
    """

    rows_max: ClassVar[int] = 100_000
    """A command that would make more rows fails."""

    sender: bytes = bytes(32)
    """Inside a command: the key of the device that called it."""
    time_ms: int = 0
    """Inside a command: the block's time, in milliseconds since 1970."""

    _caller: Caller | None = None
    _once_key: bytes = b""
    _leases_of: Callable[[], Mapping[str, int]] | None = None
    """Set while a command runs on this object."""
    _class_version: ClassVar[int] = 1
    _stored_as: ClassVar[str] = ""
    _rules: ClassVar[Rules]

    def __init_subclass__(
        cls, *, version: int | None = None, stored_as: str = "", **others: Any
    ) -> None:
        super().__init_subclass__(**others)
        cls._stored_as = stored_as
        if version is not None:
            if not isinstance(version, int) or not 1 <= version <= VERSION_MAX:
                raise ConfigError(say("{0} is a number from 1 to {1}", "version", VERSION_MAX))
            cls._class_version = version

    if TYPE_CHECKING:
        rows: MutableMapping[str, V]
        """Inside a command: the state, in the order of its keys. Assign values to change it."""
        leases: Mapping[str, int]
        """Inside a command: the fencing token of each lease that is held now."""
    else:

        @cached_property
        def rows(self):
            """Inside a command: the state, in the order of its keys. Assign values to change it."""
            if self._caller is not None:
                raise AttributeError("`rows` exists only inside a command: use `await read()`")
            return {}

        @cached_property
        def leases(self):
            """Inside a command: the fencing token of each lease that is held now."""
            if self._caller is not None:
                raise AttributeError("`leases` exists only inside a command")
            return self._leases_of() if self._leases_of else {}

    @classmethod
    def kinds(cls) -> tuple[Kind[Any], ...]:
        """Its transaction types, for ``open_node(kinds=...)``; ``join`` registers them itself."""
        return rules_of(cls).kinds

    @classmethod
    def migrate_row(cls, row: Any, version: int) -> Any:
        """Override it to convert a row that an earlier ``version`` wrote, given as plain JSON."""
        return row

    async def read(
        self,
        prefix: str = "",
        *,
        start: str | None = "",
        end: str | None = None,
        limit: int | None = None,
        local: bool = False,
    ) -> Rows[V]:
        """Return the rows whose keys begin with ``prefix``, in the order of their keys.

        - ``start``, ``end``: return only the rows with ``start <= key < end``.
        - ``limit``: return at most this many rows.
        - ``local``: return at once what is final on this node, which may be out of date. Without
          it, the read is linearizable, and waits for a quorum.
        """
        _check_limit(limit, self.rows_max)
        require_text("prefix", prefix)
        require_text("start", start or "")
        require_text("end", end or "")
        return await self._calling().read(Span(prefix, start or "", end, limit), local=local)

    async def get(self, key: str, *, local: bool = False) -> V | None:
        """The value of one row, or ``None`` if there is none; otherwise like ``read``."""
        require_text("key", key)
        rows: Rows[V] = await self._calling().read(Span(key, key, key + "\0"), local=local)
        return rows.get(key)

    def scan(self, prefix: str) -> Iterator[tuple[str, V]]:
        """Inside a command: the rows whose keys begin with ``prefix``, in order.

        It costs what it returns, so leave the loop early to take the first row of a queue.
        """
        rows = self.rows
        keys = rows.keys_from(prefix) if isinstance(rows, CommandRows) else sorted(rows)
        return ((key, rows[key]) for key in keys if key.startswith(prefix) and key in rows)

    def delete_range(
        self, prefix: str = "", *, start: str = "", end: str | None = None, limit: int | None = None
    ) -> int:
        """Inside a command: delete the rows that ``read`` would give, and return their number.

        A command fails if it deletes more than 10,000 rows, so pass ``limit`` for a larger range.
        """
        _check_limit(limit, self.rows_max)
        rows = self.rows
        keys = rows.keys_from(prefix, start) if isinstance(rows, CommandRows) else sorted(rows)
        keys = (key for key in keys if key.startswith(prefix) and key >= start)
        count = 0
        for key in islice(takewhile(lambda key: end is None or key < end, keys), limit):
            del rows[key]
            count += 1
        return count

    async def purge(self) -> None:
        """Remove deleted and replaced values from every node's disk, with the calls so far.

        It returns when they have left this node's; the others follow, also those that come later.
        Raises ``LocalProtocolError`` on a medical node, and until the network has edition 10.
        """
        await self._calling().purge()

    def overturned(self) -> AsyncGenerator[Overturned]:
        """Iterate over state machine calls that conflicted when re-executed, as after a merge.

        These are the calls whose answer changed, and those whose rows the node cannot settle.
        A merge, a recovery and a county run calls again. It begins with those that are not
        resolved yet, and ends when the node closes.
        """
        return self._calling().overturned()

    def places(self) -> list[str]:
        """At a county: the villages whose rows ``node.machine(cls, place=...)`` reads."""
        return self._calling().places()

    def watch(self, prefix: str = "", *, after: int | None = None) -> AsyncGenerator[Change[V]]:
        """Iterate over the changes of rows in their order, until the node closes.

        It begins above the revision ``after``, or else now. Raises ``Compacted`` if those changes
        are no longer kept.
        """
        require_text("prefix", prefix)
        return self._calling().watch(prefix, after)

    def once(self, key: str) -> Self:
        """Return this state machine with an idempotency key, so that a repeated call runs once.

        A repeat, from any node, gets the outcome of the first call.
        """
        require_text("key", key)
        if not 0 < len(key.encode()) <= KEY_BYTES_MAX:
            raise InvalidTransaction(say("a key is a text of 1 to {0} bytes", KEY_BYTES_MAX))
        keyed = object.__new__(type(self))
        keyed._caller, keyed._once_key = self._calling(), key.encode()
        return keyed

    def lease(self, name: str, seconds: float = 10) -> AbstractAsyncContextManager[Lease]:
        """Wait for the lease ``name``, renew it while the block runs, and then give it back.

        Another holder gets it ``seconds`` after the last renewal. Before that can happen, the block
        is cancelled and ``LeaseLost`` is raised.
        """
        return self._calling().lease(name, seconds)

    def waiting_for(self) -> str:
        """Explain why calls are waiting and what to do about it; empty if no problem is known."""
        return self._calling().waiting_for()

    def _calling(self) -> Caller:
        if self._leases_of is not None:
            raise LocalProtocolError(
                "commands and `read` are for the object that node.machine() gives",
                hint="inside a command, use self.rows and plain methods",
            )
        return self._caller or _WithoutNode(self)


def _check_limit(limit: int | None, most: int) -> None:
    if limit is not None and (type(limit) is not int or limit < 1):
        raise ConfigError(say("{0} is a number from 1 to {1}", "limit", most))


class BoundCommand[**P, R]:
    """A command of one machine object: await a call of it for the command's result."""

    __slots__ = ("_caller", "_key", "_name")

    def __init__(self, caller: Caller, name: str, key: bytes) -> None:
        self._caller, self._name, self._key = caller, name, key

    def __call__(self, *args: P.args, **kwargs: P.kwargs) -> Coroutine[Any, Any, R]:
        """Run the command, and return its result once that is final."""
        return self._caller.call(self._name, args, kwargs, self._key)

    async def with_receipt(self, *args: P.args, **kwargs: P.kwargs) -> Answer[R]:
        """Run the command, and return its result with the receipt of its transaction."""
        return await self._caller.answer(self._name, args, kwargs, self._key)


class Command[**P, R]:
    """A method marked by ``command``; on an object of its machine it is a coroutine."""

    def __init__(self, method: Callable[..., R], since: int) -> None:
        self.method = method
        self.since = since
        self.__doc__ = method.__doc__

    def __set_name__(self, owner: type, name: str) -> None:
        self.name = name

    @overload
    def __get__(self, machine: None, owner: type) -> Self: ...
    @overload
    def __get__(self, machine: Machine[Any], owner: type) -> BoundCommand[P, R]: ...
    def __get__(self, machine: Machine[Any] | None, owner: type) -> Any:
        if machine is None:
            return self
        return BoundCommand(machine._calling(), self.name, machine._once_key)

    @cached_property
    def signature(self) -> inspect.Signature:
        """Without ``self``."""
        return inspect.signature(partial(self.method, None))

    @cached_property
    def _hints(self) -> dict[str, Any]:
        return get_type_hints(self.method, include_extras=True)

    @cached_property
    def takes(self) -> tuple[Json, ...]:
        """For each ``n``, its first ``n`` arguments as one tuple."""
        hints = tuple(self._hints.get(name, Any) for name in self.signature.parameters)
        return tuple(Json(tuple[hints[:n]]) for n in range(len(hints) + 1))  # type: ignore[misc]

    @cached_property
    def gives(self) -> Json:
        """Its result."""
        return Json(self._hints.get("return", Any))

    @cached_property
    def types(self) -> tuple[Type, Type]:
        """Its arguments and its result, for the schema."""
        parts = tuple(
            Part(name, type_of(self._hints.get(name, Any)), each.default is not each.empty)
            for name, each in self.signature.parameters.items()
        )
        return Type("tuple", parts), type_of(self.gives.annotation)

    @cached_property
    def _keywords(self) -> tuple[str, ...]:
        """The names of its last arguments, which are keyword-only."""
        parameters = self.signature.parameters.values()
        return tuple(each.name for each in parameters if each.kind == each.KEYWORD_ONLY)

    def bind(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> tuple[Any, ...]:
        """All arguments of a call, in order. Raises ``TypeError``."""
        if not kwargs and not self._keywords and len(args) == len(self.takes) - 1:
            return tuple(args)
        self.signature.bind_partial(*args, **kwargs)  # names a misspelt one before a missing one
        bound = self.signature.bind(*args, **kwargs)
        bound.apply_defaults()
        return tuple(bound.arguments.values())

    def values(self, arguments: bytes) -> tuple[Any, ...]:
        """The arguments of a call; those that older code did not send get their defaults."""
        try:
            return tuple(self.takes[-1].decode(arguments))
        except msgspec.ValidationError:
            sent = len(msgspec.json.decode(arguments, type=list[msgspec.Raw]))
            rest = [each.default for each in self.signature.parameters.values()][sent:]
            if not rest or any(each is inspect.Parameter.empty for each in rest):
                raise
        return tuple(
            self.takes[-1].decode(ENCODER.encode((*self.takes[sent].decode(arguments), *rest)))
        )

    def run(self, machine: Machine[Any], arguments: bytes) -> bytes:
        """Run the method; its encoded result."""
        values = self.values(arguments)
        if not self._keywords:
            return self.gives.encode(self.method(machine, *values))
        split = len(values) - len(self._keywords)
        named = dict(zip(self._keywords, values[split:], strict=True))
        return self.gives.encode(self.method(machine, *values[:split], **named))


class _Marks(Protocol):
    def __call__(self, method: Callable[Concatenate[M, P], R], /) -> Command[P, R]: ...


@overload
def command[M: "Machine[Any]", **P, R](
    method: Callable[Concatenate[M, P], R], /
) -> Command[P, R]: ...
@overload
def command(*, since: int) -> _Marks: ...
def command(method: Callable[..., Any] | None = None, /, *, since: int = 1) -> Any:
    """Mark a method of a ``Machine`` as a command, which the network runs in one order.

    Leave ``since`` out, unless the manual's *Upgrading* asks for it.
    """
    return partial(Command, since=since) if method is None else Command(method, since)


class Rules:
    """The transaction types of one ``Machine``. Raises ``ConfigError`` if it cannot have any."""

    def __init__(self, machine: type[Machine[Any]]) -> None:
        self.machine, self.version = machine, machine._class_version
        self.name = (machine._stored_as or machine.__name__).lower()
        self.prefix = f"x/{self.name}/".encode()
        values = Json(_value_type(machine))
        self.store = RowStore(self.prefix, values, self.version, machine.migrate_row)
        self.commands: dict[str, Command[Any, Any]] = dict(
            inspect.getmembers(machine, lambda member: isinstance(member, Command))
        )
        if not self.commands or not all(map(self._is_sound, self.commands.values())):
            raise ConfigError(
                say("{0} is no state machine", machine.__name__),
                hint="it needs commands: plain methods without *args, not called `read` or "
                "`kinds`, with names of up to 30 ASCII letters",
            )
        self.failures: dict[tuple[bytes, int], BaseException] = {}
        """What commands raised here, by entry and place in it."""
        self.traces: dict[bytes, bytes] = {}
        """By group: what its calls found and wrote, as MessagePack. That is not in the
        state: two versions of a command may agree on its effects without reading the same rows."""
        self.callers: set[bytes] = set()
        """The devices that have made calls in this process. Only their groups get ``traces``."""
        self.extends = lru_cache(4)(self._extends)
        self._declare_kinds(min(each.since for each in self.commands.values()))

    def _declare_kinds(self, first: int) -> None:
        self._kinds = {name: self._kind(name, each.since) for name, each in self.commands.items()}
        self._kinds["read"] = self._kind("read", first)
        self.group: Kind[groups.Group] = Kind(
            name=f"{self.name}.calls.group",
            body=self._body("group", groups.Group),
            check=groups.check,
            apply=partial(groups.apply, self),
            changes=groups.weight,
            since=first,
            needs=7,
            skippable=True,
            prunable=True,
            traits=(NotSealed.PUBLIC,),
        )
        self.answered: Kind[answers.Answered] = Kind(
            name=f"{self.name}.calls.answered",
            body=self._body("answered", answers.Answered),
            check=partial(answers.check, self.prefix),
            apply=partial(answers.apply, self.prefix),
            refusals=answers.CallRefusal,
            since=first,
            needs=answers.SINCE,
            skippable=True,
            prunable=True,
            traits=(NotSealed.PUBLIC,),
        )
        self.decided: Kind[answers.Decided] = Kind(
            name=f"{self.name}.calls.decided",
            body=self._body("decided", answers.Decided),
            check=lambda action, view: None,
            apply=partial(conflicts.apply_decided, self.prefix),
            ordered=False,
            roles=villages.COUNTY_ROLES,
            since=first,
            needs=answers.SINCE,
            prunable=True,
            traits=(NotSealed.PUBLIC,),
        )
        missed = replace(
            self.decided,
            name=f"{self.name}.calls.missed",
            body=self._body("missed", restatement.Missed),
            apply=partial(restatement.note_reported, self.prefix),
        )
        self.piece: Kind[restatement.Piece] = Kind(
            name=f"{self.name}.calls.rows",
            body=self._body("rows", restatement.Piece),
            check=restatement.check,
            apply=partial(restatement.apply, self.prefix),
            changes=lambda body, state: len(body.rows) // 8,
            since=first,
            needs=answers.SINCE,
            prunable=True,
            traits=(NotSealed.PUBLIC,),
        )
        others = self.group, self.answered, self.decided, missed, self.piece
        self.kinds = (*self._kinds.values(), *others, *self._kinds_of_edition_9())
        self.deflated_group: Kind[groups.Group] = replace(
            self.group,
            version=3,
            body=self._body("deflated", groups.DeflatedGroup),
            needs=origins.SINCE,
        )
        brought = replace(
            self.piece,
            name=f"{self.name}.calls.brought",
            body=self._body("brought", brought_rows.BroughtRows),
            check=brought_rows.check,
            apply=partial(brought_rows.apply, self.prefix),
            needs=brought_rows.SINCE,
        )
        self.kinds += (self.deflated_group, brought)

    def _kinds_of_edition_9(self) -> tuple[Kind[Any], ...]:
        self.long_group: Kind[groups.Group] = replace(
            self.group, version=2, body=self._body("long", groups.LongGroup), needs=conflicts.SINCE
        )
        self.first_run: Kind[Any] = replace(
            self.answered,
            name=f"{self.name}.calls.first",
            body=self._body("first", conflicts.FirstRun),
            check=lambda action, view: None,
            apply=partial(conflicts.apply_first_run, self.prefix),
            needs=conflicts.SINCE,
        )
        self.settled: Kind[Any] = replace(
            self.first_run,
            name=f"{self.name}.calls.settled",
            body=self._body("settled", conflicts.Settled),
            apply=partial(conflicts.apply_settled, self.prefix),
            everywhere=True,
            skippable=False,
        )
        return self.long_group, self.first_run, self.settled

    def at(self, place: str) -> Rules:
        """These rules on the table that a county keeps for the village at ``place``."""
        there = copy.copy(self)
        there.prefix = villages.table_prefix(self.prefix, place)
        migrate = self.machine.migrate_row
        there.store = RowStore(there.prefix, self.store.values, self.version, migrate)
        return there

    def _is_sound(self, each: Command[Any, Any]) -> bool:
        parameters = each.signature.parameters.values()
        return (
            all(name.isascii() and len(name) <= NAME_CHARS_MAX for name in (self.name, each.name))
            and each.name not in RESERVED
            and not inspect.iscoroutinefunction(each.method)
            and all(one.kind not in (one.VAR_POSITIONAL, one.VAR_KEYWORD) for one in parameters)
        )

    def _body(self, name: str, base: type[Wire]) -> Any:
        """The body's module says whose editions ``since`` counts: the application's."""
        module, namespace = self.machine.__module__, {"machine": self.machine}
        return msgspec.defstruct(name, [], bases=(base,), module=module, namespace=namespace)

    def _kind(self, name: str, since: int) -> Kind[Any]:
        each = self.commands.get(name)
        return Kind(
            name=f"{self.name}.{name}",
            body=self._body(name, Call),
            check=partial(_check, each),
            apply=partial(self._apply, name) if each else lambda action, view: None,
            since=since,
            skippable=each is not None,
            prunable=True,
            traits=(NotSealed.PUBLIC,),
        )

    def kind(self, name: str) -> Kind[Any]:
        """The type of a command, or that of ``read``."""
        return self._kinds[name]

    @cached_property
    def schema(self) -> Schema:
        """The types of this class."""
        commands = {name: each.types for name, each in self.commands.items()}
        return Schema(self.version, type_of(self.store.values.annotation), commands)

    @cached_property
    def schema_json(self) -> bytes:
        """``schema`` as the ledger records it."""
        return ENCODER.encode(self.schema)

    def _extends(self, agreed: bytes) -> bool:
        """Whether this class can act as the one with that schema."""
        return can_follow(self.schema_json, agreed)

    # --- calling ------------------------------------------------------------------------------

    def arguments(self, name: str, args: Sequence[Any], kwargs: Mapping[str, Any]) -> bytes:
        """The arguments of a call, encoded. Raises ``TypeError`` or ``InvalidTransaction``."""
        each = self.commands[name]
        values = each.bind(args, kwargs)
        try:
            raw = each.takes[-1].encode(values)
        except (TypeError, ValueError, msgspec.MsgspecError) as error:
            raise InvalidTransaction(say("{0}: {1}", name, str(error))) from None
        except RecursionError:
            raise contains_itself(name) from None
        require_known_fields(name, raw, each.takes[-1])
        return raw

    def keyed(self, name: str, arguments: bytes, key: bytes) -> bytes:
        """The key of ``Machine.once``, after two hashes of its call, of which a repeat shares one.

        The second leaves defaults out, so that it outlasts a new field or argument.
        """
        each = self.commands[name]
        pairs = enumerate(
            zip(each.values(arguments), each.signature.parameters.values(), strict=True)
        )
        said = {
            str(at): without_defaults(value) for at, (value, of) in pairs if value != of.default
        }
        spellings = (name.encode() + raw for raw in (arguments, ENCODER.encode(said)))
        return b"".join(labelled_digest("machine call", raw)[:8] for raw in spellings) + key

    def arguments_under(self, agreed: bytes, name: str, arguments: bytes) -> bytes | None:
        """The same call for seats with the agreed schema; ``None`` if they cannot run it."""
        if agreed == self.schema_json:
            return arguments
        older, each = read_schema(agreed), self.commands[name]
        if older.version != self.version or name not in older.commands:
            return None
        filter_server = narrow(arguments, takes := older.commands[name][0])
        is_whole = each.values(filter_server) == each.values(arguments)
        return (
            filter_server if is_whole and fits(msgspec.json.decode(filter_server), takes) else None
        )

    def trial(
        self, agreed: bytes, call: groups.Call, view: View, by: bytes, time_ms: int
    ) -> BaseException | None:
        """Run a call on a scratch ``view`` before it is sent; the error that ``run`` gives."""
        name, arguments, key = call
        if key and view.get(once := self.prefix + b"k/" + key[16:]) is not None:
            return None  # a repeat does not run
        machine = self._machines(view, by, time_ms)
        older = None if agreed == self.schema_json else read_schema(agreed)
        try:
            (_, writes, count, *_), error = self._run_whatever_it_raises(
                machine, name, arguments, view, older, origins.SINCE, None, is_watched=True
            )
        except MemoryError:
            return None  # only the real run counts
        if isinstance(error, ChangeDropped):
            return error
        if writes:
            self.store.write(view, writes, count)
        if key:
            view.put(once, key)
        return error

    def is_watched(self, caller: bytes) -> bool:
        """Whether this process must tell ``caller`` of a change in place that its call makes."""
        return caller in self.callers and self.store.values.is_mutable

    def value_of(self, name: str, outcome: bytes, cause: BaseException | None = None) -> Any:
        """What a command returned. Raises ``CommandFailed`` if it raised."""
        mark, rest = outcome[:1], outcome[1:]
        if (
            cause is not None
            and isinstance(cause, FieldDropped | ChangeDropped)
            and mark == RETURNED
        ):
            raise cause
        if mark == REFUSED:
            reason, _, code = rest.partition(answers.CODE_MARK)
            is_reused = outcome == groups.KEY_REUSED
            raise CommandFailed(reason.decode(), code="key-reused" if is_reused else code.decode())
        if mark == groups.MIGRATED:
            raise LocalProtocolError(
                "a call with this key was run before the migration, and this one was not",
                hint="their arguments cannot be compared: read the rows",
            )
        if mark == RAISED:
            text = say("{0} raised {1}, and changed nothing", name, rest.decode())
            raise CommandFailed(text, code="raised") from cause
        try:
            return self.commands[name].gives.decode(rest)
        except msgspec.ValidationError:
            text = say("{0} was run, but its result has a type of another version", name)
            raise LocalProtocolError(text) from None

    def outcome(self, state: Readable, entry: Entry, slot: int) -> bytes | None:
        """The outcome of a call that was a transaction of its own; ``None`` if it is gone."""
        row = state.get(self._outcome_key(entry, slot)) or b""
        return row[32:] if row[:32] == entry.id else None

    def rows(self, state: Readable, prefix: str = "") -> Iterator[tuple[str, Any]]:
        """The rows in ``state`` whose keys begin with ``prefix``."""
        return self.store.scan(state, prefix)

    def read(self, state: Readable, span: Span, *, may_be_stale: bool) -> Rows[Any]:
        """The rows in ``state`` that ``span`` names."""
        rows, next_key = self.store.page(state, span.prefix, span.start, span.end, span.limit)
        revision = History(state, self.prefix).revision
        return Rows(rows, revision, may_be_stale=may_be_stale, next_key=next_key)

    # --- executing ----------------------------------------------------------------------------

    def executor(self, act: Act[Any], state: Readable) -> Executor:
        """What runs the commands of one transaction without changing ``state``."""
        by, group, edition, failures = act.entry.author, act.entry.id, act.edition, self.failures
        machine, is_watched = self._machines(state, by, act.context.time_ms), self.is_watched(by)

        def execute(
            name: str, arguments: bytes, place: int, older: Schema | None, count: int | None
        ) -> Effect:
            effect, error = self._run_whatever_it_raises(
                machine, name, arguments, state, older, edition, count, is_watched
            )
            if failures:
                failures.pop((group, place), None)  # of a block that was not decided
            if error is not None:
                traceback.clear_frames(error.__traceback__)
                failures[group, place] = error
                if len(failures) > FAILURES_MAX:
                    del failures[next(iter(failures))]
            return effect

        return execute

    def _run_whatever_it_raises(
        self,
        machine: Callable[[], Machine[Any]],
        name: str,
        arguments: bytes,
        state: Readable,
        older: Schema | None,
        edition: int,
        count: int | None,
        is_watched: bool,
    ) -> tuple[Effect, BaseException | None]:
        try:
            return self.run(
                machine(), name, arguments, state, older, edition, count, is_watched=is_watched
            )
        except Exception:
            raise  # the clause below is only for what is no ordinary error
        except BaseException as stop:
            # SystemExit or the like. If the command raises it, it does so again, on every node
            # and after every restart. If a signal handler did, it must not get into the state.
            effect, error = self.run(
                machine(), name, arguments, state, older, edition, count, caught=BaseException
            )
            if effect[0] != raised(stop):
                raise
            return effect, error

    def note_trace(self, group: bytes, trace: conflicts.Trace) -> None:
        """Remember what state machine calls read and wrote, to find conflicts when ledgers merge.

        It is kept for the device that made the calls.
        """
        self.traces[group] = msgspec.msgpack.encode(trace)
        if len(self.traces) > FAILURES_MAX:
            del self.traces[next(iter(self.traces))]

    def _machines(self, state: Readable, sender: bytes, time_ms: int) -> Callable[[], Machine[Any]]:
        """What makes the objects on which commands run, a new one for each."""
        kind, leases = self.machine, partial(Tokens, state, self.prefix, time_ms)

        def new() -> Machine[Any]:
            machine = object.__new__(kind)
            machine.sender, machine.time_ms, machine._leases_of = sender, time_ms, leases
            return machine

        return new

    def run(
        self,
        machine: Machine[Any],
        name: str,
        arguments: bytes,
        state: Readable,
        older: Schema | None = None,
        edition: int = origins.SINCE,
        count: int | None = None,
        *,
        caught: type[BaseException] = Exception,
        is_watched: bool = False,
    ) -> tuple[Effect, BaseException | None]:
        """Run a command on ``machine``: what it did, and an error that it did not mean to raise."""
        agreed = older.rows if older else None
        deletes_max = DELETES_MAX if edition >= origins.SINCE else 0
        rows_type = WatchedRows if is_watched else CommandRows
        rows = rows_type(self.store, state, self.machine.rows_max, agreed, deletes_max, count)
        machine.rows = rows
        try:
            result = self.commands[name].run(machine, arguments)
        except StorageError, MemoryError:
            raise  # this node's trouble, which the others do not share
        except CommandFailed as error:
            return (refused(error, edition), {}, 0, rows.found, set()), None
        except caught as error:
            return (raised(error), {}, 0, rows.found, set()), error
        result = narrow(result, older.commands[name][1]) if older else result
        left = rows.count if rows.writes else 0
        effect = RETURNED + result, rows.writes, left, rows.found, rows.unread
        if type(rows) is WatchedRows and rows.has_dropped_change():
            # The effect stays as it is: old blocks and older validators have the same.
            text = say("{0} was run, but its change in place of a row was not stored", name)
            return effect, ChangeDropped(text, hint="assign it: self.rows[key] = value")
        if not rows.narrowed:
            return effect, None
        return effect, FieldDropped(
            say("{0} was run, but what it stored in a new field is lost", name),
            hint="update the class on every validator, and then set that field again",
        )

    def _apply(self, name: str, act: Act[Call], view: View) -> None:
        if act.context.provisional:
            return  # nobody reads a machine's rows before they are final
        outcome, writes, count, *_ = self.executor(act, view)(
            name, act.body.arguments, 0, None, None
        )
        if writes:
            self.store.write(view, writes, count)
            if (history := History(view, self.prefix)).exists:  # only from edition 7 on
                history.add(writes)
                history.save(view)
        view.put(self._outcome_key(act.entry, act.body.slot), act.entry.id + outcome)

    def _outcome_key(self, entry: Entry, slot: int) -> bytes:
        return self.prefix + b"o/" + entry.author + bytes([slot])


def rules_of(machine: type[Machine[Any]]) -> Rules:
    """The rules of a class, made once: a registry knows a type by its body's class."""
    if "_rules" not in vars(machine):
        machine._rules = Rules(machine)
    return machine._rules


def machines_among(kinds: Iterable[Kind[Any]]) -> list[type[Machine[Any]]]:
    """The classes whose transaction types are among ``kinds``."""
    bodies = (each.body for each in kinds if each.version == 1)
    return [vars(body)["machine"] for body in bodies if issubclass(body, groups.Group)]


class _WithoutNode:
    """Runs commands on the ``rows`` of a plain object, with a node's checks and limits."""

    def __init__(self, plain: Machine[Any]) -> None:
        self._plain, self._rules = plain, rules_of(type(plain))
        self._outcomes: dict[bytes, Any] = vars(plain).setdefault("_once_outcomes", {})

    def _state(self) -> Layer:
        state, store, rows = Layer(EmptyState()), self._rules.store, self._plain.rows
        store.write(state, {key.encode(): store.encode(rows[key]) for key in rows}, len(rows))
        return state

    async def call(
        self, name: str, args: Sequence[Any], kwargs: Mapping[str, Any], key: bytes
    ) -> Any:
        rules, plain = self._rules, self._plain
        arguments = rules.arguments(name, args, kwargs)
        if key in self._outcomes:
            call, outcome = self._outcomes[key]
            return rules.value_of(name, outcome if call == (name, arguments) else groups.KEY_REUSED)
        machine = object.__new__(rules.machine)
        machine.sender, machine.time_ms = plain.sender, plain.time_ms
        machine._leases_of = lambda: plain.leases
        effect, error = rules.run(machine, name, arguments, self._state(), is_watched=True)
        if isinstance(error, ChangeDropped):
            raise not_assigned(name)
        outcome, writes, *_ = effect
        for changed, raw in writes.items():
            if raw is None:
                plain.rows.pop(changed.decode(), None)
            else:
                plain.rows[changed.decode()] = rules.store.decode(raw)
        if key:
            self._outcomes[key] = (name, arguments), outcome
        return rules.value_of(name, outcome, error)

    async def read(self, span: Span, *, local: bool) -> Rows[Any]:
        return self._rules.read(self._state(), span, may_be_stale=local)

    def watch(self, *_: object) -> NoReturn:
        raise LocalProtocolError(
            "watches, leases and receipts need a node",
            hint="use the object that node.machine() gives",
        )

    answer = lease = overturned = places = purge = watch

    def waiting_for(self) -> str:
        return ""


def not_assigned(name: str) -> CommandFailed:
    """The refusal of a call that would change a row in place; nothing of it is stored."""
    return CommandFailed(
        say("{0} changed a row in place without assigning it, so nothing was stored", name),
        code="not-assigned",
        hint="assign it: self.rows[key] = value",
    )


def _value_type(machine: type) -> Any:
    """The ``V`` that a class gave its ``Machine[V]``."""
    bases = (base for each in machine.__mro__ for base in vars(each).get("__orig_bases__", ()))
    given = next((get_args(base)[0] for base in bases if get_origin(base) is Machine), Any)
    return Any if isinstance(given, TypeVar) else given


_NO_ARGUMENTS: Final = Json(tuple[()])


def _check(each: Command[Any, Any] | None, act: Act[Call], view: View) -> Checked:
    try:
        (each.takes[-1] if each else _NO_ARGUMENTS).decode(act.body.arguments)
    except ValueError, msgspec.MsgspecError:
        return Rejection.MALFORMED
    return None
