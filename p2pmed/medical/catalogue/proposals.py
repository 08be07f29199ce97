"""The rows whose exact names stand among words that nobody has coded. Pure.

Rule: reports and outbreaks count a proposal, marked as one, while its words wait to be coded. It is
never stored, never confirms a case, and no claim reads it. A safety check asks about it.
"""

from __future__ import annotations

import re
from bisect import bisect_left, bisect_right
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cache
from typing import Final

from p2pmed.medical.catalogue.lookup import ConceptCatalogue, shipped_catalogue
from p2pmed.medical.catalogue.name_spelling import CHARS_MAX, every_word
from p2pmed.medical.catalogue.results import TEST_KINDS, LabResult, answers_in
from p2pmed.medical.catalogue.rows import PROBLEM_KINDS, ConceptRow
from p2pmed.medical.fhir.display.absence import says_none
from p2pmed.values import Redacted, replace

NAME_WORDS_MAX: Final = 12
KNOWN_WORDS_MAX: Final = 3
_CLAUSE: Final = re.compile(r"[,;.，；。、،]")
_MAY_BE_ALLERGY: Final = re.compile(
    "(?i)all?[eé]rg|hypersens|ana(?:phy|fi)la|stevens|angio[eo]|过敏|药疹|حساسية|تأق"
)
_DENYING_ROWS: Final = ("ruled-out", "negative", "none")
_DENYING: Final = ("not", "without", "sans", "sin", "بدون")
_PREFIXES: Final = ("non", "非")
"""They deny only the next word: ``non-bloody diarrhoea`` is diarrhoea."""
_LINKS: Final = frozenset(
    every_word(
        "of for or nor a an any the be have has had like likely obvious evident clinical suspected "
        "de d du un une ou ni o u hay على أو ولا 或 及"
    )
)
"""Before a name, they carry a denial on to it: ``no sign of measles``, ``no fever or rash``."""
_JOINING: Final = """
    and, with, plus, or, since, after, due to, secondary to, complicated by,
    et, avec, ou, depuis, après, y, con, o, desde, tras, مع, و, أو, منذ, بعد, بسبب,
    合并, 并发, 伴有, 伴, 并, 及, 和, 或"""
"""Each ends a phrase: what follows does not change what that phrase names."""
_QUALIFYING: Final = """
    acute, chronic, severe, mild, moderate, major, bad, high, recurrent, persistent, new, old,
    known, left, right, ischaemic, ischemic, haemorrhagic, hemorrhagic, postpartum, first, second,
    third, degree, stage, grade, case, aigu, aiguë, chronique, sévère, grave, léger, légère, modéré,
    modérée, forte, cas, agudo, aguda, crónico, crónica, severo, severa, leve, moderado, moderada,
    alta, caso, حاد, حادة, مزمن, مزمنة, شديد, شديدة, خفيف, خفيفة, حالة, 急性, 慢性, 重度, 中度,
    轻度, 严重, 反复, 持续, 缺血性, 出血性, 早期, 晚期, 病, 病例,
    a, an, the, of, for, has, had, likely, de, d, un, une, una, على,
    x, today, yesterday, hour, hours, day, days, week, weeks, month, months, year, years,
    heure, heures, jour, jours, semaine, semaines, mois, ans, hora, horas, día, días, semana,
    semanas, mes, meses, año, años, يوم, يومين, أيام, أسبوع, أسابيع, شهر, أشهر,
    小时, 天, 日, 周, 个月, 月, 年, 余, 半, 一, 两, 二, 三, 四, 五, 六, 七, 八, 九, 十"""
"""Severities, durations and articles: they leave a name's sense alone. One that is missing here
costs a proposal, and makes no wrong one."""
_RELATIVES: Final = """
    mother, father, parent, parents, sister, brother, sibling, husband, wife, spouse, partner,
    her son, his son, son has, son had,
    daughter, grandmother, grandfather, aunt, uncle, family, relative, neighbour, classmate,
    mère, père, sœur, soeur, frère, mari, épouse, famille, madre, padre, hermano, hermana, esposo,
    esposa, familia, الأم, الأب, الزوج, الزوجة, العائلة, 父, 母亲, 其母, 祖母, 爸, 妈, 爷, 奶奶,
    兄, 哥, 弟, 姐, 妹, 丈夫, 妻, 配偶, 儿子, 女儿, 家人, 家属, 邻居, 同学"""
