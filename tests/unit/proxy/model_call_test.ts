// What the headers of a miss say about a large answer that arrives before any timer can fire.
import assert from "node:assert/strict";
import {
  type CallHead,
  type CallRequest,
  ModelCall,
} from "../../../src/proxy/answers/model_call.ts";
import { sourceOf } from "../../../src/proxy/body_source.ts";
import { BufferBudget } from "../../../src/proxy/buffer_budget.ts";
import { BUFFERED_BYTES_MAX, CACHED_BYTES_MAX } from "../../../src/proxy/proxy_limits.ts";
import type { ProxyParts } from "../../../src/proxy/proxy_parts.ts";
import { COUNTER } from "../../../src/telemetry/metrics.ts";

const CASES = [[3 * 2 ** 20, "; stored"], [CACHED_BYTES_MAX + 1, "; detail=size"]] as const;

for (const [lengthBytes, storing] of CASES) {
  Deno.test(`ModelCall reports "${storing}" for a prompt answer of ${lengthBytes} bytes`, async () => {
    const body = sourceOf([new Uint8Array(lengthBytes)]);
    const parts = {
      budget: new BufferBudget(new Float64Array(COUNTER.proxyBytesNow + 1), BUFFERED_BYTES_MAX),
      newClaims: () => ({ wait: () => "claimed", store: () => 1, release() {} }),
      upstream: { send: () => ({ status: 200, headers: [], body }) },
      statistics: { add() {}, notStored() {}, saved() {} },
      logError: assert.ifError,
    } as unknown as ProxyParts;
    const request = {
      key: "k",
      isListed: true,
      upstream: { headers: [] },
    } as unknown as CallRequest;
    const call = new ModelCall(parts, request, new Uint8Array(0), () => {});
    const reader = call.addReader();
    assert.equal((await call.result as CallHead).storing, storing);
    let readBytes = 0;
    for (let piece; (piece = await reader.read()) !== null;) readBytes += piece.length;
    reader.close();
    assert.equal(readBytes, lengthBytes);
  });
}
