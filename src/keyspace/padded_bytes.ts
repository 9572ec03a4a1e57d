// A buffer for a name or value that a handler computes.
import { INLINE_NAME_BYTES_MAX, WORD_PADDING_BYTES } from "../limits.ts";

/** Has padding at the end, because the store copies whole words. */
export class PaddedBytes {
  readonly bytes = new Uint8Array(INLINE_NAME_BYTES_MAX + WORD_PADDING_BYTES);
  readonly view = new DataView(this.bytes.buffer);

  /** `value` must not be longer than a field name may be. */
  set(value: Uint8Array): this {
    this.bytes.set(value);
    return this;
  }
}
