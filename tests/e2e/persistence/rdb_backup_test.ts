// `redis-cli --rdb` and `--functions-rdb`, whose files Redis 8.8 must load.
import assert from "node:assert/strict";
import { dirname, join } from "node:path";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { contentsOf, differencesOf } from "../../support/data/server_contents.ts";
import { needs } from "../../support/needs.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { locate, needsReference, startReference } from "../../support/servers/redis_server.ts";
import { startServer } from "../../support/servers/server.ts";

const LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)";
const DATA = `SET text 1; SET timed 1 EX 9000; SETRANGE large 3000000 x; RPUSH list a b; SADD set a;
  ZADD sorted 1 a; HSETEX hash EX 9000 FIELDS 1 a 1; XADD stream IDMP p m * a 1; SELECT 9; SET text 9`;

/** Returns the error output, or "" on success. */
async function runRedisCli(port: number, ...flags: string[]): Promise<string> {
  const program = join(dirname(locate("redis")!), "redis-cli"), args = ["-p", `${port}`, ...flags];
  const { success, stderr } = await new Deno.Command(program, { args }).output();
  return success ? "" : new TextDecoder().decode(stderr);
}

Deno.test({
  name: "redis-cli --rdb writes a file that Redis loads, also while the index grows and shrinks",
  ...needsReference(),
  async fn() {
    await using server = await startServer({ workers: 2 });
    const file = await Deno.makeTempFile({ suffix: ".rdb" });
    using _ = { [Symbol.dispose]: () => Deno.removeSync(file) };
    const backUp = (...flags: string[]) => runRedisCli(server.port, ...flags, file);
    using client = await connect(server.port);
    await client.pipeline(DATA.split(/;\s+/).map((line) => line.split(" ")));
    await client.command("FUNCTION", "LOAD", LIBRARY);
    const names = (prefix: string, count: number) =>
      Array.from({ length: count }, (_, i) => prefix + i);
    await client.command("MSET", ...names("kept", 2000).flatMap((name) => [name, name]));
    const expected = await contentsOf(server.port), passing = names("passing", 8000);

    let isWriting = true;
    const writer = (async () => {
      while (isWriting) {
        await client.pipeline([
          ["MSET", ...passing.flatMap((key) => [key, "1"])],
          ["DEL", ...passing],
        ]);
      }
    })();
    const error = await backUp("--rdb").finally(() => isWriting = false);
    await writer;
    assert.equal(error, "");
    {
      await using redis = await startReference({ file });
      const differences = differencesOf(expected, await contentsOf(redis.port));
      assert.deepEqual(differences.filter(({ key }) => !key.includes("passing")), []);
      assert.equal(await ask(redis, "FCALL", "one", "0"), 1);
    }

    // A client that leaves midway must not hold up the next one.
    await client.command("SETRANGE", "unread", "30000000", "x");
    {
      using leaving = await connect(server.port);
      await leaving.send("*1\r\n$4\r\nSYNC\r\n");
      await untilReply(server, /cmd=sync/, "CLIENT", "LIST");
    }

    const login = ["--user", "backup", "--pass", "secret", "--no-auth-warning"];
    await client.command("ACL", "SETUSER", "backup", "on", ">secret", "+replconf", "~some*");
    assert.match(await backUp(...login, "--rdb"), /NOPERM.*'sync'/);
    await client.command("ACL", "SETUSER", "backup", "+sync");
    assert.match(await backUp(...login, "--rdb"), /NOPERM SYNC needs read access to all keys/);
    await client.command("ACL", "SETUSER", "backup", "%R~*");
    assert.equal(await backUp(...login, "--functions-rdb"), "");
    await using redis = await startReference({ file });
    assert.deepEqual(
      [await ask(redis, "INFO", "keyspace"), await ask(redis, "FCALL", "one", "0")],
      [
        "# Keyspace\r\n",
        1,
      ],
    );

    // A replica would never receive later writes.
    const replies = await client.pipeline([["REPLCONF", "listening-port", "1"], ["SYNC"]]);
    assert.match(String(plain(replies[1])), /replication is not supported/);
  },
});

Deno.test({
  name: "redis-cli --rdb reads the keys of a cluster's replica",
  ...needsReference().ignore ? needsReference() : needs("nats-server"),
  async fn() {
    await using group = await NodeGroup.start();
    const [primary, replica] = await group.addPair(), file = await Deno.makeTempFile();
    using _ = { [Symbol.dispose]: () => Deno.removeSync(file) };
    using client = await connect(primary.port, { timeoutMs: 60_000 });
    await client.pipeline([["SET", "key", "replicated"], ["WAIT", "1", "0"]]);
    assert.equal(await runRedisCli(replica.port, "--rdb", file), "");
    assert.ok(Deno.readTextFileSync(file).includes("replicated"));
  },
});
