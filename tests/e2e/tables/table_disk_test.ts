// suite: long
// The files of tables: the space that a load reserves, and when they are deleted.
import assert from "node:assert/strict";
import { statfsSync } from "node:fs";
import {
  BY_ID,
  nightFile,
  nightOf,
  statesOf,
  table,
  tableFilesIn,
  untilWriting,
} from "../../support/data/versioned_tables.ts";
import { needsLinux, needsTmpfs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, fill, untilReply } from "../../support/servers/node_group.ts";
import { MayflyProcess, type RunningServer, startServer } from "../../support/servers/server.ts";
import { SmallDisk } from "../../support/servers/small_disk.ts";

const MANIFEST = "mayfly-table:users:{users}";

/** The version has about `megabytes` MB. */
function loadOf(folder: DataDirectory, night: number, megabytes = 0.1, name = "users"): string[] {
  return ["load", name, nightFile(folder, night, 1000 * megabytes, 960), ...BY_ID];
}

function startOn({ path }: SmallDisk, maxmemory: string): Promise<RunningServer> {
  return startServer({
    flags: ["--persistence", "on", "--data-dir", path, "--maxmemory", maxmemory],
  });
}

/** A change of any table replies once the unnamed files are deleted. */
async function collect(server: RunningServer, folder: DataDirectory): Promise<void> {
  await table(0, server, ...loadOf(folder, 1, 0.1, "other"));
  await table(0, server, "drop", "other");
}

Deno.test("three versions are kept, and a load drops only those that no rollback needs", async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  const flags = [...data.flags("never"), "--table-disk-limit", "9mb"];
  await using server = await startServer({ flags, workers: 2 });
  for (const night of [1, 2, 3, 4]) {
    assert.doesNotMatch(await table(0, server, ...loadOf(folder, night, 2)), /room|not fit/);
  }
  const states = ["2 previous", "3 previous", "4 served"];
  assert.deepEqual(await statesOf(server), states);
  const files = tableFilesIn(data);
  assert.equal(files.length, 3);
  assert.match(
    await table(1, server, ...loadOf(folder, 5, 6)),
    /does not fit on the disk: it needs 5.8 MiB, and --table-disk-limit leaves .* drop --version/,
  );
  assert.deepEqual([await statesOf(server), tableFilesIn(data)], [states, files]);
  const text = await table(0, server, ...loadOf(folder, 5, 4));
  assert.match(text, /version 2, which no rollback needs, was dropped/);
  assert.match(text, /another version of this size will not fit/);
  assert.deepEqual(await statesOf(server), ["3 previous", "4 previous", "5 served"]);
  await table(0, server, "rollback", "users");
  assert.match(await table(0, server, ...loadOf(folder, 6, 4)), /version 5, .* was dropped/);
  assert.deepEqual(await statesOf(server), ["3 previous", "4 previous", "6 served"]);
});

Deno.test(
  "of two loads that do not both fit, one is refused before it writes",
  needsTmpfs(),
  async () => {
    using folder = new DataDirectory();
    using disk = new SmallDisk(40);
    await using server = await startOn(disk, "256mb");
    const second = loadOf(folder, 1, 24, "items");
    const first = table(0, server, ...loadOf(folder, 2, 24), "--rate", "5000");
    await until("it has a file", () => tableFilesIn(disk).length);
    assert.match(await table(1, server, ...second), /beyond what other loads and the WAL need/);
    await first;
    assert.equal(await fill(server, "job", 100), "+OK");
    assert.equal(await nightOf(server, 24_000), 2);
  },
);

Deno.test("a load on a disk that fills fails alone, and frees its file", needsTmpfs(), async () => {
  using folder = new DataDirectory();
  using disk = new SmallDisk(48);
  await using server = await startOn(disk, "256mb");
  await table(0, server, ...loadOf(folder, 1));
  const files = tableFilesIn(disk);
  const failing = table(1, server, ...loadOf(folder, 2, 24), "--rate", "8000");
  await until("it has a file", () => tableFilesIn(disk).length > 1);
  Deno.writeFileSync(`${disk.path}/other`, new Uint8Array(30 * 2 ** 20));
  await until("it fails", async () => {
    assert.equal(await fill(server, "job", 10), "+OK");
    return tableFilesIn(disk).length === 1;
  });
  assert.match(await failing, /the disk has filled/);
  assert.deepEqual(tableFilesIn(disk), files);
  assert.equal(await nightOf(server, 100), 1);
});

Deno.test("files in a tmpfs count against maxmemory", needsTmpfs(), async () => {
  using folder = new DataDirectory();
  using disk = new SmallDisk(256);
  await using server = await startOn(disk, "32mb");
  for (const night of [1, 2, 3]) await table(0, server, ...loadOf(folder, night, 8));
  assert.match(await table(0, server, ...loadOf(folder, 4, 8)), /version 1, .* was dropped/);
  assert.match(await table(1, server, ...loadOf(folder, 5, 20)), /is a tmpfs, for which maxmemory/);
  await table(0, server, "drop", "users");
  await table(0, server, ...loadOf(folder, 5, 20));
});

