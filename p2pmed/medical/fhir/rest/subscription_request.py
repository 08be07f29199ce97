"""A Subscription as a client asks for it: what it waits for, and where it is told.

Rule of this file: a notification says that something changed, and never what: the program then
reads it with its own token. It goes to this machine, or to a host that the settings name.
"""

from __future__ import annotations

from typing import Final
from urllib.parse import parse_qsl, urlsplit

import msgspec

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.fhir.json import decode_json_as
from p2pmed.medical.fhir.resources import occurred_ms
from p2pmed.medical.fhir.rest.parameters import resource_types
from p2pmed.medical.fhir.rest.search_parser import Search, parse_search_pairs
from p2pmed.medical.fhir.schema import check_resource
from p2pmed.sentences import say
from p2pmed.values import Redacted, field

HOOK: Final = "rest-hook"
LOOPBACK: Final = frozenset({"127.0.0.1", "localhost", "::1"})
PORTS: Final = {"http": 80, "https": 443}


class Wanted(Redacted, kw_only=True):
    """What a client wants to be told."""

    criteria: str
    search: Search
    endpoint: str
    """Where a POST without a body is sent; empty: the client reads a stream."""
    headers: dict[str, str]
    end: str = ""
    """When it ends, as its client wrote it; empty: with its token."""
    end_ms: int | None = None

    def is_over(self, now_ms: int) -> bool:
        """Whether its ``end`` has come."""
        return self.end_ms is not None and now_ms >= self.end_ms


class _Channel(Redacted):
    type: str = ""
    endpoint: str = ""
    payload: str = ""
    header: list[str] = field(default_factory=list)


class _Subscription(Redacted):
    resourceType: str = ""  # noqa: N815 (FHIR's own name)
    criteria: str = ""
    end: str = ""
    channel: _Channel = field(default_factory=_Channel)


def read_subscription(raw: bytes, hosts: frozenset[str]) -> Wanted:
    """What a Subscription asks for; ``hosts`` are those of other machines that may be told, each as
    ``host:port``. Raises ``InvalidTransaction`` that names the element.
    """
    reported = decode_json_as(raw, _Subscription, "")
    if reported.resourceType != "Subscription":
        raise InvalidTransaction.of("resourceType", "not a Subscription")
    check_resource(raw, "Subscription")
    kind, _, query = reported.criteria.partition("?")
    if kind not in resource_types():
        raise InvalidTransaction.of("criteria", "it begins with no type that is kept here")
    search = parse_search_pairs(kind, parse_qsl(query))
    channel = reported.channel
    if channel.type != HOOK:
        raise InvalidTransaction.of(
            "channel.type",
            "not known here",
            hint=say("use {0}; without an endpoint it is read at Subscription/ID/$events", HOOK),
        )
    if channel.payload:
        raise InvalidTransaction.of(
            "channel.payload", "no record is sent along", hint="leave it out, and ask when you hear"
        )
    if channel.endpoint:
        check_endpoint(channel.endpoint, hosts, "channel.endpoint")
    headers = dict(_header(line) for line in channel.header)
    return Wanted(
        criteria=reported.criteria,
        search=search,
        endpoint=channel.endpoint,
        headers=headers,
        end=reported.end,
        end_ms=occurred_ms(reported.end, "end") if reported.end else None,
    )


def check_endpoint(address: str, hosts: frozenset[str], at: str) -> None:
    """Raises ``InvalidTransaction`` unless it is on this machine, or at a host that is named."""
    try:
        url = urlsplit(address)
        host, port = url.hostname or "", url.port or PORTS.get(url.scheme, 0)
    except ValueError:
        host, port = "", 0
    if not host or not port or url.scheme not in PORTS:
        raise InvalidTransaction(say("{0}: not an address that can be called", at))
    if host not in LOOPBACK and f"{host}:{port}" not in hosts:
        raise InvalidTransaction(
            say("{0}: another machine, which the settings do not name", at),
            hint=say('hooks = "{0}:{1}" in p2pmed.toml', host, port),
        )


def _header(line: str) -> tuple[str, str]:
    name, colon, value = line.partition(":")
    if not colon or not name.strip().replace("-", "").isalnum() or not value.isprintable():
        raise InvalidTransaction.of("channel.header", "write them as Name: value")
    return name.strip(), value.strip()


def as_resource(name: str, wanted: Wanted, status: str, error: str = "") -> bytes:
    """The Subscription as it is given out; its headers may be secrets, and are not."""
    channel = {"type": HOOK, **({"endpoint": wanted.endpoint} if wanted.endpoint else {})}
    reported = {
        "resourceType": "Subscription",
        "id": name,
        "status": status,
        "reason": "asked for by a program",
        "criteria": wanted.criteria,
        "channel": channel,
        **({"end": wanted.end} if wanted.end else {}),
    }
    return msgspec.json.encode({**reported, "error": error} if error else reported)
