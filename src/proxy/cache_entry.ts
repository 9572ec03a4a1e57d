// The format of the proxy's values. docs/file-formats.md specifies it.
//
//   "MFP1" · length of the description (u32, little-endian) · description (JSON) · body
//
// Any client with access to `proxy:*` can write these keys, so a value is checked when it is read.
import { isObject, parseJson } from "./json_spans.ts";
import type { Header } from "./proxy_headers.ts";

/** The cost of computing an answer, which each cache hit saves. */
export interface Cost {
  readonly tokens: number;
  readonly modelMs: number;
}

interface Description extends Cost {
  /** Unix time. */
  readonly storedAtMs: number;
}

export interface AnswerDescription extends Description {
  readonly headers: Header[];
  /** Set if the model server keeps the answer under its ID, which any client may delete. */
  readonly isKept?: true;
}

/**
 * Describes one cached embedding. Its body is an element of the answer's `data` array, with the
 * value of `index` cut out at the offset `indexAt`.
 */
export interface EmbeddingDescription extends Description {
  readonly indexAt: number;
  readonly model: string;
  /** The vector's length, as `vectorLength()` returns it. Absent from the first entries. */
  readonly length?: number;
  /** The answer's other fields as JSON, for a hit. Absent from the first entries. */
  readonly envelope?: string;
}

export interface Entry<Of extends Description> {
  readonly description: Of;
  readonly body: Uint8Array<ArrayBuffer>;
}

const MAGIC = [77, 70, 80, 49];
const HEADER_BYTES = 8;
/** Matches header names in lower case, except the headers that frame the body. */
const HEADER_NAME = /^(?!content-length$|transfer-encoding$)[a-z\d_!#$%&'*+.^`|~-]+$/;
const HEADER_VALUE = /^[\t -~\x80-\xff]*$/;
const encoder = new TextEncoder();

export function encodeEntry(
  { description, body }: Entry<AnswerDescription | EmbeddingDescription>,
  allocate = (lengthBytes: number): Uint8Array<ArrayBuffer> => new Uint8Array(lengthBytes),
): Uint8Array<ArrayBuffer> {
  const json = encoder.encode(JSON.stringify(description));
  const value = allocate(HEADER_BYTES + json.length + body.length);
  value.set(MAGIC);
  new DataView(value.buffer, value.byteOffset).setUint32(MAGIC.length, json.length, true);
  value.set(json, HEADER_BYTES);
  value.set(body, HEADER_BYTES + json.length);
  return value;
}

/** Returns null if the value is missing, invalid, or older than `maxAgeS`. */
export function decodeAnswer(
  value: Uint8Array<ArrayBuffer> | null,
  maxAgeS: number,
): Entry<AnswerDescription> | null {
  const entry = decode<AnswerDescription>(value, maxAgeS), headers = entry?.description.headers;
  return Array.isArray(headers) && headers.every(isHeader) ? entry : null;
}

export function decodeEmbedding(
  value: Uint8Array<ArrayBuffer> | null,
  maxAgeS: number,
): Entry<EmbeddingDescription> | null {
  const entry = decode<EmbeddingDescription>(value, maxAgeS);
  if (entry === null) return null;
  const { indexAt, model } = entry.description;
  const isInBody = Number.isInteger(indexAt) && indexAt > 0 && indexAt < entry.body.length;
  return isInBody && typeof model === "string" ? entry : null;
}

export function ageS({ storedAtMs }: Description): number {
  return Math.max(0, Math.floor((Date.now() - storedAtMs) / 1000));
}

function decode<Of extends Description>(
  value: Uint8Array<ArrayBuffer> | null,
  maxAgeS: number,
): Entry<Of> | null {
  if (value === null || value.length < HEADER_BYTES) return null;
  if (MAGIC.some((byte, i) => value[i] !== byte)) return null;
  const end = HEADER_BYTES + (value[4] | value[5] << 8 | value[6] << 16) + value[7] * 2 ** 24;
  const parsed = end <= value.length ? parseJson(value.subarray(HEADER_BYTES, end)) : null;
  if (!isObject(parsed)) return null;
  const description = parsed as unknown as Of, { storedAtMs, tokens, modelMs } = description;
  if (![storedAtMs, tokens, modelMs].every((each) => Number.isFinite(each) && each >= 0)) {
    return null;
  }
  const isFresh = Date.now() - storedAtMs <= maxAgeS * 1000;
  return isFresh ? { description, body: value.subarray(end) } : null;
}

function isHeader(header: unknown): boolean {
  if (!Array.isArray(header) || header.length !== 2) return false;
  const [name, value] = header;
  return typeof name === "string" && typeof value === "string" && HEADER_NAME.test(name) &&
    HEADER_VALUE.test(value);
}
