"""Commands that a sentence of ours names: on a page, links to the form that does the same."""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import lru_cache
from typing import Final

from markupsafe import Markup, escape

from p2pmed.functions.function import DeclaredOperation
from p2pmed.node.functions import functions, operation_named
from p2pmed.node.operation_table import listed_operations
from p2pmed.sentences import say

COMMAND: Final = re.compile(r"`(?:p2pmed )?([^`]+)`")
ON_A_PAGE: Final = {
    "laptops accept": ("/laptops", say("Add laptops")),
    "laptops open": ("/laptops", say("Add laptops")),
    "laptops renew": ("/renew", say("Renew the permission")),
    "staff add": ("/staff", say("Add a colleague")),
    "staff code": ("/staff", say("Get a code")),
    "staff list": ("/staff", say("Staff")),
    "staff passwd": ("/me", say("My PIN")),
    "staff pin": ("/me", say("My PIN")),
    "staff remove": ("/staff", say("Remove a colleague")),
    "staff role": ("/staff", say("Change a colleague’s roles")),
}
"""Commands that have no generated form, with the page that does their work, and a label."""
PAGES: Final = {
    "discrepancies": "/mesh",
    "drives": "/backups",
    "kits": "/kits",
    "peers": "/mesh",
    "staff": "/staff",
    "update": "/updates",
}
"""Functions whose commands have a page of their own, which is shown in place of a form."""
LABELS: Final = {
    "clock confirm": say("Confirm the date"),
    "discrepancies": say("Other computers"),
    "drives add": say("Back up"),
    "drives exchange": say("Exchange by USB drive"),
    "emergency admit": say("Let it open the records"),
    "emergency key": say("Make a new emergency key"),
    "erase record": say("Erase an entry"),
    "kits make": say("Make the kits"),
    "facility admit": say("Admit that computer"),
    "facility join": say("Join the clinic"),
    "facility put-out": say("Remove a computer"),
    "gaps answer": say("Answer now"),
    "gaps show": say("Show what is missing"),
    "medicines adopt": say("Use the starter set"),
    "medicines give": say("Give medicine"),
    "mesh add": say("Add voting computers"),
    "mesh follow": say("Follow the computer group"),
    "mesh found": say("Start a computer group"),
    "mesh join": say("Join the computer group"),
    "mesh recover": say("Recover the computer group"),
    "mesh resume": say("Resume confirming records"),
    "mesh status": say("Show the computer group"),
    "patient facility": say("Renew the shared key"),
    "patient treat": say("Open with the patient’s card"),
    "peers": say("Other computers"),
    "replace": say("Replace this laptop"),
    "reports uncoded": say("Needs a diagnosis code"),
    "revoke": say("Revoke a computer"),
    "security log": say("Security"),
    "staff enrol": say("Staff"),
    "stock receive": say("Receive a delivery"),
    "visits inbox": say("New results"),
    "visits today": say("Today"),
}
"""The links of notices and daily hints. The sentence around any other says what it is for."""
LABEL_WORDS_MAX: Final = 4


def linked(said: str, result: Callable[[str], str]) -> str:
    """A sentence with its commands as links, each with a short label (``result`` translates it).

    One that has no form, such as ``p2pmed run``, stands as it is typed.
    """

    def link(found: re.Match[str]) -> str:
        operation = _operation_typed_as(" ".join(found[1].split()[:2]))
        if operation is None and (page := ON_A_PAGE.get(" ".join(found[1].split()[:2]))):
            return Markup('<a class="act" href="{}">{}</a>').format(page[0], result(page[1]))
        if operation is None:
            return f'<code dir="ltr" class="command">{found[0][1:-1]}</code>'
        path = PAGES.get(found[1].split()[0], f"/acts/{operation.operation}")
        path = "/me" if operation.operation in ("staff.pin", "staff.passwd") else path
        return Markup('<a class="act" href="{}">{}</a>').format(path, _label(operation, result))

    if not COMMAND.search(said):
        return said
    return Markup(COMMAND.sub(link, str(escape(said))))  # noqa: S704


def _label(operation: DeclaredOperation, result: Callable[[str], str]) -> str:
    if operation.typed_as in LABELS:
        return result(LABELS[operation.typed_as])
    if len(operation.help.split()) <= LABEL_WORDS_MAX:
        return result(operation.help)
    return result(say("Open the form") if operation.changes else say("Details"))


@lru_cache(256)
def _operation_typed_as(text: str) -> DeclaredOperation | None:
    named = (name for name, each in listed_operations().items() if each.typed_as == text)
    return next((found[1] for name in named if (found := operation_named(name, functions()))), None)
