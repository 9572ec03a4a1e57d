// The kinds of upstream that the simulation of versions covers, one for each way to notice a change.
import assert from "node:assert/strict";
import { parseRecords } from "../../../../src/process/shared_versions.ts";
import { VLLM_FINGERPRINT } from "../versioned_model.ts";
import { type Action, VersionWorld } from "./version_world.ts";

const CHAT = "/v1/chat/completions";
const EMBEDDINGS = "/v1/embeddings";
const DAY_MS = 86_400_000;

/** An operator declares each version. */
class DeclaredWorld extends VersionWorld {
  constructor(seed: number) {
    super(seed, [CHAT, EMBEDDINGS]);
  }

  override async run(steps: number): Promise<void> {
    await this.finish(this.s.declare("1"));
    await super.run(steps);
  }

  async change(weights: number): Promise<void> {
    this.s.store.isFull = this.below(3) === 0;
    await this.traffic(async () => {
      this.proven = null;
      // A temporary version keeps the new model's answers out of the old version's entries.
      assert.equal(await this.s.declare(this.newInput()), null);
      this.s.model.weights = weights;
      assert.equal(await this.s.declare(`${weights}`), null);
      this.proven = weights;
    });
    this.s.store.isFull = false;
  }
}

/** Ollama lists digests, perhaps slowly and in several rows. It can restart empty. */
class OllamaWorld extends VersionWorld {
  constructor(seed: number) {
    super(seed, [CHAT, "/api/embed"], "http://model.invalid:11434");
    const { model } = this.s;
    const { rows } = model;
    const more = this.pick([[], [{ name: "M", digest: "x" }]]);
    this.name = this.pick(["m", "m:local"]);
    this.s.listDelayMs = this.pick([1, 1000]);
    model.rows = () => {
      const all = model.weights === 0 ? [] : [...rows(), ...more];
      return this.below(2) === 0 ? all : all.toReversed();
    };
  }

  override async run(steps: number): Promise<void> {
    await this.traffic();
    await super.run(steps);
  }

  async change(weights: number): Promise<void> {
    const { s } = this;
    const isProxied = this.below(2) === 0;
    await this.traffic(async () => {
      this.proven = null;
      if (isProxied) await s.start({ weights }, {}, "/api/create");
      else s.model.weights = weights;
      if (isProxied) this.proven = weights;
    });
    if (this.below(3) === 0) this.restart();
    await s.wait(5);
    this.proven = weights;
    await this.traffic();
  }

  override get ownActions(): Action[] {
    return [[2, () => this.#loseModel(false)], [1, () => this.#loseModel(true)]];
  }

  async #loseModel(isDeleted: boolean): Promise<void> {
    const { s } = this;
    const { weights } = s.model;
    if (isDeleted) {
      await s.post({ model: this.name, weights: 0 }, {}, "/api/delete");
      this.proven = 0;
    } else s.model.weights = 0;
    if (this.below(2) === 0) this.restart();
    await s.wait(5);
    await this.traffic();
    await s.post({ weights }, {}, "/api/pull");
    this.proven = weights;
  }
}

/** vLLM lists its model's folder, perhaps slowly, and is down while it changes that. */
class VllmWorld extends VersionWorld {
  constructor(seed: number) {
    super(seed, [CHAT]);
    this.s.model.fingerprint = () => VLLM_FINGERPRINT;
    this.s.listDelayMs = this.pick([1, 1000]);
  }

  override async run(steps: number): Promise<void> {
    await this.traffic();
    await this.s.wait(2);
    await super.run(steps);
  }

  async change(weights: number): Promise<void> {
    const { s } = this;
    await this.traffic(() => {
      this.proven = null;
      s.model.status = this.pick([0, 404, 503]);
    });
    await s.wait(this.below(10));
    await this.traffic();
    Object.assign(s.model, { weights, status: 200 });
    if (this.below(3) === 0) this.restart();
    await s.wait(5);
    this.proven = weights;
    await this.traffic();
  }
}

/** Only checks reveal a change. Vectors are noisy, and the replicas may differ for a while. */
class VectorWorld extends VersionWorld {
  /** The weights of each input's stored vector. */
  readonly #stored = new Map<number, number>();
  readonly #storedAtMs = new Map<number, number>();
  #areReplicasEqual = true;
  #changedAtMs = 0;
  #isSuspected = false;

