// A collection of any type as a sequence of pages, so that it need not fit in memory.
import { pooledCopy } from "../bytes/pooled_arrays.ts";
import type { StreamId } from "../bytes/stream_id.ts";
import { toWallMs } from "../clock.ts";
import type { EntryString } from "./entry_cursor.ts";
import { isHashFields } from "./hash.ts";
import { RestoredElements } from "./list.ts";
import type { readPayload } from "./payload.ts";
import { SetMembers } from "./set.ts";
import { RestoredScores } from "./sorted_set.ts";
import { RestoredStream } from "./stream.ts";

export interface Element {
  /** A list element, a member, or alternating fields and values. */
  readonly strings: readonly Uint8Array[];
  /** A hash field's expiry time in Unix ms. Absent or 0 if it has none. */
  readonly expiresAtMs?: number;
  readonly score?: number;
  readonly id?: StreamId;
}

export interface Collection {
  /** The name that TYPE returns. */
  readonly type: "hash" | "list" | "set" | "zset" | "stream";
  /** A stream's IDs, groups and producers. Its entries are in the pages. */
  readonly stream?: RestoredStream;
  /** Reads the elements from the start. May throw an UnreadableValue. */
  pages(): Iterable<Iterable<Element>> | AsyncIterable<Iterable<Element>>;
}

/** A collection in memory or in a file. */
export interface LocalCollection extends Collection {
  pages(): Iterable<Iterable<Element>>;
}

/** The failure to read one value. Other keys are not affected. */
export class UnreadableValue extends Error {}

export const CORRUPT_VALUE = "a value is corrupt";

/** Returns a decoded payload as a collection of one page, or null if it is not a collection. */
export function collectionOf(value: ReturnType<typeof readPayload>): LocalCollection | null {
  if (value instanceof RestoredStream) {
    return { type: "stream", stream: value, pages: () => [value.entries] };
  }
  if (value instanceof RestoredElements) {
    return onePage("list", value, () => ({ strings: [copyOf(value.element)] }));
  }
  if (value instanceof SetMembers) {
    return onePage("set", value, () => ({ strings: [copyOf(value)] }));
  }
  if (value instanceof RestoredScores) {
    return onePage("zset", value, () => ({ strings: [copyOf(value.member)], score: value.score }));
  }
  if (!isHashFields(value)) return null;
  return onePage("hash", value, () => ({
    strings: [copyOf(value.name), copyOf(value.value)],
    expiresAtMs: toWallMs(value.expiresAtMs),
  }));
}

function onePage(
  type: Collection["type"],
  cursor: { rewind(): void; next(): boolean; readonly isComplete?: boolean },
  read: () => Element,
): LocalCollection {
  function* elements(): Generator<Element> {
    for (cursor.rewind(); cursor.next();) yield read();
    if (cursor.isComplete === false) throw new UnreadableValue(CORRUPT_VALUE);
  }
  return { type, pages: () => [elements()] };
}

function copyOf({ bytes, start, end }: EntryString): Uint8Array {
  return pooledCopy(bytes, start, end);
}
