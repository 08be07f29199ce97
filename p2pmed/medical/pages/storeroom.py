"""What the storekeeper's pages share: each button does one act, and the page shows its result."""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import AsyncExitStack
from typing import Any, TypeAlias

from aiohttp import web
from multidict import MultiDict

from p2pmed.app.web.pages.operation_forms import value_of
from p2pmed.app.web.pages.outcomes import ID
from p2pmed.errors import P2pmedError
from p2pmed.functions.answers import Written, plain
from p2pmed.functions.columns import verdict_lines
from p2pmed.functions.roles import ALL_STAFF, StaffRoles
from p2pmed.identity.persons import Signer
from p2pmed.medical.node_types import Node
from p2pmed.medical.pages.form_page import FormPage, add_form
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.supply.stockbook import UnfitLot
from p2pmed.node.functions import operation_named
from p2pmed.node.operations import Arguments, carry_out
from p2pmed.sentences import say, values_of
from p2pmed.values import Redacted, replace

StoreroomForm: TypeAlias = Mapping[str, str]
"""What was typed; a field that the page does not have is empty."""


class ButtonResult(Redacted, kw_only=True):
    """What came of the last press of a button."""

    done: bool = False
    success: str = ""
    """What the button has done, in a sentence."""
    lines: tuple[str, ...] = ()
    """What was written down, and what to look at."""
    fault: P2pmedError | None = None
    question: tuple[str, ...] = ()
    """What the button would do, where it waits for a yes."""
    found: Any = None
    """What was asked for, where nothing was written."""

    @property
    def is_unfit(self) -> bool:
        """Whether somebody has to say that goods which nobody should use have gone already."""
        return isinstance(self.fault, UnfitLot)


Act = Callable[[Site, StoreroomForm], Awaitable[ButtonResult]]
Shows = Callable[[web.Request], Awaitable[dict[str, Any]]]
"""What the template is given beside ``told`` and ``typed``; ``template`` names another one."""


class OperationButton:
    """A button that does ``operation``; its value is the operation's last word, or ``value``.

    Each argument comes from the field of its own name, or of the name that ``fields`` gives, or
    from ``fixed``. Several values stand on lines, or have the pattern ``between`` between them.
    A button whose form is not so simple has its own ``press``. ``success`` says what it has done.
    """

    def __init__(
        self,
        operation: str,
        press: Act | None = None,
        *,
        value: str = "",
        fixed: Mapping[str, Any] | None = None,
        between: str = "",
        success: str = "",
        **fields: str,
    ) -> None:
        self.operation, self.value = operation, value or operation.partition(".")[2]
        self.press, self.success = press or self._dispatch, success
        self._fixed, self._fields, self._between = fixed or {}, fields, between

    async def _dispatch(self, site: Site, typed: StoreroomForm) -> ButtonResult:
        found = operation_named(self.operation, site.functions)
        assert found, self.operation
        function, operation = found
        values = dict(self._fixed)
        for each in operation.parameters:
            if text := typed[self._fields.get(each.name, each.name)]:
                is_handle = each.says.find is not None and text in site.handles
                text = site.handles.patient(text).hex() if is_handle else text
                if each.many and self._between:
                    text = "\n".join(re.split(self._between, text))
                values.setdefault(each.name, value_of(each, text, MultiDict()))
        arguments = Arguments(values, local=False)
        answer = await carry_out(function, operation, site.node, arguments, lambda progress: None)
        if not operation.writes:
            return ButtonResult(done=True)
        if not operation.is_good(answer):
            return ButtonResult(lines=(say(answer["meaning"]),))
        return ButtonResult(done=True, lines=_for_people(operation.lines(answer), answer))


def asking_first(
    result_of: Callable[[Site, StoreroomForm], Awaitable[Sequence[str]]], button: OperationButton
) -> OperationButton:
    """Make a button show its result and wait for a yes, whenever ``result_of`` gives any lines."""

    async def press(site: Site, typed: StoreroomForm) -> ButtonResult:
        if not typed["agreed"] and (lines := await result_of(site, typed)):
            return ButtonResult(question=tuple(lines))
        return await button.press(site, typed)

    return OperationButton(button.operation, press, value=button.value, success=button.success)


def add_storeroom_page(
    site: Site,
    path: str,
    template: str,
    buttons: Sequence[OperationButton],
    shows: Shows,
    scan: str,
    readers: str | None = None,
) -> None:
    """A page and its forms; ``scan`` is the field for a code that was photographed.

    The fields that a form names in ``keep`` stay filled after it has done its work.
    """

    async def show(page: FormPage) -> web.StreamResponse:
        shown = {"template": template, **await shows(page.request)}
        return page.show(told=ButtonResult(fault=page.fault), **shown)

    async def press(page: FormPage) -> None:
        if button := next((each for each in buttons if each.value == page.typed["act"]), None):
            kept = {name: page.typed[name] for name in page.typed["keep"].split()}
            show_result(page, replace(await button.press(site, page.typed), success=button.success))
            page.typed.update(kept)

    does = {each.value: each.operation for each in buttons}
    add_form(site, path, show, press, scan, does=does, readers=readers)


def show_result(page: FormPage, result: ButtonResult) -> None:
    """Show what came of a button; a form that has done its work is emptied."""
    if result.done and not result.fault:
        page.done()
    page.results["told"], page.fault = result, result.fault


def button_result(
    answer: Any, words: Callable[[Mapping[str, Any]], list[str]] | None = None
) -> ButtonResult:
    """An answer in lines; where the ledger refuses, why."""
    written = answer if isinstance(answer, Written) else Written(receipt=answer)
    if not written.receipt.verdict.applied:
        return ButtonResult(lines=(say(written.receipt.meaning),))
    result = plain(written)
    lines = words(result) if words and written is answer else []
    return ButtonResult(done=True, lines=_for_people(lines, result))


def _for_people(lines: Sequence[str], answer: Mapping[str, Any]) -> tuple[str, ...]:
    """Without the receipt, and the line that gives an id for the next command: pages have lists."""
    ids = [[e[:8]] for e in answer.values() if isinstance(e, str) and ID.fullmatch(e)]
    usual = verdict_lines(answer)
    return tuple(each for each in lines if each not in usual and values_of(each) not in ids)


async def second_person(
    node: Node, typed: StoreroomForm, stack: AsyncExitStack
) -> tuple[Signer, ...]:
    """Who signs beside whoever is signed in, by name and PIN; nobody if no name was chosen."""
    if not typed["second"]:
        return ()
    signing = node.sessions._device_staff.signing(typed["words"], typed["second"])
    return (await stack.enter_async_context(signing),)


def staff_of(site: Site, roles: StaffRoles = ALL_STAFF) -> list[str]:
    """Names of those with one of ``roles`` who can sign beside whoever is signed in."""
    return [
        each.name
        for each in site.node.sessions._device_staff.colleagues(roles)
        if not each.anonymous
    ]
