// The table of the write sweep: every write command, with the cost that it may have.
//
// `../script.ts` explains the notation. In addition, {reply} is the last reply of a row's `before`.
// Each row starts with `k` as a fresh copy of the dataset's key `d`, and without a key `t`.
import type { Complexity } from "../measurement.ts";

/**
 * How much a command changes, which bounds its WAL bytes and its memory. It edits a few elements or
 * names, removes about N elements, stores about N, or stores them in memory that was just freed.
 */
export type Change = "edits" | "removes" | "stores" | "reuses";

export interface Row {
  /** An unmeasured script that prepares the command. */
  readonly before: string;
  readonly command: string;
  /** Redis's documented complexity for these arguments. */
  readonly time: Complexity;
  readonly change: Change;
  /** Runs the command this often, for a cost that arises only now and then. */
  readonly repeats: number;
}

export interface Dataset {
  readonly name: string;
  /** N for each key of the database, if it is not 1. */
  readonly scale?: number;
  /** Creates the key `d`, of size N. */
  readonly setup: string;
  /** Runs before each row. The clock then advances by a second. */
  readonly reset?: string;
  readonly isFromNode?: boolean;
  readonly rows: readonly Row[];
}

/** Returns a row for each script. Only a script's last command is measured. */
function rows(
  time: Complexity,
  change: Change,
  scripts: readonly string[],
  repeats: number = 1,
): Row[] {
  return scripts.map((script) => {
    const commands: string[] = script.split("; ");
    const command: string = commands.pop()!;
    return { before: commands.join("; "), command, time, change, repeats };
  });
}

const LATER_S: number = 4_000_000_000;
const LIBRARY: string =
  `'#!lua name=l\nredis.register_function("f", function(k) return redis.call("HSET", k[1], 1, 1) end)'`;
const SCRIPT: string = `'return redis.call("HSET", KEYS[1], 1, 1)'`;
const INDEX: string = "FT.CREATE i PREFIX 1 doc SCHEMA g TAG";
const SECOND_DATABASE: string = "SELECT 2; MSET [f# {pad}]";
const VERSION_ID: string = "0".repeat(16);
const LOADING: string = `TABLE.LOAD BEGIN t ${VERSION_ID}`;

const ANY_TYPE: readonly Row[] = [
  ...rows("1", "edits", [
    "EXPIRE k 9999",
    "EXPIRE k 9999; PERSIST k",
    "RENAME k t",
    "RENAMENX k t",
    "MOVE k 1",
    "UNLINK k",
  ]),
  ...rows("N", "edits", ["DEL k", "SET k v"]),
  ...rows("N log N", "stores", ["COPY k t", "DUMP k; RESTORE t 0 {reply}"]),
];

const HASH: readonly Row[] = [
  ...ANY_TYPE,
  ...rows("1", "edits", [
    "HSET k x v",
    "HMSET k f{mid} v",
    "HSETNX k x v",
    "HDEL k f{mid}",
    "HINCRBY k x 1",
    "HINCRBYFLOAT k x 1.5",
    "HEXPIRE k 9999 FIELDS 1 f{mid}",
    "HPEXPIRE k 9999 FIELDS 1 f{mid}",
    `HEXPIREAT k ${LATER_S} FIELDS 1 f{mid}`,
    `HPEXPIREAT k ${LATER_S}000 FIELDS 1 f{mid}`,
    "HEXPIRE k 9999 FIELDS 1 f{mid}; HPERSIST k FIELDS 1 f{mid}",
    "HGETDEL k FIELDS 1 f{mid}",
    "HGETEX k EX 9999 FIELDS 1 f{mid}",
    "HSETEX k EX 9999 FIELDS 1 x v",
    "HSETROWS 1 k FIELDS 1 x FP32 abcd",
    "HIMPORT PREPARE s x; HIMPORT SET other s v",
  ]),
];

