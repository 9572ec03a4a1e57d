// Copies one key at a time from the store to a backup's spool, and a large value in steps.
import { FlatBytes } from "../../bytes/piecewise_bytes.ts";
import { toWallMs } from "../../clock.ts";
import { findOnDisk, type KeyOnDisk, keyOnDisk } from "../../disk_cache/reference_eviction.ts";
import { LONG_READ_BYTES } from "../../limits.ts";
import { FOOTER_BYTES } from "../../rdb/footer.ts";
import { writeHash } from "../../rdb/hash.ts";
import { beginString } from "../../rdb/payload.ts";
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import {
  entries,
  type KeyRange,
  record,
  type Shard,
  storedBytes,
  stripeOfHash,
  TYPE_HASH,
  TYPE_STREAM,
} from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";
import type { LongDump } from "../context/long_dump.ts";
import { streamInPieces } from "../streams/stream_kind.ts";
import { kindOf } from "../value_kinds.ts";
import type { KeySpool, SpooledKey } from "./key_spool.ts";

/** A value up to this size in memory is copied under the lock of the scan that finds it. */
const SHORT_VALUE_BYTES_MAX = 16_384;

type Pieces = Omit<LongDump, "bytes">;

export class ValueCopier {
  readonly #context: CommandContext;
  readonly #spool: KeySpool;
  #diskBuffer = new Uint8Array(0);

  /** No command may use `context`. */
  constructor(context: CommandContext, spool: KeySpool) {
    this.#context = context;
    this.#spool = spool;
    context.isLocked = true;
  }

  /** Copies a key under the caller's lock. Returns false if it needs `copyLong()` instead. */
  copyShort(shard: Shard, ref: number, hash: number): boolean {
    const c = this.#context;
    const key = this.#open(shard, ref, hash);
    if (key === null) return true;
    if (c.isOnDisk || c.store.bytesOf(shard, ref) > SHORT_VALUE_BYTES_MAX) return false;
    const pieces = this.#begin(key);
    if (pieces === null) return true;
    pieces.write(this.#spool.writer, 0, pieces.count);
    this.#spool.endKey(true);
    return true;
  }

  /**
   * Copies a key if it exists, and takes its lock for each step. Returns false, without a copy, if
   * the key may have changed between two steps. Unless `mayWait` is set, a disk read blocks.
   */
  *copyLong(range: KeyRange, mayWait: boolean): WaitingWork<boolean> {
    const { store } = this.#context;
    const shard = store.lockKeyRead(range.hash);
    const ref = entries.findKey(shard, range);
    const key = ref === 0 ? null : this.#open(shard, ref, range.hash);
    const onDisk = key !== null && this.#context.isOnDisk ? keyOnDisk(store, shard, ref) : null;
    const pieces = key === null || onDisk !== null ? null : this.#begin(key);
    store.unlockRead(shard);
    if (onDisk !== null) return yield* this.#copyFromDisk(key!, onDisk, mayWait);
    let isIntact = true;
    for (let piece = 0; pieces !== null && isIntact && piece < pieces.count; piece++) {
      isIntact = this.#copyPiece(range, key!, pieces, piece);
      yield null;
    }
    if (pieces !== null) this.#spool.endKey(isIntact);
    return isIntact;
  }

  /** Loads a record into the context, and describes its key. Returns null if it has expired. */
  #open(shard: Shard, ref: number, hash: number): SpooledKey | null {
    const c = this.#context;
    if (record.isExpired(shard, ref, c.nowMs)) return null;
    c.shard = shard;
    c.ref = ref;
    const start = record.keyStartOf(shard, ref);
    const database = record.databaseOf(shard, ref);
    return {
      name: shard.u8.subarray(start, start + record.keyBytesOf(shard, ref)),
      hash,
      database,
      flushCount: c.store.changeMarks.flushCountOf(database),
      // A time near 2^63 would be rounded up, and so become negative in the file.
      expiresAtMs: Math.min(toWallMs(c.expiresAtMs), Number.MAX_SAFE_INTEGER),
    };
  }

