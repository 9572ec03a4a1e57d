// The tables of `mayfly import --verify`, which are compared whole, because their keys differ by the server.
import { manifestIn } from "../../table_format/manifest.ts";
import type { Endpoint } from "../client/connection.ts";
import { CommandBatch } from "./command_batch.ts";
import type { LargeKey } from "./import_source.ts";
import type { ImportTally } from "./import_target.ts";
import { differenceOf, readDigests } from "./table_comparison.ts";
import { isTablePart, manifestNameOf } from "./table_inventory.ts";
import { filterTableKeys } from "./table_selection.ts";
import { labelOf } from "./table_spool.ts";

export class TableVerification {
  /** The source's tables, by their labels. */
  readonly #tables = new Map<string, { readonly database: number; readonly name: string }>();

  constructor(readonly skipsTables: boolean, readonly tally: ImportTally) {}

  /** Returns the part of a batch that is compared key by key. */
  filter(batch: CommandBatch | LargeKey, database: number): CommandBatch | LargeKey {
    if (!(batch instanceof CommandBatch)) return batch;
    return filterTableKeys(batch, (key, read) => {
      if (this.skipsTables) return false;
      const name = manifestNameOf(key);
      if (name === null) return !isTablePart(key);
      if (manifestIn(read(), name)?.versions.length !== 0) {
        this.#tables.set(labelOf(database, name), { database, name });
      }
      return false;
    });
  }

  /** `source` is a server, or the path of an RDB file. */
  async finish(
    source: Endpoint | string,
    target: Endpoint,
    database: number | null,
  ): Promise<void> {
    if (this.#tables.size === 0) return;
    const { tally } = this;
    const labels = new Set(this.#tables.keys());
    const expected = await readDigests(source, database, labels);
    const actual = await readDigests(target, database, labels);
    for (const [label, digest] of expected) {
      const table = this.#tables.get(label)!;
      const difference = differenceOf(digest, actual.get(label));
      if (difference === null) tally.tables++;
      else tally.skipped.add(difference, table.name, table.database);
    }
  }
}
