"""Medicine as an application of the library: all that it adds to a node, by the node's hooks.

Commands load this module for its declarations alone, so each hook imports what it needs.
"""

from __future__ import annotations

import re
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager
from functools import partial
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final, cast

from p2pmed.functions.function import DeclaredOperation, Function
from p2pmed.functions.hooks import load
from p2pmed.medical.functions import functions
from p2pmed.medical.transaction_types import kinds as medical_kinds
from p2pmed.node.application import Application, Task

if TYPE_CHECKING:
    from aiohttp import web

    from p2pmed.app.web.pages.frame import Frame
    from p2pmed.app.web.pages.site import Site as AnySite
    from p2pmed.functions.receipts import Receipt
    from p2pmed.identity.staff import StaffFile
    from p2pmed.kinds.registry import Kind
    from p2pmed.ledger.drafts import Draft, LocalRows
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.care.referrals.entry_watch import CorrectionWatch
    from p2pmed.medical.node_types import Node
    from p2pmed.medical.pages.site_types import Site
    from p2pmed.medical.record.vault.face import Vault
    from p2pmed.medical.upcalls import Hooks
    from p2pmed.node.desk import NodeDesk
    from p2pmed.replica.county_sync.questions.answer_server import NamedGap
    from p2pmed.replica.logs.erasure_hooks import RecordRules
    from p2pmed.wire.codec import Wire

_ACCESS: Final = "p2pmed.medical.record.access"
SHARED: Final = tuple(
    Function(name=name, help="", service=service, attribute=name, context="records", needs=needs)
    for name, service, needs in (
        ("opener", f"{_ACCESS}.opener:Opener", ()),
        ("reader", f"{_ACCESS}.reader:Reader", ("tokens",)),
        ("people", f"{_ACCESS}.people:People", ()),
        ("restricted", f"{_ACCESS}.restricted_diagnoses:RestrictedDiagnoses", ()),
    )
)
"""Services without operations, which every context of ``Records`` offers."""

FILES: Final = (
    Function(
        name="import",
        help="import files",
        service="p2pmed.medical.exchange.fhir_files.exchange:Imports",
        attribute="imports",
        context="records",
        needs=("closing", "intake", "medicines", "timelines"),
        local=(
            "p2pmed.medical.patient.importing.journal",
            "p2pmed.medical.exchange.resources.feed",
        ),
        erase="p2pmed.medical.exchange.intake.store:erase_imports",
    ),
    Function(
        name="export",
        help="export files",
        service="p2pmed.medical.exchange.fhir_files.exchange:Exports",
        attribute="exports",
        context="records",
        needs=("charts", "timelines"),
    ),
    Function(
        name="proofs",
        help="proofs of single transactions",
        service="p2pmed.medical.runtime.proofs.service:Proofs",
        attribute="proofs",
        context="records",
        is_served=False,
    ),
)
"""Functions that read and write files."""


def _refuse_other_clinics_packs(node: Node, body: Wire) -> None:
    from p2pmed.medical.supply.drugs.move_refusals import refuse_other_clinics_packs

    refuse_other_clinics_packs(node.desk, getattr(body, "units", ()))


def _grants_of(node: Node, patient: bytes) -> object:
    return node.opener.grants(patient)


def _own_entries(node: Node) -> Iterator[Entry]:
    logs = node.desk.logs
    for log_key, end in logs.frontier():
        if log_key.author == node.key:
            yield from logs.entries(log_key, 0, end)


