// Search index definitions shared by all threads, stored as opaque bytes by database and name.
import type { StringTable, StringTableCursor } from "./string_table.ts";

/** Separates the database number from the index name in a table key. */
const SEPARATOR = " ";

/** An added or replaced definition, or with a null text a removed one. */
interface DefinitionChange {
  readonly database: number;
  readonly name: string;
  readonly text: Uint8Array | null;
}

export class IndexDefinitions {
  readonly #texts: StringTable;
  readonly #countInterest: (count: 1 | -1) => void;

  /** `countInterest` adds or removes a listener's interest in the changes of all shards. */
  constructor(texts: StringTable, countInterest: (count: 1 | -1) => void) {
    this.#texts = texts;
    this.#countInterest = countInterest;
  }

  /** A counter that changes whenever a definition is added or removed. Reading it takes no lock. */
  get changes(): number {
    return this.#texts.changes;
  }

  get isEmpty(): boolean {
    return this.#texts.usedBytes === 0;
  }

  /** Returns all definitions in order of creation. */
  list(): { database: number; name: string; text: Uint8Array }[] {
    return this.#texts.names.flatMap((key) => {
      const { database, name, text } = this.#read(key);
      return text === null ? [] : [{ database, name, text }];
    });
  }

  /**
   * Returns the changes since `cursor` in their order, and advances the cursor. If `isComplete` is
   * true, they include all definitions, and any other has been removed.
   */
  changesSince(cursor: StringTableCursor): { changes: DefinitionChange[]; isComplete: boolean } {
    const { names, isComplete } = this.#texts.changedNames(cursor);
    return { changes: [...names].map((key) => this.#read(key)), isComplete };
  }

  #read(key: string): DefinitionChange {
    const at = key.indexOf(SEPARATOR);
    return { database: +key.slice(0, at), name: key.slice(at + 1), text: this.#texts.find(key) };
  }

  /**
   * Adds or replaces a definition. Returns false if the table is full. Only one thread at a time
   * may call `put()` or `remove()`.
   */
  put(database: number, name: string, text: Uint8Array): boolean {
    const wasEmpty = this.isEmpty;
    if (!this.#texts.put(`${database}${SEPARATOR}${name}`, text)) return false;
    if (wasEmpty) this.#countInterest(1);
    return true;
  }

  /** Removes a definition. Returns false if it does not exist. */
  remove(database: number, name: string): boolean {
    const existed = this.#texts.remove(`${database}${SEPARATOR}${name}`);
    if (existed && this.isEmpty) this.#countInterest(-1);
    return existed;
  }

  /** Removes the definitions of one database, or of all if `database` is −1. */
  removeAll(database: number): void {
    if (this.isEmpty) return;
    for (const each of this.list()) {
      if (database < 0 || each.database === database) this.remove(each.database, each.name);
    }
  }
}
