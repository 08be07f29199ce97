"""Narrows down which illnesses uncoded words could mean, so that pages ask only where it matters.

Rule: an unknown word could mean any illness. So a word that is missing here costs a notice, and
hides none. Nothing here codes an entry or clears a check. The lists are model-made. Pure.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

from p2pmed.medical.catalogue.lookup import ConceptCatalogue
from p2pmed.medical.catalogue.name_spelling import CHARS_MAX
from p2pmed.medical.catalogue.proposals import names_and_rest, proposed_problems
from p2pmed.medical.catalogue.rows import ConceptRow

_TOPIC_TERMS: Final = {
    "": """in on at to from by both bilateral upper lower lt rt sided minor small simple early
        uncomplicated superficial controlled uncontrolled poorly well stable improving improved
        resolving resolved healing healed better newly diagnosed routine check visit symptom
        exacerbation flare episode intermittent syndrome pain painful ache sore positive
        左 右 双 侧 部 上 下 疼 痛""",
    "A49 B34 B35 B36 B37 B49 L0": "infected infection bacterial viral fungal",
    "S T0 T1 T2 T3": """sprained strain strained twisted pulled bruised fractured dislocated
        dislocation scald blunt trauma fall fell accident foreign body bite sting insect splinter
        puncture crush sutured suture stitches dressing""",
    "S L0 M6 M7 I8": """arm forearm hand palm leg thigh shin calf heel sole buttock axilla scalp
        forehead face chin lip nail muscle muscular musculoskeletal mechanical tendon tendinitis
        tendonitis ligament rotator cuff plantar fasciitis tennis epicondylitis bursitis
        costochondritis 手 臂 腿 肌""",
    "S M4 M5": "neck back lumbar spine disc spondylosis radiculopathy torticollis 颈 腰 背",
    "S M G56": """joint shoulder elbow wrist finger thumb hip knee ankle foot feet toe oa carpal
        tunnel 肩 肘 腕 指 膝 踝 足 趾 关 节""",
    "L B0 B3": "skin dermatitis seborrhoeic itchy patch wart blister ingrown toenail",
    "H6 H7 H8 H9": "ear otitis wax tinnitus bppv positional",
    "H0 H1 H2 H3 H4 H5": "eye eyelid blepharitis chalazion pterygium",
    "J0 J3": "nose nasal runny rhinitis throat strep streptococcal tonsil",
    "K0 K1": "tooth teeth dental molar gum mouth stomatitis pulpitis",
    "N3": "dipstick nitrite leucocyte leukocyte burning",
}
"""By the beginnings of the ICD-10 codes that they may point to. Inner organs are left unknown."""
_CODES: Final = {
    word: codes.split() for codes, words in _TOPIC_TERMS.items() for word in words.split()
}
_MEASURED: Final = re.compile(r"\d(?!\+)")
_SPECIMEN: Final = re.compile(r"(?i)\burine(?= (?:dipstick|nitrite|leu[ck]ocyte))")
OF_PREGNANCY: Final = ("O", "Z32", "Z33", "Z34", "Z37")


def may_mean(catalogue: ConceptCatalogue, text: str, codes: Iterable[str]) -> bool:
    """Whether a text has an unknown word, or one that may point to any of these ICD-10 codes."""
    rows, rest = names_and_rest(catalogue, text)
    meant = [row.code for row in rows if row.code]
    for word in rest:
        if (some := _CODES.get(word, _CODES.get(word.removesuffix("s")))) is None:
            return True
        meant += some
    if len(text) > CHARS_MAX or not (rows or meant):  # it was not read to its end, or says nothing
        return True
    return any(code[:3].startswith(e[:3]) or e.startswith(code) for code in codes for e in meant)


def may_be_any_test(catalogue: ConceptCatalogue, text: str, codes: Iterable[str] = ()) -> bool:
    """Whether an uncoded test with its result may be one that a safety rule reads."""
    return bool(_MEASURED.search(text)) or may_mean(catalogue, _SPECIMEN.sub("", text), codes)


def is_fast_acting(row: ConceptRow) -> bool:
    """Whether choosing a row notifies an illness, restricts an entry, or changes a pregnancy."""
    return bool(row.notify or row.secret) or row.code.startswith(OF_PREGNANCY)


def explains_itself(catalogue: ConceptCatalogue, reason: str) -> bool:
    """Whether a reason needs no code: it is a procedure's name, or a follow-up of a named illness.

    A follow-up of an illness that is notifiable or restricted needs its code.
    """
    if services := catalogue.called(reason, ["service"]):
        return not any(map(is_fast_acting, services))
    rows, _ = names_and_rest(catalogue, reason)
    # A proposal leaves out an illness that is denied, or is a relative's.
    is_follow_up = any(row.id == "follow-up" for row in rows) and any(
        row.kind == "illness" for row in proposed_problems(catalogue, reason)
    )
    return is_follow_up and not any(map(is_fast_acting, rows))


def can_wait(catalogue: ConceptCatalogue, kind: str, text: str) -> bool:
    """Whether coding these words can be left until the monthly report."""
    if kind == "test":
        return not may_be_any_test(catalogue, text)
    if kind not in ("diagnosis", "reason"):  # every safety check reads allergies and medicines
        return False
    rows, _ = names_and_rest(catalogue, text)
    if any(map(is_fast_acting, rows)):
        return False
    return any(row.kind == "illness" for row in rows) or not may_mean(catalogue, text, ())
