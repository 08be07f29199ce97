"""The typed dictionaries that a node's administrative operations return."""

from __future__ import annotations

from typing import Any, Literal

from p2pmed.values import AttributeDict


class BackupMade(AttributeDict):
    """A backup that was written."""

    file: str
    bytes: int
    """The file's size."""
    home: str
    """The data directory that was copied."""
    attachments: int
    """How many attachments it holds."""
    attachments_elsewhere: int
    """How many attachments it leaves out, because another place or a store holds them."""
    attachments_missing: int
    """How many of the facility's own it lacks, because no connected computer has them."""
    files_folder: str
    """The folder that has a daily backup's attachments; empty if the file has them."""
    adopted: list[str]
    """The county's homes in adopted villages that it holds."""
    adopted_left_out: list[str]
    """Those that could not be read."""
    root_left_out: bool
    """Whether it lacks the home's root key, which goes in only under a passphrase."""
    security_log: str
    """The path of the home's security log, which no backup has; empty if there is none."""
    load_again: list[str]
    """The code systems and programs' subscriptions that must be set up again after a restore."""
    damaged_rows: int
    """How many of the database's rows are damaged."""
    missing_entries: int
    """How many transactions this device has lost and still awaits from others."""


class DailyBackupMade(BackupMade):
    """The result of setting up daily backups to a drive and writing the first one."""

    sealed: bool
    """Whether a passphrase protects its keys."""
    renewed: bool
    """Whether a running node finds the drive where it is mounted now."""


class DriveExchanged(AttributeDict):
    """The result of syncing by USB drive: the bundles imported and the bundle written."""

    imported: list[dict[str, Any]]
    """For each bundle: ``file``, its sender's ``place``, the number ``entries_new``, whether it
    was taken ``whole``, and whether its sender may have ``more``. If a revoked device brought new
    entries, ``revoked`` is its name."""
    file: str
    """This device's own bundle on the drive."""
    places: list[str]
    """The places for which the drive has news."""
    fits: bool
    """Whether the drive had room for all of it."""
    place: str
    """This device's own place."""
    confirmed: bool
    """Whether it has learnt that the county anchored more of its ledger."""
    files_left: int
    """Only if there are some: attachments for which the drive had no room."""
    files_awaited: int
    """Likewise: files of this place's referrals that it lacks, and has asked for."""
    other_networks: list[str]
    """Likewise: the names of bundles that belong to another network."""
    unencrypted_for: list[str]
    """Likewise: the places whose program is too old to decrypt. What is left for them is clear."""
    open_to_network: bool
    """Only while no county is known here: any device of the network can open the bundle."""
    refusal: dict[str, Any]
    """Only if the county refuses this device: the finding, with ``says`` and ``do``."""


class BundleWritten(AttributeDict):
    """The result of exporting an offline sync bundle."""

    file: str
    bytes: int
    """The file's size."""
    frames: int
    """How many frames it has."""
    logs: int
    """Of how many logs it holds transactions."""
    entries: int
    """How many transactions it holds."""
    ledgers: int
    """Of how many ledgers it holds blocks."""
    blocks: int
    """How many blocks it holds."""
    attachments: int
    """How many attachments it holds."""
    state: int
    """The height of its snapshot of the ledger; 0 without one."""
    begins: bool
    """False if a new device cannot begin with it, since old transactions were pruned here."""
    opened_by: Literal["addressee", "network", "anybody"]
    """Who can open it: the devices at ``to`` and at this place; any device that is or was in the
    network, also a revoked one; or anybody, if the receiver's program is too old to decrypt."""


