"""Cards that others sign: SMART Health Cards and EU Digital COVID Certificates, read offline.

Nothing here is trusted but the public keys that the caller hands in. What a card says becomes
FHIR resources, to be added to a record by a person who saw the card and its holder.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.exports import lazy_exports
from p2pmed.medical.exchange.health_cards.card import ForeignCard, read_card
from p2pmed.medical.exchange.health_cards.issuers import (
    Issuers,
    read_certificate,
    read_certificates,
    read_jwks,
)

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.exchange.health_cards.foreign_cards import TakenCard, check_card, keep_card

__all__ = [
    "ForeignCard",
    "Issuers",
    "TakenCard",
    "check_card",
    "keep_card",
    "read_card",
    "read_certificate",
    "read_certificates",
    "read_jwks",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())
