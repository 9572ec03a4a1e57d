// Requests that are encoded once, and then sent repeatedly with other key numbers.
import { Buffer } from "node:buffer";
import { writeDigits } from "../load/requests.ts";

const KEY_DIGITS = 12;

/** A key that consists of this prefix and a number of 12 digits. */
export interface NumberedKey {
  readonly prefix: string;
}

export type Request = readonly (string | Uint8Array | NumberedKey)[];

interface Template {
  readonly bytes: Uint8Array;
  /** The offset after each key's digits. */
  readonly keyEnds: readonly number[];
}

/** Writes the given requests in turn, and starts again after the last. */
export class RequestCycle {
  readonly requestBytesMax: number;
  readonly #templates: readonly Template[];
  #next = 0;

  constructor(requests: readonly Request[]) {
    this.#templates = requests.map(encode);
    this.requestBytesMax = Math.max(...this.#templates.map(({ bytes }) => bytes.length));
  }

  /** Returns the part of `buffer` that now holds `count` requests. Each key calls `nextKey()`. */
  write(buffer: Uint8Array, count: number, nextKey: () => number): Uint8Array {
    let offset = 0;
    for (let i = 0; i < count; i++) {
      const { bytes, keyEnds } = this.#templates[this.#next];
      this.#next = (this.#next + 1) % this.#templates.length;
      buffer.set(bytes, offset);
      for (const end of keyEnds) writeDigits(buffer, offset + end, nextKey());
      offset += bytes.length;
    }
    return buffer.subarray(0, offset);
  }
}

function encode(request: Request): Template {
  const parts: Uint8Array[] = [Buffer.from(`*${request.length}\r\n`)];
  const keyEnds: number[] = [];
  let length = parts[0].length;
  for (const word of request) {
    const isKey = typeof word === "object" && "prefix" in word;
    const bytes = Buffer.from(isKey ? word.prefix + "0".repeat(KEY_DIGITS) : word);
    const part = Buffer.concat([Buffer.from(`$${bytes.length}\r\n`), bytes, Buffer.from("\r\n")]);
    parts.push(part);
    length += part.length;
    if (isKey) keyEnds.push(length - 2);
  }
  return { bytes: Buffer.concat(parts), keyEnds };
}