class BundleImported(AttributeDict):
    """The result of importing an offline sync bundle."""

    file: str
    status: Literal["complete", "torn", "damaged", "refused"]
    """How far the file could be read."""
    complete: bool
    """Whether it was read to its end."""
    whole: bool
    """Whether it was read to its end, and nothing of it was refused or waits."""
    for_others: bool
    """Whether it is encrypted for other devices only."""
    fault: dict[str, Any] | None
    """Where reading stopped: ``frame``, ``offset`` and ``reason``."""
    author: str | None
    """The key of the device that wrote it, in hex."""
    created_ms: int | None
    """When it was written, in milliseconds since 1970."""
    frames: int
    """How many frames were read."""
    bytes: int
    """How many bytes were read."""
    entries: int
    """How many transactions it holds."""
    entries_new: int
    """How many of its transactions were new here."""
    blocks: int
    """How many blocks it holds."""
    blocks_new: int
    """How many of its blocks were new here."""
    state: int
    """The height of the snapshot that was taken from it; 0 if none was."""
    state_unused: str | None
    """The id of the ledger whose snapshot it has, if this node is still in no ledger."""
    waiting: int
    """How many of its transactions and blocks wait for earlier ones."""
    waiting_kept: bool
    """Whether all that waits is kept here. If not, import the file again later."""
    gaps: list[dict[str, Any]]
    """The logs and ledgers of which earlier parts are missing: the author's key or ledger's id
    (``of``), what it ``lacks`` in words, and a log's first missing sequence number (``from``)."""
    refused: list[dict[str, Any]]
    """The first items that were refused, each with its ``log`` or ``ledger``, and the
    ``reason``."""
    refusals: int
    """How many items were refused."""
    forked_logs: int
    """How many of its logs differ from those that are here."""
    attachments_new: int
    """How many attachments were new here."""
    attachments_without_room: int
    """How many attachments did not fit on this disk."""
    halted: str
    """Why the ledger has stopped; empty if it runs."""


class Holdings(AttributeDict):
    """A summary of a node's logs and ledgers, so that a sync bundle can omit what it has."""

    network: str
    """The network's id, in hex."""
    reads: int
    """The newest format of bundles that it reads."""
    logs: list[dict[str, Any]]
    """For each log: ``author``, ``incarnation``, and its ``entries`` from ``start`` to ``end``."""
    ledgers: list[dict[str, Any]]
    """For each ``ledger``: its ``blocks`` from ``lowest`` to ``highest``, and the height that is
    ``executed``."""
    attachments: list[str]
    """The ids of its attachments, in hex."""


class StorageReport(AttributeDict):
    """How the disk's space is used. Sizes are in bytes."""

    file: int
    """The size of the database."""
    free: int
    """The part of it that can be used again."""
    wal: int
    """The size of its write-ahead log."""
    attachments: int
    """The size of all attachments."""
    entries: int
    """How many transactions there are."""
    bytes_per_entry: int
    """The used part of the database, divided by that number."""
    dropped: dict[str, int]
    """Only at a county: how many ``entries`` and ``blocks`` have moved to its database."""
    prunable: dict[str, int]
    """The ``entries`` and ``bytes`` that ``p2pmed prune`` may free."""
    sizes: dict[str, int]
    """The size of each part of the database."""
    types: dict[str, int]
    """The estimated size of each type of transaction."""


class TransactionShown(AttributeDict):
    """A ledger transaction's metadata and outcome (applied or rejected), for display.

    Of a pruned transaction only the position is known.
    """

    id: str
    """Its id, in hex."""
    level: str
    verdict: str
    """``applied``, or the name of a refusal."""
    meaning: str
    """The refusal as a sentence."""
    contradicts: str | None
    """The id of a conflicting transaction."""
    height: int | None
    """The block in which it became final."""
    ledger: str | None
    """The id of that block's ledger."""
    kind: str
    """Its type."""
    author: str
    """The key of the device that wrote it, in hex."""
    seq: int
    """Its position in that device's log."""
    wall: int
    """That device's time of writing, in milliseconds since 1970."""
    hlc: int
    """Its hybrid logical clock."""
    subject: str | None
    """What it is about, such as a patient's pseudonym, in hex."""
    refs: list[str]
    """The ids of the transactions that it refers to."""
    bytes: int
    """Its size."""
    names: list[str]
    """The packs or visits that it names."""
    refused_by: Literal["county"]
    """Only if the county refused it."""
    verdict_here: str
    """Only if the county refused it: the village's own verdict."""
    do: str
    """Only if the county refused it: what a person should do."""
    here: str
    """Only of a pruned one: says that its id alone is here."""
    kept_by: list[str]
    """Only of a pruned one: the devices that keep it."""
