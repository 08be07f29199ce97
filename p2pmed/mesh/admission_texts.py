"""The text of a one-time admission, with which one further laptop joins a clinic.

It holds no key and enrols nobody: its secret means something only to the laptop that made it.
Implements ``spec/facilities.md``, section 9.
"""

from base64 import urlsafe_b64decode, urlsafe_b64encode
from struct import Struct
from typing import Final

from p2pmed.errors import ConfigError
from p2pmed.sentences import say
from p2pmed.values import Redacted
from p2pmed.wire.hashing import labelled_digest

LABEL: Final = "P2PMED-ADMIT-1:"
SECRET_BYTES: Final = 16
NETWORK_BYTES: Final = 8
PLACE_BYTES: Final = 8
CHECK_BYTES: Final = 5
TEXT_CHARS_MAX: Final = 512
_LAYOUT: Final = Struct(f"32s{NETWORK_BYTES}s{PLACE_BYTES}s{SECRET_BYTES}s{CHECK_BYTES}x")


class AdmissionText(Redacted, kw_only=True):
    """The fields that are encoded in the text of a one-time admission."""

    issuer: bytes
    """The key of the laptop that made it."""
    network: bytes
    """The first bytes of its network's id."""
    place: bytes
    """The ``place_digest`` of the issuer's clinic.

    Until a newcomer has caught up, it may see an earlier place for that clinic.
    """
    secret: bytes

    @property
    def text(self) -> str:
        """The admission as one line."""
        raw = self.issuer + self.network + self.place + self.secret
        check = labelled_digest("invitation", LABEL.encode() + raw)[:CHECK_BYTES]
        return LABEL + urlsafe_b64encode(raw + check).decode()

    def must_be_for(self, network: bytes) -> None:
        """Raise ``ConfigError`` if it was made in another network."""
        if not network.startswith(self.network):
            raise ConfigError("the admission is for another network", field="admission")


def place_digest(place: str) -> bytes:
    """Return the short hash that stands for a place in an admission's text."""
    return labelled_digest("name", place.encode())[:PLACE_BYTES]


def read_admission(text: str) -> AdmissionText:
    """Parse an admission, which may be wrapped in lines. Raises ``ConfigError``."""
    line = "".join(text[:TEXT_CHARS_MAX].split()) if isinstance(text, str) else ""
    if not line.startswith(LABEL):
        hint = say("it begins with {0}:", LABEL[:-1])
        raise ConfigError("this is not an admission's text", hint=hint, field="admission")
    try:
        raw = urlsafe_b64decode(line.removeprefix(LABEL))
    except ValueError:
        raw = b""
    if len(raw) == _LAYOUT.size:
        issuer, network, place, secret = _LAYOUT.unpack(raw)
        found = AdmissionText(issuer=issuer, network=network, place=place, secret=secret)
        if found.text == line:
            return found
    hint = "copy the whole text again"
    raise ConfigError("the admission is damaged", hint=hint, field="admission")
