"""Make a fresh secret before a write under exposed keys, and pass it on to later readers.

This is ``node.consent.turning.secrets``; ``record/keys/fresh_secrets.py`` says what a secret does.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import Denied, NotFound
from p2pmed.identity.release import version_order
from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.exposed_keys import ExposedKeys, exposed_keys
from p2pmed.medical.record.access.fresh_keys import FreshSecret, fresh_secrets
from p2pmed.medical.record.consent import active_grants
from p2pmed.medical.record.emergency import emergency_keys, emergency_of
from p2pmed.medical.record.facilities import facility_keys
from p2pmed.medical.record.keys.fresh_secrets import (
    BARRED_MAX,
    COVERED_MAX,
    FRESH,
    FRESH_PURPOSE,
    AccessSecret,
)
from p2pmed.medical.record.keys.keyring import Category, KeyRing, WrappedKeys
from p2pmed.medical.record.patients import WRAPS_MAX, patient_keys, patient_row
from p2pmed.medical.record.referrals import REFERRAL_TABLE
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.mesh.programs import version_of
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

_CASES: Final = ("referral.send", "consult.request", "consult.invite")
_FIRST_VERSION: Final = (0, 10)
"""Of the program that opens what is written under a secret."""


class SecretSharing:
    """Writes ``access.secret``."""

    def __init__(self, node: Records) -> None:
        self._node = node

    def new_drafts(self, patient: bytes, cases: Sequence[Entry] = ()) -> list[Draft]:
        """A new secret, if this device's next entry would open to a device that has left.

        ``cases`` are the transactions of a consultation; referrals are always looked at.
        """
        node, exposed = self._node, exposed_keys(self._node.desk)
        epochs, keys = self._epochs(patient, exposed), self._case_keys(patient, cases, exposed)
        me = member(node.state(), node.key) if epochs or keys else None
        if (
            me is None
            or me.revoked
            or CARE_ROLES.isdisjoint(me.roles)
            or not node.desk.knows(FRESH, 1)
        ):
            return []
        own = [each for each in fresh_secrets(node, patient) if each.is_own]
        if self._are_covered(patient, own, epochs, keys, exposed):
            return []
        if not self._are_updated(self._places(patient, exposed)):
            return []
        ring = KeyRing.generate(
            patient, node.desk.entropy, categories=[Category.GENERAL], keeper=node.sessions._vault
        )
        name = ring.current(Category.GENERAL).key_id
        barred = self._barred(patient, exposed)
        body = AccessSecret(name, epochs, keys[:COVERED_MAX], barred, is_new=True, wraps=())
        return self._drafts(ring, body, self._readers(patient, exposed))

    def further_drafts(self, patient: bytes) -> list[Draft]:
        """The wraps that readers lack: they came later, or had no safe key then."""
        node, drafts = self._node, list[Draft]()
        secrets = fresh_secrets(node, patient)
        wanted = self._readers(patient, exposed_keys(node.desk)) if secrets else []
        for each in secrets:
            missing = [
                e for e in wanted if public_key_id(e) not in (*each.wraps, *each.body.barred)
            ]
            if missing and (secret := node.opener.fresh_keys.open(patient, each)):
                body = replace(each.body, is_new=False)
                drafts += self._drafts(KeyRing(patient, [secret]), body, missing)
        return drafts

    def _drafts(self, ring: KeyRing, body: AccessSecret, keys: Sequence[bytes]) -> list[Draft]:
        node, patient = self._node, ring.patient
        wraps = [ring.wrap(each, network=node.network, purpose=FRESH_PURPOSE) for each in keys]
        batches = (tuple(wraps[at : at + WRAPS_MAX]) for at in range(0, len(wraps), WRAPS_MAX))
        refs = lookups.refs(node, patient)
        return [Draft(body=replace(body, wraps=e), subject=patient, refs=refs) for e in batches]

    def _epochs(self, patient: bytes, exposed: ExposedKeys) -> tuple[int, ...]:
        """The epochs of the record's keys under which this device writes, if they are exposed."""
        with suppress(Denied, NotFound):
            if exposed.has_newest_keys(patient):
                newest = {key.category: key.epoch for key in self._node.opener.ring(patient)}
                return tuple(sorted({*newest.values()}))
        return ()

    def _case_keys(
        self, patient: bytes, cases: Sequence[Entry], exposed: ExposedKeys
    ) -> tuple[bytes, ...]:
        """The ids of the exposed keys of this device's referrals, and of a consultation."""
        node, state = self._node, self._node.state()
        sent = (name for name, _ in REFERRAL_TABLE.scan(state, patient))
        ours = (node.find(e) for e in sent if node.opener.lent_records.case_key(patient, e))
        found = list[bytes]()
        for entries in filter(None, (cases, *([each] for each in ours if each))):
            given = {wrap.grantee for wrap in self._wraps(entries)}
            is_exposed = exposed.opens_case(given)
            if is_exposed or exposed.holds_patient_key(patient_keys(state, patient), given):
                found.append(getattr(node.body(entries[0]), "sealed").key_id)  # noqa: B009
        return tuple(found)

    def _wraps(self, entries: Iterable[Entry]) -> Iterator[WrappedKeys]:
        for body in map(self._node.body, entries):
            yield from filter(None, (*getattr(body, "wraps", ()), getattr(body, "wrap", None)))

    def _are_covered(
        self,
        patient: bytes,
        own: Sequence[FreshSecret],
        epochs: Iterable[int],
        cases: Iterable[bytes],
        exposed: ExposedKeys,
    ) -> bool:
        """Whether this device's newest secret for each of these keys is still safe."""
        hers = patient_keys(self._node.state(), patient)
        newest = {key: each for each in own for key in (*each.body.epochs, *each.body.cases)}
        return all(
            (secret := newest.get(key))
            and not any(each in exposed for each in secret.wraps)
            and not exposed.holds_patient_key(hers, secret.wraps)
            for key in (*epochs, *cases)
        )

    def _key_ids(self, patient: bytes) -> set[bytes]:
        """The ids of the keys of a patient's readers, a lost device's too: it may be replaced."""
        node, state = self._node, self._node.state()
        lost = exposed_keys(node.desk).lost.dead
        cases = self._wraps(each for each in node.desk.about(patient) if each.kind in _CASES)
        granted = (each.row.grantee for each in active_grants(state, patient, inherited=lost))
        return {*granted, *(each.grantee for each in cases)}

    def _places(self, patient: bytes, exposed: ExposedKeys) -> set[str]:
        state, row = self._node.state(), patient_row(self._node.state(), patient)
        home = self._node.desk.describe(row.author).place if row else ""
        referred = (
            at for _, each in REFERRAL_TABLE.scan(state, patient) for at in (each.place, each.to)
        )
        return {*filter(None, (home, *referred, *map(exposed.place_of, self._key_ids(patient))))}

    def _barred(self, patient: bytes, exposed: ExposedKeys) -> tuple[bytes, ...]:
        state, places = self._node.state(), self._places(patient, exposed)
        keys = [row.box_key for _, row in MEMBER_TABLE.scan(state) if row.place in places]
        keys += (row.public for place in sorted(places) for row in facility_keys(state, place))
        hers = (e for e in patient_keys(state, patient) if exposed.holds_patient_key([e]))
        found = [
            *(e for e in map(public_key_id, keys) if e in exposed),
            *(public_key_id(e.patient_key) for e in hers),
        ]
        return tuple(found[-BARRED_MAX:])

    def _are_updated(self, places: set[str]) -> bool:
        """Whether no reader is known to run a program that could not open the entry."""
        state, exposed = self._node.state(), exposed_keys(self._node.desk)
        there = ((e, row) for e, row in MEMBER_TABLE.scan(state) if row.place in places)
        staying = (
            e
            for e, row in there
            if e != self._node.key and public_key_id(row.box_key) not in exposed
        )
        versions = filter(None, (version_order(version_of(state, each)) for each in staying))
        return all(each[:2] >= _FIRST_VERSION for each in versions)

    def _readers(self, patient: bytes, exposed: ExposedKeys) -> list[bytes]:
        """The safe X25519 keys of all who may read. One too many does no harm."""
        node, state = self._node, self._node.state()
        ids, listed = self._key_ids(patient), node.desk.listed_places()
        keys = [lookups.own_key(node), exposed.patient_key(patient)]
        keys += (each.row.grantee_key for each in active_grants(state, patient))
        keys += (
            row.box_key for _, row in MEMBER_TABLE.scan(state) if public_key_id(row.box_key) in ids
        )
        keys += (heir for key, heir in exposed.lost.succeeded.items() if key in ids)
        for place in sorted(self._places(patient, exposed)):
            keys += exposed.safe_keys_at(place) or getattr(listed.get(place), "keys", ())
        for place in sorted({*filter(None, (emergency_of(state, each) for each in ids))}):
            keys += (
                e.public for e in emergency_keys(state, place) if public_key_id(e.public) in ids
            )
        return exposed.safe(filter(None, keys)) or [node.keys.box_public]
