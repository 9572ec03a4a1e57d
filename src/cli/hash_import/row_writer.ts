// Writes a table's rows with HSETROWS, and counts those that the server has acknowledged.
import { ErrorReply } from "../client/connection.ts";
import { STATUS } from "../client/reply_reader.ts";
import { VARYING } from "../parquet/cells.ts";
import type { NodeLink } from "../rows/node_link.ts";
import type { RowBatch } from "../rows/row_batch.ts";
import type { TableTarget } from "../rows/table_target.ts";
import { ValueSet } from "../rows/value_set.ts";

export class RowWriter {
  writtenCount = 0;
  /** The keys of the written rows that have only nulls, and so store no field. */
  readonly emptyRows: ValueSet = new ValueSet();

  /** `options` are the words of HSETROWS before FIELDS. */
  constructor(
    readonly target: TableTarget,
    readonly fields: readonly string[],
    readonly options: readonly string[],
  ) {}

  write(batches: Iterable<RowBatch> | AsyncIterable<RowBatch>): Promise<void> {
    return this.target.run(batches, async (batch, link) => {
      try {
        await link.writeRows(batch, this.fields, this.options);
      } catch (error) {
        throw error instanceof ErrorReply ? await explained(error, batch, link) : error;
      }
      this.writtenCount += batch.count;
      const { keys, columns } = batch;
      // A null float is stored as NaN.
      if (columns.some(({ width }) => width !== VARYING)) return;
      for (let row = 0; row < batch.count; row++) {
        if (columns.every((cells) => cells.isNull(row))) this.emptyRows.add(keys, row);
      }
    });
  }
}

/** Adds what the server's error does not say. */
async function explained(error: ErrorReply, batch: RowBatch, link: NodeLink): Promise<Error> {
  const { name, replies } = link.connection;
  if (error.reason.startsWith("ERR unknown command")) {
    return new Error(`${name} has no HSETROWS: a table needs mayfly 0.11.0 or later`);
  }
  if (!error.reason.startsWith("WRONGTYPE")) return error;
  let cause: Error = error;
  await link.askEach("TYPE", batch, (row) => {
    const type = replies.text();
    if (replies.kind !== STATUS || type === "hash" || type === "none" || cause !== error) return;
    cause = new Error(
      `the key ${JSON.stringify(batch.keys.textOf(row))} holds a ${type}, not a hash`,
    );
  });
  return cause;
}
