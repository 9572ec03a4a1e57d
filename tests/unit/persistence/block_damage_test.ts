// suite: long
// Blocks that are damaged in spite of their checksum, and blocks that a migration slices.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { sliceEffects } from "../../../src/cluster/migration/effect_slices.ts";
import { KEY_BYTES_BOUND } from "../../../src/limits.ts";
import { EntryLoader } from "../../../src/persistence/entry_loader.ts";
import { DirectoryWriter } from "../../../src/wal/files/directory_writer.ts";
import { recover } from "../../../src/wal/recovery/recovery.ts";
import { floatColumns, hsetrows, numbered } from "../../support/data/row_commands.ts";
import { encodeCommands, EngineClient } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { recordsOf, snapshotOf } from "../../support/engine/engine_snapshots.ts";
import { SERVER_ID } from "../../support/engine/log_maker.ts";
import { ByteDisk } from "../../support/faults/byte_disk.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";

const KEYS = numbered("k", 60);
const NAMES = numbered("feature_", 4);
const FLAGS = ["--maxmemory", "8mb"];
const READS = encodeCommands(KEYS.flatMap((key) => [
  ["HGETALL", key],
  ["PEXPIRETIME", key],
  ["HPEXPIRETIME", key, "FIELDS", "4", ...NAMES],
]));

const source = new EnginePath(null, FLAGS);
const target = new EnginePath(null, FLAGS, { clock: source.clock });
const client = new EngineClient(source.engine);
await client.command(...hsetrows(KEYS, floatColumns(NAMES, KEYS.length)));
await client.pipeline([
  ["DEL", ...KEYS.slice(30, 50)],
  ["HDEL", "k55", NAMES[0]],
  ["HSET", "k55", NAMES[0], "reordered"],
  ["HDEL", "k56", NAMES[1]],
  ["HEXPIRE", "k57", "100", "FIELDS", "1", NAMES[2]],
  ["HSET", "k58", NAMES[3], "t".repeat(260)],
  ["EXPIRE", "k59", "100"],
]);
const effects = Buffer.concat(recordsOf(snapshotOf(source, { part: { has: () => true } })));

/** Returns whether the records were accepted. */
function load(records: readonly Uint8Array[]): boolean {
  const { store } = target.engine;
  store.flush(-1);
  const disk = new ByteDisk();
  const writer = new DirectoryWriter({ disk, serverId: SERVER_ID });
  writer.beginLog(1);
  for (const record of records) writer.record(record);
  writer.finish();
  return "ok" in recover(disk, new EntryLoader(store, KEY_BYTES_BOUND));
}

function rowsOf({ engine }: EnginePath): Promise<Uint8Array> {
  return new EngineClient(engine).send(READS);
}

Deno.test("a block with any damaged byte is refused, or gives well-formed hashes", async () => {
  let refusedCount = 0;
  for (let at = 0; at < effects.length; at++) {
    const damaged = Uint8Array.from(effects);
    damaged[at] ^= 1 << at % 8;
    if (!load([damaged])) refusedCount++;
    checkInvariants(target.engine.store);
    await rowsOf(target);
  }
  assert.ok(refusedCount > 100, `${refusedCount} were refused`);
});

Deno.test("the slices of a block load as the whole does", async () => {
  const slices = [...sliceEffects(effects, () => 1)].map((pieces) => Buffer.concat(pieces));
  assert.ok(slices.length > 3);
  assert.ok(load(slices));
  assert.deepEqual(await rowsOf(target), await rowsOf(source));
});
