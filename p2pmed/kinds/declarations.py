"""Declare a transaction type at the function that applies it."""

from __future__ import annotations

import warnings
from collections.abc import Callable, Collection, Hashable, Iterable
from inspect import isasyncgenfunction, iscoroutinefunction, isgeneratorfunction
from typing import Any, TypedDict, Unpack

from p2pmed.identity.roles import Role
from p2pmed.kinds.concerns import Concerns
from p2pmed.kinds.reasons import RefusalReason, Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.ledger.state import Readable, View
from p2pmed.wire.codec import Wire


def accept(act: Act[Any], view: View) -> Checked:
    """The check of a type that refuses nothing which a permitted role has signed."""
    return None


def refuse_named_patient(act: Act[Any], view: View) -> Checked:
    """Refuse a transaction that names a patient."""
    return Rejection.MALFORMED if act.entry.envelope.subject else None


def well_formed(act: Act[Any], view: View) -> Checked:
    """Refuse a transaction that names a patient, or whose body finds a ``fault`` in itself."""
    return Rejection.MALFORMED if act.body.fault or act.entry.envelope.subject else None


class KindOptions[BodyT: Wire](TypedDict, total=False):
    """The options of ``@transaction``; ``Kind`` explains each."""

    version: int
    ordered: bool
    everywhere: bool
    by_colleagues: bool
    local: bool
    urgent: Callable[[BodyT], bool] | None
    roles: Collection[str]
    concerns: Concerns
    traits: tuple[Hashable, ...]
    alarm: str
    contradicts: bool
    scope: str
    prunable: bool
    skippable: bool
    refusals: type[RefusalReason]
    follows: Callable[[BodyT, Readable], Iterable[bytes]]
    since: int
    until: int
    needs: int
    optional: bool
    rules: str
    in_turn: bool
    changes: Callable[[BodyT, Readable], int] | None
    title: str


def _check_declaration(name: str, rules: Iterable[object], roles: frozenset[str]) -> None:
    # Calling such a function runs none of its code, so the transaction would count as applied.
    if any(
        iscoroutinefunction(e) or isgeneratorfunction(e) or isasyncgenfunction(e) for e in rules
    ):
        raise TypeError(f"each rule of {name} must be a plain function, without async or yield")
    if unknown := sorted(roles.difference(Role)):
        warnings.warn(f"no device has the roles {unknown} of {name}", stacklevel=3)


class Family:
    """Declares transaction types that share some fields of ``Kind``, such as their roles.

    A type's own fields replace the shared ones, but its ``traits`` are added to those.
    """

    def __init__(self, **shared: Unpack[KindOptions[Any]]) -> None:
        self._shared = shared

    def __call__[BodyT: Wire](
        self,
        name: str,
        body: type[BodyT],
        check: Callable[[Act[BodyT], View], Checked] = accept,
        **fields: Unpack[KindOptions[BodyT]],
    ) -> Callable[[Callable[[Act[BodyT], View], None]], Kind[BodyT]]:
        """Turn ``apply`` into its type; the first paragraph of its docstring is ``Kind.rules``."""

        def declare(apply: Callable[[Act[BodyT], View], None]) -> Kind[BodyT]:
            rules = " ".join((apply.__doc__ or "").partition("\n\n")[0].split())
            given: dict[str, Any] = {"rules": rules, **self._shared, **fields}
            given["traits"] = (*self._shared.get("traits", ()), *fields.get("traits", ()))
            roles = given.get("roles") or ()
            given["roles"] = frozenset([roles] if isinstance(roles, str) else roles)
            _check_declaration(name, (check, apply), given["roles"])
            return Kind(name=name, body=body, check=check, apply=apply, **given)

        return declare


def transaction[BodyT: Wire](
    name: str,
    body: type[BodyT],
    check: Callable[[Act[BodyT], View], Checked] = accept,
    **options: Unpack[KindOptions[BodyT]],
) -> Callable[[Callable[[Act[BodyT], View], None]], Kind[BodyT]]:
    """Turn the function that applies a transaction into its type, a ``Kind``.

    ``check`` runs first, and returns a reason to refuse the transaction, or ``None``.
    """
    return Family()(name, body, check, **options)
