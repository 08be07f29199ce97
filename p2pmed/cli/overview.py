"""What ``p2pmed --help`` and ``p2pmed help GROUP`` print: the commands, by who uses them.

No command's module is loaded: the descriptions come from ``names.json`` (see ``table.py``).
"""

from __future__ import annotations

import os
import shutil
import textwrap
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from p2pmed.cli.parser import sentence_translator
from p2pmed.cli.table import read_names
from p2pmed.errors import P2pmedError
from p2pmed.sentences import say


class Group(NamedTuple):
    """Commands that one kind of work needs."""

    about: str
    commands: str
    """Separated by spaces, the most used first."""


FIRST: Final = "start demo practice status doctor backup restore bundle invite run"
GROUPS: Final = {
    "clinic": Group(
        "visits, vaccines, referrals, appointments, operations",
        "visits chart episodes vaccines refer appointment consult certificate forms pathways "
        "monitoring messages phone surgery traditional teaching",
    ),
    "records": Group(
        "patients, their cards, consent, audit and erasure",
        "patient find card roster link attach takehome emergency audit erase recovery gaps case",
    ),
    "pharmacy": Group(
        "medicines, stock, packs, cold chain, donations, equipment",
        "medicines prescription stock drugs trace product price cold supplies equipment waste",
    ),
    "insurance": Group(
        "products, families, claims, payments, disputes",
        "scheme cashier payments rebates arbitration fraud claim",
    ),
    "public-health": Group(
        "reports, outbreaks, quality, supervision, trials",
        "reports outbreaks quality reactions outcomes feedback reserves sums supervision trials "
        "qual discrepancies resolve decisions closure",
    ),
    "exchange": Group(
        "files, USB drives and other programs",
        "import tables export bundle courier codes epcis token",
    ),
    "setup": Group(
        "networks, laptops, staff, the county and the province",
        "start practice invite network init enrol kits laptops pair staff security pages service "
        "facility mesh county store province",
    ),
    "operate": Group(
        "run, check, back up and update a node",
        "run status doctor unlock lock backup drives restore update peers dial online holds revoke "
        "replace late accept clock prune metrics",
    ),
    "develop": Group(
        "transactions, proofs, simulation and benchmarks",
        "demo submit show proof verify evidence sim bench",
    ),
}
"""Each command stands in one group. No group has the name of a command: ``help`` takes both."""
ALL: Final = "all"

DESCRIPTION: Final = "Village clinics form mesh ledgers on a LAN without internet."
FIRST_TITLE: Final = "First commands:"
GROUPS_TITLE: Final = "More commands, by `p2pmed help GROUP`:"
ALL_ABOUT: Final = "every command"
INSTALLED: Final = "Of installed applications: {0}"
OTHERS: Final = "Mostly for other places: {0}"
NOT_HERE: Final = "Not offered at this place: {0}"
FOOT: Final = "`p2pmed COMMAND --help` explains a command, with an example."
SENTENCES: Final = (
    *(DESCRIPTION, FIRST_TITLE, GROUPS_TITLE, ALL_ABOUT, INSTALLED, OTHERS, NOT_HERE, FOOT),
    *(group.about for group in GROUPS.values()),
)
"""For the catalogues of translations."""

NAME_WIDTH: Final = 17


def first_page(installed: Iterable[str]) -> str:
    """The first commands and the groups; ``installed`` are the commands of other packages."""
    result, names = sentence_translator() or str, read_names()
    groups = {name: group.about for name, group in GROUPS.items()} | {ALL: ALL_ABOUT}
    others = ", ".join(installed)
    return _page(
        ["usage: p2pmed [-h] [--version] COMMAND ..."],
        [result(DESCRIPTION)],
        [
            result(FIRST_TITLE),
            *_rows({name: names[name]["help"] for name in FIRST.split()}, result),
        ],
        [result(GROUPS_TITLE), *_rows(groups, result)],
        _wrapped(result(say(INSTALLED, others))) if others else [],
        [result(FOOT)],
    )


def group_page(requested: str) -> str:
    """The commands of one group, or of all; those that this home's place does not need, by name."""
    result = sentence_translator() or str
    is_needed, all_offered = _needs_of(os.environ.get("P2PMED_HOME"))
    parts: list[list[str]] = []
    others: list[str] = []
    for title, group in GROUPS.items():
        if requested in (title, ALL):
            commands = group.commands.split()
            shown = {name: _described(name, result) for name in commands if is_needed(name)}
            others += [name for name in commands if name not in shown]
            parts.append([f"{title}: {result(group.about)}", *_rows(shown, str)])
    if others:
        parts.append(_wrapped(result(say(OTHERS if all_offered else NOT_HERE, ", ".join(others)))))
    return _page(*parts, [result(FOOT)])


def _described(name: str, result: Callable[[str], str]) -> str:
    """What a command does, and its other names. Plurals work too, and need no mention."""
    row = read_names()[name]
    also = [each for each in row.get("also", ()) if each not in (f"{name}s", f"{name[:-1]}ies")]
    return result(row["help"]) + (f" (= {', '.join(also)})" if also else "")


def _needs_of(home: str | None) -> tuple[Callable[[str], bool], bool]:
    """Whether a home's place needs a command, and whether the home offers the others too."""
    import tomllib

    from p2pmed.storage.files import read_file

    roles: frozenset[str] = frozenset()
    chosen = frozenset([ALL])
    if home:
        from p2pmed.identity.credentials import roles_of

        with suppress(P2pmedError, OSError, ValueError, TypeError):
            roles = roles_of(read_file(Path(home) / "chain") or b"")
            settings = tomllib.loads((Path(home) / "p2pmed.toml").read_text(encoding="utf-8"))
            chosen = frozenset(settings.get("functions", [ALL]))
    names = read_names()

    def is_needed(name: str) -> bool:
        places = names[name]["places"]
        return not roles or not places or not roles.isdisjoint(places) or name in chosen

    return is_needed, ALL in chosen


def _rows(rows: Mapping[str, str], result: Callable[[str], str]) -> list[str]:
    return [
        line
        for name, about in rows.items()
        for line in _wrapped(result(about), f"  {name} ".ljust(NAME_WIDTH), " " * NAME_WIDTH)
    ]


def _wrapped(text: str, first: str = "", later: str = "  ") -> list[str]:
    width = max(60, min(shutil.get_terminal_size().columns, 100))
    return textwrap.wrap(text, width, initial_indent=first, subsequent_indent=later)


def _page(*parts: list[str]) -> str:
    return "\n\n".join("\n".join(lines) for lines in parts if lines) + "\n"
