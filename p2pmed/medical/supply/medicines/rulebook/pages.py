"""``/rules``: the clinical rules that apply, to read, save and confirm one by one."""

from __future__ import annotations

from typing import Final

from aiohttp import web

from p2pmed.medical.pages.downloads import download
from p2pmed.medical.pages.form_page import FormPage, add_form
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import ButtonResult, button_result, show_result
from p2pmed.medical.supply.medicines import formatters

SHOWN_MAX: Final = 50
"""Rules on one page."""
_TICKED: Final = "rule."
"""Before a rule's id, the name of its box; the value is its seal."""


def add_rule_pages(site: Site) -> None:
    """The page, and the workbook."""

    async def workbook(request: web.Request) -> web.Response:
        language = site.file_language(request)
        table = site.node.medicines.rulebook.rules_table(language)
        return await download(table, language, "rules", "xlsx")

    add_form(site, "/rules", _show, _confirm, of="medicines", does="medicines.confirm-rules")
    site.add("/rules.xlsx", workbook, of="medicines", readers="medicines.rules")


async def _show(page: FormPage) -> web.StreamResponse:
    query, medicines = page.request.query, page.node.medicines
    text, is_open = query.get("q", "")[:80], bool(query.get("open"))
    found = medicines.rules(text, unconfirmed=is_open).rules
    if is_unsourced := bool(query.get("unsourced")):
        found = tuple(each for each in found if not each.has_source)
    typed = query.get("from", "")[:6]
    start = int(typed) if typed.isdecimal() and int(typed) < len(found) else 0
    return page.show(
        "rules.html",
        told=ButtonResult(fault=page.fault),
        q=text,
        is_open=is_open,
        is_unsourced=is_unsourced,
        rules=found[start : start + SHOWN_MAX],
        count=len(found),
        start=start,
        step=SHOWN_MAX,
        oversees=medicines.rulebook.oversees,
    )


async def _confirm(page: FormPage) -> None:
    ticked = [(name, seal) for name, seal in page.typed.items() if name.startswith(_TICKED)]
    rules = tuple(f"{name.removeprefix(_TICKED)}@{seal}" for name, seal in ticked)
    done = await page.node.medicines.confirm_rules(page.typed["by"], rules=rules)
    show_result(page, button_result(done, formatters.rules_loaded))
