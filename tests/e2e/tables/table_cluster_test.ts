// suite: long
// Versioned tables in a cluster: on any node, with nodes that lag or fail, and while slots move.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { checkLiveTable, loadLiveTable } from "../../support/data/live_columns.ts";
import { ids } from "../../support/data/parquet_files.ts";
import {
  BY_ID,
  namedKeyCount,
  nightFile,
  nightOf,
  table,
  tableKeys,
  untilKeys,
} from "../../support/data/versioned_tables.ts";
import { needs, needsAll, needsUnix } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import type { RunningServer } from "../../support/servers/server.ts";
import { giveSlots, startThreeGroups } from "../../support/servers/table_cluster.ts";

const NATS = needsAll(needs("nats-server"), needsUnix("SIGSTOP"));
const ROWS = 10_000;
const GET = ["TABLE.GET", "users"];

function loadOf(folder: DataDirectory, night: number, rowCount = ROWS, textBytes = 60): string[] {
  return ["load", "users", nightFile(folder, night, rowCount, textBytes), ...BY_ID];
}

async function keyCountOf(nodes: readonly RunningServer[]): Promise<number> {
  return (await Promise.all(nodes.map((node) => tableKeys(node)))).flat().length;
}

/** Reads the table from each node until `work` ends. Returns the nights that each has seen. */
async function whileReading(
  nodes: readonly RunningServer[],
  work: () => Promise<unknown>,
): Promise<number[][]> {
  let isDone = false;
  const readers = Promise.all(nodes.map(async (node) => {
    const nights = new Set<number>();
    do nights.add(await nightOf(node, 1000)); while (!isDone);
    nights.add(await nightOf(node, ROWS));
    return [...nights];
  }));
  const worked = work().finally(() => {
    isDone = true;
  });
  await Promise.allSettled([readers, worked]);
  await worked;
  return await readers;
}

Deno.test("three groups hold a table, and any node serves it", NATS, async (test) => {
  using folder = new DataDirectory();
  await using cluster = await NodeGroup.start();
  const { primaries, replicas } = await startThreeGroups(cluster, "--cluster-forward", "no");
  const [owner, second, third] = primaries;

  await test.step("its pages are spread, and each primary has a switch at once", async () => {
    for (const night of [1, 2, 3]) {
      await table(0, replicas[1], ...loadOf(folder, night));
      for (const node of cluster.nodes) assert.equal(await nightOf(node, ROWS), night);
    }
    for (const node of primaries) assert.ok((await tableKeys(node)).length > 40);
    assert.equal(await keyCountOf(primaries), await namedKeyCount(third));
    await table(0, second, "rollback", "users");
    for (const node of cluster.nodes) {
      assert.deepEqual(
        await ask(node, ...GET, "COLUMNS", "1", "night", "WITHVERSION", "IDS", "1", "-1"),
        [[["night", "2"], null], 2],
      );
      assert.equal(
        `${await ask(node, ...GET, "VERSION", "3", "IDS", "7")}`.trim(),
        "night,3,text,7/3",
      );
      assert.deepEqual(await ask(node, "TABLE.LIST"), ["users"]);
    }
    await table(0, third, "verify", "users", nightFile(folder, 2, ROWS, 60));
  });

  await test.step("a replica serves it at every consistency level", async () => {
    for (const level of ["ONE", "ALL", "STRONG"]) {
      using client = await connect(replicas[1].port);
      await client.command("CLIENT", "CONSISTENCY", level);
      assert.match(`${plain(await client.command(...GET, "IDS", "1"))}`, /^night,2,/, level);
    }
  });

  await test.step("a frozen replica serves the new version when it wakes", async () => {
    for (const { pid } of replicas) Deno.kill(pid, "SIGSTOP");
    await table(0, owner, ...loadOf(folder, 4)).finally(() => {
      for (const { pid } of replicas) Deno.kill(pid, "SIGCONT");
    });
    for (const node of replicas) assert.equal(await nightOf(node, ROWS), 4);
  });

  await test.step("an erasure reaches each group, and the caches of the name's group", async () => {
    using cache = await connect(replicas[0].port);
    await untilReply(replicas[0], /"served":4,/, "GET", "mayfly-table:users:{users}");
    await cache.pipeline([["HELLO", "3"], ["CLIENT", "TRACKING", "ON"], [...GET, "IDS", "1"]]);
    const erased = ids(ROWS - 300, ROWS + 5).map(String);
    assert.match(
      `${await ask(owner, "TABLE.ERASE", "users", "IDS", ...erased, "x")}`,
      /no integer/,
    );
    assert.equal(await ask(owner, "TABLE.ERASE", "users", "IDS", ...erased), 300);
    assert.deepEqual(plain(await cache.reply()), ["invalidate", ["users"]]);
    assert.equal((await table(0, second, "status")).match(/9700 rows/g)!.length, 2);
    await table(0, third, "verify", "users", nightFile(folder, 4, ROWS - 300, 60));
    using other = await connect(second.port);
    const replies = await other.pipeline([
      ["HELLO", "3"],
      ["CLIENT", "TRACKING", "ON"],
      [...GET, "IDS", "1"],
    ]);
    assert.match(`${plain(replies[2])}`, /^-MOVED /);
  });

  await test.step("transactions, scripts, joint switches and parts are refused", async () => {
    using client = await connect(owner.port);
    const replies = await client.pipeline([
      ["MULTI"],
      [...GET, "IDS", "1"],
      ["EXEC"],
      ["EVAL", "return redis.call('TABLE.GET', 'users', 'IDS', 1)", "1", "users"],
    ]);
    for (const reply of replies.slice(2)) assert.match(`${plain(reply)}`, /in several groups/);
    await table(0, owner, "load", "items", nightFile(folder, 1, 5), ...BY_ID);
    assert.match(await table(1, owner, "switch", "users", "items"), /one after the other/);
    assert.match(`${await ask(owner, "TABLE._SHARD", "FIT", "1", "1")}`, /only for the nodes/);
    assert.match(`${await ask(third, "TABLE.GET", "none", "IDS", "1")}`, /no such table 'none'/);
    assert.match(`${await ask(third, ...GET, "VERSION", "9", "IDS", "1")}`, /has no version 9/);
  });

  await test.step("a version must fit in each group", async () => {
    await ask(third, "CONFIG", "SET", "maxmemory", "16mb");
    const refusal = await table(1, owner, ...loadOf(folder, 5, ROWS, 5000), "--force");
    await ask(third, "CONFIG", "SET", "maxmemory", "128mb");
    assert.match(refusal, /does not fit in group 3/);
  });

  await test.step("long rows arrive in several steps", async () => {
    await table(0, owner, "load", "wide", nightFile(folder, 1, 120, 100_000), ...BY_ID);
    const rows = await ask(second, "TABLE.GET", "wide", "IDS", ...ids(0, 121).map(String));
    const expected = ids(0, 120).map((id) => ["night", "1", "text", `${id}/1`.padEnd(100_000)]);
    assert.ok(JSON.stringify(rows) === JSON.stringify([...expected, null]));
  });

  await test.step("a lost page is an error on every node, and stops a switch", async () => {
    for (const key of await tableKeys(third)) await ask(third, "DEL", key);
    for (const node of cluster.nodes) await assert.rejects(nightOf(node, ROWS), /is missing/);
    assert.match(await table(1, second, "status", "users"), /is incomplete/);
    assert.match(await table(1, second, "rollback", "users"), /is incomplete/);
  });

  await test.step("a drop frees each group, also of a running load's pages", async () => {
    const count = Number(await ask(third, "DBSIZE"));
    const loading = table(1, owner, ...loadOf(folder, 6, 5 * ROWS), "--rate", "2000");
    await untilKeys(third, count + 2);
    await table(0, second, "drop", "users");
    assert.match(await loading, /was dropped/);
    assert.equal(await keyCountOf(primaries), 0);
    for (const node of cluster.nodes) await assert.rejects(nightOf(node, 1), /no such table/);
  });
});

