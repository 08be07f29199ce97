"""The FHIR form of a record whose type an application has declared. Pure.

It is a QuestionnaireResponse with one item for each field, so any reader, an earlier release and
another FHIR program can show it without the class. Implements ``spec/records.md``, clause 36.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.json import json_objects

RESOURCE_TYPE: Final = "QuestionnaireResponse"
TYPE_PREFIX: Final = "urn:p2pmed:record-type:"
"""A record's ``questionnaire`` is this prefix, followed by the name of its type."""
TITLE_URL: Final = "http://hl7.org/fhir/StructureDefinition/display"
"""The extension of ``questionnaire`` that holds the title of a form or of a record type."""
CATEGORY_URL: Final = "urn:p2pmed:category"
"""The extension for an ordinary category other than ``general``.

A restricted category is stored as a security label instead.
"""
WRITTEN_URL: Final = "urn:p2pmed:written"
"""When the first version was written. It orders records of the same time, also after an import."""
SEVERAL_URL: Final = "urn:p2pmed:several"
"""Marks the item of a field that is a list, whatever its length."""

ORDINARY_CATEGORIES: Final = (
    Category.GENERAL,
    Category.MEDICATION,
    Category.LABORATORY,
    Category.IMAGING,
    Category.SURGERY,
    Category.IMMUNIZATION,
    Category.INSURANCE,
)
"""The unrestricted categories that a record type may have.

The keys of ``demographics`` and ``consent`` go to people who may read no clinical entry.
"""


def record_type_name(members: Mapping[str, Any]) -> str:
    """The name of a resource's application type; empty for any other resource."""
    form = members.get("questionnaire")
    if members.get("resourceType") != RESOURCE_TYPE or not isinstance(form, str):
        return ""
    return form.removeprefix(TYPE_PREFIX) if form.startswith(TYPE_PREFIX) else ""


def extension_value(element: Mapping[str, Any], url: str, member: str) -> Any:
    """The value of an element's first extension with this address; ``None`` if it has none."""
    found = (each for each in json_objects(element.get("extension")) if each.get("url") == url)
    return next(found, {}).get(member)


def record_title(members: Mapping[str, Any]) -> str:
    """The title of a resource's application type; empty for any other resource."""
    name = record_type_name(members)
    if not name:
        return ""
    element = members.get("_questionnaire")
    title = extension_value(element, TITLE_URL, "valueString") if isinstance(element, dict) else ""
    return str(title or name)


def declared_category(members: Mapping[str, Any]) -> Category | None:
    """The ordinary category that an application's record states, if it states one."""
    if not record_type_name(members):
        return None
    code = extension_value(members, CATEGORY_URL, "valueCode")
    return Category(code) if code in ORDINARY_CATEGORIES else None
