"""How secret a text is: the one place that decides it, by code first and then by words.

A code can close an entry and never opens one that its words close. What the writer chose for a
text (``with_restriction_choices``) comes before both. A pregnancy that goes on is no secret here,
because whoever treats the patient must know it. The codes and words are in ``secrecy_lists.py``;
words that are not there are not found.
"""

from __future__ import annotations

import base64
import codecs
import html
import re
import unicodedata
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from functools import cache
from itertools import chain
from typing import Any, Final

from p2pmed.medical.fhir import secrecy_lists as lists
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.display.sections import is_certificate
from p2pmed.medical.fhir.json import json_objects
from p2pmed.medical.fhir.labels import NARROWEST_CATEGORY, labelled_category, labels_in
from p2pmed.request import changed_request, current_request
from p2pmed.values import Redacted
from p2pmed.wire.saved_text import marked_encoding

_UNWRITTEN: Final = re.compile(
    "[\u00ad\u0300-\u036f\u0640\u064b-\u065f\u0670\u200b-\u200f\u202a-\u202e\u2060-\u2069\ufeff]"
)
"""Accents, Arabic vowel points and stretching, and what has no width."""
_SAME_LETTERS: Final = {0x629: 0x647, 0x649: 0x64A, 0x6CC: 0x64A} | {
    ord(pair[0]): ord(pair[1]) for pair in lists.SIMPLIFIED.split()
}
_PIECE: Final = re.compile(r"[a-z]+|[0-9]+|(?:[^\W\x00-\x7f]|[\u1000-\u109f])+")
"""Latin letters, digits and other scripts are words of their own also without a space between."""
_ENDING: Final = re.compile(r"(?<=[a-z]{4})(?:ies|es|[esxy])?(?: s)?(?= )")
_ARTICLE: Final = "\u0627\u0644"
_ICD: Final = re.compile(
    r"(?:^|[(\[]|icd(?:[- ]?10)?:?|dx:?) ?([a-z]\d\d(?:\.?\d{1,2})?)(?![a-z0-9])"
    r"|(?<![a-z0-9])([a-z]\d\d\.\d{1,2})(?![a-z0-9])"
    r"|(?<![a-z0-9])(b2[0-4]|z21)(?![a-z0-9])"
)
"""Where a letter and two digits are a code, and no size of a catheter or number of a room."""
_LOINC: Final = re.compile(r"(?<![\d-])\d{4,6}-\d(?![\d-])")
_QUOTED_CODE: Final = re.compile(r"""\bcode"? ?[=:] ?["']([a-z]\d{2,4}|\d{6,18})["']""")
"""Of ICD-10 or SNOMED CT, in an XML or JSON file."""
_TWO_DIGITS: Final = re.compile(r"\d\d")
_UUID: Final = re.compile(r"[0-9a-fA-F]{8}(?:-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}")
"""Narratives hold them, and their digits can spell CD4."""
_HEAD: Final = re.compile(r"[^:,;(]*")
_BETWEEN: Final = " 0 ("
"""Joins texts so that no phrase spans two, and a code at the beginning of each is found."""

