"""Answers about a mesh as lines for people, and what it waits for, with what to do about it."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Any

from p2pmed.functions.columns import minute_text
from p2pmed.sentences import join_sentences, say, say_check, say_code, say_count, say_instead


def waits_reported(
    answer: Mapping[str, Any], titled: Callable[[str], str] = str
) -> Iterator[tuple[str, str]]:
    """What is waited for according to ``mesh.show``, and what to do."""
    for row in answer.get("waits", ()):
        yield _waits(row["name"] or (row["device"] or "")[:12], row["count"])[row["what"]]
    for row in answer.get("seats", ()):
        if row.get("lacks_rules"):
            name = row["name"] or row["device"][:12]
            yield (
                say("{0} cannot vote: its program does not know the mesh's rules", name),
                say("update it; until then the mesh has one seat less to spare"),
            )
    yield from _waiting_types(answer.get("waiting_types") or {}, titled)
    if target := answer.get("moves_to"):
        yield (
            say("this device is moving to the mesh {0}", target["name"]),
            say("keep it running near that mesh; until then what it writes is not final"),
        )
    both = answer.get("expected_by", ())
    for mesh in both:
        yield (
            say("this mesh and {0} have admitted each other, so neither can merge", mesh["name"]),
            say(
                "in the mesh that is to end, and only there, take that back first: {0}",
                "p2pmed mesh admit OTHER --devices-only",
            ),
        )
    for mesh in (each for each in answer.get("expects", ()) if each not in both):
        yield (
            say("the mesh {0} is expected to merge into this one", mesh["name"]),
            say("on its devices: {0}", f"p2pmed mesh merge {answer['ledger'][:8]}"),
        )


def _waiting_types(
    counts: Mapping[str, int], titled: Callable[[str], str]
) -> Iterator[tuple[str, str]]:
    """What helps entries whose type the ledger lacks: a machine's class, or a newer program."""
    machines = {name.partition(".")[0] for name in counts if ".calls." in name}
    if machines:
        yield (
            say_check(
                "calls have not run in this mesh, which lacks their class: {0}",
                ", ".join(sorted(machines)),
            ),
            say("if they are to run here, give that class to every validator"),
        )
    if others := [each for each in counts if each.partition(".")[0] not in machines]:
        named = join_sentences(
            ", ", (say("{0} ({1})", titled(each), counts[each]) for each in others)
        )
        yield (
            say_check("entries wait for newer rules and do not count yet: {0}", named),
            say("update the program of every seat; they are then executed by themselves"),
        )


def _waits(name: str, count: int) -> Mapping[str, tuple[str, str]]:
    """All that a mesh can wait for."""
    return {
        "quorum": (
            say("nothing becomes final until {0} more of the validators are reachable", count),
            say("switch them on, or bring them near: `p2pmed peers`"),
        ),
        "recovery": (
            say("nothing is confirmed: too many of the voting computers are revoked"),
            say("go on without them, on one computer that stays: `p2pmed mesh recover`"),
        ),
        "decision": (
            say(
                "{0} broke the protocol, provably, and does not vote until a supervisor decides",
                name,
            ),
            say("p2pmed evidence list; a power cut or an old copy of its disk can look like a lie"),
        ),
        "vote_key": (
            say(
                "the seats must change, which waits for {0}: it was away for too many changes", name
            ),
            say("switch it on near the others, or take its seat as well: p2pmed mesh remove"),
        ),
        "ballots": (
            say(
                "an election is open: {0} more devices must vote, which they do by themselves",
                count,
            ),
            say("switch them on near the others"),
        ),
    }


def moved(answer: Mapping[str, Any]) -> list[str]:
    """What became of a change, and who must ask for the same."""
    meaning = say(" ({0})", answer["meaning"]) if answer["meaning"] else ""
    lines = [say("{0}: {1}{2}", say_code(answer["level"]), say_code(answer["verdict"]), meaning)]
    if answer.get("voices_missing") and not meaning:
        lines += [
            say(
                "{0} more of the seats must ask for the same, since one that lies could else take "
                "all others:",
                answer["voices_missing"],
            ),
            say("  give the same command on their devices; a supervisor needs nobody"),
        ]
    return lines


