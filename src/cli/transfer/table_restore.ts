// Restores a table from its strings as a load: it claims the table, writes a file for each version, and
// commits all of them in one step.
import { setImmediate } from "node:timers/promises";
import { runPaced } from "../../runtime/pacing.ts";
import { fileBytesOf, type FileDescription } from "../../table_format/file_format.ts";
import { fileIdOf } from "../../table_format/manifest.ts";
import { FILES_FORMAT } from "../../table_format/stored_json.ts";
import type { ClaimClient, LoadClaim } from "../tables/load_claim.ts";
import type { CopiedTable, SpooledTable, TableSpool } from "./table_spool.ts";

/** Small tables wait mostly for the syncs of their files, which can overlap. */
const RESTORES_MAX = 8;
const SLICE_MS = 10;

/** Runs `restore` for the spool's tables. After an error it waits for the running ones, and throws. */
export async function restoreEach(
  spool: TableSpool,
  restore: (table: SpooledTable) => Promise<void>,
): Promise<void> {
  const tables = spool.tables.values();
  const errors: unknown[] = [];
  await Promise.all(Array.from({ length: RESTORES_MAX }, async () => {
    for (const table of tables) {
      if (errors.length === 0) await restore(table).catch((error) => errors.push(error));
    }
  }));
  if (errors.length > 0) throw errors[0];
}

/** Takes the claim, and returns the number of damaged pages. `onStep` is called often. */
export async function restoreTable(
  claim: LoadClaim<ClaimClient>,
  { manifest, versions: copied }: CopiedTable,
  onStep: () => void,
): Promise<number> {
  await claim.take();
  const pause = (): Promise<void> => {
    claim.signal.throwIfAborted();
    claim.noteProgress("checking");
    onStep();
    return setImmediate();
  };
  const descriptions: FileDescription[] = [];
  for (const version of copied) {
    descriptions.push((await runPaced(version.describe(), { sliceMs: SLICE_MS, pause }))!);
  }
  const versions = copied.map(({ version }, index) => ({
    ...version,
    id: fileIdOf(claim.id, index),
    rowCount: descriptions[index].rowCount,
    bytes: fileBytesOf(descriptions[index]),
  }));
  const allBytes = versions.reduce((sum, { bytes }) => sum + bytes, 0);
  await claim.despiteFailover(async () => {
    await claim.create(versions.map(({ bytes }) => bytes));
    let doneBytes = 0;
    claim.progress = () => doneBytes / allBytes;
    for (const [index, version] of copied.entries()) {
      for (const chunk of version.chunksOf(descriptions[index])) {
        await claim.write(index, chunk);
        doneBytes += chunk.bytes.length;
        onStep();
      }
    }
    await claim.restore({ ...manifest, format: FILES_FORMAT, versions, claim: null });
  });
  return copied.reduce((sum, { damagedCount }) => sum + damagedCount, 0);
}
