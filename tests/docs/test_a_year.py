"""What comes up in a volunteer's year is done by the manual alone: its commands, typed as printed.

They run at a terminal that is asked for passphrases, on a machine with a stick in ``/media/STICK``
(namespaces that the test makes). What the reader is told in prose, such as to stop a node, the test
does between the commands.
"""

from __future__ import annotations

import contextlib
import os
import pty
import re
import select
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping
from functools import cache
from pathlib import Path
from typing import Final

import pytest
from manual import must_show

DOCS = Path(__file__).parents[2] / "docs"
PASSPHRASE = "correct horse battery staple"
LONG_S: Final = 280

MACHINE: Final = r"""
exec <>"$TERMINAL" >&0 2>&0
mkdir media; mount --bind media /media; mkdir /media/STICK; mount -t tmpfs none /media/STICK
# Several laptops on one machine: a free port for each, found on loopback.
p2pmed() {
  # In a window of its own somebody typed it.
  if [ "$1" = run ]; then P2PMED_PASSPHRASE=$STARTS exec p2pmed "$@"; fi
  command p2pmed "$@" || return
  if [ "$1" = init ]; then
    sed -i 's/^host.*/host = "127.0.0.1"/; s/^port.*/port = 0/; s/^loopback.*/loopback = true/' \
      "$2/p2pmed.toml"
  fi
}
until_says() {
  for _ in $(seq 80); do "${@:2}" | grep -q -- "$1" && return; sleep 0.3; done
  exit 9
}
running() {
  for _ in $(seq 400); do [ -S "$1/control" ] && break; sleep 0.1; done  # asking costs more
  until_says '"running": true' p2pmed status --json --home "$1"
}
stopped() {
  kill -INT "$(tr -dc 0-9 < "$1/lock")"
  until_says '"running": false' p2pmed status --json --home "$1"
}
clinic() {
  p2pmed init "$1" --name "$2" --role "${ROLE:-clinic}" --place "$3"
  p2pmed network answer "${4:-authority}" "$1/request.txt" --out answer.txt
  p2pmed enrol "$1" answer.txt | tee "$1.txt"
}
p2pmed network create authority --name "Shan county health"
"""


@cache
def why_not() -> str:
    """Why this machine gives no namespaces; empty if it does."""
    asked = ["unshare", "-rm", "mount", "-t", "tmpfs", "none", "/media"]
    try:
        done = subprocess.run(asked, capture_output=True, text=True, check=False)
    except OSError as error:
        return str(error)
    return done.stderr if done.returncode else ""


pytestmark = pytest.mark.timeout(LONG_S + 20)


@pytest.fixture(autouse=True)
def permitted() -> None:
    if why_not():
        pytest.skip(f"no mount namespaces here: {why_not()}")


@pytest.fixture
def on_disk() -> Iterator[Path]:
    """A folder that outlives the machine's memory: systemd keeps its key in no other."""
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
        yield Path(folder)


def printed(page: str, heading: str, **named: str) -> str:
    """The commands under a heading of a page, one a line.

    ``named`` are the ids that the page shows, each with what it is here.
    """
    text = (DOCS / page).read_text(encoding="utf-8")
    section = re.split(r"^#+ ", text.partition(f"# {heading}\n")[2], flags=re.MULTILINE)[0]
    commands = "\n".join(re.findall(r"^\$ (.*)$", section, re.MULTILINE))
    assert commands, f"{page} has no commands under {heading!r}"
    for shown, here in named.items():
        commands = re.sub(rf"\b{shown.removeprefix('_')}\b", here, commands)
    return commands + "\n"


def typed(script: str, folder: Path, answers: Mapping[str, str] | None = None) -> str:
    """Run ``script`` at a terminal in ``folder``; all that stood on the screen.

    ``answers`` has what is typed where a prompt has certain words; with a group it is a pattern of
    what stands on the screen already. Everybody has one passphrase, until a new one is typed.
    """
    told = {**(answers or {}), "[y/N]": "y", "PIN": "739284", "passphrase": PASSPHRASE}
    screen, terminal = pty.openpty()
    running = subprocess.Popen(
        ["unshare", "-rm", "bash", "-euo", "pipefail", "-c", MACHINE + script],
        cwd=folder,
        env={
            **os.environ,
            "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
            "P2PMED_CHEAP_KEYSTORE": "1",
            "STARTS": PASSPHRASE,
            "TERMINAL": os.ttyname(terminal),
        },
        start_new_session=True,
    )
    shown, seen, said, end = "", 0, "", time.monotonic() + LONG_S
    try:
        while running.poll() is None and time.monotonic() < end:
            shown += _more(screen)
            prompt = shown[seen:].rpartition("\n")[2]
            if not re.search(r"(: |\[y/N\] )$", prompt):
                continue
            seen = len(shown)
            if prompt != "again: ":
                said = next(words for part, words in told.items() if part in prompt)
                said = "".join(re.findall(said, shown)[-1].split()) if "(" in said else said
                if "new passphrase" in prompt:
                    told["passphrase"] = said
            os.write(screen, said.encode() + b"\n")
        shown += _more(screen)
        assert running.poll() == 0, shown
        return shown
    finally:
        with contextlib.suppress(ProcessLookupError):  # nothing was left in the background
            os.killpg(running.pid, signal.SIGKILL)
        running.wait()
        os.close(screen)
        os.close(terminal)


