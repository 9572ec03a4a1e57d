// Every bound that is not a flag, with its why.

/** MGET, EXISTS and DEL are atomic up to here: beyond, all shards would be watched or held for milliseconds. */
export const KEYS_PER_GROUP = 512;
/**
 * Reads of more elements of a value, or of more bytes, yield to the worker's other clients so often; a shorter one takes a
 * millisecond at most.
 */
export const LONG_READ_ELEMENTS = 4096;
export const LONG_READ_BYTES = 1_048_576;
export const LONG_READ_TURN_MS = 1;
/** The last try runs to its end at once: the value is changed all the time. */
export const LONG_READ_TRIES_MAX = 3;
/** Changes under one hold of a lock: readers of the shard wait for no more than about 10 µs. */
export const CHANGES_PER_GROUP = 32;
/** About 20 µs of tries without the lock; then a reader waits its turn. */
export const READ_TRIES_MAX = 64;
/** Reads of one batch that are confirmed together: all of them run again if one of their shards changed. */
export const READS_PER_GROUP = 32;
/** The same for groups of keys, whose tries are longer. */
export const READ_GROUP_TRIES_MAX = 4;
/** Rounds of an append whose result is built outside the lock; the last one is built under it. */
export const CHANGE_TRIES_MAX = 4;
/** Rounds of letting entries go under the lock for one write: the last ones empty whole pages. */
export const EVICTION_TRIES_MAX = 8;
/**
 * Rounds of evicting from all shards for one write, each of which asks for more than the one before. What is free is then
 * reserved for it, so two or three do unless it can never fit.
 */
export const RECLAIM_TRIES_MAX = 16;
/** Between two looks at whether entries have to be let go ahead of need; and between two turns while they have to. */
export const EVICTION_LOOK_MS = 50;
/** While no command runs and memory use is constant, eviction looks at the shards only this often. */
export const EVICTION_QUIET_MS = 1000;
export const EVICTION_TURN_MS = 2;
/** How long one such turn holds up the worker's clients, about; and where room is not short, only holes are closed. */
export const EVICTION_TURN_BUSY_MS = 1;
export const EVICTION_TURN_SPARE_MS = 0.1;
/** How long memory that could not be made is not looked for again: each look takes milliseconds. */
export const RECLAIM_PAUSE_MS = 100;
/** Appended under the lock without more ado; a copy of this size takes about 50 µs. */
export const APPEND_LOCKED_BYTES_MAX = 262_144;

/** The longest field name or member that is stored in its segment; longer ones are stored outside, like long values. */
export const INLINE_NAME_BYTES_MAX = 15_360;

/** The longest value that SET IFEQ compares with: under the lock, for about 0.3 ms. */
export const COMPARE_BYTES_MAX = 262_144;

/** A connection's first read buffer: 10,000 idle connections are to cost little. */
export const READ_BUFFER_BYTES_START = 1016;
/** A read buffer grows up to here because reads fill it, further only for a request that needs it. */
export const READ_BUFFER_BYTES_FULL_MAX = 65_528;
/** Up to here where requests are long, so that a read brings several of them: 16 embeddings of 16 KB, five tensors of 64. */
export const READ_BUFFER_BYTES_LONG_MAX = 327_672;
export const LONG_REQUEST_BYTES_MIN = 8_192;
/** An empty read buffer up to this size is kept until reads have become small. */
export const READ_BUFFER_BYTES_KEPT_MAX = 16_376;
/** Up to this size too, while those of a worker's connections take no more together; above, it is given back at once. */
export const READ_BUFFER_BYTES_LARGE_MAX = 1_048_576;
export const READ_BUFFERS_LARGE_BYTES = 16 * 1024 * 1024;
/** Of the longer ones a worker keeps one for a second or two, up to this size. */
export const READ_BUFFER_BYTES_SPARE_MAX = 4_194_304;
/** Reads in a row that used less than a quarter of the buffer before it shrinks. */
export const READ_BUFFER_SMALL_READS = 64;
/**
 * The longest value that a worker gathers before its command runs is half of its part of `maxmemory`, on top of which it
 * is, but always as long as this. A longer one is received straight into the store, or refused.
 */
export const GATHERED_VALUE_BYTES_MIN = 67_108_864;
/** What a request may hold beside such a value. */
export const REQUEST_OVERHEAD_BYTES_MAX = 1_048_576;
/**
 * A bulk string at least this long is received straight into the store where its command allows it, unless its connection
 * can gather it for less.
 */
export const OUT_OF_LINE_BYTES_MIN = 65_536;
/** One write out of a large value through the runtime, which serves others in between. */
export const LARGE_PIECE_BYTES = 262_144;
/** Redis's limits: arguments of one request, and an inline request. */
export const ARGUMENTS_MAX = 1_048_576;
export const INLINE_BYTES_MAX = 65_536;
/** A reply buffer of the pool; and how many unused ones a worker keeps. */
export const REPLY_CHUNK_BYTES = 65_536;
export const REPLY_CHUNKS_KEPT_MAX = 64;
/**
 * The same for replies that need a longer one. Those that were not used for a second are freed. Replies above the second
 * number are sent before the next command runs: so they are one write, and the next ones are made in the same buffers, which
 * are still in the processor's cache.
 */
