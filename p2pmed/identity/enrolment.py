"""Enrolment without a connection: a request goes out, an answer comes back, as text.

The device signs a ``Request`` with its own new key: what it wishes to be, and its public
keys. Whoever may issue for that place answers with the manifest and a credential chain. Both
are one line of text, for a file, a message or a QR code::

    P2PMED-REQUEST-1:QJMFAQ...ABCD.
    P2PMED-ANSWER-1:QMBAAW...WXYZ.

Base32 (RFC 4648) without padding, not base45: both suit a QR code's alphanumeric mode, 8.8
against 8.25 bits a byte, but base45 contains a space and so does not survive mail and
editors. What a mail adds is passed over (``mailed_text.py``). The full stop shows that nothing was
cut off; the signatures show that nothing was changed.

Rule: an answer is believed for what its signatures say, whoever carried it. Which
network to believe is settled by a person comparing ``short_id(network_id)``, or by an id
known before.
Byte-exact: ``spec/identity.md``, section 4.
"""

from __future__ import annotations

from base64 import b32decode, b32encode
from binascii import Error as Base32Error
from collections.abc import Iterable, Sequence
from enum import StrEnum
from typing import Annotated, Final

import msgspec

from p2pmed.errors import ConfigError, CredentialError, DecodeError, InvalidTransaction
from p2pmed.identity.credentials import (
    CREDENTIAL_BYTES_MAX,
    Credential,
    Name,
    Place,
    Role,
    Roles,
    check_chain,
    check_passphrase,
    open_credential,
    sort_roles,
)
from p2pmed.identity.keys import DeviceKeys, check_box_key, check_signing_key
from p2pmed.identity.mailed_text import Mailed, find_armoured
from p2pmed.identity.manifest import MANIFEST_BYTES_MAX, Manifest, open_manifest
from p2pmed.identity.name_spelling import check_composed
from p2pmed.identity.retired_roots import unwrap, wrap
from p2pmed.identity.roots import SignedRootStatement
from p2pmed.limits import CREDENTIAL_CHAIN_MAX
from p2pmed.sentences import say
from p2pmed.wire import codec, cose
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Wire
from p2pmed.wire.faults import in_words

PURPOSE: Final = "enrolment-request"

REQUEST_BYTES_MAX: Final = 2_048
ANSWER_BYTES_MAX: Final = 8 * 1024
TEXT_CHARS_MAX: Final = 32 * 1024
"""Of an armoured text with all the white space that somebody's editor added."""
RETIRED_CHARS_MAX: Final = 1024 * 1024
"""Of one with retirements of roots, each of which may name hundreds of credentials."""

VOTE_KEYS_MAX: Final = 8

assert MANIFEST_BYTES_MAX + CREDENTIAL_CHAIN_MAX * CREDENTIAL_BYTES_MAX < ANSWER_BYTES_MAX
assert 2 * ANSWER_BYTES_MAX < TEXT_CHARS_MAX

_END: Final = "."


class Label(StrEnum):
    """What an armoured text says it is; the number is the major version of the format."""

    REQUEST = "P2PMED-REQUEST-1"
    ANSWER = "P2PMED-ANSWER-1"
    ANSWER_2 = "P2PMED-ANSWER-2"
    """With retirements of root keys (``retired_roots.py``)."""


_CALLED: Final = {
    Label.REQUEST: "an enrolment request",
    Label.ANSWER: "an enrolment answer",
    Label.ANSWER_2: "an enrolment answer",
}


class VoteKey(Wire):
    """The Ed25519 key a device votes with in one epoch."""

    epoch: NonNegativeInt
    key: Bytes32


class Request(Wire):
    """What a device wishes to be, signed by itself; a wish binds nobody."""

    version: Annotated[int, msgspec.Meta(ge=1, le=1)]
    name: Name
    roles: Roles
    place: Place
    device_key: Bytes32
    box_key: Bytes32
    vote_keys: Annotated[tuple[VoteKey, ...], msgspec.Meta(max_length=VOTE_KEYS_MAX)]


