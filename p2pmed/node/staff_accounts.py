"""What the library asks of the staff's accounts, which belong to the clinic's program."""

from __future__ import annotations

from collections.abc import Collection
from pathlib import Path
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from p2pmed.functions.roles import HeldRoles, StaffRole
    from p2pmed.identity.persons import PersonKeys
    from p2pmed.node.vaults import SessionVault, VaultHolder


class StaffAccounts(Protocol):
    """Opens a person's keys by her secret, knows her roles, and keeps the security log."""

    async def open_vault(
        self, text: str, name: str, *, by_pin: bool
    ) -> tuple[SessionVault, VaultHolder]: ...

    async def log_in(
        self, text: str, name: str, *, by_pin: bool
    ) -> tuple[SessionVault, VaultHolder]:
        """As ``open_vault``, with an event in the security log."""

    async def open_typed(self, text: str, name: str) -> tuple[SessionVault, VaultHolder]:
        """As ``log_in``, for a secret that may be a PIN or a passphrase."""

    async def open_key_file(self, path: Path, passphrase: str) -> PersonKeys: ...
    def roles_of(self, person: bytes) -> HeldRoles: ...
    def refuse_given(self, person: bytes) -> None: ...
    def note_refusal(self, needed: Collection[StaffRole]) -> None: ...
    def note_sign_out(self, name: str, why: str) -> None: ...
