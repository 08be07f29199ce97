"""Bring the catalogues up to date with the pages, the commands and what errors say.

``python tools/messages.py`` collects every sentence of the templates, what functions, errors and
refusals say, and the words of records that pages repeat, and merges them into the catalogues,
``p2pmed/app/web/locale/*/LC_MESSAGES/p2pmed.po``. Entries marked ``fuzzy`` were translated by a
machine: whoever has read one and finds it right removes the mark, and the page shows it alone.
"""

from __future__ import annotations

import io
import sys
from functools import cache
from pathlib import Path

from babel.messages.catalog import Catalog
from babel.messages.extract import extract_from_dir
from babel.messages.pofile import read_po, write_po

from p2pmed.app.web.catalogues import ANSWER, BEGUN, CHOICE, FIELD, LOCALE, NAME
from p2pmed.app.web.pages.languages import CARE
from p2pmed.app.web.pages.site import OTHER_ROLE, template_folders
from p2pmed.app.web.pages.staff_wording import FOR_STAFF
from p2pmed.functions.calendars import Calendar
from p2pmed.identity.roles import Role
from p2pmed.kinds.registry import UNTITLED
from p2pmed.medical import kinds
from p2pmed.medical.care.appointments import formatters as appointments
from p2pmed.medical.care.certificates import formatters as certificates
from p2pmed.medical.care.forms.service import GIVEN_MEDICINES
from p2pmed.medical.care.monitoring.device_files import METER
from p2pmed.medical.care.monitoring.resources import AT_HOME
from p2pmed.medical.care.surgery.checklist import QUESTIONS, STEPS
from p2pmed.medical.care.visits.day_lists.lists import IN_THE_RECORD, PLANNED
from p2pmed.medical.care.visits.measurements.danger_signs import (
    CHEST_PAIN,
    MODERATE,
    OUTCOME,
    PREGNANT,
    REMEASURE,
    THIN,
)
from p2pmed.medical.care.visits.measurements.urgency import IS_SHE_PREGNANT
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.fhir.display import record_status
from p2pmed.medical.fhir.display.codes import DOCUMENTS, VISITS, concept_text
from p2pmed.medical.fhir.display.elements import LABELS
from p2pmed.medical.fhir.display.findings import WARNED
from p2pmed.medical.insurance.payments.statement_tables import STATEMENT
from p2pmed.medical.oversight.discrepancies import decisions
from p2pmed.medical.pages.menu import MENU
from p2pmed.medical.pages.record_translation import COMPLAINT, RECORD, RECORD_TYPES
from p2pmed.medical.patient.roster.lines import REGISTER
from p2pmed.medical.supply.coldchain.loggers import LOGGER
from p2pmed.medical.supply.medicines.starter import antigens
from p2pmed.medical.supply.supplies import donation_checks
from p2pmed.node.functions import functions
from p2pmed.storage.staff_files import DEFAULT_NAME

sys.path.append(str(Path(__file__).parent))

from sentences import (
    answer_codes,
    answer_fields,
    answers,
    choices,
    effects,
    errors,
    explanations,
    names,
    refusals,
    shapes,
    warnings,
)
from tables import answered, codes, decided, forms, kept, units, vaccines, waste

