"""An invitation: where one node is, as a text that fits a small QR code.

``P2PMED:1/CB2F5160FC1F7E05/7420/192.168.1.5/FE80::7``: version, network tag, port, hosts. All of
it is in the alphabet that QR codes pack best; case does not matter. It opens nothing: whoever
reads it may dial, and must prove itself like everybody. Byte-exact:
``spec/discovery.md``, section 6.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Sequence
from typing import Final

from p2pmed.discovery.records import format_address
from p2pmed.errors import ConfigError

HEAD: Final = "P2PMED:"
VERSION: Final = "1"
HOSTS_MAX: Final = 8
TEXT_CHARS_MAX: Final = 512


def is_invitation(text: str) -> bool:
    """Whether ``text`` means to be one, and not an address."""
    return text.strip().upper().startswith(HEAD)


def write_invitation(tag: str, port: int, hosts: Sequence[str]) -> str:
    """The invitation of a node of the network ``tag``; hosts without their scope."""
    kept = dict.fromkeys(host.partition("%")[0] for host in hosts)
    return "/".join([f"{HEAD}{VERSION}", tag, str(port), *list(kept)[:HOSTS_MAX]]).upper()


def read_invitation(text: str, tag: str) -> tuple[str, ...]:
    """The addresses in an invitation. ``ConfigError`` if it is none, or of another network."""
    parts = text.strip().upper()[:TEXT_CHARS_MAX].split("/")
    hint = "copy it whole, from `p2pmed peers --invite` at the other node"
    if len(parts) < 4 or not parts[0].startswith(HEAD):
        raise ConfigError("this is no invitation", hint=hint)
    if parts[0] != f"{HEAD}{VERSION}":
        raise ConfigError("this invitation was made by a newer p2pmed", hint="update this node")
    if parts[1] != tag.upper():
        raise ConfigError(
            "this invitation is of another network",
            hint="two nodes meet only if one authority enrolled both",
        )
    port = int(parts[2]) if parts[2].isascii() and parts[2].isdigit() else 0
    hosts = parts[3:]
    if not 1 <= port <= 65_535 or len(hosts) > HOSTS_MAX:
        raise ConfigError("this invitation is damaged", hint=hint)
    try:
        return tuple(format_address(str(ipaddress.ip_address(host)), port) for host in hosts)
    except ValueError:
        raise ConfigError("this invitation is damaged", hint=hint) from None
