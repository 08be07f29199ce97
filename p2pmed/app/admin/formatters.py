"""Answers of a node's own acts, beside medicine, as lines for people."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from p2pmed.functions.columns import column_lines, same_disk_lines, size_text, verdict_lines
from p2pmed.sentences import join_sentences, say, say_check, say_code, say_count

NAMED_MAX: Final = 5
"""The most members below a root key, or patients of an import, that are listed by name."""


def cases(answer: Mapping[str, Any]) -> list[str]:
    """Evidence: a line for each case."""
    lines = [
        say(
            "case {0}  {1}  {2}  {3}",
            row["case"][:16],
            row["kind"],
            row["name"] or row["device"][:16],
            say_code(row["judgement"]),
        )
        + (say("; takes no seat") if row["suspended"] else "")
        for row in answer["cases"]
    ]
    known = {row["case"] for row in answer["cases"]}
    lines += [
        say(
            "case {0}  {1}  kept here, ordered by no ledger of ours yet",
            proof["case"][:16],
            proof["kind"],
        )
        for proof in answer["proofs"]
        if proof["case"] not in known
    ]
    return lines or [say("no evidence against anybody")]


def guilt(answer: Mapping[str, Any]) -> list[str]:
    """What a file of evidence proves."""
    where = (
        say(" of ledger {0}, epoch {1}", answer["ledger"], answer["epoch"])
        if answer["ledger"]
        else ""
    )
    guilty = answer["guilty"] or [say("nobody by name: the certificates between are missing")]
    return [
        say("the evidence holds: {0}{1}, network {2}", answer["kind"], where, answer["network"]),
        *(
            say("  signed by device {0}", device) if answer["guilty"] else say("  {0}", device)
            for device in guilty
        ),
        say("it proves who signed, not why: a power cut or a restored backup can look like malice"),
    ]


def written_file(answer: Mapping[str, Any]) -> list[str]:
    """Which file was written."""
    return [say("wrote {0} ({1} bytes)", answer["file"], answer["bytes"])]


def _other_patients(patients: Sequence[str]) -> list[str]:
    named = [each[:8] for each in patients[:NAMED_MAX]] + ["…"] * (len(patients) > NAMED_MAX)
    result = say_check(
        "CHECK: filed under other patients than the one you named: {0}. If one is the same "
        "person, link the two",
        join_sentences(", ", named),
    )
    return [result] if patients else []


def _warned(count: int) -> list[str]:
    said = say_check("CHECK: medicines with a warning: {0}; see `p2pmed visits today`", count)
    return [said] if count else []


def imported(answer: Mapping[str, Any]) -> list[str]:
    """What an import took in, and what it left out."""
    lines = [
        say(
            "{0}, {1}, {2} in {3} s ({4} resources/s, {5} bytes stored each)",
            say_count(answer["files"], "file"),
            say_count(answer["patients"], "new patient"),
            say_count(answer["resources"], "resource"),
            answer["seconds"],
            answer["resources_per_s"],
            answer["bytes_per_resource"],
        )
    ]
    lines += [*_known_before(answer), *_other_patients(answer.get("other_patients", ()))]
    if answer["about_nobody"]:
        lines.append(
            say(
                "{0} without a patient who is known here: in no timeline, but given back by "
                "`p2pmed export fhir`",
                say_count(answer["about_nobody"], "resource"),
            )
        )
    if answer.get("left_open"):
        lines.append(
            say_check(
                "CHECK: patients whose details name a secret, open to all who read the record: "
                "{0}; see `p2pmed patient exposed`",
                answer["left_open"],
            )
        )
    if answer.get("still_pregnant"):
        lines.append(
            say_check(
                "CHECK: open entries that still speak of a pregnancy whose end is closed: {0}; "
                "see `p2pmed patient exposed`",
                answer["still_pregnant"],
            )
        )
    lines += _warned(answer.get("warned", 0))
    if answer["passed_over"]:
        passed = say_count(
            answer["passed_over_of"], "file was passed over", "files were passed over"
        )
        more = "..." if answer["passed_over_of"] > len(answer["passed_over"]) else ""
        lines.append(say("{0}: {1}{2}", passed, join_sentences(", ", answer["passed_over"]), more))
    return [
        *lines,
        *(say_check("CHECK: {0}: {1}", e["file"], e["why"]) for e in answer.get("misdated", ())),
        *(say("left out  {0}: {1}", row["file"], row["why"]) for row in answer["left_out"]),
        *(say("refused  {0}: {1}", row["file"], row["why"]) for row in answer["refused"]),
    ]


def _known_before(answer: Mapping[str, Any]) -> list[str]:
    """What an import met again."""
    lines = []
    if answer["skipped"]:
        lines.append(say_count(answer["skipped"], "file was in already", "files were in already"))
    if answer["erased"]:
        lines.append(
            say_count(
                answer["erased"],
                "file has what was erased here, and stays erased: see `p2pmed erase list`",
                "files have what was erased here, and stays erased: see `p2pmed erase list`",
            )
        )
    if answer["known"]:
        lines.append(
            say_count(
                answer["known"],
                "more resource was in already",
                "more resources were in already",
            )
        )
    if answer["newer"] or answer["withdrawn"]:
        lines.append(
            say(
                "{0} took the place of an older version; withdrawn where they are from: {1}",
                answer["newer"],
                answer["withdrawn"],
            )
        )
    if answer["resumed"]:
        lines.append(
            say(
                "{0} went on where an earlier import had ended",
                say_count(answer["resumed"], "file"),
            )
        )
    return lines


def exported(answer: Mapping[str, Any]) -> list[str]:
    """What an export wrote, and what it could not."""
    lines = [
        say(
            "{0} of {1}, {2}, {3} bytes in {4} s: {5}",
            say_count(answer["files"], "file"),
            say_count(answer["patients"], "patient"),
            say_count(answer["resources"], "resource"),
            answer["bytes_out"],
            answer["seconds"],
            answer["folder"],
        )
    ]
    closed = answer["unreadable"]
    if closed["patients"] or closed["records"]:
        lines.append(
            say(
                "this device holds no key of {0} and of {1} of others: they are not in the folder",
                say_count(closed["patients"], "patient"),
                say_count(closed["records"], "record"),
            )
        )
    if without := answer.get("without"):
        names = join_sentences(", ", map(say_code, without))
        lines.append(say("restricted categories are left out: {0}", names))
    if answer["changed_since"]:
        lines.append(
            say(
                "amended or retracted since: {0} in the files",
                say_count(answer["changed_since"], "record"),
            )
        )
    return [
        *lines,
        *(say("left out  {0}: {1}", row["file"], row["why"]) for row in answer["left_out"]),
    ]


def proven(answer: Mapping[str, Any]) -> list[str]:
    """Which proof was written, and what its reader must know."""
    lines = [
        say("wrote {0} ({1} bytes)", answer["file"], answer["bytes"]),
        say("tell its reader the network's id by another way: {0}", answer["network"]),
    ]
    if answer["since"]:
        lines.append(say("this record was taken back or corrected later; the file does not say so"))
    doubts = {
        "refused": say("a ledger has refused this transaction: see `p2pmed show`"),
        "carried": say("another ledger judged it: for its verdict, ask a device of that ledger"),
        "contradicted": say("it contradicts another transaction; the file may not say so"),
        "revoked": say("its device was revoked; the file may not say so"),
    }
    return [*lines, *(doubts[each] for each in answer.get("doubts", ()))]


def roots(answer: Mapping[str, Any]) -> list[str]:
    """A line for each root key."""
    rows = [
        (key[:12], current, _few(answer["enrolled"].get(key, [])))
        for current in ("votes", "retired")
        for key in answer["roots" if current == "votes" else "retired"]
    ]
    return [
        *column_lines(rows, empty=say("no root votes")),
        say("{0} of them can retire another", answer["needed"]),
    ]


def _few(names: list[str]) -> str:
    more = say(" and {0} more", len(names) - NAMED_MAX) if len(names) > NAMED_MAX else ""
    return (
        say("enrolled {0}{1}", join_sentences(", ", names[:NAMED_MAX]), more)
        if names
        else say("enrolled nobody")
    )


def drafted(answer: Mapping[str, Any]) -> list[str]:
    """What the roots must sign, and whose credentials end."""
    return [
        say("{0}: {1} must sign it", answer["statement"], say_count(answer["needed"], "root")),
        say("goes on: {0}", join_sentences(", ", answer["keeps"]) or say("nobody")),
        say("ends:    {0}", join_sentences(", ", answer["ends"]) or say("nobody")),
        say("Whoever ends wrongly enrols again, at a root that stays."),
    ]


def retired(answer: Mapping[str, Any]) -> list[str]:
    """Which root key was retired."""
    return [say("retired {0}", answer["retired"]), *verdict_lines(answer)]


def pruned(answer: Mapping[str, Any]) -> list[str]:
    """What was deleted, or might be."""
    what = say("{0}, {1}", say_count(answer["entries"], "transaction"), size_text(answer["bytes"]))
    return [
        say("{0} might go, if others have them", what)
        if answer["dry"]
        else say("deleted {0}", what)
    ]


def storage(answer: Mapping[str, Any]) -> list[str]:
    """What takes the room, the largest first; types of transactions below their sum."""
    lines = [
        say(
            "{0}  the database, {1}, {2} bytes each with all that belongs to them",
            _size(answer["file"]),
            say_count(answer["entries"], "transaction"),
            answer["bytes_per_entry"],
        )
    ]
    for name, size in sorted(answer["sizes"].items(), key=lambda item: -item[1]):
        lines.append(say("{0}  {1}", _size(size), name))
        if name == "transactions":
            lines += [
                say("{0}    {1}", _size(part), kind) for kind, part in answer["types"].items()
            ]
    lines.append(say("{0}  free in the file, used again before it grows", _size(answer["free"])))
    if answer["attachments"]:
        lines.append(say("{0}  attachments, beside the database", _size(answer["attachments"])))
    if dropped := answer.get("dropped"):
        counts = dropped["entries"], dropped["blocks"]
        lines.append(say("only in database and store: {0} transactions, {1} blocks", *counts))
    prunable = answer["prunable"]
    if prunable["entries"]:
        lines.append(
            say(
                "{0}  that `p2pmed prune` may free: {1} old transactions",
                _size(prunable["bytes"]),
                prunable["entries"],
            )
        )
    return lines


def _size(size: int) -> str:
    """For people, in a column."""
    return say("{0}", f"{(size_text(size) if size else '-'):>10}")


def backed_up(answer: Mapping[str, Any]) -> list[str]:
    """Where the backup is, and what is not in it."""
    return [
        say("backed up to {0} ({1})", answer["file"], size_text(answer["bytes"])),
        *_damage_lines(answer),
        *_attachment_lines(answer),
        *_left_out_lines(answer),
        *same_disk_lines(answer.get("same_disk", False)),
        *_daily_lines(answer),
        say("keep the passphrase elsewhere: the backup cannot be opened without it")
        if answer.get("sealed", True)
        else say("this home has no passphrase: whoever has the backup has its keys"),
    ]


def _damage_lines(answer: Mapping[str, Any]) -> list[str]:
    if not (damaged := answer.get("damaged_rows", 0)):
        return []
    return [
        say(
            "WARNING: damaged rows in this backup: {0}; keep your older backups, and run "
            "`p2pmed verify`",
            damaged,
        )
    ]


def _daily_lines(answer: Mapping[str, Any]) -> list[str]:
    if "renewed" not in answer:
        return []
    if answer["renewed"]:
        return [say("it is renewed each day that this stick is plugged in")]
    return [say("it is not renewed: only sticks under /media, /run/media, /mnt or /Volumes are")]


def _left_out_lines(answer: Mapping[str, Any]) -> Iterator[str]:
    if folder := answer.get("files_folder"):
        yield say("its attachments are in {0}: copy that folder with it", folder)
    if count := answer.get("attachments_missing"):
        yield say(
            "WARNING: attachments of this facility that are not in it: {0}; connect its other "
            "computers, and back up again while this one runs",
            count,
        )
    for name in answer.get("adopted_left_out", ()):
        yield say(
            "WARNING: the adopted village {0} is not in it: run `p2pmed doctor` on its home", name
        )
    if answer.get("root_left_out"):
        yield say(
            "without the key for inviting, which has no passphrase: copy the folder {0} to a safe "
            "place",
            Path(answer["home"], "root"),
        )
    if log := answer.get("security_log"):
        yield say("without the security log: copy {0} if you must keep it", log)
    if again := answer.get("load_again"):
        yield say("without these, which you set up again after a restore: {0}", ", ".join(again))


def _attachment_lines(answer: Mapping[str, Any]) -> list[str]:
    lines = []
    if answer["attachments"]:
        lines.append(
            say(
                "with {0}",
                say_count(answer["attachments"], "attachment"),
            )
        )
    if answer["attachments_elsewhere"]:
        lines.append(
            say(
                "without {0} that other devices hold, too",
                say_count(answer["attachments_elsewhere"], "attachment"),
            )
        )
    return lines