KEYWORDS = {"_": None, "ngettext": (1, 2), "pgettext": ((1, "c"), 2)}
PHASES = ("sign-in", "time-out", "sign-out")
CALENDARS = tuple(each.title() for each in Calendar if each is not Calendar.GREGORIAN)
STANDINGS = (
    *("active", "booked", "cancelled", "confirmed", "draft", "final", "finished", "in progress"),
    *(
        "arrived",
        "inactive",
        "not done",
        "planned",
        "preliminary",
        "provisional",
        "refuted",
        "resolved",
    ),
    *("arrived", "preparation", "stopped", "unconfirmed", record_status.NOT_CONFIRMED),
    *(
        "requested",
        record_status.EARLIER,
        record_status.NONE_DISPENSED,
        *record_status.INTENTS.values(),
    ),
)
"""How records stand, in their own codes' words."""
REASONS = (
    *("corrected", "digits swapped", "measured again", "not needed", "renamed", "typing error"),
    *("added to", "goods returned"),
    *("asked again", "coded", "dose corrected", "merged", "mistake", "plan ended", "undone"),
    *("wrong file", "wrong patient"),
)
"""Why records are usually corrected or withdrawn."""
ELEMENTS = (
    *(
        "address",
        "birth date",
        "content",
        "created",
        "description",
        "end",
        "gender",
        "intent",
        "name",
    ),
    *(
        "data absent reason",
        "encounter",
        "note",
        "onset",
        "quantity",
        "reaction",
        "start",
        "status",
        "type",
    ),
    *("actor", "actuality", "allowed", "date", "days supply", "detail", "dose number", "event"),
    "implicated",
    *("expected supply duration", "identified date time", "instance", "location", "lot number"),
    *("manifestation", "method", "priority", "protocol applied", "series", "seriousness"),
    *("severity", "summary", "suspect entity", "validity period", "relationship", "status reason"),
    *("accepted", "refused", "child", "mother", "execution period", "title", "patient instruction"),
    *("interpretation", "body site", "reference range", "presented form", "specimen", "category"),
    *("conclusion", "primary source", "report origin"),
)
"""Elements of FHIR that are called by their own names."""
RECORDED = (
    *("Answer to the referral", "Blood pressure", "First day of the last period", "date of death"),
    *("Pregnancy status", "Not pregnant", "Pregnant"),
    *("Reason for the visit", "Specialist's answer", IN_THE_RECORD),
    *(AT_HOME, "Next visit", "Seen or told", "Reading from home", "card seen"),
    *VISITS.values(),
    *DOCUMENTS.values(),
)
"""What visits call their records, besides the usual measurements."""
FHIR_CODES = (
    *("actual", "high", "laboratory", "low", "order", "routine", "safety", "stat", "urgent"),
    *("not serious", "hospital", "death", "life threatening", "disability", "plan", "survey"),
)
LOINC = "http://loinc.org"
NAMED_BY_CODE = ("8480-6", "8462-4", "8867-4", "9279-1", "8310-5", "59408-5", "29463-7", "8302-2")
"""What other programs measure too, and mostly write without words."""
HEADER = """\
# The pages of p2pmed. Entries marked fuzzy were translated by a machine, and nobody has
# confirmed them. Remove the mark from an entry that you have read and found right."""


def for_staff() -> list[str]:
    """What pages say in place of a transaction's type, or of a sentence for programs."""
    return [*(kind.title for kind in kinds() if kind.title), UNTITLED, *FOR_STAFF.values()]


