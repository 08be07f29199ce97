"""Judge each place by its devices' reports and by its silence: who needs the county?

``judge_places`` holds every threshold. The county's page, ``doctor``, ``status`` and the metrics
only show its rows. A place is ``ok`` only if each working device has a recent report without
findings.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, Literal, get_args

from p2pmed.app.health import formatters
from p2pmed.identity.keys import short_id
from p2pmed.identity.release import version_order
from p2pmed.kinds.fields import DAY_MS
from p2pmed.mesh.health import Reported, Trouble
from p2pmed.mesh.news import AHEAD_MS, is_ahead, is_misdated, news_of
from p2pmed.replica.maintenance.findings import COUNTY_SILENT_MS, NOTICE_MS_MIN
from p2pmed.sentences import say
from p2pmed.values import Value, replace

State = Literal["fail", "warn", "unknown", "prepared", "revoked", "ok"]
Link = Literal["connected", "line", "drive", "unknown"]
STATES: Final[tuple[State, ...]] = get_args(State)
"""The worst first."""
LINKS: Final[tuple[Link, ...]] = get_args(Link)
TOPICS: Final = ("kit", "silence", "damage", "disk", "backup", "recovery", "credential", "clock")
"""Within a level these come first, in this order; an old version comes last."""

SILENT_MS: Final = 3 * DAY_MS
SILENT_BY_DRIVE_MS: Final = 10 * DAY_MS
"""A weekly round, and three days."""
REVOKED_MS: Final = 90 * DAY_MS
"""After that, a place without a working device is taken to have closed."""


class Observed(Value, kw_only=True):
    """What a node knows of another device. Times are milliseconds since 1970; 0 is unknown."""

    device: bytes
    name: str
    place: str
    credential_ms: int
    version: str = ""
    revoked: bool = False
    revoked_ms: int = 0
    is_put_out: bool = False
    """Its clinic has put it out, so its backups and its silence say nothing about the place."""
    connected: bool = False
    is_near: bool = False
    """It is of the same mesh, so it has a line to this node however it reaches the county."""
    written_ms: int = 0
    """Of its newest entry, by its own clock."""
    arrived_ms: int = 0
    """The time of the block that ordered that entry."""
    heard_ms: int = 0
    """Up to when its entries have arrived, by its row in the county's ledger or by its link."""
    report: Reported | None = None
    is_restored: bool = False
    """It has a restore's gap, or reports from an earlier log."""
    shares_kit: bool = False
    """Another working laptop has started from its village's kits."""
    asks_to_join: bool = False
    """It shares a kit, and has asked the village's first laptop for admission."""
    is_turned_away: bool = False
    """It came after its kit was revoked, and can be admitted."""


class Prepared(Value):
    """A place for which a kit was made."""

    place: str
    name: str
    made_ms: int


class Problem(Value):
    """One reason to attend to a place."""

    check: str
    code: str
    level: Literal["fail", "warn", "unknown"]
    says: str


class DeviceRow(Value, kw_only=True):
    """One device of a place. Times are milliseconds since 1970; ``None`` is unknown."""

    device: str
    """Its key, in hex."""
    name: str
    revoked: bool
    link: Link
    news_ms: int | None
    reported_ms: int | None
    """When it wrote its last report, by its own clock."""
    arrived_ms: int | None
    version: str | None
    backed_up_ms: int | None
    """0: never, by its last report."""
    free_mb: int | None
    credential_ms: int
    says: str
    """All of this in one line."""


class PlaceRow(Value, kw_only=True):
    """How one place is, as far as that is known here."""

    place: str
    name: str
    state: State
    link: Link
    news_ms: int | None
    """The newest news from any of its working devices."""
    problems: tuple[Problem, ...]
    """The worst first."""
    do: str
    devices: tuple[DeviceRow, ...]


def judge_places(
    devices: Iterable[Observed], prepared: Iterable[Prepared], *, now_ms: int, version: str
) -> list[PlaceRow]:
    """One row for each place, the worst first. ``version`` is the one that runs here."""
    kits = {each.place: each for each in prepared}
    places: dict[str, list[Observed]] = {place: [] for place in kits}
    for each in devices:
        places.setdefault(each.place or each.name, []).append(each)
    rows = (
        judge_place(place, own, now_ms=now_ms, version=version, kit=kits.get(place))
        for place, own in places.items()
    )
    return sorted(rows, key=_urgency)