export const LARGE_CHUNK_BYTES = 328_704;
export const REPLIES_GATHERED_BYTES = 262_144;
export const LARGE_CHUNKS_KEPT_MAX = 64;
/** Of these, and of read buffers for long requests, a worker keeps so many where values are copied the quickest way. */
export const LARGE_CHUNKS_NEAR = 8;
export const READ_BUFFERS_NEAR = 16;
/** Parts of the largest values up to here are copied into the replies: pinning and writes of their own cost more. */
export const COPIED_RANGE_BYTES_MAX = 131_072;
/** Not copied any more where a client has this much waiting. */
export const COPIED_REPLY_BYTES_MAX = 1_572_864;
/** From so many unread bytes on a client's next commands wait: enough to keep its socket busy while the next are made. */
export const UNREAD_BYTES_MAX = 4_194_304;
/** The same for values that are sent from where they are stored: they take no copy, but cannot be freed meanwhile. */
export const UNREAD_VALUES_BYTES_MAX = 67_108_864;
/** What such a value takes in the queue: its pin, its header and a write of its own. */
export const SENT_VALUE_BYTES = 512;
/** A message from this size is queued for its subscribers by reference, and a shorter one is copied. */
export const SHARED_MESSAGE_BYTES_MIN = 4096;
/** Requests that are read while their client's replies wait, in pieces of this size. */
export const READ_AHEAD_PIECE_BYTES = 65_536;
/** The first piece for a client that waits for a key, which sends nothing as a rule: thousands may wait. */
export const WAITING_PIECE_BYTES = 256;
/** A waiting client's socket is read until this much is buffered, even under memory pressure, to notice its end. */
export const WATCHED_INPUT_BYTES = 65_536;
/** Replies that wait behind a write in flight start with a buffer of this size, and double up to the pool's. */
export const QUEUED_CHUNK_BYTES_MIN = 1024;
export const QUEUED_CHUNKS_KEPT_MAX = 1024;
/** Log lines about clients that a worker writes between two sweeps. */
export const LOG_LINES_PER_SWEEP_MAX = 10;
/** Between two sweeps over the connections for idle and stalled ones. */
export const CONNECTION_SWEEP_MS = 1000;
/** How long a client whose connection the server ends may take to read its last replies. */
export const LINGER_MS_MAX = 5_000;
/** How many of a worker's may be at it at once; and what is read at once of what they still send, to be thrown away. */
export const LINGERING_SOCKETS_MAX = 256;
export const LINGER_READ_BYTES = 16_384;
/** After accept() failed for want of descriptors. */
export const ACCEPT_PAUSE_MS = 100;
/** Between two looks of a worker at whether something has expired: at most, and at least. */
export const EXPIRY_LOOK_MS = 100;
export const EXPIRY_LOOK_MS_MIN = 10;
/** Entries looked at under one hold of a lock: about 20 µs. */
export const EXPIRY_SWEEP_ENTRIES = 64;
/** Removal of expired entries in one go where no command came for so long, at most: what the first may have to wait for. */
export const EXPIRY_SLICE_MS_MAX = 2;
export const EXPIRY_IDLE_MS = 20;
/**
 * A slice while commands come: two or three holds of a lock, in a turn of the worker's loop that brought no command if
 * there is one before as much time again has passed, so that who comes meanwhile waits no longer than that. (Slices by a
 * timer, which wakes after 2 ms and not sooner, have to be 0.4 to 0.8 ms long: one GET in ten then waited a millisecond.)
 * What comes too late is longer, up to the second of these.
 */
export const EXPIRY_SLICE_MS_MIN = 0.05;
export const EXPIRY_SLICE_BUSY_MS_MAX = 0.4;
/** A timer of the runtime wakes after this time: that sees to a worker whose commands have just ended. */
export const EXPIRY_REST_MS = 2;
/** The part of a busy worker's time that this takes: so much, and so much more by step of active-expire-effort. */
export const EXPIRY_PART_BASE = 0.13;
export const EXPIRY_PART_PER_EFFORT = 0.04;
/** Twice as much each time an entry is so much later, and when so much of maxmemory is used; never more than the last. */
export const EXPIRY_BEHIND_MS = 1000;
export const EXPIRY_MEMORY_SHORT = 0.9;
export const EXPIRY_PART_MAX = 0.5;
/** Entries looked at under one hold of a lock to foretell expiry: about 30 µs; and for how long before others run. */
export const FORECAST_ENTRIES_PER_HOLD = 128;
export const FORECAST_TURN_MS = 1;
/** The estimate of each second: parts of a shard's buckets, and entries looked at in each. */
export const FORECAST_PARTS = 8;
export const FORECAST_ENTRIES_PER_PART = 32;

