// OBJECT and MEMORY: a key's encoding, access statistics and size, and overall memory use.
import { listedSlots } from "../context/listed_slots.ts";
import { BY_FREQUENCY } from "../../config/eviction_policies.ts";
import { NO_LFU, NO_LRU, SYNTAX } from "../../protocol/error_replies.ts";
import { writeValue } from "../context/reply_value.ts";
import { type CommandRow, defineCommands, keyAt, READ } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { clockKind, idleS, useCount } from "./key_access.ts";
import { kindOf } from "../value_kinds.ts";

/** OBJECT ENCODING key */
function encoding(c: CommandContext): void {
  if (c.peek(2) === 0) return c.reply.nil();
  c.reply.bulkText(kindOf(c).encoding(c));
}

/** OBJECT FREQ key */
function frequency(c: CommandContext): void {
  if (c.peek(2) === 0) c.reply.nil();
  else if (clockKind(c) === BY_FREQUENCY) c.reply.integer(useCount(c));
  else c.reply.error(NO_LFU);
}

/** OBJECT IDLETIME key. Access times have 16 bits, so the result is capped at 13 to 15 hours. */
function idleTime(c: CommandContext): void {
  if (c.peek(2) === 0) c.reply.nil();
  else if (clockKind(c) === BY_FREQUENCY) c.reply.error(NO_LRU);
  else c.reply.integer(idleS(c));
}

/** OBJECT REFCOUNT key */
function refcount(c: CommandContext): void {
  if (c.peek(2) === 0) c.reply.nil();
  else c.reply.integer(1);
}

/** MEMORY USAGE key [SAMPLES count] */
function usage(c: CommandContext): void {
  for (let i = 3; i < c.argCount; i += 2) {
    if (!c.argIs(i, "SAMPLES") || i + 1 === c.argCount) return c.reply.error(SYNTAX);
    const samples = c.argInteger(i + 1);
    if (samples !== samples) return c.failNotInteger();
    if (samples < 0) return c.reply.error(SYNTAX);
  }
  c.peekLocked(2, () => {
    if (c.ref === 0) c.reply.nil();
    else c.reply.integer(c.store.bytesOf(c.shard, c.ref));
  });
}

/** MEMORY DOCTOR */
function doctor(c: CommandContext): void {
  const { usedBytes, limitBytes, freePageBytes, freeSlotBytes } = c.store.totals();
  const found: string[] = [];
  if (usedBytes > limitBytes * 0.95 && !c.staging.evictor?.hasVictims) {
    found.push(
      `${percent(usedBytes, limitBytes)} of maxmemory is in use: writes will soon be rejected.`,
    );
  }
  if (usedBytes > limitBytes) {
    found.push(`${usedBytes - limitBytes} bytes are in use above maxmemory.`);
  }
  if (freePageBytes > Math.max(usedBytes, 2 ** 26)) {
    found.push(
      `${freePageBytes} bytes have been freed. They are reused for new keys. On Linux ` +
        "they are returned to the operating system after some seconds.",
    );
  }
  if (freeSlotBytes > usedBytes / 2 && freeSlotBytes > 2 ** 24) {
    found.push(
      `${percent(freeSlotBytes, usedBytes)} of used memory is fragmentation. It is ` +
        "compacted in the background, or immediately by MEMORY PURGE, except in sparsely used size classes.",
    );
  }
  c.reply.verbatim(found.length === 0 ? "No memory problems were detected.\n" : found.join("\n"));
}

function percent(part: number, whole: number): string {
  return `${Math.round(part / whole * 100)} %`;
}

/** MEMORY STATS */
function stats(c: CommandContext): void {
  const { store, services } = c, totals = store.totals();
  const rss = services.residentBytes();
  let keys = 0;
  for (let number = 0; number < 16; number++) {
    if (totals.usedDatabases & 1 << number) {
      keys += store.entryCounts(number, listedSlots(c)).entries;
    }
  }
  const dataset = Math.max(0, totals.usedBytes - totals.indexBytes);
  const { metrics } = services;
  writeValue(c.reply, {
    "total.allocated": totals.usedBytes,
    "startup.allocated": 0,
    "clients.normal": metrics.counter("inputBytesNow") + metrics.counter("outputBytesNow"),
    "overhead.hashtable.main": totals.indexBytes,
    "overhead.total": totals.indexBytes,
    "keys.count": keys,
    "keys.bytes-per-key": keys === 0 ? 0 : Math.round(totals.usedBytes / keys),
    "dataset.bytes": dataset,
    "dataset.percentage": () => c.reply.double(percentage(dataset, totals.usedBytes)),
    "free-pages.bytes": totals.freePageBytes,
    "free-slots.bytes": totals.freeSlotBytes,
    "log-waiting.bytes": totals.logWaitingBytes,
    "client-values.bytes": totals.clientValueBytes,
    "allocator.resident": rss,
    "fragmentation": () => c.reply.double(percentage(totals.freeSlotBytes, totals.usedBytes)),
    "rss-overhead.bytes": Math.max(0, rss - totals.usedBytes),
  });
}

