// suite: long
// Which versions are in memory, and how they share it with keys.
import assert from "node:assert/strict";
import { type Argument, connect, plain } from "../../support/clients/resp_client.ts";
import { ids } from "../../support/data/parquet_files.ts";
import {
  diskReads,
  infoNumber,
  readNight,
  residentVersions,
  untilResident,
} from "../../support/data/resident_tables.ts";
import { BY_ID, nightFile, table } from "../../support/data/versioned_tables.ts";
import { needs, needsLinux } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup } from "../../support/servers/node_group.ts";
import { statusMib } from "../../support/servers/process_memory.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

const MIB = 2 ** 20;
const ROWS = 512;
const SOME = ids(-2, 100);
const NO_EVICTION = ["--maxmemory", "32mb", "--maxmemory-policy", "noeviction"];
const FULL_CACHE = ["--maxmemory", "32mb", "--cache-rule", "cache:* evict=yes"];
const KIB_VALUE = "v".repeat(1000);

/** Loads a version of a little more than `mib`. */
async function load(
  server: RunningServer,
  night: number,
  mib: number,
  name = "users",
  ...flags: string[]
): Promise<void> {
  using folder = new DataDirectory();
  const path = nightFile(folder, night, ROWS, mib * MIB / ROWS);
  await table(0, server, "load", name, path, ...BY_ID, ...flags);
}

function sets(count: number, prefix = "key"): Argument[][] {
  return Array.from({ length: count }, (_, i) => ["SET", `${prefix}:${i}`, KIB_VALUE]);
}

async function writeAll(server: RunningServer, commands: Argument[][]): Promise<void> {
  using client = await connect(server.port);
  const replies = (await client.pipeline(commands)).flatMap((reply) => plain(reply));
  assert.deepEqual(replies.filter((reply) => `${reply}`.startsWith("-")).slice(0, 1), []);
}

Deno.test("the served version is resident and counted, and follows loads, rollbacks and restarts", async () => {
  using folder = new DataDirectory();
  const options = { workers: 2, flags: [...folder.flags("interval"), ...NO_EVICTION] };
  {
    await using server = await startServer(options);
    await load(server, 1, 8);
    assert.deepEqual(await residentVersions(server), [1]);
    assert.equal(Math.floor(await infoNumber(server, "used_memory") / MIB), 8);
    await load(server, 2, 8);
    // It was read in before the switch.
    assert.equal(await readNight(server, SOME, ROWS), 2);
    assert.equal(await diskReads(server), 0);
    await untilResident(server, [2]);
    await ask(server, "TABLE.GET", "users", "VERSION", "1", "IDS", "1", "2");
    assert.equal(await diskReads(server), 2);
    await table(0, server, "rollback", "users");
    assert.equal(await readNight(server, SOME, ROWS), 1);
    await untilResident(server, [1]);
    await server.untilLogged(
      /version 2 is no longer resident, because its file is no longer served/,
    );
  }
  await using server = await startServer(options);
  assert.equal(await readNight(server, SOME, ROWS), 1);
  await server.untilLogged(/table 'users': version 1 is resident/);
  await ask(server, "FLUSHALL");
  await until("the memory is freed", async () => await infoNumber(server, "used_memory") < MIB);
});

Deno.test("a version that fits only once is refreshed beside readers", async () => {
  await using server = await startServer({ workers: 2, flags: NO_EVICTION });
  await load(server, 1, 18);
  let isDone = false;
  const readers = Array.from({ length: 2 }, async () => {
    while (!isDone) await readNight(server, SOME, ROWS);
  });
  try {
    await load(server, 2, 18);
    await untilResident(server, [2]);
  } finally {
    isDone = true;
    await Promise.all(readers);
  }
  assert.ok(await infoNumber(server, "used_memory_peak") < 24 * MIB);
});

Deno.test("a version displaces a full cache, whose writes then evict only keys", async () => {
  const flags = [
    "--maxmemory",
    "32mb",
    "--maxmemory-policy",
    "volatile-lru",
    "--cache-rule",
    "cache:* evict=yes",
  ];
  await using server = await startServer({ workers: 2, flags });
  await writeAll(server, [...sets(1000), ...sets(35_000, "cache")]);
  await load(server, 1, 16);
  await writeAll(server, sets(35_000, "cache"));
  assert.deepEqual(await residentVersions(server), [1]);
  assert.ok(await infoNumber(server, "used_memory") < 33 * MIB);
  assert.equal((await ask(server, "KEYS", "key:*") as string[]).length, 1000);
  assert.ok(await infoNumber(server, "used_memory_unevictable") < 8 * MIB);
});

