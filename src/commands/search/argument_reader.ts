// A left-to-right parser over a copy of a search command's arguments. It throws SearchErrors.
import { latin1 } from "../../bytes/latin1.ts";
import { SearchError } from "../../search/definition.ts";
import { numberOf } from "../../search/text/tokenizer.ts";
import type { CommandContext } from "../context/context.ts";
import { insertedCount } from "./default_dialect.ts";

/** No option name is longer, so only this much of an argument is decoded to compare it with one. */
const OPTION_BYTES_MAX = 32;
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/**
 * Copies the arguments, so that they remain valid while the command waits. The copies share one
 * buffer, because each buffer costs an allocation outside the heap. They are 8-byte aligned, so
 * that they can be read as vectors.
 */
export function copyArguments(c: CommandContext): Uint8Array[] {
  let length = 0;
  for (let i = 0; i < c.argCount; i++) length += c.argLength(i) + 7 & ~7;
  const copies = new Uint8Array(length), args: Uint8Array[] = [];
  for (let i = 0, at = 0; i < c.argCount; at += c.argLength(i++) + 7 & ~7) {
    copies.set(c.argBytes(i), at);
    args.push(copies.subarray(at, at + c.argLength(i)));
  }
  return args;
}

export function textOf(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

export function fail(message: string): never {
  throw new SearchError(message);
}

export class ArgumentReader {
  /** The option that was read last, for error messages. */
  #option: string;

  constructor(readonly args: readonly Uint8Array[], public at = 2) {
    this.#option = textOf(args[0]).toUpperCase();
  }

  get isDone(): boolean {
    return this.at >= this.args.length;
  }

  /** The next argument in upper case, without consuming it. Empty at the end. */
  get next(): string {
    return this.isDone
      ? ""
      : latin1(this.args[this.at].subarray(0, OPTION_BYTES_MAX)).toUpperCase();
  }

  option(): string {
    const { next } = this;
    this.bytes();
    return this.#option = next;
  }

  accept(option: string): boolean {
    return this.next === option && this.option() === option;
  }

  expect(option: string): void {
    if (!this.accept(option)) fail(`ERR Bad arguments: expected ${option} at position ${this.at}`);
  }

  /** Rejects the option that was read last. */
  failUnknown(): never {
    fail(
      `ERR Unknown argument \`${textOf(this.args[this.at - 1]).slice(0, 100)}\` at position ${
        this.at - 1 - insertedCount(this.args)
      }`,
    );
  }

  failValue(expected: string): never {
    const found = textOf(this.args[this.at - 1]).slice(0, 100);
    fail(`ERR Bad arguments for ${this.#option}: expected ${expected}, got '${found}'`);
  }

  #failMissing(): never {
    fail(`ERR Bad arguments for ${this.#option}: Expected an argument, but none provided`);
  }

  bytes(): Uint8Array {
    if (this.isDone) this.#failMissing();
    return this.args[this.at++];
  }

  text(): string {
    return textOf(this.bytes());
  }

  /** Reads one of `choices`, ignoring case. Returns it in the spelling of `choices`. */
  choice<const Choice extends string>(choices: readonly Choice[]): Choice {
    const text = this.text().toUpperCase();
    return choices.find((each) => each.toUpperCase() === text) ??
      this.failValue(`one of ${choices.join(", ")}`);
  }

  integer(min = 0, max = Number.MAX_SAFE_INTEGER): number {
    const text = this.text(), value = /^-?\d+$/.test(text) ? Number(text) : NaN;
    if (value >= min && value <= max) return value;
    this.failValue(
      max === Number.MAX_SAFE_INTEGER
        ? `an integer of at least ${min}`
        : `an integer from ${min} to ${max}`,
    );
  }

  number(): number {
    const value = numberOf(this.text());
    if (value >= 0 && Number.isFinite(value)) return value;
    this.failValue("a number of at least 0");
  }

  /** Reads `count argument ...` and returns the arguments. */
  list(countMax?: number): Uint8Array[] {
    const count = this.integer(0, countMax);
    if (count > this.args.length - this.at) this.#failMissing();
    return this.args.slice(this.at, this.at += count);
  }

  /** Reads `count name value ...` and returns the pairs. */
  pairs(): [string, Uint8Array][] {
    const list = this.list();
    if (list.length % 2 !== 0) {
      fail(
        `ERR Bad arguments for ${this.#option}: Parameters must be specified in PARAM VALUE pairs`,
      );
    }
    return list.flatMap((name, i) => i % 2 === 0 ? [[textOf(name), list[i + 1]]] : []);
  }
}
