"""Whom a node believes: chains of credentials, the roles in them; whom it has no channel with.

Rule: a device is who a chain from a root of the network says it is, whatever the hour; expiry
is judged by the rules of the ledger, at the time of a block. A revocation that is stored here
closes the device's channels at once, final or not. What counts is the state
and the chain that is shown, not what was seen to happen: a revocation may come before the log it
speaks of, or with a snapshot, and a renewed credential outlives that of the old one.

Failure table:

=============================================  =========================================
a chain that leads from no root, or elsewhere  ``CredentialError``: no channel
a revoked device                               no channel; an open one is dropped;
                                               it is shown its revocation
                                               (``replica/county_sync/urgent_entries.py``)
its issuer was revoked before it was known     the same: it may be a thief's
a root key was retired                         as if all that it issued were revoked
a device that broke the protocol               no channel for a while (``gossip/faults.py``)
a revocation that does not hold                nothing: the state says who is revoked
a log opened without a valid chain             not admitted (``ledger/intake.py``)
=============================================  =========================================
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from p2pmed.errors import CredentialError
from p2pmed.gossip.faults import Faults
from p2pmed.identity.credentials import Credential, check_chain
from p2pmed.identity.retired_roots import Roots
from p2pmed.kinds.registry import Member, Registry
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.overlay import Overlay
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.membership import (
    CredentialOpener,
    LogOpen,
    is_cut_off,
    is_withdrawn,
    member,
    revocations_of,
)
from p2pmed.mesh.root_tables import is_retired
from p2pmed.quorum.certificate import VerifySignature
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.identity import NodeIdentity
from p2pmed.replica.membership.revocations import Revocations
from p2pmed.world import World

Linked = Mapping[bytes, tuple[bytes, ...]]
"""Connected peers, with their credential chains."""


class CredentialVerifier:
    """Judges chains, openings of logs, and devices; ``overlay`` is what is provisional now."""

    def __init__(
        self,
        *,
        identity: NodeIdentity,
        registry: Registry,
        world: World,
        verify: VerifySignature,
        logs: AuthorLogs,
        overlay: Callable[[], Overlay],
    ) -> None:
        self.opener = CredentialOpener(identity.manifest, identity.network, verify=verify)
        self._manifest = identity.manifest
        self._own_chain, self._me = identity.chain, identity.keys.node_id
        self.created_ms = identity.manifest.created_ms
        self._roots = Roots(
            identity.manifest, identity.network, told=identity.retired, verify=verify
        )
        self._network = identity.network
        self.registry = registry
        self._clock = world.clock
        self._verify = verify
        self._overlay = overlay
        self._endings = Revocations(world.disk, logs, overlay)
        self.faults = Faults()
        """Whom no channel is opened with for a while."""

    # --- chains -----------------------------------------------------------------------------

    def _leaf(self, chain: Sequence[bytes]) -> Credential:
        return check_chain(
            chain,
            manifest=self._manifest,
            network_id=self._network,
            at_ms=None,
            verify=self._verify,
        )

    def open_chain(self, chain: Sequence[bytes]) -> bytes:
        """The device that ``chain`` speaks of. Raises ``CredentialError``."""
        return self._leaf(chain).subject

    def roles_of(self, chain: Sequence[bytes]) -> tuple[str, ...]:
        """The roles that ``chain`` gives its device. Raises ``CredentialError``."""
        return tuple(role.value for role in self._leaf(chain).roles)

    def own_credential(self) -> Member | None:
        """What this device was enrolled as."""
        return self.opener(self._own_chain, self._me)

    def opened_by(self, opening: Entry) -> Member | None:
        """Who opened a log with this first entry, if its chain holds."""
        body = self.registry.body(opening)
        return self.opener(body.chain, opening.author) if isinstance(body, LogOpen) else None

    def valid_opening(self, opening: Entry) -> bool:
        """Whether a log may begin with this entry."""
        return self.opened_by(opening) is not None

    # --- devices ----------------------------------------------------------------------------

    def authenticate(self, device: bytes, chain: Sequence[bytes]) -> None:
        """Whether a device that proved ``device`` may have a channel. ``CredentialError``."""
        if self.open_chain(chain) != device:
            raise CredentialError("a credential that speaks of another device")
        if self.faults.is_shunned(device, self._clock.now()):
            raise CredentialError("this device broke the protocol a moment ago")
        if reason := self._ended(device, chain):
            raise CredentialError(reason)

    def shun(self, effects: StepEffects, peer: bytes) -> None:
        """Open no channel with ``peer`` for a while: a new one costs it less than us.

        It gave what no honest node passes on: a false signature, a block that does not hold.
        """
        self.faults.found(peer, effects.now)

    def _ended(self, device: bytes, chain: Sequence[bytes]) -> str:
        """Why a credential is no longer valid, by what is stored here, final or not; or empty."""
        state, shown = self._endings.state(), self.opener(tuple(chain), device)
        if is_retired(state, chain) or self._roots.ends(chain):
            return "this device's credential ended with a root key that was stolen"
        if shown is not None and is_withdrawn(state, device, shown):
            return "this computer has been blocked from the network"
        if shown is not None and is_cut_off(state, device, shown, chain):
            return "who enrolled this device was revoked"
        return ""

    def is_revoked(self, device: bytes, chain: Sequence[bytes] = ()) -> bool:
        """Whether a revocation that holds is stored here of what the device's log showed.

        With the ``chain`` that it shows, also of a device whose log is not here.
        """
        known = member(self._overlay().state(), device)
        return (known is not None and known.revoked) or bool(chain and self._ended(device, chain))

    def revocations_of(self, device: bytes) -> list[bytes]:
        """The ids of the entries that revoke a device, final or not."""
        return revocations_of(self._endings.state(), device)

    def enforce(self, effects: StepEffects, entries: Sequence[Entry], linked: Linked) -> None:
        """Close the channels of devices that stored entries speak of."""
        if self._endings.heard(entries):
            self.review(effects, linked)

    def review(self, effects: StepEffects, linked: Linked) -> None:
        """Close the channels of all who would get none now."""
        for device, chain in linked.items():
            if reason := self._ended(device, chain):
                effects.drop(device, reason)
