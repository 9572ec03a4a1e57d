// The RDB encodings of lists, for DUMP and RESTORE.
//
//    1      count, element*                       written, because every server reads it
//   10, 14  one ziplist, or several               Redis before 7.0
//   18      count, [1, element | 2, listpack]*    Redis 7.0 and later, and Valkey
import { listpackElements } from "./listpack.ts";
import type { RdbReader } from "./reader.ts";
import { ziplistElements } from "./ziplist.ts";

export const TYPE_LIST = 1;
const TYPE_ZIPLIST = 10;
const TYPE_ZIPLISTS = 14;
const TYPE_NODES = 18;
/** The kinds of quicklist node. */
const PLAIN = 1;
const PACKED = 2;

/**
 * The elements of a list payload. Each iteration decodes them again, because an object for each
 * would exhaust the heap.
 */
export class RestoredElements {
  /** `bytes` is their total length. */
  constructor(
    readonly elements: Iterable<Uint8Array>,
    readonly count: number,
    readonly bytes: number,
  ) {}
}

/** Whether a payload's type byte announces a list. */
export function isListType(type: number): boolean {
  return type === TYPE_LIST || type === TYPE_ZIPLIST || type === TYPE_ZIPLISTS ||
    type === TYPE_NODES;
}

/** Reads the list after the type byte. Returns null if it is malformed or empty. */
export function readList(reader: RdbReader, type: number): RestoredElements | null {
  const start = reader.at;
  let count = 0, bytes = 0;
  for (const element of readElements(reader, type)) {
    if (element === null) return null;
    count++;
    bytes += element.length;
  }
  const again = () => readElements(reader.from(start), type) as Iterator<Uint8Array>;
  return count === 0 ? null : new RestoredElements({ [Symbol.iterator]: again }, count, bytes);
}

/** Yields the elements of a list, and finally null if it is malformed. */
function* readElements(reader: RdbReader, type: number): Generator<Uint8Array | null, void> {
  const count = type === TYPE_ZIPLIST ? 1 : reader.length();
  if (count === null) return yield null;
  for (let i = 0; i < count; i++) {
    const container = type === TYPE_NODES ? reader.length() : type === TYPE_LIST ? PLAIN : PACKED;
    const bytes = reader.string();
    if (bytes === null || container !== PLAIN && container !== PACKED) return yield null;
    if (container === PLAIN) {
      yield bytes;
      continue;
    }
    const packed = type === TYPE_NODES ? listpackElements(bytes) : ziplistElements(bytes);
    if (packed === null) return yield null;
    yield* packed;
  }
}
