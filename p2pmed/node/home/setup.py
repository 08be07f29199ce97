"""Before a node runs: networks, homes and enrolment, without internet.

The authority makes a network (``create_network``) and answers requests (``answer_request``). A
device makes its home (``init_home``), carries out a request (a file or QR text) and takes in the
answer (``enrol``). All of it is files; nothing here opens a socket.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Final

from p2pmed.aio.clock import SystemClock, SystemEntropy
from p2pmed.errors import ConfigError, CredentialError, DecodeError, NotFound
from p2pmed.identity import chosen_secrets
from p2pmed.identity.authority import CredentialIssuer
from p2pmed.identity.credentials import Credential, Role, Validity, open_credential
from p2pmed.identity.enrolment import (
    Answer,
    Request,
    answer_from_text,
    answer_to_text,
    check_answer,
    make_request,
    open_request,
    request_from_text,
    request_to_text,
)
from p2pmed.identity.key_stretching import CHEAP, USUAL_STRETCH_COST
from p2pmed.identity.keys import DeviceKeys
from p2pmed.identity.keystore import open_keystore, salt_of, seal_keystore
from p2pmed.identity.manifest import PRACTICE, open_manifest
from p2pmed.identity.retired_roots import Roots, unwrap, wrap
from p2pmed.identity.roots import SignedRootStatement, with_statement
from p2pmed.node.home.config import Config, write_config
from p2pmed.node.home.device_secret import is_device_secret, read_device_secret
from p2pmed.node.home.enrolled_people import begin_enrolled
from p2pmed.sentences import say
from p2pmed.storage.files import FILE_BYTES_MAX, make_folder, read_file, replace_file
from p2pmed.storage.home import HomeFile, create_home, lock_home, read_home, write_home
from p2pmed.storage.staff_files import create_staff
from p2pmed.wire import codec

PLUG: Final = "plug the stick in, open it once, and see with `df -h` where it is"
ROOT_FOLDER: Final = "p2pmed-authority-"
"""How the name of a folder with a network's root key begins on a stick."""
AUTHORITY_FILE: Final = "authority"
MANIFEST_FILE: Final = "manifest"
RETIRED_FILE: Final = "retired"
"""The roots' statements, in an authority's folder or a home; a backup leaves them out, since the
database knows them by then."""
SUCCESSOR_FILE: Final = "credential"
"""Of a root that came later: the page under which it issues."""
SUCCESSOR_DAYS: Final = 10_950
DAY_MS: Final = 86_400_000
CHAIN_BYTES_MAX: Final = 64 * 1024

Chain = tuple[bytes, ...]


def create_network(
    folder: Path | str,
    name: str,
    passphrase: str,
    *,
    cheap: bool = False,
    spares: int = 0,
) -> bytes:
    """Create a network's authority, with its encrypted keys, in a folder; returns the network id.

    ``spares`` (0 to 2) creates backup root keys in the sibling folders ``...-spare-1`` and ``-2``,
    each a full authority with the same passphrase; store them elsewhere. ``cheap`` uses the lowest
    sound key derivation cost, for demonstrations and tests. Raises ``ConfigError`` if a folder is
    there already or the passphrase too short, and ``Invalid`` for more spares.
    """
    folder = Path(folder)
    chosen_secrets.check_chosen_secret(passphrase, field="passphrase")
    issuer = new_network(name, roots=1 + spares)
    for number, desk in enumerate(issuer.split()):
        place = folder.with_name(f"{folder.name}-spare-{number}") if number else folder
        make_folder(place)
        replace_file(place / AUTHORITY_FILE, seal_secret(desk.to_secret_bytes(), passphrase, cheap))
        replace_file(place / MANIFEST_FILE, issuer.manifest_raw)
    return issuer.network_id


