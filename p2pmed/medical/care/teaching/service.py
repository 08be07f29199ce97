"""``node.teaching``: consent to teaching, cases without names, and taking them back.

Rule: nothing is published that a person has not reviewed, and nothing is opened after its consent
has ended. Implements ``spec/care.md``, section 10.
"""

from __future__ import annotations

import re
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias

from p2pmed.aio.threads import in_thread
from p2pmed.errors import REQUEST_ERRORS, Conflict, DecodeError, Denied, Invalid, NotFound
from p2pmed.functions.argument_types import Card, LeaveEnd, ReaderKey
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, CARE
from p2pmed.functions.typed_lookups import find_by_digits
from p2pmed.functions.typed_numbers import whole_number
from p2pmed.functions.wide_parameters import IdOrHex, OneOrMore
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.consultations import (
    Consultation,
    ConsultationId,
    teaching_leave,
    withdrawals,
)
from p2pmed.medical.care.teaching import formatters
from p2pmed.medical.care.teaching.answers import (
    CaseDraft,
    CasePublished,
    DraftFile,
    ListedCase,
    ShownCase,
    TakenBack,
    TeachingCases,
)
from p2pmed.medical.care.teaching.material import Material, material_of, picture_of, refiled_in
from p2pmed.medical.care.teaching.pictures import Box, Cleaned
from p2pmed.medical.care.teaching.rules import (
    CASES,
    CONSENTS,
    PICTURES_MAX,
    PURPOSE,
    READERS_MAX,
    TEXT_MAX,
    TITLE_MAX,
    CaseRow,
    Lesson,
    TeachingCase,
    TeachingConsent,
    TeachingEnd,
    Terms,
    case_stands,
    consent_holds,
    is_person_erased,
)
from p2pmed.medical.fhir.labels import NARROWEST_CATEGORY
from p2pmed.medical.patient.attachments import FHIR_TYPE, SHORT_BYTES_MAX, write_attached
from p2pmed.medical.record.access.case_texts import Islands, sealed_drafts
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.patient_keys import speaking_for
from p2pmed.medical.record.attachments import DICOM, attached_in
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.medical.record.keys.case_keys import Attachment, CaseKeys, new_case_key, wrap_case
from p2pmed.medical.record.names.anonymiser import doubtful
from p2pmed.medical.record.proofs import signed_message
from p2pmed.medical.record.typed.fields import fhir_json
from p2pmed.sentences import error_text, say
from p2pmed.storage.named_files import local_path
from p2pmed.values import replace
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.medical.care.teaching.context import TeachingContext

LISTED_MAX: Final = 100
JPEG: Final = "image/jpeg"
EDGES: Final = {
    "top": (0, 0, 100, 15),
    "bottom": (0, 85, 100, 100),
    "left": (0, 0, 20, 100),
    "right": (80, 0, 100, 100),
}
"""Where machines write."""
_COVER: Final = re.compile(r"(\d{1,3}):(?:([a-z]+)|(\d{1,3}(?:,\d{1,3}){3}))", re.ASCII)


_case = find_by_digits(CASES, "case", "see `p2pmed teaching list`", after=16)


def _number(desk: Desk, text: str) -> int:
    return whole_number(text, "picture") or 0


CaseId: TypeAlias = Annotated[IdOrHex, Says(help="its reference number", find=_case)]
Folder: TypeAlias = Annotated[
    Path | None,
    Says(option="into", help="the folder to save the pictures in", form="new", find=local_path),
]
Covers: TypeAlias = Annotated[
    OneOrMore[str],
    Says(
        option="cover",
        help="the area to black out: 1:top for the top of picture 1, or 1:10,0,60,25 in percent",
        items=100,
    ),
]


