"""An administrator's pages: staff, functions, backups and updates; and everybody's own PIN."""

from __future__ import annotations

import json
import os
import sys
from contextlib import suppress
from pathlib import Path
from subprocess import Popen
from typing import Final, NamedTuple

from aiohttp import web

from p2pmed.aio.threads import in_thread
from p2pmed.app.admin.formatters import backed_up
from p2pmed.app.backup.daily_backup import carriers
from p2pmed.app.staff.security import Security
from p2pmed.app.staff.service import Staff
from p2pmed.app.updates.installer import installation
from p2pmed.app.updates.release_archive import version_in
from p2pmed.app.updates.service import PACKAGES, RELEASE
from p2pmed.app.web.pages.edits import SHOWN, as_shown, merged_ticks
from p2pmed.errors import (
    INPUT_ERRORS,
    ConfigError,
    Conflict,
    Invalid,
    Locked,
    OutOfReach,
    P2pmedError,
)
from p2pmed.functions.roles import StaffRole
from p2pmed.functions.staff_list import person_of
from p2pmed.identity.release import version_order
from p2pmed.medical.pages.drive_exchange import DriveExchange
from p2pmed.medical.pages.form_page import FormPage, TypedFormFields, add_form
from p2pmed.medical.pages.menu import MENU
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.switches import Switches
from p2pmed.medical.patient.consent.earlier.rights import earlier_advice
from p2pmed.node.operations import Arguments, operation_of
from p2pmed.node.roles import has_no_role
from p2pmed.storage.files import read_file
from p2pmed.storage.staff_files import ENVELOPE
from p2pmed.system.drives import HOLDERS, label, mounted_drives, share_a_disk
from p2pmed.system.processes import start
from p2pmed.values import asdict

EVENTS_SHOWN: Final = 200
UPDATE_LOG: Final = "update.log"


def add_settings(site: Site) -> None:
    """``/staff``, ``/security``, ``/me``, ``/functions``, ``/backups`` and ``/updates``."""
    updates = _Updates()
    site.shared(DriveExchange)  # while it can still ask to be closed
    add_form(site, "/staff", _staff, _change_staff, does="staff.add")
    add_form(site, "/take-over", _take_over_form, _take_over, does="staff.take-over")
    add_form(site, "/security", _security, _end_session, does="security.end")
    add_form(site, "/me", _me, _change_me, does="staff.pin")
    add_form(site, "/functions", _functions, _switch, does="", readers="staff.role")
    add_form(site, "/backups", _backups, _back_up, does="drives.add")
    add_form(site, "/updates", updates.show, updates.press, does="update.offer")


async def _staff(page: FormPage) -> web.StreamResponse:
    _must_be_fresh(page)
    everybody = page.node.services.built_in_named("staff").list()
    people = [each for each in everybody.staff if each["name"] != ENVELOPE]
    accounts, here = page.node.sessions._device_staff.clinic_accounts(), page.node.desk.staff()
    away = {person_of(e.name) for e in accounts if not (e.is_removed or e.person in here)}
    return page.show(
        "staff.html",
        as_shown=as_shown,
        people=people,
        elsewhere=everybody.elsewhere,
        others=everybody.others,
        on_other_computers={name for name in here.values() if person_of(name) in away},
        laptops=everybody.laptops,
        questions=everybody.questions,
        code=None,
        keeps_roles=False,
        has_envelope=len(people) < len(everybody.staff),
        done=None,
        asks=None,
        envelope="",
    )


def _must_be_fresh(page: FormPage) -> None:
    """Whoever finds a screen unlocked must not change who can get in."""
    if not page.site.visitors.is_fresh(page.request):
        raise web.HTTPSeeOther(f"/signin?again=1&to={page.request.path}")


def _must_have_own_staff(page: FormPage) -> None:
    if page.node.sessions._device_staff.county is not None:
        raise Conflict(
            "this village uses the county's staff list: change staff on the county's pages"
        )


def _chosen_roles(staff: Staff, typed: TypedFormFields) -> tuple[StaffRole, ...]:
    """A person's roles with the form's changes: one that was taken away meanwhile stays away."""
    everybody = staff.list()
    people = (*everybody.staff, *everybody.elsewhere)
    held = (each["roles"] for each in people if each["name"] == typed["name"])
    ticked = [each for each in StaffRole if typed[each]]
    chosen = merged_ticks(typed[SHOWN], ticked, [*next(held, ())])
    return tuple(each for each in StaffRole if each in chosen)


async def _change_staff(page: FormPage) -> None:
    _must_be_fresh(page)
    staff: Staff = page.node.services.built_in_named("staff")
    if page.typed["act"] in ("add", "start", "envelope"):
        _must_have_own_staff(page)
    if _looked_up(page, staff):
        return
    typed, name, action = page.typed, page.typed["name"], page.typed["act"]
    roles = _chosen_roles(staff, typed)
    match action:
        case "add":
            await _add(page, staff, roles)
            return
        case "role":
            staff.role(name, roles=roles)
        case "reset":
            await staff.reset(name, words=_new_passphrase(page))
        case "remove":
            staff.remove(name)
            await page.node.desk.flush()
        case "start":
            await staff.passwd(words=_new_passphrase(page), start=True)
        case "envelope":
            page.done(envelope=(await staff.envelope()).words)
            return
        case _:
            raise Invalid("choose one of the answers")
    _leave_if_locked(page)
    page.done(done=action, name=name)