/** The error codes that a worker counts separately, and their length, as in Redis. Scripts can invent any number. */
export const ERROR_CODES_MAX = 128;
export const ERROR_CODE_BYTES_MAX = 32;

/** How much longer WAIT and WAITAOF wait for a client that sends no more, and may or may not still read. */
export const HALF_CLOSED_WAIT_MS = 1000;

/** A body that has to be understood as JSON, or a message of WebSocket: parsing holds the worker up, 16 MiB for 0.1 s. */
export const HTTP_JSON_BYTES_MAX = 16_777_216;
/** Of a long list in such a body so many characters are parsed, or entries looked at, before others have their turn. */
export const HTTP_JSON_PIECE_CHARS = 65_536;
export const HTTP_JSON_PIECE_ENTRIES = 1024;
/** How often each worker looks whether the certificate has changed. */
export const TLS_LOOK_MS = 5000;
/** A listener with the old certificate goes on beside the new one until a client has come to it, or so long. */
export const TLS_LISTENERS_OVERLAP_MS = 50;
/** Of a client with a certificate: more that it sends is read once its commands have been run. */
export const TLS_UNREAD_BYTES_MAX = 1_048_576;
/** Checked before a JSON text is parsed. An array is limited to ARGUMENTS_MAX elements. */
export const HTTP_JSON_CONTAINERS_MAX = 2_097_152;
export const HTTP_JSON_MEMBERS_MAX = 1024;
export const HTTP_JSON_DEPTH_MAX = 64;
/** Each parameter that a route reads scans the query. */
export const HTTP_QUERY_PARAMETERS_MAX = 64;
/** The least that a worker may hold in the bodies of pending requests. */
export const HTTP_BODY_BUDGET_BYTES_MIN = 67_108_864;
/** A request that needs no more than this is never refused because of the bodies of others. */
export const HTTP_BODY_BYTES_FREE = 4096;
/** Commands of one request that run before the worker's other clients have their turn: a few ms. */
export const HTTP_COMMANDS_PER_TURN = 8192;
/** A body that comes in pieces begins with a buffer of this size, and doubles. */
export const HTTP_BODY_BYTES_START = 16_384;
/** How long an upload may give no byte, and a download take none. */
export const HTTP_STALL_MS_MAX = 30_000;
/** Where all that clients leave unread is too much for the worker's part of memory, a download is given only so long. */
export const HTTP_STALL_MS_FULL = 2_000;
/** Longer answers go piece by piece, since the runtime keeps one piece for as long as its client likes. */
export const HTTP_WHOLE_BYTES_MAX = 1_048_576;
/** Requests of a worker that are not answered yet; what comes beyond is told to come back. */
export const HTTP_REQUESTS_MAX = 10_000;
/** What the runner copies arguments into, kept between requests; longer ones get a buffer of their own. */
export const HTTP_SCRATCH_BYTES_KEPT = 65_536;
/** Reply writers that a worker keeps: more than one is in use only while commands wait. */
export const HTTP_WRITERS_KEPT_MAX = 16;
/** Messages of one client of WebSocket that may wait behind a command. */
export const HTTP_SOCKET_PENDING_MAX = 10_000;
/** A message of a client that has not given the password: AUTH is short. */
export const HTTP_SOCKET_BYTES_UNAUTHENTICATED = 16_384;
/** A client of WebSocket that answers no ping for so long is gone. */
export const HTTP_SOCKET_IDLE_SECONDS = 30;
/** How long one may take to answer a close, and to take what was left for it before. */
export const HTTP_SOCKET_CLOSE_MS_MAX = 10_000;
/** An answer to an upgrade that has not left by then never will: its client is gone. */
export const HTTP_SOCKET_OPEN_MS_MAX = 2_000;
/** How long one may be without the password where there is one; and how long it may take to answer the close then. */
export const HTTP_SOCKET_AUTH_MS_MAX = 5_000;
export const HTTP_SOCKET_CLOSE_MS_UNAUTHENTICATED = 1_000;
/** The runtime is handed more only below this: what it has it keeps until the client is gone. One text may be longer. */
export const HTTP_SOCKET_HANDED_BYTES_MAX = 1_048_576;
/** Between two looks at what a client that is behind has taken: the runtime tells of it only if asked. */
export const HTTP_SOCKET_LOOK_MS = 5;
/** Between two readings of the numbers for those who listen; who is further behind than this misses one. */
export const HTTP_SOCKET_STATS_MS = 1000;
export const HTTP_SOCKET_STATS_BEHIND_BYTES = 65_536;
/** Slow commands that an open dashboard shows; and seconds between two looks for them, each of which asks all workers. */
export const DASHBOARD_SLOW_COMMANDS = 25;
export const DASHBOARD_SLOW_LOG_TICKS = 5;
/** Samples of the past in one message: written in 3 ms, so that the worker's clients wait no longer. */
export const DASHBOARD_SAMPLES_PER_MESSAGE = 100;
/** Before HTTP listens again where that has failed: at first, and when it has failed often. */
export const HTTP_LISTEN_PAUSE_MS_MIN = 100;
export const HTTP_LISTEN_PAUSE_MS_MAX = 2_000;
/** Where open files have run out: seconds in which a connection brings a request and is told to end, or is closed. */
export const HTTP_RETIRED_SWEEPS_MAX = 10;
/** How long requests in flight may take once the server stops. */
export const HTTP_STOP_MS_MAX = 2_000;
/** How long a TCP client's command may still wait, for example during CLIENT PAUSE, once the server stops. */
export const TCP_STOP_WAIT_MS = 2_000;

