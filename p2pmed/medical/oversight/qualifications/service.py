"""Qualifications: what staff may do, as every node checks it. ``node.qualifications``.

A person is named by the key that ``staff add`` and ``card person`` print, or, once something was
issued to it or it is staff of this device, by the first digits or the name.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias, cast

from p2pmed.functions.argument_types import Until
from p2pmed.functions.arguments import Arguments
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF
from p2pmed.functions.typed_lookups import find_by_id_prefix, parse_clinic_time, validated_body
from p2pmed.functions.wide_parameters import IdOrHex, IntOrDate
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.shown_things import Thing
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.surgery import SCOPE_OF_ROLE
from p2pmed.medical.oversight.qualifications.answers import (
    AllQualifications,
    Issued,
    KnownQualification,
    StoppedWork,
    Stops,
    Withdrawn,
)
from p2pmed.medical.oversight.qualifications.formatters import issued, listed, stopped
from p2pmed.medical.record.emergency import EMERGENCY_SCOPE, EmergencyKey
from p2pmed.medical.record.erasure_rules import SHRED_SCOPE
from p2pmed.medical.supply.drugs import DISPENSE_SCOPE
from p2pmed.medical.supply.supplies import ALLOCATE_SCOPE
from p2pmed.medical.transaction_types import medical_registry
from p2pmed.mesh.membership import member
from p2pmed.mesh.qualifications import (
    ANY_SCOPE,
    ARBITER_SCOPES,
    Qualification,
    QualificationIssue,
    QualificationRevoke,
    QualificationSuspend,
    holders,
    is_for_arbiter,
    is_registered,
    qualifications,
    withdrawn_elsewhere,
)
from p2pmed.mesh.questions import QuestionState
from p2pmed.values import Moment, Value, replace

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.node.desk import NodeDesk

KNOWN_SCOPES: Final = tuple(
    sorted(
        {
            *medical_registry().scopes.values(),
            *SCOPE_OF_ROLE.values(),
            *ARBITER_SCOPES,
            *(ALLOCATE_SCOPE, DISPENSE_SCOPE, EMERGENCY_SCOPE, SHRED_SCOPE, ANY_SCOPE),
        }
    )
)
"""All that any act asks for; ``any`` stands for each of them."""
KEY_DIGITS: Final = 64


def _person(desk: Desk, text: str) -> bytes:
    """Whose key it is. Raises ``Invalid`` or ``NotFound``."""
    wanted, staff = text.strip(), desk.staff()
    for person, name in staff.items():
        if name.casefold() == wanted.casefold():
            return person
    if len(wanted) == KEY_DIGITS:
        return Arguments({"person": wanted}).key("person")
    known = dict.fromkeys([*staff, *(who for who, _ in holders(desk.state()))])
    hint = "give the whole key, as `p2pmed staff add` and `p2pmed card person` print it"
    return find_by_id_prefix(known, wanted, "person", hint)


def _qualification(desk: Desk, text: str) -> bytes:
    known = [item.id for _, item in holders(desk.state())]
    return find_by_id_prefix(known, text, "qualification", "see `p2pmed qual list`")


def _since(desk: Desk, text: str) -> int:
    return parse_clinic_time(desk.days, text, "since")


Person: TypeAlias = Annotated[
    IdOrHex, Says(help="a staff member’s name, or a person’s public key", find=_person)
]
Scopes: TypeAlias = Annotated[
    Iterable[str],
    Says(
        help="a task that it permits, such as prescribe",
        option="scope",
        choices={each: each for each in KNOWN_SCOPES},
        items=len(KNOWN_SCOPES),
    ),
]
QualificationId: TypeAlias = Annotated[
    IdOrHex, Says(help="its first digits: `qual list`", find=_qualification)
]
ReasonGiven: TypeAlias = Annotated[str, Says(help="a code, such as inquiry", limit=64)]


def _thing(person: bytes) -> Thing | None:
    """One practitioner as the county is asked about her; the whole register is in its own log."""
    return Thing(topic="practitioner", arguments=(person,)) if person else None


def _shown(desk: Desk, person: str) -> Thing | None:
    return _thing(_person(desk, person)) if person else None


def look_up_practitioner(lookup: QuestionState, arguments: Sequence[bytes]) -> None:
    """At a county: all that a person holds; its issuers may withdraw it."""
    [person] = arguments
    for item in qualifications(lookup.general, person):
        lookup.concerns(lookup.place_of(item.issuer))


class Qualifications:
    """``node.qualifications``: issue, suspend and check what staff are qualified to do."""

    def __init__(self, node: Records) -> None:
        self._node = node

    @act(ADMIN_ROLES, example="5d1e... --role doctor --scope record", words=issued, confirm="stops")
    async def issue(
        self,
        person: Person,
        *,
        role: Annotated[str, Says(help="a code, such as doctor or nurse", limit=64)],
        scopes: Scopes,
        place: Annotated[
            str, Says(help="only this area and its facilities, such as shan/mu", limit=256)
        ] = "",
        since_ms: Annotated[
            IntOrDate | None,
            Says(name="since", metavar="DATE", help="default: yesterday", find=_since),
        ] = None,
        until_ms: Annotated[Until | None, Says(name="until", help="the last day")] = None,
        days: Annotated[int, Says(help="instead of the last day", limit=36_500)] = 365,
    ) -> Issued:
        """Issue a qualification for certain tasks.

        Each of ``scopes`` permits a task: ``record``, writing records; ``refer``, referring or
        asking a specialist; ``consult``, answering as one; ``prescribe`` and ``dispense``,
        prescribing and dispensing medicines; ``claim``, claiming from an insurer; ``emergency``,
        emergency access; ``erase``, erasure without the patient's card.

        ``surgery``, ``anaesthesia`` and ``theatre`` permit signing a surgical checklist as surgeon,
        anaesthetist and nurse. ``release``, ``cold-chain`` and ``repair`` permit releasing a lot,
        quarantined goods and a repaired device; ``allocate``, approving a donation.
        ``arbitrate-claims`` and ``arbitrate-surgery`` permit judging disputes over claims and
        operations. ``any`` is the widest scope.
        """
        begin = self._node.desk.now_ms() - DAY_MS if since_ms is None else since_ms
        body = validated_body(
            lambda: QualificationIssue(
                holder=person,
                role=role,
                scope=tuple(dict.fromkeys(scopes)),
                facility=place,
                valid_from=begin,
                valid_until=begin + days * DAY_MS if until_ms is None else until_ms,
            )
        )
        stops = self.stops(person, body.scope).stops
        receipt, elsewhere = await self._node.submit(body), self._elsewhere(person)
        return Issued(receipt=receipt, person=person, stops=stops, elsewhere=elsewhere)

    @act(ALL_STAFF, example="5d1e... --scope record", words=stopped)
    def stops(self, person: Person, scopes: Scopes) -> Stops:
        """List whose work would need a qualification once this person gets the first one."""
        scopes, rules = tuple(scopes), cast("NodeDesk", self._node.desk).kind("qual.issue", 1)
        if scopes and is_for_arbiter(scopes) and rules and not rules.until:
            return Stops(())  # only under earlier editions does it begin the register
        found = stopped_by_the_first(self._node, person, scopes)
        return Stops(
            tuple(
                StoppedWork(
                    person=each.holder, name=each.name, place=each.place, scopes=each.scopes
                )
                for each in found
            )
        )

    @act(
        ADMIN_ROLES,
        example="77c0 --until 2027-03-31 --reason inquiry",
        does="Suspend",
        reads_to="decide",
    )
    async def suspend(
        self,
        qualification: QualificationId,
        *,
        until_ms: Annotated[Until, Says(name="until", help="the last day")],
        reason: ReasonGiven,
    ) -> Receipt:
        """Suspend a qualification for a while."""
        return await self._node.submit(
            validated_body(
                lambda: QualificationSuspend(
                    qualification=qualification, until=until_ms, reason=reason
                )
            )
        )

    @act(ADMIN_ROLES, example="77c0 --reason cleared", reads_to="decide")
    async def lift(self, qualification: QualificationId, *, reason: ReasonGiven) -> Receipt:
        """End the suspension of a qualification."""
        return await self.suspend(qualification, until_ms=0, reason=reason)

    @act(ADMIN_ROLES, example="77c0 --reason struck-off", does="Withdraw", reads_to="decide")
    async def revoke(self, qualification: QualificationId, *, reason: ReasonGiven) -> Receipt:
        """Revoke a qualification permanently."""
        return await self._node.submit(
            validated_body(lambda: QualificationRevoke(qualification=qualification, reason=reason))
        )

    @act(ALL_STAFF, name="list", words=listed, shows=_shown)
    def overview(
        self,
        person: Annotated[Person | None, Says(help="only this person's qualifications")] = None,
    ) -> AllQualifications:
        """List who is qualified for which tasks, and whether each qualification is valid now."""
        with self._node.desk.asking.reading(_thing(person or b"")) as as_of:
            return replace(self._held(person), as_of=as_of)

    def _held(self, person: bytes | None) -> AllQualifications:
        desk = self._node.desk
        names, now = desk.staff(), desk.now_ms()
        return AllQualifications(
            tuple(
                KnownQualification(
                    qualification=item.id,
                    person=who,
                    name=names.get(who),
                    role=item.role,
                    scopes=item.scope,
                    place=item.facility,
                    since_ms=Moment(item.valid_from),
                    until_ms=Moment(item.valid_until),
                    standing=_status_text(item, now),
                    issuer=desk.describe(item.issuer),
                )
                for who, item in holders(self._node.state())
                if person in (None, who)
            ),
            self._elsewhere(person),
        )

    def _elsewhere(self, person: bytes | None) -> tuple[Withdrawn, ...]:
        desk = self._node.desk
        names = desk.staff()
        return tuple(
            Withdrawn(
                qualification=each.qualification,
                person=each.holder,
                name=names.get(each.holder),
                place=each.place,
                reason=each.reason,
                until_ms=None if each.until is None else Moment(each.until),
            )
            for each in withdrawn_elsewhere(self._node.state(), desk.now_ms())
            if person in (None, each.holder)
        )


def _status_text(item: Qualification, now: int) -> str:
    if item.revoked:
        return "revoked"
    if not item.valid_from <= now < item.valid_until:
        return "expired" if now >= item.valid_until else "not yet valid"
    return "suspended" if now < item.suspended_until else "valid"


# Who does qualified work today without a qualification: told before the first one is issued. Rule
# of this file: from a network's first qualification on, every act is asked for one
# (``mesh/competence.py``), everybody's and at once. So whoever issues it is shown the people and
# devices whose work it stops or marks, by what they wrote lately.

ENTRIES_MAX: Final = 2_000
"""Of each log: the newest, which tell whose devices work now."""


class Unqualified(Value, kw_only=True):
    """Somebody whose work a network's first qualification stops or marks."""

    holder: bytes
    """The person's key, or that of a device which acts for nobody in person."""
    name: str
    """The person's, where this device knows it, or the device's."""
    place: str
    scopes: tuple[str, ...]
    """What the acts of late need."""


