// suite: long
// What damaged, lost and pinned files of tables mean for exports, loads, rewrites, elections and reshardings.
import assert from "node:assert/strict";
import { fileNameOf } from "../../../src/table_format/file_format.ts";
import { ids, imports } from "../../support/data/parquet_files.ts";
import { expectNight, exports, manifestOf } from "../../support/data/stored_tables.ts";
import {
  BY_ID,
  nightFile,
  nightOf,
  statesOf,
  table,
  tableFilesIn,
} from "../../support/data/versioned_tables.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";
import {
  flipByte,
  loadOf,
  purgeTables,
  tableFolderOf,
  untilFiles,
} from "../../support/servers/table_cluster.ts";
import { runHere } from "../../support/servers/tool_run.ts";

const NATS = needs("nats-server");
const ROWS = 2000;

async function pathOf(
  server: RunningServer,
  folder: { path: string },
  index: number,
): Promise<string> {
  return `${folder.path}/${fileNameOf("users", (await manifestOf(server)).versions[index].id)}`;
}

Deno.test("export keeps its file, but fails and names a table with a bad page or a lost version", async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  await using server = await startServer({ flags: data.flags("never") });
  const path = `${folder.path}/backup.rdb`;
  await table(0, server, "load", "items", nightFile(folder, 1, 10), ...BY_ID);
  for (const night of [1, 2]) await table(0, server, ...loadOf(folder, night, ROWS));
  await exports(0, server, path);
  flipByte(await pathOf(server, data, 1), 100);
  const text = await exports(1, server, path);
  assert.match(text, /the table 'users' is damaged/);
  assert.doesNotMatch(text, /items/);
  flipByte(await pathOf(server, data, 1), 100);
  Deno.truncateSync(await pathOf(server, data, 0), 10);
  assert.match(await exports(1, server, path), /the table 'users' is damaged/);
  await using restored = await startServer();
  await imports(0, restored, path);
  assert.deepEqual([await statesOf(restored), await nightOf(restored, ROWS)], [["2 served"], 2]);
});

Deno.test("a load that a backup is in the way of drops nothing, and status names the pinned file", async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  const flags = [...data.flags("never"), "--table-disk-limit", "35mb"];
  await using server = await startServer({ flags, workers: 2 });
  const load = (code: number, night: number): Promise<string> =>
    table(code, server, ...loadOf(folder, night, 1000, 10_000));
  for (const night of [1, 2, 3]) await load(0, night);
  {
    // The client reads only the start of a file that exceeds the sockets' buffers.
    using backup = await Deno.connect({ port: server.port });
    await backup.write(new TextEncoder().encode("*1\r\n$4\r\nSYNC\r\n"));
    await server.untilLogged(/copied the keys for a backup/);
    assert.match(await load(1, 4), /does not fit while a backup is running/);
    assert.deepEqual(await statesOf(server), ["1 previous", "2 previous", "3 served"]);
    await table(0, server, "drop", "users", "--version", "1");
    assert.match(await load(1, 4), /does not fit while a backup is running/);
    assert.match(
      await table(0, server, "status"),
      /no version names snapshot-table-users-\w+\.mfs \(9.\d MiB\), which stays because a running backup may need it/,
    );
    assert.doesNotMatch(await table(1, server, "status", "items"), /no version names/);
  }
  await until("the backup's file goes", () => tableFilesIn(data).length === 2);
  await load(0, 4);
  assert.deepEqual(await ask(server, "TABLE.LIST", "FILES"), []);
});

Deno.test("a rewrite takes a damaged page from memory if it can, and otherwise reports it", async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  await using server = await startServer({ flags: data.flags("never") });
  for (const night of [1, 2]) await table(0, server, ...loadOf(folder, night, ROWS));
  assert.equal(await ask(server, "TABLE.ERASE", "users", "IDS", `${ROWS - 1}`), 1);
  for (const index of [0, 1]) flipByte(await pathOf(server, data, index), 100_000);
  assert.equal(await ask(server, "COMPACT"), "+OK");
  await expectNight(server, ["users", 2], 2, ROWS - 1, ROWS);
  await server.untilLogged(/version 1 keeps 1 bad page/);
  assert.match(`${await ask(server, "TABLE.INFO", "users")}`, /bad_pages,1.*bad_pages,0/);
});

Deno.test("an erasure does not copy the primary's damaged page to the replica", NATS, async () => {
  using folder = new DataDirectory();
  await using cluster = await NodeGroup.start();
  const nodes = await cluster.addPair();
  const [primary] = nodes;
  await table(0, primary, ...loadOf(folder, 1, ROWS));
  flipByte(await pathOf(primary, tableFolderOf(cluster, primary), 0), 100);
  assert.equal(await ask(primary, "TABLE.ERASE", "users", "IDS", `${ids(0, ROWS).at(-1)}`), 1);
  assert.equal(await ask(primary, "COMPACT"), "+OK");
  await primary.untilLogged(/replaced the damaged file/);
  await untilFiles(cluster, 1, nodes, primary);
  for (const node of nodes) await expectNight(node, ["users", 1], 1, ROWS - 1, ROWS);
});

Deno.test(
  "a replica that cannot get a served file reports that, and is not chosen as primary",
  NATS,
  async () => {
    using folder = new DataDirectory();
    await using cluster = await NodeGroup.start();
    const first = await cluster.primary([await cluster.add()]);
    await table(0, first, ...loadOf(folder, 1, 1000, 2000));
    const lacking = [
      await cluster.add("--table-disk-limit", "1mb"),
      await cluster.add("--table-disk-limit", "1mb"),
    ];
    const second = await cluster.add();
    await untilFiles(cluster, 1, [second], first);
    for (const node of lacking) {
      await untilReply(
        node,
        /cluster_problem:table 'users': version 1 is served, but .* does not fit/,
        "INFO",
        "replication",
      );
    }
    await untilReply(second, /resident,1/, "TABLE.INFO", "users");
    assert.match(`${await ask(second, "INFO", "replication")}`, /cluster_problem:none/);
    await cluster.kill(first);
    assert.equal(await cluster.primary(), second);
    assert.equal(await nightOf(second, 1000), 1);
  },
);

Deno.test(
  "a resharding that a lost file blocks fails, and names the table and version",
  NATS,
  async () => {
    using folder = new DataDirectory();
    using clock = new ServerClock();
    await using cluster = await NodeGroup.start();
    cluster.clock = clock;
    const first = await cluster.primary([await cluster.add()]);
    await table(0, first, ...loadOf(folder, 1, 100));
    await cluster.kill(first);
    await purgeTables(cluster);
    const node = await cluster.primary([await cluster.add()]);
    await cluster.primary([await cluster.add("--cluster-group", "2")]);
    await node.untilLogged(/cannot download the file/);
    clock.advance(60_000);
    const reshard = (...args: string[]): ReturnType<typeof runHere> =>
      runHere("cluster", ...args, "-p", `${node.port}`);
    await untilReply(node, /^\+OK/, "CLUSTER", "GIVE", "2", "0");
    await untilReply(node, /slots,1-16383/, "CLUSTER", "GROUPS");
    const { code, error } = await reshard("remove-group", "1");
    assert.equal(code, 1);
    assert.match(error, /no node of group 1 has the file of version 1 of the table users/);
    await table(0, node, "drop", "users");
    assert.equal((await reshard("remove-group", "1")).code, 0);
  },
);
