"""What hangs on one person's keys, told before the person is removed or gets new ones.

Rule of this file: it only looks. A share of an emergency key, a qualification and a permission to
read are all bound to the key that a staff member's passphrase opens; without that key they are
gone, and nobody notices until a patient lies unconscious. ``Safeguard.renewal`` is the command that
renews each.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Final, Protocol

from p2pmed.errors import REQUEST_ERRORS
from p2pmed.functions.desk import Desk
from p2pmed.identity.sealing import public_key_id
from p2pmed.identity.staff import StaffFile
from p2pmed.medical.record.patients import GRANT_TABLE
from p2pmed.mesh.qualifications import qualifications
from p2pmed.sentences import join_sentences, say, say_count
from p2pmed.storage.staff_files import ENVELOPE
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.emergencies.service import Emergencies

    class _SafeguardsContext(Records, Protocol):
        emergency: Emergencies


RELEASES_BY: Final = 2
"""People whose word it takes to give back the key of a patient who lost the card."""


class Safeguard(Value, kw_only=True):
    """One thing that ends with a person's key."""

    what: str
    """``emergency``, ``qualification``, ``reader`` or ``custody``."""
    text: str
    is_lost: bool
    """Whether nobody can do it any more, once the person is gone."""
    renewal: str
    """What to do about it, with the commands, which a page shows as links."""


def safeguards_of(node: _SafeguardsContext, leaving: StaffFile) -> list[Safeguard]:
    """What hangs on the keys of ``leaving``, a staff member of this device; the worst first."""
    patients = Counter(row.grantee for _, row in GRANT_TABLE.scan(node.state()) if not row.revoked)
    found = [
        *_emergency(node, leaving, patients),
        *_qualifications(node.desk, leaving),
        *_leave(leaving, patients),
        *_custody(node, leaving),
    ]
    return sorted(found, key=lambda each: not each.is_lost)


def _emergency(
    node: _SafeguardsContext, leaving: StaffFile, patients: Mapping[bytes, int]
) -> Iterator[Safeguard]:
    try:
        published = node.emergency.published()
    except REQUEST_ERRORS:  # this device belongs to no place, so it has no emergency key
        return
    names = {file.person: file.name for file in node.sessions._staff()}
    for body in reversed(published):
        others = [each.person for each in body.holders if each.person != leaving.person]
        opens = patients.get(public_key_id(body.public), 0)
        whose = say_count(opens, "patient")
        if len(others) == len(body.holders) or (body is not published[-1] and not opens):
            continue
        left = [names.get(each, say("somebody on another computer")) for each in others]
        is_lost = len(others) < body.threshold
        holds = say(
            "{0} holds one of {1} of the emergency key of {2}; the others: {3}",
            *(
                leaving.name,
                say_count(len(body.holders), "share"),
                whose,
                join_sentences(", ", left),
            ),
        )
        end = say(". {0} are needed: no emergency opens any more", body.threshold)
        yield Safeguard(
            what="emergency",
            text=holds + end if is_lost else holds,
            is_lost=is_lost,
            renewal=say("first `p2pmed emergency key`, then `p2pmed emergency admit --all`"),
        )


def _qualifications(desk: Desk, leaving: StaffFile) -> Iterator[Safeguard]:
    now = desk.now_ms()
    for item in qualifications(desk.state(), leaving.person):
        if not item.revoked and now < item.valid_until:
            yield Safeguard(
                what="qualification",
                text=say(
                    "{0} is qualified as {1} ({2}); a new account does not get that by itself",
                    *(leaving.name, item.role, ", ".join(item.scope)),
                ),
                is_lost=False,
                renewal=say(
                    "end the qualification: `p2pmed qual revoke {0} --reason left`; "
                    "give it to a new account: `p2pmed qual issue`",
                    item.id.hex()[:12],
                ),
            )


def _leave(leaving: StaffFile, patients: Mapping[bytes, int]) -> Iterator[Safeguard]:
    if count := patients.get(public_key_id(leaving.box_key), 0):
        yield Safeguard(
            what="reader",
            text=say("patients who let {0} read their record in person: {1}", leaving.name, count),
            is_lost=False,
            renewal=say(
                "see who reads a record: `p2pmed patient readers`; "
                "share it again: `p2pmed patient grant`"
            ),
        )


def _custody(node: Records, leaving: StaffFile) -> Iterator[Safeguard]:
    # The envelope has a staff file, but nobody can give a word with it.
    people = [e for e in node.sessions._staff() if not e.anonymous and e.name != ENVELOPE]
    left = len(people) - any(file.person == leaving.person for file in people)
    if left < RELEASES_BY <= len(people):
        yield Safeguard(
            what="custody",
            text=say(
                "staff left on this computer: {0}; to replace a patient's lost card, "
                "{1} must agree",
                *(left, RELEASES_BY),
            ),
            is_lost=False,
            renewal="`p2pmed staff add`",
        )