function percentage(part: number, whole: number): number {
  return whole === 0 ? 0 : part / whole * 100;
}

/**
 * The limit on compaction rounds. Each round covers all shards, and together they block this
 * worker's other clients for a few ms.
 */
const PURGE_ROUNDS_MAX = 8;

/** MEMORY PURGE: compacts fragmented memory. */
function purge(c: CommandContext): void {
  for (let round = 0; round < PURGE_ROUNDS_MAX && c.store.compactor.reclaim(c.nowMs); round++);
  c.reply.ok();
}

/** MEMORY MALLOC-STATS */
function mallocStats(c: CommandContext): void {
  const lines = Object.entries(c.store.totals()).map(([name, value]) => `${name}: ${value}`);
  c.reply.verbatim(`slab allocator of mayfly\n${lines.join("\n")}\n`);
}

const INSPECTS_KEY = {
  syntax: "key",
  keys: [keyAt(2, "RO")],
  kind: READ,
  complexity: "O(1)",
  tips: "nondeterministic_output",
} as const;

const OBJECT_SUBCOMMANDS: readonly CommandRow[] = [
  {
    ...INSPECTS_KEY,
    name: "object|encoding",
    summary: "Return the encoding that Redis would report for a value",
    run: encoding,
  },
  {
    ...INSPECTS_KEY,
    name: "object|freq",
    since: "4.0.0",
    summary: "Return a key's access frequency under an LFU policy",
    run: frequency,
  },
  {
    ...INSPECTS_KEY,
    name: "object|idletime",
    summary: "Return the seconds since a key was last accessed",
    run: idleTime,
  },
  {
    ...INSPECTS_KEY,
    name: "object|refcount",
    summary: "Return a value's reference count, which is always 1",
    run: refcount,
  },
];

const SERVER_MEMORY = {
  flags: ["slow"],
  since: "4.0.0",
} as const;

const MEMORY_SUBCOMMANDS: readonly CommandRow[] = [
  {
    name: "memory|usage",
    syntax: "key [SAMPLES=count:integer]",
    keys: [keyAt(2, "RO")],
    flags: ["readonly", "slow"],
    complexity: "O(N)",
    summary: "Return the memory used by a key and its value",
    run: usage,
  },
  {
    ...SERVER_MEMORY,
    name: "memory|doctor",
    complexity: "O(1)",
    tips: "nondeterministic_output request_policy:all_shards response_policy:special",
    summary: "Return a readable report of memory problems",
    run: doctor,
  },
  {
    ...SERVER_MEMORY,
    name: "memory|stats",
    complexity: "O(1)",
    tips: "nondeterministic_output request_policy:all_shards response_policy:special",
    summary: "Return a breakdown of memory use",
    run: stats,
  },
  {
    ...SERVER_MEMORY,
    name: "memory|purge",
    tips: "request_policy:all_shards response_policy:all_succeeded",
    summary: "Compact fragmented memory",
    run: purge,
  },
  {
    ...SERVER_MEMORY,
    name: "memory|malloc-stats",
    tips: "nondeterministic_output request_policy:all_shards response_policy:special",
    summary: "Return allocator statistics",
    run: mallocStats,
  },
];

export const OBJECT_COMMANDS = defineCommands("generic", [
  {
    name: "object",
    helpCategories: ["keyspace"],
    since: "2.2.3",
    summary: "Key introspection commands",
    subcommands: OBJECT_SUBCOMMANDS,
  },
  {
    name: "memory",
    group: "server",
    since: "4.0.0",
    summary: "Memory commands",
    subcommands: MEMORY_SUBCOMMANDS,
  },
]);
