"""What each member of staff may do at this device: one table for commands, pages, HTTP and FHIR.

Rule of this file: a person without roles may do everything, as in homes that never had any. Roles
limit what is changed, shown and carried away; the keys are the same for all. They are this device's
own (``roles.json``, by name, so they outlast new keys), and no rule of the ledger.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from enum import StrEnum
from fnmatch import fnmatchcase
from pathlib import Path
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.errors import ConfigError, Denied, StorageError
from p2pmed.node.functions import functions
from p2pmed.node.home import staff_files
from p2pmed.sentences import say
from p2pmed.storage.files import read_file, replace_file

if TYPE_CHECKING:
    from p2pmed.functions.function import Act
    from p2pmed.node.access.sessions import Sessions

FILE: Final = "roles.json"


class StaffRole(StrEnum):
    """A staff member's role, such as nurse or pharmacist; one person may have several."""

    RECEPTION = "reception"
    NURSE = "nurse"
    PRESCRIBER = "prescriber"
    PHARMACIST = "pharmacist"
    STOREKEEPER = "storekeeper"
    ADMINISTRATOR = "administrator"


Roles = Mapping[str, tuple[StaffRole, ...]]
"""By a person's name."""
_Table = tuple[tuple[tuple[StaffRole, ...], str], ...]

ANYBODY: Final = tuple(StaffRole)
ADMINISTRATOR: Final[tuple[StaffRole, ...]] = (StaffRole.ADMINISTRATOR,)
PRESCRIBER: Final = (StaffRole.PRESCRIBER,)
CARE: Final = (StaffRole.NURSE, *PRESCRIBER)
DESK: Final = (StaffRole.RECEPTION, *CARE)
COUNTER: Final = (*CARE, StaffRole.PHARMACIST)
STORE: Final = (*COUNTER, StaffRole.STOREKEEPER, *ADMINISTRATOR)

ALWAYS: Final = "export.* bundle.* backup.* audit.* case.export evidence.export staff.*"
"""Acts that are held against the table though they write no transaction and have no button."""
_SCHEME: Final = (
    "scheme.enrol scheme.renew scheme.join scheme.leave scheme.pay scheme.claim scheme.withdraw "
    "scheme.report"
)
TABLE: Final[_Table] = (
    (ANYBODY, "session.* staff.list staff.pin staff.passwd clock.confirm"),
    (PRESCRIBER, "prescription.issue prescription.cancel patient.add patient.amend surgery.plan"),
    (ADMINISTRATOR, "*.load *.remove *.publish vaccines.schedule emergency.key emergency.review"),
    (ADMINISTRATOR, "roster.save visits.growth patient.policy patient.facility"),
    (DESK, "patient.register patient.correct patient.grant patient.revoke patient.delegate"),
    (DESK, "patient.request patient.passphrase patient.dispute card.* link.* appointment.*"),
    (DESK, "visits.arrive visits.leave visits.call visits.question visits.plan"),
    (DESK, "messages.agree messages.stop messages.called"),
    (ADMINISTRATOR, "messages.modem"),
    ((*DESK, StaffRole.PHARMACIST, *ADMINISTRATOR), "claim.submit claim.withdraw"),
    ((*DESK, StaffRole.PHARMACIST, *ADMINISTRATOR), _SCHEME),
    ((*DESK, *ADMINISTRATOR), "closure.withhold"),
    (ADMINISTRATOR, "arbitration.seat arbitration.close"),
    (PRESCRIBER, "medicines.confirm"),
    (COUNTER, "prescription.* drugs.dispense medicines.give medicines.undo"),
    (STORE, "drugs.* stock.* cold.* supplies.* equipment.* epcis.*"),
    (STORE, "price.* medicines.*"),
    (CARE, "patient.* visits.* vaccines.* phone.* certificate.* emergency.* attach.* refer.*"),
    ((*CARE, *ADMINISTRATOR), "reports.save"),
    (CARE, "reports.sign sums.give outbreaks.send outbreaks.contact outbreaks.follow"),
    ((*PRESCRIBER, *ADMINISTRATOR), "reserves.sign"),
    (CARE, "trials.consent trials.fill trials.missing trials.withdraw trials.safety"),
    (CARE, "trials.retract"),
    (ADMINISTRATOR, "feedback.print feedback.publish"),
    (CARE, "episodes.* consult.* surgery.* forms.* pathways.* import.card"),
)
"""Who may do which acts; the first row that fits holds. The rest is the administrator's."""
READING: Final[_Table] = (
    (ANYBODY, "patient.readers patient.reads patient.audience card.list link.show erase.list"),
    (ANYBODY, "claim.* emergency.list drugs.verify"),
    ((*DESK, StaffRole.PHARMACIST, *ADMINISTRATOR), "scheme.cover scheme.quote scheme.show"),
    ((*DESK, StaffRole.PHARMACIST, *ADMINISTRATOR), "cashier.*"),
    (ADMINISTRATOR, "payments.* rebates.*"),
    (COUNTER, "prescription.show prescription.sheet prescription.list medicines.check"),
    (CARE, "patient.timeline patient.disputes find.record card.emergency proofs.* phone.waiting"),
    (CARE, "refer.show consult.show consult.copy surgery.* pathways.deviations teaching.*"),
    (CARE, "vaccines.due vaccines.day reports.show reports.register"),
    ((*CARE, *ADMINISTRATOR), "reports.totals quality.*"),
    (CARE, "outbreaks.cases outbreaks.contacts"),
    (CARE, "monitoring.alarms messages.unsorted"),
    (DESK, "messages.show messages.due"),
    (CARE, "outcomes.* trials.participants consult.list"),
    ((*CARE, *ADMINISTRATOR), "reactions.show trials.reports trials.protocol"),
    (ADMINISTRATOR, "feedback.comments"),
    ((*DESK, *ADMINISTRATOR), "roster.preview"),
    (ADMINISTRATOR, "scheme.trial scheme.divide scheme.policies"),
    (ADMINISTRATOR, "supervision.show fraud.*"),
    ((*DESK, *ADMINISTRATOR), "arbitration.*"),
    (STORE, "vaccines.events drugs.patients"),
)
"""Who may use acts that only read. The rest is for ``CARE`` if it names a patient, else for all."""


