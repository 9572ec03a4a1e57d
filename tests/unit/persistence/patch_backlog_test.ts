// Deferred JSON patches outlive the buffer from which replay has read them.
import assert from "node:assert/strict";
import { EntryLoader } from "../../../src/persistence/entry_loader.ts";
import { recover } from "../../../src/wal/recovery/recovery.ts";
import { command, ReplayedPath } from "../../support/engine/replayed_path.ts";
import { openStore } from "../../support/store/store_access.ts";
import { stateOf } from "../../support/store/store_state.ts";

Deno.test("replay applies deferred patches after their buffer has been reused", () => {
  const server = new ReplayedPath();
  server.run(command("JSON.SET", "k", "$", JSON.stringify({ text: "t".repeat(70_000), list: [] })));
  for (const item of [1, 2]) server.run(command("JSON.ARRAPPEND", "k", "$.list", item));
  server.sync();
  const access = openStore({ shardCount: 2, maxmemoryBytes: 2 ** 26 });
  const loader = new EntryLoader(access.store, 1024);
  const result = recover(server.disk, {
    take(bytes, _view, start, end) {
      const buffer = bytes.slice();
      const problem = loader.take(buffer, new DataView(buffer.buffer), start, end) ??
        loader.endFrame();
      buffer.fill(0);
      return problem;
    },
    endFrame: () => loader.endFrame(),
    applyDeferred: () => loader.applyDeferred(),
  });
  assert.ok("ok" in result);
  assert.ok(stateOf(access, null) === server.state);
});
