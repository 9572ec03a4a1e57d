// Measures one case of the command benchmark on all servers, in alternating rounds.
import { median } from "../peers/report/statistics.ts";
import type { RunningServer } from "../peers/servers/peers.ts";
import type { Case } from "./cases.ts";
import { ErrorReplyError, type Pipeline, repeated, ScriptClient } from "./script_client.ts";
import { compilerCpuUs } from "../peers/servers/process_cpu.ts";

const DEPTH_MAX = 500;
/**
 * The limits on one pipeline's CPU time and size, so expensive or large calls get fewer repeats.
 */
const PIPELINE_US_MAX = 2000, PIPELINE_BYTES_MAX = 1 << 20;
/** Bounds the number of repeats. On a virtual machine, a short run can read as no CPU time. */
const PIPELINE_US_MIN = 20;
const ROUND_MS = 6, ROUNDS = 7;
/**
 * The warm-up ends after this many consecutive steps in which V8's compiler took less than
 * COMPILING_SHARE of the CPU time. It lasts at most WARM_STEPS_MAX steps.
 */
const COMPILED_STEPS = 3, COMPILING_SHARE = 0.05, WARM_STEP_MS = 50, WARM_STEPS_MAX = 30;
/**
 * V8's last compiler starts after about 20,000 calls, and is quiet until then. The warm-up includes
 * this many calls, unless the command is too slow for that.
 */
const WARM_CALLS = 25_000;
/** Matches the errors with which a peer rejects a command or option that it does not have. */
const UNSUPPORTED = /unknown (?:sub)?command|syntax error/i;

export interface Comparison {
  /** CPU time per script by server name. A peer that lacks the command is absent. */
  readonly cpuUs: ReadonlyMap<string, number>;
  /** The median over the rounds of mayfly's time divided by the faster peer's time, or NaN. */
  readonly ratio: number;
}

/** One server in a comparison. Durations are its CPU time, which other load does not add to. */
class Contender {
  pipeline: Pipeline;
  /** The CPU time of one run of the script, from the latest measurement. */
  callUs = Infinity;

  constructor(readonly client: ScriptClient, readonly call: Pipeline) {
    this.pipeline = call;
  }

  get name(): string {
    return this.client.server.peer.name;
  }

  /** Runs the pipeline for about `ms`, and at least once. Returns the CPU time that this took. */
  async run(ms: number): Promise<number> {
    const { depth } = this.pipeline, pipelineUs = Math.max(PIPELINE_US_MIN, this.callUs * depth);
    const count = Math.max(1, Math.round(ms * 1000 / pipelineUs));
    this.callUs = await this.client.cpuUs(this.pipeline, count);
    return this.callUs * depth * count / 1000;
  }

  /** Runs the pipeline in steps of `stepMs`, until V8 has compiled its code. */
  async warm(stepMs: number): Promise<void> {
    const { pid } = this.client.server;
    let calls = 0;
    for (let step = 0, compiled = 0; step < WARM_STEPS_MAX && compiled < COMPILED_STEPS; step++) {
      const beforeUs = compilerCpuUs(pid), tookMs = await this.run(stepMs);
      const isCompiling = (compilerCpuUs(pid) - beforeUs) / 1000 > tookMs * COMPILING_SHARE;
      calls += tookMs * 1000 / this.callUs;
      const missingMs = (WARM_CALLS - calls) * this.callUs / 1000;
      const isEarly = missingMs > 0 && missingMs < (WARM_STEPS_MAX - step) * stepMs;
      compiled = isCompiling || isEarly ? 0 : compiled + 1;
    }
  }
}

/**
 * Measures a case on `servers`, of which the first is mayfly. `timeScale` multiplies all durations.
 * If it is 0, only the replies are checked.
 */
export async function compare(
  servers: readonly RunningServer[],
  { dataset, script }: Case,
  size: number,
  timeScale: number,
): Promise<Comparison> {
  using clients = new DisposableStack();
  const contenders: Contender[] = [];
  for (const server of servers) {
    const client = clients.use(await ScriptClient.open(server, size));
    try {
      await client.run(`FLUSHALL; ${dataset.setup}`);
      const contender = new Contender(client, await client.encode(script));
      // Run the script twice, to check that it also works on the data that it leaves behind.
      await client.send(repeated(contender.call, 2));
      contenders.push(contender);
    } catch (error) {
      const isUnsupported = error instanceof ErrorReplyError && UNSUPPORTED.test(error.message);
      if (isUnsupported && server !== servers[0]) continue;
      throw new Error(`${server.peer.name}: ${(error as Error).message}`, { cause: error });
    }
  }
  if (timeScale === 0) return { cpuUs: new Map(), ratio: NaN };
  await chooseDepth(contenders);
  return await measure(contenders, timeScale);
}

/**
 * Chooses one pipeline depth for all servers. It measures a peer if there is one, because mayfly's
 * code is not yet compiled for this case.
 */
async function chooseDepth(contenders: readonly Contender[]): Promise<void> {
  const last = contenders.at(-1)!;
  const depthMax = Math.min(DEPTH_MAX, PIPELINE_BYTES_MAX / last.call.bytes.length);
  // Estimate twice, because the first estimate, without pipelining, includes a whole round trip.
  for (let step = 0; step < 2; step++) {
    await last.run(0);
    const depth = Math.ceil(Math.min(depthMax, PIPELINE_US_MAX / last.callUs));
    for (const each of contenders) each.pipeline = repeated(each.call, depth);
  }
  for (const each of contenders) await each.run(0);
}

async function measure(
  contenders: readonly Contender[],
  timeScale: number,
): Promise<Comparison> {
  const own = contenders.filter(({ name }) => name.startsWith("mayfly"));
  for (const each of own) await each.warm(WARM_STEP_MS * timeScale);
  const times = contenders.map((): number[] => []);
  for (let round = 0; round < ROUNDS; round++) {
    for (const [i, each] of contenders.entries()) {
      await each.run(ROUND_MS * timeScale);
      times[i].push(each.callUs);
    }
  }
  const [best] = times.slice(own.length).sort((a, b) => median(a) - median(b));
  return {
    cpuUs: new Map(contenders.map(({ name }, i) => [name, median(times[i])])),
    ratio: best === undefined ? NaN : median(times[0].map((us, round) => us / best[round])),
  };
}
