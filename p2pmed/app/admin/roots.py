"""A network's root keys: which they are, and what retires a stolen one."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Annotated, TypeAlias

from p2pmed.app.admin import formatters
from p2pmed.errors import ConfigError, CredentialError, DecodeError
from p2pmed.functions.answers import Written
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF
from p2pmed.functions.typed_lookups import find_by_id_prefix, parse_clinic_time
from p2pmed.functions.wide_parameters import IntOrDate
from p2pmed.identity.roots import (
    KEPT_MAX,
    Retirement,
    SignedRootStatement,
    check_retirement,
    votes_needed,
)
from p2pmed.mesh.membership import device_incarnations, member
from p2pmed.mesh.retirements import RootsRetire, roots_now
from p2pmed.mesh.root_tables import RETIRED, TOPS, VotersRow
from p2pmed.sentences import error_sentence, say
from p2pmed.values import Value
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.node.ports import DeskPort


class AllRoots(Value, kw_only=True):
    """The roots that vote now, and those that no longer count."""

    roots: tuple[bytes, ...]
    """The keys of the roots that vote."""
    needed: int
    """How many of them must sign."""
    retired: tuple[bytes, ...]
    """The keys of the retired roots."""
    enrolled: Mapping[str, tuple[str, ...]]
    """Names of the members below each root: by them people tell which key it is."""


class Draft(Value, kw_only=True):
    """What the roots have to sign."""

    statement: bytes
    """The bytes to sign."""
    needed: int
    """How many roots must sign."""
    keeps: tuple[str, ...]
    """Whose credentials go on counting."""
    ends: tuple[str, ...]
    """Whose credentials end."""


class Retired(Written, kw_only=True):
    """A root key that was retired."""

    retired: bytes
    """The root's key."""


def _before(desk: Desk, text: str) -> int:
    return parse_clinic_time(desk.days, text, "before")


def _bytes(desk: Desk, text: str) -> bytes:
    try:
        return bytes.fromhex(text)
    except ValueError:
        raise ConfigError("not a statement of the roots", hint="copy the file again") from None


Signed: TypeAlias = Annotated[
    bytes, Says(form="bytes", help="the statement's file", limit=128 * 1024, find=_bytes)
]


class Roots:
    """``node.service("roots")``: manage the network authority's root keys."""

    def __init__(self, node: DeskPort) -> None:
        self._node = node

    def _now(self) -> VotersRow:
        return roots_now(self._node.state(), self._node.desk.manifest)

    @act(ALL_STAFF, words=formatters.roots)
    def roots(self) -> AllRoots:
        """The network's root keys."""
        now, state, enrolled = self._now(), self._node.state(), dict[str, tuple[str, ...]]()
        for device, top in TOPS.scan(state):
            known = member(state, device)
            if known is not None and not known.revoked:
                root = top.root.hex()
                enrolled[root] = (*enrolled.get(root, ()), known.name)
        return AllRoots(
            roots=tuple(now.voters),
            needed=votes_needed(len(now.voters)),
            retired=tuple(key for key, _ in RETIRED.scan(state)),
            enrolled=enrolled,
        )

    @act(
        ALL_STAFF, example="77c0 --before 2027-03-01 --out retire.p2pmed", words=formatters.drafted
    )
    def retire(
        self,
        root: Annotated[str, Says(help="first digits of the stolen key: `p2pmed network roots`")],
        *,
        before: Annotated[
            IntOrDate, Says(metavar="DATE", help="when it was surely not stolen yet", find=_before)
        ],
        successor: Annotated[
            bytes,
            Says(form="bytes", help="folder of the root that takes its place", find=_bytes),
        ] = b"",
    ) -> Draft:
        """Write down what the other roots must sign to retire a stolen one.

        Credentials stay valid under which a log was ordered before ``before``: a thief can write
        any date on a page, and cannot have had it ordered then. ``successor`` is a credential.
        """
        if self._node.ledger is None:
            raise ConfigError(
                "only a ledger says whose log is older than a theft",
                hint="ask a node that lives in one, or found one: `p2pmed mesh found`",
            )
        now, state = self._now(), self._node.state()
        hint = "see `p2pmed network roots`"
        retired = find_by_id_prefix({key: key for key in now.voters}, root, "root", hint)
        kept, keeps, ends = set[bytes](), list[str](), list[str]()
        for device, top in TOPS.scan(state):
            known = member(state, device)
            if top.root != retired or known is None:
                continue
            if any(
                row.time < before and self._is_final(row.opened_by)
                for row in device_incarnations(state, device).values()
            ):
                keeps.append(known.name)
                kept.add(top.page)
            else:
                ends.append(known.name)
        if len(kept) > KEPT_MAX:
            raise ConfigError(say("more than {0} credentials of this root stay valid", KEPT_MAX))
        says = Retirement(
            network=self._node.network,
            number=now.number,
            retired=retired,
            kept=tuple(sorted(kept)),
            successor=successor,
        )
        return Draft(
            statement=codec.encode(SignedRootStatement(says=says, words=())),
            needed=votes_needed(len(now.voters)),
            keeps=tuple(sorted(keeps)),
            ends=tuple(sorted(ends)),
        )

    def _is_final(self, opening: bytes) -> bool:
        """Whether a block has ordered it: what is provisional carries the time of an older one."""
        entry = self._node.find(opening)
        return entry is not None and self._node.final_place(entry) is not None

    @act(ADMIN_ROLES, example="retire.p2pmed --wait 10", words=formatters.retired)
    async def publish(self, statement: Signed) -> Retired:
        """Tell the network what its roots signed."""
        now = self._now()
        try:
            signed = codec.decode(statement, SignedRootStatement)
            check_retirement(
                signed, network=self._node.network, voters=now.voters, number=now.number
            )
        except DecodeError:
            raise ConfigError("not a statement of the roots", hint="copy the file again") from None
        except CredentialError as error:
            raise ConfigError(
                error_sentence(error), hint="each root signs by `p2pmed network sign`"
            ) from None
        body = RootsRetire(manifest=self._node.desk.manifest, statement=signed)
        return Retired(retired=signed.says.retired, receipt=await self._node.submit(body))
