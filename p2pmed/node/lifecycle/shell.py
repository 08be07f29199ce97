"""The asyncio shell of a whole node: the replica driven by real sockets, disk, mDNS and time.

Order of promises: a ``Persist`` is queued with the committer, everything else is carried out at
once, in order; what depends on a flush comes out of the replica only after ``Persisted``.
After a run of steps the driver's own task writes the frames and then makes a quick commit, so
neither wakes another task.

Whatever opens is closed by ``run``'s ``async with``, which owns every task. A failing disk, an
error of the node itself, or anything else that ends one of these tasks, ends the shell: ``stopped``
says why. What a peer's message broke ends a life of the replica only
(``node/lifecycle/restarts.py``).
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections import Counter
from collections.abc import AsyncIterator, Callable, Collection, Coroutine, Sequence
from contextlib import asynccontextmanager
from typing import Any, Final

from p2pmed.aio import links as wire
from p2pmed.aio.changes import Changes
from p2pmed.aio.committer import Committer
from p2pmed.aio.driver import Driver
from p2pmed.aio.file_work import Filing
from p2pmed.aio.finder import Finder
from p2pmed.aio.inbox import Inbox
from p2pmed.aio.links import Links
from p2pmed.aio.task_ends import cause_of_end, error_for_callers
from p2pmed.aio.verifier import Verifier
from p2pmed.discovery.events import Source, Via
from p2pmed.discovery.nearness import is_near
from p2pmed.discovery.records import format_address, network_tag
from p2pmed.discovery.web_addresses import read_endpoint
from p2pmed.engine import Persist, Persisted
from p2pmed.errors import Closed, OutOfReach, P2pmedError
from p2pmed.gossip.overlay import ENOUGH
from p2pmed.limits import FRAME_BYTES_MAX
from p2pmed.node.home.addresses import Addresses
from p2pmed.node.home.config import DEFAULT_PORT, Config
from p2pmed.node.lifecycle.live_carrier import LiveCarrier
from p2pmed.node.lifecycle.program_ages import ProgramAges
from p2pmed.node.lifecycle.restarts import Ended, RestartableCore, is_answer, requests
from p2pmed.replica import events
from p2pmed.replica.attachments.events import Done, Files, Work
from p2pmed.replica.county_sync.urgent_entries import UrgentEntries
from p2pmed.replica.events import NodeEffect, NodeEvent
from p2pmed.replica.network.live_messages import BATCH_START
from p2pmed.replica.replica import Replica
from p2pmed.storage.sqlite import SqliteDisk
from p2pmed.transport.proof import TOO_OLD, make_identity
from p2pmed.world import World

log = logging.getLogger("p2pmed.node")

CHECKS_OF_PEER_MAX: Final = 512
"""Signatures of one peer that wait: two batches, 20 ms of two cores, before everybody else's."""
STAGED_BYTES_MAX: Final = 16 * 1024 * 1024
"""While more than this waits for the disk nobody is read: a long import onto a slow card."""
OUT_OF_REACH_S: Final = 1.0
"""Before a new life: it may well meet the same."""
LEAVE_S: Final = 0.5
"""For handing over: a follower's flush and an election, or nobody is there."""


