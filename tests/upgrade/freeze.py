"""Freeze what a release stores, by running that release: ``docs/develop/frozen-data.md``.

It only adds: a frozen home, county or database stays as it is, and so does each recorded sample.
"""

import argparse
import io
import os
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

import choosing
from samples import COUNTIES, DATABASES, HOMES, edition_of

HERE = Path(__file__).absolute().parent
ROOT = HERE.parents[1]
TESTS = ["tests/mesh", "tests/kinds", "tests/medical", "tests/node"]
FIRST_WITH_DATABASE = "0.10"
"""``frozen_database.py`` runs under no earlier release."""
UNFROZEN = ("lock", "node.db.lock", "node.db.ballast")


def extract(commit, folder):
    packed = subprocess.check_output(["git", "-C", ROOT, "archive", commit])
    with tarfile.open(fileobj=io.BytesIO(packed)) as archive:
        archive.extractall(folder, filter="data")


def run_under(source, *words, cwd=None, check=True, recordings=""):
    """Run Python with the package that lies in the folder ``source``."""
    path = os.pathsep.join(map(str, (source, HERE)))
    environment = {**os.environ, "PYTHONPATH": path, "P2PMED_RECORDINGS": str(recordings)}
    subprocess.run([sys.executable, "-P", *words], cwd=cwd or source, env=environment, check=check)


def freeze_folder(source, program, archive):
    """Pack what ``program`` leaves in an empty folder, unless the archive exists."""
    if archive.exists():
        return
    with tempfile.TemporaryDirectory() as folder:
        run_under(source, HERE / program, cwd=folder)
        pack_folder(Path(folder), archive)


def pack_folder(folder, archive):
    files = (each for each in folder.rglob("*") if each.is_file() and each.name not in UNFROZEN)
    choosing.pack({each.relative_to(folder).as_posix(): each for each in files}, archive)


def record(source, recordings, *tests):
    """A test that fails here has recorded all the same, so its failure is no error."""
    options = "-q", "--tb=line", "-n", "2", "-c", "pyproject.toml", "-p", "recorder"
    lenient = "-W", "ignore", "--continue-on-collection-errors"
    words = "-m", "pytest", *options, *lenient, "-m", "not slow and not lengthy", *tests
    run_under(source, *words, check=False, recordings=recordings)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("version", help="such as 0.10")
    parser.add_argument("commit")
    parser.add_argument("--tests", nargs="*", default=TESTS, help="of that commit, to record")
    parser.add_argument(
        "--borrow", nargs="+", help="tests of the checkout, whose entries it judges"
    )
    given = parser.parse_args()
    with tempfile.TemporaryDirectory() as name:
        source, own, borrowed = (Path(name, each) for each in ("source", "own", "new"))
        extract(given.commit, source)
        if not (archive := HOMES / f"{given.version}.zip").exists():
            run_under(source, HERE / "frozen_home.py", archive)
        freeze_folder(source, "frozen_county.py", COUNTIES / f"{given.version}.tar.xz")
        if edition_of(given.version) >= edition_of(FIRST_WITH_DATABASE):
            freeze_folder(source, "frozen_database.py", DATABASES / f"{given.version}.tar.xz")
        if given.tests:
            record(source, own, *given.tests)
        if given.borrow:
            record(ROOT, borrowed, *given.borrow)
        record(source, own, "--noconftest", HERE / "scenes.py")
        run_under(source, HERE / "judging.py", borrowed, recordings=own)
        choosing.choose(given.version, own)


if __name__ == "__main__":
    main()