  constructor(seed: number) {
    super(seed, [EMBEDDINGS, EMBEDDINGS, "/v1/models/m:embedContent"]);
    const { model, store } = this.s;
    model.vectorOf = (weights, input, batch) => {
      const noise = batch.length === 1 ? 0.022 * weights : 0;
      return [weights, 0.5, noise, (+input + 1) / 1e9];
    };
    store.onWrite = (value) => {
      for (const [weights, id] of vectorsIn(new TextDecoder().decode(value))) {
        this.#stored.set(id, weights);
        this.#storedAtMs.set(id, Date.now());
      }
    };
    this.s.onAnswer = (answer) => {
      for (const [weights, id] of vectorsIn(JSON.stringify(answer))) {
        const old = this.#stored.get(id) ?? weights;
        if (weights !== model.weights || old === weights || !this.#areReplicasEqual) continue;
        // A retired vector is known to differ.
        if (this.#storedAtMs.get(id)! <= this.#retiredUntilMs) continue;
        const mayBeNoise = this.isBatched && Math.abs(weights - old) <= Math.hypot(old, 0.5) / 2;
        if (mayBeNoise) this.#isSuspected = true;
        // The other inputs of a call that measures noise are not compared.
        else if (!this.#isSuspected) this.proven = weights;
      }
    };
  }

  get #retiredUntilMs(): number {
    return parseRecords(this.s.file).find(({ version }) => version === "retired")?.ruledUntilMs ??
      0;
  }

  /** A moderate difference is proof once its request has been able to ask the model again. */
  override async finish(work: Promise<unknown>): Promise<void> {
    await super.finish(work);
    if (this.#isSuspected) this.proven = this.s.model.weights;
    this.#isSuspected = false;
  }

  override forget(remove: () => void): Promise<void> {
    this.#stored.clear();
    return super.forget(remove);
  }

  async change(weights: number): Promise<void> {
    // A check vouches for an hour, and cannot see a change that is undone within it.
    await this.s.skip(1.1);
    this.proven = null;
    this.warm.clear();
    this.s.model.weights = weights;
    this.#changedAtMs = Date.now();
    await this.traffic();
  }

  /** A day after a change, no vector of the old model can hit without a check. */
  override ask(inputs: readonly string[]): Promise<void> {
    const isDue = this.#areReplicasEqual && Date.now() - this.#changedAtMs > DAY_MS;
    if (isDue) this.proven = this.s.model.weights;
    return super.ask(inputs);
  }

  /** Until there is proof, the job may hit the old model's vectors. */
  override async job(): Promise<void> {
    this.runsMax = 3;
    await super.job();
    const isOld = [...this.#stored].some(([id, weights]) =>
      id < 100 && weights !== this.s.model.weights
    );
    if (isOld) this.warm.clear();
  }

  override get ownActions(): Action[] {
    return [[1, () => this.#rollOutUnequally()]];
  }

  /** Nothing tells the replicas' vectors apart, so the operator flushes them afterwards. */
  async #rollOutUnequally(): Promise<void> {
    const { model, store } = this.s;
    this.proven = null;
    this.#areReplicasEqual = false;
    model.replica = () => this.pick([model.weights, 9]);
    await this.s.skip(25);
    await this.traffic();
    model.replica = () => model.weights;
    this.#areReplicasEqual = true;
    await this.forget(() => store.flush());
  }
}

/** Returns the weights and the input's number of each vector in a text. */
function vectorsIn(text: string): (readonly [weights: number, id: number])[] {
  return Array.from(
    text.matchAll(/\[(\d),0\.5,[^,]+,([^\]]+)\]/g),
    ([, weights, id]) => [Number(weights), Math.round(Number(id) * 1e9)],
  );
}

/** Answers name their version. A router names one of several models, by the prompt. */
class NamedWorld extends VersionWorld {
  constructor(seed: number) {
    // Under a TTL rule no answer is compared.
    super(seed, [CHAT], undefined, []);
    const { model } = this.s;
    const routeCount = this.pick([1, 3]);
    this.doubtInputsMax = routeCount;
    // One match of a long answer grants a warranty, so that the job can keep its cache.
    model.padding = ".".repeat(200);
    model.namesVersion = true;
    model.labelOf = (weights, input) => `${+input < 1000 ? +input % routeCount : 0}-${weights}`;
  }

  async change(weights: number): Promise<void> {
    await this.traffic(() => {
      this.proven = null;
      this.warm.clear();
      this.s.model.weights = weights;
    });
    await this.s.wait(90);
    this.proven = weights;
  }

  override get ownActions(): Action[] {
    return [[3, () => this.#askNew(25)], [1, () => this.#askCanary()]];
  }

  async #askNew(count: number): Promise<void> {
    for (let i = 0; i < count; i++) await this.finish(this.ask([this.newInput()]));
  }

  /** A replica that still has an earlier model answers a new prompt. */
  async #askCanary(): Promise<void> {
    const { s } = this;
    s.model.replica = () => 1 + s.model.weights % 3;
    await s.post(s.requestFor(this.newInput()));
    s.model.replica = () => s.model.weights;
  }
}

export const WORLDS: readonly (new (seed: number) => VersionWorld)[] = [
  DeclaredWorld,
  OllamaWorld,
  VllmWorld,
  VectorWorld,
  NamedWorld,
];
