// The working copy of a stored HyperLogLog.
import { copyPiece } from "../../bytes/piecewise_bytes.ts";
import { createFastCopyBytes } from "../../bytes/shared_copy.ts";
import { dataViewOf } from "../../bytes/pooled_arrays.ts";
import { NO_SKETCH } from "../../protocol/error_replies.ts";
import type { CommandContext } from "../context/context.ts";
import { BYTES_MAX, HEADER_BYTES, isSketch } from "./sketch.ts";

/** One instance is reused, because allocating its buffer takes several times as long as a PFADD. */
export class SketchCopy {
  readonly bytes: Uint8Array = createFastCopyBytes(BYTES_MAX + 1);
  /** The length of the stored sketch. Only the ranges that have been loaded are valid. */
  length = 0;
  readonly #view = dataViewOf(this.bytes);
  /** Whether `open()` has loaded the whole sketch. */
  #isComplete = false;

  /**
   * Loads the header of the key found last. Returns false after replying with an error, or if the
   * handler will be retried.
   */
  open(c: CommandContext): boolean {
    if (!c.requireString()) return false;
    const length = this.length = c.valueBytes <= BYTES_MAX ? c.openRead() : 0;
    if (length < 0) return false;
    if (length >= HEADER_BYTES && length <= BYTES_MAX) {
      this.#isComplete = c.copyShortValue(length, this.#view);
      this.load(c, 0, HEADER_BYTES);
      // The last run of a corrupt sketch may lack its second byte.
      this.bytes[length] = 0;
      if (isSketch(this.bytes, length)) return true;
    }
    return c.fail(NO_SKETCH, false);
  }

  /** Loads the bytes `[from, to)`, by default all registers. */
  load(c: CommandContext, from: number = HEADER_BYTES, to: number = this.length): void {
    if (this.#isComplete) return;
    // Without the lock, the value may have changed since its length was read.
    const { value } = c, end = Math.min(to, value.lengthBytes);
    for (let at = from; at < end;) at += copyPiece(value, at, end - at, this.bytes, at);
  }
}
