// Collection elements that are stored in blocks. Encoders pin them instead of copying them.
import type { PinnedBlock } from "../store/store.ts";

/** Called at the position in an effect where a block's bytes belong. */
export type BlockSink = (shardNumber: number, firstPage: number, lengthBytes: number) => void;

/**
 * An element in a block. `prefix` is the effect that adds it, up to the point where the block's
 * bytes follow.
 */
export interface PinnedElement {
  readonly prefix: Uint8Array;
  readonly pin: PinnedBlock;
}