def new_network(name: str, *, roots: int = 1) -> CredentialIssuer:
    """The root keys of a new network, in memory only. Raises ``ConfigError``."""
    if name.startswith(PRACTICE):
        raise ConfigError(
            say("a name that begins with {0} is for practice", repr(PRACTICE)), hint="use another"
        )
    return CredentialIssuer.create_network(
        name, created_ms=SystemClock().wall_ms(), entropy=SystemEntropy(), roots=roots
    )


def root_folders(folder: Path) -> dict[str, str]:
    """The folders that ``create_network`` made, each with its root key in hex."""
    manifest, _ = open_manifest(read_file(folder / MANIFEST_FILE) or b"")
    places = [folder.with_name(f"{folder.name}-spare-{n}") if n else folder for n in range(3)]
    return {str(place): key.hex() for place, key in zip(places, manifest.root_keys, strict=False)}


def init_home(
    folder: Path | str,
    *,
    name: str,
    roles: Iterable[str],
    place: str,
    passphrase: str,
    config: Config | None = None,
    cheap: bool = False,
    person: str = "",
    person_seed: bytes = b"",
) -> str:
    """Create a node's data folder with new keys; returns its credential request, as text.

    ``person`` names its first staff member, who then takes the place of the nameless keeper;
    ``person_seed`` is the signing key that a kit brings for that person.
    Pass the request to ``answer_request``. Raises ``ConfigError`` if the folder exists, or the
    name, a role or the place is invalid.
    """
    folder = Path(folder)
    chosen_secrets.check_chosen_secret(passphrase, field="passphrase")
    keys = DeviceKeys.generate(SystemEntropy())
    request = make_request(keys, name=name, roles=roles, place=place)
    files = {
        HomeFile.CONFIG: write_config(config or Config()).encode(),
        HomeFile.KEYSTORE: seal_secret(keys.apart().to_secret_bytes(), passphrase, cheap),
    }
    create_home(folder, files, incarnation=SystemEntropy().token(16))
    begin_enrolled(folder)
    create_staff(
        folder,
        passphrase,
        box_secret=keys.box_secret,
        device=keys.node_id,
        created_ms=SystemClock().wall_ms(),
        entropy=SystemEntropy(),
        cost=CHEAP if cheap else USUAL_STRETCH_COST,
        salt=salt_of(files[HomeFile.KEYSTORE]),
        name=person,
        seed=person_seed,
    )
    replace_file(folder / "request.txt", request_to_text(request).encode())
    return request_to_text(request)


def request_text(folder: Path) -> str:
    """The request that ``init_home`` left in the home."""
    raw = read_file(folder / "request.txt")
    if raw is None:
        raise NotFound(
            say("no request in {0}", folder), hint="make a home with `p2pmed init` first"
        )
    return raw.decode("utf-8", "replace")


def answer_request(
    authority: Path | str,
    request: str,
    passphrase: str,
    *,
    roles: Iterable[str] | None = None,
    place: str | None = None,
    delegate: Iterable[str] = (),
    days: int = 1_095,
    retired: Iterable[Path] = (),
) -> str:
    """Issue a credential for a new node's request; returns it as text for a file or a QR code.

    ``authority`` is an authority's folder, or the data folder of a device that may issue
    credentials. ``retired`` are files with retirements of root keys; they are stored, and included
    in each answer. Raises ``CredentialError`` if one of them retires this issuer.
    """
    return issue_answer(
        load_issuer(Path(authority), passphrase),
        Path(authority),
        request_from_text(request),
        roles=roles,
        place=place,
        delegate=delegate,
        days=days,
        retired=retired,
    )


def issue_answer(
    issuer: CredentialIssuer,
    authority: Path,
    request: Request,
    *,
    roles: Iterable[str] | None = None,
    place: str | None = None,
    delegate: Iterable[str] = (),
    days: int = 1_095,
    retired: Iterable[Path] = (),
) -> str:
    """``answer_request`` with a key that is open; the folder ``authority`` knows retired roots."""
    reported = read_retirements(retired)
    known = must_still_issue(issuer, authority, reported)
    if reported:
        _write_retirements(authority, known)
    now = SystemClock().wall_ms()
    answer = issuer.issue(
        request,
        validity=Validity(now - DAY_MS, now + days * DAY_MS),
        entropy=SystemEntropy(),
        roles=roles,
        place=place,
        delegate=delegate,
    )
    return answer_to_text(answer, known)


