"""``p2pmed update``: sign a release, and install one that was offered, or the one before."""

from __future__ import annotations

import argparse
import shutil
import time
from collections.abc import Iterator, Mapping
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from p2pmed.cli.derived_commands import add_function
from p2pmed.cli.progress import Report, progress_bar
from p2pmed.cli.session import (
    add_flag,
    add_home_option,
    add_json_option,
    add_passphrase,
    call_node,
    can_be_called,
    command,
    confirmed,
    home_of,
    passphrase_of,
    print_answer,
)
from p2pmed.cli.table import read_table
from p2pmed.errors import ConfigError
from p2pmed.sentences import say
from p2pmed.system import advice

if TYPE_CHECKING:
    from p2pmed.app.updates.installer import Installation, Knows

COMPARING: Final = "comparing the release with this machine's packages"
INSTALLING: Final = "installing, which takes a minute or more"
POLL_S: Final = 0.5
SPARE_S: Final = 60
"""Beyond the time that a new program has to start: the one before starts again then."""


def add(commands: Any) -> None:
    """Declare the commands."""
    verbs = add_function(commands, read_table()["update"])
    sign = command(
        verbs, "sign", _sign, "authority /media/stick/p2pmed", add_passphrase, add_json_option
    )
    sign.add_argument("folder", type=Path, help="the authority's")
    sign.add_argument("stick", type=Path, help="a folder made by `make stick`")
    take = command(verbs, "take", _take, "--home clinic-a", add_home_option)
    take.add_argument("--from", dest="stick", type=Path, metavar="FOLDER", help="a signed stick")
    take.add_argument("--version", default="", help="this one, not the newest")
    back = command(verbs, "back", _back, "--home clinic-a", add_home_option)
    for parser in (take, back):
        parser.add_argument(
            "--patience", type=int, default=600, metavar="S", help="wait so long for its turn"
        )
        add_flag(parser, "--now", "take no turn: where the mesh decides nothing")
        parser.add_argument("--yes", action="store_true", help="do not ask at a terminal")
    command(verbs, "formats", _formats, "--json", add_json_option)


def _sign(parsed: argparse.Namespace) -> int:
    """Sign the release on a stick with a root key of the network."""
    from p2pmed.app.updates.index import index_release, packages_in
    from p2pmed.app.updates.release_archive import packed_release
    from p2pmed.app.updates.service import INDEX, PACKAGES, RELEASE
    from p2pmed.identity.release import sign_release
    from p2pmed.node.home.setup import AUTHORITY_FILE, load_issuer
    from p2pmed.storage.files import replace_file
    from p2pmed.wire import codec

    if not (parsed.folder / AUTHORITY_FILE).exists():
        raise ConfigError(
            say("{0} holds no root key, and only these sign releases", parsed.folder),
            hint="name the authority's folder",
        )
    issuer = load_issuer(parsed.folder, passphrase_of(parsed))
    says = packed_release(parsed.stick / PACKAGES, issuer.network_id)
    index = index_release(says, packages_in(parsed.stick / PACKAGES))
    for name, each in ((INDEX, index), (RELEASE, says)):
        replace_file(parsed.stick / name, codec.encode(sign_release(each, issuer)))
        (parsed.stick / name).chmod(0o644)  # for whoever runs a node
    answer = {"version": says.version, "release": str(parsed.stick / RELEASE)}
    return print_answer(
        parsed,
        answer,
        then=f"at the county, or else at a clinic: `p2pmed update offer {parsed.stick}`",
    )


def _formats(parsed: argparse.Namespace) -> int:
    """Which homes and rules this version knows."""
    from p2pmed.values import asdict

    return print_answer(parsed, asdict(_known()), lines=_format_lines)


def _format_lines(answer: Mapping[str, Any]) -> list[str]:
    return [
        f"version {answer['version']} reads homes up to format {answer['home']}, "
        f"and knows {len(answer['rules'])} editions of a ledger's rules"
    ]


