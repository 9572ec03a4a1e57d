// The bounds on a snapshot's size hold for any history of a table's rows, and so does its content.
import assert from "node:assert/strict";
import { dataBoundsOf, snapshotBytesMax } from "../../../src/wal/disk/data_bounds.ts";
import { totalBytes } from "../../../src/bytes/piecewise_bytes.ts";
import * as L from "../../../src/store/layout.ts";
import { PackingSchedule } from "../../../src/store/store.ts";
import type { Reply } from "../../support/clients/reply_parser.ts";
import { writeRows } from "../../support/data/feature_rows.ts";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { loadInto, recordsOf, snapshotOf } from "../../support/engine/engine_snapshots.ts";
import { LoggedPath } from "../../support/engine/logged_path.ts";
import { FullDisk } from "../../support/faults/full_disk.ts";
import fc from "../../support/seeded_fast_check.ts";
import { type Random, randomFrom } from "../../support/store/store_access.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";

const RUNS: number = 40;
const ROWS: number = 60;
const FLAGS: string[] = ["--maxmemory", "16mb"];
const SHORT_TTL_MS: number = 1000;

interface Table {
  readonly width: number;
  /** The lengths of the names, which repeat. */
  readonly nameBytes: readonly number[];
  readonly valueBytes: number;
  readonly keyBytes: number;
}

type Change = (key: string, names: readonly string[], value: string) => string[][];

const set: Change = (
  key,
  names,
  value,
) => [["HSET", key, ...names.flatMap((name) => [name, value])]];

function withFields(names: readonly string[], ...words: string[]): string[] {
  return [...words, "FIELDS", `${names.length}`, ...names];
}

const CHANGES: Record<string, Change> = {
  set,
  replace: (key, names, value) => [["DEL", key], ...set(key, names, value)],
  delete: (key, names) => [["HDEL", key, ...names]],
  "short TTL": (key, names) => [withFields(names, "HPEXPIRE", key, `${SHORT_TTL_MS}`)],
  "long TTL": (key, names) => [withFields(names, "HEXPIRE", key, "3600")],
  "distinct TTLs": (key, names) =>
    names.map((name, i) => withFields([name], "HEXPIRE", key, `${3600 + i}`)),
  persist: (key, names) => [withFields(names, "HPERSIST", key)],
  "key's TTL": (key) => [["EXPIRE", key, "7200"]],
  "long value": (key, names) => [["HSET", key, names[0], "v".repeat(255)]],
  copy: (key) => [["COPY", key, `${key}:copy`, "REPLACE"]],
};

/** One change to every row, each with its own choice of fields. */
interface Step {
  readonly change: string;
  readonly percent: number;
  readonly isShuffled: boolean;
  /** What happens afterwards. */
  readonly next: string;
}

const TABLES: fc.Arbitrary<Table> = fc.record({
  width: fc.constantFrom(4, 12, 30, 50, 300),
  nameBytes: fc.array(fc.constantFrom(4, 4, 8, 23, 24, 100), { minLength: 1, maxLength: 3 }),
  valueBytes: fc.constantFrom(0, 1, 4, 6),
  keyBytes: fc.constantFrom(4, 8, 400),
});

const STEPS: fc.Arbitrary<Step> = fc.record({
  change: fc.constantFrom("delete", "short TTL", ...Object.keys(CHANGES)),
  percent: fc.constantFrom(5, 20, 45, 80, 100),
  isShuffled: fc.boolean(),
  next: fc.constantFrom("nothing", "expiry", "pass"),
});

function namesOf({ width, nameBytes }: Table): string[] {
  return Array.from(
    { length: width },
    (_, i) => `${i}`.padEnd(nameBytes[i % nameBytes.length], "_"),
  );
}

function chooseNames(names: readonly string[], step: Step, random: Random): string[] {
  const always = random.below(names.length);
  const chosen = names.filter((_, i) => i === always || random.below(100) < step.percent);
  if (!step.isShuffled) return chosen;
  return names.slice(0, chosen.length).map(() => chosen.splice(random.below(chosen.length), 1)[0]);
}

function contentsOf(path: EnginePath, keys: string[], names: string[]): Promise<Reply[]> {
  const reads = keys.flatMap((key) => [["HGETALL", key], withFields(names, "HPEXPIRETIME", key)]);
  return new EngineClient(path.engine).pipeline(reads);
}

// All runs share these, because a store's memory is slow to allocate.
const server = new LoggedPath(FLAGS, 2 ** 22, new FullDisk(Infinity));
const { path } = server;
const { store } = path.engine;
const client = new EngineClient(path.engine, () => server.write());
const loaded = new EnginePath(null, FLAGS, { clock: path.clock });

/** Returns the bound's slack from partly filled pages, which is negligible only in a large table. */
function unusedPageBytes(): number {
  let units = 0;
  for (const { words } of store.shards) {
    units += words[L.PAGES_USED] * L.PAGE_UNITS - words[L.FREE_SLOT_UNITS];
  }
  return units * 8 - checkInvariants(store).liveSlotBytes;
}

async function checkHistory(table: Table, steps: readonly Step[], seed: number): Promise<void> {
  store.flush(-1);
  loaded.engine.store.flush(-1);
  const random = randomFrom(seed);
  const names = namesOf(table);
  const keys = Array.from({ length: ROWS }, (_, n) => `${n}`.padEnd(table.keyBytes, "k"));
  const value = "v".repeat(table.valueBytes);
  let lastBytes = 0;
  let loggedBytes = server.writtenBytes;
  for (const step of [{ change: "set", percent: 100, isShuffled: false, next: "pass" }, ...steps]) {
    const change = CHANGES[step.change];
    await writeRows(client, ROWS, (n) => change(keys[n], chooseNames(names, step, random), value));
    if (step.next === "expiry") {
      path.clock.advance(SHORT_TTL_MS);
      for (const shard of store.shards) store.sweepAll(shard, path.clock.nowMs);
    } else if (step.next === "pass") new PackingSchedule(store).packIfDue(1, true);
    server.sync();
    const bytes = totalBytes(recordsOf(snapshotOf(path, { part: { has: () => true } })));
    // A field outside a packed row has four bytes of overhead in memory, and five in a file.
    const unpackedCount = store.entryCounts(0).entries - store.totals().packedRows;
    const uncountedBytes = unpackedCount * table.width;
    const fromMemory = store.uncompressedBytes() - unusedPageBytes() + uncountedBytes;
    assert.ok(bytes <= fromMemory, `${bytes} bytes exceed the store's bound of ${fromMemory}`);
    const storedBytes = lastBytes + server.writtenBytes - loggedBytes;
    const fromFiles = snapshotBytesMax(dataBoundsOf(store), storedBytes);
    assert.ok(
      bytes <= fromFiles + uncountedBytes,
      `${bytes} bytes exceed the files' bound of ${fromFiles}`,
    );
    lastBytes = bytes;
    loggedBytes = server.writtenBytes;
  }
  loadInto(loaded.engine.store, snapshotOf(path));
  assert.deepEqual(await contentsOf(loaded, keys, names), await contentsOf(path, keys, names));
}

Deno.test("a snapshot of rows with any history stays within its bounds, and restores them", async () => {
  const histories = fc.array(STEPS, { minLength: 1, maxLength: 5 });
  await fc.assert(fc.asyncProperty(TABLES, histories, fc.nat(), checkHistory), { numRuns: RUNS });
});
