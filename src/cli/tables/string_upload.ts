// Stores a version as strings, which a cluster spreads over its groups.
import { type Directory, encodeDirectory } from "../../tables/page_directory.ts";
import { headerWordsOf } from "../../tables/page_format.ts";
import { STRINGS_FORMAT } from "../../tables/stored_json.ts";
import { pagePrefix, schemaKey } from "../../tables/table_keys.ts";
import { Cells, VARYING } from "../parquet/cells.ts";
import { RowBatch } from "../rows/row_batch.ts";
import type { RowRate } from "../rows/row_rate.ts";
import type { EncodedVersion } from "./encoded_version.ts";
import type { LoadClaim } from "./load_claim.ts";

const BATCH_BYTES = 524_288;
/** What a slot holds beside the page and its key's prefix: a header, the page's number and padding. */
const RECORD_BYTES = 20;

export function stringOverheadBytes({ name, id }: LoadClaim): number {
  return RECORD_BYTES + pagePrefix(name, id).length;
}

/** Returns the length of the pages. */
export async function uploadStrings(
  version: EncodedVersion,
  claim: LoadClaim,
  rate: RowRate,
): Promise<number> {
  const { client, name, id, signal } = claim;
  const { plan } = version;
  const bytes = version.rowBytes + 4 * headerWordsOf(plan.binBits) * plan.pageCount;
  await claim.step("RESERVE", plan.pageCount, bytes);
  const schema = { format: STRINGS_FORMAT, ...encodeDirectory(plan), ...version.schema };
  const storeSchema = ["SET", schemaKey(name, id), JSON.stringify(schema)];
  await client.ask(name, storeSchema);
  client.target.beforeCall = () => signal.throwIfAborted();
  client.target.sparesReaders = claim.sparesReaders;
  const spares: Cells[] = [];
  try {
    await client.target.run(
      batchesOf(version, plan, pagePrefix(name, id), rate, spares),
      async (batch, link) => {
        await link.setStrings(batch);
        spares[0] = batch.columns[0];
      },
    );
  } catch (error) {
    // After a drop, the schema is gone, and a cluster needs it to find the pages that came later.
    if (signal.aborted) await client.ask(name, storeSchema).catch(() => {});
    throw error;
  }
  return bytes;
}

/** Yields the pages' keys, with the pages as their one column. It reuses the memory in `spares`. */
export async function* batchesOf(
  version: EncodedVersion,
  directory: Directory,
  prefix: string,
  rate: RowRate,
  spares: Cells[],
): AsyncGenerator<RowBatch> {
  const createBatch = (): RowBatch => {
    const pages = spares.pop() ?? new Cells(VARYING, 1.125 * BATCH_BYTES);
    pages.clear();
    return new RowBatch(new Cells(), [pages]);
  };
  let batch = createBatch();
  let rowCount = 0;
  let doneCount = 0;
  for (const page of version.pages(directory)) {
    batch.keys.addText(prefix + page.number);
    batch.columns[0].addBytes(page.bytes);
    rowCount += page.rowCount;
    const isFull = batch.columns[0].length >= BATCH_BYTES || rowCount >= rate.batchRowsMax;
    if (!isFull && page.number < directory.pageCount - 1) continue;
    await rate.waitFor(rowCount);
    yield batch;
    doneCount += rowCount;
    version.reportPages(doneCount);
    batch = createBatch();
    rowCount = 0;
  }
}
