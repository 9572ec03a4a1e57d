// Simulated chat models whose answers vary at temperature 0, because some tokens are near ties.
// After a tie or a changed token, the rest of a text differs. All rates are assumed.
import type { Reading } from "../../../../src/proxy/revalidation/sample.ts";

export interface NoisyModel {
  readonly tokenCount: number;
  /** The share of tokens that are near ties. Two calls decide half of them differently. */
  readonly tieShare: number;
  /** Whether the sizes of its batches decide the ties. Otherwise each call does. */
  readonly isByBatch?: true;
  /** The characters that all of its answers start with. */
  readonly openingLength?: number;
  readonly callsTool?: true;
  readonly neverRepeats?: true;
}

/** Returns the share of ties with which this share of repeated answers differs. */
function tieShareFor(differingShare: number, tokenCount: number): number {
  return 2 * (1 - (1 - differingShare) ** (1 / tokenCount));
}

export const MODELS = {
  "exact": { tokenCount: 160, tieShare: 0 },
  "batch0.2": { tokenCount: 160, tieShare: 0.002, isByBatch: true },
  "batch2": { tokenCount: 160, tieShare: 0.02, isByBatch: true },
  "batch5": { tokenCount: 160, tieShare: 0.05, isByBatch: true },
  "hosted0.2": { tokenCount: 160, tieShare: 0.002 },
  "hosted2": { tokenCount: 160, tieShare: 0.02 },
  "hosted5": { tokenCount: 160, tieShare: 0.05 },
  "never": { tokenCount: 160, tieShare: 0, neverRepeats: true },
  "essay2": { tokenCount: 800, tieShare: 0.02 },
  "fixed-exact": { tokenCount: 160, tieShare: 0, openingLength: 250 },
  "fixed2": { tokenCount: 160, tieShare: 0.02, openingLength: 250 },
  "partly-fixed2": { tokenCount: 160, tieShare: 0.02, openingLength: 150 },
  "json4": { tokenCount: 20, tieShare: tieShareFor(0.04, 20), openingLength: 20 },
  "tool30": { tokenCount: 20, tieShare: tieShareFor(0.3, 20), openingLength: 20, callsTool: true },
  "short-exact": { tokenCount: 4, tieShare: 0 },
  "short-batch2": { tokenCount: 4, tieShare: 0.02, isByBatch: true },
} as const satisfies Record<string, NoisyModel>;

/** The share of tokens that new weights change. */
export const CHANGES = { none: 0, tune1: 0.01, tune10: 0.1, other: 1 } as const;

const WORDS: readonly string[] = Array.from({ length: 1000 }, (_, i) => `${i} `.padStart(4, "0"));
const encoder = new TextEncoder();

/** Hashes two integers to 32 bits. */
export function mix(a: number, b: number): number {
  let hash = Math.imul(a ^ Math.imul(b + 1, 0x9e3779b1), 0x85ebca6b);
  hash = Math.imul(hash ^ hash >>> 15, 0xc2b2ae35);
  hash = Math.imul(hash ^ hash >>> 13, 0x27d4eb2f);
  return hash ^ hash >>> 16;
}

/** Hashes two integers to a number from 0 up to 1. */
export function fractionOf(a: number, b: number): number {
  return (mix(a, b) >>> 0) / 2 ** 32;
}

/** Its text is written only when a check reads it. */
export class NoisyAnswer implements Reading {
  readonly type: string = "application/json";
  readonly named: string = "m";
  storedAtMs: number = 0;
  #body: Uint8Array | null = null;

  /** `deciders` settle the ties in each quarter of the answer. */
  constructor(
    readonly model: NoisyModel,
    readonly prompt: number,
    readonly change: number,
    readonly deciders: readonly number[],
  ) {}

  get body(): Uint8Array {
    if (this.#body !== null) return this.#body;
    const text = this.#write();
    const message = this.model.callsTool
      ? { tool_calls: [{ function: { name: "f", arguments: text } }] }
      : { content: text };
    this.#body = encoder.encode(JSON.stringify({ choices: [{ message }] }));
    return this.#body;
  }

  /** Whether the weights with this change would answer differently, even without noise. */
  isOutdatedBy(change: number): boolean {
    if (change === this.change) return false;
    let state = this.prompt;
    for (let at = 0; at < this.model.tokenCount; at++) {
      state = mix(state, at);
      if (fractionOf(state, 2) < change) return true;
    }
    return false;
  }

  #write(): string {
    const { tokenCount, tieShare, openingLength = 0, neverRepeats } = this.model;
    let text = "=".repeat(openingLength);
    let state = this.prompt;
    for (let at = 0; at < tokenCount; at++) {
      const decider = this.deciders[Math.floor(4 * at / tokenCount)];
      state = mix(state, neverRepeats && at >= 4 ? decider : at);
      let turn = fractionOf(state, 1) < tieShare ? mix(state, decider) & 1 : 0;
      if (fractionOf(state, 2) < this.change) turn += 2;
      text += WORDS[((state >>> 1) + turn) % WORDS.length];
      if (turn > 0) state = mix(state, 7 + turn);
    }
    return text;
  }
}
