"""``node.service("province")``: join a province, and exchange letters by file or over HTTP."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from io import BytesIO
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeVar
from urllib.parse import urlsplit

from msgspec.structs import asdict, replace

from p2pmed.aio.threads import in_thread
from p2pmed.app.drives.parcel import MAGIC, NotOurs, Packer, Parcel
from p2pmed.discovery.web_addresses import proxy_for
from p2pmed.errors import ConfigError, DecodeError, Invalid, P2pmedError
from p2pmed.functions.function import Says, act
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF
from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.registry import Member
from p2pmed.limits import ENTRY_BYTES_MAX
from p2pmed.medical.exchange.province import answers, at_county, upkeep
from p2pmed.medical.exchange.province.answers import CountyHead, Letter, ProvinceStatus, SpentTwice
from p2pmed.medical.exchange.province.at_province import ProvinceBooks
from p2pmed.medical.exchange.province.letters import (
    LETTER_BYTES_MAX,
    Answer,
    Conflict,
    Report,
    Rows,
    must_be_province,
    myself,
    opener_of,
    signed,
)
from p2pmed.mesh.discrepancies import Ruling, find_discrepancy, is_discrepancy_decided
from p2pmed.mesh.membership import revocation_of
from p2pmed.sentences import say
from p2pmed.storage.named_files import local_path
from p2pmed.storage.new_file import write_new_file
from p2pmed.wire.codec import Bytes32, Text, Wire

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort


PATH: Final = "/province/letters"
EVERY_S: Final = 300.0
PATIENCE_S: Final = 1_200.0
"""For one exchange: a full letter over 30 kbit/s."""
LETTERS_MAX: Final = 64
"""In one go, while a county catches up."""
NewFile = Annotated[Path, Says(help="the name of the new file", form="new", find=local_path)]
GivenFile = Annotated[Path, Says(form="path", find=local_path)]
Force = Annotated[bool, Says(help="replace the file if it already exists")]
LetterT = TypeVar("LetterT", Report, Answer)


class _Joined(Wire):
    device: Bytes32
    box_key: Bytes32
    name: Text
    address: str


class Province:
    """``node.service("province")``: both a county's end and the province's."""

    def __init__(self, node: OperatorPort) -> None:
        self._node = node
        self._joined = Rows(node.desk.disk, "joined", _Joined)
        self._busy = asyncio.Lock()
        self._fault = ""

    @act(ADMIN_ROLES, example="shan.invitation", words=answers.written, does="Save")
    async def invite(self, file: NewFile, *, force: Force = False) -> Letter:
        """At the province: write the file by which counties join; it holds no secret."""
        must_be_province(self._node)
        opening = self._node.desk.logs.entry(self._node.desk.own_log, 0)
        assert opening is not None  # written when the node opened
        await _save(file, opening.raw, force)
        return Letter(str(file))

    @act(ADMIN_ROLES, example="shan.invitation", words=answers.status, does="Save")
    async def join(
        self,
        invitation: Annotated[GivenFile, Says(help="the file that `province invite` wrote")],
        *,
        address: Annotated[
            str, Says(help="the province's web address; without it, letters go as files", limit=200)
        ] = "",
    ) -> ProvinceStatus:
        """At a county: report to this province from now on."""
        node = self._node
        at_county.county_ledger(node)
        try:
            opening = signed(node, await node.desk.file(str(invitation), ENTRY_BYTES_MAX))
            province = opener_of(node, opening)
        except DecodeError:
            raise Invalid(say("{0} is no invitation of this network", invitation)) from None
        if "authority" not in province.roles or not place_covers(
            province.place, myself(node).place
        ):
            raise Invalid(
                say("{0} is no authority over this county's place", province.name),
                hint="a province at `shan` has counties such as `shan/east`",
            )
        if (before := self._joined.get()) is not None and before.device != opening.author:
            Rows(node.desk.disk, "answer", Answer).put(None)  # the new one has confirmed nothing
        self._fault = ""
        self._joined.put(_Joined(opening.author, province.box_key, province.name, _url(address)))
        await node.desk.flush()
        return self.show()

    @act(ADMIN_ROLES, example="east.report", words=answers.written, does="Save")
    async def report(self, file: NewFile, *, force: Force = False) -> Letter:
        """At a county: write what the province has not confirmed to a sealed file."""
        await _save(file, await self._report(), force)
        return Letter(str(file))

    @act(ADMIN_ROLES, example="east.report east.answer", words=answers.status, does="Save")
    async def answer(
        self,
        report: Annotated[GivenFile, Says(help="the file that `province report` wrote")],
        file: NewFile,
        *,
        force: Force = False,
    ) -> ProvinceStatus:
        """At the province: take in a county's report, and write the answer."""
        answer = await self.answered(await self._node.desk.file(str(report), LETTER_BYTES_MAX))
        await _save(file, answer, force)
        return self._at_province(answer=str(file))

    @act(ADMIN_ROLES, example="east.answer", words=answers.status, does="Take it in")
    async def take(
        self, answer: Annotated[GivenFile, Says(help="the file that `province answer` wrote")]
    ) -> ProvinceStatus:
        """At a county: take in the province's answer; taking it twice changes nothing."""
        await self._heed(await self._node.desk.file(str(answer), LETTER_BYTES_MAX))
        return self.show()

    @act(ADMIN_ROLES, words=answers.status, does="Send", turn=TurnMode.NONE)
    async def exchange(self) -> ProvinceStatus:
        """At a county: report to the province's address now, and take in its answer."""
        node, address = self._node, self._province().address
        if not address:
            raise Invalid("the province has no address here", hint="join again with --address")
        proxy = proxy_for(address, node.desk.settings.proxy)
        top = node.desk.chains.height(ledger := at_county.county_ledger(node))
        try:
            for _ in range(LETTERS_MAX):
                before = at_county.unreported(node)
                await self._heed(await _post(address, await self._report(), proxy))
                is_done = at_county.reported_height(node, ledger) >= top
                is_stuck = at_county.unreported(node) == before
                if (is_done or is_stuck) and not at_county.last_answer(node).more:
                    break
        except P2pmedError as error:
            self._fault = str(error)
            raise
        self._fault = ""
        return self.show()

    @act(ALL_STAFF, words=answers.status)
    def show(self) -> ProvinceStatus:
        """Each county's head, and what was spent in two counties."""
        node = self._node
        if self._joined.get() is None and "authority" in myself(node).roles:
            return self._at_province()
        name, last, state = self._province().name, at_county.last_answer(node), node.state()
        ledger = node.ledger or b""
        waiting = [(ledger, e) for e in last.conflicts if not is_discrepancy_decided(state, e.id)]
        differing = []
        for each in last.differing:
            if (row := find_discrepancy(state, each.id)) and row.ruling not in ("", each.ruling):
                own = replace(each, other=ledger, ruling=Ruling(row.ruling))
                differing += [(ledger, each), (each.other, own)]
        return _status(
            name,
            [CountyHead(**asdict(each)) for each in last.heads],
            waiting,
            differing,
            unreported=sum(at_county.unreported(node).values()),
            fault=self._fault,
            more=last.more,
            silent_days=self._days_since(max((each.heard_ms for each in last.heads), default=0)),
        )

    def _days_since(self, moment_ms: int) -> int:
        return max(0, self._node.desk.clock.wall_ms() - moment_ms) // DAY_MS if moment_ms else 0

    def _at_province(self, answer: str = "") -> ProvinceStatus:
        books, state = ProvinceBooks(self._node), self._node.state()
        return _status(
            myself(self._node).name,
            [
                CountyHead(**asdict(each), silent_days=self._days_since(each.heard_ms))
                for each in books.all_heads()
            ],
            [(key[:32], each) for key, each in books.open.under() if not each.ruling],
            [(county, each) for county in books.counties() for each in books.differing(county)],
            unchecked=tuple(k for k, _ in books.unchecked.under() if not revocation_of(state, k)),
            answer=answer,
        )

    async def answered(self, letter: bytes) -> bytes:
        """The sealed answer to a sealed report. Raises ``Invalid``, ``CredentialError``."""
        node = self._node
        must_be_province(node)
        async with self._busy:
            report, device, sender = await self._opened(letter, Report)
            answer = await ProvinceBooks(node).answer(report, device, sender)
        return (await in_thread(Packer, node, [sender.box_key], answer)).seal()

    async def keep(self) -> None:
        """Background task: a county that knows its province's address exchanges by itself."""
        while True:
            await asyncio.sleep(EVERY_S)
            if (joined := self._joined.get()) is not None and joined.address:
                with suppress(P2pmedError), self._node.sessions.unattended():  # `show` tells why
                    await self.exchange()

    async def keep_adopted(self) -> None:
        """Background task: pass on what concerns both a county and the villages it adopted."""
        await upkeep.keep_adopted(self._node)

    def _province(self) -> _Joined:
        if (joined := self._joined.get()) is None:
            raise Invalid("this device has joined no province", hint="`p2pmed province join`")
        return joined

    async def _report(self) -> bytes:
        readers = [self._province().box_key]
        report = await at_county.report(self._node)
        return (await in_thread(Packer, self._node, readers, report)).seal()

    async def _opened(self, letter: bytes, kind: type[LetterT]) -> tuple[LetterT, bytes, Member]:
        hint = "the province `answer`s a county's report; that county `take`s the answer"
        if not MAGIC.startswith(letter[: len(MAGIC)]):
            raise Invalid("this file is no report and no answer", hint=hint)
        try:
            return await Parcel(self._node, BytesIO(letter)).label(kind)
        except NotOurs:
            raise NotOurs("this letter is sealed for another device", hint=hint) from None

    async def _heed(self, letter: bytes) -> None:
        province = self._province()
        answer, device, _ = await self._opened(letter, Answer)
        if device != province.device:
            raise Invalid(say("this answer is not from {0}", province.name))
        async with self._busy:
            await at_county.heed(self._node, answer)


