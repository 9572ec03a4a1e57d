// Compares keys of an import's source with those of its target, which it only reads.
import { UnreadableValue } from "../../rdb/collection.ts";
import { collectionDigest, digestOf, stringDigest, ValueDigest } from "../../rdb/value_digest.ts";
import { ERROR } from "../client/reply_reader.ts";
import { batchWord, CommandBatch } from "./command_batch.ts";
import type { LargeKey } from "./import_source.ts";
import { ServerCollection } from "./server_collection.ts";
import { ErrorReply } from "../client/connection.ts";
import { textOf } from "./log_reader.ts";
import type { RetryingConnection } from "./retrying_connection.ts";

/** Expiry times that were copied as relative TTLs differ by the delay of the copy. */
export const TTL_TOLERANCE_MS = 1000;
/** Later expiry times count as equal, because imports clamp them. */
const EXPIRES_AT_MS_MAX = 8e15;
export const MISSING = "missing in the target";
const PEXPIRETIME = batchWord("PEXPIRETIME"), DUMP = batchWord("DUMP");

/**
 * Compares the target's keys with what the commands of `import_commands.ts` would store. Returns
 * for each command a description of the difference, the target's error reply, or null.
 */
export async function compareKeys(
  link: RetryingConnection,
  commands: readonly Uint8Array[][],
  database: number,
  toleranceMs: number = TTL_TOLERANCE_MS,
): Promise<(string | null)[]> {
  const { replies } = link, reads = new CommandBatch(), differences: (string | null)[] = [];
  for (const [, key] of commands) {
    reads.entry(PEXPIRETIME, 2);
    reads.key(key, 0, key.length);
    reads.command(DUMP, 2);
    reads.keyAgain();
  }
  let expiresAtMs = 0, error: string | null = null;
  await link.send(reads, database, 2, (entry, command) => {
    if (command === 0) error = null;
    if (replies.kind === ERROR) error ??= replies.text();
    if (command === 0) return void (expiresAtMs = Math.max(0, replies.number));
    const payload = replies.isNull ? null : replies.bytes.subarray(replies.start, replies.end);
    differences[entry] = error ?? differenceOf(commands[entry], payload, expiresAtMs, toleranceMs);
  });
  return differences;
}

function differenceOf(
  words: readonly Uint8Array[],
  payload: Uint8Array | null,
  actualAtMs: number,
  toleranceMs: number,
): string | null {
  const isSet = textOf(words[0]) === "SET", expectedAtMs = Number(textOf(words[isSet ? 4 : 2]));
  // Keys and fields may expire between the two reads.
  const horizonMs = Date.now() + toleranceMs;
  const expected = isSet ? stringDigest(words[2]) : digestOf(words[3], horizonMs);
  const actual = payload === null ? null : digestOf(payload, horizonMs);
  return compareDigests([expected, expectedAtMs], [actual, actualAtMs], toleranceMs);
}

/** Like `compareKeys()`, for one key that both sides read in pages. */
export async function compareLargeKey(
  link: RetryingConnection,
  { key, collection, expiresAtMs }: LargeKey,
  database: number,
  toleranceMs: number = TTL_TOLERANCE_MS,
): Promise<string | null> {
  const horizonMs = Date.now() + toleranceMs;
  const atMs = await link.queryBytes([["PEXPIRETIME", key]], database);
  if (atMs instanceof ErrorReply) return atMs.reason;
  const expected = await collectionDigest(collection, horizonMs);
  try {
    const found = await ServerCollection.open(link, database, key);
    const actual = typeof found !== "string"
      ? await collectionDigest(found, horizonMs)
      : found === "none"
      ? null
      : new ValueDigest(`a ${found}`);
    return compareDigests(
      [expected, expiresAtMs],
      [actual, Math.max(0, Number(atMs))],
      toleranceMs,
    );
  } catch (error) {
    if (error instanceof UnreadableValue) return error.message;
    throw error;
  }
}

/** Compares two values with their expiry times. The actual value is null if it is missing. */
function compareDigests(
  [expected, expectedAtMs]: [ValueDigest, number],
  [actual, actualAtMs]: [ValueDigest | null, number],
  toleranceMs: number,
): string | null {
  if (actual === null) {
    const horizonMs = Date.now() + toleranceMs;
    return expected.count === 0 || expectedAtMs !== 0 && expectedAtMs <= horizonMs ? null : MISSING;
  }
  if (actual.type !== expected.type) return `${actual.type} instead of ${expected.type}`;
  if (actual.content !== expected.content) return "the value differs";
  if (actual.fieldTtls !== expected.fieldTtls) return "a field's TTL differs";
  const [actualMs, expectedMs] = [actualAtMs, expectedAtMs]
    .map((atMs) => Math.min(atMs, EXPIRES_AT_MS_MAX));
  return Math.abs(actualMs - expectedMs) > toleranceMs ? "the TTL differs" : null;
}

/** Compares a function library with the target's. Returns the difference, or null. */
export async function compareLibrary(
  link: RetryingConnection,
  code: string,
): Promise<string | null> {
  const name = /^.*?\sname=["']?(\w+)/i.exec(code)?.[1] ?? "*";
  const found = await link.query(["FUNCTION", "LIST", "LIBRARYNAME", name, "WITHCODE"]);
  if (!Array.isArray(found)) return (found as Error).message;
  return found.flat().includes(code) ? null : found.length === 0 ? MISSING : "the code differs";
}