def _known() -> Knows:
    """What this program knows."""
    import p2pmed
    from p2pmed.app.updates.installer import Knows
    from p2pmed.medical import kinds
    from p2pmed.mesh.machine import rules_names
    from p2pmed.storage.schema import SCHEMA_VERSION

    rules = tuple(name.hex() for name in rules_names(kinds()))
    return Knows(version=p2pmed.__version__, home=SCHEMA_VERSION, rules=rules)


def _take(parsed: argparse.Namespace) -> int:
    """Install a newer version that was offered, and restart the node with it."""
    home, place = _ready(parsed)
    if version := _completed(home, place):
        return print_answer(parsed, {"version": version}, lines=_changed)
    with progress_bar(quiet=parsed.json) as report:
        version = "" if parsed.stick else _take_packages(parsed, place, report)
        version = version or _take_whole(parsed, home, place, report)
    known, new = _known(), place.knows(version)
    result = [
        f"{version} changes the format of the home: {known.version} cannot read it afterwards.",
        "To go back you would need a backup that is made now: `p2pmed backup`.",
    ]
    if new.home > known.home:
        _agree(parsed, result)
    return _change(parsed, home, place, version)


def _take_packages(parsed: argparse.Namespace, place: Installation, report: Report) -> str:
    """Fetch what this machine lacks of a release, and install it; empty if it has no index."""
    from p2pmed.app.updates.index import read_index
    from p2pmed.app.updates.node_steps import DOWNLOADS
    from p2pmed.app.updates.service import INDEX
    from p2pmed.app.updates.wheels import gather
    from p2pmed.identity.release import ReleaseSigned
    from p2pmed.storage.files import raising_disk_errors
    from p2pmed.wire import codec

    offers = call_node(parsed, "update.see").get("offers")
    version: str = parsed.version or (offers[0]["version"] if offers else "")
    if not version or place.has(version):  # then nothing is to be downloaded
        return ""
    request = partial(call_node, parsed, "updating.packages", report=report)
    answer = request({"version": version})
    downloads, packages = home_of(parsed) / DOWNLOADS, place.scratch()

    def fetch(names: list[str]) -> Path:
        request({"version": version, "names": names})
        return downloads

    try:
        if not answer["release"]:
            return ""
        says = codec.decode(bytes.fromhex(answer["release"]), ReleaseSigned).says
        report({"what": COMPARING})
        with raising_disk_errors(packages):
            index = read_index((downloads / INDEX).read_bytes(), says)
            gather(index.packages, version, packages, fetch)
        report({"what": INSTALLING})
        place.install(packages, version)
    finally:
        place.clean()
        shutil.rmtree(downloads, ignore_errors=True)
    return version


def _take_whole(parsed: argparse.Namespace, home: Path, place: Installation, report: Report) -> str:
    """Install a release from a stick, or fetch all of it first; its version."""
    from p2pmed.cli.passed_files import call_with_files

    request = partial(call_node, parsed, "updating.fetch", report=report)
    if parsed.stick:
        answer = call_with_files(
            home, {"folder": "path"}, {"folder": str(parsed.stick.absolute())}, request
        )
    else:
        answer = request({"version": parsed.version, "installed": place.versions()})
    report({"what": INSTALLING})
    return _install(place, answer, parsed.stick)


def _install(place: Installation, answer: Mapping[str, Any], drive: Path | None) -> str:
    """Unpack and install what was fetched; its version."""
    from p2pmed.app.updates.release_archive import pack, read_packed, unpack
    from p2pmed.app.updates.service import PACKAGES
    from p2pmed.identity.release import ReleaseSigned
    from p2pmed.wire import codec

    says = codec.decode(bytes.fromhex(answer["release"]), ReleaseSigned).says
    packed = Path(answer["file"])
    packages = place.scratch()
    try:
        if not place.has(says.version):
            stream: Iterator[bytes] = pack(drive / PACKAGES) if drive else read_packed(packed)
            unpack(stream, says, packages)
            place.install(packages, says.version)
    finally:
        place.clean()
        if not drive:
            packed.unlink(missing_ok=True)
    return says.version


