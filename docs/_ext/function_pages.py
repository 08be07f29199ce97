"""A page for each function: its operations with arguments, roles and results, and its rules."""

from __future__ import annotations

import inspect
import re
import tomllib
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache, partial
from pathlib import Path
from typing import Any

import argument_rows
from docstrings import cell, description
from result_fields import (
    Field,
    choice_meanings,
    choices_in,
    classes_in,
    fields_of,
    schema_text,
    summary,
    type_text,
)

from p2pmed.functions.answers import Written, schema
from p2pmed.functions.function import DeclaredOperation, Function
from p2pmed.functions.roles import ALL_STAFF
from p2pmed.kinds.reasons import Rejection
from p2pmed.node.functions import all_functions
from p2pmed.node.node import ATTRIBUTES

INDEX = """\
# Functions

Each operation is a method of a service of the node.
Unless its section says otherwise, it is also a command and a route of [HTTP](../http.md).
The roles are those of [staff](../../operate/staff.md).
[Arguments](#arguments) and [results](#results) explain the tables of each page;
[calls from Python](../../library/calls.md) has what differs there.

| function | |
|---|---|
"""
RESULTS = """
## Results

The pages give each result as the JSON of `--json` and HTTP.
In Python its fields are typed: `hex` is `bytes`, a list is a tuple, and null is `None`.
*List (integer, string)* has exactly those items, in that order; *object of integer* maps names to
integers.
Money in *minor units* is counted in the currency's smallest unit, such as fen.

## Receipt

An operation that writes a transaction answers with these fields too; `id` is the transaction's.
JSON may repeat it under a name such as `referral` or `visit`. In Python it is always `receipt.id`.

"""
KEY = (
    "See also the [glossary](../../start/concepts.md#glossary), the "
    "[staff roles](../../operate/staff.md), and how to read the tables of "
    "[arguments](index.md#arguments) and [results](index.md#results)."
)
INTRODUCTIONS = tomllib.loads(Path(__file__).with_name("introductions.toml").read_text("utf-8"))
MANUAL = ("clinic", "insurance", "operate", "pharmacy", "public-health")
FIELDS = "field | type | meaning"
RULES = "transaction | version | written by | rules"


class Results:
    """Writes each class of results once: below the operation if no other has it, else as a section
    of the page that needs it most.
    """

    def __init__(self, named: Mapping[str, Sequence[Function]]) -> None:
        self._uses: dict[type, Counter[str]] = {}
        self._shared: set[type] = set()
        acts = [(page, act) for page, some in named.items() for e in some for act in e.acts()]
        for page, act in acts:
            for each in classes_in(act.answer):
                self._note(each, page, is_whole_answer=each is act.answer)
        self._places: dict[type, tuple[str, str]] = {}
        anchors = Counter((page, page) for page in named)
        anchors.update((page, act.operation.replace(".", "")) for page, act in acts)
        for each in sorted(self._shared, key=lambda e: (e.__name__, e.__module__)):
            page, name = max(sorted(self._uses[each]), key=self._uses[each].get), each.__name__
            anchors[page, name.lower()] += 1
            number = anchors[page, name.lower()]
            self._places[each] = page, name if number == 1 else f"{name} {number}"

    def _note(self, result: type, page: str, *, is_whole_answer: bool) -> None:
        if result in self._uses or not is_whole_answer:
            self._shared.add(result)
        uses = self._uses.setdefault(result, Counter())
        uses[page] += 1
        if uses[page] == 1:
            for each in (each for field in fields_of(result) for each in classes_in(field.hint)):
                self._note(each, page, is_whole_answer=False)

    def of(self, act: DeclaredOperation, page: str) -> Iterator[str]:
        """The paragraphs on an operation's result."""
        if getattr(act.answer, "__name__", "") == "Receipt":
            yield f"Result: {_receipt(act.wrote)}."
        elif act.answer in self._uses and act.answer not in self._shared:
            yield from self._described(act.answer, page, "Result: ", act.help)
        else:
            yield f"Result: {type_text(act.answer, partial(self._link, page))}."

    def fields_link(self, page: str, kind: type) -> str:
        """A link to the fields of an argument's class; empty if no page has them."""
        return self._link(page, kind) if kind in self._places else ""

    def sections(self, page: str) -> Iterator[str]:
        """The classes that stand at the end of a page."""
        for each, (at, title) in self._places.items():
            if at == page:
                yield f"### {title}"
                yield from self._described(each, page, "")

    def _described(self, result: type, page: str, before: str, said: str = "") -> Iterator[str]:
        """The class's summary is left out where the operation has ``said`` the same."""
        also = (
            f" It has the fields of {_receipt(result.named)}."
            if issubclass(result, Written)
            else ""
        )
        fields, told = fields_of(result), cell(summary(result))
        is_repeated = fields and _repeats(told, said)
        yield f"{before.rstrip()}{also}" if is_repeated else f"{before}{told}{also}"
        if fields:
            yield _table(FIELDS, (self._row(each, page) for each in fields))

    def _row(self, field: Field, page: str) -> str:
        kind = type_text(field.hint, partial(self._link, page))
        meaning = f"{field.meaning} {choice_meanings(choices_in(field.hint))}"
        return f"| `{field.name}` | {kind} | {cell(meaning)} |"

    def _link(self, page: str, result: type) -> str:
        at, title = self._places[result]
        file = "" if at == page else f"{at}.md"
        return f"[{result.__name__}]({file}#{title.lower().replace(' ', '-')})"


