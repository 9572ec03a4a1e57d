// The default eviction policy of a real server: across restarts, over HTTP and behind the proxy.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { CHAT, chat, startProxy } from "../../support/proxy/proxy_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";
import { fill, VALUE } from "./eviction_setup.ts";

const KEY_COUNT = 12_000;

Deno.test("one start with too little memory deletes no key without a TTL", async () => {
  using data = new DataDirectory();
  const start = (maxmemory: string) =>
    startServer({ workers: 2, flags: [...data.flags("always"), "--maxmemory", maxmemory] });
  {
    await using server = await start("32mb");
    using client = await connect(server.port);
    await fill(client, "doc", 0, KEY_COUNT);
    await fill(client, "answer", 0, 1000, "EX", "3600");
    assert.match(server.output().stderr, /eviction policy volatile-lru, the default: /);
  }
  {
    await using server = await start("6mb");
    using client = await connect(server.port);
    assert.match(String(plain(await client.command("SET", "new", VALUE))), /^-OOM .* a TTL/);
    const url = `http://127.0.0.1:${server.httpPort}/v1/keys/new`;
    const response = await fetch(url, { method: "PUT", body: "value" });
    assert.equal(response.status, 507);
    assert.match(await response.text(), /a TTL/);
    assert.equal(await client.command("STRLEN", "doc:0"), VALUE.length);
    await server.kill();
  }
  await using server = await start("32mb");
  using client = await connect(server.port);
  assert.equal((plain(await client.command("KEYS", "doc:*")) as unknown[]).length, KEY_COUNT);
});

Deno.test("the proxy passes through a full server, and evicts its entries without a TTL", async () => {
  const flags = ["--maxmemory", "4mb", "--maxmemory-policy", "volatile-lru", "--proxy-ttl", "0"];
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
