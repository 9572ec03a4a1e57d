// A value inside a JSON text, found by skipping over bytes. No tree is built, so reading one field
// of a large document allocates almost nothing. The text must be valid JSON.
import { BoundedMap } from "../bytes/bounded_map.ts";
import { skipBlanks, skipString, skipValue } from "../bytes/json_skipping.ts";

export type JsonType = "object" | "array" | "string" | "integer" | "number" | "boolean" | "null";

const QUOTE = 34, COMMA = 44, POINT = 46, BACKSLASH = 92, LETTER_E = 101;
const OPEN_ARRAY = 91, CLOSE_ARRAY = 93, OPEN_OBJECT = 123, CLOSE_OBJECT = 125;
/** Any integer with at most this many digits is exact as a float64. */
const EXACT_DIGITS = 15;
/** Up to this length a loop is faster than the decoder. */
const SHORT_NUMBER_BYTES = 12;
const encoder = new TextEncoder(), decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** An error that is reported to the client with its message. */
export class JsonError extends Error {}

export class JsonNode {
  #end = -1;

  /**
   * `memberStart` is the offset of the member's name in an object, and equals `start` elsewhere.
   */
  constructor(
    readonly text: Uint8Array,
    readonly start: number,
    readonly memberStart: number,
    readonly parent: JsonNode | null,
  ) {}

