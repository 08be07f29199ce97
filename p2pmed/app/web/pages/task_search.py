"""Finds pages and generated forms by their names, and by what their buttons and headings say."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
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
FOR_ADMINISTRATORS: Final = frozenset(
    {
        *("patient.list", "patient.read_summary"),
        *("attach.drop", "attach.list", "chart.asked", "chart.find", "chart.latest", "codes.rows"),
        *("codes.wording", "card.release", "card.request", "card.requests", "closure.plan"),
        *("closure.withhold", "courier.pack", "courier.road", "courier.take", "erase.list"),
        *("epcis.events", "epcis.expected", "epcis.place", "find.record", "import.ties"),
        *("medicines.book", "medicines.save-rules", "medicines.load-rules", "pages.show"),
        *("patient.exposed", "prescription.facts", "drugs.record", "drugs.records", "forms.show"),
        *("discrepancies.decided", "sums.work", "trials.protocol", "card.reissue"),
        *("clock.show", "qual.stops", "stock.norms", "update.see"),
    }
)
"""Forms of upkeep, and those that only list for a program what a page shows. Only an
administrator's search finds them."""
DONE_ON: Final[Mapping[str, tuple[str, ...]]] = {
    "/today": (
        *("visits.today", "visits.due", "visits.once"),
        *("visits.twice", "visits.answer", "visits.leave"),
        *("visits.settle", "facility.show"),
    ),
    "/find": ("find.patient", "card.fallback"),
    "/p/{handle}/who": ("card.list", "card.revoke"),
    "/p/{handle}": ("chart.show", "visits.withdraw"),
    "/p/{handle}/end": (
        *("episodes.cure", "episodes.change", "episodes.birth"),
        *("episodes.loss", "episodes.death"),
    ),
    "/p/{handle}/vaccines": (
        *("vaccines.show", "vaccines.reaction", "vaccines.paper"),
        *("vaccines.elsewhere", "vaccines.skip", "vaccines.undo"),
    ),
    "/vaccines": (
        *("vaccines.events", "vaccines.vials", "vaccines.close"),
        *("vaccines.evening", "vaccines.due", "vaccines.day"),
    ),
    "/p/{handle}/certificate": (
        *("certificate.fit", "certificate.vaccinated", "certificate.born"),
        "certificate.died",
    ),
    "/p/{handle}/readers": ("patient.readers",),
    "/p/{handle}/readings": (
        *("monitoring.withdraw", "monitoring.correct", "monitoring.plan"),
        *("monitoring.show", "monitoring.advice"),
    ),
    "/monitoring": ("monitoring.alarms", "monitoring.alarmed"),
    "/messages": (
        *("messages.status", "messages.exchange", "messages.due"),
        *("messages.unsorted", "messages.sort"),
    ),
    "/p/{handle}/messages": ("messages.stop", "messages.show"),
    "/emergencies": ("emergency.asked", "emergency.list", "emergency.close"),
    "/p/{handle}/emergency": ("emergency.open",),
    "/refer": ("refer.accept", "refer.close", "refer.list", "refer.show"),
    "/appointments": (
        *("appointment.done", "appointment.missed", "appointment.count"),
        *("appointment.free", "appointment.list", "appointment.cancel"),
    ),
    "/consult": ("consult.list", "consult.invite", "consult.close", "consult.withdraw"),
    "/teaching": ("teaching.revoke", "teaching.publish"),
    "/p/{handle}/traditional": ("traditional.list", "traditional.formula", "traditional.check"),
    "/theatre": (
        *("surgery.show", "surgery.checklist", "surgery.note"),
        *("surgery.implant", "surgery.close"),
    ),
    "/phones": ("phone.lists",),
    "/gaps": ("gaps.show", "gaps.withdraw"),
    "/dispense": (
        *("prescription.show", "prescription.hold", "prescription.release"),
        *("prescription.undo", "prescription.close", "prescription.list"),
    ),
    "/stock": (
        *("stock.book", "drugs.alerts", "drugs.expiring"),
        *("drugs.order", "drugs.return", "medicines.list"),
    ),
    "/stock/receive": ("drugs.receive", "drugs.redate"),
    "/tables": (
        *("stock.opening", "stock.delivery", "stock.stocktake"),
        *("tables.list", "tables.undo", "roster.add"),
        *("roster.preview", "cold.load", "cold.limits"),
        "sums.ask",
    ),
    "/store": ("price.chain",),
    "/insurance": ("scheme.products",),
    "/outbreaks": ("outbreaks.course", "outbreaks.contacts"),
    "/arbitration": (
        *("arbitration.list", "arbitration.show", "arbitration.save"),
        *("arbitration.evidence", "arbitration.vote", "arbitration.appeal"),
        *("arbitration.accept", "arbitration.withdraw", "arbitration.paid"),
        *("arbitration.offer", "arbitration.arbiters"),
    ),
    "/cashier": ("cashier.unpaid", "cashier.bill"),
    "/p/{handle}/insurance": ("scheme.cover",),
    "/reports": ("reports.save",),
    "/outcomes": ("outcomes.due",),
    "/trials": ("trials.list",),
    "/updates": ("update.see",),
}
"""By page: the operations that it does beside those that ``Site.add`` names for it."""
_IN_NO_MENU: Final = ("/consult", "/find", "/gaps")
"""Pages that other pages and notices lead to, and the search too."""
_ON_PAGE: Final = "operation on a page"
"""In place of a tab's function: it has an operation's words, and a page's address."""
_TITLE: Final = re.compile(r'{% block title %}{{ _\("([^"]+)"\)')
_SAID: Final = re.compile(r'<(?:button|h[123]|summary|legend)\b[^>]*>{{ _\("([^"%]+)"\)')


