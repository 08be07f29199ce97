"""The options of a running node: their one declaration, for every command that starts a node."""

import argparse
from pathlib import Path
from typing import Final, NamedTuple, Self

from p2pmed.cli.session import add_flag, home_of

IDLE_S: Final = 300


class RunOptions(NamedTuple):
    """How a node runs. A command names only the options that differ from those of ``run``."""

    home: Path
    passphrase_file: Path | None = None
    wait: bool = False
    locked: bool = False
    unattended: bool = False
    idle_s: int = IDLE_S
    verbose: bool = False
    json: bool = False

    @classmethod
    def from_command_line(cls, parsed: argparse.Namespace) -> Self:
        """Read the options that ``add_home_option`` and ``add_run_options`` declare."""
        return cls(
            home=home_of(parsed),
            passphrase_file=parsed.passphrase_file,
            wait=parsed.wait,
            locked=parsed.locked,
            unattended=parsed.unattended,
            idle_s=parsed.idle,
            verbose=parsed.verbose,
            json=parsed.json,
        )

    def to_command_line(self) -> list[str]:
        """Give the arguments for another ``p2pmed run``, which gets the passphrase separately."""
        flags = {
            "--locked": self.locked,
            "--unattended": self.unattended,
            "--verbose": self.verbose,
            "--json": self.json,
        }
        given = [flag for flag, is_given in flags.items() if is_given]
        return ["--home", str(self.home), "--idle", str(self.idle_s), *given]


def add_run_options(parser: argparse.ArgumentParser) -> None:
    """Declare the options that only ``run`` offers."""
    add_flag(parser, "--wait", "start without the passphrase, and wait for `p2pmed unlock`")
    add_flag(parser, "--locked", "open no records before somebody unlocks")
    add_flag(parser, "--unattended", "keep records open for programs, however long it is unused")
    parser.add_argument(
        "--idle", type=int, default=IDLE_S, metavar="S", help="lock after so long unused; 0: never"
    )
    parser.add_argument("--verbose", action="store_true", help="log links and ledgers")
