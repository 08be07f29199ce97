"""``node.updates``: releases that an authority signed, and which program the neighbours run.

Installing is done by the command line (``installer.py``), since a node that runs as a service may
not change its own program.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Collection, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final

from p2pmed.aio.threads import in_thread
from p2pmed.app.updates import formatters
from p2pmed.app.updates.downloads import Download
from p2pmed.app.updates.index import (
    INDEX_BYTES_MAX,
    Index,
    Package,
    index_release,
    packages_in,
    read_index,
)
from p2pmed.app.updates.release_archive import NOT_SIGNED, pack, packed_release, read_packed
from p2pmed.app.updates.update_slots import name_of
from p2pmed.errors import ConfigError, CredentialError, DecodeError, NotFound
from p2pmed.exports import running_version
from p2pmed.functions.answers import Written
from p2pmed.functions.function import Says, act
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF
from p2pmed.identity.keys import short_id
from p2pmed.identity.release import Release, ReleaseSigned, check_release, version_order
from p2pmed.mesh.files import AttachmentDrop
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.mesh.programs import OFFERS, PROGRAM, ProgramRelease, turn_of, version_of
from p2pmed.mesh.retirements import roots_now
from p2pmed.sentences import say
from p2pmed.storage.files import read_file
from p2pmed.storage.named_files import local_path
from p2pmed.values import Value
from p2pmed.wire import codec
from p2pmed.world import Space, rows_under

if TYPE_CHECKING:
    from p2pmed.node.ports import FilesOperatorPort

RELEASE: Final = "release.p2pmed"
"""The signed release, beside the folder ``packages`` of a stick."""
PACKAGES: Final = "packages"
INDEX: Final = "index.p2pmed"
"""On a stick, the signature of the index (``index.py``); among downloads, the index itself."""
INDEX_LINK: Final = "index:"
"""Before the link in an index's offer, to tell it from the offer of the whole folder."""


class ReleaseOffered(Written, kw_only=True):
    """A release that others can take from now on."""

    version: str


class OfferedRelease(Value, kw_only=True):
    """A release that is newer than the program here."""

    version: str
    by: str
    """The device that offers it."""
    bytes: int
    """Of all packages together."""
    files: str
    """First digits of their hash."""


class ProgramOfDevice(Value, kw_only=True):
    """What another device runs."""

    name: str
    """The device's name."""
    short: str
    """The device's short number."""
    version: str
    """Empty if it has not said so."""
    here: bool
    """Whether it is connected."""


class Versions(Value, kw_only=True):
    """Programs here, on offer, and elsewhere."""

    version: str
    """The version that runs here."""
    offers: tuple[OfferedRelease, ...]
    devices: tuple[ProgramOfDevice, ...]
    updating: str
    """The device with a seat whose turn it is; empty if none is being updated."""