/** Keys and values of text in the dialect `hld`: the bound of the system that it follows. */
export const HLD_TEXT_BYTES_MAX = 256;

/** Room for effects that a worker takes at once: one look at the shared counter for a thousand small writes. */
export const RECORDER_CREDIT_BYTES = 262_144;
/** A WAL record's length has 32 bits. The last command of a script or transaction may add up to 1 GiB to this. */
export const WAL_RECORD_BYTES_MAX = 3 * 2 ** 30;
/** The ring's size, at least; and per worker, so that what idle workers hold leaves most of it. */
export const RING_BYTES_MIN = 8_388_608;
export const RING_BYTES_PER_WORKER = 1_048_576;
/** A worker's inbox; an eighth of it is the longest message that goes in one piece. */
export const INBOX_BYTES = 1_048_576;
/** Published messages that wait in a worker for others to take them; past it, who publishes waits too. */
export const MESSAGES_WAITING_BYTES_MAX = 16_777_216;
/** What a worker keeps to gather them in. */
export const SENDING_BYTES_KEPT_MAX = 262_144;
/** Keys that clients keep copies of, with those clients: about 40 bytes a key beside its name. */
export const TRACKED_BYTES_MAX = 268_435_456;
/** Clients that may have a copy of one key; those beyond are told at once that it has changed. */
export const TRACKED_CLIENTS_MAX = 3_000;
/** Between two looks at whether there are too many such keys; and how many go at once then, at least. */
export const TRACKED_READS_PER_LOOK = 64;
export const TRACKED_KEYS_PER_ROUND = 128;
/** Names of channels that anybody listens to, and as much for patterns; past it SUBSCRIBE is refused. */
export const CHANNEL_NAMES_BYTES_MAX = 67_108_864;
/**
 * The copies that a worker makes of the messages that arrive together: one for each matching
 * pattern and protocol.
 */
export const DELIVERY_BYTES_MAX = 268_435_456;
/** A frame's payload, but for a single group that is longer: a tear costs no more than this. */
export const FRAME_PAYLOAD_BYTES_MAX = 1_048_576;
/** A segment is ended at this size. */
export const SEGMENT_BYTES_MAX = 67_108_864;
/** Descriptors that the log's thread, and the keeper, hold for files that they open later: one is used at a time. */
export const SPARE_FILES = 4;
/** Room on the disk that is held for the log while a snapshot is made, and for that snapshot, at most. */
export const LOG_RESERVE_BYTES_MAX = 8_388_608;
export const SNAPSHOT_RESERVE_BYTES_MAX = 67_108_864;
/** The log is compacted early where a snapshot leaves less than this: what a fast disk writes in the time of some looks. */
export const ROOM_MARGIN_BYTES_MAX = 67_108_864;
/** A shorter log is not compacted for want of room. */
export const SHORT_LOG_BYTES_MIN = 1_048_576;
/** How long a connection without room in the ring waits before it looks again by itself. */
export const CREDIT_LOOK_MS = 100;
/**
 * Large values that were replaced or evicted before the log had them: writers wait while they are more than this part of
 * `maxmemory`, within these bounds. A disk is kept busy by a few of them.
 */
export const LOG_HELD_PART = 1 / 16;
export const LOG_HELD_BYTES_MIN = 4_194_304;
export const LOG_HELD_BYTES_MAX = 67_108_864;
/**
 * The same for all large values that the log has yet to write, those that are still stored included: what is evicted has
 * then been written as a rule, and its memory is free at once.
 */
