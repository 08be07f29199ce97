"""A county and two villages in the simulator, for tests that call one component at a time."""

from __future__ import annotations

from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason
from p2pmed.identity.sealing import WRAP_BYTES
from p2pmed.kinds.concerns import Concerns
from p2pmed.kinds.registry import Kind
from p2pmed.kinds.shown_things import Thing
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.record.consent import AccessGrant
from p2pmed.medical.record.keys.key_custody import NOBODY
from p2pmed.medical.record.patients import PatientRegister
from p2pmed.medical.record.sealed_body import SealedContent
from p2pmed.replica import events
from p2pmed.replica.county_sync.questions.kept_answers import slot_of
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.network.messages import decode_message
from p2pmed.testing.own_part import WILLING
from p2pmed.testing.simulation import Simulation
from p2pmed.values import replace
from p2pmed.wire.codec import Wire

PATIENT = b"p" * 16
RECORD = Thing(subject=PATIENT, kept_at="shan/tam", is_record=True)
SEALED = SealedContent(
    suite=1, key_id=bytes(16), nonce=bytes(16), commitment=bytes(32), data=b"x" * 64, parts=()
)


class Note(Wire):
    text: str = ""


class Parcel(Wire):
    to: str


class Reply(Wire):
    to: bytes


class Hold(Wire):
    to: bytes


NOTE = Kind(
    name="test.note",
    body=Note,
    check=lambda act, view: None,
    apply=lambda act, view: None,
    ordered=False,
)
PARCEL = replace(NOTE, name="test.parcel", body=Parcel, concerns=Concerns(to=lambda body: body.to))
REPLY = replace(PARCEL, name="test.reply", body=Reply)
HOLD = replace(PARCEL, name="test.hold", body=Hold, concerns=replace(PARCEL.concerns, one_way=True))
REGISTRY = Simulation(1, extra_kinds=[NOTE, PARCEL, REPLY, HOLD])._registry
"""Shared, since working out its editions takes a quarter of a test's time."""


class County:
    """The county's office, and the villages mu and tam, which reach only the office."""

    def __init__(self):
        self.simulation = Simulation(1)
        self.simulation._registry = REGISTRY
        self.office = self.add("county", "shan")
        self.mu, self.tam = self.add("clinic", "shan/mu"), self.add("clinic", "shan/tam")
        self.keep_apart(self.mu, self.tam)
        self.run(1_000)
        for node in (self.office, self.mu, self.tam):
            self.simulation.found(node, [])
        self.until(lambda: all(n.home and n.core.watches for n in self.simulation.nodes))
        self.run(2_000)

    def add(self, role, place):
        name, policy = f"{place}-{len(self.simulation.nodes)}", replace(WILLING, own_part=True)
        return self.simulation.add_node(name, roles=(role,), place=place, policy=policy)

    def keep_apart(self, one, *others):
        for other in others:
            self.simulation.network.keep_apart(one.number, other.number, apart=True)

    def run(self, ms):
        self.simulation.run_for(ms)

    def until(self, is_done):
        assert self.simulation.run_until(is_done, 30_000)

    def restart(self, node):
        self.simulation.crash(node)
        self.simulation.start(node)

    def turn(self, later_ms=0):
        """A step whose messages reach nobody; ``sent`` reads them."""
        return StepEffects(self.simulation.now + later_ms)

    def write(self, node, body=None, subject=b"", refs=()):
        """Write a transaction, and return it once it is stored."""
        draft = Draft(body=body or Note(), subject=subject, refs=refs)
        request = self.simulation.submit(node, draft)
        self.until(lambda: request in self.simulation.replies)
        return self.simulation.replies[request].entries[-1]

    def publish(self, node, body=None, subject=b"", refs=()):
        """Write a transaction, and return it once the county has executed it."""
        entry, office = self.write(node, body, subject, refs), self.office
        self.until(lambda: office.home.chain.verdict_of(entry))
        return entry

    def register(self, node, patient=PATIENT):
        body = PatientRegister(
            catchment="", patient_key=b"k" * 32, wraps=(), sealed=SEALED, told=b"", holding=NOBODY
        )
        return self.publish(node, body, patient)

    def grant(self, node, reader, registration, until=0):
        body = AccessGrant(
            grantee_key=reader.identity.keys.box_public,
            purpose="TREAT",
            epoch=0,
            since=0,
            until=until,
            wrapped=bytes(WRAP_BYTES),
            told=b"",
            under=b"",
            proof=b"",
        )
        return self.publish(node, body, registration.envelope.subject, (registration.id,))

    def revoke(self, node):
        body = Revocation(node.key, EVERY_SERIAL, RevocationReason.KEY_COMPROMISED, "")
        return self.publish(self.office, body)

    def ask(self, node, thing=RECORD):
        """Ask the county, and return what the node keeps once the question is no longer flying."""
        self.simulation.command(node, lambda request: events.SendQuestion(request, thing))
        self.run(50)
        self.until(lambda: not node.core.questions.is_flying(slot_of(thing)))
        self.run(50)
        return node.core.kept_answers.kept[slot_of(thing)]


def sent(turn):
    """The peers and messages of a step."""
    frames = (each for each in turn.effects if isinstance(each, events.SendFrame))
    return [(each.peer, decode_message(each.message)) for each in frames]


def dropped(turn):
    """The peers whose channels a step closes."""
    return [each.peer for each in turn.effects if isinstance(each, events.DropLink)]
