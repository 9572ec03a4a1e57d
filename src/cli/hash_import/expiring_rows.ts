// Finds out whether loaded rows will expire, through a default TTL, a rule or an earlier load's TTL.
import { counted } from "../../config/counted.ts";
import { INTEGER } from "../client/reply_reader.ts";
import { Cells } from "../parquet/cells.ts";
import { RowBatch } from "../rows/row_batch.ts";
import type { TableTarget } from "../rows/table_target.ts";
import type { ValueSet } from "../rows/value_set.ts";

/** Asking for every row's TTL would take as long as the load. */
const SAMPLE_ROWS = 1000;

/** Returns a line for the summary, or null if no sampled row has a TTL that the user may read. */
export async function describeExpiry(keys: ValueSet, target: TableTarget): Promise<string | null> {
  const sample = new Cells();
  const count = Math.min(SAMPLE_ROWS, keys.size);
  for (let i = 0; i < count; i++) sample.addBytes(keys.bytesOf(Math.floor(i * keys.size / count)));
  const ttls: number[] = [];
  await target.run([new RowBatch(sample)], async (batch, link) => {
    const { replies } = link.connection;
    const found: number[] = [];
    await link.askEach("TTL", batch, () => {
      if (replies.kind === INTEGER && replies.number >= 0) found.push(replies.number);
    });
    ttls.push(...found);
  });
  if (ttls.length === 0) return null;
  return `${ttls.length} of ${counted(count, "sampled row")} will expire although no --ttl was ` +
    `given, the first in ${Math.min(...ttls)} s: the cause is an earlier TTL, which --replace ` +
    "removes, or the server's default-ttl or ttl-rule";
}
