"""An operation's arguments: what a command, Python and HTTP call each, and what they take."""

from __future__ import annotations

import argparse
import re
from collections.abc import Callable, Iterator
from itertools import count
from typing import Any

from docstrings import cell
from result_fields import choice_meanings, schema_text

from p2pmed.cli.derived_commands import _add
from p2pmed.cli.table import _parameter
from p2pmed.functions.function import DeclaredOperation, Function, Parameter, _parameters_of

HEAD = "argument | command line | Python | JSON type | meaning"
EXPLAINED = """
## Arguments

An argument's row gives its name in JSON, its flag or position in the command, its name and type in
Python, and its type in JSON. *n/a* means that it cannot be given that way.
Repeat a flag that is followed by … to give several values.
`--help` also lists the flags that only the command has, such as those for printing a result.

### Ids

A command and HTTP take the first hex digits of an id, such as `3f2a`; for a patient, also a card
number or a name. Where Python declares `bytes`, it takes the whole id, also in hex.

### Dates

Type a day as `2027-03-31`, in the clinic's calendar. A time without a zone is the clinic's.
Where Python declares a day or a time as `int`, the argument's Python name gives the unit:

| Python name | an integer counts | also takes |
|---|---|---|
| `at`, `before`, or ending in `_ms` | milliseconds since 1970, UTC | a `datetime` or `date` |
| any other, such as `day` or `since` | days since 1970 | a `date` |

In place of milliseconds, a `date` means the start of that day for `since_ms`, `before` and any
argument whose flag is `--at`. For the others, such as `until_ms`, it means the end of that day.
The exception is `at` of `appointment.offer`: times of day, as minutes after midnight.

### Files

A *path* names a file or folder on the node's machine; HTTP refuses it.
For *contents*, a command takes a file's name and reads the file. Python and HTTP take its text.

### Cards

A [patient's card](../../clinic/cards.md) unlocks the patient's own keys.
A command takes a file with the card's scanned text, or `-` to scan it now; `--card-pin` asks for
the PIN. HTTP takes the text, and `card_pin`. A guardian's card has `guardian_pin` instead.
Python takes the `UnlockedKeys` that `await node.cards.open(text, pin=pin)` returns.

### Key files

A key file holds the keys of one member of [staff](../../operate/staff.md), under a passphrase.
`p2pmed card person nurse.keys` makes one.
A command takes its path, and asks for the passphrase. HTTP refuses it.
Python takes the keys that `await node.desk.person(path, passphrase)` returns.
"""
_CONTENTS = "A command takes a file; Python and HTTP take its [contents](index.md#files)"
FORMS = {
    "bytes": f"{_CONTENTS}, HTTP in hex",
    "card": "A command takes a file with the [card's](index.md#cards) scanned text, "
    "HTTP that text, and Python the opened card",
    "code": f"{_CONTENTS}: the scanned text",
    "json": "A command takes JSON or a file with it; Python and HTTP take the value",
    "new": "The [path](index.md#files) to write to",
    "path": "A [path](index.md#files) on the node's machine",
    "people": "A command takes each person's [key file](index.md#key-files), "
    "and Python the opened keys",
    "table": "A command takes a CSV file or a workbook; Python and HTTP take CSV text",
    "text": _CONTENTS,
}
"""How each ``Says.form`` is given."""
SPELLED_OUT = {
    "a few plain words, a to z; names no patient": "A code that names no patient, such as "
    "`typing-error`. A command and HTTP also take its words with spaces",
    "first digits, card number or name": "The patient's [id](index.md#ids), card number or name",
    "first digits of the record": "The [id](index.md#ids) of its entry in the patient's record",
    "who agrees, if it is grave": "A second person, who approves overriding a serious warning",
    "why it is right, whatever speaks against it": "The reason for overriding safety warnings",
}
"""Frequent help texts that are too terse without their command."""
_FIRST_WORD = re.compile(r"^[a-z][a-z']* (?!or )")


