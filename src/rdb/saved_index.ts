// A search index in our own RDB files. It is an auxiliary field, which Redis and Valkey ignore.
//
//   "mayfly-index" | a `SavedIndex` as JSON

export const INDEX_FIELD = "mayfly-index";
/** A file must not make its importer run any other command. */
const DEFINING_COMMANDS: readonly unknown[] = ["FT.CREATE", "FT.ALIASUPDATE", "FT.SYNUPDATE"];

export interface SavedIndex {
  readonly database: number;
  /** FT.CREATE, and then the commands that add to its definition. */
  readonly commands: readonly (readonly string[])[];
  /** Set if RediSearch defined it. Its queries may then rely on that server's default dialect. */
  readonly isFromRedis?: true;
}

export function indexName({ commands }: SavedIndex): string {
  return commands[0][1];
}

export function encodeIndex(index: SavedIndex): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(index));
}

/** Throws if the field's value is malformed. */
export function decodeIndex(value: Uint8Array): SavedIndex {
  try {
    const index: SavedIndex = JSON.parse(new TextDecoder().decode(value));
    const isValid = Number.isInteger(index.database) && index.database >= 0 &&
      index.commands[0][0] === "FT.CREATE" && index.commands.every(isDefiningCommand);
    if (isValid) return index;
  } catch {
    // It is not JSON, or has another shape.
  }
  throw new Error("the definition of a search index is corrupt");
}

function isDefiningCommand(words: readonly unknown[]): boolean {
  return DEFINING_COMMANDS.includes(words[0]) && words.length > 1 &&
    words.every((word) => typeof word === "string");
}
