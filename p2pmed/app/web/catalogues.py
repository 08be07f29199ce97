"""The catalogues of pages and commands: what a sentence of ours is in another language.

Rule: English is what the code says. A catalogue is a gettext ``.po`` file in ``locale/``; an entry
that is marked ``fuzzy`` was translated by a machine, and nobody has confirmed it. A sentence that
names a value has numbered blanks there, ``{0}``: what stands in them stays as it is, but for names
that are ours, as a vaccine's or a role's.

Every sentence carries its template and values (``p2pmed/sentences.py``), and only templates are
looked up: finished English is never matched.
"""

from __future__ import annotations

import gettext
import json
import re
from collections.abc import Callable, Iterator, Mapping
from copy import copy
from functools import cache
from pathlib import Path
from typing import Any, Final

from p2pmed.sentences import Sentence, Term, from_parts, to_parts

LOCALE: Final = Path(__file__).parent / "locale"
LANGUAGES: Final = {
    "en": "English",
    "zh": "中文",
    "ar": "العربية",
    "my": "မြန်မာ",
    "fr": "Français",
    "es": "Español",
}
"""Each by its own name."""
BEGUN: Final = frozenset({"my"})
"""Languages in which a part is said, and the rest in English."""
ANSWER: Final = "answer"
"""The context of what acts answer (``p2pmed/sentences.py``)."""
CHOICE: Final = "choice"
"""The context of what one can choose in a field, and of what its form's button says."""
FIELD: Final = "field"
"""The context of what fields are called."""
NAME: Final = "name"
"""The context of names that have words in a blank, too."""
NUMBERED: Final = re.compile(r"\{\d\}")
LETTER: Final = re.compile("[A-Za-z]")
SENTENCE_END: Final = re.compile(r"(?<=[.?;]) ")
LINE: Final = re.compile(r'(?:(msg\w+)(?:\[(\d)\])? )?(".*")')
"""Of a catalogue: what is said, or how it goes on."""


class _CatalogueLanguage(gettext.GNUTranslations):
    """Read from the ``.po`` file itself, so that nothing has to be compiled.

    A compiled catalogue loses the ``fuzzy`` marks, by which a page shows the English beside a
    warning. Babel's parser keeps them, but is an extra of 36 MB, and commands translate without it.
    """

    def _parse(self, fp: Any) -> None:
        self.confirmed = set[str]()
        self.singulars: dict[str, str] = {}
        self._catalog: dict[str | tuple[str, int], str] = {}
        for flags, entry in _entries(fp.read()):
            english = entry["msgid", 0]
            if not english:
                rule = entry["msgstr", 0].partition("plural=")[2].partition(";")[0]
                self.plural = gettext.c2py(rule or "n != 1")
                continue
            if "fuzzy" not in flags:
                self.confirmed.add(english)
            if ("msgid_plural", 0) in entry:
                self.singulars |= dict.fromkeys((english, entry["msgid_plural", 0]), english)
            if ("msgctxt", 0) in entry:
                english = f"{entry['msgctxt', 0]}\x04{english}"
            for (field, number), said in entry.items():
                if field == "msgstr" and said:
                    several = ("msgid_plural", 0) in entry
                    self._catalog[(english, number) if several else english] = said


def _entries(text: str) -> Iterator[tuple[list[str], dict[tuple[str, int], str]]]:
    """Each entry's flags, such as ``fuzzy``, and its texts by field and number."""
    for block in text.split("\n\n"):
        found: dict[tuple[str, int], str] = {}
        field, flags = ("", 0), list[str]()
        for line in block.splitlines():
            if line.startswith("#,"):
                flags += line.split(", ")[1:]
            elif match := LINE.fullmatch(line):
                field = (match[1], int(match[2] or 0)) if match[1] else field
                found[field] = found.get(field, "") + json.loads(match[3])
        if found:
            yield flags, found


def chosen(requested: str, accepted: str) -> str:
    """The language that somebody ``requested`` for, else the first that the browser accepts."""
    # ``babel.negotiate_locale`` does not parse the header: it finds nothing in "de,fr;q=0.8".
    wanted = (part.strip()[:2].lower() for part in (requested, *accepted.split(",")))
    return next((code for code in wanted if code in LANGUAGES), "en")


class _OtherEnglish(gettext.NullTranslations):
    """English in which some words are replaced by others."""

    def __init__(self, instead: Mapping[str, str]) -> None:
        super().__init__()
        self._instead = instead

    def gettext(self, message: str) -> str:
        return self._instead.get(message, message)

    def pgettext(self, context: str, message: str) -> str:
        return self.gettext(message)


