"""What only one device holds: told to whoever is about to revoke it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from p2pmed.functions.columns import verdict_lines
from p2pmed.functions.desk import Device
from p2pmed.identity.keys import short_id
from p2pmed.ledger.state import Readable
from p2pmed.mesh.colleagues import ADMISSIONS, admitted_by, last_answer
from p2pmed.mesh.county import absorbing_ledger
from p2pmed.mesh.membership import member
from p2pmed.mesh.seats import is_barred_from_voting, validator_keys
from p2pmed.node.status.gap_questions import may_hold_work
from p2pmed.sentences import join_sentences, say, say_check
from p2pmed.values import Moment, Value

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort


class Seat(Value, kw_only=True):
    """A device's seat in one mesh."""

    mesh: str
    """The mesh's name."""
    others: int
    """The other seats that may vote."""
    quorum: int
    """How many votes a block needs."""


class Holdings(Value, kw_only=True):
    """What would be lost with a device, as far as is known here."""

    holder: Device
    patients: int = 0
    """Whom no other clinic or hospital reads for good."""
    shared_patients: int = 0
    """Whom others read too, though perhaps not their closed entries."""
    packs: int = 0
    """How many packs the device holds."""
    packs_sent: int = 0
    """Not received yet; their receiver still can."""
    lots: int = 0
    """Of loose goods, at a place where nobody else keeps stock."""
    claims: int = 0
    """Its own that are open."""
    seats: tuple[Seat, ...]
    last_entry: Moment | None
    """When the newest of its entries that are here was written, by its clock."""
    not_here: int | None
    """Its entries that have not come here yet; ``None`` unless it is connected."""
    admitted: tuple[Device, ...] = ()
    """The computers that it has admitted to its clinic, directly or through others."""
    may_hold_work: bool = False
    """Whether it was in use, and has been silent for over a day."""


def _can_compare(node: NodePort, device: bytes) -> bool:
    """Whether a device is connected, and this node fetches its whole log."""
    core = node.inner.core
    is_whole = not core.by_need.is_on or node.desk.describe(device).place == core.scope.own_place
    return device == node.key or (device in core.links and is_whole)


def _admitted(state: Readable, device: bytes) -> list[bytes]:
    """The working devices that one has admitted; also those whose acceptance has not come yet."""
    joined = admitted_by(state, device)
    admitters, found = {device, *joined}, dict.fromkeys(joined)
    for key, row in ADMISSIONS.scan(state):
        newcomer, who = key[:32], member(state, key[:32])
        is_open = row.key and row.admitter in admitters and who and not who.revoked
        if is_open and newcomer != device and last_answer(state, newcomer, row.place) == row:
            found[newcomer] = None
    return [*found]


async def holdings_of(node: NodePort, device: bytes) -> Holdings:
    """By the ledger and the logs here; nobody is asked, and nothing is decrypted."""
    core, counts = node.inner.core, dict[str, int]()
    for each in node.applications:
        counts |= await each.holdings(device)
    validators = []
    for ledger, _ in core.chains.heads():
        epoch, founding = core.chains.epoch(ledger), core.chains.founding(ledger)
        if epoch and founding and not absorbing_ledger(epoch) and device in validator_keys(epoch):
            others = sum(
                n != device and not is_barred_from_voting(node.state(), n)
                for n in validator_keys(epoch)
            )
            validators.append(Seat(mesh=founding.genesis.name, others=others, quorum=epoch.quorum))
    logs = [log for log in core.logs if log.key.author == device and log.next_seq]
    last = [entry for log in logs if (entry := core.logs.entry(log.key, log.next_seq - 1))]
    ahead = (core.gossip.peer_next_seq(device, log.key) - log.next_seq for log in logs)
    return Holdings(
        holder=node.desk.describe(device),
        seats=tuple(validators),
        last_entry=Moment(max(entry.envelope.wall for entry in last)) if last else None,
        not_here=sum(max(0, each) for each in ahead) if _can_compare(node, device) else None,
        admitted=tuple(map(node.desk.describe, _admitted(node.state(), device))),
        may_hold_work=may_hold_work(node, device),
        **counts,
    )


