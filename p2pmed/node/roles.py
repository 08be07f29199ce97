"""Checks the roles of the person for whom a task works against those that an operation declares."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from contextlib import suppress
from functools import lru_cache
from typing import TYPE_CHECKING, Final

from p2pmed.errors import Denied, Locked, StorageError
from p2pmed.functions.roles import (
    ADMIN_ROLES,
    ALL_STAFF,
    EVERY_ROLE,
    NO_ROLE,
    HeldRoles,
    StaffRole,
    StaffRoles,
)
from p2pmed.node.functions import all_functions, operation_named
from p2pmed.node.operation_table import listed_operations
from p2pmed.sentences import join_sentences, say, say_code

if TYPE_CHECKING:
    from p2pmed.functions.function import DeclaredOperation, Function
    from p2pmed.node.sessions import Sessions

WITHOUT_ROLE: Final = frozenset(
    {"session.lock", "session.unlock", "staff.passwd", "staff.pin", "staff.take-over"}
)
"""The operations that are left to a person who has no role."""


def allowed(operation: str, applications: Iterable[Function] = ()) -> StaffRoles:
    """The roles that an operation declares; one that does not exist is the administrator's."""
    if found := operation_named(operation, applications):
        return found[1].roles
    listed = listed_operations().get(operation)
    return listed.roles if listed else ADMIN_ROLES


@lru_cache(maxsize=1024)
def built_in_operation(operation: str) -> tuple[Function, DeclaredOperation] | None:
    """Look up the definitions of a built-in service and its operation by their dotted name.

    The name has the form ``function.act``.
    """
    return operation_named(operation, all_functions())


def own_roles(sessions: Sessions) -> HeldRoles:
    """The roles of the person for whom this task works; the device itself has all."""
    if not (person := sessions._actor) or sessions._home is None:
        return EVERY_ROLE
    return sessions._device_staff.roles_of(person)


def has_no_role(sessions: Sessions) -> bool:
    """Whether this task works for a person who may only sign in, and look after her account."""
    with suppress(StorageError, Locked):  # whatever needs a role or a key says so itself
        return sessions._home is not None and own_roles(sessions) == NO_ROLE
    return False


def require_some_role(sessions: Sessions) -> None:
    """Raises ``Denied`` if ``has_no_role``: even what anybody may do shows patients' names."""
    if has_no_role(sessions):
        raise Denied(
            "this person has no role in the clinic",
            hint="an administrator can assign a role with `p2pmed staff role`",
            code="staff-role",
        )


def has_role(sessions: Sessions, needed: Collection[StaffRole]) -> bool:
    """Whether the person for whom this task works has one of these roles, or all."""
    own = EVERY_ROLE if needed == ALL_STAFF else own_roles(sessions)
    return own == EVERY_ROLE or not set(own).isdisjoint(needed)


def require_role(sessions: Sessions, needed: Collection[StaffRole]) -> None:
    """Raises ``Denied`` unless ``has_role``."""
    if not has_role(sessions, needed):
        names = join_sentences(", ", (say_code(each) for each in StaffRole if each in needed))
        sessions._device_staff.note_refusal(needed)
        raise Denied(
            say("this needs one of these roles: {0}", names),
            hint="ask a colleague; an administrator gives roles with `p2pmed staff role`",
            code="staff-role",
        )


def require(sessions: Sessions, operation: str) -> None:
    """Raises ``Denied`` unless the person for whom this task works has a role for an act."""
    require_role(sessions, allowed(operation))
