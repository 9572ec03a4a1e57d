// Search index definitions shared by all threads, stored as opaque bytes by database and name.
import type { StringTable } from "./string_table.ts";

/** Separates the database number from the index name in a table key. */
const SEPARATOR = " ";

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
      const text = this.#texts.find(key), at = key.indexOf(SEPARATOR);
      return text === null ? [] : [{ database: +key.slice(0, at), name: key.slice(at + 1), text }];
    });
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
