// The first worker's periodic task for tables. It loads their manager only once there is a table or a file.
import type { ManagerAnswer, ManagerRequest } from "../commands/tables/manager_requests.ts";
import { ProcessState } from "../config/settings.ts";
import type { Engine } from "../engine/engine.ts";
import type { Task } from "../process/ticker.ts";
import { lateImport, LoadFailure } from "../runtime/late_import.ts";
import { awaitInRuntime } from "../runtime/runtime_work.ts";
import { SECOND_MS } from "../runtime/second_timer.ts";
import { manifestsAdded } from "../store/store.ts";
import { TableError } from "../table_format/table_error.ts";
import type { WorkerFolder } from "./disk/worker_folder.ts";
import type { WorkerMemory } from "./memory/worker_memory.ts";

export function tableManagerTask(
  engine: Engine,
  folder: WorkerFolder,
  memory: WorkerMemory,
  fail: (error: unknown) => void,
): Task {
  const { store, services: { settings, bus, ring, cluster } } = engine;
  // Once the manager is loaded, another node may have offered it some.
  let hasFiles = folder.hasFiles();
  let isRecovered: boolean | undefined;
  // The first call is within a second after the start, before a client is likely to add a table.
  const hasRecoveredTables = (): boolean => {
    const hasLoaded = cluster !== null || (ring?.number("loadedEntries") ?? 0) > 0;
    isRecovered ??= hasLoaded && store.shards.some(manifestsAdded);
    return isRecovered;
  };
  const load = lateImport("the tables' manager", async () => {
    const { startTableManager } = await awaitInRuntime(import("./table_manager.ts"));
    const manager = await startTableManager({ engine, folder, memory, fail }, hasRecoveredTables);
    hasFiles = true;
    return manager;
  });
  bus.answer("table-manager", async (request): Promise<ManagerAnswer> => {
    const { call, args } = request as ManagerRequest;
    try {
      const manager = await load();
      return { result: await Reflect.apply(manager[call], manager, args) };
    } catch (error) {
      if (!(error instanceof TableError || error instanceof LoadFailure)) fail(error);
      return { error: (error as Error).message, code: (error as TableError).code };
    }
  });
  return (): number => {
    if (settings.state !== ProcessState.READY) return SECOND_MS;
    if (hasRecoveredTables() || hasFiles || store.shards.some(manifestsAdded)) {
      // The next second repeats a failed import.
      load().then((manager) => manager.follow(), () => {}).catch(fail);
    }
    return SECOND_MS;
  };
}
