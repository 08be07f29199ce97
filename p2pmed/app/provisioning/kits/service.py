"""Create the setup kits that provision village clinics' laptops, from a spreadsheet of villages.

A county uses this service as ``node.kits``.
It also replaces lost laptops.

Rule: a kit is stored before its file or its code leaves, so every kit that exists can be revoked.
"""

from __future__ import annotations

import asyncio
from collections.abc import Container, Iterator, Sequence
from itertools import groupby
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias

from p2pmed.aio.threads import in_thread
from p2pmed.app.provisioning.kits import answers, register
from p2pmed.app.provisioning.kits.answers import KitState, Slip, Slips, VillageKit, VillageKits
from p2pmed.app.provisioning.kits.files import USED
from p2pmed.app.provisioning.kits.register import LINES, MADE, VALID_DAYS, Made, Site
from p2pmed.app.provisioning.kits.sheet import SHEET, Line, read_lines
from p2pmed.app.provisioning.laptops.service import Clerk, open_issuing_key
from p2pmed.app.provisioning.laptops.villages import known_villages
from p2pmed.app.staff.device_port import staff_of
from p2pmed.app.staff.security_log import SecurityEvent
from p2pmed.errors import ConfigError, Conflict, NotFound
from p2pmed.functions.function import Says, act
from p2pmed.functions.importing.fields import folded_name
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES
from p2pmed.functions.saved_tables import TABLE_BYTES_MAX
from p2pmed.identity.authority import CredentialIssuer
from p2pmed.identity.credentials import Role, place_covers
from p2pmed.identity.keys import short_id
from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason
from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.editions import OLDEST_EDITION, release_of
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.drafts import Draft
from p2pmed.limits import CREDENTIAL_CHAIN_MAX
from p2pmed.mesh.colleagues import has_admission
from p2pmed.mesh.kit_list import KITS, KITS_MAX, CountyKits, listed_kits
from p2pmed.mesh.machine import kinds_for_edition
from p2pmed.mesh.membership import MEMBER_TABLE, CredentialAdmit, is_turned_away, member
from p2pmed.mesh.qualifications import (
    QualificationIssue,
    QualificationRevoke,
    is_registered,
    qualifications,
)
from p2pmed.mesh.successors import SUCCEED, succession, successors
from p2pmed.node.home.setup import must_still_issue
from p2pmed.node.joining import issuing_keys
from p2pmed.sentences import say
from p2pmed.storage.files import raising_disk_errors
from p2pmed.storage.named_files import local_path
from p2pmed.storage.new_file import write_new_file
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.wire.typed_codes import encode_crockford, is_same_code

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort
    from p2pmed.replica.interface import Core

AT_ONCE: Final = 50
"""Qualifications that are written in one commit."""
KitName: TypeAlias = Annotated[str, Says(help="as `kits list` shows it", limit=256)]


