"""The judge of "the way in decides only the wording".

A ``Situation`` is made on a new clinic for each way in, with no option: a Python call, the real
command line, HTTP and the operation's form. Every way must give the same verdict and store the
same. A file in ``tests/ways/`` names its situations, and ends with::

    test_every_way = judge(SITUATIONS)
"""

from __future__ import annotations

import asyncio
import contextlib
import html
import inspect
import io
import json
import os
import re
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from unittest import mock

import aiohttp
import pytest
from served_pages import pages_of
from ways_in import http_way

import p2pmed
from p2pmed.cli import main
from p2pmed.cli.codes import PIN_VARIABLE
from p2pmed.cli.table import read_table
from p2pmed.errors import P2pmedError
from p2pmed.functions.arguments import Arguments
from p2pmed.node.functions import all_functions, operation_named

PASSPHRASE = "six plain words open this home"


@dataclass(frozen=True)
class Refusal:
    """What a way answered instead of doing it. A page shows no code."""

    text: str
    code: str | None = None
    advice: str | None = field(default=None, compare=False)
    """What a program is told to pass: the error's field and hint."""


@dataclass(frozen=True)
class Clinic:
    """One laptop that has joined as the README shows, and has done nothing else."""

    node: p2pmed.Node
    home: Path


Values = dict[str, Any]
Way = Callable[[Clinic, str, Values], Awaitable[Refusal | None]]


@dataclass(frozen=True, kw_only=True)
class Situation:
    """One request, and what must come of it by every way in."""

    operation: str
    """Such as ``medicines.give``."""
    arrange: Callable[[p2pmed.Node], Awaitable[Values]]
    """Prepares the clinic, and returns the operation's arguments as HTTP takes them."""
    stored: Callable[[p2pmed.Node, Values], Awaitable[Any]]
    """Reads what the request may have changed."""
    leaves: Any
    """What ``stored`` must then give."""
    refusal: Refusal | None = None
    """Part of its sentence or hint, and its code; ``None`` if the request is carried out."""
    answer: Values = field(default_factory=dict)
    """The further arguments with which a refused request is then carried out."""
    answer_leaves: Any = None
    role: str = "clinic"
    """Of the laptop: ``clinic``, or another such as ``county``."""
    ways: Mapping[str, Way | None] = field(default_factory=dict)
    """Further ways, such as a page of its own. ``None`` leaves out a way that it does not have."""


def _operation(name):
    return operation_named(name, all_functions())


async def _as_python(node, act, values):
    """Texts and numbers are passed as they are, so that the call itself checks them."""
    given, arguments = {}, Arguments(values)
    for each in (e for e in act.parameters if e.name in values):
        is_plain = each.type in (str, int, bool) and not each.says.find
        given[each.argument] = (
            values[each.name] if is_plain else await each.take(node.desk, arguments, given)
        )
    return given


async def by_call(clinic, operation, values):
    """Only the named arguments are passed, so the method's own defaults hold."""
    function, act = _operation(operation)
    method = getattr(clinic.node.services.serving(function), act.method)
    try:
        answer = method(**await _as_python(clinic.node, act, values))
        if inspect.isawaitable(answer):
            answer = await answer
    except P2pmedError as error:
        return Refusal(error.with_hint, error.code, f"{error.field} {error.hint}")
    receipt = getattr(answer, "receipt", answer)
    is_refused = isinstance(receipt, p2pmed.Receipt) and not receipt.verdict.applied
    return Refusal(receipt.meaning, receipt.verdict.code) if is_refused else None


def _refused_by_ledger(told):
    is_refused = told.get("verdict", "applied") != "applied"
    return Refusal(told["meaning"], told["verdict"]) if is_refused else None


