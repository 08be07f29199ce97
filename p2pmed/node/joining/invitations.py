"""Invitations: one line of text with which any number of devices enrol themselves.

An invitation is a delegated issuer for one place and its roles; each device makes its own keys. It
also says who founds that place's ledger. A county's invitation leaves that to the village. Any
other names its own device, so that a network without a county never has a second ledger.

Closing an invitation revokes that issuer: members stay, newcomers get no channel.
"""

from __future__ import annotations

import unicodedata
from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from p2pmed.aio.clock import SystemClock, SystemEntropy
from p2pmed.errors import INPUT_ERRORS, ConfigError, NotFound
from p2pmed.identity.authority import CredentialIssuer
from p2pmed.identity.credentials import Credential, Role, Validity, place_covers, sort_roles
from p2pmed.identity.enrolment import make_request, open_request, request_from_text
from p2pmed.identity.keys import DeviceKeys
from p2pmed.identity.keystore import open_keystore
from p2pmed.identity.revocation import (
    EVERY_SERIAL,
    Revocation,
    RevocationFacts,
    RevocationReason,
    may_revoke,
)
from p2pmed.mesh.membership import INVITATION, member_of, revocation_facts
from p2pmed.node.home.config import DEFAULT_PORT, Config, write_config
from p2pmed.node.home.setup import (
    AUTHORITY_FILE,
    DAY_MS,
    create_network,
    enrol,
    init_home,
    issue_answer,
    load_issuer,
    read_chain,
    seal_secret,
)
from p2pmed.node.joining import issuing_keys, recent_keys
from p2pmed.node.joining.issuing_keys import own_credential
from p2pmed.node.joining.mesh_settlement import (
    ANYBODY,
    NO_SEATS_GIVEN,
    Village,
    belong,
    own_village,
)
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.sentences import say
from p2pmed.storage.files import (
    FILE_BYTES_MAX,
    NO_MEDICINE,
    NO_PASSPHRASE,
    OPEN_PASSPHRASE,
    open_passphrase,
    read_file,
    replace_file,
)
from p2pmed.storage.home import HomeFile, write_home
from p2pmed.storage.home_folders import building, delete, is_vacant
from p2pmed.values import Redacted
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, Wire
from p2pmed.wire.hashing import labelled_digest

LABEL: Final = "P2PMED-JOIN-1:"
CHECK_BYTES: Final = 6
TEXT_CHARS_MAX: Final = 16 * 1024
VALID_DAYS: Final = 3_650
ROOT: Final = "root"
"""In the first home: the authority's folder."""
OPEN: Final = "invitations"
"""In an inviting folder: its open invitations, each an ``_Open``."""
OPEN_1: Final = "invitation"
"""As version 0.3.0 kept its only one: the public key (32), then the sealed text."""
JOINING: Final = "joining"
"""In a home that no member has admitted yet. No program has used it, so it may be deleted."""


class Invitation(Redacted):
    """An invitation whose text was checked."""

    founder: bytes
    """The device that founds the ledger of those who join, or ``ANYBODY``."""
    issuer: CredentialIssuer

    @property
    def credential(self) -> Credential:
        """Says for which role and place, and until when, it enrols."""
        assert self.issuer.credential is not None
        return self.issuer.credential

    @property
    def text(self) -> str:
        """The secret itself."""
        raw = self.founder + self.issuer.to_secret_bytes()
        return LABEL + urlsafe_b64encode(raw + _check(raw)).decode().rstrip("=")


class _Open(Wire):
    """An invitation as the folder that made it keeps it."""

    key: Bytes32
    credential: Credential | None
    """Unknown of one that version 0.3.0 made, until its text is opened."""
    sealed: bytes


def _check(raw: bytes) -> bytes:
    return labelled_digest("invitation", raw)[:CHECK_BYTES]


def read_invitation(text: str) -> Invitation:
    """The invitation in ``text``, which may be wrapped in lines. Raises ``ConfigError``."""
    line = "".join(text[:TEXT_CHARS_MAX].split()) if isinstance(text, str) else ""
    if not line.startswith(LABEL):
        hint = say("it begins with {0}:", LABEL[:-1])
        raise ConfigError("this is not an invitation", hint=hint, field="invitation")
    try:
        raw = urlsafe_b64decode(line.removeprefix(LABEL) + "==")
        found = Invitation(raw[:32], CredentialIssuer.from_secret_bytes(raw[32:-CHECK_BYTES]))
    except (*INPUT_ERRORS, ValueError):
        found = None
    if found is None or found.text != line or found.issuer.credential is None:
        raise ConfigError(
            "the invitation is damaged", hint="copy the whole text again", field="invitation"
        )
    return found


