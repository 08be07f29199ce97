"""``p2pmed store``: an S3-compatible store for a seat's attachments, backups and old months."""

from __future__ import annotations

import argparse
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from p2pmed.cli.backup import add_end_tokens, ask_what_ended, restore_lines
from p2pmed.cli.session import (
    add_flag,
    add_home_option,
    add_json_option,
    command,
    confirmed,
    group,
    home_of,
    print_answer,
)
from p2pmed.errors import ConfigError
from p2pmed.extras import OptionalExtra
from p2pmed.functions.columns import column_lines
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.county.store import Store


def add(commands: Any) -> None:
    """Declare the commands."""
    verbs = group(commands, "store", "keep a seat's attachments and backups in an S3 store")
    file = "/media/stick/shan.toml"
    connect = command(verbs, "connect", _connect, f"--home seat-1 {file}", add_home_option)
    command(verbs, "disconnect", _disconnect, "--home seat-1", add_home_option)
    listing = command(verbs, "list", _list, file, add_json_option)
    restore = command(verbs, "restore", _restore, f"{file} seat-1 /srv/seat-1", add_json_option)
    forget = command(verbs, "forget", _forget, f"{file} seat-1", add_json_option)
    for each in (connect, listing, restore, forget):
        each.add_argument("file", type=Path, help="TOML with url, access_key and secret_key")
    for each in (restore, forget):
        each.add_argument("seat", help="its home's name or its device, as `store list` shows")
    restore.add_argument("folder", type=Path, help="the new home")
    add_end_tokens(restore)
    restore.add_argument(
        "--older", type=int, choices=(1, 2, 3), default=0, help="go back by so many backups"
    )
    add_flag(connect, "--same-disk", "the file is on the home's disk; you copy it elsewhere")
    add_flag(forget, "--yes", "do not ask")
    add_flag(forget, "--force", "though it has backed up within the last two days")


def need_store() -> None:
    """Raises ``ConfigError`` without the extra."""
    if not OptionalExtra.S3.is_installed:
        raise OptionalExtra.S3.missing()


def _store(parsed: argparse.Namespace) -> Store:
    need_store()
    from p2pmed.county.store import Store, read_access

    return Store(read_access(parsed.file))


def _connect(parsed: argparse.Namespace) -> int:
    """Give a stopped seat a store; a file without a key gets one."""
    need_store()
    from p2pmed.app.backup.backup_file import is_running
    from p2pmed.county.store import read_access
    from p2pmed.county.store_backups import connect
    from p2pmed.system.drives import share_a_disk

    home = home_of(parsed)
    if is_running(home):
        raise ConfigError("its node is running", hint="stop it for the move; the other seats go on")
    is_new = not read_access(parsed.file).key
    if is_new and not parsed.same_disk and share_a_disk(parsed.file.absolute().parent, home):
        raise ConfigError(
            say("{0} is on the same disk as this computer's records", parsed.file),
            hint="it gets the key to all backups: put it on a stick, or add --same-disk",
        )
    then = "lock the file away, since no backup opens without it; then: p2pmed run"
    return print_answer(parsed, connect(home, parsed.file), then=then)


def _disconnect(parsed: argparse.Namespace) -> int:
    """Bring a stopped seat's attachments and old records back to its disk, and leave the store."""
    need_store()
    from p2pmed.app.backup.backup_file import is_running
    from p2pmed.county.store_backups import disconnect

    home = home_of(parsed)
    if is_running(home):
        raise ConfigError("its node is running", hint="stop it for the move; the other seats go on")
    then = "back it up, then run `p2pmed store forget`: erasures no longer reach the store"
    return print_answer(parsed, disconnect(home), then=then)


def _list(parsed: argparse.Namespace) -> int:
    """Show the seats in a store with their backups, and its months."""
    store = _store(parsed)
    from p2pmed.county.store_backups import months_in, servers_in

    def lines(answer: Mapping[str, Any]) -> list[str]:
        rows = [(e["home"], e["device"], " ".join(e["backups"])) for e in answer["seats"]]
        months = [f"months: {' '.join(answer['months'])}"] if answer["months"] else []
        return [*column_lines([("home", "device", "backups"), *rows], empty=""), *months]

    return print_answer(
        parsed, {"seats": servers_in(store), "months": [*months_in(store)]}, lines=lines
    )


def _restore(parsed: argparse.Namespace) -> int:
    """Make a seat's home from its newest backup in a store; its attachments stay there."""
    store = _store(parsed)
    from p2pmed.county.store_backups import find_server, restore

    validator = find_server(store, parsed.seat)
    answer = restore(
        store, validator, parsed.folder, older=parsed.older, end_tokens=parsed.end_tokens
    )
    print_answer(parsed, answer, lines=lambda it: [f"backup of {it['made']}", *restore_lines(it)])
    return ask_what_ended(parsed, answer)


def _forget(parsed: argparse.Namespace) -> int:
    """Delete the backups and attachments of a seat that will never run again."""
    store = _store(parsed)
    from p2pmed.county.store_backups import find_server, forget, refuse_if_alive

    validator = find_server(store, parsed.seat)
    if not parsed.force:
        refuse_if_alive(store, validator)
    result = ["It can never be restored, and attachments that no other node holds are lost."]
    if not confirmed(parsed, result, "Delete it?"):
        return 1
    return print_answer(parsed, {"deleted": forget(store, validator)})
