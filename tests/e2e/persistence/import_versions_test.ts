// suite: long
// Imports from every version of Redis and Valkey on PATH, and the relative TTLs of Redis 6.2.
import assert from "node:assert/strict";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { needsAll, needsUnix } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { ImportFollower } from "../../support/servers/import_follower.ts";
import { ask, untilReply } from "../../support/servers/node_group.ts";
import {
  installedServers,
  needsReference,
  startRedis,
  startReference,
} from "../../support/servers/redis_server.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";
import { runHere } from "../../support/servers/tool_run.ts";

const config = "repl-diskless-sync-delay 0\nappendfsync always";
const NEEDS = needsAll(needsReference("oldest"), needsUnix("signals"));
const TTL_MS = 9_000_000;
/** Gives each of the keys 0 to 8 a TTL of TTL_MS. */
const TTL_WRITES =
  `SET #0 1 EX 9000; set #1 1 nx px ${TTL_MS}; SETEX #2 9000 1; PSETEX #3 ${TTL_MS} 1;
  MSET #4 1 #5 1 #6 1; expire #4 9000; PEXPIRE #5 ${TTL_MS}; GETEX #6 EX 9000;
  EVAL redis.call('RESTORE','#7',${TTL_MS},redis.call('DUMP','#0')) 0; MULTI; SET #8 1 GET EX 9000; EXEC`;
const WRITES =
  `${TTL_WRITES}; HSET #h a 1; HINCRBYFLOAT #h a 0.5; RPUSH #l a 1 b; BLPOP #l 0; SADD #s 1 2 3;
  SPOP #s; ZADD #z 0.1 a -inf b; PFADD #p a b; XADD #x MAXLEN ~ 9 * a 1; XGROUP CREATE #x g 0;
  XREADGROUP GROUP g c STREAMS #x >`;

async function write(client: RespClient, commands: string, prefix = ""): Promise<void> {
  const lines = commands.replaceAll("#", prefix).split(/;\s*/).map((line) => line.split(" "));
  for (const reply of await client.pipeline(lines)) assert.doesNotMatch(`${plain(reply)}`, /^-/);
}

Deno.test("every route imports from each installed version", NEEDS, async (test) => {
  for (const [version, program] of installedServers()) {
    await test.step(version, async () => {
      await using source = await startRedis({ program, config, isLogged: true });
      await using target = await sharedServer({ workers: 1 });
      using client = await connect(source.port);
      const address = `redis://127.0.0.1:${source.port}`;
      const importing = async (...args: string[]) => {
        const { code, stdout, error } = await runHere(
          "import",
          ...args,
          "--port",
          `${target.port}`,
        );
        assert.equal(code, 0, stdout + error);
        return stdout;
      };
      // A relative TTL grows by the delay of its copy, which this test does not bound.
      const flags = version.includes("6.2.") ? ["--ttl-tolerance", "600000"] : [];
      const verify = async () => {
        assert.match(await importing(address, "--verify", ...flags), /30 keys equal/);
        await ask(target, "FLUSHALL");
      };
      await write(client, WRITES, "before");
      await using follower = new ImportFollower(source.port, target.port);
      await follower.untilPrinted(/^caught up/);
      await write(client, `${WRITES}; WAIT 1 0; SAVE`, "after");
      const { code, stdout, stderr } = await follower.interrupt();
      assert.equal(code, 0, stdout + stderr);
      await verify();
      const files = [...Deno.readDirSync(source.directory)].filter(({ name }) =>
        /^(?:appendonly|dump)/.test(name)
      );
      assert.equal(files.length, 2);
      for (const from of [address, ...files.map(({ name }) => `${source.directory}/${name}`)]) {
        await importing(from);
        await verify();
      }
    });
  }
});

Deno.test("a lagging --follow does not shorten the relative TTLs of Redis 6.2", NEEDS, async () => {
  await using source = await startReference({ reference: "oldest", config });
  await using target = await sharedServer({ workers: 1 });
  using client = await connect(source.port);
  await using follower = new ImportFollower(source.port, target.port);
  await follower.untilPrinted(/^caught up/);
  follower.signal("SIGSTOP");
  const writtenAtMs = Date.now() + 300;
  await until("the import lags", () => Date.now() >= writtenAtMs);
  await write(client, TTL_WRITES);
  follower.signal("SIGCONT");
  await write(client, "WAIT 1 0");
  for (let key = 0; key <= 8; key++) {
    assert.ok(Number(await ask(target, "PEXPIRETIME", `${key}`)) >= writtenAtMs + TTL_MS, `${key}`);
  }
  await write(client, "CONFIG SET lua-replicate-commands no; EVAL redis.call('EXPIRE',0,9) 0");
  assert.match((await follower.ended()).stderr, /set lua-replicate-commands to yes/);
});

Deno.test(
  "FAILOVER waits for a real replica, and --follow continues",
  needsAll(needsReference(), needsUnix("signals")),
  async () => {
    await using source = await startReference({ config });
    await using replica = await startReference({ config });
    await using target = await sharedServer({ workers: 1 });
    using client = await connect(source.port);
    await using follower = new ImportFollower(source.port, target.port);
    await follower.untilPrinted(/^caught up/);
    await write(client, "INCR count; WAIT 1 0; FAILOVER TIMEOUT 500");
    await untilReply(source, /role:master[^]*no-failover/, "INFO", "replication");
    await ask(replica, "REPLICAOF", "127.0.0.1", `${source.port}`);
    await write(client, "INCR count; WAIT 2 0; FAILOVER");
    await untilReply(replica, /^3$/, "INCR", "count");
    await untilReply({ port: target.port }, /^3$/, "GET", "count");
  },
);
