// The data in tests/fixtures/release-*: the commands that wrote it, and the replies that prove it
// intact. The stored directories never change, so neither may the commands of an existing case.
//
// Each case is stored three times, in a database and under a key prefix for each placement.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { type Argument, ErrorReply, plain, type RespClient } from "../clients/resp_client.ts";
import { CENTURY_S, columnCase, FAR_MS, relativeCase, tableCase } from "./release_tables.ts";

/**
 * The fixtures, oldest first. Each also holds the cases of those before it. The first two releases
 * both report version 0.1.0, so the second is named after its commit.
 */
export const RELEASES = ["0.1.0", "0.1.0-6f1db59", "0.4.0", "0.9.0", "0.10.0", "0.11.0"] as const;
/** `next` is the release that has no fixtures yet. */
export type Release = (typeof RELEASES)[number] | "next";

/** `split` is created before the snapshot and changed after it. */
export const PLACEMENTS = ["snapshot", "wal", "split"] as const;
export type Placement = (typeof PLACEMENTS)[number];

type Command = readonly Argument[];
/** A command, its expected reply, and optionally what to take from the reply before comparing. */
// deno-lint-ignore no-explicit-any
type Check = readonly [Command, unknown, ((reply: any) => unknown)?];

export interface StoredCase {
  readonly create: readonly Command[];
  readonly change: readonly Command[];
  readonly checks: readonly Check[];
}

/** Enough elements for a snapshot to store a collection in several effects. */
const LARGE = 600;

const range = (count: number) => Array.from({ length: count }, (_, i) => i);
const item = (i: number) => `${i}`.padStart(32, "x");
const ITEMS = range(LARGE).map(item);
const sorted = (items: string[]) => items.toSorted();
const pairs = (flat: unknown[]) =>
  Object.fromEntries(range(flat.length / 2).map((i) => [flat[2 * i], flat[2 * i + 1]]));
const vector = (...numbers: number[]) => new Uint8Array(new Float32Array(numbers).buffer);

/** The cases for keys that start with `prefix` and a colon. */
function storedCases(prefix: Placement, release: Release): Record<string, StoredCase> {
  const key = (name: string) => `${prefix}:${name}`;
  return {
    ...stringCases(key),
    ...collectionCases(key),
    ...largeCases(key),
    stream: streamCase(key("stream")),
    functions: functionCase(prefix),
    search: searchCase(key),
    ...release === RELEASES[0] ? {} : {
      "cache rules": cacheRuleCase(key),
      "long names": longNameCase(key),
      "idempotent and released stream entries": streamStateCase(key("jobs")),
      "JSON search": jsonSearchCase(key),
      databases: databaseCase(prefix),
    },
    ...isAfter(release, "0.9.0")
      ? { table: tableCase(key), "rename and patch": relativeCase(key) }
      : {},
    ...isAfter(release, "0.10.0") ? { columns: columnCase(key) } : {},
  };
}

function isAfter(release: Release, earlier: (typeof RELEASES)[number]): boolean {
  return release === "next" || RELEASES.indexOf(release) > RELEASES.indexOf(earlier);
}

