// A thread of the threads benchmark without sockets: one engine on the shared store, which runs
// prepared pipelines for a given time and reports its commands per second.
import { EnginePath, type SharedMemories } from "../../tests/support/engine/engine_path.ts";
import { fillingPipelines, randomPipelines, replyBytesOf, type Workload } from "./workload.ts";

const DEPTH = 100, PIPELINES_PER_CLOCK_READ = 10;

export interface EngineOrder {
  readonly shared: SharedMemories;
  readonly workload: Workload;
  /** How long to run the pipelines. With 0, the thread only prepares them. */
  readonly ms: number;
}

let path: EnginePath | null = null, pipelines: Uint8Array[] = [], next = 0;
const scope = self as unknown as Worker;

scope.onmessage = ({ data: { shared, workload, ms } }: MessageEvent<EngineOrder>) => {
  if (path === null) {
    path = new EnginePath(null, [], { shared, clock: "system" });
    const replyBytes = replyBytesOf({ ...workload, command: "SET" }) * DEPTH;
    if (shared.workerIndex === 0) {
      for (const bytes of fillingPipelines(DEPTH)) path.run(bytes, replyBytes);
    }
  }
  if (ms === 0) {
    pipelines = randomPipelines(workload, DEPTH);
    return scope.postMessage(0);
  }
  const startMs = performance.now(), replyBytes = replyBytesOf(workload) * DEPTH, first = next;
  do {
    for (let i = 0; i < PIPELINES_PER_CLOCK_READ; i++) {
      path.run(pipelines[next++ % pipelines.length], replyBytes);
    }
  } while (performance.now() < startMs + ms);
  scope.postMessage((next - first) * DEPTH * 1000 / (performance.now() - startMs));
};
