"""A village and its county as real processes, with a line between them that real TCP feels.

The line is two TUN devices, one in each node's network namespace, and a queue that gives packets
their rate, delay, loss and greatest size. The village dials nginx by TLS, as the manual advises.
"""

from __future__ import annotations

import asyncio
import ctypes
import fcntl
import os
import struct
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from random import Random

from certificates import issue

from p2pmed import Config, MeshPolicy, create_network, init_home
from p2pmed.node.home.setup import self_enrol
from p2pmed.testing.homes import PASSPHRASE
from p2pmed.testing.namespaces import lan
from p2pmed.testing.processes import RealNode, Refused, until

VILLAGE, COUNTY = "10.9.1.1", "10.9.1.2"
NAME = "health.example"
TUNSETIFF, TUN_WITHOUT_HEADER, CLONE_NEWNET = 0x400454CA, 0x1001, 0x40000000
BEGIN = "-----BEGIN"
ICMP, TCP = 1, 6
NGINX = """daemon off; master_process off; pid {folder}/nginx.pid; events {{}}
http {{ access_log off; server {{
    listen 443 ssl; ssl_certificate {chain}; ssl_certificate_key {key};
    location = /villages/p2pmed/v1 {{
        if (-f {folder}/portal) {{ return 302 http://portal.example/; }}
        proxy_pass http://127.0.0.1:7420/p2pmed/v1; proxy_http_version 1.1;
        proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection upgrade;
        proxy_set_header X-Forwarded-For $remote_addr;
    }}
}} }}"""


@dataclass
class Line:
    """Its figures hold each way, and may be changed while it runs."""

    kbit: int = 10_000
    rtt_ms: int = 40
    loss: float = 0
    mtu: int = 1_500
    queue_s: float = 3
    bytes: int = 0
    """Of IP packets, both ways, as a provider counts them."""

    def carry(self, source: int, target: int, dice: Random) -> None:
        loop, free_at = asyncio.get_running_loop(), 0.0

        def deliver(packet):
            with suppress(OSError):
                os.write(target, packet)

        def take():
            nonlocal free_at
            packet, now = os.read(source, 65_535), loop.time()
            if packet[9] not in (ICMP, TCP) or free_at - now > self.queue_s:
                return
            self.bytes += len(packet)
            free_at = max(free_at, now) + len(packet) * 8 / (self.kbit * 1_000)
            if len(packet) <= self.mtu and dice.random() >= self.loss:
                loop.call_at(free_at + self.rtt_ms / 2_000, deliver, packet)

        loop.add_reader(source, take)


def _tun_in(namespace: str) -> int:
    """A thread enters the namespace, so that the device never exists outside it."""

    def make():
        with open(f"/run/netns/{namespace}") as file:
            assert ctypes.CDLL(None).setns(file.fileno(), CLONE_NEWNET) == 0
        end = os.open("/dev/net/tun", os.O_RDWR)
        fcntl.ioctl(end, TUNSETIFF, struct.pack("16sH", b"wan", TUN_WITHOUT_HEADER))
        return end

    with ThreadPoolExecutor(1) as pool:
        return pool.submit(make).result()


def _lay(hosts, line: Line, stack: AsyncExitStack) -> None:
    ends, loop = [], asyncio.get_running_loop()
    for host, (own, other) in enumerate([(VILLAGE, COUNTY), (COUNTY, VILLAGE)]):
        ends.append(end := _tun_in(hosts.command(host)[-1]))
        stack.callback(os.close, end)
        stack.callback(loop.remove_reader, end)
        script = "ip link del lan0; ip link set wan addrgenmode none; ip link set wan up"
        script += f"; ip address add {own} peer {other} dev wan"
        subprocess.run([*hosts.command(host), "sh", "-ec", script], check=True)
    line.carry(*ends, Random(1))
    line.carry(*reversed(ends), Random(2))


def _with_name(folder: Path, command: list[str]) -> list[str]:
    """Runs a node that never locks, in a mount namespace in which the county's name is known."""
    (folder / "hosts").write_text(f"127.0.0.1 localhost\n{COUNTY} {NAME}\n")
    return [
        *command,
        "sh",
        "-ec",
        f'mount --bind {folder}/hosts /etc/hosts; exec "$@" --idle 0',
        "-",
    ]