def _more(screen: int) -> str:
    if not select.select([screen], [], [], 0.2)[0]:
        return ""
    return os.read(screen, 65_536).decode("utf-8", "replace").replace("\r\n", "\n")


CLINIC = 'clinic clinic-a "Mu clinic" shan/mu\n'
PATIENT = "p2pmed patient register --home clinic-a --family Li --given Na --birth-date 1985-03-12\n"
RUNS = "p2pmed run --home clinic-a &\nrunning clinic-a\n"


@pytest.mark.lengthy
def test_a_second_computer(tmp_path: Path) -> None:
    """It reads the patients that were registered before it came."""
    commands = printed("operate/computers.md", "A second computer")
    meet = "until_says equal p2pmed peers --home clinic-a\n"
    shown = typed(
        CLINIC
        + RUNS
        + PATIENT
        + commands.replace("p2pmed facility", f"{meet}p2pmed facility")
        + "until_says 'Na Li' p2pmed patient list --home clinic-desk\n"
        + "p2pmed facility show --home clinic-a\n",
        tmp_path,
    )
    must_show("operate/computers.md", "facility admit", shown)
    must_show("operate/one-clinic.md", "facility show", shown)


@pytest.mark.lengthy
def test_a_new_laptop(tmp_path: Path) -> None:
    """The home goes on there, with its records and passphrase."""
    away, _, there = printed("operate/computers.md", "A new laptop").partition("\n")
    shown = typed(
        f"{CLINIC}{PATIENT}{away}\nmkdir new; cd new\n{there}running clinic-a\n"
        "until_says 'Na Li' p2pmed patient list --home clinic-a\n",
        tmp_path,
        {"revoked or removed since": "n"},
    )
    must_show("operate/restore.md", "restore", shown)


@pytest.mark.lengthy
def test_two_networks_by_mistake(tmp_path: Path) -> None:
    """The doctor says so, and the records of one go over to the other."""
    shown = typed(
        'p2pmed network create authority-b --name "Shan county health"\n'
        + CLINIC.replace("clinic-a", "clinic-b").replace("shan/mu", "shan/tam authority-b")
        + PATIENT.replace("clinic-a", "clinic-b")
        + 'clinic clinic-a "Mu clinic" shan/mu\n'
        + "p2pmed run --home clinic-a --json > ready &\nrunning clinic-a\n"
        + "PORT=$(grep -o '\"port\": [0-9]*' ready | tr -dc 0-9)\n"
        + printed("operate/troubleshooting.md", "Nodes do not find each other")
        .splitlines()[1]
        .replace("192.168.1.5:7420", "127.0.0.1:$PORT")
        .replace("clinic-a", "clinic-b")
        + " || true\n"
        + printed("operate/computers.md", "Two networks by mistake")
        + "p2pmed patient list --home clinic-b-new\n",
        tmp_path,
    )
    assert "one authority" in shown
    assert "Na Li" in shown


@pytest.mark.lengthy
def test_a_backup_each_day(tmp_path: Path) -> None:
    """Set up once for a stick; where none is plugged in, the laptop's disk is not taken for it."""
    daily = printed("operate/backup.md", "Each day")
    shown = typed(
        f"{CLINIC}{RUNS}{daily}ls /media/STICK/*-daily-*\numount /media/STICK\n! {daily}"
        "! p2pmed backup --home clinic-a --daily /media/STICK\n",
        tmp_path,
    )
    must_show("operate/backup.md", "drives add", shown)
    assert "no USB drive is plugged in" in shown
    assert "same disk as this computer's records" in shown


@pytest.mark.lengthy
def test_nobody_remembers_the_passphrase(tmp_path: Path) -> None:
    """The words that enrolling showed give the home a new one."""
    shown = typed(
        f"{CLINIC}{PATIENT}{printed('operate/staff.md', 'Nobody remembers a passphrase')}"
        "p2pmed patient list --home clinic-a\n",
        tmp_path,
        {"envelope's words": r"\n  ((?:\w{4}-){5}\w{4})\n", "new passphrase: ": "another good one"},
    )
    assert "Na Li" in shown


