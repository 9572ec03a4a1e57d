// suite: long
// A cluster's copies of a table's files: on each node of its group, and once in JetStream.
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { fileNameOf } from "../../../src/table_format/file_format.ts";
import { manifestOf } from "../../support/data/stored_tables.ts";
import { nightOf, statesOf, table, tableFilesIn } from "../../support/data/versioned_tables.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { openStreams } from "../../support/servers/nats_servers.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import type { RunningServer } from "../../support/servers/server.ts";
import {
  flipByte,
  loadOf,
  purgeTables,
  storedIds,
  tableFolderOf,
  untilFiles,
} from "../../support/servers/table_cluster.ts";

const NATS = needs("nats-server");
const ROWS = 10_000;
const SEAL = JSON.stringify({ checksum: 1, key: "0".repeat(32) });
const FIRST_ROW = ["TABLE.GET", "users", "IDS", "1"];
/** Rows of this length give a file of about 21 MB, which is not resident in 16 MiB. */
const LONG_TEXT_BYTES = 2000;

async function servedPathOf(cluster: NodeGroup, node: RunningServer): Promise<string> {
  const { id } = (await manifestOf(node)).versions.find(({ state }) => state === "served")!;
  return `${tableFolderOf(cluster, node).path}/${fileNameOf("users", id)}`;
}

async function restart(
  cluster: NodeGroup,
  node: RunningServer,
  ...flags: string[]
): Promise<RunningServer> {
  if (cluster.nodes.includes(node)) await cluster.kill(node);
  return await cluster.add("--data-dir", cluster.dataDirs.get(node)!, ...flags);
}

Deno.test("the nodes and JetStream repair each other's copies", NATS, async (test) => {
  using folder = new DataDirectory();
  await using cluster = await NodeGroup.start();
  const flags = ["--maxmemory", "16mb"];
  const [primary, first] = await cluster.addPair(...flags);
  let replica = first;
  await table(0, primary, ...loadOf(folder, 1, ROWS, LONG_TEXT_BYTES));

  await test.step("a load ends once the replica has the file, which exceeds its memory", async () => {
    assert.deepEqual(
      tableFilesIn(tableFolderOf(cluster, replica)),
      tableFilesIn(tableFolderOf(cluster, primary)),
    );
    await untilReply(replica, /served,1,.*state,served,resident,0/, "TABLE.INFO", "users");
    assert.equal(await nightOf(replica, ROWS), 1);
    assert.match(`${await ask(replica, "TABLE.INFO", "users")}`, /disk_reads,[1-9]/);
  });

  await test.step("a restart downloads only what is missing", async () => {
    const path = await servedPathOf(cluster, replica);
    const { ino } = Deno.statSync(path);
    await cluster.kill(replica);
    Deno.writeTextFileSync(
      `${tableFolderOf(cluster, replica).path}/table-users-0.tmp`,
      "unfinished",
    );
    await table(0, primary, ...loadOf(folder, 2, ROWS, LONG_TEXT_BYTES));
    replica = await restart(cluster, replica, ...flags);
    assert.equal(await nightOf(replica, ROWS), 2);
    await untilFiles(cluster, 1, [primary, replica], primary);
    assert.equal(Deno.statSync(path).ino, ino);
  });

  await test.step("a damaged page, a damaged footer and a wiped folder are fetched again", async () => {
    const intact = Deno.readFileSync(await servedPathOf(cluster, primary));
    for (const node of [replica, primary]) {
      const path = await servedPathOf(cluster, node);
      flipByte(path, 100);
      assert.equal(await nightOf(node, ROWS), 2);
      await node.untilLogged(/replaced the damaged file/);
      assert.equal(Buffer.compare(Deno.readFileSync(path), intact), 0);
      assert.doesNotMatch(`${await ask(node, "TABLE.INFO", "users")}`, /bad_pages,[1-9]/);
    }
    const path = await servedPathOf(cluster, replica);
    await cluster.kill(replica);
    flipByte(path, intact.length - 30);
    replica = await restart(cluster, replica, ...flags);
    await replica.untilLogged(/replaced the damaged file/);
    await cluster.kill(replica);
    Deno.removeSync(tableFolderOf(cluster, replica).path, { recursive: true });
    replica = await restart(cluster, replica, ...flags);
    assert.equal(await nightOf(replica, ROWS), 2);
    await untilFiles(cluster, 1, [primary, replica], primary);
  });

  await test.step("the nodes upload again what NATS has lost", async () => {
    await purgeTables(cluster);
    await untilFiles(cluster, 1, [primary, replica], primary);
    await cluster.nats.loseStore();
    await untilReply(primary, /^\+OK|MOVED/, "SET", "plain", "1");
    await untilFiles(cluster, 1, [primary, replica], primary);
  });

  await test.step("a snapshot keeps them, and a node with an empty disk serves them alone", async () => {
    assert.equal(await ask(await cluster.primary(), "SAVE"), "+OK");
    for (const node of [...cluster.nodes]) await cluster.kill(node);
    const node = await cluster.primary([await cluster.add(...flags)]);
    await untilReply(node, /^night,2,/, ...FIRST_ROW);
    assert.equal(await nightOf(node, ROWS), 2);
  });
});

