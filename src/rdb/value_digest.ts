// Checksums of DUMP payloads that depend on the value alone, not on its encoding.
import { latin1, latin1Bytes } from "../bytes/latin1.ts";
import { type Collection, collectionOf, type Element } from "./collection.ts";
import { Crc64 } from "./crc64.ts";
import { JsonText, UnknownType } from "./module.ts";
import { readPayload } from "./payload.ts";

/** Later expiry times of fields count as equal, because imports from Valkey clamp them. */
const FIELD_EXPIRES_AT_MS_MAX = Date.UTC(4000, 0);
/** A HyperLogLog caches its cardinality in these bytes, which a read may change. */
const HLL_CACHE_START = 8, HLL_CACHE_END = 16;
const JSON_STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*|\s+/g;
const encoder = new TextEncoder(), decoder = new TextDecoder();

type Part = string | Uint8Array;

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

  /** Adds a page of a collection, without the hash fields that expire by `horizonMs`. */
  addPage(page: Iterable<Element>, horizonMs: number): void {
    const isOrdered = this.type === "a list";
    for (const { strings, id, score, expiresAtMs = 0 } of page) {
      const atMs = Math.min(expiresAtMs, FIELD_EXPIRES_AT_MS_MAX);
      if (atMs !== 0 && atMs <= horizonMs) continue;
      const label = isOrdered ? this.count : id?.text ?? score;
      this.add(label === undefined ? strings : [String(label), ...strings]);
      if (atMs !== 0) this.fieldTtls = addChecksum(this.fieldTtls, [strings[0], String(atMs)]);
    }
  }
}

/** Adds a 52-bit checksum of the parts to `sum`. */
function addChecksum(sum: number, parts: readonly Part[]): number {
  const crc = new Crc64();
  for (const each of parts) {
    const part = typeof each === "string" ? latin1Bytes(each) : each;
    crc.low ^= ~part.length;
    crc.add(part, 0, part.length);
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
  if (value instanceof JsonText) return new ValueDigest("a JSON document").add([canonical(value)]);
  const collection = collectionOf(value);
  if (collection === null) {
    return new ValueDigest(value instanceof UnknownType ? value.name : "a value").add([payload]);
  }
  const digest = emptyDigest(collection);
  for (const page of collection.pages()) digest.addPage(page, horizonMs);
  return digest;
}

/** Like `digestOf()`, for a collection of any size. */
export async function collectionDigest(
  collection: Collection,
  horizonMs: number,
): Promise<ValueDigest> {
  const digest = emptyDigest(collection);
  for await (const page of collection.pages()) digest.addPage(page, horizonMs);
  return digest;
}

/**
 * Returns the digest of a collection without its elements. It omits a stream's times, counters and
 * idle consumers, which Redis does not replicate exactly.
 */
function emptyDigest({ type, stream }: Collection): ValueDigest {
  const digest = new ValueDigest(type === "zset" ? "a sorted set" : `a ${type}`);
  if (stream === undefined) return digest;
  digest.add([stream.lastId.text]);
  for (const { name, lastId, consumers, pending } of stream.groups) {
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
