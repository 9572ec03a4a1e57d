// Swaps a real server's model between runs of one job, and compares with its direct answers.
import assert from "node:assert/strict";
import type { ProxyClient } from "../proxy_client.ts";

export interface Job {
  readonly path: string;
  request(index: number): object;
  /** The field of an answer that depends on the model. */
  readonly field: string;
}

const REQUESTS = 50;

/** Runs the job twice before the swap and twice after it. Each second run must only hit. */
export async function assertSwapRetires(
  proxy: ProxyClient,
  { path, request, field }: Job,
  swap: () => Promise<unknown>,
): Promise<void> {
  const run = async (headers = {}) => {
    const result = { hitCount: 0, outputs: [] as unknown[] };
    for (let i = 0; i < REQUESTS; i++) {
      const { cache, text } = await proxy.post(path, request(i), headers);
      result.hitCount += Number(cache === "hit");
      result.outputs.push(JSON.parse(text)[field]);
    }
    return result;
  };
  const { outputs: old } = await run();
  assert.deepEqual(await run(), { hitCount: REQUESTS, outputs: old });
  await swap();
  const first = await run(), { outputs } = await run({ "cache-control": "no-store" });
  assert.notDeepEqual(outputs, old);
  assert.deepEqual(
    [first, await run()],
    [{ hitCount: 0, outputs }, { hitCount: REQUESTS, outputs }],
  );
}
