"""The sites to practise with: one command each, on real processes that find each other."""

from __future__ import annotations

import os
import re
import secrets
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from p2pmed.node.home.setup import create_network, init_home, self_enrol

PROGRAM = [sys.executable, "-m", "p2pmed"]
SITES = ("clinic", "pharmacy", "insurer", "county")


@contextmanager
def site(name: str, folder: Path, network: str) -> Iterator[subprocess.Popen[str]]:
    """``p2pmed practice`` as somebody types it; stopped as by Ctrl-C."""
    options = ["--one-machine", "--people", "3", "--network", network]
    with (folder / f"{name}.txt").open("w") as told:
        running = subprocess.Popen(
            [*PROGRAM, "practice", name, *options], cwd=folder, stdout=told, text=True
        )
    try:
        yield running
    finally:
        running.send_signal(signal.SIGINT)
        running.wait(30)


def ask(folder: Path, name: str, words: str) -> str:
    """What a command typed beside a running site prints; it needs no passphrase."""
    done = subprocess.run(
        f"{sys.executable} -m {words}",
        shell=True,
        cwd=folder,
        env={**os.environ, "P2PMED_HOME": str(folder / f"practice-{name}")},
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    return done.stdout if done.returncode == 0 else f"failed: {done.stderr}"


def until(reached: Callable[[], bool], what: str) -> None:
    for _ in range(160):
        if reached():
            return
        time.sleep(0.5)
    pytest.fail(f"after a while still not: {what}")


@pytest.mark.timeout(240)
@pytest.mark.slow
def test_four_sites_found_a_mesh_and_come_back_after_a_power_cut(tmp_path: Path) -> None:
    """By mDNS, with three seats and a county beside them; every task that they print works."""
    network = secrets.token_hex(4)
    with ExitStack() as stack:
        running = {name: stack.enter_context(site(name, tmp_path, network)) for name in SITES}
        until(lambda: "3 seats" in ask(tmp_path, "pharmacy", "p2pmed mesh status"), "a mesh")
        running["clinic"].kill()
        running["clinic"].wait()
        stack.enter_context(site("clinic", tmp_path, network))
        until(
            lambda: ask(tmp_path, "pharmacy", "p2pmed mesh status").count("  here") == 3,
            "the clinic is back",
        )
        until(
            lambda: "county executed" in ask(tmp_path, "county", "p2pmed mesh villages"),
            "the county executes the village",
        )
        patient = ask(tmp_path, "clinic", "p2pmed patient list").split()[0]
        assert "300\xa0tablets" in ask(tmp_path, "county", "p2pmed medicines list zinc")
        for name in SITES:
            told = (tmp_path / f"{name}.txt").read_text()
            assert "nobody is real" in told
            for words in re.findall(r"^  (p2pmed .*?)  +# ", told, re.MULTILINE):
                answer = ask(tmp_path, name, words.replace("DIGITS", patient))
                assert not answer.startswith("failed"), words + answer


def test_nobody_practises_in_a_real_home(tmp_path: Path) -> None:
    """Whoever mistypes a folder is told, and nothing starts."""
    home = tmp_path / "clinic-a"
    create_network(tmp_path / "authority", "Shan", "for these tests only", cheap=True)
    words = {"passphrase": "for these tests only", "cheap": True}
    init_home(home, name="a", roles=["clinic"], place="a", **words)
    self_enrol(tmp_path / "authority", words["passphrase"], home, words["passphrase"])
    done = subprocess.run(
        [*PROGRAM, "practice", "--home", str(home)], capture_output=True, text=True, check=False
    )
    assert done.returncode == 1
    assert "no practice home" in done.stderr
