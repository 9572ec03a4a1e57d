// Definitions of search indexes that all threads share: a text for each, by database and name; what it says is the search's.
import type { StringTable } from "./string_table.ts";

/** Between the database and the name. */
const SEPARATOR = " ";

export class IndexDefinitions {
  readonly #texts: StringTable;
  readonly #countInterest: (count: 1 | -1) => void;

  /** `countInterest()`: changes of all shards are to be told to listeners once more, or once less. */
  constructor(texts: StringTable, countInterest: (count: 1 | -1) => void) {
    this.#texts = texts;
    this.#countInterest = countInterest;
  }

  /** Changes whenever a definition comes or goes; a plain load. */
  get changes(): number {
    return this.#texts.changes;
  }

  get isEmpty(): boolean {
    return this.#texts.usedBytes === 0;
  }

  /** All of them, in the order in which they came. */
  list(): { database: number; name: string; text: Uint8Array }[] {
    return this.#texts.names.flatMap((key) => {
      const text = this.#texts.find(key), at = key.indexOf(SEPARATOR);
      return text === null ? [] : [{ database: +key.slice(0, at), name: key.slice(at + 1), text }];
    });
  }

  /** False: there is no memory for it. One thread at a time puts and removes. */
  put(database: number, name: string, text: Uint8Array): boolean {
    const wasEmpty = this.isEmpty;
    if (!this.#texts.put(`${database}${SEPARATOR}${name}`, text)) return false;
    if (wasEmpty) this.#countInterest(1);
    return true;
  }

  /** False if there is none of that name. */
  remove(database: number, name: string): boolean {
    const wasThere = this.#texts.remove(`${database}${SEPARATOR}${name}`);
    if (wasThere && this.isEmpty) this.#countInterest(-1);
    return wasThere;
  }

  /** Those of a database, or all (−1). */
  removeAll(database: number): void {
    if (this.isEmpty) return;
    for (const each of this.list()) {
      if (database < 0 || each.database === database) this.remove(each.database, each.name);
    }
  }
}
