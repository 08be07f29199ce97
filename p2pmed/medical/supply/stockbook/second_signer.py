"""A second person who signs at the same device: an approver, or whoever takes a thing over.

Rule: two devices sign for two people by themselves. Where there is one device, the second person
signs the words with their own keys, and counts as the one who wrote them.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Any, TypeAlias

import msgspec

from p2pmed.errors import CredentialError
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says
from p2pmed.identity.persons import Countersignature, Signer, check_countersignature
from p2pmed.kinds.registry import Act
from p2pmed.wire import codec
from p2pmed.wire.codec import Labelled, Wire
from p2pmed.wire.hashing import labelled_digest

Signed: TypeAlias = Annotated[tuple[Countersignature, ...], msgspec.Meta(max_length=1)]
"""The second person's signature; empty where the entry's own author is meant."""
Second: TypeAlias = Annotated[
    Sequence[Signer],
    Says(name="person_files", form="people", items=1, help="another person who signs here"),
]


def second_signed[BodyT: Labelled](desk: Desk, body: BodyT, people: Sequence[Signer]) -> BodyT:
    """``body`` with the signature of the person who is there, if one is."""
    signatures = tuple(
        each.countersign(desk.network, body.label, _said(body)) for each in people[:1]
    )
    return msgspec.structs.replace(body, signed=signatures)


def who(act: Act[Any]) -> bytes | None:
    """Whose word an entry is: the second person's, else that of whoever had signed in, else the
    device's. ``None`` for a signature that does not hold.
    """
    signed: Signed = getattr(act.body, "signed", ())
    if not signed:
        return act.entry.envelope.actor or act.entry.author
    try:
        return check_countersignature(
            signed[0], act.context.network, act.body.label, _said(act.body)
        )
    except CredentialError:
        return None


def _said(body: Wire) -> bytes:
    return labelled_digest("stock", codec.encode(msgspec.structs.replace(body, signed=())))
