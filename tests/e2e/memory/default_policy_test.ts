// The default eviction policy of a real server: across restarts, over HTTP and behind the proxy.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { REMEDIES } from "../../support/engine/small_cache.ts";
import { until } from "../../support/polling.ts";
import { CHAT, chat, startProxy } from "../../support/proxy/proxy_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";
import { fill, VALUE } from "./eviction_setup.ts";

const KEY_COUNT = 12_000;
const RULE = ["--cache-rule", "answer:* coalesce=1s"];

Deno.test("one start with too little memory deletes only the declared cache", async () => {
  using data = new DataDirectory();
  const start = (maxmemory: string) =>
    startServer({
      workers: 2,
      flags: [...data.flags("always"), ...RULE, "--maxmemory", maxmemory],
    });
  {
    await using server = await start("32mb");
    using client = await connect(server.port);
    await fill(client, "doc", 0, KEY_COUNT, "EX", "3600");
    await fill(client, "answer", 0, 1000, "EX", "3600");
    assert.match(server.output().stderr, /eviction policy noeviction, the default: /);
  }
  {
    await using server = await start("6mb");
    using client = await connect(server.port);
    assert.match(String(plain(await client.command("SET", "new", VALUE))), REMEDIES);
    const url = `http://127.0.0.1:${server.httpPort}/v1/keys/new`;
    const response = await fetch(url, { method: "PUT", body: "value" });
    assert.equal(response.status, 507);
    assert.match(await response.text(), REMEDIES);
    assert.deepEqual(await client.command("KEYS", "answer:*"), []);
    assert.equal(await client.command("STRLEN", "doc:0"), VALUE.length);
    await server.kill();
  }
  await using server = await start("32mb");
  using client = await connect(server.port);
  assert.equal((plain(await client.command("KEYS", "doc:*")) as unknown[]).length, KEY_COUNT);
});

Deno.test("the log and the metrics warn of keys that cannot be evicted, and not of a full cache", async () => {
  using data = new DataDirectory();
  const flags = [...data.flags("never"), ...RULE, "--maxmemory", "16mb"];
  await using server = await startServer({ workers: 2, flags });
  using client = await connect(server.port);
  const unevictable = () => infoNumber(client, "used_memory_unevictable");
  const push = (count: number) =>
    client.pipeline(Array.from({ length: count }, () => ["RPUSH", "jobs", "j".repeat(2 ** 12)]));
  await push(2 ** 10);
  await fill(client, "answer", 0, 3 * KEY_COUNT, "EX", "3600");
  await until("an estimate of the queue", async () => await unevictable() > 3 * 2 ** 20);
  assert.doesNotMatch(server.output().stderr, /cannot be evicted/);
  await push(2.4 * 1000);
  await until(
    "the warning",
    () => /cannot be evicted take about \d+ % of maxmemory/.test(server.output().stderr),
  );
  assert.match(server.output().stderr, REMEDIES);
  assert.equal(await infoNumber(client, "out_of_memory_replies"), 0);
  const metrics = await (await fetch(`http://127.0.0.1:${server.httpPort}/metrics`)).text();
  assert.ok(Number(/^mayfly_memory_unevictable_bytes (\d+)$/m.exec(metrics)![1]) > 0.8 * 2 ** 24);
});

Deno.test("the proxy passes through a full server, and evicts its entries without a TTL", async () => {
  const flags = ["--maxmemory", "4mb", "--maxmemory-policy", "noeviction", "--proxy-ttl", "0"];
  await using setup = await startProxy({ flags });
  const { proxy, server } = setup;
  using client = await connect(server.port);
  assert.match((await proxy.post(CHAT, chat("first"))).cache, /stored/);
  const [entry] = plain(await client.command("KEYS", "proxy:*")) as string[];
  assert.equal(await client.command("TTL", entry), -1);
  await client.pipeline(Array.from({ length: 5000 }, (_, n) => ["SET", `doc:${n}`, VALUE]));
  assert.equal(await client.command("EXISTS", entry), 0);
  const keyCount = await client.command("DBSIZE");
  for (const text of ["first", "second", "second"]) {
    assert.equal((await proxy.post(CHAT, chat(text))).status, 200);
  }
  assert.equal((plain(await client.command("KEYS", "doc:*")) as unknown[]).length, keyCount);
  assert.ok(await infoNumber(client, "out_of_memory_replies") > 0);
});

Deno.test("the search index of a declared cache does not count as unevictable", async () => {
  using data = new DataDirectory();
  const flags = [...data.flags("never"), "--cache-rule", "faq:* evict=yes", "--maxmemory", "16mb"];
  await using server = await startServer({ workers: 1, flags });
  using client = await connect(server.port);
  await client.command("FT.CREATE", "faq", "PREFIX", "1", "faq:", "SCHEMA", "text", "TEXT");
  const textOf = (n: number): string =>
    Array.from({ length: 100 }, (_, i) => `w${(n * 31 + i * 17) % 3000}`).join(" ");
  await client.pipeline(
    Array.from({ length: 2000 }, (_, n) => ["HSET", `faq:${n}`, "text", textOf(n)]),
  );
  await client.command("SET", "model", "m".repeat(2 ** 20));
  const unevictable = () => infoNumber(client, "used_memory_unevictable");
  await until("an estimate of the model", async () => await unevictable() >= 2 ** 20);
  assert.ok(await unevictable() < 2 * 2 ** 20);
});
