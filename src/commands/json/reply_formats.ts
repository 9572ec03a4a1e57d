// The replies that express a JSON value as RESP types: JSON.RESP, and the FORMAT option in RESP3.
import { JsonError, type JsonNode } from "../../json/json_node.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { CommandContext } from "../context/context.ts";

export const NEEDS_RESP3 = "ERR FORMAT argument is not supported on RESP2";

/**
 * The value of FORMAT. EXPAND converts arrays and objects to RESP. EXPAND1 leaves them as JSON
 * text.
 */
export type Expansion = "EXPAND" | "EXPAND1";

/**
 * Reads the value of FORMAT. Returns null if it equals `plain`, the format name of the command's
 * usual reply.
 */
export function readFormat(c: CommandContext, index: number, plain: string): Expansion | null {
  if (c.argIs(index, plain)) return null;
  if (c.argIs(index, "EXPAND")) return "EXPAND";
  if (c.argIs(index, "EXPAND1")) return "EXPAND1";
  throw new JsonError(`ERR wrong reply format: expected ${plain}, EXPAND1 or EXPAND`);
}

export function writeExpanded(reply: ReplyWriter, node: JsonNode, expansion: Expansion): void {
  const { isArray, isObject } = node;
  if (node.type === "boolean") reply.boolean(node.source === "true");
  else if (!isArray && !isObject) writeNode(reply, node);
  else if (expansion === "EXPAND1") reply.bulk(node.text, node.start, node.end);
  else {
    if (isObject) reply.map(node.length);
    else reply.array(node.length);
    for (const child of node.children()) {
      if (isObject) reply.bulkText(child.name);
      writeExpanded(reply, child, expansion);
    }
  }
}

/** Replies with a JSON value in the format of JSON.RESP. */
export function writeNode(reply: ReplyWriter, node: JsonNode): void {
  const { type, isObject } = node;
  if (type === "null") reply.nil();
  else if (type === "boolean") reply.status(node.source);
  else if (type === "string") reply.bulkText(node.string);
  else if (type === "number") reply.double(Number(node.source));
  else if (type === "integer") {
    const value = node.integer!;
    if (BigInt.asIntN(64, value) === value) reply.bigInteger(value);
    else reply.bigNumber(node.source);
  } else {
    reply.array(1 + node.length * (isObject ? 2 : 1));
    reply.status(isObject ? "{" : "[");
    for (const child of node.children()) {
      if (isObject) reply.bulkText(child.name);
      writeNode(reply, child);
    }
  }
}
