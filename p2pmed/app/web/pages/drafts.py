"""What people have typed and not yet saved: kept sealed for every form, and put back into it.

``lock.js`` sends a form as a draft while somebody types; a form that arrives after its sign-in has
ended becomes one too. A draft enters no record. It is its author's alone, unless its page shares
it (``Site.add``). Passphrases, PINs, cards and files are never kept. A draft goes with its form's
own booking, with an erasure, when the patient ends the clinic's access, or when it is discarded.

A form of the patient's own page names its author by a handle that only that page has. Its draft is
shown to whoever opens that page by card and PIN, and to no member of staff.
"""

from __future__ import annotations

import json
import re
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import suppress
from html import escape
from typing import Final, Protocol
from urllib.parse import unquote, urlsplit

from aiohttp import web

from p2pmed.app.web.pages import form_filler
from p2pmed.app.web.pages.edits import SHOWN
from p2pmed.app.web.pages.form_filler import Typed
from p2pmed.app.web.pages.handles import Handles
from p2pmed.app.web.pages.repeated_forms import FIELD
from p2pmed.app.web.pages.uploads import BUTTON, BYTES_MAX, parts, restore_choices, texts_read
from p2pmed.errors import Locked
from p2pmed.functions.form_rows import NOBODY, PREFIX
from p2pmed.node.node import Node
from p2pmed.node.writing.repeats import Repeats
from p2pmed.values import Redacted
from p2pmed.world import Space

HEADER: Final = "P2pmed-Draft"
"""Marks a request as a draft; its value is the page's title."""
DRAFT: Final = b"draft..."
ABOUT: Final = " about"
"""The field under which a draft keeps its form's address, its page, title and empty fields."""
ASIDE: Final = " aside "
"""With a person's key: the field of a shared draft that has her own version of it."""
SECRET: Final = re.compile(r"^words|(^|_)(pin|card|passphrase|secret|token|photographed)$")
"""Names of the fields that are never kept."""
OWN: Final = b" own"
"""Behind a pseudonym: the patient as the author of drafts."""
_POSTED: Final = web.RequestKey[Typed | None]("posted")
"""The texts of the form that is being served."""
DRAFTS_MAX: Final = 50
"""Of one person; beyond it the oldest goes."""


class Draft(Redacted, kw_only=True):
    """One, with the handles of whoever asks."""

    patient: bytes
    name: bytes
    action: str
    page: str
    title: str
    typed: Typed


class Restored(Redacted, kw_only=True):
    """A draft that a page shows."""

    name: bytes
    left: tuple[str, ...]
    """What was typed and has no field on the page now."""


def page_before(request: web.Request) -> str:
    """The address of this site's page from which a form was sent; empty if that is not known."""
    came = urlsplit(request.headers.get("Referer", ""))
    is_ours = came.netloc == request.host and not came.path.startswith("//")
    return came._replace(scheme="", netloc="").geturl() if is_ours else ""


def texts_posted(request: web.Request) -> Typed:
    """The texts of the form that is being served, with or without files."""
    return (request[_POSTED] if _POSTED in request else None) or texts_read(request)


async def texts_sent(request: web.Request) -> Typed:
    """The texts of a form that is not going to be served."""
    typed: dict[str, list[str]] = {}
    if request.content_type.startswith("multipart/"):
        async for name, file, raw in parts(request, BYTES_MAX, claims=False):
            if not file:
                typed.setdefault(name, []).append(raw.decode("utf-8", "replace"))
        return typed
    for name, value in (await request.post()).items():
        typed.setdefault(name, []).append(str(value))
    return typed


class DraftStore(Protocol):
    """Where an application keeps unsaved forms, each under a patient and a name."""

    def is_patient(self, subject: bytes) -> bool: ...
    def is_erased(self, patient: bytes) -> bool: ...
    async def keep(self, patient: bytes, fields: Typed, form: bytes = b"") -> None: ...
    async def drop(self, patient: bytes, form: bytes = b"") -> None: ...
    def forms(self, begins: bytes, patient: bytes = b"") -> list[tuple[bytes, bytes]]: ...
    def fields(self, patient: bytes, form: bytes = b"") -> Typed: ...


