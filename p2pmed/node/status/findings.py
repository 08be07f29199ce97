"""A running node's findings: what its core knows, and what its machine and its tasks add."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, Final

from p2pmed.discovery.doubles import DOUBLE_MS
from p2pmed.functions.hooks import load
from p2pmed.mesh.colleagues import has_admission
from p2pmed.node.home.last_backup import with_machine
from p2pmed.node.hosting import bundled
from p2pmed.node.joining.mesh_settlement import is_refused, own_replacement, own_village
from p2pmed.node.joining.obstacles import has_quorum, names_of
from p2pmed.node.status.awaited_records import replacement_findings, unrevoked_predecessor
from p2pmed.node.status.county_line import line_findings
from p2pmed.node.status.county_refusals import late_findings, refusal_findings
from p2pmed.node.status.gap_questions import gap_findings
from p2pmed.node.status.lost_files import lost_file_findings
from p2pmed.node.status.old_programs import program_findings
from p2pmed.node.status.rival_successors import rival_findings, superseded_findings
from p2pmed.node.status.single_copies import single_copy_findings
from p2pmed.node.status.validator_findings import validator_finding
from p2pmed.replica.county_sync.anchors.anchor_tracker import COUNTY_ROLES
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.replica.maintenance.damage import wanted_rows
from p2pmed.replica.maintenance.findings import Facts, NodeFinding, facts_of, judge, village_limit
from p2pmed.replica.membership.restart import Restart
from p2pmed.replica.ordering.ledgers import Ledgers
from p2pmed.sentences import join_sentences, say
from p2pmed.storage.schema import CLOSE_IT
from p2pmed.storage.sqlite import SqliteDisk
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort

log = logging.getLogger("p2pmed.node")

_REFUSED: Final = NodeFinding(
    "mesh",
    "refused_by_peers",
    "warn",
    say("the computers in reach refuse this one: what is recorded here does not reach them"),
    say("ask the county or the authority whether this computer or its invitation was revoked"),
)
_LOCKED: Final = NodeFinding(
    "disk",
    "database_locked",
    "fail",
    say("nothing can be saved while another program holds the database"),
    CLOSE_IT,
)


class Findings:
    """``node.findings``: what needs a person's attention, as ``p2pmed doctor`` shows it."""

    def __init__(self, node: NodePort) -> None:
        self._node = node
        self._reported: dict[str, NodeFinding] = {}
        self.reports_begin = asyncio.Event()
        """Set it to have the daily health reports begin now, and not after ten minutes."""

    def now(self) -> list[NodeFinding]:
        """The present findings, failures first."""
        return judge(self.facts())

    def places(self) -> list[Any]:
        """How each other place is, by its health reports and its silence; the worst first."""
        return list(load(bundled.PLACES)(self._node))

    def report(self, source: str, finding: NodeFinding | None) -> None:
        """Show ``finding`` until ``source`` reports another, or ``None``: for background tasks."""
        if finding is None:
            self._reported.pop(source, None)
        elif finding != self._reported.get(source):
            self._reported[source] = finding
            log.warning("%s: %s", finding.says, finding.do)

    def has_report(self, prefix: str) -> bool:
        """Internal: whether a source whose name begins with ``prefix`` has a finding."""
        return any(source.startswith(prefix) for source in self._reported)

    def facts(self) -> Facts:
        """Internal: what the findings are made from."""
        node = self._node
        disk = node.inner.world.disk
        facts = replace(
            facts_of(node.inner.core, node.inner.world),
            discrepancies=len(node.discrepancies()),
            has_medicine=node.has_medicine,
            recoverable=node.sessions._recoverable or not node.has_medicine,
            has_colleagues=has_admission(node.state(), node.key),
            reported=(
                *self._reported.values(),
                *self._mesh(),
                *self._network(),
                *(load(bundled.ACCESS_FINDINGS)(node) if node.has_medicine else ()),
            ),
        )
        if not isinstance(disk, SqliteDisk):
            return facts
        facts = replace(facts, refuses_records=disk.low)
        facts = with_machine(
            facts, disk.path.parent, practice=node.inner.core.identity.manifest.is_practice
        )
        single = single_copy_findings(node, disk.path.parent, facts)
        locked = (_LOCKED,) if disk.is_locked_out else ()
        return replace(facts, reported=(*facts.reported, *single, *locked))

    def _network(self) -> Iterator[NodeFinding]:
        """What is wrong with the way to the county, or with the neighbours."""
        node = self._node
        yield from program_findings(node)
        yield from line_findings(node)
        if node.has_medicine:
            yield from replacement_findings(node)
            yield from gap_findings(node)
            yield from lost_file_findings(node)
        alarms = (alarm for alarm, _ in node.neighbours.lately(DOUBLE_MS) if alarm.kind == "twin")
        if twins := sorted({alarm.ids[0] for alarm in alarms}):
            says = say("two computers run as the same one: {0}", names_of(node, twins))
            do = say("a disk was copied: switch the copy off, and add it as a new laptop")
            yield NodeFinding("node", "twin", "fail", says, do)
        elif node.has_medicine:
            yield from load(bundled.SECOND_COPY_FINDINGS)(node)

    def _mesh(self) -> Iterator[NodeFinding]:
        """What keeps this node and the others from deciding together."""
        node, chains = self._node, self._node.inner.core.chains
        own = node.inner.core.trust.opener(node.inner.core.identity.chain, node.key)
        is_county = own is not None and not COUNTY_ROLES.isdisjoint(own.roles)
        if is_county:
            away = [each for each in chains.refused if each not in chains.ledgers]
            yield from village_limit(chains.villages, chains.villages_max, away)
        ledgers = node.inner.core.component(Ledgers)
        if ledgers.home and (rivals := ledgers.succession.rivals(ledgers.home)):
            says = say("the mesh was recovered without this computer: {0}", names_of(node, rivals))
            do = say("follow them, unless that was a mistake: `p2pmed mesh recover`")
            yield NodeFinding("mesh", "mesh_split", "fail", says, do)
        yield from rival_findings(node)
        yield from superseded_findings(node)
        yield from refusal_findings(node)
        yield from late_findings(node)
        yield from _unseen_successor(node)
        is_revoked = node.inner.core.trust.is_revoked(node.key)
        if is_revoked or is_refused(node):  # then nothing else that the mesh waits for helps
            yield from () if is_revoked else (_REFUSED,)
        elif node.ledger is not None:
            yield from _waits(node)
        elif (heads := dict(chains.heads())) and not wanted_rows(node.desk.disk):
            says = say(
                "this computer belongs to no mesh: nothing that it writes becomes final here"
            )
            longest = max(heads, key=heads.__getitem__).hex()[:12]
            do = say("follow the mesh of its neighbours: `p2pmed mesh follow {0}`", longest)
            if is_county:
                do = say("found the county's mesh, or follow it: `p2pmed mesh found`")
            elif (founding := chains.founding(max(heads, key=heads.__getitem__))) and (
                ledgers.succession.is_strangers(founding) and not own_village(node.sessions.folder)
            ):
                do = say(
                    "the known meshes are other places'; found this one's: `p2pmed mesh found`"
                )
            elif own_village(node.sessions.folder):  # the known ledgers are of other places
                do = say(
                    "let it meet its village's first laptop; if that is lost: `p2pmed mesh found`"
                )
            yield NodeFinding("mesh", "no_ledger", "warn", says, do)


