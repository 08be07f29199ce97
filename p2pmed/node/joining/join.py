"""``join``: from a folder and an invitation to a running node in its village's ledger.

The node finds or founds that ledger as any invited or paired node does (``mesh_settlement.py``). A
newcomer's home counts once it has one; until then it is marked, and a failure or a power cut
discards it.
"""

from __future__ import annotations

import asyncio
import errno
import logging
import math
import socket
from collections.abc import AsyncIterator, Iterable
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Literal, Unpack

from p2pmed.aio.threads import in_thread
from p2pmed.errors import INPUT_ERRORS, ConfigError, CredentialError, InUse
from p2pmed.identity import key_stretching
from p2pmed.identity.credentials import Credential, Role
from p2pmed.kinds.roles import SUPERVISOR_ROLES
from p2pmed.mesh.admission_texts import LABEL as ADMISSION_LABEL
from p2pmed.mesh.admission_texts import read_admission
from p2pmed.mesh.membership import member
from p2pmed.node.functions import no_medicine
from p2pmed.node.home.config import DEFAULT_PORT, Config, read_config
from p2pmed.node.home.options import KEEP_DAYS, MAX_MB, HostingOptions, Options
from p2pmed.node.home.recovery_words import take_over
from p2pmed.node.joining import invitations, mesh_settlement, recent_keys
from p2pmed.node.joining.invitations import JOINING, Invitation
from p2pmed.node.joining.issuing_keys import own_credential
from p2pmed.node.joining.mesh_settlement import ANYBODY, Village, is_refused, loyal, own_village
from p2pmed.node.node import Node, open_node
from p2pmed.replica.ordering.local_ledger import OTHER_RULES
from p2pmed.replica.ordering.rule_outlines import RuleOutlines
from p2pmed.sentences import say
from p2pmed.storage.files import replace_file
from p2pmed.storage.home import HomeFile, read_home
from p2pmed.storage.home_folders import is_vacant
from p2pmed.system.files import flush_folder
from p2pmed.values import asdict
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.mesh.own_machine import Machine

log = logging.getLogger("p2pmed.node")

QUORUM_S: Final = 3.0
"""A newcomer that is level with its peers waits so long for the ledger to know it."""
OUTLINE_S: Final = 2.0
ADMISSION_WAIT_S_MAX: Final = 86_400
REFUSED_S: Final = 3.0
"""A refusal has no words, and a peer that stops looks alike: only one that lasts is believed."""


@asynccontextmanager
async def join(
    folder: str | Path,
    invitation: str | None = None,
    *machines: type[Machine[Any]],
    engine: Literal["bft", "raft"] | None = None,
    seats: int | None = None,
    vote: bool = True,
    passphrase: str | None = None,
    name: str = "",
    admission: str = "",
    recovery_words: str = "",
    topics: bool = False,
    keep_days: int = KEEP_DAYS,
    max_mb: int = MAX_MB,
    port: int | None = None,
    peers: Iterable[str] = (),
    loopback: bool = False,
    config: Config | None = None,
    patience_s: float = 120,
    **hosting: Unpack[HostingOptions],
) -> AsyncIterator[Node]:
    """Join a network, and run this device's node until the ``async with`` block ends.

    Only the first run needs the invitation. If a county issued it, the node follows its village's
    ledger, or creates one. Otherwise the first run waits for a member of the network.

    - ``folder``: the node's data directory, which is created at the first run.
    - ``invitation``: the text that ``invite`` returned.
    - ``machines``: your ``Machine`` classes, which must be the same on every node.
    - ``engine``: the consensus engine, ``"bft"`` (the default) or ``"raft"``. The first device
      decides.
    - ``seats``: how many members become validators; the folder remembers it. By default, a new
      network that runs a state machine gets three, and any other has one.
    - ``vote``: pass ``False`` to keep this device from being a validator.
    - ``passphrase``: encrypts the device's keys. A medical role requires one.
    - ``name``: the name under which a new device is enrolled; by default, that of the folder.
    - ``admission``: the text of a clinic's ``facility.new_admission()``, which makes this device a
      further laptop of that clinic. The block then begins once the device is admitted, and has the
      patients of the clinic's running laptops. Without it, a medical device is a clinic of its own.
    - ``recovery_words``: the recovery phrase of a lost device, so that a new folder can read what
      that device could. A medical device gets its own phrase at its first run, as
      ``node.recovery_words``.
    - ``topics``: turns topics on, permanently, for a medical device.
    - ``keep_days``: after how many days messages and commands are deleted.
    - ``max_mb``: the database size at which new messages and commands are refused.
    - ``port``, ``peers``: nodes on one LAN find each other by themselves. Beyond it, one node
      listens on a fixed ``port``, and the others name it in ``peers`` as ``"host:port"``.
    - ``loopback``: listens and looks for peers on this computer only.
    - ``config``: settings that override ``p2pmed.toml``.
    - ``patience_s``: how long a first run waits for a member.
    - ``hosting``: the other options of ``open_node``.

    Raises ``ConfigError`` if the invitation is damaged or from another network, or if no member
    answers. Raises ``CredentialError`` if the invitation is closed, or the admission is used or
    expired. Also raises the errors of ``open_node``. A first run that fails leaves no folder,
    unless only its admission failed.

    Example::

        invitation = p2pmed.invite("mu")
        async with p2pmed.join("mu", invitation, loopback=True) as mu:
            await mu.topic("news").publish(b"hello")
    """
    home = Path(folder)
    invited = _invited(home, invitation)
    _check_admission(admission, invited)
    options = Options(
        machines, engine, seats, vote, topics, keep_days, max_mb, port, peers, loopback
    )
    with key_stretching.once(recent_keys.take(home)) as forget_stretched:
        village = await in_thread(_prepare, home, invited, name, passphrase, seats)
        try:
            may_move = config is None and port is None and hosting.get("app") is None
            words = invitations.passphrase_for(home, passphrase)
            if recovery_words:
                await in_thread(take_over, home, recovery_words, words)
                await in_thread(mesh_settlement.hold_invited_place, home)
            settings = loyal(config or read_config(read_home(home, HomeFile.CONFIG)))
            more: dict[str, Any] = {**asdict(options), **hosting}
            async with _opened(home, words, settings, more, may_move=may_move) as node:
                forget_stretched()
                await _settled(node, village, patience_s)
                await _accept(node, engine, patience_s)
                await _enter_clinic(node, admission, patience_s)
                yield node
        except Exception as error:
            if not isinstance(error, InUse):
                await in_thread(invitations.discard, home)
            raise


