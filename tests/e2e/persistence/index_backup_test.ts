// suite: long
// Backups, exports and imports keep search indexes and their aliases.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { needs, needsAll } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { needsReference, startReference } from "../../support/servers/redis_server.ts";
import { startServer } from "../../support/servers/server.ts";
import { runHere } from "../../support/servers/tool_run.ts";

type Server = { readonly port: number };

const NOTES = `FT.CREATE notes PREFIX 1 note: SCHEMA text TEXT; FT.ALTER notes SCHEMA ADD tag TAG;
  FT.ALIASADD current notes; HSET note:1 text hatching tag a`;
/** The second index ends up in database 3. */
const DATA = `${NOTES}; SELECT 5; FT.CREATE notes SCHEMA n NUMERIC; HSET row n 7; SWAPDB 3 5`;

async function run({ port }: Server, commands: string): Promise<unknown> {
  using client = await connect(port);
  const replies = await client.pipeline(commands.split(/;\s*/).map((line) => line.split(" ")));
  for (const reply of replies) assert.doesNotMatch(String(plain(reply)), /^-[A-Z]/);
  return plain(replies.at(-1)!);
}

async function exits(expected: number, { port }: Server, ...args: string[]): Promise<string> {
  const { code, stdout, error, warnings } = await runHere(...args, "--port", String(port));
  assert.deepEqual([code, warnings], [expected, []], `${args}: ${stdout}${error}`);
  return stdout + error;
}

async function saveWithRedisCli({ port }: Server, file: string): Promise<void> {
  const args = ["-p", `${port}`, "--rdb", file];
  assert.ok((await new Deno.Command("redis-cli", { args }).output()).success);
}

function untilNoteIsFound(server: Server): Promise<unknown> {
  return untilReply(server, /^1,note:1$/, "FT.SEARCH", "current", "hatch @tag:{a}", "NOCONTENT");
}

async function assertIndexes(server: Server): Promise<void> {
  await untilNoteIsFound(server);
  assert.equal(String(await run(server, "SELECT 3; FT.SEARCH notes @n:[7,7] NOCONTENT")), "1,row");
}

Deno.test("indexes and aliases return by every route", needs("redis-cli"), async () => {
  await using source = await startServer({ workers: 1 });
  using directory = new DataDirectory();
  using folder = new DataDirectory();
  const file = `${folder.path}/export.rdb`;
  await run(source, DATA);
  await saveWithRedisCli(source, `${directory.path}/dump.rdb`);
  assert.match(await exits(0, source, "export", file), /2 search indexes/);
  for (let start = 0; start < 2; start++) {
    await using restored = await startServer({ workers: 1, flags: directory.flags("always") });
    await assertIndexes(restored);
    assert.doesNotMatch(restored.output().stderr, /dialect/);
    await restored.kill();
  }
  Deno.copyFileSync(file, `${folder.path}/export.aof`);
  await using target = await startServer({ workers: 1 });
  const address = `redis://127.0.0.1:${source.port}`;
  const scan = [address, "--skip", "point-in-time"];
  for (const args of [[file], [address], scan, [`${folder.path}/export.aof`]]) {
    await exits(0, target, "import", ...args);
    await assertIndexes(target);
    await run(target, "FT.DROPINDEX notes; SELECT 3; FT.DROPINDEX notes; FLUSHALL");
  }
  for (const from of [file, address]) {
    assert.doesNotMatch(await exits(0, target, "import", from, "--skip", "indexes"), /index/);
    assert.match(
      await exits(0, target, "import", from, "--db", "3"),
      /1 search index\n(?!.*dialect)/,
    );
    await run(target, "SELECT 3; FT.DROPINDEX notes; FLUSHALL");
  }
  assert.doesNotMatch(await exits(0, target, "import", address, "--match", "row"), /index/);
});

Deno.test("an import accepts an equal index, and names one that differs", async () => {
  await using server = await startServer({ workers: 1 });
  using folder = new DataDirectory();
  const file = `${folder.path}/export.rdb`;
  await run(server, DATA);
  await exits(0, server, "export", file);
  await run(server, "FT.ALIASDEL current");
  await exits(0, server, "import", file, "--replace");
  await assertIndexes(server);
  await run(server, "FT.ALIASDEL current; FT.ALTER notes SCHEMA ADD more TAG");
  assert.match(
    await exits(1, server, "import", file),
    /1 skipped: the index already exists.*"notes"/,
  );
  assert.match(`${await ask(server, "FT.INFO", "current")}`, /^-/);
  await exits(0, server, "import", file, "--skip", "existing");
  await run(server, "FT.ALIASDEL current; FT.CREATE current SCHEMA a TAG");
  assert.match(
    await exits(1, server, "import", file, "--skip", "existing"),
    /1 skipped: .*"current"/,
  );
});

Deno.test(
  "Redis and Valkey load a file with indexes",
  needsAll(needs("redis-cli"), needsReference(), needsReference("valkey")),
  async () => {
    await using source = await startServer({ workers: 1 });
    using folder = new DataDirectory();
    const file = `${folder.path}/dump.rdb`;
    await run(source, DATA);
    for (const reference of ["redis", "valkey"] as const) {
      if (reference === "redis") await saveWithRedisCli(source, file);
      else await exits(0, source, "export", file, "--format", "valkey-9");
      assert.match(Deno.readTextFileSync(file), /FT\.CREATE/);
      await using other = await startReference({ reference, file });
      assert.equal(await ask(other, "HGET", "note:1", "text"), "hatching");
    }
  },
);

Deno.test("the export of a cluster has each index once", needs("nats-server"), async () => {
  await using group = await NodeGroup.start();
  const file = `${group.nats.directory}/all.rdb`;
  const [first, second] = await Promise.all(["1", "2"].map((n) => group.add("--cluster-group", n)));
  await group.primary([first]);
  await run(first, NOTES);
  await exits(0, first, "cluster", "add-group", "2");
  assert.match(await exits(0, second, "export", file), /1 search index,/);
  await exits(0, second, "import", file);
  await run(first, "FT.DROPINDEX notes");
  assert.match(await exits(0, second, "import", file), /1 search index\n/);
  await untilNoteIsFound(second);
});
