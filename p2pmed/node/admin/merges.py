"""What a node checks before it agrees to a merge or a move, and how far either has come."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import ConfigError, Conflict
from p2pmed.mesh.county import absorbing_ledger, open_ledger
from p2pmed.mesh.ledger_merge import (
    ADMIT,
    MeshAdmit,
    MeshClose,
    Predecessor,
    admitted_ledgers,
    awaited_merges,
)
from p2pmed.mesh.membership import member
from p2pmed.mesh.seats import supervises, validator_keys
from p2pmed.replica.membership.migration import Migration
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort
    from p2pmed.replica.interface import Core
    from p2pmed.replica.ordering.local_ledger import LocalLedger

LOOKED_BACK: Final = 1_000
"""Of this device's entries that wait to be ordered."""


def name_of(core: Core, ledger: bytes) -> str:
    """A mesh's name with the first digits of its ledger's id: names need not be unique."""
    return f"{given_name(core, ledger)} {ledger.hex()[:8]}".strip()


def given_name(core: Core, ledger: bytes) -> str:
    """Return the name in a ledger's genesis; empty if this node lacks that genesis."""
    founding = core.chains.founding(ledger)
    return founding.genesis.name if founding else ""


def _line(core: Core, ledger: bytes) -> list[tuple[bytes, int]]:
    """The ledgers that ``ledger`` continues, the oldest first, each with its last height."""
    founding = core.chains.founding(ledger)
    return list(core.ledgers.succession.elders(founding))[::-1] if founding else []


def other_meshes(core: Core) -> list[bytes]:
    """The known villages' ledgers that still go on, and share no past with the home ledger."""
    home = core.home
    if home is None or home.ledger in core.watches:
        return []
    lines = {name: {e for e, _ in _line(core, name)} for name, _ in core.chains.heads()}
    ended = {predecessor for line in lines.values() for predecessor in line}
    own = {home.ledger, *lines.get(home.ledger, ())}
    return [
        name
        for name, line in lines.items()
        if name not in core.watches
        and name not in ended
        and own.isdisjoint({name, *line})
        and not absorbing_ledger(core.chains.epoch(name))
    ]


def find_mesh(core: Core, text: str, *, closed_too: bool = False) -> bytes:
    """Another mesh by its name, or the first digits of its ledger's id. Raises ``ConfigError``."""
    wanted, home, known = text.strip().casefold(), core.home, other_meshes(core)
    if closed_too and home is not None:
        heads = core.chains.heads()
        known += [n for n, _ in heads if n != home.ledger == open_ledger(core.chains, n)]
    named = [n for n in known if given_name(core, n).casefold() == wanted]
    found = named or [n for n in known if len(wanted) > 3 and n.hex().startswith(wanted)]
    if len(found) != 1:
        raise ConfigError(
            say("{0} names {1} meshes that this one could merge with", repr(text), len(found)),
            hint="`p2pmed mesh status` lists those in sight; a county's ledger merges with none, "
            "nor do two that continue the same ledger",
        )
    return found[0]


def admission(core: Core, ledger: bytes, *, closes: bool) -> MeshAdmit:
    """The transaction that admits ``ledger``, with the ledgers that it continues."""
    line = tuple(Predecessor(name, height) for name, height in _line(core, ledger))
    return MeshAdmit(ledger=ledger, closes=closes, predecessors=line)


def is_admitted(core: Core, home: LocalLedger, target: bytes, *, closes: bool) -> bool:
    """Whether ``target`` has ordered enough voices for taking in the home ledger.

    Its verdicts are not known here. If it has refused them, it can admit this ledger later.
    Admitting devices only takes back what was said of a merge before.
    """
    epoch, state = core.chains.epoch(target), core.overlay.state()
    if epoch is None:
        return False
    core.component(Migration).fetch_logs(target)
    said: list[tuple[int, int, bool, bytes, bool]] = []
    for log in core.logs:
        known = member(state, log.key.author)
        if known is None or not (supervises(known) or log.key.author in validator_keys(epoch)):
            continue
        for entry, height in core.village_blocks.written(target, log.key, ADMIT):
            body = core.registry.body(entry)
            if entry.envelope.ledger != target or not isinstance(body, MeshAdmit):
                continue
            if body.ledger == home.ledger:
                agrees = body.closes or not closes
                said.append((height, entry.envelope.hlc, agrees, entry.author, supervises(known)))
    voices: dict[bytes, bool] = {}
    for _, _, agrees, author, is_supervisor in sorted(said):
        voices = {**voices, author: is_supervisor} if agrees else {}
    return len(voices) > epoch.liars or any(voices.values())