class Medicine(Application["Node"]):
    _node: Node | None = None
    _corrections: CorrectionWatch

    def functions(self) -> Iterable[Function]:
        return (*functions(), *FILES)

    def kinds(self) -> Iterable[Kind[Any]]:
        return medical_kinds()

    def desk(self, node: Node) -> NodeDesk:
        from p2pmed.medical.runtime.desk import MedicalDesk

        return MedicalDesk(node)

    def vault(self, node: Node, *, apart: bool) -> Callable[[], Vault]:
        from p2pmed.medical.record.vault.face import inside
        from p2pmed.medical.runtime.vault.child import spawn

        return spawn if apart else partial(inside, node.desk.entropy)

    def record_rules(self, functions: Sequence[Function]) -> RecordRules:
        from p2pmed.medical.runtime.erasure import medical_rules
        from p2pmed.node.functions import all_functions, forget

        return medical_rules(
            partial(forget, (*all_functions(), *functions)),
            lambda patient: self._node is None or self._node.views.erase(patient),
            partial(forget, functions) if any(e.erase or e.local for e in functions) else None,
        )

    def attach(self, node: Node) -> None:
        from p2pmed.medical.care.referrals.entry_watch import CorrectionWatch
        from p2pmed.medical.runtime.arrivals import Arrivals
        from p2pmed.medical.runtime.owed_audits import OwedAudits
        from p2pmed.medical.runtime.views.service import Views

        sessions = node.sessions
        sessions._at_lock.append(partial(_forget_keys, node))
        node.owed_audits = OwedAudits(node, sessions._home)
        for part in SHARED:
            setattr(node, part.attribute, part.load()(node.context_of(part)))
        node.hooks = cast("Hooks", _Hooks(node))
        node.views = Views(node)
        node.desk.asking.must_be_asked = partial(_must_be_asked, node)
        node.arrivals = Arrivals(node)
        self._corrections = CorrectionWatch(node)
        node.inner.news.stored += (self._corrections.heard,)
        node.lazy["resources"] = lambda: load("p2pmed.medical.exchange.resources.index:Index")(node)
        node.inner.news.file_grown = lambda: node.attachments.on_grown()  # noqa: PLW0108
        node.tokens.around = node.reader.operation
        sessions._at_sign_in.append(node.owed_audits.pay_soon)
        sessions._at_sign_out.append(node.opener.forget_passphrases)
        self._node = node

    def tasks(self, node: Node) -> Iterator[Task]:
        from p2pmed.app.health.reports import keep_reporting
        from p2pmed.medical.exchange.resources.background import keep_index
        from p2pmed.node.home.restore_gap import keep_gaps_written

        yield from (
            node.arrivals.keep,
            node.views.keep,
            node.desk.asking.keep,
            partial(_keep_wanting, node),
            partial(_keep_answers_ahead, node),
            self._corrections.keep,
            partial(keep_index, node),
            partial(keep_reporting, node),
            partial(keep_gaps_written, node),
        )

    @asynccontextmanager
    async def running(self, node: Node) -> AsyncIterator[None]:
        from p2pmed.medical.record.access.first_start import note_first_start
        from p2pmed.medical.runtime.views.leftovers import delete_leftovers

        note_first_start(node)
        async with node.sessions._device_staff.endings.running():
            await delete_leftovers(node, node.sessions.folder)
            await node.views.finish_erasures()
            async with node.owed_audits.running():
                yield
                await self._corrections.after_writing()

    def closed(self, node: Node) -> None:
        node.views.close()

    def before_write(
        self, node: Node, bodies: Sequence[Wire], drafts: Sequence[Draft], local: LocalRows | None
    ) -> LocalRows | None:
        """Refuse what would tell members a patient's secret; note which program reads."""
        from p2pmed.medical.record.access import closed_places, guard
        from p2pmed.medical.record.outsiders import refuse_outsiders_changes
        from p2pmed.medical.record.public_reasons import public_reason, reason_in
        from p2pmed.medical.runtime.owed_audits import naming_program
        from p2pmed.medical.supply.shops import must_have_answered

        kinds = [node.desk.kind_of(body).name for body in bodies]
        for kind, body in zip(kinds, bodies, strict=True):
            public_reason(reason_in(node.desk.types, kind, body))
        # A reading writes its audit entry first, so this binds it too.
        if node.sessions._is_attended and not any(e.startswith("emergency.") for e in kinds):
            node.sessions._device_staff.people.refuse_given(node.sessions.person)
            must_have_answered(node.desk, kinds, _own_entries(node))
        if any(hasattr(body, "to") for body in bodies):
            closed_places.refuse_revoked_addressees(node.state(), bodies)
        drafted = list(zip(kinds, bodies, strict=True))
        refuse_outsiders_changes(node.desk, drafted, partial(_grants_of, node))
        for kind, body in drafted:
            if kind in ("drug.ship", "drug.pack", "drug.destroy"):
                _refuse_other_clinics_packs(node, body)
        guard.check(node, drafts)
        return naming_program(drafts, local) if node.sessions._is_attended else local

    def after_write(self, node: Node, receipts: Sequence[Receipt]) -> None:
        from p2pmed.medical.record.access.rights import log_changes

        node.tokens.note_written(each.id for each in receipts)
        log_changes(node, (each.entry for each in receipts))
        self._corrections.note_written(each.entry for each in receipts)

    @asynccontextmanager
    async def operation(
        self, node: Node, act: DeclaredOperation, notes: dict[str, Any]
    ) -> AsyncIterator[None]:
        """Wrap an API call so that its reads of patient records are logged before it returns."""
        yield
        await self._corrections.after_writing()
        await node.reader.settled()

    def routes(self, app: web.Application, node: Node) -> None:
        from p2pmed.medical.exchange.epcis_server import add_epcis
        from p2pmed.medical.exchange.fhir_server import add_fhir

        add_fhir(app, node)
        add_epcis(app, node)

    def frame(self, site: AnySite[Node]) -> Frame:
        from p2pmed.medical.pages.frame import ClinicFrame

        return ClinicFrame(cast("Site", site))

    def pages(self, site: AnySite[Node]) -> None:
        from p2pmed.medical.pages.first import add_pages

        add_pages(cast("Site", site))

    def names_in(self, body: Wire | None) -> Iterable[str]:
        from p2pmed.medical.oversight.discrepancies.service import things_named

        return map(str, things_named(body))

    async def holdings(self, device: bytes) -> Mapping[str, int]:
        from p2pmed.medical.oversight.closure.holdings import medical_holdings

        assert self._node is not None
        return await medical_holdings(self._node, device)

    def safeguards(self, leaving: StaffFile) -> Iterable[Mapping[str, Any]]:
        from p2pmed.medical.runtime.safeguards import safeguards_of

        assert self._node is not None
        return [
            {"what": each.what, "text": each.text, "lost": each.is_lost, "renewal": each.renewal}
            for each in safeguards_of(self._node, leaving)
        ]


