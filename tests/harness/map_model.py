"""A model of a shared map, which judges the simulator's nodes.

It shares no code with the product's merge: a write has the set of writes that its node held, in
place of a version vector, and values are plain dicts.
"""

import json
from dataclasses import dataclass
from random import Random

from p2pmed.ledger.drafts import Draft
from p2pmed.mesh.maps.edits import MapEditor
from p2pmed.mesh.maps.reader import MapReader
from p2pmed.mesh.maps.rows import writer_of
from p2pmed.mesh.maps.rules import MAP_WRITE, MapWrites
from p2pmed.node.maps.owners import mesh_parts, village_parts

KEYS, FIELDS, NAME = ("k1", "k2", "k3"), ("a", "b", "c"), "board"
REMOVED = None


@dataclass(eq=False)
class Write:
    key: str
    value: dict | None
    changed: set | None
    """``None`` for the whole value."""
    seen: set
    entry: object = None
    owner: object = None

    def gives(self, name):
        return self.changed is None or name in self.changed

    def field(self, name):
        return (self.value or {}).get(name, REMOVED)

    def rank(self, value):
        entry = self.entry
        return value is not None, entry.envelope.wall, writer_of(self.owner, entry.log_key)


def expected(writes):
    """The value that these writes of one key lead to, and what is lost: ``(field, value)``."""
    heads = [w for w in writes if not any(w in other.seen for other in writes)]
    present = [w for w in heads if w.value is not None]
    if not present:
        return None, set()
    value = dict(max(present, key=lambda w: w.rank(w.value)).value)
    lost = {("deleted", None)} if len(present) < len(heads) else set()
    for name in FIELDS:
        giving = [w for w in writes if w.gives(name)]
        current = [w for w in giving if not any(w in other.seen for other in giving)]
        # A write of the whole value makes no claim about the fields that it lacks.
        current = [w for w in current if w.changed is not None or w.field(name) is not REMOVED]
        if current:
            value[name] = max(current, key=lambda w: w.rank(w.field(name))).field(name)
            lost |= {(name, w.field(name)) for w in current if w.field(name) != value[name]}
    return {name: each for name, each in value.items() if each is not REMOVED}, lost


def shown(reader, key):
    """The same, as a node has it."""
    state = reader.key_state(key)
    if state is None or not state.value():
        return None, set()
    lost = set()
    for change in state.lost_changes():
        other = json.loads(change.value) if change.value else None
        lost |= {(name, other.get(name)) for name in change.fields} or {("deleted", None)}
    return json.loads(state.value()), lost


def reader_at(node, place=None):
    core, state = node.core, node.core.overlay.state()
    parts = mesh_parts(core, state) if place is None else village_parts(core, state, place)
    return MapReader(state, parts, NAME)


class MapModel:
    """Writes at random, and compares what nodes show with what their writes must lead to."""

    def __init__(self, simulation, dice: Random):
        self.simulation, self.dice, self.writes = simulation, dice, []
        self.conflicts = self.comparisons = 0
        self._editor = MapEditor(dict[str, int])

    def held_by(self, node):
        """The writes in the node's logs, whether or not their bytes have expired."""
        ends = {log.key: log.next_seq for log in node.core.logs}  # flushed or not
        return [w for w in self.writes if w.entry.seq < ends.get(w.entry.log_key, 0)]

    def can_write(self, node):
        if not node.up or node.home is None or node.core.is_placing:
            return False
        rules = node.core.machine.under(node.home.chain.rules)
        return rules is not None and rules.registry.find(MAP_WRITE.name, 1) is not None

    def write(self, node, counted):
        """Change a key at ``node``, for which just the writes ``counted`` count."""
        key, dice = self.dice.choice(KEYS), self.dice
        earlier = [w for w in counted if w.key == key]
        old, lost = expected(earlier)
        reader = reader_at(node)
        known = reader.key_state(key)
        if dice.random() < 0.15:
            write, sent = Write(key, None, None, set(earlier)), self._editor.deleting(key, known)
        else:
            new = dict(old or {})
            for name in dice.sample(FIELDS, dice.choice((0, 1, 1, 1, 2))):
                new[name] = len(self.writes) + 1
                if dice.random() < 0.15:
                    del new[name]
            changed = None
            if old is not None:
                changed = {name for name in FIELDS if old.get(name) != new.get(name)}
                changed = changed or {name for name, _ in lost} - {"deleted"}
            write, raw = Write(key, new, changed, set(earlier)), json.dumps(new).encode()
            sent = self._editor.setting(key, raw, known, known.value() if known else b"")
        request = self.simulation.submit(
            node, Draft(body=MapWrites(reader.owners[0], NAME, (sent,)))
        )
        assert self.simulation.run_until(lambda: request in self.simulation.replies, 10_000)
        write.entry = self.simulation.replies[request].entries[-1]
        write.owner = reader.owners[0]
        self.writes.append(write)
        return write

    def compare(self, node, counted, place=None):
        reader = reader_at(node, place)
        for key in KEYS:
            wanted = expected([w for w in counted if w.key == key])
            self.comparisons += 1
            self.conflicts += bool(wanted[1])
            if (found := shown(reader, key)) != wanted:
                self.simulation.violated("a map", f"{node.name} {key}: {found}, not {wanted}")
