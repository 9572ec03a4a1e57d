// Recognizes the vectors that a model returns when it fails: all zeros, or not finite.
import { isObject } from "../messages/json_spans.ts";
import { unpackVector } from "./packed_vectors.ts";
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
/** In any other encoding only zeros are recognized. */
const FLOATS = /base64|float16|e\dm\d/;

/** Returns the words with which a request describes its vectors, such as `base64 float16`. */
export function vectorFormat(request: ParsedBody): string {
  return FORMAT_FIELDS.map((name) => valueAt(request, name)).filter((word) =>
    typeof word === "string"
  ).join(" ");
}

/**
 * Checks a whole answer, given its request's `vectorFormat()`. Cohere's `embeddings` may have a list
 * for each number format.
 */
export function hasFaultyVector(
  { data, embedding, embeddings = data ?? [embedding] }: Record<string, unknown>,
  requested: string,
): boolean {
  return Object.entries(isObject(embeddings) ? embeddings : { [requested]: embeddings }).some((
    [format, list],
  ) =>
    Array.isArray(list) && (list.length === 0 || list.some((each) => isFaultyVector(each, format)))
  );
}

/** `vector` is parsed JSON: numbers, a list of them per token, base64, or an object around those. */
export function isFaultyVector(vector: unknown, format: string): boolean {
  if (INTEGERS.test(format)) return false;
  if (typeof vector === "string") return isFaultyPacked(vector, format);
  if (isObject(vector)) return isFaultyVector(vector.values ?? vector.embedding, format);
  // A sparse vector is a list of objects.
  if (!Array.isArray(vector) || isObject(vector[0])) return false;
  const numbers = Array.isArray(vector[0]) ? vector.flat() : vector;
  let hasValue = false;
  for (let i = 0; i < numbers.length; i++) {
    // llama.cpp writes NaN as null, and Google as a string.
    if (!Number.isFinite(numbers[i])) return true;
    hasValue ||= numbers[i] !== 0;
  }
  return !hasValue;
}

/** A loop of its own sees only typed arrays, so V8 can specialize it. */
function isFaultyPacked(base64: string, format: string): boolean {
  const numbers = unpackVector(base64, format);
  const { length } = numbers;
  let hasValue = false;
  for (let i = 0; i < length; i++) {
    if (!Number.isFinite(numbers[i])) return FLOATS.test(format);
    hasValue ||= numbers[i] !== 0;
  }
  return !hasValue;
}
