// Counts the rows of a version in which a live cell hides the file's cell of the same column.
import { counted } from "../../config/counted.ts";
import { AMBIGUOUS, LiveKey } from "../../table_format/live_key.ts";
import { PageScheme } from "../../table_format/page_format.ts";
import type { LiveColumns } from "../../table_format/schema.ts";
import { WordBuffer } from "../../table_format/word_buffer.ts";
import { ErrorReply } from "../client/connection.ts";
import { Cells } from "../parquet/cells.ts";
import { RowBatch } from "../rows/row_batch.ts";
import type { TableTarget } from "../rows/table_target.ts";
import type { EncodedVersion } from "./encoded_version.ts";
import { keyStartsIn } from "./key_sample.ts";

const CELLS_PER_CALL = 4096;

/** Returns a line for the summary, or null if no live column is also in the file. */
export async function describeHiddenRows(
  version: EncodedVersion,
  live: LiveColumns,
  target: TableTarget,
): Promise<string | null> {
  const stored = new Set(version.schema.columns.map(({ name }) => name));
  const fields = live.columns.map(({ name }) => name).filter((name) => stored.has(name));
  if (fields.length === 0) return null;
  let count = 0;
  try {
    const batches = hashKeysOf(version, live, Math.ceil(CELLS_PER_CALL / fields.length));
    await target.run(batches, async (batch, link) => {
      const rows = await link.readRows(batch, fields);
      count += rows.filter((row) => row.some((value) => value !== null)).length;
    });
  } catch (error) {
    if (!(error instanceof ErrorReply && error.reason.startsWith("NOPERM"))) throw error;
    return "live cells may hide the file's: counting them needs permission to read the hashes";
  }
  return `${counted(count, "row has", "rows have")} live cells that hide the file's`;
}

function* hashKeysOf(
  version: EncodedVersion,
  live: LiveColumns,
  rowsMax: number,
): Generator<RowBatch> {
  const { layout, plan, seed } = version;
  const scheme = new PageScheme(seed, plan.pageCount, plan.binBits);
  const liveKey = new LiveKey(live, layout.keyTypes);
  let text = WordBuffer.of(0);
  let keys = new Cells();
  for (const { bytes } of version.pages()) {
    const page = new WordBuffer(bytes);
    text = text.withCapacity(liveKey.bytesMax(1, bytes.length / 4));
    for (const start of keyStartsIn(page, scheme, layout)) {
      const end = liveKey.write(page, start, text.u8, 0);
      if (end !== AMBIGUOUS) keys.addBytes(text.u8.subarray(0, end));
      if (keys.count < rowsMax) continue;
      yield new RowBatch(keys);
      keys = new Cells();
    }
  }
  yield new RowBatch(keys);
}
