"""Store the clinic's list of staff, and keep this laptop's accounts and roles equal to it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Final

from p2pmed.app.staff.device_port import staff_of
from p2pmed.app.staff.security_log import SecurityEvent
from p2pmed.app.staff.staff_roles import FILE, keep_roles, roles_at
from p2pmed.app.staff.staff_view import StaffView
from p2pmed.errors import Conflict, Invalid, StorageError
from p2pmed.functions.local import LocalTable
from p2pmed.functions.roles import NO_ROLE, HeldRoles, StaffRole, lesser, manages, role_names_text
from p2pmed.functions.staff_list import (
    Account,
    Applied,
    Basis,
    Decision,
    Report,
    StaffList,
    brought,
    known_roles,
    person_of,
    twin_key,
)
from p2pmed.identity.staff import StaffFile, read_staff
from p2pmed.node.home.enrolled_people import enrolled_at
from p2pmed.sentences import say
from p2pmed.storage import staff_files as files
from p2pmed.values import replace
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort
    from p2pmed.node.sessions import Sessions

SECRET_BYTES: Final = 16
ACCOUNTS: Final = LocalTable(b"clinic staff.", erased="never")
"""By person's key: the ``Account``."""
DECISIONS: Final = LocalTable(b"clinic staff decided.", erased="never")
"""By its id: the ``Decision``."""
PROPOSED: Final = LocalTable(b"staff proposed.", erased="never")
"""By id: a leaver's decision, with the ids of those in force when it came as its ``replaces``."""
REPORTS: Final = LocalTable(b"clinic staff applied.", erased="never")
"""By device: the timestamp (8) and its newest ``Report``."""


def no_role_named() -> Invalid:
    """The refusal of a new person, or a change of roles, that names none."""
    return Invalid("choose at least one role", code="required", field="roles")