  /** Copies the opened key and returns null, or begins it and returns the pieces of its value. */
  #begin(key: SpooledKey): Pieces | null {
    const c = this.#context;
    const spool = this.#spool;
    if (c.type === TYPE_HASH && this.#isWrittenAtOnce()) {
      spool.beginKey(key);
      spool.endKey(writeHash(spool.writer, c.hash).count > 0);
      return null;
    }
    if (record.isText(c.shard, c.ref) && storedBytes(c.shard, c.ref) === null) {
      this.#decompress(key);
    }
    const dump = c.type === TYPE_STREAM ? streamInPieces(c, spool) : kindOf(c).dump(c);
    if (dump === undefined) throw new Error(`${describe(key)} cannot be read`);
    if (dump === null) return null;
    spool.beginKey(key);
    if (!(dump instanceof Uint8Array)) return dump;
    spool.writer.raw(dump.subarray(0, dump.length - FOOTER_BYTES));
    spool.endKey(true);
    return null;
  }

  /** Whether the opened hash has no pieces. DUMP would build its whole payload in memory. */
  #isWrittenAtOnce(): boolean {
    const { hash } = this.#context;
    hash.openPeeked();
    return hash.pieces === 0 || hash.persistentCount < 0;
  }

  #decompress(key: SpooledKey): void {
    const { decompressedValues, shard, ref } = this.#context;
    decompressedValues.clear();
    decompressedValues.isImmediate = true;
    if (decompressedValues.of(shard, ref) === "damaged") {
      throw new Error(`the compressed value of ${describe(key)} is corrupt`);
    }
  }

  /** Returns false if the value may have changed since it was begun. */
  #copyPiece(range: KeyRange, key: SpooledKey, pieces: Pieces, piece: number): boolean {
    const c = this.#context;
    const { changeMarks } = c.store;
    c.shard = c.store.lockKeyRead(range.hash);
    c.ref = entries.findKey(c.shard, range);
    // A flushed key that has been written again is marked.
    const isIntact = c.ref !== 0 && !changeMarks.stripes.has(stripeOfHash(key.hash)) &&
      !c.isOnDisk && pieces.write(this.#spool.writer, piece, piece + 1) !== false;
    c.store.unlockRead(c.shard);
    return isIntact;
  }

  *#copyFromDisk(opened: SpooledKey, found: KeyOnDisk, mayWait: boolean): WaitingWork<boolean> {
    const { store, services } = this.#context;
    const { reference, key: { view, start, end } } = found;
    const { lengthBytes } = reference;
    const key = { ...opened, name: new Uint8Array(view.buffer, start, end - start) };
    if (this.#diskBuffer.length < lengthBytes) this.#diskBuffer = new Uint8Array(lengthBytes);
    const value = new FlatBytes(this.#diskBuffer.subarray(0, lengthBytes));
    const failure = mayWait
      ? yield* resultOf(services.diskReader!.read(reference, value))
      : services.diskReader!.readNow(reference, value);
    if (failure === null) {
      this.#spool.beginKey(key);
      beginString(this.#spool.writer, lengthBytes);
      for (let at = 0; at < lengthBytes; at += LONG_READ_BYTES) {
        this.#spool.writer.part(value, at, Math.min(lengthBytes, at + LONG_READ_BYTES));
        yield null;
      }
      this.#spool.endKey(true);
      return true;
    }
    const shard = store.lockKeyRead(key.hash);
    const hasMoved = findOnDisk(shard, found) === 0;
    store.unlockRead(shard);
    if (hasMoved) return false;
    const problem = `the value of ${describe(key)} in the disk cache cannot be read`;
    if (!failure.isLost) throw new Error(`${problem}: ${failure.reason}`);
    // A client would find this key missing too.
    services.log("warning", `${problem} (${failure.reason}): the backup omits it`);
    return true;
  }
}

function describe({ name }: SpooledKey): string {
  return JSON.stringify(new TextDecoder().decode(name.slice(0, 100)));
}