STAY_OPEN: Final = frozenset({"AllergyIntolerance", "Immunization"})
"""Resource types that no words close: the next clinic could do harm without them."""
_PEOPLE_AND_PLACES: Final = frozenset(
    {"Patient", "Person", "RelatedPerson", "Practitioner", "PractitionerRole", "Organization"}
    | {"Location", "Bundle"}
)
_DANGER_SYSTEMS: Final = ("urn:p2pmed:danger", "urn:p2pmed:sign")
"""Of a visit's marks and signs, which the visit labels itself."""
_TEXTS: Final = re.compile(
    r"text|display|title|description|summary|conclusion|comment|detail|div|disposition"
    r"|.*(?:nstruction|String|Markdown)"
)
_NAMING: Final = frozenset(
    {"meta", "identifier", "name", "address", "telecom", "subject", "patient", "beneficiary"}
    | {"performer", "requester", "recorder", "asserter", "author", "authorString", "participant"}
    | {"actor", "agent", "provider", "serviceProvider", "custodian", "facility", "location"}
)
"""Members that name people and places: Ms Sida has no illness."""
_NAMES_IN_DETAILS: Final = frozenset(
    {"meta", "name", "address", "organization", "managingOrganization", "generalPractitioner"}
    | {"assigner", "link", "photo", "valueHumanName", "valueAddress", "valueReference", "contained"}
)
_NAMING_ADDRESS: Final = re.compile(r"(?:name|place|village|city|tribe|clan)$", re.IGNORECASE)
"""Of an extension that holds a name, such as ``patient-mothersMaidenName``."""
_PLACE_OF_CARE: Final = re.compile(
    r"\b(?:ward|bed|cl[ií]ni[cq]|h[oô]s?pital|unit|cent[er]|servic|sal[al]|pavil|pabell)",
    re.IGNORECASE,
)
"""In the languages that capitalise a name; beside it, a capitalised word may be an illness."""
_CODE_SYSTEMS: Final = re.compile(
    r"icd[-_ ]?10|icd/release/10|loinc|snomed|^sct$|^ln$|^i10$|^$"
    r"|2\.16\.840\.1\.113883\.6\.(?:1|3|90|96)(?!\d)",
    re.IGNORECASE,
)
"""ICD-10, LOINC and SNOMED CT by address, by HL7 version 2's short name, or by OID."""


class _Choices:
    """What a writer has closed, as words, and opened, as whole texts."""

    def __init__(self) -> None:
        self.closed: list[str] = []
        self.opened: list[str] = []
        self.earlier: list[str] = []
        """Words that were closed in this record before; the writer may leave them open."""
        self.earlier_codes: tuple[str, ...] = ()
        self.matched: set[str] = set()
        """Those of ``closed`` that some text had."""


def _choices() -> _Choices | None:
    found: _Choices | None = current_request().choices
    return found


@contextmanager
def with_restriction_choices(
    *, close: Iterable[str] = (), leave_open: Iterable[str] = ()
) -> Iterator[None]:
    """While the block runs, entries with a text of ``close`` are closed, and the texts of
    ``leave_open`` close nothing. Closing wins.
    """
    choices = _Choices()
    try:
        with changed_request(choices=choices):
            choose(close=close, leave_open=leave_open)
            yield
    finally:
        # Tasks that began in the block outlive it.
        choices.closed, choices.opened, choices.earlier = [], [], []
        choices.earlier_codes = ()


class RestrictedWords(Redacted):
    """The names and codes of a patient's diagnoses that a user marked confidential."""

    words: tuple[str, ...] = ()
    codes: tuple[str, ...] = ()
    """The codes of the restricted diagnoses, as ``codes_in`` gives them."""

    @classmethod
    def joined(cls, several: Iterable[RestrictedWords]) -> RestrictedWords:
        """Merge several sets of words and codes that would reveal a confidential diagnosis."""
        every = list(several)
        words = dict.fromkeys(word for each in every for word in each.words)
        return cls(tuple(words), tuple(dict.fromkeys(c for each in every for c in each.codes)))

    @contextmanager
    def in_force(self) -> Iterator[None]:
        """Treat text that contains these diagnosis names as confidential within a ``with`` block.

        The writer's own choices take precedence.
        """
        outer = _choices() or _Choices()
        with with_restriction_choices():
            if choices := _choices():
                choices.earlier += filter(str.strip, map(_sought, self.words))
                choices.earlier_codes = self.codes
                choices.closed += outer.closed
                choices.opened += outer.opened
                choices.matched = outer.matched
            yield

    def secret_of(self, text: str) -> Category | None:
        """Return the sensitive-data category that a text explicitly reveals about this patient."""
        with self.in_force():
            return restricted_category_of(text)

    def hints_at(self, text: str) -> Category | None:
        """Return the sensitive-data category that a text may reveal about this patient, if any."""
        with self.in_force():
            return hinted_restriction(text)

    def resemble(self, members: Mapping[str, Any]) -> bool:
        """Whether a resource has a word with the same stem as a restricted diagnosis.

        Examples are *epileptic* and *leprous*.
        That is a guess, so it restricts nothing by itself: a person decides.
        """
        if members.get("resourceType") in (*STAY_OPEN, *_PEOPLE_AND_PLACES):
            return False
        phrases = (_padded_text(_plain(each)).split() for each in self.words)
        sought = [re.compile(f" {' '.join(map(_with_any_ending, e))} ") for e in phrases if e]
        with with_restriction_choices():
            texts = (_padded_text(_plain(each)) for each in windows(_joined(_said(members)[0])))
            return any(each.search(text) for text in texts for each in sought)


