// The format in which an `EntryTask` travels to another node.
//
//   request   the arguments PROXY-ENTRIES | the header as JSON | each value of a write
//   reply     length-prefixed: the replies as JSON, with `true` for a value | each value
//
// No client can send such a request, because nodes forward only known commands.
import { latin1 } from "../../bytes/latin1.ts";
import { joinLengthPrefixed, splitLengthPrefixed } from "../../bytes/length_prefixed.ts";
import type { EntryReply, EntryTask } from "./entry_task.ts";

/** A request or reply takes no further keys beyond this size. */
export const MESSAGE_BYTES_MAX = 2 * 2 ** 20;
const NAME = "PROXY-ENTRIES";
const encoder = new TextEncoder(), decoder = new TextDecoder();

interface Header extends Pick<EntryTask, "verb" | "keys" | "tokens" | "allowsReplica"> {
  readonly ttlMs: number;
  readonly leftBytes: number;
}

export function encodeRequest(task: EntryTask, values: readonly Uint8Array[]): Uint8Array[] {
  const { verb, keys, tokens, allowsReplica = false, entries, space } = task;
  const leftBytes = Math.min(space?.leftBytes ?? 0, Number.MAX_SAFE_INTEGER);
  const header: Header = {
    verb,
    keys,
    tokens,
    allowsReplica,
    ttlMs: entries?.ttlMs ?? 0,
    leftBytes,
  };
  return [encoder.encode(NAME), encoder.encode(JSON.stringify(header)), ...values];
}

export function isEntryRequest(args: readonly Uint8Array[]): boolean {
  return latin1(args[0]) === NAME;
}

export function decodeRequest([, header, ...values]: readonly Uint8Array[]): EntryTask {
  const fields: Header = JSON.parse(decoder.decode(header));
  const { verb, keys, tokens, allowsReplica = false, ttlMs, leftBytes } = fields;
  const valueOf = new Map(values.map((value, i) => [keys[i], value]));
  const entries = { ttlMs, encode: (key: string) => valueOf.get(key)! };
  const memory = { allocate: (lengthBytes: number) => new Uint8Array(lengthBytes) };
  return { verb, keys, tokens, allowsReplica, entries, space: { memory, leftBytes } };
}

export function encodeReplies(replies: readonly EntryReply[]): Uint8Array {
  const header = JSON.stringify(replies.map((reply) => reply instanceof Uint8Array || reply));
  const values = replies.filter((reply) => reply instanceof Uint8Array);
  return joinLengthPrefixed([encoder.encode(header), ...values]);
}

/** Returns the replies, whose values are views of `message`. */
export function decodeReplies(message: Uint8Array): EntryReply[] {
  const [header, ...values] = splitLengthPrefixed(message, 0, message.length);
  const replies: (EntryReply | true)[] = JSON.parse(decoder.decode(header));
  let next = 0;
  return replies.map((reply) => reply === true ? values[next++] as EntryReply : reply);
}
