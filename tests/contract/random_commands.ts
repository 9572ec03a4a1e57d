// Generators of random commands with valid and invalid arguments over few keys, for comparison
// tests.
import fc from "../support/seeded_fast_check.ts";
import { latin1Bytes } from "../support/data/latin1_bytes.ts";

const key = fc.constantFrom("a", "b", "c", "d", "");
const odd = fc.constantFrom(
  "",
  "x",
  "-0",
  "1.5",
  "99999999999999999999",
  " 1",
  "+1",
  "0x1",
  "1e3",
  "nan",
);
const integer = fc.oneof(
  { weight: 6, arbitrary: fc.integer({ min: -40, max: 40 }).map(String) },
  {
    weight: 2,
    arbitrary: fc.constantFrom("9223372036854775807", "-9223372036854775808", "4294967295"),
  },
  { weight: 1, arbitrary: odd },
);
const shortValue = fc.oneof(
  fc.string({ maxLength: 12 }),
  integer,
  fc.uint8Array({ maxLength: 30 }).map((bytes) => String.fromCharCode(...bytes)),
  fc.constantFrom("10.5", "3.0e3", "x".repeat(70)),
);
/**
 * The size limits of the storage forms: inline collection values, strings in a record, and parts.
 */
const EDGES = [1_024, 8_000, 8_168, 16_384, 65_536, 458_752, 1_048_576];
/** A placeholder for a long value, which `inFull()` expands. */
const longValue = fc.tuple(fc.constantFrom(...EDGES), fc.integer({ min: -1, max: 1 }))
  .map(([edge, more]) => `text of ${edge + more} bytes`);
const value = fc.oneof(
  { weight: 40, arbitrary: shortValue },
  { weight: 1, arbitrary: longValue },
);
/** Few fields, so that Redis keeps the hash as a listpack, whose order can be compared. */
const field = fc.constantFrom("f", "g", "h", "1", "2", "", "\xff\0");
/** Set members. Sets have no comparable order, so most replies are counts. */
const member = fc.oneof(
  fc.integer({ min: -9, max: 9 }).map(String),
  field,
  integer,
  fc.constantFrom(
    "1",
    "2",
    "3",
    "text of 15360 bytes",
    "text of 15361 bytes",
    "text of 458753 bytes",
  ),
);
/** List elements. There are few, so that searches find them. */
const element = fc.oneof(
  { weight: 20, arbitrary: field },
  { weight: 1, arbitrary: fc.constantFrom("text of 1025 bytes", "text of 458753 bytes") },
);
const moment = fc.constantFrom(
  "33177117420",
  "99999999999",
  "1",
  "-5",
  "0",
  "x",
  "9223372036854775807",
);
const type = fc.oneof(
  fc.constantFrom("u8", "i8", "u1", "i64", "u63", "i5", "u64", "x8", "i0"),
  fc.tuple(fc.constantFrom("i", "u"), fc.integer({ min: 1, max: 63 })).map((each) => each.join("")),
);
/**
 * BITFIELD values and increments. Below −2^62, Redis's own overflow check overflows and saturates
 * at the wrong end.
 */
const operand = fc.oneof(
  fc.integer({ min: -40, max: 40 }).map(String),
  odd,
  fc.bigInt({ min: -(2n ** 62n), max: 2n ** 63n - 1n }).map(String),
);
/**
 * An offset to write at: usually near the start, sometimes so far that the value becomes a block.
 */
const place = fc.oneof(
  { weight: 12, arbitrary: fc.integer({ min: -2, max: 300 }).map(String) },
  { weight: 1, arbitrary: fc.constantFrom("17000", "70000") },
);
const offset = fc.oneof(integer, fc.integer({ min: 0, max: 300 }).map((n) => `#${n % 9}`));

/** One of the options in any case, or occasionally a wrong word. */
function option(...names: string[]): fc.Arbitrary<string> {
  return fc.oneof(
    { weight: 8, arbitrary: fc.constantFrom(...names, ...names.map((name) => name.toLowerCase())) },
    { weight: 1, arbitrary: fc.constant("WRONG") },
  );
}

