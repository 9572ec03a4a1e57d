// Applies a primary's batches to a replica's store, one WAL record at a time, while clients read.
import { WORD_PADDING_BYTES } from "../../limits.ts";
import type { EntryLoader } from "../../persistence/entry_loader.ts";
import { EffectReader } from "../../wal/encoding/effect_reader.ts";
import { RECORD_HEADER_BYTES, recordBytes } from "../../wal/record.ts";
import type { ReplicaStore } from "./replica_store.ts";
import { type Batch, BATCH_PART, type Epoch, isSameEpoch } from "./batch.ts";

export class Applier {
  readonly #store: ReplicaStore;
  readonly #loader: EntryLoader;
  /** The parts of an incomplete WAL record, and their epoch. */
  #pieces: Uint8Array[] = [];
  #epoch: Epoch | null = null;
  #bytes = new Uint8Array(65_536);
  #view = new DataView(this.#bytes.buffer);
  #reader = new EffectReader(this.#bytes);

  constructor(store: ReplicaStore, loader: EntryLoader) {
    this.#store = store;
    this.#loader = loader;
  }

  /** Called when the store is reloaded. */
  reset(): void {
    this.#pieces = [];
  }

  /** Returns why the effects cannot be applied, or null. */
  apply({ kind, bytes, start, end, groups, epoch }: Batch): string | null {
    // An incomplete record of the previous primary was never acknowledged.
    if (this.#epoch === null || !isSameEpoch(this.#epoch, epoch)) this.#pieces = [];
    this.#epoch = epoch;
    this.#pieces.push(bytes.subarray(start, end));
    if (kind === BATCH_PART && groups === 0) return null;
    const length = this.#fill(this.#pieces.splice(0)), view = this.#view;
    for (let at = 0; at < length;) {
      const groupLength = recordBytes(view.getInt32(at, true), view.getInt32(at + 4, true));
      const groupEnd = at + RECORD_HEADER_BYTES + groupLength;
      if (groupLength < 0 || groupEnd > length) return "a batch contains an invalid WAL record";
      const refused = this.#applyGroup(at + RECORD_HEADER_BYTES, groupEnd);
      if (refused !== null) return refused;
      at = (groupEnd + 7) & ~7;
    }
    return this.#loader.endFrame();
  }

  #applyGroup(start: number, end: number): string | null {
    if (start === end) return null;
    const loader = this.#loader, take = () => loader.take(this.#bytes, this.#view, start, end);
    if (this.#reader.next(start, end) === end) return take();
    // Buffered puts belong to earlier records, so they are stored first.
    return loader.endFrame() ?? this.#store.changeAtomically(() => take() ?? loader.endFrame());
  }

  #fill(pieces: readonly Uint8Array[]): number {
    const length = pieces.reduce((bytes, piece) => bytes + piece.length, 0);
    if (this.#bytes.length < length + WORD_PADDING_BYTES) {
      this.#bytes = new Uint8Array(length + WORD_PADDING_BYTES);
      this.#view = new DataView(this.#bytes.buffer);
      this.#reader = new EffectReader(this.#bytes);
    }
    let at = 0;
    for (const piece of pieces) {
      this.#bytes.set(piece, at);
      at += piece.length;
    }
    return length;
  }
}
