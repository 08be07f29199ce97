"""The box under a reason, diagnosis or test: what it counts as, or the rows to choose from.

A choice is a field named after the words, so it lapses when they change.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, TypeAlias

from p2pmed.errors import INPUT_ERRORS
from p2pmed.medical.catalogue import Certainty, ConceptCatalogue, Diagnosis, shipped_catalogue
from p2pmed.medical.catalogue.choices import OFFERED, Option, chosen, meaning_of, typed
from p2pmed.medical.catalogue.suggestions import has_every_word
from p2pmed.medical.catalogue.suitability import SexAndAge
from p2pmed.medical.catalogue.topics import is_fast_acting, may_be_any_test
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.record.typed.fields import ICD_10

Form: TypeAlias = Mapping[str, Sequence[str]]


def with_choice(catalogue: ConceptCatalogue, form: Form, kind: str, text: str) -> list[str]:
    """The words of a field with what was chosen for them. Raises ``ConfigError``."""
    sure = next((e for e in form.get(f"sure {kind} {text}", ()) if e in tuple(Certainty)), "")
    return chosen(catalogue, kind, text, form.get(f"as {kind} {text}", ()), sure)


def _matters(catalogue: ConceptCatalogue, kind: str, text: str, options: Sequence[Option]) -> bool:
    """Whether a choice may change something during the visit, and not only a later report."""
    if kind == "test":
        is_offered = any(not each.pick.startswith("other-test") for each in options)
        return is_offered and may_be_any_test(catalogue, text)
    return any(is_fast_acting(catalogue.rows[e.pick]) for e in options if e.pick in catalogue.rows)


async def box(
    site: Site, language: str, form: Form, kind: str, text: str, who: SexAndAge
) -> dict[str, Any]:
    """What ``counts-as.html`` shows. A loaded ICD-10 adds its codes to the catalogue's rows."""
    catalogue, texts = await site.node.codes.searchable(), [text]
    options = list(meaning_of(catalogue, kind, text, language, who=who).options)
    if options and kind != "test":
        with suppress(*INPUT_ERRORS):  # no ICD-10 is loaded
            found = await site.node.codes.find(text[:256], within=ICD_10, count=OFFERED // 2)
            codes = (
                each
                for each in found.codes
                if who.may_have(each.code)
                and not typed(catalogue, kind, each.code).waits
                and (not found.corrected or has_every_word(f"{each.name} {each.display}", text))
            )
            named = (f"{each.name or each.display} ({each.code})" for each in codes)
            options[-1:-1] = (Option(each, each) for each in named)
    with suppress(*INPUT_ERRORS):  # a draft's row has been withdrawn since
        texts = with_choice(catalogue, form, kind, text)
    meant = [typed(catalogue, kind, each) for each in texts]
    return {
        "kind": kind,
        "words": text,
        "counts_as": [each.counts_as(language) for each in meant if not each.waits],
        "rows": [each.row for each in meant if each.row],
        "options": options,
        "matters": _matters(catalogue, kind, text, options),
        "picks": form.get(f"as {kind} {text}", ()),
        "certainty": meant[0].certainty if isinstance(meant[0], Diagnosis) else "",
        "certainties": {row.id: row.name(language) for row in shipped_catalogue().of("certainty")},
    }
