// Returns a thread's garbage to the operating system once a burst of work is over.
//
// V8 collects when a program allocates, so a thread that has become quiet would keep its garbage, and the buffers of
// clients that have left, for ever. The C library then keeps what V8 has freed.
import { libc } from "./libc.ts";

/** What `HeapRelease` needs from the runtime. */
export interface ThreadHeap {
  /** The JavaScript heap and the buffers that it refers to, including garbage. */
  usedBytes(): number;
  /** Stops the thread for about 20 ms. */
  collect(): void;
  trimAllocator(): void;
}

const CHECK_MS = 1000;
/** A collection is worthwhile if the heap has grown by this much since the last one, or this many clients have left. */
const GROWTH_BYTES_MIN = 6 * 2 ** 20, CLIENTS_LEFT_MIN = 200;
/** A thread is quiet if it has run fewer commands since the last check. Health checks and metrics go on all the time. */
const QUIET_COMMANDS_MAX = 100;
/** Consecutive quiet checks before a collection. Pools of buffers have been trimmed by then. */
const QUIET_CHECKS = 3;

export class HeapRelease {
  readonly #heap: ThreadHeap;
  #commands = 0;
  #quietChecks = 0;
  #clientsPeak = 0;
  #bytesAfterCollection: number;
  /** Whether a command has run since the heap was last measured. */
  #isStale = false;
  /** Whether the last check has collected. V8 frees buffers in the background, so trimming comes one check later. */
  #hasCollected = false;

  constructor(heap: ThreadHeap = threadHeap) {
    this.#heap = heap;
    this.#bytesAfterCollection = heap.usedBytes();
  }

  /** Takes the thread's total of commands and its current clients. Returns the delay until the next call, in ms. */
  run(commands: number, clients: number): number {
    const heap = this.#heap, newCommands = Math.abs(commands - this.#commands);
    this.#commands = commands;
    this.#isStale ||= newCommands > 0;
    this.#clientsPeak = Math.max(this.#clientsPeak, clients);
    this.#quietChecks = newCommands < QUIET_COMMANDS_MAX ? this.#quietChecks + 1 : 0;
    if (this.#hasCollected) {
      this.#hasCollected = false;
      this.#bytesAfterCollection = heap.usedBytes();
      heap.trimAllocator();
    } else if (this.#quietChecks >= QUIET_CHECKS) {
      this.#quietChecks = 0;
      if (this.#clientsPeak - clients >= CLIENTS_LEFT_MIN || this.#hasGrown()) {
        heap.collect();
        this.#hasCollected = true;
        this.#clientsPeak = clients;
      } else if (this.#isStale) heap.trimAllocator();
      this.#isStale = false;
    }
    return CHECK_MS;
  }

  #hasGrown(): boolean {
    return this.#isStale && this.#heap.usedBytes() > this.#bytesAfterCollection + GROWTH_BYTES_MIN;
  }
}

const threadHeap: ThreadHeap = {
  usedBytes() {
    const { heapTotal, external } = Deno.memoryUsage();
    return heapTotal + external;
  },
  collect() {
    // Defined by V8's `--expose-gc`.
    (globalThis as { gc?(): void }).gc?.();
  },
  trimAllocator() {
    libc?.malloc_trim(0);
  },
};
