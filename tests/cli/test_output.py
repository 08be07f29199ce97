"""What is typed and printed: no value is dropped, and no terminal's alphabet ends a command."""

from __future__ import annotations

import io
import json
import sys
from argparse import Namespace
from collections.abc import Mapping
from typing import Any

import pytest

from p2pmed.cli import build_parser
from p2pmed.cli.output import take_every_character
from p2pmed.cli.session import print_answer
from p2pmed.functions.columns import column_lines

NAME = "Étienne 王小明 🩷"


@pytest.mark.parametrize("encoding", ["ascii", "latin-1", "utf-8", "cp1252"])
def test_every_terminal_shows_every_name(encoding: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """What it cannot show is escaped as JSON has it, so that ``--json`` stays JSON."""
    raw = io.BytesIO()
    monkeypatch.setattr(sys, "stdout", io.TextIOWrapper(raw, encoding=encoding))
    take_every_character()
    print(json.dumps({"name": NAME}, ensure_ascii=False), flush=True)
    assert json.loads(raw.getvalue().decode(encoding)) == {"name": NAME}


def test_an_option_that_takes_one_value_keeps_none_of_two(
    capsys: pytest.CaptureFixture[str],
) -> None:
    """Of two birth dates none is dropped in silence; a telephone can be given again."""
    register = ["patient", "register", "--family", "Wang"]
    parser = build_parser("patient")
    with pytest.raises(SystemExit):
        parser.parse_args([*register, "--birth-date", "1985", "--birth-date", "1986"])
    assert "--birth-date was given twice" in capsys.readouterr().err
    parsed = parser.parse_args([*register, "--phone", "1", "--phone", "2", "--birth-date=1985"])
    assert (parsed.phones, parsed.birth_date) == (["1", "2"], "1985")


def test_people_s_text_stays_text(capsys: pytest.CaptureFixture[str]) -> None:
    """In a sentence, a table and JSON it moves no cursor, turns nothing and adds no line."""
    answer = {"sign": "Fits\x1b[2J\x9b\u202e\r\nNobody waits", "name": "ဒေါ်\u200bမြ"}

    def lines(told: Mapping[str, Any]) -> list[str]:
        rows = [(told["sign"], told["name"]), (told["name"], told["sign"])]
        return [f"sign: {told['sign']}", *column_lines(rows, empty="")]

    for as_json in (False, True):
        print_answer(Namespace(json=as_json), answer, lines=lines)
        out = capsys.readouterr().out
        assert not any(each in out for each in ("\x1b", "\x9b", "\u202e", "\r", "\nNobody"))
        assert answer["name"] in out
    assert json.loads(out) == answer
