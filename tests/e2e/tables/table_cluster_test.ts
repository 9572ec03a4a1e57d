// suite: long
// Versioned tables in a cluster: on any node, with nodes that lag or fail, and while slots move.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { checkLiveTable, loadLiveTable } from "../../support/data/live_columns.ts";
import { ids } from "../../support/data/parquet_files.ts";
import {
  BY_ID,
  loadColumns,
  nightFile,
  nightOf,
  statesOf,
  table,
  untilWriting,
} from "../../support/data/versioned_tables.ts";
import { needs, needsAll, needsUnix } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import type { RunningServer } from "../../support/servers/server.ts";
import {
  giveSlots,
  loadOf,
  startThreeGroups,
  untilFiles,
} from "../../support/servers/table_cluster.ts";
import { runHere } from "../../support/servers/tool_run.ts";

const NATS = needsAll(needs("nats-server"), needsUnix("SIGSTOP"));
const ROWS = 10_000;
const GET = ["TABLE.GET", "users"];

function untilNight(node: RunningServer, night: number): Promise<unknown> {
  return untilReply(node, new RegExp(`^night,${night},`), ...GET, "IDS", "1");
}

async function readCountOf(node: RunningServer): Promise<number> {
  return Number(
    /cmdstat_table\.get:calls=(\d+)/.exec(`${await ask(node, "INFO", "commandstats")}`)?.[1] ?? 0,
  );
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
    nights.add(await nightOf(node, ROWS - 1));
    return [...nights];
  }));
  const worked = work().finally(() => {
    isDone = true;
  });
  await Promise.allSettled([readers, worked]);
  await worked;
  return await readers;
}

Deno.test("a table lives in one of three groups, and any node serves it", NATS, async (test) => {
  using folder = new DataDirectory();
  await using cluster = await NodeGroup.start();
  const { primaries, replicas } = await startThreeGroups(cluster, "--cluster-forward", "no");
  const [owner, second, third] = primaries;

  await test.step("only its group has its files, and each primary has a switch at once", async () => {
    for (const night of [1, 2, 3, 4]) {
      await table(0, replicas[1], ...loadOf(folder, night, ROWS));
      for (const node of primaries) assert.equal(await nightOf(node, ROWS), night);
    }
    assert.deepEqual(await statesOf(third), ["2 previous", "3 previous", "4 served"]);
    await untilFiles(cluster, 1, [owner, replicas[0]], owner);
    await untilFiles(cluster, 2, [second, replicas[1]], null);
    const { stdout } = await runHere("cluster", "status", "-p", `${third.port}`);
    assert.match(
      stdout,
      /^group 1:[^]*\n {2}table users: 3 versions, [\d.]+ MiB\ngroup 2:(?![^]*table)/,
    );
    for (const _ of [3, 2]) await table(0, second, "rollback", "users");
    await untilNight(replicas[0], 2);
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
    const others = {
      id: ids(ROWS, 2 * ROWS),
      night: new Float32Array(ROWS),
      text: ids(0, ROWS).map(String),
    };
    assert.match(
      await loadColumns(1, third, folder, others),
      /lacks about 100 % of the served keys/,
    );
  });

  await test.step("a replica reads its own copy, which is resident", async () => {
    await untilReply(replicas[0], /state,served,resident,1/, "TABLE.INFO", "users");
    const count = await readCountOf(owner);
    assert.equal(await nightOf(replicas[0], ROWS), 2);
    assert.equal(await readCountOf(owner), count);
    assert.equal(await nightOf(second, ROWS), 2);
    assert.equal(await readCountOf(owner), count + 1);
  });

  await test.step("a replica serves it at every consistency level", async () => {
    for (const [level, node] of ["ONE", "ALL", "STRONG"].flatMap((it) =>
      replicas.map((node) => [it, node] as const)
    )) {
      using client = await connect(node.port);
      await client.command("CLIENT", "CONSISTENCY", level);
      assert.match(`${plain(await client.command(...GET, "IDS", "1"))}`, /^night,2,/, level);
      assert.deepEqual(plain(await client.command("TABLE.LIST")), ["users"]);
    }
  });

  await test.step("a load does not wait for a frozen replica, which later gets the version", async () => {
    for (const { pid } of replicas) Deno.kill(pid, "SIGSTOP");
    await table(0, owner, ...loadOf(folder, 4, ROWS), "--keep", "2").finally(() => {
      for (const { pid } of replicas) Deno.kill(pid, "SIGCONT");
    });
    for (const node of replicas) {
      await untilReply(node, /^night,4,/, ...GET, "IDS", "1");
      assert.equal(await nightOf(node, ROWS), 4);
    }
    await untilFiles(cluster, 1, [owner, replicas[0]], owner);
  });

  await test.step("an erasure reaches the caches, each disk and JetStream", async () => {
    using cache = await connect(replicas[0].port);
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
    assert.equal(await ask(owner, "COMPACT"), "+OK");
    assert.doesNotMatch(`${await ask(owner, "TABLE.INFO", "users")}`, /rewrite_pending,1/);
    await untilFiles(cluster, 1, [owner, replicas[0]], owner);
    assert.deepEqual(await ask(replicas[0], ...GET, "IDS", `${ROWS - 1}`), [null]);
  });

  await test.step("transactions and scripts read it in its slot, and joint switches are refused", async () => {
    using client = await connect(owner.port);
    const replies = await client.pipeline([
      ["MULTI"],
      [...GET, "IDS", "1"],
      ["EXEC"],
      ["EVAL", "return redis.call('TABLE.GET', 'users', 'IDS', 1)", "1", "users"],
    ]);
    for (const reply of replies.slice(2)) assert.match(`${plain(reply)}`, /^night,4,/);
    await table(0, owner, "load", "items", nightFile(folder, 1, 5), ...BY_ID);
    assert.match(await table(1, owner, "switch", "users", "items"), /one after the other/);
    assert.match(
      `${await ask(owner, "EVAL", "return redis.call('TABLE.LIST')", "0")}`,
      /in several groups/,
    );
    assert.match(`${await ask(third, "TABLE.GET", "none", "IDS", "1")}`, /no such table 'none'/);
    assert.match(`${await ask(third, ...GET, "VERSION", "9", "IDS", "1")}`, /has no version 9/);
  });

  await test.step("a long reply is forwarded whole", async () => {
    await table(0, owner, "load", "wide", nightFile(folder, 1, 120, 100_000), ...BY_ID);
    const expected = ids(0, 120).map((id) => ["night", "1", "text", `${id}/1`.padEnd(100_000)]);
    for (const node of primaries) {
      const rows = await ask(node, "TABLE.GET", "wide", "IDS", ...ids(0, 121).map(String));
      assert.ok(JSON.stringify(rows) === JSON.stringify([...expected, null]));
    }
  });

  await test.step("a drop frees the disks and JetStream, also of a running load", async () => {
    for (const name of ["items", "wide"]) await table(0, owner, "drop", name);
    const loading = table(1, owner, ...loadOf(folder, 6, 5 * ROWS), "--rate", "2000", "--force");
    await untilWriting(third);
    await table(0, second, "drop", "users");
    assert.match(await loading, /was dropped/);
    await untilFiles(cluster, 1, [owner, replicas[0]], null);
    for (const node of cluster.nodes) await assert.rejects(nightOf(node, 1), /no such table/);
  });
});