def _status(
    name: str,
    heads: Sequence[CountyHead],
    waiting: Sequence[tuple[bytes, Conflict]],
    differing: Sequence[tuple[bytes, Conflict]],
    **more: Any,
) -> ProvinceStatus:
    """Conflicts come with the county that is told of them; ``differing`` has both counties."""
    names = {each.ledger: each.name for each in heads}
    places = {each.ledger: each.place for each in heads}
    rulings = {(each.id, each.other): each.ruling for _, each in differing}
    twice = {}
    for county, each in (*waiting, *differing):
        sides = sorted((county, each.other), key=lambda at: (names.get(at, ""), places.get(at, "")))
        twice[each.id] = SpentTwice(
            id=each.id,
            reason=each.reason,
            counties=tuple(names.get(at, "") for at in sides),
            rulings=tuple(str(said) for at in sides if (said := rulings.get((each.id, at)))),
            places=tuple(places.get(at, "") for at in sides),
        )
    return ProvinceStatus(
        province=name,
        counties=tuple(sorted(heads, key=lambda each: each.place)),
        spent_twice=tuple(twice.values()),
        **more,
    )


async def _save(file: Path, content: bytes, force: bool) -> None:
    await in_thread(lambda: write_new_file(file, content, force=force))


def _url(address: str) -> str:
    """Without TLS, whatever was typed: the letters are sealed and signed."""
    try:
        parts = urlsplit(address if "//" in address else f"//{address}")
        is_sound = bool(parts.hostname and parts.port)
    except ValueError:
        is_sound = False
    if address and not is_sound:
        raise Invalid(say("{0} is no address", address), hint="such as 10.0.0.5:7443")
    return address and f"http://{parts.netloc}{PATH}"


async def _post(url: str, letter: bytes, proxy: str | None = None) -> bytes:
    import aiohttp

    from p2pmed.aio.tunnel import login_headers

    # Inside a tunnel, the header would reach the province instead of the proxy.
    host = urlsplit(proxy).hostname if proxy and url.startswith("http:") else None
    login = await asyncio.to_thread(login_headers, host) if host else {}
    patience, body = aiohttp.ClientTimeout(total=PATIENCE_S, connect=30), bytearray()
    try:
        async with (
            aiohttp.ClientSession(timeout=patience, headers=login) as session,
            session.post(url, data=BytesIO(letter), allow_redirects=False, proxy=proxy) as answer,
        ):
            while len(body) <= LETTER_BYTES_MAX and (more := await answer.content.readany()):
                body += more
    except (aiohttp.ClientError, TimeoutError, UnicodeError) as error:
        raise ConfigError(
            say("the province cannot be reached ({0})", type(error).__name__),
            hint="nothing is lost: the next report brings it all",
        ) from None
    if answer.status != 200:
        said = "".join(filter(str.isprintable, body[:200].decode(errors="replace")))
        raise ConfigError(say("the province refuses ({0}): {1}", answer.status, said))
    return bytes(body)
