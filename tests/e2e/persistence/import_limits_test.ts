// suite: long
// `mayfly import` with default TTLs, and with values and commands above the request limits.
import assert from "node:assert/strict";
import {
  type ClientSocket,
  encodeRequest,
  openTcp,
  writeAll,
} from "../../../src/cli/client/socket.ts";
import { ImportTally, ImportTarget } from "../../../src/cli/transfer/import_target.ts";
import { LiveSource } from "../../../src/cli/transfer/live_source.ts";
import { parseAddress } from "../../../src/cli/transfer/server_source.ts";
import { singleNode } from "../../../src/cli/transfer/source_nodes.ts";
import { ARGUMENTS_MAX } from "../../../src/limits.ts";
import { ImportFollower } from "../../support/servers/import_follower.ts";
import { ask, untilReply } from "../../support/servers/node_group.ts";
import { needsReference, startReference } from "../../support/servers/redis_server.ts";
import { startServer } from "../../support/servers/server.ts";
import { runHere, type ToolRun } from "../../support/servers/tool_run.ts";
import { needsAll, needsUnix } from "../../support/needs.ts";

type Server = { readonly port: number };

Deno.test(
  "imported keys get no default TTL on any route",
  needsAll(needsReference(), needsUnix("SIGINT")),
  async () => {
    await using source = await startReference({
      // Under `everysec`, Redis postpones its writes while the disk is slow.
      config: "repl-diskless-sync-delay 0\nappendfsync no",
      isLogged: true,
    });
    const directory = Deno.makeTempDirSync(), dump = `${directory}/dump.rdb`;
    using _ = { [Symbol.dispose]: () => Deno.removeSync(directory, { recursive: true }) };
    await ask(source, "MSET", "text", "value", "ruled", "value");
    await ask(source, "HSET", "hash", "field", "value");
    await ask(source, "SAVE");
    Deno.copyFileSync(`${source.directory}/dump.rdb`, dump);
    await using target = await startServer({
      workers: 1,
      flags: [
        ...[
          "--default-ttl",
          "9000",
          "--ttl-rule",
          "ruled*=8000",
          "--cache-rule",
          "h* field-ttl=1h",
        ],
        ...["--persistence", "on", "--data-dir", directory],
      ],
    });
    const check = async (route: string): Promise<void> => {
      for (const key of ["text", "ruled", "hash"]) {
        assert.equal(Number(await ask(target, "TTL", key)), -1, `${route}: ${key}`);
      }
      assert.equal(String(await ask(target, "HTTL", "hash", "FIELDS", "1", "field")), "-1", route);
      await ask(target, "FLUSHALL");
    };
    await untilReply(target, /^3$/, "DBSIZE");
    await check("startup");
    for (
      const from of [
        `${dump}.imported`,
        `redis://127.0.0.1:${source.port}`,
        `${source.directory}/appendonlydir`,
      ]
    ) {
      assert.equal((await runHere("import", from, "--port", String(target.port))).code, 0);
      await check(from);
    }
    await using follower = new ImportFollower(source.port, target.port);
    await follower.untilPrinted(/^caught up/);
    await ask(source, "SET", "text", "new");
    assert.equal((await follower.interrupt()).code, 0);
    await check("follow");
  },
);

/** Imports, but ends abruptly after so many writes. Returns whether the import was complete. */
async function importUpTo(writes: number, address: string, { port }: Server): Promise<boolean> {
  const socket = await openTcp({ hostname: "127.0.0.1", port });
  const dying = {
    async write(bytes: Uint8Array): Promise<number> {
      if (writes-- === 0) target.close();
      await writeAll(socket, bytes);
      return bytes.length;
    },
    read: (into: Uint8Array) => socket.read(into),
    close: () => socket.close(),
  } as ClientSocket;
  const open = () => Promise.resolve(dying),
    all = { database: 0, match: null, skip: ["point-in-time"] } as const;
  const target = new ImportTarget({ name: "target", login: null, open }, new ImportTally());
  const source = new LiveSource(await singleNode(parseAddress(address).link), all);
  await source.transfer((batch, database) => target.store(batch, database))
    .catch((error) => assert.ok(writes < 0, error));
  source.close();
  target.close();
  return writes >= 0;
}

Deno.test("a repeated import completes unfinished keys", needsReference(), async () => {
  await using source = await startReference({});
  const flags = ["--max-value-bytes", "1mb", "--default-ttl", "9000"];
  await using target = await startServer({ workers: 1, flags });
  await ask(source, "RPUSH", "list", ...new Array<string>(60).fill("x".repeat(20_000)));
  await ask(source, "SET", "text", "value");
  const address = `redis://127.0.0.1:${source.port}`;
  for (let writes = 0, isComplete = false; !isComplete; writes++) {
    isComplete = await importUpTo(writes, address, target);
    await importUpTo(Infinity, address, target);
    const calls = [["LLEN", "list"], ["TTL", "list"], ["TTL", "text"]];
    const replies = await Promise.all(calls.map((words) => ask(target, ...words)));
    assert.deepEqual(replies.map(Number), [60, -1, -1], `after ${writes} writes`);
    await ask(target, "FLUSHALL");
  }
});

async function replay({ port }: Server, ...commands: string[][]): Promise<ToolRun> {
  const path = Deno.makeTempFileSync({ suffix: ".aof" });
  using _ = { [Symbol.dispose]: () => Deno.removeSync(path) };
  Deno.writeFileSync(path, encodeRequest(...commands));
  return await runHere("import", path, "--port", String(port));
}

Deno.test("a logged command above the request limits is split or named", async () => {
  await using target = await startServer({ workers: 1, flags: ["--maxmemory", "128mb"] });
  const many = new Array<string>(ARGUMENTS_MAX).fill("a");
  const { code, stdout } = await replay(
    target,
    ["SUNIONSTORE", "set", ...many],
    ["RPUSH", "list", ...many],
  );
  assert.equal(code, 1);
  assert.match(stdout, /1 skipped: SUNIONSTORE has more than 1048576 arguments: "set"/);
  assert.equal(Number(await ask(target, "LLEN", "list")), ARGUMENTS_MAX);
  await ask(target, "FLUSHALL");
  const { error } = await replay(target, ["APPEND", "text", "x".repeat(70 << 20)]);
  assert.match(error, /rejected APPEND "text": .* too large/);
});
