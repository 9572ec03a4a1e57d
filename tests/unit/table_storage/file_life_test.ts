// What the scheduler does with the tables' files in chosen histories, in simulated time.
import assert from "node:assert/strict";
import { parseFileName } from "../../../src/table_format/file_format.ts";
import { CLAIM_MS } from "../../../src/table_format/manifest.ts";
import { SEED } from "../../support/seed.ts";
import { MB, type TableNode } from "../../support/simulation/simulated_table_node.ts";
import { SimulatedTables } from "../../support/simulation/simulated_tables.ts";

const MINUTE_MS = 60_000;

/** Returns a world in which `users` has had loads of these sizes. */
async function loaded(nodeCount: number, ...sizesMb: number[]): Promise<SimulatedTables> {
  const world = new SimulatedTables(nodeCount, SEED);
  for (const mb of sizesMb) await world.complete(world.load("users", mb * MB));
  await world.run(2000);
  return world;
}

function residentNames({ resident }: TableNode): string[] {
  return [...resident.keys()].map((fileName) => parseFileName(fileName)!.name).sort();
}

function versionsOf(world: SimulatedTables, name: string = "users"): number[] {
  return world.tables.get(name)!.manifest.versions.map(({ number }) => number);
}

function pendingCount({ tables }: SimulatedTables): number {
  return tables.values().flatMap(({ manifest }) => manifest.versions).filter((it) => it.erasedCount)
    .toArray().length;
}

function badCounts(world: SimulatedTables): (number | undefined)[] {
  return world.nodes.map(({ files }) => files.get(world.servedFileOf("users"))?.badCount);
}

async function reasons(world: SimulatedTables): Promise<string[]> {
  return (await world.complete(world.primary.calls.listUnnamed())).map(({ reason }) => reason)
    .sort();
}

Deno.test("a rewrite and a refresh take over their file's memory, and evict nothing", async () => {
  const world = await loaded(1, 40);
  const { primary } = world;
  // The table would not be read in beside these keys, but it stays.
  primary.writeKeys(55 * MB);
  primary.cacheBytes = 5 * MB;
  await world.complete(world.erase("users"));
  await world.complete(primary.calls.rewrite());
  await world.run(1000);
  assert.deepEqual([...primary.resident.keys()], [world.servedFileOf("users")]);
  primary.keyBytes = 0;
  primary.cacheBytes = 60 * MB;
  await world.complete(world.load("users", 41 * MB));
  await world.run(1000);
  assert.deepEqual([...primary.resident.keys()], [world.servedFileOf("users")]);
  assert.deepEqual([primary.cacheBytes, primary.readInCount], [59 * MB, 3]);
});

Deno.test("a version is read in before its switch, if it is the first or memory is free", async () => {
  const world = await loaded(1);
  const { primary } = world;
  primary.cacheBytes = 100 * MB;
  for (const cacheMb of [70, 40]) {
    let wasResident = false;
    const loading = world.load("users", 30 * MB).then(() => {
      wasResident = primary.resident.has(world.servedFileOf("users"));
    });
    await world.complete(loading);
    assert.deepEqual([wasResident, primary.cacheBytes], [true, cacheMb * MB]);
    primary.cacheBytes = 40 * MB;
  }
});

Deno.test("the smaller tables are preferred, and all follow maxmemory", async () => {
  const world = await loaded(1, 70);
  const { primary } = world;
  await world.complete(world.load("small", 3 * MB));
  assert.deepEqual(residentNames(primary), ["small", "users"]);
  await world.complete(world.load("medium", 38 * MB));
  await world.run(2000);
  assert.deepEqual(residentNames(primary), ["medium", "small"]);
  primary.limitBytes = 150 * MB;
  await world.run(2000);
  assert.deepEqual(residentNames(primary), ["medium", "small", "users"]);
  primary.writeKeys(19 * MB);
  primary.limitBytes = 62 * MB;
  await world.run(2000);
  assert.deepEqual(residentNames(primary), ["small"]);
});

Deno.test("a version that keeps giving way rests for longer each time", async () => {
  const world = await loaded(1, 60);
  const { primary } = world;
  for (let second = 0; second < 600; second++) {
    primary.writeKeys(50 * MB);
    primary.keyBytes = 0;
    await world.run(1000);
  }
  // Its rests are 5, 10, 20, 40, 80 and 160 seconds.
  assert.equal(primary.readInCount, 7);
});

Deno.test("a replica takes a version only into the memory that its keys leave", async () => {
  const world = await loaded(2, 40);
  const [, replica] = world.nodes;
  for (const [cacheMb, names] of [[66, ["users"]], [67, []], [64, []], [63, ["users"]]] as const) {
    replica.cacheBytes = cacheMb * MB;
    await world.run(2000);
    assert.deepEqual(residentNames(replica), names, `${cacheMb} MB`);
  }
});

