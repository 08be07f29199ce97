"""The definitions of indicators, and their arithmetic. Pure.

Rule: a row of a report is found by what it counts, never by its name, so a county's own form gives
an indicator only if it counts the same thing. Counts are added, and rates never.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final, TypeAlias

from p2pmed.medical.oversight.reports import WAITS, Cells, Line
from p2pmed.medical.public_health.quality.answers import Indicator, Indicators, Score, Waiting
from p2pmed.sentences import say
from p2pmed.values import Value, replace

Counts: TypeAlias = Mapping[str, tuple[int, int] | None]
"""By place: numerator and denominator, or ``None`` if it has not said."""
LIKE_SIZE: Final = 2
"""Places are of like size if neither has more than so many times the other's visits."""


class Definition(Value, kw_only=True):
    """An indicator. Its two parts are ``count|codes|only`` of a report's row, or sentences."""

    name: str
    title: str
    numerator: str
    denominator: str
    of: str = ""
    """The label of the denominator's row, where the title does not say it."""
    better: str = "higher"
    source: str = "p2pmed"
    is_loss: bool = False
    """The numerator's row is what remains: the indicator is the share that is missing."""


SHIPPED: Final = (
    Definition(
        name="pressure",
        title=say("Blood pressure controlled after six months"),
        numerator="cohort6|I10-I15|controlled",
        denominator="cohort6|I10-I15|",
        source="after WHO HEARTS, by month instead of by quarter",
    ),
    Definition(
        name="antenatal",
        title=say("Four antenatal contacts, of women who gave birth"),
        numerator="deliveries||contacts4",
        denominator="deliveries||",
    ),
    Definition(
        name="early",
        title=say("First contacts before 12 weeks"),
        numerator="contacts||early first",
        denominator="contacts||first",
    ),
    Definition(
        name="dropout",
        title=say("Dropout from pentavalent 1 to 3, by doses"),
        numerator="doses|penta|dose3",
        denominator="doses|penta|dose1",
        better="lower",
        is_loss=True,
    ),
    Definition(
        name="dropout-children",
        title=say("Dropout from pentavalent 1 to 3, by child"),
        numerator="infants|penta|dose1 lacks3",
        denominator="infants|penta|dose1",
        better="lower",
    ),
    Definition(
        name="diagnosed",
        title=say("Visits with a diagnosis"),
        numerator="visits||diagnosed",
        denominator="visits||",
    ),
    Definition(
        name="late",
        title=say("Visits written down late"),
        numerator="visits||late",
        denominator="visits||",
        better="lower",
    ),
)


def meaning(line: Line) -> str:
    """What a row counts, whatever it is called."""
    words = line.count, " ".join(sorted(line.codes)), " ".join(sorted(line.only))
    return "|".join((*words, str(line.days)) if line.days else words)


def definitions(lines: Sequence[Line]) -> Iterator[Definition]:
    """The shipped ones, then every other row that the report gives as a share of another."""
    yield from SHIPPED
    by_row, known = {e.row: e for e in lines}, {(e.numerator, e.denominator) for e in SHIPPED}
    for line in (each for each in lines if each.of):
        parts = meaning(line), meaning(by_row[line.of])
        if parts not in known and not parts[0].startswith("visits||within"):
            yield Definition(
                name=f"row-{line.row}",
                title=line.label,
                of=by_row[line.of].label,
                numerator=parts[0],
                denominator=parts[1],
                better="",
                source="the monthly report",
            )


def not_counted_by(lines: Sequence[Line]) -> list[Definition]:
    """The shipped indicators for which a report has no rows."""
    rows = {*map(meaning, lines)}
    return [each for each in SHIPPED if not rows.issuperset((each.numerator, each.denominator))]


def by_meaning(lines: Sequence[Line], cells: Cells | None) -> dict[str, int]:
    """A report's known totals by what they count."""
    totals = ((meaning(line), (cells or {}).get(line.row)) for line in lines)
    return {name: total for name, total in totals if total is not None}


def counts_of(definition: Definition, places: Mapping[str, Mapping[str, int]]) -> Counts:
    """Numerator and denominator of each place, from ``by_meaning``."""
    found: dict[str, tuple[int, int] | None] = dict.fromkeys(places)
    for place, totals in places.items():
        part, whole = totals.get(definition.numerator), totals.get(definition.denominator)
        if part is not None and whole is not None:
            found[place] = whole - part if definition.is_loss else part, whole
    return found


def pooled(place: str, counts: Sequence[tuple[int, int] | None]) -> Score:
    """The sum of the counts that are known."""
    if not (known := [each for each in counts if each is not None]):
        return Score(place=place, numerator=None, denominator=None, percent=None)
    part, whole = map(sum, zip(*known, strict=True))
    percent = (2_000 * part + whole) // (2 * whole) / 10 if whole else None
    return Score(place=place, numerator=part, denominator=whole, percent=percent)


def scores(counts: Counts, sizes: Mapping[str, int]) -> Iterator[Score]:
    """Each place beside the others of like size; one whose size is unknown has no peers."""
    for place, own in counts.items():
        size = sizes.get(place, 0)
        like = [
            theirs
            for other, theirs in counts.items()
            if size and other != place and theirs and theirs[1]
            if size <= LIKE_SIZE * sizes.get(other, 0) <= LIKE_SIZE**2 * size
        ]
        yield replace(pooled(place, [own]), peers=len(like), peers_percent=pooled("", like).percent)


