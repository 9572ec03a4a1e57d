// Rows with absent fields load as they were.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { ReplicaLoader } from "../../../src/persistence/replica_loader.ts";
import { entries } from "../../../src/store/store.ts";
import {
  expireFields,
  featureNames,
  rowKey,
  type RowWriter,
  thinnedRow,
  wholeRow,
  writeRows,
} from "../../support/data/feature_rows.ts";
import { HISTORIES, randomRows, shuffled } from "../../support/data/row_histories.ts";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import {
  loadInto,
  recordsOf,
  snapshotBytesOf,
  snapshotOf,
} from "../../support/engine/engine_snapshots.ts";
import { ReplayedPath } from "../../support/engine/replayed_path.ts";
import type { Reply } from "../../support/clients/reply_parser.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";

const ROWS: number = 1000;
const SHORT_TTL_MS: number = 10;
const NAMES: string[] = featureNames();

async function serverWith(write: RowWriter, sharesNames: boolean = true): Promise<EnginePath> {
  const path = new EnginePath();
  const { store } = path.engine;
  store.sharesNames = sharesNames;
  await writeRows(new EngineClient(path.engine), ROWS, write);
  path.clock.advance(SHORT_TTL_MS);
  for (const shard of store.shards) store.sweepAll(shard, path.clock.nowMs);
  return path;
}

/** Returns the replies that show every tenth row, with its order and its TTLs. */
function rowsOf({ engine }: EnginePath): Promise<Reply[]> {
  const keys = Array.from({ length: ROWS / 10 }, (_, n) => rowKey(n * 10));
  return new EngineClient(engine).pipeline(keys.flatMap((key) => [
    ["HGETALL", key],
    ["PEXPIRETIME", key],
    ["HPEXPIRETIME", key, "FIELDS", `${NAMES.length}`, ...NAMES],
  ]));
}

function liveBytesOf({ engine: { store } }: EnginePath): number {
  return checkInvariants(store).liveSlotBytes + store.totals().schemaBytes;
}

const TABLES: Record<string, RowWriter> = {
  ...HISTORIES,
  "deleted fields": thinnedRow,
  "deleted fields and a key's TTL": (n) => [...thinnedRow(n), ["EXPIRE", rowKey(n), `${n + 99}`]],
  "deleted fields and field TTLs": (n) => [
    ...thinnedRow(n),
    expireFields(n, NAMES.slice(0, 10), 100),
    expireFields(n, NAMES.slice(-5), n + 99),
  ],
  "expired fields": (n) => [
    ...wholeRow(n),
    ["HPEXPIRE", rowKey(n), `${SHORT_TTL_MS}`, "FIELDS", "6", ...thinnedRow(n)[1].slice(2)],
  ],
};

for (const [name, write] of Object.entries(TABLES)) {
  Deno.test(`rows with ${name} load as they were, in as little memory`, async () => {
    const before = await serverWith(write);
    const after = new EnginePath(null, [], { clock: before.clock });
    loadInto(after.engine.store, snapshotOf(before));
    assert.deepEqual(await rowsOf(after), await rowsOf(before));
    assert.ok(
      liveBytesOf(after) <= liveBytesOf(before) * 1.05,
      `${liveBytesOf(before)} bytes became ${liveBytesOf(after)}`,
    );
  });
}

Deno.test("a server that does not share names loads rows without their absent ones", async () => {
  const before = await serverWith(thinnedRow);
  const after = new EnginePath(null, [], { clock: before.clock });
  after.engine.store.sharesNames = false;
  loadInto(after.engine.store, snapshotOf(before));
  assert.deepEqual(await rowsOf(after), await rowsOf(before));
});

Deno.test("a snapshot has neither the name nor the value of a field that all rows have lost", async () => {
  const path = await serverWith((n) => [
    [...wholeRow(n)[0].slice(0, 2), "password", "secret", ...wholeRow(n)[0].slice(2)],
    ["HDEL", rowKey(n), "password"],
  ]);
  const file = Buffer.concat(recordsOf(snapshotOf(path)));
  assert.deepEqual([file.includes("password"), file.includes("secret")], [false, false]);
});

Deno.test("very sparse rows do not make a snapshot much longer", async () => {
  const longName = "n".repeat(250);
  const sparseRows: RowWriter[] = [
    (n) => [...wholeRow(n), ["HDEL", rowKey(n), ...NAMES.slice(0, -3)]],
    (n) => [
      ["HSET", rowKey(n), longName, "1", "a", "1", "b", "1", "c", "1"],
      ["HDEL", rowKey(n), longName],
    ],
  ];
  for (const write of sparseRows) {
    const packed = await serverWith(write);
    assert.ok(packed.engine.store.totals().packedRows > ROWS * 0.9);
    const ratio = snapshotBytesOf(packed) / snapshotBytesOf(await serverWith(write, false));
    assert.ok(ratio < 1.1, `${ratio} times as long`);
  }
});

Deno.test("sparse rows load packed", async () => {
  const rowCount = 8000;
  const write = randomRows((n, below) => [
    ...wholeRow(n),
    ["HDEL", rowKey(n), ...shuffled(NAMES, below).slice(8)],
  ]);
  const before = new EnginePath();
  await writeRows(new EngineClient(before.engine), rowCount, write);
  const after = new EnginePath(null, [], { clock: before.clock });
  loadInto(after.engine.store, snapshotOf(before));
  assert.deepEqual(await rowsOf(after), await rowsOf(before));
  assert.ok(after.engine.store.totals().packedRows > rowCount * 0.99);
});

Deno.test("a node reports a loaded row once, without its absent fields", async () => {
  const before = await serverWith(thinnedRow);
  const { store } = new EnginePath().engine;
  const hash = store.createHash();
  let changeCount = 0;
  let emptyCount = 0;
  store.countInterest(1);
  store.notifyChange = (shard, _event, key) => {
    changeCount++;
    hash.open(shard, entries.findKey(shard, key), 0);
    for (hash.rewind(); hash.next();) if (hash.location.valueBytes === 0) emptyCount++;
  };
  loadInto(store, snapshotOf(before), ReplicaLoader);
  assert.deepEqual([changeCount, emptyCount], [ROWS, 0]);
});

Deno.test("a removal of fields that follows the put of another key stays separate", () => {
  const path = new ReplayedPath();
  path.run("HSET a f 1 g 2\r\nSELECT 1\r\nHSET b f 1 g 2\r\nSELECT 0\r\n");
  path.run("MULTI\r\nHSET b f 1 g 2\r\nHDEL a f\r\nEXEC\r\n");
  path.run("MULTI\r\nHSET c f 1 g 2\r\nHDEL c f\r\nEXEC\r\n");
  path.run("MULTI\r\nDEL b\r\nHSET b f 1 g 2\r\nSELECT 1\r\nHDEL b g\r\nEXEC\r\n");
  assert.equal(path.replayed(1), path.state);
});
