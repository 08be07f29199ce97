"""``p2pmed run`` while the program is updated: the other version runs the node, or this one again.

``node/home/updates/trial.py`` says how a version is tried.
"""

from __future__ import annotations

import argparse
import logging
import os
import sys

from p2pmed.cli.session import home_of, passphrase_of
from p2pmed.errors import ConfigError


async def start_passphrase(parsed: argparse.Namespace) -> str:
    """What opens the home: typed, from a file, or waited for."""
    known: str = getattr(parsed, "known", "")
    if known or not parsed.wait:
        return known or passphrase_of(parsed)
    from p2pmed.aio.supervisor import tell_supervisor
    from p2pmed.web.waiting import wait_for_passphrase

    tell_supervisor("READY=1", "STATUS=waits for its passphrase: p2pmed unlock")
    return await wait_for_passphrase(home_of(parsed))


def run_other_program(parsed: argparse.Namespace) -> int | None:
    """Run the node by the version that its home is to be tried with; the exit status.

    ``None`` if there is none, or the node did not start with it: this program runs it then.
    """
    home = home_of(parsed)
    if not (home / "update").exists():  # nothing need be loaded to know that
        return None
    import asyncio

    import p2pmed
    from p2pmed.node.home.updates.installing import installation
    from p2pmed.node.home.updates.trial import Standing, end_trial, read_trial, run_trial

    trial = read_trial(home)
    if trial is None or trial.standing is Standing.FAILED:
        return None
    try:
        place = installation()
    except ConfigError:
        return None
    if trial.version == p2pmed.__version__:
        if trial.standing is Standing.RUNS and place.starts(trial.version):
            end_trial(home)  # else it would speak against a version that is installed by hand
        return None
    if not place.has(trial.version):
        return None
    program = place.program(trial.version)
    if trial.standing is Standing.RUNS:
        os.execv(program, [str(program), *sys.argv[1:]])  # noqa: S606 (no shell is wanted)
    parsed.known = asyncio.run(start_passphrase(parsed))
    status = run_trial(home, program, _words(parsed), parsed.known)
    if status is None:
        log = logging.getLogger("p2pmed.update")
        log.error("%s did not start: %s runs again", trial.version, p2pmed.__version__)
    return status


def start_again(parsed: argparse.Namespace, passphrase: str) -> None:
    """Become a new process of the program that is installed; it does not return."""
    from p2pmed.node.home.updates.installing import installation
    from p2pmed.node.home.updates.trial import handed_over

    program = str(installation().launcher)
    secret = ["--passphrase-file", f"/dev/fd/{handed_over(passphrase)}"]
    os.execv(program, [program, "run", *_words(parsed), *secret])  # noqa: S606 (no shell is wanted)


def _words(parsed: argparse.Namespace) -> list[str]:
    """The options of ``run``, but for what opens the home."""
    flags = [f"--{name}" for name in ("locked", "verbose", "json") if getattr(parsed, name)]
    return ["--home", str(home_of(parsed)), "--idle", str(parsed.idle), *flags]
