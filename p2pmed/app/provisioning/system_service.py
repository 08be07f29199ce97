"""A home as a system service: it starts when the machine does, and again when it fails.

Its secret is kept by systemd (``systemd-creds``), encrypted with a key of this machine, its TPM
where it has one; or the service waits until a person gives the passphrase after each start. Whoever
takes the laptop has that secret, so it is the device's keys alone (``device_secret.py``), and the
passphrase only for unattended reading. If systemd can no longer open it, a second unit runs the
node and waits for a person.

On Windows it is a scheduled task (``system/autostart.py``).
"""

from __future__ import annotations

import re
import shutil
import sys
from contextlib import suppress
from enum import Enum
from pathlib import Path
from typing import Final
from zlib import crc32

from p2pmed.app.updates.installer import base_folder
from p2pmed.errors import ConfigError, Conflict, NotFound
from p2pmed.node.home.config import read_config
from p2pmed.node.home.device_secret import encode_device_secret, is_device_secret
from p2pmed.node.home.setup import load_keys
from p2pmed.node.joining.adoption import adopted_homes
from p2pmed.storage.files import WRITABLE_FOLDERS, read_file
from p2pmed.storage.home import HomeFile, read_home
from p2pmed.system import autostart
from p2pmed.system.drives import DRIVE_FOLDERS
from p2pmed.system.files import FOLDER_MODE, is_root
from p2pmed.system.firewall import open_firewall
from p2pmed.system.launcher import command_in
from p2pmed.system.processes import PASSPHRASE_ON_INPUT, run, run_each
from p2pmed.values import Value

UNITS: Final = Path("/etc/systemd/system")
SECRETS: Final = Path("/etc/p2pmed")
LOG: Final = "service.log"
WAITING: Final = ".waiting"
"""Ends the name of the unit that takes over when the kept passphrase does not open."""
NO_CREDENTIAL: Final = 243
"""The exit status with which systemd fails a unit then (systemd.exec(5))."""


class Start(Enum):
    """What a service starts with. The value is the option of ``p2pmed run`` that shows it."""

    ASKING = "--wait"
    DEVICE_SECRET = "--locked"  # noqa: S105 (an option's name)
    UNATTENDED = "--unattended"
    """The passphrase, because somebody chose that."""
    PASSPHRASE = "--passphrase-file"  # noqa: S105
    """The passphrase, as versions before 0.10.0 installed it."""


class Installed(Value, kw_only=True):
    """What was set up."""

    service: str
    kept: bool
    """Whether the machine keeps a secret; else the passphrase is asked for after each start."""
    unattended: bool
    """Whether that secret is the passphrase, which opens records."""
    tpm: bool
    """Whether a TPM keeps it, so that a copy of the disk does not open it."""
    firewall: str
    to_do: tuple[str, ...]
    """Commands that a person must run, because they could not be."""
    at_boot: bool = True
    """False on Windows without an administrator: it starts when its account signs in."""
    log: str = ""
    """The file of its log, or the command that shows it."""


def install(home: Path, *, passphrase: str = "", unattended: bool = False) -> Installed:
    """Run ``home`` as a service from now on; without ``passphrase`` it waits for a person.

    The machine keeps the passphrase itself only if it is to read records ``unattended``. On Linux
    it needs root and systemd. Raises ``Locked``, or ``ConfigError`` that says what is missing.
    """
    home = home.resolve()
    name, config = _name(home), read_config(read_home(home, HomeFile.CONFIG))
    start, secret = _secret_for(home, passphrase, unattended=unattended)
    if sys.platform == "win32":
        words = [*_program(), "run", "--home", str(home), start.value]
        words += PASSPHRASE_ON_INPUT if secret else ()
        pythonw = command_in(base_folder(), "pythonw")
        pythonw = pythonw if pythonw.exists() else Path(sys.executable).with_name(pythonw.name)
        at_boot = autostart.add(name, pythonw, words, secret, home / LOG)
        again = f'p2pmed service install --home "{home}"'
        again += {Start.ASKING: " --ask", Start.UNATTENDED: " --unattended"}.get(start, "")
        tpm, to_do, log = False, [] if at_boot else [again], str(home / LOG)
    else:
        at_boot, log = True, f"journalctl -u {name}"
        tpm, to_do = _install_unit(home, name, start, secret)
    firewall, failed = open_firewall(config.port)
    return Installed(
        service=name,
        kept=bool(secret),
        unattended=start is Start.UNATTENDED,
        tpm=tpm,
        firewall=firewall,
        to_do=(*to_do, *failed),
        at_boot=at_boot,
        log=log,
    )


