// `--prune`: finds the hashes that match the key's template but are not in the table, and removes them.
import { Cells } from "./cells.ts";
import { NodeLink } from "./node_link.ts";
import { RowBatch } from "./row_batch.ts";
import type { RowSource } from "./row_source.ts";
import { RowWriter } from "./row_writer.ts";
import type { TableTarget } from "./table_target.ts";
import { ValueSet } from "./value_set.ts";

const SCAN_COUNT = "2000";
/** The keys of one HROWS, which is few because their values may be long. */
const READ_ROWS_MAX = 256;
const decoder = new TextDecoder();

/** It looks before the load, so that its share refers to the rows that were being served. */
export class StaleRows {
  /** The table's rows that the server already had. */
  #currentCount = 0;
  readonly #stale = new ValueSet();

  /** If `isWhole`, a stale hash is deleted. Otherwise it loses only the table's columns. */
  constructor(
    readonly source: RowSource,
    readonly target: TableTarget,
    readonly isWhole: boolean,
  ) {}

  get count(): number {
    return this.#stale.size;
  }

  *keyTexts(): Generator<string> {
    for (const keys of this.#stale.blocks) {
      for (let row = 0; row < keys.count; row++) yield keys.textOf(row);
    }
  }

  async find(): Promise<void> {
    await this.target.run(this.#scan(), async (batch, link) => {
      const rows = this.isWhole ? null : await link.readRows(batch, this.source.fields);
      for (let row = 0; row < batch.count; row++) {
        // A hash without these columns belongs to another table, or has been pruned before.
        if (rows?.[row].some((value) => value !== null) ?? true) this.#stale.add(batch.keys, row);
      }
    });
  }

  /** Throws if over half of the rows are stale. */
  checkShare(): void {
    if (this.count <= this.#currentCount) return;
    throw new Error(
      `--prune would remove ${this.count} of ${this.count + this.#currentCount} rows, such as ` +
        `${JSON.stringify(this.keyTexts().next().value)}, so nothing was written: ` +
        "check the table and --key, or pass --force",
    );
  }

  /** A null deletes its field, and a hash ends with its last field. */
  async remove(): Promise<void> {
    const fields = this.isWhole ? this.source.fields.slice(0, 1) : this.source.fields;
    const batches = this.#stale.blocks.values().map((keys) => {
      const nulls = new Cells("BYTES");
      while (nulls.count < keys.count) nulls.addNull();
      return new RowBatch(keys, fields.map(() => nulls));
    });
    await new RowWriter(this.target, fields, this.isWhole ? ["REPLACE"] : []).write(batches);
  }

  /** Yields the matching hashes that the table lacks. */
  async *#scan(): AsyncGenerator<RowBatch> {
    const { table, template, line, keys: { all, withColons } } = this.source;
    const matches = template.matcher((column) => table.typesOf(column), withColons);
    const pattern = `${template.prefix.replace(/[\\*?[\]]/g, "\\$&")}*`;
    for (const node of this.target.nodes) {
      using link = new NodeLink(node, this.target.database);
      for await (const keys of hashesOf(link, pattern)) {
        const unknown = new RowBatch(keys).filter((row) => !all.has(keys, row));
        this.#currentCount += keys.count - unknown.count;
        yield unknown.filter((row) => matches(unknown.keys.bytesOf(row)));
        line.show(`looking for rows to prune: ${this.#currentCount + this.count} rows`);
      }
    }
  }
}

async function* hashesOf(link: NodeLink, pattern: string): AsyncGenerator<Cells> {
  let cursor = "0";
  do {
    const scan = ["SCAN", cursor, "MATCH", pattern, "TYPE", "hash", "COUNT", SCAN_COUNT];
    const [next, names] = await link.ask(scan) as [Uint8Array, Uint8Array[]];
    for (let at = 0; at < names.length; at += READ_ROWS_MAX) {
      const keys = new Cells("BYTES");
      for (const name of names.slice(at, at + READ_ROWS_MAX)) keys.addBytes(name);
      yield keys;
    }
    cursor = decoder.decode(next);
  } while (cursor !== "0");
}
