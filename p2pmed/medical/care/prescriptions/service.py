"""What a pharmacy does with a prescription: read it, prepare it, give it, take it back.

Rule: one pharmacy may give all of it: the one that is named on the sheet, or the one whose hold is
final in the ledger in which it was issued. Whoever else is cut off from that ledger gives a week's
supply, with the sheet in hand and its box empty, and nothing of a controlled medicine. So no two
pharmacies that keep to it give all of a prescription.
"""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias

from p2pmed.errors import ConfigError
from p2pmed.kinds.fields import check_body
from p2pmed.medical.asked import ReasonCode
from p2pmed.medical.care.prescriptions import words
from p2pmed.medical.care.prescriptions.answers import Ended, Gave, Holding, Shown
from p2pmed.medical.care.prescriptions.bodies import (
    PrescriptionEnd,
    PrescriptionGive,
    PrescriptionHold,
    PrescriptionRefusal,
    PrescriptionRelease,
    PrescriptionUndo,
)
from p2pmed.medical.care.prescriptions.checks import ASK, Finding
from p2pmed.medical.care.prescriptions.contents import Handed, seal_contents, tell_key
from p2pmed.medical.care.prescriptions.finding import (
    Found,
    find_prescription,
    is_ours,
    place_of,
    renewed,
    written_at,
)
from p2pmed.medical.care.prescriptions.questions import (
    ask_about,
    ask_about_allergies,
    left_of,
    refusal,
    refuse_alone,
)
from p2pmed.medical.care.prescriptions.sentences import counted, how_taken, why_not
from p2pmed.medical.care.prescriptions.sheet import number_of
from p2pmed.medical.care.prescriptions.showing import shown
from p2pmed.medical.care.prescriptions.substitutes import Substitute, substitute
from p2pmed.medical.desk import Desk, Receipt
from p2pmed.medical.finding import day_text
from p2pmed.medical.function import Says, act
from p2pmed.medical.record.keyring import Wrapped
from p2pmed.medical.record.sealed import Place
from p2pmed.values import replace
from p2pmed.wire.codec import Wire

PACKS_MAX: Final = 20
WAIT_S: Final = 4.0
"""For the hold to be final: whoever has no answer by then is cut off."""
KIND: Final = "prescription.issue"

Prescription: TypeAlias = Annotated[
    str, Says(help="the code on its sheet, or its number", limit=4_096)
]


