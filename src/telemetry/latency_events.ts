// Latency spikes by event, for the LATENCY command. As in Redis, each worker keeps the worst spike
// of each second, for the last 160 seconds that had one.
import { toWallMs } from "../clock.ts";
import type { Bus } from "../process/bus.ts";

/** Samples that LATENCY HISTORY keeps per event, as in Redis. */
export const LATENCY_SAMPLES_MAX = 160;

/**
 * The event names. `command` is a command whose time grows with its work, and `fast-command` is a
 * command of constant time.
 */
const LATENCY_EVENTS = [
  "command",
  "fast-command",
  "expire-cycle",
  "eviction-cycle",
  "event-loop",
] as const;
export type LatencyEvent = typeof LATENCY_EVENTS[number];

export interface LatencySpike {
  readonly atS: number;
  readonly ms: number;
}

/** An event's spikes, oldest first. `maxMs` is the all-time maximum. */
export interface EventHistory {
  readonly event: LatencyEvent;
  readonly maxMs: number;
  readonly moments: readonly LatencySpike[];
}

/**
 * A request for a worker's events. `resets` names the events to reset, in any case. Null resets
 * none, and an empty list all.
 */
export interface LatencyQuestion {
  readonly resets: readonly string[] | null;
}

export class LatencyEvents {
  readonly #histories = new Map<LatencyEvent, { maxMs: number; moments: LatencySpike[] }>();

  /** `thresholdMs` is a function, because CONFIG SET changes it. 0 disables recording. */
  constructor(readonly thresholdMs: () => number) {}

  /** Records the event if it reaches the threshold. */
  note(event: LatencyEvent, ms: number, nowMs: number): void {
    const threshold = this.thresholdMs();
    if (threshold === 0 || ms < threshold) return;
    const whole = Math.floor(ms), atS = Math.floor(toWallMs(nowMs) / 1000);
    const history = this.#histories.getOrInsert(event, { maxMs: 0, moments: [] });
    history.maxMs = Math.max(history.maxMs, whole);
    const last = history.moments.at(-1);
    if (last?.atS === atS) history.moments.pop();
    history.moments.push({ atS, ms: Math.max(whole, last?.atS === atS ? last.ms : 0) });
    if (history.moments.length > LATENCY_SAMPLES_MAX) history.moments.shift();
  }

  answer({ resets }: LatencyQuestion): EventHistory[] {
    const histories: EventHistory[] = [], names = resets?.map((name) => name.toLowerCase());
    for (const [event, { maxMs, moments }] of this.#histories) {
      if (names !== undefined) {
        if (names.length > 0 && !names.includes(event)) continue;
        this.#histories.delete(event);
      }
      histories.push({ event, maxMs, moments: moments.slice() });
    }
    return histories;
  }
}

/** Answers other workers' requests for this worker's events. */
export function registerLatencyAnswers(bus: Bus, events: LatencyEvents): void {
  bus.answer("latency-events", (payload) => events.answer(payload as LatencyQuestion));
}

/** Merges the workers' histories, keeping the worst spike of each second. */
export function mergeEvents(answers: readonly (readonly EventHistory[])[]): EventHistory[] {
  // The usual case, because latency monitoring is off by default.
  if (answers.every(({ length }) => length === 0)) return [];
  const merged = new Map<LatencyEvent, { maxMs: number; bySecond: Map<number, number> }>();
  for (const { event, maxMs, moments } of answers.flat()) {
    const each = merged.getOrInsert(event, { maxMs: 0, bySecond: new Map() });
    each.maxMs = Math.max(each.maxMs, maxMs);
    for (const { atS, ms } of moments) {
      each.bySecond.set(atS, Math.max(ms, each.bySecond.get(atS) ?? 0));
    }
  }
  return [...merged].map(([event, { maxMs, bySecond }]) => ({
    event,
    maxMs,
    moments: [...bySecond].map(([atS, ms]) => ({ atS, ms }))
      .sort((a, b) => a.atS - b.atS).slice(-LATENCY_SAMPLES_MAX),
  }));
}
