// The texts of error replies, each starting with its error code. They follow Redis's wording.
import { COMPARE_BYTES_MAX } from "../limits.ts";

export const WRONG_TYPE = "WRONGTYPE Operation against a key holding the wrong kind of value";
export const NO_SKETCH = "WRONGTYPE Key is not a valid HyperLogLog string value.";
export const CORRUPTED_SKETCH = "INVALIDOBJ Corrupted HLL object detected";
export const NOT_AN_INTEGER = "ERR value is not an integer or out of range";
export const NO_OVERFLOW = "ERR increment or decrement would overflow";
export const SYNTAX = "ERR syntax error";
export const VALUE_CORRUPT = "ERR the compressed value of this key is corrupt";
/** The remedies for a memory that is full of keys which cannot be evicted. */
export const EVICTION_REMEDIES: string =
  "raise --maxmemory, declare the cached keys with --cache-rule 'PREFIX* evict=yes', " +
  "or use --maxmemory-policy allkeys-lru if all keys are a cache";
export const OUT_OF_MEMORY = "OOM command not allowed when used memory > 'maxmemory'.";
const OUT_OF_EVICTABLE_MEMORY = `${OUT_OF_MEMORY} To make room, ${EVICTION_REMEDIES}`;

/** Returns the error for a write that does not fit. `evictsAnyKey` is for an `allkeys` policy. */
export function memoryFull(evictsAnyKey: boolean): string {
  return evictsAnyKey ? OUT_OF_MEMORY : OUT_OF_EVICTABLE_MEMORY;
}

/** The error for a WAL that cannot be written, in Redis's wording for an AOF failure. */
export function walFailed(reason: string): string {
  // The reason may already be a complete error, because a cluster node chooses its own error code.
  if (/^(?:READONLY|CLUSTERDOWN|MISCONF) /.test(reason)) return reason;
  return `MISCONF Errors writing to the AOF file: ${reason}`;
}
export const NO_AUTH = "NOAUTH Authentication required.";
export const WRONG_PASSWORD = "WRONGPASS invalid username-password pair or user is disabled.";
export const NO_PASSWORD_SET =
  "ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?";
export const NO_PROTOCOL = "NOPROTO unsupported protocol version";
export const LOADING = "LOADING Redis is loading the dataset in memory";
export const CLIENTS_MAX = "ERR max number of clients reached";
export const DATABASE_OUT_OF_RANGE = "ERR DB index is out of range";
export const STRING_TOO_LONG = "ERR string exceeds maximum allowed size (proto-max-bulk-len)";

const NAME_SHOWN_MAX = 128;

export function comparisonTooLong(option: string): string {
  return `ERR ${option} compares with at most ${COMPARE_BYTES_MAX} bytes`;
}

export function wrongArity(name: string): string {
  return `ERR wrong number of arguments for '${name}' command`;
}

const NO_REPLICA = "use mayfly import to copy keys from Redis, and --cluster for replication";
const NO_SOURCE = "use mayfly export to write an RDB file for Redis";
/** Advice on what to use instead of unsupported commands that Redis users often try. */
const ALTERNATIVES: ReadonlyMap<string, string> = new Map([
  ["replicaof", NO_REPLICA],
  ["slaveof", NO_REPLICA],
  ["psync", NO_SOURCE],
]);

export const UNKNOWN_COMMAND = "ERR unknown command";

/**
 * Returns the error for an unknown command. As in Redis, it quotes up to 128 characters of the
 * name, and about 128 of all arguments together.
 */
export function unknownCommand(name: string, args: readonly string[]): string {
  let shown = "";
  for (const arg of args) {
    if (shown.length >= NAME_SHOWN_MAX) break;
    shown += `'${arg.slice(0, NAME_SHOWN_MAX - shown.length)}' `;
  }
  const instead = ALTERNATIVES.get(name.toLowerCase());
  const rest = args.length === 0 ? "" : `, with args beginning with: ${shown}`;
  const advice = instead === undefined ? "" : `${rest === "" ? " " : ""}(${instead})`;
  return `${UNKNOWN_COMMAND} '${name.slice(0, NAME_SHOWN_MAX)}'${rest}${advice}`;
}

