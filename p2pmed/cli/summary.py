"""``p2pmed patient summary``: shown, and written as FHIR, on paper and as a code."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from p2pmed.cli.codes import check_label, check_output, write_code
from p2pmed.cli.derived import ask_act, show_act
from p2pmed.cli.parsing import machine_words
from p2pmed.cli.session import add_file, add_flag
from p2pmed.errors import ConfigError
from p2pmed.functions.columns import lines_in
from p2pmed.sentences import say


def add_files(parser: argparse.ArgumentParser) -> None:
    """Declare what is written of a summary."""
    add_file(parser, "--ips", "the International Patient Summary (FHIR JSON)")
    parser.add_argument("--pdf", type=Path, metavar="FILE", help="a sheet with the signed code")
    parser.add_argument("--qr", type=Path, metavar="FILE", help="the code: .svg, .png, .txt, or -")
    add_file(parser, "--font", "a TrueType font to embed, for --pdf")
    add_flag(parser, "--label", "for --qr: a picture with name and birth date beneath")
    parser.add_argument(
        "--paper",
        choices=("a4", "a5", "letter", "80mm", "58mm"),
        default="a4",
        help="for --pdf: a sheet, or a roll of a receipt printer (default a4)",
    )
    parser.set_defaults(run=_make)


def _make(parsed: argparse.Namespace) -> int:
    for path in (parsed.ips, parsed.pdf):
        if path is not None and path.exists():
            raise ConfigError(f"{path} exists already", hint="name a new file")
    if parsed.qr is not None:
        check_output(parsed.qr)
    answer = ask_act(parsed)
    person = answer["person"]
    label = [person["name"], f"born {person['birth_date'] or 'unknown'}"] if parsed.label else ()
    check_label(parsed.qr, label)
    sheet = (
        _sheet(answer, parsed.font, parsed.paper) if parsed.pdf is not None else b""
    )  # or nothing is written
    from p2pmed.storage.new_file import write_new

    if parsed.ips is not None:
        write_new(parsed.ips, str(answer["document"]).encode())
    if parsed.pdf is not None:
        write_new(parsed.pdf, sheet)
    if parsed.qr is not None:
        write_code(parsed.qr, str(answer["code"]), label)
    if parsed.ips or parsed.pdf or parsed.qr:
        answer = {name: value for name, value in answer.items() if name != "document"}
    return show_act(parsed, answer)


def _sheet(answer: Mapping[str, Any], font: Path | None, paper: str) -> bytes:
    from p2pmed.medical.patient.summaries.words import notes, shown
    from p2pmed.node.printing.sheets import Sheet, marked_lines, print_sheet

    sheet = Sheet(
        person=answer["person"],
        made_ms=answer["made_ms"],
        maker=answer["maker"],
        headings=[(each["title"], shown(each)) for each in answer["headings"]],
        notes=notes(answer),
        code=answer["code"],
    )
    printed = print_sheet(sheet, font=font, paper=paper)
    if marked_lines(sheet, font=font):
        warning = say("lines marked [!] have no reliable font here: print from the clinic's pages")
        words = machine_words()
        print(*(lines_in([warning], words) if words else [warning]), file=sys.stderr)
    return printed
