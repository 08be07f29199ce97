"""A device whose credential was withdrawn is refused by whoever has heard of it."""

from __future__ import annotations

import pytest

from p2pmed.errors import CredentialError
from p2pmed.identity.credentials import Validity
from p2pmed.identity.enrolment import make_request, open_request
from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.record.patients import patient_row
from p2pmed.mesh.membership import is_withdrawn, member
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.testing.clock import EPOCH_MS, SimEntropy, seeded_random
from p2pmed.testing.simulation import SimNode, Simulation
from p2pmed.testing.workload import Workload


def village() -> tuple[Simulation, list[SimNode], SimNode]:
    """Four clinics in a mesh, and a county's device that follows it."""
    simulation = Simulation(5)
    policy = MeshPolicy(auto=True, size=4)
    clinics = [simulation.add_node(f"clinic-{i}", policy=policy) for i in range(4)]
    county = simulation.add_node("county", roles=("county",), place="county")
    assert simulation.run_until(lambda: all(n.replica and n.replica.home for n in clinics), 30_000)
    simulation.run_for(5_000)
    return simulation, clinics, county


def revoke(simulation: Simulation, author: SimNode, device: bytes) -> None:
    """``author`` withdraws every credential of ``device``."""
    body = Revocation(
        subject=device,
        serial=EVERY_SERIAL,
        reason=RevocationReason.KEY_COMPROMISED,
        text="",
    )
    simulation.submit(author, Draft(body=body))


@pytest.mark.promise("threats.md", "a stolen device, also one")
def test_a_revoked_device_loses_its_channels_and_gets_no_new_ones() -> None:
    """The county revokes a clinic: all others drop it, refuse it, and still do after a restart."""
    simulation, clinics, county = village()
    stolen = clinics[3]
    revoke(simulation, county, stolen.key)
    simulation.run_for(10_000)
    for clinic in clinics[:3]:
        assert clinic.replica is not None
        with pytest.raises(CredentialError, match="another device"):
            clinic.replica.authenticate(stolen.key, county.identity.chain)
        with pytest.raises(CredentialError, match="blocked"):
            clinic.replica.authenticate(stolen.key, stolen.identity.chain)
    simulation.crash(clinics[0])
    simulation.start(clinics[0])
    assert clinics[0].replica is not None
    with pytest.raises(CredentialError, match="blocked"):
        clinics[0].replica.authenticate(stolen.key, stolen.identity.chain)


@pytest.mark.promise("threats.md", "a stolen device, also one")
def test_a_revocation_holds_before_the_log_it_speaks_of_is_here() -> None:
    """A laptop is stolen that most clinics never met: it gets no channel, not even at first."""
    simulation, clinics, county = village()
    simulation.cut([*clinics, county])
    stolen = simulation.add_node("stolen")
    simulation.crash(stolen)
    revoke(simulation, county, stolen.key)
    simulation.run_for(10_000)
    for clinic in clinics:
        assert clinic.replica is not None
        assert all(log_key.key.author != stolen.key for log_key in clinic.replica.logs)
        with pytest.raises(CredentialError, match="blocked"):
            clinic.replica.authenticate(stolen.key, stolen.identity.chain)


def test_a_clinic_cannot_revoke_its_neighbour() -> None:
    """A revocation by somebody who is not above changes nothing."""
    simulation, clinics, _ = village()
    revoke(simulation, clinics[0], clinics[1].key)
    simulation.run_for(10_000)
    assert clinics[2].replica is not None
    clinics[2].replica.authenticate(clinics[1].key, clinics[1].identity.chain)


def test_a_credential_that_was_issued_anew_opens_channels_again() -> None:
    """One serial number was withdrawn: the next one counts before anybody has the log it opens."""
    simulation, clinics, county = village()
    lost, old = clinics[3], clinics[3].identity.chain
    serial = clinics[0].replica.trust.opener(old, lost.key).serial  # type: ignore[union-attr]
    body = Revocation(subject=lost.key, serial=serial, reason=RevocationReason.SUPERSEDED, text="")
    simulation.submit(county, Draft(body=body))
    simulation.run_for(3_000)
    assert clinics[0].replica is not None
    with pytest.raises(CredentialError, match="blocked"):
        clinics[0].replica.authenticate(lost.key, old)
    request = open_request(
        make_request(lost.identity.keys, name="again", roles=["clinic"], place="county/village")
    )
    anew = simulation._issuer.issue(
        request, validity=Validity(0, EPOCH_MS), entropy=SimEntropy(b"anew")
    )
    clinics[0].replica.authenticate(lost.key, tuple(anew.chain))


def test_patients_whom_a_stolen_device_registered_before_stay_known_without_a_ledger() -> None:
    """A hospital follows no village. It takes the village's blocks as witnesses of what was first.

    Whichever device is revoked: logs are read in the order of their keys.
    """
    simulation, clinics, county = village()
    hospital = simulation.add_node("hospital", roles=("hospital",), place="county")
    workload = Workload(simulation, clinics, seeded_random(5, "workload"))
    for clinic in clinics:
        workload._register(clinic)
    simulation.run_for(5_000)
    for clinic in clinics:
        revoke(simulation, county, clinic.key)
    simulation.run_for(10_000)
    assert hospital.replica is not None
    assert hospital.home is None
    state = hospital.replica.ledgers.overlay.state()
    assert all(is_withdrawn(state, clinic.key, member(state, clinic.key)) for clinic in clinics)
    known = [patient_row(state, patient.pseudonym) for patient in workload._patients]
    assert len(known) == 4
    assert None not in known
