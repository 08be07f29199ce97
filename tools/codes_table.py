"""Make ``p2pmed/medical/fhir/display/codes.txt``, the words of codes sent without any.

Its sources are given away under terms that its head repeats:

    npm pack hl7.fhir.r4.examples@4.0.1         (HL7's FHIR R4 with its code systems, CC0-1.0)
    github.com/ehn-dcc-development/eu-dcc-valuesets                               (Apache-2.0)
    ScheduleSupportingData.xml of the CDC's CDSi   (a work of the United States government)
    github.com/smart-on-fhir/generated-sample-data: patients by Synthea, for names of LOINC

    python tools/codes_table.py PACKAGE VALUESETS SCHEDULE.xml PATIENTS > .../codes.txt
"""

from __future__ import annotations

import gzip
import json
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

HEAD = """\
# Words of codes that senders often leave without a display.
# Made by tools/codes_table.py; not edited by hand.
# "= SYSTEM" begins the codes of a code system; then a line has a code and its words.
#
# HL7 code systems: CC0-1.0. CVX: Centers for Disease Control and Prevention, public domain.
# Value sets of EU Digital COVID Certificates: European Commission, Apache-2.0.
# This material contains content from LOINC (http://loinc.org). LOINC is copyright Regenstrief
# Institute, Inc. and the Logical Observation Identifiers Names and Codes (LOINC) Committee and is
# available at no cost under the license at http://loinc.org/license.
"""
LOINC = "http://loinc.org"
HL7 = (
    "v3-ObservationInterpretation",
    "data-absent-reason",
    "goal-achievement",
    "immunization-recommendation-status",
    "v3-orderableDrugForm",
    "v2-0136",
)
SOME_OF_HL7 = {
    "v3-ActCode": "AMB EMER FLD HH IMP ACUTE NONAC OBSENC PRENC SS VR",
    "v3-ActReason": "IMMUNE MEDPREC OSTOCK PATOBJ PHILISOP RELIG VACEFF VACSAF",
}
"""Kinds of visits, and why a vaccine was not given: of long tables what FHIR R4 uses there."""
CERTIFICATES = (
    "disease-agent-targeted",
    "test-result",
    "test-type",
    "vaccine-medicinal-product",
    "vaccine-prophylaxis",
)
VITAL_SIGNS = {
    "2708-6": "Oxygen saturation",
    "8302-2": "Body height",
    "8310-5": "Body temperature",
    "85353-1": "Vital signs",
    "85354-9": "Blood pressure",
    "8867-4": "Heart rate",
    "9279-1": "Respiratory rate",
    "9843-4": "Head circumference",
    "59408-5": "Oxygen saturation",
}
"""As HL7 calls them in the vital signs profiles of FHIR R4."""

NO_VACCINES = {"998": "no vaccine administered", "999": "unknown vaccine"}
"""Numbers of CVX for what no schedule has (CDC, CVX code set)."""

Word = tuple[str, str, str]
"""System, code and words."""


def of_hl7(package: Path) -> Iterator[Word]:
    for name in (*HL7, *SOME_OF_HL7):
        wanted = SOME_OF_HL7.get(name, "").split()
        table = json.loads((package / f"CodeSystem-{name}.json").read_text("utf-8"))
        waiting = list(table["concept"])
        for concept in waiting:  # it grows meanwhile
            waiting += concept.get("concept", [])
            if concept["code"] in wanted or not (wanted or concept["code"].startswith("_")):
                yield table["url"], concept["code"], concept["display"]


def of_certificates(folder: Path) -> Iterator[Word]:
    for name in CERTIFICATES:
        table = json.loads((folder / f"{name}.json").read_text("utf-8"))
        for code, value in table["valueSetValues"].items():
            yield value["system"], code, value["display"].removesuffix(" (deprecated)")


def of_vaccines(schedule: Path) -> Iterator[Word]:
    text = schedule.read_text("utf-8")
    live = re.findall(r"<vaccineType>([^<]+)</vaccineType>\s*<cvx>(\w+)</cvx>", text)
    found = {code: words for words, code in live}
    pairs = r"<cvx>(\w+)</cvx>\s*<shortDescription>([^<]+)</shortDescription>"
    found |= dict(re.findall(pairs, text)) | NO_VACCINES
    for code, words in found.items():
        yield "http://hl7.org/fhir/sid/cvx", code, words.replace("&amp;", "&")


def of_tests(patients: Path) -> Iterator[Word]:
    for path in sorted(patients.glob("*.json.gz")):
        waiting: list[Any] = [json.loads(gzip.decompress(path.read_bytes()))]
        while waiting:
            value = waiting.pop()
            if isinstance(value, list):
                waiting += value
            elif isinstance(value, dict):
                waiting += value.values()
                if value.get("system") == LOINC and "display" in value:
                    yield LOINC, value["code"], value["display"].replace("\u200b", "")


def main(package: str, certificates: str, schedule: str, patients: str) -> None:
    words = (
        *((LOINC, code, text) for code, text in VITAL_SIGNS.items()),
        *of_tests(Path(patients)),
        *of_vaccines(Path(schedule)),
        *of_hl7(Path(package)),
        *of_certificates(Path(certificates)),
    )
    last = ""
    sys.stdout.write(HEAD)
    for system, code, text in sorted({word[:2]: word for word in words}.values()):
        head = f"= {system}\n" if system != last else ""
        sys.stdout.write(f"{head}{code} {' '.join(text.split())}\n")
        last = system


if __name__ == "__main__":
    main(*sys.argv[1:])
