// Weeks of traffic, changes and faults around a `VersionSimulation`, and the two laws that they test.
//
//   1. Once the proxy has proof of a change, it serves nothing of the old model.
//   2. An unchanged model keeps its cache: a repeated job costs a bounded number of inputs, and
//      then none.
//
// Each kind of upstream says how it changes, and when the proxy has proof. The world avoids the
// changes that the manual lists as unnoticeable.
import assert from "node:assert/strict";
import { VERSIONS_KEY } from "../../../../src/process/shared_versions.ts";
import { REQUEST_CALLS_MAX } from "../../../../src/proxy/batches/batch_phases.ts";
import { randomFrom } from "../../store/store_access.ts";
import { VersionSimulation } from "./version_simulation.ts";

export type Action = readonly [weight: number, act: () => unknown];

/** Entries outlast the run, so the simulated store needs no expiry. */
const FLAGS = ["--ttl-rule", `proxy:*=${365 * 86_400}`];
const JOB_REQUESTS = 6;

export abstract class VersionWorld implements Disposable {
  readonly s: VersionSimulation;
  readonly below: (limit: number) => number;
  /** The weights of which the proxy has proof, or null from a change until then. */
  proven: number | null = 1;
  /** The weights whose answers to the job are stored. */
  readonly warm = new Set<number>();
  /** The name by which clients ask for the model. */
  name = "m";
  /** How many inputs a repeated job may cost in addition to checks, and in how many runs. */
  doubtInputsMax = 0;
  runsMax = 2;
  /** What the run has covered. */
  readonly seen = new Set<string>();
  #newInputs = 1000;
  #linesAtLastJob = 0;
  /** When the model last computed each of the job's inputs, by its weights and the input. */
  readonly #computedAtMs = new Map<number, Map<string, number>>();

  constructor(
    seed: number,
    paths: readonly string[],
    url?: string,
    readonly flags: readonly string[] = FLAGS,
  ) {
    this.below = randomFrom(seed).below;
    this.s = new VersionSimulation(this.pick(paths), url, ...flags);
  }

  [Symbol.dispose](): void {
    this.s[Symbol.dispose]();
  }

  /** Changes the model to these weights, perhaps while requests are running. */
  abstract change(weights: number): Promise<void>;

  /** The actions that only this kind of upstream has. */
  get ownActions(): Action[] {
    return [];
  }

  pick<Item>(all: readonly Item[]): Item {
    return all[this.below(all.length)];
  }

  get isBatched(): boolean {
    return /embed(?:dings)?$/.test(this.s.path);
  }

