"""The pages' languages: words from the catalogues, and dates and numbers as the clinic writes them.

Rule: a translation that nobody has confirmed is shown, but where a template asks with the context
``care`` (an allergy, a dose, "do not give") the English stands beside it.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import UTC, date, datetime
from functools import cache, cached_property
from typing import Any, Final

from babel.dates import format_date, format_time
from babel.numbers import format_decimal
from markupsafe import Markup, escape

from p2pmed.functions.calendars import Calendar, calendar_day
from p2pmed.medical.care.visits.danger import THIN
from p2pmed.medical.care.visits.usual import usual
from p2pmed.medical.pages.dose_words import amount_in, amounts_in, dose_in
from p2pmed.sentences import ErrorText, Sentence, in_words, say, sentence_of
from p2pmed.web.catalogues import BEGUN, CHOICE, FIELD, LANGUAGES, catalogue, chosen
from p2pmed.web.pages.commands import linked

__all__ = ["CARE", "COMPLAINT", "LANGUAGES", "Language", "chosen", "warns"]

RIGHT_TO_LEFT: Final = frozenset({"ar"})
PRINTED_DAY: Final = re.compile(r"(?<=, born )\d{4}$|(?<![\w-])\d{4}-\d\d(?:-\d\d)?(?![\w-])")
"""A date in a line of a certificate; a year stands alone in a birth date only."""
WRITTEN: Final = re.compile(
    r"%\(\w+\)s|`[^`]*`|(?:\d+ )?°C|(?<![\w-])\d{4}-\d\d(?:-\d\d(?:[T ]\d\d:\d\d)?)?(?![\w-])"
    r"|(?<!\S)[A-Za-z0-9_.-]+(?:=[A-Za-z0-9.@-]*|(?::[A-Za-z0-9/]+)+|-\d|\.\*)(?![\w-])"
    r"|(?<![\w.])(?:[A-Z][\w-]* )*\d+ (?:m?g|kg|ml)\b|\{\"[^}]*\}|\"hex:[.]+\""
)
"""What a sentence in Arabic would turn round: a value in its blank, a date as it is to be typed."""
FLAG: Final = re.compile(r"\s*[(（]--[^)）]*[)）]")
"""What a terminal needs besides a sentence, and a page does not."""
UNMEASURED: Final = re.compile(
    r"^(?:no value|typed): | typed, not taken as a value$|^lot .*, pack |^a series of "
)
"""How records say that what was typed is no number."""
WARNS: Final = re.compile(
    r"\b(?:ALERT|ANOTHER|CAREFUL|CHECK|CHECKED|DO|DOSE|EXPIRED|HELD|HOLD|LOOK|NOT|RECALLED|SERIOUS"
    r"|TWICE|USE|WARN|[Dd]o not)\b"
)
"""As answers warn."""
STOPS: Final = re.compile(r"\b(?:ALERT|DO NOT|EXPIRED|HELD|HOLD|RECALLED)\b")
"""As answers say that something must not be used."""
REPORTED: Final = re.compile(r"(\d{4}-\d\d-\d\d) ([^:]*)(?:: (.*))?", re.DOTALL)
"""What came back of a referral: its day, what it is, and what it says."""
DAY_LAST: Final = re.compile(r"(.+), (\d{4}-\d\d-\d\d)", re.DOTALL)
"""A record with its day behind it."""
MARKS_LAST: Final = re.compile(r"(.+) \[([a-z ]+)\]", re.DOTALL)
"""The same with how it stands."""
WHOLE: Final = re.compile(
    r"(?<![\w.-])(?:\d{4}-\d\d-\d\d(?:[ T]\d\d:\d\d)?|\+\d[\d ]{6,18}\d"
    r"|\d[\d.,]{0,32} (?:[mµ]?g|kg|ml|mmHg|[A-Z]{3}))(?![\w-])"
)
"""What is read wrongly if it is broken over two lines: a moment, a telephone, a dose, a sum."""
SENTENCES: Final = re.compile(r"(?<=[.?]) (?=[A-Z0-9])")
PRESSURE: Final = re.compile(r"\bupper\s([\d.]+)\smmHg; lower\s([\d.]+)\smmHg")
"""How records of visits say a blood pressure; nurses of all languages read ``138/84``."""
CARE: Final = "care"
"""The context of sentences that can harm when they are translated wrongly."""
HOW_OLD: Final = re.compile(r"How old\? For a \w+ this is a danger sign: (.+)")
COMPLAINT: Final = "complaint"
"""The context of why people come: a fit is something else on a certificate."""


class Language:
    """One language in one clinic: what templates ask for words, dates and numbers."""

    def __init__(self, code: str, calendar: Calendar = Calendar.GREGORIAN) -> None:
        self.code = code
        self.direction = "rtl" if code in RIGHT_TO_LEFT else "ltr"
        self._calendar = calendar
        self._catalogue = catalogue(code)
        self._words, self._confirmed = self._catalogue.words, self._catalogue.confirmed

    # --- words ------------------------------------------------------------------------------

    def gettext(self, english: str) -> str:
        """A sentence."""
        return self._turned(self._words.gettext(english)) if english else ""

    def told(self, english: object) -> str:
        """A finished sentence, such as an error or how an act is explained."""
        if isinstance(english, BaseException):
            english = sentence_of(english)
        if isinstance(english, Sentence):
            return self.said(english)
        return self._for_page(str(english), self._catalogue.told(str(english)))

    def error(self, english: str) -> str:
        """An error's message or hint, without the flags that only a terminal needs."""
        return self._for_page(english, self._catalogue.error(english))

    def _for_page(self, english: str, translated: str) -> str:
        said = FLAG.sub("", translated)
        return self._turned(said if said == english else amounts_in(self._words, said))

    def asked(self, question: str) -> str:
        """What a number is asked about, with its name."""
        said = self.told(question)
        names = (each.label for each in usual().measurements if question.startswith(each.label))
        for name in names:
            said = said.replace(name, self.gettext(name), 1)
        return said

    def said(self, line: str) -> str:
        """A line of an answer, in which only the words are ours; a warning with its English."""
        said = in_words(line, self)
        return _beside(said, line) if self.code != "en" and warns(line) else said

    def sentence(self, english: str) -> str:
        """Of an answer."""
        said = self._catalogue.sentence(english)
        return self._turned(said) if said != english else self.amount(english)

    def sentences(self, one: str, several: str, count: int) -> str:
        """So many of something."""
        return self._catalogue.sentences(one, several, count)

    def kept(self, text: str) -> str:
        """A value, with a direction of its own."""
        return text if self.direction == "ltr" else f"\u2068{text}\u2069"

    def ngettext(self, one: str, many: str, count: int) -> str:
        """A sentence with a number in it."""
        return self._turned(self._words.ngettext(one, many, count))

    def pgettext(self, context: str, english: str) -> str:
        """A sentence in a context; in that of care the English stands beside what no person has
        confirmed.
        """
        said = self._turned(self._words.pgettext(context, english))
        if context != CARE or self.code == "en" or english in self._confirmed:
            return said
        if said == english:
            return Markup('<span lang="en" dir="ltr">{}</span>').format(english)
        return _beside(said, english)

    def npgettext(self, context: str, one: str, many: str, count: int) -> str:
        """Both of it."""
        return self._turned(self._words.npgettext(context, one, many, count))

    def _turned(self, said: str) -> str:
        """The sentence, with values apart that have a direction of their own."""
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
            when = datetime.fromtimestamp(when / 1_000, UTC).astimezone().date()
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

    def value(self, text: str) -> str:
        """What a record found, or how a medicine is taken."""
        if UNMEASURED.search(text):
            return self.told(text)
        if text in results():
            return self.gettext(text)
        dose, semicolon, amount = text.partition("; ")
        if (said := self.dose(dose)) != dose:
            return said + semicolon + self.amount(amount)
        return PRESSURE.sub(r"\1/\2 mmHg", text)

    def dose(self, text: str) -> str:
        """How a medicine is taken, with the English beside the translation."""
        said, sentence = dose_in(self._words, text)
        if not said or sentence in self._confirmed:
            return said or text
        return _beside(said, text)

    def warning(self, text: str | BaseException) -> str:
        """What speaks against a medicine, sentence by sentence, with the English beside it."""
        if isinstance(text, BaseException):
            text = sentence_of(text)
        if self.code == "en":
            return text
        if isinstance(text, ErrorText):
            return _beside(in_words(text, self), text)
        head, colon, rest = text.partition(": ")
        parts = SENTENCES.split(rest if head.isupper() else text)
        if head.isupper():
            parts.insert(0, head + colon.strip())
        return _beside(" ".join(map(self._sentence, parts)), text)

    def _sentence(self, text: str) -> str:
        bare = text.rstrip(".:")
        said = self.told(bare)
        if said != bare:
            return said + text[len(bare) :]
        said = self.told(text)
        if said != text:
            return said
        what, colon, why = text.partition(": ")  # of several things that were typed or scanned
        return f"{self.told(what)}{colon}{self.told(why)}"

    def complaint(self, text: str) -> str:
        """Why somebody comes, where it is said in usual words; several have commas between them."""
        return ", ".join(map(self._complaint, text.split(", ")))

    def suggested(self, words: str) -> str:
        """A usual complaint as it is put into a field: translated, if that can be read back."""
        said = self._complaint(words)
        return said if self.usual_words(said) == words else words

    def usual_words(self, typed: str) -> str:
        """A typed reason with its usual complaints in English, by which codes and plans go."""
        return ", ".join(self._english.get(each.strip(), each) for each in typed.split(", "))

    @cached_property
    def _english(self) -> dict[str, str]:
        """Usual complaints by their translation, unless two have the same."""
        every = {words for several in usual().complaints.values() for words, _, _ in several}
        said = [self._complaint(words) for words in every]
        pairs = zip(said, every, strict=True)
        return {own: words for own, words in pairs if said.count(own) == 1 and own not in every}

    def _complaint(self, words: str) -> str:
        said = self._words.pgettext(COMPLAINT, words)
        return said if said != words else self.gettext(words)

    def coded(self, text: str) -> str:
        """A reason or a kind that is kept as a code: its letters are its words."""
        english = text.replace("-", " ").replace("_", " ")
        said = self.gettext(english)
        return said if said != english else self.sentence(english)

    def amount(self, text: str) -> str:
        """So many tablets."""
        return amount_in(self._words, text)

    def paper(self, text: str) -> str:
        """What a certificate says, as the record keeps it: its lines in one."""
        return ". ".join(map(self.printed, text.split(". ")))

    def printed(self, line: str) -> str:
        """A line of a certificate, with its days as the clinic writes them; a lot is no date."""
        return self.told(line if line.startswith("Lot: ") else self.dated(line))

    def recorded(self, line: str) -> str:
        """A line of somebody's record: its danger signs and doses are said with their English."""
        if found := DAY_LAST.fullmatch(line):
            return Markup("{}, {}").format(self.recorded(found[1]), self.day(found[2]))
        parts = line.split(", ")
        if signs().issuperset(parts):
            return Markup(", ").join(map(self.care, parts))
        if found := MARKS_LAST.fullmatch(line):
            return Markup("{} [{}]").format(self.recorded(found[1]), self.gettext(found[2]))
        what, colon, value = line.rpartition(": ")
        what, value = (what, value) if colon else (line, "")
        said = Markup("<bdi>{}</bdi>").format(self.dated(self._complaint(what)))
        if not colon:
            return said
        return said + Markup(': <bdi class="value">{}</bdi>').format(self.value(self.dated(value)))

    def reported(self, line: str) -> str:
        """A line of what came back of a referral."""
        found = REPORTED.fullmatch(line)
        if found is None:
            return self.told(line)
        said = Markup("{}, {}").format(self.day(found[1]), self.told(found[2]))
        return said + Markup(": <bdi>{}</bdi>").format(found[3]) if found[3] else said

    def dated(self, line: str) -> str:
        """A line of somebody's record, with its days as the clinic writes them."""
        return PRINTED_DAY.sub(lambda found: self.day(found[0]), line)

    def short(self, when: date | str | int) -> str:
        """The same where there is little room."""
        return self.day(when, "MMM")

    def _gregorian(self, parts: list[int], month: str) -> str:
        pattern = ("y", f"{month} y", f"d {month} y")[len(parts) - 1]
        if self.code == "zh":
            pattern = ("y年", "y年M月", "y年M月d日")[len(parts) - 1]
        try:
            return format_date(date(*[*parts, 1, 1][:3]), pattern, locale=self.code)
        except ValueError:
            return ""

    def moment(self, when_ms: int) -> str:
        """A day and a time in the clinic's zone."""
        when = datetime.fromtimestamp(when_ms / 1_000, UTC).astimezone()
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
        if self.is_translated and ", " in english and len(parts := _signs_in(english)) > 1:
            return Markup(", ").join(map(self.care, parts))
        if self.is_translated and (asked := HOW_OLD.fullmatch(english)):
            question = say("How old? For a small child this is a danger sign:")
            return Markup("{} {}").format(
                _beside(in_words(question, self), question), self.care(asked[1])
            )
        label, value = _measured(english)
        if label and (said := self.gettext(label)) != label:
            number, _, unit = value.partition(" ")
            amount = self.kept(f"{number} {self.gettext(unit)}".strip())
            return _beside(f"{said} {amount}", english)
        return self.pgettext(CARE, english)

    def field(self, name: str) -> str:
        """What a field of an act is called."""
        return self.pgettext(FIELD, name)

    def choice(self, words: str) -> str:
        """What one can choose in it, or what its button says."""
        return self.pgettext(CHOICE, words)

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
        yield "warns", warns
        yield "begin", lambda text: text[:1].upper() + text[1:]
        names = (
            "amount asked at coded complaint dated day digits dose moment number paper printed "
            "recorded reported short suggested value warning"
        )
        for name in names.split():
            yield name, getattr(self, name)


