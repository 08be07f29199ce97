"""How large each table of a node may become: the promise *bounded*.

The tables are found by a walk, ``CAPS`` has their caps; a test asks that none is without. Most
have one entry for each peer, log, seat or view, and share that cap. The others are named limits of
the code beside them. Where the code sets none, the cap is what honest peers can cause in a mesh of
``VALIDATORS_MAX``, with the reason beside it.

The simulator asks every few hundred steps.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from functools import cache
from itertools import islice
from typing import Any, Final

from p2pmed.consensus.bft.ballots import AHEAD_MAX
from p2pmed.consensus.bft.live import KEPT_VIEWS
from p2pmed.consensus.bft.news import RECENT_BLOCKS_MAX
from p2pmed.consensus.bft.reads import READS_MAX as BFT_READS_MAX
from p2pmed.consensus.raft.bounds import INFLIGHT_MESSAGES_MAX, LOG_ENTRIES_MAX, READS_MAX
from p2pmed.consensus.reads import READERS_MAX
from p2pmed.gossip.admission import BUDGETS_MAX
from p2pmed.gossip.contacts import MEMBERS_MAX, PASSIVE_MAX
from p2pmed.gossip.faults import SHUNNED_MAX
from p2pmed.gossip.frontier import FOREIGN_LOGS_MAX
from p2pmed.gossip.messages import BUCKETS, PAGE_LOGS_MAX, WANT_RANGES_MAX
from p2pmed.gossip.places import LOG_SETS_MAX
from p2pmed.gossip.progress import COUNTED_MS, WINDOW_MS
from p2pmed.gossip.scopes import LEFT_OUT_MAX
from p2pmed.gossip.slices import SLICED_MAX
from p2pmed.gossip.sources import FLIGHT_BYTES_MAX, LATE_REQUESTS_MAX, PART_BYTES_MIN
from p2pmed.gossip.tree import RELAYED_LOGS_MAX
from p2pmed.gossip.views import LOST_MAX, NEIGHBOURS_MAX, REQUESTED_MAX, WAYS_BACK_MAX
from p2pmed.gossip.wants import LINES_MAX
from p2pmed.identity.retired_roots import RETIREMENTS_MAX
from p2pmed.ledger import copies
from p2pmed.ledger.deferrals import GIVEN_UP_MAX
from p2pmed.ledger.logs import BRANCHES_WANTED_MAX, ENTRIES_CACHED_MAX
from p2pmed.ledger.overlay import LACKING_MAX, REFUSALS_KEPT_MAX
from p2pmed.ledger.packed.log import LOG_WEIGHT_MAX, WRITE_WEIGHT
from p2pmed.ledger.packed.row_reader import CACHED_BYTES_MAX, PART_OVERHEAD_BYTES
from p2pmed.ledger.ranges import RANGES_MAX
from p2pmed.ledger.stored_blocks import (
    LONG_CACHED_MAX,
    ROWS_CACHED_MAX,
    SCANS_CACHED_MAX,
    SHORT_SCAN,
)
from p2pmed.limits import (
    ADDRESSES_REMEMBERED_MAX,
    AUTHOR_LOGS_MAX,
    BATCH_ENTRIES_MAX,
    BLOCK_ENTRIES_MAX,
    INCARNATIONS_MAX,
    LEDGERS_MAX,
    PEERS_MAX,
    REFS_MAX,
    VALIDATORS_MAX,
)
from p2pmed.medical.runtime.erasure import RECEIVED_MAX
from p2pmed.mesh.copies import TAKEN_MAX
from p2pmed.mesh.machine import MEMBERS_CACHED_MAX
from p2pmed.mesh.membership import CHAINS_CACHED_MAX
from p2pmed.mesh.outlines import COMMANDS_MAX
from p2pmed.replica.attachments import neighbours as shelves
from p2pmed.replica.attachments.engine import LOOK_MAX, SPACE_REQUESTS_MAX
from p2pmed.replica.attachments.eviction import RELEASES_MAX, RESTING_MAX
from p2pmed.replica.attachments.file_client import FETCHES_MAX
from p2pmed.replica.attachments.window import PIECES_MAX
from p2pmed.replica.county_sync import urgent_entries
from p2pmed.replica.county_sync.anchors.announced_logs import OWED_MAX
from p2pmed.replica.county_sync.anchors.proofs import REQUESTS_MAX
from p2pmed.replica.county_sync.anchors.rounds import ROUND_VILLAGES_MAX, UNREADY_MAX
from p2pmed.replica.county_sync.copies.copy_keeper import ARRIVED_MAX
from p2pmed.replica.county_sync.copies.copy_server import LATE_MAX
from p2pmed.replica.county_sync.copies.recipients import UNSHARED_MAX
from p2pmed.replica.county_sync.questions.kept_answers import KEPT_MAX
from p2pmed.replica.county_sync.questions.question_carrier import FLYING_MAX
from p2pmed.replica.county_sync.questions.signed_answers import HAS_MAX
from p2pmed.replica.county_sync.whole_logs.shared_logs import PATIENTS_MAX
from p2pmed.replica.logs import subject_index as subjects
from p2pmed.replica.logs.resubmission import EARLY_MAX
from p2pmed.replica.maintenance.scrubber import AWAITED_MAX
from p2pmed.replica.membership.log_sources import RUNS_MAX
from p2pmed.replica.membership.mesh_founding import OFFERS_MAX
from p2pmed.replica.membership.revocation_cutoffs import ENTRIES_MAX
from p2pmed.replica.network.dispatch import DELAYED_MAX
from p2pmed.replica.network.reconciliation import SLICE_ROWS
from p2pmed.replica.ordering.catch_up import WAITING_BLOCKS_MAX
from p2pmed.replica.ordering.deferred_entries import NAMED_MAX, WAITING_MAX
from p2pmed.replica.ordering.rule_outlines import GUESSES_KEPT, HALTED_PEERS_MAX
from p2pmed.replica.reconciliation.items import BLOCK_ITEMS, ITEMS_MAX, KEY_BYTES
from p2pmed.replica.transfer.chains import LOOSE_BLOCKS_MAX, UNKNOWN_MAX
from p2pmed.replica.transfer.state_parts import PARTS_MAX
from p2pmed.values import Value
from p2pmed.wire.chunks import CHUNK_BYTES, FILE_BYTES_MAX
from p2pmed.wire.codec import Wire
from p2pmed.wire.hashing import HASH_BYTES

VIEWS_MAX: Final = 512
"""Undecided views: lost ones cost nothing but their certificates, and the wait doubles."""
VOTES_MAX: Final = 16
"""What is written for one view: votes and certificates of each kind, and blocks."""
STEP_MAX: Final = 4 * BLOCK_ENTRIES_MAX
"""What one step notes for its own end: a block's entries, each with some effects."""
FLUSHES_WAITING_MAX: Final = 4_096
"""Steps of one slow flush: half a second of eight frames a millisecond."""
CHECKS_WAITING_MAX: Final = 1_024
"""Batches at the verifier: it answers in milliseconds, and peers have budgets."""
CODE_MAX: Final = 256
"""What the code itself lists: kinds of transactions and messages."""
PROVISIONAL_ROWS_MAX: Final = 1 << 20
"""Rows of what no block orders yet: they grow as the disk does, and no simulation writes more."""
WANTED_MAX: Final = AUTHOR_LOGS_MAX + PEERS_MAX * FOREIGN_LOGS_MAX
FILE_JOBS_MAX: Final = 1_024
"""Work with attachments that waits for the disk, or for a file: what one's own program asks."""
CHUNKS_MAX: Final = FILE_BYTES_MAX // CHUNK_BYTES

