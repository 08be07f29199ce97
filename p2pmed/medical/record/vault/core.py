"""A vault's inside: the secrets of one session, and what may be done with them.

Rule of this file: pure, and closed until ``Begin`` opened a staff member's file. It unwraps what
it is given, derives, wraps to others and signs; no answer holds a key that opens more than one
record (``messages.py``). Each person who signs in gets a vault of their own.

What it cannot do: judge whether a reading is allowed. Leave is asked by the gateway
(``medical/record/access/opener.py``) each time; the vault makes sure that nothing is left when it
ends.
"""

from __future__ import annotations

from collections import Counter, OrderedDict
from collections.abc import Callable
from functools import partial
from typing import Any, Final

from p2pmed.engine import Entropy
from p2pmed.errors import (
    Closed,
    ConfigError,
    Conflict,
    DecodeError,
    Denied,
    Invalid,
    InvalidTransaction,
    LocalProtocolError,
    Locked,
    NotFound,
    P2pmedError,
    Unavailable,
)
from p2pmed.identity import joint, sealing, staff
from p2pmed.medical.record.keys.category_keys import HANDLE_BYTES, CategoryKey, KeptRow
from p2pmed.medical.record.keys.category_locks import HEAD_BYTES, Lock, part_lock, part_locked
from p2pmed.medical.record.keys.keyring import DOMAIN as KEYS_DOMAIN
from p2pmed.medical.record.keys.keyring import KeyRing
from p2pmed.medical.record.keys.wraps import (
    FACILITY_DOMAIN,
    INDEX_PURPOSE,
    SHARE_DOMAIN,
    wrap_facility_secrets,
)
from p2pmed.medical.record.vault import messages as m
from p2pmed.sentences import packed
from p2pmed.wire import cbor, codec
from p2pmed.wire.hashing import labelled_digest

KEYS_MAX: Final = 262_144
"""Keys open in one session; beyond it, rings of which no key was used for longest are dropped."""
OWN_PURPOSES: Final = (INDEX_PURPOSE,)
"""Purpose prefixes of the node's own keys, which it holds for the whole session."""
OWN_MAX: Final = 65_536
BOXES_MAX: Final = 4_096
CONTEXT_MAX: Final = 16
KEPT: Final = frozenset({KEYS_DOMAIN, FACILITY_DOMAIN, SHARE_DOMAIN, staff.DOMAIN})
"""What is wrapped for these stays in the vault."""

ERRORS: Final[dict[str, type[P2pmedError]]] = {
    kind.__name__: kind
    for kind in (
        Closed,
        ConfigError,
        Conflict,
        Invalid,
        NotFound,
        Unavailable,
        DecodeError,
        Denied,
        InvalidTransaction,
        LocalProtocolError,
        Locked,
    )
}
"""What a vault may refuse with; the name travels."""


