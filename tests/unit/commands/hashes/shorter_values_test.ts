// A hash returns the space of values that become shorter, or that a string replaces.
import assert from "node:assert/strict";
import { EntryLoader } from "../../../../src/persistence/entry_loader.ts";
import { recover } from "../../../../src/wal/recovery/recovery.ts";
import { writeRows } from "../../../support/data/feature_rows.ts";
import { EngineClient } from "../../../support/engine/engine_client.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { LoggedPath } from "../../../support/engine/logged_path.ts";
import { checkInvariants } from "../../../support/store/store_invariants.ts";

/** Sets all fields to each length in turn. Returns the memory afterwards, and after a replay. */
async function bytesAfter(
  keyCount: number,
  fieldCount: number,
  lengths: number[],
): Promise<number[]> {
  const logged = new LoggedPath([], 2 ** 23);
  const client = new EngineClient(logged.path.engine, () => logged.write());
  for (const length of lengths) {
    const pairs = Array.from({ length: fieldCount }, (_, i) => [`${i}`, "v".repeat(length)]).flat();
    await writeRows(client, keyCount, (n) => [["HSET", `${n}`, ...pairs]]);
  }
  logged.write();
  logged.sync();
  const { store } = new EnginePath().engine;
  recover(logged.disk, new EntryLoader(store, 1024));
  return [logged.path.engine.store, store].map((each) => checkInvariants(each).liveSlotBytes);
}

Deno.test("a hash whose values were longer takes about as much as a new one", async () => {
  for (
    const [keys, fields, before, after] of [
      [99, 1, 900, 4],
      [99, 6, 200, 4],
      [1, 600, 900, 4],
      [1, 300, 768, 1536],
    ]
  ) {
    const [fresh] = await bytesAfter(keys, fields, [after]);
    for (const bytes of await bytesAfter(keys, fields, [before, after])) {
      // A large hash keeps more of its parts, each with a header.
      assert.ok(
        bytes <= fresh * 1.3 + fields * 8,
        `${fields} fields of ${before}: ${bytes}, not ${fresh}`,
      );
    }
  }
});

Deno.test("a small hash frees the space of a long field that is deleted", () => {
  const kept = `kept ${"k".repeat(300)}`;
  const [fresh, deleted] = [
    `HSET job ${kept}\r\n`,
    `HSET job ${kept} payload ${"p".repeat(600)}\r\nHDEL job payload\r\n`,
  ].map((commands) => {
    const path = new EnginePath();
    path.replies(commands);
    return checkInvariants(path.engine.store).liveSlotBytes;
  });
  assert.equal(deleted, fresh);
});

Deno.test("shorter values make room in a full cache that may not evict", async () => {
  const path = new EnginePath(null, ["--maxmemory", "4mb", "--maxmemory-policy", "noeviction"]);
  const client = new EngineClient(path.engine);
  assert.ok(await writeRows(client, 5000, (n) => [["HSET", `${n}`, "state", "j".repeat(900)]]) > 0);
  assert.equal(await writeRows(client, 5000, (n) => [["HSET", `${n}`, "state", "done"]]), 0);
  assert.ok(path.engine.store.account.usedBytes < 2 ** 20);
});

Deno.test("a string of any length frees the long values of the hash that it replaces", () => {
  const path = new EnginePath();
  for (let bytes = 1; bytes < 64; bytes++) {
    path.replies(`HSET ${bytes} f ${"v".repeat(2000)}\r\nSET ${bytes} ${"s".repeat(bytes)}\r\n`);
  }
  assert.ok(checkInvariants(path.engine.store).liveSlotBytes < 64 * 100);
});
