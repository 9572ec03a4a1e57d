// The fields of a RESTORE payload as the pairs of a packed row. A payload has floats as text, which
// takes twice their memory, so they become float cells again.
import { recoverFloat } from "../bytes/float_recovery.ts";
import {
  NAME_BYTES_MAX,
  NAME_WORDS_MAX,
  NAMES_MAX,
  ROW_VALUE_BYTES_MAX,
  TEXT_BYTES_MAX,
} from "../bytes/row_cells.ts";
import { copyExactly } from "../bytes/short_copy.ts";
import type { HashFields } from "../rdb/hash.ts";
import { FieldPairs } from "../store/store.ts";

/** No row has more bytes of names and values. */
const ROW_BYTES_MAX = NAME_WORDS_MAX * 4 + ROW_VALUE_BYTES_MAX;
/** Names and values alternate. There is space for one field past the limit, and for padding. */
const gathered = new DataView(new ArrayBuffer(ROW_BYTES_MAX + NAME_BYTES_MAX + TEXT_BYTES_MAX + 8));
const pairs = new FieldPairs();

/** Returns the unexpired fields, which are valid until the next call, or null if no row holds them. */
export function restoredRow(fields: HashFields, nowMs: number): FieldPairs | null {
  if (fields.length > NAMES_MAX) return null;
  const { name, value } = fields;
  let nameAt = 0;
  pairs.begin(gathered, gathered);
  for (fields.rewind(); fields.next();) {
    const { expiresAtMs } = fields;
    if (expiresAtMs !== 0 && expiresAtMs <= nowMs) continue;
    const fits = name.length <= NAME_BYTES_MAX && value.length <= TEXT_BYTES_MAX;
    if (!fits || nameAt > ROW_BYTES_MAX) return null;
    const valueAt = nameAt + name.length;
    copyExactly(name.view, name.start, name.length, gathered, nameAt);
    const floatBytes = recoverFloat(value.view, value.start, value.end, gathered, valueAt);
    if (floatBytes === 0) copyExactly(value.view, value.start, value.length, gathered, valueAt);
    const end = valueAt + (floatBytes || value.length);
    pairs.add(nameAt, valueAt, valueAt, end, expiresAtMs);
    if (floatBytes !== 0) pairs.markFloat();
    nameAt = end;
  }
  return pairs;
}
