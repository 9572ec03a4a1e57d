// The real server on a machine whose clock is put back by an hour when a test says so: main and threads are the product's
// own, each with a `Date.now` that jumps at the same moment. It must not serve otherwise.
import { stepClock } from "./stepped_clock.ts";

const STEPPED_WORKER = new URL("./stepped_worker.ts", import.meta.url);
const RealWorker = globalThis.Worker;
/** See `stepSoon()`: beside the directory of data. */
const stepPath = `${Deno.args[Deno.args.indexOf("--data-dir") + 1]}.step`;

globalThis.Worker = class extends RealWorker {
  constructor(worker: string | URL, options?: WorkerOptions) {
    const url = new URL(STEPPED_WORKER);
    url.searchParams.set("step", stepPath);
    url.searchParams.set("run", String(worker));
    super(url, options);
  }
};
stepClock(stepPath);
await import("../../../src/main.ts");
