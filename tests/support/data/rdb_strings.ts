// Reads the strings of an RDB file.
import { RdbFileReader } from "../../../src/rdb/file_reader.ts";

/** Returns the strings of database 0 in an RDB file, by their keys. */
export function stringsIn(path: string): Map<string, Uint8Array> {
  using file = Deno.openSync(path);
  const reader = new RdbFileReader((into) => file.readSync(into));
  const strings = new Map<string, Uint8Array>();
  while (reader.next()) {
    if (reader.database !== 0 || reader.type !== 0) continue;
    reader.openText();
    const value = reader.textIn.slice(reader.textStart, reader.textEnd);
    strings.set(new TextDecoder().decode(reader.key), value);
  }
  return strings;
}
