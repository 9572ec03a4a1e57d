// A buffer for a name or value that a handler computes.
import { INLINE_NAME_BYTES_MAX, WORD_PADDING_BYTES } from "../limits.ts";

/** A reusable buffer with padding at its end, because the store copies whole words. */
export class PaddedBytes {
  readonly bytes = new Uint8Array(INLINE_NAME_BYTES_MAX + WORD_PADDING_BYTES);
  readonly view = new DataView(this.bytes.buffer);

  /** Copies `value` into the buffer. It must not be longer than INLINE_NAME_BYTES_MAX. */
  set(value: Uint8Array): this {
    this.bytes.set(value);
    return this;
  }
}
