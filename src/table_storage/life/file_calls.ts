// What the commands may ask of the tables' files.
import type {
  FileCalls,
  ListedTable,
  UnnamedFile,
} from "../../commands/tables/manager_requests.ts";
import { totalBytesOf } from "../../table_format/manifest.ts";
import { createForLoad, discard, finishForLoad, isLoadLost, spaceOnDisk } from "./load_files.ts";
import { noteDamage } from "./local_copies.ts";
import { offerSlots, publish, takeOffer } from "./offers.ts";
import { isLost, reasonToStay } from "./planner.ts";
import { rewriteNow } from "./rewrites.ts";
import type { Scheduler } from "./scheduler.ts";

export function fileCalls(life: Scheduler): FileCalls {
  const { inventory, ports: { clock, memory } } = life;
  return {
    checkSpace: (...args) => spaceOnDisk(life, ...args),
    takeOffer: (files, group) => takeOffer(life, files, group),
    create: (...args) => createForLoad(life, ...args),
    finish: (fileName) => finishForLoad(life, fileName),
    isLost: (fileName) => Promise.resolve(isLoadLost(life, fileName)),
    discard: (fileName) => discard(life, fileName),
    publish: (...args) => publish(life, ...args),
    offerSlots: (...args) => offerSlots(life, ...args),
    noteBadPage: (fileName) => noteDamage(life, inventory.get(fileName), 1),
    shareIndex: (fileName) => memory.shareIndex(fileName),
    rewrite: () => rewriteNow(life),
    list: () => life.update().then(() => listTables(life)),
    listUnnamed: () => life.update().then(() => listUnnamed(life)),
    pinForBackup: (id, durationMs) => {
      inventory.pinForBackup(id, clock.nowMs() + durationMs);
      return Promise.resolve(life.plan());
    },
  };
}

/** Resolves once the files of a table are checked, and none is being downloaded. */
export async function settleFiles(life: Scheduler, database: number, name: string): Promise<void> {
  const table = life.inventory.tables.find((it) => it.database === database && it.name === name);
  const files = table === undefined ? [] : life.inventory.filesOf(table);
  for (const file of files) file.at("check").isAwaited = true;
  life.plan();
  await life.until(() => !files.some((it) => life.isPlanned(it, "check", "download", "repair")));
}

function listTables({ inventory, ports: { clock } }: Scheduler): ListedTable[] {
  return inventory.tables.sort((a, b) => a.name < b.name ? -1 : 1).map((table) => {
    const versions = table.manifest?.versions ?? [];
    const lost = inventory.filesOf(table).findLast((file) => isLost(file, clock.nowMs()));
    const lostNumber = lost?.lastUse!.version.number ?? 0;
    return [table.name, table.database, versions.length, totalBytesOf(versions), lostNumber];
  });
}

function listUnnamed({ inventory: { files, scan } }: Scheduler): UnnamedFile[] {
  return files.filter(({ uses, copy }) => uses.length === 0 && copy !== "absent").map((file) => {
    const reason = reasonToStay(file, scan) ?? "its deletion waits for the WAL's sync";
    return { table: file.name, file: file.fileName, bytes: file.bytes, reason };
  });
}
