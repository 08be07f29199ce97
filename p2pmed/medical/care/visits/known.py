"""What a record says that stands today: illnesses, medicines and allergies, for a visit's form.

Rule: pure, in the record's own words. What has ended is left out; nothing is concluded.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import date, timedelta
from typing import Any, Final

from p2pmed.medical.care.visits.asked import Ended
from p2pmed.medical.care.visits.follow_up import needs_of
from p2pmed.medical.care.visits.resources import DANGER
from p2pmed.medical.fhir.display import describe
from p2pmed.medical.fhir.display.codes import codes_in, codings_of, concept_text
from p2pmed.medical.fhir.display.no_allergy import none_of
from p2pmed.medical.fhir.display.parts import objects, plain
from p2pmed.medical.fhir.display.standing import is_only_planned, is_over, stands_in_summary
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.values import Discreet

__all__ = ["Known", "danger_signs", "known_of", "medicine_of"]

MEDICINES: Final = ("MedicationRequest", "MedicationStatement", "MedicationDispense")
STANDING: Final = ("active", "completed", "")
GIVEN_DAYS: Final = 120
"""So long a medicine that was given once is offered again."""
SHOWN: Final = 8
_PACK: Final = re.compile(r"(?:, lot [^,]+)?, pack [^,]+")
"""By which a dispensed pack is found again: the next one has others."""
_ICD_10: Final = re.compile(r"[A-Z]\d[0-9A-Z]")


class Known(Discreet, kw_only=True):
    """Lines, the newest first."""

    problems: tuple[str, ...]
    planned_for: tuple[str, ...]
    """Those for which people come again and again."""
    codes: tuple[str, ...]
    """Of all problems."""
    medicines: tuple[str, ...]
    lasts: Mapping[str, str]
    """By medicine, the day until which what was given is enough: an ISO date."""
    allergies: tuple[str, ...]
    """And medicines of which somebody ordered that they are not given."""


def known_of(resources: Iterable[Mapping[str, Any]], since: str) -> Known:
    """What ``resources``, the newest first, say of today; ``since`` an ISO date, medicines."""
    found: dict[str, dict[str, None]] = {"Condition": {}, "AllergyIntolerance": {}, "drug": {}}
    codes, planned, resources = dict[str, None](), dict[str, None](), list(resources)
    for members in resources:
        kind = plain(members.get("resourceType"))
        if not stands_in_summary(members):
            continue
        if kind in MEDICINES and members.get("status", "") in STANDING:
            if members.get("doNotPerform") is True:
                found["AllergyIntolerance"][describe(members).line()] = None
                continue
            when = occurred_day(members)
            if is_only_planned(members):
                continue
            if members.get("status") == "active" or when >= since:
                found["drug"][medicine_of(members)] = None
        elif kind in found and not is_over(members):
            if kind == "Condition":
                own, words = list(_illness_codes(members.get("code"))), _problem(members)
                codes |= dict.fromkeys(own)
                found[kind][words] = None
                if needs_of(own):
                    planned[words] = None
            elif not none_of(members):
                found[kind][describe(members).line()] = None
    lines = {name: tuple(filter(None, texts))[:SHOWN] for name, texts in found.items()}
    return Known(
        problems=lines["Condition"],
        planned_for=tuple(planned),
        codes=tuple(codes),
        medicines=lines["drug"],
        lasts={name: day for name, day in _lasts(resources).items() if name in found["drug"]},
        allergies=tuple(filter(None, found["AllergyIntolerance"])),  # never cut
    )


def danger_signs(resources: Iterable[Mapping[str, Any]], today: date) -> tuple[str, ...]:
    """Why the patient is seen first, or was sent to hospital today. Marks that no visit made count
    for a day: a hospital's may stand for years.
    """
    found, sent = [], f". {Ended.SENT.words}"
    for members in resources:
        kinds = [code for each in objects(members.get("category")) for code in codes_in(each)]
        if members.get("resourceType") != "Flag" or "safety" not in kinds:
            continue
        text = concept_text(members.get("code"))
        if members.get("status") == "active":
            ours = any(each.get("system") == DANGER for each in codings_of(members.get("code")))
            recent = occurred_day(members) >= (today - timedelta(days=1)).isoformat()
            found += [text] if ours or recent else []
        elif text.endswith(sent):
            ended = [plain(each.get("end"))[:10] for each in objects([members.get("period")])]
            found += [text.removesuffix(sent)] if today.isoformat() in ended else []
    return tuple(dict.fromkeys(filter(None, found)))


def _illness_codes(concept: Any) -> Iterator[str]:
    """Codes by which visits are planned. K86 is a high blood pressure in ICPC-2 and a pancreas in
    ICD-10, and what begins with an O is a pregnancy in the latter only.
    """
    for coding in codings_of(concept):
        code, system = plain(coding.get("code")).upper(), plain(coding.get("system")).lower()
        if "icpc" in system:
            yield f"icpc {code}"
        elif ("icd-10" in system or not system) and _ICD_10.match(code):
            yield code


def _problem(members: Mapping[str, Any]) -> str:
    """An illness, with what a reader must know of it: that it is suspected, for one."""
    told = describe(members)
    marks = f" ({', '.join(told.marks)})" if told.marks else ""
    return f"{concept_text(members.get('code')) or told.what or told.value}{marks}"


def medicine_of(members: Mapping[str, Any]) -> str:
    """What a medicine is called, without the lot and number of the pack that was given."""
    name = concept_text(members.get("medicationCodeableConcept")) or describe(members).what
    return _PACK.sub("", name)


def _lasts(resources: Sequence[Mapping[str, Any]]) -> dict[str, str]:
    """By medicine, the day until which all that was given of it is enough, as far as it is said.

    A supply begins when the one before it is used up; at another dose, on the day it was given.
    """
    ordered = {
        plain(each.get("value")): medicine_of(members)
        for members in resources
        if members.get("resourceType") == "MedicationRequest"
        for each in objects(members.get("identifier"))
    }
    names, ends = dict[str, str](), dict[str, tuple[date, str]]()
    oldest_first = resources[::-1]
    for members in sorted(oldest_first, key=occurred_day):
        supply = members.get("daysSupply")
        if members.get("status", "") not in STANDING or not isinstance(supply, dict):
            continue
        name, dose = medicine_of(members), _dose(members)
        same = _prescribed(members, ordered) or name
        names[name] = names[same] = same
        with contextlib.suppress(ValueError, OverflowError):
            given = date.fromisoformat(occurred_day(members))
            end, before = ends.get(same, (given, dose))
            start = max(given, end) if dose == before else given
            if supply.get("code") == "d":
                ends[same] = start + timedelta(days=int(str(supply.get("value")))), dose
    return {name: ends[same][0].isoformat() for name, same in names.items() if same in ends}


def _dose(members: Mapping[str, Any]) -> str:
    return "; ".join(plain(each.get("text")) for each in objects(members.get("dosageInstruction")))


def _prescribed(members: Mapping[str, Any], ordered: Mapping[str, str]) -> str:
    """The medicine as it was prescribed, of which these packs are; empty if they are of another."""
    for each in objects(members.get("authorizingPrescription")):
        for identifier in objects([each.get("identifier")]):
            name = ordered.get(plain(identifier.get("value")), "")
            if name and medicine_of(members).startswith(name):
                return name
    return ""