def adopted(answer: Mapping[str, Any]) -> list[str]:
    """Where the county works with an adopted village."""
    return [say("adopted; for this village's records and bundles, use --home {0}", answer["home"])]


def recovered(answer: Mapping[str, Any]) -> list[str]:
    """The successor, and where the same command is still needed."""
    lines = [say("the mesh goes on in the ledger {0}", answer["ledger"][:12])]
    if answer["others"]:
        lines.append(say("give the same command on: {0}", ", ".join(answer["others"])))
    return lines


def offers(answer: Mapping[str, Any]) -> list[str]:
    """A line for each offer."""
    rows = [
        say(
            "{0} offers {1}: {2}, {3}",
            row["proposer"][:12],
            f"{row['name']!r}",
            row["engine"],
            say_count(row["members"], "seat"),
        )
        for row in answer["offers"]
    ]
    return rows or [say("nobody has offered anything")]


def held(answer: Mapping[str, Any]) -> list[str]:
    """What a device fetches, and from when."""
    held = (
        say("This computer holds only its own village’s records.")
        if answer["after_restart"] == "own"
        else say("This computer holds the records of the whole county.")
    )
    is_changed = answer["now"] != answer["after_restart"]
    return [held, *[say("saved: it counts from the node's next start")] * is_changed]


def villages(answer: Mapping[str, Any]) -> list[str]:
    """How far each village's ledger was executed."""
    rows = []
    for row in answer["villages"]:
        rows.append(
            say(
                "{0}  height {1}, a county executed {2}",
                row["ledger"][:12] + (f" {row['name']!r}" if row.get("name") else ""),
                row["height"],
                row["executed"],
            )
        )
        if row.get("place"):
            since = row["founded"][:10]
            rows.append(
                say("  the present ledger of {0}, since {1}", row["place"], since)
                if row["present"]
                else say("  an earlier ledger of {0}, begun on {1}", row["place"], since)
            )
        if row.get("adopted"):
            rows.append(say("  in a network of its own, adopted as {0}", row["adopted"]))
        if row.get("merged_into"):
            rows.append(say("  merged into {0}", row["merged_into"][:12]))
        elif row.get("older_rules"):
            rows.append(say("  goes by older rules: newer entries wait there until it is updated"))
        if row.get("lacks"):
            rows += [
                say(
                    "  block {0} waits for {1} not here yet;",
                    row["executed"] + 1,
                    say_count(row["lacks"], "record"),
                ),
                say("  if no device of the village has them, import them from a backup or a stick"),
            ]
    return rows or [say("no village's ledger is known here")]


def resumed(answer: Mapping[str, Any]) -> list[str]:
    """Whether a restored home votes."""
    if not answer["was_muted"]:
        return [say("this home was not muted; if it held votes back, it no longer does")]
    return [say("this home votes again")]


def status(answer: Mapping[str, Any]) -> list[str]:
    """Seats and learners, and all that is unusual."""
    if answer["ledger"] is None:
        return [say("this node lives in no ledger yet"), *_program_lines(answer)]
    count = len(answer["seats"])
    head = say(
        "{0} ({1}, {2}; tolerates {3} stopped, {4} dishonest), epoch {5}, height {6}",
        answer["name"],
        answer["engine"],
        say_count(count, "validator"),
        max(0, count - answer["quorum"]),
        answer["liars"],
        answer["epoch"],
        answer["height"],
    )
    return [
        head,
        *_validator_lines(answer),
        *_program_lines(answer),
        *_odd_lines(answer),
        *([say("  rules of edition {0}", answer["edition"])] if answer.get("edition") else []),
        say("  checkpoint {0}", answer["checkpoint"]),
    ]


