// Recognizes the vectors that a model returns when it fails: all zeros, or not finite.
import { Buffer } from "node:buffer";
import { isObject } from "../json_spans.ts";
import { type ParsedBody, valueAt } from "./request_kind.ts";

/** The fields with which OpenAI, Voyage, Jina and vLLM choose the encoding of vectors. */
const FORMAT_FIELDS = [
  "encoding_format",
  "output_dtype",
  "embedding_type",
  "embed_dtype",
  "endianness",
];
/** Quantized vectors may have any bytes. */
const INTEGERS = /int\d|binary/;
/** A number's bytes, and those of its top 16 bits that are all set unless it is finite. */
const FLOATS: readonly (readonly [name: string, widthBytes: number, mask: number])[] = [
  ["bfloat16", 2, 0x7f80],
  ["float16", 2, 0x7c00],
  ["e4m3", 1, 0x7f00],
  ["e5m2", 1, 0x7c00],
  ["base64", 4, 0x7f80],
  // Of an unknown encoding only zeros are recognized.
  ["", 1, -1],
];

/** Returns the words with which a request describes its vectors, such as `base64 float16`. */
export function vectorFormat(request: ParsedBody): string {
  return FORMAT_FIELDS.map((name) => valueAt(request, name)).filter((word) =>
    typeof word === "string"
  ).join(" ");
}

/** Checks a whole answer. Cohere's `embeddings` may have a list for each number format. */
export function hasFaultyVector(
  { embedding, embeddings = [embedding] }: Record<string, unknown>,
): boolean {
  return Object.entries(isObject(embeddings) ? embeddings : { float: embeddings }).some((
    [format, list],
  ) =>
    Array.isArray(list) && (list.length === 0 || list.some((each) => isFaultyVector(each, format)))
  );
}

/** `vector` is parsed JSON: numbers, a list of them per token, base64, or an object around those. */
export function isFaultyVector(vector: unknown, format: string): boolean {
  if (INTEGERS.test(format)) return false;
  if (typeof vector === "string") return isFaultyBytes(Buffer.from(vector, "base64"), format);
  if (isObject(vector)) return isFaultyVector(vector.values ?? vector.embedding, format);
  // A sparse vector is a list of objects.
  if (!Array.isArray(vector) || isObject(vector[0])) return false;
  const numbers = Array.isArray(vector[0]) ? vector.flat() : vector;
  // llama.cpp writes NaN as null, and Google as a string.
  return !numbers.every(Number.isFinite) || numbers.every((number) => number === 0);
}

function isFaultyBytes(bytes: Uint8Array, format: string): boolean {
  const [, widthBytes, mask] = FLOATS.find(([name]) => format.includes(name))!;
  const step = format.includes("big") ? 1 : -1;
  let bits = 0;
  for (let at = step > 0 ? 0 : widthBytes - 1; at < bytes.length; at += widthBytes) {
    const top = bytes[at] << 8 | (widthBytes > 1 ? bytes[at + step] : 0);
    if ((top & mask) === mask) return true;
    bits |= top;
  }
  // The sign does not count, nor do the low bits of a subnormal number.
  return (bits & 0x7fff) === 0;
}
