// Replaces a version's file by a copy without its erased rows.
//
// The copy has a new ID, and only one write of the manifest makes it the version's. Until then, a crash or
// a failure leaves a file that no version names.
import { counted } from "../../config/counted.ts";
import { fileNameOf } from "../../table_format/file_format.ts";
import { TableError, UnreadableFile } from "../../table_format/table_error.ts";
import { randomId } from "../../table_format/table_keys.ts";
import type { FileRecord } from "./file_record.ts";
import { finishCopy, noteDamage, withNewFiles } from "./local_copies.ts";
import { publish } from "./offers.ts";
import type { Scheduler } from "./scheduler.ts";

/** Unless it `acceptsDamage`, it ends at a damaged page, and the planner then fetches an intact copy. */
export function rewrite(life: Scheduler, file: FileRecord, acceptsDamage: boolean): Promise<void> {
  const { disk, manifests, log } = life.ports;
  const { name, copyNumber } = file;
  const id = randomId();
  const copyName = fileNameOf(name, id);
  const isCancelled = (): boolean => file.erasingUse === undefined;
  return withNewFiles(life, "rewrite", async (create) => {
    const order = { ...file.erasingUse!, copyName, acceptsDamage, create, isCancelled };
    const copy = await disk.rewrite(order).catch(async (error) => {
      if (acceptsDamage || !(error instanceof UnreadableFile)) throw error;
      if (file.copyNumber === copyNumber) await noteDamage(life, file, 1);
    });
    if (copy === undefined) return;
    await finishCopy(life, copyName);
    if (isCancelled()) return;
    await publish(life, [{ name, id, bytes: copy.bytes, willBeServed: file.isServed }], true);
    // SWAPDB may have given the table's database another number.
    await life.update();
    const use = file.erasingUse;
    if (use === undefined) return;
    await manifests.replace(use, id, copy);
    const rows = counted(copy.erasedCount, "erased row");
    log("info", file.tableLine(`rewrote version ${use.version.number} without ${rows}`));
    if (copy.badPageCount === 0) return;
    log("warning", file.logLine(`keeps ${counted(copy.badPageCount, "bad page")}`));
    await noteDamage(life, life.inventory.get(copyName), copy.badPageCount);
  }).finally(() => life.update());
}

/** Rewrites all files with erased rows without a rest, and rejects if one fails. */
export async function rewriteNow(life: Scheduler): Promise<void> {
  // A rewrite that is already running leaves the latest erasures to a second one.
  const awaited = [...await awaitRewrites(life), ...await awaitRewrites(life)];
  for (const { lastUse } of awaited) await life.ports.manifests.trim(lastUse!.table);
  await life.updateAndDelete();
  const failed = awaited.find(({ rewriteProblem }) => rewriteProblem !== null);
  if (failed === undefined) return;
  throw new TableError(
    `version ${
      failed.lastUse!.version.number
    } of the table '${failed.name}' keeps erased rows on ` +
      "disk, because its rewrite failed: the server log has the reason",
  );
}

async function awaitRewrites(life: Scheduler): Promise<FileRecord[]> {
  const { inventory } = life;
  await life.update();
  const pending = inventory.files.filter((file) => inventory.scan.isPrimary && file.erasingUse);
  for (const file of pending) file.at("rewrite").isAwaited = true;
  life.plan();
  const isOpen = (file: FileRecord): boolean =>
    file.erasingUse !== undefined && file.at("rewrite").isAwaited && file.transferProblem === null;
  await life.until(() => !inventory.scan.isPrimary || !pending.some(isOpen));
  return pending;
}