Deno.test("a version gives way to each kind of write, and returns after a rest", async () => {
  using clock = new ServerClock();
  await using server = await startServer({ workers: 2, flags: NO_EVICTION, clock });
  const long = new Uint8Array(8 * MIB);
  const fill = "for i = 1, 9000 do redis.call('SET', 'key:' .. ARGV[1] .. i, ARGV[2]) end";
  const fields = Array.from({ length: 16_000 }, (_, i) => [`${i}`, KIB_VALUE]).flat();
  const kinds: Argument[][][] = [
    sets(18_000),
    [["SET", "key:a", new Uint8Array(20 * MIB)]],
    [["MSET", "key:a", long, "key:b", long]],
    [["SETRANGE", "key:a", `${20 * MIB}`, "x"]],
    [["HSET", "key:a", ...fields]],
    ["a", "b", "c"].map((prefix) => ["EVAL", fill, "0", prefix, KIB_VALUE]),
    [0, 1, 2].flatMap((round) => [["MULTI"], ...sets(9000, `key:${round}`), ["EXEC"]]),
  ];
  await load(server, 1, 18);
  for (const commands of kinds) {
    await untilResident(server, [1]);
    await writeAll(server, commands);
    assert.deepEqual(await residentVersions(server), [], `${commands[0][0]}`);
    assert.equal(await readNight(server, SOME, ROWS), 1);
    await ask(
      server,
      "EVAL",
      "for _, k in ipairs(redis.call('KEYS', 'key:*')) do redis.call('DEL', k) end",
      "0",
    );
    // A load updates the tables at once.
    await load(server, 1, 0, "other");
    assert.deepEqual(await residentVersions(server), []);
    clock.advance(600_000);
  }
  await server.untilLogged(/version 1 is no longer resident, because its memory was needed/);
});

Deno.test("a version stays for a write that cannot fit without it either", async () => {
  await using server = await startServer({ workers: 1, flags: NO_EVICTION });
  await writeAll(server, sets(12_000));
  await load(server, 1, 8);
  assert.match(`${await ask(server, "SETRANGE", "long", `${28 * MIB}`, "x")}`, /^-OOM/);
  assert.deepEqual(await residentVersions(server), [1]);
});

Deno.test("a rewrite and a refresh beside a full cache evict no second copy's worth", async () => {
  using folder = new DataDirectory();
  const flags = [...folder.flags("never"), ...FULL_CACHE];
  await using server = await startServer({ workers: 2, flags });
  await load(server, 1, 12);
  await writeAll(server, sets(25_000, "cache"));
  const keyCount = Number(await ask(server, "DBSIZE"));
  assert.equal(await ask(server, "TABLE.ERASE", "users", "IDS", "500"), 1);
  assert.equal(await ask(server, "COMPACT"), "+OK");
  await untilResident(server, [1]);
  await load(server, 2, 12);
  await untilResident(server, [2]);
  assert.equal(await readNight(server, SOME, ROWS), 2);
  assert.ok(Number(await ask(server, "DBSIZE")) > 0.95 * keyCount);
});

Deno.test(
  "a replica with a full cache keeps a version resident like its primary",
  needs("nats-server"),
  async () => {
    await using cluster = await NodeGroup.start();
    const nodes = await cluster.addPair(...FULL_CACHE);
    await writeAll(nodes[0], sets(35_000, "cache"));
    for (const night of [1, 2]) {
      await load(nodes[0], night, 12);
      for (const node of nodes) await untilResident(node, [night]);
      await writeAll(nodes[0], sets(5000, `cache:${night}`));
    }
    assert.ok(await infoNumber(nodes[1], "used_memory") < 34 * MIB);
    assert.doesNotMatch(cluster.output, /keys need its memory/);
  },
);

Deno.test(
  "without FFI, the memory of a dropped version returns too",
  needsLinux("/proc"),
  async () => {
    const env = { MAYFLY_PUBLIC_RUNTIME: "1" };
    await using server = await startServer({ workers: 2, flags: ["--maxmemory", "256mb"], env });
    await load(server, 1, 96);
    assert.deepEqual(await residentVersions(server), [1]);
    await readNight(server, SOME, ROWS);
    const beforeMib = statusMib(server, "RssAnon");
    await ask(server, "TABLE.DROP", "users");
    await until("the memory is returned", () => statusMib(server, "RssAnon") < beforeMib - 80);
  },
);
