"""A mesh without a node: who votes next, decided on a toy state."""

from __future__ import annotations

from functools import cache
from typing import Any

from p2pmed.identity.keys import VoteSigner
from p2pmed.kinds.registry import Act, Member
from p2pmed.ledger.epochs import begin, epoch_of, next_epoch_of, note_block
from p2pmed.ledger.state import BlockContext, EmptyState, Layer
from p2pmed.ledger.transaction import Entry, Envelope, LogKey
from p2pmed.mesh import elections, seat_changes
from p2pmed.mesh.membership import _INCARNATIONS, MEMBER_TABLE, Incarnation
from p2pmed.mesh.seat_changes import MeshChange, MeshJoin, MeshKeys
from p2pmed.quorum.certificate import Epoch, Validator
from p2pmed.quorum.possession import ProvenKey, prove
from p2pmed.wire.hashing import hash_bytes

LEDGER = hash_bytes(b"a ledger")
DIGEST = hash_bytes(b"block 40")
KINDS = (*seat_changes.KINDS, *elections.KINDS)


PRESENT = {kind.body: kind for kind in KINDS}


def device(number: int) -> bytes:
    return bytes([number]) * 32


def signer(number: int, epoch: int) -> VoteSigner:
    return VoteSigner(bytes([number, epoch]) * 16)


@cache
def key(number: int, epoch: int) -> bytes:
    return signer(number, epoch).public


def proven(number: int, epoch: int, *, of: int = 0, ledger: bytes = LEDGER) -> ProvenKey:
    """A key of device ``number`` as it publishes it, or shown for device ``of``."""
    return prove(
        signer(number, epoch), network=bytes(32), ledger=ledger, device=device(of or number)
    )


def credential(*roles: str, revoked: bool = False) -> Member:
    return Member(
        name="n",
        roles=roles or ("clinic",),
        place="p",
        box_key=bytes(32),
        issuer=bytes(32),
        serial=bytes(16),
        not_after=0,
        revoked=revoked,
    )


class Mesh:
    """A state in epoch 0 with ``seats`` seats; devices up to 30 are members of the network."""

    def __init__(
        self, seats: int, *, engine: str = "bft", liars: int = 0, rules: Any = PRESENT
    ) -> None:
        self.rules = rules
        self.now = 1
        self.published = 10
        self.view = Layer(EmptyState())
        self.engine = engine
        validators = tuple(
            Validator(node=device(n), vote_key=key(n, 0)) for n in range(1, seats + 1)
        )
        self.begin(Epoch(ledger=LEDGER, number=0, liars=liars, validators=validators))
        for n in range(1, 31):
            MEMBER_TABLE.put(self.view, credential(), device(n))
            opened = Incarnation(
                opened_by=bytes(32),
                previous=b"",
                previous_seq=0,
                previous_head=b"",
                vote_keys=tuple(key(n, epoch) for epoch in range(3)),
                boot=1,
                time=0,
            )
            _INCARNATIONS.put(self.view, opened, device(n), bytes(16))
        note_block(self.view, 40, DIGEST)

    def begin(self, epoch: Epoch) -> None:
        begin(self.view, epoch, self.engine)

    def turn(self) -> Epoch:
        """The seal is decided: the next epoch begins."""
        following = next_epoch_of(self.view)
        assert following is not None
        self.begin(following)
        return following

    def say(self, author: int, body: Any, *roles: str, ledger: bytes = LEDGER) -> str:
        """The verdict on one transaction, which is applied if nothing speaks against it."""
        envelope = Envelope(
            version=1,
            incarnation=bytes(16),
            seq=1,
            prev=bytes(32),
            ledger=LEDGER,
            hlc=1,
            wall=1,
            clock=1,
            kind="k",
            kind_version=1,
            actor=b"",
            subject=b"",
            refs=(),
            body=[],
        )
        entry = Entry(
            id=bytes(32),
            log_key=LogKey(device(author), bytes(16)),
            envelope=envelope,
            raw=b"",
            signature=b"",
            to_be_signed=b"",
        )
        context = BlockContext(
            network=bytes(32), ledger=ledger, height=41, time_ms=self.now, provisional=False
        )
        act = Act(body=body, entry=entry, member=credential(*roles), context=context)
        kind = self.rules[type(body)]
        refused = kind.check(act, self.view)
        if refused is not None:
            return str(getattr(refused, "value", refused))
        kind.apply(act, self.view)
        return "applied"

    def change(self, add: tuple[int, ...] = (), remove: tuple[int, ...] = ()) -> MeshChange:
        """A change of the epoch in force."""
        epoch = epoch_of(self.view)
        assert epoch is not None
        return change(epoch.number, add=add, remove=remove)

    def publish(self, *numbers: int, keys: int = 3) -> None:
        """Each of these devices has so many more vote keys ahead."""
        for number in numbers:
            self.published += keys
            new = tuple(proven(number, self.published + each) for each in range(keys))
            assert self.say(number, MeshKeys(keys=new)) == "applied"

    def join(self, *numbers: int) -> None:
        for number in numbers:
            assert self.say(number, MeshJoin(height=40, digest=DIGEST)) == "applied"


def change(
    number: int = 0, add: tuple[int, ...] = (), remove: tuple[int, ...] = (), liars: int = 0
) -> MeshChange:
    return MeshChange(
        epoch=number,
        add=tuple(device(n) for n in add),
        remove=tuple(device(n) for n in remove),
        liars=liars,
    )


def nodes(epoch: Epoch | None) -> list[int]:
    assert epoch is not None
    return [validator.node[0] for validator in epoch.validators]
