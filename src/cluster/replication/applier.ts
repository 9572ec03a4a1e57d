// Applies a primary's batches to a replica's store, one WAL record at a time, while clients read.
//
// The cluster thread reports each replicated, imported or deleted key to the store's change hook,
// under the shard's lock. Watches, leases and search indexes are in shared memory, so it updates
// them itself. Blocked and tracking clients are notified through a worker.
//
// A node misses the changes of a slot that is elsewhere, and those that a reload skips. So a watch
// also breaks when its slot leaves or its node reloads, and leases end when their slot returns.
import { RECORD_BYTES_MAX, WORD_PADDING_BYTES } from "../../limits.ts";
import type { ReplicaLoader } from "../../persistence/replica_loader.ts";
import { DATABASES, SET_HASHES } from "../../wal/effect_kinds.ts";
import { EffectReader } from "../../wal/encoding/effect_reader.ts";
import { paddedTo8, RECORD_HEADER_BYTES, recordBytes } from "../../wal/record.ts";
import { type Batch, BATCH_PART, type Epoch, isSameEpoch } from "./batch.ts";
import type { DatabaseSwaps } from "./database_swaps.ts";
import { allocateRecord, freeRecord } from "./record_memory.ts";
import type { Store } from "../../store/store.ts";

const INVALID_RECORD = "a batch contains an invalid WAL record";

/** WAL records with their headers, followed by the padding that the loader may read. */
class RecordBytes {
  length = 0;
  readonly view: DataView;
  readonly reader: EffectReader;

  constructor(readonly bytes: Uint8Array<ArrayBuffer>) {
    this.view = new DataView(bytes.buffer);
    this.reader = new EffectReader(bytes);
  }

  /** Returns false if the piece does not fit. */
  append(piece: Uint8Array): boolean {
    if (this.length + piece.length + WORD_PADDING_BYTES > this.bytes.byteLength) return false;
    this.bytes.set(piece, this.length);
    this.length += piece.length;
    return true;
  }
}

export class Applier {
  readonly #store: Store;
  readonly #loader: ReplicaLoader;
  readonly #swaps: Pick<DatabaseSwaps, "run">;
  /** Reused for every batch of whole records. */
  readonly #batch = new RecordBytes(new Uint8Array(RECORD_BYTES_MAX + WORD_PADDING_BYTES));
  /** The record that is arriving in parts, and their epoch. */
  #partial: RecordBytes | null = null;
  #epoch: Epoch | null = null;

  constructor(store: Store, loader: ReplicaLoader, swaps: Pick<DatabaseSwaps, "run">) {
    this.#swaps = swaps;
    this.#store = store;
    this.#loader = loader;
  }

  /** Discards the record that is arriving in parts. */
  reset(): void {
    if (this.#partial !== null) freeRecord(this.#partial.bytes);
    this.#partial = null;
  }

  /** Applies a batch. Returns an error message, or null. */
  apply({ kind, bytes, start, end, groups, epoch }: Batch): string | null {
    // An incomplete record of the previous primary was never acknowledged.
    if (this.#epoch === null || !isSameEpoch(this.#epoch, epoch)) this.reset();
    this.#epoch = epoch;
    const payload = bytes.subarray(start, end);
    if (kind !== BATCH_PART) {
      this.#batch.length = 0;
      return this.#batch.append(payload) ? this.#applyAll(this.#batch) : INVALID_RECORD;
    }
    const partial = this.#partial ??= startRecord(payload);
    if (partial === null || !partial.append(payload)) return INVALID_RECORD;
    if (groups === 0) return null;
    const problem = this.#applyAll(partial);
    if (problem === null) this.reset();
    return problem;
  }

  #applyAll(records: RecordBytes): string | null {
    const { view, length } = records;
    for (let at = 0; at < length;) {
      const effectBytes = recordBytes(view.getInt32(at, true), view.getInt32(at + 4, true));
      const start = at + RECORD_HEADER_BYTES, end = start + effectBytes;
      if (effectBytes < 0 || end > length) return INVALID_RECORD;
      const problem = this.#applyRecord(records, start, end);
      if (problem !== null) return problem;
      at = paddedTo8(end);
    }
    return this.#loader.endFrame();
  }

  /** A record with several effects or rows is applied with all shards locked, so it appears atomically. */
  #applyRecord({ bytes, view, reader }: RecordBytes, start: number, end: number): string | null {
    if (start === end) return null;
    const loader = this.#loader;
    const isSingle = reader.next(start, end) === end;
    if (isSingle && reader.kind !== SET_HASHES && reader.kind !== DATABASES) {
      return loader.take(bytes, view, start, end);
    }
    // Buffered puts belong to earlier records, so they are stored first.
    const problem = loader.endFrame();
    if (problem !== null) return problem;
    const take = (): string | null => loader.take(bytes, view, start, end) ?? loader.endFrame();
    return hasSwap(reader, start, end) ? this.#swaps.run(take) : this.#store.changeAtomically(take);
  }
}

function hasSwap(reader: EffectReader, start: number, end: number): boolean {
  for (let at = start; at >= 0 && at < end;) {
    at = reader.next(at, end);
    if (reader.kind === DATABASES) return true;
  }
  return false;
}

/** Allocates the buffer for the record that starts in this part. Null if it has no valid header. */
function startRecord(part: Uint8Array): RecordBytes | null {
  if (part.length < RECORD_HEADER_BYTES) return null;
  const view = new DataView(part.buffer, part.byteOffset);
  const effectBytes = recordBytes(view.getInt32(0, true), view.getInt32(4, true));
  if (effectBytes < 0) return null;
  return new RecordBytes(
    allocateRecord(paddedTo8(RECORD_HEADER_BYTES + effectBytes) + WORD_PADDING_BYTES),
  );
}