def invite(
    folder: str | Path, *, role: str = "device", place: str = "", passphrase: str | None = None
) -> str:
    """Return an invitation, with which other devices can ``join`` the network in ``folder``.

    Keep the invitation secret: anybody who has it can join with that role, in that place. Repeated
    calls return the same text until the invitation is closed. This function blocks.

    - ``folder``: a new folder, which starts a new network and becomes its first device. It can also
      be that device's existing folder, an authority's folder, or the data directory of a county
      that may issue credentials.
    - ``role``: the role of the invited devices. The role ``"device"`` runs without the medical
      features. With ``"county"``, a new folder becomes a county. The first device of any mesh can
      also invite the role ``"county"``, for ``mesh.adopt``.
    - ``place``: where the invited devices are, such as ``"shan/mu"``. A county invites each village
      by its place.
    - ``passphrase``: the passphrase of ``folder``. Every role but ``"device"`` needs one.

    Raises ``ConfigError``, ``CredentialError`` or ``Locked``.

    Example::

        p2pmed.invite("shan", role="county", place="shan", passphrase=passphrase)
        invitation = p2pmed.invite("shan", role="clinic", place="shan/mu", passphrase=passphrase)
    """
    with recent_keys.kept(Path(folder)):
        return _invite(Path(folder), role, place, passphrase)


def _invite(home: Path, role: str, place: str, passphrase: str | None) -> str:
    (wanted,) = sort_roles([role])
    if wanted is Role.AUTHORITY:
        raise ConfigError(say("an invitation cannot give the role {0}", role))
    is_authority = (home / AUTHORITY_FILE).is_file()
    if not is_authority and is_vacant(home):
        _first_home(home, wanted, place, passphrase)
    words, own = passphrase_for(home, passphrase), None if is_authority else own_credential(home)
    is_followed = own is not None and _is_followed(home, wanted)
    roles, place = _terms(own, wanted, place)
    delegate, founder = _delegated(roles), _founder(home, own, wanted, place)
    if is_followed:
        roles = delegate = (Role.COUNTY, Role.DEVICE)  # it may anchor, and loads no medicine
        founder = _founder(home, own, Role.DEVICE, place)
    kept = [_opened(each, words) for each in _open_ones(home)]
    for each in kept:
        if each.credential and (each.credential.roles, each.credential.place) == (roles, place):
            return open_keystore(each.sealed, words).decode()
    issuer = new_invitation(_issuer(home, own, words), roles, place, _from_now(), delegate=delegate)
    made = Invitation(founder, issuer)
    sealed = seal_secret(made.text.encode(), words, cheap=words == OPEN_PASSPHRASE)
    _keep(home, [*kept, _Open(issuer.key, made.credential, sealed)])
    return made.text


def _delegated(roles: tuple[Role, ...]) -> tuple[Role, ...]:
    """Whoever is invited as a county may enrol its hospital too."""
    return (Role.COUNTY, Role.HOSPITAL) if Role.COUNTY in roles else roles


def _is_followed(home: Path, wanted: Role) -> bool:
    """Whether a mesh without medicine invites a county. Raises ``ConfigError`` for a wrong role.

    The devices of one mesh all have medicine, or none has. Any mesh can invite a county.
    """
    is_plain = (home / NO_MEDICINE).exists()
    if wanted is not Role.COUNTY and (wanted is Role.DEVICE) != is_plain:
        raise ConfigError(
            say("an invitation cannot give the role {0}", wanted.value),
            hint="a mesh without medicine begins in a folder of its own, and invites a county",
            field="role",
        )
    return is_plain and wanted is Role.COUNTY