class Teaching:
    """``node.teaching``: teach with a consultation, without names, while the patient consents."""

    def __init__(self, node: TeachingContext) -> None:
        self._node = node
        self._island = Islands(node, PURPOSE)

    # --- consent ------------------------------------------------------------------------------

    @act(CARE, example="81b2 --card card.txt --pictures", reads_to="decide")
    async def consent(
        self,
        consult: ConsultationId,
        *,
        card: Annotated[Card, Says(help="the scanned card of the patient or a guardian")],
        pictures: Annotated[bool, Says(help="include photographs and X-rays")] = False,
        until_ms: LeaveEnd = 0,
    ) -> Receipt:
        """Record that the patient, or a guardian, consents to teaching with a consultation."""
        node, found = self._node, self._node.consultations.one(consult)
        self._island.must_treat()
        patient, now = found.patient, node.opener.now_ms()
        unlocked_keys = speaking_for(card, patient, node.state(), now)
        if is_person_erased(node.state(), patient):
            raise Conflict("a registration of this person was erased")
        if self.terms(found) is not None:
            hint = "to change the consent, withdraw it first: `p2pmed teaching revoke`"
            raise Conflict("the patient has consented already", hint=hint)
        at = max(now, (found.row.teach_hlc >> 16) + 1)  # after a withdrawal, by any clock
        terms = Terms(
            consult, at, until_ms, pictures, unlocked_keys.under, node.desk.entropy.token(16)
        )
        proof = unlocked_keys.secrets.sign(
            signed_message(PURPOSE, node.network, patient, [terms.number])
        )
        body = TeachingConsent(terms=terms, proof=proof)
        node.desk.must_know([body])
        refs = node.consent.refs(patient, consult, unlocked_keys.custody, unlocked_keys.under)
        return (await node.submit_drafts([Draft(body=body, subject=patient, refs=refs)]))[-1]

    def terms(self, found: Consultation) -> Terms | None:
        """The newest consent to teaching with a consultation that is in force."""
        return max(self._valid_terms(found), key=lambda each: each.at, default=None)

    def _valid_terms(self, found: Consultation) -> Iterator[Terms]:
        state, now = self._node.state(), self._node.opener.now_ms()
        for number, terms in CONSENTS.scan(state, found.patient):
            if terms.consult == found.id and consent_holds(state, found.patient, number, now):
                yield terms

    @act(CARE, example="81b2 --card card.txt", does="Take back", reads_to="show")
    async def revoke(
        self,
        consult: ConsultationId,
        *,
        card: Annotated[
            Card | None, Says(help="the scanned card of the patient or a guardian")
        ] = None,
    ) -> TakenBack:
        """End the consent: no computer opens its cases any longer, once this has reached it.

        The patient's word is enough, also by telephone. With the card, every node deletes the
        cases' keys as well, and signs that it has.
        """
        node, found = self._node, self._node.consultations.one(consult)
        patient, now = found.patient, node.opener.now_ms()
        others = (each for each in node.linking.person(patient) if each != patient)
        is_linked = card is not None and card.patient in others  # it ends them, but erases nothing
        unlocked_keys = (
            speaking_for(card, patient, node.state(), now) if card and not is_linked else None
        )
        if not (
            unlocked_keys
            or is_linked
            or found.mine
            or clinic_of(node.desk).shares_place(found.row.author)
        ):
            raise Denied("this case is not addressed to this device or its facility")
        numbers = [n for n, each in CONSENTS.scan(node.state(), patient) if each.consult == consult]
        if not numbers:
            raise _no_consent()
        cases = [name for name, row in CASES.scan(node.state(), patient) if row.consult == consult]
        for case in cases:
            await self._drop_files(case)
        note_saved_so_far(
            say("the end of the consent"), say("repeat the action: nothing will be saved twice")
        )
        receipt = await self._end(patient, consult, numbers)
        if unlocked_keys and unlocked_keys.owner and teaching_leave(found.row, now):
            await node.consultations.teach(consult, by=unlocked_keys, until_ms=1)
        kept = [case for case in cases if (entry := node.find(case)) and not entry.is_blank]
        if unlocked_keys and kept:
            await node.erasure.shred(
                patient, kept, reason=ShredReason.PATIENT_WISH, by=unlocked_keys
            )
        return TakenBack(receipt=receipt, cases=len(cases), erased=bool(unlocked_keys))

    async def _end(self, patient: bytes, consult: bytes, targets: Sequence[bytes]) -> Receipt:
        self._island.must_treat()
        refs = self._node.consent.refs(patient, consult)
        ends = [Draft(body=TeachingEnd(consult, e), subject=patient, refs=refs) for e in targets]
        return (await self._node.submit_drafts(ends))[-1]

    async def _drop_files(self, case: bytes) -> None:
        """Large files lie beside the log; those of another place stay, under the case's key."""
        with suppress(*REQUEST_ERRORS, DecodeError):
            for each in (await self.lesson(case))[1].files:
                for beside in attached_in(each.content) if each.type == FHIR_TYPE else ():
                    await self._node.attachments.drop(beside.link)

    # --- making a case ------------------------------------------------------------------------

    async def _material(self, consult: bytes) -> tuple[Consultation, Terms, Material]:
        found = self._node.consultations.one(consult)
        if (terms := self.terms(found)) is None:
            raise _no_consent()
        self._refuse_withdrawn(consult)
        return found, terms, await material_of(self._node, found)

    async def picture(self, consult: bytes, number: int, covers: Sequence[str] = ()) -> Cleaned:
        """One picture of a draft, as it would be published. Raises as ``publish``."""
        _, terms, material = await self._material(consult)
        return await self._picture(terms, material, number, _boxes(covers))

    async def _picture(
        self, terms: Terms, material: Material, number: int, boxes: dict[int, list[Box]]
    ) -> Cleaned:
        if not terms.pictures:
            raise Conflict("the patient has not consented to pictures")
        return await picture_of(self._node, material, number, boxes.get(number, []))

    @act(CARE, example="81b2 --into draft", words=formatters.draft, reads_to="show")
    async def draft(
        self,
        consult: ConsultationId,
        *,
        text: Annotated[
            str, Says(help="a text to use instead of the consultation's text", limit=TEXT_MAX)
        ] = "",
        covers: Covers = (),
        folder: Folder = None,
    ) -> CaseDraft:
        """Show a consultation without the names that are known, for a person to review."""
        found, terms, material = await self._material(consult)
        boxes, files, shown = _boxes(covers), [], []
        for number in range(1, len(material.files) + 1):
            try:
                one = await self._picture(terms, material, number, boxes)
            except (*REQUEST_ERRORS, DecodeError) as error:
                files.append(DraftFile(number=number, left_out=error_text(error.sentence)))
                continue
            shown.append(Attachment(name=f"picture-{number}.jpg", type=JPEG, content=one.jpeg))
            files.append(
                DraftFile(
                    number=number,
                    is_dicom=bool(one.dicom),
                    has_text=one.has_text,
                    frames=one.frames,
                )
            )
        await self._write(folder, shown)
        text = await in_thread(material.names.without, text.strip() or material.text)
        is_closed = bool((await self._island.decide(found.patient, b"", text)).category)
        return CaseDraft(
            text=text,
            doubtful=doubtful(text),
            files=tuple(files),
            confidential=material.is_confidential or is_closed,
            warnings=self._node.consultations.warnings(consult),
        )

    @act(
        CARE | ADMIN_ROLES,
        example='81b2 "A rash after a new drug" --reader place:shan/north --picture 1 --reviewed',
        words=formatters.published,
        reads_to="show",
    )
    async def publish(
        self,
        consult: ConsultationId,
        title: Annotated[str, Says(help="what the case teaches", limit=TITLE_MAX)],
        *,
        text: Annotated[
            str, Says(help="a text to use instead of the draft's text", limit=TEXT_MAX)
        ] = "",
        readers: Annotated[
            OneOrMore[ReaderKey],
            Says(help="other facilities that may read the case", items=READERS_MAX),
        ] = (),
        pictures: Annotated[
            OneOrMore[int],
            Says(help="the picture's number in the draft", find=_number, items=PICTURES_MAX),
        ] = (),
        covers: Covers = (),
        reviewed: Annotated[
            bool,
            Says(help="I have checked that the text and these pictures show no name and no face"),
        ] = False,
    ) -> CasePublished:
        """Publish a teaching case; known names are removed from its title and text.

        Raises ``Denied`` without consent, and ``Invalid`` or ``NotFound`` until it is ``reviewed``.
        """
        node = self._node
        self._island.must_treat()
        # First: one may arrive while the case is made.
        heeded = [*self._last_withdrawal(consult), *self._last_refiling(consult)]
        found, terms, material = await self._material(consult)
        title, text = " ".join(title.split()), text.strip() or material.text
        _must_fit(title, text, len(readers), len(pictures), reviewed=reviewed)
        title, text = [await in_thread(material.names.without, each) for each in (title, text)]
        decided = await self._island.decide(found.patient, title.encode(), f"{title}; {text}")
        if material.is_confidential:
            decided = replace(decided, category=decided.category or NARROWEST_CATEGORY)
        is_closed = decided.category is not None
        if is_closed and readers:
            hint = "do not choose other readers, and show the case on this computer"
            raise Invalid("a confidential case can be read only on this computer", hint=hint)
        files = await self._files(terms, material, pictures, _boxes(covers))
        patient, key = found.patient, new_case_key(node.desk.entropy)
        wraps = wrap_case(
            CaseKeys(key=key, records=()),
            [*readers, *self._island.own_parties(patient, is_alone=is_closed)],
            network=node.network,
            patient=patient,
            purpose=PURPOSE,
        )
        head = self._island.seal_text(decided, kind="p2pmed/title", key=key, patient=patient)
        lesson = replace(decided, contents=codec.encode(Lesson(text=text, files=files)))
        seal = partial(self._island.seal_text, kind="p2pmed/lesson", key=key, patient=patient)
        drafts = sealed_drafts(
            await node.desk.by_size(len(lesson.contents), seal, lesson),
            lambda sealed: TeachingCase(consult, terms.number, wraps, head.named(()), sealed),
            patient=patient,
            refs=node.consent.refs(patient, consult, *heeded),
        )
        receipt = (await node.submit_drafts(drafts))[-1]
        return CasePublished(receipt=receipt, title=title, text=text, pictures=len({*pictures}))

    async def _files(
        self, terms: Terms, material: Material, numbers: Sequence[int], boxes: dict[int, list[Box]]
    ) -> tuple[Attachment, ...]:
        """Nothing is stored before every picture has passed."""
        if not boxes.keys() <= {*numbers}:
            raise Invalid.of("cover", "that picture is not among those of the case")
        made = {each: await self._picture(terms, material, each, boxes) for each in numbers}
        for number, one in made.items():
            if one.has_text and number not in boxes:
                raise Invalid(say("picture {0} has text on it: cover that text (--cover)", number))
        files = []
        for at, one in enumerate(made.values(), 1):
            files.append(Attachment(name=f"picture-{at}.jpg", type=JPEG, content=one.jpeg))
            if one.dicom:
                files.append(await self._dicom(f"picture-{at}.dcm", one.dicom))
        return tuple(files)

    async def _dicom(self, name: str, raw: bytes) -> Attachment:
        """A long file lies beside the log, and a resource that names nobody opens it."""
        if len(raw) <= SHORT_BYTES_MAX:
            return Attachment(name=name, type=DICOM, content=raw)

        async def blocks() -> AsyncIterator[bytes]:
            for at in range(0, len(raw), SHORT_BYTES_MAX):
                yield raw[at : at + SHORT_BYTES_MAX]

        beside = await self._node.attachments.add(blocks(), type=DICOM, title=name)
        media = fhir_json(resourceType="Media", status="completed", content=beside.to_attachment())
        return Attachment(name=name, type=FHIR_TYPE, content=media)

    @act(CARE, example="5d1e", does="Take back", reads_to="decide")
    async def withdraw(self, case: CaseId) -> Receipt:
        """Withdraw one case, such as for a name in it; any reader can. The consent stays."""
        entry, body, _ = self._opened(case)
        await self._drop_files(case)
        return await self._end(entry.envelope.subject, body.consult, [case])

    # --- learning -----------------------------------------------------------------------------

    @act(CARE, name="list", words=formatters.listed)
    def cases(
        self, *, skip: Annotated[int, Says(help="how many results to skip")] = 0
    ) -> TeachingCases:
        """List the teaching cases that can be read here."""
        node, listed = self._node, []
        own, rows = node.opener.secrets(), list[tuple[bytes, CaseRow]]()
        for key, row in CASES.scan(node.state()):
            is_ours = not own.keys().isdisjoint(row.readers)
            if is_ours and case_stands(node.state(), key[:16], key[16:], node.opener.now_ms()):
                rows.append((key[16:], row))
        rows = sorted(rows, key=lambda each: -each[1].at)[skip:]
        for case, row in rows[:LISTED_MAX]:
            with suppress(*REQUEST_ERRORS, DecodeError):  # it was erased
                ours = clinic_of(node.desk).shares_place(row.author)
                listed.append(ListedCase(case=case, title=self._title(case), ours=ours))
        return TeachingCases(tuple(listed), len(rows[LISTED_MAX:]))

    @act(CARE, example="5d1e --into lesson", words=formatters.shown, reads_to="show")
    async def show(self, case: CaseId, *, folder: Folder = None) -> ShownCase:
        """Read a teaching case. Files that you save in a folder cannot be withdrawn later."""
        title, lesson = await self.lesson(case)
        missing = await self._write(folder, lesson.files)
        names = tuple(each.name for each in lesson.files)
        return ShownCase(title=title, text=lesson.text, files=names, not_in_reach=tuple(missing))

    async def lesson(self, case: bytes) -> tuple[str, Lesson]:
        """Write the audit entry, then decrypt a case's title and content. Raises ``Denied``."""
        entry = self._opened(case)[0]
        await self._node.reader.reading([entry], about=entry.envelope.subject, under=case)
        entry, body, keys = self._opened(case)  # it may have ended meanwhile
        lesson, _ = await self._island.decoded(entry, body.sealed, keys.key, Lesson)
        return self._title(case), lesson  # the title checks the permission again

    def _title(self, case: bytes) -> str:
        entry, body, keys = self._opened(case)
        return self._island.open(entry, body.title, keys.key).resource.decode(errors="replace")

    def _opened(self, case: bytes) -> tuple[Entry, TeachingCase, CaseKeys]:
        node, entry = self._node, self._node.find(case)
        patient, body = (entry.envelope.subject, node.body(entry)) if entry else (b"", None)
        stands = entry is not None and case_stands(
            node.state(), patient, case, node.opener.now_ms()
        )
        if entry is None or not stands or not isinstance(body, TeachingCase):
            raise (NotFound if entry is None else Denied)(
                "this case was withdrawn, or the patient's consent has ended"
            )
        self._refuse_withdrawn(body.consult)
        if not {*self._last_withdrawal(body.consult)} <= {*entry.envelope.refs}:
            raise Denied("an answer was withdrawn after this case was made")
        if not {*self._last_refiling(body.consult)} <= {*entry.envelope.refs}:
            raise Denied("this case was withdrawn, or the patient's consent has ended")
        return entry, body, self._island.keys(patient, body.wraps)

    def _last_refiling(self, consult: bytes) -> list[bytes]:
        """A case that does not refer to it may be more open than its records."""
        return [each.id for each in refiled_in(self._node, consult)[-1:]]

    def _last_withdrawal(self, consult: bytes) -> list[bytes]:
        """A case that does not refer to it may teach the wrong answer."""
        return [entry for _, entry in withdrawals(self._node.state(), consult)[-1:]]

    def _refuse_withdrawn(self, consult: bytes) -> None:
        """A record that was withdrawn may have been another patient's, who has not consented."""
        if self._node.consultations.outdated(consult)[0]:
            raise Denied("a record that was sent with the question has since been withdrawn")

    async def _write(self, folder: Path | None, files: Sequence[Attachment]) -> list[str]:
        if folder is None:
            return []
        await in_thread(lambda: folder.mkdir(exist_ok=True))
        return await write_attached(self._node, folder, files)


