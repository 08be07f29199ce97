"""The cells of one line of a published table, read by type. Pure."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any, Final, TypeVar

import msgspec

from p2pmed.errors import REQUEST_ERRORS, Invalid, P2pmedError
from p2pmed.functions.typed_numbers import minor_units, whole_number
from p2pmed.sentences import placed, say

StructT = TypeVar("StructT", bound=msgspec.Struct)
_YES: Final = ("yes", "true", "1", "oui", "vrai", "sí", "si", "verdadero", "是", "نعم")
_NO: Final = ("no", "false", "0", "non", "faux", "falso", "否", "لا")


def line_named(number: int) -> str:
    """How a refusal names a line of the file."""
    return say("table: line {0}", number)


class RowCells(dict[str, str]):
    """By column. A wrong cell raises ``Invalid``, which ``with cells:`` gives its line."""

    def __init__(self, where: str, cells: Mapping[str, str]) -> None:
        super().__init__(cells)
        self.where, self.currency, self.mark = where, self.get("currency", "").upper(), ""
        self.taken: set[str] = set()

    def __enter__(self) -> None:
        pass

    def __exit__(self, _: object, error: BaseException | None, __: object) -> None:
        if isinstance(error, REQUEST_ERRORS) and placed(self.where, error) != str(error):
            said, code = placed(self.where, error), error.code
            raise Invalid(said, hint=error.hint, code=code * (code != error.category)) from None

    @property
    def number(self) -> int:
        """Of its line in the file."""
        return int(self.where.rpartition(" ")[2])

    def at_fault(self, error: P2pmedError) -> str:
        """The column that a refusal is about, by its field or its words; empty if none is."""
        said = str(error).removeprefix(f"{self.where}: ").partition(":")[0].casefold()
        return next((name for name in self if name in (error.field, *said.split())), "")

    def text(self, name: str, *, needed: bool = False) -> str:
        """The cell, which is noted as ``taken``."""
        if needed and not self[name]:
            raise Invalid(say("{0} is needed", name), code="required")
        self.taken.add(name)
        return self[name]

    def words(self, name: str) -> tuple[str, ...]:
        """Commas or semicolons stand between them."""
        return tuple(filter(None, map(str.strip, re.split("[,;，；、،]", self.text(name)))))

    def choice(self, name: str, choices: Collection[str], usual: str = "") -> Any:
        """One of ``choices`` in small letters, or ``usual``."""
        return one_of(name, self.text(name).lower() or usual, choices)

    def flag(self, name: str) -> bool:
        """Yes or no, in several languages."""
        if self.text(name).lower() not in (*_YES, *_NO):
            raise Invalid(say("{0}: {1} is yes or no", self.where, name))
        return self[name].lower() in _YES

    def count(self, name: str, *, needed: bool = False, sign: str = "") -> int | None:
        """A whole number from 0, which ``sign`` may follow."""
        text = self.text(name, needed=needed)
        if (found := whole_number(text.removesuffix(sign), name)) is None and text:
            raise Invalid(say("{0}: {1} is no number", self.where, name), code="not-a-number")
        return found

    def percent(self, *, needed: bool = False) -> int | None:
        """The column ``percent``. A workbook keeps 100% as 1, so that is refused."""
        text = self.text("percent", needed=needed)
        found = whole_number(text.removesuffix("%"), "percent")
        if text and (found is None or found > 100 or text == "1"):
            raise Invalid(say("percent is a whole number up to 100, such as 80"))
        return found

    def amount(self, name: str, *, needed: bool = False) -> int | None:
        """In minor units of ``currency``; ``mark`` is the decimal mark of the table's amounts."""
        text = self.text(name, needed=needed)
        return minor_units(text, self.currency, name, self.mark) if text else None

    def made(self, of: type[StructT], **read: Any) -> StructT:
        """A struct of the values in ``read``, and of the cells that its other fields name."""
        values = {name: read.get(name, self.get(name)) for name in of.__struct_fields__}
        for field in msgspec.structs.fields(of):
            try:
                msgspec.convert(values[field.name], field.type)
            except msgspec.ValidationError:
                raise invalid_cell_error(self.where, field.name, self[field.name]) from None
        return of(**values)


class LinesRefused(Invalid):
    """The refusal of a table's first wrong line, which also knows the others."""

    lines: Mapping[int, tuple[str, str]] = {}
    """By number: the column at fault, if one is known, and why."""


def lines_refused(error: P2pmedError) -> Mapping[int, tuple[str, str]]:
    """As ``LinesRefused.lines``, also of a refusal that only names its line."""
    if isinstance(error, LinesRefused):
        return error.lines
    found = re.search(r"table: line (\d+)\b", str(error))
    return {int(found[1]): ("", error.with_hint)} if found else {}


def read_each[T](rows: Iterable[RowCells], read: Callable[[RowCells], T]) -> list[T]:
    """What ``read`` makes of each line. Raises ``LinesRefused`` after it has tried all."""
    found, lines, first = list[T](), dict[int, tuple[str, str]](), None
    for row in rows:
        try:
            found.append(read(row))
        except REQUEST_ERRORS as error:
            lines[row.number] = row.at_fault(error), error.with_hint
            if first is None:
                code = error.code * (error.code != error.category)
                first = LinesRefused(placed(row.where, error), hint=error.hint, code=code)
    if first is not None:
        first.lines = lines
        raise first
    return found


def one_of(name: str, found: str, choices: Collection[str]) -> str:
    """``found``, if it is empty or among ``choices``."""
    if found and found not in choices:
        raise Invalid(say("{0} is one of: {1}", name, ", ".join(choices)))
    return found


def invalid_cell_error(
    where: str, column: str, word: object, allowed: Iterable[str] = ()
) -> Invalid:
    """The refusal of a word, with those that may stand there."""
    hint = say("it may have {0}", ", ".join(allowed)) if allowed else ""
    return Invalid(say("{0}: {1} cannot be {2}", where, column, repr(word)), hint=hint)
