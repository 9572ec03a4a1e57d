// Finds search indexes by name, by ID, and by the keys that they cover. It is immutable, and is
// replaced whenever the definitions change.
import { PrefixTree } from "./prefix_tree.ts";
import type { SearchIndex } from "./search_index.ts";

const EVERY_KEY: readonly Uint8Array[] = [new Uint8Array(0)];

export class IndexDirectory {
  /** The distinct languages of the indexes. */
  readonly languages = new Set<string | undefined>();
  readonly #byId = new Map<number, SearchIndex>();
  /** The tables of each database, which are built on first use. */
  readonly #names: (ReadonlyMap<string, SearchIndex> | undefined)[] = [];
  readonly #prefixes: (PrefixTree<SearchIndex> | undefined)[] = [];

  /** `all` has the indexes of all databases, the oldest first. */
  constructor(readonly all: readonly SearchIndex[]) {
    for (const index of all) {
      this.#byId.set(index.definition.id, index);
      this.languages.add(index.definition.language);
    }
  }

  /** Returns the indexes of a database, the newest first. */
  list(database: number): SearchIndex[] {
    return this.all.filter((index) => index.database === database).reverse();
  }

  withId(id: number): SearchIndex | undefined {
    return this.#byId.get(id);
  }

  /** Finds an index by its name, or else by an alias. */
  named(database: number, name: string): SearchIndex | undefined {
    this.#names[database] ??= namesOf(this.list(database));
    return this.#names[database].get(name);
  }

  /** Returns the indexes whose database and prefixes the key matches. */
  covering(database: number, key: Uint8Array): readonly SearchIndex[] {
    this.#prefixes[database] ??= prefixesOf(this.list(database));
    return this.#prefixes[database].find(key);
  }
}

function namesOf(indexes: readonly SearchIndex[]): Map<string, SearchIndex> {
  const names = new Map<string, SearchIndex>();
  for (const index of indexes) {
    for (const alias of index.definition.aliases ?? []) names.set(alias, index);
  }
  for (const index of indexes) names.set(index.name, index);
  return names;
}

function prefixesOf(indexes: readonly SearchIndex[]): PrefixTree<SearchIndex> {
  return new PrefixTree(indexes.flatMap((index) => {
    const prefixes = index.prefixes.length === 0 ? EVERY_KEY : index.prefixes;
    return prefixes.map((prefix) => [prefix, index] as const);
  }));
}