def must_be_admitted(core: Core, home: LocalLedger, target: bytes, *, closes: bool) -> None:
    """Raises ``Conflict`` unless ``target`` has agreed to take in the home ledger."""
    if not is_admitted(core, home, target, closes=closes):
        command = f"p2pmed mesh admit {home.ledger.hex()[:8]}{'' if closes else ' --devices-only'}"
        raise Conflict(
            say("{0} has not agreed yet, as far as is known here", name_of(core, target)),
            hint=say("on its devices: {0}", command),
        )


def must_not_have_admitted(core: Core, home: LocalLedger, other: bytes) -> None:
    """Raises ``Conflict`` if ``other`` waits for this mesh: neither could then merge."""
    if is_admitted(core, home, other, closes=True):
        raise Conflict(
            say("{0} has agreed to take in this mesh already", name_of(core, other)),
            hint=say("join it: {0}", f"p2pmed mesh merge {other.hex()[:8]}"),
        )


def must_see_if_mutual(core: Core, home: LocalLedger, target: bytes) -> None:
    """Raises ``Conflict`` if ``target``, out of sight, may be closing into this mesh."""
    if target in admitted_ledgers(home.chain.state) and not _is_in_sight(core, target):
        raise Conflict(
            say("{0} has not agreed yet, as far as is known here", name_of(core, target)),
            hint="each mesh has admitted the other: merge while they see each other",
        )


def _is_in_sight(core: Core, ledger: bytes) -> bool:
    epoch = core.chains.epoch(ledger)
    return epoch is not None and not core.links.keys().isdisjoint(validator_keys(epoch))


def _asked_into(core: Core, home: LocalLedger) -> bytes:
    """The mesh of this device's own ``mesh.close`` that is not ordered yet; empty if none."""
    for log in core.logs:
        if log.key.author == core.own_log.author:
            start = max(home.chain.ordered_next(log.key), log.next_seq - LOOKED_BACK)
            for entry in core.logs.entries(log.key, start, log.next_seq):
                if entry.kind == "mesh.close" and entry.envelope.ledger == home.ledger:
                    body = core.registry.body(entry)
                    return body.into if isinstance(body, MeshClose) else b""
    return b""


def describe_merges(core: Core, home: LocalLedger) -> dict[str, Any]:
    """The meshes in sight, those that are expected here, and where this device is going."""

    def told(ledger: bytes) -> dict[str, str]:
        return {"ledger": ledger.hex(), "name": name_of(core, ledger)}

    expected, move = awaited_merges(home.chain.state), core.component(Migration).move
    target = absorbing_ledger(home.epoch) or (move.target if move else _asked_into(core, home))
    target = open_ledger(core.chains, target)
    near = [name for name in other_meshes(core) if _is_in_sight(core, name)]
    return {
        "could_merge": [told(name) for name in near if name not in expected and not target],
        "expects": [told(name) for name in expected],
        "expected_by": [
            told(name) for name in expected if is_admitted(core, home, name, closes=True)
        ],
        "moves_to": told(target) if target else None,
        "closed": bool(absorbing_ledger(home.epoch)),
    }


def merges_of(node: NodePort) -> dict[str, Any] | None:
    """``describe_merges`` for a node's own ledger; ``None`` if it has none."""
    core = node.inner.core
    return describe_merges(core, core.home) if core.home else None


def merge_choices(node: NodePort) -> tuple[str, dict[str, Any]] | None:
    """This mesh's name, and its merges with names that differ and with what each mesh admits."""
    core = node.inner.core
    if (home := core.home) is None:
        return None
    merges = describe_merges(core, home)
    shown = [*merges["could_merge"], *merges["expects"], *filter(None, [merges["moves_to"]])]
    names = _group_names(node, [home.ledger, *(bytes.fromhex(each["ledger"]) for each in shown)])
    for mesh in shown:
        mesh["name"] = names[bytes.fromhex(mesh["ledger"])]
    for mesh in merges["could_merge"]:
        other = bytes.fromhex(mesh["ledger"])
        mesh["takes_devices"] = is_admitted(core, home, other, closes=False)
        mesh["takes_all"] = is_admitted(core, home, other, closes=True)
    return names[home.ledger], merges


def _group_names(node: NodePort, ledgers: Iterable[bytes]) -> dict[bytes, str]:
    """Groups that share a name, or have none, are told apart by their computers."""
    core, state = node.inner.core, node.state()
    given = {ledger: given_name(core, ledger) for ledger in ledgers}
    times = Counter(given.values())

    def with_computers(ledger: bytes) -> str:
        epoch = core.chains.epoch(ledger)
        rows = (member(state, device) for device in (validator_keys(epoch) if epoch else ()))
        computers = ", ".join(sorted(row.name for row in rows if row))
        return f"{given[ledger]} ({computers or '?'})".strip()

    return {
        e: name if name and times[name] == 1 else with_computers(e) for e, name in given.items()
    }
