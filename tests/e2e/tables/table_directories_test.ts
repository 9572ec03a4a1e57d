// suite: long
// Copies of a data directory with tables: the manual's `cp`, the WAL's tools, and a cluster's seed.
import assert from "node:assert/strict";
import { connect } from "../../support/clients/resp_client.ts";
import { expectNight, manifestOf } from "../../support/data/stored_tables.ts";
import {
  BY_ID,
  nightFile,
  nightOf,
  statesOf,
  table,
  tableFilesIn,
} from "../../support/data/versioned_tables.ts";
import { needs, needsUnix } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup } from "../../support/servers/node_group.ts";
import { ROOT } from "../../support/servers/serve_task.ts";
import { runMayfly, type RunningServer, startServer } from "../../support/servers/server.ts";
import { untilFiles } from "../../support/servers/table_cluster.ts";
import { runHere } from "../../support/servers/tool_run.ts";

const ROW_COUNT = 2000;
const EXIT_TORN = 3;
const EXIT_CORRUPT = 4;

type Folder = { readonly path: string };

function start({ path }: Folder): Promise<RunningServer> {
  return startServer({ flags: ["--persistence", "on", "--data-dir", path, "--fsync", "never"] });
}

function load(
  server: RunningServer,
  folder: Folder,
  night: number,
  ...flags: string[]
): Promise<string> {
  return table(0, server, "load", "users", nightFile(folder, night, ROW_COUNT), ...BY_ID, ...flags);
}

/** Leaves a stopped server's directory with two versions. Returns their files' names. */
async function fill(data: Folder): Promise<string[]> {
  using folder = new DataDirectory();
  await using server = await start(data);
  await table(0, server, "load", "flushed", nightFile(folder, 1, 10), ...BY_ID, "--db", "1");
  await load(server, folder, 1);
  await ask(server, "SAVE");
  await load(server, folder, 2);
  using client = await connect(server.port);
  await client.pipeline([["SELECT", "1"], ["FLUSHDB"]]);
  await until("the flushed table's file is deleted", () => tableFilesIn(data).length === 2);
  return (await manifestOf(server)).versions.map(({ id }) => `snapshot-table-users-${id}.mfs`);
}

/** Runs the commands of the manual's online backup, and `between` after each. Returns the exit code of `wal verify`. */
async function copyAsInManual(
  root: Folder,
  between: (step: number) => Promise<unknown>,
): Promise<number> {
  const commands = Deno.readTextFileSync(`${ROOT}/docs/durability.md`).match(
    /^cp .*data\/snapshot-[t0].*$/gm,
  )!;
  assert.equal(commands.length, 3);
  Deno.mkdirSync(`${root.path}/backup`);
  for (const [step, command] of commands.entries()) {
    await new Deno.Command("sh", { args: ["-c", command], cwd: root.path }).output();
    await between(step);
  }
  return (await runHere("wal", "verify", `${root.path}/backup`)).code;
}

Deno.test(
  "the manual's backup survives loads, erasures and snapshots",
  needsUnix("cp"),
  async () => {
    using root = new DataDirectory();
    const backup = { path: `${root.path}/backup` };
    await using server = await start({ path: `${root.path}/data` });
    let night = 1;
    await load(server, root, night, "--keep", "2");
    await ask(server, "SAVE");
    // The WAL's copy names a file that the first step has missed, and one that is gone by the last.
    const code = await copyAsInManual(root, async () => {
      night++;
      await load(server, root, night);
      await ask(server, "TABLE.ERASE", "users", "IDS", `${ROW_COUNT - 1}`);
      await ask(server, "SAVE");
    });
    assert.equal(code, 0);
    {
      await using restored = await start(backup);
      assert.deepEqual(await statesOf(restored), ["1 previous", "2 served"]);
      for (const n of [1, 2]) {
        await expectNight(restored, ["users", n], n, ROW_COUNT - 1, ROW_COUNT);
      }
    }

    let isCopying = true;
    const changes = (async (): Promise<void> => {
      while (isCopying) {
        night++;
        await load(server, root, night);
        await ask(server, "TABLE.ERASE", "users", "IDS", `${ROW_COUNT - 1}`);
        await ask(server, "SAVE");
      }
    })();
    try {
      for (let goodCount = 0; goodCount < 3;) {
        Deno.removeSync(backup.path, { recursive: true });
        const code = await copyAsInManual(root, () => Promise.resolve());
        if (code !== 0 && code !== EXIT_TORN) continue;
        goodCount++;
        await using restored = await start(backup);
        for (const { number } of (await manifestOf(restored)).versions) {
          await expectNight(restored, ["users", number], number, ROW_COUNT - 1);
        }
      }
    } finally {
      isCopying = false;
      await changes;
    }
  },
);