/** Few scores, some of them equal, and ranges over them. */
const score = fc.oneof(
  { weight: 8, arbitrary: fc.constantFrom("0", "1", "1", "2.5", "-3", "40000", "3e9", "inf") },
  { weight: 1, arbitrary: odd },
);
const scoreBound = fc.constantFrom("-inf", "+inf", "0", "(1", "1", "(2.5", "-3", "x");
const lexBound = fc.constantFrom("-", "+", "[f", "(g", "[", "(1", "x");

const degrees = fc.oneof(
  { weight: 9, arbitrary: fc.constantFrom("0", "1", "1.5", "-60", "84", "179.99") },
  { weight: 1, arbitrary: odd },
);
/** Few IDs, so that most of them exist. */
const entryId = fc.oneof(
  {
    weight: 8,
    arbitrary: fc.tuple(fc.integer({ min: 0, max: 9 }), fc.constantFrom("", "-1", "-*")),
  },
  { weight: 1, arbitrary: fc.tuple(odd, fc.constant("")) },
).map((parts) => parts.join(""));
const entryBound = fc.oneof(fc.constantFrom("-", "+", "(3", "(5-1"), entryId);
const group = fc.constantFrom("g", "h");

/** Redis treats −2^63 as −1 here, because its negation overflows. */
const rank = integer.filter((number) => number !== "-9223372036854775808");

type Words = fc.Arbitrary<string[]>;
const words = (...parts: (string | fc.Arbitrary<string>)[]): Words =>
  fc.tuple(...parts.map((part) => typeof part === "string" ? fc.constant(part) : part));
const some = (part: Words, max = 3): Words =>
  fc.array(part, { maxLength: max }).map((parts) => parts.flat());
const join = (...parts: Words[]): Words => fc.tuple(...parts).map((each) => each.flat());

