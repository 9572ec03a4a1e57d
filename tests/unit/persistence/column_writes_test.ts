// suite: long
// HSETROWS has the effect of HSET with text, whatever else happens to the rows, and after a restart.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { PackingSchedule } from "../../../src/store/store.ts";
import { plain } from "../../support/clients/reply_parser.ts";
import {
  type Cell,
  type Column,
  type ColumnType,
  fieldList,
  hmatrix,
  hrows,
  hsetrows,
  numbered,
} from "../../support/data/row_commands.ts";
import { encodeCommands, EngineClient } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { loadInto, snapshotOf } from "../../support/engine/engine_snapshots.ts";
import { LoggedPath } from "../../support/engine/logged_path.ts";
import fc from "../../support/seeded_fast_check.ts";
import { type Random, randomFrom } from "../../support/store/store_access.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";
import { FLAGS, restart, RING_BYTES } from "./restarts.ts";

const RUNS = 15;
const STEPS = 30;
const KEYS = numbered("row:", 40);
const NAMES = numbered("feature_number_", 12);
const TYPES: readonly ColumnType[] = ["FP32", "FP32", "FP64", "INT64", "BYTES"];
/** Around the marks of a row's cells, and the limit of a packed text. */
const TEXT_LENGTHS = [0, 4, 8, 251, 252, 253, 254, 255, 256, 4096, 4097];
const SPECIAL_FLOATS = [0, -0, NaN, Infinity, -Infinity, 1e-45, 3e38, 17, 1e21];

function pick<T>(random: Random, items: readonly T[]): T {
  return items[random.below(items.length)];
}

function some(random: Random, items: readonly string[]): string[] {
  const percent = pick(random, [10, 60, 100, 100]);
  const chosen = items.filter(() => random.below(100) < percent);
  if (random.below(4) === 0) chosen.reverse();
  return random.below(4) === 0 || chosen.length === 0 ? [...chosen, pick(random, items)] : chosen;
}

function randomText(random: Random): string {
  return random.below(12) === 0 ? "t".repeat(pick(random, TEXT_LENGTHS)) : `${random.below(999)}`;
}

function randomCell(random: Random, type: ColumnType): Cell {
  if (type === "BYTES") return random.below(5) === 0 ? null : randomText(random);
  if (type === "INT64") return BigInt(random.below(2000) - 1000) ** BigInt(1 + random.below(6));
  if (random.below(8) === 0) return pick(random, SPECIAL_FLOATS);
  return (random.below(2 ** 30) - 2 ** 29) / 7 * 10 ** (random.below(24) - 18);
}

const server = new LoggedPath(FLAGS, RING_BYTES);
const { clock } = server.path;
const client = new EngineClient(server.path.engine, () => server.write());
const modelPath = new EnginePath(null, FLAGS, { clock });
modelPath.engine.store.sharesNames = false;
const model = new EngineClient(modelPath.engine);
const loaded = new EnginePath(null, FLAGS, { clock });

/** Floats get their digits from a hash that is not packed. Other tests check these digits. */
async function textOf(type: ColumnType, cell: Cell): Promise<string> {
  if (typeof cell !== "number") return `${cell}`;
  const replies = await model.pipeline([
    hsetrows(["text"], [["f", type, [cell]]]),
    ["HGETDEL", "text", "FIELDS", "1", "f"],
  ]);
  return `${plain(replies[1])}`;
}

async function writeColumns(random: Random): Promise<void> {
  const keys = some(random, KEYS);
  const types = pick(random, [TYPES, TYPES, ["FP32"] as const]);
  const columns = [...new Set(some(random, NAMES))].map((name): Column => {
    const type = pick(random, types);
    return [name, type, keys.map(() => randomCell(random, type))];
  });
  const options = pick(random, [[], [], ["REPLACE"], ["EX", "3"], ["REPLACE", "EX", "9"]]);
  assert.equal(await client.command(...hsetrows(keys, columns, ...options)), keys.length);
  for (const [row, key] of keys.entries()) {
    const sets = options.includes("REPLACE") ? [["DEL", key]] : [];
    const deletions = [];
    for (const [name, type, cells] of columns) {
      if (cells[row] === null) deletions.push(["HDEL", key, name]);
      else sets.push(["HSET", key, name, await textOf(type, cells[row])]);
    }
    const expiry = options.includes("EX") ? [["EXPIRE", key, options.at(-1)!]] : [];
    await model.pipeline([...sets, ...deletions, ...expiry]);
  }
}

