"""``node.views``: opens the two databases of views, and keeps them up to date for whoever asks.

``views.db`` has the views of records. It is encrypted by SQLCipher under a key that is wrapped to
the device, so it opens in any staff member's session and never while the node is locked. Without
SQLCipher its tables are in memory until the session ends. ``public-views.db`` has the views of the
ledger's state and of transactions, in clear.
"""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import logging
import sqlite3
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from p2pmed.aio.loop_yield import next_tick, yield_to_loop
from p2pmed.aio.write_locks import without_write_lock
from p2pmed.errors import INPUT_ERRORS, DecodeError, Denied, Locked, P2pmedError, StorageError
from p2pmed.functions.hooks import load
from p2pmed.functions.purposes import scope
from p2pmed.functions.views import Row, View
from p2pmed.identity.sealing import public_key_id, wrap
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.partly import or_later, pass_over
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.record.access.role_limit import require_role_for
from p2pmed.medical.record.erasure_rules import ShredReceipt
from p2pmed.medical.record.patients import patient_row
from p2pmed.medical.runtime.erasure import IN_VIEWS
from p2pmed.medical.runtime.views import log_follower, state, transactions
from p2pmed.medical.runtime.views.log_follower import Follower
from p2pmed.medical.runtime.views.state import StateView
from p2pmed.medical.runtime.views.store import Store, delete_files, errors, is_damage, sqlcipher
from p2pmed.medical.runtime.views.transactions import TransactionView
from p2pmed.medical.runtime.views.view_feeder import PATIENTS_MAX, Batch
from p2pmed.node.functions import all_functions
from p2pmed.request import change, current_request
from p2pmed.storage.files import replace_file
from p2pmed.wire import codec
from p2pmed.world import Space, rows_under

if TYPE_CHECKING:
    from p2pmed.medical.access_context import Viewed

log = logging.getLogger("p2pmed.node")

SEALED: Final = "views.db"
KEY: Final = "views.key"
PUBLIC: Final = "public-views.db"
DOMAIN: Final = "views"
KEY_BYTES: Final = 32
LOOK_S: Final = 1.0
FIRST_ROUND: Final = 5
STATE_ROUNDS: Final = 60
"""Views of the state are refreshed after five looks, and then at the first change after the time
of sixty."""
SENDING_S: Final = 0.02
"""A page that has been made is sent within this time."""
CLICKS_AWAITED: Final = 3
"""If so many follow each other without a pause, saving goes ahead."""
WRITING_S: Final = 0.15
"""An SD card writes the pages of a registration in this time."""
BUSY_ENTRIES: Final = 256
"""While more come between two looks that waits, for sixty looks at most: in the middle of a
catch-up it would execute every entry before its block does."""
FEW: Final = 256
FEW_RECORDS: Final = 2_048
"""So many patients with so many records are read while the caller waits, whatever its patience."""


