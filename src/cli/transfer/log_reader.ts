// A reader for the commands that Redis logs, in an append-only file or a replication stream.

const READ_BYTES = 1 << 20;
/** A longer argument or command means that the log is corrupt. */
const LENGTH_MAX = 2 ** 32;
/** Longer words are neither command names, options nor numbers. */
const NAME_BYTES_MAX = 24;
const STAR = 42, DOLLAR = 36, HASH = 35, CR = 13, LF = 10, ZERO = 48;

export type Words = readonly (string | Uint8Array)[];

/** Returns a command name, option or number in upper case, and "" for a long or missing word. */
export function textOf(word: string | Uint8Array | undefined): string {
  if (typeof word === "string") return word;
  if (word === undefined || word.length > NAME_BYTES_MAX) return "";
  let text = "";
  for (const byte of word) text += String.fromCharCode(byte > 96 && byte < 123 ? byte - 32 : byte);
  return text;
}

export class CorruptLog extends Error {
  constructor(readonly offset: number) {
    super(`it is corrupt near byte ${offset}`);
  }
}

export class LogReader {
  readonly #read: (into: Uint8Array) => number | null;
  /** The read buffer. It is replaced and never reused, so the words that refer to it stay valid. */
  #bytes = new Uint8Array(0);
  #at = 0;
  #end = 0;
  /** The offset of `#bytes` in the log. */
  #start: number;
  /** The incomplete command: its words so far, and their final number, or −1 before its header. */
  #words: Uint8Array[] = [];
  #wordCount = -1;
  #transaction: Uint8Array[][] | null = null;

  /**
   * `read` returns null if no more data is available now. `offset` starts as the position of the
   * first byte, and then tracks the end of the commands that `next()` has returned.
   */
  constructor(read: (into: Uint8Array) => number | null, public offset: number) {
    this.#read = read;
    this.#start = offset;
  }

  /** Whether bytes of an incomplete command or transaction have been read. */
  get isMidway(): boolean {
    return this.#start + this.#end > this.offset;
  }

  /**
   * Returns the next command, or all commands of the next transaction. Returns null if they are
   * incomplete, and can be called again when there is more to read. Throws a CorruptLog.
   */
  next(): Uint8Array[][] | null {
    for (let words = this.#readCommand(); words !== null; words = this.#readCommand()) {
      const name = words.length === 1 ? textOf(words[0]) : "", queued = this.#transaction;
      if (name === "MULTI") this.#transaction = [];
      else if (queued !== null && name !== "EXEC") queued.push(words);
      else {
        this.#transaction = null;
        this.offset = this.#start + this.#at;
        return name === "EXEC" ? queued ?? [] : [words];
      }
    }
    return null;
  }

  #readCommand(): Uint8Array[] | null {
    if (this.#wordCount < 0) {
      if (!this.#skipAnnotations()) return null;
      const lineBytes = this.#findLineLength();
      if (lineBytes === 0) return null;
      this.#wordCount = this.#readHeader(STAR, lineBytes) || this.#fail();
      this.#at += lineBytes;
    }
    const words = this.#words;
    while (words.length < this.#wordCount) {
      const lineBytes = this.#findLineLength();
      if (lineBytes === 0) return null;
      const length = this.#readHeader(DOLLAR, lineBytes);
      if (!this.#tryBuffer(lineBytes + length + 2)) return null;
      const start = this.#at + lineBytes;
      if (this.#bytes[start + length + 1] !== LF) this.#fail();
      words.push(this.#bytes.subarray(start, start + length));
      this.#at = start + length + 2;
    }
    this.#words = [];
    this.#wordCount = -1;
    return words;
  }

  /** Skips lines such as timestamps. Returns false if nothing follows them yet. */
  #skipAnnotations(): boolean {
    while (this.#tryBuffer(1)) {
      if (this.#bytes[this.#at] !== HASH) {
        return this.#bytes[this.#at] === STAR || this.#fail();
      }
      const lineBytes = this.#findLineLength();
      if (lineBytes === 0) break;
      this.#at += lineBytes;
      if (this.#transaction === null) this.offset = this.#start + this.#at;
    }
    return false;
  }

  /** Returns the length of the next line with its end, or 0 if it is incomplete. */
  #findLineLength(): number {
    for (let length = 1; this.#tryBuffer(length); length++) {
      if (this.#bytes[this.#at + length - 1] === LF) return length;
      if (length === READ_BYTES) this.#fail();
    }
    return 0;
  }

  /** Returns the number after the type byte of the next line. */
  #readHeader(type: number, lineBytes: number): number {
    const bytes = this.#bytes, end = this.#at + lineBytes - 2;
    if (bytes[this.#at] !== type || bytes[end] !== CR || lineBytes < 4) this.#fail();
    let number = 0;
    for (let at = this.#at + 1; at < end; at++) {
      const digit = bytes[at] - ZERO;
      number = number * 10 + digit;
      if (digit < 0 || digit > 9 || number > LENGTH_MAX) this.#fail();
    }
    return number;
  }

  /** Tries to buffer `count` bytes from the current position. */
  #tryBuffer(count: number): boolean {
    if (this.#at + count <= this.#end) return true;
    if (this.#at + count > this.#bytes.length) {
      const bytes = new Uint8Array(count + READ_BYTES);
      bytes.set(this.#bytes.subarray(this.#at, this.#end));
      this.#start += this.#at;
      this.#end -= this.#at;
      this.#at = 0;
      this.#bytes = bytes;
    }
    while (this.#at + count > this.#end) {
      const read = this.#read(this.#bytes.subarray(this.#end));
      if (!read) return false;
      this.#end += read;
    }
    return true;
  }

  #fail(): never {
    throw new CorruptLog(this.#start + this.#at);
  }
}
