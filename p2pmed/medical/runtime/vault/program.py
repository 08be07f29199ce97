"""The vault's own program, which ``child.py`` starts with ``python -m``.

Nothing is logged, nothing is written; bytes that are no MessagePack end it.
"""

from __future__ import annotations

import contextlib
from typing import Final

import msgspec

from p2pmed.aio.clock import SystemEntropy
from p2pmed.errors import DecodeError
from p2pmed.medical.record.vault import messages as m
from p2pmed.medical.record.vault.core import VaultCore
from p2pmed.system.child import serve
from p2pmed.system.memory import shield

_REQUEST_DECODER: Final = msgspec.msgpack.Decoder(m.VaultRequest)


def main() -> None:
    """Answer until the node is gone."""
    core = VaultCore(SystemEntropy(), memory_locked=shield(lock_memory=True)["memory"])
    encode = msgspec.msgpack.Encoder().encode
    with contextlib.suppress(msgspec.MsgspecError):
        serve(lambda raw: encode(_answer(core, raw)), bytes_max=m.FRAME_BYTES_MAX)


def _answer(core: VaultCore, raw: bytes) -> m.Answer:
    """Refuse a request beyond its bounds: one faulty call must not sign everybody out."""
    try:
        request = _REQUEST_DECODER.decode(raw)
    except msgspec.ValidationError:
        return m.Failed(DecodeError.__name__, "the vault cannot read this request", "")
    return core.answer(request)


if __name__ == "__main__":
    main()
