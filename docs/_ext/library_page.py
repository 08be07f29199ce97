"""The page of what ``p2pmed`` and ``p2pmed.testing`` export: signatures and docstrings.

Both are read from the source, so that the page is the same on every version of Python.
"""

from __future__ import annotations

import ast
import importlib
import inspect
import re
import textwrap
from collections.abc import Iterable, Iterator
from itertools import pairwise
from pathlib import Path
from pkgutil import resolve_name
from typing import Any

from docstrings import cell, markdown
from library_tasks import EVERYDAY_CALLS, NAMES_BY_TASK, everyday_function

from p2pmed.node.functions import AT_HOME, OWN

HEAD = """\
# The library's Python interface

This page is sorted by task. It begins with the calls that most programs need, and goes on to the
classes that they return. `help()` shows the same texts.
Every other method of the medical services is on [that service's page](functions/index.md).
"""
PACKAGES = ("p2pmed", "p2pmed.kinds", "p2pmed.functions", "p2pmed.testing")
SERVICES = {
    "cards": "p2pmed.medical.patient.cards.service:Cards",
    "consent": "p2pmed.medical.patient.consent.service:Consent",
    "facility": "p2pmed.medical.oversight.facility.service:Facilities",
    "patients": "p2pmed.medical.patient.registration.service:Registration",
}
ALSO_LISTED = ("admitted", "applicant", "amend", "retract", "revoke")
DOCS = Path(__file__).parents[1]
STREAMS = ("AsyncIterator[", "AsyncGenerator[")
Definition = ast.FunctionDef | ast.AsyncFunctionDef


def page() -> str:
    """The whole page."""
    sections = {
        f"Everyday calls: {task}": [_everyday_call(name) for name in names]
        for task, names in EVERYDAY_CALLS.items()
    }
    sections |= _exported_names()
    sections["Methods that only programs have"] = [
        _service(name, resolve_name(path)) for name, path in SERVICES.items()
    ]
    contents = "".join(f"- [{title}](#{_anchor(title)})\n" for title in sections)
    parts = [HEAD, contents]
    for title, entries in sections.items():
        parts += [f"## {title}\n", *entries]
    return "\n".join(parts)


def _anchor(title: str) -> str:
    return re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-")


def _everyday_call(name: str) -> str:
    """The entry of a function or method, under the name by which a program calls it."""
    return _entry(name, inspect.unwrap(everyday_function(name)))


def _exported_names() -> dict[str, list[str]]:
    """The entries of all that the packages export, by the title of their section."""
    titles = {name: title for title, names in NAMES_BY_TASK.items() for name in names}
    sections: dict[str, list[str]] = {title: [] for title in NAMES_BY_TASK}
    listed = [everyday_function(name) for names in EVERYDAY_CALLS.values() for name in names]
    for package in PACKAGES:
        module = importlib.import_module(package)
        named = {name: getattr(module, name) for name in module.__all__}
        is_top = package == "p2pmed"
        order = [*titles, *sorted(named.keys() - titles.keys())] if is_top else _sorted(named)
        others = []
        for name in order:
            found = named[name]
            if _source_of(found) and found not in listed:
                listed.append(found)
                title = titles.get(name, "Further classes") if is_top else package
                sections.setdefault(title, []).append(_entry(name, found))
            elif not is_top:
                others.append(f"`{name}`")
        if others:
            sections[package].append(f"### Other names of {package}\n\n{', '.join(others)}.\n")
    return sections


def _sorted(names: Iterable[str]) -> list[str]:
    return sorted(names, key=str.lower)


def _service(name: str, service: type) -> str:
    """The methods of a service that the library's guides use, and that are no operations."""
    node = _source_of(service)
    assert isinstance(node, ast.ClassDef)
    guides = "".join(each.read_text("utf-8") for each in DOCS.glob("library/*.md"))
    used = {*re.findall(rf"\b{name}\.(\w+)", guides), *ALSO_LISTED}
    methods = (e for e in node.body if isinstance(e, Definition) and e.name in used)
    node.body = [
        e for e in methods if not any(ast.unparse(d).startswith("act(") for d in e.decorator_list)
    ]
    lines = (f"| `{cell(member)}` | {cell(about)} |" for member, about in _members(node))
    return "\n".join([f"### `node.{name}`\n", "| method | |", "|---|---|", *lines, ""])


def _source_of(found: Any) -> ast.stmt | None:
    is_defined = inspect.isclass(found) or inspect.isfunction(found)
    if not is_defined or not found.__module__.startswith("p2pmed"):
        return None
    try:
        return ast.parse(textwrap.dedent(inspect.getsource(found))).body[0]
    except OSError:  # made at run time
        return None


