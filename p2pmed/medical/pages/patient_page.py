"""The patient's own page, ``/mine``: on the clinic's screen, opened by card and PIN.

Rule: somebody of the clinic hands the screen over, which opens no other page until they sign in
again. The card opens its own record only, for as long as the patient is there.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from datetime import date
from typing import Final, TypeAlias

import segno
from aiohttp import web
from markupsafe import Markup

from p2pmed.aio.threads import in_thread_if_many
from p2pmed.app.web.pages.drafts import OWN
from p2pmed.app.web.pages.rights import place_named
from p2pmed.app.web.pages.site import SIGNED_IN
from p2pmed.errors import Denied, Invalid, NotFound, P2pmedError
from p2pmed.identity.keys import unknown_device
from p2pmed.medical.care.referrals.pages import places_of
from p2pmed.medical.insurance.scheme.answers import Covered
from p2pmed.medical.insurance.scheme.pages import helpers as insurance_helpers
from p2pmed.medical.node_types import Node
from p2pmed.medical.pages.current_facts import now
from p2pmed.medical.pages.person import open_patient_for_page
from p2pmed.medical.pages.photos import posted
from p2pmed.medical.pages.recalls import recalled_for
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.story import SHOWN, history, is_aside, left_after, story_entries
from p2pmed.medical.pages.treat import opened_card
from p2pmed.medical.patient.audit.answers import CardMade, RightChanged
from p2pmed.medical.patient.audit.changes import rights_changed
from p2pmed.medical.patient.audit.service import ReadEvent
from p2pmed.medical.patient.consent.guardian_names import guardian_names
from p2pmed.medical.patient.consent.pages import end_row
from p2pmed.medical.record.access.case_texts import facility_parties
from p2pmed.medical.record.access.patient_keys import UnlockedKeys
from p2pmed.medical.record.cards import card_row
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.keys.keyring import EVERY_CATEGORY, Category
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.records import record_row
from p2pmed.medical.supply.drugs.answers import CheckedPack
from p2pmed.sentences import join_sentences
from p2pmed.storage.staff_files import DEFAULT_NAME
from p2pmed.system.local_time import local_datetime
from p2pmed.values import Value

IDLE_S: Final = 180.0
"""Without a touch for so long, whoever held the card has gone."""
PARTS: Final = tuple(each for each in EVERY_CATEGORY if each is not Category.DEMOGRAPHICS)
"""What a patient opens one by one; who it is goes with each of them."""
DAYS: Final = {"7": 7, "365": 365}
ON_A_PHONE: Final = "phone"
"""In place of a purpose: a phone fetched a list with the patient."""
MADE_CARD: Final = "card"
"""In place of a purpose: somebody made a card, which opens the record."""
BY_CARD: Final = "by_card"
"""In place of a purpose: the patient gave a grant herself."""
ENDED_HERSELF: Final = "ended_herself"
"""In place of a purpose: the patient ended an access on this page."""
READERS: Final = 20
PAUSE_MS: Final = 10 * 60_000
"""Audit entries of one reader with no longer pause between them are one opening."""
SEARCHES: Final = 256
"""Entries of a device that are looked through at once; a year's searches take seconds."""
_Row: TypeAlias = tuple[date, str, str, str]
"""The day, who, what, and to whom."""


class Opened(Value, kw_only=True):
    """Somebody opened the record on one day."""

    who: str
    at_ms: int
    """The last time."""
    purpose: str
    times: int
    whom: str = ""
    """The facility whose access was ended."""


class Table:
    """The cards of those who read now, each in a browser of its own."""

    def __init__(self, node: Node) -> None:
        self._cards: dict[str, tuple[UnlockedKeys, float]] = {}
        self._node = node
        node.sessions._at_lock.append(self._cards.clear)
        node.erasure.at_erasure.append(self._drop_ended)

    def put(self, browser: str, unlocked_keys: UnlockedKeys) -> None:
        """A card is here."""
        self._cards[browser] = unlocked_keys, time.monotonic()

    def take(self, browser: str) -> None:
        """It is gone, and so are its keys."""
        self._cards.pop(browser, None)

    def hand(self, browser: str) -> UnlockedKeys | None:
        """The card's keys, unless its patient has left, was erased, or has reported it lost."""
        self._drop_ended()
        if browser not in self._cards:
            return None
        self.put(browser, self._cards[browser][0])
        return self._cards[browser][0]

    def _drop_ended(self) -> None:
        now, state = time.monotonic(), self._node.state()
        for one, (unlocked_keys, touched) in list(self._cards.items()):
            row = card_row(state, unlocked_keys.card)
            if (
                now - touched > IDLE_S
                or is_erased(state, unlocked_keys.patient)
                or (row and row.revoked)
            ):
                self.take(one)


