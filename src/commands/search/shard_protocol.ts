// What the shard groups of a cluster exchange for a search, as JSON in the replies of FT._SHARD.
//
// Each node plans the query itself, and values are matched by position. A release that changes the
// attributes or columns of a plan therefore needs a new subcommand.
import { Buffer } from "node:buffer";
import { crc32 } from "node:zlib";
import type { SlotRange } from "../../bytes/slots.ts";
import { JsonValue, type Row, type Value } from "../../search/aggregate/value.ts";
import { encodeDefinition, type IndexDefinition } from "../../search/definition.ts";
import { JsonNumber } from "../../search/query/document_content.ts";
import type { Hit } from "../../search/query/hit.ts";

/**
 * One shard group's result for a query, or null if its definition of the index is missing or
 * differs from the coordinator's.
 */
export type ShardResult = null | {
  /** The hash slots that the group owned during the whole query. */
  readonly slots: readonly SlotRange[];
  readonly hits: readonly WireHits[];
  readonly summary: unknown;
  /** The memory that the result counts for. */
  readonly bytes: number;
  /** Whether `bytes` exceeds the limit of FT._SHARD PART, so that hits and summary are left out. */
  readonly isWithheld?: boolean;
};

/** The result of one request. With `rows`, it has no hits, and `total` counts the omitted rows. */
interface WireHits {
  readonly total: number;
  readonly hits: readonly WireHit[];
  readonly rows?: readonly WireValue[];
}

/** A row or one of its values as JSON. False is a missing value. */
type WireValue = null | false | number | string | WireValue[] | { number: string } | {
  base64: string;
} | { json: [text: string, isNumber: boolean, shown: string] };

/** A result counts for this many times its JSON text, which is also held encoded or parsed. */
export const RESULT_COPIES = 3;

/** The indexes of a database, the newest first. `skipsScan` is FT.CREATE's SKIPINITIALSCAN. */
export type DefinitionList =
  readonly (readonly [name: string, definition: IndexDefinition, skipsScan?: boolean])[];

/**
 * A group's reply if it disagrees with the coordinator on whose definitions are authoritative, or
 * if two copies overlap. It is not TRYAGAIN, after which the same request would be sent again.
 */
export const DEFINITIONS_CHANGING =
  "ERR the slots or indexes of the shard groups are changing: try again";

/** A hit as JSON. Bytes are in Base64. Numbers are strings, because JSON has no infinity. */
type WireHit = readonly [
  key: string,
  numbers: readonly string[],
  sortText: string | null,
  values: readonly (string | null)[],
  all: readonly string[],
  /** The positions of the values that are JSON numbers. */
  jsonNumbers: readonly number[],
];

/** Remembered, because a copy between groups compares all definitions several times. */
const fingerprints = new WeakMap<IndexDefinition, string>();

export function fingerprintOf(definition: IndexDefinition | undefined): string {
  if (definition === undefined) return "";
  return fingerprints.getOrInsertComputed(
    definition,
    () => `${definition.id}:${crc32(encodeDefinition(definition))}`,
  );
}

export function toBase64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("base64");
}

export function fromBase64(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, "base64"));
}

export function encodeHit({ key, created, score, sortKey, distances, values, all }: Hit): WireHit {
  const numbers = [created, score, typeof sortKey === "number" ? sortKey : NaN, ...distances];
  return [
    toBase64(key),
    numbers.map(String),
    typeof sortKey === "string" ? sortKey : null,
    values.map((value) => value === null ? null : toBase64(value)),
    all.map(toBase64),
    values.flatMap((value, i) => value instanceof JsonNumber ? [i] : []),
  ];
}

/**
 * Decodes one shard group's hits. `tieBreak` is a fraction below 1 that is added to their sequence
 * numbers, to order documents of different groups that have the same number.
 */
export function* decodeHits(
  hits: readonly WireHit[],
  tieBreak: number,
): Generator<Hit, void> {
  for (const hit of hits) yield decodeHit(hit, tieBreak);
}

export function decodeHit(
  [key, numbers, sortText, values, all, jsonNumbers]: WireHit,
  tieBreak: number,
): Hit {
  const [created, score, sortNumber, ...distances] = numbers.map(Number);
  return {
    id: -1,
    key: fromBase64(key),
    created: created + tieBreak,
    score,
    sortKey: Number.isNaN(sortNumber) ? sortText : sortNumber,
    distances,
    values: values.map((value, i) =>
      value === null
        ? null
        : jsonNumbers.includes(i)
        ? new JsonNumber(fromBase64(value))
        : fromBase64(value)
    ),
    all: all.map(fromBase64),
  };
}

export function encodeValue(value: Value | Readonly<Row> | undefined): WireValue {
  if (value === undefined) return false;
  if (typeof value === "string") return /[^ -~]/.test(value) ? { base64: btoa(value) } : value;
  if (value instanceof JsonValue) return { json: [value.text, value.isNumber, value.shown] };
  if (typeof value !== "number") return value && Array.from(value, encodeValue);
  if (Object.is(value, -0)) return { number: "-0" };
  return Number.isFinite(value) ? value : { number: String(value) };
}

function decodeValue(value: WireValue): Value | Row | undefined {
  if (value === false) return undefined;
  if (value === null || typeof value !== "object") return value;
  if (Array.isArray(value)) return value.map(decodeValue) as Row;
  if ("json" in value) return new JsonValue(...value.json);
  return "number" in value ? Number(value.number) : atob(value.base64);
}

/** Yields the rows of all shard groups, and null after each so that the caller may pause. */
export function* decodeRows(parts: readonly WireHits[]): Generator<Row | null, void> {
  for (const { rows } of parts) for (const row of rows!) yield* [decodeValue(row) as Row, null];
}
