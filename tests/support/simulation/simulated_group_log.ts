// An in-memory replication log with seeded faults, in simulated time: lost or late replies,
// duplicated or delayed appends, conditions that are checked too early, lagging servers, and a lost
// tail.
import {
  type LogInfo,
  type LogReader,
  type LogRecord,
  REFUSED,
  type ReplicationLog,
  UNKNOWN,
} from "../../../src/cluster/replication/replication_log.ts";
import type { SimulatedTime } from "./simulated_time.ts";
import type { Random } from "../store/store_access.ts";

/** The probability of each fault. */
export interface LogFaults {
  readonly lost: number;
  readonly late: number;
  readonly repeated: number;
  /** A record is appended though its condition does not hold. */
  readonly outOfPlace: number;
  /** A read is answered by a server that lacks the newest records. */
  readonly behind: number;
}

export const NO_FAULTS: LogFaults = { lost: 0, late: 0, repeated: 0, outOfPlace: 0, behind: 0 };

const ANSWER_MS = 800;
const LATE_MS = 8000;
/** The time that a reader takes to notice that it is cut off. */
const NOTICE_MS = 1000;

export class SimulatedGroupLog {
  /** Whether it accepts appends and requests. Readers are not interrupted either way. */
  isUp = true;
  faults: LogFaults = NO_FAULTS;
  #first = 1;
  #records: (Uint8Array | null)[] = [];
  readonly #links = new Set<SimulatedLogLink>();

  constructor(readonly time: SimulatedTime, readonly random: Random) {}

  connect(): SimulatedLogLink {
    const link = new SimulatedLogLink(this);
    this.#links.add(link);
    return link;
  }

  get last(): number {
    return this.#first + this.#records.length - 1;
  }

  happens(part: number): boolean {
    return part > 0 && this.random.below(1_000_000) < part * 1_000_000;
  }

  at(sequence: number): Uint8Array | null {
    return this.#records[sequence - this.#first] ?? null;
  }

