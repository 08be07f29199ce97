"""Decisions that one faulty seat must not take alone: a merge, or setting the time back.

Each seat has one voice, its newest. As with changes of the seats (``motions.py``), the decision
falls when one seat more than may be faulty has written the same, or a supervisor has.
"""

from __future__ import annotations

from typing import Any, Final

from p2pmed.kinds.registry import Act
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable, View
from p2pmed.mesh.motions import voices_missing
from p2pmed.mesh.seats import is_barred_from_voting, supervises, validator_keys
from p2pmed.quorum.certificate import Epoch
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, Wire
from p2pmed.wire.hashing import labelled_digest


class _Voice(Wire):
    body: Bytes32
    """The hash of what the seat wrote."""


_VOICES: Final = Table("agreement", _Voice, b"mg")
"""Key: device (32)."""


def _voice(body: Wire) -> _Voice:
    return _Voice(labelled_digest("agreement", codec.encode(body)))


def agreeing(state: Readable, epoch: Epoch, body: Wire) -> list[bytes]:
    """The seats whose newest voice is ``body``."""
    voice = _voice(body)
    return [
        n
        for n in validator_keys(epoch)
        if _VOICES.get(state, n) == voice and not is_barred_from_voting(state, n)
    ]


def is_agreed(act: Act[Any], view: View, epoch: Epoch) -> bool:
    """Count the author's voice; whether the decision has now fallen."""
    _VOICES.put(view, _voice(act.body), act.entry.author)
    voices = agreeing(view, epoch, act.body)
    if not supervises(act.member) and voices_missing(epoch, voices):
        return False
    for node in dict.fromkeys((*voices, act.entry.author)):
        _VOICES.delete(view, node)
    return True
