"""The pages' languages: words from the catalogues, and dates and numbers as the clinic writes them.

Rule: a translation that nobody has confirmed is shown, but where a template asks with the context
``care`` (an allergy, a dose, "do not give") the English stands beside it, or is one tap away.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import date
from functools import cache
from typing import Any, Final

from babel.dates import format_date, format_time
from babel.numbers import format_decimal
from markupsafe import Markup, escape

from p2pmed.app.web.catalogues import BEGUN, CHOICE, FIELD, LANGUAGES, NAME, catalogue, chosen
from p2pmed.app.web.pages.commands import linked
from p2pmed.app.web.pages.outdated_forms import without_hidden_id
from p2pmed.app.web.pages.punctuation import HAN, in_chinese
from p2pmed.app.web.pages.staff_wording import FIELD_NAMES, FOR_STAFF, LABELS, TRADE_WORDS
from p2pmed.functions.calendars import Calendar, calendar_day
from p2pmed.kinds.registry import TRANSACTION
from p2pmed.sentences import WITH_ID, Sentence, Term, error_sentence, in_words, severity_of
from p2pmed.storage.staff_files import DEFAULT_NAME
from p2pmed.system.local_time import local_datetime
from p2pmed.wire.typed_codes import spell_number

__all__ = ["CARE", "LANGUAGES", "Language", "chosen"]

RIGHT_TO_LEFT: Final = frozenset({"ar"})
SAID_ONCE: Final = frozenset({"zh"})
"""Few of their readers know English, so it stays folded until somebody asks for it."""
WRITTEN: Final = re.compile(
    r"%\(\w+\)s|`[^`]*`|(?:\d+ )?°C|(?<![\w-])\d{4}-\d\d(?:-\d\d(?:[T ]\d\d:\d\d)?)?(?![\w-])"
    r"|(?<!\S)[A-Za-z0-9_.-]+(?:=[A-Za-z0-9.@-]*|(?::[A-Za-z0-9/]+)+|-\d|\.\*)(?![\w-])"
    r"|(?<![\w.])(?:[A-Z][\w-]* )*\d+ (?:m?g|kg|ml)\b|\{\"[^}]*\}|\"hex:[.]+\""
)
"""What a sentence in Arabic would turn round: a value in its blank, a date as it is to be typed."""
HL7_FIELD: Final = re.compile(r"^(?:PID|MRG|OBX)-\d+\s?[:：]\s?")
"""Begins why a message waits, for whoever connects the hospital's system."""
HAN_STOP: Final = re.compile(r"(?<=[\u4e00-\u9fff）”》])\.(?: |$)")
_DOUBLED_STOP: Final = re.compile(r"(?<=[^.][.?!])\.(?= |$)")
SECOND_STOP: Final = re.compile(r"(?<=[。？！])\.(?: |$)")
"""A template's full stop after a translation that has its own."""
FLAG: Final = re.compile(r"\s*[(（]--[^)）]*[)）]")
"""What a terminal needs besides a sentence, and a page does not."""
OPTION: Final = re.compile(r"`[^`]*`|p2pmed [ -~]*|(?<![A-Za-z0-9-])--([a-z][a-z-]*)")
"""An option by itself, or a whole command, in which options stay."""
WHOLE: Final = re.compile(
    r"(?<![\w.-])(?:\d{4}-\d\d-\d\d(?:[ T]\d\d:\d\d)?|\+\d[\d ]{6,18}\d"
    r"|\d[\d.,]{0,32} (?:[mµ]?g|kg|ml|mmHg|[A-Z]{3}))(?![\w-])"
)
"""What is read wrongly if it is broken over two lines: a moment, a telephone, a dose, a sum."""
BESIDE_BLANK: Final = re.compile(rf"(?<={HAN}) (?=%\(|\{{\d)|(?:(?<=\)s)|(?<=\d\}})) (?={HAN})")
"""A space between Chinese and a value."""
SHOUTED: Final = re.compile("^(?:CAREFUL|WARNING|CHECK FIRST|CHECK|NOT CHECKED|TO DO)(?=[:,])")
"""Capitals that stand for colour in a terminal."""
ISOLATES: Final = dict.fromkeys(map(ord, "\u2068\u2069"))
CARE: Final = "care"
"""The context of sentences that can harm when they are translated wrongly."""


