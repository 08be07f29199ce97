"""People who sign what a team did in the theatre, each by a key file and for one role."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Annotated, TypeAlias

from p2pmed.errors import ConfigError
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says
from p2pmed.identity.persons import Signer
from p2pmed.medical.care.surgery.answers import UnfitSigner
from p2pmed.medical.care.surgery.checklist import SCOPE_OF_ROLE, TeamRole
from p2pmed.mesh.membership import member
from p2pmed.mesh.qualifications import qualified

if TYPE_CHECKING:
    pass

Signers: TypeAlias = Annotated[
    Sequence[tuple[Signer, TeamRole]],
    Says(name="person_files", form="people", roles=TeamRole, items=12, help="a person's keys"),
]


def refuse_slips(people: Sequence[tuple[Signer, TeamRole]], needed: Iterable[TeamRole]) -> None:
    """Who forgot to sign, or signed twice, does it again: nothing is written yet."""
    present = [role for _, role in people]
    missing = [role.name.lower() for role in needed if role not in present]
    if missing:
        raise ConfigError(
            f"signers: {' and '.join(missing)} must sign this too",
            hint=f"--sign {missing[0]}=FILE; `p2pmed card person` makes the file",
        )
    if len({person.person for person, _ in people}) < len(people):
        raise ConfigError("signers: one person signs for one role only")


def unfit(desk: Desk, people: Iterable[tuple[Signer, TeamRole]]) -> tuple[UnfitSigner, ...]:
    """Who of them is not qualified now, for what, and why: what a refusal was about."""
    state, now, found = desk.state(), desk.now_ms(), []
    me = member(state, desk.key)
    for person, role in people:
        scope = SCOPE_OF_ROLE[role]
        why = qualified(state, person.person, scope, now, place=me.place if me else None)
        if why is not None:
            found.append(
                UnfitSigner(
                    person=person.person, role=role.name.lower(), scope=scope, reason=why.value
                )
            )
    return tuple(found)
