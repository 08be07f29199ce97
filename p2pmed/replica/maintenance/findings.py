"""Findings: what needs a person's attention at a node, each with what to do about it.

``judge`` holds every threshold and every sentence. ``doctor``, ``status``, the pages and the
metrics only show its result, so they cannot disagree. A finding is worked out from the present
``Facts`` whenever somebody asks, and so ends by itself when its cause does.

``facts_of`` gathers what the core knows. The driver adds what only the machine knows, such as free
room and backups (``node/status/findings.py``); a simulator can fill those in itself.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import date, timedelta
from typing import TYPE_CHECKING, Any, Final, Literal

from p2pmed.errors import CorruptRow
from p2pmed.identity.credentials import open_credential
from p2pmed.identity.keys import short_id
from p2pmed.identity.roles import Role
from p2pmed.ledger.stored_blocks import DurableState, newest_time_ms
from p2pmed.mesh.membership import member
from p2pmed.mesh.renewals import has_renewer, valid_until
from p2pmed.replica.county_sync.anchors.anchor_tracker import COUNTY_ROLES, county_heard_ms
from p2pmed.replica.county_sync.sync_times import CLOCKS_APART_MS, Received, received_on
from p2pmed.replica.logs.key_backfill import count_missing
from p2pmed.replica.maintenance.damage import DROPPED_MS, NOTES_MAX, Damage, damage_on, sound_row
from p2pmed.replica.membership.vote_keys import WENT_BACK
from p2pmed.replica.network.gossip import GossipDriver
from p2pmed.replica.ordering.rule_outlines import RuleOutlines
from p2pmed.sentences import say, say_as
from p2pmed.values import Value, replace
from p2pmed.world import Disk, Space, World

if TYPE_CHECKING:
    from p2pmed.replica.interface import Core

DAY_MS: Final = 86_400_000
MIB: Final = 1024 * 1024
SPACE_FAIL_BYTES: Final = 64 * MIB
SPACE_WARN_BYTES: Final = 512 * MIB
LEAD_WAITED_MS: Final = DAY_MS
"""A ledger that is no further ahead of the clock is waited for."""
BACKUP_MS: Final = 7 * DAY_MS
COUNTY_SILENT_MS: Final = 30 * DAY_MS
NOTICE_MS_MIN: Final = 30 * DAY_MS
NOTICE_BY_BUNDLE_MS: Final = 60 * DAY_MS
NOTICE_BY_HAND_MS: Final = 180 * DAY_MS
"""How long before its end a credential is mentioned: at most for a third of its life."""
VILLAGES_NAMED: Final = 5
EARLY: Final = b"bundle.early."
"""Begins the rows of ``app/drives/early_entries.py``."""
COUNTY_REFUSES: Final = b"drives.county refuses."
"""The row of ``app/drives/refusals.py``."""

Level = Literal["fail", "warn"]


class NodeFinding(Value):
    """One thing that needs a person's attention."""

    check: str
    """The topic, such as ``backup``; ``doctor`` prints it in its second column."""
    code: str
    """A stable name for programs, such as ``backup_old``."""
    level: Level
    """``fail``: work is stopped or records are at risk now. ``warn``: there is time to act."""
    says: str
    do: str

    def as_dict(self) -> dict[str, Any]:
        """As it appears in ``status`` and in ``doctor --json``."""
        return {name: getattr(self, name) for name in ("check", "code", "level", "says", "do")}


