"""The settings of a home: ``p2pmed.toml``, checked field by field.

What is not written keeps its default; a wrong value is named with its place. Secrets are never
settings.
"""

from __future__ import annotations

import re
import tomllib
from collections.abc import Iterable
from typing import Annotated, Any, Final, Literal
from urllib.parse import unquote

import msgspec

from p2pmed.discovery.web_addresses import read_endpoint, read_proxy
from p2pmed.errors import INPUT_ERRORS, ConfigError
from p2pmed.functions.calendars import Calendar
from p2pmed.kinds.retention import DAYS_MAX, KEEPERS_MAX, Retention
from p2pmed.limits import LEDGERS_MAX, VILLAGES_MAX
from p2pmed.mesh.files import COPIES_MAX
from p2pmed.replica.attachments.placement import DEFAULTS, AttachmentPolicy
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.sentences import say
from p2pmed.values import Value, asdict, field
from p2pmed.wire.faults import in_words
from p2pmed.wire.saved_text import decode_text_file

DEFAULT_PORT: Final = 7_420
DEFAULT_WEB: Final = 7_480
WINDOW_DAYS: Final = 90
EVERY_FUNCTION: Final = ("all",)
"""Offered by homes whose settings name no functions, as those of version 0.1.0."""
Port = Annotated[int, msgspec.Meta(ge=0, le=65_535)]


_ONLY_IF_SET: Final = frozenset(
    {"calendar", "hooks", "proxy", "ca_certificate", "language", "database", "store"}
    | {"window_days", "functions", "own_part", "villages_max"}
)
"""Earlier releases refuse settings that they do not know."""


class _Mesh(msgspec.Struct, forbid_unknown_fields=True):
    auto: bool = False
    engine: Literal["bft", "raft"] = "bft"
    size: Annotated[int, msgspec.Meta(ge=1, le=20)] = 4
    roles: tuple[str, ...] = ("clinic", "pharmacy")
    quiet_ms: Annotated[int, msgspec.Meta(ge=0, le=600_000)] = 2_000
    name: Annotated[str, msgspec.Meta(max_length=64)] = "mesh"
    follow: bool = True
    hold: Annotated[str, msgspec.Meta(max_length=256)] = ""
    own_part: bool = False
    villages_max: Annotated[int, msgspec.Meta(ge=1, le=LEDGERS_MAX)] = VILLAGES_MAX


class _Attachments(msgspec.Struct, forbid_unknown_fields=True):
    store_mb: Annotated[int, msgspec.Meta(ge=0, le=2**30)] = DEFAULTS.store_mb
    copies: Annotated[int, msgspec.Meta(ge=1, le=COPIES_MAX)] = DEFAULTS.copies
    patience_h: Annotated[int, msgspec.Meta(ge=1, le=24 * 365)] = DEFAULTS.patience_h


class _Retention(msgspec.Struct, forbid_unknown_fields=True):
    days: dict[str, Annotated[int, msgspec.Meta(ge=1, le=DAYS_MAX)]] = {}
    keepers: Annotated[int, msgspec.Meta(ge=1, le=KEEPERS_MAX)] = 2


class _Settings(msgspec.Struct, forbid_unknown_fields=True):
    host: str = "0.0.0.0"  # noqa: S104 (a clinic's peers are on its LAN)
    port: Port = DEFAULT_PORT
    discovery: bool = True
    """Multicast DNS."""
    loopback: bool = False
    """Discovery on the loopback interface only: several nodes on one machine."""
    peers: tuple[str, ...] = ()
    metrics: Port = 0
    """On 127.0.0.1; 0: not served."""
    web: Port = DEFAULT_WEB
    """On 127.0.0.1, or the next one that is free; 0: not served."""
    hooks: str = ""
    proxy: str = ""
    ca_certificate: str = ""
    language: str = ""
    database: str = ""
    store: str = ""
    window_days: Annotated[int, msgspec.Meta(ge=0, le=DAYS_MAX)] = WINDOW_DAYS
    calendar: Calendar = Calendar.GREGORIAN
    """In which the clinic's people write dates."""
    functions: tuple[str, ...] = EVERY_FUNCTION
    mesh: _Mesh = msgspec.field(default_factory=_Mesh)
    attachments: _Attachments = msgspec.field(default_factory=_Attachments)
    retention: _Retention = msgspec.field(default_factory=_Retention)


