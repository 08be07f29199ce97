"""The steps from an empty folder to a working clinic or county.

Rule: the next step follows from what is on the disk, so a process that was killed goes on where it
stopped, after the passphrase. The home's file ``first-run`` is deleted by the last step.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from datetime import date
from enum import StrEnum
from functools import partial
from pathlib import Path
from typing import Any, Final

from p2pmed.aio.threads import in_thread
from p2pmed.app.backup.backup_file import back_up_stopped, restore_home
from p2pmed.app.backup.daily_backup import begin_daily, refuse_as_drive
from p2pmed.app.provisioning.kits.first_start import OpenKit, set_up, use_lost_words
from p2pmed.app.provisioning.laptops import villages
from p2pmed.app.staff.endings import carry_over
from p2pmed.app.staff.reset_envelope import first_envelope, open_envelope
from p2pmed.errors import ConfigError, Conflict
from p2pmed.identity import chosen_secrets
from p2pmed.identity.credentials import Role
from p2pmed.identity.enrolment import Request, request_from_text
from p2pmed.node.home import setup
from p2pmed.node.home.config import Config
from p2pmed.node.home.recovery_words import show_recovery_words
from p2pmed.node.joining import issuing_keys, mesh_settlement
from p2pmed.node.node import open_node
from p2pmed.sentences import say
from p2pmed.storage import staff_files
from p2pmed.storage.files import read_file, replace_file
from p2pmed.storage.home import HomeFile
from p2pmed.storage.home_folders import building, delete, is_vacant
from p2pmed.system import drives
from p2pmed.system.files import flush_folder
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire

FILE: Final = "first-run"
GENERAL: Final = "general"
"""The country of a place that has chosen none."""
KINDS: Final = {
    "clinic": (Role.CLINIC,),
    "colleague": (Role.CLINIC,),
    "pharmacy": (Role.PHARMACY,),
    "alone": (Role.AUTHORITY, Role.CLINIC),
    "county": (Role.COUNTY,),
    "hospital": (Role.COUNTY, Role.HOSPITAL),
}
"""What a computer can become, and its roles. All but the first three begin a network."""


class Step(StrEnum):
    """In their order; ``PAIR`` and ``KEYS`` are the two ways to be enrolled."""

    ABOUT = "about"
    UNLOCK = "unlock"
    PAIR = "pair"
    KEYS = "keys"
    UNPLUG = "unplug"
    LOST_WORDS = "lost-words"
    WORDS = "words"
    BACKUP = "backup"
    STARTER = "starter"
    DONE = "done"


_COLLEAGUE: Final = (Step.KEYS, Step.STARTER)
"""The steps that a clinic has taken already for its further laptops."""


class _Progress(Wire):
    done: tuple[Step, ...] = ()
    sticks: tuple[str, ...] = ()
    """Those that were given the root key."""


def is_set_up(home: Path) -> bool:
    """Whether there is a home with no step left. Raises ``Conflict`` for another folder."""
    return not is_vacant(home) and not (home / FILE).exists()


class FirstRun:
    """One home on its way. Methods that are no coroutines block; all raise ``P2pmedError``."""

    def __init__(self, home: Path, config: Config, *, cheap: bool = False) -> None:
        self.home = home.resolve() if home.is_symlink() else home
        self.passphrase = ""
        self.backup: Path | None = None
        """The file that ``back_up`` wrote."""
        self._config = config
        self._cheap = cheap
        self._passphrases: tuple[str, str] | None = None
        self._envelope = b""
        """The file that the envelope's words open."""

    @property
    def step(self) -> Step:
        """What is to be done now."""
        if is_vacant(self.home):
            return Step.ABOUT
        if not self.passphrase:
            return Step.UNLOCK
        if is_set_up(self.home):
            return Step.DONE
        if not (self.home / HomeFile.CHAIN).exists():
            return Step.PAIR if set(self.request.roles) <= set(issuing_keys.ROLES) else Step.KEYS
        if self.plugged():
            return Step.UNPLUG
        done = self._progress().done
        if Step.LOST_WORDS not in done and mesh_settlement.own_replacement(self.home).ledger:
            return Step.LOST_WORDS
        return next((each for each in (Step.WORDS, Step.BACKUP) if each not in done), Step.STARTER)

    @property
    def request(self) -> Request:
        """The name and the roles that were chosen."""
        return request_from_text(setup.request_text(self.home))

    def begin(self, *, name: str, kind: str, today: str, passphrase: str, person: str = "") -> None:
        """Make the home, if the machine's date is the one that a person typed."""
        if kind not in KINDS:
            raise ConfigError("choose what this computer is for")
        if not (name := villages.tidy_name(name)):
            raise ConfigError("this computer needs a name")
        person = staff_files.own_name(person)
        if today != (own := date.today().isoformat()):
            raise ConfigError(
                say("this computer says that today is {0}, not {1}", own, today[:10]),
                hint="set this computer's date and time, then confirm again",
            )
        with building(self.home) as new:
            setup.init_home(
                new,
                name=name,
                roles=KINDS[kind],
                place="",
                passphrase=passphrase,
                config=self._config,
                cheap=self._cheap,
                person=person,
            )
            replace_file(
                new / FILE, codec.encode(_Progress(_COLLEAGUE if kind == "colleague" else ()))
            )
        self.passphrase = passphrase

    async def begin_by_kit(self, kit: OpenKit, *, person: str, passphrase: str) -> None:
        """Make the home from a kit, which has chosen all but the words and the backup."""

        def mark(new: Path) -> None:
            replace_file(new / FILE, codec.encode(_Progress(done=(Step.STARTER,))))

        config, cheap = self._config, self._cheap
        await set_up(self.home, kit, person, passphrase, config, cheap=cheap, prepare=mark)
        self.passphrase = passphrase

    @property
    def is_from_kit(self) -> bool:
        """Whether a home that has steps left was made by ``begin_by_kit``."""
        return Step.STARTER in self._progress().done and not self.is_colleague

    @property
    def is_colleague(self) -> bool:
        """Whether a home that has steps left is a further laptop of a clinic."""
        return {*_COLLEAGUE} <= {*self._progress().done}

    def restore(self, backup: Path, passphrase: str, *, moved: bool = False) -> dict[str, Any]:
        """Make the home from a backup, if ``passphrase`` opens it; answers as ``restore_home``."""
        with building(self.home) as new:
            answer = restore_home(backup, new, moved=moved)
            setup.load_keys(new, passphrase)
        carry_over(self.home)
        self.passphrase = passphrase
        return answer

    def unlock(self, passphrase: str) -> None:
        """Open a home that an earlier process made."""
        setup.load_keys(self.home, passphrase)
        self.passphrase = passphrase

    def regain(self, secret: str, passphrase: str, person: str) -> None:
        """Open it by the envelope's words; the home and ``person`` get a new passphrase."""
        chosen_secrets.check_chosen_secret(passphrase, field="passphrase")
        open_envelope(self.home, secret, passphrase, name=person)
        self.passphrase = passphrase

    def people(self) -> list[str]:
        """The names of the staff."""
        names = (file.name for file, _ in staff_files.every_staff(self.home))
        return [each for each in names if each != staff_files.ENVELOPE]

    def discard(self) -> None:
        """Delete a home that is not enrolled yet, so that it can get another name."""
        if self.step in (Step.PAIR, Step.KEYS):
            delete(self.home, keep_folder=True)
            self.passphrase = ""

    def found(self, *, place: str, clerk: str, sticks: Sequence[Path]) -> None:
        """Begin a network, whose root key goes to ``sticks``."""
        name, request = villages.place_name(place), self.request
        self._save(replace(self._progress(), sticks=tuple(map(str, sticks))))
        validators = 1 if Role.COUNTY in request.roles else mesh_settlement.SEATS
        mesh_settlement.belong(
            self.home, mesh_settlement.Village(name, request.device_key, validators)
        )
        issuing_keys.found_network(
            self.home, self.passphrase, name=name, clerk=clerk, sticks=sticks, cheap=self._cheap
        )

    def plugged(self) -> list[str]:
        """The sticks with the root key that are in this machine, also under another name."""
        folder = issuing_keys.root_folder(issuing_keys.own_credential(self.home).network)
        places = dict.fromkeys((*self._progress().sticks, *map(str, drives.mounted_drives())))
        return [each for each in places if os.path.exists(Path(each) / folder)]

    def take_over(self, words: str) -> None:
        """Give this laptop the lost laptop's read access, using that laptop's recovery words."""
        use_lost_words(self.home, words, self.passphrase)
        self.passed(Step.LOST_WORDS)

    def words(self) -> tuple[str, str]:
        """The recovery words, and the envelope's; a new process makes a new envelope."""
        if self._passphrases is None or self._is_replaced():
            for file, _ in list(staff_files.every_staff(self.home)):
                if file.name == staff_files.ENVELOPE:
                    staff_files.remove_staff(self.home, file.person)
            envelope = first_envelope(self.home, self.passphrase, cheap=self._cheap)
            self._passphrases = show_recovery_words(self.home, self.passphrase), envelope
            self._envelope = read_file(self.home / staff_files.ENVELOPE) or b""
        return self._passphrases

    def words_written(self) -> None:
        """Go on, unless a second ``p2pmed start`` has made another envelope since ``words``."""
        if self._is_replaced():
            raise Conflict(
                "new reset words for a forgotten passphrase were made in another window",
                hint="close the other window, and write down the words shown here",
            )
        self.passed(Step.WORDS)

    def _is_replaced(self) -> bool:
        return read_file(self.home / staff_files.ENVELOPE) != self._envelope

    async def back_up(self, drive: Path) -> None:
        """Write the first backup to a stick, which then gets one each day."""
        refuse_as_drive(self.home, drive)
        async with open_node(self.home, passphrase=self.passphrase, network=False) as node:
            await mesh_settlement.found_if_due(
                node, mesh_settlement.own_village(self.home), is_alone=False
            )
        copy = partial(back_up_stopped, self.home)
        made = await in_thread(begin_daily, self.home, drive, copy)
        self.passed(Step.BACKUP)
        self.backup = Path(made["file"])

    async def finish(self, *, starter: bool, country: str = GENERAL) -> None:
        """Choose the country, and its starter set or none; the home is then an ordinary one."""
        if starter or country != GENERAL:
            async with open_node(self.home, passphrase=self.passphrase, network=False) as node:
                if not node.sessions.unlocked:  # its first person has a name
                    await node.sessions.unlock(self.passphrase)
                medicines = node.services.attribute("medicines")
                if country != GENERAL:
                    await medicines.country(country)
                if starter:
                    await medicines.adopt()
        self.passed(Step.STARTER)

    def passed(self, step: Step) -> None:
        """Note that a person has done, or put off, a step that leaves no other trace."""
        progress = self._progress()
        if step is Step.STARTER or (step is Step.BACKUP and Step.STARTER in progress.done):
            (self.home / FILE).unlink()
            flush_folder(self.home)
        else:
            self._save(replace(progress, done=(*progress.done, step)))
        self._passphrases = None

    def _progress(self) -> _Progress:
        return codec.decode(read_file(self.home / FILE) or b"", _Progress)

    def _save(self, progress: _Progress) -> None:
        replace_file(self.home / FILE, codec.encode(progress))