class Facts(Value, kw_only=True):
    """What findings are made from. The defaults give none; times are milliseconds since 1970."""

    now_ms: int
    """By this machine's clock."""
    neighbours_ms: int | None = None
    """By the median clock of this node and its connected peers, if it has any."""
    network_ms: int = 0
    ledger_ms: int = 0
    """When the network was made, and the time of the home ledger's last block."""
    last_used_ms: int | None = None
    """The last trusted time, if the clock has leapt since and nobody has confirmed the date."""
    credential_ms: tuple[int, int] | None = None
    """When this device's credential began, and when it ends."""
    renews_by_itself: bool = False
    revoked: bool = False
    refusal: NodeFinding | None = None
    """What the county's last drive said, if it refuses this device."""
    halted: str = ""
    assumes_rules: bool = False
    needs_earlier_class: bool = False
    muted: bool = False
    restored: bool = False
    discrepancies: int = 0
    has_medicine: bool = True
    county_heard_ms: int | None = None
    """``None`` where no county is expected."""
    bundle_waits: bool = False
    damage: Damage = Damage()
    keys_missing: int = 0
    """Own entries of the last week without their loose key, though nobody erased them."""
    # Only the driver knows the rest.
    free_bytes: int | None = None
    refuses_records: bool = False
    """The disk's reserve is spent."""
    needs_backup: bool = False
    backed_up_ms: int | None = None
    recoverable: bool = True
    has_colleagues: bool = False
    """Whether it shares its records with other laptops, by an admission."""
    reported: tuple[NodeFinding, ...] = ()
    """From the node's background tasks, such as a backup that failed."""


def judge(facts: Facts) -> list[NodeFinding]:
    """All findings, failures first."""
    checks = (_node, _clock, _credential, _disk, _damage, _backup, _county)
    found = [*(each for check in checks for each in check(facts)), *facts.reported]
    return sorted(found, key=lambda each: each.level != "fail")


# --- gathering ------------------------------------------------------------------------------


def facts_of(core: Core, world: World) -> Facts:
    """What a running core knows about itself."""
    identity, home, time = core.identity, core.home, core.ledgers.time
    facts = facts_on_disk(
        world.disk,
        now_ms=world.clock.wall_ms(),
        network=identity.network,
        chain=identity.chain,
        home=home.ledger if home else None,
    )
    halted = home.halted if home and not core.is_placing else ""
    return replace(
        facts,
        neighbours_ms=core.component(GossipDriver).common_wall() if core.links else None,
        network_ms=identity.manifest.created_ms,
        ledger_ms=home.chain.time_ms if home else 0,
        last_used_ms=time.accepted_ms if time.leap_ms else None,
        revoked=core.trust.is_revoked(core.me),
        halted=halted and (core.component(RuleOutlines).advice() or halted),
        assumes_rules=bool(home and home.assumes_rules),
        needs_earlier_class=bool(home and home.needs_earlier_class),
        muted=identity.muted and (home is None or home.seat is not None),
    )


def facts_on_disk(
    disk: Disk, *, now_ms: int, network: bytes, chain: Sequence[bytes], home: bytes | None
) -> Facts:
    """What a database says, whether or not its node runs; ``home`` is the node's ledger."""
    # The chain's signatures were checked when the device was enrolled, and are at each start.
    *issuers, own = (open_credential(c, network_id=network, verify=lambda *_: True) for c in chain)
    heard_ms = None
    if home is not None and COUNTY_ROLES.isdisjoint(own.roles):
        heard_ms = _county_news_ms(disk, home)
        if heard_ms is None and any(Role.COUNTY in each.roles for each in issuers):
            heard_ms = own.not_before
    end, by_itself = own.not_after, bool(issuers) and Role.COUNTY not in own.roles
    waits, keyless, refusal = False, 0, None
    with suppress(CorruptRow):  # damage is a finding of its own
        waits = bool(disk.scan(Space.LOCAL, EARLY, EARLY + b"\xff" * 73, limit=1))
        refusal = refusal_finding(disk.get(Space.LOCAL, COUNTY_REFUSES) or b"", own.subject)
        keyless = count_missing(disk, now_ms - DROPPED_MS, NOTES_MAX)
        state = DurableState(disk, home or bytes(32))
        if (known := member(state, own.subject)) is not None:
            end = max(end, valid_until(state, own.subject, known))
            if not by_itself and end - now_ms < NOTICE_BY_HAND_MS:
                by_itself = has_renewer(state, own.subject, known)
    return Facts(
        now_ms=now_ms,
        ledger_ms=newest_time_ms(disk, home) if home else 0,
        credential_ms=(own.not_before, end),
        renews_by_itself=by_itself,
        county_heard_ms=heard_ms,
        restored=sound_row(disk, Space.LOCAL, WENT_BACK) is not None,
        bundle_waits=waits,
        refusal=refusal,
        damage=damage_on(disk, now_ms),
        keys_missing=keyless,
    )


