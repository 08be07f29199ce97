"""Gives a table's columns, words and dates their meanings. Pure.

Rule: what is unclear becomes one question for its column, and each line that is left out is listed.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import date
from functools import cache
from itertools import islice, pairwise, zip_longest
from typing import Final

from p2pmed.errors import Invalid
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.importing import dates, grids
from p2pmed.functions.importing.choices import ImportChoices, SkippedLine
from p2pmed.functions.importing.dates import ISO
from p2pmed.functions.importing.fields import NAME_MAX, SKIP_COLUMN, ImportFields, fits, folded_name
from p2pmed.functions.importing.headings import joined_headings, were_merged
from p2pmed.functions.importing.unread import Fault, ask_about_unread, read_lines
from p2pmed.functions.saved_tables import HIDDEN, MERGED, STRUCK, split_sheets
from p2pmed.functions.typed_dates import DateOrder, Stamp, date_meanings
from p2pmed.sentences import join_sentences, say
from p2pmed.values import replace

NO_COLUMN: Final = "no-column"
SHOWN: Final = 5
WORDS_MAX: Final = 60
"""Further unknown words of a column share one question, ``COLUMN:*``."""
TOTAL: Final = "((grand |sub)?totals?|sum|.{0,3}[合总]计(金额)?|المجموع):?|```"
TITLE: Final = say("a title or a total")
NO_VALUE: Final = say("nothing to load in it")

_ERROR: Final = re.compile(r"#(N/A|DIV/0!|NAME\?|(NULL|NUM|REF|VALUE|SPILL|CALC)!)")
"""What a spreadsheet shows for a formula that has failed."""


@dataclass(slots=True, repr=False)
class SheetRow:
    """A line of the table; it has at least as many cells as the head."""

    number: int
    cells: list[str]
    stamp: Stamp = Stamp("", grids.NO_HOUR, None)  # noqa: RUF009 (frozen)
    """After ``MappedSheet.read_dates``; its date has the year first."""

    @property
    def day(self) -> int:
        """Of its stamp, since 1970. Raises ``Invalid`` if there is no such day."""
        with suppress(ValueError):
            if (day := (date.fromisoformat(self.stamp.date) - DAY_ZERO).days) >= 0:
                return day
        raise Invalid(say("{0}: not a date", self.stamp.date), code="not-a-date")


def sheets_in(text: str, fields: ImportFields, choices: ImportChoices) -> list[grids.Grid]:
    """Where each sheet has its table. Raises ``ConfigError`` at once for too many lines."""
    text = text.replace("\r\n", "\n").replace("\r", "\n").replace("\0", "")
    if text.count("\n") > 2 * fields.lines_max + grids.TITLES_MAX:
        raise _too_long(fields)

    @cache
    def named(cell: str) -> str:
        chosen = "" if cell.isdecimal() else choices.chosen.get(folded_name(cell))
        return (fields.named(cell) or (0, chosen or ""))[1]

    return [
        replace(grids.find_grid(each, named, is_dated=fields.is_dated), name=name)
        for name, each in split_sheets(text)
    ]


def table_in(text: str, fields: ImportFields, choices: ImportChoices) -> MappedSheet:
    """The file's table; if several sheets have one, that is a question."""
    numbered = enumerate(sheets_in(text, fields, choices), 1)
    sheets = {str(at): each for at, each in sorted(numbered, key=lambda each: each[1].is_hidden)}
    enough = min(max(each.score[0] for each in sheets.values()), len(fields.needs))
    name, *others = (at for at, each in sheets.items() if each.score[0] >= enough)
    if len(sheets) > 1:
        has_rival = any(sheets[at].is_hidden == sheets[name].is_hidden for at in others)
        name = _ask_for_sheet(sheets, "" if has_rival else name, choices)
    return MappedSheet(sheets[name], fields, choices)


