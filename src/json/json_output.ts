// A growing buffer for a JSON text that is being written, with an optional size limit.
import { grown } from "../bytes/grown_array.ts";
import { JsonError, type JsonNode } from "./json_node.ts";

/** Up to this length a loop is faster than a view and a native copy. */
const BYTE_LOOP_MAX = 48;
const OPEN_ARRAY = 91, OPEN_OBJECT = 123;

export interface SizeLimit {
  readonly bytesMax: number;
  /** The error for a longer text. */
  readonly error: string;
}

const UNLIMITED: SizeLimit = { bytesMax: Infinity, error: "" };

export class JsonOutput {
  #bytes: Uint8Array;
  #length = 0;

  /**
   * Throws a JsonError if `expectedBytes` exceeds the limit. So does any write beyond the limit.
   */
  constructor(expectedBytes: number, readonly limit: SizeLimit = UNLIMITED) {
    if (expectedBytes > limit.bytesMax) throw new JsonError(limit.error);
    this.#bytes = new Uint8Array(expectedBytes);
  }

  get bytes(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  get length(): number {
    return this.#length;
  }

  ascii(text: string): void {
    const at = this.#extend(text.length), bytes = this.#bytes;
    for (let i = 0; i < text.length; i++) bytes[at + i] = text.charCodeAt(i);
  }

  write(from: Uint8Array, start = 0, end: number = from.length): void {
    let at = this.#extend(end - start);
    const bytes = this.#bytes;
    if (end - start > BYTE_LOOP_MAX) bytes.set(from.subarray(start, end), at);
    else while (start < end) bytes[at++] = from[start++];
  }

  value({ text, start, end }: JsonNode): void {
    this.write(text, start, end);
  }

  /** Starts an element or member: writes a comma unless its container has just been opened. */
  separate(): void {
    const last = this.#bytes[this.#length - 1];
    if (last !== OPEN_ARRAY && last !== OPEN_OBJECT) this.ascii(",");
  }

  /** Starts a member with the name of the given node. */
  name({ text, memberStart, nameEnd }: JsonNode): void {
    this.separate();
    this.write(text, memberStart, nameEnd);
    this.ascii(":");
  }

  /** Extends the output by `count` bytes, and returns their offset. */
  #extend(count: number): number {
    const at = this.#length, { bytesMax, error } = this.limit;
    if ((this.#length += count) <= this.#bytes.length) return at;
    if (this.#length > bytesMax) throw new JsonError(error);
    this.#bytes = grown(this.#bytes, Math.min(bytesMax, this.#length * 2));
    return at;
  }
}