def _is_further(typed: TypedFormFields) -> bool:
    """Whether the form only lets a person of the clinic's staff sign in here too."""
    return typed["act"] == "add" and bool(typed["further"])


def _looked_up(page: FormPage, staff: Staff) -> bool:
    """Answer a button that changes nothing yet; whether it was one."""
    name, action = page.typed["name"], page.typed["act"]
    if action in ("reset", "remove") and not page.typed["sure"]:
        page.results["asks"] = staff.safeguards(name).safeguards
    elif action == "code":
        device = page.node.desk.device(page.typed["device"])
        page.results["code"] = staff.code(page.node.sessions.name, device).code
    return bool(page.results) or action == "choose"


async def _add(page: FormPage, staff: Staff, roles: tuple[StaffRole, ...]) -> None:
    name, accounts = page.typed["name"], page.node.sessions._device_staff.accounts
    known = accounts.stored().standing(name)
    if _is_further(page.typed) and (known is None or known.is_removed):
        raise Conflict("this person was removed in the meantime")
    made = await staff.add(
        name, words=_new_passphrase(page), roles=roles, given=bool(page.typed["given"])
    )
    page.done(done="add", name=name, keeps_roles=made.kept_her_roles)


async def _take_over_form(page: FormPage) -> web.StreamResponse:
    accounts = page.node.sessions._device_staff.accounts
    return page.show(
        "take-over.html",
        has_no_role=has_no_role(page.node.sessions),
        is_needed=accounts.lacks_administrator(),
        administrators=accounts.administrators_elsewhere(),
        done=None,
    )


async def _take_over(page: FormPage) -> None:
    staff: Staff = page.node.services.built_in_named("staff")
    await staff.take_over(page.typed["name"], page.typed["secret"], words=_new_passphrase(page))
    if not page.site.visitors.knows(page.request):  # a removed person had unlocked it
        raise web.HTTPSeeOther("/signin?changed=1&to=/staff")
    page.done(done=page.typed["name"])


async def _me(page: FormPage) -> web.StreamResponse:
    sessions = page.node.sessions
    return page.show(
        "me.html", done=None, is_given=sessions._device_staff.people.must_change(sessions.person)
    )


async def _change_me(page: FormPage) -> None:
    staff: Staff = page.node.services.built_in_named("staff")
    sessions, words = page.node.sessions, _new_passphrase(page)
    if sessions._device_staff.county is not None and not sessions._device_staff.county.is_own(
        sessions.name
    ):
        _must_have_own_staff(page)
    try:  # whoever finds a screen unlocked must not take the account
        async with sessions._device_staff.signing(
            page.typed["words_now"], sessions.name, may_be_given=True
        ):
            pass
    except Locked as wrong:
        raise Invalid(wrong.sentence, hint=wrong.hint) from None
    await (staff.pin if page.typed["act"] == "pin" else staff.passwd)(words=words)
    _leave_if_locked(page)
    page.done(done="pin" if page.typed["act"] == "pin" else "passwd")


async def _security(page: FormPage) -> web.StreamResponse:
    security: Security = page.node.services.built_in_named("security")
    try:
        earlier = await page.node.consent.earlier()
        changes = map(asdict, earlier.void_changes)
        advice = earlier_advice(asdict(earlier) | {"void_changes": changes})
    except OutOfReach as outage:  # sessions must still be ended meanwhile
        advice = [(outage.sentence, ())]
    return page.show(
        "security.html",
        sessions=security.sessions().sessions,
        log=await security.log(count=EVENTS_SHOWN),
        weak=sorted(set(page.node.sessions._device_staff.weak.values())),
        earlier=[(line, patients[:EVENTS_SHOWN]) for line, patients in advice],
    )


async def _end_session(page: FormPage) -> None:
    _must_be_fresh(page)
    page.node.services.built_in_named("security").end(page.typed["name"])
    if not page.site.visitors.knows(page.request):
        raise web.HTTPSeeOther("/signin")


def _new_passphrase(page: FormPage) -> str:
    if page.typed["words"].strip() != page.typed["words_again"]:
        raise Invalid(
            "the two entries do not match, so nothing was changed", hint="type it once more"
        )
    return page.typed["words_again"]


def _leave_if_locked(page: FormPage) -> None:
    """A change of one's own keys ends the browser's sign-in."""
    if not page.site.visitors.knows(page.request):
        raise web.HTTPSeeOther("/signin?changed=1")