function stringCases(key: (name: string) => string): Record<string, StoredCase> {
  const [text, count, bits, hll, json] = ["text", "count", "bits", "hll", "json"].map(key);
  const [gone, kept, fresh, stale] = ["gone", "kept", "fresh", "stale"].map(key);
  const state = ([name, value]: string[]) => [name, value];
  return {
    strings: {
      create: [
        ["SET", text, "é 😀"],
        ["SET", count, "41"],
        ["SET", bits, new Uint8Array([255, 0, 254])],
        ["SETRANGE", bits, "9000", "end"],
        ["SET", gone, "v"],
        ["SET", kept, "v", "PXAT", `${FAR_MS}`],
      ],
      change: [
        ["APPEND", text, "!"],
        ["PEXPIREAT", text, `${FAR_MS + 1}`],
        ["INCR", count],
        ["SETRANGE", bits, "9001", "N"],
        ["DEL", gone],
        ["PERSIST", kept],
      ],
      checks: [
        [["MGET", text, count, gone, kept], ["é 😀!", "42", null, "v"]],
        [["PEXPIRETIME", text], FAR_MS + 1],
        [["PEXPIRETIME", kept], -1],
        [["BITFIELD_RO", bits, "GET", "u32", "0"], [0xff00fe00]],
        [["GETRANGE", bits, "8999", "-1"], "\0eNd"],
      ],
    },
    "soft TTLs": {
      create: [
        ["SET", fresh, "new", "PXAT", `${2 * FAR_MS}`, "SOFTEX", `${CENTURY_S}`],
        ["SET", stale, "old", "SOFTPX", "1"],
      ],
      change: [["APPEND", stale, "er"]],
      checks: [
        [["GETLEASE", fresh], ["hit", "new"], state],
        [["PEXPIRETIME", fresh], 2 * FAR_MS],
        [["GETLEASE", stale], ["lease", "older"], state],
      ],
    },
    HyperLogLog: {
      create: [["PFADD", hll, "a", "b"]],
      change: [["PFADD", hll, "b", "c"]],
      checks: [[["PFCOUNT", hll], 3]],
    },
    JSON: {
      create: [["JSON.SET", json, "$", '{"a":[1,2.5,null],"b":"é"}']],
      change: [["PEXPIREAT", json, `${FAR_MS}`]],
      checks: [
        [["JSON.GET", json], { a: [1, 2.5, null], b: "é" }, JSON.parse],
        [["TYPE", json], "+ReJSON-RL"],
        [["PEXPIRETIME", json], FAR_MS],
      ],
    },
  };
}

function collectionCases(key: (name: string) => string): Record<string, StoredCase> {
  const [hash, set, zset, geo, list] = ["hash", "set", "zset", "geo", "list"].map(key);
  return {
    hash: {
      create: [["HSET", hash, "a", "1", "b", "2", "c", "3"]],
      change: [
        ["HSET", hash, "d", "4"],
        ["HDEL", hash, "a"],
        ["HPEXPIREAT", hash, `${FAR_MS}`, "FIELDS", "1", "b"],
      ],
      checks: [
        [["HGETALL", hash], { b: "2", c: "3", d: "4" }, pairs],
        [["HPEXPIRETIME", hash, "FIELDS", "2", "b", "c"], [FAR_MS, -1]],
      ],
    },
    set: {
      create: [["SADD", set, "1", "a", "b"]],
      change: [["SADD", set, "c"], ["SREM", set, "a"]],
      checks: [[["SMEMBERS", set], ["1", "b", "c"], sorted]],
    },
    "sorted set": {
      create: [["ZADD", zset, "-inf", "low", "1.5", "a", "2", "b"]],
      change: [["ZINCRBY", zset, "1", "a"], ["ZREM", zset, "b"], ["ZADD", zset, "0", "c"]],
      checks: [[["ZRANGE", zset, "0", "-1", "WITHSCORES"], ["low", "-inf", "c", "0", "a", "2.5"]]],
    },
    geospatial: {
      create: [["GEOADD", geo, "10.7522", "59.9139", "Oslo"]],
      change: [["GEOADD", geo, "18.0686", "59.3293", "Stockholm"]],
      checks: [[["GEODIST", geo, "Oslo", "Stockholm", "km"], 416, Math.round]],
    },
    list: {
      create: [["RPUSH", list, "a", "b", "c"]],
      change: [["LPOP", list], ["LINSERT", list, "BEFORE", "c", "x"], ["LPUSH", list, "first"]],
      checks: [[["LRANGE", list, "0", "-1"], ["first", "b", "x", "c"]]],
    },
  };
}

