"""A release counts if a root key of this network signed exactly that."""

from __future__ import annotations

import msgspec
import pytest

from p2pmed.aio.clock import SystemEntropy
from p2pmed.errors import CredentialError
from p2pmed.identity.authority import CredentialIssuer
from p2pmed.identity.release import Release, check_release, sign_release, version_order


def issuer() -> CredentialIssuer:
    return CredentialIssuer.create_network("Shan", created_ms=1, entropy=SystemEntropy())


def release(network: bytes, version: str = "0.3.0") -> Release:
    return Release(network=network, version=version, files=bytes(32), size=1)


@pytest.mark.promise("threats.md", "a program that is forged")
def test_only_what_a_root_signed_counts() -> None:
    """Another network, another root, and any field changed afterwards are refused."""
    ours, other = issuer(), issuer()
    network, roots = ours.network_id, ours.manifest.root_keys
    signed = sign_release(release(network), ours)
    check_release(signed, network=network, roots=roots)
    changes = ({"version": "9.0.0"}, {"files": b"x" * 32}, {"size": signed.says.size + 1})
    changed = (msgspec.structs.replace(signed.says, **each) for each in changes)
    for forged, sentence in (
        *((msgspec.structs.replace(signed, says=each), "signature") for each in changed),
        (sign_release(release(network), other), "not signed by a root"),
        (sign_release(release(other.network_id), ours), "another network"),
        (sign_release(release(network, "latest"), ours), "no version"),
    ):
        with pytest.raises(CredentialError, match=sentence):
            check_release(forged, network=network, roots=roots)


@pytest.mark.promise("threats.md", "a program that is forged")
def test_versions_have_an_order() -> None:
    """By numbers and not by letters; what leads to a release comes before it."""
    versions = ["0.2.0.dev9", "0.2.0.dev10", "0.2.0", "0.2.1", "0.10.0", "1.0.0"]
    orders = [version_order(version) for version in versions]
    assert None not in orders
    assert orders == sorted(orders, key=lambda order: order or ())
    for odd in ("", "1.0", "1.0.0rc1", "1.0.0/../..", "01.0.0", "٣.0.0", "0+source"):
        assert version_order(odd) is None
