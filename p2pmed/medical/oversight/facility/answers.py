"""What the operations of ``node.facility`` return, and how a terminal prints it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from p2pmed.functions.columns import local_iso_time
from p2pmed.functions.desk import Device
from p2pmed.functions.notes import NotedAnswer
from p2pmed.functions.roles import roles_text
from p2pmed.identity.keys import short_id
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.sentences import join_sentences, say, say_code
from p2pmed.values import Moment, Redacted, Value


class Applicant(Value, kw_only=True):
    """A computer that waits to be admitted."""

    device: bytes
    name: str
    """The name that it gave itself."""
    short_id: str
    """Compare it with what that computer shows: anybody can choose a name."""
    was_dropped: bool
    """Whether a computer had admitted it that was stolen since."""
    accounts: tuple[Mapping[str, Any], ...] = ()
    """Who signs in there, if it has told: ``name``, the ``roles`` there, those that she ``gets``
    here, ``default``, ``is_removed``, whether her roles are a question (``is_open``), and its
    ``choices``."""


class NewAdmission(Redacted, kw_only=True):
    """A one-time admission to this clinic."""

    text: str
    """Give it to ``join`` on the new laptop, and to nobody else. It is shown only once."""
    expires: Moment
    """From then on the clinic refuses it."""


class AdmissionUse(Value, kw_only=True):
    """What became of a one-time admission that this computer made."""

    made_by: str
    """The administrator's name; empty if a program made it in nobody's name."""
    expires: Moment
    """When it ends, or would have ended."""
    is_open: bool
    """Whether a computer can still use it."""
    used_by: Device | None
    """The computer that it admitted."""
    used_at: Moment | None
    """When that was."""
    refused: tuple[Device, ...]
    """The computers that came with it in vain, as when it was spent or late."""


class WaitingChange(Redacted, kw_only=True):
    """A change by a computer that has left the clinic, about which an administrator must decide."""

    change: bytes
    """The id of its transaction."""
    by: Device
    """The computer that made it."""
    what: str
    """The name of its type."""
    patient: bytes | None
    """Whom it is about, if it names a patient."""
    has_taken_effect: bool
    """Whether it had taken effect before the computer left, and cannot be undone."""
    may_agree: bool
    """Whether ``agree`` can let it take effect; else it can only be made anew."""
    name: str = ""
    """The patient's name, for an administrator; of many changes, only the first ones have it."""
    entry: str = ""
    """The entry, goods or receipt that it changes, or whose access, if the role may see that."""
    becomes: str = ""
    """What a correction would make of that entry."""


class ClinicComputers(NotedAnswer, kw_only=True):
    """The computers of this clinic, and those that wait to become one."""

    place: str
    short_id: str
    """This computer's."""
    devices: tuple[Device, ...]
    """The computers that work as this clinic."""
    waiting: tuple[Applicant, ...]
    """The computers that have named this clinic, and have no answer yet."""
    waits_for: str
    """The clinic that this computer has named and not joined yet; else empty."""
    arriving: tuple[Device, ...]
    """The computers that are admitted, and join as soon as they learn of it."""
    refused_by: str
    """The clinic that has refused this computer's request; else empty."""
    patients_to_come: int
    """Colleagues' patients whose keys have not reached this computer yet."""
    kept_back: tuple[Category, ...] = ()
    """The categories that an admission has not shared, since a computer's policy forbids it."""
    rivals: tuple[Device, ...] = ()
    """The computers that have put each other out, until the county revokes one."""
    is_last: bool = False
    """Whether it waits since a theft, and no computer is left that could admit it."""
    is_put_out: bool = False
    """Whether this computer belonged to the clinic at its place, and was put out or left out."""
    left: tuple[Device, ...] = ()
    """The computers that this clinic has put out, until they are revoked or admitted again."""
    patients_with_old_keys: int = 0
    """After ``put_out`` under older rules: the patients whose new entries it can still open."""
    changes: tuple[WaitingChange, ...] = ()
    """The changes by computers that have left, as long as nobody has decided about them."""
    has_old_emergency_key: bool = False
    """Whether a laptop has left since the emergency key was made: its holders can use it there."""
    admissions: tuple[AdmissionUse, ...] = ()
    """The one-time admissions that this computer made, until a week after their end."""