class Views:
    """``node.desk.views``: SQL tables that are derived from records and from the ledger's state."""

    def __init__(self, node: Viewed) -> None:
        self._node = node
        self._follower: Follower | None = None
        self._public: Store | None = None
        self._kept: dict[View, StateView | TransactionView] = {}
        self._watchers: list[Callable[[bytes], None]] = []
        """Those of the lists that wait for the feeding: it reads records on their behalf."""
        self._awaited: Counter[View] = Counter()
        self._background: dict[View, None] = {}
        self._feeding: asyncio.Task[None] | None = None
        self._batch_done: asyncio.Future[None] | None = None
        self._yielding: asyncio.Task[None] | None = None
        self._saving: asyncio.Task[None] | None = None
        self._read = 0
        """How many records the feeding has read."""
        self._kept_up_at = 0
        """The value of ``logs.grown`` when ``keep_up`` last ran."""
        node.sessions._at_lock.append(self._close_sealed)

    # --- for functions ------------------------------------------------------------------------

    async def refresh(
        self,
        *views: View,
        patients: Iterable[bytes] | None = None,
        patience_s: float | None = None,
    ) -> int:
        """Bring views up to date; returns how many patients are still unread, 0 when complete.

        If a view lacks old records that a county's seat cannot reach, the page or operation says
        that it is incomplete; any other caller gets ``OutOfReach``.
        """
        await self._node.catch_up()
        with self._guarded():
            for view in views:
                while view.is_public and self._step(view):
                    self._save_if_due()
                    await yield_to_loop()
                    await self._node.catch_up()  # after a block, what waits is executed again
            self._save_if_due()
            if not (sealed := [view for view in views if not view.is_public]):
                return 0
            follower = self._opened(*sealed)
            await follower.catch_up()
            follower.make_whole()
            if patients is None:
                unread = await self._wait(follower, sealed, patience_s)
            else:
                unread, wanted = 0, (patients := list(patients))
                while some := [each for each in wanted if _is_queued(follower, sealed, each)]:
                    pause, waiting = self._node.sessions._give_way, partial(self._awaiting, sealed)
                    await Batch(self._node, follower, sealed, pause, waiting).read(wanted := some)
                    await follower.catch_up()
            self._save_if_due()
            if follower.lacks(sealed, patients):
                pass_over()
            return unread

    def query(self, view: View, sql: str, values: Sequence[Any] = ()) -> list[Row]:
        """Run a ``SELECT``. Rows that this device may no longer read are deleted first."""
        with self._guarded():
            if not view.is_public:
                require_role_for([Category.GENERAL])
                follower = self._opened(view)
                follower.follow()
                return follower.store.sql.execute(sql, values).fetchall()
            while self._step(view):
                pass
            assert self._public is not None
            self._save_if_due()
            return self._public.sql.execute(sql, values).fetchall()

    def version(self) -> object:
        """Internal: it differs after any change of a view of records. Raises ``Locked``."""
        with self._guarded():
            follower = self._opened()
            follower.follow()
            return follower.store.sql, follower.store.sql.total_changes

    def closed(self, view: View, *, since_ms: int = 0, ours: bool = False) -> int:
        """Count the records that are missing from a view because this device cannot
        decrypt them.
        """
        sql = "SELECT count(*) FROM closed WHERE view = ? AND written_ms >= ? AND ours >= ?"
        requested = view.name, since_ms, ours
        return 0 if view.is_public else int(self.query(view, sql, requested)[0][0])

    def declared(self) -> list[View]:
        """The views that the node's functions name."""
        functions = (*all_functions(), *self._node.functions)
        return [load(name) for function in functions for name in function.views]

    def _of_state(self) -> list[View]:
        """The declared views of the state; other built-in functions' views stay unloaded."""
        functions = (*(e for e in all_functions() if e.has_state_views), *self._node.functions)
        views = (load(name) for function in functions for name in function.views)
        return [view for view in views if view.state]

    def begin(self) -> None:
        """Start building all declared views of records in the background. Raises ``Locked``.

        Each record is decrypted once for all views.
        """
        sealed = [view for view in self.declared() if not view.is_public]
        with self._guarded():
            self._background |= dict.fromkeys(sealed)
            self._start(self._opened(*sealed))

    def connection(self, *views: View) -> sqlite3.Connection:
        """Internal: the SQLite connection for ``views``, after outdated rows were deleted."""
        with self._guarded():
            follower = self._opened(*views)
            follower.follow()
            return follower.store.sql

    def is_open(self, view: View) -> bool:
        """Internal: whether a view of records can be asked without opening or making its tables."""
        return self._follower is not None and view.name in self._follower.store.shapes

    def deletions(self) -> object:
        """Internal: a mark that changes whenever a right to some patient's rows may have ended."""
        with self._guarded():
            follower = self._opened()
            follower.follow()
            return follower.deletions

    async def keep_up(self) -> None:
        """Internal: update the views after a burst of transactions, so no later query waits."""
        grown = self._node.desk.logs.grown
        if self._follower is None or abs(grown - self._kept_up_at) <= BUSY_ENTRIES:
            return
        self._kept_up_at = grown
        with contextlib.suppress(P2pmedError), self._guarded():  # whoever asks next is told
            await self._opened().catch_up()

    def read_again(self, patient: bytes) -> None:
        """Internal: delete a patient's rows from the views, and queue them to be rebuilt."""
        self._opened().reset([patient])

    # --- feeding ------------------------------------------------------------------------------

    async def _wait(self, follower: Follower, views: list[View], patience_s: float | None) -> int:
        loop = asyncio.get_running_loop()
        until, soon = None, self._read + FEW_RECORDS
        if patience_s is not None:
            until = loop.time() + self._node.sessions._patience(patience_s)
        with self._awaiting(views):
            while unread := len(_queued(follower, views, FEW + 1)):
                feeding, batch_done = self._start(follower)
                is_little = unread <= FEW and self._read < soon
                left = None if until is None or is_little else until - loop.time()
                if left is not None and left <= 0:
                    self._background |= dict.fromkeys(views)
                    return _count_queued(follower, views)
                if self._yielding is not None:
                    self._yielding.cancel()
                either: list[asyncio.Future[None]] = [feeding, batch_done]
                async with _while_feeding(unread):
                    await asyncio.wait(either, timeout=left, return_when=asyncio.FIRST_COMPLETED)
                if feeding.done() and not feeding.cancelled():
                    feeding.result()
                await follower.catch_up()
        return 0

    @contextlib.contextmanager
    def _awaiting(self, views: list[View]) -> Iterator[None]:
        """Somebody waits for the feeding, which therefore gives way to no page."""
        self._awaited.update(views)
        watchers = [*current_request().watchers] if scope().lists else []
        self._watchers += watchers
        if self._yielding is not None:
            self._yielding.cancel()
        try:
            yield
        finally:
            self._awaited -= Counter(views)
            for each in watchers:
                self._watchers.remove(each)

    def _start(self, follower: Follower) -> tuple[asyncio.Task[None], asyncio.Future[None]]:
        if self._feeding is None or self._feeding.done():
            # In a context of its own: it serves no person, and has no card at hand.
            context = contextvars.Context()
            context.run(change, watchers=self._watchers)
            self._feeding = asyncio.create_task(self._feed(follower), context=context)
            self._feeding.add_done_callback(_log_failure)
        if self._batch_done is None or self._batch_done.done():
            self._batch_done = asyncio.get_running_loop().create_future()
        return self._feeding, self._batch_done

    async def _feed(self, follower: Follower) -> None:
        with self._guarded(), self._node.sessions.unattended():
            while True:
                await follower.catch_up()
                self._save_if_due()
                if self._batch_done is not None and not self._batch_done.done():
                    self._batch_done.set_result(None)
                wanted = [*self._awaited, *self._background]
                first = next((view for view in wanted if _queued(follower, [view], 1)), None)
                if first is None:
                    self._background.clear()
                    return
                views = list(dict.fromkeys(v for v in wanted if bool(v.fill) == bool(first.fill)))
                patients = _queued(follower, [first], PATIENTS_MAX)
                self._read += await Batch(self._node, follower, views, self._give_way).read(
                    patients
                )

    async def _give_way(self) -> None:
        """Let pages come first, until somebody waits for the feeding itself."""
        await yield_to_loop()
        if not self._awaited:
            self._yielding = asyncio.create_task(self._node.sessions._give_way())
            await asyncio.wait([self._yielding])

    # --- saving -------------------------------------------------------------------------------

    async def saved(self) -> None:
        """Internal: commit all changes, as the background does when there are enough."""
        for store in self._savable():
            store.make_due()
        for _ in range(3):  # one may be under way, and there are two stores
            with self._guarded():
                self._save_if_due()
            if self._saving is not None:
                await asyncio.wait([self._saving])

    def _savable(self) -> list[Store]:
        """The open stores, unless a power cut could still take away the entries behind one."""
        follower = self._follower
        is_sound = follower and follower.logs is self._node.desk.logs and follower.is_durable()
        stores = self._public, follower.store if follower and is_sound else None
        return [store for store in stores if store and not store.is_closed]

    def _save_if_due(self) -> None:
        for store in self._savable():
            if store.is_overdue:
                store.commit()
                store.make_due()  # its write-ahead log is still to be folded
            if store.is_due and (self._saving is None or self._saving.done()):
                self._saving = asyncio.create_task(self._save(store), context=contextvars.Context())
                self._saving.add_done_callback(_log_failure)

    async def _save(self, store: Store) -> None:
        """Commit and fold just after a click, when the next one is furthest away.

        Each writes all changed pages, so on a slow disk the fold waits until the commit is written
        and the next click is served.
        """
        if store.is_slow:
            if not await self._may_save(store):
                return
            with self._guarded():
                store.commit_only()
                store.make_due()
            await asyncio.sleep(WRITING_S)
            await self._node.sessions._next_click(WRITING_S)
        if await self._may_save(store):
            with self._guarded():
                store.fold()

    async def _may_save(self, store: Store) -> bool:
        """Wait for a click's end. If it may not, the feeding or the next question asks again."""
        for _ in range(CLICKS_AWAITED):
            if not await self._node.sessions._next_click(SENDING_S):
                break
        return store in self._savable() and (self._feeding is None or self._feeding.done())

    # --- erasure ------------------------------------------------------------------------------

    def erase(self, patient: bytes) -> bool:
        """Internal: overwrite a patient's rows on the disk; ``False`` if the node is locked."""
        path = self._path(SEALED)
        if path is not None and sqlcipher() is None:
            delete_files(path)
        if self._follower is None and (path is None or not path.exists()):
            return True
        try:
            # A damaged file is deleted whole.
            with (
                self._node.sessions.unattended(),
                contextlib.suppress(StorageError),
                self._guarded(),
            ):
                follower = self._opened()
                follower.reset([patient])
                follower.store.rewrite()
        except Locked:
            return False
        return True

    async def finish_erasures(self) -> bool:
        """Internal: carry out erasures that arrived while locked, and sign their receipts.

        Returns whether any may have been waiting.
        """
        node = self._node
        with node.sessions.unattended(), contextlib.suppress(P2pmedError):  # it is tried again
            if not (waiting := list(rows_under(node.desk.disk, Space.LOCAL, IN_VIEWS))):
                return False
            for name, raw in waiting:
                patient, receipt = name[:16], codec.decode(raw, ShredReceipt)
                registration = patient_row(node.state(), patient)
                if registration is None or not self.erase(patient):
                    continue
                refs = registration.entry, receipt.shred
                await node.submit_drafts(
                    [Draft(body=receipt, subject=patient, refs=refs)],
                    local=partial(_deleted, IN_VIEWS + name),
                )
        return True

    async def keep(self) -> None:
        """Background task: finish pending erasures when somebody signs in, and keep the views
        nearly up to date.
        """
        desk, now = self._node.desk, asyncio.get_running_loop().time
        due = first = now() + FIRST_ROUND * LOOK_S
        while True:
            grown = desk.logs.grown
            await next_tick(LOOK_S)
            seen, is_busy = desk.changes.count, desk.logs.grown - grown > BUSY_ENTRIES
            has_erasures = self._node.sessions.unlocked and await self.finish_erasures()
            try:
                if not is_busy:
                    await self.keep_up()
                if now() >= due + (STATE_ROUNDS * LOOK_S if is_busy else 0):
                    due = now() + STATE_ROUNDS * LOOK_S
                    async for view in desk.paced(self._of_state(), 1):
                        await self.refresh(view)
            except Exception as error:  # whoever asks is told; erasures must go on
                log.error("the views are not complete: %s", type(error).__name__)
            if not (is_busy or has_erasures or due == first):
                await desk.changes.after(seen)

    # --- the files ----------------------------------------------------------------------------

    def _path(self, name: str) -> Path | None:
        try:
            return self._node.sessions.folder / name
        except INPUT_ERRORS:  # a node without a home
            return None

    def _opened(self, *views: View) -> Follower:
        """The store of records with the tables of ``views``. Raises ``Locked``."""
        self._node.sessions.must_be_open()
        if self._follower is not None and self._follower.logs is not self._node.desk.logs:
            self._close_sealed()  # the replica began again from its disk
        if self._follower is None:
            path = self._path(SEALED) if sqlcipher() else None
            key = self._key(path) if path else b""
            store = Store(
                path, key=key, schema=log_follower.SCHEMA, columns=log_follower.COLUMNS, indexed=1
            )
            try:
                self._follower = Follower(self._node, store)
            except errors():
                store.discard()
                raise
        for view in views:
            self._follower.declare(view)
        return self._follower

    def _key(self, path: Path) -> bytes:
        node, file = self._node, path.with_name(KEY)
        box, context = node.keys.box_public, (node.network, node.key)
        with contextlib.suppress(FileNotFoundError, Denied, DecodeError):
            wrapped = file.read_bytes()
            return node.sessions._vault.unwrap(
                public_key_id(box), wrapped, domain=DOMAIN, context=context
            )
        delete_files(path)
        key = node.desk.entropy.token(KEY_BYTES)
        replace_file(file, wrap(box, key, domain=DOMAIN, context=context))
        return key

    def _step(self, view: View) -> bool:
        with or_later():
            return self._public_view(view).step()
        return False

    def _public_view(self, view: View) -> StateView | TransactionView:
        if self._public is None:
            self._public = Store(
                self._path(PUBLIC),
                schema=(*state.SCHEMA, *transactions.SCHEMA),
                columns=state.COLUMNS,
                indexed=1,
            )
        if view not in self._kept:
            keeper = StateView if view.state else TransactionView
            self._kept[view] = keeper(self._node, self._public, view)
        return self._kept[view]

    @contextlib.contextmanager
    def _guarded(self) -> Iterator[None]:
        """Delete the databases if one is damaged or cannot be written: they are built again."""
        self._node.desk.changes.must_be_own_thread()  # a database is bound to its opener's thread
        try:
            yield
        except errors() as error:
            if not is_damage(error):
                raise
            for store in (self._follower and self._follower.store, self._public):
                if store:
                    store.discard()
            self._follower, self._public, self._kept = None, None, {}
            raise StorageError(
                "the device's lists could not be read or written, and are made again",
                hint="ask again; if it recurs, look whether the disk is full",
            ) from None

    def _close_sealed(self) -> None:
        follower, self._follower = self._follower, None
        if self._feeding is not None:
            self._feeding.cancel()
        self._feeding, self._background = None, {}
        if follower is not None:
            with contextlib.suppress(*errors()):
                if follower.logs is self._node.desk.logs:
                    follower.commit()
            follower.store.close()

    def close(self) -> None:
        """Internal: close the views when the node has stopped."""
        if self._saving is not None:
            self._saving.cancel()
        self._close_sealed()
        if self._public is not None:
            with contextlib.suppress(*errors()):
                self._public.commit()
            self._public.close()
        self._public, self._kept = None, {}