def _repeats(sentence: str, said: str) -> bool:
    """Whether at least half of a sentence's longer words have been ``said``."""
    words, known = (set(re.findall("[a-z]{4,}", each.lower())) for each in (sentence, said))
    return bool(known) and 2 * len(words & known) >= len(words)


def _receipt(id_name: str) -> str:
    return "a [receipt](index.md#receipt)" + (
        f", with its id also as `{id_name}`" if id_name else ""
    )


def pages() -> dict[str, str]:
    """By file name. Functions that share a command share a page."""
    named: dict[str, list[Function]] = {}
    for function in all_functions():
        named.setdefault(function.name, []).append(function)
    rows = [f"| [{name}]({name}.md) | {cell(named[name][0].help)} |\n" for name in sorted(named)]
    tree = "\n```{toctree}\n:hidden:\n:glob:\n\n*\n```\n"
    results = Results(named)
    made = {f"{name}.md": _page(name, functions, results) for name, functions in named.items()}
    receipt = (
        f"| `{name}` | {schema_text(each)} | {cell(each['description'])} |"
        for name, each in schema(Written)["properties"].items()
    )
    index = f"{INDEX}{''.join(rows)}{argument_rows.EXPLAINED}"
    index += f"{RESULTS}{_table(FIELDS, receipt)}\n{tree}"
    return {**made, "index.md": index}


def _page(name: str, functions: Sequence[Function], results: Results) -> str:
    about = cell(functions[0].help)
    parts = [f"# {name}", f"{about[:1].upper()}{about[1:]}."]
    if name in INTRODUCTIONS:
        parts.append(INTRODUCTIONS[name].strip())
    parts.append(_guides(functions) + KEY)
    for function in functions:
        for act in function.acts():
            parts += [*_operation(function, act, results), *results.of(act, name)]
    if sections := list(results.sections(name)):
        parts += ["## Types of results", *sections]
    kinds = [kind for each in functions for kind in each.transaction_types() if not kind.until]
    if kinds:
        rules = (
            f"| `{each.name}` | {each.version} | {_writers(each)} | {cell(each.rules)} |"
            for each in sorted(kinds, key=lambda kind: (kind.name, kind.version))
        )
        parts += ["## Rules of the ledger", _table(RULES, rules)]
    families = dict.fromkeys(kind.refusals for kind in kinds if kind.refusals is not Rejection)
    if families:
        reasons = (f"| `{one.value}` | {cell(one.meaning)} |" for all_ in families for one in all_)
        parts.append(_table("refusal | meaning", reasons))
    return "\n\n".join(parts) + "\n"


def _guides(functions: Sequence[Function]) -> str:
    """Links to the manual's page that shows most of these commands, and to those that link here."""
    commands = {act.typed_as for each in functions for act in each.acts()}
    shown = Counter({path: len(commands & _commands_in(text)) for path, text in _manual().items()})
    paths = [path for path, count in shown.most_common(1) if count]
    paths += (e for e, text in _manual().items() if f"functions/{functions[0].name}.md" in text)
    titles = {path: re.findall(r"(?m)^# (.+)", _manual()[path])[0] for path in paths}
    links = "; ".join(f"[{title}](../../{path})" for path, title in titles.items())
    return f"How to use it: {links}.\n" if links else ""


@cache
def _manual() -> dict[str, str]:
    docs = Path(__file__).parents[1]
    paths = (path for part in MANUAL for path in sorted((docs / part).glob("*.md")))
    return {path.relative_to(docs).as_posix(): path.read_text("utf-8") for path in paths}


@cache
def _commands_in(text: str) -> set[str]:
    found = re.findall(r"(?:p2pmed |`(?!p2pmed ))(([a-z-]+) [a-z-]+)", text)
    return {words for both in found for words in both}


def _writers(kind: Any) -> str:
    return ", ".join(sorted(kind.roles)) or "any member"


def _positional(method: Any) -> str:
    """The arguments that may go by position; ``*, ...`` stands for those that need their names."""
    _, *taken = inspect.signature(method).parameters.values()
    names = [each.name for each in taken if each.kind <= each.POSITIONAL_OR_KEYWORD]
    return ", ".join([*names, "*, ..."] if len(names) < len(taken) else names)


def _operation(function: Function, act: DeclaredOperation, results: Results) -> Iterator[str]:
    yield f"## {act.operation}"
    yield description(act.text)
    is_by_name = function.context == "machine" and function.attribute not in ATTRIBUTES
    service = f'service("{function.attribute}")' if is_by_name else ""
    method = getattr(function.load(), act.method)
    wait = "await " if inspect.iscoroutinefunction(method) else ""
    rows = list(argument_rows.rows(function, act, partial(results.fields_link, function.name)))
    call = f"{wait}node.{service or function.attributes[-1]}.{act.method}({_positional(method)})"
    roles = "anybody" if act.roles == ALL_STAFF else ", ".join(sorted(act.roles))
    example = " ".join(f"p2pmed {act.typed_as} {act.example}".split())
    typed = f"- Example: `{example}`\n" if act.typed else "- Command: none\n"
    served = "" if function.is_served else "- HTTP: no route\n"
    yield f"{typed}- Python: `{call}`\n{served}- Staff roles: {roles}"
    if rows:
        yield _table(argument_rows.HEAD, rows)


def _table(head: str, rows: Iterable[str]) -> str:
    return "\n".join([f"| {head} |", "|---" * (head.count("|") + 1) + "|", *rows])