def _validator_line(validator: Mapping[str, Any]) -> str:
    mesh, others, quorum = validator["mesh"], validator["others"], validator["quorum"]
    if not others:
        return say("it is the only validator of the mesh {0}, which ends with it", mesh)
    if others < quorum:
        return say_check("CAREFUL: the mesh {0} has no quorum without this validator", mesh)
    return say(
        "it is a validator of the mesh {0}, which needs {1} of the other {2}", mesh, quorum, others
    )


def device_names_text(devices: Iterable[Mapping[str, Any]]) -> str:
    """Name devices, each with its short number."""
    return join_sentences(
        ", ", (f"{e['name']} ({short_id(bytes.fromhex(e['device']))})" for e in devices)
    )


def _admitted_lines(admitted: Sequence[Mapping[str, Any]]) -> list[str]:
    if not admitted:
        return []
    return [
        say_check(
            "It has admitted {0}. If it is stolen, only those stay in the clinic that you keep.",
            device_names_text(admitted),
        )
    ]


def holdings_lines(answer: Mapping[str, Any]) -> list[str]:
    """What only the device holds, and what cannot be known."""
    sentences = {
        "patients": say_check(
            "CAREFUL: patients whom no other clinic reads: {0}", answer["patients"]
        ),
        "packs": say_check("CAREFUL: packs on its shelf: {0}", answer["packs"]),
        "packs_sent": say("packs that were sent, and not received yet: {0}", answer["packs_sent"]),
        "lots": say_check("CAREFUL: lots of loose goods at its place: {0}", answer["lots"]),
        "claims": say("open claims, which the insurer still settles: {0}", answer["claims"]),
        "not_here": say_check(
            "CAREFUL: its entries that are not here yet: {0}", answer["not_here"]
        ),
        "shared_patients": say(
            "patients who may have restricted entries that only it can read: {0}",
            answer["shared_patients"],
        ),
    }
    lines = [text for name, text in sentences.items() if answer[name]]
    if answer["holder"]["name"] is None:
        lines.append(
            say_check(
                "CAREFUL: no member has this key. A gateway's revocation holds only from its "
                "issuer or the authority: see the view `gateways`"
            )
        )
    lines += dict.fromkeys(map(_validator_line, answer["seats"]))  # a restored mesh has two ledgers
    lines += _admitted_lines(answer.get("admitted", ()))
    if answer["not_here"] is None:
        lines.append(
            say(
                "not known here, since it is not connected: what it wrote after {0}, and "
                "attachments that only it has",
                answer["last_entry"] or "?",
            )
        )
    if answer.get("may_hold_work"):
        lines.append(
            say_check(
                "CAREFUL: it has been silent for over a day. Is work lost with it? If not, give "
                "`--work-lost no`; otherwise revoking it leaves a gap."
            )
        )
    return [
        say("What only {0} holds:", answer["holder"]["name"] or answer["holder"]["device"][:8]),
        *(lines or [say("nothing that is known here")]),
        say("Revoke a stolen device at once. One that closes first runs `p2pmed closure run`."),
    ]


def _successor_line(successor: Mapping[str, Any]) -> str:
    if successor["name"] is None:
        return say("Its successor is not known here yet, and takes over once it has connected.")
    return say("Its successor is {0}.", device_names_text([successor]))


def revoked_lines(answer: Mapping[str, Any]) -> list[str]:
    """The revocation's verdict, and what only that device held."""
    lines = [
        *verdict_lines(answer),
        *holdings_lines({**answer["held"], "admitted": (), "may_hold_work": False})[:-1],
    ]
    if dropped := answer.get("dropped"):
        lines.append(
            say_check(
                "No longer in the clinic: {0}. Revoke any that the thief has. To keep one, revoke "
                "the stolen computer again, and name all that stay with `--keep`.",
                device_names_text(dropped),
            )
        )
    if successor := answer.get("successor"):
        lines.append(_successor_line(successor))
    if answer.get("leaves_gap"):
        lines.append(say("It leaves a gap. If nothing is lost, say so: `p2pmed gaps show`."))
    elif answer.get("is_orderly") and answer["held"]["not_here"] != 0:
        lines.append(
            say(
                "With this reason no chart names a gap. If entries of it may never arrive, "
                "revoke it again with `--reason key_compromised`."
            )
        )
    return lines
