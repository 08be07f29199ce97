"""Random commands, and a judge of merges and recoveries that shares no code with the product."""

from dataclasses import dataclass, field

import p2pmed

KEYS = "abcdef"
STEPS = ("set", "set", "add", "copy", "claim", "delete", "append", "file", "guard", "peek")
STEPS += ("same",)


def draw(dice, keys=KEYS):
    """A command: one to three steps, each with two keys."""
    count = dice.choice((1, 1, 2, 3))
    return [(dice.choice(STEPS), dice.choice(keys), dice.choice(keys)) for _ in range(count)]


def interpret(rows, listed, name, steps):
    """Most commands return nothing, so their outcomes cannot reveal a conflict."""
    result = None
    for step, one, other in steps:
        match step:
            case "set":
                rows[one] = name
            case "same":
                rows[one] = "same"
            case "add":
                rows["n" + one] = rows.get("n" + one, 0) + 1
            case "copy" if one in rows:
                rows[other] = f"{name}<{rows[one]}"[:40]
            case "claim":
                rows.setdefault(one, name)
            case "delete" if one in rows:
                del rows[one]
            case "append":
                rows[f"{one}/{len(listed(one + '/'))}"] = name
            case "file":
                rows[f"{other}:{rows.get(one)}"] = name
            case "guard" if one in rows:
                raise p2pmed.CommandFailed("taken")
            case "list":
                rows[one] = sum(1 for _ in rows)
            case "extend":
                rows[one] = f"{rows.get(one, '')} {name}"
            case "count":
                result = rows["n" + one] = rows.get("n" + one, 0) + 1
            case "swap":
                rows.get(one)
                rows[one] = name
            case "peek":
                result = rows.get(one)
    return result


class Random(p2pmed.Machine[int | str]):
    @p2pmed.command
    def run(self, name: str, steps: list[tuple[str, str, str]]) -> int | str | None:
        return interpret(self.rows, lambda start: list(self.scan(start)), name, steps)


class Traced:
    """One run of a call on a model's rows, which map a key to its value and its writer."""

    def __init__(self, rows, name, steps):
        self.before, self.touched, self.writes = dict(rows), set(), {}
        try:
            self.outcome = interpret(self, self.listed, name, steps)
        except p2pmed.CommandFailed:
            self.outcome, self.writes = "failed", {}
        rows.update({key: (value, name) for key, value in self.writes.items()})
        self.after = dict(rows)

    def found(self, key):
        return self.before.get(key, (None, None))

    def left(self, key):
        return self.writes.get(key, self.found(key)[0])

    def get(self, key, default=None):
        self.touched.add(key)
        return default if self.left(key) is None else self.left(key)

    __getitem__ = get

    def __contains__(self, key):
        return self.get(key) is not None

    def __setitem__(self, key, value):
        self.touched.add(key)
        self.writes[key] = value

    def __delitem__(self, key):
        self[key] = None

    def setdefault(self, key, value):
        if key not in self:
            self[key] = value

    def __iter__(self):
        return iter(self.listed(""))

    def listed(self, start):
        keys = [key for key in {*self.before, *self.writes} if key.startswith(start)]
        return [key for key in keys if self.left(key) is not None and key in self]


@dataclass
class Side:
    """A ledger as the model has it."""

    rows: dict = field(default_factory=dict)
    calls: list = field(default_factory=list)

    def values(self):
        return {key: value for key, (value, _) in self.rows.items() if value is not None}


