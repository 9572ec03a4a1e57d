// Commands on their way to a server, and which entry each is about; knows neither source nor socket.
import { INTEGER_BYTES_MAX, writeInteger } from "../../bytes/number_format.ts";

const BATCH_BYTES = 262_144;
const ENTRIES_MAX = 1024;
const DOLLAR = 36;
const STAR = 42;
/** A call costs more than some bytes one by one. */
const LOOP_BYTES_MAX = 48;
/** What is beside a string's bytes: its length, and the ends of two lines. */
const FRAME_BYTES = INTEGER_BYTES_MAX + 5;
const encoder = new TextEncoder(), decoder = new TextDecoder();

/** A word that many commands have, in the form in which they have it. */
export function batchWord(word: string): Uint8Array {
  return encoder.encode(`$${word.length}\r\n${word}\r\n`);
}

/** Each entry has its key once, and as many commands as the caller gives all of them. */
export class CommandBatch {
  /** How many entries it has. */
  count = 0;
  length = 0;
  #bytes = new Uint8Array(BATCH_BYTES + FRAME_BYTES);
  /** By entry: where its first command begins, and its key begins and ends. */
  readonly #starts: number[] = [];
  readonly #keyStarts: number[] = [];
  readonly #keyEnds: number[] = [];

  /** The commands from those of one entry on. */
  from(entry: number): Uint8Array {
    return this.#bytes.subarray(entry === 0 ? 0 : this.#starts[entry], this.length);
  }

  /** The words of each command, as views that are valid until the batch changes. */
  commands(): Uint8Array[][] {
    const bytes = this.#bytes, commands: Uint8Array[][] = [];
    for (let at = 0; at < this.length;) {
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

  /** Begins an entry with its first command: a word of so many. */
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

  /** Begins another command of the same entry. */
  command(name: Uint8Array, words: number): void {
    this.#reserve(FRAME_BYTES);
    this.#head(STAR, words);
    this.word(name);
  }

  word(word: Uint8Array): void {
    this.#reserve(word.length);
    this.#copy(word, 0, word.length);
  }

  /** The entry's key, `from[start..end)`. */
  key(from: Uint8Array, start: number, end: number): void {
    this.bulk(from, start, end);
    this.#keyEnds[this.count - 1] = this.length - 2;
    this.#keyStarts[this.count - 1] = this.length - 2 - (end - start);
  }

  /** The key once more, for another command. */
  keyAgain(): void {
    const entry = this.count - 1;
    this.bulk(this.#bytes, this.#keyStarts[entry], this.#keyEnds[entry]);
  }

  bulk(from: Uint8Array, start: number, end: number): void {
    this.#reserve(end - start + FRAME_BYTES);
    this.#head(DOLLAR, end - start);
    this.#copy(from, start, end);
    this.#endLine();
  }

  /** A string of `length` bytes that the caller writes into `into`, at the place that it is given. */
  written(length: number, write: (into: Uint8Array, at: number) => void): void {
    this.#reserve(length + FRAME_BYTES);
    this.#head(DOLLAR, length);
    write(this.#bytes, this.length);
    this.length += length;
    this.#endLine();
  }

  /** A whole number as its digits. */
  integer(value: number): void {
    this.#reserve(INTEGER_BYTES_MAX + FRAME_BYTES);
    // Its length comes before it: two digits, as a moment has, are the rule.
    const bytes = this.#bytes, at = this.length, digitsAt = at + 5;
    const end = writeInteger(bytes, digitsAt, value), count = end - digitsAt;
    this.#head(DOLLAR, count);
    if (this.length !== digitsAt) bytes.copyWithin(this.length, digitsAt, end);
    this.length += count;
    this.#endLine();
  }

  /** An entry's key; it changes with the batch. */
  keyOf(entry: number): Uint8Array {
    return this.#bytes.subarray(this.#keyStarts[entry], this.#keyEnds[entry]);
  }

  keyTextOf(entry: number): string {
    return decoder.decode(this.keyOf(entry));
  }

  #head(kind: number, value: number): void {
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
    const bytes = new Uint8Array(Math.max(needed, this.#bytes.length * 2));
    bytes.set(this.#bytes.subarray(0, this.length));
    this.#bytes = bytes;
  }
}