def _entry(name: str, found: Any) -> str:
    node = _source_of(found)
    assert isinstance(node, ast.ClassDef | Definition)
    parts = [f"### `{name}`"]
    if isinstance(node, Definition) and node.name != found.__name__:
        node = _as_wrapper(node, found)
    if isinstance(node, Definition):
        parts.append(f"`{_signature(node)}`")
    parts.append(markdown(ast.get_docstring(node) or ""))
    if isinstance(node, ast.ClassDef):
        own = [_source_of(each) for each in reversed(found.__mro__) if _shows(each, found)]
        rows = dict(row for each in own if isinstance(each, ast.ClassDef) for row in _members(each))
        rows = {_with_program_types(member): about for member, about in rows.items()}
        if rows:
            lines = (f"| `{cell(member)}` | {cell(about)} |" for member, about in rows.items())
            parts.append("\n".join(["| member | |", "|---|---|", *lines]))
    return "\n\n".join(filter(None, parts)) + "\n"


def _with_program_types(member: str) -> str:
    """The library cannot name the types of the clinic's program, which type checkers see."""
    for each in (*OWN, *AT_HOME):
        if member == f"{each.attribute}: Any":
            return f"{each.attribute}: {each.service.partition(':')[2]}"
    return member.replace("site: Any) -> Any", "site: Site) -> Frame | None").replace(
        "site: Any", "site: Site"
    )


def _as_wrapper(wrapped: Definition, found: Any) -> Definition:
    """A renamed wrapper, such as ``connect``, shares only the arguments of what it wraps."""
    node = ast.parse(textwrap.dedent(inspect.getsource(found.__code__))).body[0]
    assert isinstance(node, Definition)
    node.name, node.args = found.__name__, wrapped.args
    node.body = [ast.Expr(ast.Constant(found.__doc__))]
    return node


def _shows(base: type, found: type) -> bool:
    """Whether to list a base's members with the class: not if it is exported, or generic."""
    exported = (importlib.import_module(package).__all__ for package in PACKAGES)
    is_elsewhere = any(base.__name__ in names for names in exported)
    is_generic = base.__module__ in ("p2pmed.values", "typing")
    return base is found or not (is_elsewhere or is_generic)


def _members(node: ast.ClassDef) -> Iterator[tuple[str, str]]:
    """Public fields, and public methods that have a docstring."""
    for each, after in pairwise([*node.body, None]):
        if isinstance(each, Definition) and not each.name.startswith("_"):
            if (about := ast.get_docstring(each)) and not about.startswith("Internal"):
                yield _signature(each), _without_lists_and_code(about)
        elif isinstance(each, ast.AnnAssign | ast.Assign):
            written = ast.unparse(each)
            told = after.value if isinstance(after, ast.Expr) else None
            about = str(told.value) if isinstance(told, ast.Constant) else ""
            if not (written.startswith("_") or about.startswith("Internal")) and len(written) < 120:
                yield written, about


def _without_lists_and_code(docstring: str) -> str:
    """The paragraphs of a docstring that fit into a cell of a table."""
    paragraphs = docstring.split("\n\n")
    prose = (each for each in paragraphs if not each.startswith((" ", "- ", "* ", "==")))
    return " ".join(each for each in prose if not each.endswith("::"))


class _PlainTypes(ast.NodeTransformer):
    """Replaces ``Annotated[T, ...]`` by ``T``: the rest is for commands and forms."""

    def visit_Subscript(self, node: ast.Subscript) -> Any:
        if ast.unparse(node.value) == "Annotated" and isinstance(node.slice, ast.Tuple):
            return self.visit(node.slice.elts[0])
        return self.generic_visit(node)


def _signature(node: Definition) -> str:
    _PlainTypes().visit(node.args)
    returns = ast.unparse(node.returns) if node.returns else ""
    if any("property" in ast.unparse(each) for each in node.decorator_list):
        return f"{node.name}: {returns}"
    arguments = ast.unparse(node.args).removeprefix("self").removeprefix("cls").removeprefix(", ")
    arguments = arguments.replace("[NodeT]", "").replace("NodeT", "Node")  # as programs see it
    is_block = any("asynccontextmanager" in ast.unparse(each) for each in node.decorator_list)
    if is_block:
        given = returns.partition("[")[2].removesuffix("]")
        return f"async with {node.name}({arguments}) as {given}"
    if isinstance(node, ast.AsyncFunctionDef) and returns.startswith(STREAMS):
        return f"async for ... in {node.name}({arguments}) -> {returns}"
    called = f"{'await ' if isinstance(node, ast.AsyncFunctionDef) else ''}{node.name}({arguments})"
    return called if returns in ("", "None") else f"{called} -> {returns}"
