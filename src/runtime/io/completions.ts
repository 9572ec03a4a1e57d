// The operations that one poll has finished. Their callbacks run afterwards, so they may start and close anything.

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

  /** Writes come first, so that the replies to the new requests find their output queues idle. */
  run(): void {
    const writes = this.#writes, reads = this.#reads;
    for (let i = 0; i < writes.length; i++) writes[i].completeWrite();
    if (reads.length > 1) { for (let i = 0; i < reads.length; i++) reads[i].announceRead(); }
    for (let i = 0; i < reads.length; i++) reads[i].completeRead();
    // Setting the length would free the arrays' storage.
    while (writes.length > 0) writes.pop();
    while (reads.length > 0) reads.pop();
  }
}