function largeCases(key: (name: string) => string): Record<string, StoredCase> {
  const [hash, set, zset, list, stream] = ["hash", "set", "zset", "list", "stream"]
    .map((name) => key(`large-${name}`));
  const rest = ITEMS.slice(1), long = "v".repeat(20_000);
  const wide = ITEMS.map((name) => name.repeat(15));
  return {
    "large hash": {
      create: [["HSET", hash, "long", long, ...ITEMS.flatMap((name, i) => [name, `${i}`])]],
      change: [["HDEL", hash, item(0)], ["HPEXPIREAT", hash, `${FAR_MS}`, "FIELDS", "1", item(7)]],
      checks: [
        [["HGETALL", hash], { long, ...pairs(rest.flatMap((n, i) => [n, `${i + 1}`])) }, pairs],
        [["HPEXPIRETIME", hash, "FIELDS", "1", item(7)], [FAR_MS]],
      ],
    },
    "large set": {
      create: [["SADD", set, ...ITEMS], ["PEXPIREAT", set, `${FAR_MS}`]],
      change: [["SREM", set, item(0)]],
      checks: [[["SMEMBERS", set], sorted(rest), sorted], [["PEXPIRETIME", set], FAR_MS]],
    },
    "large sorted set": {
      create: [["ZADD", zset, ...ITEMS.flatMap((name, i) => [`${i}`, name])]],
      change: [["ZPOPMIN", zset]],
      checks: [[
        ["ZRANGE", zset, "0", "-1", "WITHSCORES"],
        rest.flatMap((n, i) => [n, `${i + 1}`]),
      ]],
    },
    "large list": {
      create: [["RPUSH", list, ...wide]],
      change: [["LPOP", list]],
      checks: [[["LRANGE", list, "0", "-1"], wide.slice(1)]],
    },
    "large stream": {
      create: wide.map((value, i) => ["XADD", stream, `${i + 1}-0`, "f", value]),
      change: [["XTRIM", stream, "MINID", "2"]],
      checks: [[
        ["XRANGE", stream, "-", "+"],
        wide.slice(1).map((v, i) => [`${i + 2}-0`, ["f", v]]),
      ]],
    },
  };
}

function streamCase(stream: string): StoredCase {
  const withoutIdleTime = (rows: unknown[][]) => rows.map((row) => row.toSpliced(2, 1));
  const field = (name: string) => (flat: unknown[]) => pairs(flat)[name];
  return {
    create: [
      ...["1-1", "2-1", "3-1"].map((id) => ["XADD", stream, id, "f", id, "g", ""]),
      ["XGROUP", "CREATE", stream, "workers", "0"],
      ["XREADGROUP", "GROUP", "workers", "one", "COUNT", "2", "STREAMS", stream, ">"],
    ],
    change: [
      ["XACK", stream, "workers", "1-1"],
      ["XCLAIM", stream, "workers", "two", "0", "2-1"],
      ["XADD", stream, "4-1", "f", "deleted"],
      ["XDEL", stream, "1-1", "4-1"],
    ],
    checks: [
      [["XRANGE", stream, "-", "+"], ["2-1", "3-1"].map((id) => [id, ["f", id, "g", ""]])],
      [["XPENDING", stream, "workers", "-", "+", "9"], [["2-1", "two", 2]], withoutIdleTime],
      [["XINFO", "STREAM", stream], "4-1", field("last-generated-id")],
      [["XINFO", "STREAM", stream], 4, field("entries-added")],
      [["XINFO", "GROUPS", stream], "2-1", ([group]) => pairs(group)["last-delivered-id"]],
      [["XINFO", "CONSUMERS", stream, "workers"], ["one", "two"], (all) => all.map(field("name"))],
    ],
  };
}

function functionCase(prefix: string): StoredCase {
  const library = (name: string, result: string) =>
    `#!lua name=${name}\nredis.register_function('${name}', function() return '${result}' end)`;
  const [kept, replaced, deleted] = ["kept", "replaced", "deleted"].map((n) => `${prefix}_${n}`);
  return {
    create: [kept, replaced, deleted].map((name) => ["FUNCTION", "LOAD", library(name, "first")]),
    change: [
      ["FUNCTION", "LOAD", "REPLACE", library(replaced, "second")],
      ["FUNCTION", "DELETE", deleted],
    ],
    checks: [
      [["FCALL", kept, "0"], "first"],
      [["FCALL", replaced, "0"], "second"],
      [["FUNCTION", "LIST", "LIBRARYNAME", deleted], []],
    ],
  };
}

