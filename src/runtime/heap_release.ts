// Returns a thread's garbage to the operating system.
//
// V8 collects when a program allocates, so a thread that has become quiet would keep its garbage,
// and the buffers of clients that have left, for ever. After one huge command it also lets the heap
// grow to several times that command's size. The C library then keeps what V8 has freed.
import { TICK_MS } from "../limits.ts";
import { boundLibc } from "./libc.ts";

/** What `HeapRelease` needs from the runtime. */
export interface ThreadHeap {
  /** The JavaScript heap and the buffers that it refers to, including garbage. */
  usedBytes(): number;
  /** Stops the thread for about 20 ms. Unused buffers are freed in the background. */
  collect(): void;
  /** Like `collect()`, but takes twice as long, and also frees unused code and partly empty pages. */
  compact(): void;
  trimAllocator(): void;
}

const MIB = 2 ** 20;
/** The heap growth that triggers a collection: a little in a quiet thread, more in a busy one. */
const QUIET_GROWTH_BYTES = 6 * MIB, BUSY_GROWTH_BYTES = 96 * MIB;
/**
 * A collection costs as much as hundreds of requests. Under a steady light load, a thread therefore
 * tolerates this growth, until STEADY_MS have passed since its last collection.
 */
const STEADY_GROWTH_BYTES = 24 * MIB;
const STEADY_MS = 60_000;
/** Shorter than a tick, so that a sleeping ticker keeps to it too. */
const TRIM_DELAY_MS = TICK_MS - 1;
/** A quiet thread also collects after this many clients have left. */
const DEPARTED_CLIENTS_MIN = 200;
/**
 * A thread is quiet if it runs fewer than QUIET_COMMANDS_MAX commands in QUIET_MS. That period is
 * long enough for the buffer pools to have released their unused buffers.
 */
const QUIET_COMMANDS_MAX = 300, QUIET_MS = 3000;

/** When a thread compacts what its startup has left, unless it is in use by then. Frees 3 MB. */
export const STARTUP_COMPACTION_MS = 2000;

export class HeapRelease {
  readonly #heap: ThreadHeap;
  #lastCommands = 0;
  /** The start of the current period, which counts as quiet if few commands run in it. */
  #periodStartMs = 0;
  #periodCommands = 0;
  #clientsPeak = 0;
  #baselineBytes: number;
  /**
   * The lowest value that `#baselineBytes`, the heap size from which growth is measured, has had.
   */
  #floorBytes: number;
  /**
   * The delay after which a quiet thread collects again if its heap is still above `#floorBytes`.
   * It doubles each time. Repeating is needed because surviving objects can become garbage without
   * any heap growth.
   */
  #repeatAfterMs = Infinity;
  #collectedAtMs = 0;
  /**
   * Whether the last tick ran a collection. The allocator is trimmed one tick later, because V8
   * frees buffers in the background.
   */
  #hasCollected = false;
  /** Whether a command has run since the allocator was trimmed. */
  #hasWorked = false;
  /** Whether a command has run since the heap was last checked for QUIET_GROWTH_BYTES. */
  #mayHaveGrown = false;
  #busyAtMs = -Infinity;
  #isFirstPeriod = true;
  /** Whether the last collection has left only what the thread needs without clients. */
  #isAtFloor = false;
  /** The size of the large requests since the heap was last measured for them. */
  #requestBytes = 0;

  /** `garbageBytesMax` is the garbage that large requests may leave in a small container. */
  constructor(heap: ThreadHeap = threadHeap, readonly garbageBytesMax = Infinity) {
    this.#heap = heap;
    this.#baselineBytes = this.#floorBytes = heap.usedBytes();
  }

