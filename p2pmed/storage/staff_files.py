"""The folder ``staff`` of a home: who may open patients' records on this device.

::

    staff/pepper            32 random bytes of this device, without which no passphrase opens
    staff/<person>.staff    one file for each person (identity/staff.py)
    staff/<person>.tries    wrong PINs since the right one, counted before each try

Rule of this file: a try is counted, and the count is on the disk, before the PIN is looked at;
so pulling the plug buys nobody another try. Whoever puts back an older copy of the folder does get
his tries again, and still needs what lies in the node's memory only (``identity/staff.py``).
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Annotated, Final

import msgspec

from p2pmed.engine import Entropy
from p2pmed.errors import INPUT_ERRORS, ConfigError, Conflict, DecodeError, Locked, NotFound
from p2pmed.identity import staff
from p2pmed.identity.key_stretching import USUAL_STRETCH_COST, Cost
from p2pmed.identity.staff import STAFF_BYTES_MAX, StaffFile, make_staff, read_staff
from p2pmed.sentences import say
from p2pmed.storage.files import make_folder, read_file, replace_file
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, Wire

FOLDER: Final = "staff"
PEPPER: Final = "pepper"
SUFFIX: Final = ".staff"
TRIES_SUFFIX: Final = ".tries"
DEFAULT_NAME: Final = "keeper"
"""Who is made with the home, and opened by its passphrase."""
ENVELOPE: Final = staff.ENVELOPE
"""The staff member that a sealed paper is (``app/staff/reset_envelope.py``): meant only where it is
named."""
STAFF_MAX: Final = 64
PIN_TRIES_MAX: Final = 10
PACKED_BYTES_MAX: Final = 1024 * 1024


def create_staff(
    home: Path,
    passphrase: str,
    *,
    box_secret: bytes,
    device: bytes,
    created_ms: int,
    entropy: Entropy,
    cost: Cost = USUAL_STRETCH_COST,
    salt: bytes = b"",
    name: str = "",
    seed: bytes = b"",
) -> None:
    """The folder of a new home with its first person, who without a ``name`` is the keeper.

    With the keystore's ``salt``, one stretching of the passphrase opens both.
    Raises ``ConfigError`` (the passphrase, or not allowed), ``DiskFull`` or ``StorageError``.
    """
    folder, pepper = home / FOLDER, entropy.token(32)
    if not folder.exists():
        make_folder(folder)
    replace_file(folder / PEPPER, pepper)
    raw = make_staff(
        name or DEFAULT_NAME,
        passphrase,
        boxes=[box_secret],
        device=device,
        pepper=pepper,
        created_ms=created_ms,
        entropy=entropy,
        cost=cost,
        salt=salt,
        anonymous=not name,
        seed=seed,
    )
    keep_staff(home, raw)


def own_name(typed: str) -> str:
    """The name of a home's first person. Raises ``ConfigError`` for one that has a meaning here."""
    if (name := typed.strip()) in (DEFAULT_NAME, ENVELOPE):
        raise ConfigError("type your own name")
    return name


def pepper_of(home: Path) -> bytes:
    """The device's pepper (32 bytes). Raises ``NotFound`` if it is gone."""
    raw = read_file(home / FOLDER / PEPPER)
    if raw is None or len(raw) != 32:
        raise NotFound(
            say("no pepper in {0}", home / FOLDER),
            hint="restore a backup; if there is none, report this computer as lost",
        )
    return raw


def every_staff(home: Path) -> Iterator[tuple[StaffFile, bytes]]:
    """Each person who may unlock, by name; files that are damaged are passed over."""
    folder = home / FOLDER
    found = []
    for path in sorted(folder.glob(f"*{SUFFIX}"))[:STAFF_MAX] if folder.is_dir() else []:
        raw = read_file(path)
        try:
            if raw is not None:
                found.append((read_staff(raw), raw))
        except INPUT_ERRORS:
            continue
    yield from sorted(found, key=lambda pair: (pair[0].name, pair[0].person))


