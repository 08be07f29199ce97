"""Certificates as lines for people."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from p2pmed.functions.columns import day, device_text
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.care.certificates.papers import Certificate, Paper
from p2pmed.medical.earlier.stored_english import read_stored_sentence as read_english
from p2pmed.sentences import say, say_as

TITLES: Final = {
    Paper.SICK_NOTE.value: "Sick note",
    Paper.FITNESS.value: "Fitness",
    Paper.VACCINATION.value: "Vaccination",
    Paper.CARD.value: "Vaccination card",
    Paper.BIRTH.value: "Notification of a birth",
    Paper.DEATH.value: "Notification of a death",
}
STATUS_TEXTS: Final = {
    "genuine": say("Genuine"),
    "changed": say("Altered: do not trust this certificate"),
    "withdrawn": say("Withdrawn by its signer"),
    "unknown-signer": say(
        "Unknown signer: the computer that signed it is not known in this network"
    ),
}
ELSEWHERE: Final = say(
    "Cannot be checked here: this computer holds only its own facility's records. Ask the county "
    "hospital"
)
WITHDRAWAL_UNKNOWN: Final = say(
    "This certificate is from another facility, which may have withdrawn it. Ask the county "
    "hospital"
)


def lines_of(certificate: Certificate) -> Iterator[str]:
    """What stands on the paper."""
    yield certificate.name + (f", born {certificate.birth}" if certificate.birth else "")
    yield from certificate.lines
    if certificate.last:
        yield f"From {day_text(certificate.first)} to {day_text(certificate.last)}"
    printed = (Paper.CARD, Paper.BIRTH, Paper.DEATH)
    done = "Printed" if certificate.paper in printed else "Seen"
    yield f"{done} on {day_text(certificate.seen)}"
    yield certificate.by


def issued(answer: Mapping[str, Any]) -> list[str]:
    """The paper, and its code."""
    return [*_paper(answer), say("number {0}", say_as("number", answer["number"])), answer["code"]]


def _paper(answer: Mapping[str, Any]) -> list[str]:
    lines = (read_english(each, "certificate") for each in answer["lines"])
    return [say(answer["title"]), *lines]


def read(answer: Mapping[str, Any]) -> list[str]:
    """What it is worth, then what it says."""
    lines = [STATUS_TEXTS[answer["standing"]], *_paper(answer)]
    if answer["standing"] == "unknown-signer" and answer["signer"]:
        lines[0] = say("The computer that signed it was revoked: ask its clinic for a new one")
    if answer.get("elsewhere"):
        lines[0] = (
            ELSEWHERE if not answer["signer"] else say("{0}. {1}", lines[0], WITHDRAWAL_UNKNOWN)
        )
    lines += [say("The certificate has expired")] if answer["ended"] else []
    lines += [say("signed by {0}", device_text(answer["signer"]))] if answer["signer"] else []
    if answer["news"]:
        lines.append(
            say("checked against the certificates withdrawn up to {0}", day(answer["news"]))
        )
    return list(filter(None, lines))