@pytest.mark.lengthy
def test_somebody_joins_and_leaves(tmp_path: Path) -> None:
    """Who has left neither unlocks the device nor starts its node."""
    shown = typed(
        CLINIC
        + RUNS
        + printed("operate/staff.md", "Add and remove people")
        + 'p2pmed staff add --home clinic-a "Ko Min" --role administrator --given off\n'
        + 'p2pmed unlock --home clinic-a --as "Ko Min"\n'
        + printed("operate/staff.md", "Somebody leaves")
        + "p2pmed staff list --home clinic-a\nstopped clinic-a\n"
        + "! (p2pmed run --home clinic-a)\n",
        tmp_path,
        {"new passphrase: ": "another good one"},
    )
    assert "does not open this keystore" in shown


@pytest.mark.lengthy
def test_a_laptop_is_lost(tmp_path: Path) -> None:
    """A new one takes the words on the paper, and reads the lost one's patients."""
    commands = printed("operate/lost-devices.md", "A device is lost")
    revoke, init, answer, enrol, use = commands.splitlines()
    shown = typed(
        'ROLE=county clinic county "County" shan\np2pmed run --home county &\nrunning county\n'
        + f"{CLINIC}{RUNS}{PATIENT}until_says equal p2pmed peers --home county\n"
        + "kill -9 $(tr -dc 0-9 < clinic-a/lock)\nrm -r clinic-a\n"
        + f"{revoke}\n{init}\n{answer}\n{enrol} > paper\n{use}\n"
        + "p2pmed run --home clinic-b &\nrunning clinic-b\n"
        + "until_says 'Na Li' p2pmed patient list --home clinic-b\n",
        tmp_path,
        {"recovery words: ": r"\n  ((?:\w{4}-){7}\n  (?:\w{4}-){6}\w{4})\n"},
    )
    must_show("operate/lost-devices.md", "revoke", shown)
    assert "reads what the lost one could" in shown


@pytest.mark.lengthy
def test_a_node_starts_with_the_machine(tmp_path: Path, on_disk: Path) -> None:
    """The unit is one that systemd takes, and what it starts runs by the passphrase it keeps."""
    if shutil.which("systemd-creds") is None:
        pytest.skip("no systemd here")
    install, *_ = printed("start/install.md", "Start it with the machine").splitlines()
    typed(
        "cp -a /etc etc 2> log || true\nmount --bind etc /etc\n"
        f"mount --bind {on_disk} /var/lib/systemd\n"
        + CLINIC
        + install.replace("sudo ~/p2pmed/bin/", "").replace("/home/mu/p2pmed-home", "clinic-a")
        + "\nUNIT=p2pmed-clinic-a\nsystemd-analyze verify /etc/systemd/system/$UNIT.service\n"
        "systemd-creds decrypt --name=passphrase /etc/p2pmed/$UNIT.passphrase passphrase\n"
        "START=$(sed -n 's/^ExecStart=//p' /etc/systemd/system/$UNIT.service)\n"
        'CREDENTIALS_DIRECTORY=$PWD\neval "$START" &\nrunning clinic-a\n',
        tmp_path,
    )


@pytest.mark.lengthy
def test_a_card_is_lost(tmp_path: Path) -> None:
    """It is blocked, and two custodians make a new one."""
    shown = typed(
        'ROLE=county clinic county "Shan county" shan\np2pmed run --home county &\n'
        + f"running county\n{CLINIC}{RUNS}until_says equal p2pmed peers --home county\n"
        + printed("clinic/cards.md", "Give a card").splitlines()[0]
        + "\nrm card.png family.png\n"
        + printed("clinic/emergency-and-erasure.md", "Prepare", **{"p2pmed emergency.*": ""})
        + "first() { \"$@\" | grep -v family | grep -o '^[0-9a-f]*' | head -1; }\n"
        + "PATIENT=$(p2pmed patient list --home clinic-a | grep Wang | cut -c1-12)\n"
        + printed(
            "clinic/cards.md",
            "Replace a lost card",
            _3f2a="$PATIENT",
            _98cd="$(first p2pmed card list --home clinic-a $PATIENT)",
            _79ac="$(cut -c1-12 request)",
        )
        .replace("requests --home county", "requests --home county | tee request")
        .replace("\n", "\nsleep 2\n")
        + "p2pmed card list --home clinic-a $PATIENT\n",
        tmp_path,
    )
    assert re.search(r"revoked|lost", shown)
