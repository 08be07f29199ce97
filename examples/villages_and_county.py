"""Two clinics of a village record a visit while the county is away; the county anchors it later.

It makes the folders ``county``, ``east`` and ``west`` in the current directory.
"""

import argparse
import asyncio
from functools import partial

import p2pmed
from p2pmed.medical import ClinicVisit, Measurements, Observation, Quantity

WORDS = "six random words are best"
join = partial(p2pmed.join, passphrase=WORDS, loopback=True)  # all three run on this machine


async def main() -> None:
    p2pmed.invite("county", role="county", place="shan", passphrase=WORDS)
    village = p2pmed.invite("county", role="clinic", place="shan/mu", passphrase=WORDS)
    async with join("east", village) as east, join("west", village) as west:
        patient, registered = await east.patients.register(family="Wang", readers=[west.box_key])
        await registered.replicated(1)
        pressure = Measurements(systolic=128, diastolic=82)
        visit = await west.visits.save(patient, ClinicVisit(measurements=pressure))
        place = await visit.receipt.final()
        print("final in the village:", place.verdict.applied)

        async with join("county") as county:
            grant = await west.consent.grant(patient, county.box_key)
            await grant.anchored()
            print("with the county:", visit.receipt.level)
            seen = await anext(county.patients.follow(Observation))  # typed, beside its FHIR
            values = [component.value for component in seen.typed.components]
            print([value.value for value in values if isinstance(value, Quantity)])


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.parse_args()
    asyncio.run(main())
