// How the writes of a load are spread over time.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { type ClaimClient, LoadClaim } from "../../../../src/cli/tables/load_claim.ts";
import { sleep } from "../../../../src/runtime/sleep.ts";
import { SimulatedTimers } from "../../../support/simulated_timers.ts";

const TURNS_PER_MS = 4;

/** Returns when each write starts, if the writes take these times. */
async function startsOf(
  sparesReaders: boolean,
  durationsMs: readonly number[],
  isBusy = true,
): Promise<number[]> {
  using timers = new SimulatedTimers();
  const starts: number[] = [];
  const client: ClaimClient = {
    async ask(): Promise<number> {
      starts.push(timers.nowMs);
      await sleep(durationsMs[starts.length - 1]);
      return isBusy ? starts.length : 0;
    },
  };
  const claim = new LoadClaim(client, "users", "id", false);
  claim.sparesReaders = sparesReaders;
  const writeAll = async (): Promise<void> => {
    for (const offset of durationsMs.keys()) {
      await claim.write(0, { offset, bytes: new Uint8Array(1) });
    }
    await claim.flush();
  };
  let isDone = false;
  const writing = writeAll().finally(() => {
    isDone = true;
  });
  while (!isDone) {
    for (let turn = 0; turn < TURNS_PER_MS; turn++) await setImmediate();
    timers.advance(1);
  }
  await writing;
  return starts;
}

Deno.test("a load that spares readers sends one write at a time, and rests after a delay", async () => {
  assert.deepEqual(await startsOf(false, [2, 12, 2, 2]), [0, 0, 2, 12]);
  assert.deepEqual(await startsOf(true, [2, 12, 2, 2]), [0, 2, 34, 36]);
});

Deno.test("a load does not rest while the server has no other clients", async () => {
  assert.deepEqual(await startsOf(true, [2, 12, 2, 2], false), [0, 2, 14, 16]);
});
