// Replies that are described as nested values. They allocate, so they are not for the hot path.
import type { ReplyWriter } from "../../protocol/reply_writer.ts";

/**
 * A number is sent as an integer, and an object as a map without its undefined properties. A
 * function writes one value itself.
 */
export type ReplyValue =
  | null
  | number
  | string
  | Uint8Array
  | (() => void)
  | readonly ReplyValue[]
  | ReadonlySet<ReplyValue>
  | ReplyMap;

export type ReplyMap = { readonly [name: string]: ReplyValue | undefined };

export function writeValue(reply: ReplyWriter, value: ReplyValue): void {
  if (value === null) reply.nil();
  else if (typeof value === "number") reply.integer(value);
  else if (typeof value === "string") reply.bulkText(value);
  else if (typeof value === "function") value();
  else if (value instanceof Uint8Array) reply.bulk(value, 0, value.length);
  else if (Symbol.iterator in value) {
    if ("size" in value) reply.set(value.size);
    else reply.array(value.length);
    for (const each of value) writeValue(reply, each);
  } else {
    const names = Object.keys(value).filter((name) => value[name] !== undefined);
    reply.map(names.length);
    for (const name of names) {
      reply.bulkText(name);
      writeValue(reply, value[name]!);
    }
  }
}