export const DATASETS: readonly Dataset[] = [{
  name: "string",
  scale: 200,
  setup: "SET d {text}",
  rows: [
    ...ANY_TYPE,
    ...rows("1", "edits", [
      "APPEND k v",
      "SETRANGE k {mid} v",
      "SETBIT k {n} 1",
      "BITFIELD k INCRBY u8 {n} 1",
      "PUT k v",
      "SETEX k 9999 v",
      "PSETEX k 9999 v",
      "MSET k v t v",
      "MSETEX 2 k v t v EX 9999",
      "DELEX k IFNE v",
      "DELETE k",
      "PEXPIRE k 9999",
      `EXPIREAT k ${LATER_S}`,
      `PEXPIREAT k ${LATER_S}000`,
    ]),
    // Their replies hold the value.
    ...rows("N", "edits", ["GETSET k v", "GETDEL k", "GETEX k EX 9999"]),
    ...rows("N", "stores", ["BITOP NOT t k"]),
  ],
}, {
  name: "hash",
  setup: "* HSET d f# {pad}",
  rows: [
    ...HASH,
    ...rows("1", "edits", [
      `EVAL ${SCRIPT} 1 k`,
      `SCRIPT LOAD ${SCRIPT}; EVALSHA {reply} 1 k`,
      `FUNCTION LOAD REPLACE ${LIBRARY}; FCALL f 1 k`,
      "MULTI; HSET k x v; EXEC",
    ]),
    ...rows("N", "reuses", ["UNLINK k; SETRANGE t {n}00 v", "DEL k; SET t <#{pad}>"]),
  ],
}, {
  // Large enough that a snapshot starts again for a rename.
  name: "huge hash",
  scale: 4,
  setup: "* HSET d f# {pad}",
  rows: rows("1", "edits", ["RENAME k t", "MOVE k 1"]),
}, {
  name: "expiring fields",
  setup: "* HSETEX d EX 9999# FIELDS 1 f# {pad}",
  // These fields are due when the command runs.
  reset: "HPEXPIRE k 1 FIELDS 3 f1 f2 f3",
  rows: HASH,
}, {
  name: "list",
  setup: "* RPUSH d #{pad}",
  rows: [
    ...ANY_TYPE,
    ...rows("1", "edits", [
      "LPUSH k e",
      "RPUSH k e",
      "LPUSHX k e",
      "RPUSHX k e",
      "LPOP k",
      "RPOP k",
      "LMPOP 1 k LEFT",
      "BLPOP k 0",
      "BRPOP k 0",
      "BLMPOP 0 1 k LEFT",
      "RPOPLPUSH k k",
      "BRPOPLPUSH k t 0",
      "LMOVE k t LEFT RIGHT",
      "BLMOVE k k LEFT RIGHT 0",
      "LTRIM k 1 -2",
    ]),
    ...rows("N", "edits", [
      "LSET k {mid} e",
      "LREM k 1 {mid}{pad}",
    ]),
    ...rows("N", "edits", ["LINSERT k BEFORE {mid}{pad} e"], 100),
    ...rows("N", "removes", ["LTRIM k 0 {mid}", "LPOP k {mid}"]),
    ...rows("N log N", "edits", ["SORT k ALPHA LIMIT 0 2 STORE t"]),
    ...rows("N log N", "stores", ["SORT k ALPHA STORE t"]),
  ],
}, {
  name: "set",
  setup: "* SADD d #{pad}; SADD few 1{pad} x",
  rows: [
    ...ANY_TYPE,
    ...rows("1", "edits", [
      "SADD k x",
      "SREM k {mid}{pad}",
      "SMOVE k t {mid}{pad}",
      "SPOP k",
      "SPOP k 3",
      "SINTERSTORE t k few",
    ]),
    ...rows("N", "edits", ["SDIFFSTORE t few k"]),
    ...rows("N", "removes", ["SPOP k {mid}"]),
    ...rows("N", "stores", ["SUNIONSTORE t k few", "SDIFFSTORE t k few"]),
  ],
}, {
  name: "sorted set",
  setup: "* ZADD d # #{pad}; ZADD few 1 1{pad} 2 x",
  rows: [
    ...ANY_TYPE,
    ...rows("log N", "edits", [
      "ZADD k {mid} x",
      "ZINCRBY k {mid} 1{pad}",
      "ZREM k {mid}{pad}",
      "ZREMRANGEBYRANK k {mid} {mid}",
      "ZREMRANGEBYSCORE k {mid} {mid}",
      "ZPOPMIN k",
      "ZPOPMAX k",
      "ZMPOP 1 k MIN",
      "BZPOPMIN k 0",
      "BZPOPMAX k 0",
      "BZMPOP 0 1 k MAX",
      "ZRANGESTORE t k {mid} {mid}",
      "ZINTERSTORE t 2 k few",
    ]),
    ...rows("N", "edits", ["ZDIFFSTORE t 2 few k"]),
    ...rows("N log N", "removes", ["ZREMRANGEBYRANK k 0 {mid}", "ZPOPMIN k {mid}"]),
    ...rows("N log N", "stores", ["ZUNIONSTORE t 2 k few", "ZRANGESTORE t k 0 -1"]),
  ],
}, {
  name: "equal scores",
  setup: "* ZADD d 0 #{pad}",
  rows: rows("log N", "edits", ["ZADD k 0 5x", "ZREMRANGEBYLEX k [5{pad} [5{pad}"]),
}, {
  name: "geo",
  setup: "* GEOADD d 10.#1 50.#1 #{pad}; GEOADD d 20 20 far",
  rows: rows("log N", "edits", [
    "GEOADD k 10.5 50.5 x",
    "GEOSEARCHSTORE t k FROMLONLAT 20 20 BYRADIUS 1 km",
    "GEORADIUS k 20 20 1 km STORE t",
    "GEORADIUSBYMEMBER k far 1 km STORE t",
  ]),
}, {
  name: "HyperLogLog",
  setup: "* PFADD d #",
  rows: [
    ...rows("1", "edits", ["PFADD k a b c d e f g h"]),
    // The result grows until it is dense.
    ...rows("N", "stores", ["PFMERGE t k"]),
  ],
}, {
  name: "stream",
  setup: "* XADD d #-0 f {pad}; XGROUP CREATE d g 0; XREADGROUP GROUP g c STREAMS d >",
  rows: [
    ...ANY_TYPE,
    ...rows("1", "edits", [
      "XADD k * f v",
      "XADD k MAXLEN {n} * f v",
      "XADD k IDMP p 1 * f v",
      "XTRIM k MINID 3",
      "XTRIM k MINID 3 DELREF",
      "XSETID k {n}-1",
      "XDEL k {mid}-0",
      "XDELEX k DELREF IDS 1 {mid}-0",
      "XACK k g {mid}-0",
      "XACKDEL k g ACKED IDS 1 {mid}-0",
      "XNACK k g FAIL IDS 1 {mid}-0",
      "XCFGSET k IDMP-DURATION 50",
      "XIDMPRECORD k p 1 {mid}-0",
      "XADD k * f v; XREADGROUP GROUP g c STREAMS k >",
      "XAUTOCLAIM k g e 0 {mid} COUNT 2",
      "XGROUP CREATE k h 0",
      "XGROUP SETID k g {mid}",
      "XGROUP CREATECONSUMER k g e",
      "XCLAIM k g e 0 1-0; XGROUP DELCONSUMER k g e",
    ]),
    ...rows("log N", "edits", ["XCLAIM k g e 0 {mid}-0"]),
    ...rows("N", "removes", [
      "XTRIM k MAXLEN {mid}",
      "XGROUP DELCONSUMER k g c",
      "XGROUP DESTROY k g",
    ]),
  ],
}, {
  // The paths select one value, for which RedisJSON's time does not depend on the document.
  name: "JSON",
  setup:
    `JSON.SET d $ {"n":9,"b":true,"s":"a","few":[1,2],"all":[]}; JSON.ARRAPPEND d $.all ["#{pad}"]`,
  rows: [
    ...ANY_TYPE,
    ...rows("1", "edits", [
      "JSON.SET k $.n 10",
      "JSON.MSET k $.n 10",
      "JSON.MERGE k $.n 10",
      "JSON.DEL k $.n",
      "JSON.FORGET k $.n",
      "JSON.CLEAR k $.few",
      "JSON.TOGGLE k $.b",
      "JSON.NUMINCRBY k $.n 1",
      "JSON.NUMMULTBY k $.n 2",
      "JSON.NUMPOWBY k $.n 2",
      `JSON.STRAPPEND k $.s "b"`,
      "JSON.ARRAPPEND k $.all 1",
      "JSON.ARRPOP k $.all",
    ]),
    ...rows("N", "edits", ["JSON.ARRINSERT k $.all {mid} 1", "JSON.ARRTRIM k $.all 1 -1"]),
  ],
}, {
  name: "search index",
  setup: `SET d v; ${INDEX}; * HSET doc# g g#`,
  reset: "HSET doc1 g g1; FT.ALIASUPDATE a i",
  rows: rows("1", "edits", [
    "HSET doc1 g x",
    "DEL doc1",
    "FT.ALIASDEL a; FT.ALIASADD a i",
    "FT.ALIASDEL a; FT.ALIASUPDATE a i",
    "FT.ALIASDEL a",
  ]),
}, {
  name: "database",
  setup: "SET d 1",
  reset: "FUNCTION FLUSH",
  rows: [
    ...rows("1", "edits", [
      "SETNX t v",
      "MSETNX t v",
      "DELIFEQ k 1",
      "INCR k",
      "DECR k",
      "INCRBY k 2",
      "DECRBY k 2",
      "INCREX k EX 9999",
      "INCRBYFLOAT k 1.5",
      "GETLEASE t; LEASE t {reply} 9999",
      "SWAPDB 0 1",
      `FUNCTION LOAD ${LIBRARY}`,
      `FUNCTION LOAD ${LIBRARY}; FUNCTION DELETE l`,
      `FUNCTION LOAD ${LIBRARY}; FUNCTION FLUSH`,
      `FUNCTION LOAD ${LIBRARY}; FUNCTION DUMP; FUNCTION RESTORE {reply} REPLACE`,
      // Redis frees the keys in another thread.
      `${SECOND_DATABASE}; FLUSHDB ASYNC`,
      "FLUSHALL ASYNC",
      `TABLE.DROP t; ${LOADING}; TABLE.LOAD RENEW t ${VERSION_ID} 1 reading 0`,
    ]),
    ...rows("N", "edits", [
      `${SECOND_DATABASE}; FLUSHDB SYNC`,
      "FLUSHALL SYNC",
      "DELPREFIX k",
      `TABLE.DROP t; ${LOADING}`,
      `TABLE.DROP t; ${LOADING}; TABLE.LOAD ABORT t ${VERSION_ID}`,
      `TABLE.DROP t; ${LOADING}; TABLE.DROP t`,
      INDEX,
      `${INDEX}; FT.ALTER i SCHEMA ADD n NUMERIC`,
      `${INDEX}; FT.DROPINDEX i`,
    ]),
  ],
}, {
  name: "cluster node",
  setup: "SET d 1",
  isFromNode: true,
  rows: rows("N", "edits", [
    `FT._SHARD CHANGE ${INDEX}`,
    `${INDEX}; HSET doc g g; FT._SHARD EMPTY i`,
    `${INDEX}; FT._SHARD CHECKSUM none; FT._SHARD SYNC {reply}`,
  ]),
}];