def _ask_for_sheet(sheets: Mapping[str, grids.Grid], proposed: str, choices: ImportChoices) -> str:
    names = {at: f"{at}: {each.name}".removesuffix(": ") for at, each in sheets.items()}
    names |= {at: say("{0} (hidden)", names[at]) for at, each in sheets.items() if each.is_hidden}
    choices.labels = {f"/sheet={at}": name for at, name in names.items()}
    listed = join_sentences(", ", names.values())
    question = say("the file has several sheets: which one is read? {0}", listed)
    name = choices.ask("/sheet", question, sheets, proposed, holds_for="file")
    choices.settle()
    return name


def _too_long(fields: ImportFields) -> Invalid:
    said = say("table: more than {0} lines", fields.lines_max)
    return Invalid(said, hint="export a shorter time", code="too-long")


class MappedSheet:
    """One sheet's table. A function calls ``read_columns``, then the other steps that it needs."""

    def __init__(
        self, grid: grids.Grid, fields: ImportFields, choices: ImportChoices, sheet: str = ""
    ) -> None:
        self.grid, self.fields, self.choices, self.sheet = grid, fields, choices, sheet
        self.places: dict[str, list[int]] = {name: [] for name in (*fields.fields, SKIP_COLUMN)}
        self.skipped: list[int] = []
        self._was: dict[tuple[str, str], str] = {}
        """By column and rewritten cell: what the file has there."""
        numbers = map(str, range(min(len(grid.lines), grid.start + grids.TITLES_MAX)))
        requested = say("which line names the columns? 0 is none"), (*numbers,), str(grid.start)
        self.start = start = int(choices.ask(f"{sheet}/head", *requested, holds_for="file"))
        self.above = list(
            grids.lines_of("\n".join(grid.lines[:start]), grid.separator, singly=True)
        )
        body = "\n" * start + "\n".join(grid.lines[start:])
        lines = grids.lines_of(body, grid.separator, singly=fields.is_report)
        most = min(fields.rows_max, fields.lines_max)
        self.rows = [SheetRow(*each) for each in islice(lines, most + 1)]
        self._written = self.above.pop()[1] if self.above else []
        if len(self.rows) > most:
            raise _too_long(fields)
        self._join_head()
        self.head = self._fitted(self._written)[: grids.COLUMNS_MAX]
        self.width = len(self.head)
        if choices.chosen.get("/wide") == "keep":  # the further columns get a meaning too
            self.head += self._fitted([])[self.width : grids.COLUMNS_MAX]
        counts = Counter(map(folded_name, self.head))
        self.keys = [
            " ".join(e[:NAME_MAX].split()) if e and counts[folded_name(e)] == 1 else str(at)
            for at, e in enumerate(self.head, 1)
        ]
        for row in self.rows:
            row.cells += [""] * (len(self.head) - len(row.cells))
        for line in self.above:
            self.leave_out(SheetRow(*line), TITLE)
        self._ask_about_hidden()
        sample = self.rows[:: len(self.rows) // grids.SAMPLE + 1]
        self.shapes = [_shape(e.cells[at] for e in sample) for at in range(len(self.head))]
        unnamed = [grid.separator, *(str(each == "date") for each in self.shapes)]
        choices.recognise(fields, self._written or unnamed)
        if fields.is_dated and "date" not in self.shapes:
            self._find_counted_dates(sample)
        first = ((str(row.number), *row.cells) for row in self.rows[:SHOWN])
        choices.top = choices.top or [("#", *self.keys), *first]

    def _join_head(self) -> None:
        """A head has several lines if one of its cells is merged downwards."""
        lines, first, last = [self._written], self.start, self.start
        while self.above and self.above[-1][0] == first - 1:
            if not self._continues(self.above[-1][1], lines[0], first):
                break
            first, cells = self.above.pop()
            lines.insert(0, cells)
        while self._written and self.rows and self.rows[0].number == last + 1:
            if not self._continues(lines[-1], self.rows[0].cells, last + 1):
                break
            lines.append(self.rows.pop(0).cells)
            last += 1
        self._written = lines[0]
        for number, cells in enumerate(lines[1:], first + 1):
            merged = self.grid.marked(number, MERGED)
            lower = ["" if at in merged else each for at, each in enumerate(cells)]
            self._written = joined_headings(self._written, lower, self.fields)

    def _continues(self, upper: Sequence[str], lower: Sequence[str], number: int) -> bool:
        """Whether the line ``number`` is the lower part of the headings above it."""
        if self.grid.marked(number, MERGED):
            return any(map(self.fields.named, upper)) or number > self.start
        return not self.fields.is_dated and were_merged(upper, lower, self.fields)

    def _ask_about_hidden(self) -> None:
        """A filter may hide goods that never came, or just be left on."""
        hidden = {e.number: e for e in self.rows if HIDDEN in self.grid.lines[e.number - 1]}
        named = {found[1] for found in map(self.fields.named, self.head) if found}
        is_table = not named.isdisjoint(self.fields.needs[0])
        if not hidden or (self.grid.is_hidden and not is_table):  # such as a list of choices
            return
        question = say("hidden lines: {0}, from line {1} on. Read them?", len(hidden), min(hidden))
        key = f"{self.sheet}/hidden"
        if self.choices.ask(key, question, (SKIP_COLUMN, "keep"), holds_for="file") == SKIP_COLUMN:
            self._remove(dict.fromkeys(hidden, say("hidden in the file")))

    def _ask_about_struck(self) -> None:
        """Such a line may be cancelled, or only ticked off."""
        read = set(self.columns(*self.fields.fields))
        if struck := [e.number for e in self.rows if read & self.grid.marked(e.number, STRUCK)]:
            said = say(
                "struck-out lines: {0}, from line {1} on. Read them?", len(struck), struck[0]
            )
            key = f"{self.sheet}/struck"
            if self.choices.ask(key, said, (SKIP_COLUMN, "keep"), holds_for="file") != "keep":
                self._remove(dict.fromkeys(struck, say("struck out in the file")))

    def _ask_about_merged(self) -> None:
        """One quantity beside several lines may be their sum, which must not count twice."""
        counted = (n for n, e in self.fields.fields.items() if e.is_count or e.holds == "number")
        for at in self.columns(*counted):
            if below := [e.number for e in self.rows if at in self.grid.marked(e.number, MERGED)]:
                key, options = f"{self.keys[at]}/merged", ("each-line", "first-line")
                said = say(
                    "line {0} shares one cell of the column {1} with the line above. "
                    "What does it hold for? (such lines: {2})",
                    *(below[0], repr(self.keys[at]), len(below)),
                )
                if self.choices.ask(key, said, options, holds_for="file") != "each-line":
                    self._remove(dict.fromkeys(below, say("it shares a cell with the line above")))

    def _ask_about_errors(self) -> None:
        """An error is neither empty nor a name."""
        if self.fields.is_report:  # an instrument's own reader knows its gaps
            return
        for at in self.columns(*self.fields.fields):
            failed = (row for row in self.rows if _ERROR.fullmatch(row.cells[at]))
            why = say("the column {0} shows an error", repr(self.keys[at]))
            ask_about_unread(self, [Fault(row, why, [at]) for row in failed])

    def _find_counted_dates(self, sample: Sequence[SheetRow]) -> None:
        """In a file without written dates, a column of serial days or Unix times may have them."""
        for at, name in enumerate(self.head):
            cells = [row.cells[at] for row in sample if row.cells[at]]
            field = (self.fields.named(name) or (0, ""))[1]
            is_unix = not field and all(re.fullmatch(r"1\d{9}(\d{3})?", each) for each in cells)
            if dates.counted_as(cells) and (is_unix or field in ("date", "time")):
                self.shapes[at] = "date"

    def _fitted(self, head: list[str]) -> list[str]:
        """The head with a name, if only an empty one, over each column."""
        if head and self.rows and self.fields.is_dated:
            under, middle = self.rows[0].cells, self.rows[len(self.rows) // 2].cells
            if all(fits(self.fields.units, each.strip("()[]")) for each in under[1:] or under):
                head = [" ".join(pair).strip() for pair in zip_longest(head, under, fillvalue="")]
            at, named = (grids.date_at(middle) or 0) + 1, [*map(self.fields.named, head)]
            is_timed = "time" in map(grids.shape_of, middle[at : at + 1])
            if self.grid.separator == " " and len(head) != len(middle):
                head = []  # spaces stand inside its names too
            elif is_timed and len(head) < len(middle) and (0, "time") not in named[at:]:
                head = [*head[:at], *[""] * (len(middle) - len(head)), *head[at:]]
        return head or [""] * max((len(row.cells) for row in self.rows), default=0)

    def cell(self, row: SheetRow, field: str) -> str:
        """Empty if the field has no column."""
        return row.cells[self.places[field][0]] if self.places[field] else ""

    def columns(self, *fields: str) -> list[int]:
        """The places of these fields, in their order."""
        return [at for name in fields for at in self.places.get(name, ())]

    def holding(self, *shapes: str) -> dict[int, str]:
        """The columns of the fields that hold one of these, each with its shape."""
        every = self.fields.fields.items()
        return {at: e.holds for name, e in every if e.holds in shapes for at in self.places[name]}

    def retyped(self, at: int, cell: str, proposed: str = "") -> str:
        """What a person types in the place of a cell that cannot be read."""
        said = say("what should stand for {0} in the column {1}?", repr(cell), repr(self.keys[at]))
        return self.choices.ask(f"{self.keys[at]}@{cell}", said, (), proposed, holds_for="file")

    def distinct(self, at: int) -> list[str]:
        """A column's cells, each once."""
        return list(dict.fromkeys(row.cells[at] for row in self.rows))

    def is_numbering(self, at: int) -> bool:
        """Whether a column is the first one, and only counts the lines."""
        cells = [(row.cells[at].rstrip("."), row.number) for row in self.rows if row.cells[at]]
        if at or not all(re.fullmatch(r"[1-9]\d{0,6}", e) and int(e) <= n for e, n in cells):
            return False
        return all(int(one) < int(other) for (one, _), (other, _) in pairwise(cells))

    # --- columns ----------------------------------------------------------------------------

    def read_columns(
        self,
        doubt: Callable[[MappedSheet, int], str | bool] = lambda *_: "",
        *,
        by_shape: bool = True,
    ) -> None:
        """``doubt`` says whether a column without a meaning may matter, or gives its question.

        With ``by_shape``, so does each that holds what a needed field without a column holds.
        """
        fields, choices, width = self.fields, self.choices, len(self._written)
        self.drop(lambda row: bool(width) and row.cells[:width] == self._written, TITLE)
        rivals = self._propose(self._place_given())
        meant = {at: field for field, places in self.places.items() for at in places}
        missing = self._missing_shapes(by_shape=by_shape)
        for at, key in enumerate(self.keys):
            question = say("what is in the column {0}?", repr(key))
            answer = meant.get(at, "" if choices.is_shown else rivals.get(at, ""))
            if not answer and at not in rivals and self.shapes[at] not in missing:
                requested = doubt(self, at)
                question = requested if requested and isinstance(requested, str) else question
                answer = "" if requested else fields.rest
            choices.ask(key, question, self.places, holds_for="file")
            choices.made[folded_name(key)] = replace(choices.made[folded_name(key)], answer=answer)
            meant[at] = answer
        self.places = {e: [at for at in sorted(meant) if meant[at] == e] for e in self.places}
        self.drop(self._is_total, TITLE)
        self._ask_about_struck()
        self._ask_about_merged()
        for field in fields.fields:
            if self._is_filled(field):
                self.ask_for_all(field)
        choices.absent = tuple(field for field in fields.fields if not self.places[field])
        for at in range(len(self.keys)) if "@" in "".join(choices.chosen) else ():
            typed = (
                e
                for e in self.distinct(at)
                if folded_name(f"{self.keys[at]}@{e}") in choices.chosen
            )
            self.rewrite(at, {cell: self.retyped(at, cell) for cell in typed})
        self._correct_lines()
        self._ask_about_errors()

    def _missing_shapes(self, *, by_shape: bool) -> set[str]:
        return {self.fields.fields[each[0]].holds for each in self.lacking() if by_shape}

    def _correct_lines(self) -> None:
        """Follow ``COLUMN#LINE=TEXT`` and ``#LINE=skip``."""
        choices, gone = self.choices, dict[int, str]()
        named = {key.rpartition("#")[2] for key in choices.chosen if "#" in key}
        for row in (each for each in self.rows if f"{self.sheet}{each.number}" in named):
            line = f"{self.sheet}{row.number}"
            for at, key in enumerate(self.keys):
                if folded_name(name := f"{key}#{line}") in choices.chosen:
                    said = say("line {0}: {1}", line, key)
                    row.cells[at] = choices.ask(name, said, (), holds_for="file")
            if f"#{line}" in choices.chosen:
                said = say("line {0}: {1}", line, " · ".join(filter(None, row.cells))[:NAME_MAX])
                if (
                    choices.ask(f"#{line}", said, (SKIP_COLUMN, "keep"), holds_for="file")
                    == SKIP_COLUMN
                ):
                    gone[row.number] = say("you have left it out")
        self._remove(gone)

    def _is_filled(self, field: str) -> bool:
        return not self.places[field] and folded_name(f"{field}/all") in self.choices.chosen

    def ask_for_all(self, field: str) -> None:
        """Ask for the one value that a field without a column has in all lines."""
        question = say("no column has {0}: what holds for all lines?", repr(field))
        proposed = self.choices.defaults.get(field, "")
        if value := self.choices.ask(f"{field}/all", question, (), proposed, holds_for="file"):
            self.add_column(field, value)

    def add_column(self, field: str, value: str = "") -> None:
        """Add a column for a field that the file lacks, with ``value`` in every line."""
        at = self.width  # further cells of a line stay behind the table's own
        self.width += 1
        self.places = {e: [n + (n >= at) for n in some] for e, some in self.places.items()}
        self.places[field] = [at]
        self.head.insert(at, field)
        self.keys.insert(at, f"{field}/all")
        self.shapes.insert(at, grids.shape_of(value))
        for row in self.rows:
            row.cells.insert(at, value)

    def ask_for_column(self, fields: Sequence[str], question: str) -> int | None:
        """In a preview: which unread column has one of ``fields``, if most lines lack them."""
        choices = self.choices
        unread = {
            self.keys[at]: at
            for at in self.places[SKIP_COLUMN]
            if self.shapes[at] and folded_name(self.keys[at]) not in choices.chosen
            if not choices.known(self.keys[at])
        }
        places = self.columns(*fields)
        filled = sum(any(row.cells[at].strip("-–. ") for at in places) for row in self.rows)
        if 2 * filled >= len(self.rows) or not (unread and choices.is_shown):
            return None
        key, options = f"{fields[0]}/column", (*unread, NO_COLUMN)
        answer = choices.ask(key, question, options, choices.known(key), holds_for="file")
        choices.learn(key, answer * (answer == NO_COLUMN))  # a layout holds no text of the file
        return unread.get(answer)

    def place(self, at: int, field: str) -> None:
        """Give a column that was not read its meaning. It fills the gaps of one that has it too."""
        key, earlier = folded_name(self.keys[at]), self.places[field]
        for row in self.rows if earlier else ():
            if self.cell(row, field).strip("-–. "):
                row.cells[at] = self.cell(row, field)
        self.places[SKIP_COLUMN].remove(at)
        self.places[field] = [at]
        self.choices.learn(self.keys[at], "" if earlier else field)
        self.choices.made[key] = replace(self.choices.made[key], answer=field)

    def _is_total(self, row: SheetRow) -> bool:
        is_called_so = fits(TOTAL, next(filter(None, row.cells)))
        key, *others = self.fields.needs[0]  # a line with a date or a code of its own is none
        return is_called_so and bool(others or not re.search(r"\d", self.cell(row, key)))

    def _is_free(self, field: str) -> bool:
        return field == SKIP_COLUMN or not self.places[field] or self.fields.fields[field].many

    def _place_given(self) -> list[int]:
        """Place the columns that a person or a layout names; returns the others."""
        chosen, given, keys = self.choices.chosen, [], list(map(folded_name, self.keys))
        for at, key in enumerate(keys):
            bare = folded_name(self.fields.parted(self.head[at])[0])
            for other in (str(at + 1), bare, " ".join(re.findall(r"\w+", bare))):
                if other in chosen and other not in keys:
                    chosen[key] = chosen.pop(other)
            field = chosen.get(key) or self.choices.known(key) or self.choices.known(bare)
            if field in self.places and (key in chosen or field not in self.choices.without):
                given.append((key not in chosen, at, field))
        free = list(range(len(keys)))
        for is_recalled, at, field in sorted(given):
            self.choices.learn(keys[at], field if self._is_free(field) else self.fields.rest)
            if self._is_free(field):
                self.places[field].append(at)
                free.remove(at)
            elif not is_recalled:
                del chosen[keys[at]]
                self.shapes[at] = "twice"
        return free

    def _propose(self, free: list[int]) -> dict[int, str]:
        """Place columns by name, then by content. Returns rivals, each with its usual answer."""
        fields, named = self.fields, dict[tuple[int, str], list[int]]()
        rivals = {at: "" for at in free if self.shapes[at] == "twice"}
        for at in free:
            if at not in rivals and (found := fields.named(self.head[at])):
                if fields.is_report and fields.fields[found[1]].words and self._has_decimals(at):
                    continue  # "Sensor" may stand over its values
                is_date = found[1] == "time" and self.shapes[at] == "date" and fields.is_dated
                named.setdefault((NAME_MAX, "date") if is_date else found, []).append(at)
        closed = set(self.choices.without)
        for (_, field), places in sorted(named.items()):
            is_number = fields.fields[field].holds == "number"
            if field in closed or not self._is_free(field) or (is_number and self.places[field]):
                continue
            places = [at for at in places if self.shapes[at] or not is_number] or places[:1]
            if is_number and len(places) > 1:
                names, units = zip(*(fields.parted(self.head[at]) for at in places), strict=True)
                is_one = len(set(names)) == 1 < len(set(units)) and fits(fields.units, units[0])
                rivals |= dict.fromkeys(places, fields.rest * is_one) | {places[0]: field * is_one}
                closed.add(field)
            else:
                self.places[field] += places if fields.fields[field].many else places[:1]
        taken = {*rivals, *(at for places in self.places.values() for at in places)}
        free = [at for at in free if at not in taken]
        for field in fields.fields:
            if field not in closed and not self.places[field]:
                self.places[field] = [at for at in free if self._looks_like(field, at, free)][:1]
                free = [at for at in free if at not in self.places[field]]
        return rivals

    def _has_decimals(self, at: int) -> bool:
        return any(re.search(r"\d[.,]\d", each) for each in self.distinct(at))

    def _looks_like(self, field: str, at: int, free: Sequence[int]) -> bool:
        declared = self.fields.fields[field]
        if declared.sign:
            words = self.distinct(at)
            return len(words) <= WORDS_MAX and any(
                fits(declared.sign, folded_name(e)) for e in words
            )
        if field == self.fields.sole and any(field in group for group in self.lacking()):
            worded = (e for n, f in self.fields.fields.items() if f.words for e in self.places[n])
            return [each for each in (*free, *worded) if self.shapes[each] == "number"] == [at]
        if declared.holds == "time":
            return self.shapes[at] == "time" and bool({at - 1, at + 1} & {*self.places["date"]})
        return declared.holds == self.shapes[at] == "date"

    def lacking(self) -> list[tuple[str, ...]]:
        """The needed groups of fields that have no column."""
        groups = (group for group in self.fields.needs if not self.columns(*group))
        return [group for group in groups if not any(map(self._is_filled, group))]

    def must_be_whole(self) -> None:
        """Raise ``Invalid`` if a needed column is missing; ask about lines of another shape."""
        for group in self.lacking():
            self.choices.settle()
            if self.choices.is_shown and not self.fields.is_dated and group != self.fields.needs[0]:
                self.ask_for_all(group[0])
                self.choices.settle()  # an open question is no fault of the table
            raise Invalid.of("table", "no column {0}", repr(group[0]))
        width, is_report = self.width, self.fields.is_report
        wide = [row for row in self.rows if any(row.cells[width:])]
        if is_report:  # it marks some lines, and only a further number is in doubt
            wide = [e for e in wide if "number" in map(grids.shape_of, e.cells[width:])]
            wide = [row for row in wide if grids.date_at(row.cells) is not None]
        why = say("more columns than the table's head")
        self.ask_about("/wide", [(row, why) for row in wide], "keep")
        if self.fields.is_dated:
            fused = (
                e
                for e in self.rows
                if "".join(c for c in e.cells if "\n" in c).count(self.grid.separator) >= width - 1
            )
            self.ask_about(
                "/quotes",
                [(e, say("a quote may have joined lines")) for e in fused],
                "keep",
                usual="keep",
            )
            like = [SheetRow(*e) for e in self.above if grids.date_at(e[1]) in self.places["date"]]
            why, is_few = say("it stands above the table's head"), 2 * len(like) <= len(self.rows)
            self.ask_about("/above", [(row, why) for row in like], usual=SKIP_COLUMN * is_few)

    # --- words, dates and lines -------------------------------------------------------------

    def read_words(
        self, field: str, propose: Callable[[str], str | None] | None = None, usual: str = ""
    ) -> dict[str, str]:
        """The meaning of each word in a field's columns; lines with a word to skip are left out.

        ``propose`` replaces the declared words, and gives ``None`` for a cell that is no word.
        """
        declared, meant, choices = self.fields.fields[field], dict[str, str](), self.choices
        options = tuple(dict.fromkeys((*declared.words, SKIP_COLUMN)))
        is_private = not any(declared.words.values())  # names of people: no layout holds for them
        if is_private and len({self.cell(row, field) for row in self.rows} - {""}) < 2:
            return {}
        for at in self.places[field]:
            key, own = self.keys[at], dict[str, str]()
            for word in self.distinct(at):
                if (proposed := (propose or declared.meaning)(word)) is not None:
                    is_other = len(own) >= WORDS_MAX or folded_name(f"{key}:*") in choices.chosen
                    is_other &= not (proposed or folded_name(f"{key}:{word}") in choices.chosen)
                    name = "*" if is_other else " ".join(word[:NAME_MAX].split())
                    own[word] = choices.ask(
                        f"{key}:{name}",
                        say("what does {0} mean in the column {1}?", repr(name), repr(key)),
                        options,
                        proposed,
                        usual=usual,
                        holds_for="file" if is_private or is_other else "head",
                    )
            gone = [row for row in self.rows if own.get(row.cells[at]) == SKIP_COLUMN]
            self._remove({row.number: f"{key}: {row.cells[at][:NAME_MAX]}" for row in gone})
            meant |= own
        return meant

    def read_days(self, names: Iterable[str], until: date | None = None) -> dict[str, str]:
        """Rewrite the dates of these fields as days; returns those that the others decided.

        Days that lie in the past end with ``until``.
        """
        places = self.columns(*names)
        columns = {self.keys[at]: self.distinct(at) for at in places}
        days, decided = dates.read_days(self.choices, columns, until)
        for at in places:
            self.rewrite(at, days[self.keys[at]])
        return decided

    def rewrite(self, at: int, cells: Mapping[str, str]) -> None:
        """Replace some cells of a column."""
        key = self.keys[at]
        self._was |= {(key, new): self._was.get((key, old), old) for old, new in cells.items()}
        for row in self.rows if cells else ():
            row.cells[at] = cells.get(row.cells[at], row.cells[at])

    def read_dates(self, given: DateOrder | None = None) -> None:
        """Give each row its ``stamp``, from the fields ``date``, ``time`` and ``half``."""
        places = self.columns("date", "time", "half")
        key, last, fields = self.keys[places[0]], SheetRow(0, []), self.fields
        self.rewrite(places[0], dates.encode_counts(self.choices, key, self.distinct(places[0])))
        for row in self.rows:
            stamp = grids.stamp_in(" ".join(filter(None, map(row.cells.__getitem__, places))))
            if stamp is None and ":" in row.cells[places[0]]:
                stamp = grids.stamp_in(row.cells[places[0]])
            if stamp and not stamp.date and fields.is_report and stamp.second >= last.stamp.second:
                stamp = replace(stamp, date=last.stamp.date)  # it is written once a day
            if stamp and stamp.date:
                row.stamp, last = stamp, row
        numbers = self.holding("number")

        def is_remark(row: SheetRow) -> bool:
            if row.stamp.date or re.match(r"\d+[-/.:]\w|#", "".join(row.cells[e] for e in places)):
                return False
            is_after = fields.is_report and row.number > last.number
            return is_after or not any(re.search(r"\d", row.cells[at]) for at in numbers)

        self.drop(is_remark, NO_VALUE)
        written = dict.fromkeys(row.stamp.date for row in self.rows)
        order = dates.date_order(
            self.choices, key, written, given.value if given else "", is_report=fields.is_report
        )

        @cache
        def year_first(text: str) -> str:
            if (parts := date_meanings(text).get(order or DateOrder.YEAR_FIRST)) is None:
                raise Invalid(say("{0}: not a date", key), code="not-a-date")
            return ISO.format(*parts)

        def read(row: SheetRow) -> None:
            row.stamp = replace(row.stamp, date=year_first(row.stamp.date))

        if order is not None:
            read_lines(self, read, key, binding=tuple(fields.fields))

    def offer_retyping(self, cells: Iterable[tuple[int, str]]) -> None:
        """Let a person type something else for the first of these cells, by column and text."""
        written = ((at, self._was.get((self.keys[at], cell), cell)) for at, cell in cells)
        for at, cell in [*dict.fromkeys(written)][:WORDS_MAX]:
            if 0 < len(cell) < NAME_MAX:
                self.retyped(at, cell, cell)

    def ask_about(
        self, key: str, faults: Sequence[tuple[SheetRow, str]], *more: str, usual: str = ""
    ) -> str:
        """Ask whether the file is loaded without these rows; the answer."""
        if not faults:
            return ""
        (row, why), options = faults[0], (SKIP_COLUMN, *more)
        said = say("line {0}: {1} (such lines: {2})", row.number, why, len(faults))
        answer = self.choices.ask(key, said, options, usual=usual, holds_for="file")
        if answer not in more:
            self._remove({row.number: why for row, why in faults})
        return answer

    def drop(self, is_so: Callable[[SheetRow], bool], why: str) -> None:
        """Leave out the rows of which something is true."""
        self._remove({row.number: why for row in self.rows if is_so(row)})

    def _remove(self, reasons: dict[int, str]) -> None:
        if not reasons:
            return
        for row in (row for row in self.rows if row.number in reasons):
            self.leave_out(row, reasons[row.number])
        self.rows = [row for row in self.rows if row.number not in reasons]

    def leave_out(self, row: SheetRow, why: str) -> None:
        """List a line as not loaded."""
        text = " · ".join(filter(None, row.cells))[: 2 * NAME_MAX]
        if not text.startswith("sep="):
            self.skipped.append(row.number)
            self.choices.left_out.append(SkippedLine(f"{self.sheet}{row.number}", why, text))


def _shape(cells: Iterable[str]) -> str:
    """What a column holds; empty if nothing. Words may stand among its values."""
    shapes = Counter(grids.shape_of(each) for each in cells if each.strip("-–. "))
    return max(shapes, key=lambda each: shapes[each] * (1 if each == "text" else 3), default="")