def must_still_issue(
    issuer: CredentialIssuer, authority: Path, reported: Iterable[SignedRootStatement] = ()
) -> tuple[SignedRootStatement, ...]:
    """The known retirements of root keys. Raises ``CredentialError`` if one ends ``issuer``."""
    known, roots = _retirements(authority, issuer.manifest_raw, reported)
    if issuer.key in roots.retired or (issuer.chain and roots.ends(issuer.chain)):
        raise CredentialError("this issuer is no longer valid: a root key was retired")
    return known


def create_successor(folder: Path, new: Path, passphrase: str, *, cheap: bool = False) -> str:
    """Make the folder ``new`` of a root key that may vote once a stolen one is retired.

    It issues under a credential of the root in ``folder``, and is under the same passphrase. Its
    public key, in hex. Raises ``ConfigError`` if ``new`` is there already.
    """
    issuer, entropy, now = load_issuer(folder, passphrase), SystemEntropy(), SystemClock().wall_ms()
    keys = DeviceKeys.generate(entropy)
    name = f"{issuer.manifest.name[:100]}, root"
    request = open_request(make_request(keys, name=name, roles=[Role.AUTHORITY], place=""))
    answer = issuer.issue(
        request,
        validity=Validity(now - DAY_MS, now + SUCCESSOR_DAYS * DAY_MS),
        entropy=entropy,
        delegate=Role,
    )
    heir = CredentialIssuer.delegated(keys, answer)
    make_folder(new)
    replace_file(new / AUTHORITY_FILE, seal_secret(heir.to_secret_bytes(), passphrase, cheap))
    replace_file(new / MANIFEST_FILE, heir.manifest_raw)
    replace_file(new / SUCCESSOR_FILE, answer.chain[0])
    return heir.key.hex()


def sign_retirement(folder: Path, statement: bytes, passphrase: str) -> tuple[bytes, int]:
    """The statement with the word of the root in ``folder``, and how many words it has then.

    Raises ``ConfigError`` for bytes that are no statement of this network's roots.
    """
    issuer = load_issuer(folder, passphrase)
    try:
        known = codec.decode(statement, SignedRootStatement)
    except DecodeError:
        raise ConfigError("not a statement of the roots", hint="copy the file again") from None
    if known.says.network != issuer.network_id:
        raise ConfigError("the statement is about another network's roots")
    signed = with_statement(known, issuer)
    return codec.encode(signed), len(signed.words)


def read_retirements(files: Iterable[Path]) -> list[SignedRootStatement]:
    """The roots' statements in ``files``, each as ``network sign`` left it. ``ConfigError``."""
    found = []
    for file in files:
        try:
            found.append(codec.decode(read_file(file) or b"", SignedRootStatement))
        except DecodeError:
            raise ConfigError(say("{0} is no statement of a network's roots", file)) from None
    return found


def retired_in(folder: Path) -> tuple[SignedRootStatement, ...]:
    """The retirements that a home or an authority's folder was told of."""
    return unwrap(read_file(folder / RETIRED_FILE) or b"", limit=FILE_BYTES_MAX)[0]


def remember_retirements(
    folder: Path, manifest: bytes, reported: Iterable[SignedRootStatement]
) -> None:
    """Let answers that are given from this home tell of what its node heard of.

    Raises ``CredentialError`` if the statements do not hold one after the other.
    """
    _write_retirements(folder, _retirements(folder, manifest, reported)[0])


def _write_retirements(folder: Path, known: Sequence[SignedRootStatement]) -> None:
    replace_file(folder / RETIRED_FILE, wrap(b"", known))


