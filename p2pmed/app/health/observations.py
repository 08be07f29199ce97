"""Gather what a running or a stopped node knows of other devices, and have their places judged.

For each device it reads a few rows and the last entry of its log, however long the history is.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any

from p2pmed.app.health.places import (
    Observed,
    PlaceRow,
    Prepared,
    judge_places,
    without_false_arrival,
)
from p2pmed.errors import CorruptRow, OutOfReach
from p2pmed.exports import running_version
from p2pmed.identity.credentials import place_covers
from p2pmed.identity.roles import Role
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.state import Readable
from p2pmed.mesh.colleagues import is_applicant, is_refused
from p2pmed.mesh.county import anchored_height
from p2pmed.mesh.expulsions import is_expelled
from p2pmed.mesh.health import REPORTS, Reported, last_report
from p2pmed.mesh.membership import MEMBER_TABLE, is_turned_away, revocation_of
from p2pmed.mesh.programs import version_of
from p2pmed.mesh.renewals import valid_until
from p2pmed.mesh.restore_gaps import RESTORE_GAPS
from p2pmed.replica.county_sync.device_news import DeviceNews, last_entry_times, last_news_from
from p2pmed.replica.ordering.block_time import TrustedTime
from p2pmed.values import asdict, replace
from p2pmed.world import Disk

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort


def observe(
    state: Readable,
    logs: AuthorLogs,
    disk: Disk,
    me: bytes,
    is_linked: Callable[[bytes], bool] = lambda device: False,
) -> Iterator[Observed]:
    """Every member but ``me``."""
    for device, row in MEMBER_TABLE.scan(state):
        if device == me:
            continue
        revocation = logs.find_intact(revocation_of(state, device)) if row.revoked else None
        written_ms, arrived_ms = last_entry_times(state, logs, disk, device)
        yield Observed(
            device=device,
            name=row.name,
            place=row.place,
            credential_ms=valid_until(state, device, row),
            version=version_of(state, device),
            revoked=row.revoked,
            is_put_out=is_expelled(state, row),
            revoked_ms=revocation.envelope.wall if revocation else 0,
            connected=is_linked(device),
            written_ms=written_ms,
            arrived_ms=arrived_ms,
            heard_ms=last_news_from(state, disk, device),
            report=_current_report(state, logs, device),
            is_restored=any(RESTORE_GAPS.scan(state, device))
            or len([*REPORTS.scan(state, device)]) > 1,
        )


def _current_report(state: Readable, logs: AuthorLogs, device: bytes) -> Reported | None:
    """A device's last report, without its wait for an anchor that has been written since."""
    report = last_report(state, device)
    if report is None:
        return None
    rest = tuple(each for each in report.health.findings if each.code != "successor_unseen")
    if rest == report.health.findings:
        return report
    with suppress(OutOfReach, CorruptRow):
        ends = (logs.entry(e.key, e.next_seq - 1) for e in logs.of_author(device) if e.next_seq)
        last = max(filter(None, ends), key=lambda each: each.envelope.hlc, default=None)
        if last and anchored_height(state, last.envelope.ledger):
            return replace(report, health=replace(report.health, findings=rest))
    return report


def observed_by(node: NodePort) -> Iterator[Observed]:
    """Every other member that a running node knows."""
    core = node.inner.core
    news = core.component(DeviceNews)
    return (
        replace(each, heard_ms=max(each.heard_ms, news.time_on_line(each.device)))
        for each in observe(node.state(), core.logs, node.desk.disk, node.key, news.is_linked)
    )


def county_places(
    devices: Iterable[Observed], disk: Disk, state: Readable, county: str, time: TrustedTime
) -> list[PlaceRow]:
    """The rows of a node, running or not, with the places whose kits it has made."""
    from p2pmed.app.provisioning.kits.answers import KitState
    from p2pmed.app.provisioning.kits.register import sites

    now_ms = time.machine_ms
    devices = map(without_false_arrival, devices) if time.leap_ms else devices
    found = list(sites(disk, state, county, now_ms))
    misused = (each.shown for each in found if each.shown.state is KitState.USED_TWICE)
    twice = {laptop.device for each in misused for laptop in each.laptops}
    waiting = set(filter(partial(_waits_for_answer, state), twice))
    refused = {key for each in found for key in each.refused if is_turned_away(state, key)}
    devices = (
        replace(
            each,
            shares_kit=each.device in twice,
            asks_to_join=each.device in waiting,
            is_turned_away=each.device in refused,
        )
        for each in devices
    )
    prepared = [
        Prepared(each.valid.place, each.shown.name, each.valid.made_ms)
        for each in found
        if each.valid and each.shown.state in (KitState.READY, KitState.EXPIRED)
    ]
    return judge_places(devices, prepared, now_ms=now_ms, version=running_version())


def places_of(node: NodePort) -> list[PlaceRow]:
    """The rows of a running node, with the villages that it adopted.

    A village that holds only its own part knows nothing recent of other places, and omits them.
    """
    scope, adoptions, desk = node.inner.core.scope, node.inner.adoptions, node.desk
    devices = [each for each in observed_by(node) if place_covers(scope.held, each.place)]
    own = {each.key for each in adoptions.nodes.values()}
    for office in adoptions.medical_offices().values():
        devices += (each for each in observed_by(office) if each.device not in own)
    return county_places(
        devices, desk.disk, node.state(), scope.own_place, node.inner.core.ledgers.time
    )


def watched_by(node: NodePort) -> list[PlaceRow]:
    """The rows that ``status``, ``doctor`` and the metrics show: none, except at a county."""
    is_county = node.has_medicine and Role.COUNTY in node.inner.core.scope.roles
    return places_of(node) if is_county else []


def as_json(rows: Iterable[PlaceRow]) -> list[dict[str, Any]]:
    """The rows as ``status`` and ``doctor`` give them."""
    return [
        asdict(row)
        | {"problems": [*map(asdict, row.problems)], "devices": [*map(asdict, row.devices)]}
        for row in rows
    ]


def _waits_for_answer(state: Readable, device: bytes) -> bool:
    return is_applicant(state, device) and not is_refused(state, device)
