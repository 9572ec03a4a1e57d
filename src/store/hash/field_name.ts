// The field name of a lookup, with the tag and length bits that its slot must match.
import { compareOutside, referenceOf, stubHash } from "../memory/outside_name.ts";
import type { ShardBank } from "../shard.ts";

/** The bit positions of the name's tag and length in a slot. */
export const TAG_SHIFT = 12;
const NAME_LENGTH_SHIFT = 20;
/** The name length in a slot that marks a long entry, whose real lengths are in its header. */
const LONG_ENTRY_MARKER = 31;
const LONG_BITS = LONG_ENTRY_MARKER << NAME_LENGTH_SHIFT;
/** A name's tag depends on this many leading bytes, and on its last word. */
const TAGGED_BYTES_MAX = 64;
// Exported as copies, because an exported constant is loaded at each use, even in its own module.
export const NAME_SHIFT = NAME_LENGTH_SHIFT;
export const LONG = LONG_ENTRY_MARKER;

/** A field name to look up. `view` must be readable for 3 bytes past `end`. */
export class FieldName {
  view: DataView = new DataView(new ArrayBuffer(8));
  start = 0;
  end = 0;
  bytes = 0;
  /** The tag and length bits that the field's slot has if its entry is short. */
  pattern = 0;
  /** The same bits if its entry is long. */
  longPattern = 0;
  /** The keyed hash, set by a lookup in a large hash and by any lookup of an outside name. */
  hash = 0;
  /** For a name that is stored outside its segment: the bank that is being searched. */
  bank: ShardBank | null = null;
  /** For such a name: the reference to its bytes, once they have been found or stored. */
  reference = 0;

  /**
   * Returns whether the stub (the placeholder of an outside name) at word index `stub` refers to
   * this name. If so, sets `reference`.
   */
  matchesStub(stub: number): boolean {
    const bank = this.bank!, { i32 } = bank;
    if (i32[stub] !== this.bytes || stubHash(i32, stub) !== this.hash) return false;
    if (compareOutside(bank, stub, this.view, this.start, this.end) !== 0) return false;
    this.reference = referenceOf(i32, stub);
    return true;
  }

  set(view: DataView, start: number, end: number): void {
    const bytes = end - start;
    this.view = view;
    this.start = start;
    this.end = end;
    this.bytes = bytes;
    let mixed = bytes;
    if (bytes > 0) {
      const last = start + ((bytes - 1) & ~3), left = end - last;
      const lastWord = left === 4
        ? view.getInt32(last, true)
        : view.getInt32(last, true) & ((1 << (left << 3)) - 1);
      let head = last === start ? lastWord : view.getInt32(start, true);
      // Names such as `feature_12_mean` differ only in the middle.
      for (let at = start + 4; at < last && at < start + TAGGED_BYTES_MAX; at += 4) {
        head = Math.imul(head ^ head >>> 15, 0xc2b2ae35) ^ view.getInt32(at, true);
      }
      mixed = Math.imul(head ^ Math.imul(lastWord + bytes, 0x85ebca6b), 0x9e3779b1);
    }
    const tag = (mixed >>> 24) << TAG_SHIFT;
    this.longPattern = tag | LONG_BITS;
    this.pattern = bytes < LONG_ENTRY_MARKER
      ? tag | (bytes << NAME_LENGTH_SHIFT)
      : this.longPattern;
  }
}