class Kits:
    """``node.kits``: prepare villages from a spreadsheet; each calls ``p2pmed.start_from_kit``."""

    def __init__(self, node: OperatorPort) -> None:
        self._node = node
        self._lock = asyncio.Lock()

    @act(ADMIN_ROLES, example="villages.xlsx", words=answers.planned, does="Save")
    async def plan(
        self,
        table: Annotated[
            str,
            Says(
                help="a table with one row for each clinic or pharmacy",
                form="table",
                sheet=SHEET,
                limit=TABLE_BYTES_MAX,
            ),
        ],
    ) -> VillageKits:
        """Load the spreadsheet of villages that get set-up kits.

        It replaces the earlier sheet, and changes no kit.
        """
        desk = self._node.desk
        lines, left_out = await desk.reading(table, lambda there: read_lines(there, table))
        async with self._lock:
            for key, _ in list(LINES.rows(desk.disk)):
                LINES.put(desk.disk, key, None)
            for number, line in enumerate(lines):
                LINES.put(desk.disk, number.to_bytes(4), codec.encode(line))
            await desk.flush()
        return replace(await self.overview(), left_out=left_out)

    @act(
        ADMIN_ROLES,
        example="/media/stick --clerk-file secret.txt",
        words=answers.made,
        does="Sign",
    )
    async def make(
        self,
        folder: Annotated[
            Path, Says(help="the folder for the kits' files", form="new", find=local_path)
        ],
        passphrase: Clerk,
        *,
        only: Annotated[str, Says(help="only this village's kit", limit=256)] = "",
    ) -> Slips:
        """Make the villages' set-up kits and their slips.

        It writes the files, and shows the codes, of all kits that are not in use; repeating it
        gives the same ones. Raises ``Locked`` for another passphrase than the issuing key's.
        """
        note_saved_so_far(
            say("some of the kits"), say("repeat the action: nothing will be saved twice")
        )
        return await self._saved(await self.slips(passphrase), folder, only)

    async def _saved(self, made: Slips, folder: Path, only: str) -> Slips:
        files = {each.name for each in await self.save(folder, only=only)}
        slips = tuple(each for each in made.slips if each.file in files)
        return replace(made, slips=slips, folder=str(folder))

    @act(
        ADMIN_ROLES,
        name="replace",
        example="'Mu clinic' /media/stick --clerk-file secret.txt",
        words=answers.replaced,
        does="Sign",
    )
    async def replace_laptop(
        self,
        name: KitName,
        folder: Annotated[
            Path, Says(help="the folder for the new kit's file", form="new", find=local_path)
        ],
        passphrase: Clerk,
    ) -> Slips:
        """Replace a village's lost laptop: revoke it and its kit, and make a new kit.

        The new laptop asks for the lost one's recovery words, continues the village's ledger,
        and has the lost one's rights.
        Raises ``Locked`` for another passphrase than the issuing key's, and then changes nothing.
        """
        return await self._saved(await self.replacement(name, passphrase), folder, name)

    @act(ADMIN_ROLES, name="list", words=answers.listed)
    async def overview(self) -> VillageKits:
        """List the villages, with the status of each one's kit."""
        order = list(KitState)
        shown = [each.shown for each in await self._sites()]
        return VillageKits(kits=tuple(sorted(shown, key=lambda each: order.index(each.state))))

    @act(ADMIN_ROLES, example="'Mu clinic'", words=answers.shown)
    async def show(self, name: KitName) -> VillageKit:
        """Show one village's kit, and the laptops that were set up with it."""
        return _named(await self._sites(), name).shown

    @act(ADMIN_ROLES, example="'Mu clinic'", does="Withdraw", confirm="show")
    async def revoke(self, name: KitName) -> Receipt:
        """Revoke a lost kit; laptops already known here stay in the network.

        Without one, its first person's qualification ends too, and the village can get a new kit.
        """
        async with self._lock:
            site = _named(await self._sites(), name)
            if (made := site.valid) is None:
                raise Conflict(say("{0} has no valid kit", site.shown.name))
            drafts = self._revocations(made, keeps_person=bool(site.shown.laptops))
            return (await self._node.submit_drafts(drafts))[0]

    def _revocations(self, made: Made, *, keeps_person: bool) -> list[Draft]:
        held = () if keeps_person else qualifications(self._node.state(), made.person)
        ends = (QualificationRevoke(each.id, "kit-revoked") for each in held if not each.revoked)
        return [_revocation(made.key), *(Draft(body=each) for each in ends)]

    @act(ADMIN_ROLES, example="'Mu clinic' K7QD-M2XA-R4TB-ZW6C", does="Sign")
    async def admit(
        self,
        name: KitName,
        letters: Annotated[
            str, Says(help="the 16-character code on the laptop's home page", limit=64)
        ],
    ) -> Receipt:
        """Admit one laptop from a revoked kit, with all that it has recorded.

        Ask the village's own staff for the letters: they tell its laptop from a finder's.
        """
        async with self._lock:
            site, state = _named(await self._sites(), name), self._node.state()
            for device, made in site.refused.items():
                known = member(state, device)
                is_meant = is_same_code(short_id(device), letters)
                if known and is_meant and is_turned_away(state, device):
                    is_qualified = any(not e.revoked for e in qualifications(state, made.person))
                    first = [_qualification(made)] * (is_registered(state) and not is_qualified)
                    admission = Draft(body=CredentialAdmit(device, known.serial))
                    return (await self._node.submit_drafts([*first, admission]))[-1]
        raise NotFound(
            say("{0}: no laptop with this code is waiting to be admitted", site.shown.name),
            hint=(
                "compare the code with the laptop's home page, and import its USB drive here first"
            ),
        )

    async def slips(self, passphrase: str) -> Slips:
        """As ``make``, but write no file."""
        issuer = await open_issuing_key(self._node, passphrase)
        async with self._lock:
            if not (found := await self._sites()):
                raise NotFound("no list of villages has been loaded", hint="`p2pmed kits plan`")
            lines = [each.line for each in found if each.shown.state is KitState.PLANNED]
            await self._store(new := await self._make(issuer, found, lines))
            found = await self._sites()
            wanted = (e for e in found if e.is_on_sheet or e.shown.state is KitState.IN_USE)
            qualified = await self._qualify([each.valid for each in wanted if each.valid])
        return self._slips(issuer, _unused(found), {each.key for each in new}, qualified)

    async def replacement(self, name: str, passphrase: str) -> Slips:
        """Revoke a site's lost laptops, and return the setup kit for their replacement.

        Unlike ``replace_laptop``, it writes no file.
        """
        issuer = await open_issuing_key(self._node, passphrase)
        async with self._lock:
            site = _named(found := await self._sites(), name)
            if site.shown.state in (KitState.USED_TWICE, KitState.ENROLLED):
                says = say("{0}: {1}", site.shown.name, answers.STATES[site.shown.state])
                raise Conflict(says, hint="block only the lost laptop: `p2pmed revoke`")
            laptops = [each.device for each in site.shown.laptops]
            # This would revoke the working laptops too, or drop those that the lost one admitted.
            if any(has_admission(self._node.state(), each) for each in laptops):
                raise Conflict(
                    say(
                        "{0} is a clinic with several laptops, and needs no new kit",
                        site.shown.name,
                    ),
                    hint="block the lost laptop with `p2pmed revoke`; then admit a spare one",
                )
            new = await self._make(issuer, found, [site.line], lost=laptops)  # it may still refuse
            drafts = [*map(_revocation, laptops)]
            drafts += self._revocations(site.valid, keeps_person=False) if site.valid else ()
            drafts += self._successions(site, new[0])
            if drafts:
                await self._node.submit_drafts(drafts)
            await self._store(new)
            qualified = await self._qualify(new)
        return self._slips(issuer, new, {each.key for each in new}, qualified)

    def _successions(self, site: Site, kit: Made) -> Iterator[Draft]:
        """Name the kit's laptop as the successor of the site's lost one."""
        state = self._node.state()
        lost = [each.device for each in site.shown.laptops] or self._unreplaced(site)
        # Of several that were revoked earlier, one may be a stranger's: a person must choose.
        if len(lost) == 1 and self._node.desk.knows(SUCCEED, 1) and (row := member(state, lost[0])):
            yield Draft(body=succession(lost[0], row, kit.key, is_kit=True))

    def _unreplaced(self, site: Site) -> list[bytes]:
        """The revoked laptops from a site's kits that have no successor."""
        state = self._node.state()
        made = register.all_made(self._node.desk.disk, state, self._county)
        kits = {each.key for each in made if each.line.identity == site.line.identity}
        return [
            device
            for device, row in MEMBER_TABLE.scan(state)
            if row.issuer in kits and row.revoked and device not in site.refused
            if not any(successors(state, row.place, public_key_id(row.box_key)))
        ]

    def _slips(
        self, issuer: CredentialIssuer, unused: Sequence[Made], new: set[bytes], qualified: int
    ) -> Slips:
        own = [each for each in unused if each.chain[:-1] == issuer.chain]
        slips = (
            Slip(
                name=each.line.name,
                county=self._county or issuer.manifest.name,
                code=encode_crockford(register.code_of(issuer, each.key)),
                file=each.kit.label.file_name,
                use_by=each.use_by,
                language=each.line.language,
                is_new=each.key in new,
                least_version=_least_version(each, issuer, self._node.inner.core),
            )
            for each in own
        )
        others = tuple(each.line.name for each in unused if each.chain[:-1] != issuer.chain)
        return Slips(slips=tuple(slips), qualified=qualified, without_code=others)

    async def files(self, *, only: str = "") -> dict[str, bytes]:
        """The kits that are not in use, or ``only`` one village's: each file's name and content."""
        found = await self._sites()
        unused = _unused([_named(found, only)] if only else found)
        kits = [each.kit for each in unused if each.has_file]
        if only and not kits:
            why = answers.NO_FILE if unused else answers.STATES[_named(found, only).shown.state]
            raise Conflict(say("{0}: {1}", only, why))
        return {each.label.file_name: codec.encode(each) for each in kits}

    async def save(self, folder: Path, *, only: str = "") -> list[Path]:
        """Write those ``files`` into a folder, and delete the revoked kits that lie there."""
        files = await self.files(only=only)
        valid = {each.valid.key for each in await self._sites() if each.valid}
        made = register.all_made(self._node.desk.disk, self._node.state(), self._county)
        revoked = [each.kit.label.file_name for each in made if each.key not in valid]
        await in_thread(_write, folder, files, revoked)
        return [folder / name for name in files]

    @property
    def _county(self) -> str:
        return issuing_keys.own_credential(self._node.sessions.folder).place

    async def _sites(self) -> list[Site]:
        node = self._node
        await node.catch_up()
        found = register.sites(node.desk.disk, node.state(), self._county, node.desk.now_ms())
        return [each async for each in node.desk.paced(found, 50)]

    async def _make(
        self,
        issuer: CredentialIssuer,
        found: Sequence[Site],
        lines: Sequence[Line],
        lost: Container[bytes] = (),
    ) -> list[Made]:
        """Make a kit for each line; one that replaces a laptop names the village's ledger."""
        node, county = self._node, self._county
        if len(issuer.chain) + 2 > CREDENTIAL_CHAIN_MAX:
            raise ConfigError(
                "this computer is allowed to add laptops, but not to make kits",
                hint="make a new key for adding laptops, using the network's master "
                "key: `p2pmed laptops key`",
            )
        node.desk.days.must_be_sure()
        retired = must_still_issue(issuer, node.sessions.folder)
        # A village's clinic and pharmacy find each other only if its name is spelled alike.
        names = [e.name for e in known_villages(node, county)]
        names += [e.valid.line.village for e in found if e.valid] + [e.line.village for e in found]
        places = {folded_name(each): f"{county}/{each}".lstrip("/") for each in reversed(names)}
        settings = node.desk.settings
        gone = [row for key, row in MEMBER_TABLE.scan(node.state()) if row.revoked or key in lost]
        present = node.inner.core.ledgers.succession.present_ledgers() if gone else {}

        def make(line: Line) -> Made:
            own = register.laptop_place(line, village := places[folded_name(line.village)])
            near = (
                present[at] for at in (own, *present) if at in present and place_covers(village, at)
            )
            keys = [public_key_id(row.box_key) for row in gone if row.place == own]
            ledger = next(near, b"") if keys else b""
            return register.make_kit(issuer, line, village, settings, retired, ledger, keys)

        return await in_thread(lambda: list(map(make, lines)))

    async def _store(self, new: Sequence[Made]) -> None:
        """Keep new kits, all or none; then list in the ledger each one that it lacks."""
        node, disk = self._node, self._node.desk.disk
        for each in new:
            MADE.put(disk, each.key, codec.encode(each))
        await node.desk.flush()
        if new:
            names = ", ".join(each.line.name for each in new[:3]) + ", …" * bool(new[3:])
            staff_of(node.sessions).note(SecurityEvent.KITS_MADE, f"{len(new)}: {names}")
        if not node.desk.knows(KITS, 1) or Role.COUNTY not in node.desk.scope.roles:
            return
        listed = {each.key for _, each in listed_kits(node.state())}
        due = (
            e for e in register.all_made(disk, node.state(), self._county) if e.key not in listed
        )
        for chain, made in groupby(list(due), key=lambda each: each.chain[:-1]):
            rows = [each.listed() for each in made]
            for start in range(0, len(rows), KITS_MAX):
                await node.submit(CountyKits(chain, tuple(rows[start : start + KITS_MAX])))

    async def _qualify(self, kits: Sequence[Made]) -> int:
        """Qualify the first persons who never were. The network's first would stop all others."""
        state = self._node.state()
        if not is_registered(state):
            return 0
        drafts = [_qualification(each) for each in kits if not qualifications(state, each.person)]
        for start in range(0, len(drafts), AT_ONCE):
            await self._node.submit_drafts(drafts[start : start + AT_ONCE])
        return len(drafts)


