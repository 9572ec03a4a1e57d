// The real server with a clock that a test can step back by an hour, in all threads at once.
import { stepClock } from "./stepped_clock.ts";

const STEPPED_WORKER = new URL("./stepped_worker.ts", import.meta.url);
const RealWorker = globalThis.Worker;
/** The file for `stepSoon()`, next to the data directory. */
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
