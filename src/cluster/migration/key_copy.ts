// Copies keys while clients write: one scan of the store, then the effects logged since it began.
//
// The scan is fuzzy, like a snapshot's. Replaying the effects on top of it gives the exact state.
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import { slotMask, slotOf, type SlotRange } from "../../bytes/slots.ts";
import { COPY_BACKLOG_BYTES_MAX } from "../../limits.ts";
import type { DiskFile } from "../../wal/disk/disk_interface.ts";
import { DATABASES, FLUSH } from "../../wal/effect_kinds.ts";
import { FRAME_SNAPSHOT_END } from "../../wal/files/frame.ts";
import { FrameReader } from "../../wal/files/frame_reader.ts";
import { applyRecords } from "../../wal/files/frame_records.ts";
import { decodeFileHeader, FILE_HEADER_BYTES } from "../../wal/files/segment.ts";
import { changesKey, COPY_EFFECTS, COPY_HEADER, CopyEncoder, visitRecords } from "./copy_format.ts";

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
  #frames: FrameReader | null = null;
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
    this.#encoder.add(COPY_HEADER, new TextEncoder().encode(json));
  }

  /** Collects the relevant effects of the WAL records in `bytes[start..end)`. */
  watch(bytes: Uint8Array, start: number, end: number): void {
    if (this.#error !== null) return;
    const mask = this.#mask, effects: Uint8Array[] = [];
    visitRecords(bytes, start, end, ({ kind, keyStart, keyEnd }, from, to) => {
      if (mask === null || changesKey(kind) && mask[slotOf(bytes, keyStart, keyEnd)] !== 0) {
        effects.push(bytes.subarray(from, to));
      } else if (kind === FLUSH || kind === DATABASES) {
        this.#error = "a database was flushed or swapped";
      }
    });
    if (effects.length === 0) return;
    this.#backlog.push(joinBytes(effects));
    this.#backlogBytes += this.#backlog.at(-1)!.byteLength;
    if (this.#backlogBytes <= COPY_BACKLOG_BYTES_MAX) return;
    this.#error = "keys change faster than they can be copied";
    this.#backlog = [];
  }

  /** Returns the next piece, which is empty if nothing is ready. Throws if the copy is invalid. */
  async next(): Promise<Uint8Array> {
    if (this.#frames === null) {
      const { promise, resolve } = Promise.withResolvers<void>();
      const timer = setTimeout(resolve, KEEPALIVE_MS);
      await Promise.race([this.scanned, promise]).finally(() => clearTimeout(timer));
    }
    this.check();
    const encoder = this.#encoder, frames = this.#frames;
    while (frames !== null && !this.isScanSent && encoder.length < this.#pieceBytesMax) {
      this.#readFrame(frames);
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
    const head = new Uint8Array(FILE_HEADER_BYTES);
    const header = decodeFileHeader(head.subarray(0, scan.file.read(head, 0)));
    if ("error" in header) throw new Error(header.error);
    this.#frames = new FrameReader(scan.file, header.ok.segmentId);
  }

  #readFrame(frames: FrameReader): void {
    if (!frames.next()) throw new Error("the temporary snapshot file is corrupt");
    this.isScanSent = frames.header.kind === FRAME_SNAPSHOT_END;
    if (this.isScanSent) return;
    const problem = applyRecords(frames, {
      take: (bytes, _view, start, end) => {
        this.#encoder.add(COPY_EFFECTS, bytes.slice(start, end));
        return null;
      },
    }, 0);
    if (problem !== null) throw new Error(problem.what);
  }
}
