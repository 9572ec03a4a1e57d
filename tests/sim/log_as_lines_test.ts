// suite: long
// A WAL with values of every type, dumped as JSON lines and loaded again. The result must have the
// same dump and the same keys.
import assert from "node:assert/strict";
import { EntryLoader } from "../../src/persistence/entry_loader.ts";
import { createStoreMemory } from "../../src/store/store.ts";
import { DirectoryDisk } from "../../src/wal/disk/disk.ts";
import { recover } from "../../src/wal/recovery/recovery.ts";
import { command, ReplayedPath } from "../support/engine/replayed_path.ts";
import { StoreAccess } from "../support/store/store_access.ts";
import { stateOf } from "../support/store/store_state.ts";
import { runHere } from "../support/servers/tool_run.ts";

const MANY = Array.from({ length: 2_000 }, (_, i) => `element ${i}`);
const LONG = "long ".repeat(4_000);

/** Creates small and large values of each type, and then changes parts of them. */
const COMMANDS: readonly (readonly (string | number)[])[] = [
  ["SET", "text", "a", "PXAT", 2 ** 42],
  ["HSET", "hash", "name", "value", "long", LONG],
  ["SADD", "set", "a", "b"],
  ["SADD", "many", ...MANY],
  ["ZADD", "sorted", 1.5, "a", "-inf", "b"],
  ["ZADD", "board", ...MANY.flatMap((each, i) => [i / 8, each])],
  ["RPUSH", "list", "a", "b", LONG],
  ["RPUSH", "jobs", ...MANY],
  ["XADD", "stream", "7-1", "name", "value", "long", LONG],
  ["XGROUP", "CREATE", "stream", "a group", "0"],
  ["XREADGROUP", "GROUP", "a group", "one", "STREAMS", "stream", ">"],
  ["GEOADD", "places", 12.5, 41.9, "rome"],
  ["PFADD", "visitors", "a", "b"],
  ["HDEL", "hash", "name"],
  ["SREM", "many", ...MANY.slice(5, 9)],
  ["ZINCRBY", "board", 0.25, MANY[3]],
  ["ZREM", "board", MANY[4]],
  ["LINSERT", "jobs", "BEFORE", MANY[7], "between"],
  ["LTRIM", "jobs", 2, -3],
  ["LPOP", "list"],
  ["XADD", "stream", "8-1", "name", "value"],
  ["XACK", "stream", "a group", "7-1"],
  ["XDEL", "stream", "7-1"],
  ["RENAME", "set", "renamed"],
];

/** Returns the standard output of `mayfly wal dump`. */
async function dump(path: string): Promise<string> {
  const { stdout } = Deno, { writeSync } = stdout, decoder = new TextDecoder();
  let lines = "";
  stdout.writeSync = (bytes) => {
    lines += decoder.decode(bytes, { stream: true });
    return bytes.length;
  };
  const end = await runHere("wal", "dump", path).finally(() => stdout.writeSync = writeSync);
  assert.equal(end.code, 0, end.error);
  return lines;
}

/** Removes the sequence numbers, because records after a snapshot are renumbered. */
function withoutNumbers(lines: string): string {
  return lines.replaceAll(/^\{"sequence":\d+,/gm, "");
}

Deno.test("values of every type survive `mayfly wal dump` and `mayfly wal load`", async () => {
  const folder = Deno.makeTempDirSync(), data = `${folder}/data`, loaded = `${folder}/loaded`;
  for (const hasSnapshot of [false, true]) {
    const logged = new ReplayedPath();
    for (const [i, words] of COMMANDS.entries()) {
      assert.doesNotMatch(logged.run(command(...words)), /^-/, String(words[0]));
      if (hasSnapshot && i === 12) logged.snapshot(() => {});
    }
    logged.sync();
    Deno.mkdirSync(data);
    for (const [name, bytes] of logged.disk.files) Deno.writeFileSync(`${data}/${name}`, bytes);
    const lines = await dump(data);
    Deno.writeTextFileSync(`${folder}/lines`, lines);
    const load = await runHere("wal", "load", `${folder}/lines`, loaded);
    assert.equal(load.code, 0, load.error);
    const again = await dump(loaded);
    assert.ok(withoutNumbers(again) === withoutNumbers(lines), "what was loaded has other lines");
    const options = { maxmemoryBytes: 2 ** 26, maxValueBytes: 2 ** 20, shardCount: 2 };
    const access = new StoreAccess(createStoreMemory(options));
    assert.ok("ok" in recover(new DirectoryDisk(loaded), new EntryLoader(access.store, 32_768)));
    assert.equal(stateOf(access, null), logged.state);
    for (const path of [data, loaded]) Deno.removeSync(path, { recursive: true });
  }
  Deno.removeSync(folder, { recursive: true });
});
