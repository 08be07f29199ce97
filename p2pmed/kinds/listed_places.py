"""A place as its county lists it; ``mesh/places.py`` has the list's rules."""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias

import msgspec

from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.wire.codec import Bytes32, Text, Wire

KEYS_MAX: Final = 8
SIGNERS_MAX: Final = 32
_Signer: TypeAlias = Annotated[bytes, msgspec.Meta(min_length=12, max_length=12)]


class Listed(Wire):
    """A place; without roles and keys if it treats nobody any more."""

    place: Text
    name: Text
    """Of one of its devices."""
    roles: Annotated[tuple[Text, ...], msgspec.Meta(max_length=len(CARE_ROLES))]
    keys: Annotated[tuple[Bytes32, ...], msgspec.Meta(max_length=KEYS_MAX)]
    """X25519: its shared key, or else those of its devices."""
    signers: Annotated[tuple[_Signer, ...], msgspec.Meta(max_length=SIGNERS_MAX)] = ()
    """``signer_id`` of its devices that are a clinic's or hospital's."""
