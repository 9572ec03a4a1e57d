// Tells a worker's native event loop that the runtime has work to do.
//
// While that loop blocks in a system call, Deno's own loop does not run. The native loop notices
// timers, immediates and the runtime's sockets by itself. Everything else is announced here, or
// else waits for up to SLICE_MS_MAX.
import { signalEventFd } from "./libc.ts";

/**
 * A word in shared memory that a thread waits on. The next word holds the eventfd of the thread's
 * loop while that loop blocks.
 */
interface WakeWord {
  readonly words: Int32Array;
  readonly index: number;
}

export const runtimeWork = {
  /** The runtime has started or finished an operation since the loop last cleared this. */
  isNoted: false,
  /** The number of pending promises that only the runtime can settle. */
  awaitedCount: 0,
  /** The words on which this thread sleeps now. */
  wakeWords: new Set<WakeWord>(),
};

/** Call when an operation of the runtime starts or ends, such as an HTTP request or a TLS write. */
export function noteRuntimeWork(): void {
  runtimeWork.isNoted = true;
}

/** Awaits `promise`, and keeps the native loop from blocking the thread meanwhile. */
export async function awaitInRuntime<Value>(promise: Promise<Value>): Promise<Value> {
  runtimeWork.awaitedCount++;
  try {
    return await promise;
  } finally {
    runtimeWork.awaitedCount--;
  }
}

/**
 * Waits, possibly for hours, until another thread sets `words[index]` from 1 to 0 and calls
 * `wakeSleeper()`. The word at `index + 1` is reserved for the loop.
 */
export async function sleepUntilWoken(words: Int32Array, index: number): Promise<void> {
  const word = { words, index };
  runtimeWork.wakeWords.add(word);
  await Atomics.waitAsync(words, index, 1).value;
  runtimeWork.wakeWords.delete(word);
  noteRuntimeWork();
}

export function wakeSleeper(words: Int32Array, index: number): void {
  Atomics.notify(words, index);
  const eventFd = Atomics.load(words, index + 1);
  if (eventFd !== 0) signalEventFd(eventFd);
}

/**
 * Sets the eventfd that `wakeSleeper()` signals in addition to the word. 0 means none. Returns
 * false if a wake-up is already on its way.
 */
export function redirectWakeUps(eventFd: number): boolean {
  let isAsleep = true;
  for (const { words, index } of runtimeWork.wakeWords) {
    Atomics.store(words, index + 1, eventFd);
    isAsleep &&= Atomics.load(words, index) === 1;
  }
  return isAsleep;
}
