// Bounds the memory of the responses that one worker's clients have yet to take.
//
// A large complete answer counts here instead of in the buffer budget, and so does any other response
// while its write waits. Slow readers therefore turn no hit into a model call. Once the allowance is
// full, large hits wait, and the readers that have stalled the longest are cut.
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
  resolve(): void;
}

export class WaitingOutput implements ByteAccount, Swept {
  sweepIndex = -1;
  readonly readers: SlowReader[] = [];
  onCut: () => void = () => {};
  #bytes = 0;
  readonly #hits: WaitingHit[] = [];
  /** How long a reader may stall while hits wait. It shrinks while one after another has to be cut. */
  #contestedMsMax = CONTESTED_STALL_MS_MAX;
  #isNewestNext = false;
  #isScheduled = false;

  /** `gauge` follows the total. */
  constructor(readonly bytesMax: number, readonly sweep: Sweep, readonly gauge: ByteAccount) {}

  get isFull(): boolean {
    return this.#bytes >= this.bytesMax;
  }

  add(bytes: number): void {
    this.#bytes += bytes;
    this.gauge.add(bytes);
    if (this.isFull) this.sweep.add(this);
    else if (this.#hits.length > 0) this.#schedule();
  }

  /** Lets a large hit wait until the allowance is not full, and counts it while `load` reads it. */
  async inTurn<Result>(bytes: number, load: () => Result | Promise<Result>): Promise<Result> {
    if (bytes <= SHORT_HIT_BYTES_MAX) return await load();
    await new Promise<void>((resolve) => {
      if (this.#hits.length === 0) this.#contestedMsMax = CONTESTED_STALL_MS_MAX;
      this.#hits.push({ bytes, resolve });
      this.#schedule();
    });
    try {
      return await load();
    } finally {
      this.add(-bytes);
    }
  }

  onSweep(nowMs: number): void {
    if (!this.isFull) return this.sweep.delete(this);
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

  get #stallMsMax(): number {
    // A single answer may be larger than the allowance.
    const pressure = Math.min(this.#bytes / this.bytesMax, this.readers.length);
    const stallMs = HTTP_STALL_MS_MAX / pressure ** PRESSURE_EXPONENT;
    return this.#hits.length > 0 ? Math.min(stallMs, this.#contestedMsMax) : stallMs;
  }

  /** Admits hits in a later turn, when those before them have been sent or are counted as waiting. */
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => this.#admitHits());
  }

  #admitHits(): void {
    while (!this.isFull && this.#hits.length > 0) {
      // Both ends take turns, so that no hit starves, and a new one need not outlast a crowd.
      const hit = this.#isNewestNext ? this.#hits.pop()! : this.#hits.shift()!;
      this.#isNewestNext = !this.#isNewestNext;
      this.add(hit.bytes);
      hit.resolve();
    }
    this.#isScheduled = false;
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