class Answer(Wire):
    """The network's manifest, and the chain that ends in the device's own credential."""

    version: Annotated[int, msgspec.Meta(ge=1, le=1)]
    manifest: Annotated[bytes, msgspec.Meta(max_length=MANIFEST_BYTES_MAX)]
    chain: Annotated[
        tuple[Annotated[bytes, msgspec.Meta(max_length=CREDENTIAL_BYTES_MAX)], ...],
        msgspec.Meta(min_length=1, max_length=CREDENTIAL_CHAIN_MAX),
    ]
    """Issued by a root first, the device's own last."""


class Enrolled(Wire):
    """An answer that was checked: what the device now knows of itself and its network."""

    manifest: Manifest
    network_id: Bytes32
    credential: Credential


def make_request(keys: DeviceKeys, *, name: str, roles: Iterable[Role | str], place: str) -> bytes:
    """The signed request of a device. Raises ``ConfigError`` if a wish cannot be spelled.

    It says exactly what was typed: another spelling is refused and not put right.
    """
    check_composed("name", name)
    check_composed("place", place)
    try:
        request = Request(
            version=1,
            name=name,
            roles=sort_roles(roles),
            place=place,
            device_key=keys.node_id,
            box_key=keys.box_public,
            vote_keys=tuple(
                VoteKey(epoch, keys.vote_public(epoch))
                for epoch in keys.vote_epochs[:VOTE_KEYS_MAX]
            ),
        )
        payload = codec.encode(request)
        _check_request(codec.decode(payload, Request))
    except (DecodeError, InvalidTransaction, CredentialError) as error:
        said = in_words(str(error), Request)
        raise ConfigError(
            say("the device cannot be enrolled: {0}", said), hint=error.hint
        ) from None
    return keys.sign(payload, PURPOSE, b"")


def open_request(raw: bytes) -> Request:
    """The request that ``raw`` spells, its signature checked.

    Raises ``DecodeError`` if it is not spelled as ``make_request`` spells it, and
    ``CredentialError`` if a key is unsound or the device did not sign it.
    """
    signed = cose.open_signed(
        raw, external=cose.external_data(PURPOSE, b""), limit=REQUEST_BYTES_MAX
    )
    request = codec.decode(signed.payload, Request)
    _check_request(request)
    if signed.signer != request.device_key or not cose.verify(
        signed.signer, signed.signature, signed.to_be_signed
    ):
        raise CredentialError("the request is not signed by the device it speaks of")
    return request


def open_answer(raw: bytes) -> Answer:
    """The answer that ``raw`` spells; nothing in it is believed before ``check_answer``.

    Raises ``DecodeError``.
    """
    return codec.decode(raw, Answer, limit=ANSWER_BYTES_MAX)


def check_answer(
    answer: Answer,
    keys: DeviceKeys,
    *,
    network_id: bytes | None = None,
    at_ms: int | None = None,
) -> Enrolled:
    """What ``answer`` makes of the device with ``keys``.

    ``network_id`` is the network (32 bytes) the device expects; ``None`` believes the answer's.
    ``at_ms`` as for ``check_chain``.
    Raises ``CredentialError`` if a signature, the chain, the network or the subject is wrong.
    """
    try:
        manifest, found = open_manifest(answer.manifest)
    except DecodeError as error:
        raise CredentialError(say("the answer's manifest cannot be read: {0}", error)) from None
    if network_id is not None and found != network_id:
        raise CredentialError(
            "the answer comes from another network",
            hint="a home stays in its network: make a new one with `p2pmed init`, and take the "
            "records over with `p2pmed export fhir` and `p2pmed import fhir`",
        )
    leaf = check_chain(answer.chain, manifest=manifest, network_id=found, at_ms=at_ms)
    if leaf.subject != keys.node_id or leaf.box_key != keys.box_public:
        raise CredentialError(
            "the answer is for another device",
            hint="use the answer to the request that this device made",
        )
    return Enrolled(manifest=manifest, network_id=found, credential=leaf)


def request_to_text(raw: bytes) -> str:
    """A signed request as one line, for a file or a QR code."""
    return _to_text(Label.REQUEST, raw)


def request_bytes(text: str) -> bytes:
    """The signed request in ``text``, unchecked. Raises ``ConfigError``."""
    return _from_text(Label.REQUEST, text)


