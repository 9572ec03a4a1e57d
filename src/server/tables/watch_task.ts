// The periodic task behind the tables' metrics. It loads nothing until the store has had a table.
import { ProcessState } from "../../config/settings.ts";
import type { Engine } from "../../engine/engine.ts";
import type { Task } from "../../process/ticker.ts";
import { lateImport } from "../../runtime/late_import.ts";
import { awaitInRuntime } from "../../runtime/runtime_work.ts";
import { SECOND_MS } from "../../runtime/second_timer.ts";
import { manifestsAdded } from "../../store/store.ts";

export function tableWatchTask(engine: Engine, fail: (error: unknown) => void): Task {
  const { store, services: { settings } } = engine;
  const load = lateImport("the tables' metrics", async () => {
    const { TableWatch } = await awaitInRuntime(import("./table_watch.ts"));
    return new TableWatch(engine, fail);
  });
  return (): number => {
    if (settings.state === ProcessState.READY && store.shards.some(manifestsAdded)) {
      // The next second repeats a failed import.
      load().then((watch) => watch.update(), () => {}).catch(fail);
    }
    return SECOND_MS;
  };
}
