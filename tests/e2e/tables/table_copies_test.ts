// suite: long
// Backups, exports and imports of a cluster hold whole tables, or fail.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { slotOf } from "../../../src/bytes/slots.ts";
import { ServerBackup } from "../../../src/cli/transfer/server_backup.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { copyFixture } from "../../support/data/fixture_files.ts";
import { imports } from "../../support/data/parquet_files.ts";
import {
  BY_ID,
  nightFile,
  nightOf,
  table,
  tableKeys,
} from "../../support/data/versioned_tables.ts";
import { needs } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { runMayfly, type RunningServer, startServer } from "../../support/servers/server.ts";
import { runHere, type ToolRun } from "../../support/servers/tool_run.ts";

const ROW_COUNT = 6000;
const PARTIAL = /copy of the table .*(?:lacks|of no version)/;
const NO_TABLE = /no such table/;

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

/** Returns the strings in a group's backup. A server on it would take its part of a table for a damaged one. */
async function stringsOfGroup(path: string): Promise<Map<string, string | Uint8Array>> {
  const { stdout } = await runMayfly(["wal", "dump", path]);
  const strings = new Map<string, string | Uint8Array>();
  for (const line of stdout.split("\n").filter(Boolean)) {
    const { effect, key, value } = JSON.parse(line);
    if (effect === "remove") strings.delete(key);
    if (effect === "put") {
      strings.set(key, value.base64 ? Uint8Array.fromBase64(value.base64) : value);
    }
  }
  return strings;
}

/** Runs a tool that reads the groups in turn, and changes the table after the first one's file. */
async function betweenGroups<Result>(
  change: () => Promise<unknown>,
  tool: () => Promise<Result>,
): Promise<Result> {
  const { receive } = ServerBackup;
  ServerBackup.receive = async (...args: Parameters<typeof receive>): Promise<ServerBackup> => {
    ServerBackup.receive = receive;
    const backup = await receive.apply(ServerBackup, args);
    await change();
    return backup;
  };
  try {
    return await tool();
  } finally {
    ServerBackup.receive = receive;
  }
}

