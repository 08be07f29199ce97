"""The county's register of kits: the last sheet, the kits that it made, and what became of them.

Rule: only the sheet and the sealed kits are stored here; the ledger lists the kits too. A village's
state follows from the ledger, and a kit's code from the issuing key, so an interrupted preparation
is finished by repeating it.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Final

from p2pmed.aio.clock import SystemClock, SystemEntropy
from p2pmed.app.provisioning.kits.answers import (
    CHANGED,
    NO_FILE,
    OFF_SHEET,
    REFUSED,
    KitLaptop,
    KitState,
    VillageKit,
)
from p2pmed.app.provisioning.kits.files import (
    BYTES_MAX,
    CODE_BYTES,
    MAGIC,
    Contents,
    Kit,
    Label,
    seal_kit,
)
from p2pmed.app.provisioning.kits.sheet import Line
from p2pmed.errors import CredentialError, DecodeError
from p2pmed.functions.columns import minute_text
from p2pmed.functions.importing.fields import folded_name
from p2pmed.functions.local import LocalTable
from p2pmed.identity.authority import CredentialIssuer
from p2pmed.identity.credentials import Role, Validity, credentials_in
from p2pmed.identity.keys import public_key, short_id
from p2pmed.identity.roots import SignedRootStatement
from p2pmed.identity.sealing import derive_hkdf
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.registry import Member
from p2pmed.ledger.state import Readable
from p2pmed.mesh.colleagues import are_one_facility
from p2pmed.mesh.kit_list import ListedKit, listed_kits
from p2pmed.mesh.membership import MEMBER_TABLE, is_withdrawn, member_of, revocation_of
from p2pmed.node.home.config import Config
from p2pmed.node.joining.invitations import new_invitation
from p2pmed.values import Value
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, TimeMs, Wire
from p2pmed.world import Disk

USE_DAYS: Final = 365
"""For so long a laptop starts from a kit."""
VALID_DAYS: Final = 1_095
"""Of its laptop's credential and its qualification, from the day on which the kit was made."""

LINES: Final = LocalTable(b"kits.line.", erased="never")
"""Position in the sheet (4) -> ``Line``."""
MADE: Final = LocalTable(b"kits.made.", erased="never")
"""The kit's key -> ``Made``."""


class Made(Wire):
    """A kit as the county keeps it."""

    line: Line
    place: str
    """The laptop's."""
    chain: tuple[bytes, ...]
    """The invitation's credentials, its own last."""
    person: Bytes32
    made_ms: TimeMs
    use_by_ms: TimeMs
    kit: Kit

    @property
    def key(self) -> bytes:
        return self.kit.label.key

    @property
    def has_file(self) -> bool:
        """Whether this computer has the setup kit's encrypted file, not only its ledger entry."""
        return bool(self.kit.sealed)

    def listed(self) -> ListedKit:
        """Return this setup kit's public details, as they are recorded in the ledger."""
        line, times = codec.encode(self.line), (self.made_ms, self.use_by_ms)
        return ListedKit(self.key, self.chain[-1], line, self.place, self.person, *times)

    @property
    def use_by(self) -> str:
        return minute_text(self.use_by_ms)[:10]


class Site(Value, kw_only=True):
    """One clinic or pharmacy: its line, its valid kit, and what people are shown."""

    line: Line
    is_on_sheet: bool
    valid: Made | None
    refused: dict[bytes, Made]
    """Laptops that came after their kit's revocation, each with that kit."""
    shown: VillageKit


def code_of(issuer: CredentialIssuer, key: bytes) -> bytes:
    """The code of the kit with this ``key``; only the issuing key that made it gives it again."""
    return derive_hkdf(issuer.seeds[0], salt=key, info=b"p2pmed/1 kit code")[:CODE_BYTES]


def laptop_place(line: Line, village: str) -> str:
    """Return a new laptop's path in the facility hierarchy, such as ``<village>/pharmacy``.

    A clinic's laptop gets the path of the village itself.
    """
    return village if line.role is Role.CLINIC else f"{village}/{line.role}"


def make_kit(
    issuer: CredentialIssuer,
    line: Line,
    village: str,
    settings: Config,
    retired: Sequence[SignedRootStatement],
    ledger: bytes = b"",
    lost_keys: Sequence[bytes] = (),
) -> Made:
    """Create a setup kit: the credentials and settings that provision a clinic's new laptop.

    The laptop belongs to ``village``, and continues ``ledger`` if that is given.
    """
    entropy, now = SystemEntropy(), SystemClock().wall_ms()
    validity = Validity(now - DAY_MS, now + VALID_DAYS * DAY_MS)
    invitation = new_invitation(issuer, [line.role], village, validity, delegate=[line.role])
    assert invitation.credential is not None
    contents = Contents(
        issuer=invitation.to_secret_bytes(),
        retired=tuple(retired),
        person=entropy.token(32),
        place=laptop_place(line, village),
        country=line.country,
        calendar=settings.calendar.value,
        address=line.address,
        made_ms=now,
        use_by_ms=min(now + USE_DAYS * DAY_MS, invitation.credential.not_after - DAY_MS),
        proxy=line.proxy,
        ca_certificate=settings.ca_certificate,
        ledger=ledger,
        lost_keys=tuple(lost_keys) if ledger else (),
    )
    label = Label(invitation.key, line.name, line.language)
    return Made(
        line=line,
        place=contents.place,
        chain=invitation.chain,
        person=public_key(contents.person),
        made_ms=now,
        use_by_ms=contents.use_by_ms,
        kit=seal_kit(label, contents, code_of(issuer, label.key), entropy),
    )