class Updates:
    """``node.updates``: offer, fetch and install signed releases of p2pmed."""

    def __init__(self, node: FilesOperatorPort) -> None:
        self._node = node
        self.on_restart: Callable[[], None] | None = None
        """Starts this process again; set by ``p2pmed run``."""
        self.download: Download | None = None
        """Internal: the download that is under way."""

    # --- offering ---------------------------------------------------------------------------

    @act(ADMIN_ROLES, example="/media/stick/p2pmed", words=formatters.offered, progress="report")
    async def offer(
        self,
        folder: Annotated[
            Path, Says(help="made by `make stick`, and signed", form="path", find=local_path)
        ],
        *,
        report: Annotated[Callable[[int, int], None], Says(hidden=True)] = lambda done, total: None,
    ) -> ReleaseOffered:
        """Offer a signed release to all devices of the network."""
        release = await self.signed_in(folder)
        says, earlier = release.says, list(rows_under(self._node.desk.disk, Space.LOCAL, PROGRAM))
        signed, packages = await self._index_in(folder, says)
        done, total = 0, says.size + sum(each.size for each in packages)

        async def store(stream: Iterator[bytes]) -> str:
            nonlocal done
            # One copy: no node of any version then fetches it unasked.
            attached = await self._node.attachments.add(
                _blocks(stream),
                title=f"p2pmed {says.version}",
                copies=1,
                report=lambda more, _: report(min(done + more, total), total),
            )
            done += attached.link.size
            self._node.desk.disk.stage(
                Space.LOCAL, PROGRAM + attached.link.file, says.version.encode()
            )
            return str(attached.link.url)

        offers = [(release, await store(pack(folder / PACKAGES)))]
        note_saved_so_far(say("the files of the update"), say("offer the update again"))
        if signed is not None:
            links = [await store(read_packed(folder / PACKAGES / each.name)) for each in packages]
            link = await store(iter([Index(packages, tuple(links)).packed()]))
            offers.insert(0, (signed, INDEX_LINK + link))  # whoever sees the offer has its index
        manifest = self._node.inner.core.identity.manifest_raw
        for each, link in offers:
            receipt = await self._node.submit(ProgramRelease(manifest, each, link))
        await self._drop_files(earlier, says)
        await self._drop_before(says)
        return ReleaseOffered(receipt=receipt, version=says.version)

    async def _index_in(
        self, folder: Path, says: Release
    ) -> tuple[ReleaseSigned | None, tuple[Package, ...]]:
        """A drive's signed index. Versions before 0.8.0 sign none, and leave an outdated one."""
        with suppress(DecodeError):
            raw = await in_thread(read_file, folder / INDEX)
            signed = codec.decode(raw or b"", ReleaseSigned)
            packages = await in_thread(packages_in, folder / PACKAGES)
            if self._holds(signed) and signed.says == index_release(says, packages):
                return signed, packages
        return None, ()

    async def _drop_files(self, stored: list[tuple[bytes, bytes]], says: Release) -> None:
        """Delete what this device stored for offers up to this version, finished or not."""
        newest = version_order(says.version) or ()
        for file, version in stored:
            if (order := version_order(version.decode())) and order <= newest:
                await self._node.submit(AttachmentDrop(file=file, added_by=self._node.key))

    async def signed_in(self, folder: Path) -> ReleaseSigned:
        """Read a release from a USB drive's folder, and verify its packages against the signature.

        Raises ``ConfigError`` or ``CredentialError``.
        """
        raw = await in_thread(read_file, folder / RELEASE)
        if raw is None:
            raise NotFound(
                say("{0} holds no signed release", folder),
                hint=say("the authority signs it: p2pmed update sign AUTHORITY {0}", folder),
            )
        try:
            release = codec.decode(raw, ReleaseSigned)
        except DecodeError:
            raise ConfigError(
                say("{0} is damaged", folder / RELEASE), hint="copy it again"
            ) from None
        self.check(release)
        if await in_thread(packed_release, folder / PACKAGES, self._node.network) != release.says:
            raise CredentialError(
                "the packages are not those that the authority signed",
                hint="copy the whole folder again, or have it signed again",
            )
        return release

    def check(self, release: ReleaseSigned) -> None:
        """Verify a release. Raises ``CredentialError`` unless a root of this network signed it."""
        roots = roots_now(self._node.state(), self._node.inner.core.identity.manifest_raw).voters
        check_release(release, network=self._node.network, roots=roots)

    async def _drop_before(self, says: Release) -> None:
        """Delete the files of earlier releases that this device offered."""
        for place, row in list(OFFERS.scan(self._node.state())):
            earlier = version_order(row.release.says.version) < version_order(says.version)  # type: ignore[operator]
            if place[32:] == self._node.key and earlier and not self._is_dropped(row.link):
                await self._node.attachments.drop(self._node.attachments.read_link(row.link))

    def _holds(self, release: ReleaseSigned) -> bool:
        """Whether its signature still counts: a root may have been retired since it was offered."""
        try:
            self.check(release)
        except CredentialError:
            return False
        return True

    def _is_dropped(self, link: str) -> bool:
        try:
            return self._node.attachments.is_dropped(self._node.attachments.read_link(link))
        except DecodeError:  # another member may have written anything
            return True

    # --- looking ----------------------------------------------------------------------------

    @act(ALL_STAFF, words=formatters.versions)
    def see(self) -> Versions:
        """Show the program's version here and on other computers, and any updates."""
        node, here = self._node, self._node.inner.core.links
        home = node.inner.core.home
        holder = turn_of(node.state(), home.chain.time_ms) if home else b""
        return Versions(
            version=running_version(),
            offers=tuple(
                OfferedRelease(
                    version=release.says.version,
                    by=name_of(self._node, device),
                    bytes=release.says.size,
                    files=release.says.files.hex()[:12],
                )
                for release, device, _ in self.newer()
            ),
            devices=tuple(
                ProgramOfDevice(
                    name=row.name,
                    short=short_id(device),
                    version=version_of(node.state(), device),
                    here=device in here,
                )
                for device, row in MEMBER_TABLE.scan(node.state())
                if device != node.key and not row.revoked
            ),
            updating=name_of(self._node, holder) if holder else "",
        )

    def newer(self, version: str = "") -> list[tuple[ReleaseSigned, bytes, Any]]:
        """Offered releases that are newer than this program, or of ``version``: the newest first,
        and connected devices first.
        """
        if version:
            return self._offers("", lambda each: each == version)
        own = version_order(running_version()) or ()
        return self._offers("", lambda each: (version_order(each) or ()) > own)

    def _offers(
        self, prefix: str, is_wanted: Callable[[str], bool]
    ) -> list[tuple[ReleaseSigned, bytes, Any]]:
        """Releases, or with ``INDEX_LINK`` their indexes, each with its device and its link."""
        found = []
        for place, row in OFFERS.scan(self._node.state()):
            version, url = row.release.says.version, row.link.removeprefix(prefix)
            wanted = row.link.startswith(prefix) and is_wanted(version)
            if wanted and not self._is_dropped(url) and self._holds(row.release):
                link = self._node.attachments.read_link(url)
                found.append((version_order(version) or (), row.release, place[32:], link))
        near = {self._node.key, *self._node.inner.core.links}
        found.sort(key=lambda each: (each[0], each[2] in near), reverse=True)
        return [(release, device, link) for _, release, device, link in found]

    # --- updating ---------------------------------------------------------------------------

    async def fetch(
        self,
        version: str,
        path: Path,
        *,
        installed: Collection[str] = (),
        report: Callable[[int, int], None],
    ) -> ReleaseSigned:
        """Download the newest release, or ``version``, to the new ``path`` as packed files.

        Nothing is written for a release that is ``installed``. It waits while no reachable node
        has the files. Raises ``NotFound`` if none is offered, or its files are gone.
        """
        release, device, link = self._offered(version)[0]
        if release.says.version not in installed:
            await self._download(device, {path: link}, report)
        return release

    async def fetch_packages(
        self,
        version: str,
        names: Collection[str],
        folder: Path,
        *,
        report: Callable[[int, int], None],
    ) -> ReleaseSigned | None:
        """Download a release's index, and the wheels of these ``names``, to an empty ``folder``.

        Returns the index's signature, or ``None`` if the release is offered without an index.
        Waits and raises as ``fetch``; ``DecodeError`` if the index is not the signed one.
        """
        newest = self._offered(version)[0][0].says.version
        if not (indexes := self._offers(INDEX_LINK, lambda each: each == newest)):
            return None
        signed, device, link = indexes[0]
        if link.size > INDEX_BYTES_MAX:
            raise DecodeError(NOT_SIGNED)
        await self._download(device, {folder / INDEX: link}, report)
        index = await in_thread(lambda: read_index((folder / INDEX).read_bytes(), signed.says))
        links = {}
        for package, url in zip(index.packages, index.links, strict=True):
            if package.name in names:
                links[folder / package.name] = link = self._node.attachments.read_link(url)
                if link.size != package.size:
                    raise DecodeError(NOT_SIGNED)
        await self._download(device, links, report)
        return signed

    def _offered(self, version: str) -> list[tuple[ReleaseSigned, bytes, Any]]:
        if offers := self.newer(version):
            return offers
        raise NotFound(
            say("nobody offers version {0}", version)
            if version
            else "nobody offers a newer version",
            hint="`p2pmed update offer` offers the one on a stick",
        )

    async def _download(
        self, device: bytes, links: Mapping[Path, Any], report: Callable[[int, int], None]
    ) -> None:
        disk = self._node.desk.disk
        for key in (PROGRAM + link.file for link in links.values()):  # they stay out of backups
            disk.stage(Space.LOCAL, key, disk.get(Space.LOCAL, key) or b"")
        self.download = Download(self._node, device, links, report)
        try:
            await self.download.run()
        finally:
            self.download = None


async def _blocks(stream: Iterator[bytes]) -> AsyncIterator[bytes]:
    while block := await in_thread(next, stream, b""):
        yield block