class Shell:
    """Drives one replica. ``on_notice`` and ``on_reply`` are called in the loop.

    ``renew`` makes the next replica where a step of one failed; ``on_renewed`` is then told of it,
    and of the requests that are still to be taken: nobody answers the others.
    """

    def __init__(
        self,
        *,
        replica: Replica,
        inbox: Inbox[NodeEvent],
        world: World,
        disk: SqliteDisk,
        config: Config,
        files: Files | None = None,
        on_notice: Callable[[events.Notice], None],
        on_reply: Callable[[events.Reply], None],
        renew: Callable[[Replica], Replica],
        on_renewed: Callable[[Replica, Collection[int]], None],
    ) -> None:
        self.lives = RestartableCore(
            replica, disk=disk, clock=world.clock, renew=renew, vain=self._on_vain
        )
        self.config = config
        self.port = 0
        self.stopped: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self.changes = Changes()
        """Announces each run of steps, and changes of the finder, the disk and ``stopped``."""
        self.stopped.add_done_callback(lambda _: self.changes.announce())
        self._owner: asyncio.Task[Any] | None = None
        """The task that entered ``run``."""
        self._is_closing = False
        """Whether ``run`` has begun to end its tasks."""
        self._world = world
        self._disk = disk
        self._files = files
        self._filing = Filing()
        self.addresses = Addresses(disk, world.clock)
        self._on_notice = on_notice
        self._on_reply = on_reply
        self._on_renewed = on_renewed
        self._driver: Driver[NodeEvent, NodeEffect] = Driver(
            self.lives,
            clock=world.clock,
            perform=self._perform,
            eased=self._on_eased,
            failed=self._begin_anew,
            inbox=inbox,
        )
        self._committer = Committer(disk.commit, persisted=self._persisted, failed=self._fail)
        self._verifier = Verifier(self._fail)
        self._checks: Counter[bytes | None] = Counter()
        """Signatures that wait, by the peer they came from."""
        self.cut_off: set[bytes] = set()
        """The peers from which a test network has cut this node."""
        self.program_ages = ProgramAges(world.clock)
        self.links = self._make_links()
        self.live = LiveCarrier(self.links, world, lambda: self.replica, self.stopped)
        self.finder = Finder(
            links=self.links,
            own_key=replica.me,
            tag=network_tag(replica.identity.network),
            clock=world.clock,
            rng=world.rng,
            announce=config.discovery,
            host=config.host,
            nearby=config.loopback,
            wants=self.lives.wants,
            is_awaited=self.lives.votes_with,
            remember=self.addresses.reached,
            contested=lambda address: self._alarm("address", (), f"two machines use {address}"),
            changed=self.changes.announce,
            task_ended=self._on_task_ended,
        )

    def _make_links(self) -> Links:
        world, config, identity = self._world, self.config, self.replica.identity
        keys = identity.keys
        return Links(
            network_id=identity.network,
            identity=make_identity(
                device=keys.node_id,
                sign=keys.sign_raw,
                chain=identity.chain,
                entropy=world.entropy,
            ),
            authenticate=self.lives.authenticate,
            entropy=world.entropy,
            clock=world.clock,
            on_event=self._on_link,
            room=self._wait_for_space,
            host=config.host,
            port=config.port,
            proxy=config.proxy,
            ca_certificate=config.ca_certificate,
            revocation_for=lambda device: self.replica.component(UrgentEntries).revocation_for(
                device
            ),
            is_public=self.replica.scope.is_county,
            is_held=lambda: self._driver.is_stepping,
        )

    @property
    def replica(self) -> Replica:
        """The node's core, as it lives now."""
        return self.lives.replica

    def set_online(self, online: bool) -> None:
        """The operator's cable: out, every channel is closed and none is opened; in, all are.

        The node itself notices only that its peers are gone, as it does when a cable is pulled.
        """
        self.finder.set_online(online)
        if not online:
            for peer in self.links.peers:
                self.links.drop(peer, "this node was taken off the network")

    @property
    def online(self) -> bool:
        """Whether the operator's cable is in."""
        return self.finder.online

    @property
    def discovery_status(self) -> str:
        """What discovery is doing, in one sentence."""
        return self.finder.status

    @asynccontextmanager
    async def run(self, *, listen: bool = True, network: bool = True) -> AsyncIterator[None]:
        """Open everything, drive until the block ends, close everything.

        Without ``network`` nothing is listened on, announced or dialled: for offline tools.
        Raises ``ConfigError`` if the port is taken, ``StorageError`` if the disk fails.
        """
        self._owner = asyncio.current_task()
        async with contextlib.AsyncExitStack() as stack:
            if network:
                stack.push_async_callback(self.links.close)
                self.port = await self.links.start(listen=listen)
                self.replica.gossip.overlay.views.port = self.port
                self._recall()
                await stack.enter_async_context(self.finder.run(self.port))
            stack.push_async_callback(self._verifier.close)
            stack.push_async_callback(self._filing.close)
            committing = self._start(self._committer.run)
            driving = self._start(self._driver.run)
            stack.push_async_callback(_finish, [driving])
            stack.push_async_callback(self._drain, committing)
            if network:
                stack.push_async_callback(self._leave)
            self._driver.carry_out(self.replica.start())
            yield

    async def _leave(self) -> None:
        """Let somebody else lead before this node is gone; a mesh then pauses for no timeout."""
        if self.stopped.done():
            return
        self._driver.carry_out(self.replica.step(events.Leave(), self._world.clock.now()))
        await self.changes.until(lambda: not ((at := self.replica.home) and at.is_leaving), LEAVE_S)

    async def _drain(self, committing: asyncio.Task[None]) -> None:
        """Let the last flush end: what was asked for before the end is answered."""
        self._is_closing = True
        if self.replica.flushes.deadline is not None and not self.stopped.done():
            self._committer.request(self.replica.flushes.last)  # the commit that was put off
        self._committer.stop()
        await asyncio.gather(committing, return_exceptions=True)

    def _start(self, work: Callable[[], Coroutine[None, None, None]]) -> asyncio.Task[None]:
        """Start a task without which the node cannot answer its callers."""
        task = asyncio.create_task(self._guard(work))
        task.add_done_callback(self._on_task_ended)
        return task

    async def _guard(self, work: Callable[[], Coroutine[None, None, None]]) -> None:
        await asyncio.sleep(0)  # a task that starts eagerly would step the core before its start
        try:
            await work()
        except GeneratorExit:
            raise  # the loop may be closed, and the task is being collected as garbage
        except BaseException as error:
            # Now: before the task's callback runs, another task could commit half a step.
            self._on_ended_by(error)
            if not isinstance(error, Exception):
                raise

    def _on_task_ended(self, task: asyncio.Task[None]) -> None:
        """Also called for a task that was cancelled before it began, and so ran no handler."""
        if (cause := cause_of_end(task)) is not None:
            self._on_ended_by(cause)

    def _on_ended_by(self, cause: BaseException) -> None:
        is_cancelled = isinstance(cause, asyncio.CancelledError)
        if is_cancelled and self._is_closing:
            return
        if is_cancelled and self._owner is not None and self._owner.cancelling():
            # The program cancels all its tasks, as ``asyncio.run`` does at its end. That is no
            # fault, and the disk stays usable, so that the owner can close it in order.
            self._stop(Closed("the node is closed"))
        else:
            self._fail(cause)

    async def _begin_anew(self, error: Exception) -> None:
        """A step failed: go on with a new replica, or raise what the node has to stop over."""
        self.links.flush()
        self._committer.begin()  # not at once: a node that stops must not write half a step
        if not isinstance(error, Ended):
            raise error
        if isinstance(error.error, OutOfReach):
            await asyncio.sleep(OUT_OF_REACH_S)
        blamed, words = await self.lives.begin_anew(error)
        self._driver.carry_out(words)
        self._on_renewed(self.replica, requests(self._driver.inbox.sift(is_answer)))
        for peer in self.links.peers:
            self.links.drop(peer, "this node begins again")
        self.replica.gossip.overlay.views.port = self.port
        self._alarm("failure", (blamed,) if blamed else (), "a step failed; the node began again")
        self._driver.carry_out(self.replica.start())

    def _fail(self, error: BaseException) -> None:
        """The node cannot go on; whoever waits is told."""
        if not self.stopped.done():
            log.error("the node stops: %s", type(error).__name__)
        self._disk.abandon("the node failed in the middle of a step")
        self._stop(error_for_callers(error))

    def _stop(self, error: Exception) -> None:
        if not self.stopped.done():
            self.stopped.set_exception(error)
            self.stopped.exception()  # it is reported where it is awaited, never as unretrieved

    def _recall(self) -> None:
        """Dial who was typed or reached before."""
        for address in self.config.peers:
            self.hint(read_endpoint(address, default_port=DEFAULT_PORT).text, Source.TYPED)
        for peer, address in self.addresses.known():
            if peer is None:
                self.hint(address, Source.TYPED)
            else:
                self.finder.hint(address, Source.REMEMBERED, Via.REMEMBERED, peer)

    # --- in -----------------------------------------------------------------------------------

    def put(self, event: NodeEvent) -> None:
        """Queue an event for the node."""
        self._driver.put(event)

    def hint(self, address: str, source: Source) -> None:
        """Somebody may be at ``host:port``, says a person."""
        self.finder.hint(address, source, Via.TYPED)

    def forget(self, address: str) -> None:
        """No longer dial ``address``, whoever announced it."""
        self.addresses.forget(address)
        self.finder.forget(address)

    async def flush(self) -> None:
        """Make durable what was staged outside a step: tables worked out from the logs.

        Raises ``StorageError``; the disk is then broken, as the node's next commit finds.
        """
        self.changes.must_be_own_loop()
        await self._disk.commit()

    def _on_link(self, event: wire.LinkEvent) -> None:
        if type(event) is wire.Frame:
            self._on_message(event.peer, event.message)
            return
        match event:
            case wire.LinkUp():
                self._on_link_up(event)
            case wire.LinkDown(peer, reason):
                self._on_link_down(peer, reason)
            case wire.TooOld(up):
                self.program_ages.note_too_old(up.peer, up.chain)
            case wire.DialFailed(address, reason, peer):
                self.finder.dial_failed(address, reason, peer)
            case wire.RevocationShown(revocation):
                self._driver.put(events.RevocationShown(revocation))
            case wire.TwinSeen(peer, address):
                whose = "this node's" if peer == self.replica.me else "a peer's"
                self._alarm("twin", (peer,), f"another machine at {address} has {whose} identity")

    def _on_message(self, peer: bytes, message: bytes) -> None:
        if message.startswith(BATCH_START):
            self.live.receive(peer, message)
        else:
            self._driver.put(events.Frame(peer, message), peer, len(message))

    def _on_link_up(self, up: wire.LinkUp) -> None:
        peer, address = up.peer, up.address
        if not self.online or peer in self.cut_off:
            self.links.drop(peer, "this node is off the network")
            if not up.inbound:
                self.finder.dial_failed(address, "off the network", peer)
            return
        host = address if up.inbound else read_endpoint(address).host
        near = self._is_near(up, host)
        # Without a port it is not passed on: older neighbours cannot dial a web address.
        where = format_address(host, 0)[:-1] if up.inbound or "/" in address else address
        self._driver.put(events.LinkUp(peer, up.chain, where, near, up.version, up.is_far), peer)
        self.finder.connected(peer, None if up.inbound else address, up.start, up.is_far)
        self.program_ages.forget(peer)
        self.live.router.peer_up(peer, up.chain, up.version)

    def _on_link_down(self, peer: bytes, reason: str) -> None:
        self._driver.put(events.LinkDown(peer), peer)
        self.live.peer_down(peer)
        self.finder.disconnected(peer, reason)
        if reason == f"peer: {TOO_OLD}":
            self.program_ages.note_too_new(peer)

    def _is_near(self, up: wire.LinkUp, host: str) -> bool:
        """A tunnel's address is near, though both ends have agreed that the line is far."""
        return not up.is_far and is_near(host, self.finder.interfaces)

    def _on_vain(self, peer: bytes) -> None:
        self.links.vain(peer)

    def _alarm(self, kind: str, ids: tuple[bytes, ...], text: str) -> None:
        self._on_notice(events.Alarm(kind, ids, text))

    # --- how much may wait --------------------------------------------------------------------

    def _is_crowded(self, peer: bytes | None) -> bool:
        """Whether ``peer`` gives more than this machine gets done."""
        return (
            self._driver.inbox.is_full(peer)
            or self._checks.get(peer, 0) >= CHECKS_OF_PEER_MAX
            or self._disk.staged_bytes >= STAGED_BYTES_MAX
        ) and not self.stopped.done()

    async def _wait_for_space(self, peer: bytes | None) -> None:
        """Wait until what was read of ``peer`` is worked off, so that it waits too."""
        while self._is_crowded(peer):
            await self.changes.after(self.changes.count)

    def _persisted(self, tokens: Sequence[int]) -> None:
        self._driver.put(Persisted(max(tokens)))  # it covers all before it
        self.changes.announce()

    # --- out ----------------------------------------------------------------------------------

    def _on_eased(self) -> None:
        self.links.flush()  # first, so that peers flush their disks while this node does
        if self._committer.waiting:
            self._committer.begin(at_once=self._disk.commits_at_once)
        self.changes.announce()

    def _perform(self, effect: NodeEffect) -> None:
        match effect:  # the frequent ones first, and without patterns of fields, which are slow
            case events.SendFrame():
                self._send(effect.peer, effect.message, effect.control, effect.idle)
            case events.Notify():
                self._on_notice(effect.notice)
            case events.Reply():
                self._on_reply(effect)
            case Persist():
                self._committer.request(effect.token, is_held=self._driver.is_stepping)
            case events.CheckSignatures(token, checks):
                run, of = self.lives.number, self.replica.turn.cause
                self._checks[of] += len(checks)
                self._verifier.check(checks, lambda good: self._on_checked(run, token, good, of))
            case events.FileWork(work) if self._files is not None:
                files, run = self._files, self.lives.number
                self._filing.do(lambda: work.do(files), lambda got: self._filed(run, work, got))
            case events.DialPeer(peer, address):
                with contextlib.suppress(P2pmedError):  # closing, or no address: others are asked
                    self.finder.seek(address, peer, may_be_far=self.replica.pays_for(peer))
            case events.DropLink(peer, reason):
                level = logging.INFO if reason == ENOUGH else logging.WARNING
                log.log(level, "link to %s dropped: %s", peer.hex()[:12], reason)
                self.links.drop(peer, reason)

    def _on_checked(self, run: int, token: int, good: tuple[bool, ...], peer: bytes | None) -> None:
        self._checks[peer] -= len(good)
        if not self._checks[peer]:
            del self._checks[peer]
        if run == self.lives.number:
            self._driver.put(events.SignaturesChecked(token, good))
        self.changes.announce()

    def _filed(self, run: int, work: Work, result: Any) -> None:
        if run == self.lives.number:
            self._driver.put(events.AboutFiles(Done(work.token, result)))

    def _send(self, peer: bytes, message: bytes, control: bool, idle: bool) -> None:
        sent = self.links.send(peer, message, control=control, idle=idle)
        if not sent and len(message) > FRAME_BYTES_MAX:
            log.error("a message of %d bytes is longer than a frame, and is lost", len(message))
        if not sent and not control and not idle:
            now = self._world.clock.now()
            self._driver.carry_out(self.lives.guard(lambda node: node.send_refused(peer, now)))


async def _finish(tasks: list[asyncio.Task[None]]) -> None:
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)
