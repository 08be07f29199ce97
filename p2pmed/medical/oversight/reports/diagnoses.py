"""The illness that a typed diagnosis names, for counting only: the record keeps its words. Pure.

Only whole names are known, so "pulmonary hypertension" and "malaria contact" name nothing.
An infection that is notified is also found in "measles with pneumonia" or "fever and diarrhoea".
"""

from __future__ import annotations

import re
from typing import Final

from p2pmed.medical.care.visits import codes_of, without_doubt

_DEGREE: Final = re.compile(
    r"\b(?:severe|very|mild|moderate|acute|chronic|(?:un)?complicated|confirmed|clinical|simple"
    r"|in pregnancy|grave|sévère|aigu[eë]?|confirmée?|sever[oa]|leve|agud[oa]|confirmad[oa])\b"
    r"|^(?:of|de)\b|重症|重度|轻度|急性|慢性|[.,;()]"
)
"""Words that leave the illness the same."""
_OTHER_NAMES: Final = {
    "A03.9": r"bloody diarrho?ea|diarrho?ea with (?:mucus and )?blood(?: and mucus)?"
    r"|diarrh[ée]e sanglante|diarrea con sangre|血性腹泻|إسهال دموي",
    "A09": r"(?:watery )?diarrho?ea(?: with (?:no |some )?dehydration)?|gastro-?ent[eé]rit(?:is|e)"
    r"|awd|diarrh[ée]e(?: aqueuse| liquide)?|diarrea acuosa|水样[腹便]泻?|胃肠炎"
    r"|[إا]سهال(?: مائي)?(?: حاد)?",
    "A16.9": r"(?:pulmonary )?(?:tb|tuberculosis)|ptb",
    "A39.0": r"meningococcal meningitis",
    "A80.9": r"polio(?:myelitis|my[eé]lite|mielitis)?|脊髓灰质炎|شلل الأطفال",
    "A95.9": r"yellow fever|fi[eè]vre jaune|fiebre amarilla|黄热病|الحمى الصفراء",
    "A96.2": r"lassa(?: fever)?",
    "A98.3": r"marburg(?: virus disease)?",
    "A98.4": r"[eé]bola(?: virus disease)?|埃博拉|إيبولا",
    "A99": r"(?:viral )?ha?emorrhagic fever|vhf|fi[eè]vre h[eé]morragique|fiebre hemorr[aá]gica"
    r"|出血热|حمى نزفية",
    "B54": r"(?:cerebral|(?:p |plasmodium )?(?:falciparum|vivax)) malaria",
    "E11.9": r"type (?:2|ii) diabetes(?: mellitus)?|diabetes(?: mellitus)? type (?:2|ii)",
    "E10.9": r"type (?:1|i) diabetes(?: mellitus)?|diabetes(?: mellitus)? type (?:1|i)",
    "E14.9": r"diabetes mellitus",
    "E46": r"malnutrition",
    "G00.9": r"(?:bacterial|purulent) meningitis|m[eé]ningite bact[eé]rienne"
    r"|meningitis bacteriana|(?:细菌|化脓)性脑膜炎",
    "G83.9": r"flaccid paralysis|afp|paralysie flasque|par[aá]lisis fl[aá]c?cida|弛缓性麻痹"
    r"|شلل رخو(?: حاد)?",
    "I10": r"htn|essential hypertension",
    "J06.9": r"urti|upper respiratory (?:tract )?infection",
    "R69": r"unexplained illness",
    "R99": r"unexplained death",
}
_CATCHING: Final = ("A0", "A39", "A80", "A9", "B05", "G0", "G83.9")
"""Illnesses that may begin an outbreak: they count also if a diagnosis names more."""
_WITH: Final = re.compile(r" (?:with|avec|con|مع) |伴|合并|并发")
_AND: Final = re.compile(r" (?:and|et|y) |[,+&，、]")
_NOT_NOW: Final = re.compile(
    r"\b(?:no|not|pas|sin|out|old|past|in|of|after)\b|neg|nég|exclu|descart|vac+[iu]n|immuni"
    r"|contact|histor|mumps|rubella|resolved|cured|疫苗|排除|接触|史|无"
)
"""Beside these, a part of a diagnosis need not be an illness that the patient has."""
_DENIAL: Final = re.compile(
    r"^(?:no|not|pas de|sin)\s+|^已排除"
    r"|(?<!not)(?<!not be)(?<!to be)[\s,:]{1,16}"
    r"(?:ruled out|excluded|negative|exclue?|descartad[oa])$"
)


def codes_named(text: str) -> list[str]:
    """The codes of an illness that is written in words, with its degree or by a short name."""
    words = without_doubt(text)
    if codes := _whole(words):
        return codes
    head, *rest = _WITH.split(words.casefold())
    if _NOT_NOW.search(head) or re.search("neg|nég|阴性", " ".join(rest)):
        return []
    named = (code for part in _AND.split(head) for code in _whole(part.strip()))
    return [code for code in named if code.startswith(_CATCHING)]


def _whole(words: str) -> list[str]:
    if words and (codes := codes_of(words)):
        return codes
    name = " ".join(_DEGREE.sub(" ", words.casefold()).split())
    others = [code for code, form in _OTHER_NAMES.items() if re.fullmatch(form, name)]
    return (codes_of(name) if name else []) or others


def is_denied(text: str) -> bool:
    """Whether a diagnosis says that a known illness is absent: "no malaria"."""
    return bool(codes_denied(text))


def codes_denied(text: str) -> list[str]:
    """The codes of the illness that a diagnosis says is absent."""
    name, denials = _DENIAL.subn("", " ".join(text.casefold().split()))
    return codes_named(name) if denials == 1 else []


def is_clinical(text: str) -> bool:
    """Whether a diagnosis of malaria says that it rests on no test: "clinical malaria"."""
    return {"clinical", "malaria"} <= set(re.findall(r"\w+", text.casefold()))
