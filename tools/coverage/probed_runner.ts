// Runs test steps on the instrumented copy, with or without a mutant.
import { TEST_ENTRY_VARIABLE } from "../build/server_entry.ts";
import { currentBundle } from "../build/server_bundle.ts";
import { needsServers, type Step } from "../gate/gate_steps.ts";
import { stepEnvironment } from "../gate/step_environment.ts";
import { runStep, type StepOutcome } from "../gate/step_process.ts";
import { MUTANT_VARIABLE, PROBE_LOG_VARIABLE } from "./condition_probe.ts";

export interface ProbedRun extends StepOutcome {
  readonly seconds: number;
  /** The `outcomeOf()` each condition that any thread or process has evaluated. */
  readonly outcomes: ReadonlySet<number>;
}

export class ProbedRunner {
  readonly #root: string;
  readonly #scratch: string;
  readonly #seed: number;
  #bundle: Promise<string> | null = null;
  #runCount = 0;

  /** `root` is the copy, which must be the working directory. `scratch` is an empty folder. */
  constructor(root: string, scratch: string, seed: number) {
    this.#root = root;
    this.#scratch = scratch;
    this.#seed = seed;
  }

  /** Runs a step. With a mutant, it ends at the first failure. Throws if no bundle can be built. */
  async run(step: Step, mutantId: number | null = null): Promise<ProbedRun> {
    this.#runCount++;
    const folder = `${this.#scratch}/${this.#runCount}`;
    const logPath = `${folder}.log`;
    const env: Record<string, string> = {
      ...step.env,
      ...stepEnvironment(step, this.#seed),
      [PROBE_LOG_VARIABLE]: logPath,
      [MUTANT_VARIABLE]: String(mutantId ?? ""),
      // A test that fails or is killed leaves its files behind.
      TMPDIR: folder,
    };
    if (needsServers(step)) {
      this.#bundle ??= currentBundle(this.#root);
      env[TEST_ENTRY_VARIABLE] = `${await this.#bundle}/main.js`;
    }
    Deno.mkdirSync(folder);
    Deno.writeTextFileSync(logPath, "");
    const args = mutantId === null ? step.args : step.args.toSpliced(1, 0, "--fail-fast");
    const startedAtMs = performance.now();
    const outcome = await runStep(args, env, step.timeoutMs);
    const seconds = (performance.now() - startedAtMs) / 1000;
    const outcomes = new Set(Deno.readTextFileSync(logPath).split("\n").slice(0, -1).map(Number));
    await Promise.allSettled([Deno.remove(logPath), Deno.remove(folder, { recursive: true })]);
    return { ...outcome, seconds, outcomes };
  }
}