class Config(Value, kw_only=True):
    """Settings of a node, in place of its ``p2pmed.toml``."""

    host: str = "0.0.0.0"  # noqa: S104 (as above)
    """The address on which the node listens for peers."""
    port: int = DEFAULT_PORT
    """0: any free port."""
    discovery: bool = True
    """Whether to find peers on the local network automatically."""
    loopback: bool = False
    """Discover peers on the loopback interface only, for several nodes on one machine."""
    peers: tuple[str, ...] = ()
    """Typed addresses: ``host:port``, or ``https://host/path`` behind a reverse proxy."""
    metrics: int = 0
    """Port on 127.0.0.1 for Prometheus; 0: not served. ``p2pmed run`` serves it."""
    web: int = DEFAULT_WEB
    """Port on 127.0.0.1 for programs and pages, or the next free one; 0: not served. ``p2pmed run``
    serves it."""
    hooks: str = ""
    """Other machines that FHIR subscriptions may call, each ``host:port``, with spaces between."""
    database: str = ""
    """A county's PostgreSQL database, as a ``postgresql://`` address without a password."""
    store: str = ""
    """The file with the address and keys of an S3-compatible store, relative to the home."""
    window_days: int = WINDOW_DAYS
    """A seat with a database and a store drops older transactions, and reads them from there."""
    calendar: Calendar = Calendar.GREGORIAN
    """In which dates are typed; files and answers keep to ISO 8601."""
    functions: tuple[str, ...] = EVERY_FUNCTION
    """Commands, services and pages beside those that the place needs, by their commands' names, or
    ``all``."""
    mesh: MeshPolicy = field(default_factory=MeshPolicy)
    """When the node founds or joins a mesh automatically."""
    attachments: AttachmentPolicy = DEFAULTS
    """The settings for storing attachments, such as their disk quota."""
    retention: Retention = field(default_factory=Retention)
    """When old transactions may be deleted, and the limit on the database's size."""
    proxy: str = ""
    """An HTTP proxy for peers beyond the LAN, as ``http://host:port``."""
    language: str = ""
    """Of the pages until somebody chooses one, such as ``zh``; empty: the browser's."""
    ca_certificate: str = ""
    """The PEM text of a certificate authority that ``https://`` peers may use, beside the
    system's. A county's kits carry it."""

    def __post_init__(self) -> None:
        """Raises ``ConfigError`` that names the field."""
        plain = {name: getattr(self, name) for name in _PLAIN}
        try:
            msgspec.convert(plain, _Settings)
        except msgspec.ValidationError as error:
            raise ConfigError(in_words(str(error), _Settings)) from None
        for address in self.peers:
            try:
                read_endpoint(address, default_port=DEFAULT_PORT)
            except INPUT_ERRORS as error:
                raise ConfigError.of("peers", "{0}", error, hint=error.hint) from None
        try:
            _ = self.proxy and read_proxy(self.proxy)
        except INPUT_ERRORS as error:
            raise ConfigError.of("proxy", "{0}", error, hint=error.hint) from None
        if self.ca_certificate and not _is_certificate(self.ca_certificate):
            raise ConfigError.of(
                "ca_certificate",
                "no certificate in PEM form",
                hint="paste the text of the authority's .crt file, and never its key",
            )
        if self.database and not self.database.startswith(("postgresql://", "postgres://")):
            raise ConfigError.of("database", "no address that begins with postgresql://")
        if _PASSWORD.search(unquote(self.database)) or _UNESCAPED.search(self.database):
            raise ConfigError.of(
                "database", "a password is no setting", hint="put it into ~/.pgpass"
            )


_PLAIN: Final = ("host", "port", "discovery", "loopback", "peers", "metrics", "web")
_PASSWORD: Final = re.compile(r"^[^/]*//[^/@:]*:[^/]*@|[?&](ssl)?password=")
_UNESCAPED: Final = re.compile(r"^[^/]*//[^/@:\[]*:(?:[^?]*|(?!\d*[/?,]).*)@")
"""A password with a slash in it, which libpq would read as a port and a database's name."""


