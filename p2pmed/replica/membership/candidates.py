"""What is known of devices in sight that could vote, worked out once for each log and chain.

Rule: a node without a ledger looks twice a second at everybody with a channel. What it reads there
never changes, a first entry and a chain of credentials, and costs signature checks: so it is kept
for as long as the device is in sight.
"""

from __future__ import annotations

from collections.abc import Callable, Collection

from p2pmed.kinds.registry import Registry
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.transaction import LogKey
from p2pmed.mesh.membership import LogOpen, proves_keys

Chain = tuple[bytes, ...]


class Candidates:
    """Openings of logs and roles of devices; ``roles_of(chain)`` is that of ``Trust``."""

    def __init__(
        self,
        *,
        me: bytes,
        network: bytes,
        logs: AuthorLogs,
        registry: Registry,
        roles_of: Callable[[Chain], tuple[str, ...]],
    ) -> None:
        self._me = me
        self._network = network
        self._logs = logs
        self._registry = registry
        self._roles_of = roles_of
        self._read: dict[LogKey, tuple[LogOpen, bool]] = {}
        """First entries of devices in sight, and whether they prove their vote keys."""
        self._roles: dict[bytes, tuple[Chain, tuple[str, ...]]] = {}

    def openings(self, nodes: Collection[bytes]) -> dict[bytes, LogOpen]:
        """The first entry of the newest log that is here, of those who could vote."""
        read: dict[LogKey, tuple[LogOpen, bool]] = {}
        newest: dict[bytes, tuple[LogOpen, bool]] = {}
        for author_log in self._logs:
            author = author_log.key.author
            here = author_log.next_seq if author == self._me else author_log.durable_next
            if author not in nodes or here == 0:
                continue
            found = self._read.get(author_log.key) or self._open(author_log.key)
            if found is None:
                continue
            read[author_log.key] = found
            if author not in newest or found[0].boot >= newest[author][0].boot:
                newest[author] = found
        self._read = read
        self._roles = {node: known for node, known in self._roles.items() if node in nodes}
        return {node: opening for node, (opening, votes) in newest.items() if votes}

    def roles(self, node: bytes, chain: Chain) -> tuple[str, ...]:
        """The roles that ``chain`` gives ``node``. Raises ``CredentialError``."""
        known = self._roles.get(node)
        if known is None or known[0] != chain:
            known = self._roles[node] = (chain, self._roles_of(chain))
        return known[1]

    def _open(self, log_key: LogKey) -> tuple[LogOpen, bool] | None:
        entry = self._logs.entry(log_key, 0)
        body = self._registry.body(entry) if entry else None
        if not isinstance(body, LogOpen):
            return None
        return body, bool(body.vote_keys) and proves_keys(body, self._network, log_key.author)
