"""SMART App Launch: a program asks, a person at the node chooses the patient and says yes.

Rule of this file: a program proves by PKCE that it is the one that asked, and its answer goes to
this machine only. What it gets is a token for an hour that reads one patient. Implements
``spec/fhir-rest.md``, clause 26; HL7's SMART App Launch 2.2.
"""

from __future__ import annotations

import re
import secrets
from base64 import urlsafe_b64encode
from collections import OrderedDict
from collections.abc import Mapping
from hashlib import sha256
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import urlencode, urlsplit

from p2pmed.app.staff.tokens import FHIR_READ
from p2pmed.errors import Invalid
from p2pmed.values import Redacted, Value

if TYPE_CHECKING:
    from p2pmed.medical.node_types import Node

AUTHORIZE: Final = "/smart/authorize"
EXCHANGE: Final = "/smart/token"
_HERE: Final = re.compile(
    r"https?://(?:127\.0\.0\.1|localhost|\[::1\])(?::\d{1,5})?(?:[/?][!\"$-~]*)?",
    re.ASCII | re.IGNORECASE,
)
"""An address on this computer. Nothing stands before the host: browsers and Python disagree where
it begins then."""
WAITING_MAX: Final = 16
CODE_MS: Final = 60_000
TOKEN_S: Final = 3_600
SCOPE: Final = "launch/patient patient/*.read"


class Launch(Value, kw_only=True):
    """What a program asks for."""

    client: str
    redirect: str
    state: str
    challenge: str
    """SHA-256 of a secret that it shows with the code."""


class _Code(Redacted, kw_only=True):
    launch: Launch
    patient: bytes
    person: bytes
    until_ms: int


def configuration(root: str) -> dict[str, Any]:
    """``.well-known/smart-configuration`` of a server whose pages begin at ``root``."""
    return {
        "authorization_endpoint": root + AUTHORIZE,
        "token_endpoint": root + EXCHANGE,
        "grant_types_supported": ["authorization_code"],
        "response_types_supported": ["code"],
        "code_challenge_methods_supported": ["S256"],
        "token_endpoint_auth_methods_supported": ["none"],
        "scopes_supported": SCOPE.split(),
        "capabilities": [
            "launch-standalone",
            "client-public",
            "context-standalone-patient",
            "permission-patient",
        ],
    }


def read_launch(query: Mapping[str, str]) -> Launch:
    """What an address says that a program opened. Raises ``Invalid``."""
    redirect = query.get("redirect_uri", "")
    if not _HERE.fullmatch(redirect):
        raise Invalid(
            "this program is not on this computer", hint="others use `p2pmed token create`"
        )
    if query.get("response_type") != "code" or query.get("code_challenge_method") != "S256":
        raise Invalid("this program asks in a way that is not safe", hint="it needs PKCE, S256")
    return Launch(
        client=query.get("client_id", "")[:64] or "?",
        redirect=redirect,
        state=query.get("state", ""),
        challenge=query.get("code_challenge", ""),
    )


class Smart:
    """Codes that wait to be exchanged."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self._codes: OrderedDict[str, _Code] = OrderedDict()

    def allow(self, launch: Launch, patient: bytes) -> str:
        """The address to which the browser goes back, with a code for one minute."""
        code = secrets.token_urlsafe(32)
        until = self._node.inner.world.clock.wall_ms() + CODE_MS
        person = self._node.sessions._actor
        self._codes[code] = _Code(launch=launch, patient=patient, person=person, until_ms=until)
        while len(self._codes) > WAITING_MAX:
            self._codes.popitem(last=False)
        return _back(launch, code=code)

    @staticmethod
    def refuse(launch: Launch) -> str:
        """The same where the person said no."""
        return _back(launch, error="access_denied")

    def exchange(self, form: Mapping[str, str]) -> dict[str, Any] | None:
        """The token for a code, once; ``None`` if another program shows it."""
        found = self._codes.pop(form.get("code", ""), None)
        if found is None or self._node.inner.world.clock.wall_ms() > found.until_ms:
            return None
        shown = sha256(form.get("code_verifier", "").encode()).digest()
        proof = urlsafe_b64encode(shown).decode().rstrip("=")
        same = form.get("redirect_uri", "") == found.launch.redirect
        if not same or not secrets.compare_digest(proof.encode(), found.launch.challenge.encode()):
            return None
        secret = self._node.tokens.lend(
            found.launch.client,
            may=(FHIR_READ,),
            person=found.person,
            patient=found.patient,
            seconds=TOKEN_S,
        )
        return {
            "access_token": secret,
            "token_type": "Bearer",
            "expires_in": TOKEN_S,
            "scope": SCOPE,
            "patient": found.patient.hex(),
        }


def _back(launch: Launch, **result: str) -> str:
    joint = "&" if urlsplit(launch.redirect).query else "?"
    return launch.redirect + joint + urlencode({**result, "state": launch.state})