export const LOG_UNWRITTEN_PART = 1 / 8;
/** The log's writer looks for new effects this often while there are some, unless somebody waits for a sync. */
export const LOG_POLL_MS = 4;
/** Rounds without anything new before it sleeps until it is woken. */
export const LOG_IDLE_ROUNDS = 25;
/** Writers wait while what is not synced is older than this, under `interval`. */
export const UNSYNCED_MS_MAX = 1000;
/** Between two tries to use a disk that has failed. */
export const HEAL_TRY_MS = 500;
/** Entries that are copied under one hold of a shard's lock by a snapshot: about 50 µs. */
export const SNAPSHOT_CHAINS_PER_HOLD = 32;
/** Fields of a large hash that are; and about how many bytes of one, unless a single field has more. */
export const SNAPSHOT_FIELDS_PER_HOLD = 64;
export const SNAPSHOT_BYTES_PER_HOLD = 262_144;
/**
 * What expired less long ago is still put into a snapshot: a batch goes by the moment at which it began, and may yet let
 * it live on, which the log tells as a change of what is there.
 */
export const SNAPSHOT_EXPIRED_MS = 60_000;
/** Payload of a snapshot's frame, but for a single value that is longer. */
export const SNAPSHOT_FRAME_BYTES = 262_144;
/** A new snapshot is made when the log is this long and so many percent longer than the last snapshot. */
export const COMPACT_BYTES_MIN = 104_857_600;
export const COMPACT_PERCENT = 100;
/** Effects that are loaded together, so that their cache misses overlap. */
export const LOAD_GROUP = 64;
/** A line of the log's text mode: what one string of the runtime can hold, nearly. */
export const EFFECT_LINE_BYTES_MAX = 524_288_000;
/** Effects of one group that are read from text: they are gathered in memory. */
export const TEXT_GROUP_BYTES_MAX = 1_073_741_824;
/** Samples of a second that the history keeps: 15 minutes. */
export const HISTORY_SAMPLES = 900;
/** Between two samples of the history. */
export const HISTORY_SAMPLE_MS = 1000;
/** Work on the estimates that go with a sample in one go, and the time until the next: some 10 ms in all, for 16 shards. */
export const SAMPLE_TURN_MS = 0.1;
export const SAMPLE_REST_MS = 2;
/** A worker's periodic tasks share a timer with this period. Its lateness is the event loop's lag. */
export const TICK_MS = 100;
/** Namespaces that a worker counts look-ups of; those told; and the longest name that counts as one. */
export const NAMESPACE_SLOTS = 128;
export const NAMESPACES_TOLD_MAX = 50;
export const NAMESPACE_BYTES_MAX = 64;
/** Entries looked at each second to estimate keys and bytes by namespace; that many keys are counted exactly. */
export const CENSUS_ENTRIES_PER_SAMPLE = 512;
/** Entries of one step of it, so that no shard is held for longer than about 50 µs. */
export const CENSUS_ENTRIES_PER_STEP = 32;
/** Namespaces of the estimate that are remembered from one second to the next. */
export const CENSUS_NAMESPACES_MAX = 512;
/** The board for their sizes: NAMESPACES_TOLD_MAX names with numbers, most of which are short. */
export const SHARED_CENSUS_BYTES = 32_760;

/** A command with at least this many arguments is timed by itself, whatever it is. */
export const ARGUMENTS_TIMED_ALONE = 65;
/** The same for commands whose time grows with their arguments alone: with few they are as quick as any. */
export const KEYS_TIMED_ALONE = 9;
/**
 * Commands that are timed by themselves and took so long together let the worker's other clients, and its own timers,
 * have their turn before the rest of the batch: a pipeline of KEYS was half a minute in which the worker counted as dead.
 */
export const BATCH_TURN_MS = 10;
/** How long one client, or background work, may run before a worker's other clients get a turn. */
export const TURN_MS_MAX = 0.5;
/** The longest that the native event loop keeps the runtime waiting for work of which it was not told. */
export const SLICE_MS_MAX = 100;
/** Operations per submission to io_uring, and events per `epoll_wait()`. More take further system calls. */
export const URING_ENTRIES = 512;
export const EPOLL_EVENTS_MAX = 256;
/** Clients that are served before their replies are sent. It is below REPLY_CHUNKS_KEPT_MAX, so that the pool suffices. */
export const READS_PER_SUBMISSION_MAX = 56;
/** Buffers and bytes of one vectored read or write. A value of 1 MiB fits with its header. */
export const VECTOR_BUFFERS_MAX = 64;
export const VECTOR_BYTES_MAX = 1_114_112;
/** Replies of clients that are served together go out together, or once so many bytes of them are there. */
export const SEND_ROUND_BYTES_MAX = 65_536;
/** Writes between two turns of the event loop: the runtime puts off more than 128 operations, reads among them. */
export const SENDS_PER_TURN_MAX = 100;
/** After a batch that took this long the worker's next one is timed command by command. */
export const SLOW_BATCH_MS = 1;
/** A slow log's entry holds as many arguments, and of each as many bytes, as Redis's does. */
export const SLOW_LOG_ARGUMENTS_MAX = 32;
export const SLOW_LOG_ARGUMENT_BYTES_MAX = 128;
/** CONFIG SET slowlog-max-len stops here: an entry may take 4 KiB, and each worker keeps as many. */
export const SLOW_LOG_ENTRIES_MAX = 100_000;
/** Moments that LATENCY HISTORY keeps of each event, as Redis does. */
export const LATENCY_MOMENTS_MAX = 160;
/** Lines for MONITOR that wait in a worker for their turn, in characters; what comes beyond is left out and counted. */
export const MONITOR_CHARACTERS_MAX = 4 * 1_048_576;
/** Arguments of a line are shown until it is so long. */
export const MONITOR_LINE_CHARACTERS_MAX = 262_144;
/** Replies that a client in MONITOR mode may leave unread: it gets what all others do, so it is dropped sooner. */
export const MONITOR_OUTPUT_BYTES_MAX = 32 * 1_048_576;
/** Bytes of an argument that a line of MONITOR shows; the rest is counted. */
export const MONITOR_ARGUMENT_BYTES_MAX = 16_384;
/**
 * Under `always`, a sync waits until this part of what is in flight has come, and at most so long: a sync for many
 * costs little more than one for a few, and the rest are served while it lasts. What is in flight is learnt from sync to
 * sync. (Measured with 50 clients: 0.75 gave 14 % more than no wait, and 6 % more than waiting for all.)
 */
