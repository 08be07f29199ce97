"""Say whose shared maps a node writes and reads (``spec/maps.md``, section 3)."""

from collections.abc import Container, Iterator

from p2pmed.ledger.genesis import FoundingProof
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import LogKey
from p2pmed.mesh.county import closed_ledgers, continued_in, deciding_ledger
from p2pmed.mesh.ledger_merge import admitted_ledgers
from p2pmed.mesh.maps import rows
from p2pmed.mesh.maps.reader import MapParts
from p2pmed.mesh.maps.rules import Owner
from p2pmed.node.joining.mesh_settlement import mesh_place
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.replica.interface import Core


def mesh_parts(core: Core, state: Readable) -> MapParts:
    """The maps of a node's own mesh, with those of the meshes that have merged into it."""
    if core.home is None:
        return MapParts([Owner(*mesh_place(core, core.identity.chain))])
    own = _owner_of(core, core.home.founding)
    ledgers = {core.home.ledger, *dict(core.ledgers.succession.elders(core.home.founding))}
    ledgers.update(
        ledger for ledger, admitted in admitted_ledgers(state).items() if admitted.closes
    )
    related = [
        owner
        for ledger, owner in rows.owners_by_ledger(state)
        if owner.is_county == own.is_county and _goes_on_in(core, ledger, ledgers)
    ]
    return MapParts(list(dict.fromkeys([own, *related])))


def _goes_on_in(core: Core, ledger: bytes, ledgers: Container[bytes]) -> bool:
    """Whether a ledger is one of ``ledgers``, or has merged into one, also by way of others.

    A mesh admits only the one that merges with it, and not those that had merged into that one.
    """
    if ledger in ledgers:
        return True
    if core.home is None or core.chains.founding(ledger) is None:
        return False
    return deciding_ledger(core.chains, ledger, core.home.ledger) in ledgers


def village_parts(core: Core, state: Readable, place: str) -> MapParts:
    """At a county: the maps of one village, with those of the meshes that have merged into it."""
    own = Owner(place, is_county=False)
    merged = [
        _owner_of_ledger(core, ledger)
        for ledger in closed_ledgers(state)
        if _owner_of_ledger(core, continued_in(state, ledger)) == own
    ]
    owners = list(dict.fromkeys([own, *filter(None, merged)]))
    guests = [guest for guest in _accepted_guests(core, state) if guest[0] in owners]
    return MapParts(owners, list(dict.fromkeys(guests)))


def village_places(core: Core, state: Readable) -> list[str]:
    """List the villages whose map writes have reached this county, sorted."""
    owners = {owner for _, owner in rows.owners_by_ledger(state)}
    owners.update(owner for owner, _ in _accepted_guests(core, state))
    merged = [
        ledger for ledger in closed_ledgers(state) if _owner_of_ledger(core, ledger) in owners
    ]
    for ledger in merged:
        if survivor := _owner_of_ledger(core, continued_in(state, ledger)):
            owners.add(survivor)
    return sorted(owner.place for owner in owners if not owner.is_county)


def _accepted_guests(core: Core, state: Readable) -> Iterator[tuple[Owner, LogKey]]:
    """Yield the logs of devices enrolled elsewhere whose write a village's ledger has ordered."""
    blocks = core.component(AnchorRounds).village_blocks
    for log_key, ledger, guest in rows.guests(state):
        is_villages_ledger = _owner_of_ledger(core, ledger) == guest.owner
        if is_villages_ledger and blocks.ordered_next(ledger, log_key) > guest.seq:
            yield guest.owner, log_key


def _owner_of_ledger(core: Core, ledger: bytes) -> Owner | None:
    founding = core.chains.founding(ledger)
    return _owner_of(core, founding) if founding else None


def _owner_of(core: Core, founding: FoundingProof) -> Owner:
    """Return the owner of a mesh's maps: the place of the device that founded the mesh.

    All members agree on it, also after a recovery.
    """
    for ledger, _ in core.ledgers.succession.elders(founding):
        founding = core.chains.founding(ledger) or founding
    return Owner(*mesh_place(core, founding.chains[0]))
