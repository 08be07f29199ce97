"""Answers about who is at the device as lines for people."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from p2pmed.functions.columns import column_lines, local_iso_time
from p2pmed.functions.roles import roles_text
from p2pmed.sentences import say


def session(answer: Mapping[str, Any]) -> list[str]:
    """Who has unlocked the device, or why it is locked."""
    if answer["locked"]:
        return [say("locked") + (say(": {0}", answer["why"]) if answer["why"] else "")]
    left_s = answer["locks_in_s"]
    until = (
        "" if left_s is None else say("; it locks when nobody has used it for {0} s", left_s + 1)
    )
    return [say("unlocked by {0}{1}", answer["staff"], until)]


def people(answer: Mapping[str, Any]) -> list[str]:
    """A line for each person who may unlock it."""
    rows = [
        [
            row["name"],
            row["person"][:12],
            say("PIN") if row["pin"] else "",
            say("unlocked") if row["unlocked"] else "",
            roles_text(row["roles"]),
        ]
        for row in answer["staff"]
    ]
    rows += [[e["name"], e["what"], "", "", say(e["kind"])] for e in answer.get("others", ())]
    for each in answer.get("elsewhere", ()):
        rows.append([each["name"], say("at another computer"), "", "", roles_text(each["roles"])])
    lines = column_lines(rows, empty=say("nobody may unlock this device"))
    lines += [line for each in answer.get("laptops", ()) for line in _laptop(each)]
    return lines + [
        say(
            "Give {0} a role, or remove them: `p2pmed staff role` or `p2pmed staff remove`",
            each["name"],
        )
        for each in answer.get("questions", ())
    ]


def _laptop(laptop: Mapping[str, Any]) -> Iterator[str]:
    name = laptop["name"]
    for each in laptop["accounts"]:
        yield say("At {0}, {1} has the roles: {2}", name, each["name"], roles_text(each["roles"]))
        if each["is_removed"]:
            yield say(
                "{0} was removed, but can still unlock {1}. To remove that computer: `p2pmed "
                "facility put-out {2}`",
                *(each["name"], name, laptop["short_id"]),
            )
    if not laptop["has_heard"]:
        yield say("{0} has not received the latest changes yet.", name)
    if laptop["lacks_administrator"]:
        yield say(
            "{0} has no administrator. To become its administrator: `p2pmed staff code`", name
        )
    elif laptop.get("has_exposed_envelope"):
        yield say(
            "A former administrator may know the reset words in the envelope of {0}. Make a new "
            "envelope.",
            name,
        )


def events(answer: Mapping[str, Any]) -> list[str]:
    """The security log as a table, and whether it is intact."""
    rows = [
        [local_iso_time(e["time"]), e["event"], e["who"] or "-", e["about"], e["origin"]]
        for e in answer["events"]
    ]
    broken = answer["broken_at"]
    verdict = (
        [say("the security log was changed or shortened at event {0}", broken)] if broken else []
    )
    return [*column_lines(rows, empty=say("nothing was logged yet")), *verdict]


def sessions(answer: Mapping[str, Any]) -> list[str]:
    """A line for each person who is signed in."""
    rows = [
        [
            e["name"],
            say("signed in for {0} min", e["age_s"] // 60),
            say("idle {0} min", e["idle_s"] // 60),
        ]
        for e in answer["sessions"]
    ]
    return column_lines(rows, empty=say("locked"))


def safeguards(answer: Mapping[str, Any]) -> list[str]:
    """What ends with a person's keys, each with what to do about it."""
    return [
        line
        for each in answer["safeguards"]
        for line in (
            say("LOST: {0}", say(each["text"])) if each["lost"] else say(each["text"]),
            say("  what to do: {0}", say(each["renewal"])),
        )
    ]


def ended(answer: Mapping[str, Any]) -> list[str]:
    """Whose keys ended, and what with them."""
    tokens = [
        say("the access token of {0} is no longer valid", name) for name in answer.get("tokens", ())
    ]
    return [say("person  {0}", answer["person"]), *safeguards(answer), *tokens]


def envelope(answer: Mapping[str, Any]) -> list[str]:
    """The words, and what they are for."""
    return [
        answer["words"],
        say(
            "Write these reset words down, seal them in an envelope, and give it to "
            "the county. They are not shown again."
        ),
        say(
            "Anyone who has both the reset words and this computer can open everything "
            "that its staff can. Without the computer, the words are useless."
        ),
    ]