class Drafts:
    """The drafts of one site."""

    def __init__(self, node: Node, handles: Handles, store: DraftStore) -> None:
        self._store = store
        self._node = node
        self._handles = handles
        self._digest = Repeats(node).digest
        self._readers: dict[bytes, list[bytes]] = {}
        """By shared draft: who kept it last, then those who have opened it since."""

    def patient_author(self, typed: Typed) -> bytes:
        """The author, if a form is of a patient's own page; else empty."""
        return next(filter(_is_patient, self._named(typed, "for")), b"")

    async def keep(
        self, request: web.Request, typed: Typed, person: bytes, shared: bytes | None
    ) -> str:
        """Keep a form for ``person``, also while the node is locked; the address of its page.

        ``shared`` is its name if it is everybody's.
        """
        store, patient = self._store, self._patient(request, typed)
        fields = {name: values for name, values in typed.items() if not is_secret(name, person)}
        page = page_before(request) or request.path_qs
        is_typed = any(any(values) for name, values in fields.items() if name != FIELD)
        if store.is_erased(patient):
            return "/"
        if shared is not None:
            fields.pop(FIELD, None)
            if patient != NOBODY:
                await self._keep_shared(patient, fields, shared, person)
            return request.path_qs
        earlier = self._names_of_form(request, typed, person)
        if is_typed:
            for old in store.forms(self._of(person))[:-DRAFTS_MAX]:
                await store.drop(*old)
            name = earlier.pop() if earlier else self._new_name(request, typed, person)
            fields, title = self._with_token_and_title(request, patient, name, fields)
            about = [request.path_qs, page, title, *fields]
            await store.keep(patient, {**fields, ABOUT: about}, name)
        for name in earlier:
            await store.drop(patient, name)
        return page

    def _with_token_and_title(
        self, request: web.Request, patient: bytes, name: bytes, fields: dict[str, Sequence[str]]
    ) -> tuple[dict[str, Sequence[str]], str]:
        """A script's question, such as a running total, has neither: the draft's own stay."""
        kept: Typed = {}
        with suppress(Locked):
            kept = self._store.fields(patient, name)
        token = {FIELD: kept[FIELD]} if FIELD in kept else {}
        title = unquote(request.headers.get(HEADER, ""))[:100]
        return token | fields, title or (kept[ABOUT][2] if kept else "")

    async def _keep_shared(self, patient: bytes, fields: Typed, name: bytes, person: bytes) -> None:
        """A colleague's text that this person never saw stays in the draft, for its author."""
        readers, kept = self._readers.pop(patient + name, [person]), dict[str, Sequence[str]]()
        with suppress(Locked):
            kept |= self._store.fields(patient, name)
        aside = {key: kept.pop(key) for key in [*kept] if key.startswith(ASIDE)}
        if kept and person not in readers:
            aside[ASIDE + readers[0].hex()] = [json.dumps(kept)]
        aside.pop(ASIDE + person.hex(), None)
        self._readers = dict([*self._readers.items(), (patient + name, [person])][-DRAFTS_MAX:])
        await self._store.keep(patient, {**_without_aside(fields), **aside}, name)

    async def serve(
        self,
        request: web.Request,
        shared: bytes | None,
        page: Callable[[Sequence[bytes]], Awaitable[web.StreamResponse]],
        person: bytes = b"",
    ) -> web.StreamResponse:
        """What ``page`` answers to a form, given the keys of the form's drafts.

        A draft stays while its form comes back unsaved. One is made if the node locks meanwhile.
        """
        is_plain = not request.content_type.startswith("multipart/")
        typed = await texts_sent(request) if is_plain else None
        request[_POSTED] = typed
        disk, person = self._node.desk.disk, person or self._node.sessions.person
        rows, is_done = self._rows(request, typed, shared, person), False
        try:
            answer = await page(rows)
            is_done = answer.status < 400 and not _comes_back(answer, request, typed)
        except web.HTTPSeeOther:
            is_done = True
            raise
        except Locked:
            if typed and person:
                await self.keep(request, typed, person, shared)
            raise
        finally:
            del request[_POSTED]
            left = [] if shared is not None else self._rows(request, typed, None, person)
            for key in left if is_done else ():
                disk.stage(Space.LOCAL, key, None)
            if left and typed and not is_done:
                await self.keep(request, typed, person, shared)
        return answer

    def _rows(
        self, request: web.Request, typed: Typed | None, shared: bytes | None, person: bytes
    ) -> list[bytes]:
        """The keys of the drafts that sending this form finishes; ``None``: it was not read."""
        if shared is not None:
            return [PREFIX + self._patient(request, {}) + shared]
        if typed is None:
            found = self._store.forms(self._of(person) + self._address(request))
            return [PREFIX + patient + name for patient, name in found]
        patient = self._patient(request, typed)
        return [PREFIX + patient + name for name in self._names_of_form(request, typed, person)]

    def _names_of_form(self, request: web.Request, typed: Typed, person: bytes) -> list[bytes]:
        """The names of a person's drafts of this very form; an address may have several forms."""
        patient, names = self._patient(request, typed), []
        for _, name in self._store.forms(self._of(person) + self._address(request), patient):
            try:
                draft = self._read(patient, name)
                is_same = draft is not None and self._is_same_form(draft.typed, typed)
            except Locked:
                is_same = name == self._new_name(request, typed, person)
            names += [name] * is_same
        return names

    def _is_same_form(self, kept: Typed, typed: Typed) -> bool:
        """Compare by token, or else by subject and fields: a form that comes back has a new token.

        The pressed button does not count, and neither do a few rows or ticks more or less.
        """
        if FIELD in kept and kept[FIELD] == typed.get(FIELD):
            return True
        names = _field_names(kept)
        shares_most = 2 * len(names & typed.keys()) > len(names)
        return shares_most and self._subjects(kept) == self._subjects(typed)

    def resume(self, request: web.Request, patient: bytes, shared: bytes = b"") -> Typed:
        """Return a shared draft's fields, and put its confidentiality choices back on the page."""
        kept, person = self._store.fields(patient, shared), self._node.sessions.person
        fields, readers = _without_aside(kept), self._readers.get(patient + shared, [])
        if own := kept.get(ASIDE + person.hex()):
            fields = json.loads(own[0])
        elif person not in readers:
            readers.append(person)
        restore_choices(request, fields)
        return fields

    def count(self) -> int:
        """How many drafts this person has."""
        return len(self._store.forms(self._of(self._node.sessions.person)))

    def own(self, person: bytes = b"") -> Iterator[Draft]:
        """The drafts of ``person``, or of whoever is signed in, the oldest first."""
        for patient, name in self._store.forms(self._of(person or self._node.sessions.person)):
            if draft := self._read(patient, name):
                yield draft

    def _read(self, patient: bytes, name: bytes) -> Draft | None:
        if not (fields := self._store.fields(patient, name)):
            return None
        renewed = self._handles.renewed
        action, page, title, *names = map(renewed, fields[ABOUT])
        typed = {one: [*map(renewed, fields.get(one, [""]))] for one in names}
        return Draft(patient=patient, name=name, action=action, page=page, title=title, typed=typed)

    async def drop(self, name: bytes, person: bytes = b"") -> None:
        """Discard one of this person's drafts."""
        store = self._store
        for patient, found in store.forms(self._of(person or self._node.sessions.person)):
            if found == name:
                await store.drop(patient, name)

    def restored(
        self, request: web.Request, page: str, person: bytes = b""
    ) -> tuple[str, list[Restored]]:
        """The page with this person's drafts in its forms."""
        result = []
        for draft in self.own(person):
            forms = [(_fit(draft, e, request.path_qs), e) for e in form_filler.FORM.finditer(page)]
            fit, form = max(forms, key=lambda pair: pair[0], default=(0, None))
            left = draft.typed
            if fit and form and not _is_answered(request, form[0]):
                hidden = form_filler.hidden_in(form[0])
                text, left = form_filler.filled(
                    form[0], {n: v for n, v in left.items() if n not in hidden}
                )
                for token in draft.typed.get(FIELD, ())[:1]:  # its first tab may still be sent
                    text = text.replace(hidden[FIELD][0], escape(token))
                page = in_sight(page[: form.start()]) + _as_begun(text, draft) + page[form.end() :]
            elif request.method != "GET" or draft.page != request.path_qs:
                continue
            values = (
                one for name in left if name not in (FIELD, SHOWN, BUTTON) for one in left[name]
            )
            shown = tuple(one for one in values if one and not self._handles.named(one))
            result.append(Restored(name=draft.name, left=shown))
        return page, result

    def _of(self, person: bytes) -> bytes:
        return DRAFT + self._digest(person)[:8]

    def _address(self, request: web.Request) -> bytes:
        return self._digest(self._handles.lasting(request.path_qs))[:8]

    def _new_name(self, request: web.Request, typed: Typed, person: bytes) -> bytes:
        names = repr(sorted(_field_names(typed))).encode()
        which = self._digest(names, *sorted(self._subjects(typed)))
        return self._of(person) + self._address(request) + which[:8]

    def _subjects(self, typed: Typed) -> set[bytes]:
        return {each for name in ("for", "who", "entry") for each in self._named(typed, name)}

    def _named(self, typed: Typed, name: str) -> list[bytes]:
        return self._handles.named(" ".join(typed.get(name, ())))

    def _patient(self, request: web.Request, typed: Typed) -> bytes:
        named = [*self._handles.named(request.path_qs), *self._named(typed, "for")]
        named = [each[: len(NOBODY)] if _is_patient(each) else each for each in named]
        return next(filter(self._store.is_patient, named), NOBODY)


