"""Subscriptions of programs, kept in the home: they survive a power cut.

Rule of this file: one may name a patient, and carries a program's secret, so each is sealed with a
key that follows from the device's own. What cannot be opened is as if it were not there.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.errors import DecodeError, Denied
from p2pmed.functions.desk import Rows
from p2pmed.identity.sealing import derive_hkdf, open_sealed, seal
from p2pmed.values import Value, replace

if TYPE_CHECKING:
    from p2pmed.node.node import Node


class Lasting(Value, kw_only=True):
    """What is kept of a subscription."""

    reader: str
    """The ``id`` of its program's token; earlier versions kept the name."""


TABLE: Final = (
    "CREATE TABLE IF NOT EXISTS subscription "
    "(kind TEXT, name TEXT, sealed BLOB, PRIMARY KEY (kind, name))"
)
NONCE_BYTES: Final = 24


class Kept[T: Lasting]:
    """Those of one interface; ``shape`` is what is kept of each."""

    def __init__(self, node: Node, kind: str, shape: type[T]) -> None:
        self._desk = node.desk
        self._tokens = node.tokens
        self._kind = kind
        self._shape = shape
        info = f"p2pmed subscriptions of {kind}".encode()
        self._key = derive_hkdf(node.keys.signing_seed, salt=b"", info=info)[:32]

    async def all(self) -> dict[str, T]:
        """By their names; one whose program may no longer ask is over."""
        if not self._desk.library.is_there:
            return {}
        requested = "SELECT name, sealed FROM subscription WHERE kind = ? ORDER BY rowid"
        rows = await self._desk.library.write(
            lambda rows: list(_made(rows).execute(requested, (self._kind,)))
        )
        former = self._tokens.former_ids()
        found = {}
        for name, sealed in rows:
            try:
                raw = open_sealed(
                    self._key, sealed[:NONCE_BYTES], sealed[NONCE_BYTES:], name.encode()
                )
                found[name] = msgspec.msgpack.decode(raw, type=self._shape)
            except Denied, DecodeError, msgspec.DecodeError:  # of another device, or program
                continue
        for name, result in found.items():
            if result.reader in former:
                found[name] = replace(result, reader=former[result.reader])
        over = [name for name, result in found.items() if not self._tokens.holds(result.reader)]
        await self.drop(over)
        return {name: result for name, result in found.items() if name not in over}

    async def keep(self, name: str, result: T) -> None:
        """Durable on return."""
        nonce = self._desk.entropy.token(NONCE_BYTES)
        sealed = seal(self._key, nonce, msgspec.msgpack.encode(result), name.encode())
        row = (self._kind, name, nonce + sealed)
        await self._desk.library.write(
            lambda rows: _made(rows).execute(
                "INSERT OR REPLACE INTO subscription VALUES (?, ?, ?)", row
            )
        )

    async def drop(self, names: Iterable[str]) -> None:
        """They are over."""
        gone = [(self._kind, name) for name in names]
        if gone:
            await self._desk.library.write(
                lambda rows: _made(rows).executemany(
                    "DELETE FROM subscription WHERE kind = ? AND name = ?", gone
                )
            )


async def has_subscriptions(node: Node, kind: str) -> bool:
    """Whether the home keeps any subscription of that interface."""
    if not node.desk.library.is_there:
        return False
    requested = "SELECT 1 FROM subscription WHERE kind = ? LIMIT 1"
    return bool(
        await node.desk.library.write(lambda rows: list(_made(rows).execute(requested, (kind,))))
    )


def _made(rows: Rows) -> Rows:
    rows.execute(TABLE)
    return rows
