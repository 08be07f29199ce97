"""Commands of the medical functions, made from what their acts declare (``table.py``)."""

from __future__ import annotations

import argparse
from collections.abc import Callable, Collection, Mapping
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import Any, Final

from p2pmed.cli.codes import add_card, ask_pin, card_values, read_code
from p2pmed.cli.own_keys import add_people, people_values
from p2pmed.cli.parser import OWN_PLACE, Parser
from p2pmed.cli.progress import progress_bar
from p2pmed.cli.session import (
    add_home_option,
    call_node,
    command,
    confirmed,
    group,
    home_of,
    print_answer,
    read_resource,
    read_secret,
    show_written,
)
from p2pmed.errors import INPUT_ERRORS, ConfigError
from p2pmed.sentences import say
from p2pmed.storage.named_files import read_named_file
from p2pmed.wire.saved_text import decode_text_file

FILE_BYTES_MAX: Final = 256 * 1024
_APPEND: Final = {"action": "append"}
_ENCODING: Final = "table_encoding"
_ASKED_APART: Final = ("card", "secret", "people")


def add_function(commands: Any, row: Mapping[str, Any]) -> Any:
    """Declare a function's commands; where more can be declared beside them."""
    verbs: Any = None
    if not all(operation["alone"] for operation in row["acts"]):
        verbs = group(commands, row["name"], row["help"])
    for operation in row["acts"]:
        if operation["alone"]:
            add_operation(commands, operation)
        else:
            add_operation(verbs, operation, f"{row['name']} ")
    return verbs


def add_operation(
    commands: Any, operation: Mapping[str, Any], beneath: str = "", *, is_installed: bool = False
) -> None:
    """Declare one command, ``beneath`` another if it has one.

    An installed application's arguments keep their names. A flag of p2pmed's that has the same
    becomes ``--p2pmed-NAME``.
    """
    example = f"--home clinic-a {operation['example']}"
    parser = command(commands, operation["name"], run_operation, example, help=operation["help"])
    operation = {**operation, "is_installed": is_installed}
    if is_installed and isinstance(parser, Parser):
        parser.yield_flags(flag for row in operation["parameters"] for flag in _flags(row))
    add_home_option(parser)
    for parameter in operation["parameters"]:
        _add(parser, parameter, _place(operation, parameter))
    if any(map(_is_table, operation["parameters"])) and not _has_encoding(operation):
        result = "the table's encoding, such as GBK, if it was misread"
        parser.add_argument("--encoding", dest=_ENCODING, default="", metavar="NAME", help=result)
    if public := ", ".join(operation.get("public", ())):
        parser.add_argument_group(description=say("every member can read: {0}", public))
    if "confirm" in operation:
        parser.add_argument("--yes", action="store_true", help="do not ask at a terminal")
    if operation["writes"]:
        parser.add_argument("--wait", type=int, default=0, metavar="S", help="wait for finality")
    if operation["writes"] or "changes" in operation:
        parser.add_argument("--once", metavar="KEY", help="write nothing if KEY has written before")
    parser.set_defaults(act=operation, operation=operation["operation"])


def _is_table(row: Mapping[str, Any]) -> bool:
    return row.get("form") == "table" or "sheet" in row


def _has_encoding(operation: Mapping[str, Any]) -> bool:
    """Whether the operation itself takes and names its table's encoding."""
    return any(row["name"] == "encoding" for row in operation["parameters"])