@asynccontextmanager
async def _opened(
    home: Path, text: str, config: Config, more: dict[str, Any], *, may_move: bool
) -> AsyncIterator[Node]:
    """The running node; with ``may_move``, on any port if the usual one is taken."""
    opening = partial(open_node, home, passphrase=text, config=config, **more)
    async with AsyncExitStack() as stack:
        try:
            node = await stack.enter_async_context(opening())
        except INPUT_ERRORS:
            if not may_move or not await in_thread(_is_port_taken, config, more["loopback"]):
                raise
            level = logging.INFO if more["loopback"] else logging.WARNING  # no village dials it
            log.log(level, "port %d is taken, so this node listens on another", config.port)
            node = await stack.enter_async_context(opening(port=0))
        yield node


def _is_port_taken(config: Config, loopback: bool) -> bool:
    """Whether the folder has the usual port and that is taken, as by a second county here."""
    if config.port != DEFAULT_PORT:
        return False
    try:
        socket.create_server(("127.0.0.1" if loopback else config.host, config.port)).close()
    except OSError as error:
        return error.errno == errno.EADDRINUSE
    return False


def _invited(home: Path, text: str | None) -> Invitation | None:
    if text is None and (home / HomeFile.KEYSTORE).exists():
        return None
    if text is None:
        raise ConfigError(
            say("{0} has not joined a network yet, so it needs an invitation", home),
            hint="`p2pmed invite` makes one",
            field="invitation",
        )
    if isinstance(text, str) and text.lstrip().startswith(ADMISSION_LABEL):
        raise ConfigError(
            "this is a clinic's admission, and not an invitation",
            hint="give both: the invitation, and this text as `admission`",
            field="invitation",
        )
    return invitations.read_invitation(text)


def _check_admission(text: str, invited: Invitation | None) -> None:
    """Refuse a damaged or foreign admission before a folder is made."""
    if text == "":
        return
    admission = read_admission(text)
    if invited is not None:
        admission.must_be_for(invited.issuer.network_id)


async def _enter_clinic(node: Node, admission: str, patience_s: float) -> None:
    if not admission:
        return
    if not node.has_medicine:
        raise no_medicine()
    seconds = math.ceil(min(patience_s, ADMISSION_WAIT_S_MAX))
    await node.service("facility").use_admission(admission, wait_s=seconds)


async def _accept(node: Node, engine: str | None, patience_s: float) -> None:
    """Check that the program fits its ledger; from then on a newcomer's home is kept."""
    home = node.sessions.folder
    is_new = (home / JOINING).exists()
    if node.call_queues and is_new:
        await _catch_up(node, patience_s)
    await _rules_rebuilt(node)
    _check_ledger(node, engine, keeps_patients=node.has_medicine and not is_new)
    await in_thread(_admit, home)
    home_ledger = node.inner.core.home
    node.inner.ends_at_halt = not (home_ledger and home_ledger.lacks_rules)


