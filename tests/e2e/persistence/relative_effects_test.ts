// suite: long
// Renames and patches in the WAL of a real server: with several workers, kill -9, and the tools.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { publish, publishedVersion } from "../../support/data/publisher.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, untilReply } from "../../support/servers/node_group.ts";
import { runMayfly, startServer } from "../../support/servers/server.ts";

/** Returns the highest format version of a directory's files. */
function formatOf({ path }: DataDirectory): number {
  const names = [...Deno.readDirSync(path)].filter(({ name }) => /\.(?:log|mfs)$/.test(name));
  return Math.max(...names.map(({ name }) => Deno.readFileSync(`${path}/${name}`)[8]));
}

Deno.test("readers always find a key that is republished amid snapshots, also after kill -9", async () => {
  using directory = new DataDirectory();
  let version = 0;
  for (const fsync of ["always", "interval", "never"] as const) {
    await using server = await startServer({ workers: 3, flags: directory.flags(fsync) });
    using client = await connect(server.port);
    if (version > 0) assert.equal(await publishedVersion(client), version);
    const last = version + 60;
    const next = (): Promise<void> => {
      version++;
      return publish(client, version);
    };
    await next();
    const readers = Array.from({ length: 4 }, async () => {
      using reader = await connect(server.port);
      const commands = [
        ["HLEN", "{p}items"],
        ["HSETNX", "{p}items", "f0", "v"],
        ["KEYS", "*items"],
      ];
      while (version < last) {
        const replies = await reader.pipeline(Array(20).fill(commands).flat());
        assert.equal(replies.map(plain).join(), Array(20).fill("120,0,{p}items").join());
      }
    });
    while (version < last) {
      if (version % 7 === 0) await client.command("BGSAVE");
      await next();
    }
    await Promise.all(readers);
    await server.kill();
  }
});

Deno.test("wal dump prints a rename, and wal load writes it into a segment of version 2", async () => {
  using directory = new DataDirectory();
  using copy = new DataDirectory();
  using source = new DataDirectory();
  {
    await using server = await startServer({ flags: directory.flags("interval") });
    using client = await connect(server.port);
    await publish(client, 1);
  }
  const { stdout } = await runMayfly(["wal", "dump", directory.path], { outputCharsMax: 1 << 24 });
  assert.ok(stdout.includes('"key":"{p}draft:1","newDatabase":0,"newKey":"{p}items"}'));
  Deno.writeTextFileSync(`${source.path}/lines`, stdout);
  await runMayfly(["wal", "load", `${source.path}/lines`, copy.path]);
  assert.equal(formatOf(copy), 2);
  await using server = await startServer({ flags: copy.flags("interval") });
  using client = await connect(server.port);
  assert.equal(await publishedVersion(client), 1);
});

Deno.test("patches that would take long to replay start a snapshot", async () => {
  using directory = new DataDirectory();
  await using server = await startServer({ flags: directory.flags("interval") });
  using client = await connect(server.port);
  await ask(server, "CONFIG", "SET", "auto-aof-rewrite-min-size", "2mb");
  await ask(server, "JSON.SET", "k", "$", JSON.stringify([0, "x".repeat(500_000)]));
  await client.pipeline(Array(150).fill(["JSON.NUMINCRBY", "k", "$[0]", "1"]));
  await untilReply(server, /rdb_saves:[1-9]/, "INFO", "persistence");
});