assert VIEWS_MAX > KEPT_VIEWS + AHEAD_MAX

_ROWS: Final[tuple[tuple[int, str], ...]] = (
    (
        PEERS_MAX,
        """
        gossip.antientropy.AntiEntropy _requests _talks mirrors
        gossip.broadcast.Broadcast _behind _pushed
        gossip.duty.Duty _merits
        replica.network.blocks.BlockExchange _followers
        replica.network.dispatch.Dispatcher _delayed
        replica.ordering.ledgers.Ledgers clock_offsets versions
        replica.ordering.proposals.Proposals _links
        gossip.membership.Membership _peers _resting
        gossip.overlay.Overlay _from _guests _near _announced
        gossip.probes.Probes _suspicions
        gossip.scopes.Scopes _heeding _unconfirmed opened views
        gossip.entry_server.Serving _places
        gossip.tree.Tree _neighbours relayed
        gossip.views.Views links
        gossip.wants.Wants _mirrors _sources
        replica.county_sync.anchors.proofs.AnchorProofServer _requests
        replica.logs.forks.Forks _answered
        replica.county_sync.whole_logs.extracts.ExtractServer _requests
        replica.county_sync.whole_logs.filters.FilterServer _villages
        replica.county_sync.whole_logs.filters.FilterClient _requested _is_listing _silent_peers
        replica.county_sync.whole_logs.filters.FilterClient neighbours
        replica.county_sync.copies.copy_client.CopyClient _sources
        replica.county_sync.copies.copy_keeper.CopyKeeper _passed_over
        replica.county_sync.copies.copy_server.CopyServer _requests
        replica.network.reconciliation.Reconciliation _requested
        replica.logs.key_backfill.KeyBackfill _requested _answered
        replica.county_sync.whole_logs.shared_logs.SharedLogs _announced
        replica.county_sync.device_news.DeviceNews _caught_up
        replica.county_sync.sync_times.SyncTimes _requests _sources
        replica.maintenance.pruner._Pass asked
        replica.replica.Replica links
        replica.network.dispatch.Dispatcher _versions
        replica.membership.candidates.Candidates _read _roles
        replica.network.gossip.GossipDriver _apart _clocks_ahead _walls
        replica.membership.reconfiguration.Reconfiguration _accused
        replica.membership.renewal.CredentialRenewal _links
        replica.ordering.deferred_entries.DeferredEntries _links
        replica.ordering.rule_upgrades.RuleUpgrades _links
        replica.ordering.followers.Followers _links
        replica.county_sync.urgent_entries.UrgentEntries _given
        replica.county_sync.urgent_entries._Wish peers
        replica.attachments.file_client.Fetching _sources _rest_ms _tired
        replica.attachments.engine.AttachmentEngine _relayed
        replica.attachments.file_client._Fetch refused no_relays
        replica.attachments.file_server.Giving _serving
        replica.attachments.eviction.Releasing _answering
        consensus.catch_up.AnswerTimeouts _requested_at _timeouts
        consensus.catch_up.BlockFetcher claims
        replica.transfer.chains._Timeouts _requested_at _timeouts
        replica.transfer.entry_fetcher.Filling _peers
        replica.membership.mesh_founding.Formation _passed_over _seen
        consensus.transfer.SnapshotFetcher _peers
        consensus.transfer.SnapshotHolds _readers
        ledger.stored_blocks.StoredRows held
        """,
    ),
    (
        AUTHOR_LOGS_MAX,
        """
        gossip.antientropy._FrontierExchange author_logs snapshot
        gossip.broadcast.Broadcast _grown
        gossip.frontier.Clipped authors shown
        gossip.frontier.LogTable numbers
        replica.county_sync.whole_logs.filters.FilterServer _logs_at _logs_at[]
        replica.county_sync.whole_logs.filters._Village devices
        replica.county_sync.scope.SyncScope named
        gossip.frontier.PeerFrontier _numbers
        ledger.backlog.Backlog _open
        ledger.chain.Chain _last_runs _tips
        ledger.gaps.EntryStubs holes
        ledger.intake.Intake _ahead
        ledger.logs.AuthorLogs _grown_at _author_logs _logs_of _numbers _order ordered
        replica.logs.subject_index.Subjects _logs
        ledger.overlay.Overlay _cursors
        ledger.deferrals.Patience _vain _waited_below _waits
        ledger.group_commit.GroupCommit _due _prompt _sources served
        replica.county_sync.anchors.anchor_tracker.AnchorWatch _ordered
        replica.membership.revocation_cutoffs.RevocationCutoffs _executed_in _found
        replica.county_sync.copies.copy_client.CopyClient _positions
        replica.county_sync.copies.copy_keeper.CopyKeeper _kept
        replica.county_sync.copies.stranger_keys.StrangerKeys _swept
        replica.county_sync.copies.lists.Lists _read ends grown
        ledger.backlog.Backlog _copies
        replica.membership.log_sources.LogSources _runs
        replica.membership.revocations.Revocations _waiting
        replica.county_sync.scope.SyncScope _places
        replica.maintenance.scrubber.Scrubbing _author_logs
        replica.transfer.entry_fetcher.Filling closed
        replica.transfer.state_installer.Placing _tips
        """,
    ),
    (
        VALIDATORS_MAX,
        """
        consensus.bft.first_vote.Greeting _answers
        consensus.bft.news.Limit _next
        consensus.bft.pacemaker.Pacemaker _last_seen _missed
        consensus.bft.reads.Reads _heights
        consensus.bft.tally.Tally _counts[]
        consensus.raft.election.Election _votes
        consensus.raft.finality._Tally votes
        consensus.raft.handover.HandOver _progress
        consensus.raft.leadership.Leadership _attested
        consensus.raft.linearizable_reads.Reading _guests
        gossip.overlay.Overlay _pinned
        replica.membership.validators.Validators _lived_at seats
        replica.membership.mesh_founding._Offer consents
        """,
    ),
    (
        VOTES_MAX * VALIDATORS_MAX,
        """
        consensus.bft.journal.Journal _written[]
        consensus.bft.tally.Tally _barred _counts _late _slots
        """,
    ),
    (
        VIEWS_MAX,
        """
        consensus.bft.ballots.Ballots _cast _mine _tallies to_finalize
        consensus.bft.execution.Execution _unsure
        consensus.bft.journal.Journal _written
        consensus.bft.live.UndecidedChain blocks bodiless early finalized notarized nullified
        consensus.bft.live.UndecidedChain proposals valid
        ledger.chain.Chain _executed
        consensus.runner.EngineRunner _deciding _unproven
        """,
    ),
    (
        VOTES_MAX * VIEWS_MAX,
        """
        consensus.bft.ballots.Ballots durable
        consensus.bft.journal.Journal _waiting
        """,
    ),
    (
        STEP_MAX,
        """
        consensus.bft.outbox.Outbox _effects
        consensus.raft.desk.Desk _decided _rows _sends
        consensus.raft.desk.Flush sends
        consensus.raft.replication.Sending _encoded
        consensus.runner.EngineRunner _events
        replica.effects.Flushes _after[]
        replica.effects.StepEffects _encoded after effects grown parts
        """,
    ),
    (
        BLOCK_ENTRIES_MAX,
        """
        ledger.execution.Executed effects entries verdicts
        ledger.intake._Batch entries suspects
        """,
    ),
    (FLUSHES_WAITING_MAX, "consensus.raft.desk.Desk _flushing"),
    (FLUSHES_WAITING_MAX, "engine.Held _waiting"),
    (FLUSHES_WAITING_MAX, "replica.effects.Flushes _after"),
    (CHECKS_WAITING_MAX, "ledger.intake.Intake _batches"),
    (CHECKS_WAITING_MAX, "replica.logs.admission.LogAdmission _checking"),
    (
        CODE_MAX,
        """
        consensus.bft.intake.Intake _on
        consensus.raft.engine.RaftEngine _on
        mesh.machine.MedicalMachine _editions _adopted
        mesh.merged_calls.MergedCalls _kinds
        kinds.registry.Registry adopted alarms assumed editions
        replica.ordering.local_ledger.LocalLedger _engines
        replica.membership.vote_keys.VoteKeys _first
        replica.network.dispatch.Dispatcher _handlers
        replica.network.messages.MessageTable declared
        replica.replica.Replica _components
        wire.codec.Tagged _kinds
        """,
    ),
    (
        PROVISIONAL_ROWS_MAX,
        """
        ledger.parts.HeldState _before _keys
        ledger.state.Layer _sorted _sorted_of added writes
        replica.county_sync.anchors.dependent_ledgers.DependentLedgers _issued ledgers
        """,
    ),
    (WAITING_MAX, "replica.ordering.deferred_entries.DeferredEntries _waiting"),
    (NAMED_MAX, "replica.ordering.deferred_entries.DeferredEntries _named"),
    (CODE_MAX, "replica.county_sync.anchors.dependent_ledgers.DependentLedgers _spends"),
    (AUTHOR_LOGS_MAX, "replica.county_sync.anchors.dependent_ledgers.DependentLedgers _read"),
    (
        AUTHOR_LOGS_MAX,
        "replica.membership.renewal.CredentialRenewal _terms",
    ),  # one for each device's credential
    (
        WAITING_MAX,
        "replica.county_sync.anchors.anchor_tracker.AnchorWatch _resumed",
    ),  # what a county once had waiting
    (LEDGERS_MAX, "replica.county_sync.anchors.anchor_tracker.VillageBlocks _editions"),
    (LEDGERS_MAX * CODE_MAX, "replica.county_sync.anchors.anchor_tracker.AnchorWatch _early"),
    (UNREADY_MAX, "replica.county_sync.anchors.rounds.AnchorRounds _wanted"),
    # Sync by need.
    (copies.CACHED_MAX, "ledger.copies.Copies _cache"),
    (copies.MISSING_MAX, "ledger.copies.Copies missing"),
    (ARRIVED_MAX, "replica.county_sync.copies.copy_keeper.CopyKeeper arrived"),
    (AUTHOR_LOGS_MAX * TAKEN_MAX, "replica.county_sync.copies.copy_keeper.CopyKeeper _missing"),
    (LATE_MAX, "replica.county_sync.copies.copy_server.CopyServer _late"),
    (UNSHARED_MAX, "replica.county_sync.copies.recipients.Recipients _unshared"),
    # Consensus.
    (RECENT_BLOCKS_MAX, "consensus.bft.news.News _recent"),
    (BFT_READS_MAX, "consensus.bft.reads.Reads _next _tokens"),
    (LOG_ENTRIES_MAX, "consensus.raft.finality.Finality _tallies"),
    (LOG_ENTRIES_MAX, "consensus.raft.replication.Sending _spread"),
    (LOG_ENTRIES_MAX, "consensus.raft.log.Log _index_of_height _slots"),
    (INFLIGHT_MESSAGES_MAX, "consensus.raft.progress.Progress inflight"),
    (READS_MAX, "consensus.raft.linearizable_reads.Reading _fresh _until"),
    # Discovery.
    (ADDRESSES_REMEMBERED_MAX, "discovery.doubles.Doubles _names"),
    (ADDRESSES_REMEMBERED_MAX, "discovery.peerbook.PeerBook _places"),
    (PEERS_MAX, "discovery.peerbook.PeerBook _connected _starts"),
    # Gossip.
    (BUDGETS_MAX, "gossip.admission.Budgets _buckets"),
    (INCARNATIONS_MAX, "gossip.broadcast.Broadcast _pushed[]"),
    (MEMBERS_MAX, "gossip.contacts.Contacts members"),
    (PASSIVE_MAX, "gossip.contacts.Contacts passive"),
    (SHUNNED_MAX, "gossip.faults.Faults _known"),
    (ENTRIES_MAX, "replica.membership.revocation_cutoffs.RevocationCutoffs _found[]"),
    (
        AUTHOR_LOGS_MAX,
        "replica.membership.revocation_cutoffs.RevocationCutoffs _accounts _accounts[]",
    ),
    (RUNS_MAX, "replica.membership.log_sources.LogSources _runs[]"),
    (
        AUTHOR_LOGS_MAX * ENTRIES_MAX,
        "replica.membership.revocation_cutoffs.RevocationCutoffs _revocations _revocations[] "
        "_places _executed_in[]",
    ),
    (BUCKETS, "gossip.frontier.Clipped _known _stale"),
    (BUCKETS, "gossip.frontier.LogTable _buckets _known _stale"),
    (BUCKETS, "gossip.frontier.PeerFrontier _foreign _known _stale"),
    (AUTHOR_LOGS_MAX, "gossip.frontier.LogTable _buckets[]"),
    (FOREIGN_LOGS_MAX, "gossip.frontier.PeerFrontier _foreign[]"),
    (LEFT_OUT_MAX, "gossip.frontier.Clipped limits"),
    (LEFT_OUT_MAX, "gossip.scopes.Scopes _out"),
    (AUTHOR_LOGS_MAX, "gossip.scopes._Unconfirmed wanted"),
    (LOG_SETS_MAX, "gossip.places.Places _sets"),
    (AUTHOR_LOGS_MAX, "gossip.places.Places _sets[]"),
    (WINDOW_MS // COUNTED_MS + 1, "gossip.progress.Progress _came"),
    (SLICED_MAX, "gossip.slices.Slices _begun"),
    (WANT_RANGES_MAX, "gossip.sources.Request came"),
    (FLIGHT_BYTES_MAX // PART_BYTES_MIN, "gossip.sources.Request under_way"),
    (WANT_RANGES_MAX, "gossip.sources.Source hopes"),
    (LATE_REQUESTS_MAX, "gossip.sources.Source late"),
    (RELAYED_LOGS_MAX + BATCH_ENTRIES_MAX, "gossip.tree.Tree relayed[]"),
    (REQUESTED_MAX + LOST_MAX + 1, "gossip.views.Views _requested"),
    (NEIGHBOURS_MAX, "gossip.views.Views active"),
    (LOST_MAX, "gossip.views.Views lost"),
    (WAYS_BACK_MAX, "gossip.views.Views ways_back"),
    (WANTED_MAX, "gossip.wants.Wants _missing_tails ready"),
    (LINES_MAX, "gossip.wants.Wants _lines"),
    (WANT_RANGES_MAX, "gossip.wants.Wants _lines[]"),
    (4 * WANTED_MAX, "gossip.wants.Wants _timers"),
    # Ledger and identity.
    (RETIREMENTS_MAX, "identity.retired_roots.Roots _kept _pages"),
    (ENTRIES_CACHED_MAX, "ledger.logs.AuthorLogs _cache _cached_at"),
    (2 * urgent_entries.AHEAD_MAX, "ledger.logs.AuthorLogs ahead"),
    (BRANCHES_WANTED_MAX, "ledger.logs.AuthorLogs wanted"),
    (urgent_entries.AHEAD_MAX, "ledger.overlay.Overlay _early"),
    (LACKING_MAX + REFS_MAX, "ledger.overlay.Overlay _missing"),
    (REFUSALS_KEPT_MAX, "ledger.overlay.Overlay _refused"),
    (GIVEN_UP_MAX, "ledger.deferrals.Patience _given_up"),
    (ROWS_CACHED_MAX, "ledger.stored_blocks.StoredRows _cache watched[]"),
    (LONG_CACHED_MAX, "ledger.stored_blocks.StoredRows _long"),
    (LOG_WEIGHT_MAX // WRITE_WEIGHT, "ledger.packed.log.WriteLog recent"),
    (LOG_WEIGHT_MAX // WRITE_WEIGHT, "ledger.packed.row_reader.PackedRows _runs[] _runs_of"),
    (32, "ledger.packed.row_reader.PackedRows _runs"),  # each is at most half of the one before
    (2 * RANGES_MAX, "ledger.ranges.EmptyRanges _bounds"),
    (
        CACHED_BYTES_MAX // PART_OVERHEAD_BYTES,
        "ledger.packed.row_reader.PackedRows _pages _pages[]",
    ),
    (1 << 20, "ledger.packed.pages.PageIndex first_keys numbers"),  # one for 16 kB of rows
    (SCANS_CACHED_MAX, "ledger.stored_blocks.StoredRows _scanned"),
    (SHORT_SCAN, "ledger.stored_blocks.StoredRows _scanned[]"),
    (2**16, "ledger.stored_blocks.StoredRows _has_rows"),  # a table's prefix has two bytes
    (
        256,
        "ledger.stored_blocks.StoredRows watched",
    ),  # one for each view that the functions declare
    (MEMBERS_CACHED_MAX, "mesh.machine.MedicalMachine _members"),
    (CHAINS_CACHED_MAX, "mesh.membership.CredentialOpener _known"),
    # The node.
    (EARLY_MAX, "replica.logs.resubmission.Resubmission _early"),
    (LEDGERS_MAX, "replica.county_sync.anchors.rounds.AnchorRounds _due watches"),
    (ROUND_VILLAGES_MAX, "replica.county_sync.anchors.rounds.AnchorRounds _written"),
    (READERS_MAX, "consensus.reads.ReadBarriers _requested _waiting"),
    (PEERS_MAX, "replica.ordering.rule_outlines.RuleOutlines _requests _awaited _halted"),
    (PEERS_MAX, "replica.transfer.shape_confirmation.ShapeConfirmation _asks_left"),
    (DELAYED_MAX, "replica.network.dispatch.Dispatcher _delayed[]"),
    (GUESSES_KEPT, "replica.ordering.rule_outlines.RuleOutlines _guessed"),
    (HALTED_PEERS_MAX, "replica.ordering.rule_outlines.RuleOutlines _halted_peers"),
    (COMMANDS_MAX, "replica.ordering.rule_outlines.RuleOutlines _missing _announced"),
    (AUTHOR_LOGS_MAX, "replica.network.reconciliation.Reconciliation _due"),
    (AUTHOR_LOGS_MAX, "replica.county_sync.whole_logs.extracts.ExtractClient _known"),
    (AUTHOR_LOGS_MAX, "replica.county_sync.device_news.DeviceNews _devices _devices[] _renewed"),
    (AUTHOR_LOGS_MAX, "replica.county_sync.log_ends.LogEndsRelay _kept _waiting"),
    (
        FLYING_MAX,
        "replica.county_sync.questions.question_carrier.Questions _flying _passed _sending",
    ),
    (KEPT_MAX, "replica.county_sync.questions.kept_answers.KeptAnswers kept _rows"),
    (KEPT_MAX, "replica.county_sync.questions.visitor_rights.VisitorRights _left"),
    (AUTHOR_LOGS_MAX, "replica.county_sync.questions.kept_answers.KeptAnswers _seen _spare"),
    (
        KEPT_MAX * HAS_MAX,
        "replica.county_sync.questions.kept_answers.KeptAnswers _about _judged _records",
    ),
    (AUTHOR_LOGS_MAX, "replica.county_sync.questions.answer_server.Answering _topics"),
    (ITEMS_MAX, "replica.network.reconciliation._Session need"),
    (LEDGERS_MAX, "replica.county_sync.anchors.anchor_tracker.AnchorWatch _proven _villages"),
    (REQUESTS_MAX, "replica.county_sync.anchors.proofs.AnchorProofServer _requests[]"),
    (PEERS_MAX * REQUESTS_MAX, "replica.county_sync.anchors.proofs.AnchorProofClient _requested"),
    (BLOCK_ENTRIES_MAX, "replica.county_sync.anchors.proofs._Opened ids verdicts"),
    (VALIDATORS_MAX, "replica.membership.bootstrap.Bootstrap _kept"),
    (VALIDATORS_MAX, "replica.ordering.reach.ValidatorReach _lost"),
    (2 * AUTHOR_LOGS_MAX, "replica.county_sync.whole_logs.shared_logs.SharedLogs _homes"),
    (AUTHOR_LOGS_MAX, "replica.county_sync.whole_logs.shared_logs.SharedLogs _listed_places"),
    (AUTHOR_LOGS_MAX, "replica.county_sync.moved_devices.MovedDevices _moves _vacated"),
    (
        2 * CODE_MAX,
        "kinds.registry.Registry _by_body _kinds unconfirmed unfit",
    ),  # one for each transaction type
    (PAGE_LOGS_MAX, "replica.county_sync.whole_logs.shared_logs.SharedLogs _announced[]"),
    (PAGE_LOGS_MAX, "gossip.scopes.Scopes opened[]"),
    (
        PATIENTS_MAX,
        "replica.county_sync.whole_logs.shared_logs.SharedLogs _changed _look _opened _opened_to[]",
    ),
    (
        LEDGERS_MAX + 1,
        "replica.county_sync.whole_logs.shared_logs.SharedLogs _listed_keys _opened_to",
    ),  # places
    (OWED_MAX, "replica.county_sync.anchors.announced_logs.AnnouncedLogs _ends"),
    (WAITING_BLOCKS_MAX, "replica.ordering.catch_up.ProvenBlocks _waiting"),
    (BATCH_ENTRIES_MAX, "replica.maintenance.pruner._Pass chosen"),
    (PROVISIONAL_ROWS_MAX, "replica.maintenance.pruner._Pass times"),
    (AWAITED_MAX, "replica.maintenance.scrubber.Scrubbing _awaited"),
    (6 * LEDGERS_MAX, "replica.maintenance.scrubber.Scrubbing _parts"),
    (PEERS_MAX + 1, "replica.membership.validators.Validators _announced_at"),
    (
        RECEIVED_MAX,
        "medical.runtime.erasure.Shredding _erased _sweeps _put_off\n"
        "medical.runtime.erasure.Shredding _confirmations _confirmations[]",
    ),
    (subjects.KNOWN_MAX, "replica.logs.subject_index.Subjects _parts"),
    (urgent_entries.AHEAD_MAX, "replica.county_sync.urgent_entries.UrgentEntries _ahead"),
    (urgent_entries.KNOWN_MAX, "replica.county_sync.urgent_entries.UrgentEntries _given[] _known"),
    (
        PEERS_MAX * urgent_entries.NAMES_MAX,
        "replica.county_sync.urgent_entries.UrgentEntries _wishes",
    ),
    # What is fetched for others, or from them.
    (SPACE_REQUESTS_MAX, "replica.attachments.engine.AttachmentEngine _awaiting_space"),
    (2 * LOOK_MAX, "replica.attachments.engine.AttachmentEngine _look _news"),
    (FETCHES_MAX, "replica.attachments.file_client.Fetching _fetches"),
    (CHUNKS_MAX * HASH_BYTES, "replica.attachments.file_client._ChunkRequest buffer"),
    (CHUNKS_MAX, "replica.attachments.file_client._Fetch leaves missing unwritten"),
    (PIECES_MAX, "replica.attachments.file_client._Source asks pieces"),
    (PIECES_MAX + 1, "replica.attachments.file_client._ChunkRequest gaps"),
    (PIECES_MAX, "replica.attachments.engine.AttachmentEngine _relayed[]"),
    (FILE_JOBS_MAX, "replica.attachments.file_client._Fetch requests"),
    (AUTHOR_LOGS_MAX, "replica.attachments.copies.Copies _by_author _plain"),
    (shelves.REMEMBERED_MAX, "replica.attachments.neighbours.Neighbours _nodes"),
    (RELEASES_MAX, "replica.attachments.eviction.Releasing _attempts"),
    (RESTING_MAX, "replica.attachments.eviction.Releasing _resting _answered"),
    (AUTHOR_LOGS_MAX, "replica.attachments.shares.Shares _files _used"),
    (AUTHOR_LOGS_MAX, "replica.attachments.shares._Used by"),
    (FILE_JOBS_MAX, "replica.attachments.step.Jobs _then"),
    (
        LEDGERS_MAX,
        "replica.transfer.chains.LedgerChains _requesting _founded[] _known _moved _successors "
        "_successors[] ledgers",
    ),
    (LEDGERS_MAX, "replica.transfer.chains.LedgerChains _taking_space"),
    (LEDGERS_MAX, "replica.county_sync.sync_times.SyncTimes _counties"),
    (LEDGERS_MAX * VALIDATORS_MAX, "replica.transfer.chains.LedgerChains _founded"),
    (UNKNOWN_MAX, "replica.transfer.chains.LedgerChains _unknown refused"),
    (LOOSE_BLOCKS_MAX, "consensus.catch_up.BlockFetcher _loose"),
    (OFFERS_MAX, "replica.membership.mesh_founding.Formation _offered"),
    (PARTS_MAX, "replica.transfer.state_parts.Gathering _line lacking outline"),
    (PARTS_MAX, "consensus.transfer._Source lacks"),
    ((ITEMS_MAX + SLICE_ROWS) * KEY_BYTES, "replica.reconciliation.items.ItemSet _keys"),
    (ITEMS_MAX // BLOCK_ITEMS + 1, "replica.reconciliation.items.ItemSet _sums"),
)

CAPS: Final[Mapping[str, int]] = {
    f"{place}.{name}": cap
    for cap, rows in _ROWS
    for place, *names in map(str.split, rows.strip().splitlines())
    for name in names
}
"""By the names that ``tables`` gives."""


def overgrown(root: object) -> Iterator[str]:
    """Tables of ``root`` beyond their caps, in words; nothing if all is well."""
    for name, size in tables(root):
        if size > CAPS.get(name, size):
            yield f"{name}: {size} of {CAPS[name]}"


# --- every map and queue of a node, found by walking from object to object --------------------
# A list of tables written by hand lacks the one that somebody adds tomorrow, and that is the one
# that grows. So they are found, and `bounds.py` has to know a cap for each.
#
# Rule: what can grow is what counts: dicts, lists, sets, deques and byte arrays that our own
# objects hold. A frozen value is as large as on the day it was made; whoever keeps many is counted.

LOOKED_MAX: Final = 16
"""Of what one table holds, so many are looked into: they are alike."""
PLAIN: Final = (str, bytes, int, float, bool, type(None), type)
TABLES: Final = (dict, list, set, deque, bytearray)


def tables(root: object) -> Iterator[tuple[str, int]]:
    """Name and size of each table that ``root`` reaches: ``gossip.tree.Tree.relayed``.

    A table in a table has the outer one's name and ``[]``. Objects of the simulator are none of the
    node's.
    """
    seen: set[int] = set()
    components = getattr(root, "_components", {}).values()  # more than ``LOOKED_MAX``
    ahead: list[tuple[str, Any]] = [("", each) for each in (*components, root)]
    while ahead:
        name, thing = ahead.pop()
        if id(thing) in seen:
            continue
        seen.add(id(thing))
        shape = _shape(thing.__class__)
        if shape.table:
            yield name, len(thing)
            within: Iterable[Any] = thing.values() if isinstance(thing, dict) else thing
            inside = f"{name}[]"
            ahead += [(inside, each) for each in islice(within, LOOKED_MAX) if _leads_on(each)]
        elif isinstance(thing, tuple):
            ahead += [(name, each) for each in islice(thing, LOOKED_MAX) if _leads_on(each)]
        elif shape.place:
            held = [(name, getattr(thing, name, None)) for name in shape.slots]
            held += getattr(thing, "__dict__", {}).items()
            ahead += [(f"{shape.place}.{name}", each) for name, each in held if _leads_on(each)]


class _Shape(Value):
    """What is to be looked at in the objects of one type."""

    leads_on: bool
    """Whether a table may be in it, or it is one."""
    table: bool = False
    place: str = ""
    """Module and class, if its objects are the node's own and can grow."""
    slots: tuple[str, ...] = ()


def _leads_on(thing: Any) -> bool:
    return _shape(thing.__class__).leads_on


@cache
def _shape(kind: type) -> _Shape:
    if issubclass(kind, PLAIN):
        return _Shape(leads_on=False)
    if issubclass(kind, TABLES) or issubclass(kind, tuple):
        return _Shape(leads_on=True, table=not issubclass(kind, tuple))
    package, _, module = kind.__module__.partition(".")
    if package != "p2pmed" or module.startswith("testing") or issubclass(kind, Value | Wire):
        return _Shape(leads_on=False)
    slots = [name for each in kind.__mro__ for name in each.__dict__.get("__slots__", ())]
    return _Shape(leads_on=True, place=f"{module}.{kind.__name__}", slots=tuple(slots))
