// The socket operations that one poll has finished. Their callbacks run after the poll, so they may
// start operations and close sockets freely.
import { READS_PER_SUBMISSION_MAX } from "../../limits.ts";

export interface CompletedSocket {
  completeWrite(): void;
  announceRead(): void;
  completeRead(): void;
}

export class Completions {
  readonly #writes: CompletedSocket[] = [];
  readonly #reads: CompletedSocket[] = [];

  addWrite(socket: CompletedSocket): void {
    this.#writes.push(socket);
  }

  addRead(socket: CompletedSocket): void {
    this.#reads.push(socket);
  }

  get isEmpty(): boolean {
    return this.#reads.length === 0 && this.#writes.length === 0;
  }

  /**
   * Runs the callbacks. With many reads it calls `submit()` in between, which sends the replies so
   * far and frees their buffers for the next replies. Reads that finish meanwhile are left for the
   * next run.
   */
  run(submit: () => void): void {
    const reads = this.#reads, count = reads.length;
    // Writes run first, so that the replies to the new requests find their output queues idle.
    this.#runWrites();
    for (let from = 0; from < count; from += READS_PER_SUBMISSION_MAX) {
      if (from > 0) {
        submit();
        this.#runWrites();
      }
      const end = Math.min(count, from + READS_PER_SUBMISSION_MAX);
      if (count > 1) { for (let i = from; i < end; i++) reads[i].announceRead(); }
      for (let i = from; i < end; i++) reads[i].completeRead();
    }
    if (reads.length > count) reads.splice(0, count);
    // Empty the array with `pop()`, because setting its length to 0 would free its storage.
    else while (reads.length > 0) reads.pop();
  }

  #runWrites(): void {
    const writes = this.#writes;
    for (let i = 0; i < writes.length; i++) writes[i].completeWrite();
    while (writes.length > 0) writes.pop();
  }
}
