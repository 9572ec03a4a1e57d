// Valkey's official client, whose core is native code.
import assert from "node:assert/strict";
import { needsUnix } from "../../support/needs.ts";
import { startServer } from "../../support/servers/server.ts";

Deno.test({
  name: "valkey-glide runs commands, batches, scripts and subscriptions in RESP2 and RESP3",
  ...needsUnix("valkey-glide's native module"),
  // The native core keeps its socket listener until the process ends.
  sanitizeOps: false,
  sanitizeResources: false,
  async fn() {
    const {
      Batch,
      GlideClient,
      GlideClientConfiguration,
      Logger,
      ProtocolVersion,
      Script,
      TimeUnit,
    } = await import("@valkey/valkey-glide");
    Logger.init("off");
    await using server = await startServer({ workers: 2 });
    const addresses = [{ host: "127.0.0.1", port: server.port }], requestTimeout = 10_000;
    const advancedConfiguration = { connectionTimeout: 30_000 };
    const channelsAndPatterns = {
      [GlideClientConfiguration.PubSubChannelModes.Exact]: new Set(["news"]),
    };
    const subscriber = await GlideClient.createClient({
      addresses,
      requestTimeout,
      advancedConfiguration,
      pubsubSubscriptions: { channelsAndPatterns },
    });
    for (const protocol of [ProtocolVersion.RESP2, ProtocolVersion.RESP3]) {
      const client = await GlideClient.createClient({
        addresses,
        requestTimeout,
        advancedConfiguration,
        protocol,
        clientName: "glide",
      });
      await client.flushall();
      await client.set("k", "a", { expiry: { type: TimeUnit.Seconds, count: 100 } });
      assert.equal(
        await client.set("k", "b", { conditionalSet: "onlyIfEqual", comparisonValue: "a" }),
        "OK",
      );
      assert.equal(
        await client.hsetex("h", { f: "1" }, { expiry: { type: TimeUnit.Seconds, count: 100 } }),
        1,
      );
      await client.zadd("z", { m: 0.95 });
      assert.equal(await client.zscore("z", "m"), 0.95);
      assert.deepEqual(await client.zscan("z", "0", { noScores: true }), ["0", ["m"]]);
      assert.deepEqual(await client.exec(new Batch(true).incr("n").get("k"), true), [1, "b"]);
      const script = new Script("return server.call('GET', KEYS[1])");
      assert.equal(await client.invokeScript(script, { keys: ["k"] }), "b");
      assert.equal(await client.scriptShow(script.getHash()), "return server.call('GET', KEYS[1])");
      await client.xgroupCreate("s", "g", "0", { mkStream: true });
      await client.xadd("s", [["f", "v"]], { id: "1-1" });
      assert.deepEqual(await client.xreadgroup("g", "c", { s: ">" }), [{
        key: "s",
        value: { "1-1": [["f", "v"]] },
      }]);
      assert.equal((await client.xinfoGroups("s"))[0].lag, 0);
      assert.equal(await client.publish("hello", "news"), 1);
      assert.equal((await subscriber.getPubSubMessage()).message, "hello");
      client.close();
    }
    subscriber.close();
  },
});
