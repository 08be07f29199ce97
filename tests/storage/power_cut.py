"""Power cuts on paper: the writes of a real run, cut anywhere, and the disks that may remain.

``record`` runs a program under strace and keeps the ordered list of what it asked of the
file system. ``images`` draws cuts from seeds, and disks that they may leave:

* what was flushed before the cut is there;
* each write after the last flush of its file is there, or lost, or torn at a sector of 512
  bytes, each by its own throw, so that later ones may survive earlier ones;
* a file not yet flushed, and a removal, may have happened or not.

Any such image must open, be sound, and hold what was acknowledged before the cut. Half of many
thousand are the same as an earlier one, and have its ``name``: a verdict on that is one on both.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from random import Random

SECTOR = 512
KEPT = ("node.db.lock", "node.db.ballast")
"""Files without content: one of each serves all disks."""
CALLS = "openat,close,pwrite64,write,fdatasync,fsync,ftruncate,unlink,unlinkat,rename,dup,dup2"

STRACE = ("strace", "-f", "-qq", "--seccomp-bpf")
"""It stops the program at the calls it is asked for only, and not at all others."""

_LINE = re.compile(r"^(\d+) +(\w+)\((.*)\) += (-?\d+|0x[0-9a-f]+)(?: .*)?$")
_UNFINISHED = re.compile(r"^(\d+) +(\w+\(.*) <unfinished \.\.\.>$")
_RESUMED = re.compile(r"^(\d+) +<\.\.\. \w+ resumed>(.*)$")
_HANDLE = re.compile(r"^\d+<(.*?)>")
_TEXT = re.compile(r'"([\\x0-9a-f]*)"')


@dataclass(frozen=True, slots=True)
class Op:
    """One request: ``kind`` is write, cut, sync, remove or ack."""

    kind: str
    file: str = ""
    offset: int = 0
    content: bytes = b""


Fates = tuple[int, ...]
"""Of requests since the last flush: ``NOT``, ``WHOLE``, or how many bytes were written."""
WHOLE = -1
NOT = -2


@dataclass(slots=True)
class _File:
    """A file as flushed, and what was asked of it since."""

    flushed: bytearray | None = None
    flushes: int = 0
    pending: list[Op] = field(default_factory=list)


@dataclass(frozen=True, slots=True)
class Image:
    """A disk that a cut may leave; to be built before the next one is drawn."""

    number: int
    """Whose dice."""
    acknowledged: int
    """The last number that was acknowledged."""
    fates: Mapping[str, Fates]
    files: Mapping[str, _File]

    @property
    def name(self) -> tuple[object, ...]:
        """The same for the same disk after the same acknowledgement."""
        fates = ((name, self.files[name].flushes, each) for name, each in self.fates.items())
        return (self.acknowledged, *fates)

    def build(self, folder: Path) -> None:
        """Leave it in ``folder``, instead of what is there."""
        for path in folder.iterdir():
            if path.name not in KEPT:
                path.unlink()
        for name, fates in self.fates.items():
            content = _remains(self.files[name], fates)
            if content is not None:
                (folder / name).write_bytes(content)


def available() -> bool:
    """Whether a program can be traced here."""
    if shutil.which("strace") is None:
        return False
    probe = subprocess.run([*STRACE, "-o", os.devnull, "true"], capture_output=True)
    return probe.returncode == 0


def record(command: Sequence[str], folder: Path, log: Path) -> list[Op]:
    """Run ``command`` and return what it did to the files directly in ``folder``, in order.

    A line ``ack n`` on its standard output becomes an ``ack`` with ``offset`` n.
    """
    strace = [*STRACE, "-y", "-xx", "-s", "1000000", "-e", f"trace={CALLS}"]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(p for p in sys.path if p)}
    subprocess.run(
        [*strace, "-o", str(log), *command], check=True, stdout=subprocess.PIPE, env=environment
    )
    return parse(log.read_text(), folder)


def parse(trace: str, folder: Path) -> list[Op]:
    """The operations of an strace log. A call counts from the moment it returned."""
    started: dict[str, str] = {}
    ops: list[Op] = []
    for line in trace.splitlines():
        if line.endswith(">") and (match := _UNFINISHED.match(line)):
            started[match[1]] = match[2]
            continue
        if match := _RESUMED.match(line):
            line = f"{match[1]} {started.pop(match[1])}{match[2]}"
        if (match := _LINE.match(line)) and not match[4].startswith("-"):
            op = _op(match[2], match[3], folder)
            if op is not None:
                ops.append(op)
    return ops


def _op(call: str, arguments: str, folder: Path) -> Op | None:
    handle = _HANDLE.match(arguments)
    path = _unhex(handle[1]) if handle else ""
    text = _TEXT.search(arguments)
    content = bytes.fromhex(text[1].replace("\\x", "")) if text else b""
    if call == "write" and content.startswith(b"ack "):
        return Op("ack", offset=int(content.split()[1]))
    if call in ("unlink", "unlinkat"):
        target = Path(content.decode())
        return Op("remove", target.name) if target.parent == folder else None
    if path == str(folder) and call in ("fsync", "fdatasync"):
        return Op("sync", ".")
    if Path(path).parent != folder or not path:
        return None
    name = Path(path).name
    if call == "pwrite64":
        return Op("write", name, int(arguments.rpartition(",")[2]), content)
    if call == "ftruncate":
        return Op("cut", name, int(arguments.rpartition(",")[2]))
    if call in ("fsync", "fdatasync"):
        return Op("sync", name)
    assert call != "write" or name.endswith((".lock", ".ballast")), f"untracked write to {name}"
    return None


def _unhex(text: str) -> str:
    """strace -xx spells paths as bytes in hexadecimal, -y leaves them plain in some versions."""
    if text.startswith("\\x"):
        return bytes.fromhex(text.replace("\\x", "")).decode()
    return text


def images(
    ops: Sequence[Op],
    dice: Mapping[int, Random],
    before: Mapping[str, bytes] | None = None,
    spans: Sequence[tuple[int, int]] = (),
) -> Iterator[Image]:
    """For each of ``dice`` a disk that a power cut may leave, in the order of the cuts.

    ``before`` are files that were there, flushed, when the run began.
    ``spans`` are parts of the run, first and last operation, that get equal shares of the cuts.
    """
    parts = spans or [(0, len(ops))]
    cuts = sorted(
        (each.randint(*parts[number % len(parts)]), number) for number, each in dice.items()
    )
    files = {name: _File(bytearray(content)) for name, content in (before or {}).items()}
    at = acknowledged = 0
    for cut, number in cuts:
        for op in ops[at:cut]:
            if op.kind == "ack":
                acknowledged = op.offset
            else:
                _happen(files, op)
        at = cut
        yield Image(number, acknowledged, _draw(files, dice[number]), files)


def _happen(files: dict[str, _File], op: Op) -> None:
    if op.file == ".":
        for file in files.values():
            _flush_name(file)
        return
    file = files.setdefault(op.file, _File())
    if op.kind == "sync":
        _settle(file)
    else:
        file.pending.append(op)


def _draw(files: Mapping[str, _File], rng: Random) -> dict[str, Fates]:
    """What becomes of each file's requests if the power goes now."""
    # One throw for the whole cut decides how unlucky it is; then one for each write.
    kept = rng.choice((0.0, 0.2, 0.5, 0.8, 1.0))
    return {
        name: _fates(file, rng, kept)
        for name, file in files.items()
        if name not in (*KEPT, "node.db-shm")
    }


