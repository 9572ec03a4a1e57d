// Applies logged effects as `EntryLoader` does, and then tells which keys they were of: for a node that follows another, whose
// search indexes go along with its entries, and whose clients may wait for some.
import type { KeyRange } from "../store/store.ts";
import { EffectReader } from "../wal/encoding/effect_reader.ts";
import { EFFECT_KINDS, KEY, LIBRARY, SEARCH_INDEX } from "../wal/effect_kinds.ts";
import { EntryLoader } from "./entry_loader.ts";

export interface KeyFollower {
  /** False: nobody wants to know of keys. */
  isWaiting(): boolean;
  /** An entry with this key, `view[start..end)`, was changed, or is gone. `view` is readable to 8 bytes past `end`. */
  changed(database: number, view: DataView, start: number, end: number): void;
  /** The key was deleted because its slot is no longer this group's. */
  dropped?(key: KeyRange): void;
}

export class FollowedLoader extends EntryLoader {
  /** To be set before anything is loaded. */
  followers: readonly KeyFollower[] = [];
  /** What was taken since the last end of a frame: start, end, and so on. */
  readonly #ranges: number[] = [];
  #bytesTaken: Uint8Array = new Uint8Array(0);

  override take(bytes: Uint8Array, view: DataView, start: number, end: number): string | null {
    const problem = super.take(bytes, view, start, end);
    // Asked afterwards: the effects themselves may begin an index.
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
