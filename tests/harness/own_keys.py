"""What another program decrypts with a laptop's secret keys: it asks for no grant and no date."""

from __future__ import annotations

from contextlib import suppress

from p2pmed.errors import P2pmedError
from p2pmed.medical.record.access.fresh_keys import derived_key
from p2pmed.medical.record.drafts import wraps_in
from p2pmed.medical.record.keys.case_keys import open_case
from p2pmed.medical.record.keys.colleague_keys import ColleagueKey
from p2pmed.medical.record.keys.fresh_secrets import AccessSecret
from p2pmed.medical.record.keys.key_custody import join_master, open_share, open_vault
from p2pmed.medical.record.keys.keyring import KeyRing
from p2pmed.medical.record.sealed_body import SealBinding, open_body


def decrypted(secrets, nodes, patient) -> str:
    """All of a patient's sealed bodies that ``secrets`` lead to, wherever they are stored."""
    network = nodes[0].network
    stored = ((node, e) for node in nodes for e in node.desk.about(patient) if not e.is_blank)
    found = {entry.id: (entry, node.body(entry)) for node, entry in stored}
    bodies = [body for _, body in found.values()]
    secrets = {**secrets, **_patients_own(secrets, bodies, patient, network)}
    keys = [key for body in bodies for key in _keys_in(body, secrets, patient, network)]
    fresh = [each for each in bodies if isinstance(each, AccessSecret)]
    opened = [key for body in fresh for key in _keys_in(body, secrets, patient, network)]
    keys += [derived_key(patient, key, secret) for key in keys for secret in opened]
    by_id = {key.key_id: key for key in keys}
    texts = []
    for entry, body in found.values():
        if (sealed := getattr(body, "sealed", None)) and getattr(sealed, "key_id", b"") in by_id:
            place = SealBinding(network=network, patient=patient, author=entry.author)
            texts.append(open_body(sealed, key=by_id[sealed.key_id], place=place).resource)
    return str(texts)


def _patients_own(secrets, bodies, patient, network):
    found = {}
    for holding in filter(None, (getattr(each, "holding", None) for each in bodies)):
        for secret in secrets.values():
            with suppress(P2pmedError):
                share = open_share(holding, secret, patient=patient, network=network)
                master = join_master(holding, [share])
                found |= open_vault(holding, master, patient=patient, network=network).box_secrets()
    return found


def _keys_in(body, secrets, patient, network):
    for grantee, wrapped, purpose in wraps_in(body):
        if (secret := secrets.get(grantee)) is None:
            continue
        if isinstance(secret, ColleagueKey):
            with suppress(P2pmedError):  # it opens only the wraps that were handed on
                yield from KeyRing.open(
                    wrapped, secret, patient=patient, network=network, purpose=purpose
                )
        elif isinstance(secret, bytes):
            yield from KeyRing.open(
                wrapped, secret, patient=patient, network=network, purpose=purpose
            )
        else:
            rows = secret.open_keys(wrapped, network, patient, purpose)
            yield from KeyRing.kept(patient, rows, secret.vault)
    for purpose in ("referral", "consult") if hasattr(body, "to") else ():
        with suppress(P2pmedError):
            yield open_case(
                body.wraps, secrets, network=network, patient=patient, purpose=purpose
            ).key