def clinic_lines(answer: Mapping[str, Any]) -> list[str]:
    """Say which computers are the clinic, and what remains to be done."""
    names = join_sentences("; ", sorted(_distinguished(answer["devices"])))
    lines = [say("The computers of {0}: {1}", answer["place"], names)]
    if answer.get("is_last"):
        lines.append(
            say(
                "The computer that had admitted this one is revoked, and no other is left. Ask "
                "the county to revoke it again, with `--keep {0}`.",
                answer["short_id"],
            )
        )
    elif clinic := answer["waits_for"]:
        lines.append(
            say(
                "This computer waits to be admitted. At {0}, run `p2pmed facility admit {1}`.",
                clinic,
                answer["short_id"],
            )
        )
    for each in answer["waiting"]:
        name, number = each["name"], each["short_id"]
        lines.append(say("{0} waits to be admitted: `p2pmed facility admit {1}`", name, number))
        if each["was_dropped"]:
            lines.append(
                say(
                    "A stolen computer admitted {0} to this clinic. Is the admitted computer "
                    "here with you?",
                    name,
                )
            )
        lines += map(_account_line, each.get("accounts", ()))
    lines += [
        say(
            "{0} is admitted. It joins as soon as somebody signs in on that computer.", each["name"]
        )
        for each in answer["arriving"]
    ]
    if clinic := answer["refused_by"]:
        lines.append(say("{0} has not admitted this computer.", clinic))
    if count := answer["patients_to_come"]:
        lines.append(say("Patients still to be received from the other computers: {0}", count))
    return [
        *lines,
        *_used_admission_lines(answer.get("admissions", ())),
        *map(_change_line, answer.get("changes", ())),
        *_limits(answer),
    ]


def admission_lines(answer: Mapping[str, Any]) -> list[str]:
    """Give a new admission's text, and say how long it lasts."""
    ends = local_iso_time(answer["expires"])
    return [answer["text"], say("This admits one computer to all the records, until {0}.", ends)]


def _used_admission_lines(admissions: Sequence[Mapping[str, Any]]) -> Iterator[str]:
    for each in admissions:
        if device := each["used_by"]:
            when = local_iso_time(each["used_at"])
            yield say("{0} joined with a one-time admission at {1}.", _numbered(device), when)
        for device in each["refused"]:
            yield say("{0} came with a one-time admission, and was refused.", _numbered(device))


def _numbered(device: Mapping[str, Any]) -> str:
    return f"{device['name']} ({short_id(bytes.fromhex(device['device']))})"


def _change_line(change: Mapping[str, Any]) -> str:
    patient = say("patient {0}", change["patient"][:8]) if change["patient"] else ""
    entry, becomes = change.get("entry"), change.get("becomes")
    entry = say("{0}, to become: {1}", entry, becomes) if becomes else entry
    what = join_sentences(
        ", ", filter(None, (change["what"], change.get("name") or patient, entry))
    )
    reported = change["change"][:8], change["by"]["name"], what
    if change["has_taken_effect"]:
        return say(
            "{0}: a change by {1}, which has left the clinic, cannot be undone: {2}", *reported
        )
    return say(
        "{0}: a change by {1}, which has left the clinic, needs an administrator's decision: {2}",
        *reported,
    )


def _account_line(account: Mapping[str, Any]) -> str:
    name, roles = account["name"], roles_text(account["gets"])
    if account["is_removed"]:
        return say(
            "{0} signs in on that computer, but was removed from this clinic: that account will "
            "be closed.",
            name,
        )
    if account["is_open"]:
        return say(
            "{0} signs in on that computer, and would get these roles: {1}. Is that right? "
            "Decide with `p2pmed staff role` or `p2pmed staff remove`.",
            *(name, roles),
        )
    return say("{0} signs in on that computer, and would get these roles: {1}.", name, roles)


def _limits(answer: Mapping[str, Any]) -> Iterator[str]:
    if kept := answer.get("kept_back"):
        yield say(
            "Not shared, because of a computer's privacy settings: {0}; and earlier letters and "
            "prescriptions. Those stay on the computer that has them.",
            join_sentences(", ", map(say_code, kept)),
        )
        # A newcomer's stricter policy guards its own patients: it cannot close the shared key.
        yield say("But each computer can read everything that the clinic as a whole may read.")
    if left := answer.get("left"):
        yield say(
            "Removed from this clinic: {0}", join_sentences("; ", sorted(_distinguished(left)))
        )
    if answer.get("is_put_out"):
        yield say("This computer was removed from its clinic, and gets no new records from it.")
    if count := answer.get("patients_with_old_keys"):
        yield say(
            "Until all computers are updated, that computer can still open new entries of these "
            "patients: {0}. See `p2pmed mesh status`.",
            count,
        )
    if answer.get("has_old_emergency_key"):
        yield say(
            "A computer has left since the emergency key was made. First: "
            "`p2pmed emergency key`. Then, for all patients: `p2pmed emergency admit --all`."
        )
    if rivals := answer.get("rivals"):
        yield say(
            "These computers have removed each other from the clinic, and now work separately: "
            "{0}. Ask the county to revoke one of them.",
            join_sentences("; ", _distinguished(rivals)),
        )


def _distinguished(devices: Sequence[Mapping[str, Any]]) -> list[str]:
    """The devices' names; with their numbers if some are equal, as those from one kit are."""
    names = [each["name"] for each in devices]
    if len({*names}) == len(names):
        return names
    return [*map(_numbered, devices)]