def _add(parser: argparse.ArgumentParser, row: Mapping[str, Any], place: str) -> None:
    if row.get("form") == "card":
        add_card(parser, row["name"], needed="needed" in row)
        return
    if row.get("form") == "secret":
        if "file" in row:
            parser.add_argument(f"--{row['file']}", type=Path, help=f"file with {row['help']}")
        elif "needed" not in row:  # else it is asked for anyway
            text = f"ask for {row['help']}"
            parser.add_argument(f"--{row['name']}", action="store_true", help=text)
        return
    if row.get("form") == "people":
        add_people(parser, row.get("help", ""), signing="roles" in row)
        return
    option, needed, many = row.get("option", ""), "needed" in row, "many" in row
    words: dict[str, Any] = {"help": _help(row)}
    if "default" in row:
        words["default"] = row["default"]
    if option and {"flag", "decision"} & row.keys() == {"flag"}:  # a decision takes on or off
        parser.add_argument(f"--{option}", dest=place, action="store_true", **words)
        return
    if "flag" in row:
        words["choices"] = ("on", "off")
    if "choices" in row and "metavar" in row:  # many: the node tells whoever mistypes one
        result = filter(None, [words["help"], f"one of {', '.join(row['choices'])}"])
        words["help"] = "; ".join(result)
    elif "choices" in row:
        words["choices"] = tuple(row["choices"])
    if "number" in row:
        words["type"] = _count
    if "metavar" in row or (option and not {"choices", "flag"} & row.keys()):
        words["metavar"] = row.get("metavar", option.upper())
    if option:
        if many:
            words |= {"action": "extend", "nargs": "*"} if "together" in row else _APPEND
        parser.add_argument(*_flags(row), dest=place, required=needed, **words)
    else:
        nargs = ("+" if needed else "*") if many else (None if needed else "?")
        if place.startswith(OWN_PLACE) and "choices" not in words:
            words.setdefault("metavar", place.removeprefix(OWN_PLACE))
        parser.add_argument(place, nargs=nargs, **words)


def _flags(row: Mapping[str, Any]) -> list[str]:
    options = "" if row.get("form") in _ASKED_APART else row.get("option", "")
    return [f"--{each}" if each[1:] else f"-{each}" for each in options.split()]


def _help(row: Mapping[str, Any]) -> str | None:
    """What an argument is, and how a terminal gives it."""
    result = [row["help"].replace("%", "%%")] if "help" in row else []
    if row.get("form") == "code":
        result.append("- reads standard input")
    if "many" in row and "option" in row and "together" not in row:
        result.append("again for more")
    return "; ".join(result) or None


def _place(operation: Mapping[str, Any], row: Mapping[str, Any]) -> str:
    """Where the parser keeps an argument: ``file`` for an act's only file, else by its name."""
    name: str = row["name"]
    files = [
        each["name"]
        for each in operation["parameters"]
        if "form" in each and "option" not in each and each["form"] not in _ASKED_APART
    ]
    place = "file" if files == [name] else name
    return OWN_PLACE + place if operation.get("is_installed") else place


def run_operation(parsed: argparse.Namespace) -> int:
    """Do what was typed, and show the answer."""
    return show_operation(parsed, call_operation(parsed))


def call_operation(parsed: argparse.Namespace, **known: Any) -> dict[str, Any]:
    """The answer to what was typed; ``known`` are arguments that are brought already."""
    operation = parsed.act
    if "confirm" in operation:  # before a passphrase is typed
        _confirm(parsed, operation["confirm"])
    values = values_of(parsed, **known)
    with progress_bar(quiet=parsed.json or not operation["progress"]) as report:
        call = partial(call_node, parsed, parsed.operation, report=report)
        forms = {
            row["name"]: row["form"]
            for row in operation["parameters"]
            if row.get("form") in ("path", "new") and values.get(row["name"])
        }
        if not forms:
            return call(values)
        from p2pmed.cli.passed_files import call_with_files

        return call_with_files(home_of(parsed), forms, values, call)


def values_of(
    parsed: argparse.Namespace, only: Collection[str] = (), **known: Any
) -> dict[str, Any]:
    """What was typed, as the act's arguments: all, or ``only`` some."""
    operation, values = parsed.act, known
    for row in operation["parameters"]:
        if row["name"] in values or (only and row["name"] not in only):
            continue
        match row.get("form"):
            case "card":
                values |= card_values(parsed, row["name"])
            case "people":
                values |= people_values(parsed)
            case "secret" if "file" in row:
                file = getattr(parsed, row["file"].replace("-", "_"))
                values[row["name"]] = read_secret(file, f"{row['help']}: ")
            case "secret":
                requested = "needed" in row or getattr(parsed, row["name"])
                what = "PIN" if row["name"].endswith("pin") else "passphrase"
                values[row["name"]] = (
                    ask_pin(f"{row['help']}: ", new=True, what=what) if requested else ""
                )
            case _:
                values[row["name"]] = _given(parsed, row)
    values |= _encoding_value(parsed)
    if operation["writes"] and not only:
        values.setdefault("wait_s", parsed.wait)
    if not only and (key := getattr(parsed, "once", None)):
        values.setdefault("once_key", key)
    return values


