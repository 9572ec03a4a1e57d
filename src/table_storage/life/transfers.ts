// Copies files between a cluster's node and JetStream.
import { formatMemorySize } from "../../config/memory_size.ts";
import { fileNameOf } from "../../table_format/file_format.ts";
import { TableError } from "../../table_format/table_error.ts";
import { randomId } from "../../table_format/table_keys.ts";
import type { FileRecord } from "./file_record.ts";
import { finishCopy, scrub, setCopy, withNewFiles } from "./local_copies.ts";
import type { Scheduler } from "./scheduler.ts";

/**
 * A file is downloaded under another ID, and takes its name once it is synced. A damaged copy thus serves
 * its other pages until then, and stays unless JetStream's is better.
 */
export function download(life: Scheduler, file: FileRecord): Promise<void> {
  const { disk, clock, group, log } = life.ports;
  const { name, id, bytes, isFinished: isRepair } = file;
  const fileName = fileNameOf(name, randomId());
  return withNewFiles(life, "download", async (create, pin) => {
    file.pin(pin);
    const [fetched] = await create([{ fileName, bytes }]);
    await group!.download(id, fileName, !isRepair && file.offer?.group || group!.number);
    await finishCopy(life, fileName);
    const pageCount = file.lastUse?.version.pageCount ?? 0;
    const badCount =
      isRepair && await disk.checkPages({ fileName, pageCount, bytesPerMs: Infinity }) || 0;
    if (badCount > 0) file.setStored("damaged", clock.nowMs());
    if (badCount > 0 && file.copy === "damaged" && badCount >= file.badPageCount) {
      throw new TableError("the copy in JetStream is damaged too");
    }
    await disk.rename(fileName, file.fileName);
    fetched.copy = "absent";
    file.copyNumber++;
    file.at("check").isAwaited = true;
    if (isRepair) file.at("repair").postpone(clock.nowMs());
    await setCopy(life, file, badCount > 0 ? "damaged" : "unchecked", badCount);
    if (isRepair) {
      log("warning", `replaced the damaged file ${file.fileName} by the copy in JetStream`);
    }
  });
}

/** Another node may have a better copy of a file that JetStream has lost, so this one is checked first. */
export async function upload(life: Scheduler, file: FileRecord): Promise<void> {
  const { group, clock } = life.ports;
  if (!file.offer?.needsUpload && !file.isBad) {
    await scrub(life, file, Infinity);
    if (file.isBad || file.uses.length === 0) return;
  }
  try {
    const roomBytes = await group!.roomBytes();
    if (file.bytes > roomBytes) throw new TableError(shortageText(file.bytes, roomBytes));
    await group!.upload(file.id, file.fileName);
  } catch (error) {
    const { message } = TableError.from(error);
    throw new TableError(`the version cannot be stored in JetStream: ${message}`);
  }
  file.setStored(file.isBad ? "damaged" : "complete", clock.nowMs());
}

export async function purge(
  { ports: { group, clock } }: Scheduler,
  file: FileRecord,
): Promise<void> {
  await group!.purge(file.id);
  file.wasPurged = true;
  file.setStored("absent", clock.nowMs());
}

/** Compares the records with JetStream's list of its copies. */
export async function listStored({ ports: { group, clock }, inventory }: Scheduler): Promise<void> {
  const before = new Map(inventory.files.map((file) => [file, file.stored]));
  const { all, complete } = await group!.list();
  const storedIds = new Set(all);
  const completeIds = new Set(complete);
  const strayIds = storedIds.difference(new Set(inventory.files.map(({ id }) => id)));
  for (const id of inventory.scan.isPrimary ? strayIds : []) inventory.recordOf("", id, 0);
  for (const file of inventory.files) {
    // An upload or a purge that has ended meanwhile is newer than the list.
    if (file.stored !== (before.get(file) ?? "unknown")) continue;
    if (!completeIds.has(file.id)) {
      file.setStored(storedIds.has(file.id) ? "partial" : "absent", clock.nowMs());
    } else if (file.stored !== "damaged") file.setStored("complete", clock.nowMs());
  }
}

export function shortageText(bytes: number, roomBytes: number): string {
  const room = formatMemorySize(Math.max(0, roomBytes));
  return `it needs ${formatMemorySize(bytes)}, and --cluster-max-bytes or the account's quota ` +
    `leaves ${room} beside the group's log and snapshots`;
}