def stopped_by_the_first(node: Records, holder: bytes, scopes: Iterable[str]) -> list[Unqualified]:
    """Whom a first qualification of ``holder`` for ``scopes`` would stop, by name.

    Empty where there are qualifications already.
    """
    state, scopes_of = node.state(), node.desk.scopes
    if is_registered(state):
        return []
    needed: dict[bytes, set[str]] = {}
    seen_at: dict[bytes, bytes] = {}
    logs = node.desk.logs
    for log_key, end in logs.readable_ends():
        for entry in logs.entries(log_key, max(0, end - ENTRIES_MAX), end):
            for person, scope in _needed_scopes(node.desk, entry, scopes_of):
                needed.setdefault(person, set()).add(scope)
                seen_at[person] = entry.author
    given = frozenset(scopes)
    if ANY_SCOPE in given:
        needed.pop(holder, None)
    staff = {file.person: file.name for file in node.sessions._staff() if file.is_person}
    for person in staff:
        if person != holder:
            needed.setdefault(person, set())
    found = []
    for who, wanted in needed.items():
        missing = wanted - given if who == holder else wanted
        device = member(state, seen_at.get(who, node.key))
        if missing or who != holder:
            found.append(
                Unqualified(
                    holder=who,
                    name=staff.get(who) or (device.name if device and who in seen_at else ""),
                    place=device.place if device else "",
                    scopes=tuple(sorted(missing)),
                )
            )
    return sorted(found, key=lambda each: (each.place, each.name, each.holder))


def _needed_scopes(
    desk: Desk, entry: Entry, scopes: Mapping[str, str]
) -> Iterator[tuple[bytes, str]]:
    """Who needs which scope, as ``entry`` shows."""
    if scope := scopes.get(entry.kind):
        yield entry.envelope.actor or entry.author, scope
    body = desk.body(entry) if entry.kind == "emergency.key" else None
    for holder in body.holders if isinstance(body, EmergencyKey) else ():
        yield holder.person, EMERGENCY_SCOPE