function searchCase(key: (name: string) => string): StoredCase {
  const [index, alias, dropped, doc] = ["index", "alias", "dropped", "doc:"].map(key);
  const schema = "text TEXT team TAG v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2";
  const find = (
    name: string,
    query: string,
    ...rest: Argument[]
  ) => ["FT.SEARCH", name, query, "NOCONTENT", ...rest];
  return {
    create: [
      ["FT.CREATE", index, "PREFIX", "1", doc, "SCHEMA", ...schema.split(" ")],
      ["FT.CREATE", dropped, "PREFIX", "1", doc, "SCHEMA", "team", "TAG"],
      ["HSET", `${doc}1`, "text", "red apple", "team", "a", "year", "2020", "v", vector(1, 0)],
    ],
    change: [
      ["HSET", `${doc}2`, "text", "green pear", "team", "b", "year", "2024", "v", vector(0, 1)],
      ["FT.ALTER", index, "SCHEMA", "ADD", "year", "NUMERIC"],
      ["FT.ALIASADD", alias, index],
      ["FT.DROPINDEX", dropped],
    ],
    checks: [
      [["FT._LIST"], [true, false], (names) => [index, dropped].map((n) => `${names}`.includes(n))],
      [find(index, "@text:apple"), [1, `${doc}1`]],
      [find(alias, "@team:{b}"), [1, `${doc}2`]],
      [find(index, "@year:[2019 2021]"), [1, `${doc}1`]],
      [find(index, "*=>[KNN 1 @v $v]", "PARAMS", "2", "v", vector(0.1, 0.9)), [1, `${doc}2`]],
    ],
  };
}

/**
 * The rules under which the cases are written. They are read without any: deadlines are stored with
 * the keys.
 */
export const WRITER_FLAGS = PLACEMENTS.flatMap((prefix) => [
  `${prefix}:aged:* max-age=${CENTURY_S}s soft-ttl=${CENTURY_S / 2}s`,
  `${prefix}:soft:* soft-ttl=1ms`,
  `${prefix}:fields:* field-ttl=${CENTURY_S}s`,
  `${prefix}:volatile:* persist=no`,
]).flatMap((rule) => ["--cache-rule", rule]);

function cacheRuleCase(key: (name: string) => string): StoredCase {
  const aged = ["text", "hash", "json", "list"].map((name) => key(`aged:${name}`));
  const [text, hash, json, list] = aged;
  const [stale, fields, volatile] = ["soft:text", "fields:hash", "volatile:text"].map(key);
  const isInACentury = (atMs: number) => atMs > Date.UTC(2120, 0) && atMs < Date.UTC(2200, 0);
  return {
    create: [
      ["SET", text, "a"],
      ["HSET", hash, "a", "1"],
      ["JSON.SET", json, "$", '{"n":[1]}'],
      ["RPUSH", list, ...ITEMS],
      ["SET", stale, "old"],
      ["HSET", fields, "a", "1"],
      ["SET", key("moved"), "v"],
    ],
    change: [
      ["APPEND", text, "b"],
      ["HSET", hash, "b", "2"],
      ["JSON.ARRAPPEND", json, "$.n", "2"],
      ["LPOP", list],
      ["SET", stale, "older"],
      ["HSET", fields, "b", "2"],
      ["RENAME", key("moved"), volatile],
      ["DEL", volatile],
    ],
    checks: [
      [["GETLEASE", text], "hit,ab", (reply) => `${reply.slice(0, 2)}`],
      [["HGETALL", hash], { a: "1", b: "2" }, pairs],
      [["JSON.GET", json], '{"n":[1,2]}'],
      [["LRANGE", list, "0", "-1"], ITEMS.slice(1)],
      // The maximum age caps a later expiry time, which a plain TTL would not.
      ...aged.flatMap((name): Check[] => [
        [["PEXPIREAT", name, `${2 * FAR_MS}`], 1],
        [["PEXPIRETIME", name], true, isInACentury],
      ]),
      [["GETLEASE", stale], "lease,older", (reply) => `${reply.slice(0, 2)}`],
      [["HPEXPIRETIME", fields, "FIELDS", "2", "a", "b"], true, (all) => all.every(isInACentury)],
      [["EXISTS", key("moved"), volatile], 0],
    ],
  };
}