Deno.test(
  "a table is served and loaded while its slot moves and its primary fails",
  NATS,
  async () => {
    using folder = new DataDirectory();
    await using cluster = await NodeGroup.start();
    const [first, replica] = await cluster.addPair();
    await table(0, first, ...loadOf(folder, 1, ROWS));
    await ask(first, "TABLE.ERASE", "users", "IDS", `${ROWS - 1}`);
    const [second, standby] = await cluster.addPair("--cluster-group", "2");
    const slowly = (night: number) =>
      table(0, replica, ...loadOf(folder, night, ROWS), "--rate", "3000");
    const moving = await whileReading(
      [first, replica, second, standby],
      () =>
        Promise.all([
          slowly(2),
          untilWriting(first).then(() => giveSlots(cluster, first, 2, "8192-16383")),
        ]),
    );
    for (const nights of moving) assert.ok(nights.every((night) => night <= 2));
    await untilFiles(cluster, 2, [second, standby], second);
    await untilFiles(cluster, 1, [first, replica], null);
    await untilReply(standby, /master_link_status:up/, "INFO", "replication");
    const failing = await whileReading(
      [first, standby],
      () => Promise.all([slowly(3), untilWriting(second).then(() => cluster.kill(second))]),
    );
    for (const nights of failing) assert.equal(nights.at(-1), 3);
    await table(0, first, "verify", "users", nightFile(folder, 3, ROWS, 60));
    await table(0, first, "verify", "users", nightFile(folder, 2, ROWS, 60), "--version", "2");
    await table(0, first, "verify", "users", nightFile(folder, 1, ROWS - 1, 60), "--version", "1");
    await untilFiles(cluster, 2, [standby], standby);
  },
);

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
  const script = ["EVAL", "return redis.call('TABLE.GET', 'users', 'IDS', 1)", "1", "users"];
  assert.match(`${await ask(first, ...script)}`, /live columns are in several groups/);
  await ask(first, "ACL", "SETUSER", "default", "resetkeys", "~users");
  for (const node of cluster.nodes) {
    assert.match(`${await ask(node, ...GET, "IDS", "1")}`, /^-NOPERM/);
  }
});

Deno.test("a change waits for QUORUM although the default is ONE", NATS, async () => {
  using folder = new DataDirectory();
  await using cluster = await NodeGroup.start();
  const [primary, replica] = await cluster.addPair("--consistency", "one");
  for (const night of [1, 2]) await table(0, replica, ...loadOf(folder, night, ROWS));
  using switcher = await connect(primary.port);
  let isAnswered = false;
  const [switching] = await cluster.nats.whileSuspended(async () => {
    // Outside a transaction, a switch would first ask the replica.
    const reply = switcher.pipeline([["MULTI"], ["TABLE.SWITCH", "users", "1"], ["EXEC"]]).finally(
      () => {
        isAnswered = true;
      },
    );
    await untilNight(primary, 1);
    assert.equal(await ask(primary, "SET", "other", "1"), "+OK");
    assert.ok(!isAnswered);
    return [reply];
  });
  assert.deepEqual(plain((await switching)[2]), ["+OK"]);
  await ask(primary, "TABLE.ERASE", "users", "IDS", `${ROWS - 1}`);
  await cluster.kill(primary);
  await cluster.primary();
  await table(0, replica, "verify", "users", nightFile(folder, 1, ROWS - 1, 60));
});
