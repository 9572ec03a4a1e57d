// suite: long
// The cost of hash commands and sweeps while fields expire, counted in accesses to the store.
import assert from "node:assert/strict";
import type { SweepFilter } from "../../../../src/store/store.ts";
import { ExpiringHash } from "../../../support/engine/expiring_hash.ts";
import { checkInvariants } from "../../../support/store/store_invariants.ts";

type Work = (hash: ExpiringHash) => void;

const HOUR_MS = 3_600_000;
const SIZES = [8_000, 256_000];
const KEEP_NOTHING: SweepFilter = { keepsKey: () => false, keptFields: () => () => false };
const WRITES = [
  "HSET h new 1",
  "HSET h f7000 1 f7001 1",
  "HSETNX h f7002 1",
  "HINCRBY h f7003 1",
  "HSETEX h EX 100 FIELDS 1 f7004 1",
  "HEXPIRE h 100 FIELDS 1 f7005",
  "HPERSIST h FIELDS 1 f7006",
  "HGETEX h EX 100 FIELDS 1 f7007",
  "HGETDEL h FIELDS 1 f7008",
  "HDEL h f7009",
];
const READS = ["HLEN h", "OBJECT ENCODING h", "EXISTS h", "TYPE h", "HSCAN h 0", "HRANDFIELD h 20"];

/** Asserts that `work` after `prepare` costs about the same in the small and the large hash. */
function assertFlat(hashes: ExpiringHash[], title: string, work: Work, prepare?: Work): void {
  const [small, large] = hashes.map((hash) => {
    prepare?.(hash);
    return hash.accessesOf(() => work(hash));
  });
  assert.ok(large > 0 && large < 3 * small + 1_000, `${title}: ${large} accesses against ${small}`);
}

function sweepStep({ store, path }: ExpiringHash, filter?: SweepFilter): void {
  for (const shard of store.shards) store.sweep(shard, 64, path.clock.nowMs, filter);
}

for (const change of [null, "HDEL h due", "HPERSIST h FIELDS 1 due", "HEXPIRE h 99 FIELDS 1 due"]) {
  Deno.test(`one passed TTL costs the same in any hash, after ${change ?? "no change"}`, () => {
    const hashes = SIZES.map((fields) => new ExpiringHash(fields, HOUR_MS));
    const prepare: Work = (hash) => {
      hash.run("HSETEX h PX 1 FIELDS 1 due 1");
      if (change !== null) hash.run(change);
      hash.path.clock.advance(1);
    };
    for (const command of [...WRITES, ...READS]) {
      assertFlat(hashes, command, (hash) => hash.run(command), prepare);
    }
    assertFlat(hashes, "active expiry", (hash) => hash.sweep(), prepare);
    assertFlat(hashes, "replay", (hash) => sweepStep(hash, KEEP_NOTHING), prepare);
  });
}

Deno.test("a write or a sweep does bounded work when all fields but one have expired", () => {
  const hashes = SIZES.map((fields) => new ExpiringHash(fields, 10));
  for (const hash of hashes) {
    hash.run("HSET h stays 1");
    hash.path.clock.advance(10);
  }
  for (const command of ["HLEN h", ...WRITES]) {
    assertFlat(hashes, command, (hash) => hash.run(command));
  }
  assertFlat(hashes, "a step of active expiry", sweepStep);
  for (const hash of hashes) {
    hash.sweep();
    assert.equal(checkInvariants(hash.store).fields, 7);
  }
  assertFlat(hashes, "HGETALL afterwards", (hash) => hash.run("HGETALL h"));
});

Deno.test("writes search only once for the last unexpired field", () => {
  const hashes = SIZES.map((fields) => new ExpiringHash(fields, 10));
  for (const hash of hashes) {
    hash.run("HSETEX h EX 100 FIELDS 1 stays 1");
    hash.path.clock.advance(10);
    hash.run("HDEL h f1");
    assert.ok(hash.store.totals().expiredFields < 1_000);
  }
  assertFlat(hashes, "HDEL", (hash) => hash.run("HDEL h f2"));
});

Deno.test("HLEN counts expired fields once, and stays exact while they are moved and deleted", () => {
  const hash = new ExpiringHash(64_000, 10);
  hash.run("HSETEX h EX 100 FIELDS 1 stays 1");
  hash.path.clock.advance(10);
  const first = hash.accessesOf(() => hash.run("HLEN h"));
  sweepStep(hash);
  const second = hash.accessesOf(() => hash.run("HLEN h"));
  assert.ok(second < first / 4, `${second} accesses after ${first}`);
  let live = 1;
  for (; live < 200; live++) {
    hash.run(`HSET h new${live} 1`);
    assert.equal(hash.run("HLEN h"), `:${live + 1}`);
  }
  for (let step = 0; step < 100; step++) {
    hash.run(`HSETEX h PX 1 FIELDS 1 brief${step} 1`);
    assert.equal(hash.run("HLEN h"), `:${live + 1}`);
    hash.path.clock.advance(1);
    sweepStep(hash);
    assert.equal(hash.run("HLEN h"), `:${live}`);
  }
});

Deno.test("a write replaces a hash of expired fields without visiting them", () => {
  const hashes = [16_000, 256_000].map((fields) => new ExpiringHash(fields, 10));
  assertFlat(
    hashes,
    "HSET",
    (hash) => hash.run("HSET h a 1"),
    ({ path }) => path.clock.advance(10),
  );
});

for (const [valueBytes, writes] of [[500, 1_000], [20_000, 30]]) {
  Deno.test(`HSET of ${valueBytes} bytes at full memory uses the memory of expired fields`, () => {
    const flags = ["--maxmemory", "16mb", "--maxmemory-policy", "noeviction"];
    const hash = new ExpiringHash(200_000, 10, flags);
    const value = "v".repeat(valueBytes);
    let count = 0;
    while (hash.run(`HSET h stays${count} ${value}`) === ":1") count++;
    hash.path.clock.advance(10);
    for (let i = 0; i < writes; i++) {
      assert.equal(hash.run(`HSET h new${i} ${value}`), ":1", `${i}`);
    }
    assert.equal(hash.run("HLEN h"), `:${count + writes}`);
    checkInvariants(hash.store);
  });
}
