// Eviction on a real server after `maxmemory` is lowered.
import assert from "node:assert/strict";
import { until } from "../../support/polling.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";
import { fill, MIB, VALUE } from "./eviction_setup.ts";

Deno.test("CONFIG SET maxmemory below the used memory evicts until the rest fits", async () => {
  await using server = await startServer({ workers: 2, flags: ["--maxmemory", "64mb"] });
  using client = await connect(server.port, { timeoutMs: 30_000 });
  await fill(client, "k", 0, 45_000);
  assert.ok(await infoNumber(client, "used_memory") > 48 * MIB);
  assert.equal(plain(await client.command("CONFIG", "SET", "maxmemory", "20mb")), "+OK");
  await until(
    "what is used fits",
    () => infoNumber(client, "used_memory"),
    (bytes) => bytes <= 20 * MIB,
  );
  assert.ok(plain(await client.command("DBSIZE")) as number > 10_000);
  // The policy, too: then nothing goes.
  assert.equal(
    plain(await client.command("CONFIG", "SET", "maxmemory-policy", "noeviction")),
    "+OK",
  );
  assert.match(
    String(plain(await client.command("CONFIG", "SET", "maxmemory-policy", "best"))),
    /^-ERR CONFIG SET failed.*allkeys-sieve/,
  );
  const evicted = await infoNumber(client, "evicted_keys");
  assert.equal(plain(await client.command("CONFIG", "SET", "maxmemory", "17mb")), "+OK");
  // Some find the place of one that went.
  const calls = Array.from({ length: 5000 }, (_, i) => ["SET", `another:${i}`, VALUE]);
  const replies = (await client.pipeline(calls)).map((reply) => String(plain(reply)));
  assert.ok(replies.some((reply) => reply.startsWith("-OOM")), "nothing was refused");
  assert.equal(await infoNumber(client, "evicted_keys"), evicted);
});
