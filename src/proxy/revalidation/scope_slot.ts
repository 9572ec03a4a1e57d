// The words in shared memory that a node's workers keep for each scope.
//
// Slots are not locked, and a scope may displace another. Either costs only a further check, because
// the warranties themselves are in the store.
import type { Scope } from "../versions/scopes.ts";
import { graceMsOf, SKEW_MS_MAX, type WarrantyClock } from "./warranty_clock.ts";

/** The header of a slot. The words of its parts follow. */
const SCOPE: number = 0;
const USED_AT: number = 1;
export const HEADER_WORDS: number = 2;
const SLOTS_PER_SET: number = 4;

/** One request's view of its scope's slot. A new scope takes the least recently used one of its set. */
export class ScopeSlot {
  /** The index of its first word. */
  readonly at: number;
  /** The Unix time of the scope's previous request, or 0 if the slot was empty. */
  readonly usedAtMs: number;

  constructor(
    readonly words: Float64Array,
    slotWords: number,
    { words: [low, high] }: Scope,
    readonly periodMs: number,
    readonly clock: WarrantyClock,
  ) {
    const nowMs = clock.nowMs();
    const setWords = SLOTS_PER_SET * slotWords;
    const start = low % Math.floor(words.length / setWords) * setWords;
    const id = high * 2 ** 20 + (low >>> 12) + 1;
    let slot = start;
    for (let at = start; at < start + setWords && words[slot + SCOPE] !== id; at += slotWords) {
      if (words[at + SCOPE] === id || words[at + USED_AT] < words[slot + USED_AT]) slot = at;
    }
    // After the clock has been set back, the slot's times mean nothing.
    if (words[slot + SCOPE] !== id || words[slot + USED_AT] > nowMs + SKEW_MS_MAX) {
      words.fill(0, slot, slot + slotWords);
      words[slot + SCOPE] = id;
    }
    this.at = slot;
    this.usedAtMs = words[slot + USED_AT];
    words[slot + USED_AT] = nowMs;
  }
}

/** Some words of a slot, which a subclass numbers from 0. Their times are Unix times. */
export abstract class SlotPart {
  readonly #slot: ScopeSlot;
  readonly #at: number;

  constructor(slot: ScopeSlot, firstWord: number) {
    this.#slot = slot;
    this.#at = slot.at + firstWord;
  }

  protected get nowMs(): number {
    return this.#slot.clock.nowMs();
  }

  protected get periodMs(): number {
    return this.#slot.periodMs;
  }

  protected get graceMs(): number {
    return graceMsOf(this.periodMs);
  }

  /** Whether a period has passed since the time in this word. */
  protected isPast(word: number): boolean {
    return this.nowMs - this.get(word) >= this.periodMs;
  }

  protected get(word: number): number {
    return this.#slot.words[this.#at + word];
  }

  protected set(word: number, value: number): void {
    this.#slot.words[this.#at + word] = value;
  }

  protected add(word: number, amount: number): void {
    this.#slot.words[this.#at + word] += amount;
  }
}