Deno.test("readers see whole versions while slots move and a primary fails", NATS, async () => {
  using folder = new DataDirectory();
  await using cluster = await NodeGroup.start();
  const [first, replica] = await cluster.addPair();
  await table(0, first, ...loadOf(folder, 1));
  const [second, standby] = await cluster.addPair("--cluster-group", "2");
  const slowly = (night: number) => table(0, replica, ...loadOf(folder, night), "--rate", "4000");
  // The manifest moves too.
  const moving = await whileReading(
    [first, replica],
    () => Promise.all([slowly(2), giveSlots(cluster, first, 2, "8192-16383")]),
  );
  for (const nights of moving) assert.equal(nights.at(-1), 2);
  await untilReply(standby, /master_link_status:up/, "INFO", "replication");
  const failing = await whileReading([first, standby], async () => {
    const count = Number(await ask(first, "DBSIZE"));
    await Promise.all([slowly(3), untilKeys(first, count - 40).then(() => cluster.kill(second))]);
  });
  for (const nights of failing) assert.equal(nights.at(-1), 3);
  await table(0, first, "verify", "users", nightFile(folder, 3, ROWS, 60));
  await table(0, first, "verify", "users", nightFile(folder, 2, ROWS, 60), "--version", "2");
});

Deno.test("live columns are the same on a replica, and from several groups", NATS, async () => {
  using folder = new DataDirectory();
  await using cluster = await NodeGroup.start();
  const [first, replica] = await cluster.addPair();
  await loadLiveTable(first, folder);
  await untilReply(replica, /0\.75/, "HGET", "user:8", "spend");
  await checkLiveTable(replica);
  await cluster.primary([await cluster.add("--cluster-group", "2")]);
  await giveSlots(cluster, first, 2, "0-8191");
  for (const node of cluster.nodes) await checkLiveTable(node);
  await ask(first, "ACL", "SETUSER", "default", "resetkeys", "~users");
  for (const node of cluster.nodes) {
    assert.match(`${await ask(node, ...GET, "IDS", "1")}`, /^-NOPERM/);
  }
});

Deno.test("a change waits for QUORUM although the default is ONE", NATS, async () => {
  using folder = new DataDirectory();
  await using cluster = await NodeGroup.start();
  const [primary, replica] = await cluster.addPair("--consistency", "one");
  for (const night of [1, 2]) await table(0, replica, ...loadOf(folder, night));
  using switcher = await connect(primary.port);
  let isAnswered = false;
  const [switching] = await cluster.nats.whileSuspended(async () => {
    const reply = switcher.command("TABLE.SWITCH", "users", "1").finally(() => {
      isAnswered = true;
    });
    await untilReply(primary, /^night,1,/, ...GET, "IDS", "1");
    assert.equal(await ask(primary, "SET", "other", "1"), "+OK");
    assert.ok(!isAnswered);
    return [reply];
  });
  assert.equal(plain(await switching), "+OK");
  await ask(primary, "TABLE.ERASE", "users", "IDS", `${ROWS - 1}`);
  await cluster.kill(primary);
  await cluster.primary();
  await table(0, replica, "verify", "users", nightFile(folder, 1, ROWS - 1, 60));
});
