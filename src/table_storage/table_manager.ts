// The background work on tables, which runs on the first worker.
//
// The manifests alone say what should exist. The scheduler reads them every second and after each change,
// and then brings the disk, the memory and JetStream into line with them.
import type { ManagerCalls } from "../commands/tables/manager_requests.ts";
import { sleep } from "../runtime/sleep.ts";
import { ClusterGroup } from "./cluster_group.ts";
import { Migration } from "./conversion/migration.ts";
import { TableDisk } from "./disk/table_disk.ts";
import { runAction } from "./life/actions.ts";
import { fileCalls, settleFiles } from "./life/file_calls.ts";
import { Scheduler } from "./life/scheduler.ts";
import { ResidentFiles } from "./memory/resident_files.ts";
import { StoredManifests } from "./stored_manifests.ts";
import type { TableHost } from "./table_host.ts";
import { TableWatch } from "./table_watch.ts";

export async function startTableManager(
  host: TableHost,
  hasRecoveredTables: () => boolean,
): Promise<ManagerCalls> {
  const { engine: { clock, services }, fail } = host;
  const disk = new TableDisk(host);
  const memory = new ResidentFiles(host);
  const life: Scheduler = new Scheduler({
    clock: { nowMs: () => clock.nowMs(), sleep },
    manifests: new StoredManifests(host),
    disk,
    memory,
    group: services.cluster && new ClusterGroup(services, disk),
    log: (level, text) => services.log(level, text),
    fail,
    afterScan(changes): void {
      memory.indexes.dropUnless((fileName) => life.inventory.get(fileName)?.isServed === true);
      migration.follow(life.inventory.tables);
      watch.follow(changes);
    },
  }, runAction);
  const watch = new TableWatch(host, life);
  const migration = new Migration(host, life, hasRecoveredTables);
  for (const order of await disk.list()) life.inventory.add(order, "unchecked");
  return {
    ...fileCalls(life),
    update: () => life.updateAndDelete().then(() => watch.report()),
    follow: () => life.update().then(() => watch.report()),
    sweep: (database, name) => migration.sweep(database, name),
    async settle(database: number, name: string): Promise<void> {
      await life.update();
      await migration.settle(database, name);
      if (services.cluster !== null) await settleFiles(life, database, name);
    },
  };
}
