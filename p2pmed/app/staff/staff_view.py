"""What ``staff list`` and the page *Staff* say about the clinic's other laptops."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from p2pmed.functions.roles import covered_by, manages, role_names_text
from p2pmed.functions.staff_list import Applied, Decision, StaffList, brought, person_of
from p2pmed.identity.keys import short_id
from p2pmed.mesh.lost_work import stolen_since
from p2pmed.mesh.membership import is_distrusted

if TYPE_CHECKING:
    from p2pmed.app.staff.accounts import LocalAccounts
    from p2pmed.node.desk import NodeDesk


class StaffView:
    """The clinic's list and its laptops' reports, at one moment."""

    def __init__(self, accounts: LocalAccounts, desk: NodeDesk) -> None:
        self._accounts, self._desk, self._staff = accounts, desk, accounts.stored()
        self._local, self._others = accounts.local(), accounts.elsewhere()
        self._spared = self._staff.last_administrator([*self._local, *self._others])

    def is_only_elsewhere(self, name: str) -> bool:
        """Whether a person has no account of this name here, and can be decided about."""
        if any(each.name == name for each in self._local):
            return False
        coming = (each for some in self._accounts.applicants().values() for each in some)
        known = {person_of(each.name) for each in (*self._others, *coming) if not each.is_fixed}
        status = self._staff.standing(name)
        return person_of(name) in known or bool(status and not status.is_removed)

    def is_removed(self, name: str) -> bool:
        """Whether a person's removal holds, and is no question."""
        status = self._staff.standing(name)
        is_open = person_of(name) == self._spared or self._staff.open_question(name)
        return bool(status and status.is_removed and not is_open)

    def elsewhere(self) -> tuple[dict[str, Any], ...]:
        """The staff who have no account on this laptop, with their roles."""
        here, found = {person_of(each.name) for each in self._local}, []
        for name in self._staff.names():
            status = self._staff.standing(name)
            if status and not status.is_removed and person_of(name) not in here:
                found.append({"name": name, "roles": [*map(str, status.roles)]})
        return tuple(found)

    def laptops(self) -> tuple[dict[str, Any], ...]:
        """The other laptops, each with what it last reported."""
        return tuple(sorted(map(self._laptop, self._accounts.colleagues()), key=_by_name))

    def _laptop(self, device: bytes) -> dict[str, Any]:
        report = self._accounts.report_of(device)
        due = [(e, self._staff.due(e, self._spared)) for e in (report.accounts if report else ())]
        return {
            "device": device,
            "name": self._desk.describe(device).name or "",
            "short_id": short_id(device),
            "has_heard": bool(report and report.heard == self._staff.digest()),
            "lacks_administrator": bool(report) and not any(manages(e.roles) for _, e in due),
            "has_exposed_envelope": bool(report and report.exposed_envelope),
            "accounts": [_row(each) | {"is_removed": its.is_removed} for each, its in due],
        }

    def questions(self) -> tuple[dict[str, Any], ...]:
        """The people about whom an administrator should decide."""
        found = []
        for name in self._staff.names():
            is_spared = person_of(name) == self._spared
            proposed = self._accounts.proposed(self._staff, name)
            reason = "unheard" if proposed else self._staff.open_question(name) or self._theft(name)
            if reason == "arrived" and self._has_left_with_laptop(name):
                reason = ""
            if reason := "last-administrator" if is_spared else reason:
                applied, choices = self._applied(name), _choices(self._staff, name, proposed)
                choices = [e for _, e in applied[:1]] if is_spared else choices
                row = {"name": name, "reason": reason, "choices": choices, "applied": applied}
                waiting = (*proposed, *self._staff.unheard(name)) if reason == "unheard" else ()
                found.append(row | ({"changes": [*map(self._change, waiting)]} if waiting else {}))
        return tuple(found)

    def _change(self, decision: Decision) -> dict[str, Any]:
        """Who made a decision that waits, on which computer, and what it says."""
        return {
            "by": decision.by,
            "computer": (self._desk.describe(decision.device).name or "")
            if decision.device
            else "",
            "roles": [*map(str, role_names_text(decision.roles))],
            "is_removal": decision.is_removal,
        }

    def _has_left_with_laptop(self, name: str) -> bool:
        """Whether a person signs in nowhere, and came with a laptop that is no colleague now."""
        present = {self._desk.key, *self._accounts.colleagues()}
        came_with = {each.device for each in self._staff.in_force(name)}
        return present.isdisjoint(came_with) and not self._applied(name)

    def _theft(self, name: str) -> str:
        """The reason to ask about a person whom a stolen laptop decided about after its theft."""
        state, found = self._desk.state(), self._staff.in_force(name)
        stolen = (each for each in found if each.device and is_distrusted(state, each.device))
        is_thiefs = any(0 < (stolen_since(state, e.device) or 0) <= e.at for e in stolen)
        return "by-stolen" if is_thiefs else ""

    def _applied(self, name: str) -> list[tuple[str, list[str]]]:
        """The name of each laptop on which a person signs in, and her roles there."""
        own = self._desk.describe(self._desk.key).name or "", map(_row, self._local)
        laptops = own, *((each["name"], each["accounts"]) for each in self.laptops())
        rows = ((laptop, row) for laptop, some in laptops for row in some)
        return [(at, row["roles"]) for at, row in rows if person_of(row["name"]) == person_of(name)]

    def on_admission(self, device: bytes) -> tuple[dict[str, Any], ...]:
        """A waiting laptop's accounts, each with what it would get in this clinic."""
        staff, accounts = self._accounts.stored(), self._accounts.applicants().get(device, ())
        staff.note(brought(device, accounts))
        return tuple(
            _row(each)
            | {
                "gets": [*map(str, staff.due(each).roles)],
                "is_removed": staff.due(each).is_removed,
                "is_open": not each.is_fixed and bool(staff.open_question(each.name)),
                "choices": _choices(staff, each.name),
            }
            for each in accounts
        )


def _choices(staff: StaffList, name: str, more: Sequence[Decision] = ()) -> list[list[str]]:
    """The roles that the decisions about a person give, the least first."""
    every = (*staff.in_force(name), *staff.unheard(name), *more)
    given = (role_names_text(each.roles) for each in every if not each.is_removal)
    distinct = {covered_by(each): [*map(str, each)] for each in given}
    return [distinct[each] for each in sorted(distinct, key=len)]


def _row(account: Applied) -> dict[str, Any]:
    roles = [*map(str, role_names_text(account.roles))]
    return {"name": account.name, "roles": roles, "default": account.is_fixed}


def _by_name(laptop: dict[str, Any]) -> tuple[str, str]:
    return laptop["name"], laptop["short_id"]
