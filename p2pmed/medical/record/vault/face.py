"""A vault as the node sees it, wherever its inside runs: a ``Keeper`` of patients' keys.

Rule of this file: methods in, one question each, an answer or the error that the vault named.
Calls block for as long as the vault computes (a tenth of a millisecond; 0.1 s where words are
stretched, which callers put in a thread). ``ask`` may be called from several threads.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TypeVar

from p2pmed.engine import Entropy
from p2pmed.errors import InvariantError, Locked
from p2pmed.identity.key_stretching import Cost
from p2pmed.identity.persons import Countersignature
from p2pmed.identity.sealing import public_key_id
from p2pmed.medical.record.keys.category_keys import Category, KeptRow
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.record.vault import messages as m
from p2pmed.medical.record.vault.core import ERRORS, VaultCore
from p2pmed.sentences import unpacked
from p2pmed.values import Redacted
from p2pmed.wire import cbor, codec

A = TypeVar("A")


class KeptBox(Redacted, eq=False):
    """An X25519 secret in a vault: a ``sealing.BoxSecret``."""

    vault: Vault
    public: bytes
    """X25519 public key (32 bytes)."""

    def unwrap(self, wrapped: bytes, *, domain: str, context: Sequence[bytes | str]) -> bytes:
        """As ``sealing.unwrap``; refuses what must stay in the vault."""
        return self.vault.unwrap(
            public_key_id(self.public), wrapped, domain=domain, context=context
        )

    def open_keys(
        self, wrapped: bytes, network: bytes, patient: bytes, purpose: str
    ) -> list[KeptRow]:
        """A patient's keys that are wrapped to it; they stay in the vault."""
        return self.vault.open_keys(public_key_id(self.public), wrapped, network, patient, purpose)


class KeptTogether(Redacted, kw_only=True, eq=False):
    """An emergency key that nobody holds: opened by shares in a vault and what others gave."""

    vault: Vault
    public: bytes
    """X25519 public key (32 bytes)."""
    shares: tuple[m.OwnShare, ...]
    given: Mapping[bytes, tuple[tuple[int, bytes], ...]]
    """Points and partials by the ephemeral key of the wrap they are for."""

    def open_keys(
        self, wrapped: bytes, network: bytes, patient: bytes, purpose: str
    ) -> list[KeptRow]:
        """A patient's keys that are wrapped to it; they stay in the vault."""
        given = self.given.get(ephemeral_of(wrapped), ())
        return self.vault.open_together(self, given, wrapped, network, patient, purpose)


