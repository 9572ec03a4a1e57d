// The arguments of the running command, read in place from its batch. Argument 0 is the command
// name.
import { shortAscii } from "../bytes/latin1.ts";
import { parseBigInteger, parseInteger } from "../bytes/number_format.ts";
import type { RequestBatch } from "../protocol/request_batch.ts";
import { isWord } from "../protocol/key_spec.ts";
import { QUOTED_ARGUMENT_BYTES_MAX } from "../limits.ts";
import { LONG_VALUE_BYTES_MAX } from "../store/store.ts";

export class CommandArguments {
  batch!: RequestBatch;
  /**
   * The index of the command name among the batch's arguments, and the number of arguments
   * including it.
   */
  first = 0;
  argCount = 0;
  /** True for the text protocol, in which a few replies differ. */
  isText = false;

  get bytes(): Uint8Array {
    return this.batch.bytes;
  }

  argStart(index: number): number {
    return this.batch.argStart[this.first + index];
  }

  argEnd(index: number): number {
    return this.batch.argEnd[this.first + index];
  }

  /**
   * Returns a view of an argument, valid only during the command. It is empty for a large value
   * that was received into a block.
   */
  argBytes(index: number): Uint8Array {
    return this.batch.bytes.subarray(this.argStart(index), this.argEnd(index));
  }

  /** Returns an argument's length in bytes, even if the argument was received into a block. */
  argLength(index: number): number {
    const at = this.first + index;
    if (this.batch.stagedArg === at) return this.batch.stagedValue!.lengthBytes;
    return this.batch.argEnd[at] - this.batch.argStart[at];
  }

  /** Whether one of the arguments was received into a block. */
  get hasReceivedBlock(): boolean {
    return this.batch.stagedArg >= this.first && this.batch.stagedArg < this.first + this.argCount;
  }

  /** Returns the greatest `argLength()` after the command name. */
  longestArgument(): number {
    const { argStart, argEnd, stagedValue } = this.batch, end = this.first + this.argCount;
    let bytes = this.hasReceivedBlock ? stagedValue!.lengthBytes : 0;
    for (let at = this.first + 1; at < end; at++) {
      bytes = Math.max(bytes, argEnd[at] - argStart[at]);
    }
    return bytes;
  }

  /** Whether any argument may have to be stored through a block. */
  get hasLargeArgument(): boolean {
    return this.hasReceivedBlock || this.longestArgument() > LONG_VALUE_BYTES_MAX;
  }

  /** Decodes an argument as UTF-8. Invalid bytes become U+FFFD. */
  argText(index: number): string {
    return shortAscii(this.batch.bytes, this.argStart(index), this.argEnd(index)) ??
      decoder.decode(this.argBytes(index).slice());
  }

  /** Returns the start of an argument as text, for an error message or a log. */
  argExcerpt(index: number): string {
    return decoder.decode(this.argBytes(index).slice(0, QUOTED_ARGUMENT_BYTES_MAX));
  }

  /** Returns whether an argument equals `word`, ignoring case. `word` must be upper-case ASCII. */
  argIs(index: number, word: string): boolean {
    return isWord(this.batch, this.first + index, word);
  }

  /**
   * Parses an argument as a 64-bit integer, and clamps it to ±(2^53 − 1). Returns NaN if it is not
   * such an integer.
   */
  argInteger(index: number): number {
    const small = this.argSafeInteger(index);
    if (small === small) return small;
    const large = parseBigInteger(this.batch.bytes, this.argStart(index), this.argEnd(index));
    return large === null ? NaN : large < 0n ? Number.MIN_SAFE_INTEGER : Number.MAX_SAFE_INTEGER;
  }

  /** Like `argInteger()`, but returns NaN instead of clamping, so that the result is exact. */
  argSafeInteger(index: number): number {
    return parseInteger(this.batch.bytes, this.argStart(index), this.argEnd(index));
  }
}

const decoder = new TextDecoder();
