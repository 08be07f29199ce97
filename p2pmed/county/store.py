"""An S3-compatible store: its file of credentials, its objects, and their encryption.

Rules:

* The address and the credentials come from one file, and from nothing else: no environment
  variable, no cloud's default address, no instance's metadata service. The system's proxy counts
  only for a store outside private networks whose file names none, and a failure then says so.
* Only "no such object" is an answer about an object. Every other failure is a ``StoreError``.
* A proxy's page passes with obstore for an empty list, a deletion or an absent object. So absence
  counts only in S3's own words, and an empty list or a deletion only once the store has said them.
* Every call blocks. A poor line costs time only: errors are retried for some seconds, a download
  goes on where it was cut and an upload at its last part, and only silence ends a transfer.

Implements ``spec/store.md``, sections 1 and 2.
"""

from __future__ import annotations

import asyncio
import os
import re
import secrets
import threading
import time
import tomllib
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from datetime import timedelta
from functools import cached_property, partial
from ipaddress import ip_address
from itertools import chain, repeat
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final
from urllib.parse import urlsplit

import msgspec
from nacl import bindings as sodium
from nacl.exceptions import CryptoError
from obstore.exceptions import BaseError, NotFoundError
from obstore.store import S3Store

from p2pmed.discovery.web_addresses import is_private, read_proxy, system_proxy
from p2pmed.errors import ConfigError, StorageError
from p2pmed.sentences import say
from p2pmed.storage.files import disk_error, read_file
from p2pmed.values import Value, replace
from p2pmed.wire.faults import in_words
from p2pmed.wire.saved_text import decode_text_file

if TYPE_CHECKING:
    from obstore import GetOptions, PutResult
    from obstore.store import ClientConfig, S3Config

MAGIC: Final = b"p2pmed store 1\n"
PIECE_BYTES: Final = 1024 * 1024
PART_BYTES: Final = 8 * PIECE_BYTES
PARTS_MAX: Final = 9_000
"""S3 takes 10,000."""
ACCESS_BYTES_MAX: Final = 4_096
"""Of a store's file: ``tomllib`` takes the square of a key's length, and fails on long numbers."""
PATIENCE_S: Final = 60.0
"""How long the store may be silent."""
SMALL_BYTES: Final = 16 * 1024
"""An upload of this size is over before any line's slowness could be taken for silence."""
SLOWEST: Final = 1_000
"""Bytes a second, below which an upload counts as hanging though the store answers others."""
RETRIES: Final = 10
BACKOFF_S: Final = 0.05
LOOK_S: Final = 0.2
_ADDRESS: Final = re.compile(
    r"(https?://(?:[\w.-]+|\[[0-9a-f:]+\])(?::[0-9]{1,5})?)/(\w[\w.-]*)((?:/\w[\w.-]*)*)/?",
    re.ASCII,
)
_ABSENT: Final = re.compile("NoSuchKey|NoSuchVersion")
_NOT_S3: Final = say("the store's answer is not that of S3")
_SEE_PROXY: Final = say("check `url`, and whether a proxy answers in the store's place")
_CAUSES: Final = (
    ("NoSuchBucket", "the store has no such bucket", "make it, or correct `url`"),
    (
        "PathStyleDomainForbidden|SecondLevelDomainForbidden",
        "the store wants the bucket's name in its host name",
        "add `bucket_in_host = true` to the store's file",
    ),
    (
        "RequestTimeTooSkewed",
        "the store's clock and this machine's differ",
        "set both clocks",
    ),
    (
        "507 Insufficient|QuotaExceeded|StorageFull|InsufficientCapacity",
        "the store is full",
        "give the bucket more room",
    ),
    (
        "(?i:redirect)|30[17] [A-Z]",
        "the store says that the bucket is elsewhere",
        "correct `url` and `region`",
    ),
    (
        "413 [A-Z]|EntityTooLarge",
        "the store, or a proxy before it, refuses so large a request",
        "let it take 16 MB and more",
    ),
    (
        "InvalidAccessKeyId|SignatureDoesNotMatch|AuthorizationHeaderMalformed|401 Unauth",
        "the store refuses the credentials",
        "correct `access_key`, `secret_key` and `region`",
    ),
    (
        "403 Forbidden",
        "the store denies access",
        "check the bucket's quota, and that this key may list, read, write and delete",
    ),
    (
        "(?i)timed ?out|SlowDown|429 Too",
        "the store is too slow",
        "look at its load, and the way to it",
    ),
    ("(?i)certificate", "the store's certificate is not trusted", "install its authority here"),
    (
        r"\b5[0-9][0-9] [A-Z]",
        "the store fails, and may be full",
        "look at its disks and its log",
    ),
    ("(?i)connect|sending request", "the store does not answer", "start it, or check the network"),
    ("", _NOT_S3, "check `url`"),
)
"""What obstore's message contains, the cause, and what to do; the first that fits counts."""
_NAMES: Final = re.compile(
    r"https?://\S+|<(Bucket\w*|Key|Resource)>[^<]*|(host|path|retry_timeout): \S+"
)
"""A bucket may be called ``certificates``, which must not pass for a cause; nor must a setting."""
_ALWAYS: Final = ("url", "access_key", "secret_key")
_ENVIRONMENT: Final = threading.Lock()
_Word = Annotated[str, msgspec.Meta(pattern=r"^[!-~]{1,256}\Z")]


