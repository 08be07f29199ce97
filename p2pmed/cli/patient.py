"""``p2pmed patient``: what a terminal does beside the acts: it asks, and prints cards."""

from __future__ import annotations

import argparse
from collections.abc import Mapping
from typing import Any

from p2pmed.cli.codes import ask_pin, check_label, check_output, write_code
from p2pmed.cli.derived import add_function, ask_act, show_act, values_of
from p2pmed.cli.recovery import NOT_TOLD
from p2pmed.cli.session import add_file, add_flag, ask_node, can_be_asked, confirmed, show_written
from p2pmed.cli.summary import add_files
from p2pmed.cli.table import read_table
from p2pmed.errors import ConfigError

NOT_COMPARED = ("catchment", "readers", "another_person", "wait_s")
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
    answer = ask_node(parsed, parsed.operation, values)
    status = show_act(parsed, answer)
    if not answer["recoverable"] and not parsed.json:
        print(NOT_TOLD)
    return status


def _ask_whether_new(parsed: argparse.Namespace, values: dict[str, Any]) -> None:
    """Show who is here already and may be the same person, where somebody sits who can tell.

    Raises ``ConfigError`` if it is one of these.
    """
    parsed.yes = parsed.another_person
    if not can_be_asked(parsed):
        return
    from p2pmed.medical.patient.search import alike

    asked = {name: values[name] for name in values if name not in NOT_COMPARED}
    told = alike(ask_node(parsed, "patient.alike", asked))
    if not confirmed(parsed, told, "is this somebody else, to be registered?"):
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
    values["pin"] = ask_pin("PIN of the new card: ", new=True) if parsed.pin else ""
    answer = ask_node(parsed, "card.enrol", values)
    printed, family = answer.pop("printed"), answer.pop("family")
    answer["number"] = printed["number"]
    label = [*name, str(printed["number"])] if name else ()
    write_code(parsed.card, printed["text"], label)
    if parsed.family_card is not None:
        write_code(parsed.family_card, family["text"])

    def lines(answer: Mapping[str, Any]) -> list[str]:
        from p2pmed.medical.patient.registration.words import registered

        head, *rest = registered(answer)
        return [head, f"card number {answer['number']}", *rest]

    return show_written(parsed, answer, lines=lines)


def _name(values: Mapping[str, Any]) -> str:
    """Whose card it is, as it was typed or as the file has it."""
    from p2pmed.medical.fhir.display import person_name
    from p2pmed.medical.fhir.json import parse

    if values.get("fhir"):
        return person_name(parse(values["fhir"], "Patient").get("name"))
    return person_name({each: values.get(each) for each in ("given", "family")})


def _passphrase(parsed: argparse.Namespace) -> int:
    words = "" if parsed.remove else ask_pin("the patient's passphrase: ", new=not parsed.open)
    status = show_act(parsed, ask_act(parsed, words=words))
    if parsed.remove and not parsed.json:
        print("what was written under it stays closed: --open, with the old passphrase")
    return status
