"""A folder from which p2pmed installs without internet and without a compiler.

``python tools/make_stick.py FOLDER``: p2pmed and every package that it needs, for x86-64 and ARM
and each Python that it supports, and ``install.sh``. Run it where there is internet.
"""

from __future__ import annotations

import argparse
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from email import message_from_bytes
from pathlib import Path
from zipfile import ZipFile

# pip's own copy: this tool needs pip, and nothing else.
from pip._vendor.packaging.requirements import Requirement
from pip._vendor.packaging.utils import canonicalize_name, parse_wheel_filename

ROOT = Path(__file__).parents[1]
VERSION = ROOT / "p2pmed" / "_version.py"
PYTHONS = ("3.11", "3.12", "3.13", "3.14")
MACHINES = ("x86_64", "aarch64")
EXTRAS = ("erasure", "index")
GLIBC = ("2_28", "2_17")
"""Linux of 2018 and later."""

INSTALL = """#!/bin/sh
# Install p2pmed from this folder: sh install.sh [WHERE]   (default: ~/p2pmed)
# Needs Python 3.11 or later. Nothing is fetched, and nothing but WHERE is written.
set -eu
here=$(CDPATH= cd "$(dirname "$0")" && pwd)
where=${1:-"$HOME/p2pmed"}
for python in python3.14 python3.13 python3.12 python3.11 python3 ""; do
  [ -n "$python" ] || { echo "Python 3.11 or later is needed" >&2; exit 1; }
  "$python" -c 'import sys; sys.exit(sys.version_info < (3, 11))' 2>/dev/null && break
done
"$python" -m venv --without-pip "$where"
PYTHONPATH=$(echo "$here"/packages/pip-*.whl) "$where/bin/python" -m pip install \\
  --no-index --find-links "$here/packages" --upgrade --quiet 'p2pmed[clinic]'
echo "installed: $where/bin/p2pmed"
echo "to type only p2pmed: export PATH=\\"$where/bin:\\$PATH\\""
"""


def main() -> None:
    """Fill the folder that was named."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("folder", type=Path, help="on the stick; made if it is not there")
    parser.add_argument("--python", action="append", choices=PYTHONS, help="only for this one")
    parser.add_argument("--machine", action="append", choices=MACHINES, help="only for this one")
    parser.add_argument(
        "--extra", action="append", choices=EXTRAS, default=[], help="for nodes that have it"
    )
    asked = parser.parse_args()
    packages = asked.folder / "packages"
    with tempfile.TemporaryDirectory() as scratch:
        made = Path(scratch)
        before = VERSION.read_bytes() if VERSION.exists() else b""
        run("wheel", "--no-deps", "--wheel-dir", scratch, str(ROOT))
        if before:  # the build writes it anew, and this checkout is installed as what it was
            VERSION.write_bytes(before)
        (wheel,) = made.glob("p2pmed-*.whl")
        run("download", "--no-deps", "--dest", scratch, "pip")
        for python in asked.python or PYTHONS:
            for machine in asked.machine or MACHINES:
                print(f"packages for Python {python} on {machine}", flush=True)
                fetch(wheel, made, python, machine, ["clinic", *asked.extra])
        shutil.rmtree(packages, ignore_errors=True)
        packages.mkdir(parents=True)
        for file in made.glob("*.whl"):
            shutil.copy(file, packages)
    (asked.folder / "install.sh").write_text(INSTALL, encoding="utf-8")
    size = sum(file.stat().st_size for file in packages.iterdir()) // 2**20
    print(f"{asked.folder}: {size} MiB; there, say: sh install.sh")


def fetch(wheel: Path, into: Path, python: str, machine: str, extras: Sequence[str]) -> None:
    """Every package that ``wheel`` needs on that target, as ready wheels.

    pip judges markers by the Python that runs it, so what it left out is asked for by name.
    """
    platforms = [f"--platform=manylinux_{glibc}_{machine}" for glibc in GLIBC]
    platforms.append(f"--platform=manylinux2014_{machine}")
    wanted, more = f"[{','.join(extras)}]", set[str]()
    with tempfile.TemporaryDirectory() as scratch:
        words = ["--only-binary=:all:", f"--python-version={python}", f"--dest={scratch}"]
        while True:
            run("download", *words, *platforms, f"{wheel}{wanted}", *sorted(more))
            lacks = missing(Path(scratch), f"p2pmed{wanted}", python, machine)
            if not lacks:
                break
            if lacks <= more:
                sys.exit(f"no packages for Python {python} on {machine}: {', '.join(lacks)}")
            more |= lacks
        shutil.copytree(scratch, into, dirs_exist_ok=True)


def missing(folder: Path, wanted: str, python: str, machine: str) -> set[str]:
    """The requirements of ``wanted`` on that target which no wheel of ``folder`` meets."""
    target = {
        "python_version": python,
        "python_full_version": f"{python}.0",
        "implementation_version": f"{python}.0",
        "implementation_name": "cpython",
        "platform_python_implementation": "CPython",
        "platform_machine": machine,
        "platform_system": "Linux",
        "sys_platform": "linux",
        "os_name": "posix",
    }
    wheels = sorted((*parse_wheel_filename(path.name)[:2], path) for path in folder.glob("*.whl"))
    waiting, seen, lacks = [Requirement(wanted)], set[str](), set[str]()
    while waiting:
        need = waiting.pop()
        need.marker = None  # it holds on the target
        if str(need) in seen:
            continue
        seen.add(str(need))
        fits = [
            path
            for name, version, path in wheels
            if name == canonicalize_name(need.name)
            and need.specifier.contains(version, prereleases=True)
        ]
        if not fits:
            lacks.add(str(need))
            continue
        places = [{**target, "extra": extra} for extra in ("", *need.extras)]
        waiting += [
            each
            for each in requirements(fits[-1])
            if each.marker is None or any(map(each.marker.evaluate, places))
        ]
    return lacks


def requirements(wheel: Path) -> list[Requirement]:
    """What a wheel says that it needs."""
    with ZipFile(wheel) as packed:
        names = (name for name in packed.namelist() if name.endswith(".dist-info/METADATA"))
        metadata = message_from_bytes(packed.read(min(names, key=len)))
    return [Requirement(str(each)) for each in metadata.get_all("Requires-Dist", [])]


def run(*words: str) -> None:
    """pip, silent unless it fails."""
    command = [sys.executable, "-m", "pip", "--disable-pip-version-check", words[0], "--quiet"]
    done = subprocess.run([*command, *words[1:]], capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(done.stderr)


if __name__ == "__main__":
    main()
