"""Commands that a sentence of ours names: on a page, links to the form that does the same."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from functools import cache
from typing import Final

from markupsafe import Markup, escape

from p2pmed.functions.function import Act
from p2pmed.node.functions import functions
from p2pmed.sentences import say

COMMAND: Final = re.compile(r"`(?:p2pmed )?([^`]+)`")
RENEW: Final = say("Renew this computer’s credential")
PAGES: Final = {
    "discrepancies": "/mesh",
    "drives": "/backups",
    "kits": "/kits",
    "peers": "/mesh",
    "staff": "/staff",
    "update": "/updates",
}
"""Functions whose commands have a page of their own, which is shown in place of a form."""


def linked(said: str, told: Callable[[str], str]) -> str:
    """A sentence with its commands as links, named by what each does (``told`` translates it).

    One that has no form, such as ``p2pmed run``, stands as it is typed.
    """

    def link(found: re.Match[str]) -> str:
        if found[1] == "laptops renew":  # it has no route, and so no generated form
            return Markup('<a class="act" href="/renew">{}</a>').format(told(RENEW))
        act = _acts().get(" ".join(found[1].split()[:2]))
        if act is None:
            return f'<code dir="ltr" class="command">{found[0][1:-1]}</code>'
        path = PAGES.get(found[1].split()[0], f"/acts/{act.operation}")
        path = "/me" if act.operation in ("staff.pin", "staff.passwd") else path
        return Markup('<a class="act" href="{}">{}</a>').format(path, told(act.help))

    if not COMMAND.search(said):
        return said
    return Markup(COMMAND.sub(link, str(escape(said))))  # noqa: S704


@cache
def _acts() -> Mapping[str, Act]:
    return {act.typed_as: act for function in functions() for act in function.acts()}
