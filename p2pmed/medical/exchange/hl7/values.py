"""HL7 v2's data types as FHIR's: codes, a result's value, its flags and range, and attachments."""

from __future__ import annotations

import re
from base64 import b64decode, b64encode
from collections.abc import Mapping, Sequence
from datetime import tzinfo
from typing import Any, Final

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.exchange.hl7.message import Segment, time_of
from p2pmed.medical.fhir.display.specimens import specimen_name
from p2pmed.medical.fhir.json import JsonNumber
from p2pmed.medical.record.typed.fields import HL7_CODE_SYSTEMS, ICD_10, LOINC, without_empty
from p2pmed.values import Value, field

SYSTEMS: Final = {
    **dict.fromkeys(("LN", "LOINC"), LOINC),
    **dict.fromkeys(("SCT", "SNM3", "SNOMED"), "http://snomed.info/sct"),
    **dict.fromkeys(("I10", "ICD10", "ICD-10", "I10C"), ICD_10),
}
FLAGS: Final = frozenset(
    {"L", "H", "LL", "HH", "<", ">", "N", "A", "AA", "S", "R", "I", "POS", "NEG"}
)
"""Those of table 0078 that FHIR spells alike."""
MEDIA: Final = {
    "pdf": "application/pdf",
    "jpeg": "image/jpeg",
    "jpg": "image/jpeg",
    "png": "image/png",
    "bmp": "image/bmp",
    "html": "text/html",
    "xml": "text/xml",
    "rtf": "application/rtf",
    "plain": "text/plain",
}
CODED: Final = ("CE", "CWE", "CNE")
TEXTS: Final = ("TX", "FT")
SPECIMENS: Final = {
    **dict.fromkeys(("BLD", "WB"), "Whole blood"),
    **dict.fromkeys(("ABLD", "BLDA"), "Arterial blood"),
    "BLDC": "Capillary blood",
    "BLDV": "Venous blood",
    "BLDCO": "Cord blood",
    "SER": "Serum",
    "PLAS": "Plasma",
    "UR": "Urine",
    "CSF": "Cerebrospinal fluid",
    "STL": "Stool",
    "SPT": "Sputum",
    "AMN": "Amniotic fluid",
    "ABS": "Abscess",
}
"""Common codes of tables 0070 and 0487, for senders that add no words."""
_NUMBER: Final = r"([+-]?)0*(\d{1,20}|(?=\.\d))(\.\d{1,20})?"
_QUANTITY: Final = re.compile(rf"(<=|>=|<|>|=|)\s*{_NUMBER}\.?", re.ASCII)
_RANGE: Final = re.compile(r"(-?[\d.]+)\s*(?:-{1,2}|[~～－–—]|to)\s*(-?[\d.]+)", re.ASCII)


class Sender(Value, kw_only=True):
    """What a message does not say of the system that sent it."""

    name: str
    zone: tzinfo | None = None
    numbers: str = ""
    """The FHIR system of its patient numbers that have no authority, or ``authority``."""
    authority: str = ""
    loinc: Mapping[str, str] = field(default_factory=dict)

    def time(self, text: str) -> str:
        """Convert an HL7 time to a FHIR dateTime; empty if it is none."""
        return time_of(text, self.zone) if text else ""

    def instant(self, text: str) -> str:
        """Convert an HL7 time to a FHIR instant; empty unless it has a time of day."""
        return time if "T" in (time := self.time(text)) else ""


def concept(parts: Sequence[str], loinc: Mapping[str, str] | None = None) -> dict[str, Any]:
    """A CodeableConcept of both triplets of a CE. ``loinc`` maps the sender's own codes."""
    codings = []
    for code, name, system in (parts[:3], parts[3:6]):
        if code and (mapped := (loinc or {}).get(code)):
            codings.append({"system": LOINC, "code": mapped})
        if code:
            known = SYSTEMS.get(system.upper())
            codings.append(without_empty(system=known, code=" ".join(code.split()), display=name))
    codings.sort(key=lambda each: "system" not in each)
    return without_empty(
        coding=codings, text=parts[1] or parts[4] or parts[8] or parts[0] or parts[3]
    )


def value_of(lines: Sequence[Segment]) -> dict[str, Any]:
    """Convert an OBX value, or one text over several OBX segments, to FHIR ``value[x]``.

    A value that is neither a number nor a code becomes a string.
    """
    obx = lines[0]
    kind, text = obx.get(2), "\n".join(map(value_text, lines)).strip()
    if not text.strip("^ \n"):
        return {}
    if kind in CODED and len(concepts := [*filter(None, map(concept, obx.repeats(5)))]) == 1:
        return {"valueCodeableConcept": concepts[0]}
    is_measured = kind in ("NM", "SN") or (kind in ("ST", "", *TEXTS) and obx.get(6))
    if is_measured and (quantity := _quantity(text, obx)):
        return {"valueQuantity": quantity}
    return {"valueString": f"{text} {_unit(obx).get('unit', '')}".strip()}


def value_text(obx: Segment) -> str:
    """OBX-5 as text, without its unit."""
    if obx.get(2) in CODED:
        said = (concept(each).get("text") for each in obx.repeats(5))
        return "; ".join(filter(None, said)) or obx.words(5)
    if obx.get(2) == "SN":
        return "~".join("".join(each) for each in obx.repeats(5))
    if obx.get(2) in ("NM", "NA") or obx.get(6):
        return obx.text(5, between="~")
    return obx.text(5)


