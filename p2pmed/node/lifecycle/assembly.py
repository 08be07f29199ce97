"""What a node is made of when its home opens: its disk, its keys, its settings and its replica.

A home in which rows have rotted is repaired first: what rotted is made again from what did not.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from p2pmed.aio.clock import SystemClock, SystemEntropy, system_rng
from p2pmed.aio.inbox import Inbox
from p2pmed.errors import ConfigError, CorruptRow, StorageError
from p2pmed.exports import loading
from p2pmed.functions.function import Function
from p2pmed.identity.keys import DeviceKeys
from p2pmed.identity.manifest import open_manifest
from p2pmed.kinds.registry import Kind, Registry
from p2pmed.ledger.transaction import LogKey
from p2pmed.node.admin.restored_device import RESTORED
from p2pmed.node.application import Application, first
from p2pmed.node.home import restore_gap
from p2pmed.node.home.config import Config, read_config
from p2pmed.node.home.kinds import built_in_kinds, discovered_kinds, each_once, has_medicine
from p2pmed.node.home.setup import read_chain, retired_in
from p2pmed.node.hosting.bundled import is_medicine_installed
from p2pmed.node.hosting.bundled_applications import bundled, copies_of
from p2pmed.node.lifecycle.kept_state import kept_state
from p2pmed.node.lifecycle.shell import Shell
from p2pmed.replica.events import NodeEvent, joined
from p2pmed.replica.logs.erasure_hooks import RecordRules
from p2pmed.replica.logs.local_log import shows
from p2pmed.replica.maintenance.damage import damage_on
from p2pmed.replica.membership.vote_keys import forget_votes
from p2pmed.replica.network.attachments import is_told
from p2pmed.replica.replica import MUTED, NodeIdentity, Replica
from p2pmed.storage.files import NO_MEDICINE, replace_file
from p2pmed.storage.home import Home, HomeFile
from p2pmed.storage.row_repair import MARK
from p2pmed.storage.schema import DamagedPages
from p2pmed.storage.shelf import FOLDER, Shelf
from p2pmed.values import Value, replace
from p2pmed.world import Space, World

if TYPE_CHECKING:
    from p2pmed.node.node import Node


class NodeParts(Value, kw_only=True):
    """What a node drives."""

    opened: Home
    settings: Config
    world: World
    shelf: Shelf
    replica: Replica
    inbox: Inbox[NodeEvent]
    begin: Callable[[Replica | None], Replica]
    """Makes the next replica from the disk, where a step of one failed."""
    applications: tuple[Application, ...]

    def shell(self, node: Node) -> Shell:
        """What drives the replica of ``node``."""
        return Shell(
            replica=self.replica,
            inbox=self.inbox,
            world=self.world,
            disk=self.opened.disk,
            config=self.settings,
            files=self.shelf,
            on_notice=node.on_notice,
            on_reply=node.on_reply,
            renew=self.begin,
            on_renewed=node.on_renewed,
        )


async def assembled[T](
    make: Callable[[NodeParts], T],
    opened: Home,
    folder: Path,
    keys: DeviceKeys,
    kinds: Iterable[Kind[Any]],
    functions: tuple[Function, ...],
    config: Config | None,
    given: tuple[Application, ...],
) -> T:
    """What ``make`` makes of the home ``opened``, in which rows may have rotted."""
    config = config or read_config(opened.read(HomeFile.CONFIG))
    if copies := copies_of(folder, config):
        opened.disk.reach(copies)
    if opened.disk.damaged or (folder / MARK).exists() or damage_on(opened.disk, 0).rows:
        await _repair(opened)
    try:
        return make(await _parts(opened, folder, keys, kinds, functions, config, given))
    except CorruptRow, DamagedPages:
        await _repair(opened)
    try:
        return make(await _parts(opened, folder, keys, kinds, functions, config, given))
    except CorruptRow, DamagedPages:
        replace_file(folder / MARK, b"")  # the next start reads all of a large database too
        raise


async def _repair(opened: Home) -> None:
    """Forget what rotted; the node makes it again when it runs."""
    from p2pmed.node.home.repair_logs import repair_all

    replace_file(opened.path / MARK, b"")  # half a state must be suspected after a power cut
    _, network = open_manifest(opened.read(HomeFile.MANIFEST))
    for _ in repair_all(opened.disk, network, SystemClock().wall_ms()):
        await opened.disk.commit()
    (opened.path / MARK).unlink(missing_ok=True)


async def _parts(
    opened: Home,
    folder: Path,
    keys: DeviceKeys,
    kinds: Iterable[Kind[Any]],
    functions: tuple[Function, ...],
    settings: Config,
    given: tuple[Application, ...],
) -> NodeParts:
    medicine = has_medicine(folder)
    applications = (*bundled(settings, has_medicine=medicine), *given)
    identity = await _identity(opened, folder, keys, settings)
    world = World(
        clock=SystemClock(),
        rng=system_rng(),
        entropy=SystemEntropy(),
        disk=opened.disk,
        network=None,
    )
    declared = (kind for each in functions for kind in each.transaction_types())
    kinds = (*kinds, *(kind for each in given for kind in each.kinds()))
    with loading():
        built_in = built_in_kinds(medicine=medicine)
    registry = Registry(each_once(*built_in, *discovered_kinds(), *declared, *kinds))
    shelves = (each.shelf(folder, settings) for each in applications)
    shelf = await asyncio.to_thread(lambda: first(shelves) or Shelf(folder / FOLDER))
    shelf.settle(partial(is_told, opened.disk))
    inbox = Inbox[NodeEvent](joined)

    def begin(former: Replica | None) -> Replica:
        made = Replica(
            world=world,
            identity=former.identity if former else identity,
            registry=registry,
            policy=settings.mesh,
            files=shelf,
            attachments=replace(settings.attachments, cached=bool(settings.store)),
            records=first(each.record_rules(functions) for each in applications) or RecordRules(),
            kept=kept_state,
            has_more=inbox.__bool__,
        )
        made.snapshots.expiry.days = settings.retention.expiry_days
        made.ledgers.restart.do_entries_expire = not medicine
        return made

    opened.disk.mark()
    try:
        replica = begin(None)
    except StorageError:
        opened.disk.undo()
        raise

    return NodeParts(
        opened=opened,
        settings=settings,
        world=world,
        shelf=shelf,
        replica=replica,
        inbox=inbox,
        begin=begin,
        applications=applications,
    )


def choose_medicine(opened: Home, wanted: bool | None) -> bool:
    """Whether the home has medicine; one that has written nothing yet may go without.

    Raises ``ConfigError`` for any other change: a node without medicine would not erase records.
    """
    has = has_medicine(opened.path)
    if has and not is_medicine_installed():
        if wanted or opened.disk.scan(Space.ENTRY, b"", b"\xff" * 64, limit=1):
            raise ConfigError("this home needs p2pmed.medical, which is not installed")
        wanted = False
    if wanted is None or wanted == has:
        return has
    if wanted or opened.disk.scan(Space.ENTRY, b"", b"\xff" * 64, limit=1):
        raise ConfigError(
            "a folder keeps the choice of its first run: with or without medicine",
            hint="leave out `medicine=`, or use another folder",
            field="medicine",
        )
    replace_file(opened.path / NO_MEDICINE, b"")
    return False


async def _identity(opened: Home, folder: Path, keys: DeviceKeys, settings: Config) -> NodeIdentity:
    """Who the node is; a home that went back in time goes on as a new incarnation, muted.

    One that was enrolled again does so too, with its voice: a log says once who writes it.
    """
    raw, chain = opened.read(HomeFile.MANIFEST), read_chain(folder)
    manifest, network = open_manifest(raw)
    if opened.restored:
        opened.disk.stage(Space.LOCAL, RESTORED, b"1")
        forget_votes(opened.disk)  # durable with the new incarnation
        incarnation = SystemEntropy().token(16)
        if not settings.database:  # a county's database gives its seat the later entries back
            restore_gap.stage_gap(folder, opened.disk, incarnation, SystemClock().wall_ms())
        await opened.adopt(incarnation)
        (folder / restore_gap.FILE).unlink(missing_ok=True)
    elif not shows(opened.disk, LogKey(keys.node_id, opened.incarnation), chain, network):
        await opened.adopt(SystemEntropy().token(16))
    return NodeIdentity(
        manifest=manifest,
        manifest_raw=raw,
        network=network,
        keys=keys,
        chain=chain,
        incarnation=opened.incarnation,
        boot=opened.count,
        retired=retired_in(folder),
        muted=opened.disk.get(Space.META, MUTED) is not None,
    )