class Counter:
    """What ``node.prescriptions`` does where medicines are handed out."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk

    @act(example="3f2a91c7", words=words.shown)
    def show(self, prescription: Prescription) -> Shown:
        """What a prescription says, and what is left on it."""
        return shown(self._desk, find_prescription(self._desk, prescription))

    @act(example="3f2a91c7", words=words.held)
    async def hold(self, prescription: Prescription) -> Holding:
        """Prepare a prescription, so that no other pharmacy gives it."""
        found = find_prescription(self._desk, prescription)
        self._refuse(found)
        left = found.facts.standing(self._desk.days.this_day()).left
        return Holding(
            receipt=await self._hold(found),
            number=number_of(found.id),
            left=counted(found.prescribed, left),
        )

    @act(example="3f2a91c7")
    async def release(self, prescription: Prescription) -> Receipt:
        """Let another pharmacy prepare a prescription."""
        found = find_prescription(self._desk, prescription)
        return await self._write(found.name, PrescriptionRelease(prescription=found.id))

    @act(example="3f2a91c7 14", words=words.gave)
    async def give(
        self,
        prescription: Prescription,
        quantity: Annotated[int, Says(help="0: all that is left", limit=1_000_000)] = 0,
        *,
        medicine: Annotated[str, Says(help="if it is another one than prescribed", limit=200)] = "",
        reason: Annotated[str, Says(help="why it is another one", limit=200)] = "",
        pack: Annotated[
            int, Says(help="units in a pack that cannot be split", limit=1_000_000)
        ] = 0,
        box_empty: Annotated[
            bool, Says(help="the box on the sheet is empty, and is filled in now")
        ] = False,
        scan: Annotated[
            tuple[str, ...], Says(help="the code of a pack that is given", items=PACKS_MAX)
        ] = (),
        because: Annotated[
            str, Says(help="why it is right, whatever speaks against it", limit=120)
        ] = "",
    ) -> Gave:
        """Hand over all or part of a prescription.

        Without a connection to the ledger of the prescription, only the pharmacy that is named on
        it gives all of it. Raises ``ConfigError`` with the reason where nothing may be given.
        """
        self._must_be_known()  # before a pack leaves the shelf
        found = find_prescription(self._desk, prescription)
        self._refuse(found)
        unchecked = ask_about(self._desk, found, medicine, reason)
        assert found.prescribed is not None
        other, left = substitute(found.prescribed, medicine), left_of(self._desk, found)
        count = quantity or other.count(left)
        if 0 < count - other.count(left) < pack:
            count = other.count(left)  # the last pack is given whole, and nothing is owed
        wanted = other.booked(count, left)
        allergies = await self._allergies(found, other.prescribed.medicine)
        if ask_about_allergies(found.prescribed, allergies or (), because):
            reason = f"{reason} (allergy considered: {because.strip()})".strip()[:200]
        if allergies is None and is_ours(self._desk, found):
            unchecked += (f"allergies recorded since it was prescribed. {ASK}",)
        changed = (count, other.prescribed.unit) != (wanted, found.prescribed.unit)
        gave = other.prescribed.unit.many(count)
        if changed and len(scan) >= PACKS_MAX:
            raise ConfigError("packs: too many at once")
        alone = await self._is_alone(found, other, wanted, pack, box_empty=box_empty)
        as_given = replace(found, prescribed=other.prescribed)
        packs = await self._hand_out(as_given, scan, 0 if pack else count)
        packs += (gave,) if changed else ()
        body = self._written(found, wanted, medicine=medicine, reason=reason, packs=packs)
        receipt = await self._write(found.name, body)
        after = renewed(self._desk, found).facts.standing(self._desk.days.this_day())
        return Gave(
            receipt=receipt,
            gave=gave,
            owed=other.counted(after.left) if after.left else "",
            due=day_text(after.due) if after.due is not None else None,
            alone=alone,
            unchecked=unchecked,
            dose=how_taken(other.prescribed),
        )

    async def _is_alone(
        self, found: Found, other: Substitute, wanted: int, pack: int, *, box_empty: bool
    ) -> bool:
        """Whether this place is cut off. Raises ``ConfigError`` if it may not give so much then."""
        if await self._may_give_all(found):
            return False
        try:
            refuse_alone(self._desk, found, other, wanted, pack, box_empty=box_empty)
        except ConfigError:
            await self._let_go(found)
            raise
        return True

    def _written(
        self, found: Found, quantity: int, *, medicine: str, reason: str, packs: tuple[str, ...]
    ) -> PrescriptionGive:
        said = found.prescribed
        assert said is not None  # ``ask_about`` has seen it
        assert found.key is not None
        handed = Handed(
            patient=said.patient,
            birth=said.birth,
            reach=said.reach,
            medicine=medicine,
            reason=reason,
            packs=packs,
            pharmacy=self._name,
        )
        check_body(handed)
        place = Place(network=self._desk.network, patient=found.name, author=self._desk.key)
        return PrescriptionGive(
            prescription=found.id,
            day=self._desk.days.this_day(),
            quantity=quantity,
            told=self._told(found),
            sealed=seal_contents(handed, key=found.key, place=place, entropy=self._desk.entropy),
        )

    async def _allergies(self, found: Found, medicine: str) -> tuple[Finding, ...] | None:
        """What the record has against ``medicine`` today; ``None`` if it does not open here."""
        return None

    async def _hand_out(
        self, found: Found, scans: tuple[str, ...], quantity: int
    ) -> tuple[str, ...]:
        """Hand out packs that bear a code of their own, as ``drugs`` does; what each is."""
        if scans:
            raise ConfigError("packs: this place has no packs")
        return ()

    async def _take_back(self, found: Found, given: bytes) -> None:
        """Packs that were given with it are on the shelf again."""

    @property
    def _name(self) -> str:
        return self._desk.describe(self._desk.key).name or ""

    @act(example="3f2a91c7")
    async def undo(self, prescription: Prescription) -> Receipt:
        """Take back what this place gave last, while it is still on the counter.

        What a patient has had in the house is not taken into stock again.
        """
        found, here = find_prescription(self._desk, prescription), place_of(self._desk)
        own = [entry_id for entry_id, row in found.facts.given if row.place == here]
        if not own:
            raise ConfigError("prescription: this place has given nothing that could be undone")
        last = max(own, key=lambda given: written_at(self._desk, given))  # not by their days
        await self._take_back(found, last)
        return await self._write(found.name, PrescriptionUndo(prescription=found.id, given=last))

    @act(example="3f2a91c7 not-wanted", words=words.ended)
    async def close(self, prescription: Prescription, reason: ReasonCode) -> Ended:
        """Close a prescription: the patient does not want the rest."""
        return await self._end(find_prescription(self._desk, prescription), reason, cancelled=False)

    # --- how ------------------------------------------------------------------------------

    def _must_be_known(self) -> None:
        """Raises ``ConfigError`` where the ledger would refuse whatever is written of it."""
        if not self._desk.knows(KIND, 1):
            raise ConfigError(
                "the mesh goes by older rules, which do not know prescriptions yet",
                hint="update the program of every seat: `p2pmed mesh status` shows which lack it",
            )

    async def _write(self, name: bytes, body: Wire) -> Receipt:
        self._must_be_known()
        return await self._desk.submit(body, patient=name)

    async def _end(self, found: Found, reason: str, *, cancelled: bool) -> Ended:
        day = self._desk.days.this_day()
        body = PrescriptionEnd(prescription=found.id, day=day, cancelled=cancelled, reason=reason)
        holder = found.facts.holder(day)
        given = sum(row.quantity for _, row in found.facts.given)
        return Ended(
            receipt=await self._write(found.name, body),
            holder=holder.place if holder and holder.place != place_of(self._desk) else "",
            given=counted(found.prescribed, given) if given else "",
        )

    def _refuse(self, found: Found, quantity: int = 1) -> None:
        """Raises ``ConfigError`` with a sentence if so much cannot be given here today."""
        no = refusal(self._desk, found, quantity)
        if no is not None:
            raise ConfigError(why_not(found, no, self._desk.days.this_day()))

    async def _hold(self, found: Found) -> Receipt:
        day, told = self._desk.days.this_day(), self._told(found)
        body = PrescriptionHold(prescription=found.id, day=day, told=told)
        return await self._write(found.name, body)

    def _told(self, found: Found) -> tuple[Wrapped, ...]:
        """The key for each till of this place: the sheet goes home with the patient."""
        if found.key is None:
            return ()
        readers = self._desk.readers_at(place_of(self._desk))
        return tell_key(found.key, readers, network=self._desk.network, name=found.name)

    async def _may_give_all(self, found: Found) -> bool:
        """Whether nobody else can be giving it: raises ``ConfigError`` if somebody is."""
        here = place_of(self._desk)
        if found.terms.pharmacy == here and here:
            return True
        if not found.known:
            return False
        # One that has lapsed keeps nobody away, though it was final once.
        held, issued = found.facts.holder(self._desk.days.this_day()), self._desk.find(found.id)
        if issued is None or not issued.envelope.ledger:
            return False  # it belongs to no ledger whose order could decide
        ours = held is not None and held.place == here
        receipt = self._desk.receipt(held.id) if held and ours else await self._hold(found)
        try:
            final = await receipt.final(timeout=WAIT_S)
        except TimeoutError:
            return False
        if not final.verdict.applied:
            code, again = final.verdict.code, renewed(self._desk, found)
            if code not in set(PrescriptionRefusal):
                raise ConfigError(self._desk.meaning(code))
            no = PrescriptionRefusal(code)
            raise ConfigError(why_not(again, no, self._desk.days.this_day()))
        return issued.envelope.ledger == final.ledger

    async def _let_go(self, found: Found) -> None:
        """Nobody waits for a pharmacy that gives nothing."""
        held = renewed(self._desk, found).facts.held
        if held is not None and held.by == self._desk.key:
            await self._write(found.name, PrescriptionRelease(prescription=found.id))