def judge_place(
    place: str,
    devices: Sequence[Observed],
    *,
    now_ms: int,
    version: str,
    kit: Prepared | None = None,
) -> PlaceRow:
    """The row of one place, which has a device or a kit."""
    devices = sorted(
        devices, key=lambda each: (each.revoked, each.is_put_out, each.name, each.device)
    )
    name, devices = devices[0].name if devices else "", _distinguished(devices)
    rows = [_device_row(each, now_ms) for each in devices]
    working = _working(devices, rows)
    news_ms = max((row.news_ms or 0 for _, row in working), default=0)
    link = next((each for each in LINKS if any(row.link == each for _, row in working)), LINKS[-1])
    problems = list(silence(news_ms, link, now_ms))
    is_heard = not problems
    for each, row in working:
        found = list(_problems(each, row, now_ms, version))
        if is_heard:  # the place works, so one silent device is no failure
            found += (replace(e, level="warn") for e in silence(row.news_ms or 0, link, now_ms))
        problems += _named(found, each.name) if working[1:] else found
    problems += _shared_kit([each for each, _ in working if each.shares_kit])
    problems.sort(key=_weight)
    state: State = problems[0].level if problems else "ok"
    if not working:
        state, problems = _without_device(devices, kit, now_ms)
    return PlaceRow(
        place=place,
        name=kit.name if kit and not working else name,
        state=state,
        link=link,
        news_ms=news_ms or None,
        problems=tuple(problems),
        do=formatters.advice(problems[0].code) if problems else "",
        devices=tuple(rows),
    )


def _working(
    devices: Sequence[Observed], rows: Sequence[DeviceRow]
) -> list[tuple[Observed, DeviceRow]]:
    return [
        (e, row) for e, row in zip(devices, rows, strict=True) if not (e.revoked or e.is_put_out)
    ]


def _distinguished(devices: Sequence[Observed]) -> list[Observed]:
    """Working devices of one name get the letters that their backup files have."""
    names = Counter(each.name for each in devices if not each.revoked)
    return [
        replace(each, name=f"{each.name} {short_id(each.device)[:9]}")
        if names[each.name] > 1
        else each
        for each in devices
    ]


def _without_device(
    revoked: Sequence[Observed], kit: Prepared | None, now_ms: int
) -> tuple[State, list[Problem]]:
    if any(each.is_turned_away for each in revoked):
        return "warn", [Problem("kit", "laptop_refused", "warn", formatters.REFUSED)]
    if kit is not None:
        says = say(
            "set up on {0}; no records have arrived from this place yet",
            formatters.day(kit.made_ms),
        )
        if revoked:
            says = say(
                "it is waiting for its replacement laptop, prepared on {0}",
                formatters.day(kit.made_ms),
            )
        return "prepared", [Problem("report", "not_started", "unknown", says)]
    if all(0 < each.revoked_ms < now_ms - REVOKED_MS for each in revoked):
        return "revoked", []
    return "revoked", [
        Problem("node", "revoked", "warn", say("this place has no working computer"))
    ]


def without_false_arrival(seen: Observed) -> Observed:
    """For a county whose own date is unconfirmed: its blocks are dated before their true day."""
    report, seen = seen.report, replace(seen, arrived_ms=0)
    if report is None or report.written_ms <= report.arrived_ms + AHEAD_MS:
        return seen
    return replace(seen, report=Reported(report.health, report.written_ms, 0))


def _report_ms(report: Reported, now_ms: int) -> int:
    """When a report was written; where its clock is wrong, when it arrived."""
    return (report.arrived_ms or now_ms) if is_misdated(report, now_ms) else report.written_ms


def contact_ms(seen: Observed, now_ms: int) -> int:
    """Return up to when a device's entries have arrived, or its last report's time if later."""
    news_ms = news_of(
        heard_ms=seen.heard_ms,
        written_ms=seen.written_ms,
        arrived_ms=seen.arrived_ms,
        report=seen.report,
        now_ms=now_ms,
    )
    reported_ms = _report_ms(seen.report, now_ms) if seen.report else 0
    return min(now_ms, max(news_ms, reported_ms))


def link_by(report: Reported | None) -> Link:
    """How a device reaches its county: by a line, if it had one in the month before its report."""
    if report is None:
        return "unknown"
    line_ms = report.health.line_ms
    return "line" if line_ms and abs(report.written_ms - line_ms) < COUNTY_SILENT_MS else "drive"


def _device_row(seen: Observed, now_ms: int) -> DeviceRow:
    report = seen.report
    health = report.health if report else None
    version = health.version if health else seen.version
    credential_ms = health.credential_ms if health else seen.credential_ms
    return DeviceRow(
        device=seen.device.hex(),
        name=seen.name,
        revoked=seen.revoked,
        link="connected" if seen.connected else "line" if seen.is_near else link_by(report),
        news_ms=contact_ms(seen, now_ms) or None,
        reported_ms=report.written_ms if report else None,
        arrived_ms=(report.arrived_ms or None) if report else None,
        version=version or None,
        backed_up_ms=health.backed_up_ms if health else None,
        free_mb=health.free_mb if health else None,
        credential_ms=credential_ms,
        says=_why_gone(seen)
        or formatters.summary(report, version, credential_ms, is_restored=seen.is_restored),
    )


