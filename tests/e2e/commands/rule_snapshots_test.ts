// suite: long
// The deadlines of cache rules in snapshots, for every form of value.
import assert from "node:assert/strict";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { randomBytes } from "node:crypto";
import { ServerClock } from "../../support/servers/server_clock.ts";

async function ask(client: RespClient, line: string): Promise<unknown> {
  return plain(await client.command(...line.split(" ")));
}

Deno.test("a snapshot keeps the deadlines of values in every form, and skips transient keys", async () => {
  using clock = new ServerClock();
  using directory = new DataDirectory();
  const flags = [...directory.flags("never"), "--compress-min-bytes", "20000"];
  const noise = (bytes: number) => randomBytes(bytes),
    many = Array.from({ length: 20_000 }, (_, i) => String(i));
  const writes = [
    ...[8, 8000, 16_000, 600_000].map((bytes) => ["SET", `llm:${bytes}`, noise(bytes)]),
    ["SET", "llm:compressed", "a".repeat(50_000)],
    ["HSET", "llm:block", "f", noise(600_000)],
    ["HSET", "llm:small", "f", "v"],
    ["HSET", "llm:hash", ...many],
    ["RPUSH", "llm:list", ...many],
  ];
  {
    const rules = ["--cache-rule", "llm:* max-age=1h soft-ttl=1ms kv:* persist=no"];
    await using server = await startServer({ clock, flags: [...flags, ...rules] });
    using client = await connect(server.port);
    await client.pipeline([...writes, ["SET", "kv:a", "v"], ["SAVE"]]);
  }
  clock.advance(600_000);
  await using server = await startServer({
    clock,
    flags: [...flags, "--cache-rule", "llm:* soft-ttl=1h"],
  });
  using client = await connect(server.port);
  assert.equal(Number(await ask(client, "DBSIZE")), writes.length);
  assert.deepEqual(await ask(client, "HGETALL llm:small"), []);
  for (const [, key] of writes) {
    await client.command("PERSIST", key);
    const ttl = Number(plain(await client.command("TTL", key)));
    assert.equal(ttl, 3000, String(key));
  }
});
