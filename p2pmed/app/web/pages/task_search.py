"""Finds pages and generated forms by their names, and by what their buttons and headings say."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from inspect import unwrap
from itertools import pairwise
from operator import itemgetter
from pathlib import Path
from typing import Final, get_args

from aiohttp import web

from p2pmed.app.web.pages.frame import Tab
from p2pmed.app.web.pages.site import Site
from p2pmed.functions.argument_types import Patient
from p2pmed.functions.function import DeclaredOperation, Function, Parameter
from p2pmed.functions.roles import ADMIN_ROLES
from p2pmed.node.node import Node
from p2pmed.node.roles import own_roles

ANYONE: Final = "anyone"
"""In place of the handle of a patient who is still to be found."""
SETTINGS: Final = ("evidence", "general", "mesh", "rows", "storage", "token")
"""Functions whose forms are settings. They speak of nodes, ledgers and transaction types, so only
an administrator's search finds them."""
FOR_PROGRAMS: Final = frozenset(
    {
        *("attach.get", "attach.mend", "attach.status", "card.enrol", "consult.copy"),
        *("find.admit", "find.begin", "find.expel", "find.index", "patient.add", "patient.alike"),
        *("patient.amend", "patient.correct", "patient.earlier", "patient.register"),
        *("patient.show", "patient.who", "refer.result", "visits.amend", "visits.read"),
        *("import.fhir", "quality.fhir", "visits.save", "surgery.plan"),
        *("codes.load", "epcis.capture", "forms.load", "import.source", "pathways.load"),
        *("codes.expand", "codes.find", "codes.list", "codes.lookup", "codes.translate"),
        *("codes.validate", "forms.fill", "import.card", "import.tie", "tables.load"),
        *("tables.preview", "province.show"),
    }
)
"""Forms that take or show FHIR, JSON or keys. Staff have pages for this work, so these too are
found only by an administrator who searches for them."""
_TITLE: Final = re.compile(r'{% block title %}{{ _\("([^"]+)"\)')
_SAID: Final = re.compile(r'<(?:button|h[123]|summary|legend)\b[^>]*>{{ _\("([^"%]+)"\)')


def tasks(site: Site[Node], request: web.Request, phrase: str, handle: str = "") -> list[Tab]:
    """The reader's pages and forms that ``phrase`` describe, in their language; the likeliest
    first.

    ``handle`` keeps to those about one patient. Without words it is the pages, or that patient's.
    """
    language, said, found = site.words(request), _said_in(site.folders), []
    for each in _offered(site, handle, has_words=bool(phrase)):
        is_form = each.path.startswith("/acts/")
        own = Tab(each.path, language.told(each.label), about=language.told(each.about))
        address = each.path.partition("?")[0].rpartition("/")[2]
        english = () if is_form else (*said.get(each.label, ()), *said.get(address, ()))
        inside = {language.gettext(text): text for text in english}
        if _fits(phrase, own.label, each.label, address):
            rank = 2 * is_form
        elif text := next((e for e in inside if _fits(phrase, e, inside[e])), ""):
            rank, own = 1, own._replace(about=text)
        elif _fits(phrase, own.label, each.label, own.about, each.about):
            rank = 3 if is_form else 1
        elif alike := _alike(phrase, [own.label] if is_form else [own.label, own.about, *inside]):
            shared, text = alike
            rank, own = 4 + len(phrase) - shared, own._replace(about=text * (text != own.label))
        else:
            continue
        if ANYONE in each.path:
            own = own._replace(path="/find")
        found.append(((rank, is_form), own))
    # A form that only its function's words describe comes late; what shares a part of them, last.
    worst = max(2, min((rank for (rank, _), _ in found), default=0))
    return [tab for (rank, _), tab in sorted(found, key=itemgetter(0)) if rank <= worst]


def _offered(site: Site[Node], handle: str, *, has_words: bool) -> Iterator[Tab]:
    """The pages, and then the forms, in English."""
    roles, shown = set(own_roles(site.node.sessions)), _searched(site)
    offered = [each for each in site.node.offered() if each.name in shown]
    helps = {each.name: each.help for each in reversed(offered)}
    for each in site.frame.pages(handle):
        yield each._replace(about=each.about or helps.get(each.function, ""))
    if has_words and not handle:
        yield from site.frame.pages(ANYONE)
    for function in offered if has_words or handle else ():
        for operation in _forms(site, function, is_searched=has_words):
            is_about = not handle or any(map(is_patient, operation.parameters))
            if is_about and roles.intersection(operation.roles):
                path = f"/acts/{operation.operation}{handle and '?for='}{handle}"
                yield Tab(path, operation.help, about=function.help)


def _forms(site: Site, function: Function, *, is_searched: bool) -> list[DeclaredOperation]:
    """The operations of a function whose forms the reader's search finds."""
    hidden = frozenset() if is_searched and site.may(ADMIN_ROLES) else FOR_PROGRAMS
    return [each for each in function.acts() if each.operation not in hidden]


def _searched(site: Site) -> frozenset[str]:
    """The names of the functions in which the reader's search looks."""
    shown = site.frame.shown()
    return shown if site.may(ADMIN_ROLES) else shown.difference(SETTINGS)


@cache
def _said_in(folders: tuple[Path, ...]) -> Mapping[str, Sequence[str]]:
    """The buttons and headings of each template, by its title and by its file's name."""
    found: dict[str, list[str]] = {}
    for file in (each for folder in folders for each in sorted(folder.glob("*.html"))):
        source = file.read_text("utf-8")
        for key in (file.stem, *_TITLE.findall(source)):
            found.setdefault(key, []).extend(_SAID.findall(source))
    return found


def _alike(text: str, texts: Sequence[str]) -> tuple[int, str] | None:
    """For a script without spaces: the text that shares most pairs of neighbours with ``text``,
    and how many. One that they abbreviate, as 改价 does 修改价格, shares all.
    """
    is_wide = len(text) > 1 and all(unicodedata.east_asian_width(e) == "W" for e in text)
    short = ".{0,2}".join(map(re.escape, text))
    shared = (
        (len(text) if is_wide and re.search(short, e) else sum(_pairs(text, e)), e) for e in texts
    )
    return max((each for each in shared if each[0]), key=itemgetter(0), default=None)


def _fits(text: str, *texts: str) -> bool:
    """Whether each of ``text`` stands in one of ``texts``: in English, at a word's beginning."""
    whole = " ".join(texts).casefold()
    return all(
        re.search(f"(?<![a-z]){re.escape(each)}", whole)
        or all(map(any, pairwise([False, *_pairs(each, whole), False])))
        for each in text.casefold().split()
    )


def _pairs(run: str, text: str) -> list[bool]:
    """For a script without spaces: whether each two neighbours of ``run`` stand in ``text``."""
    return [
        all(unicodedata.east_asian_width(each) == "W" for each in pair) and "".join(pair) in text
        for pair in pairwise(run)
    ]


def is_technical(operation: DeclaredOperation) -> bool:
    """Whether only an administrator's search finds its form."""
    return operation.function in SETTINGS or operation.operation in FOR_PROGRAMS


def is_patient(parameter: Parameter) -> bool:
    """Whether a field names one patient."""
    find = parameter.says.find
    return find is not None and unwrap(find) is get_args(Patient)[1].find and not parameter.many
