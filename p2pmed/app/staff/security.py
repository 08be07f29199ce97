"""``p2pmed security``: read the security log, see and end sessions."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterable
from typing import TYPE_CHECKING, Annotated, Final

from p2pmed.app.staff import formatters as words
from p2pmed.app.staff.device_port import staff_of
from p2pmed.app.staff.security_log import Line, SecurityEvent
from p2pmed.app.staff.staff_roles import limits_somebody
from p2pmed.errors import NotFound
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ADMIN_ROLES
from p2pmed.mesh.kit_list import listed_kits
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.ledger.transaction import Entry
    from p2pmed.node.ports import NodePort
    from p2pmed.node.sessions import Sessions

_LOGGED: Final = {
    "credential.renew": SecurityEvent.DEVICE_RENEWED,
    "credential.revoke": SecurityEvent.DEVICE_REVOKED,
    "facility.key": SecurityEvent.FACILITY_CHANGED,
    "facility.policy": SecurityEvent.FACILITY_CHANGED,
    "emergency.key": SecurityEvent.FACILITY_CHANGED,
}


class Events(Value):
    """The newest events of the security log."""

    events: tuple[Line, ...]
    """The newest first; only those whose signature holds."""
    broken_at: int | None
    """The number of the first event that is missing or was changed."""


class OpenSession(Value):
    """A person who is signed in."""

    name: str
    """The person's name."""
    age_s: int
    """Seconds since signing in."""
    idle_s: int
    """Seconds since the last request."""


class OpenSessions(Value):
    """Everybody who is signed in."""

    sessions: tuple[OpenSession, ...]


class Security:
    """``node.service("security")``."""

    def __init__(self, node: NodePort) -> None:
        self._node = node

    @act(ADMIN_ROLES, words=words.events, does="")
    async def log(
        self,
        *,
        count: Annotated[
            int, Says(help="the maximum number of results to list", limit=100_000)
        ] = 100,
    ) -> Events:
        """Check the security log, and show its newest events."""
        sessions = self._must_be_known()
        lines, broken_at = await asyncio.to_thread(
            staff_of(sessions).log.checked, staff_of(sessions)._logged()
        )
        return Events(tuple(lines[::-1][:count]), broken_at)

    @act(ADMIN_ROLES, words=words.sessions, does="")
    def sessions(self) -> OpenSessions:
        """Who is signed in."""
        now = time.monotonic()
        return OpenSessions(
            tuple(
                OpenSession(each.begun.name, int(now - each.since), int(now - each.touched))
                for each in self._node.sessions._everybody()
            )
        )

    @act(ADMIN_ROLES, example="Aye", words=words.sessions, does="Stop")
    def end(self, name: Annotated[str, Says(help="the person's name", limit=64)]) -> OpenSessions:
        """Sign a person out of every browser."""
        sessions = self._must_be_known()
        who = next((each for each in sessions._everybody() if each.begun.name == name), None)
        if who is None:
            raise NotFound("nobody of that name is signed in")
        staff_of(sessions).note_change(SecurityEvent.SESSION_ENDED, name)
        sessions.sign_out(who, "an administrator ended the session", heir=sessions._current)
        return self.sessions()

    def _must_be_known(self) -> Sessions:
        sessions = self._node.sessions
        if limits_somebody(sessions.folder):
            sessions.must_be_open()  # or locking would be a way around one's roles
        return sessions

    def _name_of(self, device: bytes) -> str:
        """A kit is no member, and goes by its place."""
        kits = (kit.place for _, kit in listed_kits(self._node.state()) if kit.key == device)
        return self._node.desk.describe(device).name or next(kits, "")

    def heard(self, entries: Iterable[Entry]) -> None:
        """Log the renewals, revocations and keys that this device wrote or is named in."""
        node = self._node
        for entry in entries:
            if event := _LOGGED.get(entry.kind):
                body = node.body(entry)
                device = getattr(body, "device", None) or getattr(body, "subject", b"")
                if node.key in (entry.author, device):
                    about = self._name_of(device) if device else None
                    who = node.desk.staff().get(entry.envelope.actor, "")
                    staff_of(node.sessions).note(
                        event, about or device.hex()[:12] or entry.kind, who=who
                    )
