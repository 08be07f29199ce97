"""A patient's records that came from no file, as one FHIR bundle that can be read by itself.

Rule: pure. The Patient stands first, and what is about the patient refers to that entry, whatever
the record called the patient where it came from: so others, and this program, take it in again.
"""

from __future__ import annotations

from collections.abc import Sequence
from uuid import UUID

import msgspec

from p2pmed.medical.fhir.json import parse, spelled
from p2pmed.medical.record.subject import led_to


def collection(
    resources: Sequence[tuple[str, bytes]], pseudonym: bytes, who: bytes | None, url: str
) -> bytes:
    """A bundle of ``resources``, each with its ``fullUrl`` or none, about the FHIR Patient ``who``,
    known elsewhere as ``url``.

    Without ``who``, which may be closed here, the resources stay as they are.
    """
    if who is None:
        return _bundle(resources)
    own = parse(who, "Patient").get("id")
    if not url and not own:
        url = f"urn:uuid:{UUID(bytes=pseudonym)}"
    address = url or f"Patient/{own}"
    return _bundle([(url, who), *((name, _led(raw, address)) for name, raw in resources)])


def _led(resource: bytes, address: str) -> bytes:
    members = parse(resource, "resource")
    led = led_to(members, address)
    return resource if led == members else spelled(led)


def _bundle(entries: Sequence[tuple[str, bytes]]) -> bytes:
    urls = [url for url, _ in entries]  # two documents may have called two things the same
    named = [
        b'"fullUrl":' + msgspec.json.encode(url) + b"," if url and urls.index(url) == at else b""
        for at, url in enumerate(urls)
    ]
    made = b",".join(
        b"{" + name + b'"resource":' + resource + b"}"
        for name, (_, resource) in zip(named, entries, strict=True)
    )
    return b'{"resourceType":"Bundle","type":"collection","entry":[' + made + b"]}"