def _secret_for(home: Path, passphrase: str, *, unattended: bool) -> tuple[Start, str]:
    if not passphrase:
        return Start.ASKING, ""
    keys = load_keys(home, passphrase)  # a wrong one would be found out at the next power cut
    if unattended:
        return Start.UNATTENDED, passphrase
    if adopted_homes(home):
        raise _adoption_conflict()
    return Start.DEVICE_SECRET, encode_device_secret(keys)


def must_allow_adoption(home: Path, started_with: str) -> None:
    """Raise ``Conflict`` if a service keeps the device secret of the county at ``home``."""
    if is_device_secret(started_with) or start_of(home) is Start.DEVICE_SECRET:
        raise _adoption_conflict()


def _adoption_conflict() -> Conflict:
    """A county's own key opens its homes in adopted villages, and so what they may read."""
    return Conflict(
        "a secret that starts a county with adopted villages also opens their records",
        hint="install the service with `--ask` or `--unattended`",
        code="service-secret",
    )


def _install_unit(home: Path, name: str, start: Start, kept: str) -> tuple[bool, list[str]]:
    """Whether a TPM keeps the secret, and the commands that failed."""
    if not is_root():
        raise ConfigError("a system service needs root", hint="say the same with sudo")
    if shutil.which("systemctl") is None:
        raise ConfigError("this system has no systemd", hint="start `p2pmed run` by other means")
    secret = SECRETS / f"{name}.passphrase"
    tpm = _keep(kept, secret) if kept else False
    if not kept:
        secret.unlink(missing_ok=True)
    _remove_waiting_unit(name)
    user, program = str(home.stat().st_uid), " ".join(map(_quoted, _program()))
    texts = {name: unit_text(home, program=program, user=user, secret=None)}
    if kept:
        texts = {
            name: unit_text(home, program=program, user=user, secret=secret, start=start),
            name + WAITING: texts[name].replace("[Unit]", f"[Unit]\nConflicts={name}.service", 1),
        }
    for unit, text in texts.items():
        (UNITS / f"{unit}.service").write_text(text, encoding="utf-8")
    # A start waits for the network and for the node, which has no limit.
    verbs = (("daemon-reload",), ("enable", name), ("restart", "--no-block", name))
    return tpm, run_each([("systemctl", *each) for each in verbs])


def _remove_waiting_unit(name: str) -> None:
    if (unit := UNITS / f"{name}{WAITING}.service").exists():
        run(["systemctl", "stop", unit.name], wait_s=None)
        unit.unlink()


def remove(home: Path) -> str:
    """Let ``home`` be a service no longer; the service's name. The home stays as it is."""
    name = _name(home.resolve())
    if sys.platform == "win32":
        if not autostart.remove(name):
            raise NotFound("no service runs that home")
        return name
    unit = UNITS / f"{name}.service"
    if not unit.exists():
        raise NotFound("no service runs that home", hint="see `systemctl list-units 'p2pmed*'`")
    run(["systemctl", "disable", "--now", name], wait_s=None)
    _remove_waiting_unit(name)
    unit.unlink()
    (SECRETS / f"{name}.passphrase").unlink(missing_ok=True)
    run(["systemctl", "daemon-reload"])
    return name


def start_of(home: Path) -> Start | None:
    """What the service of ``home`` starts with; ``None`` if it has none."""
    name, words = _name(home.resolve()), list[str]()
    if sys.platform == "win32":
        words = autostart.command_of(name)
    else:
        with suppress(OSError):  # the unit, unlike the secret's folder, is for all to read
            words = (UNITS / f"{name}.service").read_text("utf-8", "replace").split()
    return next((each for each in Start if each.value in words), None)


