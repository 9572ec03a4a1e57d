// Keeps an import of strings from leaving a part of a table in service. It holds the manifests back until all
// other keys are stored, and then stores those of the whole tables.
import { manifestIn } from "../../tables/manifest.ts";
import { parseTableKey } from "../../tables/table_keys.ts";
import { askOnce, type Endpoint } from "../client/connection.ts";
import { CommandBatch } from "./command_batch.ts";
import type { KeyChoice } from "./file_source.ts";
import { addCommand } from "./import_commands.ts";
import type { StoreBatch } from "./import_source.ts";
import type { SkippedKeys } from "./skipped_keys.ts";
import { manifestNameOf, TableInventory } from "./table_inventory.ts";
import { stringStoredBy } from "./table_selection.ts";

const TOO_MANY_VERSIONS =
  "0.12.0 reads at most two versions of a table (discard the others in the source)";
const ADVICE = "so it is not served (import it again, or free its pages with mayfly table drop)";

interface HeldManifest {
  readonly database: number;
  readonly name: string;
  /** The command that stores it. */
  readonly words: readonly Uint8Array[];
}

export class TableGate {
  readonly #primaries: readonly Endpoint[];
  readonly #skipped: SkippedKeys;
  readonly #inventory = new TableInventory();
  readonly #held: HeldManifest[] = [];
  /** The names of the tables of which the target has rejected a key. */
  readonly #rejected = new Set<string>();

  /** `primaries` are those of the target's cluster, or the single server. */
  constructor(primaries: readonly Endpoint[], skipped: SkippedKeys) {
    this.#primaries = primaries;
    this.#skipped = skipped;
    skipped.onKey = (key: string): void => {
      const parts = parseTableKey(key);
      if (parts !== null) this.#rejected.add(parts.name);
    };
  }

  /** Returns the part of a batch that may be stored now. */
  filter(batch: CommandBatch, database: number): CommandBatch {
    const keys = Array.from({ length: batch.count }, (_, entry) => batch.keyOf(entry));
    const rest = new CommandBatch();
    for (const [entry, key] of keys.entries()) {
      this.#inventory.add(database, key, () => stringStoredBy(batch.commands(entry)[0]));
      const name = manifestNameOf(key);
      if (name === null) rest.copyEntry(batch, entry);
      else {
        const [words] = batch.commands(entry);
        this.#held.push({ database, name, words: words.map((word) => word.slice()) });
      }
    }
    return rest;
  }

  /** Stores the manifests of the whole tables, and reports the other tables. */
  async finish(store: StoreBatch, isSelected: KeyChoice["matches"]): Promise<void> {
    const partial = this.#inventory.partialTables(isSelected);
    const rejected = new Set(this.#rejected);
    for (const { database, name, flaw } of partial) {
      this.#skipped.add(`the copy of the table ${flaw}, ${ADVICE}`, name, database);
    }
    const batch = new CommandBatch();
    const versionsMax = this.#held.length > 0 && await hasEarlierRelease(this.#primaries)
      ? 2
      : Infinity;
    for (const { database, name, words } of this.#held) {
      if (partial.some((table) => table.database === database && table.name === name)) continue;
      if ((manifestIn(stringStoredBy(words), name)?.versions.length ?? 0) > versionsMax) {
        this.#skipped.add(`${TOO_MANY_VERSIONS}, ${ADVICE}`, name, database);
        continue;
      }
      batch.clear();
      if (!rejected.has(name)) await store(addCommand(batch, words), database);
      else this.#skipped.add(`keys of the table were skipped, ${ADVICE}`, name, database);
    }
  }
}

async function hasEarlierRelease(primaries: readonly Endpoint[]): Promise<boolean> {
  const infos = await Promise.all(
    primaries.map((it) => askOnce(it, ["INFO", "server"]).catch(() => "")),
  );
  return infos.some((info) => /^mayfly_version:0\.12\./m.test(`${info}`));
}
