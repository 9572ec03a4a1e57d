// What the JSON handlers share: reading a document, and replying for each match of a path.
import { copyPiece } from "../../bytes/piecewise_bytes.ts";
import { JsonError, JsonNode, type JsonType } from "../../json/json_node.ts";
import { type ParsedPath, parsePath } from "../../json/path_parser.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import {} from "../../store/store.ts";
import { repliesToGlide } from "../connection/glide_clients.ts";
import type { CommandContext } from "../context/context.ts";
import type { SizeLimit } from "../../json/json_output.ts";
import { atomicReplyTooLarge, SYNTAX } from "../../protocol/error_replies.ts";

export const NO_KEY = "ERR could not perform this operation on a key that doesn't exist";
/** Documents up to this size share a buffer, because page faults cost more than scanning does. */
const REUSED_BYTES_MAX = 4 * 2 ** 20;
/** RedisJSON's words for a value of the wrong type, which clients look for. */
const TYPE_HINTS: Readonly<Partial<Record<JsonType, string>>> = {
  array: ", not an array",
  boolean: ", not a bool",
};
let reusedBuffer = new Uint8Array(0);

/**
 * Returns a copy of the current key's document, valid until the next call. Returns null if the
 * document cannot be read now, and the handler must then return without replying.
 */
export function readDocument(c: CommandContext): Uint8Array | null {
  if (!c.isLocked) {
    // Run again under the lock, because the JSON scanner cannot handle torn bytes.
    c.needsLock = true;
    return null;
  }
  const length = c.openRead();
  if (length < 0) return null;
  if (length > REUSED_BYTES_MAX) return c.valueCopy();
  if (reusedBuffer.length < length) {
    reusedBuffer = new Uint8Array(Math.min(REUSED_BYTES_MAX, length * 2));
  }
  const { value } = c;
  for (let at = 0; at < length;) at += copyPiece(value, at, length - at, reusedBuffer, at);
  return reusedBuffer.subarray(0, length);
}

/** Runs `use` on the document that was found, after the shard has been unlocked. */
export function withDocument(c: CommandContext, use: (root: JsonNode) => void): void {
  const text = readDocument(c);
  if (text === null) return;
  c.afterUnlock = () => void orError(c, () => use(JsonNode.root(text)));
}

/**
 * Returns the result of `run`. If `run` throws a JsonError, replies with its message and returns
 * undefined. `run` must not throw after it has begun to reply.
 */
export function orError<Result>(c: CommandContext, run: () => Result): Result | undefined {
  try {
    return run();
  } catch (error) {
    if (!(error instanceof JsonError)) throw error;
    c.reply.error(error.message);
    return undefined;
  }
}

/** Returns the size limit for the JSON text of one reply, and the error for exceeding it. */
export function replyLimit({ services: { settings } }: CommandContext): SizeLimit {
  const { valueBytesMax: bytesMax, atomicReplyBytesMax } = settings;
  return atomicReplyBytesMax < bytesMax
    ? { bytesMax: atomicReplyBytesMax, error: atomicReplyTooLarge(settings) }
    : {
      bytesMax,
      error: `ERR the reply would be longer than ${bytesMax} bytes (proto-max-bulk-len)`,
    };
}

/** Returns the total length of the values. Throws a JsonError as soon as it exceeds the limit. */
export function totalBytes(nodes: readonly JsonNode[], { bytesMax, error }: SizeLimit): number {
  let bytes = 0;
  for (const { start, end } of nodes) {
    if ((bytes += end - start) > bytesMax) throw new JsonError(error);
  }
  return bytes;
}

/**
 * Returns `valueOf` for each match of a path. A path may match one value many times, but `valueOf`
 * is called only once for it.
 */
export function mapMatches<Value>(
  matches: readonly JsonNode[],
  valueOf: (node: JsonNode) => Value,
): Value[] {
  if (matches.every((node, i) => i === 0 || node.start > matches[i - 1].start)) {
    return matches.map(valueOf);
  }
  const valuesByOffset = new Map<number, Value>();
  return matches.map((node) => {
    if (!valuesByOffset.has(node.start)) valuesByOffset.set(node.start, valueOf(node));
    return valuesByOffset.get(node.start)!;
  });
}

/** Whether the reply is read as RESP3. A script has its own version, whatever its caller speaks. */
export function isResp3({ session, isInScript, reply }: CommandContext): boolean {
  if (isInScript) return reply.isResp3 === true;
  return session.protocolVersion === 3 && !session.speaksJson;
}

/** Whether replies have the shapes that Redis's modules use in RESP3, and not those of RESP2. */
export function hasResp3Shapes(c: CommandContext): boolean {
  return isResp3(c) && !repliesToGlide(c);
}

export function noSuchPath({ source }: ParsedPath): JsonError {
  return new JsonError(`ERR Path '${source}' does not exist`);
}

export function wrongType(expected: JsonType, found: JsonNode): JsonError {
  const hint = TYPE_HINTS[expected] ?? "";
  return new JsonError(
    `WRONGTYPE wrong type of path value - expected ${expected} but found ${found.type}${hint}`,
  );
}

export function hasType(node: JsonNode, type: JsonType): boolean {
  return type === "number" ? node.isNumber : node.type === type;
}

export type Result = null | number | string | Uint8Array | readonly Result[];

export function writeResult(reply: ReplyWriter, result: Result): void {
  if (result === null) reply.nil();
  else if (typeof result === "number") reply.integer(result);
  else if (typeof result === "string") reply.bulkText(result);
  else if (result instanceof Uint8Array) reply.bulk(result, 0, result.length);
  else {
    reply.array(result.length);
    for (const each of result) writeResult(reply, each);
  }
}

export function integerArgument(c: CommandContext, index: number, fallback = NaN): number {
  const value = index < c.argCount ? c.argInteger(index) : fallback;
  if (Number.isNaN(value)) throw new JsonError("ERR value is not an integer or out of range");
  return value;
}

/** Parses an optional path argument, which defaults to the root. */
export function pathAt(c: CommandContext, index: number, argCountMax = Infinity): ParsedPath {
  if (c.argCount > argCountMax) throw new JsonError(SYNTAX);
  return parsePath(index < c.argCount ? c.argText(index) : ".");
}