def rows(function: Function, act: DeclaredOperation, link: Callable[[type], str]) -> Iterator[str]:
    """A row for each argument, those of Python alone last. ``link`` finds a class's fields."""
    own = _parameters_of(getattr(function.load(), act.method), 1)
    positions = count(1)
    for each in (*act.parameters, *(each for each in own if each.says.hidden)):
        typed = _typed(each, positions) if act.typed and not each.says.hidden else "n/a"
        python = f"`{each.argument}: {_python_type(each)}`"
        said = " ".join(_sentence(text) for text in _about(each, act, link) if text)
        cells = (f"`{each.name}`", typed, python, _json_type(each), said)
        yield f"| {' | '.join(map(cell, cells))} |"


def _typed(parameter: Parameter, positions: Iterator[int]) -> str:
    """The argument's flag or position, as the command's own parser takes it."""
    parser = argparse.ArgumentParser(add_help=False)
    _add(parser, row := _parameter(parameter), parameter.name)
    if not parser._actions:
        return "a prompt"
    action = parser._actions[0]
    if not action.option_strings:
        return f"position {next(positions)}{' onwards' if parameter.many else ''}"
    flag = action.option_strings[0]
    if parameter.says.form == "secret":
        return f"`{flag}` prompts" if action.nargs == 0 else f"`{flag} FILE`, or a prompt"
    value = "" if action.metavar in (None, row.get("option", "").upper()) else f" {action.metavar}"
    return f"`{flag}{value}`{' …' if isinstance(action, argparse._AppendAction) else ''}"


def _python_type(parameter: Parameter) -> str:
    kind = parameter.type
    if kind is ...:  # ``Parameter`` takes ``Callable[..., None]`` for a list
        return "Callable"
    if kind is Any and parameter.says.form == "card":
        return "UnlockedKeys"
    text = kind.__name__ if isinstance(kind, type) else re.sub(r"\w+\.", "", str(kind))
    return f"Sequence[{text}]" if parameter.many else text


def _json_type(parameter: Parameter) -> str:
    if parameter.says.hidden or parameter.is_local:
        return "n/a"
    whole = parameter.schema()
    one = {"enum": parameter.choices} if parameter.choices else whole.get("items", whole)
    text = schema_text(one)
    if "items" not in whole:
        return text
    return f"list of ({text})" if "enum" in one else f"list of {text}"


def _about(
    parameter: Parameter, act: DeclaredOperation, link: Callable[[type], str]
) -> Iterator[str]:
    says = parameter.says
    yield SPELLED_OUT.get(says.help, says.help)
    if parameter.argument == act.progress:
        yield "Called with the amount done and the total, while it works"
    if says.hidden:
        yield "Python only" + ("; see above" if f"``{parameter.name}``" in act.text else "")
    if says.metavar == "DATE" and parameter.type is int and not re.search(r"\d{4}", says.help):
        yield "A [date](index.md#dates), such as `2027-03-31`"
    if says.metavar == "DEGREES":
        yield "In °C; Python takes a `Quantity`"
    if says.form == "path" and parameter.type in (bytes, Any):
        yield "A command takes a [path](index.md#files)"
    else:
        yield FORMS.get(says.form, "")
    if fields := link(parameter.type):
        yield f"Fields: {fields}"
    if says.sheet:
        yield "See [spreadsheet formats](../tables.md)"
    if parameter.choices:
        yield choice_meanings(
            says.choices or dict(zip(parameter.choices, parameter.type, strict=True))
        )
    yield "Required" if parameter.needed else _default(parameter)


def _default(parameter: Parameter) -> str:
    default = parameter.default
    for typed, value in (parameter.says.choices or {}).items():
        if value == default:
            return f"Default: `{typed}`"
    if isinstance(default, bool):
        return f"Default: {str(default).lower()}"
    if parameter.usual or (default and isinstance(default, str)):
        return f"Default: `{parameter.usual or default}`"
    if default and isinstance(default, int | float | tuple):
        return f"Default, as Python takes it: `{default!r}`"
    return "Default: `0`" if default == 0 and not parameter.says.find else "Optional"


def _sentence(text: str) -> str:
    """With a full stop. Capitalised, unless it begins with a list of values to type."""
    text = _FIRST_WORD.sub(lambda found: found[0].capitalize(), text)
    return text if text.endswith((".", "?")) else f"{text}."