class VaultCore:
    """One session's secrets; ``answer`` is all there is to it."""

    def __init__(self, entropy: Entropy, *, memory_locked: bool = False) -> None:
        self._entropy = entropy
        self._memory_locked = memory_locked
        self._blind = entropy.token(32)
        self._opened: staff.OpenedStaff | None = None
        self._file = b""
        self._device = b""
        self._boxes: dict[bytes, bytes] = {}
        self._lent: Counter[bytes] = Counter()
        """How often each box was lent that is not the session's own."""
        self._keys: OrderedDict[bytes, bytes] = OrderedDict()
        self._own: dict[bytes, bytes] = {}
        """Keys that are not dropped, however many patients are opened meanwhile."""
        self._fellows: dict[bytes, tuple[bytes, ...]] = {}
        """The ring of a key: who uses one of them has a hand on all."""
        self._does: dict[type[Any], Callable[[Any], m.Answer]] = {
            m.OpenKeys: self._open_keys,
            m.MakeKeys: self._make_keys,
            m.OpenLocked: self._open_locked,
            m.WrapKeys: self._wrap_keys,
            m.Derive: self._derive,
            m.Mac: self._mac,
            m.SealKey: self._seal_key,
            m.MacSealed: self._mac_sealed,
            m.Unwrap: self._unwrap,
            m.Agree: self._agree,
            m.SharedSecrets: self._shared_secrets,
            m.OpenFacility: self._open_facility,
            m.MakeFacility: self._make_facility,
            m.Lend: self._lend,
            m.TakeBack: self._take_back,
            m.Sign: self._sign,
            m.AddStaff: self._add_staff,
            m.NewPassphrase: self._new_passphrase,
            m.NewPin: self._new_pin,
            m.TakeKey: self._take_key,
            m.OpenTogether: self._open_together,
            m.GivePartials: self._give_partials,
            m.DropKeys: self._drop_keys,
            m.ForgetPerson: self._forget_person,
        }

    def __repr__(self) -> str:
        return f"<VaultCore of {len(self._keys)} keys>"

    def answer(self, request: m.VaultRequest) -> m.Answer:
        """What is asked for, or ``Failed``; nothing is raised but faults of our own."""
        try:
            if isinstance(request, m.Begin):
                return self._begin(request)
            if not self._device:
                raise Locked("nobody has unlocked this vault")
            return self._does[type(request)](request)
        except tuple(ERRORS.values()) as error:
            name = next(kind.__name__ for kind in type(error).__mro__ if kind.__name__ in ERRORS)
            parts = packed(error.sentence)
            return m.Failed(error=name, text=str(error), hint=str(error.hint), parts=parts)

    # --- the session ------------------------------------------------------------------------

    def _begin(self, request: m.Begin) -> m.Answer:
        if self._device:
            raise LocalProtocolError("this vault is somebody's already")
        opened = staff.open_staff(
            request.file,
            request.words,
            device=request.device,
            pepper=request.pepper,
            by_pin=request.by_pin,
        )
        file = staff.read_staff(request.file)
        self._opened, self._file, self._device = opened, request.file, request.device
        publics = tuple(self._hold(box) for box in opened.boxes)
        return m.Begun(
            person=file.person,
            name=file.name,
            anonymous=file.anonymous,
            boxes=publics,
            pin_pepper=b"" if request.by_pin else opened.pin_pepper,
            person_box=self._hold(opened.keys.box_secret),
            memory_locked=self._memory_locked,
        )

    def _session(self) -> staff.OpenedStaff:
        if self._opened is None:
            raise Locked("nobody has unlocked this vault")
        return self._opened

    def _forget_person(self, request: m.ForgetPerson) -> m.Answer:
        self._boxes.pop(sealing.public_key_id(self._session().keys.box_public), None)
        self._opened, self._file = None, b""
        return m.Data(b"")

    def _hold(self, secret: bytes) -> bytes:
        public = sealing.box_public(secret)
        self._boxes[sealing.public_key_id(public)] = secret
        if len(self._boxes) > BOXES_MAX:
            raise LocalProtocolError("too many boxes in one session", hint="lock and unlock again")
        return public

    def _box(self, name: bytes) -> bytes:
        secret = self._boxes.get(name)
        if secret is None:
            raise Denied("that secret is not in this vault")
        return secret

    # --- patients' keys -----------------------------------------------------------------------

    def _keep(self, key: bytes) -> bytes:
        handle = labelled_digest("vault key", self._blind + key)[:HANDLE_BYTES]
        self._keys[handle] = key
        self._keys.move_to_end(handle)
        while len(self._keys) > KEYS_MAX:
            self._fellows.pop(self._keys.popitem(last=False)[0], None)
        return handle

    def _key(self, handle: bytes) -> bytes:
        key = self._own.get(handle) or self._keys.get(handle)
        if key is None:
            raise Denied("that key is not open any more", hint="ask for it again")
        for fellow in self._fellows.get(handle, (handle,)):
            if fellow in self._keys:
                self._keys.move_to_end(fellow)
        return key

    def _rows(self, ring: KeyRing) -> m.Rows:
        rows = tuple(
            KeptRow(
                key.category,
                key.epoch,
                key.key_id,
                self._keep(key.key) if key.key else b"",
                key.locked,
            )
            for key in ring
        )
        handles = tuple(row.handle for row in rows if row.handle)
        self._fellows.update(dict.fromkeys(handles, handles))
        return m.Rows(rows)

    def _open_keys(self, request: m.OpenKeys) -> m.Answer:
        ring = KeyRing.open(
            request.wrapped,
            self._box(request.box),
            patient=request.patient,
            network=request.network,
            purpose=request.purpose,
        )
        if request.purpose.startswith(OWN_PURPOSES) and len(self._own) < OWN_MAX:
            self._own |= {self._keep(each.key): each.key for each in ring if each.key}
        return self._rows(ring)

    def _make_keys(self, request: m.MakeKeys) -> m.Answer:
        locks: dict[Any, Lock] = {
            category: part_lock(head)
            for category, head in zip(request.categories, request.locks, strict=False)
            if len(head) == HEAD_BYTES
        }
        ring = KeyRing.generate(
            request.patient,
            self._entropy,
            categories=request.categories,
            epoch=request.epoch,
            locks=locks,
        )
        return self._rows(ring)

    def _take_key(self, request: m.TakeKey) -> m.Answer:
        return m.Data(self._keep(request.key))

    def _open_locked(self, request: m.OpenLocked) -> m.Answer:
        lock, sealed = part_locked(request.locked)
        return m.Data(
            self._keep(lock.open(sealed, request.secret, request.patient, request.key_id))
        )

    def _wrap_keys(self, request: m.WrapKeys) -> m.Answer:
        ring = KeyRing(request.patient, [self._held(row) for row in request.rows])
        wrapped = ring.wrap(request.key, network=request.network, purpose=request.purpose)
        return m.Data(wrapped.wrapped)

    def _held(self, row: KeptRow) -> CategoryKey:
        lock, sealed = part_locked(row.locked) if row.locked else (None, b"")
        return CategoryKey(
            category=row.category,
            epoch=row.epoch,
            key_id=row.key_id,
            key=b"" if lock else self._key(row.handle),
            lock=lock,
            sealed=sealed,
        )

    def _derive(self, request: m.Derive) -> m.Answer:
        key = self._key(request.handle)
        return m.Many(tuple(sealing.derive_all(key, request.uses)))

    def _mac(self, request: m.Mac) -> m.Answer:
        return m.Many(tuple(sealing.macs(self._key(request.handle), request.messages)))

    def _seal_key(self, request: m.SealKey) -> m.Answer:
        """The nonce is derived from both keys, so that a view is the same when it is rebuilt."""
        under, key = self._sealing_key(request.box), self._key(request.handle)
        nonce = labelled_digest("sealed key nonce", under + key)[: sealing.NONCE_BYTES]
        return m.Data(nonce + sealing.seal(under, nonce, key, b""))

    def _mac_sealed(self, request: m.MacSealed) -> m.Answer:
        nonce, sealed = request.sealed[: sealing.NONCE_BYTES], request.sealed[sealing.NONCE_BYTES :]
        key = sealing.open_sealed(self._sealing_key(request.box), nonce, sealed, b"")
        return m.Data(sealing.macs(key, [request.message])[0])

    def _sealing_key(self, box: bytes) -> bytes:
        return labelled_digest("sealed key", self._box(box))

    # --- emergencies --------------------------------------------------------------------------

    def _share(self, share: m.OwnShare, public: bytes, network: bytes) -> bytes:
        context = (network, public, bytes([share.point]))
        box = self._box(share.box)
        return sealing.unwrap(box, share.wrapped, domain=SHARE_DOMAIN, context=context)

    def _open_together(self, request: m.OpenTogether) -> m.Answer:
        """The wrap is opened in here: outside, what others gave is not enough."""
        holders: dict[int, Callable[[bytes], bytes]] = {
            point: partial(_already, given) for point, given in request.given
        }
        for share in request.shares:
            holders[share.point] = partial(
                joint.partial, self._share(share, request.public, request.network)
            )
        ring = KeyRing.open(
            request.wrapped,
            joint.JointSecret(request.public, holders),
            patient=request.patient,
            network=request.network,
            purpose=request.purpose,
        )
        return self._rows(ring)

    def _give_partials(self, request: m.GivePartials) -> m.Answer:
        share = self._share(request.share, request.public, request.network)
        return m.Many(tuple(joint.partial(share, each) for each in request.ephemerals))

    def _drop_keys(self, request: m.DropKeys) -> m.Answer:
        for handle in request.handles:
            self._keys.pop(handle, None)
            self._own.pop(handle, None)
            self._fellows.pop(handle, None)
        return m.Data(b"")

    # --- boxes --------------------------------------------------------------------------------

    def _unwrap(self, request: m.Unwrap) -> m.Answer:
        if request.domain in KEPT:
            raise Denied("keys of that kind do not leave the vault")
        context = cbor.decode(request.context)
        if not isinstance(context, list) or len(context) > CONTEXT_MAX:
            raise DecodeError("a wrap's context that is no short list")
        box = self._box(request.box)
        return m.Data(sealing.unwrap(box, request.wrapped, domain=request.domain, context=context))

    def _agree(self, request: m.Agree) -> m.Answer:
        return m.Data(sealing.agree(self._box(request.box), request.other, request.purpose))

    def _shared_secrets(self, request: m.SharedSecrets) -> m.Answer:
        return m.Many(
            tuple(joint.shared_secret(self._box(request.box), e) for e in request.ephemerals)
        )

    def _open_facility(self, request: m.OpenFacility) -> m.Answer:
        context = (request.network, request.place, str(request.epoch))
        joined = sealing.unwrap(
            self._box(request.box), request.wrapped, domain=FACILITY_DOMAIN, context=context
        )
        found = [joined[at : at + 32] for at in range(0, len(joined), 32)]
        if not found or any(len(each) != 32 for each in found):
            raise DecodeError("a facility's keys that are none")
        return m.Many(tuple(self._hold(each) for each in found))

    def _make_facility(self, request: m.MakeFacility) -> m.Answer:
        secret = self._entropy.token(32)
        secrets = [secret, *(self._box(name) for name in request.older)]
        public = self._hold(secret)
        wraps = [
            wrap_facility_secrets(
                secrets, device, network=request.network, place=request.place, epoch=request.epoch
            ).wrapped
            for device in request.devices
        ]
        return m.Many((public, *wraps))

    def _lend(self, request: m.Lend) -> m.Answer:
        publics = []
        for secret in request.secrets:
            name = sealing.public_key_id(sealing.box_public(secret))
            if name not in self._boxes or name in self._lent:
                self._lent[name] += 1
            publics.append(self._hold(secret))
        return m.Many(tuple(publics))

    def _take_back(self, request: m.TakeBack) -> m.Answer:
        for name in request.boxes:
            self._lent[name] -= 1
            if self._lent[name] == 0:  # below it: the session's own
                self._boxes.pop(name, None)
            if self._lent[name] <= 0:
                del self._lent[name]
        return m.Data(b"")

    # --- the person, and other people ---------------------------------------------------------

    def _sign(self, request: m.Sign) -> m.Answer:
        word = self._session().keys.countersign(request.network, request.purpose, request.digest)
        return m.Data(codec.encode(word))

    def _add_staff(self, request: m.AddStaff) -> m.Answer:
        return m.Data(
            staff.make_staff(
                request.name,
                request.words,
                boxes=self._session().boxes,
                device=self._device,
                pepper=request.pepper,
                created_ms=request.created_ms,
                entropy=self._entropy,
                cost=request.cost,
            )
        )

    def _new_passphrase(self, request: m.NewPassphrase) -> m.Answer:
        self._file = staff.with_passphrase(
            self._file,
            request.words,
            self._session(),
            pepper=request.pepper,
            entropy=self._entropy,
            cost=request.cost,
        )
        return m.Data(self._file)

    def _new_pin(self, request: m.NewPin) -> m.Answer:
        if request.pin:
            self._file = staff.with_pin(
                self._file, request.pin, self._session(), entropy=self._entropy, cost=request.cost
            )
        else:
            self._file = staff.without_pin(self._file)
        return m.Data(self._file)


def _already(given: bytes, ephemeral: bytes) -> bytes:
    """What somebody else's share gave for the one wrap that is being opened."""
    return given