def cards_on(site: Site) -> Table:
    """For ``site.shared``: the cards that all pages for patients read with."""
    return Table(site.node)


def add_own(site: Site) -> None:
    """The page, and the button that hands it over."""
    table = site.shared(cards_on)

    async def begin(request: web.Request) -> web.StreamResponse:
        answer = web.HTTPSeeOther("/mine")
        site.visitors.hand_over(request, answer)
        raise answer

    async def lead(request: web.Request) -> web.StreamResponse:
        raise web.HTTPSeeOther("/")

    async def shown(request: web.Request) -> web.StreamResponse:
        browser = site.visitors.name(request)
        if "done" in request.query:
            table.take(browser)
        unlocked_keys = table.hand(browser)
        if unlocked_keys is None:
            return site.show(request, "own-card.html", fault=None)
        return await _record(site, request, unlocked_keys)

    async def pressed(request: web.Request) -> web.StreamResponse:
        browser = site.visitors.name(request)
        unlocked_keys = table.hand(browser)
        try:
            form = dict(await posted(request, "photographed"))
            action = form.get("act")
            scanned = form.get("photographed") or form.get("card") or form.get("pack", "")
            if action == "done":
                table.take(browser)
            elif action == "open":
                table.put(browser, await opened_card(site.node, scanned, form.get("pin", "")))
            elif action == "pack" and unlocked_keys is not None:
                await site.node.drugs.ask_county(scanned, "", None, unlocked_keys)
                checked = site.node.drugs.verify(scanned, card=unlocked_keys)
                return await _record(site, request, unlocked_keys, checked=checked, scanned=scanned)
            elif "drop" in form and unlocked_keys is not None:
                await site.drafts.drop(
                    site.handles.patient(form["drop"]), unlocked_keys.patient + OWN
                )
            elif unlocked_keys is not None:
                with (
                    site.node.opener.lent(unlocked_keys.patient, unlocked_keys.secrets),
                    site.node.reader.by_patient(),
                ):
                    await _do(site, unlocked_keys, form)
        except P2pmedError as error:
            if unlocked_keys is None:
                return site.show(request, "own-card.html", 403, fault=error)
            return await _record(site, request, unlocked_keys, error)
        raise web.HTTPSeeOther("/mine")

    def reader(request: web.Request) -> bytes:
        is_theirs = site.visitors.serves_patients(request)
        unlocked_keys = table.hand(site.visitors.name(request)) if is_theirs else None
        return unlocked_keys.patient + OWN if unlocked_keys else b""

    site.add("/patients", lead, changes=begin, does="", readers=SIGNED_IN)
    site.add_for_patients("/mine", shown, changes=pressed, reader=reader)


async def _do(site: Site, unlocked_keys: UnlockedKeys, form: dict[str, str]) -> None:
    """What the patient decided, signed with the card."""
    node, patient = site.node, unlocked_keys.patient
    match form.get("act"):
        case "wrong":
            record = site.handles.patient(form.get("entry", ""))
            words, entry = form.get("words", "").strip(), node.find(record)
            if words and entry is not None and record_row(node.state(), record) is None:
                # The ledger takes disputes of records only, and a pharmacy's entry is none.
                await node.visits.question(patient, f"{form.get('about', '')} {words}")
            else:
                await node.disputes.dispute(record, words, by=unlocked_keys)
        case "ask":
            await node.visits.question(patient, form.get("words", ""))
        case "take-back" | "end-own":
            await end_row(site, patient, form)
        case "allow":
            if not form.get("place"):
                raise Invalid("nobody was chosen", hint="choose a clinic or a hospital")
            parts = [each for each in PARTS if f"part {each}" in form]
            if "all" not in form and not parts:
                raise Invalid("no part of the record was ticked", hint="tick at least one part")
            chosen = EVERY_CATEGORY if "all" in form else (Category.DEMOGRAPHICS, *parts)
            days = DAYS.get(form.get("days", "365"), 0)
            until = node.desk.days.begins_ms(node.desk.days.this_day() + days + 1) if days else 0
            for key in facility_parties(node.desk, form["place"]):
                await node.consent.grant(
                    patient, key, by=unlocked_keys, categories=chosen, until_ms=until
                )


def _square(code: str) -> Markup:
    """The summary's QR code, as SVG."""
    # Packed data looks random under any mask, and trying all eight takes a tenth of a second.
    return Markup(segno.make_qr(code, error="l", mask=0).svg_inline(omitsize=True))  # noqa: S704