Deno.test(
  "a file that is lost everywhere gives errors that clients retry, until a load",
  NATS,
  async () => {
    using folder = new DataDirectory();
    await using cluster = await NodeGroup.start();
    const first = await cluster.primary([await cluster.add()]);
    await table(0, first, ...loadOf(folder, 1, ROWS));
    const path = await servedPathOf(cluster, first);
    await cluster.kill(first);
    await purgeTables(cluster);
    const node = await cluster.primary([await cluster.add()]);
    assert.equal(
      (await fetch(`http://127.0.0.1:${node.httpPort}/readyz`, { method: "HEAD" })).status,
      200,
    );
    assert.equal(await ask(node, "SET", "plain", "1"), "+OK");
    assert.match(`${await ask(node, ...FIRST_ROW)}`, /^-TRYAGAIN .*does not exist/);
    await node.untilLogged(/cannot download the file .*does not have it/);
    assert.match(await table(1, node, "status", "users"), /incomplete/);
    await untilReply(node, /cluster_problem:table 'users': version 1 /, "INFO", "replication");

    // A replica that still has it gives it back.
    await restart(cluster, first);
    await untilReply(node, /^night,1,/, ...FIRST_ROW);
    await untilReply(node, /cluster_problem:none/, "INFO", "replication");
    assert.equal(
      Buffer.compare(Deno.readFileSync(await servedPathOf(cluster, node)), Deno.readFileSync(path)),
      0,
    );

    for (const each of [...cluster.nodes]) await cluster.kill(each);
    await purgeTables(cluster);
    const last = await cluster.primary([await cluster.add()]);
    await table(0, last, ...loadOf(folder, 2, ROWS));
    assert.equal(await nightOf(last, ROWS), 2);
  },
);

Deno.test(
  "a corrupt copy in JetStream is replaced, and the remains of an upload are deleted",
  NATS,
  async () => {
    using folder = new DataDirectory();
    await using cluster = await NodeGroup.start();
    const first = await cluster.primary([await cluster.add()]);
    await table(0, first, ...loadOf(folder, 1, 100));
    const [{ id, bytes }] = (await manifestOf(first)).versions;
    await cluster.kill(first);
    await purgeTables(cluster);
    {
      await using streams = await openStreams(cluster.nats.urls[0]);
      const { subject } = streams.tablePlaceOf(1);
      for (const data of [new Uint8Array(bytes), SEAL]) {
        await streams.connection.request(`${subject}.${id}.a.2`, data);
      }
      await streams.connection.request(`${subject}.${id}.b.9`, "unfinished");
      for (const data of ["", SEAL]) {
        await streams.connection.request(`${subject}.${"0".repeat(16)}.a.2`, data);
      }
    }
    const node = await cluster.primary([await cluster.add()]);
    await node.untilLogged(/was corrupt/);
    assert.match(`${await ask(node, ...FIRST_ROW)}`, /^-TRYAGAIN /);
    await until("the stream is empty", async () => (await storedIds(cluster, 1)).length === 0);
    await restart(cluster, first);
    await untilReply(node, /^night,1,/, ...FIRST_ROW);
  },
);