def _retirements(
    folder: Path, manifest: bytes, reported: Iterable[SignedRootStatement]
) -> tuple[tuple[SignedRootStatement, ...], Roots]:
    """What is known in ``folder`` with what it was ``reported`` now. ``CredentialError``."""
    by_number = {each.says.number: each for each in (*reported, *retired_in(folder))}
    known = tuple(by_number[number] for number in sorted(by_number))
    return known, Roots(*open_manifest(manifest), told=known)


def load_issuer(folder: Path, passphrase: str) -> CredentialIssuer:
    """Who may issue: an authority's folder, or a home whose credential allows it."""
    raw = read_file(folder / AUTHORITY_FILE)
    if raw is not None:
        return CredentialIssuer.from_secret_bytes(open_keystore(raw, passphrase))
    keys = load_keys(folder, passphrase)
    manifest, chain = read_home(folder, HomeFile.MANIFEST), read_chain(folder)
    return CredentialIssuer.delegated(keys, Answer(version=1, manifest=manifest, chain=chain))


def load_keys(folder: Path, passphrase: str) -> DeviceKeys:
    """The device's keys, also by a service's secret. Raises ``Locked`` for any other text."""
    if is_device_secret(passphrase):
        return read_device_secret(passphrase, device_of(folder))
    raw = open_keystore(read_home(folder, HomeFile.KEYSTORE), passphrase)
    return DeviceKeys.from_secret_bytes(raw)


def enrol(folder: Path | str, answer: str, passphrase: str) -> Credential:
    """Install the authority's credential in a node's data folder, so that the node can run.

    Raises ``CredentialError`` if it is for another device, or is invalid.
    """
    folder = Path(folder)
    keys = load_keys(folder, passphrase)
    opened, reported = answer_from_text(answer)
    enrolled = check_answer(
        opened, keys, network_id=_enrolled_in(folder), at_ms=SystemClock().wall_ms()
    )
    known, roots = _retirements(folder, opened.manifest, reported)
    if roots.ends(opened.chain):
        raise CredentialError(
            "the answer rests on a root key that was retired",
            hint="ask an authority that still counts",
        )
    if reported:
        with lock_home(folder):
            _write_retirements(folder, known)
    write_home(folder, HomeFile.MANIFEST, opened.manifest)
    write_home(folder, HomeFile.CHAIN, codec.encode(list(opened.chain)))
    return enrolled.credential


def _enrolled_in(folder: Path) -> bytes | None:
    """The network this home is enrolled in already."""
    raw = read_file(folder / HomeFile.MANIFEST)
    return open_manifest(raw)[1] if raw is not None else None


def self_enrol(
    authority: Path,
    authority_passphrase: str,
    home: Path,
    passphrase: str,
    *,
    delegate: Sequence[str] = (),
) -> Credential:
    """Request, answer and enrolment in one go, where one person holds both."""
    text = answer_request(authority, request_text(home), authority_passphrase, delegate=delegate)
    return enrol(home, text, passphrase)


def device_of(folder: Path) -> bytes:
    """The public key of an enrolled home's device."""
    _, network = open_manifest(read_home(folder, HomeFile.MANIFEST))
    return open_credential(read_chain(folder)[-1], network_id=network).subject


def read_chain(folder: Path) -> Chain:
    """The credential chain of an enrolled home. Raises ``ConfigError`` if there is none."""
    raw = read_home(folder, HomeFile.CHAIN)
    try:
        return codec.decode(raw, Chain, limit=CHAIN_BYTES_MAX)
    except DecodeError:
        raise ConfigError(say("the credential chain in {0} is damaged", folder)) from None


def seal_secret(secret: bytes, passphrase: str, cheap: bool = False) -> bytes:
    """A keystore's file; ``cheap`` as in ``create_network``."""
    if cheap:
        return seal_keystore(
            secret,
            passphrase,
            entropy=SystemEntropy(),
            opslimit=2,
            memlimit_bytes=19 * 1024 * 1024,
        )
    return seal_keystore(secret, passphrase, entropy=SystemEntropy())
