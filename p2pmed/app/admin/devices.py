"""``node.devices``: list the network's devices, revoke a lost one, and name its successor."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, TypeAlias

from p2pmed.app.admin.holdings import (
    Holdings,
    device_names_text,
    holdings_lines,
    holdings_of,
    revoked_lines,
)
from p2pmed.app.admin.late_work import (
    LateWork,
    WrittenBefore,
    acceptance,
    late_work_lines,
    late_work_of,
)
from p2pmed.app.admin.losses import StolenSince, note_loss
from p2pmed.errors import Conflict, Invalid, InvalidArgument, NotFound
from p2pmed.functions.answers import Written, plain
from p2pmed.functions.desk import Device
from p2pmed.functions.function import Says, act
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF
from p2pmed.functions.wide_parameters import IdOrHex, OneOrMore
from p2pmed.identity.credentials import place_covers
from p2pmed.identity.keys import short_id
from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason
from p2pmed.kinds.registry import Member
from p2pmed.ledger.drafts import Draft
from p2pmed.mesh.colleagues import DEVICES_MAX, JOIN, FacilityKeep, admitted_by, has_lost_admission
from p2pmed.mesh.membership import MEMBER_TABLE, ORDERLY, is_distrusted, member
from p2pmed.mesh.restore_gaps import GAP
from p2pmed.mesh.successors import succession
from p2pmed.node.admin.lookup import (
    find_any_device,
    find_revoked,
    find_successor,
    find_working,
)
from p2pmed.node.status.gap_questions import WorkLost, answer_at_revocation, leaves_gap
from p2pmed.sentences import say
from p2pmed.values import Moment, Value

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort

AnyDevice: TypeAlias = Annotated[
    IdOrHex,
    Says(
        help="the device's name, short number, or the first digits of its key", find=find_any_device
    ),
]
"""A member's device key, or the whole key of a device that has no log, such as a gateway."""
RevokedDevice: TypeAlias = Annotated[
    IdOrHex,
    Says(help="the revoked device: its name, or first digits of its key", find=find_revoked),
]
WorkingDevice: TypeAlias = Annotated[
    IdOrHex, Says(help="its replacement: its name, or first digits of its key", find=find_working)
]


class KnownDevice(Value, kw_only=True):
    """A member of the network."""

    device: bytes
    """Its key."""
    name: str
    """The name that it was enrolled under; several may have the same."""
    short_id: str
    """The number that its own pages show."""
    place: str
    """Its facility; after an admission, that clinic."""
    is_revoked: bool
    last_written: Moment | None
    """When it wrote the newest of its entries that are here, by its clock."""


class Revoked(Written, kw_only=True):
    """A credential that was withdrawn."""

    device: bytes
    held: Holdings | None = None
    """What only that device held."""
    is_orderly: bool = False
    """Whether the reason says that it was retired in order."""
    leaves_gap: bool = False
    """Whether charts now warn that its last entries may be missing."""
    dropped: tuple[Device, ...] = ()
    """The computers that it had admitted, and that nobody has kept in the clinic."""
    is_own: bool = False
    """Whether this computer revoked itself: its peers then tell it nothing more."""
    successor: Device | None = None
    """The device that takes its place; it has no name until its first entry has arrived."""


