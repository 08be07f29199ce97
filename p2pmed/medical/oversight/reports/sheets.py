"""Reports and registers as tables, for a spreadsheet: in codes, or in a reader's language."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from p2pmed.functions.answers import plain
from p2pmed.functions.sheet_files import Cells
from p2pmed.medical.earlier.stored_english import read_stored_sentence
from p2pmed.medical.oversight.reports import formatters
from p2pmed.medical.oversight.reports.answers import Register, Report, Totals
from p2pmed.medical.oversight.reports.tally import MEASURES
from p2pmed.sentences import Sentence, in_words, join_sentences, say

if TYPE_CHECKING:
    from p2pmed.medical.pages.record_translation import ClinicLanguage

_REGISTER: Final = (
    *("number", "day", "name", "village", "months", "sex", "attendance"),
    *("tests", "diagnoses", "treatment", "referred", "prescribed", "reason"),
)
_REGISTER_HEAD: Final = (
    *(
        "#",
        say("Day"),
        say("Name"),
        say("Village"),
        say("Age"),
        say("Sex"),
        say("New or repeat visit"),
    ),
    *("°C", say("Blood pressure"), say("Tests"), say("Diagnosis"), say("Medicines")),
    *(say("From a pharmacy"), say("Referred")),
)


def table_of(answer: Report | Register | Totals) -> Cells:
    """A head, its lines, and below them what was not counted."""
    reported = plain(answer)
    if isinstance(answer, Register):
        lines = [[_cell(line[name]) for name in _REGISTER] for line in reported["lines"]]
        return [
            _REGISTER,
            *lines,
            *([note] for note in formatters.uncounted_lines(reported["not_counted"])),
        ]
    places = [e for e in answer.places if e.cells] if isinstance(answer, Totals) else []
    head = ["period", "cell", "label", "total", *(each.place for each in places)]
    lines = [
        [answer.period, cell, label, value, *((each.cells or {}).get(cell) for each in places)]
        for cell, label, value in _cells(answer)
    ]
    notes = (
        formatters.absent(reported) if isinstance(answer, Totals) else formatters.cautions(reported)
    )
    lines += [
        [answer.period, f"{row.row}:proposed", row.label, row.proposed]
        for row in answer.rows
        if row.proposed
    ]
    return [head, *lines, *([note] for note in notes)]


def _cell(value: str | int | None) -> str | int | None:
    value = str(value) if isinstance(value, str) else value  # a sentence, in English
    return ("yes" if value else "no") if isinstance(value, bool) else value


def _cells(answer: Report | Totals) -> Iterator[tuple[str, str, int | None]]:
    for row in answer.rows:
        yield row.row, row.label, row.total
        yield from ((f"{row.row}:{part}", row.label, value) for part, value in row.parts.items())
    for item in answer.stock:
        yield from ((f"{item.row}:{each}", item.name, getattr(item, each)) for each in MEASURES)


def translated(answer: Report | Register | Totals, language: ClinicLanguage) -> Cells:
    """The same table with the words of its page, for people who read no English."""
    if isinstance(answer, Register):
        head, lines = [*_REGISTER_HEAD], [*_visits(answer, language)]
        notes = formatters.uncounted_lines(plain(answer.not_counted))
    else:
        places = [e for e in answer.places if e.cells] if isinstance(answer, Totals) else []
        head = [say("Period"), say("What is counted"), say("Part"), say("Total")]
        head += [each.place for each in places]
        lines = [
            [answer.period, label, part, value, *((e.cells or {}).get(cell) for e in places)]
            for cell, label, part, value in _text_cells(answer, language)
        ]
        notes = (formatters.absent if isinstance(answer, Totals) else formatters.cautions)(
            plain(answer)
        )
    table: Cells = [head, *lines, *([note] for note in notes)]
    return [
        [in_words(each, language) if isinstance(each, Sentence) else each for each in line]
        for line in table
    ]


def _visits(register: Register, language: ClinicLanguage) -> Iterator[list[str | int | None]]:
    attendance = {"new": language.pgettext("visit", "new"), "repeat": language.gettext("repeat")}
    sexes = {"female": say("female"), "male": say("male"), "other": say("other sex")}
    for line in register.lines:
        age = None if line.months is None else line.months // 12
        yield [
            *(line.number, line.day, line.name, line.village),
            say("{0} months", line.months) if age in (0, 1) else age,
            *(sexes.get(line.sex), attendance.get(line.attendance)),
            *(line.temperature, line.pressure, line.tests),
            line.diagnoses or formatters.as_reason(language.complaint(line.reason)),
            *(language.amount(line.treatment), language.amount(line.prescribed)),
            "✓" * line.referred,
        ]


def _text_cells(
    answer: Report | Totals, language: ClinicLanguage
) -> Iterator[tuple[str, str, str, int | None]]:
    """Each cell's code, its row and its part in words, and its number."""
    for row in answer.rows:
        label = language.row_label(row.label, row.count)
        for part, value in {"": row.total, **row.parts}.items():
            said = join_sentences(", ", formatters.part_words(part))
            yield f"{row.row}:{part}".rstrip(":"), label, said, value
        if row.proposed:
            yield "", label, say("proposed"), row.proposed
    for item in answer.stock:
        for name, said in zip(MEASURES, formatters.MEASURES_HEAD, strict=True):
            yield (
                f"{item.row}:{name}",
                read_stored_sentence(item.name, "stock"),
                said,
                getattr(item, name),
            )
