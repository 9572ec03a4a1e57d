// Random histories of the tables' files, on one server and in a shard group. The simulation asserts that no
// named file is deleted, and that no intact copy is replaced by a damaged one.
import assert from "node:assert/strict";
import { parseFileName } from "../../../src/table_format/file_format.ts";
import { servedVersion, totalBytesOf } from "../../../src/table_format/manifest.ts";
import { SEED } from "../../support/seed.ts";
import { MB } from "../../support/simulation/simulated_table_node.ts";
import { namedFiles, SimulatedTables } from "../../support/simulation/simulated_tables.ts";

const HISTORIES = Number(Deno.env.get("MAYFLY_SIM_HISTORIES") ?? 12);
const STEPS = 80;
const STEP_MS_MAX = 8000;
const NAMES = ["users", "items", "shops"];
/** It covers the longest wait for a retry, and the rewrites that follow. */
const HEAL_MS = 900_000;
const QUIET_MS = 120_000;

function takeStep(world: SimulatedTables): void {
  const { random, primary, liveNodes, nodes } = world;
  const name = NAMES[random(NAMES.length)];
  const node = liveNodes[random(liveNodes.length)];
  const bytes = (5 + random(40)) * MB;
  const named = [...namedFiles(world.tables)];
  const fileName = named[random(named.length)];
  const load = (): void => world.spawn(world.load(name, bytes));
  const erase = (): void => world.spawn(world.erase(name));
  const steps: (() => void)[] = [
    load,
    load,
    erase,
    erase,
    () => world.spawn(world.load(name, bytes, { isUpdate: true })),
    () =>
      world.spawn(world.load(name, bytes, random(2) ? { isStaged: true } : { isAbandoned: true })),
    () => world.spawn(world.switchTo(name, random(3))),
    () => random(4) === 0 && world.spawn(world.command(name, () => null)),
    () => world.spawn(world.backUp(node, 2000 + random(60_000))),
    () => random(3) === 0 && world.spawn(primary.calls.rewrite()),
    () => {
      const file = node.files.get(fileName);
      if (file?.isFinished) file.badCount++;
      if (file?.isFinished && random(2)) world.spawn(node.calls.noteBadPage(fileName));
    },
    () => {
      node.diskBytes = random(2)
        ? Infinity
        : totalBytesOf([...node.files.values()]) + random(30) * MB;
    },
    () => {
      for (const each of nodes) each.writeKeys(bytes - each.keyBytes);
      primary.cacheBytes += Math.max(0, primary.freeBytes);
    },
    () => {
      const isGarbled = world.tables.get(name)?.isGarbled;
      if (isGarbled !== undefined) {
        world.change(primary, name, (it) => it, !isGarbled && random(3) === 0);
      }
    },
    () => {
      if (liveNodes.length === nodes.length) world.crash(node);
      if (!world.isCluster) node.start();
    },
    () => nodes.find(({ life }) => life === null)?.start(),
    () => world.isCluster && random(2) && world.elect(node),
    () => {
      // NATS loses a copy that every node has.
      if (!nodes.every(({ files }) => files.get(fileName)?.isFinished)) return;
      world.stream.delete(parseFileName(fileName)!.id);
    },
  ];
  steps[random(steps.length)]();
}

async function heal(world: SimulatedTables): Promise<void> {
  for (const node of world.nodes) {
    node.diskBytes = Infinity;
    if (node.life === null) node.start();
  }
  for (const name of world.tables.keys()) world.change(world.primary, name, (it) => it, false);
  await world.run(STEP_MS_MAX);
  world.hasFaults = false;
  await world.run(HEAL_MS);
}

async function runHistory(nodeCount: number, seed: number): Promise<void> {
  const world = new SimulatedTables(nodeCount, seed);
  const { nodes } = world;
  world.hasFaults = true;
  for (let step = 0; step < STEPS; step++) {
    takeStep(world);
    await world.run(world.random(STEP_MS_MAX));
  }
  await heal(world);
  world.assertFiles();
  const manifests = Array.from(world.tables.values(), ({ manifest }) => manifest);
  assert.deepEqual(
    manifests.flatMap(({ versions }) => versions).filter((it) => it.erasedCount),
    [],
  );

  const { primary } = world;
  const served = manifests.flatMap((manifest) => servedVersion(manifest) ?? []);
  if (primary.keyBytes + totalBytesOf(served) <= 0.9 * primary.limitBytes) {
    assert.equal(primary.resident.size, served.length, "a version that fits is not resident");
  }
  const residence = (): unknown => nodes.map((it) => [it.readInCount, ...it.resident.keys()]);
  const before = residence();
  await world.run(QUIET_MS);
  assert.deepEqual(residence(), before, "the residence flaps");
}

for (const [place, nodeCount] of [["on one server", 1], ["in a shard group", 3]] as const) {
  Deno.test(`the files follow their manifests through random histories ${place}`, async () => {
    for (let seed = SEED; seed < SEED + HISTORIES; seed++) {
      await runHistory(nodeCount, seed).catch((cause) => {
        throw new Error(`the history with the seed ${seed} has failed`, { cause });
      });
    }
  });
}
