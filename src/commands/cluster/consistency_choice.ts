// What a client of a cluster has chosen for its replies to wait for, command by command; knows no log.
import type { Config } from "../../config/config.ts";
import {
  CONSISTENCY_ALL,
  CONSISTENCY_ONE,
  CONSISTENCY_QUORUM,
  CONSISTENCY_STRONG,
  type SessionConsistency,
} from "../../session.ts";

const LEVELS: Readonly<Record<Config["consistency"], number>> = {
  one: CONSISTENCY_ONE,
  quorum: CONSISTENCY_QUORUM,
  all: CONSISTENCY_ALL,
  strong: CONSISTENCY_STRONG,
};
export const LEVEL_NAMES = "ONE, QUORUM, ALL or STRONG";

/** Null: there is no level of that name, in whatever case. */
export function levelNamed(name: string): number | null {
  const lower = name.toLowerCase();
  return Object.hasOwn(LEVELS, lower) ? LEVELS[lower as Config["consistency"]] : null;
}

/** Of clients that have chosen none. */
export function usualLevel({ consistency }: Pick<Config, "consistency">): number {
  return LEVELS[consistency];
}

/**
 * Replies of one pipeline are sent together, so they wait for all that their commands' levels ask for. The command that
 * chooses counts for none.
 */
export class ConsistencyChoice implements SessionConsistency {
  running: number;
  #level: number;
  /** Of the next command alone. */
  #next: number | null = null;
  /** Of commands whose replies are not sent; null: there are none. */
  #held: number | null;
  /** The same before the command that runs. */
  #heldBefore: number | null;
  #taken: number;

  /** `held` is the level of commands that have run, and whose replies are not sent. */
  constructor(level: number, held: number | null = null) {
    this.running = this.#level = this.#taken = level;
    this.#held = this.#heldBefore = held;
  }

  /** Called while the command runs that chooses. */
  choose(level: number, isForNext: boolean): void {
    this.#held = this.#heldBefore;
    this.#next = isForNext ? level : null;
    if (!isForNext) this.#level = level;
    if (this.#held === null) this.#taken = this.#level;
  }

  get upcoming(): number {
    return this.#next ?? this.#level;
  }

  step(): boolean {
    const isLast = this.#next === null, level = this.upcoming;
    this.#next = null;
    this.running = level;
    this.#heldBefore = this.#held;
    this.#held = (this.#held ?? 0) | level;
    return isLast;
  }

  take(): number {
    // A command that waited for a key has run long before its reply is sent.
    this.#taken = this.#held ?? this.#taken;
    this.#held = null;
    return this.#taken;
  }
}