def _with_any_ending(word: str) -> str:
    """A pattern for a word whose last three letters may differ; five stay, and short words do."""
    return rf"{re.escape(word[: max(5, len(word) - 3)])}\w{{0,6}}" if word[3:] else re.escape(word)


def choose(*, close: Iterable[str] = (), leave_open: Iterable[str] = ()) -> None:
    """Add to the choices of the ``with_restriction_choices`` block that is running, if one is."""
    if choices := _choices():
        choices.closed += filter(str.strip, map(_sought, close))
        choices.opened += filter(None, (" ".join(_plain(each).split()) for each in leave_open))


def has_matched(text: str) -> bool:
    """Whether a text that the running ``with_restriction_choices`` block closes was found in
    anything judged."""
    choices = _choices()
    return bool(choices and _sought(text) in choices.matched)


def has_choices() -> bool:
    """Whether a writer's choices change what is judged a secret just now."""
    choices = _choices()
    return bool(choices and (choices.closed or choices.opened or choices.earlier))


def restricted_category_of(text: str, codes: Iterable[str] = ()) -> Category | None:
    """The closed category in which ``text`` belongs; ``None`` if it names no secret.

    ``codes`` are of ICD-10, LOINC or SNOMED CT; the first two are also found in the text. A
    category among them, as a row of the catalogue names it, counts as a code of it.
    """
    return _judged([text], codes, medicines=False)


def hinted_restriction(text: str, codes: Iterable[str] = ()) -> Category | None:
    """As ``secret_of``, and also by a medicine that is given for little else."""
    return _judged([text], codes, medicines=True)


def is_kept_off_sheets(text: str, members: Mapping[str, Any]) -> bool:
    """Whether a record stays off sheets: by its label, or as a medicine that tells an illness."""
    return bool(
        labelled_category(labels_in(members)) or (is_medicine(members) and hinted_restriction(text))
    )


def is_medicine(members: Mapping[str, Any]) -> bool:
    """Whether a FHIR resource is a medicine, or its order, supply or intake."""
    return str(members.get("resourceType")).startswith("Medication")


def codes_in(concept: object) -> tuple[str, ...]:
    """The codes of ICD-10, LOINC or SNOMED CT in a concept, without their dots."""
    with with_restriction_choices():
        return tuple(each.upper().replace(".", "") for each in _said({"code": concept})[2])


def is_danger_sign(members: Mapping[str, Any]) -> bool:
    """Whether a resource is a visit's danger sign, or the mark that every reader sees of one."""
    is_one = members.get("resourceType") in ("Flag", "Observation")
    return is_one and any(each in str(members.get("code")) for each in _DANGER_SYSTEMS)


def restricted_category_in(members: Mapping[str, Any]) -> Category | None:
    """The closed category in which a FHIR resource belongs by its codes and texts."""
    kind, code = str(members.get("resourceType")), members.get("code")
    if kind == "RelatedPerson":
        members = {"relationship": members.get("relationship")}
    elif kind == "DocumentReference" and is_certificate(dict(members)):
        members = {**members, "content": None}  # its signed code can spell a word by chance
    elif kind in STAY_OPEN or kind in _PEOPLE_AND_PLACES:
        return None
    if is_danger_sign(members):
        return None
    name = code.get("text") if isinstance(code, dict) else None
    texts, embedded, codes = _said({**members, "": _services(kind, members)})
    if isinstance(name, str) and name in texts:
        texts.insert(0, name)  # some words are secrets only as the whole name of a test
    return _judged(
        _joined(chain(texts, *embedded)), codes, medicines=not kind.startswith("Medication")
    )