  /** The first record from a sequence on. */
  from(sequence: number): LogRecord | null {
    for (let found = Math.max(sequence, this.#first); found <= this.last; found++) {
      const bytes = this.at(found);
      if (bytes !== null) return { sequence: found, bytes };
    }
    return null;
  }

  /** Handles an append as the stream's leader would. */
  take(expected: number, bytes: Uint8Array): number {
    if (expected !== this.last && !this.happens(this.faults.outOfPlace)) return REFUSED;
    this.#records.push(bytes);
    for (const link of this.#links) link.wake();
    return this.last;
  }

  inspect(sequence: number): LogInfo {
    const isBehind = this.happens(this.faults.behind);
    const last = isBehind ? Math.max(this.#first - 1, this.last - this.random.below(5)) : this.last;
    const at = sequence === 0 ? this.#first : sequence;
    const first = this.#first, missingFrom = first + this.#records.findLastIndex(Boolean) + 1;
    return {
      first,
      last,
      record: at <= last ? this.at(at) : null,
      ...at < first ? { firstRecord: this.at(first) } : {},
      ...missingFrom <= last ? { missingFrom } : {},
    };
  }

  /** Loses one of the last records, but not the first. */
  loseRecord(): void {
    const index = this.#records.length - 1 - this.random.below(20);
    if (index > 0) this.#records[index] = null;
  }

  /** The stream is lost and created again. */
  wipe(): void {
    this.#records = [];
    this.#first = 1;
    for (const link of this.#links) link.interrupt();
  }

  /** Removes the records before a sequence. */
  trim(first: number): void {
    const count = Math.min(first - this.#first, this.#records.length);
    if (count <= 0) return;
    this.#records.splice(0, count);
    this.#first += count;
  }

  /** The newest records are gone. Some readers are interrupted, and others do not notice. */
  loseEnd(count: number): void {
    // Records that a snapshot covers were synced long ago.
    const kept = this.#first > 1 ? 1 : 0;
    this.#records.length = Math.max(kept, this.#records.length - count);
    for (const link of this.#links) if (this.random.below(4) > 0) link.interrupt();
  }
}

/** One node's connection to the log. */
export class SimulatedLogLink implements ReplicationLog {
  readonly #log: SimulatedGroupLog;
  readonly #readings = new Set<SimulatedReading>();
  #isCut = false;
  /** A paused node receives nothing before this time. */
  pausedToMs = 0;

  constructor(log: SimulatedGroupLog) {
    this.#log = log;
  }

  get isCut(): boolean {
    return this.#isCut;
  }
  set isCut(isCut: boolean) {
    this.#isCut = isCut;
    if (!isCut) this.wake();
    else this.#log.time.after(NOTICE_MS, () => this.#isCut && this.interrupt());
  }

  append(expected: number, bytes: Uint8Array): Promise<number> {
    const log = this.#log, { faults, time } = log;
    return this.#ask(UNKNOWN, (answer) => {
      const arrive = () => {
        // A delayed append gets through if the node is no longer cut off.
        if (log.isUp && !this.#isCut) answer(log.take(expected, bytes));
      };
      if (!log.happens(faults.lost)) time.after(this.#travelMs(), arrive);
      if (log.happens(faults.repeated)) time.after(log.random.below(LATE_MS), arrive);
    });
  }

  inspect(sequence: number): Promise<LogInfo | null> {
    const log = this.#log;
    return this.#ask<LogInfo | null>(null, (answer) => {
      log.time.after(this.#travelMs(), () => {
        if (log.isUp && !this.#isCut) answer(log.inspect(sequence));
      });
    });
  }

  read(from: number): LogReader {
    const reading = new SimulatedReading(from, this);
    this.#readings.add(reading);
    this.#deliver(reading);
    return reading;
  }

  stop(reading: SimulatedReading): void {
    this.#readings.delete(reading);
  }

  /** Delivers any new records. */
  wake(): void {
    for (const reading of this.#readings) this.#deliver(reading);
  }

  interrupt(): void {
    for (const reading of this.#readings) reading.end();
    this.#readings.clear();
  }

  /** Runs `run` once the node is not paused. */
  hear(run: () => void): void {
    const waitMs = this.pausedToMs - this.#log.time.nowMs;
    if (waitMs > 0) this.#log.time.after(waitMs, () => this.hear(run));
    else run();
  }

  #travelMs(): number {
    const { random, faults } = this.#log;
    return this.#log.happens(faults.late) ? random.below(LATE_MS) : 1 + random.below(4);
  }

  /** Resolves with the answer, or with `none` if it is lost or late. */
  #ask<Answer>(none: Answer, ask: (answer: (value: Answer) => void) => void): Promise<Answer> {
    const log = this.#log, { time } = log;
    return new Promise((resolve) => {
      time.after(ANSWER_MS, () => this.hear(() => resolve(none)));
      ask((value) => {
        if (log.happens(log.faults.lost)) return;
        time.after(1 + log.random.below(3), () => !this.#isCut && this.hear(() => resolve(value)));
      });
    });
  }

  /** Each reader has one record in flight at a time. */
  #deliver(reading: SimulatedReading): void {
    if (reading.isBusy || this.#isCut || !this.#log.isUp) return;
    const record = this.#log.from(reading.from);
    if (record === null) return;
    reading.isBusy = true;
    reading.from = record.sequence + 1;
    this.#log.time.after(1, () =>
      this.hear(() => {
        reading.isBusy = false;
        reading.give(record);
        if (this.#readings.has(reading)) this.#deliver(reading);
      }));
  }
}

class SimulatedReading implements LogReader {
  isBusy = false;
  readonly #records: LogRecord[] = [];
  #hasEnded = false;
  #waiting: ((record: LogRecord | null) => void) | null = null;

  constructor(public from: number, readonly link: SimulatedLogLink) {}

  next(): Promise<LogRecord | null> {
    const record = this.#records.shift();
    if (record !== undefined) return Promise.resolve(record);
    if (this.#hasEnded) return Promise.resolve(null);
    return new Promise((resolve) => this.#waiting = resolve);
  }

  give(record: LogRecord): void {
    if (this.#hasEnded) return;
    if (this.#waiting === null) this.#records.push(record);
    else this.#answer(record);
  }

  stop(): void {
    this.end();
    this.link.stop(this);
  }

  end(): void {
    this.#hasEnded = true;
    this.#answer(null);
  }

  #answer(record: LogRecord | null): void {
    this.#waiting?.(record);
    this.#waiting = null;
  }
}
