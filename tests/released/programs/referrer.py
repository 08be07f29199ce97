"""A village's clinic or its county's hospital, which takes one step for each line of JSON."""

import asyncio
import json
import logging
import os
import sys
from logging.handlers import BufferingHandler
from pathlib import Path

import p2pmed
from p2pmed.node.home.setup import create_network, init_home, self_enrol

WORDS = os.environ["P2PMED_PASSPHRASE"]
ROLES = {"shan": ["county", "hospital"], "shan/mu": ["clinic"]}
WARNINGS = BufferingHandler(1_000)


class Steps:
    """All of them work under the last release too."""

    def __init__(self, node):
        self.node = node

    async def refer(self, place, reason):
        patient = (await self.node.patients.receive(family=reason, age="40")).patient
        await self.node.visits.record(patient, note=f"Note: {reason}")
        items = await self.node.patients.timeline(patient)
        notes = [e.id for e in items if f"Note: {reason}".encode() in (e.resource or b"")]
        sent = await self.node.referrals.send(patient, place, reason=reason, records=notes)
        return sent.receipt.id.hex()

    async def letter(self, referral):
        """Its reason, and whether the note of that name came along."""
        referrals, name = self.node.referrals, bytes.fromhex(referral)
        reason = (await referrals._letter(name)).reason
        lent = await referrals.records(name)
        return reason, any(f"Note: {reason}".encode() in each.resource for each in lent)

    async def correct(self, referral, words):
        """Correct the note that went along."""
        [note] = await self.node.referrals.records(bytes.fromhex(referral))
        raw = note.resource.replace(b"Note: ", f"{words}: ".encode())
        await self.node.patients.amend(note.id, raw, reason="typing-error")
        return True

    async def changes(self, referral):
        """Whether each change has brought its new version."""
        case = await self.node.referrals.show(bytes.fromhex(referral))
        return [bool(each.type) for each in case.changes]

    async def answer(self, referral, text):
        referrals, name = self.node.referrals, bytes.fromhex(referral)
        await referrals.accept(name)
        result = {
            "resourceType": "Observation",
            "status": "final",
            "code": {"text": "Opinion"},
            "valueString": text,
        }
        await referrals.return_result(name, json.dumps(result).encode())
        return True

    async def answers(self, referral):
        referrals, name = self.node.referrals, bytes.fromhex(referral)
        if (found := referrals._by_id(name)) is None:
            return None
        results = await referrals._results(found.patient, name)
        return [json.loads(each.resource)["valueString"] for each in results]

    async def knows(self, place):
        return bool(self.node.desk.readers_at(place))

    async def has_newest_rules(self):
        return not self.node.mesh.status().newer_rules

    async def has_copies(self):
        """Whether it has begun to sync by need."""
        logs = self.node.desk.logs
        return any(any(logs.of_kinds(log, 0, end, ("entry.take",))) for log, end in logs.frontier())

    async def alarms(self):
        """What the status warns of, and the types that wait, once all is ordered."""
        status = self.node.status()
        codes = {each["code"] for each in status["findings"]} & {"mesh_waits", "county_refused"}
        return [status["pending"], *codes, *self.node.mesh.status()["waiting_types"]]

    async def warnings(self):
        return [each.getMessage() for each in WARNINGS.buffer]


def enrol(home, place):
    if not (authority := home.parent / "authority").exists():
        create_network(authority, "Shan", WORDS, cheap=True)
    init_home(home, name=home.name, roles=ROLES[place], place=place, passphrase=WORDS, cheap=True)
    self_enrol(authority, WORDS, home, WORDS)


async def main(folder, place, port, *peers):
    WARNINGS.setLevel(logging.WARNING)
    logging.getLogger().addHandler(WARNINGS)
    if is_new := not Path(folder).exists():
        enrol(Path(folder), place)
    mesh = p2pmed.MeshPolicy(own_part=place != "shan")
    config = p2pmed.Config(
        host="127.0.0.1", port=int(port), discovery=False, peers=peers, mesh=mesh
    )
    async with p2pmed.open_node(folder, passphrase=WORDS, config=config) as node:
        if is_new:
            await node.found_mesh([node.key], name=place)
        print(json.dumps(node.port), flush=True)
        while line := (await asyncio.to_thread(sys.stdin.readline)).strip():
            step, *arguments = json.loads(line)
            try:
                answer = await getattr(Steps(node), step)(*arguments)
            except p2pmed.P2pmedError as error:
                answer = {"code": error.code, "says": str(error)}
            print(json.dumps(answer), flush=True)


asyncio.run(main(*sys.argv[1:]))
