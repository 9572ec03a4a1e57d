// The text of all users' rules, in memory that every thread shares; it knows no rule.
//
//   lock · version · length of the text | text
//
// The version changes with the text, and the lock is held while one thread reads it, thinks, and writes it anew.

const LOCK = 0;
const VERSION = 1;
const LENGTH = 2;
const NEXT_DENIAL_ID = 3;
const HEADER_BYTES = 64;
/** Of address space, for some hundred thousand users: memory is taken as they come. */
const BOARD_BYTES = 67_108_864;
const WAIT_MS = 100;

/** `text` is what all begin with. Throws a RangeError if it is too long. */
export function createUsersMemory(text: string): SharedArrayBuffer {
  const memory = new SharedArrayBuffer(BOARD_BYTES);
  if (!new UserBoard(memory).change(() => text)) {
    throw new RangeError(`Cannot keep users: their rules take more than ${BOARD_BYTES} bytes`);
  }
  return memory;
}

/** One thread's view. */
export class UserBoard {
  readonly #words: Int32Array;
  readonly #bytes: Uint8Array;

  constructor(memory: SharedArrayBuffer) {
    this.#words = new Int32Array(memory);
    this.#bytes = new Uint8Array(memory, HEADER_BYTES);
  }

  get version(): number {
    return Atomics.load(this.#words, VERSION);
  }

  /** Whether the text has been replaced since it was first stored. */
  get isChanged(): boolean {
    return this.version > 1;
  }

  /** The `entry-id` of a new ACL LOG entry. */
  takeDenialId(): number {
    return Atomics.add(this.#words, NEXT_DENIAL_ID, 1) >>> 0;
  }

  /** The text, and the version that it has. */
  read(): { readonly text: string; readonly version: number } {
    return this.#locked(() => ({ text: this.#text, version: this.version }));
  }

  /**
   * Replaces the text by what `edit` makes of it; null leaves it. No other thread changes it meanwhile. False: it is too
   * long, and stays as it was.
   */
  change(edit: (text: string) => string | null): boolean {
    return this.#locked(() => {
      const text = edit(this.#text);
      if (text === null) return true;
      const bytes = encoder.encode(text);
      if (bytes.length > this.#bytes.length) return false;
      this.#bytes.set(bytes);
      this.#words[LENGTH] = bytes.length;
      Atomics.add(this.#words, VERSION, 1);
      return true;
    });
  }

  get #text(): string {
    return decoder.decode(this.#bytes.slice(0, this.#words[LENGTH]));
  }

  #locked<Result>(use: () => Result): Result {
    const words = this.#words;
    while (Atomics.compareExchange(words, LOCK, 0, 1) !== 0) Atomics.wait(words, LOCK, 1, WAIT_MS);
    try {
      return use();
    } finally {
      Atomics.store(words, LOCK, 0);
      Atomics.notify(words, LOCK, 1);
    }
  }
}

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