def allowed(
    operation: str, *, changes: bool = True, of_patient: bool = False
) -> tuple[StaffRole, ...]:
    """The roles that may do an act, such as ``prescription.issue``."""
    if not changes and not _fits(operation, ALWAYS):
        rest = CARE if of_patient else ANYBODY
        return next((roles for roles, acts in READING if _fits(operation, acts)), rest)
    listed = next((roles for roles, acts in TABLE if _fits(operation, acts)), None)
    return listed or _declared(operation.partition(".")[0]) or ADMINISTRATOR


def _declared(name: str) -> tuple[StaffRole, ...]:
    """The roles that a function names in its own declaration."""
    return tuple(
        StaffRole(role) for each in functions() if each.name == name for role in each.staff
    )


def allowed_for(act: Act) -> tuple[StaffRole, ...]:
    """The roles that may do a declared act."""
    names_one = any(each.name == "patient" for each in act.parameters)
    return allowed(act.operation, changes=act.writes or bool(act.does), of_patient=names_one)


def _fits(operation: str, patterns: str) -> bool:
    return any(fnmatchcase(operation, each) for each in patterns.split())


def own_roles(sessions: Sessions) -> tuple[StaffRole, ...]:
    """The roles of the person for whom this task works; none if that person is not limited."""
    if not (person := sessions.actor) or not (roles := roles_at(sessions.folder)):
        return ()
    return next(
        (roles.get(file.name, ()) for file in sessions.staff() if file.person == person), ()
    )


def has_role(sessions: Sessions, needed: Collection[StaffRole]) -> bool:
    """Whether the person for whom this task works has one of these roles, or is not limited."""
    own = () if needed == ANYBODY else own_roles(sessions)
    return not own or not set(own).isdisjoint(needed)


def require_role(sessions: Sessions, needed: Collection[StaffRole]) -> None:
    """Raises ``Denied`` unless ``has_role``."""
    if not has_role(sessions, needed):
        raise Denied(
            say("this needs one of these roles: {0}", ", ".join(needed)),
            hint="ask a colleague; an administrator gives roles with `p2pmed staff role`",
        )


def require(sessions: Sessions, operation: str, *, changes: bool = True) -> None:
    """Raises ``Denied`` unless the person for whom this task works has a role for an act."""
    require_role(sessions, allowed(operation, changes=changes))


def roles_at(home: Path) -> Roles:
    """Of everybody who has roles. Raises ``StorageError``."""
    raw = read_file(home / FILE)
    try:
        return {} if raw is None else msgspec.json.decode(raw, type=Roles)
    except msgspec.DecodeError:
        raise StorageError(
            say("{0} is damaged", FILE), hint="delete it, and give the roles again"
        ) from None


def keep_roles(home: Path, name: str, roles: Collection[StaffRole]) -> None:
    """Give a person these roles and no others; with none, the person may do everything."""
    before = roles_at(home)
    after = {each: held for each, held in before.items() if each != name}
    if roles:
        after[name] = tuple(each for each in StaffRole if each in roles)
    if after != before:
        replace_file(home / FILE, msgspec.json.encode(after))


def must_keep_one(home: Path, without: str) -> None:
    """Raises ``ConfigError`` unless somebody else may manage the staff."""
    roles = roles_at(home)
    names = {file.name for file, _ in staff_files.every_staff(home)} - {staff_files.ENVELOPE}
    if not any(StaffRole.ADMINISTRATOR in roles.get(name, ANYBODY) for name in names - {without}):
        raise ConfigError("no administrator would be left", hint="add another one first")
