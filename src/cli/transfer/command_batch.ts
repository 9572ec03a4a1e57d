// A buffer of RESP-encoded commands that remembers which key each command is for.
import { grown } from "../../bytes/grown_array.ts";
import { INTEGER_BYTES_MAX, writeInteger } from "../../bytes/number_format.ts";

const BATCH_BYTES = 262_144;
const ENTRIES_MAX = 1024;
const DOLLAR = 36;
const STAR = 42;
/** Up to this length, a byte loop is faster than calling `set()`. */
const LOOP_BYTES_MAX = 48;
/** The most bytes that a bulk string needs around its contents: the length and two CRLFs. */
const BULK_OVERHEAD_BYTES = INTEGER_BYTES_MAX + 5;
const encoder = new TextEncoder(), decoder = new TextDecoder();

/** Encodes a constant word as a bulk string, for reuse in many commands. */
export function batchWord(word: string): Uint8Array {
  return encoder.encode(`$${word.length}\r\n${word}\r\n`);
}

/**
 * A batch consists of entries. An entry is one key and the commands for that key. All entries of a
 * batch must have the same number of commands.
 */
export class CommandBatch {
  /** The number of entries. */
  count = 0;
  length = 0;
  #bytes = new Uint8Array(BATCH_BYTES + BULK_OVERHEAD_BYTES);
  /** Per entry: the offset of its first command, and the start and end of its key. */
  readonly #starts: number[] = [];
  readonly #keyStarts: number[] = [];
  readonly #keyEnds: number[] = [];

  /** Returns the encoded commands from `entry` to the end of the batch. */
  from(entry: number): Uint8Array {
    return this.#bytes.subarray(entry === 0 ? 0 : this.#starts[entry], this.length);
  }

  /** The words of each command from `entry` on, as views that are valid until the batch changes. */
  commands(entry = 0): Uint8Array[][] {
    const bytes = this.#bytes, commands: Uint8Array[][] = [];
    for (let at = entry === 0 ? 0 : this.#starts[entry]; at < this.length;) {
      const isCommand = bytes[at++] === STAR;
      let count = 0;
      for (; bytes[at] >= 48; at++) count = count * 10 + bytes[at] - 48;
      at += 2;
      if (isCommand) commands.push([]);
      else {
        commands.at(-1)!.push(bytes.subarray(at, at + count));
        at += count + 2;
      }
    }
    return commands;
  }

  get isFull(): boolean {
    return this.length >= BATCH_BYTES || this.count >= ENTRIES_MAX;
  }

  clear(): void {
    this.count = this.length = 0;
  }

  removeLast(): void {
    this.length = this.#starts[--this.count];
  }

  /** Starts an entry and its first command. `words` is the argument count, including the name. */
  entry(name: Uint8Array, words: number): void {
    this.#starts[this.count++] = this.length;
    this.command(name, words);
  }

  /** Appends an entry of another batch. */
  copyEntry(other: CommandBatch, entry: number): void {
    const start = other.#starts[entry], shift = this.length - start;
    const end = entry + 1 < other.count ? other.#starts[entry + 1] : other.length;
    this.#starts[this.count] = this.length;
    this.#keyStarts[this.count] = other.#keyStarts[entry] + shift;
    this.#keyEnds[this.count++] = other.#keyEnds[entry] + shift;
    this.#reserve(end - start);
    this.#copy(other.#bytes, start, end);
  }

  /** Starts another command in the current entry. */
  command(name: Uint8Array, words: number): void {
    this.#reserve(BULK_OVERHEAD_BYTES);
    this.#writeHeader(STAR, words);
    this.word(name);
  }

  word(word: Uint8Array): void {
    this.#reserve(word.length);
    this.#copy(word, 0, word.length);
  }

  /** Appends `from[start..end)` as an argument and records it as the entry's key. */
  key(from: Uint8Array, start: number, end: number): void {
    this.bulk(from, start, end);
    this.#keyEnds[this.count - 1] = this.length - 2;
    this.#keyStarts[this.count - 1] = this.length - 2 - (end - start);
  }

  /** Appends the current entry's key again, as an argument of a further command. */
  keyAgain(): void {
    const entry = this.count - 1;
    this.bulk(this.#bytes, this.#keyStarts[entry], this.#keyEnds[entry]);
  }

  bulk(from: Uint8Array, start: number, end: number): void {
    this.#reserve(end - start + BULK_OVERHEAD_BYTES);
    this.#writeHeader(DOLLAR, end - start);
    this.#copy(from, start, end);
    this.#endLine();
  }

  /** Appends a bulk string of `length` bytes, which `write` fills in place. */
  written(length: number, write: (into: Uint8Array, at: number) => void): void {
    this.#reserve(length + BULK_OVERHEAD_BYTES);
    this.#writeHeader(DOLLAR, length);
    write(this.#bytes, this.length);
    this.length += length;
    this.#endLine();
  }

  /** Appends an integer as a bulk string. */
  integer(value: number): void {
    this.#reserve(INTEGER_BYTES_MAX + BULK_OVERHEAD_BYTES);
    // Write the digits first, after space for a header with a two-digit length, which is right for
    // timestamps. If the header turns out shorter, the digits are moved.
    const bytes = this.#bytes, at = this.length, digitsAt = at + 5;
    const end = writeInteger(bytes, digitsAt, value), count = end - digitsAt;
    this.#writeHeader(DOLLAR, count);
    if (this.length !== digitsAt) bytes.copyWithin(this.length, digitsAt, end);
    this.length += count;
    this.#endLine();
  }

  /** Returns a view of an entry's key, valid until the batch changes. */
  keyOf(entry: number): Uint8Array {
    return this.#bytes.subarray(this.#keyStarts[entry], this.#keyEnds[entry]);
  }

  keyTextOf(entry: number): string {
    return decoder.decode(this.keyOf(entry));
  }

  #writeHeader(kind: number, value: number): void {
    this.#bytes[this.length++] = kind;
    this.length = writeInteger(this.#bytes, this.length, value);
    this.#endLine();
  }

  #endLine(): void {
    this.#bytes[this.length++] = 13;
    this.#bytes[this.length++] = 10;
  }

  #copy(from: Uint8Array, start: number, end: number): void {
    const bytes = this.#bytes;
    let at = this.length;
    if (end - start > LOOP_BYTES_MAX) bytes.set(from.subarray(start, end), at);
    else for (let i = start; i < end; i++) bytes[at++] = from[i];
    this.length += end - start;
  }

  #reserve(count: number): void {
    const needed = this.length + count;
    if (needed <= this.#bytes.length) return;
    const capacity = Math.max(needed, this.#bytes.length * 2);
    this.#bytes = grown(this.#bytes.subarray(0, this.length), capacity);
  }
}
