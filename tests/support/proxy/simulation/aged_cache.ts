// A simulated proxy whose vectors are two days old. Weights 1 and 2 are different models.
import { VersionSimulation } from "./version_simulation.ts";

export const BATCH = "/v1/embeddings";
export const SINGLE = "/v1/models/m:embedContent";

/** Returns the texts with the numbers from `start` up to `end`. */
export function texts(start: number, end: number): string[] {
  return Array.from({ length: end - start }, (_, i) => `t${1000 + start + i}`);
}

export class AgedCache extends VersionSimulation {
  /** Stores `count` texts. Those in `wrong` get the vector of weights 9. */
  static async start(
    path: string,
    count: number,
    wrong: readonly string[] = [],
    ...flags: string[]
  ): Promise<AgedCache> {
    const cache = new AgedCache(path, undefined, ...flags);
    const { vectorOf } = cache.model;
    cache.model.vectorOf = (_, input) => [wrong.includes(input) ? 9 : 1, 0.5];
    await cache.embed(texts(0, count));
    cache.model.vectorOf = vectorOf;
    await cache.skip(48);
    return cache;
  }

  /** Requests the inputs in as few requests as the path allows. Returns how many the model gets. */
  async embed(inputs: readonly string[]): Promise<number> {
    this.model.calls.length = 0;
    for (const input of this.path === BATCH ? [inputs.join(" ")] : inputs) {
      await this.post(this.requestFor(input));
    }
    return this.model.calls.flat().length;
  }

  /** Requests a text that hits with these weights. Returns the inputs that its audit then sends. */
  async expectAudit(input: string, weights: number): Promise<string[]> {
    this.model.calls.length = 0;
    await this.expect(input, `hit ${weights}`);
    await this.wait(1);
    return this.model.calls.flat();
  }

  /** Draws the next request for an audit, and so many of its old vectors. */
  auditNext(count: number = 1): void {
    this.random = () => count-- >= 0 ? 0 : 0.5;
  }

  /** The beginnings and endings of doubts in the log. */
  get decisions(): string[] {
    return this.log.flatMap((line) =>
      /(?:vectors are|entries are|doubt has) (in doubt|ended|retired)/.exec(line)?.[1] ?? []
    );
  }
}