def _field_names(typed: Typed) -> set[str]:
    """The names that tell a form from the others of its page."""
    return {name for name in typed if name not in (FIELD, SHOWN, BUTTON, "for")}


def _without_aside(fields: Typed) -> Typed:
    return {name: each for name, each in fields.items() if not name.startswith(ASIDE)}


def _is_patient(author: bytes) -> bool:
    return author[len(NOBODY) :] == OWN


def is_secret(field: str, author: bytes = b"") -> bool:
    """Whether a field is never kept. A patient's ``words`` are no passphrase."""
    return SECRET.search(field) is not None and not (field == "words" and _is_patient(author))


def _as_begun(form: str, draft: Draft) -> str:
    """A draft's changes are changes of what its form showed then, and not of today's values."""
    now, then = form_filler.hidden_in(form).get(SHOWN), draft.typed.get(SHOWN)
    return form.replace(f'"{now[0]}"', f'"{escape(then[0])}"') if now and then else form


def _fit(draft: Draft, form: re.Match[str], here: str) -> int:
    return fit_of(form, draft.action, draft.typed, here=here) or 0


def fit_of(form: re.Match[str], action: str, typed: Typed, *, here: str) -> int | None:
    """How many of the fields that were sent to ``action`` a form has; ``None`` for another form."""
    if form_filler.attributes(form[1]).get("action", here) != action:
        return None
    hidden = form_filler.hidden_in(form[0])
    shown = form_filler.names_in(form[0])
    for name, values in hidden.items():
        if name not in (FIELD, SHOWN, *shown) and [*typed.get(name, values)] != values:
            return None
    return len(shown & typed.keys())


def _is_answered(request: web.Request, form: str) -> bool:
    """Whether the page has filled this form itself, from what was just sent."""
    if request.method == "GET":
        return False
    posted = request.get(_POSTED)
    return posted is None or not form_filler.names_in(form).isdisjoint(posted)


def _comes_back(answer: web.StreamResponse, request: web.Request, typed: Typed | None) -> bool:
    """Whether the answer asks again for several of the fields that were sent."""
    if not isinstance(answer, web.Response) or answer.content_type != "text/html":
        return False
    for form in form_filler.FORM.finditer(answer.text or ""):
        names = form_filler.names_in(form[0])
        is_same = form_filler.attributes(form[1]).get("action", request.path_qs) == request.path_qs
        if is_same and len(names if typed is None else names & typed.keys()) > 1:
            return True
    return False


def in_sight(before: str) -> str:
    """The page up to a form, with each fold open in which that form stands."""
    around = list[re.Match[str]]()
    for tag in re.finditer(r"<(/?)details\b[^>]*>", before):
        around = around[:-1] if tag[1] else [*around, tag]
    for tag in reversed(around):
        before = before[: tag.start()] + form_filler.unfolded(tag[0]) + before[tag.end() :]
    return before
