// The load generator's closed loop: each connection sends a batch and waits for its replies.
import { runClosedLoop } from "../../../src/cli/client/closed_loop.ts";
import { loadResult, openConnections } from "./load_connection.ts";
import type { LoadResult, LoadSpec } from "./load_generator.ts";
import { keyPicker, ManyGetWriter, RequestWriter } from "./requests.ts";
import { LatencyHistogram } from "../report/statistics.ts";

/** Runs the warm-up and then the measurement. Each request is recorded with its batch's latency. */
export async function runClosed(spec: LoadSpec): Promise<LoadResult> {
  const connections = await openConnections(spec);
  const histogram = new LatencyHistogram();
  const recordFromMs = performance.now() + spec.warmSeconds * 1000;
  const endMs = recordFromMs + spec.seconds * 1000;
  let operationsTotal = 0;
  let lastMs = recordFromMs;

  await runClosedLoop(connections, (index) => {
    const fill = batchWriter(spec, 0x9e3779b9 + index * 7919);
    return {
      replyCount: spec.pipeline + (spec.closing === undefined ? 0 : 1),
      next: (nowMs) => nowMs < endMs ? fill() : null,
      onReplies: (sentAtMs, nowMs) => {
        operationsTotal += spec.pipeline;
        if (sentAtMs < recordFromMs) return;
        histogram.record((nowMs - sentAtMs) * 1000, spec.pipeline);
        lastMs = nowMs;
      },
    };
  });
  return loadResult(connections, histogram, {
    operationsTotal,
    seconds: (lastMs - recordFromMs) / 1000,
    stalled: 0,
    late: 0,
    latencyUsP99Warm: 0,
  });
}

// Returns a function that encodes the next batch. It reuses one buffer, which is safe because the
// previous batch has been answered by then.
function batchWriter(spec: LoadSpec, seed: number): () => Uint8Array {
  const nextKey = keyPicker(seed, spec.keyCount);
  if (spec.keysPerGet > 1) {
    const many = new ManyGetWriter(spec.protocol, spec.keysPerGet, spec.keyBytes);
    const buffer = new Uint8Array(many.requestBytes * spec.pipeline);
    return () => {
      for (let i = 0, at = 0; i < spec.pipeline; i++) at = many.write(buffer, at, nextKey);
      return buffer;
    };
  }
  const writer = new RequestWriter(spec.protocol, spec.keyBytes, spec.valueBytes);
  const nextPercent = keyPicker(seed ^ 0x5bd1e995, 100);
  const closing = new TextEncoder().encode(spec.closing ?? "");
  const buffer = new Uint8Array(writer.requestBytesMax * spec.pipeline + closing.length);
  return () => {
    let at = 0;
    for (let i = 0; i < spec.pipeline; i++) {
      at = nextPercent() < spec.setPercent
        ? writer.writeSet(buffer, at, nextKey())
        : writer.writeGet(buffer, at, nextKey());
    }
    buffer.set(closing, at);
    return buffer.subarray(0, at + closing.length);
  };
}
