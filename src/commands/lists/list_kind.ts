// The list type's implementation of generic key commands such as DUMP, RESTORE and COPY.
import { LONG_READ_ELEMENTS } from "../../limits.ts";
import { RestoredElements, TYPE_LIST } from "../../rdb/list.ts";
import { payloadWriter, RDB_VERSION, withFooter } from "../../rdb/payload.ts";
import type { RdbWriter } from "../../rdb/writer.ts";
import type { List } from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";
import { dumpOfElements } from "../context/long_dump.ts";
import type { Dump, ValueKind } from "../value_kind.ts";

export const LIST_KIND: ValueKind = {
  name: "list",
  representation: "list",
  exists: () => true,
  encoding: ({ list: access }) => {
    access.openFound();
    return access.list.isLarge ? "quicklist" : "listpack";
  },
  dump,
  restores: (value) => value instanceof RestoredElements,
  countLive: (_c, value) => (value as RestoredElements).count,
  restore: ({ list }, value, _live, expiresAtMs) =>
    list.putAll(1, value as RestoredElements, expiresAtMs),
  copy: (c, _fromIndex, toIndex, expiresAtMs) => c.list.putCopy(toIndex, expiresAtMs),
  logBytes: (c) => c.list.logBytes(),
};

function dump(c: CommandContext): Dump {
  const access = c.list;
  access.openFound();
  const { list } = access, { count } = list;
  // Elements of a large list may be stored in blocks, which can only be read under the lock.
  if (!c.mayIterate(c.isLocked || !list.isLarge ? count : Infinity)) return undefined;
  if (count > LONG_READ_ELEMENTS && c.isLocked) {
    return dumpOfElements(list.bytesBound(0), count, (writer, from, end) => {
      access.openFound();
      writeElements(writer, list, from, end);
    });
  }
  const writer = payloadWriter();
  writeElements(writer, list, 0, count);
  return withFooter(writer, RDB_VERSION);
}

/** Writes the elements `[from, end)`, preceded by the type and length if `from` is 0. */
function writeElements(writer: RdbWriter, list: List, from: number, end: number): void {
  if (from === 0) {
    writer.byte(TYPE_LIST);
    writer.length(list.count);
  }
  if (end > from) list.seek(from);
  for (let left = end - from; left > 0; left--) {
    if (list.isOutside) writer.pieces(list.outsideValue, list.lengthBytes);
    else writer.string(list.memory.u8, list.start, list.start + list.bytes);
    if (left > 1) list.next();
  }
}
