// The reply formats of RediSearch.
import type { ReplyWriter } from "../../protocol/reply_writer.ts";

/** A number that RESP3 sends as a double. Other numbers are integers. */
export class Decimal {
  constructor(readonly value: number) {}
}

/** An array whose elements may be encoded already. */
export interface EncodedList {
  readonly length: number;
  writeTo(reply: ReplyWriter): void;
}

/** The memory charged for each node of a Tree, in addition to its bytes. */
const NODE_BYTES = 128;

/** A reply as nested values. A Map is sent as a flat array in RESP2. */
export type Tree =
  | null
  | number
  | string
  | Decimal
  | Uint8Array
  | EncodedList
  | readonly Tree[]
  | ReadonlyMap<Tree, Tree>;

export function writeTree(reply: ReplyWriter, tree: Tree, isResp3: boolean): void {
  if (tree === null) reply.nil();
  else if (typeof tree === "number") reply.integer(tree);
  else if (typeof tree === "string") reply.bulkText(tree);
  else if (tree instanceof Uint8Array) reply.bulk(tree, 0, tree.length);
  else if (tree instanceof Decimal) reply.double(tree.value);
  else if ("length" in tree) {
    reply.array(tree.length);
    if ("writeTo" in tree) tree.writeTo(reply);
    else for (const each of tree) writeTree(reply, each, isResp3);
  } else {
    if (isResp3) reply.map(tree.size);
    else reply.array(tree.size * 2);
    for (const pair of tree) for (const each of pair) writeTree(reply, each, isResp3);
  }
}

/** Converts an object to a Map for a reply, omitting undefined properties. */
export function mapOf(properties: Readonly<Record<string, Tree | undefined>>): Map<Tree, Tree> {
  const map = new Map<Tree, Tree>();
  for (const name in properties) {
    if (properties[name] !== undefined) map.set(name, properties[name]);
  }
  return map;
}

/** Returns an estimate of the memory that a tree takes. */
export function treeBytes(tree: Tree): number {
  if (typeof tree === "string" || tree instanceof Uint8Array) return NODE_BYTES + tree.length;
  let bytes = NODE_BYTES;
  if (Array.isArray(tree)) { for (const each of tree) bytes += treeBytes(each); }
  if (tree instanceof Map) tree.forEach((value, key) => bytes += treeBytes(key) + treeBytes(value));
  return bytes;
}