export function unknownSubcommand(name: string, container: string): string {
  return `ERR unknown subcommand '${name.slice(0, NAME_SHOWN_MAX)}'. Try ${container} HELP.`;
}

export function invalidExpire(name: string): string {
  return `ERR invalid expire time in '${name}' command`;
}

export function keyTooLong(bytes: number, bytesMax: number): string {
  return `ERR key is too long: ${bytes} bytes, at most ${bytesMax} (--max-key-bytes)`;
}

export const DECREMENT_OVERFLOW = "ERR decrement would overflow";
export const NOT_AUTHENTICATED_HELLO =
  "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time";
export const NO_SUCH_CLIENT = "ERR No such client";
export const UNBLOCKED = "UNBLOCKED client unblocked via CLIENT UNBLOCK";
export const READ_ONLY_REPLICA = "READONLY You can't write against a read only replica.";
export const UNBLOCKED_BY_ROLE =
  "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)";
export const SOFT_TTL_TOO_LONG =
  "ERR invalid expire time in 'set' command: the soft TTL must be shorter than the TTL";
export const LEASE_TIME =
  "ERR LEASE must be a positive and WAIT a non-negative number of milliseconds";
export const LEASE_TOKEN = "ERR LEASE requires a token from GETLEASE";
export const EMPTY_PREFIX = "ERR an empty prefix would delete all keys: use FLUSHDB";
export const VECTOR_DIMENSIONS =
  "ERR the number of dimensions must be positive and fit the maximum value size";
export const VECTOR_IDS = "ERR IDS must be an array of little-endian 64-bit integers";
export const TOO_MANY_LEASES = "ERR too many active leases";
export const TOO_MANY_BLOCKED = "ERR too many blocked clients";
export const BAD_CLIENT_NAME =
  "ERR Client names cannot contain spaces, newlines or special characters.";
export const FIELD_NOT_AN_INTEGER = "ERR hash value is not an integer";
export const FIELD_NOT_A_FLOAT = "ERR hash value is not a float";
export const INFINITE_INCREMENT = "ERR value is NaN or Infinity";
export const OUT_OF_RANGE = "ERR value is out of range";
export const OUT_OF_RANGE_POSITIVE = "ERR value is out of range, must be positive";
export const NUMKEYS_NOT_POSITIVE = "ERR numkeys should be greater than 0";
export const NUMKEYS_TOO_LARGE = "ERR Number of keys can't be greater than number of args";
export const LIMIT_NEGATIVE = "ERR LIMIT can't be negative";
export const COUNT_TOO_SMALL = "ERR count should be greater than 0";
export const INDEX_OUT_OF_RANGE = "ERR index out of range";
export const LPOS_RANK =
  "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list";
export const LPOS_COUNT = "ERR COUNT can't be negative";
export const LPOS_MAXLEN = "ERR MAXLEN can't be negative";
export const TIMEOUT_NO_NUMBER = "ERR timeout is not a float or out of range";
export const TIMEOUT_OUT_OF_RANGE = "ERR timeout is out of range";
export const TIMEOUT_NEGATIVE = "ERR timeout is negative";
export const OUT_OF_LONG_RANGE =
  "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807";
/** Errors of the hash field TTL commands, in Redis 8's wording. */
export const NEGATIVE_EXPIRE = "ERR invalid expire time, must be >= 0";
export const FIELDS_MISSING =
  "ERR Mandatory argument FIELDS is missing or not at the right position";
export const NUMFIELDS_MISMATCH =
  "ERR The `numfields` parameter must match the number of arguments";
export const NO_FIELDS = "ERR Number of fields must be a positive integer";
export const NOT_A_FLOAT = "ERR value is not a valid float";
export const NOT_FINITE = "ERR increment would produce NaN or Infinity";
export const OFFSET_OUT_OF_RANGE = "ERR offset is out of range";
export const BIT_OFFSET = "ERR bit offset is not an integer or out of range";
export const BIT_VALUE = "ERR bit is not an integer or out of range";
export const BIT_ARGUMENT = "ERR The bit argument must be 1 or 0.";
export const BITOP_NOT_KEYS = "ERR BITOP NOT must be called with a single source key.";
export const BITFIELD_TYPE =
  "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.";
