// The socket operations that one poll has finished. Their callbacks run after the poll, so they may
// start operations and close sockets freely.

/**
 * The most clients that are served before their replies are sent. It is below
 * REPLY_CHUNKS_KEPT_MAX, so that the pool has a reply buffer for each.
 */
const READS_PER_SUBMISSION_MAX = 56;

export interface CompletedSocket {
  completeWrite(): void;
  announceRead(): void;
  completeRead(): void;
}

export class Completions {
  readonly #writes: CompletedSocket[] = [];
  readonly #reads: CompletedSocket[] = [];
  /** The index of the current run's next read, and the end of its reads. */
  #next = 0;
  #end = 0;

  addWrite(socket: CompletedSocket): void {
    this.#writes.push(socket);
  }

  addRead(socket: CompletedSocket): void {
    this.#reads.push(socket);
  }

  get isEmpty(): boolean {
    return this.#reads.length === 0 && this.#writes.length === 0;
  }

  /** Starts a run of the callbacks. Reads that finish later are left for the next run. */
  begin(): void {
    this.#next = 0;
    this.#end = this.#reads.length;
  }

  get hasMoreGroups(): boolean {
    return this.#next < this.#end;
  }

  /** Runs the callbacks of all writes, and those of the run's next group of reads. */
  readonly runGroup = (): void => {
    const reads = this.#reads, from = this.#next, count = this.#end;
    const end = this.#next = Math.min(count, from + READS_PER_SUBMISSION_MAX);
    // Writes run first, so that the replies to the new requests find their output queues idle.
    this.#runWrites();
    if (count > 1) { for (let i = from; i < end; i++) reads[i].announceRead(); }
    for (let i = from; i < end; i++) reads[i].completeRead();
    if (end < count) return;
    if (reads.length > count) reads.splice(0, count);
    // Empty the array with `pop()`, because setting its length to 0 would free its storage.
    else while (reads.length > 0) reads.pop();
  };

  #runWrites(): void {
    const writes = this.#writes;
    for (let i = 0; i < writes.length; i++) writes[i].completeWrite();
    while (writes.length > 0) writes.pop();
  }
}
