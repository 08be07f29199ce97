"""Keep a node working when an application's transaction class differs from the ledger's.

That happens when a release changes the class's fields without declaring a new edition. A *shape*
describes a transaction type as the ledger has it. Together with p2pmed's own types, the shapes
reproduce the hash of the ledger's rules. The changed type is replaced by a *stand-in*, which has
the old fields, and runs the new code on them where it can. Implements ``spec/machines.md``, section
9.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from functools import lru_cache, partial
from itertools import islice, product
from typing import Annotated, Any, Final, NamedTuple, cast

import msgspec

from p2pmed.errors import DecodeError
from p2pmed.kinds.registry import Act, Checked, Kind, Registry
from p2pmed.kinds.tables import own_table_prefix
from p2pmed.ledger.state import View
from p2pmed.mesh.machines import schema
from p2pmed.mesh.own_types import is_own_type
from p2pmed.values import replace
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import NonNegativeInt, Wire

TYPES_MAX: Final = 256
FIELDS_MAX: Final = 256
GUESSES_MAX: Final = 32
GUESSED_EDITIONS: Final = 12, 13
"""The editions of older releases that this one can talk to, which stored no shapes."""

_Name = Annotated[str, msgspec.Meta(min_length=1, max_length=256)]


class TypeShape(Wire):
    """Describes an application's transaction type: its hashed parts, and its fields' types."""

    name: _Name
    version: NonNegativeInt
    since: NonNegativeInt
    flags: tuple[bool, bool, bool]
    """``ordered``, ``everywhere`` and ``local``."""
    roles: tuple[_Name, ...]
    fields: tuple[_Name, ...]
    body: bytes
    """The JSON of its ``schema.Type``. No hash covers this, so no verdict depends on it."""

    @property
    def hashed(self) -> TypeShape:
        """A copy without the fields' types, which the hash of the rules does not cover."""
        return replace(self, body=b"")


Shapes = Annotated[tuple[TypeShape, ...], msgspec.Meta(max_length=TYPES_MAX)]


class Misfit(NamedTuple):
    """How a class differs from the ledger's type."""

    field: str
    """Such as ``Kit.is_sterile``; the class's name if no single field differs."""
    text: str


def shape_of(kind: Kind[Any]) -> TypeShape:
    """Return the shape of an application's type; for a stand-in, the ledger's shape."""
    return vars(kind.body).get("LEDGER_SHAPE") or TypeShape(
        name=kind.name,
        version=kind.version,
        since=kind.since,
        flags=(kind.ordered, kind.everywhere, kind.local),
        roles=tuple(sorted(kind.roles)),
        fields=kind.body.__struct_fields__,
        body=_described(cast("type", kind.body)),
    )


@lru_cache(maxsize=TYPES_MAX)  # each submission compares its type
def _described(body: type) -> bytes:
    return msgspec.json.encode(schema.type_of(body))


def shapes_of(rules: Registry) -> Shapes:
    """The shapes of the application's types among ``rules``."""
    return tuple(shape_of(kind) for kind in rules if is_own_type(kind))[:TYPES_MAX]


def _body_type(shape: TypeShape) -> schema.Type:
    try:
        return msgspec.json.decode(shape.body, type=schema.Type)
    except msgspec.MsgspecError, RecursionError:  # a peer's; the names are still compared
        parts = (schema.Part(name, schema.Type("any")) for name in shape.fields)
        return schema.Type("tuple", tuple(parts))


def find_misfit(shape: TypeShape, kind: Kind[Any]) -> Misfit | None:
    """How ``kind`` differs from the ledger's ``shape``. A field may take more values than there."""
    own, name = shape_of(kind), kind.body.__name__
    if own == shape:
        return None
    theirs, ours = _body_type(shape), _body_type(own)
    text = schema.type_conflict(name, theirs, ours)
    if not text and (path := schema.unknown_field(theirs, ours)):
        text = f"`{name}{path}` is new"
    if text:
        return Misfit(text.split("`")[1], text)
    if own.hashed != shape.hashed:
        return Misfit(name, f"`{name}` has other roles, flags or `since`")
    return None


def find_unfit_value(shape: TypeShape, body: Wire) -> Misfit | None:
    """Find a field of ``body`` whose value does not fit the ledger's type for that field."""
    values = msgspec.json.decode(msgspec.json.encode(body, enc_hook=str))
    for part, value in zip(_body_type(shape).parts, values, strict=False):
        if not schema.fits(value, part.type):
            field = f"{type(body).__name__}.{part.name}"
            return Misfit(field, f"`{field}` has a value of a new kind")
    return None


def declaration_for(own: Registry, shape: TypeShape) -> Kind[Any] | None:
    """This program's declaration that is nearest to a shape.

    ``None`` if it has none, or only earlier ones: such a program must be updated.
    """
    fitting = [
        kind
        for kind in own.of_all_editions
        if kind.name == shape.name and kind.version >= shape.version and kind.since >= shape.since
    ]
    return min(filter(is_own_type, fitting), key=lambda e: (e.version, e.since), default=None)


