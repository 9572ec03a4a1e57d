// suite: long
// The client-side caches of redis-py and node-redis serve reads locally and are invalidated.
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { createClient } from "redis";
import { needsPythonModule, pythonWith } from "../../support/needs.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";
import { until } from "../../support/polling.ts";

Deno.test({
  name: "redis-py caches reads until the key changes",
  ...needsPythonModule("redis.cache"),
  async fn() {
    await using server = await sharedServer({ workers: 2 });
    const script = fileURLToPath(new URL("./client_side_cache.py", import.meta.url));
    const { stdout, stderr } = await new Deno.Command(pythonWith("redis.cache")!, {
      args: [script, String(server.port)],
    }).output();
    assert.equal(new TextDecoder().decode(stdout).trim(), "ok", new TextDecoder().decode(stderr));
  },
});

Deno.test("node-redis caches reads until the key changes", async () => {
  await using server = await sharedServer({ workers: 2 });
  using other = await connect(server.port);
  const client = createClient({
    url: `redis://127.0.0.1:${server.port}`,
    RESP: 3,
    clientSideCache: { ttl: 0, maxEntries: 100 },
  });
  await client.connect();
  try {
    await other.command("SET", "k", "old");
    for (let i = 0; i < 20; i++) assert.equal(await client.get("k"), "old");
    assert.match(
      plain(await other.command("INFO", "commandstats")) as string,
      /cmdstat_get:calls=1,/,
    );
    await other.command("SET", "k", "new");
    await until("the cache is invalidated", async () => await client.get("k") === "new");
    for (let i = 0; i < 100; i++) {
      await client.set("k", String(i));
      assert.equal(await client.get("k"), String(i));
    }
  } finally {
    client.destroy();
  }
});
