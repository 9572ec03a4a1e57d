// The keys that one session watches.
import { copyShort } from "../../bytes/short_copy.ts";
import { slotOf } from "../../bytes/slots.ts";
import type { CommandContext } from "../../commands/context/context.ts";
import { WORD_PADDING_BYTES } from "../../limits.ts";
import type { KeyRange, KeyWatch } from "../../store/store.ts";

/** The size of the buffers that a session's short key names share. */
const BUFFER_BYTES = 256;
const NO_BUFFER = new DataView(new ArrayBuffer(0));
/** A released buffer, for reuse. Allocating one costs more than the rest of a WATCH. */
let spare: DataView | null = null;

/** A watched key. `databaseNumber` is the number that the client selected. */
export interface WatchedKey {
  readonly databaseNumber: number;
  readonly key: KeyRange;
  readonly watch: KeyWatch;
  /** The result of `tenureOf()` when the watch began. */
  readonly tenure: number;
  /** The previous watched key with the same hash. */
  readonly previous: WatchedKey | undefined;
}

/**
 * Returns the tenure of the key's slot: a number that changes if this node may have missed a change
 * to the slot's keys, as when the slot moves. Always 0 without a cluster.
 */
export function tenureOf({ services }: CommandContext, { view, start, end }: KeyRange): number {
  if (services.cluster === null) return 0;
  const bytes = new Uint8Array(view.buffer, view.byteOffset);
  return services.cluster.slots.tenureOf(slotOf(bytes, start, end));
}

export class WatchedKeys {
  readonly all: WatchedKey[] = [];
  /** The last key with each hash, so that WATCH finds duplicates quickly. */
  readonly #byHash = new Map<number, WatchedKey>();
  #names: DataView = NO_BUFFER;
  #filled = 0;

  /** Watches the key at argument `index`. Returns false if it is already watched. */
  add(c: CommandContext, index: number): boolean {
    const { store, session: { databaseNumber } } = c, named = c.key(index);
    const previous = this.#byHash.get(named.hash);
    for (let each = previous; each !== undefined; each = each.previous) {
      if (each.databaseNumber === databaseNumber && isSameName(each.key, named)) return false;
    }
    const watch = store.watch(named, c.nowMs), key = this.#copy(named);
    const watched = { databaseNumber, key, watch, tenure: tenureOf(c, key), previous };
    this.all.push(watched);
    this.#byHash.set(key.hash, watched);
    return true;
  }

  /** Gives up the names' memory. Neither this object nor its keys may be used afterwards. */
  release(): void {
    if (this.#names.byteLength === BUFFER_BYTES) spare = this.#names;
  }

  #copy({ hash, database, view, start, end }: KeyRange): KeyRange {
    const neededBytes = end - start + WORD_PADDING_BYTES;
    if (this.#filled + neededBytes > this.#names.byteLength) {
      this.#names = takeBuffer(neededBytes);
      this.#filled = 0;
    }
    const at = this.#filled;
    copyShort(view, start, end, this.#names, at);
    this.#filled += end - start;
    return { hash, database, view: this.#names, start: at, end: this.#filled, slotHint: 0 };
  }
}

function takeBuffer(bytesMin: number): DataView {
  if (bytesMin > BUFFER_BYTES) return new DataView(new ArrayBuffer(bytesMin));
  const buffer = spare ?? new DataView(new ArrayBuffer(BUFFER_BYTES));
  spare = null;
  return buffer;
}

function isSameName(a: KeyRange, b: KeyRange): boolean {
  if (a.end - a.start !== b.end - b.start) return false;
  for (let i = 0; i < a.end - a.start; i++) {
    if (a.view.getUint8(a.start + i) !== b.view.getUint8(b.start + i)) return false;
  }
  return true;
}
