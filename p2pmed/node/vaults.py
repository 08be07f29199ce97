"""Protocols for what sessions ask of the vault, which an application brings with it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from p2pmed.identity.key_stretching import Cost
    from p2pmed.identity.persons import Countersignature
    from p2pmed.identity.sealing import BoxSecret


class VaultHolder(Protocol):
    """The staff member who has opened a vault."""

    @property
    def person(self) -> bytes: ...
    @property
    def name(self) -> str: ...
    @property
    def anonymous(self) -> bool: ...
    @property
    def boxes(self) -> Sequence[bytes]:
        """Public halves of the device's box secrets."""

    @property
    def pin_pepper(self) -> bytes:
        """Empty unless it was opened by passphrase."""

    @property
    def person_box(self) -> bytes:
        """Public half of the person's own box secret."""

    @property
    def memory_locked(self) -> bool:
        """Whether nothing that the vault holds can be written to swap."""


class SessionVault(Protocol):
    """Keeps one session's secret keys, and uses them on request."""

    def begin(
        self, file: bytes, passphrase: str, *, device: bytes, pepper: bytes, by_pin: bool = False
    ) -> VaultHolder:
        """Open a staff member's file. Raises ``Locked`` or ``ConfigError``."""

    def end(self) -> None:
        """Forget all keys; safe to call again."""

    def forget_person(self) -> None:
        """Drop the personal keys of whoever opened it; records still open."""

    def kept(self, publics: Iterable[bytes]) -> Mapping[bytes, BoxSecret]:
        """The secrets of these public keys, by ``box_id``."""

    def countersign(self, network: bytes, purpose: str, digest: bytes) -> Countersignature:
        """Sign as the person whose session it is."""

    def add_staff(
        self, name: str, passphrase: str, *, pepper: bytes, created_ms: int, cost: Cost
    ) -> bytes:
        """Make a new person's file for this device. Raises ``ConfigError``."""

    def new_passphrase(self, passphrase: str, *, pepper: bytes, cost: Cost) -> bytes:
        """This person's file under another passphrase. Raises ``ConfigError``."""

    def new_pin(self, pin: str, *, cost: Cost) -> bytes:
        """This person's file with another PIN, or empty for none. Raises ``ConfigError``."""


def has_died(vault: SessionVault) -> bool:
    """Whether a vault has lost its keys with its process. An application's own need not say."""
    return bool(getattr(vault, "has_died", False))