Deno.test(
  "a load's file goes when the WAL fails, so that writes resume",
  needsTmpfs(),
  async () => {
    using folder = new DataDirectory();
    using disk = new SmallDisk(64);
    await using server = await startOn(disk, "256mb");
    const args = ["table", ...loadOf(folder, 1, 40), "--rate", "20000", "-p", `${server.port}`];
    const loader = new MayflyProcess(args, {});
    try {
      await until("it has written", () => statfsSync(disk.path).bfree * 4096 < 44 * 2 ** 20);
      loader.signal("SIGSTOP");
      assert.throws(() => Deno.writeFileSync(`${disk.path}/other`, new Uint8Array(64 * 2 ** 20)));
      await fill(server, "job", 2000, 2000).catch(() => {});
      await until("its file goes", () => tableFilesIn(disk).length === 0, Boolean, 30_000);
      await untilReply(server, /^\+OK/, "SET", "lock", "me");
    } finally {
      loader.signal("SIGKILL");
      await loader.exit;
    }
  },
);

Deno.test("files go after FLUSHDB, SWAPDB and FLUSHALL, but not those of a damaged manifest", async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  await using server = await startServer({ flags: data.flags("never"), workers: 2 });
  await table(0, server, ...loadOf(folder, 1));
  await table(0, server, ...loadOf(folder, 2), "--db", "1");
  await ask(server, "SWAPDB", "0", "1");
  await collect(server, folder);
  assert.equal(tableFilesIn(data).length, 2);
  await ask(server, "FLUSHDB");
  await until("one file goes", () => tableFilesIn(data).length === 1);
  await ask(server, "SWAPDB", "0", "1");
  const manifest = await ask(server, "GET", MANIFEST) as string;
  await ask(server, "SET", MANIFEST, "{");
  await collect(server, folder);
  assert.equal(tableFilesIn(data).length, 1);
  await server.untilLogged(/table 'users': its manifest cannot be read/);
  assert.match(
    await table(1, server, "status"),
    /stays because its table's manifest cannot be read/,
  );
  await ask(server, "SET", MANIFEST, manifest);
  assert.equal(await nightOf(server, 100), 1);
  await ask(server, "FLUSHALL");
  await until("the last file goes", () => tableFilesIn(data).length === 0);
});

Deno.test("a file stays until its drop is synced, and goes after a crash", async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  const holdPath = `${folder.path}/hold`;
  const preload = new URL("../../support/faults/held_syncs.ts", import.meta.url);
  preload.searchParams.set("path", holdPath);
  const flags = data.flags("never");
  await using first = await startServer({ flags, preloads: [preload.href] });
  await table(0, first, ...loadOf(folder, 1));
  const [file] = tableFilesIn(data);
  Deno.copyFileSync(`${data.path}/${file}`, `${folder.path}/${file}`);
  Deno.writeTextFileSync(holdPath, "");
  await ask(first, "FLUSHALL");
  await until("a sync has been held for a while", () => Deno.statSync(holdPath).size > 20);
  assert.deepEqual(tableFilesIn(data), [file]);
  Deno.removeSync(holdPath);
  await until("it goes", () => tableFilesIn(data).length === 0);
  await ask(first, "SAVE");
  await first.kill();
  Deno.copyFileSync(`${folder.path}/${file}`, `${data.path}/${file}`);
  {
    await using guest = await startServer({ flags: ["--data-dir", data.path] });
    await collect(guest, folder);
    assert.deepEqual(tableFilesIn(data), [file]);
  }
  await using _second = await startServer({ flags });
  await until("the orphan goes", () => tableFilesIn(data).length === 0);
});

Deno.test("without persistence, the files have no names", needsLinux("/proc"), async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  await using server = await startServer({ flags: ["--data-dir", data.path], workers: 2 });
  const openFiles = (): Set<string> => {
    const path = `/proc/${server.pid}/fd`;
    const targets = [...Deno.readDirSync(path)].flatMap(({ name }) => {
      try {
        return [Deno.readLinkSync(`${path}/${name}`)];
      } catch {
        return [];
      }
    });
    return new Set(targets.filter((it) => it.startsWith(data.path)));
  };
  for (const night of [1, 2]) await table(0, server, ...loadOf(folder, night));
  const loading = table(0, server, ...loadOf(folder, 3, 2), "--rate", "2000");
  await untilWriting(server);
  await until("three files are open", () => openFiles().size === 3);
  await until("none has a name", () => [...Deno.readDirSync(data.path)].length === 0);
  await loading;
  await until("two files are left", () => openFiles().size === 2);
  assert.equal(await nightOf(server, 2000), 3);
  await table(0, server, "drop", "users");
  await until("all are closed", () => openFiles().size === 0);
});
