"""Enrolment between strangers on a LAN, authenticated by two short codes that people type.

::

    laptop                                   issuer
       <-------- Noise XX, hash h --------->
       Commit(request, H(h, request, a)) -->
       <--------- Offer(manifest, time, b)
       Reveal(a) -------------------------->
    shows the first code                     the clerk types it, and is shown the second
    the second is typed
       Confirm ---------------------------->
       <-------------------- Grant(answer)

Both codes follow from everything above them. The laptop is bound to ``a`` before it sees ``b``, and
the issuer sends ``b`` before it sees ``a``, so a relay cannot choose the codes of its two
connections: they agree by chance only.

Rule: nothing is issued or stored before both codes were typed rightly, and every try is counted.
Byte-exact: ``spec/pairing.md``.
"""

from __future__ import annotations

import hmac
from enum import Enum, StrEnum, auto
from typing import Annotated, Final, TypeAlias

import msgspec

from p2pmed.engine import Entropy, Instant
from p2pmed.errors import ConfigError, CredentialError, RemoteProtocolError
from p2pmed.identity.enrolment import REQUEST_BYTES_MAX, Request, open_request
from p2pmed.identity.manifest import MANIFEST_BYTES_MAX
from p2pmed.sentences import say
from p2pmed.transport.noise import PLAINTEXT_BYTES_MAX, CipherState, HandshakeState, KeyPair
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest
from p2pmed.wire.typed_codes import read_digits

PROLOGUE: Final = b"p2pmed/1 pairing"
DIGITS: Final = 6
WINDOW_MS: Final = 15 * 60_000
EXCHANGE_MS: Final = 5 * 60_000
BEGUN_MAX: Final = 20
"""Exchanges in one window, abandoned ones included: each is one guess at a code."""
WRONG_MAX: Final = 3
"""Wrong codes in one window, and at one laptop in one exchange."""


class Reason(StrEnum):
    """Why the issuer ends an exchange; the values are part of the protocol."""

    BUSY = "busy"
    CLOSED = "closed"


class Commit(Wire, tag=1):
    """The laptop's signed request, and its commitment to a random value."""

    request: Annotated[bytes, msgspec.Meta(max_length=REQUEST_BYTES_MAX)]
    commitment: Bytes32


class Offer(Wire, tag=2):
    """The issuer's network, clock and random value."""

    manifest: Annotated[bytes, msgspec.Meta(max_length=MANIFEST_BYTES_MAX)]
    time_ms: TimeMs
    nonce: Bytes32


class Reveal(Wire, tag=3):
    """The value to which the laptop committed."""

    nonce: Bytes32


class Confirm(Wire, tag=4):
    """The second code was typed rightly at the laptop."""


class Grant(Wire, tag=5):
    """The enrolment answer as text, and the village's mesh, named by the device that founds it."""

    answer: str
    village: Annotated[str, msgspec.Meta(min_length=1, max_length=64)]
    founder: Bytes32


class Refusal(Wire, tag=6):
    """In place of an offer."""

    reason: Reason


Message: TypeAlias = Commit | Offer | Reveal | Confirm | Grant | Refusal


class Stage(Enum):
    """How far one side is; it only moves on."""

    GREETING = auto()
    COMMITTED = auto()
    COMPARING = auto()
    """Both sides know the codes."""
    ACCEPTED = auto()
    """The issuer only: the first code was typed rightly."""
    CONFIRMED = auto()
    OVER = auto()


