"""``p2pmed demo``: the main job, end to end, on real processes, sockets, disks and records."""

from __future__ import annotations

import argparse
import json
import signal
from pathlib import Path
from typing import Any, Final

from p2pmed.cli.session import add_json_option, command, run_async

__all__ = ["DEFAULT_COUNTRY", "add", "add_country"]

DEFAULT_COUNTRY: Final = "general"


def add(commands: Any) -> None:
    """Declare ``demo``."""
    parser = command(commands, "demo", _run, "--records DIR --patients 20", add_json_option)
    parser.add_argument(
        "--records", type=Path, help="folder of FHIR R4 bundles (else a village day is made up)"
    )
    parser.add_argument("--patients", type=int, default=24, help="how many of them (default 24)")
    parser.add_argument(
        "--folder",
        type=Path,
        help="keep the homes here, to look further (default: they are deleted)",
    )
    add_country(parser)


def add_country(parser: argparse.ArgumentParser) -> None:
    """Declare whose starter set the made-up clinic has."""
    parser.add_argument(
        "--country",
        default=DEFAULT_COUNTRY,
        help="whose medicines, forms and names: general, or cn",
    )


def _run(parsed: argparse.Namespace) -> int:
    """Three clinics, a pharmacy, an insurer and a county hospital on this machine."""
    from asyncio import CancelledError

    from p2pmed.cli.demo.script import play

    playing = play(
        records=parsed.records,
        patients=parsed.patients,
        folder=parsed.folder,
        quiet=parsed.json,
        country=parsed.country,
    )
    try:
        report = run_async(playing)
    except CancelledError:
        return 128 + signal.SIGTERM
    if parsed.json:
        print(json.dumps(report, ensure_ascii=False))
    return 0 if report["ok"] else 1