class StoreError(StorageError):
    """The store did not do what was asked. Nothing is lost by that."""


class NoSuchObject(StoreError):
    """The store answered that it has no such object."""


class Unreadable(StoreError):
    """An encrypted object is damaged, or was written with another key."""


class Access(Value, forbid_unknown_fields=True):
    """What a store's file says."""

    url: str
    access_key: _Word
    secret_key: _Word
    region: _Word = "us-east-1"
    key: Annotated[str, msgspec.Meta(pattern=r"^([0-9a-f]{64})?\Z")] = ""
    """Encrypts the indexes of backups and months."""
    keys_url: str = ""
    """Another bucket, for the backups' indexes. With it, nothing is ever deleted at ``url``."""
    versions_days: Annotated[int, msgspec.Meta(ge=0, le=366)] = 0
    """The operator's word that the indexes' bucket expires old versions after so many days."""
    bucket_in_host: bool = False
    """Ask ``https://BUCKET.server/``, the only form that Alibaba's and Tencent's stores take."""
    proxy: str = ""
    """``http://host:port``, or ``none``."""

    @property
    def way(self) -> str:
        """The proxy through which the store is reached; empty if there is none."""
        if self.proxy:
            return "" if self.proxy == "none" else f"http://{self.proxy.removeprefix('http://')}"
        return "" if is_private(urlsplit(self.url).hostname or "") else system_proxy(self.url)

    def __repr__(self) -> str:
        return "<Access>"

    def text(self) -> bytes:
        """The file."""
        fields = ((k, v) for k, v in msgspec.structs.asdict(self).items() if v or k in _ALWAYS)
        return b"".join(b"%b = %b\n" % (k.encode(), msgspec.json.encode(v)) for k, v in fields)


def read_access(path: Path) -> Access:
    """Read a store's file. Raises ``ConfigError``."""
    if (raw := read_file(path)) is None:
        raise ConfigError(say("no file at {0}", path), hint="see `p2pmed store connect --help`")
    if len(raw) > ACCESS_BYTES_MAX:
        raise ConfigError(say("{0}: more than {1}", path, f"{ACCESS_BYTES_MAX} B"))
    try:
        access = msgspec.convert(tomllib.loads(decode_text_file(raw, path.name)), Access)
    except (tomllib.TOMLDecodeError, RecursionError) as error:
        raise ConfigError(say("{0}: {1}", path, error)) from None
    except msgspec.ValidationError as error:
        raise ConfigError(say("{0}: {1}", path, in_words(str(error), Access))) from None
    if not _is_address(access.url):
        raise ConfigError(
            say("{0}: `url` does not name a server and a bucket", path),
            hint="such as https://store.example:8333/shan",
        )
    if access.keys_url and not (_is_address(access.keys_url) and access.keys_url != access.url):
        raise ConfigError(say("{0}: `keys_url` does not name another bucket", path))
    if access.proxy not in ("", "none"):
        read_proxy(access.proxy)
    if access.bucket_in_host and any(map(_is_number, filter(None, (access.url, access.keys_url)))):
        raise ConfigError(say("{0}: `bucket_in_host` needs a server's name, not its number", path))
    return access


