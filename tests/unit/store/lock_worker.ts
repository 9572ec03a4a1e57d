// A thread for the lock tests. It runs the task in one message, and reports when it is done.
import {
  lockRead,
  lockWrite,
  setWaitHeartbeat,
  unlockRead,
  unlockWrite,
} from "../../../src/store/shard_lock.ts";

/** `words` is a shard's header, and `counter` holds plain words that the lock protects. */
export interface LockTask {
  readonly words: SharedArrayBuffer;
  readonly counter: SharedArrayBuffer;
  readonly rounds: number;
  /** Every this many rounds, the read lock is taken instead. */
  readonly readingEvery: number;
}

/** The word of `counter` that counts the thread's heartbeats while it waits. */
export const SIGNS = 2;

const scope = self as unknown as {
  onmessage: (event: MessageEvent<LockTask>) => void;
  postMessage(message: unknown): void;
};

scope.onmessage = ({ data }) => {
  const words = new Int32Array(data.words), counter = new Int32Array(data.counter);
  setWaitHeartbeat(() => Atomics.add(counter, SIGNS, 1));
  let disturbed = 0;
  for (let round = 1; round <= data.rounds; round++) {
    const isReading = round % data.readingEvery === 0;
    if (isReading) lockRead(words);
    else lockWrite(words);
    // Plain loads and stores on purpose: without the lock most of these would be lost.
    const before = counter[0];
    counter[0] = before + 1;
    counter[1] = before;
    if (counter[0] - counter[1] !== 1) disturbed++;
    if (isReading) unlockRead(words);
    else unlockWrite(words);
  }
  scope.postMessage({ disturbed });
};
