"""The keys with which a county enrols laptops: the root on sticks, an issuing key in its home.

The root key signs the county's credential and an issuing key, and is never written to the county's
disk. The issuing key is sealed under the clerk's passphrase, which is not the home's: a node that
starts by itself cannot open it. It gives the roles clinic and pharmacy in the county's place, and
the county can revoke it. Blocking.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from p2pmed.aio.clock import SystemClock, SystemEntropy
from p2pmed.errors import INPUT_ERRORS, ConfigError, Conflict, Locked, NotFound, P2pmedError
from p2pmed.identity import chosen_secrets
from p2pmed.identity.authority import CredentialIssuer
from p2pmed.identity.credentials import Credential, Role, Validity, open_credential
from p2pmed.identity.enrolment import (
    answer_from_text,
    check_answer,
    make_request,
    open_request,
    request_from_text,
    request_to_text,
)
from p2pmed.identity.keys import DeviceKeys
from p2pmed.identity.keystore import open_keystore
from p2pmed.identity.manifest import open_manifest
from p2pmed.node.home import setup
from p2pmed.node.home.setup import PLUG, ROOT_FOLDER
from p2pmed.sentences import say
from p2pmed.storage.files import raising_disk_errors, read_file, replace_file
from p2pmed.storage.home import HomeFile, lock_home, read_home
from p2pmed.system import drives
from p2pmed.system.drives import share_a_disk
from p2pmed.system.files import FOLDER_MODE, flush_folder
from p2pmed.wire import codec

FILE: Final = "issuing"
"""In the home: the issuing key's public half (32), then its keystore."""
ROLES: Final = (Role.CLINIC, Role.PHARMACY)
VALID_DAYS: Final = 3_650


def root_folder(network: bytes) -> str:
    """The name of an authority's folder on a stick."""
    return f"{ROOT_FOLDER}{network.hex()[:8]}"


def own_credential(home: Path) -> Credential:
    """The credential of an enrolled home. Raises ``ConfigError``."""
    _, network = open_manifest(read_home(home, HomeFile.MANIFEST))
    return open_credential(setup.read_chain(home)[-1], network_id=network)


def found_network(
    home: Path,
    passphrase: str,
    *,
    name: str,
    clerk: str,
    sticks: Sequence[Path],
    cheap: bool = False,
) -> None:
    """Begin the network ``name``, which is also its place, with the new ``home`` as first device.

    Each of ``sticks`` gets an authority's folder under the passphrase ``clerk``. The home is
    enrolled last, so a call that was cut short can be repeated. Raises ``ConfigError``.
    """
    _check_clerk(home, clerk)
    if not sticks:
        raise ConfigError("a USB drive is needed to store the network's master key", hint=PLUG)
    for drive in sticks:
        must_be_a_drive(drive, home)
    root = setup.new_network(name)
    request = request_from_text(setup.request_text(home))
    answer = setup.issue_answer(root, home, request, place=name, days=VALID_DAYS)
    sealed = setup.seal_secret(root.to_secret_bytes(), clerk, cheap)
    folders = [drive / root_folder(root.network_id) for drive in sticks]
    try:
        for folder in folders:
            _write_root(folder, sealed, root.manifest_raw)
        _write_key(home, root, name, clerk, cheap)
    except P2pmedError, OSError:
        for folder in folders:  # the next try makes another key, and this one would pass for it
            shutil.rmtree(folder, ignore_errors=True)
        raise
    enrol_as_granted(home, answer, passphrase)


def _write_root(folder: Path, sealed: bytes, manifest: bytes) -> None:
    with raising_disk_errors(folder):
        folder.mkdir(mode=FOLDER_MODE, exist_ok=True)  # most sticks keep no permissions
    replace_file(folder / setup.AUTHORITY_FILE, sealed)
    replace_file(folder / setup.MANIFEST_FILE, manifest)
    flush_folder(folder.parent)


def enrol_as_granted(home: Path, answer: str, passphrase: str) -> Credential:
    """Enrol, and put the granted place into the home's request, with which it is renewed."""
    own, keys = setup.enrol(home, answer, passphrase), setup.load_keys(home, passphrase)
    request = make_request(keys, name=own.name, roles=own.roles, place=own.place)
    replace_file(home / "request.txt", request_to_text(request).encode())
    return own