@cache
def results() -> frozenset[str]:
    """What visits offer as the result of a test."""
    return frozenset(text for each in usual().tests.values() for text in each)


@cache
def signs() -> frozenset[str]:
    """Words of danger that visits offer."""
    return frozenset(text for each in usual().signs for text in each.words)


def _signs_in(text: str) -> list[str]:
    """The danger signs that commas join in ``text``; none if a part is not a known sign."""
    known = sorted(map(re.escape, (*signs(), THIN)), key=len, reverse=True)
    measured = (rf"{re.escape(each.label)} \d[^,]*" for each in usual().measurements)
    parts: list[str] = re.findall(rf"(?:{'|'.join((*known, *measured))})(?=, |$)", text)
    return parts if ", ".join(parts) == text else []


def _measured(sign: str) -> tuple[str, str]:
    """The measurement and the value of a sign such as ``Breaths 62 a minute``; else both empty."""
    for each in usual().measurements:
        value = sign.removeprefix(f"{each.label} ")
        if value != sign and value[:1].isdecimal():
            return each.label, value
    return "", ""


def warns(line: object) -> str:
    """How a line of an answer stands out: as ``stop``, as ``check``, or not at all.

    Our own words decide it. They could harm if they were translated wrongly.
    """
    if not isinstance(line, Sentence) or isinstance(line, ErrorText):
        return ""
    if STOPS.search(line.english):
        return "stop"
    below = set(map(warns, line.values))
    if "stop" in below:
        return "stop"
    return "check" if "check" in below or WARNS.search(line.english) else ""


def _whole(said: str) -> str:
    """With values that stand on one line."""
    if not WHOLE.search(said):
        return said
    marked = WHOLE.sub(r'<span class="whole">\g<0></span>', str(escape(said)))
    return Markup(marked)  # noqa: S704


def _beside(said: str, english: str) -> Markup:
    """A translation that nobody has confirmed, and what it was made from."""
    return Markup('{} <span lang="en" dir="ltr">({})</span>').format(said, english)