class Catalogue:
    """One language."""

    def __init__(self, code: str) -> None:
        self.words: gettext.NullTranslations = gettext.NullTranslations()
        self.confirmed: frozenset[str] = frozenset()
        """Sentences that a person has confirmed."""
        self._singulars: dict[str, str] = {}
        self._instead: Mapping[str, str] = {}
        path = LOCALE / code / "LC_MESSAGES" / "p2pmed.po"
        if path.exists():
            with path.open(encoding="utf-8") as file:
                self.words = read = _CatalogueLanguage(file)  # type: ignore[arg-type]
            self.confirmed = frozenset(read.confirmed)
            self._singulars = read.singulars

    def reworded(self, instead: Mapping[str, str], in_english: Mapping[str, str]) -> Catalogue:
        """A copy that replaces some English templates by others before it looks them up.

        ``in_english`` holds only for English itself, which has no catalogue.
        """
        made = copy(self)
        made._instead = instead
        if not isinstance(self.words, _CatalogueLanguage):
            made.words = _OtherEnglish(in_english)
        return made

    def error(self, text: str, term: Callable[[Term], str] | None = None) -> str:
        """Translate an error's message or hint by the template that it carries; ``term`` has the
        words for more kinds of values.
        """
        text = from_parts(to_parts(text))  # templates and plain values only
        if isinstance(text, Term):
            said = (term or self.term)(text)
            if said or not any(isinstance(each, Sentence) for each in text.values):
                return said or str(text)
        if not isinstance(text, Sentence) or not text.values:
            return self._template(str(text))
        values = [
            self.error(each, term) if isinstance(each, Sentence) else self._named(each)
            for each in text.values
        ]
        if text.english.startswith("{0}: ") and not isinstance(text.values[0], Sentence):
            values[0] = self._called(text.values[0])
        if text.english.endswith(f": {{{len(values) - 1}}}") and values[-1] == text.values[-1]:
            # After a colon may stand a fixed sentence of ours, such as a refusal's meaning.
            values[-1] = self._template(values[-1]) if " " in values[-1] else values[-1]
        if len(values) == 1 and text.values[0].isdecimal() and (counted := self._counted(text)):
            return counted
        return self._template(text.english).format(*values)

    def _counted(self, text: Sentence) -> str:
        """What ``say_count`` made, such as ``2 patients``; empty for any other sentence."""
        if (one := self._singulars.get(text.english)) is None:
            return ""
        return self.sentences(one, text.english, int(text.values[0])).format(*text.values)

    def _template(self, english: str) -> str:
        """A template in this language: whole, else by its sentences, else around a field's name."""
        english = self._instead.get(english, english)
        if not LETTER.search(english):
            return english
        if (core := english.strip()) != english:
            return english.replace(core, self._template(core))
        if (said := self._exactly(english)) != english:
            return said
        if len(parts := SENTENCE_END.split(english)) > 1:
            return " ".join(map(self._template, parts))
        name, colon, rest = english.rpartition(": ")
        if not (name and colon and rest):
            return english
        if self._exactly(rest) == rest:
            name, _, rest = english.partition(": ")
        return f"{self._called(name)}: {self._exactly(rest)}"

    def _exactly(self, english: str) -> str:
        """Look one template up. Its last mark may differ, and its blanks may begin above 0."""
        blanks = list(dict.fromkeys(NUMBERED.findall(english)))
        own = NUMBERED.sub(lambda found: f"{{{blanks.index(found[0])}}}", english)
        for text in dict.fromkeys((english, own, own.rstrip(".;"))):
            said = self._entry(text)
            if said != text and text == english:
                return said
            if said != text:
                return (
                    NUMBERED.sub(lambda found: blanks[int(found[0][1:-1])], said) + own[len(text) :]
                )
        return english

    def _entry(self, english: str) -> str:
        said = self.words.gettext(english) if english else ""
        for context in (ANSWER, FIELD, CHOICE):
            said = self.words.pgettext(context, english) if said == english else said
        return said

    def told(self, english: str) -> str:
        """Translate a text of ours; it stays English where nobody has translated it."""
        return self.error(english) if isinstance(english, Sentence) else self._template(english)

    def _called(self, name: str) -> str:
        """A field or a question by its name."""
        spelt = name.replace("_", " ")
        said = self.words.pgettext(FIELD, spelt)
        if said == spelt:
            said = self.words.gettext(name) if name else name
        if said == name and ": " in name:
            return ": ".join(map(self._called, name.split(": ")))
        return said

    def _named(self, value: str) -> str:
        """What stands in a blank: one or several of our names, or a value."""
        said = [self.words.pgettext(NAME, each) for each in value.split(", ")]
        return ", ".join(said)

    # --- of answers (``Words``) -------------------------------------------------------------

    def sentence(self, english: str) -> str:
        """What an answer says; its codes and fields may have their words elsewhere."""
        english = self._instead.get(english, english)
        for context in (ANSWER, FIELD, CHOICE):
            said = self.words.pgettext(context, english)
            if said != english:
                return said
        return self._template(english)

    def sentences(self, one: str, several: str, count: int) -> str:
        """So many of something."""
        return self.words.npgettext(ANSWER, one, several, count)

    def kept(self, text: str) -> str:
        """It stays as it is."""
        return text

    def term(self, term: Term) -> str:
        """A name of ours, or an amount; empty if it has no words here."""
        if term.kind == "amount" and len(term.values) == 2:
            return self.amount(*term.values)
        if term.kind == "instead":
            return str(term)
        if term.kind != "name" or not term:
            return ""
        names = (self.words.pgettext(NAME, term), self.words.gettext(term))
        return next((each for each in names if each != term), "")

    def amount(self, number: str, unit: str) -> str:
        """A number with the word for its unit; empty if there is none."""
        one = self._singulars.get(f"%(num)s {unit}")
        if one is None:
            said = self.words.gettext(unit) if unit else unit
            return "" if said == unit else f"{number} {said}"
        count = int(number) if number.isdecimal() and len(number) < 10 else 1
        said = self.words.ngettext(one, one, count)
        if "%(num)s" not in said and not number.isdecimal():  # "a tablet" is no half of one
            said = self.words.ngettext(one, one, 100)
        return "" if said == one else said.replace("%(num)s", number).replace(" ", "\u00a0")


@cache
def catalogue(code: str) -> Catalogue:
    """The catalogue of a language; one without a file says everything in English."""
    return Catalogue(code)