/** Names above 15,360 bytes are stored outside their segment. */
function longNameCase(key: (name: string) => string): StoredCase {
  const [hash, set, zset] = ["hash", "set", "zset"].map((name) => key(`long-${name}`));
  const name = "n".repeat(15_400);
  return {
    create: [["HSET", hash, name, "1"], ["SADD", set, "a"], ["ZADD", zset, "1", "a"]],
    change: [["HSET", hash, "a", "2"], ["SADD", set, name], ["ZADD", zset, "2", name]],
    checks: [
      [["HMGET", hash, name, "a"], ["1", "2"]],
      [["SMEMBERS", set], ["a", name], sorted],
      [["ZRANGE", zset, "0", "-1"], ["a", name]],
    ],
  };
}

function streamStateCase(stream: string): StoredCase {
  const info = (name: string) => (flat: unknown[]) => pairs(flat)[name];
  return {
    create: [
      ...["1-1", "2-1"].map((id) => ["XADD", stream, id, "f", id]),
      ["XCFGSET", stream, "IDMP-DURATION", "86400", "IDMP-MAXSIZE", "77"],
      ["XADD", stream, "IDMP", "producer", "first", "*", "f", "v"],
      ["XGROUP", "CREATE", stream, "workers", "0"],
      ["XREADGROUP", "GROUP", "workers", "active", "COUNT", "2", "STREAMS", stream, ">"],
    ],
    change: [
      ["XADD", stream, "IDMP", "producer", "first", "*", "f", "v"],
      ["XADD", stream, "IDMP", "producer", "second", "*", "f", "v"],
      ["XNACK", stream, "workers", "FAIL", "IDS", "1", "1-1"],
      ["XGROUP", "CREATECONSUMER", stream, "workers", "idle"],
    ],
    // The message IDs themselves are forgotten after a day, so only their counts are checked.
    checks: [
      [["XLEN", stream], 4],
      [["XINFO", "STREAM", stream], 86_400, info("idmp-duration")],
      [["XINFO", "STREAM", stream], 77, info("idmp-maxsize")],
      [["XINFO", "STREAM", stream], 2, info("iids-added")],
      [
        ["XPENDING", stream, "workers", "-", "+", "9"],
        [["1-1", ""], ["2-1", "active"]],
        (rows) => rows.map((row: unknown[]) => row.slice(0, 2)),
      ],
      [
        ["XINFO", "CONSUMERS", stream, "workers"],
        [false, true],
        (all) => all.map((each: unknown[]) => info("inactive")(each) === -1),
      ],
    ],
  };
}

function jsonSearchCase(key: (name: string) => string): StoredCase {
  const [index, doc] = ["json-index", "note:"].map(key);
  const definition = [
    `ON JSON PREFIX 1 ${doc} LANGUAGE german STOPWORDS 1 und SCHEMA`,
    "$.text AS text TEXT WEIGHT 2 $.name AS name TEXT NOSTEM PHONETIC dm:en",
    "$.tags[*] AS tags TAG CASESENSITIVE $.at AS at GEO",
    "$.v AS v VECTOR HNSW 8 TYPE FLOAT32 DIM 2 DISTANCE_METRIC COSINE M 8",
  ].join(" ");
  const one = { text: "Katzen und Hunde", name: "Jon", tags: ["A"], at: "10.75,59.91", v: [1, 0] };
  const two = { text: "Vögel", name: "Mary", tags: ["a"], at: "18.07,59.33", v: [0, 1], year: 1 };
  const finds = (id: number, query: string, ...rest: Argument[]): Check => [
    ["FT.SEARCH", index, query, "NOCONTENT", ...rest, "DIALECT", "2"],
    [1, `${doc}${id}`],
  ];
  return {
    create: [
      ["FT.CREATE", index, ...definition.split(" ")],
      ["JSON.SET", `${doc}1`, "$", JSON.stringify(one)],
    ],
    change: [
      ["JSON.SET", `${doc}2`, "$", JSON.stringify(two)],
      ["JSON.NUMINCRBY", `${doc}2`, "$.year", "2023"],
      ["FT.ALTER", index, "SCHEMA", "ADD", "$.year", "AS", "year", "NUMERIC"],
    ],
    checks: [
      finds(1, "@text:katze", "LANGUAGE", "german"),
      finds(1, "@name:john"),
      finds(2, "@tags:{a}"),
      finds(1, "@at:[10.7 59.9 20 km]"),
      finds(2, "@year:[2024 2024]"),
      finds(2, "*=>[KNN 1 @v $v]", "PARAMS", "2", "v", vector(0.1, 0.9)),
    ],
  };
}

