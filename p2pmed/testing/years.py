"""Five years of two lone clinics and a lone county, joined only by bundles.

Bundles come late, twice or never. Disks are lost and restored from any backup, credentials expire,
clocks go wrong and rows rot. Besides giving care, people do only what the findings tell them
(``replica/maintenance/findings.py``), and on some days not even that.

At the end faults cease and people follow the findings until none is left. Then every entry of care
that is on any surviving disk must count exactly once, at its own device and at the county.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any, Final

from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.author_log import entry_row_key
from p2pmed.ledger.drafts import Draft
from p2pmed.mesh.time_reset import TimeSet
from p2pmed.replica import events
from p2pmed.replica.maintenance.damage import DROPPED_MS, wanted_rows
from p2pmed.replica.maintenance.findings import Facts, facts_of, judge
from p2pmed.testing.clock import seeded_random
from p2pmed.testing.defect_patches import (
    Defects,
    InjectedDefect,
    patch_instead,
    patch_to_skip,
    sown,
)
from p2pmed.testing.scenario import SeedOptions, SeedReport, Step, report_of
from p2pmed.testing.simulation import SimNode
from p2pmed.testing.years_world import (
    FLUSHED_MS,
    Backup,
    Bundle,
    Give,
    LoneDevices,
    Note,
    Receive,
    steps_of,
    tally,
)
from p2pmed.values import replace
from p2pmed.wire.codec import Wire
from p2pmed.world import Space

DAYS: Final = 5 * 365
WORKING_DAYS: Final = 20
"""Those on which something is played; on all others every device is off."""
CLOSING_MS: Final = 4_000
"""How long a device stays on after the day's work."""
ROUNDS_MAX: Final = 5
"""Of bundles there and back, after the last fault."""
FAULTS: Final = ("lost disk",) * 4 + ("wrong clock", "rotten row") * 2 + ("power cut",) + ("",) * 8
FATES: Final = ("soon", "soon", "soon", "late", "twice", "never")
_LOSS_ALARM: Final = "entries_lost"
"""A finding that stays for a week, whatever people do."""
RELEASED_SHARE: Final = 0.2
"""Of the seeds: their first restore is made as by 0.3.0, and forks the ledger."""