class Devices:
    """``node.devices``: list the network's devices, revoke a lost one, and name its successor."""

    def __init__(self, node: NodePort) -> None:
        self._node = node

    def known(self) -> tuple[KnownDevice, ...]:
        """List the members that this node knows of, revoked ones too, by place and name."""
        found = []
        for device, row in MEMBER_TABLE.scan(self._node.state()):
            written = self._node.desk.last_written_ms(device)
            known = KnownDevice(
                device=device,
                name=row.name,
                short_id=short_id(device),
                place=row.place,
                is_revoked=bool(row.revoked),
                last_written=Moment(written) if written else None,
            )
            found.append(known)
        return tuple(sorted(found, key=lambda each: (each.place, each.name)))

    @act(ALL_STAFF, alone=True, example="'Mu clinic'", words=holdings_lines)
    async def holds(self, device: AnyDevice) -> Holdings:
        """Show what only one device holds: patients, stock, entries, a seat."""
        return await holdings_of(self._node, device)

    @act(
        ADMIN_ROLES,
        alone=True,
        example="'Mu clinic' --reason key_compromised",
        does="Withdraw",
        confirm="holds",
        words=revoked_lines,
    )
    async def revoke(
        self,
        device: AnyDevice,
        *,
        reason: Annotated[
            RevocationReason, Says(help="why the device is revoked")
        ] = RevocationReason.KEY_COMPROMISED,
        text: Annotated[str, Says(help="for people; names no patient", limit=256)] = "",
        keep: Annotated[
            OneOrMore[WorkingDevice],
            Says(help="a computer that it admitted, and that stays in the clinic", items=32),
        ] = (),
        keep_none: Annotated[
            bool, Says(help="none of the computers that it admitted stays in the clinic")
        ] = False,
        successor: Annotated[
            IdOrHex | None,
            Says(help="the device that takes its place and its rights", find=find_successor),
        ] = None,
        work_lost: Annotated[
            WorkLost, Says(help="whether it recorded anything that has reached no other computer")
        ] = "unknown",
        since: StolenSince = None,
    ) -> Revoked:
        """Withdraw a device's credential: stolen, copied, replaced, or no longer a member.

        The computers that a lost one has admitted leave their clinic, unless you keep them. If
        there are any, this raises ``Conflict`` (code ``who-stays``), names them and writes
        nothing, until you say which stay, or that none does. ``holds`` lists them too.
        """
        await self._node.catch_up()
        body = Revocation(subject=device, serial=EVERY_SERIAL, reason=reason, text=text)
        held = await self.holds(device)
        is_decided = _says_who_stays(keep, keep_none=keep_none)
        if successor is not None:
            self._check_successor(device, successor, must_be_known=False)
        is_theft = reason not in ORDERLY and not is_distrusted(self._node.state(), device)
        if is_theft and not is_decided:
            _refuse_undecided(held, successor)
        decision = self._decision(held, keep, successor, is_due=is_theft or keep_none)
        decision += answer_at_revocation(
            self._node, device, work_lost, is_orderly=reason in ORDERLY
        )
        receipt = (await self._node.submit_drafts([*decision, Draft(body=body)]))[-1]
        await note_loss(self._node, device, since)
        if successor is not None:
            await self._succeed(device, successor)
        await self._node.catch_up()
        dropped = tuple(
            e for e in held.admitted if has_lost_admission(self._node.state(), e.device)
        )
        is_orderly = reason in ORDERLY and self._node.desk.knows(GAP, 1)
        return Revoked(
            device=device,
            held=held,
            is_orderly=is_orderly,
            leaves_gap=leaves_gap(self._node, device),
            dropped=dropped,
            successor=self._node.desk.describe(successor) if successor else None,
            is_own=device == self._node.key,
            receipt=receipt,
        )

    def _may_take(self, device: bytes, who: Member, place: str) -> bool:
        """Whether a device may succeed one at ``place``: it is there, or invited to its village."""
        desk, village = self._node.desk, who.place.rpartition("/")[0]
        is_neighbour = desk.is_invited(device) and place_covers(village, place)
        return who.place == place or (is_neighbour and desk.knows(JOIN, 1))

    def _decision(
        self, held: Holdings, keep: tuple[bytes, ...], successor: bytes | None, *, is_due: bool
    ) -> list[Draft]:
        """Draft the transaction that says which devices stay, of those that a lost one admitted.

        Its successor always stays. The list is empty if there is nothing to decide.
        """
        lost = held.holder.device
        # Name those that leave too: the ledger may order this before their admissions.
        if not (keep or (is_due and held.admitted and lost != self._node.key)):
            return []
        heirs = (each.device for each in held.admitted if each.device == successor)
        staying = tuple(dict.fromkeys((*keep, *heirs)))
        if self._node.key in (lost, *staying):
            raise Invalid.of("keep", "no computer confirms itself: do it at the county")
        leaving = (each for each in admitted_by(self._node.state(), lost) if each not in staying)
        body = FacilityKeep(lost, staying, tuple(leaving)[:DEVICES_MAX])
        self._node.desk.must_know([body])
        return [Draft(body=body)]

    def _check_successor(self, old: bytes, new: bytes, *, must_be_known: bool) -> None:
        """Raise unless ``new`` may take the place of ``old``, as far as is known here."""
        state = self._node.state()
        gone, heir = self._known_member(old), member(state, new)
        if old == self._node.key:
            raise Invalid.of("successor", "no computer confirms itself: do it at the county")
        if heir is None and len(new) == len(old) and not must_be_known:
            return  # the succession counts once its first entry arrives
        if heir is None or heir.revoked or new == old or not self._may_take(new, heir, gone.place):
            raise (NotFound if heir is None else Conflict)(
                say("{0} is not an active device of {1}", _name_of(heir, new), gone.place),
                hint="enrol it for that place, and let it connect or send its drive",
            )

    async def _succeed(self, old: bytes, new: bytes) -> Receipt:
        gone = member(self._node.state(), old)
        assert gone is not None  # it was checked
        return await self._node.submit(succession(old, gone, new, is_kit=False))

    @act(ADMIN_ROLES, alone=True, example="'Mu clinic' 'Mu clinic'", does="Sign")
    async def replace(self, old: RevokedDevice, new: WorkingDevice) -> Receipt:
        """Make a device the successor of a revoked one of its place, with all that one's rights.

        It reads the old device's records only with its recovery words. `kits replace` does this by
        itself.
        """
        await self._node.catch_up()
        gone = member(self._node.state(), old)
        if gone is None or not gone.revoked:
            raise (NotFound if gone is None else Conflict)(
                say("{0} is not revoked", _name_of(gone, old)),
                hint="first: `p2pmed revoke`",
                field="old",
            )
        self._check_successor(old, new, must_be_known=True)
        return await self._succeed(old, new)

    @act(ADMIN_ROLES, alone=True, example="'Mu clinic'", words=late_work_lines)
    def late(self, device: RevokedDevice) -> LateWork:
        """List a revoked device's entries that arrived too late to count."""
        self._known_member(device)
        return late_work_of(self._node, device)

    @act(ADMIN_ROLES, alone=True, example="'Mu clinic'", does="Sign", confirm="late")
    async def accept(self, device: RevokedDevice, *, before: WrittenBefore = None) -> Receipt:
        """Let a revoked laptop's late entries count, as far as they have arrived here.

        Its patients are listed again, and its records stay marked. What changes or ends earlier
        work waits for the clinic's administrator. This cannot be undone.
        """
        await self._node.catch_up()
        self._known_member(device)
        body = acceptance(self._node, device, before)
        self._node.desk.must_know([body])
        return await self._node.submit(body)

    def _known_member(self, device: bytes) -> Member:
        """Look a device up in the ledger. Raises ``NotFound`` if nothing of it has arrived."""
        known = member(self._node.state(), device)
        if known is None:
            said = say("the device {0} is not known here", short_id(device))
            raise NotFound(said, hint="see `p2pmed peers`")
        return known


def _name_of(who: Member | None, device: bytes) -> str:
    return who.name if who else short_id(device)


def _says_who_stays(keep: tuple[bytes, ...], *, keep_none: bool) -> bool:
    """Whether the caller has said who stays. Raises if the two arguments contradict each other."""
    if keep and keep_none:
        raise InvalidArgument.of("keep_none", "either name those that stay, or keep none")
    return bool(keep) or keep_none


def _refuse_undecided(held: Holdings, successor: bytes | None) -> None:
    """Raise if a lost device has admitted others, which would leave their clinic unasked."""
    if others := [plain(each) for each in held.admitted if each.device != successor]:
        raise Conflict(
            say(
                "nothing is revoked yet: {0} has admitted {1}, directly or through others. "
                "Say which stay in the clinic",
                held.holder.name,
                device_names_text(others),
            ),
            hint="name each that stays (--keep), or say that none does (--keep-none)",
            code="who-stays",
            field="keep",
        )