def _why_gone(seen: Observed) -> str:
    if seen.revoked:
        return formatters.revoked(seen.revoked_ms)
    return say("removed from its clinic") if seen.is_put_out else ""


def silence(news_ms: int, link: Link, now_ms: int) -> Iterator[Problem]:
    """The problem of a place whose last news is too old for its kind of link."""
    age_ms = now_ms - news_ms
    if news_ms and age_ms >= (SILENT_BY_DRIVE_MS if link == "drive" else SILENT_MS):
        says = say(
            "no records have arrived since {0} ({1} days)",
            formatters.day(news_ms),
            age_ms // DAY_MS,
        )
        yield Problem("silence", "silent", "fail" if age_ms >= COUNTY_SILENT_MS else "warn", says)


def _shared_kit(laptops: Sequence[Observed]) -> Iterator[Problem]:
    """The problem of several laptops from one kit that are not one clinic."""
    if len(laptops) == 1 or sum(not each.asks_to_join for each in laptops) > 1:
        says = say("its set-up kit was used on two laptops: one of them may belong to a stranger")
        yield Problem("kit", "kit_used_twice", "fail", says)
    elif laptops:
        says = say(
            "a second laptop was set up from its kit, and is waiting for that clinic to admit it"
        )
        yield Problem("kit", "laptop_waits", "warn", says)


def _worth_repeating(report: Reported) -> list[Trouble]:
    """Version 0.7.0 warns of the very entry that lists it as outdated; that is told once."""
    is_older = () < (version_order(report.health.version) or ()) < (0, 8)
    return [each for each in report.health.findings if not (is_older and each.code == "mesh_waits")]


def _problems(seen: Observed, row: DeviceRow, now_ms: int, version: str) -> Iterator[Problem]:
    """Of one working device, apart from its silence."""
    report = seen.report
    findings = _worth_repeating(report) if report else []
    for each in findings:
        if each.check != "credential":
            says = formatters.trouble(each, is_restored=seen.is_restored)
            yield Problem(each.check, each.code, "fail" if each.fails else "warn", says)
    left_ms, end = row.credential_ms - now_ms, formatters.day(row.credential_ms)
    if left_ms <= 0:
        says = say("its network membership expired on {0}", end)
        yield Problem("credential", "credential_ended", "fail", says)
    elif left_ms < NOTICE_MS_MIN or any(each.check == "credential" for each in findings):
        says = say("its network membership expires on {0}", end)
        yield Problem("credential", "credential_ending", "warn", says)
    if is_ahead(report, now_ms) if report else seen.written_ms > now_ms + AHEAD_MS:
        dated = formatters.day(report.written_ms if report else seen.written_ms)
        says = say("its clock is ahead of ours: it showed {0}", dated)
        yield Problem("clock", "clock_ahead", "warn", says)
    if report is None:
        says = say(
            "no status report has arrived: this place has only just started, or its computers "
            "need an update"
        )
        yield Problem("report", "no_report", "unknown", says)
        return
    if (row.news_ms or 0) - (reported_ms := _report_ms(report, now_ms)) >= SILENT_MS:
        says = say(
            "this place is active, but has sent no status report since {0}",
            formatters.day(reported_ms),
        )
        yield Problem("report", "report_old", "unknown", says)
    theirs, ours = version_order(report.health.version), version_order(version)
    if theirs and ours and theirs < ours:
        says = say("it runs an older version of the program, {0}", report.health.version)
        yield Problem("version", "version_old", "warn", says)


def _named(problems: Iterable[Problem], device: str) -> list[Problem]:
    return [replace(each, says=say("{0}: {1}", device, each.says)) for each in problems]


def _weight(problem: Problem) -> tuple[int, bool, int]:
    topic = TOPICS.index(problem.check) if problem.check in TOPICS else len(TOPICS)
    return STATES.index(problem.level), problem.check == "version", topic


def _urgency(row: PlaceRow) -> tuple[object, ...]:
    """By state and worst problem, then the longest silent; days, so that rows keep their order."""
    worst = [_weight(each) for each in row.problems[:1]]
    age = (row.news_ms or 0) // DAY_MS
    # A village that has lost its last computer needs help before those that have not started.
    state = "warn" if row.state == "revoked" and worst else row.state
    return STATES.index(state), not worst, worst, -len(row.problems), age, row.place