def request_from_text(text: str) -> Request:
    """The request in ``text``, its signature checked.

    Raises ``ConfigError`` if the text is cut off, changed, or no request.
    """
    raw = _from_text(Label.REQUEST, text)
    try:
        return open_request(raw)
    except (DecodeError, CredentialError) as error:
        raise _changed(Label.REQUEST, error) from None


def answer_to_text(answer: Answer, retired: Sequence[SignedRootStatement] = ()) -> str:
    """An answer as one line, for a file or a QR code, with what the issuer knows of the roots."""
    label = Label.ANSWER_2 if retired else Label.ANSWER
    return _to_text(label, wrap(codec.encode(answer), retired))


def answer_from_text(text: str) -> tuple[Answer, tuple[SignedRootStatement, ...]]:
    """The answer in ``text`` and the retirements with it, not yet believed: ``check_answer`` and
    ``Roots`` do that.

    Raises ``ConfigError`` if the text is cut off, no answer, or cannot be one unchanged.
    """
    found = find_armoured(text[:RETIRED_CHARS_MAX], "ANSWER")
    second = found is not None and found.label == Label.ANSWER_2
    label = Label.ANSWER_2 if second else Label.ANSWER
    raw = _from_text(label, text)
    try:
        retired, content = unwrap(raw, limit=RETIRED_CHARS_MAX)
        if bool(retired) is not second:
            raise DecodeError("a label of another version than what follows")
        answer = open_answer(content)
        # Each page in it is signed by itself: one wrong letter, and one of them does not open.
        _, network = open_manifest(answer.manifest)
        for credential in answer.chain:
            open_credential(credential, network_id=network)
    except (DecodeError, CredentialError) as error:
        raise _changed(label, error) from None
    return answer, retired


def _check_request(request: Request) -> None:
    if not request.roles:
        raise CredentialError("a request without a role")
    if list(request.roles) != sorted(set(request.roles)):
        raise CredentialError("roles that are not distinct and in the order of their names")
    check_passphrase(request.name, request.place)
    epochs = [vote.epoch for vote in request.vote_keys]
    if epochs != sorted(set(epochs)):
        raise CredentialError("vote keys that are not in the order of their epochs")
    signing = [request.device_key, *(vote.key for vote in request.vote_keys)]
    if len(set(signing)) < len(signing):
        raise CredentialError("one key that serves for two things")
    check_signing_key(request.device_key)
    check_box_key(request.box_key)
    for vote in request.vote_keys:
        check_signing_key(vote.key)


def _to_text(label: Label, raw: bytes) -> str:
    return f"{label}:{b32encode(raw).decode('ascii').rstrip('=')}{_END}"


def _from_text(label: Label, text: str) -> bytes:
    """The bytes in an armoured text. Raises ``ConfigError`` with what a person can act on."""
    called = _CALLED[label]
    if len(text) > (RETIRED_CHARS_MAX if label is Label.ANSWER_2 else TEXT_CHARS_MAX):
        raise ConfigError(say("{0} characters are too many for {1}", len(text), called))
    found = find_armoured(text, label.split("-")[1])
    if found is None or found.label != label:
        raise ConfigError(_not_this(label, found), hint=say("it begins with {0}:", label))
    if not found.whole:
        raise ConfigError(
            say("{0} is cut off: the full stop at its end is missing", called),
            hint="copy the whole text again",
        )
    try:
        raw = b32decode(found.body + "=" * (-len(found.body) % 8))
    except (Base32Error, ValueError) as error:
        raise _changed(label, error) from None
    if _to_text(label, raw) != f"{label}:{found.body}{_END}":
        raise _changed(label, None)
    return raw


def _not_this(label: Label, found: Mailed | None) -> str:
    """What a text that is not ``label`` is, as far as its own label tells."""
    for other, called in _CALLED.items():
        if found and found.label == other:
            return f"this is {called}, where {_CALLED[label]} is needed"
        if found and found.label.startswith(other.rpartition("-")[0] + "-"):
            return f"this is {called} of a version that this program does not know"
    return f"this is not {_CALLED[label]}"


def _changed(label: Label, error: Exception | None) -> ConfigError:
    why = f" ({error})" if isinstance(error, DecodeError | CredentialError) else ""
    return ConfigError(
        say("{0} was changed on its way{1}", _CALLED[label], why), hint="copy the whole text again"
    )
