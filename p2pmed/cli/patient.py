"""``p2pmed patient``: what a terminal does beside the acts: it asks, and prints cards."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from p2pmed.cli.codes import ask_pin, check_label, check_output, write_code
from p2pmed.cli.derived_commands import add_function, call_operation, show_operation, values_of
from p2pmed.cli.parser import machine_language
from p2pmed.cli.recovery import NOT_REPORTED
from p2pmed.cli.session import add_file, add_flag, call_node, can_be_called, confirmed, show_written
from p2pmed.cli.table import read_table
from p2pmed.errors import ConfigError
from p2pmed.functions.columns import lines_in
from p2pmed.sentences import say

NOT_COMPARED = ("catchment", "readers", "another_person", "leave_open", "wait_s")
"""What is asked of a registration beside who it is."""


def add(commands: Any) -> None:
    """Declare the commands."""
    verbs = add_function(commands, read_table()["patient"])
    add_files(verbs.choices["summary"])
    closing = verbs.choices["passphrase"]
    closing.add_argument("--remove", action="store_true", help="from now on without")
    closing.set_defaults(run=_passphrase)
    new = verbs.choices["register"]
    add_file(new, "--card", "make a card: FILE.svg, .png, .txt, or -")
    add_file(new, "--family-card", "where the family's card is printed")
    add_flag(new, "--label", "for --card: a picture with name and number beneath")
    new.add_argument("--pin", action="store_true", help="ask for a PIN of the card")
    new.set_defaults(run=_register)


def _register(parsed: argparse.Namespace) -> int:
    values = values_of(parsed)
    _ask_whether_new(parsed, values)
    if parsed.card is not None:
        return _enrol(parsed, values)
    answer = call_node(parsed, parsed.operation, values)
    status = show_operation(parsed, answer)
    if not answer["recoverable"] and not parsed.json:
        print(NOT_REPORTED)
    return status


def _ask_whether_new(parsed: argparse.Namespace, values: dict[str, Any]) -> None:
    """Show who is here already and may be the same person, where somebody sits who can tell.

    Raises ``ConfigError`` if it is one of these.
    """
    parsed.yes = parsed.another_person
    if not can_be_called(parsed):
        return
    from p2pmed.medical.patient.search import alike

    requested = {name: values[name] for name in values if name not in NOT_COMPARED}
    answer = call_node(parsed, "patient.alike", requested)
    if not confirmed(parsed, alike(answer), "is this somebody else, to be registered?"):
        raise ConfigError(
            "nobody was registered",
            hint="use the patient who is here: `p2pmed patient correct` puts details right",
        )
    values["another_person"] = True


def _enrol(parsed: argparse.Namespace, values: dict[str, Any]) -> int:
    """Register with a card, and print it."""
    check_output(parsed.card, parsed.family_card)
    name = [_name(values)] if parsed.label else []
    check_label(parsed.card, name)
    values["pin"] = ask_pin("PIN of the new card: ", new=True, what="PIN") if parsed.pin else ""
    answer = call_node(parsed, "card.enrol", values)
    printed, family = answer.pop("printed"), answer.pop("family")
    answer["number"] = printed["number"]
    label = [*name, str(printed["number"])] if name else ()
    write_code(parsed.card, printed["text"], label)
    if parsed.family_card is not None:
        write_code(parsed.family_card, family["text"])

    def lines(answer: Mapping[str, Any]) -> list[str]:
        from p2pmed.medical.patient.registration.formatters import registered

        head, *rest = registered(answer)
        return [head, f"card number {answer['number']}", *rest]

    return show_written(parsed, answer, lines=lines)


def _name(values: Mapping[str, Any]) -> str:
    """Whose card it is, as it was typed or as the file has it."""
    from p2pmed.medical.fhir.display import person_name
    from p2pmed.medical.fhir.json import parse_json

    if values.get("fhir"):
        return person_name(parse_json(values["fhir"], "Patient").get("name"))
    return person_name({each: values.get(each) for each in ("given", "family")})


def _passphrase(parsed: argparse.Namespace) -> int:
    words = "" if parsed.remove else ask_pin("the patient's passphrase: ", new=not parsed.open)
    status = show_operation(parsed, call_operation(parsed, words=words))
    if parsed.remove and not parsed.json:
        print("what was written under it stays closed: --open, with the old passphrase")
    return status


# ``p2pmed patient summary``: shown, and written as FHIR, on paper and as a code.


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
            raise ConfigError(say("{0} exists already", path), hint="name a new file")
    if parsed.qr is not None:
        check_output(parsed.qr)
    if not any((parsed.ips, parsed.pdf, parsed.qr, parsed.json)):
        parsed.with_closed = True  # only its lines are shown, on the nurse's own screen
    answer = call_operation(parsed)
    person = answer["person"]
    label = [person["name"], f"born {person['birth_date'] or 'unknown'}"] if parsed.label else ()
    check_label(parsed.qr, label)
    sheet = (
        _sheet(answer, parsed.font, parsed.paper) if parsed.pdf is not None else b""
    )  # or nothing is written
    from p2pmed.storage.new_file import write_new_file

    if parsed.ips is not None:
        write_new_file(parsed.ips, str(answer["document"]).encode())
    if parsed.pdf is not None:
        write_new_file(parsed.pdf, sheet)
    if parsed.qr is not None:
        write_code(parsed.qr, str(answer["code"]), label)
    if parsed.ips or parsed.pdf or parsed.qr:
        answer = {name: value for name, value in answer.items() if name != "document"}
    return show_operation(parsed, answer)


def _sheet(answer: Mapping[str, Any], font: Path | None, paper: str) -> bytes:
    from p2pmed.medical.patient.summaries.formatters import notes, shown
    from p2pmed.medical.runtime.printing.sheets import Sheet, marked_lines, print_sheet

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
        words = machine_language()
        print(*(lines_in([warning], words) if words else [warning]), file=sys.stderr)
    return printed
