"""``p2pmed recovery words | use``: what lets a new device read the records of a lost one."""

from __future__ import annotations

import argparse
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from p2pmed.cli.session import (
    add_home_option,
    command,
    group,
    home_of,
    passphrase_of,
    print_answer,
    read_secret,
)

NOT_REPORTED: Final = (
    "if this device is lost, nobody can read its patients' records again: write down its recovery "
    "words, `p2pmed recovery words`"
)
A_LINE: Final = 7


def add(commands: Any) -> None:
    """Declare the commands."""
    verbs = group(commands, "recovery", "read the records of a device that was lost")
    words = command(verbs, "words", _show_recovery_words, "--home clinic-a", add_home_option)
    use = command(verbs, "use", _use, "--home clinic-b", add_home_option)
    use.add_argument("--words-file", type=Path, help="file with the lost device's recovery words")
    for parser in (words, use):
        parser.add_argument(
            "name", nargs="?", default="", help="whose passphrase it is, if several have one"
        )


def words_lines(text: str) -> list[str]:
    """The words, and what they are for."""
    groups = text.split("-")
    return [
        "recovery words of this device:",
        *(
            "  " + "-".join(groups[at : at + A_LINE]) + "-" * (at + A_LINE < len(groups))
            for at in range(0, len(groups), A_LINE)
        ),
        "Write them on paper, and keep it where the money is kept, away from this device.",
        "If the device is lost, a new one reads its patients' records with them; so can whoever "
        "finds the paper and has a member's disk.",
    ]


def _show_recovery_words(parsed: argparse.Namespace) -> int:
    """What to write down: without it, records are lost with the device that registered."""
    from p2pmed.node.home.recovery_words import show_recovery_words

    words = show_recovery_words(home_of(parsed), passphrase_of(parsed), name=parsed.name)
    return print_answer(parsed, {"words": words}, lines=lambda answer: words_lines(answer["words"]))


def _use(parsed: argparse.Namespace) -> int:
    """Let a new device, stopped, read what a lost one could, by the lost one's words."""
    from p2pmed.node.home.recovery_words import take_over

    words = read_secret(parsed.words_file, "the lost device's recovery words: ", new=False)
    key = take_over(home_of(parsed), words, passphrase_of(parsed), name=parsed.name)
    return print_answer(parsed, {"box_key": key.hex()}, lines=_use_lines)


def _use_lines(answer: Mapping[str, Any]) -> list[str]:
    return [
        "this device now reads what the lost one could, as soon as its peers have brought it",
        "have the lost device's credential revoked: `p2pmed revoke --help`",
        "then have this device named as its successor: `p2pmed replace --help`",
    ]
