"""``p2pmed backup`` and ``p2pmed restore``."""

from __future__ import annotations

import argparse
from collections.abc import Mapping
from operator import itemgetter
from pathlib import Path
from typing import Any, Final

from p2pmed.cli.derived_commands import add_function, call_operation, show_operation
from p2pmed.cli.destination import add_same_disk, destination
from p2pmed.cli.session import (
    add_flag,
    add_json_option,
    can_be_called,
    command,
    confirmed,
    home_of,
    print_answer,
)
from p2pmed.cli.table import read_table

DAMAGED: Final = {
    "tokens.json": "it was left out: give each program a new token with `p2pmed token create`",
    "roles.json": "delete it in the new home, sign in, and check the roles: `p2pmed staff list`",
}
"""What to do about each file that may be damaged in a backup."""


def add(commands: Any) -> None:
    """Declare the commands."""
    add_function(commands, read_table()["backup"])
    backup = commands.choices["backup"]
    add_same_disk(backup, run=_backup)
    add_flag(backup, "--daily", "again each day that this stick is plugged in while the node runs")
    restore = command(
        commands,
        "restore",
        _restore,
        "/media/stick/clinic-a-2024-05-02-101500.p2pmed-backup clinic-a",
        add_json_option,
    )
    restore.add_argument("file", type=Path, help="the backup")
    restore.add_argument("folder", type=Path, help="the new home")
    add_flag(restore, "--moved", "the old computer has not run since this backup: nothing is lost")
    add_end_tokens(restore)


def add_end_tokens(restore: argparse.ArgumentParser) -> None:
    """``--end-tokens``, and ``--yes`` for the question that a terminal gets."""
    add_flag(restore, "--end-tokens", "end all tokens of the backup: some may have been revoked")
    add_flag(restore, "--yes", "do not ask which tokens and staff have ended since the backup")


def _backup(parsed: argparse.Namespace) -> int:
    from p2pmed.app.backup.backup_file import SUFFIX, back_up_stopped, is_running
    from p2pmed.storage.files import open_passphrase

    home = home_of(parsed)
    running = is_running(home)

    def copy(path: Path) -> dict[str, Any]:
        if running:
            return call_operation(parsed, file=str(path))
        return back_up_stopped(home, path, force=parsed.force)

    if parsed.daily:
        from p2pmed.app.backup.daily_backup import begin_daily

        return show_operation(parsed, begin_daily(home, Path(parsed.file), copy))
    path, same_disk = destination(parsed, SUFFIX)
    more = {"same_disk": same_disk, "sealed": not open_passphrase(home)}
    return show_operation(parsed, copy(path) | more)


def _restore(parsed: argparse.Namespace) -> int:
    """Restore a data directory from a backup."""
    from p2pmed.app.backup.backup_file import restore_home

    answer = restore_home(
        parsed.file, parsed.folder, end_tokens=parsed.end_tokens, moved=parsed.moved
    )
    print_answer(parsed, answer, lines=lambda it: restore_lines(it, moved=parsed.moved))
    return ask_what_ended(parsed, answer)


def ask_what_ended(parsed: argparse.Namespace, answer: Mapping[str, Any]) -> int:
    """At a terminal, offer to end each token and person that a restore has made valid again."""
    from p2pmed.aio.clock import SystemClock
    from p2pmed.app.staff.endings import end_rights
    from p2pmed.app.staff.tokens import valid_tokens
    from p2pmed.storage.staff_files import every_staff

    if not can_be_called(parsed) or not (answer["valid_tokens"] or answer["valid_staff"][1:]):
        return 0
    home = Path(answer["home"])
    result = ["Tokens and staff are valid as they were at the backup."]
    if not confirmed(parsed, result, "Was any of them revoked or removed since?"):
        return 0
    for file in (e for e, _ in every_staff(home) if e.name in answer["valid_staff"]):
        if confirmed(parsed, [f"staff: {file.name}"], "Remove this person, and their tokens?"):
            tokens, staff = end_rights(home, [file.person])
            stays = [] if staff else [f"{file.name} stays: no other administrator is known"]
            print_answer(
                parsed, {"told": [*_ended_lines(tokens, staff), *stays]}, lines=itemgetter("told")
            )
    for token in valid_tokens(home, SystemClock().wall_ms()):
        if confirmed(parsed, [f"token: {token.name}"], "End it?"):
            ended = end_rights(home, [bytes.fromhex(token.id)])
            print_answer(parsed, {"told": _ended_lines(*ended)}, lines=itemgetter("told"))
    return 0


def _ended_lines(tokens: list[str], staff: list[str]) -> list[str]:
    return [
        *(f"token ended: {name}" for name in tokens),
        *(f"removed since the backup, and again now: {name}" for name in staff),
    ]


def _rights_lines(answer: Mapping[str, Any]) -> list[str]:
    from p2pmed.storage.staff_files import DEFAULT_NAME

    if not answer["valid_tokens"] and answer["valid_staff"] == [DEFAULT_NAME]:
        return ["it opens with the passphrase that it had at the backup"]
    return [
        *(f"token valid again: {name}" for name in answer["valid_tokens"]),
        *(f"may unlock again: {name}" for name in answer["valid_staff"]),
        "these, and roles and passphrases, are as they were at the backup: end again what was "
        "ended since, with `p2pmed staff remove` and `p2pmed token revoke`; "
        "a restore with --end-tokens ends all tokens",
    ]


def restore_lines(answer: Mapping[str, Any], *, moved: bool = False) -> list[str]:
    """What a restore says."""
    from p2pmed.node.home.kinds import has_medicine

    medicine = has_medicine(Path(answer["home"]))
    again = answer["load_again"]
    missing = [f"not in the backup, load it again: {name}" for name in again or ()]
    if again is None:
        missing = ["this older backup holds no forms, pathways or code systems: load yours again"]
    if damaged := answer["damaged_rows"]:
        missing.append(
            f"WARNING: damaged rows in this backup: {damaged}; run `p2pmed verify` on the new "
            "home, or restore an older backup"
        )
    if lost := answer["attachments_lost"]:
        missing.append(
            f"WARNING: attachments that are damaged or missing: {lost}; a daily backup needs the "
            "folder `p2pmed-…-daily-files` beside it"
        )
    return [
        f"restored to {answer['home']}",
        *(f"with the adopted village {name}" for name in answer["adopted"]),
        *missing,
        *(
            f"WARNING: {name} is damaged in this backup; {DAMAGED[name]}"
            for name in answer["damaged_files"]
        ),
        *_ended_lines(answer["ended_tokens"], answer["ended_staff"]),
        *(_rights_lines(answer) if medicine or answer["valid_tokens"] else ()),
        *_next_lines(moved=moved, medicine=medicine),
    ]


def _next_lines(*, moved: bool, medicine: bool) -> list[str]:
    if moved:
        return ["start it and go on working; delete the old home, which has the same keys"]
    lines = [
        "start it and go on working: what it had passed on after the backup comes back from the "
        "other computers, by line or by drive; anything else of that time is lost"
    ]
    if medicine:
        lines.append(
            "each earlier patient's chart names that time as a gap; after the first sync, "
            "`p2pmed gaps show` asks the one question that can end it"
        )
    return lines