class _Hooks:
    """Finds each hook when it is called: in its function's service, or in a module."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self._hooks = {
            re.split("[.:]", path)[-1].lstrip("_"): (each, path)
            for each in functions()
            for path in each.hooks
        }

    def __getattr__(self, name: str) -> Any:
        if name not in self._hooks:
            raise AttributeError(f"no function has the hook {name!r}")
        function, path = self._hooks[name]
        if ":" in path:
            return partial(load(path), self._node.context_of(function))
        return attrgetter(f"{function.attribute}.{path}")(self._node)


def _must_be_asked(node: Node, patient: bytes, gap: NamedGap) -> bool:
    from p2pmed.medical.record.access.gap_marks import must_be_asked

    return must_be_asked(node, patient, gap)


def _forget_keys(node: Node) -> None:
    node.opener.forget()
    if "search" in vars(node):  # a service that was never built holds nothing
        node.search._forget_keys()
    if "visits" in vars(node):
        node.visits._forget()


async def _keep_wanting(node: Node) -> None:
    """Background task; most nodes never sync by need, and need not load it."""
    await node.desk.changes.eventually(lambda: node.desk.syncs_by_need)
    from p2pmed.medical.record.access.wanted_names import WantedNames

    await WantedNames(node).keep()


async def _keep_answers_ahead(node: Node) -> None:
    """Background task; only a village with a county needs to load it."""
    await node.desk.changes.eventually(lambda: node.desk.scope.held)
    from p2pmed.medical.care.referrals.early_answers import keep_answers_ahead

    await keep_answers_ahead(node.desk)
