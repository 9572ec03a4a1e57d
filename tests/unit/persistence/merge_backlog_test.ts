// A snapshot's large collections, whose parts are joined and built in bulk.
import assert from "node:assert/strict";
import { EntryLoader } from "../../../src/persistence/entry_loader.ts";
import { recover } from "../../../src/wal/recovery/recovery.ts";
import { command, ReplayedPath } from "../../support/engine/replayed_path.ts";
import { openStore } from "../../support/store/store_access.ts";
import { stateOf } from "../../support/store/store_state.ts";

Deno.test("a large hash, set and sorted set load in bulk as they were saved", () => {
  const server = new ReplayedPath([]);
  const pairs = Array.from({ length: 1500 }, (_, i) => [i, `member ${i}`]).flat();
  for (const name of ["HSET", "SADD", "ZADD"]) {
    assert.match(server.run(command(name, name, ...pairs)), /^:/);
  }
  server.snapshot(() => {});
  server.sync();
  const access = openStore({ shardCount: 2 });
  assert.ok(
    "ok" in recover(server.disk, new EntryLoader(access.store, 1024, undefined, 0, 2 ** 20)),
  );
  assert.ok(stateOf(access, null) === server.state);
});
