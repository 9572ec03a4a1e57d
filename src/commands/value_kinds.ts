// The table of value types, for commands that accept any type: TYPE, OBJECT, DUMP and COPY.
import {
  TYPE_HASH,
  TYPE_JSON,
  TYPE_LIST,
  TYPE_SET,
  TYPE_SORTED_SET,
  TYPE_STREAM,
  TYPE_STRING,
} from "../store/store.ts";
import type { CommandContext } from "./context/context.ts";
import { HASH_KIND } from "./hashes/hash_kind.ts";
import { JSON_KIND } from "./json/json_kind.ts";
import { SET_KIND } from "./sets/set_kind.ts";
import { SORTED_SET_KIND } from "./sorted_sets/sorted_set_kind.ts";
import { STREAM_KIND } from "./streams/stream_kind.ts";
import { LIST_KIND } from "./lists/list_kind.ts";
import { STRING_KIND } from "./strings/string_kind.ts";
import type { ValueKind } from "./value_kind.ts";

/** Indexed by the store's record type. */
export const VALUE_KINDS: Readonly<Record<number, ValueKind | undefined>> = {
  [TYPE_STRING]: STRING_KIND,
  [TYPE_HASH]: HASH_KIND,
  [TYPE_SET]: SET_KIND,
  [TYPE_SORTED_SET]: SORTED_SET_KIND,
  [TYPE_LIST]: LIST_KIND,
  [TYPE_STREAM]: STREAM_KIND,
  [TYPE_JSON]: JSON_KIND,
};

/**
 * Returns the kind of the value found last. A lock-free read may see a torn type, and its result is
 * then discarded.
 */
export function kindOf({ type }: CommandContext): ValueKind {
  return VALUE_KINDS[type] ?? STRING_KIND;
}
