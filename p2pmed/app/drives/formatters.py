"""What became of a bundle, as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.errors import counted_noun
from p2pmed.functions.columns import same_disk_lines, size_text, utc_text

_OPENED_BY: Final = {
    "addressee": "only the devices of that place and of this one can open it",
    "network": "any device that is or was in this network can open it; --to PLACE narrows that",
    "anybody": "it is not encrypted, because the receiver's program is too old: update it",
}


def exported(answer: Mapping[str, Any]) -> list[str]:
    """What an export wrote, and what is not in it."""
    lines = [
        f"wrote {counted_noun(answer['entries'], 'entry', 'entries')} of "
        f"{counted_noun(answer['logs'], 'log')} and "
        f"{counted_noun(answer['blocks'], 'block')} of {counted_noun(answer['ledgers'], 'ledger')}"
        + (
            f" and {counted_noun(answer['attachments'], 'attachment')}"
            if answer["attachments"]
            else ""
        )
        + f" to {answer['file']} ({size_text(answer['bytes'])})"
    ]
    lines.append(_OPENED_BY[answer["opened_by"]])
    lines += same_disk_lines(answer.get("same_disk", False))
    if answer["state"]:
        lines.append(f"who is new begins with the ledger's state after block {answer['state']}")
    if not answer["begins"]:
        lines.append(
            "old records are not on this device any more: for a device that is new to the ledger, "
            "export with --snapshot"
        )
    return lines


def imported(answer: Mapping[str, Any]) -> list[str]:
    """What was new, what was refused, and what is missing."""
    if answer["status"] == "refused":
        return _fault_lines(answer)
    if answer["for_others"]:
        return ["it is encrypted for other devices: ask its author for one that is for this place"]
    return _taken_lines(answer)


def _taken_lines(answer: Mapping[str, Any]) -> list[str]:
    lines = [
        f"took in {counted_noun(answer['entries_new'], 'new entry', 'new entries')} of "
        f"{answer['entries']} read, and "
        f"{counted_noun(answer['blocks_new'], 'new block')} of {answer['blocks']} read"
    ]
    if answer["state"]:
        lines.append(f"began with a snapshot after block {answer['state']}")
    if answer["state_unused"]:
        ledger = answer["state_unused"][:12]
        lines.append(f"to follow its mesh: `p2pmed mesh follow {ledger}`, and import again")
    if answer["attachments_new"]:
        lines.append(f"took in {counted_noun(answer['attachments_new'], 'attachment')}")
    if answer["attachments_without_room"]:
        lines.append(
            f"no room for {counted_noun(answer['attachments_without_room'], 'attachment')}: "
            "store_mb"
        )
    if not answer["complete"]:
        lines += _fault_lines(answer)
        lines.append("everything before that place was taken; copy the file again for the rest")
    for refusal in answer["refused"]:
        lines.append(f"refused: {_refusal_text(refusal)}")
    if answer["refusals"] > len(answer["refused"]):
        lines.append(f"and {answer['refusals'] - len(answer['refused'])} more were refused")
    for gap in answer["gaps"]:
        lines.append(f"waiting: {gap['of'][:16]} lacks {gap['lacks']}; carry an earlier bundle too")
    if answer["waiting"] and not answer.get("waiting_kept"):
        lines.append("too much waits to be kept: import this file again after the earlier one")
    if answer["forked_logs"]:
        lines.append(
            f"{counted_noun(answer['forked_logs'], 'frame is', 'frames are')} of logs that forked; "
            "see `p2pmed status`"
        )
    if answer["halted"]:
        lines.append(f"the mesh is halted: {answer['halted']}")
    return lines


def _refusal_text(refusal: Mapping[str, Any]) -> str:
    if refusal.get("log"):
        return f"log {refusal['log'][:16]}, entry {refusal['seq']}: {refusal['reason']}"
    if refusal.get("ledger"):
        place = f", block {refusal['height']}" if refusal["height"] else ""
        return f"mesh {refusal['ledger'][:16]}{place}: {refusal['reason']}"
    return str(refusal["reason"])


def contents(answer: Mapping[str, Any]) -> list[str]:
    """A table of contents for people."""
    if answer["network"] is None:
        return _fault_lines(answer)
    lines = [
        f"network  {answer['network']}",
        f"author   {answer['author']}",
        f"written  {utc_text(answer['created_ms'])} by its author's clock",
        f"holds    {counted_noun(answer['entries'], 'entry', 'entries')} of "
        f"{counted_noun(len(answer['logs']), 'log')}, "
        f"{counted_noun(len(answer['ledgers']), 'ledger')}, "
        f"in {counted_noun(answer['frames'], 'frame')} "
        f"({size_text(answer['bytes'])})",
    ]
    lines += [
        f"  log     {row['author'][:16]} {row['incarnation'][:8]}  "
        f"entries {row['start']} to {row['end'] - 1}"
        for row in answer["logs"]
    ]
    lines += [
        f"  ledger  {row['ledger'][:16]}  blocks {row['lowest']} to {row['highest']}"
        for row in answer["ledgers"]
    ]
    lines += [
        f"  state   {row['ledger'][:16]}  after block {row['height']}"
        + ("" if row["whole"] else ", not all of it")
        for row in answer["states"]
    ]
    if count := answer["encrypted_frames"]:
        lines.append(f"  {counted_noun(count, 'frame is', 'frames are')} encrypted, and not listed")
    if answer["status"] == "complete":
        return [*lines, "complete: sealed by its author; entries and blocks are not checked here"]
    return lines + _fault_lines(answer)


def _fault_lines(answer: Mapping[str, Any]) -> list[str]:
    """Where and why a file cannot be read further."""
    fault = answer["fault"]
    if fault is None:
        return []
    if answer["status"] == "refused":
        return [f"refused: {fault['reason']}"]
    where = f"frame {fault['frame']}, byte {fault['offset']}"
    return [f"{answer['status']} at {where}: {fault['reason']}"]


def held(answer: Mapping[str, Any]) -> list[str]:
    """Logs and ledgers that are here."""
    logs = [
        f"log     {row['author'][:16]}  {counted_noun(row['end'], 'entry', 'entries')}"
        for row in answer["logs"]
    ]
    ledgers = [
        f"ledger  {row['ledger'][:16]}  {counted_noun(row['highest'], 'block')}"
        for row in answer["ledgers"]
    ]
    return [*(logs + ledgers), "give the output of --json to the exporting node (--since)"]
