"""A new laptop starts from a kit: it makes its own keys, and enrols itself by the invitation.

Rule: the home appears enrolled or not at all, and an interrupted start is finished by repeating it.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

from p2pmed.aio.clock import SystemClock
from p2pmed.aio.threads import in_thread
from p2pmed.app.provisioning.kits.files import (
    USED,
    Contents,
    Label,
    kits_in,
    read_code,
    read_kit,
    wrong_code,
)
from p2pmed.errors import INPUT_ERRORS, ConfigError, Conflict, NotFound, P2pmedError
from p2pmed.functions.calendars import Calendar
from p2pmed.functions.columns import minute_text
from p2pmed.identity.authority import CredentialIssuer
from p2pmed.identity.credentials import Credential, Role
from p2pmed.identity.enrolment import request_from_text
from p2pmed.identity.sealing import box_public, public_key_id
from p2pmed.node.home import setup
from p2pmed.node.home.config import Config
from p2pmed.node.home.recovery_words import read_secrets, take_over
from p2pmed.node.joining.invitations import village_at
from p2pmed.node.joining.issuing_keys import own_credential
from p2pmed.node.joining.mesh_settlement import (
    ANYBODY,
    CONTINUES,
    Replacement,
    belong,
    found_if_due,
    own_replacement,
    own_village,
)
from p2pmed.node.node import open_node
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.sentences import say
from p2pmed.storage.files import read_file, replace_file
from p2pmed.storage.home_folders import building
from p2pmed.storage.staff_files import own_name
from p2pmed.system.files import flush_folder
from p2pmed.values import Redacted, replace
from p2pmed.wire import codec

PENDING: Final = "kit-pending"
"""In a home until ``finish`` has run: the code of the kit's country."""

NAME_CHARS: Final = 60
"""Leaves room for a number in a credential's name."""


class OpenKit(Redacted):
    """A kit whose code was typed."""

    file: Path
    label: Label
    contents: Contents


def open_kit(files: Sequence[Path], typed: str, *, again: bool = False) -> OpenKit:
    """The kit among ``files`` that the code opens. Raises ``ConfigError`` and ``Locked``.

    Without ``again``, one that has set up a computer already is refused.
    """
    if not files:
        raise NotFound(
            "no kit was found", hint="plug in the kit's USB drive, or choose the kit's file"
        )
    code, damage = read_code(typed), list[P2pmedError]()
    for file in files:
        try:
            kit = read_kit(file)
        except INPUT_ERRORS as error:
            damage.append(error)
            continue
        if contents := kit.open(code):
            _check_date(contents)
            if not again and file.with_suffix(USED).exists():
                raise Conflict(
                    "this kit has already been used to set up a computer",
                    hint=(
                        "use the kit again (--again) only to replace the first "
                        "computer (and tell the county), or for an extra "
                        "computer, which the first one must then admit to its "
                        "clinic"
                    ),
                    code="kit-used",
                )
            return OpenKit(file, kit.label, contents)
    if len(damage) == len(files):
        raise damage[0]
    if damage:
        raise ConfigError(say("{0}; {1}", wrong_code(), damage[0]), hint=wrong_code().hint)
    raise wrong_code()


def _check_date(contents: Contents) -> None:
    now = SystemClock().wall_ms()
    today, made, last = (
        minute_text(each)[:10] for each in (now, contents.made_ms, contents.use_by_ms)
    )
    if now < contents.made_ms - setup.DAY_MS:
        raise ConfigError(
            say("this computer says that today is {0}, but the kit was made on {1}", today, made),
            hint="set this computer's date and time; if they are right, tell the county",
        )
    if today > last:
        raise ConfigError(
            say("this computer says that today is {0}, and the kit expired on {1}", today, last),
            hint=(
                "set this computer's date and time; if they are right, ask the county for a new kit"
            ),
        )


async def start_from_kit(
    folder: Path | str,
    kit: Path | str,
    code: str,
    *,
    person: str,
    passphrase: str,
    again: bool = False,
    words: str = "",
    config: Config | None = None,
    cheap: bool = False,
) -> Credential:
    """Set up a village's data folder from a county's kit, ready for ``open_node``.

    ``kit`` is the kit's file, or a folder with several; ``code`` is on its slip. ``person`` becomes
    the first staff member. ``again`` accepts a kit that was used before. ``words`` are the recovery
    words of the laptop that this one replaces. Raises ``Locked`` for a wrong code and
    ``ConfigError``. If it is interrupted, call it again.
    """
    opened = await in_thread(lambda: open_kit(kits_in(Path(kit)), code, again=again))
    config = config or Config(functions=(), mesh=MeshPolicy(own_part=True))

    def inherit(new: Path) -> None:
        if words:
            use_lost_words(new, words, passphrase)

    return await set_up(
        Path(folder), opened, person, passphrase, config, cheap=cheap, prepare=inherit
    )


