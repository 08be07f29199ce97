"""The node itself: what it does now, and any transaction by its type's name or its id."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeAlias

import msgspec

from p2pmed.app.admin.answer_types import TransactionShown
from p2pmed.app.health.observations import as_json, watched_by
from p2pmed.errors import ConfigError, NotFound, Unavailable
from p2pmed.functions.answers import outcome
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF
from p2pmed.functions.wide_parameters import IdOrHex, OneOrMore
from p2pmed.identity.keys import short_id
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.shown_things import Thing
from p2pmed.ledger.state import Verdict
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.outcomes import is_awaited, is_spend, outcome_of, refused_spends
from p2pmed.node.admin.lookup import find_entry_id
from p2pmed.node.status.county_refusals import remedy
from p2pmed.node.status.node_status import Status
from p2pmed.replica.county_sync.device_news import DeviceNews
from p2pmed.replica.maintenance.pruner import keepers
from p2pmed.sentences import say
from p2pmed.values import Value
from p2pmed.wire.faults import in_words
from p2pmed.wire.typed_codes import read_hex

if TYPE_CHECKING:
    from p2pmed.app.admin.devices import Devices
    from p2pmed.node.desk import NodeDesk
    from p2pmed.node.ports import NodePort, OperatorPort

OWN_ROWS: Final = "x/"
"""Before each row of an application's own types."""


class Logs(Value):
    """How many transactions of each device are on this disk."""

    logs: dict[str, int]
    """The number of transactions, by device."""


class Online(Value):
    """Whether the node is on the network."""

    online: bool
    """Whether it is on the network now."""


class Row(Value):
    """What a row holds; ``None`` if there is none."""

    value: bytes | None
    """The row's bytes."""


def _key(name: str, size: int) -> Any:
    """For ``Says.find``: ``size`` bytes, given in hex, as the argument ``name``."""

    def find(desk: Desk, text: str) -> bytes:
        try:
            found = bytes.fromhex(read_hex(text))
        except ValueError:
            found = b""
        if len(found) != size:
            raise ConfigError(
                say("{0}: {1} bytes in hex ({2} digits) are needed", name, size, 2 * size)
            )
        return found

    return find


TransactionDigits: TypeAlias = Annotated[str, Says(help="first digits of the transaction's id")]
Wait: TypeAlias = Annotated[int, Says(option="wait", metavar="S", limit=3_600)]


def _verdicts(desk: NodeDesk) -> Thing | None:
    """The question about this place's own transactions, if one is anchored without a verdict."""
    return desk.asking.verdicts_due()


