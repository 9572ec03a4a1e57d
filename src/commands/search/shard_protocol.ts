// What the shard groups of a cluster exchange for a search, as JSON in the replies of FT._SHARD.
import { Buffer } from "node:buffer";
import { crc32 } from "node:zlib";
import type { SlotRange } from "../../bytes/slots.ts";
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
  readonly hits: readonly { readonly total: number; readonly hits: readonly WireHit[] }[];
  readonly summary: unknown;
};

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
  /** The positions of the values that are JSON numbers. Older nodes do not send them. */
  jsonNumbers?: readonly number[],
];

export function fingerprintOf(definition: IndexDefinition | undefined): string {
  return definition === undefined ? "" : `${definition.id}:${crc32(encodeDefinition(definition))}`;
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
export function* decodeHits(hits: readonly WireHit[], tieBreak: number): Generator<Hit, void> {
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
        : jsonNumbers?.includes(i)
        ? new JsonNumber(fromBase64(value))
        : fromBase64(value)
    ),
    all: all.map(fromBase64),
  };
}