def _county_news_ms(disk: Disk, home: bytes) -> int | None:
    """The time of the last sync or, since a plain bundle names none, of the last certificate."""
    return max((received_on(disk) or Received()).time, county_heard_ms(disk, home) or 0) or None


# --- judging --------------------------------------------------------------------------------


_REVOKED: Final = NodeFinding(
    "node",
    "revoked",
    "fail",
    say("this computer has been blocked from the network"),
    say("record nothing more here, and ask whoever blocked this computer to set it up again"),
)


def refusal_finding(row: bytes, device: bytes) -> NodeFinding | None:
    """What a row ``COUNTY_REFUSES`` means for ``device``."""
    if row[8:] != b"kit_revoked":
        return _REVOKED if row[8:] else None
    says = say(
        "the county refuses this laptop's records: its set-up kit or invitation was cancelled"
    )
    do = say("go on recording; call the county, and read out this code: {0}", short_id(device))
    return NodeFinding("node", "kit_revoked", "fail", says, do)


EARLIER_CLASS: Final = NodeFinding(
    "node",
    "class_changed",
    "fail",
    say("this computer's data must be rebuilt, and this version of the program cannot do that"),
    say(
        "connect another computer, or restore a backup; or ask whoever looks after this computer "
        "to start the earlier versions in their order"
    ),
)


def _node(facts: Facts) -> Iterator[NodeFinding]:
    if refusal := _REVOKED if facts.revoked else facts.refusal:
        yield refusal
    if facts.halted:
        says = say("its ledger is halted: {0}", facts.halted)
        do = say("go on recording, and tell whoever looks after the county's computers")
        yield NodeFinding("node", "halted", "fail", says, do)
    elif facts.assumes_rules:
        says = say(
            "this computer cannot confirm records: its program lacks a part that the others have"
        )
        do = say("pass the class again, or start the other laptops with this version")
        yield NodeFinding("node", "rules_assumed", "warn", says, do)
    elif facts.needs_earlier_class:
        yield EARLIER_CLASS
    elif facts.muted:
        says = say("this computer was restored from a backup, and is still catching up")
        do = say("keep this computer running, near the clinic's other computers if there are any")
        yield NodeFinding("node", "not_voting", "warn", says, do)
    if facts.discrepancies:
        says = say("conflicting records that somebody must resolve: {0}", facts.discrepancies)
        do = say("staff who may resolve them can see them here: `p2pmed discrepancies`")
        if not facts.has_medicine:
            do = say("the program finds a machine's calls with `overturned()`, and resolves them")
        yield NodeFinding("node", "discrepancies", "warn", says, do)


def _clock(facts: Facts) -> Iterator[NodeFinding]:
    """At most one: setting the clock usually ends them all."""
    now, theirs = facts.now_ms, facts.neighbours_ms
    if theirs is not None and abs(now - theirs) > CLOCKS_APART_MS:
        says = say(
            "this computer's clock says {0}, but the other computers say {1}",
            _moment(now),
            _moment(theirs),
        )
        do = say("correct the date and time on whichever computer is wrong")
        yield NodeFinding("clock", "clocks_apart", "warn", says, do)
    elif now < facts.network_ms:
        says = say("the clock says {0}, which is before this network was set up", _moment(now))
        yield NodeFinding(
            "clock", "clock_behind", "fail", says, say("set this computer's date and time")
        )
    elif facts.last_used_ms is not None:
        says = say(
            "the clock says {0}, and this computer was last in use on {1}",
            _moment(now),
            _day(facts.last_used_ms),
        )
        do = say("set the clock if it is wrong; if the date is right: `p2pmed clock confirm DATE`")
        yield NodeFinding("clock", "clock_unconfirmed", "warn", says, do)
    elif now + CLOCKS_APART_MS < facts.ledger_ms:
        says = say(
            "the clock says {0}, but there are records dated {1} already",
            _moment(now),
            _moment(facts.ledger_ms),
        )
        do = say(
            "if this computer's date is wrong, correct it; if it is right, those records were "
            "dated by a wrong clock, so confirm the date: `p2pmed clock confirm DATE`"
        )
        if facts.ledger_ms - now <= LEAD_WAITED_MS:
            do = say(
                "if this clock is wrong, correct it; if it is right, do nothing: this warning "
                "ends within a day"
            )
        yield NodeFinding("clock" if theirs is None else "ledger", "ledger_ahead", "fail", says, do)


