"""Three clinics meet on one network, found a ledger, and one of them records a visit.

Shown: a receipt climbs from stored (this disk) to replicated (two other disks) to final (ordered
and certified by a quorum), and the clinic that was granted the keys reads the record.
"""

from __future__ import annotations

from functools import partial

from p2pmed.medical import ClinicVisit, Demographics, Measurements, PatientName
from p2pmed.testing import local_network, run, until


async def main() -> None:
    async with local_network("clinic", "clinic", "clinic") as network:
        ledger = await network.found_mesh(name="three villages")
        mu, tam, keng = network.nodes
        print(f"three clinics founded ledger {ledger.hex()[:12]}")

        patient, _ = await mu.patients.register(
            Demographics(patient=mu.patients.new_pseudonym(), names=(PatientName(text="Wang"),)),
            readers=[tam.keys.box_public],  # the patient agrees that Tam may read
        )
        visit = ClinicVisit(complaints=("Cough",), measurements=Measurements(temperature=37.2))
        saved = await mu.visits.save(patient, visit)
        receipt = mu.receipt(saved.receipt.id)
        print(f"the visit is {receipt.level}")
        await receipt.replicated(2, timeout=10)
        print("the visit is on two computers")  # by now it may be final too
        place = await receipt.final(timeout=10)
        print(f"the visit is {receipt.level} at height {place.height}: {place.verdict.code}")

        for name, node in (("Tam", tam), ("Keng", keng)):
            await until(partial(node.find, receipt.id), f"the visit at {name}")
            timeline = await node.patients.timeline(patient)
            kinds = sorted(item.kind or "sealed" for item in timeline)
            print(f"{name} sees: {', '.join(kinds)}")


if __name__ == "__main__":
    run(main())
