"""Every role against every command, route, form and button: all follow the operation's roles.

What lies behind the checks is replaced by a marker, so that nothing is founded, erased or sent.
"""

from __future__ import annotations

import ast
import inspect
import re
from collections import defaultdict
from pathlib import Path
from traceback import walk_stack
from typing import Any

import aiohttp
import pytest
from aiohttp import web

from p2pmed.app.staff.staff_roles import keep_roles
from p2pmed.app.web.pages.site import Site
from p2pmed.errors import ConfigError, Denied, Invalid
from p2pmed.functions.function import DeclaredOperation, act, admitting
from p2pmed.functions.hooks import load
from p2pmed.functions.roles import ALL_STAFF, CARE, EVERY_ROLE, StaffRole
from p2pmed.node.functions import all_functions
from p2pmed.node.hosting.services import Services
from p2pmed.node.operations import Arguments, operation_of

ACTS = {
    each.operation: (function, each) for function in all_functions() for each in function.acts()
}
REACHED, NAME, WORDS = "reached", "Ma Aye", "seven other words"


async def _sign_in(clinic: Any, *roles: StaffRole) -> None:
    await clinic.node.service("staff").add(NAME, words=WORDS, roles=roles or EVERY_ROLE)
    await clinic.post("/signin", person=NAME, words=WORDS, to="/find")


class Pages:
    """The site of a test, and the source file that added each of its pages."""

    site: Site
    files: dict[str, str]


@pytest.fixture
def pages(monkeypatch: pytest.MonkeyPatch) -> Pages:
    """Request it before ``clinic``. The place offers every function."""
    found, add = Pages(), Site.add
    found.files = {}

    async def call(*_: Any) -> None:
        raise ConfigError(REACHED)

    async def reached(request: web.Request) -> web.Response:
        return web.Response(text=REACHED)

    def added(site: Site, path: str, page: Any, *, changes: Any = None, **more: Any) -> None:
        found.site = site
        callers = (each.f_code.co_filename for each, _ in walk_stack(inspect.currentframe().f_back))
        found.files[path] = next(each for each in callers if not each.endswith("storeroom.py"))
        if not path.startswith("/acts"):
            page, changes = reached, changes and reached
        add(site, path, page, changes=changes, **more | {"shared": None, "otherwise": None})

    def show(site: Site, request: Any, template: str, status: int = 200, **words: Any) -> Any:
        return web.Response(text=f"{template} {words.get('title', '')}", status=status)

    monkeypatch.setattr(DeclaredOperation, "call", call)
    monkeypatch.setattr(Site, "add_on_demand", lambda site, hook, _: load(hook)(site))
    monkeypatch.setattr(Site, "add", added)
    monkeypatch.setattr(Site, "show", show)
    monkeypatch.setattr(Services, "_is_offered", lambda *_: True)
    return found


@pytest.mark.timeout(300)  # thousands of requests, beside other tests
async def test_every_role_meets_the_same_check_everywhere(pages: Pages, clinic: Any) -> None:
    node, site, wrong = clinic.node, pages.site, []
    await _sign_in(clinic)
    token = {"Authorization": f"Bearer {node.tokens.create('own', staff=NAME, may=('*',)).secret}"}
    served = {each.operation for function in node.offered() for each in function.acts()}
    assert len(served) > 500

    async def command(name: str) -> bool:
        with pytest.raises((Denied, ConfigError)) as ended:
            await operation_of(node, name)(node, Arguments({}), lambda told: None)
        return not isinstance(ended.value, Denied)

    async def route(name: str) -> bool:
        async with clinic.client.post(f"/v1/{name}", json={}, headers=token) as answer:
            assert answer.status == 403 or (await answer.json())["title"] == REACHED, name
            return bool(answer.status != 403)

    async def sent(path: str, **form: str) -> bool:
        _, _, text = await clinic.post(path, **form)
        assert text.startswith((REACHED, "act.html")) or "one of these roles" in text, (path, text)
        return not text.startswith("sorry.html")

    for role in StaffRole:
        keep_roles(node.sessions.folder, NAME, [role])
        for name, (_, each) in ACTS.items():
            faces = {"command": await command(name)}
            if name in served:
                faces |= {"route": await route(name), "form": await sent(f"/acts/{name}")}
            wrong += [
                (role, name, face) for face, may in faces.items() if may != (role in each.roles)
            ]
        for path, access in site.access.items():
            if path.startswith("/acts"):
                continue
            reads, at = role in site.roles(access.readers), re.sub(r"\{[^/]*\}", "1", path)
            async with clinic.client.get(at) as page:
                wrong += [(role, path)] if (await page.text() == REACHED) != reads else []
            for button, name in access.buttons.items():
                if await sent(at, act=button) != (reads and role in ACTS[name][1].roles):
                    wrong.append((role, name, path, button))
    assert not wrong


