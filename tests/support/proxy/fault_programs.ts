// Generated programs that call a faulty model, and the runner that records what they see.
import { until } from "../polling.ts";
import { type Fault, FAULTS, type FaultyModel, type Usage } from "./faulty_model.ts";
import { sleep } from "./paced_timers.ts";
import { createSdks, SDK_CALLS, type SdkCall } from "./sdk_calls.ts";

const CALLS = Object.keys(SDK_CALLS) as SdkCall[];
/** Programs start this far apart, so that no timeout is due to a busy CPU. */
const START_GAP_MS = 200;
/** Beyond all timeouts and retries of a request. */
const DEADLINE_MS = 30_000;
/** A server gets a request with this text in several reads. */
const LONG_TEXT = " and so on".repeat(7000);

export interface Step {
  readonly name: "cold" | "warm" | "overlapping";
  /** The faults of the step's first calls. Further calls succeed. */
  readonly faults: readonly Fault[];
}

export interface Program {
  readonly name: string;
  /** Starts with the name. */
  readonly prompt: string;
  readonly call: SdkCall;
  readonly retries: boolean;
  /** How many equal requests, or overlapping batches, each step sends at once. */
  readonly width: number;
  readonly steps: readonly Step[];
}

/** The outcome of a step. It has succeeded if all its requests have. */
export interface Outcome extends Usage {
  readonly results: readonly unknown[];
  readonly errors: readonly string[];
}

let programCount = 0;

function createProgram(
  call: SdkCall,
  faults: Fault[][],
  { retries = true, width = 1 } = {},
): Program {
  const names: Step["name"][] = ["cold", "warm"];
  if (call.endsWith("embeddings")) names.push("overlapping");
  const steps = names.map((name, i) => ({ name, faults: faults[i] ?? [] }));
  const name = `program-${++programCount}`,
    prompt = programCount % 3 === 0 ? name + LONG_TEXT : name;
  return { name, prompt, call, retries, width, steps };
}

/**
 * Returns programs with random faults, in random order. The two halves together start every call
 * with every fault.
 */
export function faultPrograms(random: () => number, half: number): Program[] {
  const below = (count: number) => Math.floor(random() * count);
  const upTo = (count: number) =>
    Array.from({ length: below(count + 1) }, () => FAULTS[below(FAULTS.length)]);
  return CALLS.flatMap((call, c) => [
    ...FAULTS.filter((_, f) => (c + f) % 2 === half)
      .map((fault) => createProgram(call, [[fault, ...upTo(2)], upTo(1), upTo(1)])),
    createProgram(call, [["dripping"], upTo(1), upTo(1)], { retries: false }),
    createProgram(call, [c % 2 === half ? ["slow"] : upTo(2), upTo(1), upTo(1)], { width: 3 }),
  ]).map((program) => ({ program, rank: random() })).sort((a, b) => a.rank - b.rank)
    .map(({ program }) => program);
}

/** Returns programs whose first call runs until the model restarts. */
export function restartPrograms(): Program[] {
  return CALLS.map((call) => createProgram(call, [["hung"]]));
}

/** Runs programs against `url`, which is the model's own or that of a proxy in front of it. */
export class ProgramRunner {
  constructor(
    readonly model: FaultyModel,
    readonly url: string,
    readonly client: Deno.HttpClient,
  ) {}

  /** Returns the outcomes by program and step. */
  run(programs: readonly Program[]): Promise<Outcome[][]> {
    return Promise.all(
      programs.map((each, i) => sleep(i * START_GAP_MS).then(() => this.#runOne(each))),
    );
  }

  /** Like `run()`, and restarts the model once every program has called it. */
  async runWithRestart(programs: readonly Program[]): Promise<Outcome[][]> {
    const outcomes = this.run(programs), { model } = this;
    await until("all have called", () => programs.every(({ name }) => model.hasBeenCalledBy(name)));
    await model.restart();
    return await outcomes;
  }

  async #runOne({ name, prompt, call, retries, width, steps }: Program): Promise<Outcome[]> {
    const sdks = createSdks(this.url, this.client, retries), outcomes: Outcome[] = [];
    for (const step of steps) {
      const usage = this.model.plan(name, step.faults), errors: string[] = [];
      const first = step.name === "overlapping" ? width : 0;
      const results = await Promise.all(Array.from(
        { length: width },
        (_, i) =>
          withDeadline(SDK_CALLS[call](sdks, prompt, first + i)).catch((error) =>
            void errors.push(`${error}`)
          ),
      ));
      outcomes.push({ ...usage, results, errors });
    }
    return outcomes;
  }
}

function withDeadline(request: Promise<unknown>): Promise<unknown> {
  const { promise, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(() => reject(new Error("the request never ended")), DEADLINE_MS);
  return Promise.race([request, promise]).finally(() => clearTimeout(timer));
}