@cache
def _month_name(number: int, pattern: str, code: str) -> str:
    return format_date(date(2000, number, 1), pattern, locale=code)


class Language:
    """One language in one clinic: what templates ask for words, dates and numbers."""

    def __init__(self, code: str, calendar: Calendar = Calendar.GREGORIAN) -> None:
        self.code = code
        self.direction = "rtl" if code in RIGHT_TO_LEFT else "ltr"
        self.folds_english = code in SAID_ONCE
        self.writes_year_first = code == "zh"
        self.comma = "，" if code == "zh" else ", "
        """Between values that stand on a line without words."""
        self._calendar = calendar
        self._catalogue = catalogue(code).reworded(FOR_STAFF, TRADE_WORDS)
        self._translations, self._confirmed = self._catalogue.words, self._catalogue.confirmed

    # --- words ------------------------------------------------------------------------------

    def gettext(self, english: str) -> str:
        """A sentence."""
        return self._with_direction(self._translations.gettext(english)) if english else ""

    def told(self, english: object) -> str:
        """A finished sentence, such as an error or how an act is explained."""
        if isinstance(english, BaseException):
            english = error_sentence(english)
        if isinstance(english, Sentence):
            return self.said(english)
        return self._for_page(str(english), self._catalogue.told(str(english)))

    def error(self, english: str) -> str:
        """An error's message or hint, without the flags that only a terminal needs."""
        text = without_hidden_id(english)
        said = self._catalogue.error(text, self.term)
        if isinstance(text, Sentence) and text.english == "{0}. {1}":  # its hint begins a sentence
            hint = self._catalogue.error(text.values[1], self.term)
            if said.endswith(hint) and not hint.startswith("p2pmed"):
                said = said.removesuffix(hint) + hint[:1].upper() + hint[1:]
        return self._for_page(english, said)

    def _for_page(self, english: str, translated: str) -> str:
        said = self._with_fields(translated)
        if not self.is_translated:
            name, colon, fault = said.partition(": ")
            said = FIELD_NAMES.get(name, name) + colon + fault if colon else said
        said = _with_one_stop(said)
        return self._with_direction(_calm(said if said == english else self.stops(said)))

    def _with_fields(self, said: str) -> str:
        """A sentence that names a form's field in place of a command's option, and none of HL7."""
        said = HL7_FIELD.sub("", said)

        def field(found: re.Match[str]) -> str:
            name = (found[1] or "").replace("-", " ")
            known = (self.field(LABELS.get(each, each)) for each in (name, f"{name}s") if name)
            called = next((each for each in known if each not in (name, f"{name}s")), "")
            called = called if self.is_translated else called or name
            return (f"“{called}”") if called else found[0]

        return OPTION.sub(field, FLAG.sub("", said)) if "--" in said else said

    def stops(self, said: str) -> str:
        """Sentences that were translated one by one, with the full stops of their script."""
        return HAN_STOP.sub("。", SECOND_STOP.sub("", said))

    def punctuated(self, page: str) -> str:
        """A finished page, with the marks of this language's script between its parts."""
        return in_chinese(page) if self.code == "zh" else page

    def said(self, line: str) -> str:
        """A line of an answer, in which only the words are ours; a warning with its English."""
        said = _with_one_stop(in_words(without_hidden_id(line), self))
        return beside(said, line) if self.code != "en" and severity_of(line) else said

    def sentence(self, english: str) -> str:
        """Of an answer."""
        said = self._catalogue.sentence(english)
        is_english = said == english or not self.is_translated
        return (_calm if is_english else self._with_direction)(self._with_fields(said))

    def term(self, term: Term) -> str:
        """A type's title, a day as the clinic writes it, a name, or an amount."""
        if term.kind == TRANSACTION:
            return self.gettext(term.values[1])
        if term.kind == WITH_ID:
            return in_words(term.values[0], self)
        if term.kind == "number" and re.fullmatch("[0-9a-f]+", term):
            return self.spelled(str(term))
        if term.kind == "staff":
            return self.kept(self.staff_name(str(term)))
        if self.is_translated and term.kind in ("code", "instead", "title"):
            return "" if term.kind == "instead" else self._own_words(str(term))
        return self.day(str(term)) if term.kind == "day" else self._catalogue.term(term)

    def _own_words(self, text: str) -> str:
        """A code or a title, wherever the catalogue has it; empty if it has not."""
        for english in (text, text.replace("-", " ").replace("_", " ")):
            for said in (
                self._catalogue.sentence(english),
                self._translations.pgettext(NAME, english),
            ):
                if said != english:
                    return said
        return ""

    def sentences(self, one: str, several: str, count: int) -> str:
        """So many of something."""
        return self._catalogue.sentences(one, several, count)

    def kept(self, text: str) -> str:
        """A value, with a direction of its own."""
        return text if self.direction == "ltr" else f"\u2068{text}\u2069"

    def spelled(self, digits: str) -> str:
        """A number to read out or type. A sentence in Arabic would turn its groups round."""
        code = spell_number(digits)
        return code if self.direction == "ltr" else f"\u2066{code}\u2069"

    def ngettext(self, one: str, many: str, count: int) -> str:
        """A sentence with a number in it."""
        return self._with_direction(self._translations.ngettext(one, many, count))

    def pgettext(self, context: str, english: str) -> str:
        """A sentence in a context; in that of care the English stands beside what no person has
        confirmed.
        """
        said = self._with_direction(self._translations.pgettext(context, english))
        if context != CARE or self.code == "en" or english in self._confirmed:
            return said
        if said == english:
            return Markup('<span lang="en" dir="ltr">{}</span>').format(english)
        return beside(said, english)

    def npgettext(self, context: str, one: str, many: str, count: int) -> str:
        """Both of it."""
        return self._with_direction(self._translations.npgettext(context, one, many, count))

    def _with_direction(self, said: str) -> str:
        """The sentence, with its values set as the script needs: apart, or without spaces."""
        if self.code == "zh":
            return BESIDE_BLANK.sub("", said)
        if self.direction == "ltr":
            return said
        return WRITTEN.sub("\u2068\\g<0>\u2069", said)

    @property
    def is_begun(self) -> bool:
        """Whether much of it is still said in English."""
        return self.code in BEGUN

    @property
    def is_translated(self) -> bool:
        """Whether people read a translation that a machine made."""
        return self.code != "en"

    # --- dates and numbers ------------------------------------------------------------------

    def day(self, when: date | str | int, month: str = "MMMM") -> str:
        """A day in the clinic's calendar, as exact as it is given: a date, a FHIR date, or
        milliseconds since 1970.
        """
        said = self._day(when, month)
        return f"\u2068{said}\u2069" if said and self.direction == "rtl" else said

    def _day(self, when: date | str | int, month: str) -> str:
        """A day in the clinic's calendar, as exact as it is given: a date, a FHIR date, or
        milliseconds since 1970.
        """
        if isinstance(when, int):
            when = local_datetime(when).date()
        text = when if isinstance(when, str) else when.isoformat()
        parts = text.partition("T")[0].split("-")
        if not all(part.isdecimal() for part in parts) or not 1 <= len(parts) <= 3:
            return text  # shown as it was written
        if self._calendar is not Calendar.GREGORIAN:
            return self.digits(text)
        return self._gregorian([int(part) for part in parts], month) or text

    def digits(self, day: str) -> str:
        """A FHIR date as it would be typed: in a picture no script turns it round."""
        return calendar_day(day.partition("T")[0], self._calendar)

    def coded(self, text: str) -> str:
        """A reason or a kind that is kept as a code: its letters are its words."""
        english = text.replace("-", " ").replace("_", " ")
        said = self.gettext(english)
        return said if said != english else self.sentence(english)

    def amount(self, text: str) -> str:
        """What ``say_amount`` made; any other text as it is."""
        return in_words(text, self) if isinstance(text, Sentence) else text

    def short(self, when: date | str | int) -> str:
        """The same where there is little room."""
        return self.day(when, "MMM")

    def _gregorian(self, parts: list[int], month: str) -> str:
        try:
            day = date(*[*parts, 1, 1][:3])
        except ValueError:
            return ""
        if self.code == "zh":
            return "".join(f"{number}{unit}" for number, unit in zip(parts, "年月日", strict=False))
        words = str(day.day), _month_name(day.month, month, self.code), str(day.year)
        return " ".join(words[-len(parts) :])

    def moment(self, when_ms: int) -> str:
        """A day and a time in the clinic's zone."""
        when = local_datetime(when_ms)
        return f"{self.day(when.date())}, {format_time(when, 'HH:mm', locale=self.code)}"

    def at(self, when: str) -> str:
        """A moment that an answer tells by this machine's clock: ``2026-12-25 02:24``."""
        day, _, time = when.partition(" ")
        return f"{self.day(day)}, {time}" if time else self.day(day)

    def number(self, value: Any) -> str:
        """A count. What was measured is shown as it was written, and never comes here."""
        return format_decimal(value, locale=self.code, group_separator=False)  # 1,250 is unclear

    def care(self, english: str) -> str:
        """What is no sentence of a template, such as a danger sign, as ``pgettext`` of care."""
        if not isinstance(english, Sentence):
            return self.pgettext(CARE, english)
        said, is_confirmed = self.stops(in_words(english, self)), english.english in self._confirmed
        is_same = said.translate(ISOLATES) == english
        return said if is_same or is_confirmed or self.code == "en" else beside(said, english)

    def staff_name(self, name: str) -> str:
        """A staff member's name; that of a home's first, nameless user is translated."""
        return self.gettext(DEFAULT_NAME) if name == DEFAULT_NAME else name

    def field(self, name: str) -> str:
        """What a field of an act is called."""
        return self.pgettext(FIELD, name)

    def choice(self, text: str) -> str:
        """What one can choose in it, or what its button says."""
        return self.pgettext(CHOICE, text)

    def filters(self) -> Iterator[tuple[str, Any]]:
        """What templates write behind a bar. Text that came from anywhere else than a template is
        translated by ``translated`` and ``care``: what ``_`` gives is never escaped.
        """
        yield "translated", self.gettext
        yield "answered", self.sentence
        yield "care", self.care
        yield "field", self.field
        yield "choice", self.choice
        yield "told", lambda text: _whole(linked(self.told(text), self.told))
        yield "said", lambda line: _whole(linked(self.said(line), self.told))
        yield "warns", severity_of
        yield "begin", lambda text: text[:1].upper() + text[1:]
        names = "amount at coded day digits moment number short spelled staff_name"
        for name in names.split():
            yield name, getattr(self, name)


def _with_one_stop(text: str) -> str:
    """An error gets a full stop before its hint, also if it ends in a mark of its own."""
    return _DOUBLED_STOP.sub("", text) if "." in text else text


def _calm(said: str) -> str:
    if (found := SHOUTED.match(said)) is None:
        return said
    return found[0].replace("CAREFUL", "WARNING").capitalize() + said[found.end() :]


def _whole(said: str) -> str:
    """With values that stand on one line."""
    if not WHOLE.search(said):
        return said
    marked = WHOLE.sub(r'<span class="whole">\g<0></span>', str(escape(said)))
    return Markup(marked)  # noqa: S704


def beside(said: str, english: str) -> Markup:
    """A translation that nobody has confirmed, and what it was made from."""
    return Markup('{} <span lang="en" dir="ltr" class="original">({})</span>').format(said, english)
