"""``node.pages``: the clinic's pages for phones and tablets on its network, encrypted.

Without ``share`` they are for this machine alone. The web server (``app/web/lan.py``) asks here
what to listen on, and for certificates. The authority's key lies sealed in ``Space.LOCAL``,
``lan``; a certificate that the clinic owns, in ``own certificate``.
"""

from __future__ import annotations

import re
import socket
from collections.abc import Awaitable, Callable, Mapping
from hashlib import sha1, sha256
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeAlias

import msgspec

from p2pmed.aio.interfaces import reachable
from p2pmed.app.web.own_certificate import FILE_BYTES_MAX, OwnCertificate, read_certificate
from p2pmed.app.web.tls import Authority, is_private, make_authority
from p2pmed.errors import INPUT_ERRORS, ConfigError, DecodeError
from p2pmed.extras import OptionalExtra
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF, CARE
from p2pmed.identity import sealing
from p2pmed.sentences import join_sentences, say
from p2pmed.storage.named_files import local_path, read_named_file
from p2pmed.system.local_time import utc_at
from p2pmed.values import Value, replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Text, Wire
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort

DEFAULT_PORT: Final = 7_443
ROW: Final = b"lan"
OWN_ROW: Final = b"own certificate"
_INFO: Final = b"p2pmed/1 key of the pages' authority"
NONCE_BYTES: Final = 24
_LABEL: Final = re.compile(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?")


class Shared(Wire):
    """The row: where the pages are served, and the authority that phones trust."""

    port: Annotated[int, msgspec.Meta(ge=0, le=65_535)]
    """0: not now; devices go on trusting the authority."""
    name: Text
    certificate: bytes
    key: bytes
    """Sealed."""


class _Own(Wire):
    host: Text
    chain: tuple[bytes, ...]
    key: bytes
    """Sealed."""
    until_ms: int


class SharedPages(Value, kw_only=True):
    """Where phones and tablets find the pages, and what a person compares before trusting them."""

    addresses: tuple[str, ...]
    """Empty: the pages are for this machine alone."""
    fingerprint: str
    """SHA-256 of the authority's certificate."""
    thumbprint: str
    """SHA-1 of the same: what Windows shows."""
    served: bool
    """Whether the node serves them now."""
    own_address: str = ""
    """Under the clinic's own certificate, while that is valid: no device needs to install one."""
    own_until: str = ""
    """The day on which that certificate ends, or has ended."""


def answer_lines(answer: Mapping[str, Any]) -> list[str]:
    """The answer as lines for people."""
    if not answer["addresses"]:
        return [
            say("the pages are for this machine alone: `p2pmed pages share` lets phones use them")
        ]
    first = answer["addresses"][0]
    lines = [say("pages at {0}", join_sentences(", ", answer["addresses"]))]
    if not OptionalExtra.PAGES.is_installed:
        error = OptionalExtra.PAGES.missing()
        lines = [
            say("programs at {0}", join_sentences(", ", answer["addresses"])),
            say("{0}: {1}", error, error.hint),
        ]
    if not answer["served"]:
        lines.append(say("they are served as soon as p2pmed runs: `p2pmed run`"))
    if own := answer.get("own_address"):
        lines.append(say("{0} opens on any device, until {1}", own, answer["own_until"]))
    elif answer.get("own_until"):
        lines.append(say("the clinic's own certificate ended on {0}", answer["own_until"]))
    return [
        *lines,
        say(
            "each device must trust this clinic once: open {0} on it",
            first.replace("https", "http", 1),
        ),
        say("compare the certificate's SHA-256 fingerprint: {0}", answer["fingerprint"]),
        say("on Windows its thumbprint: {0}", answer["thumbprint"]),
    ]


Serve: TypeAlias = Callable[[Shared | None], Awaitable[None]]


class Pages:
    """``node.pages``: share the clinic's web pages with phones and tablets over TLS."""

    def __init__(self, node: NodePort) -> None:
        self._node = node
        self.server: Serve | None = None
        """Set by a running web server: listens as it is told, or raises ``ConfigError``."""

    @act(CARE | ADMIN_ROLES, words=answer_lines, does="Start")
    async def share(
        self,
        *,
        port: Annotated[
            int, Says(help="the network port that phones connect to", limit=65_535)
        ] = DEFAULT_PORT,
        name: Annotated[str, Says(help="this machine's name on the network", limit=63)] = "",
    ) -> SharedPages:
        """Let phones and tablets on the clinic's Wi-Fi use this program securely.

        The first time makes the clinic's certificate authority; later it stays, so that no device
        has to trust anything again.
        """
        before, node = self._kept(), self._node
        label = (name or socket.gethostname()).lower().removesuffix(".local").partition(".")[0]
        if not _LABEL.fullmatch(label):
            if name:
                raise ConfigError("that is no name on a network", hint="letters, digits and -")
            label = "clinic"
        if not port:
            raise ConfigError.of("port", "1 to 65535")
        if before is None:
            clinic = node.desk.describe(node.key).name or "Clinic"
            made = make_authority(f"{clinic}: pages", node.desk.now_ms())
            key = self._sealed(made.key, made.certificate)
            shared = Shared(port, f"{label}.local", made.certificate, key)
        else:
            shared = Shared(port, f"{label}.local", before.certificate, before.key)
        await self._set(shared)
        if self.server is not None:
            try:
                await self.server(shared)
            except INPUT_ERRORS:
                await self._set(before)
                raise
        return self.show()

    @act(ADMIN_ROLES, example="fullchain.pem --key privkey.pem", words=answer_lines, does="Save")
    async def certificate(
        self,
        file: Annotated[
            Path | None, Says(help="PEM; without it, none is used", form="path", find=local_path)
        ] = None,
        *,
        key: Annotated[
            Path | None, Says(help="its key, if in another file", form="path", find=local_path)
        ] = None,
        host: Annotated[str, Says(help="this computer's name in it", limit=253)] = "",
    ) -> SharedPages:
        """Serve the shared pages under a certificate that the clinic owns, too.

        Phones then install nothing. The clinic's router must lead its name to this computer.
        """
        desk, raw = self._node.desk, None
        if (shared := self.shared()) is None:
            raise ConfigError("the pages are not shared", hint="run `p2pmed pages share` first")
        if files := [each for each in (file, key) if each]:
            pem = b"\n".join(read_named_file(each, FILE_BYTES_MAX, "certificate") for each in files)
            own = read_certificate(pem, host, desk.now_ms())
            sealed = self._sealed(own.key, own.chain[0])
            raw = codec.encode(_Own(own.host, own.chain, sealed, own.until_ms))
        desk.disk.stage(Space.LOCAL, OWN_ROW, raw)
        await desk.flush()
        if self.server is not None:
            await self.server(shared)
        return self.show()

    @act(ALL_STAFF, words=answer_lines)
    def show(self) -> SharedPages:
        """Show the address that phones and tablets open, and its security code."""
        shared = self.shared()
        if shared is None:
            return SharedPages(addresses=(), fingerprint="", thumbprint="", served=False)
        hosts, own, kept = self.hosts(shared), self.own_certificate(), self._own()
        return SharedPages(
            addresses=tuple(
                f"https://{host}:{shared.port}" for host in hosts[: hosts.index("localhost")]
            ),
            fingerprint=_pairs(sha256(shared.certificate).digest()),
            thumbprint=_pairs(sha1(shared.certificate, usedforsecurity=False).digest()),
            served=self.server is not None,
            own_address=f"https://{own.host}:{shared.port}" if own else "",
            own_until=str(utc_at(kept.until_ms).date()) if kept else "",
        )

    @act(ADMIN_ROLES, words=answer_lines, does="Stop")
    async def stop(
        self,
        *,
        forget: Annotated[bool, Says(help="the authority too: no device trusts it")] = False,
    ) -> SharedPages:
        """Stop sharing the web pages on the network.

        Unless ``forget`` is given, the certificate authority is kept, so devices need no new setup
        if sharing resumes. ``forget`` deletes that HTTPS authority and its key from this node: if
        sharing resumes, each phone or tablet must install a new certificate. The network's
        authority is unaffected.
        """
        kept = self._kept()
        await self._set(replace(kept, port=0) if kept and not forget else None)
        if self.server is not None:
            await self.server(None)
        return self.show()

    def shared(self) -> Shared | None:
        """The settings for sharing the web pages on the network; ``None`` if not shared."""
        kept = self._kept()
        return kept if kept and kept.port else None

    def _kept(self) -> Shared | None:
        raw = self._node.desk.disk.get(Space.LOCAL, ROW)
        return codec.decode(raw, Shared) if raw else None

    def authority(self, shared: Shared) -> Authority:
        """The certificate authority of the pages' HTTPS, with its key.

        Raises ``ConfigError`` if it is another device's.
        """
        try:
            key = self._opened(shared.key, shared.certificate)
        except DecodeError:
            raise ConfigError(
                "the pages' authority was made by another device",
                hint="make a new one: `p2pmed pages stop --forget`, then `p2pmed pages share`",
            ) from None
        return Authority(shared.certificate, key)

    def own_certificate(self) -> OwnCertificate | None:
        """The certificate that the clinic owns, if it is valid and was given to this device."""
        own = self._own()
        if own is None or own.until_ms <= self._node.desk.now_ms():
            return None
        try:
            key = self._opened(own.key, own.chain[0])
        except DecodeError:
            return None
        return OwnCertificate(own.host, own.chain, key, own.until_ms)

    def _own(self) -> _Own | None:
        raw = self._node.desk.disk.get(Space.LOCAL, OWN_ROW)
        return codec.decode(raw, _Own) if raw else None

    def _sealed(self, key: bytes, certificate: bytes) -> bytes:
        nonce = self._node.desk.entropy.token(NONCE_BYTES)
        return nonce + sealing.seal(self._key, nonce, key, certificate)

    def _opened(self, key: bytes, certificate: bytes) -> bytes:
        return sealing.open_sealed(self._key, key[:NONCE_BYTES], key[NONCE_BYTES:], certificate)

    def hosts(self, shared: Shared) -> tuple[str, ...]:
        """The addresses and host names of the shared web pages; the last two are loopback only."""
        config = self._node.desk.settings
        links = reachable(config.host, nearby=config.loopback)
        addresses = sorted({ip for link in links for ip, _ in link.ipv4 if is_private(ip)})
        return tuple(dict.fromkeys((*addresses, shared.name, "localhost", "127.0.0.1")))

    @property
    def _key(self) -> bytes:
        return sealing.derive_hkdf(self._node.keys.signing_seed, salt=b"", info=_INFO)[:32]

    async def _set(self, shared: Shared | None) -> None:
        raw = codec.encode(shared) if shared else None
        self._node.desk.disk.stage(Space.LOCAL, ROW, raw)
        await self._node.desk.flush()


def _pairs(digest: bytes) -> str:
    return digest.hex(":").upper()
