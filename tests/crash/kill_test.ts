// suite: long
// Servers that are killed at random times under load: acknowledged writes survive the restart.
//
// MAYFLY_CRASH_ROUNDS is the number of rounds (default 15), and MAYFLY_TEST_SEED their seed.

import assert from "node:assert/strict";
import { connect, plain } from "../support/clients/resp_client.ts";
import { RecordedClient } from "../support/clients/recorded_client.ts";
import { startServer } from "../support/servers/server.ts";
import { randomFrom } from "../support/store/store_access.ts";
import { SEED } from "../support/seed.ts";
import { until } from "../support/polling.ts";
import { infoNumber } from "../support/servers/server_numbers.ts";

const ROUNDS = Number(Deno.env.get("MAYFLY_CRASH_ROUNDS") ?? "15");
const CLIENTS = 20;
/**
 * The default interval is 100 ms, and a kill loses less, because writing does not wait for a sync.
 * The rest is a margin for threads that a busy machine does not schedule: the runtime's, the WAL's,
 * and the clients' that record the time of each reply.
 */
const LOSS_MS_MAX = 500;

Deno.test("a killed server keeps every acknowledged write under --fsync always", async () => {
  const clients = await killAgainAndAgain("always", ROUNDS, Infinity);
  const { acknowledged, taken, lost } = sumOf(clients);
  assert.ok(acknowledged > ROUNDS * CLIENTS, `only ${acknowledged} commands were acknowledged`);
  assert.ok(taken + lost > 0, "no kill fell between a command and its answer");
});

Deno.test("a killed server loses at most one interval under --fsync interval", async () => {
  const rounds = Math.max(5, Math.ceil(ROUNDS / 5));
  const clients = await killAgainAndAgain("interval", rounds, LOSS_MS_MAX);
  assert.ok(sumOf(clients).acknowledged > rounds * CLIENTS, JSON.stringify(sumOf(clients)));
});

/**
 * Writes that were acknowledged at least `lossMsMax` before a kill must survive. Infinity means all
 * acknowledged writes.
 */
async function killAgainAndAgain(
  fsync: string,
  rounds: number,
  lossMsMax: number,
): Promise<RecordedClient[]> {
  console.log(`seed ${SEED}, ${rounds} rounds`);
  const random = randomFrom(SEED), dataDir = await Deno.makeTempDir();
  const clients = Array.from(
    { length: CLIENTS },
    (_, i) => new RecordedClient(`c${i}`, i % 3, randomFrom(SEED + i)),
  );
  let mustHoldUntilMs = Infinity, shortestLossMs = Infinity;
  try {
    for (let round = 0; round <= rounds; round++) {
      const server = await startServer({
        workers: 1 + random.below(2),
        flags: ["--persistence", "on", "--fsync", fsync, "--data-dir", dataDir],
      });
      try {
        using witness = await connect(server.port);
        for (const client of clients) await client.verify(witness, mustHoldUntilMs);
        if (round === rounds) break;
        const enough = sumOf(clients).acknowledged + CLIENTS;
        const loads = clients.map((client) => client.run(server.port).then(() => null, String));
        let hasClientEnded = false;
        void Promise.race(loads).then(() => hasClientEnded = true);
        await until("the load runs", () => hasClientEnded || sumOf(clients).acknowledged > enough);
        // One server in four is killed during a snapshot.
        if (round % 4 === 1) {
          // A snapshot may already be running, because a prefilled segment counts with its full
          // size.
          const saving = String(plain(await witness.command("BGSAVE")));
          assert.match(saving, /^\+|already in progress/);
        }
        await pause(20 + random.below(350));
        if (lossMsMax !== Infinity) {
          mustHoldUntilMs = performance.now();
          // A stalled disk delays the kill. The first sync may have begun before this moment.
          const syncs = () => infoNumber(witness, "log_syncs"), before = await syncs();
          await pause(lossMsMax);
          await until("two syncs have ended", syncs, (count) => count >= before + 2);
          shortestLossMs = Math.min(shortestLossMs, performance.now() - mustHoldUntilMs);
        }
        await server.kill();
        const problems = (await Promise.all(loads)).filter((each) => each !== null);
        assert.deepEqual(problems, [], "clients met this");
      } catch (error) {
        const text = (error as Error).message;
        throw new Error(`round ${round} of seed ${SEED}: ${text}\n${server.output().stderr}`);
      } finally {
        await server.kill();
      }
    }
  } finally {
    await Deno.remove(dataDir, { recursive: true });
  }
  assert.ok(shortestLossMs <= 3 * lossMsMax, `two syncs always took ${shortestLossMs} ms or more`);
  console.log(JSON.stringify(sumOf(clients)));
  return clients;
}

function sumOf(clients: readonly RecordedClient[]) {
  const sum = { acknowledged: 0, taken: 0, lost: 0 };
  for (const { acknowledged, open } of clients) {
    sum.acknowledged += acknowledged;
    sum.taken += open.taken;
    sum.lost += open.lost;
  }
  return sum;
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
