"""Who has read what, as lines for people."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

from p2pmed.functions.columns import column_lines, local_iso_time
from p2pmed.sentences import join_sentences, say

PURPOSES: Final = {
    "TREAT": say("treatment"),
    "ETREAT": say("emergency"),
    "HPAYMT": say("payment"),
    "HRESCH": say("research"),
    "PUBHLTH": say("public health"),
    "FAMRQT": say("the family asked for it"),
    "PATRQT": say("the patient asked for it"),
    "HSYSADMIN": say("maintenance"),
}
_ENDINGS: Final = ("revoked", "unshared")
_DID: Final = {
    "granted_in_person": say("recorded the patient's consent in person, without a card"),
    "void": say("gave access that is not valid"),
    "passphrase": say("set or removed a passphrase on a part of the record"),
    "rekeyed": say("changed the digital keys that protect your record"),
    "card_blocked": say("blocked a card"),
    "card_recovery": say("helped to replace a lost card"),
    "emergency": say("opened the record in an emergency"),
    "shared": say("shared a part of the record"),
    "referred_in_person": say(
        "sent a referral to a facility whose access had been ended, with the patient's consent"
    ),
    "referred_in_emergency": say(
        "sent an emergency referral to a facility whose access had been ended"
    ),
    "unshared": say("stopped sharing the record, or ended an emergency access"),
    "refiled": say("changed who can read an entry"),
    "erased": say("erased the record or a part of it"),
}


def reads_of_device(answer: Mapping[str, Any]) -> list[str]:
    """As ``reads``, with the first digits of each row's patient."""
    return reads(answer, with_patient=True)


def reads(answer: Mapping[str, Any], *, with_patient: bool = False) -> list[str]:
    """Readings as a table; one row for what a person read at one device within an hour, from the
    first time to the last.
    """
    visits: dict[tuple[Any, ...], list[Mapping[str, Any]]] = {}
    for each in answer["reads"]:
        hour = each["time"][: len("2026-12-23T10")]
        reader = (each["patient"], each["device"], each["person"], each["purpose"])
        how = each.get("program"), each.get("is_phone_list"), each["name"]
        visits.setdefault((hour, *reader, *how), []).append(each)
    cards = [
        say(
            "{0}: {1} made the card {2} at {3}",
            local_iso_time(e["time"]),
            _reader(e),
            e["number"],
            e["device"],
        )
        for e in answer.get("cards", ())
    ]
    rows = [(*[e[0]["patient"][:12] or "-"] * with_patient, *_visit(e)) for e in visits.values()]
    read = column_lines(rows, empty=say("nobody except the author"))
    return [*read, *cards, *map(_change, answer.get("changes", ()))]


def _change(change: Mapping[str, Any]) -> str:
    when, who = local_iso_time(change["time"]), f"{_reader(change)}, {change['device']}"
    whom, is_ending = change["reader"] or change["id"][:12], change["what"] in _ENDINGS
    if is_ending and change.get("by_card"):
        return say("{0}: the patient herself ended the access of {1}", when, whom)
    if is_ending and change["reader"]:
        return say("{0}: {1} ended the access of {2}", when, who, whom)
    if did := _DID.get(change["what"]):
        return join_sentences(": ", filter(None, (when, who, did, change["reader"])))
    return {
        "granted": say("{0}: {1} gave access to {2}", when, who, whom),
        "revoked": say("{0}: {1} ended the access of {2}", when, who, whom),
        "linked": say("{0}: {1} made the link {2}", when, who, whom),
        "unlinked": say("{0}: {1} undid the link {2}", when, who, whom),
    }[change["what"]]


def _reader(reading: Mapping[str, Any]) -> str:
    name: str = reading["name"] or reading["person"][:12]
    program, maker = reading.get("program"), reading.get("maker")
    if reading.get("is_phone_list"):
        return say("{0}, in a list on a phone", name or "-")
    if not program:
        return name or "-"
    if reading.get("is_application"):
        if maker or name:
            return say("the application {0}, which {1} allowed", program, maker or name)
        return say("the application {0}, allowed on this computer", program)
    if maker:
        return say("{0}, using the access token {1} made by {2}", name or "-", program, maker)
    return say("{0}, using the access token {1}", name or "-", program)


def _visit(readings: Sequence[Mapping[str, Any]]) -> tuple[str, ...]:
    first, most = readings[0], max(each["records"] for each in readings)
    result = [each["categories"] for each in readings if each["categories"] is not None]
    categories = sorted({name for names in result for name in names})
    times = sorted({local_iso_time(each["time"]) for each in readings})
    return (
        f"{times[0]}–{times[-1].rpartition(' ')[2]}" if len(times) > 1 else times[0],
        first["device"],
        _reader(first),
        PURPOSES.get(first["purpose"], first["purpose"]),
        say("times read: {0}; records: {1}", len(readings), most or say("not known")),
        join_sentences(", ", categories) if categories else say("visible only to the patient"),
    )