def all_made(disk: Disk, state: Readable, county: str) -> list[Made]:
    """List all setup kits that a county has made, oldest first.

    Revoked kits and those made on other computers are included.
    """
    found = {key: codec.decode(raw, Made, limit=BYTES_MAX) for key, raw in MADE.rows(disk)}
    for chain, row in listed_kits(state):
        if row.key not in found and row.place.startswith(f"{county}/".lstrip("/")):
            with suppress(DecodeError, CredentialError):  # the ledger does not look inside
                line, _ = codec.decode(row.line, Line), list(credentials_in(chain))
                kit = Kit(MAGIC, Label(row.key, line.name, line.language), b"", b"", bytes(32))
                times = row.made_ms, row.use_by_ms
                found[row.key] = Made(line, row.place, chain, row.person, *times, kit)
    return sorted(found.values(), key=lambda each: each.made_ms)


def sites(disk: Disk, state: Readable, county: str, now_ms: int) -> Iterator[Site]:
    """The sheet's lines in their order, then the others that have had a kit."""
    lines = (codec.decode(raw, Line) for _, raw in LINES.rows(disk))
    sheet = {each.identity: each for each in lines}
    kits = defaultdict[tuple[str, Role], list[Made]](list)
    for made in all_made(disk, state, county):
        kits[made.line.identity].append(made)
    issued, present = defaultdict[bytes, dict[bytes, Member]](dict), set[tuple[str, str]]()
    above = f"{county}/".lstrip("/")
    for device, row in MEMBER_TABLE.scan(state):
        issued[row.issuer][device] = row
        if not row.revoked and row.place.startswith(above):
            village = folded_name(row.place.removeprefix(above).partition("/")[0])
            present.update((village, role) for role in row.roles)
    for identity in dict.fromkeys((*sheet, *kits)):
        own = kits.get(identity, [])
        line = sheet.get(identity) if sheet else own[-1].line  # another computer has the sheet
        yield _site(line, own, issued, state, now_ms, has_laptop=identity in present)


def _are_one_clinic(ledger: Readable, laptops: list[bytes]) -> bool:
    """Whether one laptop has started from a kit, or it has admitted all the others."""
    first, *others = laptops
    return all(are_one_facility(ledger, first, each, lambda device: True) for each in others)


def _is_revoked(state: Readable, made: Made) -> bool:
    """Whether the kit is revoked, or the issuing key that made it."""
    return any(is_withdrawn(state, e.subject, member_of(e)) for e in credentials_in(made.chain))


def _site(
    on_sheet: Line | None,
    kits: Sequence[Made],
    issued: dict[bytes, dict[bytes, Member]],
    ledger: Readable,
    now_ms: int,
    *,
    has_laptop: bool,
) -> Site:
    line = on_sheet or kits[-1].line
    valid = next((each for each in reversed(kits) if not _is_revoked(ledger, each)), None)
    devices = [(key, row, each) for each in kits for key, row in issued[each.key].items()]
    laptops = {key: row for key, row, _ in devices if not row.revoked}
    refused = {
        key: kit for key, row, kit in devices if row.revoked and not revocation_of(ledger, key)
    }
    if laptops:
        state = KitState.IN_USE if _are_one_clinic(ledger, [*laptops]) else KitState.USED_TWICE
    elif valid and issued[valid.key]:
        state = KitState.LAPTOP_REVOKED
    elif valid:
        state = KitState.EXPIRED if minute_text(now_ms)[:10] > valid.use_by else KitState.READY
    elif has_laptop:
        state = KitState.ENROLLED
    else:
        state = KitState.PLANNED if on_sheet else KitState.REVOKED
    notes = {
        OFF_SHEET: valid and not on_sheet,
        CHANGED: valid and not laptops and valid.line != line,
        REFUSED: refused,
        NO_FILE: state is KitState.READY and valid and not valid.has_file,
    }
    terms = valid.line if valid else line
    shown = VillageKit(
        name=terms.name,
        village=terms.village,
        role=terms.role.value,
        state=state,
        country=terms.country,
        language=terms.language,
        scopes=terms.scope,
        is_valid=valid is not None,
        use_by=valid.use_by if valid else "",
        laptops=tuple(
            KitLaptop(device=key, name=row.name, short=short_id(key)[:9])
            for key, row in laptops.items()
        ),
        notes=tuple(note for note, holds in notes.items() if holds),
    )
    return Site(
        line=line, is_on_sheet=on_sheet is not None, valid=valid, refused=refused, shown=shown
    )
