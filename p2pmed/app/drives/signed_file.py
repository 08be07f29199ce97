"""A small file beside a bundle, signed by the device that left it (``spec/drives.md``)."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from p2pmed.aio.threads import in_thread
from p2pmed.errors import DecodeError
from p2pmed.kinds.registry import Member
from p2pmed.node.ports import NodePort
from p2pmed.storage.named_files import read_named_file
from p2pmed.values import Value
from p2pmed.wire import codec, cose
from p2pmed.wire.codec import Wire
from p2pmed.wire.hashing import labelled_digest

BYTES_MAX: Final = 256 * 1024 * 1024


class _Signed(Wire):
    chain: tuple[bytes, ...]
    contents: bytes
    signature: bytes


def signed(node: NodePort, purpose: str, contents: Wire) -> bytes:
    """The bytes of such a file."""
    raw, external = codec.encode(contents), cose.external_data(purpose, node.network)
    seed = node.keys.signing_seed
    signature = cose.sign(
        labelled_digest(purpose, raw), seed=seed, signer=node.key, external=external
    )
    return codec.encode(_Signed(node.inner.core.identity.chain, raw, signature))


async def read_file(file: Path) -> bytes | None:
    """The bytes of a file beside a bundle; ``None`` if there is none. Raises ``ConfigError``."""
    if not await in_thread(file.is_file):
        return None
    return await in_thread(read_named_file, file, BYTES_MAX, "file beside a bundle")


class Opened(Value):
    """A file whose signature holds."""

    signer: bytes
    by: Member | None
    """Its credential, if it has one."""
    is_revoked: bool
    """Also if this node lacks the signer's log."""
    contents: bytes
    chain: tuple[bytes, ...]


def opened(node: NodePort, purpose: str, raw: bytes) -> Opened:
    """Check the signature of a file. Raises ``DecodeError``.

    A credential that has ended counts, because drives bring its renewal.
    """
    file = codec.decode(raw, _Signed, limit=BYTES_MAX)
    said = cose.open_signed(file.signature, external=cose.external_data(purpose, node.network))
    is_signed = cose.verify(said.signer, said.signature, said.to_be_signed)
    if not is_signed or said.payload != labelled_digest(purpose, file.contents):
        raise DecodeError("a file beside a bundle with a false signature")
    signer, trust = said.signer, node.inner.core.trust
    by = node.inner.core.moved_devices.placed(signer, trust.opener(file.chain, signer))
    is_revoked = by is not None and trust.is_revoked(signer, file.chain)
    return Opened(signer, by, is_revoked, file.contents, file.chain)