class Itself:
    """``node.service("itself")``: the node's status, and any transaction by its id."""

    def __init__(self, node: NodePort) -> None:
        self._node = node
        devices: Devices = node.devices  # type: ignore[attr-defined]  # ports know no service
        # Released programs call these three here.
        self.holds = devices.holds
        self.revoke = devices.revoke
        self.replace = devices.replace

    @act(ALL_STAFF, alone=True)
    def status(self) -> Status:
        """Show this computer's status."""
        places = as_json(watched_by(self._node))
        return Status(self._node.status() | ({"places": places} if places else {}))

    @act(ALL_STAFF, alone=True, example="3f2a...", shows=_verdicts)
    def show(self, id: TransactionDigits) -> TransactionShown:
        """Show a transaction's progress and verdict.

        Its envelope and the packs or visits that it names are told, never a sealed body's contents.
        If the county refused what a village had applied, the verdict is the county's.
        """
        from p2pmed.app.verify.proofs.prover import Prover

        answered = self._node.inner.core.kept_answers.beginning_with(read_hex(id))
        entry_id = find_entry_id(self._node, id, also=answered)
        if (absent := self._absent(entry_id)) is not None:
            return TransactionShown(absent)
        receipt = self._node.receipt(entry_id)
        entry = self._node.find(receipt.id)
        assert entry is not None
        envelope, body, reported = entry.envelope, self._node.body(entry), outcome(receipt)
        here = receipt.verdict_here
        is_passed = here.applied or here.code == Rejection.CARRIED
        by_county = self._node.desk.county_verdict(entry, here) if is_passed else None
        if (judged := self._judged_with_anchor(entry)) and judged.code != Rejection.CARRIED:
            by_county = judged
        if is_passed and (refused := by_county or Prover(self._node).refusal(entry)):
            reported |= {
                "verdict": refused.code,
                "contradicts": refused.other.hex() or None,
                "meaning": self._node.meaning(refused.code),
                "refused_by": "county",
                "verdict_here": here.code,
                "do": remedy(self._node, entry, refused.code),
            }
        elif judged:
            reported["meaning"] = say("The county has judged it, and did not refuse it.")
        reported |= {
            "kind": envelope.kind,
            "author": entry.author.hex(),
            "seq": entry.seq,
            "wall": envelope.wall,
            "hlc": envelope.hlc,
            "subject": envelope.subject.hex() or None,
            "refs": [ref.hex() for ref in envelope.refs],
            "bytes": len(entry.raw),
            "names": [name for each in self._node.applications for name in each.names_in(body)],
        }
        return TransactionShown(reported)

    def _judged_with_anchor(self, entry: Entry) -> Verdict | None:
        """At a county, its refusal of a village's spend, or ``carried`` if it has taken that.

        ``None`` for any other entry, and until the village's block is anchored.
        """
        core, envelope = self._node.inner.core, entry.envelope
        if not core.component(DeviceNews).is_county or core.home is None:
            return None
        state, first = core.home.chain.state, core.home.chain.verdict_of(entry)
        if first is None or first.code != Rejection.CARRIED or not core.is_anchored(entry):
            return None
        is_open = is_awaited(state, entry.id) or outcome_of(state, entry.id) is not None
        if is_open or not is_spend(core.registry.find(envelope.kind, envelope.kind_version)):
            return None
        return refused_spends(state, entry.author, entry.id).get(entry.id, first)

    def _absent(self, entry_id: bytes) -> dict[str, Any] | None:
        """What is known of a transaction whose id alone is here; ``None`` if that is not so."""
        logs, home = self._node.inner.core.logs, self._node.inner.core.home
        place = logs.place(entry_id)
        if place is None or home is None or logs.entry(*place) or logs.id_at(*place) != entry_id:
            return None
        kept_by = keepers(home.epoch, entry_id, self._node.inner.shell.config.retention.keepers)
        return {
            "id": entry_id.hex(),
            "level": "final",
            "here": "its id only: pruned, or still to be fetched",
            "author": place[0].author.hex(),
            "seq": place[1],
            "kept_by": [self._node.desk.describe(key).name or short_id(key) for key in kept_by],
        }

    @act(ALL_STAFF, typed=False)
    def logs(self) -> Logs:
        """How many transactions of each device are on this disk."""
        held: dict[str, int] = {}
        for log_key, next_seq in self._node.inner.core.logs.frontier():
            device = log_key.author.hex()
            held[device] = held.get(device, 0) + next_seq
        return Logs(held)

    @act(ADMIN_ROLES, alone=True, example="off", does="Save")
    def online(self, on: Annotated[bool, Says(help="off is as pulling its cable")]) -> Online:
        """Take a running node off the network, or back."""
        self._node.inner.shell.set_online(on)
        return Online(self._node.inner.shell.online)

    @act(
        ADMIN_ROLES,
        alone=True,
        example='drug.recall \'{"gtin": "09506000134352", "lot": "L1", "reason": "mould"}\'',
        reads_to="decide",
    )
    async def submit(
        self,
        kind: Annotated[str, Says(help="its type's name, such as drug.recall", limit=64)],
        fields: Annotated[
            dict[str, Any],
            Says(form="json", metavar="FIELDS", help='its fields as JSON; bytes are "hex:..."'),
        ],
        *,
        patient: Annotated[
            IdOrHex,
            Says(help="the patient's pseudonym in hex", find=_key("patient", 16), metavar="HEX"),
        ] = b"",
        version: Annotated[int, Says(help="the transaction type's version")] = 1,
        refs: Annotated[
            OneOrMore[bytes],
            Says(
                help="id of a transaction that it follows from",
                find=_key("refs", 32),
                metavar="HEX",
            ),
        ] = (),
    ) -> Receipt:
        """Write any registered transaction."""
        known = self._node.inner.core.registry.find(kind, version)
        if known is None:
            raise NotFound(say("no transaction type {0} is registered here", repr(kind)))
        try:
            body = msgspec.convert(_by_position(fields, known.body), known.body, dec_hook=_refuse)
        except msgspec.ValidationError as error:
            raise ConfigError(say("{0}: {1}", kind, in_words(str(error), known.body))) from None
        return await self._node.submit(body, patient=patient, refs=refs)


def _by_position(fields: Mapping[str, Any], body: type[Any]) -> list[Any]:
    """Fields by name, as the array that an array-like Struct is."""
    known = msgspec.structs.fields(body)
    unknown = sorted(set(fields) - {field.name for field in known})
    if unknown:
        raise ConfigError(
            say("no field {0}; there are {1}", repr(unknown[0]), ", ".join(f.name for f in known))
        )
    values = []
    for field in known:
        if field.name in fields:
            values.append(_unhex(fields[field.name]))
        elif field.default is not msgspec.NODEFAULT:
            values.append(field.default)
        else:
            raise ConfigError(say("the field {0} is missing", repr(field.name)))
    return values


def _unhex(value: Any) -> Any:
    """Bytes are written ``hex:...`` in JSON."""
    if isinstance(value, str) and value.startswith("hex:"):
        try:
            return bytes.fromhex(value[4:])
        except ValueError:
            raise ConfigError("a value that begins with hex: and is not hex") from None
    if isinstance(value, list):
        return [_unhex(item) for item in value]
    return value


def _refuse(kind: type[Any], value: Any) -> Any:
    raise ConfigError(say("a {0} cannot be given as JSON", kind.__name__))


class Rows:
    """``node.service("rows")``: rows of an application's own transaction types.

    Rule: only rows below ``x/`` are told; what others mean is for the functions that write them.
    """

    def __init__(self, node: OperatorPort) -> None:
        self._node = node

    @act(ALL_STAFF, typed=False)
    async def read(
        self,
        key: Annotated[str, Says(help="the row's key, which begins with x/", limit=256)],
        *,
        wait_s: Annotated[Wait, Says(help="the most seconds to wait")] = 0,
    ) -> Row:
        """One row of the certified state, as the mesh decided it.

        With ``wait_s`` the read is linearizable: it shows whatever was final anywhere when it was
        asked, or fails after so many seconds without a quorum in reach.
        """
        if not key.startswith(OWN_ROWS):
            raise ConfigError.of("key", "a row that begins with {0} is needed", OWN_ROWS)
        if wait_s:
            try:
                await self._node.read_barrier(timeout=wait_s)
            except TimeoutError:
                raise Unavailable(
                    say("no quorum confirmed the read within {0} s", wait_s),
                    hint="it needs a majority of the validators in reach",
                ) from None
        return Row(self._node.final_state().get(key.encode()))
