// Replay on a replica: applies effects like `EntryLoader`, and then reports the changed keys, so
// that search indexes are updated and waiting clients are notified.
import type { KeyRange } from "../store/store.ts";
import { EffectReader } from "../wal/encoding/effect_reader.ts";
import { EFFECT_KINDS, KEY, LIBRARY, SEARCH_INDEX } from "../wal/effect_kinds.ts";
import { EntryLoader } from "./entry_loader.ts";

export interface KeyFollower {
  /** Returns false if the follower currently needs no notifications. */
  isWaiting(): boolean;
  /**
   * Called for each key that was changed or deleted. The key is `view[start..end)`, and `view` is
   * readable up to 8 bytes past `end`.
   */
  changed(database: number, view: DataView, start: number, end: number): void;
  /** Called for a key that was deleted because its slot has moved to another shard group. */
  dropped?(key: KeyRange): void;
}

export class ReplicaLoader extends EntryLoader {
  /** Must be set before anything is loaded. */
  followers: readonly KeyFollower[] = [];
  /** The start and end offsets of each record applied in the current frame. */
  readonly #ranges: number[] = [];
  #bytesTaken: Uint8Array = new Uint8Array(0);

  override take(bytes: Uint8Array, view: DataView, start: number, end: number): string | null {
    const problem = super.take(bytes, view, start, end);
    // Checked afterwards, because these effects may have created a search index.
    if (problem === null && this.followers.some((each) => each.isWaiting())) {
      this.#bytesTaken = bytes;
      this.#ranges.push(start, end);
    }
    return problem;
  }

  override dropped(key: KeyRange): void {
    for (const follower of this.followers) if (follower.isWaiting()) follower.dropped?.(key);
  }

  override endFrame(): string | null {
    const problem = super.endFrame(), ranges = this.#ranges.splice(0);
    if (problem !== null || ranges.length === 0) return problem;
    const reader = new EffectReader(this.#bytesTaken);
    for (let i = 0; i < ranges.length; i += 2) {
      for (let at = ranges[i]; at < ranges[i + 1];) {
        at = reader.next(at, ranges[i + 1]);
        const { kind } = reader;
        if ((EFFECT_KINDS[kind]!.parts & KEY) === 0) continue;
        if (kind === LIBRARY || kind === SEARCH_INDEX) continue;
        const { database, view, start, end } = this.keyOf(reader);
        for (const follower of this.followers) follower.changed(database, view, start, end);
      }
    }
    return null;
  }
}
