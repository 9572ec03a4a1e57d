// Conversion of the CBOR (RFC 8949) that RedisJSON 8.8 stores into JSON text.
//
// RedisJSON writes only definite lengths. An array of one kind of number is a little-endian typed
// array (RFC 8746). Floats get the digits of their exact value, even if they were stored in a
// narrower type.
import { JSON_DEPTH_MAX } from "../bytes/json_syntax.ts";
import { joinBytes } from "../bytes/piecewise_bytes.ts";

const UNSIGNED = 0, NEGATIVE = 1, BYTES = 2, TEXT = 3, ARRAY = 4, MAP = 5, TAG = 6, SIMPLE = 7;
/**
 * If the low five bits of a header are below this, they are its argument. Otherwise they give the
 * size of the argument that follows.
 */
const SIZED_ARGUMENT_MIN = 24;
const LITERALS: Readonly<Record<number, string>> = { 20: "false", 21: "true", 22: "null" };
/** The text is encoded in pieces of this many characters, so that no long string is ever built. */
const PIECE_LENGTH = 16_384;
const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const scratch = new DataView(new ArrayBuffer(4));

type Element = readonly [bytes: number, text: (view: DataView, at: number) => string];

/** Typed arrays by tag. The last one, for bfloat16, is RedisJSON's own. */
const TYPED_ARRAYS: Readonly<Record<number, Element>> = {
  64: [1, (view, at) => String(view.getUint8(at))],
  69: [2, (view, at) => String(view.getUint16(at, true))],
  70: [4, (view, at) => String(view.getUint32(at, true))],
  71: [8, (view, at) => String(view.getBigUint64(at, true))],
  72: [1, (view, at) => String(view.getInt8(at))],
  77: [2, (view, at) => String(view.getInt16(at, true))],
  78: [4, (view, at) => String(view.getInt32(at, true))],
  79: [8, (view, at) => String(view.getBigInt64(at, true))],
  84: [2, (view, at) => floatText(view.getFloat16(at, true))],
  85: [4, (view, at) => floatText(view.getFloat32(at, true))],
  86: [8, (view, at) => floatText(view.getFloat64(at, true))],
  65_536: [2, (view, at) => {
    scratch.setUint16(0, view.getUint16(at, true));
    return floatText(scratch.getFloat32(0));
  }],
};

function floatText(value: number): string {
  if (!Number.isFinite(value)) return "null";
  const text = Object.is(value, -0) ? "-0" : String(value).replace("e+", "e");
  return /[.e]/.test(text) ? text : `${text}.0`;
}

/**
 * Returns the compact JSON text, or null if the input is malformed. `charge` is called with the
 * size of each piece of text, and stops the conversion by returning false.
 */
export function cborToJson(
  cbor: Uint8Array,
  charge: (bytes: number) => boolean,
): Uint8Array | null {
  try {
    return new Conversion(cbor, charge).run();
  } catch (error) {
    // DataView throws a RangeError for truncated input, and the decoder a TypeError.
    if (error instanceof RangeError || error instanceof TypeError) return null;
    throw error;
  }
}

class Conversion {
  readonly #view: DataView;
  readonly #pieces: Uint8Array[] = [];
  #text = "";
  #at = 0;

  constructor(readonly cbor: Uint8Array, readonly charge: (bytes: number) => boolean) {
    this.#view = new DataView(cbor.buffer, cbor.byteOffset, cbor.length);
  }

  run(): Uint8Array {
    this.#value(0);
    if (this.#at !== this.cbor.length) reject();
    this.#endPiece();
    return joinBytes(this.#pieces);
  }

  #value(depth: number): void {
    const header = this.#view.getUint8(this.#at), kind = header >> 5, start = this.#at + 1;
    const argument = this.#readArgument(kind), count = Number(argument);
    if (kind === UNSIGNED) return this.#write(String(argument));
    if (kind === NEGATIVE) return this.#write(String(-1n - BigInt(argument)));
    if (kind === TEXT) return this.#string(count);
    if (kind === SIMPLE) return this.#write(this.#simple(header & 31, start));
    if (depth === JSON_DEPTH_MAX) reject();
    if (kind === TAG) return this.#typedArray(TYPED_ARRAYS[count] ?? reject());
    if (kind !== ARRAY && kind !== MAP) reject();
    this.#write(kind === MAP ? "{" : "[");
    for (let i = 0; i < count; i++) {
      if (i > 0) this.#write(",");
      if (kind === MAP) {
        this.#string(Number(this.#readArgument(TEXT)));
        this.#write(":");
      }
      this.#value(depth + 1);
    }
    this.#write(kind === MAP ? "}" : "]");
  }

  /** Reads a header of the given kind, and returns its value, length or tag. */
  #readArgument(kind: number): number | bigint {
    const view = this.#view, header = view.getUint8(this.#at++), low = header & 31;
    if (header >> 5 !== kind || low > SIZED_ARGUMENT_MIN + 3) reject();
    if (low < SIZED_ARGUMENT_MIN) return low;
    const size = 1 << low - SIZED_ARGUMENT_MIN, at = this.#take(size);
    if (size === 8) return view.getBigUint64(at);
    return size === 4 ? view.getUint32(at) : size === 2 ? view.getUint16(at) : view.getUint8(at);
  }

  #simple(low: number, at: number): string {
    if (low === SIZED_ARGUMENT_MIN + 1) return floatText(this.#view.getFloat16(at));
    if (low === SIZED_ARGUMENT_MIN + 2) return floatText(this.#view.getFloat32(at));
    if (low === SIZED_ARGUMENT_MIN + 3) return floatText(this.#view.getFloat64(at));
    return LITERALS[low] ?? reject();
  }

  #string(bytes: number): void {
    const { cbor } = this;
    this.#write('"');
    for (let at = this.#take(bytes), end; at < this.#at; at = end) {
      end = Math.min(this.#at, at + PIECE_LENGTH);
      // A piece must not end within a character.
      for (let i = 0; i < 3 && end < this.#at && cbor[end] >> 6 === 2; i++) end++;
      this.#write(JSON.stringify(decoder.decode(cbor.slice(at, end))).slice(1, -1));
    }
    this.#write('"');
  }

  #typedArray([size, text]: Element): void {
    const bytes = Number(this.#readArgument(BYTES)), start = this.#take(bytes);
    if (bytes % size !== 0) reject();
    this.#write("[");
    for (let at = start; at < start + bytes; at += size) {
      this.#write(at === start ? text(this.#view, at) : `,${text(this.#view, at)}`);
    }
    this.#write("]");
  }

  /** Skips `count` bytes, and returns their offset. */
  #take(count: number): number {
    if (count > this.cbor.length - this.#at) reject();
    return (this.#at += count) - count;
  }

  #write(text: string): void {
    if ((this.#text += text).length >= PIECE_LENGTH) this.#endPiece();
  }

  #endPiece(): void {
    const piece = encoder.encode(this.#text);
    if (!this.charge(piece.length)) reject();
    this.#pieces.push(piece);
    this.#text = "";
  }
}

function reject(): never {
  throw new RangeError("Cannot convert CBOR: it is malformed or too long");
}