export const BITFIELD_OVERFLOW = "ERR Invalid OVERFLOW type specified";
export const BITFIELD_READ_ONLY = "ERR BITFIELD_RO only supports the GET subcommand";
export const LCS_NO_STRINGS = "ERR The specified keys must contain string values";
export const LCS_LEN_AND_IDX = "ERR If you want both the length and indexes, please just use IDX.";
export const LCS_TOO_LARGE =
  "ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len";
export const NX_WITH_XX = "ERR XX and NX options at the same time are not compatible";
export const NX_WITH_GT_OR_LT = "ERR GT, LT, and/or NX options at the same time are not compatible";
export const INCR_SINGLE_PAIR = "ERR INCR option supports a single increment-element pair";
export const NOT_A_NUMBER = "ERR resulting score is not a number (NaN)";
export const LIMIT_WITH_RANKS =
  "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX";
export const LEX_WITH_SCORES =
  "ERR syntax error, WITHSCORES not supported in combination with BYLEX";
export const BAD_SCORE_RANGE = "ERR min or max is not a float";
export const BAD_LEX_RANGE = "ERR min or max not valid string range item";
export const NOT_SORTABLE = "ERR One or more scores can't be converted into double";
export const BAD_WEIGHT = "ERR weight value is not a float";
export const BAD_UNIT = "ERR unsupported unit provided. please use M, KM, FT, MI";
export const NO_POSITION = "ERR could not decode requested zset member";
export const BAD_RADIUS = "ERR need numeric radius";
export const RADIUS_NEGATIVE = "ERR radius cannot be negative";
export const BAD_WIDTH = "ERR need numeric width";
export const BAD_HEIGHT = "ERR need numeric height";
export const BOX_NEGATIVE = "ERR height or width cannot be negative";
export const COUNT_NOT_POSITIVE = "ERR COUNT must be > 0";
export const ANY_WITHOUT_COUNT = "ERR the ANY argument requires COUNT argument";
export const NO_SUCH_KEY = "ERR no such key";
export const SAME_OBJECTS = "ERR source and destination objects are the same";
export const NO_LRU =
  "ERR An LFU maxmemory policy is selected, idle time not tracked. Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust.";
export const NO_LFU =
  "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust.";
export const BUSY_KEY = "BUSYKEY Target key name already exists.";
export const BAD_PAYLOAD = "ERR DUMP payload version or checksum are wrong";
export const BAD_FORMAT = "ERR Bad data format";
export const CLUSTER_DISABLED = "ERR This instance has cluster support disabled";
export const DEBUG_REFUSED =
  'ERR DEBUG command not allowed. If the enable-debug-command option is set to "local", you can run it from a local connection, otherwise you need to set this option in the configuration file, and then restart the server.';
export const CACHING_WITHOUT_TRACKING =
  "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled";
export const TRACKING_FULL = "OOM not enough memory for another prefix";
export const MAXMEMORY_WHILE_LOADING =
  "ERR CONFIG SET failed (possibly related to argument 'maxmemory') - the server is still loading";
export const NO_CONFIG_FILE = "ERR The server is running without a config file";
export const TEXT_QUOTES_UNBALANCED = "ERR unbalanced quotes in request";
export const TEXT_OPTIONS_AMBIGUOUS = "ERR an option after several words is ambiguous: quote " +
  "the value, or use PUT to store the whole line";
export const TEXT_TOO_LONG =
  "ERR key or value is longer than 256 bytes, the limit of --text-dialect hld";
