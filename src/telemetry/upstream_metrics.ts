// The model proxy's figures for each route, and the state of its failure warning.
//
// The memory holds the warning's two words, followed by each worker's cells for each route.
import type { ProxyRoute } from "../config/proxy_settings.ts";

export const STATUS_FIELDS = ["status2xx", "status3xx", "status4xx", "status5xx"] as const;
export const FAILURE_KINDS = ["connect", "cut", "timeout", "5xx", "429"] as const;
const FIELDS = [
  ...STATUS_FIELDS,
  ...FAILURE_KINDS,
  "answers",
  "broken",
  "abandoned",
  // These survive a reset. Of the times, the workers' maximum counts.
  "openCalls",
  "silenceMs",
  "failedAtMs",
] as const;
export type RouteField = typeof FIELDS[number];
const OPEN_CALLS = FIELDS.indexOf("openCalls");
const SILENCE_MS = FIELDS.indexOf("silenceMs");

const WARNED_AT_MS = 0;
const UNREPORTED = 1;
/** A whole cache line, so that the words share none with a worker's cells. */
const HEADER_BYTES = 64;
/** Further routes share one slot, which is labelled `OTHER`. */
const ROUTES_MAX = 1024;
const WORKER_CELLS = (ROUTES_MAX + 1) * FIELDS.length;

export interface RouteNumbers extends Record<RouteField, number> {
  /** The prefix of its paths. */
  readonly route: string;
  /** Only the origin, because a gateway's path may hold a key. */
  readonly upstream: string;
}

export function createUpstreamMemory(workerCount: number): SharedArrayBuffer {
  return new SharedArrayBuffer(HEADER_BYTES + workerCount * WORKER_CELLS * 8);
}

export function routeLabels({ prefix, url }: ProxyRoute): Pick<RouteNumbers, "route" | "upstream"> {
  return { route: prefix || "/", upstream: new URL(url).origin };
}

/** Returns the figures of all workers, in the order of the routes. */
export function routeNumbers(
  memory: SharedArrayBuffer,
  routes: readonly ProxyRoute[],
): RouteNumbers[] {
  const cells = new Float64Array(memory, HEADER_BYTES);
  return routes.slice(0, ROUTES_MAX + 1).map((route, index) => {
    const labels = index < ROUTES_MAX ? routeLabels(route) : { route: "OTHER", upstream: "OTHER" };
    const figures = FIELDS.map((field, i) => {
      let value = 0;
      for (let at = slotOf(index) + i; at < cells.length; at += WORKER_CELLS) {
        value = field.endsWith("Ms") ? Math.max(value, cells[at]) : value + cells[at];
      }
      return [field, value];
    });
    return { ...labels, ...Object.fromEntries(figures) };
  });
}

function slotOf(routeIndex: number): number {
  return Math.min(routeIndex, ROUTES_MAX) * FIELDS.length;
}

/** The part that one worker writes. */
export class WorkerUpstreamMetrics {
  readonly #words: BigInt64Array;
  readonly #cells: Float64Array;
  #busySlots: number[] = [];
  /** The time of the last warning before this worker's latest failure. */
  #priorWarningAtMs = 0n;

  constructor(memory: SharedArrayBuffer, workerIndex: number) {
    this.#words = new BigInt64Array(memory, 0, 2);
    this.#cells = new Float64Array(
      memory,
      HEADER_BYTES + workerIndex * WORKER_CELLS * 8,
      WORKER_CELLS,
    );
  }

  count(routeIndex: number, field: RouteField): void {
    this.#cells[slotOf(routeIndex) + FIELDS.indexOf(field)]++;
  }

  countFailure(routeIndex: number, field: RouteField): void {
    this.count(routeIndex, field);
    this.#cells[slotOf(routeIndex) + FIELDS.indexOf("failedAtMs")] = Date.now();
  }

  /** Replaces the figures of the calls that are open. */
  setOpenCalls(
    calls: readonly { readonly routeIndex: number; readonly silenceMs: number }[],
  ): void {
    const bySlot = Map.groupBy(calls, ({ routeIndex }) => slotOf(routeIndex));
    for (const at of [...this.#busySlots, ...bySlot.keys()]) {
      const open = bySlot.get(at) ?? [];
      this.#cells[at + OPEN_CALLS] = open.length;
      this.#cells[at + SILENCE_MS] = open.reduce((most, it) => Math.max(most, it.silenceMs), 0);
    }
    this.#busySlots = [...bySlot.keys()];
  }

  reset(): void {
    for (let at = 0; at < WORKER_CELLS; at += FIELDS.length) {
      this.#cells.fill(0, at, at + OPEN_CALLS);
    }
  }

  addUnreportedFailure(): void {
    Atomics.add(this.#words, UNREPORTED, 1n);
    this.#priorWarningAtMs = Atomics.load(this.#words, WARNED_AT_MS);
  }

  /**
   * Claims the next warning for this worker. Returns the failures of all workers since the last
   * one, or the time left if that was less than `intervalMs` ago.
   */
  claimWarning(nowMs: number, intervalMs: number): { count: number } | { waitMs: number } {
    const words = this.#words, lastMs = Atomics.load(words, WARNED_AT_MS);
    if (Atomics.load(words, UNREPORTED) === 0n) return { count: 0 };
    // A later warning has covered this worker's failures, so it would name an outdated cause.
    if (lastMs !== this.#priorWarningAtMs) return { count: 0 };
    const waitMs = Number(lastMs) + intervalMs - nowMs;
    if (waitMs > 0) return { waitMs };
    const seenMs = Atomics.compareExchange(words, WARNED_AT_MS, lastMs, BigInt(Math.floor(nowMs)));
    if (seenMs !== lastMs) return { waitMs: intervalMs };
    return { count: Number(Atomics.exchange(words, UNREPORTED, 0n)) };
  }
}
