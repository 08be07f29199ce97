"""Sentences with values: English for whoever prints them, and other words with the same values."""

from __future__ import annotations

import argparse
import json
from typing import Any

import pytest

from p2pmed.cli.session import print_answer
from p2pmed.functions.columns import column_lines, lines_in
from p2pmed.sentences import in_words, join_sentences, say, say_code, say_count

ANSWER = {"entries": 2, "name": "open {0} & shut", "state": "in_transit"}


class Shouted:
    """A language in which everything of ours is in capitals."""

    def sentence(self, english: str) -> str:
        return english.upper()

    def sentences(self, one: str, several: str, count: int) -> str:
        return (one if count == 1 else several).upper()

    def kept(self, text: str) -> str:
        return text


def told(answer: dict[str, Any]) -> list[str]:
    """Lines of each kind."""
    rows = [(answer["name"], say_code(answer["state"]), ""), ("b", say("closed"), "c")]
    return [
        say("{0} of {1}", say_count(answer["entries"], "entry", "entries"), answer["name"]),
        say("kept") + say(" by {0}", "ward"),
        join_sentences(" and ", ["a", say("nothing")]),
        *column_lines(rows, empty=say("empty")),
    ]


def test_a_sentence_is_english_to_whoever_prints_it() -> None:
    """With its values as they are, braces too."""
    assert told(ANSWER) == [
        "2 entries of open {0} & shut",
        "kept by ward",
        "a and nothing",
        "open {0} & shut  in_transit  -",
        "b                closed      c",
    ]
    assert column_lines([], empty=say("empty")) == ["empty"]


def test_only_our_words_change_with_the_language() -> None:
    """What somebody typed stays, and columns are as wide as the other words need."""
    words = Shouted()
    assert list(lines_in(told(ANSWER), words)) == [
        "2 ENTRIES OF open {0} & shut",
        "KEPT BY ward",
        "a AND NOTHING",
        "open {0} & shut  IN TRANSIT  -",
        "b                CLOSED      c",
    ]
    assert in_words(told(ANSWER)[3], words) == "open {0} & shut · IN TRANSIT"
    assert in_words("open", words) == "open"


@pytest.mark.parametrize(
    ("settings", "said"), [("zh_CN.UTF-8", "已结束"), ("ar", "مغلق"), ("C", "closed")]
)
def test_a_terminal_answers_in_the_language_of_the_machine(
    monkeypatch: Any, capsys: Any, settings: str, said: str
) -> None:
    """JSON is for programs, and stays."""
    monkeypatch.setenv("LC_ALL", settings)
    print_answer(argparse.Namespace(json=False), ANSWER, lines=told)
    assert said in capsys.readouterr().out
    print_answer(argparse.Namespace(json=True), ANSWER, lines=told)
    assert json.loads(capsys.readouterr().out) == ANSWER