_EXPOSURES: Final = """
    family history, fh, fhx, contact, exposure, exposed, antécédents familiaux, antécédent familial,
    contage, antecedentes familiares, antecedente familiar, contacto, تاريخ عائلي, مخالط, مخالطة,
    家族史, 接触, 密切接触, 密接, 暴露"""
_OWN_AGAIN: Final = """
    says, said, reports, reported, thinks, noticed, now, but, then, patient has, developed, dit,
    mais, dice, refiere, pero, ahora, 诉, 述, 说, 陪, 现, 本人, 患儿, 后"""
"""After these the text speaks of the patient again: ``mother says measles``."""
_ESCORTING: Final = """
    brought, brings, bringing, carried, came, comes, amène, apporte, trae, trajo, 带来, 带他, 带她,
    带孩子, 抱, 送"""
"""So it does after a relative who only brings the patient: ``mother brought him with measles``."""
_IS_PATIENT: Final = ("by", "per", "pregnant", "expectant", "lactating", "breastfeeding", "nursing")
"""After these, ``mother`` is the patient herself or her escort."""
_SENTENCE: Final = re.compile(r"[,;.，；。،]")
"""As ``_CLAUSE``, but a Chinese enumeration stays together."""
HOMONYMS: Final = frozenset(
    " ".join(every_word(each))
    for line in (
        "boil burn cold cut depression discharge fit review stroke",
        "afp aids aki gerd gord mam sam std",
        "coupure éruption gale goutte muguet rage suivi vers zona",
        "corte depresión gota lesión rabia sed tiña",
        "上感 中风 伤寒 体检 开药 جفاف حامل حمل زهري ساد شقيقة",
    )
    for each in line.split()
)
"""The starter's one-word names that have another sense, or in Chinese stand across two words;
model-labelled. They count only in a phrase that is understood. To ask that of every name would lose
several right proposals for each wrong one: ``bubonic plague``, ``fracture of hip``."""


class _Mention(Redacted, kw_only=True):
    """A name in a text, which its clause does not deny."""

    row: ConceptRow
    name: str
    is_understood: bool
    """No unknown word stands before it in its clause, or after it in its phrase."""
    follows_unknown: bool


def proposed_problems(
    catalogue: ConceptCatalogue, text: str, *, is_reason: bool = False, in_any_sense: bool = False
) -> list[ConceptRow]:
    """The illnesses that words name; for a reason, or without any illness, the complaints too.

    ``in_any_sense`` also takes the names that may mean something else there, to ask about them.
    """
    named = [*_mentions(catalogue, text, ("illness", "complaint"))]
    others = () if in_any_sense else _only_of_others(catalogue, text)
    held = (each.row for each in named if in_any_sense or _is_meant(each, is_reason))
    rows = [*{row.id: row for row in held if row.id not in ("other", *others)}.values()]
    return rows if is_reason else [row for row in rows if row.kind == "illness"] or rows


def names_and_rest(catalogue: ConceptCatalogue, text: str) -> tuple[list[ConceptRow], list[str]]:
    """The problems that a text names in any sense, and its words that are not understood."""
    words = every_word(text)
    names = [*_names(catalogue, words, PROBLEM_KINDS)]
    unknown, _ = _other_words(words, {start: end for start, end, _ in names})
    return [row for *_, row in names], [words[at] for at in sorted(unknown)]


def _only_of_others(catalogue: ConceptCatalogue, text: str) -> set[str]:
    """The ids of the illnesses that a text names only as a relative's or a contact's."""
    others, own = set[str](), set[str]()
    for words in map(every_word, _SENTENCE.split(text[:CHARS_MAX])):
        names = [*_names(catalogue, words, ("illness", "complaint"))]
        # A name's own words say nothing of whose it is: contact dermatitis, family planning.
        for start, end, _ in (each for each in names if words[each[0]] not in _IS_PATIENT):
            words[start:end] = "*" * (end - start)
        for start, end, row in names:
            is_others = _is_of_another(" ".join(words[:start]), " ".join(words[end:]))
            (others if is_others and row.kind == "illness" else own).add(row.id)
    return others - own


