"""The pages of an insurer's books.

``/payments`` has what is owed and the payments, ``/payments/bank`` the statements and balances, and
``/payments/quarters`` the seals. Each shows the insurer, a provider and an auditor their own part.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, Final, TypeAlias

from aiohttp import web

from p2pmed.app.web.pages.rights import members_with, place_named
from p2pmed.functions.columns import money_text, plain_money
from p2pmed.functions.importing.vocabulary import vocabulary
from p2pmed.functions.sheet_files import Account
from p2pmed.functions.typed_dates import DateOrder
from p2pmed.functions.typed_lookups import own_place
from p2pmed.kinds.roles import CARE_ROLES, OVERSEER_ROLES
from p2pmed.medical.insurance.payments import formatters
from p2pmed.medical.insurance.payments.books import quarter_of, quarter_text
from p2pmed.medical.insurance.payments.rules import PAY_TO, journal_row
from p2pmed.medical.insurance.payments.service import KINDS_OF_LINE, read_reason
from p2pmed.medical.pages.downloads import download
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import (
    ButtonResult,
    OperationButton,
    StoreroomForm,
    add_storeroom_page,
    button_result,
)
from p2pmed.mesh.membership import member
from p2pmed.mesh.successors import with_predecessors
from p2pmed.values import asdict, replace

SHOWN_MAX: Final = 200
COLUMNS: Final = ("date", "amount", "in", "out", "balance")
Shows: TypeAlias = Callable[[Site], Awaitable[dict[str, Any]]]


def add_payments(site: Site) -> None:
    """The three pages, and the file of orders for the bank."""

    def showing(shows: Shows) -> Callable[[web.Request], Awaitable[dict[str, Any]]]:
        async def shown(request: web.Request) -> dict[str, Any]:
            await site.node.desk.catch_up()
            own = member(site.node.state(), site.node.key)
            return await shows(site) | {
                "insurer": site.node.payments.is_insurer(),
                "provider": own is not None and not CARE_ROLES.isdisjoint(own.roles),
                "money": money_text,
                "words": formatters,
                "most": SHOWN_MAX,
            }

        return shown

    async def orders(request: web.Request) -> web.StreamResponse:
        language = site.file_language(request)
        # Programs read the untranslated file, and know a provider by its place.
        payee = partial(place_named, site.node) if language else str
        rows = [
            (
                e.reference,
                e.day,
                payee(e.provider),
                Account(e.account),
                plain_money(e.amount, e.currency),
                e.currency,
            )
            for e in (await site.node.payments.owed()).payments
            if e.state == "ordered" and e.reference in request.query.getall("r", [e.reference])
        ]
        head = "reference", "date", "provider", "account", "amount", "currency"
        called = vocabulary("orders", language).heading
        return await download([[*map(called, head)], *rows], language, "payments", "csv")

    space = partial(add_storeroom_page, site, scan="")
    paying = [
        OperationButton("payments.pay", _pay),
        OperationButton("payments.confirm"),
        OperationButton("payments.fail", _fail),
        OperationButton("payments.account", number="account"),
    ]
    space("/payments", "payments.html", paying, showing(_owed), readers="payments.owed")
    matching = [OperationButton("payments.match", _match), OperationButton("payments.unmatch")]
    space(
        "/payments/bank", "payments_bank.html", matching, showing(_books), readers="payments.books"
    )
    sealing = [
        OperationButton("payments.seal", _seal),
        OperationButton("payments.share"),
        OperationButton("payments.check", _check),
        OperationButton("payments.attest"),
    ]
    space(
        "/payments/quarters",
        "payments_quarters.html",
        sealing,
        showing(_seals),
        readers="payments.seals",
    )
    site.add("/payments/orders.csv", orders, readers="payments.books")


async def _owed(site: Site) -> dict[str, Any]:
    row = PAY_TO.get(site.node.state(), own_place(site.node.desk).encode())
    return {"found": await site.node.payments.owed(), "account": row.account if row else ""}


async def _books(site: Site) -> dict[str, Any]:
    payments = site.node.payments
    return {
        "found": await payments.books(),
        "debts": await payments.owed(),
        "texts": payments.texts,
    }


async def _seals(site: Site) -> dict[str, Any]:
    now = quarter_of(site.node.desk.days.this_day())
    sealed = journal_row(site.node.state(), site.node.payments.own_books).sealed
    return {
        "found": site.node.payments.seals(),
        "quarters": [quarter_text(each) for each in range(now - 1, max(sealed, now - 9), -1)],
        "auditors": members_with(site.node, *OVERSEER_ROLES),
        "own": site.node.payments.own_books,
        "readers": with_predecessors(site.node.state(), site.node.key),
    }


async def _pay(site: Site, typed: StoreroomForm) -> ButtonResult:
    answer = await site.node.payments.pay(
        typed["provider"] or None, amount=typed["amount"], currency=typed["currency"]
    )
    return replace(button_result(answer), found=answer.payments)


async def _fail(site: Site, typed: StoreroomForm) -> ButtonResult:
    reason = read_reason(typed["reason"] or "not-paid")
    return button_result(await site.node.payments.fail(typed["reference"], reason))


def _file(typed: StoreroomForm) -> dict[str, Any]:
    """What the form says of a statement's file."""
    return {
        "bank": typed["bank"],
        "currency": typed["currency"],
        "columns": tuple(f"{name}={typed[name]}" for name in COLUMNS if typed[name]),
        "dates": next((each for each in DateOrder if each.value == typed["dates"]), None),
    }


async def _match(site: Site, typed: StoreroomForm) -> ButtonResult:
    sort, _, name = typed["as"].partition(":")
    answer = await site.node.payments.match(
        typed["line"],
        payments=(name,) if sort == "payment" else (),
        provider=name if sort == "provider" else None,
        kind=KINDS_OF_LINE.get(sort),
        fee=bool(typed["fee"]),
    )
    return button_result(answer)


async def _seal(site: Site, typed: StoreroomForm) -> ButtonResult:
    answer = await site.node.payments.seal(
        typed["quarter"],
        auditors=(site.handles.patient(typed["auditor"]),) if typed["auditor"] else (),
        unreported=typed["unreported"],
        currency=typed["currency"],
    )
    return button_result(answer, formatters.seal_notes)


async def _check(site: Site, typed: StoreroomForm) -> ButtonResult:
    insurer = site.handles.patient(typed["insurer"])
    found = await site.node.payments.check(
        insurer, typed["quarter"], statement=typed["table"], **_file(typed)
    )
    return ButtonResult(found=(found, formatters.check_notes(asdict(found))))
