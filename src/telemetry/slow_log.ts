// Each worker's latest slow commands, and their merging into one slow log.
import type { Bus } from "../process/bus.ts";

export interface SlowEntry {
  /** The ID, which is unique and ascending over all workers. */
  readonly number: number;
  readonly atS: number;
  readonly durationUs: number;
  readonly args: readonly Uint8Array[];
  readonly address: string;
  readonly clientName: string;
}

/** Entries with consecutive IDs, for commands that were timed together. */
export interface SlowGroup {
  readonly firstNumber: number;
  readonly count: number;
  readonly atS: number;
  readonly durationUs: number;
  readonly address: string;
  readonly clientName: string;
  readonly argumentsOf: (index: number) => readonly Uint8Array[];
}

/** A worker's number of entries, and the requested ones, newest first. */
export interface SlowLogAnswer {
  readonly count: number;
  readonly entries: readonly SlowEntry[];
}

/**
 * A request for a worker's newest entries, or for a reset. It covers only IDs below `before`,
 * because the requesting command may itself be logged before the answer.
 */
export interface SlowLogQuestion {
  readonly before: number;
  readonly newest: number;
  readonly resets: boolean;
}

/**
 * The number of dropped groups that are removed from the array at once. Removing them in bulk makes
 * a long log cost no more than a short one.
 */
const DROPPED_GROUPS_MAX = 1024;

export class SlowLog {
  /** The groups of entries, oldest first. Those before `#first` have been dropped. */
  #groups: (SlowGroup | null)[] = [];
  #first = 0;
  #count = 0;

  /** `entriesMax` is a function, because CONFIG SET changes it. */
  constructor(readonly entriesMax: () => number) {}

  add(group: SlowGroup): void {
    this.#groups.push(group);
    this.#count += group.count;
    this.#dropOldest();
  }

  /** Answers a question, ignoring the entries with IDs below `from`. */
  answer({ before, newest, resets }: SlowLogQuestion, from = 0): SlowLogAnswer {
    this.#dropOldest();
    const groups = this.#groups;
    let first = this.#first, end = groups.length, known = this.#count;
    // A group's IDs are reserved in one step, so either all of them are in the range or none is.
    while (end > first && groups[end - 1]!.firstNumber >= before) known -= groups[--end]!.count;
    if (resets) {
      this.#groups = groups.slice(end);
      this.#first = 0;
      this.#count -= known;
      return { count: 0, entries: [] };
    }
    while (first < end && groups[first]!.firstNumber < from) known -= groups[first++]!.count;
    const count = Math.min(this.entriesMax(), known);
    const entries: SlowEntry[] = [], wanted = Math.min(newest, count);
    while (entries.length < wanted) {
      const { firstNumber, count, atS, durationUs, address, clientName, argumentsOf } =
        groups[--end]!;
      for (let at = count - 1; at >= 0 && entries.length < wanted; at--) {
        const args = argumentsOf(at);
        entries.push({ number: firstNumber + at, atS, durationUs, address, clientName, args });
      }
    }
    return { count, entries };
  }

  /**
   * Drops the oldest groups. Keeps one entry more than `entriesMax`, because the newest entry may
   * be the SLOWLOG command itself, which its own reply omits.
   */
  #dropOldest(): void {
    const entriesMax = this.entriesMax(), groups = this.#groups;
    while (this.#first < groups.length) {
      const { count } = groups[this.#first]!;
      if (this.#count - count <= entriesMax) break;
      this.#count -= count;
      groups[this.#first++] = null;
    }
    if (this.#first < DROPPED_GROUPS_MAX) return;
    groups.splice(0, this.#first);
    this.#first = 0;
  }
}

/** Answers other workers' requests for this worker's slow log. */
export function registerSlowLogAnswers(bus: Bus, slowLog: SlowLog): void {
  bus.answer("slow-log", (payload) => slowLog.answer(payload as SlowLogQuestion));
}

/** Merges the workers' entries, newest first. `entriesMax` applies to the merged log. */
export function mergeSlowLogs(
  answers: readonly SlowLogAnswer[],
  newest: number,
  entriesMax: number,
): { readonly count: number; readonly entries: readonly SlowEntry[] } {
  const entries: SlowEntry[] = [];
  let count = 0;
  for (const answer of answers) {
    count += answer.count;
    for (const entry of answer.entries) entries.push(entry);
  }
  if (answers.length > 1) entries.sort((a, b) => b.number - a.number);
  return {
    count: Math.min(count, entriesMax),
    entries: entries.slice(0, Math.min(newest, entriesMax)),
  };
}
