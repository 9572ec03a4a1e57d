// The fields of an effect as pairs, which the store can take at once.
import type { FieldPairs } from "../store/store.ts";
import type { ElementReader } from "../wal/encoding/element_reader.ts";

/** Reads `count` fields. Returns false if they are too many. */
export function readPairs(
  fields: ElementReader,
  count: number,
  view: DataView,
  pairs: FieldPairs,
): boolean {
  pairs.begin(view, view);
  for (let i = 0; i < count; i++) {
    fields.next();
    const { nameStart, nameEnd, valueStart, valueEnd, expiresAtMs } = fields;
    if (!pairs.add(nameStart, nameEnd, valueStart, valueEnd, expiresAtMs)) return false;
  }
  return true;
}
