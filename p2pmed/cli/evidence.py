"""``p2pmed evidence``: what a file of evidence proves needs no home."""

from __future__ import annotations

import argparse
from pathlib import Path
from typing import Any

from p2pmed.cli.derived_commands import add_function
from p2pmed.cli.session import add_json_option, command, print_answer
from p2pmed.cli.table import read_table


def add(commands: Any) -> None:
    """Declare the commands."""
    check = command(
        add_function(commands, read_table()["evidence"]),
        "verify",
        _verify,
        "fork.evidence",
        add_json_option,
    )
    check.add_argument("file", type=Path)


def _verify(parsed: argparse.Namespace) -> int:
    """What a file of evidence proves; needs no home and no key."""
    from p2pmed.app.admin.formatters import guilt
    from p2pmed.app.verify.proofs.evidence import proof_in
    from p2pmed.functions.answers import plain

    network, proof = proof_in(parsed.file)
    answer = {"file": str(parsed.file), "ok": True, "network": network.hex(), **plain(proof)}
    return print_answer(parsed, answer, lines=guilt)
