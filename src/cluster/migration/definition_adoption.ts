// Decides which libraries, indexes, scripts, users and format level a group adopts when it imports
// slots.
//
// Clients change definitions only on groups that have slots. A group without slots may thus hold
// outdated ones, and replaces them with its sources'. A group with slots only adds what it lacks.
import type { Store } from "../../store/store.ts";
import { EffectWriter } from "../../wal/encoding/effect_writer.ts";
import { EFFECT_OVERHEAD_BYTES } from "../../wal/record.ts";
import { type CatalogUpdate, type Definitions, definitionsOf } from "./definitions.ts";

export interface AdoptionOptions {
  readonly group: number;
  readonly store: Store;
  catalog(): CatalogUpdate;
  installCatalog(update: CatalogUpdate): void;
}

interface Definition {
  readonly kind: "library" | "index" | "script";
  /** For an index, its internal database number. 0 for the other kinds. */
  readonly database: number;
  readonly name: string;
  /** The code or the index definition, in Base64. */
  readonly text: string;
}

const encoder = new TextEncoder();

export class DefinitionAdoption {
  readonly #options: AdoptionOptions;
  readonly #ownsNoSlots: () => boolean;
  /** The IDs of the latest definitions of each group whose slots are being imported. */
  readonly #offered = new Map<number, ReadonlySet<string>>();
  /** The IDs of the definitions that the running imports have added. */
  readonly #added = new Set<string>();

  constructor(options: AdoptionOptions, ownsNoSlots: () => boolean) {
    this.#options = options;
    this.#ownsNoSlots = ownsNoSlots;
  }

  /**
   * Adopts the current definitions of the source group `from`. Installs its scripts and users, and
   * returns the effects for its libraries and indexes. `databases` maps the source's internal
   * database numbers to this store's.
   */
  adopt(from: number, source: Definitions, databases: readonly number[]): Uint8Array {
    const { group, store, catalog, installCatalog } = this.#options, mirrors = this.#ownsNoSlots();
    const own = byId(definitionsOf(store, new Uint8Array(0), catalog()), (database) => database);
    const offered = byId(source, (database) => databases[database]!), changes: Definition[] = [];
    this.#offered.set(from, new Set(offered.keys()));
    for (const [id, definition] of own) {
      const isOffered = this.#offered.values().some((ids) => ids.has(id));
      if (isOffered || !(mirrors || this.#added.has(id))) continue;
      this.#added.delete(id);
      changes.push({ ...definition, text: "" });
    }
    for (const [id, definition] of offered) {
      // Among groups with slots, the one with the lowest number decides which indexes exist. A
      // source with a higher number may still have an index that was dropped here.
      if (!mirrors && definition.kind === "index" && from > group) continue;
      if (!own.has(id)) this.#added.add(id);
      const mayReplace = mirrors || this.#added.has(id);
      if (mayReplace && own.get(id)?.text !== definition.text) changes.push(definition);
    }
    const scripts = changes.filter(({ kind }) => kind === "script")
      .map(({ name }) => [name, offered.get(`script 0 ${name}`)?.text ?? null] as const);
    const { users, passwordRecord, versions } = source.catalog;
    // The level never falls, because keys from another source may already need it.
    const formatLevel = Math.max(source.catalog.formatLevel ?? 0, catalog().formatLevel ?? 0);
    installCatalog({ users: mirrors ? users : [], passwordRecord, scripts, versions, formatLevel });
    return effectsOf(changes.filter(({ kind }) => kind !== "script"));
  }

  /** Ends the import from the group `from`. The definitions that it has added stay. */
  end(from: number): void {
    for (const id of this.#offered.get(from) ?? []) this.#added.delete(id);
    this.#offered.delete(from);
  }
}

function byId(
  { libraries, indexes, catalog }: Definitions,
  mapDatabase: (database: number) => number,
): Map<string, Definition> {
  const all: Definition[] = [];
  for (const { name, code } of libraries) {
    all.push({ kind: "library", database: 0, name, text: code });
  }
  for (const { database, name, text } of indexes) {
    all.push({ kind: "index", database: mapDatabase(database), name, text });
  }
  for (const [name, text] of catalog.scripts) {
    if (text !== null) all.push({ kind: "script", database: 0, name, text });
  }
  return new Map(all.map((each) => [`${each.kind} ${each.database} ${each.name}`, each]));
}

/** Encodes changes of libraries and indexes as effects. An empty text is a deletion. */
function effectsOf(changes: readonly Definition[]): Uint8Array {
  const writer = new EffectWriter(0);
  for (const { kind, database, name, text } of changes) {
    const encoded = encoder.encode(name), bytes = Uint8Array.fromBase64(text);
    writer.reserve(EFFECT_OVERHEAD_BYTES + encoded.length + bytes.length);
    if (kind === "library") writer.library(encoded, bytes);
    else writer.searchIndex(database, encoded, bytes);
  }
  return writer.bytes.subarray(0, writer.length);
}