def _encoding_value(parsed: argparse.Namespace) -> dict[str, str]:
    """Tell an operation that names its table's encoding in which one it was read."""
    files = getattr(parsed, "table_files", ()) if _has_encoding(parsed.act) else ()
    return {"encoding": files[-1].encoding} if files else {}


def show_operation(parsed: argparse.Namespace, answer: Mapping[str, Any]) -> int:
    """Show what an act answered; its exit status."""
    operation = parsed.act
    words, refusal = _lines(operation["words"]), _lines(operation["refusal"])
    if answer and not _has_encoding(operation):
        answer = _with_encoding(parsed, answer)
    if operation["writes"] and "verdict" in answer:
        return show_written(parsed, answer, lines=words, refusal=refusal)
    answer = answer or {}  # an application's operation may return None
    print_answer(parsed, answer, lines=words)
    return 0 if answer.get(operation["good"], True) else 1


def _with_encoding(parsed: argparse.Namespace, answer: Mapping[str, Any]) -> Mapping[str, Any]:
    """No preview has shown how a table was decoded, so the answer says it."""
    for file in getattr(parsed, "table_files", ()):
        from p2pmed.functions.saved_tables import loaded_as

        if said := loaded_as(file, "--encoding"):
            if parsed.json:
                return {**answer, "encoding": file.encoding, "read_as": said}
            print_answer(parsed, {}, lines=lambda _: [said])
    return answer


def _confirm(parsed: argparse.Namespace, first: Mapping[str, Any]) -> None:
    """Tell what the act would do, and ask. Raises ``ConfigError`` if the answer is no."""
    result = call_node(parsed, first["operation"], values_of(parsed, first["asks"]))
    lines = _lines(first["words"])
    if not confirmed(parsed, lines(result) if lines else [], "do it all the same?"):
        raise ConfigError("nothing was written")


def _count(text: str) -> int:
    from p2pmed.functions.typed_numbers import typed_number

    try:
        found = typed_number(text, "number")
    except INPUT_ERRORS as error:
        raise argparse.ArgumentTypeError(str(error)) from None
    if found is None or found.denominator != 1:
        raise argparse.ArgumentTypeError("a whole number is needed")
    return int(found)  # the operation says what is wrong with a negative one


def _given(parsed: argparse.Namespace, row: Mapping[str, Any]) -> Any:
    """What was typed, or what the file says that was named."""
    value = getattr(parsed, _place(parsed.act, row))
    if value is None or ("form" not in row and "flag" not in row):
        return value
    match row.get("form"):
        case None:
            return value in (True, "on")
        case "path" | "new":
            paths = [str(Path(each).absolute()) for each in (value if "many" in row else [value])]
            return paths if "many" in row else paths[0]
        case "code":
            return read_code(Path(value))
        case "bytes":
            return read_named_file(Path(value), FILE_BYTES_MAX, "such file").hex()
        case "json" if "sheet" not in row or value.lstrip().startswith("{"):
            return _json(value)
        case "table" | "json":
            return _table(parsed, row, value)
    return read_resource(Path(value))


def _table(parsed: argparse.Namespace, row: Mapping[str, Any], path: str) -> Any:
    """The table in a file, which is noted in ``parsed`` for the answer."""
    from p2pmed.aio.workbooks import table_file
    from p2pmed.functions.saved_tables import TABLE_BYTES_MAX, json_or_sheet

    named = getattr(parsed, _ENCODING, None) or getattr(parsed, "encoding", None)
    file = table_file(read_named_file(Path(path), TABLE_BYTES_MAX, "such file"), path, named or "")
    parsed.table_files = [*getattr(parsed, "table_files", ()), file]
    return json_or_sheet(file.text, path) if "sheet" in row else file.text


def _json(typed: str) -> Any:
    """A JSON object that was typed, or is in the file that was named."""
    from p2pmed.functions.saved_tables import read_json

    if typed.lstrip().startswith("{"):
        return read_json(typed, "JSON")
    return read_json(
        decode_text_file(read_named_file(Path(typed), FILE_BYTES_MAX, "such file"), typed), typed
    )


def _lines(text: str) -> Callable[[Mapping[str, Any]], list[str]] | None:
    """The function that tells an answer in words, if it has one; loaded when there is an answer."""
    if not text:
        return None

    def lines(answer: Mapping[str, Any]) -> list[str]:
        module, _, name = text.partition(":")
        result: list[str] = getattr(import_module(module), name)(answer)
        return result

    return lines