def _joined(texts: Iterable[str]) -> Iterator[str]:
    for number, text in enumerate(texts):
        for window in windows([text]):
            yield (_BETWEEN if number or len(text) > WINDOW else "") + _UUID.sub(" ", window)


def secrets_in_details(patient: Mapping[str, Any]) -> dict[str, Category]:
    """The texts and codes of a Patient that name a secret, each with its category.

    Nothing closes a Patient, so they must move elsewhere. Names of people and places are not
    among them, also where the narrative repeats them; an address such as "HIV ward" is.
    """
    said: dict[str, None] = {}
    names: set[str] = set()
    coded: list[str] = []
    waiting: list[tuple[str, Any, bool]] = [("", patient, False)]
    while waiting:
        name, part, is_name = waiting.pop()
        if isinstance(part, list):
            waiting += ((name, each, is_name) for each in part)
        elif isinstance(part, dict):
            is_name |= bool(_NAMING_ADDRESS.search(str(part.get("url", ""))))
            if not is_name and _CODE_SYSTEMS.search(str(part.get("system", ""))):
                coded += [part["code"]] if isinstance(part.get("code"), str) else []
            waiting += ((k, v, is_name or k in _NAMES_IN_DETAILS) for k, v in part.items())
            if name == "telecom" and part.get("system") not in ("email", "url"):
                waiting.append(("text", part.get("value"), is_name))  # a note beside a number
        elif isinstance(part, str) and is_name and name != "data":
            names.update(_PIECE.findall(_plain(part)))
        elif isinstance(part, str) and name != "div" and _TEXTS.fullmatch(name):
            said[part] = None
    lives_at = _secret_addresses(patient)
    names -= {*_PIECE.findall(_plain(" ".join(lives_at)))}
    found = {text: hinted_restriction(_UUID.sub(" ", text)) for text in said}
    found |= {code: hinted_restriction("", [code]) for code in coded}
    if isinstance(reported := patient.get("text"), dict) and isinstance(reported.get("div"), str):
        shown = (_UUID.sub(" ", unmarked(each)[-1]) for each in windows([reported["div"]]))
        words = (word for each in shown for word in _PIECE.findall(_plain(each)))
        nameless = ("- " if word in names else f"{word} " for word in words)
        found["Patient.text"] = _judged(nameless, (), medicines=True)
    return {text: secret for text, secret in found.items() if secret} | lives_at


def _secret_addresses(patient: Mapping[str, Any]) -> dict[str, Category]:
    """The free texts of her own addresses that name a secret; "Ban Sida" is only a village."""
    addresses = json_objects(patient.get("address"))
    lines = (each.get("line") for each in addresses)
    texts = [*(each.get("text") for each in addresses)]
    texts += (text for some in lines if isinstance(some, list) for text in some)
    found = {
        text: hinted_restriction(_without_names(text)) for text in texts if isinstance(text, str)
    }
    return {text: secret for text, secret in found.items() if secret}


def _without_names(address: str) -> str:
    if _PLACE_OF_CARE.search(address):
        return address
    return re.sub(r"\w+", lambda word: "-" if word[0].istitle() else word[0], address)


def _services(kind: str, members: Mapping[str, Any]) -> list[Any]:
    """Names that say what a patient is treated for: of a care team, and of an encounter's ward."""
    if kind == "CareTeam":
        return [{"text": members.get("name")}]
    wards = members.get("location") if kind == "Encounter" else None
    listed = wards if isinstance(wards, list) else ()
    return [each.get("location") for each in listed if isinstance(each, dict)]


