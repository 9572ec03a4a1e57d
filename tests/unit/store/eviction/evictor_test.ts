// The keys that eviction must leave alone, and how it counts the keys that it removes.
import assert from "node:assert/strict";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { command } from "../../../support/engine/replayed_path.ts";

const VALUE = "v".repeat(8000);
const names = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, i) => prefix + i);

function open(policy: string, maxmemory = "2mb") {
  const path = new EnginePath(null, ["--maxmemory", maxmemory, "--maxmemory-policy", policy]);
  const { store } = path.engine, ask = (...words: string[]) => path.replies(command(...words));
  const set = (keys: string[], ...rest: string[]) => {
    for (const key of keys) assert.equal(ask("SET", key, ...rest), "+OK\r\n");
  };
  return { path, store, ask, set };
}

Deno.test("volatile policies evict no key without a TTL", () => {
  for (const policy of ["volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"]) {
    const { store, ask, set } = open(policy), kept = names("kept:", 200);
    ask("MSET", ...kept.flatMap((key) => [key, "v"]));
    set(names("volatile:", 300), VALUE, "EX", "3600");
    assert.ok(store.totals().evicted > 0, policy);
    assert.equal(ask("EXISTS", ...kept), `:${kept.length}\r\n`, policy);
  }
});

Deno.test("a write does not evict the key that it reads, although the policy ranks it first", () => {
  const bytes = 2_200_000;
  for (const write of [["COPY", "own", "copy"], ["SETRANGE", "own", `${2 * bytes}`, "w"]]) {
    const { store, ask } = open("volatile-ttl", "16mb");
    for (const key of ["own", ...names("other:", 6)]) {
      ask("SETBIT", key, `${8 * bytes}`, "1");
      ask("EXPIRE", key, key === "own" ? "3600" : "7200");
    }
    assert.equal(store.totals().evicted, 0);
    assert.match(ask(...write), /^:[1-9]/);
    assert.ok(store.totals().evicted > 0, write[0]);
    assert.equal(ask("GETBIT", "own", `${8 * bytes}`), ":1\r\n", write[0]);
  }
});

Deno.test("a victim counts as expired if its TTL has passed, and otherwise as evicted", () => {
  const { path, store, ask, set } = open("allkeys-lru");
  const old = names("old:", 100), fresh = names("fresh:", 300);
  set(old, VALUE, "EX", "3600");
  path.clock.advance(3_600_001);
  set(fresh, VALUE);
  const { expired, evicted } = store.totals(), { entries } = store.entryCounts(0);
  assert.ok(expired > 0);
  assert.equal(ask("EXISTS", ...fresh), `:${fresh.length - evicted}\r\n`);
  assert.equal(expired + evicted + entries, old.length + fresh.length);
});

Deno.test("a growing list is not evicted for its own pushes, although it expires first", () => {
  const { store, ask, set } = open("volatile-ttl");
  set(names("other:", 200), VALUE, "EX", "7200");
  ask("RPUSH", "own", VALUE);
  ask("EXPIRE", "own", "3600");
  for (let length = 2; length <= 180; length++) {
    assert.equal(ask("RPUSH", "own", VALUE), `:${length}\r\n`);
  }
  assert.ok(store.totals().evicted > 100);
});

Deno.test("no live key is evicted while expired keys hold memory", () => {
  const { path, store, set } = open("allkeys-lru", "16mb");
  set(names("old:", 800), VALUE);
  set(names("brief:", 1000), VALUE, "EX", "1");
  path.clock.advance(1001);
  set(names("new:", 700), VALUE);
  assert.equal(store.totals().evicted, 0);
});

Deno.test("a transaction of many small writes evicts only for what it stores", () => {
  const { store, ask, set } = open("allkeys-lru", "16mb");
  set(names("old:", 1800), VALUE);
  ask("MULTI");
  for (const key of names("new:", 1000)) ask("APPEND", key, "v");
  assert.match(ask("EXEC"), /^\*1000\r\n/);
  assert.equal(store.totals().evicted, 0);
});