  static root(text: Uint8Array): JsonNode {
    const start = skipBlanks(text, 0), node = new JsonNode(text, start, start, null);
    for (node.#end = text.length; text[node.#end - 1] <= 32;) node.#end--;
    return node;
  }

  get end(): number {
    return this.#end >= 0 ? this.#end : this.#end = skipValue(this.text, this.start);
  }

  get bytes(): Uint8Array {
    return this.text.subarray(this.start, this.end);
  }

  /** The number of containers around this value. */
  get depth(): number {
    return this.parent === null ? 0 : this.parent.depth + 1;
  }

  get isObject(): boolean {
    return this.text[this.start] === OPEN_OBJECT;
  }

  get isArray(): boolean {
    return this.text[this.start] === OPEN_ARRAY;
  }

  get isString(): boolean {
    return this.text[this.start] === QUOTE;
  }

  get isNumber(): boolean {
    const byte = this.text[this.start];
    return byte > COMMA && byte <= 57;
  }

  get isEmpty(): boolean {
    return isClosing(this.text[skipBlanks(this.text, this.start + 1)]);
  }

  /** As in RedisJSON, an integer has neither a fraction nor an exponent, and fits in 64 bits. */
  get type(): JsonType {
    if (this.isNumber) return this.integer === null ? "number" : "integer";
    if (this.isString) return "string";
    if (this.isObject || this.isArray) return this.isObject ? "object" : "array";
    return this.text[this.start] === 110 ? "null" : "boolean";
  }

  get integer(): bigint | null {
    const { text, start, end } = this;
    if (end - start > 20) return null;
    for (let at = start; at < end; at++) {
      if (text[at] === POINT || (text[at] | 32) === LETTER_E) return null;
    }
    const value = BigInt(this.source);
    return BigInt.asIntN(64, value) === value || BigInt.asUintN(64, value) === value ? value : null;
  }

  /** The value as a number, or as a bigint if a float64 would round it. */
  get exactNumber(): number | bigint {
    return (this.end - this.start > EXACT_DIGITS ? this.integer : null) ?? Number(this.source);
  }

  /** The value as JSON text. */
  get source(): string {
    const { text, start, end } = this;
    if (!this.isNumber || end - start > SHORT_NUMBER_BYTES) return decoder.decode(this.bytes);
    let source = "";
    for (let at = start; at < end; at++) source += String.fromCharCode(text[at]);
    return source;
  }

  get string(): string {
    return stringAt(this.text, this.start, this.end);
  }

  /** The member's name, if this value is a member of an object. */
  get name(): string {
    return stringAt(this.text, this.memberStart, this.nameEnd);
  }

  /** The offset after the closing quote of its name. */
  get nameEnd(): number {
    return skipString(this.text, this.memberStart);
  }

  /** The number of members or elements. */
  get length(): number {
    let count = 0;
    for (let at = this.#first(); at >= 0; at = this.#next(this.#valueOf(at))) count++;
    return count;
  }

  /** The first member or element. A scalar has none. */
  get firstChild(): JsonNode | null {
    const at = this.#first();
    return at < 0 ? null : this.childAt(at);
  }

  get nextSibling(): JsonNode | null {
    const at = afterComma(this.text, this.end);
    return at < 0 ? null : this.parent!.childAt(at);
  }

  /**
   * Yields the members or elements one at a time, because the nodes of a large container would
   * exhaust the heap.
   */
  *children(): Generator<JsonNode, void> {
    for (let child = this.firstChild; child !== null; child = child.nextSibling) yield child;
  }

  /** The member or element with this `memberStart`. */
  childAt(memberStart: number): JsonNode {
    return new JsonNode(this.text, this.#valueOf(memberStart), memberStart, this);
  }

  member(name: string): JsonNode | null {
    if (!this.isObject) return null;
    const { text } = this, wanted = quotedName(name);
    for (let at = this.#first(); at >= 0;) {
      let same = 1;
      while (same < wanted.length && text[at + same] === wanted[same]) same++;
      const nameEnd = skipString(text, at), start = skipBlanks(text, skipBlanks(text, nameEnd) + 1);
      // The same name can be written with other escapes.
      const isMatch = same === wanted.length ||
        (text[at + same] === BACKSLASH || text[at + same - 1] === BACKSLASH) &&
          stringAt(text, at, nameEnd) === name;
      if (isMatch) return new JsonNode(text, start, at, this);
      at = this.#next(start);
    }
    return null;
  }

  /** Returns an array's element, or null if there is none. A negative index counts from the end. */
  element(index: number): JsonNode | null {
    if (!this.isArray) return null;
    let at = this.#first(), left = index < 0 ? index + this.length : index;
    for (; left > 0 && at >= 0; left--) at = this.#next(at);
    return at < 0 || left < 0 ? null : new JsonNode(this.text, at, at, this);
  }

  /** The offset of the first member or element, or −1. */
  #first(): number {
    if (!this.isObject && !this.isArray) return -1;
    const at = skipBlanks(this.text, this.start + 1);
    return isClosing(this.text[at]) ? -1 : at;
  }

  #next(valueStart: number): number {
    return afterComma(this.text, skipValue(this.text, valueStart));
  }

  #valueOf(memberStart: number): number {
    const { text } = this;
    if (!this.isObject) return memberStart;
    return skipBlanks(text, skipBlanks(text, skipString(text, memberStart)) + 1);
  }
}

const QUOTED_NAMES_MAX = 1000;
const CACHED_NAME_LENGTH_MAX = 200;
const quotedNames = new BoundedMap<string, Uint8Array>(QUOTED_NAMES_MAX);

/** A member name as JSON text. */
export function quotedName(name: string): Uint8Array {
  let quoted = quotedNames.get(name);
  if (quoted !== undefined) return quoted;
  quoted = encoder.encode(JSON.stringify(name));
  if (name.length <= CACHED_NAME_LENGTH_MAX) quotedNames.set(name, quoted);
  return quoted;
}

function stringAt(text: Uint8Array, start: number, end: number): string {
  const content = decoder.decode(text.subarray(start + 1, end - 1));
  return content.includes("\\") ? JSON.parse(`"${content}"`) : content;
}

function isClosing(byte: number): boolean {
  return byte === CLOSE_ARRAY || byte === CLOSE_OBJECT;
}

/** The start of the member or element that follows a value, or −1 if the value is the last one. */
export function afterComma(text: Uint8Array, valueEnd: number): number {
  const at = skipBlanks(text, valueEnd);
  return text[at] === COMMA ? skipBlanks(text, at + 1) : -1;
}
