"""A vault in a process of its own, which is given no network, no home and no arguments.

A message (``messages.py``) that is too long, too late or unreadable ends it, and the session.
"""

from __future__ import annotations

from typing import Final

import msgspec

from p2pmed.errors import Locked
from p2pmed.medical.record.vault import messages as m
from p2pmed.medical.record.vault.face import Vault
from p2pmed.system.child import Child

WAIT_S: Final = 30.0
"""A slow machine stretches a passphrase in three seconds; nothing else takes a tenth."""


_ANSWERS: Final[msgspec.msgpack.Decoder[m.Answer]] = msgspec.msgpack.Decoder(m.Answer)


class _Process(Child):
    def answer(self, request: m.VaultRequest) -> m.Answer:
        """One question and its answer; ``Failed`` from then on once the child is gone."""
        try:
            return _ANSWERS.decode(self.ask(msgspec.msgpack.encode(request)))
        except OSError, ValueError, msgspec.MsgspecError:
            self.close()
        gone = "unlock again: `p2pmed unlock`"
        return m.Failed(Locked.__name__, "the vault's process is gone", gone)


def spawn() -> Vault:
    """A new vault in a new process; takes some 0.3 s, so callers put it in a thread.

    Raises ``OSError`` if there is no process to be had.
    """
    child = _Process(f"{__package__}.program", wait_s=WAIT_S, bytes_max=m.FRAME_BYTES_MAX)
    return Vault(child.answer, end=child.close, has_died=lambda: child.process.poll() is not None)
