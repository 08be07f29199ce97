"""Every bound, with its reason. Asserted against each other where they depend.

A name ends in its unit. A bound that a peer could reach is also a test.
"""

from __future__ import annotations

from typing import Final

# --- bytes on the wire -------------------------------------------------------------------

CBOR_DEPTH_MAX: Final = 16
"""Deepest signed value; the deepest of ours is 7."""

CBOR_KEYS_MAX: Final = 64
"""Keys in one map: colliding keys cost quadratic time."""

ENTRY_BYTES_MAX: Final = 96 * 1024
"""One signed transaction with its envelope."""

SEALED_PART_BYTES_MAX: Final = 64 * 1024
"""Sealed bytes carried by one transaction; a longer body is cut into parts from the start."""

RECORD_BYTES_MAX: Final = 64 * 1024 * 1024
"""One FHIR resource as it came in; larger things are attachments."""

assert SEALED_PART_BYTES_MAX < ENTRY_BYTES_MAX

FRAME_BYTES_MAX: Final = 256 * 1024
"""One message between peers, before encryption."""

assert ENTRY_BYTES_MAX + 1024 <= FRAME_BYTES_MAX

NOISE_FRAME_BYTES_MAX: Final = 65_535
"""Noise specification, section 3: a transport message is at most this long."""

BATCH_ENTRIES_MAX: Final = 256
BATCH_BYTES_MAX: Final = 128 * 1024
"""Entries sent or stored in one go; more brings little speed and much latency."""

WANT_ENTRIES_MAX: Final = 8 * BATCH_ENTRIES_MAX
"""Of one log, asked for at once: only after these is a flush waited for, not after each batch."""

assert BATCH_BYTES_MAX + ENTRY_BYTES_MAX < FRAME_BYTES_MAX

TEXT_CHARS_MAX: Final = 1_024
"""A text field in a signed core; longer text belongs in a sealed body."""

REFS_MAX: Final = 64
"""Transactions that one transaction may name."""

# --- ledger --------------------------------------------------------------------------------

BLOCK_ENTRIES_MAX: Final = 4_096
BLOCK_BYTES_MAX: Final = 4 * 1024 * 1024
"""Newly ordered by one block."""
PROPOSED_ENTRIES_MAX: Final = 512
"""In a block that this program builds: executing it holds the event loop for about 50 ms."""

BLOCK_TIPS_MAX: Final = 1_536
BLOCK_CONTENT_BYTES_MAX: Final = 160 * 1024
"""A block's content: its tips, about 92 bytes each; a proposal must fit a frame."""

assert BLOCK_TIPS_MAX * 96 < BLOCK_CONTENT_BYTES_MAX < FRAME_BYTES_MAX - 16 * 1024

VALIDATORS_MAX: Final = 20
"""Seats in one mesh; the certificate's bitmap and the message count are sized for it."""

AUTHOR_LOGS_MAX: Final = 65_536
"""Author logs one node keeps."""

INCARNATIONS_MAX: Final = 64
"""Logs of one device: each restored backup opens one more. Else one member fills the table."""

assert AUTHOR_LOGS_MAX > INCARNATIONS_MAX

VILLAGES_MAX: Final = 2_048
"""Ledgers of others that one node keeps, unless the setting ``mesh.villages_max`` says more."""
LEDGERS_MAX: Final = 16_384
"""The most that this setting allows: four devices each fill the table of logs."""

assert VILLAGES_MAX <= LEDGERS_MAX < AUTHOR_LOGS_MAX

CREDENTIAL_CHAIN_MAX: Final = 3
"""Authority, county, clinic."""

# --- peers ---------------------------------------------------------------------------------

CELL_MAX: Final = 64
"""Devices near each other: full mesh and direct push up to here, an overlay above."""

PEERS_MAX: Final = 128
"""Channels at once: a cell, the neighbours of the overlay, and visitors with questions."""

assert PEERS_MAX > CELL_MAX

HALF_OPEN_MAX: Final = 32
HALF_OPEN_PER_ADDRESS_MAX: Final = 8
HANDSHAKE_MS_MAX: Final = 30_000
"""Before a stranger has proved who it is: two round trips of 10 s, and 2 kB at 8 kbit/s."""

KNOCKS_MAX: Final = 64
KNOCKS_PER_S: Final = 16
"""Connections taken from one address, at once and in the long run: a handshake costs two
milliseconds. A whole cell behind one address still gets in at once."""
KNOCKS_OF_ALL_MAX: Final = 256
KNOCKS_OF_ALL_PER_S: Final = 64
"""From all addresses together: who floods may have thousands."""

assert KNOCKS_MAX >= CELL_MAX

TALK_PER_S: Final = 8_192
TALK_MAX: Final = 1_024
"""What is read of one peer, and at once: one for a frame, one for each message in it, and
``VAIN`` more for each after which there was nothing to do. So 4,000 messages a second if they
mean something, ten times what a busy leader sends, and a quarter of that if they do not."""
VAIN: Final = 6

SEND_QUEUE_BYTES_MAX: Final = 1024 * 1024
CONTROL_QUEUE_BYTES_MAX: Final = 256 * 1024
IDLE_QUEUE_BYTES_MAX: Final = 256 * 1024
"""Per peer. On overflow the peer is marked behind and anti-entropy repairs it."""

START_BYTES: Final = 8
"""Of a boot id (16): the first half names the process, the second is renewed when its network
moves."""

ADDRESSES_REMEMBERED_MAX: Final = 1_024
"""Peer addresses kept for redialling."""

# --- time ----------------------------------------------------------------------------------

PING_MS: Final = 1_000
PEER_SILENT_MS: Final = 15_000
"""Liveness comes from authenticated channels only; fifteen pings missed."""

assert PEER_SILENT_MS >= 3 * PING_MS

FAR_SILENT_MS: Final = 54_000
"""The same on a far line, where each sign of life is paid for. Proxies give up after 60 s."""
FAR_BULK_MS: Final = 120_000
"""Patience with entries or blocks that a far line is bringing. Asking again brings them twice, and
at 8 kbit/s the copies then fill the line for ever."""

REDIAL_MS_MIN: Final = 500
REDIAL_MS_MAX: Final = 60_000
"""Redialled indefinitely, with full jitter."""

HLC_AHEAD_MS_MAX: Final = 24 * 3_600_000
"""How far a hybrid clock follows a peer's; beyond it the peer's clock is flagged."""