def _said(members: Mapping[str, Any]) -> tuple[list[str], list[Iterator[str]], list[str]]:
    """A resource's texts, narratives and files, and codes, without what its writer left open."""
    texts: list[str] = []
    embedded: list[Iterator[str]] = []
    codes: list[str] = []
    waiting: list[Any] = [members]
    while waiting:
        part = waiting.pop()
        if isinstance(part, list):
            waiting += part
        elif isinstance(part, dict) and not ("coding" in part and is_opened(part.get("text"))):
            for name, value in part.items():
                if name in _NAMING:
                    continue
                if not isinstance(value, str):
                    waiting.append(value)
                elif name == "div" and not is_opened(value):
                    embedded.append(chain.from_iterable(map(unmarked, windows([value]))))
                elif _TEXTS.fullmatch(name):
                    texts += () if is_opened(value) else (value,)
                elif name == "code" and _CODE_SYSTEMS.search(str(part.get("system", ""))):
                    codes.append(value)
                elif name == "data":
                    embedded.append(texts_in_file(value, str(part.get("contentType"))))
    return list(dict.fromkeys(texts)), embedded, codes


def is_opened(text: Any) -> bool:
    """Whether the writer left a text open, or a longer text of which it is a part."""
    choices = _choices()
    if not choices or not choices.opened or not isinstance(text, str):
        return False
    if len(text) > WINDOW + max(map(len, choices.opened)):
        return False
    words = _padded_text(_plain(text))
    is_part = any(words in _padded_text(each) for each in choices.opened)
    return is_part and bool(words.strip()) and not _is_shut(words)


def _is_shut(phrase: str) -> bool:
    choices = _choices()
    if choices is None or not (choices.closed or choices.earlier):
        return False
    phrase = _stems(phrase)
    earlier = (each for each in choices.earlier if each in phrase)
    kept = (
        e for e in earlier if not any(e in _stems(_padded_text(text)) for text in choices.opened)
    )
    choices.matched.update(found := [each for each in choices.closed if each in phrase])
    return bool(found) or any(kept)


def _stems(text: str) -> str:
    """``_padded_text`` without the endings of Latin plurals and possessives."""
    return _ENDING.sub("", text)


def _sought(text: str) -> str:
    """The search string for ``text`` in the output of ``_stems``.

    Other scripts than Latin join a word to its neighbours, or to an article, so there it needs no
    space beside it.
    """
    stems = _stems(_padded_text(_plain(text))).strip()
    stems = stems.removeprefix(_ARTICLE) if len(stems) > 4 else stems
    return f"{' ' * stems[:1].isascii()}{stems}{' ' * stems[-1:].isascii()}"


def _judged(pieces: Iterable[str], codes: Iterable[str], *, medicines: bool) -> Category | None:
    """The first window that names a secret decides."""
    for window in windows(pieces):
        if secret := _judged_window(window, codes, medicines=medicines):
            return secret
        codes = ()
    return None


def _judged_window(text: str, codes: Iterable[str], *, medicines: bool) -> Category | None:
    plain, choices = _plain(text), _choices()
    words = _padded_text(plain)
    is_shut = _is_shut(words)
    if choices and choices.opened and not is_shut:
        rest = f"; {' '.join(plain.split())}; "  # callers join several texts so
        for each in choices.opened:
            rest = rest.replace(f"; {each}; ", "; ").replace(f"; {each};; ", "; ")
        if plain and not (plain := rest.strip("; ")):
            return None
        words = _padded_text(plain)
    written = []
    if _TWO_DIGITS.search(plain):
        written = ["".join(groups) for groups in _ICD.findall(plain)] + _LOINC.findall(plain)
        written += _QUOTED_CODE.findall(plain)
    head = _HEAD.match(plain.partition(_BETWEEN)[0])
    found = {code.upper().replace(".", "") for code in (*codes, *written)}
    is_shut = is_shut or bool(choices and not found.isdisjoint(choices.earlier_codes))
    return (
        _coded(found)
        or _named(words, lists.RESTRICTED_TERMS)
        or lists.ALONE.get(head[0].strip() if head else "")
        or (_named(words, lists.MEDICINES) if medicines else None)
        or (NARROWEST_CATEGORY if is_shut else None)
    )


def _coded(codes: set[str]) -> Category | None:
    for category, beginnings in lists.CODES.items() if codes else ():
        if any(code.startswith(_split(beginnings)) for code in codes):
            return category
        if category.name in codes or not codes.isdisjoint(_split(lists.SNOMED[category])):
            return category
    return None