async def by_command(clinic, operation, values):
    """The command line itself, which asks the running node."""
    family, command = next(
        (row["name"], act)
        for row in read_table().values()
        for act in row["acts"]
        if act["operation"] == operation
    )
    words, environment = [*[family] * (not command["alone"]), command["name"]], {}
    for row in (each for each in command["parameters"] if each["name"] in values):
        if row.get("form") == "secret" and "file" not in row:
            environment[PIN_VARIABLE] = values[row["name"]]
            words += [f"--{row['name']}"] * ("needed" not in row)
        else:
            words += _typed(row, values[row["name"]], clinic.home.parent)
    printed = io.StringIO()
    with contextlib.redirect_stdout(printed), mock.patch.dict(os.environ, environment):
        status = await asyncio.to_thread(main, [*words, "--home", str(clinic.home), "--json"])
    told = json.loads(printed.getvalue())
    if "error" in told:
        return Refusal(f"{told['error']} {told['hint']}", told["code"])
    refusal = _refused_by_ledger(told)
    assert bool(status) == bool(refusal), told
    return refusal


def _typed(row, value, folder):
    """One argument as it is typed. A document or a secret is put into a file."""
    option = row.get("file") or row.get("option", "").partition(" ")[0]
    if row.get("form") in ("secret", "table", "text", "json"):
        text = value if isinstance(value, str) else value.get("csv") or json.dumps(value)
        (value := folder / f"{row['name']}.txt").write_text(text, encoding="utf-8")
    if "decision" in row:
        return [f"--{option}", "on" if value else "off"]
    if "flag" in row and option:
        return [f"--{option}"] * value
    every = [*map(str, value if isinstance(value, list) else [value])]
    return [word for each in every for word in (f"--{option}", each)] if option else every


async def by_http(clinic, operation, values):
    async with (
        http_way(clinic.node) as (_, client),
        client.post(f"/v1/{operation}", json=values) as answer,
    ):
        told = await answer.json()
    if answer.ok:
        return _refused_by_ledger(told)
    return Refusal(f"{told['title']} {told['detail']}", told["code"])


async def by_form(clinic, operation, values):
    """The operation's form, as it is first shown, with only these fields filled in."""
    path = f"/acts/{operation}"
    async with pages_of(clinic.node, PASSPHRASE) as pages:
        fields = form_fields(await pages.get(path), "multipart/form-data")
        fields |= {name: _entered(value) for name, value in values.items()}
        status, page = await send(pages, path, fields)
        if 'name="agreed"' in page:  # "If what you entered is right, press the button again."
            agreed = form_fields(page, 'name="agreed"')["agreed"]
            status, page = await send(pages, path, fields | {"agreed": agreed})
    return refusal_on(status, page)


def _entered(value):
    if isinstance(value, bool):
        return ["yes" if value else "no"]
    if isinstance(value, dict):
        return [value.get("csv") or json.dumps(value)]
    return [*map(str, value if isinstance(value, list) else [value])]


def form_fields(page, marker):
    """What a browser sends of the unchanged form whose HTML contains ``marker``."""
    form = next(each for each in re.findall(r"(?s)<form\b.*?</form>", page) if marker in each)
    found = {}
    for tag, pairs, inner in re.findall(
        r""
        r""
        r""
        r"(?s)<(input|select|textarea)\b([^>]*)>(?:(?<=>)((?:(?!<input|<select|<textarea).)*?)</\1>)?",
        form,
    ):
        has = {key: html.unescape(text) for key, text in re.findall(r' (\w+)="([^"]*)"', pairs)}
        kind = has.get("type")
        if kind == "file" or (kind in ("checkbox", "radio") and " checked" not in pairs):
            continue
        if tag == "select":
            texts = re.findall(r'value="([^"]*)" selected', inner)
            texts = texts or re.findall(r'value="([^"]*)"', inner)[: " multiple" not in pairs]
        else:
            texts = [inner if tag == "textarea" else has.get("value", "on" * (kind == "checkbox"))]
        if "name" in has:
            found.setdefault(has["name"], []).extend(map(html.unescape, texts))
    return found


