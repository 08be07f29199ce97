"""Five years of a lone clinic with real processes, real mounts and a moved clock.

The nurse uses the pages alone, and does what the findings on *Today* say. The file runs itself in
a mount namespace of its own, where USB drives are file systems in memory. ``tox -e life``.
"""

from __future__ import annotations

import glob
import html
import os
import re
import shutil
import sqlite3
import subprocess
import sys
import time
import urllib.request
from contextlib import closing, contextmanager
from datetime import date, timedelta
from pathlib import Path
from urllib.parse import urlencode, urljoin

import pytest

FAKETIME = glob.glob("/usr/lib/*/faketime/libfaketime.so.1")
WORDS = "correct horse battery staple"
CLERK = "another passphrase for the key"
NAMESPACE = ("unshare", "--map-root-user", "--mount")


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_five_years_by_the_pages_alone(tmp_path: Path) -> None:
    if not FAKETIME or subprocess.run([*NAMESPACE, "true"], check=False).returncode:
        pytest.skip("needs libfaketime and user namespaces")
    subprocess.run([*NAMESPACE, sys.executable, __file__, str(tmp_path)], check=True)


class Nurse:
    """A browser at the laptop."""

    def __init__(self, address: str, today: date) -> None:
        self.address, self.today, self.page = address, today, ""
        self._browser = urllib.request.build_opener(
            urllib.request.HTTPCookieProcessor(), urllib.request.ProxyHandler({})
        )
        self.open(address)

    def open(self, path: str, form: bytes | None = None) -> str:
        headers = {"Origin": urljoin(self.address, "/").rstrip("/")}
        request = urllib.request.Request(urljoin(self.address, path), form, headers)
        with self._browser.open(request, timeout=120) as answer:
            self.address, self.page = answer.url, html.unescape(answer.read().decode())
        if onward := re.search(r'http-equiv="refresh" content="0; ?url=([^"]+)"', self.page):
            return self.open(onward[1])
        return self.page

    def send(self, path: str, **typed: object) -> str:
        """Send the form of this page, with the hidden fields of its main part."""
        main = self.page.partition("<main")[2]
        hidden = dict(re.findall(r'type="hidden" name="([^"]+)" value="([^"]*)"', main))
        return self.open(path, urlencode(hidden | typed).encode())

    def findings(self) -> dict[str, str]:
        found = re.findall(r'data-finding="(\w+)">(.*?)</p>', self.open("/today"), re.DOTALL)
        assert 'id="who"' in self.page, self.page
        return dict(found)

    def follow(self, code: str, **typed: object) -> None:
        """Follow a finding's link, and fill its form in."""
        [link] = re.findall(r'href="([^"]+)"', self.findings()[code])
        self.open(link)
        self.send(link, **typed)

    def waits_until_left(self, *codes: str) -> None:
        end = time.monotonic() + 120
        while set(found := self.findings()) != set(codes):
            assert time.monotonic() < end, found
            time.sleep(1)

    def register(self, family: str) -> None:
        self.open("/register")
        self.send("/register", name=f"Aung {family}", born="40", sex="female", same="none")
        assert "/p/" in self.address, self.page

    def finds(self, family: str) -> bool:
        self.open("/today")
        return "Aung" in self.send("/find", who=family)


@contextmanager
def laptop(home: Path, day: int):
    """Switch the laptop on, so many days from now."""
    env = {name: value for name, value in os.environ.items() if name != "P2PMED_PASSPHRASE"}
    env |= {"P2PMED_CHEAP_KEYSTORE": "1", "LD_PRELOAD": FAKETIME[0], "FAKETIME": f"+{day}d"}
    env |= {"FAKETIME_DONT_FAKE_MONOTONIC": "1", "NO_FAKE_STAT": "1"}
    # Under libfaketime, the clock_nanosleep of Python's time.sleep fails with EINVAL.
    (home.parent / "sitecustomize.py").write_text(
        "import select, time\ntime.sleep = lambda seconds: select.select([], [], [], seconds)\n"
    )
    env["PYTHONPATH"] = os.pathsep.join(filter(None, (str(home.parent), env.get("PYTHONPATH"))))
    words = ["start", "--home", str(home), "--loopback", "--no-browser"]
    print(f"day {day}", flush=True)
    with subprocess.Popen(
        [sys.executable, "-m", "p2pmed", *words],
        env=env,
        text=True,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
    ) as process:
        try:
            yield Nurse(process.stdout.readline().split()[-1], date.today() + timedelta(day))
        finally:
            process.terminate()


@contextmanager
def plugged(drive: Path):
    place = Path("/media", drive.name)
    place.mkdir(exist_ok=True)
    subprocess.run(["mount", "--bind", drive, place], check=True)
    try:
        yield place
    finally:
        subprocess.run(["umount", "--lazy", place], check=True)


def live(folder: Path) -> None:
    home, key, backups, post = (folder / name for name in ("clinic", "KEY", "BACKUPS", "POST"))
    for each in (Path("/media"), key, backups, post):
        each.mkdir(exist_ok=True)
        subprocess.run(["mount", "-t", "tmpfs", "none", each], check=True)

    with laptop(home, 0) as nurse:  # she has no drive for backups yet
        about = {"kind": "alone", "name": "Mu", "today": nurse.today}
        nurse.send("/about", **about, passphrase=WORDS, words_again=WORDS)
        with plugged(key) as place:
            nurse.send(
                "/keys", act="save", place="Mu", stick=place, passphrase=CLERK, words_again=CLERK
            )
        nurse.send("/unplug", act="")
        nurse.send("/words", act="written", sure="on")
        nurse.send("/backup", act="later")
        nurse.send("/starter", act="later")
        nurse.register("First")
        assert set(nurse.findings()) == {"backup_none"}
        with plugged(backups):
            nurse.follow("backup_none", drive="BACKUPS")
        nurse.waits_until_left()

    with closing(sqlite3.connect(home / "node.db")) as db, db:  # the registration rots
        rot = "UPDATE bulk SET value = zeroblob(9) WHERE space = 2 AND instr(value, ?)"
        assert db.execute(rot, (b"patient.register",)).rowcount == 1

    with laptop(home, 400) as nurse:
        nurse.send("/unlock", passphrase=WORDS)
        assert set(nurse.findings()) == {"clock_unconfirmed", "backup_old", "damaged_entries"}
        nurse.follow("clock_unconfirmed", today=nurse.today)
        nurse.register("Second")
        with plugged(backups):
            nurse.waits_until_left()
        assert nurse.finds("First")

    shutil.rmtree(home)  # the disk is lost
    with laptop(home, 1_825) as nurse:
        with plugged(backups) as place:
            nurse.send("/about", act="backups")
            [newest] = place.glob("*-n2.*")
            nurse.send("/about", act="restore", backup=newest, passphrase=WORDS)
            nurse.send("/done", act="")
            nurse.follow("clock_unconfirmed", today=nurse.today)
            nurse.waits_until_left()
        nurse.register("Third")
        assert all(map(nurse.finds, ("First", "Second", "Third")))
        with plugged(post):
            nurse.open("/acts/drives.exchange")
            assert "the drive can go now" in nurse.send("/acts/drives.exchange", drive="POST")


if __name__ == "__main__":
    live(Path(sys.argv[1]))
