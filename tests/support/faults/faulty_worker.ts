// The server's worker with faults in place of rare commands: LOLWUT throws in its handler, FLUSHALL within the store, and
// FLUSHDB throws in a timer, so outside of any command. The rest is as in the product.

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
await import("../../../src/worker_thread.ts");