def template(*, pages_only: bool = False) -> Catalog:
    """Every sentence, in the order of the templates; ``pages_only``: what must be translated."""
    found = Catalog(project="p2pmed", header_comment=HEADER, fuzzy=False)
    options = {"**.html": {"trim_blocks": "true", "lstrip_blocks": "true", "silent": "false"}}
    written = [
        each
        for folder in template_folders(functions())
        for each in extract_from_dir(
            str(folder), [("**.html", "jinja2")], options, keywords=KEYWORDS
        )
    ]
    for name, _, message, _, context in sorted(written, key=lambda each: (each[0], each[1])):
        found.add(message, locations=[(name, 0)], context=context)
    for declared in (REGISTER, STATEMENT, METER, LOGGER):
        for label in (each for each in declared.labels.values() if each[0].isalpha()):
            found.add(label)
    for link in (link for function in functions() for link in function.menu):
        found.add(link.label)
    for message in (*RECORD_TYPES.values(), OTHER_ROLE, DEFAULT_NAME, *for_staff()):
        found.add(message)
    for tab in (tab for some in MENU.values() for tab in some):
        for message in filter(None, (tab.label, tab.about)):
            found.add(message)
    words = (
        *record_status.STATUS_TEXTS.values(),
        *record_status.COMPLETED.values(),
        *LABELS.values(),
    )
    theatre = (*STEPS, *PHASES)
    told_by_functions = (
        *decisions.SENTENCES,
        *donation_checks.SENTENCES,
        *appointments.SENTENCES.values(),
        *certificates.TITLES.values(),
        *(each.replace("-", " ").capitalize() for each in theatre),
        *QUESTIONS.values(),
    )
    for message in (*STANDINGS, *REASONS, *ELEMENTS, *RECORDED, *words, *told_by_functions):
        found.add(message)
    told = () if pages_only else (*errors(), *refusals(), *shapes(), *explanations(), *warnings())
    for message in filter(None, told):
        found.add(message)
    for message in () if pages_only else (*names(), *answer_fields()):
        found.add(message, context=FIELD)
    for message in () if pages_only else filter(None, choices()):
        found.add(message, context=CHOICE)
    for said in () if pages_only else (*answers(), *answered()):
        found.add(said, context=ANSWER)
    for message in (
        *units(),
        *kept(),
        *codes(),
        *waste(),
        *forms(),
        *vaccines(),
        *decided(),
    ):
        found.add(message)
    for message in vaccines():
        found.add(message, context=CARE)
    for message in () if pages_only else (*vaccines(), *effects(), *Role, *PHASES, *CALENDARS):
        found.add(str(message), context=NAME)
    values = usual_clinic_values()
    entries = (
        *(*RECORDED, *certificates.TITLES.values(), *vaccines(), *values.tests, WARNED, PREGNANT),
        *sorted(antigens()),
        *GIVEN_MEDICINES,
        *(each.label for each in values.measurements),
        *(concept_text({"coding": [{"system": LOINC, "code": e}]}) for e in NAMED_BY_CODE),
    )
    for message in ("for {0}", "over", "No known allergy", *entries):
        found.add(message, context=RECORD)
    for message in FHIR_CODES:
        found.add(message, context=NAME)
    for message in (PLANNED, *values.complaints):
        found.add(message, context=COMPLAINT)
    for each in values.measurements:
        found.add(each.label)
        if each.code in NAMED_BY_CODE:
            found.add(concept_text({"coding": [{"system": LOINC, "code": each.code}]}))
    for name, results in values.tests.items():
        for message in (name, *results):
            found.add(message)
    for message in (values.note, *(text for signs in values.signs for text in signs.words)):
        found.add(message, context=None if message == values.note else CARE)
    for message in (
        CHEST_PAIN,
        PREGNANT,
        OUTCOME,
        IS_SHE_PREGNANT,
        THIN,
        MODERATE,
        REMEASURE,
        *(e.again for e in values.values if e.again),
    ):
        found.add(message, context=CARE)
    for code in () if pages_only else answer_codes():
        if not any(found.get(code, each) for each in (FIELD, CHOICE, None)):
            found.add(code, context=ANSWER)
    return found


_template_once = cache(template)


def updated(path: Path) -> bytes:
    """A catalogue with every sentence of today, translated or not, and no other."""
    code = path.parent.parent.name
    with path.open("rb") as file:
        catalogue = read_po(file, locale=code)
    created = catalogue.creation_date
    catalogue.update(_template_once(pages_only=code in BEGUN), no_fuzzy_matching=True)
    catalogue.creation_date = created  # the same sentences are the same file
    catalogue.obsolete.clear()
    catalogue.header_comment = HEADER
    written = io.BytesIO()
    write_po(written, catalogue, width=100, no_location=True, omit_header=False)
    return written.getvalue()


def main() -> int:
    """Status 1 if a sentence has no translation."""
    missing = 0
    for path in sorted(LOCALE.glob("*/LC_MESSAGES/p2pmed.po")):
        path.write_bytes(updated(path))
        with path.open("rb") as file:
            left = [entry.id for entry in read_po(file) if entry.id and not entry.string]
        print(f"{path.parent.parent.name}: {len(left)} sentences to translate")
        missing += 0 if path.parent.parent.name in BEGUN else len(left)
    return 1 if missing else 0


if __name__ == "__main__":
    sys.exit(main())
