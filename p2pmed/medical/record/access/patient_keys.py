"""Whose word it is: a patient's keys at hand, for as long as a card is on the table.

Rule of this file: a ``UnlockedKeys`` is made by opening a card, or by custodians; it signs and
opens for one patient and is not kept. A guardian's hand for a child says under which delegation it
acts.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from p2pmed.engine import Entropy
from p2pmed.errors import Invalid, NotFound
from p2pmed.ledger.state import Readable
from p2pmed.medical.record.delegation import DELEGATIONS, delegation_holds
from p2pmed.medical.record.keys.key_custody import Holding, PatientSecrets, hold
from p2pmed.medical.record.patients import patient_row
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess


class Custody(Redacted, kw_only=True, eq=False):
    """One generation of a patient's key, made and not yet written."""

    secrets: PatientSecrets
    holding: Holding
    master: bytes

    @classmethod
    def made(
        cls,
        patient: bytes,
        secrets: PatientSecrets,
        custodians: Sequence[bytes],
        network: bytes,
        entropy: Entropy,
    ) -> Custody:
        """In the hands of ``custodians`` (one to three X25519 public keys)."""
        holding, master = hold(
            secrets, patient=patient, network=network, custodians=custodians, entropy=entropy
        )
        return cls(secrets=secrets, holding=holding, master=master)

    @classmethod
    def alone(cls, patient: bytes, key: bytes, network: bytes, entropy: Entropy) -> Custody:
        """A new patient's, held by ``key`` alone until there is a card."""
        return cls.made(patient, PatientSecrets.generate(entropy), [key], network, entropy)


class UnlockedKeys(Redacted, kw_only=True, eq=False):
    """A patient's keys, opened; or a delegate's, acting for the patient."""

    patient: bytes
    """Pseudonym of whom it acts for."""
    secrets: PatientSecrets
    master: bytes
    """Of the newest generation that was opened; empty in a delegate's hand."""
    custody: bytes
    """The transaction that made that generation."""
    card: bytes = b""
    """Id of the card that was opened, or empty."""
    under: bytes = b""
    """The delegation, or empty: the patient's own word."""

    @property
    def owner(self) -> bool:
        """Whether it is the patient's own, not a delegate's."""
        return not self.under

    def as_substitute(self, patient: bytes, delegation: bytes) -> UnlockedKeys:
        """This person's hand for another ``patient``, under ``delegation``."""
        return replace(self, patient=patient, under=delegation, master=b"", custody=b"")


def speaking_for(
    unlocked_keys: UnlockedKeys, patient: bytes, state: Readable, now_ms: int
) -> UnlockedKeys:
    """The hand as the patient's own, or as that of a guardian who speaks for the patient.

    Raises ``Invalid`` or ``NotFound`` for anybody else's.
    """
    if unlocked_keys.patient == patient:
        return unlocked_keys
    for name, row in DELEGATIONS.scan(state, patient):
        if row.sign_key == unlocked_keys.secrets.sign_key and delegation_holds(
            state, patient, name, now_ms
        ):
            return unlocked_keys.as_substitute(patient, name)
    raise (NotFound if patient_row(state, patient) is None else Invalid)(
        "that card is neither the patient's nor a guardian's",
        hint="appoint a guardian with `p2pmed patient delegate`",
    )


@contextlib.contextmanager
def opened_by_card(
    node: RecordAccess, patient: bytes, card: UnlockedKeys | None
) -> Iterator[UnlockedKeys | None]:
    """While the block runs, the patient's record opens to the card that is here, if one is.

    It is the patient's, or a guardian's. Raises ``Invalid`` or ``NotFound`` for anybody else's.
    """
    if card is None:
        yield None
        return
    unlocked_keys = speaking_for(card, patient, node.state(), node.opener.now_ms())
    with node.opener.lent(patient, unlocked_keys.secrets):
        yield unlocked_keys
