// When a node moves to another NATS server.
import assert from "node:assert/strict";
import {
  ELECTION_MS_MAX,
  LOG_SERVER_MS,
  SERVER_ANSWERS,
  SERVER_HAS_LOG,
  SERVER_SILENT,
  ServerWatchdog,
} from "../../../../src/cluster/nats/server_watchdog.ts";

type Probes = (nowMs: number, watchdog: ServerWatchdog) => [own: number, best: number];

/** Fails a request each second until `endMs`. Returns the time and target of the first move. */
async function firstMove(probes: Probes, endMs = 30_000): Promise<unknown> {
  let nowMs = 1000;
  let move: unknown = null;
  const watchdog: ServerWatchdog = new ServerWatchdog({
    survey() {
      nowMs += 500;
      if (nowMs % 1000 === 0 && nowMs <= endMs) watchdog.recordFailure(nowMs - 1000);
      const [own, best] = probes(nowMs, watchdog);
      return Promise.resolve({ own, best, bestServer: "best" });
    },
    moveTo(server) {
      move = [nowMs, server];
    },
  }, () => nowMs);
  watchdog.recordFailure(0);
  await new Promise((resolve) => setTimeout(resolve));
  return move;
}

Deno.test("a frozen server is left after one probe, and a partitioned one after two", async () => {
  assert.deepEqual(await firstMove(() => [SERVER_SILENT, SERVER_ANSWERS]), [1500, "best"]);
  assert.deepEqual(await firstMove(() => [SERVER_ANSWERS, SERVER_HAS_LOG]), [2000, "best"]);
});

Deno.test("a partitioned server is left as soon as the others have a leader", async () => {
  const probes: Probes = (
    nowMs,
  ) => [SERVER_ANSWERS, nowMs < 8000 ? SERVER_ANSWERS : SERVER_HAS_LOG];
  assert.deepEqual(await firstMove(probes), [8000, "best"]);
});

Deno.test("a server is kept during an election, but not for ever", async () => {
  const move = await firstMove(() => [SERVER_ANSWERS, SERVER_ANSWERS]);
  assert.deepEqual(move, [ELECTION_MS_MAX + LOG_SERVER_MS, "best"]);
});

Deno.test("the connection is replaced if the probes do not explain the failures", async () => {
  assert.deepEqual(await firstMove(() => [SERVER_SILENT, SERVER_SILENT]), [LOG_SERVER_MS, null]);
  assert.deepEqual(await firstMove(() => [SERVER_HAS_LOG, SERVER_HAS_LOG]), [
    LOG_SERVER_MS,
    "best",
  ]);
});

Deno.test("a slow server is kept once it delivers a record, or requests stop failing", async () => {
  const delivers: Probes = (_, watchdog) => {
    watchdog.recordSuccess();
    return [SERVER_SILENT, SERVER_HAS_LOG];
  };
  assert.equal(await firstMove(delivers), null);
  assert.equal(await firstMove(() => [SERVER_HAS_LOG, SERVER_HAS_LOG], 4000), null);
});
