"""The network to practise in: its keys follow from its name, so no request has to travel.

Whoever gives the same name is in the same network, and so is anybody on the LAN who wants to be.
That is why its manifest says that nobody in it is real, and why no node of a real network takes
anything from it.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

from p2pmed.aio.clock import SystemClock, SystemEntropy
from p2pmed.identity.authority import CredentialIssuer
from p2pmed.identity.credentials import Credential, Validity
from p2pmed.identity.enrolment import answer_to_text, request_from_text
from p2pmed.identity.manifest import PRACTICE
from p2pmed.node.home.setup import DAY_MS, enrol, request_text
from p2pmed.wire.hashing import labelled_digest

CREATED_MS: Final = 1_767_225_600_000
"""2026-01-01: the same for everybody, as all else in the manifest."""
YEARS_DAYS: Final = 3_650


class _Public:
    """An ``Entropy`` without secrets: anybody can work out the same."""

    def __init__(self, name: str) -> None:
        self._last = name.encode()

    def token(self, size: int) -> bytes:
        """At most 32 bytes."""
        self._last = labelled_digest("p2pmed practice", self._last)
        return self._last[:size]


def practice_issuer(name: str) -> CredentialIssuer:
    """The authority of the practice network ``name``: the same on every machine."""
    full = PRACTICE + name.removeprefix(PRACTICE)
    return CredentialIssuer.create_network(full, created_ms=CREATED_MS, entropy=_Public(full))


def enrol_to_practise(home: Path, name: str, passphrase: str) -> Credential:
    """Take a home that ``init_home`` made into the practice network ``name``."""
    now = SystemClock().wall_ms()
    answer = practice_issuer(name).issue(
        request_from_text(request_text(home)),
        validity=Validity(now - DAY_MS, now + YEARS_DAYS * DAY_MS),
        entropy=SystemEntropy(),
    )
    return enrol(home, answer_to_text(answer, ()), passphrase)
