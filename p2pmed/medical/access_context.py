"""``RecordAccess``: the part of ``Records`` that opens, audits and indexes records.

Consent and registration stand on the timeline, the chart and the search. So those three, and
all below them, take this smaller protocol, which names neither service.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from p2pmed.functions.ports import Writing

if TYPE_CHECKING:
    from functools import cached_property

    from p2pmed.app.staff.device_staff import DeviceStaff
    from p2pmed.app.verify.proofs.prover import Prover
    from p2pmed.functions.function import Function
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.patient.audit.service import Audit
    from p2pmed.medical.record.access.opener import Opener
    from p2pmed.medical.record.access.patient_keys import UnlockedKeys
    from p2pmed.medical.record.access.people import People
    from p2pmed.medical.record.access.reader import Reader
    from p2pmed.medical.record.access.restricted_diagnoses import RestrictedDiagnoses
    from p2pmed.medical.record.keys.keyring import KeyRing
    from p2pmed.medical.record.vault.face import KeptBox, Vault
    from p2pmed.medical.runtime.arrivals import Arrivals
    from p2pmed.medical.runtime.library import Library
    from p2pmed.medical.runtime.owed_audits import OwedAudits
    from p2pmed.medical.runtime.views.service import Views
    from p2pmed.medical.upcalls import Hooks
    from p2pmed.node.desk import NodeDesk
    from p2pmed.node.ports import NodePort
    from p2pmed.node.sessions import Sessions

    # The library knows these results only by protocols. The two classes never exist at run time.
    class RecordsDesk(NodeDesk):
        """The desk of a node that has patients."""

        def prover(self) -> Prover: ...
        def ring(self, patient: bytes) -> KeyRing: ...
        async def hand(self, card: str, pin: str) -> UnlockedKeys: ...
        @property
        def views(self) -> Views: ...
        @cached_property
        def library(self) -> Library: ...

    class RecordsSessions(Sessions):
        """The sessions of a node that has patients."""

        @cached_property
        def _device_staff(self) -> DeviceStaff: ...
        @property
        def _vault(self) -> Vault: ...
        @property
        def _own_vault(self) -> Vault: ...
        def _boxes(self) -> dict[bytes, KeptBox]: ...


class KeyRotation(Protocol):
    async def before_writing(self, patient: bytes) -> bool: ...


class ConsentForWriters(Protocol):
    """What every writer of a record asks of ``node.consent``."""

    @property
    def turning(self) -> KeyRotation: ...
    def standing(self, patient: bytes) -> tuple[bytes, ...]: ...
    def refs(self, patient: bytes, *others: bytes) -> tuple[bytes, ...]: ...


class RecordAccess(Writing, Protocol):
    """What the code that opens and writes patients' records may use of its node."""

    arrivals: Arrivals
    audit: Audit
    hooks: Hooks
    opener: Opener
    owed_audits: OwedAudits
    reader: Reader
    people: People
    restricted: RestrictedDiagnoses
    views: Views

    @property
    def consent(self) -> ConsentForWriters:
        """The grants and keys under which a record is written."""

    @property
    def desk(self) -> RecordsDesk:
        """The clock, randomness, look-ups and this device's own rows."""

    @property
    def sessions(self) -> RecordsSessions:
        """Who is signed in, and their keys."""

    @property
    def is_practice(self) -> bool:
        """Whether this is a practice network, in which no patient is real."""

    def urgent(self) -> list[Entry]:
        """Urgent transactions that were delivered early, before their author's preceding ones."""


if TYPE_CHECKING:

    class Viewed(RecordAccess, NodePort, Protocol):
        """The node's own parts and its records: for the views, which are derived from both."""

        functions: tuple[Function, ...]
