"""``Thing``: a card, paper or pack from another place, about which a village asks its county."""

from __future__ import annotations

from p2pmed.values import Redacted
from p2pmed.wire import cbor
from p2pmed.wire.hashing import labelled_digest


class Thing(Redacted, kw_only=True):
    """Something that is shown to a node, such as a card or a pack, as a county can find it."""

    subject: bytes = b""
    """Of the entries that are about it (16 bytes), if they have one."""
    signer: bytes = b""
    """The device that signed it."""
    keys: tuple[bytes, ...] = ()
    """How the state's keys for it begin. With a ``topic``: an answer that lacks a row which this
    node has under them is outdated."""
    kept_at: str = ""
    """The place that hears of all that happens to it, as far as is known here."""
    topic: str = ""
    """The county's lookup for it; without one, it sends what the fields above name."""
    arguments: tuple[bytes, ...] = ()
    """Of the ``topic``; nothing else is sent then."""
    is_record: bool = False
    """Whether the answer is part of a patient's record, which every function reads."""
    secret: bytes = b""
    """A paper's key, which shows whether the answer about a gap names it. It is never sent."""

    def name(self, place: str) -> bytes:
        """The subject of a place's asks about it; those who ask alike do not get each other."""
        return (
            self.subject
            or labelled_digest("thing", cbor.encode([place, self.signer, *self.keys]))[:16]
        )