def _deleted(row: bytes, ids: Sequence[bytes]) -> list[tuple[bytes, None]]:
    return [(row, None)]


def _queued(follower: Follower, views: Iterable[View], limit: int) -> list[bytes]:
    """The first patients that are queued for any of ``views``."""
    sql = "SELECT DISTINCT patient FROM queued WHERE view = ? ORDER BY patient LIMIT ?"
    rows = (follower.store.sql.execute(sql, (view.name, limit)) for view in views)
    return sorted({patient for some in rows for (patient,) in some})[:limit]


def _is_queued(follower: Follower, views: Iterable[View], patient: bytes) -> bool:
    sql = "SELECT 1 FROM queued WHERE view = ? AND patient = ?"
    return any(follower.store.one(sql, view.name, patient) for view in views)


def _count_queued(follower: Follower, views: Iterable[View]) -> int:
    sql = "SELECT count(DISTINCT patient) FROM queued WHERE view = ?"
    return max(int(follower.store.one(sql, view.name)) for view in views)


def _log_failure(task: asyncio.Task[None]) -> None:
    """Whoever waits gets the error; the next question begins the work again."""
    if not task.cancelled() and (error := task.exception()):
        level = logging.INFO if isinstance(error, P2pmedError) else logging.ERROR
        log.log(level, "the views are not complete: %s", type(error).__name__)


def _while_feeding(unread: int) -> contextlib.AbstractAsyncContextManager[None]:
    """Building a view may take minutes, in which other operations go on."""
    return without_write_lock() if unread > FEW else contextlib.nullcontext()
