// Retry requests. A handler that lacks memory, WAL space or some preparation requests a retry and
// returns without a reply. The engine provides what was missing and runs the handler again. The
// request must come before the handler changes anything.

const NO_REQUEST = 0, MEMORY = 1, LOG_SPACE = 2, PREPARATION = 3, DISK = 4;

/**
 * The running command's retry request. Each worker reuses one object for every command. The request
 * methods return false, so that a handler can return their result.
 */
export class Retry {
  /**
   * The amount requested. For memory it is an estimate, or 0 if little is needed. For WAL space it
   * is the amount needed in addition to the arguments.
   */
  bytes = 0;
  /** The part of `bytes` that the write may not need. */
  marginBytes: number = 0;
  /** Whether `bytes` covers the whole write, however long its arguments are. */
  isTotal = false;
  #reason = NO_REQUEST;
  #preparation: (() => boolean) | null = null;

  get isRequested(): boolean {
    return this.#reason !== NO_REQUEST;
  }

  get needsMemory(): boolean {
    return this.#reason === MEMORY;
  }

  get needsLogSpace(): boolean {
    return this.#reason === LOG_SPACE;
  }

  get needsDisk(): boolean {
    return this.#reason === DISK;
  }

  /** Requests a retry once the values that the command needs have been read from disk. */
  forDisk(): false {
    return this.#request(DISK, 0, null);
  }

  forMemory(bytes = 0, marginBytes = 0): false {
    this.#request(MEMORY, bytes + marginBytes, null);
    this.marginBytes = marginBytes;
    return false;
  }

  /** Requests the memory for a whole write, whose size the handler has computed. */
  forTotalMemory(bytes: number): false {
    this.forMemory(bytes);
    this.isTotal = true;
    return false;
  }

  forLogSpace(bytes: number): false {
    return this.#request(LOG_SPACE, bytes, null);
  }

  /**
   * Requests a retry after `prepare` has run. It runs with no lock held except a transaction's, and
   * returns false if out of memory.
   */
  after(prepare: () => boolean): false {
    return this.#request(PREPARATION, 0, prepare);
  }

  /** Runs the function that was passed to `after()`. */
  prepare(): boolean {
    return this.#preparation!();
  }

  clear(): void {
    this.#reason = NO_REQUEST;
    this.#preparation = null;
  }

  /**
   * Records a request, unless one for anything other than memory is already pending. A pending
   * request for memory is overwritten, because the amount needed may change once the new request
   * has been served.
   */
  #request(reason: number, bytes: number, preparation: (() => boolean) | null): false {
    if (this.#reason > MEMORY) return false;
    this.#reason = reason;
    this.bytes = bytes;
    this.isTotal = false;
    this.#preparation = preparation;
    return false;
  }
}