class Years:
    """One seed."""

    def __init__(self, seed: int) -> None:
        self.seed = seed
        self.sim = sim = LoneDevices(seed)
        self.dice = dice = seeded_random(seed, "years")
        self.county = sim.add_device("county", "county", "shan", dice.choice((730, 1_095)))
        self.clinics = [
            sim.add_device(name, "clinic", f"shan/{name}", dice.choice((200, 365, 1_095)))
            for name in ("mu", "tam")
        ]
        self.devices = [self.county, *self.clinics]
        self.backups: dict[SimNode, list[Backup]] = {node: [] for node in self.devices}
        self.post: list[tuple[int, SimNode, SimNode, Bundle]] = []
        """Bundles on their way: when each can arrive, its sender and its receiver."""
        self.written: dict[bytes, SimNode] = {}
        """Entries of care, with their authors."""
        self.items: dict[int, list[bytes]] = {}
        """The steps of each item so far: nobody repeats one that a lost disk took along."""
        self.awake_ms = 0
        self._is_released = dice.random() < RELEASED_SHARE
        self._is_calm = False

    def drawn(self) -> Iterator[Step]:
        """The working days."""
        for day in sorted(self.dice.sample(range(1, DAYS), WORKING_DAYS)):
            fault, device = self.dice.choice(FAULTS), self.dice.randrange(len(self.devices))
            yield {"day": day, "device": device, "fault": fault}

    def play(self, steps: tuple[Step, ...]) -> None:
        """The five years, and the calm after them."""
        self._meet()
        for step in steps:
            self.dice = seeded_random(self.seed, f"day {step['day']}")
            self.sim.run_for(max(0, step["day"] * DAY_MS - self.sim.now))
            self._day(self.devices[step["device"]], step["fault"])
        self._calm()

    def _meet(self) -> None:
        """The laptops are set up at the county's office, and hear of it there."""
        self.sim.switch_on(self.county)
        bundle = self.sim.export(self.county)
        self.sim.switch_off(self.county)
        for clinic in self.clinics:
            self.sim.switch_on(clinic)
            self.sim.take_in(clinic, bundle)
            self.sim.switch_off(clinic)

    # --- one day of one device ----------------------------------------------------------------

    def _day(self, node: SimNode, fault: str) -> None:
        sim, dice, began = self.sim, self.dice, self.sim.now
        self._strike(node, fault)
        chores: list[Callable[[SimNode], object]] = [
            self._give_care,
            self._give_care,
            self._open_post,
        ]
        if dice.random() < 0.8:
            chores.append(self._follow_findings)
        dice.shuffle(chores)
        sim.switch_on(node)
        for chore in chores:
            sim.run_for(dice.choice((FLUSHED_MS, FLUSHED_MS, 1_000, CLOSING_MS)))
            if node.up:
                chore(node)
        if fault == "power cut":
            sim.run_for(dice.randrange(1_500))
            sim.crash(node)
        else:
            sim.run_for(CLOSING_MS)
        sim.switch_off(node)
        self.awake_ms += sim.now - began

    def _strike(self, node: SimNode, fault: str) -> None:
        sim, dice, backups = self.sim, self.dice, self.backups[node]
        if fault == "wrong clock":
            sim.jump_clock(node, dice.choice((-3_000, -200, -10, 10, 200, 3_000)) * DAY_MS)
        elif fault == "lost disk" and backups:
            sim.struck(fault)
            sim.restore(node, dice.choice(backups), as_released=self._is_released)
            self._is_released = False
            if dice.random() < 0.3:  # the drive with a newer backup is plugged in
                self.post.append((0, node, node, backups[-1].entries))
        elif fault == "rotten row" and backups and sim.switch_on(node):
            logs, saved = node.core.logs, backups[-1].entries.logs
            held = [
                entry_row_key(log.number, seq)
                for log in logs
                for seq in saved.get(log.key, ())
                if seq < log.durable_next
            ]
            own = filter(
                None, (logs.find_intact(n) for n, by in self.written.items() if by is node)
            )
            notes = [
                (logs.author_log(each.log_key), each.seq)
                for each in own
                if each.kind == "years.note"
            ]
            newest = [entry_row_key(log.number, seq) for log, seq in notes[-1:] if log]
            sim.switch_off(node)
            spaces = {space: node.disk.durable_scan(space, b"") for space in Space}
            rows = {space: [key for key, _ in each] for space, each in spaces.items()}
            rows[Space.ENTRY] = newest if len(held) % 2 else held  # that may have no copy
            space = dice.choice([each for each in (*Space, Space.ENTRY, Space.BLOCK) if rows[each]])
            sim.rot(node, space, dice.choice(rows[space]))

    def _give_care(self, node: SimNode) -> None:
        state = node.core.overlay.state()
        own = [
            item
            for item, steps in self.items.items()
            if self.written[steps[0]] is node and steps_of(state, item) == len(steps)
        ]
        if own and self.dice.random() < 0.75:
            item = self.dice.choice(own)
            steps = self.items[item]
            steps += self._write(node, Give(item, len(steps)), steps[-1])
        elif ids := self._write(node, Receive(len(self.items))):
            self.items[len(self.items)] = ids
            self._write(node, Note(len(self.items)), *ids)

    def _write(self, node: SimNode, body: Wire, *refs: bytes) -> list[bytes]:
        request = self.sim.submit(node, Draft(body=body, refs=refs))
        self.sim.run_until(lambda: request in self.sim.replies, FLUSHED_MS)
        reply = self.sim.replies.get(request)
        ids = [entry.id for entry in reply.entries] if reply else []
        self.written |= dict.fromkeys(ids, node)
        return ids

    # --- bundles ------------------------------------------------------------------------------

    def _send(self, node: SimNode, to: SimNode) -> None:
        fate = "soon" if self._is_calm else self.dice.choice(FATES)
        if fate != "soon":
            self.sim.struck(f"bundle {fate}")
        late = self.sim.now + self.dice.randrange(DAYS // 2) * DAY_MS
        times = {"soon": (0,), "late": (late,), "twice": (0, late), "never": ()}[fate]
        bundle = self.sim.export(node)
        self.post += [(at, node, to, bundle) for at in times]

    def _open_post(self, node: SimNode) -> None:
        """Import what has arrived; the county answers each clinic that wrote."""
        due = [each for each in self.post if each[2] is node and each[0] <= self.sim.now]
        self.post = [each for each in self.post if not any(each is one for one in due)]
        for *_, bundle in due:
            self.sim.take_in(node, bundle)
        senders = [each for each in self.clinics if any(one[1] is each for one in due)]
        if node is self.county and senders:
            self.sim.run_for(CLOSING_MS)
            for clinic in senders if node.up else ():
                self._send(node, clinic)

    # --- what the findings say ----------------------------------------------------------------

    def _facts(self, node: SimNode) -> Facts:
        backups = self.backups[node]
        return replace(
            facts_of(node.core, self.sim.world_of(node)),
            needs_backup=True,
            backed_up_ms=backups[-1].made_ms if backups else None,
        )

    def _follow_findings(self, node: SimNode) -> list[str]:
        """Do what the first finding says, and look again; those that are left in the end."""
        done: set[str] = set()
        while node.up:
            facts = self._facts(node)
            codes = [each.code for each in judge(facts)]
            if (code := next((each for each in codes if each not in done), None)) is None:
                return codes
            done.add(code)
            self._follow(node, code, facts)
        return ["not running"]

    def _follow(self, node: SimNode, code: str, facts: Facts) -> None:
        sim = self.sim
        match code:
            case "clock_behind" | "clock_unconfirmed" | "ledger_ahead":
                self._confirm_date(node)
            case "backup_none" | "backup_old":
                self.backups[node].append(sim.back_up(node))
            case "credential_ending" | "credential_ended" if not facts.renews_by_itself:
                sim.switch_off(node)
                sim.enrol_again(node, 1_095)
                sim.switch_on(node)
            case "credential_ending" | "credential_ended" | "county_silent" | "entries_lost":
                self._send(node, self.county)
            case "damaged_entries":
                for backup in self.backups[node]:
                    sim.take_in(node, backup.entries, whole=True)
                if node.replica is not None:
                    node.replica.scrubbing.give_up(wanted_rows(node.disk))
                sim.flush(node)
            case "damaged_rows":
                sim.switch_off(node)
                sim.switch_on(node)
            case "not_voting" | "halted":
                sim.run_for(CLOSING_MS)

    def _confirm_date(self, node: SimNode) -> None:
        """Set the clock by a calendar, then ``p2pmed clock confirm``."""
        node.clock.offset_ms = 0
        self.sim.command(node, events.ConfirmClock)
        for _ in range(2):
            self.sim.run_for(FLUSHED_MS)
            if node.home is not None and node.home.chain.time_ms > node.clock.wall_ms() + DAY_MS:
                self.sim.submit(node, Draft(body=TimeSet(node.clock.wall_ms() // DAY_MS)))
        self.sim.run_for(FLUSHED_MS)

    # --- the end ------------------------------------------------------------------------------

    def _calm(self) -> None:
        sim, self._is_calm = self.sim, True
        sim.run_for(max(0, DAYS * DAY_MS - sim.now) + DROPPED_MS)
        began = sim.now
        self.post = [(0, *each[1:]) for each in self.post]
        for node in self.devices:
            sim.switch_on(node)
        surviving = [name for name in self.written if any(_holds(n, name) for n in self.devices)]
        faults = ["not played"]
        for _ in range(ROUNDS_MAX):
            left = [(node, code) for node in self.devices for code in self._follow_findings(node)]
            faults = [
                f"findings end: {node.name}: {code}" for node, code in left if code != _LOSS_ALARM
            ]
            faults += self._miscounted(surviving)
            if not faults or not all(node.up for node in self.devices):
                break
            self.post = [each for each in self.post if each[2] is not self.county]
            for clinic in self.clinics:
                self._send(clinic, self.county)
            for node in self.devices:
                self._open_post(node)
            sim.run_for(CLOSING_MS)
        for fault in faults:
            sim.violated(*fault.split(": ", 1))
        self.awake_ms += sim.now - began

    def _miscounted(self, surviving: list[bytes]) -> Iterator[str]:
        for name in surviving:
            for node in dict.fromkeys((self.written[name], self.county)):
                count = tally(node.home.chain.state, name) if node.home else 0
                if count != 1:
                    promise = "nothing counts twice" if count else "nothing that survived is lost"
                    yield f"{promise}: {node.name}: {name.hex()[:12]} of {self.written[name].name}"


def _holds(node: SimNode, entry_id: bytes) -> bool:
    return node.replica is not None and node.replica.logs.find_intact(entry_id) is not None


_RESTORING: Final = "p2pmed.replica.membership.restart:Restart"
_LOST: Final = "nothing that survived is lost"


DEFECTS: Final = Defects(found_within=5)


@DEFECTS.add(
    "restored seat signs on",
    "a restored seat without others never continues its ledger",
    "0.3.0",
    "no height is signed twice",
)
@patch_instead(_RESTORING, "restart")
def _signs_on(self: Any, effects: Any, home: Any) -> None:
    self._ledgers.recovered(effects)
    self._ledgers.live_in(home.founding, resumed=True)


DEFECTS.add(
    "nothing reclaimed",
    "what a restored device spent before the loss counts when it turns up",
    "0.3.0",
    _LOST,
    patch_to_skip(_RESTORING, "_reclaim"),
)
DEFECTS.add(
    "other branch awaited",
    "a county executes the successor of a forked ledger",
    "0.3.0",
    _LOST,
    patch_to_skip("p2pmed.replica.transfer.chains:LedgerChains", "is_forked", answer=False),
    found_within=29,
)
DEFECTS.add(
    "nothing renewed",
    "a credential is renewed at a contact with its issuer",
    "0.3.0",
    "findings end",
    patch_to_skip("p2pmed.replica.membership.renewal:CredentialRenewal", "renew"),
)
DEFECTS.add(
    "lapsed care refused",
    "care that was given during a lapse counts after the renewal",
    "0.3.0",
    _LOST,
    patch_to_skip("p2pmed.mesh.machine", "note_lapsed"),
)
DEFECTS.add(
    "expiry unannounced",
    "the end of a credential is a finding",
    "0.3.0",
    _LOST,
    patch_to_skip("p2pmed.replica.maintenance.findings", "_credential", answer=()),
)


def play(seed: int, options: SeedOptions) -> SeedReport:
    """The scenario ``years``."""
    with sown(DEFECTS[options.planted] if options.planted else InjectedDefect()):
        years = Years(seed)
        story = tuple(years.drawn()) if options.steps is None else options.steps
        years.play(story)
    sim = years.sim
    report = report_of(sim, "years", away_ms=sim.now - years.awake_ms, story=story)
    return replace(report, commits=sim.blocks, acknowledged=len(years.written))
