// An indexing job that runs through a simulated proxy, against a model whose vectors can be moved.
import { vectorOf } from "../model_answers.ts";
import { VersionSimulation } from "./version_simulation.ts";

export class WeeklyJob extends VersionSimulation {
  /** Three requests of eight texts. */
  batches = ["a", "b", "c"].map((name) => Array.from({ length: 8 }, (_, i) => name + i));
  /** How far apart an input's vectors are in different batches, as a fraction of their length. */
  noise = 0;
  /** How far these weights have moved an input's vector. */
  shiftOf = (_weights: number, _input: string): number => 0;

  constructor(...flags: string[]) {
    super("/v1/embeddings", undefined, ...flags);
    this.model.vectorOf = (weights, input, batch) => {
      const random = vectorOf([input, batch], 32);
      const scale = this.noise / Math.SQRT2 / Math.hypot(...random);
      return [1, this.shiftOf(weights, input), ...random.map((each) => each * scale)];
    };
  }

  get changeCount(): number {
    return this.log.filter((line) => line.includes("failed its check")).length;
  }

  /** Runs the job a week later. Returns the inputs that reach the model. */
  async week(batches = this.batches): Promise<string[]> {
    await this.skip(168);
    this.model.calls.length = 0;
    for (const batch of batches) await this.post(this.requestFor(batch.join(" ")));
    return this.model.calls.flat();
  }
}