Deno.test("wal verify checks the tables' files, and wal repair keeps what is left", async () => {
  using data = new DataDirectory();
  using repaired = new DataDirectory();
  const [older, served] = await fill(data);
  const stray = "snapshot-table-users-0123456789abcdef.mfs";
  Deno.writeTextFileSync(`${data.path}/${stray}`, "");
  const expectVerdict = async (code: number, pattern: RegExp): Promise<void> => {
    for (const flags of [[], ["--no-load"]]) {
      const run = await runHere("wal", "verify", data.path, ...flags);
      assert.equal(run.code, code, run.error);
      assert.match(run.stdout, pattern);
    }
  };
  await expectVerdict(
    0,
    /version 2 of the table 'users', 2000 rows, \d+ bytes; intact\n.*cdef.mfs: not needed/,
  );
  assert.ok(tableFilesIn(data).includes(stray));
  const bytes = Deno.readFileSync(`${data.path}/${older}`);
  Deno.writeFileSync(`${data.path}/${older}`, bytes.with(5000, bytes[5000] ^ 1));
  await expectVerdict(EXIT_CORRUPT, /version 1 .*; 1 damaged page/);
  Deno.writeFileSync(`${data.path}/${older}`, bytes.subarray(0, -1));
  await expectVerdict(EXIT_CORRUPT, /version 1 .* truncated/);
  Deno.removeSync(`${data.path}/${older}`);
  await expectVerdict(EXIT_CORRUPT, /version 1 of the table 'users'; missing/);

  const { stdout } = await runHere("wal", "repair", data.path, repaired.path);
  assert.match(
    stdout,
    /^skipped: snapshot-table-.* version 1 of the table 'users'; missing\n[^\n]*\n$/,
  );
  assert.deepEqual(tableFilesIn(repaired), [served]);
  await using server = await start(repaired);
  assert.equal(await nightOf(server, ROW_COUNT), 2);
});

Deno.test("wal dump and load say that the tables' files must be copied", async () => {
  using data = new DataDirectory();
  using loaded = new DataDirectory();
  const fileNames = await fill(data);
  const dump = await runMayfly(["wal", "dump", data.path]);
  assert.match(dump.stderr, /lacks their rows: keep .*snapshot-table-\*\.mfs/);
  Deno.writeTextFileSync(`${data.path}/lines`, dump.stdout);
  const { warnings } = await runHere("wal", "load", `${data.path}/lines`, loaded.path);
  assert.match(warnings.join(), /copy snapshot-table-\*\.mfs into it/);
  for (const name of fileNames) Deno.copyFileSync(`${data.path}/${name}`, `${loaded.path}/${name}`);
  await using server = await start(loaded);
  assert.equal(await nightOf(server, ROW_COUNT), 2);
});

Deno.test(
  "a standalone server's tables come along into a cluster",
  needs("nats-server"),
  async () => {
    using data = new DataDirectory();
    using folder = new DataDirectory();
    await using cluster = await NodeGroup.start();
    const fileNames = await fill(data);
    const node = await cluster.primary([await cluster.add("--data-dir", data.path)]);
    const replica = await cluster.add();
    for (const each of [node, replica]) await expectNight(each, ["users", 2], 2, ROW_COUNT);
    await untilFiles(cluster, 1, [node, replica], node);
    await table(0, node, "load", "users", nightFile(folder, 3, ROW_COUNT), ...BY_ID, "--keep", "1");
    await untilFiles(cluster, 1, [node, replica], node);
    await cluster.kill(node);

    // Like its WAL, the files of the standalone server stay as they were.
    assert.deepEqual(tableFilesIn(data), fileNames.toSorted());
    await using server = await start(data);
    assert.equal(await nightOf(server, ROW_COUNT), 2);
  },
);
