// The arguments of TABLE._SHARD, with which one node asks another for work on the pages that it owns.
//
//   TABLE._SHARD operation name id header slots payload...
//
// The last three are int32 words. The header has the numbers of a `PagePlan`, and 1 if the part also
// concerns the manifest. `slots` are the hash slots that the receiver must own.
import { latin1 } from "../../bytes/latin1.ts";
import { pooledBytes, pooledWords } from "../../bytes/pooled_arrays.ts";
import { TRY_AGAIN } from "../../protocol/error_replies.ts";
import { TableError } from "../../tables/table_error.ts";
import type { CommandContext } from "../context/context.ts";
import type { PageSet } from "./page_set.ts";
import { nameAt, TableStore } from "./table_store.ts";

const NAME_AT = 2;
const ID_AT = 3;
const HEADER_AT = 4;
const SLOTS_AT = 5;
const PAYLOAD_AT = 6;
const encoder = new TextEncoder();

export type Operation = "GET" | "CHECK" | "ERASE";

export interface TablePart {
  readonly tables: TableStore;
  readonly pages: PageSet;
  readonly hasManifest: boolean;
  readonly payload: readonly Int32Array[];
}

/** Returns ASCII texts as a command's arguments. */
export function argumentsOf(...texts: readonly string[]): Uint8Array[] {
  return texts.map((text) => {
    const bytes = pooledBytes(text.length);
    encoder.encodeInto(text, bytes);
    return bytes;
  });
}

export function partArguments(
  operation: Operation,
  { name, id, scheme, shape }: PageSet,
  hasManifest: boolean,
  slots: Int32Array,
  payload: readonly Int32Array[],
): Uint8Array[] {
  const { rowWords, headWords, cellWords } = shape;
  const header = pooledWords(6);
  header.set([scheme.pageCount, scheme.binBits, rowWords, headWords, cellWords, +hasManifest]);
  return [
    ...argumentsOf("TABLE._SHARD", operation, name, id),
    ...[header, slots, ...payload].map(bytesOfWords),
  ];
}

/** Throws if a slot has moved, so that the sender asks its new owner. None moves while this runs. */
export function parsePart(c: CommandContext): TablePart {
  const routes = c.services.cluster?.slots;
  const isForeign = (slot: number): boolean => routes!.ownerOf(slot) !== routes!.ownGroup;
  if (routes !== undefined && wordsAt(c, SLOTS_AT).some(isForeign)) throw TableError.of(TRY_AGAIN);
  const [pageCount, binBits, rowWords, headWords, cellWords, flag] = wordsAt(c, HEADER_AT);
  const id = latin1(c.argBytes(ID_AT));
  const plan = { id, pageCount, binBits, rowWords, headWords, cellWords };
  const tables = TableStore.of(c);
  return {
    tables,
    pages: tables.pagesOf(nameAt(c, NAME_AT), plan),
    hasManifest: flag === 1,
    payload: Array.from({ length: c.argCount - PAYLOAD_AT }, (_, i) => wordsAt(c, PAYLOAD_AT + i)),
  };
}

export function bytesOfWords({ buffer, byteOffset, byteLength }: Int32Array): Uint8Array {
  return new Uint8Array(buffer, byteOffset, byteLength);
}

function wordsAt(c: CommandContext, index: number): Int32Array {
  const words = pooledWords(c.argLength(index) >> 2);
  bytesOfWords(words).set(c.argBytes(index));
  return words;
}
