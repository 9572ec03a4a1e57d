// The gate that keeps rename effects out of the part of a log that is replayed onto a fuzzy scan.
//
// A scan that overlaps a rename may see the value under neither name, under both, or in part. Replay
// could not repair that, because the effect does not hold the value. A snapshot, backup or migration
// therefore closes the gate, lets the running writes end, and only then chooses where replay starts.
// A command asks under its write locks.
const SCANS_AT = 0;
const YIELDING_SCAN_AT = 1;
const WRITTEN_BYTES_AT = 2;

/** The states of the scan that yields to renames. */
const NONE = 0;
const RUNNING = 1;
const CANCELLED = 2;

export function createRenameGateMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(12);
}

export class RenameGate {
  readonly #words: Int32Array;

  constructor(memory: SharedArrayBuffer) {
    this.#words = new Int32Array(memory);
  }

  /** Closes the gate until the result is called. Further calls of the result do nothing. */
  close(): () => void {
    let isClosed = true;
    Atomics.add(this.#words, SCANS_AT, 1);
    return () => {
      if (isClosed) Atomics.sub(this.#words, SCANS_AT, 1);
      isClosed = false;
    };
  }

  /** Closes the gate for a scan that a rename may cancel. Only one such scan runs at a time. */
  beginYieldingScan(): void {
    this.noteWritten(0);
    Atomics.store(this.#words, YIELDING_SCAN_AT, RUNNING);
  }

  /** Records how much the scan that yields has written so far. */
  noteWritten(bytes: number): void {
    Atomics.store(this.#words, WRITTEN_BYTES_AT, Math.min(bytes, 2 ** 31 - 1));
  }

  /** The written bytes that `forceOpen()` would discard, counted up to 2 GiB. */
  get bytesAtStake(): number {
    return this.canOpen && !this.isOpen ? Atomics.load(this.#words, WRITTEN_BYTES_AT) : 0;
  }

  get isScanCancelled(): boolean {
    return this.#words[YIELDING_SCAN_AT] === CANCELLED;
  }

  /** Returns whether the scan is valid. */
  endYieldingScan(): boolean {
    return Atomics.exchange(this.#words, YIELDING_SCAN_AT, NONE) === RUNNING;
  }

  /** Whether a rename effect may be logged. */
  get isOpen(): boolean {
    return this.canOpen && Atomics.load(this.#words, YIELDING_SCAN_AT) !== RUNNING;
  }

  /** Whether `forceOpen()` would succeed. */
  get canOpen(): boolean {
    return Atomics.load(this.#words, SCANS_AT) === 0;
  }

  /** Like `isOpen`, but cancels a scan that yields. */
  forceOpen(): boolean {
    if (!this.canOpen) return false;
    Atomics.compareExchange(this.#words, YIELDING_SCAN_AT, RUNNING, CANCELLED);
    return true;
  }
}