def new_invitation(
    by: CredentialIssuer,
    roles: Sequence[Role],
    place: str,
    validity: Validity,
    *,
    delegate: Sequence[Role],
) -> CredentialIssuer:
    """A new key that enrols devices in ``place``; every node sees that they were only invited."""
    keys = DeviceKeys.generate(SystemEntropy())
    request = open_request(make_request(keys, name=INVITATION, roles=roles, place=place))
    answer = by.issue(request, validity=validity, entropy=SystemEntropy(), delegate=delegate)
    return CredentialIssuer.delegated(keys, answer)


def _terms(own: Credential | None, wanted: Role, place: str) -> tuple[tuple[Role, ...], str]:
    """The roles and the place that the device ``own`` gives; ``None`` is an authority's folder."""
    is_county = own is not None and Role.COUNTY in own.roles
    if own is not None and (is_county or wanted is Role.COUNTY):
        is_village = wanted in (Role.CLINIC, Role.PHARMACY)
        place = place or own.place
        if not place_covers(own.place, place) or (is_village and place == own.place):
            example = f"{own.place}/mu".lstrip("/")
            raise ConfigError(
                say("this invitation needs a place within {0}", repr(own.place)),
                hint=say("such as {0}", example),
                field="place",
            )
    # At a village's own place, a hospital would be one facility with the village's first clinic.
    has_hospital = wanted is Role.COUNTY and (own is None or is_county)
    return (wanted, Role.HOSPITAL) if has_hospital else (wanted,), place


def _founder(home: Path, own: Credential | None, wanted: Role, place: str) -> bytes:
    if own is None:
        return ANYBODY
    if Role.COUNTY in own.roles:
        has_own_ledger = place != own.place and wanted not in (Role.COUNTY, Role.HOSPITAL)
    else:
        # A hospital's ledger is a county's already, and no other one would anchor it.
        has_own_ledger = wanted is Role.COUNTY and Role.HOSPITAL not in own.roles
    village = own_village(home)
    return ANYBODY if has_own_ledger else village.founder if village else own.subject


def _issuer(home: Path, own: Credential | None, text: str) -> CredentialIssuer:
    if (home / ROOT).is_dir():
        return load_issuer(home / ROOT, text)
    if own is None or (own.delegate and len(read_chain(home)) == 1):
        return load_issuer(home, text)
    if issuing_keys.public_half(home):
        return issuing_keys.open_key(home, text)
    raise ConfigError(
        say("only a network's first device can invite, and {0} is not its folder", home),
        hint="if it was restored without the folder `root`, copy that back into it",
    )


def _open_ones(home: Path) -> list[_Open]:
    if raw := read_file(home / OPEN):
        return list(codec.decode(raw, tuple[_Open, ...], limit=FILE_BYTES_MAX))
    raw = read_file(home / OPEN_1)
    return [_Open(raw[:32], None, raw[32:])] if raw else []


def _opened(kept: _Open, phrase: str) -> _Open:
    if kept.credential is not None:
        return kept
    text = open_keystore(kept.sealed, phrase).decode()
    return _Open(kept.key, read_invitation(text).credential, kept.sealed)


def _keep(home: Path, kept: Sequence[_Open]) -> None:
    replace_file(home / OPEN, codec.encode(list(kept)))
    (home / OPEN_1).unlink(missing_ok=True)


def closing(home: Path, place: str | None, role: str | None) -> list[Revocation]:
    """The transactions that close the open invitations, or those for ``place`` and ``role``.

    Raises ``ConfigError`` if there is none, or one that this device may not revoke.
    """
    own, found = own_credential(home), []
    for each in _open_ones(home):
        terms = each.credential
        if terms is None or (place in (None, terms.place) and role in (None, terms.delegate[0])):
            if terms and not may_revoke(_revocation_facts_of(own), _revocation_facts_of(terms)):
                raise ConfigError(
                    say("this device may not close the invitation for {0}", terms.place),
                    hint=say(
                        "at a device that supervises it: {0}", f"p2pmed revoke {each.key.hex()}"
                    ),
                )
            found.append(Revocation(each.key, EVERY_SERIAL, RevocationReason.SUPERSEDED, ""))
    if not found:
        raise NotFound(say("{0} has no open invitation", home))
    return found


def closed(home: Path, revocation: Revocation) -> None:
    """Forget an invitation, once its revocation is on the disk."""
    _keep(home, [each for each in _open_ones(home) if each.key != revocation.subject])


