// Soft TTLs of values of every length: how commands change them, and how they are persisted.
import assert from "node:assert/strict";
import { EntryLoader } from "../../../../src/persistence/entry_loader.ts";
import { writeSnapshot } from "../../../../src/persistence/snapshot_writer.ts";
import { entries, record } from "../../../../src/store/store.ts";
import { recover } from "../../../../src/wal/recovery/recovery.ts";
import { ByteDisk } from "../../../support/faults/byte_disk.ts";
import type { EnginePath } from "../../../support/engine/engine_path.ts";
import { LoggedPath } from "../../../support/engine/logged_path.ts";
import { SERVER_ID } from "../../../support/engine/log_maker.ts";
import { openStore, StoreAccess } from "../../../support/store/store_access.ts";
import { checkInvariants } from "../../../support/store/store_invariants.ts";
import { START_MS } from "../../../support/stopped_clock.ts";

/** In a record, compressed, in parts, and in a block. */
const VALUES: Readonly<Record<string, string>> = {
  short: "v",
  packed: "much the same ".repeat(200),
  long: Array.from({ length: 5_000 }, (_, i) => i * 7919 % 10_007).join(),
  block: Array.from({ length: 100_000 }, (_, i) => i * 7919 % 100_003).join(),
};

function send(path: EnginePath, ...words: readonly string[]): string {
  const text = `*${words.length}\r\n${
    words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")
  }`;
  return path.longReplies(new TextEncoder().encode(text));
}

/** For how many thousand seconds from now the value is fresh, and lives; 0: for ever. */
function endsOf(access: StoreAccess, name: string): string {
  const key = access.key(name), shard = access.shardOf(key), ref = entries.findKey(shard, key);
  const times = [record.softEndsAtMsOf(shard, ref), record.expiresAtMsOf(shard, ref)]
    .map((ms) => ms === 0 ? 0 : Math.round((ms - START_MS) / 1e6));
  return times.join(" ");
}

Deno.test("a soft TTL is stored, logged and loaded with values of every length", () => {
  const logged = new LoggedPath(["--compress-min-bytes", "1024"], 2 ** 23), { path } = logged;
  const ends = { "SOFTEX 50000": "50 0", "SOFTPX 50000000 EX 100000": "50 100" };
  const check = (access: StoreAccess, source: string) => {
    for (const [name, value] of Object.entries(VALUES)) {
      for (const [options, wanted] of Object.entries(ends)) {
        const label = `${source}: ${name} ${options}`;
        assert.equal(endsOf(access, `${name} ${options}`), wanted, label);
        assert.ok(new TextDecoder().decode(access.get(`${name} ${options}`)!) === value, label);
      }
    }
  };
  for (const [name, value] of Object.entries(VALUES)) {
    for (const options of Object.keys(ends)) {
      const words = ["SET", "first", value, ...options.split(" ")];
      assert.equal(send(path, ...words), "+OK\r\n");
      // Over another value, and over itself.
      assert.equal(send(path, ...words), "+OK\r\n");
      send(path, "RENAME", "first", `${name} ${options}`);
    }
  }
  check(new StoreAccess(path.memory), "store");
  logged.sync();
  const replayed = openStore({ shardCount: 2 });
  assert.ok("ok" in recover(logged.disk, new EntryLoader(replayed.store, 1024, undefined, 1024)));
  check(replayed, "log");
  checkInvariants(replayed.store);

  const disk = new ByteDisk(), { store } = path.engine;
  const table = Uint8Array.from({ length: 16 }, (_, i) => i), pause = () => {};
  const options = { disk, store, serverId: SERVER_ID, sequence: 1, table, pause };
  const made = writeSnapshot(options);
  disk.rename(made.temporaryName, made.name);
  const loaded = openStore({ shardCount: 2 });
  assert.ok("ok" in recover(disk, new EntryLoader(loaded.store, 1024)));
  check(loaded, "snapshot");
  checkInvariants(loaded.store);
});

Deno.test("an in-place change keeps the soft TTL, and a new value clears it", () => {
  const logged = new LoggedPath([], 2 ** 20),
    { path } = logged,
    access = new StoreAccess(path.memory);
  const changes: readonly (readonly [line: string, ends: string])[] = [
    ["APPEND k 1", "50 100"],
    ["INCR k", "50 100"],
    ["INCRBY k 100000000000000", "50 100"],
    ["SETRANGE k 30 x", "50 100"],
    ["SETRANGE k 9000 x", "50 100"],
    ["SETBIT k 4000000 1", "50 100"],
    ["EXPIRE k 200000", "50 200"],
    ["PERSIST k", "50 0"],
    ["GETEX k EX 60000", "50 60"],
    ["COPY k l", "50 100"],
    ["SET k 2", "0 0"],
    ["SET k 2 KEEPTTL", "0 100"],
    ["SET k 2 KEEPTTL SOFTEX 70000", "70 100"],
    ["MSET k 2", "0 0"],
    ["GETSET k 2", "0 0"],
    ["JSON.SET k $ 2", "50 100"],
  ];
  // Each on a key of its own.
  changes.forEach(([line], i) => {
    send(path, "SET", `k${i}`, "1", "EX", "100000", "SOFTEX", "50000");
    send(path, ...line.split(" ").map((word) => word === "k" || word === "l" ? word + i : word));
  });
  logged.sync();
  const replayed = openStore({ shardCount: 2 });
  assert.ok("ok" in recover(logged.disk, new EntryLoader(replayed.store, 1024)));
  changes.forEach(([line, ends], i) => {
    for (const name of line.startsWith("COPY") ? [`k${i}`, `l${i}`] : [`k${i}`]) {
      assert.equal(endsOf(access, name), ends, line);
      assert.equal(endsOf(replayed, name), ends, `${line}, after a start`);
    }
  });
  checkInvariants(replayed.store);
});