export const NESTED_MULTI = "ERR MULTI calls can not be nested";
export const WATCH_INSIDE_MULTI = "ERR WATCH inside MULTI is not allowed";
export const EXEC_WITHOUT_MULTI = "ERR EXEC without MULTI";
export const DISCARD_WITHOUT_MULTI = "ERR DISCARD without MULTI";
export const EXEC_ABORTED = "EXECABORT Transaction discarded because of previous errors.";
export const NOT_IN_MULTI = "ERR Command not allowed inside a transaction";
export const MONITOR_IN_MULTI = "ERR MONITOR isn't allowed for DENY BLOCKING client";
export const WATCHES_FULL = "OOM not enough memory for more watched keys";
export const WATCHED_TOO_MANY = "ERR too many watched keys";

/** The error for an EXEC that fails because one of its queued commands would be rejected. */
export function execAborted(reason: string): string {
  return `EXECABORT Transaction discarded because of: ${reason}`;
}

const SPLIT_TRANSACTION = "split it, or send a pipeline without MULTI";

export function transactionTooLarge(bytesMax: number): string {
  return `ERR transaction is too large: more than ${bytesMax} bytes are queued: ` +
    `${SPLIT_TRANSACTION}. The limit grows with maxmemory, if the machine has memory to spare`;
}

export const TRANSACTIONS_FULL: string = "ERR transaction is too large for the memory that " +
  `other clients' open transactions leave: retry later, ${SPLIT_TRANSACTION}`;

export function transactionRecordTooLarge(bytesMax: number): string {
  return `ERR transaction is too large: it may log more than the limit of ${bytesMax} bytes ` +
    `for one WAL record: ${SPLIT_TRANSACTION}`;
}

export function tooManyQueuedAsks(countMax: number): string {
  return `ERR transaction is too large: more than ${countMax} of its commands query other ` +
    `threads: ${SPLIT_TRANSACTION}`;
}

/** The error for a subcommand whose handler finds the wrong arguments. */
export function wrongSubcommand(container: string, subcommand: string): string {
  return `ERR unknown subcommand or wrong number of arguments for '${subcommand}'. Try ${container} HELP.`;
}

export const CROSS_SLOT = "CROSSSLOT Keys in request don't hash to the same slot";
export const TRY_AGAIN = "TRYAGAIN Multiple keys request during rehashing of slot";
export const SLOTS_MOVING = "TRYAGAIN slots are moving between shard groups";
export const SLOT_NOT_SERVED = "CLUSTERDOWN Hash slot not served";
/** Whether the error means that this node does not serve the command's keys. */
export function isRoutingError(error: string): boolean {
  return error.startsWith("MOVED ") || error.startsWith("CLUSTERDOWN ") ||
    error === CROSS_SLOT;
}

export const NO_SUCH_LEVEL = "ERR the consistency level must be ONE, QUORUM, ALL or STRONG";
/**
 * The error with which a replica rejects the levels ALL and STRONG, because it may lack a write
 * that the primary has acknowledged.
 */
export const ONLY_PRIMARY =
  "READONLY only the primary serves commands at consistency level ALL or STRONG";

export const NO_MODULES =
  'ERR MODULE command not allowed. If the enable-module-command option is set to "local", you can run it from a local connection, otherwise you need to set this option in the configuration file, and then restart the server.';
export const CHANNELS_FULL = "OOM not enough memory for another channel";
export const MESSAGES_FULL = "OOM too many messages are queued for other workers";

export function channelTooLong(bytes: number, bytesMax: number): string {
  return `ERR channel is too long: ${bytes} bytes, at most ${bytesMax} (--max-key-bytes)`;
}

/**
 * The error for other commands from a RESP2 subscriber, which could not tell a reply from a
 * message.
 */
export function notWhileSubscribed(name: string): string {
  return `ERR Can't execute '${name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context`;
}

export const NO_SCRIPT = "NOSCRIPT No matching script. Please use EVAL.";
export const NOT_BUSY = "NOTBUSY No scripts in execution right now.";
export const SCRIPT_HAS_WRITTEN =
  "UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait the script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command.";
export const KEYS_TOO_MANY = "ERR Number of keys can't be greater than number of args";
export const KEYS_NEGATIVE = "ERR Number of keys can't be negative";
export const SCRIPTS_FULL = "OOM not enough memory for another script";