async def send(pages, path, fields, files=()):
    """Post a form: the status, and the page on which it ends."""
    data = aiohttp.FormData(default_to_multipart=path.startswith(("/acts/", "/tables/")))
    for name, texts in fields.items():
        for text in texts:
            data.add_field(name, text)
    for name, text in dict(files).items():
        data.add_field(name, text.encode(), filename=f"{name}.csv")
    async with pages.client.post(path, data=data, headers={"Origin": pages.origin}) as answer:
        return answer.status, await answer.text()


def words_of(page):
    shown = re.sub(r"(?s)<(svg|datalist|head)\b.*?</\1>|<[^>]*>", " ", page)
    return " ".join(html.unescape(shown).split())


def refusal_on(status, page):
    assert status in (200, 400, 403, 409), words_of(page)
    return None if status == 200 else Refusal(words_of(page))


async def by_load(clinic, operation, values):
    """``tables.load``, which reads a file as its preview shows it."""
    return await by_call(clinic, "tables.load", {"kind": operation, "file": values["table"]})


async def by_preview_page(clinic, operation, values):
    """Upload the file, and confirm the preview if it offers that."""
    path = f"/tables/{operation}"
    async with pages_of(clinic.node, PASSPHRASE) as pages:

        async def finished(fields, files=()):
            page = (await send(pages, path, fields, files))[1]
            while "<progress" in page:  # each request waits for the work
                page = await pages.get(path)
            return page

        page = await finished({}, {"file": values["table"]})
        if 'name="act" value="load"' in page:
            page = await finished(form_fields(page, 'id="preview"') | {"act": ["load"]})
    return None if "<b>Saved.</b>" in page else Refusal(words_of(page))


TABLE_WAYS = {"tables.load": by_load, "the preview page": by_preview_page}
"""The further ways of an operation whose argument ``table`` is a spreadsheet."""
WAYS = {"call": by_call, "command": by_command, "HTTP": by_http, "form": by_form}


@contextlib.asynccontextmanager
async def new_clinic(folder, role="clinic"):
    county, home = folder / "county", folder / "east"
    with mock.patch.dict(os.environ, P2PMED_CHEAP_KEYSTORE="1"):
        p2pmed.invite(county, role="county", place="shan", passphrase=PASSPHRASE)
        invitation = None
        if role == "county":
            home = county
        else:
            invitation = p2pmed.invite(county, role=role, place="shan/mu", passphrase=PASSPHRASE)
        async with p2pmed.join(home, invitation, passphrase=PASSPHRASE, loopback=True) as node:
            yield Clinic(node, home)


async def must_hold(situation, way, clinic):
    async def must_give(values, refusal, leaves):
        found = await way(clinic, situation.operation, values)
        if refusal is None:
            assert found is None, found
        else:
            assert found is not None, "it was carried out"
            assert refusal.text.casefold() in found.text.casefold(), found
            assert None in (found.code, refusal.code) or found.code == refusal.code, found
            if situation.answer and found.advice is not None:
                named = found.advice.replace("-", "_")
                assert any(each.removesuffix("s") in named for each in situation.answer), found
        stored = await situation.stored(clinic.node, values)
        assert stored == leaves, f"it left {stored!r}, not {leaves!r}"

    values = await situation.arrange(clinic.node)
    await must_give(values, situation.refusal, situation.leaves)
    if situation.answer:
        await must_give(values | situation.answer, None, situation.answer_leaves)


def judge(situations: Mapping[str, Situation]):
    """Make the test of each situation by each of its ways."""
    cases = [
        pytest.param(situation, way, id=f"{name}, by {called}")
        for name, situation in situations.items()
        for called, way in {**WAYS, **situation.ways}.items()
        if way is not None
    ]

    @pytest.mark.parametrize(("situation", "way"), cases)
    async def test_every_way(situation, way, tmp_path):
        async with new_clinic(tmp_path, situation.role) as clinic:
            await must_hold(situation, way, clinic)

    return test_every_way
