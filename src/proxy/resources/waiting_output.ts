// Bounds the memory of the responses that one worker's clients have yet to take.
//
// A large complete answer counts here instead of in the buffer budget, and so does any other response
// while its write waits. Slow readers therefore turn no hit into a model call.
//
// The allowance assumes that the store and all other buffers are full, which is rare. Beyond it, output
// therefore borrows the memory that the process does not use. Only when that runs out do large hits
// wait, and the readers that have stalled the longest are cut.
import { setImmediate } from "node:timers";
import { HTTP_STALL_MS_MAX } from "../../limits.ts";
import type { Socket } from "../../runtime/socket.ts";
import { sendPauseMs } from "../../runtime/tcp_state.ts";
import { CONTESTED_STALL_MS_MAX, SHORT_HIT_BYTES_MAX } from "./proxy_limits.ts";
import type { Sweep, Swept } from "./sweep.ts";

/** At twice the allowance a reader may stall for 4 s, and at four times for 0.5 s. */
const PRESSURE_EXPONENT = 3;
/** About 50 cuts reach the minimum, so that a crowd which never reads holds up no hit for minutes. */
const STALL_DECAY = 0.95;
const CONTESTED_STALL_MS_MIN = 250;
/** The resident fractions of the memory limit from which large hits wait, and memory is short. */
const LENDING_FRACTION_MAX = 7 / 8;
const SHORT_FRACTION_MIN = 15 / 16;
/** The most that all workers borrow. On a large machine, other processes may use the rest. */
const BORROWED_BYTES_MAX = 512 * 2 ** 20;
/** What the runtime may buffer for one reader, mostly in `fetch`. */
const UNCOUNTED_BYTES_MAX = 512 * 1024;

export interface ProcessMemory {
  readonly config: { readonly grantedBytes: number; readonly workerCount: number };
  residentBytes(): number;
}

export interface ByteAccount {
  /** Counts `bytes` more, or fewer if negative. */
  add(bytes: number): void;
}

export interface RequestMemory {
  /** Counts the memory in `account` from now on. Null moves it back. */
  moveTo(account: ByteAccount | null): void;
}

interface WaitingHit {
  readonly bytes: number;
  readonly hasBegun: boolean;
  resolve(): void;
}

export class WaitingOutput implements ByteAccount, Swept {
  sweepIndex = -1;
  readonly readers: SlowReader[] = [];
  onCut: () => void = () => {};
  /** Without it, nothing is borrowed. */
  process: ProcessMemory | null = null;
  #bytes = 0;
  /** How far the total may exceed the allowance until the next sweep. */
  #creditBytes = 0;
  #isMemoryShort = true;
  /** How far the process exceeds its memory limit. */
  #excessBytes = 0;
  readonly #hits: WaitingHit[] = [];
  /** How long a reader may stall while hits wait. It shrinks while one after another has to be cut. */
  #contestedMsMax = CONTESTED_STALL_MS_MAX;
  #isNewestNext = false;
  #isScheduled = false;

  /** `gauge` follows the total. */
  constructor(readonly bytesMax: number, readonly sweep: Sweep, readonly gauge: ByteAccount) {}

  get exceedsAllowance(): boolean {
    return this.#bytes >= this.bytesMax;
  }

  get isFull(): boolean {
    return this.#bytes >= this.bytesMax + this.#creditBytes;
  }

  /** Whether the process is close to its memory limit, or cannot tell. */
  get isProcessShort(): boolean {
    const { process } = this;
    return process === null ||
      process.residentBytes() >= process.config.grantedBytes * SHORT_FRACTION_MIN;
  }

  /** Whether the allowance is used up, and some clients are slow to read. */
  get isHeldUp(): boolean {
    return this.exceedsAllowance && this.readers.length > 0;
  }

  /** Whether hits wait for memory that slow readers will soon have to give up. */
  get delaysHits(): boolean {
    return this.isHeldUp &&
      (this.#hits.length > 0 || this.#isMemoryShort);
  }

  add(bytes: number): void {
    this.#bytes += bytes;
    this.gauge.add(bytes);
    if (this.exceedsAllowance) this.sweep.add(this);
    this.#schedule();
  }

  /**
   * Lets a large hit wait until there is memory, and counts it while `load` reads it. One that
   * `hasBegun` holds a part of its memory already, so it goes before all others.
   */
  async inTurn<Result>(
    bytes: number,
    load: () => Result | Promise<Result>,
    hasBegun: boolean = false,
  ): Promise<Result> {
    if (bytes <= SHORT_HIT_BYTES_MAX) return await load();
    if (hasBegun && !this.isFull) this.add(bytes);
    else await this.#wait(bytes, hasBegun);
    try {
      return await load();
    } finally {
      this.add(-bytes);
    }
  }

  #wait(bytes: number, hasBegun: boolean): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    if (this.#hits.length === 0) this.#contestedMsMax = CONTESTED_STALL_MS_MAX;
    this.#hits.push({ bytes, hasBegun, resolve });
    this.#schedule();
    return promise;
  }