/** The error for SCRIPT KILL while a function is running, and vice versa. */
export function busyWith(kind: "SCRIPT" | "FUNCTION"): string {
  return `BUSY Redis is busy running a script. You can only call ${kind} KILL or SHUTDOWN NOSAVE.`;
}

/** The error for a slow script that was stopped before it wrote. Redis would let it continue. */
export function scriptTooLong(msMax: number): string {
  return `ERR the script ran for more than busy-reply-threshold, ${msMax} ms`;
}

/** The error for a single reply that exceeds the client output limit. */
export function replyTooLarge(bytesMax: number): string {
  return `TOOLARGE the reply exceeds client-output-bytes-max, which is ${bytesMax} bytes`;
}

/**
 * The error for an atomic reply that is too large. The limit is the client output limit, or half of
 * maxmemory if that is more and the client output limit was not lowered.
 */
export function atomicReplyTooLarge(
  settings: { readonly clientOutputBytesMax: number; readonly atomicReplyBytesMax: number },
): string {
  const { clientOutputBytesMax, atomicReplyBytesMax: bytesMax } = settings;
  return bytesMax === clientOutputBytesMax
    ? replyTooLarge(bytesMax)
    : `TOOLARGE the reply exceeds client-output-bytes-max and half of maxmemory, which is ${bytesMax} bytes`;
}

/** The error for a reply that is larger than the memory that the keys leave to the process. */
export function replyExceedsMemory(bytesMax: number): string {
  return `TOOLARGE the reply exceeds the free memory, which is ${bytesMax} bytes: read fewer keys`;
}

export function replyExceedsSocketMemory(bytesMax: number): string {
  return `TOOLARGE the free memory allows ${bytesMax} bytes for this reply over WebSocket: read ` +
    "fewer keys, use TCP or HTTP, or close other WebSockets that have received long replies";
}

export const REPLY_CANNOT_WAIT =
  "OOM other replies take the memory for this one, and a transaction or script cannot wait for it";
export const TOO_MANY_REPLIES_WAIT =
  "OOM other replies take the memory for this one, and too many commands already wait for it";
export const DISCONNECTED = "ERR the client has disconnected";

/** The error for a reply of KEYS that exceeds the client output limit. */
export function keysTooLarge(bytesMax: number): string {
  return `TOOLARGE the keys exceed client-output-bytes-max, which is ${bytesMax} bytes: use SCAN`;
}

/** The error for a SORT whose elements or weights exceed their memory limit. */
export function sortTooLarge(bytesMax: number): string {
  return `TOOLARGE the elements to sort, or their weights, exceed ${bytesMax} bytes`;
}

export const INDEX_DENIED = "NOPERM User does not have the required permissions to query the index";
/**
 * The error for a BY or GET pattern from a user who may not read all keys. A pattern can name any
 * key.
 */
export function patternDenied(option: "BY" | "GET"): string {
  return `ERR ${option} option of SORT denied due to insufficient ACL permissions.`;
}

export function patternInOtherSlots(option: "BY" | "GET"): string {
  return `ERR ${option} option of SORT denied in Cluster mode when keys formed by the pattern may be in different slots.`;
}

export function nameTooLong(label: string, bytes: number, bytesMax: number): string {
  return `ERR ${label} is too long: ${bytes} bytes, at most ${bytesMax}`;
}

/** The error for a handler that threw an exception. */
export const INTERNAL_ERROR = "ERR internal error while running the command; see the server log";

export const DISK_UNAVAILABLE = "TRYAGAIN the value could not be read from the disk cache in time";
export const DISK_VALUES_TOO_LARGE =
  "TOOLARGE the command reads more than 128 MiB of values from the disk cache: use fewer keys";

/** `limit` includes its unit. */
export function collectionFull(limit: string): string {
  return `ERR the key has reached the limit of ${limit} for one collection: use several keys`;
}

export function walRecordTooLarge(bytesMax: number): string {
  return `OOM the command would log more than the limit of ${bytesMax} bytes for one WAL record`;
}

export function dumpTooLarge(bytesMax: number): string {
  return `TOOLARGE the key exceeds the limit of ${bytesMax} bytes for DUMP: use mayfly export`;
}