def _least_version(made: Made, issuer: CredentialIssuer, core: Core) -> str:
    """The first version that can connect to this county, and continue the ledger that it names."""
    contents = made.kit.open(register.code_of(issuer, made.key)) if made.has_file else None
    if contents is None:
        return ""
    line = core.chains.relatives(contents.ledger) if contents.ledger else ()
    rules = (
        kinds_for_edition(core.registry, e)
        for at in line
        for _, e in core.village_blocks.editions(at)
    )
    # Rules that are unknown here have an application's types, on at most this edition.
    return release_of(max((OLDEST_EDITION, *((each or core.registry).edition for each in rules))))


def _revocation(key: bytes) -> Draft:
    return Draft(body=Revocation(key, EVERY_SERIAL, RevocationReason.KEY_COMPROMISED, ""))


def _qualification(made: Made) -> Draft:
    return Draft(
        body=QualificationIssue(
            holder=made.person,
            role=made.line.profession,
            scope=made.line.scope,
            facility=made.place,
            valid_from=made.made_ms - DAY_MS,
            valid_until=made.made_ms + VALID_DAYS * DAY_MS,
        )
    )


def _unused(found: Sequence[Site]) -> list[Made]:
    return [each.valid for each in found if each.valid and each.shown.state is KitState.READY]


def _named(found: Sequence[Site], name: str) -> Site:
    """By its name, its village, or ``village/role``: a renamed village may repeat a name."""
    named = [
        e for e in found if folded_name(name) in (folded_name(e.shown.name), e.line.identity[0])
    ]
    named = [e for e in found if folded_name(name) == "/".join(e.line.identity)] or named
    named = [e for e in named if folded_name(name) == folded_name(e.shown.name)] or named
    if not named:
        raise NotFound(say("no kit is called {0}", repr(name)), hint="`p2pmed kits list`")
    if len(named) > 1:
        names = ", ".join(f"{each.line.village}/{each.line.role}" for each in named)
        raise ConfigError.of("name", "choose one of these: {0}", names)
    return named[0]


def _write(folder: Path, files: dict[str, bytes], revoked: Sequence[str]) -> None:
    with raising_disk_errors(folder):
        folder.mkdir(exist_ok=True)
        for file in (folder / name for name in revoked):
            file.unlink(missing_ok=True)
            file.with_suffix(USED).unlink(missing_ok=True)
        for name, content in files.items():
            if not (folder / name).is_file() or (folder / name).read_bytes() != content:
                write_new_file(folder / name, content, force=True)
