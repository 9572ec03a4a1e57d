// Atomic storage of the JSON documents that a command has computed.
import { fillPieces } from "../bytes/piecewise_bytes.ts";
import { COMPRESS_BYTES_MIN, WAL_RECORD_BYTES_MAX, WORD_PADDING_BYTES } from "../limits.ts";
import { walRecordTooLarge } from "../protocol/error_replies.ts";
import {
  type ChangeEvent,
  entries,
  LONG_VALUE_BYTES_MAX,
  PLAIN_VALUE_BYTES_MAX,
  TYPE_JSON,
} from "../store/store.ts";
import type { KeyAccess } from "./key_access.ts";

/**
 * Extra memory to request for a value stored in parts. It may need a new page for its last part,
 * and another page for its record.
 */
const SIZE_CLASS_MARGIN_BYTES = 131_072;
/** The WAL size of an effect, not counting its key and value. */
const EFFECT_BYTES = 64;

export interface NewDocument {
  readonly keyIndex: number;
  /** The document's text is the concatenation of these pieces. */
  readonly pieces: readonly Uint8Array[];
  readonly lengthBytes: number;
  readonly expiresAtMs: number;
  /** The patches that lead from the stored document to this one, or null to log all of it. */
  readonly patches: readonly Uint8Array[] | null;
}

/**
 * Stores all the documents or none. Each key may appear only once, and the command must lock all
 * its keys (CHANGE_ALL).
 */
export function putDocuments(
  c: KeyAccess,
  documents: readonly NewDocument[],
  event: ChangeEvent,
): boolean {
  const shardOf = (keyIndex: number) => c.store.shardOf(c.key(keyIndex).hash);
  const large = documents.filter(({ lengthBytes }) => lengthBytes > LONG_VALUE_BYTES_MAX);
  const largeBytes = large.reduce((sum, { lengthBytes }) => sum + lengthBytes, 0);
  if (largeBytes > 0 && c.effects?.fitsRecord(largeBytes) === false) {
    return c.fail(walRecordTooLarge(WAL_RECORD_BYTES_MAX), false);
  }
  c.store.account.advance(large.reduce((sum, { keyIndex }) => sum + storedBytes(c, keyIndex), 0));
  if (large.some((each) => c.staging.of(each.keyIndex)?.block.lengthBytes !== each.lengthBytes)) {
    return c.retry.after(() =>
      large.every(({ keyIndex, lengthBytes }) =>
        c.staging.stageFresh(shardOf(keyIndex), keyIndex, lengthBytes, c.nowMs)
      )
    );
  }
  let copiedBytes = 0, logBytes = 0, chains = 0;
  for (const { keyIndex, lengthBytes, patches } of documents) {
    const headerBytes = c.argLength(keyIndex) + EFFECT_BYTES;
    logBytes += patches?.reduce((sum, { length }) => sum + headerBytes + length, 0) ??
      headerBytes + (lengthBytes > LONG_VALUE_BYTES_MAX ? 0 : lengthBytes);
    if (lengthBytes > LONG_VALUE_BYTES_MAX) continue;
    copiedBytes += lengthBytes;
    if (lengthBytes > PLAIN_VALUE_BYTES_MAX) chains++;
  }
  if (!c.hasLogSpace(logBytes)) return false;
  c.store.beginUnloggedChange();
  const refs: number[] = [];
  for (const document of documents) {
    const ref = allocate(c, document);
    if (ref === 0) {
      refs.forEach((each, i) => entries.discardPrepared(shardOf(documents[i].keyIndex), each));
      const shards = Math.min(chains, c.store.shards.length);
      return c.retry.forMemory(copiedBytes, shards * SIZE_CLASS_MARGIN_BYTES);
    }
    refs.push(ref);
  }
  documents.forEach(({ keyIndex, lengthBytes, patches }, i) => {
    const shard = shardOf(keyIndex), key = c.key(keyIndex);
    const block = lengthBytes > LONG_VALUE_BYTES_MAX ? c.staging.of(keyIndex)!.block : null;
    entries.linkPrepared(shard, key, refs[i], block, c.accessClock);
    entries.setTextType(shard, key, TYPE_JSON);
    if (patches === null) c.effects?.put(shard.number, key);
    for (const patch of patches ?? []) c.effects?.patch(shard.number, key, patch, lengthBytes);
    if (lengthBytes >= COMPRESS_BYTES_MIN) c.compressor.enqueue(key, lengthBytes);
  });
  c.store.endUnloggedChange();
  for (const { keyIndex } of documents) c.notify(event, keyIndex);
  return true;
}

function storedBytes(c: KeyAccess, keyIndex: number): number {
  return c.peek(keyIndex) === 0 ? 0 : c.store.bytesOf(c.shard, c.ref);
}

/** Allocates a record without linking it to its key. Returns 0 if out of memory. */
function allocate(c: KeyAccess, document: NewDocument): number {
  const { keyIndex, pieces, lengthBytes, expiresAtMs } = document;
  const key = c.key(keyIndex), shard = c.store.shardOf(key.hash);
  const block = lengthBytes > LONG_VALUE_BYTES_MAX ? c.staging.of(keyIndex)!.block : null;
  const bytes = new Uint8Array(block === null ? lengthBytes + WORD_PADDING_BYTES : 0);
  let end = 0;
  for (const piece of pieces) {
    if (block === null) bytes.set(piece, end);
    else fillPieces(block, end, piece);
    end += piece.length;
  }
  if (block !== null) return entries.prepareStaged(shard, key, block, expiresAtMs);
  const value = { bytes, view: new DataView(bytes.buffer), start: 0, end };
  return entries.prepareString(shard, key, value, expiresAtMs);
}