export const GATHER_PART = 0.75;
export const GATHER_MS_MAX = 0.3;
export const GATHER_LEARN = 0.25;
/**
 * Under `always`, a worker writes and syncs in its own thread while a sync takes less than this on average: waking the
 * log's thread and being woken by it takes 0.1 ms. Above it, others are served while the disk works.
 */
export const IN_PLACE_SYNC_MS_MAX = 0.5;
/** What a client may queue between MULTI and EXEC; each worker's clients together, this or a share of maxmemory. */
export const TRANSACTION_BYTES_MAX = 67_108_864;
/** Beside its bytes, a queued command and each of its arguments take about so many. */
export const QUEUED_BYTES_PER_COMMAND = 64;
export const QUEUED_BYTES_PER_ARGUMENT = 16;
/** The heap that a blocked client takes for each key, in addition to two copies of its name. */
export const BLOCKED_KEY_BYTES = 768;
/** Keys that one client may watch: EXEC looks at all of them with their shards locked, 5 ms for so many. */
export const WATCHED_KEYS_MAX = 65_536;
/** The heap that a watched key takes in addition to its name. */
export const WATCH_BYTES = 640;
/**
 * A worker's clients may hold this much in watched keys, and as much in subscriptions and in the
 * keys that they are blocked on, or the worker's share of a quarter of `maxmemory` if that is more.
 */
export const CLIENT_STATE_BYTES_MIN = 134_217_728;
/** A client's name, or its library's name or version. The slow log and ACL LOG keep copies. */
export const CLIENT_NAME_BYTES_MAX = 4096;
/** The distinct keys with a value that SUNION, ZINTER and the other set operations read. */
export const SOURCE_KEYS_MAX = 262_144;
/**
 * What ZUNION and BITOP read again because keys are repeated. Each takes a few seconds, and a
 * worker that does not yield for 30 counts as dead.
 */
export const REPEATED_MEMBERS_MAX = 20_000_000;
export const REPEATED_BYTES_MAX = 2 ** 32;
/** The part of an argument that an error quotes. */
export const QUOTED_ARGUMENT_BYTES_MAX = 1024;
/**
 * The rules of one ACL SETUSER, and the selectors of one user. Each worker keeps objects for them.
 */
export const ACL_RULES_BYTES_MAX = 4_194_304;
export const ACL_SELECTORS_MAX = 1000;
/**
 * The elements of one listpack, ziplist or intset in a DUMP payload, each of which becomes an
 * object. Redis writes hundreds.
 */
