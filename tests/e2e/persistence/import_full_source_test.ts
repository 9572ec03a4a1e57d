// suite: long
// Import, verification and export from a Redis that has reached its maxmemory.
import assert from "node:assert/strict";
import { evictedIn } from "../../../src/cli/transfer/server_checks.ts";
import { ImportFollower } from "../../support/servers/import_follower.ts";
import { ask, untilReply } from "../../support/servers/node_group.ts";
import { startRedisCluster } from "../../support/servers/redis_cluster.ts";
import { needsReference, startReference } from "../../support/servers/redis_server.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";
import { runHere } from "../../support/servers/tool_run.ts";

type Server = { readonly port: number };

/** Mostly small strings, and some lists whose first elements do not show their size. */
const MIXED_FILL = `for i = 1, 1000 do
  local key = '{a}' .. i
  if i % 50 > 0 then redis.call('SET', key, string.rep('x', i % 2 * 6000)) else
    for _ = 1, 6 do redis.call('RPUSH', key, string.rep('x', 5000)) end
    redis.call('RPUSH', key, string.rep('x', 400000))
  end
end`;
const SMALL_FILL = "for i = 1, 500 do redis.call('SETRANGE', '{a}' .. i, 6000, 'x') end";
const SCAN = ["--skip", "point-in-time"];
const addressOf = ({ port }: Server) => `redis://127.0.0.1:${port}`;
const configure = (server: Server, words: string) =>
  ask(server, "CONFIG", "SET", ...words.split(" "));

async function fill(server: Server, freeBytes: number, script: string): Promise<void> {
  await configure(server, "maxmemory 0 maxmemory-policy allkeys-lru rdbcompression no");
  await ask(server, "FLUSHALL");
  await ask(server, "EVAL", script, "0");
  const used = Number(/used_memory:(\d+)/.exec(`${await ask(server, "INFO")}`)![1]);
  await configure(server, `maxmemory ${used + freeBytes}`);
}

async function exits(expected: number, { port }: Server, ...args: string[]): Promise<string> {
  const { code, stdout, error } = await runHere(...args, "--port", String(port));
  assert.equal(code, expected, `${args}: ${stdout}${error}`);
  return stdout + error;
}

Deno.test("a scan needs little of the source's memory", needsReference(), async () => {
  await using source = await startReference();
  await using target = await sharedServer({ workers: 1 });
  await fill(source, 1_500_000, MIXED_FILL);
  assert.match(await exits(0, target, "import", addressOf(source), ...SCAN), / 1000 keys stored/);
  assert.match(await exits(0, target, "import", addressOf(source), "--verify"), / 1000 keys equal/);
  await ask(source, "ACL", "SETUSER", "default", "-memory");
  assert.match(
    await exits(0, source, "export", `${source.directory}/out.rdb`, ...SCAN),
    / 1000 keys/,
  );
  assert.equal(evictedIn(`${await ask(source, "INFO")}`), 0);
});

Deno.test("evictions in the source fail only an import", needsReference(), async () => {
  await using single = await startReference();
  await using cluster = await startRedisCluster(1);
  await using target = await sharedServer({ workers: 1 });
  for (const source of [single, cluster.nodes[0]]) {
    const file = `${single.directory}/${source.port}.rdb`;
    const loss = new RegExp(
      `${source.port} has evicted \\d+ keys? during the copy.*--skip evicted`,
    );
    const check = async (code: number, server: Server, ...args: string[]) => {
      // With only small keys, no eviction before the scan frees enough memory for it.
      await fill(source, 0, SMALL_FILL);
      assert.equal(loss.test(await exits(code, server, ...args)), code === 1);
    };
    await check(1, target, "import", addressOf(source));
    await check(1, target, "import", addressOf(source), "--verify");
    await check(0, target, "import", addressOf(source), "--skip", "evicted");
    await fill(source, 0, SMALL_FILL);
    const { code, warnings } = await runHere("export", file, ...SCAN, "--port", `${source.port}`);
    assert.equal(code, 0);
    assert.match(warnings.join(), loss);
    await exits(0, target, "import", file);
    await check(0, source, "export", file, "--skip", "evicted");
    await fill(source, 0, SMALL_FILL);
    // Redis notices only at its next tick that the save for the last copy has ended.
    await untilReply(source, /rdb_bgsave_in_progress:0/, "INFO", "persistence");
    assert.deepEqual((await runHere("export", file, "--port", `${source.port}`)).warnings, []);
  }
});

Deno.test("the manual's cut-over works on a full Redis", needsReference(), async () => {
  const manual = await Deno.readTextFile(new URL("../../../docs/migrating.md", import.meta.url));
  await using source = await startReference({ config: "repl-diskless-sync-delay 0" });
  await using target = await sharedServer({ workers: 1 });
  await fill(source, 0, SMALL_FILL);
  await using follower = new ImportFollower(source.port, target.port);
  await follower.untilPrinted(/^caught up/);
  await configure(source, /redis-1 CONFIG SET (.*)/.exec(manual)![1]);
  assert.equal((await follower.interrupt()).code, 0);
  await exits(0, target, "import", addressOf(source), "--verify");
});