Deno.test("a load drops only versions that no rollback needs, and none beside a backup", async () => {
  const world = await loaded(1, 10, 10, 10);
  const { primary } = world;
  primary.diskBytes = 35 * MB;
  await assert.rejects(world.complete(world.load("users", 16 * MB)), /does not fit on the disk/);
  world.spawn(world.backUp(primary, MINUTE_MS));
  await assert.rejects(world.complete(world.load("users", 10 * MB)), /while a backup is running/);
  assert.deepEqual(versionsOf(world), [1, 2, 3]);
  await world.run(MINUTE_MS);
  await world.complete(world.load("users", 10 * MB));
  assert.deepEqual(versionsOf(world), [2, 3, 4]);
});

Deno.test("a load names a replica's backup, or one that keeps JetStream's space", async () => {
  const world = await loaded(2, 10, 10, 10);
  const [primary, replica] = world.nodes;
  replica.diskBytes = 35 * MB;
  world.spawn(world.backUp(replica, MINUTE_MS));
  await assert.rejects(world.complete(world.load("users", 10 * MB)), /on node 1, .* a backup/);
  await world.run(MINUTE_MS);
  world.streamBytes = 35 * MB;
  world.spawn(world.backUp(primary, MINUTE_MS));
  await assert.rejects(world.complete(world.load("users", 10 * MB)), /: the version .* a backup/);
  assert.deepEqual(versionsOf(world), [1, 2, 3]);
  await world.run(MINUTE_MS);
  await world.complete(world.load("users", 10 * MB));
  assert.deepEqual(versionsOf(world), [2, 3, 4]);
});

Deno.test("each file that no version names has a reason, and goes when that ends", async () => {
  const world = await loaded(1, 1);
  const { primary } = world;
  await world.complete(world.load("items", MB));
  await world.complete(world.load("shops", MB, { isAbandoned: true }));
  world.change(primary, "users", (it) => it, true);
  assert.deepEqual(await reasons(world), [
    "a load is writing it",
    "its table's manifest cannot be read",
  ]);
  await world.run(CLAIM_MS);
  // A backup that is never ended expires too.
  await primary.calls.pinForBackup("lost", 10_000);
  await world.complete(world.command("items", () => null));
  assert.deepEqual(await reasons(world), [
    "a running backup may need it",
    "its table's manifest cannot be read",
  ]);
  await world.run(12_000);
  assert.deepEqual(await reasons(world), ["its table's manifest cannot be read"]);
});

Deno.test("a drop leaves nothing behind of a load or a rewrite that has offered its file", async () => {
  for (const nodeCount of [1, 2]) {
    for (const isLoad of [true, false]) {
      const world = await loaded(nodeCount, 40);
      const { primary } = world;
      await world.complete(world.erase("users"));
      world.spawn(isLoad ? world.load("users", 40 * MB) : primary.calls.rewrite());
      while (primary.readInCount === 1) await world.run(10);
      await world.complete(world.command("users", () => null));
      await world.run(3000);
      assert.deepEqual([...primary.files.keys(), ...primary.resident.keys()], []);
    }
  }
});

Deno.test("a replica logs once that it cannot get an offered file, and gets it later", async () => {
  const world = await loaded(2);
  const [, replica] = world.nodes;
  const loading = world.load("users", 10 * MB);
  while (world.primary.files.size === 0) await world.run(1);
  replica.diskBytes = MB;
  await world.complete(loading);
  await world.run(MINUTE_MS);
  assert.equal(
    replica.log.filter((line) => /cannot download .* does not fit/.test(line)).length,
    1,
  );
  replica.diskBytes = 10 * MB;
  await world.run(2000);
  world.assertFiles();
});

Deno.test("a load fails and leaves nothing if JetStream fills before its upload", async () => {
  const world = await loaded(2, 10);
  const loading = world.load("users", 10 * MB);
  while (world.primary.files.size === 1) await world.run(1);
  world.streamBytes = 15 * MB;
  await assert.rejects(world.complete(loading), /cannot be stored in JetStream/);
  await world.run(2000);
  assert.deepEqual(versionsOf(world), [1]);
  world.assertFiles();
});

Deno.test("a load waits for a long purge whose space it needs, and drops nothing more", async () => {
  const world = await loaded(2, 500, 1, 1);
  world.streamBytes = 510 * MB;
  await world.complete(world.load("users", 400 * MB));
  assert.deepEqual(versionsOf(world), [2, 3, 4]);
});

Deno.test("a replica leaves a long upload to the node that has begun it", async () => {
  const world = await loaded(2);
  world.spawn(world.load("users", 2000 * MB));
  await world.run(CLAIM_MS);
  world.stream.clear();
  await world.run(2 * MINUTE_MS);
  assert.deepEqual(world.nodes.map(({ uploadCount }) => uploadCount), [2, 0]);
  world.assertFiles();
});

