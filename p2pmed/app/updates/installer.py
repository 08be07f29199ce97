"""Versions of the program beside each other, and the one that people and services start.

::

    ~/p2pmed/bin/p2pmed                    what everybody starts: a link to one of the next
    ~/p2pmed/versions/0.3.0/bin/p2pmed     a version, with an environment of its own
    ~/p2pmed/versions/0.3.0/complete       empty; there only when all of it was on the disk
    ~/p2pmed/versions/0.2.0/bin/p2pmed     the program that was installed first, by other means

A version is never changed once it is complete, and changing the link is one rename, so a power cut
leaves either program whole. The link changes only after a node has run with the new program
(``trial.py``). ``system/launcher.py`` has the link, and what Windows has in its place.

Blocking: commands call it, never a node.
"""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from collections.abc import Iterable
from importlib.metadata import entry_points
from importlib.util import find_spec
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final
from urllib.parse import unquote

from p2pmed.errors import ConfigError, DiskFull
from p2pmed.exports import running_version
from p2pmed.identity.release import version_order
from p2pmed.node.functions import GROUP
from p2pmed.sentences import say
from p2pmed.storage.files import disk_error, raising_disk_errors, replace_file
from p2pmed.system.files import flush_tree, free_disk_bytes
from p2pmed.system.launcher import command_in, link, linked
from p2pmed.system.processes import run
from p2pmed.values import Value

VERSIONS: Final = "versions"
COMPLETE: Final = "complete"
SCRATCH: Final = "packages"
EXTRA: Final = "clinic"
"""What ``tools/make_stick.py`` puts on a stick: the newer version says what that is."""
KEPT_EXTRAS: Final = {"erasure": "zfec", "index": "sqlcipher3"}
"""Other extras, with their packages: a node that has one has it after an update too."""
GROUPS: Final = (GROUP, "p2pmed.transactions")
"""Entry points by which installed applications take part in a node."""
GROWS: Final = 4
"""An installed package takes so many times the room of its wheel, compiled files included."""
INSTALL_S_MAX: Final = 1_200
REQUEST_S_MAX: Final = 60


class Knows(Value, kw_only=True):
    """What a version can read and judge, as it says itself (``p2pmed update formats``)."""

    version: str
    home: int
    """The newest format of a home's database that it reads."""
    rules: tuple[str, ...]
    """Editions of a ledger's rules, newest first."""


class Installation(Value):
    """A folder with versions of the program."""

    base: Path

    @property
    def launcher(self) -> Path:
        """What services and people start."""
        return command_in(self.base)

    def program(self, version: str) -> Path:
        """A version's own command."""
        return command_in(self.base / VERSIONS / version)

    def has(self, version: str) -> bool:
        """Whether all of that version is here."""
        named = version_order(version) is not None  # it may come from a file of the home
        return named and (self.base / VERSIONS / version / COMPLETE).exists()

    def starts(self, version: str) -> bool:
        """Whether ``launcher`` is that version."""
        return linked(self.launcher) == self.program(version).resolve()

    def versions(self) -> list[str]:
        """Those that are complete, the newest first."""
        names = [path.parent.name for path in (self.base / VERSIONS).glob(f"*/{COMPLETE}")]
        return sorted(filter(self.has, names), key=_order, reverse=True)

    def earlier(self) -> str:
        """The newest that is older than the running one; empty if there is none."""
        return next((v for v in self.versions() if _order(v) < _order(running_version())), "")

    def install(self, packages: Path, version: str) -> None:
        """Make an environment of its own for ``version`` from a folder of checked packages.

        Raises ``DiskFull``, or ``ConfigError`` with what pip said; nothing of it is left then.
        """
        if self.has(version):
            return
        folder = self.base / VERSIONS / version
        try:
            shutil.rmtree(folder, ignore_errors=True)
            folder.parent.mkdir(exist_ok=True)
            needed = GROWS * sum(path.stat().st_size for path in packages.iterdir())
            if free_disk_bytes(folder.parent) < needed:
                raise DiskFull(
                    say(
                        "version {0} needs {1} MiB on the disk of {2}",
                        version,
                        needed // 2**20,
                        self.base,
                    ),
                    hint="free some space; the program that runs stays as it is",
                )
            self._fill(folder, packages, version)
            _flush(folder)
        except OSError as error:
            shutil.rmtree(folder, ignore_errors=True)
            raise disk_error(error, folder) from error
        except BaseException:
            shutil.rmtree(folder, ignore_errors=True)
            raise

    def _fill(self, folder: Path, packages: Path, version: str) -> None:
        wanted = _wanted(packages, version)
        base = getattr(sys, "_base_executable", sys.executable)
        _run([base, "-m", "venv", "--without-pip", str(folder)])
        if sys.platform == "win32":  # each file is flushed by itself
            wanted.append("--no-compile")
        _pip_install(str(command_in(folder, "python")), packages, wanted)
        found = self.knows(version).version
        if found != version:
            raise ConfigError(say("the new program says that it is {0}, not {1}", found, version))

    def scratch(self) -> Path:
        """A folder, not made yet, on the disk where versions are."""
        self.clean()
        return self.base / VERSIONS / SCRATCH

    def clean(self) -> None:
        """Delete the scratch folder."""
        shutil.rmtree(self.base / VERSIONS / SCRATCH, ignore_errors=True)

    def knows(self, version: str) -> Knows:
        """Ask a version what it can read. Raises ``ConfigError`` if it does not run."""
        said = _run(
            [str(self.program(version)), "update", "formats", "--json"], s_max=REQUEST_S_MAX
        )
        try:
            result: dict[str, Any] = json.loads(said)
            return Knows(
                version=str(result["version"]),
                home=int(result["home"]),
                rules=tuple(result["rules"]),
            )
        except ValueError, KeyError, TypeError:
            raise ConfigError(
                say("version {0} does not answer as a p2pmed does", version)
            ) from None

    def switch(self, version: str) -> None:
        """Let everybody start ``version`` from now on; durable on return."""
        self._keep_first()
        with raising_disk_errors(self.launcher):
            link(self.launcher, self.program(version))

    def _keep_first(self) -> None:
        """Keep the command of a program that was installed by other means, which runs now."""
        if linked(self.launcher):
            return
        kept = self.program(running_version())
        try:
            kept.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(self.launcher, kept)
            _flush(kept.parent.parent)
        except OSError as error:
            raise disk_error(error, kept) from error

    def forget(self, kept: Iterable[str]) -> None:
        """Delete all versions but ``kept``, and what was never complete."""
        stay = set(kept)
        for path in (self.base / VERSIONS).glob("*"):
            if path.name not in stay:
                shutil.rmtree(path, ignore_errors=True)


