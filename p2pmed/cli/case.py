"""``p2pmed case key | open | export | verify``: an operation before an expert."""

from __future__ import annotations

import argparse
from pathlib import Path
from typing import Any

from p2pmed.cli.derived_commands import add_function
from p2pmed.cli.own_keys import make_own_keys
from p2pmed.cli.roots import add_retired, network_id
from p2pmed.cli.session import add_json_option, command, print_answer
from p2pmed.cli.table import read_table


def add(commands: Any) -> None:
    """Declare the commands: what a node does, and what reviewers do, who have none."""
    verbs = add_function(commands, read_table()["case"])
    key = command(verbs, "key", _key, "expert.keys", add_json_option)
    key.add_argument("file", type=Path)
    verify = command(verbs, "verify", _verify, "surgery.case --key expert.keys", add_json_option)
    verify.add_argument("file", type=Path)
    verify.add_argument("--key", type=Path, help="the reviewer's keys; without, an opened file")
    verify.add_argument("--network", help="the network's id, known from elsewhere, in hex")
    verify.add_argument("--save", type=Path, metavar="FILE", help="keep it opened; .html: a page")
    add_retired(verify)


def _key(parsed: argparse.Namespace) -> int:
    """Make a reviewer's keys; needs no home."""
    keys = make_own_keys(parsed.file)
    return print_answer(parsed, {"file": str(parsed.file), "reviewer": keys.box_public.hex()})


def _verify(parsed: argparse.Namespace) -> int:
    """What a case file proves; needs no home."""
    from p2pmed.cli.codes import ask_pin
    from p2pmed.medical.runtime.case_file import check_file
    from p2pmed.medical.runtime.proofs.formatters import case
    from p2pmed.node.admin.lookup import open_person

    reviewer = None
    if parsed.key is not None:
        reviewer = open_person(parsed.key, ask_pin("the passphrase of the keys: "))
    answer = check_file(
        parsed.file,
        reviewer=reviewer,
        network=network_id(parsed.network),
        retired=parsed.retired,
        save=parsed.save,
    )
    return print_answer(parsed, {"file": str(parsed.file), "ok": True, **answer}, lines=case)