def _credential(facts: Facts) -> Iterator[NodeFinding]:
    if facts.credential_ms is None or facts.revoked:
        return
    begin, end = facts.credential_ms
    left = end - _common_ms(facts)
    if facts.renews_by_itself:
        notice = NOTICE_BY_BUNDLE_MS
        do = say(
            "connect to the computer that added this one, or exchange records with it by USB "
            "drive; the membership then renews automatically: `p2pmed drives exchange`"
        )
    else:
        notice = NOTICE_BY_HAND_MS
        do = say(
            "plug in the USB drive with the network's master key, renew the membership, and "
            "restart this computer: `p2pmed laptops renew`"
        )
    if left <= 0:
        says = say("this computer's network membership expired on {0}", _day(end))
        yield NodeFinding("credential", "credential_ended", "fail", says, do)
    elif left < max(NOTICE_MS_MIN, min(notice, (end - begin) // 3)):
        says = say("this computer's network membership expires on {0}", _day(end))
        yield NodeFinding("credential", "credential_ending", "warn", says, do)


def _disk(facts: Facts) -> Iterator[NodeFinding]:
    free = facts.free_bytes
    if facts.refuses_records:
        says = say("the disk was full, so this computer cannot save new records")
        do = say("free some disk space, then restart this computer")
        yield NodeFinding("disk", "disk_full", "fail", says, do)
    elif free is not None and free < SPACE_WARN_BYTES:
        says = say("only {0} MB are free on the disk", free // 1_000_000)
        do = say("free some disk space; a computer with a full disk cannot save new records")
        yield NodeFinding(
            "disk", "disk_low", "fail" if free < SPACE_FAIL_BYTES else "warn", says, do
        )


def _damage(facts: Facts) -> Iterator[NodeFinding]:
    damage = facts.damage
    if damage.entries:
        says = say("records that are damaged on this disk and cannot be read: {0}", damage.entries)
        do = say(
            "to repair the records, plug in the backup drive, connect to another computer, or "
            "exchange a USB drive with the county. Keep your older backups until then"
        )
        yield NodeFinding("damage", "damaged_entries", "fail", says, do)
    if damage.lost:
        says = say(
            "damaged records that are not in any backup: {0}. All other records are intact",
            damage.lost,
        )
        do = say("exchange a USB drive with the county; then enter again whatever is still missing")
        yield NodeFinding("damage", "entries_lost", "warn", says, do)
    if facts.keys_missing:
        says = say(
            "records that cannot be read, because the key to open them is missing: {0}",
            facts.keys_missing,
        )
        do = say(
            "connect to the other computers, which may have the keys. Enter again whatever still "
            "cannot be read, and erase the old record: `p2pmed erase record`"
        )
        yield NodeFinding("damage", "keys_missing", "warn", says, do)
    if damage.rows:
        says = say("damaged data that a restart repairs: {0}", damage.rows)
        yield NodeFinding("damage", "damaged_rows", "fail", says, say("restart this computer"))
    if damage.dropped:
        says = say("damage has destroyed settings or drafts that only this computer had")
        do = say(
            "plug in the backup drive; then check the stock, unfinished visits and the modem for "
            "text messages"
        )
        yield NodeFinding("damage", "rows_dropped", "warn", says, do)
    if damage.lasting:
        says = say("damaged data that this computer could not repair: {0}", damage.lasting)
        do = say("rename this computer's p2pmed folder, start again, and restore a backup")
        yield NodeFinding("damage", "damage_lasting", "fail", says, do)


def _backup(facts: Facts) -> Iterator[NodeFinding]:
    made = facts.backed_up_ms
    if facts.needs_backup and made is None:
        says = say("this computer was never backed up")
        if facts.restored:
            says = say("this computer was not backed up since it was restored or set up")
        do = say("plug in a USB drive, then: `p2pmed drives add`")
        yield NodeFinding("backup", "backup_none", "warn", says, do)
    # In either direction: a backup that a wrong clock dated ahead may be of any age.
    elif facts.needs_backup and made is not None and abs(facts.now_ms - made) > BACKUP_MS:
        says = say("the last backup was made on {0}", _day(made))
        do = say("plug in the backup drive and wait a minute; for a new drive: `p2pmed drives add`")
        yield NodeFinding("backup", "backup_old", "warn", says, do)
    if not facts.recoverable:
        says = say("if this computer is lost, nobody can read its patients' records again")
        if facts.has_colleagues:
            says = say("if this computer is lost, records that only it can read are lost too")
        do = say("write down this computer's recovery words: `p2pmed recovery words`")
        yield NodeFinding("recovery", "no_recovery_words", "warn", says, do)


def _county(facts: Facts) -> Iterator[NodeFinding]:
    """An idle county writes nothing, so its silence counts only if work was done here since."""
    received = facts.county_heard_ms
    if received is not None and facts.ledger_ms > received < _common_ms(facts) - COUNTY_SILENT_MS:
        says = say("no records have arrived from the county since {0}", _day(received))
        do = say(
            "send the county your records on a USB drive, and import its answer: `p2pmed drives "
            "exchange`"
        )
        yield NodeFinding("county", "county_silent", "warn", says, do)
    if facts.bundle_waits:
        says = say("records from a USB drive cannot be used until an earlier batch arrives")
        do = say(
            "import the earlier batch, or ask the sender for a complete new one: `p2pmed drives "
            "exchange`"
        )
        yield NodeFinding("bundle", "bundle_waits", "warn", says, do)


def village_limit(count: int, most: int, turned_away: list[bytes]) -> Iterator[NodeFinding]:
    """The finding of a county that has used nine tenths of ``mesh.villages_max``."""
    if 10 * count < 9 * most:
        return
    says = say(
        "{0} villages, and the limit is {1}: the county cannot confirm records for any more "
        "villages",
        count,
        most,
    )
    if turned_away:
        named = ", ".join(each.hex()[:12] for each in turned_away[:VILLAGES_NAMED])
        more = ", ..." if turned_away[VILLAGES_NAMED:] else ""
        says += say("; meshes turned away since the start: {0}", named + more)
    do = say("raise mesh.villages_max in p2pmed.toml, and restart")
    yield NodeFinding("villages", "villages_limit", "fail" if count >= most else "warn", says, do)


def failure(check: str, code: str, what: str, error: Exception) -> NodeFinding:
    """The finding for a task that ``error`` has stopped; ``what`` says what is left undone."""
    hint = getattr(error, "hint", "") or say("the program will try again automatically")
    return NodeFinding(check, code, "fail", say("{0}: {1}", what, error), hint)


def _common_ms(facts: Facts) -> int:
    """The time by this machine and its neighbours together: one clock may be years off."""
    return facts.now_ms if facts.neighbours_ms is None else facts.neighbours_ms


def _day(moment_ms: int) -> str:
    days = min(max(0, moment_ms // DAY_MS), (date.max - date(1970, 1, 1)).days)
    return say_as("day", (date(1970, 1, 1) + timedelta(days)).isoformat())


def _moment(moment_ms: int) -> str:
    hours, minutes = divmod(moment_ms % DAY_MS // 60_000, 60)
    return f"{_day(moment_ms)} {hours:02}:{minutes:02} UTC"
