"""The state machine that both web examples serve. As a program, it tries it without a node."""

import argparse
import asyncio

import p2pmed


class Beds(p2pmed.Machine[str]):
    """Who lies in which bed."""

    @p2pmed.command
    def take(self, bed: str, who: str) -> str:
        """Give a free bed to somebody, and return who has it."""
        return self.rows.setdefault(bed, who)


async def main() -> None:
    beds = Beds()
    for patient in ("Wang", "Li"):
        holder = await beds.take("B3", patient)
        print(f"{patient} asks for B3, and {holder} has it")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.parse_args()
    asyncio.run(main())
