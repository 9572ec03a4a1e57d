// Copies keys while clients write: one scan of the store, then the effects logged since it began.
//
// The scan is fuzzy, like a snapshot's. Replaying the effects on top of it gives the exact state.
import { totalBytes } from "../../bytes/piecewise_bytes.ts";
import { slotMask, slotOf, type SlotRange } from "../../bytes/slots.ts";
import { COPY_BACKLOG_BYTES_MAX } from "../../limits.ts";
import type { Work } from "../../runtime/pacing.ts";
import type { DiskFile } from "../../wal/disk/disk_interface.ts";
import { DATABASES, FLUSH, SET_HASHES } from "../../wal/effect_kinds.ts";
import { filterRows } from "../../wal/encoding/block_rows.ts";
import { copyPieces } from "../replication/record_memory.ts";
import { changesKey, COPY_EFFECTS, COPY_HEADER, CopyEncoder, visitRecords } from "./copy_format.ts";
import { type MessageChunk, readScan } from "./scan_reader.ts";

/** If the scan takes longer than this, an empty piece is sent as a keepalive. */
const KEEPALIVE_MS = 1000;

/** A temporary snapshot file. */
export interface Scan {
  readonly file: DiskFile;
  /** Closes and deletes the file. */
  remove(): void;
}

export interface KeyCopyOptions {
  /** The slots to copy, or null for the whole store with its libraries and indexes. */
  readonly slots: readonly SlotRange[] | null;
  readonly pieceBytesMax: number;
  scan(slots: readonly SlotRange[] | null): Promise<Scan>;
}

export class KeyCopy {
  /** Resolves when the store has been scanned, or that has failed. */
  readonly scanned: Promise<void>;
  /** Whether `next()` has read the scan's file to its end. */
  isScanSent = false;

  readonly #pieceBytesMax: number;
  readonly #mask: Uint8Array | null;
  readonly #encoder = new CopyEncoder();
  /** Effects that follow the scan. */
  #backlog: Uint8Array[] = [];
  #backlogBytes = 0;
  #scan: Scan | null = null;
  #chunks: Iterator<MessageChunk, void> | null = null;
  /** The headers that wait for the end of the scan's current message. Null between messages. */
  #lateHeaders: string[] | null = null;
  #error: string | null = null;
  #isClosed = false;

  /** The caller must pass every WAL record that is not in the log yet to `watch()`. */
  constructor({ slots, pieceBytesMax, scan }: KeyCopyOptions) {
    this.#pieceBytesMax = pieceBytesMax;
    this.#mask = slots === null ? null : slotMask(slots);
    this.scanned = scan(slots).then((result) => this.#open(result))
      .catch(({ message }: Error) => void (this.#error ??= message));
  }

  /** The bytes that are buffered for `next()`, excluding the unread part of the scan's file. */
  get backlogBytes(): number {
    return this.#backlogBytes + this.#encoder.length;
  }

  addHeader(json: string): void {
    if (this.#lateHeaders !== null) this.#lateHeaders.push(json);
    else this.#encoder.add(COPY_HEADER, new TextEncoder().encode(json));
  }

  /** Collects the relevant effects of the WAL records in `bytes[start..end)`. */
  *watch(bytes: Uint8Array, start: number, end: number): Work {
    if (this.#error !== null) return;
    const mask = this.#mask, effects: Uint8Array[] = [];
    yield* visitRecords(bytes, start, end, (reader, from, to) => {
      const { kind, keyStart, keyEnd } = reader;
      if (mask === null || changesKey(kind) && mask[slotOf(bytes, keyStart, keyEnd)] !== 0) {
        effects.push(bytes.subarray(from, to));
      } else if (kind === SET_HASHES) {
        const kept = filterRows(bytes, reader, ({ key }) => mask[slotOf(key)] !== 0);
        if (kept.length > 0) effects.push(kept);
      } else if (kind === FLUSH || kind === DATABASES) {
        this.#error = "a database was flushed or swapped";
      }
    });
    if (effects.length === 0) return;
    const length = totalBytes(effects);
    if (this.#backlogBytes + length > COPY_BACKLOG_BYTES_MAX) {
      this.#error = "keys change faster than they can be copied";
      this.#backlog = [];
      return;
    }
    const joined = new Uint8Array(length);
    yield* copyPieces(effects, joined, 0);
    this.#backlog.push(joined);
    this.#backlogBytes += length;
  }

  /** Returns the next piece, which is empty if nothing is ready. Throws if the copy is invalid. */
  async next(): Promise<Uint8Array> {
    if (this.#chunks === null) {
      const { promise, resolve } = Promise.withResolvers<void>();
      const timer = setTimeout(resolve, KEEPALIVE_MS);
      await Promise.race([this.scanned, promise]).finally(() => clearTimeout(timer));
    }
    this.check();
    const encoder = this.#encoder;
    try {
      while (this.#chunks !== null && !this.isScanSent && encoder.length < this.#pieceBytesMax) {
        this.#readChunk(this.#chunks);
      }
    } catch (error) {
      this.#error = (error as Error).message;
      throw error;
    }
    if (this.isScanSent) {
      for (const effects of this.#backlog.splice(0)) encoder.add(COPY_EFFECTS, effects);
      this.#backlogBytes = 0;
      if (encoder.length > COPY_BACKLOG_BYTES_MAX) this.#error = "the copy has fallen behind";
    }
    return encoder.take(Math.min(encoder.length, this.#pieceBytesMax));
  }

  /** Throws if the copy is invalid. */
  check(): void {
    if (this.#error !== null) throw new Error(this.#error);
  }

  close(): void {
    this.#isClosed = true;
    this.#error ??= "the copy was cancelled";
    this.#scan?.remove();
    this.#scan = null;
  }

  #open(scan: Scan): void {
    if (this.#isClosed) return scan.remove();
    this.#scan = scan;
    this.#chunks = readScan(scan.file);
  }

  #readChunk(chunks: Iterator<MessageChunk, void>): void {
    const { done, value } = chunks.next();
    this.isScanSent = done === true;
    if (done) return;
    this.#encoder.push(value.bytes);
    const headers = this.#lateHeaders ?? [];
    this.#lateHeaders = value.isLast ? null : headers;
    if (value.isLast) headers.forEach((json) => this.addHeader(json));
  }
}