Deno.test("a version that is read in ahead stops when a cache takes the memory", async () => {
  const world = await loaded(1, 40);
  const { primary } = world;
  const loading = world.load("users", 40 * MB);
  while (primary.readInCount === 1) await world.run(1);
  primary.cacheBytes = 60 * MB;
  await world.complete(loading);
  await world.run(1000);
  assert.equal(primary.cacheBytes, 60 * MB);
  assert.deepEqual(primary.log, [
    "table 'users': version 1 is resident",
    "table 'users': version 1 is no longer resident, because its file is no longer served",
    "table 'users': version 2 is resident",
  ]);
});

Deno.test("a rewrite in a cluster first fetches an intact copy from JetStream", async () => {
  const world = await loaded(2, 10);
  world.primary.files.get(world.servedFileOf("users"))!.badCount = 1;
  await world.complete(world.erase("users"));
  await world.complete(world.primary.calls.rewrite());
  assert.deepEqual([pendingCount(world), ...badCounts(world)], [0, 0, 0]);
});

Deno.test("a rewrite gets the one intact copy from a replica, although JetStream's is damaged", async () => {
  const world = await loaded(3, 10);
  const fileName = world.servedFileOf("users");
  for (const { files } of world.nodes.slice(0, 2)) files.get(fileName)!.badCount = 1;
  world.stream.get(parseFileName(fileName)!.id)!.badCount = 1;
  await world.complete(world.erase("users"));
  await world.complete(world.primary.calls.rewrite());
  assert.deepEqual([pendingCount(world), ...badCounts(world)], [0, 0, 0, 0]);
});

Deno.test("without an intact copy, a rewrite still removes the erased rows", async () => {
  const world = await loaded(2, 10);
  const fileName = world.servedFileOf("users");
  for (const { files } of world.nodes) files.get(fileName)!.badCount = 1;
  world.stream.get(parseFileName(fileName)!.id)!.badCount = 2;
  await world.complete(world.erase("users"));
  await world.run(2 * MINUTE_MS);
  assert.deepEqual([pendingCount(world), ...badCounts(world)], [0, 1, 1]);
  world.assertFiles();
});

Deno.test("a copy that JetStream has lost is uploaded by a node whose own is intact", async () => {
  const world = await loaded(2, 10);
  world.primary.files.get(world.servedFileOf("users"))!.badCount = 1;
  world.stream.clear();
  await world.run(30_000);
  assert.deepEqual([...world.stream.values()].map(({ badCount }) => badCount), [0]);
  assert.deepEqual(badCounts(world), [0, 0]);
});

Deno.test("a file counts as lost only once no replica has uploaded it", async () => {
  const world = await loaded(2, 10);
  const lostNumber = async (): Promise<number> =>
    (await world.complete(world.primary.calls.list()))[0][4];
  for (const { files } of world.nodes) files.clear();
  world.stream.clear();
  await world.run(30_000);
  assert.equal(await lostNumber(), 0);
  await world.run(MINUTE_MS);
  assert.equal(await lostNumber(), 1);
});

Deno.test("rewrites rest for their work, and not for their waiting", async () => {
  const world = await loaded(1, 90, 90);
  await world.complete(world.erase("users"));
  await world.run(30_000);
  assert.equal(pendingCount(world), 1);
  await world.run(15_000);
  assert.equal(pendingCount(world), 0);
  await world.run(30_000);
  for (let i = 0; i < 60; i++) world.spawn(world.load(`small${i}`, 1000));
  await world.run(5000);
  for (let i = 0; i < 60; i++) world.spawn(world.erase(`small${i}`));
  await world.run(25_000);
  assert.equal(pendingCount(world), 0);
});

Deno.test("the space of one more version suffices for the rewrites of all", async () => {
  const world = await loaded(1, 10, 10, 10);
  world.primary.diskBytes = 40 * MB;
  await world.complete(world.erase("users"));
  await world.complete(world.primary.calls.rewrite());
  assert.equal(pendingCount(world), 0);
});

Deno.test("a rewrite without space is reported once, and repeated when there is some", async () => {
  const world = await loaded(1, 10);
  const { primary } = world;
  primary.diskBytes = 15 * MB;
  await world.complete(world.erase("users"));
  await assert.rejects(world.complete(primary.calls.rewrite()), /version 1 .* keeps erased rows/);
  await world.run(20 * MINUTE_MS);
  assert.equal(
    primary.log.filter((line) => /rewrite failed: .* does not fit/.test(line)).length,
    1,
  );
  primary.diskBytes = 20 * MB;
  await world.run(2000);
  assert.equal(pendingCount(world), 0);
});

Deno.test("the checks of many idle tables are spread out, and reach every file", async () => {
  const world = await loaded(1);
  const { primary } = world;
  for (let i = 0; i < 200; i++) world.spawn(world.load(`small${i}`, 1000));
  await world.run(10_000);
  await world.run(2 * MINUTE_MS);
  assert.ok(primary.scrubbed.size > 50 && primary.scrubbed.size <= 70, `${primary.scrubbed.size}`);
  await world.run(3 * MINUTE_MS);
  assert.equal(primary.scrubbed.size, 200);
});
