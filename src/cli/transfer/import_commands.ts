// The commands that import a key: SET for plain strings, which is faster, and otherwise RESTORE.
import { FOOTER_BYTES } from "../../rdb/footer.ts";
import { batchWord, type CommandBatch } from "./command_batch.ts";

const SET = batchWord("SET"), PXAT = batchWord("PXAT"), NX = batchWord("NX");
const RESTORE = batchWord("RESTORE"), ABSTTL = batchWord("ABSTTL"), REPLACE = batchWord("REPLACE");

const STRING = 0;
const NOTHING = new Uint8Array(0);
const encoder = new TextEncoder();

/** A key, `keyIn[keyStart..keyEnd)`, and its expiry time (0 if it has none). */
export interface EntryKey {
  readonly keyIn: Uint8Array;
  readonly keyStart: number;
  readonly keyEnd: number;
  readonly expiresAtMs: number;
}

/** Adds a SET of the value `from[start..end)`. */
export function addSet(
  batch: CommandBatch,
  { keyIn, keyStart, keyEnd, expiresAtMs }: EntryKey,
  from: Uint8Array,
  start: number,
  end: number,
  replaces: boolean,
): void {
  batch.entry(SET, 3 + (expiresAtMs === 0 ? 0 : 2) + (replaces ? 0 : 1));
  batch.key(keyIn, keyStart, keyEnd);
  batch.bulk(from, start, end);
  if (expiresAtMs !== 0) {
    batch.word(PXAT);
    batch.integer(expiresAtMs);
  }
  if (!replaces) batch.word(NX);
}

/** Adds a RESTORE. `write` fills in its payload of `payloadBytes` bytes in place. */
export function addRestore(
  batch: CommandBatch,
  { keyIn, keyStart, keyEnd, expiresAtMs }: EntryKey,
  payloadBytes: number,
  write: (into: Uint8Array, at: number) => void,
  replaces: boolean,
): void {
  batch.entry(RESTORE, 5 + (replaces ? 1 : 0));
  batch.key(keyIn, keyStart, keyEnd);
  batch.integer(expiresAtMs);
  batch.written(payloadBytes, write);
  batch.word(ABSTTL);
  if (replaces) batch.word(REPLACE);
}

/** Adds the command that stores a DUMP payload. */
export function addPayload(
  batch: CommandBatch,
  key: Uint8Array,
  payload: Uint8Array,
  expiresAtMs: number,
  replaces: boolean,
): void {
  const entry = { keyIn: key, keyStart: 0, keyEnd: key.length, expiresAtMs };
  // The top two bits give the length encoding: 0 is one byte and 1 is two bytes. Longer and
  // specially encoded strings go through RESTORE.
  const lengthKind = payload[1] >> 6;
  if (payload[0] === STRING && lengthKind < 2) {
    return addSet(batch, entry, payload, 2 + lengthKind, payload.length - FOOTER_BYTES, replaces);
  }
  addRestore(batch, entry, payload.length, (into, at) => into.set(payload, at), replaces);
}

/** Adds any command as an entry, whose key is its first argument. Returns the batch. */
export function addCommand(
  batch: CommandBatch,
  words: readonly (string | Uint8Array)[],
): CommandBatch {
  batch.entry(NOTHING, words.length);
  const keyIndex = Math.min(1, words.length - 1);
  for (let i = 0; i < words.length; i++) {
    const word = words[i], bytes = typeof word === "string" ? encoder.encode(word) : word;
    if (i === keyIndex) batch.key(bytes, 0, bytes.length);
    else batch.bulk(bytes, 0, bytes.length);
  }
  return batch;
}
