"""Answers about who may read as lines for people."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

from p2pmed.functions.columns import column_lines, device_text, local_iso_time, verdict_lines
from p2pmed.sentences import join_sentences, say, say_code, say_count

CLOSING: Final = say(
    "No computer of this clinic will be able to read or add to this patient’s record, or find "
    "her in a search. Only she can give access again."
)
_ENDING: Final = say(
    "This ends their access. They keep the records that were already sent to them."
)
ENDINGS: Final = (("own", CLOSING), ("grant", _ENDING), ("reader", _ENDING))
"""What the form of ``patient revoke`` asks first, by argument."""


def readers(answer: Mapping[str, Any]) -> list[str]:
    """A line for each reader, and for each who asks."""
    rows = [
        (
            row["grant"][:12],
            device_text(row) if row["device"] else row["name"] or "?",
            say_code(row["purpose"] if row["basis"] == "grant" else row["basis"]),
            local_iso_time(row["until"]) if row["until"] else say("with no end date"),
            _what_is_read(row),
            say("by the {0}", say_code(row["by"])),
        )
        for row in answer["readers"]
    ]
    requested = [
        say(
            "asks: {0}",
            join_sentences(
                "  ", filter(None, (row["request"][:12], device_text(row), *_request(row)))
            ),
        )
        for row in answer["requests"]
    ]
    return [*column_lines(rows, empty=say("nobody has access")), *requested]


def _request(row: Mapping[str, Any]) -> tuple[str, str, str]:
    """What for, which records, and in whose words."""
    categories = row["categories"] or ["sealed"]
    return say_code(row["purpose"]), join_sentences(", ", map(say_code, categories)), row["words"]


def _what_is_read(row: Mapping[str, Any]) -> str:
    if row["basis"] not in ("referral", "consultation"):
        return _scope(row["categories"])
    sent = (
        say("the records that were sent, and nothing new")
        if row["is_ended"]
        else say("the records that were sent")
    )
    return (
        sent
        if row["categories"] in ([], ())
        else join_sentences("; ", (sent, _scope(row["categories"])))
    )


def _scope(categories: Sequence[str] | None) -> str:
    """Categories of a grant; if most are granted, only the missing ones are named."""
    if categories is None:
        return say("sealed")
    from p2pmed.medical.record.keys.keyring import Category

    missing = [each.value for each in Category if each.value not in categories]
    if len(missing) >= len(categories):
        return join_sentences(", ", map(say_code, categories))
    return say("everything") + (
        say(" but {0}", join_sentences(", ", map(say_code, missing))) if missing else ""
    )


def policy(answer: Mapping[str, Any]) -> list[str]:
    """A line for each category."""
    rows = [
        (say_code(name), join_sentences(", ", map(say_code, to)))
        for name, to in answer["policy"].items()
    ]
    return column_lines(rows, empty=say("nothing"))


def renewed(answer: Mapping[str, Any]) -> list[str]:
    """Who reads with a facility's new key."""
    if answer.get("waits"):
        return [
            say(
                "This computer has not been admitted to the clinic yet. Run this on the clinic's "
                "first computer."
            )
        ]
    shared = join_sentences(", ", map(device_text, answer["devices"]))
    changed = say_count(answer["patients"], "patient has new keys", "patients have new keys")
    lines = [changed, say("these computers can read them: {0}", shared)]
    if left := answer.get("not_renewed"):
        names = ", ".join(each[:12] for each in left)
        lines.append(
            say(
                "patients whose access keys were not renewed, because this computer "
                "does not manage their access: {0}",
                names,
            )
        )
    return [*lines, *verdict_lines(answer)]


def pharmacy_lines(answer: Mapping[str, Any]) -> list[str]:
    """Say which pharmacies have lost or kept the clinic's keys."""
    if not answer["pharmacies"]:
        return [say("No pharmacy has unintended access to this clinic's records.")]
    names = join_sentences(", ", map(device_text, answer["pharmacies"]))
    if answer["kept"]:
        return [say("{0} keeps its access to this clinic's records.", names)]
    return [
        say(
            "{0} can no longer read this clinic's records, but can still fill prescriptions.", names
        )
    ]


def unshared_lines(answer: Mapping[str, Any]) -> list[str]:
    """Whose restricted entries would be shared, and with whom."""
    count = say(
        "Patients whose confidential entries only this computer can read: {0}", answer["patients"]
    )
    return [count, *_who_reads(answer)]


def shared_lines(answer: Mapping[str, Any]) -> list[str]:
    """Whose restricted entries were shared, and with whom."""
    return [
        say("Patients whose access keys were shared: {0}", answer["patients"]),
        *_who_reads(answer),
    ]


def _who_reads(answer: Mapping[str, Any]) -> list[str]:
    reads = say(
        "If you give access, nurses, prescribers and staff without a role can read {0} at: {1}",
        join_sentences(", ", map(say_code, answer["categories"])),
        join_sentences(", ", map(device_text, answer["devices"])),
    )
    kept = say(
        "This clinic's privacy settings keep these on the registering computer: {0}. `p2pmed "
        "patient policy` changes that.",
        join_sentences(", ", map(say_code, answer["kept_by_policy"])),
    )
    return [reads] * bool(answer["categories"]) + [kept] * bool(answer["kept_by_policy"])
