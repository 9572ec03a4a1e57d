// The consistency level that a client has chosen, for its connection or for its next command.
import type { Config } from "../../config/config.ts";
import {
  CONSISTENCY_ALL,
  CONSISTENCY_ONE,
  CONSISTENCY_QUORUM,
  CONSISTENCY_STRONG,
  type SessionConsistency,
} from "../../session.ts";
import type { CommandContext } from "../context/context.ts";

const LEVELS: Readonly<Record<Config["consistency"], number>> = {
  one: CONSISTENCY_ONE,
  quorum: CONSISTENCY_QUORUM,
  all: CONSISTENCY_ALL,
  strong: CONSISTENCY_STRONG,
};
export const LEVEL_NAMES = "ONE, QUORUM, ALL or STRONG";

/** Returns the level with this name, ignoring case, or null. */
export function levelNamed(name: string): number | null {
  const lower = name.toLowerCase();
  return Object.hasOwn(LEVELS, lower) ? LEVELS[lower as Config["consistency"]] : null;
}

/** Returns the default level, for clients that have not chosen one. */
export function defaultLevel({ consistency }: Pick<Config, "consistency">): number {
  return LEVELS[consistency];
}

/** Returns the choice of a cluster's client, which starts at the default level. */
export function choiceOf({ session, services, loudReply }: CommandContext): ConsistencyChoice {
  if (session.consistency instanceof ConsistencyChoice) return session.consistency;
  const level = defaultLevel(services.config);
  const choice = new ConsistencyChoice(level, loudReply.out.isEmpty ? null : level);
  session.consistency = choice;
  return choice;
}

/**
 * The replies of a pipeline are sent together, so they wait for the strictest level among their
 * commands. CLIENT CONSISTENCY itself does not count.
 */
export class ConsistencyChoice implements SessionConsistency {
  running: number;
  #level: number;
  /** The level of the next command only. */
  #next: number | null = null;
  /** The level of the unsent replies, or null if there are none. */
  #unsentLevel: number | null;
  /** The value of `#unsentLevel` before the running command. */
  #unsentLevelBefore: number | null;
  #lastTakenLevel: number;

  /** `held` is the level of commands that have run but whose replies are unsent. */
  constructor(level: number, held: number | null = null) {
    this.running = this.#level = this.#lastTakenLevel = level;
    this.#unsentLevel = this.#unsentLevelBefore = held;
  }

  /** Sets the level of the connection, or only of its next command, for CLIENT CONSISTENCY. */
  choose(level: number, isForNext: boolean): void {
    this.#unsentLevel = this.#unsentLevelBefore;
    this.#next = isForNext ? level : null;
    if (!isForNext) this.#level = level;
    if (this.#unsentLevel === null) this.#lastTakenLevel = this.#level;
  }

  /** Makes the running command's reply wait for this level too. */
  raise(level: number): void {
    this.#unsentLevel = (this.#unsentLevel ?? this.running) | level;
  }

  get upcoming(): number {
    return this.#next ?? this.#level;
  }

  get isForNext(): boolean {
    return this.#next !== null;
  }

  step(): boolean {
    const isLast = this.#next === null, level = this.upcoming;
    this.#next = null;
    this.running = level;
    this.#unsentLevelBefore = this.#unsentLevel;
    this.#unsentLevel = (this.#unsentLevel ?? 0) | level;
    return isLast;
  }

  take(): number {
    // Keep the previous level if no command has run since: a blocking command runs long before its
    // reply is sent.
    this.#lastTakenLevel = this.#unsentLevel ?? this.#lastTakenLevel;
    this.#unsentLevel = null;
    return this.#lastTakenLevel;
  }
}
