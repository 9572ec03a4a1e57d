// Adds a third group to two under write load, and measures the migration and its effect on clients.
import { Cluster } from "ioredis";
import { connect, ErrorReply, plain } from "../../tests/support/resp_client.ts";
import type { ClusterProcesses } from "../../tools/cluster_processes.ts";
import { numberedKey, sendRequests } from "../peers/request_loader.ts";

const WRITERS = 8;
const VALUE = "x".repeat(64);
const SLOTS = 16_384;
const LOOK_MS = 50;

async function keysOf(port: number): Promise<number> {
  const client = await connect(port);
  const count = Number(plain(await client.command("DBSIZE")));
  client.close();
  return count;
}

/** A node accepts connections before it becomes primary. */
async function untilPrimary(port: number): Promise<void> {
  const client = await connect(port);
  while (await client.command("SET", numberedKey("key", 0), VALUE) instanceof ErrorReply) {
    await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
  }
  client.close();
}

/** `ports` has one node of each group. The first still owns all slots. */
export async function growUnderLoad(
  processes: ClusterProcesses,
  ports: readonly number[],
  keys: number,
): Promise<void> {
  await untilPrimary(ports[0]!);
  await sendRequests(ports[0]!, keys, (i) => ["SET", numberedKey("key", i), VALUE]);
  await processes.addGroups([2]);
  const client = new Cluster([{ host: "127.0.0.1", port: ports[0]! }]), errors: string[] = [];
  client.on("error", (error) => errors.push(error.message));
  const times: number[] = [];
  let isOver = false;
  const writers = Array.from({ length: WRITERS }, async (_, writer) => {
    for (let i = writer; !isOver; i = (i + WRITERS) % keys) {
      const beganMs = performance.now();
      await client.set(numberedKey("key", i), VALUE).catch((error) => errors.push(error.message));
      times.push(performance.now() - beganMs);
    }
  });
  const beganMs = performance.now(), said = await processes.addGroups([3]);
  const seconds = (performance.now() - beganMs) / 1000;
  isOver = true;
  await Promise.all(writers);
  client.disconnect();
  const moved = Number(/^(\d+) slots have moved/m.exec(said)?.[1]), there = await keysOf(ports[2]!);
  const held = await Promise.all(ports.map(keysOf));
  const kept = held.reduce((sum, count) => sum + count, 0);
  times.sort((a, b) => a - b);
  const [p99, worst] = [times[Math.floor(times.length * 0.99)]!, times.at(-1)!];
  console.log(`\nAdding a third group to two that hold ${keys} keys:\n`);
  console.log(`| | |
|---|---|
| slots that moved | ${(100 * moved / SLOTS).toFixed(1)} % |
| keys that moved | ${there} in ${seconds.toFixed(1)} s: ${
    (seconds * 100_000 / there).toFixed(1)
  } s for 100,000 |
| writes meanwhile | ${times.length}, p99 ${p99.toFixed(1)} ms, worst ${worst.toFixed(0)} ms |
| errors that clients saw | ${errors.length}${errors.length === 0 ? "" : `: ${errors[0]}`} |
| keys afterwards | ${kept} |`);
}