async def _record(
    site: Site,
    request: web.Request,
    unlocked_keys: UnlockedKeys,
    fault: P2pmedError | None = None,
    checked: CheckedPack | None = None,
    scanned: str = "",
) -> web.StreamResponse:
    node, insured = site.node, Covered(policies=(), claims=())
    with_closed = "closed" in request.query
    with node.opener.lent(unlocked_keys.patient, unlocked_keys.secrets), node.reader.by_patient():
        person = await open_patient_for_page(node, unlocked_keys.patient, "")
        items = [item for item in story_entries(person) if not is_aside(item)]
        days = await history(node, person, items, None if "show" in request.query else SHOWN)
        is_whole = "all" in request.query
        events = await node.audit.readers(
            unlocked_keys.patient, searches=0 if is_whole else SEARCHES
        )
        cards = node.audit.cards_made(unlocked_keys.patient)
        changes = await rights_changed(node, unlocked_keys.patient)
        opened = list(_readers(node, events, cards, changes))
        allowed = node.consent.overview(unlocked_keys.patient).readers
        disputes = {each.record: each for each in await node.disputes.of(unlocked_keys.patient)}
        sheet, _, left_out = await node.takehome.sheet(
            unlocked_keys.patient, with_closed, lambda line: line
        )
        cover = node.claims.cover(unlocked_keys.patient)
        with suppress(Denied, NotFound):  # a passphrase may close the category
            insured = node.scheme.cover(unlocked_keys.patient)
        recalled = await recalled_for(node, unlocked_keys.patient, person.items)
    return site.show(
        request,
        "own.html",
        400 if fault else 200,
        me=person,
        is_linked=len(node.linking.person(unlocked_keys.patient)) > 1,
        with_closed=with_closed,
        author=unlocked_keys.patient + OWN,
        now=await in_thread_if_many(
            len(person.items), now, person.current(person.records()), person.chart
        ),
        days=days,
        left=left_after(days, items),
        disputes=disputes,
        opened=opened if is_whole else opened[:READERS],
        is_whole=is_whole,
        allowed=allowed,
        guardians=await guardian_names(node, allowed),
        places={
            place: name
            for place, name in places_of(node).items()
            if place not in {each.place for each in allowed if each.basis == "grant"}
        },
        parts=PARTS,
        sensitive=RESTRICTED_CATEGORIES,
        sheet=sheet,
        left_out=left_out,
        code=_square(sheet.code),
        cover=cover,
        insured=insured,
        **insurance_helpers(site),
        fault=fault,
        checked=checked,
        scanned=scanned,
        recalled=recalled,
    )


def _readers(
    node: Node,
    events: Iterable[ReadEvent],
    cards: Iterable[CardMade] = (),
    changes: Iterable[RightChanged] = (),
) -> Iterator[Opened]:
    """Who opened the record, the newest first; the node's own upkeep is nobody's reading."""
    staff = {
        key: name
        for key, name in node.sessions._device_staff.names().items()
        if name != DEFAULT_NAME
    }
    counted, last_ms = Counter[_Row](), dict[_Row, int]()
    seen = (e for e in events if e.purpose != Purpose.UPKEEP)
    for at_ms, who, what in [_reading(node, staff, each) for each in seen]:
        row = local_datetime(at_ms).date(), who, what, ""
        counted[row] += row not in last_ms or at_ms - last_ms[row] > PAUSE_MS
        last_ms[row] = at_ms
    made: list[CardMade | RightChanged] = [*cards, *changes]
    for at_ms, who, what, whom in sorted(_change(node, each) for each in made):
        counted[row := (local_datetime(at_ms).date(), who, what, whom)] += 1
        last_ms[row] = at_ms
    for row in sorted(counted, key=lambda each: -last_ms[each]):
        yield Opened(
            who=row[1], at_ms=last_ms[row], purpose=row[2], times=counted[row], whom=row[3]
        )


def _reading(node: Node, staff: Mapping[bytes, str], event: ReadEvent) -> tuple[int, str, str]:
    """When, who and why."""
    device = node.desk.describe(event.author).name or unknown_device(event.author)
    carrier = node.audit.carrier(event)
    name = staff.get(event.actor) or (None if carrier == DEFAULT_NAME else carrier)
    result = node.reader.names.told(event.author, event.actor)
    name = name or (None if result == DEFAULT_NAME else result)
    purpose = event.purpose if carrier is None else ON_A_PHONE
    return event.time_ms, join_sentences(", ", filter(None, (name, device))), purpose


def _change(node: Node, change: CardMade | RightChanged) -> tuple[int, str, str, str]:
    """When, who and what; of an ending, whose access."""
    name, device = "" if change.name == DEFAULT_NAME else change.name, change.device or ""
    who = f"{name}, {device}" if name else device
    if isinstance(change, CardMade):
        return int(change.time), who, MADE_CARD, ""
    if change.what not in ("revoked", "unshared"):
        return int(change.time), who, BY_CARD if change.by_card else change.what, ""
    whom = place_named(node, change.place) if change.place else change.reader
    if change.by_card:
        return int(change.time), "", ENDED_HERSELF, whom
    return int(change.time), who, change.what, whom
