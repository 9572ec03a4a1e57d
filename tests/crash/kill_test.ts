// suite: long
// Servers that are killed at random times under load: acknowledged writes survive the restart.
//
// MAYFLY_CRASH_ROUNDS is the number of rounds per policy, and MAYFLY_TEST_SEED their seed.

import assert from "node:assert/strict";
import { connect, plain } from "../support/clients/resp_client.ts";
import { RecordedClient } from "../support/clients/recorded_client.ts";
import { startServer } from "../support/servers/server.ts";
import { randomFrom } from "../support/store/store_access.ts";
import { SEED } from "../support/seed.ts";
import { until } from "../support/polling.ts";

const ROUNDS = Number(Deno.env.get("MAYFLY_CRASH_ROUNDS") ?? "10");
const CLIENTS = 20;

for (const fsync of ["always", "interval"]) {
  Deno.test(`a killed server keeps every acknowledged write under --fsync ${fsync}`, async () => {
    const { acknowledged, taken, lost } = sumOf(await killAgainAndAgain(fsync, ROUNDS));
    assert.ok(acknowledged > ROUNDS * CLIENTS, `only ${acknowledged} commands were acknowledged`);
    assert.ok(taken + lost > 0, "no kill fell between a command and its answer");
  });
}

async function killAgainAndAgain(fsync: string, rounds: number): Promise<RecordedClient[]> {
  console.log(`seed ${SEED}, ${rounds} rounds`);
  const random = randomFrom(SEED), dataDir = await Deno.makeTempDir();
  const clients = Array.from(
    { length: CLIENTS },
    (_, i) => new RecordedClient(`c${i}`, i % 3, randomFrom(SEED + i)),
  );
  try {
    for (let round = 0; round <= rounds; round++) {
      const server = await startServer({
        workers: 1 + random.below(2),
        flags: ["--persistence", "on", "--fsync", fsync, "--data-dir", dataDir],
      });
      try {
        using witness = await connect(server.port);
        for (const client of clients) await client.verify(witness);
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