def file_of(home: Path, name: str) -> tuple[StaffFile, bytes]:
    """The file of the person called ``name`` (or whose key begins so, in hex).

    Empty: the only person there is. Raises ``ConfigError`` if there is none, or several.
    """
    known = list(every_staff(home))
    people = [pair for pair in known if pair[0].name != ENVELOPE]
    fits = [pair for pair in known if pair[0].name == name] if name else people
    if not fits and len(name) >= 8:
        fits = [pair for pair in known if pair[0].person.hex().startswith(name.lower())]
    if len(fits) == 1:
        return fits[0]
    if not known:
        raise ConfigError(
            "nobody has an account that can unlock this computer",
            hint="restore a backup; if there is none, report this computer as lost",
        )
    names = ", ".join(file.name for file, _ in people)
    if not fits:
        raise NotFound(
            "no such staff member on this device", hint=say("there are: {0}", names), field="name"
        )
    raise ConfigError(
        "which staff member?",
        hint=say("add a name to the command (to `unlock` with --as): {0}", names),
        field="name",
    )


def is_staff(home: Path, person: bytes) -> bool:
    """Whether the person with this key may unlock."""
    return _path(home, person, SUFFIX).exists()


def keep_staff(home: Path, raw: bytes, *, former: bytes = b"") -> StaffFile:
    """Write a person's file, in the place of an older one. Raises ``ConfigError``.

    ``former`` is the person's key until now, whose file goes once the new one is on the disk.
    """
    file = read_staff(raw)
    own = (file.person, former)
    others = [each for each, _ in every_staff(home) if each.person not in own]
    if len(others) >= STAFF_MAX:
        raise Conflict(say("a computer can have at most {0} staff members", STAFF_MAX))
    if any(each.name == file.name for each in others):
        raise Conflict("a staff member with that name already exists", code="taken", field="name")
    replace_file(_path(home, file.person, SUFFIX), raw)
    if former:
        remove_staff(home, former)
    return file


def remove_staff(home: Path, person: bytes) -> None:
    """Take a person's file away. Raises ``Conflict`` if it is the last one."""
    known = [file.person for file, _ in every_staff(home)]
    if known == [person]:
        raise Conflict("the last staff member cannot be removed", hint="add another one first")
    _path(home, person, SUFFIX).unlink(missing_ok=True)
    _path(home, person, TRIES_SUFFIX).unlink(missing_ok=True)


def next_try(home: Path, person: bytes) -> int:
    """Count one more PIN, durably; how many are left after it. Raises ``Locked`` beyond ten."""
    path = _path(home, person, TRIES_SUFFIX)
    raw = read_file(path)
    used = raw[0] if raw else 0
    if used >= PIN_TRIES_MAX:
        raise Locked(
            say("after {0} wrong PINs, this PIN no longer works", PIN_TRIES_MAX),
            hint="sign in with your passphrase",
        )
    replace_file(path, bytes([used + 1]))
    return PIN_TRIES_MAX - used - 1


def forget_tries(home: Path, person: bytes) -> None:
    """The right PIN or the passphrase was given."""
    if read_file(_path(home, person, TRIES_SUFFIX)) is not None:
        replace_file(_path(home, person, TRIES_SUFFIX), b"\x00")


class _Packed(Wire):
    pepper: Bytes32
    people: Annotated[
        tuple[Annotated[bytes, msgspec.Meta(max_length=STAFF_BYTES_MAX)], ...],
        msgspec.Meta(max_length=STAFF_MAX),
    ]


def pack_staff(home: Path) -> bytes:
    """The folder as one value, for a backup. Raises ``NotFound`` if it is not whole."""
    return codec.encode(_Packed(pepper_of(home), tuple(raw for _, raw in every_staff(home))))


def unpack_staff(home: Path, raw: bytes) -> None:
    """The folder of a home that is restored. Raises ``ConfigError`` or as ``replace_file``."""
    try:
        packed = codec.decode(raw, _Packed, limit=PACKED_BYTES_MAX)
    except DecodeError:
        raise ConfigError("the backup's staff files are damaged") from None
    make_folder(home / FOLDER)
    replace_file(home / FOLDER / PEPPER, packed.pepper)
    for each in packed.people:
        keep_staff(home, each)


def _path(home: Path, person: bytes, suffix: str) -> Path:
    return home / FOLDER / f"{person.hex()[:32]}{suffix}"
