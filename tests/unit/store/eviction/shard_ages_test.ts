// suite: long
// Plain LRU evicts large values in nearly exact order across all shards.
import assert from "node:assert/strict";
import { encodeCommands } from "../../../support/engine/engine_client.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";

Deno.test("no large value is evicted long before older ones", () => {
  const path = new EnginePath(null, ["--maxmemory", "64mb"]), value = "x".repeat(7000);
  const exists = (i: number) => path.replies(`MEMORY USAGE k${i}\r\n`).startsWith(":");
  let youngestMin = 1;
  for (let written = 0; written < 30_000; written++) {
    path.replies(encodeCommands([["SET", `k${written}`, value]]));
    if (written < 18_000 || written % 2000 !== 0) continue;
    let age = 0;
    while (exists(written - age)) age++;
    youngestMin = Math.min(youngestMin, age / path.engine.store.entryCounts(0).entries);
  }
  assert.ok(youngestMin > 0.85, `a key was evicted at ${youngestMin} of the cache's size`);
});
