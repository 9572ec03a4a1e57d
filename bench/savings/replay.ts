// Sends a trace through one cache, a request at a time, and measures what that costs.
import { setTimeout as sleep } from "node:timers/promises";
import { ServerClock } from "../../tests/support/servers/server_clock.ts";
import { processCpuUs } from "../peers/servers/process_cpu.ts";
import { type Cache, FRESH_MS } from "./caches.ts";
import type { CountingRelay } from "./counting_relay.ts";
import { Progress } from "./progress.ts";
import type { TracedRequest } from "./trace.ts";
import { untilCompacted } from "../peers/servers/compaction.ts";

export interface Workload {
  readonly trace: readonly TracedRequest[];
  readonly relay: CountingRelay;
  readonly model: string;
  readonly modelPid: number | undefined;
  /** Each text's vector in the first replay, which is the direct one. */
  readonly references: Map<string, Float32Array>;
}

/** CPU times are NaN if they cannot be measured. */
export interface Costs {
  readonly inputCount: number;
  readonly modelCpuS: number;
  readonly cacheCpuS: number;
  /** As a fraction of the reference's length. */
  readonly distanceMax: number;
}

/** Caches write after they have answered. They get this time before the clock skips an hour or more. */
const SETTLE_MS = 150;
const HOUR_MS = 3_600_000;

/** Returns whether the trace is so long that the age of entries matters. */
export function needsSimulatedClock(trace: readonly TracedRequest[]): boolean {
  return trace.at(-1)!.atMs - trace[0].atMs >= FRESH_MS;
}

export async function replay(cache: Cache, workload: Workload): Promise<Costs> {
  const { trace, relay, model, modelPid, references } = workload;
  using progress = new Progress(cache.name, trace.length);
  await using stack = new AsyncDisposableStack();
  const folder = stack.adopt(
    Deno.makeTempDirSync(),
    (path) => Deno.remove(path, { recursive: true }),
  );
  const clock = needsSimulatedClock(trace) ? stack.use(new ServerClock()) : undefined;
  const { url, pid, port } = await cache.start({ relay, model, clock, folder, stack });
  const offsetMs = (clock?.nowMs ?? 0) - trace[0].atMs;
  const before = { inputCount: relay.inputCount, model: cpuS(modelPid), cache: cpuS(pid) };
  let distanceMax = 0;
  for (const [index, { atMs, inputs }] of trace.entries()) {
    const skippedMs = clock === undefined ? 0 : Math.max(0, atMs + offsetMs - clock.nowMs);
    if (skippedMs >= HOUR_MS) await sleep(SETTLE_MS);
    clock?.advance(skippedMs);
    const sentAtMs = performance.now();
    for (const [i, vector] of (await embed(url, workload, inputs)).entries()) {
      distanceMax = Math.max(
        distanceMax,
        distance(references.getOrInsert(inputs[i], vector), vector),
      );
    }
    clock?.advance(Math.ceil(performance.now() - sentAtMs));
    progress.update(index + 1);
  }
  await sleep(SETTLE_MS);
  if (port !== undefined) await untilCompacted({ port });
  return {
    inputCount: relay.inputCount - before.inputCount,
    modelCpuS: cpuS(modelPid) - before.model,
    cacheCpuS: pid === undefined ? 0 : cpuS(pid) - before.cache,
    distanceMax,
  };
}

/** Asks for base64, as OpenAI's SDKs do, and also accepts numbers. */
export async function embed(
  url: string,
  { relay, model }: Workload,
  input: readonly string[],
): Promise<Float32Array[]> {
  const response = await fetch(`${url}/v1/embeddings`, {
    method: "POST",
    headers: { "content-type": "application/json", authorization: `Bearer ${relay.key}` },
    body: JSON.stringify({ model, input, encoding_format: "base64" }),
  });
  const text = await response.text();
  const data: { index: number; embedding: string | number[] }[] | undefined =
    response.ok && text.trimStart().startsWith("{") ? JSON.parse(text).data : undefined;
  if (data?.length !== input.length) {
    throw new Error(`Cannot get embeddings: received ${response.status} ${text.slice(0, 300)}`);
  }
  return data.sort((a, b) => a.index - b.index).map(({ embedding }) =>
    typeof embedding === "string"
      ? new Float32Array(Uint8Array.fromBase64(embedding).buffer)
      : Float32Array.from(embedding)
  );
}

function distance(reference: Float32Array, vector: Float32Array): number {
  let squaredDistance = 0;
  let squaredLength = 0;
  for (let i = 0; i < reference.length; i++) {
    squaredDistance += (reference[i] - vector[i]) ** 2;
    squaredLength += reference[i] ** 2;
  }
  return squaredDistance === 0 ? 0 : Math.sqrt(squaredDistance / squaredLength);
}

/** Includes the process's descendants, in which many servers run their model. */
function cpuS(pid: number | undefined): number {
  if (pid === undefined || Deno.build.os !== "linux") return NaN;
  let sumS = processCpuUs(pid) / 1e6;
  for (const { name } of Deno.readDirSync("/proc")) {
    try {
      const isChild = /^\d+$/.test(name) &&
        Deno.readTextFileSync(`/proc/${name}/status`).includes(`\nPPid:\t${pid}\n`);
      if (isChild) sumS += cpuS(Number(name));
    } catch {
      // The process has just ended.
    }
  }
  return sumS;
}
