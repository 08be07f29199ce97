"""The recorded ledgers and verdicts in ``tests/vectors``, and which rules they execute."""

import json
import lzma
import tarfile
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from unittest.mock import patch

import msgspec
from frozen_ledgers import complaints
from frozen_verdicts import RecordedVerdict, execute_again, registry_of

from p2pmed.mesh.machine import MedicalMachine

VECTORS = Path(__file__).parents[1] / "vectors"
HOMES, COUNTIES = VECTORS / "homes", VECTORS / "counties"
DATABASES = VECTORS / "databases"
LEDGERS, VERDICTS = VECTORS / "ledgers", VECTORS / "verdicts"
FIRST_EDITION = 4
"""That of 0.1.0. Each release since has added one."""
NEWEST_RELEASED = json.loads((VECTORS / "rules.json").read_text())["editions"][0]["edition"]


def edition_of(release):
    return FIRST_EDITION + int(release.split(".")[1]) - 1


def releases(folder=LEDGERS):
    """Those that have an archive in ``folder``, oldest first, such as ``0.9``."""
    return sorted(
        (".".join(file.name.split(".")[:2]) for file in folder.glob("*.xz")), key=edition_of
    )


@dataclass(eq=False)
class LedgerSample:
    release: str
    home: Path

    def __str__(self):
        return f"ledger {self.home.name} of {self.release}"

    def faults(self):
        return complaints(self.home)


@dataclass(eq=False)
class VerdictSample:
    release: str
    recorded: RecordedVerdict

    def __str__(self):
        its = self.recorded
        return f"{its.kind} {its.version} under edition {its.edition}, judged by {self.release}"

    def faults(self):
        then, now = self.recorded, execute_again(self.recorded)
        if (now.code, now.other) != (then.code, then.other):
            return [
                f"the verdict {then.code} {then.other.hex()} became {now.code} {now.other.hex()}"
            ]
        rows = {*now.written.items()} ^ {*then.written.items()}
        faults = [f"the row {key!r} differs" for key in sorted({key for key, _ in rows})]
        return faults + ["its effects differ"] * (now.made != then.made)


def unpack(archive, folder):
    folder.mkdir(exist_ok=True)
    with tarfile.open(archive) as opened:
        opened.extractall(folder, filter="data")
    return folder


def ledgers_of(release, scratch):
    folder = unpack(LEDGERS / f"{release}.tar.xz", scratch / release)
    return [LedgerSample(release, home) for home in sorted(folder.iterdir())]


def verdicts_of(release):
    return verdicts_in(lzma.decompress((VERDICTS / f"{release}.msgpack.xz").read_bytes()), release)


def verdicts_in(raw, release):
    found = msgspec.msgpack.decode(raw, type=list[RecordedVerdict])
    return [VerdictSample(release, each) for each in found]


def every_sample(scratch):
    """The verdicts come first, since they are quicker."""
    verdicts = [each for release in releases() for each in verdicts_of(release)]
    return verdicts + [each for release in releases() for each in ledgers_of(release, scratch)]


def declaration(kind):
    """Names a declaration also after it has ended, or moved."""
    return kind.name, kind.version, kind.since


@contextmanager
def noting_verdicts():
    """Yields a set that gets the edition, declaration and code of each executed entry."""
    noted, apply = set(), MedicalMachine.apply

    def noting(machine, entry, *given, **named):
        verdict = apply(machine, entry, *given, **named)
        if kind := machine.registry.find(entry.kind, entry.envelope.kind_version):
            noted.add((machine.edition, declaration(kind), verdict.code))
        return verdict

    with patch.object(MedicalMachine, "apply", noting):
        yield noted


def applied_of_own(release, noted):
    """The declarations that were applied, and that the release's own edition has."""
    own = {declaration(kind) for kind in registry_of(edition_of(release))}
    return own & {kind for _, kind, code in noted if code == "applied"}
