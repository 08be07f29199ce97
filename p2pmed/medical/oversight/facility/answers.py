"""What the operations of ``node.facility`` return, and how a terminal prints it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from p2pmed.functions.desk import Device
from p2pmed.identity.keys import short_id
from p2pmed.sentences import joined, say
from p2pmed.values import Value


class Applicant(Value, kw_only=True):
    """A computer that waits to be admitted."""

    device: bytes
    name: str
    """The name that it gave itself."""
    short_id: str
    """Compare it with what that computer shows: anybody can choose a name."""
    was_dropped: bool
    """Whether a computer had admitted it that was stolen since."""


class ClinicComputers(Value, kw_only=True):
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


def clinic_lines(answer: Mapping[str, Any]) -> list[str]:
    """Say which computers are the clinic, and what remains to be done."""
    names = joined("; ", sorted(_told_apart(answer["devices"])))
    lines = [say("The computers of {0}: {1}", answer["place"], names)]
    if clinic := answer["waits_for"]:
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
            lines.append(say("A stolen computer had admitted {0}: is it here with you?", name))
    lines += [
        say("{0} is admitted. It joins as soon as somebody is signed in there.", each["name"])
        for each in answer["arriving"]
    ]
    if clinic := answer["refused_by"]:
        lines.append(say("{0} has not admitted this computer.", clinic))
    if count := answer["patients_to_come"]:
        lines.append(say("Patients still to come from the other computers: {0}", count))
    return lines


def _told_apart(devices: Sequence[Mapping[str, Any]]) -> list[str]:
    """The devices' names; with their numbers if some are equal, as those from one kit are."""
    names = [each["name"] for each in devices]
    if len({*names}) == len(names):
        return names
    return [f"{each['name']} ({short_id(bytes.fromhex(each['device']))})" for each in devices]