def unit_text(
    home: Path, *, program: str, user: str, secret: Path | None, start: Start = Start.DEVICE_SECRET
) -> str:
    """The unit file: what systemd is told."""
    quoted, how, given, fallback = _quoted(str(home)), "--wait", [], []
    if secret:
        how = f"{start.value} --passphrase-file ${{CREDENTIALS_DIRECTORY}}/passphrase"
        given = [f"LoadCredentialEncrypted=passphrase:{secret}"]
        given.append(f"RestartPreventExitStatus={NO_CREDENTIAL}")
        fallback = [f"OnFailure=%N{WAITING}.service"]
    lines = [
        "[Unit]",
        _description(home),
        *fallback,
        "After=network-online.target",
        "Wants=network-online.target",
        "",
        "[Service]",
        "Type=notify",
        "NotifyAccess=all",
        f"User={user}",
        f"ExecStart={program} run --home {quoted.replace('$', '$$')} {how}",
        *given,
        "Restart=always",
        "RestartSec=5",
        "TimeoutStartSec=infinity",
        "# What opens records is never written to swap.",
        "LimitMEMLOCK=infinity",
        "NoNewPrivileges=yes",
        "ProtectSystem=strict",
        f"ReadWritePaths={quoted}",
        "# Sticks, for the daily backup.",
        f"ReadWritePaths={' '.join(f'-{place}' for place in DRIVE_FOLDERS)}",
        "# Gammu's spool, for text messages.",
        "ReadWritePaths=-/var/spool/gammu",
        *(f"ReadWritePaths={_quoted('-' + each)}" for each in _watched_folders(home)),
        "PrivateTmp=yes",
        "",
        "[Install]",
        "WantedBy=multi-user.target",
        "",
    ]
    return "\n".join(lines)


def _watched_folders(home: Path) -> list[str]:
    """The folders whose files the node takes and deletes, as far as a unit can name them."""
    lines = (read_file(home / WRITABLE_FOLDERS) or b"").decode(errors="replace").splitlines()
    return [each for each in lines if re.fullmatch(r'/[^"\\]+', each)]


def _quoted(word: str) -> str:
    if any(char in word for char in '\n"\\'):
        raise ConfigError("the home's path has signs that a service cannot have", hint="move it")
    return f'"{word.replace("%", "%%")}"'


def _description(home: Path) -> str:
    """The units of released versions have this line too: it tells whose a unit is."""
    return f"Description=p2pmed node in {str(home).replace('%', '%%')}"


def _name(home: Path) -> str:
    """The service's name: the home's folder; with a checksum of its path if another has that."""
    plain = re.sub(r"[^A-Za-z0-9]+", "-", home.name).strip("-").lower()
    if sys.platform == "win32":  # two homes with Chinese names would have one service
        plain += f"{crc32(bytes(home).lower()):08x}"
    name = f"p2pmed-{plain}" if plain else "p2pmed"
    longer = f"{name}-{crc32(bytes(home)):08x}"
    if (UNITS / f"{longer}.service").exists():
        return longer
    with suppress(OSError):
        lines = (UNITS / f"{name}.service").read_text("utf-8", "replace").splitlines()
        return name if _description(home) in lines else longer
    return name


def _program() -> list[str]:
    """What starts the version that is installed, also after an update."""
    installed = command_in(base_folder())
    return [str(installed)] if installed.exists() else [sys.executable, "-m", "p2pmed"]


def _keep(kept: str, secret: Path) -> bool:
    """Let systemd keep the secret; whether by a TPM."""
    found = shutil.which("systemd-creds")
    if found is None:
        raise ConfigError(
            "this systemd keeps no secrets (it is older than 250)",
            hint="leave the passphrase out: the service then waits for a person after each start",
        )
    SECRETS.mkdir(mode=FOLDER_MODE, exist_ok=True)
    has_tpm = run([found, "has-tpm2"]).returncode == 0  # 250 does not know the verb
    # By default the key depends on the TPM's PCR 7, which updates of Secure Boot's lists change.
    key = ("--with-key=host+tpm2", "--tpm2-pcrs=") if has_tpm else ("--with-key=host",)
    done = run([found, "encrypt", "--name=passphrase", *key, "-", str(secret)], kept)
    if done.returncode:
        raise ConfigError("systemd could not keep the passphrase", hint=done.stderr[-200:])
    return has_tpm
