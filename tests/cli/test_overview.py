"""``p2pmed --help`` and ``p2pmed help GROUP``."""

import pytest

from p2pmed.cli import main
from p2pmed.cli.overview import ALL, GROUPS
from p2pmed.cli.table import read_names


def printed(capsys, *words):
    """What a command prints, with its exit status."""
    try:
        status = main(words)
    except SystemExit as ended:
        status = ended.code
    return status, "".join(capsys.readouterr())


@pytest.mark.parametrize("words", [(), ("--help",), ("-h",), ("help",)])
def test_the_first_page_fits_in_40_lines(capsys, monkeypatch, words):
    """In a terminal of 80 columns; it names every group."""
    monkeypatch.setenv("COLUMNS", "80")
    status, page = printed(capsys, *words)
    assert status == 0
    assert len(page.splitlines()) <= 40
    assert max(map(len, page.splitlines())) <= 80
    assert all(f"\n  {name} " in page for name in (*GROUPS, ALL, "start"))


def test_every_command_stands_in_one_group():
    """And no group hides a command of its name."""
    grouped = [name for group in GROUPS.values() for name in group.commands.split()]
    assert sorted(grouped) == sorted(read_names())
    also = [each for row in read_names().values() for each in row.get("also", ())]
    assert {*GROUPS, ALL}.isdisjoint([*grouped, *also])


def test_help_opens_a_group_or_a_command(capsys):
    """A group lists its own commands only."""
    status, page = printed(capsys, "help", "pharmacy")
    assert (status, "\n  stock " in page, "\n  visits " in page) == (0, True, False)
    assert printed(capsys, "help", "stock") == printed(capsys, "stock", "--help")


@pytest.mark.parametrize(
    ("words", "meant"),
    [
        (["bakup"], "did you mean backup"),
        (["help", "farmacy"], "did you mean help pharmacy"),
        (["pharmacy"], "did you mean help pharmacy"),
    ],
)
def test_a_misspelt_name_gets_a_suggestion(capsys, words, meant):
    """A group is suggested with the command that opens it."""
    status, told = printed(capsys, *words)
    assert status == 2
    assert meant in told
