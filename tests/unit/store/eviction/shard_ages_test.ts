// suite: long
// Plain LRU evicts large values in nearly exact order across all shards.
import assert from "node:assert/strict";
import { encodeCommands } from "../../../support/engine/engine_client.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { EVICT_ANY_KEY } from "../../../support/eviction_flags.ts";

const CACHES: Readonly<Record<string, { flags: readonly string[]; ttl: string[] }>> = {
  "under allkeys-lru": { flags: EVICT_ANY_KEY, ttl: [] },
  "with a TTL": { flags: ["--maxmemory-policy", "volatile-lru"], ttl: ["EX", "3600"] },
  "under persist=no": { flags: ["--cache-rule", "k* persist=no"], ttl: [] },
};

for (const [name, { flags, ttl }] of Object.entries(CACHES)) {
  Deno.test(`no large value ${name} is evicted long before older ones`, () => {
    const path = new EnginePath(null, ["--maxmemory", "64mb", ...flags]);
    const value = "x".repeat(7000);
    const exists = (i: number) => path.replies(`MEMORY USAGE k${i}\r\n`).startsWith(":");
    for (let i = 0; i < 50; i++) path.replies(encodeCommands([["RPUSH", `jobs:${i}`, "job"]]));
    let youngestMin = 1;
    for (let written = 0; written < 30_000; written++) {
      path.replies(encodeCommands([["SET", `k${written}`, value, ...ttl]]));
      if (written < 18_000 || written % 2000 !== 0) continue;
      let age = 0;
      while (exists(written - age)) age++;
      youngestMin = Math.min(youngestMin, age / path.engine.store.entryCounts(0).entries);
    }
    assert.ok(youngestMin > 0.85, `a key was evicted at ${youngestMin} of the cache's size`);
  });
}
