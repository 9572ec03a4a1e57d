// Checksums of DUMP payloads that depend on the value alone, not on its encoding.
import { latin1, latin1Bytes } from "../bytes/latin1.ts";
import type { ByteRange } from "./byte_range.ts";
import { Crc64 } from "./crc64.ts";
import { isHashFields } from "./hash.ts";
import { RestoredElements } from "./list.ts";
import { JsonText, UnknownType } from "./module.ts";
import { readPayload } from "./payload.ts";
import { SetMembers } from "./set.ts";
import { RestoredScores } from "./sorted_set.ts";
import { RestoredStream } from "./stream.ts";

/** Later expiry times of fields count as equal, because imports from Valkey clamp them. */
const FIELD_EXPIRES_AT_MS_MAX = Date.UTC(4000, 0);
/** A HyperLogLog caches its cardinality in these bytes, which a read may change. */
const HLL_CACHE_START = 8, HLL_CACHE_END = 16;
const JSON_STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*|\s+/g;
const encoder = new TextEncoder(), decoder = new TextDecoder();

type Part = string | Uint8Array | Pick<ByteRange, "bytes" | "start" | "end">;

export class ValueDigest {
  /** The number of elements. */
  count = 0;
  /** The sums of the elements' checksums, which do not depend on their order. */
  content = 0;
  fieldTtls = 0;

  /** `type` is for messages, such as "a hash". */
  constructor(readonly type: string) {}

  add(parts: readonly Part[]): this {
    this.count++;
    this.content = addChecksum(this.content, parts);
    return this;
  }
}

/** Adds a 52-bit checksum of the parts to `sum`. */
function addChecksum(sum: number, parts: readonly Part[]): number {
  const crc = new Crc64();
  for (const each of parts) {
    const part = typeof each === "string" ? latin1Bytes(each) : each;
    const { bytes, start, end } = "bytes" in part
      ? part
      : { bytes: part, start: 0, end: part.length };
    crc.low ^= ~(end - start);
    crc.add(bytes, start, end);
    // A CRC is linear. Without mixing, two fields that swap their values could keep the sum.
    crc.high ^= Math.imul(crc.low ^ crc.low >>> 15, 0x85ebca6b);
    crc.low ^= Math.imul(crc.high ^ crc.high >>> 13, 0xc2b2ae35);
  }
  return (sum + (crc.high >>> 12) * 2 ** 32 + (crc.low >>> 0)) % 2 ** 52;
}

export function stringDigest(value: Uint8Array): ValueDigest {
  const isHll = value.length > HLL_CACHE_END && latin1(value.subarray(0, 4)) === "HYLL";
  return new ValueDigest("a string")
    .add(isHll ? [value.subarray(0, HLL_CACHE_START), value.subarray(HLL_CACHE_END)] : [value]);
}

/** Returns the digest of a payload, without the hash fields that expire by `horizonMs`. */
export function digestOf(payload: Uint8Array, horizonMs: number): ValueDigest {
  const value = readPayload(payload, Infinity);
  if (value instanceof Uint8Array) return stringDigest(value);
  if (value instanceof RestoredStream) return streamDigest(value);
  if (value instanceof JsonText) return new ValueDigest("a JSON document").add([canonical(value)]);
  let digest: ValueDigest;
  if (value instanceof RestoredElements) {
    digest = new ValueDigest("a list");
    for (const element of value.elements()) digest.add([String(digest.count), element]);
  } else if (value instanceof SetMembers) {
    digest = new ValueDigest("a set");
    for (value.rewind(); value.next();) digest.add([value]);
  } else if (value instanceof RestoredScores) {
    digest = new ValueDigest("a sorted set");
    for (value.rewind(); value.next();) digest.add([value.member, String(value.score)]);
  } else if (isHashFields(value)) {
    digest = new ValueDigest("a hash");
    for (value.rewind(); value.next();) {
      const atMs = Math.min(value.expiresAtMs, FIELD_EXPIRES_AT_MS_MAX);
      if (atMs !== 0 && atMs <= horizonMs) continue;
      digest.add([value.name, value.value]);
      if (atMs !== 0) digest.fieldTtls = addChecksum(digest.fieldTtls, [value.name, String(atMs)]);
    }
  } else {
    digest = new ValueDigest(value instanceof UnknownType ? value.name : "a value").add([payload]);
  }
  return digest;
}

/** Omits times, counters and idle consumers, which Redis does not replicate exactly. */
function streamDigest({ entries, lastId, groups }: RestoredStream): ValueDigest {
  const digest = new ValueDigest("a stream").add([lastId.text]);
  for (const { id, strings } of entries) digest.add([id.text, ...strings]);
  for (const { name, lastId, consumers, pending } of groups) {
    digest.add(["group", name, lastId.text]);
    for (const { id, consumer } of pending) {
      digest.add(["pending", name, id.text, consumers[consumer]?.name ?? ""]);
    }
  }
  return digest;
}

/** Gives each string and float one spelling. Integers keep all their digits. */
function canonical({ text }: JsonText): Uint8Array {
  const respell = (token: string): string =>
    token[0] === '"'
      ? JSON.stringify(JSON.parse(token))
      : /[.eE]/.test(token)
      ? String(Number(token))
      : token.trim();
  return encoder.encode(decoder.decode(text).replace(JSON_STRING_OR_NUMBER, respell));
}