@cache
def _split(listed: str) -> tuple[str, ...]:
    return tuple(listed.split())


def is_of_pregnancy(text: str) -> bool:
    """Whether words speak of a pregnancy or a birth."""
    return names_any(text, lists.PREGNANCY)


def names_any(text: str, terms: str) -> bool:
    """Whether ``text`` has one of some ``terms``, written as those of ``secrecy_lists.py`` are."""
    words = _padded_text(_plain(text))
    return any(each in words for each in _terms(terms))


def _plain(text: str) -> str:
    """In one width and case, without accents and vowel points."""
    if text.isascii():
        return text.lower().strip()
    parts = unicodedata.normalize("NFKD", text).casefold()
    return _UNWRITTEN.sub("", parts).translate(_SAME_LETTERS).strip()


def _padded_text(plain: str) -> str:
    """With one space around each word, and without phrases that only look like a secret."""
    text = f" {' '.join(_PIECE.findall(plain))} "
    for phrase in _terms(lists.HARMLESS):
        text = text.replace(phrase, " - ")
    return text


def _named(text: str, table: Mapping[Category, str]) -> Category | None:
    beginnings = {word[:3] for word in set(text.split())} | (set() if text.isascii() else {""})
    for category, listed in table.items():
        terms = _by_beginning(listed)
        if any(term in text for each in beginnings & terms.keys() for term in terms[each]):
            return category
    return None


@cache
def _by_beginning(listed: str) -> dict[str, list[str]]:
    """Latin terms by their first three letters, so that few are looked for; others under ``""``."""
    found: dict[str, list[str]] = {}
    for term in _terms(listed):
        found.setdefault(term.split()[0][:3] if term.isascii() else "", []).append(term)
    return found


@cache
def _terms(listed: str) -> tuple[str, ...]:
    """What to look for. Latin terms are whole words, or beginnings if they end with a star; other
    scripts join words to their neighbours, and are found anywhere.
    """
    terms = []
    for term in map(str.strip, listed.split(",")):
        text = " ".join(_PIECE.findall(_plain(term)))
        terms.append(f" {text}{'' if term.endswith('*') else ' '}" if text.isascii() else text)
    return tuple(terms)


# --- the text of a narrative or an embedded file, in windows that are quick to search. Pure ---
# A pattern holds the interpreter lock until it has finished, so one search of a long text would
# stop the event loop even from a worker thread. Nothing here works on more than a window at once.

WINDOW: Final = 65_536
"""A text of up to this many characters is not divided."""
_STEP: Final = WINDOW // 4
_OVERLAP: Final = 256
"""Longer than a phrase that is searched for, also if each of its letters is escaped."""
_CODE_PAGES: Final = ("cp1252", "gb18030", "cp1256")
"""In which programs write the pages' languages, where they do not write Unicode."""

_SPACE: Final = re.compile(r"\s")
_NOT_BASE64: Final = re.compile(r"[^A-Za-z0-9+/]+")
_BINARY: Final = re.compile(rb"\A%PDF|[\x00-\x08\x0e-\x19]")
_ENCODED: Final = re.compile(
    r"(?<![A-Za-z0-9+/])(?=(?:[A-Za-z+/]{0,60}+[0-9]){3})[A-Za-z0-9+/]{60,}"
)
"""A picture in base64 or hexadecimal, whose letters spell short words by chance."""
_REFERENCE: Final = re.compile(r"&#?[0-9A-Za-z]{1,32};")
_INLINE_TAG: Final = re.compile(r"</?(?:b|i|u|em|strong|span|sub|sup|font)(?:\s[^<>]*)?>")
_JSON_ESCAPE: Final = re.compile(r"\\(?:u([0-9a-fA-F]{4})|[nrt])")
_RTF: Final = re.compile(
    r"\\u(?P<letter>-?[0-9]{1,5}) ?(?:\?|\\'[0-9a-fA-F]{2})?|(?P<bytes>(?:\\'[0-9a-fA-F]{2})+)"
    r"|\\(?P<word>[a-z]{1,32})(?:-?[0-9]{1,10})? ?|\\-|[{}\r\n]"
)
_RTF_BREAKS: Final = frozenset(
    {"par", "pard", "line", "tab", "cell", "row", "page", "sect", "bullet", "emdash", "endash"}
    | {"lquote", "rquote", "ldblquote", "rdblquote"}
)