def must_be_a_drive(folder: Path, home: Path) -> None:
    """Raises ``ConfigError`` unless ``folder`` is on another disk than ``home``."""
    if not folder.is_dir():
        raise NotFound(say("no folder {0}", folder), hint=PLUG)
    if share_a_disk(folder, home):
        raise ConfigError(
            say("{0} is on the same disk as this computer's records", folder), hint=PLUG
        )


def create_issuing_key(
    folder: Path | str, authority: Path | str, passphrase: str, clerk: str, *, cheap: bool = False
) -> bytes:
    """Give a county's stopped home a key for ``node.laptops``; returns its public half.

    ``passphrase`` opens the ``authority``'s folder, and ``clerk`` will open the new key. Raises
    ``ConfigError``, ``InUse`` while the node runs, and ``Locked``.
    """
    home = Path(folder)
    own = own_credential(home)
    if {Role.COUNTY, Role.AUTHORITY}.isdisjoint(own.roles):
        raise ConfigError("only a county or an authority adds laptops")
    if public_half(home):
        raise Conflict(
            "this computer has a key for adding laptops already",
            hint="`p2pmed laptops revoke` cancels that key",
        )
    _check_clerk(home, clerk)
    with lock_home(home):
        root = setup.load_issuer(Path(authority), passphrase)
        if root.network_id != own.network:
            raise ConfigError(say("{0} is the master key of another network", authority))
        return _write_key(home, root, own.place, clerk, cheap)


def renew_own(home: Path, keys: DeviceKeys, clerk: str, *, cheap: bool = False) -> Credential:
    """Give the home a new credential from the network's key, which is on a plugged-in stick.

    An issuing key under the same passphrase is replaced too. Raises ``ConfigError``, ``Locked``,
    and ``CredentialError`` if that root key was retired.
    """
    own = own_credential(home)
    folders = (drive / root_folder(own.network) for drive in drives.mounted_drives())
    if (folder := next(filter(os.path.isdir, folders), None)) is None:
        raise ConfigError("no USB drive with the network's master key is plugged in", hint=PLUG)
    root = setup.load_issuer(folder, clerk)
    request = open_request(make_request(keys, name=own.name, roles=own.roles, place=own.place))
    text = setup.issue_answer(root, home, request, delegate=own.delegate, days=VALID_DAYS)
    answer, _ = answer_from_text(text)
    renewed = check_answer(answer, keys, network_id=own.network).credential
    with suppress(*INPUT_ERRORS, Locked):  # it has none, or one under another passphrase
        open_key(home, clerk)
        _write_key(home, root, own.place, clerk, cheap)
    replace_file(home / HomeFile.CHAIN, codec.encode(list(answer.chain)))  # its node has the lock
    return renewed


def public_half(home: Path) -> bytes:
    """Of the home's issuing key; empty if it has none."""
    return (read_file(home / FILE) or b"")[:32]


def no_key() -> ConfigError:
    """Why a home adds no laptops."""
    return ConfigError(
        "this computer has no key for adding laptops",
        hint=(
            "the county can make one, using the USB drive with its master key: `p2pmed laptops key`"
        ),
    )


def open_key(home: Path, clerk: str) -> CredentialIssuer:
    """The issuing key. Raises ``Locked``, or ``ConfigError`` if there is none."""
    raw = read_file(home / FILE)
    if raw is None:
        raise no_key()
    return CredentialIssuer.from_secret_bytes(open_keystore(raw[32:], clerk))


def _check_clerk(home: Path, clerk: str) -> None:
    chosen_secrets.check_chosen_secret(clerk, field="clerk")
    try:
        setup.load_keys(home, clerk)
    except Locked:
        return
    raise ConfigError("the passphrase for adding laptops must differ from this computer's")


def _write_key(home: Path, root: CredentialIssuer, place: str, clerk: str, cheap: bool) -> bytes:
    entropy, now = SystemEntropy(), SystemClock().wall_ms()
    keys = DeviceKeys.generate(entropy)
    answer = root.issue(
        # With a clinic's role and the county's place, the county may revoke it.
        open_request(make_request(keys, name="issuing key", roles=[Role.CLINIC], place=place)),
        validity=Validity(now - setup.DAY_MS, now + VALID_DAYS * setup.DAY_MS),
        entropy=entropy,
        delegate=ROLES,
    )
    secret = CredentialIssuer.delegated(keys, answer).to_secret_bytes()
    replace_file(home / FILE, keys.node_id + setup.seal_secret(secret, clerk, cheap))
    return keys.node_id