def specimen_text(obr: Segment, specimens: Sequence[Segment]) -> tuple[str, str]:
    """The kind of an order's specimen and its site, by OBR-15 and SPM."""
    source = [each.split("&") for each in obr.repeats(15)[0]]
    if len(source[0]) == 1 and not source[1][1:]:  # UR^Urine, sent as a code and not within one
        is_named = source[1][0] and source[2][0].upper() in ("", "L", "SCT", "HL70070", "HL70487")
        source[:3] = [[source[0][0], source[1][0]], [""], [""]] if is_named else source[:3]
    kinds = [_specimen(source[0]), *(_specimen(each.repeats(4)[0]) for each in specimens)]
    kinds += (_named(each) for each in (*source[1:3], *source[5:]))
    kinds += (_named(one) for each in specimens for one in each.repeats(5))
    sites = [*map(_named, source[3:5])]
    sites += (_named(one) for each in specimens for at in (8, 9) for one in each.repeats(at))
    kind, site = (", ".join(dict.fromkeys(filter(None, each))) for each in (kinds, sites))
    return kind, site


def _named(parts: Sequence[str]) -> str:
    return str(concept([*parts, *[""] * 9]).get("text", ""))


def _specimen(parts: Sequence[str]) -> str:
    """Name a specimen in the sender's words, adding the standard's if those differ."""
    words, known = _named(parts), SPECIMENS.get(parts[0].upper(), "")
    if not known:
        return specimen_name({"type": concept([*parts, *[""] * 9])})
    if words == parts[0]:
        return known
    return words if known.split()[-1].casefold() in words.casefold() else f"{words} ({known})"


def _quantity(text: str, obx: Segment) -> dict[str, Any]:
    if not (found := _QUANTITY.fullmatch(text)):
        return {}
    number = JsonNumber(f"{found[2].strip('+')}{found[3] or 0}{found[4] or ''}")
    return without_empty(value=number, comparator=found[1].lstrip("="), **_unit(obx))


def _unit(obx: Segment) -> dict[str, Any]:
    code, name, system = obx.repeats(6)[0][:3]
    if code.endswith("10") and re.match(r"-?\d", name):  # 10^9/L, sent without its escape
        return {"unit": f"{code}^{name}"}
    is_ucum = system.upper() == "UCUM" and code
    coded = {"system": "http://unitsofmeasure.org", "code": code} if is_ucum else {}
    return without_empty(unit=code or name, **coded)


def flags_of(obx: Segment) -> list[dict[str, Any]]:
    """``interpretation``; a flag that the standard lacks stays its text."""
    system = f"{HL7_CODE_SYSTEMS}v3-ObservationInterpretation"
    return [
        {"coding": [{"system": system, "code": code.upper()}]}
        if code.upper() in FLAGS
        else {"text": name or code}
        for code, name, *_ in obx.repeats(8)
        if code or name
    ]


def range_of(obx: Segment) -> list[dict[str, Any]]:
    """``referenceRange``: its text, with both ends where it plainly has two."""
    text = obx.text(7).replace("\n", "~")
    ends = (
        [_quantity(each, obx) for each in found.groups()]
        if (found := _RANGE.fullmatch(text))
        else []
    )
    if ends and all(ends):
        return [{"low": ends[0], "high": ends[1], "text": text}]
    return [{"text": text}] if text else []


def attachments_of(pieces: Sequence[Segment]) -> list[dict[str, Any]]:
    """Reassemble the files embedded in HL7 OBX segments (type ED) as FHIR Attachments.

    Raises ``InvalidTransaction``.
    The segments are results of one name.
    """
    files: list[tuple[Segment, list[str], list[str]]] = []
    for obx in pieces:
        _, *kind, content = obx.repeats(5)[0][:5]
        first = files[-1] if files else None
        if first and kind in (first[1], ["", "", ""]) and content[:4] != first[2][0][:4]:
            first[2].append(content)
        else:
            files.append((obx, kind, [content]))
    return [found for each in files if (found := _attachment(*each))]


def _attachment(obx: Segment, kinds: Sequence[str], contents: Sequence[str]) -> dict[str, Any]:
    kind, subtype, encoding = kinds
    content = "".join(contents)
    try:
        if encoding.lower() == "base64":
            raw = b"".join(b64decode(each.rstrip("=") + "==") for each in _padded(contents))
        else:
            raw = bytes.fromhex(content) if encoding.lower() == "hex" else content.encode()
    except ValueError:
        raise InvalidTransaction.of("OBX-5", "the file in it is damaged") from None
    media = MEDIA.get(subtype.lower().rpartition("/")[2]) or MEDIA.get(kind.lower())
    if not raw:
        return text_file(obx.text(5)) if not encoding and obx.text(5).strip("^") else {}
    media = media or ("text/plain" if encoding in ("A", "") else "application/octet-stream")
    return without_empty(contentType=media, data=b64encode(raw).decode(), title=obx.get(3, 2))


def _padded(pieces: Sequence[str]) -> list[str]:
    """Pieces of base64, joined up to each one that ends with its own padding."""
    found = [""]
    for each in pieces:
        found[-1] += "".join(each.split())
        found += [""] * found[-1].endswith("=")
    return found


def text_file(text: str) -> dict[str, Any]:
    """An Attachment that holds words."""
    return {"contentType": "text/plain; charset=utf-8", "data": b64encode(text.encode()).decode()}
