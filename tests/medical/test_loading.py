"""A program's first visit finds its modules imported, and reads the rules off the event loop."""

import subprocess
import sys

PROGRAM = """
import asyncio, sys, threading
from p2pmed.medical import ClinicVisit, MedicationOrder
from p2pmed.medical.supply.medicines import starter
from p2pmed.testing import local_network

read, threads = starter.shipped_rules, set()
starter.shipped_rules = lambda text: threads.add(threading.current_thread()) or read(text)

async def main():
    async with local_network("clinic") as network:
        [node] = network.nodes
        assert "p2pmed.medical.care.visits.service" in sys.modules
        wang = await node.patients.receive(family="Wang", gender="female", birth_date="1995")
        zinc = MedicationOrder(medicine="Zinc 20 mg tablet", dose=1, times=1, days=3)
        await node.visits.save(wang.patient, ClinicVisit(orders=(zinc,)))

asyncio.run(main())
assert threads and threading.main_thread() not in threads
"""


def test_the_first_visit_loads_nothing_large_on_the_loop():
    done = subprocess.run([sys.executable, "-c", PROGRAM], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