  onSweep(nowMs: number): void {
    this.#creditBytes = 0;
    if (!this.exceedsAllowance) return this.sweep.delete(this);
    if (this.process !== null) this.#borrow(this.process);
    if (!this.isFull) return this.#schedule();
    for (const reader of this.readers.toSorted((a, b) => a.progressAtMs - b.progressAtMs)) {
      if (!this.isFull || nowMs - reader.progressAtMs < this.#stallMsMax) return;
      reader.askKernel(nowMs);
      if (nowMs - reader.progressAtMs < this.#stallMsMax) continue;
      this.#contestedMsMax = Math.max(CONTESTED_STALL_MS_MIN, this.#contestedMsMax * STALL_DECAY);
      this.onCut();
      reader.end();
      reader.cut();
    }
  }

  #borrow(process: ProcessMemory): void {
    const { grantedBytes, workerCount } = process.config;
    const residentBytes = process.residentBytes();
    const borrowedBytes = this.#bytes - this.bytesMax;
    const borrowedBytesMax = BORROWED_BYTES_MAX / workerCount;
    this.#isMemoryShort = residentBytes >= grantedBytes * SHORT_FRACTION_MIN ||
      borrowedBytes >= borrowedBytesMax;
    this.#excessBytes = Math.max(0, residentBytes - grantedBytes);
    // No credit could satisfy such a crowd, and serving it leaves garbage that needs the memory.
    const isCrowded =
      this.#hits.reduce((sum, { bytes }) => sum + bytes, 0) > grantedBytes / workerCount;
    if (this.#isMemoryShort || isCrowded) return;
    // Only half is taken at a time, because a response also needs memory that is not counted.
    const spareBytes = (grantedBytes * LENDING_FRACTION_MAX - residentBytes) / workerCount / 2;
    this.#creditBytes = Math.max(
      0,
      Math.min(borrowedBytes + spareBytes, borrowedBytesMax * LENDING_FRACTION_MAX),
    );
  }

  get #stallMsMax(): number {
    const { length } = this.readers;
    const bytes = this.#bytes + Math.min(this.#excessBytes, length * UNCOUNTED_BYTES_MAX);
    // A single answer may be larger than the allowance.
    const pressure = Math.min(bytes / this.bytesMax, length);
    const stallMs = this.#isMemoryShort
      ? HTTP_STALL_MS_MAX / pressure ** PRESSURE_EXPONENT
      : Infinity;
    return this.#hits.length > 0 ? Math.min(stallMs, this.#contestedMsMax) : stallMs;
  }

  /** Admits hits in a later turn, when those before them have been sent or are counted as waiting. */
  #schedule(): void {
    if (this.#hits.length === 0 || this.#isScheduled || this.isFull) return;
    this.#isScheduled = true;
    setImmediate(() => this.#admitHits());
  }

  #admitHits(): void {
    // A hit grows when it is sent, so one turn must not spend a large credit.
    const turnBytesMax = Math.max(this.bytesMax, this.#bytes + this.bytesMax / 4);
    while (!this.isFull && this.#bytes < turnBytesMax && this.#hits.length > 0) {
      const hit = this.#takeNextHit();
      this.add(hit.bytes);
      hit.resolve();
    }
    this.#isScheduled = false;
    this.#schedule();
  }

  #takeNextHit(): WaitingHit {
    const hits = this.#hits;
    const begun = hits.findIndex(({ hasBegun }) => hasBegun);
    if (begun >= 0) return hits.splice(begun, 1)[0];
    // Both ends take turns, so that no hit starves, and a new one need not outlast a crowd.
    const hit = this.#isNewestNext ? hits.pop()! : hits.shift()!;
    this.#isNewestNext = !this.#isNewestNext;
    return hit;
  }
}

/** A client whose writes may have to wait. */
export class SlowReader {
  progressAtMs = 0;
  /** The position among the readers, or −1 while no write waits. */
  #index = -1;
  #bytes = 0;
  #memory: RequestMemory | undefined = undefined;

  constructor(readonly output: WaitingOutput, readonly cut: () => void, readonly socket?: Socket) {}

  /** Starts the wait for a write, whose own buffers have `bytes`. The last wait must have ended. */
  begin(bytes: number, memory: RequestMemory | undefined): void {
    this.#index = this.output.readers.push(this) - 1;
    this.#bytes = bytes;
    this.#memory = memory;
    this.noteProgress();
    this.output.add(bytes);
    memory?.moveTo(this.output);
  }

  noteProgress(): void {
    this.progressAtMs = this.output.sweep.nowMs();
  }

  /** Looks for progress that no write has shown, because a socket takes megabytes at a time. */
  askKernel(nowMs: number): void {
    this.progressAtMs = Math.max(this.progressAtMs, nowMs - sendPauseMs(this.socket?.fd ?? -1));
  }

  /** Idempotent. */
  end(): void {
    if (this.#index < 0) return;
    const { readers } = this.output;
    const last = readers.pop()!;
    if (last !== this) readers[this.#index] = last;
    last.#index = this.#index;
    this.#index = -1;
    this.#memory?.moveTo(null);
    this.#memory = undefined;
    this.output.add(-this.#bytes);
  }
}
