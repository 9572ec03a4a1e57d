// suite: long
// Web session stores: connect-redis over node-redis, and PHP's session handler with locking.
import assert from "node:assert/strict";
import { RedisStore } from "connect-redis";
import type { SessionData } from "express-session";
import { createClient } from "redis";
import { needsPhpRedis } from "../../support/needs.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";

const VISITS = 4;
const ROUNDS = 20;

for (const RESP of [2, 3] as const) {
  Deno.test(`connect-redis keeps web sessions in RESP${RESP}`, async () => {
    await using server = await sharedServer({ workers: 2 });
    const client = createClient({ RESP, socket: { port: server.port } });
    client.on("error", () => {});
    await client.connect();
    try {
      const store = new RedisStore({ client, prefix: "session:", ttl: 100 });
      const session = { cookie: { originalMaxAge: null }, user: "é" } as unknown as SessionData;
      const ids = Array.from({ length: 150 }, (_, i) => `id-${i}`);
      for (const id of ids) await store.set(id, session);
      assert.deepEqual(await store.get("id-7"), JSON.parse(JSON.stringify(session)));
      assert.equal(await store.get("nobody"), null);
      assert.ok(await client.ttl("session:id-7") > 90);
      await client.expire("session:id-7", 5);
      await store.touch("id-7", session);
      assert.ok(await client.ttl("session:id-7") > 90);
      assert.equal(await store.length(), ids.length);
      assert.deepEqual((await store.ids()).sort(), [...ids].sort());
      assert.equal((await store.all()).length, ids.length);
      await store.destroy("id-7");
      assert.equal(await store.get("id-7"), null);
      await client.set("other", "stays");
      await store.clear();
      assert.equal(await store.length(), 0);
      assert.equal(await client.get("other"), "stays");
    } finally {
      client.destroy();
    }
  });
}

/** Adds to a number of one session, round after round, as requests of one visitor do that come at once. */
const PHP_REQUESTS = `
for ($round = 0; $round < ${ROUNDS}; $round++) {
  session_id("visitor");
  if (!session_start()) exit(1);
  $_SESSION["count"] = ($_SESSION["count"] ?? 0) + 1;
  if (!session_write_close()) exit(2);
}
echo $_SESSION["count"];`;

Deno.test({
  name: "PHP's locked sessions lose no update from concurrent requests",
  ...needsPhpRedis(),
  fn: async () => {
    await using server = await sharedServer({ workers: 2 });
    const settings = {
      "session.save_handler": "redis",
      "session.save_path": `tcp://127.0.0.1:${server.port}?timeout=10`,
      "session.use_cookies": "0",
      "session.cache_limiter": "",
      "redis.session.locking_enabled": "1",
      "redis.session.lock_wait_time": "2000",
      "redis.session.lock_retries": "-1",
    };
    const flags = Object.entries(settings).flatMap(([name, value]) => ["-d", `${name}="${value}"`]);
    const counts = await Promise.all(Array.from({ length: VISITS }, async () => {
      const run = new Deno.Command("php", { args: [...flags, "-r", PHP_REQUESTS] });
      const { code, stdout, stderr } = await run.output();
      const said = new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
      assert.equal(code, 0, said);
      return Number(said);
    }));
    assert.equal(Math.max(...counts), VISITS * ROUNDS);
  },
});