class LocalAccounts:
    """``staff_of(node.sessions).accounts``: this home's staff files and roles, and the clinic's
    list."""

    def __init__(self, sessions: Sessions, node: NodePort) -> None:
        self._sessions, self._node = sessions, node
        self.colleagues: Callable[[], Sequence[bytes]] = list
        """Gives the clinic's other laptops."""
        self.applicants: Callable[[], Mapping[bytes, Sequence[Applied]]] = dict
        """Gives the accounts of the laptops that wait to be admitted."""

    def stored_accounts(self) -> list[Account]:
        """All accounts that the clinic's laptops have or had."""
        return [codec.decode(raw, Account) for _, raw in ACCOUNTS.rows(self._node.desk.disk)]

    def stored(self) -> StaffList:
        """The clinic's list as this laptop knows it."""
        rows = DECISIONS.rows(self._node.desk.disk)
        return StaffList(self.stored_accounts(), (codec.decode(raw, Decision) for _, raw in rows))

    def note_proposed(self, staff: StaffList, decision: Decision) -> None:
        """Keep a decision that came from a laptop after it left: it only raises a question."""
        if decision.id not in staff.decisions and not PROPOSED.get(
            self._node.desk.disk, decision.id
        ):
            before = tuple(each.id for each in staff.in_force(decision.name))
            row = replace(decision, replaces=before)
            PROPOSED.put(self._node.desk.disk, decision.id, codec.encode(row))

    def proposed(self, staff: StaffList, name: str) -> list[Decision]:
        """Those about a person that would change something, unless somebody has decided since."""
        rows = (codec.decode(raw, Decision) for _, raw in PROPOSED.rows(self._node.desk.disk))
        hers = (each for each in rows if person_of(each.name) == person_of(name))
        now = (e for e in hers if e.replaces == tuple(one.id for one in staff.in_force(name)))
        return [each for each in now if staff.would_change(each)]

    def report_of(self, device: bytes) -> Report | None:
        """A laptop's latest report of its accounts and their roles."""
        raw = REPORTS.get(self._node.desk.disk, device)
        return codec.decode(raw[8:], Report) if raw else None

    def own_report(self) -> Report:
        """This laptop's report as of the last ``update``."""
        known = self.report_of(self._node.key)
        return known or Report((), b"", self._node.desk.entropy.token(SECRET_BYTES), b"")

    def keep_report(self, device: bytes, report: Report, hlc: int = 0) -> None:
        """Store a laptop's report, unless a newer one is known."""
        disk, raw = self._node.desk.disk, hlc.to_bytes(8, "big") + codec.encode(report)
        if (known := REPORTS.get(disk, device) or b"") != raw and known[:8] <= raw[:8]:
            REPORTS.put(disk, device, raw)

    def local(self) -> list[Applied]:
        """This laptop's accounts. Raises ``StorageError`` if the file of roles is damaged."""
        home = self._sessions.folder
        roles, countys = roles_at(home), set[str]()
        with suppress(StorageError):  # a damaged list of key files hides no staff
            countys = {*enrolled_at(home).from_county}
        return [
            Applied(
                each.person,
                each.name,
                roles.get(each.name, NO_ROLE),
                is_fixed=each.anonymous or each.person.hex() in countys,
            )
            for each in self._sessions._staff()
            if each.name != files.ENVELOPE
        ]

    def elsewhere(self) -> list[Applied]:
        """The accounts that the clinic's other laptops have reported."""
        reports = filter(None, map(self.report_of, self.colleagues()))
        return [account for each in reports for account in each.accounts]

    def view(self) -> StaffView:
        """The staff and the laptops, as pages and commands show them. Raises ``StorageError``."""
        return StaffView(self, self._node.desk)

    def lacks_administrator(self) -> bool:
        """Whether nobody who signs in here may manage the staff."""
        if self._sessions._home is not None and staff_of(self._sessions).county is None:
            with suppress(StorageError):  # the sign-in page must open all the same
                return not any(manages(each.roles) for each in self.local())
        return False

    def administrators_elsewhere(self) -> list[str]:
        """The clinic's administrators who have no account here."""
        here = {*map(person_of, self._node.desk.staff().values())}
        return [name for name in self.stored().administrators() if person_of(name) not in here]

    def is_envelope_exposed(self) -> bool:
        """Whether somebody who is no longer an administrator may know the envelope's words."""
        report = self.report_of(self._node.key)
        return bool(report and report.exposed_envelope == (self._envelope() or None))

    def envelope_needs_code(self) -> bool:
        """Whether the envelope's words work only together with an administrator's code.

        If all administrators sign in only here, nobody could give one, so the words are enough.
        """
        if not self.is_envelope_exposed():
            return False
        staff = self.stored()
        is_managed_elsewhere = any(manages(staff.due(each).roles) for each in self.elsewhere())
        return is_managed_elsewhere or self.lacks_administrator()

    def _envelope(self) -> bytes:
        return next((e.person for e in self._sessions._staff() if e.name == files.ENVELOPE), b"")

    # --- changes ----------------------------------------------------------------------------

    def update(self) -> None:
        """Note what has changed in this home, and apply the list. Raises ``StorageError``."""
        with self.changing():
            pass

    @contextmanager
    def changing(self, *, applies: bool = True) -> Iterator[StaffList]:
        """Give the list to a block that changes it; then store it, and apply it here."""
        staff, disk = self.stored(), self._node.desk.disk
        accounts, decisions = dict(staff.accounts), set(staff.decisions)
        if applies:
            self._note_local(staff)
        yield staff
        for key in sorted(staff.decisions.keys() - decisions):
            DECISIONS.put(disk, key, codec.encode(new := staff.decisions[key]))
            if new.is_removal and new.origin is Basis.DECIDED and new in staff.in_force(new.name):
                self._end_key_files(new.name)
        if applies:
            self._apply(staff)
        for person, account in staff.accounts.items():
            if account != accounts.get(person):
                ACCOUNTS.put(disk, person, codec.encode(account))

    def decide(self, name: str, roles: Collection[str] = (), *, is_removal: bool = False) -> None:
        """Give a person these roles, or remove her, on all laptops of the clinic."""
        with self.changing() as staff:
            for device, accounts in self.applicants().items():
                theirs = (each for each in accounts if person_of(each.name) == person_of(name))
                staff.note(brought(device, theirs))
            staff.decide(replace(self._decision(name, roles), is_removal=is_removal))

    def keep_new(self, raw: bytes, roles: Collection[str]) -> StaffFile:
        """Store a new account. It sets its person's roles only if she is not on the staff.

        Raises ``Invalid`` for a new person without a role, and ``Conflict`` for a name's twin.
        """
        home, name = self._sessions.folder, read_staff(raw).name
        if name == files.ENVELOPE:
            return files.keep_staff(home, raw)
        self.update()  # from now on, an account whose roles a power cut has lost has none
        with self.changing() as staff:
            self._must_be_no_twin(staff, name)
            known = staff.standing(name)
            if not roles and (known is None or known.is_removed):
                raise no_role_named()
            file = files.keep_staff(home, raw)
            if known is None or known.is_removed:
                former = (*staff.keys_of(name),) if known else ()
                staff.decide(replace(self._decision(name, roles), origin=Basis.FIRST, keys=former))
            elif roles and staff.open_question(name) == "arrived":
                # Nobody has confirmed what her laptop brought, so the lesser roles hold.
                staff.note([replace(self._decision(name, roles), origin=Basis.FIRST)])
                roles = lesser(known.roles, (*roles,))
            else:
                roles = known.roles
            keep_roles(home, name, roles)
        return file

    def _must_be_no_twin(self, staff: StaffList, name: str) -> None:
        """Only the spelling that she has on another laptop makes a further account of a person."""
        here = {*self._node.desk.staff().values(), files.ENVELOPE}
        listed = (e for e in staff.names() if not getattr(staff.standing(e), "is_removed", True))
        further = {*listed, *self._names_elsewhere(staff)} - here
        twins = sorted(each for each in here | further if twin_key(each) == twin_key(name))
        if twins and name not in further:
            raise Conflict(
                "a staff member with that name already exists",
                hint=say(
                    "the existing name is spelt “{0}”; for a different person, use a different "
                    "name",
                    twins[0],
                ),
                code="taken",
                field="name",
            )

    def _names_elsewhere(self, staff: StaffList) -> set[str]:
        return {each.name for each in self.elsewhere() if not staff.due(each).is_removed}

    def twins(self) -> list[str]:
        """The names of the clinic's accounts that differ from another only in case or spaces."""
        names = {*self._node.desk.staff().values(), *(each.name for each in self.elsewhere())}
        if len({*map(twin_key, names)}) == len(names):  # as usual: spare a page the whole list
            return []
        names = {*self._node.desk.staff().values(), *self._names_elsewhere(self.stored())}
        counts = Counter(map(twin_key, names))
        return sorted((e for e in names if counts[twin_key(e)] > 1), key=lambda e: (twin_key(e), e))

    def note_removed(self, file: StaffFile) -> None:
        """Remove the person of a removed account, unless only that account was misspelt."""
        staying = map(person_of, self._node.desk.staff().values())
        is_misspelt = person_of(file.name) in staying and all(
            each.name != file.name for each in self.elsewhere()
        )
        if file.is_person and not is_misspelt:
            self.decide(file.name, is_removal=True)

    def begin_again(self, since: bytes, *, left_ms: int | None = None) -> None:
        """Restart the list from this laptop's present accounts, after it has joined a clinic.

        One that comes back keeps its list, less what it decided after it left at ``left_ms``.
        """
        disk, me, local = self._node.desk.disk, self._node.key, self.local()
        known = () if left_ms is None else self.stored().decisions.values()
        staff = StaffList((), (e for e in known if e.device != me or e.at <= (left_ms or 0)))
        staff.note(brought(me, [each for each in local if not staff.in_force(each.name)]))
        for key, _ in list(DECISIONS.rows(disk)):
            DECISIONS.put(disk, key, None)
        for key, each in staff.decisions.items():
            DECISIONS.put(disk, key, codec.encode(each))
        self.change_report(accounts=tuple(local), since=since)

    def renew_secret(self) -> None:
        """End all codes for taking this laptop over."""
        self.change_report(secret=self._node.desk.entropy.token(SECRET_BYTES))

    def change_report(self, **changes: object) -> None:
        """Change fields of this laptop's own report."""
        self.keep_report(self._node.key, replace(self.own_report(), **changes))

    def _decision(self, name: str, roles: Collection[str]) -> Decision:
        chosen, now = tuple(each for each in StaffRole if each in roles), self._node.desk.now_ms()
        by = self._sessions.name
        return Decision(name, Basis.DECIDED, chosen, at=now, device=self._node.key, by=by)

    def _note_local(self, staff: StaffList) -> None:
        """Enter what the home has and the list lacks: it is older, or its files were changed."""
        local = [each for each in self.local() if not each.is_fixed]
        self._note_keys(staff, local)
        if (last := self.report_of(self._node.key)) is None:
            own = {each.person: self._as_account(staff, each) for each in local}
            staff.inherit((staff.accounts | own).values())
            return
        self._note_roles(staff, local, {e.name: role_names_text(e.roles) for e in last.accounts})
        self._note_gone(staff, {each.name for each in last.accounts if not each.is_fixed})

    def _note_roles(
        self, staff: StaffList, local: Sequence[Applied], before: Mapping[str, HeldRoles]
    ) -> None:
        # Deleting a damaged file of roles is no decision to give everybody every right.
        has_file = (self._sessions.folder / FILE).exists()
        for each in (each for each in local if each.roles != NO_ROLE):
            is_edited = has_file and before.get(each.name, each.roles) != each.roles
            if is_edited or not staff.in_force(each.name):
                staff.decide(self._decision(each.name, each.roles))

    def _note_gone(self, staff: StaffList, before: set[str]) -> None:
        """A restore ends the keys that had ended since its backup.

        They may only have been renewed, so where colleagues know better, their notes decide.
        """
        here = {*map(person_of, self._node.desk.staff().values())}
        for name in sorted(each for each in before if person_of(each) not in here):
            status = staff.standing(name)
            if status and not status.is_removed and not self.colleagues():
                staff.decide(replace(self._decision(name, ()), is_removal=True))

    def _as_account(self, staff: StaffList, local: Applied) -> Account:
        known = staff.accounts.get(local.person)
        roles, now = known_roles(local.roles), self._node.desk.now_ms()
        if known and role_names_text(known.roles) == roles:  # as colleagues of any version have it
            roles = known.roles
        changed = known.changed + (known.roles != roles) if known else now
        return Account(local.person, local.name, roles, changed, is_removed=False)

    def _note_keys(self, staff: StaffList, local: Sequence[Applied]) -> None:
        new = (each for each in local if not each.is_fixed and each.person not in staff.accounts)
        staff.merge([self._as_account(staff, each) for each in new])
        for key, name in staff_of(self._sessions).former_names().items():
            if name not in ("", files.DEFAULT_NAME, files.ENVELOPE):
                staff.merge([Account(key, name, (), 0, is_removed=True)])

    def _apply(self, staff: StaffList) -> None:
        local, last = self.local(), self.report_of(self._node.key)
        reported = last.accounts if last else local
        before = {each.name for each in reported}
        # A new account has no roles yet, which must not make it the last administrator.
        held = [e if e.is_fixed or e.name in before else replace(e, roles=NO_ROLE) for e in local]
        spared = staff.last_administrator([*held, *self.elsewhere()])
        for each in (each for each in local if not each.is_fixed):
            due = staff.due(each, spared)
            # The last key stays, without a role: nothing else could open the laptop's records.
            if due.is_removed and len(self._sessions._staff()) > 1:
                self._end(each)
            elif due.roles != each.roles:
                keep_roles(self._sessions.folder, each.name, due.roles)
                staff_of(self._sessions).note_change(
                    SecurityEvent.ROLES_CHANGED, each.name, ", ".join(due.roles), by=""
                )
        self._note_keys(staff, local := self.local())
        staff.follow_decisions()
        self.change_report(accounts=tuple(local), heard=staff.digest())
        self._guard_envelope([*held, *reported], local)

    def _is_unused(self, person: str) -> bool:
        """Whether a person's account is newer than the envelope, and nobody has signed in with it.

        Such a person is no former administrator, whatever roles the account had.
        """
        made = {person_of(each.name): each.created_ms for each in self._sessions._staff()}
        lines, since_ms = staff_of(self._sessions).log.recent, made.get(person, 0)
        if not lines or since_ms <= max(lines[0].time_ms, made.get(person_of(files.ENVELOPE), 0)):
            return False
        return all(e.event != SecurityEvent.SIGNED_IN or person_of(e.who) != person for e in lines)

    def _guard_envelope(self, before: Sequence[Applied], now: Sequence[Applied]) -> None:
        """Any administrator may have made the envelope, and kept its words."""
        if not all(map(self._is_unused, _administrators(before) - _administrators(now))):
            self.change_report(exposed_envelope=self._envelope())
        elif not self.is_envelope_exposed():
            self.change_report(exposed_envelope=b"")
        # A stopped node cannot read the list, and goes by the file of roles.
        roles = NO_ROLE if self.envelope_needs_code() else ()
        keep_roles(self._sessions.folder, files.ENVELOPE, roles)

    def _end_key_files(self, name: str) -> None:
        with suppress(StorageError):  # a damaged list has none that count
            staff_of(self._sessions).people.end_key_files(name)

    def _end(self, account: Applied) -> None:
        self._end_key_files(account.name)
        staff_of(self._sessions).expel(account.person)
        staff_of(self._sessions).endings.note(account.person)
        keep_roles(self._sessions.folder, account.name, ())


def _administrators(accounts: Sequence[Applied]) -> set[str]:
    return {
        person_of(e.name) for e in accounts if manages(role_names_text(e.roles)) and not e.is_fixed
    }