def _back(parsed: argparse.Namespace) -> int:
    """Restart the node with the version before."""
    home, place = _ready(parsed)
    if version := _completed(home, place):
        return print_answer(parsed, {"version": version}, lines=_changed)
    before = place.earlier()
    if not before:
        raise ConfigError(
            "no earlier version is installed here",
            hint="after an update by hand, stop the node, and start it with the old program",
        )
    known, old = _known(), place.knows(before)
    if old.home < known.home:
        raise ConfigError(
            say(
                "{0} cannot read this home, whose format {1} has changed",
                old.version,
                known.version,
            ),
            hint="install it again, and restore a backup that it made: `p2pmed restore`",
        )
    rules = call_node(parsed, "mesh.show").get("rules")
    result = [
        f"The mesh has taken rules that {old.version} does not know: with it this device records,",
        "and does not vote until it is updated again.",
    ]
    if rules and rules not in old.rules:
        _agree(parsed, result)
    return _change(parsed, home, place, old.version)


def _agree(parsed: argparse.Namespace, result: list[str]) -> None:
    """Say what cannot be taken back before anything is changed. Raises ``ConfigError`` for a no."""
    if parsed.yes:
        return
    if not can_be_called(parsed):
        raise ConfigError(" ".join(result), hint="nothing was changed; --yes goes on all the same")
    if not confirmed(parsed, result, "go on?"):
        raise ConfigError("nothing was changed")


def _ready(parsed: argparse.Namespace) -> tuple[Path, Installation]:
    """The running node's home, and where the program is. Raises ``ConfigError``."""
    import asyncio

    from p2pmed.app.admin.control_client import is_served
    from p2pmed.app.updates.installer import installation

    home = home_of(parsed)
    if not home.is_dir():
        raise ConfigError(say("no home at {0}", home), hint="make a home with: p2pmed init")
    place = installation()
    if not asyncio.run(is_served(home)):
        raise ConfigError(
            "the node does not run, and another version is tried on a running one",
            hint=say("p2pmed run --home {0}", advice.quoted(home)),
        )
    return home, place


def _completed(home: Path, place: Installation) -> str:
    """Complete a change that was cut off after the node ran with the new program; its version."""
    from p2pmed.app.updates.trial import TrialStatus, end_trial, read_trial

    trial = read_trial(home)
    if trial is None or trial.standing is not TrialStatus.RUNS or not place.has(trial.version):
        return ""
    place.switch(trial.version)
    end_trial(home)
    return trial.version


def _change(parsed: argparse.Namespace, home: Path, place: Installation, version: str) -> int:
    """Restart the node with ``version``, and keep it if it runs."""
    import p2pmed
    from p2pmed.app.updates.trial import TRIAL_S_MAX, TrialStatus, end_trial, read_trial

    if not parsed.now:
        with progress_bar(quiet=parsed.json) as report:
            call_node(parsed, "updating.turn", {"patience_s": parsed.patience}, report=report)
    call_node(parsed, "updating.restart", {"version": version})
    end = time.monotonic() + TRIAL_S_MAX + SPARE_S
    while (trial := read_trial(home)) and trial.standing is TrialStatus.TRIED:
        if time.monotonic() > end:
            raise ConfigError("the node has not started again", hint="see its log")
        time.sleep(POLL_S)
    if trial is None or trial.standing is TrialStatus.FAILED:
        end_trial(home)
        place.forget(set(place.versions()) - {version})
        raise ConfigError(
            say("{0} did not start, and {1} runs again", version, p2pmed.__version__),
            hint="the node's log says why",
        )
    _completed(home, place)
    if version != p2pmed.__version__:  # else another home's node was changed before
        place.forget({version, p2pmed.__version__})
    return print_answer(parsed, {"version": version}, lines=_changed)


def _changed(answer: Mapping[str, Any]) -> list[str]:
    return [f"{answer['version']} runs this node"]