  async run(steps: number): Promise<void> {
    const { s } = this;
    const actions: Action[] = [
      [6, () => this.traffic()],
      [5, () => this.job()],
      [3, () => s.skip(this.pick([0.1, 2, 25, 168]))],
      [3, () => this.change(1 + (s.model.weights + this.below(2)) % 3)],
      [2, () => this.restart()],
      [1, () => this.forget(() => s.store.flush())],
      [1, () => s.store.values.delete(VERSIONS_KEY)],
      [1, () => this.#withFullStore()],
      [1, () => this.#withStatus(this.pick([0, 429, 500]))],
      ...this.ownActions,
    ];
    const weighted = actions.flatMap(([weight, act]) => Array(weight).fill(act));
    for (let step = 0; step < steps; step++) await this.pick(weighted)();
    assert.ok(Math.max(...s.callCounts.values()) <= REQUEST_CALLS_MAX, "a request's calls");
  }

  restart(): void {
    this.s.restart(...this.flags);
  }

  /** Runs something that removes all entries. */
  async forget(remove: () => void): Promise<void> {
    remove();
    this.warm.clear();
    await this.s.wait(3);
    assert.equal(this.s.store.values.size, 0, "the store is not empty after a flush");
  }

  newInput(): string {
    return `${this.#newInputs++}`;
  }

  /** Sends a request, and checks the first law when its answer arrives. */
  async ask(inputs: readonly string[]): Promise<void> {
    const { s } = this;
    const atStart = s.model.weights;
    const outcome = await s.start(s.requestFor(inputs.join(" "), this.name));
    const [status, ...weights] = outcome.split(" ");
    this.seen.add(status);
    if (this.proven === null) return;
    // A direct client would also get the whole answer that was under way.
    const wasUnderWay = status !== "hit" && weights.every((each) => +each === atStart);
    const isCurrent = weights.every((each) => +each === this.proven);
    assert.ok(isCurrent || wasUnderWay, `${inputs}: ${outcome} after the proof of ${this.proven}`);
  }

  /** Advances the clock until `work` has ended. */
  async finish(work: Promise<unknown>): Promise<void> {
    let hasEnded = false;
    const ended = work.finally(() => hasEnded = true);
    ended.catch(() => {});
    while (!hasEnded) await this.s.clock.advance(50);
    await ended;
  }

  /** Sends a few overlapping requests. `meanwhile` runs after they have started. */
  async traffic(meanwhile?: () => unknown): Promise<void> {
    const requests: Promise<unknown>[] = [];
    for (let count = 1 + this.below(4); count > 0; count--) {
      const length = this.isBatched ? 1 + this.below(5) : 1;
      const input = () => this.below(4) === 0 ? this.newInput() : `${100 + this.below(12)}`;
      this.s.delayMs = this.pick([1, 1, 40, 400]);
      requests.push(this.ask(Array.from({ length }, input)));
      requests.at(-1)!.catch(() => {});
      await this.s.clock.advance(this.pick([1, 20]));
    }
    this.s.delayMs = 1;
    await this.finish(Promise.all([...requests, meanwhile?.()]));
  }

  /** Repeats a job until it costs nothing, and checks the second law. */
  async job(): Promise<void> {
    const { s } = this;
    const costs: number[] = [];
    const times = this.#computedAtMs.getOrInsert(s.model.weights, new Map());
    const checksMax = /embed/.test(s.path) || this.flags.length === 0
      ? hoursOf([...times.values()])
      : 0;
    s.delayMs = 1;
    while (costs.at(-1) !== 0) {
      assert.ok(costs.length <= this.runsMax, `every run of the job costs inputs: ${costs}`);
      s.model.calls.length = 0;
      for (let i = 0; i < JOB_REQUESTS; i++) {
        const inputs = this.isBatched ? [0, 1, 2, 3].map((at) => `${4 * i + at}`) : [`${i}`];
        await this.finish(this.ask(inputs));
      }
      costs.push(s.model.calls.flat().length);
      for (const input of s.model.calls.flat()) times.set(input, Date.now());
    }
    if (this.warm.has(s.model.weights)) {
      const cost = costs.reduce((sum, each) => sum + each);
      // A doubt about any vector replaces those of the job once.
      const hasDoubt = s.log.slice(this.#linesAtLastJob).some((line) => line.includes("in doubt"));
      const costMax = this.doubtInputsMax + checksMax + (hasDoubt ? times.size : 0);
      assert.ok(cost <= costMax, `an unchanged model has lost its cache: ${costs}`);
      this.seen.add("kept");
    }
    this.#linesAtLastJob = s.log.length;
    this.warm.add(s.model.weights);
    await s.wait(3);
  }

  async #withFullStore(): Promise<void> {
    this.s.store.isFull = true;
    await this.traffic();
    this.s.store.isFull = false;
  }

  async #withStatus(status: number): Promise<void> {
    this.s.model.status = status;
    await this.traffic();
    this.s.model.status = 200;
    await this.s.wait(21);
  }
}

/** Counts the hours that cover these times. The vectors of each may cost one check. */
function hoursOf(timesMs: number[]): number {
  let count = 0;
  let endMs = -Infinity;
  for (const atMs of timesMs.sort((a, b) => a - b)) {
    if (atMs <= endMs) continue;
    count++;
    endMs = atMs + 3_600_000;
  }
  return count;
}