def _is_of_another(before: str, after: str) -> bool:
    """Judge a name by the words around it, in which other names are stars."""
    follows, precedes, ends = _experiencers()
    rest = ends.split(f" {before} ")[-1]
    return bool(follows.match(f" {after} ") or precedes.search(rest))


@cache
def _experiencers() -> tuple[re.Pattern[str], ...]:
    """Match what gives a name to another person, after and before it, and what ends its reach."""
    relative, exposure, own = (
        f"(?:{'|'.join(sorted(map(' '.join, _phrases(each))))})"
        for each in (_RELATIVES, _EXPOSURES, f"{_OWN_AGAIN}, {_ESCORTING}")
    )
    # "TB contact" and "diabetes in her mother"; not "measles contact of a case" or "FH of".
    behind = rf"(?: 病| 患 者| 病 人| case| household)? {exposure}(?! of | to | de )"
    in_relative = rf" (?:in|chez|en|عند)(?: the| his| her| la| le| sa| el| su)? {relative}"
    is_other = "".join(f"(?<! {each})" for each in _IS_PATIENT)
    return (
        re.compile(rf"(?: \*| 和| 及)*(?:{behind}|{in_relative}) "),
        re.compile(rf"{is_other} (?:{relative}|{exposure}) "),
        re.compile(rf"(?: {own}|\*{behind}|\*{in_relative})(?= )"),
    )


def allergies_named(phrase: str) -> list[str]:
    """Return the clauses of a text that mention an allergy or anaphylaxis without denying it."""
    if not _MAY_BE_ALLERGY.search(phrase):
        return []

    def names_one(text: str) -> bool:
        return any(e.row.id == "allergy" for e in _mentions(_allergy_texts(), text, ("illness",)))

    clauses = map(str.strip, _CLAUSE.split(phrase[:CHARS_MAX])) if names_one(phrase) else ()
    return [each for each in clauses if names_one(each) and not _begins_with_denial(each)]


def _begins_with_denial(clause: str) -> bool:
    """Whether a clause denies an allergy, as ``no known drug allergies`` does."""
    before = f" {' '.join(every_word(_MAY_BE_ALLERGY.split(clause)[0]))} "
    return says_none(clause) or any(f" {each} " in before for each in _denials())


@cache
def _allergy_texts() -> ConceptCatalogue:
    """A catalogue of words for an allergy. The longest match wins: *allergic* rhinitis is none."""
    names = ("allergy", "allergies", "allergic to", "allergie", "allergique à", "allergique au")
    more = ("alergia", "alérgico a", "alérgica a", "过敏", "حساسية")
    shock = (
        *shipped_catalogue().rows["anaphylaxis"].every_name,
        "anaphylactic",
        "allergic reaction",
    )
    shock += ("Stevens-Johnson", "angioedema", "angiooedema")
    return ConceptCatalogue(
        (
            ConceptRow(
                id="allergy",
                kind="illness",
                names=(*names, *more, *shock, "hypersensitivity", "药疹"),
            ),
            ConceptRow(id="allergic", kind="illness", names=("过敏性", "抗过敏")),
        )
    )


def _is_meant(mention: _Mention, is_reason: bool) -> bool:
    if mention.name in HOMONYMS:
        return mention.is_understood
    # In a diagnosis, a complaint after an unknown word mostly ends an illness's name: "hay fever".
    return is_reason or mention.row.kind != "complaint" or not mention.follows_unknown


def proposed_test(catalogue: ConceptCatalogue, test: LabResult) -> LabResult:
    """A test that nobody has coded, with the one row in its name and its result's exact row."""
    rows = [
        *{each.row.id: each.row for each in _mentions(catalogue, test.words, TEST_KINDS)}.values()
    ]
    row = rows[0] if len(rows) == 1 else None
    allowed = row.results if row else ("positive", "negative")
    answers = [each for each in answers_in(catalogue, test.said) if each.id in allowed]
    return replace(test, row=row, answer=answers[0] if len(answers) == 1 else None)