  /**
   * Collects garbage or trims the allocator if either is due. Takes the thread's total number of
   * commands and its current clients. Returns the delay until the next call, in ms.
   */
  run(commands: number, clients: number, nowMs: number): number {
    const isActive = commands !== this.#lastCommands;
    this.#lastCommands = commands;
    this.#hasWorked ||= isActive;
    this.#mayHaveGrown ||= isActive;
    this.#clientsPeak = Math.max(this.#clientsPeak, clients);
    if (this.#hasCollected) {
      this.#hasCollected = false;
      this.#baselineBytes = this.#heap.usedBytes();
      if (this.#isAtFloor) this.#floorBytes = this.#baselineBytes;
      this.#isAtFloor = false;
      this.#heap.trimAllocator();
    } else if (isActive && this.#hasGrown(BUSY_GROWTH_BYTES)) this.#collect(clients, nowMs);
    else if (nowMs - this.#periodStartMs >= QUIET_MS) {
      if (Math.abs(commands - this.#periodCommands) < QUIET_COMMANDS_MAX) {
        this.#releaseWhileQuiet(clients, nowMs);
      } else this.#busyAtMs = nowMs;
      this.#isFirstPeriod = false;
      this.#periodStartMs = nowMs;
      this.#periodCommands = commands;
    }
    return this.#hasCollected ? TRIM_DELAY_MS : TICK_MS;
  }

  /** Has the next period compact what startup has left, also if startup took several periods. */
  noteStartupEnd(): void {
    this.#isFirstPeriod = true;
  }

  /** Counts a large request that has ended. Their garbage can fill a container between two ticks. */
  noteRequest(bytes: number): void {
    const { garbageBytesMax } = this;
    if (
      garbageBytesMax >= BUSY_GROWTH_BYTES || (this.#requestBytes += bytes) < garbageBytesMax / 4
    ) return;
    this.#requestBytes = 0;
    if (!this.#hasGrown(garbageBytesMax)) return;
    this.#heap.collect();
    this.#hasCollected = true;
    this.#baselineBytes = this.#heap.usedBytes();
  }

  #releaseWhileQuiet(clients: number, nowMs: number): void {
    const isSteady = this.#hasWorked && nowMs - this.#collectedAtMs < STEADY_MS &&
      nowMs - this.#busyAtMs >= STEADY_MS;
    const growthBytes = isSteady ? STEADY_GROWTH_BYTES : QUIET_GROWTH_BYTES;
    const hasGarbage = this.#clientsPeak - clients >= DEPARTED_CLIENTS_MIN ||
      this.#mayHaveGrown && this.#hasGrown(growthBytes);
    const isRepeatDue = nowMs - this.#collectedAtMs >= this.#repeatAfterMs &&
      this.#heap.usedBytes() > this.#floorBytes + growthBytes;
    this.#mayHaveGrown &&= isSteady;
    if (this.#isFirstPeriod && clients === 0) {
      this.#heap.compact();
      this.#hasCollected = true;
      // The code that was loaded since the thread began is no garbage.
      this.#isAtFloor = true;
    } else if (hasGarbage) this.#collect(clients, nowMs);
    else if (isRepeatDue) this.#collect(clients, nowMs, 2 * this.#repeatAfterMs);
    else if (this.#hasWorked) this.#heap.trimAllocator();
    this.#hasWorked = false;
  }

  #collect(clients: number, nowMs: number, repeatAfterMs = QUIET_MS): void {
    this.#collectedAtMs = nowMs;
    this.#repeatAfterMs = repeatAfterMs;
    this.#heap.collect();
    this.#hasCollected = true;
    this.#clientsPeak = clients;
  }

  #hasGrown(bytes: number): boolean {
    const usedBytes = this.#heap.usedBytes();
    this.#baselineBytes = Math.min(this.#baselineBytes, usedBytes);
    this.#floorBytes = Math.min(this.#floorBytes, usedBytes);
    return usedBytes > this.#baselineBytes + bytes;
  }
}

/** Defined by V8's `--expose-gc`. */
const { gc } = globalThis as { gc?(options?: Record<string, string>): void };

/** The buffers that wait for reuse without their pages. They do not count as used. */
export const releasedBuffers: ArrayBuffer[] = [];

export const threadHeap: ThreadHeap = {
  usedBytes() {
    const { heapTotal, external } = Deno.memoryUsage();
    const releasedBytes = releasedBuffers.reduce((sum, { byteLength }) => sum + byteLength, 0);
    return heapTotal + external - releasedBytes;
  },
  collect() {
    gc?.();
  },
  compact() {
    gc?.({ type: "major", execution: "sync", flavor: "last-resort" });
  },
  trimAllocator() {
    boundLibc()?.malloc_trim(0);
  },
};

const M_TRIM_THRESHOLD = -1, M_MMAP_THRESHOLD = -3;

/**
 * Fixes the thresholds of the C library's allocator for the whole process. By default glibc raises
 * them to fit the largest buffer that was freed, and then keeps up to 64 MiB at the top of each
 * thread's arena, which malloc_trim() does not release.
 */
export function configureAllocator(): void {
  boundLibc()?.mallopt(M_TRIM_THRESHOLD, 2 * MIB);
  // Shorter buffers, such as copies of a 4 MB value, reuse memory instead of faulting in pages.
  boundLibc()?.mallopt(M_MMAP_THRESHOLD, 8 * MIB);
}
