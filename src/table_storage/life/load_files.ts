// The files of a load, and whether the disks of all live nodes and JetStream have the space for them.
// Each check resolves to the space that `bytes` leave, which is negative by at most `droppableBytes`.
import type { FileOrder } from "../../commands/tables/manager_requests.ts";
import { parseFileName } from "../../table_format/file_format.ts";
import { totalBytesOf } from "../../table_format/manifest.ts";
import { LOST_FILE, TableError } from "../../table_format/table_error.ts";
import { createCopies, deleteCopy, finishCopy } from "./local_copies.ts";
import type { Scheduler } from "./scheduler.ts";
import { listStored, shortageText } from "./transfers.ts";

const BACKUP_IN_THE_WAY = "the version does not fit while a backup is running, which keeps the " +
  "files of dropped versions: load it again once the backup has ended";

export async function createForLoad(
  life: Scheduler,
  orders: readonly FileOrder[],
  droppableBytes: number,
): Promise<number> {
  const { group } = life.ports;
  for (const { fileName } of orders) if (isLoadLost(life, fileName)) await discard(life, fileName);
  const bytes = totalBytesOf(orders);
  const spareBytes = Math.min(
    await spaceOnDisk(life, bytes, droppableBytes),
    group === null ? Infinity : await spaceInGroup(life, bytes, droppableBytes),
  );
  if (spareBytes < 0) return spareBytes;
  // Each scan renews the pin while the load has its claim.
  const files = await createCopies(life, orders, { reason: "load", untilMs: -Infinity });
  for (const file of files) file.term = group?.termOf(file.name) ?? null;
  return spareBytes;
}

export async function finishForLoad(life: Scheduler, fileName: string): Promise<void> {
  if (!isLoadLost(life, fileName)) return await finishCopy(life, fileName);
  throw new TableError("another primary has begun the load", LOST_FILE);
}

export function isLoadLost({ inventory, ports: { group } }: Scheduler, fileName: string): boolean {
  const file = inventory.get(fileName);
  if (group === null || file?.isFinished) return false;
  return file?.copy !== "partial" || file.term !== group.termOf(parseFileName(fileName)!.name);
}

export async function discard(life: Scheduler, fileName: string): Promise<void> {
  const file = life.inventory.get(fileName);
  if (file?.copy === "partial") await deleteCopy(life, file);
}

export async function spaceOnDisk(
  life: Scheduler,
  bytes: number,
  droppableBytes: number,
): Promise<number> {
  // The files of a load that was taken over, or of a FLUSHALL, may still be in the way.
  await life.updateAndDelete();
  return await besideBackups(
    life,
    (pinnedBytes) => life.ports.disk.spaceLeft(bytes, droppableBytes + pinnedBytes),
  );
}

async function spaceInGroup(
  life: Scheduler,
  bytes: number,
  droppableBytes: number,
): Promise<number> {
  const group = life.ports.group!;
  const inStream = await besideBackups(
    life,
    (pinnedBytes) => spaceInJetStream(life, bytes, droppableBytes + pinnedBytes),
  );
  const replicas = group.nodesOf(group.number).filter((node) => !node.isPrimary);
  const spares = await Promise.all(
    replicas.map((node) =>
      group.ask(node, "checkSpace", bytes, droppableBytes).catch((error) => {
        throw new TableError(`on ${node.address}, ${TableError.from(error).message}`);
      })
    ),
  );
  return Math.min(inStream, ...spares.map((it) => it ?? Infinity));
}

/** A backup pins every version, so dropping one would free nothing. */
async function besideBackups(
  { inventory }: Scheduler,
  spaceLeft: (pinnedBytes: number) => Promise<number>,
): Promise<number> {
  const unnamed = inventory.files.filter(({ uses, isFinished }) => uses.length === 0 && isFinished);
  const spareBytes = await spaceLeft(inventory.hasBackup ? totalBytesOf(unnamed) : 0);
  if (spareBytes < 0 && inventory.hasBackup) throw new TableError(BACKUP_IN_THE_WAY);
  return spareBytes;
}

async function spaceInJetStream(
  life: Scheduler,
  bytes: number,
  droppableBytes: number,
): Promise<number> {
  const room = async (): Promise<number> => {
    await listStored(life);
    const awaited = life.inventory.files.filter(({ copy, stored }) =>
      copy !== "absent" && stored !== "complete" && stored !== "damaged"
    );
    return await life.ports.group!.roomBytes() - totalBytesOf(awaited);
  };
  let roomBytes = await room();
  if (bytes > roomBytes) {
    // A purge takes long, so only a load that needs its space waits for it.
    await life.update();
    await life.until(() => life.isIdle("purge"));
    roomBytes = await room();
  }
  if (bytes <= roomBytes + droppableBytes) return roomBytes - bytes;
  throw new TableError(
    `the version does not fit in JetStream: ${shortageText(bytes, roomBytes)}. Load fewer ` +
      "--columns, discard a version with mayfly table drop --version, or raise that limit",
  );
}
