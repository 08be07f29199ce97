"""Works out the category, and the new versions, that a resource gets when an entry is moved."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, TypeAlias

from p2pmed.medical.catalogue import ConceptCatalogue, parse_lab_result, typed_diagnosis
from p2pmed.medical.fhir.categories import category_of
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.fhir.labels import NARROWEST_CATEGORY, without_secrecy
from p2pmed.medical.fhir.secrecy import (
    restricted_category_in,
    restricted_category_of,
)
from p2pmed.medical.patient.closing.copies import (
    OF_THE_CHART,
    VISITS,
    Source,
)
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES

if TYPE_CHECKING:
    pass


_FREE_TEXT_TYPES: Final = ("Condition", "Encounter", "Observation", "ServiceRequest")
_TEXT_CHARS_MAX: Final = 400
Steps: TypeAlias = list[tuple[bytes, Category]]


def secret_category(raw: bytes) -> Category | None:
    return restricted_category_in(parse_json(raw, "record"))


def secret_by_names(catalogue: ConceptCatalogue, raw: bytes) -> Category | None:
    """By its codes and words, or by a restricted row that this clinic's own wording names."""
    members = parse_json(raw, "record")
    if (secret := restricted_category_in(members)) or members.get(
        "resourceType"
    ) not in _FREE_TEXT_TYPES:
        return secret
    reasons = members.get("reasonCode")
    concepts = [members.get("code"), *(reasons if isinstance(reasons, list) else ())]
    texts = [each.get("text") for each in concepts if isinstance(each, dict)]
    rows = (
        read(catalogue, text).row
        for text in texts
        if isinstance(text, str) and len(text) <= _TEXT_CHARS_MAX
        for read in (typed_diagnosis, parse_lab_result)
    )
    return restricted_category_of("", [row.secret for row in rows if row and row.secret])


def unlabelled_resource(raw: bytes) -> tuple[bytes, Category]:
    """A resource without its labels of secrecy, and its usual category."""
    members = parse_json(raw, "record")
    bare = without_secrecy(members)
    usual = category_of(bare["resourceType"], bare, "", words=False)
    return raw if bare == members else encode_json(bare), usual


def follow_up_versions(
    source: Source, kind: str, raw: bytes, to: Category, *, is_closed: bool, is_nameless: bool
) -> Steps:
    """The new versions that another entry needs when ``source`` is moved."""
    members = parse_json(raw, "record")
    if to not in RESTRICTED_CATEGORIES:
        is_end = is_closed and kind in OF_THE_CHART and source.is_repeated_by(members, raw)
        bare = without_secrecy(members) if is_end else {}
        usual = category_of(kind, bare, "") if is_end else NARROWEST_CATEGORY
        return [] if usual in RESTRICTED_CATEGORIES else [(encode_json(bare), usual)]
    if is_closed:
        return []
    if is_nameless and kind in VISITS:
        return [(raw, to)] if source.is_in_booking(members) else []
    if (rest := source.taken_out_of(members)) is not None:
        return [(raw, to), (encode_json(rest), Category.GENERAL)]  # the first hides those before it
    return [(raw, to)] if source.is_repeated_by(members, raw) else []
