"""A peer's address as ``https://county.example/path``, and which peers a proxy is used for."""

from __future__ import annotations

import ipaddress
import re
from typing import Final
from urllib.parse import urlsplit

from p2pmed.discovery.records import format_address, parse_address
from p2pmed.errors import ConfigError
from p2pmed.sentences import say
from p2pmed.values import Value

_PORTS: Final = {"http": 80, "https": 443}
_PATH: Final = re.compile(r"(/[\w.~-]+)*", re.ASCII)


class Endpoint(Value):
    """Where a peer is dialled."""

    host: str
    port: int
    scheme: str = ""
    """``http`` or ``https``; empty for an address of the form ``host:port``."""
    path: str = ""
    """Below which a reverse proxy serves the peer."""

    @property
    def text(self) -> str:
        """The one spelling of the address."""
        address = format_address(self.host, self.port)
        if not self.scheme:
            return address
        return f"{self.scheme}://{address.removesuffix(f':{_PORTS[self.scheme]}')}{self.path}"

    @property
    def goes_by_proxy(self) -> bool:
        """Whether a node that has a proxy uses it: always, but for ``host:port`` on a LAN."""
        return bool(self.scheme) or not is_private(self.host)


def read_endpoint(text: str, *, default_port: int | None = None) -> Endpoint:
    """``host:port``, or an address that begins with ``https://``. Raises ``ConfigError``."""
    scheme, is_url, rest = text.strip().partition("://")
    if not is_url:
        return Endpoint(*parse_address(text, default_port=default_port))
    address, slash, path = rest.rstrip("/").partition("/")
    if scheme.lower() not in _PORTS or "@" in address or not _PATH.fullmatch(slash + path):
        raise ConfigError(
            "a web address must look like https://county.example/p2pmed",
            hint="leave out any name, password and question mark",
        )
    host, port = parse_address(address, default_port=_PORTS[scheme.lower()])
    return Endpoint(host, port, scheme.lower(), slash + path)


def read_proxy(text: str) -> Endpoint:
    """An HTTP proxy, as ``host:port`` or ``http://host:port``. Raises ``ConfigError``."""
    if "@" in text:
        raise ConfigError("a password is no setting", hint="put the proxy's login into ~/.netrc")
    proxy = read_endpoint(text)
    if proxy.scheme == "https" or proxy.path:
        raise ConfigError(say("write a proxy as {0}", "http://proxy.example:3128"))
    return proxy


def is_private(host: str) -> bool:
    """Whether a host's number or name can only be of this machine or a private network."""
    try:
        return not ipaddress.ip_address(host).is_global
    except ValueError:
        return host == "localhost" or host.endswith(".local")


def system_proxy(url: str) -> str:
    """The proxy that ``HTTPS_PROXY`` and its kin name for a URL; none for this machine."""
    from urllib.request import getproxies, proxy_bypass

    parts = urlsplit(url)
    if parts.hostname in ("127.0.0.1", "::1", "localhost") or proxy_bypass(parts.netloc):
        return ""
    proxy = getproxies().get(parts.scheme, "")
    return proxy if not proxy or "://" in proxy else f"http://{proxy}"


def proxy_for(url: str, configured: str) -> str | None:
    """The node's ``proxy``, else the environment's; none for an address of a private network."""
    if is_private(urlsplit(url).hostname or ""):
        return None
    if configured:
        return f"http://{configured.removeprefix('http://')}"
    return system_proxy(url) or None
