// JSON documents of a real server: the calls of client libraries, and a restart.
import assert from "node:assert/strict";
import { createClient } from "redis";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";

const DOCUMENT = { model: "m-1", scores: [0.5, 1e-9], text: "été", none: null };

Deno.test("JSON documents work with node-redis and LangChain, before and after a restart", async () => {
  using directory = new DataDirectory();
  const flags = directory.flags("always");
  const port = await (async () => {
    await using server = await startServer({ workers: 2, flags });
    for (const RESP of [2, 3] as const) {
      const client = createClient({ RESP, socket: { port: server.port } });
      await client.connect();
      assert.equal(await client.json.set("doc", "$", DOCUMENT), "OK");
      assert.equal(await client.json.set("doc", "$", DOCUMENT, { condition: "NX" }), null);
      assert.deepEqual(await client.json.get("doc"), DOCUMENT);
      assert.deepEqual(await client.json.get("doc", { path: "$" }), [DOCUMENT]);
      assert.equal(await client.json.get("none"), null);
      assert.deepEqual(await client.json.mGet(["doc", "none"], "$"), [[DOCUMENT], null]);
      assert.deepEqual(await client.json.arrAppend("doc", "$.scores", 2), [3]);
      assert.deepEqual(await client.json.numIncrBy("doc", "$.scores[2]", 1), [3]);
      assert.equal(await client.json.del("doc", { path: "$.scores[?(@ > 1)]" }), 1);
      assert.equal(await client.json.del("none"), 0);
      assert.equal(await client.type("doc"), "ReJSON-RL");
      client.destroy();
    }
    using client = await connect(server.port);
    // As RedisCache of LangChain for Python sends them.
    const answer = '[{"lc": 1, "kwargs": {"text": "yes"}}]';
    assert.equal(plain(await client.command("JSON.SET", "redis:1:2", ".", answer)), "+OK");
    assert.equal(await client.command("EXPIRE", "redis:1:2", "3600"), 1);
    assert.equal(
      plain(await client.command("JSON.GET", "redis:1:2", ".")),
      answer.replaceAll(" ", ""),
    );
    const script = "return redis.call('JSON.NUMINCRBY', KEYS[1], '$[0].lc', 1)";
    assert.equal(plain(await client.command("EVAL", script, "1", "redis:1:2")), "[2]");
    const found = plain(await client.command("SCAN", "0", "COUNT", "1000", "TYPE", "ReJSON-RL"));
    assert.deepEqual((found as string[][])[1].sort(), ["doc", "redis:1:2"]);
    return server.port;
  })();
  await using server = await startServer({ workers: 2, flags, port });
  using client = await connect(server.port);
  assert.deepEqual(JSON.parse(String(plain(await client.command("JSON.GET", "doc")))), DOCUMENT);
  assert.ok(Number(await client.command("TTL", "redis:1:2")) > 3000);
  assert.equal(plain(await client.command("TYPE", "doc")), "+ReJSON-RL");
});
