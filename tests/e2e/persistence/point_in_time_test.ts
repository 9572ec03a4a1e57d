// suite: long
// `redis-cli --rdb` and `mayfly export` while clients move jobs, and when they cannot succeed.
import assert from "node:assert/strict";
import { connect } from "../../support/clients/resp_client.ts";
import { needs, needsAll, needsTmpfs } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { startServer } from "../../support/servers/server.ts";
import { runHere } from "../../support/servers/tool_run.ts";
import { assertEachJobOnce, fill, moveJobs } from "./moving_jobs.ts";

type Server = { readonly port: number };

/** Returns the error output, or "" on success. */
async function saveWithRedisCli({ port }: Server, file: string): Promise<string> {
  const args = ["-p", `${port}`, "--rdb", file];
  const { success, stderr } = await new Deno.Command("redis-cli", { args }).output();
  return success ? "" : new TextDecoder().decode(stderr);
}

async function saveWithExport({ port }: Server, file: string, ...flags: string[]): Promise<string> {
  const { code, stdout, error } = await runHere("export", file, "--port", `${port}`, ...flags);
  return code === 0 ? "" : stdout + error;
}

async function assertWhole(...files: string[]): Promise<void> {
  await using server = await startServer({ workers: 1 });
  using client = await connect(server.port);
  for (const file of files) {
    await client.pipeline([["FLUSHALL"], ["FUNCTION", "FLUSH"]]);
    assert.equal((await runHere("import", file, "--port", `${server.port}`)).error, "");
    await assertEachJobOnce(server, file);
  }
}

/** Takes backups with both tools at once while `writable` moves jobs, and checks them. */
async function assertWholeBackups(writable: Server, saved: Server): Promise<void> {
  using folder = new DataDirectory();
  const files = [`${folder.path}/sync.rdb`, `${folder.path}/export.rdb`];
  {
    await using _ = moveJobs(writable);
    const saves = [saveWithRedisCli(saved, files[0]), saveWithExport(saved, files[1])];
    assert.deepEqual(await Promise.all(saves), ["", ""]);
  }
  assert.equal([...Deno.readDirSync(folder.path)].length, files.length);
  await assertWhole(...files);
}

Deno.test("both tools save each moving job once", needs("redis-cli"), async () => {
  await using server = await startServer({ workers: 2 });
  await fill(server);
  await assertWholeBackups(server, server);
});

Deno.test(
  "both tools save each moving job of a cluster's group once, also from a replica",
  needs("redis-cli", "nats-server"),
  async () => {
    await using group = await NodeGroup.start();
    const [primary, replica] = await group.addPair();
    await fill(primary);
    await untilReply(replica, /lib/, "FUNCTION", "LIST");
    await assertWholeBackups(primary, replica);
  },
);

Deno.test("without SYNC, an export fails if the server takes writes, unless it may skip that", async () => {
  await using server = await startServer({ workers: 1 });
  using folder = new DataDirectory();
  const file = `${folder.path}/dump.rdb`;
  await fill(server);
  await ask(server, "ACL", "SETUSER", "default", "-@admin", "+acl");
  assert.equal(await saveWithExport(server, file), "");
  await assertWhole(file);
  {
    await using _ = moveJobs(server);
    assert.match(
      await saveWithExport(server, file),
      /NOPERM.*took writes.*\+sync.*--skip point-in-time/,
    );
    assert.equal(await saveWithExport(server, file, "--skip", "point-in-time"), "");
  }
  await ask(
    server,
    "ACL",
    "SETUSER",
    "default",
    "+sync",
    "+replconf",
    "-scan",
    "resetkeys",
    "%R~*",
  );
  assert.equal(await saveWithExport(server, file), "");
  await ask(server, "ACL", "SETUSER", "default", "+scan", "-info", "resetkeys", "~answer:*");
  assert.match(await saveWithExport(server, file, "--match", "answer:*"), /access to all keys/);
});

Deno.test("both tools save the values of the disk cache", needs("redis-cli"), async () => {
  using folder = new DataDirectory();
  const flags = ["--maxmemory", "32mb", "--disk-cache", "256mb", "--data-dir", folder.path];
  await using server = await startServer({ workers: 2, flags });
  using client = await connect(server.port, { timeoutMs: 60_000 });
  for (let i = 0; i < 600; i++) await client.command("SET", `k${i}`, `${i} `.padEnd(100_000, "x"));
  assert.equal(await ask(server, "DBSIZE"), 600);
  for (const save of [saveWithRedisCli, saveWithExport]) {
    const file = `${folder.path}/backup`;
    assert.equal(await save(server, file), "");
    const { stdout, error } = await runHere("import", file, "--verify", "--port", `${server.port}`);
    assert.match(stdout + error, / 600 keys equal/);
  }
});

Deno.test("an export selects keys by database and pattern", async () => {
  await using server = await startServer({ workers: 1 });
  using folder = new DataDirectory();
  using client = await connect(server.port);
  const keys = ["MSET", "a1", "1", "a2", "1", "b", "1"];
  await client.pipeline([keys, ["SELECT", "3"], keys]);
  const flags = ["--port", `${server.port}`, "--db", "3", "--match", "a*"];
  assert.match((await runHere("export", `${folder.path}/dump.rdb`, ...flags)).stdout, /: 2 keys/);
  assert.match(String(await ask(server, "REPLCONF", "rdb-database", "16")), /out of range/);
});

Deno.test("a backup leaves no file and no marking, after its client or kill -9 ends it", async () => {
  using folder = new DataDirectory();
  await using server = await startServer({ workers: 2, flags: ["--data-dir", folder.path] });
  await fill(server);
  await ask(server, "SETRANGE", "unread", "30000000", "x");
  for (let i = 0; i < 3; i++) {
    using leaving = await connect(server.port);
    await leaving.send("*1\r\n$4\r\nSYNC\r\n");
  }
  using exported = new DataDirectory();
  assert.equal(await saveWithExport(server, `${exported.path}/dump.rdb`), "");
  using stalled = await connect(server.port);
  await stalled.send("*1\r\n$4\r\nSYNC\r\n");
  await untilReply(server, /omem=[1-9].*cmd=sync/, "CLIENT", "LIST");
  await server.kill();
  assert.deepEqual([...Deno.readDirSync(folder.path)], []);
});

function mount(path: string, options: string): Disposable {
  const run = (program: string, ...args: string[]) =>
    assert.ok(new Deno.Command(program, { args }).outputSync().success, program);
  run("mount", "-t", "tmpfs", "-o", options, "mayfly-test", path);
  return { [Symbol.dispose]: () => run("umount", "--lazy", path) };
}

Deno.test(
  "a backup passes over a read-only folder, and over one that the WAL needs",
  needsAll(needs("redis-cli"), needsTmpfs()),
  async () => {
    using data = new DataDirectory();
    using readOnly = new DataDirectory();
    using _data = mount(data.path, "size=32m");
    using _readOnly = mount(readOnly.path, "ro");
    await using server = await startServer({
      workers: 1,
      flags: ["--persistence", "on", "--data-dir", data.path],
      env: { TMPDIR: readOnly.path },
    });
    await fill(server);
    await assertWholeBackups(server, server);
  },
);