class _Side:
    """The encrypted connection, and the codes that follow from what was said on it."""

    def __init__(self, *, initiator: bool, entropy: Entropy) -> None:
        # The static keys prove nothing here, so each is used once.
        self._noise = HandshakeState(
            initiator=initiator,
            prologue=PROLOGUE,
            static=KeyPair.generate(entropy),
            entropy=entropy,
        )
        self._ciphers: tuple[CipherState, CipherState] | None = None
        self._nonce = entropy.token(32)
        self._codes = ("", "")
        self.stage = Stage.GREETING

    def _seal(self, message: Message) -> bytes:
        assert self._ciphers is not None
        return self._ciphers[0].encrypt(b"", codec.encode(message))

    def _open(self, frame: bytes) -> Message:
        assert self._ciphers is not None
        plain = self._ciphers[1].decrypt(b"", frame)
        message: Message = codec.decode(plain, Message, limit=PLAINTEXT_BYTES_MAX)  # type: ignore[arg-type]
        return message

    def _commitment(self, request: bytes, nonce: bytes) -> bytes:
        return labelled_digest("pairing commit", codec.encode([self._noise.hash, request, nonce]))

    def _work_out_codes(self, request: bytes, offer: Offer, revealed: bytes) -> None:
        said = [self._noise.hash, request, codec.encode(offer), revealed]
        both = labelled_digest("pairing codes", codec.encode(said))
        first, second = (
            int.from_bytes(half, "big") % 10**DIGITS for half in (both[:16], both[16:])
        )
        self._codes = (f"{first:0{DIGITS}}", f"{second:0{DIGITS}}")
        self.stage = Stage.COMPARING


def _spaced(code: str) -> str:
    return f"{code[:3]} {code[3:]}"


def _is_code(typed: str, code: str) -> bool:
    """Raises ``ConfigError`` for what is no code at all, which counts as no try."""
    digits = read_digits(typed[:64])
    if len(digits) != DIGITS or not (digits.isascii() and digits.isdigit()):
        raise ConfigError("a code has six digits")
    return hmac.compare_digest(digits, code)


def _wrong_code(tries_left: int) -> CredentialError:
    if tries_left:
        return CredentialError(
            say("wrong code, and nothing was changed; tries left: {0}", tries_left),
            hint="if you typed what the other screen shows, stop: another machine is in between",
        )
    return CredentialError(
        "three wrong codes: the enrolment was stopped, and nothing was changed",
        hint="begin again on a network that only your own laptops use",
    )


class Newcomer(_Side):
    """The side of the laptop that asks. Send ``hello``, then what ``receive`` returns."""

    def __init__(self, request: bytes, entropy: Entropy) -> None:
        super().__init__(initiator=True, entropy=entropy)
        self._request = request
        self._wrong = 0
        self.hello = self._noise.write()
        self.offer: Offer | None = None
        self.refusal: Reason | None = None
        self.grant: Grant | None = None

    @property
    def code(self) -> str:
        """The first code, to be shown once the stage is ``COMPARING``."""
        return _spaced(self._codes[0])

    def receive(self, frame: bytes) -> list[bytes]:
        """The frames to send in return. Raises ``RemoteProtocolError``; it is then over."""
        stage, self.stage = self.stage, Stage.OVER
        if stage is Stage.GREETING:
            self._noise.read(frame)
            last = self._noise.write()
            self._ciphers, self.stage = self._noise.split(), Stage.COMMITTED
            commitment = self._commitment(self._request, self._nonce)
            return [last, self._seal(Commit(self._request, commitment))]
        match stage, self._open(frame) if self._ciphers else None:
            case Stage.COMMITTED, Refusal(reason):
                self.refusal = reason
                return []
            case Stage.COMMITTED, Offer() as offer:
                self.offer = offer
                self._work_out_codes(self._request, offer, self._nonce)
                return [self._seal(Reveal(self._nonce))]
            case Stage.CONFIRMED, Grant() as grant:
                self.grant = grant
                return []
        raise RemoteProtocolError("a message out of turn")

    def confirm(self, typed: str) -> bytes:
        """The frame to send for the right second code. Raises ``CredentialError`` for another."""
        assert self.stage is Stage.COMPARING
        if not _is_code(typed, self._codes[1]):
            self._wrong += 1
            if self._wrong == WRONG_MAX:
                self.stage = Stage.OVER
            raise _wrong_code(WRONG_MAX - self._wrong)
        self.stage = Stage.CONFIRMED
        return self._seal(Confirm())