def use_lost_words(home: Path, secret: str, passphrase: str) -> None:
    """Give a replacement laptop the lost laptop's read access, using its recovery words.

    The words of a later laptop, of which the county never heard, include those and will do.
    Raises ``ConfigError`` for the words of any other device, which would open nothing.
    """
    lost = own_replacement(home).lost_keys
    if lost and all(public_key_id(box_public(each)) not in lost for each in read_secrets(secret)):
        raise ConfigError(
            "those are the recovery words of another computer",
            hint="find the paper with the recovery words of the laptop that this one replaces",
        )
    take_over(home, secret, passphrase)


async def set_up(
    home: Path,
    kit: OpenKit,
    person: str,
    passphrase: str,
    config: Config,
    *,
    cheap: bool,
    prepare: Callable[[Path], None] = lambda new: None,
) -> Credential:
    """Make the home of an open kit. ``prepare`` adds files to it before it appears."""
    if not (person := own_name(person)):
        raise ConfigError("type your own name")
    if not (home / PENDING).exists():
        with building(home) as new:
            await in_thread(partial(_enrol, new, kit, person, passphrase, config, cheap=cheap))
            replace_file(new / PENDING, kit.contents.country.encode())
            await in_thread(prepare, new)
    own = own_credential(home)
    if own.issuer != kit.label.key:
        raise Conflict(say("{0} is there already", home), hint="choose another folder")
    await finish(home, passphrase)
    with suppress(OSError):  # a locked drive, or an upload
        await in_thread(lambda: kit.file.with_suffix(USED).write_bytes(b"." * (_uses(kit) + 1)))
    return own


async def finish(home: Path, passphrase: str) -> None:
    """Write a kit's ledger, country and starter set, if that is still to do.

    The home must be in its place: a node whose files were moved takes itself for a restored copy.
    """
    if (country := read_file(home / PENDING)) is None:
        return
    own = own_credential(home)
    async with open_node(home, passphrase=passphrase, network=False) as node:
        if not node.sessions.unlocked:
            await node.sessions.unlock(passphrase)
        # A pharmacy first looks for its village's clinic.
        await found_if_due(node, own_village(home), is_alone=Role.CLINIC in own.roles)
        medicines = node.services.attribute("medicines")
        await medicines.country(country.decode())
        await medicines.adopt()
    (home / PENDING).unlink()
    flush_folder(home)


def _uses(kit: OpenKit) -> int:
    """How many computers this copy of a kit has set up: its mark has a byte for each."""
    mark = kit.file.with_suffix(USED)
    return max(1, mark.stat().st_size) if mark.exists() else 0


def _device_name(kit: OpenKit) -> str:
    """The clinic's name, with a number for each computer after the first."""
    name, uses = kit.label.name, _uses(kit)
    return f"{name[:NAME_CHARS]} {uses + 1}" if uses else name


def _enrol(
    new: Path, kit: OpenKit, person: str, passphrase: str, config: Config, *, cheap: bool
) -> None:
    contents, issuer = kit.contents, CredentialIssuer.from_secret_bytes(kit.contents.issuer)
    assert issuer.credential is not None
    request = setup.init_home(
        new,
        name=_device_name(kit),
        roles=issuer.credential.roles,
        place=contents.place,
        passphrase=passphrase,
        config=replace(
            config,
            calendar=Calendar(contents.calendar),
            language=config.language or kit.label.language,
            proxy=config.proxy or contents.proxy,
            ca_certificate=config.ca_certificate or contents.ca_certificate,
        ),
        cheap=cheap,
        person=person,
        person_seed=contents.person,
    )
    if contents.retired:
        setup.remember_retirements(new, issuer.manifest_raw, contents.retired)
    if contents.ledger:
        replace_file(
            new / CONTINUES, codec.encode(Replacement(contents.ledger, contents.lost_keys))
        )
    belong(new, village_at(issuer.credential.place, ANYBODY), peer=contents.address)
    setup.enrol(new, setup.issue_answer(issuer, new, request_from_text(request)), passphrase)
