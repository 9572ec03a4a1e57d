// The sizes of tables in memory and in snapshots, and the names that a snapshot keeps.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { plain } from "../../support/clients/reply_parser.ts";
import {
  type Column,
  floatColumns,
  hrows,
  hsetrows,
  numbered,
} from "../../support/data/row_commands.ts";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import {
  loadInto,
  recordsOf,
  snapshotBytesOf,
  snapshotOf,
} from "../../support/engine/engine_snapshots.ts";
import { LoggedPath } from "../../support/engine/logged_path.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";
import { FLAGS, restart, RING_BYTES } from "./restarts.ts";

const KEYS = numbered("user:", 600);
const NAMES = numbered("user_activity_7d_", 50);

function bytesPerRow({ engine }: EnginePath): number {
  return checkInvariants(engine.store).liveSlotBytes / KEYS.length;
}

function reloaded(path: EnginePath, sharesNames: boolean = true): EnginePath {
  const loaded = new EnginePath(null, FLAGS, { clock: path.clock });
  loaded.engine.store.sharesNames = sharesNames;
  loadInto(loaded.engine.store, snapshotOf(path));
  return loaded;
}

async function cellsOf({ engine }: EnginePath, names: readonly string[]): Promise<string> {
  return `${plain(await new EngineClient(engine).command(...hrows(KEYS, names)))}`;
}

/** Checks that a table is packed and small, before and after each kind of restart. */
async function expectPacked(columns: readonly Column[], rowBytesMax: number): Promise<void> {
  const server = new LoggedPath(FLAGS, RING_BYTES);
  const client = new EngineClient(server.path.engine, () => server.write());
  assert.equal(await client.command(...hsetrows(KEYS, columns)), KEYS.length);
  const names = columns.map(([name]) => name);
  const cells = await cellsOf(server.path, names);
  for (const path of [server.path, restart(server), reloaded(server.path)]) {
    assert.ok(path.engine.store.totals().packedRows >= KEYS.length - 20);
    assert.ok(bytesPerRow(path) <= rowBytesMax, `${bytesPerRow(path)} bytes per row`);
    assert.ok(await cellsOf(path, names) === cells);
  }
  assert.ok(server.writtenBytes <= rowBytesMax * KEYS.length, `${server.writtenBytes} in the WAL`);
  assert.ok(snapshotBytesOf(server.path) <= rowBytesMax * KEYS.length);
}

Deno.test("float cells stay small in the WAL, in a snapshot and after a restart", async () => {
  await expectPacked(floatColumns(NAMES, KEYS.length), 300);
});

Deno.test("rows of 512 floats with names of 40 bytes stay packed", async () => {
  const names = numbered("", 512).map((name) => name.padEnd(40, "_"));
  await expectPacked(floatColumns(names, KEYS.length), 3600);
});

Deno.test("rows that also hold a text of 4 KB stay packed", async () => {
  const texts = KEYS.map((key) => key.padEnd(4096, "t"));
  await expectPacked([...floatColumns(NAMES, KEYS.length), ["text", "BYTES", texts]], 5000);
});

Deno.test("COPY and an update of one column keep the other float cells", async () => {
  const path = new EnginePath(null, FLAGS);
  const client = new EngineClient(path.engine);
  await client.command(...hsetrows(KEYS, floatColumns(NAMES, KEYS.length)));
  const before = bytesPerRow(path);
  await client.pipeline(KEYS.flatMap((key) => [
    ["COPY", key, "copy"],
    ["RENAME", "copy", key],
    ["HSET", key, NAMES[7], "0.25"],
  ]));
  assert.ok(bytesPerRow(path) <= before * 1.05);
});

Deno.test("a snapshot omits a name that no row has, and its rows rejoin their table", async () => {
  const path = new EnginePath(null, FLAGS);
  const client = new EngineClient(path.engine);
  await client.command(...hsetrows(KEYS, floatColumns([...NAMES, "secret"], KEYS.length)));
  await client.pipeline(
    KEYS.map((key, i) => ["HDEL", key, "secret", NAMES[i % 50], ...i < 599 ? ["x", NAMES[0]] : []]),
  );
  assert.ok(!Buffer.concat(recordsOf(snapshotOf(path))).includes("secret"));
  const loaded = reloaded(path);
  assert.equal(loaded.engine.store.totals().schemas, 1);
  assert.ok(bytesPerRow(loaded) <= bytesPerRow(path) * 1.05);
  assert.ok(await cellsOf(loaded, NAMES) === await cellsOf(path, NAMES));
});

Deno.test("a server that shares no names loads blocks, and writes none", async () => {
  const path = new EnginePath(null, FLAGS);
  await new EngineClient(path.engine).command(...hsetrows(KEYS, floatColumns(NAMES, KEYS.length)));
  const loaded = reloaded(path, false);
  assert.equal(loaded.engine.store.totals().packedRows, 0);
  assert.ok(await cellsOf(loaded, NAMES) === await cellsOf(path, NAMES));
  assert.ok(snapshotBytesOf(loaded) > KEYS.length * NAMES.join("").length);
});