export const PACKED_ELEMENTS_MAX = 524_288;
/** The payload of FUNCTION RESTORE. Its size is that of the table of libraries. */
export const RESTORED_LIBRARIES_MAX = 65_536;
export const RESTORED_LIBRARIES_BYTES_MAX = 67_108_864;
/** The first line of a script or library, which is split into words. */
export const SHEBANG_BYTES_MAX = 65_536;
/** The text of one `redis.log()`, which waits in a queue for the main thread. */
export const SCRIPT_LOG_BYTES_MAX = 16_384;
/** The sources of the scripts that a worker keeps compiled. */
export const SCRIPTS_COMPILED_BYTES_MAX = 16_777_216;
/** Log space that EXEC waits for before its locks where commands may store more than they bring; what lacks, it gets at once or not. */
export const GROWTH_LOG_BYTES = 1_048_576;
/** A wrong password's answer waits at least, and at most, so long; a worker answers so many of them a second. */
export const PASSWORD_WAIT_MS_MIN = 50;
export const PASSWORD_WAIT_MS_MAX = 2_000;
export const PASSWORDS_PER_SECOND = 50;
/** Fields that HRANDFIELD draws when they may repeat: a tenth of a second of a worker's time. */
export const RANDOM_FIELDS_MAX = 1_000_000;
/** A field's time to live ends before this moment, in the year 4199, as in Redis 8. */
export const FIELD_EXPIRES_AT_MS_MAX = 2 ** 46 - 1;
/** Shorter values are not compressed: a call of the codec costs 15 µs and more, and wins some hundred bytes. */
export const COMPRESS_BYTES_MIN = 512;
/** Nor are longer ones: decompressing so much takes about 0.2 ms, and what comes of it seldom fits into a record. */
export const COMPRESS_BYTES_MAX = 65_536;
/** A compressed value is shorter by this part at least. */
export const COMPRESS_GAIN_MIN = 1 / 8;
/** Values of one batch that are compressed after it; a command that stores more leaves the rest as they are. */
export const COMPRESS_QUEUE_MAX = 16_384;
/** And the bytes of their keys. */
export const COMPRESS_QUEUE_BYTES_MAX = 4_194_304;
/** Plain bytes that one command, or a group of its keys, may have of compressed values at once. */
export const PLAIN_BYTES_PER_COMMAND = 134_217_728;
/** Rounds of a read whose compressed value was another one each time; then it is read under the lock. */
export const PLAIN_ROUNDS_MAX = 8;
/** Databases that clients can select, as Redis has them: a record's word has four bits for their number. */
export const DATABASE_COUNT = 16;
/**
 * Memory of each worker's interpreter of scripts: half of its part of `maxmemory`, on top of which it is, within these bounds.
 * Lua has a value two or three times at once. Places above 2 GiB would be numbers below 0.
 */
export const SCRIPT_MEMORY_BYTES_MIN = 67_108_864;
export const SCRIPT_MEMORY_BYTES_MAX = 1_073_741_824;
/** WebAssembly never gives memory back: an interpreter that has grown beyond this is replaced by a new one. */
export const SCRIPT_MEMORY_BYTES_KEPT_MAX = 33_554_432;
/**
 * The longest that any script runs: commands that need its shards wait meanwhile.
 */
export const SCRIPT_MS_MAX = 20_000;
/** Scripts that a worker has compiled at once; past it, it compiles those anew that are called. */
export const SCRIPTS_COMPILED_MAX = 1_000;
/** A client whose lease ran out may still bring the value for so long: models take minutes at worst. */
export const LEASE_KEPT_MS = 600_000;
/** How often a worker looks for leases that it may forget, while there are any. */
export const LEASE_CLEANING_MS = 60_000;

// The cluster. The order of the first three is what keeps two primaries from answering at once: a lease ends well before
// anybody may claim, even where one machine's clock runs a tenth faster than another's.

