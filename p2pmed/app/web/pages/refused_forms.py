"""A form that was refused comes back as it was left, whichever page it belongs to.

Secrets are never put back. Nor is anything if the page has changed a hidden field: it then asks
about another value, and an earlier confirmation must not answer that.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from aiohttp import web

from p2pmed.app.web.pages import form_filler
from p2pmed.app.web.pages.drafts import fit_of, in_sight, is_secret
from p2pmed.app.web.pages.form_filler import Typed
from p2pmed.app.web.pages.uploads import BUTTON

FILLS_ITSELF: Final = "data-fills"
"""Marks a form whose rows depend on what was typed, and which its page therefore fills."""
UNSAVED: Final = '<meta name="unsaved" content="form">'
"""Tells ``lock.js`` that the form that was just sent is back unsaved, so that it keeps a draft."""
SCAN: Final = "scan"
"""The field of a scanner, which must be empty for the next code."""


def marked_unsaved(page: str) -> str:
    """The page, with the mark that its form has come back unsaved."""
    return page.replace("<title>", UNSAVED + "<title>", 1)


def as_left(request: web.Request, page: str, typed: Typed) -> str | None:
    """The page with ``typed`` in the form that sent it; ``None`` if that is not on the page."""
    forms = [(_fit(request, each, typed), each) for each in form_filler.FORM.finditer(page)]
    fit, form = max(forms, key=lambda pair: pair[0], default=(0, None))
    if not (fit and form):
        return None
    if FILLS_ITSELF in form_filler.attributes(form[1]) or form_filler.is_scanner(form[0]):
        return page
    hidden = form_filler.hidden_in(form[0])
    kept = {
        name: _beside_hidden(values, hidden.get(name, ()))
        for name, values in typed.items()
        if name != SCAN and not is_secret(name)
    }
    return in_sight(page[: form.start()]) + form_filler.refilled(form[0], kept) + page[form.end() :]


def _beside_hidden(values: Sequence[str], hidden: Sequence[str]) -> list[str]:
    """A name may stand for a hidden field and for one that people fill."""
    left = [*values]
    for each in hidden:
        if each in left:
            left.remove(each)
    return left


def _fit(request: web.Request, form: re.Match[str], typed: Typed) -> int:
    """How many of the sent fields a form has; 0 if it is another form."""
    has_buttons = f'name="{BUTTON}"' in form[0]
    pressed = (f'name="{BUTTON}" value="{each}"' in form[0] for each in typed.get(BUTTON, ()))
    if has_buttons and not all(pressed):
        return 0
    shared = fit_of(form, request.path_qs, typed, here=request.path_qs)
    return 0 if shared is None else shared or int(form_filler.has_only_boxes(form[0]))