/** The command generators. A new family of commands needs one more line. */
const COMMANDS: readonly Words[] = [
  join(words("SET", key, value), some(words(option("NX", "XX", "GET", "KEEPTTL")), 2)),
  join(words("SET", key, value), words(option("EXAT", "PXAT"), moment)),
  words("GET", key),
  words("GETDEL", key),
  words("GETSET", key, value),
  join(words("GETEX", key), some(words(option("PERSIST")), 1)),
  words("GETEX", key, option("EXAT", "PXAT"), moment),
  words("APPEND", key, value),
  words("STRLEN", key),
  words("INCRBY", key, integer),
  words("DECRBY", key, integer),
  words("INCRBYFLOAT", key, fc.oneof(value, integer)),
  join(words("MSET", key, value), some(words(key, value))),
  join(words("MSETNX", key, value), some(words(key, value))),
  join(words("MGET", key), some(words(key))),
  words("GETRANGE", key, integer, integer),
  words("SETRANGE", key, place, value),
  words(
    "SETBIT",
    key,
    fc.oneof(place, fc.constant("200000")),
    fc.constantFrom("0", "1", "2"),
  ),
  words("GETBIT", key, integer),
  words("BITCOUNT", key),
  join(words("BITCOUNT", key, integer, integer), some(words(option("BYTE", "BIT")), 1)),
  join(words("BITPOS", key, fc.constantFrom("0", "1", "2", "x")), some(words(integer), 2)),
  words("BITPOS", key, fc.constantFrom("0", "1"), integer, integer, option("BYTE", "BIT")),
  join(words("BITOP", option("AND", "OR", "XOR", "NOT"), key, key), some(words(key), 2)),
  join(
    words("BITFIELD", key),
    some(
      fc.oneof(
        words(option("GET"), type, offset),
        words(option("SET", "INCRBY"), type, place, operand),
        words("OVERFLOW", option("WRAP", "SAT", "FAIL")),
      ),
      4,
    ),
  ),
  words("BITFIELD_RO", key, "GET", type, offset),
  join(words("LCS", key, key), some(words(option("LEN", "IDX", "WITHMATCHLEN")), 2)),
  words("LCS", key, key, "IDX", "MINMATCHLEN", integer),
  join(words(fc.constantFrom("HSET", "hmset"), key, field, value), some(words(field, value))),
  join(words("HSET", key), some(words(field, value), 2)),
  words("HSETNX", key, field, value),
  words("HGET", key, field),
  join(words("HMGET", key, field), some(words(field))),
  words(fc.constantFrom("HGETALL", "HKEYS", "HVALS", "HLEN"), key),
  join(words("HDEL", key, field), some(words(field))),
  words(fc.constantFrom("HEXISTS", "HSTRLEN"), key, field),
  words("HINCRBY", key, field, integer),
  words("HINCRBYFLOAT", key, field, fc.oneof(value, integer)),
  words("HSCAN", key, fc.constantFrom("0", "0", "x"), "COUNT", fc.constantFrom("100", "0", "x")),
  words("HSCAN", key, "0", option("MATCH", "COUNT"), fc.constantFrom("*", "f*", "?", "100")),
  words("HRANDFIELD", key, fc.constantFrom("0", "100", "x", "-0")),
  words("HRANDFIELD", key, fc.constantFrom("0", "100", "x"), option("WITHVALUES")),
  join(words("ZADD", key, score, field), some(words(score, field), 4)),
  join(words("ZADD", key, score, field), some(words(score, field), 4)),
  words("ZADD", key, option("NX", "XX", "GT", "LT", "CH", "INCR"), score, field),
  words("ZINCRBY", key, score, field),
  join(words("ZREM", key, field), some(words(field))),
  join(words("GEOADD", key, degrees, degrees, field), some(words(degrees, degrees, field), 2)),
  join(words(fc.constantFrom("GEOPOS", "GEOHASH"), key, field), some(words(field), 2)),
  words("GEODIST", key, field, field, option("M", "KM", "FT", "MI")),
  words("GEOSEARCH", key, "FROMMEMBER", field, "BYRADIUS", score, option("M", "KM")),
  words("GEOSEARCHSTORE", key, key, "FROMLONLAT", degrees, degrees, "BYBOX", score, score, "KM"),
  words("GEORADIUS", key, degrees, degrees, "4000", "KM", option("STORE", "STOREDIST"), key),
  words(fc.constantFrom("ZSCORE", "ZRANK", "ZREVRANK", "ZMSCORE"), key, field),
  words(fc.constantFrom("ZCARD", "ZPOPMIN", "ZPOPMAX"), key),
  words(fc.constantFrom("ZPOPMIN", "ZPOPMAX"), key, fc.constantFrom("0", "2", "x")),
  join(
    words(fc.constantFrom("ZRANGE", "ZREVRANGE"), key, integer, integer),
    some(words(option("WITHSCORES")), 1),
  ),
  join(
    words("ZRANGE", key, scoreBound, scoreBound, "BYSCORE"),
    some(words(option("REV", "WITHSCORES")), 1),
  ),
  words(
    fc.constantFrom("ZCOUNT", "ZRANGEBYSCORE", "ZREMRANGEBYSCORE"),
    key,
    scoreBound,
    scoreBound,
  ),
  words("ZREVRANGEBYSCORE", key, scoreBound, scoreBound, "LIMIT", integer, integer),
  words("ZREMRANGEBYRANK", key, integer, integer),
  words("ZRANGEBYLEX", fc.constantFrom("nobody", "nothing"), lexBound, lexBound),
  words("ZRANGESTORE", key, key, integer, integer),
  words("ZMPOP", "2", key, key, option("MIN", "MAX"), "COUNT", fc.constantFrom("1", "2", "0")),
  words(fc.constantFrom("ZUNION", "ZINTER", "ZDIFF"), "2", key, key, "WITHSCORES"),
  words(fc.constantFrom("ZUNIONSTORE", "ZINTERSTORE"), key, "2", key, key, "WEIGHTS", score, score),
  words("ZDIFFSTORE", key, "2", key, key),
  words("ZINTERCARD", "2", key, key),
  // Match at most one member, because SORT changes the order in which Redis stores them.
  words("ZSCAN", key, "0", "MATCH", field),
  words("ZRANDMEMBER", key, fc.constantFrom("0", "x", "-0")),
  join(words("SADD", key, member), some(words(member), 6)),
  join(words("SADD", key, member), some(words(member), 6)),
  join(words("SREM", key, member), some(words(member))),
  words("SISMEMBER", key, member),
  join(words("SMISMEMBER", key, member), some(words(member))),
  words("SCARD", key),
  words("SMOVE", key, key, member),
  join(
    words(fc.constantFrom("SINTERSTORE", "SUNIONSTORE", "SDIFFSTORE"), key, key),
    some(words(key)),
  ),
  join(words("SINTERCARD", fc.constantFrom("1", "2", "3", "x"), key), some(words(key), 2)),
  join(words("SINTERCARD", "2", key, key), words(option("LIMIT"), integer)),
  words("SPOP", key, fc.constantFrom("0", "x")),
  words("SRANDMEMBER", key, fc.constantFrom("0", "x")),
  join(words(fc.constantFrom("LPUSH", "RPUSH"), key, value), some(words(value))),
  join(words(fc.constantFrom("LPUSH", "RPUSH"), key, element), some(words(element))),
  words(fc.constantFrom("LPUSHX", "rpushx"), key, field),
  join(words(fc.constantFrom("LPOP", "RPOP"), key), some(words(integer), 1)),
  words("LRANGE", key, integer, integer),
  words("LTRIM", key, integer, integer),
  words("LINDEX", key, integer),
  // Redis 8.8 truncates the index to 32 bits.
  words("LSET", key, integer.filter((index) => !(Math.abs(Number(index)) >= 2 ** 31)), value),
  words("LINSERT", key, option("BEFORE", "AFTER"), element, element),
  words("LREM", key, integer, element),
  join(
    words("LPOS", key, element),
    some(words(option("RANK", "COUNT", "MAXLEN"), rank), 2),
  ),
  words("LMOVE", key, key, option("LEFT", "RIGHT"), option("LEFT", "RIGHT")),
  words("RPOPLPUSH", key, key),
  words("LMPOP", "2", key, key, option("LEFT", "RIGHT"), "COUNT", integer),
  words("BLPOP", key, key, fc.constantFrom("0.001", "x", "-1")),
  join(
    words(fc.constantFrom("SORT", "sort", "SORT_RO"), key),
    some(
      fc.oneof(
        words(option("ASC", "DESC", "ALPHA")),
        words("LIMIT", integer, integer),
        words("GET", fc.constantFrom("#", "*", "*->f")),
        words("STORE", key),
      ),
      4,
    ),
  ),
  // No ALPHA: equal weights would keep their input order, which is undefined for sets.
  words("SORT", key, "BY", fc.constantFrom("*", "*->f"), option("ASC", "DESC"), "GET", "#"),
  words("XADD", key, entryId, field, value),
  words("XADD", key, entryId, field, value),
  words("XADD", key, option("MAXLEN", "MINID"), integer, entryId, field, value),
  words(
    "XADD",
    key,
    "NOMKSTREAM",
    "MINID",
    fc.constantFrom("=", "~"),
    entryId,
    entryId,
    field,
    value,
  ),
  words("XLEN", key),
  words(fc.constantFrom("XRANGE", "XREVRANGE"), key, entryBound, entryBound),
  words(fc.constantFrom("XRANGE", "XREVRANGE"), key, entryBound, entryBound, "COUNT", integer),
  join(words("XDEL", key, entryId), some(words(entryId))),
  words("XTRIM", key, option("MAXLEN", "MINID"), integer),
  words("XTRIM", key, option("MAXLEN"), "~", integer, "LIMIT", integer),
  join(
    words("XSETID", key, entryId),
    some(words("ENTRIESADDED", integer, "MAXDELETEDID", entryId), 1),
  ),
  words("XREAD", "COUNT", integer, "STREAMS", key, key, entryId, entryId),
  words("XGROUP", "CREATE", key, group, entryId, option("MKSTREAM")),
  words("XGROUP", fc.constantFrom("DESTROY", "SETID"), key, group, entryId)
    .map((all) => all[1] === "SETID" ? all : all.slice(0, 4)),
  words("XGROUP", fc.constantFrom("CREATECONSUMER", "DELCONSUMER"), key, group, group),
  words("XREADGROUP", "GROUP", group, group, "COUNT", integer, "STREAMS", key, ">"),
  words("XREADGROUP", "GROUP", group, group, "COUNT", integer, "STREAMS", key, key, ">", ">"),
  words("XREADGROUP", "GROUP", group, group, "NOACK", "STREAMS", key, key, ">", entryId),
  words("XREADGROUP", "GROUP", group, group, "STREAMS", key, entryId),
  join(words("XACK", key, group, entryId), some(words(entryId))),
  words("XPENDING", key, group),
  words("XCLAIM", key, group, group, "0", entryId, option("FORCE", "JUSTID")),
  join(
    words("XCLAIM", key, group, group, "0", entryId, entryId),
    some(words(option("RETRYCOUNT", "LASTID"), entryId)),
    some(words(option("FORCE", "JUSTID"))),
  ),
  words("XAUTOCLAIM", key, group, group, "0", entryBound, "COUNT", integer),
  words("XINFO", "GROUPS", key),
  join(words("DEL", key), some(words(key))),
  join(words("EXISTS", key), some(words(key))),
  join(words("TOUCH", key), some(words(key))),
  join(
    words(option("EXPIREAT", "PEXPIREAT"), key, moment),
    some(words(option("NX", "XX", "GT", "LT")), 2),
  ),
  words("EXPIRETIME", key),
  words("PEXPIRETIME", key),
  words("PERSIST", key),
  words("TYPE", key),
  words("OBJECT", option("REFCOUNT"), key).map((all) =>
    all[1] === "WRONG" ? all : ["EXISTS", all[2]]
  ),
  words("RENAME", key, key),
  words("RENAMENX", key, key),
  join(words("COPY", key, key), some(words(option("REPLACE")), 1)),
  words("COPY", key, key, "DB", fc.constantFrom("0", "1", "2", "99", "x")),
  words("MOVE", key, fc.constantFrom("0", "1", "2", "99", "x")),
  words("SWAPDB", fc.constantFrom("0", "1", "2", "x"), fc.constantFrom("0", "1", "2", "16")),
  words("SELECT", fc.constantFrom("0", "1", "2", "0", "16")),
  words("DUMP", fc.constantFrom("nobody", "nothing")),
  words("MULTI"),
  words("MULTI"),
  words("EXEC"),
  words("EXEC"),
  words("EXEC"),
  words("DISCARD"),
  words("UNWATCH"),
];

const latin1 = (text: string) => latin1Bytes(text);
const TEXT = latin1(Array.from({ length: 240_000 }, (_, i) => i.toString(36)).join("\xfe"));

/** Returns an argument's bytes, expanding the placeholder for a long value. */
export function inFull(word: string): Uint8Array {
  const length = word.match(/^text of (\d+) bytes$/)?.[1];
  return length === undefined ? latin1(word) : TEXT.subarray(-Number(length));
}

/** Sequences of up to 60 commands, with Latin-1 arguments. */
export const commandSequences = fc.array(fc.oneof(...COMMANDS), {
  minLength: 1,
  maxLength: 60,
  // Without this, sequences rarely exceed ten commands.
  size: "max",
});
