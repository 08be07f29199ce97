"""Collect the secrets of earlier wraps that colleagues have shared (``colleague_keys.py``)."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from p2pmed.identity.sealing import BoxSecret, public_key_id
from p2pmed.medical.record.facilities import FacilityWraps, shared_wrap_entries
from p2pmed.medical.record.keys.colleague_keys import ColleagueKey, wraps_envelope
from p2pmed.mesh.membership import member

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess


class SharedWraps:
    """Collects the wraps' secrets that colleagues have shared, for one session."""

    def __init__(self, node: RecordAccess) -> None:
        self._node = node
        self._keys: dict[bytes, ColleagueKey] = {}
        self._opened: set[bytes] = set()
        self._seen: object = None

    def keys(self, secrets: Mapping[bytes, BoxSecret], seen: object) -> Mapping[bytes, BoxSecret]:
        """Colleagues' keys by id, as far as ``secrets`` open them; ``seen`` stamps the state."""
        if seen != self._seen:
            self._seen, node = seen, self._node
            me = member(node.state(), node.key)
            for name in shared_wrap_entries(node.state(), me.place) if me else ():
                if name not in self._opened:
                    self._open(name, secrets)
        return self._keys

    def _open(self, name: bytes, secrets: Mapping[bytes, BoxSecret]) -> None:
        entry = self._node.find(name)
        body = self._node.body(entry) if entry else None
        if not isinstance(body, FacilityWraps):
            return  # a snapshot comes before its entries
        if rows := wraps_envelope(self._node.network, body.public).one_for([body.sealed], secrets):
            self._keys.setdefault(public_key_id(body.public), ColleagueKey(body.public)).add(rows)
            self._opened.add(name)
