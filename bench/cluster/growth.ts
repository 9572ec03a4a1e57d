// Measures slot migrations under write load: adding groups, and moving one large hash.
import { Cluster } from "ioredis";
import { ask, untilReply } from "../../tests/support/servers/node_group.ts";
import type { ClusterProcesses } from "../../tools/cluster/cluster_processes.ts";
import { numberedKey, sendRequests } from "../peers/load/request_loader.ts";

const WRITERS = 8;
const VALUE = "x".repeat(64);
/** This key hashes to slot 0. */
const HASH = "{06S}large";
const FIELDS_PER_REQUEST = 100;
/** Time for clients to connect and warm up before the measurement starts. */
const WARM_MS = 1000;

type Write = (client: Cluster, index: number) => Promise<unknown>;

/** `ports` has one node of each of three groups. The first still owns all slots. */
export async function growUnderLoad(
  processes: ClusterProcesses,
  ports: readonly number[],
  keys: number,
): Promise<void> {
  const port = ports[0]!, sizes = () => Promise.all(ports.map((port) => ask({ port }, "DBSIZE")));
  await load(port, keys, (i) => ["SET", numberedKey("key", i), VALUE]);
  printHeader();
  for (const group of [2, 3]) {
    const write: Write = (client, i) => client.set(numberedKey("key", i % keys), VALUE);
    const row = await underLoad(port, write, () => processes.addGroups([group]));
    const held = await sizes() as number[], total = held.reduce((sum, count) => sum + count);
    if (total !== keys) throw new Error(`the groups hold ${total} of ${keys} keys`);
    console.log(`| add-group ${group}, ${keys} keys | ${held[group - 1]} keys | ${row}`);
  }
}

/** `ports` has one node of each of two groups. The first still owns all slots. */
export async function moveHashUnderLoad(ports: readonly number[], fields: number): Promise<void> {
  const [source, target] = ports.map((port) => ({ port }));
  const requests = Math.ceil(fields / FIELDS_PER_REQUEST), count = requests * FIELDS_PER_REQUEST;
  await load(source!.port, requests, (request) => {
    const pairOf = (_: unknown, i: number) => [`field:${request * FIELDS_PER_REQUEST + i}`, "1"];
    return ["HSET", HASH, ...Array.from({ length: FIELDS_PER_REQUEST }, pairOf).flat()];
  });
  const give = async (slot: number, kept: string) => {
    await untilReply(source!, /^\+OK$/, "CLUSTER", "GIVE", "2", `${slot}`);
    await untilReply(source!, new RegExp(`^owned,${kept},\\d+,\\d+$`), "CLUSTER", "SLOTSTATES");
  };
  // Move one slot first, because clients know only the groups that have a slot.
  await give(16_383, "0-16382");
  const write: Write = (client, i) => client.hset(HASH, `field:${i % count}`, i);
  const row = await underLoad(source!.port, write, () => give(0, "1-16382"));
  const moved = await ask(target!, "HLEN", HASH);
  if (moved !== count) throw new Error(`the hash has ${moved} of ${count} fields`);
  printHeader();
  console.log(`| one hash | ${count} fields | ${row}`);
}

function printHeader(): void {
  console.log(
    "\n| migration | moved | seconds | writes meanwhile | p99, ms | worst, ms | errors |",
  );
  console.log("|---|---|---|---|---|---|---|");
}

/**
 * Loads data at consistency level ONE, because a single connection would otherwise spend most of
 * its time waiting for commits.
 */
async function load(port: number, count: number, wordsOf: (index: number) => string[]) {
  const opening = ["CLIENT", "CONSISTENCY", "ONE"];
  await sendRequests(port, count + 1, (i) => i === 0 ? opening : wordsOf(i - 1));
  // Commits the data, and keeps the snapshot that is now due out of the measurement.
  await ask({ port }, "SAVE");
}

/** Runs `migrate` while clients write at QUORUM. Returns the remaining cells of the table row. */
async function underLoad(
  port: number,
  write: Write,
  migrate: () => Promise<unknown>,
): Promise<string> {
  const client = new Cluster([{ host: "127.0.0.1", port }]);
  const errors: string[] = [], times: number[] = [];
  client.on("error", (error) => errors.push(error.message));
  let isOver = false, next = 0;
  const writers = Array.from({ length: WRITERS }, async () => {
    while (!isOver) {
      const startMs = performance.now();
      await write(client, next++).catch((error) => errors.push(error.message));
      times.push(performance.now() - startMs);
    }
  });
  await new Promise((resolve) => setTimeout(resolve, WARM_MS));
  // Otherwise the first redirected write would include the client's handshake.
  await Promise.all(client.nodes("master").map((node) => node.ping()));
  times.length = 0;
  const startMs = performance.now();
  await migrate().finally(() => isOver = true);
  const seconds = (performance.now() - startMs) / 1000;
  await Promise.all(writers);
  client.disconnect();
  times.sort((a, b) => a - b);
  const [p99, worst] = [times[Math.floor(times.length * 0.99)]!, times.at(-1)!].map(Math.round);
  const failed = errors.length === 0 ? "0" : `${errors.length}: ${errors[0]}`;
  return `${seconds.toFixed(1)} | ${times.length} | ${p99} | ${worst} | ${failed} |`;
}
