"""Enrolment once a root key was stolen: answers tell of it, and its own are refused."""

from __future__ import annotations

from pathlib import Path

import pytest

from p2pmed.errors import CredentialError
from p2pmed.identity.roots import Retirement, SignedRootStatement
from p2pmed.node.home.setup import (
    answer_request,
    create_network,
    enrol,
    init_home,
    load_issuer,
    retired_in,
    sign_retirement,
)
from p2pmed.wire import codec

WORDS = "correct horse battery"


def home(folder: Path) -> str:
    return init_home(
        folder, name=folder.name, roles=["clinic"], place="shan", passphrase=WORDS, cheap=True
    )


def test_an_answer_tells_a_new_device_of_retired_roots(tmp_path: Path) -> None:
    """Told once, an authority tells everybody; a device that knows refuses the thief's answer."""
    stolen = tmp_path / "authority"
    create_network(stolen, "Shan", WORDS, cheap=True, spares=2)
    spares = [tmp_path / f"authority-spare-{n}" for n in (1, 2)]
    key = load_issuer(stolen, WORDS)
    says = Retirement(network=key.network_id, number=0, retired=key.key, kept=(), successor=b"")
    raw = codec.encode(SignedRootStatement(says=says, words=()))
    for spare in spares:
        raw, _ = sign_retirement(spare, raw, WORDS)
    statement = tmp_path / "retire.p2pmed"
    statement.write_bytes(raw)

    old, new = home(tmp_path / "old"), home(tmp_path / "new")
    by_thief = answer_request(stolen, new, WORDS)
    assert by_thief.startswith("P2PMED-ANSWER-1:")
    enrol(tmp_path / "old", answer_request(spares[0], old, WORDS, retired=[statement]), WORDS)
    told = answer_request(spares[0], new, WORDS)
    assert told.startswith("P2PMED-ANSWER-2:")
    enrol(tmp_path / "new", told, WORDS)
    assert [each.says for each in retired_in(tmp_path / "new")] == [says]
    with pytest.raises(CredentialError, match="rests on a root key that was retired"):
        enrol(tmp_path / "new", by_thief, WORDS)
    with pytest.raises(CredentialError, match="no longer valid"):
        answer_request(stolen, new, WORDS, retired=[statement])
