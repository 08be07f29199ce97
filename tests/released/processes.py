"""Run a program of ``programs/`` as a process, and ask it line by line."""

import asyncio
import json
import subprocess
import sys
from pathlib import Path

PROGRAMS = Path(__file__).parent / "programs"


class Member:
    """One process of ``member.py``."""

    program = "member.py"
    patience_s = 120

    def __init__(self, folder, invitation):
        self.words, self.port, self.process = (folder, invitation), 0, None

    async def start(self, environment, others):
        await self.stop()
        peers = [f"127.0.0.1:{each.port}" for each in others if each.port and each is not self]
        command = sys.executable, PROGRAMS / self.program, *self.words, str(self.port), *peers
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "limit": 2**24}
        self.process = await asyncio.create_subprocess_exec(*command, env=environment, **pipes)
        self.port = await self.ask("")

    async def ask(self, line):
        self.process.stdin.write(f"{line}\n".encode() if line else b"")
        return json.loads(await asyncio.wait_for(self.process.stdout.readline(), self.patience_s))

    async def until(self, is_so):
        async with asyncio.timeout(120):
            while not is_so(*await self.ask("show")):
                await asyncio.sleep(0.5)

    async def stop(self):
        if self.process and self.process.returncode is None:
            self.process.stdin.close()
            try:
                await asyncio.wait_for(self.process.wait(), 30)
            except TimeoutError:
                self.process.kill()
