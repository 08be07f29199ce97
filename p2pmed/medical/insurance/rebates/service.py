"""``node.rebates``: offer and accept terms, claim for packs, answer a claim, note a payment."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterable, Iterator
from decimal import Decimal
from typing import Annotated, Any, Final, TypeAlias

from p2pmed.errors import Conflict, Denied, Invalid, NotFound
from p2pmed.functions.answers import Written
from p2pmed.functions.argument_types import Day, DeviceKey
from p2pmed.functions.columns import DECIMALS, money_text
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.importing.published_loads import write_table
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES
from p2pmed.functions.sheet_tables import LIST_CHARS_MAX
from p2pmed.functions.table_files import table_lines
from p2pmed.functions.typed_lookups import day_text, find_by_digits, validated_body
from p2pmed.functions.typed_numbers import minor_units
from p2pmed.functions.wide_parameters import IdOrHex
from p2pmed.identity.sealing import KEY_BYTES
from p2pmed.medical.insurance.parties import READERS_MAX, decrypt, encrypt, unwrap_key, wrap_key
from p2pmed.medical.insurance.rebates import answers, formatters, table_file
from p2pmed.medical.insurance.rebates.contracts import (
    PACKS_MAX,
    RETURNS_MAX,
    SCALE,
    Answered,
    CompressedTerms,
    Contract,
    LongTerms,
    Movements,
    Note,
    Pack,
    Step,
    Terms,
    Why,
)
from p2pmed.medical.insurance.rebates.rules import (
    CONTRACTS,
    NOTES,
    TRADERS,
    ContractRow,
    RebateNote,
    RebateOffer,
    acts_for,
)
from p2pmed.medical.insurance.rebates.table_file import read_rates
from p2pmed.medical.supply.drugs import passing
from p2pmed.medical.supply.products import product_of
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.sentences import say
from p2pmed.values import Redacted
from p2pmed.wire.compressed_tables import compress, decompress, fits

__all__ = ["Rebates"]

SEE: Final = "see `p2pmed rebates show`"
AT_ONCE: Final = 50
"""Packs that are judged before other tasks get their turn."""


_contract = find_by_digits(CONTRACTS, "contract", SEE)
ContractId: TypeAlias = Annotated[
    IdOrHex, Says(help="first digits of the contract", find=_contract)
]
_TABLE: Final = Says(form="table", limit=LIST_CHARS_MAX)


class _Opened(Redacted, kw_only=True):
    id: bytes
    key: bytes
    payer: bytes
    payee: bytes
    pays: bool
    contract: Contract


def _offered(terms: LongTerms) -> Terms | CompressedTerms:
    """What an offer encrypts. Raises ``Invalid`` for terms that are invalid or too long."""
    return terms if fits(validated_body(lambda: terms), Terms) else CompressedTerms(compress(terms))


def _terms_of(key: bytes, row: ContractRow) -> Terms | None:
    if long := decrypt(key, row.offer.sealed, row.payer, CompressedTerms):
        return decompress(long.terms, LongTerms)
    return decrypt(key, row.offer.sealed, row.payer, Terms)


class Rebates:
    """``node.rebates``: contracts that only their two parties read, held against moved packs."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk

    @act(
        ADMIN_ROLES,
        example='"Shan Wholesale" terms.csv --start 2026-01-01 --end 2026-12-31',
        words=table_lines,
    )
    async def offer(
        self,
        payee: DeviceKey,
        table: Annotated[str, _TABLE, Says(sheet=table_file.TERMS, help="a line for each rate")],
        *,
        start: Annotated[Day, Says(help="the first day")],
        end: Annotated[Day, Says(help="the last day")],
    ) -> answers.Offered:
        """Offer to pay a buyer rebates, or a wholesaler chargebacks."""
        desk, state = self._desk, self._desk.state()
        currency, rates, left_out = await desk.reading(table, lambda e: read_rates(e, table))
        other = member(state, payee)
        if other is None or TRADERS.isdisjoint(other.roles) or acts_for(state, payee, desk.key):
            raise (NotFound if other is None else Invalid).of(
                "payee", "a device of another facility that buys medicines is needed"
            )
        if end < start:
            raise Invalid(say("{0}: the end is before the start", "end"))
        terms = await desk.by_size(len(table), _offered, LongTerms(currency, start, end, rates))
        key = desk.entropy.token(KEY_BYTES)
        readers = wrap_key(key, [*self._boxes(desk.key), *self._boxes(payee)])
        body = RebateOffer(payee, readers, encrypt(key, terms, desk.key, desk.entropy))
        receipt = await write_table(desk, table_file.TERMS, [body], left_out.taken)
        return answers.Offered(receipt=receipt, left_out=left_out)

    @act(ADMIN_ROLES, example="3f2a")
    async def accept(self, contract: ContractId) -> Written:
        """Accept terms that were offered."""
        opened = await self._own(contract, pays=False, accepted=False)
        CONTRACTS.must_be_open(self._desk.state(), contract)
        if opened.contract.accepted or opened.contract.withdrawn:
            raise Conflict("this offer is no longer open", hint=SEE)
        return Written(receipt=await self._write(opened, self._note(opened, Step.ACCEPT)))

    @act(ADMIN_ROLES, example="3f2a", words=formatters.reconciled)
    async def claim(
        self,
        contract: ContractId,
        *,
        table: Annotated[
            str, _TABLE, Says(sheet=table_file.PACKS, help="your own list: gtin, serial")
        ] = "",
    ) -> answers.Reconciled:
        """Claim for the packs that have moved and are not claimed yet, or for those of a list."""
        listed = await self._desk.by_size(len(table), table_file.read_packs, table) if table else []
        opened = await self._own(contract, pays=False)
        packs = listed or sorted([each async for each in self._unclaimed(opened)])
        if not packs:
            raise Conflict("no pack has moved that is not claimed yet", hint=SEE)
        # A list is claimed whole, since a second call would claim its first packs again.
        starts = range(0, len(listed) or 1, PACKS_MAX)
        for at in starts:
            note = self._note(opened, Step.CLAIM, packs=tuple(packs[at : at + PACKS_MAX]))
            receipt = await self._write(opened, note)
            opened.contract.add(receipt.id, note, by_payer=False)
        return answers.Reconciled(
            receipt=receipt,
            currency=opened.contract.terms.currency,
            result=_summed((await self._foreseen(opened))[-len(starts) :]),
            left=0 if listed else len(packs) - len(note.packs),
        )

    @act(ADMIN_ROLES, example="3f2a", words=formatters.reconciled)
    async def answer(self, contract: ContractId) -> answers.Reconciled:
        """Answer the oldest claim by the packs that really moved, and take off what went back."""
        opened = await self._own(contract, pays=True)
        note = await self._answer(opened, next(iter(opened.contract.open), b""))
        if not note.claim and not note.packs:
            raise Conflict("no claim waits, and no pack has gone back", hint=SEE)
        receipt = await self._write(opened, note)
        opened.contract.add(receipt.id, note, by_payer=True)
        return answers.Reconciled(
            receipt=receipt,
            currency=opened.contract.terms.currency,
            result=_shown(opened.contract.answers[-1]),
            left=len(opened.contract.open),
        )

    @act(ADMIN_ROLES, example="3f2a 250.00 --reference CN-1042")
    async def paid(
        self,
        contract: ContractId,
        amount: Annotated[str, Says(help="such as 250.00; -250.00 takes it back", limit=24)],
        *,
        reference: Annotated[
            str, Says(help="the transfer's or credit note's number", limit=64)
        ] = "",
    ) -> Written:
        """Note a payment or a credit note."""
        opened, text = await self._own(contract, pays=True), amount.strip()
        known, currency = opened.contract, opened.contract.terms.currency
        is_back, minor = text.startswith("-"), minor_units(text.removeprefix("-"), currency)
        most = known.paid if is_back else max(0, known.earned - known.paid)
        if not 0 < minor <= most:
            raise Invalid.of("amount", "more than 0, and at most {0}", money_text(most, currency))
        signed = -minor if is_back else minor
        if reference and (reference, signed) in [(e.reference, e.amount) for e in known.payments]:
            raise Conflict("this was booked before")
        note = self._note(opened, Step.PAID, amount=signed, reference=reference)
        return Written(receipt=await self._write(opened, note))

    @act(ADMIN_ROLES, example="3f2a", does="End")
    async def end(self, contract: ContractId) -> Written:
        """End a contract with today, or take back or decline an offer.

        Packs that were received until then can still be claimed.
        """
        opened = await self._own(contract, pays=None, accepted=False)
        self._desk.days.must_be_sure()
        return Written(receipt=await self._write(opened, self._note(opened, Step.END)))

    @act(ADMIN_ROLES, example="3f2a", words=formatters.contracts)
    async def show(self, contract: ContractId | None = None) -> answers.Contracts:
        """Show this facility's contracts: terms, claims, and what is owed since when."""
        rows = [(key, row) for key, row in self._rows() if contract in (None, key)]
        if contract and not rows:
            is_unknown = CONTRACTS.get(self._desk.state(), contract) is None
            raise (NotFound if is_unknown else Denied)("this contract is closed to this device")
        opened = [each for key, row in rows if (each := await self._open(key, row))]
        shown = [await self._contract(each) for each in opened]
        shown.sort(key=lambda each: each.last_day, reverse=True)
        return answers.Contracts(contracts=tuple(shown), closed=len(rows) - len(opened))

    # --- reading and writing ---------------------------------------------------------------

    def _boxes(self, party: bytes) -> list[bytes]:
        state = self._desk.state()
        rows = sorted(MEMBER_TABLE.scan(state), key=lambda each: each[0] != party)
        own = [row.box_key for key, row in rows if not row.revoked and acts_for(state, key, party)]
        return own[: READERS_MAX // 2]

    def _rows(self) -> Iterator[tuple[bytes, ContractRow]]:
        state = self._desk.state()
        for key, row in CONTRACTS.scan(state):
            if any(acts_for(state, self._desk.key, e) for e in (row.payer, row.offer.payee)):
                yield key, row

    async def _open(self, contract: bytes, row: ContractRow) -> _Opened | None:
        state, key = self._desk.state(), unwrap_key(row.offer.readers, self._desk.secrets())
        size = len(row.offer.sealed)
        terms = await self._desk.by_size(size, _terms_of, key, row) if key else None
        if terms is None:
            return None
        pays = self._desk.key != row.offer.payee and acts_for(state, self._desk.key, row.payer)
        notes, known = list(NOTES.scan(state, contract)), Contract(terms)
        opened = [
            (note.number, each.hlc, note_id, each.by_payer, note)
            async for note_id, each in self._desk.paced(notes, 1)
            if (note := decrypt(key, each.sealed, each.author, Note))
        ]
        async for *_, note_id, by_payer, note in self._desk.paced(sorted(opened), 1):
            known.add(note_id, note, by_payer=by_payer)
        return _Opened(
            id=contract,
            key=key,
            payer=row.payer,
            payee=row.offer.payee,
            pays=pays,
            contract=known,
        )

    async def _own(self, contract: bytes, *, pays: bool | None, accepted: bool = True) -> _Opened:
        row = CONTRACTS.get(self._desk.state(), contract)
        opened = await self._open(contract, row) if row else None
        if opened is None:
            raise (NotFound if row is None else Denied)("this contract is closed to this device")
        if pays not in (None, opened.pays):
            raise Invalid("the other party of the contract does that", hint=SEE)
        if accepted and not opened.contract.accepted:
            raise Conflict("these terms were not accepted", hint=SEE)
        return opened

    def _note(self, opened: _Opened, step: Step, **more: Any) -> Note:
        today = self._desk.days.this_day()
        return validated_body(lambda: Note(opened.contract.number + 1, step, today, **more))

    async def _write(self, opened: _Opened, note: Note) -> Receipt:
        sealed = encrypt(opened.key, note, self._desk.key, self._desk.entropy)
        return await self._desk.submit(RebateNote(opened.id, sealed))

    # --- packs against movements -----------------------------------------------------------

    def _movements(self, opened: _Opened) -> Movements:
        return Movements(self._desk, opened.contract, opened.payer, opened.payee)

    async def _siblings(self, opened: _Opened) -> list[Contract]:
        """The parties' other contracts of the same sort: a pack earns under one of them."""
        state, sort = self._desk.state(), opened.contract.terms.is_chargeback
        rows = [
            (key, row)
            for key, row in self._rows()
            if key != opened.id and acts_for(state, row.payer, opened.payer)
            if acts_for(state, row.offer.payee, opened.payee)
        ]
        others = [await self._open(*each) for each in rows]
        return [e.contract for e in others if e and e.contract.terms.is_chargeback == sort]

    async def _unclaimed(self, opened: _Opened) -> AsyncIterator[Pack]:
        movements, terms = self._movements(opened), opened.contract.terms
        granted = self._desk.paced(opened.contract.granted, AT_ONCE)
        taken = {pack async for pack in granted if not movements.went_back(pack)}
        taken.update(*(claim.packs for claim in opened.contract.open.values()))
        for each in await self._siblings(opened):
            taken.update(each.granted, *(claim.packs for claim in each.open.values()))
        since = self._desk.days.begins_ms(max(1, terms.first_day))
        async for found in self._desk.paced(passing(self._desk, [opened.payee], since), AT_ONCE):
            pack = found.gtin, found.serial
            if pack not in taken and not isinstance(movements.judge(pack), Why):
                yield pack

    async def _answer(self, opened: _Opened, claim: bytes) -> Note:
        movements, known = self._movements(opened), opened.contract
        elsewhere = {pack for each in await self._siblings(opened) for pack in each.granted}
        packs = known.open[claim].packs if claim else ()
        claimed, granted = (self._desk.paced(each, AT_ONCE) for each in (packs, known.granted))
        results = [Why.TWICE if e in elsewhere else movements.judge(e) async for e in claimed]
        back = [pack async for pack in granted if movements.went_back(pack)][:RETURNS_MAX]
        return self._note(
            opened, Step.ANSWER, claim=claim, results=tuple(results), packs=tuple(back)
        )

    async def _foreseen(self, opened: _Opened) -> list[answers.Reconciliation]:
        """The answers that the open claims would get here. It changes the contract."""
        found = []
        for claim, note in list(opened.contract.open.items()):
            opened.contract.add(b"", await self._answer(opened, claim), by_payer=True)
            found.append(_shown(opened.contract.answers[-1], note.day))
        return found

    async def _contract(self, opened: _Opened) -> answers.RebateContract:
        desk, known, terms = self._desk, opened.contract, opened.contract.terms
        state = "running" if desk.days.this_day() <= known.last_day else "ended"
        earned, packs, since = known.earned, len(known.granted), known.owed_since
        answered = tuple(map(_shown, known.answers))
        return answers.RebateContract(
            contract=opened.id,
            chargeback=terms.is_chargeback,
            payer=desk.describe(opened.payer),
            payee=desk.describe(opened.payee),
            pays=opened.pays,
            state=state if known.accepted else "withdrawn" if known.withdrawn else "offered",
            first_day=day_text(terms.first_day),
            last_day=day_text(known.last_day),
            currency=terms.currency,
            rates=tuple(self._rates(terms)),
            packs=packs,
            earned=earned,
            paid=known.paid,
            owed=earned - known.paid,
            since=None if since is None else day_text(since),
            answered=answered,
            waiting=tuple(await self._foreseen(opened)),
        )

    def _rates(self, terms: Terms) -> Iterator[answers.ContractRate]:
        for rate in terms.rates:
            product = product_of(self._desk.state(), rate.gtin)
            exact = Decimal(rate.scaled) / (SCALE * 10 ** DECIMALS.get(terms.currency, 2))
            whole = money_text(rate.scaled // SCALE, terms.currency)
            yield answers.ContractRate(
                gtin=rate.gtin,
                name=product.name if product else "",
                customer=self._desk.describe(rate.customer) if rate.customer else None,
                from_packs=rate.from_packs,
                per_pack=f"{exact:f} {terms.currency}" if rate.scaled % SCALE else whole,
            )


def _packs(packs: Iterable[tuple[Pack, Why]]) -> tuple[answers.RefusedPack, ...]:
    return tuple(answers.RefusedPack(gtin=e[0], serial=e[1], why=why.value) for e, why in packs)


def _summed(parts: list[answers.Reconciliation]) -> answers.Reconciliation:
    return answers.Reconciliation(
        day=parts[-1].day,
        packs=sum(each.packs for each in parts),
        amount=sum(each.amount for each in parts),
        refused=tuple(pack for each in parts for pack in each.refused),
        returned=tuple(pack for each in parts for pack in each.returned),
    )


def _shown(answer: Answered, day: int | None = None) -> answers.Reconciliation:
    return answers.Reconciliation(
        day=day_text(answer.day if day is None else day),
        packs=answer.granted,
        amount=answer.amount,
        refused=_packs(answer.refused),
        returned=_packs((pack, Why.RETURNED) for pack in answer.returned),
    )
