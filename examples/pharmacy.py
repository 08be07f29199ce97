"""A pack of drugs goes from its maker to a pharmacy to a patient, and is handed out only once.

The pack is commissioned, shipped, received and dispensed. When another pharmacy tries to dispense
a clone of it, that is refused. Anybody can ask whether a pack is genuine.
"""

import argparse
import time

from p2pmed import Node
from p2pmed.medical import Commission, Pack, Receive, Ship, verify_unit
from p2pmed.testing import local_network, run

GTIN = "09506000134352"
SERIAL = "SN-001"
LOT = "L-7"
EXPIRY_DAY = 25_000  # days since 1970
PACK = Pack(gtin=GTIN, serial=SERIAL)


def ask(node: Node) -> str:
    """Say whether the pack may be used, and its status, as this node knows them."""
    now_ms = int(time.time() * 1000)
    answer = verify_unit(node.final_state(), GTIN, SERIAL, LOT, EXPIRY_DAY, time_ms=now_ms)
    advice = "genuine" if answer.verified else "do not use"
    return f"{advice}, {answer.status}"


async def main() -> None:
    async with local_network("manufacturer", "pharmacy", "pharmacy") as network:
        await network.found_mesh()
        maker, pharmacy, other = network.nodes
        await maker.submit(
            Commission(gtin=GTIN, lot=LOT, expiry=EXPIRY_DAY, serials=(SERIAL,), maker=maker.key)
        )
        shipment = await maker.submit(Ship(units=(PACK,), to=pharmacy.key))
        await shipment.final(timeout=10)
        received = await pharmacy.submit(Receive(shipment=shipment.id))
        await received.final(timeout=10)
        print(f"received; the pack is {ask(pharmacy)}")

        patient = pharmacy.patients.new_pseudonym()
        handed = await pharmacy.drugs.dispense(GTIN, SERIAL, patient)
        place = await handed.receipt.final(timeout=10)
        print(f"dispensed: {place.verdict.code}; the pack is {ask(pharmacy)}")

        clone = await other.drugs.dispense(GTIN, SERIAL, patient)
        place = await clone.receipt.decided(timeout=10)
        discrepancies = other.discrepancies()
        print(f"a clone of it elsewhere: {place.verdict.code}; {len(discrepancies)} discrepancy")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.parse_args()
    run(main())