@dataclass
class Ends:
    village: RealNode
    county: RealNode
    hospital: RealNode
    folder: Path

    async def ask(self, operation, /, **given):
        return await self.village.ask(operation, 120, **given)

    async def dial(self):
        await self.ask("general.dial", address=f"https://{NAME}/villages")

    async def work_a_day(self, patients=30):
        """Returns the id of the last entry."""
        for number in range(patients):
            who = {"family": f"Htun{number}", "given": ["Mei"], "birth_date": "1980-03-12"}
            made = await self.ask("patient.register", another_person=True, **who)
            visit = await self.ask("visits.record", patient=made["patient"], reasons=["cough"])
        return visit["id"]

    async def anchored(self, entry, seconds):
        async def is_anchored():
            await asyncio.sleep(1)
            return (await self.ask("general.show", id=entry))["level"] == "anchored"

        await until(is_anchored, "the anchor", seconds)

    async def cause(self):
        rows = (await self.ask("general.peers"))["trying"]
        return rows[0]["cause"] if rows else ""


async def _follow(hospital: RealNode, county: RealNode) -> None:
    """Without a seat: every village gets the logs of a county's validators."""
    await hospital.ask("general.dial", 60, address="127.0.0.1:7420")
    ledger = (await county.ask("general.status", 60))["ledger"]

    async def follows():
        with suppress(Refused):
            await hospital.ask("mesh.follow", 60, ledger=ledger)
        return (await hospital.ask("general.status", 60))["ledger"] == ledger

    await until(follows, "the county's mesh", 120)


@asynccontextmanager
async def village_and_county(folder: Path, line: Line, pythons=(sys.executable,) * 2, hospital=""):
    """Both run, each with its own ledger; the village has not dialled yet.

    The ``hospital`` is "combined" with the county, or "apart": a third node on its machine.
    """
    create_network(folder / "authority", "a network for tests", PASSPHRASE, cheap=True)
    chain, key = issue(folder / "tls", NAME)
    parts = chain.read_text().split(BEGIN)[1:]  # they are upside down, which nginx refuses
    chain.write_text("".join(BEGIN + each for each in reversed(parts)))
    (folder / "nginx.conf").write_text(NGINX.format(folder=folder, chain=chain, key=key))
    trust = (folder / "tls/root.pem").read_text()
    async with AsyncExitStack() as stack:
        hosts, nodes = stack.enter_context(lan(2)), []
        _lay(hosts, line, stack)
        devices = [(0, "clinic", "shan/mu"), (1, "county", "shan"), (1, "hospital", "shan/town")]
        for host, role, place in devices[: 3 if hospital == "apart" else 2]:
            policy = MeshPolicy(own_part=role == "clinic")
            config = Config(discovery=False, ca_certificate=trust, mesh=policy)
            who = {"name": role, "roles": [role], "place": place, "passphrase": PASSPHRASE}
            if role == "hospital":
                config = Config(discovery=False, port=0, web=0)
            elif (role, hospital) == ("county", "combined"):
                who["roles"].append("hospital")
            init_home(folder / role, config=config, cheap=True, **who)
            self_enrol(folder / "authority", PASSPHRASE, folder / role, PASSPHRASE)
            # Another Python must find its own release, and not the one in this folder.
            own = (
                {} if pythons[host] == sys.executable else {"PYTHONSAFEPATH": "1", "PYTHONPATH": ""}
            )
            command = _with_name(folder, hosts.command(host))
            nodes.append(RealNode(host, folder / role, command, own, python=pythons[host]))
            stack.push_async_callback(nodes[-1].stop)
            await nodes[-1].start()
            if role == "hospital":
                await _follow(nodes[-1], nodes[1])
            else:
                await nodes[-1].ask("mesh.found", 60, name=role)
        words = ("nginx", "-e", "stderr", "-c", folder / "nginx.conf")
        nginx = await asyncio.create_subprocess_exec(*hosts.command(1), *words)
        stack.push_async_callback(nginx.wait)
        stack.callback(nginx.kill)
        yield Ends(*nodes[:2], nodes[-1], folder)
