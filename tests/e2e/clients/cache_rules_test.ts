// suite: long
// Request coalescing with unmodified client libraries: a connection pool, and multiplexed connections.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Redis } from "ioredis";
import { needsPythonModule, pythonWith } from "../../support/needs.ts";
import { startServer } from "../../support/servers/server.ts";

/** Longer than a test runs, so a wait that blocked its own write would fail it. */
const RULE = "llm:* coalesce=10m";

Deno.test(
  "threads with a redis-py pool make one model call",
  needsPythonModule("redis"),
  async () => {
    await using server = await startServer({
      workers: 2,
      flags: ["--cache-rule", `${RULE} pooled=yes`],
    });
    const args = [fileURLToPath(new URL("cache_rules.py", import.meta.url)), String(server.port)];
    const { stdout } = await new Deno.Command(pythonWith("redis")!, { args, stderr: "inherit" })
      .output();
    assert.equal(new TextDecoder().decode(stdout).trim(), "1");
  },
);

Deno.test("multiplexed ioredis connections never wait for their own writes", {
  // The library keeps timers.
  sanitizeOps: false,
  sanitizeResources: false,
}, async () => {
  await using server = await startServer({ workers: 2, flags: ["--cache-rule", RULE] });
  const clients = Array.from({ length: 4 }, () => new Redis(server.port));
  let calls = 0;
  const cached = async (client: Redis, key: string) => {
    const value = await client.get(key);
    if (value !== null) return value;
    calls++;
    await sleep(20);
    await client.set(key, key);
    return key;
  };
  try {
    // Each connection asks for the same keys in another order, so all of them hold leases that the others need.
    const keys = Array.from({ length: 200 }, (_, i) => `llm:${i * 7 % 40}`);
    await Promise.all(keys.map(async (key, i) => {
      await sleep(i % 50);
      assert.equal(await cached(clients[i % 3], key), key);
    }));
    calls = 0;
    await Promise.all(clients.map((client) => cached(client, "llm:once")));
    assert.equal(calls, 1);
  } finally {
    for (const client of clients) client.disconnect();
  }
});
