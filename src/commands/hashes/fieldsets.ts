// The named lists of fields that HIMPORT PREPARE has defined for a connection or a script.
import { latin1 } from "../../bytes/latin1.ts";
import { dataViewOf } from "../../bytes/pooled_arrays.ts";
import { FIELDSET_BYTES_MAX, WORD_PADDING_BYTES } from "../../limits.ts";
import type { Names } from "../../store/store.ts";

/** About the memory of a fieldset's objects, and of a field's offset. */
const FIELDSET_OVERHEAD_BYTES = 512;
const FIELD_OVERHEAD_BYTES = 4;
const DUPLICATE = "ERR duplicate field name in fieldset";
const TOO_LARGE =
  `ERR the fieldsets of a connection may take ${FIELDSET_BYTES_MAX} bytes: discard some first`;

export interface Fieldset extends Names {
  readonly text: Uint8Array;
  /** Its memory. */
  readonly bytes: number;
}

export class Fieldsets {
  /** The memory of all fieldsets. */
  bytes = 0;
  readonly #byName = new Map<string, Fieldset>();

  get count(): number {
    return this.#byName.size;
  }

  get(name: Uint8Array): Fieldset | undefined {
    return name.length > FIELDSET_BYTES_MAX ? undefined : this.#byName.get(latin1(name));
  }

  /** Defines or replaces a fieldset. Returns an error, or null. */
  set(name: Uint8Array, fields: readonly Uint8Array[]): string | null {
    const textBytes = fields.reduce((sum, field) => sum + field.length, 0);
    const bytes = FIELDSET_OVERHEAD_BYTES + name.length + textBytes +
      fields.length * FIELD_OVERHEAD_BYTES;
    if (this.bytes - (this.get(name)?.bytes ?? 0) + bytes > FIELDSET_BYTES_MAX) return TOO_LARGE;
    if (new Set(fields.map(latin1)).size < fields.length) return DUPLICATE;
    const text = new Uint8Array(textBytes + WORD_PADDING_BYTES);
    const offsets = new Int32Array(fields.length + 1);
    for (const [i, field] of fields.entries()) {
      text.set(field, offsets[i]);
      offsets[i + 1] = offsets[i] + field.length;
    }
    const starts = offsets.subarray(0, -1);
    const ends = offsets.subarray(1);
    this.delete(name);
    this.#byName.set(latin1(name), { text, view: dataViewOf(text), starts, ends, bytes });
    this.bytes += bytes;
    return null;
  }

  /** Returns whether the fieldset existed. */
  delete(name: Uint8Array): boolean {
    const fieldset = this.get(name);
    if (fieldset === undefined) return false;
    this.bytes -= fieldset.bytes;
    return this.#byName.delete(latin1(name));
  }
}