def judged(score: Score, better: str, target: int | None) -> Score:
    """The score, marked if it lies on the wrong side of a target."""
    if target is None or not better or score.numerator is None or not score.denominator:
        return score
    over = 100 * score.numerator - target * score.denominator
    return replace(score, misses_target=over < 0 if better == "higher" else over > 0)


def waiting(place: str, reports: Sequence[Mapping[str, int]]) -> Waiting:
    """The bands in which the median and the 90th percentile lie, of reports that have all."""
    names = ["visits||timed", *(f"visits||within{most}" for most in WAITS)]
    known = [each for each in reports if all(name in each for name in names)]
    visits, *within = (sum(each[name] for each in known) for name in names)

    def band(percent: int) -> str:
        reached = (m for m, n in zip(WAITS, within, strict=True) if 100 * n >= percent * visits)
        return next((f"<={most}" for most in reached), f">{WAITS[-1]}") if visits else ""

    return Waiting(
        place=place, visits=visits if known else None, median=band(50), ninetieth=band(90)
    )


# --- indicators as FHIR R4 `Measure` and `MeasureReport`. Pure --------------------------------
# Rule: a place that has not reported gets no `MeasureReport`, since a count of zero would be false.

Json: TypeAlias = dict[str, Any]
URL: Final = "urn:p2pmed:measure:"
_SYSTEM: Final = "http://terminology.hl7.org/CodeSystem/measure-"
_BETTER: Final = {"higher": "increase", "lower": "decrease"}
_BANDS: Final = {"median": "Median", "ninetieth": "90th percentile"}


def bundle(found: Indicators) -> Json:
    """A collection of all definitions and scores."""
    resources = [each for one in found.indicators for each in _proportion(found, one)]
    entries = [{"resource": each} for each in (*resources, *_waiting(found))]
    return {"resourceType": "Bundle", "type": "collection", "entry": entries}


def _coded(system: str, code: str) -> Json:
    return {"coding": [{"system": _SYSTEM + system, "code": code}]}


def _criteria(code: str, expression: str) -> Json:
    criteria = {"language": "text/plain", "expression": expression}
    return {"code": _coded("population", code), "criteria": criteria}


def _measure(name: str, version: str, title: str, scoring: str, better: str) -> Json:
    return {
        "resourceType": "Measure",
        "url": URL + name,
        "version": version,
        "title": title,
        "status": "active",
        "scoring": _coded("scoring", scoring),
    } | ({"improvementNotation": _coded("improvement-notation", _BETTER[better])} if better else {})


def _report(found: Indicators, measure: Json, place: str, groups: list[Json]) -> Json:
    return {
        "resourceType": "MeasureReport",
        "status": "complete" if found.complete else "pending",
        "type": "summary",
        "measure": f"{measure['url']}|{measure['version']}",
        "subject": {"type": "Location", "display": place or "/"},
        "period": {"start": found.first, "end": found.last},
        "group": groups,
    }


def _proportion(found: Indicators, one: Indicator) -> Iterator[Json]:
    parts = {"initial-population": one.denominator, "denominator": one.denominator}
    criteria = [_criteria(*each) for each in (parts | {"numerator": one.numerator}).items()]
    title = f"{one.title} / {one.of}" if one.of else one.title
    measure = _measure(one.name, one.version, title, "proportion", one.better)
    yield measure | {"description": f"Source: {one.source}", "group": [{"population": criteria}]}
    for score in {each.place: each for each in (*one.places, one.total)}.values():
        if score.denominator is not None:
            yield _report(found, measure, score.place, [_group(score)])


def _group(score: Score) -> Json:
    """A negative dropout is no proportion: it has a denominator and no score."""
    part, whole = score.numerator or 0, score.denominator or 0
    counts = {"initial-population": whole, "denominator": whole}
    counts |= {"numerator": part} if part >= 0 else {}
    populations = [{"code": _coded("population", e), "count": n} for e, n in counts.items()]
    value = {"measureScore": {"value": round(part / whole, 4)}} if whole and part >= 0 else {}
    return {"population": populations, **value}


def _waiting(found: Indicators) -> Iterator[Json]:
    title = "Minutes from check-in to the recorded visit"
    measure = _measure("waiting", "1", title, "continuous-variable", "lower")
    timed = [_criteria(e, "visits||timed") for e in ("initial-population", "measure-population")]
    yield measure | {"group": [{"code": {"text": e}, "population": timed} for e in _BANDS.values()]}
    for each in found.waiting:
        if each.visits:
            yield _report(found, measure, each.place, [_band(each, name) for name in _BANDS])


def _band(waiting: Waiting, name: str) -> Json:
    band: str = getattr(waiting, name)
    minutes = band.lstrip("<=>")
    return {
        "code": {"text": _BANDS[name]},
        "population": [
            {"code": _coded("population", "measure-population"), "count": waiting.visits}
        ],
        "measureScore": {
            "value": int(minutes),
            "comparator": band.removesuffix(minutes),
            "system": "http://unitsofmeasure.org",
            "code": "min",
        },
    }