def _fates(file: _File, rng: Random, kept: float) -> Fates:
    fates = []
    for op in file.pending:
        if rng.random() < kept:
            fates.append(WHOLE)
        elif op.kind == "write" and rng.random() < 0.3:
            fates.append(rng.choice(range(0, len(op.content), SECTOR)))
        else:
            fates.append(NOT)
    while fates and fates[-1] == NOT:  # as if the power had gone earlier
        fates.pop()
    return tuple(fates)


def _settle(file: _File) -> None:
    """A flush of the file: all that was asked of it has happened, its name included."""
    for op in file.pending:
        file.flushed = _done(file.flushed, op)
    file.flushes += bool(file.pending)
    file.pending.clear()


def _flush_name(file: _File) -> None:
    """A flush of the folder: removals have happened, new files exist; contents may lack."""
    last = max((n for n, op in enumerate(file.pending) if op.kind == "remove"), default=-1)
    if last >= 0:
        file.flushed = None
        file.flushes += 1
        del file.pending[: last + 1]


def _remains(file: _File, fates: Fates) -> bytes | None:
    content = file.flushed if file.flushed is None else bytearray(file.flushed)
    for op, fate in zip(file.pending, fates, strict=False):
        if fate == WHOLE:
            content = _done(content, op)
        elif fate != NOT:
            content = _done(content, Op("write", op.file, op.offset, op.content[:fate]))
    return content if content is None else bytes(content)


def _done(content: bytearray | None, op: Op) -> bytearray | None:
    if op.kind == "remove":
        return None
    content = bytearray() if content is None else content
    if op.kind == "cut":
        del content[op.offset :]
        content += bytes(op.offset - len(content))
    else:
        content += bytes(max(0, op.offset - len(content)))
        content[op.offset : op.offset + len(op.content)] = op.content
    return content