def guessed_shapes(own: Registry) -> Iterator[Shapes]:
    """Guess an older ledger's shapes, by dropping trailing fields that have defaults.

    Adding such a field is the usual way in which a class changes.
    """

    def shorter(kind: Kind[Any]) -> list[TypeShape]:
        shape, described = shape_of(kind), schema.type_of(kind.body)
        lengths = range(len(shape.fields), _required_count(kind.body) - 1, -1)
        bodies = (msgspec.structs.replace(described, parts=described.parts[:n]) for n in lengths)
        return [
            replace(shape, fields=shape.fields[:length], body=msgspec.json.encode(body))
            for length, body in zip(lengths, bodies, strict=True)
        ]

    choices = [shorter(kind) for kind in own if is_own_type(kind)]
    unchanged = tuple(each[0] for each in choices)
    singles = (
        (*unchanged[:at], each[dropped], *unchanged[at + 1 :])
        for dropped in range(1, max(map(len, choices), default=0))
        for at, each in enumerate(choices)
        if dropped < len(each)
    )
    several = islice(product(*choices), 1, GUESSES_MAX)
    return islice(dict.fromkeys([*islice(singles, GUESSES_MAX), *several]), GUESSES_MAX)


def _required_count(body: type[Wire]) -> int:
    return sum(each.required for each in msgspec.structs.fields(body))


# --- stand-ins --------------------------------------------------------------------------------


def kinds_in_shape(own: Registry, shapes: Iterable[TypeShape]) -> list[Kind[Any]] | None:
    """Build the application's transaction types to match the ledger's ``shapes``.

    An unchanged type is this program's own, and a changed one gets a stand-in. Returns ``None`` if
    this program has no declaration for one of the shapes.
    """
    kinds = []
    for shape in shapes:
        kind = declaration_for(own, shape)
        if kind is None or len(shape.fields) > FIELDS_MAX:
            return None
        is_same = shape_of(kind).hashed == shape.hashed
        kinds.append(replace(kind, until=0) if is_same else _stand_in(kind, shape))
    if not any(map(is_stand_in, kinds)):
        return kinds
    # An unchanged type may write into a table whose rows have grown with the changed one.
    return [
        kind if is_stand_in(kind) else replace(kind, apply=partial(_apply_narrowly, kind.apply))
        for kind in kinds
    ]


def is_stand_in(kind: Kind[Any]) -> bool:
    """Whether a type stands in for one whose class has changed."""
    return "LEDGER_SHAPE" in vars(kind.body)


def _stand_in(kind: Kind[Any], shape: TypeShape) -> Kind[Any]:
    body = msgspec.defstruct(
        kind.body.__name__,
        [(name, Any) for name in shape.fields],
        bases=(Wire,),
        module=kind.body.__module__,  # editions are counted by package
        namespace={"LEDGER_SHAPE": shape},
    )

    def check(act: Act[Any], view: View) -> Checked:
        return kind.check(_with_own_body(act, kind.body), view)

    def apply(act: Act[Any], view: View) -> None:
        own = _with_own_body(act, kind.body)
        bodies = {codec.encode(own.body): codec.encode(act.body)}
        kind.apply(own, _NarrowView(view, bodies, needs_example=True))

    ordered, everywhere, local = shape.flags
    return Kind(
        name=shape.name,
        version=shape.version,
        since=shape.since,
        body=body,
        check=check,
        apply=apply,
        ordered=ordered,
        everywhere=everywhere,
        local=local,
        roles=frozenset(shape.roles),
        by_colleagues=kind.by_colleagues,
        scope=kind.scope,
        refusals=kind.refusals,
        title=kind.title,
    )


def _with_own_body(act: Act[Any], own: type[Wire]) -> Act[Any]:
    """Convert an act's body to this program's class, with defaults for the new fields.

    Raises ``TypeError`` if the body does not fit that class.
    """
    types = {each.name: each.type for each in msgspec.structs.fields(own)}
    given = msgspec.structs.asdict(act.body)
    try:
        values = {name: codec.convert(each, types[name]) for name, each in given.items()}
    except DecodeError, KeyError:
        raise TypeError from None
    return replace(act, body=own(**values))


def _apply_narrowly(apply: Callable[[Act[Any], View], None], act: Act[Any], view: View) -> None:
    """Run ``apply`` so that the rows it writes have only the fields that the old class had."""
    apply(act, _NarrowView(view, {}, needs_example=False))


class _NarrowView:
    """Stores an application's rows without new fields, as the program with the old class does.

    Another row of the table shows how many fields those have. With ``needs_example``, a row for an
    empty table raises ``TypeError``: other nodes can follow a refusal, but not a different row.
    """

    def __init__(self, view: View, bodies: dict[bytes, bytes], *, needs_example: bool) -> None:
        self._view, self._needs_example = view, needs_example
        self._bodies = bodies
        """Maps a body with the new fields to the original, for tables that store bodies as rows."""

    def get(self, key: bytes) -> bytes | None:
        return self._view.get(key)

    def scan(self, prefix: bytes) -> Iterator[tuple[bytes, bytes]]:
        return self._view.scan(prefix)

    def put(self, key: bytes, value: bytes) -> None:
        self._view.put(key, self._narrowed(key, value))

    def add(self, key: bytes, value: bytes) -> None:
        self._view.add(key, self._narrowed(key, value))

    def delete(self, key: bytes) -> None:
        self._view.delete(key)

    def _narrowed(self, key: bytes, row: bytes) -> bytes:
        prefix = own_table_prefix(key)
        if not prefix:
            return row
        example = next((raw for _, raw in self._view.scan(prefix)), None)
        if example is not None:
            length = len(_fields_in(example))
            stored = self._bodies.get(row)
            is_body = stored is not None and len(_fields_in(stored)) == length
            return stored if stored and is_body else cbor.encode(_fields_in(row)[:length])
        if self._needs_example and row not in self._bodies:
            raise TypeError
        return self._bodies.get(row, row)


def _fields_in(row: bytes) -> list[Any]:
    fields: list[Any] = cbor.decode(row, limit=len(row))
    return fields
