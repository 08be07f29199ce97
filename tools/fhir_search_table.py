"""Make ``p2pmed/medical/fhir/rest/search.txt``: what FHIR R4 resources are searched by.

The source is the package that ``fhir_r4_table.py`` names:

    python tools/fhir_search_table.py package > p2pmed/medical/fhir/rest/search.txt

Paths are spelled as JSON has them, so ``effective`` becomes ``effectiveDateTime``,
``effectivePeriod`` and so on, by the table of elements. What the table says, line by line, stands
at its head.
"""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

from p2pmed.medical.fhir.schema import json_element_names

HEAD: Final = """\
# What resources of FHIR R4 (4.0.1) are searched by, by HL7's definitions (CC0-1.0).
# Made by tools/fhir_search_table.py; not edited by hand.
# "TYPE"                    a resource type
# " NAME KIND PATH ..."     a search parameter of it: where in the JSON its values stand;
#                           ">TYPE,..." after "reference": what it may lead to, if not to all;
#                           "[NAME=VALUE]" after a step: only where a member has this value
"""
LEFT_OUT: Final = re.compile(
    "Binary|Bundle|Linkage|MedicinalProduct.*|MessageHeader|Parameters|Subscription"
    "|OperationOutcome|Substance.+|SpecimenDefinition|TestReport|VerificationResult"
    "|BiologicallyDerivedProduct|CatalogEntry|Resource|DomainResource"
)
"""Beside definitions, which have a publisher: drafts, and what is no part of a record."""
ANYTHING: Final = 100
"""A reference to as many types may lead to any."""
KINDS: Final = {
    "token": "code Coding CodeableConcept Identifier ContactPoint boolean string id uri",
    "string": "string markdown HumanName Address",
    "date": "date dateTime instant Period Timing",
    "reference": "Reference canonical uri",
    "quantity": "Quantity Money Age Range Duration",
    "number": "decimal integer positiveInt unsignedInt",
    "uri": "uri url canonical oid uuid",
}
CAST: Final = re.compile(r"\((.+) as (\w+)\)(\.\w+)?|(.+)\.as\((\w+)\)")
TARGET: Final = re.compile(r"(.+)\.where\(resolve\(\) is (\w+)\)")
MEMBER: Final = re.compile(r"(.+)\.where\((\w+)='(.+)'\)")
DECEASED: Final = "Patient.deceased.exists() and Patient.deceased != false"
EXAMPLES: Final = "example"
PHONETIC: Final = "phonetic"
"""It would have to find names by their sound."""


def paths(expression: str, kind: str) -> Iterator[str]:
    """Where in the JSON of a resource one alternative of a FHIRPath expression leads."""
    cast, member = "", ""
    if expression == DECEASED:
        yield from ("deceasedBoolean", "deceasedDateTime")
        return
    if found := TARGET.fullmatch(expression):
        expression = found[1]
    if found := MEMBER.fullmatch(expression):
        expression, member = found[1], f"[{found[2]}={found[3]}]"
    if found := CAST.fullmatch(expression):
        cast = found[2] or found[5]
        expression = found[1] or found[4]
    name, *steps = expression.split(".")
    ways = [(name, "")]
    for step in steps:
        last = step is steps[-1]
        ways = [
            (to, f"{path}.{spelled}".removeprefix("."))
            for owner, path in ways
            for spelled, to in json_element_names(owner, step)
            if not last or spelled == step or (to in KINDS[kind].split() and cast in ("", to))
        ]
    yield from (path + member for _, path in ways)


def main() -> None:
    """Write the table to standard output."""
    table: dict[str, dict[str, tuple[str, list[str]]]] = {}
    for file in sorted(Path(sys.argv[1]).glob("SearchParameter-*.json")):
        found: dict[str, Any] = json.loads(file.read_bytes())
        kind = found["type"]
        if kind not in KINDS or "expression" not in found or found["code"] == PHONETIC:
            continue
        if found["id"].startswith(EXAMPLES):
            continue
        for base in found.get("base", ()):
            if LEFT_OUT.fullmatch(base) or json_element_names(base, "publisher"):
                continue
            where: list[str] = []
            target = found.get("target", [])
            for one in found["expression"].split("|"):
                one = one.strip()
                if re.match(rf"\(?{base}\.", one):
                    where += paths(one, kind)
                    if only := TARGET.fullmatch(one):
                        target = [only[2]]
            if where:
                is_any = kind != "reference" or len(target) > ANYTHING
                kind_told = kind if is_any else f"{kind}>{','.join(target)}"
                table.setdefault(base, {})[found["code"]] = kind_told, list(dict.fromkeys(where))
    lines = []
    for base in sorted(table):
        lines.append(base)
        lines += [
            f" {code} {kind} {' '.join(at)}" for code, (kind, at) in sorted(table[base].items())
        ]
    sys.stdout.write(HEAD + "\n".join(lines) + "\n")


if __name__ == "__main__":
    main()
