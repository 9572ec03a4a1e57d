// What the growth benchmark runs: for each dimension a dataset, and scripts by their documented
// complexity in that dimension. `script.ts` explains the notation.
import type { Complexity } from "./measurement.ts";

export interface Scenario {
  readonly name: string;
  /** The smaller of the two sizes N at which the scripts run. */
  readonly size: number;
  readonly setup: string;
  /** How the memory that the setup retains may grow; linearly by default. */
  readonly retains?: Complexity;
  /**
   * Scripts by their expected complexity. Each must leave the dataset's size unchanged, so that it
   * can be repeated.
   */
  readonly scripts: Partial<Record<Complexity, readonly string[]>>;
}

const VECTOR = "v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2";
const GROUP = "XGROUP CREATE x g 0 MKSTREAM";
const ADD_AND_ACKNOWLEDGE = "XADD x * f v; XREADGROUP GROUP g c1 NOACK STREAMS x >";

function library(name: string): string {
  return `'#!lua name=${name}\nredis.register_function("${name}", function() return 1 end)'`;
}

export const SCENARIOS: readonly Scenario[] = [{
  name: "string bytes",
  // Both sizes are stored as blocks.
  size: 500_000,
  setup: "SETRANGE s {n} x",
  scripts: {
    "1": ["STRLEN s", "GETRANGE s {mid} {mid}", "SETRANGE s {mid} y", "SETBIT s {n} 1"],
    "N": ["GET s", "BITCOUNT s", "BITOP XOR t s s", "COPY s t REPLACE"],
  },
}, {
  name: "list elements",
  size: 2000,
  setup: "* RPUSH l e#; * RPUSH same e",
  scripts: {
    "1": [
      "LPUSH l e; RPOP l; RPUSH l e; LPOP l",
      "LMOVE l l LEFT RIGHT",
      "RPUSH l e; LTRIM l 1 -1",
      "LRANGE l -10 -1",
      "LPUSH l x; LREM l 1 x",
      "MEMORY USAGE l",
    ],
    "N": [
      "LINDEX l {mid}; LSET l {mid} p",
      "LINSERT l BEFORE p x; LREM l 0 x",
      "LPOS same e COUNT 0",
      "LRANGE l 0 -1",
      "COPY same t; LREM t 0 e",
      "COPY l t; LPOP t {n}",
      "DUMP l",
    ],
    "N log N": ["SORT l ALPHA", "SORT l BY w* GET v* STORE t; DEL t"],
  },
}, {
  name: "hash fields",
  size: 2000,
  setup: "* HSET h f# 1; * HSETEX e EX 9999 FIELDS 1 f# 1",
  scripts: {
    "1": [
      "HSET h x 1; HINCRBY h x 1; HGET h x; HDEL h x",
      "HRANDFIELD h 5; HRANDFIELD h -5",
      "HSCAN h 0",
      "HEXPIRE e 9999 FIELDS 1 f1; HTTL e FIELDS 1 f1",
      "HSETEX e EX 99 FIELDS 1 x 1; HPERSIST e FIELDS 1 x",
      "HSETEX e EX 99 FIELDS 1 x 1; HDEL e x",
      "HLEN e",
      "HRANDFIELD e",
      "MEMORY USAGE h",
    ],
    "N": ["HGETALL h", "HRANDFIELD h {mid}", "COPY e t; DEL t", "DUMP h"],
  },
}, {
  name: "set members",
  size: 2000,
  setup: "* SADD s m#; * SADD r m#; SADD few m1 m2 x",
  scripts: {
    "1": [
      "SADD s x; SISMEMBER s x; SREM s x",
      "SMOVE s r m1; SADD s m1",
      "SRANDMEMBER s 5; SRANDMEMBER s -5",
      "SSCAN s 0",
      "SINTER s few",
      "SDIFF few s",
      "SINTERCARD 2 s r LIMIT 5",
    ],
    "N": [
      "SMEMBERS s",
      "SUNION s r",
      "SINTERSTORE t s r; DEL t",
      "SDIFFSTORE t s few; DEL t",
      "SRANDMEMBER s {mid}",
      "COPY s t; SPOP t {mid}; DEL t",
    ],
  },
}, {
  name: "sorted set members",
  size: 2000,
  setup: "* ZADD z # m#; * ZADD lex 0 m#; ZADD few 1 m1 2 x; * GEOADD geo 10.#1 50.#1 m#",
  scripts: {
    "1": ["ZSCORE z m1; ZCARD z", "ZSCAN z 0", "ZRANDMEMBER z 5", "MEMORY USAGE z"],
    "log N": [
      "ZADD z {mid} x; ZINCRBY z 1 x; ZRANK z x; ZREM z x",
      "ZADD lex 0 m5x; ZRANK lex m5x; ZREM lex m5x",
      "ZCOUNT z 1 {mid}; ZLEXCOUNT lex - (m5",
      "ZRANGE z {mid} {mid}; ZRANGE z {mid} +inf BYSCORE LIMIT 0 10",
      "ZADD z 0 x; ZPOPMIN z",
      "ZADD z 0 x; ZREMRANGEBYSCORE z 0 0",
      "ZINTER 2 z few; ZDIFF 2 few z",
      "ZINTERCARD 2 z lex LIMIT 5",
      "GEOSEARCH geo FROMLONLAT 20 20 BYRADIUS 1 km",
      "GEOSEARCH geo FROMLONLAT 10.5 50.5 BYRADIUS 500 km COUNT 5 ANY",
    ],
    "N": ["ZRANGE z 0 -1 WITHSCORES", "ZRANDMEMBER z {mid}"],
    "N log N": [
      "ZUNIONSTORE t 2 z lex; DEL t",
      "ZINTER 2 z lex",
      "ZRANGESTORE t z 0 -1; ZPOPMAX t {n}",
      "COPY z t; ZREMRANGEBYRANK t 1 -2; DEL t",
      "GEOSEARCH geo FROMLONLAT 10.5 50.5 BYRADIUS 500 km ASC",
    ],
  },
}, {
  name: "stream entries",
  size: 2000,
  setup: `* XADD x #-0 f v; * XADD capped * f v; * XADD burst 1-# f v; ${GROUP}`,
  scripts: {
    "1": ["XADD capped MAXLEN {n} * f v", "XINFO STREAM x; XINFO GROUPS x", "MEMORY USAGE x"],
    "log N": [
      "XRANGE x {mid} + COUNT 5; XREVRANGE x {mid} - COUNT 5",
      "XRANGE burst 1-{mid} + COUNT 1",
      "XREAD COUNT 5 STREAMS x {mid}",
      "XGROUP SETID x g {mid}; XREADGROUP GROUP g c COUNT 5 NOACK STREAMS x >",
    ],
    "N": ["XRANGE x - +", "COPY x t; XTRIM t MAXLEN 1; DEL t"],
  },
}, {
  name: "pending entries",
  size: 2000,
  setup: `* XADD x #-0 f v; ${GROUP}; XREADGROUP GROUP g c STREAMS x >`,
  scripts: {
    "1": ["XPENDING x g", "XINFO CONSUMERS x g", "XINFO STREAM x FULL", "MEMORY USAGE x"],
    "log N": [
      "XACK x g {mid}-0; XCLAIM x g c 0 {mid}-0 FORCE",
      "XPENDING x g {mid} + 5",
      "XAUTOCLAIM x g c 0 {mid} COUNT 5",
      "XREADGROUP GROUP g c COUNT 5 CLAIM 0 STREAMS x >",
      "XREADGROUP GROUP g c COUNT 5 STREAMS x {mid}",
      "XCLAIM x g d 0 1-0; XGROUP DELCONSUMER x g d; XCLAIM x g c 0 1-0 FORCE",
    ],
    "N": ["XPENDING x g - + {n}", "COPY x t; XGROUP DESTROY t g; DEL t"],
  },
}, {
  name: "consumers",
  size: 500,
  setup: `* XADD x #-0 f v; ${GROUP}; * XREADGROUP GROUP g c# COUNT 1 STREAMS x >`,
  scripts: {
    "log N": [
      ADD_AND_ACKNOWLEDGE,
      "XPENDING x g - + 5",
      "XPENDING x g - + 5 c1",
      "XAUTOCLAIM x g c1 0 0 COUNT 1",
      "XGROUP CREATECONSUMER x g d; XGROUP DELCONSUMER x g d",
      "XINFO GROUPS x",
      "MEMORY USAGE x",
    ],
    "N log N": ["XPENDING x g", "XINFO CONSUMERS x g", "COPY x t; XGROUP DESTROY t g; DEL t"],
  },
}, {
  name: "groups",
  size: 500,
  setup: `${GROUP}; * XGROUP CREATE x g# 0`,
  scripts: {
    "log N": [ADD_AND_ACKNOWLEDGE, "XGROUP CREATE x h 0; XGROUP DESTROY x h", "XINFO STREAM x"],
    "N log N": ["XINFO GROUPS x", "XINFO STREAM x FULL", "DUMP x"],
  },
}, {
  name: "keys",
  size: 5000,
  setup: "* SET k# v EX 9999",
  scripts: {
    "1": [
      "SET x v; EXPIRE x 99; RENAME x y; GET y; DEL y",
      "RANDOMKEY",
      "SCAN 0",
      "DBSIZE",
      "INFO",
      "MEMORY STATS",
      "SWAPDB 0 1; SWAPDB 0 1",
      "SELECT 1; SET x v; RANDOMKEY; SELECT 0",
    ],
    "N": ["KEYS *", "SELECT 1; SET x v; FLUSHDB; SELECT 0"],
  },
}, {
  name: "arguments",
  size: 1000,
  setup: `MSET [k# v]; * SADD s# m#; * ZADD z# 1 m#; * XADD x# 1-0 f v; * XADD x #-0 f v; ${GROUP}`,
  scripts: {
    "N": [
      "MSET [t# v]; MGET [t#]; EXISTS [t#]; DEL [t#]",
      "HSET t [f# v]; HMGET t [f#]; HDEL t [f#]",
      "HSETEX t EX 99 FIELDS {n} [f# v]; HPERSIST t FIELDS {n} [f#]; DEL t",
      "SADD t [m#]; SMISMEMBER t [m#]; SREM t [m#]",
      "LPUSH t [e#]; DEL t",
      "PFADD t [e#]; DEL t",
      "BITFIELD t [SET u8 # 1]; DEL t",
      "SUNION [s#]",
      "SINTER [s#]; SDIFF [s#]",
      "BITOP OR t [k#]; DEL t",
      "XADD t * [f# v]; DEL t",
      "XREAD STREAMS [x#] [0-#]",
      "WATCH [k#]; UNWATCH",
      "MULTI; * SET k# v; EXEC",
      "EVAL 'return 1' {n} [k#]",
      "EVAL 'for _, key in ipairs(KEYS) do redis.call(\"SET\", key, 1) end' {n} [k#]",
      "& BLPOP [q#] 0; RPUSH q1 e",
      "SUBSCRIBE [c#]; UNSUBSCRIBE",
      "PSUBSCRIBE [p#*]; PUNSUBSCRIBE",
      "COMMAND GETKEYS MSET [k# v]",
    ],
    "N log N": [
      "ZADD t [# m#]; ZMSCORE t [m#]; ZREM t [m#]",
      "ZUNION {n} [z#]",
      "XCLAIM x g c 0 [#-0] FORCE JUSTID; XACK x g [#-0]",
    ],
  },
}, {
  name: "channels",
  size: 2000,
  setup: "& SUBSCRIBE [c#]; & SSUBSCRIBE s",
  scripts: {
    "1": ["PUBLISH c1 m", "SUBSCRIBE x; UNSUBSCRIBE x", "PUBSUB NUMSUB c1", "PUBSUB SHARDCHANNELS"],
    "N": ["PUBSUB CHANNELS"],
  },
}, {
  name: "patterns",
  size: 1000,
  setup: "& PSUBSCRIBE [p#:*]",
  scripts: {
    "1": ["PSUBSCRIBE x*; PUNSUBSCRIBE x*", "PUBSUB NUMPAT", "SPUBLISH c m"],
    "N": ["PUBLISH p1:x m", "PSUBSCRIBE x*; PUNSUBSCRIBE x*; PUBLISH c m"],
  },
}, {
  name: "subscribers",
  size: 100,
  setup: "* & SUBSCRIBE c",
  scripts: {
    "1": ["SUBSCRIBE c; UNSUBSCRIBE c", "PUBSUB NUMSUB c", "PUBLISH other m"],
    "N": ["PUBLISH c m"],
  },
}, {
  name: "tracked keys",
  size: 2000,
  setup: "HELLO 3; CLIENT TRACKING ON; * GET k#",
  scripts: { "1": ["GET k1; SET k1 v"] },
}, {
  name: "tracked prefixes",
  size: 100,
  setup: "HELLO 3; CLIENT TRACKING ON BCAST [PREFIX p#:]",
  scripts: { "N": ["SET p1:x v"] },
}, {
  name: "blocked clients",
  size: 100,
  setup: `${GROUP}; * & BLPOP q 0; * & BLPOP q# 0; * & XREAD BLOCK 0 STREAMS y# $; ` +
    "* & XREADGROUP GROUP g c# BLOCK 0 NOACK STREAMS x >",
  scripts: {
    "1": [
      "& BLPOP q 0; RPUSH q e",
      "& BLPOP q1 0; RPUSH q1 e",
      "RPUSH other e; LPOP other",
      "& XREAD BLOCK 0 STREAMS y1 $; XADD y1 MAXLEN 1 * f v",
    ],
    "N": ["& XREADGROUP GROUP g c BLOCK 0 NOACK STREAMS x >; XADD x MAXLEN 1 * f v"],
  },
}, {
  name: "groups with a blocked consumer",
  size: 20,
  setup: `${GROUP}; * XGROUP CREATE x g# 0`,
  scripts: {
    "N": ["* & XREADGROUP GROUP g# c BLOCK 0 NOACK STREAMS x >; XADD x MAXLEN 1 * f v"],
  },
}, {
  name: "leases",
  size: 300,
  setup: "* GETLEASE k# LEASE 600000",
  scripts: {
    "1": [
      "GETLEASE x LEASE 600000; SET x v; GETLEASE x LEASE 600000; DEL x",
      "SET y v; DEL y",
      "INFO",
    ],
  },
}, {
  name: "users",
  size: 20,
  setup: "* ACL SETUSER u# on nopass +@all ~k#:*",
  scripts: {
    "1": [
      "SET x v; GET x",
      "ACL GETUSER u1",
      "ACL DRYRUN u1 GET k1:x",
      "AUTH u1 x; AUTH default x",
    ],
    "N": ["ACL SETUSER x on; ACL DELUSER x"],
    "N log N": ["ACL LIST"],
  },
}, {
  name: "key patterns of a user",
  size: 100,
  setup: "ACL SETUSER u on nopass +@all [~k#:*]; AUTH u x",
  scripts: { "N": ["SET k{n}:x v; GET k{n}:x", "ACL GETUSER u", "ACL SETUSER u on"] },
}, {
  name: "JSON array elements",
  size: 2000,
  setup: `JSON.SET j $ {"n":1,"list":[]}; JSON.ARRAPPEND j $.list [{"id":#}]`,
  scripts: {
    "N": [
      "JSON.GET j",
      "JSON.GET j $.list[{mid}]; JSON.ARRLEN j $.list",
      "JSON.SET j $.n 2; JSON.NUMINCRBY j $.n 1",
      "JSON.ARRAPPEND j $.list 1; JSON.ARRPOP j $.list",
      "JSON.GET j $..id",
      "JSON.GET j $.list[?(@.id>{mid})]",
      "JSON.NUMINCRBY j $.list[*].id 0",
      "COPY j t REPLACE; JSON.DEL t $.list[::2]",
      `JSON.MERGE j $ {"n":3}`,
    ],
    "N log N": [`JSON.MERGE j $.list[*] {"x":null}`],
  },
}, {
  name: "indexed documents",
  size: 1000,
  setup:
    `FT.CREATE i PREFIX 1 d SCHEMA t TEXT g TAG n NUMERIC ${VECTOR}; * HSET d# t 'common w#x' g g# n # v abcdefgh`,
  scripts: {
    "1": [
      "HSET d0 t 'common new' g g1 n 1 v abcdefgh; DEL d0",
      "FT.SEARCH i w7x; FT.SEARCH i 'common w7x'; FT.SEARCH i w7x*",
      "FT.SEARCH i '@g:{g7} @n:[0 inf]'",
      "FT.SEARCH i '@g:{g7}=>[KNN 1 @v $v]' PARAMS 2 v abcdefgh",
      "FT.SEARCH i '@g:{g7} @v:[VECTOR_RANGE 1 $v]' PARAMS 2 v abcdefgh",
      "FT.INFO i",
    ],
    "N": [
      "FT.SEARCH i common",
      "FT.SEARCH i '@n:[0 {mid}]' SORTBY n DESC",
      "FT.SEARCH i *7x",
      "FT.AGGREGATE i * GROUPBY 1 @g REDUCE COUNT 0",
      "FT.AGGREGATE i * GROUPBY 1 @n REDUCE TOLIST 1 @t REDUCE QUANTILE 2 @n 0.5",
      "FT.AGGREGATE i * LOAD *",
      "FT.AGGREGATE i * LOAD * WITHCURSOR COUNT 10 MAXIDLE 1",
      "FT.TAGVALS i g",
    ],
    "N log N": [
      "FT.SEARCH i * LIMIT 0 {n}",
      "FT.SEARCH i * SORTBY t LIMIT 0 {n}",
      "FT.SEARCH i '*=>[KNN {n} @v $v]' LIMIT 0 {n} PARAMS 2 v abcdefgh",
      "FT.SEARCH i '*=>[KNN 10 @v $v]' PARAMS 2 v abcdefgh",
    ],
  },
}, {
  name: "terms of a query",
  // A query has at most 10,000 words.
  size: 90,
  setup: "FT.CREATE i PREFIX 1 d SCHEMA t TEXT g TAG; * HSET d# t w#x g g#",
  scripts: {
    "N log N": ["FT.SEARCH i @g:{<g#|>g0}", "FT.SEARCH i <w#x|>w0x", "FT.SEARCH i <@g:{g#}|>w0x"],
  },
}, {
  name: "words of a document",
  size: 1000,
  setup:
    `FT.CREATE i ON JSON SCHEMA $.t AS t TEXT; JSON.SET d $ {"t":[]}; JSON.ARRAPPEND d $.t ["w#"]`,
  scripts: {
    "1": ["FT.SEARCH i w7 NOCONTENT"],
    "N": [`FT.SEARCH i '"w7 w8"' NOCONTENT`, "FT.SEARCH i w7", "JSON.SET d $.hits 1"],
    "N log N": ["COPY d e; DEL e"],
  },
}, {
  name: "scripts",
  size: 1000,
  setup: "* SCRIPT LOAD 'return #'",
  scripts: { "1": ["EVAL 'return 1' 0", "SCRIPT LOAD 'return 1'", "INFO memory"] },
}, {
  name: "distinct EVAL texts",
  size: 8000,
  setup: "* EVAL 'return #' 0",
  retains: "1",
  scripts: { "1": ["EVAL 'return 1' 0"] },
}, {
  name: "function libraries",
  size: 40,
  setup: `* FUNCTION LOAD ${library("f#")}`,
  scripts: {
    "1": [
      "FCALL f1 0",
      `FUNCTION LOAD ${library("x")}; FCALL x 0; FUNCTION DELETE x`,
      `FUNCTION LOAD REPLACE ${library("f1")}; FCALL f1 0`,
    ],
    "N": ["FUNCTION LIST", "FUNCTION DUMP", `FUNCTION FLUSH; * FUNCTION LOAD ${library("f#")}`],
  },
}];