Deno.test("a load is refused if JetStream or a live node could not hold it", NATS, async (test) => {
  using folder = new DataDirectory();
  await using cluster = await NodeGroup.start({
    other: "accounts { A { jetstream { max_file: 90MB }, users: [{ user: a }] } }\nno_auth_user: a",
  });
  const long = (night: number): string[] => [
    ...loadOf(folder, night, ROWS, LONG_TEXT_BYTES),
    "--force",
  ];

  await test.step("--cluster-max-bytes drops what is older than the rollback, and then refuses", async () => {
    await using cluster = await NodeGroup.start();
    const node = await cluster.primary([await cluster.add("--cluster-max-bytes", "54mb")]);
    await table(0, node, ...long(1));
    for (const night of [2, 3]) await table(0, node, ...loadOf(folder, night, ROWS));
    assert.match(
      await table(0, node, ...long(4)),
      /version 1, which no rollback needs, was dropped/,
    );
    assert.match(
      await table(1, node, ...long(5)),
      /does not fit in JetStream: it needs 19.* --cluster-max-bytes/,
    );
    assert.deepEqual(await statesOf(node), ["2 previous", "3 previous", "4 served"]);
    await untilFiles(cluster, 1, [node], node);
  });

  const primary = await cluster.primary([await cluster.add()]);
  await test.step("a replica's disk", async () => {
    const replica = await cluster.add("--table-disk-limit", "8mb");
    await untilReply(primary, /connected_slaves:1/, "INFO", "replication");
    const refusal = await table(1, primary, ...long(1));
    assert.match(
      refusal,
      new RegExp(`on .*:${replica.port}, the version does not fit on the disk`),
    );
    await untilFiles(cluster, 1, [primary, replica], null);
    await cluster.stop(replica);
  });

  await test.step("the account's quota", async () => {
    for (const night of [1, 2]) await table(0, primary, ...long(night));
    assert.match(await table(1, primary, ...long(3)), /does not fit in JetStream/);
    assert.equal(await nightOf(primary, ROWS), 2);
  });

  await test.step("a replica without the space leaves its reads to the primary", async () => {
    const replica = await cluster.add("--table-disk-limit", "8mb");
    await replica.untilLogged(/cannot download the file .*does not fit on the disk/);
    await table(0, primary, "rollback", "users");
    assert.equal(await nightOf(replica, ROWS), 1);
    assert.deepEqual(await statesOf(replica), ["1 served", "2 rolled back"]);
    await cluster.stop(replica);
  });

  await test.step("a group without the space does not get the table's slot", async () => {
    const second = await cluster.primary([await cluster.add("--cluster-group", "2")]);
    await untilReply(primary, /^\+OK/, "CLUSTER", "GIVE", "2", "14000-14999");
    await primary.untilLogged(/slots cannot move to group 2 with their tables: .*JetStream/);
    assert.equal(await nightOf(second, ROWS), 1);
    assert.equal(await ask(primary, "CLUSTER", "CANCELGIVE"), "+OK");
    await untilFiles(cluster, 2, [second], null);
  });
});

Deno.test(
  "a load that fills NATS fails, frees its chunks, and lets writes resume",
  NATS,
  async () => {
    using folder = new DataDirectory();
    await using cluster = await NodeGroup.start({ jetstream: "max_file_store: 16MB" });
    const [primary, replica] = await cluster.addPair();
    await table(0, primary, ...loadOf(folder, 1, ROWS));
    assert.match(
      await table(1, primary, ...loadOf(folder, 2, ROWS, LONG_TEXT_BYTES)),
      /JetStream is full/,
    );
    await untilReply(primary, /^\+OK/, "SET", "plain", "1");
    await untilFiles(cluster, 1, [primary, replica], primary);
    assert.equal(await nightOf(replica, ROWS), 1);
  },
);

Deno.test(
  "the files of NATS keep neither rows nor the key of a dropped version",
  NATS,
  async () => {
    using folder = new DataDirectory();
    await using cluster = await NodeGroup.start();
    const node = await cluster.primary([await cluster.add()]);
    const isInNats = (text: string): boolean =>
      readdirSync(cluster.nats.directory, { recursive: true, withFileTypes: true })
        .filter(({ name }) => name.endsWith(".blk"))
        .some(({ parentPath, name }) =>
          Deno.readTextFileSync(`${parentPath}/${name}`).includes(text)
        );
    await table(0, node, ...loadOf(folder, 1, 100));
    await using streams = await openStreams(cluster.nats.urls[0]);
    const { chunks, subject } = streams.tablePlaceOf(1);
    const seal = await streams.manager.streams.getMessage(chunks.stream, {
      last_by_subj: `${subject}.>`,
    });
    const { key } = seal!.json<{ key: string }>();
    assert.ok(isInNats(key) && !isInNats("99/1     "));
    // The next version keeps the file of NATS that has the first.
    await table(0, node, ...loadOf(folder, 2, ROWS), "--keep", "1");
    await untilFiles(cluster, 1, [node], node);
    assert.ok(!isInNats(key));
  },
);
