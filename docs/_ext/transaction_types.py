"""The reference of transaction types, written from the registry itself.

Rule: what the page says is what the code does: fields, roles and flags are read from the kinds,
the sentences are the kinds' own ``rules`` and those of the refusals.
"""

from __future__ import annotations

import sys
import types
import typing
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds import fields
from p2pmed.kinds.reasons import RefusalReason, Rejection
from p2pmed.kinds.registry import Kind, Registry
from p2pmed.ledger.state import APPLIED
from p2pmed.medical import kinds
from p2pmed.wire import codec

__all__ = ["overview", "page"]

_NAMED: Final[tuple[tuple[Any, str], ...]] = (
    (fields.Gtin, "GTIN-14"),
    (fields.Serial, "serial or lot, 1 to 20 characters of GS1 set 82"),
    (fields.CodeText, "code"),
    (fields.Currency, "currency, ISO 4217"),
    (fields.Amount, "minor units"),
    (fields.Day, "day since 1970-01-01"),
    (codec.OptionalId, "id or empty"),
    (codec.TimeMs, "ms since 1970, UTC"),
    (codec.Text, "text"),
    (codec.Bytes32, "32 bytes"),
    (codec.Bytes16, "16 bytes"),
    (codec.NonNegativeInt, "count"),
)
_PLAIN: Final = {int: "integer", str: "text", bytes: "bytes", bool: "yes or no", Any: "rule"}

_HEAD: Final = """\
# Fields and rules of the transaction types

*Ordered* types count when final and read *provisional* before; *mergeable* ones count as soon as
they are stored.
An ordered type that names another ledger is only `carried`, unless it acts *everywhere*.
Any type may be refused for the general reasons, `unknown_type` to `role_missing`, and
`reference_missing` if one of its `refs` is not ordered before it.
An ordered type is refused `author_expired` when the author's credential has expired by block
time; a mergeable one is not, because care that was given is recorded.
"""


_ROOT: Final = Path(fields.__file__).parents[1]
_OVERVIEW: Final = """\
# Transaction types

Everything that a node writes is a *transaction*: a signed entry with a type and a body.
A *record* is one FHIR resource about a patient, such as a diagnosis, encrypted inside a transaction
of the type `record.add`; the record's id is that transaction's.
A correction is a `record.amend`.
So a visit has no type of its own: it is several records that are stored together.
The other types hold what the ledger must read in order to check it, such as packs, grants and
claims.

The [services](functions/index.md) write these transactions for you, and a program can
[declare its own types](../library/own-transaction.md).
An *ordered* type counts once it is final, and a *mergeable* one as soon as it is stored.
Files are below `p2pmed/`; `make docs` adds a page with each type's fields and rules.

| type | counts | class of its body | file |
|---|---|---|---|"""


def overview() -> str:
    """Markdown: one line for each type, with its class and file."""
    return "\n".join([_OVERVIEW, *map(_line, Registry(kinds())), ""])


def _line(kind: Kind[Any]) -> str:
    file = Path(sys.modules[kind.body.__module__].__file__ or "").relative_to(_ROOT).as_posix()
    version = f", version {kind.version}" if kind.version > 1 else ""
    counts = "ordered" if kind.ordered else "mergeable"
    link = f"[{file}](../../p2pmed/{file})"
    return f"| `{kind.name}`{version} | {counts} | `{kind.body.__name__}` | {link} |"


def page() -> str:
    """Markdown: one section per kind, then every rejection in its rank."""
    registry = Registry(kinds())
    parts = [_HEAD, *(_section(kind) for kind in registry), _refusals(registry)]
    return "\n".join(parts)


def _section(kind: Kind[Any]) -> str:
    counts = "ordered" if kind.ordered else "mergeable"
    reach = ", everywhere" if kind.everywhere else ""
    roles = ", ".join(sorted(kind.roles)) or "any member"
    qualified = f"; the acting person is asked for `{kind.scope}`" if kind.scope else ""
    lines = [
        f"## `{kind.name}`" + (f", version {kind.version}" if kind.version > 1 else ""),
        "",
        f"Body `{kind.body.__name__}`, version {kind.version}; {counts}{reach}; "
        f"by: {roles}{qualified}.",
        "",
        kind.rules,
        "",
        *_fields(kind.body),
    ]
    return "\n".join([*lines, ""])


def _fields(body: type[Any]) -> Iterator[str]:
    """A table of fields, then one of each Struct inside."""
    yield "| field | type |"
    yield "|---|---|"
    inside: dict[str, type[Any]] = {}
    hints = typing.get_type_hints(body, include_extras=True)
    for field in msgspec.structs.fields(body):
        yield f"| `{field.name}` | {_type_name(hints[field.name], inside)} |"
    for name, inner in inside.items():
        names = ", ".join(f"`{field.name}`" for field in msgspec.structs.fields(inner))
        yield ""
        yield f"`{name}` is the array {names}."


def _type_name(hint: Any, inside: dict[str, type[Any]]) -> str:
    """A type in the reference's words; Structs met on the way are noted in ``inside``."""
    for known, name in _NAMED:
        if hint == known:
            return name
    origin, arguments = typing.get_origin(hint), typing.get_args(hint)
    if origin is Annotated:
        return _type_name(arguments[0], inside)
    if origin in (tuple, list):
        return f"list of {_type_name(arguments[0], inside)}"
    if origin in (typing.Union, types.UnionType):
        return " or ".join(_type_name(argument, inside) for argument in arguments)
    if isinstance(hint, type) and issubclass(hint, msgspec.Struct):
        inside.setdefault(hint.__name__, hint)
        return f"`{hint.__name__}`"
    if isinstance(hint, type) and hasattr(hint, "__members__"):
        return "one of " + ", ".join(f"`{value.value}`" for value in _members(hint))
    return _PLAIN.get(hint, "value")


def _members(enum: Any) -> Iterable[Any]:
    return list(enum)


def _refusals(registry: Registry) -> str:
    """Every reason to refuse: the general ones, highest rank first, then those of each family."""
    families: list[type[RefusalReason]] = [Rejection, *(kind.refusals for kind in registry)]
    reasons = [reason for family in dict.fromkeys(families) for reason in family]
    rows = [f"| `{reason.value}` | {reason.meaning} |" for reason in reasons]
    head = f"## Verdicts\n\n`{APPLIED}`, or the first of these that holds.\n\n| name | meaning |"
    return "\n".join([head, "|---|---|", *rows, ""])
