// The server's latest samples, in a shared ring buffer with one writer.
//
// Times are stored on the expiry clock. If the system clock steps back, the earlier samples move
// back with it, and so stay in order.
import { fromWallMs, toWallMs } from "../clock.ts";
import { HISTORY_SAMPLES } from "../limits.ts";

/** Fields that end in `PerS` are rates. The others are values at the end of the second. */
export const SAMPLE_FIELDS = [
  "atMs",
  // The seconds that the sample covers.
  "spanS",
  "commandsPerS",
  "hitsPerS",
  "missesPerS",
  "errorsPerS",
  // Writes that got an OOM error.
  "refusedPerS",
  "expiredPerS",
  "evictedPerS",
  "bytesInPerS",
  "bytesOutPerS",
  "p50Us",
  "p95Us",
  "p99Us",
  "keys",
  "usedBytes",
  "limitBytes",
  "rssBytes",
  "clients",
  "loopLagMsMax",
  // Pub/Sub.
  "messagesPerS",
  "deliveredPerS",
  "channels",
  // Model calls, through the proxy and under leases.
  "modelCallsPerS",
  "savedCallsPerS",
  "inputsPerS",
  "savedInputsPerS",
  "savedTokensPerS",
  "bypassedPerS",
  "coalescedPerS",
  "staleHitsPerS",
  "leases",
  "waiters",
  // The proxy's entries, and 1 if those figures are estimates.
  "cachedAnswers",
  "cachedAnswerBytes",
  "isAnswerCountEstimated",
  // The proxy's responses, and its upstreams' failures and times.
  "proxy2xxPerS",
  "proxy3xxPerS",
  "proxy4xxPerS",
  "proxy5xxPerS",
  "upstreamConnectPerS",
  "upstreamCutPerS",
  "upstreamTimeoutPerS",
  "upstream5xxPerS",
  "upstream429PerS",
  "firstByteMsP50",
  "firstByteMsP99",
  "brokenPerS",
  "abandonedPerS",
  // The times that the proxy's clients have waited in the last minute.
  "hitMsP50",
  "hitMsP99",
  "missMsP50",
  "missMsP99",
  // The WAL. These are 0 without persistence.
  "logFramesPerS",
  "logRecordsPerS",
  "logBytesPerS",
  "syncsPerS",
  "syncUsMean",
  "syncUsMax",
] as const;
export type SampleField = typeof SAMPLE_FIELDS[number];

/** The groups by which the dashboard charts commands. */
export const FAMILIES = [
  "read",
  "write",
  "delete",
  "expiry",
  "keys",
  "connection",
  "server",
] as const;
export type Family = typeof FAMILIES[number];

/**
 * The buckets of the heat map. The first ends at 2^10 ns (1 µs), each further one is twice as wide,
 * and the last starts at 2^27 ns (134 ms).
 */
export const HEAT_BUCKETS = 19;
export const HEAT_EXPONENT_FIRST = 10;

export interface Sample extends Readonly<Record<SampleField, number>> {
  /** Commands per second by family, in the order of FAMILIES. */
  readonly families: readonly number[];
  /** Commands per second by duration, in HEAT_BUCKETS buckets. */
  readonly heat: readonly number[];
}

const FAMILY_AT = SAMPLE_FIELDS.length;
const HEAT_AT = FAMILY_AT + FAMILIES.length;
const CELLS = HEAT_AT + HEAT_BUCKETS;
const WRITTEN_BYTES = 8;

/** The ring has one more slot than readers see, for the sample that is being written. */
export function createHistoryMemory(samplesMax: number = HISTORY_SAMPLES): SharedArrayBuffer {
  return new SharedArrayBuffer(WRITTEN_BYTES + (samplesMax + 1) * CELLS * 8);
}

export class History {
  readonly #written: Int32Array;
  readonly #cells: Float64Array;
  readonly #slots: number;

  constructor(memory: SharedArrayBuffer) {
    this.#written = new Int32Array(memory, 0, 2);
    this.#cells = new Float64Array(memory, WRITTEN_BYTES);
    this.#slots = this.#cells.length / CELLS;
  }

  /** Appends a sample. Only one thread may write. */
  add(sample: Sample): void {
    const written = this.#written[0];
    this.#write(written, sample);
    Atomics.store(this.#written, 0, written + 1);
  }

  /** Overwrites the last sample. A reader may get some fields of each version. */
  replaceLast(sample: Sample): void {
    this.#write(this.#written[0] - 1, sample);
  }

  /** Returns up to `countMax` samples after `afterMs`, oldest first. */
  since(afterMs = 0, countMax = Infinity): Sample[] {
    const written = Atomics.load(this.#written, 0);
    const samples: Sample[] = [];
    const first = Math.max(0, written - (this.#slots - 1));
    const storedAfterMs = fromWallMs(afterMs);
    for (let i = first; i < written && samples.length < countMax; i++) {
      const at = (i % this.#slots) * CELLS;
      if (this.#cells[at] > storedAfterMs) samples.push(this.#sampleAt(at));
    }
    return samples;
  }

  /** Returns a field of the last sample, or 0 if there is none after `afterMs`. */
  latest(field: SampleField, afterMs: number): number {
    const written = Atomics.load(this.#written, 0), at = ((written - 1) % this.#slots) * CELLS;
    if (written === 0 || this.#cells[at] <= fromWallMs(afterMs)) return 0;
    const value = this.#cells[at + SAMPLE_FIELDS.indexOf(field)];
    return field === "atMs" ? toWallMs(value) : value;
  }

  #write(index: number, sample: Sample): void {
    const cells = this.#cells;
    const at = (index % this.#slots) * CELLS;
    cells[at] = fromWallMs(sample.atMs);
    for (let i = 1; i < FAMILY_AT; i++) cells[at + i] = sample[SAMPLE_FIELDS[i]];
    for (let i = 0; i < FAMILIES.length; i++) cells[at + FAMILY_AT + i] = sample.families[i] ?? 0;
    for (let i = 0; i < HEAT_BUCKETS; i++) cells[at + HEAT_AT + i] = sample.heat[i] ?? 0;
  }

  #sampleAt(at: number): Sample {
    const cells = this.#cells, families: number[] = [], heat: number[] = [];
    const sample = {} as Record<SampleField, number>;
    SAMPLE_FIELDS.forEach((field, i) => sample[field] = cells[at + i]);
    for (let i = FAMILY_AT; i < HEAT_AT; i++) families.push(cells[at + i]);
    for (let i = HEAT_AT; i < CELLS; i++) heat.push(cells[at + i]);
    return Object.assign(sample, { atMs: toWallMs(sample.atMs), families, heat });
  }
}
