// The format of the proxy's values. Each cached answer, or output for one input of a batch, is an
// ordinary string under a key of `keys/cache_key.ts`.
//
//   "MFP1" · length of the description (u32, little-endian) · description (JSON) · body
//   "MFP2" · the same, with the body packed by `decimal_words.ts` · CRC-32 of all that (u32)
//
// Only decimal vectors use the second version, which is a miss for releases up to 0.8.0.
//
// The description is an `AnswerDescription` or an `OutputDescription`, whose fields are listed
// below. Its `headers` are the response headers as pairs of name and value, and its `digest` is a
// CRC-32. If an answer has no `outputTokens`, that count is read from its body.
//
// Any client with access to `proxy:*` can write these keys, so a value is checked when it is read.
// A value in any other format counts as a miss.
import { Buffer } from "node:buffer";
import { crc32 } from "node:zlib";
import { memoized } from "../../bytes/memoized.ts";
import { utf8Text } from "../../runtime/byte_text.ts";
import { keepClassOf } from "../../runtime/kept_classes.ts";
import { zstdCompressInto, zstdDecompressInto } from "../../runtime/zstd_contexts.ts";
import { type Bytes, NO_BYTES } from "../messages/body_source.ts";
import { isObject, parseJson } from "../messages/json_spans.ts";
import type { Header } from "../messages/proxy_headers.ts";
import { CACHED_BYTES_MAX } from "../resources/proxy_limits.ts";
import { packDecimals, unpackDecimals, unpackedLength } from "./decimal_words.ts";
import type { Allocator } from "./entry_store.ts";

/** The cost of computing an answer, which each cache hit saves. */
export interface Cost {
  readonly tokens: number;
  /** How many of `tokens` are output. Absent from the outputs of batches, and up to 0.4.0. */
  readonly outputTokens?: number;
  readonly modelMs: number;
}

/** The conditions under which an answer has allowed its reuse. */
export interface HitLimits {
  /** The Unix time at which its `max-age` ends, or the ID of its audio expires. */
  readonly expiresAtMs?: number;
  /** The headers in its `Vary` that the key leaves out. Its own request had none of them. */
  readonly variesBy?: readonly string[];
}

interface Description extends Cost, HitLimits {
  /** Unix time. */
  storedAtMs: number;
  /** The checksum of the model's digest, if Ollama's was known. */
  digest?: number;
}

export interface AnswerDescription extends Description {
  readonly headers: Header[];
  /** The model and version that the body names. Absent from earlier entries. */
  named?: string;
  /** Set if the model server keeps the answer under its ID, which any client may delete. */
  readonly isKept?: true;
  /**
   * The `TERMS_VERSION` by which a generated answer meets its request's terms. It is absent up to
   * 0.11.0, and true up to 0.13.0.
   */
  readonly meetsTerms?: number | true;
  /** Set if the model server has fetched an input from a URL. */
  readonly isAboutUrl?: true;
  /** Set if an answer on a listed path had a Content-Length, but no Content-Type. */
  readonly hadLength?: true;
  /** The length of the answer, if the stored body is a zstd frame. */
  readonly plainBytes?: number;
}

/** How the output for one input of a batch fits into an answer. By default it is a list's element. */
export interface OutputLayout {
  /** The offset in the body at which the value of `index` is cut out. */
  readonly indexAt?: number | undefined;
  /** If the answer has several lists, the body joins an element of each. */
  readonly columns?: readonly (readonly [name: string, lengthBytes: number])[] | undefined;
}

export interface OutputDescription extends Description, OutputLayout {
  readonly model: string;
  /** The vector's length, as `vectorLength()` returns it. Absent from the first entries. */
  readonly length?: number;
  /**
   * The number of classes, or the length of a vector whose input is an object. It is 0 if it says
   * nothing about the model, and absent up to 0.6.0.
   */
  readonly width?: number | undefined;
  /** The answer's other fields as JSON, for a hit. Absent from the first entries. */
  readonly envelope?: string;
  /** Set if results have an `index`, which has proved not to name their rows. */
  isIndexChecked?: true;
}

