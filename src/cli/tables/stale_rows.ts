// `--prune`: finds the hashes that are former rows of the table, and deletes them.
//
// A hash does not say who wrote it. It counts as a row if its key matches the template, and it has one
// of the table's columns. A string ID matches any text, such as `7:cart`, so under such a template a
// hash that also has another field is in doubt.
import { counted } from "../../config/counted.ts";
import { Cells } from "./cells.ts";
import type { NodeLink } from "./node_link.ts";
import { RowBatch } from "./row_batch.ts";
import type { RowSource } from "./row_source.ts";
import { RowWriter } from "./row_writer.ts";
import type { TableTarget } from "./table_target.ts";
import { ValueSet } from "./value_set.ts";

const SCAN_COUNT = "2000";
/** The keys of one HROWS, which is few because their values may be long. */
const READ_ROWS_MAX = 256;
/** The share of the rows that may be pruned without `--force`. */
const STALE_SHARE_MAX = 0.1;
const decoder = new TextDecoder();

/** It looks before the load, so that its share refers to the rows that were being served. */
export class StaleRows {
  /** The table's rows that the server already had. */
  #currentCount = 0;
  readonly #stale = new ValueSet();
  /** The part of them that is in doubt. */
  readonly #doubted = new ValueSet();

  private constructor(readonly source: RowSource, readonly target: TableTarget) {}

  /** A scan starts again if a slot gets another primary, because it may have missed keys. */
  static async find(source: RowSource, target: TableTarget): Promise<StaleRows> {
    const { map } = target;
    const rows = await target.retrying(async () => {
      const rows = new StaleRows(source, target);
      await target.run(rows.#scan(), (batch, link) => rows.#examine(batch, link));
      return rows;
    });
    return target.map === map ? rows : await StaleRows.find(source, target);
  }

  get count(): number {
    return this.#stale.size;
  }

  *keyTexts(): Generator<string> {
    for (const keys of this.#stale.blocks) {
      for (let row = 0; row < keys.count; row++) yield keys.textOf(row);
    }
  }

  /** Throws if their deletion needs `--force`. */
  check(): void {
    const total = this.count + this.#currentCount;
    const [rows, problem] = this.#doubted.size > 0
      ? [this.#doubted, `${counted(this.#doubted.size, "key")} with fields that the table lacks`]
      : [this.#stale, `${this.count} of ${total} rows`];
    if (this.#doubted.size === 0 && this.count <= STALE_SHARE_MAX * total) return;
    throw new Error(
      `--prune would delete ${problem}, such as ${JSON.stringify(rows.blocks[0].textOf(0))}, so ` +
        "nothing was written: check the table and --key, or pass --force",
    );
  }

  /** A row that is replaced by a null has no field, and so no hash. */
  async remove(): Promise<void> {
    const batches = this.#stale.blocks.values().map((keys) => {
      const nulls = new Cells("BYTES");
      while (nulls.count < keys.count) nulls.addNull();
      return new RowBatch(keys, [nulls]);
    });
    await new RowWriter(this.target, this.source.fields.slice(0, 1), ["REPLACE"]).write(batches);
  }

  async #examine(batch: RowBatch, link: NodeLink): Promise<void> {
    const { table, template, fields } = this.source;
    const columnCounts = (await link.readRows(batch, fields))
      .map((values) => values.filter((value) => value !== null).length);
    const hasStringIds = template.matchesAnyText((column) => table.typesOf(column));
    const fieldCounts = hasStringIds && columnCounts.some((count) => count > 0)
      ? await link.countFields(batch)
      : columnCounts;
    for (const [row, count] of columnCounts.entries()) {
      if (count === 0) continue;
      this.#stale.add(batch.keys, row);
      if (fieldCounts[row] > count) this.#doubted.add(batch.keys, row);
    }
  }

  /** Yields the matching hashes that the table lacks. */
  async *#scan(): AsyncGenerator<RowBatch> {
    const { table, template, line, keys: { all } } = this.source;
    const matches = template.matcher((column) => table.typesOf(column));
    const pattern = `${template.prefix.replace(/[\\*?[\]]/g, "\\$&")}*`;
    for await (const keys of hashesOf(this.target, pattern)) {
      const unknown = new RowBatch(keys).filter((row) => !all.has(keys, row));
      this.#currentCount += keys.count - unknown.count;
      yield unknown.filter((row) => matches(unknown.keys.bytesOf(row)));
      line.show(`looking for rows to prune: ${this.#currentCount + this.count} rows`);
    }
  }
}

async function* hashesOf(target: TableTarget, pattern: string): AsyncGenerator<Cells> {
  for (const node of target.nodes) {
    let cursor = "0";
    do {
      await target.beforeCall();
      const scan = ["SCAN", cursor, "MATCH", pattern, "TYPE", "hash", "COUNT", SCAN_COUNT];
      const reply = await target.withLink(node, (link) => link.ask(scan));
      const [next, names] = reply as [Uint8Array, Uint8Array[]];
      for (let at = 0; at < names.length; at += READ_ROWS_MAX) {
        const keys = new Cells("BYTES");
        for (const name of names.slice(at, at + READ_ROWS_MAX)) keys.addBytes(name);
        yield keys;
      }
      cursor = decoder.decode(next);
    } while (cursor !== "0");
  }
}