def _mentions(catalogue: ConceptCatalogue, text: str, kinds: Collection[str]) -> Iterator[_Mention]:
    """The longest name wins."""
    words, clauses = list[str](), list[int]()
    for number, clause in enumerate(_CLAUSE.split(text[:CHARS_MAX])):
        words += (found := every_word(clause))
        clauses += [number] * len(found)
    named_until, names = 0, [*_names(catalogue, words, kinds)]
    unknown, joining = _other_words(words, {start: end for start, end, _ in names})
    for start, end, row in names:
        first, last = bisect_left(clauses, clauses[start]), bisect_right(clauses, clauses[end - 1])
        if not _is_denied(words[first:start], words[end:last] or words[end:], start - named_until):
            until = min((at for at in joining if end <= at < last), default=last)
            yield _Mention(
                row=row,
                name=" ".join(words[start:end]),
                is_understood=unknown.isdisjoint(range(first, until)),
                follows_unknown=start > first and start - 1 in unknown,
            )
        named_until = end


def _other_words(words: Sequence[str], names: Mapping[int, int]) -> tuple[set[int], set[int]]:
    """Where unknown words stand, and where joining ones; ``names`` has each name's end by start."""
    at, unknown, joining = 0, set[int](), set[int]()
    while at < len(words):
        ends = range(min(len(words), at + KNOWN_WORDS_MAX), at, -1)
        end = names.get(at) or next((e for e in ends if tuple(words[at:e]) in _known()), at)
        if tuple(words[at:end]) in _phrases(_JOINING):
            joining.add(at)
        elif end == at and not words[at].removeprefix("x")[:1].isdigit():
            unknown.add(at)
        at = max(end, at + 1)
    return unknown, joining


@cache
def _known() -> frozenset[tuple[str, ...]]:
    """What is understood beside names and numbers."""
    certainties = (name for row in shipped_catalogue().of("certainty") for name in row.every_name)
    listed = (_JOINING, _QUALIFYING, *_PREFIXES, *_denials(), *certainties)
    return _phrases(",".join(listed))


@cache
def _phrases(listed: str) -> frozenset[tuple[str, ...]]:
    return frozenset(tuple(every_word(each)) for each in listed.split(","))


def _names(
    catalogue: ConceptCatalogue, words: Sequence[str], kinds: Collection[str]
) -> Iterator[tuple[int, int, ConceptRow]]:
    start = 0
    while start < len(words):
        ends = range(min(len(words), start + NAME_WORDS_MAX), start, -1)
        named = ((end, catalogue.named(" ".join(words[start:end]), kinds)) for end in ends)
        end, row = next((each for each in named if each[1]), (start + 1, None))
        end += not row and words[start] in _PREFIXES
        if row:
            yield start, end, row
        start = end


def _is_denied(before: Sequence[str], after: Sequence[str], since_name: int) -> bool:
    """``no sign of measles`` and ``measles negative`` deny it; ``not improving measles`` does not.

    A denial is about what follows it, and reaches a later name only through a linking word. In a
    script without spaces it reaches the next name; ``since_name`` words follow the previous one.
    """
    said, rest = f" {' '.join(before)} ", f" {' '.join(after)}"
    last = before[-1] if before else ""
    own = f" {' '.join(before[max(0, len(before) - since_name) :])} "
    reach = said if last in _LINKS else own if len(last) == 1 and not last.isascii() else ""
    is_near = len(after) <= 3 and not {"with", "and"} & {*after}
    return any(
        said.endswith(f" {each} ")
        or f" {each} " in reach
        or (is_near and rest.endswith(f" {each}"))
        for each in _denials()
    )


@cache
def _denials() -> frozenset[str]:
    names = (name for each in _DENYING_ROWS for name in shipped_catalogue().rows[each].every_name)
    return frozenset({*_DENYING, *(" ".join(every_word(name)) for name in names)} - {""})