export interface Entry<Of extends Description> {
  readonly description: Of;
  readonly body: Bytes;
}

export const HEAP: Allocator = { allocate: (lengthBytes) => new Uint8Array(lengthBytes) };
const MAGIC = [77, 70, 80, 49];
const VERSION_AT = 3;
const PACKED_VERSION = 50;
const HEADER_BYTES = 8;
const CHECKSUM_BYTES = 4;
/** The CRC-32 of any bytes that are followed by their own CRC-32. */
const CRC_RESIDUE = 0x2144df1c;
/** Matches header names in lower case, except the headers that frame the body. */
const HEADER_NAME = /^(?!content-length$|transfer-encoding$)[a-z\d_!#$%&'*+.^`|~-]+$/;
const HEADER_VALUE = /^[\t -~\x80-\xff]*$/;
const SHARED_LENGTH_MAX = 1024;
const sharedDescription = memoized(descriptionOf, SHARED_LENGTH_MAX);
const encoder = new TextEncoder();

export function encodeEntry(
  { description, body }: Entry<AnswerDescription | OutputDescription>,
  memory: Allocator = HEAP,
): Bytes {
  const json = JSON.stringify(description), jsonBytes = Buffer.byteLength(json);
  const value = memory.allocate(HEADER_BYTES + jsonBytes + body.length);
  for (let i = 0; i < MAGIC.length; i++) {
    value[i] = MAGIC[i];
    value[MAGIC.length + i] = jsonBytes >>> 8 * i;
  }
  encoder.encodeInto(json, value.subarray(HEADER_BYTES));
  value.set(body, HEADER_BYTES + jsonBytes);
  return value;
}

/**
 * Returns an `encodeEntry()` for the outputs of one answer, which share few descriptions. If it
 * `packs`, it is an `encodeVectors()`.
 */
export function outputEncoder(
  packs: boolean,
): (output: Entry<OutputDescription>, memory: Allocator) => Bytes {
  const starts = new Map<OutputDescription, Bytes>();
  return ({ description, body }, memory) =>
    withBody(starts.getOrInsertComputed(description, startOf), body, packs, memory);
}

/** Returns the entry of a body with vectors, which are packed if they are decimals. */
export function encodeVectors(
  { description, body }: Entry<AnswerDescription | OutputDescription>,
  memory: Allocator = HEAP,
): Bytes {
  return withBody(startOf(description), body, true, memory);
}

function startOf(description: AnswerDescription | OutputDescription): Bytes {
  return encodeEntry({ description, body: NO_BYTES });
}

function withBody(start: Bytes, body: Bytes, packs: boolean, memory: Allocator): Bytes {
  const packed = packs ? packDecimals(body) : null;
  const end = start.length + (packed ?? body).length;
  const value = memory.allocate(packed === null ? end : end + CHECKSUM_BYTES);
  value.set(start);
  value.set(packed ?? body, start.length);
  if (packed === null) return value;
  value[VERSION_AT] = PACKED_VERSION;
  const checksum = crc32(value.subarray(0, end));
  for (let i = 0; i < CHECKSUM_BYTES; i++) value[end + i] = checksum >>> 8 * i;
  return value;
}

/** Compresses a stream, whose events repeat most of their text. Returns its entry. */
export function encodeStream(
  { description, body }: Entry<AnswerDescription>,
  memory: Allocator = HEAP,
): Bytes {
  const frame = memory.allocate(body.length >> 1), frameBytes = zstdCompressInto(body, frame);
  if (frameBytes <= 0) return encodeEntry({ description, body }, memory);
  const compressed = { ...description, plainBytes: body.length };
  return encodeEntry({ description: compressed, body: frame.subarray(0, frameBytes) }, memory);
}

/** Returns null if the value is missing or invalid. */
export function decodeAnswer(
  value: Bytes | null,
  memory: Allocator = HEAP,
): Entry<AnswerDescription> | null {
  const entry = decode<AnswerDescription>(value, memory);
  if (entry === null) return null;
  const { description } = entry, { headers, plainBytes } = description;
  if (!Array.isArray(headers) || !headers.every(isHeader)) return null;
  keepClassOf(description);
  if (plainBytes === undefined) return entry;
  if (!isBetween(plainBytes, 0, CACHED_BYTES_MAX + 1)) return null;
  // The spare byte shows that the frame has ended.
  const plain = memory.allocate(plainBytes + 1);
  const isIntact = zstdDecompressInto(entry.body, plain) === plainBytes;
  return isIntact ? { description, body: plain.subarray(0, plainBytes) } : null;
}

/** Entries with equal descriptions share the object, which must not be changed. */
export function decodeOutput(
  value: Bytes | null,
  memory: Allocator = HEAP,
): Entry<OutputDescription> | null {
  const entry = decode<OutputDescription>(value, memory, sharedDescription);
  if (entry === null) return null;
  const { indexAt, model, columns } = entry.description, { length } = entry.body;
  const isColumn = (each: unknown) =>
    Array.isArray(each) && typeof each[0] === "string" && isBetween(each[1], 0, length + 1);
  const isValid = typeof model === "string" && length > 0 &&
    (indexAt === undefined || isBetween(indexAt, 0, length)) &&
    (columns === undefined || Array.isArray(columns) && columns.every(isColumn));
  return isValid ? entry : null;
}

/** Returns the length of the body that decoding would unpack, or 0 if the value is not packed. */
export function unpackedBytes(value: Bytes): number {
  return value[VERSION_AT] === PACKED_VERSION ? unpackedLength(value.subarray(bodyAt(value))) : 0;
}

function isBetween(value: number, below: number, above: number): boolean {
  return Number.isInteger(value) && value > below && value < above;
}

export function ageS({ storedAtMs }: Description): number {
  return Math.max(0, Math.floor((Date.now() - storedAtMs) / 1000));
}

function decode<Of extends Description>(
  value: Bytes | null,
  memory: Allocator,
  parse = descriptionOf,
): Entry<Of> | null {
  if (value === null || value.length < HEADER_BYTES) return null;
  for (let i = 0; i < VERSION_AT; i++) if (value[i] !== MAGIC[i]) return null;
  const end = bodyAt(value);
  const description = end <= value.length
    ? parse(utf8Text(value, HEADER_BYTES, end)) as Of | null
    : null;
  if (description === null) return null;
  if (value[VERSION_AT] === MAGIC[VERSION_AT]) return { description, body: value.subarray(end) };
  if (value[VERSION_AT] !== PACKED_VERSION || crc32(value) !== CRC_RESIDUE) return null;
  const body = unpackDecimals(value.subarray(end, -CHECKSUM_BYTES), memory);
  return body === null ? null : { description, body };
}

function bodyAt(value: Bytes): number {
  return HEADER_BYTES + (value[4] | value[5] << 8 | value[6] << 16) + value[7] * 2 ** 24;
}

function descriptionOf(json: string): Description | null {
  const description = parseJson(json) as Description;
  const isValid = isObject(description) && isAmount(description.storedAtMs) &&
    isAmount(description.tokens) && isAmount(description.modelMs);
  if (!isValid) return null;
  const { tokens, outputTokens = 0 } = description;
  return isAmount(outputTokens) && outputTokens <= tokens ? description : null;
}

function isAmount(value: number): boolean {
  return Number.isFinite(value) && value >= 0;
}

function isHeader(header: unknown): boolean {
  if (!Array.isArray(header) || header.length !== 2) return false;
  const [name, value] = header;
  return typeof name === "string" && typeof value === "string" && HEADER_NAME.test(name) &&
    HEADER_VALUE.test(value);
}
