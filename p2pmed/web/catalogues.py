"""The catalogues of pages and commands: what a sentence of ours is in another language.

Rule: English is what the code says. A catalogue is a gettext ``.po`` file in ``locale/``; an entry
that is marked ``fuzzy`` was translated by a machine, and nobody has confirmed it. A sentence that
names a value has numbered blanks there, ``{0}``: what stands in them stays as it is, but for names
that are ours, as a vaccine's or a role's.

An error and its hint carry their templates and values, and are only looked up, by ``error``.
``told`` also matches finished English against templates. It has to: records keep warnings, slips
and certificates as English text, those of earlier versions too, and cannot be rewritten.
"""

from __future__ import annotations

import gettext
import json
import re
from collections.abc import Iterator
from functools import cache, cached_property
from pathlib import Path
from typing import Any, Final

from p2pmed.sentences import ErrorText, Sentence, from_parts, to_parts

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
ERROR: Final = "error"
"""The flag of templates that only errors use."""
BLANK: Final = re.compile(r"\\{\d\\}")
"""As ``re.escape`` spells it."""
NUMBERED: Final = re.compile(r"\{\d\}")
SENTENCE_END: Final = re.compile(r"(?<=[.?;]) ")
LINE: Final = re.compile(r'(?:(msg\w+)(?:\[(\d)\])? )?(".*")')
"""Of a catalogue: what is said, or how it goes on."""


class _Words(gettext.GNUTranslations):
    """Read from the ``.po`` file itself, so that nothing has to be compiled."""

    def _parse(self, fp: Any) -> None:
        self.confirmed, self.sentences = set[str](), list[str]()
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
            elif "{0}" in english and ERROR not in flags:
                self.sentences.append(english)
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


def chosen(asked: str, accepted: str) -> str:
    """The language that somebody ``asked`` for, else the first that the browser accepts."""
    wanted = (part.partition(";")[0].strip()[:2].lower() for part in accepted.split(","))
    return next((code for code in (asked, *wanted) if code in LANGUAGES), "en")


class Catalogue:
    """One language."""

    def __init__(self, code: str) -> None:
        self.words: gettext.NullTranslations = gettext.NullTranslations()
        self.confirmed: frozenset[str] = frozenset()
        """Sentences that a person has confirmed."""
        self._sentences: tuple[str, ...] = ()
        self._singulars: dict[str, str] = {}
        path = LOCALE / code / "LC_MESSAGES" / "p2pmed.po"
        if path.exists():
            with path.open(encoding="utf-8") as file:
                self.words = read = _Words(file)  # type: ignore[arg-type]
            self.confirmed = frozenset(read.confirmed)
            self._sentences = tuple(read.sentences)
            self._singulars = read.singulars

    def error(self, text: str) -> str:
        """Translate an error's message or hint by the template that it carries."""
        text = from_parts(to_parts(text))  # templates and plain values only
        if not isinstance(text, Sentence) or not text.values:
            return self._template(str(text))
        values = [
            self.error(each) if isinstance(each, Sentence) else self._named(each)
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
        """Translate finished text of ours; it stays English where nobody has translated it."""
        if isinstance(english, ErrorText):
            return self.error(english)
        if said := self._known(english):
            return said
        for end in (". ", "; "):  # an error, and what to do about it
            first, found, rest = english.partition(end)
            if found:
                head = self._known(f"{first}{end[0]}") or f"{self.told(first)}{end[0]}"
                if (both := f"{head} {self.told(rest)}") != english:
                    return both
        return self._known(english, whole=True) or english

    def _known(self, english: str, *, whole: bool = False) -> str:
        """The translation of one sentence, empty if there is none; ``whole``: a value in it may
        have several sentences.
        """
        bare = english.removesuffix(".")
        for text in (english, bare):
            said = self.words.gettext(text) if text else ""
            if said != text:
                return said + english[len(text) :]
        sentence, values, end = self._fitting(english, whole=whole)
        if sentence.startswith("{0}: "):  # it says something of a field
            values[0] = self._called(values[0])
        elif said := self._about(english):
            return said
        return self.words.gettext(sentence).format(*values) + end if sentence else ""

    def _fitting(self, english: str, *, whole: bool) -> tuple[str, list[str], str]:
        """The sentence with blanks that says most of it, what stands in them, and a full stop."""
        for text in dict.fromkeys((english.removesuffix("."), english)):
            for sentence, word, pattern in self._patterns:
                match = pattern.fullmatch(text) if word in text else None
                if match and (whole or ". " not in " ".join(match.groups())):
                    return sentence, list(map(self._named, match.groups())), english[len(text) :]
        return "", [], ""

    def _about(self, english: str) -> str:
        """What is said of a field or a question, behind its name; that may have a colon, too."""
        for name, colon, rest in (english.rpartition(": "), english.partition(": ")):
            called = self._called(name)
            if colon and called != name and (said := self._known(rest)):
                return f"{called}: {said}"
        return ""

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
        for context in (ANSWER, FIELD, CHOICE):
            said = self.words.pgettext(context, english)
            if said != english:
                return said
        return self.told(english)

    def sentences(self, one: str, several: str, count: int) -> str:
        """So many of something."""
        return self.words.npgettext(ANSWER, one, several, count)

    def kept(self, text: str) -> str:
        """It stays as it is."""
        return text

    @cached_property
    def _patterns(self) -> list[tuple[str, str, re.Pattern[str]]]:
        """Sentences with blanks, those with the most words of ours first; each with the longest
        text that must stand in what it fits.
        """
        ordered = sorted(self._sentences, key=lambda each: -len(re.sub(r"\{\d\}", "", each)))
        return [
            (
                each,
                max(re.split(r"\{\d\}", each), key=len),
                re.compile(BLANK.sub("(.*?)", re.escape(each)), re.DOTALL),
            )
            for each in ordered
        ]


@cache
def catalogue(code: str) -> Catalogue:
    """The catalogue of a language; one without a file says everything in English."""
    return Catalogue(code)