class Vault:
    """One session's vault. ``end`` closes it for good; afterwards everything is ``Locked``."""

    def __init__(
        self,
        query: Callable[[m.VaultRequest], m.Answer],
        *,
        end: Callable[[], None] = lambda: None,
        has_died: Callable[[], bool] = lambda: False,
    ) -> None:
        self._call_vault = query
        self._end = end
        self._has_died = has_died
        self._over = False

    def __repr__(self) -> str:
        return f"<Vault {'ended' if self._over else 'open'}>"

    def end(self) -> None:
        """Let nothing of it be left; safe to call again."""
        self._over = True
        self._end()
        self._call_vault = _ended

    @property
    def ended(self) -> bool:
        """Whether ``end`` was called."""
        return self._over

    @property
    def has_died(self) -> bool:
        """Whether the vault's process has ended, and the keys with it."""
        return self._has_died()

    def _put(self, request: m.VaultRequest, kind: type[A]) -> A:
        answer = self._call_vault(request)
        if isinstance(answer, m.Failed):
            said = unpacked(answer.parts, answer.text)
            raise ERRORS.get(answer.error, Locked)(said, hint=answer.hint)
        if not isinstance(answer, kind):
            raise InvariantError("the vault answered another question")
        return answer

    def begin(
        self, file: bytes, passphrase: str, *, device: bytes, pepper: bytes, by_pin: bool = False
    ) -> m.Begun:
        """Open a staff member's file; takes 0.1 s. Raises ``Locked`` or ``ConfigError``."""
        request = m.Begin(file=file, words=passphrase, device=device, pepper=pepper, by_pin=by_pin)
        return self._put(request, m.Begun)

    # --- medical.category_keys.Keeper -------------------------------------------------------

    def open_keys(
        self, box: bytes, wrapped: bytes, network: bytes, patient: bytes, purpose: str
    ) -> list[KeptRow]:
        """See ``Keeper.open_keys``."""
        request = m.OpenKeys(box, wrapped, network, patient, purpose)
        return list(self._put(request, m.Rows).rows)

    def make_keys(
        self, patient: bytes, categories: Sequence[Category], epoch: int, locks: Sequence[bytes]
    ) -> list[KeptRow]:
        """See ``Keeper.make_keys``."""
        request = m.MakeKeys(patient, tuple(categories), epoch, tuple(locks))
        return list(self._put(request, m.Rows).rows)

    def take_key(self, key: bytes) -> bytes:
        """See ``Keeper.take_key``."""
        return self._put(m.TakeKey(key), m.Data).data

    def open_locked(self, patient: bytes, key_id: bytes, locked: bytes, secret: bytes) -> bytes:
        """See ``Keeper.open_locked``."""
        return self._put(m.OpenLocked(patient, key_id, locked, secret), m.Data).data

    def wrap_keys(
        self, rows: Sequence[KeptRow], key: bytes, network: bytes, patient: bytes, purpose: str
    ) -> bytes:
        """See ``Keeper.wrap_keys``."""
        return self._put(m.WrapKeys(tuple(rows), key, network, patient, purpose), m.Data).data

    def derive(self, handle: bytes, uses: Sequence[tuple[bytes, bytes]]) -> list[bytes]:
        """See ``Keeper.derive``."""
        found: list[bytes] = []
        for at in range(0, len(uses), m.MANY_MAX):
            found += self._put(m.Derive(handle, tuple(uses[at : at + m.MANY_MAX])), m.Many).items
        return found

    def mac(self, handle: bytes, message: bytes) -> bytes:
        """``mac_all`` of one message."""
        return self.mac_all(handle, [message])[0]

    def mac_all(self, handle: bytes, messages: Sequence[bytes]) -> list[bytes]:
        """See ``Keeper.mac_all``."""
        found: list[bytes] = []
        for at in range(0, len(messages), m.MANY_MAX):
            found += self._put(m.Mac(handle, tuple(messages[at : at + m.MANY_MAX])), m.Many).items
        return found

    def seal_key(self, box: bytes, handle: bytes) -> bytes:
        """A key for ``mac_sealed``, which any vault that has ``box`` can use."""
        return self._put(m.SealKey(box, handle), m.Data).data

    def mac_sealed(self, box: bytes, sealed: bytes, message: bytes) -> bytes:
        """``mac`` under what ``seal_key`` gave. Raises ``Denied`` or ``DecodeError``."""
        return self._put(m.MacSealed(box, sealed, message), m.Data).data

    def drop(self, handles: Iterable[bytes]) -> None:
        """Forget keys by their handles."""
        several = list(handles)
        for at in range(0, len(several), m.MANY_MAX):
            self._put(m.DropKeys(tuple(several[at : at + m.MANY_MAX])), m.Data)

    def forget_person(self) -> None:
        """Drop the personal keys of whoever opened it; records still open."""
        self._put(m.ForgetPerson(), m.Data)

    # --- emergencies ------------------------------------------------------------------------

    def open_together(
        self,
        key: KeptTogether,
        given: Sequence[tuple[int, bytes]],
        wrapped: bytes,
        network: bytes,
        patient: bytes,
        purpose: str,
    ) -> list[KeptRow]:
        """The keys wrapped to an emergency key. Raises ``Denied`` if the shares are too few."""
        request = m.OpenTogether(
            key.public, key.shares, tuple(given), wrapped, network, patient, purpose
        )
        return list(self._put(request, m.Rows).rows)

    def give_partials(
        self, public: bytes, share: m.OwnShare, network: bytes, ephemerals: Sequence[bytes]
    ) -> list[bytes]:
        """What a share here gives for each wrap, at most ``MANY_MAX``; it opens these only."""
        request = m.GivePartials(public, share, network, tuple(ephemerals))
        return list(self._put(request, m.Many).items)

    # --- boxes ------------------------------------------------------------------------------

    def unwrap(
        self, box: bytes, wrapped: bytes, *, domain: str, context: Sequence[bytes | str]
    ) -> bytes:
        """What is wrapped to a box here. Raises ``Denied`` or ``DecodeError``."""
        plain = [str(part) if isinstance(part, str) else part for part in context]
        return self._put(m.Unwrap(box, wrapped, domain, cbor.encode(plain)), m.Data).data

    def agree(self, box: bytes, other: bytes, purpose: bytes) -> bytes:
        """As ``sealing.agree``, by a box here. Raises ``Denied``."""
        return self._put(m.Agree(box, other, purpose), m.Data).data

    def shared_secrets(self, box: bytes, ephemerals: Sequence[bytes]) -> dict[bytes, bytes]:
        """Derive the secret that opens each wrap to ``box``, by the wrap's ephemeral key."""
        whole = tuple(each for each in ephemerals if len(each) == 32)
        secrets = self._put(m.SharedSecrets(box, whole), m.Many).items
        return {name: secret for name, secret in zip(whole, secrets, strict=True) if secret}

    def kept(self, publics: Iterable[bytes]) -> dict[bytes, KeptBox]:
        """Boxes by ``public_key_id``, for those of ``publics`` that are here."""
        return {public_key_id(public): KeptBox(self, public) for public in publics}

    def open_facility(
        self, box: bytes, wrapped: bytes, *, network: bytes, place: str, epoch: int
    ) -> list[bytes]:
        """Take in a facility's secrets; their public halves, the newest first."""
        request = m.OpenFacility(box, wrapped, network, place, epoch)
        return list(self._put(request, m.Many).items)

    def make_facility(
        self,
        older: Sequence[bytes],
        devices: Sequence[bytes],
        *,
        network: bytes,
        place: str,
        epoch: int,
    ) -> tuple[bytes, tuple[WrappedKeys, ...]]:
        """A facility's new key: the public half, and the wraps to ``devices``.

        ``older`` are ``public_key_id`` of secrets that are handed on, the newest first.
        """
        request = m.MakeFacility(tuple(older), tuple(devices), network, place, epoch)
        public, *wraps = self._put(request, m.Many).items
        pairs = zip(devices, wraps, strict=True)
        return public, tuple(
            WrappedKeys(grantee=public_key_id(key), wrapped=wrap) for key, wrap in pairs
        )

    def lend(self, secrets: Iterable[bytes]) -> list[bytes]:
        """Take in the secrets of a card on the table; their public halves."""
        return list(self._put(m.Lend(tuple(secrets)), m.Many).items)

    def take_back(self, boxes: Iterable[bytes]) -> None:
        """Forget the secrets of a card (by ``public_key_id``), once for each loan of them."""
        self._put(m.TakeBack(tuple(boxes)), m.Data)

    # --- people -----------------------------------------------------------------------------

    def countersign(self, network: bytes, purpose: str, digest: bytes) -> Countersignature:
        """The word of the person whose session it is: ``PersonKeys.countersign``."""
        raw = self._put(m.Sign(network, purpose, digest), m.Data).data
        return codec.decode(raw, Countersignature)

    def add_staff(
        self, name: str, passphrase: str, *, pepper: bytes, created_ms: int, cost: Cost
    ) -> bytes:
        """A new person's file on this device; takes 0.1 s. Raises ``ConfigError``."""
        return self._put(m.AddStaff(name, passphrase, pepper, created_ms, cost), m.Data).data

    def new_passphrase(self, passphrase: str, *, pepper: bytes, cost: Cost) -> bytes:
        """This person's file under another passphrase. Raises ``ConfigError``."""
        return self._put(m.NewPassphrase(passphrase, pepper, cost), m.Data).data

    def new_pin(self, pin: str, *, cost: Cost) -> bytes:
        """This person's file with another PIN, or empty for none. Raises ``ConfigError``."""
        return self._put(m.NewPin(pin, cost), m.Data).data


def ephemeral_of(wrapped: bytes) -> bytes:
    """The sender's ephemeral key (32 bytes) of a wrap."""
    return wrapped[1:33]


def inside(entropy: Entropy) -> Vault:
    """A vault in this very process: for tests, and for programs that embed a node."""
    return Vault(VaultCore(entropy).answer)


def _ended(request: m.VaultRequest) -> m.Answer:
    return m.Failed("Locked", "the session is over", "unlock again: `p2pmed unlock`")
