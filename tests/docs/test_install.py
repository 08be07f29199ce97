"""The stick installs and updates, as the pages say, on a machine that reaches nothing."""

from __future__ import annotations

import os
import platform
import re
import subprocess
import sys
from pathlib import Path

import pytest
from later_release import later

ROOT = Path(__file__).parents[2]
PYTHON = f"{sys.version_info.major}.{sys.version_info.minor}"


pytestmark = [pytest.mark.slow, pytest.mark.timeout(1_200)]


@pytest.fixture(scope="module")
def stick(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("made") / "stick"
    made = [sys.executable, "tools/make_stick.py", str(folder)]
    only = ["--python", PYTHON, "--machine", platform.machine()]
    subprocess.run([*made, *only], cwd=ROOT, check=True)
    return folder


def test_a_stick_installs_without_a_way_out(stick: Path, tmp_path: Path) -> None:
    """No network but loopback, which is down; the program then runs, and says its version."""
    page = (ROOT / "docs/start/install.md").read_text(encoding="utf-8")
    where = tmp_path / "p2pmed"
    assert "$ sh /media/stick/p2pmed/install.sh" in page
    if subprocess.run(["unshare", "-rn", "true"], check=False).returncode:
        pytest.skip("no network namespaces here")
    command = f"sh {stick}/install.sh {where} && {where}/bin/p2pmed --version"
    done = subprocess.run(
        ["unshare", "-rn", "sh", "-c", command], capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    assert "p2pmed 0." in done.stdout


VILLAGE = r"""
export P2PMED_PASSPHRASE="correct horse battery" P2PMED_CHEAP_KEYSTORE=1
export PATH="$PWD/p2pmed/bin:$PATH"
trap 'kill $(jobs -p)' EXIT
until_says() {
  for _ in $(seq 200); do "${@:2}" | grep -q -- "$1" && return; sleep 0.5; done
  exit 9
}
p2pmed network create authority --name Shan
for name in clinic-a clinic-b; do
  p2pmed init $name --name $name --role clinic --place shan/$name --port 0 --mesh-auto --mesh-size 2
  sed -i 's/^host.*/host = "127.0.0.1"/; s/^loopback.*/loopback = true/; s/^web.*/web = 0/' \
    $name/p2pmed.toml
  p2pmed network answer authority $name/request.txt --out answer.txt
  p2pmed enrol $name answer.txt
  p2pmed run --home $name &
done
until_says "seat 1" p2pmed mesh status --home clinic-a
"""


def test_a_mesh_updates_from_one_stick(stick: Path, tmp_path: Path) -> None:
    """By the commands of the page: one device offers, the other takes, and goes back; a version
    that does not start is given up, and the node runs all the same.
    """
    page = (ROOT / "docs/operate/update.md").read_text(encoding="utf-8")
    sign, offer, see, take, back, _ = re.findall(r"^\$ (.*)$", page, re.MULTILINE)
    subprocess.run(["sh", str(stick / "install.sh"), str(tmp_path / "p2pmed")], check=True)
    later(stick, tmp_path / "new", "9.1.0")
    later(stick, tmp_path / "broken", "9.2.0", run="raise SystemExit(3)")

    def told(command: str, of: str = "new") -> str:
        return command.replace("/media/stick/p2pmed", str(tmp_path / of))

    take, back = take.replace("clinic-a", "clinic-b"), back.replace("clinic-a", "clinic-b")
    script = f"""{VILLAGE}
{told(sign)}
{told(offer)}
until_says "9.1.0 is offered" {see.replace("clinic-a", "clinic-b")}
{take}
p2pmed --version | grep -q 9.1.0
until_says "p2pmed 9.1.0: clinic-b" p2pmed mesh status --home clinic-a
{told(sign, "broken")}
! {take} --from {tmp_path / "broken"} 2> said
grep "9.2.0 did not start, and 9.1.0 runs again" said
until_says '"running": true' p2pmed status --json --home clinic-b
{back}
p2pmed --version | grep -q "p2pmed 0"
until_says '"peers": 1' p2pmed status --json --home clinic-b
"""
    done = subprocess.run(
        ["bash", "-exuo", "pipefail", "-c", script],
        cwd=tmp_path,
        env={**os.environ, "TMPDIR": str(tmp_path)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
