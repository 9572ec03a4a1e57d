// Sends a version to the server as a file.
import { FileBuilder } from "../../table_format/file_builder.ts";
import { fileBytesOf } from "../../table_format/file_format.ts";
import type { RowRate } from "../rows/row_rate.ts";
import type { LoadClaim } from "./load_claim.ts";
import type { NewVersion } from "./new_version.ts";

/** Returns the length of the file. */
export async function uploadFile(
  version: NewVersion,
  claim: LoadClaim,
  rate: RowRate,
  warn: (text: string) => void,
): Promise<number> {
  const { plan, schema, seed, rowCount } = version;
  const contents = { schema, seed, rowCount };
  const bytes = fileBytesOf({ ...plan, ...contents });
  const fitsAgain = await claim.create([bytes], (number) => {
    warn(`version ${number}, which no rollback needs, was dropped to make room`);
  });
  if (!fitsAgain) {
    warn("another version of this size will not fit on the server's disk beside its rollback");
  }
  const builder = new FileBuilder(plan, plan.unitBits);
  let chunkRows = 0;
  let doneCount = 0;
  for await (const page of version.pages()) {
    builder.add(page.bytes);
    chunkRows += page.rowCount;
    const isLast = page.number === plan.pageCount - 1;
    if (!builder.isFull && chunkRows < rate.batchRowsMax && !isLast) continue;
    await rate.waitFor(chunkRows);
    await claim.write(0, builder.take());
    doneCount += chunkRows;
    chunkRows = 0;
    version.reportPages(doneCount);
  }
  for (const chunk of builder.finish(contents)) await claim.write(0, chunk);
  await claim.flush();
  return bytes;
}