function otherChanges(random: Random): string[][] {
  const names = some(random, NAMES);
  const [name] = names;
  const pairs = (): string[] => names.flatMap((each) => [each, randomText(random)]);
  const change = pick<(key: string) => string[]>(random, [
    (key) => ["HSET", key, ...pairs()],
    (key) => ["HSET", key, name, randomText(random)],
    (key) => ["HSETNX", key, name, "1"],
    (key) => ["HSETEX", key, "EX", "2", "FIELDS", `${names.length}`, ...pairs()],
    (key) => ["HDEL", key, ...names.slice(0, 3)],
    (key) => ["HGETDEL", key, ...fieldList(names.slice(0, 2))],
    (key) => ["HGETEX", key, "PERSIST", ...fieldList(names)],
    (key) => ["HEXPIRE", key, `${1 + random.below(4)}`, ...fieldList(names)],
    (key) => ["HINCRBY", key, name, "1"],
    (key) => ["HINCRBYFLOAT", key, name, "0.5"],
    (key) => ["COPY", key, pick(random, KEYS), "REPLACE"],
    (key) => ["RENAME", key, pick(random, KEYS)],
    (key) => ["EXPIRE", key, "5"],
    (key) => ["PERSIST", key],
  ]);
  return some(random, KEYS).map(change);
}

async function contentsOf({ engine }: EnginePath, hasOrder: boolean = true): Promise<unknown> {
  // A hash whose fields have all expired keeps its own TTL until it is swept.
  for (const shard of engine.store.shards) engine.store.sweepAll(shard, clock.nowMs);
  checkInvariants(engine.store);
  const reads = KEYS.flatMap((key) => [
    hasOrder ? ["HGETALL", key] : ["HLEN", key],
    ["HMGET", key, ...NAMES],
    hasOrder ? ["HSCAN", key, "0", "COUNT", "100"] : ["TYPE", key],
    ["HPEXPIRETIME", key, ...fieldList(NAMES)],
    ["PEXPIRETIME", key],
    hasOrder ? ["DUMP", key] : ["EXISTS", key],
    ["HGET", key, NAMES[3]],
    ["HSTRLEN", key, NAMES[5]],
  ]);
  const matrices = ["FP32 TEXT", "FP64 TEXT", "FP32 FEAST"].map((as) => hmatrix(KEYS, NAMES, as));
  const request = encodeCommands([...reads, ...matrices, hrows(KEYS, NAMES)]);
  return Buffer.from(await new EngineClient(engine).send(request)).toString("latin1").split("*");
}

async function checkHistory(seed: number): Promise<void> {
  const random = randomFrom(seed);
  const ages = random.below(2) === 0;
  for (const each of [client, model]) await each.command("FLUSHALL");
  for (let step = 0; step < STEPS; step++) {
    if (random.below(2) === 0) await writeColumns(random);
    else {
      const changes = otherChanges(random);
      assert.deepEqual(plain(await client.pipeline(changes)), plain(await model.pipeline(changes)));
    }
    server.sync();
    const event = random.below(15);
    if (event === 0) server.compact();
    else if (event === 1) new PackingSchedule(server.path.engine.store).packIfDue(1, true);
    else if (event < 5 && ages) clock.advance(1000);
    if (step % 10 !== 9) continue;
    const expected = await contentsOf(modelPath);
    assert.deepEqual(await contentsOf(server.path), expected);
    // A field that has expired and was set again returns to its old place when the WAL is replayed.
    assert.deepEqual(await contentsOf(restart(server), !ages), await contentsOf(modelPath, !ages));
    loaded.engine.store.flush(-1);
    loadInto(loaded.engine.store, snapshotOf(server.path));
    assert.deepEqual(await contentsOf(loaded), expected);
  }
}

Deno.test("no reply depends on whether HSETROWS or HSET wrote a row", async () => {
  await fc.assert(fc.asyncProperty(fc.nat(), checkHistory), { numRuns: RUNS, endOnFailure: true });
});
