// The RDB encodings of lists, for DUMP and RESTORE.
//
//    1      count, element*                       written, because every server reads it
//   10, 14  one ziplist, or several               Redis before 7.0
//   18      count, [1, element | 2, listpack]*    Redis 7.0 and later, and Valkey
import { dataViewOf } from "../bytes/pooled_arrays.ts";
import { ByteRange } from "./byte_range.ts";
import { ListpackCursor } from "./listpack.ts";
import type { RdbReader } from "./reader.ts";
import { ziplistElements } from "./ziplist.ts";

export const TYPE_LIST = 1;
const TYPE_ZIPLIST = 10;
const TYPE_ZIPLISTS = 14;
export const TYPE_NODES = 18;
/** The kinds of quicklist node. */
export const PLAIN = 1;
const PACKED = 2;

/**
 * The elements of a list payload. Each iteration decodes them again, because an object for each
 * would exhaust the heap.
 */
export class RestoredElements {
  /** The current element, which may lack padding. */
  readonly element: ByteRange = new ByteRange();
  /** The number of elements and their total length, as `readList()` has counted them. */
  count = 0;
  bytes = 0;
  /** Whether all the announced nodes were read. */
  isComplete = false;
  readonly #start: number;
  #nodesRead = 0;
  /** The rest of the current node, if it is a listpack or, in reverse order, a ziplist. */
  #listpack: ListpackCursor | null = null;
  #ziplist: Uint8Array[] = [];

  constructor(readonly reader: RdbReader, readonly type: number, readonly nodeCount: number) {
    this.#start = reader.at;
  }

  rewind(): void {
    this.reader.rewindTo(this.#start);
    this.#nodesRead = 0;
    this.#listpack = null;
    this.#ziplist = [];
  }

  /** Advances to the next element. Returns false at the end, or if it is malformed. */
  next(): boolean {
    if (this.type !== TYPE_LIST || this.#nodesRead === this.nodeCount) return this.#nextInNodes();
    this.#nodesRead++;
    return this.reader.stringInto(this.element);
  }

  #nextInNodes(): boolean {
    const { reader, type, element } = this;
    for (;;) {
      if (this.#listpack?.isAtEnd === false) return this.#listpack.nextInto(element);
      if (this.#ziplist.length > 0) return this.#refer(this.#ziplist.pop()!);
      if (this.#nodesRead === this.nodeCount) break;
      this.#nodesRead++;
      const container = type === TYPE_NODES ? reader.length() : PACKED;
      if (container === PLAIN && !reader.isCompressed) return reader.stringInto(element);
      const bytes = reader.string();
      if (bytes === null) return false;
      if (container === PLAIN) return this.#refer(bytes);
      if (container !== PACKED || !this.#enterNode(bytes)) return false;
    }
    this.isComplete = true;
    return false;
  }

  #refer(bytes: Uint8Array): true {
    this.element.refer(bytes, dataViewOf(bytes), 0, bytes.length);
    return true;
  }

  #enterNode(bytes: Uint8Array): boolean {
    if (this.type === TYPE_NODES) return (this.#listpack ??= new ListpackCursor()).open(bytes);
    const elements = ziplistElements(bytes);
    if (elements !== null) this.#ziplist = elements.reverse();
    return elements !== null;
  }
}

/** Whether a payload's type byte announces a list. */
export function isListType(type: number): boolean {
  return type === TYPE_LIST || type === TYPE_ZIPLIST || type === TYPE_ZIPLISTS ||
    type === TYPE_NODES;
}

/** Reads the list after the type byte. Returns null if it is malformed or empty. */
export function readList(reader: RdbReader, type: number): RestoredElements | null {
  const nodeCount = type === TYPE_ZIPLIST ? 1 : reader.length();
  if (nodeCount === null) return null;
  const list = new RestoredElements(reader, type, nodeCount);
  if (type === TYPE_LIST) {
    list.count = nodeCount;
    list.bytes = reader.skipStrings(nodeCount, list.element);
    return list.bytes >= 0 && nodeCount > 0 ? list : null;
  }
  for (; list.next(); list.count++) list.bytes += list.element.length;
  return list.isComplete && list.count > 0 ? list : null;
}
