// suite: long
// Backups, exports and imports of a cluster hold whole tables.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { copyFixture } from "../../support/data/fixture_files.ts";
import { imports } from "../../support/data/parquet_files.ts";
import {
  BY_ID,
  nightFile,
  nightOf,
  table,
  tableFilesIn,
} from "../../support/data/versioned_tables.ts";
import { needs } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";
import { tableFolderOf, untilFiles } from "../../support/servers/table_cluster.ts";
import { runHere, type ToolRun } from "../../support/servers/tool_run.ts";

const ROW_COUNT = 6000;

function run(server: RunningServer, ...args: string[]): Promise<ToolRun> {
  return runHere(...args, "-p", `${server.port}`);
}

function load(
  server: RunningServer,
  folder: DataDirectory,
  night: number,
  ...flags: string[]
): Promise<string> {
  return table(0, server, "load", "users", nightFile(folder, night, ROW_COUNT), ...BY_ID, ...flags);
}

/** Starts two groups. The first has the lower half of the slots. */
async function twoGroups(
  cluster: NodeGroup,
  name: string,
  backup?: string,
): Promise<RunningServer[]> {
  const nodes = await Promise.all(["1", "2"].map(async (group) => {
    const seed = backup === undefined ? [] : ["--data-dir", `${backup}/group-${group}`];
    const node = await cluster.add("--cluster-name", name, "--cluster-group", group, ...seed);
    return await cluster.primary([node]);
  }));
  if (backup === undefined) {
    await untilReply(nodes[0], /^\+OK/, "CLUSTER", "GIVE", "2", "8192-16383");
  }
  for (const node of nodes) {
    await untilReply(node, /slots,0-8191,.*slots,8192-16383/, "CLUSTER", "GROUPS");
  }
  await untilReply(nodes[0], /^(?!.*(?:offered|given))/, "CLUSTER", "SLOTSTATES");
  return nodes;
}

async function expectWhole(server: RunningServer, night: number): Promise<void> {
  await table(0, server, "status", "users");
  assert.equal(await nightOf(server, ROW_COUNT), night);
}

Deno.test("copies of a cluster have whole tables", needs("nats-server"), async (test) => {
  using folder = new DataDirectory();
  await using cluster = await NodeGroup.start();
  await using server = await startServer();
  const nodes = await twoGroups(cluster, "source");
  const [source] = nodes;
  const address = `redis://127.0.0.1:${source.port}`;
  const file = `${folder.path}/all.rdb`;
  await load(source, folder, 1);
  await load(source, folder, 2);

  await test.step("a backup restores both versions", async () => {
    assert.equal((await run(source, "cluster", "backup", `${folder.path}/backup`)).error, "");
    const restored = await twoGroups(cluster, "restored", `${folder.path}/backup`);
    await expectWhole(restored[1], 2);
    await table(0, restored[0], "rollback", "users");
    await expectWhole(restored[0], 1);
    await untilFiles(cluster, 2, [restored[1]], restored[1], "restored");

    // The same cluster then takes an export in place of its table.
    await table(0, restored[0], "drop", "users");
    assert.equal((await run(source, "export", file)).error, "");
    await imports(0, restored[0], file);
    await imports(0, restored[0], file, "--verify");
    await expectWhole(restored[1], 2);
    for (const node of restored) await cluster.kill(node);
  });

  await test.step("a server takes the export, and the cluster itself", async () => {
    for (const from of [file, address]) {
      await imports(0, server, from);
      await expectWhole(server, 2);
      await imports(0, server, from, "--verify");
      await table(0, server, "drop", "users");
      assert.equal(await ask(server, "DBSIZE"), 0);
    }
  });

  await test.step("a group's backup is a standalone server's directory with whole tables", async () => {
    assert.equal((await run(source, "cluster", "backup", `${folder.path}/second`)).error, "");
    assert.deepEqual(tableFilesIn({ path: `${folder.path}/second/group-1` }), []);
    assert.match(
      (await runHere("wal", "verify", `${folder.path}/second/group-2`)).stdout,
      /version 2 of the table 'users'.*intact/,
    );
    await using own = await startServer({
      flags: ["--persistence", "on", "--data-dir", `${folder.path}/second/group-2`],
    });
    await expectWhole(own, 2);
  });

  await test.step("a backup of a damaged file fails, and leaves nothing", async () => {
    const { path } = tableFolderOf(cluster, nodes[1]);
    using file = Deno.openSync(`${path}/${tableFilesIn({ path })[0]}`, { write: true });
    file.writeSync(new Uint8Array(64));
    assert.match((await run(source, "cluster", "backup", `${folder.path}/torn`)).error, /damaged/);
    assert.ok(!existsSync(`${folder.path}/torn/group-2`));
  });
});

Deno.test(
  "backups and exports during loads and drops hold whole tables",
  needs("nats-server"),
  async () => {
    using folder = new DataDirectory();
    await using cluster = await NodeGroup.start();
    await using server = await startServer();
    const [source] = await twoGroups(cluster, "source");
    await load(source, folder, 1);
    let isChanging = true;
    const changes = (async (): Promise<void> => {
      for (let night = 2; night < 8; night++) {
        if (night % 3 === 0) await table(0, source, "drop", "users");
        await load(source, folder, night, "--keep", "1", "--rate", "12000");
      }
    })().finally(() => {
      isChanging = false;
    });
    for (let i = 0; isChanging; i++) {
      assert.equal((await run(source, "cluster", "backup", `${folder.path}/${i}`)).error, "");
      assert.equal((await runHere("wal", "verify", `${folder.path}/${i}/group-2`)).error, "");
      await imports(0, server, `redis://127.0.0.1:${source.port}`, "--replace");
    }
    await changes;
  },
);

Deno.test(
  "a cluster from a backup of 0.4.0 takes tables",
  needs("nats-server"),
  async () => {
    using folder = new DataDirectory();
    using backup = new DataDirectory();
    await using cluster = await NodeGroup.start();
    await using source = await startServer();
    await load(source, folder, 1);
    copyFixture("backup-0.4.0", backup.path);
    const target = await cluster.primary([await cluster.add("--data-dir", backup.path)]);
    const address = `redis://127.0.0.1:${source.port}`;
    await imports(0, target, address);
    await expectWhole(target, 1);
  },
);
