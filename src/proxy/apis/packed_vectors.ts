// Decodes the vectors that a model server sends in base64.
import { Buffer } from "node:buffer";

type Numbers = ArrayLike<number> & Iterable<number>;
type Encoding = readonly [name: RegExp, widthBytes: number, decode: (bytes: Buffer) => Numbers];

/** The first match counts. Quantized vectors are integers, whatever their bits mean. */
const ENCODINGS: readonly Encoding[] = [
  [/uint\d|ubinary/, 1, (bytes) => bytes],
  [/int\d|binary/, 1, (bytes) => new Int8Array(bytes)],
  [/e4m3/, 1, (bytes) => Float32Array.from(bytes, fromE4m3)],
  [/e5m2/, 1, (bytes) => new Float16Array(Uint16Array.from(bytes, (top) => top << 8).buffer)],
  [/bfloat16/, 2, (bytes) => {
    const tops = new Uint16Array(bytes.buffer, bytes.byteOffset, bytes.length / 2);
    return new Float32Array(Uint32Array.from(tops, (top) => top << 16).buffer);
  }],
  [/float16/, 2, (bytes) => new Float16Array(bytes.buffer, bytes.byteOffset, bytes.length / 2)],
  [/(?:)/, 4, (bytes) => new Float32Array(bytes.buffer, bytes.byteOffset, bytes.length / 4)],
];

/** Holds 8,192 floats. A buffer for each vector would cost three times as much as its decoding. */
const scratch = Buffer.alloc(32_768);

/**
 * `format` is the request's `vectorFormat()`. The default is float32 in little-endian order. The
 * result is valid until the next call.
 */
export function unpackVector(base64: string, format: string): Numbers {
  const [, widthBytes, decode] = ENCODINGS.find(([name]) => name.test(format))!;
  const bytesMax = Math.ceil(base64.length * 3 / 4);
  const buffer = bytesMax <= scratch.length ? scratch : Buffer.alloc(bytesMax);
  const count = buffer.write(base64, "base64");
  const bytes = buffer.subarray(0, count - count % widthBytes);
  if (widthBytes === 1 || !format.includes("big")) return decode(bytes);
  return decode(widthBytes === 2 ? bytes.swap16() : bytes.swap32());
}

/** Decodes a sign, 4 bits of exponent and 3 of mantissa. The format has no infinity. */
function fromE4m3(byte: number): number {
  const exponent = byte >> 3 & 15;
  const mantissa = byte & 7;
  if (exponent === 15 && mantissa === 7) return NaN;
  const size = exponent === 0 ? mantissa / 512 : (8 + mantissa) * 2 ** (exponent - 10);
  return byte < 128 ? size : -size;
}