/** So long after it first sent its last accepted record, a primary answers reads from memory. */
export const LEASE_MS = 2000;
/** Nobody claims within so long of receiving a record, unless the primary has resigned. */
export const CLAIM_MS = 2500;
/** A primary without changes renews its lease this often. */
export const RENEW_MS = 500;
/** Numbers of groups: 16 bits of the table of slots, with some to spare. */
export const GROUPS_MAX = 1000;
/** Between two attempts to move slots to another group. */
export const SLOT_RETRY_MS = 250;
/** What another group's primary may take for an answer; it is then asked again. */
export const SLOT_ANSWER_MS = 5000;
/** How often: a large part of a copy takes its time. Nothing is held meanwhile. */
export const SLOT_ASKS_MAX = 60;
/** Commands for slots that move wait no longer: then the move begins anew. */
export const SLOT_HOLD_MS_MAX = 2000;
/** A migration step takes this much data, within these numbers of slots. Each step scans the whole store. */
export const STEP_BYTES = 33_554_432;
export const STEP_SLOTS_MIN = 1024;
export const STEP_SLOTS_MAX = 4096;
/** An import whose source has sent nothing for this long is discarded. */
export const IMPORT_IDLE_MS_MAX = 15_000;
/** The changes that a migration or backup may buffer while it copies the keys. */
export const COPY_BACKLOG_BYTES_MAX = 268_435_456;
/** A backup whose client has read nothing for this long is discarded. */
export const BACKUP_IDLE_MS_MAX = 60_000;
/** A node with seed data claims before the others, but first hears from any that hold newer data. */
export const SEED_CLAIM_MS = 1000;
/** How long a primary collects writes for which no reply waits. It adds to the loss window of ONE. */
export const BATCH_DELAY_MS = 40;
/** The longest wait for the clients that the last commit has answered. */
export const REGROUP_MS_MAX = 4;
/** The log is compacted at this size, or at that of the last snapshot if it is larger. */
export const CLUSTER_COMPACT_BYTES_MIN = 16_777_216;
/** The same for many small records, which take long to replay. */
export const CLUSTER_COMPACT_RECORDS_MIN = 50_000;
/** How long a trim waits for replicas that have not read the records yet. */
export const TRIM_DELAY_MS_MAX = 5000;
/** How often a worker announces its clock, which bounds expiry on replicas. */
export const CLOCK_ANNOUNCE_MS = 100;
/** Each replica that is not as far as another claims so much later than it. */
export const CLAIM_RANK_MS = 1000;
/** A primary that lives but cannot append is replaced after so long: the log's own elections take up to 9 s. */
export const STUCK_MS = 15_000;
/** Where nothing counts for so long, a node looks whether the log still has what it has followed. */
export const SILENT_MS = 2000;
/** Between two tries to reach the log. */
export const LOG_RETRY_MS = 200;
/** A NATS server by which nobody has answered for so long is left for another. Another leader of the log takes as long. */
export const LOG_SERVER_MS = 5000;
/** How long an append may take before the same bytes are sent again. */
export const LOG_ANSWER_MS = 800;
/** The log says so often that it is there; after three without a word its reader begins anew. */
export const LOG_BEAT_MS = 500;
/** The chunks of a snapshot that are uploaded concurrently. */
export const SNAPSHOT_CHUNKS_IN_FLIGHT = 4;
/** The longest record of a group's log: three quarters of the throughput of eight times as much, and an eighth of the wait. */
export const RECORD_BYTES_MAX = 524_288;
/** A message between a node's threads that finds no space for so long is dropped; one that is published reaches others at most once. */
export const NODE_DELIVERY_MS = 1000;
/** From other nodes, for this one's workers; past it, messages are dropped. */
export const NODE_MESSAGES_WAITING_BYTES_MAX = 67_108_864;
/** A command that another node is to run: how long it may wait for a primary or a slot on its way, */
export const FORWARD_MS_MAX = 10_000;
/** for the answer to one question, */
export const FORWARD_ANSWER_MS = 5000;
/** and between two of them. */
export const FORWARD_RETRY_MS = 20;
/** A primary whose log takes nothing for so long refuses commands, instead of letting all clients wait. */
export const DOWN_MS = 10_000;
/** Between two looks of a node at what is due. */
export const NODE_TICK_MS = 50;
/** Between two tries to load a group's state. */
export const RELOAD_MS = 500;
/** A short record takes a node that loads as long as so many bytes of a long one. */
export const RECORD_REPLAY_BYTES = 2048;
/** After a snapshot of the group that could not be kept. */
export const SNAPSHOT_RETRY_MS = 30_000;
/** What a primary may take at its end until all that it took is accepted. */
export const RESIGN_MS_MAX = 10_000;
/** Between two heartbeats; and how long a node without one is trusted, and when it counts as dead. */
export const HEARTBEAT_MS = 500;
export const SUSPECT_MS = 1500;
export const DEAD_MS = 5000;
/** A node that was silent for so long is forgotten: each start of a node has an id of its own. */
export const FORGET_MS = 600_000;
/** SORT copies what it sorts: so much at most, of elements and of what BY and GET name, each. */
export const SORTED_BYTES_MAX = 2 ** 30 - 1;
/**
 * BY and GET can repeat a value any number of times. They may copy `maxmemory`, or this much if
 * that is more.
 */
export const SORTED_VALUES_BYTES_MIN = 268_435_456;

// ---- JSON and search ----------------------------------------------------------------------------------

/** A JSONPath is parsed in one go, by a recursive parser. */
export const JSON_PATH_LENGTH_MAX = 16_384;
export const JSON_PATH_NESTING_MAX = 32;
/** A step visits one value or skips 32 bytes. This many take well under a second, and can scan a 256 MB document. */
export const JSON_PATH_STEPS_MAX = 10_000_000;
/** Each match is an object on the worker's heap. */
export const JSON_PATH_MATCHES_MAX = 1_000_000;
/** Compiling a regular expression cannot be interrupted. */
export const JSON_PATTERN_LENGTH_MAX = 1000;
/** Its instructions, with counted repetitions written out. Each takes about 200 bytes. */
export const JSON_PATTERN_SIZE_MAX = 20_000;
/** A worker's compiled patterns, with the automata that they build while matching. */
export const JSON_PATTERN_CACHE_BYTES = 16_777_216;
/** All distinct paths of one command. A parsed path takes up to 60 bytes per character. */
export const JSON_PATHS_LENGTH_MAX = 1_048_576;
/** The steps of all paths of one command. */
export const JSON_COMMAND_STEPS_MAX = 100_000_000;
/** Each has a slot in shared memory, and every write is compared with the prefixes of all. */
export const SEARCH_INDEXES_MAX = 128;
/** The characters of one document that an index takes. They are split into words while the shard is locked. */
export const SEARCH_TEXT_LENGTH_MAX = 16_000_000;
/** For each index, as in RediSearch. */
export const SEARCH_CURSORS_MAX = 128;
