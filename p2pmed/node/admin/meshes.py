"""``node.mesh``: found a ledger, follow it, and change who votes in it and by which rules.

A change is one transaction: one that is refused stands in the log like any other, and says why.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Annotated, Final, Protocol, TypeAlias

from p2pmed.errors import ConfigError, Conflict, Invalid, NotFound, Unavailable
from p2pmed.functions.argument_types import DeviceKey
from p2pmed.functions.columns import moment_text
from p2pmed.functions.function import Says, act
from p2pmed.functions.hooks import load
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.identity.keys import short_id
from p2pmed.limits import VALIDATORS_MAX
from p2pmed.mesh.agreements import agreeing
from p2pmed.mesh.county import absorbing_ledger
from p2pmed.mesh.elections import VALIDATORS_DEFAULT, MeshBallot, MeshElect
from p2pmed.mesh.ledger_merge import MeshAdmit, MeshClose
from p2pmed.mesh.membership import member
from p2pmed.mesh.motions import motions, voices_missing
from p2pmed.mesh.places import PlaceAsk
from p2pmed.mesh.rule_changes import MeshRules, ready_for
from p2pmed.mesh.seat_changes import MeshChange, MeshJoin, MeshLeave
from p2pmed.mesh.seats import supervises, validator_keys
from p2pmed.node.admin import merges
from p2pmed.node.admin import mesh_formatters as words
from p2pmed.node.admin.earlier.lost_rules import announce_rules, found_successor
from p2pmed.node.admin.ledger_union import Uniting
from p2pmed.node.admin.mesh_answers import (
    Adopted,
    Founded,
    Held,
    Holding,
    HomeLedgerNow,
    Joined,
    MeshEngine,
    Moved,
    Offer,
    Offers,
    Recovered,
    Resumed,
    Villages,
)
from p2pmed.node.home.config import read_config, with_own_part
from p2pmed.node.hosting.bundled import REPORT_HEALTH
from p2pmed.node.joining.mesh_settlement import keep_settled
from p2pmed.node.joining.obstacles import has_quorum
from p2pmed.node.joining.own_vote import DECLINED
from p2pmed.node.status.mesh_status import mesh_status
from p2pmed.node.status.rival_successors import rival_successors
from p2pmed.node.status.status_types import MeshStatus
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.replica.events import FollowLedger, Leave, MoveToLedger
from p2pmed.replica.membership.bootstrap import Bootstrap
from p2pmed.replica.membership.migration import Migration
from p2pmed.replica.membership.restart import Restart
from p2pmed.replica.ordering.rule_outlines import RuleOutlines
from p2pmed.replica.ordering.rule_upgrades import RuleUpgrades
from p2pmed.sentences import say
from p2pmed.storage.files import replace_file
from p2pmed.storage.home import HomeFile, read_home
from p2pmed.wire.typed_codes import is_same_code, read_hex
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.node.node import Node
    from p2pmed.node.ports import OperatorPort
    from p2pmed.replica.ordering.local_ledger import LocalLedger

__all__ = ["LISTEN_S", "MeshEngine", "Meshes", "recover"]


REPORTED_EVERY_S: Final = 1.0
HAND_OVER_S: Final = 2.0
"""The engine gives up after one second, and an election may follow."""
UNSIGNED: Final = "have accepted; the others do it with `p2pmed mesh offers`"


class Report(Protocol):
    """What is told while others are waited for."""

    def __call__(self, done: int, total: int, what: str) -> None:
        """So many of ``total``."""


def _silent(done: int, total: int, what: str) -> None:
    pass


Patience: TypeAlias = Annotated[int, Says(option="patience", metavar="S", limit=3_600)]
Faulty: TypeAlias = Annotated[
    int | None,
    Says(
        option="faulty",
        metavar="SEATS",
        help="how many faulty seats to tolerate from then on",
        limit=6,
    ),
]
Devices: TypeAlias = Annotated[
    OneOrMore[DeviceKey],
    Says(metavar="DEVICE", help="names or first digits", items=VALIDATORS_MAX),
]
Together: TypeAlias = Annotated[Devices, Says(together=True)]
LedgerDigits: TypeAlias = Annotated[str, Says(help="first digits of the ledger's id", limit=64)]


OtherMesh: TypeAlias = Annotated[
    str, Says(help="its name, or the first digits of its ledger's id", limit=64)
]


class Meshes:
    """``node.mesh``: found or follow a ledger, see its status, and change who votes."""

    def __init__(self, node: OperatorPort) -> None:
        self._node = node
        self.uniting = Uniting(node)

    async def keep(self) -> None:
        """Background task: keep an invited or paired device in its village's mesh."""
        await keep_settled(self._node)

    # --- founding ---------------------------------------------------------------------------

    @act(
        ADMIN_ROLES,
        example='"Tam clinic" "Mu pharmacy" --engine bft',
        progress="report",
        does="Start",
    )
    async def found(
        self,
        members: Annotated[
            OneOrMore[str], Says(help="names, as `peers` shows them", items=VALIDATORS_MAX)
        ] = (),
        *,
        engine: Annotated[
            MeshEngine, Says(help="how the validators reach agreement")
        ] = MeshEngine.BFT,
        name: Annotated[str, Says(help="a name for the new mesh", limit=64)] = "mesh",
        patience_s: Annotated[Patience, Says(help="seconds to wait for the others")] = 300,
        successor_of: Annotated[
            str,
            Says(metavar="LEDGER", help="follow this home ledger, whose quorum is gone for good"),
        ] = "",
        report: Annotated[Report, Says(hidden=True)] = _silent,
    ) -> Founded:
        """Found a mesh with connected devices, or alone.

        A device that follows another place's ledger leaves that one, with all its records.
        """
        devices = [self.connected(text) for text in members]
        reporting = asyncio.create_task(self._announce_signed(report))
        try:
            async with self._announcing_departure():
                ledger = await self._node.found_mesh(
                    devices,
                    engine=engine.value,
                    name=name,
                    patience_s=patience_s,
                    successor=self._succeeds(successor_of),
                )
        finally:
            reporting.cancel()
        return Founded(ledger=ledger, members=len(devices) + 1, engine=engine)

    @act(ADMIN_ROLES, words=words.recovered, does="Start")
    async def recover(
        self,
        *,
        patience_s: Annotated[Patience, Says(help="seconds to wait for catching up")] = 60,
        rewind: Annotated[
            bool, Says(help="follow a recovery that lacks blocks of this device")
        ] = False,
    ) -> Recovered:
        """Continue the mesh after too many validators were lost permanently.

        It goes on, with all its state, in a successor whose only validator is this device. If
        another device has done so already, this one follows it.
        """
        return await recover(self._node, self._home(), patience_s, rewind=rewind)

    @asynccontextmanager
    async def _announcing_departure(self) -> AsyncIterator[None]:
        """Others know a device's ledger from its last entry, so one that has left writes one."""
        leaves = self._node.inner.core.component(Restart).is_in_strangers()
        yield
        if leaves:
            await load(REPORT_HEALTH)(self._node, is_due=True)

    async def _announce_signed(self, report: Report) -> None:
        """Say how many have accepted: nothing happens until somebody does at each of the others."""
        while True:
            await asyncio.sleep(REPORTED_EVERY_S)
            signed, members = self._node.inner.core.component(Bootstrap).formation.signed
            if signed < members:
                report(signed, members, what=UNSIGNED)

    def _succeeds(self, wanted: str) -> bool:
        """Whether a successor is asked for; the operator names the ledger that is given up."""
        if not wanted:
            return False
        own = self._node.ledger
        if own is None or len(wanted) < 4 or not own.hex().startswith(wanted.lower()):
            raise ConfigError(
                say("{0} is not the ledger in which this node lives", repr(wanted)),
                hint="give at least four digits of the id that `p2pmed status` shows",
            )
        return True

    def connected(self, text: str) -> bytes:
        """A connected device by its name, its short number, or the first digits of its key."""
        wanted, links = text.strip().casefold(), self._node.inner.core.links
        known = {peer: member(self._node.state(), peer) for peer in links}
        named = [
            peer
            for peer, row in known.items()
            if (row and row.name.casefold() == wanted) or is_same_code(short_id(peer), text)
        ]
        digits = read_hex(text)
        found = named or [
            peer for peer in links if len(digits) > 3 and peer.hex().startswith(digits)
        ]
        if len(found) != 1:
            raise ConfigError(
                say("{0} names {1} connected devices", repr(text), len(found)),
                hint="give the name that `p2pmed peers` shows; it tells two of one name apart by "
                "the number behind it, which will do alone",
            )
        return found[0]

    @act(ALL_STAFF, words=words.offers)
    def offers(self) -> Offers:
        """List invitations to create a ledger."""
        return Offers(
            tuple(
                Offer(
                    proposer=proposer,
                    name=genesis.name,
                    engine=genesis.engine,
                    members=len(genesis.validators),
                )
                for proposer, genesis in self._node.mesh_offers()
            )
        )

    @act(ADMIN_ROLES, example="46f6", does="Sign")
    async def accept(
        self,
        proposer: Annotated[
            str, Says(help="first digits of the key that `mesh offers` shows", limit=64)
        ],
    ) -> HomeLedgerNow:
        """Accept another device's invitation to create a ledger."""
        return HomeLedgerNow(await self._node.accept_mesh(self.connected(proposer)))

    @act(ADMIN_ROLES, example="5512f2", does="Start")
    async def follow(self, ledger: LedgerDigits) -> HomeLedgerNow:
        """Follow a mesh without voting."""
        known = self._known(ledger, hint="see `p2pmed status`")
        async with self._announcing_departure():
            await self._node.follow(known)
        return HomeLedgerNow(known)

    @act(ADMIN_ROLES, example="own", words=words.held, does="Save")
    def hold(
        self,
        what: Annotated[
            Holding | None, Says(help="this place's own part, or all of the county")
        ] = None,
    ) -> Held:
        """Choose whose entries this device fetches; nothing is deleted."""
        scope, home = self._node.desk.scope, self._node.sessions.folder
        if what == Holding.OWN and not scope.is_village:
            raise Invalid("only a clinic or pharmacy with a place holds its own part")
        settings = read_home(home, HomeFile.CONFIG)
        if what is not None:
            settings = with_own_part(settings, own_part=what == Holding.OWN)
            replace_file(home / HomeFile.CONFIG, settings)
        mesh = read_config(settings).mesh
        is_own = not scope.is_county and (mesh.hold or (mesh.own_part and scope.is_village))
        return Held(*(Holding.OWN if each else Holding.ALL for each in (scope.limited, is_own)))

    @act(ADMIN_ROLES, example="shan/tam", does="Ask")
    async def fetch(
        self,
        place: Annotated[
            str, Says(help="the facility: its place, such as shan/county, or a name", limit=256)
        ],
    ) -> Receipt:
        """Get another place's entries for a year, to check its papers or send it packs."""
        desk = self._node.desk
        if (place := desk.facility(place)) not in desk.places():
            raise NotFound(say("no place is called {0}", repr(place[:40])))
        return await desk.submit(PlaceAsk(place))

    def _known(self, text: str, *, hint: str) -> bytes:
        wanted = text.lower()
        heads = self._node.inner.core.chains.heads()
        known = [name for name, _ in heads if name.hex().startswith(wanted)]
        if len(known) != 1:
            raise ConfigError(
                say("{0} names {1} known ledgers", repr(wanted), len(known)), hint=hint
            )
        return known[0]

    @act(ALL_STAFF, words=words.villages)
    def villages(self) -> Villages:
        """List each village's ledger, with the county's progress in executing its blocks."""
        core = self._node.inner.core
        rows, present = (
            core.component(AnchorRounds).village_progress(),
            core.ledgers.succession.present_ledgers(),
        )
        for row in rows:
            founding = core.chains.founding(ledger := bytes.fromhex(row["ledger"]))
            row["place"] = (
                ", ".join(core.ledgers.succession.places_of(founding)) if founding else ""
            )
            row["founded"] = moment_text(founding.genesis.created) if founding else None
            row["present"] = ledger in present.values()
        for name, node in self._node.inner.adoptions.offices().items():
            progress = node.inner.core.component(AnchorRounds).village_progress()
            rows += [{**row, "adopted": name} for row in progress]
        return Villages(tuple(rows))

    @act(ADMIN_ROLES, example="mu.invitation", words=words.adopted, does="Start")
    async def adopt(
        self,
        invitation: Annotated[
            str,
            Says(
                help="what `invite --role county` printed in the village", form="text", limit=16_384
            ),
        ],
        *,
        name: Annotated[str, Says(help="the name of its folder in `adopted`", limit=24)] = "",
        port: Annotated[int, Says(help="for a village that dials the county", limit=65_535)] = 0,
    ) -> Adopted:
        """Become the county of a village that began a network of its own.

        The county gets a second home in that network, which runs whenever this node does.
        """
        home = await self._node.inner.adoptions.adopt(invitation, name, port)
        return Adopted(name=home.name, home=str(home))

    @property
    def adopted(self) -> dict[str, Node]:
        """The county's running nodes in the villages that it adopted, by name."""
        return dict(self._node.inner.adoptions.nodes)

    @act(ALL_STAFF, name="show", command="status", words=words.status)
    def status(self) -> MeshStatus:
        """Show the mesh's epoch, validators, learners and height."""
        return mesh_status(self._node)

    @act(ADMIN_ROLES, words=words.resumed, does="Start")
    async def resume(self) -> Resumed:
        """Let a node that was restored from a backup vote again."""
        was_muted = self._node.inner.core.identity.muted
        await self._node.resume_voting()
        return Resumed(was_muted=was_muted, muted=self._node.inner.core.identity.muted)

    # --- who votes --------------------------------------------------------------------------

    def _home(self) -> LocalLedger:
        home = self._node.inner.core.home
        if home is None:
            raise Conflict(
                "this node lives in no ledger yet",
                hint="`p2pmed mesh join LEDGER` follows it first",
            )
        return home

    @act(ADMIN_ROLES, example="5512f2 --wait 10", words=words.moved, refusal=words.moved)
    async def join(
        self,
        ledger: LedgerDigits = "",
        *,
        patience_s: Annotated[Patience, Says(help="seconds to wait for catching up")] = 60,
    ) -> Joined:
        """Follow a mesh, catch up, and offer to become a validator."""
        wanted = ledger.lower()
        if self._node.inner.core.home is None:
            hint = "wait until a member is in sight, and see `p2pmed mesh villages`"
            await self._node.follow(self._known(wanted, hint=hint))
        home = self._home()
        if not home.ledger.hex().startswith(wanted):
            raise Conflict(
                "this node lives in another ledger already",
                hint=say("in {0}: see `p2pmed mesh move --help`", home.ledger.hex()[:8]),
            )
        try:
            async with asyncio.timeout(patience_s):
                await self._node.inner.until(lambda: self._has_caught_up(self._home()))
        except TimeoutError:
            raise Unavailable(
                "this node has not caught up with the ledger, or the ledger not ordered its log "
                "yet",
                hint="leave it running near a member, and join again",
            ) from None
        home = self._home()  # a successor, perhaps
        self._node.desk.disk.stage(Space.LOCAL, DECLINED, None)
        self._node.inner.own_vote.forget_offer()  # a vote that was asked for is not given back
        body = MeshJoin(height=home.chain.height, digest=home.chain.head_digest)
        return Joined(receipt=await self._node.submit(body), ledger=home.ledger)

    def _has_caught_up(self, home: LocalLedger) -> bool:
        """Whether it executed all that it verified, its own credential among it."""
        verified = self._node.inner.core.chains.height(home.ledger)
        known = member(home.chain.state, self._node.key) is not None
        settled = self._node.inner.core.component(Migration).move is None  # with new vote keys
        return known and settled and home.chain.height >= verified

    @act(ADMIN_ROLES, example="--wait 10", words=words.moved, refusal=words.moved)
    async def leave(self) -> Receipt:
        """Stop being a validator."""
        self._node.desk.disk.stage(Space.LOCAL, DECLINED, b"1")
        return await self._node.submit(MeshLeave(epoch=self._home().epoch.number))

    async def hand_over(self, to: bytes | None = None) -> bool:
        """Ask for another Raft validator to become the leader, and return whether it has.

        Any validator may call this, and the answer comes within about two seconds. ``to`` is the
        key of the new leader. Without it, this node gives up its own leadership, as it does when it
        closes, and the answer is whether any other node leads.

        Raises ``NotFound`` if ``to`` is not a validator, and ``Conflict`` if this node is not one
        or the mesh uses BFT.
        """
        inner, home = self._node.inner, self._home()
        if to is not None and home.epoch.index_of(to) is None:
            raise NotFound("this device is no validator", field="to")
        if home.engine is None or home.founding.genesis.engine != "raft":
            raise Conflict("only a validator of a Raft mesh can hand the lead over")

        def has_passed() -> bool:
            validator = int(home.engine.status()["leader"]) if home.engine else -1
            is_wanted = (
                validator != home.seat if to is None else validator == home.epoch.index_of(to)
            )
            return validator >= 0 and is_wanted

        if not has_passed():
            inner.shell.put(Leave(to=to or b""))
        return await inner.until(has_passed, HAND_OVER_S)

    @act(ADMIN_ROLES, example="b1e2", words=words.moved, refusal=words.moved)
    async def add(self, devices: Devices, *, liars: Faulty = None) -> Moved:
        """Make devices that joined validators."""
        return await self.change(add=devices, liars=liars)

    @act(ADMIN_ROLES, example="b1e2", words=words.moved, refusal=words.moved)
    async def remove(self, devices: Devices, *, liars: Faulty = None) -> Moved:
        """Remove validators."""
        return await self.change(remove=devices, liars=liars)

    @act(
        ADMIN_ROLES,
        example="--add b1e2 --remove 90ff --faulty 1",
        words=words.moved,
        refusal=words.moved,
    )
    async def change(
        self, *, add: Together = (), remove: Together = (), liars: Faulty = None
    ) -> Moved:
        """Add and remove validators at once, in BFT."""
        home, new, gone = self._home(), frozenset(add), frozenset(remove)
        validators = len(home.epoch.validators) + len(new) - len(gone)
        most = 0 if home.founding.genesis.engine == "raft" else max(0, (validators - 1) // 3)
        body = MeshChange(
            epoch=home.epoch.number,
            add=tuple(sorted(new)),
            remove=tuple(sorted(gone)),
            liars=min(home.epoch.liars, most) if liars is None else liars,
        )
        return await self._moved(body)

    async def _moved(self, body: MeshChange | MeshElect) -> Moved:
        """Submit a change of the seats, and say how many more seats must ask for the same."""
        receipt, home = await self._node.submit(body), self._home()
        known = member(home.chain.state, self._node.key)
        if home.epoch.number != body.epoch or (known is not None and supervises(known)):
            return Moved(receipt=receipt, voices_missing=0)
        voices = {*motions(home.chain.state, home.epoch).get(body.motion, ()), self._node.key}
        return Moved(receipt=receipt, voices_missing=voices_missing(home.epoch, voices))

    @act(ADMIN_ROLES, example="46f6 bc26 b1e2", words=words.moved, refusal=words.moved)
    async def ballot(self, approve: Devices = ()) -> Receipt:
        """Vote for the devices that should be validators."""
        body = MeshBallot(epoch=self._home().epoch.number, approve=tuple(sorted(set(approve))))
        return await self._node.submit(body)

    @act(ADMIN_ROLES, example="--seats 13", words=words.moved, refusal=words.moved)
    async def elect(
        self,
        *,
        seats: Annotated[
            int, Says(help="how many validators to elect", limit=VALIDATORS_MAX)
        ] = VALIDATORS_DEFAULT,
        liars: Faulty = None,
    ) -> Moved:
        """Count the ballots and make the winners validators; a large mesh does so by itself."""
        home = self._home()
        usual = min(home.epoch.liars, (seats - 1) // 3)
        tolerated = usual if liars is None else liars
        return await self._moved(MeshElect(epoch=home.epoch.number, seats=seats, liars=tolerated))

    @act(ADMIN_ROLES, example="--wait 30", words=words.moved, refusal=words.moved)
    async def update(self) -> Receipt:
        """Adopt a newer version's rules although a device is not updated yet."""
        home, newer = self._home(), self._node.inner.core.component(RuleUpgrades).newer()
        if not newer:
            raise Conflict(
                "this program knows no newer rules than the ledger's",
                hint="the mesh is up to date, unless a newer version is still to be installed here",
            )
        state = home.chain.state
        ready = {rules: len(ready_for(state, home.epoch, rules)) for rules in newer}
        wanted = next((rules for rules in newer if ready[rules] >= home.epoch.quorum), None)
        if wanted is None:
            raise Conflict(
                say(
                    "{0} of {1} seats are updated, and {2} are needed",
                    max(ready.values()),
                    len(home.epoch.validators),
                    home.epoch.quorum,
                ),
                hint="`p2pmed mesh status` shows which; update the others and let them meet",
            )
        return await self._node.submit(MeshRules(epoch=home.epoch.number, rules=wanted))

    # --- merging and moving -----------------------------------------------------------------

    @act(ADMIN_ROLES, example="5512f2 --wait 10", words=words.moved, refusal=words.moved)
    async def admit(
        self,
        mesh: OtherMesh,
        *,
        devices_only: Annotated[bool, Says(help="single devices come, not the whole mesh")] = False,
    ) -> Moved:
        """Agree to take in another mesh: the first step of a merge or a move.

        The other mesh then runs ``mesh merge``, or one of its devices ``mesh move``.
        """
        core = self._node.inner.core
        home, ledger = self._home(), merges.find_mesh(core, mesh, closed_too=True)
        if not devices_only and not absorbing_ledger(core.chains.epoch(ledger)):
            merges.must_not_have_admitted(core, home, ledger)
        return await self._agreed(merges.admission(core, ledger, closes=not devices_only))

    @act(ADMIN_ROLES, example="46f6bc --wait 10", words=words.moved, refusal=words.moved)
    async def merge(self, mesh: OtherMesh) -> Moved:
        """End this mesh's ledger, and go on in a mesh that has admitted it.

        Every device follows by itself, also one that is off now. This cannot be undone.
        """
        core, home = self._node.inner.core, self._home()
        target = merges.find_mesh(core, mesh)
        merges.must_be_admitted(core, home, target, closes=True)
        merges.must_see_if_mutual(core, home, target)
        return await self._agreed(MeshClose(into=target))

    def is_admitted_by(self, ledger: bytes) -> bool:
        """Whether another mesh has agreed that this one merges into it."""
        core = self._node.inner.core
        known = ledger in merges.other_meshes(core)
        return known and merges.is_admitted(core, self._home(), ledger, closes=True)

    async def _agreed(self, body: MeshAdmit | MeshClose) -> Moved:
        """Submit a step of a merge, and say how many more seats must ask for the same."""
        home = self._home()
        epoch, state = home.epoch, home.chain.state
        voices, known = (
            {*agreeing(state, epoch, body), self._node.key},
            member(state, self._node.key),
        )
        missing = 0 if known is not None and supervises(known) else voices_missing(epoch, voices)
        return Moved(receipt=await self._node.submit(body), voices_missing=missing)

    @act(ADMIN_ROLES, example="46f6bc", does="Start")
    async def move(
        self,
        mesh: OtherMesh,
        *,
        patience_s: Annotated[Patience, Says(help="seconds to wait for the move")] = 120,
    ) -> HomeLedgerNow:
        """Move this device, with its records, to a mesh that has admitted it."""
        inner, home = self._node.inner, self._home()
        target = merges.find_mesh(inner.core, mesh)
        merges.must_be_admitted(inner.core, home, target, closes=False)
        if home.seat is not None and len(home.epoch.validators) == 1:
            raise Conflict(
                "this device has the only seat of its mesh", hint="use `p2pmed mesh merge`"
            )
        try:
            async with asyncio.timeout(patience_s):
                if home.seat is not None:
                    left = (await (await self.leave()).decided()).verdict
                    if not left.applied:
                        raise Conflict(self._node.meaning(left.code))
                await inner.ask(lambda request: MoveToLedger(request, target))
                await inner.until(lambda: inner.core.component(Migration).move is None)
        except TimeoutError:
            raise Unavailable(
                "the move is not finished yet",
                hint="keep this device near both meshes; if `p2pmed mesh status` does not say "
                "that it moves, run this again",
            ) from None
        return HomeLedgerNow(target)


# --- `mesh.recover`: continue a ledger whose quorum is lost for good, in a successor ----------

LISTEN_S: Final = 3.0
"""Time for a node that has just started to meet its peers, and to hear their ledgers' heights."""


async def recover(
    node: OperatorPort, home: LocalLedger, patience_s: float, *, rewind: bool
) -> Recovered:
    """Follow the successor of ``home``, or found one. Raises ``Conflict`` or ``Unavailable``."""
    old = home.ledger
    if not node.inner.core.component(RuleOutlines).may_leave:
        node.inner.refuse_if_halted()
    if absorbing_ledger(home.epoch):
        raise Conflict(
            "this mesh has merged into another one", hint="recover that one, near this device"
        )
    await asyncio.sleep(LISTEN_S)
    await _until(node, lambda: _has_all_blocks(node, old), patience_s)
    home, founded = _home(node), False
    if rewind and (rivals := rival_successors(node.inner.core)):
        await _give_way(node, max(rivals, key=node.inner.core.chains.height), patience_s)
    elif home.ledger == old and (successor := _successor(node, home, rewind=rewind)):
        await node.inner.ask(lambda request: FollowLedger(request, successor, rewind))
        await _until(node, lambda: old in _predecessors(node), patience_s)
    elif not has_quorum(node, node.inner.core.links):  # a validator that stalls is not lost
        await found_successor(node)
        founded = True
    elif home.halted or not home.founding.genesis.predecessor:  # else it has followed unasked
        node.inner.refuse_if_halted()
        raise Conflict(
            "this mesh has its quorum, so there is nothing to recover",
            hint="`p2pmed mesh remove` takes the seat of a lost device",
        )
    others = _staying(node, home) if founded else ()
    return Recovered(ledger=_home(node).ledger, founded=founded, others=others)


async def _give_way(node: OperatorPort, rival: bytes, patience_s: float) -> None:
    await node.inner.ask(lambda request: FollowLedger(request, rival, rewind=True))
    await _until(node, lambda: node.ledger == rival, patience_s)
    await announce_rules(node)  # an entry for that ledger shows the others that it has come


def _home(node: OperatorPort) -> LocalLedger:
    home = node.inner.core.home
    assert home is not None  # a node never loses its ledger
    return home


def _predecessors(node: OperatorPort) -> dict[bytes, int]:
    return dict(node.inner.core.ledgers.succession.elders(_home(node).founding))


def _has_all_blocks(node: OperatorPort, ledger: bytes) -> bool:
    home, chains = _home(node), node.inner.core.chains
    is_level = home.ledger != ledger or home.chain.height >= chains.claimed(ledger)
    return is_level and not chains.awaits_foundings


async def _until(node: OperatorPort, holds: Callable[[], bool], patience_s: float) -> None:
    if not await node.inner.until(holds, patience_s):
        raise Unavailable(
            "this device has not caught up with the others yet",
            hint="leave it running near them, and try again",
        )


def _successor(node: OperatorPort, home: LocalLedger, *, rewind: bool) -> bytes:
    """The known successor that has come furthest; empty if there is none."""
    core = node.inner.core
    known = {
        ledger: founding.genesis
        for ledger, founding in core.chains.successors(home.ledger).items()
        if not any(
            core.trust.is_revoked(validator.node) for validator in founding.genesis.validators
        )
    }
    usable = [each for each in known if known[each].predecessor_height >= home.chain.height]
    if known and not (usable or rewind):
        raise Conflict(
            "another device has recovered this mesh, without blocks that are final here",
            hint="to follow it, and run this device's later work again there: `p2pmed mesh recover "
            "--rewind`, or `recover(rewind=True)`",
        )
    return max(usable or known, key=core.chains.height, default=b"")


def _staying(node: OperatorPort, old: LocalLedger) -> tuple[str, ...]:
    """The connected devices that do not believe this founder (``Succession._replaces``)."""
    state, validators, links = node.state(), validator_keys(old.epoch), node.inner.core.links
    own, is_validator = member(state, node.key), node.key in validators
    if (own is not None and supervises(own)) or (is_validator and not old.epoch.liars):
        return ()
    left = [validator for validator in validators if validator in links]
    peers = left if is_validator or not (left or old.epoch.liars) else sorted(links)
    return tuple(known.name for peer in peers if (known := member(state, peer)))