async def _rules_rebuilt(node: Node) -> None:
    """If the ledger's rules are unknown here, give a peer the time to connect and outline them."""
    inner, end = node.inner, asyncio.get_running_loop().time() + OUTLINE_S

    def is_decided() -> bool:
        home = inner.core.home
        is_known = home is None or home.halted != OTHER_RULES
        return is_known or (bool(inner.halted) and inner.changes.is_past(end))

    if not is_decided():
        await inner.until(is_decided)


def _prepare(
    home: Path,
    invited: Invitation | None,
    name: str,
    passphrase: str | None,
    validator_count: int | None,
) -> Village:
    """Make the home if there is none, and return its village."""
    if invited is not None:
        invitations.discard(home)
        if is_vacant(home):
            invitations.newcomer_home(home, invited, name, passphrase)
    own, known = own_credential(home), own_village(home)
    if invited is not None and own.network != invited.issuer.network_id:
        raise ConfigError(
            say("the invitation is for another network than that of {0}", home),
            field="invitation",
            hint="to come under a county, invite it: `p2pmed mesh adopt --help`"
            if Role.AUTHORITY in own.roles and invited.founder == ANYBODY
            else "choose another folder",
        )
    village = known or _village_of(own, invited)
    if validator_count is not None:
        village = Village(village.name, village.founder, int(validator_count))
    if village != known:
        replace_file(home / mesh_settlement.FILE, codec.encode(village))
    return village


async def _catch_up(node: Node, seconds: float) -> None:
    """Give a newcomer time to learn its network's types: until the ledger knows it as a member.

    That needs a quorum. Without one, the height that its peers tell of will do.
    """
    inner, end = node.inner, asyncio.get_running_loop().time() + QUORUM_S

    def has_caught_up() -> bool:
        if (home := inner.core.home) is None or inner.core.is_placing:
            return False
        is_level = home.chain.height >= inner.core.chains.claimed(home.ledger)
        return bool(member(home.chain.state, node.key)) or (is_level and inner.changes.is_past(end))

    await inner.until(lambda: inner.halted or has_caught_up(), seconds)


def _village_of(own: Credential, invited: Invitation | None) -> Village:
    """Of a home that version 0.3.0 or ``p2pmed init`` made."""
    if not SUPERVISOR_ROLES.isdisjoint(own.roles):
        return invitations.village_at(own.place, own.subject)
    if invited is None:
        raise ConfigError("this folder needs its invitation once more", field="invitation")
    return invitations.village_at(invited.credential.place, invited.founder)


def _admit(home: Path) -> None:
    if (home / JOINING).exists():
        (home / JOINING).unlink()
        flush_folder(home)


async def _settled(node: Node, village: Village, patience_s: float) -> None:
    """Wait until a new node lives in its village's ledger, and not in one that was replaced."""
    now, changes = asyncio.get_running_loop().time, node.inner.changes
    end, refused_since = now() + patience_s, math.inf
    is_new = node.ledger is None or (node.sessions.folder / JOINING).exists()
    founds = village.founder in (ANYBODY, node.key) and not node.inner.core.identity.muted
    while is_new and not _has_arrived(node):
        node.inner.refuse_if_stopped()
        is_late = changes.is_past(end)
        if is_late and node.ledger is not None:
            return
        refused_since = min(refused_since, now()) if is_refused(node) else math.inf
        if changes.is_past(refused_since + (0 if is_late else REFUSED_S)):
            raise CredentialError(
                "the network's members refuse this invitation: it was closed",
                hint="ask for a new one",
            )
        if is_late and not founds:
            raise ConfigError(
                say("no member of the invitation's network answered within {0} s", patience_s),
                hint="a first join needs a running member on the same LAN",
            )
        await changes.after(changes.count)


def _has_arrived(node: Node) -> bool:
    core = node.inner.core
    home, succession = core.home, core.ledgers.succession
    if home is None or home.halted not in ("", OTHER_RULES):
        return bool(node.inner.halted)
    is_on_its_way = succession.is_open(home) or len(succession.line(home)) > 1
    is_seeking = home.halted and not node.inner.halted
    return not (is_on_its_way or is_seeking or core.chains.awaits_foundings)


def _check_ledger(node: Node, engine: str | None, *, keeps_patients: bool) -> None:
    home = node.inner.core.home
    assert home is not None
    if engine not in (None, home.founding.genesis.engine):
        raise ConfigError(say("this network's engine is {0}", home.founding.genesis.engine))
    if home.halted != OTHER_RULES:
        return
    hint = say("pass the same `kinds` and classes on every node, or start a member that has them")
    if not (keeps_patients or node.inner.core.component(RuleOutlines).advice()):
        raise ConfigError(
            "this network runs other state machines, or another version of p2pmed", hint=hint
        )
