// Creates, finishes, checks and deletes this server's copies of files, and keeps their records true.
import type { FileOrder } from "../../commands/tables/manager_requests.ts";
import { counted } from "../../config/counted.ts";
import { TableError, UnreadableFile } from "../../table_format/table_error.ts";
import { BACKGROUND_BYTES_PER_MS } from "./attempt.ts";
import type { CopyState, FileRecord, Pin } from "./file_record.ts";
import type { Scheduler } from "./scheduler.ts";

export type Create = (orders: readonly FileOrder[]) => Promise<FileRecord[]>;

export async function createCopies(
  life: Scheduler,
  orders: readonly FileOrder[],
  pin: Pin,
): Promise<FileRecord[]> {
  const { disk } = life.ports;
  const isDeleting = !life.isIdle("delete");
  await disk.create(orders).catch(async (error) => {
    if (!isDeleting) throw error;
    // The file that the last rewrite has replaced may still have had the space.
    await life.until(() => life.isIdle("delete"));
    await disk.create(orders);
  });
  const files = orders.map((order) => life.inventory.add(order, "partial"));
  for (const file of files) file.pin(pin);
  if (files.some((file) => life.isPlanned(file, "delete", "purge"))) life.plan();
  return files;
}

/** Runs work that creates files. Its pin keeps them until it has ended. */
export async function withNewFiles(
  life: Scheduler,
  reason: Pin["reason"],
  work: (create: Create, pin: Pin) => Promise<void>,
): Promise<void> {
  const pin: Pin = { reason, untilMs: Infinity };
  try {
    await work((orders) => createCopies(life, orders, pin), pin);
  } finally {
    pin.untilMs = -Infinity;
  }
}

export async function finishCopy({ inventory, ports }: Scheduler, fileName: string): Promise<void> {
  const file = inventory.get(fileName);
  try {
    await ports.disk.finish(fileName);
    if (file?.copy === "partial") file.copy = "unchecked";
  } catch (error) {
    if (file?.copy === "partial") file.copy = "absent";
    throw error;
  }
}

export async function deleteCopy(life: Scheduler, file: FileRecord): Promise<void> {
  // The disk frees the space only once the scrub has closed the file.
  await life.until(() => file.uses.length > 0 || !file.at("scrub").isRunning);
  await life.ports.disk.delete(file.fileName);
  void setCopy(life, file, "absent", 0);
}

/** Resolves once all workers know of a change in the damage. */
export async function setCopy(
  life: Scheduler,
  file: FileRecord,
  copy: CopyState,
  badPageCount: number,
): Promise<void> {
  const wasBad = file.isBad;
  file.copy = copy;
  file.badPageCount = badPageCount;
  if (!wasBad && !file.isBad) return;
  life.plan();
  const count = copy === "unreadable" ? file.lastUse!.version.pageCount : badPageCount;
  await life.ports.memory.shareDamage(file.fileName, count);
}

/** Notes that a file has at least this many bad pages. A scrub counts them all. */
export async function noteDamage(
  life: Scheduler,
  file: FileRecord | undefined,
  count: number,
): Promise<void> {
  if (!file?.isFinished || file.copy === "unreadable" || count <= file.badPageCount) return;
  await setCopy(life, file, "damaged", count);
}

export async function checkFooter(life: Scheduler, file: FileRecord): Promise<void> {
  const { disk, group, log } = life.ports;
  const { copyNumber, lastUse } = file;
  const failure = await disk.checkFooter(lastUse!).then(() => null, TableError.from);
  const { copy, badPageCount } = file;
  if (file.uses.length === 0 || file.copyNumber !== copyNumber) return;
  if (failure === null) {
    if (copy !== "damaged") {
      await setCopy(life, file, badPageCount > 0 ? "damaged" : "intact", badPageCount);
    }
  } else if (group !== null && failure instanceof UnreadableFile && failure.isMissing) {
    await deleteCopy(life, file);
    life.plan();
  } else if (copy !== "unreadable") {
    await setCopy(life, file, "unreadable", badPageCount);
    log("warning", `${damageLine(file, lastUse!.version.pageCount)}: ${failure.message}`);
  }
}

/** Reads all pages, by default slowly, to find damage before a read or a rollback does. */
export async function scrub(
  life: Scheduler,
  file: FileRecord,
  bytesPerMs: number = BACKGROUND_BYTES_PER_MS,
): Promise<void> {
  const { copyNumber, badPageCount: knownCount, fileName } = file;
  const isCancelled = (): boolean => file.uses.length === 0 || file.copyNumber !== copyNumber;
  const onProgress = (count: number): void => void noteDamage(life, file, count);
  const { pageCount } = file.lastUse!.version;
  const count = await life.ports.disk.checkPages({
    fileName,
    pageCount,
    bytesPerMs,
    isCancelled,
    onProgress,
  });
  if (count === undefined || isCancelled()) return;
  await noteDamage(life, file, count);
  if (count > knownCount) life.ports.log("warning", damageLine(file, count));
  // An operator may have restored the file.
  const isBetter = count < knownCount && file.copy === "damaged";
  if (isBetter) await setCopy(life, file, count > 0 ? "damaged" : "intact", count);
}

function damageLine(file: FileRecord, count: number): string {
  return file.logLine(`has ${counted(count, "bad page")}`);
}