def tasks(site: Site[Node], request: web.Request, phrase: str, handle: str = "") -> list[Tab]:
    """The reader's pages and forms that ``phrase`` describe, in their language; the likeliest
    first.

    ``handle`` keeps to those about one patient. Without words it is the pages, or that patient's.
    """
    language, said, found = site.words(request), _said_in(site.folders), []
    for each in _offered(site, handle, has_words=bool(phrase)):
        is_form = each.path.startswith("/acts/") or each.function == _ON_PAGE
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
        found.append(((rank, is_form), own))
    # A form that only its function's words describe comes late; what shares a part of them, last.
    worst = max(2, min((rank for (rank, _), _ in found), default=0))
    best = (tab for (rank, _), tab in sorted(found, key=itemgetter(0)) if rank <= worst)
    return _each_page_once(best)


def _each_page_once(tabs: Iterable[Tab]) -> list[Tab]:
    """Keep the first way to each page. One about a patient begins with finding her."""
    firsts = dict[str, Tab]()
    for tab in tabs:
        firsts.setdefault(tab.path, tab._replace(path="/find") if ANYONE in tab.path else tab)
    return [*firsts.values()]


def _pages_by_operation(site: Site[Node], handle: str) -> dict[str, str]:
    """The address of the page that does each operation, among the pages that the reader has."""
    tabs = (*site.frame.pages(handle), *(() if handle else site.frame.pages(ANYONE)))
    offered = {each.path for each in tabs}.union(() if handle else _IN_NO_MENU)
    entrances = {path: _entrance(site, path, handle or ANYONE, offered) for path in site.access}
    found = dict[str, str]()
    # The page that a menu has comes before one that lies below it.
    for path, (_, address) in sorted(entrances.items(), key=lambda each: each[1][0]):
        access = site.access[path]
        named = (*access.buttons.values(), access.readers, *DONE_ON.get(path, ()))
        operations = " ".join(each for each in named if isinstance(each, str)).split()
        found = dict.fromkeys(operations if address else (), address) | found
    return found


def _entrance(site: Site[Node], path: str, handle: str, offered: Container[str]) -> tuple[int, str]:
    """How many levels above a page its work begins, and where: ``/stock/item`` at ``/stock``."""
    parts = path.split("/")
    for steps in range(len(parts) - 1):
        address = site.own("/".join(parts[: len(parts) - steps])).replace("{handle}", handle)
        if address in offered:
            return steps, address
    return len(parts), ""


def _offered(site: Site[Node], handle: str, *, has_words: bool) -> Iterator[Tab]:
    """The pages, and then the forms, in English."""
    roles, shown = set(own_roles(site.node.sessions)), _searched(site)
    offered = [each for each in site.node.offered() if each.name in shown]
    helps = {each.name: each.help for each in reversed(offered)}
    for each in site.frame.pages(handle):
        yield each._replace(about=each.about or helps.get(each.function, ""))
    if has_words and not handle:
        yield from site.frame.pages(ANYONE)
    pages = _pages_by_operation(site, handle)
    for function in offered if has_words or handle else ():
        for operation in _forms(site, function, is_searched=has_words):
            is_about = not handle or any(map(is_about_patient, operation.parameters))
            if is_about and roles.intersection(operation.roles):
                yield from _ways_to(
                    site, function, operation, pages.get(operation.operation), handle
                )


def _ways_to(
    site: Site[Node],
    function: Function,
    operation: DeclaredOperation,
    page: str | None,
    handle: str,
) -> Iterator[Tab]:
    """The page that does an operation, or else its form. An administrator is offered both."""
    if page:
        yield Tab(page, operation.help, _ON_PAGE, function.help)
    if not page or site.may(ADMIN_ROLES):
        path = f"/acts/{operation.operation}{handle and '?for='}{handle}"
        yield Tab(path, operation.help, about=function.help)


def _forms(site: Site, function: Function, *, is_searched: bool) -> list[DeclaredOperation]:
    """The operations of a function whose forms the reader's search finds."""
    is_for_all = is_searched and site.may(ADMIN_ROLES)
    hidden = frozenset() if is_for_all else FOR_PROGRAMS | FOR_ADMINISTRATORS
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


def is_about_patient(parameter: Parameter) -> bool:
    """Whether a field names the patient whom its form is about, and not where a list goes on."""
    return is_patient(parameter) and parameter.name != "after"