def _no_consent() -> Denied:
    return Denied(
        "the patient does not consent to teaching with this case",
        hint="`p2pmed teaching consent` with the patient's card",
    )


def _must_fit(title: str, text: str, readers: int, pictures: int, *, reviewed: bool) -> None:
    if not 0 < len(title) <= TITLE_MAX or len(text) > TEXT_MAX:
        raise Invalid.of("title", "1 to {0} characters; text: at most {1}", TITLE_MAX, TEXT_MAX)
    if readers > READERS_MAX or pictures > PICTURES_MAX:
        raise Invalid(
            say("a case has at most {0} readers and {1} pictures", READERS_MAX, PICTURES_MAX)
        )
    if not reviewed:
        raise Invalid(
            "does the text or a picture still show a name or a face?",
            hint="the program cannot check this: read the draft, and confirm it (--reviewed)",
        )


def _boxes(covers: Sequence[str]) -> dict[int, list[Box]]:
    """By the picture's number. Raises ``Invalid``."""
    found: dict[int, list[Box]] = {}
    for text in covers:
        match = _COVER.fullmatch(text.replace(" ", ""))
        typed = map(int, match[3].split(",")) if match and match[3] else (0, 0, 0, 0)
        left, top, right, bottom = EDGES.get(match[2] if match else "", typed)
        if match is None or not (left < right <= 100 and top < bottom <= 100):
            hint = (
                "write 1:top for the top of picture 1, or its left, top, right and bottom "
                "in percent: 1:10,0,60,25"
            )
            raise Invalid.of("cover", "which part of which picture should be covered?", hint=hint)
        found.setdefault(int(match[1]), []).append((left, top, right, bottom))
    return found