class Window:
    """The time in which an issuer enrols laptops, one after the other, and its limits."""

    def __init__(self, manifest: bytes, now: Instant) -> None:
        self.manifest = manifest
        self.ends = Instant(now + WINDOW_MS)
        self.begun = 0
        self.wrong = 0
        self.exchange: Exchange | None = None
        """The latest that was begun."""

    def current(self, now: Instant) -> Exchange | None:
        """The exchange that is under way."""
        latest = self.exchange
        return latest if latest and latest.stage is not Stage.OVER and now < latest.ends else None

    def is_open(self, now: Instant) -> bool:
        """Whether an exchange is under way, or another one may begin."""
        is_spent = self.begun >= BEGUN_MAX and self.current(now) is None
        return now < self.ends and self.wrong < WRONG_MAX and not is_spent

    def begin(self, exchange: Exchange, now: Instant) -> Reason | None:
        """Count ``exchange`` and make it the current one, or say why not."""
        if not self.is_open(now):
            return Reason.CLOSED
        if self.current(now) is not None:
            return Reason.BUSY
        self.begun += 1
        self.exchange, exchange.ends = exchange, Instant(min(now + EXCHANGE_MS, self.ends))
        return None


class Exchange(_Side):
    """The issuer's side of one connection. Call ``end`` when that closes."""

    def __init__(self, window: Window, entropy: Entropy) -> None:
        super().__init__(initiator=False, entropy=entropy)
        self._window = window
        self._said: tuple[Commit, Offer] | None = None
        self.ends = window.ends
        self.request: Request | None = None

    @property
    def code(self) -> str:
        """The second code; empty until the first was typed rightly."""
        return _spaced(self._codes[1]) if self.stage is Stage.ACCEPTED else ""

    def receive(self, frame: bytes, now: Instant, wall_ms: int) -> list[bytes]:
        """The frames to send in return. Raises ``RemoteProtocolError``; it is then over."""
        stage, self.stage = self.stage, Stage.OVER
        if stage is Stage.OVER or now >= self.ends:
            raise RemoteProtocolError("a message out of turn")
        if self._ciphers is None:
            return self._greet(frame)
        match stage, self._open(frame):
            case Stage.GREETING, Commit() as commit:
                return [self._seal(self._offer(commit, now, wall_ms))]
            case Stage.COMMITTED, Reveal(nonce):
                assert self._said is not None
                commit, offer = self._said
                if commit.commitment == self._commitment(commit.request, nonce):
                    self._work_out_codes(commit.request, offer, nonce)
                    return []
            case Stage.ACCEPTED, Confirm():
                self.stage = Stage.CONFIRMED
                return []
        raise RemoteProtocolError("a message out of turn")

    def _greet(self, frame: bytes) -> list[bytes]:
        self._noise.read(frame)
        self.stage = Stage.GREETING
        if not self._noise.finished:
            return [self._noise.write()]
        self._ciphers = self._noise.split()
        return []

    def _offer(self, commit: Commit, now: Instant, wall_ms: int) -> Offer | Refusal:
        try:
            self.request = open_request(commit.request)
        except CredentialError as error:
            raise RemoteProtocolError(error.sentence) from None
        if reason := self._window.begin(self, now):
            return Refusal(reason)
        offer = Offer(self._window.manifest, wall_ms, self._nonce)
        self._said, self.stage = (commit, offer), Stage.COMMITTED
        return offer

    def accept(self, typed: str) -> None:
        """Take the first code from the clerk. Raises ``CredentialError`` for a wrong one."""
        assert self.stage is Stage.COMPARING
        if not _is_code(typed, self._codes[0]):
            self._window.wrong += 1
            if self._window.wrong == WRONG_MAX:
                self.end()
            raise _wrong_code(WRONG_MAX - self._window.wrong)
        self.stage = Stage.ACCEPTED

    def grant(self, grant: Grant) -> bytes:
        """The last frame, once the stage is ``CONFIRMED``."""
        assert self.stage is Stage.CONFIRMED
        self.end()
        return self._seal(grant)

    def end(self) -> None:
        """Make room for the next laptop."""
        self.stage = Stage.OVER