def read_config(text: str | bytes) -> Config:
    """Settings from TOML, or from its file's bytes. Raises ``ConfigError`` that names the field."""
    if isinstance(text, bytes) and bytes(4) in text:  # no encoding of a text has so many in a row
        raise ConfigError(
            "p2pmed.toml is damaged: it holds zeros, as a power cut can leave a file",
            hint="restore an earlier backup into a new folder, copy its p2pmed.toml here, and "
            "delete that folder; without a backup, empty the file: every setting has its default",
            code="damaged",
        )
    said = text if isinstance(text, str) else decode_text_file(text, "p2pmed.toml")
    try:
        raw = tomllib.loads(said)
    except tomllib.TOMLDecodeError as error:
        raise ConfigError(say("p2pmed.toml: {0}", error)) from None
    try:
        read = msgspec.convert(raw, _Settings)
    except msgspec.ValidationError as error:
        hint = (
            say("calendar is one of {0}", ", ".join(Calendar)) if "$.calendar" in str(error) else ""
        )
        raise ConfigError(
            say("p2pmed.toml: {0}", in_words(str(error), _Settings)), hint=hint
        ) from None
    if read.retention.days and (unknown := _kept(read.retention.days)):
        raise ConfigError(
            say("p2pmed.toml: retention.days: {0} is no type that may be deleted", repr(unknown[0]))
        )
    if read.functions != EVERY_FUNCTION and (unknown := _no_function(read.functions)):
        raise ConfigError(
            say("p2pmed.toml: functions: {0} is no command of a function", repr(unknown[0])),
            hint="`p2pmed help all` lists them; `all` means every one",
        )
    sections: dict[str, Any] = {
        "mesh": MeshPolicy(**asdict(read.mesh)),
        "attachments": AttachmentPolicy(**asdict(read.attachments)),
        "retention": Retention(**asdict(read.retention)),
    }
    return Config(**asdict(read) | sections)


def _is_certificate(pem: str) -> bool:
    from p2pmed.aio.certificates import is_certificate

    return is_certificate(pem)


def _kept(days: Iterable[str]) -> list[str]:
    """Those of these types that are always kept, or unknown."""
    from p2pmed.node.home.kinds import built_in_kinds, discovered_kinds

    left = set(days)
    for medicine in (False, True):
        known = (*built_in_kinds(medicine=medicine), *discovered_kinds()) if left else ()
        left -= {kind.name for kind in known if kind.prunable}
    return sorted(left)


def _no_function(names: Iterable[str]) -> list[str]:
    if not names:
        return []
    from p2pmed.node.hosting.bundled_applications import medicine

    known = medicine().functions()
    return sorted(set(names) - {*EVERY_FUNCTION, *(each.name for each in known)})


def write_config(config: Config) -> str:
    """TOML that ``read_config`` reads back. Raises ``ConfigError`` for what no node could use."""
    import tomlkit

    settings, days = _to_write(config, _Settings()), tomlkit.inline_table()
    days.update(sorted(config.retention.days.items()))
    settings["retention"]["days"] = days
    document: Any = tomlkit.document()
    document.update(settings)
    document["mesh"].item("auto").comment(
        "form a mesh with credentialed neighbours without being told to"
    )
    if "functions" in document:
        document["functions"].comment(
            "beside what this place needs: names of `p2pmed help all`, or all"
        )
    read_config(text := str(document.as_string()))
    return text


def _to_write(values: object, usual: msgspec.Struct) -> dict[str, Any]:
    """The settings that ``usual`` has the defaults of."""
    found: dict[str, Any] = {}
    for name, default in msgspec.structs.asdict(usual).items():
        value = getattr(values, name)
        if isinstance(default, msgspec.Struct):
            found[name] = _to_write(value, default)
        elif value != default or name not in _ONLY_IF_SET:
            found[name] = value.value if isinstance(value, Calendar) else value
    return found


def with_setting(file: bytes, name: str, value: str) -> bytes:
    """A ``p2pmed.toml`` with one text setting changed, and the rest as people wrote it."""
    if getattr(read_config(file), name) == value:
        return file
    document = _document(file)
    document[name] = value
    return _checked(document)


def with_own_part(file: bytes, *, own_part: bool) -> bytes:
    """A ``p2pmed.toml`` that holds its own part or everything, and the rest as people wrote it."""
    document = _document(file)
    mesh = document.setdefault("mesh", {})
    for name in ("hold", "own_part"):
        mesh.pop(name, None)
    if own_part:
        mesh["own_part"] = True
    return _checked(document)


def _document(file: bytes) -> Any:
    import tomlkit

    read_config(file)  # its refusals name the line
    return tomlkit.parse(decode_text_file(file, "p2pmed.toml"))


def _checked(document: Any) -> bytes:
    read_config(changed := str(document.as_string()).encode())
    return changed
