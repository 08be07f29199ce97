import asyncio, os, sys, p2pmed
from p2pmed.medical import ClinicVisit, Encounter

async def main(folder: str, invitation: str) -> None:
    words = os.environ["P2PMED_PASSPHRASE"]
    async with p2pmed.join(folder, invitation, seats=3, passphrase=words) as node:
        other = await node.neighbours.first()
        patient, _ = await node.patients.register(family="Wang", readers=[other.box_key])
        await node.visits.save(patient, ClinicVisit(complaints=("Cough",)))
        async for seen in node.patients.follow(Encounter):  # of both clinics
            print(seen.typed.patient.hex()[:6], seen.typed.period_start)
asyncio.run(main(*sys.argv[1:]))
