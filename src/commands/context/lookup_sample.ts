// The hits and misses by namespace of a command that looks its keys up itself.
import type { WorkerNamespaceMetrics } from "../../telemetry/namespace_metrics.ts";
import type { CommandContext } from "./context.ts";

/** It keeps the weight of the batch in which the command began, so the command may yield. */
export class LookupSample {
  readonly #namespaces: WorkerNamespaceMetrics;
  readonly #weight: number;

  constructor({ runners, session }: CommandContext) {
    this.#namespaces = runners.metrics.namespaces;
    this.#weight = session.isNoTouch || session.isBrowsing ? 0 : runners.lookupWeight;
  }

  /** Counts lookups of keys that start with the bytes at `[start, end)`. */
  note(bytes: Uint8Array, start: number, end: number, hits: number, misses: number): void {
    const weight = this.#weight;
    if (weight > 0) this.#namespaces.note(bytes, start, end, hits * weight, misses * weight);
  }
}
