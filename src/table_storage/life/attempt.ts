// The kinds of action on the tables' files, and the one rule for their retries and rests.
//
// After a failure, a file waits for its next attempt, twice as long each time. After any attempt, all
// actions of that kind rest for a time that follows from the file's length, and not from how long the
// attempt had to wait.

/** Scrubs read, and rewrites write, this much on average. A file of 20 GB takes 80 minutes. */
export const BACKGROUND_BYTES_PER_MS: number = 4 * 2 ** 20 / 1000;
/** The rewrite of a shorter file counts as this long, which allows 16 a second. */
const REWRITE_BYTES_MIN = 2 ** 18;
/** With this, the checks of many idle tables cost no more than those of a few. */
const CHECK_REST_MS = 1000;
/** The scrub of a file is repeated after this many times its duration, within the next two bounds. */
const SCRUB_PERIOD_FACTOR = 100;
export const CHECK_PERIOD_MS = 60_000;
const SCRUB_PERIOD_MS_MAX = 86_400_000;

interface Rule {
  readonly runningMax: number;
  /** The wait after the first failure, and the longest one. */
  readonly retryMs?: readonly [min: number, max: number];
  /** The time until a success is repeated. */
  periodMs?(bytes: number): number;
  restMs?(bytes: number): number;
}

const RULE_ROWS = {
  "give way": { runningMax: Infinity },
  measure: { runningMax: 1 },
  "read in": { runningMax: 1, retryMs: [5000, 600_000] },
  check: { runningMax: 1, periodMs: () => CHECK_PERIOD_MS, restMs: () => CHECK_REST_MS },
  scrub: { runningMax: 1, periodMs: scrubPeriodMs, restMs: () => CHECK_REST_MS },
  rewrite: {
    runningMax: 1,
    retryMs: [60_000, 600_000],
    restMs: (bytes: number) => Math.max(REWRITE_BYTES_MIN, bytes) / BACKGROUND_BYTES_PER_MS,
  },
  // Each may buffer 32 MB. A large file leaves the second one to the others.
  download: { runningMax: 2, retryMs: [1000, 4000] },
  repair: { runningMax: 1, retryMs: [5000, 600_000] },
  // One that fills NATS also stops clients' writes for a moment.
  upload: { runningMax: 2, retryMs: [5000, 600_000] },
  // Those that run together share a sync of the WAL.
  delete: { runningMax: 8, retryMs: [1000, 4000] },
  purge: { runningMax: 1, retryMs: [1000, 4000] },
  // The conversion of a table of strings, which has no files yet.
  convert: { runningMax: 1, retryMs: [1000, 60_000] },
  list: { runningMax: 1, restMs: () => 5000 },
} as const satisfies Record<string, Rule>;

export type ActionKind = keyof typeof RULE_ROWS;
export const RULES: Readonly<Record<ActionKind, Rule>> = RULE_ROWS;

/** What the actions of one kind on one file have left. */
export class Attempt {
  isRunning: boolean = false;
  dueAtMs: number = 0;
  /** Whether someone waits for the next attempt, which then ignores all rests. */
  isAwaited: boolean = false;
  /** Why the last one failed. */
  problem: string | null = null;
  /** The failures, and the successes that did not last. */
  setbackCount: number = 0;

  constructor(readonly kind: ActionKind) {}

  isDue(nowMs: number): boolean {
    return !this.isRunning && (this.isAwaited || this.dueAtMs <= nowMs);
  }

  postpone(nowMs: number): void {
    const [minMs, maxMs] = RULES[this.kind].retryMs ?? [0, 0];
    this.dueAtMs = nowMs + Math.min(maxMs, minMs * 2 ** Math.min(this.setbackCount, 16));
    this.setbackCount++;
  }

  forget(): void {
    this.dueAtMs = 0;
    this.problem = null;
    this.setbackCount = 0;
  }
}

function scrubPeriodMs(bytes: number): number {
  const periodMs = SCRUB_PERIOD_FACTOR * bytes / BACKGROUND_BYTES_PER_MS;
  return Math.min(SCRUB_PERIOD_MS_MAX, Math.max(CHECK_PERIOD_MS, periodMs));
}