async def test_a_page_is_no_stricter_than_the_operations_that_it_calls(
    pages: Pages, clinic: Any
) -> None:
    """Of its readers, whoever may do a change by command can send one of that file's forms."""
    site, readers, senders = pages.site, defaultdict(set), defaultdict(set)
    for path, access in site.access.items():
        reading = site.roles(access.readers)
        if access.buttons:
            readers[pages.files[path]] |= reading
            senders[pages.files[path]] |= {
                role for name in access.buttons.values() for role in ACTS[name][1].roles & reading
            }
    changes = {(f.attribute, each.method): each for f, each in ACTS.values() if each.changes}
    for file, reading in readers.items():
        for call in ast.walk(ast.parse(Path(file).read_text(encoding="utf-8"))):
            if isinstance(call, ast.Attribute) and (
                called := changes.get(tuple(ast.unparse(call).split(".")[-2:]))
            ):
                assert called.roles & reading <= senders[file], (file, called.operation)


async def test_no_page_can_call_an_operation_without_its_roles_being_asked() -> None:
    """Also one that forgot to declare the button. No built-in operation relies on a default."""

    def refuse(roles: Any) -> None:
        raise Denied("", hint=" ".join(sorted(roles)))

    for name, (function, each) in ACTS.items():
        method = getattr(function.load(), each.method)
        assert method.__p2pmed_act__.roles, f"{name}: write @act(ROLES, ...)"
        assert not each.writes or each.roles != ALL_STAFF, name
        while method.__code__.co_filename.endswith("parts.py"):  # passed on to a part
            method = method.__wrapped__
        with admitting(refuse), pytest.raises(Denied) as refused:
            await method(None)
        assert refused.value.hint.split() == sorted(each.roles), name


async def test_no_page_has_roles_of_its_own(pages: Pages, clinic: Any) -> None:
    """Each names the operations whose roles open it: write ``readers="visits.today"``."""
    for path, access in pages.site.access.items():
        assert isinstance(access.readers, str), path
        assert set(access.readers.split()) <= ACTS.keys(), path


async def test_only_the_call_of_the_page_itself_is_asked() -> None:
    class Beds:
        @act(CARE, does="Admit")
        async def admit(self) -> None:
            await self.count()

        @act(frozenset({StaffRole.STOREKEEPER}), does="Count")
        async def count(self) -> None:
            pass

    asked: list[Any] = []
    with admitting(asked.append):
        await Beds().admit()
    await Beds().count()
    assert asked == [CARE]


async def test_a_button_in_a_form_with_files_is_checked_too(clinic: Any) -> None:
    """A storekeeper checks a pack, and gives none to a patient."""
    await _sign_in(clinic, StaffRole.STOREKEEPER)
    for button, is_refused in (("give", True), ("check", False)):
        form = aiohttp.FormData({"act": button, "scan": "1"}, default_to_multipart=True)
        headers = {"Origin": clinic.origin}
        async with clinic.client.post("/medicines", data=form, headers=headers) as page:
            assert ("one of these roles" in await page.text()) == is_refused


@pytest.mark.parametrize(
    ("operation", "page", "field", "form"),
    [
        ("waste.seal", "/waste", "number", {"act": "seal", "kind": "sharps", "weight": "2"}),
        ("waste.treat", "/waste", "how", {"act": "treat"}),
    ],
)
async def test_a_page_has_the_limits_of_the_command(
    clinic: Any, operation: str, page: str, field: str, form: dict[str, str]
) -> None:
    """Whether its button is dispatched, or calls the service itself."""
    node, long = clinic.node, {**form, field: "7" * 65}
    with pytest.raises(Invalid) as refused:
        await operation_of(node, operation)(node, Arguments(long), lambda told: None)
    status, _, text = await clinic.post(page, **long)
    [limit] = re.findall(r"at most \d+ characters", str(refused.value))
    assert (status, limit in text) == (400, True)