async def _functions(page: FormPage) -> web.StreamResponse:
    labels = {tab.function: tab.label for some in MENU.values() for tab in some}
    options = [
        (each.name, each.menu[0].label if each.menu else labels.get(each.name), each.help)
        for each in page.node.offered()
        if each.switch
    ]
    shown = as_shown(dict.fromkeys(sorted(page.site.shared(Switches).shown())))
    return page.show("functions.html", options=options, was_shown=shown, done=None)


async def _switch(page: FormPage) -> None:
    switches = page.site.shared(Switches)
    await switches.choose(merged_ticks(page.typed[SHOWN], page.typed, switches.shown()))
    page.done(done=True)


async def _backups(page: FormPage) -> web.StreamResponse:
    exchange = page.site.shared(DriveExchange)
    if (outcome := await exchange.outcome()) is None:
        shown = page.show("backups.html", progress=exchange.progress)
        shown.headers["Refresh"] = "1"
        return shown
    if isinstance(outcome, P2pmedError):
        page.fault, outcome = outcome, []
    mounts = await in_thread(_drives, page, os.W_OK)
    return page.show(
        "backups.html",
        drives={str(each): label(each) for each in mounts},
        carriers=[str(each) for each in await in_thread(carriers, mounts)],
        last=page.node.sessions._backed_up,
        lines=outcome,
    )


async def _back_up(page: FormPage) -> None:
    if page.typed["act"] == "exchange":
        page.site.shared(DriveExchange).begin(page.typed["drive"])
        raise web.HTTPSeeOther(page.request.path)
    arguments = Arguments({"drive": page.typed["drive"] or page.typed["folder"].strip()})
    answer = await operation_of(page.node, "drives.add")(page.node, arguments, lambda _: None)
    page.done(lines=backed_up(answer))


def _drives(page: FormPage, access: int = os.R_OK) -> list[Path]:
    home, found = (
        page.node.sessions.folder,
        dict.fromkeys(e for e in mounted_drives() if e not in HOLDERS),
    )
    return [each for each in found if os.access(each, access) and not share_a_disk(each, home)]


class _OnDrive(NamedTuple):
    version: str
    is_newer: bool
    is_signed: bool


def _releases(page: FormPage, own: str) -> dict[str, _OnDrive]:
    """The folders with ``own`` or a later version, at the top of a drive or one level below."""
    found = {}
    for each in (
        e for drive in _drives(page) for at in ("", "*/") for e in drive.glob(at + PACKAGES)
    ):
        with suppress(*INPUT_ERRORS):  # somebody else's packages
            version, is_signed = version_in(each), (each.parent / RELEASE).exists()
            is_newer = (version_order(version) or ()) > (version_order(own) or ())
            if is_newer or (is_signed and version == own):
                found[str(each.parent)] = _OnDrive(version, is_newer, is_signed)
    return found


def _failure(log: bytes) -> ConfigError | None:
    """The error that the command has printed, among what else it said."""
    for line in log.splitlines():
        with suppress(ValueError, KeyError, TypeError):
            result = json.loads(line)
            return ConfigError(result["error"], hint=result["hint"])
    return None


class _Updates:
    """Runs ``p2pmed update take``, which outlasts the node's restart, and shows what it says."""

    def __init__(self) -> None:
        self._child: Popen[bytes] | None = None

    @property
    def _is_running(self) -> bool:
        return self._child is not None and self._child.poll() is None

    async def show(self, page: FormPage) -> web.StreamResponse:
        versions = page.node.updates.see()
        releases = await in_thread(_releases, page, versions.version)
        is_due = versions.offers or any(each.is_newer for each in releases.values())
        # The log outlasts the restart after which the old version runs again.
        log = read_file(page.node.sessions.folder / UPDATE_LOG) if is_due else b""
        return page.show(
            "updates.html",
            offered="",
            versions=versions,
            releases=releases,
            is_offered=page.node.updates.newer,
            has_peers=page.node.desk.has_peers,
            last=page.node.sessions._backed_up,
            is_running=self._is_running,
            download=page.node.updates.download,
            failure=_failure(log or b""),
        )

    async def press(self, page: FormPage) -> None:
        folder, home = page.typed["folder"], page.node.sessions.folder
        releases = await in_thread(_releases, page, page.node.updates.see().version)
        if folder not in ("", *releases):
            raise Invalid("choose a USB drive")
        if page.typed["act"] == "offer" and folder:
            page.done(offered=(await page.node.updates.offer(Path(folder))).version)
            return
        if self._is_running:
            raise Conflict("an update is running already")
        if not os.access((await in_thread(installation)).base, os.W_OK):
            raise ConfigError(
                "this computer is set up so that it cannot be updated from this page",
                hint="ask whoever looks after this computer to run `p2pmed update take`",
            )
        words = ["update", "take", "--yes", "--json", f"--home={home}"]
        words += [f"--from={folder}"] * bool(folder)
        with (home / UPDATE_LOG).open("wb") as log:
            self._child = start([sys.executable, "-m", "p2pmed", *words], given="", log=log)
        raise web.HTTPSeeOther("/updates")
