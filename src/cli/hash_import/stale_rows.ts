// `--prune`: finds the hashes that are former rows of the table, and deletes them.
//
// A hash does not say who wrote it. It counts as a row if its key matches the template, and it has one
// of the table's columns. A string ID matches any text, such as `7:cart`. Under such a template, two
// signs put a hash in doubt: it has another field too, or its key continues that of a row after a
// colon. With both signs, it stays even under `--force`.
import { counted } from "../../config/counted.ts";
import { Cells } from "../parquet/cells.ts";
import { type CheckOptions, isAllowed } from "../rows/allowed_checks.ts";
import type { NodeLink } from "../rows/node_link.ts";
import { RowBatch } from "../rows/row_batch.ts";
import type { RowSource } from "./row_source.ts";
import { RowWriter } from "./row_writer.ts";
import type { TableTarget } from "../rows/table_target.ts";
import { ValueSet } from "../rows/value_set.ts";

const SCAN_COUNT = "2000";
/** The keys of one HROWS, which is few because their values may be long. */
const READ_ROWS_MAX = 256;
/** The share of the rows that may be pruned without `--allow rows`. */
const STALE_SHARE_MAX = 0.1;
const COLON = 58;
const decoder = new TextDecoder();

/** It looks before the load, so that its share refers to the rows that were being served. */
export class StaleRows {
  /** The table's rows that the server already had. */
  #currentCount = 0;
  /** The hashes that count as rows, and those among them that have another field too. */
  readonly #found = new ValueSet();
  readonly #withOthers = new ValueSet();
  #stale: RowBatch[] = [];
  #doubtedCount = 0;
  #firstDoubted: string = "";

  private constructor(readonly source: RowSource, readonly target: TableTarget) {}

  /** A scan starts again if a slot gets another primary, because it may have missed keys. */
  static async find(source: RowSource, target: TableTarget): Promise<StaleRows> {
    const { map } = target;
    const rows = await target.retrying(async () => {
      const rows = new StaleRows(source, target);
      await target.run(rows.#scan(), (batch, link) => rows.#examine(batch, link));
      rows.#choose();
      return rows;
    });
    return target.map === map ? rows : await StaleRows.find(source, target);
  }

  get count(): number {
    return this.#stale.reduce((sum, batch) => sum + batch.count, 0);
  }

  /** The hashes in doubt that even `--force` keeps. */
  get keptCount(): number {
    return this.#found.size - this.count;
  }

  *keyTexts(): Generator<string> {
    for (const { keys } of this.#stale) {
      for (let row = 0; row < keys.count; row++) yield keys.textOf(row);
    }
  }

  /** Throws if the load needs `--allow`. */
  check(options: CheckOptions): void {
    if (this.#doubtedCount > 0 && !isAllowed(options, "hashes")) {
      throw new Error(
        `--prune would delete ${counted(this.#doubtedCount, "key")}, such as ` +
          `${
            JSON.stringify(this.#firstDoubted)
          }, that may be no row of the table, so nothing was written: ` +
          "give other hashes another prefix, or pass --allow hashes, which deletes all of them except " +
          "those that lie under a row's key and have a field that the table lacks",
      );
    }
    const total = this.count + this.#currentCount;
    if (this.count <= STALE_SHARE_MAX * total || isAllowed(options, "rows")) return;
    throw new Error(
      `--prune would delete ${this.count} of ${total} rows, such as ` +
        `${JSON.stringify(this.keyTexts().next().value)}, so nothing was written: ` +
        "check the table and --key, or pass --allow rows",
    );
  }

  /** A row that is replaced by a null has no field, and so no hash. */
  async remove(): Promise<void> {
    const batches = this.#stale.values().map(({ keys }) => {
      const nulls = new Cells();
      while (nulls.count < keys.count) nulls.addNull();
      return new RowBatch(keys, [nulls]);
    });
    await new RowWriter(this.target, this.source.fields.slice(0, 1), ["REPLACE"]).write(batches);
  }

  async #examine(batch: RowBatch, link: NodeLink): Promise<void> {
    const columnCounts = (await link.readRows(batch, this.source.fields))
      .map((values) => values.filter((value) => value !== null).length);
    const fieldCounts = this.#hasStringIds && columnCounts.some((count) => count > 0)
      ? await link.countFields(batch)
      : columnCounts;
    for (const [row, count] of columnCounts.entries()) {
      if (count === 0) continue;
      this.#found.add(batch.keys, row);
      if (fieldCounts[row] > count) this.#withOthers.add(batch.keys, row);
    }
  }

  #choose(): void {
    const hasStringIds = this.#hasStringIds;
    this.#stale = this.#found.blocks.map((keys) =>
      new RowBatch(keys).filter((row) => {
        const hasOthers = this.#withOthers.has(keys, row);
        const isNested = hasStringIds && this.#isUnderRow(keys.bytesOf(row));
        if (hasOthers || isNested) {
          this.#doubtedCount++;
          this.#firstDoubted ||= keys.textOf(row);
        }
        return !hasOthers || !isNested;
      })
    );
  }

  /** Whether a key starts with that of a current or a former row, and a colon. */
  #isUnderRow(key: Uint8Array): boolean {
    for (let at = key.indexOf(COLON); at >= 0; at = key.indexOf(COLON, at + 1)) {
      const start = new Cells();
      start.addBytes(key.subarray(0, at));
      if (this.source.keys.all.has(start, 0) || this.#found.has(start, 0)) return true;
    }
    return false;
  }

  get #hasStringIds(): boolean {
    const { table, template } = this.source;
    return template.matchesAnyText((column) => table.typesOf(column));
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
      line.show(`looking for rows to prune: ${this.#currentCount + this.#found.size} rows`);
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
        const keys = new Cells();
        for (const name of names.slice(at, at + READ_ROWS_MAX)) keys.addBytes(name);
        yield keys;
      }
      cursor = decoder.decode(next);
    } while (cursor !== "0");
  }
}