def _revocation_facts_of(of: Credential) -> RevocationFacts:
    return revocation_facts(of.subject, member_of(of))


def passphrase_for(home: Path, given: str | None) -> str:
    """What opens ``home``. Raises ``ConfigError`` unless one is given exactly if it has one."""
    if given is not None and open_passphrase(home):
        raise ConfigError(say("{0} was made without a passphrase", home))
    words = open_passphrase(home) or given
    if words is None:
        raise ConfigError("a passphrase is needed")
    return words


def newcomer_home(
    home: Path,
    invitation: Invitation,
    name: str,
    passphrase: str | None,
    *,
    config: Config | None = None,
    role: Role | None = None,
) -> None:
    """Make and enrol a home by an invitation. Blocking; if it fails, nothing is left.

    It is marked as ``JOINING``, unless it gets a ``config`` with which to run at any later time.
    """
    own = invitation.credential
    if SystemClock().wall_ms() not in range(own.not_before, own.not_after):
        raise ConfigError(
            "the invitation is not valid at this date", hint="set this computer's date and time"
        )
    name, roles = name or _name(home), (role,) if role else own.roles
    place = f"{own.place}/{name}" if own.place and Role.COUNTY not in roles else own.place
    if role is Role.HOSPITAL and not place:  # referrals need one, which no clinic may have too
        place = f"county/{name}"
    with building(home) as new:
        _enrolled(new, invitation.issuer, name, roles, place, passphrase)
        if config is None:
            replace_file(new / JOINING, b"")
        else:
            write_home(new, HomeFile.CONFIG, write_config(config).encode())
        belong(new, village_at(own.place, invitation.founder))


def village_at(place: str, founder: bytes) -> Village:
    """The mesh of a place, with no number of seats given."""
    return Village(place.rpartition("/")[2] or "mesh", founder, NO_SEATS_GIVEN)


def discard(home: Path) -> None:
    """Delete a home that was never admitted. Raises ``InUse`` while a node runs in it."""
    if (home / JOINING).exists():
        delete(home)


def _first_home(home: Path, role: Role, place: str, passphrase: str | None) -> None:
    roles = [Role.AUTHORITY, role, *[Role.HOSPITAL] * (role is Role.COUNTY)]
    with building(home) as new:
        root, name = new.with_name(ROOT), _name(home)
        words = _invitation_passphrase(roles, passphrase)
        create_network(root, f"network of {name}", words, cheap=passphrase is None)
        _enrolled(new, load_issuer(root, words), name, roles, place, passphrase)
        belong(new, village_at(place, own_credential(new).subject))
        root.rename(new / ROOT)


def _enrolled(
    new: Path,
    issuer: CredentialIssuer,
    name: str,
    roles: Sequence[Role],
    place: str,
    passphrase: str | None,
) -> None:
    words = _invitation_passphrase(roles, passphrase)
    request = init_home(
        new,
        name=name,
        roles=roles,
        place=place,
        passphrase=words,
        config=_first_settings(roles),
        cheap=passphrase is None,
    )
    enrol(new, issue_answer(issuer, new, request_from_text(request), days=VALID_DAYS), words)
    if Role.DEVICE in roles:
        replace_file(new / NO_MEDICINE, b"")
    if passphrase is None:
        replace_file(new / NO_PASSPHRASE, b"")


def _first_settings(roles: Sequence[Role]) -> Config:
    """As ``p2pmed init`` has them, but that only a county needs a port that others know."""
    is_village = {Role.CLINIC, Role.PHARMACY}.issuperset(set(roles) - {Role.AUTHORITY})
    port = DEFAULT_PORT if Role.COUNTY in roles else 0
    return Config(port=port, mesh=MeshPolicy(own_part=is_village))


def _invitation_passphrase(roles: Sequence[Role], passphrase: str | None) -> str:
    if passphrase is None and Role.DEVICE not in roles:
        raise ConfigError("a passphrase is needed")
    return OPEN_PASSPHRASE if passphrase is None else passphrase


def _name(home: Path) -> str:
    return unicodedata.normalize("NFC", home.absolute().name)


def _from_now() -> Validity:
    now = SystemClock().wall_ms()
    return Validity(now - DAY_MS, now + VALID_DAYS * DAY_MS)
