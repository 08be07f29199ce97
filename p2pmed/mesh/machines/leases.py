"""Leases as rows of a machine: who holds one, until when, and with which fencing token."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Annotated, Final

import msgspec

from p2pmed.ledger.state import Readable, View
from p2pmed.mesh.machines.rows import KEY_BYTES_MAX

LEASE_MS_MAX: Final = 86_400_000
CALLER_AHEAD_MS_MAX: Final = 60_000
"""A lease counts from the caller's clock, as far as that is this much ahead of the block's."""


class Request(msgspec.Struct, array_like=True):
    """Take or renew a lease; with ``ms`` 0, give it back."""

    name: Annotated[bytes, msgspec.Meta(max_length=KEY_BYTES_MAX)]
    holder: Annotated[bytes, msgspec.Meta(max_length=16)]
    """Random for each attempt: one device may have several tasks that want the lease."""
    ms: Annotated[int, msgspec.Meta(ge=0, le=LEASE_MS_MAX)]
    token: Annotated[int, msgspec.Meta(ge=0)] = 0
    """What the holder got. A ledger that runs its calls again must check them against that."""


class Held(msgspec.Struct, array_like=True):
    """The row of a lease."""

    holder: bytes
    """The device's key, and ``Request.holder``."""
    token: int
    until_ms: int


def held(state: Readable, prefix: bytes, name: bytes) -> Held | None:
    """The last holder of a lease, unless it was given back."""
    raw = state.get(prefix + b"l/" + name)
    return None if raw is None else msgspec.msgpack.decode(raw, type=Held)


def grant(
    view: View,
    prefix: bytes,
    request: Request,
    *,
    device: bytes,
    time_ms: int,
    called_ms: int,
    is_foreign: bool,
    new_token: Callable[[], int],
) -> tuple[int, int]:
    """Carry a request out: the token, or 0 and for how long another holder has the lease."""
    key, holder = prefix + b"l/" + request.name, device + request.holder
    last = held(view, prefix, request.name)
    own = last if last is not None and last.holder == holder else None
    if not request.ms:
        if own:
            view.delete(key)
        return 0, 0
    if last is not None and own is None and last.until_ms > time_ms:
        return 0, last.until_ms - time_ms
    start = min(max(time_ms, called_ms), time_ms + CALLER_AHEAD_MS_MAX)
    token = own.token if own else new_token()
    if is_foreign and request.token:
        token = request.token
    view.put(key, msgspec.msgpack.encode(Held(holder, token, start + request.ms)))
    return token, 0


class Tokens(Mapping[str, int]):
    """``Machine.leases``: the fencing token of each lease that is held at ``time_ms``."""

    def __init__(self, state: Readable, prefix: bytes, time_ms: int) -> None:
        self._state, self._prefix, self._time_ms = state, prefix, time_ms

    def __getitem__(self, name: str) -> int:
        row = held(self._state, self._prefix, name.encode())
        if row is None or row.until_ms <= self._time_ms:
            raise KeyError(name)
        return row.token

    def __iter__(self) -> Iterator[str]:
        start = self._prefix + b"l/"
        names = (key[len(start) :].decode(errors="replace") for key, _ in self._state.scan(start))
        return (name for name in names if name in self)

    def __len__(self) -> int:
        return sum(1 for _ in self)