/** Swaps and flushes two databases that no other case uses. */
function databaseCase(placement: Placement): StoredCase {
  const home = PLACEMENTS.indexOf(placement);
  const [first, second] = [`${10 + 2 * home}`, `${11 + 2 * home}`];
  const select = (database: string): Check => [["SELECT", database], "+OK"];
  return {
    create: [
      ["SELECT", first],
      ["SET", "kept", "v"],
      ["SELECT", second],
      ["SET", "flushed", "v"],
      ["SELECT", `${home}`],
    ],
    change: [["SWAPDB", first, second], ["SELECT", first], ["FLUSHDB"], ["SELECT", `${home}`]],
    checks: [
      select(first),
      [["DBSIZE"], 0],
      select(second),
      [["KEYS", "*"], ["kept"]],
      select(`${home}`),
    ],
  };
}

/**
 * What only a cluster stores, before and after its snapshot: users, scripts, and a WAL record that
 * is sent in parts.
 */
export function clusterCase(placement: "snapshot" | "wal"): StoredCase {
  const script = `return '${placement}'`, value = placement.repeat(200_000);
  return {
    create: [
      ["ACL", "SETUSER", placement, "on", ">secret", "~app:*", "+get"],
      ["SCRIPT", "LOAD", script],
      ["SET", `${placement}:parts`, value],
    ],
    change: [],
    checks: [
      [["ACL", "DRYRUN", placement, "GET", "app:1"], "+OK"],
      [["ACL", "GETUSER", placement], "~app:*", (user) => pairs(user).keys],
      [["EVALSHA", createHash("sha1").update(script).digest("hex"), "0"], placement],
      [["GET", `${placement}:parts`], true, (reply) => reply === value],
    ],
  };
}

async function selectPlacement(client: RespClient, placement: Placement): Promise<void> {
  await client.command("SELECT", `${PLACEMENTS.indexOf(placement)}`);
}

/** Writes every case in every placement, to a server that has `WRITER_FLAGS`. */
export async function writeDataset(client: RespClient, release: Release): Promise<void> {
  const write = async (placement: Placement, ...parts: ("create" | "change")[]): Promise<void> => {
    await selectPlacement(client, placement);
    for (const [name, stored] of Object.entries(storedCases(placement, release))) {
      for (const reply of await client.pipeline(parts.flatMap((part) => stored[part]))) {
        if (reply instanceof ErrorReply) throw new Error(`${name}: ${reply.text}`);
      }
    }
  };
  await write("snapshot", "create", "change");
  await write("split", "create");
  assert.equal(plain(await client.command("SAVE")), "+OK");
  await write("split", "change");
  await write("wal", "create", "change");
  await client.command("SELECT", "0");
}

/** Checks every case in every placement. Takes the leases of stale keys, so once per start. */
export async function checkDataset(client: RespClient, release: Release): Promise<void> {
  for (const placement of PLACEMENTS) {
    await selectPlacement(client, placement);
    for (const [name, stored] of Object.entries(storedCases(placement, release))) {
      await checkCase(client, `${name} in ${placement}`, stored);
    }
  }
}

/** Checks the dataset and what only a cluster stores. */
export async function checkClusterDataset(client: RespClient, release: Release): Promise<void> {
  await checkDataset(client, release);
  if (release === RELEASES[0]) return;
  await client.command("SELECT", "0");
  for (const placement of ["snapshot", "wal"] as const) {
    await checkCase(client, `cluster state in ${placement}`, clusterCase(placement));
  }
}

async function checkCase(client: RespClient, name: string, { checks }: StoredCase): Promise<void> {
  for (const [command, expected, pick = (reply: unknown) => reply] of checks) {
    const reply = plain(await client.command(...command));
    const label = `${name}: ${command.slice(0, 3).join(" ").slice(0, 200)} replied ` +
      JSON.stringify(reply).slice(0, 300);
    assert.ok(!/^-[A-Z]/.test(`${reply}`), label);
    assert.deepEqual(pick(reply), expected, label);
  }
}
