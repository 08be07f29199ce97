"""An application's own transaction type: the fridge that keeps the vaccines cold.

It has a body, a check that refuses with a named reason, and a function that writes the state.
Every node reaches the same verdict.
"""

import argparse

from p2pmed.kinds import Act, Rejection, Table, View, Wire, transaction
from p2pmed.testing import local_network, run


class FridgeReading(Wire):
    """How cold it was; tenths of a degree, because a ledger holds no floats."""

    fridge: str
    decidegrees: int
    number: int
    """Readings of one fridge are numbered from 1, without a gap."""


LAST = Table("fridge.last", FridgeReading)


def check(act: Act[FridgeReading], view: View) -> Rejection | None:
    """Refuse a reading whose number is not the next one."""
    last = LAST.get(view, act.body.fridge.encode())
    expected = last.number + 1 if last else 1
    if act.body.number != expected:
        return Rejection.REFERENCE_MISMATCH
    return None


@transaction("fridge.reading", FridgeReading, check, roles={"clinic", "pharmacy"})
def read_fridge(act: Act[FridgeReading], view: View) -> None:
    """Store the reading as its fridge's last one."""
    LAST.put(view, act.body, act.body.fridge.encode())


async def main() -> None:
    async with local_network("clinic", "clinic", kinds=[read_fridge]) as network:
        await network.found_mesh()
        mu, tam = network.nodes
        for node, number in ((mu, 1), (tam, 2), (tam, 7)):
            reading = FridgeReading(fridge="mu-1", decidegrees=42, number=number)
            receipt = await node.submit(reading)
            place = await receipt.decided(timeout=10)
            print(f"reading {number}: {place.verdict.code}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.parse_args()
    run(main())