def _is_number(url: str) -> bool:
    with suppress(ValueError):
        return bool(ip_address(urlsplit(url).hostname or ""))
    return False


def _is_address(url: str) -> bool:
    """obstore does not raise an error for a wrong host or port: it panics."""
    try:
        parts = urlsplit(url)
        host = parts.hostname or ""
        if re.search(r"(\A|\.)(\d+|0x\w*)\.?\Z", host):
            ip_address(host)
        return bool(_ADDRESS.fullmatch(url) and parts.port != 0 and host.encode("idna"))
    except ValueError:
        return False


class Store:
    """A bucket, or a folder in one. Its methods raise ``StoreError``."""

    def __init__(self, access: Access, *, patience_s: float = PATIENCE_S) -> None:
        if not access.key or not _ADDRESS.fullmatch(access.url):
            raise ConfigError("the store's file has no key", hint="run `p2pmed store connect`")
        self.access = access
        self.closing = threading.Event()
        """Set it to end the transfers under way."""
        self._key, self._patience_s = bytes.fromhex(access.key), patience_s
        self._request_errors = partial(_request_errors, by_proxy=bool(access.way))
        self._s3 = _client(access, patience_s)
        self.only_adds = bool(access.keys_url)
        """Whether nothing may be deleted here."""
        self.keys = self
        """Where the seats' names and the indexes of their backups are: these must be deletable."""
        if access.keys_url:
            self.keys = Store(
                replace(access, url=access.keys_url, keys_url=""), patience_s=patience_s
            )
            self.keys.closing = self.closing

    def __repr__(self) -> str:
        return f"<Store {self.access.url}>"

    def sizes(self, folder: str) -> dict[str, int]:
        """The objects below ``folder``, by their names within it."""
        return dict(self.each_size(folder))

    def each_size(self, folder: str) -> Iterator[tuple[str, int]]:
        """The same one by one, as the server's pages come."""
        listed = self._listed(folder)
        if (first := next(listed, None)) is None:
            self._must_answer_itself(folder)
            yield from self._listed(folder)
        else:
            yield from chain([first], listed)

    def _listed(self, folder: str) -> Iterator[tuple[str, int]]:
        with self._request_errors():
            for page in self._s3.list(f"{folder}/"):
                yield from (
                    (each["path"].removeprefix(f"{folder}/"), each["size"]) for each in page
                )

    def folders(self, folder: str) -> list[str]:
        """The names of the folders in ``folder``."""
        if not (found := self._folders(folder)):
            self._must_answer_itself(folder)
            found = self._folders(folder)
        return sorted(each.rstrip("/").rpartition("/")[2] for each in found)

    def _folders(self, folder: str) -> Sequence[str]:
        with self._request_errors():
            return self._s3.list_with_delimiter(f"{folder}/")["common_prefixes"]

    def _must_answer_itself(self, folder: str) -> None:
        """Raises ``StoreError`` unless the store says that it lacks an object of a random name."""
        if not self.lacks(f"{folder}/{secrets.token_hex(16)}"):
            raise StoreError(_NOT_S3, hint=_SEE_PROXY)

    def lacks(self, name: str) -> bool:
        """Whether the store itself says that it has no such object. Its bytes are not read."""
        try:
            with self._request_errors():
                self._s3.get(name)
        except NoSuchObject:
            return True
        return False

    def read(self, name: str, offset: int, length: int) -> bytes:
        """Bytes of an object, as they are."""
        return b"".join(self._stream(name, offset, offset + length))

    def get(self, name: str, version: str = "") -> bytes:
        """A whole object as it is, or one of its earlier versions."""
        return b"".join(self._stream(name, version=version))

    def pieces(self, name: str, size: int) -> Iterator[bytes]:
        """An object as it is, in pieces of ``PART_BYTES``."""
        return _cut(self._stream(name, 0, size), repeat(PART_BYTES))

    def _stream(
        self, name: str, start: int = 0, end: int | None = None, version: str = ""
    ) -> Iterator[bytes]:
        """Bytes as they arrive. It asks for the rest for as long as each try brings some."""
        while end is None or start < end:
            self._must_be_open()
            began = start
            options: GetOptions = {} if end is None else {"range": (start, end)}
            if version:
                options["version"] = version
            try:
                with self._request_errors():
                    answer = self._s3.get(name, options=options)
                    end = answer.range[1]
                    for chunk in answer.stream(min_chunk_size=1):
                        self._must_be_open()
                        start += len(chunk)
                        yield bytes(chunk)
                return
            except StoreError:
                if start == began:
                    raise

    def _must_be_open(self) -> None:
        if self.closing.is_set():
            raise StoreError("the node is closed")

    def put(self, name: str, pieces: Iterable[bytes], size: int) -> str:
        """Write about ``size`` bytes as they are, all or none; their version, if such are kept.

        They must be ciphertext.
        """
        self._must_be_open()
        content = b"".join(pieces) if size <= PART_BYTES else iter(pieces)
        with self._request_errors():
            if size <= SMALL_BYTES:
                done = self._s3.put(name, content)
            else:
                with ThreadPoolExecutor(1) as thread:  # the caller's may have an event loop
                    done = thread.submit(asyncio.run, self._upload(name, content, size)).result()
        return "" if done["version"] == "null" else done["version"] or ""

    @cached_property
    def _uploads(self) -> S3Store:
        return _client(self.access, self._patience_s + PART_BYTES / SLOWEST)

    async def _upload(self, name: str, content: bytes | Iterator[bytes], size: int) -> PutResult:
        """obstore counts an upload as silence, so a second request asks whether the store lives."""
        part, began = max(PART_BYTES, size // PARTS_MAX), time.monotonic()

        async def watch() -> None:
            while time.monotonic() - began < self._patience_s + size / SLOWEST:
                await asyncio.sleep(self._patience_s / 2)
                with suppress(FileNotFoundError, NotFoundError):
                    await self._s3.head_async(name)
            raise TimeoutError("timed out")

        put = self._uploads.put_async(name, content, chunk_size=part, max_concurrency=2)
        upload, watcher = asyncio.ensure_future(put), asyncio.create_task(watch())
        try:
            while not (await asyncio.wait([upload], timeout=LOOK_S))[0]:
                self._must_be_open()
                if watcher.done():
                    watcher.result()
            return upload.result()
        finally:
            upload.cancel()
            watcher.cancel()

    def delete(self, name: str) -> None:
        """Delete an object; nothing if there is none, or where the store ``only_adds``."""
        if not self.only_adds:
            with suppress(NoSuchObject), self._request_errors():
                self._s3.delete(name)
            if not self.lacks(name):
                raise StoreError("the store has not deleted an object", hint=_SEE_PROXY)

    def seal(self, name: str, pieces: Iterable[bytes], size: int) -> str:
        """``put``, encrypted. All pieces but the last have ``PIECE_BYTES``."""
        return self.put(name, _sealed(self._key, name.encode(), pieces), size)

    def opened(self, name: str) -> Iterator[bytes]:
        """An encrypted object's plaintext. It is whole only if the iteration ends without error."""
        state = sodium.crypto_secretstream_xchacha20poly1305_state()
        first = len(MAGIC) + sodium.crypto_secretstream_xchacha20poly1305_HEADERBYTES
        each = PIECE_BYTES + sodium.crypto_secretstream_xchacha20poly1305_ABYTES
        pull = partial(sodium.crypto_secretstream_xchacha20poly1305_pull, state, ad=name.encode())
        tag, sealed = None, _cut(self._stream(name), chain([first], repeat(each)))
        with suppress(CryptoError):
            if (head := next(sealed, b"")).startswith(MAGIC):
                header = head.removeprefix(MAGIC)
                sodium.crypto_secretstream_xchacha20poly1305_init_pull(state, header, self._key)
                for message in sealed:
                    tag = None
                    piece, tag = pull(message)
                    yield piece
        if tag != sodium.crypto_secretstream_xchacha20poly1305_TAG_FINAL:
            raise Unreadable(
                say("{0} in the store is damaged, or was written with another key", name),
                hint="use the file with which the first seat was connected",
            )


def pieces_of(path: Path) -> Iterator[bytes]:
    """A file in pieces of ``PIECE_BYTES``. Raises ``StorageError``."""
    try:
        with path.open("rb") as file:
            yield from iter(partial(file.read, PIECE_BYTES), b"")
    except OSError as error:
        raise disk_error(error, path) from error


def _cut(chunks: Iterable[bytes], sizes: Iterator[int]) -> Iterator[bytes]:
    """The same bytes in pieces of these sizes; the last may be shorter."""
    held, size = bytearray(), next(sizes)
    for chunk in chunks:
        held += chunk
        while len(held) >= size:
            yield bytes(held[:size])
            del held[:size]
            size = next(sizes)
    if held:
        yield bytes(held)


def _client(access: Access, silence_s: float) -> S3Store:
    address, silence = _ADDRESS.fullmatch(access.url), timedelta(seconds=silence_s)
    assert address is not None
    # A locked bucket takes no upload without a checksum.
    checked: S3Config = {"checksum_algorithm": "SHA256"} if access.keys_url else {}
    endpoint = address[1].replace("//", f"//{address[2]}.") if access.bucket_in_host else address[1]
    # Its only switch against the system's proxy is another proxy, with an exception for the store.
    host = urlsplit(endpoint).hostname or ""
    way: ClientConfig = {"proxy_url": access.way or endpoint}
    way |= {} if access.way else {"proxy_excludes": host}
    with _without_environment(), _request_errors(by_proxy=False):
        return S3Store(
            address[2],
            prefix=address[3].lstrip("/") or None,
            config=checked,
            endpoint=endpoint,
            region=access.region,
            access_key_id=access.access_key,
            secret_access_key=access.secret_key,
            virtual_hosted_style_request=access.bucket_in_host,
            disable_bulk_delete=True,  # some stores lack that call; p2pmed deletes one at a time
            client_options={
                **way,
                "allow_http": access.url.startswith("http:"),
                "read_timeout": silence,
                "timeout": timedelta(days=30),  # of a whole request; it cannot be switched off
            },
            retry_config={
                "max_retries": RETRIES,
                "backoff": {"init_backoff": timedelta(seconds=BACKOFF_S)},
                "retry_timeout": min(silence, timedelta(minutes=10)),  # a signature lasts 15
            },
        )


def _sealed(key: bytes, name: bytes, pieces: Iterable[bytes]) -> Iterator[bytes]:
    state = sodium.crypto_secretstream_xchacha20poly1305_state()
    yield MAGIC + sodium.crypto_secretstream_xchacha20poly1305_init_push(state, key)
    push, rest = partial(sodium.crypto_secretstream_xchacha20poly1305_push, state), iter(pieces)
    last = next(rest, b"")
    for piece in rest:
        yield push(last, name)
        last = piece
    yield push(last, name, sodium.crypto_secretstream_xchacha20poly1305_TAG_FINAL)


@contextmanager
def _without_environment() -> Iterator[None]:
    """Hide ``AWS_*``: obstore reads them when a store is made, and has no switch against it."""
    with _ENVIRONMENT:
        names = [name for name in os.environ if name.upper().startswith("AWS_")]
        hidden = {name: os.environ.pop(name) for name in names}
        try:
            yield
        finally:
            os.environ.update(hidden)


@contextmanager
def _request_errors(*, by_proxy: bool) -> Iterator[None]:
    """Name the cause of a failure. The server's own words may repeat a credential, and stay out."""
    try:
        yield
    except (BaseError, OSError) as error:
        said = _NAMES.sub("", str(error))
        if isinstance(error, FileNotFoundError | NotFoundError) and _ABSENT.search(said):
            raise NoSuchObject("the store has no such object", hint="check `url`") from None
        cause, hint = next((c, h) for sign, c, h in _CAUSES if re.search(sign, said))
        if by_proxy:
            hint = say(
                "{0}; or it is the proxy's fault: see `proxy` in the store's file", say(hint)
            )
        raise StoreError(cause, hint=hint) from None