def _waits(node: NodePort) -> Iterator[NodeFinding]:
    """What the home ledger waits for. Another place's validators are not to be waited for."""
    from p2pmed.node.status.mesh_status import mesh_status

    core = node.inner.core
    if _takes_over(node):
        says = say("this laptop is taking over from the lost one")
        do = say("work on, and connect or carry a drive to the county and back")
        yield NodeFinding("mesh", "mesh_waits", "warn", says, do)
        return
    if core.home and not has_quorum(node) and core.component(Restart).is_in_strangers():
        places = join_sentences(", ", core.ledgers.succession.places_of(core.home.founding))
        says = say("nothing becomes final: this computer follows the mesh of {0}", places)
        own = core.ledgers.succession.present_ledgers().get(core.scope.own_place)
        command = f"p2pmed mesh follow {own.hex()[:12]}" if own else "p2pmed mesh found"
        do = say("switch that on; or if it is a mistake, leave it and lose nothing: `{0}`", command)
        yield NodeFinding("mesh", "mesh_waits", "warn", says, do)
        return
    status, lost = mesh_status(node), unrevoked_predecessor(node)
    if lost and {each["device"] for each in status["seats"]} <= {lost.hex(), node.key.hex()}:
        return  # a lost laptop cannot be switched on, and ``not_successor`` names the steps
    yield from _reported_waits(node, status)


def _reported_waits(node: NodePort, status: dict[str, Any]) -> Iterator[NodeFinding]:
    from p2pmed.node.admin.mesh_formatters import waits_reported

    needs_recovery = any(each["what"] == "recovery" for each in status["waits"])
    if not needs_recovery and (finding := validator_finding(node)):
        yield finding
        if finding.code == "mesh_waits":  # it says more than the general words about the quorum
            status["waits"] = [each for each in status["waits"] if each["what"] != "quorum"]
    for says, do in waits_reported(status, node.desk.titled):
        yield NodeFinding("mesh", "mesh_waits", "warn", says, do)


def _takes_over(node: NodePort) -> bool:
    """Whether a replacement still follows the ledger whose validators were all revoked."""
    core = node.inner.core
    is_orphaned = core.home is not None and core.ledgers.succession.is_orphaned(core.home.ledger)
    return is_orphaned and bool(own_replacement(node.sessions.folder).ledger)


def _unseen_successor(node: NodePort) -> Iterator[NodeFinding]:
    """A recovered ledger's hand-overs stay provisional until a county has anchored it."""
    core = node.inner.core
    is_successor = core.home and core.home.founding.genesis.predecessor
    if (
        is_successor
        and node.desk.asking.has_county
        and not core.component(AnchorRounds).is_home_anchored
    ):
        says = say("the recovered mesh has not reached the county: no hand-over is final yet")
        do = say("work on, and connect or carry a drive to the county and back")
        yield NodeFinding("county", "successor_unseen", "warn", says, do)
