"""Resources as they are given out: the bytes that were stored, with what the server adds.

Rule of this file: members are moved as the text that they are, so that 1.50 stays 1.50. Only
``id``, ``meta`` and references whose target has another id here are rewritten; what an author
wrote is never changed in the record. Implements ``spec/fhir-rest.md``, clauses 4 to 7.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from datetime import UTC, datetime, timedelta
from typing import Any, Final

import msgspec

from p2pmed.medical.fhir.categories import category_of
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.labels import KEPT, as_written, with_category_label
from p2pmed.medical.fhir.schema import codes_of, needed
from p2pmed.medical.fhir.statuses import ASSUMED
from p2pmed.values import Redacted

MARK: Final = "urn:p2pmed:mark"
"""The system of tags that say what a reader must know of a record, such as ``disputed``."""
CHOSEN: Final = "urn:p2pmed:id"
"""How the system of a tag begins that holds an id which a client chose."""
WITHDRAWN: Final = "entered-in-error"
SUBSETTED: Final = {
    "system": "http://terminology.hl7.org/CodeSystem/v3-ObservationValue",
    "code": "SUBSETTED",
}
SERVERS: Final = ("versionId", "lastUpdated")
"""What of ``meta`` the server says."""
STATUS_OF: Final = {"Condition": "verificationStatus", "AllergyIntolerance": "verificationStatus"}
"""Types whose ``entered-in-error`` does not stand in ``status``."""
MODIFIERS: Final = frozenset(
    {
        *("implicitRules", "modifierExtension", "status", "clinicalStatus", "verificationStatus"),
        *("doNotPerform", "active", "deceasedBoolean", "deceasedDateTime", "isSubpotent"),
    }
)
"""Elements that change what others say: without them a copy could say the opposite."""
_ENDED_STATUSES: Final = ("ended", "assumed-over")
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_REFERENCE: Final = re.compile(
    rb'"(?<!\\")(?:reference|url|uri|valueUri|valueUrl)"\s*:\s*"([^"\\]+)"'
)
"""A link as it stands in JSON: within a text its quotation marks would be escaped."""

Members = dict[str, msgspec.Raw]


class Version(Redacted, kw_only=True):
    """One version of a resource."""

    type: str
    id: str
    version: str
    updated_ms: int
    marks: tuple[str, ...] = ()
    category: Category | None = None
    """Under which keys it is kept; what was closed by hand is given out with a label."""


def instant(time_ms: int) -> str:
    """A FHIR instant, to the millisecond."""
    moment = _EPOCH + timedelta(milliseconds=time_ms)
    return moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")


def given(raw: bytes, version: Version, led: Mapping[str, str] | None = None) -> bytes:
    """A stored resource as ``version``; ``led`` says what else some of its references are here."""
    members = _members(led_to(raw, led) if led else raw)
    meta = _members(members.get("meta", msgspec.Raw(b"{}")))
    meta["versionId"] = _raw(version.version)
    meta["lastUpdated"] = _raw(instant(version.updated_ms))
    tags = [tag for tag in _tags(meta) if not _is_servers(tag)]
    tags += [{"system": MARK, "code": mark} for mark in version.marks]
    meta.pop("tag", None)
    if tags:
        meta["tag"] = _raw(tags)
    if version.category is not None and version.category in KEPT and _looks_open(raw, version):
        meta["security"] = _raw(
            with_category_label(_labels(meta), version.category)["meta"]["security"]
        )
    head = {"resourceType": _raw(version.type), "id": _raw(version.id), "meta": _raw(meta)}
    return msgspec.json.encode({**head, **{k: v for k, v in members.items() if k not in head}})


def status_tag(status: str | None) -> tuple[str, ...]:
    """The mark of a resource that is given out with ``status`` in place of its own."""
    return (_ENDED_STATUSES[status in ASSUMED],) if status else ()


def is_restated(raw: bytes) -> bool:
    """Whether a resource is a copy of one that was given out with a ``status_tag``."""
    tags = _tags(_members(_members(raw).get("meta", b"{}")))
    return any(tag.get("system") == MARK and tag.get("code") in _ENDED_STATUSES for tag in tags)


def references(raw: bytes) -> list[str]:
    """All links of a resource, as they are written."""
    return list(dict.fromkeys(found.decode() for found in _REFERENCE.findall(raw)))


def led_to(raw: bytes, led: Mapping[str, str]) -> bytes:
    """A resource with some of its links written as ``led`` has them."""

    def write(found: re.Match[bytes]) -> bytes:
        to = led.get(found[1].decode())
        if to is None:
            return found[0]
        start = found.start(1) - found.start()
        return found[0][:start] + to.encode() + b'"'

    return _REFERENCE.sub(write, raw)


def as_withdrawn(raw: bytes, kind: str) -> bytes | None:
    """A resource that says of itself that it was entered in error; ``None`` if R4 has no such word
    for its type.
    """
    name = STATUS_OF.get(kind, "status")
    codes = codes_of(kind, name)
    members = _members(raw)
    if WITHDRAWN in codes:
        members[name] = _raw(WITHDRAWN)
    elif full := next((code for code in codes if code.endswith(f"|{WITHDRAWN}")), None):
        members[name] = _raw({"coding": [{"system": full.partition("|")[0], "code": WITHDRAWN}]})
        members.pop("clinicalStatus", None)  # con-5 and ait-2: it then has none
    else:
        return None
    return msgspec.json.encode(members)


def shortened(raw: bytes, elements: Iterable[str] = (), summary: str = "") -> bytes:
    """A resource with the ``elements`` that were asked for, or as a ``summary``; what must be there
    stays, and a tag says that others are missing.
    """
    members = _members(raw)
    kind = msgspec.json.decode(members["resourceType"])
    # One client asks for ``-name`` to leave a name out.
    names = set(elements)
    without = {name[1:] for name in names if name.startswith("-")}
    keep = {"resourceType", "id", "meta", *MODIFIERS, *needed(kind)}
    if summary in ("data", "true"):
        without.add("text")
    elif summary == "text":
        names = {"text"}
    if names - {f"-{name}" for name in without}:
        members = {
            name: value for name, value in members.items() if name.strip("_") in keep | names
        }
    members = {name: value for name, value in members.items() if name not in without - keep}
    meta = _members(members["meta"])
    meta["tag"] = _raw([*_tags(meta), SUBSETTED])
    return msgspec.json.encode({**members, "meta": meta})


def _members(raw: bytes | msgspec.Raw) -> Members:
    return msgspec.json.decode(raw, type=Members)


def _raw(value: Any) -> msgspec.Raw:
    return msgspec.Raw(msgspec.json.encode(value))


def _tags(meta: Mapping[str, msgspec.Raw]) -> list[dict[str, Any]]:
    tags = msgspec.json.decode(meta["tag"]) if "tag" in meta else []
    return [tag for tag in tags if isinstance(tag, dict)]


def _looks_open(raw: bytes, version: Version) -> bool:
    """Whether no label, code or word of a resource says that it is a secret."""
    return category_of(version.type, parse_json(raw, "record"), "") not in KEPT


def _labels(meta: Mapping[str, msgspec.Raw]) -> dict[str, Any]:
    """A resource that has only the security labels of ``meta``."""
    return {"meta": {"security": msgspec.json.decode(meta.get("security", b"[]"))}}


def unlabelled(raw: bytes) -> bytes:
    """A resource without the label by which ``given`` says that it is kept as a secret."""
    members = _members(raw)
    meta = _members(members.pop("meta", msgspec.Raw(b"{}")))
    own = as_written(_labels(meta)).get("meta", {})
    rest = {name: each for name, each in meta.items() if name != "security"} | own
    return msgspec.json.encode(members | ({"meta": rest} if rest else {}))


def _is_servers(tag: Mapping[str, Any]) -> bool:
    return tag.get("system") == MARK or str(tag.get("system")).startswith(CHOSEN)


def with_chosen(raw: bytes, chosen: Iterable[Mapping[str, str]]) -> bytes:
    """A resource whose tags of chosen ids are these, and no others."""
    chosen = list(chosen)
    if not chosen and CHOSEN.encode() not in raw:
        return raw
    members = _members(raw)
    meta = _members(members.pop("meta", msgspec.Raw(b"{}")))
    tags = [*(tag for tag in _tags(meta) if not _is_servers(tag)), *chosen]
    meta = {name: each for name, each in meta.items() if name != "tag"}
    meta |= {"tag": _raw(tags)} if tags else {}
    return msgspec.json.encode(members | ({"meta": _raw(meta)} if meta else {}))


def taken(raw: bytes) -> bytes:
    """A resource that a client changed, without what the server had added when it gave it out."""
    members = _members(raw)
    members.pop("id", None)
    if "meta" in members:
        meta = {k: v for k, v in _members(members.pop("meta")).items() if k not in SERVERS}
        tags = [tag for tag in _tags(meta) if not _is_servers(tag)]
        meta.pop("tag", None)
        if tags:
            meta["tag"] = _raw(tags)
        if meta:
            members = {"resourceType": members.pop("resourceType"), "meta": _raw(meta), **members}
    return msgspec.json.encode(members)