def windows(pieces: Iterable[str]) -> Iterator[str]:
    """The joined ``pieces`` in overlapping parts, cut between words where there are any.

    Later parts begin with a dash, so that none looks like the beginning of the text.
    """
    held = ""
    for piece in pieces:
        for step in _steps(piece):
            held += step
            if len(held) > WINDOW:
                yield held[: _next_space(held, len(held) - _OVERLAP)]
                held = "- " + held[_next_space(held, len(held) - 3 * _OVERLAP) :]
    yield held


def _steps(text: str) -> Iterator[str]:
    return (text[at : at + _STEP] for at in range(0, len(text), _STEP))


def _next_space(text: str, at: int) -> int:
    found = _SPACE.search(text, at, at + _OVERLAP)
    return found.start() if found else at


def unmarked(markup: str) -> list[str]:
    """HTML with its character references resolved, and again without tags that may split a word."""
    text = _REFERENCE.sub(lambda found: html.unescape(found[0]), _ENCODED.sub(" ", markup))
    return list(dict.fromkeys([text, _INLINE_TAG.sub("", text)]))


def texts_in_file(data: str, content_type: str) -> Iterator[str]:
    """Each text that a file in base64 may hold; none for a picture, a PDF or another binary file.

    Its bytes decide, since the declared type and charset are often missing or wrong.
    """
    rest, family = _from_base64(data), content_type.strip().lower().partition("/")[0]
    first = next(rest)
    is_binary = marked_encoding(first) != "utf-16" and _BINARY.search(first.rstrip(b"\0"))
    if family == "image" or (is_binary and family != "text"):
        return
    pieces, is_rtf = [first, *rest], b"{\\rtf" in first[:16]
    for charset in _charsets(pieces):
        for window in windows(codecs.iterdecode(pieces, charset, "replace")):
            if is_rtf:
                bare = _ENCODED.sub(" ", window)
                readings = [_from_rtf(bare, each) for each in _CODE_PAGES]
            else:
                readings = [window, _JSON_ESCAPE.sub(_json_letter, window)]
            for reading in dict.fromkeys(readings):
                yield from unmarked(reading)


def _from_base64(data: str) -> Iterator[bytes]:
    """At least one piece; line breaks and missing padding do no harm."""
    held = ""
    for step in _steps(data):
        if len(held) >= _STEP:
            yield base64.b64decode(held[:_STEP])
            held = held[_STEP:]
        held += _NOT_BASE64.sub("", step)
    yield base64.b64decode((held[:-1] if len(held) % 4 == 1 else held) + "==")


def _charsets(pieces: list[bytes]) -> tuple[str, ...]:
    """Every reading that a file may have, and no guess: a wrong one would leave a word open."""
    if marked_encoding(pieces[0]) == "utf-16":
        return ("utf-16",)
    others = ("utf-16-le", "utf-16-be") if any(b"\0" in each for each in pieces) else ()
    try:
        for _ in codecs.iterdecode(pieces, "utf-8"):
            pass
    except UnicodeDecodeError:
        return ("utf-8", *(others or _CODE_PAGES))
    return ("utf-8", *others)


def _json_letter(found: re.Match[str]) -> str:
    return chr(int(found[1], 16)) if found[1] else " "


def _from_rtf(text: str, code_page: str) -> str:
    def shown(found: re.Match[str]) -> str:
        if found["letter"]:
            return chr(int(found["letter"]) % 0x10000)
        if found["bytes"]:
            return bytes.fromhex(found["bytes"].replace("\\'", "")).decode(code_page, "replace")
        return " " if found["word"] in _RTF_BREAKS else ""

    return _RTF.sub(shown, text)
