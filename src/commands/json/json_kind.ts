// The JSON type's implementation of generic key commands. A document is a string with its own type.
import { JsonText } from "../../rdb/module.ts";
import { jsonPayload } from "../../rdb/payload.ts";
import { TYPE_JSON } from "../../store/store.ts";
import { readWholeString, restoreString, STRING_KIND } from "../strings/string_kind.ts";
import type { ValueKind } from "../value_kind.ts";

export const JSON_KIND: ValueKind = {
  ...STRING_KIND,
  name: "ReJSON-RL",
  encoding: () => "raw",
  dump(c) {
    const text = readWholeString(c);
    return text === undefined ? undefined : jsonPayload(text);
  },
  restores: (value) => value instanceof JsonText,
  restore: (c, value, _live, expiresAtMs) =>
    restoreString(c, (value as JsonText).text, expiresAtMs, TYPE_JSON),
};