Deno.test("copies of a cluster have whole tables, or fail", needs("nats-server"), async (test) => {
  using folder = new DataDirectory();
  await using cluster = await NodeGroup.start();
  await using server = await startServer();
  const nodes = await twoGroups(cluster, "source");
  const [source] = nodes;
  const address = `redis://127.0.0.1:${source.port}`;
  const file = `${folder.path}/all.rdb`;
  await load(source, folder, 1);
  await load(source, folder, 2);
  for (const node of nodes) assert.ok((await tableKeys(node)).length > 4);

  await test.step("a backup restores both versions", async () => {
    assert.equal((await run(source, "cluster", "backup", `${folder.path}/backup`)).error, "");
    const restored = await twoGroups(cluster, "restored", `${folder.path}/backup`);
    await expectWhole(restored[1], 2);
    await table(0, restored[0], "rollback", "users");
    await expectWhole(restored[0], 1);

    // The same cluster then takes an export in place of its table.
    await table(0, restored[0], "drop", "users");
    assert.equal((await run(source, "export", file)).error, "");
    await imports(0, restored[0], file);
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

  await test.step("a switch or an erasure between two groups leaves a whole table", async () => {
    const change = async (): Promise<void> => {
      await table(0, source, "rollback", "users");
      const owner = nodes[slotOf(new TextEncoder().encode("users")) >> 13];
      const erased = Array.from({ length: 100 }, (_, i) => `${ROW_COUNT - 1 - i}`);
      assert.equal(await ask(owner, "TABLE.ERASE", "users", "IDS", ...erased), 100);
    };
    await betweenGroups(change, () => imports(0, server, address));
    await table(0, server, "status", "users");
    assert.ok([1, 2].includes(await nightOf(server, ROW_COUNT - 100)));
    await table(0, server, "drop", "users");
  });

  await test.step("a load or a drop between two groups fails the copy", async () => {
    await load(server, folder, 9);
    const changes = [
      () => load(source, folder, 3, "--keep", "1"),
      () => table(0, source, "drop", "users"),
    ];
    const kept = Deno.readFileSync(file);
    for (const change of changes) {
      assert.match((await betweenGroups(change, () => run(source, "export", file))).error, PARTIAL);
      assert.deepEqual(Deno.readFileSync(file), kept);
      await load(source, folder, 4);
      assert.match(
        await betweenGroups(change, () => imports(1, server, address, "--replace")),
        PARTIAL,
      );
      assert.equal(await nightOf(server, ROW_COUNT), 9);
    }
  });

  await test.step("a backup that lacks a page fails, and leaves nothing", async () => {
    await load(source, folder, 5);
    await ask(nodes[1], "DEL", (await tableKeys(nodes[1])).find((key) => !key.endsWith("}"))!);
    assert.match((await run(source, "cluster", "backup", `${folder.path}/torn`)).error, PARTIAL);
    assert.ok(!existsSync(`${folder.path}/torn/group-1`));
  });

  await test.step("one node's export may have a part, which an import does not serve", async () => {
    await ask(server, "FLUSHALL");
    for (const node of nodes) {
      assert.equal((await run(node, "export", file, "--node-only")).error, "");
      assert.match(await imports(1, server, file), PARTIAL);
    }
    assert.match(`${await ask(server, "TABLE.INFO", "users")}`, NO_TABLE);
  });
});

Deno.test("backups during loads and drops restore whole tables", needs("nats-server"), async () => {
  using folder = new DataDirectory();
  await using cluster = await NodeGroup.start();
  const [source] = await twoGroups(cluster, "source");
  await load(source, folder, 1);
  let isChanging = true;
  const changes = (async (): Promise<void> => {
    for (let night = 2; night < 8; night++) {
      if (night % 3 === 0) await table(0, source, "drop", "users");
      await load(source, folder, night, "--keep", "1", "--rate", "6000");
    }
  })().finally(() => {
    isChanging = false;
  });
  const backups: string[] = [];
  for (let i = 0; isChanging && i < 12; i++) {
    const { error } = await run(source, "cluster", "backup", `${folder.path}/${i}`);
    if (error === "") backups.push(`${folder.path}/${i}`);
    else assert.match(error, PARTIAL);
  }
  await changes;
  await using server = await startServer();
  for (const backup of backups) {
    // A server that has the keys of both groups reads the table as the restored cluster would.
    const parts = await Promise.all(
      [1, 2].map((group) => stringsOfGroup(`${backup}/group-${group}`)),
    );
    using client = await connect(server.port);
    const strings = parts.flatMap((part) => [...part]).map((pair) => ["SET", ...pair]);
    const transaction = [["MULTI"], ["FLUSHALL"], ...strings, ["TABLE.INFO", "users"], ["EXEC"]];
    const replies = await client.pipeline(transaction);
    assert.doesNotMatch(`${plain(replies.at(-1)!)}`, /bad_pages,[1-9]|missing/);
  }
});

Deno.test(
  "an import serves no table that a cluster has not taken whole",
  needs("nats-server"),
  async () => {
    using folder = new DataDirectory();
    await using cluster = await NodeGroup.start();
    await using source = await startServer();
    const target = await cluster.primary([await cluster.add()]);
    await load(source, folder, 2);
    await load(target, folder, 1);
    await ask(target, "ACL", "SETUSER", "default", "resetkeys", "~*[^1]");
    const text = await imports(1, target, `redis://127.0.0.1:${source.port}`, "--replace");
    assert.match(text, /keys of the table were skipped, so it is not served/);
    await expectWhole(target, 1);
  },
);

Deno.test(
  "an import puts no table into a cluster below its level",
  needs("nats-server"),
  async () => {
    using folder = new DataDirectory();
    using backup = new DataDirectory();
    await using cluster = await NodeGroup.start();
    await using source = await startServer();
    await load(source, folder, 1);
    await ask(source, "SET", "plain", "1");
    copyFixture("backup-0.4.0", backup.path);
    const target = await cluster.primary([await cluster.add("--data-dir", backup.path)]);
    const address = `redis://127.0.0.1:${source.port}`;
    assert.match(await imports(1, target, address), /tables need format level 7.*set-format 7/);
    assert.deepEqual([await tableKeys(target), await ask(target, "GET", "plain")], [[], "1"]);
    assert.equal((await run(target, "cluster", "set-format", "7")).error, "");
    await imports(0, target, address);
    await expectWhole(target, 1);
  },
);
