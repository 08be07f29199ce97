"""A page without the links and buttons that its reader's roles would be refused.

Each is judged by the request that a browser would make of it, and by the table that judges that
request (``site.py``), so no template repeats who may do what. This only spares people the refusal.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from html.parser import HTMLParser
from itertools import accumulate
from typing import Final, NamedTuple
from urllib.parse import urlsplit

from markupsafe import escape

IN_A_SENTENCE: Final = frozenset({"act", "name"})
"""The classes of links whose words stay."""


class _Element(NamedTuple):
    tag: str
    has: dict[str, str]
    start: int
    inside: int
    """Where its contents begin."""
    form: dict[str, str]
    """The attributes of the form around it, and under ``act`` its hidden field of that name."""


class _Controls(HTMLParser):
    """The links and buttons of a page, each with the place of its end tag."""

    def __init__(self, page: str) -> None:
        super().__init__()
        self.found: list[tuple[_Element, int]] = []
        self._lines = [0, *accumulate(len(each) + 1 for each in page.split("\n"))]
        self._open: _Element | None = None
        self._form: dict[str, str] = {}
        self.feed(page)

    @property
    def _at(self) -> int:
        line, column = self.getpos()
        return self._lines[line - 1] + column

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        has = {name: value or "" for name, value in attrs}
        if tag == "form":
            self._form = has
        elif tag == "input" and (has.get("type"), has.get("name")) == ("hidden", "act"):
            self._form["act"] = has.get("value", "")
        elif tag in ("a", "button"):  # neither may stand in the other
            inside = self._at + len(self.get_starttag_text() or "")
            self._open = _Element(tag, has, self._at, inside, self._form)

    def handle_endtag(self, tag: str) -> None:
        if tag == "form":
            self._form = {}
        elif self._open and self._open.tag == tag:
            self.found.append((self._open, self._at))
            self._open = None


def _request(one: _Element, path: str) -> tuple[str, str | None] | None:
    """The path here that it asks for, and a button's ``act``; ``None`` if it asks for none."""
    if one.tag == "a":
        address = one.has.get("href", "")
        return (urlsplit(address).path, None) if address.startswith("/") else None
    if one.form.get("method") != "post" or one.has.get("type") == "button":
        return None
    operation = (
        one.has.get("value", "") if one.has.get("name") == "act" else one.form.get("act", "")
    )
    return urlsplit(one.has.get("formaction") or one.form.get("action", "")).path or path, operation


def limited(page: str, path: str, may: Callable[[str, str | None], bool], why: str) -> str:
    """``may(path, button)`` judges each; a link has no button. ``why`` labels one that is off."""

    def pieces() -> Iterator[str]:
        done = 0
        for one, end in _Controls(page).found:
            if (request := _request(one, path)) is None or may(*request):
                continue
            yield page[done : one.start]
            if one.tag == "button":
                rest = page[one.start + len("<button") : end]
                yield f"<button disabled{rest} <small>{escape(why)}</small></button>"
            elif not IN_A_SENTENCE.isdisjoint(one.has.get("class", "").split()):
                yield page[one.inside : end]
            done = page.index(">", end) + 1
        yield page[done:]

    return "".join(pieces())
