"""What a node tells strangers of retired roots: the statements, and credentials that still count.

Rule of this file: the node's own state decides. A statement is handed on if the state executed it;
of a device whose credential ended with its root, the one is shown under which it was enrolled
again, if it was. Answers to requests for credentials are made from files: so a running node keeps
the statements in its home, too. Implements ``spec/identity.md``, section 11.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final, Protocol

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import REQUEST_ERRORS, Unavailable
from p2pmed.identity.roots import SignedRootStatement
from p2pmed.ledger.author_log import AuthorLog, rows_of
from p2pmed.ledger.copies import COPIES_LOG_KEY
from p2pmed.ledger.genesis import FoundingProof
from p2pmed.mesh.membership import LogOpen
from p2pmed.mesh.retirements import RootsRetire
from p2pmed.mesh.root_tables import RETIRED, VOTERS, is_retired
from p2pmed.node.home.setup import remember_retirements, retired_in

if TYPE_CHECKING:
    from p2pmed.functions.upkeep import JobWaker
    from p2pmed.node.ports import DeskPort, NodePort

    class _WithRootNews(NodePort, Protocol):
        root_news: JobWaker


ENTRIES_A_SLICE: Final = 256
_NAME: Final = b"roots.retire"
"""As an entry's bytes hold it: reading all of them would cost a hundred times as much."""
PAUSE_S: Final = 2.0
"""At least this long between two looks for retired keys."""


async def known_retirements(node: DeskPort) -> tuple[SignedRootStatement, ...]:
    """Every retirement that the node's state executed, the first one first.

    Their transactions are kept permanently; logs are looked through only if there is one.
    """
    state, found = node.state(), dict[int, SignedRootStatement]()
    now = VOTERS.get(state)
    if now is None:
        return ()
    logs = node.desk.logs
    for author_log in logs.readable():
        for seq, raw in enumerate(_signed_bytes(node, author_log)):
            if seq % ENTRIES_A_SLICE == 0:
                await yield_to_loop()
            entry = logs.entry(author_log.key, seq) if raw and _NAME in raw else None
            body = None if entry is None else node.body(entry)
            if isinstance(body, RootsRetire):
                says = body.statement.says
                row = RETIRED.get(state, says.retired)
                if row is not None and row.kept == says.kept:
                    found[says.number] = body.statement
        if len(found) == now.number:
            return tuple(found[number] for number in sorted(found))
    raise Unavailable(
        "a root key was retired, and the roots' statement is not here",
        hint="wait until the node has caught up",
    )


async def keep_retirements(node: _WithRootNews, home: Path, *, pause_s: float = PAUSE_S) -> None:
    """Note in ``home`` what the node hears of, for ``network answer``; until the node closes."""
    async for _ in node.root_news.turns(pause_s):
        now = VOTERS.get(node.state())
        if now is None or now.number <= len(retired_in(home)):
            continue
        try:
            reported = await known_retirements(node)
        except REQUEST_ERRORS:
            node.root_news.stir()  # a snapshot came before the statement itself
            continue
        remember_retirements(home, node.desk.manifest, reported)


def _signed_bytes(node: DeskPort, author_log: AuthorLog) -> Iterable[bytes | None]:
    if author_log.key != COPIES_LOG_KEY:
        return rows_of(node.desk.disk, author_log, 0, author_log.durable_next)
    copies = (node.desk.logs.entry(COPIES_LOG_KEY, at) for at in range(author_log.durable_next))
    return (each.raw if each else None for each in copies)


def valid_chain(node: DeskPort, device: bytes, chain: Sequence[bytes]) -> tuple[bytes, ...]:
    """``chain``, or the newest one of the same device if that ended with its root."""
    shown, state = tuple(chain), node.state()
    if not is_retired(state, shown):
        return shown
    for body in map(node.body, reversed(node.desk.logs.openings_of(device))):
        if isinstance(body, LogOpen) and not is_retired(state, body.chain):
            return body.chain
    return shown


def valid_founding(node: DeskPort, founding: FoundingProof) -> FoundingProof:
    """The founding with credentials that count, as far as there are any."""
    founders = [validator.node for validator in founding.genesis.validators]
    rows = zip(founders, founding.chains, strict=True)
    return FoundingProof(
        genesis=founding.genesis,
        signatures=founding.signatures,
        chains=tuple(valid_chain(node, device, chain) for device, chain in rows),
    )