class Judge:
    def __init__(self):
        self.steps, self.runs, self.times = {}, {}, {}

    def run(self, side, name, steps=None):
        """Note that a call was answered, or ran again; returns its outcome."""
        traced = Traced(side.rows, name, self.steps.setdefault(name, steps))
        traced.name, traced.known = name, set(side.calls)
        self.runs.setdefault(name, []).append(traced)
        side.calls.append(name)
        return traced.outcome

    def check(self, side, rows, reports, resolved=()):
        """Judge the ledger that is left by its rows, its open reports, and those resolved."""
        assert rows == side.values(), "the calls ran once each, in order"
        told = [(call.arguments["name"], call) for call in (*reports, *resolved)]
        for name in side.calls:
            own = [call for each, call in told if each == name]
            first, *later = self.runs[name]
            for key, value in first.writes.items():
                is_kept = rows.get(key) == value or self.successors(name, key)
                is_told = any(self.shows(call, key, value) for _, call in told)
                is_unsure = any(all(row.first is None for row in call.rows) for call in own)
                assert is_kept or is_told or is_unsure, f"{name} lost {key}={value} in silence"
            if later and self.differ(first, later[-1]):
                assert own, f"{name} found other rows in silence"
            if not any(self.had_other_writers(first, each) for each in later):
                earlier = ((key, e) for key in first.writes for e in self.leading_to(name, key))
                has_cause = any(self.runs[e.name][0].found(k) != e.found(k) for k, e in earlier)
                has_cause = has_cause or any(self.lost_after(name, key) for key in first.writes)
                assert has_cause or not own, f"{name} was reported without a cause"
            for call in own:
                self.check_values(call, first, later)

    def check_latest(self, reports):
        """After one merge or return: a key is reported once, with each side's last write of it."""
        for call in reports:
            name = call.arguments["name"]
            unknown = {row.key for row in call.rows if row.first is None}
            assert not unknown & self.runs[name][0].writes.keys(), "a wrong doubt"
            for key in {row.key for row in call.rows} & self.runs[name][0].writes.keys():
                left = self.runs[name][-1].after.get(key)
                for each in self.successors(name, key):
                    first, *later = self.runs[each]
                    is_next = later and first.found(key)[1] == name
                    is_next = is_next and later[-1].before.get(key) == left
                    assert not is_next, f"a wrong value: {each} has replaced {name}'s {key}"

    def successors(self, name, key):
        """The calls that replaced a call's write, and had seen it."""
        value = self.runs[name][0].writes[key]
        firsts = (runs[0] for runs in self.runs.values() if name in runs[0].known)
        return [run.name for run in firsts if key in run.writes and run.found(key)[0] == value]

    def leading_to(self, name, key):
        """The later runs of the calls whose writes of a key led to this call's."""
        followed = []
        while writing := [r for r in (self.runs[name][0], self.runs[name][-1]) if key in r.writes]:
            if not (name := writing[0].found(key)[1]) or name in followed:
                break
            followed.append(name)
            for run in self.runs[name][1:]:
                yield run
                if writer := run.found(key)[1]:  # its own side's, if a recovery ran this again
                    yield from self.runs[writer][1:]

    def lost_after(self, name, key):
        """The calls that wrote a key after this one, and that a recovery ran again before it."""
        before = {each for run in self.runs[name][1:] for each in run.known}
        firsts = (self.runs[each][0] for each in before)
        return [run.name for run in firsts if name in run.known and key in run.writes]

    def hosts_write(self, name, key):
        """What the imported writes of a key that end with this call's have replaced."""
        found = None, name
        while found[1] and self.runs[found[1]][1:]:
            found = self.runs[found[1]][-1].found(key)
        return found

    def returned_before(self, name, key):
        """The later runs of those calls, and of the ones that led to them."""
        for each in self.lost_after(name, key):
            yield from (*self.runs[each][1:], *self.leading_to(each, key))

    def shows(self, call, key, value):
        rows = (row for row in call.rows if row.key == key)
        return any(each and each.value == value for row in rows for each in (row.first, row.other))

    def differ(self, first, again):
        replaced = {key for key in first.writes if self.successors(first.name, key)}
        writers = (e for e in first.known if self.runs[e][1:])
        # A recovery has reversed two writes of such a key, and ``check`` looks for the later one.
        replaced |= {
            k for e in writers for k in first.writes if first.name in self.lost_after(e, k)
        }
        keys = (first.touched | again.touched) - replaced
        return first.outcome != again.outcome or any(first.left(k) != again.left(k) for k in keys)

    def had_other_writers(self, first, again):
        return any(first.found(key) != again.found(key) for key in first.touched | again.touched)

    def check_values(self, call, first, later):
        name = call.arguments["name"]
        assert (call.first.value if call.first.what == "returned" else "failed") == first.outcome
        for row in call.rows:
            own = [name, *self.lost_after(name, row.key)]
            firsts = {e: self.runs[e][0].left(row.key) for e in own}
            assert row.first is None or row.first.value in firsts.values(), "a wrong value"
            runs = [*later, *self.leading_to(name, row.key), *self.returned_before(name, row.key)]
            found = [run.found(row.key) for run in runs]
            found.append(self.hosts_write(name, row.key))
            nows = [run.left(row.key) for run in later]
            if row.key in first.writes and any(row.key not in run.writes for run in later):
                ran = (run for runs in self.runs.values() for run in runs)
                found += [run.after[row.key] for run in ran if row.key in run.writes]
                nows.append(row.other.value)  # it is as it stood when the caller spoke
            writers = [writer for value, writer in found if value == row.other.value]
            assert writers, "a wrong value"
            assert row.now.value in nows, "a wrong value"
            if self.times:
                assert row.other.time_ms in map(self.times.get, writers), "a wrong time"
                if row.first and row.key in first.writes:
                    times = [self.times[e] for e in own if firsts[e] == row.first.value]
                    assert row.first.time_ms in times, "a wrong time"
