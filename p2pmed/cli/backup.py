"""``p2pmed backup`` and ``p2pmed restore``."""

from __future__ import annotations

import argparse
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from p2pmed.cli.derived import add_function, ask_act, show_act
from p2pmed.cli.destination import add_same_disk, destination
from p2pmed.cli.session import add_flag, add_json, command, home_of, show
from p2pmed.cli.table import read_table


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
        add_json,
    )
    restore.add_argument("file", type=Path, help="the backup")
    restore.add_argument("folder", type=Path, help="the new home")
    add_end_tokens(restore)


def add_end_tokens(restore: argparse.ArgumentParser) -> None:
    """``--end-tokens``."""
    add_flag(restore, "--end-tokens", "end all tokens of the backup: some may have been revoked")


def _backup(parsed: argparse.Namespace) -> int:
    from p2pmed.node.home.backup import SUFFIX, back_up_stopped, is_running
    from p2pmed.storage.files import open_passphrase

    home = home_of(parsed)
    running = is_running(home)
    if parsed.daily:
        from p2pmed.node.home.daily_backup import daily_file, is_looked_for, marked

        path, same_disk = daily_file(home, Path(parsed.file)), False
    else:
        path, same_disk = destination(parsed, SUFFIX)
    if running:
        answer = ask_act(parsed, file=str(path))
    else:
        answer = back_up_stopped(home, path, force=parsed.force)
    answer |= {"same_disk": same_disk, "daily": parsed.daily, "sealed": not open_passphrase(home)}
    if parsed.daily:
        answer["renewed"] = is_looked_for(path)
        answer["file"] = str(marked(path, answer))
    return show_act(parsed, answer)


def _restore(parsed: argparse.Namespace) -> int:
    """Restore a data directory from a backup; it does not vote until `mesh resume`."""
    from p2pmed.node.home.backup import restore_home

    answer = restore_home(parsed.file, parsed.folder, end_tokens=parsed.end_tokens)
    return show(parsed, answer, lines=restore_lines)


def restore_lines(answer: Mapping[str, Any]) -> list[str]:
    """What a restore says."""
    again = answer["load_again"]
    lacking = [f"not in the backup, load it again: {name}" for name in again or ()]
    if again is None:
        lacking = ["this older backup holds no forms, pathways or code systems: load yours again"]
    if damaged := answer["damaged_rows"]:
        lacking.append(
            f"WARNING: damaged rows in this backup: {damaged}; run `p2pmed verify` on the new "
            "home, or restore an older backup"
        )
    return [
        f"restored to {answer['home']}",
        *lacking,
        *(f"token ended: {name}" for name in answer["ended_tokens"]),
        *(f"removed since the backup, and again now: {name}" for name in answer["ended_staff"]),
        "other staff, roles, passphrases and tokens are as they were at the backup: look at "
        "`p2pmed staff list` and `p2pmed token list`, and end again what was ended since; "
        "a restore with --end-tokens ends all tokens",
        "it starts a new author log and does not vote; when you are sure that no other copy of "
        "it runs: p2pmed mesh resume --help",
    ]
