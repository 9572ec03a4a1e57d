// The real worker with injected faults. LOLWUT throws in its handler, FLUSHALL inside the store,
// and FLUSHDB in a timer, outside any command.

import { COMMANDS } from "../../../src/commands/table.ts";
import { beginMutation } from "../../../src/store/mutation.ts";
import { Store } from "../../../src/store/store.ts";

const ALL_DATABASES = -1;

Store.prototype.flush = (database: number) => {
  if (database === ALL_DATABASES) {
    beginMutation();
    throw new Error("fault 4711 within a command");
  }
  setTimeout(() => {
    throw new Error("fault 4712 in a timer");
  });
};
Object.assign(COMMANDS.get("lolwut"), {
  run() {
    throw new Error("fault 4713 in a handler");
  },
});
await import("../../../src/threads/worker_thread.ts");
