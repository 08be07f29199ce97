"""Findings about who can get in: repeated failures, weak secrets, and unknown keys."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from p2pmed.app.staff.device_port import staff_of
from p2pmed.app.staff.security_log import FAILURES, SecurityEvent
from p2pmed.kinds.fields import DAY_MS
from p2pmed.mesh.colleagues import is_applicant, rightful
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.node.status.awaited_records import unrevoked_predecessor
from p2pmed.replica.maintenance.findings import NodeFinding
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort

FAILURES_MIN: Final = 10
"""Within a day."""
SHOWN_MS: Final = 7 * DAY_MS
"""How long a single event stays a finding."""


def access_findings(node: NodePort) -> Iterator[NodeFinding]:
    """What an administrator should look at."""
    if node.sessions._home is not None:
        for code, says, do in (*_logged(node), *_envelope(node), *_secrets(node), *_twins(node)):
            yield NodeFinding("security", code, "warn", says, do)


def _logged(node: NodePort) -> Iterator[tuple[str, str, str]]:
    log, now = staff_of(node.sessions).log, node.desk.clock.wall_ms()
    look = say("see Settings, Security, or `p2pmed security log`")
    watched = {*FAILURES, SecurityEvent.KEY_UNKNOWN, SecurityEvent.PATIENT_TIED} - {
        SecurityEvent.FAILED
    }
    ages = [(each, abs(now - each.time_ms)) for each in log.recent if each.event in watched]
    week = Counter(each.event for each, age in ages if age < SHOWN_MS)
    if (failed := sum(e.event in FAILURES and age < DAY_MS for e, age in ages)) >= FAILURES_MIN:
        yield (
            "repeated_failures",
            say("{0} failed sign-ins or refused requests within a day", failed),
            look,
        )
    if week[SecurityEvent.KEY_UNKNOWN]:
        do = say("an administrator does: `p2pmed staff enrol NAME --person FILE`")
        yield (
            "key_not_enrolled",
            say("somebody is using a personal key file that is not linked to a staff member"),
            do,
        )
    if week[SecurityEvent.PATIENT_TIED]:
        yield (
            "patient_tied",
            say(
                "privacy: an entry that other facilities can read was saved just after a "
                "patient's; from the times, they could guess that it is about that patient"
            ),
            look,
        )
    if log.is_failing:
        yield "security_log_fails", say("the security log cannot be written"), say("check the disk")


def _envelope(node: NodePort) -> Iterator[tuple[str, str, str]]:
    events = (each.event for each in reversed(staff_of(node.sessions).log.recent))
    last = next(
        (e for e in events if e in (SecurityEvent.ENVELOPE_MADE, SecurityEvent.ENVELOPE_USED)), None
    )
    if last == SecurityEvent.ENVELOPE_USED:
        says = say("the passphrase reset envelope has been used")
        yield "envelope_used", says, say("make a new envelope under Settings, Staff; then back up")
    elif staff_of(node.sessions).accounts.is_envelope_exposed():
        says = say("a former administrator may know the reset words in the envelope")
        yield (
            "envelope_exposed",
            says,
            say("make a new envelope under Settings, Staff; then back up"),
        )


def _secrets(node: NodePort) -> Iterator[tuple[str, str, str]]:
    if earlier := staff_of(node.sessions).people.count_earlier():
        says = say(
            "personal key files from an earlier version that are not linked to a staff member: {0}",
            earlier,
        )
        do = say("an administrator does: `p2pmed staff enrol NAME --person FILE`")
        yield "earlier_key_file", says, do
    # Without names: every member of staff sees findings.
    if count := len(set(staff_of(node.sessions).weak.values())):
        says = say("staff with a PIN or passphrase that is easy to guess: {0}", count)
        yield (
            "weak_secret",
            says,
            say("see who under Settings, Security; they can change it under My PIN"),
        )


def _twins(node: NodePort) -> Iterator[tuple[str, str, str]]:
    if names := staff_of(node.sessions).accounts.twins():
        says = say("these accounts count as one person: {0}", ", ".join(f"“{e}”" for e in names))
        do = say(
            "under Settings, Staff, keep one account; add a second person under a different name"
        )
        yield "twin_accounts", says, do
    state = node.desk.so_far
    if (me := member(state, node.key)) and me.place and node.desk.is_invited(node.key):
        there = [
            key for key, e in MEMBER_TABLE.scan(state) if e.place == me.place and not e.revoked
        ]
        lost = unrevoked_predecessor(node)  # it has a finding of its own
        there = [each for each in sorted({*there} - {lost}) if not is_applicant(state, each)]
        if len(there) > 1 and rightful(state, there, node.desk.is_invited) != there:
            says = say("{0} computers have joined under the name {1}", len(there), me.place)
            do = say(
                "on each extra laptop, run `p2pmed facility join`; block a stranger's laptop "
                "with `p2pmed revoke`"
            )
            yield "same_name", says, do