def base_folder() -> Path:
    """The environment in which p2pmed was installed first; versions are beneath it."""
    prefix = Path(sys.prefix)
    return prefix.parent.parent if prefix.parent.name == VERSIONS else prefix


def installation() -> Installation:
    """Where the program that runs is installed. Raises ``ConfigError`` if it cannot update."""
    base = base_folder()
    if sys.prefix == sys.base_prefix or not command_in(base).exists():
        raise ConfigError(
            "p2pmed is not installed in an environment of its own",
            hint="update it in the way in which it was installed",
        )
    if version_order(running_version()) is None:
        raise ConfigError("this p2pmed runs from its sources", hint="update it with git")
    others = {
        point.dist.name
        for group in GROUPS
        for point in entry_points(group=group)
        if point.dist is not None and point.dist.name != "p2pmed"
    }
    if others:
        raise ConfigError(
            say(
                "{0} adds to this node, and the release does not contain it",
                ", ".join(sorted(others)),
            ),
            hint="update both in the way in which they were installed",
        )
    return Installation(base)


def chosen_by_pip(pip_folder: Path, packages: Path, version: str) -> set[str]:
    """The names of the wheels in ``packages`` that ``version`` needs on this machine."""
    with TemporaryDirectory() as folder:
        path = Path(folder, "report.json")  # pip may colour its output, or add to it
        words = ["--dry-run", "--ignore-installed", f"--report={path}", *_wanted(packages, version)]
        _pip_install(sys.executable, pip_folder, words)
        report = json.loads(path.read_bytes())
    return {unquote(each["download_info"]["url"].rpartition("/")[2]) for each in report["install"]}


def _wanted(packages: Path, version: str) -> list[str]:
    extras = ",".join((EXTRA, *_extras_in_use(packages)))
    return [f"--find-links={packages}", f"p2pmed[{extras}]=={version}"]


def _pip_install(python: str, pip_folder: Path, words: list[str]) -> None:
    """Run the release's own pip, whose wheel is in ``pip_folder``."""
    pip = next(pip_folder.glob("pip-*.whl"), None)
    if pip is None:
        raise ConfigError(
            "the new version cannot be installed here", hint="make it with `make stick`"
        )
    offline = ["install", "--no-index", "--only-binary=:all:", "--quiet", "--no-cache-dir"]
    # The user's settings for pip, such as PIP_USER, are not meant for this environment.
    _run([python, "-m", "pip", "--isolated", *offline, *words], PYTHONPATH=str(pip))


def _extras_in_use(packages: Path) -> list[str]:
    """Those of the running program. Raises ``ConfigError`` if ``packages`` lack one."""
    used = [extra for extra, package in KEPT_EXTRAS.items() if find_spec(package)]
    for extra in used:
        package = KEPT_EXTRAS[extra]
        if not any(packages.glob(f"{package}-*.whl")):
            raise ConfigError(
                say("this node has the extra {0}, and the release does not contain it", extra),
                hint=say(
                    "make the stick with `--extra {0}`, or uninstall the package {1}",
                    extra,
                    package,
                ),
            )
    return used


def _order(version: str) -> tuple[int, ...]:
    return version_order(version) or ()


def _flush(folder: Path) -> None:
    """Say that ``folder`` is complete, once all that was written is on the disk."""
    flush_tree(folder)
    replace_file(folder / COMPLETE, b"")


def _run(words: list[str], *, s_max: int = INSTALL_S_MAX, **environment: str) -> str:
    """What a program says. Raises ``ConfigError`` with its last line if it fails."""
    try:
        done = run(words, "", s_max, {"PYTHONIOENCODING": "utf-8", **environment})
    except subprocess.TimeoutExpired:
        raise ConfigError(say("the new program did not answer within {0} s", s_max)) from None
    if done.returncode:
        said = [line for line in done.stderr.splitlines() if line.strip()]
        raise ConfigError(
            "the new version cannot be installed here", hint=said[-1][:300] if said else ""
        )
    return done.stdout
