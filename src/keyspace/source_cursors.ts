// The cursors with which one command reads many sets or sorted sets together. Each cursor takes
// about 2 KB, so their number is limited.
import { SOURCE_KEYS_MAX } from "../limits.ts";
import type { KeyAccess } from "./key_access.ts";

/** Up to this many keys, each key gets its own cursor, which is kept for later commands. */
export const KEPT_CURSORS = 64;

export class SourceCursors<Cursor> {
  readonly #cursors = new Map<number, Cursor[]>();
  /** Whether the last call of `open()` returned a cursor that it had returned before. */
  isRepeated = false;

  /** `create` opens a cursor on the key that was just found. */
  constructor(readonly c: KeyAccess, readonly create: () => Cursor) {}

  /**
   * Returns a cursor for the key that was just found, or undefined after an error reply. A key that
   * is named several times gets two cursors, so that one can iterate while the other searches.
   * Further repetitions share the second.
   */
  open(): Cursor | undefined {
    const { shard, ref, reply } = this.c, address = shard.number * 2 ** 32 + ref;
    let cursors = this.#cursors.get(address);
    if (cursors === undefined) {
      if (this.#cursors.size === SOURCE_KEYS_MAX) {
        return void reply.error(`ERR too many source keys: at most ${SOURCE_KEYS_MAX} may exist`);
      }
      this.#cursors.set(address, cursors = []);
    }
    this.isRepeated = cursors.length === 2;
    if (!this.isRepeated) cursors.push(this.create());
    return cursors.at(-1);
  }
}