def _validator_lines(answer: Mapping[str, Any]) -> list[str]:
    """Seats, then learners."""
    rows = [
        say(
            "  seat {0}  {1}  {2}  {3}{4}",
            row["seat"],
            row["device"][:12],
            row["name"] or "?",
            say("here") if row["here"] else say("away"),
            "" if row["updated"] else say(", not updated yet"),
        )
        for row in answer["seats"]
    ]
    rows += [
        say(
            "  {0}{1}  {2}",
            say_instead(f"{row['standing']:<8}", say("{0} ", row["standing"])),
            row["device"][:12],
            row["name"] or "?",
        )
        for row in answer["learners"]
    ]
    return rows


def _odd_lines(answer: Mapping[str, Any]) -> list[str]:
    """All that is unusual, and the next election."""
    silent = [
        say("  this home was restored from a backup and does not vote until it recovers"),
        say("  with others; if they are no quorum it needs your word: see `mesh resume --help`"),
    ]
    lost = [
        say(
            "  this device has a seat and has lost the vote key of this epoch: it asked for the "
            "same"
        ),
        say("  seats with fresh keys; if that is refused, have its seat taken with `mesh remove`"),
    ]
    result = (
        [say("  nothing becomes final here: {0}", say(answer["halted"]))]
        if answer["halted"]
        else []
    )
    result += [*(silent if answer["muted"] else []), *(lost if answer["vote_key_lost"] else [])]
    if answer["abstains"]:
        result += [
            say(
                "  this home forgot votes and recovered: it stays silent for {0} more views;",
                answer["abstains"],
            ),
            say("  if nothing becomes final meanwhile, see `mesh resume --help`"),
        ]
    if answer["newer_rules"]:
        result += [say("  this program knows newer rules; the mesh takes them once all seats do")]
    if awaited := [each["name"] for each in answer.get("rules_wait_for", ())]:
        result += [say("  they also wait for the update of: {0}", join_sentences(", ", awaited))]
    for motion in answer["motions"]:
        result += _motion_lines(motion)
    for says, do in waits_reported(answer):
        result += [say("  {0}:", says), say("    {0}", do)]
    result += [
        say("  the mesh {0} is in sight; the two could merge: `mesh admit --help`", mesh["name"])
        for mesh in answer.get("could_merge", ())
    ]
    if answer["next_election_ms"] is not None:
        date = minute_text(answer["next_election_ms"])
        result += [say("  the next election begins with the first record after {0}", date)]
    elif any(row["standing"] == "willing" for row in answer["learners"]):
        result += [say("  no election is due: there is room for volunteers, see `mesh add --help`")]
    return result


def _program_lines(answer: Mapping[str, Any]) -> list[str]:
    """Which devices run which version; the neighbours that have not told theirs run an older one
    or have just connected.
    """
    by_version: dict[str, list[str]] = {}
    # Older rules have no type by which a version is told; such seats show as updated above.
    validators = answer["seats"] if answer.get("newer_rules") else ()
    updated = {row["device"] for row in validators if row["updated"]}
    for row in answer["programs"]:
        if not row["version"] and row["device"] in updated:
            continue
        name = row["name"] or row["device"][:12]
        least = say("{0} or later", row["at_least"]) if "at_least" in row else ""
        by_version.setdefault(row["version"] or least or say("an unknown version"), []).append(name)
    return [
        say("  p2pmed {0}: {1}", version, join_sentences(", ", names))
        for version, names in by_version.items()
    ]


def _motion_lines(motion: Mapping[str, Any]) -> list[str]:
    """Who asks for which seats, and the command that asks for the same."""
    if motion["elect"]:
        verb = f"elect --seats {motion['elect']}"
    else:
        named = {name: " ".join(each[:12] for each in motion[name]) for name in ("add", "remove")}
        verb = "change" + "".join(f" --{name} {each}" for name, each in named.items() if each)
    return [
        say(
            "  {0} asked to change who votes, which is done when {1} more of the seats ask for the "
            "same:",
            join_sentences(", ", motion["by"]),
            motion["voices_missing"],
        ),
        f"    p2pmed mesh {verb} --faulty {motion['liars']}",
    ]
